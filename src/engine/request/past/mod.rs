//! What was there before a request: the stored object, or what is left of a workload that was deleted, its Pods or its
//! claims. A CREATE is not always new data.

mod claims;
mod last;
mod pods;

use std::borrow::Cow;
use std::sync::Arc;

use jiff::Timestamp;
use serde_json::Value;

use self::claims::{claim_lookups, describe_inline_volume, describe_unread_claim};
pub(crate) use self::claims::{describe_old_claims, describe_used_claim};
pub(crate) use self::last::{find_last_run, has_pending_pod, last_run_lookups, pending_lookups};
use self::pods::{Pods, has_replica_sets, pod_lookups, read_pods};
use super::brought_back::{BroughtBack, is_restored_by_velero};
use super::kind::RequestKind;
use super::needs::LookupNeeds;
use crate::engine::resource::Part;
use crate::engine::verdict::{Operation, Request};
use crate::kubernetes::{Inventory, Lookup, Seen, controller, is_being_deleted};
use crate::rules::Lifecycle;

/// What was there before a request.
#[derive(Debug, Clone)]
pub(crate) struct Past {
    /// The object before it: the stored one, or on a CREATE the one whose Pods still run, as far as their revision tells.
    pub(crate) object: Option<Arc<Value>>,
    /// Whether `object` may be made up by whoever edits the namespace: then what it had excuses nothing.
    pub(crate) is_forgeable: bool,
    /// On a CREATE what is there already, in the words of messages: `Pod redis-0 runs`.
    pub(crate) leftover: Option<String>,
    /// On a CREATE, the sign that the workload ran before, in the words of messages. A volume that only may hold data is none.
    pub(crate) recovery: Option<String>,
    /// Whether Pods may run of which it is unknown what they were made from: then nothing is denied that they may have had.
    pub(crate) is_unseen: bool,
    /// Whether a data set may be running.
    pub(crate) lifecycle: Lifecycle,
}

impl Past {
    /// That of a workload that is new.
    pub(crate) fn nothing() -> Self {
        Self {
            object: None,
            is_forgeable: false,
            leftover: None,
            recovery: None,
            is_unseen: false,
            lifecycle: Lifecycle::Creating,
        }
    }

    /// Returns the past of a workload that is created again, for this reason.
    fn recovered(reason: String) -> Self {
        Self {
            leftover: Some(reason.clone()),
            recovery: Some(reason),
            lifecycle: Lifecycle::MayHoldData,
            ..Self::nothing()
        }
    }

    /// Reads what was there, as far as the inventory holds it. Without a time, every claim may be old.
    pub(crate) fn read(request: &Request, inventory: &dyn Inventory, now: Option<Timestamp>) -> Self {
        let past = Self::read_in_namespace(request, inventory, now);
        let Some(how) = BroughtBack::of_request(request) else { return past };
        let reason = Some(how.reason().to_owned());
        match how {
            BroughtBack::Restored => {
                Self { leftover: reason.clone(), recovery: reason, lifecycle: Lifecycle::MayHoldData, ..past }
            }
            BroughtBack::Synced => Self { leftover: past.leftover.or(reason), ..past },
        }
    }

    /// Reads what is left of an earlier resource of an operator: its workloads, their Pods or their claims.
    pub(crate) fn of_components(
        request: &Request,
        parts: &[Part],
        inventory: &dyn Inventory,
        now: Option<Timestamp>,
    ) -> Self {
        let is_unseen = has_orphan(parts, inventory);
        if is_restored_by_velero(request) {
            return Self { is_unseen, ..Self::recovered(BroughtBack::Restored.reason().to_owned()) };
        }
        let mut recovery = None;
        for part in parts {
            if find_orphan(part, inventory).is_some() {
                return Self {
                    is_unseen,
                    ..Self::recovered(format!("{} {} runs", part.model.object.kind, part.name()))
                };
            }
            let own = Self::read(&request_for(part, request), inventory, now);
            recovery = recovery.or(own.recovery);
            if own.leftover.is_some() {
                let (is_unseen, lifecycle) = (is_unseen || own.is_unseen, Lifecycle::MayHoldData);
                return Self { leftover: own.leftover, recovery, is_unseen, lifecycle, ..Self::nothing() };
            }
        }
        Self { recovery, ..Self::nothing() }
    }

