//! The effective configuration of a server or Sentinel: fields for the values that most rules read, and look-up of any
//! directive.

use std::collections::BTreeMap;

use self::directives::EffectiveDirectives;
use super::assumption::{AssumedFact, ModelAssumption};
use super::delivery_kinds::Delivery;
use super::fact::{Fact, Setting};
use crate::kubernetes::Place;
use crate::needs::Needs;
use crate::redis::{Bytes, DefaultSavePoints, RefusalKind, is_secret_directive};

mod assumed;
mod command;
mod directives;
pub(crate) mod load;
mod places;
pub(crate) mod read;

/// The configuration that a server or Sentinel loads at startup, including its arguments and included files.
#[derive(Debug, Clone)]
pub struct Config {
    /// The effective maxmemory in bytes; unset if no line or argument sets it. `maxmemory 0` counts as set, to 0 bytes.
    pub maxmemory: Fact<Setting<u64>>,
    /// The effective maxmemory-policy.
    pub maxmemory_policy: Fact<Setting<String>>,
    /// The server's persistence: append-only file, RDB snapshots, both or none. It is never unset, since the server has
    /// a default.
    pub persistence: Fact<Persistence>,
    /// True if persistence is configured explicitly: the append-only file is on, or a `save` directive is present.
    pub(crate) persistence_chosen: bool,
    /// The places of the configuration files that come from Kubernetes objects such as ConfigMaps, in loading order.
    /// Later files override earlier files.
    pub files: Vec<Place>,
    /// The hard limit of a replica's output buffer in bytes, or 0 for no limit; `None` if unknown.
    pub(crate) replica_buffer_bytes: Option<u64>,
    /// The errors that redis-server finds in the configuration, each with its place.
    pub problems: Vec<ConfigProblem>,
    /// The missing input, if part of the configuration could not be read. No fix that depends on the effective
    /// configuration is applied then.
    pub(crate) unseen: Option<Needs>,
    /// The master's host, if the image's start script makes the server a replica through environment variables such as
    /// `REDIS_MASTER_HOST`; otherwise `None`.
    pub(crate) master_from_environment: Option<String>,
    /// The image's default command, which `args` must repeat before any added option; `None` if the container overrides
    /// it or no such command is known.
    pub(crate) image_command: Option<&'static [&'static str]>,
    /// The loaded directives, in which [`Config::directive`] looks up values.
    pub(crate) directives: EffectiveDirectives,
    /// The facts of the server's container that are not proved, each with the assumptions that it depends on.
    pub(crate) assumed: Vec<AssumedFact>,
    /// The part of the manifest in which an option can be appended to the server's command line, and so override every
    /// file; `None` if there is none.
    pub(crate) option_append_target: Option<OptionAppendTarget>,
    /// The delivery that reaches the server although `unseen` is set. It is only for a value that the server had before.
    pub(crate) delivery_if_unread: Option<Box<Delivery>>,
    /// The variable from another object whose options follow `args` and so override them, if all before it was read.
    pub(crate) later_flags: Option<&'static str>,
    /// The assumptions under which a directive that Plimsoll adds takes effect without side effects; empty if that is
    /// proved.
    pub(crate) delivery_assumptions: Vec<ModelAssumption>,
    /// The container's CPU limit in millicores, which limits the speed of RDB snapshots; `None` if it declares none.
    pub(crate) cpu_limit: Option<u64>,
    /// True if another workload runs Redis replicas of this server. It stays false unless the rule context includes the
    /// other workloads.
    pub(crate) has_replicas_elsewhere: bool,
}

/// The place in the manifest where an option can be appended to the end of a server's command line.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum OptionAppendTarget {
    Args,
    /// An environment variable whose value the entrypoint appends to the command line.
    Env(String),
    /// The option is appended to each command that starts the server in a shell script within `command` or `args`.
    Script,
}

