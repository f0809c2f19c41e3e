//! Builds the command lines of an audit's next steps. Each command names its namespace and cluster, and is
//! shell-quoted.

use std::collections::BTreeMap;

use super::workload::TriagedWorkload;
use crate::command::kubectl_short_kind;
use crate::kubernetes::{Kind, ObjectRef, quote_for_shell};
use crate::report::{AuditNextStep, Incident, IncidentKind};

/// Builds the commands that an audit suggests, with the audit's own options so that they read the same cluster and
/// policies. Each string of options starts with a space, or is empty.
#[derive(Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "independent facts")]
pub(crate) struct SuggestedCommandBuilder {
    /// The options that selected the cluster, which kubectl accepts too.
    pub(crate) cluster_options: String,
    /// The option that selects the audit's input: `--from-dump` with its paths, or `--live`.
    pub(crate) source_options: String,
    pub(crate) is_live: bool,
    /// The values of `--live-address`.
    pub(crate) live_addresses: Vec<String>,
    /// The options that chose the policies.
    pub(crate) policy_options: String,
    /// The options that log in to running servers.
    pub(crate) login_options: String,
    /// True if those options name a source of passwords.
    pub(crate) has_login: bool,
    /// The audit's TLS settings, written as options of `redis-cli`.
    pub(crate) tls_options: String,
    pub(crate) password: LocalPasswordSource,
    /// True if a cluster was audited without `--logs`.
    pub(crate) should_suggest_logs: bool,
    /// True if `-n` selected the namespaces, so that a command with `-A` would cover more than the audit did.
    pub(crate) has_namespace_filter: bool,
    /// True if the audit was given workloads by name, and so shows their findings.
    pub(crate) names_workloads: bool,
}

/// The place on the user's machine from which the audit took the default user's password.
#[derive(Debug, Default)]
pub(crate) enum LocalPasswordSource {
    /// The environment variable `REDISCLI_AUTH`, which `redis-cli` reads too.
    Variable,
    File(String),
    #[default]
    Unknown,
}

impl SuggestedCommandBuilder {
    pub(super) fn format_adopt_command(&self, workloads: &[TriagedWorkload], flags: &str) -> String {
        let needs_login = workloads.iter().any(|workload| workload.assessment.memory_plan.may_need_secrets);
        let secrets = if needs_login && !self.has_login { " --live-secrets" } else { "" };
        self.format_command_for_workloads(
            &workloads.iter().map(TriagedWorkload::object_ref).collect::<Vec<_>>(),
            "plimsoll adopt",
            &format!("{secrets}{}{}{}{flags}", self.login_options, self.cluster_options, self.policy_options),
        )
    }

    /// Returns true if a step's command would only show what this audit, with these `--rule`s, has just shown.
    pub(super) fn would_repeat_audit(&self, step: &AuditNextStep, rules: &[String]) -> bool {
        let workloads: Vec<&ObjectRef> = step.workloads.iter().collect();
        if self.names_workloads && rules.is_empty() {
            return workloads.iter().any(|workload| step.command == self.format_audit_command(workload));
        }
        rules.iter().any(|rule| step.command == self.format_audit_command_for_rule(&workloads, rule))
    }

    pub(super) fn format_command_to_adopt_namespace(&self, namespace: &str) -> String {
        let Self { login_options, cluster_options, policy_options, .. } = self;
        format!(
            "plimsoll adopt -n {}{login_options}{cluster_options}{policy_options} --apply --now",
            quote_for_shell(namespace)
        )
    }

    pub(super) fn format_audit_command(&self, workload: &ObjectRef) -> String {
        format!(
            "plimsoll audit{}{}{}{}",
            format_arguments_selecting(&[workload]),
            self.cluster_options,
            self.policy_options,
            self.format_audit_input_options(&[workload])
        )
    }

