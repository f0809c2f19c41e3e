//! Names the workloads that Argo CD shows as out of sync because of Plimsoll's patches.

use serde_json::Value;

use super::session::ClusterSession;
use crate::cluster::ListScope;
use crate::engine::{COMPARE_OPTIONS, Drift, SERVER_SIDE_DIFF};
use crate::kubernetes::{Kind, ObjectRef, array_at, quote_for_shell, string_in_map, text_at};
use crate::yaml::Diagnostic;

/// Returns a note for each drift, unless its Application shows that it has ended. The audit's role has no right to read
/// Applications, which may hold secret values, and they may be in another cluster.
pub(super) fn describe_drifts(drifts: &[(ObjectRef, Drift)], session: Option<&ClusterSession>) -> Vec<Diagnostic> {
    let mut applications = Vec::new();
    if let Some(ClusterSession { runtime, reader }) = session.filter(|_| !drifts.is_empty()) {
        let keep = |text: &str| {
            let application = serde_json::from_str(text).ok()?;
            drifts.iter().any(|(workload, _)| find_resource(&application, workload).is_some()).then_some(application)
        };
        let scope = ListScope { namespace: String::new(), selector: String::new() };
        applications = runtime.block_on(reader.list(&Kind::ARGO_APPLICATION, &scope, keep)).unwrap_or_default();
    }
    let mut notes = Vec::new();
    for (workload, drift) in drifts {
        notes.extend(
            describe_drift(workload, drift, &applications)
                .map(|message| Diagnostic { message, ..Diagnostic::default() }),
        );
    }
    notes
}

fn describe_drift(workload: &ObjectRef, drift: &Drift, applications: &[Value]) -> Option<String> {
    let owner = applications.iter().find_map(|application| Some((application, find_resource(application, workload)?)));
    let Some((application, resource)) = owner else { return Some(format!("{workload}: {}", drift.describe())) };
    let options = string_in_map(application, "/metadata/annotations", COMPARE_OPTIONS);
    if resource["status"] != "OutOfSync" || options.is_some_and(|options| options.contains(SERVER_SIDE_DIFF)) {
        return None;
    }
    let options: Vec<&str> = options.into_iter().chain([SERVER_SIDE_DIFF]).collect();
    Some(format!(
        "{workload}: {}, so Argo CD stays OutOfSync; to end that, run: kubectl annotate applications.argoproj.io {} -n {} --overwrite {}",
        drift.describe_change(),
        quote_for_shell(text_at(application, "/metadata/name")),
        quote_for_shell(text_at(application, "/metadata/namespace")),
        quote_for_shell(&format!("{COMPARE_OPTIONS}={}", options.join(",")))
    ))
}

/// Finds the workload in the status of an Application that deploys to its own cluster.
fn find_resource<'a>(application: &'a Value, workload: &ObjectRef) -> Option<&'a Value> {
    let destination = &application["spec"]["destination"];
    let is_local = destination["server"] == "https://kubernetes.default.svc" || destination["name"] == "in-cluster";
    array_at(application, "/status/resources").iter().find(|resource| {
        is_local
            && resource["kind"] == workload.kind.as_str()
            && resource["namespace"] == workload.namespace.as_str()
            && resource["name"] == workload.name.as_str()
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_application_decides_whether_a_drift_is_named() {
        let mark = json!({"v": 1, "redis/resources.requests.memory": {"set": "1Gi", "was": "64Mi"}}).to_string();
        let object = json!({"apiVersion": "apps/v1", "kind": "Deployment",
            "metadata": {"name": "jobs", "namespace": "shop", "annotations": {"plimsoll.dev/applied": mark}},
            "spec": {"template": {"spec": {"containers": [{"name": "redis", "resources": {"requests": {"memory": "1Gi"}}}]}}}});
        let (workload, drift) = (ObjectRef::of(&object), Drift::find(&object, "argocd").unwrap());
        let describe = |status: &str, options: Option<&str>, server: &str| {
            let resource = json!({"kind": "Deployment", "namespace": "shop", "name": "jobs", "status": status});
            let application = json!({"spec": {"destination": {"server": server}}, "status": {"resources": [resource]},
                "metadata": {"name": "shop", "namespace": "argocd", "annotations": {COMPARE_OPTIONS: options}}});
            describe_drift(&workload, &drift, &[application])
        };
        let local = "https://kubernetes.default.svc";
        assert_eq!(
            [describe("Synced", None, local), describe("OutOfSync", Some(SERVER_SIDE_DIFF), local)],
            [None, None]
        );
        let command = describe("OutOfSync", Some("IncludeMutationWebhook=true"), local).unwrap();
        assert!(
            command.contains("shop -n argocd") && command.contains("Webhook=true,ServerSideDiff=true"),
            "{command}"
        );
        assert!(describe("Synced", None, "https://other.example").unwrap().contains("unless the Application has"));
    }
}
