//! Models that were read before, by the names of their objects.
//!
//! A review reads the same workload again and again: before and after its look-ups, with its fixes, at the other hook, and
//! the next time that somebody applies it.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use serde_json::Value;

use super::cached_model::CachedModel;
use super::reading::Reading;
use super::start::script_cache::ScriptCache;
use crate::kubernetes::{Inventory, ObjectRef};

/// Bytes of what is kept, all together.
const MAX_BYTES: usize = 5 << 20;
/// Models that are kept of one object: as it was and as it is sent, before and after its look-ups, with and without fixes.
const MAX_OF_OBJECT: usize = 8;

/// The models that were read last, bounded in memory.
#[derive(Debug, Default)]
pub struct ModelCache {
    entries: Mutex<Entries>,
    scripts: ScriptCache,
}

#[derive(Debug, Default)]
struct Entries {
    objects: HashMap<ObjectRef, OfObject>,
    bytes: usize,
    /// Counts accesses: the most recently used object has the highest number.
    clock: u64,
}

/// The models of one object, the last one first.
#[derive(Debug, Default)]
struct OfObject {
    models: Vec<Arc<CachedModel>>,
    used: u64,
}

impl ModelCache {
    /// What reading an object comes to, where a cached model holds for it.
    pub(super) fn recall(&self, object: &Value, inventory: &dyn Inventory) -> Option<Reading> {
        let models = self.lock().models_of(&ObjectRef::of(object));
        models.iter().find_map(|model| model.recall(object, inventory))
    }

    /// Reads an object, and caches its model.
    pub(super) fn read(&self, object: &Arc<Value>, inventory: &dyn Inventory) -> Reading {
        let (reading, model) = CachedModel::read(object, inventory, Some(&self.scripts));
        if let Some(model) = model {
            self.lock().insert(ObjectRef::of(object), model);
        }
        reading
    }

    fn lock(&self) -> MutexGuard<'_, Entries> {
        self.entries.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Entries {
    fn models_of(&mut self, name: &ObjectRef) -> Vec<Arc<CachedModel>> {
        self.clock += 1;
        let Some(found) = self.objects.get_mut(name) else { return Vec::new() };
        found.used = self.clock;
        found.models.clone()
    }

    /// Adds a model, evicting the least recently used objects.
    fn insert(&mut self, name: ObjectRef, model: CachedModel) {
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

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::budget::Budget;
    use crate::kubernetes::Snapshot;
    use crate::workload::Surroundings;

    fn set(name: &str, limit: &str) -> Arc<Value> {
        Arc::new(json!({
            "apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": name, "namespace": "a"},
            "spec": {"replicas": 1, "template": {"spec": {
                "containers": [{
                    "name": "redis", "image": "redis:7", "args": ["/etc/redis/redis.conf"],
                    "resources": {"limits": {"memory": limit}},
                    "volumeMounts": [{"name": "config", "mountPath": "/etc/redis"}],
                }],
                "volumes": [{"name": "config", "configMap": {"name": "config"}}],
            }}},
        }))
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
    fn a_model_is_cached_as_long_as_all_that_it_was_read_from_is_the_same() {
        let cache = ModelCache::default();
        let (object, config) = (set("a", "1Gi"), with_config("maxmemory 1mb"));
        assert!(cache.recall(&object, &config).is_none());
        let read = Surroundings::new(&config, &cache).read(&object);
        assert!(matches!(read, Reading::Workload(_)));
        assert!(cache.recall(&object, &with_config("maxmemory 1mb")).is_some());
        assert!(cache.recall(&set("a", "2Gi"), &config).is_some());
        let mut scaled = object.clone();
        Arc::make_mut(&mut scaled)["spec"]["replicas"] = json!(2);
        for (object, inventory) in [
            (&scaled, &config),
            (&set("b", "1Gi"), &config),
            (&object, &with_config("maxmemory 2mb")),
            (&object, &Snapshot::new()),
        ] {
            assert!(cache.recall(object, inventory).is_none(), "{object}");
        }
    }

    #[test]
    fn what_a_review_had_no_time_for_is_not_kept() {
        let cache = ModelCache::default();
        let (object, config) = (set("a", "1Gi"), with_config("maxmemory 1mb"));
        let mut late = config.clone();
        let budget = Budget::default();
        budget.end();
        late.draw_on(budget);
        assert!(Surroundings::new(&late, &cache).read(&object).is_cut_short());
        assert!(cache.recall(&object, &config).is_none());
        assert!(!Surroundings::new(&config, &cache).read(&object).is_cut_short());
        assert!(cache.recall(&object, &late).is_some());
    }

    #[test]
    fn what_was_not_asked_for_the_longest_makes_room() {
        let cache = ModelCache::default();
        let config = with_config(&format!("# {}", "x".repeat(100_000)));
        let surroundings = Surroundings::new(&config, &cache);
        let first = set("0", "1Gi");
        for index in 0..200 {
            let _ = surroundings.read(&set(&index.to_string(), "1Gi"));
            assert!(cache.recall(&first, &config).is_some(), "{index}");
        }
        assert!(cache.recall(&set("1", "1Gi"), &config).is_none());
        assert!(cache.recall(&set("199", "1Gi"), &config).is_some());
        let Entries { objects, bytes, .. } = &*cache.lock();
        assert!((MAX_BYTES / 2..=MAX_BYTES).contains(bytes), "{bytes}");
        let kept = objects.values().flat_map(|found| &found.models);
        assert_eq!(kept.map(|model| model.bytes).sum::<usize>(), *bytes);
    }

    #[test]
    fn what_a_configuration_makes_of_little_text_counts() {
        let cache = ModelCache::default();
        let _ = Surroundings::new(&with_config(&"hz 1\n".repeat(2000)), &cache).read(&set("a", "1Gi"));
        assert!(cache.lock().bytes > 200_000, "{}", cache.lock().bytes);
    }

    #[test]
    fn containers_count_however_little_is_written_of_them() {
        let (cache, mut object) = (ModelCache::default(), set("a", "1Gi"));
        Arc::make_mut(&mut object)["spec"]["template"]["spec"]["containers"]
            .as_array_mut()
            .unwrap()
            .resize(250, json!({}));
        let _ = Surroundings::new(&Snapshot::new(), &cache).read(&object);
        assert!(cache.lock().bytes > 250 * size_of::<crate::workload::Container>(), "{}", cache.lock().bytes);
    }

    #[test]
    fn cached_scripts_never_use_up_the_budget_of_a_reading() {
        let cache = ModelCache::default();
        let script = format!("{}test -f /etc/redis/a; exec redis-server --maxmemory 1mb", "true; ".repeat(30));
        let mut object = set("a", "1Gi");
        Arc::make_mut(&mut object)["spec"]["template"]["spec"]["containers"][0]["command"] =
            json!(["sh", "-c", script]);
        // Each earlier run is checked against the last file, and each check decodes it.
        for length in [1, 2, 3, 4, 130_000] {
            let mut snapshot = Snapshot::new();
            snapshot.insert_object(Arc::new(json!({
                "apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "config", "namespace": "a"},
                "binaryData": {"a": "eHh4".repeat(length)},
            })));
            let workload = cache.read(&object, &snapshot).workload().unwrap();
            let config = workload.containers[0].config.as_ref();
            assert!(config.is_some_and(|config| config.maxmemory.is_known()), "{length}");
        }
    }
}
