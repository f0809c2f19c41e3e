//! Selects the findings that `--changed` reports: all findings of an affected workload, and those findings of other
//! workloads that depend on an affected object.

use std::collections::BTreeSet;

use super::neighbours::is_client_affected_by_change;
use crate::engine::{Judged, list_all_service_names};
use crate::kubernetes::{NamedClient, format_namespace_slash_service_key};
use crate::manifests::render::project::Project;
use crate::manifests::workload::ManifestWorkload;
use crate::policy::{Policies, PurposeDeclaration, RepositoryPurposes};
use crate::purpose::{KnownPurpose, Purpose, PurposeSource};

pub(crate) struct AffectedWorkloads<'a> {
    policies: &'a Policies,
    /// The names of the Namespaces that a change affects; empty unless a policy selects by namespace labels.
    namespaces: BTreeSet<&'a str>,
    /// The Services that are used by Redis clients which a change affects.
    services: BTreeSet<String>,
}

impl<'a> AffectedWorkloads<'a> {
    /// Collects the Namespaces and Services that a change affects; `None` unless `--changed` limits the report.
    pub(crate) fn new_if_limited_to_changed_files(project: &'a Project, policies: &'a Policies) -> Option<Self> {
        if !project.is_limited_to_changed {
            return None;
        }
        let mut reached = Self { policies, namespaces: BTreeSet::new(), services: BTreeSet::new() };
        for set in project.manifest_sets() {
            let namespaces = set
                .documents_of_kind("Namespace")
                .filter(|document| document.is_affected_by_change && policies.needs_namespaces());
            reached.namespaces.extend(namespaces.map(|document| document.name.name.as_str()));
            for (service, summaries) in set.redis_clients_by_service() {
                if summaries.iter().any(|summary| {
                    is_client_affected_by_change(&NamedClient::from_workload_or_stub_object(summary), set)
                }) {
                    reached.services.insert(service.clone());
                }
            }
        }
        Some(reached)
    }

    pub(crate) fn should_report_workload(&self, workload: &ManifestWorkload) -> bool {
        self.is_workload_directly_affected_by_change(workload)
            || workload.judge(self.policies).iter().any(self.make_filter_for_affected_findings(workload))
    }

    /// Returns a predicate that is true for the findings of `workload` that `--changed` reports.
    pub(crate) fn make_filter_for_affected_findings(&self, workload: &ManifestWorkload) -> impl Fn(&Judged) -> bool {
        let (is_whole, findings_as_cache) = (
            self.is_workload_directly_affected_by_change(workload),
            self.fingerprints_as_cache_if_client_changed(workload),
        );
        move |Judged { finding, .. }: &Judged| {
            let mut places = finding.related.iter().map(|related| &related.place).chain([&finding.at]);
            is_whole
                || places.any(|place| {
                    workload.find_nearest_document(&place.object).is_some_and(|document| document.is_affected_by_change)
                })
                || findings_as_cache.as_ref().is_some_and(|others| !others.contains(&finding.fingerprint()))
        }
    }

    fn is_workload_directly_affected_by_change(&self, workload: &ManifestWorkload) -> bool {
        let namespace = &workload.name().namespace;
        workload.list_own_referenced_and_service_documents().iter().any(|document| document.is_affected_by_change)
            || workload
                .manifest_set()
                .documents_of_kind("LimitRange")
                .any(|document| document.is_affected_by_change && document.name.namespace == *namespace)
            || self.namespaces.contains(namespace.as_str())
    }

    /// Returns the fingerprints of the findings that the workload would have even as a cache; `None` unless its purpose
    /// may be inferred from a client that a change affects.
    fn fingerprints_as_cache_if_client_changed(&self, workload: &ManifestWorkload) -> Option<BTreeSet<String>> {
        let services = list_all_service_names(&workload.workload, workload.object(), workload.inventory());
        let has_client = services
            .iter()
            .any(|name| self.services.contains(&format_namespace_slash_service_key(&workload.name().namespace, name)));
        if !has_client || workload.find_purpose(self.policies)?.source != PurposeSource::Client {
            return None;
        }
        let purpose = KnownPurpose::from_declaration(Purpose::Cache, PurposeSource::Settings);
        let declarations = vec![PurposeDeclaration { purpose, paths: Vec::new(), workloads: Vec::new() }];
        let policies = self
            .policies
            .clone()
            .with_repository_purposes(RepositoryPurposes { declarations, ..RepositoryPurposes::default() });
        Some(workload.judge(&policies).iter().map(|judged| judged.finding.fingerprint()).collect())
    }
}
