//! Decides which Pods a `ResourceQuota` counts, like `podMatchesScopeFunc` of Kubernetes 1.34. All scopes of a quota
//! must match.

use std::fmt;

use serde_json::Value;

use super::pods::{PodPriorityClass, WorkloadPods};
use crate::kubernetes::{SelectorOperator, json};

/// The scopes of a `ResourceQuota`. A quota without scopes counts all Pods.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct QuotaScopes(Vec<QuotaScope>);

/// The reason why the scopes of a `ResourceQuota` can't be evaluated.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum ScopeError {
    /// The scopes are invalid: the API server rejects a quota that has them, so it can't exist in a cluster.
    #[error("{0}: no API server takes it")]
    Refused(String),
    #[error("{0} is not known here")]
    Unknown(String),
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum QuotaScope {
    Terminating,
    NotTerminating,
    NotBestEffort,
    CrossNamespacePodAffinity,
    PriorityClass(SelectorOperator, Vec<String>),
}

impl QuotaScopes {
    /// Reads the scopes of a `ResourceQuota` that bounds memory. Fails if a scope is invalid or unknown.
    pub(crate) fn from_quota(quota: &Value) -> Result<Self, ScopeError> {
        let mut scopes = Vec::new();
        for name in array_items_at(quota, "/spec/scopes") {
            scopes.push(QuotaScope::parse(name.as_str().unwrap_or_default(), "Exists", Vec::new())?);
        }
        for expression in array_items_at(quota, "/spec/scopeSelector/matchExpressions") {
            scopes.push(QuotaScope::from_match_expression(expression)?);
        }
        scopes.dedup();
        if scopes.contains(&QuotaScope::Terminating) && scopes.contains(&QuotaScope::NotTerminating) {
            return Err(invalid_scope_error("Terminating and NotTerminating exclude each other"));
        }
        Ok(Self(scopes))
    }

    /// Returns true if these Pods match all of the quota's scopes. If the Pods name no `PriorityClass` and the
    /// cluster's default is unknown, they count as having no class.
    pub(crate) fn match_pods_assuming_no_default_priority_if_unknown(&self, pods: &WorkloadPods) -> bool {
        self.0.iter().all(|scope| scope.matches(pods))
    }

    /// Returns true if the quota counts these Pods, or might do so depending on the default `PriorityClass`.
    pub(crate) fn may_match_pods(&self, pods: &WorkloadPods) -> bool {
        let is_class_unknown = pods.priority_class() == PodPriorityClass::Unspecified;
        self.0
            .iter()
            .all(|scope| scope.matches(pods) || (is_class_unknown && matches!(scope, QuotaScope::PriorityClass(..))))
    }

    pub(crate) fn has_not_best_effort(&self) -> bool {
        self.0.contains(&QuotaScope::NotBestEffort)
    }

    /// Returns true if the quota counts these Pods, whatever the default `PriorityClass` is.
    pub(crate) fn certainly_match_pods(&self, pods: &WorkloadPods) -> bool {
        self.match_pods_assuming_no_default_priority_if_unknown(pods)
            && !self.depend_on_unknown_default_priority_class(pods)
    }

    /// Returns true if the cluster's default `PriorityClass` is unknown and decides if the quota counts these Pods.
    pub(crate) fn depend_on_unknown_default_priority_class(&self, pods: &WorkloadPods) -> bool {
        let by_class = self.0.iter().any(|scope| matches!(scope, QuotaScope::PriorityClass(..)));
        pods.priority_class() == PodPriorityClass::Unspecified && by_class
    }

    /// Formats each of the quota's scopes for a message, such as `PriorityClass In high`.
    pub(crate) fn format_each_scope(&self) -> Vec<String> {
        self.0.iter().map(ToString::to_string).collect()
    }
}

impl QuotaScope {
    fn matches(&self, pods: &WorkloadPods) -> bool {
        match self {
            Self::Terminating => pods.has_active_deadline(),
            Self::NotTerminating => !pods.has_active_deadline(),
            Self::NotBestEffort => !pods.is_best_effort(),
            Self::CrossNamespacePodAffinity => pods.has_cross_namespace_affinity(),
            Self::PriorityClass(operator, values) => {
                let class = match pods.priority_class() {
                    PodPriorityClass::Named(class) => Some(class),
                    PodPriorityClass::None | PodPriorityClass::Unspecified => None,
                };
                operator.is_satisfied_by_label_value(class, values)
            }
        }
    }

    /// Reads a scope from an element of `scopeSelector.matchExpressions`.
    fn from_match_expression(expression: &Value) -> Result<Self, ScopeError> {
        let text = |key: &str| expression.get(key).and_then(Value::as_str).unwrap_or_default();
        let values = array_items_at(expression, "/values").filter_map(Value::as_str).map(str::to_owned);
        Self::parse(text("scopeName"), text("operator"), values.collect())
    }

    fn parse(scope_name: &str, operator: &str, values: Vec<String>) -> Result<Self, ScopeError> {
        let scope = match scope_name {
            "Terminating" => Self::Terminating,
            "NotTerminating" => Self::NotTerminating,
            "NotBestEffort" => Self::NotBestEffort,
            "CrossNamespacePodAffinity" => Self::CrossNamespacePodAffinity,
            "PriorityClass" => return Self::parse_priority_class_scope(operator, values),
            "BestEffort" => return Err(invalid_scope_error("with scope BestEffort it can't bound memory")),
            "VolumeAttributesClass" => {
                return Err(invalid_scope_error("with scope VolumeAttributesClass it can't bound memory"));
            }
            other => return Err(ScopeError::Unknown(format!("its scope `{other}`"))),
        };
        if operator != "Exists" || !values.is_empty() {
            return Err(invalid_scope_error(&format!(
                "the operator of scope {scope_name} is `Exists`, without values"
            )));
        }
        Ok(scope)
    }

    fn parse_priority_class_scope(operator: &str, values: Vec<String>) -> Result<Self, ScopeError> {
        let (operator, wants_values) = match operator {
            "In" => (SelectorOperator::In, true),
            "NotIn" => (SelectorOperator::NotIn, true),
            "Exists" => (SelectorOperator::Exists, false),
            "DoesNotExist" => (SelectorOperator::DoesNotExist, false),
            other => return Err(ScopeError::Unknown(format!("the operator `{other}` of its scope PriorityClass"))),
        };
        if values.is_empty() == wants_values {
            let needs = if wants_values { "needs" } else { "takes no" };
            return Err(invalid_scope_error(&format!("the operator {operator:?} {needs} values")));
        }
        Ok(Self::PriorityClass(operator, values))
    }
}

fn array_items_at<'a>(value: &'a Value, pointer: &str) -> impl Iterator<Item = &'a Value> + use<'a> {
    json::at(value, pointer).and_then(Value::as_array).into_iter().flatten()
}

fn invalid_scope_error(reason: &str) -> ScopeError {
    ScopeError::Refused(reason.to_owned())
}

impl fmt::Display for QuotaScope {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::PriorityClass(operator, values) if values.is_empty() => {
                write!(formatter, "PriorityClass {operator:?}")
            }
            Self::PriorityClass(operator, values) => {
                write!(formatter, "PriorityClass {operator:?} {}", values.join(", "))
            }
            other => write!(formatter, "{other:?}"),
        }
    }
}
