//! A command line that is run in a container. The result depends only on the command and on the [`ContainerAtStartup`].

use super::run::call::ExpandedCommand;
use super::run::files::ContainerFiles;
use super::run::interpreter::{FilesReadAndWritten, Interpreter};
use super::run::shared::CopyOnWrite;
use super::run::start::ScriptOutcome;
use super::run::state::ShellState;
use super::run::world::ContainerAtStartup;
use super::text::PartialText;

/// A command line that is run in a container.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct ContainerCommand {
    pub(crate) mode: RunMode,
    pub(crate) words: Vec<PartialText>,
    /// The working directory; `None` if it is unknown.
    pub(crate) directory: Option<String>,
    /// The files that init containers wrote to the volumes.
    pub(crate) files: CopyOnWrite<ContainerFiles>,
    /// True if a user may attach to the container's standard input.
    pub(crate) has_stdin: bool,
}

/// The role in which a command line is run: entrypoint, hook or sidecar.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum RunMode {
    /// The main process of the container.
    Entrypoint,
    /// The container's main process, interpreted with the execution paths after a branch kept separate. This is slower
    /// than joining them, but more exact.
    EntrypointWithSeparatePaths,
    /// The container's `postStart` hook.
    PostStartHook,
    /// The process of another container in the Pod of the Redis server.
    Sidecar,
}

/// The result of interpreting a container's command line.
#[derive(Debug, Clone, Default, Hash)]
pub(crate) struct CommandEffects {
    pub(crate) outcome: ScriptOutcome,
    /// The files that a `postStart` hook or a sidecar reads or writes; empty for an entrypoint.
    pub(crate) touched: FilesReadAndWritten,
}

impl ContainerCommand {
    /// Creates a command without standard input, which sees the files exactly as the manifest mounts them.
    pub(crate) fn new(mode: RunMode, words: Vec<PartialText>, working_directory: Option<&str>) -> Self {
        Self {
            mode,
            words,
            directory: working_directory.map(str::to_owned),
            files: CopyOnWrite::default(),
            has_stdin: false,
        }
    }

    pub(crate) fn interpret(&self, container: &dyn ContainerAtStartup) -> CommandEffects {
        let is_by_paths = self.mode == RunMode::EntrypointWithSeparatePaths;
        let mut interpreter = if is_by_paths {
            Interpreter::with_separate_execution_paths(container)
        } else {
            Interpreter::new(container)
        };
        let call = ExpandedCommand::from_container_command_and_args(self.words.clone());
        let mut state = ShellState::new(self.directory.clone(), self.files.clone());
        if self.has_stdin {
            state.mark_stdin_unknown();
        }
        let (end, touched) = match self.mode {
            RunMode::Entrypoint | RunMode::EntrypointWithSeparatePaths => {
                (interpreter.run_container_command(call, state), FilesReadAndWritten::default())
            }
            RunMode::PostStartHook => (None, interpreter.run_post_start_hook(call, state)),
            RunMode::Sidecar => (None, interpreter.run_concurrently_with_server(call, state)),
        };
        CommandEffects { outcome: interpreter.into_outcome(end), touched }
    }
}
