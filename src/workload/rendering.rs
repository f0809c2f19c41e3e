//! The facts about a workload that only the rendering of its chart or overlay shows.

use super::charts::ReleaseValues;
use crate::kubernetes::ObjectRef;

/// The first key of a place that is in the values of a workload's release, and not in the workload.
pub(crate) const HELM_VALUES: &str = "helmValues";

#[derive(Debug, Clone, Default)]
pub(crate) struct RenderingFacts {
    pub(crate) values: Option<ReleaseValues>,
    /// The release's name, if it is only the chart's own for lack of another.
    pub(crate) guessed_name: Option<String>,
    /// The keys whose values Argo CD replaces whenever it renders the chart.
    pub(crate) random_keys: Vec<SecretKey>,
    pub(crate) undefined_variables: Vec<UndefinedVariable>,
    /// True if Flux may fill in a `${NAME}` from a Secret, or from a source that is not at hand.
    pub(crate) has_hidden_variables: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct SecretKey {
    pub(crate) secret: String,
    pub(crate) key: String,
}

/// A `${NAME}` for which a Flux Kustomization has no value.
#[derive(Debug, Clone)]
pub(crate) struct UndefinedVariable {
    pub(crate) name: String,
    /// The object that holds it; `None` if that is the release of this rendering.
    pub(crate) object: Option<ObjectRef>,
}

impl UndefinedVariable {
    /// Returns true if an object holds it. The namespace may have been filled in since.
    pub(crate) fn is_in(&self, object: &ObjectRef) -> bool {
        self.object.as_ref().is_some_and(|own| {
            own.kind == object.kind
                && own.name == object.name
                && (own.namespace.is_empty() || own.namespace == object.namespace)
        })
    }
}
