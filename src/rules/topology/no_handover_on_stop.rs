//! Reports a master under Sentinel whose Pod stops without first starting a failover to a replica.

use crate::kubernetes::json;
use crate::rules::advice::chart_fix::ChartTopic;
use crate::rules::advice::lines;
use crate::rules::advice::step::AdviceStep;
use crate::rules::define::info::FixSafety;
use crate::rules::define::profile::{AUDIT, Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::fix::{Fix, Severity};
use crate::rules::finding::{Finding, ViolationMessage};
use crate::rules::scene::{CommandScope, Scene};
use crate::workload::{ChartRelease, Topology};

rule! {
    /// The master does not hand over before it stops
    ///
    /// ## What it checks
    /// If Sentinels watch a server, one of the containers in its Pod must have a preStop hook that starts a failover.
    /// The grace period must be at least 5 seconds, and at least as long as the hook's longest `sleep`.
    ///
    /// A hook that can't be read passes, and so do the workloads of an operator. If a `sleep` in the server's own hook
    /// is too long, `termination-grace-short` reports it. The finding is info if a known chart has no value for a hook.
    ///
    /// ## Why it matters
    /// Without a handover every rollout and every drain is a failure of the master: writes fail for
    /// `down-after-milliseconds`, 30 seconds by default, before the Sentinels even begin.
    ///
    /// ## Fails
    /// ```yaml
    /// set: {replicas: 3}
    /// pod:
    ///   containers:
    ///     - {name: redis, image: "redis:7.4", args: [--appendonly, "yes"]}
    ///     - name: sentinel
    ///       image: redis:7.4
    ///       command: [sh, -c]
    ///       args:
    ///         - |
    ///           echo 'sentinel monitor main 10.0.0.7 6379 2' > /tmp/s.conf
    ///           exec redis-sentinel /tmp/s.conf
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// set: {replicas: 3}
    /// pod:
    ///   containers:
    ///     - name: redis
    ///       image: redis:7.4
    ///       args: [--appendonly, "yes"]
    ///       lifecycle:
    ///         preStop:
    ///           exec:
    ///             command:
    ///               - sh
    ///               - -c
    ///               - |
    ///                 redis-cli role | head -n 1 | grep -qx master || exit 0
    ///                 redis-cli client pause 30000 write | grep -q OK || exit 0
    ///                 ask() { redis-cli -h 127.0.0.1 -p 26379 sentinel "$1" main; }
    ///                 old=$(ask get-master-addr-by-name)
    ///                 sleep 1
    ///                 for second in $(seq 20); do
    ///                   if [ -z "$started" ]; then started=$(ask failover | grep OK); fi
    ///                   if [ -z "$started" ] && [ $second -ge 10 ]; then exit 0; fi
    ///                   new=$(ask get-master-addr-by-name)
    ///                   if [ -n "$new" ] && [ "$new" != "$old" ]; then break; fi
    ///                   sleep 1
    ///                 done
    ///                 sleep 3
    ///     - name: sentinel
    ///       image: redis:7.4
    ///       command: [sh, -c]
    ///       args:
    ///         - |
    ///           echo 'sentinel monitor main 10.0.0.7 6379 2' > /tmp/s.conf
    ///           exec redis-sentinel /tmp/s.conf
    ///       lifecycle: {preStop: {exec: {command: [sh, -c, "while redis-cli ping; do sleep 1; done"]}}}
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// Manual fix: `fix --suggested --details` prints the hook for your ports and names. The handover has three
    /// requirements:
    ///
    /// - The hook must pause writes first, which needs Redis 6.2.
    /// - The Service must have `publishNotReadyAddresses`. Otherwise a stopping Pod leaves DNS, the Sentinels can't
    ///   demote it, and the writes that it still accepts are lost.
    /// - The server's start script must ask the Sentinels who the master is.
    ///
    /// ## Sources
    /// Redis, "High availability with Redis Sentinel", `SENTINEL FAILOVER`; Kubernetes, "Container Lifecycle Hooks".
    pub(crate) struct NoHandoverOnStop = RuleInfo {
        id: "no-handover-on-stop",
        group: "topology",
        severity: Severity::Low,
        fix: FixSafety::Display,
        profiles: Profiles::all(AUDIT).production(WARN),
        chart_topic: Some(ChartTopic::Hook),
    }
}

/// The duration of a forced Sentinel failover in seconds, including the Sentinels' own delays.
const FAILOVER_SECONDS: u64 = 5;
const DEFAULT_GRACE_SECONDS: u64 = 30;

impl SceneRule for NoHandoverOnStop {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let workload = scene.workload();
        let Some(server) = workload.servers().next() else { return };
        if workload.topology != Topology::Sentinel
            || scene.custom_resource_kind().is_some()
            || !scene.has_replicas_now_or_after_failover()
        {
            return;
        }
        let hooks = scene.script_text(CommandScope::Stop);
        let finding = if hooks.contains_phrase("failover") {
            let grace_seconds =
                scene.pod_spec()["terminationGracePeriodSeconds"].as_u64().unwrap_or(DEFAULT_GRACE_SECONDS);
            let failover_seconds = hooks.list_numbers_after_word("sleep").fold(FAILOVER_SECONDS, u64::max);
            if grace_seconds >= failover_seconds || scene.longest_pre_stop_sleep_seconds(server) > grace_seconds {
                return;
            }
            let message = format!(
                "the grace period of {grace_seconds} s ends before the preStop failover, which takes {failover_seconds} s"
            );
            let at = workload.place(scene.pointer_in_pod_template("spec/terminationGracePeriodSeconds"));
            let fix =
                AdviceStep::set_workload_field(at.at.clone(), failover_seconds.saturating_add(DEFAULT_GRACE_SECONDS));
            Self::finding(workload, &server.name, at, message).with_fix(fix)
        } else if hooks.is_complete && !may_fail_over_by_http_hook_or_signal_trap(scene) {
            let message = ViolationMessage::with_container_label(
                &server.name,
                "the master stops without a failover, so writes fail at each rollout until the Sentinels notice",
            );
            let mut fix = "add a preStop hook that pauses the master with `CLIENT PAUSE MILLISECONDS WRITE`, \
                           runs SENTINEL FAILOVER, and waits for the new master"
                .to_owned();
            if scene.governing_service_hiding_terminating_pods().is_some() {
                fix.push_str("; set publishNotReadyAddresses in the governing Service");
            }
            let at = workload.place(server.at.join("lifecycle"));
            let lines = lines::build_pre_stop_failover_snippets(scene, server).unwrap_or_default();
            let lacks_hooks = ChartRelease::recognise_from_workload(scene.object(), &server.name)
                .is_some_and(|release| release.chart.lacks_hooks);
            let severity = if lacks_hooks { Severity::Info } else { Severity::Low };
            Self::finding(workload, &server.name, at, message)
                .with_severity(severity)
                .with_fix(Fix::display(&fix))
                .with_example_lines(lines)
        } else {
            return;
        };
        findings.push(finding);
    }
}

