//! The rule for a maxmemory that leaves most of the memory limit unused.

use crate::rules::advice::step::AdviceStep;
use crate::rules::define::info::FixSafety;
use crate::rules::define::profile::{AUDIT, Profiles};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::fix::{Fix, Severity};
use crate::rules::finding::gap::fraction_of;
use crate::rules::finding::{Finding, ViolationMessage};
use crate::rules::maxmemory::headroom::{Demand, Writes};
use crate::rules::maxmemory::limit::{Need, Sizing};
use crate::rules::maxmemory::size;
use crate::rules::scene::Scene;
use crate::workload::Storage;

/// A write load so heavy that a fork copies the whole data set.
const HEAVIEST_WRITE_LOAD: Writes = Writes { per_second: u32::MAX, snapshot_seconds: 1 };

rule! {
    /// maxmemory leaves most of the memory limit unused
    ///
    /// ## What it checks
    /// The rule reports a maxmemory that is below 40% of the memory limit, and below what the policy would set. A server passes
    /// if a snapshot that copies everything and a slow replica would together bring it above 90% of the limit, if its own
    /// output buffers need that limit, or if the limit is the default that Plimsoll itself gives.
    ///
    /// ## Why it matters
    /// Redis evicts keys or refuses writes at maxmemory, while the node keeps memory reserved that is never used. Often the
    /// limit was raised and maxmemory was forgotten.
    ///
    /// ## Fails
    /// ```yaml
    /// args: [--maxmemory, 256mb]
    /// resources: {requests: {memory: 4Gi}, limits: {memory: 4Gi}}
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// args: [--maxmemory, 3gb]
    /// resources: {requests: {memory: 4Gi}, limits: {memory: 4Gi}}
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// No automatic fix, but `fix --suggested` can write the advice.
    /// Choose between more data and a lower limit.
    ///
    /// ## Sources
    /// The model of memory that `plimsoll size` uses, measured with redis-server 7.0.
    pub(crate) struct MaxmemoryFarBelowLimit = RuleInfo {
        id: "maxmemory-far-below-limit",
        group: "memory",
        severity: Severity::Info,
        fix: FixSafety::Display,
        profiles: Profiles::all(AUDIT),
        is_always_listed: true,
    }
}

impl SceneRule for MaxmemoryFarBelowLimit {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let (workload, derivation) = (scene.workload(), scene.context().derivation);
        for server in workload.servers() {
            let setting = server.config.as_ref().and_then(|config| config.maxmemory.value());
            let Some((setting, limit)) = setting.zip(server.memory.limit_bytes()) else { continue };
            let maxmemory = setting.value;
            // Files on a memory-backed volume also count against the memory limit, so such a server is skipped.
            if maxmemory == 0
                || maxmemory >= limit / 5 * 2
                || scene.default_memory_limit() == Some(limit)
                || server.storage.as_ref().is_some_and(Storage::is_in_memory)
            {
                continue;
            }
            let derived = derivation.maxmemory_for(workload, server, limit).filter(|derived| maxmemory < *derived);
            let Some((derived, heaviest)) = derived.zip(scene.estimate_memory_overhead(server, HEAVIEST_WRITE_LOAD))
            else {
                continue;
            };
            if heaviest.peak(maxmemory) > limit / 10 * 9 {
                continue;
            }
            let message = ViolationMessage::with_container_label(
                &server.name,
                format!(
                    "maxmemory {} is {}% of the memory limit {}: much of the limit is never used",
                    size::format_maxmemory_as_configured(server, maxmemory),
                    u128::from(maxmemory) * 100 / u128::from(limit),
                    server.memory.limit_text().unwrap_or_default()
                ),
            );
            let demand = Demand::of(workload, server, scene.expected_writes().unwrap_or(Writes::ASSUMED));
            let higher_maxmemory = size::format_redis_size(derived.min(demand.maxmemory(limit, derivation.ratio)));
            let lower_limit = Sizing::for_server(derivation, workload, server)
                .with_peak(demand.with_safety_margin().peak(maxmemory))
                .limit(Need::Maxmemory(maxmemory), 0);
            if lower_limit >= limit {
                continue;
            }
            let fix = Fix::manual_from_options(vec![
                AdviceStep::set_directive(size::MAXMEMORY, higher_maxmemory).into(),
                AdviceStep::Memory(size::format_quantity(lower_limit)).into(),
            ]);
            let finding = Self::finding(workload, &server.name, setting.origin.clone(), message);
            findings.push(finding.with_gap_to_allowed_value(fraction_of(derived - maxmemory, derived)).with_fix(fix));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::MaxmemoryFarBelowLimit as Rule;
    use crate::rules::testing::{advises, finds, passes};

    fn server_yaml(args: &str) -> String {
        format!("{{args: [{args}], resources: {{limits: {{memory: 1Gi}}}}}}")
    }

    #[test]
    fn reports_a_maxmemory_below_40_percent_of_the_limit() {
        finds::<Rule>(&server_yaml("--maxmemory, 256mb"), "maxmemory 256mb is 25% of the memory limit 1Gi");
        advises::<Rule>(
            &server_yaml("--maxmemory, 256mb"),
            "set `maxmemory 768mb`, or set resources.requests.memory and resources.limits.memory to 342Mi",
        );
        passes::<Rule>(&server_yaml("--maxmemory, 410mb"));
        passes::<Rule>(&server_yaml("--maxmemory, '0'"));
        passes::<Rule>("args: [--maxmemory, 1mb]");
    }

    #[test]
    fn passes_if_a_fork_and_a_replica_may_need_the_memory() {
        finds::<Rule>(&server_yaml("--maxmemory, 400mb, --save, ''"), "39%");
        passes::<Rule>(&server_yaml("--maxmemory, 400mb, --replicaof, m, '6379'"));
    }
}
