//! Identifies the controller or operator that creates an object from another. Denying its requests turns a node drain
//! into an outage, and it reverts patches to its objects.
//!
//! Any user can write an owner reference, so the request must also come from the account of the owner's controller. The
//! Pod of a built-in workload is the exception, because some clusters run their controllers under other names.

use std::borrow::Cow;

use serde_json::Value;

use crate::kubernetes::{ObjectRef, find_controller_owner};
use crate::operators::find_owning_operator_resource;
use crate::workload::{CustomResourceOwner, Needs, Workload};

/// The controller or operator that creates an object from another.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Maker {
    /// A controller that copies a template, such as the StatefulSet controller or Argo Rollouts.
    Controller,
    /// A Redis operator, which creates the object from its custom resource.
    Operator,
}

/// The service account of each built-in controller, by the kind that it manages (kubernetes.io, "Using RBAC
/// Authorization", "Roles for built-in controllers").
const CONTROLLER_ACCOUNTS: [(&str, &str); 7] = [
    ("StatefulSet", "statefulset-controller"),
    ("ReplicaSet", "replicaset-controller"),
    ("DaemonSet", "daemon-set-controller"),
    ("Deployment", "deployment-controller"),
    ("ReplicationController", "replication-controller"),
    ("Job", "job-controller"),
    ("CronJob", "cronjob-controller"),
];

/// The user name of the built-in controllers in a cluster in which they share one account.
const CONTROLLER_MANAGER: &str = "system:kube-controller-manager";
const SERVICE_ACCOUNT: &str = "system:serviceaccount:";

impl Maker {
    /// Finds the maker from the object's owners and the requesting user; `None` if that user wrote the object.
    pub(crate) fn from_owner_and_user(object: &Value, user: &str) -> Option<Self> {
        if let Some(owner) =
            CustomResourceOwner::find_in_owner_references(object).filter(|_| user.starts_with(SERVICE_ACCOUNT))
        {
            return Some(if owner.is_redis_operator { Self::Operator } else { Self::Controller });
        }
        let owner = find_controller_owner(object)?;
        let is_workloads_pod = object["kind"] == "Pod" && owner.kind != "Node";
        let is_owners_controller = find_user_name_of_builtin_controller(&owner)
            .is_some_and(|account| is_workloads_pod || account == user || user == CONTROLLER_MANAGER);
        is_owners_controller.then_some(Self::Controller)
    }

    /// Returns the value of the metrics label `maker`.
    #[must_use]
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Controller => "controller",
            Self::Operator => "operator",
        }
    }
}

/// Returns the user that normally creates `object`, based on its owner references; `None` if no controller or operator
/// creates it.
#[must_use]
pub fn usual_user(object: &Value) -> Option<String> {
    if CustomResourceOwner::find_in_owner_references(object).is_some() {
        return Some(format!("{SERVICE_ACCOUNT}operators:operator"));
    }
    find_controller_owner(object).as_ref().and_then(find_user_name_of_builtin_controller)
}

/// Returns the kind of the owner from which a controller or operator creates `object`; `None` if a user writes the
/// object.
pub(crate) fn find_managing_owner_kind(object: &Value) -> Option<String> {
    if let Some(owner) = CustomResourceOwner::find_in_owner_references(object) {
        return Some(owner.kind.to_owned());
    }
    find_controller_owner(object)
        .filter(|owner| find_user_name_of_builtin_controller(owner).is_some())
        .map(|owner| owner.kind)
}

/// Returns `workload`, with its Redis configuration marked as incomplete if a Redis operator owns `object`. The
/// operator gives its servers further settings from the custom resource.
pub(crate) fn with_operator_settings_unknown<'w>(workload: &'w Workload, object: &Value) -> Cow<'w, Workload> {
    let Some(CustomResourceOwner { kind, is_redis_operator: true }) =
        CustomResourceOwner::find_in_owner_references(object)
    else {
        return Cow::Borrowed(workload);
    };
    let mut adjusted = workload.clone();
    adjusted.leave_configuration_open(&Needs::answer("what its {} says").with(kind));
    // Some operators set a governing Service that they never create, and reach their Pods by IP address.
    if find_owning_operator_resource(object).is_some() {
        adjusted.governing.take_if(|governing| governing.service.is_unset());
    }
    Cow::Owned(adjusted)
}

