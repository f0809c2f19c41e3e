//! Gives a server that was adopted without a memory limit the recorded limit and its maxmemory.

use serde_json::Value;

use super::assessment::Assessment;
use super::assessor::Assessor;
use crate::engine::bound::find_maxmemory;
use crate::engine::measured_server::MeasuredServer;
use crate::engine::message::warning::{object_name_or_kind, pack_clauses_into_warnings};
use crate::engine::request::intent::is_opted_out;
use crate::engine::resource::{ComponentModel, Resource};
use crate::engine::unread_config::format_adopt_command;
use crate::kubernetes::{Lookup, ObjectRef};
use crate::policy::Mode;
use crate::rules::maxmemory::size::{self, MAXMEMORY};
use crate::rules::{self, Measurement, has_no_maxmemory};
use crate::workload::Container;

/// A server that still lacks the limit which `plimsoll adopt` recorded for it.
pub(super) struct AdoptedServer<'c> {
    pub(super) server: &'c Container,
    pub(super) maxmemory: u64,
    /// The reason why the limit might kill the server as it loads its data.
    doubt: Option<String>,
}

impl Assessor<'_, '_> {
    /// Lists the Pods that show whether the measurement of a component still holds.
    pub(crate) fn list_lookups_for_first_limit(&self, resource: &Value, old: &ComponentModel) -> Vec<Lookup> {
        let Some((measurement, stored)) = Measurement::read_if_adopted(resource).zip(self.prior_object()) else {
            return Vec::new();
        };
        let servers = MeasuredServer::list(&measurement, &old.model, stored);
        servers.iter().flat_map(MeasuredServer::list_lookups).collect()
    }

    /// Returns the first warnings of a rollout that withholds a recorded limit.
    pub(crate) fn warn_of_doubted_limit(&self, resource: Resource, target: &ObjectRef) -> Vec<String> {
        let object = resource.object;
        if self.prior_object().is_none_or(|stored| stored.get("spec") == object.get("spec")) || is_opted_out(object) {
            return Vec::new();
        }
        for component in resource.components {
            let policy = self.policy_for_component(object, component);
            let adds_limits = self.policies.effective_mode_of_policy(policy) == Mode::Enforce
                && policy.list_rules_that_mutate_workloads().any(|rule| rule.info.with_first_limit.is_some());
            let doubt = self.list_adopted_servers(object, component).into_iter().find_map(|server| server.doubt);
            if adds_limits && let Some(doubt) = doubt {
                let clauses = vec![
                    format!("{} gets no memory limit, because {doubt}", object_name_or_kind(target)),
                    format!("measure again with {}", format_adopt_command(target)),
                    "a server that holds more than its maxmemory evicts keys or refuses writes".to_owned(),
                ];
                return pack_clauses_into_warnings("Plimsoll", clauses);
            }
        }
        Vec::new()
    }

    pub(super) fn list_adopted_servers<'c>(
        &self,
        resource: &Value,
        component: &'c ComponentModel,
    ) -> Vec<AdoptedServer<'c>> {
        let Some(measurement) = Measurement::read_if_adopted(resource) else { return Vec::new() };
        let policy = self.policy_for_component(resource, component);
        let Some(old) = self.history.find_old(component) else {
            return Vec::new();
        };
        let workload = &*component.model;
        let measured = MeasuredServer::list(&measurement, old, self.prior_object().unwrap_or(resource));
        let mut adopted = Vec::new();
        for server in workload.servers().filter(|server| server.memory.most_bytes().is_none()) {
            let Some(&limit) = measurement.limits.get(&server.name) else { continue };
            let Some(derived) = policy.derivation.maxmemory_for(workload, server, limit) else { continue };
            let maxmemory = measurement.highest_maxmemory_set(&server.name).unwrap_or(derived);
            // The record is out of date once the server has run under a limit, or under a higher maxmemory.
            let had_limit = old.servers().any(|old| old.name == server.name && old.memory.most_bytes().is_some());
            let had_more = find_maxmemory(Some(old), &server.name).is_some_and(|old| old > maxmemory);
            if had_limit || (had_more && has_no_maxmemory(server)) {
                continue;
            }
            let doubt = if measurement.exceeds(&server.name, maxmemory.max(derived)) {
                Some(format!("its data has outgrown {}", size::format_quantity(limit)))
            } else {
                let stored = measured.iter().find(|stored| stored.server.name == server.name);
                stored.and_then(|stored| stored.find_doubt(self.surroundings, self.policies.now))
            };
            adopted.push(AdoptedServer { server, maxmemory, doubt });
        }
        adopted
    }
}

impl AdoptedServer<'_> {
    /// Makes the fix of the missing limit safe, unless the measurement is in doubt.
    pub(super) fn allow_limit(&self, assessments: &mut [Assessment]) {
        for assessment in assessments {
            if self.is_missing_limit(assessment) {
                match &self.doubt {
                    Some(doubt) => assessment.withhold_fix_as_risky(
                        &format!("{doubt}; run `plimsoll adopt` again with --apply --now"),
                        false,
                    ),
                    None => assessment.mark_fix_as_safe(),
                }
            }
        }
    }

    /// Withholds the limit if no maxmemory would come with it, since the server would then grow until it is killed.
    pub(super) fn withhold_limit_without_maxmemory(&self, assessor: &Assessor, assessments: &mut [Assessment]) {
        let gets_maxmemory = assessments.iter().any(|assessment| {
            self.is_missing_maxmemory(assessment)
                && assessment.is_fix_allowed_by_policy(assessor.policies)
                && assessment.is_directive_delivery_allowed()
                && !assessment.fix_changes_other_objects()
        });
        if gets_maxmemory || !has_no_maxmemory(self.server) {
            return;
        }
        for assessment in assessments {
            if self.is_missing_limit(assessment) && assessment.has_safe_fix() {
                assessment.withhold_fix_as_risky("it would get no maxmemory with it", false);
            }
        }
    }

    fn is_missing_maxmemory(&self, assessment: &Assessment) -> bool {
        assessment.finding.subject == self.server.name && assessment.missing_directive() == Some(MAXMEMORY)
    }

    fn is_missing_limit(&self, assessment: &Assessment) -> bool {
        assessment.finding.subject == self.server.name
            && !assessment.fix_edits().is_empty()
            && rules::rule_adds_limit(&assessment.finding.rule)
    }
}