impl Config {
    /// Returns true if the server can start only on a Redis version newer than those that Plimsoll knows.
    pub(crate) fn starts_only_on_redis_newer_than_known(&self) -> bool {
        let path_configs = &self.directives.path_configs;
        !path_configs.is_empty()
            && path_configs.iter().all(load::ExecutionPathConfig::exits_unless_redis_is_newer_than_known)
    }

    /// Returns the directive that the unknown name in `problem` misspells, such as `maxmemory` for `maxmemroy`; `None`
    /// if there is none, or unless the server exits at that line on every execution path.
    pub(crate) fn find_intended_directive_for_fatal_typo(&self, problem: &ConfigProblem) -> Option<&'static str> {
        let name = problem.directive.as_deref().filter(|_| problem.is_unknown && !problem.certain)?;
        let meant = crate::redis::find_intended_directive_for_typo(name)?;
        self.directives
            .path_configs
            .iter()
            .all(|path_config| path_config.exits_on_unknown_directive(name))
            .then_some(meant)
    }

    /// Returns true if the server exits at the line of `problem` on every execution path, with a refusal of `kind`.
    pub(crate) fn exits_at(&self, problem: &ConfigProblem, kind: RefusalKind) -> bool {
        let path_configs = &self.directives.path_configs;
        !path_configs.is_empty()
            && path_configs
                .iter()
                .all(|path_config| path_config.exits_at(problem.directive.as_deref(), &problem.place, kind))
    }

    /// Estimates the memory of the configuration in bytes, including the findings that its problems will produce.
    pub(crate) fn estimate_bytes_this_struct_occupies(&self) -> usize {
        const WORD: usize = 128;
        const PROBLEM: usize = 2 << 10;
        let lines = self.directives.path_configs.iter().flat_map(|path_config| &path_config.loaded.applied);
        let words: usize = lines.flat_map(|line| &line.words).map(|word| WORD + word.unredacted_bytes().len()).sum();
        words + self.problems.iter().map(|problem| PROBLEM + problem.message.len()).sum::<usize>()
    }

    /// Returns the effective value of a directive in redis.conf syntax (`768mb`, `allkeys-lru`), with the place that
    /// sets it; unset if no line sets it. `name` may be an alias. A password is returned as `(redacted)`.
    #[must_use]
    pub fn directive(&self, name: &str) -> Fact<Setting<String>> {
        self.directives.get_effective_value(name)
    }

    /// Returns the text, such as `9gb`, with which the configuration sets maxmemory to `bytes`; `None` if no line sets
    /// this value.
    pub(crate) fn find_user_spelling_of_maxmemory(&self, bytes: u64) -> Option<&str> {
        // A size may have any number of leading zeros, so limit the length of the returned text.
        const LONGEST: usize = 24;
        let mut words = self
            .directives
            .path_configs
            .iter()
            .filter_map(|path_config| path_config.loaded.last("maxmemory")?.words.first());
        let word = words.find(|word| Bytes::parse(word.unredacted_bytes()) == Ok(Bytes(bytes)))?;
        word.text().filter(|text| text.len() <= LONGEST)
    }

    /// The directives that are certainly set, as `CONFIG GET` writes their values. Passwords are left out.
    #[must_use]
    pub(crate) fn settings(&self) -> BTreeMap<String, String> {
        self.directives.list_known_settings_without_passwords()
    }

    /// Returns true if some version of a server has a directive of this name.
    pub(crate) fn is_known_directive_name(name: &str) -> bool {
        crate::redis::is_directive(name)
    }

    /// Returns true if an unread file on a volume may hold a part of the configuration.
    pub(super) fn lacks_file_on_volume(&self) -> bool {
        let mut files = self.directives.path_configs.iter().filter_map(|path| path.first_unreadable_file.as_ref());
        self.unseen.as_ref().is_some_and(Needs::is_unread_config) || files.any(Needs::is_unread_config)
    }

    /// Returns true if the part of the configuration that was read sets a maxmemory other than 0.
    pub(crate) fn has_readable_maxmemory(&self) -> bool {
        let paths = &self.directives.path_configs;
        !paths.is_empty()
            && paths.iter().all(|path| {
                let word = path.loaded.last("maxmemory").and_then(|line| line.words.first());
                word.is_some_and(|word| Bytes::parse(word.unredacted_bytes()) != Ok(Bytes(0)))
            })
    }

    /// Returns true if the server would stop saving if it got an argument, unless its save points come with that.
    pub(crate) fn needs_save_points_with_first_argument(&self) -> bool {
        self.has_default_save_points_in(&[DefaultSavePoints::DroppedByAnyArgument])
            || (self.may_have_dropped_save_points() && self.has_only_an_assumed_password())
    }

    /// Returns true if a script may start the server with no argument at all, because its password may be empty.
    fn has_only_an_assumed_password(&self) -> bool {
        let mut assumptions = self.assumed.iter().flat_map(|fact| &fact.assumptions);
        let mut applied = self.directives.path_configs.iter().flat_map(|path| &path.loaded.applied);
        self.files.is_empty()
            && self.directives.is_scripted
            && assumptions.any(|assumption| *assumption == ModelAssumption::PasswordIsOneWord)
            && applied.all(|line| is_secret_directive(&line.name))
    }

    /// Returns true if the server's arguments may have turned its snapshots off, although none of them is `--save`.
    pub(crate) fn may_have_dropped_save_points(&self) -> bool {
        self.has_default_save_points_in(&[DefaultSavePoints::MaybeDropped, DefaultSavePoints::Dropped])
    }

    fn has_default_save_points_in(&self, states: &[DefaultSavePoints]) -> bool {
        self.directives.path_configs.iter().any(|path| states.contains(&path.loaded.default_save_points))
            && self.directive("save").is_unset()
    }

    /// Returns true if a script writes the configuration file only where the volume has none, so that a server which
    /// has run keeps reading its old one.
    pub(crate) fn is_written_once(&self) -> bool {
        let mut assumptions = self.assumed.iter().flat_map(|fact| &fact.assumptions);
        assumptions.any(|assumption| *assumption == ModelAssumption::FirstStart)
    }

    /// Returns true if the directive is on the command line, which overrides every file.
    pub(crate) fn is_set_on_command_line(&self, directive: &str) -> bool {
        self.directives.is_set_on_command_line(directive)
    }

    /// Returns true if the start script passes the directive on the command line, which overrides every file.
    pub(crate) fn is_set_on_script_command_line(&self, directive: &str) -> bool {
        self.directives.is_set_on_script_command_line(directive)
    }
}

