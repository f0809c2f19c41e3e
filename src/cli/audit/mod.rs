//! `plimsoll audit`: reports the findings of the Redis workloads in a cluster, and what enforcing the policies would
//! change.

mod selection;

use std::path::PathBuf;
use std::process::ExitCode;

use clap::Args;
use jiff::Timestamp;

use self::selection::{AuditSelection, AuditedWorkloadName};
use super::args::cluster::{ClusterArgs, block_on};
use super::args::cluster_settings::{ClusterSettingsArgs, LocalPolicies};
use super::args::diagnostics::{print_diagnostics, print_note};
use super::args::live::{
    ClusterObjectsRead, ClusterWorkloadScope, list_policy_and_exception_objects, warn_if_policies_weaken_defaults,
};
use super::args::manifests::print_unrelated_notes;
use super::args::outputs::OutputArgs;
use super::args::policies::PolicyArgs;
use super::args::running::RunningArgs;
use super::args::threshold::ThresholdArgs;
use super::args::workload::WorkloadName;
use super::failure::CliError;
use super::installed::warn_of_ineffective_mode_labels;
use super::progress::{self, ProgressGuard};
use super::watch::{ContinuousAuditConfig, WatchArgs};
use crate::audit::{
    AuditRun, RedisPodIndex, Shard, SuggestedCommandBuilder, add_next_steps, dry_run_fixes,
    find_webhook_settings_in_dump, measure_node_memory_in_dump,
};
use crate::command::Printer;
use crate::kubernetes::{Kind, quote_for_shell};
use crate::manifests::{ManifestSet, UnseenClusterObjects, describe_unjudged_objects};
use crate::policy::{InstalledWebhookSettings, Mode, Policies, ShownAdvice, WebhookNamespaceSelectors};
use crate::report::RunReport;
use crate::rules;

/// The arguments.
#[derive(Debug, Args)]
pub(crate) struct Audit {
    // This field must come first, because clap removes each argument from the matches as it reads it.
    #[command(flatten)]
    settings: ClusterSettingsArgs,
    /// Audit only these workloads, such as `sts/cache` or `cache`.
    #[arg(value_name = "[KIND/]NAME", conflicts_with = "watch")]
    names: Vec<String>,
    /// Report only the findings of this rule, and the workloads that have them; may be repeated.
    #[arg(long, value_name = "RULE", value_delimiter = ',', value_parser = parse_rule_id, conflicts_with = "watch")]
    rule: Vec<String>,
    /// The namespace to audit; without one that of the context. May be repeated.
    #[arg(short, long, value_name = "NAMESPACE", value_delimiter = ',')]
    namespace: Vec<String>,
    /// Audit all namespaces.
    #[arg(short = 'A', long)]
    all_namespaces: bool,
    /// Audit only workloads with these labels, such as app=redis,tier!=test.
    #[arg(short = 'l', long, value_name = "LABELS", default_value = "", hide_default_value = true)]
    selector: String,
    /// Read saved lists instead of a cluster: files and folders of `kubectl get -A -o yaml` or `kubectl cluster-info dump`.
    #[arg(long, value_name = "PATH", num_args = 1..)]
    from_dump: Vec<PathBuf>,
    /// Look for the cause in the end of each failing container's log. No text of a log is printed.
    #[arg(long, conflicts_with_all = ["from_dump", "watch"])]
    logs: bool,
    /// Ask the API server what it says to each fix: immutable fields, policies, other webhooks. Nothing is stored, but
    /// the `patch` permission is required.
    #[arg(long, conflicts_with_all = ["from_dump", "watch"])]
    server_dry_run: bool,
    /// Audit one part of the namespaces, such as 0/8: each is in one of the eight. For the
    /// Pods of an Indexed Job, by the index of each.
    #[arg(long, value_name = "INDEX/COUNT", conflicts_with_all = ["namespace", "watch"])]
    shard: Option<Shard>,
    #[command(flatten)]
    policies: PolicyArgs,
    #[command(flatten)]
    outputs: OutputArgs,
    #[command(flatten)]
    threshold: ThresholdArgs,
    #[command(flatten)]
    running: RunningArgs,
    #[command(flatten)]
    watch: WatchArgs,
    #[command(flatten)]
    cluster: ClusterArgs,
}