    /// Assumes old data behind a new workload if a server writes to a volume such as a `hostPath`. Only its model tells.
    pub(crate) fn assume_data_on_volumes(&mut self, resource: &Value, parts: &[Part]) {
        if self.lifecycle == Lifecycle::Creating
            && let Some(volume) = parts.iter().find_map(|it| describe_inline_volume(it.object(resource), &it.model))
        {
            (self.lifecycle, self.leftover) = (Lifecycle::MayHoldData, Some(volume));
        }
    }

    fn read_in_namespace(request: &Request, inventory: &dyn Inventory, now: Option<Timestamp>) -> Self {
        if request.operation == Operation::Update {
            return Self { object: request.old.clone(), lifecycle: Lifecycle::MayHoldData, ..Self::nothing() };
        }
        if RequestKind::of(request) != RequestKind::Workload {
            return Self::nothing();
        }
        match read_pods(request, inventory) {
            Pods::Running { name, workload } => {
                // The role `edit` may write ReplicaSets, and no ControllerRevisions.
                let is_forgeable = has_replica_sets(&request.target);
                Self { object: workload, is_forgeable, ..Self::recovered(format!("Pod {name} runs")) }
            }
            Pods::Unseen => Self { is_unseen: true, ..Self::recovered("its Pods could not be read".to_owned()) },
            Pods::None => Self::read_claims(request, inventory, now),
        }
    }

    fn read_claims(request: &Request, inventory: &dyn Inventory, now: Option<Timestamp>) -> Self {
        let Request { target, object, .. } = request;
        let unread = describe_unread_claim(request, inventory);
        let recovery = describe_used_claim(target, object, inventory, now).or(unread.clone());
        let leftover = describe_old_claims((target, object), inventory, now).or(unread);
        let lifecycle = if leftover.is_some() { Lifecycle::MayHoldData } else { Lifecycle::Creating };
        Self { leftover, recovery, lifecycle, ..Self::nothing() }
    }
}

/// Finds a workload that outlived its resource (`kubectl delete --cascade=orphan`). A new resource takes it over.
pub(crate) fn find_orphan<'a>(part: &Part, inventory: &'a dyn Inventory) -> Option<&'a Value> {
    part.component()?;
    inventory.object(&part.model.object).found().filter(|child| controller(child).is_none() && !is_being_deleted(child))
}

pub(crate) fn has_orphan(parts: &[Part], inventory: &dyn Inventory) -> bool {
    parts.iter().any(|part| find_orphan(part, inventory).is_some())
}

/// Returns the request as if its user had sent a component.
pub(crate) fn request_for<'a>(part: &Part, request: &'a Request) -> Cow<'a, Request> {
    let Some(component) = part.component() else { return Cow::Borrowed(request) };
    let (target, object) = (part.model.object.clone(), Arc::clone(&component.object));
    Cow::Owned(Request { target, object, old: None, ..request.clone() })
}

/// What has to be looked up next to know what is left of a workload that is created.
pub(crate) fn past_lookups(request: &Request, inventory: &dyn Inventory, needs: &LookupNeeds) -> Vec<Lookup> {
    let mut lookups = Vec::new();
    if request.operation == Operation::Create && needs.pods {
        lookups.extend(pod_lookups(request, inventory));
    }
    if request.operation == Operation::Create && needs.claims {
        lookups.extend(claim_lookups(request));
    }
    lookups
}

/// Returns true once the claims were looked up. Until then every workload may be over old data.
pub(crate) fn has_seen_claims(request: &Request, inventory: &dyn Inventory) -> bool {
    claim_lookups(request).all(|lookup| !matches!(inventory.look(&lookup), Seen::Unknown(_)))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::engine::testing::request;
    use crate::kubernetes::Snapshot;

    /// What is looked up at first for a workload that is created.
    fn asked(object: &Value) -> Vec<String> {
        let request = request(object, None);
        let lookups = pod_lookups(&request, &Snapshot::new()).into_iter().chain(claim_lookups(&request));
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
    fn of_a_set_the_first_pod_and_its_claims_are_asked_for_by_name() {
        let set = |spec: Value| asked(&workload("StatefulSet", &spec));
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
            assert_eq!(asked(&workload(kind, &spec)), expected, "{kind}");
        }
    }

    #[test]
    fn whose_name_is_yet_to_be_made_has_nothing_behind_it() {
        let mut set = workload("StatefulSet", &json!({"volumeClaimTemplates": [{"metadata": {"name": "data"}}]}));
        set["metadata"] = json!({"generateName": "a-", "namespace": "shop"});
        assert_eq!(asked(&set), [""; 0]);
    }
}
