//! Redacts the text that a finding quotes from objects other than the one under review. A workload's author can refer
//! to a ConfigMap without permission to read it, so a message gives the location of a problem there, but none of the
//! text.
//!
//! A word is redacted because of its source, never because of its form: a rule declares the text that it quotes
//! (`quoting`), and [`Needs`] keeps names separate from Plimsoll's wording. The rest of a message is the rule's own
//! text, and stays.

use std::cell::Cell;

use serde_json::Value;

use crate::engine::request::review::Review;
use crate::kubernetes::{Inventory, KindRole, json};
use crate::rules::Finding;
use crate::workload::{Needs, Workload, is_default_data_or_config_path_of_known_image};

/// The placeholder for a redacted word.
const REDACTED: &str = "…";
/// The separators between names in a text.
const SEPARATORS: [char; 9] = [' ', '/', '`', ',', ';', ':', '(', ')', '='];
/// The minimum length of a segment that is searched for alone. A shorter segment is searched for with the text before
/// it, because single letters occur in any object.
const MIN_SEGMENT_LENGTH: usize = 5;
/// The maximum number of segments of a name that are searched for in the object.
const MAX_SEGMENTS: usize = 16;
/// The maximum number of bytes searched for one response, enough to search a typical object a thousand times.
const MAX_SEARCHED_BYTES: usize = 64 << 20;
/// The working directory of the official images, which is shown even if the object doesn't contain the word.
const DEFAULT_DATA_DIRECTORY: &str = "data";

/// Redacts text from findings unless the object under review contains that text.
pub(crate) struct Redactor<'a> {
    reviewed_object: &'a Value,
    /// The models that produced the findings.
    models: Vec<&'a Workload>,
    reads_other_objects: bool,
    /// The number of searches of the object that are still allowed.
    remaining_searches: Cell<usize>,
}

impl<'a> Redactor<'a> {
    pub(crate) fn for_review(review: &'a Review<'_>) -> Self {
        let models = review.new.iter().map(|component| &*component.model);
        let mut quotes = Self::for_object(&review.request.object, models, &review.surroundings);
        quotes.models.extend(review.related.iter().map(|related| &*related.workload));
        quotes.reads_other_objects |= !review.related.is_empty();
        quotes
    }

    /// Creates a redactor for `object`. `inventory` has the other objects that `models` were read from.
    pub(crate) fn for_object(
        object: &'a Value,
        models: impl IntoIterator<Item = &'a Workload>,
        inventory: &dyn Inventory,
    ) -> Self {
        let models = Vec::from_iter(models);
        let mut references = models.iter().flat_map(|model| &model.references);
        let has_foreign_text = references.any(|lookup| {
            lookup.kind().is_some_and(|kind| kind.role == KindRole::Configuration)
                && inventory.look(lookup).found().is_some()
        });
        Self {
            reviewed_object: object,
            models,
            reads_other_objects: has_foreign_text,
            remaining_searches: Cell::new(MAX_SEARCHED_BYTES / json::size(object)),
        }
    }

    /// Returns true if the object under review contains `word`. Always returns false once the allowed searches are used
    /// up.
    fn is_in_reviewed_object(&self, word: &str) -> bool {
        let remaining = self.remaining_searches.get();
        self.remaining_searches.set(remaining.saturating_sub(1));
        remaining > 0 && json_contains_text(self.reviewed_object, word)
    }

