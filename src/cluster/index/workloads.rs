//! The workload index, which stores the keys of watched workloads and of those that were admitted a moment ago.

use std::collections::{BTreeSet, VecDeque};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use kube::Client;
use serde_json::Value;
use tokio::sync::Notify;
use tokio::sync::watch::Receiver;
use tokio::task::JoinSet;
use tokio::time::Instant;

use super::deployments::summarize_deployments;
use super::keys::{IndexKeys, IndexQuery};
use super::watch::{IndexEntry, watch_kind_and_update_index};
use crate::cluster::missing_kinds::MissingKinds;
use crate::cluster::observed::{KindWatchState, create_watch_state_channel};
use crate::kubernetes::{Kind, ObjectRef};

/// The time for which the index remembers an object that the webhook has just admitted. By then the watch has reported
/// the stored object.
const RECENT_AGE: Duration = Duration::from_secs(10);
const MAX_RECENT: usize = 256;
/// Up to this number of Deployments in a namespace, a fresh list of them is cheap enough.
const MAX_LISTED_DEPLOYMENTS: usize = 48;

/// An index of the Redis workloads that reference a ConfigMap, Service or claim, run Sentinels, or have Pods still to
/// create. It also indexes the Services that may expose a workload outside the cluster, and the Pods of all Deployments.
pub(crate) struct WorkloadIndex {
    kinds: Vec<WatchedKind>,
    /// The recently admitted objects. A StatefulSet and its Service arrive milliseconds apart, faster than a watch
    /// reports them.
    recent: Mutex<VecDeque<AdmittedObject>>,
    missing_kinds: Arc<MissingKinds>,
    /// The watch tasks, which are aborted on drop.
    _tasks: JoinSet<()>,
}

struct WatchedKind {
    kind: &'static Kind,
    observed: Receiver<KindWatchState<IndexEntry>>,
    admitted: Arc<Notify>,
}

struct AdmittedObject {
    name: ObjectRef,
    keys: IndexKeys,
    at: Instant,
}

impl WorkloadIndex {
    /// Starts to watch the workloads of all namespaces, and returns at once. Must be called within a tokio runtime.
    pub(crate) fn start_watches(client: &Client, missing_kinds: Arc<MissingKinds>) -> Self {
        let (mut kinds, mut tasks) = (Vec::new(), JoinSet::new());
        for kind in Kind::with_template().chain([&Kind::SERVICE]) {
            let (sender, observed) = create_watch_state_channel();
            let admitted = Arc::new(Notify::new());
            tasks.spawn(watch_kind_and_update_index(client.clone(), kind, sender, Arc::clone(&admitted)));
            kinds.push(WatchedKind { kind, observed, admitted });
        }
        tasks.spawn(log_when_all_kinds_are_indexed(kinds.iter().map(|watched| watched.observed.clone()).collect()));
        Self { kinds, recent: Mutex::default(), missing_kinds, _tasks: tasks }
    }

    /// Remembers a workload or an external Service that is about to be stored. Other objects are ignored.
    pub(crate) fn remember_admitted_workload_or_exposed_service(&self, object: &Value) {
        let name = ObjectRef::of(object);
        let Some(watched) = self.kinds.iter().find(|watched| Kind::of(&name) == Some(watched.kind)) else { return };
        let keys = if *watched.kind == Kind::SERVICE {
            IndexKeys::from_service(object)
        } else {
            Some(IndexKeys::from_just_admitted_workload_assuming_pending_pods(object))
        };
        let Some(keys) = keys else { return };
        watched.admitted.notify_one();
        let admitted = AdmittedObject { name, keys, at: Instant::now() };
        let mut recent = self.recent.lock().unwrap_or_else(PoisonError::into_inner);
        if recent.len() >= MAX_RECENT {
            recent.pop_front();
        }
        recent.push_back(admitted);
    }

