//! Passes the look-up results of the mutating webhook to the validating webhook, which gets the same request within
//! milliseconds. A create then needs each look-up only once.
//!
//! This is not a cache: an entry can be taken only once, by the same request of the same user, and expires after three
//! seconds. A validation that reaches another replica, or comes too late, does its own look-ups.

use std::collections::HashMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use serde_json::Value;
use tokio::time::Instant;

use crate::engine::{Operation, Request};
use crate::kubernetes::{Kind, Lookup, ObjectRef, Snapshot, json};

/// The time after which an entry expires. It allows for other webhooks that run between mutation and validation.
const MAX_AGE: Duration = Duration::from_secs(3);
/// The maximum number of entries. Beyond it, the oldest entry is evicted, and that request repeats its look-ups.
const MAX_ENTRIES: usize = 256;
/// The maximum size of all entries together.
const MAX_BYTES: usize = 4 << 20;
/// The maximum size of one entry. Measuring a larger entry would cost more than reusing it saves.
const MAX_ENTRY_BYTES: usize = 1 << 20;
/// The maximum length of the name and the `resourceVersion` together. No API server stores longer values.
const MAX_KEY_BYTES: usize = 512;

/// The identity of a request, which is equal at the mutating and the validating webhook.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct RequestKey {
    is_create: bool,
    target: ObjectRef,
    user: String,
    is_dry_run: bool,
    /// The `resourceVersion` of the stored object; empty on a create.
    old_resource_version: String,
}

impl RequestKey {
    /// Returns the key of a request; `None` if the key would be too long, or if another request could have the same
    /// key. The latter applies to `generateName`, because the name is generated after mutation, and to subresources,
    /// because one user may send several scale requests at once.
    pub(crate) fn new(request: &Request, is_dry_run: bool) -> Option<Self> {
        let is_named = !read_string_at_pointer(&request.object, "/metadata/name").is_empty();
        let is_generated = !read_string_at_pointer(&request.object, "/metadata/generateName").is_empty();
        let old_version =
            request.old.as_deref().map_or("", |old| read_string_at_pointer(old, "/metadata/resourceVersion"));
        let is_too_long = request.target.name.len() + old_version.len() > MAX_KEY_BYTES;
        if request.subresource.is_some() || !is_named || is_generated || is_too_long {
            return None;
        }
        Some(Self {
            is_create: request.operation == Operation::Create,
            target: request.target.clone(),
            user: request.user.clone(),
            is_dry_run,
            old_resource_version: old_version.to_owned(),
        })
    }
}

fn read_string_at_pointer<'a>(object: &'a Value, pointer: &str) -> &'a str {
    json::at(object, pointer).and_then(Value::as_str).unwrap_or_default()
}

/// The look-up results of the requests that are between mutation and validation.
#[derive(Debug, Default)]
pub(crate) struct LookupHandover {
    entries: Mutex<HashMap<RequestKey, Entry>>,
}

#[derive(Debug)]
struct Entry {
    seen: Snapshot,
    bytes: usize,
    stored_at: Instant,
}

impl LookupHandover {
    /// Stores the look-up results of a mutation, replacing any earlier entry for `key`. Unknown results are omitted,
    /// and an oversized snapshot is not stored. The oldest entries are evicted to stay within the limits.
    pub(crate) fn store_results(&self, key: RequestKey, mut seen: Snapshot, now: Instant) {
        seen.forget_unknown();
        // The list of nodes comes from a watch, and may have thousands of items.
        seen.remove_lookup_result(&Lookup::All(&Kind::NODE, String::new()));
        let bytes = estimate_bytes_unless_too_large(&seen);
        let mut entries = self.lock();
        entries.retain(|_, entry| now.duration_since(entry.stored_at) <= MAX_AGE);
        entries.remove(&key);
        let Some(bytes) = bytes.filter(|bytes| *bytes > 0) else { return };
        while entries.len() >= MAX_ENTRIES || sum_bytes(&entries) + bytes > MAX_BYTES {
            let Some(oldest) = find_oldest_key(&entries) else { break };
            entries.remove(&oldest);
        }
        entries.insert(key, Entry { seen, bytes, stored_at: now });
    }

    /// Removes and returns the look-up results stored for `key`; `None` if there are none or they have expired.
    pub(crate) fn take_results(&self, key: &RequestKey, now: Instant) -> Option<Snapshot> {
        let entry = self.lock().remove(key)?;
        (now.duration_since(entry.stored_at) <= MAX_AGE).then_some(entry.seen)
    }

