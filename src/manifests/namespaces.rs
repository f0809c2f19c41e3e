//! The namespace of objects that name none, where the others of their rendering do.
//!
//! `helm template -n shop` writes the namespace only where a template asks for it, and all objects land in `shop`.

use std::collections::{BTreeMap, BTreeSet, HashSet};

use serde_json::Value;

use super::document::Document;
use crate::kubernetes::{Kind, KindRole};
use crate::yaml::Diagnostic;

/// The documents that are taken to be applied together.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Scope {
    /// One file, or one chart as `helm template --output-dir` writes it.
    Rendering,
    /// A weaker tie: here only the objects around workloads move, and only if a workload names one of them.
    Folder,
}

/// The namespaces in which objects exist, by their names and kinds. An empty one stands for none.
type Homes<'a> = BTreeMap<&'a str, BTreeMap<&'a str, BTreeSet<&'a str>>>;

/// Puts objects without a namespace into that of their workloads, if there is just one. Returns a note on each assumption.
pub(super) fn infer_namespaces(documents: &mut [Document]) -> Vec<Diagnostic> {
    let mut notes = Vec::new();
    for scope in [Scope::Rendering, Scope::Folder] {
        if !documents.iter().any(lacks_namespace) || documents.iter().all(|one| one.name.namespace.is_empty()) {
            break;
        }
        for indices in scope.group(documents) {
            let group: Vec<&Document> = indices.iter().filter_map(|index| documents.get(*index)).collect();
            let Some(namespace) = find_namespace(&group, scope).map(str::to_owned) else { continue };
            let there = group.iter().filter(|document| document.name.namespace == namespace);
            let taken: HashSet<(&str, &str)> = there.map(|one| (&*one.name.kind, &*one.name.name)).collect();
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
                first.diagnostic(message).with_help("`-n` sets another")
            }));
            for index in moved {
                if let Some(document) = documents.get_mut(index) {
                    document.put_into(&namespace);
                }
            }
        }
    }
    notes
}

impl Scope {
    /// Returns the positions of the documents of each group in which one lacks a namespace.
    fn group(self, documents: &[Document]) -> Vec<Vec<usize>> {
        let mut groups: BTreeMap<&str, Vec<usize>> = BTreeMap::new();
        for document in documents.iter().filter(|document| lacks_namespace(document)) {
            groups.entry(self.key(&document.file)).or_default();
        }
        for (index, document) in documents.iter().enumerate() {
            if let Some(group) = groups.get_mut(self.key(&document.file)) {
                group.push(index);
            }
        }
        groups.into_values().collect()
    }

    fn key(self, file: &str) -> &str {
        match self {
            Self::Rendering => file.split_once("/templates/").map_or(file, |(chart, _)| chart),
            Self::Folder => file.rsplit_once('/').map_or("", |(folder, _)| folder),
        }
    }
}

fn lacks_namespace(document: &Document) -> bool {
    document.name.namespace.is_empty() && Kind::of(&document.name).is_some_and(|kind| kind.namespaced)
}

/// Returns the one namespace that joins the workloads of a group with the objects that they name.
fn find_namespace<'a>(group: &[&'a Document], scope: Scope) -> Option<&'a str> {
    let (mut homes, mut workloads) = (Homes::new(), Vec::new());
    for document in group {
        let name = &document.name;
        match (Kind::of(name), document.value.get()) {
            (Some(kind), Some(object)) if kind.is_judged() => workloads.push((name.namespace.as_str(), object)),
            (Some(kind), _)
                if kind.namespaced && matches!(kind.role, KindRole::Configuration | KindRole::Neighbour) =>
            {
                homes.entry(&name.name).or_default().entry(&name.kind).or_default().insert(&name.namespace);
            }
            _ => {}
        }
    }
    let mut found = BTreeSet::new();
    for (namespace, object) in &workloads {
        find_links(&mut found, &homes, namespace, object);
    }
    match scope {
        Scope::Rendering if found.is_empty() => found.extend(workloads.iter().map(|(namespace, _)| *namespace)),
        Scope::Folder if workloads.iter().any(|(namespace, _)| namespace.is_empty()) => return None,
        Scope::Rendering | Scope::Folder => {}
    }
    found.pop_first().filter(|namespace| found.is_empty() && !namespace.is_empty())
}

/// Adds the namespace of each pair of a workload and an object that it names, of which only one has a namespace.
fn find_links<'a>(found: &mut BTreeSet<&'a str>, homes: &Homes<'a>, namespace: &'a str, value: &Value) {
    match value {
        Value::String(word) => {
            for others in homes.get(word.as_str()).into_iter().flat_map(BTreeMap::values) {
                if namespace.is_empty() && !others.contains("") {
                    found.extend(others.iter().take(2));
                } else if others.contains("") && !others.contains(namespace) {
                    found.insert(namespace);
                }
            }
        }
        Value::Array(items) => {
            for item in items {
                find_links(found, homes, namespace, item);
            }
        }
        Value::Object(fields) => {
            for field in fields.values() {
                find_links(found, homes, namespace, field);
            }
        }
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
}
