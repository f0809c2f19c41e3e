//! Finds the process that a container runs, behind wrappers, shells and start scripts. Branches in a script may give
//! several possible start commands.

use std::collections::BTreeSet;

use serde_json::Value;

use super::container::ContainerContext;
use super::environment::{MAX_TOTAL_BYTES, unknown_text_for_oversized_value};
use super::first_start::{VolumesAfterInit, try_replace_outcome_with_first_start_simulation};
use super::way::{FilesAtStart, StartCommand};
use crate::budget::estimate_bytes_in_memory;
use crate::kubernetes::{ObjectRef, Place, Pointer, array_at, json, text_at};
use crate::needs::Needs;
use crate::shell::{
    ANY_FILE, ContainerAtStartup, ContainerCommand, CopyOnWrite, PartialText, RunMode, ScriptOutcome, ServerStart,
    base_name, is_server_or_sentinel_program_name,
};
use crate::workload::start::filesystem::{ContainerMounts, MountedPathContent};

/// The work and memory charged to the budget for each argument, beyond its characters. It covers parsing the argument
/// into a directive.
const COST_PER_ARGUMENT: usize = 400;

/// The result of simulating a container's entrypoint: the program that it runs, and the commands that may start a
/// server.
#[derive(Debug, Clone, Default)]
pub(crate) struct ContainerProcess {
    /// The program and its arguments, without wrappers; empty if the image's default applies. With several start
    /// commands, this is the first. An unknown part of an argument is shown as `${…}`.
    pub(crate) argv: Vec<String>,
    /// True if a shell or script runs between the manifest's command and the program.
    pub(crate) is_scripted: bool,
    /// True if the manifest sets `command`.
    pub(crate) has_command: bool,
    /// The missing input, if the container's startup could not be simulated; otherwise `None`.
    pub(crate) unseen: Option<Needs>,
    /// The missing input, if the manifest directly names a program that can't be simulated and so may start anything.
    pub(crate) unfollowed: Option<Needs>,
    /// True if the budget ran out before the simulation finished.
    pub(crate) is_unfinished: bool,
    /// The missing input, if a script in another object could not be read. That script may start a server.
    pub(crate) unread: Option<Needs>,
    /// The position at which the program's arguments (`argv`) start in the container's `command` and `args`; `None` if
    /// they come from a script.
    pub(crate) argv_position: Option<ArgvPosition>,
    /// The place of the start script that was simulated: a mounted file, or an entry of `command` or `args`. `None` if
    /// no script runs or it could not be located.
    pub(crate) script_at: Option<Place>,
    /// The path of a start script that the container runs but that does not exist; `None` if there is none, or if
    /// another command may start a server.
    pub(crate) missing_script: Option<String>,
    /// The programs that the script calls and that were not simulated.
    pub(crate) unknown_programs: Vec<String>,
    /// The command that starts a server on each execution path of the startup; empty if none was found.
    pub(crate) start_commands: Vec<StartCommand>,
    /// The missing input, if a script, hook, probe or sidecar may reconfigure the running server; otherwise `None`.
    pub(crate) runtime_config_changes: Option<Needs>,
    /// The files that a program other than the server reads. An overlay must not change them.
    pub(crate) files_read_by_scripts: BTreeSet<String>,
}

impl ContainerProcess {
    /// Estimates the memory that this value uses, in bytes.
    pub(super) fn estimate_memory_bytes(&self) -> usize {
        let command_sizes = self
            .start_commands
            .iter()
            .map(|command| estimate_bytes_in_memory(&(&command.argv, &command.files, &command.stdin)));
        estimate_bytes_in_memory(&(&self.argv, &self.unknown_programs, &self.files_read_by_scripts))
            + command_sizes.sum::<usize>()
    }

    /// Returns true if a script starts the container, and every possible start command starts a Sentinel.
    pub(crate) fn script_starts_only_sentinels(&self) -> bool {
        self.is_scripted && !self.start_commands.is_empty() && self.start_commands.iter().all(StartCommand::is_sentinel)
    }
}

