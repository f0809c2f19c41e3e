//! Watches the cluster's nodes, so that no fix raises a memory request above their capacity.

use std::sync::{Arc, Mutex, PoisonError};

use kube::runtime::watcher;
use kube::{Api, Client};
use serde_json::Value;
use tokio::sync::watch::Receiver;
use tokio::task::JoinSet;

use super::observed::{KindWatchState, create_watch_state_channel, watch_kind_forever};
use super::resources::{api_resource_for_kind, to_json_with_type_meta};
use super::watched_object::WatchedObject;
use crate::kubernetes::capacity::{CompactNode, SharedLabels};
use crate::kubernetes::{Kind, Seen};

/// The number of nodes per page of the initial list. It is small, because each node lists up to fifty images.
const PAGE_ITEMS: u32 = 50;

/// A watch of the capacity, labels and taints of all Kubernetes nodes.
pub(crate) struct NodeWatch {
    nodes: Receiver<KindWatchState<CompactNode>>,
    /// The watch task, which is aborted on drop.
    _tasks: JoinSet<()>,
}

impl NodeWatch {
    /// Starts to watch the nodes, and returns at once. Must be called within a tokio runtime.
    pub(crate) fn start_watching(client: Client) -> Self {
        let resource = api_resource_for_kind(&Kind::NODE);
        let api: Api<WatchedObject> = Api::all_with(client, &resource);
        let (sender, nodes) = create_watch_state_channel();
        let mut tasks = JoinSet::new();
        let config = watcher::Config::default().page_size(PAGE_ITEMS);
        let shared_labels = Mutex::new(SharedLabels::default());
        tasks.spawn(watch_kind_forever(api, config, sender, move |WatchedObject(node, ())| {
            let node = to_json_with_type_meta(node, &resource);
            Some(shared_labels.lock().unwrap_or_else(PoisonError::into_inner).compact(&node))
        }));
        Self { nodes, _tasks: tasks }
    }

    /// Returns the items of the compact nodes that the watch last reported; `Seen::Absent` if it has none yet, or RBAC
    /// forbids reading nodes.
    pub(crate) fn list_watched_nodes(&self) -> Seen<Vec<Arc<Value>>> {
        let observed = self.nodes.borrow();
        match &observed.objects {
            Some(nodes) if !nodes.is_empty() && !observed.is_forbidden() => {
                Seen::Found(nodes.values().flatten().cloned().collect())
            }
            _ => Seen::Absent,
        }
    }
}
