//! Determines which look-ups a webhook's active rules need. An object that can't affect the answer is never fetched.

use super::copy_origin::is_pod_restored_from_backup;
use super::kind::RequestKind;
use crate::engine::verdict::{Hook, Operation, Request};
use crate::kubernetes::{Kind, KindRole, Lookup};
use crate::patch;
use crate::patch::ownership::MarkedObject;
use crate::policy::{Action, Mode, Policies, Policy, Replaces, custom_rules};
use crate::rules::{Door, FixSafety, SettingGroup};
use crate::workload;

/// The objects that a policy's active rules need, in addition to the workload and its configuration.
#[derive(Default)]
#[expect(clippy::struct_excessive_bools, reason = "independent needs")]
pub(crate) struct LookupNeeds {
    /// The names of the Kubernetes kinds that the rules read.
    kinds: Vec<&'static str>,
    /// True if custom rules are active. They may read everything in the model.
    custom_rules: bool,
    /// True if the answer depends on whether Pods of the workload are already running.
    pub(crate) pods: bool,
    /// True if the answer depends on whether the workload's claims may contain data.
    pub(crate) claims: bool,
    /// True if the answer depends on which Services expose a server that has no password.
    pub(crate) services: bool,
}

impl LookupNeeds {
    /// Returns the needs of `hook` under `policy`, for the workload under review or for a related workload.
    pub(crate) fn for_hook(
        hook: Hook,
        policies: &Policies,
        policy: &Policy,
        request: &Request,
        received: MarkedObject,
    ) -> Self {
        match hook {
            Hook::Mutate => Self::for_mutation(policy, received),
            Hook::Validate => {
                let mut needs = Self::for_validation(policy, policies.effective_mode_of_policy(policy));
                // Argo Rollouts are not looked up for an update: Argo itself scales down the Deployment whose template
                // a Rollout takes over.
                if request.operation == Operation::Create {
                    needs.kinds.push(Kind::ROLLOUT.name);
                }
                needs
            }
        }
    }

    /// Returns the needs of the fixes that a mutation may apply, and of the rules that may deny.
    fn for_mutation(policy: &Policy, received: MarkedObject) -> Self {
        let mut needs = Self::default();
        for setting in policy.list_rules_that_mutate_workloads() {
            // No fix may restart Pods that are already running.
            needs.pods = true;
            needs.claims |= setting.info.fix == FixSafety::SafeOnCreate;
            needs.kinds.extend(setting.info.needs);
        }
        // The entries of a received mark are trusted only on a new workload, so old claims must be ruled out.
        needs.claims = needs.claims || !received.mark.owned.entries.is_empty();
        // A mutation records the denied findings in the mark, and gives no warnings if a denial follows.
        for setting in policy.list_rules_active_at(Door::Admission) {
            if setting.denies_findings_of_some_severity() {
                needs.kinds.extend(setting.info.needs);
                needs.services |= setting.info.lists_services;
            }
        }
        needs.custom_rules = policy.custom.iter().any(|rule| rule.action() == Action::Deny);
        needs
    }

    /// Returns the needs of a validation. Running Pods affect denials, and data in claims is needed to explain why a
    /// fix was withheld.
    fn for_validation(policy: &Policy, mode: Mode) -> Self {
        let claims = mode == Mode::Enforce && has_fixes_safe_only_on_create(policy);
        let mut needs = Self { pods: claims, claims, ..Self::default() };
        for setting in policy.list_rules_active_at(Door::Admission) {
            if setting.actions_match_for_any_severity(|response| response.action != Action::Off) {
                needs.kinds.extend(setting.info.needs);
                needs.services |= setting.info.lists_services;
            }
            needs.pods |= setting.actions_match_for_any_severity(|response| match response.action {
                Action::Mutate => response.otherwise == Action::Deny,
                action => action == Action::Deny,
            });
        }
        needs.custom_rules = policy.custom.iter().any(|rule| rule.action() != Action::Off);
        needs.pods |= policy.custom.iter().any(|rule| rule.action() == Action::Deny);
        needs.pods |= policy.replaces == Replaces::Deny;
        needs.pods &= mode.cap() == Action::Deny;
        needs
    }