/// Returns true if the Pod has an `httpGet` preStop hook, which may call an agent that fails over, or a script that
/// traps a signal and runs `SENTINEL FAILOVER`.
fn may_fail_over_by_http_hook_or_signal_trap(scene: &Scene) -> bool {
    let scripts = scene.script_text(CommandScope::All);
    scene.all_containers().any(|container| json::at(container, "/lifecycle/preStop/httpGet").is_some())
        || (scripts.contains_phrase("trap ") && scripts.contains_phrase("sentinel failover"))
}

#[cfg(test)]
mod tests {
    use super::NoHandoverOnStop;
    use crate::rules::testing::replication_fixtures::{
        add_container_fields, master_or_replica_container_yaml, sentinel_container_yaml, sentinel_workload_yaml,
        stateful_set_yaml, three_servers_with_sentinels_yaml,
    };
    use crate::rules::testing::{finds, passes};

    fn with_pre_stop_hook(hook: &str) -> String {
        let server =
            add_container_fields(&master_or_replica_container_yaml("", ""), &format!("lifecycle: {{preStop: {hook}}}"));
        stateful_set_yaml("cart", 3, &[server, sentinel_container_yaml("cart-0.cart", "")])
    }

    const FAILOVER: &str = "{exec: {command: [sh, -c, 'redis-cli -p 26379 SENTINEL FAILOVER main; sleep 20']}}";

    #[test]
    fn a_hook_counts_if_it_may_fail_over() {
        finds::<NoHandoverOnStop>(&three_servers_with_sentinels_yaml("", ""), "stops without a failover");
        finds::<NoHandoverOnStop>(
            &with_pre_stop_hook("{exec: {command: [/bin/sh, -c, 'sleep 5; redis-cli save']}}"),
            "without a failover",
        );
        finds::<NoHandoverOnStop>(&with_pre_stop_hook("{sleep: {seconds: 5}}"), "without a failover");
        for hook in [FAILOVER, "{exec: {command: [sh, /hooks/stop.sh]}}", "{httpGet: {port: 8080}}"] {
            passes::<NoHandoverOnStop>(&with_pre_stop_hook(hook));
        }
    }

    #[test]
    fn requires_a_grace_period_as_long_as_the_hook() {
        let grace = "terminationGracePeriodSeconds: 10, containers:";
        passes::<NoHandoverOnStop>(&with_pre_stop_hook(FAILOVER).replace("containers:", grace));
        let sentinel = add_container_fields(
            &sentinel_container_yaml("cart-0.cart", ""),
            &format!("lifecycle: {{preStop: {FAILOVER}}}"),
        );
        let short = stateful_set_yaml("cart", 3, &[master_or_replica_container_yaml("", ""), sentinel])
            .replace("containers:", grace);
        finds::<NoHandoverOnStop>(&short, "of 10 s ends before the preStop failover, which takes 20 s");
    }

    #[test]
    fn only_a_master_with_sentinels_and_replicas_can_hand_over() {
        passes::<NoHandoverOnStop>(&stateful_set_yaml("cart", 3, &[master_or_replica_container_yaml("", "")]));
        passes::<NoHandoverOnStop>(&sentinel_workload_yaml(""));
        finds::<NoHandoverOnStop>(
            &(stateful_set_yaml("cart", 3, &[master_or_replica_container_yaml("", "")]) + &sentinel_workload_yaml("")),
            "without a failover",
        );
    }
}
