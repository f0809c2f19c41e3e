//! `plimsoll audit`: what is wrong with the Redis that a cluster runs already, and what enforcing policies would do to it.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::process::ExitCode;

use clap::Args;
use jiff::Timestamp;
use kube::core::SelectorExt as _;

use super::args::cluster::ClusterArgs;
use super::args::cluster_settings::ClusterSettingsArgs;
use super::args::diagnostics::print_diagnostics;
use super::args::live::{LiveObjects, LiveScope, add_policies_of, note_lowering, policy_objects};
use super::args::outputs::OutputArgs;
use super::args::policies::PolicyArgs;
use super::args::ruleset_notes::note_newer_ruleset;
use super::args::running::RunningArgs;
use super::args::threshold::ThresholdArgs;
use super::args::workload::WorkloadName;
use super::audit_batches::{Audited, BatchInputs};
use super::failure::Failure;
use super::forecast::list_namespace_modes;
use super::installed::note_idle_labels;
use super::judged::{report_server, to_checked};
use super::progress::{self, Progress};
use super::repairs::try_fixes;
use super::watch::{WatchArgs, Watched};
use crate::audit::{Pods, Shard, find_saved_installed, measure_saved_nodes, parse_selector};
use crate::engine;
use crate::kubernetes::{Kind, ObjectRef, printable, shell_word};
use crate::manifests::{Batch, ManifestSet, ManifestWorkload, Unseen, name_unjudged};
use crate::policy::{Installed, Mode, Policies, Reach};
use crate::report::{CheckedFinding, Commands, RunReport};
use crate::rules;

/// The arguments.
#[derive(Debug, Args)]
pub(crate) struct Audit {
    // First, since clap takes each argument out of the matches as it reads it.
    #[command(flatten)]
    settings: ClusterSettingsArgs,
    /// Audit only these workloads, such as `sts/cache` or `cache`.
    #[arg(value_name = "[KIND/]NAME", conflicts_with = "watch")]
    names: Vec<String>,
    /// Report only the findings of this rule, and the workloads that have them; may be repeated.
    #[arg(long, value_name = "RULE", value_delimiter = ',', value_parser = parse_rule, conflicts_with = "watch")]
    rule: Vec<String>,
    /// The namespace to audit; without one that of the context.
    #[arg(short, long, value_name = "NAMESPACE")]
    namespace: Option<String>,
    /// Audit all namespaces.
    #[arg(short = 'A', long)]
    all_namespaces: bool,
    /// Audit only workloads with these labels, such as app=redis,tier!=test.
    #[arg(short = 'l', long, value_name = "LABELS", default_value = "", hide_default_value = true)]
    selector: String,
    /// Read saved lists instead of a cluster: files and folders of `kubectl get -A -o yaml` or `kubectl cluster-info dump`.
    #[arg(long, value_name = "PATH", num_args = 1..)]
    from_dump: Vec<PathBuf>,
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
    /// Reads, judges, prints, and says by the exit code how bad it is.
    pub(crate) fn run(&self) -> Result<ExitCode, Failure> {
        let outputs = self.outputs.resolve()?;
        self.running.addresses()?;
        let names = self.parse_names()?;
        if self.watch.watch {
            return self.keep_watching(self.policies.load()?);
        }
        let policies = self.settings.load(&self.policies)?;
        let _progress = Progress::start();
        let LiveObjects { mut set, unread, is_whole, nodes, namespace, pods, installed, session } =
            self.read_objects()?;
        let installed = installed.as_ref();
        let policies = policies.beside(installed);
        let policies = if self.policies.are_files() { policies } else { add_policies_of(&set, &policies) };
        let policies = policies.with_namespaces(set.namespaces());
        let reach = Reach::read(set.of_kind(Kind::MUTATING_WEBHOOKS.name));
        let enforced = self.policies_to_forecast(&policies, installed, &set)?;
        if !self.policies.are_files() {
            note_lowering(&set, &enforced.defaults());
        }
        note_idle_labels(&enforced, &reach, installed, |name| self.covers(name, namespace.as_deref()));
        let lists_modes = is_whole && self.reads_whole_namespaces() && (installed.is_some() || self.all_namespaces);
        let is_same = enforced.defaults() == policies.defaults() && Mode::from(self.policies.mode()) == Mode::Enforce;
        let judges_again = lists_modes && !is_same;
        let now = if self.from_dump.is_empty() { Some(Timestamp::now()) } else { pods.last_change() };
        let inputs = BatchInputs {
            policies: &policies,
            enforced: &enforced,
            judges_again,
            reach: &reach,
            nodes,
            pods,
            session,
            now,
        };
        let Audited { mut report, histories, denied, alone, .. } =
            self.judge(&mut set, &inputs, &names, namespace.as_ref())?;
        drop(inputs);
        // Under settings that are only guessed, every plan would seem to be lost.
        if installed.is_none() && !self.settings.given.contains("write_to") && !self.policies.are_files() {
            report.side_effects.clear();
        }

        let unread_redis = set.unread_redis;
        drop(set); // A report says all, and there may be thousands of workloads.

        report.workloads.extend(alone.into_iter().map(|server| report_server(server, &policies)));
        // A shard knows only what its own namespaces add.
        report.nodes = nodes.filter(|_| self.shard.is_none() && names.is_empty());
        report.cluster = if self.reads_cluster() { self.cluster.name() } else { None };
        report.add_unread(&unread, unread_redis);
        report.namespace = namespace;
        self.add_exceptions(&mut report, &policies);
        report.find_excluded(&policies, &reach);
        report.lower_excluded_actions();
        if lists_modes {
            report.namespace_modes = list_namespace_modes(&enforced, installed, &report, denied);
        }
        report.triage(histories, self.rule.clone(), &self.repeat_options());
        self.check_fixes(&mut report)?;
        outputs.write_findings(&report, self.threshold.gate())?;
        note_newer_ruleset(policies.newest_ruleset());
        Ok(ExitCode::from(self.threshold.code(&report, is_whole)))
    }

