//! The rule for a server that exceeds its memory limit with one slow client, or with a snapshot under its write load.

use super::maxmemory_missing::MaxmemoryMissing;
use crate::rules::advice::chart_fix::ChartTopic;
use crate::rules::define::harm::Harm;
use crate::rules::define::info::FixSafety;
use crate::rules::define::profile::{AUDIT, Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::Finding;
use crate::rules::finding::fix::Severity;
use crate::rules::maxmemory::weak_points::ServerAtMaxmemory;
use crate::rules::scene::Scene;

rule! {
    /// One slow reader or a snapshot can get a full server killed
    ///
    /// ## What it checks
    /// The rule reports a server if the memory between its maxmemory and its limit is too small for one of these:
    ///
    /// - the output buffer of a stalled replica: its hard limit, 256mb by default;
    /// - that of a slow subscriber: its hard limit, 32mb by default, and a quarter more;
    /// - the replies to many pipelines: 26 MiB, or `maxmemory-clients`;
    /// - a snapshot at the policy's `spec.maxmemory.writesPerSecond`, or at the rate that `--live` measures.
    ///
    /// The finding names the weakest point, and mentions the others. A new server without maxmemory is checked with the one that
    /// it would get. If the limit is too low for a load that your policy describes, `fork-headroom-thin` is reported instead.
    ///
    /// In files and audits, a master's replicas in other workloads count too. The webhook does not see those when it checks the
    /// master, so it warns when the replicas' workload is applied.
    ///
    /// ## Why it matters
    /// maxmemory does not stop these buffers from growing, and their default limits are the same however little memory the
    /// container has. The server is killed (OOMKilled) before it disconnects the reader.
    ///
    /// A server that passes can still be killed, because the rule does not count fragmentation. In a test that replaced half of
    /// the keys with larger values, every server with a maxmemory of 75% of its limit was killed. Those at 60% survived.
    ///
    /// ## Fails
    /// ```yaml
    /// args: [--maxmemory, 96mb, --save, ""]
    /// resources: {requests: {memory: 128Mi}, limits: {memory: 128Mi}}
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// args: [--maxmemory, 96mb, --save, "", --client-output-buffer-limit, pubsub 12mb 3mb 60]
    /// resources: {requests: {memory: 128Mi}, limits: {memory: 128Mi}}
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// No automatic fix, but `fix --suggested` can write the advice.
    /// With a lower buffer limit, the reader is disconnected and the server survives. But a replica's full sync starts again and
    /// again if the writes during it overflow the buffer. For a busy master, raise the memory limit instead.
    ///
    /// ## Sources
    /// Runs of Redis 7.0, 8.8 and Valkey 9.1 in memory cgroups of 64Mi to 512Mi. Redis, "Client handling".
    pub(crate) struct BurstExceedsHeadroom = RuleInfo {
        id: "burst-exceeds-headroom",
        group: "memory",
        severity: Severity::Low,
        fix: FixSafety::Display,
        profiles: Profiles::all(AUDIT).production(WARN),
        harm: Some(Harm::OomKill),
        chart_topic: Some(ChartTopic::Resources),
        follows_resources: true,
        replaces: &[MaxmemoryMissing::INFO.id],
    }
}

impl SceneRule for BurstExceedsHeadroom {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let workload = scene.workload();
        for server in workload.servers() {
            let Some(full) =
                ServerAtMaxmemory::for_container(scene, server).filter(|full| !full.is_limit_too_low_for_policy_load())
            else {
                continue;
            };
            let at = server.memory.limit_written().map_or(&server.at, |limit| &limit.at);
            findings.extend(full.report_worst_oom_scenario(|message| {
                Self::finding(workload, &server.name, workload.place(at.clone()), message)
            }));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::BurstExceedsHeadroom as Rule;
    use crate::rules::testing::{advises, finds, passes};

    fn server_yaml(limit: &str, args: &str) -> String {
        format!("{{args: [{args}], resources: {{limits: {{memory: {limit}}}}}}}")
    }

    #[test]
    fn names_the_weakest_point_and_mentions_the_others() {
        let tiny = server_yaml("64Mi", "--cluster-enabled, 'yes'");
        finds::<Rule>(
            &tiny,
            "a stalled replica can kill it (buffer 256mb, maxmemory 48mb leaves 16Mi), as can a slow subscriber or many pipelines",
        );
        advises::<Rule>(&tiny, "38mb");
        advises::<Rule>(&tiny, "or raise the limit to 1024Mi");
        advises::<Rule>(
            &server_yaml("128Mi", "--maxmemory, 96mb, --save, ''"),
            "pubsub 12mb 3mb 60`, or raise the limit to 150Mi",
        );
    }

    #[test]
    fn a_buffer_limit_applies_only_to_its_client_class() {
        let bounded = |limit: &str, bounds: &str| server_yaml(limit, &format!("--cluster-enabled, 'yes', {bounds}"));
        let flag = "--client-output-buffer-limit";
        passes::<Rule>(&bounded("128Mi", &format!("{flag}, 'slave 21mb 0 0', {flag}, 'pubsub 12mb 0 0'")));
        passes::<Rule>(&bounded("64Mi", &format!("{flag}, 'replica 10mb 0 0', --maxmemory-clients, 6mb")));
        passes::<Rule>(&server_yaml("64Mi", "--maxmemory, 48mb, --maxmemory-clients, '10%'"));
        finds::<Rule>(&bounded("128Mi", &format!("{flag}, 'replica 21mb 0 0'")), "a slow subscriber can kill");
        finds::<Rule>(&bounded("128Mi", "--maxmemory-clients, 6mb"), "a stalled replica can kill");
        finds::<Rule>(&server_yaml("64Mi", &format!("{flag}, 'pubsub 6mb 0 0'")), "many pipelines can kill");
        finds::<Rule>(&server_yaml("8Gi", &format!("{flag}, 'pubsub 0 0 0'")), "(no bound,");
        passes::<Rule>(&server_yaml("128Mi", &format!("{flag}, 'pubsub ${{BOUND}} 0 0'")));
    }

    #[test]
    fn passes_a_large_server_at_the_default_ratio() {
        passes::<Rule>(&server_yaml("256Mi", "--appendonly, 'yes'"));
        passes::<Rule>(&server_yaml("2Gi", "--cluster-enabled, 'yes'"));
    }

    #[test]
    fn reports_a_measured_write_rate_above_the_safe_rate() {
        let running = |changes: u32| {
            let info = format!("{{rdb_changes_since_last_save: {changes}, uptime_in_seconds: 100}}");
            format!("{}\n---\n{{live: cache-0, info: {info}}}", server_yaml("1Gi", "--maxmemory, 768mb"))
        };
        passes::<Rule>(&running(390_000));
        finds::<Rule>(
            &running(600_000),
            "a save risks an OOM kill above about 4000 writes/s, so the measured rate can kill it",
        );
    }
}
