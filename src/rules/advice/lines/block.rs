//! A snippet for the user to copy, with a heading that explains where to put it.

use serde_json::{Value, json};

use crate::rules::define::door::Door;
use crate::rules::scene::{Scene, has_persistence_disabled};
use crate::workload::{Container, HelmValueEdit};

/// A piece of YAML or of a shell script for the user to copy, with a heading that explains where to put it.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct AdviceSnippet {
    pub(crate) heading: String,
    /// The snippet's content. A JSON string is printed verbatim, and any other value is printed as YAML.
    pub(crate) body: Value,
    target: SnippetTarget,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum SnippetTarget {
    /// The snippet edits an existing object, which a Helm chart may have rendered.
    ExistingObject,
    NewObject,
    /// The snippet is for a shell, a client or a Helm chart's values, and not for the workload's manifest.
    OutsideManifest,
    /// The snippet has commands for the running workload, however that was deployed.
    Cluster,
}

impl AdviceSnippet {
    pub(super) fn new(heading: String, body: impl Into<Value>) -> Self {
        Self { heading, body: body.into(), target: SnippetTarget::ExistingObject }
    }

    pub(super) fn for_new_object(object: Value) -> Self {
        Self { target: SnippetTarget::NewObject, ..Self::new("Create".to_owned(), object) }
    }

    pub(super) fn for_use_outside_manifest(heading: &str, body: impl Into<Value>) -> Self {
        Self { target: SnippetTarget::OutsideManifest, ..Self::new(heading.to_owned(), body) }
    }

    pub(super) fn for_commands(heading: &str, commands: String) -> Self {
        Self { target: SnippetTarget::Cluster, ..Self::new(heading.to_owned(), commands) }
    }

    /// Returns a snippet with items to append to a container's lists, such as `env` or `args`.
    pub(super) fn appending_to_container_lists(scene: &Scene, container: &Container, fields: Value) -> Self {
        Self::new(format!("Add to the lists of {}", format_container_name(scene, container)), fields)
    }

    /// Returns a snippet with fields to set in a container, replacing their current values.
    pub(super) fn setting_container_fields(scene: &Scene, container: &Container, fields: Value) -> Self {
        Self::new(format!("Set in {}", format_container_name(scene, container)), fields)
    }
}

/// Replaces the snippets that edit manifests with one snippet of Helm values. If `edits` set no value, keeps only the
/// snippets that create a new object, which can be added beside the release, and the commands.
pub(crate) fn replace_manifest_snippets_with_helm_values(
    mut snippets: Vec<AdviceSnippet>,
    edits: Vec<HelmValueEdit>,
) -> Vec<AdviceSnippet> {
    let mut values = Value::Null;
    for edit in edits {
        if let HelmValueEdit::Set { key, value } = edit {
            json_patch::merge(&mut values, &key.rsplit('.').fold(value, |inner, name| json!({name: inner})));
        }
    }
    if values.is_null() {
        snippets.retain(|snippet| matches!(snippet.target, SnippetTarget::NewObject | SnippetTarget::Cluster));
    } else {
        snippets.retain(|snippet| matches!(snippet.target, SnippetTarget::OutsideManifest | SnippetTarget::Cluster));
        snippets.push(AdviceSnippet::for_use_outside_manifest("Merge into the release's values", values));
    }
    snippets
}

/// Returns a warning to put first among the snippets, if applying them restarts a single server that would lose its
/// keys.
pub(super) fn build_warning_if_restart_loses_keys(scene: &Scene, server: &Container) -> Vec<AdviceSnippet> {
    let is_single = scene.workload().replicas.value().is_none_or(|pods| *pods <= 1);
    let may_run = scene.context().door != Door::Admission;
    if may_run
        && is_single
        && (scene.loses_files_with_pod(server) || has_persistence_disabled(server))
        && scene.precaution_before_moving_data(server).is_some()
    {
        return vec![AdviceSnippet::for_use_outside_manifest(
            "If it is deployed",
            "First keep its keys, or the restart loses them (docs/moving-data.md).",
        )];
    }
    Vec::new()
}

/// Returns true if the user can edit the workload's manifest: it comes from a file, and not from an operator.
pub(super) fn is_manifest_editable_by_user(scene: &Scene) -> bool {
    scene.context().door == Door::Files && scene.custom_resource_kind().is_none()
}

pub(super) fn format_workload_name(scene: &Scene) -> String {
    let object = &scene.workload().object;
    format!("{} {}", object.kind, object.name)
}

pub(super) fn format_container_name(scene: &Scene, container: &Container) -> String {
    format!("container {} of {}", container.name, format_workload_name(scene))
}