    /// Judges the workloads that were asked for. `read` is the only namespace that was read from a cluster.
    fn judge(
        &self,
        set: &mut ManifestSet,
        inputs: &BatchInputs,
        names: &[Name],
        read: Option<&String>,
    ) -> Result<Audited, Failure> {
        progress::stage("Checking workloads");
        // Names and addresses are sought among all workloads.
        let needs_all = !names.is_empty() || self.running.is_wanted();
        let batches = if needs_all { vec![set.as_one_batch()] } else { set.split_into_batches(inputs.policies) };
        let mut audited = Audited::default();
        for batch in &batches {
            let mut workloads = self.select_workloads(set, batch, inputs.policies)?;
            keep_named(&mut workloads, names, read.or(self.namespace.as_ref()))?;
            audited.add_histories(inputs, set, &workloads);
            if self.running.is_wanted() {
                progress::stage("Querying servers");
                let cluster = if self.from_dump.is_empty() { Some(&self.cluster) } else { None };
                audited.alone = self.running.ask(cluster, &mut workloads)?;
                progress::stage("Checking workloads");
            }
            audited.add_findings(inputs, set, workloads);
            set.forget_trees();
        }
        if batches.len() > 1 {
            audited.restore_order(set);
        }
        audited.print_notes();
        audited.count_objects(set, inputs.policies);
        Ok(audited)
    }

    /// Notes which fixes restart Pods and, if asked, which ones the API server refuses.
    fn check_fixes(&self, report: &mut RunReport) -> Result<(), Failure> {
        if self.server_dry_run {
            progress::stage("Trying fixes in a dry run");
            try_fixes(&self.cluster, report)?;
        }
        report.find_restarts();
        Ok(())
    }

    /// Returns the policies under `enforce`, over the installed settings. Each option that is given replaces its setting.
    fn policies_to_forecast(
        &self,
        own: &Policies,
        installed: Option<&Installed>,
        set: &ManifestSet,
    ) -> Result<Policies, Failure> {
        let mut defaults = match installed {
            Some(installed) if !self.policies.are_files() => self.policies.over(installed.defaults.clone()),
            _ => return Ok(own.clone().capped(Mode::Enforce)),
        };
        if self.settings.given.contains("profile") {
            defaults.profile = own.defaults().profile;
        }
        let profile = Policies::of_defaults(&defaults).map_err(|error| Failure::Run(error.to_string()))?;
        let (policies, _refused) = profile.of_objects(policy_objects(set));
        Ok(policies.with_namespaces(set.namespaces()).at(Timestamp::now()))
    }

