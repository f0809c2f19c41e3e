//! `plimsoll adopt`: plans a maxmemory for running servers and applies it. No other command writes to running servers.

use std::collections::BTreeSet;
use std::io::{self, IsTerminal as _, Write as _};
use std::process::ExitCode;

use clap::Args;

use super::args::cluster::{ClusterArgs, block_on};
use super::args::cluster_settings::ClusterSettingsArgs;
use super::args::live::{ClusterObjectsRead, ClusterWorkloadScope};
use super::args::policies::PolicyArgs;
use super::args::running::{AccessArgs, print_recipients_of_variable};
use super::args::workload::WorkloadName;
use super::failure::CliError;
use super::output::{print_report, print_to_stdout, stderr, styled_stderr};
use super::progress::{self, ProgressGuard};
use crate::adopt::{AdoptCommand, AdoptionPlan, ApplyTiming, PlanOptions};
use crate::cluster::{ClusterReader, ReadError};
use crate::command::{Printer, Scope};
use crate::impact::NamespaceMode;
use crate::kubernetes::{Kind, to_printable_line};
use crate::live::{ConnectionSettings, ServerCredentials, ServerQuerier, ServerSurvey};
use crate::manifests::ManifestWorkload;
use crate::policy::{MemorySize, Mode, WebhookNamespaceSelectors};
use crate::report::{Format, Page};

/// The arguments.
#[derive(Debug, Args)]
#[expect(clippy::struct_excessive_bools, reason = "the fields are flags")]
pub(crate) struct Adopt {
    #[command(flatten)]
    settings: ClusterSettingsArgs,
    /// One workload, such as `sts/cache`; without it all of the namespace.
    #[arg(value_name = "KIND/NAME", conflicts_with = "all_namespaces")]
    target: Option<String>,
    /// The namespace; without one that of the context.
    #[arg(short, long, value_name = "NAMESPACE", conflicts_with = "all_namespaces")]
    namespace: Option<String>,
    /// All namespaces.
    #[arg(short = 'A', long)]
    all_namespaces: bool,
    /// Only workloads with these labels, such as app=redis,tier!=test.
    #[arg(short = 'l', long, value_name = "LABELS", default_value = "", hide_default_value = true)]
    selector: String,
    /// Mark the workloads whose data fits, so that their next rollout gives them a maxmemory. It restarts nothing.
    ///
    /// For a server that has a maxmemory, it records the peak, so that the webhook admits a lower limit which holds that.
    #[arg(long)]
    apply: bool,
    /// With --apply, also set maxmemory on the running servers.
    #[arg(long, requires = "apply")]
    now: bool,
    /// Also adopt servers whose eviction policy a maxmemory wakes: they delete keys when full. --yes does not imply it.
    #[arg(long)]
    allow_eviction: bool,
    /// Size the servers without a memory limit for this limit, such as 1Gi.
    ///
    /// A server gets more if its data, its request or its master needs it.
    #[arg(long, value_name = "SIZE", conflicts_with = "undo")]
    memory: Option<MemorySize>,
    /// Take back the annotations and the running values that --apply has written.
    #[arg(long)]
    undo: bool,
    /// Write without asking first.
    #[arg(short, long)]
    yes: bool,
    /// How the plan is printed.
    #[arg(short, long, value_name = "FORMAT", value_enum, default_value_t = Format::Text)]
    output: Format,
    #[command(flatten)]
    policies: PolicyArgs,
    /// Read a server's password and certificates from the Secrets that its Pod names, and use them for that Pod alone.
    /// `$REDISCLI_AUTH` is tried last, and only if you name the workload.
    #[arg(long, help_heading = "Running servers")]
    live_secrets: bool,
    #[command(flatten)]
    access: AccessArgs,
    #[command(flatten)]
    cluster: ClusterArgs,
}

