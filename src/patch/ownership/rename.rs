//! The mark lists values by container. It follows a container that an update renames.

use std::collections::BTreeSet;

use serde_json::Value;

use super::annotation::MarkContent;
use super::mark::Key;
use super::marked::ParsedMark;
use super::record::Record;
use crate::kubernetes::{array_at, text_at};
use crate::patch::container_path::find_container_pointer;
use crate::workload::split_repository_and_tag;

const CONTAINERS: &str = "/spec/template/spec/containers";

/// Returns the old and the new name, if one container is replaced by one with the same image or a mark's values.
pub(crate) fn find_renamed_container<'a>(stored: &'a Value, new: &'a Value) -> Option<(&'a str, &'a str)> {
    let (before, after) = (find_only_unmatched_container(stored, new)?, find_only_unmatched_container(new, stored)?);
    let [from, to] = [before, after].map(|container| text_at(container, "/name"));
    let [old_image, new_image] =
        [before, after].map(|container| split_repository_and_tag(text_at(container, "/image")).0);
    let is_marked = || MarkContent::read(stored).listed.entries.keys().any(|key| key.container == from);
    (!to.is_empty() && !to.contains('/') && (old_image == new_image || is_marked())).then_some((from, to))
}

fn find_only_unmatched_container<'a>(object: &'a Value, other: &Value) -> Option<&'a Value> {
    let names: BTreeSet<&str> =
        array_at(other, CONTAINERS).iter().map(|container| text_at(container, "/name")).collect();
    let mut unmatched =
        array_at(object, CONTAINERS).iter().filter(|container| !names.contains(text_at(container, "/name")));
    unmatched.next().filter(|_| unmatched.next().is_none())
}

/// Returns the stored workload as if its container `from` had always had the name `to`.
pub(crate) fn with_container_renamed(stored: &Value, from: &str, to: &str) -> Value {
    let mark = ParsedMark::read(stored);
    let mut renamed = stored.clone();
    if let Some(name) = find_container_pointer(stored, from).and_then(|at| renamed.pointer_mut(at.key("name").as_str()))
    {
        *name = to.into();
    }
    let mut content = mark.content.clone();
    let moved: Vec<_> = content.listed.entries.extract_if(.., |key, _| key.container == from).collect();
    content.listed.entries.extend(moved.into_iter().map(|(key, entry)| (Key::directive(to, &key.path), entry)));
    if let Some(mut record) = Record::from_mark(&content) {
        record.rename_container(from, to);
        let renamed_mark = ParsedMark::from_content(&renamed, content.clone());
        content.record = Some(record.moved_to(mark.with_object(stored), renamed_mark.with_object(&renamed)).to_json());
    }
    content.write_to_object(&mut renamed);
    renamed
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn workload(containers: &[(&str, &str)]) -> Value {
        let containers: Vec<Value> =
            containers.iter().map(|(name, image)| json!({"name": name, "image": image})).collect();
        json!({"kind": "Deployment", "spec": {"template": {"spec": {"containers": containers}}}})
    }

    #[test]
    fn only_one_container_with_the_same_image_counts_as_renamed() {
        let stored = workload(&[("redis", "redis:7"), ("log", "busybox")]);
        for (containers, expected) in [
            (&[("log", "busybox"), ("cache", "redis:8")][..], Some(("redis", "cache"))),
            (&[("cache", "memcached"), ("log", "busybox")], None),
            (&[("cache", "redis:7"), ("tail", "busybox")], None),
            (&[("redis", "redis:7"), ("second", "redis:7"), ("log", "busybox")], None),
        ] {
            assert_eq!(find_renamed_container(&stored, &workload(containers)), expected);
        }
    }
}
