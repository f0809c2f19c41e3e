//! A command line that is run in a container. What comes of it depends on this and on the [`World`], and on nothing else.

use super::shell::run::call::Call;
use super::shell::run::files::Files;
use super::shell::run::interpreter::{Interpreter, Touched};
use super::shell::run::shared::Shared;
use super::shell::run::start::Outcome;
use super::shell::run::state::State;
use super::shell::run::world::World;
use super::shell::text::Text;

/// A command line that is run in a container.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) struct Invocation {
    pub(super) mode: RunMode,
    pub(super) words: Vec<Text>,
    /// The working directory, where it is known.
    pub(super) directory: Option<String>,
    /// What init containers left in the volumes.
    pub(super) files: Shared<Files>,
    /// Whether somebody may attach to its standard input.
    pub(super) has_stdin: bool,
}

/// As what a command line is run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum RunMode {
    /// The container's own process.
    Entrypoint,
    /// The same, with the paths behind a branch kept apart: slower, and more exact.
    EntrypointByPaths,
    /// Its `postStart` hook.
    Hook,
    /// The process of another container, beside the server.
    Sidecar,
}

/// What came of an invocation.
#[derive(Debug, Clone, Default, Hash)]
pub(super) struct Effects {
    pub(super) outcome: Outcome,
    /// The files that a hook or sidecar touches.
    pub(super) touched: Touched,
}

impl Invocation {
    /// One that finds the files as the manifest mounts them, and no input.
    pub(super) fn new(mode: RunMode, words: Vec<Text>, directory: Option<&str>) -> Self {
        Self { mode, words, directory: directory.map(str::to_owned), files: Shared::default(), has_stdin: false }
    }

    pub(super) fn run_in(&self, world: &dyn World) -> Effects {
        let is_by_paths = self.mode == RunMode::EntrypointByPaths;
        let mut runner = if is_by_paths { Interpreter::apart(world) } else { Interpreter::new(world) };
        let call = Call::program(self.words.clone());
        let mut state = State::new(self.directory.clone(), self.files.clone());
        if self.has_stdin {
            state.hide_input();
        }
        let (end, touched) = match self.mode {
            RunMode::Entrypoint | RunMode::EntrypointByPaths => (runner.run_container(call, state), Touched::default()),
            RunMode::Hook => (None, runner.run_hook(call, state)),
            RunMode::Sidecar => (None, runner.run_aside(call, state)),
        };
        Effects { outcome: runner.into_outcome(end), touched }
    }
}
