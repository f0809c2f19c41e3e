//! A finding says what happens, where, and what to do. The rest is shown on request.

use crate::support::command::Answer;
use crate::support::repository::{REDIS, Repository, answer};

const DETAILS: [&str; 3] = ["webhook: fixes", "^^^", "needs no room for snapshots"];
const COST: &str = "(its maxmemory-policy then evicts any key: queues can lose jobs)";

fn unbounded() -> Repository {
    let manifest =
        REDIS.replace(", --maxmemory, 192mb", "").replace("requests: {memory: 256Mi}", "requests: {memory: 128Mi}");
    Repository::new(&[("redis.yaml", &manifest)])
}

fn shell(repository: &Repository, command: &str) -> Answer {
    let command = command.replacen("plimsoll", env!("CARGO_BIN_EXE_plimsoll"), 1);
    answer(repository.command("/bin/sh").args(["-c", &command]))
}

#[test]
fn brief_finding_shows_rule_location_effect_and_fix() {
    let out = unbounded().check("redis.yaml -n shop").out;
    let expected = "\
Deployment shop/cache
  high    maxmemory-missing  redis.yaml:10:11
          container redis runs a Redis server without maxmemory; it can be OOMKilled as its data grows
          to fix it: if it is deployed, first move its data to a volume (docs/moving-data.md), or accept the loss of its keys; then add `--maxmemory 152mb` to args (its maxmemory-policy then evicts any key: queues can lose jobs)
  high    memory-request-below-limit  redis.yaml:14:42
          container redis: memory request 128Mi is below the limit 256Mi; a full node can evict its Pod
          to fix it: if it is deployed, first move its data to a volume (docs/moving-data.md), or accept the loss of its keys; then raise the request to the limit (128Mi more to schedule)
";
    assert!(out.starts_with(expected) && !out.contains("webhook"), "{out}");
}

#[test]
fn large_request_increase_is_labelled_unsafe() {
    let master = REDIS.replace("limits: {memory: 256Mi}", "limits: {memory: 4Gi}").replace("cache", "cart-master");
    let replica = master.replace("master", "replica").replace("4Gi", "2Gi");
    let out = Repository::new(&[("master.yaml", &master), ("replica.yaml", &replica)]).check(".").out;
    assert_eq!(out.matches("fix (unsafe): raise the request").count(), 2, "{out}");
}

#[test]
fn details_are_shown_on_request() {
    let repository = unbounded();
    for (options, expected) in
        [("", [false; 3]), ("--all", [false; 3]), ("--fail-on deny", [true, false, false]), ("--details", [true; 3])]
    {
        let out = repository.check(&format!(". {options}")).out;
        assert_eq!(DETAILS.map(|detail| out.contains(detail)), expected, "{options}: {out}");
    }
}

#[test]
fn non_text_formats_keep_the_detailed_messages() {
    let repository = unbounded();
    for format in ["json", "sarif", "csv", "junit", "github"] {
        let out = repository.check(&format!(". -o {format}")).out;
        assert!(
            out.contains("needs no room for snapshots") && !out.contains("; it can be OOMKilled"),
            "{format}: {out}"
        );
    }
}

#[test]
fn request_above_the_limit_is_reported_as_refused_by_kubernetes() {
    let manifest = REDIS.replace("requests: {memory: 256Mi}", "requests: {memory: 1Gi}");
    let out = Repository::new(&[("redis.yaml", &manifest)]).check(".").out;
    assert!(out.contains("which Kubernetes refuses\n"), "{out}");
}

#[test]
fn brief_audit_does_not_label_a_first_maxmemory_safe() {
    let repository = unbounded();
    let out = shell(&repository, "plimsoll audit --from-dump redis.yaml").out;
    assert!(out.contains("maxmemory-missing  /spec/template/spec/containers/0\n"), "{out}");
    assert!(out.contains(&format!("to fix it: add `--maxmemory 152mb` to args {COST} (restarts its Pods)\n")), "{out}");
    let out = shell(&repository, "plimsoll audit --from-dump redis.yaml --details").out;
    assert!(out.contains("webhook: fixes on create"), "{out}");
}

#[test]
fn suggested_fix_command_resolves_the_findings() {
    let repository = unbounded();
    let options = "--exclude 'old *' --no-render --profile resilient";
    let check = format!("plimsoll check --all {options} --threshold=high .");
    let fix = format!("plimsoll fix . {options}");
    let out = shell(&repository, &check).out;
    assert!(out.contains(&format!("`{fix} --diff` shows what it can repair")), "{out}");
    assert_eq!(shell(&repository, &format!("{fix} --new")).code, 0);
    let out = shell(&repository, &check).out;
    assert!(!out.contains("fix (safe)") && !out.contains("maxmemory-missing"), "{out}");
}

#[test]
fn brief_output_names_the_chart_and_redacts_set_values() {
    let template = REDIS.replace(", --maxmemory, 192mb", "");
    let files = [("Chart.yaml", "apiVersion: v2\nname: cache\nversion: 1.0.0\n"), ("templates/redis.yaml", &template)];
    let Some(repository) = Repository::with_tools("brief::chart", &files) else { return };
    let out = repository.check(". --set password=hunter2").out;
    assert!(out.lines().next().unwrap().contains("Chart.yaml"), "{out}");
    assert!(out.contains("`plimsoll fix . --set password=VALUE`") && !out.contains("hunter2"), "{out}");
}

#[test]
fn replica_with_the_same_finding_gets_a_one_line_fix() {
    let master = REDIS.replace(", --maxmemory, 192mb", "").replace("cache", "cart-master");
    let replica = master.replace("master", "replica").replace("256Mi", "512Mi");
    let out = Repository::new(&[("master.yaml", &master), ("replica.yaml", &replica)]).check(".").out;
    assert!(
        out.lines().any(|line| {
            line.contains("replica.yaml:10:11; to fix it: ")
                && line.ends_with(&format!("`--maxmemory 238mb` to args {COST}"))
        }),
        "{out}"
    );
}
