//! A cache entry: a model and the inputs that it was read from. The entry is valid while those inputs are unchanged.

use std::sync::Arc;

use serde_json::Value;

use super::model_diff::{ModelDifference, compare_object_versions};
use super::read::{build_model_with_assumptions_and_text_search, simulate_container_startups};
use super::reading::Reading;
use super::start::pod::PodContext;
use super::start::script_cache::ScriptCache;
use crate::kubernetes::{Inventory, Lookup, LookupRecorder, RecordedLookups, json};

/// The maximum total bytes of the Kubernetes objects that a cached model was read from. A larger entry is rare, and
/// would evict all others.
const MAX_SOURCE_BYTES: usize = 256 << 10;
/// The factor by which a cache entry's source objects count towards its size: once as JSON trees, and once as the
/// strings that the model copies.
const COPIES_OF_SOURCES: usize = 2;

/// A cached model, with the workload object and the look-ups that it was read from.
#[derive(Debug)]
pub(super) struct CachedModel {
    reading: Reading,
    object: Arc<Value>,
    recording: RecordedLookups,
    /// The estimated memory of the whole cache entry: the model and the objects that it was read from.
    pub(super) bytes: usize,
}

impl CachedModel {
    /// Reads the model of an object, and builds its cache entry. The entry is `None` if the object is no workload, is
    /// too large, or was not read to the end.
    pub(super) fn read_model_and_cache_entry(
        object: &Arc<Value>,
        inventory: &dyn Inventory,
        scripts: Option<&ScriptCache>,
    ) -> (Reading, Option<Self>) {
        let recorder = LookupRecorder::keeping_results(inventory);
        let Some(pod) = PodContext::from_workload_object(object, &recorder, scripts) else {
            return (Reading::NotRedis, None);
        };
        let startups = simulate_container_startups(&pod);
        let free_bytes = pod.meter.room();
        let reading = build_model_with_assumptions_and_text_search(&pod, startups);
        // Includes and scripts can expand a small object into a large configuration, so measure the memory that
        // building the model used.
        let config_bytes = free_bytes.saturating_sub(pod.meter.room());
        let ran_out = pod.meter.ran_out_with_cache();
        drop(pod);
        if ran_out {
            // The script cache used up the budget, so read again without it. Unknown facts never lead to a denial, so
            // scripts cached by earlier requests must not make a fact unknown.
            drop((reading, recorder));
            return Self::read_model_and_cache_entry(object, inventory, None);
        }

        let recording = recorder.into_recording();
        let spare_bytes = json::left_after(object, MAX_SOURCE_BYTES)
            .and_then(|spare_bytes| recording.budget_bytes_remaining_if_recording_fits(spare_bytes));
        let Some(spare_bytes) = spare_bytes.filter(|_| !reading.is_cut_short()) else { return (reading, None) };
        let model_bytes = if let Reading::Workload(workload) = &reading { workload.size() } else { 0 };
        let bytes = (MAX_SOURCE_BYTES - spare_bytes) * COPIES_OF_SOURCES + config_bytes.max(model_bytes);
        (reading.clone(), Some(Self { reading, object: Arc::clone(object), recording, bytes }))
    }

    /// Returns the cached model, updated for `object`, the workload's current version. `None` means that the model must
    /// be read again, since more changed than container resources, probes or the StatefulSet's governing Service.
    pub(super) fn refresh_for_object_if_reusable(&self, object: &Value, inventory: &dyn Inventory) -> Option<Reading> {
        let mut is_service_changed = false;
        for lookup in self.recording.find_lookups_whose_result_changed(inventory) {
            if !matches!(lookup, Lookup::Object(name) if name.kind == "Service") {
                return None;
            }
            is_service_changed = true;
        }
        let likeness = compare_object_versions(&self.object, object);
        if likeness == ModelDifference::Same && !is_service_changed {
            return Some(self.reading.clone());
        }
        let mut workload = self.reading.clone().workload().filter(|_| likeness != ModelDifference::Other)?;
        if is_service_changed {
            Arc::make_mut(&mut workload).reread_governing_service(object, inventory);
        }
        let is_current = likeness == ModelDifference::Same || Arc::make_mut(&mut workload).refresh_resources(object);
        is_current.then_some(Reading::Workload(workload))
    }
}
