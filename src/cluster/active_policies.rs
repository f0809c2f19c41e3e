//! Keeps the last valid set of policies in force.

use std::collections::BTreeMap;
use std::sync::Arc;

use arc_swap::ArcSwap;
use jiff::Timestamp;
use serde_json::Value;

use super::conditions::{PolicyStatusInput, read_metadata_generation_or_zero};
use crate::kubernetes::ObjectRef;
use crate::policy::{Labels, Policies, Refused, message_if_mode_label_has_no_effect};

/// A snapshot of the watched policies, exceptions and namespace labels.
pub(crate) struct PolicyWatchSnapshot {
    /// The policies and the exceptions, in that order; `None` if they are not watched.
    pub(crate) policies_and_exceptions: Option<[Vec<Arc<Value>>; 2]>,
    pub(crate) namespaces: BTreeMap<String, Labels>,
    /// The errors of the watches of policies, exceptions, namespaces and quotas. If there is any, this snapshot may be
    /// stale.
    pub(crate) watch_errors: Vec<String>,
}

impl PolicyWatchSnapshot {
    /// Builds a policy set from `base`, the watched namespace labels, and these policies and exceptions. Also returns
    /// the invalid objects.
    pub(crate) fn build_policy_set_and_list_invalid_objects(
        &self,
        base: &Policies,
        policies: &[Arc<Value>],
        exceptions: &[Arc<Value>],
    ) -> (Policies, Vec<Refused>) {
        let base = base.clone().with_namespaces(self.namespaces.clone());
        base.of_objects(policies.iter().chain(exceptions).map(|object| &**object))
    }
}

/// The numbers of policies and of failing watches, for metrics.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct PolicyCounts {
    /// The number of policies in force.
    pub(crate) active: usize,
    /// The number of invalid policies and exceptions.
    pub(crate) refused: usize,
    /// The number of watches that are failing.
    pub(crate) failing_watches: usize,
}

/// Publishes the policy set in force, and keeps the last valid policies while any policy is invalid.
pub(crate) struct ActivePolicies {
    base: Policies,
    in_force: Arc<ArcSwap<Policies>>,
    /// The `RedisPolicy` objects from the last time that all of them were valid; `None` if they never were.
    last_good: Option<Vec<Arc<Value>>>,
    pub(crate) counts: PolicyCounts,
    /// True if a warning is logged for each namespace whose label `plimsoll.dev/mode` has no effect. False in the
    /// audit, because only the webhook is configured with the label that turns on `enforce`.
    pub(crate) checks_labels: bool,
    logged: LoggedPolicyState,
}

/// The policy names, errors and warnings that were last logged, kept so that only changes are logged.
#[derive(Default, PartialEq)]
struct LoggedPolicyState {
    names: Vec<String>,
    refused: Vec<String>,
    watch_errors: Vec<String>,
    /// The reason why a namespace's label `plimsoll.dev/mode` has no effect, keyed by the namespace's name.
    ineffective_mode_labels: BTreeMap<String, String>,
}

impl ActivePolicies {
    pub(crate) fn new(base_policies: Policies, in_force: Arc<ArcSwap<Policies>>) -> Self {
        Self {
            base: base_policies,
            in_force,
            last_good: None,
            counts: PolicyCounts::default(),
            checks_labels: true,
            logged: LoggedPolicyState::default(),
        }
    }

    /// Puts the watched policies into force, or the last valid ones if any is invalid. Returns the data from which
    /// their `status` is computed; `None` if policies are not watched.
    pub(crate) fn publish_last_valid_policies_and_return_status_data(
        &mut self,
        snapshot: PolicyWatchSnapshot,
    ) -> Option<PolicyStatusInput> {
        let Some([policies, exceptions]) = &snapshot.policies_and_exceptions else {
            let set = self.base.clone().with_namespaces(snapshot.namespaces);
            self.put_policies_in_force_and_update_counts_and_log(set, &[], snapshot.watch_errors);
            return None;
        };
        let (built, refused) = snapshot.build_policy_set_and_list_invalid_objects(&self.base, policies, exceptions);
        let is_refused = |object: &Arc<Value>| refused.iter().any(|refused| refused.object == ObjectRef::of(object));
        let is_good = !policies.iter().any(is_refused);
        // If any policy is invalid, the last fully valid set stays in force. If there was no such set yet, only the
        // invalid policies are left out.
        let (set, used) = match &self.last_good {
            Some(good) if !is_good => {
                (snapshot.build_policy_set_and_list_invalid_objects(&self.base, good, exceptions).0, good.clone())
            }
            _ => (built, policies.iter().filter(|object| !is_refused(object)).map(Arc::clone).collect()),
        };
        if is_good {
            self.last_good = Some(policies.clone());
        }
        let policy_state = PolicyStatusInput {
            policies: policies.clone(),
            exceptions: exceptions.clone(),
            in_force: used
                .iter()
                .map(|object| (ObjectRef::of(object).name, read_metadata_generation_or_zero(object)))
                .collect(),
            refused,
            set: set.clone().at(Timestamp::now()),
        };
        self.put_policies_in_force_and_update_counts_and_log(set, &policy_state.refused, snapshot.watch_errors);
        Some(policy_state)
    }

