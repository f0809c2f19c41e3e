//! Gives a server that was adopted without a memory limit the recorded limit and its maxmemory.

use serde_json::Value;

use super::assessment::Assessment;
use super::assessor::Assessor;
use crate::engine::mutate::prior_maxmemory::{MaxmemoryValue, find_maxmemory_and_limit};
use crate::engine::resource::{ComponentModel, find_component};
use crate::kubernetes::quote_for_shell;
use crate::rules::maxmemory::size::{self, MAXMEMORY};
use crate::rules::{self, Measurement, has_no_maxmemory, may_load_data_at_startup};
use crate::workload::Container;

/// A server that still lacks the limit which `plimsoll adopt` recorded for it.
pub(super) struct AdoptedServer<'c> {
    server: &'c Container,
    maxmemory: u64,
    /// The reason why the limit might kill the server as it loads its data.
    doubt: Option<String>,
}

impl Assessor<'_, '_> {
    pub(super) fn list_adopted_servers<'c>(
        &self,
        resource: &Value,
        component: &'c ComponentModel,
    ) -> Vec<AdoptedServer<'c>> {
        let Some(measurement) = Measurement::read_if_adopted(resource) else { return Vec::new() };
        let policy = self.policy_for_component(resource, component);
        let Some(old) = find_component(self.old_components, component.name()).map(|old| &*old.model) else {
            return Vec::new();
        };
        let workload = &*component.model;
        let mut adopted = Vec::new();
        for server in workload.servers().filter(|server| server.memory.most_bytes().is_none()) {
            let Some(&limit) = measurement.limits.get(&server.name) else { continue };
            let Some(derived) = policy.derivation.maxmemory_for(workload, server, limit) else { continue };
            let maxmemory = measurement.highest_maxmemory_set(&server.name).unwrap_or(derived);
            // The record is out of date once the server has run under a limit, or under a higher maxmemory.
            let had_limit = old.servers().any(|old| old.name == server.name && old.memory.most_bytes().is_some());
            let had_more = find_maxmemory_and_limit(Some(old), &server.name).is_some_and(|(old, _)| old > maxmemory);
            if had_limit || (had_more && has_no_maxmemory(server)) {
                continue;
            }
            let doubt = match self.policies.now.and_then(|now| measurement.age_in_days_if_stale(now)) {
                _ if measurement.exceeds(&server.name, maxmemory.max(derived)) => {
                    Some(format!("its data has outgrown {}", size::format_quantity(limit)))
                }
                Some(days) if may_load_data_at_startup(workload, server) => {
                    Some(format!("its data was measured {days} days ago"))
                }
                _ => None,
            };
            let namespace = quote_for_shell(&workload.object.namespace);
            let doubt = doubt.map(|doubt| format!("{doubt}; run `plimsoll adopt -n {namespace} --apply --now`"));
            adopted.push(AdoptedServer { server, maxmemory, doubt });
        }
        adopted
    }
}

impl AdoptedServer<'_> {
    /// Makes both fixes safe. The limit's stage comes first, so this maxmemory is written only if the limit is withheld.
    pub(super) fn allow_fixes(&self, assessments: &mut [Assessment]) {
        for assessment in assessments {
            if self.is_missing_maxmemory(assessment) {
                let maxmemory = MaxmemoryValue { bytes: self.maxmemory, derived: None };
                maxmemory.set_as_safe_fix(assessment, self.server, "`plimsoll adopt` chose it");
            } else if self.is_missing_limit(assessment) {
                match &self.doubt {
                    Some(doubt) => assessment.withhold_fix_as_risky(doubt, false),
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
        assessment.violation.subject == self.server.name && assessment.missing_directive() == Some(MAXMEMORY)
    }

    fn is_missing_limit(&self, assessment: &Assessment) -> bool {
        assessment.violation.subject == self.server.name
            && !assessment.fix_edits().is_empty()
            && rules::entry(&assessment.violation.rule).is_some_and(|entry| entry.info.with_first_limit.is_some())
    }
}
