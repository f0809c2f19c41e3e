//! The command that gives a workload the memory that its data needs, and what a restart does to that data.

use super::decide::AdoptionStep;
use super::plan::{AdoptCommand, WorkloadAdoptionPlan, format_workload_arguments};
use super::subject::configured_nonzero_maxmemory;
use crate::kubernetes::{Quantity, quote_for_shell, string_in_map};
use crate::workload::Topology;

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

    /// Returns the commands that raise the limit in the cluster and then adopt the server. `None` if Helm or a
    /// controller would undo that, if the restart needs care, or if more than one container's limit has to change.
    pub(super) fn format_resize_without_manifests(&self, adopt: &AdoptCommand) -> Option<String> {
        let subject = &self.subject;
        let name = subject.workload_ref();
        let [server] = subject.workload.servers().collect::<Vec<_>>()[..] else { return None };
        let is_managed = subject.resource.is_some()
            || subject.workload.gitops.is_some()
            || string_in_map(&subject.stored, "/metadata/annotations", "meta.helm.sh/release-name").is_some();
        let is_rehearsed = name.group() == "apps"
            && (name.kind == "StatefulSet" || name.kind == "Deployment")
            && matches!(subject.workload.topology, Topology::Standalone | Topology::Replication);
        let has_pod_resources = subject.stored.pointer("/spec/template/spec/resources").is_some();
        if is_managed
            || !is_rehearsed
            || has_pod_resources
            || self.can_resize_running_servers()
            || configured_nonzero_maxmemory(server).is_some()
            || !subject.restart.as_ref()?.is_plain_restart()
        {
            return None;
        }
        let limit = Quantity::of_bytes(self.decision.needed_limit?);
        let target = format!("{}{}", format_workload_arguments(name), adopt.cluster_options);
        Some(format!(
            "kubectl set resources {target} -c {} --limits=memory={limit} --requests=memory={limit} \
             && kubectl rollout status {target} && {} --apply --now",
            quote_for_shell(&server.name),
            adopt.for_workload(name)
        ))
    }

    /// Describes the loss of data at the rollout that makes an adoption permanent; `None` if the data comes back.
    pub(super) fn describe_loss_after_adoption(&self) -> Option<String> {
        let restart = self.subject.restart.as_ref()?;
        (self.decision.step == AdoptionStep::Adopted && !restart.keeps_data())
            .then(|| restart.describe_effect_of_applying())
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