impl Audit {
    /// Audits the workloads, prints the report, and returns the exit code for its findings.
    pub(crate) fn run(&self) -> Result<ExitCode, CliError> {
        let outputs = self.outputs.validate_into_outputs()?;
        self.running.parse_server_addresses()?;
        let names = self.parse_workload_names()?;
        if self.watch.watch {
            return self.run_continuous_audit(self.policies.load_policies()?);
        }
        let policies = self.settings.load_local_policies(&self.policies)?;
        let _progress = ProgressGuard::start();
        let objects = self.read_objects()?;
        print_unrelated_notes([&objects.set], "audit", outputs.shows_all);
        let is_whole = objects.is_complete;
        let hides_minor_findings = outputs.writes_only_text_without_minor_findings(self.threshold.failure_threshold())
            && self.rule.is_empty()
            && !self.server_dry_run;
        let fleet_advice = if hides_minor_findings { ShownAdvice::Urgent } else { ShownAdvice::All };
        let mut report = self.build_report(objects, policies, names, fleet_advice)?;
        if self.server_dry_run {
            progress::start_stage("Trying fixes in a dry run");
            block_on(async {
                dry_run_fixes(&self.cluster.connect().await?.reader, &mut report).await;
                Ok(())
            })?;
        }
        self.threshold.store_threshold_in_report(&mut report);
        outputs.write_findings(&report, self.threshold.failure_threshold())?;
        if self.threshold.gate.fails_on_outage()
            && let Some(unknown) = report.describe_unjudged_server_sets()
        {
            print_note(format!("{unknown}, so --fail-on outage can't rule out an outage"));
        }
        Ok(ExitCode::from(self.threshold.exit_code_for_report(&report, is_whole)))
    }

    /// Runs the audit that the arguments describe.
    fn build_report(
        &self,
        objects: ClusterObjectsRead,
        policies: LocalPolicies,
        names: Vec<AuditedWorkloadName>,
        fleet_advice: ShownAdvice,
    ) -> Result<RunReport, CliError> {
        let ClusterObjectsRead { set, unread, is_complete: is_whole, nodes, namespace, pods, installed, session } =
            objects;
        let installed = installed.as_ref();
        let (policies, mut settings) = policies.merge_with_cluster_settings(installed, &set);
        let reach =
            WebhookNamespaceSelectors::from_webhook_configurations(set.objects_of_kind(Kind::MUTATING_WEBHOOKS.name));
        let enforced = self.policies_for_enforce_mode_forecast(&policies, installed, &set)?;
        if !self.policies.has_policy_files() {
            warn_if_policies_weaken_defaults(&set, &enforced.installation_defaults());
        }
        warn_of_ineffective_mode_labels(&enforced, &reach, installed, |name| {
            self.audits_namespace(name, namespace.as_deref())
        });
        let lists_modes =
            is_whole && self.has_no_workload_or_rule_filter() && (installed.is_some() || self.all_namespaces);
        let now =
            if self.from_dump.is_empty() { Some(Timestamp::now()) } else { pods.latest_container_start_or_exit() };
        let run = AuditRun {
            policies: &policies,
            forecast_policies: &enforced,
            installed,
            lists_namespace_modes: lists_modes,
            is_one_batch: !names.is_empty() || self.running.should_query_servers(),
            reads_logs: self.logs,
            advice_for_large_batches: fleet_advice,
            reach: &reach,
            nodes,
            pods,
            session,
            now,
        };
        let selection = self.build_selection(names, namespace.as_ref());
        let unread_redis = set.unread_redis_count;
        progress::start_stage("Checking workloads");
        let (mut report, histories) = run.run_and_build_report(set, &selection)?;
        selection.remove_unselected_from_report(&mut report);
        selection.print_hint_if_selector_matches_namespaces(&policies);
        // With a single namespace no note is needed, because the summary names that namespace.
        if namespace.is_none() {
            selection.warn_of_unknown_namespaces(&policies, &report);
        }
        // Without the webhook's real `writeTo` setting, every plan annotation would wrongly seem to be lost.
        if installed.is_none() && !self.settings.given.contains("write_to") && !self.policies.has_policy_files() {
            report.side_effects.clear();
        }
        report.cluster = if self.reads_cluster() { self.cluster.cluster_name() } else { None };
        report.selection = self.describe_selection(namespace.as_deref());
        report.has_named_workloads = !self.names.is_empty();
        report.namespace = namespace;
        let (used, forecast) = (policies.installation_defaults(), enforced.installation_defaults());
        if used.profile != forecast.profile || used.ruleset_in_force() != forecast.ruleset_in_force() {
            settings.forecast_options = Some(forecast.format_as_cli_flags());
        }
        report.settings = settings;
        report.add_unreadable_inputs(&unread, unread_redis);
        report.sort_by_risk(histories, self.rule.clone());
        add_next_steps(&mut report, &self.options_for_suggested_commands());
        Ok(report)
    }

