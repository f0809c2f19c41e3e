//! Finds typos in objects that parse as YAML: a misspelt `kind` or `containers`, a boolean as a name, an annotation in
//! the wrong place.
//!
//! An unknown field is reported only if it is close to a known one, since newer Kubernetes versions add fields.

use serde_json::Value;

use crate::kubernetes::{Kind, ObjectRef, Pointer, array_at, json, text_at};
use crate::rules::IGNORE;
use crate::yaml::{describe_invisible_character, find_intended_name_if_misspelt};

const POD_FIELDS: &str = "containers initContainers ephemeralContainers volumes affinity tolerations nodeSelector \
    securityContext serviceAccountName topologySpreadConstraints terminationGracePeriodSeconds priorityClassName";
const CONTAINER_FIELDS: &str = "name image command args env envFrom ports resources volumeMounts livenessProbe \
    readinessProbe startupProbe lifecycle securityContext workingDir imagePullPolicy";
const SPEC_FIELDS: &str =
    "template replicas selector serviceName volumeClaimTemplates podManagementPolicy updateStrategy";

/// A typo at a JSON pointer in an object.
#[derive(Debug)]
pub(super) struct Typo {
    pub(super) at: Pointer,
    pub(super) message: String,
    pub(super) effect: TypoEffect,
}

/// The consequence of a typo.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum TypoEffect {
    /// The object is valid, but the mistyped field or annotation has no effect.
    Unused,
    /// The API server rejects the object, but Plimsoll still judges it.
    Refused,
    /// The object, or its containers, can't be judged.
    PreventsJudging,
}

impl Typo {
    fn new(at: Pointer, message: String, effect: TypoEffect) -> Self {
        Self { at, message, effect }
    }
}

/// Returns true if a value has an `apiVersion` and a `kind`.
pub(super) fn has_api_version_and_kind(value: &Value) -> bool {
    !text_at(value, "/apiVersion").is_empty() && !text_at(value, "/kind").is_empty()
}

/// Returns the typo in `apiVersion`, `kind` or `items` that keeps a value from being a Kubernetes object; `None` for a
/// valid object and for other data, such as chart values.
pub(super) fn find_api_version_or_kind_typo(value: &Value, mentions_redis: bool) -> Option<Typo> {
    let contains_objects = array_at(value, "/items").iter().any(has_api_version_and_kind);
    if !has_api_version_and_kind(value) {
        return find_missing_api_version_or_kind(value, contains_objects);
    }
    let (version, kind) = (text_at(value, "/apiVersion"), text_at(value, "/kind"));
    let group = version.split_once('/').map_or("", |(group, _)| group);
    if Kind::find(group, kind).is_some() || Kind::successor(version, kind).is_some() {
        return None;
    }
    if kind.ends_with("List") && !group.contains('.') {
        return find_misplaced_list_items(value);
    }
    let in_group = Kind::all().iter().filter(|known| known.group() == group).map(|known| known.name);
    let meant = if contains_objects { Some("List") } else { find_intended_name_if_misspelt(kind, in_group) };
    let advice = match meant {
        Some(meant) => format!("did you mean `{meant}`?"),
        // A group with a dot belongs to a custom resource, whose kinds Plimsoll can't check.
        None if group.contains('.') || !mentions_redis => return None,
        None => match Kind::named(kind) {
            Some(known) => format!("did you mean `kind: {}` with `apiVersion: {}`?", known.name, known.api_version),
            None if group == "apps" => "write StatefulSet, Deployment, DaemonSet or ReplicaSet".to_owned(),
            None => return None,
        },
    };
    let message = format!("{version} has no kind {}; {advice}", quote_name_and_flag_invisible_characters(kind));
    Some(Typo::new(Pointer::new("/kind"), message, TypoEffect::PreventsJudging))
}

