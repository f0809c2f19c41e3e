//! Watches one kind, and keeps its latest objects together with any error that makes them stale.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt as _;
use kube::runtime::watcher::{self, Event, watcher};
use kube::{Api, Resource, ResourceExt as _};
use serde::de::DeserializeOwned;
use tokio::sync::watch::{self, Receiver, Sender};
use tokio::time::sleep;

use super::api_error::ApiError;

/// The initial and the maximum delay before a failed watch is retried.
const RETRY_DELAYS: (Duration, Duration) = (Duration::from_millis(250), Duration::from_secs(5));

/// The reason why the watch of one kind fails.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct WatchError {
    pub(super) resource_url: String,
    pub(crate) cause: ApiError,
}

impl std::fmt::Display for WatchError {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match &self.cause {
            ApiError::Answered(403) => {
                write!(out, "{}: forbidden; deploy/manifests/rbac.yaml grants the right", self.resource_url)
            }
            cause => write!(out, "{}: {cause}", self.resource_url),
        }
    }
}

/// The latest state of the watch of one kind.
#[derive(Debug)]
pub(crate) struct KindWatchState<T> {
    /// The objects by namespace and name; `None` until the first list has completed.
    pub(crate) objects: Option<Arc<BTreeMap<(String, String), T>>>,
    /// The error with which the watch currently fails, so that `objects` may be stale; `None` if there is no error.
    pub(crate) watch_error: Option<WatchError>,
    /// The HTTP status with which the API server refused the list or watch, such as 404 for a kind that is not
    /// installed; `None` if it did not refuse.
    pub(crate) refusal_status: Option<u16>,
}

impl<T> KindWatchState<T> {
    /// Returns the watch's error, or a message that the first list is still pending; `None` if the objects are current.
    pub(crate) fn explain_staleness(&self, plural_kind_name: &str) -> Option<String> {
        if self.has_first_list_completed_or_failed() {
            self.watch_error.as_ref().map(WatchError::to_string)
        } else {
            Some(format!("{plural_kind_name} were not listed yet"))
        }
    }

    /// Returns true if the first list has completed or failed.
    pub(crate) fn has_first_list_completed_or_failed(&self) -> bool {
        self.objects.is_some() || self.watch_error.is_some()
    }

    /// Returns true if the objects are listed and current, or if RBAC forbids the watch, so that waiting won't help.
    pub(crate) fn is_current_or_forbidden(&self) -> bool {
        self.has_first_list_completed_or_failed() && (self.watch_error.is_none() || self.is_forbidden())
    }

    /// Returns true if RBAC forbids listing or watching the kind.
    pub(crate) fn is_forbidden(&self) -> bool {
        self.refusal_status == Some(403)
    }

    /// Returns true unless the API server responded with 404 for the kind.
    pub(crate) fn has_not_been_refused_with_404(&self) -> bool {
        self.refusal_status != Some(404)
    }
}

impl<T: Clone + PartialEq> KindWatchState<T> {
    /// Returns the stored value if it equals `value`, and otherwise `value`. A new list is built beside the old one, and
    /// so shares the memory of the objects that are kept in an `Arc`.
    fn reuse_if_unchanged(&self, namespace_and_name: &(String, String), value: T) -> T {
        match self.objects.as_ref().and_then(|objects| objects.get(namespace_and_name)) {
            Some(stored) if *stored == value => stored.clone(),
            _ => value,
        }
    }

    /// Stores `value` for an object, or removes the object if `value` is `None`. Returns false if that changes nothing.
    /// The map is edited in place, because there may be thousands of objects and many events a second.
    fn set_or_remove_object_returning_true_if_changed(
        &mut self,
        namespace_and_name: (String, String),
        value: Option<T>,
    ) -> bool {
        if self.objects.as_ref().and_then(|objects| objects.get(&namespace_and_name)) == value.as_ref() {
            return false;
        }
        let objects = Arc::make_mut(self.objects.get_or_insert_default());
        match value {
            Some(value) => drop(objects.insert(namespace_and_name, value)),
            None => drop(objects.remove(&namespace_and_name)),
        }
        true
    }
}

/// Creates a channel for the latest state of a watch, which starts as not yet listed.
pub(crate) fn create_watch_state_channel<T>() -> (Sender<KindWatchState<T>>, Receiver<KindWatchState<T>>) {
    watch::channel(KindWatchState { objects: None, watch_error: None, refusal_status: None })
}

/// Watches a kind forever, and publishes through `state_sender` each `Some` that `filter_map_object` returns for an
/// object.
pub(crate) async fn watch_kind_forever<K, T>(
    api: Api<K>,
    config: watcher::Config,
    state_sender: Sender<KindWatchState<T>>,
    filter_map_object: impl Fn(&K) -> Option<T> + Send + Sync,
) where
    K: Resource + Clone + DeserializeOwned + Debug + Send + 'static,
    T: Clone + PartialEq + Send + Sync,
{
    let mut pause = RETRY_DELAYS.0;
    loop {
        // List again after each failure, because only a completed list shows that the watch has recovered.
        if watch_until_failure_returning_true_if_listed(&api, &config, &state_sender, &filter_map_object).await {
            pause = RETRY_DELAYS.0;
        }
        sleep(pause).await;
        pause = (pause * 2).min(RETRY_DELAYS.1);
    }
}

