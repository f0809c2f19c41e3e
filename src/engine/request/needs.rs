//! What the rules that are active at a hook need looked up. Nothing is asked of which no answer depends.

use super::brought_back::is_restored_pod;
use super::kind::RequestKind;
use crate::engine::verdict::{Hook, Operation, Request};
use crate::kubernetes::{Kind, KindRole, Lookup};
use crate::patch;
use crate::patch::ownership::MarkedObject;
use crate::policy::{Action, Mode, Policies, Policy, Replaces, custom_rules};
use crate::rules::{self, Door, FixSafety, SettingGroup, ruleset, settings_of};
use crate::workload;

/// What the active rules of a policy need beyond a workload and its configuration.
#[derive(Default)]
#[expect(clippy::struct_excessive_bools, reason = "independent needs")]
pub(crate) struct LookupNeeds {
    /// The names of kinds.
    kinds: Vec<&'static str>,
    /// Custom rules may read all that the model shows.
    custom_rules: bool,
    /// Whether it matters that Pods of a workload run already.
    pub(crate) pods: bool,
    /// Whether it matters that its claims may hold data.
    pub(crate) claims: bool,
    /// Whether it matters which Services expose a server without a password.
    pub(crate) services: bool,
}

impl LookupNeeds {
    /// What a hook needs under a policy for a workload, or for one that the object under review belongs to.
    pub(crate) fn of_hook(
        hook: Hook,
        policies: &Policies,
        policy: &Policy,
        request: &Request,
        received: MarkedObject,
    ) -> Self {
        match hook {
            Hook::Mutate => {
                let mut needs = Self::of_fixes(policy, received);
                if judges_at_mutation(policy) {
                    needs.add_denials(policy);
                }
                needs
            }
            Hook::Validate => {
                let mut needs = Self::of_findings(policy, policies.mode(policy));
                // Not at an update: Argo itself scales down the Deployment whose template a Rollout takes over.
                if request.operation == Operation::Create {
                    needs.kinds.push(Kind::ROLLOUT.name);
                }
                needs
            }
        }
    }

    /// For a mutation: what the fixes need that may be applied.
    fn of_fixes(policy: &Policy, received: MarkedObject) -> Self {
        let mut needs = Self::default();
        for setting in policy.fixing() {
            // Pods that run are not rolled out by any fix.
            needs.pods = true;
            needs.claims |= setting.info.fix == FixSafety::SafeOnCreate;
            needs.kinds.extend(setting.info.needs);
        }
        // A mark's claims count only on a new workload.
        needs.claims = needs.claims || !received.mark.owned.entries.is_empty();
        needs
    }

    /// Adds the needs of the rules that may deny.
    fn add_denials(&mut self, policy: &Policy) {
        for setting in policy.active_at(Door::Admission).filter(|setting| setting.may_deny()) {
            self.kinds.extend(setting.info.needs);
            self.services |= rules::entry(setting.info.id).is_some_and(|entry| entry.traits.lists_services);
        }
        self.custom_rules = policy.custom.iter().any(|rule| rule.action() == Action::Deny);
    }

    /// For a validation: what the findings need. Whether Pods run matters to denials, and what claims hold to those who ask why
    /// nothing was fixed.
    fn of_findings(policy: &Policy, mode: Mode) -> Self {
        let claims = mode == Mode::Enforce && fixes_new_data(policy);
        let mut needs = Self { pods: claims, claims, ..Self::default() };
        for setting in policy.active_at(Door::Admission) {
            if !setting.info.needs.is_empty() && setting.may_respond(|response| response.action != Action::Off) {
                needs.kinds.extend(setting.info.needs);
            }
            needs.pods |= setting.may_respond(|response| match response.action {
                Action::Mutate => response.otherwise == Action::Deny,
                action => action == Action::Deny,
            });
        }
        for entry in
            rules::entries().filter(|entry| entry.traits.lists_services && entry.info.doors.include(Door::Admission))
        {
            let setting = policy.rules.get(entry.info.id);
            needs.services |=
                setting.is_some_and(|setting| setting.may_respond(|response| response.action != Action::Off));
        }
        needs.custom_rules = policy.custom.iter().any(|rule| rule.action() != Action::Off);
        needs.pods |= policy.custom.iter().any(|rule| rule.action() == Action::Deny);
        needs.pods |= policy.replaces == Replaces::Deny;
        needs.pods &= mode.cap() == Action::Deny;
        needs
    }

    /// Returns the lists of neighbours that the active rules declare.
    pub(crate) fn lists(&self, namespace: &str) -> impl Iterator<Item = Lookup> {
        let neighbours = Kind::all().iter().filter(|kind| kind.listed && kind.role == KindRole::Neighbour);
        neighbours.filter(|kind| self.kinds.contains(&kind.name)).map(|kind| Lookup::All(kind, namespace.to_owned()))
    }

    /// Whether a look-up that the model names is needed: the configuration always is, since it says what runs.
    pub(crate) fn include(&self, lookup: &Lookup) -> bool {
        lookup.kind().is_none_or(|kind| self.include_kind(kind))
    }