    /// Returns true if a namespace is audited. `read` is the only one that was read from a cluster.
    fn covers(&self, namespace: &str, read: Option<&str>) -> bool {
        let is_chosen = self.all_namespaces || read.or(self.namespace.as_deref()).is_none_or(|name| name == namespace);
        is_chosen && self.shard.is_none_or(|shard| shard.holds(namespace))
    }

    fn reads_whole_namespaces(&self) -> bool {
        self.names.is_empty() && self.selector.is_empty() && self.rule.is_empty()
    }

    fn parse_names(&self) -> Result<Vec<Name<'_>>, Failure> {
        // `--from-dump` takes all the words that follow it.
        for path in self.from_dump.iter().skip(1).filter(|path| !path.exists()) {
            let word = path.to_string_lossy();
            if path.extension().is_none() && WorkloadName::parse(&word).is_ok() {
                return Err(Failure::Usage(format!("{word} is no file; name a workload before --from-dump")));
            }
        }
        self.names.iter().map(|name| Name::parse(name)).collect()
    }

    fn keep_watching(&self, policies: Policies) -> Result<ExitCode, Failure> {
        let watched = Watched {
            namespace: self.namespace.clone(),
            all_namespaces: self.all_namespaces,
            policies,
            follows_cluster: !self.policies.are_files(),
            live: self.running.for_watch()?,
        };
        self.watch.run(&self.cluster, watched)
    }

    /// Adds the findings on exceptions, for the workloads that this audit covers.
    fn add_exceptions(&self, report: &mut RunReport, policies: &Policies) {
        report.exceptions = check_exceptions(policies, report);
        report.exceptions.retain(|found| self.is_in_shard(&found.finding().workload));
        if !self.names.is_empty() {
            let named: BTreeSet<&ObjectRef> = report.workloads.iter().map(|one| &one.workload.object).collect();
            report.exceptions.retain(|found| named.contains(&found.finding().workload));
        }
    }

    /// Returns the options that suggested commands need to see what this audit saw.
    fn repeat_options(&self) -> Commands {
        let paths: Vec<String> = self.from_dump.iter().map(|path| shell_word(&path.display().to_string())).collect();
        let source = match paths.as_slice() {
            [] if self.running.forwards() => " --live".to_owned(),
            [] => String::new(),
            paths => format!(" --from-dump {}", paths.join(" ")),
        };
        Commands { cluster: self.cluster.repeat(), source, policies: self.policies.repeat_given(&self.settings.given) }
    }

    /// The workloads that were asked for. All are read first: Sentinels of one namespace may watch the servers of another.
    fn select_workloads<'a>(
        &self,
        set: &'a ManifestSet,
        batch: &Batch,
        policies: &Policies,
    ) -> Result<Vec<ManifestWorkload<'a>>, Failure> {
        let mut workloads = set.workloads_of(batch, policies);
        if let Some(namespace) = self.namespace.as_ref().filter(|_| !self.all_namespaces) {
            workloads.retain(|workload| workload.workload.object.namespace == *namespace);
        }
        if !self.from_dump.is_empty() {
            let selector = parse_selector(&self.selector).map_err(|error| Failure::Usage(error.to_string()))?;
            workloads.retain(|workload| selector.matches(&workload.labels()));
        }
        workloads.retain(|workload| self.is_in_shard(&workload.workload.object));
        Ok(workloads)
    }

    fn is_in_shard(&self, workload: &ObjectRef) -> bool {
        self.shard.is_none_or(|shard| shard.holds(&workload.namespace))
    }

    /// Returns false for a dump, and if only standalone servers are queried and no objects are selected.
    fn reads_cluster(&self) -> bool {
        let names_objects =
            self.all_namespaces || self.namespace.is_some() || !self.selector.is_empty() || !self.names.is_empty();
        self.from_dump.is_empty() && (names_objects || !self.running.are_standalone())
    }

    fn read_objects(&self) -> Result<LiveObjects, Failure> {
        match &self.from_dump {
            dump if !dump.is_empty() => Ok(self.read_dump()),
            _ if !self.reads_cluster() => {
                let set = ManifestSet::of_cluster(Vec::new(), 0, Unseen::default());
                Ok(LiveObjects {
                    set,
                    unread: Vec::new(),
                    is_whole: true,
                    nodes: None,
                    namespace: None,
                    pods: Pods::default(),
                    installed: None,
                    session: None,
                })
            }
            _ => self.read_cluster(),
        }
    }

    fn read_cluster(&self) -> Result<LiveObjects, Failure> {
        let scope = LiveScope {
            namespace: self.namespace.clone(),
            all_namespaces: self.all_namespaces,
            selector: self.selector.clone(),
        };
        let objects = LiveObjects::read(&self.cluster, scope)?;
        print_diagnostics(&name_unjudged(&objects.set.unjudged));
        Ok(objects)
    }

    fn read_dump(&self) -> LiveObjects {
        progress::stage("Reading the dump");
        let set = ManifestSet::read(&self.from_dump, None).into_saved();
        print_diagnostics(&name_unjudged(&set.unjudged));
        print_diagnostics(&set.notes);
        print_diagnostics(&set.diagnostics);
        // Only who saved them knows whether these are all Pods, and says so by -A.
        let nodes = if self.all_namespaces && self.selector.is_empty() { measure_saved_nodes(&set) } else { None };
        let pods = Pods::of_saved(&set);
        let installed = find_saved_installed(&set);
        LiveObjects {
            unread: set.diagnostics.clone(),
            is_whole: !set.absent,
            nodes,
            namespace: None,
            pods,
            installed,
            session: None,
            set,
        }
    }
}

