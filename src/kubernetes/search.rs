//! Narrows a list to the few objects that may concern one workload, so that no rule scans a whole namespace.
//!
//! A search may find too many objects, but never too few: the caller still tests each one.

use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};

use serde_json::{Map, Value};

use super::fields::{array_at, text_at};
use super::json;
use super::kinds::Kind;
use super::lookup::Lookup;
use super::object::ObjectRef;
use super::role_labels::is_fixed_label;

/// The label with a Pod's name, which the StatefulSet controller adds. A Service can select one Pod by it or by
/// `POD_INDEX`.
pub(crate) const POD_NAME: &str = "statefulset.kubernetes.io/pod-name";
pub(crate) const POD_INDEX: &str = "apps.kubernetes.io/pod-index";
pub(super) const TEMPLATE_LABELS: &str = "/spec/template/metadata/labels";

pub(super) type Labels = Map<String, Value>;

/// The hashes of keys, of which one must fit.
pub(super) type Alternatives = Vec<u64>;

/// What an object is filed under.
#[derive(Hash)]
pub(super) enum Key<'a> {
    /// The object's name, or an address, port name or target that it states.
    Text(&'a str),
    /// A beginning of the object's name, or of the name of a claim that it backs up.
    Beginning(&'a [u8]),
    /// A label of a workload's Pods, or of a Service's selector.
    Has(&'a str, &'a str),
    /// A label that the object's selector requires.
    Selects(&'a str, &'a str),
    /// A label that a Service's selector requires beside a role, or beside another label that a controller sets.
    SelectsWithRole(&'a str, &'a str),
    /// A beginning of the name of the one Pod that a Service selects.
    SelectsPod(&'a [u8]),
    /// The name of an owner of the object.
    OwnedBy(&'a str),
    /// A namespace that a monitor watches.
    Watches(&'a str),
}

impl Key<'_> {
    pub(super) fn id(&self) -> u64 {
        BuildHasherDefault::<DefaultHasher>::default().hash_one(self)
    }
}

/// The conditions that the wanted objects of a list meet.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Search(pub(super) Vec<Alternatives>);

impl Search {
    /// Wants no object, and so only shows whether a list is unknown or empty.
    pub(crate) fn nothing() -> Self {
        Self(vec![Vec::new()])
    }

    /// Wants the objects with one of `texts` as their name, cluster IP, port name or autoscaler's target.
    pub(crate) fn stating<'a>(texts: impl IntoIterator<Item = &'a str>) -> Self {
        Self(vec![texts.into_iter().map(|text| Key::Text(text).id()).collect()])
    }

    /// Wants the Services, budgets or autoscalers of a workload, before or after an update; `None` for any other list.
    pub(crate) fn for_neighbours(list: &Lookup, workload: &Value, old: Option<&Value>) -> Option<Self> {
        let Lookup::All(kind, namespace) = list else { return None };
        let name = ObjectRef::of(workload);
        if Kind::of(&name)?.template != Some("/spec/template") || workload["spec"]["template"].is_null() {
            return None;
        }
        if **kind == Kind::VERTICAL_POD_AUTOSCALER {
            return Some(Self::stating([name.name.as_str()]));
        }
        if **kind != Kind::SERVICE && **kind != Kind::POD_DISRUPTION_BUDGET {
            return None;
        }
        let labels =
            [workload].into_iter().chain(old).filter_map(|version| json::at(version, TEMPLATE_LABELS)?.as_object());
        Some(Self::selecting(namespace, labels).or_pod_of(&name.name))
    }

    /// Wants the objects that have an owner of this name.
    pub(crate) fn owned_by(name: &str) -> Self {
        Self(vec![vec![Key::OwnedBy(name).id()]])
    }

    /// Wants the snapshots and CronJobs that may back up a claim whose name begins with `prefix`.
    pub(crate) fn backing_up(prefix: &str) -> Self {
        Self(vec![vec![Key::Beginning(prefix.as_bytes()).id()]])
    }

    /// Wants the names `stem` and `stem-…`, or all names if `stem` is empty.
    pub(crate) fn named_after(stem: &str) -> Self {
        if stem.is_empty() {
            return Self(Vec::new());
        }
        Self(vec![vec![Key::Text(stem).id(), Key::Beginning(format!("{stem}-").as_bytes()).id()]])
    }

    /// Wants the objects whose selector may match one of these sets of labels, in `namespace`.
    pub(crate) fn selecting<'a>(namespace: &str, labels: impl IntoIterator<Item = &'a Labels>) -> Self {
        let mut keys = vec![Key::Watches(namespace).id()];
        for (key, value) in labels.into_iter().flatten() {
            keys.extend(value.as_str().and_then(|value| hash_required_label(key, value)));
        }
        Self(vec![keys])
    }

    /// Also wants the Services that select one Pod of a StatefulSet by its name.
    pub(crate) fn or_pod_of(mut self, stateful_set: &str) -> Self {
        for alternatives in &mut self.0 {
            alternatives.push(Key::SelectsPod(stateful_set.as_bytes()).id());
        }
        self
    }

    /// Wants the Services that may select Pods with these labels once a controller has added others, such as a role.
    pub(crate) fn selecting_with_role(labels: Option<&Labels>) -> Self {
        Self(vec![read_labels(labels, hash_fixed_label).concat()])
    }

    /// Wants the workloads whose Pods have all these labels, and the Services whose selector has them.
    pub(crate) fn having<'a>(labels: impl IntoIterator<Item = (&'a String, &'a Value)>) -> Self {
        let mut conditions = Vec::new();
        for (key, value) in labels {
            if let Some(value) = value.as_str().filter(|value| is_plain(key) && is_plain(value)) {
                conditions.push(vec![Key::Has(key, value).id()]);
            }
        }
        Self(conditions)
    }

    /// Wants the workloads that a selector with `matchLabels` or `matchExpressions` may match.
    pub(crate) fn selected_by(selector: &Value) -> Self {
        Self(read_selector(selector, |key, value| Some(Key::Has(key, value).id())))
    }

    pub(crate) fn and(mut self, other: Self) -> Self {
        self.0.extend(other.0);
        self
    }
}

