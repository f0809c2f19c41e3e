//! Determines whether a change affects a Helm release, or a chart that is rendered without a release.

use std::collections::BTreeSet;
use std::fs;

use serde_json::Value;

use super::files::ChangedFiles;
use super::trail::ChangeStatus;
use crate::kubernetes::{array_at, may_be_same_namespace, text_at};
use crate::manifests::document::ManifestDocument;
use crate::manifests::files::parent_folder;
use crate::manifests::render::helm::chart::ChartSource;
use crate::manifests::render::helm::helm_invocation::HelmInvocation;
use crate::manifests::render::helm::job::{HelmJob, has_remote_chart_or_cannot_be_rendered};
use crate::manifests::render::obstacle::RenderError;
use crate::manifests::render::tools::command::RenderTools;
use crate::manifests::set::ManifestSet;

impl ChangedFiles {
    /// Returns the change status of a Helm job, based on its chart and its values files.
    pub(in crate::manifests::render) fn change_status_of_job(&self, job: &HelmJob) -> ChangeStatus {
        match (&job.release.invocation, &job.release.chart) {
            (Ok(invocation), _) => ChangeStatus {
                is_changed: self.affects_helm_invocation(invocation),
                identity: invocation.cache_key_relative_to(self.checkout_root()),
            },
            (Err(_), Some(ChartSource::Local(chart))) => {
                let is_changed = self.affects_chart(chart)
                    || self.has_non_documentation_change_in_folders(std::slice::from_ref(&chart.folder.canonical));
                ChangeStatus { is_changed, identity: self.format_relative_to_checkout(&chart.folder.canonical) }
            }
            (Err(_), chart) => ChangeStatus { is_changed: false, identity: format!("{chart:?}") },
        }
    }

    /// Returns the change status of a Helm release, based on its chart, its values and the `installer` object that
    /// defines it. The first of `sets` contains `installer`.
    pub(in crate::manifests::render) fn change_status_of_release(
        &self,
        job: &HelmJob,
        installer: &ManifestDocument,
        sets: &[&ManifestSet],
    ) -> ChangeStatus {
        let ChangeStatus { mut is_changed, identity } = self.change_status_of_job(job);
        let spec = &installer.load_object()["spec"];
        // These checks are needed only for an explicit list of changed files. In a comparison of checkouts, `identity`
        // already reveals changed objects.
        if self.is_explicit_list_rather_than_diff() {
            is_changed |= installer.is_affected_by_change
                || is_values_or_chart_source_affected_by_change(installer, sets)
                || self.affects_application_set_git_generators(&spec["generators"]);
        }
        if job.release.invocation.is_err() && !is_changed {
            let folder = parent_folder(&fs::canonicalize(&*job.location.file).unwrap_or_default());
            is_changed = is_values_or_chart_source_affected_by_change(installer, sets)
                || self.affects_paths_mentioned_in(&spec.to_string(), &folder)
                || (spec.get("valuesFrom").is_some() && self.affects_values_files_below(&folder));
        }
        let referenced_objects = if has_remote_chart_or_cannot_be_rendered(job) {
            serialize_namespace_and_objects_used_by_release(job, installer, sets)
        } else {
            BTreeSet::new()
        };
        let application = job.release.invocation.as_ref().ok().and_then(|invocation| invocation.application.as_deref());
        let mut object = without_reconcile_timing_fields(installer.load_object());
        // Adding an element to an ApplicationSet's generators does not change its other Applications.
        if application.is_some()
            && let Some(generators) = object.pointer_mut("/spec/generators")
        {
            *generators = Value::Null;
        }
        ChangeStatus {
            is_changed,
            identity: format!("{identity} {referenced_objects:?} {object} {}", application.unwrap_or(&Value::Null)),
        }
    }

    /// Returns true if a git generator of an ApplicationSet may read a changed file.
    fn affects_application_set_git_generators(&self, generators: &Value) -> bool {
        generators.as_array().into_iter().flatten().any(|generator| {
            let mut patterns = array_at(generator, "/git/files").iter().map(|entry| text_at(entry, "/path"));
            patterns.any(|pattern| {
                self.list_changed_paths().iter().any(|file| may_match_glob(pattern, &file.to_string_lossy()))
            }) || ["matrix", "merge"]
                .iter()
                .any(|key| self.affects_application_set_git_generators(&generator[key]["generators"]))
        })
    }

