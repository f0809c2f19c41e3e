//! The rule that reports a termination grace period which ends before the server has shut down.

use crate::kubernetes::json_member;
use crate::rules::advice::step::AdviceStep;
use crate::rules::define::info::FixSafety;
use crate::rules::define::profile::{AUDIT, Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::fix::Severity;
use crate::rules::finding::gap::fraction_of;
use crate::rules::finding::{Finding, ViolationMessage};
use crate::rules::maxmemory::{disk, size};
use crate::rules::scene::Scene;
use crate::workload::{Container, Fact, Persistence};

const GRACE_PERIOD_FIELD: &str = "terminationGracePeriodSeconds";

rule! {
    /// The grace period ends before the server has stopped
    ///
    /// ## What it checks
    /// `terminationGracePeriodSeconds` (30 by default) must cover the longest `sleep` of the server's preStop hook,
    /// plus its final snapshot. Plimsoll assumes that the server writes its maxmemory at 100 MB/s, or proportionally
    /// slower under a CPU limit below one core.
    ///
    /// Only a server with save points writes a final snapshot, and `shutdown-on-sigterm nosave` turns it off.
    ///
    /// ## Why it matters
    /// At the end of the grace period the kubelet kills the container. A snapshot that is cut off is discarded, so every
    /// rollout loses the writes since the last save point. A hook that waits for a failover is cut off likewise.
    ///
    /// ## Fails
    /// ```yaml
    /// args: [--maxmemory, 6gb, --save, "900 1"]
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// args: [--maxmemory, 6gb, --save, "900 1"]
    /// pod: {terminationGracePeriodSeconds: 130}
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// No automatic fix, but `fix --suggested` can write the advice. The advice allows twice the estimated time of the
    /// save. A longer period can slow down drains.
    ///
    /// ## Sources
    /// Redis, "SHUTDOWN" and "Signal handling"; tried on Redis 7.0 and 8.8 and on Valkey 9.1. Kubernetes, "Termination of Pods".
    pub(crate) struct TerminationGraceShort = RuleInfo {
        id: "termination-grace-short",
        group: "probes",
        severity: Severity::Medium,
        fix: FixSafety::Display,
        profiles: Profiles::all(AUDIT).production(WARN),
        follows_data_size: true,
        is_about_durability: true,
    }
}

impl SceneRule for TerminationGraceShort {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let workload = scene.workload();
        let written = json_member(scene.pod_spec(), GRACE_PERIOD_FIELD).filter(|seconds| !seconds.is_null());
        let Some(grace) = written.map_or(Some(disk::DEFAULT_GRACE_SECONDS), serde_json::Value::as_u64) else { return };
        for server in workload.servers() {
            // An operator writes its own `preStop` hook, so no sleep is counted for its workloads.
            let sleep =
                if scene.custom_resource_kind().is_some() { 0 } else { scene.longest_pre_stop_sleep_seconds(server) };
            let saved = estimate_shutdown_snapshot_bytes(scene, server);
            let speed = scene.estimate_load_and_save_speed(server);
            let (save, slowed) =
                (saved.map_or(0, |bytes| speed.seconds_to_save_or_load(bytes)), speed.describe_cpu_limit());
            let needed = sleep.saturating_add(save);
            if needed <= grace {
                continue;
            }
            let fault = match saved.map(size::format_mb_rounded_up) {
                None => format!("its preStop hook sleeps for {sleep} s: it is killed before the hook ends"),
                Some(data) if sleep == 0 => {
                    format!(
                        "its final save of {data} takes about {save} s{slowed}: writes since the last snapshot are at risk"
                    )
                }
                Some(data) => format!(
                    "its preStop hook sleeps for {sleep} s and its final save of {data} takes about {save} s{slowed}: \
                     writes since the last snapshot are at risk"
                ),
            };
            let message = ViolationMessage::with_container_as_subject(
                &server.name,
                format!("gets {grace} s to stop, but {fault}"),
            );
            let fix = AdviceStep::set_workload_field(
                scene.pointer_in_pod_template("spec").key(GRACE_PERIOD_FIELD),
                sleep.saturating_add(disk::recommended_grace_period_seconds(save)),
            );
            let at = if written.is_some() {
                scene.pointer_in_pod_template("spec").key(GRACE_PERIOD_FIELD)
            } else {
                server.at.clone()
            };
            let finding = Self::finding(workload, &server.name, workload.place(at), message);
            findings.push(finding.with_gap_to_allowed_value(fraction_of(needed - grace, needed)).with_fix(fix));
        }
    }
}

