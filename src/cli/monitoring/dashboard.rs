//! `plimsoll generate dashboard`: a Grafana dashboard for the servers and for the webhook.

use clap::Args;
use serde_json::{Value, json};

use super::promql::{LAG_BYTES, LAG_SECONDS, MEMORY_RATIO, add_label_matchers};

/// The label matchers that restrict the server panels to the namespaces and instances selected in the dashboard.
const VARIABLE_MATCHERS: &str = r#"namespace=~"$namespace", instance=~"$instance""#;
const INSTANCE: &str = "{{instance}}";
const REPLICA: &str = "{{slave_ip}}:{{slave_port}} of {{instance}}";

/// Three panels of 8 columns each fill the 24 columns of Grafana's grid.
const PANELS_IN_LINE: usize = 3;
const PANEL_WIDTH: usize = 8;
const PANEL_HEIGHT: usize = 8;

/// A time series panel of the Grafana dashboard.
struct Panel {
    title: &'static str,
    description: &'static str,
    /// Grafana's id for the unit of the values, such as `bytes`.
    unit: &'static str,
    /// The `PromQL` expressions, each with its legend format.
    queries: &'static [(&'static str, &'static str)],
}

const SERVERS: &[Panel] = &[
    Panel {
        title: "Memory used of maxmemory",
        description: "Servers without a maxmemory are not shown. A cache stays near 100% by design.",
        unit: "percentunit",
        queries: &[(MEMORY_RATIO, INSTANCE)],
    },
    Panel {
        title: "Hit ratio",
        description: "Reads that found their key. A server without reads is not shown.",
        unit: "percentunit",
        queries: &[(
            "rate(redis_keyspace_hits_total[$__rate_interval]) / (rate(redis_keyspace_hits_total[$__rate_interval]) \
            + rate(redis_keyspace_misses_total[$__rate_interval]) > 0)",
            INSTANCE,
        )],
    },
    Panel {
        title: "Connected clients",
        description: "Steady growth suggests a connection leak.",
        unit: "short",
        queries: &[("redis_connected_clients", INSTANCE)],
    },
    Panel {
        title: "Evicted keys",
        description: "Keys removed to stay below maxmemory.",
        unit: "ops",
        queries: &[("rate(redis_evicted_keys_total[$__rate_interval])", INSTANCE)],
    },
    Panel {
        title: "Replication lag in bytes",
        description: "Writes that a replica has not acknowledged. Reported by its master, so select that instance.",
        unit: "bytes",
        queries: &[(LAG_BYTES, REPLICA)],
    },
    Panel {
        title: "Commands processed",
        description: "Includes the exporter's and the replicas' own commands.",
        unit: "ops",
        queries: &[("rate(redis_commands_processed_total[$__rate_interval])", INSTANCE)],
    },
    Panel {
        title: "Memory",
        description: "The memory limit must hold the resident memory plus the pages that a snapshot copies.",
        unit: "bytes",
        queries: &[
            ("redis_memory_used_bytes", "used {{instance}}"),
            ("redis_memory_used_rss_bytes", "resident {{instance}}"),
            ("redis_rdb_last_cow_size_bytes", "copied by the last snapshot {{instance}}"),
        ],
    },
    Panel {
        title: "Replication lag in seconds",
        description: "Time since a replica's last acknowledgement. The line ends when its master drops it.",
        unit: "s",
        queries: &[(LAG_SECONDS, REPLICA)],
    },
    Panel {
        title: "Up",
        description: "1 if the exporter can query its server.",
        unit: "short",
        queries: &[("redis_up", INSTANCE)],
    },
];

const WEBHOOK: &[Panel] = &[
    Panel {
        title: "Reviews",
        description: "Admission reviews by result; error means that there was no verdict.",
        unit: "reqps",
        queries: &[("sum by(result) (rate(plimsoll_reviews_total[$__rate_interval]))", "{{result}}")],
    },
    Panel {
        title: "Review time, 99th percentile",
        description: "The API server waits 3 seconds.",
        unit: "s",
        queries: &[(
            "histogram_quantile(0.99, sum by(hook, le) (rate(plimsoll_review_duration_seconds_bucket[$__rate_interval])))",
            "{{hook}}",
        )],
    },
    Panel {
        title: "Findings",
        description: "Findings since the webhook's replicas started, by rule and action.",
        unit: "short",
        queries: &[("sum by(rule, action) (plimsoll_findings_total)", "{{rule}} {{action}}")],
    },
    Panel {
        title: "Look-ups",
        description: "Reads of related objects; unknown means that one failed.",
        unit: "reqps",
        queries: &[("sum by(result) (rate(plimsoll_lookups_total[$__rate_interval]))", "{{result}}")],
    },
    Panel {
        title: "Problems",
        description: "All of these should be 0.",
        unit: "short",
        queries: &[
            ("max(plimsoll_policies_refused)", "invalid policies"),
            ("max(plimsoll_watches_failing)", "failing watches"),
            ("sum(increase(plimsoll_timeouts_total[$__rate_interval]))", "timeouts"),
            ("sum(increase(plimsoll_panics_total[$__rate_interval]))", "panics"),
        ],
    },
    Panel {
        title: "Certificate lifetime left",
        description: "A managed certificate is renewed when about 120 days are left.",
        unit: "s",
        queries: &[("min(plimsoll_certificate_expiry_timestamp_seconds > 0) - time()", "left")],
    },
];