/// The position of a process's arguments within a container's `command` followed by its `args`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct ArgvPosition {
    /// The number of entries of `command` and `args` that precede the program because they belong to wrappers, such as
    /// 2 for `tini -- redis-server`.
    pub(crate) skipped: usize,
    /// The number of entries in `command`.
    pub(crate) command_len: usize,
}

impl ArgvPosition {
    /// Returns the field (`command` or `args`) and the index within it of the argument at `argv_index`.
    pub(crate) fn manifest_field_and_index(self, argv_index: usize) -> (&'static str, usize) {
        let at = argv_index + self.skipped;
        at.checked_sub(self.command_len).map_or(("command", at), |at| ("args", at))
    }
}

/// A container's `command` followed by its `args`, with `$(VAR)` expanded as the kubelet does.
pub(crate) struct CommandLine {
    pub(crate) words: Vec<PartialText>,
    /// The number of leading `words` that come from `command`.
    pub(crate) command_len: usize,
}

impl CommandLine {
    pub(crate) fn read_with_env_references_expanded(context: &ContainerContext) -> Self {
        let container = context.mounts.container;
        let command = array_at(container, "/command").len();
        let mut line = Self { words: Vec::new(), command_len: command };
        let mut bytes = 0;
        for word in array_at(container, "/command").iter().chain(array_at(container, "/args")) {
            let word = context.environment.expand_env_references_in_manifest_value(word);
            if !context.budget_meter().keep(COST_PER_ARGUMENT + word.size_in_bytes()) {
                break; // The budget is spent, so the remaining arguments can't be used.
            }
            bytes += word.size_in_bytes();
            line.words.push(if bytes > MAX_TOTAL_BYTES { unknown_text_for_oversized_value() } else { word });
        }
        line
    }

    /// Reads `command` and `args` without expanding variables, which costs no budget. Arguments past a size limit are
    /// unknown.
    fn read_without_expanding_env_references(container: &Value) -> Self {
        const MAX_WORDS: usize = 64;
        const MAX_BYTES: usize = 512;
        let command = array_at(container, "/command").len();
        let mut words = Vec::new();
        for word in array_at(container, "/command").iter().chain(array_at(container, "/args")) {
            let Some(word) = word.as_str().filter(|word| word.len() <= MAX_BYTES && words.len() < MAX_WORDS) else {
                // Two unknown words stand for the unread arguments, because a single unknown word would be taken for an
                // option's value.
                words.extend([PartialText::fully_unknown(Needs::Budget), PartialText::fully_unknown(Needs::Budget)]);
                break;
            };
            words.push(PartialText::from(word));
        }
        Self { words, command_len: command }
    }

    /// Returns true if the image's entrypoint handles the arguments: there is no `command`, and `args` is empty or
    /// starts with an option or a configuration file.
    pub(crate) fn has_only_server_args_for_image_entrypoint(&self) -> bool {
        if self.command_len > 0 {
            return false;
        }
        match self.words.first() {
            None => true,
            Some(first) => {
                first.known_prefix().starts_with('-') || first.as_known_str().is_none_or(|word| word.ends_with(".conf"))
            }
        }
    }
}