    /// Returns a list look-up for each kind of neighbouring object that the active rules declare.
    pub(crate) fn list_lookups_for_kinds_read_by_rules(&self, namespace: &str) -> impl Iterator<Item = Lookup> {
        let neighbours = Kind::all().iter().filter(|kind| kind.listed && kind.role == KindRole::Neighbour);
        neighbours.filter(|kind| self.kinds.contains(&kind.name)).map(|kind| Lookup::All(kind, namespace.to_owned()))
    }

    /// Returns true if a look-up from the model's references is needed. Configuration is always needed, because it
    /// determines what the containers run.
    pub(crate) fn includes_lookup(&self, lookup: &Lookup) -> bool {
        lookup.kind().is_none_or(|kind| self.includes_kind(kind))
    }

    /// Returns true if a missing input matters. An unreadable object that no active rule reads doesn't matter.
    pub(crate) fn includes_missing_input(&self, unseen: &workload::Needs) -> bool {
        match unseen {
            workload::Needs::Lookup(lookup) => self.includes_lookup(lookup),
            workload::Needs::Absent(name) => Kind::of(name).is_none_or(|kind| self.includes_kind(kind)),
            _ => true,
        }
    }

    fn includes_kind(&self, kind: &Kind) -> bool {
        let is_read_by_custom_rules = self.custom_rules && custom_rules::can_custom_rules_read_objects_of_kind(kind);
        is_read_by_custom_rules || kind.role == KindRole::Configuration || self.kinds.contains(&kind.name)
    }
}

/// Returns true if the mutation may change the object under review. Otherwise the mutation needs no look-ups.
pub(crate) fn may_be_patched(kind: RequestKind, request: &Request, policies: &Policies) -> bool {
    match kind {
        RequestKind::Workload if is_pod_restored_from_backup(&request.object) => false,
        // The spec of an existing Pod can't be changed.
        RequestKind::Workload if request.target.kind == "Pod" => request.operation == Operation::Create,
        RequestKind::Workload | RequestKind::Resize => true,
        RequestKind::Child => request.operation == Operation::Create && request.target.kind == "Pod",
        RequestKind::ConfigMap => may_change_config_map_lines(request, policies),
        RequestKind::Service => {
            request.operation == Operation::Create
                && policies.any_policy_or_fallback_satisfies(fixes_objects_besides_workload)
        }
        RequestKind::Claim | RequestKind::Scale | RequestKind::Other => false,
    }
}

/// Returns true if the mutation may add an owned line to the ConfigMap, or remove such a line.
fn may_change_config_map_lines(request: &Request, policies: &Policies) -> bool {
    let is_created = request.operation == Operation::Create;
    let stored = request.old.as_deref().unwrap_or(&request.object);
    !patch::list_lines_in_mark(stored).is_empty()
        || (is_created
            && policies.any_policy_or_fallback_satisfies(|policy| policy.fix_adds_directive_to_config_map("maxmemory")))
}

/// Returns true if `policy` applies a fix to an object other than the workload, such as its Service.
fn fixes_objects_besides_workload(policy: &Policy) -> bool {
    let mut fixing = policy.list_rules_active_at(Door::Admission).filter(|setting| setting.info.fixes_kind.is_some());
    fixing.any(|setting| setting.actions_match_for_any_severity(|response| response.action == Action::Mutate))
}

/// Returns true if `policy` applies a fix that is safe only for a workload without existing data.
fn has_fixes_safe_only_on_create(policy: &Policy) -> bool {
    policy.list_rules_that_mutate_workloads().any(|setting| setting.info.fix == FixSafety::SafeOnCreate)
}

