//! Finds typos in objects that parse as YAML: a misspelt `kind` or `containers`, a boolean as a name, an annotation in
//! the wrong place.
//!
//! An unknown field is reported only if it is close to a known one, since newer Kubernetes versions add fields.

use serde_json::Value;

use crate::engine::IGNORE;
use crate::kubernetes::{Kind, ObjectRef, Pointer, array_at, json, text_at};
use crate::yaml::{find_invisible, find_misspelt};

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
    pub(super) effect: Effect,
}

/// The consequence of a typo.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Effect {
    /// The object is valid, but the mistyped field or annotation has no effect.
    Unused,
    /// The API server rejects the object, but Plimsoll still judges it.
    Refused,
    /// The object, or its containers, can't be judged.
    Hidden,
}

impl Typo {
    fn new(at: Pointer, message: String, effect: Effect) -> Self {
        Self { at, message, effect }
    }
}

/// Returns true if a value has an `apiVersion` and a `kind`.
pub(super) fn is_object(value: &Value) -> bool {
    !text_at(value, "/apiVersion").is_empty() && !text_at(value, "/kind").is_empty()
}

/// Returns the typo in `apiVersion`, `kind` or `items` that keeps a value from being a Kubernetes object; `None` for a
/// valid object and for other data, such as chart values.
pub(super) fn find_header_typo(value: &Value, mentions_redis: bool) -> Option<Typo> {
    let contains_objects = array_at(value, "/items").iter().any(is_object);
    if !is_object(value) {
        return find_missing_header(value, contains_objects);
    }
    let (version, kind) = (text_at(value, "/apiVersion"), text_at(value, "/kind"));
    let group = version.split_once('/').map_or("", |(group, _)| group);
    if Kind::find(group, kind).is_some() || Kind::successor(version, kind).is_some() {
        return None;
    }
    if kind.ends_with("List") && !group.contains('.') {
        return find_hidden_items(value);
    }
    let in_group = Kind::all().iter().filter(|known| known.group() == group).map(|known| known.name);
    let meant = if contains_objects { Some("List") } else { find_misspelt(kind, in_group) };
    let advice = match meant {
        Some(meant) => format!("did you mean `{meant}`?"),
        // Only Kubernetes itself has groups without a dot.
        None if group.contains('.') || !mentions_redis => return None,
        None => match Kind::named(kind) {
            Some(known) => format!("did you mean `kind: {}` with `apiVersion: {}`?", known.name, known.api_version),
            None if group == "apps" => "write StatefulSet, Deployment, DaemonSet or ReplicaSet".to_owned(),
            None => return None,
        },
    };
    let message = format!("{version} has no kind {}; {advice}", quote(kind));
    Some(Typo::new(Pointer::new("/kind"), message, Effect::Hidden))
}

/// Returns a typo if the objects of a List are not in an array under `items`.
fn find_hidden_items(list: &Value) -> Option<Typo> {
    let mut fields = list.as_object()?.iter();
    let (key, _) =
        fields.find(|(_, field)| is_object(field) || field.as_array().is_some_and(|all| all.iter().any(is_object)))?;
    let message = match key.as_str() {
        "items" => "`items` must be a list; start each object with `- `".to_owned(),
        _ => format!("{} is not a field of a List; did you mean `items`?", quote(key)),
    };
    Some(Typo::new(Pointer::root().key(key), message, Effect::Hidden))
}

fn find_missing_header(value: &Value, contains_objects: bool) -> Option<Typo> {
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
        // kubectl writes `kind` after the items.
        (None, Some("apiVersion")) if contains_objects => "a List without `kind`; the file may be cut off".to_owned(),
        (None, Some(has)) => format!("an object with `{has}` and without `{lacks}`"),
        (None, None) if contains_objects || json::at(value, "/spec/template/spec").is_some() => {
            "an object without `apiVersion` and `kind`".to_owned()
        }
        (None, None) => return None,
    };
    Some(Typo::new(Pointer::root(), message, if has_body { Effect::Hidden } else { Effect::Refused }))
}

