//! Watches all kinds that an audit reads, and caches only the objects that a rule may need.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::select_all;
use kube::runtime::watcher;
use kube::{Api, Client};
use serde_json::Value;
use tokio::sync::watch::Receiver;
use tokio::task::JoinSet;
use tokio::time::timeout;

use super::config_maps::WatchedConfigMaps;
use crate::audit::choice::trim_watched_object_if_relevant;
use crate::audit::installation::PLIMSOLL_LABEL_SELECTOR;
use crate::audit::rights::list_audited_kinds;
use crate::audit::scan::{AuditScope, list_referenced_config_maps};
use crate::cluster::{
    ClusterReader, KindWatchState, ListScope, ReadError, WatchedObject, api_resource_for_kind,
    create_watch_state_channel, watch_kind_forever,
};
use crate::kubernetes::{Kind, KindRole};
use crate::manifests::UnseenClusterObjects;
use crate::policy::WebhookNamespaceSelectors;

/// The longest wait for a failing watch; after that, the facts that depend on its kind are unknown. This is long enough
/// for an API server to restart.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(30);
/// The page size of the watches' lists. A whole page is in memory at once, although most objects are then dropped.
const PAGE_SIZE: u32 = 100;

type ObjectCacheReceiver = Receiver<KindWatchState<Arc<Value>>>;

/// The running watches on a cluster, with the objects that they have cached.
pub(super) struct WatchedObjects {
    reader: ClusterReader,
    scope: AuditScope,
    kinds: Vec<(&'static Kind, ObjectCacheReceiver)>,
    config_maps: Option<WatchedConfigMaps>,
    /// The watch on Plimsoll's webhook configurations. If it is forbidden, the shipped configurations are assumed.
    webhooks: ObjectCacheReceiver,
    uninstalled: Vec<&'static Kind>,
    /// The watch tasks, which are aborted when this set is dropped.
    _tasks: JoinSet<()>,
}

/// The contents of all watch caches at one moment.
pub(super) struct WatchedClusterSnapshot {
    pub(super) objects: Vec<Arc<Value>>,
    /// The kinds that can't be read, and why.
    pub(super) unread: Vec<(&'static Kind, ReadError)>,
    pub(super) unseen: UnseenClusterObjects,
    pub(super) reach: WebhookNamespaceSelectors,
}

impl WatchedObjects {
    pub(super) fn start_watches(client: &Client, reader: ClusterReader, namespace: Option<&str>) -> Self {
        let scope = AuditScope { namespaces: Vec::from_iter(namespace.map(str::to_owned)), selector: String::new() };
        let list_scope = ListScope { namespace: namespace.unwrap_or_default().to_owned(), selector: String::new() };
        let mut tasks = JoinSet::new();
        let config_maps = WatchedConfigMaps::start_watch(client, reader.clone(), list_scope, &mut tasks);
        let mut kinds = Vec::new();
        for kind in list_audited_kinds().filter(|kind| Some(**kind) != Kind::find("", "ConfigMap").copied()) {
            let resource = api_resource_for_kind(kind);
            let api: Api<WatchedObject> = match namespace {
                // Policies and exceptions are watched cluster-wide, because they may apply from another namespace.
                Some(namespace) if kind.namespaced && kind.role != KindRole::Policy => {
                    Api::namespaced_with(client.clone(), namespace, &resource)
                }
                _ => Api::all_with(client.clone(), &resource),
            };
            let (sender, objects) = create_watch_state_channel();
            let config = watcher::Config::default().page_size(PAGE_SIZE);
            tasks.spawn(watch_kind_forever(api, config, sender, |WatchedObject(object, ())| {
                trim_watched_object_if_relevant(kind, object)
            }));
            kinds.push((kind, objects));
        }
        let api: Api<WatchedObject> = Api::all_with(client.clone(), &api_resource_for_kind(&Kind::MUTATING_WEBHOOKS));
        let (sender, webhooks) = create_watch_state_channel();
        let config = watcher::Config::default().labels(PLIMSOLL_LABEL_SELECTOR);
        tasks.spawn(watch_kind_forever(api, config, sender, |WatchedObject(object, ())| {
            Some(Arc::new(object.data.clone()))
        }));
        Self { reader, scope, kinds, config_maps, webhooks, uninstalled: Vec::new(), _tasks: tasks }
    }

