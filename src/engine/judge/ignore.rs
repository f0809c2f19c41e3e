//! The annotation by which whoever writes a workload keeps findings out of `check` and of reports. Never honoured at
//! admission: else every developer would exempt himself.

use serde_json::Value;

use crate::engine::verdict::Judged;
use crate::kubernetes::{Pointer, json, printable};
use crate::policy::Action;
use crate::rules::{self, Finding, IGNORE_UNUSED, Identity, Severity, UNKNOWN_FACT};
use crate::workload::Workload;

/// The annotation: rule ids, separated by commas or line breaks, or `*` for all.
pub const IGNORE: &str = "plimsoll.dev/ignore";
/// The annotation that says why. It is apart from the list, so that earlier releases still read that.
pub(crate) const IGNORE_REASON: &str = "plimsoll.dev/ignore-reason";
/// The characters of a reason that are shown.
const MAX_REASON: usize = 200;
/// Stands for all rules.
const ALL: &str = "*";

/// Marks the findings that the annotation of `object` suppresses, and adds one for each of its words that suppresses none.
pub fn suppress(judged: &mut Vec<Judged>, workload: &Workload, object: &Value) {
    let unused = mark_ignored(judged.iter_mut().collect(), workload, object);
    judged.extend(unused.into_iter().map(|finding| Judged::new(finding, Action::Audit, None)));
}

/// Marks the findings that the annotation of `object` suppresses. Returns one for each of its words that suppresses none.
pub(super) fn mark_ignored(mut judged: Vec<&mut Judged>, workload: &Workload, object: &Value) -> Vec<Finding> {
    let mut unused = Vec::new();
    for word in read_ignored_ids(object).filter(|word| is_rule_id(word)) {
        let mut is_used = false;
        for judged in judged.iter_mut().filter(|judged| word == ALL || judged.finding.rule == *word) {
            judged.suppressed_by = Some(describe_annotation(object));
            is_used = true;
        }
        if !is_used {
            unused.push(unused_word(word, workload));
        }
    }
    unused
}

/// Names the annotation, with its reason on one line.
fn describe_annotation(object: &Value) -> String {
    let reason = read_reason(object);
    if reason.is_empty() { format!("annotation {IGNORE}") } else { format!("annotation {IGNORE}: {reason}") }
}

/// Returns the reason of the annotation; empty if there is none.
pub(crate) fn read_reason(object: &Value) -> String {
    shorten_reason(read_annotation(object, IGNORE_REASON))
}

/// Returns the start of a reason, on one line.
pub(crate) fn shorten_reason(reason: &str) -> String {
    let words: Vec<&str> = reason.split_whitespace().collect();
    printable(&words.join(" ")).chars().take(MAX_REASON).collect()
}

fn read_annotation<'a>(object: &'a Value, key: &str) -> &'a str {
    json::at(object, "/metadata/annotations").and_then(|annotations| annotations.get(key)?.as_str()).unwrap_or_default()
}

/// Returns true if the annotation of `object` suppresses the findings of a rule.
pub(super) fn is_ignored(object: &Value, rule: &str) -> bool {
    read_ignored_ids(object).any(|word| names_rule(word, rule))
}

/// Returns true if a word of the annotation or of the settings stands for a rule.
pub(crate) fn names_rule(word: &str, rule: &str) -> bool {
    word == ALL || word == rule
}

fn unused_word(word: &str, workload: &Workload) -> Finding {
    let at = Pointer::new("/metadata/annotations").key(IGNORE);
    let message = format!("annotation {IGNORE}: no finding of {word} to suppress; remove it");
    let identity = Identity { rule: IGNORE_UNUSED.into(), workload: workload.object.clone(), subject: word.to_owned() };
    Finding::new(identity, Severity::Info, workload.place(at), message)
}

/// The words of the annotation that are not rule ids: a typo would silently suppress nothing.
pub fn unknown_words(object: &Value) -> impl Iterator<Item = &str> {
    read_ignored_ids(object).filter(|word| !is_rule_id(word))
}

/// Returns true for a word by which findings can be ignored.
pub(crate) fn is_rule_id(word: &str) -> bool {
    word == ALL || word == UNKNOWN_FACT || word.starts_with("custom/") || rules::entry(word).is_some()
}

/// Lists the words of the annotation.
pub(crate) fn read_ignored_ids(object: &Value) -> impl Iterator<Item = &str> {
    read_annotation(object, IGNORE)
        .split([',', '\n'])
        .map(str::trim)
        .filter(|word| !word.is_empty())
        .map(rules::resolve_alias)
}
