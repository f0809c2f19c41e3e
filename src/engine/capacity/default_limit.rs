//! The limit that Plimsoll writes with a request, where a LimitRange's default gave it. An owned request never stands without
//! its limit, since the API server would refuse the Pods under a lower default. And no rollout follows a default that fell:
//! the data might not fit.

use serde_json::Value;

use crate::kubernetes::capacity::{allows_memory, bytes, limit_ranges_of};
use crate::kubernetes::{Inventory, Pointer, Quantity};
use crate::patch::Entry;
use crate::policy::{Action, Policy};
use crate::rules::{SettingGroup, settings_of};
use crate::workload::Memory;

/// The owned memory of a container whose new manifest has no limit.
pub(crate) struct OwnedMemory<'a> {
    /// The entries that the stored object holds.
    pub(crate) limit: Option<&'a Entry>,
    pub(crate) request: Option<&'a Entry>,
    /// True if the stored container has a limit, whoever wrote it.
    pub(crate) had_limit: bool,
    /// True if the owned request stays, whatever the rules say.
    pub(crate) keeps_request: bool,
}

impl OwnedMemory<'_> {
    /// Returns the limit to write into a container of a workload before the rules run; `None` if they decide.
    pub(crate) fn choose_limit(
        &self,
        workload: &Value,
        container: &Pointer,
        inventory: &dyn Inventory,
    ) -> Option<Value> {
        let pod = container.parent()?.parent()?;
        let has_pod_memory = |path| pod.join(path).find(workload).is_some();
        if ["resources/requests/memory", "resources/limits/memory"].into_iter().any(has_pod_memory) {
            return None; // The Pod's own memory bounds its containers.
        }
        let default = Memory::of_defaults(limit_ranges_of(workload, inventory)).default_limit;
        let request = container.join("resources/requests/memory").find(workload).and_then(bytes);
        let kept = self.ran_with(default).filter(|limit| {
            Some(*limit) > default
                && (self.keeps_request || request <= Some(*limit))
                && allows_memory(workload, container, *limit, inventory)
        });
        let limit = kept.or(default.filter(|_| self.keeps_request))?;
        Some(Quantity::of_bytes(limit).to_string().into())
    }

    /// Returns the limit that a default gave the running server. Releases before 0.7 wrote it only as the request.
    fn ran_with(&self, default: Option<u64>) -> Option<u64> {
        let entry = match self.limit {
            Some(limit) => Some(limit).filter(|limit| limit.is_default_limit()),
            None => self.request.filter(|_| !self.had_limit && default.is_some()),
        };
        bytes(&entry?.set)
    }
}

/// Returns true if a policy denies a low request, so that opting out removes neither the request nor its limit.
pub(crate) fn demands_request(policy: &Policy) -> bool {
    let mut on_requests = policy.fixing().filter(|setting| settings_of(setting.info.id) == Some(SettingGroup::Request));
    on_requests.any(|setting| setting.may_respond(|response| response.otherwise == Action::Deny))
}
