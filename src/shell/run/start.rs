//! A server that a script starts, and what of its starts could not be followed.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::files::Files;
use super::shared::Shared;
use crate::needs::Needs;
use crate::shell::text::Text;

/// What it takes to see the configuration of servers that run side by side in one container.
pub(crate) const SEVERAL_SERVERS: Needs =
    Needs::thing("which server is meant: the start script runs several side by side; give each its own container");

/// A server or Sentinel that is started.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct Start {
    /// The program and its words.
    pub(crate) words: Vec<Text>,
    /// Optional word groups (all or none), by the index of the word in `words` that they precede.
    pub(crate) optional: Vec<(usize, Arc<[Text]>)>,
    /// Why any number of others may come behind those.
    pub(crate) rest: Option<Needs>,
    /// Its files.
    pub(crate) files: Shared<Files>,
    /// Its working directory, where it is known.
    pub(crate) directory: Option<String>,
    /// What it can read from its standard input, where that is known.
    pub(crate) input: Option<Text>,
    /// What the script does after it.
    pub(crate) after: After,
    /// Whether the image makes its command line.
    pub(crate) is_of_image: bool,
}

impl Start {
    /// Whether it is certain to be a Sentinel.
    pub(super) fn is_sentinel(&self) -> bool {
        self.words.first().and_then(Text::known).is_some_and(|program| program.ends_with("-sentinel"))
            || self.words.iter().any(|word| word.known() == Some("--sentinel"))
    }
}

/// What a script does after it started a server.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
pub(crate) enum After {
    /// Nothing: the server took the place of its shell.
    #[default]
    Nothing,
    /// It waits for the server, and ends with it.
    Ends,
    /// It goes on when the server ends, and may start another.
    GoesOn,
    /// It goes on at once: what it writes then, the server may find or not.
    IsBeside,
}

/// What running a container's scripts comes to.
#[derive(Debug, Clone, Default, Hash)]
pub(crate) struct Outcome {
    /// The starts, one of which happens.
    pub(crate) starts: Vec<Start>,
    /// What may start a server and could not be followed.
    pub(crate) hidden: Vec<Needs>,
    /// What it takes to see a script that is an object's.
    pub(crate) unread: Option<Needs>,
    /// What may change a running server's configuration.
    pub(crate) changes: Option<Needs>,
    /// Files that something else than a server was given to read: `grep requirepass /conf/redis.conf`.
    pub(crate) searched: BTreeSet<String>,
    /// Files and folders that a command makes if they are not there.
    pub(crate) made: BTreeSet<String>,
    /// Programs that were run and are not known.
    pub(crate) programs: Vec<String>,
    /// The last script that was to be run and is not there.
    pub(crate) missing_script: Option<String>,
    /// Whether a script was run.
    pub(crate) has_script: bool,
    /// Whether a script speaks of a server.
    pub(crate) names_server: bool,
    /// The files that were run as scripts, in order.
    pub(crate) scripts: Vec<String>,
    /// The files when the script ends, where it does.
    pub(crate) files: Option<Shared<Files>>,
}

impl Outcome {
    /// Adds what may start a server, once.
    pub(crate) fn hide(&mut self, needs: Needs) {
        if self.hidden.len() < 8 && !self.hidden.contains(&needs) {
            self.hidden.push(needs);
        }
    }
}
