//! Writes the status of policies and exceptions in a separate task, so that a slow API server never delays a policy
//! change.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use kube::api::{DynamicObject, Patch, PatchParams};
use kube::{Api, Client};
use serde_json::{Value, json};
use tokio::sync::watch::Receiver;
use tokio::time::{sleep, timeout};

use super::conditions::{
    PolicyObjectStatus, PolicyStatusInput, build_status_json, compute_exception_status, compute_policy_status,
    is_status_up_to_date, read_metadata_generation_or_zero,
};
use super::resources::api_resource_for_policy_or_exception;
use crate::kubernetes::ObjectRef;

/// The timeout of one status patch.
const WRITE_TIMEOUT: Duration = Duration::from_secs(5);
/// The initial and the maximum delay before a failed status patch is retried.
const RETRY_PAUSES: (Duration, Duration) = (Duration::from_millis(500), Duration::from_mins(1));

/// The UID and the generation of an object, which identify it in the cache of written statuses.
type UidAndGeneration = (String, i64);

/// A task that patches the status of a policy or exception whenever that status changes.
pub(crate) struct StatusWriter {
    client: Client,
    /// The status that this Plimsoll replica last wrote to each policy or exception. Without this cache, replicas that
    /// compute different statuses would overwrite each other forever.
    written: BTreeMap<UidAndGeneration, PolicyObjectStatus>,
    is_forbidden_logged: bool,
}

/// The error of a status patch that failed and should be retried.
#[derive(Debug)]
struct StatusWriteError;

impl StatusWriter {
    pub(crate) fn new(client: Client) -> Self {
        Self { client, written: BTreeMap::new(), is_forbidden_logged: false }
    }

    /// Writes the statuses of the policies and exceptions each time `states` receives a new value, until the channel
    /// closes. A failed write is retried with exponential backoff, until a newer value arrives.
    pub(crate) async fn write_statuses_until_closed(mut self, mut states: Receiver<Option<Arc<PolicyStatusInput>>>) {
        while states.changed().await.is_ok() {
            let mut pause = RETRY_PAUSES.0;
            loop {
                let latest = states.borrow_and_update().clone();
                let Some(state) = latest else { break };
                if self.write_changed_statuses_and_check_all_succeeded(&state).await {
                    break;
                }
                tokio::select! {
                    changed = states.changed() => if changed.is_err() { return },
                    () = sleep(pause) => {}
                }
                pause = (pause * 2).min(RETRY_PAUSES.1);
            }
        }
    }

    /// Writes the status of each policy and exception whose status is out of date. Returns false if a write failed.
    async fn write_changed_statuses_and_check_all_succeeded(&mut self, state: &PolicyStatusInput) -> bool {
        let mut written = BTreeMap::new();
        let mut is_complete = true;
        let policies = state.policies.iter().map(|object| (object, compute_policy_status(object, state)));
        let exceptions = state.exceptions.iter().map(|object| (object, compute_exception_status(object, state)));
        for (object, status) in policies.chain(exceptions) {
            let key = read_uid_and_generation(object);
            let is_written = self.written.get(&key) == Some(&status);
            if is_status_up_to_date(object, &status)
                || is_written
                || self.patch_status_ignoring_403_and_404(object, &status).await.is_ok()
            {
                written.insert(key, status);
            } else {
                is_complete = false;
            }
        }
        self.written = written;
        is_complete
    }

