//! Runs a script over what is known: a branch whose condition is not known is run both ways, and the two are joined.
//!
//! A path is a state; `None` is a path that has ended.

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

/// Work of a command whatever it does.
const WORK_OF_COMMAND: usize = 2000;
/// Work of reading a byte of a script, beside that of the commands which it makes.
const WORK_OF_PARSING: usize = 10;
/// Functions, scripts and substitutions inside each other.
const MAX_DEPTH: usize = 40;

/// Runs the scripts of one container.
pub(crate) struct Interpreter<'w> {
    pub(super) world: &'w dyn World,
    pub(super) dialect: Dialect,
    pub(super) outcome: Outcome,
    pub(super) frames: Vec<Frame>,
    /// How many of the outermost frames are shells of which each became the next: where one of them fails the container
    /// does.
    pub(super) own: usize,
    /// How many paths run side by side.
    pub(super) paths: Paths,
    /// How many conditions are being run: a command that fails in one ends no script.
    pub(super) conditions: usize,
    /// Whether shells differ on whether `set -e` counts here.
    pub(super) unsure: bool,
    /// How many jobs in the background are being run.
    pub(super) beside: usize,
    /// Whether the tool that runs has read of an input that others read too.
    pub(super) reads_input: bool,
    /// Files that were read and written, for what runs at the same time.
    pub(super) touched: Touched,
    /// The number of calls of `sleep` so far.
    pub(super) sleeps: usize,
    depth: usize,
    /// How many functions were defined: their commands outlive the run of their script.
    functions: usize,
}

/// Where a path can jump to.
#[derive(Debug)]
pub(super) enum Frame {
    /// A function or a sourced script: `return` ends here.
    Function(Option<State>),
    /// A loop: `break` and `continue` end here.
    Loop { broken: Option<State>, continued: Option<State> },
    /// A subshell: `exit` ends here.
    Subshell(Option<State>),
}

/// The files that commands touched, by their paths.
#[derive(Debug, Clone, Default, Hash)]
pub(crate) struct Touched {
    pub(super) read: BTreeSet<String>,
    pub(crate) written: BTreeSet<String>,
    /// Whether any file may have been written.
    pub(crate) any: bool,
}

impl<'w> Interpreter<'w> {
    pub(crate) fn new(world: &'w dyn World) -> Self {
        Self::with_paths(world, Paths::JOINED)
    }

    /// One that keeps the paths apart into which a branch leads, as far as there is room.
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

    /// Runs the words of a container; the state in which they end, where they do.
    pub(crate) fn run_container(&mut self, call: Call, state: State) -> Option<State> {
        self.run_subshell(state, |runner, state| {
            let end = runner.run_call(call, state)?;
            runner.exit(end)
        })
    }

    /// Runs the words of a hook, which runs beside the container: the files that it touches.
    pub(crate) fn run_hook(&mut self, call: Call, state: State) -> Touched {
        let touched = self.run_aside(call, state);
        if touched.any || !self.outcome.hidden.is_empty() || !self.outcome.programs.is_empty() {
            self.change_server("postStart");
        }
        touched
    }

    /// Runs something beside a server: the files that it writes, any or these.
    pub(crate) fn run_aside(&mut self, call: Call, state: State) -> Touched {
        self.beside += 1;
        self.run_container(Call { is_exec: false, ..call }, state);
        self.beside -= 1;
        std::mem::take(&mut self.touched)
    }

    /// What running it came to; `end` is the state in which it ended, where it did.
    pub(crate) fn into_outcome(mut self, end: Option<State>) -> Outcome {
        if self.is_exhausted() {
            self.outcome.hide(Needs::Budget);
        }
        self.outcome.files = end.map(|state| state.files);
        self.outcome
    }

    /// Reads a text as a script and runs that, with memory for its commands from the budget.
    pub(super) fn run_parsed<T>(&mut self, text: &str, run: impl FnOnce(&mut Self, Parsed) -> Option<T>) -> Option<T> {
        let meter = self.world.meter();
        self.outcome.names_server = self.outcome.names_server || mentions_server(text);
        meter.work(WORK_OF_PARSING * text.len()).then_some(())?;
        let parsed = parse_within(meter.room(), text, self.dialect);
        let (size, functions) = (parsed.size, self.functions);
        (meter.work(size) && meter.keep(size)).then_some(())?;
        let end = run(self, parsed);
        if self.functions == functions {
            meter.give_back(size);
        }
        end
    }

    /// Runs something one level deeper; past the bound the path ends, and that is said.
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
        let done = run(self);
        self.depth -= 1;
        done
    }

    /// Runs something in a subshell: of its state only files, output and the server live on. The result is the state at
    /// its end.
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

    /// The same for another process. One that a shell becomes, by `exec`, fails as that shell does.
    pub(super) fn run_process(
        &mut self,
        is_exec: bool,
        state: State,
        run: impl FnOnce(&mut Self, State) -> Option<State>,
    ) -> Option<State> {
        let own = self.own;
        self.own += usize::from(is_exec && self.frames.len() == own);
        let end = self.run_subshell(state, run);
        self.own = own;
        end
    }

    /// Takes what a subshell leaves behind.
    pub(super) fn leave_subshell(state: &mut State, mut end: State) {
        state.streams.share_input(&end.streams);
        state.streams.captured = std::mem::take(&mut end.streams.captured);
        state.files = end.files;
        state.status = end.status;
        state.has_server = end.has_server;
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
            // One that is defined a second time is what the later definition says, on the paths that pass here.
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

    /// Says where a read-only variable was to be changed: what follows in which shell is not known.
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
                // dash takes it for a subshell in a subshell.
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

    /// Runs a condition: a command that fails in it ends no script.
    pub(super) fn run_test(&mut self, list: &List, state: State) -> Option<State> {
        self.conditions += 1;
        let end = self.run_list(list, state);
        self.conditions -= 1;
        end
    }

    /// Ends the shell, or the subshell, that runs.
    pub(super) fn exit(&mut self, state: State) -> Option<State> {
        let at = self.frames.iter().rposition(|frame| matches!(frame, Frame::Subshell(_)));
        if at.is_some_and(|at| at < self.own) && state.status == Status::Failure {
            // What a container leaves behind counts where it succeeds.
            return None;
        }
        if let Some(at) = at
            && let Some(Frame::Subshell(exited)) = self.frames.get_mut(at)
        {
            let before = exited.take();
            let joined = self.join(before, Some(state));
            if let Some(Frame::Subshell(exited)) = self.frames.get_mut(at) {
                *exited = joined;
            }
        }
        None
    }
}
