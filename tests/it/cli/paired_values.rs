//! Charts that no release installs from their folder: their environments, the values beside them, and `init`.

use std::fs;

use super::render::TOO_HIGH;
use crate::support::repository::{REDIS, Repository};
use crate::support::terminal::at_terminal;

const VALUES: &str = "architecture: standalone\nmaster: {size: 2gb}\n";
const RELEASE: &str = "\
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata: {name: prod, namespace: shop}
spec:
  chart: {spec: {chart: shop, version: 2.0.0, sourceRef: {kind: HelmRepository, name: ours}}}
  values: {master: {size: 3gb}}
";

/// Writes a chart whose default maxmemory is too high.
fn add_chart(repository: &Repository, folder: &str) {
    let name = folder.rsplit('/').next().unwrap();
    let fields = format!("apiVersion: v2\nname: {name}\nversion: 1.0.0\nhome: https://github.com/example/{name}\n");
    repository.write(&format!("{folder}/Chart.yaml"), &fields);
    repository.write(&format!("{folder}/values.yaml"), "architecture: replication\nmaster: {size: 1gb}\n");
    repository.write(&format!("{folder}/templates/redis.yaml"), &REDIS.replace("192mb", "{{ .Values.master.size }}"));
}

#[test]
fn init_suggests_helm_pull_and_the_chart_renders_with_user_values() {
    let Some(repository) = Repository::with_tools("paired_values::missing", &[("values.yaml", VALUES)]) else { return };
    let said = repository.plimsoll("init").out;
    assert!(said.contains("bitnamicharts/redis --untar --untardir vendor/bitnami\n  plimsoll check ."), "{said}");
    add_chart(&repository, "vendor/bitnami/redis");
    for arguments in [".", "vendor/bitnami/redis -f values.yaml"] {
        assert_eq!(repository.places(arguments, TOO_HIGH), ["default/cache values.yaml:2"], "{arguments}");
    }
}

#[test]
fn purpose_declared_before_the_chart_is_pulled_still_applies() {
    let Some(repository) = Repository::with_tools("paired_values::purpose", &[("values.yaml", VALUES)]) else { return };
    repository.plimsoll("init --purpose cache");
    add_chart(&repository, "vendor/bitnami/redis");
    assert_eq!(repository.check(". -o json").json()["workloads"][0]["purpose"]["value"], "cache");
}

#[test]
fn init_recognizes_groundhog2k_values() {
    let values = "storage: {requestedSize: 1Gi}\nredisConfig: appendonly yes\n";
    let said = Repository::new(&[("values.yaml", values)]).plimsoll("init").out;
    assert!(said.contains("values of groundhog2k/redis"), "{said}");
}

#[test]
fn init_asks_which_of_two_charts_is_meant() {
    let Some(repository) = Repository::with_tools("paired_values::asks", &[("values.yaml", VALUES)]) else { return };
    add_chart(&repository, "one/redis");
    add_chart(&repository, "two/redis");
    let screen = at_terminal(&repository, "init", b"..\ntwo/redis\n\x04").text;
    assert_eq!(screen.matches("Which chart is values.yaml for?").count(), 2, "{screen}");
    assert_eq!(repository.places("two", TOO_HIGH), ["default/cache values.yaml:2"]);
}

#[test]
fn environments_are_judged_alike_before_and_after_init() {
    let files = [
        ("shop/values-common.yaml", "master: {size: 5gb}\n"),
        ("shop/values/oslo.yaml", "architecture: standalone\n"),
        ("shop/values-prod.yaml", VALUES),
        ("envs/staging/shop.yaml", "master: {size: 3gb}\n"),
        ("envs/staging/search.yaml", "master: {size: 4gb}\n"),
        ("shop/values-large.yaml", VALUES),
        ("shop/values-prod.example.yaml", VALUES),
    ];
    let Some(repository) = Repository::with_tools("paired_values::environments", &files) else { return };
    add_chart(&repository, "shop");
    let expected = ["envs/staging/shop.yaml:1", "shop/values-prod.yaml:2", "shop/values-common.yaml:1"];
    let expected = expected.map(|place| format!("default/cache {place}"));
    assert_eq!(repository.places(".", TOO_HIGH), expected);
    let said = repository.plimsoll("init --purpose cache").err;
    assert_eq!(said.matches("on top of ./shop/values-common.yaml").count(), 1, "{said}");
    let settings = fs::read_to_string(repository.root().join("plimsoll.toml")).unwrap();
    assert!(settings.contains(r#"values = ["shop/values-common.yaml", "shop/values-prod.yaml"]"#), "{settings}");
    assert_eq!(repository.places(".", TOO_HIGH), expected);
    // No guess is left, and each declared purpose still finds its server.
    assert_eq!(repository.check(".").err, "");
}

#[test]
fn the_defaults_are_judged_if_no_environment_renders() {
    let files = [("shop/values-prod.yaml", "master: null\n")];
    let Some(repository) = Repository::with_tools("paired_values::failing", &files) else { return };
    add_chart(&repository, "shop");
    assert_eq!(repository.places(".", TOO_HIGH), ["default/cache shop/values.yaml:2"]);
    assert!(repository.check(".").err.contains("values-prod.yaml:1:1: the chart may run Redis"));
}

#[test]
fn release_of_a_published_local_chart_is_rendered_from_source() {
    let Some(repository) = Repository::with_tools("paired_values::published", &[("prod.yaml", RELEASE)]) else {
        return;
    };
    add_chart(&repository, "charts/shop");
    for arguments in [".", "prod.yaml --charts charts"] {
        assert_eq!(repository.places(arguments, TOO_HIGH), ["shop/cache prod.yaml:6"]);
        assert!(repository.check(arguments).err.contains("assuming that chart shop 2.0.0 renders like"));
    }
    // Many publishers have a chart of this name.
    add_chart(&repository, "charts/redis");
    repository.write("prod.yaml", &RELEASE.replace("chart: shop", "chart: redis"));
    assert!(repository.check(".").err.contains("shop/prod may run Redis and is not judged"));
}
