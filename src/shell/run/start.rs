//! The result of running a container's scripts: the servers that they start, and the code that could not be followed.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::files::ContainerFiles;
use super::shared::CopyOnWrite;
use crate::needs::Needs;
use crate::shell::text::PartialText;

/// The missing input that is reported when one container runs several servers at the same time.
pub(crate) const SEVERAL_SERVERS: Needs =
    Needs::thing("which server is meant: the start script runs several side by side; give each its own container");

/// The command line and environment with which a script starts a server or Sentinel.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct ServerStart {
    /// The program and its arguments.
    pub(crate) words: Vec<PartialText>,
    /// Groups of further arguments that are either all present or all absent, each with the index of the word in
    /// `words` before which the group belongs.
    pub(crate) optional: Vec<(usize, Arc<[PartialText]>)>,
    /// The reason why an unknown number of further arguments may follow `words`; `None` if none follow.
    pub(crate) unknown_tail: Option<Needs>,
    /// The container's files at the time when the server starts.
    pub(crate) files: CopyOnWrite<ContainerFiles>,
    /// The server's working directory; `None` if unknown.
    pub(crate) directory: Option<String>,
    /// The text on the server's standard input; `None` if unknown.
    pub(crate) input: Option<PartialText>,
    /// The behaviour of the script after it starts this server.
    pub(crate) after: AfterServerStart,
    /// True if the image's own start script builds the server's command line.
    pub(crate) is_built_by_image: bool,
}

impl ServerStart {
    /// Returns true if the command line certainly starts a Sentinel.
    pub(super) fn is_sentinel(&self) -> bool {
        self.words.first().and_then(PartialText::as_known_str).is_some_and(|program| program.ends_with("-sentinel"))
            || self.words.iter().any(|word| word.as_known_str() == Some("--sentinel"))
    }
}

/// The behaviour of a script after it starts a server.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
pub(crate) enum AfterServerStart {
    /// The script does nothing more, because the server replaced the shell through `exec`.
    #[default]
    ShellReplaced,
    /// The script waits for the server and exits with it.
    ExitsWithServer,
    /// The script continues when the server exits, and may start another server.
    ContinuesAfterExit,
    /// The script continues while the server runs, so the server may or may not see the script's later writes.
    RunsConcurrently,
}

/// The result of running a container's scripts.
#[derive(Debug, Clone, Default, Hash)]
pub(crate) struct ScriptOutcome {
    /// The server starts on the script's different execution paths, of which one happens in the real container.
    pub(crate) starts: Vec<ServerStart>,
    /// The missing inputs for code that the interpreter could not follow and that may start a server.
    pub(crate) unfollowed: Vec<Needs>,
    /// The missing input for a script that is mounted from an object, such as a ConfigMap, that could not be read;
    /// `None` if there is no such script.
    pub(crate) unreadable_script: Option<Needs>,
    /// The missing input for the first command that may change a running server's configuration; `None` if no command
    /// may.
    pub(crate) runtime_config_change: Option<Needs>,
    /// The files that a program other than the server reads, as in `grep requirepass /conf/redis.conf`.
    pub(crate) inspected_files: BTreeSet<String>,
    /// The paths that the script creates if they are missing, for example with `touch`, `mkdir` or a redirection.
    pub(crate) created_paths: BTreeSet<String>,
    /// The programs that were run and whose behaviour is unknown.
    pub(crate) unknown_programs: Vec<String>,
    /// The path of the last script that a command tried to run and that does not exist; `None` if no script was
    /// missing.
    pub(crate) missing_script: Option<String>,
    /// True if the container's command runs a script, either inline or from a file.
    pub(crate) has_script: bool,
    /// True if a script contains the name of a server program.
    pub(crate) mentions_server: bool,
    /// The files that were run as scripts, in order.
    pub(crate) scripts: Vec<String>,
    /// The container's files when the script exits; `None` if the script never exits or always fails.
    pub(crate) files: Option<CopyOnWrite<ContainerFiles>>,
}

impl ScriptOutcome {
    /// Records the missing input for code that the interpreter can't simulate and that may start a server. Keeps up to
    /// eight distinct entries.
    pub(crate) fn record_code_that_cannot_be_simulated(&mut self, needs: Needs) {
        if self.unfollowed.len() < 8 && !self.unfollowed.contains(&needs) {
            self.unfollowed.push(needs);
        }
    }
}
