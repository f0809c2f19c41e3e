//! The rule for an eviction policy that does not suit the server's purpose.

use schemars::JsonSchema;
use serde::Deserialize;

use crate::purpose::KnownPurpose;
use crate::rules::advice::remedy::AdviceOption;
use crate::rules::advice::step::AdviceStep;
use crate::rules::define::info::FixSafety;
use crate::rules::define::profile::{AUDIT, DENY, ProfileAction, Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::cost::{EvictableKeys, FixSideEffect, MAXMEMORY_POLICY};
use crate::rules::finding::fix::{Fix, Severity};
use crate::rules::finding::remark::ViolationRemark;
use crate::rules::finding::{Finding, ViolationMessage};
use crate::rules::scene::Scene;
use crate::workload::{Persistence, Topology};

/// The parameters, as a `RedisPolicy` writes them.
#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct MaxmemoryPolicyUnfit {
    /// The purpose of the servers: `cache` or `store`. Unset by default.
    purpose: Option<DefaultPurpose>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum DefaultPurpose {
    Cache,
    Store,
}

rule! {
    /// The eviction policy does not fit the server's purpose
    ///
    /// ## What it checks
    /// The rule compares the server's `maxmemory-policy` with its purpose:
    ///
    /// - For a cache, `noeviction` is medium and `volatile-*` is info.
    /// - For a store with persistence, `allkeys-*` is info.
    /// - Without a purpose, `noeviction` is info on a standalone server whose persistence is turned off.
    ///
    /// Replicas that nothing promotes ignore the eviction policy, and are not checked.
    ///
    /// ## Why it matters
    /// A full cache under `noeviction` refuses every write until keys expire. Under `volatile-*` it does so once only keys
    /// without a TTL are left. A store under `allkeys-*` silently drops keys that somebody took care to persist.
    ///
    /// ## Fails
    /// ```yaml
    /// args: [--save, "", --maxmemory, 768mb, --maxmemory-policy, noeviction]
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// args: [--save, "", --maxmemory, 768mb, --maxmemory-policy, allkeys-lru]
    /// ```
    ///
    /// ## Parameters
    /// `purpose`: `cache` or `store`, for servers that declare no purpose. The profile `cache` sets `cache`, and the
    /// profiles `bounded`, `resilient` and `production` set `store`. A server that is known to be a queue or store is checked
    /// by `eviction-drops-data` instead.
    ///
    /// ## Fix safety
    /// No automatic fix, but `fix --suggested` can write the advice.
    /// Only the application knows whether a key may be lost.
    ///
    /// ## Sources
    /// Redis, "Key eviction".
    MaxmemoryPolicyUnfit = RuleInfo {
        id: "maxmemory-policy-unfit",
        group: "memory",
        severity: Severity::Medium,
        fix: FixSafety::Display,
        profiles: Profiles::all(AUDIT)
            .production(WARN.params(&[("purpose", "store")]))
            .cache(DENY.by_severity(&[(Severity::Info, ProfileAction::Audit)]).params(&[("purpose", "cache")])),
    }
}

impl SceneRule for MaxmemoryPolicyUnfit {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let workload = scene.workload();
        let known = scene.purpose();
        let purpose = match known.filter(|known| known.is_declared()) {
            Some(declared) if declared.is_queue_or_store() => Some(DefaultPurpose::Store),
            Some(_) => Some(DefaultPurpose::Cache),
            None => self.purpose,
        };
        for server in workload.servers().filter(|server| !workload.is_permanent_replica_of_other_workload(server)) {
            let Some(config) = &server.config else { continue };
            let Some(policy) = config.maxmemory_policy.value() else { continue };
            let persists =
                Scene::intended_persistence(server).is_some_and(|persistence| persistence != Persistence::None);
            let keeps_nothing =
                config.persistence.value() == Some(&Persistence::None) && workload.topology == Topology::Standalone;
            let (severity, fault, fix) = match (purpose, policy.value.split('-').next().unwrap_or_default()) {
                (Some(DefaultPurpose::Cache), "noeviction") => (
                    Severity::Medium,
                    "noeviction on a cache: once it is full, every write is refused",
                    suggest_allkeys_lru(),
                ),
                (Some(DefaultPurpose::Cache), "volatile") => (
                    Severity::Info,
                    "volatile-* on a cache: keys without a TTL are never evicted, and once they fill it, writes are refused",
                    AdviceStep::set_directive(MAXMEMORY_POLICY, "allkeys-lru")
                        .suggest_with_condition("some keys have no TTL")
                        .into(),
                ),
                (Some(DefaultPurpose::Store), "allkeys") if persists => (
                    Severity::Info,
                    "allkeys-* on a server that persists its data: once it is full, any key may be dropped",
                    AdviceStep::set_directive(MAXMEMORY_POLICY, "noeviction")
                        .suggest_with_condition("it is no cache")
                        .into(),
                ),
                (None, "noeviction") if keeps_nothing => (
                    Severity::Info,
                    "noeviction on a server without persistence: once it is full, every write is refused",
                    AdviceStep::set_directive(MAXMEMORY_POLICY, "allkeys-lru")
                        .suggest_with_condition("it is a cache")
                        .into(),
                ),
                _ => continue,
            };
            let message = ViolationMessage::with_container_label(&server.name, format!("maxmemory-policy {fault}"));
            let finding = Self::finding(workload, &server.name, policy.origin.clone(), message);
            let finding = finding.with_severity(severity);
            findings.push(match known {
                // An inferred purpose does not lift a denial, but advising eviction could make a queue lose jobs.
                Some(inferred) if inferred.is_queue_or_store() && purpose == Some(DefaultPurpose::Cache) => {
                    finding.with_fix(advise_declaring_purpose(inferred))
                }
                Some(known) if purpose != Some(DefaultPurpose::Cache) => finding
                    .with_fix(fix)
                    .waived_if(known.is_queue_or_store() || known.is_cache_by_declaration_or_labels()),
                _ => finding.with_fix(fix),
            });
        }
    }
}

