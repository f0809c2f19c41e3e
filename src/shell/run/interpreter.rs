//! Runs a script with partly unknown values. If a condition is unknown, both branches run and their states are joined.
//!
//! Each execution path has a `ShellState`. An `Option<ShellState>` is `None` if the execution path has ended.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::breadth::Paths;
use super::call::Call;
use super::names::mentions_server;
use super::start::Outcome;
use super::state::{State, Status};
use super::world::World;
use crate::needs::Needs;
use crate::shell::dialect::Dialect;
use crate::shell::parse::{Parsed, parse_within};
use crate::shell::syntax::{Command, CommandKind, List};

/// The fixed work that every command charges to the budget.
const WORK_OF_COMMAND: usize = 2000;
/// The work charged to the budget for parsing one byte of a script, in addition to the size of the syntax tree.
const WORK_OF_PARSING: usize = 10;
/// The maximum nesting depth of functions, scripts and substitutions.
const MAX_DEPTH: usize = 40;

/// Runs the scripts of one container.
pub(crate) struct Interpreter<'w> {
    pub(super) world: &'w dyn World,
    pub(super) dialect: Dialect,
    pub(super) outcome: Outcome,
    pub(super) frames: Vec<Frame>,
    /// The number of outermost frames that are the container's main process: shells that replaced each other with
    /// `exec`. If one of those shells fails, the container fails.
    pub(super) own: usize,
    /// The current and the maximum number of separate execution paths.
    pub(super) paths: Paths,
    /// The number of enclosing conditions, such as the test of an `if`. `set -e` ignores a failure inside a condition.
    pub(super) conditions: usize,
    /// True if shells disagree on whether `set -e` applies to the current command.
    pub(super) unsure: bool,
    /// The number of background jobs that enclose the current command.
    pub(super) beside: usize,
    /// True if the current program has read from a standard input that other commands share.
    pub(super) reads_input: bool,
    /// The files that commands read and wrote, recorded to detect races between concurrent commands.
    pub(super) touched: Touched,
    /// The number of calls of `sleep` so far.
    pub(super) sleeps: usize,
    depth: usize,
    /// The number of function definitions so far. A function's body stays in memory after its script has ended.
    functions: usize,
}

/// A construct that `return`, `break`, `continue` or `exit` jumps out of, with the joined state of those jumps.
#[derive(Debug)]
pub(super) enum Frame {
    /// A function or a sourced script, which `return` leaves.
    Function(Option<State>),
    /// A loop, which is the target of `break` and `continue`.
    Loop { broken: Option<State>, continued: Option<State> },
    /// A subshell, which `exit` leaves.
    Subshell(Option<State>),
}

/// The paths of the files that commands read or wrote.
#[derive(Debug, Clone, Default, Hash)]
pub(crate) struct Touched {
    pub(super) read: BTreeSet<String>,
    pub(crate) written: BTreeSet<String>,
    /// True if a command may have written to arbitrary files.
    pub(crate) any: bool,
}

impl<'w> Interpreter<'w> {
    pub(crate) fn new(world: &'w dyn World) -> Self {
        Self::with_paths(world, Paths::JOINED)
    }

    /// Creates an interpreter that follows the branches of a script as separate execution paths, up to a limit.
    pub(crate) fn apart(world: &'w dyn World) -> Self {
        Self::with_paths(world, Paths::APART)
    }

    fn with_paths(world: &'w dyn World, paths: Paths) -> Self {
        Self {
            world,
            dialect: Dialect::Posix,
            outcome: Outcome::default(),
            frames: Vec::new(),
            own: 1,
            paths,
            conditions: 0,
            unsure: false,
            beside: 0,
            reads_input: false,
            touched: Touched::default(),
            sleeps: 0,
            depth: 0,
            functions: 0,
        }
    }

    /// Runs a container's command line. Returns the final state; `None` if the command never exits or always fails.
    pub(crate) fn run_container(&mut self, call: Call, state: State) -> Option<State> {
        self.run_subshell(state, |runner, state| {
            let end = runner.run_call(call, state)?;
            runner.exit(end)
        })
    }

