//! An earlier revision of a workload, with the memory settings that Plimsoll owned in that revision. A rollback to the
//! revision gets the same settings again.
//!
//! The record stores a revision as
//! `{"template":"9f2c41aa0b7d3e58","pod":"41aa0b7d3e589f2c","redis/maxmemory":{"via":"args","set":"192mb"}}`: the
//! digests of the user's Pod template, and the entries that the mark had then. A revision that ran without Plimsoll has
//! no entries. If Plimsoll reviewed the rollout, `"configured":["redis/maxmemory"]` lists the directives that came from
//! other objects, such as a ConfigMap.

use serde_json::{Value, json};

use super::digests::Digests;
use super::mark::{Key, Mark, parse_entry};
use super::marked::MarkedObject;
use super::owned::holds;
use super::rollout::{ObjectStates, Rollout, roll_out};

/// An earlier revision of a workload.
#[derive(Debug, Clone)]
pub(crate) struct PastRevision {
    template: String,
    pub(super) pod: String,
    /// The directives, requests and limits that were owned in this revision.
    pub(crate) mark: Mark,
    /// The directives that the revision's Pods read from other objects, such as a ConfigMap; `None` if unknown.
    pub(super) configured: Option<Vec<Key>>,
}

impl PastRevision {
    /// Returns the current revision of the stored object.
    pub(super) fn of(stored: MarkedObject) -> Self {
        let Digests { template, pod } = Digests::of_marked(stored);
        let mut mark = stored.mark.owned.clone();
        mark.entries.retain(|key, entry| entry.is_directive() || key.is_amount());
        Self { template, pod, mark, configured: None }
    }

    pub(super) fn parse(value: &Value) -> Option<Self> {
        let members = value.as_object()?;
        let entries = members.iter().filter_map(|(key, value)| parse_entry(key, value.clone())).collect();
        let text = |name: &str| Some(members.get(name)?.as_str()?.to_owned());
        let configured = members.get("configured").and_then(Value::as_array);
        let configured = configured.map(|keys| keys.iter().filter_map(parse_key).collect());
        Some(Self { template: text("template")?, pod: text("pod")?, mark: Mark { entries }, configured })
    }

    pub(super) fn to_json(&self) -> Value {
        let mut value = json!({"template": self.template, "pod": self.pod});
        for (key, entry) in &self.mark.entries {
            value[format!("{}/{}", key.container, key.path)] = json!(entry);
        }
        if let Some(keys) = &self.configured {
            value["configured"] = keys.iter().map(|key| format!("{}/{}", key.container, key.path)).collect();
        }
        value
    }

    /// Finds the revision that `new` rolls back to: the revision with the same Pod template, or else the newest with
    /// the same Pod spec. The template may differ because `helm rollback` keeps the annotation of a later `kubectl
    /// rollout restart`.
    pub(super) fn find(revisions: Vec<Self>, stored: MarkedObject, new: &Value) -> Option<Self> {
        if revisions.is_empty() {
            return None;
        }
        let marked = stored.listed();
        let new_digests = digest_without(new, marked);
        let running_pod_digest = Digests::of_marked(stored).pod;
        let mut with_same_pod_spec = None;
        for revision in revisions {
            // `kubectl rollout undo` sends the old template with the values that were owned then.
            let undo_digests = revision.is_held_by(new).then(|| {
                let mut mark = marked.clone();
                mark.entries.extend(revision.mark.entries.clone());
                digest_without(new, &mark)
            });
            let digests = undo_digests.as_ref().unwrap_or(&new_digests);
            if digests.template == revision.template {
                return Some(revision);
            }
            if with_same_pod_spec.is_none() && digests.pod == revision.pod && digests.pod != running_pod_digest {
                with_same_pod_spec = Some(revision);
            }
        }
        with_same_pod_spec
    }

    /// Returns true if neither Plimsoll nor another object set `key` in this revision. `key` names a directive or limit
    /// that the Pod template lacks.
    pub(crate) fn ran_without(&self, key: &Key) -> bool {
        !self.mark.entries.contains_key(key) && !self.configured.as_ref().is_some_and(|keys| keys.contains(key))
    }

    /// Returns true if this revision had owned values, and `object` has all of them.
    fn is_held_by(&self, object: &Value) -> bool {
        !self.mark.entries.is_empty() && self.mark.entries.keys().all(|key| holds(object, &self.mark, key))
    }
}

fn parse_key(value: &Value) -> Option<Key> {
    let (container, name) = value.as_str()?.split_once('/')?;
    Some(Key::directive(container, name))
}

/// Computes the digests of the Pod template of `object`, without the values that `mark` lists and `object` has.
fn digest_without(object: &Value, mark: &Mark) -> Digests {
    let mut present = mark.clone();
    present.entries.retain(|key, _| holds(object, mark, key));
    Digests::of(object, &present)
}

impl Rollout {
    /// Keeps the owned values of `revision` and owns them again, if the received object itself restores them, as with
    /// `kubectl rollout undo`. That command does not roll back a ConfigMap, whose maxmemory may suit a larger limit.
    pub(crate) fn keep_revision(&mut self, states: &ObjectStates, revision: &PastRevision) {
        if !revision.is_held_by(states.received) || revision.is_held_by(states.stored) {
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
