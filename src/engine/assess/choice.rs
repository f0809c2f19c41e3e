//! Makes the choice of `bound` the fix of a missing maxmemory, and withholds other fixes for the same reasons.

use serde_json::Value;

use super::AssessedComponent;
use super::adopted::AdoptedServer;
use super::assessment::Assessment;
use super::assessor::Assessor;
use super::measured::find_maxmemory_in_fix;
use super::purpose::{
    may_drop_data_of_misspelt_purpose, sets_maxmemory_or_first_limit, would_maxmemory_start_eviction,
};
use super::withhold_reason::WithholdReason;
use crate::engine::bound::{Bound, Earlier, Occasion, Past, Reason, Risks, ServerFacts, Vetoes, choose};
use crate::engine::findings::derivation::effective_maxmemory_derivation;
use crate::engine::findings::evaluate::Scope;
use crate::engine::request::intent::is_opted_out;
use crate::engine::resource::ComponentModel;
use crate::kubernetes::capacity::parse_quantity_as_bytes;
use crate::patch::Key;
use crate::patch::ownership::MEMORY_LIMIT_PATH;
use crate::policy::{Action, Mode, Policy, Replaces};
use crate::purpose::Purpose;
use crate::rules::maxmemory::size::{self, MAXMEMORY};
use crate::rules::{
    Context, Derived, DirectiveValue, Door, Edit, Existing, Fix, FixSideEffect, SettingGroup, ViolationRemark,
    find_evicting_maxmemory_policy, setting_group_of_rule,
};
use crate::workload::Container;

impl Assessor<'_, '_> {
    /// Returns true if the servers of `resource` get a maxmemory for their limit without being adopted.
    pub(crate) fn may_bound_old_data(&self, policy: &Policy, resource: &Value) -> bool {
        self.history.has_only_volume && effective_maxmemory_derivation(policy, resource).existing == Existing::Raise
    }

    /// Gives a fix its value, and withholds it for each reason that applies.
    pub(super) fn decide_fix(
        &self,
        assessment: &mut Assessment,
        assessed: &AssessedComponent,
        adopted: &[AdoptedServer],
    ) {
        if self.history.has_only_volume {
            add_cost_for_old_data(assessment);
        }
        let reasons = if let Some(server) = find_server_without_maxmemory(assessment, assessed.component) {
            let adopted = adopted.iter().find(|adopted| adopted.server.name == server.name);
            let adopted = adopted.map(|adopted| adopted.maxmemory);
            let choice = choose(&ServerFacts { adopted, ..self.read_server_facts(assessment, assessed, server) });
            if let Some(value) = &choice.value {
                replace_maxmemory_in_fix(assessment, &assessed.context, server, value);
            }
            choice.reasons
        } else {
            let (container, maxmemory) = find_maxmemory_in_fix(&assessment.finding).unzip();
            if let Some(risk) = self.find_risks(assessment, assessed, container).find_first(maxmemory) {
                self.withhold_for_reason(assessment, assessed, risk);
            }
            self.mark_fix_safe_if_value_ran_before_deletion(assessment, assessed.component);
            self.find_vetoes(assessment, assessed).list()
        };
        // Messages show the last reason.
        for reason in reasons.into_iter().rev() {
            self.withhold_for_reason(assessment, assessed, reason);
        }
    }

    fn read_server_facts(
        &self,
        assessment: &Assessment,
        assessed: &AssessedComponent,
        server: &Container,
    ) -> ServerFacts {
        let (policy, component, history) = (assessed.policy, assessed.component, &self.history);
        // Only the patch of a Pod template restores a revision.
        let revision = history.rollback_revision.filter(|_| self.scope == Scope::Patching);
        let mut past = Past::read(history.find_old(component), revision, &server.name);
        // The revision's value waits for its limit, and is too low for a higher one that the server keeps.
        past.rollback.take_if(|earlier| match server.memory.limit_bytes() {
            None => earlier.limit.is_some() || revision.is_some_and(|revision| revision.keeps_bound),
            limit => limit > earlier.limit && revision.is_some_and(|revision| revision.keeps_bound),
        });
        past.deleted = history.find_container_before_deletion(component, &server.name).and_then(Earlier::from_server);
        let proposed = find_maxmemory_in_fix(&assessment.finding).map(|(_, bytes)| bytes);
        ServerFacts {
            past,
            risks: self.find_risks(assessment, assessed, Some(&server.name)),
            vetoes: self.find_vetoes(assessment, assessed),
            ..ServerFacts::new(Occasion::Fix { proposed }, policy.derivation, &component.model, server)
        }
    }

