//! Adjusts fixes to the values that a server ran with before, and to the user's rollback or opt-out.

use serde_json::Value;

use super::assessment::Assessment;
use super::assessor::Assessor;
use super::hold::Hold;
use crate::engine::mutate::bounds::give_maxmemory_back;
use crate::engine::request::intent::is_opted_out;
use crate::engine::resource::Part;
use crate::kubernetes::capacity::bytes;
use crate::patch::Key;
use crate::patch::ownership::LIMIT;
use crate::policy::{Action, Mode, Replaces};
use crate::rules::maxmemory::size::MAXMEMORY;
use crate::rules::{Door, Edit, SettingGroup, settings_of};

impl Assessor<'_, '_> {
    /// Marks a fix as safe if it restores a value that the server ran with, on the same data, before its workload was
    /// deleted.
    pub(super) fn give_back(&self, assessment: &mut Assessment, component: &Part) {
        let Some(previous) = self.find_last_run(component, &assessment.violation.subject) else { return };
        if assessment.is_safe() || assessment.holds.contains(&Hold::RequestRead) {
            return;
        }
        if assessment.added_directive() == Some(MAXMEMORY) {
            return give_maxmemory_back(assessment, &component.model, previous);
        }
        let ran_with_value = match assessment.edits() {
            [Edit::Directive { name, value, .. }] => {
                let prior = previous.config.as_ref().map(|config| config.directive(name));
                prior.is_some_and(|prior| prior.value().is_some_and(|prior| prior.value == *value))
            }
            [Edit::Set { value, .. }, ..] if settings_of(&assessment.violation.rule) == Some(SettingGroup::Limit) => {
                previous.memory.limit_bytes().is_some_and(|prior| Some(prior) <= bytes(value))
            }
            _ => false,
        };
        if ran_with_value {
            assessment.trust();
        }
    }

    /// On a rollback, withholds a directive or a first memory limit that the target revision ran without. A rollback
    /// can then undo a maxmemory or limit that turns out to be too small for the data.
    pub(super) fn keep_revision(&self, assessment: &mut Assessment) {
        let Some(revision) = self.revision else { return };
        let is_limit =
            settings_of(&assessment.violation.rule) == Some(SettingGroup::Limit) && assessment.is_asked_for();
        let Some(path) = assessment.added_directive().or(is_limit.then_some(LIMIT)) else { return };
        if revision.ran_without(&Key { container: assessment.violation.subject.clone(), path: path.to_owned() }) {
            assessment.hold(Hold::OldData);
            if !assessment.edits().is_empty() {
                assessment.withhold("this revision ran without it", false);
            }
        }
    }

    /// Withholds the fix if the workload opts out, unless the policy would then deny the workload.
    pub(super) fn respect_opt_out(&self, assessment: &mut Assessment, resource: &Value) {
        if self.door != Door::Admission
            || !is_opted_out(resource)
            || !assessment.is_asked_for()
            || assessment.edits().is_empty()
        {
            return;
        }
        let (_, otherwise) = assessment.policy.action(&assessment.violation.rule, assessment.violation.severity);
        let replaces = assessment.violation.fix.as_ref().is_some_and(|fix| fix.replaces);
        let is_demanded = otherwise == Action::Deny || (replaces && assessment.policy.replaces == Replaces::Deny);
        if !is_demanded || self.policies.mode(assessment.policy) != Mode::Enforce {
            assessment.hold(Hold::OptedOut);
        }
    }
}
