//! Implements a policy's `spec.match`, which selects workloads by namespace, labels, flavour and topology.

use std::borrow::Cow;
use std::collections::BTreeMap;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::Deserialize;
use serde::de::{Deserializer, Error as _};
use serde_json::{Value, json};

use crate::kubernetes::{SelectorOperator, is_dns_label, json};
use crate::workload::{Flavour, Topology, Workload};
use crate::yaml::{Diagnostic, Path};

/// The labels of a Kubernetes object, as a map from key to value.
pub type Labels = BTreeMap<String, String>;

/// The label that Kubernetes sets on every namespace to the namespace's name.
const NAMESPACE_NAME: &str = "kubernetes.io/metadata.name";

/// The namespace and workload for which a policy is selected. If the workload is unknown, only policies without
/// conditions on the workload match.
#[derive(Debug, Clone)]
pub struct Target {
    namespace: String,
    workload: Option<(Labels, Flavour, Topology)>,
}

impl Target {
    /// Returns the labels of the target's namespace. A namespace that `labels_by_namespace` lacks gets only the label
    /// `kubernetes.io/metadata.name`.
    pub(crate) fn namespace_labels_or_only_name_label<'a>(
        &self,
        labels_by_namespace: &'a BTreeMap<String, Labels>,
    ) -> Cow<'a, Labels> {
        match labels_by_namespace.get(&self.namespace) {
            Some(labels) => Cow::Borrowed(labels),
            None => Cow::Owned(Labels::from([(NAMESPACE_NAME.to_owned(), self.namespace.clone())])),
        }
    }

    /// Returns true if the labels of the target's namespace are known.
    pub(crate) fn has_known_namespace_labels(&self, labels_by_namespace: &BTreeMap<String, Labels>) -> bool {
        labels_by_namespace.contains_key(&self.namespace)
    }

    /// Creates the input for selecting a workload's policy; `object` is the manifest that the workload was read from.
    #[must_use]
    pub(crate) fn workload(workload: &Workload, object: &Value) -> Self {
        let known = (labels_of(object), workload.flavour, workload.topology);
        Self { namespace: workload.object.namespace.clone(), workload: Some(known) }
    }

    /// Creates the target for selecting a policy by namespace alone, when no workload is known.
    #[must_use]
    pub fn namespace(name: &str) -> Self {
        Self { namespace: name.to_owned(), workload: None }
    }
}

/// Returns the `metadata.labels` of an object.
#[must_use]
pub fn labels_of(object: &Value) -> Labels {
    let labels = json::at(object, "/metadata/labels").and_then(Value::as_object);
    let labels = labels.into_iter().flatten();
    labels.filter_map(|(key, value)| Some((key.clone(), value.as_str()?.to_owned()))).collect()
}

/// Which workloads a policy is for: those that meet all of what is written.
#[derive(Debug, Clone, Default, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub(crate) struct RawMatch {
    /// Namespaces by name; empty: all.
    pub(crate) namespaces: Vec<String>,
    /// The labels of the namespace.
    pub(crate) namespace_selector: PolicyLabelSelector,
    /// The labels of the workload object.
    pub(crate) selector: PolicyLabelSelector,
    /// Who made the manifest; empty: all.
    pub(crate) flavours: Vec<RawFlavour>,
    /// How the servers belong together; empty: all.
    pub(crate) topologies: Vec<RawTopology>,
}

/// A condition on labels: all of it has to hold.
#[derive(Debug, Clone, Default, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub(crate) struct PolicyLabelSelector {
    /// Labels with exactly these values.
    match_labels: BTreeMap<String, String>,
    /// Conditions on single labels.
    match_expressions: Vec<LabelRequirement>,
}

/// A condition on one label.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct LabelRequirement {
    /// The key of the label.
    #[schemars(length(min = 1))]
    key: String,
    /// What has to hold of it.
    operator: SelectorOperator,
    /// The values for In and NotIn; none for Exists and DoesNotExist.
    #[serde(default)]
    values: Vec<String>,
}

/// A flavour in `spec.match.flavours`: the chart or image family that a manifest comes from, such as `bitnami`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct RawFlavour(Flavour);

