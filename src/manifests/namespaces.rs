//! Infers the namespace of objects that have none from the other objects that were rendered with them.
//!
//! `helm template -n shop` writes the namespace only if a template prints it, but Helm installs all objects in `shop`.

use std::collections::{BTreeMap, BTreeSet, HashSet};

use serde_json::Value;

use super::document::ManifestDocument;
use super::read_result::ObjectNote;
use crate::kubernetes::{Kind, KindRole};

/// The grouping of documents that are assumed to be applied together.
#[derive(Clone, Copy, PartialEq, Eq)]
enum DocumentGrouping {
    /// The documents of one file form a group, as do the files of one chart that `helm template --output-dir` wrote.
    Rendering,
    /// The documents of one folder form a group. This is weaker evidence than a shared file, so only supporting objects
    /// such as ConfigMaps get an inferred namespace, and only if a workload refers to one of them.
    Folder,
}

/// Maps an object's name, and then its kind, to the namespaces in which the object exists. An empty string means no
/// namespace.
type NamespacesByObject<'a> = BTreeMap<&'a str, BTreeMap<&'a str, BTreeSet<&'a str>>>;

/// Gives objects without a namespace the namespace of their workloads, if that is unambiguous. Returns a note for each
/// such assumption.
pub(super) fn infer_missing_namespaces_and_return_notes(documents: &mut [ManifestDocument]) -> Vec<ObjectNote> {
    let mut notes = Vec::new();
    for grouping in [DocumentGrouping::Rendering, DocumentGrouping::Folder] {
        if !documents.iter().any(lacks_namespace) || documents.iter().all(|document| document.name.namespace.is_empty())
        {
            break;
        }
        for indices in grouping.list_groups_with_missing_namespace(documents) {
            let group: Vec<&ManifestDocument> = indices.iter().filter_map(|index| documents.get(*index)).collect();
            let Some(namespace) = infer_namespace_of_group(&group, grouping).map(str::to_owned) else { continue };
            let in_namespace = group.iter().filter(|document| document.name.namespace == namespace);
            let taken: HashSet<(&str, &str)> =
                in_namespace.map(|document| (&*document.name.kind, &*document.name.name)).collect();
            let mut moved = Vec::new();
            for (index, document) in indices.iter().zip(&group) {
                if lacks_namespace(document) && !taken.contains(&(&*document.name.kind, &*document.name.name)) {
                    moved.push(*index);
                }
            }
            notes.extend(moved.first().and_then(|first| documents.get(*first)).map(|first| {
                let more =
                    if moved.len() > 1 { format!(" and {} more name", moved.len() - 1) } else { " names".into() };
                let message =
                    format!("{}{more} no namespace; assuming {namespace}, like the objects nearby", first.name);
                let objects = moved.iter().filter_map(|index| Some(documents.get(*index)?.name.clone())).collect();
                ObjectNote { note: first.make_diagnostic_at_start(message).with_help("`-n` sets another"), objects }
            }));
            for index in moved {
                if let Some(document) = documents.get_mut(index) {
                    document.set_namespace_if_missing(&namespace);
                }
            }
        }
    }
    notes
}

impl DocumentGrouping {
    /// Groups the documents' indices by file, chart or folder, and returns only the groups in which some document lacks
    /// a namespace.
    fn list_groups_with_missing_namespace(self, documents: &[ManifestDocument]) -> Vec<Vec<usize>> {
        let mut groups: BTreeMap<&str, Vec<usize>> = BTreeMap::new();
        for document in documents.iter().filter(|document| lacks_namespace(document)) {
            groups.entry(self.group_key_for_file(&document.file)).or_default();
        }
        for (index, document) in documents.iter().enumerate() {
            if let Some(group) = groups.get_mut(self.group_key_for_file(&document.file)) {
                group.push(index);
            }
        }
        groups.into_values().collect()
    }

    fn group_key_for_file(self, file: &str) -> &str {
        match self {
            Self::Rendering => file.split_once("/templates/").map_or(file, |(chart, _)| chart),
            Self::Folder => file.rsplit_once('/').map_or("", |(folder, _)| folder),
        }
    }
}

fn lacks_namespace(document: &ManifestDocument) -> bool {
    document.name.namespace.is_empty() && Kind::of(&document.name).is_some_and(|kind| kind.namespaced)
}

/// Returns the one namespace that would put a group's workloads together with the objects that they refer to; `None` if
/// there is no single such namespace.
fn infer_namespace_of_group<'a>(group: &[&'a ManifestDocument], grouping: DocumentGrouping) -> Option<&'a str> {
    let (mut object_namespaces, mut workloads) = (NamespacesByObject::new(), Vec::new());
    for document in group {
        let name = &document.name;
        match (Kind::of(name), document.value.get()) {
            (Some(kind), Some(object)) if kind.can_have_findings() => workloads.push((name.namespace.as_str(), object)),
            (Some(kind), _)
                if kind.namespaced && matches!(kind.role, KindRole::Configuration | KindRole::Neighbour) =>
            {
                object_namespaces.entry(&name.name).or_default().entry(&name.kind).or_default().insert(&name.namespace);
            }
            _ => {}
        }
    }
    let mut candidates = BTreeSet::new();
    for (namespace, object) in &workloads {
        collect_namespaces_implied_by_object_references(&mut candidates, &object_namespaces, namespace, object);
    }
    match grouping {
        DocumentGrouping::Rendering if candidates.is_empty() => {
            candidates.extend(workloads.iter().map(|(namespace, _)| *namespace));
        }
        DocumentGrouping::Folder if workloads.iter().any(|(namespace, _)| namespace.is_empty()) => return None,
        DocumentGrouping::Rendering | DocumentGrouping::Folder => {}
    }
    candidates.pop_first().filter(|namespace| candidates.is_empty() && !namespace.is_empty())
}

/// Searches a workload's `value` for names of other objects. If exactly one of the workload and such an object has a
/// namespace, adds that namespace to `candidates`.
fn collect_namespaces_implied_by_object_references<'a>(
    candidates: &mut BTreeSet<&'a str>,
    object_namespaces: &NamespacesByObject<'a>,
    workload_namespace: &'a str,
    value: &Value,
) {
    match value {
        Value::String(name) => {
            for namespaces in object_namespaces.get(name.as_str()).into_iter().flat_map(BTreeMap::values) {
                if workload_namespace.is_empty() && !namespaces.contains("") {
                    candidates.extend(namespaces.iter().take(2));
                } else if namespaces.contains("") && !namespaces.contains(workload_namespace) {
                    candidates.insert(workload_namespace);
                }
            }
        }
        Value::Array(items) => {
            for item in items {
                collect_namespaces_implied_by_object_references(
                    candidates,
                    object_namespaces,
                    workload_namespace,
                    item,
                );
            }
        }
        Value::Object(fields) => {
            for field in fields.values() {
                collect_namespaces_implied_by_object_references(
                    candidates,
                    object_namespaces,
                    workload_namespace,
                    field,
                );
            }
        }
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
}
