//! Adjusts fixes to the values that a server ran with before, and to the user's rollback or opt-out.

use serde_json::Value;

use super::assessment::Assessment;
use super::assessor::Assessor;
use super::withhold_reason::WithholdReason;
use crate::engine::mutate::prior_maxmemory::restore_maxmemory_of_recreated_workload;
use crate::engine::request::intent::is_opted_out;
use crate::engine::resource::ComponentModel;
use crate::kubernetes::capacity::parse_quantity_as_bytes;
use crate::patch::Key;
use crate::patch::ownership::MEMORY_LIMIT_PATH;
use crate::policy::{Action, Mode, Replaces};
use crate::rules::maxmemory::size::MAXMEMORY;
use crate::rules::{Door, Edit, SettingGroup, setting_group_of_rule};

impl Assessor<'_, '_> {
    /// Marks a fix as safe if it restores a value that the server ran with, on the same data, before its workload was
    /// deleted.
    pub(super) fn mark_fix_safe_if_value_ran_before_deletion(
        &self,
        assessment: &mut Assessment,
        component: &ComponentModel,
    ) {
        let Some(previous) = self.history.find_container_before_deletion(component, &assessment.violation.subject)
        else {
            return;
        };
        if assessment.has_safe_fix() || assessment.withhold_reasons.contains(&WithholdReason::ContainerReadsRequest) {
            return;
        }
        if assessment.missing_directive() == Some(MAXMEMORY) {
            return restore_maxmemory_of_recreated_workload(assessment, &component.model, previous);
        }
        let ran_with_value = match assessment.fix_edits() {
            [Edit::Directive { name, value, .. }] => {
                let prior = previous.config.as_ref().map(|config| config.directive(name));
                prior.is_some_and(|prior| prior.value().is_some_and(|prior| prior.value == *value))
            }
            [Edit::Set { value, .. }, ..]
                if setting_group_of_rule(&assessment.violation.rule) == Some(SettingGroup::Limit) =>
            {
                previous.memory.limit_bytes().is_some_and(|prior| Some(prior) <= parse_quantity_as_bytes(value))
            }
            _ => false,
        };
        if ran_with_value {
            assessment.mark_fix_as_safe();
        }
    }

    /// On a rollback, withholds a directive or a first memory limit that the target revision ran without. A rollback
    /// can then undo a maxmemory or limit that turns out to be too small for the data.
    pub(super) fn withhold_setting_absent_in_rollback_target(&self, assessment: &mut Assessment) {
        let Some(revision) = self.history.rollback_revision else { return };
        let is_limit = setting_group_of_rule(&assessment.violation.rule) == Some(SettingGroup::Limit)
            && assessment.is_policy_action_mutate();
        let Some(path) = assessment.missing_directive().or(is_limit.then_some(MEMORY_LIMIT_PATH)) else { return };
        if revision.ran_without_setting(&Key { container: assessment.violation.subject.clone(), path: path.to_owned() })
        {
            assessment.add_withhold_reason(WithholdReason::ExistingData);
            if !assessment.fix_edits().is_empty() {
                assessment.withhold_fix_as_risky("this revision ran without it", false);
            }
        }
    }

    /// Withholds the fix if the workload opts out, unless the policy would then deny the workload.
    pub(super) fn withhold_if_opted_out(&self, assessment: &mut Assessment, resource: &Value) {
        if self.door != Door::Admission
            || !is_opted_out(resource)
            || !assessment.is_policy_action_mutate()
            || assessment.fix_edits().is_empty()
        {
            return;
        }
        let (_, otherwise) = assessment.policy.action(&assessment.violation.rule, assessment.violation.severity);
        let replaces = assessment.violation.fix.as_ref().is_some_and(|fix| fix.replaces);
        let is_demanded = otherwise == Action::Deny || (replaces && assessment.policy.replaces == Replaces::Deny);
        if !is_demanded || self.policies.effective_mode_of_policy(assessment.policy) != Mode::Enforce {
            assessment.add_withhold_reason(WithholdReason::OptedOut);
        }
    }
}
