//! An in-memory inventory that stores the result of each look-up.

use std::collections::HashMap;
use std::sync::Arc;

use serde_json::Value;

use super::fields::text_at;
use super::inventory::{Inventory, Seen};
use super::kinds::Kind;
use super::list_index::ListIndex;
use super::lookup::Lookup;
use super::object::ObjectRef;
use super::search::Search;
use super::shared_list::SharedList;
use crate::budget::Budget;

/// A set of look-ups with their results. Any other look-up is unknown, or absent in a [complete](Snapshot::complete)
/// snapshot.
#[derive(Debug, Clone, Default)]
pub struct Snapshot {
    seen: HashMap<Lookup, Seen<Vec<Arc<Value>>>>,
    /// The lists that a simulation shares with its inventory. They take the place of their entries in `seen`.
    shared: HashMap<Lookup, Arc<SharedList>>,
    /// The look-ups that are unknown only because they failed or were late.
    failed: Vec<Lookup>,
    is_complete: bool,
    budget: Option<Budget>,
}

impl Snapshot {
    /// Creates an empty snapshot, in which every look-up is unknown.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Creates a snapshot of exactly these objects, in which any other object is absent. If two objects have the same
    /// name, a look-up by name returns the first.
    #[must_use]
    pub fn complete<'a>(objects: impl IntoIterator<Item = &'a Arc<Value>>) -> Self {
        let mut seen: HashMap<Lookup, Seen<Vec<Arc<Value>>>> = HashMap::new();
        for object in objects {
            let name = ObjectRef::of(object);
            for list in Lookup::lookups_of_lists_that_include_object(&name) {
                if let Seen::Found(listed) = seen.entry(list).or_insert_with(|| Seen::Found(Vec::new())) {
                    listed.push(Arc::clone(object));
                }
            }
            seen.entry(Lookup::Object(name)).or_insert_with(|| Seen::Found(vec![Arc::clone(object)]));
        }
        // The lists of `Kind::REDIS_CANDIDATES` are sorted, because rules search them by name.
        #[expect(clippy::iter_over_hash_type, reason = "each list is sorted by itself")]
        for (lookup, listed) in &mut seen {
            if let (Lookup::All(kind, _), Seen::Found(listed)) = (lookup, listed)
                && **kind == Kind::REDIS_CANDIDATES
            {
                listed.sort_by(|first, second| text_at(first, "/metadata/name").cmp(text_at(second, "/metadata/name")));
            }
        }
        Self { seen, is_complete: true, ..Self::default() }
    }

    /// Records the result of a look-up, replacing an earlier result.
    pub fn insert(&mut self, lookup: Lookup, seen: Seen<Vec<Arc<Value>>>) {
        self.failed.retain(|failed| *failed != lookup);
        self.shared.remove(&lookup);
        self.seen.insert(lookup, seen);
    }

    /// Records a list that is not empty, without copying it.
    pub(crate) fn insert_shared(&mut self, lookup: Lookup, list: Arc<SharedList>) {
        self.insert(lookup.clone(), Seen::Absent);
        self.shared.insert(lookup, list);
    }

    /// Records that a look-up failed or was late. Its result is unknown, with `needs` as the missing input.
    pub(crate) fn insert_failure(&mut self, lookup: Lookup, needs: String) {
        self.shared.remove(&lookup);
        self.seen.insert(lookup.clone(), Seen::Unknown(needs));
        self.failed.push(lookup);
    }

    /// Returns the look-ups that failed or were late, earliest first. They may succeed the next time.
    pub(crate) fn failed_lookups(&self) -> &[Lookup] {
        &self.failed
    }

    /// Sets the work and memory budget that is shared by all models built with this snapshot from now on.
    pub(crate) fn draw_on(&mut self, budget: Budget) {
        self.budget = Some(budget);
    }

    /// Stores `object` as the result of the look-up by its name.
    pub fn insert_object(&mut self, object: Arc<Value>) {
        self.insert(Lookup::Object(ObjectRef::of(&object)), Seen::Found(vec![object]));
    }

    /// Splits `seen`, a namespace's workloads of mixed kinds, by kind, and stores each part as the result of listing
    /// that kind. An absent or unknown result is stored for every workload kind.
    pub fn insert_workloads(&mut self, namespace: &str, seen: &Seen<Vec<Arc<Value>>>) {
        for kind in Kind::with_template() {
            let lookup = Lookup::All(kind, namespace.to_owned());
            let of_kind = match seen {
                Seen::Found(objects) => {
                    let of_kind = objects.iter().filter(|object| Kind::of(&ObjectRef::of(object)) == Some(kind));
                    Seen::Found(of_kind.map(Arc::clone).collect())
                }
                other => other.clone(),
            };
            self.insert(lookup, of_kind);
        }
    }

    /// Returns true if the snapshot has a result for `lookup`, even an absent or unknown one.
    #[must_use]
    pub(crate) fn holds(&self, lookup: &Lookup) -> bool {
        self.seen.contains_key(lookup)
    }

    /// Removes the unknown results, so that those look-ups are tried again.
    pub(crate) fn forget_unknown(&mut self) {
        self.seen.retain(|_, seen| !matches!(seen, Seen::Unknown(_)));
        self.failed.clear();
    }

    /// Removes the result of one look-up.
    pub(crate) fn remove_lookup_result(&mut self, lookup: &Lookup) {
        self.seen.remove(lookup);
        self.shared.remove(lookup);
        self.failed.retain(|failed| failed != lookup);
    }

    /// Returns the number of look-ups that have a result.
    #[must_use]
    pub(crate) fn len(&self) -> usize {
        self.seen.len()
    }

    /// Yields the objects that were found, except in shared lists, once for each look-up that found them.
    pub(crate) fn objects(&self) -> impl Iterator<Item = &Arc<Value>> {
        self.seen.values().flat_map(|seen| match seen {
            Seen::Found(objects) => objects.as_slice(),
            Seen::Absent | Seen::Unknown(_) => &[],
        })
    }
}

