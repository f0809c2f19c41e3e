//! A create under a ResourceQuota, alone in its namespace and beside many Deployments.

use std::io::{self, Write};

use serde_json::json;

use crate::builds::Build;
use crate::load::{Cost, Load, Work};
use crate::support::releases::documents;
use crate::support::webhook::Webhook;
use crate::{Objects, ROUNDS, find_process, millis, named, store};

/// About 1,500, and the same number for each of the eight clients that store them.
const DEPLOYMENTS: usize = 1_504;
/// Creates of one round. They are few, since a build that lists the namespace takes half a second for each.
const CREATES: usize = 32;
const WARM_UP: usize = 8;

/// Writes a row for each build. `webhooks` are in the order of `builds`.
pub(crate) fn measure(
    output: &mut impl Write,
    load: &Load,
    builds: &[Build],
    webhooks: &[Webhook],
    objects: &Objects,
) -> io::Result<()> {
    let deployment = documents(&named(include_str!("../check/deployment.yaml"), "web")).remove(0);
    let mut namespaces = Vec::new();
    for (build, webhook) in builds.iter().zip(webhooks) {
        namespaces.push([0, DEPLOYMENTS].map(|count| {
            let namespace = webhook.cluster.namespace(&format!("quota-{}-{count}", build.name));
            load.store(&namespace, &deployment, count);
            store(webhook.cluster, &namespace, &objects.surroundings);
            add_quota(webhook, &namespace);
            webhook.cover(&namespace);
            namespace
        }));
    }
    let mut costs: Vec<[Cost; 2]> = builds.iter().map(|_| Default::default()).collect();
    for round in 0..=ROUNDS {
        let count = if round == 0 { WARM_UP } else { CREATES };
        for ((build, namespaces), totals) in builds.iter().zip(&namespaces).zip(&mut costs) {
            for (namespace, total) in namespaces.iter().zip(totals) {
                let work = Work { namespace, object: &objects.plain, clients: 1, count, is_busy: false };
                let cost = load.measure(&work, Some(&find_process(build)));
                if round > 0 {
                    total.add(cost);
                }
            }
        }
    }
    let columns = "hook CPU ms | API server CPU ms | p50 ms";
    writeln!(output, "\n| under a quota: alone, beside 1,500 Deployments (ratio) | {columns} |\n|---|---|---|---|")?;
    for (build, costs) in builds.iter().zip(&costs) {
        let hook = format_cell(costs, |cost| millis(cost.hook / cost.creates()));
        let api_server = format_cell(costs, |cost| millis(cost.api_server / cost.creates()));
        let median = format_cell(costs, |cost| millis(cost.percentile(50)));
        writeln!(output, "| {} | {hook} | {api_server} | {median} |", build.name)?;
    }
    Ok(())
}

/// Adds a quota with room for all. No controller runs, so its status is written here.
fn add_quota(webhook: &Webhook, namespace: &str) {
    let hard = json!({"requests.memory": "10Ti"});
    let quota =
        json!({"apiVersion": "v1", "kind": "ResourceQuota", "metadata": {"name": "team"}, "spec": {"hard": hard}});
    webhook.cluster.create(namespace, &quota);
    let status = json!({"status": {"hard": hard, "used": {"requests.memory": "0"}}}).to_string();
    let path = format!("/api/v1/namespaces/{namespace}/resourcequotas/team/status");
    webhook.cluster.api.send("PATCH", &path, &status).unwrap().into_result().unwrap();
}

fn format_cell(costs: &[Cost; 2], read: impl Fn(&Cost) -> f64) -> String {
    let [alone, crowded] = costs.each_ref().map(read);
    format!("{alone:.1}, {crowded:.1} (**{:.2}**)", crowded / alone)
}
