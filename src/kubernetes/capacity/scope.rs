//! Decides which Pods a `ResourceQuota` counts, like `podMatchesScopeFunc` of Kubernetes 1.34. All scopes of a quota
//! must match.

use std::fmt;

use serde_json::Value;

use super::pods::{Class, Pods};
use crate::kubernetes::{Operator, json};

/// The scopes of a `ResourceQuota`. A quota without scopes counts all Pods.
#[derive(Debug, Default)]
pub(crate) struct Scopes(Vec<Scope>);

/// The reason why the scopes of a `ResourceQuota` can't be evaluated.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum ScopeError {
    /// The API server rejects such a quota, so it can't exist in a cluster.
    #[error("{0}: no API server takes it")]
    Refused(String),
    #[error("{0} is not known here")]
    Unknown(String),
}

#[derive(Debug, PartialEq, Eq)]
enum Scope {
    Terminating,
    NotTerminating,
    NotBestEffort,
    CrossNamespacePodAffinity,
    PriorityClass(Operator, Vec<String>),
}

impl Scopes {
    /// Reads the scopes of a `ResourceQuota` that bounds memory. Fails if a scope is invalid or unknown.
    pub(crate) fn read(quota: &Value) -> Result<Self, ScopeError> {
        let mut scopes = Vec::new();
        for name in list(quota, "/spec/scopes") {
            scopes.push(Scope::new(name.as_str().unwrap_or_default(), "Exists", Vec::new())?);
        }
        for expression in list(quota, "/spec/scopeSelector/matchExpressions") {
            scopes.push(Scope::read(expression)?);
        }
        scopes.dedup();
        if scopes.contains(&Scope::Terminating) && scopes.contains(&Scope::NotTerminating) {
            return Err(refused("Terminating and NotTerminating exclude each other"));
        }
        Ok(Self(scopes))
    }

    /// Returns true if these Pods match all of the quota's scopes.
    pub(crate) fn count(&self, pods: &Pods) -> bool {
        self.0.iter().all(|scope| match scope {
            Scope::Terminating => pods.is_terminating(),
            Scope::NotTerminating => !pods.is_terminating(),
            Scope::NotBestEffort => !pods.is_best_effort(),
            Scope::CrossNamespacePodAffinity => pods.crosses_namespaces(),
            Scope::PriorityClass(operator, values) => {
                let class = match pods.class() {
                    Class::Named(class) => Some(class),
                    Class::None | Class::Unwritten => None,
                };
                operator.holds(class, values)
            }
        })
    }

    /// Returns true if the quota counts these Pods, or might do so depending on the default `PriorityClass`.
    pub(crate) fn may_count(&self, pods: &Pods) -> bool {
        self.count(pods) || self.depend_on_default_class(pods)
    }

    /// Returns true if the quota counts these Pods, whatever the default `PriorityClass` is.
    pub(crate) fn surely_count(&self, pods: &Pods) -> bool {
        self.count(pods) && !self.depend_on_default_class(pods)
    }

    /// Returns true if the cluster's default `PriorityClass` is unknown and decides if the quota counts these Pods.
    pub(crate) fn depend_on_default_class(&self, pods: &Pods) -> bool {
        let by_class = self.0.iter().any(|scope| matches!(scope, Scope::PriorityClass(..)));
        pods.class() == Class::Unwritten && by_class
    }

    /// Returns each scope as text for a message.
    pub(crate) fn names(&self) -> Vec<String> {
        self.0.iter().map(ToString::to_string).collect()
    }
}

impl Scope {
    /// Reads a scope from an element of `scopeSelector.matchExpressions`.
    fn read(expression: &Value) -> Result<Self, ScopeError> {
        let text = |key: &str| expression.get(key).and_then(Value::as_str).unwrap_or_default();
        let values = list(expression, "/values").filter_map(Value::as_str).map(str::to_owned);
        Self::new(text("scopeName"), text("operator"), values.collect())
    }

    fn new(name: &str, operator: &str, values: Vec<String>) -> Result<Self, ScopeError> {
        let scope = match name {
            "Terminating" => Self::Terminating,
            "NotTerminating" => Self::NotTerminating,
            "NotBestEffort" => Self::NotBestEffort,
            "CrossNamespacePodAffinity" => Self::CrossNamespacePodAffinity,
            "PriorityClass" => return Self::by_class(operator, values),
            "BestEffort" => return Err(refused("with scope BestEffort it can't bound memory")),
            "VolumeAttributesClass" => return Err(refused("with scope VolumeAttributesClass it can't bound memory")),
            other => return Err(ScopeError::Unknown(format!("its scope `{other}`"))),
        };
        if operator != "Exists" || !values.is_empty() {
            return Err(refused(&format!("the operator of scope {name} is `Exists`, without values")));
        }
        Ok(scope)
    }

    fn by_class(operator: &str, values: Vec<String>) -> Result<Self, ScopeError> {
        let (operator, wants_values) = match operator {
            "In" => (Operator::In, true),
            "NotIn" => (Operator::NotIn, true),
            "Exists" => (Operator::Exists, false),
            "DoesNotExist" => (Operator::DoesNotExist, false),
            other => return Err(ScopeError::Unknown(format!("the operator `{other}` of its scope PriorityClass"))),
        };
        if values.is_empty() == wants_values {
            let needs = if wants_values { "needs" } else { "takes no" };
            return Err(refused(&format!("the operator {operator:?} {needs} values")));
        }
        Ok(Self::PriorityClass(operator, values))
    }
}

fn list<'a>(value: &'a Value, pointer: &str) -> impl Iterator<Item = &'a Value> + use<'a> {
    json::at(value, pointer).and_then(Value::as_array).into_iter().flatten()
}

fn refused(reason: &str) -> ScopeError {
    ScopeError::Refused(reason.to_owned())
}

impl fmt::Display for Scope {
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
