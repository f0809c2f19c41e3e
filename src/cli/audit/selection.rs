//! The workloads and servers that the arguments of an audit select.

use std::collections::{BTreeMap, BTreeSet};

use kube::core::SelectorExt as _;

use crate::audit::{AuditCommand, LiveQueryResults, Shard, parse_selector};
use crate::cli::args::cluster::ClusterArgs;
use crate::cli::args::diagnostics::{print_diagnostics, print_note};
use crate::cli::args::running::RunningArgs;
use crate::cli::args::workload::WorkloadName;
use crate::cli::failure::CliError;
use crate::cli::progress::{self};
use crate::kubernetes::{ObjectRef, to_printable_line};
use crate::manifests::ManifestWorkload;
use crate::policy::Policies;
use crate::report::RunReport;
use crate::yaml::Diagnostic;

pub(super) struct AuditSelection<'a> {
    pub(super) names: Vec<AuditedWorkloadName<'a>>,
    /// The namespaces of `-n`, unless `-A` overrides them.
    pub(super) namespaces: &'a [String],
    /// The namespaces that the error message lists if a named workload is not found.
    pub(super) searched: &'a [String],
    pub(super) selector: &'a str,
    pub(super) shard: Option<Shard>,
    pub(super) running: &'a RunningArgs,
    /// The cluster's arguments; `None` if a dump is audited.
    pub(super) cluster: Option<&'a ClusterArgs>,
}

impl AuditSelection<'_> {
    /// Removes the parts of `report` that concern workloads outside the selection.
    pub(super) fn remove_unselected_from_report(&self, report: &mut RunReport) {
        report.exceptions.retain(|exception| self.is_in_shard(&exception.finding().workload));
        if !self.names.is_empty() {
            let named: BTreeSet<&ObjectRef> = report.workloads.iter().map(|checked| &checked.workload.object).collect();
            report.exceptions.retain(|exception| named.contains(&exception.finding().workload));
        }
        // The memory that fixes add to the nodes can't be computed from only some of the workloads.
        if self.shard.is_some() || !self.names.is_empty() {
            report.nodes = None;
        }
    }

    /// Prints a hint if the `-l` selector matches namespaces, since `-l` selects only by the labels of workloads.
    pub(super) fn print_hint_if_selector_matches_namespaces(&self, policies: &Policies) {
        let Ok(selector) = parse_selector(self.selector) else { return };
        let labelled = policies.labels_by_namespace_name().iter().filter(|(_, labels)| selector.matches(labels));
        let labelled = labelled.filter(|(name, _)| self.namespaces.is_empty() || self.namespaces.contains(name));
        let names: Vec<&str> = labelled.map(|(name, _)| name.as_str()).collect();
        if !names.is_empty() && !selector.matches(&BTreeMap::new()) {
            let names = to_printable_line(&names.join(","));
            print_note(format!(
                "-l reads the labels of workloads; `-n {names}` audits the namespaces with these labels"
            ));
        }
    }

    /// Prints a note for each `-n` namespace that has no audited workload and is not known to exist.
    pub(super) fn warn_of_unknown_namespaces(&self, policies: &Policies, report: &RunReport) {
        for name in self.namespaces.iter().filter(|name| !policies.labels_by_namespace_name().contains_key(*name)) {
            if !report.workloads.iter().any(|checked| checked.workload.object.namespace == *name) {
                print_note(format!("no workload was audited in namespace {name}; check its name"));
            }
        }
    }

    fn is_in_shard(&self, workload: &ObjectRef) -> bool {
        self.shard.is_none_or(|shard| shard.contains_namespace(&workload.namespace))
    }
}

impl AuditCommand for AuditSelection<'_> {
    type Error = CliError;

    fn retain_selected_workloads(&self, workloads: &mut Vec<ManifestWorkload>) -> Result<(), CliError> {
        if !self.namespaces.is_empty() {
            workloads.retain(|workload| self.namespaces.contains(&workload.workload.object.namespace));
        }
        if self.cluster.is_none() {
            let selector = parse_selector(self.selector).map_err(|error| CliError::Usage(error.to_string()))?;
            workloads.retain(|workload| selector.matches(&workload.labels()));
        }
        workloads.retain(|workload| self.is_in_shard(&workload.workload.object));
        retain_named_workloads(workloads, &self.names, self.searched)
    }

    fn query_running_servers(&self, workloads: &mut [ManifestWorkload]) -> Result<LiveQueryResults, CliError> {
        if !self.running.should_query_servers() {
            return Ok(LiveQueryResults::default());
        }
        progress::start_stage("Querying servers");
        let queried = self.running.query_running_servers(self.cluster, workloads, !self.names.is_empty())?;
        progress::start_stage("Checking workloads");
        Ok(queried)
    }

    fn print_diagnostics(&self, notes: &[Diagnostic]) {
        print_diagnostics(notes);
    }
}

/// A `[KIND/]NAME` argument that selects workloads to audit.
pub(super) struct AuditedWorkloadName<'a> {
    text: &'a str,
    /// The parsed `KIND/NAME`; `None` for a name without a kind.
    with_kind: Option<WorkloadName>,
}

impl<'a> AuditedWorkloadName<'a> {
    pub(super) fn parse(text: &'a str) -> Result<Self, CliError> {
        Ok(Self { text, with_kind: text.contains('/').then(|| WorkloadName::parse(text)).transpose()? })
    }

    /// Returns true if this argument names `workload`. A component matches by its own name or by its custom resource's.
    fn matches(&self, workload: &ManifestWorkload) -> bool {
        let mut objects = [workload.name(), &workload.workload.object].into_iter();
        objects.any(|object| self.with_kind.as_ref().map_or(object.name == self.text, |name| name.matches(object)))
    }
}

/// Keeps only the workloads that `names` select, if any names are given. A name that matches nothing is an error, so
/// that it doesn't pass as a clean audit.
fn retain_named_workloads(
    workloads: &mut Vec<ManifestWorkload>,
    names: &[AuditedWorkloadName],
    searched_namespaces: &[String],
) -> Result<(), CliError> {
    if let Some(name) = names.iter().find(|name| !workloads.iter().any(|workload| name.matches(workload))) {
        let place = match searched_namespaces {
            [] => String::new(),
            _ => format!(" in namespace {}; `-A` looks in all", searched_namespaces.join(" or ")),
        };
        return Err(CliError::Usage(to_printable_line(&format!("there is no Redis workload {}{place}", name.text))));
    }
    if !names.is_empty() {
        // Naming one component keeps all components of its custom resource, because they are judged together.
        let named = workloads.iter().filter(|workload| names.iter().any(|name| name.matches(workload)));
        let named: BTreeSet<ObjectRef> = named.map(|workload| workload.name().clone()).collect();
        workloads.retain(|workload| named.contains(workload.name()));
    }
    Ok(())
}
