//! A cache of workload models, keyed by the name of the object.
//!
//! The same workload is read many times: before and after its look-ups, with its fixes applied, in both webhooks, and
//! again on the next apply.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use serde_json::Value;

use super::cached_model::CachedModel;
use super::reading::Reading;
use super::start::script_cache::ScriptCache;
use crate::kubernetes::{Inventory, ObjectRef};

/// The maximum total size of the cached models, in bytes.
const MAX_BYTES: usize = 5 << 20;
/// The maximum number of models cached for one object. Eight cover the stored and the received version, each before and
/// after its look-ups, and with and without fixes.
const MAX_MODELS_PER_OBJECT: usize = 8;

/// A least-recently-used cache of workload models, bounded in memory.
#[derive(Debug, Default)]
pub struct ModelCache {
    entries: Mutex<CacheEntries>,
    pub(super) scripts: ScriptCache,
}

#[derive(Debug, Default)]
struct CacheEntries {
    objects: HashMap<ObjectRef, ObjectModels>,
    bytes: usize,
    /// A counter that increases with every cache access, and supplies the timestamps for least-recently-used eviction.
    clock: u64,
}

/// The cached models of one object, newest first.
#[derive(Debug, Default)]
struct ObjectModels {
    models: Vec<Arc<CachedModel>>,
    last_used: u64,
}

impl ModelCache {
    /// Returns the cached result of reading `object`; `None` if no cached model is still valid for it.
    pub(super) fn find_cached_reading(&self, object: &Value, inventory: &dyn Inventory) -> Option<Reading> {
        let models = self.lock_entries().get_models_and_mark_used(&ObjectRef::of(object));
        models.iter().find_map(|model| model.refresh_for_object_if_reusable(object, inventory))
    }

    /// Reads an object, and caches its model.
    pub(super) fn build_and_cache_model(&self, object: &Arc<Value>, inventory: &dyn Inventory) -> Reading {
        let (reading, model) = CachedModel::read_model_and_cache_entry(object, inventory, Some(&self.scripts));
        if let Some(model) = model {
            self.lock_entries().insert_and_evict_least_recently_used(ObjectRef::of(object), model);
        }
        reading
    }

