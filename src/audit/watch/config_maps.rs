//! Caches the ConfigMaps that Redis workloads refer to. All other ConfigMaps are watched only for their metadata,
//! because a cluster may have very many large ones.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use k8s_openapi::api::core::v1::ConfigMap;
use kube::api::PartialObjectMeta;
use kube::runtime::watcher;
use kube::{Api, Client, ResourceExt};
use serde_json::Value;
use tokio::sync::watch::Receiver;
use tokio::task::JoinSet;

use crate::audit::config_maps::read_config_maps;
use crate::cluster::{
    ClusterReader, KindWatchState, ListScope, ReadError, create_watch_state_channel, watch_kind_forever,
};
use crate::kubernetes::{Kind, ObjectRef};

/// A cache of the ConfigMaps that workloads refer to, with a metadata watch that shows when they change.
pub(super) struct WatchedConfigMaps {
    reader: ClusterReader,
    scope: ListScope,
    pub(super) kind: &'static Kind,
    /// The current `resourceVersion` of each ConfigMap, from the metadata watch.
    pub(super) versions: Receiver<KindWatchState<String>>,
    cache: BTreeMap<ObjectRef, CachedConfigMap>,
}

/// A fetched ConfigMap (`None` if it does not exist), with the `resourceVersion` that the watch had at that time.
struct CachedConfigMap {
    version: Option<String>,
    object: Option<Arc<Value>>,
}

impl WatchedConfigMaps {
    pub(super) fn start_watch(
        client: &Client,
        reader: ClusterReader,
        scope: ListScope,
        tasks: &mut JoinSet<()>,
    ) -> Option<Self> {
        let kind = Kind::find("", "ConfigMap")?;
        let api: Api<PartialObjectMeta<ConfigMap>> = match scope.namespace.as_str() {
            "" => Api::all(client.clone()),
            namespace => Api::namespaced(client.clone(), namespace),
        };
        let (sender, versions) = create_watch_state_channel();
        tasks.spawn(watch_kind_forever(api, watcher::Config::default(), sender, ResourceExt::resource_version));
        Some(Self { reader, scope, kind, versions, cache: BTreeMap::new() })
    }

    /// Returns true if a cached ConfigMap has changed since it was fetched.
    pub(super) fn has_outdated_cache_entry(&self) -> bool {
        self.cache.iter().any(|(name, cached)| cached.version != self.current_resource_version(name))
    }

    fn current_resource_version(&self, name: &ObjectRef) -> Option<String> {
        let key = (name.namespace.clone(), name.name.clone());
        self.versions.borrow().objects.as_ref()?.get(&key).cloned()
    }

    /// Returns the ConfigMaps among `names` that exist, and `Forbidden` if they may not be read. Only changed
    /// ConfigMaps are fetched again.
    ///
    /// # Errors
    /// Fails if the API server is unavailable.
    pub(super) async fn refresh_and_get_config_maps(
        &mut self,
        names: BTreeSet<ObjectRef>,
    ) -> Result<(Vec<Arc<Value>>, Option<ReadError>), ReadError> {
        if self.versions.borrow_and_update().is_forbidden() {
            return Ok((Vec::new(), Some(ReadError::Forbidden))); // Without the watch, changes would be missed.
        }
        self.cache.retain(|name, _| names.contains(name));
        let mut outdated = BTreeMap::new();
        for name in names {
            let version = self.current_resource_version(&name);
            if self.cache.get(&name).is_none_or(|cached| cached.version != version) {
                outdated.insert(name, version);
            }
        }
        let outdated_names = outdated.keys().cloned().collect();
        let (fetched, failure) = read_config_maps(&self.reader, self.kind, &self.scope, &outdated_names).await;
        match failure {
            None => {}
            Some(ReadError::Forbidden) => return Ok((Vec::new(), Some(ReadError::Forbidden))),
            Some(error) => return Err(error),
        }
        let mut fetched: BTreeMap<ObjectRef, Arc<Value>> =
            fetched.into_iter().map(|object| (ObjectRef::of(&object), object)).collect();
        for (name, version) in outdated {
            let object = fetched.remove(&name);
            self.cache.insert(name, CachedConfigMap { version, object });
        }
        Ok((self.cache.values().filter_map(|cached| cached.object.clone()).collect(), None))
    }
}
