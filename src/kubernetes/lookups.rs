//! Defines the trait that performs a review's look-ups, and an in-memory implementation for `plimsoll try` and tests.
//!
//! An object that can't be read, as without the permission, is [`Seen::Unknown`]. A look-up that may succeed the next
//! time is a [`FailedLookup`]. The caller must apply its own timeout.

use std::collections::BTreeMap;
use std::pin::Pin;
use std::sync::{Arc, PoisonError, RwLock};

use serde_json::Value;

use super::inventory::Seen;
use super::lookup::Lookup;
use super::object::ObjectRef;

/// The future of a running look-up.
pub type LookupFuture<'a> = Pin<Box<dyn Future<Output = Seen<Vec<Arc<Value>>>> + Send + 'a>>;

/// A look-up that may succeed the next time, such as one that met a busy API server. The text is the missing input.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FailedLookup(pub String);

/// The answer to a look-up, or its failure.
pub type LookupResult = Result<Seen<Vec<Arc<Value>>>, FailedLookup>;

/// The future of a running look-up that reports its failure.
pub type TryLookupFuture<'a> = Pin<Box<dyn Future<Output = LookupResult> + Send + 'a>>;

impl FailedLookup {
    pub(crate) fn into_unknown<T>(self) -> Seen<T> {
        Seen::Unknown(self.0)
    }
}

/// A source of objects, such as the API server. Dropping a returned future cancels the look-up.
pub trait Lookups: Send + Sync {
    /// Fetches the objects that `lookup` asks for. The result is never older than the call, and unknown after a failure.
    fn look(&self, lookup: Lookup) -> LookupFuture<'_>;

    /// Performs a look-up like [`Lookups::look`], but reports a failure. It may omit the listed objects that don't
    /// mention the text `_name`, such as the name of a ConfigMap.
    fn try_look(&self, lookup: Lookup, _name: &str) -> TryLookupFuture<'_> {
        let seen = self.look(lookup);
        Box::pin(async move { Ok(seen.await) })
    }

    /// Performs the look-up of a list like [`Lookups::try_look`]. It may omit the objects that lack one of `_labels`.
    fn try_list_with_labels(&self, list: Lookup, _labels: &[(String, String)]) -> TryLookupFuture<'_> {
        self.try_look(list, "")
    }

    /// Returns false if the source has no access to its cluster at all, so that no retry would help.
    fn has_access(&self) -> bool {
        true
    }
}

/// An in-memory stand-in for a cluster. Any object that it doesn't contain is absent.
#[derive(Debug, Default)]
pub struct MemoryLookups {
    objects: RwLock<BTreeMap<ObjectRef, Arc<Value>>>,
}

impl MemoryLookups {
    /// Creates a store that contains only these objects.
    #[must_use]
    pub fn new(objects: Vec<Arc<Value>>) -> Self {
        let named = objects.into_iter().map(|object| (ObjectRef::of(&object), object));
        Self { objects: RwLock::new(named.collect()) }
    }

    /// Stores an object, replacing any object of the same name.
    pub fn put(&self, object: Arc<Value>) {
        let mut objects = self.objects.write().unwrap_or_else(PoisonError::into_inner);
        objects.insert(ObjectRef::of(&object), object);
    }

    fn find_matching_objects(&self, lookup: &Lookup) -> Seen<Vec<Arc<Value>>> {
        let objects = self.objects.read().unwrap_or_else(PoisonError::into_inner);
        let found: Vec<Arc<Value>> = if let Lookup::Object(name) = lookup {
            objects.get(name).map(Arc::clone).into_iter().collect()
        } else {
            let matching = objects.iter().filter(|(name, object)| lookup.means(name, object));
            matching.map(|(_, object)| Arc::clone(object)).collect()
        };
        if found.is_empty() { Seen::Absent } else { Seen::Found(found) }
    }
}

impl Lookups for MemoryLookups {
    fn look(&self, lookup: Lookup) -> LookupFuture<'_> {
        Box::pin(std::future::ready(self.find_matching_objects(&lookup)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::kubernetes::kinds::Kind;
    use serde_json::json;

    #[test]
    fn finds_by_name_by_kind_and_by_labels() {
        let pod = json!({"apiVersion": "v1", "kind": "Pod",
            "metadata": {"namespace": "shop", "name": "redis-0", "labels": {"app": "redis", "tier": "x"}}});
        let set =
            json!({"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"namespace": "shop", "name": "redis"}});
        let memory = MemoryLookups::new(vec![Arc::new(pod), Arc::new(set)]);
        let pods = |value: &str| Lookup::Pods("shop".to_owned(), vec![("app".to_owned(), value.to_owned())]);
        assert!(matches!(memory.find_matching_objects(&pods("redis")), Seen::Found(found) if found.len() == 1));
        assert_eq!(memory.find_matching_objects(&pods("valkey")), Seen::Absent);
        for kind in Kind::all() {
            let all = |namespace: &str| memory.find_matching_objects(&Lookup::All(kind, namespace.to_owned())).found();
            let is_there = ["Pod", "StatefulSet"].contains(&kind.name) && !kind.is_defined_by_crd();
            assert_eq!((all("shop").is_some(), all("other")), (is_there, None), "{kind:?}");
        }
        let set = ObjectRef::new("apps/v1", "StatefulSet", "shop", "redis");
        let set = Lookup::Object(set);
        assert!(memory.find_matching_objects(&set).found().is_some());
        let newer = json!({"apiVersion": "apps/v1", "kind": "StatefulSet",
            "metadata": {"namespace": "shop", "name": "redis"}, "spec": {"replicas": 2}});
        memory.put(Arc::new(newer));
        assert_eq!(memory.find_matching_objects(&set).found().unwrap()[0]["spec"]["replicas"], 2);
    }
}