    /// Counts the indexed objects; `None` while the watch of any kind is failing or has not listed it yet.
    pub(crate) fn count_objects_if_all_watches_are_current(&self) -> Option<usize> {
        let mut count = 0;
        for watched in &self.kinds {
            let observed = watched.observed.borrow();
            if observed.watch_error.is_some() {
                return None;
            }
            count += observed.objects.as_ref()?.len();
        }
        Some(count)
    }

    pub(super) fn watches_kind(&self, kind: &Kind) -> bool {
        self.kinds.iter().any(|watched| watched.kind == kind)
    }

    /// Returns true for a kind that the index does not watch, and whose list recently returned 404.
    pub(super) fn is_kind_unwatched_and_recently_not_found(&self, kind: &Kind) -> bool {
        !self.watches_kind(kind) && self.missing_kinds.was_recently_not_found(kind)
    }

    /// Returns the names of the objects that match `query`; `None` while the kind's watch is failing or not ready.
    pub(super) fn find_matching_names_if_watch_is_current(
        &self,
        kind: &Kind,
        namespace: &str,
        query: &IndexQuery,
    ) -> Option<BTreeSet<String>> {
        let observed = self.kinds.iter().find(|watched| watched.kind == kind)?.observed.borrow();
        let mut names = BTreeSet::new();
        for (name, entry) in list_entries_if_watch_is_current(&observed, namespace)? {
            if entry.keys.as_ref().is_some_and(|keys| keys.matches_index_query(query)) {
                names.insert(name.to_owned());
            }
        }
        for AdmittedObject { name, keys, at } in self.recent.lock().unwrap_or_else(PoisonError::into_inner).iter() {
            let is_here = name.namespace == namespace && Kind::of(name) == Some(kind);
            if is_here && at.elapsed() < RECENT_AGE && keys.matches_index_query(query) {
                names.insert(name.name.clone());
            }
        }
        Some(names)
    }

    /// Sums up the Deployments of a namespace for its quotas; `None` if the API server has to list them. Those for which
    /// `is_kept` returns true keep their names.
    pub(super) fn summarize_deployments_if_many(
        &self,
        namespace: &str,
        is_kept: impl Fn(&str, Option<&IndexKeys>) -> bool,
    ) -> Option<Vec<Arc<Value>>> {
        let observed = self.kinds.iter().find(|watched| watched.kind.name == "Deployment")?.observed.borrow();
        let (mut deployments, mut kept) = (Vec::new(), BTreeSet::new());
        for (name, entry) in list_entries_if_watch_is_current(&observed, namespace)? {
            deployments.push((name, entry.pods.as_ref()?));
            if is_kept(name, entry.keys.as_ref()) {
                kept.insert(name);
            }
        }
        if deployments.len() <= MAX_LISTED_DEPLOYMENTS {
            return None;
        }
        Some(summarize_deployments(namespace, &deployments, |name| kept.contains(name)))
    }
}

/// Lists the entries of a namespace, sorted by name; `None` while the watch is failing or not ready.
fn list_entries_if_watch_is_current<'a>(
    observed: &'a KindWatchState<IndexEntry>,
    namespace: &'a str,
) -> Option<impl Iterator<Item = (&'a str, &'a IndexEntry)>> {
    if observed.watch_error.is_some() {
        return None;
    }
    let entries = observed.objects.as_ref()?.range((namespace.to_owned(), String::new())..);
    let entries = entries.take_while(move |((object_namespace, _), _)| object_namespace == namespace);
    Some(entries.map(|((_, name), entry)| (name.as_str(), entry)))
}

async fn log_when_all_kinds_are_indexed(watches: Vec<Receiver<KindWatchState<IndexEntry>>>) {
    let mut objects = 0;
    for mut watch in watches {
        let Ok(observed) = watch.wait_for(|observed| observed.objects.is_some()).await else { return };
        objects += observed.objects.as_ref().map_or(0, |indexed| indexed.len());
    }
    tracing::info!(objects, "indexed");
}
