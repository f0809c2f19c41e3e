//! A cache of simulated start scripts, each with a [`QueryLog`] of the inputs that it read.
//!
//! Scripts are most of the work of reading a workload, and few changes affect them. Their inputs are the same in each
//! Pod of a workload, after a restart, and after a fix to another container.

use std::collections::VecDeque;
use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use super::transcript::{QueryLog, QueryRecorder};
use crate::budget::{Cost, estimate_bytes_in_memory};
use crate::shell::{CommandEffects, ContainerAtStartup, ContainerCommand};

/// The maximum total size of the cached script simulations, in bytes.
const MAX_BYTES: usize = 3 << 20;
const MAX_RUN_BYTES: usize = 384 << 10;
/// The maximum number of cached script simulations. It is small enough for a linear search.
const MAX_RUNS: usize = 128;
/// The maximum number of cached simulations of one command that are checked for reuse. Four suffice, since a command is
/// simulated before and after the objects that it reads are fetched, each time with and without Plimsoll's fixes.
const MAX_TRIED: usize = 4;
/// The minimum work, about twenty shell commands, that a script simulation must cost to be worth caching.
const MIN_WORK: usize = 50_000;

/// A cache of simulated script runs, with the most recently used first.
#[derive(Default)]
pub(crate) struct ScriptCache(Mutex<VecDeque<Arc<CachedRun>>>);

struct CachedRun {
    /// The namespace of the simulated container. Namespaces share no cache entries, because response times would reveal
    /// to one tenant which scripts another tenant runs.
    namespace: String,
    invocation: ContainerCommand,
    transcript: QueryLog,
    effects: CommandEffects,
    cost: Cost,
    bytes: usize,
}

impl ScriptCache {
    /// Returns the result of simulating a start command in a container of `namespace`. A cached result is reused if the
    /// files and variables that it read are unchanged; otherwise the command is simulated.
    pub(super) fn get_cached_effects_or_simulate_command(
        &self,
        namespace: &str,
        invocation: &ContainerCommand,
        container: &dyn ContainerAtStartup,
    ) -> CommandEffects {
        let meter = container.budget_meter();
        for run in self.find_cached_runs(namespace, invocation) {
            if meter.reuse(run.cost, || run.transcript.replay_gives_same_results_in(container)) {
                self.insert_as_most_recent_and_evict_if_full(&run);
                return run.effects.clone();
            }
        }
        let transcriber = QueryRecorder::new(container);
        let (effects, cost) = meter.measure(|| invocation.interpret(&transcriber));
        if meter.is_spent() || cost.work < MIN_WORK {
            return effects;
        }
        let Some(transcript) = transcriber.into_query_log_unless_too_large() else { return effects };
        let bytes = transcript.bytes + estimate_bytes_in_memory(&(namespace, invocation, &effects));
        if bytes <= MAX_RUN_BYTES {
            let (namespace, invocation, effects) = (namespace.to_owned(), invocation.clone(), effects.clone());
            self.insert_as_most_recent_and_evict_if_full(&Arc::new(CachedRun {
                namespace,
                invocation,
                transcript,
                effects,
                cost,
                bytes,
            }));
        }
        effects
    }

    fn find_cached_runs(&self, namespace: &str, invocation: &ContainerCommand) -> Vec<Arc<CachedRun>> {
        let runs = self.lock_cached_runs();
        let matching = runs.iter().filter(|run| run.namespace == namespace && run.invocation == *invocation);
        matching.take(MAX_TRIED).cloned().collect()
    }

    /// Puts a script simulation at the front of the cache, and evicts the least recently used simulations if the cache
    /// is full.
    fn insert_as_most_recent_and_evict_if_full(&self, run: &Arc<CachedRun>) {
        let mut runs = self.lock_cached_runs();
        runs.retain(|other| !Arc::ptr_eq(other, run));
        runs.push_front(Arc::clone(run));
        while runs.len() > MAX_RUNS || runs.iter().map(|run| run.bytes).sum::<usize>() > MAX_BYTES {
            runs.pop_back();
        }
    }

    fn lock_cached_runs(&self) -> MutexGuard<'_, VecDeque<Arc<CachedRun>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl fmt::Debug for ScriptCache {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("ScriptCache").finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::kubernetes::{LookupRecorder, Snapshot};
    use crate::workload::read::{build_model_with_assumptions_and_text_search, simulate_container_startups};
    use crate::workload::start::pod::PodContext;

