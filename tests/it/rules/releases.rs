//! The rules on releases, with the real Helm and Kustomize.

use crate::support::deployed::{example, repository};
use crate::support::policy::file_with_only;
use crate::support::repository::{REDIS, Repository};

const IGNORED: &str = "helm-value-ignored";
const RANDOM: &str = "password-regenerated";
const UNDEFINED: &str = "flux-variable-undefined";

/// Asserts that the one finding of a rule says this, or that there is none if `expected` is empty.
#[track_caller]
fn says(repository: &Repository, path: &str, rule: &str, expected: &str) {
    let report = repository.check(&format!("{path} -o json")).json();
    assert_ne!(report["summary"]["workloads"], 0, "{report}");
    let findings = report["findings"].as_array().unwrap().iter().filter(|finding| finding["rule"] == rule);
    let said: Vec<String> = findings
        .map(|finding| format!("{} {} {}", finding["severity"], finding["message"], finding["fix"]).replace('"', ""))
        .collect();
    assert_eq!(said.len(), usize::from(!expected.is_empty()), "{expected}: {said:?}");
    assert!(said.concat().contains(expected), "{expected}: {said:?}");
}

fn with_values(values: &str) -> String {
    format!("{}values: {values}\n", example(IGNORED, "Fails").split("values:").next().unwrap())
}

#[test]
fn examples_fail_and_fixed_ones_are_silent() {
    let Some(repository) = repository("releases::examples") else { return };
    for (rule, place) in
        [(IGNORED, "release.yaml:9"), (RANDOM, "templates/server.yaml:2"), (UNDEFINED, "apps/cache/cache.yaml:12")]
    {
        repository.write("release.yaml", &example(rule, "Fails"));
        let places = repository.places(".", rule);
        assert!(places.len() == 1 && places[0].ends_with(place), "{rule}: {places:?}");
        let policy = file_with_only("baseline", &[rule]);
        assert!(repository.check(&format!(". --policy {policy}")).code >= 13, "{rule}");
        repository.write("release.yaml", &example(rule, "Fixed"));
        says(&repository, ".", rule, "");
    }
}

#[test]
fn ignored_helm_value_is_reported_only_if_the_server_lacks_that_setting() {
    let Some(repository) = repository("releases::foreign") else { return };
    for (values, expected) in [
        ("{persistence: {size: 8Gi}}", "high chart valkey ignores `persistence.size`, so the server has no claim"),
        ("{master: {persistence: {size: 8Gi}}}", "also set dataStorage.enabled to true"),
        ("{auth: {existingSecret: a}}", "use auth.usersExistingSecret for `auth.existingSecret`"),
        ("{commonConfiguration: appendonly yes}", "medium chart valkey ignores `commonConfiguration`"),
        ("{master: {resources: {limits: {memory: 1Gi}}}}", "use resources for `master.resources`"),
        ("{architecture: replication, sentinel: {enabled: true}}", "no replicas and no Sentinels"),
        ("{architecture: standalone, usePassword: false, password: a, persistence: {enabled: false, size: 1Gi}}", ""),
        ("{persistence: {enabled: true}, dataStorage: {enabled: true}}", ""),
        ("{auth: {password: hunter2}}", "no password"),
    ] {
        repository.write("release.yaml", &with_values(values));
        says(&repository, "release.yaml", IGNORED, expected);
    }
    assert!(!repository.check("release.yaml --all").out.contains("hunter2"));
}

#[test]
fn misplaced_subchart_values_are_reported_unless_used_by_something_else() {
    let Some(repository) = repository("releases::dependency") else { return };
    let dependency = "{name: valkey, alias: jobs, version: 0.11.0, repository: 'file://../charts/valkey-helm'}";
    repository
        .write("shop/Chart.yaml", &format!("apiVersion: v2\nname: shop\nversion: 1.0.0\ndependencies: [{dependency}]"));
    for (values, expected) in [
        ("valkey: {dataStorage: {enabled: true}}", "use jobs.dataStorage.enabled for `valkey.dataStorage.enabled`"),
        ("redis: {enabled: false, persistence: {enabled: true}}", ""),
        ("redis: {host: elsewhere, password: a}", ""),
        ("persistence: {enabled: true}", "high the dependency jobs ignores `persistence.enabled`"),
    ] {
        repository.write("shop/values.yaml", values);
        says(&repository, "shop", IGNORED, expected);
    }
    repository.write("shop/templates/web.yaml", &REDIS.replace("redis", "web"));
    says(&repository, "shop", IGNORED, "");
    let patched = with_values("{}\n  postRenderers: [{kustomize: {images: []}}]").replace("charts/valkey-helm", "shop");
    repository.write("release.yaml", &patched);
    says(&repository, "release.yaml", IGNORED, "");
}

#[test]
fn random_password_is_reported_only_if_a_sync_regenerates_it() {
    let Some(repository) = repository("releases::random") else { return };
    repository.write("overlay/kustomization.yaml", "helmGlobals: {chartHome: ../charts}\nhelmCharts: [{name: cache}]");
    repository.write("charts/cache/values.yaml", "{}");
    let argo = example(RANDOM, "Fails");
    let ignoring = format!("{argo}  ignoreDifferences: [{{kind: Secret, jsonPointers: [/data/password]}}]\n");
    for (release, expected) in [
        (argo.replace("charts/cache", "overlay"), "`password` in Secret cache"),
        (format!("{argo}    helm: {{valuesObject: {{password: a}}}}"), ""),
        (format!("{ignoring}  syncPolicy: {{syncOptions: [RespectIgnoreDifferences=true]}}"), ""),
        (ignoring, "`password` in Secret cache"),
        (with_values("{}").replace("valkey-helm", "cache"), ""),
    ] {
        repository.write("release.yaml", &release);
        says(&repository, "release.yaml overlay", RANDOM, expected);
    }
}

#[test]
fn a_variable_is_undefined_only_if_flux_substitutes_and_all_sources_are_known() {
    let Some(repository) = repository("releases::variables") else { return };
    let plain = |size: &str| REDIS.replace("192mb", size);
    for (manifest, post_build, expected) in [
        (plain("'$${A}'"), "substitute: {B: b}", ""),
        (plain("'${A}'"), "substitute: {}", ""),
        (plain("'${A}'"), "substituteStrategy: Always", "`${A}`"),
        (plain("'${A}'"), "substituteFrom: [{kind: Secret, name: elsewhere}]", ""),
        (with_values("{valkeyConfig: '${A}'}"), "substitute: {B: b}", "`${A}`"),
    ] {
        repository.write("apps/cache/cache.yaml", &manifest);
        repository.write("sync.yaml", &example(UNDEFINED, "Fails").replace("substitute: {CLUSTER: prod}", post_build));
        says(&repository, "sync.yaml apps", UNDEFINED, expected);
    }
}
