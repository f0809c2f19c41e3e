//! Builds the command lines of an audit's next steps. Each command names its namespace and cluster, and is
//! shell-quoted.

use std::collections::BTreeMap;

use super::workload::TriagedWorkload;
use crate::command::{Adopt, AdoptAction, Command, Printer, Scope};
use crate::kubernetes::{ObjectRef, quote_for_shell};
use crate::report::{AuditNextStep, Incident, IncidentKind};

/// Builds the commands that an audit suggests, with the audit's own options so that they read the same cluster and
/// policies. Each string of options starts with a space, or is empty.
#[derive(Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "independent facts")]
pub(crate) struct SuggestedCommandBuilder {
    pub(crate) printer: Printer,
    /// The option that selects the audit's input: `--from-dump` with its paths, or `--live`.
    pub(crate) source_options: String,
    pub(crate) is_live: bool,
    /// The values of `--live-address`.
    pub(crate) live_addresses: Vec<String>,
    /// True if the options name a source of passwords.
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
    pub(super) fn lacks_login_for(&self, workloads: &[TriagedWorkload]) -> bool {
        !self.has_login && workloads.iter().any(|workload| workload.assessment.memory_plan.may_need_secrets)
    }

    pub(super) fn format_adopt_command(&self, workloads: &[TriagedWorkload], action: AdoptAction) -> String {
        let (objects, reads_secrets): (Vec<_>, _) =
            (workloads.iter().map(TriagedWorkload::object_ref).collect(), self.lacks_login_for(workloads));
        self.format_for_workloads(&objects, |scope| {
            self.printer.format(&Command::Adopt(Adopt { reads_secrets, ..Adopt::new(scope, action) }))
        })
    }

    /// Returns true if a step's command would only show what this audit, with these `--rule`s, has just shown.
    pub(super) fn would_repeat_audit(&self, step: &AuditNextStep, rules: &[String]) -> bool {
        let workloads: Vec<&ObjectRef> = step.workloads.iter().collect();
        if self.names_workloads && rules.is_empty() {
            return workloads.iter().any(|workload| step.command == self.format_audit_command(workload));
        }
        rules.iter().any(|rule| step.command == self.format_audit_command_for_rule(&workloads, rule))
    }

    pub(super) fn format_audit_command(&self, workload: &ObjectRef) -> String {
        let Printer { cluster, policies, .. } = &self.printer;
        format!(
            "plimsoll audit{}{cluster}{policies}{}",
            Scope::of(workload),
            self.format_audit_input_options(&[workload])
        )
    }

    pub(super) fn format_audit_command_for_rule(&self, workloads: &[&ObjectRef], rule: &str) -> String {
        let Printer { cluster, policies, .. } = &self.printer;
        let (rule, source) = (quote_for_shell(rule), self.format_audit_input_options(workloads));
        self.format_for_workloads(workloads, |scope| {
            format!("plimsoll audit{scope} --rule {rule}{cluster}{policies}{source}")
        })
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
        if options.len() > 1 && !self.source_options.ends_with(&self.printer.login) {
            options.push(self.printer.login.clone());
        }
        options.concat()
    }

    /// Returns one command that covers all `workloads`, or one command for each namespace if `-n` selected the
    /// namespaces.
    fn format_for_workloads(&self, workloads: &[&ObjectRef], format: impl Fn(Scope) -> String) -> String {
        let mut groups: BTreeMap<&str, Vec<&ObjectRef>> = BTreeMap::new();
        for workload in workloads {
            let namespace = if self.has_namespace_filter { workload.namespace.as_str() } else { "" };
            groups.entry(namespace).or_default().push(workload);
        }
        let commands: Vec<String> = groups.values().map(|group| format(Scope::covering(group))).collect();
        commands.join("; ")
    }

    pub(super) fn format_live_audit_command(&self, workload: &ObjectRef) -> String {
        if self.is_live || self.format_audit_input_options(&[workload]) != self.source_options {
            return self.format_audit_command(workload);
        }
        self.printer.format(&Command::AuditLive(Scope::of(workload)))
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
            self.printer.format_kubectl("logs", &pod),
            quote_for_shell(incident.container.as_ref()?)
        ))
    }
}
