//! Models that were read before, each with all that it was read from: for as long as that is the same, so is the model.
//!
//! A review reads the same workload again and again: before and after its look-ups, with its fixes, at the other hook, and
//! the next time that somebody applies it.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use serde_json::Value;

use super::model_diff::{Likeness, compare};
use super::reading::{Reading, Source};
use super::starts::{Answer, Starts, is_answered_so};
use crate::kubernetes::{Inventory, ObjectRef, Seen, json};

/// Bytes of what is kept, all together.
const MAX_BYTES: usize = 8 << 20;
/// Bytes that one model may have been read from: larger ones are rare, and would drive out all others.
const MAX_MODEL_BYTES: usize = 256 << 10;
/// Models that are kept of one object: as it was and as it is sent, before and after its look-ups, with and without fixes.
const MAX_OF_OBJECT: usize = 8;
/// A model holds what it was read from in its own words, and its copy of the object.
const SHARE_OF_MODEL: usize = 2;

/// The models that were read last, bounded in memory.
#[derive(Debug, Default)]
pub struct ModelCache {
    known: Mutex<Known>,
}

#[derive(Debug, Default)]
struct Known {
    objects: HashMap<ObjectRef, OfObject>,
    bytes: usize,
    /// Counts what is asked for: who was asked for last has the highest number.
    clock: u64,
}

/// The models of one object, the last one first.
#[derive(Debug, Default)]
struct OfObject {
    models: Vec<Arc<KnownModel>>,
    used: u64,
}

/// A model with all that it was read from.
#[derive(Debug)]
struct KnownModel {
    /// Shared by its models before and after look-ups.
    object: Arc<Value>,
    answers: Vec<Answer>,
    reading: Reading,
    starts: Option<Arc<Starts>>,
    bytes: usize,
}

impl ModelCache {
    /// What reading an object comes to, if that is known.
    pub(super) fn recall(&self, object: &Value, inventory: &dyn Inventory) -> Option<Reading> {
        let models = self.lock().models_of(&ObjectRef::of(object));
        models.iter().find_map(|known| known.recall(object, inventory))
    }

    /// How the containers of an object start, if that is known.
    pub(super) fn recall_starts(&self, object: &Value, inventory: &dyn Inventory) -> Option<Arc<Starts>> {
        let models = self.lock().models_of(&ObjectRef::of(object));
        models.iter().find_map(|known| {
            let starts = known.starts.as_ref()?;
            starts.hold_for((&known.object, object), inventory).then(|| Arc::clone(starts))
        })
    }

    /// Keeps what reading an object came to, and what it was read from.
    pub(super) fn keep(&self, object: &Value, (source, inventory): (Source, &dyn Inventory), reading: &Reading) {
        let mut left = MAX_MODEL_BYTES;
        let mut answers = Vec::with_capacity(source.asked.len());
        for lookup in source.asked {
            let seen = inventory.answer(&lookup);
            let objects = if let Seen::Found(objects) = &seen { objects.as_slice() } else { &[] };
            let Some(before) = left.checked_sub(lookup.size()) else { return };
            let Some(after) = objects.iter().try_fold(before, |left, object| json::left_after(object, left)) else {
                return;
            };
            left = after;
            answers.push((lookup, seen));
        }
        let Some(left) = json::left_after(object, left) else { return };
        let starts = source.starts.filter(|starts| starts.bytes <= left);
        let model_bytes = if let Reading::Workload(workload) = reading { workload.size() } else { 0 };
        let bytes = (MAX_MODEL_BYTES - left) * SHARE_OF_MODEL
            + source.config_bytes.max(model_bytes)
            + starts.as_ref().map_or(0, |starts| starts.bytes);
        let name = ObjectRef::of(object);
        let models = self.lock().models_of(&name);
        let same = models.first().filter(|last| json::equal(&last.object, object));
        let object = same.map_or_else(|| Arc::new(object.clone()), |last| Arc::clone(&last.object));
        let known = KnownModel { object, answers, reading: reading.clone(), starts, bytes };
        self.lock().insert(name, known);
    }

