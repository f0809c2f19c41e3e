//! What has changed in a cluster since it was looked at last, in terms of what a judgement may rest on.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::hash::{DefaultHasher, Hash, Hasher as _};
use std::sync::Arc;

use serde_json::Value;

use crate::kubernetes::{ClientIndex, Kind, KindRole, Lookup, ObjectRef, json};
use crate::manifests::Unseen;

/// Stands for something that a judgement may rest on: a look-up, or a kind that can be read or not. Two of one number cost a
/// judgement too many, never one too few.
pub(super) type Ground = u64;

/// The objects of the last look.
#[derive(Default)]
pub(super) struct LastLook {
    objects: HashMap<ObjectRef, Arc<Value>>,
    unseen: BTreeMap<&'static Kind, String>,
    clients: ClientIndex,
}

/// What differs between two looks.
#[derive(Debug, Default)]
pub(super) struct Changes {
    /// Whether a policy or an exception does: then everything is judged anew.
    has_policies: bool,
    grounds: HashSet<Ground>,
}

/// What an answer to this look-up rests on.
pub(super) fn grounds_of(lookup: &Lookup) -> [Ground; 2] {
    [hash_ground(lookup), hash_ground(&lookup.kind())]
}

fn hash_ground(ground: &impl Hash) -> Ground {
    let mut hasher = DefaultHasher::new();
    ground.hash(&mut hasher);
    hasher.finish()
}

impl LastLook {
    /// Takes what there is now, and says what has changed since.
    pub(super) fn update(&mut self, objects: &[Arc<Value>], unseen: &Unseen) -> Changes {
        let mut changes = Changes::default();
        let mut before = std::mem::take(&mut self.objects);
        for object in objects {
            let name = ObjectRef::of(object);
            match before.remove(&name) {
                // A list that was read again brings the same objects anew.
                Some(before) if Arc::ptr_eq(&before, object) || json::equal(&before, object) => {}
                _ => changes.add(&name),
            }
            self.objects.insert(name, Arc::clone(object));
        }
        for gone in before.into_keys() {
            changes.add(&gone);
        }
        for kind in Kind::all().iter().filter(|kind| self.unseen.get(kind) != unseen.kinds.get(kind)) {
            changes.grounds.insert(hash_ground(&Some(kind)));
        }
        self.unseen.clone_from(&unseen.kinds);
        changes
    }

    /// Takes the clients that there are now, and adds the Services whose clients have changed.
    pub(super) fn update_clients(&mut self, clients: &ClientIndex, changes: &mut Changes) {
        for key in clients.keys().chain(self.clients.keys()).filter(|key| clients.get(*key) != self.clients.get(*key)) {
            changes.grounds.insert(hash_ground(&Lookup::All(&Kind::CLIENTS, key.clone())));
        }
        self.clients.clone_from(clients);
    }
}

impl Changes {
    fn add(&mut self, name: &ObjectRef) {
        self.grounds.insert(hash_ground(&Lookup::Object(name.clone())));
        self.grounds.extend(Lookup::lists_with(name).iter().map(hash_ground));
        self.has_policies |= Kind::of(name).is_some_and(|kind| kind.role == KindRole::Policy);
    }

    /// Whether they concern what rests on this.
    pub(super) fn concern(&self, grounds: &[Ground]) -> bool {
        self.has_policies || grounds.iter().any(|ground| self.grounds.contains(ground))
    }
}
