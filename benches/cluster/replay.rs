//! The answers of the replaying hook: it asks the API server what Plimsoll asks and answers what Plimsoll answers, and computes
//! nothing. No faster engine could do better.

use std::collections::HashMap;
use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::future::join_all;
use plimsoll::admission::Reviewer;
use plimsoll::cluster::{ClusterLookups, Connection};
use plimsoll::engine::Hook;
use plimsoll::kubernetes::{Kind, Lookup, LookupFuture, Lookups};
use plimsoll::policy::Policies;
use serde_json::Value;

/// Has Plimsoll review the first workload of a series, and repeats that for the others.
pub(crate) struct Replay {
    reviewer: Reviewer,
    lookups: Arc<NotedLookups>,
    /// By the path and the name without its number.
    calls: Mutex<HashMap<String, Arc<Call>>>,
}

struct Call {
    lookups: Vec<Lookup>,
    answer: Value,
}

struct NotedLookups {
    cluster: ClusterLookups,
    noted: Mutex<Vec<Lookup>>,
}

impl Lookups for NotedLookups {
    fn look(&self, lookup: Lookup) -> LookupFuture<'_> {
        // Plimsoll watches quotas.
        if lookup.kind() != Some(&Kind::RESOURCE_QUOTA) {
            self.noted.lock().unwrap().push(lookup.clone());
        }
        self.cluster.look(lookup)
    }
}

impl Replay {
    pub(crate) async fn connect(kubeconfig: &Path) -> Self {
        let connection = Connection { kubeconfig: Some(kubeconfig.to_owned()), ..Connection::default() };
        let cluster = ClusterLookups::new(connection.connect().await.unwrap());
        let lookups = Arc::new(NotedLookups { cluster, noted: Mutex::default() });
        let reviewer = Reviewer::new(Policies::profile("baseline").unwrap(), lookups.clone());
        Self { reviewer, lookups, calls: Mutex::default() }
    }

    /// The answer to a call about the workload `name`, with the uid of the first call.
    pub(crate) async fn answer(&self, path: &str, name: &str, body: &[u8]) -> Value {
        let series = format!("{path} {}", name.trim_end_matches(char::is_numeric));
        let call = self.calls.lock().unwrap().get(&series).cloned();
        if let Some(call) = call {
            join_all(call.lookups.iter().map(|lookup| self.lookups.cluster.look(lookup.clone()))).await;
            return call.answer.clone();
        }
        let hook = if path == "/mutate" { Hook::Mutate } else { Hook::Validate };
        let answer = self.reviewer.answer(hook, body, Duration::from_secs(3)).await.unwrap();
        let answer: Value = serde_json::from_slice(&answer).unwrap();
        let lookups = std::mem::take(&mut *self.lookups.noted.lock().unwrap());
        self.calls.lock().unwrap().insert(series, Arc::new(Call { lookups, answer: answer.clone() }));
        answer
    }
}
