//! The command that gives a workload the memory that its data needs, and what a restart does to that data.

use super::decide::AdoptionStep;
use super::plan::{AdoptCommand, WorkloadAdoptionPlan};
use super::subject::configured_nonzero_maxmemory;
use crate::kubernetes::{Quantity, scalar_to_string};
use crate::workload::{ChartRelease, ChartSection, SUBCHART_HINT, find_name_of_matching_bitnami_resources_preset};

impl WorkloadAdoptionPlan {
    /// Returns true if the limit is only recorded so far, so that `adopt --memory` changes it without a restart.
    pub(super) fn can_resize_running_servers(&self) -> bool {
        let subject = &self.subject;
        subject.workload.servers().all(|container| {
            subject.first_limits.contains_key(&container.name) && configured_nonzero_maxmemory(container).is_none()
        }) && self.servers.iter().all(|server| subject.is_maxmemory_unset_or_set_by_adopt(server))
    }

    pub(super) fn format_resize_command(&self, adopt: &AdoptCommand) -> Option<String> {
        let limit = self.decision.needed_limit?;
        if self.can_resize_running_servers() {
            let command = adopt.for_workload(self.subject.workload_ref());
            return Some(format!("{command} --memory {} --apply --now", Quantity::of_bytes(limit)));
        }
        Some(self.subject.resize_command.as_ref()?.format(limit))
    }

    /// Returns the Helm values keys of the server, if a known chart has rendered it.
    pub(super) fn find_chart_section(&self) -> Option<(&'static str, &'static ChartSection)> {
        let server = self.subject.workload.servers().next().filter(|_| self.subject.resource.is_none())?;
        let release = ChartRelease::recognise_from_workload(&self.subject.stored, &server.name)?;
        Some((release.chart.name, release.values_section_of_server_or_sentinel(false)?))
    }

    /// Lists the values that give the servers a memory limit, for whoever deploys them.
    pub(super) fn list_values_for_limit(&self, limit: u64) -> Vec<String> {
        // Another server of the Pod may need its higher limit.
        let servers = self.subject.workload.servers().filter(|server| server.memory.limit_bytes() <= Some(limit));
        let limit = Quantity::of_bytes(limit);
        let assign = |key: &str| format!("{key}.limits.memory={limit},{key}.requests.memory={limit}");
        if let Some((chart, section)) = self.find_chart_section() {
            let mut values = vec![assign(section.resources)];
            // Any value under `resources` switches the whole preset off.
            let server = self.subject.workload.servers().next();
            let resources = server.and_then(|server| server.at.key("resources").find(&self.subject.stored));
            if let Some(resources) =
                resources.filter(|resources| find_name_of_matching_bitnami_resources_preset(resources, true).is_some())
            {
                for kind in ["requests", "limits"] {
                    values.push(format!(
                        "{}.{kind}.cpu={}",
                        section.resources,
                        scalar_to_string(&resources[kind]["cpu"])
                    ));
                }
            }
            return vec![format!("values of chart {chart}: {}", values.join(",")), SUBCHART_HINT.to_owned()];
        }
        if let Some(resource) = &self.subject.resource {
            return vec![format!("{resource}: a memory limit and request of {limit}")];
        }
        servers.map(|server| format!("container {}: {}", server.name, assign("resources"))).collect()
    }

    /// Describes the restart that the next step needs; `None` if it needs none.
    pub(super) fn describe_restart(&self) -> Option<String> {
        let restarts = match self.decision.step {
            AdoptionStep::RaiseLimit | AdoptionStep::NeedsLimit => !self.can_resize_running_servers(),
            AdoptionStep::AdoptAtRollout | AdoptionStep::AdoptedWithMaxmemoryPending => true,
            // An operator may apply a directive to its running servers.
            AdoptionStep::NeedsManualConfiguration => self.subject.resource.is_none(),
            _ => !self.list_maxmemory_edits_user_must_make_in_manifest().is_empty(),
        };
        Some(self.subject.restart.as_ref().filter(|_| restarts)?.describe_effect_of_applying())
    }
}
