//! Records the Helm values that each command gives for each chart and topology. A change of a snapshot is a change for users.

use std::fs;
use std::path::Path;

use serde_json::{Value, json};

use crate::support::command::{piped, plimsoll, root};
use crate::support::left_out::left_out;
use crate::support::releases::documents;
use crate::support::repository::Repository;

/// Returns the comments of a YAML text, and then its values on one line.
fn condense(text: &str) -> Vec<String> {
    let mut lines: Vec<String> = text.lines().filter(|line| line.starts_with('#')).map(str::to_owned).collect();
    lines.extend(documents(text).iter().map(Value::to_string));
    lines
}

#[test]
fn helm_values_from_size_match_the_snapshot() {
    const LOADS: [&str; 3] = [
        "--data 1Gi --purpose cache",
        "--data 1Gi --purpose queue --profile resilient",
        "--data 8Gi --persistence rdb",
    ];
    let refusal = plimsoll(&["size", "--data", "1Gi", "--chart", "none"]).err;
    let mut record = vec![refusal.clone()];
    for chart in refusal.trim().split_once("one of ").unwrap().1.split(", ") {
        for topology in ["standalone", "replication", "sentinel", "cluster"] {
            record.push(format!("\n== {chart}, {topology}"));
            for load in LOADS {
                let command = format!("size --chart {chart} --topology {topology} {load}");
                let answer = plimsoll(&command.split(' ').collect::<Vec<_>>());
                if answer.code != 0 {
                    record.push(answer.err.trim().to_owned());
                    break;
                }
                assert_ne!(answer.out.contains("sizes pass"), answer.out.contains("WARNING"), "{}", answer.out);
                // The comments before this one explain the sizes, whatever the chart is.
                let start = answer.out.find("# Values of chart").unwrap();
                record.extend(condense(answer.out.get(start..).unwrap()));
            }
        }
    }
    insta::assert_snapshot!("size", record.join("\n"));
}

/// A workload of each section: the chart's label, its component, its container, and the signs of the chart.
const SECTIONS: [(&str, &str, &str, &str); 29] = [
    ("redis-23.1.1", "master", "redis", "bitnami"),
    ("redis-23.1.1", "replica", "redis", "bitnami"),
    ("redis-23.1.1", "node", "redis", "bitnami"),
    ("redis-17.9.4", "master", "redis", "bitnami"),
    ("redis-14.0.2", "node", "redis", "bitnami"),
    ("redis-12.10.1", "master", "redis", "/opt/bitnami/redis/mounted-etc"),
    ("redis-12.10.1", "slave", "redis", "/opt/bitnami/redis/mounted-etc"),
    ("valkey-4.0.2", "primary", "valkey", "bitnami"),
    ("valkey-4.0.2", "node", "valkey", "bitnami"),
    ("valkey-0.3.17", "master", "valkey", "bitnami"),
    ("keydb-0.5.23", "master", "keydb", "bitnami"),
    ("keydb-0.5.23", "replica", "keydb", "bitnami"),
    ("redis-cluster-13.0.5", "server", "redis", "bitnami"),
    ("valkey-cluster-3.0.24", "server", "valkey", "bitnami"),
    ("redis-ha-4.39.0", "node", "redis", "/readonly-config"),
    ("redis-0.34.18", "server", "redis", "redis-server \"$CONFIG_FILE\""),
    ("redis-0.34.18", "node", "redis", "redis-server \"$CONFIG_FILE\""),
    ("valkey-0.25.5", "node", "valkey", "valkey-server \"$CONFIG_FILE\""),
    ("redis-2.4.4", "node", "redis-server", "redis-init /scripts/init.sh"),
    ("valkey-2.3.3", "server", "valkey-server", "valkey-init /scripts/init.sh"),
    ("valkey-0.11.0", "server", "valkey", "-init-scripts /data/conf/valkey.conf"),
    ("redis-2.1.0", "server", "redis", "--save 60 1 --loglevel warning"),
    ("keydb-0.48.0", "server", "keydb", "/utils/server.sh"),
    ("argo-cd-10.1.1", "redis", "redis", ""),
    ("harbor", "redis", "redis", "/var/lib/redis"),
    ("airflow-1.15.1", "redis", "redis", "redis-db"),
    ("falcosidekick-0.14.0", "ui-redis", "redis", ""),
    ("sourcegraph-5.11.0", "redis", "redis-cache", ""),
    ("sourcegraph-5.11.0", "redis", "redis-store", ""),
];

