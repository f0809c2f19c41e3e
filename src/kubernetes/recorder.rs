//! An inventory that records each look-up and its result.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::sync::Arc;

use serde_json::Value;

use super::inventory::{Inventory, Seen};
use super::json;
use super::lookup::Lookup;
use super::object::ObjectRef;
use super::search::Search;
use super::shared_list::SharedList;
use crate::budget::Budget;

/// A wrapper around an inventory that records every look-up. One is created for each model that is parsed.
pub(crate) struct LookupRecorder<'a> {
    inventory: &'a dyn Inventory,
    recording: RefCell<RecordedLookups>,
    keeps_results: bool,
}

/// The look-ups made while parsing a model, with their results: all that the model depends on besides its own object.
#[derive(Debug, Default)]
pub(crate) struct RecordedLookups(BTreeMap<Lookup, RecordedResult>);

#[derive(Debug, Default)]
struct RecordedResult {
    /// The whole result; `None` if the list was only searched.
    seen: Option<Seen<Vec<Arc<Value>>>>,
    searches: Vec<(Search, Seen<Vec<Arc<Value>>>)>,
    /// True if the look-up is worth a request to the API server; false if the model uses its result only when the
    /// inventory already has it.
    is_needed: bool,
}

impl<'a> LookupRecorder<'a> {
    /// Records which look-ups are made, without copying their results.
    pub(crate) fn new(inventory: &'a dyn Inventory) -> Self {
        Self { inventory, recording: RefCell::default(), keeps_results: false }
    }

    /// Also records the results, for [`Self::into_recording`].
    pub(crate) fn keeping_results(inventory: &'a dyn Inventory) -> Self {
        Self { keeps_results: true, ..Self::new(inventory) }
    }

    /// Returns an object if the inventory already has it, and otherwise `None`. The look-up is recorded as optional, so
    /// no door fetches the object.
    pub(crate) fn get_object_without_requesting_fetch(&self, object: ObjectRef) -> Option<&'a Value> {
        let lookup = Lookup::Object(object);
        self.record_lookup(&lookup, None, false);
        self.inventory.first(&lookup).found()
    }

    /// Lists the recorded look-ups that are worth a request to the API server, sorted and without duplicates.
    pub(crate) fn list_lookups_worth_fetching(&self) -> Vec<Lookup> {
        let recording = self.recording.borrow();
        recording.0.iter().filter(|(_, recorded)| recorded.is_needed).map(|(lookup, _)| lookup.clone()).collect()
    }

    pub(crate) fn into_recording(self) -> RecordedLookups {
        self.recording.into_inner()
    }

    fn record_lookup(&self, lookup: &Lookup, search: Option<&Search>, is_worth_fetching: bool) {
        let mut recording = self.recording.borrow_mut();
        if !recording.0.contains_key(lookup) {
            recording.0.insert(lookup.clone(), RecordedResult::default());
        }
        let Some(recorded) = recording.0.get_mut(lookup) else { return };
        recorded.is_needed |= is_worth_fetching;
        if !self.keeps_results {
            return;
        }
        if let Some(search) = search {
            recorded.searches.retain(|(earlier, _)| earlier != search);
            let found = self.inventory.search(lookup, search).map(|objects| objects.into_iter().cloned().collect());
            recorded.searches.push((search.clone(), found));
        } else if recorded.seen.is_none() {
            recorded.seen = Some(self.inventory.answer(lookup));
        }
    }
}

impl Inventory for LookupRecorder<'_> {
    fn look(&self, lookup: &Lookup) -> Seen<&[Arc<Value>]> {
        self.record_lookup(lookup, None, true);
        self.inventory.look(lookup)
    }

    fn search(&self, list: &Lookup, search: &Search) -> Seen<Vec<&Arc<Value>>> {
        self.record_lookup(list, Some(search), true);
        self.inventory.search(list, search)
    }

    fn shared_list(&self, list: &Lookup) -> Option<&Arc<SharedList>> {
        self.record_lookup(list, None, true);
        self.inventory.shared_list(list)
    }

    fn budget(&self) -> Option<&Budget> {
        self.inventory.budget()
    }
}

impl RecordedLookups {
    /// Yields the recorded look-ups whose result in `inventory` differs from the recorded result.
    pub(crate) fn find_lookups_whose_result_changed(&self, inventory: &dyn Inventory) -> impl Iterator<Item = &Lookup> {
        let changed = self.0.iter().filter(|(lookup, recorded)| !recorded.is_unchanged(lookup, inventory));
        changed.map(|(lookup, _)| lookup)
    }

    /// Subtracts the estimated size of this recording from `budget_bytes`; `None` if the recording is larger than that.
    pub(crate) fn budget_bytes_remaining_if_recording_fits(&self, mut budget_bytes: usize) -> Option<usize> {
        for (lookup, recorded) in &self.0 {
            budget_bytes = budget_bytes.checked_sub(lookup.estimate_memory_bytes())?;
            for seen in recorded.seen.iter().chain(recorded.searches.iter().map(|(_, seen)| seen)) {
                let Seen::Found(objects) = seen else { continue };
                budget_bytes = objects
                    .iter()
                    .try_fold(budget_bytes, |budget_bytes, object| json::left_after(object, budget_bytes))?;
            }
        }
        Some(budget_bytes)
    }
}

impl RecordedResult {
    fn is_unchanged(&self, lookup: &Lookup, inventory: &dyn Inventory) -> bool {
        self.seen.as_ref().is_none_or(|seen| is_same_result(inventory.look(lookup).map(<[_]>::iter), seen))
            && self
                .searches
                .iter()
                .all(|(search, seen)| is_same_result(inventory.search(lookup, search).map(Vec::into_iter), seen))
    }
}

fn is_same_result<'a>(
    current: Seen<impl ExactSizeIterator<Item = &'a Arc<Value>>>,
    recorded: &Seen<Vec<Arc<Value>>>,
) -> bool {
    match (current, recorded) {
        (Seen::Found(current), Seen::Found(recorded)) => {
            current.len() == recorded.len()
                && current.zip(recorded).all(|(current, recorded)| json::equal(current, recorded))
        }
        (Seen::Absent, Seen::Absent) => true,
        (Seen::Unknown(current), Seen::Unknown(recorded)) => current == *recorded,
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::kubernetes::Snapshot;

    fn config_map(name: &str) -> ObjectRef {
        ObjectRef::new("v1", "ConfigMap", "shop", name)
    }

    #[test]
    fn a_peek_is_not_fetched_but_detects_a_change() {
        let mut snapshot = Snapshot::new();
        let recorder = LookupRecorder::keeping_results(&snapshot);
        for (asked, peeked) in [("b", "a"), ("a", "c"), ("b", "b")] {
            let _ =
                (recorder.object(&config_map(asked)), recorder.get_object_without_requesting_fetch(config_map(peeked)));
        }
        assert_eq!(recorder.list_lookups_worth_fetching(), ["a", "b"].map(config_map).map(Lookup::Object));
        let (recording, peeked) = (recorder.into_recording(), Lookup::Object(config_map("c")));
        snapshot.insert(peeked.clone(), Seen::Absent);
        assert_eq!(recording.find_lookups_whose_result_changed(&snapshot).collect::<Vec<_>>(), [&peeked]);
    }
}
