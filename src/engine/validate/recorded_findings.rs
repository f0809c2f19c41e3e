//! Records the denied findings at each rollout of a workload that reads ConfigMaps.
//!
//! The ratchet judges the stored workload with the current ConfigMaps, so a harmful change to a ConfigMap would look
//! like an old problem. A finding is attributed to a ConfigMap only if a ConfigMap has changed since the rollout, and
//! the finding's other inputs have not.

use std::sync::Arc;

use serde_json::{Value, json};

use super::action::select_denied_findings;
use crate::engine::assess::assessor::{Assessor, OwnedValueSource};
use crate::engine::findings::evaluate::Scope;
use crate::engine::history::History;
use crate::engine::request::review::Review;
use crate::kubernetes::{Inventory as _, Kind, Lookup, ObjectRef, Search, Seen, string_in_map};
use crate::patch::ownership::{MarkedObject, Record, RolloutFindings, digest};
use crate::policy::{Policies, Policy, Target};
use crate::purpose::PURPOSE;
use crate::rules::{self, Finding, may_expose_workload_externally};
use crate::workload::{FactName, Workload};

/// The number of hex digits that are kept of the ConfigMaps' digest. So few digits can't confirm a guess at a password
/// in a ConfigMap.
const CONFIG_MAP_DIGEST_LENGTH: usize = 4;

/// Lists the denied findings of a workload at a rollout; `None` if the workload reads no ConfigMap, or a ConfigMap
/// can't be read.
pub(crate) fn list_denied_findings_for_record(
    policies: &Policies,
    review: &Review,
    patched: MarkedObject,
    model: &Arc<Workload>,
) -> Option<RolloutFindings> {
    let object = patched.object;
    let policy = policies.of(&Target::workload(model, object));
    let config_maps = digest_config_maps(review, model)?;
    let assessor = Assessor {
        policy: Some(policy),
        scope: Scope::Denying,
        owned: OwnedValueSource::ParsedEntries(patched.all_mark_entries()),
        history: History::running(),
        ..Assessor::new(policies, review.surroundings)
    };
    let findings = select_denied_findings(assessor.assess_workload(object, model));
    let denied = findings.iter().map(format_recorded_finding_id).collect();
    let services = digest_services_exposing_workload(review, object, model)
        .unwrap_or_else(|| digest_governing_service(review, model));
    Some(RolloutFindings {
        denied,
        config_maps,
        services,
        settings: digest_policy_replicas_and_purpose(policy, object, object),
    })
}

/// A change to a workload's ConfigMaps since its last rollout.
pub(super) struct ConfigMapChange {
    /// The findings that were denied at that rollout.
    denied: Vec<String>,
    are_services_unchanged: bool,
}

impl ConfigMapChange {
    /// Returns `None` if the ConfigMaps are unchanged, or if the recorded findings can't be compared with the current
    /// findings.
    pub(super) fn since_last_rollout(policies: &Policies, review: &Review) -> Option<Self> {
        let (stored, model) = review.prior_plain_workload()?;
        let recorded = Record::from_mark(&stored.mark.content)?.into_findings_if_template_unchanged(stored)?;
        let settings =
            digest_policy_replicas_and_purpose(review.policy(policies)?, stored.object, &review.request.object);
        if settings != recorded.settings || digest_config_maps(review, model)? == recorded.config_maps {
            return None;
        }
        // Services are listed only for a server without a password, so the recorded digest may cover only the governing
        // Service.
        let keeps_services = recorded.services == digest_governing_service(review, model)
            || Some(recorded.services) == digest_services_exposing_workload(review, stored.object, model);
        Some(Self { denied: recorded.denied, are_services_unchanged: keeps_services })
    }

    /// Returns true if this ConfigMap change caused a finding on the stored workload.
    pub(super) fn has_caused(&self, finding: &Finding) -> bool {
        // A custom rule may read the governing Service.
        let reads_services = rules::entry(&finding.rule).is_none_or(|entry| !entry.info.needs.is_empty());
        (self.are_services_unchanged || !reads_services) && !self.denied.contains(&format_recorded_finding_id(finding))
    }
}

/// Returns a finding's id in the record: its rule and a digest of its subject. The subject is hashed because it may be
/// text from a ConfigMap.
fn format_recorded_finding_id(finding: &Finding) -> String {
    format!("{}/{:.4}", finding.rule, digest(&json!(finding.subject)))
}

fn digest_config_maps(review: &Review, model: &Workload) -> Option<String> {
    let mut contents = Vec::new();
    for lookup in model.references.iter().filter(|lookup| lookup.kind().is_some_and(|kind| kind.name == "ConfigMap")) {
        match review.surroundings.look(lookup) {
            Seen::Found(config_maps) => {
                contents.extend(config_maps.iter().map(|config_map| digest(&config_map["data"])));
            }
            // Without its configuration, a server's findings are unknown. If the absent ConfigMap is optional, the
            // findings are still known.
            Seen::Absent if !model.unknown.iter().any(|unknown| unknown.fact == FactName::MaxmemoryBytes) => {
                contents.push(String::new());
            }
            Seen::Absent | Seen::Unknown(_) => return None,
        }
    }
    if contents.is_empty() { None } else { Some(format!("{:.CONFIG_MAP_DIGEST_LENGTH$}", digest(&json!(contents)))) }
}

/// Digests the policy, the replicas of `object_with_replicas` and the purpose of `object_with_purpose`. Each of these inputs can change the
/// findings without a rollout.
fn digest_policy_replicas_and_purpose(
    policy: &Policy,
    object_with_replicas: &Value,
    object_with_purpose: &Value,
) -> String {
    let purposes = ["/metadata/annotations", "/spec/template/metadata/annotations"]
        .map(|at| string_in_map(object_with_purpose, at, PURPOSE));
    let replicas = object_with_replicas["spec"]["replicas"].as_u64().unwrap_or(1);
    let mut inputs = Vec::from(policy.identity());
    inputs.extend([json!(replicas), json!(purposes)]);
    format!("{:.8}", digest(&Value::from(inputs)))
}

fn digest_governing_service(review: &Review, model: &Workload) -> String {
    let mut services = Vec::new();
    for lookup in model.references.iter().filter(|lookup| lookup.kind() == Some(&Kind::SERVICE)) {
        services.extend(review.surroundings.look(lookup).found().into_iter().flatten().map(|service| &service["spec"]));
    }
    format!("{:.8}", digest(&json!(services)))
}

/// Digests the governing Service and the Services that expose the workload; `None` if the Services were not listed.
fn digest_services_exposing_workload(review: &Review, object: &Value, model: &Workload) -> Option<String> {
    let ObjectRef { namespace, name, .. } = &model.object;
    let search = Search::selecting(namespace, object["spec"]["template"]["metadata"]["labels"].as_object());
    let all = Lookup::All(&Kind::SERVICE, namespace.clone());
    let listed = review.surroundings.search(&all, &search.or_pod_of(name)).listed()?;
    let exposing: Vec<&Value> = listed
        .iter()
        .filter(|service| may_expose_workload_externally(service, object))
        .map(|service| &service["spec"])
        .collect();
    Some(format!("{:.8}", digest(&json!([digest_governing_service(review, model), exposing]))))
}
