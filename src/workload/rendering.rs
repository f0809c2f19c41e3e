//! The facts about a workload that are known only from rendering its Helm chart or Kustomize overlay.

use super::charts::UserReleaseValues;
use crate::kubernetes::ObjectRef;

/// The first segment of a JSON pointer that refers to a Helm value of the workload's release, as in
/// `/helmValues/master`, instead of to a field of the workload.
pub(crate) const HELM_VALUES: &str = "helmValues";

#[derive(Debug, Clone, Default)]
pub(crate) struct RenderingFacts {
    pub(crate) values: Option<UserReleaseValues>,
    /// The Helm release name, if the user gave none and the chart's name was used instead; otherwise `None`.
    pub(crate) guessed_name: Option<String>,
    pub(crate) is_helm_release: bool,
    /// The Secret keys that get new random values whenever Argo CD renders the chart.
    pub(crate) random_keys: Vec<RandomSecretKey>,
    pub(crate) undefined_variables: Vec<UndefinedVariable>,
    /// True if Flux may substitute a `${NAME}` from a Secret, or from a source that is not available.
    pub(crate) has_hidden_variables: bool,
}

impl RenderingFacts {
    /// Returns true if the deployed object may have another name or namespace. A chart that no release installs is
    /// rendered under its own name, and a release without a namespace in `default`.
    pub(crate) fn guesses_name_of(&self, object: &ObjectRef) -> bool {
        (self.is_helm_release && object.namespace == "default")
            || self.guessed_name.as_ref().is_some_and(|name| object.name.contains(name))
    }
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct RandomSecretKey {
    pub(crate) secret: String,
    pub(crate) key: String,
}

/// A `${NAME}` for which a Flux Kustomization has no value.
#[derive(Debug, Clone)]
pub(crate) struct UndefinedVariable {
    pub(crate) name: String,
    /// The object that contains the undefined `${NAME}`; `None` if it is the Flux object that installs the Helm release
    /// being rendered.
    pub(crate) object: Option<ObjectRef>,
}

impl UndefinedVariable {
    /// Returns true if `object` contains this undefined Flux variable. If the variable's object was recorded without a
    /// namespace, any namespace matches, since it may have been filled in later.
    pub(crate) fn is_referenced_in_object(&self, object: &ObjectRef) -> bool {
        self.object.as_ref().is_some_and(|own| {
            own.kind == object.kind
                && own.name == object.name
                && (own.namespace.is_empty() || own.namespace == object.namespace)
        })
    }
}
