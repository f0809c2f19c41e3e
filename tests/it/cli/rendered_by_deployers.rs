//! `check` builds a folder as the Flux Kustomization or the Argo CD Application that deploys it would.

use super::render::TOO_HIGH;
use crate::support::repository::{REDIS, Repository};

const BASE: [(&str, &str); 2] = [("base/kustomization.yaml", "resources: [cache.yaml]\n"), ("base/cache.yaml", REDIS)];
const RAISE: &str =
    "{target: {kind: Deployment}, patch: '- {op: replace, path: /spec/template/spec/containers/0/args/7, value: 4gb}'}";

fn flux(name: &str, fields: &str) -> String {
    let head =
        format!("---\napiVersion: kustomize.toolkit.fluxcd.io/v1\nkind: Kustomization\nmetadata: {{name: {name}}}");
    format!("{head}\nspec: {{sourceRef: {{kind: GitRepository, name: flux-system}}, {fields}}}\n")
}

fn argo(path: &str, options: &str) -> String {
    let head = "apiVersion: argoproj.io/v1alpha1\nkind: Application\nmetadata: {name: app}";
    format!("{head}\nspec: {{source: {{repoURL: 'https://git.example/a', path: {path}, kustomize: {{{options}}}}}}}\n")
}

/// Lists the workloads as `namespace/name`.
fn list_workloads(repository: &Repository) -> Vec<String> {
    let report = repository.check(". -o json").json();
    let objects = report["workloads"].as_array().unwrap().iter().map(|workload| &workload["object"]);
    let mut names: Vec<String> = objects
        .map(|name| format!("{}/{}", name["namespace"].as_str().unwrap(), name["name"].as_str().unwrap()))
        .collect();
    names.sort();
    names
}

#[test]
fn base_overlay_is_also_judged_if_it_is_deployed() {
    let Some(repository) = Repository::with_tools("deployers::inner", &BASE) else { return };
    repository.write("base/kustomization.yaml", "namespace: base\nresources: [cache.yaml]\n");
    repository.write("overlays/prod/kustomization.yaml", "namespace: prod\nresources: [../../base]\n");
    repository.write("overlays/dev/kustomization.yaml", "namespace: dev\nresources: [../prod]\n");
    assert_eq!(list_workloads(&repository), ["dev/cache", "prod/cache"]);
    for deployer in [argo("base", ""), flux("app", "path: ./base")] {
        repository.write("sync.yaml", &deployer);
        assert_eq!(list_workloads(&repository), ["base/cache", "dev/cache", "prod/cache"]);
    }
}

#[test]
fn deployer_options_are_applied_and_findings_point_at_them() {
    let Some(repository) = Repository::with_helm_and_kubectl("deployers::options", &BASE) else { return };
    let common = "commonMetadata: {labels: {team: a}}";
    repository
        .write("sync.yaml", &flux("app", &format!("path: ./base, targetNamespace: a, {common}, patches: [{RAISE}]")));
    assert_eq!(repository.places(".", TOO_HIGH), ["a/cache sync.yaml:5"]);
    assert_eq!(repository.places("--changed sync.yaml", TOO_HIGH).len(), 1);
    assert!(!repository.check(".").err.contains("not applied"));

    let component = format!("apiVersion: kustomize.config.k8s.io/v1alpha1\nkind: Component\npatches: [{RAISE}]\n");
    repository.write("large/kustomization.yaml", &component);
    let options = "namespace: b, namePrefix: x-, components: [../large], images: ['redis:7.4.1'], kubeVersion: '1.30', \
                   replicas: [{name: cache, count: 1}], commonLabels: {team: a}";
    repository.write("sync.yaml", &argo("base", options));
    assert_eq!(repository.places(".", TOO_HIGH), ["b/x-cache large/kustomization.yaml:3"]);
    let answer = repository.check(".");
    assert!(
        answer.out.contains("7.4.1") && answer.err.contains("not applied: spec.source.kustomize.kubeVersion"),
        "{}{}",
        answer.out,
        answer.err
    );
    repository.write("base/.argocd-source-app.yaml", "kustomize: {namespace: c}\n");
    assert_eq!(list_workloads(&repository), ["c/x-cache"]);
}

