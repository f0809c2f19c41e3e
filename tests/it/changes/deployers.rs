//! The options of Flux and Argo CD that decide what a change deletes, and what the API server refuses.

use super::{
    CHART, CLAIM_MANIFEST, Compared, QUEUE, RELEASE, annotated, compare, compare_files, deleting, deployment, edited,
    has_tools, released,
};

pub(super) const FLUX: &str = "\
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {name: apps, namespace: flux-system}
spec: {path: ./apps, prune: true, sourceRef: {kind: GitRepository, name: flux-system}}
";
pub(super) const ARGO: &str = "\
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata: {name: apps, finalizers: [resources-finalizer.argocd.argoproj.io]}
spec:
  source: {repoURL: 'https://git.example.com/shop', path: apps}
  syncPolicy: {automated: {prune: true}, syncOptions: []}
";

#[track_caller]
fn compare_under(deployer: &str, before: &str, after: &str) -> Compared {
    compare_files(&[("sync.yaml", deployer), ("apps/redis.yaml", before)], &[("apps/redis.yaml", after)])
}

#[test]
fn flux_uninstalls_a_release_whose_identity_changes() {
    if !has_tools("release_identity") {
        return;
    }
    let manifests = deployment() + CLAIM_MANIFEST;
    let files = [released(&manifests).as_slice(), &[("sync.yaml", FLUX)]].concat();
    let with = |field: &str| edited(RELEASE, &[("interval: 10m", field)]);
    let compare_to = |release: &str| compare_files(&files, &[("apps/release.yaml", release)]);
    compare_to(&with("releaseName: other")).deletes_data("its name changes");
    compare_to(&with("targetNamespace: shop")).deletes_data("its name changes");
    compare_to(&with("targetNamespace: other")).deletes_data("its target namespace changes");
    compare_to(&with("releaseName: jobs\n  targetNamespace: shop\n  storageNamespace: shop")).passes_as(&[]);
    compare_to(&with("releaseName: jobs").replace("{name: jobs", "{name: other")).deletes_data("HelmRelease shop/jobs");
    compare_files(&files, &[("sync.yaml", &FLUX.replace("name: apps", "name: shop"))])
        .fails_for("medium data-left-behind", "Kustomization flux-system/apps");

    let chart = CHART.replace("queue", "other");
    compare_files(&files, &[("chart/Chart.yaml", &chart)]).deletes_data("its chart's name changes");
    let in_place = with("upgrade: {chartNameChangeStrategy: InPlaceUpdate}");
    compare_files(&files, &[("chart/Chart.yaml", &chart), ("apps/release.yaml", &in_place)]).passes_as(&[]);

    let retrying = with("upgrade: {remediation: {strategy: uninstall, retries: 3}}");
    let refused = manifests.replace("app: queue", "app: jobs");
    compare_files(&files, &[("chart/templates/redis.yaml", &refused), ("apps/release.yaml", &retrying)])
        .deletes_data("upgrade is refused");
}

#[test]
fn flux_force_recreates_objects_unless_they_are_invalid() {
    if !has_tools("forcing_kustomization") {
        return;
    }
    for options in ["force: true", "force: true, targetNamespace: shop"] {
        let forcing = FLUX.replace("prune: true", options);
        compare_under(&forcing, QUEUE, &QUEUE.replace("4Gi", "8Gi")).passes_as(&["restarted"]);
        let owning = deleting("whenDeleted");
        compare_under(&forcing, &owning, &owning.replace("4Gi", "8Gi")).deletes_data("force");
        let invalid = edited(QUEUE, &[("matchLabels: {app: queue}", "matchLabels: {app: jobs}")]);
        compare_under(&forcing, QUEUE, &invalid).fails_for("high immutable-field-changed", "match the selector");
    }
}

#[test]
fn pvc_removed_from_flux_or_argo_manifests_is_pruned() {
    if !has_tools("pruned_claim") {
        return;
    }
    let server = deployment();
    let before = server.clone() + CLAIM_MANIFEST;
    for deployer in [FLUX, ARGO] {
        let pruned = compare_under(deployer, &before, &server);
        pruned.deletes_data("leaves the manifests");
        let (key, value) = pruned.advised[0].split_once(": ").unwrap();
        let as_advised = server.clone() + &annotated(CLAIM_MANIFEST, &format!("{key}: '{value}'"));
        compare_under(deployer, &as_advised, &server).passes_as(&["changed"]);

        let renamed = deployer.replace("name: apps", "name: shop");
        let rename = |manifests: &str| {
            compare_files(&[("sync.yaml", deployer), ("apps/redis.yaml", manifests)], &[("sync.yaml", &renamed)])
        };
        rename(&before).fails_for("medium data-left-behind", "may be deleted");
        rename(&as_advised).passes_as(&["changed"]);
    }
    compare_under(&FLUX.replace("true", "false"), &before, &server).passes_as(&["changed"]);
    let unknown = compare(&before, &server);
    unknown.passes_as(&["changed"]);
    assert_eq!(unknown.changes[0]["data"], "at-risk");
}

