//! Changes of what is deployed, and where, that leave the server's own files alone.

use super::deployers::{ARGO, FLUX};
use super::{
    CHART, CLAIM_MANIFEST, QUEUE, RELEASE, compare_files, deployment, edited, has_tools, released, without_namespace,
};

const LIST: &str = "apps/kustomization.yaml";
const NAMESPACE: &str = "{apiVersion: v1, kind: Namespace, metadata: {name: shop}}";

fn sync(folder: &str) -> String {
    edited(FLUX, &[("name: apps", "name: top"), ("./apps", folder)])
}

#[test]
fn server_dropped_from_kustomization_resources_is_reported_removed() {
    if !has_tools("left_resources") {
        return;
    }
    let manifests = deployment() + CLAIM_MANIFEST;
    let (manifests, inner) = (manifests.as_str(), sync("./base"));
    let [_, chart, template] = released(manifests);
    for (entry, own) in [
        ("redis.yaml", vec![("apps/redis.yaml", manifests)]),
        ("../base", vec![("base/redis.yaml", manifests), ("base/kustomization.yaml", "resources: [redis.yaml]")]),
        ("release.yaml", released(manifests).to_vec()),
        ("inner.yaml", vec![("apps/inner.yaml", &inner), ("base/release.yaml", RELEASE), chart, template]),
    ] {
        let list = format!("resources: [shop.yaml, {entry}]");
        let drop_under = |deployer: &str| {
            let shared = [("sync.yaml", deployer), ("apps/shop.yaml", NAMESPACE), (LIST, &list)];
            compare_files(&[own.as_slice(), &shared].concat(), &[(LIST, "resources: [shop.yaml]")])
        };
        let pruned = drop_under(FLUX);
        pruned.deletes_data("deletes");
        assert!(pruned.changes.len() == 1 && pruned.changes[0]["kind"] == "removed", "{pruned:#?}");
        drop_under(&FLUX.replace("true", "false")).passes_as(&[]);
    }
}

#[test]
fn only_objects_dropped_from_kustomization_resources_are_pruned() {
    if !has_tools("partly_left_resources") {
        return;
    }
    let server = deployment();
    let files = [
        ("sync.yaml", FLUX),
        ("apps/a.yaml", &server),
        ("apps/claim.yaml", CLAIM_MANIFEST),
        ("apps/shop.yaml", NAMESPACE),
        (LIST, "resources: [a.yaml, claim.yaml, shop.yaml]"),
    ];
    compare_files(&files, &[(LIST, "resources: [claim.yaml, shop.yaml]")])
        .fails_for("medium data-left-behind", "stays behind");
    compare_files(&files, &[(LIST, "resources: [a.yaml, claim.yaml]")]).deletes_data("Namespace");
    compare_files(&files, &[(LIST, "resources: [b.yaml, claim.yaml, shop.yaml]"), ("apps/b.yaml", &server)])
        .passes_as(&[]);
}

#[test]
fn flux_clusters_are_compared_independently() {
    if !has_tools("two_clusters") {
        return;
    }
    let manifests = deployment() + CLAIM_MANIFEST;
    let [east, west, north] = ["./east", "./west", "./north"].map(sync);
    let clusters = [("east/a.yaml", FLUX), ("west/a.yaml", FLUX), ("east/top.yaml", &east), ("west/top.yaml", &west)];
    for own in [released(&manifests).as_slice(), &[("apps/redis.yaml", &manifests)]] {
        let files = [own, &clusters].concat();
        let removed = compare_files(&files, &[("east/a.yaml", "")]);
        removed.deletes_data("Kustomization flux-system/apps");
        assert_eq!(removed.changes[0]["causes"][0], "no longer deployed from new/east/top.yaml");
        let added = [("north/a.yaml", FLUX), ("north/top.yaml", &north), ("east/a.yaml", ""), ("east/top.yaml", "")];
        compare_files(&files, &added[..2]).passes_as(&[]);
        compare_files(&files, &added).passes_as(&[]);
    }
}

#[test]
fn changed_flux_path_compares_the_old_and_new_folders() {
    if !has_tools("new_path") {
        return;
    }
    for deployer in [FLUX, &FLUX.replace("prune: true", "prune: true, targetNamespace: shop")] {
        let point_at = |tag: &str| {
            let files = [
                ("sync.yaml", deployer),
                ("apps/redis.yaml", QUEUE),
                ("next/redis.yaml", &QUEUE.replace("7.4.11", tag)),
            ];
            compare_files(&files, &[("sync.yaml", &deployer.replace("./apps", "./next"))])
        };
        point_at("7.2.12").fails_for("high image-cannot-read-data", "7.2.12");
        point_at("8.2.9").passes_as(&["restarted"]);
    }
}

#[test]
fn changed_argo_destination_is_reported_as_data_loss() {
    if !has_tools("new_destination") {
        return;
    }
    let manifests = without_namespace(&(deployment() + CLAIM_MANIFEST));
    let application = format!("{ARGO}  destination: {{name: in-cluster, namespace: shop}}");
    for other in [("notes.txt", ""), (LIST, "resources: [templates/redis.yaml]"), ("apps/Chart.yaml", CHART)] {
        let files = [("sync.yaml", application.as_str()), ("apps/templates/redis.yaml", &manifests), other];
        let edit = |old, new| compare_files(&files, &[("sync.yaml", &edited(&application, &[(old, new)]))]);
        edit("namespace: shop", "namespace: store").deletes_data("Argo CD deletes");
        edit("in-cluster", "west").fails_for("high data-left-behind", "of the old cluster");
        edit("name: in-cluster", "server: 'https://kubernetes.default.svc'").passes_as(&[]);
    }
    let moved = application.replace("namespace: shop", "namespace: store");
    compare_files(&[("sync.yaml", &application), ("apps/redis.yaml", QUEUE)], &[("sync.yaml", &moved)]).passes_as(&[]);
}

#[test]
fn an_application_set_deletes_the_application_of_a_removed_element() {
    if !has_tools("removed_element") {
        return;
    }
    let set = "\
apiVersion: argoproj.io/v1alpha1
kind: ApplicationSet
metadata: {name: queues}
spec:
  generators: [{list: {elements: [{site: east}, {site: west}]}}]
  template: {metadata: {name: '{{site}}'}, spec: {destination: {name: '{{site}}'}, source: {path: chart}}}
";
    let manifests = deployment() + CLAIM_MANIFEST;
    let [_, chart, template] = released(&manifests);
    let shrink = |set: &str| {
        compare_files(&[("set.yaml", set), chart, template], &[("set.yaml", &set.replace("{site: east}, ", ""))])
    };
    shrink(set).deletes_data("ApplicationSet");
    shrink(&format!("{set}  syncPolicy: {{preserveResourcesOnDeletion: true}}")).passes_as(&["removed"]);
}

#[test]
fn helm_release_move_or_interval_change_passes_without_its_chart() {
    if !has_tools("moved_release") {
        return;
    }
    let release = edited(RELEASE, &[("./chart", "redis"), ("GitRepository", "HelmRepository")]);
    let files = [("sync.yaml", FLUX), ("apps/a.yaml", &release)];
    compare_files(&files, &[("apps/a.yaml", &release.replace("10m", "1h"))]).passes_as(&[]);
    let moved = [("apps/a.yaml", ""), ("shop/a.yaml", &release), ("sync.yaml", &FLUX.replace("./apps", "./shop"))];
    compare_files(&files, &moved).passes_as(&[]);
    assert_eq!(compare_files(&files, &moved[..2]).code, 1);
}
