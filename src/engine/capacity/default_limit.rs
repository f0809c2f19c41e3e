//! Chooses the memory limit that Plimsoll writes along with a request when the limit came from a LimitRange's default.
//! An owned request always gets an explicit limit, because the API server would reject the Pods under a lower default.
//! A rollout also never follows a lowered default, because the data might not fit.

use serde_json::Value;

use crate::kubernetes::capacity::{
    limit_ranges_allow_memory_request_and_limit, list_limit_ranges_in_namespace_of_workload, parse_quantity_as_bytes,
};
use crate::kubernetes::{Inventory, Pointer, Quantity};
use crate::patch::Entry;
use crate::policy::{Action, Policy};
use crate::rules::{SettingGroup, setting_group_of_rule};
use crate::workload::Memory;

/// The owned memory limit and request of a container whose new manifest has no limit.
pub(crate) struct OwnedMemory<'a> {
    /// The mark's entry for the limit, if the stored object has that owned value.
    pub(crate) limit: Option<&'a Entry>,
    pub(crate) request: Option<&'a Entry>,
    /// True if the stored container has a limit, set by the user or by Plimsoll.
    pub(crate) had_limit: bool,
    /// True if the owned request is kept regardless of the rules' findings.
    pub(crate) keeps_request: bool,
}

impl OwnedMemory<'_> {
    /// Returns the limit to write into `container_pointer` before the rules run; `None` to leave the limit to the rules.
    pub(crate) fn choose_default_limit_to_write(
        &self,
        workload: &Value,
        container_pointer: &Pointer,
        inventory: &dyn Inventory,
    ) -> Option<Value> {
        let pod = container_pointer.parent()?.parent()?;
        let has_pod_memory = |path| pod.join(path).find(workload).is_some();
        if ["resources/requests/memory", "resources/limits/memory"].into_iter().any(has_pod_memory) {
            return None; // Pod-level memory resources apply to the containers.
        }
        let default =
            Memory::from_limit_range_defaults(list_limit_ranges_in_namespace_of_workload(workload, inventory))
                .default_limit;
        let request =
            container_pointer.join("resources/requests/memory").find(workload).and_then(parse_quantity_as_bytes);
        let running_limit = self.default_limit_of_running_pods(default).filter(|limit| {
            Some(*limit) > default
                && (self.keeps_request || request <= Some(*limit))
                && limit_ranges_allow_memory_request_and_limit(workload, container_pointer, *limit, inventory)
        });
        let limit = running_limit.or(default.filter(|_| self.keeps_request))?;
        Some(Quantity::of_bytes(limit).to_string().into())
    }

    /// Returns the limit that the running server got from a LimitRange's default. Plimsoll before 0.7 wrote that amount
    /// only as the request.
    fn default_limit_of_running_pods(&self, current_default_bytes: Option<u64>) -> Option<u64> {
        let entry = match self.limit {
            Some(limit) => Some(limit).filter(|limit| limit.is_limit_from_limit_range()),
            None => self.request.filter(|_| !self.had_limit && current_default_bytes.is_some()),
        };
        parse_quantity_as_bytes(&entry?.set)
    }
}

/// Returns true if `policy` denies a memory request that is too low. Opting out then removes neither the owned request
/// nor its limit.
pub(crate) fn denies_low_memory_request(policy: &Policy) -> bool {
    let mut request_rules = policy
        .list_rules_that_mutate_workloads()
        .filter(|setting| setting_group_of_rule(setting.info.id) == Some(SettingGroup::Request));
    request_rules.any(|setting| setting.actions_match_for_any_severity(|response| response.otherwise == Action::Deny))
}