/// Returns a StatefulSet with most faults that have values. That of the component `node` has Sentinels.
fn make_set((chart, component, container, signs): (&str, &str, &str, &str)) -> Value {
    let probe = json!({"exec": {"command": ["redis-cli", "ping"]}, "initialDelaySeconds": 1, "timeoutSeconds": 2});
    let resources = json!({"requests": {"memory": "512Mi"}, "limits": {"memory": "1Gi"}});
    let mut containers = vec![json!({"name": container, "image": "redis:7.4.6", "livenessProbe": probe,
        "resources": resources, "env": [{"name": "SIGNS", "value": signs}]})];
    if component == "node" {
        containers.push(json!({"name": "sentinel", "image": "redis:7.4.6", "livenessProbe": probe,
            "resources": resources, "command": ["redis-sentinel", "/etc/sentinel.conf"]}));
    }
    let labels = json!({"helm.sh/chart": chart, "app.kubernetes.io/component": component});
    let template = json!({"metadata": {"labels": {"app": "cart"}}, "spec": {"containers": containers}});
    json!({
        "apiVersion": "apps/v1", "kind": "StatefulSet",
        "metadata": {"name": format!("cart-{component}"), "namespace": "shop", "labels": labels},
        "spec": {"replicas": containers.len(), "selector": {"matchLabels": {"app": "cart"}}, "template": template},
    })
}

#[test]
fn helm_values_in_findings_match_the_snapshot() {
    let mut record = Vec::new();
    for section in SECTIONS {
        record.push(format!("\n== {}, {}", section.0, section.1));
        let arguments = ["check", "-", "--profile", "resilient", "-o", "json"];
        for finding in piped(&arguments, make_set(section).to_string()).json()["findings"].as_array().unwrap() {
            let advice = finding["fix"]["description"].as_str().unwrap_or_default();
            if advice.contains("Helm values of") || advice.contains("has no value for it") {
                record.push(format!("{}: {advice}", finding["rule"].as_str().unwrap()));
            }
        }
    }
    insta::assert_snapshot!("findings", record.join("\n"));
}

#[test]
fn helm_values_from_generate_match_the_snapshot() {
    let mut record = Vec::new();
    for section @ (chart, component, container, _) in SECTIONS {
        let mut set = make_set(section);
        let mut mark = json!({"v": 1});
        for (path, entry) in [
            ("maxmemory", json!({"via": "args", "set": "768mb"})),
            ("save", json!({"via": "args", "set": "\"\""})),
            ("resources.requests.memory", json!({"set": "512Mi", "was": "256Mi"})),
            ("livenessProbe.timeoutSeconds", json!({"set": 2, "was": 1})),
            ("livenessProbe.initialDelaySeconds", json!({"set": 1, "was": 0})),
        ] {
            mark[format!("{container}/{path}")] = entry;
        }
        if component == "node" {
            mark["sentinel/livenessProbe.timeoutSeconds"] = json!({"set": 2, "was": 1});
        }
        set["metadata"]["annotations"] = json!({"plimsoll.dev/applied": mark.to_string()});
        set["spec"]["template"]["spec"]["containers"][0]["args"] = json!(["--maxmemory", "768mb", "--save", ""]);
        let answer = piped(&["generate", "values", "-", "-o", "chart"], set.to_string());
        record.push(format!("\n== {chart}, {component}: exit code {}", answer.code));
        record.extend(condense(&answer.out));
        record.extend(answer.err.lines().map(str::to_owned));
    }
    insta::assert_snapshot!("generate", record.join("\n"));
}

