//! The rule for a server whose subscriber output buffer is too large for its small memory limit.

use crate::redis::SUBSCRIBER_BUFFER;
use crate::rules::define::info::{FixSafety, SettingGroup, Stage};
use crate::rules::define::profile::{MUTATE_OR_WARN, Profiles};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::fix::Severity;
use crate::rules::finding::{Finding, ViolationMessage};
use crate::rules::maxmemory::resilient::{DEFAULT_SUBSCRIBER_BYTES, OutputBufferClass};
use crate::rules::maxmemory::size;
use crate::rules::scene::Scene;

rule! {
    /// A subscriber's output buffer is not sized to a small memory limit
    ///
    /// ## What it checks
    /// The rule reports a new server with a memory limit below 320Mi that does not set `client-output-buffer-limit pubsub`. Nothing
    /// is reported where there is no fix.
    ///
    /// The rule is on under the profiles `bounded` and `resilient`. Another policy turns it on by naming it, or
    /// with `derive: resilient` or `derive: headroom`.
    ///
    /// ## Why it matters
    /// A subscriber that stops reading may take 32mb by default. That is all that a maxmemory of 96mb leaves of 128Mi, and
    /// evicting keys does not save the server.
    ///
    /// The limit has a cost: a subscriber that falls further behind is disconnected and loses messages, even on an empty server.
    ///
    /// A related setting is left to you: `activedefrag yes` helps against fragmentation only with a low
    /// `active-defrag-ignore-bytes`, and a server that is built without Redis' own jemalloc refuses to start with it.
    ///
    /// ## Fails
    /// ```yaml
    /// args: [--maxmemory, 96mb]
    /// resources: {requests: {memory: 128Mi}, limits: {memory: 128Mi}}
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// args: [--maxmemory, 96mb, --client-output-buffer-limit, pubsub, 12mb, 3mb, "60"]
    /// resources: {requests: {memory: 128Mi}, limits: {memory: 128Mi}}
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// The fix sets the hard limit to a tenth of the memory limit, and the soft limit to a quarter of that. Both follow the memory
    /// limit. A subscriber that falls further behind, or gets a larger message, is disconnected.
    ///
    /// This is safe for a new workload. A running server gets the limits only under `derive: resilient`, at the first rollout at
    /// which its maxmemory leaves room for a replica's buffer too.
    ///
    /// ## Sources
    /// redis.conf, "client-output-buffer-limit"; Redis documentation, "Redis client handling".
    pub(crate) struct SubscriberBufferNotSized = RuleInfo {
        id: "subscriber-buffer-not-sized",
        group: "memory",
        severity: Severity::Info,
        fix: FixSafety::SafeOnCreate,
        profiles: Profiles::all(MUTATE_OR_WARN),
        stage: Some(Stage::Maxmemory),
        adds_directive: Some(SUBSCRIBER_BUFFER),
        reported_with: Some(size::MAXMEMORY),
        settings: Some(SettingGroup::MaxmemoryDirective),
        follows_resources: true,
        is_opt_in: true,
    }
}

impl SceneRule for SubscriberBufferNotSized {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let workload = scene.workload();
        for server in workload.servers() {
            let Some(fix) = scene.propose_buffer_size_from_memory_limit(server, OutputBufferClass::Subscriber) else {
                continue;
            };
            let message = ViolationMessage::with_container_label(
                &server.name,
                format!(
                    "one slow subscriber may take {} of the limit {}",
                    size::format_redis_size(DEFAULT_SUBSCRIBER_BYTES),
                    server.memory.limit_text().unwrap_or_default()
                ),
            );
            findings
                .push(Self::finding(workload, &server.name, workload.place(server.at.clone()), message).with_fix(fix));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::SubscriberBufferNotSized as Rule;
    use crate::rules::testing::{finds, fixes, passes};

    fn server_yaml(args: &str, limit: &str) -> String {
        format!("{{args: [--hz, '10'{args}], resources: {{limits: {{memory: {limit}}}}}}}")
    }

    #[test]
    fn lowers_the_buffer_only_under_a_small_memory_limit() {
        fixes::<Rule>(
            &server_yaml("", "64Mi"),
            &server_yaml(", --client-output-buffer-limit, pubsub, 6mb, 1536kb, '60'", "64Mi"),
        );
        passes::<Rule>(&server_yaml("", "320Mi"));
        passes::<Rule>(&server_yaml("", "16Mi"));
        passes::<Rule>("{}");
    }

    #[test]
    fn only_a_pubsub_buffer_limit_satisfies_the_rule() {
        let with = |limits: &str| server_yaml(&format!(", --client-output-buffer-limit, '{limits}'"), "64Mi");
        passes::<Rule>(&with("normal 0 0 0 PubSub 0 0 0"));
        passes::<Rule>(&with("${LIMITS}"));
        passes::<Rule>(&with("pubsub ${HARD} 0 0"));
        finds::<Rule>(&with("replica 1mb 0 0"), "may take 32mb of the limit 64Mi");
    }
}
