//! The objects and the settings that advice is followed on.

use std::fs;
use std::path::PathBuf;

use serde_json::{Value, json};

use super::fixtures::list_manifests;
use super::settings::{LAW_SETTINGS, TestSettings};
use crate::kubernetes::{Kind, ObjectRef};
use crate::manifests::ManifestSet;
use crate::policy::{InstallationDefaults, Policies};
use crate::purpose::{PURPOSE, Purpose};
use crate::rules::{self, expand_example_to_statefulset};

pub(super) struct Input {
    /// The id of a rule, or the path of a file.
    pub(super) name: String,
    pub(super) objects: Vec<Value>,
}

pub(super) struct Setting {
    pub(super) name: String,
    pub(super) policies: Policies,
    pub(super) purpose: Option<Purpose>,
}

impl Setting {
    pub(super) fn new(settings: TestSettings, purpose: Option<Purpose>) -> Self {
        let profile = settings.profile;
        let defaults = InstallationDefaults {
            profile: profile.to_owned(),
            default_memory: settings.default_memory.map(|size| size.parse().unwrap()),
            ..InstallationDefaults::default()
        };
        let policies = Policies::from_installation_defaults(&defaults).unwrap();
        Self { name: format!("{profile}/{}", purpose.map_or("none", Purpose::name)), policies, purpose }
    }

    pub(super) fn list() -> Vec<Self> {
        let purposes = [None, Some(Purpose::Cache), Some(Purpose::Queue), Some(Purpose::Store)];
        LAW_SETTINGS.into_iter().flat_map(|settings| purposes.map(|purpose| Self::new(settings, purpose))).collect()
    }

    /// Declares its purpose for all workloads.
    pub(super) fn declare(&self, mut objects: Vec<Value>) -> Vec<Value> {
        let Some(purpose) = self.purpose else { return objects };
        for object in &mut objects {
            if Kind::of(&ObjectRef::of(object))
                .is_some_and(|kind| kind.has_pod_template_or_is_cron_job() || kind.is_redis_operator_custom_resource())
            {
                json_patch::merge(object, &json!({"metadata": {"annotations": {PURPOSE: purpose}}}));
            }
        }
        objects
    }
}

pub(super) fn root() -> PathBuf {
    env!("CARGO_MANIFEST_DIR").into()
}

/// Reads the objects of a text. Of two states of one object it keeps the later.
pub(super) fn parse(text: &str) -> Vec<Value> {
    let mut objects: Vec<Value> = Vec::new();
    for (name, object) in ManifestSet::from_text("input.yaml", text, Some("shop")).list_objects() {
        objects.retain(|earlier| ObjectRef::of(earlier) != *name);
        objects.push(Value::clone(object));
    }
    objects.retain(Value::is_object);
    objects
}

pub(super) fn write_stream<'a>(objects: impl IntoIterator<Item = &'a Value>) -> String {
    objects.into_iter().map(|object| format!("---\n{object}\n")).collect()
}

/// Lists the example under a heading of each rule's page.
pub(super) fn list_examples(heading: &str) -> Vec<Input> {
    let mut inputs = Vec::new();
    for info in rules::all() {
        let (_, rest) = info.page.split_once(&format!("## {heading}\n ```yaml\n")).unwrap();
        let lines = rest.split_once("\n ```").unwrap().0.lines().map(|line| line.strip_prefix(' ').unwrap_or(line));
        let documents: Vec<Value> = serde_saphyr::from_multiple(&lines.collect::<Vec<_>>().join("\n")).unwrap();
        let objects: Vec<Value> =
            documents.into_iter().filter(|it| it.get("live").is_none()).map(expand_example_to_statefulset).collect();
        inputs.push(Input { name: info.id.to_owned(), objects: parse(&write_stream(&objects)) });
    }
    inputs
}

/// Lists the YAML files below a folder of the project.
pub(super) fn list_files(folder: &str) -> Vec<Input> {
    let mut inputs = Vec::new();
    for path in list_manifests(&root().join(folder)) {
        if let Ok(text) = fs::read_to_string(&path) {
            let name = path.strip_prefix(root()).unwrap().display().to_string();
            inputs.push(Input { name, objects: parse(&text) });
        }
    }
    inputs
}