    async fn patch_status_ignoring_403_and_404(
        &mut self,
        policy_or_exception: &Value,
        status: &PolicyObjectStatus,
    ) -> Result<(), StatusWriteError> {
        let name = ObjectRef::of(policy_or_exception);
        let resource = api_resource_for_policy_or_exception(&name.kind);
        let api: Api<DynamicObject> = match name.namespace.as_str() {
            "" => Api::all_with(self.client.clone(), &resource),
            namespace => Api::namespaced_with(self.client.clone(), namespace, &resource),
        };
        let patch = Patch::Merge(json!({"status": build_status_json(policy_or_exception, status)}));
        let params = PatchParams::default();
        match timeout(WRITE_TIMEOUT, api.patch_status(&name.name, &params, &patch)).await {
            Ok(Ok(_)) => Ok(()),
            Ok(Err(kube::Error::Api(status))) if status.code == 404 => Ok(()), // A deleted object needs no status.
            Ok(Err(kube::Error::Api(status))) if status.code == 403 => {
                if !std::mem::replace(&mut self.is_forbidden_logged, true) {
                    tracing::warn!(object = %name, "the status can't be written: forbidden");
                }
                Ok(())
            }
            _ => Err(StatusWriteError),
        }
    }
}

fn read_uid_and_generation(object: &Value) -> UidAndGeneration {
    let uid = object.pointer("/metadata/uid").and_then(Value::as_str).unwrap_or_default();
    (uid.to_owned(), read_metadata_generation_or_zero(object))
}

#[cfg(test)]
mod tests {
    use std::sync::Mutex;
    use std::sync::atomic::{AtomicUsize, Ordering};

    use hyper::{Request, Response};
    use kube::client::Body;
    use tokio::sync::watch;

    use super::*;
    use crate::policy::{Mode, Policies};

    /// The statuses that the mock API server received.
    type Writes = Arc<Mutex<Vec<Value>>>;

    fn writer() -> (StatusWriter, Writes) {
        let writes = Writes::default();
        let received = Arc::clone(&writes);
        let service = tower::service_fn(move |request: Request<Body>| {
            let received = Arc::clone(&received);
            async move {
                assert!(request.uri().path().ends_with("/redispolicies/p/status"), "{}", request.uri());
                let body: Value = serde_json::from_slice(&request.into_body().collect_bytes().await?).unwrap();
                received.lock().unwrap().push(body["status"].clone());
                let object =
                    json!({"apiVersion": "plimsoll.dev/v1alpha1", "kind": "RedisPolicy", "metadata": {"name": "p"}});
                Ok::<_, kube::Error>(Response::new(Body::from(object.to_string().into_bytes())))
            }
        });
        (StatusWriter::new(Client::new(service, "default")), writes)
    }

    fn policy_state(object: &Value, in_force: &[(&str, i64)]) -> PolicyStatusInput {
        let (set, refused) = Policies::profile("baseline").unwrap().of_objects([object]);
        PolicyStatusInput {
            policies: vec![Arc::new(object.clone())],
            exceptions: Vec::new(),
            in_force: in_force.iter().map(|(name, generation)| ((*name).to_owned(), *generation)).collect(),
            refused,
            set,
        }
    }

    fn policy(generation: i64, spec: &Value) -> Value {
        json!({"apiVersion": "plimsoll.dev/v1alpha1", "kind": "RedisPolicy",
            "metadata": {"name": "p", "uid": "u", "generation": generation}, "spec": spec})
    }

    #[tokio::test]
    async fn writes_a_status_only_when_it_changes() {
        let (mut writer, writes) = writer();
        let mut object = policy(1, &json!({}));
        for _ in 0..2 {
            writer.write_changed_statuses_and_check_all_succeeded(&policy_state(&object, &[("p", 1)])).await;
        }
        assert_eq!(writes.lock().unwrap().len(), 1, "what was written is not yet seen, and not written again");
        object["status"] = writes.lock().unwrap()[0].clone();
        let (mut others, others_writes) = self::writer();
        others.write_changed_statuses_and_check_all_succeeded(&policy_state(&object, &[("p", 1)])).await;
        assert_eq!(others_writes.lock().unwrap().len(), 0, "another replica sees that it is so");
    }

