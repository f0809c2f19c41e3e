//! Checks the quotas with the scope `NotBestEffort`. They begin to count a Pod when it gets its first request or limit,
//! whichever resource they bound.

use serde_json::Value;

use crate::kubernetes::capacity::{QuotaScopes, WorkloadPods, parse_quantity_as_bytes};
use crate::kubernetes::{json, text_at};

/// The resources that each container must specify if a quota bounds them.
const MANDATORY_RESOURCES: [&str; 6] =
    ["requests.cpu", "cpu", "limits.cpu", "requests.memory", "memory", "limits.memory"];

/// A quota that counts only Pods with a request or a limit.
pub(super) struct NotBestEffortQuota<'a> {
    object: &'a Value,
    scopes: QuotaScopes,
}

impl<'a> NotBestEffortQuota<'a> {
    /// Returns `None` for any other quota.
    pub(super) fn read(object: &'a Value) -> Option<Self> {
        let scopes = QuotaScopes::from_quota(object).ok()?;
        scopes.has_not_best_effort().then_some(Self { object, scopes })
    }

    /// Returns the reason why the quota might refuse `pods`, apart from their amount of memory. `added_pods` is the
    /// number that it must newly count; `None` if that is unknown.
    pub(super) fn find_objection(&self, pods: &WorkloadPods, added_pods: Option<u64>) -> Option<String> {
        if !self.scopes.may_match_pods(pods) {
            return None;
        }
        let name = text_at(self.object, "/metadata/name");
        for resource in MANDATORY_RESOURCES {
            if self.read_hard(resource).is_some() && !pods.all_containers_specify(resource) {
                return Some(format!("ResourceQuota {name} would then require {resource} of each container"));
            }
        }
        for resource in ["pods", "count/pods"] {
            let Some(hard) = self.read_hard(resource) else { continue };
            let free = hard.saturating_sub(self.read_amount("/status/used", resource).unwrap_or(0));
            let need = match added_pods {
                Some(added) if added <= free => continue,
                Some(added) => format!("needs {added}"),
                None => "has one on each node".to_owned(),
            };
            return Some(format!(
                "ResourceQuota {name} would then count its Pods: it has room for {free}, and this {need}"
            ));
        }
        None
    }

    /// The API server enforces `status.hard`, which lags behind the spec, so the lower value counts.
    fn read_hard(&self, resource: &str) -> Option<u64> {
        ["/spec/hard", "/status/hard"].iter().filter_map(|at| self.read_amount(at, resource)).min()
    }

    fn read_amount(&self, at: &str, resource: &str) -> Option<u64> {
        parse_quantity_as_bytes(json::at(self.object, at)?.get(resource)?)
    }
}