/// How the servers belong together.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub(crate) enum RawTopology {
    /// One server, or several that know nothing of each other.
    Standalone,
    /// A master and replicas without Sentinels.
    Replication,
    /// Sentinels watch a master.
    Sentinel,
    /// Redis Cluster.
    Cluster,
    /// Could not be determined.
    Unknown,
}

impl<'de> Deserialize<'de> for RawFlavour {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let name = String::deserialize(deserializer)?;
        Flavour::named(&name).map(Self).ok_or_else(|| D::Error::custom(format!("there is no flavour `{name}`")))
    }
}

impl JsonSchema for RawFlavour {
    fn schema_name() -> Cow<'static, str> {
        "RawFlavour".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        let mut names = Vec::new();
        for flavour in Flavour::all() {
            names.push(json!({"description": flavour.summary(), "type": "string", "const": flavour.name()}));
        }
        json_schema!({"description": "Who made a manifest.", "oneOf": names})
    }
}

impl From<RawTopology> for Topology {
    fn from(topology: RawTopology) -> Self {
        match topology {
            RawTopology::Standalone => Self::Standalone,
            RawTopology::Replication => Self::Replication,
            RawTopology::Sentinel => Self::Sentinel,
            RawTopology::Cluster => Self::Cluster,
            RawTopology::Unknown => Self::Unknown,
        }
    }
}

impl PolicyLabelSelector {
    fn is_empty(&self) -> bool {
        self.match_labels.is_empty() && self.match_expressions.is_empty()
    }

    fn label_keys(&self) -> impl Iterator<Item = &str> {
        let expressions = self.match_expressions.iter().map(|expression| &expression.key);
        self.match_labels.keys().chain(expressions).map(String::as_str)
    }

    fn matches_labels(&self, labels: &Labels) -> bool {
        self.match_labels.iter().all(|(key, value)| labels.get(key) == Some(value))
            && self.match_expressions.iter().all(|requirement| {
                requirement
                    .operator
                    .is_satisfied_by_label_value(labels.get(&requirement.key).map(String::as_str), &requirement.values)
            })
    }

    /// Returns true if `other_selector` rejects a label that this selector's `matchLabels` requires, so that no object
    /// can match both.
    fn requires_label_rejected_by(&self, other_selector: &Self) -> bool {
        self.match_labels.iter().any(|(key, value)| {
            let mut conditions = other_selector.match_expressions.iter().filter(|requirement| requirement.key == *key);
            other_selector.match_labels.get(key).is_some_and(|wanted| wanted != value)
                || conditions.any(|requirement| {
                    !requirement.operator.is_satisfied_by_label_value(Some(value.as_str()), &requirement.values)
                })
        })
    }

    fn validate(&self, field_path: &Path, diagnostics: &mut Vec<Diagnostic>) {
        for (key, value) in &self.match_labels {
            if !is_valid_label_value(value) {
                let message = format!("`{value}` is not a valid label value, so nothing would match");
                diagnostics.push(Diagnostic::new(field_path.key("matchLabels").key(key), message));
            }
        }
        for (index, expression) in self.match_expressions.iter().enumerate() {
            let field_path = field_path.key("matchExpressions").index(index).key("values");
            let wants_values = matches!(expression.operator, SelectorOperator::In | SelectorOperator::NotIn);
            if wants_values && expression.values.is_empty() {
                diagnostics.push(Diagnostic::new(field_path, "In and NotIn take at least one value".to_owned()));
            } else if !wants_values && !expression.values.is_empty() {
                diagnostics.push(Diagnostic::new(field_path, "Exists and DoesNotExist take no values".to_owned()));
            }
        }
    }
}

impl RawMatch {
    /// Returns true if `target` meets all conditions of this `spec.match`.
    pub(crate) fn matches_target(&self, target: &Target, namespace_labels: &Labels) -> bool {
        self.matches_namespace_name(target)
            && self.namespace_selector.matches_labels(namespace_labels)
            && self.matches_workload_labels_flavour_and_topology(target)
    }

    /// Returns true if `target` meets `namespaces` and `namespaceSelector` of this `spec.match`; other conditions are
    /// ignored.
    pub(crate) fn matches_namespace_name_and_labels(&self, target: &Target, namespace_labels: &Labels) -> bool {
        self.matches_namespace_name(target) && self.namespace_selector.matches_labels(namespace_labels)
    }

