//! An earlier revision of a workload, with the memory settings that Plimsoll owned in that revision. A rollback to the
//! revision gets the same settings again.
//!
//! The record stores a revision as
//! `{"template":"9f2c41aa0b7d3e58","pod":"41aa0b7d3e589f2c","redis/maxmemory":{"via":"args","set":"192mb"}}`: the
//! digests of the user's Pod template, and the entries that the mark had then. A revision that ran without Plimsoll has
//! no entries. If Plimsoll reviewed the rollout, `"configured":["redis/maxmemory"]` lists the directives that came from
//! other objects, such as a ConfigMap.

use serde_json::{Value, json};

use super::mark::{Key, Mark, parse_mark_entry};
use super::marked::MarkedObject;
use super::owned::has_marked_value;
use super::rollout::{MEMORY_LIMIT_PATH, ObjectStates, Rollout, roll_out};
use super::template_digests::TemplateDigests;
use crate::rules::maxmemory::size::MAXMEMORY;

/// An earlier revision of a workload.
#[derive(Debug, Clone)]
pub(crate) struct EarlierRevision {
    template_digest: String,
    pub(super) pod_spec_digest: String,
    /// The directives, requests and limits that were owned in this revision.
    pub(crate) mark: Mark,
    /// The directives that the revision's Pods read from other objects, such as a ConfigMap; `None` if unknown.
    pub(super) external_directives: Option<Vec<Key>>,
    /// True if the rollback keeps a bound that this revision lacked. The record doesn't store it.
    pub(crate) keeps_bound: bool,
}

impl EarlierRevision {
    /// Returns the current revision of the stored object.
    pub(super) fn from_stored_object(stored: MarkedObject) -> Self {
        let TemplateDigests { template, pod_spec: pod } = TemplateDigests::from_marked_object(stored);
        let mut mark = stored.mark.owned.clone();
        mark.entries.retain(|key, entry| entry.is_directive() || key.is_request_or_limit());
        Self { template_digest: template, pod_spec_digest: pod, mark, external_directives: None, keeps_bound: false }
    }

    pub(super) fn parse(value: &Value) -> Option<Self> {
        let members = value.as_object()?;
        let entries = members.iter().filter_map(|(key, value)| parse_mark_entry(key, value.clone())).collect();
        let text = |name: &str| Some(members.get(name)?.as_str()?.to_owned());
        let configured = members.get("configured").and_then(Value::as_array);
        let configured = configured.map(|keys| keys.iter().filter_map(parse_directive_key).collect());
        Some(Self {
            template_digest: text("template")?,
            pod_spec_digest: text("pod")?,
            mark: Mark { entries },
            external_directives: configured,
            keeps_bound: false,
        })
    }

    pub(super) fn to_json(&self) -> Value {
        let mut value = json!({"template": self.template_digest, "pod": self.pod_spec_digest});
        for (key, entry) in &self.mark.entries {
            value[format!("{}/{}", key.container, key.path)] = json!(entry);
        }
        if let Some(keys) = &self.external_directives {
            value["configured"] = keys.iter().map(|key| format!("{}/{}", key.container, key.path)).collect();
        }
        value
    }

    /// Finds the revision that `new` rolls back to: the revision with the same Pod template, or else the newest with
    /// the same Pod spec. The template may differ because `helm rollback` keeps the annotation of a later `kubectl
    /// rollout restart`.
    pub(super) fn find_rollback_target(revisions: Vec<Self>, stored: MarkedObject, new: &Value) -> Option<Self> {
        if revisions.is_empty() {
            return None;
        }
        let marked = stored.all_mark_entries();
        let new_digests = digest_without_marked_values(new, marked);
        // The owner may have written the very limit that Plimsoll had kept, which no update then showed.
        let mut without_limits = marked.clone();
        without_limits.entries.retain(|key, _| key.path != MEMORY_LIMIT_PATH);
        let with_own_limit = (without_limits.entries.len() < marked.entries.len())
            .then(|| digest_without_marked_values(new, &without_limits).template);
        let running_pod_digest = TemplateDigests::from_marked_object(stored).pod_spec;
        let mut with_same_pod_spec = None;
        for revision in revisions {
            // `kubectl rollout undo` sends the old template with the values that were owned then.
            let undo_digests = revision.are_all_owned_values_present_in(new).then(|| {
                let mut mark = marked.clone();
                mark.entries.extend(revision.mark.entries.clone());
                digest_without_marked_values(new, &mark)
            });
            let digests = undo_digests.as_ref().unwrap_or(&new_digests);
            if digests.template == revision.template_digest
                || with_own_limit.as_ref() == Some(&revision.template_digest)
            {
                return Some(revision);
            }
            if with_same_pod_spec.is_none()
                && digests.pod_spec == revision.pod_spec_digest
                && digests.pod_spec != running_pod_digest
            {
                with_same_pod_spec = Some(revision);
            }
        }
        with_same_pod_spec
    }

    /// Returns true if a rollback to this revision gives up the value at `key`.
    pub(crate) fn gives_up(&self, key: &Key) -> bool {
        // What came with the first maxmemory, such as a cache's eviction policy, stays with it.
        let is_part_of_bound =
            key.is_request_or_limit() || self.ran_without_setting(&Key::directive(&key.container, MAXMEMORY));
        self.ran_without_setting(key) && !(self.keeps_bound && is_part_of_bound)
    }

    /// Returns true if neither Plimsoll nor another object set `key` in this revision. `key` names a directive or limit
    /// that the Pod template lacks.
    pub(crate) fn ran_without_setting(&self, key: &Key) -> bool {
        !self.mark.entries.contains_key(key)
            && !self.external_directives.as_ref().is_some_and(|keys| keys.contains(key))
    }

    /// Returns true if this revision had owned values, and `object` has all of them.
    fn are_all_owned_values_present_in(&self, object: &Value) -> bool {
        !self.mark.entries.is_empty() && self.mark.entries.keys().all(|key| has_marked_value(object, &self.mark, key))
    }
}

fn parse_directive_key(value: &Value) -> Option<Key> {
    let (container, name) = value.as_str()?.split_once('/')?;
    Some(Key::directive(container, name))
}

/// Computes the digests of the Pod template of `object`, without the values that `mark` lists and `object` has.
fn digest_without_marked_values(object: &Value, mark: &Mark) -> TemplateDigests {
    let mut present = mark.clone();
    present.entries.retain(|key, _| has_marked_value(object, mark, key));
    TemplateDigests::without_owned_values(object, &present)
}

impl Rollout {
    /// Keeps the owned values of `revision` and owns them again, if the received object itself restores them, as with
    /// `kubectl rollout undo`. That command does not roll back a ConfigMap, whose maxmemory may suit a larger limit.
    pub(crate) fn keep_values_restored_by_rollback(&mut self, states: &ObjectStates, revision: &EarlierRevision) {
        if !revision.are_all_owned_values_present_in(states.received)
            || revision.are_all_owned_values_present_in(states.stored)
        {
            return;
        }
        let kept = &revision.mark.entries;
        // Directives share one field, so removing a currently owned directive could also remove those of `revision`.
        let has_directives = kept.values().any(|entry| entry.via.is_some());
        let mut others = self.carried.clone();
        others.entries.retain(|key, entry| !(kept.contains_key(key) || has_directives && entry.is_directive()));
        let Self { object, mark, .. } = roll_out(states.received, others);
        (self.object, self.mark) = (object, mark);
        self.mark.entries.extend(kept.clone());
        self.carried.entries.extend(kept.clone());
        self.waiting.entries.retain(|key, _| !kept.contains_key(key));
    }
}
