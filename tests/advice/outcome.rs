//! The law itself: the state after an alternative, against the state before it.

use serde_json::Value;

use super::inputs::write_stream;
use crate::engine::{Alternative, FixableFinding, Judged, judge_manifest_change};
use crate::manifests::{ManifestSet, ManifestWorkload};
use crate::policy::{Action, Policies};
use crate::purpose::KnownPurpose;
use crate::rules::{self, Finding, Precaution, Severity, WorkloadBeforeChange};
use crate::workload::{Container, Persistence, Topology};

/// Objects with their findings, and the action that the webhook takes for each.
pub(super) struct State {
    pub(super) objects: Vec<Value>,
    pub(super) set: ManifestSet,
    pub(super) findings: Vec<Judged>,
}

impl State {
    pub(super) fn of(objects: Vec<Value>, policies: &Policies) -> Self {
        let set = ManifestSet::from_text("input.yaml", &write_stream(&objects), None);
        let findings = set.redis_workloads().iter().flat_map(|workload| workload.judge(policies)).collect();
        Self { objects, set, findings }
    }

    pub(super) fn find(&self, finding: &Finding) -> Option<&Judged> {
        self.findings.iter().find(|judged| judged.finding.is_same(finding))
    }

    /// Lists the medium and high findings that an earlier state did not have.
    pub(super) fn list_new(&self, earlier: &Self) -> Vec<&Judged> {
        let is_serious = |judged: &Judged| judged.finding.severity >= Severity::Medium;
        self.findings
            .iter()
            .filter(|new| is_serious(new) && !earlier.find(&new.finding).is_some_and(is_serious))
            .collect()
    }
}

/// One alternative that was followed.
pub(super) struct Outcome<'a> {
    pub(super) before: &'a State,
    pub(super) after: &'a State,
    pub(super) advised: &'a FixableFinding,
    pub(super) alternative: &'a Alternative,
    pub(super) policies: &'a Policies,
}