impl Adopt {
    /// Makes the plan, carries it out under `--apply` or `--undo`, and prints the servers' resulting state.
    pub(crate) fn run(&self) -> Result<ExitCode, CliError> {
        let writes = self.apply || self.undo;
        if writes && !self.yes && !(io::stdin().is_terminal() && io::stderr().is_terminal()) {
            let (flag, first) =
                if self.undo { ("--undo", "") } else { ("--apply", "read the plan without --apply, then ") };
            return Err(CliError::Usage(format!(
                "{flag} asks before it writes, and there is no terminal; {first}add --yes"
            )));
        }
        let (mut access, mut credentials) = self.access.load_tls_and_credentials(self.target.is_some())?;
        if self.live_secrets {
            access.last_login = self.access.read_secrets_with(&mut credentials);
        }
        let (mut plan, is_complete) = self.make_plan_and_check_completeness(&access, &credentials)?;
        print_recipients_of_variable(&access);
        let timing = if self.now { ApplyTiming::Now } else { ApplyTiming::AtRollout };
        let change = if self.undo { plan.summarise_pending_undo() } else { plan.summarise_pending_changes(timing) };
        if self.apply && !self.undo && change.is_none() {
            print_progress("Nothing is changed: no workload is ready for it.");
        }
        if writes && let Some(change) = change {
            if self.yes {
                print_progress(&format!("{change}:"));
            } else if !show_plan_and_ask_confirmation(&mut plan, &change)
                .map_err(|error| CliError::Run(format!("can't ask: {error}")))?
            {
                return Err(CliError::Run("nothing was changed".to_owned()));
            }
            block_on(async {
                let (survey, reader) = self.connect_to_cluster(&access, &credentials).await?;
                if self.undo {
                    plan.undo_adoptions(&survey, &reader, &print_progress).await;
                    return Ok(());
                }
                let _progress = ProgressGuard::start();
                progress::start_stage("Adopting");
                plan.remeasure_and_apply_planned_changes(&survey, &reader, timing)
                    .await
                    .map_err(|error| to_pod_listing_failure(&error))
            })?;
        }
        print_report(self.output, &plan)?;
        Ok(if is_complete && !plan.has_failures() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
    }

    /// Returns the adoption plan, and true if all kinds of workloads could be listed.
    fn make_plan_and_check_completeness(
        &self,
        access: &ConnectionSettings,
        credentials: &ServerCredentials,
    ) -> Result<(AdoptionPlan, bool), CliError> {
        let name = self.target.as_deref().map(WorkloadName::parse).transpose()?;
        let policies = self.settings.load_local_policies(&self.policies)?;
        let _progress = ProgressGuard::start();
        let scope = ClusterWorkloadScope {
            namespaces: Vec::from_iter(self.namespace.clone()),
            all_namespaces: self.all_namespaces,
            selector: self.selector.clone(),
        };
        let ClusterObjectsRead { set, is_complete, namespace, installed, .. } =
            ClusterObjectsRead::read_from_cluster(&self.cluster, scope)?;
        let (policies, settings) = policies.merge_with_cluster_settings(installed.as_ref(), &set);
        if matches!(self.output, Format::Text) {
            let mut printed = Ok(());
            progress::hide_bar_while(|| {
                printed = print_to_stdout(|page| page.write_wrapped(&settings.describe_as_sentence(), 0));
            });
            printed?;
        }
        progress::start_stage("Reading workloads");
        let mut workloads = set.redis_workloads_with_image_aliases(Some(&policies));
        if let (Some(name), Some(target)) = (name, &self.target) {
            keep_named_workloads(&mut workloads, &name);
            if workloads.is_empty() {
                let namespace = namespace.unwrap_or_default();
                return Err(CliError::Usage(format!("namespace {namespace} has no Redis workload {target}")));
            }
        }
        let mut enforced: BTreeSet<String> =
            workloads.iter().map(|workload| workload.name().namespace.clone()).collect();
        let reach =
            WebhookNamespaceSelectors::from_webhook_configurations(set.objects_of_kind(Kind::MUTATING_WEBHOOKS.name));
        enforced.retain(|name| {
            reach.explain_why_webhook_skips_namespace(&policies, name).is_none()
                && NamespaceMode::find_mode(&policies, installed.as_ref(), name) == Some(Mode::Enforce)
        });
        let options = PlanOptions {
            allows_eviction: self.allow_eviction,
            memory: self.memory.map(MemorySize::bytes),
            enforced,
            command: self.format_read_only_command(namespace.as_deref()),
        };
        progress::start_stage("Querying servers");
        let plan = block_on(async {
            let (survey, reader) = self.connect_to_cluster(access, credentials).await?;
            match AdoptionPlan::query_servers_and_plan(&survey, &reader, &policies, workloads, options).await {
                Ok(plan) if self.undo => Ok(plan.into_undo_plan(&reader).await),
                planned => planned.map_err(|error| to_pod_listing_failure(&error)),
            }
        })?;
        Ok((plan, is_complete))
    }

    /// Returns an `adopt` command line for the same servers, without the flags that write or that give consent.
    fn format_read_only_command(&self, namespace: Option<&str>) -> AdoptCommand {
        let secrets = if self.live_secrets { " --live-secrets" } else { "" };
        let (target, selector) = (self.target.clone(), self.selector.clone());
        let printer = Printer {
            cluster: self.cluster.format_as_cli_options(),
            login: format!("{secrets}{}", self.access.format_as_cli_options()),
            policies: self.policies.format_as_cli_options_with_file_overrides(&self.settings.given),
        };
        AdoptCommand { scope: Scope { target, namespace: namespace.map(str::to_owned), selector }, printer }
    }

    async fn connect_to_cluster(
        &self,
        access: &ConnectionSettings,
        credentials: &ServerCredentials,
    ) -> Result<(ServerSurvey, ClusterReader), CliError> {
        let reader = self.cluster.connect().await?.reader;
        let asker = ServerQuerier { settings: access.clone(), cluster: Some(reader.clone()) };
        Ok((ServerSurvey { querier: asker, credentials: credentials.clone(), uses_port_forwards: true }, reader))
    }
}

/// The name of a component stands for its whole resource, which is adopted as one.
fn keep_named_workloads(workloads: &mut Vec<ManifestWorkload>, name: &WorkloadName) {
    let mut named = BTreeSet::new();
    for workload in &*workloads {
        if name.matches(workload.name()) || name.matches(&workload.workload.object) {
            named.insert(workload.name().clone());
        }
    }
    workloads.retain(|workload| named.contains(workload.name()));
}

/// Prints the plan on the terminal, and returns true if the user confirms the change.
fn show_plan_and_ask_confirmation(plan: &mut AdoptionPlan, question: &str) -> io::Result<bool> {
    let mut terminal = styled_stderr();
    plan.write_before_question(&mut Page::new(&mut terminal, Some(textwrap::termwidth())))?;
    write!(terminal, "\n{question}? [y/N] ")?;
    terminal.flush()?;
    let mut answer = String::new();
    io::stdin().read_line(&mut answer)?;
    Ok(["y", "yes"].contains(&answer.trim().to_lowercase().as_str()))
}

fn print_progress(line: &str) {
    let _ = writeln!(stderr(), "{}", to_printable_line(line));
}

fn to_pod_listing_failure(error: &ReadError) -> CliError {
    CliError::Run(format!("can't list Pods: {error}"))
}
