//! Reads the labels of namespaces from manifests, because a policy may select namespaces by label.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde_json::Value;

use crate::kubernetes::ObjectRef;
use crate::policy::{self, Labels, Policies, Target};
use crate::workload::Workload;
use crate::yaml::Diagnostic;

/// Returns the name and the labels of a Namespace; `None` for any other object.
pub(crate) fn read_namespace_name_and_labels(object: &Value) -> Option<(String, Labels)> {
    let name = ObjectRef::of(object);
    let is_namespace = name.kind == "Namespace" && name.group().is_empty();
    is_namespace.then(|| (name.name.clone(), add_namespace_name_label(&name.name, policy::labels_of(object))))
}

/// Returns `labels` plus `kubernetes.io/metadata.name`, which the API server adds to every namespace.
pub(crate) fn add_namespace_name_label(namespace: &str, mut labels: Labels) -> Labels {
    labels.insert("kubernetes.io/metadata.name".to_owned(), namespace.to_owned());
    labels
}

/// Reports each policy that selects namespaces by labels that are not known, so that a different policy was applied. A
/// policy is reported once for each namespace. Each workload comes with its file and its raw object.
pub(crate) fn report_policies_needing_unknown_namespace_labels<'a>(
    policies: &Policies,
    workloads: impl IntoIterator<Item = (&'a Arc<str>, &'a Workload, &'a Value)>,
) -> Vec<Diagnostic> {
    let (mut reported, mut diagnostics) = (BTreeSet::new(), Vec::new());
    for (file, workload, object) in workloads {
        let target = Target::workload(workload, object);
        let Some(policy) = policies.waits_for_labels(&target) else { continue };
        let namespace = &workload.object.namespace;
        if reported.insert((&policy.name, namespace)) {
            let message = format!(
                "policy {} selects namespaces by label, but those of {namespace} are not known here, so policy {} \
                 applies",
                policy.name,
                policies.of(&target).name
            );
            let help = "give the manifest of the Namespace too";
            diagnostics.push(Diagnostic::of_file(file, message).with_help(help));
        }
    }
    diagnostics
}
