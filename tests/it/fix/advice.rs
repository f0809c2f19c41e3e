//! The advice for the user of a chart: it names the value first, loses nothing, and names the values that are ignored.

use super::values::{CHART, DEFAULTS, TEMPLATE};
use crate::support::command::plimsoll;
use crate::support::repository::{Repository, answer};

const ARGUMENTS: &str = "redis --values prod.yaml --profile production";

/// Makes a repository with a chart like Bitnami's, which has the preset nano.
fn repository(test: &str, values: &str) -> Option<Repository> {
    let template = TEMPLATE.replace("limits: {memory: 192Mi}", "limits: {cpu: 150m, memory: 192Mi}");
    let files = [
        ("redis/Chart.yaml", CHART),
        ("redis/values.yaml", DEFAULTS),
        ("redis/templates/all.yaml", template.as_str()),
        ("prod.yaml", values),
    ];
    Repository::with_tools(test, &files)
}

/// Returns the message and the advice of a rule's finding.
fn read_finding(repository: &Repository, rule: &str) -> [String; 2] {
    let report = repository.check(&format!("{ARGUMENTS} -o json")).json();
    let finding = report["findings"].as_array().unwrap().iter().find(|finding| finding["rule"] == rule).unwrap();
    [&finding["message"], &finding["fix"]["description"]].map(|text| text.as_str().unwrap().to_owned())
}

#[test]
fn advice_names_the_chart_resources_preset_and_keeps_its_values() {
    let Some(repository) = repository("fix::the_preset_is_named", "{}") else { return };
    let [message, advice] = read_finding(&repository, "maxmemory-missing");
    assert!(message.starts_with("you set no resources, so the chart's preset nano applies: "), "{message}");
    assert!(
        advice.starts_with("set `maxmemory 144mb` in master.configuration (Helm values of redis); 0.75"),
        "{advice}"
    );
    assert!(!advice.contains("master.conf "), "{advice}");
    assert_eq!(
        read_finding(&repository, "cpu-request-low")[1],
        "set master.resources.requests.cpu to 250m and master.resources.limits.cpu to 1, and keep the preset's \
         `{requests: {memory: 128Mi}, limits: {memory: 192Mi}}` in master.resources (Helm values of redis)"
    );
}

#[test]
fn ignored_resources_are_named_and_nothing_is_derived_from_the_preset() {
    let values = "resources: {limits: {memory: 2Gi}}\n";
    let Some(repository) = repository("fix::ignored_resources", values) else { return };
    for rule in ["maxmemory-missing", "cpu-request-low"] {
        let [_, advice] = read_finding(&repository, rule);
        assert_eq!(advice, "first move `resources` to master.resources (Helm values of redis)");
    }
    let [message, _] = read_finding(&repository, "maxmemory-missing");
    assert!(message.starts_with("the chart ignores your value `resources`; "), "{message}");
    let mut command = repository.command(env!("CARGO_BIN_EXE_plimsoll"));
    let fixed = answer(command.args(["fix", "redis", "--new", "--values", "prod.yaml"]));
    assert!(fixed.out.contains("the chart ignores your value `resources`"), "{}{}", fixed.out, fixed.err);
    assert_eq!(std::fs::read_to_string(repository.root().join("prod.yaml")).unwrap(), values);
}

#[test]
fn only_chart_values_without_effect_are_reported_as_ignored() {
    for (values, ignored) in [
        ("configuration: maxmemory 100mb", Some("`configuration`")),
        ("primary: {extraFlags: [--maxmemory, 100mb]}", Some("`primary.extraFlags`")),
        ("replica: {configuration: maxmemory 100mb, resources: {limits: {memory: 2Gi}}}", None),
        ("configuration: '# maxmemory 100mb'", None),
        ("{resources: {limits: {memory: 2Gi}}, master: {resources: {limits: {memory: 1Gi}}}}", None),
    ] {
        let Some(repository) = repository("fix::only_a_key_without_effect", values) else { return };
        let [message, _] = read_finding(&repository, "maxmemory-missing");
        let named = message.strip_prefix("the chart ignores your value ").and_then(|rest| rest.split(';').next());
        assert_eq!(named, ignored, "{values}: {message}");
    }
}

#[test]
fn sizes_for_keydb_leave_its_data_directory_and_persistence_alone() {
    let values = plimsoll(&["size", "--data", "1Gi", "--chart", "bitnami-keydb"]).out;
    assert!(values.contains("commonConfiguration: |\n  loglevel notice\n"), "{values}");
    assert!(
        values.contains("\n  appendonly yes\n  save \"\"\n  client-output-buffer-limit replica 704mb 0 0\nmaster:"),
        "{values}"
    );
    assert!(values.contains("\n  maxmemory ") && !values.contains(" configuration:"), "{values}");
}

#[test]
fn fix_of_a_rendered_chart_names_the_equivalent_helm_values() {
    let rendering = include_str!("../../fixtures/releases/wrapped-sentinel.yaml");
    let repository = Repository::new(&[("redis.yaml", rendering)]);
    let answer = repository.plimsoll("fix redis.yaml --diff --new --unsafe --profile resilient");
    let said = format!("{}{}", answer.out, answer.err);
    for values in ["or set `maxmemory 481mb` in replica.configuration", "or set replica.readinessProbe.timeoutSeconds"]
    {
        assert!(said.contains(values), "{said}");
    }
}