/// Returns a typo if the objects of a List are not in an array under `items`.
fn find_misplaced_list_items(list: &Value) -> Option<Typo> {
    let mut fields = list.as_object()?.iter();
    let (key, _) = fields.find(|(_, field)| {
        has_api_version_and_kind(field) || field.as_array().is_some_and(|all| all.iter().any(has_api_version_and_kind))
    })?;
    let message = match key.as_str() {
        "items" => "`items` must be a list; start each object with `- `".to_owned(),
        _ => {
            format!("{} is not a field of a List; did you mean `items`?", quote_name_and_flag_invisible_characters(key))
        }
    };
    Some(Typo::new(Pointer::root().key(key), message, TypoEffect::PreventsJudging))
}

fn find_missing_api_version_or_kind(value: &Value, contains_objects: bool) -> Option<Typo> {
    if !contains_objects && !value.get("metadata").is_some_and(Value::is_object) {
        return None;
    }
    let (has, lacks) = match (text_at(value, "/apiVersion"), text_at(value, "/kind")) {
        ("", "") => (None, "apiVersion"),
        ("", _) => (Some("kind"), "apiVersion"),
        _ => (Some("apiVersion"), "kind"),
    };
    let has_body = contains_objects || value.get("spec").is_some() || value.get("data").is_some();
    let message = match (find_misspelt_key(value, &Pointer::root(), lacks), has) {
        (Some(typo), _) => return Some(typo),
        // A List without `kind` may be truncated, because kubectl writes `kind` after the items.
        (None, Some("apiVersion")) if contains_objects => "a List without `kind`; the file may be cut off".to_owned(),
        (None, Some(has)) => format!("an object with `{has}` and without `{lacks}`"),
        (None, None) if contains_objects || json::at(value, "/spec/template/spec").is_some() => {
            "an object without `apiVersion` and `kind`".to_owned()
        }
        (None, None) => return None,
    };
    Some(Typo::new(Pointer::root(), message, if has_body { TypoEffect::PreventsJudging } else { TypoEffect::Refused }))
}

/// Finds the typos in an object of a kind that Plimsoll knows.
pub(super) fn find_typos(object: &Value, kind: &Kind) -> Vec<Typo> {
    let mut typos = Vec::new();
    for field in ["/metadata/name", "/metadata/namespace"] {
        let wrong = json::at(object, field).and_then(|value| typo_if_not_string(value, || Pointer::new(field)));
        typos.extend(wrong.map(|typo| Typo { effect: TypoEffect::PreventsJudging, ..typo }));
    }
    collect_non_string_labels_and_annotations(&mut typos, object, &Pointer::root());
    let Some(template) = kind.template.map(Pointer::new) else { return typos };
    let pod = template.key("spec");
    if let Some(typo) = find_misplaced_containers(object, &pod.key("containers")) {
        typos.push(typo);
        return typos;
    }
    if template != Pointer::root() {
        collect_non_string_labels_and_annotations(&mut typos, object, &template);
        collect_misspelt_fields(&mut typos, object, &Pointer::new("/spec"), SPEC_FIELDS);
        typos.extend(typo_if_number_is_quoted(object, Pointer::new("/spec/replicas")));
    }
    collect_misspelt_fields(&mut typos, object, &pod, POD_FIELDS);
    for containers in [pod.key("containers"), pod.key("initContainers")] {
        for (index, container) in array_at(object, containers.as_str()).iter().enumerate() {
            let at = containers.key(index);
            collect_misspelt_fields(&mut typos, object, &at, CONTAINER_FIELDS);
            for port in 0..array_at(container, "/ports").len() {
                typos.extend(typo_if_number_is_quoted(object, at.key("ports").key(port).key("containerPort")));
            }
        }
    }
    typos
}