fn suggest_allkeys_lru() -> Fix {
    Fix::from(AdviceStep::set_directive(MAXMEMORY_POLICY, "allkeys-lru"))
        .with_remark(ViolationRemark::Cost(FixSideEffect::Evicts(EvictableKeys::All)))
        .with_remark(ViolationRemark::Caveat("a queue needs another profile, or an exception".to_owned()))
}

fn advise_declaring_purpose(inferred: &KnownPurpose) -> Fix {
    let declare = AdviceStep::Purpose(inferred.value).suggest_with_note(format!("it is a {inferred}"));
    Fix::manual_from_options(vec![declare.into(), AdviceOption::from_decision_text("use another profile")])
}

#[cfg(test)]
mod tests {
    use super::DefaultPurpose::{Cache, Store};
    use super::*;
    use crate::rules::testing::Fixture;

    #[test]
    fn the_severity_depends_on_the_purpose() {
        for (purpose, args, expected) in [
            (Some(Cache), "noeviction", Some(Severity::Medium)),
            (Some(Cache), "volatile-ttl", Some(Severity::Info)),
            (Some(Cache), "allkeys-lfu", None),
            (Some(Cache), "noeviction, --replicaof, m, '6379'", None),
            (Some(Store), "allkeys-lru, --appendonly, 'yes'", Some(Severity::Info)),
            (Some(Store), "allkeys-lru, --save, ''", None),
            (Some(Store), "noeviction, --appendonly, 'yes'", None),
            (Some(Store), "volatile-lru, --appendonly, 'yes'", None),
            (None, "noeviction, --save, ''", Some(Severity::Info)),
            (None, "noeviction", None),
            (None, "allkeys-lru, --appendonly, 'yes'", None),
        ] {
            let findings = Fixture::new(&format!("args: [--maxmemory-policy, {args}]"))
                .findings_of_scene_rule(MaxmemoryPolicyUnfit { purpose });
            assert_eq!(findings.first().map(|finding| finding.severity), expected, "{purpose:?} {args}");
        }
    }

    #[test]
    fn a_missing_policy_has_its_own_rule() {
        assert_eq!(Fixture::new("{}").findings_of_scene_rule(MaxmemoryPolicyUnfit { purpose: Some(Cache) }), []);
    }
}
