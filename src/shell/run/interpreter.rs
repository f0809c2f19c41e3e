//! Runs a script with partly unknown values. If a condition is unknown, both branches run and their states are joined.
//!
//! Each execution path has a `ShellState`. An `Option<ShellState>` is `None` if the execution path has ended.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::breadth::ExecutionPathLimit;
use super::call::ExpandedCommand;
use super::names::mentions_server_program;
use super::start::ScriptOutcome;
use super::state::{ExitStatus, ShellState};
use super::world::ContainerAtStartup;
use crate::needs::Needs;
use crate::shell::dialect::Dialect;
use crate::shell::parse::{ParsedScript, parse_with_memory_limit};
use crate::shell::syntax::{CommandKind, CommandList, ShellCommand};

/// The fixed work that every command charges to the budget.
const WORK_OF_COMMAND: usize = 2000;
/// The work charged to the budget for parsing one byte of a script, in addition to the size of the syntax tree.
const WORK_OF_PARSING: usize = 10;
/// The maximum nesting depth of functions, scripts and substitutions.
const MAX_DEPTH: usize = 40;

/// Runs the scripts of one container.
pub(crate) struct Interpreter<'w> {
    pub(super) world: &'w dyn ContainerAtStartup,
    pub(super) dialect: Dialect,
    pub(super) outcome: ScriptOutcome,
    pub(super) frames: Vec<JumpTarget>,
    /// The number of outermost entries of `frames` that belong to the container's main process: shells that replaced
    /// each other with `exec`. If one of those shells fails, the container fails.
    pub(super) main_process_frames: usize,
    /// The current and the maximum number of separate execution paths.
    pub(super) path_limit: ExecutionPathLimit,
    /// The number of enclosing conditions, such as the test of an `if`. `set -e` ignores a failure inside a condition.
    pub(super) condition_depth: usize,
    /// True if shells disagree on whether `set -e` applies to the current command.
    pub(super) is_errexit_uncertain: bool,
    /// The number of background jobs that enclose the current command.
    pub(super) background_depth: usize,
    /// True if the current program has read from a standard input that other commands share.
    pub(super) has_read_shared_input: bool,
    /// The files that commands read and wrote, recorded to detect races between concurrent commands.
    pub(super) touched: FilesReadAndWritten,
    /// The number of times that the script has called `sleep` so far, by which retry loops are recognised.
    pub(super) sleep_count: usize,
    depth: usize,
    /// The number of function definitions so far. A function's body stays in memory after its script has ended.
    defined_function_count: usize,
}

/// A construct that `return`, `break`, `continue` or `exit` jumps out of, with the joined state of those jumps.
#[derive(Debug)]
pub(super) enum JumpTarget {
    /// A function or a sourced script, with the joined state of its `return` commands; `None` if none has run.
    Function(Option<ShellState>),
    /// A loop, with the joined states of its `break` and of its `continue` commands; `None` if none has run.
    Loop { broken: Option<ShellState>, continued: Option<ShellState> },
    /// A subshell, with the joined state of its `exit` commands; `None` if none has run.
    Subshell(Option<ShellState>),
}

/// The paths of the files that commands read or wrote.
#[derive(Debug, Clone, Default, Hash)]
pub(crate) struct FilesReadAndWritten {
    pub(super) read: BTreeSet<String>,
    pub(crate) written: BTreeSet<String>,
    /// True if a command may have written files whose paths are unknown, so that any file may have changed.
    pub(crate) may_write_any: bool,
}

impl<'w> Interpreter<'w> {
    pub(crate) fn new(container: &'w dyn ContainerAtStartup) -> Self {
        Self::with_path_limit(container, ExecutionPathLimit::JOINED)
    }

    /// Creates an interpreter that follows the branches of a script as separate execution paths, up to a limit.
    pub(crate) fn with_separate_execution_paths(container: &'w dyn ContainerAtStartup) -> Self {
        Self::with_path_limit(container, ExecutionPathLimit::SEPARATE)
    }

    fn with_path_limit(container: &'w dyn ContainerAtStartup, path_limit: ExecutionPathLimit) -> Self {
        Self {
            world: container,
            dialect: Dialect::Posix,
            outcome: ScriptOutcome::default(),
            frames: Vec::new(),
            main_process_frames: 1,
            path_limit,
            condition_depth: 0,
            is_errexit_uncertain: false,
            background_depth: 0,
            has_read_shared_input: false,
            touched: FilesReadAndWritten::default(),
            sleep_count: 0,
            depth: 0,
            defined_function_count: 0,
        }
    }

    /// Runs a container's command line. Returns the final state; `None` if the command never exits or always fails.
    pub(crate) fn run_container_command(&mut self, call: ExpandedCommand, state: ShellState) -> Option<ShellState> {
        self.run_subshell(state, |runner, state| {
            let end = runner.run_expanded_command(call, state)?;
            runner.exit_current_shell(end)
        })
    }

