//! The rule that reports a replica which becomes ready before it has synced the master's data.

use crate::kubernetes::{json, text_at};
use crate::rules::advice::chart_fix::{ChartFix, HelmAdvice};
use crate::rules::advice::lines;
use crate::rules::advice::remedy::AdviceOption;
use crate::rules::advice::step::AdviceStep;
use crate::rules::define::info::FixSafety;
use crate::rules::define::profile::{AUDIT, Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::fix::{Fix, Severity};
use crate::rules::finding::{Finding, ViolationMessage};
use crate::rules::scene::{ProbeScript, Scene, runs_bitnami_probe_script};
use crate::workload::{ChartRelease, Container, Fact, Topology, parse_tag_version_numbers};

/// The shortest `minReadySeconds` that is taken to give a replica time to sync before a rollout continues.
const MIN_SYNC_PAUSE_SECONDS: u64 = 30;

rule! {
    /// A replica is ready before it has the master's data
    ///
    /// ## What it checks
    /// The rule reports a server that is or may become a replica, and whose readiness probe only connects or pings.
    /// These pass:
    ///
    /// - a probe that sends any other command, such as `INFO replication` or `ROLE`;
    /// - a probe that demands PONG from a server with `replica-serve-stale-data no`, in Redis 7.0 and later;
    /// - a `minReadySeconds` of 30 or more that covers a full sync at 100 MB/s.
    ///
    /// The rule skips Redis Cluster, operators' workloads, the update strategy `OnDelete`, and scripts that it can't
    /// read. The finding is info if the probe comes from a known chart.
    ///
    /// ## Why it matters
    /// A restarted replica answers PONG while it is still empty or behind. Clients read from it, and a rollout goes on to
    /// the next Pod, which may hold the last full copy.
    ///
    /// ## Fails
    /// ```yaml
    /// args: [--replicaof, cart-master, "6379"]
    /// readinessProbe:
    ///   exec: {command: [sh, -c, "redis-cli ping | grep -q PONG"]}
    ///   timeoutSeconds: 5
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// args: [--replicaof, cart-master, "6379"]
    /// readinessProbe:
    ///   exec: {command: [sh, -c, "redis-cli ping | grep -q PONG && redis-cli info replication | grep -Eq 'role:master|master_link_status:up'"]}
    ///   timeoutSeconds: 5
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// Manual fix: a probe that waits for the sync also takes all replicas out of their Service while the master is
    /// down.
    ///
    /// ## Sources
    /// Redis, "Replication". Tried on Redis 7.0 and 8.8 and on Valkey 9.1: under `replica-serve-stale-data no`, PING gets
    /// MASTERDOWN until the link is up.
    pub(crate) struct ReadinessIgnoresSync = RuleInfo {
        id: "readiness-ignores-sync",
        group: "probes",
        severity: Severity::Low,
        fix: FixSafety::Display,
        profiles: Profiles::all(AUDIT).production(WARN),
        in_values: Some(advise_chart_values),
    }
}

const CHECK_MASTER_LINK_ADVICE: &str =
    "make the readinessProbe check for `role:master` or `master_link_status:up` in `redis-cli info replication`";

impl SceneRule for ReadinessIgnoresSync {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let workload = scene.workload();
        let rolls_by_itself = scene.custom_resource_kind().is_none()
            && text_at(scene.object(), "/spec/updateStrategy/type") != "OnDelete";
        let Some(&pods) = workload.replicas.value() else { return };
        if !rolls_by_itself || !matches!(workload.topology, Topology::Replication | Topology::Sentinel) {
            return;
        }
        for server in workload.servers() {
            let follows_another = server
                .config
                .as_ref()
                .is_some_and(|config| config.replicaof_host_per_start_command().all(|host| host.is_some()));
            let may_be_replica = workload.may_start_as_or_become_replica(server) || workload.watched_by.is_some();
            let has_partner = pods > 1 || (pods == 1 && follows_another);
            if !may_be_replica || !has_partner {
                continue;
            }
            let Some(readiness) = &server.probes.readiness else { continue };
            let script = scene.parse_probe_script(server, readiness);
            let ignores_link = readiness.declared.get("httpGet").is_none() && probe_only_pings_or_connects(&script);
            if !ignores_link
                || may_fail_on_unsynced_replica(server, &script)
                || startup_probe_or_min_ready_seconds_covers_sync(scene, server)
            {
                continue;
            }
            let outcome = if workload.is_permanent_replica_of_other_workload(server) {
                "clients read an empty or old data set"
            } else {
                "a rollout may stop the last Pod that has the data"
            };
            let message = ViolationMessage::with_container_label(
                &server.name,
                format!("readinessProbe passes before a replica has synced: {outcome}"),
            );
            let mut options = vec![AdviceOption::from_decision_text(CHECK_MASTER_LINK_ADVICE)];
            // `replica-serve-stale-data no` is advised only if the resulting `MASTERDOWN` reply passes the liveness
            // probe.
            let liveness = server.probes.liveness.as_ref().filter(|probe| !runs_bitnami_probe_script(probe));
            let restarts =
                liveness.is_some_and(|probe| scene.parse_probe_script(server, probe).fails_on_ping_error("masterdown"));
            if would_fail_on_masterdown_reply(server, &script) && !restarts {
                options.push(
                    AdviceStep::set_directive("replica-serve-stale-data", "no")
                        .suggest_with_condition("a replica without its master may refuse reads")
                        .into(),
                );
            }
            let fix = Fix::manual_from_options(options);
            let is_of_chart = runs_bitnami_probe_script(readiness)
                || ChartRelease::recognise_from_workload(scene.object(), &server.name).is_some();
            let finding = Self::finding(workload, &server.name, workload.place(readiness.at.clone()), message);
            let finding = finding.with_severity(if is_of_chart { Severity::Info } else { Severity::Low }).with_fix(fix);
            let lines = lines::build_replica_readiness_probe_snippets(scene, server).unwrap_or_default();
            findings.push(
                finding
                    .with_example_lines(lines)
                    .with_risk_of_advice("replicas then leave their Services while the master is away"),
            );
        }
    }
}

