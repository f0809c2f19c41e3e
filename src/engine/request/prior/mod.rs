//! Reads the state before a request: the stored object, or the Pods and claims that remain of a deleted workload. A
//! CREATE doesn't always start with empty data.

mod claims;
mod pods;
mod recent_pods;

use std::borrow::Cow;
use std::sync::Arc;

use jiff::Timestamp;
use serde_json::Value;

use self::claims::{claim_lookups, describe_data_volume_without_claim};
pub(crate) use self::claims::{
    describe_claim_proving_prior_run, describe_claim_that_may_have_data, describe_unreadable_claim,
};
use self::pods::{OrphanedPods, orphaned_pod_and_revision_lookups, read_orphaned_pods, uses_replica_sets_as_revisions};
pub(crate) use self::recent_pods::{
    find_last_pod_or_revision, last_pod_or_revision_lookups, may_have_unscheduled_pod, unscheduled_pod_lookups,
};
use super::copy_origin::{CopyOrigin, is_restored_by_velero};
use super::kind::RequestKind;
use super::needs::LookupNeeds;
use crate::engine::resource::ComponentModel;
use crate::engine::verdict::{Operation, Request};
use crate::kubernetes::{Inventory, Lookup, find_controller_owner, is_being_deleted};
use crate::rules::Lifecycle;

/// The state of a workload before a request.
#[derive(Debug, Clone)]
pub(crate) struct PriorState {
    /// The prior object: the stored object, or on a CREATE the deleted workload whose Pods still run, rebuilt from
    /// their revision.
    pub(crate) object: Option<Arc<Value>>,
    /// True if any user with edit rights in the namespace could have forged `object`. Its findings then don't turn a
    /// denial into a warning.
    pub(crate) is_forgeable: bool,
    /// On a CREATE, a message about something that already exists and may have data, such as `Pod redis-0 runs`.
    pub(crate) leftover: Option<String>,
    /// On a CREATE, a message with the evidence that the workload ran before. A volume that only might contain data is
    /// no evidence.
    pub(crate) recovery: Option<String>,
    /// True on a CREATE if a volume may hold data, and no Pod, revision or backup shows how the server ran.
    pub(crate) has_only_volume: bool,
    /// True if Pods with an unknown template may be running. No finding is denied then, because those Pods may already
    /// have it.
    pub(crate) may_have_unknown_pods: bool,
    /// Distinguishes a new workload from a workload that may already have data.
    pub(crate) lifecycle: Lifecycle,
}

impl PriorState {
    /// Returns the prior state of a new workload.
    pub(crate) fn for_new_workload() -> Self {
        Self {
            object: None,
            is_forgeable: false,
            leftover: None,
            recovery: None,
            has_only_volume: false,
            may_have_unknown_pods: false,
            lifecycle: Lifecycle::Creating,
        }
    }

    /// Returns the prior state of a recreated workload. `reason` describes the evidence that it ran before.
    fn for_recreated_workload(reason: String) -> Self {
        Self {
            leftover: Some(reason.clone()),
            recovery: Some(reason),
            lifecycle: Lifecycle::MayHoldData,
            ..Self::for_new_workload()
        }
    }

    /// Reads the prior state, as far as the inventory contains it. If `now` is `None`, every bound claim counts as old.
    pub(crate) fn read(request: &Request, inventory: &dyn Inventory, now: Option<Timestamp>) -> Self {
        let prior = Self::read_from_stored_object_pods_or_claims(request, inventory, now);
        let Some(origin) = CopyOrigin::from_request(request) else { return prior };
        let reason = Some(origin.reason().to_owned());
        match origin {
            CopyOrigin::Restored => {
                let recovery = reason.clone();
                Self { leftover: reason, recovery, has_only_volume: false, lifecycle: Lifecycle::MayHoldData, ..prior }
            }
            CopyOrigin::Synced => Self { leftover: prior.leftover.or(reason), ..prior },
        }
    }

