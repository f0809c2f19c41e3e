//! Translates the options of a Flux Kustomization or an Argo CD source into the fields of a kustomization.

use serde_json::{Map, Value, json};

use crate::manifests::render::trace::layer::scalar_to_string;

/// The wildcard that keeps the image name, tag or digest which the kustomization already sets, as in `kustomize edit
/// set image`.
const KEEP_EXISTING: &str = "*";

/// The options of a Flux Kustomization that change the rendered objects.
pub(crate) const FLUX_OPTIONS: [&str; 10] = [
    "patches",
    "patchesStrategicMerge",
    "patchesJson6902",
    "components",
    "images",
    "postBuild",
    "targetNamespace",
    "namePrefix",
    "nameSuffix",
    "commonMetadata",
];
/// The Kustomize options of an Argo CD source that change the rendered objects.
pub(crate) const ARGO_OPTIONS: [&str; 9] = [
    "patches",
    "components",
    "images",
    "replicas",
    "namespace",
    "namePrefix",
    "nameSuffix",
    "commonLabels",
    "commonAnnotations",
];
/// Lists the keys of `options` whose values are not null, false or empty.
pub(crate) fn list_nonempty_option_names(options: &Value) -> impl Iterator<Item = &str> {
    let members = options.as_object().into_iter().flatten();
    members.filter(|(_, value)| is_not_null_false_or_empty(value)).map(|(key, _)| key.as_str())
}

pub(crate) fn flux_spec_to_kustomization_fields(spec: &Value) -> Map<String, Value> {
    let mut fields = copy_nonempty_fields(spec, &["components", "namePrefix", "nameSuffix"]);
    fields.insert(
        "images".to_owned(),
        list_items_at_key(spec, "images").iter().map(flux_image_to_kustomize_image).collect(),
    );
    fields.insert("namespace".to_owned(), spec["targetNamespace"].clone());
    let mut patches: Vec<Value> = list_items_at_key(spec, "patchesStrategicMerge")
        .iter()
        .map(|patch| json!({"patch": patch.to_string()}))
        .collect();
    patches.extend(list_items_at_key(spec, "patches").iter().cloned());
    for patch in list_items_at_key(spec, "patchesJson6902") {
        patches.push(json!({"target": patch["target"], "patch": patch["patch"].to_string()}));
    }
    // Flux's common labels are applied as a patch, because unlike Kustomize's they are not added to Pod templates and
    // selectors.
    let mut metadata = copy_nonempty_fields(&spec["commonMetadata"], &["labels", "annotations"]);
    if !metadata.is_empty() {
        metadata.insert("name".to_owned(), "all".into());
        let patch = json!({"apiVersion": "v1", "kind": "All", "metadata": metadata});
        patches.push(json!({"target": {"name": ".*"}, "patch": patch.to_string()}));
    }
    fields.insert("patches".to_owned(), patches.into());
    fields.retain(|_, value| is_not_null_false_or_empty(value));
    fields
}

/// Converts an entry of Flux's `images` into Kustomize's form. Flux overrides the image's name and version
/// independently, so an unset part keeps its existing value.
fn flux_image_to_kustomize_image(image: &Value) -> Value {
    let mut entry = copy_nonempty_fields(image, &["name", "newName", "newTag", "digest"]);
    entry.entry("newName").or_insert(KEEP_EXISTING.into());
    if !entry.contains_key("newTag") && !entry.contains_key("digest") {
        entry.extend(["newTag", "digest"].map(|key| (key.to_owned(), KEEP_EXISTING.into())));
    }
    entry.into()
}

pub(crate) fn argo_options_to_kustomization_fields(options: &Value) -> Map<String, Value> {
    let mut fields = copy_nonempty_fields(
        options,
        &["patches", "components", "namespace", "namePrefix", "nameSuffix", "commonAnnotations"],
    );
    let images =
        list_items_at_key(options, "images").iter().filter_map(Value::as_str).map(image_override_to_kustomize_image);
    fields.insert("images".to_owned(), images.collect());
    let mut replicas = Vec::new();
    for entry in list_items_at_key(options, "replicas") {
        let count = scalar_to_string(&entry["count"]).and_then(|count| count.parse::<u64>().ok());
        replicas
            .push(json!({"name": entry["name"], "count": count.map_or_else(|| entry["count"].clone(), Value::from)}));
    }
    fields.insert("replicas".to_owned(), replicas.into());
    if is_not_null_false_or_empty(&options["commonLabels"]) {
        let labels = json!([{
            "pairs": options["commonLabels"],
            "includeSelectors": options["labelWithoutSelector"] != true,
            "includeTemplates": options["labelIncludeTemplates"] == true,
        }]);
        fields.insert("labels".to_owned(), labels);
    }
    fields.retain(|_, value| is_not_null_false_or_empty(value));
    fields
}