impl Outcome<'_> {
    pub(super) fn list_faults(&self) -> Vec<String> {
        let mut faults = Vec::new();
        if let Some(judged) = self.after.find(&self.advised.finding) {
            faults.push(format!("the finding stays: {}", judged.finding.message()));
        }
        for Judged { finding, action, .. } in self.after.list_new(self.before) {
            if !self.advised.possible_follow_up_rules.contains(&finding.rule) {
                faults.push(format!("it brings {} unannounced: {}", finding.rule, finding.message()));
            } else if *action == Action::Deny && self.before.findings.iter().all(|old| old.action != Action::Deny) {
                faults.push(format!("the webhook then denies it for {}: {}", finding.rule, finding.message()));
            }
        }
        let (olds, news) = (self.before.set.redis_workloads(), self.after.set.redis_workloads());
        for old in &olds {
            match news.iter().find(|new| new.workload.object == old.workload.object) {
                Some(new) => faults.extend(self.find_harm(old, new).into_iter().chain(self.find_loss(old, new))),
                None => faults.push(format!("a workload goes: {}", old.workload.object)),
            }
        }
        faults
    }

    /// Returns a harm that `check --before` finds, unless the advice begins with the step that averts it.
    fn find_harm(&self, old: &ManifestWorkload, new: &ManifestWorkload) -> Option<String> {
        let before = WorkloadBeforeChange::new(&old.workload, old.object(), old.inventory());
        let harms = new.judge_with_and_suppress_ignored_findings(self.policies, |policies, part| {
            judge_manifest_change(policies, part, before, new.inventory_without_operator_objects())
        });
        // A declared queue or store needs consent to any restart or first bound, whichever advice brings it.
        let mut harms = harms.iter().filter(|harm| !harm.finding.needs_consent).map(|harm| &harm.finding);
        let harm = harms.find(|harm| harm.severity >= Severity::Medium && !self.averts(&harm.rule))?;
        Some(format!("the update does harm by {}: {}", harm.rule, harm.message()))
    }

    fn averts(&self, rule: &str) -> bool {
        averts(self.alternative, rule)
    }

    /// Returns a loss that no announcement excuses.
    fn find_loss(&self, old: &ManifestWorkload, new: &ManifestWorkload) -> Option<String> {
        let (old_server, new_server) = (old.workload.servers().next()?, new.workload.servers().next()?);
        let purpose = old.find_purpose(self.policies);
        let is_alone = old.workload.topology == Topology::Standalone && self.before.set.redis_workloads().len() == 1;
        if saves(old_server) == Some(true) && saves(new_server) == Some(false) {
            if old.workload.topology != Topology::Standalone
                || purpose.as_ref().is_some_and(KnownPurpose::is_queue_or_store)
            {
                return Some("it turns persistence off where data must stay".to_owned());
            }
            let mut next = self.after.list_new(self.before).into_iter().filter_map(|it| rules::entry(&it.finding.rule));
            if let Some(entry) = next.find(|entry| entry.info.is_about_durability) {
                return Some(format!("it leads in a circle: {} follows", entry.info.id));
            }
        }
        let gains_claim = !has_claim(old_server) && has_claim(new_server);
        let may_start_empty = purpose.as_ref().is_some_and(KnownPurpose::is_cache_by_declaration_or_labels)
            || old.workload.is_permanent_replica_of_other_workload(old_server);
        if gains_claim && !may_start_empty && !self.averts("data-left-behind") {
            return Some("it starts on an empty claim, and has no step for the keys".to_owned());
        }
        let is_cache =
            purpose.is_some_and(|purpose| purpose.is_declared() && purpose.is_cache_by_declaration_or_labels());
        if is_cache && is_alone && gains_claim && saves(old_server) == Some(true) {
            return Some("it buys a volume for a declared cache".to_owned());
        }
        for name in ["maxmemory", "maxmemory-policy", "appendonly", "save", "dir"] {
            let is_set =
                |server: &Container| server.config.as_ref().is_some_and(|it| it.directive(name).value().is_some());
            // A chart drops its own `save ""` once the server has a claim.
            let begins_to_save = name == "save" && gains_claim && saves(old_server) == Some(false);
            if is_set(old_server) && !is_set(new_server) && !begins_to_save {
                return Some(format!("it drops a directive: {name}"));
            }
        }
        let mut amounts = ["requests/cpu", "requests/memory", "limits/cpu", "limits/memory"].into_iter();
        let dropped = amounts.find(|amount| {
            let [was, is] = [(old_server, old), (new_server, new)]
                .map(|(server, workload)| server.at.key("resources").join(amount).find(workload.object()).is_some());
            was && !is
        });
        dropped.map(|amount| format!("it drops a resource: {amount}"))
    }
}

/// Returns true if an alternative begins with the step that averts the harm of a rule.
pub(super) fn averts(alternative: &Alternative, rule: &str) -> bool {
    alternative.precautions.iter().any(|precaution| match precaution {
        Precaution::Delete(..) | Precaution::DropRollingUpdate(_) | Precaution::AllowVolumeExpansion => {
            rule == "immutable-field-changed"
        }
        Precaution::CheckUsedMemory => false,
        Precaution::TurnOnAof => rule == "aof-enabled-over-rdb",
        Precaution::DrainQueue
        | Precaution::CopyKeysToSpareServer
        | Precaution::AcceptKeyLoss
        | Precaution::AcceptClusterLoss => {
            matches!(rule, "data-left-behind" | "aof-enabled-over-rdb")
        }
    })
}

fn saves(server: &Container) -> Option<bool> {
    Some(*server.config.as_ref()?.persistence.value()? != Persistence::None)
}

fn has_claim(server: &Container) -> bool {
    server.storage.as_ref().is_some_and(|storage| storage.claimed().is_some())
}