    #[tokio::test]
    async fn status_reports_the_error_and_the_generation_in_force() {
        let (mut writer, writes) = writer();
        let broken = policy(2, &json!({"mode": "strict"}));
        writer.write_changed_statuses_and_check_all_succeeded(&policy_state(&broken, &[("p", 1)])).await;
        let written = writes.lock().unwrap()[0]["conditions"].clone();
        let field = |index: usize, key: &str| written[index][key].as_str().unwrap().to_owned();
        assert_eq!(
            (field(0, "type"), field(0, "status"), field(0, "reason")),
            ("Accepted".into(), "False".into(), "Invalid".into())
        );
        assert!(field(0, "message").starts_with("spec.mode: `strict` is not allowed"), "{written}");
        assert_eq!(
            (field(1, "status"), field(1, "message")),
            ("True".into(), "generation 1 of it stays in force".into())
        );
        assert_eq!(written[0]["observedGeneration"], 2);
    }

    #[tokio::test]
    async fn status_reports_the_effective_mode() {
        let (mut writer, writes) = writer();
        let enforcing = policy(1, &json!({"mode": "enforce"}));
        let mut state = policy_state(&enforcing, &[("p", 1)]);
        state.set = state.set.capped(Mode::Warn);
        writer.write_changed_statuses_and_check_all_succeeded(&state).await;
        assert_eq!(writes.lock().unwrap()[0]["mode"], "warn");
    }

    /// Returns a writer whose mock API server answers the first `failures` requests with 500, and the request counter.
    fn failing_writer(failures: usize) -> (StatusWriter, Arc<AtomicUsize>) {
        let request_count = Arc::new(AtomicUsize::new(0));
        let counter = Arc::clone(&request_count);
        let service = tower::service_fn(move |_: Request<Body>| {
            let number = counter.fetch_add(1, Ordering::SeqCst);
            async move {
                let status = if number < failures { 500 } else { 200 };
                let body = json!({"apiVersion": "plimsoll.dev/v1alpha1", "kind": "RedisPolicy", "metadata": {"name": "p"},
                    "code": status, "status": "Failure", "message": "", "reason": ""});
                let answer = Response::builder().status(status).body(Body::from(body.to_string().into_bytes()));
                Ok::<_, kube::Error>(answer.unwrap())
            }
        });
        (StatusWriter::new(Client::new(service, "default")), request_count)
    }

    #[tokio::test(start_paused = true)]
    async fn retries_a_failed_write_with_backoff() {
        let (writer, request_count) = failing_writer(3);
        let (states, receiver) = watch::channel(None);
        let began = tokio::time::Instant::now();
        let running = tokio::spawn(writer.write_statuses_until_closed(receiver));
        states.send_replace(Some(Arc::new(policy_state(&policy(1, &json!({})), &[("p", 1)]))));
        while request_count.load(Ordering::SeqCst) < 4 {
            tokio::time::advance(Duration::from_millis(50)).await;
            tokio::task::yield_now().await;
        }
        assert!(began.elapsed() >= RETRY_PAUSES.0 * 7, "{:?}", began.elapsed());
        drop(states);
        running.await.unwrap();
        assert_eq!(request_count.load(Ordering::SeqCst), 4, "once written, it is left alone");
    }

    #[tokio::test(start_paused = true)]
    async fn a_newer_state_replaces_a_state_whose_write_fails() {
        let (writer, request_count) = failing_writer(usize::MAX);
        let (states, receiver) = watch::channel(None);
        let running = tokio::spawn(writer.write_statuses_until_closed(receiver));
        states.send_replace(Some(Arc::new(policy_state(&policy(1, &json!({})), &[("p", 1)]))));
        while request_count.load(Ordering::SeqCst) == 0 {
            tokio::task::yield_now().await;
        }
        let (set, refused) = Policies::profile("baseline").unwrap().of_objects([]);
        let empty_state =
            PolicyStatusInput { policies: vec![], exceptions: vec![], in_force: BTreeMap::new(), refused, set };
        states.send_replace(Some(Arc::new(empty_state)));
        drop(states);
        running.await.unwrap();
    }
}
