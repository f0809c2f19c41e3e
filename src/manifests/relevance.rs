//! Tells the notes on objects that a Redis uses from those on other objects, which are only counted.

use std::collections::HashSet;

use serde_json::Value;

use super::document::ManifestDocument;
use super::keep::{RedisPodLabels, may_be_redis};
use super::read_result::ObjectNote;
use crate::kubernetes::{Kind, ObjectRef, has_container_named_after_redis, has_redis_keyword};
use crate::yaml::Diagnostic;

/// The fields by which an object chooses the workload or the Pods that it applies to.
const TARGET_FIELDS: [&str; 5] = [
    "/spec/selector/matchLabels",
    "/spec/selector",
    "/spec/podSelector/matchLabels",
    "/spec/targetRef/name",
    "/spec/scaleTargetRef/name",
];

/// Splits notes into those that may concern a Redis among `documents`, and the others.
pub(super) fn split_notes_by_relevance(
    notes: Vec<ObjectNote>,
    documents: &[ManifestDocument],
) -> (Vec<Diagnostic>, Vec<Diagnostic>) {
    let (mut relevant, mut unrelated) = (Vec::new(), Vec::new());
    if notes.is_empty() {
        return (relevant, unrelated);
    }
    let used = list_objects_that_redis_may_use(documents);
    for ObjectNote { note, objects } in notes {
        let is_used = |name: &ObjectRef| {
            has_redis_keyword(name.name.as_bytes()) || used.contains(&(name.kind.as_str(), name.name.as_str()))
        };
        if objects.iter().any(is_used) {
            relevant.push(note);
        } else {
            unrelated.push(note);
        }
    }
    (relevant, unrelated)
}

/// Lists kinds and names. The namespace is left out, since it may be assumed, or be the subject of the note.
fn list_objects_that_redis_may_use(documents: &[ManifestDocument]) -> HashSet<(&str, &str)> {
    let servers: Vec<&ManifestDocument> = documents.iter().filter(|document| may_run_redis(document)).collect();
    let mut used = HashSet::new();
    if servers.is_empty() {
        return used;
    }
    let mut words = HashSet::new();
    for server in &servers {
        collect_strings(&mut words, server.load_object());
        used.insert((server.name.kind.as_str(), server.name.name.as_str()));
    }
    let pods = RedisPodLabels::from_workloads(servers.iter().copied());
    for document in documents {
        let name = &document.name;
        let is_used = match (name.kind.as_str(), document.value.get()) {
            _ if Kind::of(name).is_some_and(Kind::has_pod_template_or_is_cron_job) => false,
            ("LimitRange" | "ResourceQuota", _) => name.namespace.is_empty() || words.contains(&*name.namespace),
            _ if words.contains(&*name.name) => true,
            ("Service", None) => pods.may_service_select_or_affect_redis_pods(document),
            (_, Some(object)) => targets_only(object, &words),
            (_, None) => false,
        };
        if is_used {
            used.insert((name.kind.as_str(), name.name.as_str()));
        }
    }
    used
}

fn may_run_redis(document: &ManifestDocument) -> bool {
    let (Some(kind), Some(object)) = (Kind::of(&document.name), document.value.get()) else { return false };
    kind.is_redis_operator_custom_resource()
        || (kind.template.is_some() && (may_be_redis(object) || has_container_named_after_redis(object)))
}

/// Returns true if an object selects by nothing but words of the Redis workloads. An empty selector selects them too.
fn targets_only(object: &Value, words: &HashSet<&str>) -> bool {
    let Some(target) = TARGET_FIELDS.iter().find_map(|at| object.pointer(at)) else {
        return object.pointer("/spec/podSelector").is_some();
    };
    let mut wanted = HashSet::new();
    collect_strings(&mut wanted, target);
    wanted.iter().all(|word| words.contains(word) || has_redis_keyword(word.as_bytes()))
}

fn collect_strings<'a>(words: &mut HashSet<&'a str>, value: &'a Value) {
    match value {
        Value::String(text) => drop(words.insert(text)),
        Value::Array(items) => items.iter().for_each(|item| collect_strings(words, item)),
        Value::Object(fields) => fields.values().for_each(|field| collect_strings(words, field)),
        _ => {}
    }
}

/// Returns the one line that stands for this many notes; `None` for none.
pub(crate) fn summarize_unrelated_notes(count: usize, command: &str) -> Option<Diagnostic> {
    let message = match count {
        0 => return None,
        1 => "1 note is about an object that no Redis uses".to_owned(),
        _ => format!("{count} notes are about objects that no Redis uses"),
    };
    let pronoun = if count == 1 { "it" } else { "them" };
    Some(Diagnostic { message, ..Diagnostic::default() }.with_help(format!("`{command} --all` lists {pronoun}")))
}
