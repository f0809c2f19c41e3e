//! Files as people have them are read, or are named as not judged.

use serde_json::json;

use crate::support::releases::documents;
use crate::support::repository::Repository;
use crate::support::statefulset::{config_map, statefulset};

const CHART: &str = "{apiVersion: v2, name: redis, version: 1.0.0}";

#[test]
fn redis_conf_with_the_stock_comments_is_read_through_sed() {
    let comments = "# A line of the stock file explains the next option.\n".repeat(2200);
    let script = r"cp /stock/redis.conf /tmp/redis.conf
        sed -i 's/^port .*/port 6379/' /tmp/redis.conf
        sed -i '/^bind /d' /tmp/redis.conf
        sed -i 's|^dir .*|dir /data|' /tmp/redis.conf
        sed -i -e 's/^appendonly no/appendonly yes/' -e 's/^timeout 0/timeout 300/' /tmp/redis.conf
        sed -i -E 's/^# (maxmemory) .*/\1 2gb/' /tmp/redis.conf
        exec redis-server /tmp/redis.conf";
    let set = statefulset("cart")
        .command(&["sh", "-c", script])
        .volume("stock", "/stock", json!({"configMap": {"name": "stock"}}))
        .build();
    let stock =
        config_map("stock", &format!("port 1\nbind ::1\ndir ./\nappendonly no\n{comments}# maxmemory <bytes>\n"));
    let said = Repository::new(&[("redis.yaml", &format!("{stock}\n---\n{set}"))]).check(".").out;
    assert!(said.contains("maxmemory 2gb") && !said.contains("too large"), "{said}");
}

#[test]
fn block_scalar_may_begin_directly_below_its_key() {
    let set = statefulset("cart")
        .args(&["/conf/redis.conf"])
        .volume("conf", "/conf", json!({"configMap": {"name": "conf"}}))
        .build();
    let data = "data:\n  notes:\n  |-\n    a:\n    |\n  redis.conf:\n  |\n    maxmemory 2gb\n";
    let manifest = format!("apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: conf}}\n{data}---\n{set}");
    let repository = Repository::new(&[("redis.yaml", &manifest)]);
    assert_eq!(repository.places(".", "maxmemory-above-ratio").len(), 1);
    repository.plimsoll("fix . --unsafe");
    assert!(
        std::fs::read_to_string(repository.root().join("redis.yaml")).unwrap().contains("    a:\n    |\n  redis.conf:")
    );
}

#[test]
fn values_file_that_is_named_after_its_release_is_reported_and_paired_by_init() {
    let template = statefulset("cart").limit("{{ .Values.resources.limits.memory }}").build().to_string();
    let files = [
        ("charts/redis/Chart.yaml", CHART),
        ("charts/redis/values.yaml", "{image: {repository: redis}, resources: {limits: {memory: 1Gi}}}"),
        ("charts/redis/templates/server.yaml", &template),
        ("data/features-values.yaml", "resources: {limits: {memory: 256Mi}}"),
        ("data/web-values.yaml", "{image: {repository: nginx}, resources: {}}"),
    ];
    let Some(repository) = Repository::with_tools("values_file_that_is_named_after_its_release", &files) else {
        return;
    };
    let said = repository.check(".").err;
    assert!(said.contains("features-values.yaml") && !said.contains("web-values.yaml"), "{said}");
    repository.plimsoll("init --yes");
    assert!(repository.check(".").out.contains("116mb"), "{}", repository.shell("cat plimsoll.toml"));
}

#[test]
fn spread_for_a_release_counts_while_its_name_is_a_guess() {
    let mut set = statefulset("cart").replicas(3).build();
    set["spec"]["template"]["metadata"]["labels"]["release"] = json!("{{ .Release.Name }}");
    for (app, findings) in [("cart", 0), ("web", 1)] {
        set["spec"]["template"]["spec"]["topologySpreadConstraints"] = json!([{"maxSkew": 1, "topologyKey": "kubernetes.io/hostname",
            "whenUnsatisfiable": "DoNotSchedule", "labelSelector": {"matchLabels": {"app": app, "release": "redis-ha"}}}]);
        let files = [("redis/Chart.yaml", CHART), ("redis/templates/server.yaml", &set.to_string())];
        let Some(repository) = Repository::with_tools("spread_for_a_release_counts", &files) else { return };
        assert_eq!(repository.places(".", "spread-missing").len(), findings);
    }
}

#[test]
fn values_are_reported_under_any_name_and_with_a_key_that_the_chart_lacks() {
    let template = statefulset("cart").build().to_string();
    let files = [
        ("charts/redis/Chart.yaml", CHART),
        ("charts/redis/values.yaml", "{image: {repository: redis}, resources: {}, persistence: {}}"),
        ("charts/redis/templates/server.yaml", &template),
        ("data/features.yaml", "resources: {}\npersistence: {}\nfullnameOverride: features"),
    ];
    let Some(repository) = Repository::with_tools("values_are_reported_under_any_name", &files) else { return };
    let said = repository.check(".").err;
    assert!(said.contains("features.yaml") && said.contains("are not judged"), "{said}");
}

#[test]
fn advice_has_a_placeholder_for_a_guessed_release_name() {
    let mut objects = documents(include_str!("../../fixtures/releases/bitnami-standalone.yaml"));
    objects[3]["metadata"]["labels"] =
        json!({"helm.sh/chart": "redis-23.1.1", "app.kubernetes.io/component": "master"});
    let template =
        objects.iter().map(|object| serde_saphyr::to_string(object).unwrap()).collect::<Vec<_>>().join("---\n");
    let files = [("redis/Chart.yaml", CHART), ("redis/templates/server.yaml", &template)];
    let Some(repository) = Repository::with_tools("advice_has_a_placeholder", &files) else { return };
    for (options, is_guessed) in [("", true), ("--release-name cache", false)] {
        let said = repository.check(&format!("redis --all {options}")).out;
        assert_eq!(said.contains("`RELEASE-client: "), is_guessed, "{said}");
    }
}
