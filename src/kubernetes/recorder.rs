//! An inventory that records what it was asked, and what it answered.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::sync::Arc;

use serde_json::Value;

use super::inventory::{Inventory, Seen};
use super::json;
use super::lookup::Lookup;
use super::object::ObjectRef;
use crate::budget::Budget;

/// Answers as another inventory does, and records every look-up. It is made for one reading and dropped with it.
pub(crate) struct Recorder<'a> {
    inventory: &'a dyn Inventory,
    recording: RefCell<Recording>,
}

/// Look-ups with their answers: all that a reading depends on, beside its object.
#[derive(Debug, Default)]
pub(crate) struct Recording(BTreeMap<Lookup, Recorded>);

#[derive(Debug)]
struct Recorded {
    seen: Seen<Vec<Arc<Value>>>,
    /// Whether it is worth a request to the API server; false where it was only [peeked](Recorder::peek) at.
    is_needed: bool,
}

impl<'a> Recorder<'a> {
    pub(crate) fn new(inventory: &'a dyn Inventory) -> Self {
        Self { inventory, recording: RefCell::default() }
    }

    /// An object that counts where it is known for another reason. It does not become a reference, so nobody fetches it.
    pub(crate) fn peek(&self, object: ObjectRef) -> Option<&'a Value> {
        let lookup = Lookup::Object(object);
        self.record(&lookup, false);
        self.inventory.first(&lookup).found()
    }

    /// The look-ups that were needed so far, sorted, each once.
    pub(crate) fn references(&self) -> Vec<Lookup> {
        let recording = self.recording.borrow();
        recording.0.iter().filter(|(_, recorded)| recorded.is_needed).map(|(lookup, _)| lookup.clone()).collect()
    }

    pub(crate) fn into_recording(self) -> Recording {
        self.recording.into_inner()
    }

    fn record(&self, lookup: &Lookup, is_needed: bool) {
        let mut recording = self.recording.borrow_mut();
        if let Some(recorded) = recording.0.get_mut(lookup) {
            recorded.is_needed |= is_needed;
        } else {
            recording.0.insert(lookup.clone(), Recorded { seen: self.inventory.answer(lookup), is_needed });
        }
    }
}

impl Inventory for Recorder<'_> {
    fn look(&self, lookup: &Lookup) -> Seen<&[Arc<Value>]> {
        self.record(lookup, true);
        self.inventory.look(lookup)
    }

    fn budget(&self) -> Option<&Budget> {
        self.inventory.budget()
    }
}

impl Recording {
    /// The look-ups to which `inventory` gives another answer.
    pub(crate) fn find_changes(&self, inventory: &dyn Inventory) -> impl Iterator<Item = &Lookup> {
        let changed = self.0.iter().filter(|(lookup, recorded)| !recorded.equals(inventory.look(lookup)));
        changed.map(|(lookup, _)| lookup)
    }

    /// What is left of so many bytes after this; nothing where it takes more.
    pub(crate) fn left_after(&self, mut left: usize) -> Option<usize> {
        for (lookup, recorded) in &self.0 {
            left = left.checked_sub(lookup.size())?;
            if let Seen::Found(objects) = &recorded.seen {
                left = objects.iter().try_fold(left, |left, object| json::left_after(object, left))?;
            }
        }
        Some(left)
    }
}

impl Recorded {
    fn equals(&self, now: Seen<&[Arc<Value>]>) -> bool {
        match (now, &self.seen) {
            (Seen::Found(now), Seen::Found(before)) => {
                now.len() == before.len() && now.iter().zip(before).all(|(now, before)| json::equal(now, before))
            }
            (Seen::Absent, Seen::Absent) => true,
            (Seen::Unknown(now), Seen::Unknown(before)) => now == *before,
            _ => false,
        }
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
    fn a_peek_is_no_reference_and_still_notices_a_change() {
        let mut snapshot = Snapshot::new();
        let recorder = Recorder::new(&snapshot);
        for (asked, peeked) in [("b", "a"), ("a", "c"), ("b", "b")] {
            let _ = (recorder.object(&config_map(asked)), recorder.peek(config_map(peeked)));
        }
        assert_eq!(recorder.references(), ["a", "b"].map(config_map).map(Lookup::Object));
        let (recording, peeked) = (recorder.into_recording(), Lookup::Object(config_map("c")));
        snapshot.insert(peeked.clone(), Seen::Absent);
        assert_eq!(recording.find_changes(&snapshot).collect::<Vec<_>>(), [&peeked]);
    }
}
