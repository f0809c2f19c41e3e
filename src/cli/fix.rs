//! `plimsoll fix`: edits the manifests to apply the fixes that `plimsoll check` reports.

use std::io::{self, BufWriter, IsTerminal as _, Write as _};
use std::process::ExitCode;

use clap::Args;

use super::args::diagnostics::print_diagnostics;
use super::args::fix_arguments::FixArguments;
use super::args::gate::GateArgs;
use super::args::manifests::{print_manifest_diagnostics, print_unrelated_notes};
use super::args::policies::PolicyArgs;
use super::args::project::{FileAccess, LoadedProject, ProjectArgs, ProjectInput};
use super::args::settings::Settings;
use super::failure::CliError;
use super::fix_names::{WantedServers, list_ambiguous_servers, resolve_names_in_project, resolve_names_in_stream};
use super::output::{print_data, print_to_stdout, styled_stderr};
use super::passwords::find_passwords;
use super::progress::{self, ProgressGuard};
use crate::fix::{
    FixCommandLine, FixRunOutcome, FixSelection, SummaryTense, find_servers_awaiting_memory_limit, fix_manifests,
    fix_project, has_server_to_bound, refuse_commands_that_write_nothing, write_redacted_diff, write_summary,
};
use crate::kubernetes::quote_for_shell;
use crate::manifests::{
    ManifestSet, MessageLevel, STDIN, add_namespaces_purposes_and_clients_to_policies, find_reason_not_to_trust_text,
    read_stdin_unless_too_large,
};
use crate::policy::MemorySize;
use crate::policy::{Policies, Ruleset};
use crate::redis::Passwords;
use crate::report::Page;
use crate::report::RunSettings;
use crate::rules::maxmemory::size::MAXMEMORY;
use crate::rules::{self, GivenMemory};
use crate::yaml;

#[derive(Debug, Args)]
#[expect(clippy::struct_excessive_bools, reason = "each is a flag")]
pub(crate) struct FixCommand {
    #[command(flatten)]
    arguments: FixArguments,
    #[command(flatten)]
    input: ProjectArgs,
    /// Print a diff and change nothing; exit with 1 if anything would change.
    #[arg(long)]
    diff: bool,
    /// Also apply Unsafe fixes, which may evict keys, move Pods or cost money.
    #[arg(long = "unsafe")]
    allows_unsafe: bool,
    /// Also apply the first suggestion of each finding that fails `check`, and list the decisions that are left.
    #[arg(long)]
    suggested: bool,

    /// Say that nothing is deployed yet, or that the printed steps are taken, so that nothing is held back.
    ///
    /// Without it, a change to files that could harm a running server is held back, with the steps that come first.
    #[arg(long)]
    new: bool,

    /// List each change with its cost, and each finding that is held back or left.
    #[arg(long)]
    details: bool,

    /// Apply only the fixes of this rule; may be repeated, or separated by commas.
    #[arg(long, value_name = "ID", value_delimiter = ',')]
    rule: Vec<String>,
    /// Apply only the fixes of this workload; may be repeated.
    ///
    /// If its manifest has no namespace, the name alone decides. If several have the name, put the file of its manifest,
    /// overlay or release in front, as in prod/redis.yaml:shop/redis.
    #[arg(long, value_name = "NAMESPACE/NAME")]
    workload: Vec<String>,
    /// If --workload fits several servers, take the one whose Pods have these labels, such as app=redis.
    #[arg(short = 'l', long, value_name = "LABELS", value_delimiter = ',', value_parser = parse_label, requires = "workload")]
    selector: Vec<(String, String)>,
    /// Give each server without a memory limit this limit, such as 512Mi, with the same request and a maxmemory.
    ///
    /// A server gets more if its own request or maxmemory needs it. In files, it also allows any request to grow up to
    /// this size. With --workload, it also raises a lower limit, and the maxmemory with it.
    #[arg(long, value_name = "SIZE", overrides_with = "memory")]
    memory: Option<MemorySize>,
    #[command(flatten)]
    policies: PolicyArgs,
}

/// The fixes that `plimsoll fix` computed for its input.
struct ComputedFixes {
    outcome: FixRunOutcome,
    /// True if an input that may contain Redis could not be read or rendered.
    has_unread: bool,
    /// True if the run was told to bound a server, and writes nothing.
    has_missed_server: bool,
    /// The passwords that a diff must hide.
    passwords: Passwords,
}

