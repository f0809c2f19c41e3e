//! Servers that run with the start value of their Pod.

use serde_json::json;

use super::{MIB, plan, server, stateful_set_with, with_sample};
use crate::adopt::server::QueriedServer;

#[test]
fn a_pod_is_replaced_only_while_it_runs_with_a_start_value_that_its_successor_would_not_get() {
    // The limit gives 96mb.
    for (own, start, running, next) in [
        ("50mb", 110, 110, Some(96)),
        ("100mb", 110, 110, Some(100)),
        ("50mb", 110, 50, None),
        ("50mb", 96, 96, None),
        ("110mb", 110, 110, None),
    ] {
        let queried = with_sample(server(0, 1), |sample| sample.maxmemory = running * MIB);
        let queried = QueriedServer { start_maxmemory: Some(start * MIB), ..queried };
        let entry = plan(stateful_set_with("args", json!(["--maxmemory", own])), vec![queried]);
        assert_eq!(entry.subject.find_lower_start_value(&entry.servers[0]).map(|bytes| bytes / MIB), next);
        assert_eq!(entry.subject.list_pods_without_start_value(&entry.servers).is_empty(), next.is_none());
    }
}
