//! An earlier revision of a workload, with the memory values that Plimsoll owned in it. A rollback gets these again.
//!
//! `{"template":"9f2c41aa0b7d3e58","pod":"41aa0b7d3e589f2c","redis/maxmemory":{"via":"args","set":"192mb"}}`: the digests
//! of the user's template, and entries as the mark had them. A revision that ran without Plimsoll has no entries.
//! `"configured":["redis/maxmemory"]` lists the directives that it took from other objects, if Plimsoll saw it roll out.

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
    /// The directives, requests and limits that were owned in it.
    pub(crate) mark: Mark,
    /// The directives that its Pods took from other objects; `None` if that is not known.
    pub(super) configured: Option<Vec<Key>>,
}

impl PastRevision {
    /// The revision that a stored object runs.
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

    /// Finds the revision to which `new` goes back: the one with the same template, else the newest with the same Pod
    /// spec. `helm rollback` keeps the annotation of a later `kubectl rollout restart`, so the template may differ.
    pub(super) fn find(revisions: Vec<Self>, stored: MarkedObject, new: &Value) -> Option<Self> {
        if revisions.is_empty() {
            return None;
        }
        let marked = stored.listed();
        let usual = digest_without(new, marked);
        let running = Digests::of_marked(stored).pod;
        let mut same_pods = None;
        for revision in revisions {
            // `kubectl rollout undo` sends the old template with the values that were owned then.
            let undone = revision.is_held_by(new).then(|| {
                let mut mark = marked.clone();
                mark.entries.extend(revision.mark.entries.clone());
                digest_without(new, &mark)
            });
            let digests = undone.as_ref().unwrap_or(&usual);
            if digests.template == revision.template {
                return Some(revision);
            }
            if same_pods.is_none() && digests.pod == revision.pod && digests.pod != running {
                same_pods = Some(revision);
            }
        }
        same_pods
    }

    /// Returns true if it ran without a directive or limit that its template lacks.
    pub(crate) fn ran_without(&self, key: &Key) -> bool {
        !self.mark.entries.contains_key(key) && !self.configured.as_ref().is_some_and(|keys| keys.contains(key))
    }

    /// Whether it had owned values, and the object holds them all.
    fn is_held_by(&self, object: &Value) -> bool {
        !self.mark.entries.is_empty() && self.mark.entries.keys().all(|key| holds(object, &self.mark, key))
    }
}

fn parse_key(value: &Value) -> Option<Key> {
    let (container, name) = value.as_str()?.split_once('/')?;
    Some(Key::directive(container, name))
}

/// The digests of an object without those entries of a mark that it holds.
fn digest_without(object: &Value, mark: &Mark) -> Digests {
    let mut held = mark.clone();
    held.entries.retain(|key, _| holds(object, mark, key));
    Digests::of(object, &held)
}

impl Rollout {
    /// Leaves the values of an earlier revision in place and owns them again, if the request itself brings them back.
    /// `kubectl rollout undo` does that, and it does not roll back a ConfigMap with a maxmemory for a larger limit.
    pub(crate) fn keep_revision(&mut self, states: &ObjectStates, revision: &PastRevision) {
        if !revision.is_held_by(states.received) || revision.is_held_by(states.stored) {
            return;
        }
        let kept = &revision.mark.entries;
        // Directives share their place: taking one out could take the others with it.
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