impl FixCommand {
    pub(crate) fn run(&self) -> Result<ExitCode, CliError> {
        let rules = self.resolve_selected_rule_ids()?;
        let mut settings = self.input.load_settings()?;
        let mut selection = FixSelection {
            rules,
            allows_unsafe: self.allows_unsafe,
            follows_advice: self.suggested,
            is_new: self.new,
            gate: GateArgs::threshold_from_settings_file(&settings),
            memory: self.memory.map(MemorySize::bytes),
            ..FixSelection::default()
        };
        // A folder without plimsoll.toml may be the user's home directory, so editing it needs an explicit path.
        if self.input.defaults_to_working_directory(&settings) && settings.path.is_none() && !self.diff {
            let advice = "name what to edit: `plimsoll fix .` edits this folder, and `plimsoll fix --diff` shows how";
            return Err(CliError::Usage(advice.to_owned()));
        }
        settings.excludes.skips_test_data = true;
        let mut policies = self
            .policies
            .with_defaults_from_settings(&settings)?
            .load_policies()?
            .with_ignored_rules(&settings.file.ignored);
        match selection.memory {
            Some(bytes) if !self.workload.is_empty() => {
                policies = policies.with_given_memory(GivenMemory::Resize(bytes));
                selection.resizes = true;
                if !selection.rules.is_empty() || !self.suggested {
                    selection.add_rules_of_resize();
                }
            }
            Some(bytes) => policies = policies.with_given_memory(GivenMemory::FirstLimit(bytes)),
            None => {}
        }
        let mut input = self.input.resolve_input(&settings)?;
        input.exclude_file_from_manifests(settings.file.baseline.as_ref());
        let run_settings = settings.run_settings_with_their_sources(&policies);
        let stdin = read_stdin_if_requested(&input)?;
        let ComputedFixes { mut outcome, has_unread, has_missed_server, passwords } = if let Some(bytes) = &stdin {
            if !self.diff && !self.arguments.names_current_ruleset() {
                return Err(CliError::Usage(explain_ruleset_of_stream()));
            }
            fix_stdin_manifests(bytes, &input, &settings, policies, &selection, &self.wanted_servers(), self.diff)?
        } else {
            self.compute_file_fixes(&input, &settings, policies, &FixSelection { edits_files: true, ..selection })?
        };
        let command = self.describe_command(&input);
        self.output_fixes_and_summary(&mut outcome, &command, stdin.as_deref(), &run_settings, &passwords)?;
        let has_failed =
            has_unread || has_missed_server || !outcome.refused.is_empty() || (self.diff && !outcome.files.is_empty());
        Ok(ExitCode::from(u8::from(has_failed)))
    }

    /// Returns the rule ids of `--rule`. With `--suggested` and `--memory`, a rule that sets the memory limit also
    /// selects the rules that add a maxmemory.
    fn resolve_selected_rule_ids(&self) -> Result<Vec<String>, CliError> {
        let mut ids: Vec<String> =
            self.rule.iter().map(|id| resolve_fixable_rule_id(id, self.suggested)).collect::<Result<_, _>>()?;
        let has_limit = ids.iter().filter_map(|id| rules::entry(id)).any(|entry| entry.info.with_first_limit.is_some());
        if has_limit && self.suggested && self.memory.is_some() {
            let maxmemory_rules = rules::entries().filter(|entry| entry.info.adds_directive == Some(MAXMEMORY));
            ids.extend(maxmemory_rules.map(|entry| entry.info.id.to_owned()));
        }
        Ok(ids)
    }

