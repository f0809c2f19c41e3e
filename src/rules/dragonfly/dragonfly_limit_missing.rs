//! A Dragonfly without a memory limit.

use crate::rules::advice::step::AdviceStep;
use crate::rules::define::harm::Harm;
use crate::rules::define::info::FixSafety;
use crate::rules::define::profile::{DENY, Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::fix::Severity;
use crate::rules::finding::{Finding, ViolationMessage};
use crate::rules::maxmemory::size;
use crate::rules::scene::{DragonflyServer, Scene, Tristate};

rule! {
    /// Dragonfly has no memory limit
    ///
    /// ## What it checks
    /// The rule reports a Dragonfly that has no memory limit from its container, its Pod or a LimitRange.
    ///
    /// ## Why it matters
    /// Dragonfly derives its maxmemory from the limit. Without one it takes 80% of the memory that its node has free at the
    /// start, which other Pods count on too. Even with `--maxmemory`, nothing limits its buffers.
    ///
    /// ## Fails
    /// ```yaml
    /// name: dragonfly
    /// image: ghcr.io/dragonflydb/dragonfly:v1.40.1
    /// args: [--proactor_threads=2]
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// name: dragonfly
    /// image: ghcr.io/dragonflydb/dragonfly:v1.40.1
    /// args: [--proactor_threads=2]
    /// resources: {limits: {memory: 1Gi}}
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// No automatic fix, but `fix --suggested` can write the advice.
    /// A first limit lowers the derived maxmemory, and Dragonfly exits if that is too small for its threads.
    ///
    /// ## Sources
    /// Read in dragonflydb/dragonfly f8eca6d, `src/server/dfly_main.cc`.
    pub(crate) struct DragonflyLimitMissing = RuleInfo {
        id: "dragonfly-limit-missing",
        group: "dragonfly",
        severity: Severity::High,
        fix: FixSafety::Display,
        profiles: Profiles::all(WARN).production(DENY),
        harm: Some(Harm::OomKill),
        is_essential: true,
    }
}

impl SceneRule for DragonflyLimitMissing {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let workload = scene.workload();
        for server in scene.list_dragonfly_servers() {
            let (name, memory) = (&server.container.name, &server.container.memory);
            let is_unknown = memory.malformed_limit().is_some()
                || memory.default_unseen.is_some()
                || workload.pod_memory.malformed.iter().any(|malformed| malformed.is_limit);
            if memory.most_bytes().is_some_and(|limit| limit > 0) || is_unknown {
                continue;
            }
            let effect = match server.has_nonempty_flag("maxmemory") {
                Tristate::No => ", so Dragonfly may take 80% of the node's free memory",
                Tristate::Yes | Tristate::Unknown => "",
            };
            let advice = match server.effective_maxmemory() {
                Some(maxmemory) => server.build_manual_advice(vec![AdviceStep::Memory(size::format_mi_rounded_up(DragonflyServer::memory_limit_for_maxmemory(maxmemory.bytes))).into()]),
                None => server.build_manual_fix(&format!(
                    "set {0}.requests.memory and {0}.limits.memory to the data set and a quarter more, and at least 320Mi for \
                     each thread (`--proactor_threads` in {1})",
                    server.keys.resources, server.keys.args )),
            };
            let at = workload.place(server.container.at.key("resources"));
            let finding = Self::finding(
                workload,
                name,
                at,
                ViolationMessage::with_container_as_subject(name, format!("has no memory limit{effect}")),
            );
            findings.push(finding.with_fix(advice).with_gap_to_allowed_value(1.0));
        }
    }
}