/// Returns the user name of the controller of a built-in `owner`. Static Pods are owned by their Node, and created by
/// that node's kubelet.
fn find_user_name_of_builtin_controller(owner: &ObjectRef) -> Option<String> {
    if (owner.group(), owner.kind.as_str()) == ("", "Node") {
        return Some(format!("system:node:{}", owner.name));
    }
    if !matches!(owner.group(), "" | "apps" | "batch") {
        return None;
    }
    let (_, account) = CONTROLLER_ACCOUNTS.iter().find(|(kind, _)| *kind == owner.kind)?;
    Some(format!("{SERVICE_ACCOUNT}kube-system:{account}"))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn owned_by(api_version: &str, kind: &str, controller: bool) -> Value {
        let owner = json!({"apiVersion": api_version, "kind": kind, "name": "n1", "controller": controller});
        json!({"metadata": {"ownerReferences": [owner]}})
    }

    #[test]
    fn owner_reference_counts_only_with_its_controllers_account() {
        let set = owned_by("apps/v1", "StatefulSet", true);
        let maker_for = |user: &str| Maker::from_owner_and_user(&set, user);
        assert_eq!(maker_for("system:serviceaccount:kube-system:statefulset-controller"), Some(Maker::Controller));
        assert_eq!(maker_for("system:kube-controller-manager"), Some(Maker::Controller));
        for other in [
            "jane",
            "system:serviceaccount:kube-system:job-controller",
            "system:serviceaccount:shop:statefulset-controller",
        ] {
            assert_eq!(maker_for(other), None, "{other}");
        }
        let node = owned_by("v1", "Node", true);
        assert_eq!(Maker::from_owner_and_user(&node, "system:node:n1"), Some(Maker::Controller));
        assert_eq!(Maker::from_owner_and_user(&node, "system:node:n2"), None);
    }

    #[test]
    fn an_operator_is_any_service_account_with_a_custom_resource() {
        for controller in [true, false] {
            let resource = owned_by("example.com/v1", "Redis", controller);
            assert_eq!(
                Maker::from_owner_and_user(&resource, "system:serviceaccount:redis:operator"),
                Some(Maker::Operator)
            );
            assert_eq!(Maker::from_owner_and_user(&resource, "jane"), None);
        }
        let set = owned_by("apps.kruise.io/v1beta1", "StatefulSet", true);
        assert_eq!(
            Maker::from_owner_and_user(&set, "system:serviceaccount:kruise-system:kruise-manager"),
            Some(Maker::Controller)
        );
    }

    #[test]
    fn owner_without_a_controller_is_no_maker() {
        for (version, kind) in [("v1", "ConfigMap"), ("apps.example/v1", "StatefulSet"), ("storage.k8s.io/v1", "Lease")]
        {
            let object = owned_by(version, kind, true);
            assert_eq!(Maker::from_owner_and_user(&object, "jane"), None, "{kind}");
            assert_eq!(Maker::from_owner_and_user(&object, "system:kube-controller-manager"), None, "{kind}");
        }
        assert_eq!(
            Maker::from_owner_and_user(&owned_by("apps/v1", "StatefulSet", false), "system:kube-controller-manager"),
            None
        );
    }

    #[test]
    fn usual_user_is_recognised_as_the_maker() {
        for (version, kind) in
            [("apps/v1", "ReplicaSet"), ("batch/v1", "Job"), ("v1", "Node"), ("example.com/v1", "Valkey")]
        {
            let object = owned_by(version, kind, true);
            assert!(Maker::from_owner_and_user(&object, &usual_user(&object).unwrap()).is_some(), "{kind}");
        }
        assert_eq!(usual_user(&owned_by("v1", "ConfigMap", true)), None);
        assert_eq!(usual_user(&json!({})), None);
    }
}
