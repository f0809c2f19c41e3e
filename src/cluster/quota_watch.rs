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

use super::observed::{Observed, observed_channel, watch_kind};
use super::resources::{SMALL_PAGE, resource_in_table, to_lean_json};
use super::watched_object::WatchedObject;
use crate::kubernetes::{Kind, Seen};

/// A cache of the resource quotas of all namespaces, kept current by a watch.
pub struct QuotaWatch {
    quotas: Receiver<Observed<Arc<Value>>>,
    /// The watch task, which is aborted when this struct is dropped.
    _tasks: JoinSet<()>,
}

impl QuotaWatch {
    /// Starts the watch and returns without waiting for the first list. Must be called on a tokio runtime.
    #[must_use]
    pub fn start(client: Client) -> Self {
        let resource = resource_in_table(&Kind::RESOURCE_QUOTA);
        let api: Api<WatchedObject> = Api::all_with(client, &resource);
        let (sender, quotas) = observed_channel();
        let mut tasks = JoinSet::new();
        let config = watcher::Config::default().page_size(SMALL_PAGE);
        tasks.spawn(watch_kind(api, config, sender, move |WatchedObject(quota, ())| {
            Some(Arc::new(to_lean_json(quota, &resource)))
        }));
        Self { quotas, _tasks: tasks }
    }

    /// Returns the cached resource quotas of `namespace`; `None` if the cache may be stale.
    pub(crate) fn look(&self, namespace: &str) -> Option<Seen<Vec<Arc<Value>>>> {
        let observed = self.quotas.borrow();
        if observed.trouble.is_some() {
            return None;
        }
        let quotas = observed.objects.as_ref()?;
        let first_key = (namespace.to_owned(), String::new());
        let in_namespace =
            quotas.range(first_key..).take_while(|((quota_namespace, _), _)| quota_namespace == namespace);
        let in_namespace: Vec<Arc<Value>> = in_namespace.map(|(_, quota)| Arc::clone(quota)).collect();
        Some(if in_namespace.is_empty() { Seen::Absent } else { Seen::Found(in_namespace) })
    }

    /// Returns the error with which the watch currently fails; `None` if it has no error.
    pub(crate) fn trouble(&self) -> Option<String> {
        self.quotas.borrow().trouble.clone()
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    #[tokio::test]
    async fn does_not_serve_quotas_that_may_be_stale() {
        let (sender, quotas) = observed_channel();
        let watch = QuotaWatch { quotas, _tasks: JoinSet::new() };
        assert_eq!(watch.look("shop"), None, "nothing was listed yet");
        let quota = |name: &str| Arc::new(Value::from(name));
        let named = [("shop", "a"), ("shop", "b"), ("shop-2", "c"), ("a", "d")];
        let objects: BTreeMap<_, _> = named
            .iter()
            .map(|(namespace, name)| (((*namespace).to_owned(), (*name).to_owned()), quota(name)))
            .collect();
        let objects = Some(Arc::new(objects));
        sender.send_replace(Observed { objects: objects.clone(), trouble: None, refusal: None });
        assert_eq!(watch.look("shop"), Some(Seen::Found(vec![quota("a"), quota("b")])));
        assert_eq!(watch.look("sho"), Some(Seen::Absent));
        sender.send_replace(Observed { objects, trouble: Some("the API server is away".to_owned()), refusal: None });
        assert_eq!(watch.look("shop"), None);
    }
}
