//! Detects which objects have changed since the previous audit pass, so that only the affected workloads are judged
//! again.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::hash::{DefaultHasher, Hash, Hasher as _};
use std::sync::Arc;

use serde_json::Value;

use crate::kubernetes::{ClientIndex, Kind, KindRole, Lookup, ObjectRef, json};
use crate::manifests::{ManifestSet, UnseenClusterObjects};

/// The hash of an input on which a workload's findings depend: a look-up, or whether a kind is readable. A hash
/// collision causes a needless evaluation, never a missed one.
pub(super) type DependencyHash = u64;

/// The cluster's objects as the previous audit pass saw them.
#[derive(Default)]
pub(super) struct PreviousClusterState {
    objects: HashMap<ObjectRef, Arc<Value>>,
    unseen: BTreeMap<&'static Kind, String>,
    clients: ClientIndex,
    selected: ClientIndex,
}

/// The differences in the cluster between two audit passes.
#[derive(Debug, Default)]
pub(super) struct ClusterChanges {
    /// True if a policy or an exception has changed, in which case every workload is judged again.
    has_policy_changes: bool,
    changed_dependencies: HashSet<DependencyHash>,
}

/// Returns the two dependencies of a look-up's result: the look-up itself, and whether its kind is readable.
pub(super) fn hash_dependencies_of_lookup(lookup: &Lookup) -> [DependencyHash; 2] {
    [hash_dependency(lookup), hash_dependency(&lookup.kind())]
}

fn hash_dependency(dependency: &impl Hash) -> DependencyHash {
    let mut hasher = DefaultHasher::new();
    dependency.hash(&mut hasher);
    hasher.finish()
}

impl PreviousClusterState {
    /// Stores the current objects, and returns the changes since the previous call.
    pub(super) fn replace_objects_and_diff(
        &mut self,
        objects: &[Arc<Value>],
        unseen: &UnseenClusterObjects,
    ) -> ClusterChanges {
        let mut changes = ClusterChanges::default();
        let mut before = std::mem::take(&mut self.objects);
        for object in objects {
            let name = ObjectRef::of(object);
            match before.remove(&name) {
                // A watch that lists again delivers equal objects in new allocations, so the contents are compared too.
                Some(before) if Arc::ptr_eq(&before, object) || json::equal(&before, object) => {}
                _ => changes.add_changed_object(&name),
            }
            self.objects.insert(name, Arc::clone(object));
        }
        for gone in before.into_keys() {
            changes.add_changed_object(&gone);
        }
        for kind in Kind::all().iter().filter(|kind| self.unseen.get(kind) != unseen.kinds.get(kind)) {
            changes.changed_dependencies.insert(hash_dependency(&Some(kind)));
        }
        self.unseen.clone_from(&unseen.kinds);
        changes
    }

    /// Stores the current clients and selected workloads, and adds to `changes` each Service for which they have changed.
    pub(super) fn replace_clients_and_diff(&mut self, cluster: &ManifestSet, changes: &mut ClusterChanges) {
        for (kind, before, now) in [
            (&Kind::CLIENTS, &mut self.clients, cluster.redis_clients_by_service()),
            (&Kind::SELECTED_WORKLOADS, &mut self.selected, cluster.selected_workloads_by_service()),
        ] {
            for key in now.keys().chain(before.keys()).filter(|key| now.get(*key) != before.get(*key)) {
                changes.changed_dependencies.insert(hash_dependency(&Lookup::All(kind, key.clone())));
            }
            before.clone_from(now);
        }
    }
}

impl ClusterChanges {
    fn add_changed_object(&mut self, name: &ObjectRef) {
        self.changed_dependencies.insert(hash_dependency(&Lookup::Object(name.clone())));
        self.changed_dependencies
            .extend(Lookup::lookups_of_lists_that_include_object(name).iter().map(hash_dependency));
        self.has_policy_changes |= Kind::of(name).is_some_and(|kind| kind.role == KindRole::Policy);
    }

    /// Returns true if a policy or any of `dependencies` has changed.
    pub(super) fn affects_any_dependency(&self, dependencies: &[DependencyHash]) -> bool {
        self.has_policy_changes || dependencies.iter().any(|dependency| self.changed_dependencies.contains(dependency))
    }
}