/// The mode in which a server writes its data set to disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Persistence {
    /// The server persists its data only in the append-only file.
    Aof,
    /// The server persists its data only in RDB snapshots.
    Rdb,
    /// The server writes both the append-only file and RDB snapshots.
    Both,
    /// The server has neither the append-only file nor RDB snapshots turned on.
    None,
}

impl Persistence {
    /// Returns the name of the persistence mode in the model's JSON.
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

/// A part of a configuration that redis-server rejects, or that Plimsoll can't evaluate.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConfigProblem {
    /// The place of the redis.conf line or server argument that has the problem.
    pub(crate) place: Place,
    /// The name of the offending directive, if the problem concerns one.
    pub(crate) directive: Option<String>,
    /// True if the server does not recognise the directive, whose name may then be arbitrary text.
    pub(crate) is_unknown: bool,
    /// The description of the problem, which never contains a secret value.
    pub(crate) message: String,
    /// True if every server version that the image may contain rejects the line. Otherwise the problem counts as an
    /// unknown fact.
    pub certain: bool,
}

impl ConfigProblem {
    /// Returns the user's text that the problem's message quotes, which is the name of a directive that no Redis
    /// version has; `None` if it quotes no such text. Everything else in the message is a name or number defined by
    /// Redis.
    #[must_use]
    pub(crate) fn quoted(&self) -> Option<String> {
        self.directive.clone().filter(|name| self.is_unknown && !crate::redis::is_directive(name))
    }
}
