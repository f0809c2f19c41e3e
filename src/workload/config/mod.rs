//! What a server or Sentinel reads at start: the values that most rules ask for, and any directive that one asks for.

use std::collections::BTreeMap;
use std::sync::Arc;

use self::directives::Directives;
use super::assumption::{AssumedFact, Assumption};
use super::fact::{Fact, Setting};
use super::unknown_fact::UnknownFact;
use crate::kubernetes::Place;
use crate::needs::Needs;
use crate::redis::Bytes;

mod assumed;
mod command;
mod directives;
pub(crate) mod load;
mod places;
pub(crate) mod read;

/// What a server or Sentinel reads at start, with arguments and included files.
#[derive(Debug, Clone)]
pub struct Config {
    /// The effective maxmemory in bytes: unset where nobody sets one. A `maxmemory 0` is set, to 0 bytes.
    pub maxmemory: Fact<Setting<u64>>,
    /// The effective maxmemory-policy.
    pub maxmemory_policy: Fact<Setting<String>>,
    /// Whether the data set is written to disk: set or unknown, since the server has a default.
    pub persistence: Fact<Persistence>,
    /// Whether somebody wrote that it is: an append-only file that is on, or save points other than the server's own.
    pub persistence_chosen: bool,
    /// The files of objects that it reads, in order: the last one wins.
    pub files: Vec<Place>,
    /// The hard limit of a replica's output buffer, in bytes, 0 for none; nothing where it could not be seen.
    pub replica_buffer_bytes: Option<u64>,
    /// What redis-server refuses in it, with places.
    pub problems: Vec<ConfigProblem>,
    /// What could not be read, if anything: no fix that depends on the effective configuration is applied then.
    pub unseen: Option<Needs>,
    /// The host of the master that the image's start script makes it follow.
    pub(crate) master_from_environment: Option<String>,
    /// The image's default command, where the container runs it and `args` have to repeat it before an option.
    pub(crate) image_command: Option<&'static [&'static str]>,
    /// What [`Config::directive`] looks up.
    pub(crate) directives: Directives,
    /// The facts of its container that rest on assumptions.
    pub(crate) assumed: Vec<AssumedFact>,
    /// The place where an option ends the command line, and so wins over every file; `None` if there is none.
    pub(crate) last_word: Option<LastWord>,
    /// The assumptions by which an added directive takes effect and disturbs nothing.
    pub(crate) delivery_assumptions: Vec<Assumption>,
    /// The container's own CPU limit in thousandths of a core, which paces its snapshots.
    pub(crate) cpu_limit: Option<u64>,
    /// Whether replicas in another workload follow the server. Only a scene that has the other workloads sets it.
    pub(crate) is_followed: bool,
    /// True if its start fits the budget only by shortcuts.
    pub(crate) rests_on_shortcuts: bool,
    /// Its container as rulesets before 0.7 read it, if the Pod projects a Secret.
    pub(crate) hidden_reading: Option<Arc<HiddenReading>>,
}

/// A container as it is read if a Secret hides the other files of its projected volume.
#[derive(Debug)]
pub(crate) struct HiddenReading {
    /// `None` if it is then not known to run Redis.
    pub(super) config: Option<Config>,
    /// The facts of the workload that are unknown only then.
    pub(super) unknown: Vec<UnknownFact>,
}

/// The place where an option ends a server's command line.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum LastWord {
    Args,
    /// A variable that the entrypoint appends.
    Env(String),
    /// The server's commands in an inline script.
    Script,
}

impl Config {
    /// Returns true if it starts only on a release that is newer than all tables.
    pub(crate) fn needs_newer_release(&self) -> bool {
        let ways = &self.directives.ways;
        !ways.is_empty() && ways.iter().all(load::LoadedWay::needs_newer_release)
    }

    /// Returns the directive that a doubtful line misspells, if each way to start ends at that line.
    pub(crate) fn find_misspelt(&self, problem: &ConfigProblem) -> Option<&'static str> {
        let name = problem.directive.as_deref().filter(|_| problem.is_unknown && !problem.certain)?;
        let meant = crate::redis::find_meant_directive(name)?;
        self.directives.ways.iter().all(|way| way.ends_at_unknown(name)).then_some(meant)
    }

    /// About how much memory it takes with the findings of its problems, in bytes.
    pub(crate) fn size(&self) -> usize {
        const WORD: usize = 128;
        const PROBLEM: usize = 2 << 10;
        let lines = self.directives.ways.iter().flat_map(|way| &way.loaded.applied);
        let words: usize = lines.flat_map(|line| &line.words).map(|word| WORD + word.bytes().len()).sum();
        let hidden = self.hidden_reading.as_ref().and_then(|hidden| hidden.config.as_ref()).map_or(0, Self::size);
        hidden + words + self.problems.iter().map(|problem| PROBLEM + problem.message.len()).sum::<usize>()
    }

    /// The effective value of a directive as redis.conf would write it (`768mb`, `allkeys-lru`), with the place that it
    /// comes from; unset where nobody writes it. An alias is as good as the name. A password reads `(redacted)`.
    #[must_use]
    pub fn directive(&self, name: &str) -> Fact<Setting<String>> {
        self.directives.find(name)
    }

    /// Returns the user's spelling of a maxmemory (`9gb`); `None` if no line sets this value.
    pub(crate) fn maxmemory_as_written(&self, bytes: u64) -> Option<&str> {
        // A size may have any number of leading zeros.
        const LONGEST: usize = 24;
        let mut words = self.directives.ways.iter().filter_map(|way| way.loaded.last("maxmemory")?.words.first());
        let word = words.find(|word| Bytes::parse(word.bytes()) == Ok(Bytes(bytes)))?;
        word.text().filter(|text| text.len() <= LONGEST)
    }

    /// The directives that are certainly set, as `CONFIG GET` writes their values. Passwords are left out.
    #[must_use]
    pub fn settings(&self) -> BTreeMap<String, String> {
        self.directives.settings()
    }

    /// Returns true if some version of a server has a directive of this name.
    pub(crate) fn is_directive(name: &str) -> bool {
        crate::redis::is_directive(name)
    }

    /// Whether the start script gives a directive on the command line, which wins over every file.
    pub(crate) fn is_given_by_script(&self, name: &str) -> bool {
        self.directives.is_given_by_script(name)
    }
}

/// How a server writes its data set to disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Persistence {
    /// The append-only file.
    Aof,
    /// Snapshots.
    Rdb,
    /// Both.
    Both,
    /// Neither.
    None,
}

impl Persistence {
    /// The name in the model's JSON.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Aof => "aof",
            Self::Rdb => "rdb",
            Self::Both => "both",
            Self::None => "none",
        }
    }
}

/// Something in a configuration that redis-server refuses, or that we can't judge.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConfigProblem {
    /// Where.
    pub place: Place,
    /// The directive, where one is named.
    pub directive: Option<String>,
    /// Whether the server does not know the directive: then its name may be any text.
    pub is_unknown: bool,
    /// What is wrong; never a secret value.
    pub message: String,
    /// Whether every version in use refuses it. Else it is an unknown fact.
    pub certain: bool,
}

impl ConfigProblem {
    /// What the message quotes of the configuration. All else in it is a name or number of Redis, and so is the directive of
    /// another version.
    #[must_use]
    pub fn quoted(&self) -> Option<String> {
        self.directive.clone().filter(|name| self.is_unknown && !crate::redis::is_directive(name))
    }
}
