//! The `fix` command that gives a running workload a memory limit, a request and a maxmemory in its files.

use serde_json::Value;

use crate::kubernetes::{ObjectRef, Quantity, quote_for_shell, string_in_map};
use crate::policy::{ALL_PROFILE_NAMES, Policy};
use crate::rules::maxmemory::size;
use crate::rules::ruleset::should_fix_resize_named_workloads;

/// The command for one workload, apart from the size.
#[derive(Debug, Clone)]
pub(crate) struct ResizeCommand {
    workload: String,
    /// The settings may have come from the cluster, which `fix` does not read.
    settings: String,
}

impl ResizeCommand {
    /// Returns `None` under a ruleset whose `fix` raises no limit.
    pub(crate) fn new(workload: &ObjectRef, policy: &Policy) -> Option<Self> {
        let ruleset = policy.ruleset.filter(|ruleset| should_fix_resize_named_workloads(Some(*ruleset)))?;
        let settings = if ALL_PROFILE_NAMES.contains(&policy.name.as_str()) {
            format!("--profile {} --ruleset {ruleset}", policy.name)
        } else {
            format!("--ruleset {ruleset}")
        };
        let name = format!("{}/{}", workload.namespace, workload.name);
        Some(Self { workload: quote_for_shell(name.trim_start_matches('/')), settings })
    }

    /// Names the Helm release of `object`, since a chart is otherwise rendered under its own name.
    pub(crate) fn with_release_of(mut self, object: &Value) -> Self {
        let [name, namespace] = ["meta.helm.sh/release-name", "meta.helm.sh/release-namespace"]
            .map(|key| string_in_map(object, "/metadata/annotations", key).map(quote_for_shell));
        if let Some((name, namespace)) = name.zip(namespace) {
            self.settings = format!("--release-name {name} -n {namespace} {}", self.settings);
        }
        self
    }

    pub(crate) fn format(&self, limit: u64) -> String {
        format!("plimsoll fix . --workload {} --memory {} {}", self.workload, Quantity::of_bytes(limit), self.settings)
    }
}

/// Names the values that the command writes, for those who write them by hand.
pub(crate) fn describe_amounts(limit: Option<u64>, maxmemory: u64) -> String {
    let limit = limit.map(|limit| format!(" with a memory limit and request of {}", Quantity::of_bytes(limit)));
    format!("maxmemory {}{}", size::format_mb_rounded_up(maxmemory), limit.unwrap_or_default())
}