    fn lock(&self) -> MutexGuard<'_, Known> {
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Known {
    fn models_of(&mut self, name: &ObjectRef) -> Vec<Arc<KnownModel>> {
        self.clock += 1;
        let Some(found) = self.objects.get_mut(name) else { return Vec::new() };
        found.used = self.clock;
        found.models.clone()
    }

    /// Adds a model; the objects that nobody asked for the longest make room.
    fn insert(&mut self, name: ObjectRef, model: KnownModel) {
        self.bytes += model.bytes;
        self.clock += 1;
        let found = self.objects.entry(name).or_default();
        found.used = self.clock;
        found.models.insert(0, Arc::new(model));
        if found.models.len() > MAX_OF_OBJECT {
            self.bytes -= found.models.pop().map_or(0, |oldest| oldest.bytes);
        }
        while self.bytes > MAX_BYTES {
            let oldest = self.objects.iter().min_by_key(|(_, found)| found.used).map(|(name, _)| name.clone());
            let Some(removed) = oldest.and_then(|name| self.objects.remove(&name)) else { return };
            self.bytes -= removed.models.iter().map(|model| model.bytes).sum::<usize>();
        }
    }
}

impl KnownModel {
    /// The reading of an object that differs from this one in nothing that was read, or only in amounts.
    fn recall(&self, object: &Value, inventory: &dyn Inventory) -> Option<Reading> {
        let likeness = compare(&self.object, object);
        if likeness == Likeness::Other || !self.answers.iter().all(|answer| is_answered_so(answer, inventory)) {
            return None;
        }
        match (&self.reading, likeness) {
            (reading, Likeness::Same) => Some(reading.clone()),
            (Reading::Workload(workload), _) => {
                let mut workload = workload.clone();
                workload.renew(object).then_some(Reading::Workload(workload))
            }
            (Reading::NotRedis | Reading::Undecided(_), _) => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::budget::Budget;
    use crate::kubernetes::Snapshot;
    use crate::workload::Surroundings;

    fn set(name: &str, limit: &str) -> Value {
        json!({
            "apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": name, "namespace": "a"},
            "spec": {"replicas": 1, "template": {"spec": {
                "containers": [{
                    "name": "redis", "image": "redis:7", "args": ["/etc/redis/redis.conf"],
                    "resources": {"limits": {"memory": limit}},
                    "volumeMounts": [{"name": "config", "mountPath": "/etc/redis"}],
                }],
                "volumes": [{"name": "config", "configMap": {"name": "config"}}],
            }}},
        })
    }

    fn with_config(text: &str) -> Snapshot {
        let mut snapshot = Snapshot::new();
        snapshot.insert_object(Arc::new(json!({
            "apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "config", "namespace": "a"},
            "data": {"redis.conf": text},
        })));
        snapshot
    }

    #[test]
    fn a_model_is_known_as_long_as_all_that_it_was_read_from_is_the_same() {
        let known = ModelCache::default();
        let (object, config) = (set("a", "1Gi"), with_config("maxmemory 1mb"));
        assert!(known.recall(&object, &config).is_none());
        let read = Surroundings::new(&config, &known).read(&object);
        assert!(matches!(read, Reading::Workload(_)));
        assert!(known.recall(&object, &with_config("maxmemory 1mb")).is_some());
        assert!(known.recall(&set("a", "2Gi"), &config).is_some());
        let mut scaled = object.clone();
        scaled["spec"]["replicas"] = json!(2);
        for (object, inventory) in [
            (&scaled, &config),
            (&set("b", "1Gi"), &config),
            (&object, &with_config("maxmemory 2mb")),
            (&object, &Snapshot::new()),
        ] {
            assert!(known.recall(object, inventory).is_none(), "{object}");
        }
    }

    #[test]
    fn what_a_review_had_no_time_for_is_not_kept() {
        let known = ModelCache::default();
        let (object, config) = (set("a", "1Gi"), with_config("maxmemory 1mb"));
        let mut late = config.clone();
        let budget = Budget::default();
        budget.end();
        late.draw_on(budget);
        assert!(Surroundings::new(&late, &known).read(&object).is_cut_short());
        assert!(known.recall(&object, &config).is_none());
        assert!(!Surroundings::new(&config, &known).read(&object).is_cut_short());
        assert!(known.recall(&object, &late).is_some());
    }

    #[test]
    fn what_was_not_asked_for_the_longest_makes_room() {
        let known = ModelCache::default();
        let config = with_config(&format!("# {}", "x".repeat(100_000)));
        let surroundings = Surroundings::new(&config, &known);
        let first = set("0", "1Gi");
        for index in 0..200 {
            let _ = surroundings.read(&set(&index.to_string(), "1Gi"));
            assert!(known.recall(&first, &config).is_some(), "{index}");
        }
        assert!(known.recall(&set("1", "1Gi"), &config).is_none());
        assert!(known.recall(&set("199", "1Gi"), &config).is_some());
        let Known { objects, bytes, .. } = &*known.lock();
        assert!((MAX_BYTES / 2..=MAX_BYTES).contains(bytes), "{bytes}");
        let kept = objects.values().flat_map(|found| &found.models);
        assert_eq!(kept.map(|model| model.bytes).sum::<usize>(), *bytes);
    }

    #[test]
    fn what_a_configuration_makes_of_little_text_counts() {
        let known = ModelCache::default();
        let _ = Surroundings::new(&with_config(&"hz 1\n".repeat(2000)), &known).read(&set("a", "1Gi"));
        assert!(known.lock().bytes > 200_000, "{}", known.lock().bytes);
    }

    #[test]
    fn containers_count_however_little_is_written_of_them() {
        let (known, mut object) = (ModelCache::default(), set("a", "1Gi"));
        object["spec"]["template"]["spec"]["containers"].as_array_mut().unwrap().resize(250, json!({}));
        let _ = Surroundings::new(&Snapshot::new(), &known).read(&object);
        assert!(known.lock().bytes > 250 * size_of::<crate::workload::Container>(), "{}", known.lock().bytes);
    }
}