    pub(super) fn format_audit_command_for_rule(&self, workloads: &[&ObjectRef], rule: &str) -> String {
        let (Self { cluster_options: cluster, policy_options: policies, .. }, source) =
            (self, self.format_audit_input_options(workloads));
        self.format_command_for_workloads(
            workloads,
            "plimsoll audit",
            &format!(" --rule {}{cluster}{policies}{source}", quote_for_shell(rule)),
        )
    }

    /// Returns the `source` option plus a `--live-address` for each of `workloads` that has one. The addresses of other
    /// workloads are omitted, since the command would reject them.
    fn format_audit_input_options(&self, workloads: &[&ObjectRef]) -> String {
        let mut options = vec![self.source_options.clone()];
        for address in &self.live_addresses {
            let name = address.split('=').next().and_then(|workload| workload.rsplit('/').next());
            if workloads.iter().any(|workload| name == Some(workload.name.as_str())) {
                options.push(format!(" --live-address {}", quote_for_shell(address)));
            }
        }
        if options.len() > 1 && !self.source_options.ends_with(&self.login_options) {
            options.push(self.login_options.clone());
        }
        options.concat()
    }

    /// Returns one command that covers all `workloads`, or one command for each namespace if `-n` selected the
    /// namespaces.
    fn format_command_for_workloads(&self, workloads: &[&ObjectRef], command: &str, options: &str) -> String {
        let mut groups: BTreeMap<&str, Vec<&ObjectRef>> = BTreeMap::new();
        for workload in workloads {
            let namespace = if self.has_namespace_filter { workload.namespace.as_str() } else { "" };
            groups.entry(namespace).or_default().push(workload);
        }
        let commands: Vec<String> =
            groups.values().map(|group| format!("{command}{}{options}", format_arguments_selecting(group))).collect();
        commands.join("; ")
    }

    pub(super) fn format_live_audit_command(&self, workload: &ObjectRef) -> String {
        if self.is_live || self.format_audit_input_options(&[workload]) != self.source_options {
            return self.format_audit_command(workload);
        }
        format!(
            "plimsoll audit{} --live{}{}{}",
            format_arguments_selecting(&[workload]),
            self.login_options,
            self.cluster_options,
            self.policy_options
        )
    }

    pub(super) fn format_kubectl_command(&self, verb: &str, object: &ObjectRef) -> String {
        format!("kubectl {verb}{}{}", format_arguments_selecting(&[object]), self.cluster_options)
    }

    /// Returns the `kubectl logs` command for a container that crashed or that a probe killed; `None` for other or past
    /// incidents.
    pub(super) fn format_kubectl_logs_command(&self, incident: &Incident) -> Option<String> {
        if !incident.is_current || !matches!(incident.kind, IncidentKind::Crashed | IncidentKind::ProbeKilled) {
            return None;
        }
        let pod = ObjectRef::new("v1", "Pod", &incident.workload.namespace, incident.pods.first()?);
        let run = if incident.restarts > 0 { " --previous" } else { "" };
        Some(format!(
            "{} -c {}{run}",
            self.format_kubectl_command("logs", &pod),
            quote_for_shell(incident.container.as_ref()?)
        ))
    }
}

/// Returns the narrowest arguments that select all `objects`: `KIND/NAME`, `-n NAMESPACE` or `-A`.
fn format_arguments_selecting(objects: &[&ObjectRef]) -> String {
    let Some(first) = objects.first() else { return String::new() };
    if objects.iter().any(|object| object.namespace != first.namespace) {
        return " -A".to_owned();
    }
    let namespace =
        if first.namespace.is_empty() { String::new() } else { format!(" -n {}", quote_for_shell(&first.namespace)) };
    if objects.iter().any(|object| object != first) {
        return namespace;
    }
    // A custom resource is named with its API group, since another kind may have the same name.
    let kind = match Kind::of(first).filter(|kind| kind.is_defined_by_crd()) {
        Some(kind) => format!("{}.{}", kind.plural, kind.group()),
        None => kubectl_short_kind(first),
    };
    format!(" {}{namespace}", quote_for_shell(&format!("{kind}/{}", first.name)))
}