    /// Runs a `postStart` hook, which is concurrent with the container, and returns the files that the hook touches.
    pub(crate) fn run_hook(&mut self, call: Call, state: State) -> Touched {
        let touched = self.run_aside(call, state);
        if touched.any || !self.outcome.hidden.is_empty() || !self.outcome.programs.is_empty() {
            self.change_server("postStart");
        }
        touched
    }

    /// Runs a command concurrently with a server, and returns the files that the command touches.
    pub(crate) fn run_aside(&mut self, call: Call, state: State) -> Touched {
        self.beside += 1;
        self.run_container(Call { is_exec: false, ..call }, state);
        self.beside -= 1;
        std::mem::take(&mut self.touched)
    }

    /// Returns the result of the run. `final_state` is `None` if the script never exits or always fails.
    pub(crate) fn into_outcome(mut self, final_state: Option<State>) -> Outcome {
        if self.is_exhausted() {
            self.outcome.hide(Needs::Budget);
        }
        self.outcome.files = final_state.map(|state| state.files);
        self.outcome
    }

    /// Parses `script` and passes the syntax tree to `run`. The tree's memory is charged to the budget.
    pub(super) fn run_parsed<T>(
        &mut self,
        script: &str,
        run: impl FnOnce(&mut Self, Parsed) -> Option<T>,
    ) -> Option<T> {
        let meter = self.world.meter();
        self.outcome.names_server = self.outcome.names_server || mentions_server(script);
        meter.work(WORK_OF_PARSING * script.len()).then_some(())?;
        let parsed = parse_within(meter.room(), script, self.dialect);
        let (size, functions) = (parsed.size, self.functions);
        (meter.work(size) && meter.keep(size)).then_some(())?;
        let end = run(self, parsed);
        if self.functions == functions {
            meter.give_back(size);
        }
        end
    }

    /// Calls `run` one nesting level deeper. At the depth limit, records the reason and ends the execution path.
    pub(super) fn descend<T>(&mut self, run: impl FnOnce(&mut Self) -> Option<T>) -> Option<T> {
        if self.depth >= MAX_DEPTH {
            self.outcome.hide(
                Needs::thing("a start script that nests less than {} deep")
                    .because("the start script is nested {} or more levels deep")
                    .with_own(&MAX_DEPTH),
            );
            return None;
        }
        self.depth += 1;
        let result = run(self);
        self.depth -= 1;
        result
    }

    /// Calls `run` in a subshell and returns the subshell's final state. Only the files, the output and a started
    /// server outlive a subshell.
    pub(super) fn run_subshell(
        &mut self,
        state: State,
        run: impl FnOnce(&mut Self, State) -> Option<State>,
    ) -> Option<State> {
        self.frames.push(Frame::Subshell(None));
        let end = self.descend(|runner| run(runner, state));
        match self.frames.pop() {
            Some(Frame::Subshell(exited)) => self.join(end, exited),
            _ => end,
        }
    }

    /// Calls `run` in another process. If the process replaces the shell through `exec`, its failure is the shell's
    /// failure.
    pub(super) fn run_process(
        &mut self,
        is_exec: bool,
        state: State,
        run: impl FnOnce(&mut Self, State) -> Option<State>,
    ) -> Option<State> {
        let outer_frames = self.own;
        self.own += usize::from(is_exec && self.frames.len() == outer_frames);
        let end = self.run_subshell(state, run);
        self.own = outer_frames;
        end
    }

    /// Copies the effects of a finished subshell to its parent: files, output, consumed input, exit status and a
    /// running server.
    pub(super) fn leave_subshell(parent: &mut State, mut subshell: State) {
        parent.streams.share_input(&subshell.streams);
        parent.streams.captured = std::mem::take(&mut subshell.streams.captured);
        parent.files = subshell.files;
        parent.status = subshell.status;
        parent.has_server = subshell.has_server;
    }