/// Returns the size in bytes of the snapshot that a full server saves on SIGTERM; `None` if the server saves none, or
/// if that is unknown.
fn estimate_shutdown_snapshot_bytes(scene: &Scene, server: &Container) -> Option<u64> {
    let has_save_points = matches!(Scene::intended_persistence(server)?, Persistence::Rdb | Persistence::Both);
    let saves = has_save_points
        && match server.config.as_ref()?.directive("shutdown-on-sigterm") {
            Fact::Set(flags) => !flags.value.to_ascii_lowercase().contains("nosave"),
            Fact::Unset => true,
            Fact::Unknown(_) => false,
        };
    scene.max_data_set_bytes(server).filter(|_| saves)
}

#[cfg(test)]
mod tests {
    use super::TerminationGraceShort as Rule;
    use crate::rules::testing::{advises, finds, passes};

    #[test]
    fn only_save_points_make_a_final_save() {
        finds::<Rule>("args: [--maxmemory, 6gb, --save, '60 1']", "gets 30 s to stop, but its final save of 6144mb");
        advises::<Rule>("{args: [--save, '60 1'], resources: {limits: {memory: 8Gi}}}", "to 130");
        passes::<Rule>("args: [--maxmemory, 2gb, --save, '60 1']");
        passes::<Rule>("args: [--maxmemory, 6gb, --save, '', --appendonly, 'yes']");
        passes::<Rule>("args: [--maxmemory, 6gb, --save, '60 1', --shutdown-on-sigterm, nosave]");
        passes::<Rule>("{args: [--maxmemory, 6gb, --save, '60 1'], pod: {terminationGracePeriodSeconds: '${GRACE}'}}");
    }

    #[test]
    fn a_cpu_limit_below_one_core_slows_the_save() {
        let limited = |cpu: &str| {
            format!("{{args: [--maxmemory, 384mb, --save, '60 1'], resources: {{limits: {{cpu: {cpu}}}}}}}")
        };
        finds::<Rule>(&limited("100m"), "takes about 41 s at the CPU limit 100m");
        passes::<Rule>(&limited("500m"));
        finds::<Rule>(&limited("4").replace("384mb", "6gb"), "takes about 65 s: ");
    }

    #[test]
    fn default_save_points_matter_only_on_a_volume_that_lasts() {
        passes::<Rule>("args: [--maxmemory, 6gb]");
        finds::<Rule>(
            "{args: [--maxmemory, 6gb], volumeMounts: [{name: d, mountPath: /data}], \
             set: {volumeClaimTemplates: [{metadata: {name: d}}]}}",
            "about 65 s",
        );
    }

    #[test]
    fn adds_the_sleep_of_the_pre_stop_hook_to_the_save_time() {
        let hook =
            "lifecycle: {preStop: {exec: {command: [sh, -c, 'redis-cli -p 26379 sentinel failover m; sleep 45']}}}";
        finds::<Rule>(hook, "its preStop hook sleeps for 45 s");
        passes::<Rule>(&format!("{{{hook}, pod: {{terminationGracePeriodSeconds: 60}}}}"));
        finds::<Rule>(
            "{args: [--maxmemory, 2gb, --save, '60 1'], lifecycle: {preStop: {sleep: {seconds: 20}}}}",
            "sleeps for 20 s and its final save",
        );
    }
}