/// Returns the typo that explains why an object has an image but no containers at `containers_pointer`; `None` if it
/// has containers or no image.
fn find_misplaced_containers(object: &Value, containers_pointer: &Pointer) -> Option<Typo> {
    if !array_at(object, containers_pointer.as_str()).is_empty() {
        return None;
    }
    let image = find_image_key_that_needs_containers(object, &Pointer::root())?;
    let mut at = Pointer::root();
    for key in containers_pointer.segments() {
        if let Some(typo) = at.find(object).and_then(|around| find_misspelt_key(around, &at, &key)) {
            return Some(typo);
        }
        at.push(key);
    }
    let message = if containers_pointer.find(object).is_some_and(Value::is_object) {
        "`containers` must be a list; start each container with `- `".to_owned()
    } else {
        format!(
            "this image is not under {}; check the keys above it and their indentation",
            format_dotted_path(containers_pointer)
        )
    };
    Some(Typo::new(image, message, TypoEffect::PreventsJudging))
}

/// Finds an `image` key, skipping the fields that may validly have an image without any `containers`, as in a patch.
fn find_image_key_that_needs_containers(value: &Value, at: &Pointer) -> Option<Pointer> {
    const OTHERS: [&str; 6] = ["initContainers", "ephemeralContainers", "volumes", "status", "labels", "annotations"];
    if let Value::Array(items) = value {
        return items
            .iter()
            .enumerate()
            .find_map(|(index, item)| find_image_key_that_needs_containers(item, &at.key(index)));
    }
    for (key, below) in value.as_object()?.iter().filter(|(key, _)| !OTHERS.contains(&key.as_str())) {
        let is_image = key.trim_start_matches(|letter: char| letter.is_whitespace() || letter == '-') == "image";
        let found = if is_image && below.is_string() {
            Some(at.key(key))
        } else {
            find_image_key_that_needs_containers(below, &at.key(key))
        };
        if found.is_some() {
            return found;
        }
    }
    None
}

/// Finds a key of `mapping` that is a misspelling of `required_key`.
fn find_misspelt_key(mapping: &Value, at: &Pointer, required_key: &str) -> Option<Typo> {
    let mut keys = mapping.as_object()?.keys();
    let key = keys.find(|key| {
        find_intended_name_if_misspelt(key, [required_key]).is_some()
            || differs_only_by_invisible_characters(key, required_key)
    })?;
    Some(Typo::new(at.key(key), format_unknown_field_message(key, at, required_key), TypoEffect::PreventsJudging))
}

/// Returns true if `key` differs from `name` only by invisible characters.
fn differs_only_by_invisible_characters(key: &str, name: &str) -> bool {
    describe_invisible_character(key).is_some() && key.chars().filter(char::is_ascii_graphic).eq(name.chars())
}

fn collect_misspelt_fields(typos: &mut Vec<Typo>, object: &Value, at: &Pointer, space_separated_fields: &str) {
    for key in at.find(object).and_then(Value::as_object).into_iter().flat_map(|mapping| mapping.keys()) {
        let hidden = space_separated_fields
            .split(' ')
            .find(|field| !key.is_ascii() && differs_only_by_invisible_characters(key, field));
        let Some(meant) = hidden.or_else(|| find_intended_name_if_misspelt(key, space_separated_fields.split(' ')))
        else {
            continue;
        };
        let effect = if meant == "image" { TypoEffect::PreventsJudging } else { TypoEffect::Refused };
        typos.push(Typo::new(at.key(key), format_unknown_field_message(key, at, meant), effect));
    }
}

fn format_unknown_field_message(key: &str, at: &Pointer, intended_field: &str) -> String {
    let parent = match at.as_str() {
        "" => "a Kubernetes object".to_owned(),
        "/spec/template/spec" => "a Pod".to_owned(),
        path if path.contains("ontainers/") => "a container".to_owned(),
        _ => format!("`{}`", format_dotted_path(at)),
    };
    format!(
        "{} is not a field of {parent}; did you mean `{intended_field}`?",
        quote_name_and_flag_invisible_characters(key)
    )
}

/// Quotes a name for a message, and points out any invisible character in it.
fn quote_name_and_flag_invisible_characters(name: &str) -> String {
    let shown: String = name.chars().take(64).collect();
    match describe_invisible_character(name) {
        Some(character) => format!("`{shown}`, with {character},"),
        None => format!("`{shown}`"),
    }
}