    /// Returns a Pod whose script is long enough to be cached, and passes `$M` as the server's maxmemory.
    fn pod_running(script: &str) -> Value {
        let script = format!("{}M=1mb; {script}; exec redis-server --maxmemory $M", "true; ".repeat(30));
        json!({
            "apiVersion": "v1", "kind": "Pod", "metadata": {"name": "a", "namespace": "shop"},
            "spec": {
                "containers": [{
                    "name": "redis", "image": "redis:7", "command": ["sh", "-c", script], "workingDir": "/c", "stdin": false,
                    "env": [{"name": "V", "value": "2mb"}], "securityContext": {},
                    "volumeMounts": [{"name": "c", "mountPath": "/c"}, {"name": "d", "mountPath": "/d", "readOnly": false}],
                }],
                "volumes": [{"name": "c", "configMap": {"name": "one", "defaultMode": 0o755}}, {"name": "d", "emptyDir": {}}],
            },
        })
    }

    /// Returns the `Debug` text of the Pod's whole model, including its references.
    fn read_pod(object: &Value, scripts: Option<&ScriptCache>) -> String {
        let mut snapshot = Snapshot::new();
        for (name, size) in [("one", "3mb"), ("two", "4mb")] {
            let data = json!({"size": size, "print.sh": "#!/bin/sh\necho 5mb", size: ""});
            let metadata = json!({"name": name, "namespace": "shop"});
            snapshot.insert_object(Arc::new(
                json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": data}),
            ));
        }
        let recorder = LookupRecorder::new(&snapshot);
        let pod = PodContext::from_workload_object(object, &recorder, scripts).unwrap();
        format!("{:?}", build_model_with_assumptions_and_text_search(&pod, simulate_container_startups(&pod)))
    }

    #[test]
    fn reruns_a_script_only_if_its_inputs_changed() {
        for (script, at, value, runs_again) in [
            ("M=$V", "/spec/containers/0/env/0/value", json!("6mb"), true),
            ("M=${W:-7mb}", "/spec/containers/0/env/0/name", json!("W"), true),
            ("M=$(cat size)", "/spec/volumes/0/configMap/name", json!("two"), true),
            ("M=$(cat size)", "/spec/containers/0/workingDir", json!("/d"), true),
            ("for M in /c/*mb; do M=${M#/c/}; done", "/spec/volumes/0/configMap/name", json!("two"), true),
            ("M=$(/c/print.sh)", "/spec/volumes/0/configMap/defaultMode", json!(0o644), true),
            ("echo >/d/f && M=8mb", "/spec/containers/0/volumeMounts/1/readOnly", json!(true), true),
            ("echo >/f && M=8mb", "/spec/containers/0/securityContext", json!({"readOnlyRootFilesystem": true}), true),
            ("read -r X || M=9mb", "/spec/containers/0/stdin", json!(true), true),
            ("M=$V", "/metadata/namespace", json!("bank"), true),
            ("M=$V", "/spec/volumes/0/configMap/name", json!("two"), false),
            ("M=$(cat size)", "/metadata/name", json!("b"), false),
            ("M=$(cat size)", "/spec/containers/0/env/0/value", json!("6mb"), false),
            ("M=$(cat size)", "/spec/containers/0/image", json!("redis:7.4"), false),
        ] {
            let (scripts, mut object) = (ScriptCache::default(), pod_running(script));
            read_pod(&object, Some(&scripts));
            let runs = scripts.lock_cached_runs().len();
            assert!(runs > 0, "{script}");
            *object.pointer_mut(at).unwrap() = value;
            assert_eq!(read_pod(&object, Some(&scripts)), read_pod(&object, None), "{script}: {at}");
            assert_eq!(scripts.lock_cached_runs().len() > runs, runs_again, "{script}: {at}");
        }
    }

    #[test]
    fn does_not_cache_a_run_that_exceeded_the_budget() {
        let scripts = ScriptCache::default();
        read_pod(&pod_running(&format!("f() {{ {} }}; {}true", "true; ".repeat(60), "f; ".repeat(60))), Some(&scripts));
        assert!(scripts.lock_cached_runs().is_empty());
    }

    #[test]
    fn counts_written_files_when_evicting_runs() {
        let scripts = ScriptCache::default();
        for number in 100..200 {
            let script = format!("F={number}; {}for N in $(seq 8); do echo \"$F\" >/d/$N; done", "F=$F$F; ".repeat(11));
            read_pod(&pod_running(&script), Some(&scripts));
        }
        let runs = scripts.lock_cached_runs().len();
        assert!((10..=MAX_BYTES / (3 << 14)).contains(&runs), "{runs}");
    }
}
