//! The command that creates an exception.

use std::collections::BTreeSet;

use crate::kubernetes::{ObjectRef, quote_for_shell};
use crate::policy::Policy;

/// Returns a clause that says who runs the command, and ends with it.
pub(crate) fn format_exception_command<'r>(
    workload: &ObjectRef,
    rule_ids: impl Iterator<Item = &'r str>,
    policy: &Policy,
) -> String {
    let options: BTreeSet<String> = rule_ids.map(|id| format!("--rule {id}")).collect();
    let (request, ending) = match policy.exceptions.namespaces.first() {
        Some(exception_namespace) => ("run", format!(" --in {exception_namespace} | kubectl apply -f -")),
        None => ("allow and apply this exception", String::new()),
    };
    format!(
        "ask an administrator to {request}: plimsoll exception create {}/{} -n {} {} --for 7d --reason TEXT{ending}",
        workload.kind.to_lowercase(),
        quote_for_shell(&workload.name),
        quote_for_shell(&workload.namespace),
        Vec::from_iter(options).join(" ")
    )
}