impl Inventory for Snapshot {
    fn look(&self, lookup: &Lookup) -> Seen<&[Arc<Value>]> {
        if let Some(list) = self.shared.get(lookup) {
            return Seen::Found(list.objects());
        }
        match self.seen.get(lookup) {
            Some(Seen::Found(objects)) if objects.is_empty() => Seen::Absent,
            Some(Seen::Found(objects)) => Seen::Found(objects),
            Some(Seen::Absent) => Seen::Absent,
            Some(Seen::Unknown(needs)) => Seen::Unknown(needs.clone()),
            None if self.is_complete => Seen::Absent,
            None => Seen::Unknown(lookup.needs()),
        }
    }

    fn search(&self, list: &Lookup, search: &Search) -> Seen<Vec<&Arc<Value>>> {
        match self.shared_list(list) {
            Some(shared) => Seen::Found(ListIndex::search(shared, search)),
            None => self.look(list).map(|objects| objects.iter().collect()),
        }
    }

    fn shared_list(&self, list: &Lookup) -> Option<&Arc<SharedList>> {
        self.shared.get(list)
    }

    fn budget(&self) -> Option<&Budget> {
        self.budget.as_ref()
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn reports_an_unfetched_object_as_unknown() {
        let mut snapshot = Snapshot::new();
        assert!(matches!(snapshot.service("shop", "redis"), Seen::Unknown(_)));
        snapshot.insert(Lookup::Object(ObjectRef::new("v1", "Service", "shop", "redis")), Seen::Absent);
        assert_eq!(snapshot.service("shop", "redis"), Seen::Absent);
    }

    #[test]
    fn a_complete_snapshot_lists_every_known_kind() {
        for kind in Kind::all() {
            let object = json!({
                "apiVersion": kind.api_version, "kind": kind.name, "metadata": {"namespace": "shop", "name": "a"},
            });
            let snapshot = Snapshot::complete([&Arc::new(object)]);
            let found = |namespace: &str| snapshot.look(&Lookup::All(kind, namespace.to_owned()));
            assert!(matches!(found("shop"), Seen::Found([_])), "{kind:?}");
            assert_eq!(found("other"), Seen::Absent);
        }
    }
}