fn probe_only_pings_or_connects(script: &ProbeScript) -> bool {
    // A script that never calls `redis-cli` may test a file that a sidecar writes, so it may detect the sync.
    let asks_server = script.is_empty() || !script.calls.is_empty();
    asks_server
        && script.runs_only_known_programs()
        && script.calls.iter().all(|call| call.command == "ping")
        && !["link_status", "sync_in_progress", "role"].iter().any(|word| script.contains_text_outside_echo(word))
}

/// Returns true if the probe fails, or may fail, on a replica that has no link to its master.
fn may_fail_on_unsynced_replica(server: &Container, script: &ProbeScript) -> bool {
    let refuses = match server.config.as_ref().map(|config| config.directive("replica-serve-stale-data")) {
        Some(Fact::Set(setting)) => setting.value == "no",
        Some(Fact::Unset) => false,
        Some(Fact::Unknown(_)) | None => true,
    };
    refuses && would_fail_on_masterdown_reply(server, script)
}

/// Returns true if `replica-serve-stale-data no` would make the probe fail on a replica without a link to its master.
/// Before Redis 7.0, such a replica still answers `PING`.
fn would_fail_on_masterdown_reply(server: &Container, script: &ProbeScript) -> bool {
    script.fails_on_ping_error("masterdown")
        && parse_tag_version_numbers(&server.image).next().is_none_or(|major| major >= 7)
}