/// Simulates the entrypoint of the container at `container_at`. `volumes` contains the files that init containers
/// wrote.
pub(crate) fn simulate_entrypoint(
    context: &ContainerContext,
    volumes: &VolumesAfterInit,
    container_at: &Pointer,
) -> ContainerProcess {
    let files = volumes.files.clone();
    let mut command_line = CommandLine::read_with_env_references_expanded(context);
    if context.budget_meter().is_spent() {
        command_line = CommandLine::read_without_expanding_env_references(context.mounts.container);
    }
    let has_command = command_line.command_len > 0;
    let directory = context.directory.map(str::to_owned);
    if command_line.has_only_server_args_for_image_entrypoint() {
        let written = Some(ArgvPosition { skipped: 0, command_len: 0 });
        let mut command = StartCommand::from_image_entrypoint_args(&command_line.words, files, directory);
        let argv = command.argv.clone();
        let replaced = context
            .images
            .describe_missing_input_if_args_skip_start_script(text_at(context.mounts.container, "/image"));
        if let Some(needs) = replaced
            && !command_line.words.is_empty()
        {
            command.argv.clear();
            command.unknown_arguments = Some(Needs::thing(needs));
        }
        return ContainerProcess {
            argv,
            argv_position: written,
            start_commands: vec![command],
            ..ContainerProcess::default()
        };
    }
    if context.budget_meter().is_spent() {
        return guess_process_without_simulation(&command_line, directory);
    }
    let has_stdin = json::at(context.mounts.container, "/stdin") == Some(&Value::Bool(true));
    let mut invocation =
        ContainerCommand { mode: RunMode::Entrypoint, words: command_line.words.clone(), directory, files, has_stdin };
    let mut outcome = context.simulate_command(&invocation).outcome;
    let may_be_kept = try_replace_outcome_with_first_start_simulation(context, volumes, &mut invocation, &mut outcome);
    let mut commands = outcome.starts.iter().map(StartCommand::from_server_start_in_script);
    if commands.any(|command| {
        FilesAtStart { world: context, start_command: &command }.is_argv_or_config_unknown_due_to_script_branches()
    }) {
        invocation.mode = RunMode::EntrypointWithSeparatePaths;
        outcome =
            context.budget_meter().run_within_part(|| context.simulate_command(&invocation).outcome).unwrap_or(outcome);
    }
    if may_be_kept {
        // The start script may keep an older copy of the configuration on a volume, which an overlay would not reach.
        // Marking every file as read by the script rules an overlay out.
        outcome.inspected_files.insert(ANY_FILE.to_owned());
    }
    ContainerProcess {
        has_command,
        ..build_process_from_simulation_outcome(context, &command_line, outcome, container_at)
    }
}

/// Guesses the program that a sidecar runs, when simulating its script would exceed the share of the budget that
/// sidecars may use.
pub(super) fn guess_process_of_over_budget_sidecar(
    context: &ContainerContext,
    volumes: &VolumesAfterInit,
    container_at: &Pointer,
) -> ContainerProcess {
    let command_line = CommandLine::read_without_expanding_env_references(context.mounts.container);
    if command_line.has_only_server_args_for_image_entrypoint() || context.budget_meter().is_spent() {
        return simulate_entrypoint(context, volumes, container_at);
    }
    let process = guess_process_without_simulation(&command_line, context.directory.map(str::to_owned));
    ContainerProcess { unseen: Some(Needs::Budget), is_unfinished: process.start_commands.is_empty(), ..process }
}

/// Guesses the program that a container runs, after the budget is spent. The container counts as a server or Sentinel
/// only if its command line starts with such a program, as in `redis-server`.
fn guess_process_without_simulation(command_line: &CommandLine, directory: Option<String>) -> ContainerProcess {
    let has_command = command_line.command_len > 0;
    if !command_line
        .words
        .first()
        .and_then(PartialText::as_known_str)
        .is_some_and(|program| is_server_or_sentinel_program_name(base_name(program)))
    {
        return ContainerProcess {
            has_command,
            is_scripted: true,
            unseen: Some(Needs::Budget),
            ..ContainerProcess::default()
        };
    }
    let command = StartCommand::from_image_entrypoint_args(&command_line.words, CopyOnWrite::default(), directory);
    let written = Some(ArgvPosition { skipped: 0, command_len: command_line.command_len });
    ContainerProcess {
        argv: command.argv.clone(),
        has_command,
        argv_position: written,
        start_commands: vec![command],
        ..ContainerProcess::default()
    }
}