    /// Returns true if `target` meets all conditions of this `spec.match` except `namespaceSelector`.
    pub(crate) fn matches_ignoring_namespace_selector(&self, target: &Target) -> bool {
        self.matches_namespace_name(target) && self.matches_workload_labels_flavour_and_topology(target)
    }

    /// Returns true if `target` meets the conditions that need no model, which are all but `flavours` and `topologies`.
    pub(crate) fn matches_ignoring_flavour_and_topology(
        &self,
        target: &Target,
        namespace_labels: &Labels,
        workload_labels: &Labels,
    ) -> bool {
        self.matches_namespace_name(target)
            && self.namespace_selector.matches_labels(namespace_labels)
            && self.selector.matches_labels(workload_labels)
    }

    /// Returns the namespaces in which a workload could match both policies (empty means all); `None` if no workload
    /// can.
    pub(crate) fn find_namespaces_where_both_may_match(&self, other_match: &Self) -> Option<Vec<String>> {
        for (first, second) in [(self, other_match), (other_match, self)] {
            if first.selector.requires_label_rejected_by(&second.selector)
                || first.namespace_selector.requires_label_rejected_by(&second.namespace_selector)
            {
                return None;
            }
        }
        intersect_with_empty_as_all(&self.flavours, &other_match.flavours)?;
        intersect_with_empty_as_all(&self.topologies, &other_match.topologies)?;
        intersect_with_empty_as_all(&self.namespaces, &other_match.namespaces)
    }

    /// Returns true if this `spec.match` has `flavours` or `topologies`, which can't be checked without the workload's
    /// model.
    pub(crate) fn has_flavour_or_topology_condition(&self) -> bool {
        !self.flavours.is_empty() || !self.topologies.is_empty()
    }

    fn matches_namespace_name(&self, target: &Target) -> bool {
        self.namespaces.is_empty() || self.namespaces.contains(&target.namespace)
    }

    /// Returns true if `namespaceSelector` needs the labels of a namespace, and not only its name.
    pub(crate) fn depends_on_namespace_labels_other_than_name(&self) -> bool {
        self.namespace_selector.label_keys().any(|key| key != NAMESPACE_NAME)
    }

    fn matches_workload_labels_flavour_and_topology(&self, target: &Target) -> bool {
        let is_unconditional = self.selector.is_empty() && self.flavours.is_empty() && self.topologies.is_empty();
        let Some((labels, flavour, topology)) = &target.workload else { return is_unconditional };
        self.selector.matches_labels(labels)
            && (self.flavours.is_empty() || self.flavours.iter().any(|listed| listed.0 == *flavour))
            && (self.topologies.is_empty() || self.topologies.iter().any(|listed| Topology::from(*listed) == *topology))
    }

    pub(crate) fn validate(&self, field_path: &Path, diagnostics: &mut Vec<Diagnostic>) {
        const INSTEAD: &str = "for a pattern, use labels and namespaceSelector";
        validate_namespace_names(&self.namespaces, INSTEAD, &field_path.key("namespaces"), diagnostics);
        self.namespace_selector.validate(&field_path.key("namespaceSelector"), diagnostics);
        self.selector.validate(&field_path.key("selector"), diagnostics);
    }
}

/// Intersects two lists, in which an empty list stands for everything; `None` if they have no item in common.
fn intersect_with_empty_as_all<T: Clone + PartialEq>(first: &[T], second: &[T]) -> Option<Vec<T>> {
    if first.is_empty() || second.is_empty() {
        return Some([first, second].concat());
    }
    let shared: Vec<T> = first.iter().filter(|item| second.contains(item)).cloned().collect();
    if shared.is_empty() { None } else { Some(shared) }
}

/// Reports invalid namespace names, which would silently match nothing. `advice_for_error` ends each message.
pub(crate) fn validate_namespace_names(
    names: &[String],
    advice_for_error: &str,
    field_path: &Path,
    diagnostics: &mut Vec<Diagnostic>,
) {
    for (index, name) in names.iter().enumerate() {
        if !is_dns_label(name) {
            let message = format!("`{name}` is not a valid name of a namespace; {advice_for_error}");
            diagnostics.push(Diagnostic::new(field_path.index(index), message));
        }
    }
}

pub(crate) fn is_valid_label_value(value: &str) -> bool {
    value.len() <= 63 && value.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte))
}