const REPLICAS: &[Panel] = &[
    Panel {
        title: "Ready replicas",
        description: "With none, enforce refuses Redis workloads.",
        unit: "short",
        queries: &[("sum(plimsoll_ready)", "ready"), ("count(plimsoll_ready)", "running")],
    },
    Panel {
        title: "Connections",
        description: "Failed handshakes usually mean that the API server does not trust the certificate.",
        unit: "short",
        queries: &[
            ("sum(plimsoll_connections)", "open"),
            ("sum(increase(plimsoll_tls_handshake_failures_total[$__rate_interval]))", "failed handshakes"),
        ],
    },
    Panel {
        title: "Certificate problems",
        description: "The replica's log names the problem.",
        unit: "short",
        queries: &[
            ("sum(plimsoll_certificate_problem)", "replicas with a problem in the Secret or caBundle"),
            ("sum(increase(plimsoll_certificate_reload_failures_total[$__rate_interval]))", "unusable files"),
        ],
    },
];

const PREVIEWS: &[Panel] = &[
    Panel {
        title: "Requests, by the result under enforce",
        description: "Requests with findings under observe or warn since the replicas started, each counted once.",
        unit: "short",
        queries: &[("sum by(result) (plimsoll_previews_total)", "{{result}}")],
    },
    Panel {
        title: "Would be patched",
        description: "Fixes that enforce would have applied, since the replicas started.",
        unit: "short",
        queries: &[(
            r#"sum by(namespace, rule) (plimsoll_preview_findings_total{action="mutate"})"#,
            "{{namespace}} {{rule}}",
        )],
    },
    Panel {
        title: "Would be denied",
        description: "Findings for which enforce would have denied a request, since the replicas started.",
        unit: "short",
        queries: &[(
            r#"sum by(namespace, rule) (plimsoll_preview_findings_total{action="deny"})"#,
            "{{namespace}} {{rule}}",
        )],
    },
];

/// The options of `generate dashboard`.
#[derive(Debug, Args)]
pub(crate) struct DashboardCommand {
    /// Print the dashboard for Plimsoll's own webhook instead: its health, and what `enforce` would do.
    #[arg(long)]
    webhook: bool,
}

impl DashboardCommand {
    /// Returns the dashboard's JSON model, in the form that Grafana imports and provisions.
    pub(crate) fn build_grafana_json(&self) -> Value {
        let mut variables =
            vec![json!({"name": "datasource", "label": "Data source", "type": "datasource", "query": "prometheus"})];
        let (uid, title, panels) = if self.webhook {
            let rows = [("Replicas", REPLICAS), ("Reviews", WEBHOOK), ("Preview of enforce", PREVIEWS)];
            ("plimsoll-webhook", "Plimsoll webhook", lay_out_panel_rows(&rows))
        } else {
            variables.push(build_label_values_variable("namespace", "redis_up"));
            variables.push(build_label_values_variable("instance", r#"redis_up{namespace=~"$namespace"}"#));
            let rows = [("Redis", SERVERS), ("Plimsoll webhook (all namespaces)", WEBHOOK)];
            ("plimsoll-redis", "Redis (Plimsoll)", lay_out_panel_rows(&rows))
        };
        json!({
            "uid": uid,
            "title": title,
            "tags": ["redis", "plimsoll"],
            "schemaVersion": 39,
            "editable": true,
            "graphTooltip": 1,
            "refresh": "1m",
            "time": {"from": "now-6h", "to": "now"},
            "templating": {"list": variables},
            "panels": panels,
        })
    }
}

/// Returns the JSON of the titled rows and their panels, with positions on Grafana's grid.
fn lay_out_panel_rows(rows: &[(&str, &[Panel])]) -> Vec<Value> {
    let mut panels = Vec::new();
    let mut top = 0;
    for (title, row) in rows {
        let place = json!({"x": 0, "y": top, "w": PANELS_IN_LINE * PANEL_WIDTH, "h": 1});
        let id = panels.len() + 1;
        panels
            .push(json!({"id": id, "type": "row", "title": title, "collapsed": false, "gridPos": place, "panels": []}));
        top += 1;
        for line in row.chunks(PANELS_IN_LINE) {
            for (column, panel) in line.iter().enumerate() {
                panels.push(panel.to_json(panels.len() + 1, column * PANEL_WIDTH, top));
            }
            top += PANEL_HEIGHT;
        }
    }
    panels
}

impl Panel {
    fn to_json(&self, id: usize, grid_x: usize, grid_y: usize) -> Value {
        let mut targets = Vec::new();
        for (reference, (expression, legend)) in ('A'..='Z').zip(self.queries) {
            let expression = add_label_matchers(expression, VARIABLE_MATCHERS);
            targets.push(
                json!({"refId": reference, "datasource": build_datasource_reference(), "expr": expression, "legendFormat": legend}),
            );
        }
        json!({
            "id": id,
            "type": "timeseries",
            "title": self.title,
            "description": self.description,
            "datasource": build_datasource_reference(),
            "gridPos": {"x": grid_x, "y": grid_y, "w": PANEL_WIDTH, "h": PANEL_HEIGHT},
            "fieldConfig": {"defaults": {"unit": self.unit, "min": 0}, "overrides": []},
            "targets": targets,
        })
    }
}

/// Returns a Grafana dashboard variable whose choices are the values of `label` in `series`.
fn build_label_values_variable(label: &str, series: &str) -> Value {
    json!({
        "name": label,
        "type": "query",
        "datasource": build_datasource_reference(),
        "query": format!("label_values({series}, {label})"),
        // 2 reloads the values on each change of the time range, because Pods come and go.
        "refresh": 2,
        "sort": 1,
        "multi": true,
        "includeAll": true,
        // With `.*`, the choice "All" also matches targets that lack the label.
        "allValue": ".*",
        "current": {"text": "All", "value": "$__all"},
    })
}

fn build_datasource_reference() -> Value {
    json!({"type": "prometheus", "uid": "${datasource}"})
}