/// Returns true if `policy` applies fixes to memory requests or limits. The namespace's capacity must then be checked.
pub(crate) fn fixes_requests_or_limits(policy: &Policy) -> bool {
    policy
        .list_rules_that_mutate_workloads()
        .any(|setting| matches!(setting.info.settings, Some(SettingGroup::Limit | SettingGroup::Request)))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::rules;

    /// Returns true if admission lists `kind`. A neighbouring kind is listed only if an admission rule needs it.
    fn is_listed_at_admission(kind: &Kind) -> bool {
        kind.listed && (kind.role != KindRole::Neighbour || is_needed_at_admission(kind))
    }

    /// Returns true if admission gets `kind` by name, as it does for objects that a workload refers to, is owned by, or
    /// creates.
    fn is_looked_up_by_name(kind: &Kind) -> bool {
        match kind.role {
            KindRole::Workload | KindRole::Controller => {
                kind.template.is_some() || kind.is_redis_operator_custom_resource()
            }
            KindRole::Revision => true,
            KindRole::Configuration | KindRole::Neighbour => !kind.listed,
            KindRole::Surroundings | KindRole::Policy => false,
        }
    }

    fn is_needed_at_admission(kind: &Kind) -> bool {
        let mut rules = rules::entries().filter(|entry| entry.info.doors.include(Door::Admission));
        custom_rules::can_custom_rules_read_objects_of_kind(kind)
            || rules.any(|entry| entry.info.needs.contains(&kind.name))
    }

    /// Returns the strings of a JSON array.
    fn list_strings(list: &serde_json::Value) -> Vec<&str> {
        list.as_array().unwrap().iter().map(|item| item.as_str().unwrap()).collect()
    }

    #[test]
    fn cluster_role_grants_exactly_the_verbs_that_admission_uses() {
        let manifest = include_str!("../../../deploy/manifests/rbac.yaml");
        let documents: Vec<serde_json::Value> = serde_saphyr::from_multiple(manifest).unwrap();
        let role = documents.iter().find(|document| document["kind"] == "ClusterRole").unwrap();
        let mut granted = BTreeSet::new();
        for rule in role["rules"].as_array().unwrap() {
            let group = rule["apiGroups"][0].as_str().unwrap();
            for resource in list_strings(&rule["resources"]) {
                granted.extend(list_strings(&rule["verbs"]).into_iter().map(|verb| (group, resource, verb)));
            }
        }
        for kind in Kind::all() {
            let is_granted = |verb| granted.contains(&(kind.group(), kind.plural, verb));
            let is_followed = kind.role == KindRole::Policy || ["Namespace", "ResourceQuota"].contains(&kind.name);
            let is_revision = ["ControllerRevision", "ReplicaSet"].contains(&kind.name);
            let is_listed =
                is_listed_at_admission(kind) || [Kind::VERTICAL_POD_AUTOSCALER, Kind::SERVICE].contains(kind);
            assert_eq!(is_granted("list"), is_listed || is_revision || is_followed, "list {}", kind.plural);
            let is_indexed = Kind::with_template().any(|indexed| indexed == kind) || *kind == Kind::SERVICE;
            assert_eq!(is_granted("watch"), is_followed || is_indexed, "watch {}", kind.plural);
            assert_eq!(is_granted("get"), is_looked_up_by_name(kind), "get {}", kind.plural);
        }
        assert!(granted.remove(&(Kind::RUNTIME_CLASS.group(), Kind::RUNTIME_CLASS.plural, "get")));
        assert!(["list", "watch"].iter().all(|verb| granted.remove(&("", Kind::NODE.plural, verb))));
        assert!(granted.remove(&("events.k8s.io", "events", "create")));
        for (group, resource, verb) in granted {
            let plural = resource.strip_suffix("/status").unwrap_or(resource);
            let mut kinds = Kind::all().iter();
            assert!(kinds.any(|kind| kind.group() == group && kind.plural == plural), "{verb} {resource}");
        }
    }

    #[test]
    fn every_kind_that_a_rule_needs_is_known() {
        for entry in rules::entries() {
            for name in entry.info.needs {
                assert!(Kind::all().iter().any(|kind| kind.name == *name), "{}: {name}", entry.info.id);
            }
        }
    }
}
