//! A model with all that it was read from: for as long as that is the same, so is the model.

use std::sync::Arc;

use serde_json::Value;

use super::model_diff::{Likeness, compare};
use super::read::{follow_startups, read_workload};
use super::reading::Reading;
use super::start::pod::Pod;
use super::start::script_cache::ScriptCache;
use crate::kubernetes::{Inventory, Lookup, Recorder, Recording, json};

/// Bytes that one model may have been read from: larger ones are rare, and would drive out all others.
const MAX_SOURCE_BYTES: usize = 256 << 10;
/// Its sources count twice: as trees, and for the texts that the model copies from them.
const COPIES_OF_SOURCES: usize = 2;

/// A model with all that it was read from.
#[derive(Debug)]
pub(super) struct CachedModel {
    reading: Reading,
    object: Arc<Value>,
    recording: Recording,
    /// The memory that all of it takes.
    pub(super) bytes: usize,
}

impl CachedModel {
    /// Reads an object. The second value is nothing where the reading can't be cached: it is too large, or was cut short.
    pub(super) fn read(
        object: &Arc<Value>,
        inventory: &dyn Inventory,
        scripts: Option<&ScriptCache>,
    ) -> (Reading, Option<Self>) {
        let recorder = Recorder::new(inventory);
        let Some(pod) = Pod::of_workload(object, &recorder, scripts) else { return (Reading::NotRedis, None) };
        let startups = follow_startups(&pod);
        let room = pod.meter.room();
        let reading = read_workload(&pod, startups);
        // Includes and scripts make much of little text.
        let config_bytes = room.saturating_sub(pod.meter.room());
        let ran_out = pod.meter.ran_out_with_cache();
        drop(pod);
        if ran_out {
            // What is unknown is not denied, so earlier requests must never make a fact unknown.
            drop((reading, recorder));
            return Self::read(object, inventory, None);
        }

        let recording = recorder.into_recording();
        let left = json::left_after(object, MAX_SOURCE_BYTES).and_then(|left| recording.left_after(left));
        let Some(left) = left.filter(|_| !reading.is_cut_short()) else { return (reading, None) };
        let model_bytes = if let Reading::Workload(workload) = &reading { workload.size() } else { 0 };
        let bytes = (MAX_SOURCE_BYTES - left) * COPIES_OF_SOURCES + config_bytes.max(model_bytes);
        (reading.clone(), Some(Self { reading, object: Arc::clone(object), recording, bytes }))
    }

    /// The reading of `object`, where nothing differs from this one but resources, probes or the governing Service.
    pub(super) fn recall(&self, object: &Value, inventory: &dyn Inventory) -> Option<Reading> {
        let mut is_service_changed = false;
        for lookup in self.recording.find_changes(inventory) {
            if !matches!(lookup, Lookup::Object(name) if name.kind == "Service") {
                return None;
            }
            is_service_changed = true;
        }
        let likeness = compare(&self.object, object);
        if likeness == Likeness::Same && !is_service_changed {
            return Some(self.reading.clone());
        }
        let mut workload = self.reading.clone().workload().filter(|_| likeness != Likeness::Other)?;
        if is_service_changed {
            Arc::make_mut(&mut workload).refresh_service(object, inventory);
        }
        let is_current = likeness == Likeness::Same || Arc::make_mut(&mut workload).refresh_resources(object);
        is_current.then_some(Reading::Workload(workload))
    }
}