    /// Computes the fixes for the input's files, without writing them.
    fn compute_file_fixes(
        &self,
        input: &ProjectInput,
        settings: &Settings,
        policies: Policies,
        selection: &FixSelection,
    ) -> Result<ComputedFixes, CliError> {
        let _progress = ProgressGuard::start();
        let LoadedProject { mut project, policies, editable } = input.load(settings, policies, FileAccess::Edit)?;
        if project.plain.has_missing_path {
            return Err(CliError::Usage("nothing was fixed, since a path can't be read".to_owned()));
        }
        let mut command = self.format_command_without_workloads(input);
        if self.diff {
            command.push_str(" --diff");
        }
        let selection = &resolve_names_in_project(&project, &self.wanted_servers(), selection, &policies, &command)?;
        let ambiguous = list_ambiguous_servers(&project, &policies);
        let has_unread = project.unjudged.has_message_of_level(MessageLevel::Error)
            || project.manifest_sets().any(|set| set.unread_redis_count > 0);
        progress::start_stage("Finding fixes");
        let passwords =
            if self.diff { find_passwords(project.manifest_sets(), &policies) } else { Passwords::default() };
        let names_task = self.memory.is_some() || !self.workload.is_empty() || !self.rule.is_empty();
        let must_bound =
            names_task && project.manifest_sets().any(|set| has_server_to_bound(set, &policies, selection));
        let mut outcome = fix_project(&mut project, &editable, &policies, selection);
        outcome.ambiguous = ambiguous;
        outcome.next_runs.add_withheld_findings(&outcome.unfixed);
        refuse_commands_that_write_nothing(&mut outcome, &mut project, &editable, (&policies, selection));
        Ok(ComputedFixes { has_missed_server: must_bound && outcome.files.is_empty(), outcome, has_unread, passwords })
    }

    fn wanted_servers(&self) -> WantedServers<'_> {
        WantedServers { names: &self.workload, labels: &self.selector, is_helm_release: self.input.names_release() }
    }

    /// Formats the program, the paths, and the options that don't select what is written.
    fn format_start_of_command(&self, input: &ProjectInput) -> String {
        let mut words = vec![format!("plimsoll fix{}", self.arguments.format_for_shell(input.paths()))];
        words.extend(self.allows_unsafe.then(|| "--unsafe".to_owned()));
        // Beside a workload, the size would also raise a limit.
        if !self.workload.is_empty() {
            words.extend(self.memory.map(|size| format!("--memory {size}")));
        }
        words.join(" ")
    }

    fn format_command_without_workloads(&self, input: &ProjectInput) -> String {
        let mut words = vec![self.format_start_of_command(input)];
        if self.workload.is_empty() {
            words.extend(self.memory.map(|size| format!("--memory {size}")));
        }
        words.extend(self.suggested.then(|| "--suggested".to_owned()));
        words.extend(self.new.then(|| "--new".to_owned()));
        words.extend(self.rule.iter().map(|rule| format!("--rule {rule}")));
        words.join(" ")
    }

    fn describe_command(&self, input: &ProjectInput) -> FixCommandLine {
        let mut whole = vec![self.format_command_without_workloads(input)];
        whole.extend(self.workload.iter().map(|name| format!("--workload={}", quote_for_shell(name))));
        whole.extend(
            self.selector.iter().map(|(key, value)| format!("-l {}", quote_for_shell(&format!("{key}={value}")))),
        );
        FixCommandLine {
            whole: whole.join(" "),
            start: self.format_start_of_command(input),
            follows_advice: self.suggested,
            shows_details: self.details,
        }
    }

    /// Prints the diff or the fixed standard input, or writes the fixed files. Then prints the summary.
    fn output_fixes_and_summary(
        &self,
        outcome: &mut FixRunOutcome,
        command: &FixCommandLine,
        stdin: Option<&[u8]>,
        run_settings: &RunSettings,
        passwords: &Passwords,
    ) -> Result<(), CliError> {
        outcome.drop_servers_that_got_a_limit();
        // The summary, with the effects on running servers, is printed before the line about the settings.
        let write_all = |page: &mut Page<'_>, outcome: &FixRunOutcome, tense| {
            write_summary(page, outcome, command, tense)?;
            page.write_run_settings(run_settings)
        };
        if self.diff {
            print_to_stdout(|page| {
                outcome.files.iter().try_for_each(|file| write_redacted_diff(page, file, passwords))
            })?;
        } else if let Some(stdin) = stdin {
            print_data(outcome.files.first().map_or(stdin, |file| &file.new_bytes))?;
        } else {
            ignore_stop_signals();
            outcome.write_files();
            print_diagnostics(&outcome.refused);
            return print_to_stdout(|page| write_all(page, outcome, SummaryTense::Fixed));
        }
        print_diagnostics(&outcome.refused);
        let width = io::stderr().is_terminal().then(textwrap::termwidth);
        let mut stderr = BufWriter::new(styled_stderr());
        let tense = if self.diff { SummaryTense::WouldFix } else { SummaryTense::Fixed };
        let _ = write_all(&mut Page::new(&mut stderr, width), outcome, tense).and_then(|()| stderr.flush());
        Ok(())
    }
}

