//! Answers `try again` to a create whose answer depends on a look-up that failed or was late. Only a create can bound a
//! server without a measurement, so a guess would last.
//!
//! The mutating webhook denies too: the validation may reach another replica, whose look-ups succeed, and would blame
//! the user for the missing patch. A look-up that can never succeed is no failure, and leaves its facts unknown.

use super::mutate::service::patch_new_service;
use super::request::copy_origin::{CopyOrigin, has_backup_restore_metadata};
use super::request::exempt::is_user_exempt;
use super::request::kind::{RequestKind, is_sent_by_redis_operator};
use super::request::needs::LookupNeeds;
use super::request::review::Review;
use super::verdict::{Hook, Operation, Verdict};
use crate::kubernetes::{Kind, KindRole, Lookup};
use crate::policy::{Mode, OnRecovery, Policies, Policy};
use crate::rules::Lifecycle;
use crate::rules::maxmemory::size::MAXMEMORY;

const CLAIM: &str = "PersistentVolumeClaim";

/// Returns the denial of a create that depends on one of the `failed` look-ups; `None` if the request can be decided.
pub(super) fn ask_to_try_again(policies: &Policies, review: &Review, failed: &[Lookup]) -> Option<Verdict> {
    let request = review.request;
    if failed.is_empty() || request.operation != Operation::Create {
        return None;
    }
    let policy = review.policy_of_workload_or_namespace(policies);
    if policies.effective_mode_of_policy(policy) != Mode::Enforce || is_user_exempt(policies, review) {
        return None;
    }
    let lookup = match review.kind {
        RequestKind::Workload => find_lookup_that_decides_workload(policies, policy, review, failed)?,
        RequestKind::ConfigMap | RequestKind::Service if may_get_patch(policies, policy, review) => failed.first()?,
        _ => return None,
    };
    // Only the kind is named, since the user may not be allowed to know the object.
    let objects = lookup.kind().map_or("objects", |kind| kind.plural);
    let denial = format!(
        "try again: Plimsoll's look-up of {objects} failed or took too long, and this {} can't be judged without it",
        request.target.kind
    );
    Some(Verdict { denial: Some(denial), must_retry: true, ..Verdict::default() })
}

fn find_lookup_that_decides_workload<'f>(
    policies: &Policies,
    policy: &Policy,
    review: &Review,
    failed: &'f [Lookup],
) -> Option<&'f Lookup> {
    let may_run_redis = !review.new.is_empty() || review.needs_lookups_to_detect_redis();
    if !may_run_redis || CopyOrigin::from_request(review.request).is_some() {
        return None;
    }
    let [mutation, validation] = [Hook::Mutate, Hook::Validate]
        .map(|hook| LookupNeeds::for_hook(hook, policies, policy, review.request, review.received()));
    if !mutation.pods && !validation.pods {
        return None; // The policy neither patches nor denies.
    }
    // Unread Pods and claims pass for a recovery too, but then their own look-up is among the failed ones.
    let is_recovery = policy.on_recovery == OnRecovery::Warn
        && review.prior.recovery.is_some()
        && review.prior.lifecycle == Lifecycle::MayHoldData;
    if is_recovery {
        failed.iter().find(|lookup| shows_prior_run_or_configuration(lookup))
    } else {
        failed.iter().find(|lookup| !is_only_for_warnings(lookup, &mutation))
    }
}

/// Returns true for the look-ups that prove a recovery, or that give its server back its maxmemory.
fn shows_prior_run_or_configuration(lookup: &Lookup) -> bool {
    let Some(kind) = lookup.kind() else { return false };
    match kind.role {
        KindRole::Controller | KindRole::Revision | KindRole::Configuration => true,
        KindRole::Workload => !matches!(lookup, Lookup::All(..)),
        KindRole::Neighbour => kind.name == CLAIM,
        KindRole::Surroundings | KindRole::Policy => false,
    }
}