    /// `bounded` names the container that the fix gives a maxmemory.
    fn find_risks(&self, assessment: &Assessment, assessed: &AssessedComponent, bounded: Option<&str>) -> Risks {
        let AssessedComponent { resource, component, policy, context, purpose } = assessed;
        let is_cache = purpose.as_ref().is_some_and(|purpose| purpose.is_declared() && purpose.value == Purpose::Cache);
        let mut costs = assessment.finding.remarks.iter().filter_map(ViolationRemark::as_cost);
        Risks {
            is_purpose_misspelt: may_drop_data_of_misspelt_purpose(assessment, context, component.object(resource)),
            measured: bounded.and_then(|container| self.find_measured_data(resource, component, container)),
            may_hold_data: !assessment.has_safe_fix(),
            may_evict_old_keys: self.may_bound_old_data(policy, resource)
                && !is_cache
                && costs.any(FixSideEffect::may_evict),
        }
    }

    fn find_vetoes(&self, assessment: &Assessment, assessed: &AssessedComponent) -> Vetoes {
        let ran_without = self.history.rollback_revision.is_some_and(|revision| {
            let is_limit = setting_group_of_rule(&assessment.finding.rule) == Some(SettingGroup::Limit)
                && assessment.is_policy_action_mutate();
            let path = assessment.missing_directive().or(is_limit.then_some(MEMORY_LIMIT_PATH));
            path.is_some_and(|path| revision.gives_up(&Key::directive(&assessment.finding.subject, path)))
        });
        Vetoes {
            is_opted_out: self.is_opted_out_of_fix(assessment, assessed.resource, assessed.component),
            rollback_ran_without: ran_without,
            would_evict: self.find_purpose_that_fix_would_make_evict(assessment, assessed),
        }
    }

    /// A first maxmemory may make a queue or store evict keys. That also holds for the server's first memory limit,
    /// because a server with a limit but no maxmemory gets OOM-killed.
    fn find_purpose_that_fix_would_make_evict(
        &self,
        assessment: &Assessment,
        assessed: &AssessedComponent,
    ) -> Option<Purpose> {
        let (context, name) = (&assessed.context, &assessment.finding.subject);
        let purpose = assessed.purpose.as_ref()?;
        let server = assessed.component.model.servers().find(|server| server.name == *name)?;
        let stored = context.old.and_then(|old| old.servers().find(|old| old.name == *name));
        let prior = stored.or_else(|| self.history.find_container_before_deletion(assessed.component, name));
        let had_one = context.owned.contains(name, MAXMEMORY) || prior.and_then(Earlier::from_server).is_some();
        let is_bounded = assessment.missing_directive() == Some(MAXMEMORY)
            || assessment.fix_edits().iter().any(|edit| sets_maxmemory_or_first_limit(edit, context, server));
        (is_bounded && !had_one && would_maxmemory_start_eviction(purpose, server)).then_some(purpose.value)
    }

    /// An opt-out doesn't count if the policy would then deny the workload.
    pub(super) fn is_opted_out_of_fix(
        &self,
        assessment: &Assessment,
        resource: &Value,
        component: &ComponentModel,
    ) -> bool {
        if self.door != Door::Admission || !is_opted_out(resource) || !assessment.is_policy_action_mutate() {
            return false;
        }
        let (policy, finding) = (assessment.policy, &assessment.finding);
        // A chosen value replaces `maxmemory 0`, even if the rule had only advice.
        let config = find_server_without_maxmemory(assessment, component).and_then(|server| server.config.as_ref());
        let replaces = finding.fix.as_ref().is_some_and(|fix| fix.replaces)
            || config.is_some_and(|config| config.directive(MAXMEMORY).value().is_some());
        let is_demanded = policy.action(&finding.rule, finding.severity).1 == Action::Deny
            || (replaces && policy.replaces == Replaces::Deny);
        !is_demanded || self.policies.effective_mode_of_policy(policy) != Mode::Enforce
    }