    /// Reads the prior state of a new custom resource from the workloads, Pods or claims that remain of a deleted
    /// resource.
    pub(crate) fn read_for_custom_resource(
        request: &Request,
        components: &[ComponentModel],
        inventory: &dyn Inventory,
        now: Option<Timestamp>,
    ) -> Self {
        let may_have_unknown_pods = has_orphaned_workload(components, inventory);
        let recreated = |reason| Self { may_have_unknown_pods, ..Self::for_recreated_workload(reason) };
        if is_restored_by_velero(request) {
            return recreated(CopyOrigin::Restored.reason().to_owned());
        }
        let mut recovery = None;
        for component in components {
            if find_orphaned_workload(component, inventory).is_some() {
                return recreated(format!("{} {} runs", component.model.object.kind, component.name()));
            }
            let state = Self::read(&request_for_component(component, request), inventory, now);
            recovery = recovery.or(state.recovery);
            if let Some(leftover) = state.leftover {
                let may_have_unknown_pods = may_have_unknown_pods || state.may_have_unknown_pods;
                let has_only_volume = state.has_only_volume && !may_have_unknown_pods;
                return Self { recovery, has_only_volume, may_have_unknown_pods, ..recreated(leftover) };
            }
        }
        Self { recovery, ..Self::for_new_workload() }
    }

    /// Assumes that a new workload has existing data if a server writes to a volume such as a `hostPath`. This is a
    /// separate step because it needs the models.
    pub(crate) fn assume_data_if_volume_has_no_claim(&mut self, resource: &Value, components: &[ComponentModel]) {
        if self.lifecycle == Lifecycle::Creating
            && let Some(volume) = components
                .iter()
                .find_map(|component| describe_data_volume_without_claim(component.object(resource), &component.model))
        {
            (self.lifecycle, self.leftover) = (Lifecycle::MayHoldData, Some(volume));
            self.has_only_volume = true;
        }
    }

    fn read_from_stored_object_pods_or_claims(
        request: &Request,
        inventory: &dyn Inventory,
        now: Option<Timestamp>,
    ) -> Self {
        if request.operation == Operation::Update {
            return Self { object: request.old.clone(), lifecycle: Lifecycle::MayHoldData, ..Self::for_new_workload() };
        }
        if RequestKind::from_request(request) != RequestKind::Workload {
            return Self::for_new_workload();
        }
        match read_orphaned_pods(request, inventory) {
            OrphanedPods::Running { name, workload } => {
                // The role `edit` may write ReplicaSets, and no ControllerRevisions.
                let is_forgeable = uses_replica_sets_as_revisions(&request.target);
                Self { object: workload, is_forgeable, ..Self::for_recreated_workload(format!("Pod {name} runs")) }
            }
            OrphanedPods::Unseen => Self {
                may_have_unknown_pods: true,
                ..Self::for_recreated_workload("its Pods could not be read".to_owned())
            },
            OrphanedPods::None => Self::read_from_claims(request, inventory, now),
        }
    }

    fn read_from_claims(request: &Request, inventory: &dyn Inventory, now: Option<Timestamp>) -> Self {
        let Request { target, object, .. } = request;
        let unread = describe_unreadable_claim(request, inventory);
        let recovery = unread.clone().or_else(|| describe_claim_proving_prior_run(target, object, inventory));
        let leftover = describe_claim_that_may_have_data((target, object), inventory, now).or(unread);
        let lifecycle = if leftover.is_some() { Lifecycle::MayHoldData } else { Lifecycle::Creating };
        Self { has_only_volume: leftover.is_some(), leftover, recovery, lifecycle, ..Self::for_new_workload() }
    }
}

/// Finds the component's workload if it outlived its custom resource (`kubectl delete --cascade=orphan`). A new
/// resource adopts that workload.
pub(crate) fn find_orphaned_workload<'a>(
    component_model: &ComponentModel,
    inventory: &'a dyn Inventory,
) -> Option<&'a Value> {
    component_model.component()?;
    inventory
        .object(&component_model.model.object)
        .found()
        .filter(|child| find_controller_owner(child).is_none() && !is_being_deleted(child))
}

