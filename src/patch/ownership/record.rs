//! The record stores the settings that applied at each admitted rollout. A ConfigMap can change without a rollout. If
//! the stored workload were judged by the current ConfigMap, a finding would seem to exist before the update that
//! introduces it.
//!
//! The mark stores the record under `revisions`: `{"template":"9f2c41aa0b7d3e58","seen":[{"pod":"41aa0b7d3e589f2c",
//! "redis/maxmemory":"100mb","redis/maxmemory-policy":null}]}`.
//!
//! `seen` lists the rollouts, newest first. The digest `template` shows whether the stored object still has the Pod
//! template of the newest rollout, and the digest `pod` identifies the target of a rollback. Both digests exclude owned
//! values. Only settings that come from other objects are recorded, because the Pod template contains the rest. The
//! optional member `ran` lists the [earlier revisions](EarlierRevision), newest first, and `found` has the
//! [findings](RolloutFindings) of the newest rollout.

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use super::annotation::MarkContent;
use super::earlier_revision::EarlierRevision;
use super::mark::{Key, Mark};
use super::marked::MarkedObject;
use super::template_digests::TemplateDigests;
use crate::kubernetes::{array_at, text_at};
use crate::patch::delivery::env::hide_password_in_original;
use crate::rules::maxmemory::size::{self, MAXMEMORY};
use crate::workload::ExternalSetting;

/// The maximum number of recorded revisions, which equals the Kubernetes default of `revisionHistoryLimit`.
const MAX_REVISIONS: usize = 10;
const MAX_FINDINGS: usize = 16;
/// The maximum size of the record's JSON text, in bytes.
const MAX_RECORD_BYTES: usize = 4096;

/// The history of a workload's last rollouts, with the settings that applied at each.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Record {
    /// The digest of the newest Pod template.
    template_digest: String,
    /// The rollouts that Plimsoll reviewed, newest first.
    revisions: Vec<RecordedRollout>,
    /// The revisions that a rollout has replaced, the newest first, as JSON.
    replaced_revisions: Vec<Value>,
    findings: Option<RolloutFindings>,
}

/// The findings of a rollout whose action is `deny`, with digests of their inputs other than the Pod template.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct RolloutFindings {
    pub(crate) denied: Vec<String>,
    pub(crate) config_maps: String,
    pub(crate) services: String,
    pub(crate) settings: String,
}

/// One reviewed rollout, with the settings that its servers read from other objects, such as a ConfigMap.
#[derive(Debug, Clone, PartialEq, Eq)]
struct RecordedRollout {
    /// The digest of the Pod spec.
    pod_spec_digest: String,
    external_settings: Vec<ExternalSetting>,
}

impl Record {
    /// Reads the record in the mark of `object`, skipping malformed revisions; `None` if there is no readable record.
    #[must_use]
    pub fn of(object: &Value) -> Option<Self> {
        Self::from_mark(&MarkContent::read(object))
    }

    /// Returns the record in a parsed mark; `None` if the record is missing, malformed or too large.
    pub(crate) fn from_mark(content: &MarkContent) -> Option<Self> {
        let member = content.record.as_ref().filter(|member| member.to_string().len() <= MAX_RECORD_BYTES)?;
        let seen = member.get("seen")?.as_array()?;
        let revisions = seen.iter().take(MAX_REVISIONS).filter_map(RecordedRollout::parse).collect();
        let ran = array_at(member, "/ran").iter().take(MAX_REVISIONS).cloned().collect();
        let findings = member.get("found").and_then(|findings| RolloutFindings::deserialize(findings).ok());
        Some(Self {
            template_digest: member.get("template")?.as_str()?.to_owned(),
            revisions,
            replaced_revisions: ran,
            findings,
        })
    }

    /// Builds the record for a rollout of `object`. `current_external_settings` are the settings that the servers currently read from other
    /// objects, `owned` lists the [values that are still owned](super::still_owned), and `stored_record` is the record
    /// of the stored object.
    #[must_use]
    pub fn of_rollout(
        object: &Value,
        owned: &Mark,
        current_external_settings: Vec<ExternalSetting>,
        stored_record: Option<Self>,
    ) -> Self {
        let TemplateDigests { template, pod_spec: pod } = TemplateDigests::without_owned_values(object, owned);
        let newest = RecordedRollout { pod_spec_digest: pod, external_settings: current_external_settings };
        let (mut revisions, ran) = stored_record
            .map(|stored_record| (stored_record.revisions, stored_record.replaced_revisions))
            .unwrap_or_default();
        revisions.retain(|revision| *revision != newest);
        revisions.insert(0, newest);
        revisions.truncate(MAX_REVISIONS);
        Self { template_digest: template, revisions, replaced_revisions: ran, findings: None }.truncated_to_size_limit()
    }

