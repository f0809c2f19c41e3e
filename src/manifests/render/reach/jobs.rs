//! Determines whether a change affects a Helm release, or a chart that is rendered without a release.

use std::collections::BTreeSet;
use std::fs;

use serde_json::Value;

use super::files::ChangedFiles;
use super::trail::Trail;
use crate::kubernetes::{array_at, may_be_same_namespace, text_at};
use crate::manifests::document::Document;
use crate::manifests::files::folder_of;
use crate::manifests::render::helm::chart::ChartSource;
use crate::manifests::render::helm::helm_invocation::HelmInvocation;
use crate::manifests::render::helm::job::{Job, is_external};
use crate::manifests::render::obstacle::Obstacle;
use crate::manifests::render::tools::command::Tools;
use crate::manifests::set::ManifestSet;

impl ChangedFiles {
    /// Returns the change status of a Helm job, based on its chart and its values files.
    pub(in crate::manifests::render) fn trace_job(&self, job: &Job) -> Trail {
        match (&job.release.invocation, &job.release.chart) {
            (Ok(invocation), _) => {
                Trail { is_changed: self.reach_helm(invocation), identity: invocation.identify_below(self.top()) }
            }
            (Err(_), Some(ChartSource::Local(chart))) => {
                let is_changed =
                    self.reach_chart(chart) || self.reach_folders(std::slice::from_ref(&chart.folder.real));
                Trail { is_changed, identity: self.shorten(&chart.folder.real) }
            }
            (Err(_), chart) => Trail { is_changed: false, identity: format!("{chart:?}") },
        }
    }

    /// Returns the change status of a Helm release, based on its chart, its values and the `installer` object that
    /// defines it. The first of `sets` contains `installer`.
    pub(in crate::manifests::render) fn trace_release(
        &self,
        job: &Job,
        installer: &Document,
        sets: &[&ManifestSet],
    ) -> Trail {
        let Trail { mut is_changed, identity } = self.trace_job(job);
        let spec = &installer.value()["spec"];
        // If two checkouts are compared, `identity` already shows exactly which objects have changed.
        if self.are_named() {
            is_changed |= installer.is_reached
                || refers_to_reached(installer, sets)
                || self.reach_generators(&spec["generators"]);
        }
        if job.release.invocation.is_err() && !is_changed {
            let folder = folder_of(&fs::canonicalize(&*job.location.file).unwrap_or_default());
            is_changed = refers_to_reached(installer, sets)
                || self.reach_paths_in(&spec.to_string(), &folder)
                || (spec.get("valuesFrom").is_some() && self.reach_parameters(&folder));
        }
        let referenced_objects =
            if is_external(job) { list_surroundings(job, installer, sets) } else { BTreeSet::new() };
        let application = job.release.invocation.as_ref().ok().and_then(|invocation| invocation.application.as_deref());
        let mut object = without_timing(installer.value());
        // Adding an element to an ApplicationSet's generators does not change its other Applications.
        if application.is_some()
            && let Some(generators) = object.pointer_mut("/spec/generators")
        {
            *generators = Value::Null;
        }
        Trail {
            is_changed,
            identity: format!("{identity} {referenced_objects:?} {object} {}", application.unwrap_or(&Value::Null)),
        }
    }

    /// Returns true if a git generator of an ApplicationSet may read a changed file.
    fn reach_generators(&self, generators: &Value) -> bool {
        generators.as_array().into_iter().flatten().any(|generator| {
            let mut patterns = array_at(generator, "/git/files").iter().map(|entry| text_at(entry, "/path"));
            patterns.any(|pattern| self.list().iter().any(|file| may_match(pattern, &file.to_string_lossy())))
                || ["matrix", "merge"].iter().any(|key| self.reach_generators(&generator[key]["generators"]))
        })
    }

    /// Runs Helm, only once for both checkouts if the input files are unchanged. A different `round` forces another
    /// run, which reveals random values.
    pub(in crate::manifests::render) fn run_helm(
        &self,
        invocation: &HelmInvocation,
        tools: &Tools,
        round: u8,
    ) -> Result<String, Obstacle> {
        if self.reach_helm(invocation) {
            return invocation.render(tools);
        }
        self.share(format!("{round} {}", invocation.identify_below(self.top())), || invocation.render(tools))
    }
}

/// Returns a copy of a release object without the fields that only control when it is reconciled.
fn without_timing(installer: &Value) -> Value {
    let mut object = installer.clone();
    for pointer in ["/spec", "/spec/chart/spec"] {
        if let Some(Value::Object(fields)) = object.pointer_mut(pointer) {
            fields.retain(|key, _| !["dependsOn", "interval", "timeout"].contains(&key.as_str()));
        }
    }
    object
}

/// Returns, as text, the release's Namespace and the PersistentVolumeClaims and ConfigMaps that its values name.
/// Removing any of these objects harms the Redis server, even if the chart is not available.
fn list_surroundings(job: &Job, installer: &Document, sets: &[&ManifestSet]) -> BTreeSet<String> {
    let (namespace, values) = match &job.release.invocation {
        Ok(invocation) => (&invocation.namespace, invocation.read_values()),
        Err(_) => (&installer.name.namespace, installer.value()["spec"].to_string()),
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
                objects.insert(document.peek().to_string());
            }
        }
    }
    objects
}

/// Returns true if a change affects an object from which the release `installer` gets its values or its chart.
fn refers_to_reached(installer: &Document, sets: &[&ManifestSet]) -> bool {
    let (spec, release_name) = (&installer.value()["spec"], &installer.name);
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
            named.map(|document| document.is_reached).max()
        });
        nearest == Some(true)
    })
}

/// Returns true if `path` contains the text before the first wildcard of a glob, and ends with the text after the last.
fn may_match(glob: &str, path: &str) -> bool {
    let mut parts = glob.trim_start_matches("./").split(['*', '?', '{', '}', '[', ']']);
    parts.next().is_some_and(|start| path.contains(start)) && parts.next_back().is_none_or(|end| path.ends_with(end))
}
