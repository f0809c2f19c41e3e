//! A limit, its request and its maxmemory go into one file: the release's own.

use super::deployed::read;
use super::stand_ins::TEMPLATE;
use crate::support::repository::Repository;

const DEFAULTS: &str = "size: '0'\nresources: {requests: {memory: 256Mi}, limits: {memory: 256Mi}}\n";
const LARGE: &str = "resources: {limits: {memory: 8Gi}}";
const VALUE: &str = "toJson .Values.resources";

/// Makes a repository with a chart whose template prints its resources by the action `resources`.
fn with_chart(resources: &str, files: &[(&str, &str)]) -> Option<Repository> {
    let template = TEMPLATE.replace("{{ toJson .Values.args }}", "[--maxmemory, '{{ .Values.size }}']");
    let template = template.replace(VALUE, resources);
    let chart = [
        ("shop/Chart.yaml", "apiVersion: v2\nname: shop\nversion: 1.0.0\n"),
        ("shop/values.yaml", DEFAULTS),
        ("shop/templates/redis.yaml", &template),
    ];
    Some(Repository::with_tools("fix::own_file", &[&chart[..], files].concat())?.committed())
}

#[test]
fn a_raised_limit_goes_into_the_last_values_file_with_all_that_follows_it() {
    let common = "resources: {limits: {memory: 300Mi}}\n";
    for (values, own) in [
        ("--values prod.yaml", "team: a\n"),
        ("--values prod.yaml", "resources: {requests: {memory: 100Mi}}\n"),
        ("--values common.yaml --values prod.yaml", "team: a\n"),
    ] {
        let Some(repository) = with_chart(VALUE, &[("common.yaml", common), ("prod.yaml", own)]) else { return };
        let said = repository.plimsoll(&format!("fix . {values} --workload cache --memory 512Mi")).out;
        assert_eq!(repository.shell("git diff --name-only"), "prod.yaml\n", "{said}");
        let rendered = repository.shell(&format!("helm template shop {values}"));
        assert!(rendered.matches("512Mi").count() == 2 && rendered.contains("238mb"), "{said}{rendered}");
    }
}

#[test]
fn the_maxmemory_of_a_large_release_never_goes_into_the_charts_defaults() {
    let by_tier =
        "ternary (dict \"limits\" (dict \"memory\" \"8Gi\")) .Values.resources (eq .Values.tier \"large\") | toJson";
    for (resources, own) in [(VALUE, LARGE), (by_tier, "tier: large")] {
        for is_inline in [false, true] {
            let values = if is_inline { format!("{{{own}}}") } else { "large.yaml".to_owned() };
            let helmfile = format!("releases:\n  - {{name: shop, chart: ./shop, values: [{values}]}}\n");
            let own = format!("{own}\n");
            let mut files = vec![("helmfile.yaml", helmfile.as_str())];
            if !is_inline {
                files.push(("large.yaml", &own));
            }
            let Some(repository) = with_chart(resources, &files) else { return };
            let said = repository.plimsoll("fix . --new").out;
            assert_eq!(read(&repository, "shop/values.yaml"), DEFAULTS, "{helmfile}{said}");
            if is_inline {
                assert!(said.contains("the chart's defaults serve other limits too"), "{said}");
            } else {
                assert!(repository.shell("helm template shop -f large.yaml").contains("mb'"), "{said}");
            }
        }
    }
}

#[test]
fn a_fix_of_the_limits_stage_that_sets_no_limit_needs_no_maxmemory() {
    let template = TEMPLATE.replace("{name: cache}", "{name: cache, annotations: {plimsoll.dev/purpose: queue}}");
    let template = template.replace("{{ toJson .Values.args }}", "[--maxmemory-policy, '{{ .Values.policy }}']");
    let application = "apiVersion: argoproj.io/v1alpha1\nkind: Application\nmetadata: {name: cache}\nspec:\n  source:\n    \
        {repoURL: 'https://charts.example', chart: redis, targetRevision: 1.0.0}\n";
    let files = [
        ("store/redis/Chart.yaml", "apiVersion: v2\nname: redis\nversion: 1.0.0\n"),
        ("store/redis/values.yaml", "policy: allkeys-lru\nresources: {limits: {memory: 1Gi}}\n"),
        ("store/redis/templates/redis.yaml", &template),
        ("app/release.yaml", application),
    ];
    let Some(repository) = Repository::with_tools("fix::own_file", &files) else { return };
    let said = repository.plimsoll("fix app --charts store --new --unsafe").out;
    assert!(read(&repository, "app/release.yaml").contains("policy: noeviction"), "{said}");
}