    /// Adds the findings of this rollout, unless there are more than `MAX_FINDINGS`.
    pub(crate) fn with_findings(mut self, findings: Option<RolloutFindings>) -> Self {
        self.findings = findings.filter(|findings| findings.denied.len() <= MAX_FINDINGS);
        if self.findings.is_some() { self.truncated_to_size_limit() } else { self }
    }

    /// Returns the findings of the stored object's last rollout; `None` if none are recorded, or if the Pod template
    /// has since changed without Plimsoll.
    pub(crate) fn into_findings_if_template_unchanged(self, stored: MarkedObject) -> Option<RolloutFindings> {
        let findings = self.findings?;
        (TemplateDigests::from_marked_object(stored).template == self.template_digest).then_some(findings)
    }

    /// Returns true if an update only restarts the Pods: the Pod spec is unchanged, and the update is not a rollback to
    /// an earlier revision.
    pub(crate) fn is_restart_without_spec_change(stored: MarkedObject, new: MarkedObject) -> bool {
        TemplateDigests::from_marked_object(stored).pod_spec == TemplateDigests::from_marked_object(new).pod_spec
            && Self::find_rollback_target(stored, new.object).is_none()
    }

    /// Adds the current revision of `stored`, which this rollout replaces, to the earlier revisions.
    pub(crate) fn with_replaced_revision(mut self, stored: MarkedObject) -> Self {
        let mut replaced = EarlierRevision::from_stored_object(stored);
        if let Some(stored_record) = Self::from_mark(&stored.mark.content) {
            replaced.external_directives = stored_record
                .external_settings_at_last_rollout(stored)
                .map(|facts| list_keys_of_nonzero_settings(facts.iter()));
        }
        let replaced = replaced.to_json();
        self.replaced_revisions.retain(|revision| revision.get("template") != replaced.get("template"));
        // An older mark may repeat a password in a variable's text.
        for entry in self.replaced_revisions.iter_mut().filter_map(Value::as_object_mut).flat_map(Map::values_mut) {
            if text_at(entry, "/via").starts_with("env:")
                && let Some(was) = entry.get_mut("was")
            {
                *was = hide_password_in_original(was.take());
            }
        }
        self.replaced_revisions.insert(0, replaced);
        self.replaced_revisions.truncate(MAX_REVISIONS);
        self.truncated_to_size_limit()
    }

    /// Returns true if this record was written for the rollout from `stored` to `new`.
    pub(crate) fn was_written_for_rollout(&self, stored: MarkedObject, new: MarkedObject) -> bool {
        self.replaced_revisions
            .first()
            .is_some_and(|replaced| replaced["template"] == TemplateDigests::from_marked_object(stored).template)
            && self.template_digest == TemplateDigests::from_marked_object(new).template
    }

    /// Finds the earlier revision of `stored` that `new` rolls back to.
    pub(crate) fn find_rollback_target(stored: MarkedObject, new: &Value) -> Option<EarlierRevision> {
        let record = Self::from_mark(&stored.mark.content)?;
        let mut revision = EarlierRevision::find_rollback_target(
            record.replaced_revisions.iter().filter_map(EarlierRevision::parse).collect(),
            stored,
            new,
        )?;
        if revision.external_directives.is_none() {
            // Plimsoll did not review the rollout of this revision, so recorded rollouts with the same Pod spec are the
            // best evidence for its settings.
            let with_same_pod_spec =
                record.revisions.iter().filter(|seen| seen.pod_spec_digest == revision.pod_spec_digest);
            revision.external_directives =
                Some(list_keys_of_nonzero_settings(with_same_pod_spec.flat_map(|seen| &seen.external_settings)));
        }
        Some(revision)
    }