    /// Whether something that could not be seen matters: an object of which no active rule asks anything does not.
    pub(crate) fn include_unseen(&self, unseen: &workload::Needs) -> bool {
        match unseen {
            workload::Needs::Lookup(lookup) => self.include(lookup),
            workload::Needs::Absent(name) => Kind::of(name).is_none_or(|kind| self.include_kind(kind)),
            _ => true,
        }
    }

    fn include_kind(&self, kind: &Kind) -> bool {
        let is_asked = self.custom_rules && custom_rules::can_read(kind);
        is_asked || kind.role == KindRole::Configuration || self.kinds.contains(&kind.name)
    }
}

/// Returns true if a mutation runs the rules that may deny, to record their findings and to keep quiet before a denial.
pub(crate) fn judges_at_mutation(policy: &Policy) -> bool {
    ruleset::records_findings(policy.ruleset) || ruleset::denies_alone(policy.ruleset)
}

/// Whether a mutation may change the object under review at all: else nothing is looked up for it.
pub(crate) fn may_be_patched(kind: RequestKind, request: &Request, policies: &Policies) -> bool {
    match kind {
        RequestKind::Workload if is_restored_pod(&request.object) => false,
        // The template of a Pod that exists can't be changed.
        RequestKind::Workload if request.target.kind == "Pod" => request.operation == Operation::Create,
        RequestKind::Workload => true,
        RequestKind::Child => request.operation == Operation::Create && request.target.kind == "Pod",
        RequestKind::ConfigMap => may_get_line(request, policies),
        RequestKind::Service => request.operation == Operation::Create && policies.any(fixes_other_objects),
        RequestKind::Claim | RequestKind::Resize | RequestKind::Scale | RequestKind::Other => false,
    }
}

/// Whether a ConfigMap may get or lose an owned line.
fn may_get_line(request: &Request, policies: &Policies) -> bool {
    let is_created = request.operation == Operation::Create;
    let stored = request.old.as_deref().unwrap_or(&request.object);
    !patch::marked_lines(stored).is_empty()
        || (is_created && policies.any(|policy| policy.adds_to_config_map("maxmemory")))
}

/// Whether a policy fixes another object than the workload on which a rule found something, such as its Service.
fn fixes_other_objects(policy: &Policy) -> bool {
    let mut fixing = policy.active_at(Door::Admission).filter(|setting| setting.info.fixes_kind.is_some());
    fixing.any(|setting| setting.may_respond(|response| response.action == Action::Mutate))
}

/// Whether a policy has anything fixed that is safe only where no data set runs.
fn fixes_new_data(policy: &Policy) -> bool {
    policy.fixing().any(|setting| setting.info.fix == FixSafety::SafeOnCreate)
}

/// Whether a policy has fixes made that change how much memory Pods ask for: then it matters what the namespace holds.
pub(crate) fn fixes_amounts(policy: &Policy) -> bool {
    policy
        .fixing()
        .any(|setting| matches!(settings_of(setting.info.id), Some(SettingGroup::Limit | SettingGroup::Request)))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    /// Whether admission lists a kind that belongs to a workload: where a rule that it checks needs the kind.
    fn is_listed_at_admission(kind: &Kind) -> bool {
        kind.listed && (kind.role != KindRole::Neighbour || is_needed_at_admission(kind))
    }

    /// Whether admission asks for a kind by name: for all that a workload names, belongs to, or makes.
    fn is_looked_up_by_name(kind: &Kind) -> bool {
        match kind.role {
            KindRole::Workload | KindRole::Controller => kind.template.is_some() || kind.is_operator_resource(),
            KindRole::Revision => true,
            KindRole::Configuration | KindRole::Neighbour => !kind.listed,
            KindRole::Surroundings | KindRole::Policy => false,
        }
    }

    fn is_needed_at_admission(kind: &Kind) -> bool {
        let mut rules = rules::entries().filter(|entry| entry.info.doors.include(Door::Admission));
        custom_rules::can_read(kind) || rules.any(|entry| entry.info.needs.contains(&kind.name))
    }

    /// The texts of a list.
    fn words(list: &serde_json::Value) -> Vec<&str> {
        list.as_array().unwrap().iter().map(|word| word.as_str().unwrap()).collect()
    }

    #[test]
    fn the_rights_are_those_that_admission_takes() {
        let manifest = include_str!("../../../deploy/manifests/rbac.yaml");
        let documents: Vec<serde_json::Value> = serde_saphyr::from_multiple(manifest).unwrap();
        let role = documents.iter().find(|document| document["kind"] == "ClusterRole").unwrap();
        let mut granted = BTreeSet::new();
        for rule in role["rules"].as_array().unwrap() {
            let group = rule["apiGroups"][0].as_str().unwrap();
            for resource in words(&rule["resources"]) {
                granted.extend(words(&rule["verbs"]).into_iter().map(|verb| (group, resource, verb)));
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
    fn what_rules_need_is_in_the_table_of_kinds() {
        for entry in rules::entries() {
            for name in entry.info.needs {
                assert!(Kind::all().iter().any(|kind| kind.name == *name), "{}: {name}", entry.info.id);
            }
        }
    }
}