#[cfg(test)]
mod tests {
    use super::*;
    fn labels(pairs: &[(&str, &str)]) -> Labels {
        pairs.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect()
    }

    fn target() -> Target {
        let known =
            (labels(&[("app", "ledger"), ("tier", "gold")]), Flavour::named("bitnami").unwrap(), Topology::Sentinel);
        Target { namespace: "shop".to_owned(), workload: Some(known) }
    }

    #[track_caller]
    fn matches(written: impl Into<Value>, expected: bool) {
        let written = written.into();
        let raw: RawMatch = serde_json::from_value(written.clone()).unwrap();
        let namespaces = BTreeMap::from([("shop".to_owned(), labels(&[("team", "payments"), ("env", "prod")]))]);
        assert_eq!(
            raw.matches_target(&target(), &target().namespace_labels_or_only_name_label(&namespaces)),
            expected,
            "{written}"
        );
    }

    #[test]
    fn requires_all_conditions_to_match() {
        matches(json!({}), true);
        matches(json!({"namespaces": ["other", "shop"]}), true);
        matches(json!({"namespaces": ["other"]}), false);
        matches(json!({"namespaceSelector": {"matchLabels": {"team": "payments"}}}), true);
        matches(json!({"namespaceSelector": {"matchLabels": {"team": "payments", "env": "test"}}}), false);
        matches(json!({"selector": {"matchLabels": {"app": "ledger"}}}), true);
        matches(json!({"selector": {"matchLabels": {"team": "payments"}}}), false);
        matches(json!({"flavours": ["plain", "bitnami"]}), true);
        matches(json!({"flavours": ["bitnami-cluster"]}), false);
        matches(json!({"topologies": ["sentinel"]}), true);
        matches(json!({"topologies": ["cluster"]}), false);
        matches(json!({"namespaces": ["shop"], "flavours": ["bitnami"], "topologies": ["cluster"]}), false);
        matches(json!({"namespaces": ["shop"], "flavours": ["bitnami"], "topologies": ["sentinel"]}), true);
    }

    #[test]
    fn evaluates_match_expressions_as_kubernetes_does() {
        let cases = [
            ("tier", "In", json!(["gold", "silver"]), true),
            ("tier", "In", json!(["silver"]), false),
            ("absent", "In", json!(["gold"]), false),
            ("tier", "NotIn", json!(["gold"]), false),
            ("tier", "NotIn", json!(["silver"]), true),
            ("absent", "NotIn", json!(["gold"]), true),
            ("tier", "Exists", json!([]), true),
            ("absent", "Exists", json!([]), false),
            ("tier", "DoesNotExist", json!([]), false),
            ("absent", "DoesNotExist", json!([]), true),
        ];
        for (key, operator, values, expected) in cases {
            let expression = json!({"key": key, "operator": operator, "values": values});
            matches(json!({"selector": {"matchExpressions": [expression]}}), expected);
        }
    }

    #[test]
    fn matches_an_unknown_namespace_only_by_its_name_label() {
        let raw: RawMatch =
            serde_json::from_value(json!({"namespaceSelector": {"matchLabels": {NAMESPACE_NAME: "shop"}}})).unwrap();
        assert!(raw.matches_target(&target(), &target().namespace_labels_or_only_name_label(&BTreeMap::new())));
        let raw: RawMatch =
            serde_json::from_value(json!({"namespaceSelector": {"matchLabels": {"team": "x"}}})).unwrap();
        assert!(!raw.matches_target(&target(), &target().namespace_labels_or_only_name_label(&BTreeMap::new())));
    }

    #[test]
    fn an_unknown_workload_meets_no_workload_condition() {
        let unknown = Target::namespace("shop");
        for (written, expected) in
            [(json!({}), true), (json!({"namespaces": ["shop"]}), true), (json!({"flavours": ["plain"]}), false)]
        {
            let raw: RawMatch = serde_json::from_value(written).unwrap();
            assert_eq!(
                raw.matches_target(&unknown, &unknown.namespace_labels_or_only_name_label(&BTreeMap::new())),
                expected
            );
        }
    }

    #[test]
    fn parses_every_flavour_name_of_the_model() {
        for flavour in Flavour::all() {
            assert_eq!(serde_json::from_value::<RawFlavour>(json!(flavour.name())).unwrap().0, flavour);
        }
    }
}
