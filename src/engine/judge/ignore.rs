//! Handles the annotation with which a workload's author suppresses findings in `check` and in reports. Admission
//! takes it only as consent to a loss of data, because otherwise any developer could bypass the policy.

use serde_json::Value;

use crate::engine::verdict::Judged;
use crate::kubernetes::{ObjectRef, Pointer, json, to_printable_line};
use crate::operators::find_operator_of_resource;
use crate::patch::ownership::digest;
use crate::patch::resource::exclude_annotation_from_pod_templates;
use crate::rules::{self, Finding, IGNORE, IGNORE_UNUSED, Identity, Severity, UNKNOWN_FACT};
use crate::workload::Workload;

/// The annotation that gives the reason for ignoring. It is separate from [`IGNORE`], so that earlier releases can
/// still parse that list.
pub(crate) const IGNORE_REASON: &str = "plimsoll.dev/ignore-reason";
/// The maximum number of characters of a reason that are shown.
const MAX_REASON_CHARS: usize = 200;
/// The wildcard that matches all rules.
const ALL_RULES: &str = "*";

/// Sets `suppressed_by` on the findings that the ignore annotation of `object` lists. Returns a new finding for each
/// listed rule id that suppresses nothing.
pub(super) fn suppress_findings_and_report_unused_ignores(
    judged: &mut [Judged],
    workload: &Workload,
    object: &Value,
) -> Vec<Finding> {
    let mut unused = Vec::new();
    for word in read_ignored_rule_ids(object).filter(|word| is_ignorable_rule_id(word)) {
        let mut is_used = false;
        for judged in judged.iter_mut().filter(|judged| word == ALL_RULES || judged.finding.rule == *word) {
            judged.suppressed_by = Some(format_ignore_annotation_with_reason(object));
            is_used = true;
        }
        if !is_used {
            unused.push(build_unused_ignore_finding(word, workload));
        }
    }
    unused
}

/// Formats the text for `suppressed_by`: the name of the ignore annotation, and the reason if there is one.
fn format_ignore_annotation_with_reason(object: &Value) -> String {
    let reason = read_ignore_reason(object);
    if reason.is_empty() { format!("annotation {IGNORE}") } else { format!("annotation {IGNORE}: {reason}") }
}

/// Returns the shortened text of the [`IGNORE_REASON`] annotation; empty if there is none.
pub(crate) fn read_ignore_reason(object: &Value) -> String {
    shorten_ignore_reason(read_annotation(object, IGNORE_REASON))
}

/// Returns `reason` as one printable line of at most `MAX_REASON_CHARS` characters.
pub(crate) fn shorten_ignore_reason(reason: &str) -> String {
    let words: Vec<&str> = reason.split_whitespace().collect();
    to_printable_line(&words.join(" ")).chars().take(MAX_REASON_CHARS).collect()
}

fn read_annotation<'a>(object: &'a Value, key: &str) -> &'a str {
    json::at(object, "/metadata/annotations").and_then(|annotations| annotations.get(key)?.as_str()).unwrap_or_default()
}

/// Returns true if the ignore annotation of `object` suppresses the findings of `rule_id`.
pub(super) fn is_ignored_by_annotation(object: &Value, rule_id: &str) -> bool {
    read_ignored_rule_ids(object).any(|word| ignore_item_matches_rule(word, rule_id))
}

/// Returns true if `ignore_item`, an item of the ignore annotation or of the ignore settings, is `*` or the id of `rule_id`.
pub(crate) fn ignore_item_matches_rule(ignore_item: &str, rule_id: &str) -> bool {
    ignore_item == ALL_RULES || ignore_item == rule_id
}

