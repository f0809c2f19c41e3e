//! Many servers in one namespace, each with five clients. Ten times as many should cost ten times as much.

use serde_json::{Value, json};

use crate::process::Run;

/// The numbers of servers that are compared.
pub(crate) const SERVERS: [usize; 2] = [100, 1_000];
/// The heading of a table of [`format_row`].
pub(crate) const HEADING: &str = "| one namespace | build | CPU s, 100 servers | 1,000 | ratio | peak MB, 100 | 1,000 | ratio |\n|---|---|---|---|---|---|---|---|";

/// Returns a Deployment and a Service for each server and each client.
pub(crate) fn build_objects(namespace: &str, servers: usize) -> Vec<Value> {
    let mut objects = Vec::new();
    for number in 0..servers * 6 {
        let server = format!("redis-{}", number / 6);
        let (name, port, mut container) = if number % 6 == 0 {
            (server, 6379, json!({"image": "redis:7.4.1"}))
        } else {
            let variables = json!([{"name": "REDIS_URL", "value": format!("redis://{server}:6379")}]);
            (format!("app-{number}"), 80, json!({"image": "example/app:1", "env": variables}))
        };
        container["name"] = json!("main");
        container["resources"] = json!({"limits": {"memory": "1Gi"}});
        let (metadata, labels) = (json!({"name": name, "namespace": namespace}), json!({"app": name}));
        let template = json!({"metadata": {"labels": labels}, "spec": {"containers": [container]}});
        let spec = json!({"selector": {"matchLabels": labels}, "template": template});
        objects.push(json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": metadata, "spec": spec}));
        // A test cluster has few addresses for Services.
        let spec = json!({"clusterIP": "None", "selector": labels, "ports": [{"port": port}]});
        objects.push(json!({"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": spec}));
    }
    objects
}

pub(crate) fn format_row(work: &str, build: &str, few: &Run, many: &Run) -> String {
    format!(
        "| {work} | {build} | {:.2} | {:.2} | **{:.1}** | {:.0} | {:.0} | **{:.1}** |",
        few.processor.as_secs_f64(),
        many.processor.as_secs_f64(),
        many.processor.div_duration_f64(few.processor),
        few.megabytes(),
        many.megabytes(),
        many.megabytes() / few.megabytes(),
    )
}