/// Lists a kind and then watches it until an error occurs. Returns true if the list completed.
pub(super) async fn watch_until_failure_returning_true_if_listed<K, T>(
    api: &Api<K>,
    config: &watcher::Config,
    state_sender: &Sender<KindWatchState<T>>,
    filter_map_object: &(impl Fn(&K) -> Option<T> + Sync),
) -> bool
where
    K: Resource + Clone + DeserializeOwned + Debug + Send + 'static,
    T: Clone + PartialEq + Send + Sync,
{
    let mut events = pin!(watcher(api.clone(), config.clone()));
    let (mut listing, mut was_listed) = (BTreeMap::new(), false);
    while let Some(event) = events.next().await {
        match event {
            Err(error) => {
                record_watch_failure(state_sender, api.resource_url(), &error);
                break;
            }
            Ok(Event::Init) => listing.clear(),
            Ok(Event::InitApply(object)) => {
                let Some(kept) = filter_map_object(&object) else { continue };
                let key = read_namespace_and_name(&object);
                let kept = state_sender.borrow().reuse_if_unchanged(&key, kept);
                listing.insert(key, kept);
            }
            Ok(Event::InitDone) => {
                let objects = Some(Arc::new(std::mem::take(&mut listing)));
                state_sender.send_replace(KindWatchState { objects, watch_error: None, refusal_status: None });
                was_listed = true;
            }
            Ok(Event::Apply(object)) => {
                let kept = filter_map_object(&object);
                state_sender.send_if_modified(|state| {
                    state.set_or_remove_object_returning_true_if_changed(read_namespace_and_name(&object), kept)
                });
            }
            Ok(Event::Delete(object)) => {
                state_sender.send_if_modified(|state| {
                    state.set_or_remove_object_returning_true_if_changed(read_namespace_and_name(&object), None)
                });
            }
        }
    }
    was_listed
}

fn read_namespace_and_name(object: &impl Resource) -> (String, String) {
    (object.namespace().unwrap_or_default(), object.name_any())
}

/// Records a watch error and keeps the known objects. A 404 clears them instead, because the kind is not installed.
fn record_watch_failure<T>(state_sender: &Sender<KindWatchState<T>>, resource_url: &str, error: &watcher::Error) {
    let code = match error {
        watcher::Error::InitialListFailed(kube::Error::Api(status))
        | watcher::Error::WatchStartFailed(kube::Error::Api(status))
        | watcher::Error::WatchFailed(kube::Error::Api(status))
        | watcher::Error::WatchError(status) => status.code,
        _ => 0,
    };
    let cause = match code {
        404 => None,
        0 => Some(ApiError::from_transport_error(error)),
        code => Some(ApiError::Answered(code)),
    };
    let trouble = cause.map(|cause| WatchError { resource_url: resource_url.to_owned(), cause });
    state_sender.send_if_modified(|state| {
        let is_absent = code == 404;
        let had_objects = state.objects.as_ref().is_none_or(|objects| !objects.is_empty());
        let refusal = Some(code).filter(|code| *code > 0);
        let changed = state.watch_error != trouble || state.refusal_status != refusal || (is_absent && had_objects);
        state.watch_error = trouble;
        state.refusal_status = refusal;
        if is_absent {
            state.objects = Some(Arc::default());
        }
        changed
    });
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_new_list_shares_unchanged_objects_with_the_old_one() {
        let (key, stored) = ((String::new(), "a".to_owned()), Arc::new(1));
        let objects = Some(Arc::new(BTreeMap::from([(key.clone(), Arc::clone(&stored))])));
        let state = KindWatchState { objects, watch_error: None, refusal_status: None };
        assert!(Arc::ptr_eq(&state.reuse_if_unchanged(&key, Arc::new(1)), &stored));
        assert_eq!(*state.reuse_if_unchanged(&key, Arc::new(2)), 2);
    }

    fn build_watch_error(code: u16) -> watcher::Error {
        let status = json!({"kind": "Status", "apiVersion": "v1", "status": "Failure", "code": code});
        watcher::Error::WatchError(serde_json::from_value(status).unwrap())
    }

    #[test]
    fn only_a_404_clears_the_objects() {
        let (sender, receiver) = create_watch_state_channel();
        let objects = BTreeMap::from([((String::new(), "one".to_owned()), 1)]);
        sender.send_replace(KindWatchState {
            objects: Some(Arc::new(objects)),
            watch_error: None,
            refusal_status: None,
        });
        for error in [watcher::Error::NoResourceVersion, build_watch_error(500), build_watch_error(403)] {
            record_watch_failure(&sender, "policies", &error);
            let state = receiver.borrow();
            assert_eq!(state.objects.as_ref().map(|objects| objects.len()), Some(1), "{error}");
            assert!(state.watch_error.is_some(), "{error}");
        }
        record_watch_failure(&sender, "policies", &build_watch_error(404));
        let state = receiver.borrow();
        assert_eq!((state.objects.as_ref().map(|objects| objects.len()), state.watch_error.is_none()), (Some(0), true));
    }
}