    /// Drops the oldest revisions, each time from the longer list, until the record fits `MAX_RECORD_BYTES`.
    fn truncated_to_size_limit(mut self) -> Self {
        while self.to_json().to_string().len() > MAX_RECORD_BYTES {
            if !self.replaced_revisions.is_empty() && self.replaced_revisions.len() >= self.revisions.len() {
                self.replaced_revisions.pop();
            } else if self.revisions.pop().is_none() {
                break;
            }
        }
        self
    }

    /// Writes the record into the mark of an object.
    pub fn write(&self, object: &mut Value) {
        MarkContent { record: Some(self.to_json()), ..MarkContent::read(object) }.write_to_object(object);
    }

    /// Returns the settings that the servers of `stored` read from other objects at the last rollout; `None` if there
    /// were none, or if the Pod template has since changed without Plimsoll.
    pub(crate) fn external_settings_at_last_rollout(&self, stored: MarkedObject) -> Option<&[ExternalSetting]> {
        let newest = self.revisions.first().filter(|newest| !newest.external_settings.is_empty())?;
        (TemplateDigests::from_marked_object(stored).template == self.template_digest)
            .then_some(&newest.external_settings)
    }

    /// Returns the maxmemory that a container read from another object at the last rollout that Plimsoll saw.
    pub(crate) fn find_maxmemory(&self, container: &str) -> Option<u64> {
        let mut settings = self.revisions.first()?.external_settings.iter();
        let setting = settings.find(|setting| setting.container == container && setting.name == MAXMEMORY)?;
        size::parse_redis_size(setting.value.as_deref()?)
    }

    /// Moves the newest rollout from `stored` to `same`, whose Pods are alike but whose digests differ, as when a value
    /// changes its owner.
    pub(crate) fn moved_to(mut self, stored: MarkedObject, same: MarkedObject) -> Self {
        if TemplateDigests::from_marked_object(stored).template == self.template_digest {
            let TemplateDigests { template, pod_spec } = TemplateDigests::from_marked_object(same);
            self.template_digest = template;
            if let Some(newest) = self.revisions.first_mut() {
                newest.pod_spec_digest = pod_spec;
            }
        }
        self
    }

    pub(super) fn rename_container(&mut self, from: &str, to: &str) {
        let settings = self.revisions.iter_mut().take(1).flat_map(|newest| &mut newest.external_settings);
        for setting in settings.filter(|setting| setting.container == from) {
            to.clone_into(&mut setting.container);
        }
    }

    fn external_settings_for_pod_digest(&self, pod_digest: String) -> impl Iterator<Item = &[ExternalSetting]> {
        let revisions = self.revisions.iter().filter(move |revision| revision.pod_spec_digest == pod_digest);
        revisions.map(|revision| revision.external_settings.as_slice())
    }

    /// Lists the settings of each recorded rollout that had the Pod spec of `new`. For a mere restart, which changes
    /// only labels or annotations and matches no earlier Pod template, lists only the newest such rollout.
    pub(crate) fn list_recorded_settings_for_pod_spec(
        &self,
        stored: MarkedObject,
        new: MarkedObject,
    ) -> Vec<Vec<ExternalSetting>> {
        let pod = TemplateDigests::from_marked_object(new).pod_spec;
        let running = EarlierRevision::from_stored_object(stored);
        let mut revisions =
            std::iter::once(running).chain(self.replaced_revisions.iter().filter_map(EarlierRevision::parse));
        let owned = revisions.find(|revision| {
            revision.pod_spec_digest == pod && !list_owned_maxmemory_settings(&revision.mark).is_empty()
        });
        let owned = owned.map(|revision| revision.mark).unwrap_or_default();
        let count = if Self::is_restart_without_spec_change(stored, new) { 1 } else { MAX_REVISIONS };
        self.external_settings_for_pod_digest(pod)
            .take(count)
            .map(|facts| with_owned_maxmemory(facts, &owned))
            .collect()
    }

    /// Lists the settings that the Pods of `stored` started with: the recorded settings from other objects, and the
    /// owned maxmemory.
    pub(crate) fn list_settings_stored_pods_started_with(&self, stored: MarkedObject) -> Vec<ExternalSetting> {
        with_owned_maxmemory(self.external_settings_at_last_rollout(stored).unwrap_or_default(), &stored.mark.owned)
    }