/// Returns true for a neighbour that no fix and no denying rule reads. The needs of a `mutation` cover both.
fn is_only_for_warnings(lookup: &Lookup, mutation: &LookupNeeds) -> bool {
    let Some(kind) = lookup.kind() else { return false };
    let is_needed = mutation.includes_lookup(lookup)
        || (mutation.services && *kind == Kind::SERVICE)
        || kind.name == CLAIM
        || *kind == Kind::VERTICAL_POD_AUTOSCALER;
    kind.role == KindRole::Neighbour && !is_needed
}

/// Returns true if a new ConfigMap may miss its only chance of a maxmemory, or a new Service would become headless
/// although an unread workload may need its cluster IP.
fn may_get_patch(policies: &Policies, policy: &Policy, review: &Review) -> bool {
    let request = review.request;
    if review.hook != Hook::Mutate
        || review.must_stay_as_sent()
        || is_sent_by_redis_operator(request)
        || has_backup_restore_metadata(&request.object)
    {
        return false;
    }
    if review.kind == RequestKind::Service {
        !patch_new_service(policies, review).patch.is_empty()
    } else {
        policy.fix_adds_directive_to_config_map(MAXMEMORY)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::engine::testing::{request, review};
    use crate::kubernetes::{ObjectRef, Snapshot};

    fn server() -> Value {
        json!({"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "a", "namespace": "shop"},
            "spec": {"template": {"spec": {"containers": [{"name": "redis", "image": "redis:7"}]}}}})
    }

    fn first_pod() -> Lookup {
        Lookup::Object(ObjectRef::new("v1", "Pod", "shop", "a-0"))
    }

    fn list(kind: &'static Kind) -> Lookup {
        Lookup::All(kind, "shop".to_owned())
    }

    /// Returns true if `hook` says `try again` to a create in an empty namespace, under a policy with `spec`.
    fn must_retry(hook: Hook, spec: &str, object: &Value, failed: Lookup) -> bool {
        let policy =
            format!("apiVersion: plimsoll.dev/v1alpha1\nkind: RedisPolicy\nmetadata: {{name: mine}}\nspec: {spec}\n");
        let policies = Policies::parse(&[("mine.yaml".to_owned(), policy)]).unwrap();
        let mut seen = Snapshot::complete([]);
        seen.insert_failure(failed, "an answer".to_owned());
        let request = request(object, None);
        ask_to_try_again(&policies, &review(hook, &request, &seen), seen.failed_lookups()).is_some()
    }

    #[test]
    fn only_enforce_refuses_and_only_for_a_look_up_that_decides() {
        for hook in [Hook::Mutate, Hook::Validate] {
            assert!(must_retry(hook, "{extends: bounded}", &server(), first_pod()));
            assert!(must_retry(hook, "{extends: bounded}", &server(), list(&Kind::RESOURCE_QUOTA)));
            assert!(!must_retry(hook, "{extends: bounded}", &server(), list(&Kind::POD_DISRUPTION_BUDGET)));
            assert!(!must_retry(hook, "{extends: bounded, mode: warn}", &server(), first_pod()));
            assert!(!must_retry(hook, "{extends: bounded, mode: observe}", &server(), first_pod()));
        }
    }

    #[test]
    fn a_recovery_waits_only_for_what_shows_how_it_ran() {
        let mut restored = server();
        let source = json!({"kind": "VolumeSnapshot", "name": "nightly"});
        restored["spec"]["volumeClaimTemplates"] =
            json!([{"metadata": {"name": "data"}, "spec": {"dataSource": source}}]);
        assert!(!must_retry(Hook::Mutate, "{extends: bounded}", &restored, list(&Kind::RESOURCE_QUOTA)));
        assert!(must_retry(Hook::Mutate, "{extends: bounded}", &restored, first_pod()));
    }

    #[test]
    fn a_config_map_waits_only_if_it_may_get_a_maxmemory() {
        let map = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "redis", "namespace": "shop"}});
        let sets = || list(Kind::named("statefulset").unwrap());
        assert!(must_retry(Hook::Mutate, "{extends: bounded, delivery: configmap}", &map, sets()));
        assert!(!must_retry(Hook::Validate, "{extends: bounded, delivery: configmap}", &map, sets()));
        assert!(!must_retry(Hook::Mutate, "{extends: bounded}", &map, sets()));
    }
}
