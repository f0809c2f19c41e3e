//! Notices on standard error about the webhook that is installed in the cluster. They never change the exit code.

use super::args::diagnostics::print_diagnostics;
use crate::policy::{Installed, Labels, MODE_LABEL, Mode, Policies, Reach, Target, explain_idle_label};
use crate::yaml::Diagnostic;

/// Prints a notice if this run's settings differ from the installed webhook's, with the options that would match.
pub(super) fn note_other_settings(policies: &Policies, installed: Option<&Installed>) {
    let Some(Installed { defaults, .. }) = installed else { return };
    let own = policies.defaults();
    if own == *defaults {
        return;
    }
    let message = format!(
        "the cluster's webhook has other settings; to agree with it, use `{}` instead of `{}`",
        defaults.to_options(),
        own.to_options()
    );
    print_diagnostics(&[Diagnostic { message, ..Diagnostic::default() }]);
}

/// Prints a notice for each namespace whose mode label has no effect. `includes_namespace` selects the namespaces.
pub(super) fn note_idle_labels(
    policies: &Policies,
    reach: &Reach,
    installed: Option<&Installed>,
    includes_namespace: impl Fn(&str) -> bool,
) {
    let mut notes = Vec::new();
    for (namespace, labels) in policies.namespaces().iter().filter(|(namespace, _)| includes_namespace(namespace)) {
        if let Some(reason) = explain_namespace_mode_label(policies, reach, installed, namespace, labels) {
            notes.push(Diagnostic { message: format!("namespace {namespace}: {reason}"), ..Diagnostic::default() });
        }
    }
    print_diagnostics(&notes);
}

fn explain_namespace_mode_label(
    policies: &Policies,
    reach: &Reach,
    installed: Option<&Installed>,
    namespace: &str,
    labels: &Labels,
) -> Option<String> {
    if installed.is_none() && labels.get(MODE_LABEL).is_some_and(|value| value == Mode::Enforce.name()) {
        return None; // The installation could not be read, and may enforce by this label.
    }
    let enforcing = installed.and_then(|installed| installed.enforce_label.as_ref());
    if let Some(label) = enforcing.filter(|label| label.is_among(labels)) {
        if let Some(reason) = reach.why_excluded(policies, namespace) {
            return Some(format!("the label {label} has no effect: {reason}"));
        }
        let policy = policies.of(&Target::namespace(namespace));
        if policy.mode < Mode::Enforce {
            let mode = policy.mode.name();
            return Some(format!(
                "the label {label} enforces nothing under policy {}, whose mode is {mode}",
                policy.name
            ));
        }
    }
    explain_idle_label(labels, enforcing)
}