/// Lets the run end by itself, so that it leaves no half-edited chart and no temporary file.
fn ignore_stop_signals() {
    #[cfg(unix)]
    if let Ok(runtime) = tokio::runtime::Builder::new_current_thread().enable_io().build() {
        use tokio::signal::unix::{SignalKind, signal};
        let _entered = runtime.enter();
        // A handler stays in place after its listener is gone.
        for kind in [SignalKind::terminate(), SignalKind::interrupt()] {
            let _ = signal(kind);
        }
    }
}

fn parse_label(text: &str) -> Result<(String, String), &'static str> {
    let (key, value) = text.split_once('=').ok_or("it takes labels such as app=redis")?;
    Ok((key.to_owned(), value.to_owned()))
}

/// Reads standard input if the only path is `-`; `None` if the paths name files or folders.
fn read_stdin_if_requested(input: &ProjectInput) -> Result<Option<Vec<u8>>, CliError> {
    if !input.paths().iter().any(|path| path.as_os_str() == "-") {
        return Ok(None);
    }
    if input.paths().len() > 1 {
        return Err(CliError::Usage("`-` can't be combined with other paths".to_owned()));
    }
    read_stdin_unless_too_large().map(Some).map_err(|error| CliError::Run(format!("{STDIN}: {error}")))
}

/// A stream has no mark to keep the values of the last deploy. So its user must accept each ruleset by its number.
fn explain_ruleset_of_stream() -> String {
    let ruleset = Ruleset::CURRENT;
    format!(
        "`fix -` needs `--ruleset {ruleset}` on its command line, because another version may write other values, \
         and a changed value restarts a server.\n\
         If its output is deployed, first compare the new output with `helm get manifest RELEASE`, \
         and each maxmemory with the server's `used_memory`. Write a value that disappears into your own files.\n\
         For Helm, the option is `--post-renderer-args=--ruleset={ruleset}`."
    )
}

/// Computes the fixes for the manifests that were read from standard input.
fn fix_stdin_manifests(
    bytes: &[u8],
    input: &ProjectInput,
    settings: &Settings,
    policies: Policies,
    selection: &FixSelection,
    wanted: &WantedServers,
    is_diff: bool,
) -> Result<ComputedFixes, CliError> {
    let decoded = yaml::decode_file(bytes);
    if let Some(reason) = find_reason_not_to_trust_text(bytes, &decoded) {
        return Err(CliError::Run(format!("{STDIN} {reason}")));
    }
    let mut set = ManifestSet::from_text(STDIN, &decoded.text, input.options.namespace.as_deref());
    print_manifest_diagnostics(&set);
    print_unrelated_notes([&set], "check", false);
    let (policies, mistakes) = add_namespaces_purposes_and_clients_to_policies(
        policies,
        [&set],
        &settings.file.purposes,
        &input.options.boundary,
    );
    print_diagnostics(&mistakes);
    let selection = &resolve_names_in_stream(&set, wanted, selection, &policies)?;
    let waiting = find_servers_awaiting_memory_limit([&set], &policies, selection);
    let passwords = if is_diff { find_passwords([&set], &policies) } else { Passwords::default() };
    let mut outcome = fix_manifests(&mut set, &policies, selection, bytes);
    outcome.waiting = waiting;
    outcome.next_runs.add_withheld_findings(&outcome.unfixed);
    // A failure would stop each deploy that pipes its manifests through this command.
    Ok(ComputedFixes { outcome, has_unread: set.unread_redis_count > 0, has_missed_server: false, passwords })
}

/// Resolves a rule id or alias to the current id. Fails for a rule without an automatic fix, except under
/// `--suggested`.
fn resolve_fixable_rule_id(id: &str, allows_suggestions: bool) -> Result<String, CliError> {
    let fixable: Vec<&str> =
        rules::entries().filter(|entry| entry.info.stage.is_some()).map(|entry| entry.info.id).collect();
    let problem = match rules::entry(rules::resolve_rule_alias(id)) {
        Some(entry) if allows_suggestions || fixable.contains(&entry.info.id) => return Ok(entry.info.id.to_owned()),
        Some(_) => "has no automatic fix",
        None if rules::DELETED.contains(&id) => return Ok(id.to_owned()),
        None => "is not a rule",
    };
    Err(CliError::Usage(format!("--rule: `{id}` {problem}; these have one: {}", fixable.join(", "))))
}
