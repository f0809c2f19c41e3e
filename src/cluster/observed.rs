//! One kind of object, watched: what is known of it, and why that may be stale.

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

/// Between two tries of a watch that fails: the first pause and the longest.
const PAUSES: (Duration, Duration) = (Duration::from_millis(250), Duration::from_secs(5));

/// What is known of one kind.
#[derive(Debug)]
pub(crate) struct Observed<T> {
    /// The objects by namespace and name; nothing before they were listed once.
    pub(crate) objects: Option<Arc<BTreeMap<(String, String), T>>>,
    /// Why they may be stale.
    pub(crate) trouble: Option<String>,
    /// What the API server answered where it refused to list or watch them: 404 for a kind that is not installed.
    pub(crate) refusal: Option<u16>,
}

impl<T> Observed<T> {
    /// Why it may be stale; or that the API server, which may be slow, has not listed it yet.
    pub(crate) fn why_stale(&self, what: &str) -> Option<String> {
        if self.is_decided() { self.trouble.clone() } else { Some(format!("{what} were not listed yet")) }
    }

    /// Whether the kind was listed, or could not be.
    pub(crate) fn is_decided(&self) -> bool {
        self.objects.is_some() || self.trouble.is_some()
    }

    /// Whether it is known now, or won't be without somebody's doing.
    pub(crate) fn is_settled(&self) -> bool {
        self.is_decided() && (self.trouble.is_none() || self.is_forbidden())
    }

    /// Whether the right to read it is missing.
    pub(crate) fn is_forbidden(&self) -> bool {
        self.refusal == Some(403)
    }

    /// Whether the API server serves the kind.
    pub(crate) fn is_installed(&self) -> bool {
        self.refusal != Some(404)
    }
}

impl<T: Clone + PartialEq> Observed<T> {
    /// What is kept of an object now; false where that is what was kept before. It is changed where it is: there may be
    /// thousands of objects, and many changes a second, of which most are none to whoever keeps little.
    fn set(&mut self, name: (String, String), kept: Option<T>) -> bool {
        if self.objects.as_ref().and_then(|objects| objects.get(&name)) == kept.as_ref() {
            return false;
        }
        let objects = Arc::make_mut(self.objects.get_or_insert_default());
        match kept {
            Some(kept) => drop(objects.insert(name, kept)),
            None => drop(objects.remove(&name)),
        }
        true
    }
}

/// A channel that holds the latest state of a kind.
pub(crate) fn observed_channel<T>() -> (Sender<Observed<T>>, Receiver<Observed<T>>) {
    watch::channel(Observed { objects: None, trouble: None, refusal: None })
}

/// Watches a kind for ever, and keeps in `observed` what `keep` makes of its objects.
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
        // From the start after each failure: that a watch holds again, nothing else would tell.
        if watch_until_failure(&api, &config, &observed, &keep).await {
            pause = PAUSES.0;
        }
        sleep(pause).await;
        pause = (pause * 2).min(PAUSES.1);
    }
}

/// Lists a kind and follows it until that fails. Returns true if it was listed.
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

/// Keeps what was known; a kind that is not installed has no objects.
fn record_failure<T>(observed: &Sender<Observed<T>>, what: &str, error: &watcher::Error) {
    let code = match error {
        watcher::Error::InitialListFailed(kube::Error::Api(status))
        | watcher::Error::WatchStartFailed(kube::Error::Api(status))
        | watcher::Error::WatchFailed(kube::Error::Api(status))
        | watcher::Error::WatchError(status) => status.code,
        _ => 0,
    };
    let trouble = match code {
        404 => None,
        403 => Some(format!("{what}: forbidden; deploy/manifests/rbac.yaml grants the right")),
        0 => Some(format!("{what}: {}", ApiError::Unreachable)),
        code => Some(format!("{what}: {}", ApiError::Answered(code))),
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

    fn answer(code: u16) -> watcher::Error {
        let status = json!({"kind": "Status", "apiVersion": "v1", "status": "Failure", "code": code});
        watcher::Error::WatchError(serde_json::from_value(status).unwrap())
    }

    #[test]
    fn only_a_404_says_that_there_is_nothing() {
        let (sender, receiver) = observed_channel();
        let objects = BTreeMap::from([((String::new(), "one".to_owned()), 1)]);
        sender.send_replace(Observed { objects: Some(Arc::new(objects)), trouble: None, refusal: None });
        for error in [watcher::Error::NoResourceVersion, answer(500), answer(403)] {
            record_failure(&sender, "policies", &error);
            let state = receiver.borrow();
            assert_eq!(state.objects.as_ref().map(|objects| objects.len()), Some(1), "{error}");
            assert!(state.trouble.is_some(), "{error}");
        }
        record_failure(&sender, "policies", &answer(404));
        let state = receiver.borrow();
        assert_eq!((state.objects.as_ref().map(|objects| objects.len()), state.trouble.is_none()), (Some(0), true));
    }
}