/// Reads an argument of `kustomize edit set image`, such as `redis:8` or `redis=mirror/redis@sha256:…`.
fn image_override_to_kustomize_image(text: &str) -> Value {
    let (name, image) = text.split_once('=').map_or((None, text), |(name, image)| (Some(name), image));
    let (image, digest) = image.split_once('@').unwrap_or((image, ""));
    let (image, tag) = image.rsplit_once(':').filter(|(_, tag)| !tag.contains('/')).unwrap_or((image, ""));
    let entry = json!({"name": name.unwrap_or(image), "newName": image, "newTag": tag, "digest": digest});
    copy_nonempty_fields(&entry, &["name", "newName", "newTag", "digest"]).into()
}

fn copy_nonempty_fields(options: &Value, keys: &[&str]) -> Map<String, Value> {
    let set =
        keys.iter().filter_map(|key| Some((*key, options.get(key).filter(|value| is_not_null_false_or_empty(value))?)));
    set.map(|(key, value)| (key.to_owned(), value.clone())).collect()
}

fn list_items_at_key<'a>(options: &'a Value, key: &str) -> &'a [Value] {
    options.get(key).and_then(Value::as_array).map_or(&[], Vec::as_slice)
}

fn is_not_null_false_or_empty(value: &Value) -> bool {
    match value {
        Value::Null => false,
        Value::Bool(is_on) => *is_on,
        Value::Number(_) => true,
        Value::String(text) => !text.is_empty(),
        Value::Array(items) => !items.is_empty(),
        Value::Object(members) => !members.is_empty(),
    }
}

/// Adds the translated options of Flux or Argo CD to a kustomization's fields. An entry of `images` or `replicas`
/// replaces the existing entry of the same name.
pub(crate) fn merge_into_kustomization(
    mut kustomization: Map<String, Value>,
    extra_fields: Map<String, Value>,
) -> Map<String, Value> {
    for (key, mut new) in extra_fields {
        let old = remove_field_ignoring_case(&mut kustomization, &key);
        if key == "images" {
            replace_image_wildcards_with_existing_values(&mut new, old.as_ref());
        }
        let merged = match (old, new) {
            (Some(Value::Array(mut old)), Value::Array(new)) => {
                old.retain(|old| old.get("name").is_none_or(|name| new.iter().all(|new| new["name"] != *name)));
                old.into_iter().chain(new).collect()
            }
            (Some(Value::Object(old)), Value::Object(new)) => old.into_iter().chain(new).collect(),
            (_, new) => new,
        };
        kustomization.insert(key, merged);
    }
    kustomization
}

fn replace_image_wildcards_with_existing_values(images: &mut Value, existing_images: Option<&Value>) {
    for image in images.as_array_mut().into_iter().flatten().filter_map(Value::as_object_mut) {
        let old = existing_images
            .and_then(Value::as_array)
            .into_iter()
            .flatten()
            .find(|old| old.get("name") == image.get("name"));
        for (key, value) in image.iter_mut().filter(|(_, value)| **value == KEEP_EXISTING) {
            *value = old.map(|old| old[key].clone()).unwrap_or_default();
        }
        image.retain(|_, value| !value.is_null());
    }
}

/// Removes every field whose key equals `name` when case is ignored, and returns the value of the last such field.
pub(crate) fn remove_field_ignoring_case(fields: &mut Map<String, Value>, name: &str) -> Option<Value> {
    let mut taken = None;
    fields.retain(|key, value| {
        let is_match = key.eq_ignore_ascii_case(name);
        if is_match {
            taken = Some(value.take());
        }
        !is_match
    });
    taken
}