    /// Runs Helm, only once for both checkouts if the input files are unchanged. A different `round` forces another
    /// run, which reveals randomly generated values.
    pub(in crate::manifests::render) fn run_helm_cached(
        &self,
        invocation: &HelmInvocation,
        tools: &RenderTools,
        round: u8,
    ) -> Result<String, RenderError> {
        if self.affects_helm_invocation(invocation) {
            return invocation.run_helm_template(tools);
        }
        self.run_once_for_both_checkouts(
            format!("{round} {}", invocation.cache_key_relative_to(self.checkout_root())),
            || invocation.run_helm_template(tools),
        )
    }
}

/// Returns a copy of a release object without the fields that only control when it is reconciled.
fn without_reconcile_timing_fields(release_object: &Value) -> Value {
    let mut object = release_object.clone();
    for pointer in ["/spec", "/spec/chart/spec"] {
        if let Some(Value::Object(fields)) = object.pointer_mut(pointer) {
            fields.retain(|key, _| !["dependsOn", "interval", "timeout"].contains(&key.as_str()));
        }
    }
    object
}

/// Returns, as text, the release's Namespace and the PersistentVolumeClaims and ConfigMaps that its values name.
/// Removing any of these objects harms the Redis server, even if the chart is not available.
fn serialize_namespace_and_objects_used_by_release(
    job: &HelmJob,
    release_object: &ManifestDocument,
    sets: &[&ManifestSet],
) -> BTreeSet<String> {
    let (namespace, values) = match &job.release.invocation {
        Ok(invocation) => (&invocation.namespace, invocation.read_values_and_post_renderers_as_text()),
        Err(_) => (&release_object.name.namespace, release_object.load_object()["spec"].to_string()),
    };
    // Charts take the names of existing objects under keys such as `existingClaim`.
    let starts = values.split("existing").skip(1).filter_map(|rest| rest.split_once([':', '=']));
    let names: Vec<&str> = starts
        .filter_map(|(_, rest)| rest.split([' ', '"', '\'', ',', '}', '\\', '\n']).find(|word| !word.is_empty()))
        .collect();
    let mut objects = BTreeSet::new();
    for set in sets {
        if set.documents_of_kind("Namespace").any(|document| document.name.name == *namespace) {
            objects.insert(namespace.clone());
        }
        for document in set.documents_of_kind("PersistentVolumeClaim").chain(set.documents_of_kind("ConfigMap")) {
            if names.contains(&document.name.name.as_str())
                && may_be_same_namespace(&document.name.namespace, namespace)
            {
                objects.insert(document.load_object_without_caching().to_string());
            }
        }
    }
    objects
}

/// Returns true if a change affects an object from which `release_object` gets its Helm values or its chart.
fn is_values_or_chart_source_affected_by_change(release_object: &ManifestDocument, sets: &[&ManifestSet]) -> bool {
    let (spec, release_name) = (&release_object.load_object()["spec"], &release_object.name);
    let config = serde_json::json!({"kind": "HelmChartConfig", "name": release_name.name});
    let others = [&spec["chartRef"], &spec["chart"]["spec"]["sourceRef"], &config];
    array_at(spec, "/valuesFrom").iter().chain(others).any(|reference| {
        let namespace = reference["namespace"].as_str().unwrap_or(&release_name.namespace);
        let kinds = match text_at(reference, "/kind") {
            "Secret" => vec!["Secret", "SealedSecret", "ExternalSecret"],
            kind => vec![kind],
        };
        let nearest = sets.iter().find_map(|set| {
            let documents = kinds.iter().flat_map(|kind| set.documents_of_kind(kind));
            let named = documents.filter(|document| {
                reference["name"] == document.name.name && may_be_same_namespace(&document.name.namespace, namespace)
            });
            named.map(|document| document.is_affected_by_change).max()
        });
        nearest == Some(true)
    })
}

/// Returns true if `path` contains the text before the first wildcard of a glob, and ends with the text after the last.
fn may_match_glob(glob: &str, path: &str) -> bool {
    let mut parts = glob.trim_start_matches("./").split(['*', '?', '{', '}', '[', ']']);
    parts.next().is_some_and(|start| path.contains(start)) && parts.next_back().is_none_or(|end| path.ends_with(end))
}
