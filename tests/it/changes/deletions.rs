//! Each way to delete a claim, and the advice against it, with the real controllers and the real Helm.

use serde_json::Value;

use super::{
    CLAIM_MANIFEST, QUEUE, RELEASE, annotated, change, compare, compare_files, deleting, deployment, edited, released,
    without_namespace,
};
use crate::support::chart::helms;
use crate::support::control_plane::{ControlPlane, PATIENCE, run, shared, shared_with_helm, wait_until};
use crate::support::left_out::is_test_all;
use crate::support::repository::Repository;

const FORCE: &str = "kustomize.toolkit.fluxcd.io/force: enabled";

/// The claim `data-queue-0` of a namespace, as it was first created.
struct Claim<'a> {
    cluster: &'a ControlPlane,
    namespace: String,
    uid: Value,
}

impl<'a> Claim<'a> {
    fn of(cluster: &'a ControlPlane, namespace: String) -> Self {
        let claim = wait_until("the claim", PATIENCE, || cluster.try_get("pvc", &namespace, "data-queue-0"));
        Self { cluster, namespace, uid: claim["metadata"]["uid"].clone() }
    }

    fn applied(cluster: &'a ControlPlane, namespace: &str, manifests: &str) -> Self {
        let namespace = cluster.namespace(namespace);
        cluster.apply(&namespace, &without_namespace(manifests));
        Self::of(cluster, namespace)
    }

    fn kubectl(&self, command: &str, manifests: &str) {
        let words: Vec<&str> = command.split(' ').chain(["-n", &self.namespace]).collect();
        self.cluster.kubectl(&words, &without_namespace(manifests)).done();
    }

    /// Returns its metadata; `None` once it is deleted.
    fn find(&self) -> Option<Value> {
        let get =
            ["get", "pvc/data-queue-0", "-n", &self.namespace, "--ignore-not-found", "-o", "jsonpath={.metadata}"];
        let metadata: Value = serde_json::from_str(&self.cluster.kubectl(&get, "").done()).ok()?;
        (metadata["uid"] == self.uid && metadata["deletionTimestamp"].is_null()).then_some(metadata)
    }

    #[track_caller]
    fn await_deletion(&self) {
        wait_until("its deletion", PATIENCE, || self.find().map_or(Ok(()), |metadata| Err(metadata.to_string())));
    }

    /// The garbage collector deletes only a claim that has an owner.
    #[track_caller]
    fn await_owner(&self, has_owner: bool) {
        wait_until("its owner", PATIENCE, || {
            let metadata = self.find().unwrap_or_else(|| panic!("the claim is deleted"));
            if metadata["ownerReferences"].is_array() == has_owner { Ok(()) } else { Err(metadata.to_string()) }
        });
    }

    /// No node runs the Pod, and the controller waits until it is ready.
    fn start_pod(&self) {
        wait_until("the Pod", PATIENCE, || self.cluster.try_get("pod", &self.namespace, "queue-0"));
        let ready = r#"{"status":{"phase":"Running","conditions":[{"type":"Ready","status":"True"}]}}"#;
        self.kubectl(&format!("patch pod queue-0 --subresource=status -p {ready}"), "");
    }
}

#[test]
fn scaling_in_deletes_the_claim_unless_it_is_retained() {
    let before = deleting("whenScaled");
    let after = edited(&before, &[("replicas: 1", "replicas: 0")]);
    let compared = compare(&before, &after);
    compared.deletes_data("claim data-queue-0");
    change(&edited(&before, &[("replicas: 1", "replicas: 3")]), &[("replicas: 3", "replicas: 1")])
        .deletes_data("data-queue-1 to data-queue-2");
    let as_advised = edited(&after, &[("whenScaled: Delete", &compared.advised[0])]);
    compare(&before, &as_advised).passes_as(&["changed"]);

    let Some(cluster) = shared("scaled_in") else { return };
    let [lost, kept] = [("scaled-in", after), ("scaled-in-safely", as_advised)].map(|(namespace, after)| {
        let claim = Claim::applied(cluster, namespace, &before);
        claim.start_pod();
        claim.kubectl("apply -f -", &after);
        claim.kubectl("wait --for=delete pod/queue-0 --timeout=90s", "");
        claim
    });
    lost.await_deletion();
    kept.await_owner(false);
}

