//! The `fix` command that gives a running workload a memory limit, a request and a maxmemory in its files.

use std::collections::BTreeSet;

use serde_json::Value;

use super::change::RedisChange;
use super::template_owner::TemplateOwner;
use crate::kubernetes::{ObjectRef, Quantity, quote_for_shell, string_in_map};
use crate::policy::{DEFAULT_PROFILE, PROFILE_NAMES, Policy};
use crate::rules::IGNORE;
use crate::rules::maxmemory::size;
use crate::workload::is_from_helm_chart;

/// The command, apart from the size.
#[derive(Debug, Clone)]
pub(crate) struct ResizeCommand {
    workloads: BTreeSet<String>,
    names_release: bool,
    /// The labels of the immutable selector, as `key=value`. They tell the server from a namesake in the files.
    labels: BTreeSet<String>,
    /// Further options, each after a space. They may have come from the cluster, which `fix` does not read.
    settings: String,
}

impl ResizeCommand {
    pub(crate) fn new(workload: &ObjectRef, policy: &Policy) -> Self {
        let is_other_profile = policy.name != DEFAULT_PROFILE && PROFILE_NAMES.contains(&policy.name.as_str());
        let settings = if is_other_profile { format!(" --profile {}", policy.name) } else { String::new() };
        let name = format!("{}/{}", workload.namespace, workload.name);
        let workloads = [quote_for_shell(name.trim_start_matches('/'))].into();
        Self { workloads, names_release: false, labels: BTreeSet::new(), settings }
    }

    /// Names the Helm release of `object`, since a chart is otherwise rendered under its own name.
    pub(crate) fn with_release_of(mut self, object: &Value, owner: Option<&TemplateOwner>) -> Self {
        // A GitOps repository usually names a chart, and does not hold it.
        if is_from_helm_chart(object) && matches!(owner, Some(TemplateOwner::GitOps(_))) {
            self.settings.push_str(" --allow-download");
        }
        let [name, namespace] = ["meta.helm.sh/release-name", "meta.helm.sh/release-namespace"]
            .map(|key| string_in_map(object, "/metadata/annotations", key).map(quote_for_shell));
        if let Some((name, namespace)) = name.zip(namespace) {
            self.settings = format!(" --release-name {name} -n {namespace}{}", self.settings);
            self.names_release = true;
        }
        self
    }

    pub(crate) fn with_selector_of(mut self, object: &Value) -> Self {
        // Each chart would be rendered with the release's name.
        let release = string_in_map(object, "/metadata/annotations", "meta.helm.sh/release-name");
        for (key, value) in object["spec"]["selector"]["matchLabels"].as_object().into_iter().flatten() {
            if let Some(value) = value.as_str().filter(|value| Some(*value) != release) {
                self.labels.insert(format!("{key}={value}"));
            }
        }
        self
    }

    /// Adds the workloads of `other` if they belong to the same Helm release, and so to the same files.
    pub(crate) fn merge_if_same_release(&mut self, other: &Self) {
        if self.names_release && self.settings == other.settings {
            self.workloads.extend(other.workloads.iter().cloned());
            self.labels.retain(|label| other.labels.contains(label));
        }
    }

    pub(crate) fn format(&self, limit: u64) -> String {
        let workloads: Vec<String> = self.workloads.iter().map(|name| format!("--workload {name}")).collect();
        let mut command =
            format!("plimsoll fix . {} --memory {}{}", workloads.join(" "), Quantity::of_bytes(limit), self.settings);
        if !self.labels.is_empty() {
            let labels: Vec<&str> = self.labels.iter().map(String::as_str).collect();
            command = format!("{command} -l {}", quote_for_shell(&labels.join(",")));
        }
        command
    }
}

/// Names the values that the command writes, for those who write them by hand.
pub(crate) fn describe_amounts(limit: Option<u64>, maxmemory: u64, restart: Option<&RedisChange>) -> String {
    let limit = limit.map(|limit| format!(" with a memory limit and request of {}", Quantity::of_bytes(limit)));
    let annotation = restart.and_then(|restart| restart.accepting_annotation.as_ref());
    let annotation = annotation.map(|value| format!(" (and the annotation `{IGNORE}: {value}`)"));
    let [limit, annotation] = [limit, annotation].map(Option::unwrap_or_default);
    format!("maxmemory {}{limit}{annotation}", size::format_mb_rounded_up(maxmemory))
}