/// Writes the dotted keys of a release out.
fn expand(dotted: &Value) -> Value {
    let Some(members) = dotted.as_object() else { return dotted.clone() };
    let mut values = json!({});
    for (key, value) in members {
        json_patch::merge(&mut values, &key.rsplit('.').fold(expand(value), |inner, name| json!({name: inner})));
    }
    values
}

/// Returns the values of a release after `fix`, and after `fix --suggested` too.
fn fix_release(test: &str, chart: &Path, release: &Value) -> Option<Vec<String>> {
    const SETTINGS: &str = "profile = 'resilient'\n\n\
        [[chart]]\npath = 'vendor/chart'\nvalues = ['values.yaml']\nnamespace = 'shop'\n";
    let values = serde_saphyr::to_string(&expand(release)).unwrap();
    let repository = Repository::with_tools(test, &[("plimsoll.toml", SETTINGS), ("values.yaml", &values)])?;
    copy_folder(chart, &repository.root().join("vendor/chart"));
    let mut record = Vec::new();
    for command in ["fix . --unsafe", "fix . --suggested --new --memory 1Gi"] {
        repository.plimsoll(command);
        let fixed = fs::read_to_string(repository.root().join("values.yaml")).unwrap();
        record.push(format!("{command}: {}", condense(&fixed).join(" ")));
    }
    Some(record)
}

fn copy_folder(from: &Path, to: &Path) {
    fs::create_dir_all(to).unwrap();
    for entry in fs::read_dir(from).unwrap().flatten() {
        if entry.path().is_dir() {
            copy_folder(&entry.path(), &to.join(entry.file_name()));
        } else {
            fs::copy(entry.path(), to.join(entry.file_name())).unwrap();
        }
    }
}

fn read_releases(key: &str) -> serde_json::Map<String, Value> {
    let plan = fs::read_to_string(root().join("tests/charts/advice.yaml")).unwrap();
    serde_saphyr::from_str::<Value>(&plan).unwrap()[key].as_object().unwrap().clone()
}

#[test]
fn helm_values_from_fix_match_the_snapshot_for_chart_shapes() {
    let mut record = Vec::new();
    for (name, releases) in read_releases("shapes") {
        for (index, release) in releases.as_array().unwrap().iter().enumerate() {
            let chart = root().join("tests/charts/shapes").join(&name);
            let Some(lines) = fix_release("cli::recorded_values", &chart, release) else { return };
            record.push(format!("\n== {name}, release {index}"));
            record.extend(lines);
        }
    }
    insta::assert_snapshot!("fix_shapes", record.join("\n"));
}

/// Takes the first release of each chart, and its first with Sentinels.
#[test]
#[ignore = "long: renders the public charts some hundred times"]
fn helm_values_from_fix_match_the_snapshots_for_public_charts() {
    const TEST: &str = "cli::helm_values_from_fix_match_the_snapshots_for_public_charts";
    let Some(charts) = std::env::var_os("PLIMSOLL_CHARTS") else {
        return left_out(TEST, "PLIMSOLL_CHARTS names no folder of unpacked charts");
    };
    for (name, releases) in read_releases("releases") {
        let chart = Path::new(&charts).join(&name);
        if !chart.is_dir() {
            left_out(TEST, &format!("PLIMSOLL_CHARTS lacks {name}"));
            continue;
        }
        let releases = releases.as_array().unwrap();
        let with_sentinels = releases.iter().position(|release| release.to_string().contains("quorum"));
        let mut record = Vec::new();
        for index in [Some(0), with_sentinels.filter(|index| *index > 0)].into_iter().flatten() {
            let Some(lines) = fix_release(TEST, &chart, &releases[index]) else { return };
            record.push(format!("== release {index}"));
            record.extend(lines);
        }
        insta::assert_snapshot!(format!("fix_{name}"), record.join("\n"));
    }
}
