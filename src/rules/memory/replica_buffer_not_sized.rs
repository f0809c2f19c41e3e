//! The rule for a server whose replica output buffer is not sized to its memory limit.

use crate::redis::REPLICA_BUFFER;
use crate::rules::define::info::{FixSafety, SettingGroup, Stage};
use crate::rules::define::profile::{OFF, Profiles};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::cost::FixSideEffect;
use crate::rules::finding::fix::Severity;
use crate::rules::finding::remark::ViolationRemark;
use crate::rules::finding::{Finding, ViolationMessage};
use crate::rules::maxmemory::headroom::{Demand, Writes};
use crate::rules::maxmemory::resilient::{OutputBufferClass, has_spare_memory_for_output_buffers};
use crate::rules::maxmemory::size;
use crate::rules::maxmemory::weak_points::ServerAtMaxmemory;
use crate::rules::scene::Scene;
use crate::workload::{Container, Topology};

rule! {
    /// A replica's output buffer is not sized to the memory limit
    ///
    /// ## What it checks
    /// The rule reports a server that does not set `client-output-buffer-limit replica`, if its maxmemory leaves room for that
    /// buffer. A server without replicas counts too, since one may attach later. Nothing is reported where there is no fix.
    ///
    /// The rule is on under `derive: resilient`, which the profiles `bounded` and `resilient` use. Under `derive: headroom`, it
    /// applies only if the default buffer does not fit the memory limit.
    ///
    /// ## Why it matters
    /// The buffer for a replica that stalls is outside maxmemory, and may take 256mb by default. Under a smaller memory limit
    /// the master is killed before it drops the replica. Under a large one, the default aborts a sync that would have fitted.
    ///
    /// The limit has a cost: a sync whose writes overflow the buffer starts over, and may never finish. The fix estimates that write
    /// rate from the time to save and load a full data set under the CPU limit.
    ///
    /// ## Fails
    /// ```yaml
    /// args: [--maxmemory, 116mb]
    /// resources: {requests: {memory: 256Mi}, limits: {memory: 256Mi}}
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// args: [--maxmemory, 116mb, --client-output-buffer-limit, replica, 64mb, "0", "0"]
    /// resources: {requests: {memory: 256Mi}, limits: {memory: 256Mi}}
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// The fix sets the hard limit to a quarter of the memory limit, with no soft limit, and updates it when the memory limit
    /// changes. A replica that falls further behind has to sync again. The fix is safe for a new workload, and
    /// under `derive: resilient` also at a rollout.
    ///
    /// A smaller buffer would do more harm than the default, since each new sync forks. So nothing is written if maxmemory is
    /// above about 60% of the limit, which is what `derive: resilient` gives a server that never forks.
    ///
    /// ## Sources
    /// redis.conf, "client-output-buffer-limit"; Redis documentation, "Redis client handling".
    pub(crate) struct ReplicaBufferNotSized = RuleInfo {
        id: "replica-buffer-not-sized",
        group: "memory",
        severity: Severity::Info,
        fix: FixSafety::SafeOnCreate,
        profiles: Profiles::all(OFF),
        stage: Some(Stage::Maxmemory),
        adds_directive: Some(REPLICA_BUFFER),
        reported_with: Some(size::MAXMEMORY),
        settings: Some(SettingGroup::MaxmemoryDirective),
        follows_resources: true,
    }
}

impl SceneRule for ReplicaBufferNotSized {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let workload = scene.workload();
        for server in workload
            .servers()
            .filter(|server| has_spare_memory_for_output_buffers(server) && needs_replica_buffer_limit(scene, server))
        {
            let Some(mut fix) = scene.propose_buffer_size_from_memory_limit(server, OutputBufferClass::Replica) else {
                continue;
            };
            if let Some(cost) = estimate_write_rate_that_restarts_sync(scene, server) {
                fix = fix.with_remark(ViolationRemark::Cost(cost));
            }
            let message = ViolationMessage::with_container_label(
                &server.name,
                format!(
                    "a replica's buffer is not sized to the limit {}",
                    server.memory.limit_text().unwrap_or_default()
                ),
            );
            findings
                .push(Self::finding(workload, &server.name, workload.place(server.at.clone()), message).with_fix(fix));
        }
    }
}

/// Estimates the write rate that fills the replica buffer during a full sync, while the master saves a full data set
/// and the replica loads it.
fn estimate_write_rate_that_restarts_sync(scene: &Scene, server: &Container) -> Option<FixSideEffect> {
    if scene.workload().topology == Topology::Standalone && !scene.has_replicas_now_or_after_failover() {
        return None;
    }
    let buffer = OutputBufferClass::Replica.share_of_limit(server.memory.limit_bytes()?);
    let maxmemory = server.config.as_ref()?.maxmemory.value()?.value;
    let speed = Demand::of(scene.workload(), server, Writes::ASSUMED).save_load_speed();
    let seconds = speed.seconds_to_save_or_load(maxmemory).max(1).saturating_mul(2);
    Some(FixSideEffect::RestartsSync { bytes_per_second: buffer / seconds, speed })
}

/// Returns true if the server needs a limit on its replica buffer. Under `derive: headroom`, the default stays if it
/// fits the memory limit, or if the new buffer limit would be no lower.
fn needs_replica_buffer_limit(scene: &Scene, server: &Container) -> bool {
    scene.context().derivation.headroom().is_none()
        || ServerAtMaxmemory::for_container(scene, server).is_some_and(|full| {
            let is_lower = OutputBufferClass::Replica.share_of_limit(full.limit)
                < full.demand.output_buffer_limits().replica_buffer_bytes();
            is_lower && full.demand.feeds_replicas() && full.lacks_memory_to_fork()
        })
}

#[cfg(test)]
mod tests {
    use super::ReplicaBufferNotSized as Rule;
    use crate::rules::testing::{fixes, passes};

    fn server_yaml(args: &str) -> String {
        format!("{{args: [{args}], resources: {{limits: {{memory: 256Mi}}}}}}")
    }

    #[test]
    fn sets_the_buffer_only_if_maxmemory_leaves_memory_for_it() {
        let bounded = "--maxmemory, 116mb, --client-output-buffer-limit, replica, 64mb, '0', '0'";
        fixes::<Rule>(&server_yaml("--maxmemory, 116mb"), &server_yaml(bounded));
        for args in ["--maxmemory, 192mb", "--maxmemory, '0'", "--hz, '10'"] {
            passes::<Rule>(&server_yaml(args));
        }
    }

    #[test]
    fn keeps_a_buffer_limit_that_the_user_set() {
        passes::<Rule>(&server_yaml("--maxmemory, 116mb, --client-output-buffer-limit, 'slave 0 0 0'"));
    }
}
