//! Watches a cluster's resource quotas. They are few, and each create in a namespace with a quota depends on them.
//!
//! Quota usage changes with every Pod. While the watch works, the cache is as fresh as the API server's events.
//! Otherwise the cache is not used, and callers read from the API server.

use std::sync::Arc;

use kube::runtime::watcher;
use kube::{Api, Client};
use serde_json::Value;
use tokio::sync::watch::Receiver;
use tokio::task::JoinSet;

use super::api_error::ApiError;
use super::observed::{KindWatchState, create_watch_state_channel, watch_kind_forever};
use super::resources::{SMALL_PAGE_SIZE, api_resource_for_kind, to_json_without_unbounded_metadata_fields};
use super::watched_object::WatchedObject;
use crate::kubernetes::{Kind, Seen};

/// A cache of the resource quotas of all namespaces, kept current by a watch.
pub(crate) struct QuotaWatch {
    quotas: Receiver<KindWatchState<Arc<Value>>>,
    /// The watch task, which is aborted when this struct is dropped.
    _tasks: JoinSet<()>,
}

impl QuotaWatch {
    /// Starts the watch and returns without waiting for the first list. Must be called on a tokio runtime.
    #[must_use]
    pub(crate) fn start(client: Client) -> Self {
        let resource = api_resource_for_kind(&Kind::RESOURCE_QUOTA);
        let api: Api<WatchedObject> = Api::all_with(client, &resource);
        let (sender, quotas) = create_watch_state_channel();
        let mut tasks = JoinSet::new();
        let config = watcher::Config::default().page_size(SMALL_PAGE_SIZE);
        tasks.spawn(watch_kind_forever(api, config, sender, move |WatchedObject(quota, ())| {
            Some(Arc::new(to_json_without_unbounded_metadata_fields(quota, &resource)))
        }));
        Self { quotas, _tasks: tasks }
    }

    /// Returns the cached resource quotas of `namespace`; `None` if the cache may be stale.
    pub(crate) fn look_up_quotas_if_watch_is_current(&self, namespace: &str) -> Option<Seen<Vec<Arc<Value>>>> {
        let observed = self.quotas.borrow();
        if observed.watch_error.is_some() {
            return None;
        }
        let quotas = observed.objects.as_ref()?;
        let first_key = (namespace.to_owned(), String::new());
        let in_namespace =
            quotas.range(first_key..).take_while(|((quota_namespace, _), _)| quota_namespace == namespace);
        let in_namespace: Vec<Arc<Value>> = in_namespace.map(|(_, quota)| Arc::clone(quota)).collect();
        Some(if in_namespace.is_empty() { Seen::Absent } else { Seen::Found(in_namespace) })
    }

    /// Returns true if the watch has never listed, and can't reach the API server.
    pub(crate) fn has_never_reached_api_server(&self) -> bool {
        let observed = self.quotas.borrow();
        observed.objects.is_none()
            && observed.watch_error.as_ref().is_some_and(|error| matches!(error.cause, ApiError::Unreachable(_)))
    }

    /// Returns the error with which the watch currently fails; `None` if it has no error.
    pub(crate) fn watch_error(&self) -> Option<String> {
        self.quotas.borrow().watch_error.as_ref().map(ToString::to_string)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::cluster::observed::WatchError;

    #[tokio::test]
    async fn tells_a_lack_of_access_from_an_outage() {
        let (sender, quotas) = create_watch_state_channel();
        let watch = QuotaWatch { quotas, _tasks: JoinSet::new() };
        assert!(!watch.has_never_reached_api_server(), "the first list may only be slow");
        let error = WatchError { resource_url: String::new(), cause: ApiError::Unreachable("refused".to_owned()) };
        sender.send_modify(|state| state.watch_error = Some(error));
        assert!(watch.has_never_reached_api_server());
        sender.send_modify(|state| state.objects = Some(Arc::default()));
        assert!(!watch.has_never_reached_api_server());
    }

    #[tokio::test]
    async fn does_not_serve_quotas_that_may_be_stale() {
        let (sender, quotas) = create_watch_state_channel();
        let watch = QuotaWatch { quotas, _tasks: JoinSet::new() };
        assert_eq!(watch.look_up_quotas_if_watch_is_current("shop"), None, "nothing was listed yet");
        let quota = |name: &str| Arc::new(Value::from(name));
        let named = [("shop", "a"), ("shop", "b"), ("shop-2", "c"), ("a", "d")];
        let objects: BTreeMap<_, _> = named
            .iter()
            .map(|(namespace, name)| (((*namespace).to_owned(), (*name).to_owned()), quota(name)))
            .collect();
        let objects = Some(Arc::new(objects));
        sender.send_replace(KindWatchState { objects: objects.clone(), watch_error: None, refusal_status: None });
        assert_eq!(watch.look_up_quotas_if_watch_is_current("shop"), Some(Seen::Found(vec![quota("a"), quota("b")])));
        assert_eq!(watch.look_up_quotas_if_watch_is_current("sho"), Some(Seen::Absent));
        sender.send_replace(KindWatchState {
            objects,
            watch_error: Some(WatchError { resource_url: "resourcequotas".to_owned(), cause: ApiError::Answered(503) }),
            refusal_status: None,
        });
        assert_eq!(watch.look_up_quotas_if_watch_is_current("shop"), None);
    }
}