    /// Marks a fix as safe if it restores a value that the server ran with, on the same data, before its workload was
    /// deleted.
    fn mark_fix_safe_if_value_ran_before_deletion(&self, assessment: &mut Assessment, component: &ComponentModel) {
        let Some(previous) = self.history.find_container_before_deletion(component, &assessment.finding.subject) else {
            return;
        };
        if assessment.has_safe_fix() || assessment.withhold_reasons.contains(&WithholdReason::ContainerReadsRequest) {
            return;
        }
        let ran_with_value = match assessment.fix_edits() {
            [Edit::Directive { name, value, .. }] => {
                let prior = previous.config.as_ref().map(|config| config.directive(name));
                prior.is_some_and(|prior| prior.value().is_some_and(|prior| prior.value == *value))
            }
            [Edit::Set { value, .. }, ..]
                if setting_group_of_rule(&assessment.finding.rule) == Some(SettingGroup::Limit) =>
            {
                previous.memory.limit_bytes().is_some_and(|prior| Some(prior) <= parse_quantity_as_bytes(value))
            }
            _ => false,
        };
        if ran_with_value {
            assessment.mark_fix_as_safe();
        }
    }

    fn withhold_for_reason(&self, assessment: &mut Assessment, assessed: &AssessedComponent, reason: Reason) {
        if reason == Reason::RollbackRanWithout {
            assessment.add_withhold_reason(WithholdReason::ExistingData);
        }
        if assessment.fix_edits().is_empty() {
            return;
        }
        match (reason, &assessed.purpose) {
            (Reason::OptedOut, _) => assessment.add_withhold_reason(WithholdReason::OptedOut),
            (Reason::WouldEvict(_), Some(purpose)) => {
                if assessment.is_fix_allowed_by_policy(self.policies) {
                    assessment.finding.purpose_source = Some(purpose.source);
                }
                let server =
                    assessed.component.model.servers().find(|server| server.name == assessment.finding.subject);
                let eviction = server.and_then(find_evicting_maxmemory_policy);
                if !eviction.is_some_and(|policy| purpose.is_application_default_eviction_policy(&policy.value)) {
                    let advice = "first set `maxmemory-policy noeviction`".to_owned();
                    assessment.finding.remarks.push(ViolationRemark::Caveat(advice));
                }
            }
            _ => {}
        }
        if let Some(why) = reason.describe(&assessed.component.model.object) {
            assessment.withhold_fix_as_risky(&why, reason == Reason::OldVolume);
        }
    }
}

fn find_server_without_maxmemory<'a>(assessment: &Assessment, component: &'a ComponentModel) -> Option<&'a Container> {
    if assessment.missing_directive() != Some(MAXMEMORY) {
        return None;
    }
    component.model.servers().find(|server| server.name == assessment.finding.subject)
}

/// Adds to a fix that writes maxmemory what happens if the volume holds more, and the way back.
fn add_cost_for_old_data(assessment: &mut Assessment) {
    if let [Edit::Directive { name, value, .. }] = assessment.fix_edits()
        && name == MAXMEMORY
        && let Some(maxmemory) = size::parse_redis_size(value)
    {
        assessment.finding.remarks.push(ViolationRemark::Cost(FixSideEffect::StartsFull { maxmemory }));
    }
}

/// Replaces the rule's value, unless that is the chosen one.
pub(super) fn replace_maxmemory_in_fix(
    assessment: &mut Assessment,
    context: &Context,
    server: &Container,
    chosen: &Bound,
) {
    let Some(reason) = chosen.source.describe() else { return };
    let mut value = DirectiveValue::from(size::format_redis_size(chosen.bytes)).because(reason.to_owned());
    if let Some(Derived { limit, by }) = chosen.origin(server) {
        value = value.derived(limit, by);
    }
    assessment.replace_fix(Fix::for_setting_directive(context, server, MAXMEMORY, value, Vec::new()));
    assessment.finding.take_cost_remarks(); // The server already ran with a maxmemory, so the fix adds no cost.
    if !assessment.fix_edits().is_empty() {
        assessment.mark_fix_as_safe();
    }
}