#[test]
fn conflict_with_a_defaulted_strategy_fails_only_under_server_side_apply() {
    if !has_tools("server_side_deployers") {
        return;
    }
    let after = deployment();
    let before = edited(&after, &[("strategy: {type: Recreate}", "")]);
    for deployer in [FLUX, &ARGO.replace("[]", "[ServerSideApply=true]")] {
        compare_under(deployer, &before, &after).fails_for("high immutable-field-changed", "server-side");
    }
    compare_files(&released(&before), &released(&after)).fails_for("medium immutable-field-changed", "Helm 4");
    assert!(!compare_under(ARGO, &before, &after).has("immutable-field-changed"));
    let unknown = compare(&before, &after);
    assert!(unknown.code == 0 && unknown.notes("server-side"), "{unknown:#?}");
}

#[test]
fn a_claim_or_namespace_beside_a_release_is_pruned_too() {
    if !has_tools("pruned_beside_release") {
        return;
    }
    let server = deployment();
    for object in [CLAIM_MANIFEST, "{apiVersion: v1, kind: Namespace, metadata: {name: shop}}"] {
        let files = [released(&server).as_slice(), &[("sync.yaml", FLUX), ("apps/a.yaml", object)]].concat();
        compare_files(&files, &[("apps/a.yaml", "")]).fails_for("medium data-left-behind", "Flux may delete it");
        compare_files(&files, &[("apps/a.yaml", ""), ("apps/b.yaml", object)]).passes_as(&[]);
    }
}

#[test]
fn deployer_level_options_prevent_pvc_deletion() {
    if !has_tools("deployer_options") {
        return;
    }
    let server = deployment();
    let with = |annotation: &str| server.clone() + &annotated(CLAIM_MANIFEST, annotation);
    for option in ["[Prune=false]", "[Prune=confirm]"] {
        let compared = compare_under(&ARGO.replace("[]", option), &with(""), &server);
        compared.passes_as(&["changed"]);
        assert!(compared.notes("Argo CD before 3.4"), "{compared:#?}");
    }
    compare_under(&ARGO.replace("[]", "[Prune=false]"), &with("argocd.argoproj.io/sync-options: Prune=true"), &server)
        .fails_for("medium data-left-behind", "may be deleted");
    compare_under(FLUX, &with("kustomize.toolkit.fluxcd.io/ssa: Ignore"), &server).passes_as(&["changed"]);

    let keeping = ARGO.replace("[]", "[Delete=false]");
    let renamed = keeping.replace("name: apps", "name: shop");
    let compared =
        compare_files(&[("sync.yaml", &keeping), ("apps/redis.yaml", &with(""))], &[("sync.yaml", &renamed)]);
    assert!(
        compared.code == 0 && compared.notes("before 3.4 ignores the Application's `Delete=false`"),
        "{compared:#?}"
    );

    let manifests = with("");
    let retrying = "upgrade: {strategy: {name: RetryOnFailure}, remediation: {strategy: uninstall, retries: 3}}";
    let retrying = edited(RELEASE, &[("interval: 10m", retrying)]);
    let refused = manifests.replace("app: queue", "app: jobs");
    let compared = compare_files(
        &released(&manifests),
        &[("chart/templates/redis.yaml", &refused), ("apps/release.yaml", &retrying)],
    );
    assert!(compared.has("immutable-field-changed") && !compared.has("data-left-behind"), "{compared:#?}");
}

#[test]
fn argo_forces_a_claim_once_more_when_its_options_are_removed() {
    if !has_tools("forced_live_object") {
        return;
    }
    let forced =
        deployment() + &annotated(CLAIM_MANIFEST, "argocd.argoproj.io/sync-options: 'Force=true,Replace=true'");
    compare_under(ARGO, &forced, &(deployment() + CLAIM_MANIFEST)).deletes_data("to force the change");
}

#[test]
fn an_application_set_preserves_its_claims_unless_the_template_has_the_finalizer() {
    const SET: &str = "\
apiVersion: argoproj.io/v1alpha1
kind: ApplicationSet
metadata: {name: jobs}
spec:
  generators: [{list: {elements: [{env: eu}, {env: us}]}}]
  syncPolicy: {preserveResourcesOnDeletion: true}
  template:
    metadata: {name: 'jobs-{{env}}', finalizers: []}
    spec:
      source: {repoURL: 'https://git.example.com/shop', path: chart}
      destination: {name: in-cluster, namespace: 'shop-{{env}}'}
      syncPolicy: {automated: {prune: true}}
";
    if !has_tools("preserving_set") {
        return;
    }
    let manifests = super::without_namespace(&(deployment() + CLAIM_MANIFEST));
    let drop_element = |set: &str| {
        let files =
            [("set.yaml", set), ("chart/Chart.yaml", CHART), ("chart/templates/redis.yaml", manifests.as_str())];
        compare_files(&files, &[("set.yaml", &set.replace(", {env: us}", ""))])
    };
    drop_element(SET).passes_as(&["removed"]);
    drop_element(&SET.replace("[]", "[resources-finalizer.argocd.argoproj.io]")).deletes_data("ApplicationSet");
}

#[test]
fn renamed_deployment_gets_a_delete_first_note_unless_it_is_pruned() {
    if !has_tools("renamed_without_pruning") {
        return;
    }
    let before = deployment();
    let after = before.replacen("name: queue", "name: jobs", 1);
    let plain = compare(&before, &after);
    plain.passes_as(&["replaced"]);
    assert!(plain.notes("Deployment shop/queue, so delete it first"), "{plain:#?}");
    assert!(!compare_under(FLUX, &before, &after).notes("delete it first"));
}
