//! Finds the unchanged Helm releases that must be rendered too, because the rules need them: the clients of an affected
//! Redis server, and the servers of a changed client. Before a release is rendered, the only evidence is that it
//! mentions their namespace.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use crate::kubernetes::{NamedClient, string_in_map};
use crate::manifests::boundary::PathBoundary;
use crate::manifests::purposes::index_redis_clients;
use crate::manifests::render::gitops::fields::list_fields_that_rendering_does_not_apply;
use crate::manifests::render::gitops::ignores::{DEPLOYING_KINDS, list_deployed_non_chart_folders};
use crate::manifests::render::helm::job::HelmJob;
use crate::manifests::render::tools::vetted_copy::ChartFiles;
use crate::manifests::render::trace::origin::layer_from_document;
use crate::manifests::set::ManifestSet;
use crate::policy::RepositoryPurposes;
use crate::purpose::PURPOSE;
use crate::rules::IGNORE;

/// The facts of one checkout that can affect workloads in other manifest sets. They are stored as text, so that two
/// checkouts can be compared.
#[derive(Default)]
pub(crate) struct FactsAffectingOtherReleases {
    /// The namespaces that contain both a Redis workload and an object that a change affects.
    affected_server_namespaces: BTreeSet<String>,
    /// For each namespace, the clients of its Services, its PersistentVolumeClaims and its Namespace object, as text.
    by_namespace: BTreeMap<String, Vec<String>>,
    /// For each Redis proxy, the namespace of the proxy and the namespace of its server.
    proxies: Vec<[String; 2]>,
    /// The Flux and Argo CD objects, as JSON, that have a Plimsoll annotation or change the deployed manifests in
    /// unknown ways.
    deployers: BTreeSet<String>,
    /// The folders that are deployed by Flux or Argo CD objects with a Plimsoll annotation or with options that
    /// Plimsoll does not apply.
    pub(crate) deployed_folders: Vec<PathBuf>,
}

/// The selection of Helm releases that are rendered although no change affects them.
pub(crate) enum UnchangedReleasesToRender {
    All,
    OfNamespaces(BTreeSet<String>),
}

impl FactsAffectingOtherReleases {
    /// Adds the facts of a manifest set. If `compares_checkouts` is false, only the objects that a change affects
    /// count.
    pub(crate) fn add_manifest_set(&mut self, set: &ManifestSet, compares_checkouts: bool, boundary: &PathBoundary) {
        let reached = set.documents().iter().filter(|document| document.is_affected_by_change);
        let reached: BTreeSet<&String> = reached.map(|document| &document.name.namespace).collect();
        if !reached.is_empty() {
            let namespaces = set.redis_workloads().into_iter().map(|workload| workload.name().namespace.clone());
            self.affected_server_namespaces.extend(namespaces.filter(|namespace| reached.contains(namespace)));
        }
        let mut repository = RepositoryPurposes::default();
        index_redis_clients(&mut repository, set);
        for (service, summaries) in repository.clients {
            for summary in summaries {
                let client = NamedClient::from_workload_or_stub_object(&summary);
                if client.client.proxy.is_some() {
                    self.proxies.push([client.name.namespace.clone(), service.namespace.clone()]);
                }
                if compares_checkouts || is_client_affected_by_change(&client, set) {
                    let fact = format!("{} {summary}", service.defined_at.is_some());
                    self.by_namespace.entry(service.namespace.clone()).or_default().push(fact);
                }
            }
        }
        if compares_checkouts {
            for claim in set.documents_of_kind("PersistentVolumeClaim") {
                self.by_namespace
                    .entry(claim.name.namespace.clone())
                    .or_default()
                    .push(claim.load_object_without_caching().to_string());
            }
        }
        for document in
            set.documents_of_kind("Namespace").filter(|document| compares_checkouts || document.is_affected_by_change)
        {
            self.by_namespace.entry(document.name.name.clone()).or_default().push(document.load_object().to_string());
        }
        for document in DEPLOYING_KINDS
            .iter()
            .flat_map(|kind| set.documents_of_kind(kind))
            .filter(|document| compares_checkouts || document.is_affected_by_change)
        {
            let object = document.load_object();
            let is_annotated =
                [PURPOSE, IGNORE].iter().any(|key| string_in_map(object, "/metadata/annotations", key).is_some());
            if is_annotated || !list_fields_that_rendering_does_not_apply(object).is_empty() {
                for folder in list_deployed_non_chart_folders(
                    document,
                    &layer_from_document(document, set.origin()),
                    &document.file,
                    boundary,
                ) {
                    self.deployers.insert(object.to_string());
                    self.deployed_folders.push(folder);
                }
            }
        }
    }
}

impl UnchangedReleasesToRender {
    pub(crate) fn from_differing_facts(
        checkout_facts: &FactsAffectingOtherReleases,
        other_checkout_facts: &FactsAffectingOtherReleases,
    ) -> Self {
        if checkout_facts.deployers != other_checkout_facts.deployers {
            return Self::All;
        }
        let mut namespaces =
            &checkout_facts.affected_server_namespaces | &other_checkout_facts.affected_server_namespaces;
        let known_namespaces = checkout_facts.by_namespace.keys().chain(other_checkout_facts.by_namespace.keys());
        namespaces.extend(
            known_namespaces
                .filter(|name| checkout_facts.by_namespace.get(*name) != other_checkout_facts.by_namespace.get(*name))
                .cloned(),
        );
        let proxies = || checkout_facts.proxies.iter().chain(&other_checkout_facts.proxies);
        while let Some(ends) = proxies().find(|[from, to]| namespaces.contains(from) != namespaces.contains(to)) {
            namespaces.extend(ends.clone());
        }
        Self::OfNamespaces(namespaces)
    }

    pub(in crate::manifests::render) fn includes_job(&self, job: &HelmJob) -> bool {
        let Self::OfNamespaces(namespaces) = self else { return true };
        if namespaces.is_empty() {
            return false;
        }
        let Ok(invocation) = &job.release.invocation else { return false };
        let mut texts = vec![
            invocation.namespace.clone(),
            invocation.release.clone(),
            invocation.read_values_and_post_renderers_as_text(),
        ];
        for folder in invocation.local_chart().iter().flat_map(|chart| chart.list_own_and_local_dependency_folders()) {
            let chart_files =
                ChartFiles::list_in_chart(&folder, &["values.yaml", "templates", "files", "config", "charts"]).files;
            texts.extend(chart_files.iter().filter_map(|chart_file| chart_file.file.read_text()));
        }
        // A template may assemble a namespace such as `shop-prod` from its parts, so each part is searched for
        // separately.
        let is_named = |word: &str| texts.iter().any(|text| text.contains(word));
        namespaces.iter().any(|namespace| namespace.split('-').all(is_named))
    }
}

/// Returns true if a change affects a Redis client, or a ConfigMap from which the client gets a server's address.
pub(super) fn is_client_affected_by_change(client: &NamedClient, set: &ManifestSet) -> bool {
    let mentioning_objects = client.client.mentions.iter().map(|mention| client.place_of_host_mention(mention).object);
    mentioning_objects
        .chain([client.name.clone()])
        .any(|name| set.documents_named(&name).any(|document| document.is_affected_by_change))
}