/// Finds the typos in an object of a kind that Plimsoll knows.
pub(super) fn find_typos(object: &Value, kind: &Kind) -> Vec<Typo> {
    let mut typos = Vec::new();
    for field in ["/metadata/name", "/metadata/namespace"] {
        let wrong = json::at(object, field).and_then(|value| find_wrong_type(value, || Pointer::new(field)));
        typos.extend(wrong.map(|typo| Typo { effect: Effect::Hidden, ..typo }));
    }
    find_wrong_labels(&mut typos, object, &Pointer::root());
    let Some(template) = kind.template.map(Pointer::new) else { return typos };
    let pod = template.key("spec");
    if let Some(typo) = find_hidden_containers(object, &pod.key("containers")) {
        typos.push(typo);
        return typos;
    }
    if template != Pointer::root() {
        find_wrong_labels(&mut typos, object, &template);
        find_misspelt_fields(&mut typos, object, &Pointer::new("/spec"), SPEC_FIELDS);
        typos.extend(find_quoted_number(object, Pointer::new("/spec/replicas")));
    }
    find_misspelt_fields(&mut typos, object, &pod, POD_FIELDS);
    for containers in [pod.key("containers"), pod.key("initContainers")] {
        for (index, container) in array_at(object, containers.as_str()).iter().enumerate() {
            let at = containers.key(index);
            find_misspelt_fields(&mut typos, object, &at, CONTAINER_FIELDS);
            for port in 0..array_at(container, "/ports").len() {
                typos.extend(find_quoted_number(object, at.key("ports").key(port).key("containerPort")));
            }
        }
    }
    typos
}

/// Returns the typo that explains why an object has an image but no containers at the pointer `containers`.
fn find_hidden_containers(object: &Value, containers: &Pointer) -> Option<Typo> {
    if !array_at(object, containers.as_str()).is_empty() {
        return None;
    }
    let image = find_image(object, &Pointer::root())?;
    let mut at = Pointer::root();
    for key in containers.segments() {
        if let Some(typo) = at.find(object).and_then(|around| find_misspelt_key(around, &at, &key)) {
            return Some(typo);
        }
        at.push(key);
    }
    let message = if containers.find(object).is_some_and(Value::is_object) {
        "`containers` must be a list; start each container with `- `".to_owned()
    } else {
        format!("this image is not under {}; check the keys above it and their indentation", dotted(containers))
    };
    Some(Typo::new(image, message, Effect::Hidden))
}

/// Finds an `image` key, skipping the fields that may validly have an image without any `containers`, as in a patch.
fn find_image(value: &Value, at: &Pointer) -> Option<Pointer> {
    const OTHERS: [&str; 6] = ["initContainers", "ephemeralContainers", "volumes", "status", "labels", "annotations"];
    if let Value::Array(items) = value {
        return items.iter().enumerate().find_map(|(index, item)| find_image(item, &at.key(index)));
    }
    for (key, below) in value.as_object()?.iter().filter(|(key, _)| !OTHERS.contains(&key.as_str())) {
        let is_image = key.trim_start_matches(|letter: char| letter.is_whitespace() || letter == '-') == "image";
        let found = if is_image && below.is_string() { Some(at.key(key)) } else { find_image(below, &at.key(key)) };
        if found.is_some() {
            return found;
        }
    }
    None
}

/// Finds a key of `mapping` that is a misspelling of `required_key`.
fn find_misspelt_key(mapping: &Value, at: &Pointer, required_key: &str) -> Option<Typo> {
    let mut keys = mapping.as_object()?.keys();
    let key = keys.find(|key| find_misspelt(key, [required_key]).is_some() || hides_name(key, required_key))?;
    Some(Typo::new(at.key(key), describe_field(key, at, required_key), Effect::Hidden))
}

/// Returns true if `key` differs from `name` only by invisible characters.
fn hides_name(key: &str, name: &str) -> bool {
    find_invisible(key).is_some() && key.chars().filter(char::is_ascii_graphic).eq(name.chars())
}

fn find_misspelt_fields(typos: &mut Vec<Typo>, object: &Value, at: &Pointer, known_fields: &str) {
    for key in at.find(object).and_then(Value::as_object).into_iter().flat_map(|mapping| mapping.keys()) {
        let hidden = known_fields.split(' ').find(|field| !key.is_ascii() && hides_name(key, field));
        let Some(meant) = hidden.or_else(|| find_misspelt(key, known_fields.split(' '))) else { continue };
        let effect = if meant == "image" { Effect::Hidden } else { Effect::Refused };
        typos.push(Typo::new(at.key(key), describe_field(key, at, meant), effect));
    }
}

