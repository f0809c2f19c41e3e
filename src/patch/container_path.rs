//! Converts between the keys of the mark and JSON pointers into an object.

use serde_json::Value;

use super::ownership::mark::{Key, WHOLE_POD};
use crate::kubernetes::{Pointer, array_at, json, json_member, text_at};

/// Returns the pointer to an object's Pod template: `/spec/template`, or the root for a Pod.
#[must_use]
pub(crate) fn pod_template_pointer(object: &Value) -> Pointer {
    if text_at(object, "/kind") == "Pod" { Pointer::root() } else { Pointer::new("/spec/template") }
}

/// Returns the pointer to the container `wanted_container_name`. Init containers are searched too, because they include native sidecars.
#[must_use]
pub(crate) fn find_container_pointer(object: &Value, wanted_container_name: &str) -> Option<Pointer> {
    let template = pod_template_pointer(object);
    let pod = template.find(object)?;
    for field in ["/spec/containers", "/spec/initContainers"] {
        let mut names =
            array_at(pod, field).iter().map(|container| json_member(container, "name").and_then(Value::as_str));
        if let Some(index) = names.position(|container_name| container_name == Some(wanted_container_name)) {
            return Some(template.join(field).key(index));
        }
    }
    None
}

/// Returns true if the container `container_name` has the same `command`, `args` and image in both objects. An unset list equals
/// an empty list, and the image's tag and digest are ignored.
#[must_use]
pub(crate) fn starts_alike(first: &Value, second: &Value, container_name: &str) -> bool {
    let (Some(first_at), Some(second_at)) =
        (find_container_pointer(first, container_name), find_container_pointer(second, container_name))
    else {
        return false;
    };
    let image = |object, at: &Pointer| at.key("image").find(object).and_then(Value::as_str).map(without_tag_and_digest);
    if image(first, &first_at) != image(second, &second_at) {
        return false;
    }
    ["command", "args"].iter().all(|field| {
        let [first_words, second_words] = [first_at.key(field).find(first), second_at.key(field).find(second)]
            .map(|words| words.and_then(Value::as_array).map_or(&[] as &[Value], Vec::as_slice));
        first_words == second_words
    })
}

/// Returns the image without its tag and digest.
fn without_tag_and_digest(image: &str) -> &str {
    let path = image.split('@').next().unwrap_or(image);
    match path.rsplit_once(':') {
        Some((path, tag)) if !tag.contains('/') => path,
        _ => path,
    }
}

/// Returns the pointer to the container of a key, or to the Pod spec for Pod-level memory.
#[must_use]
pub(crate) fn find_holder_pointer(object: &Value, key: &Key) -> Option<Pointer> {
    if key.is_of_pod() {
        let spec = pod_template_pointer(object).join("spec");
        return spec.find(object).is_some().then_some(spec);
    }
    find_container_pointer(object, &key.container)
}

/// Returns the pointer to the field that a key of the mark names, even if the field is unset; `None` if the key's
/// container is missing.
#[must_use]
pub(crate) fn pointer_for_mark_key(object: &Value, key: &Key) -> Option<Pointer> {
    let mut at = find_holder_pointer(object, key)?;
    key.path.split('.').for_each(|segment| at.push(segment));
    Some(at)
}

/// Returns the mark's key for the field that `at` points to; `None` if the field is neither inside a
/// container nor the Pod-level memory request.
#[must_use]
pub(crate) fn key_of(object: &Value, at: &Pointer) -> Option<Key> {
    let template = pod_template_pointer(object);
    let rest = at.as_str().strip_prefix(template.as_str())?;
    if rest == "/spec/resources/requests/memory" {
        return Some(Key::directive(WHOLE_POD, "resources.requests.memory"));
    }
    let rest = rest.strip_prefix("/spec/containers/").or_else(|| rest.strip_prefix("/spec/initContainers/"))?;
    let (index, path) = rest.split_once('/')?;
    let list_at = at.as_str().strip_suffix(&format!("/{index}/{path}"))?;
    let name = json::at(object, list_at)?.get(index.parse::<usize>().ok()?)?.get("name")?.as_str()?;
    Some(Key { container: name.to_owned(), path: path.replace('/', ".") })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn containers_start_alike_only_with_equal_command_and_args() {
        let object = |fields: Value| {
            let mut container = json!({"name": "redis"});
            container.as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
            json!({"kind": "Pod", "spec": {"containers": [container]}})
        };
        let args = object(json!({"args": ["--port", "1"]}));
        assert!(starts_alike(&args, &object(json!({"args": ["--port", "1"], "command": []})), "redis"));
        for other in [json!({"args": ["--port"]}), json!({"args": ["--port", "1"], "command": ["sh"]}), json!({})] {
            assert!(!starts_alike(&args, &object(other.clone()), "redis"), "{other}");
        }
        assert!(!starts_alike(&args, &args, "other"));
    }

    #[test]
    fn only_memory_has_a_key_at_the_level_of_the_pod() {
        let object = json!({"kind": "Pod", "spec": {"containers": []}});
        let at = Pointer::new("/spec/resources/requests/memory");
        assert_eq!(pointer_for_mark_key(&object, &key_of(&object, &at).unwrap()), Some(at));
        assert_eq!(pointer_for_mark_key(&object, &Key::directive(WHOLE_POD, "hostNetwork")), None);
    }

    #[test]
    fn a_key_finds_its_container_after_reordering() {
        let object = json!({"kind": "StatefulSet", "spec": {"template": {"spec": {"containers": [{"name": "a"}, {"name": "b"}]}}}});
        let at = Pointer::new("/spec/template/spec/containers/1/resources/requests/memory");
        let key = key_of(&object, &at).unwrap();
        assert_eq!((key.container.as_str(), key.path.as_str()), ("b", "resources.requests.memory"));
        assert_eq!(pointer_for_mark_key(&object, &key), Some(at));
        let reordered = json!({"kind": "StatefulSet", "spec": {"template": {"spec": {"containers": [{"name": "b"}, {"name": "a"}]}}}});
        assert!(
            pointer_for_mark_key(&reordered, &key).unwrap().as_str().starts_with("/spec/template/spec/containers/0/")
        );
        assert_eq!(key_of(&object, &Pointer::new("/spec/replicas")), None);
    }
}