    /// Runs a `postStart` hook, which is concurrent with the container, and returns the files that the hook reads and
    /// writes.
    pub(crate) fn run_post_start_hook(&mut self, call: ExpandedCommand, state: ShellState) -> FilesReadAndWritten {
        let touched = self.run_concurrently_with_server(call, state);
        if touched.may_write_any || !self.outcome.unfollowed.is_empty() || !self.outcome.unknown_programs.is_empty() {
            self.record_possible_runtime_config_change("postStart");
        }
        touched
    }

    /// Runs a command concurrently with a server, and returns the files that the command reads and writes.
    pub(crate) fn run_concurrently_with_server(
        &mut self,
        call: ExpandedCommand,
        state: ShellState,
    ) -> FilesReadAndWritten {
        self.background_depth += 1;
        self.run_container_command(ExpandedCommand { is_exec: false, ..call }, state);
        self.background_depth -= 1;
        std::mem::take(&mut self.touched)
    }

    /// Returns the result of the run. `final_state` is `None` if the script never exits or always fails.
    pub(crate) fn into_outcome(mut self, final_state: Option<ShellState>) -> ScriptOutcome {
        if self.is_budget_exhausted() {
            self.outcome.record_code_that_cannot_be_simulated(Needs::Budget);
        }
        self.outcome.files = final_state.map(|state| state.files);
        self.outcome
    }

    /// Parses `script`, passes the syntax tree to `run` and returns its result; `None` also if the budget does not
    /// cover the parsing and the tree's memory.
    pub(super) fn parse_script_and_run<T>(
        &mut self,
        script: &str,
        run: impl FnOnce(&mut Self, ParsedScript) -> Option<T>,
    ) -> Option<T> {
        let meter = self.world.budget_meter();
        self.outcome.mentions_server = self.outcome.mentions_server || mentions_server_program(script);
        meter.work(WORK_OF_PARSING * script.len()).then_some(())?;
        let parsed = parse_with_memory_limit(meter.room(), script, self.dialect);
        let (size, functions) = (parsed.tree_bytes, self.defined_function_count);
        (meter.work(size) && meter.keep(size)).then_some(())?;
        let end = run(self, parsed);
        if self.defined_function_count == functions {
            meter.give_back(size);
        }
        end
    }

    /// Calls `run` one nesting level deeper. At the depth limit, records that the script can't be simulated, and
    /// returns `None`.
    pub(super) fn run_within_depth_limit<T>(&mut self, run: impl FnOnce(&mut Self) -> Option<T>) -> Option<T> {
        if self.depth >= MAX_DEPTH {
            self.outcome.record_code_that_cannot_be_simulated(
                Needs::thing("a start script that nests less than {} deep")
                    .with_custom_reason_for_unknown_fact("the start script is nested {} or more levels deep")
                    .fill_next_placeholder_with_unredacted_name(&MAX_DEPTH),
            );
            return None;
        }
        self.depth += 1;
        let result = run(self);
        self.depth -= 1;
        result
    }

    /// Calls `run` in a subshell, and returns the subshell's state at its end or at an `exit`; `None` if it reaches
    /// neither. Only the files, the output and a started server outlive a subshell.
    pub(super) fn run_subshell(
        &mut self,
        state: ShellState,
        run: impl FnOnce(&mut Self, ShellState) -> Option<ShellState>,
    ) -> Option<ShellState> {
        self.frames.push(JumpTarget::Subshell(None));
        let end = self.run_within_depth_limit(|runner| run(runner, state));
        match self.frames.pop() {
            Some(JumpTarget::Subshell(exited)) => self.join_states(end, exited),
            _ => end,
        }
    }

    /// Calls `run` as another process, and returns that process's final state. With `is_exec` the process replaces the
    /// shell, so that its failure is the shell's failure.
    pub(super) fn run_in_child_or_exec_process(
        &mut self,
        is_exec: bool,
        state: ShellState,
        run: impl FnOnce(&mut Self, ShellState) -> Option<ShellState>,
    ) -> Option<ShellState> {
        let outer_frames = self.main_process_frames;
        self.main_process_frames += usize::from(is_exec && self.frames.len() == outer_frames);
        let end = self.run_subshell(state, run);
        self.main_process_frames = outer_frames;
        end
    }

    /// Copies the effects of a finished subshell to its parent: files, output, consumed input, exit status and a
    /// running server.
    pub(super) fn apply_subshell_effects(parent: &mut ShellState, mut subshell: ShellState) {
        parent.streams.mark_stdin_unknown_if_child_read_from_it(&subshell.streams);
        parent.streams.captured = std::mem::take(&mut subshell.streams.captured);
        parent.files = subshell.files;
        parent.status = subshell.status;
        parent.has_server = subshell.has_server;
    }

