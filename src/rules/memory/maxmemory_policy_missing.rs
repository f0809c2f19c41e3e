//! The rule for a Redis server without `maxmemory-policy`.

use schemars::JsonSchema;
use serde::Deserialize;

use super::maxmemory_missing::MaxmemoryMissing;
use crate::purpose::KnownPurpose;
use crate::rules::advice::chart_fix::ChartTopic;
use crate::rules::advice::step::AdviceStep;
use crate::rules::define::context::Context;
use crate::rules::define::info::{FixSafety, SettingGroup, Stage};
use crate::rules::define::profile::{AUDIT, MUTATE_OR_WARN, Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::ModelRule;
use crate::rules::define::same_cause::SameCause;
use crate::rules::finding::cost::FixSideEffect;
use crate::rules::finding::fix::{Fix, Severity};
use crate::rules::finding::{Finding, ViolationMessage};
use crate::rules::maxmemory::size;
use crate::rules::scene::Scene;
use crate::workload::{Container, Persistence, Workload};

const DIRECTIVE: &str = "maxmemory-policy";

/// The parameters, as a `RedisPolicy` writes them.
#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub(crate) struct MaxmemoryPolicyMissing {
    /// What a server gets that has no policy, such as `allkeys-lru`. Unset by default: then the fix is manual.
    default: Option<EvictionPolicy>,
}

/// What every server of the versions in use takes.
#[derive(Debug, Clone, Copy, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
enum EvictionPolicy {
    Noeviction,
    AllkeysLru,
    AllkeysLfu,
    AllkeysRandom,
    VolatileLru,
    VolatileLfu,
    VolatileRandom,
    VolatileTtl,
}

impl EvictionPolicy {
    fn name(self) -> &'static str {
        match self {
            Self::Noeviction => "noeviction",
            Self::AllkeysLru => "allkeys-lru",
            Self::AllkeysLfu => "allkeys-lfu",
            Self::AllkeysRandom => "allkeys-random",
            Self::VolatileLru => "volatile-lru",
            Self::VolatileLfu => "volatile-lfu",
            Self::VolatileRandom => "volatile-random",
            Self::VolatileTtl => "volatile-ttl",
        }
    }
}

rule! {
    /// A Redis server has no maxmemory-policy
    ///
    /// ## What it checks
    /// The rule reports a server that sets no `maxmemory-policy` in its arguments, its environment, redis.conf and its includes,
    /// or a chart's start script.
    ///
    /// A server's purpose takes precedence over the parameter `default`. A queue or store needs no eviction policy, and a cache
    /// is reported by `cache-never-evicts` instead.
    ///
    /// ## Why it matters
    /// By default, Redis refuses every write with an OOM error once it reaches maxmemory (`noeviction`). That is right for data
    /// that must not lose a key, but it is an outage for a cache.
    ///
    /// A full queue stops its workers too, because taking a job is a write. Raise maxmemory for a while, until they have drained it.
    ///
    /// ## Fails
    /// ```yaml
    /// args: [--maxmemory, 768mb]
    /// resources: {requests: {memory: 1Gi}, limits: {memory: 1Gi}}
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// args: [--maxmemory, 768mb, --maxmemory-policy, allkeys-lru]
    /// resources: {requests: {memory: 1Gi}, limits: {memory: 1Gi}}
    /// ```
    ///
    /// ## Parameters
    /// `default`: the eviction policy for a server that has none. The profile `cache` sets it to `allkeys-lru`. Without it the fix
    /// is manual, and you get a warning when Plimsoll adds a maxmemory to such a server.
    ///
    /// ## Fix safety
    /// With `default`, the fix writes the directive where it takes effect. This is safe for a new workload, and unsafe for a
    /// running server, which may start to lose keys. An `allkeys` policy evicts whole lists and streams, so a queue loses jobs
    /// without an error. Set `noeviction` for a queue.
    ///
    /// ## Sources
    /// redis.conf, "maxmemory-policy"; Redis documentation, "Key eviction".
    MaxmemoryPolicyMissing = RuleInfo {
        id: "maxmemory-policy-missing",
        group: "memory",
        severity: Severity::Medium,
        fix: FixSafety::SafeOnCreate,
        profiles: Profiles::all(AUDIT)
            .production(WARN)
            .cache(MUTATE_OR_WARN.params(&[("default", "allkeys-lru")])),
        stage: Some(Stage::Maxmemory),
        adds_directive: Some(DIRECTIVE),
        // Report this when a maxmemory is added: from then on a full server refuses writes instead of being OOMKilled.
        reported_with: Some(size::MAXMEMORY),
        settings: Some(SettingGroup::MaxmemoryDirective),
        same_cause: Some(SameCause::After(MaxmemoryMissing::INFO.id)),
        chart_topic: Some(ChartTopic::Directive(DIRECTIVE)),
    }
}