fn describe_field(key: &str, at: &Pointer, intended_field: &str) -> String {
    let parent = match at.as_str() {
        "" => "a Kubernetes object".to_owned(),
        "/spec/template/spec" => "a Pod".to_owned(),
        path if path.contains("ontainers/") => "a container".to_owned(),
        _ => format!("`{}`", dotted(at)),
    };
    format!("{} is not a field of {parent}; did you mean `{intended_field}`?", quote(key))
}

/// Quotes a name for a message, and points out any invisible character in it.
fn quote(name: &str) -> String {
    let shown: String = name.chars().take(64).collect();
    match find_invisible(name) {
        Some(character) => format!("`{shown}`, with {character},"),
        None => format!("`{shown}`"),
    }
}

fn dotted(at: &Pointer) -> String {
    at.segments().collect::<Vec<_>>().join(".")
}

fn find_wrong_labels(typos: &mut Vec<Typo>, object: &Value, at: &Pointer) {
    for field in ["metadata/labels", "metadata/annotations"] {
        let at = at.join(field);
        for (key, value) in at.find(object).and_then(Value::as_object).into_iter().flatten() {
            typos.extend(find_wrong_type(value, || at.key(key)));
        }
    }
}

fn find_wrong_type(value: &Value, at: impl FnOnce() -> Pointer) -> Option<Typo> {
    let (type_name, at) = (wrong_type(value)?, at());
    let message = format!("the API server refuses {type_name} where a string belongs ({at}); write it in quotes");
    Some(Typo::new(at, message, Effect::Refused))
}

/// Returns the type of a value in words, such as `a number`; `None` for a string or null.
pub(super) fn wrong_type(value: &Value) -> Option<&'static str> {
    match value {
        Value::Number(_) => Some("a number"),
        Value::Bool(_) => Some("true or false (`yes`, `no`, `on` and `off` without quotes)"),
        Value::Array(_) | Value::Object(_) => Some("a list or map"),
        Value::String(_) | Value::Null => None,
    }
}

fn find_quoted_number(object: &Value, at: Pointer) -> Option<Typo> {
    // Other strings may be placeholders.
    text_at(object, at.as_str()).parse::<u32>().ok()?;
    let message = format!("the API server refuses a string where a number belongs ({at}); remove the quotes");
    Some(Typo::new(at, message, Effect::Refused))
}

/// Finds the ignore annotations that have no effect because they are misplaced or misspelt.
pub(super) fn find_misplaced_ignores(object: &Value, name: &ObjectRef, kind: &Kind) -> Vec<Typo> {
    let mut places = Vec::new();
    // Owned objects are skipped, because controllers copy annotations to the objects that they create.
    if json::at(object, "/metadata/ownerReferences").is_none() {
        find_ignores(&mut places, object, &Pointer::root());
    }
    let annotations = Pointer::new("/metadata/annotations");
    let counted = annotations.key(IGNORE).find(object).filter(|_| kind.can_have_findings());
    let mut typos = Vec::new();
    for at in places.into_iter().filter(|at| at.find(object) != counted) {
        let (key, parent) = (at.segments().last().unwrap_or_default(), at.parent().unwrap_or_else(Pointer::root));
        let message = if !kind.can_have_findings() {
            format!("{key} has no effect on a {}; it belongs in metadata.annotations of the workload", name.kind)
        } else if parent == annotations {
            format!("annotation {} has no effect; did you mean `{IGNORE}`?", quote(&key))
        } else {
            format!(
                "{key} has no effect in {}; it belongs in metadata.annotations of the {}",
                dotted(&parent),
                name.kind
            )
        };
        typos.push(Typo::new(at, message, Effect::Unused));
    }
    typos
}

fn find_ignores(places: &mut Vec<Pointer>, value: &Value, at: &Pointer) {
    for (index, item) in value.as_array().into_iter().flatten().enumerate() {
        find_ignores(places, item, &at.key(index));
    }
    for (key, below) in value.as_object().into_iter().flatten().filter(|(key, _)| *key != "managedFields") {
        if (key.starts_with("plimsol") && key.ends_with("ignore")) || find_misspelt(key, [IGNORE]).is_some() {
            places.push(at.key(key));
        } else if below.is_object() || below.is_array() {
            find_ignores(places, below, &at.key(key));
        }
    }
}