#[test]
fn variables_come_from_the_repository_and_never_from_a_secret() {
    let cache = REDIS.replace("192mb", "'${MAX:=8gb}'");
    let settings = "{apiVersion: v1, kind: ConfigMap, metadata: {name: settings}, data: {MAX: 2gb}}\n---\n\
                    {apiVersion: v1, kind: Secret, metadata: {name: secrets}, stringData: {MAX: 3gb}}\n";
    let files = [("apps/cache/cache.yaml", cache.as_str()), ("cluster/settings.yaml", settings)];
    let Some(repository) = Repository::with_tools("deployers::variables", &files) else { return };
    let (from_map, from_secret) = ("{kind: ConfigMap, name: settings}", "{kind: Secret, name: secrets}");
    for (post_build, expected) in [
        (format!("substituteFrom: [{from_map}]"), Some("2gb")),
        (format!("substituteFrom: [{from_map}], substitute: {{MAX: 4gb}}"), Some("4gb")),
        ("substitute: {OTHER: a}".to_owned(), Some("8gb")),
        (format!("substituteFrom: [{from_map}, {from_secret}]"), None),
        ("substituteFrom: [{kind: Secret, name: elsewhere}]".to_owned(), None),
    ] {
        // A parent gives its children their `postBuild`.
        let patch =
            format!("{{apiVersion: a/v1, kind: A, metadata: {{name: a}}, spec: {{postBuild: {{{post_build}}}}}}}");
        let parent = format!("path: ./syncs, patches: [{{target: {{kind: Kustomization}}, patch: '{patch}'}}]");
        repository.write("cluster/apps.yaml", &flux("apps", &parent));
        repository.write("syncs/cache.yaml", &flux("cache", "path: ./apps/cache"));
        let answer = repository.check(". --all");
        let found =
            ["2gb", "3gb", "4gb", "8gb"].into_iter().find(|size| answer.out.contains(&format!("maxmemory {size}")));
        assert_eq!(
            (found, list_workloads(&repository).len()),
            (expected, 1),
            "{post_build}: {}{}",
            answer.out,
            answer.err
        );
    }
}

#[test]
fn options_that_lead_out_of_the_repository_are_named_and_not_applied() {
    let Some(repository) = Repository::with_tools("deployers::outside", &BASE) else { return };
    let component = format!("apiVersion: kustomize.config.k8s.io/v1alpha1\nkind: Component\npatches: [{RAISE}]\n");
    repository.write("../outside/kustomization.yaml", &component);
    for options in ["components: [../../outside]", "patches: [{path: ../../outside/kustomization.yaml}]"] {
        for deployer in [argo("base", options), flux("app", &format!("path: base, {options}"))] {
            repository.write("sync.yaml", &deployer);
            let answer = repository.check(".");
            assert!(
                answer.err.contains("leads out of the repository") && !answer.out.contains("4gb"),
                "{}",
                answer.err
            );
            assert_eq!(list_workloads(&repository).len(), 1);
        }
    }
}

#[test]
fn an_image_option_keeps_the_tag_that_it_does_not_set() {
    let Some(repository) = Repository::with_tools("deployers::images", &BASE) else { return };
    repository.write("base/kustomization.yaml", "resources: [cache.yaml]\nimages: [{name: redis, newTag: 7.4.2}]\n");
    for deployer in [
        flux("app", "path: base, images: [{name: redis, newName: docker.io/library/redis}]"),
        argo("base", "images: ['redis=docker.io/library/redis:*']"),
    ] {
        repository.write("sync.yaml", &deployer);
        let answer = repository.check(". --all");
        assert!(answer.out.contains("7.4.2") && !answer.err.contains("options"), "{}{}", answer.out, answer.err);
    }
}