    fn lock_entries(&self) -> MutexGuard<'_, CacheEntries> {
        self.entries.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl CacheEntries {
    fn get_models_and_mark_used(&mut self, object_ref: &ObjectRef) -> Vec<Arc<CachedModel>> {
        self.clock += 1;
        let Some(entry) = self.objects.get_mut(object_ref) else { return Vec::new() };
        entry.last_used = self.clock;
        entry.models.clone()
    }

    /// Adds a model to the cache, then evicts the models of the least recently used objects until the cache fits in
    /// `MAX_BYTES`.
    fn insert_and_evict_least_recently_used(&mut self, name: ObjectRef, model: CachedModel) {
        self.bytes += model.bytes;
        self.clock += 1;
        let entry = self.objects.entry(name).or_default();
        entry.last_used = self.clock;
        entry.models.insert(0, Arc::new(model));
        if entry.models.len() > MAX_MODELS_PER_OBJECT {
            self.bytes -= entry.models.pop().map_or(0, |oldest| oldest.bytes);
        }
        while self.bytes > MAX_BYTES {
            let oldest = self.objects.iter().min_by_key(|(_, entry)| entry.last_used).map(|(name, _)| name.clone());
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

    fn stateful_set(name: &str, limit: &str) -> Arc<Value> {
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

    fn snapshot_with_config(text: &str) -> Snapshot {
        let mut snapshot = Snapshot::new();
        snapshot.insert_object(Arc::new(json!({
            "apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "config", "namespace": "a"},
            "data": {"redis.conf": text},
        })));
        snapshot
    }

    #[test]
    fn reuses_a_model_while_its_inputs_are_unchanged() {
        let cache = ModelCache::default();
        let (object, config) = (stateful_set("a", "1Gi"), snapshot_with_config("maxmemory 1mb"));
        assert!(cache.find_cached_reading(&object, &config).is_none());
        let read = Surroundings::new(&config, &cache).read(&object);
        assert!(matches!(read, Reading::Workload(_)));
        assert!(cache.find_cached_reading(&object, &snapshot_with_config("maxmemory 1mb")).is_some());
        assert!(cache.find_cached_reading(&stateful_set("a", "2Gi"), &config).is_some());
        let mut scaled = object.clone();
        Arc::make_mut(&mut scaled)["spec"]["replicas"] = json!(2);
        for (object, inventory) in [
            (&scaled, &config),
            (&stateful_set("b", "1Gi"), &config),
            (&object, &snapshot_with_config("maxmemory 2mb")),
            (&object, &Snapshot::new()),
        ] {
            assert!(cache.find_cached_reading(object, inventory).is_none(), "{object}");
        }
    }

    #[test]
    fn does_not_cache_a_model_that_was_cut_short() {
        let cache = ModelCache::default();
        let (object, config) = (stateful_set("a", "1Gi"), snapshot_with_config("maxmemory 1mb"));
        let mut late = config.clone();
        let budget = Budget::default();
        budget.end();
        late.draw_on(budget);
        assert!(Surroundings::new(&late, &cache).read(&object).is_cut_short());
        assert!(cache.find_cached_reading(&object, &config).is_none());
        assert!(!Surroundings::new(&config, &cache).read(&object).is_cut_short());
        assert!(cache.find_cached_reading(&object, &late).is_some());
    }

    #[test]
    fn evicts_the_least_recently_used_object() {
        let cache = ModelCache::default();
        let config = snapshot_with_config(&format!("# {}", "x".repeat(100_000)));
        let surroundings = Surroundings::new(&config, &cache);
        let first = stateful_set("0", "1Gi");
        for index in 0..200 {
            let _ = surroundings.read(&stateful_set(&index.to_string(), "1Gi"));
            assert!(cache.find_cached_reading(&first, &config).is_some(), "{index}");
        }
        assert!(cache.find_cached_reading(&stateful_set("1", "1Gi"), &config).is_none());
        assert!(cache.find_cached_reading(&stateful_set("199", "1Gi"), &config).is_some());
        let CacheEntries { objects, bytes, .. } = &*cache.lock_entries();
        assert!((MAX_BYTES / 2..=MAX_BYTES).contains(bytes), "{bytes}");
        let kept = objects.values().flat_map(|entry| &entry.models);
        assert_eq!(kept.map(|model| model.bytes).sum::<usize>(), *bytes);
    }

    #[test]
    fn counts_the_size_of_the_parsed_configuration() {
        let cache = ModelCache::default();
        let _ =
            Surroundings::new(&snapshot_with_config(&"hz 1\n".repeat(2000)), &cache).read(&stateful_set("a", "1Gi"));
        assert!(cache.lock_entries().bytes > 200_000, "{}", cache.lock_entries().bytes);
    }

    #[test]
    fn counts_the_size_of_empty_containers() {
        let (cache, mut object) = (ModelCache::default(), stateful_set("a", "1Gi"));
        Arc::make_mut(&mut object)["spec"]["template"]["spec"]["containers"]
            .as_array_mut()
            .unwrap()
            .resize(250, json!({}));
        let _ = Surroundings::new(&Snapshot::new(), &cache).read(&object);
        assert!(
            cache.lock_entries().bytes > 250 * size_of::<crate::workload::Container>(),
            "{}",
            cache.lock_entries().bytes
        );
    }

    #[test]
    fn cached_scripts_never_use_up_the_budget_of_a_reading() {
        let cache = ModelCache::default();
        let script = format!("{}test -f /etc/redis/a; exec redis-server --maxmemory 1mb", "true; ".repeat(30));
        let mut object = stateful_set("a", "1Gi");
        Arc::make_mut(&mut object)["spec"]["template"]["spec"]["containers"][0]["command"] =
            json!(["sh", "-c", script]);
        // Each cached run is validated against the last and largest file, and each validation decodes that file.
        for length in [1, 2, 3, 4, 130_000] {
            let mut snapshot = Snapshot::new();
            snapshot.insert_object(Arc::new(json!({
                "apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "config", "namespace": "a"},
                "binaryData": {"a": "eHh4".repeat(length)},
            })));
            let workload = cache.build_and_cache_model(&object, &snapshot).workload().unwrap();
            let config = workload.containers[0].config.as_ref();
            assert!(config.is_some_and(|config| config.maxmemory.is_known()), "{length}");
        }
    }
}
