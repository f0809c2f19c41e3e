//! Turns a server's last bound into the fixes of a missing limit and a missing maxmemory.

use super::assessment::Assessment;
use super::assessor::Assessor;
use super::choice::replace_maxmemory_in_fix;
use super::withhold_reason::WithholdReason;
use crate::engine::adoption::find_adopted_maxmemory;
use crate::engine::bound::{Earlier, LastBound, Occasion, ServerFacts};
use crate::engine::resource::{ComponentModel, Resource};
use crate::kubernetes::Quantity;
use crate::kubernetes::capacity::ComponentChanges;
use crate::patch::Key;
use crate::patch::ownership::{MEMORY_LIMIT_PATH, MarkedObject};
use crate::policy::{Action, MemorySize};
use crate::rules::maxmemory::size::MAXMEMORY;
use crate::rules::{Existing, Finding, Fix, has_no_maxmemory, may_load_data_at_startup, rule_adds_limit};
use crate::workload::Container;

impl<'p> Assessor<'p, '_> {
    /// Reads the last bound of a container of a plain workload.
    pub(crate) fn read_last_bound(&self, container: &str) -> Option<LastBound> {
        let old = &self.history.old_components.first()?.model;
        let server = old.containers.iter().find(|old| old.name == container)?;
        Some(LastBound::read(self.history.stored?, server, self.policy?.derivation.ratio))
    }

    /// The last step of a rollout, once no other fix applies: takes the findings that the last bound fixes out of `unfixed`.
    pub(crate) fn take_fixes_for_last_bound(
        &self,
        resource: Resource,
        unfixed: &mut Vec<Assessment<'p>>,
    ) -> Vec<Finding> {
        let Some(component) = resource.components.first() else { return Vec::new() };
        for assessment in unfixed.iter_mut() {
            let path = match assessment.missing_directive() {
                Some(MAXMEMORY) => MAXMEMORY,
                _ if rule_adds_limit(&assessment.finding.rule) => MEMORY_LIMIT_PATH,
                _ => continue,
            };
            let key = Key::directive(&assessment.finding.subject, path);
            let server = component.model.servers().find(|server| server.name == key.container);
            let Some((server, last)) = server.zip(self.read_last_bound(&key.container)) else { continue };
            let is_known = server.config.as_ref().is_some_and(|config| config.maxmemory.is_known());
            if !is_known
                || !self.may_give_back(assessment, &key)
                || self.is_opted_out_of_fix(assessment, resource.object, component)
            {
                continue;
            }
            if path == MEMORY_LIMIT_PATH {
                self.give_back_limit(assessment, resource, server, last);
            } else if has_no_maxmemory(server) {
                self.give_back_maxmemory(assessment, resource, component, server, last);
            }
        }
        let fixed = unfixed.extract_if(.., |assessment| assessment.should_apply_fix(self.policies));
        fixed.map(Assessment::into_finding).collect()
    }

    /// `existing: keep` leaves a workload alone that Plimsoll has never seen, and has it refused if the policy says so.
    fn may_give_back(&self, assessment: &Assessment, key: &Key) -> bool {
        let Assessment { policy, finding, .. } = assessment;
        let is_left_alone = policy.derivation.existing == Existing::Keep
            && (!self.history.stored.is_some_and(MarkedObject::has_mark)
                || policy.action(&finding.rule, finding.severity).1 == Action::Deny);
        !is_left_alone && !self.history.rollback_revision.is_some_and(|revision| revision.gives_up(key))
    }

    fn give_back_maxmemory(
        &self,
        assessment: &mut Assessment,
        resource: Resource,
        component: &ComponentModel,
        server: &Container,
        last: LastBound,
    ) {
        let derivation = assessment.policy.derivation;
        let facts = ServerFacts::new(Occasion::Fix { proposed: None }, derivation, &component.model, server);
        let Some(bound) = last.choose_maxmemory(&facts) else { return };
        let context = self.build_rule_context(resource.object, component);
        replace_maxmemory_in_fix(assessment, &context, server, &bound);
        assessment.withhold_if_delivery_forbidden(&context.owned);
    }

    fn give_back_limit(&self, assessment: &mut Assessment, resource: Resource, server: &Container, last: LastBound) {
        let (policy, Some(component)) = (assessment.policy, resource.components.first()) else { return };
        let workload = &*component.model;
        // A limit that exceeds the Pod's own request would make the update invalid.
        if !workload.pod_memory.is_unset() || server.memory.malformed_request().is_some() {
            return;
        }
        let request = server.memory.request.as_ref().map(|request| request.bytes);
        let revision = self.history.rollback_revision.filter(|revision| !revision.keeps_bound);
        let (last, limits) = if let Some(revision) = revision {
            let last = last.with_amounts_of(&revision.mark, &server.name);
            (last, vec![last.choose_limit(None, request, None)])
        } else {
            let Some(last) = self.find_last_bound_with_limit(assessment, resource, server, last) else { return };
            let own = Earlier::from_server(server).map(|own| own.bytes);
            let needed = own.map(|own| policy.derivation.smallest_limit_for_server(workload, server, own));
            let default = policy.default_memory.map(MemorySize::bytes);
            // The namespace has had room for the last limit, but may have none for the default.
            let least = needed.filter(|_| own > last.maxmemory);
            (last, vec![last.choose_limit(default, request, needed), last.choose_limit(None, request, least)])
        };
        let mut limits = limits.into_iter().flatten().peekable();
        while let Some(limit) = limits.next() {
            let amount = |bytes| Quantity::of_bytes(bytes).to_string();
            let mut fix = Fix::safe(&format!("set the memory limit to {}: it had a limit before", amount(limit)))
                .add(server.at.join("resources/limits/memory"), amount(limit));
            let last_request = if revision.is_some() { last.request } else { last.choose_request(limit) };
            if let Some(bytes) = last_request.filter(|_| request.is_none()) {
                fix = fix.add(server.at.join("resources/requests/memory"), amount(bytes));
            }
            assessment.replace_fix(fix);
            assessment.withhold_reasons.clear();
            assessment.finding.remarks.clear();
            if limits.peek().is_some() {
                let (assessments, changes) = (std::slice::from_mut(assessment), ComponentChanges::default());
                self.withhold_fixes_over_namespace_capacity(assessments, resource.object, workload, &changes);
            }
            if !assessment.withhold_reasons.iter().any(|reason| matches!(reason, WithholdReason::NoCapacity(_))) {
                return;
            }
        }
    }

    /// Returns the last bound if it has a limit that may come back.
    fn find_last_bound_with_limit(
        &self,
        assessment: &Assessment,
        resource: Resource,
        server: &Container,
        mut last: LastBound,
    ) -> Option<LastBound> {
        let (policy, old) = (assessment.policy, &*self.history.old_components.first()?.model);
        let before = old.servers().find(|before| before.name == server.name)?;
        last.maxmemory =
            last.maxmemory.or_else(|| find_adopted_maxmemory(self.policies, policy, resource.object, before));
        // An update that bypassed the webhook has removed it. Data that has grown without any bound since may not load.
        if last.limit.is_none() && !(has_no_maxmemory(before) && may_load_data_at_startup(old, before)) {
            let marked = last.with_amounts_of(self.history.stored?.all_mark_entries(), &server.name);
            last = LastBound { request: last.request.or(marked.request), ..marked };
        }
        last.is_complete(policy.derivation.ratio).then_some(last)
    }
}