    pub(crate) fn to_json(&self) -> Value {
        let seen: Vec<Value> = self.revisions.iter().map(RecordedRollout::to_json).collect();
        let mut record = json!({"template": self.template_digest, "seen": seen});
        if !self.replaced_revisions.is_empty() {
            record["ran"] = json!(self.replaced_revisions);
        }
        if let Some(findings) = &self.findings {
            record["found"] = json!(findings);
        }
        record
    }
}

impl RecordedRollout {
    fn parse(value: &Value) -> Option<Self> {
        let mut facts = Vec::new();
        for (key, value) in value.as_object()? {
            let Some((container, name)) = key.split_once('/') else { continue };
            let value = match value {
                Value::Null => None,
                value => Some(value.as_str()?.to_owned()),
            };
            facts.push(ExternalSetting { container: container.to_owned(), name: name.to_owned(), value });
        }
        Some(Self { pod_spec_digest: value.get("pod")?.as_str()?.to_owned(), external_settings: facts })
    }

    fn to_json(&self) -> Value {
        let mut value = json!({"pod": self.pod_spec_digest});
        for fact in &self.external_settings {
            value[format!("{}/{}", fact.container, fact.name)] = json!(fact.value);
        }
        value
    }
}

/// Returns `external_settings` plus the owned maxmemory of each container that has no recorded maxmemory. The recorded settings
/// omit an owned maxmemory, and a ConfigMap may have gained a maxmemory since the rollout.
fn with_owned_maxmemory(external_settings: &[ExternalSetting], owned: &Mark) -> Vec<ExternalSetting> {
    let mut settings = list_owned_maxmemory_settings(owned);
    settings.retain(|owned| {
        !external_settings.iter().any(|fact| fact.container == owned.container && fact.name == owned.name)
    });
    settings.extend_from_slice(external_settings);
    settings
}

fn list_owned_maxmemory_settings(owned: &Mark) -> Vec<ExternalSetting> {
    let mut settings = Vec::new();
    for (key, entry) in owned.entries.iter().filter(|(key, _)| key.path == MAXMEMORY) {
        let value = entry.set.as_str().map(str::to_owned);
        settings.push(ExternalSetting { container: key.container.clone(), name: key.path.clone(), value });
    }
    settings
}

/// Returns the keys of the settings that have a value other than `0`.
fn list_keys_of_nonzero_settings<'a>(settings: impl Iterator<Item = &'a ExternalSetting>) -> Vec<Key> {
    let set = settings.filter(|fact| fact.value.as_deref().is_some_and(|value| value != "0"));
    set.map(|fact| Key::directive(&fact.container, &fact.name)).collect()
}

