//! A block of lines under a heading that says where it goes.

use serde_json::{Value, json};

use crate::rules::info::Door;
use crate::rules::scene::{Scene, keeps_nothing};
use crate::workload::{Container, ValueEdit};

/// A piece of YAML or of a script, and where it goes.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Lines {
    pub(crate) heading: String,
    /// A string is shown as it is, and any other value as YAML.
    pub(crate) body: Value,
    target: Target,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Target {
    /// An object that exists, and that a chart may have rendered.
    Existing,
    NewObject,
    /// A shell, a client or a chart's values.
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

    /// Returns items for the lists of a container.
    pub(super) fn added_to(scene: &Scene, container: &Container, fields: Value) -> Self {
        Self::new(format!("Add to the lists of {}", name_container(scene, container)), fields)
    }

    /// Returns fields that replace those of a container.
    pub(super) fn set_in(scene: &Scene, container: &Container, fields: Value) -> Self {
        Self::new(format!("Set in {}", name_container(scene, container)), fields)
    }
}

/// Puts a chart's values in the place of the lines for manifests. Without any, only a new object can be added beside the release.
pub(crate) fn replace_by_values(mut lines: Vec<Lines>, edits: Vec<ValueEdit>) -> Vec<Lines> {
    let mut values = Value::Null;
    for edit in edits {
        if let ValueEdit::Set { key, value } = edit {
            json_patch::merge(&mut values, &key.rsplit('.').fold(value, |inner, name| json!({name: inner})));
        }
    }
    if values.is_null() {
        lines.retain(|lines| lines.target == Target::NewObject);
    } else {
        lines.retain(|lines| lines.target == Target::Elsewhere);
        lines.push(Lines::elsewhere("Merge into the release's values", values));
    }
    lines
}

/// Begins lines that restart a single server whose keys would not come back.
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

/// Returns true if the user edits the manifest of this workload.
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