    /// Waits until an object that a rule may need has changed.
    pub(super) async fn wait_for_change(&mut self) {
        let Self { kinds, config_maps, webhooks, .. } = self;
        let kinds = select_all(kinds.iter_mut().map(|(_, objects)| Box::pin(objects.changed())));
        tokio::select! {
            _ = kinds => {}
            Ok(()) = webhooks.changed() => {}
            () = wait_for_config_map_change(config_maps.as_mut()) => {}
        }
    }

    /// Returns the current contents of all watch caches.
    ///
    /// # Errors
    /// Fails if the API server is unavailable.
    pub(super) async fn take_snapshot(&mut self) -> Result<WatchedClusterSnapshot, ReadError> {
        // All watches must have synced first: one stale cache could make the findings on objects of other kinds wrong.
        let _ = timeout(SETTLE_TIMEOUT, async {
            for (_, objects) in &mut self.kinds {
                let _ = objects.wait_for(KindWatchState::is_current_or_forbidden).await;
            }
            let _ = self.webhooks.wait_for(KindWatchState::is_current_or_forbidden).await;
            if let Some(config_maps) = &mut self.config_maps {
                let _ = config_maps.versions.wait_for(KindWatchState::is_current_or_forbidden).await;
            }
        })
        .await;
        let (mut objects, mut unread) = (Vec::new(), Vec::new());
        for (kind, observed) in &mut self.kinds {
            let observed = observed.borrow_and_update();
            let cached = observed.objects.iter().flat_map(|cached| cached.values());
            match &observed.watch_error {
                None => objects.extend(cached.cloned()),
                Some(_) if observed.is_forbidden() => unread.push((*kind, ReadError::Forbidden)),
                // If the watch on policies fails, the last known policies stay in force, as they do in the webhook.
                Some(_) if kind.role == KindRole::Policy => objects.extend(cached.cloned()),
                Some(trouble) => unread.push((*kind, ReadError::Unreachable(trouble.to_string()))),
            }
        }
        self.remove_uninstalled_kinds(&mut unread).await;
        let unreachable: Vec<_> = unread.iter().filter(|(_, error)| *error != ReadError::Forbidden).collect();
        if Kind::with_template()
            .filter(|kind| !kind.is_defined_by_crd())
            .all(|kind| unreachable.iter().any(|(failed, _)| *failed == kind))
        {
            return Err(self.find_why_api_server_is_unreachable().await);
        }
        if let Some(config_maps) = &mut self.config_maps {
            let (referenced, failure) = config_maps
                .refresh_and_get_config_maps(list_referenced_config_maps(config_maps.kind, objects.iter().cloned()))
                .await?;
            objects.extend(referenced);
            unread.extend(failure.map(|error| (config_maps.kind, error)));
        }
        let unseen = self.scope.describe_unseen_objects(&unread);
        let webhooks = self.webhooks.borrow_and_update();
        let reach = WebhookNamespaceSelectors::from_webhook_configurations(
            webhooks.objects.iter().flat_map(|cached| cached.values()).map(Arc::as_ref),
        );
        Ok(WatchedClusterSnapshot { objects, unread, unseen, reach })
    }

    /// Removes from `unread` the forbidden kinds that the cluster does not have. API discovery is not queried for these
    /// kinds again.
    async fn remove_uninstalled_kinds(&mut self, unread: &mut Vec<(&'static Kind, ReadError)>) {
        for (kind, error) in &*unread {
            if *error == ReadError::Forbidden
                && !self.uninstalled.contains(kind)
                && self.reader.is_custom_kind_missing_from_api_discovery(kind).await
            {
                self.uninstalled.push(kind);
            }
        }
        unread.retain(|(kind, error)| *error != ReadError::Forbidden || !self.uninstalled.contains(kind));
    }

    /// Sends one GET request to find out why the API server is unreachable, because a failed watch does not report the
    /// cause.
    async fn find_why_api_server_is_unreachable(&self) -> ReadError {
        let Some(namespace) = Kind::find("", "Namespace") else { return ReadError::NotFound };
        match self.reader.get(namespace, "", "default").await {
            Err(error) if error != ReadError::Forbidden => error,
            _ => ReadError::Unreachable("it was away until now".to_owned()),
        }
    }
}

async fn wait_for_config_map_change(config_maps: Option<&mut WatchedConfigMaps>) {
    let Some(config_maps) = config_maps else { return std::future::pending().await };
    while config_maps.versions.changed().await.is_ok() {
        if config_maps.has_outdated_cache_entry() {
            return;
        }
    }
}
