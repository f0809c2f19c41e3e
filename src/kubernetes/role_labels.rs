//! The labels that a running Pod may get from a controller or a sidecar, whatever its template says.

/// Substrings of the label keys that controllers add to Pods.
const CONTROLLER_LABEL_FRAGMENTS: [&str; 5] =
    ["/pod-", "-hash", "topology.kubernetes.io/", "kruise.io/", "deploymentconfig"];
/// The words that indicate a role label, which a sidecar or controller may move to another Pod at a failover.
pub(crate) const ROLE_WORDS: [&str; 7] = ["role", "master", "primary", "leader", "replica", "slave", "active"];

pub(crate) fn may_controller_set_label(key: &str) -> bool {
    let lowercase = key.to_ascii_lowercase();
    ROLE_WORDS.iter().any(|word| lowercase.contains(word))
        || CONTROLLER_LABEL_FRAGMENTS.iter().any(|word| key.contains(word))
}

/// Returns true for a label that a Pod can have only from its template.
pub(crate) fn is_fixed_label(key: &str, value: &str) -> bool {
    !may_controller_set_label(key) && !ROLE_WORDS.contains(&value)
}
