//! Checks a policy's `exemptUsers`. A request from such a user is allowed without a patch or a warning.

use super::related::RelatedWorkload;
use super::review::Review;
use crate::policy::{Policies, Policy, Target};

/// Returns true if the workload's policy exempts the requesting user. For a ConfigMap, Service or claim, the policies
/// of all related workloads must exempt the user.
pub(crate) fn is_user_exempt(policies: &Policies, review: &Review) -> bool {
    let request = review.request;
    let exempts = |policy: &Policy| policy.exempts(&request.user);
    if !policies.any_policy_or_fallback_satisfies(exempts) {
        return false;
    }
    if !review.kind.is_judged_by_effect_on_workloads() {
        return !review.new.is_empty()
            && review.new.iter().all(|component| exempts(component.policy(policies, &request.object)));
    }
    if review.related.is_empty() {
        return exempts(policies.of(&Target::namespace(&request.target.namespace)));
    }
    let mut related = review.related.iter();
    related.all(|RelatedWorkload { workload, object }| exempts(policies.of(&Target::workload(workload, object))))
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use serde_json::{Value, json};

    use crate::engine::testing::{decide, request};
    use crate::engine::verdict::{Hook, Request, Verdict};
    use crate::kubernetes::{Seen, Snapshot};
    use crate::policy::Policies;

    const POLICY: &str = "apiVersion: plimsoll.dev/v1alpha1\nkind: RedisPolicy\nmetadata: {name: mine}\nspec:\n  extends: production\n  \
                          match: {selector: {matchLabels: {app: ledger}}}\n  exemptUsers: ['system:serviceaccount:platform:*']";
    const EXEMPT: &str = "system:serviceaccount:platform:flux";

    fn stateful_set(name: &str) -> Value {
        json!({
            "apiVersion": "apps/v1", "kind": "StatefulSet",
            "metadata": {"name": name, "namespace": "shop", "labels": {"app": name}},
            "spec": {"replicas": 1, "serviceName": name, "template": {"spec": {
                "containers": [{
                    "name": "redis", "image": "redis:7.4", "args": ["/conf/redis.conf", "--maxmemory", "1gb"],
                    "resources": {"requests": {"memory": "64Mi"}, "limits": {"memory": "1Gi"}},
                    "volumeMounts": [{"name": "conf", "mountPath": "/conf"}],
                }],
                "volumes": [{"name": "conf", "configMap": {"name": "conf"}}],
            }}},
        })
    }

    fn config_map() -> Value {
        json!({
            "apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "conf", "namespace": "shop"},
            "data": {"redis.conf": "maxmemory 512Mi"},
        })
    }

    /// Returns the verdicts of both webhooks on a CREATE, with the workloads `surroundings` in the namespace.
    fn decide_at_both_webhooks(object: &Value, user: &str, surroundings: &[Value]) -> [Verdict; 2] {
        let policies = Policies::parse(&[("mine.yaml".to_owned(), POLICY.to_owned())]).unwrap();
        let mut snapshot = Snapshot::complete([]);
        let surroundings = surroundings.iter().map(|object| Arc::new(object.clone())).collect();
        snapshot.insert_workloads("shop", &Seen::Found(surroundings));
        let request = Request { user: user.to_owned(), ..request(object, None) };
        [Hook::Mutate, Hook::Validate].map(|hook| decide(&policies, hook, &request, &snapshot))
    }

    fn have_no_patch_denial_or_warning(verdicts: &[Verdict; 2]) -> bool {
        verdicts
            .iter()
            .all(|verdict| verdict.patch.is_empty() && verdict.denial.is_none() && verdict.warnings.is_empty())
    }

    #[test]
    fn an_exempt_user_is_neither_patched_nor_denied_nor_warned() {
        let [mutated, validated] = decide_at_both_webhooks(&stateful_set("ledger"), "jane", &[]);
        assert!(!mutated.patch.is_empty() && validated.denial.is_some());
        assert!(have_no_patch_denial_or_warning(&decide_at_both_webhooks(&stateful_set("ledger"), EXEMPT, &[])));
    }

    #[test]
    fn only_the_policy_that_matches_the_workload_exempts() {
        let [mutated, validated] = decide_at_both_webhooks(&stateful_set("cart"), EXEMPT, &[]);
        assert!(!mutated.patch.is_empty() && validated.denial.is_some());
    }

    #[test]
    fn config_map_is_exempt_only_if_all_related_workloads_exempt_the_user() {
        assert!(decide_at_both_webhooks(&config_map(), "jane", &[stateful_set("ledger")])[1].denial.is_some());
        assert!(have_no_patch_denial_or_warning(&decide_at_both_webhooks(
            &config_map(),
            EXEMPT,
            &[stateful_set("ledger")]
        )));
        assert!(
            decide_at_both_webhooks(&config_map(), EXEMPT, &[stateful_set("ledger"), stateful_set("cart")])[1]
                .denial
                .is_some(),
            "not of all"
        );
    }
}
