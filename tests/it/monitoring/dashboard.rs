//! The dashboard's queries against a real Prometheus that scrapes a master, its replica and `plimsoll serve`.

use std::collections::BTreeSet;
use std::net::{SocketAddr, TcpListener};
use std::path::Path;

use serde_json::{Value, json};

use super::prometheus::{Prometheus, Targets};
use crate::support::client::Client;
use crate::support::command::plimsoll;
use crate::support::control_plane::{PATIENCE, wait_until};
use crate::support::serving::Serving;
use crate::support::statefulset::statefulset;

fn dashboard() -> Value {
    plimsoll(&["generate", "dashboard"]).json()
}

pub(super) fn queries(dashboard: &Value) -> Vec<&str> {
    let panels = dashboard["panels"].as_array().unwrap();
    let targets = panels.iter().filter_map(|panel| panel["targets"].as_array()).flatten();
    targets.map(|target| target["expr"].as_str().unwrap()).collect()
}

/// Fills in the variables, as Grafana does.
pub(super) fn fill(query: &str, namespace: &str, instance: &str) -> String {
    query.replace("$namespace", namespace).replace("$instance", instance).replace("$__rate_interval", "1m")
}

/// Starts the webhook with an API server that closes every connection.
pub(super) fn start_webhook(folder: &Path, options: &[&str]) -> Serving {
    let api_server = TcpListener::bind("127.0.0.1:0").unwrap();
    let kubeconfig = json!({
        "apiVersion": "v1", "kind": "Config", "current-context": "test",
        "clusters": [{"name": "test", "cluster": {"server": format!("http://{}", api_server.local_addr().unwrap())}}],
        "users": [{"name": "test", "user": {}}],
        "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}],
    });
    std::thread::spawn(move || api_server.incoming().for_each(drop));
    std::fs::write(folder.join("kubeconfig"), kubeconfig.to_string()).unwrap();
    Serving::start_at(&folder.join("kubeconfig"), folder, options)
}

pub(super) fn send_review(webhook: &Serving) {
    let review = json!({
        "kind": "AdmissionReview", "apiVersion": "admission.k8s.io/v1",
        "request": {
            "uid": "u", "kind": {"group": "apps", "version": "v1", "kind": "StatefulSet"},
            "name": "cart", "namespace": "shop", "operation": "CREATE", "userInfo": {"username": "user"},
            "object": statefulset("cart").namespace("shop").request("256Mi").build(),
        },
    });
    let client = Client::on_loopback(webhook.listen.parse::<SocketAddr>().unwrap().port(), &webhook.authority);
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    runtime.block_on(client.validate(review.to_string().into()));
}

fn label_values(prometheus: &Prometheus, query: &str, label: &str) -> BTreeSet<String> {
    prometheus.query(query).iter().map(|sample| sample["metric"][label].as_str().unwrap().to_owned()).collect()
}

#[test]
fn every_query_returns_data_and_follows_the_variables() {
    let Some(mut targets) = Targets::new("every_query_returns_data_and_follows_the_variables") else { return };
    let master = targets.start_redis("master", "maxmemory 8mb");
    let _replica = targets.start_replica("replica", &master);
    let folder = tempfile::tempdir().unwrap();
    let webhook = start_webhook(folder.path(), &[]);
    targets.add("plimsoll", &webhook.metrics);
    let prometheus = targets.scrape("groups: []");
    send_review(&webhook);
    prometheus.wait_for("count(redis_up) == 2 and count(plimsoll_reviews_total)");
    master.cli(&["get", "absent"]);
    send_review(&webhook);

    let dashboard = dashboard();
    for query in queries(&dashboard) {
        wait_until(query, PATIENCE, || {
            let samples = prometheus.query(&fill(query, ".*", ".*"));
            let mut values = samples.iter().map(|sample| sample["value"][1].as_str().unwrap().parse::<f64>().unwrap());
            if !samples.is_empty() && values.all(f64::is_finite) { Ok(()) } else { Err(format!("{samples:?}")) }
        });
        if query.contains("redis_") {
            let instances = label_values(&prometheus, &fill(query, "shop", "master"), "instance");
            assert_eq!(Vec::from_iter(instances), ["master"], "{query}");
            assert!(prometheus.query(&fill(query, "other", ".*")).is_empty(), "{query}");
        }
    }
    for (index, expected) in [(1, vec!["shop"]), (2, vec!["master", "replica"])] {
        let query = dashboard["templating"]["list"][index]["query"].as_str().unwrap();
        let arguments = query.strip_prefix("label_values(").unwrap().strip_suffix(')').unwrap();
        let (series, label) = arguments.rsplit_once(", ").unwrap();
        assert_eq!(Vec::from_iter(label_values(&prometheus, &fill(series, "shop", ".*"), label)), expected);
    }
}

#[test]
fn panels_have_unique_ids_and_do_not_overlap() {
    let dashboard = dashboard();
    let (mut ids, mut cells) = (BTreeSet::new(), BTreeSet::new());
    for panel in dashboard["panels"].as_array().unwrap() {
        assert!(ids.insert(panel["id"].as_u64().unwrap()), "{panel}");
        let [left, top, width, height] = ["x", "y", "w", "h"].map(|field| panel["gridPos"][field].as_u64().unwrap());
        for column in left..left + width {
            assert!(column < 24 && (top..top + height).all(|line| cells.insert((column, line))), "{panel}");
        }
    }
    assert_eq!(ids.len(), 17);
}