/// Removes the record from an object whose mark can't be trusted, because any user may have written it.
pub(crate) fn forget_record(object: &mut Value) {
    let mut content = MarkContent::read(object);
    if content.record.take().is_some() {
        content.write_to_object(object);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::patch::ownership::mark::ANNOTATION;
    use crate::patch::ownership::marked::ParsedMark;
    use crate::patch::ownership::still_owned;

    fn stateful_set(args: &[&str], checksum: &str) -> Value {
        json!({
            "kind": "StatefulSet", "metadata": {"name": "cart"},
            "spec": {"template": {
                "metadata": {"annotations": {"checksum/config": checksum}},
                "spec": {"containers": [{
                    "name": "redis", "args": args,
                    "resources": {"requests": {"memory": "256Mi"}, "limits": {"memory": "1024Mi"}},
                }]},
            }},
        })
    }

    fn facts(maxmemory: &str) -> Vec<ExternalSetting> {
        vec![ExternalSetting { container: "redis".into(), name: "maxmemory".into(), value: Some(maxmemory.into()) }]
    }

    impl Record {
        fn facts_of_stored(&self, stored: &Value) -> Option<&[ExternalSetting]> {
            self.external_settings_at_last_rollout(ParsedMark::read(stored).with_object(stored))
        }

        fn facts_of_returned(&self, object: &Value) -> impl Iterator<Item = &[ExternalSetting]> {
            let digests = TemplateDigests::from_marked_object(ParsedMark::read(object).with_object(object));
            self.external_settings_for_pod_digest(digests.pod_spec)
        }
    }

    /// Returns `object` with the record of a rollout from `stored`, with `maxmemory` set in a ConfigMap.
    fn roll_out(mut object: Value, maxmemory: &str, stored: Option<&Value>) -> Value {
        Record::of_rollout(&object, &still_owned(&object), facts(maxmemory), stored.and_then(Record::of))
            .write(&mut object);
        object
    }

    #[test]
    fn recorded_settings_apply_only_while_the_pod_template_is_unchanged() {
        let first = roll_out(stateful_set(&["/conf"], "1"), "100mb", None);
        let record = Record::of(&first).unwrap();
        assert_eq!(record.facts_of_stored(&first), Some(&*facts("100mb")));
        // The API server normalises the limit, and a user adds a label.
        let mut stored = first.clone();
        stored["metadata"]["labels"] = json!({"team": "shop"});
        stored["spec"]["template"]["spec"]["containers"][0]["resources"]["limits"]["memory"] = json!("1Gi");
        assert!(record.facts_of_stored(&stored).is_some());
        // The Pod template changes while Plimsoll is not called.
        stored["spec"]["template"]["metadata"]["annotations"]["checksum/config"] = json!("2");
        assert_eq!(record.facts_of_stored(&stored), None);
    }

    #[test]
    fn a_revision_is_recognised_whatever_its_labels_are() {
        let first = roll_out(stateful_set(&["/conf"], "1"), "900mb", None);
        let second = roll_out(stateful_set(&["/conf", "--save", ""], "2"), "100mb", Some(&first));
        let record = Record::of(&second).unwrap();
        let back: Vec<_> = record.facts_of_returned(&stateful_set(&["/conf"], "3")).collect();
        assert_eq!(back, [facts("900mb")]);
        assert_eq!(record.facts_of_returned(&stateful_set(&["/other"], "1")).count(), 0);
        let again = roll_out(stateful_set(&["/conf"], "1"), "900mb", Some(&second));
        assert_eq!(Record::of(&again).unwrap().revisions.len(), 2, "nothing is told twice");
    }

    #[test]
    fn rollback_target_records_whether_a_config_map_set_maxmemory() {
        let mut stored = roll_out(stateful_set(&["/conf"], "1"), "0", None);
        for (checksum, maxmemory) in [("2", "100mb"), ("3", "0")] {
            let mut object = stateful_set(&["/conf"], checksum);
            let record = Record::of_rollout(&object, &Mark::default(), facts(maxmemory), Record::of(&stored));
            record.with_replaced_revision(ParsedMark::read(&stored).with_object(&stored)).write(&mut object);
            stored = object;
        }
        for (checksum, was_unbounded) in [("1", true), ("2", false)] {
            let revision = Record::find_rollback_target(
                ParsedMark::read(&stored).with_object(&stored),
                &stateful_set(&["/conf"], checksum),
            )
            .unwrap();
            assert_eq!(
                revision.ran_without_setting(&Key::directive("redis", "maxmemory")),
                was_unbounded,
                "{checksum}"
            );
        }
    }

    #[test]
    fn owned_values_do_not_change_the_template_digest() {
        let plain = stateful_set(&["/conf"], "1");
        let mut patched = stateful_set(&["/conf", "--maxmemory", "768mb"], "1");
        patched["spec"]["template"]["spec"]["containers"][0]["resources"]["requests"]["memory"] = json!("1Gi");
        let mark = r#"{"v":1,"redis/maxmemory":{"via":"args","set":"768mb"},"redis/resources.requests.memory":{"set":"1Gi","was":"256Mi"}}"#;
        patched["metadata"]["annotations"] = json!({ANNOTATION: mark});
        assert_eq!(
            TemplateDigests::without_owned_values(&plain, &Mark::default()).template,
            TemplateDigests::without_owned_values(&patched, &still_owned(&patched)).template
        );
    }

    #[test]
    fn record_stays_within_its_size_limit() {
        let long = "x".repeat(60);
        let mut stored = None;
        for number in 0..30 {
            let mut object = stateful_set(&[&number.to_string()], "1");
            let facts = (0..5).map(|index| ExternalSetting {
                container: format!("{index}{long}"),
                name: "maxmemory".into(),
                value: Some("100mb".into()),
            });
            Record::of_rollout(&object, &still_owned(&object), facts.collect(), stored.as_ref().and_then(Record::of))
                .write(&mut object);
            stored = Some(object);
        }
        let record = MarkContent::read(&stored.unwrap()).record.unwrap();
        assert!(record.to_string().len() <= MAX_RECORD_BYTES);
        assert!(record["seen"].as_array().unwrap().len() > 5);
    }
}