fn format_dotted_path(at: &Pointer) -> String {
    at.segments().collect::<Vec<_>>().join(".")
}

fn collect_non_string_labels_and_annotations(typos: &mut Vec<Typo>, object: &Value, at: &Pointer) {
    for field in ["metadata/labels", "metadata/annotations"] {
        let at = at.join(field);
        for (key, value) in at.find(object).and_then(Value::as_object).into_iter().flatten() {
            typos.extend(typo_if_not_string(value, || at.key(key)));
        }
    }
}

fn typo_if_not_string(value: &Value, at: impl FnOnce() -> Pointer) -> Option<Typo> {
    let (type_name, at) = (describe_non_string_type(value)?, at());
    let message = format!("the API server refuses {type_name} where a string belongs ({at}); write it in quotes");
    Some(Typo::new(at, message, TypoEffect::Refused))
}

/// Returns the type of a value in words, such as `a number`; `None` for a string or null.
pub(super) fn describe_non_string_type(value: &Value) -> Option<&'static str> {
    match value {
        Value::Number(_) => Some("a number"),
        Value::Bool(_) => Some("true or false (`yes`, `no`, `on` and `off` without quotes)"),
        Value::Array(_) | Value::Object(_) => Some("a list or map"),
        Value::String(_) | Value::Null => None,
    }
}

fn typo_if_number_is_quoted(object: &Value, at: Pointer) -> Option<Typo> {
    // Only a string of digits is reported, because other strings may be placeholders.
    text_at(object, at.as_str()).parse::<u32>().ok()?;
    let message = format!("the API server refuses a string where a number belongs ({at}); remove the quotes");
    Some(Typo::new(at, message, TypoEffect::Refused))
}

/// Finds the ignore annotations that have no effect because they are misplaced or misspelt.
pub(super) fn find_ineffective_ignore_annotations(object: &Value, name: &ObjectRef, kind: &Kind) -> Vec<Typo> {
    let mut places = Vec::new();
    // Objects with `ownerReferences` are skipped, because controllers copy annotations to the objects that they create.
    if json::at(object, "/metadata/ownerReferences").is_none() {
        collect_ignore_annotation_pointers(&mut places, object, &Pointer::root());
    }
    let annotations = Pointer::new("/metadata/annotations");
    let counted = annotations.key(IGNORE).find(object).filter(|_| kind.can_have_findings());
    let mut typos = Vec::new();
    for at in places.into_iter().filter(|at| at.find(object) != counted) {
        let (key, parent) = (at.segments().last().unwrap_or_default(), at.parent().unwrap_or_else(Pointer::root));
        let message = if !kind.can_have_findings() {
            format!("{key} has no effect on a {}; it belongs in metadata.annotations of the workload", name.kind)
        } else if parent == annotations {
            format!(
                "annotation {} has no effect; did you mean `{IGNORE}`?",
                quote_name_and_flag_invisible_characters(&key)
            )
        } else {
            format!(
                "{key} has no effect in {}; it belongs in metadata.annotations of the {}",
                format_dotted_path(&parent),
                name.kind
            )
        };
        typos.push(Typo::new(at, message, TypoEffect::Unused));
    }
    typos
}

fn collect_ignore_annotation_pointers(places: &mut Vec<Pointer>, value: &Value, at: &Pointer) {
    for (index, item) in value.as_array().into_iter().flatten().enumerate() {
        collect_ignore_annotation_pointers(places, item, &at.key(index));
    }
    for (key, below) in value.as_object().into_iter().flatten().filter(|(key, _)| *key != "managedFields") {
        if (key.starts_with("plimsol") && key.ends_with("ignore"))
            || find_intended_name_if_misspelt(key, [IGNORE]).is_some()
        {
            places.push(at.key(key));
        } else if below.is_object() || below.is_array() {
            collect_ignore_annotation_pointers(places, below, &at.key(key));
        }
    }
}