impl ModelRule for MaxmemoryPolicyMissing {
    fn check_scene(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let mut violations = Vec::new();
        self.check(scene.context(), &mut violations, scene.workload());
        for violation in violations {
            let server = scene.workload().servers().find(|server| server.name == violation.subject);
            findings.push(match server.zip(scene.purpose()) {
                Some((server, purpose)) => self.adjust_fix_to_purpose(violation, scene, server, purpose),
                None => violation,
            });
        }
    }

    fn check(&self, context: &Context, findings: &mut Vec<Finding>, workload: &Workload) {
        for server in workload.servers() {
            let Some(config) = &server.config else { continue };
            if !config.directive(DIRECTIVE).is_unset() {
                continue; // The directive is set, or it is unknown and the engine reports the missing input.
            }
            let fix = match self.default {
                Some(policy) => {
                    Fix::for_setting_directive(context, server, DIRECTIVE, policy.name().into(), Vec::new())
                }
                None => suggest_eviction_policies(server),
            };
            let message = ViolationMessage::with_container_label(
                &server.name,
                format!("no maxmemory-policy is set: {}", FixSideEffect::RefusesWrites { may_be_cache: true }),
            );
            let place = workload.place(server.at.clone());
            findings.push(Self::finding(workload, &server.name, place, message).with_fix(fix));
        }
    }
}

impl MaxmemoryPolicyMissing {
    /// Adjusts the violation's fix to the server's purpose, which takes precedence over the rule's parameter `default`.
    fn adjust_fix_to_purpose(
        &self,
        mut violation: Finding,
        scene: &Scene,
        server: &Container,
        purpose: &KnownPurpose,
    ) -> Finding {
        if !purpose.is_queue_or_store() && !purpose.is_cache_by_declaration_or_labels() {
            return violation;
        }
        let fitting = purpose.value.recommended_eviction_policy();
        violation.remarks.clear();
        let Some(default) = self.default else {
            return violation.with_fix(AdviceStep::set_directive(DIRECTIVE, fitting)).waived_if(true);
        };
        let default_fits = matches!(default, EvictionPolicy::Noeviction) == purpose.is_queue_or_store();
        if default_fits && purpose.eviction_risk.is_none() {
            return violation.with_fix(scene.advise_eviction_policy(server, default.name()));
        }
        if purpose.is_declared() {
            return violation.with_fix(scene.advise_eviction_policy(server, fitting)).waived_if(true);
        }
        // The webhook may lack the evidence from which the purpose was inferred, and would then write the default
        // policy.
        let reason = format!(
            "the webhook may otherwise give {} {}",
            purpose.describe_as_purpose_with_evidence(),
            default.name()
        );
        violation
            .with_fix(AdviceStep::Purpose(purpose.value).suggest_with_note(reason))
            .depending_on_purpose(purpose)
            .waived_if(purpose.is_cache_by_declaration_or_labels())
    }
}

/// Suggests `allkeys-lru` and `noeviction`. The latter comes first for a server with persistence, whose keys most
/// likely must not be evicted.
fn suggest_eviction_policies(server: &Container) -> Fix {
    let evict = AdviceStep::set_directive(DIRECTIVE, "allkeys-lru").suggest_with_condition("it is a cache").into();
    let keep = AdviceStep::set_directive(DIRECTIVE, "noeviction");
    Fix::manual_from_options(match Scene::intended_persistence(server) {
        Some(Persistence::None) | None => vec![evict, keep.suggest_with_condition("not").into()],
        Some(_) => vec![keep.into(), evict],
    })
}

#[cfg(test)]
mod tests {
    use crate::rules::memory::maxmemory_policy_missing::MaxmemoryPolicyMissing;
    use crate::rules::testing::{passes, shows};

    #[test]
    fn the_fix_is_manual_without_a_default() {
        shows::<MaxmemoryPolicyMissing>("{args: [--maxmemory, 768mb]}");
        shows::<MaxmemoryPolicyMissing>("{}");
    }

    #[test]
    fn passes_any_policy_that_the_user_set() {
        passes::<MaxmemoryPolicyMissing>("{args: [--maxmemory-policy, noeviction]}");
        passes::<MaxmemoryPolicyMissing>("{args: [--MAXMEMORY-POLICY, volatile-ttl]}");
    }

    #[test]
    fn passes_an_unreadable_configuration() {
        passes::<MaxmemoryPolicyMissing>("{args: [/conf/redis.conf], volumeMounts: [{name: conf, mountPath: /conf}]}");
    }
}