    /// Describes the options that narrow the audit. `only_namespace`, the single namespace read from a cluster, is not
    /// mentioned.
    fn describe_selection(&self, only_namespace: Option<&str>) -> Vec<String> {
        let namespaces: &[String] = if only_namespace.is_some() { &[] } else { self.named_namespaces() };
        let noun = if namespaces.len() == 1 { "namespace" } else { "namespaces" };
        let mut conditions = Vec::new();
        for (label, names) in
            [(noun, namespaces), ("workloads named", &self.names[..]), ("the findings of", &self.rule[..])]
        {
            let mut names = names.to_vec();
            names.sort();
            if !names.is_empty() {
                conditions.push(format!("{label} {}", names.join(", ")));
            }
        }
        if !self.selector.is_empty() {
            conditions.push(format!("workloads labelled {}", self.selector));
        }
        if self.shard.is_some() {
            conditions.push("one shard".to_owned());
        }
        conditions
    }

    /// Builds the selection of workloads to audit. `only_namespace` is set if a single namespace was read from a
    /// cluster.
    fn build_selection<'a>(
        &'a self,
        names: Vec<AuditedWorkloadName<'a>>,
        only_namespace: Option<&'a String>,
    ) -> AuditSelection<'a> {
        AuditSelection {
            names,
            namespaces: self.named_namespaces(),
            searched: only_namespace.map_or(self.named_namespaces(), std::slice::from_ref),
            selector: &self.selector,
            shard: self.shard,
            running: &self.running,
            cluster: if self.from_dump.is_empty() { Some(&self.cluster) } else { None },
        }
    }

    /// Returns the namespaces of `-n`, unless `-A` overrides them.
    fn named_namespaces(&self) -> &[String] {
        if self.all_namespaces { &[] } else { &self.namespace }
    }

    /// Returns the policies that the webhook would apply in `enforce` mode. They use the installed settings, except
    /// those that a flag overrides.
    fn policies_for_enforce_mode_forecast(
        &self,
        audit_policies: &Policies,
        installed: Option<&InstalledWebhookSettings>,
        set: &ManifestSet,
    ) -> Result<Policies, CliError> {
        let mut defaults = match installed {
            Some(installed) if !self.policies.has_policy_files() => {
                self.policies.override_defaults(installed.defaults.clone())
            }
            _ => return Ok(audit_policies.clone().capped(Mode::Enforce)),
        };
        if self.settings.given.contains("profile") {
            defaults.profile = audit_policies.installation_defaults().profile;
        }
        let profile =
            Policies::from_installation_defaults(&defaults).map_err(|error| CliError::Run(error.to_string()))?;
        let (policies, _refused) = profile.of_objects(list_policy_and_exception_objects(set));
        Ok(policies.with_namespaces(set.labels_by_namespace()).at(Timestamp::now()))
    }

    /// Returns true if `namespace` is audited. `only_namespace` is set if a single namespace was read from a cluster.
    fn audits_namespace(&self, namespace: &str, only_namespace: Option<&str>) -> bool {
        let named = self.named_namespaces();
        let is_chosen = match only_namespace {
            Some(only_namespace) => only_namespace == namespace,
            None => named.is_empty() || named.iter().any(|name| name == namespace),
        };
        is_chosen && self.shard.is_none_or(|shard| shard.contains_namespace(namespace))
    }

    fn has_no_workload_or_rule_filter(&self) -> bool {
        self.names.is_empty() && self.selector.is_empty() && self.rule.is_empty()
    }

    fn parse_workload_names(&self) -> Result<Vec<AuditedWorkloadName<'_>>, CliError> {
        // `--from-dump` consumes all following arguments, so a workload's name after it is mistaken for a path.
        for path in self.from_dump.iter().skip(1).filter(|path| !path.exists()) {
            let argument = path.to_string_lossy();
            if path.extension().is_none() && WorkloadName::parse(&argument).is_ok() {
                return Err(CliError::Usage(format!("{argument} is no file; name a workload before --from-dump")));
            }
        }
        self.names.iter().map(|name| AuditedWorkloadName::parse(name)).collect()
    }

    fn run_continuous_audit(&self, policies: Policies) -> Result<ExitCode, CliError> {
        if self.named_namespaces().len() > 1 {
            return Err(CliError::Usage("--watch takes one namespace, or -A for all".to_owned()));
        }
        let watched = ContinuousAuditConfig {
            namespace: self.namespace.first().cloned(),
            all_namespaces: self.all_namespaces,
            policies,
            follows_cluster: !self.policies.has_policy_files(),
            live: self.running.query_settings_for_watch()?,
        };
        self.watch.run(&self.cluster, watched)
    }

    /// Returns the options that suggested commands need to read the same cluster or dump with the same policies.
    fn options_for_suggested_commands(&self) -> SuggestedCommandBuilder {
        let paths: Vec<String> =
            self.from_dump.iter().map(|path| quote_for_shell(&path.display().to_string())).collect();
        let running = self.running.login_options_for_suggested_commands();
        let source = match paths.as_slice() {
            [] if self.running.uses_port_forwards() => format!(" --live{}", running.printer.login),
            [] => String::new(),
            paths => format!(" --from-dump {}", paths.join(" ")),
        };
        SuggestedCommandBuilder {
            printer: Printer {
                cluster: self.cluster.format_as_cli_options(),
                policies: self.policies.format_as_cli_options_with_file_overrides(&self.settings.given),
                ..running.printer
            },
            source_options: source,
            is_live: self.running.uses_port_forwards(),
            names_workloads: !self.names.is_empty(),
            has_namespace_filter: !self.named_namespaces().is_empty(),
            should_suggest_logs: !self.logs && self.from_dump.is_empty(),
            ..running
        }
    }

    /// Returns false for `--from-dump`, and if only addresses without a workload are queried and no objects are
    /// selected.
    fn reads_cluster(&self) -> bool {
        let names_objects =
            self.all_namespaces || !self.namespace.is_empty() || !self.selector.is_empty() || !self.names.is_empty();
        self.from_dump.is_empty() && (names_objects || !self.running.queries_only_addresses_without_workload())
    }

    fn read_objects(&self) -> Result<ClusterObjectsRead, CliError> {
        match &self.from_dump {
            dump if !dump.is_empty() => Ok(self.read_dump()),
            _ if !self.reads_cluster() => {
                let set = ManifestSet::from_cluster_objects(Vec::new(), 0, UnseenClusterObjects::default());
                Ok(ClusterObjectsRead {
                    set,
                    unread: Vec::new(),
                    is_complete: true,
                    nodes: None,
                    namespace: None,
                    pods: RedisPodIndex::default(),
                    installed: None,
                    session: None,
                })
            }
            _ => self.read_cluster(),
        }
    }

    fn read_cluster(&self) -> Result<ClusterObjectsRead, CliError> {
        let scope = ClusterWorkloadScope {
            namespaces: self.namespace.clone(),
            all_namespaces: self.all_namespaces,
            selector: self.selector.clone(),
        };
        let objects = ClusterObjectsRead::read_from_cluster(&self.cluster, scope)?;
        print_diagnostics(&describe_unjudged_objects(&objects.set.unjudged));
        Ok(objects)
    }

    fn read_dump(&self) -> ClusterObjectsRead {
        progress::start_stage("Reading the dump");
        let set = ManifestSet::read_paths(&self.from_dump, None).treat_absent_kinds_as_unknown();
        print_diagnostics(&describe_unjudged_objects(&set.unjudged));
        print_diagnostics(&set.notes);
        print_diagnostics(&set.diagnostics);
        // Node memory needs all Pods. Only the user knows whether the dump has them all, and confirms that with `-A`.
        let nodes =
            if self.all_namespaces && self.selector.is_empty() { measure_node_memory_in_dump(&set) } else { None };
        let pods = RedisPodIndex::from_cluster_dump(&set);
        let installed = find_webhook_settings_in_dump(&set);
        ClusterObjectsRead {
            unread: set.diagnostics.clone(),
            is_complete: !set.has_missing_path,
            nodes,
            namespace: None,
            pods,
            installed,
            session: None,
            set,
        }
    }
}

fn parse_rule_id(text: &str) -> Result<String, String> {
    if text.starts_with("custom/") || rules::entry(text).is_some() || rules::DELETED.contains(&text) {
        return Ok(rules::resolve_rule_alias(text).to_owned());
    }
    Err("there is no such rule; `plimsoll rules` lists them, and those of a policy begin with `custom/`".to_owned())
}