/// Converts the outcome of simulating a command line into the container's process.
fn build_process_from_simulation_outcome(
    context: &ContainerContext,
    command_line: &CommandLine,
    outcome: ScriptOutcome,
    container_at: &Pointer,
) -> ContainerProcess {
    let has_program = !outcome.has_script && outcome.starts.is_empty();
    // A script that calls only known programs and names no server most likely just monitors one, so it is ignored if it
    // exhausts the budget.
    let is_watcher = !outcome.mentions_server && outcome.unknown_programs.is_empty();
    let starts_nothing =
        outcome.starts.is_empty() && outcome.unfollowed.is_empty() && outcome.unknown_programs.is_empty();
    let hidden = outcome.unfollowed.into_iter().find(|needs| !(is_watcher && *needs == Needs::Budget));
    let (unseen, unfollowed) = if has_program { (None, hidden) } else { (hidden, None) };
    let mut process = ContainerProcess {
        is_scripted: outcome.has_script,
        unseen,
        unfollowed,
        unread: outcome.unreadable_script,
        missing_script: if starts_nothing { outcome.missing_script } else { None },
        unknown_programs: outcome.unknown_programs,
        runtime_config_changes: outcome.runtime_config_change,
        files_read_by_scripts: outcome.inspected_files,
        ..ContainerProcess::default()
    };
    if outcome.has_script {
        process.script_at =
            find_place_of_start_script(context.mounts, command_line, outcome.scripts.last(), container_at);
    }
    for start in &outcome.starts {
        if start.is_built_by_image {
            process.unknown_programs.extend(start.words.first().and_then(PartialText::as_known_str).map(str::to_owned));
        }
        process.start_commands.push(StartCommand::from_server_start_in_script(start));
    }
    if !process.start_commands.iter().all(StartCommand::is_sentinel) {
        // A Sentinel that starts beside or instead of a server does not affect the server's configuration.
        process.start_commands.retain(|command| !command.is_sentinel());
    }
    match process.start_commands.first() {
        Some(first) if !first.uses_image_script => process.argv.clone_from(&first.argv),
        _ if !outcome.has_script => {
            process.argv = command_line.words.iter().map(super::way::format_with_placeholders).collect();
        }
        _ => {}
    }
    if process.start_commands.is_empty() && process.is_scripted && process.unseen.is_none() {
        process.unseen = process.unknown_programs.last().map(|program| Needs::answer("what {} starts").with(program));
    }
    if !outcome.has_script {
        process.argv_position = locate_argv_in_manifest(command_line, outcome.starts.first());
    }
    process
}

/// Returns the position of a server's arguments in the manifest; `None` unless they are the end of the command line.
fn locate_argv_in_manifest(command_line: &CommandLine, start: Option<&ServerStart>) -> Option<ArgvPosition> {
    let Some(start) = start else { return Some(ArgvPosition { skipped: 0, command_len: command_line.command_len }) };
    let skipped = command_line.words.len().checked_sub(start.words.len())?;
    (command_line.words.get(skipped..)? == start.words.as_slice())
        .then_some(ArgvPosition { skipped, command_len: command_line.command_len })
}

/// Returns the place of the start script: the mounted file at `script_path`, else the inline script in `command` or
/// `args`.
fn find_place_of_start_script(
    mounts: &ContainerMounts,
    command_line: &CommandLine,
    script_path: Option<&String>,
    container_at: &Pointer,
) -> Option<Place> {
    if let Some(script_path) = script_path
        && let MountedPathContent::File(source) = mounts.look_up_path(script_path)
    {
        return Some(source.place);
    }
    let inline = command_line
        .words
        .iter()
        .position(|word| word.as_known_str().is_some_and(|word| word.contains(char::is_whitespace)))?;
    let (list, index) =
        ArgvPosition { skipped: 0, command_len: command_line.command_len }.manifest_field_and_index(inline);
    Some(Place::new(ObjectRef::of(mounts.pod.object), container_at.join(list).key(index)))
}
