//! Notices on standard error about the webhook that is installed in the cluster. They never change the exit code.

use super::args::diagnostics::print_diagnostics;
use crate::policy::{
    InstalledWebhookSettings, Labels, MODE_LABEL, Mode, Policies, Target, WebhookNamespaceSelectors,
    message_if_mode_label_has_no_effect,
};
use crate::yaml::Diagnostic;

/// Prints a notice if this run's settings differ from the installed webhook's, with the options that would match.
pub(super) fn warn_if_webhook_settings_differ(policies: &Policies, installed: Option<&InstalledWebhookSettings>) {
    let Some(InstalledWebhookSettings { defaults, .. }) = installed else { return };
    let mut own = policies.installation_defaults();
    // To agree by dropping such an entry would hide its servers again.
    for image in own.images.extract_if(.., |image| !defaults.images.contains(image)) {
        let message = format!(
            "the cluster's webhook lacks an `[[image]]` of this run; add `{{match: {}, like: {}}}` to `images` in Plimsoll's chart",
            image.pattern, image.like
        );
        print_diagnostics(&[Diagnostic { message, ..Diagnostic::default() }]);
    }
    if own.acts_as(defaults) {
        return;
    }
    let message = format!(
        "the cluster's webhook has other settings; to agree with it, use `{}` instead of `{}`",
        defaults.format_as_cli_flags(),
        own.format_as_cli_flags()
    );
    print_diagnostics(&[Diagnostic { message, ..Diagnostic::default() }]);
}

/// Prints a notice for each namespace whose mode label has no effect. `includes_namespace` selects the namespaces.
pub(super) fn warn_of_ineffective_mode_labels(
    policies: &Policies,
    reach: &WebhookNamespaceSelectors,
    installed: Option<&InstalledWebhookSettings>,
    includes_namespace: impl Fn(&str) -> bool,
) {
    let mut notes = Vec::new();
    for (namespace, labels) in
        policies.labels_by_namespace_name().iter().filter(|(namespace, _)| includes_namespace(namespace))
    {
        if let Some(reason) = explain_namespace_mode_label(policies, reach, installed, namespace, labels) {
            notes.push(Diagnostic { message: format!("namespace {namespace}: {reason}"), ..Diagnostic::default() });
        }
    }
    print_diagnostics(&notes);
}

fn explain_namespace_mode_label(
    policies: &Policies,
    reach: &WebhookNamespaceSelectors,
    installed: Option<&InstalledWebhookSettings>,
    namespace: &str,
    labels: &Labels,
) -> Option<String> {
    if installed.is_none() && labels.get(MODE_LABEL).is_some_and(|value| value == Mode::Enforce.name()) {
        return None; // The installation could not be read, and may enforce by this label.
    }
    let enforcing = installed.and_then(|installed| installed.enforce_label.as_ref());
    if let Some(label) = enforcing.filter(|label| label.is_set_in(labels)) {
        if let Some(reason) = reach.explain_why_webhook_skips_namespace(policies, namespace) {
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
    message_if_mode_label_has_no_effect(labels, enforcing)
}
