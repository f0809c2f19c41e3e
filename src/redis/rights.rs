//! Checks that an ACL user has the permissions that a replica, a Sentinel or a probe needs.

use super::loaded::Applied;
use super::refused::has_placeholder;
use super::word::Word;

/// The task for which a replica, a Sentinel or a probe logs in to a server.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum RedisClientTask {
    Replicate,
    Monitor,
    Ping,
}

/// The reason why a Redis ACL user can't replicate, monitor or ping a server, such as being switched off or lacking a
/// command.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum AclDenial {
    Undeclared,
    Off,
    /// The ACL user may not run the command with this name, such as `PSYNC`, which the client needs.
    Command(&'static str),
    /// The user may not use the Pub/Sub channel on which Sentinels discover each other.
    Channel,
}

/// A Redis command that a client needs for its task.
struct RequiredCommand {
    display_name: &'static str,
    /// The alternative names of the command, of which one must be allowed. For example, a replica falls back to `SYNC`.
    names: &'static [&'static str],
    categories: &'static [&'static str],
}

const ADMIN: &[&str] = &["@admin", "@slow", "@dangerous"];
const PING: RequiredCommand =
    RequiredCommand { display_name: "PING", names: &["ping"], categories: &["@fast", "@connection"] };

impl RedisClientTask {
    fn required_commands(self) -> &'static [RequiredCommand] {
        match self {
            Self::Replicate => {
                &[RequiredCommand { display_name: "PSYNC", names: &["psync", "sync"], categories: ADMIN }]
            }
            Self::Monitor => &[
                PING,
                RequiredCommand { display_name: "INFO", names: &["info"], categories: &["@slow", "@dangerous"] },
                RequiredCommand { display_name: "SLAVEOF", names: &["slaveof", "replicaof"], categories: ADMIN },
                RequiredCommand { display_name: "SUBSCRIBE", names: &["subscribe"], categories: &["@pubsub", "@slow"] },
                RequiredCommand { display_name: "PUBLISH", names: &["publish"], categories: &["@pubsub", "@fast"] },
            ],
            Self::Ping => &[PING],
        }
    }
}

/// Returns the reason why the server's `user` lines do not let `user_name` perform `task`. `has_channels_by_default` is
/// true if a new user may use all channels.
///
/// Returns `None` if the user may perform the task, or if a placeholder or an ACL selector makes the result unknown.
pub(crate) fn find_reason_acl_denies_task_to_user(
    acl_user_lines: &[Applied],
    user_name: &[u8],
    task: RedisClientTask,
    has_channels_by_default: bool,
) -> Option<AclDenial> {
    let mut declared = None;
    for user in acl_user_lines {
        let (declared_name, rules) = user.words.split_first()?;
        if has_placeholder(declared_name.unredacted_bytes()) {
            return None;
        }
        if declared_name.unredacted_bytes() == user_name {
            declared = Some(list_non_password_rules_unless_selector_or_placeholder(rules)?);
        }
    }
    let Some(rules) = declared else {
        // A user without a `user` line is reported only if the server declares other users, because a server that
        // declares none may get them at run time. The user `default` always exists.
        return (user_name != b"default" && !acl_user_lines.is_empty()).then_some(AclDenial::Undeclared);
    };
    if rules.iter().rfind(|rule| matches!(rule.as_str(), "on" | "off" | "reset")).is_none_or(|rule| rule != "on") {
        return Some(AclDenial::Off);
    }
    for command in task.required_commands() {
        if !command.names.iter().any(|name| acl_rules_allow_command(&rules, name, command.categories)) {
            return Some(AclDenial::Command(command.display_name));
        }
    }
    (task == RedisClientTask::Monitor && !may_use_sentinel_hello_channel(&rules, has_channels_by_default))
        .then_some(AclDenial::Channel)
}

/// Returns the ACL rules in lower case, omitting the password rules; `None` if a rule is a selector or has a
/// placeholder.
fn list_non_password_rules_unless_selector_or_placeholder(words: &[Word]) -> Option<Vec<String>> {
    let mut rules = Vec::new();
    for word in words.iter().map(Word::unredacted_bytes) {
        match word.first() {
            Some(b'>' | b'#' | b'!') => {}
            Some(b'(') => return None,
            _ if has_placeholder(word) => return None,
            _ => rules.push(String::from_utf8_lossy(word).to_ascii_lowercase()),
        }
    }
    Some(rules)
}

pub(super) fn acl_rules_allow_command(rules: &[String], command: &str, command_categories: &[&str]) -> bool {
    let mut is_allowed = false;
    for rule in rules {
        match (rule.as_str(), rule.split_at_checked(1)) {
            ("allcommands", _) => is_allowed = true,
            ("nocommands" | "reset", _) => is_allowed = false,
            // A rule for one subcommand, such as `+info|server`, counts as allowing the command, because the client may
            // need only that subcommand.
            (_, Some(("+", target))) if target.split('|').next() == Some(command) => is_allowed = true,
            (_, Some((sign @ ("+" | "-"), target)))
                if target == command || target == "@all" || command_categories.contains(&target) =>
            {
                is_allowed = sign == "+";
            }
            _ => {}
        }
    }
    is_allowed
}

fn may_use_sentinel_hello_channel(acl_rules: &[String], has_channels_by_default: bool) -> bool {
    let mut may_use = has_channels_by_default;
    for rule in acl_rules {
        match rule.as_str() {
            "resetchannels" => may_use = false,
            "reset" => may_use = has_channels_by_default,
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
