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
const PAUSES: (Duration, Duration) = (Duration::from_millis(250), Duration::from_secs(5));

/// The latest state of the watch of one kind.
#[derive(Debug)]
pub(crate) struct Observed<T> {
    /// The objects by namespace and name; `None` until the first list has completed.
    pub(crate) objects: Option<Arc<BTreeMap<(String, String), T>>>,
    /// The error of the watch, because of which `objects` may be stale.
    pub(crate) trouble: Option<String>,
    /// The HTTP status with which the API server refused the list or watch; 404 for a kind that is not installed.
    pub(crate) refusal: Option<u16>,
}

impl<T> Observed<T> {
    /// Returns the watch's error, or a message that the first list is still pending; `None` if the objects are current.
    pub(crate) fn why_stale(&self, plural_name: &str) -> Option<String> {
        if self.is_decided() { self.trouble.clone() } else { Some(format!("{plural_name} were not listed yet")) }
    }

    /// Returns true if the first list has completed or failed.
    pub(crate) fn is_decided(&self) -> bool {
        self.objects.is_some() || self.trouble.is_some()
    }

    /// Returns true if the objects are listed and current, or if RBAC forbids the watch, so that waiting won't help.
    pub(crate) fn is_settled(&self) -> bool {
        self.is_decided() && (self.trouble.is_none() || self.is_forbidden())
    }

    /// Returns true if RBAC forbids listing or watching the kind.
    pub(crate) fn is_forbidden(&self) -> bool {
        self.refusal == Some(403)
    }

    /// Returns true unless the API server responded with 404 for the kind.
    pub(crate) fn is_installed(&self) -> bool {
        self.refusal != Some(404)
    }
}

impl<T: Clone + PartialEq> Observed<T> {
    /// Stores an object's kept value, or removes the entry for `None`. Returns false if that changes nothing. The map
    /// is edited in place, because there may be thousands of objects and many events a second.
    fn set(&mut self, namespace_and_name: (String, String), kept: Option<T>) -> bool {
        if self.objects.as_ref().and_then(|objects| objects.get(&namespace_and_name)) == kept.as_ref() {
            return false;
        }
        let objects = Arc::make_mut(self.objects.get_or_insert_default());
        match kept {
            Some(kept) => drop(objects.insert(namespace_and_name, kept)),
            None => drop(objects.remove(&namespace_and_name)),
        }
        true
    }
}

/// Creates a channel for the latest state of a watch, which starts as not yet listed.
pub(crate) fn observed_channel<T>() -> (Sender<Observed<T>>, Receiver<Observed<T>>) {
    watch::channel(Observed { objects: None, trouble: None, refusal: None })
}

/// Watches a kind forever, and publishes in `observed` the value that `keep` returns for each object.
pub(crate) async fn watch_kind<K, T>(
    api: Api<K>,
    config: watcher::Config,
    observed: Sender<Observed<T>>,
    keep: impl Fn(&K) -> Option<T> + Send + Sync,
) where
    K: Resource + Clone + DeserializeOwned + Debug + Send + 'static,
    T: Clone + PartialEq + Send + Sync,
{
    let mut pause = PAUSES.0;
    loop {
        // List again after each failure, because only a completed list shows that the watch has recovered.
        if watch_until_failure(&api, &config, &observed, &keep).await {
            pause = PAUSES.0;
        }
        sleep(pause).await;
        pause = (pause * 2).min(PAUSES.1);
    }
}

/// Lists a kind and then watches it until an error occurs. Returns true if the list completed.
pub(super) async fn watch_until_failure<K, T>(
    api: &Api<K>,
    config: &watcher::Config,
    observed: &Sender<Observed<T>>,
    keep: &(impl Fn(&K) -> Option<T> + Sync),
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
                record_failure(observed, api.resource_url(), &error);
                break;
            }
            Ok(Event::Init) => listing.clear(),
            Ok(Event::InitApply(object)) => listing.extend(keep(&object).map(|kept| (name_of(&object), kept))),
            Ok(Event::InitDone) => {
                let objects = Some(Arc::new(std::mem::take(&mut listing)));
                observed.send_replace(Observed { objects, trouble: None, refusal: None });
                was_listed = true;
            }
            Ok(Event::Apply(object)) => {
                let kept = keep(&object);
                observed.send_if_modified(|state| state.set(name_of(&object), kept));
            }
            Ok(Event::Delete(object)) => {
                observed.send_if_modified(|state| state.set(name_of(&object), None));
            }
        }
    }
    was_listed
}

fn name_of(object: &impl Resource) -> (String, String) {
    (object.namespace().unwrap_or_default(), object.name_any())
}

/// Records a watch error and keeps the known objects. A 404 clears them instead, because the kind is not installed.
fn record_failure<T>(observed: &Sender<Observed<T>>, resource_url: &str, error: &watcher::Error) {
    let code = match error {
        watcher::Error::InitialListFailed(kube::Error::Api(status))
        | watcher::Error::WatchStartFailed(kube::Error::Api(status))
        | watcher::Error::WatchFailed(kube::Error::Api(status))
        | watcher::Error::WatchError(status) => status.code,
        _ => 0,
    };
    let trouble = match code {
        404 => None,
        403 => Some(format!("{resource_url}: forbidden; deploy/manifests/rbac.yaml grants the right")),
        0 => Some(format!("{resource_url}: {}", ApiError::Unreachable)),
        code => Some(format!("{resource_url}: {}", ApiError::Answered(code))),
    };
    observed.send_if_modified(|state| {
        let is_absent = code == 404;
        let had_objects = state.objects.as_ref().is_none_or(|objects| !objects.is_empty());
        let refusal = Some(code).filter(|code| *code > 0);
        let changed = state.trouble != trouble || state.refusal != refusal || (is_absent && had_objects);
        state.trouble = trouble;
        state.refusal = refusal;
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

    fn build_watch_error(code: u16) -> watcher::Error {
        let status = json!({"kind": "Status", "apiVersion": "v1", "status": "Failure", "code": code});
        watcher::Error::WatchError(serde_json::from_value(status).unwrap())
    }

    #[test]
    fn only_a_404_clears_the_objects() {
        let (sender, receiver) = observed_channel();
        let objects = BTreeMap::from([((String::new(), "one".to_owned()), 1)]);
        sender.send_replace(Observed { objects: Some(Arc::new(objects)), trouble: None, refusal: None });
        for error in [watcher::Error::NoResourceVersion, build_watch_error(500), build_watch_error(403)] {
            record_failure(&sender, "policies", &error);
            let state = receiver.borrow();
            assert_eq!(state.objects.as_ref().map(|objects| objects.len()), Some(1), "{error}");
            assert!(state.trouble.is_some(), "{error}");
        }
        record_failure(&sender, "policies", &build_watch_error(404));
        let state = receiver.borrow();
        assert_eq!((state.objects.as_ref().map(|objects| objects.len()), state.trouble.is_none()), (Some(0), true));
    }
}