    /// Redacts from the message and the advice of `finding` all text that only other objects contain. Numbers and
    /// Plimsoll's own wording stay.
    pub(crate) fn redact_finding(&self, finding: &mut Finding) {
        self.redact_quoted_path(finding);
        if finding.rule.is_custom() && self.reads_other_objects {
            self.redact_model_text_from_custom_finding(finding);
        }
        // Text that the finding quotes is hidden unless the reviewed object has it. A variable or a script may have copied it
        // from another object.
        if let Some(quoted) = finding.quoted.take_if(|quoted| !quoted.starts_with('/'))
            && !self.is_in_reviewed_object(&quoted)
            && let Some((before, after)) = finding.problem.rsplit_once(&format!("{quoted}:"))
        {
            finding.problem = format!("{before}{REDACTED}:{after}");
        }
        if let Some(needs) = finding.needs.take() {
            finding.needs = Some(self.redact_needs(finding.message_parts_mut(), &needs));
        }
        if let Some(needs) = finding.fix.as_mut().and_then(|fix| fix.needs.take()) {
            let shown = self.redact_needs(finding.advice_parts_mut(), &needs);
            if let Some(fix) = &mut finding.fix {
                fix.needs = Some(shown);
            }
        }
    }

    /// Redacts the path that `finding` quotes. Advice that is worded again from its options needs this again.
    pub(crate) fn redact_quoted_path(&self, finding: &mut Finding) {
        if let Some(path) = finding.quoted.clone().filter(|quoted| quoted.starts_with('/')) {
            self.redact_path(finding, &path);
        }
    }

    fn redact_path(&self, finding: &mut Finding, path: &str) {
        let shown = self.redact_segments_not_in_object(path);
        let redact = |text: &mut String| *text = replace_at_word_boundaries(text, path, &shown);
        finding.message_parts_mut().for_each(redact);
        finding.advice_parts_mut().for_each(redact);
    }

    /// Redacts the free text that a custom rule's expression can read from a model: the names in its `Needs`, and its
    /// data directory.
    fn redact_model_text_from_custom_finding(&self, finding: &mut Finding) {
        for model in &self.models {
            for unknown in &model.unknown {
                self.redact_needs(finding.message_parts_mut(), &unknown.needs);
            }
            for storage in model.containers.iter().filter_map(|container| container.storage.as_ref()) {
                if let Some(directory) = storage.directory.value() {
                    self.redact_path(finding, directory);
                }
            }
        }
    }

    /// Redacts other objects' text from the description of `needs` in `texts`, and returns `needs` without that text.
    fn redact_needs<'t>(&self, texts: impl Iterator<Item = &'t mut String>, needs: &Needs) -> Needs {
        let shown = needs.with_names(&|name| self.redact_segments_not_in_object(name));
        for text in texts {
            *text = text
                .replace(&needs.format_reason_for_unknown_fact(), &shown.format_reason_for_unknown_fact())
                .replace(&needs.to_string(), &shown.to_string());
        }
        shown
    }

    /// Redacts `finding` and also its subject, for output that shows the subject. A subject may be a word from a
    /// configuration.
    pub(crate) fn redact_finding_and_subject(&self, finding: &mut Finding) {
        if let Some(quoted) = finding.quoted.as_deref().filter(|quoted| !self.is_in_reviewed_object(quoted)) {
            finding.subject = finding.subject.replace(quoted, REDACTED);
        }
        self.redact_finding(finding);
    }

    /// Returns a name or path with only the segments that the object under review contains. Redacting only the text
    /// found in other objects would not be enough, because a start script can transform that text arbitrarily.
    fn redact_segments_not_in_object(&self, name_or_path: &str) -> String {
        if !self.reads_other_objects || is_default_data_or_config_path_of_known_image(name_or_path) {
            return name_or_path.to_owned();
        }
        let (mut shown, mut end) = (String::new(), 0);
        for (index, segment) in name_or_path.split_inclusive(SEPARATORS).enumerate() {
            if index == MAX_SEGMENTS {
                return shown + REDACTED;
            }
            end += segment.len();
            let (word, so_far) = (segment.trim_end_matches(SEPARATORS), name_or_path[..end].trim_matches(SEPARATORS));
            let is_own = so_far == DEFAULT_DATA_DIRECTORY
                || self.is_in_reviewed_object(if word.len() < MIN_SEGMENT_LENGTH { so_far } else { word });
            shown.push_str(&if word.is_empty() || is_own { segment.to_owned() } else { redact_segment(segment) });
        }
        shown
    }
}

