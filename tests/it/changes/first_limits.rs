//! The first memory limit of a server whose data had no bound.

use super::{compare, edited};

const UNBOUNDED: &str = include_str!("../../data/gate/first-limit/redis.yaml");
const RULE: &str = "memory-limit-below-data";

fn with_memory(manifest: &str, size: &str) -> String {
    let resources = format!("{{requests: {{cpu: 100m, memory: {size}}}, limits: {{memory: {size}}}}}");
    edited(manifest, &[("{requests: {cpu: 100m}}", &resources)])
}

#[test]
fn a_first_limit_fails_if_it_is_small_or_below_the_old_request() {
    for size in ["128Mi", "192Mi"] {
        let compared = compare(UNBOUNDED, &with_memory(UNBOUNDED, size));
        compared.fails_for(&format!("medium {RULE}"), "is small");
        assert_eq!(compared.changes[0]["data"], "at-risk");
    }
    let requesting = edited(UNBOUNDED, &[("cpu: 100m", "cpu: 100m, memory: 1Gi")]);
    compare(&requesting, &with_memory(UNBOUNDED, "512Mi"))
        .fails_for(&format!("medium {RULE}"), "below the old request 1Gi");
    compare(&requesting, &with_memory(UNBOUNDED, "1Gi")).passes_as(&["restarted"]);
}

#[test]
fn passing_first_limit_reports_the_data_outcome_as_unknown() {
    let replica = edited(UNBOUNDED, &[(r#"--appendonly, "yes""#, r#"--replicaof, master, "6379""#)]);
    for before in [UNBOUNDED, &replica] {
        let compared = compare(before, &with_memory(before, "512Mi"));
        compared.passes_as(&["restarted"]);
        assert_eq!(compared.changes[0]["data"], "unknown");
        assert!(compared.changes[0]["dataReason"].to_string().contains("used_memory"), "{compared:#?}");
    }
}

#[test]
fn a_maxmemory_helps_only_if_it_is_deployed_before_the_limit() {
    let advised = compare(UNBOUNDED, &with_memory(UNBOUNDED, "128Mi")).advised.remove(0);
    let bounded = edited(UNBOUNDED, &[("args: [", &format!("args: [--{}, ", advised.replace(' ', ", ")))]);
    let limited = with_memory(&bounded, "128Mi");
    assert!(compare(UNBOUNDED, &limited).has(RULE));
    compare(UNBOUNDED, &bounded).passes_as(&["restarted"]);
    let compared = compare(&bounded, &limited);
    compared.passes_as(&["restarted"]);
    assert_eq!(compared.changes[0]["data"], "unknown");
}

#[test]
fn a_server_that_starts_empty_may_get_any_first_limit() {
    let empty = edited(UNBOUNDED, &[(r#"--appendonly, "yes""#, r#"--save, """#)]);
    compare(&empty, &with_memory(&empty, "128Mi")).passes_as(&["restarted"]);
}
