//! A command line that is run in a container. What comes of it depends on this and on the [`World`], and on nothing else.

use super::run::call::Call;
use super::run::files::Files;
use super::run::interpreter::{Interpreter, Touched};
use super::run::shared::Shared;
use super::run::start::Outcome;
use super::run::state::State;
use super::run::world::World;
use super::text::Text;

/// A command line that is run in a container.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct Invocation {
    pub(crate) mode: RunMode,
    pub(crate) words: Vec<Text>,
    /// The working directory, where it is known.
    pub(crate) directory: Option<String>,
    /// What init containers left in the volumes.
    pub(crate) files: Shared<Files>,
    /// Whether somebody may attach to its standard input.
    pub(crate) has_stdin: bool,
}

/// As what a command line is run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum RunMode {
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
pub(crate) struct Effects {
    pub(crate) outcome: Outcome,
    /// The files that a hook or sidecar touches.
    pub(crate) touched: Touched,
}

impl Invocation {
    /// One that finds the files as the manifest mounts them, and no input.
    pub(crate) fn new(mode: RunMode, words: Vec<Text>, directory: Option<&str>) -> Self {
        Self { mode, words, directory: directory.map(str::to_owned), files: Shared::default(), has_stdin: false }
    }

    pub(crate) fn run_in(&self, world: &dyn World) -> Effects {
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
