//! A command line that is run in a container. The result depends only on the command and on the [`World`].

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
    /// The working directory; `None` if it is unknown.
    pub(crate) directory: Option<String>,
    /// The files that init containers wrote to the volumes.
    pub(crate) files: Shared<Files>,
    /// True if a user may attach to the container's standard input.
    pub(crate) has_stdin: bool,
}

/// The role in which a command line is run: entrypoint, hook or sidecar.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum RunMode {
    /// The main process of the container.
    Entrypoint,
    /// The main process, with the execution paths after a branch kept separate. This is slower, but more exact.
    EntrypointByPaths,
    /// The container's `postStart` hook.
    Hook,
    /// The process of another container in the Pod of the Redis server.
    Sidecar,
}

/// The result of interpreting a container's command line.
#[derive(Debug, Clone, Default, Hash)]
pub(crate) struct Effects {
    pub(crate) outcome: Outcome,
    /// The files that a hook or sidecar touches.
    pub(crate) touched: Touched,
}

impl Invocation {
    /// Creates a command without standard input, which sees the files exactly as the manifest mounts them.
    pub(crate) fn new(mode: RunMode, words: Vec<Text>, working_directory: Option<&str>) -> Self {
        Self {
            mode,
            words,
            directory: working_directory.map(str::to_owned),
            files: Shared::default(),
            has_stdin: false,
        }
    }

    pub(crate) fn run_in(&self, world: &dyn World) -> Effects {
        let is_by_paths = self.mode == RunMode::EntrypointByPaths;
        let mut interpreter = if is_by_paths { Interpreter::apart(world) } else { Interpreter::new(world) };
        let call = Call::program(self.words.clone());
        let mut state = State::new(self.directory.clone(), self.files.clone());
        if self.has_stdin {
            state.hide_input();
        }
        let (end, touched) = match self.mode {
            RunMode::Entrypoint | RunMode::EntrypointByPaths => {
                (interpreter.run_container(call, state), Touched::default())
            }
            RunMode::Hook => (None, interpreter.run_hook(call, state)),
            RunMode::Sidecar => (None, interpreter.run_aside(call, state)),
        };
        Effects { outcome: interpreter.into_outcome(end), touched }
    }
}