    fn put_policies_in_force_and_update_counts_and_log(
        &mut self,
        set: Policies,
        invalid_objects: &[Refused],
        watch_errors: Vec<String>,
    ) {
        let names: Vec<String> = set.names().map(str::to_owned).collect();
        let mut idle_labels = BTreeMap::new();
        for (namespace, labels) in set.labels_by_namespace_name() {
            if self.checks_labels
                && let Some(reason) = message_if_mode_label_has_no_effect(labels, set.enforce_label.as_deref())
            {
                idle_labels.insert(namespace.clone(), reason);
            }
        }
        self.in_force.store(Arc::new(set));
        self.counts =
            PolicyCounts { active: names.len(), refused: invalid_objects.len(), failing_watches: watch_errors.len() };
        let refused = invalid_objects.iter().map(format_invalid_object_with_errors).collect();
        self.log_changes_since_last_state(LoggedPolicyState {
            names,
            refused,
            watch_errors,
            ineffective_mode_labels: idle_labels,
        });
    }

    fn log_changes_since_last_state(&mut self, state: LoggedPolicyState) {
        if state.names != self.logged.names {
            tracing::info!(policies = state.names.join(","), "policies in force");
        }
        for line in state.refused.iter().filter(|line| !self.logged.refused.contains(line)) {
            tracing::warn!(diagnostics = line, "this can't be used; the last good policies stay in force");
        }
        for line in state.watch_errors.iter().filter(|line| !self.logged.watch_errors.contains(line)) {
            tracing::warn!(trouble = line, "what is watched may be stale");
        }
        for (namespace, reason) in &state.ineffective_mode_labels {
            if self.logged.ineffective_mode_labels.get(namespace) != Some(reason) {
                tracing::warn!(namespace, reason, "a mode label has no effect");
            }
        }
        self.logged = state;
    }
}

fn format_invalid_object_with_errors(refused: &Refused) -> String {
    let diagnostics: Vec<String> = refused.diagnostics.iter().map(ToString::to_string).collect();
    format!("{}: {}", refused.object, diagnostics.join("; "))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn policy(name: &str, generation: i64, spec: impl Into<Value>) -> Arc<Value> {
        Arc::new(json!({
            "apiVersion": "plimsoll.dev/v1alpha1", "kind": "RedisPolicy",
            "metadata": {"name": name, "generation": generation}, "spec": spec.into(),
        }))
    }

    fn active() -> ActivePolicies {
        let base = Policies::profile("baseline").unwrap();
        let in_force = Arc::new(ArcSwap::from_pointee(base.clone()));
        ActivePolicies::new(base, in_force)
    }

    impl ActivePolicies {
        /// Updates the set with these policies, and returns the names of the policies in force.
        fn update_with(&mut self, policies: &[Arc<Value>]) -> Vec<String> {
            let own = Some([policies.to_vec(), Vec::new()]);
            self.publish_last_valid_policies_and_return_status_data(PolicyWatchSnapshot {
                policies_and_exceptions: own,
                namespaces: BTreeMap::new(),
                watch_errors: Vec::new(),
            });
            self.in_force.load().names().map(str::to_owned).collect()
        }
    }

    #[test]
    fn invalid_policy_keeps_the_last_valid_set_in_force() {
        let mut active = active();
        let first = policy("one", 1, json!({"priority": 1}));
        let second = policy("two", 1, json!({"priority": 2}));
        let broken = policy("two", 2, json!({"priority": 2, "mode": "strict"}));
        assert_eq!(active.update_with(&[Arc::clone(&first), second]), ["two", "one"]);
        assert_eq!(active.update_with(&[Arc::clone(&first), Arc::clone(&broken)]), ["two", "one"]);
        assert_eq!(
            active.update_with(std::slice::from_ref(&broken)),
            ["two", "one"],
            "nor does anything else of it count"
        );
        assert_eq!(active.counts.refused, 1);
        assert_eq!(active.update_with(std::slice::from_ref(&first)), ["one"]);
        assert_eq!(active.counts.refused, 0);
        assert_eq!(active.update_with(&[]), [""; 0]);
    }

    #[test]
    fn uses_the_valid_policies_if_no_set_was_ever_valid() {
        let mut active = active();
        let first = policy("one", 1, json!({"priority": 1}));
        let broken = policy("two", 1, json!({"priorty": 2}));
        assert_eq!(active.update_with(&[first, broken]), ["one"]);
    }

    #[test]
    fn older_of_two_policies_with_equal_priority_applies() {
        let mut active = active();
        let (mut older, mut newer) = (json!(*policy("b", 1, json!({}))), json!(*policy("a", 1, json!({}))));
        older["metadata"]["creationTimestamp"] = json!("2027-01-01T00:00:00Z");
        newer["metadata"]["creationTimestamp"] = json!("2027-01-02T00:00:00Z");
        assert_eq!(active.update_with(&[Arc::new(newer), Arc::new(older)]), ["b"]);
    }
}