    fn lock(&self) -> MutexGuard<'_, HashMap<RequestKey, Entry>> {
        self.entries.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn sum_bytes(entries: &HashMap<RequestKey, Entry>) -> usize {
    entries.values().map(|entry| entry.bytes).sum()
}

fn find_oldest_key(entries: &HashMap<RequestKey, Entry>) -> Option<RequestKey> {
    entries.iter().min_by_key(|(_, entry)| entry.stored_at).map(|(key, _)| key.clone())
}

/// Estimates the size of a snapshot in bytes; `None` if it exceeds `MAX_ENTRY_BYTES`.
fn estimate_bytes_unless_too_large(seen: &Snapshot) -> Option<usize> {
    let mut remaining_bytes = MAX_ENTRY_BYTES.checked_sub(seen.len().checked_mul(json::NODE_BYTES)?)?;
    for object in seen.objects() {
        remaining_bytes = json::left_after(object, remaining_bytes)?;
    }
    Some(MAX_ENTRY_BYTES - remaining_bytes)
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use serde_json::json;

    use super::*;
    use crate::admission::review::reviewer::Reviewer;
    use crate::engine::Hook;
    use crate::kubernetes::{Inventory as _, Kind, Lookup, LookupFuture, Lookups, MemoryLookups, Seen};
    use crate::policy::Policies;

    fn create_request(name: &str) -> Request {
        let object = json!({
            "apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": name, "namespace": "shop"},
        });
        Request {
            operation: Operation::Create,
            subresource: None,
            target: ObjectRef::of(&object),
            object: Arc::new(object),
            old: None,
            user: "jane".to_owned(),
        }
    }

    fn key_for_name(name: &str) -> RequestKey {
        RequestKey::new(&create_request(name), false).unwrap()
    }