/// Returns true if the `startupProbe` or `minReadySeconds` may delay a rollout until the replica has synced.
fn startup_probe_or_min_ready_seconds_covers_sync(scene: &Scene, server: &Container) -> bool {
    let pause = json::at(scene.object(), "/spec/minReadySeconds").and_then(serde_json::Value::as_u64).unwrap_or(0);
    let sync = scene
        .max_data_set_bytes(server)
        .map_or(0, |bytes| scene.estimate_load_and_save_speed(server).seconds_to_save_or_load(bytes));
    pause >= sync.max(MIN_SYNC_PAUSE_SECONDS)
        || server
            .probes
            .startup
            .as_ref()
            .is_some_and(|startup| !probe_only_pings_or_connects(&scene.parse_probe_script(server, startup)))
}

/// Returns the Helm values that keep a replica unready until it has synced, for charts with Bitnami's probe scripts.
fn advise_chart_values(chart: &ChartFix) -> Option<HelmAdvice> {
    if !chart.keys.chart.has_probe_scripts {
        return None;
    }
    // Bitnami's liveness probe accepts the reply `MASTERDOWN`, which would restart the replicas of other charts.
    if let Some(advice) =
        chart.finding.options().iter().find_map(|option| chart.translate_suggestion_to_helm_advice(option.clone()))
    {
        return Some(advice);
    }
    Some(chart.note_referring_to_key(&format!("{}customReadinessProbe", chart.keys.section.probes?)))
}

#[cfg(test)]
mod tests {
    use super::ReadinessIgnoresSync as Rule;
    use crate::rules::testing::{finds, passes};

    const PONG: &str = "redis-cli ping | grep -q PONG";

    /// Returns a StatefulSet of three Pods, of which the first is the master, with `script` as the readiness probe.
    fn master_with_two_replicas(options: &str, script: &str, set: &str) -> String {
        format!(
            "{{command: [sh, -c, 'if [ $HOSTNAME = cache-0 ]; then exec redis-server {options}; \
             else exec redis-server {options} --replicaof cache-0.cache 6379; fi'], \
             readinessProbe: {{exec: {{command: [sh, -c, '{script}']}}}}, set: {{replicas: 3, {set}}}}}"
        )
    }

    #[test]
    fn reports_a_probe_that_only_pings_or_connects() {
        finds::<Rule>(&master_with_two_replicas("", PONG, ""), "a rollout may stop the last Pod that has the data");
        finds::<Rule>("{args: [--replicaof, m, '6379'], readinessProbe: {tcpSocket: {port: 6379}}}", "clients read");
        for script in [
            "redis-cli info | grep -E \"role:master|master_link_status:up\"",
            "redis-cli role | grep connected",
            "/unseen.sh",
        ] {
            passes::<Rule>(&master_with_two_replicas("", script, ""));
        }
    }

    #[test]
    fn a_replica_that_refuses_stale_reads_fails_a_test_for_pong() {
        let strict = "--replica-serve-stale-data no";
        passes::<Rule>(&master_with_two_replicas(strict, PONG, ""));
        finds::<Rule>(&master_with_two_replicas(strict, "redis-cli ping", ""), "before a replica has synced");
        finds::<Rule>(
            &master_with_two_replicas(strict, PONG, "").replacen('{', "{image: 'redis:6.2', ", 1),
            "before a replica has synced",
        );
    }

    #[test]
    fn a_rollout_that_waits_and_servers_without_replicas_pass() {
        passes::<Rule>(&master_with_two_replicas("", PONG, "updateStrategy: {type: OnDelete}"));
        passes::<Rule>(&master_with_two_replicas("", PONG, "minReadySeconds: 60"));
        passes::<Rule>(&master_with_two_replicas("", PONG, "").replace("replicas: 3", "replicas: 1"));
        passes::<Rule>("{readinessProbe: {tcpSocket: {port: 6379}}, set: {replicas: 3}}");
        passes::<Rule>(
            "{args: [--cluster-enabled, 'yes'], readinessProbe: {tcpSocket: {port: 6379}}, set: {replicas: 6}}",
        );
    }
}