/// Returns false for a text that may hold a placeholder, and so may turn out to be any label.
pub(super) fn is_plain(text: &str) -> bool {
    text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-./_".contains(&byte)) && !text.contains("__")
}

/// Hashes a label; `None` if the label narrows nothing.
pub(super) type HashLabel = fn(&str, &str) -> Option<u64>;

pub(super) fn read_selector(selector: &Value, hash: HashLabel) -> Vec<Alternatives> {
    let mut conditions = read_labels(selector["matchLabels"].as_object(), hash);
    for expression in array_at(selector, "/matchExpressions").iter().filter(|expression| expression["operator"] == "In")
    {
        let values = array_at(expression, "/values").iter().filter_map(Value::as_str);
        let keys: Option<Alternatives> = values.map(|value| hash(text_at(expression, "/key"), value)).collect();
        conditions.extend(keys);
    }
    conditions
}

pub(super) fn read_labels(labels: Option<&Labels>, hash: HashLabel) -> Vec<Alternatives> {
    let keys = labels.into_iter().flatten().filter_map(|(key, value)| hash(key, value.as_str()?));
    keys.map(|key| vec![key]).collect()
}

/// Leaves out a Pod's index, which no template has.
pub(super) fn hash_required_label(key: &str, value: &str) -> Option<u64> {
    (key != POD_INDEX).then(|| Key::Selects(key, value).id())
}

pub(super) fn hash_fixed_label(key: &str, value: &str) -> Option<u64> {
    is_fixed_label(key, value).then(|| Key::SelectsWithRole(key, value).id())
}