    fn snapshot_with_config_map(bytes: usize) -> Snapshot {
        let metadata = json!({"name": "conf", "namespace": "shop"});
        let object =
            json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {"a": "x".repeat(bytes)}});
        let mut seen = Snapshot::new();
        seen.insert_object(Arc::new(object));
        seen
    }

    #[test]
    fn an_entry_can_be_taken_once_within_three_seconds() {
        let (handover, now) = (LookupHandover::default(), Instant::now());
        handover.store_results(key_for_name("a"), snapshot_with_config_map(1), now);
        assert!(handover.take_results(&key_for_name("b"), now).is_none());
        let seen = handover.take_results(&key_for_name("a"), now + MAX_AGE).unwrap();
        assert!(seen.config_map("shop", "conf").found().is_some());
        assert!(handover.take_results(&key_for_name("a"), now).is_none(), "once");
        handover.store_results(key_for_name("a"), snapshot_with_config_map(1), now);
        assert!(handover.take_results(&key_for_name("a"), now + MAX_AGE + Duration::from_millis(1)).is_none(), "late");
    }

    #[test]
    fn different_requests_have_different_keys() {
        let has_same_key = |change: &dyn Fn(&mut Request)| {
            let mut other = create_request("a");
            change(&mut other);
            RequestKey::new(&other, false) == Some(key_for_name("a"))
        };
        let version = |version: &str| Some(Arc::new(json!({"metadata": {"resourceVersion": version}})));
        assert!(has_same_key(&|_| {}));
        assert!(!has_same_key(&|request| request.operation = Operation::Update));
        assert!(!has_same_key(&|request| request.target.namespace = "other".to_owned()));
        assert!(!has_same_key(&|request| request.target.kind = "Deployment".to_owned()));
        assert!(!has_same_key(&|request| request.user = "joe".to_owned()));
        assert!(!has_same_key(&|request| request.old = version("7")));
        assert_ne!(RequestKey::new(&create_request("a"), true), RequestKey::new(&create_request("a"), false));
    }

    #[test]
    fn generated_names_and_subresources_have_no_key() {
        let mut generated = create_request("a");
        for metadata in [json!({"generateName": "a-"}), json!({"generateName": "a-", "name": "a-x"}), json!({})] {
            generated.object = Arc::new(json!({"metadata": metadata}));
            assert_eq!(RequestKey::new(&generated, false), None);
        }
        let scale = Request { subresource: Some("scale".to_owned()), ..create_request("a") };
        assert_eq!(RequestKey::new(&scale, false), None);
    }

    #[test]
    fn keeps_absent_results_and_drops_unknown_results() {
        let (handover, now) = (LookupHandover::default(), Instant::now());
        let (absent, unseen) =
            (ObjectRef::new("v1", "Service", "shop", "a"), ObjectRef::new("v1", "Service", "shop", "b"));
        let (absent, unseen) = (Lookup::Object(absent), Lookup::Object(unseen));
        let mut seen = snapshot_with_config_map(1);
        seen.insert(absent.clone(), Seen::Absent);
        seen.insert(unseen.clone(), Seen::Unknown("an answer".to_owned()));
        handover.store_results(key_for_name("a"), seen, now);
        let kept = handover.take_results(&key_for_name("a"), now).unwrap();
        assert_eq!((kept.holds(&absent), kept.holds(&unseen)), (true, false));
    }

    #[test]
    fn memory_is_bounded_by_entries_and_bytes() {
        let (handover, now) = (LookupHandover::default(), Instant::now());
        for number in 0..2 * MAX_ENTRIES {
            handover.store_results(key_for_name(&number.to_string()), snapshot_with_config_map(100), now);
        }
        assert_eq!(handover.lock().len(), MAX_ENTRIES);
        handover.store_results(key_for_name("large"), snapshot_with_config_map(MAX_ENTRY_BYTES), now);
        assert!(handover.take_results(&key_for_name("large"), now).is_none());
        for number in 0..64 {
            let later = now + Duration::from_millis(number);
            handover.store_results(
                key_for_name(&format!("mid-{number}")),
                snapshot_with_config_map(MAX_ENTRY_BYTES / 2),
                later,
            );
        }
        let bytes = sum_bytes(&handover.lock());
        assert!(bytes <= MAX_BYTES && bytes > MAX_BYTES / 2, "{bytes} bytes");
        assert!(
            handover.take_results(&key_for_name("mid-63"), now).is_some()
                && handover.take_results(&key_for_name("mid-0"), now).is_none()
        );
        handover.store_results(key_for_name("next"), snapshot_with_config_map(1), now + MAX_AGE * 2);
        assert_eq!(handover.lock().len(), 1, "what is too old goes");
    }

    /// A source of look-ups that serves objects from memory, and records the look-ups.
    struct RecordingLookups {
        objects: MemoryLookups,
        asked: Mutex<Vec<String>>,
    }

    impl Lookups for Arc<RecordingLookups> {
        fn look(&self, lookup: Lookup) -> LookupFuture<'_> {
            // Quotas and nodes come from watches, so their look-ups cause no API request.
            if ![Some(&Kind::RESOURCE_QUOTA), Some(&Kind::NODE)].contains(&lookup.kind()) {
                self.asked.lock().unwrap().push(lookup.needs());
            }
            self.objects.look(lookup)
        }
    }

    /// Returns the AdmissionReview that either webhook gets for the create of the StatefulSet `object`.
    fn create_review_body(object: &Value) -> Vec<u8> {
        let kind = json!({"group": "apps", "version": "v1", "kind": "StatefulSet"});
        let request = json!({
            "uid": "u-1", "kind": kind, "name": object["metadata"]["name"], "namespace": "shop", "operation": "CREATE",
            "userInfo": {"username": "jane"}, "object": object, "dryRun": false,
        });
        json!({"apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview", "request": request})
            .to_string()
            .into_bytes()
    }

    #[tokio::test]
    async fn validation_reuses_the_six_look_ups_of_the_mutation() {
        let release = include_str!("../../../tests/fixtures/releases/wrapped-sentinel.yaml");
        let mut options = serde_saphyr::Options::default();
        options.legacy_octal_numbers = true;
        let release: Vec<Value> = serde_saphyr::from_multiple_with_options(release, options).unwrap();
        let (stateful_sets, surroundings): (Vec<Value>, Vec<Value>) =
            release.into_iter().partition(|object| object["kind"] == "StatefulSet");
        let surroundings = surroundings.into_iter().map(Arc::new).collect();
        let lookups = Arc::new(RecordingLookups { objects: MemoryLookups::new(surroundings), asked: Mutex::default() });
        let policies = Policies::profile("production").unwrap();
        let reviewer = Reviewer::new(policies, Arc::new(Arc::clone(&lookups)));
        let timeout = Duration::from_mins(1);
        let mutated = reviewer.answer(Hook::Mutate, &create_review_body(&stateful_sets[0]), timeout).await.unwrap();
        assert!(String::from_utf8(mutated).unwrap().contains("JSONPatch"));
        let lookups_at_mutation = lookups.asked.lock().unwrap().len();
        reviewer.answer(Hook::Validate, &create_review_body(&stateful_sets[0]), timeout).await.unwrap();
        let mut asked = lookups.asked.lock().unwrap().clone();
        assert_eq!((lookups_at_mutation, asked.len()), (6, 6), "{asked:?}");
        asked.sort_unstable();
        asked.dedup();
        assert_eq!(asked.len(), 6, "none twice: {asked:?}");
        // The first validation consumed the entry, so a second validation repeats the look-ups.
        reviewer.answer(Hook::Validate, &create_review_body(&stateful_sets[0]), timeout).await.unwrap();
        assert_eq!(lookups.asked.lock().unwrap().len(), 12);
    }
}