fn build_unused_ignore_finding(ignored_rule_id: &str, workload: &Workload) -> Finding {
    let at = Pointer::new("/metadata/annotations").key(IGNORE);
    let message = format!("annotation {IGNORE}: no finding of {ignored_rule_id} to suppress; remove it");
    let identity =
        Identity { rule: IGNORE_UNUSED.into(), workload: workload.object.clone(), subject: ignored_rule_id.to_owned() };
    Finding::new(identity, Severity::Info, workload.place(at), message)
}

/// Lists the items of the ignore annotation that are not rule ids. A typo would otherwise suppress nothing, silently.
pub(crate) fn unknown_words(object: &Value) -> impl Iterator<Item = &str> {
    read_ignored_rule_ids(object).filter(|word| !is_ignorable_rule_id(word))
}

/// Returns true if `ignore_item` is valid in an ignore list: `*`, `UNKNOWN_FACT`, or the id of a built-in or custom rule.
pub(crate) fn is_ignorable_rule_id(ignore_item: &str) -> bool {
    ignore_item == ALL_RULES
        || ignore_item == UNKNOWN_FACT
        || ignore_item.starts_with("custom/")
        || rules::entry(ignore_item).is_some()
        || rules::DELETED.contains(&ignore_item)
}

/// Returns the value of the ignore annotation of `object` with these rules added; `None` if it covers them already.
pub(crate) fn extend_ignore_annotation(object: &Value, rule_ids: &[&str]) -> Option<String> {
    let mut added = rule_ids.to_vec();
    added.retain(|id| !is_ignored_by_annotation(object, id));
    added.sort_unstable();
    added.dedup();
    if added.is_empty() {
        return None;
    }
    let all: Vec<&str> = read_ignored_rule_ids(object).chain(added).collect();
    Some(all.join(", "))
}

/// Returns true if `new` has the ignore annotation and the reason that `old` had. They then accepted an earlier change.
pub(crate) fn has_same_ignore_annotations(old: &Value, new: &Value) -> bool {
    [IGNORE, IGNORE_REASON].iter().all(|key| read_annotation(old, key) == read_annotation(new, key))
}

/// Alters the reason beside an ignore annotation, so that it accepts the workload's present change too.
pub(crate) fn renew_ignore_reason(object: &mut Value) {
    const RENEWED: &str = "(accepted again for change";
    let own = read_annotation(object, IGNORE_REASON).split(RENEWED).next().unwrap_or_default();
    let reason = format!("{} {RENEWED} {})", own.trim_end(), digest(object));
    set_own_annotation(object, IGNORE_REASON, reason.trim_start());
}

/// Sets the ignore annotation on a workload, and keeps it out of the Pod templates that an operator makes from it.
pub(crate) fn set_ignore_annotation(object: &mut Value, value: &str) {
    set_own_annotation(object, IGNORE, value);
}

fn set_own_annotation(object: &mut Value, key: &str, value: &str) {
    json_patch::merge(object, &serde_json::json!({"metadata": {"annotations": {key: value}}}));
    if let Some(operator) = find_operator_of_resource(&ObjectRef::of(object)) {
        exclude_annotation_from_pod_templates(operator, object, key);
    }
}

/// Lists the items of the ignore annotation, with each alias resolved to its rule id.
pub(crate) fn read_ignored_rule_ids(object: &Value) -> impl Iterator<Item = &str> {
    read_annotation(object, IGNORE)
        .split([',', '\n'])
        .map(str::trim)
        .filter(|word| !word.is_empty())
        .map(rules::resolve_rule_alias)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn extends_the_annotation_only_by_the_rules_that_it_lacks() {
        let extend = |listed: &str| {
            let object = json!({"metadata": {"annotations": {IGNORE: listed}}});
            extend_ignore_annotation(&object, &["data-left-behind", "data-left-behind"])
        };
        assert_eq!(extend("").as_deref(), Some("data-left-behind"));
        assert_eq!(extend("auth-missing\n").as_deref(), Some("auth-missing, data-left-behind"));
        assert_eq!([extend("*"), extend("data-left-behind")], [None, None]);
    }
}
