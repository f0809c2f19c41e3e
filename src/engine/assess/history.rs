//! Fixes follow what a server ran with, and what its owner asks for.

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
    /// Trusts the fixes that give a server over its old data what it ran with before its workload was deleted.
    pub(super) fn give_back(&self, one: &mut Assessment, part: &Part) {
        let Some(ran) = self.find_last_run(part, &one.violation.subject) else { return };
        if one.is_safe() || one.holds.contains(&Hold::RequestRead) {
            return;
        }
        if one.added_directive() == Some(MAXMEMORY) {
            return give_maxmemory_back(one, &part.model, ran);
        }
        let has_run = match one.edits() {
            [Edit::Directive { name, value, .. }] => {
                let before = ran.config.as_ref().map(|config| config.directive(name));
                before.is_some_and(|before| before.value().is_some_and(|before| before.value == *value))
            }
            [Edit::Set { value, .. }, ..] if settings_of(&one.violation.rule) == Some(SettingGroup::Limit) => {
                ran.memory.limit_bytes().is_some_and(|before| Some(before) <= bytes(value))
            }
            _ => false,
        };
        if has_run {
            one.trust();
        }
    }

    /// Withholds a directive or a first limit that the revision of a rollback ran without. That is the way back from a bound
    /// that turns out to be below the data.
    pub(super) fn keep_revision(&self, one: &mut Assessment) {
        let Some(revision) = self.revision else { return };
        let is_limit = settings_of(&one.violation.rule) == Some(SettingGroup::Limit) && one.is_asked_for();
        let Some(path) = one.added_directive().or(is_limit.then_some(LIMIT)) else { return };
        if revision.ran_without(&Key { container: one.violation.subject.clone(), path: path.to_owned() }) {
            one.hold(Hold::OldData);
            if !one.edits().is_empty() {
                one.withhold("this revision ran without it", false);
            }
        }
    }

    /// Withholds the fixes of a workload that opts out, unless the policy would then deny it.
    pub(super) fn respect_opt_out(&self, one: &mut Assessment, resource: &Value) {
        if self.door != Door::Admission || !is_opted_out(resource) || !one.is_asked_for() || one.edits().is_empty() {
            return;
        }
        let (_, otherwise) = one.policy.action(&one.violation.rule, one.violation.severity);
        let replaces = one.violation.fix.as_ref().is_some_and(|fix| fix.replaces);
        let is_demanded = otherwise == Action::Deny || (replaces && one.policy.replaces == Replaces::Deny);
        if !is_demanded || self.policies.mode(one.policy) != Mode::Enforce {
            one.hold(Hold::OptedOut);
        }
    }
}