pub(crate) fn has_orphaned_workload(components: &[ComponentModel], inventory: &dyn Inventory) -> bool {
    components.iter().any(|component| find_orphaned_workload(component, inventory).is_some())
}

/// Returns the request as if the user had sent the component's workload instead of the custom resource.
pub(crate) fn request_for_component<'a>(component_model: &ComponentModel, request: &'a Request) -> Cow<'a, Request> {
    let Some(component) = component_model.component() else { return Cow::Borrowed(request) };
    let (target, object) = (component_model.model.object.clone(), Arc::clone(&component.object));
    Cow::Owned(Request { target, object, old: None, ..request.clone() })
}

/// Lists the next look-ups that are needed to find remaining Pods and claims when a workload is created.
pub(crate) fn prior_state_lookups(request: &Request, inventory: &dyn Inventory, needs: &LookupNeeds) -> Vec<Lookup> {
    let mut lookups = Vec::new();
    if request.operation == Operation::Create && needs.pods {
        lookups.extend(orphaned_pod_and_revision_lookups(request, inventory));
    }
    if request.operation == Operation::Create && needs.claims {
        lookups.extend(claim_lookups(request));
    }
    lookups
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::engine::testing::request;
    use crate::kubernetes::Snapshot;

    /// Returns the first round of look-ups for a create of `object`, as text.
    fn first_lookups(object: &Value) -> Vec<String> {
        let request = request(object, None);
        let lookups =
            orphaned_pod_and_revision_lookups(&request, &Snapshot::new()).into_iter().chain(claim_lookups(&request));
        let shown = |lookup| if let Lookup::Object(name) = &lookup { name.to_string() } else { lookup.needs() };
        lookups.map(shown).collect()
    }

    fn workload(kind: &str, spec: &Value) -> Value {
        let mut object = json!({"apiVersion": "apps/v1", "kind": kind, "metadata": {"name": "a", "namespace": "shop"}});
        object["spec"] = spec.clone();
        object["spec"]["selector"] = json!({"matchLabels": {"app": "a"}});
        object
    }

    #[test]
    fn stateful_sets_first_pod_and_claims_are_looked_up_by_name() {
        let set = |spec: Value| first_lookups(&workload("StatefulSet", &spec));
        assert_eq!(set(json!({})), ["Pod shop/a-0"]);
        assert_eq!(set(json!({"replicas": 100})), ["Pod shop/a-0"]);
        let claimed = json!({"replicas": 2, "ordinals": {"start": 5}, "volumeClaimTemplates": [
            {"metadata": {"name": "data"}}, {"metadata": {"name": "log"}},
        ]});
        let claims = ["PersistentVolumeClaim shop/data-a-5", "PersistentVolumeClaim shop/log-a-5"];
        assert_eq!(set(claimed), [&["Pod shop/a-5"][..], &claims].concat());
    }

    #[test]
    fn pods_whose_names_are_not_known_are_listed() {
        for kind in ["Deployment", "DaemonSet"] {
            let volume = json!({"name": "data", "persistentVolumeClaim": {"claimName": "data"}});
            let spec = json!({"template": {"spec": {"volumes": [volume]}}});
            let expected = ["a list of pods in shop", "PersistentVolumeClaim shop/data"];
            assert_eq!(first_lookups(&workload(kind, &spec)), expected, "{kind}");
        }
    }

    #[test]
    fn workload_with_generate_name_needs_no_lookups() {
        let mut set = workload("StatefulSet", &json!({"volumeClaimTemplates": [{"metadata": {"name": "data"}}]}));
        set["metadata"] = json!({"generateName": "a-", "namespace": "shop"});
        assert_eq!(first_lookups(&set), [""; 0]);
    }
}