    pub(super) fn run_command(&mut self, command: &ShellCommand, mut state: ShellState) -> Option<ShellState> {
        if !self.world.budget_meter().work(WORK_OF_COMMAND) {
            return None;
        }
        if let CommandKind::Simple { .. } = command.kind {
            let end = self.run_within_depth_limit(|runner| {
                runner.run_and_join_dash_meaning_of_ampersand_redirect(command, state, |runner, state| {
                    runner.run_simple_command(command, state)
                })
            });
            return end.map(|end| self.mark_run_incomplete_if_read_only_was_assigned(end));
        }
        if let CommandKind::Function { name, body, .. } = &command.kind {
            // A later definition of a function replaces the earlier one on this execution path.
            state.functions.insert(name.clone(), Some(Arc::clone(body)));
            self.defined_function_count += 1;
            state.status = ExitStatus::Success;
            return Some(state);
        }
        if self.dialect == Dialect::Posix && command.is_redirected_group_around_redirected_subshell() {
            self.outcome.record_code_that_cannot_be_simulated(Needs::answer(
                "where `sh` sends the output of `{ (…) > FILE; } > FILE`",
            ));
        }
        let end = self.run_and_join_dash_meaning_of_ampersand_redirect(command, state, |runner, state| {
            runner.run_with_redirects(
                &command.redirects,
                state,
                Self::handle_failed_redirect_of_compound,
                |runner, state| {
                    runner.run_within_depth_limit(|runner| runner.run_compound_command(&command.kind, state))
                },
            )
        });
        end.map(|end| self.mark_run_incomplete_if_read_only_was_assigned(end))
    }

    /// Marks the run as incomplete if the script assigned to a read-only variable, because shells differ in how they
    /// continue.
    pub(super) fn mark_run_incomplete_if_read_only_was_assigned(&mut self, mut state: ShellState) -> ShellState {
        if std::mem::take(&mut state.has_assigned_read_only) {
            self.outcome.record_code_that_cannot_be_simulated(
                Needs::thing("a start script that changes no read-only variable")
                    .with_custom_reason_for_unknown_fact("the start script changes a read-only variable"),
            );
        }
        state
    }

    fn run_compound_command(&mut self, kind: &CommandKind, mut state: ShellState) -> Option<ShellState> {
        match kind {
            CommandKind::Group(list) => self.run_list(list, state),
            CommandKind::Subshell(list) => {
                let _copies = self.world.budget_meter().scope_copies();
                let inner = self.clone_state_and_charge_budget(&state);
                let end = self.run_subshell(inner, |runner, inner| runner.run_list(list, inner))?;
                Self::apply_subshell_effects(&mut state, end);
                Some(state)
            }
            CommandKind::If { branches, otherwise } => {
                let ends = self.run_if(branches, otherwise.as_ref(), state);
                self.join_all_states(ends)
            }
            CommandKind::Loop { is_until, condition, body } => {
                self.run_while_or_until_loop(*is_until, condition, body, state)
            }
            CommandKind::For { name, words, body } => self.run_for_loop(name, words.as_deref(), body, state),
            CommandKind::ArithmeticFor { init, condition, step, body } => {
                self.run_arithmetic_for_loop([init, condition, step], body, state)
            }
            CommandKind::Case { subject, arms } => {
                let ends = self.run_case(subject, arms, state);
                self.join_all_states(ends)
            }
            CommandKind::Condition(words) => self.run_double_bracket_test(words, state),
            CommandKind::Arithmetic(word) if self.dialect == Dialect::Posix => {
                // dash parses `((…))` as two nested subshells, so the command may fail.
                self.run_and_join_with_command_not_found_state(state, |runner, state| {
                    runner.run_arithmetic_command(word, state)
                })
            }
            CommandKind::Arithmetic(word) => self.run_arithmetic_command(word, state),
            CommandKind::Declare { assignments, program, arguments } => {
                for assignment in assignments {
                    self.run_assignment(assignment, &mut state)?;
                }
                if self.is_bash_builtin_in_posix_shell(program) {
                    return self.run_and_join_with_command_not_found_state(state, |runner, state| {
                        runner.run_declaration_builtin(program, arguments, state)
                    });
                }
                self.run_declaration_builtin(program, arguments, state)
            }
            CommandKind::Simple { .. } | CommandKind::Function { .. } => Some(state),
        }
    }

    /// Runs a command list as a condition, in which `set -e` ignores failures.
    pub(super) fn run_list_as_condition_ignoring_errexit(
        &mut self,
        list: &CommandList,
        state: ShellState,
    ) -> Option<ShellState> {
        self.condition_depth += 1;
        let end = self.run_list(list, state);
        self.condition_depth -= 1;
        end
    }

    /// Exits the current shell or subshell. Always returns `None`, because the execution path ends here.
    pub(super) fn exit_current_shell(&mut self, state: ShellState) -> Option<ShellState> {
        let index = self.frames.iter().rposition(|frame| matches!(frame, JumpTarget::Subshell(_)));
        if index.is_some_and(|index| index < self.main_process_frames) && state.status == ExitStatus::Failure {
            // The main process fails, so its state is discarded: a container's files matter only if the container
            // succeeds.
            return None;
        }
        if let Some(index) = index
            && let Some(JumpTarget::Subshell(exited)) = self.frames.get_mut(index)
        {
            let before = exited.take();
            let joined = self.join_states(before, Some(state));
            if let Some(JumpTarget::Subshell(exited)) = self.frames.get_mut(index) {
                *exited = joined;
            }
        }
        None
    }
}