#[test]
fn deleting_a_statefulset_deletes_its_pvc_unless_retained() {
    const LARGER: [(&str, &str); 1] = [("4Gi", "8Gi")];
    let before = annotated(&deleting("whenDeleted"), FORCE);
    compare(&before, "").deletes_data("whenDeleted");
    compare(&before, &deployment()).deletes_data("whenDeleted");
    change(&before, &[("7.4.11", "7.4.12")]).passes_as(&["restarted"]);
    let forced = change(&before, &LARGER);
    forced.deletes_data("Flux deletes the StatefulSet");
    let as_advised = edited(&before, &[("whenDeleted: Delete", &forced.advised[0])]);
    compare(&before, &edited(&as_advised, &LARGER)).deletes_data("whenDeleted");
    change(&as_advised, &LARGER).passes_as(&["restarted"]);

    let Some(cluster) = shared("deleted_statefulset") else { return };
    let [removed, forced, kept] = ["set-removed", "set-forced", "set-forced-safely"].map(|namespace| {
        let claim = Claim::applied(cluster, namespace, &before);
        claim.start_pod();
        claim.await_owner(true);
        claim
    });
    removed.kubectl("delete -f -", &before);
    removed.await_deletion();
    forced.kubectl("apply --force --timeout=90s -f -", &edited(&before, &LARGER));
    forced.await_deletion();
    kept.kubectl("apply -f -", &as_advised);
    kept.await_owner(false);
    kept.kubectl("apply --force --timeout=90s -f -", &edited(&as_advised, &LARGER));
    kept.await_owner(false);
}

#[test]
fn forced_apply_or_replace_deletes_the_pvc() {
    let Some(cluster) = shared("forced_claim") else { return };
    for (command, annotation, edit) in [
        ("apply", FORCE, ("ReadWriteOnce", "ReadWriteMany")),
        ("replace", "argocd.argoproj.io/sync-options: 'Force=true,Replace=true'", ("7.4.11", "7.4.12")),
    ] {
        let before = deployment() + &annotated(CLAIM_MANIFEST, annotation);
        let compared = change(&before, &[edit]);
        compared.deletes_data("deletes the PersistentVolumeClaim");
        assert_eq!(compared.changes[0]["refused"], false);
        let claim = Claim::applied(cluster, &format!("claim-{command}"), &before);
        claim.kubectl(&format!("{command} --force --timeout=90s -f -"), &edited(&before, &[edit]));
        claim.await_deletion();
    }
}

/// Installs or upgrades the release `jobs`, or uninstalls it if there are no manifests.
fn deploy(cluster: &ControlPlane, helm: &str, namespace: &str, manifests: &str) {
    let repository = Repository::new(&released(&without_namespace(manifests)));
    let words: &[&str] =
        if manifests.is_empty() { &["uninstall", "jobs"] } else { &["upgrade", "-i", "jobs", "./chart"] };
    run(cluster.command(helm, words).args(["-n", namespace]).current_dir(repository.root()), "").done();
}

#[test]
fn helm_deletes_pvcs_without_the_keep_annotation() {
    let Some(cluster) = shared_with_helm("helm_deletes_claims") else { return };
    let moved = edited(RELEASE, &[("interval: 10m", "storageNamespace: flux-system")]);
    let judge = |before: &str, after: &str| match after {
        "" => compare_files(&released(before), &[("apps/release.yaml", &moved)]),
        _ => compare_files(&released(before), &released(after)),
    };
    let server = deployment();
    let with_claim = server.clone() + CLAIM_MANIFEST;
    let as_advised = server.clone() + &annotated(CLAIM_MANIFEST, &judge(&with_claim, "").advised[0]);
    let owning = deleting("whenDeleted");
    let cases: [(&str, &str, bool); 6] = [
        (&with_claim, "", true),
        (&with_claim, &server, true),
        (&owning, "", true),
        (&as_advised, "", false),
        (&as_advised, &server, false),
        (QUEUE, "", false),
    ];
    for (index, (before, after, is_deleted)) in cases.into_iter().enumerate() {
        let compared = judge(before, after);
        assert_eq!(
            (compared.code != 0, compared.changes[0]["data"] == "lost"),
            (is_deleted, is_deleted),
            "{compared:#?}"
        );
        for helm in helms("helm_deletes_claims").into_iter().take(if is_test_all() { 2 } else { 1 }) {
            let namespace = cluster.namespace(&format!("claim-{helm}-{index}"));
            deploy(cluster, helm, &namespace, before);
            let claim = Claim::of(cluster, namespace);
            claim.await_owner(before == owning);
            deploy(cluster, helm, &claim.namespace, after);
            if is_deleted {
                claim.await_deletion();
            } else {
                claim.await_owner(false);
            }
        }
    }
}

#[test]
fn helm_deletes_a_claim_with_its_namespace() {
    let Some(cluster) = shared_with_helm("helm_deletes_namespace") else { return };
    let after = QUEUE.replace("shop", "of-the-chart");
    let before = format!("{after}---\napiVersion: v1\nkind: Namespace\nmetadata: {{name: of-the-chart}}\n");
    compare_files(&released(&before), &released(&after)).deletes_data("the Namespace leaves");
    let storage = cluster.namespace("of-the-release");
    deploy(cluster, "helm", &storage, &before);
    let claim = Claim::of(cluster, "of-the-chart".to_owned());
    deploy(cluster, "helm", &storage, &after);
    claim.await_deletion();
}