    pub(super) fn run_command(&mut self, command: &Command, mut state: State) -> Option<State> {
        if !self.world.meter().work(WORK_OF_COMMAND) {
            return None;
        }
        if let CommandKind::Simple { .. } = command.kind {
            let end = self.descend(|runner| {
                runner.run_both_redirected(command, state, |runner, state| runner.run_simple(command, state))
            });
            return end.map(|end| self.mind_read_only(end));
        }
        if let CommandKind::Function { name, body, .. } = &command.kind {
            // A later definition of a function replaces the earlier one on this execution path.
            state.functions.insert(name.clone(), Some(Arc::clone(body)));
            self.functions += 1;
            state.status = Status::Success;
            return Some(state);
        }
        if self.dialect == Dialect::Posix && command.loses_redirects() {
            self.outcome.hide(Needs::answer("where `sh` sends the output of `{ (…) > FILE; } > FILE`"));
        }
        let end = self.run_both_redirected(command, state, |runner, state| {
            runner.run_redirected(&command.redirects, state, Self::pass_refused, |runner, state| {
                runner.descend(|runner| runner.run_compound(&command.kind, state))
            })
        });
        end.map(|end| self.mind_read_only(end))
    }

    /// Marks the run as incomplete if the script assigned to a read-only variable, because shells differ in how they
    /// continue.
    pub(super) fn mind_read_only(&mut self, mut state: State) -> State {
        if std::mem::take(&mut state.is_refused) {
            self.outcome.hide(
                Needs::thing("a start script that changes no read-only variable")
                    .because("the start script changes a read-only variable"),
            );
        }
        state
    }

    fn run_compound(&mut self, kind: &CommandKind, mut state: State) -> Option<State> {
        match kind {
            CommandKind::Group(list) => self.run_list(list, state),
            CommandKind::Subshell(list) => {
                let inner = self.fork(&state);
                let end = self.run_subshell(inner, |runner, inner| runner.run_list(list, inner))?;
                Self::leave_subshell(&mut state, end);
                Some(state)
            }
            CommandKind::If { branches, otherwise } => {
                let ends = self.run_if(branches, otherwise.as_ref(), state);
                self.join_all(ends)
            }
            CommandKind::Loop { is_until, condition, body } => self.run_while(*is_until, condition, body, state),
            CommandKind::For { name, words, body } => self.run_for(name, words.as_deref(), body, state),
            CommandKind::ArithmeticFor { init, condition, step, body } => {
                self.run_arithmetic_for([init, condition, step], body, state)
            }
            CommandKind::Case { subject, arms } => {
                let ends = self.run_case(subject, arms, state);
                self.join_all(ends)
            }
            CommandKind::Condition(words) => self.run_condition(words, state),
            CommandKind::Arithmetic(word) if self.dialect == Dialect::Posix => {
                // dash parses `((…))` as two nested subshells, so the command may fail.
                self.run_or_fail(state, |runner, state| runner.run_arithmetic(word, state))
            }
            CommandKind::Arithmetic(word) => self.run_arithmetic(word, state),
            CommandKind::Declare { assignments, program, arguments } => {
                for assignment in assignments {
                    self.assign(assignment, &mut state)?;
                }
                if self.may_lack_builtin(program) {
                    return self.run_or_fail(state, |runner, state| runner.run_declare(program, arguments, state));
                }
                self.run_declare(program, arguments, state)
            }
            CommandKind::Simple { .. } | CommandKind::Function { .. } => Some(state),
        }
    }

    /// Runs a command list as a condition, in which `set -e` ignores failures.
    pub(super) fn run_test(&mut self, list: &List, state: State) -> Option<State> {
        self.conditions += 1;
        let end = self.run_list(list, state);
        self.conditions -= 1;
        end
    }

    /// Exits the current shell or subshell. Always returns `None`, because the execution path ends here.
    pub(super) fn exit(&mut self, state: State) -> Option<State> {
        let index = self.frames.iter().rposition(|frame| matches!(frame, Frame::Subshell(_)));
        if index.is_some_and(|index| index < self.own) && state.status == Status::Failure {
            // The state is discarded, because a container's files matter only if the container succeeds.
            return None;
        }
        if let Some(index) = index
            && let Some(Frame::Subshell(exited)) = self.frames.get_mut(index)
        {
            let before = exited.take();
            let joined = self.join(before, Some(state));
            if let Some(Frame::Subshell(exited)) = self.frames.get_mut(index) {
                *exited = joined;
            }
        }
        None
    }
}