/// Replaces `path` in `text`, except inside a longer word. For example, `/purpose` is also the end of Plimsoll's
/// annotation `plimsoll.dev/purpose`.
fn replace_at_word_boundaries(text: &str, path: &str, replacement: &str) -> String {
    let (mut replaced, mut end) = (String::new(), 0);
    for (at, _) in text.match_indices(path) {
        let (before, after) = (&text[..at], &text[at + path.len()..]);
        if !before.ends_with(char::is_alphanumeric) && !after.starts_with(char::is_alphanumeric) {
            replaced.push_str(&text[end..at]);
            replaced.push_str(replacement);
            end = at + path.len();
        }
    }
    replaced + &text[end..]
}

/// Replaces a name with the placeholder and keeps trailing punctuation.
fn redact_segment(segment: &str) -> String {
    format!("{REDACTED}{}", &segment[segment.trim_end_matches(SEPARATORS).len()..])
}

/// Returns true if any string or key in `tree` contains `word`.
fn json_contains_text(tree: &Value, word: &str) -> bool {
    match tree {
        Value::String(text) => text.contains(word),
        Value::Array(list) => list.iter().any(|value| json_contains_text(value, word)),
        Value::Object(map) => map.iter().any(|(key, value)| key.contains(word) || json_contains_text(value, word)),
        Value::Null | Value::Bool(_) | Value::Number(_) => false,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::kubernetes::{ObjectRef, Place, Pointer};
    use crate::rules::testing::{Fixture, with_file};
    use crate::rules::{self, Fix, Identity, RuleId, Severity, UNKNOWN_FACT, ViolationRemark};

    /// Returns a redactor for an object that reads a ConfigMap.
    fn redactor_for(own: &Value) -> Redactor<'_> {
        Redactor {
            reviewed_object: own,
            models: Vec::new(),
            reads_other_objects: true,
            remaining_searches: Cell::new(usize::MAX),
        }
    }

    fn build_finding(rule: RuleId, message: &str) -> Finding {
        let workload = ObjectRef::new("apps/v1", "StatefulSet", "shop", "cart");
        let at = Place::new(workload.clone(), Pointer::root());
        Finding::new(Identity { rule, workload, subject: String::new() }, Severity::Info, at, message.to_owned())
    }

    fn message_and_fix(finding: &Finding) -> String {
        format!("{}; {}", finding.message(), finding.advice().unwrap_or_default())
    }

    /// The reviewed object contains the whole example, so any redacted word would be the rule's own text.
    #[test]
    fn keeps_each_rules_own_text_on_its_example() {
        for entry in rules::entries().filter(|entry| entry.info.group != "releases") {
            let fixture = Fixture::from_failing_example(entry.info.page);
            let own: Value = fixture.objects.iter().map(|object| Value::clone(object)).collect();
            for mut finding in fixture.findings(&*entry.build(None).unwrap()) {
                let written = message_and_fix(&finding);
                redactor_for(&own).redact_finding(&mut finding);
                assert_eq!(message_and_fix(&finding), written, "{}", entry.info.id);
            }
        }
    }

    #[test]
    fn redacts_paths_that_only_a_config_map_contains() {
        let mut hidden = 0;
        for (container, key, text) in [
            ("image: redis:7.4", "redis-canary.conf", "maxmemory 1mb"),
            ("args: [/conf/r.conf]", "r.conf", "include /conf/canary.conf"),
            ("args: [/conf/r.conf]", "r.conf", "dir /conf/canary\nappendonly yes"),
            ("args: [/conf/r.conf]", "r.conf", "logfile /canary/log"),
            ("args: [/conf/r.conf]", "r.conf", "/canary/line yes"),
            ("args: [/conf/r.conf]", "r.conf", "include /canary/more.conf"),
            ("command: [sh, /conf/r.sh]", "r.sh", "exec redis-server /canary/redis.conf"),
        ] {
            let fixture = Fixture::new(&with_file(container, key, text));
            for entry in rules::entries() {
                for mut finding in fixture.findings(&*entry.build(None).unwrap()) {
                    hidden += usize::from(message_and_fix(&finding).contains("canary"));
                    redactor_for(&fixture.objects[0]).redact_finding(&mut finding);
                    assert!(!message_and_fix(&finding).contains("canary"), "{}", message_and_fix(&finding));
                }
            }
        }
        assert!(hidden >= 7, "{hidden}");
    }

    #[test]
    fn keeps_quoted_path_inside_a_longer_word() {
        let mut finding = build_finding(UNKNOWN_FACT.into(), "/purpose is read-only")
            .with_fix(Fix::display("mount (/purpose), or annotate it with `plimsoll.dev/purpose: cache`"));
        finding.quoted = Some("/purpose".to_owned());
        redactor_for(&Value::Null).redact_finding(&mut finding);
        assert_eq!(
            message_and_fix(&finding),
            "/… is read-only; mount (/…), or annotate it with `plimsoll.dev/purpose: cache`"
        );
    }

    #[test]
    fn redacts_quoted_path_in_remarks() {
        let mut finding = build_finding(UNKNOWN_FACT.into(), "it is read-only").with_fix(Fix::display("mount it"));
        finding.remarks =
            vec![ViolationRemark::Detail("at /hidden".to_owned()), ViolationRemark::Caveat("keep /hidden".to_owned())];
        finding.quoted = Some("/hidden".to_owned());
        redactor_for(&Value::Null).redact_finding(&mut finding);
        assert_eq!(message_and_fix(&finding), "it is read-only; at /…; mount it; keep /…");
    }

    #[test]
    fn redacts_only_data_directory_from_custom_rule_message() {
        let script = "mkdir -p /hidden/folder; exec redis-server --dir /hidden/folder";
        let fixture = Fixture::new(&with_file("command: [sh, /conf/start.sh]", "start.sh", script));
        let (own, inventory) = (&*fixture.objects[0], &fixture.inventory);
        let model = Workload::read(own, inventory).unwrap();
        let message = "use /srv/files, not /hidden/folder";
        let mut finding = build_finding(RuleId::custom("house", "paths"), message);
        Redactor::for_object(own, [&model], inventory).redact_finding(&mut finding);
        assert_eq!(finding.message(), "use /srv/files, not /…/…");
    }

    #[test]
    fn redacts_only_names_from_needs() {
        let own = json!({"kind": "StatefulSet", "metadata": {"name": "cart"}});
        let quotes = redactor_for(&own);
        let workload = ObjectRef::new("apps/v1", "StatefulSet", "shop", "cart");
        let identity =
            Identity { rule: UNKNOWN_FACT.into(), workload: workload.clone(), subject: "maxmemory_policy".to_owned() };
        let at = Place::new(workload, Pointer::root());
        let needs = Needs::thing("the text of {} after {}").with("/secret/place.conf");
        let needs = needs.with(Needs::directive("maxmemory-policy"));
        let message = format!("cannot determine maxmemory-policy: {}", needs.format_reason_for_unknown_fact());
        let mut finding = Finding::new(identity, Severity::Info, at, message).needs(needs);
        quotes.redact_finding_and_subject(&mut finding);
        let shown = "the text of /…/… after the value that maxmemory-policy gets at startup";
        assert_eq!(finding.message(), format!("cannot determine maxmemory-policy: depends on {shown}"));
        assert_eq!(finding.needs.unwrap().to_string(), shown);
    }

    #[test]
    fn redacts_everything_after_search_limit() {
        let own = Value::from("backups");
        let quotes = Redactor { remaining_searches: Cell::new(1), ..redactor_for(&own) };
        assert_eq!(["backups"; 2].map(|name| quotes.redact_segments_not_in_object(name)), ["backups", REDACTED]);
    }
}
