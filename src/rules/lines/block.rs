//! A snippet for the user to copy, with a heading that explains where to put it.

use serde_json::{Value, json};

use crate::rules::info::Door;
use crate::rules::scene::{Scene, keeps_nothing};
use crate::workload::{Container, ValueEdit};

/// A piece of YAML or of a shell script for the user to copy, with a heading that explains where to put it.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Lines {
    pub(crate) heading: String,
    /// The snippet's content. A JSON string is printed verbatim, and any other value is printed as YAML.
    pub(crate) body: Value,
    target: Target,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Target {
    /// The snippet edits an existing object, which a Helm chart may have rendered.
    Existing,
    NewObject,
    /// The snippet is for a shell, a client or a Helm chart's values, and not for the workload's manifest.
    Elsewhere,
}

impl Lines {
    pub(super) fn new(heading: String, body: impl Into<Value>) -> Self {
        Self { heading, body: body.into(), target: Target::Existing }
    }

    pub(super) fn create(object: Value) -> Self {
        Self { target: Target::NewObject, ..Self::new("Create".to_owned(), object) }
    }

    pub(super) fn elsewhere(heading: &str, body: impl Into<Value>) -> Self {
        Self { target: Target::Elsewhere, ..Self::new(heading.to_owned(), body) }
    }

    /// Returns a snippet with items to append to a container's lists, such as `env` or `args`.
    pub(super) fn added_to(scene: &Scene, container: &Container, fields: Value) -> Self {
        Self::new(format!("Add to the lists of {}", name_container(scene, container)), fields)
    }

    /// Returns a snippet with fields to set in a container, replacing their current values.
    pub(super) fn set_in(scene: &Scene, container: &Container, fields: Value) -> Self {
        Self::new(format!("Set in {}", name_container(scene, container)), fields)
    }
}

/// Replaces the snippets that edit manifests with one snippet of Helm values. If `edits` set no value, keeps only the
/// snippets that create a new object, which can be added beside the release.
pub(crate) fn replace_by_values(mut snippets: Vec<Lines>, edits: Vec<ValueEdit>) -> Vec<Lines> {
    let mut values = Value::Null;
    for edit in edits {
        if let ValueEdit::Set { key, value } = edit {
            json_patch::merge(&mut values, &key.rsplit('.').fold(value, |inner, name| json!({name: inner})));
        }
    }
    if values.is_null() {
        snippets.retain(|snippet| snippet.target == Target::NewObject);
    } else {
        snippets.retain(|snippet| snippet.target == Target::Elsewhere);
        snippets.push(Lines::elsewhere("Merge into the release's values", values));
    }
    snippets
}

/// Returns a warning to put first among the snippets, if applying them restarts a single server that would lose its
/// keys.
pub(super) fn warn_of_restart(scene: &Scene, server: &Container) -> Vec<Lines> {
    let is_single = scene.workload().replicas.value().is_none_or(|pods| *pods <= 1);
    let may_run = scene.context().door != Door::Admission;
    if may_run
        && is_single
        && (scene.loses_files(server) || keeps_nothing(server))
        && scene.rescue_keys(server).is_some()
    {
        return vec![Lines::elsewhere(
            "If it is deployed",
            "First keep its keys, or the restart loses them (docs/moving-data.md).",
        )];
    }
    Vec::new()
}

/// Returns true if the user can edit the workload's manifest: it comes from a file, and not from an operator.
pub(super) fn is_editable(scene: &Scene) -> bool {
    scene.context().door == Door::Files && scene.operator_kind().is_none()
}

pub(super) fn name_workload(scene: &Scene) -> String {
    let object = &scene.workload().object;
    format!("{} {}", object.kind, object.name)
}

pub(super) fn name_container(scene: &Scene, container: &Container) -> String {
    format!("container {} of {}", container.name, name_workload(scene))
}
