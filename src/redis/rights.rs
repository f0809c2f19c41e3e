//! The rights that an ACL user needs for the work of a replica, a Sentinel or a probe.

use super::loaded::Applied;
use super::refused::has_placeholder;
use super::word::Word;

/// The work for which a client logs in.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Job {
    Replicate,
    Watch,
    Ping,
}

/// The reason why a user can't do a job.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Denial {
    Undeclared,
    Off,
    /// It may not run this command.
    Command(&'static str),
    /// It may not use the channel on which Sentinels find each other.
    Channel,
}

/// A command that a job needs.
struct Command {
    shown: &'static str,
    /// Its names, any of which will do: a replica falls back on SYNC.
    names: &'static [&'static str],
    categories: &'static [&'static str],
}

const ADMIN: &[&str] = &["@admin", "@slow", "@dangerous"];
const PING: Command = Command { shown: "PING", names: &["ping"], categories: &["@fast", "@connection"] };

impl Job {
    fn commands(self) -> &'static [Command] {
        match self {
            Self::Replicate => &[Command { shown: "PSYNC", names: &["psync", "sync"], categories: ADMIN }],
            Self::Watch => &[
                PING,
                Command { shown: "INFO", names: &["info"], categories: &["@slow", "@dangerous"] },
                Command { shown: "SLAVEOF", names: &["slaveof", "replicaof"], categories: ADMIN },
                Command { shown: "SUBSCRIBE", names: &["subscribe"], categories: &["@pubsub", "@slow"] },
                Command { shown: "PUBLISH", names: &["publish"], categories: &["@pubsub", "@fast"] },
            ],
            Self::Ping => &[PING],
        }
    }
}

/// Judges a user by the `user` lines of a server. `has_channels` says whether a new user may use all channels.
///
/// Returns `None` if the user may do the job, or if a placeholder or a selector leaves that open.
pub(crate) fn find_denial(users: &[Applied], name: &[u8], job: Job, has_channels: bool) -> Option<Denial> {
    let mut declared = None;
    for user in users {
        let (own, rules) = user.words.split_first()?;
        if has_placeholder(own.bytes()) {
            return None;
        }
        if own.bytes() == name {
            declared = Some(read_rules(rules)?);
        }
    }
    let Some(rules) = declared else {
        // A server that declares no users at all may be given them at run time.
        return (name != b"default" && !users.is_empty()).then_some(Denial::Undeclared);
    };
    if rules.iter().rfind(|rule| matches!(rule.as_str(), "on" | "off" | "reset")).is_none_or(|rule| rule != "on") {
        return Some(Denial::Off);
    }
    for command in job.commands() {
        if !command.names.iter().any(|name| allows(&rules, name, command.categories)) {
            return Some(Denial::Command(command.shown));
        }
    }
    (job == Job::Watch && !may_use_hello_channel(&rules, has_channels)).then_some(Denial::Channel)
}

/// Returns the rules in lower case and without passwords.
fn read_rules(words: &[Word]) -> Option<Vec<String>> {
    let mut rules = Vec::new();
    for word in words.iter().map(Word::bytes) {
        match word.first() {
            Some(b'>' | b'#' | b'!') => {}
            Some(b'(') => return None,
            _ if has_placeholder(word) => return None,
            _ => rules.push(String::from_utf8_lossy(word).to_ascii_lowercase()),
        }
    }
    Some(rules)
}

fn allows(rules: &[String], command: &str, categories: &[&str]) -> bool {
    let mut is_allowed = false;
    for rule in rules {
        match (rule.as_str(), rule.split_at_checked(1)) {
            ("allcommands", _) => is_allowed = true,
            ("nocommands" | "reset", _) => is_allowed = false,
            // `+info|server` allows only some calls, which may be the ones that matter.
            (_, Some(("+", target))) if target.split('|').next() == Some(command) => is_allowed = true,
            (_, Some((sign @ ("+" | "-"), target)))
                if target == command || target == "@all" || categories.contains(&target) =>
            {
                is_allowed = sign == "+";
            }
            _ => {}
        }
    }
    is_allowed
}

fn may_use_hello_channel(rules: &[String], by_default: bool) -> bool {
    let mut may_use = by_default;
    for rule in rules {
        match rule.as_str() {
            "resetchannels" => may_use = false,
            "reset" => may_use = by_default,
            "allchannels" => may_use = true,
            pattern => {
                let Some(pattern) = pattern.strip_prefix('&') else { continue };
                let start = pattern.split(['*', '?', '[', '\\']).next().unwrap_or_default();
                may_use |= "__sentinel__:hello".starts_with(start);
            }
        }
    }
    may_use
}