/// A workload as the command line names it.
struct Name<'a> {
    text: &'a str,
    /// `None` for a name without a kind.
    with_kind: Option<WorkloadName>,
}

impl<'a> Name<'a> {
    fn parse(text: &'a str) -> Result<Self, Failure> {
        Ok(Self { text, with_kind: text.contains('/').then(|| WorkloadName::parse(text)).transpose()? })
    }

    /// A component of an operator's resource has the resource's name and its own.
    fn matches(&self, workload: &ManifestWorkload) -> bool {
        let mut objects = [workload.name(), &workload.workload.object].into_iter();
        objects.any(|object| self.with_kind.as_ref().map_or(object.name == self.text, |name| name.matches(object)))
    }
}

/// Keeps the workloads of these names, if any are given. A name without a workload is an error, not a clean audit.
fn keep_named(
    workloads: &mut Vec<ManifestWorkload>,
    names: &[Name],
    namespace: Option<&String>,
) -> Result<(), Failure> {
    if let Some(name) = names.iter().find(|name| !workloads.iter().any(|workload| name.matches(workload))) {
        let place = namespace.map_or(String::new(), |name| format!(" in namespace {name}; `-A` looks in all"));
        return Err(Failure::Usage(printable(&format!("there is no Redis workload {}{place}", name.text))));
    }
    if !names.is_empty() {
        // The components of a resource are judged together.
        let named = workloads.iter().filter(|workload| names.iter().any(|name| name.matches(workload)));
        let named: BTreeSet<ObjectRef> = named.map(|workload| workload.name().clone()).collect();
        workloads.retain(|workload| named.contains(workload.name()));
    }
    Ok(())
}

fn parse_rule(text: &str) -> Result<String, String> {
    if text.starts_with("custom/") || rules::entry(text).is_some() {
        return Ok(rules::resolve_alias(text).to_owned());
    }
    Err("there is no such rule; `plimsoll rules` lists them, and those of a policy begin with `custom/`".to_owned())
}

/// What has become of the exceptions.
fn check_exceptions(policies: &Policies, report: &RunReport) -> Vec<CheckedFinding> {
    let workloads = report.workloads.iter().map(|reported| &reported.workload.object);
    let judged = engine::exception_findings(policies, workloads, report.all().map(|found| &found.weighed.judged));
    to_checked(judged)
}
