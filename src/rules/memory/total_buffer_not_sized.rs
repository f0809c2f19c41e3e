//! The rule for a server whose clients' buffers can together outgrow its memory limit.

use crate::redis::MAXMEMORY_CLIENTS;
use crate::rules::define::info::{FixSafety, SettingGroup, Stage};
use crate::rules::define::profile::{OFF, Profiles};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::fix::Severity;
use crate::rules::finding::{Finding, ViolationMessage};
use crate::rules::maxmemory::limit::Sizing;
use crate::rules::maxmemory::resilient::{OutputBufferClass, has_spare_memory_for_output_buffers};
use crate::rules::maxmemory::size;
use crate::rules::scene::Scene;
use crate::workload::Container;

rule! {
    /// The total of the clients' buffers is not sized to the memory limit
    ///
    /// ## What it checks
    /// The rule reports a server that does not set `maxmemory-clients`, if its image is known to accept that directive. That is
    /// Valkey, or Redis 7 or 8 with the version in its tag. Nothing is reported where there is no fix.
    ///
    /// The rule is on under `derive: resilient`, which the profiles `bounded` and `resilient` use. It is new in 0.12, so under a
    /// pin of 0.11 it only warns.
    ///
    /// ## Why it matters
    /// Nothing limits the replies that a server holds for ordinary clients. Fifty clients that each request 1 MB in a pipeline
    /// can get a full server with 64Mi OOM-killed.
    ///
    /// The limit has a cost: once all buffers together reach it, the server disconnects the clients with the largest ones, even if
    /// it holds little data. A single request or reply above the limit always fails. Replicas are exempt.
    ///
    /// ## Fails
    /// ```yaml
    /// args: [--maxmemory, 32mb]
    /// resources: {requests: {memory: 64Mi}, limits: {memory: 64Mi}}
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// args: [--maxmemory, 32mb, --maxmemory-clients, 20mb]
    /// resources: {requests: {memory: 64Mi}, limits: {memory: 64Mi}}
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// The fix sets what the memory limit leaves beside 12Mi for the server itself and the largest data set of `derive: resilient`,
    /// which is that of a server that never forks. The value follows the memory limit. The fix is safe for a new workload, and under
    /// `derive: resilient` also at a rollout. Nothing is written for a larger maxmemory, where ordinary loads would reach the value.
    /// Nor is it if you allow a subscriber more than the value, and the memory limit holds that.
    ///
    /// Redis 6 and KeyDB don't start with the directive. So the webhook takes its value out when the image changes to one that is not
    /// known to accept it, and never writes it into a ConfigMap. Remove a value that `plimsoll fix` wrote before you make such a change.
    /// To keep the buffers unlimited, set `maxmemory-clients 0`.
    ///
    /// ## Sources
    /// redis.conf, "maxmemory-clients".
    pub(crate) struct TotalBufferNotSized = RuleInfo {
        id: "total-buffer-not-sized",
        group: "memory",
        severity: Severity::Info,
        fix: FixSafety::SafeOnCreate,
        profiles: Profiles::all(OFF),
        since: (0, 12),
        stage: Some(Stage::Maxmemory),
        adds_directive: Some(MAXMEMORY_CLIENTS),
        reported_with: Some(size::MAXMEMORY),
        settings: Some(SettingGroup::MaxmemoryDirective),
        follows_resources: true,
    }
}

impl SceneRule for TotalBufferNotSized {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        // `derive: headroom` has left room for the clients' buffers as they are.
        if scene.context().derivation.headroom().is_some() {
            return;
        }
        let workload = scene.workload();
        for server in workload.servers().filter(|server| has_spare_memory_for_output_buffers(server)) {
            let Some(fix) = scene.propose_buffer_size_from_memory_limit(server, OutputBufferClass::Total) else {
                continue;
            };
            if would_cut_owners_subscriber_buffer(scene, server) {
                continue;
            }
            let limit = server.memory.limit_text().unwrap_or_default();
            let message = ViolationMessage::with_container_label(
                &server.name,
                format!("its clients' buffers can outgrow the limit {limit}"),
            );
            findings
                .push(Self::finding(workload, &server.name, workload.place(server.at.clone()), message).with_fix(fix));
        }
    }
}

fn would_cut_owners_subscriber_buffer(scene: &Scene, server: &Container) -> bool {
    let maxmemory = server.config.as_ref().and_then(|config| config.maxmemory.value());
    let Some((maxmemory, limit)) = maxmemory.zip(server.memory.limit_bytes()) else { return false };
    let sizing = Sizing::for_server(scene.context().derivation, scene.workload(), server);
    sizing.holds_subscriber_above_total(maxmemory.value, limit)
}

#[cfg(test)]
mod tests {
    use super::TotalBufferNotSized as Rule;
    use crate::rules::testing::{fixes, passes};

    fn server_yaml(image: &str, args: &str) -> String {
        format!("{{image: '{image}', args: [{args}], resources: {{limits: {{memory: 256Mi}}}}}}")
    }

    #[test]
    fn sets_the_total_only_if_maxmemory_leaves_memory_for_it() {
        let bounded = server_yaml("redis:7.4", "--maxmemory, 116mb, --maxmemory-clients, 92mb");
        fixes::<Rule>(&server_yaml("redis:7.4", "--maxmemory, 116mb"), &bounded);
        for args in ["--maxmemory, 192mb", "--maxmemory, '0'", "--hz, '10'"] {
            passes::<Rule>(&server_yaml("redis:7.4", args));
        }
    }

    #[test]
    fn keeps_the_value_of_the_owner() {
        for own in ["'0'", "5%", "1gb", "'${CLIENTS}'"] {
            passes::<Rule>(&server_yaml("redis:7.4", &format!("--maxmemory, 116mb, --maxmemory-clients, {own}")));
        }
    }

    #[test]
    fn passes_an_image_that_may_refuse_the_directive() {
        for image in ["redis:6.2.14", "redis:latest", "eqalpha/keydb:x86_64_v6.3.4"] {
            passes::<Rule>(&server_yaml(image, "--maxmemory, 116mb"));
        }
    }
}
