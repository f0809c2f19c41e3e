//! Formats and parses the directives that Plimsoll writes, whose name or value may have several words.
//!
//! `client-output-buffer-limit` has one line for each client class, and the lines accumulate. So Plimsoll treats the
//! class as part of the directive's name, as in `client-output-buffer-limit replica`. Each word becomes a separate
//! argument, because Redis 6.2 and 7.0.0 refuse several words in one argument.

use super::loaded::{Loaded, Origin};
use super::memory::Bytes;
use super::refused::has_placeholder;
use super::server::Server;
use super::value::parse_client_class_as_normal_replica_pubsub_index;

const BUFFER_LIMIT: &str = "client-output-buffer-limit";
/// The directive name, including the client class, of the limit on a replica's output buffer.
pub(crate) const REPLICA_BUFFER: &str = "client-output-buffer-limit replica";
/// The directive name, including the client class, of the limit on a Pub/Sub subscriber's output buffer.
pub(crate) const SUBSCRIBER_BUFFER: &str = "client-output-buffer-limit pubsub";
/// The limit on the buffers of all clients together, except replicas. It can crash Redis and discard replies, so
/// Plimsoll does not write it, and a rollout drops one that a mark lists.
pub(crate) const MAXMEMORY_CLIENTS: &str = "maxmemory-clients";
/// The value of `save` that writes out the default save points. Before 7.0, each point needs an option of its own.
pub(crate) const DEFAULT_SAVE_OPTIONS: &str = "3600 1 --save 300 100 --save 60 10000";
/// An empty argument, in the syntax of both redis.conf and the shell.
pub(crate) const EMPTY_WORD: &str = "\"\"";

/// Returns the index of the client class in a name such as `client-output-buffer-limit replica`; `None` for any other
/// directive.
fn parse_client_class_index_in_buffer_limit_name(name: &str) -> Option<usize> {
    parse_client_class_as_normal_replica_pubsub_index(name.strip_prefix(BUFFER_LIMIT)?.strip_prefix(' ')?.as_bytes())
}

/// Returns true if `directive_name` is `client-output-buffer-limit` followed by a client class.
pub(crate) fn is_buffer_limit_with_client_class(directive_name: &str) -> bool {
    parse_client_class_index_in_buffer_limit_name(directive_name).is_some()
}

/// Removes the client class from a name such as `client-output-buffer-limit replica`. Returns other names unchanged.
pub(crate) fn strip_client_class_from_buffer_limit_name(name: &str) -> &str {
    if is_buffer_limit_with_client_class(name) { BUFFER_LIMIT } else { name }
}

/// Splits a line of redis.conf into the directive's name, which includes any client class, and its value; `None` if the
/// line has no space.
pub(crate) fn split_directive_name_and_value(line: &str) -> Option<(&str, &str)> {
    let (first, rest) = line.split_once(' ')?;
    match rest.split_once(' ') {
        Some((class, value)) if first == BUFFER_LIMIT => Some((line.get(..=first.len() + class.len())?, value)),
        _ => Some((first, rest)),
    }
}

/// Returns the name and value of each limit for replicas or subscribers in a `client-output-buffer-limit` line. The
/// result is empty if `name` is another directive.
pub(crate) fn list_replica_and_pubsub_limit_names_and_values(
    name: &str,
    value_words: &[String],
) -> Vec<(&'static str, String)> {
    if name != BUFFER_LIMIT {
        return Vec::new();
    }
    let mut limits = Vec::new();
    for (class, values) in value_words.chunks(4).filter_map(<[String]>::split_first) {
        let class = parse_client_class_as_normal_replica_pubsub_index(class.as_bytes());
        let name = [REPLICA_BUFFER, SUBSCRIBER_BUFFER]
            .into_iter()
            .find(|name| parse_client_class_index_in_buffer_limit_name(name) == class);
        limits.extend(name.map(|name| (name, values.join(" "))));
    }
    limits
}

/// Returns the command-line arguments that set the directive `name` to `value`.
pub(crate) fn format_directive_as_command_line_arguments(name: &str, value: &str) -> Vec<String> {
    let line = format!("--{name} {value}");
    line.split(' ').map(|word| if word == EMPTY_WORD { String::new() } else { word.to_owned() }).collect()
}

/// Returns true if the command-line arguments `arguments` may set the directive `directive`.
pub(crate) fn arguments_may_set_directive<'w>(arguments: impl Iterator<Item = &'w str>, directive: &str) -> bool {
    let class = parse_client_class_index_in_buffer_limit_name(directive);
    let mut is_within = false;
    for word in arguments {
        if let Some(option) = word.strip_prefix("--") {
            is_within = option.eq_ignore_ascii_case(strip_client_class_from_buffer_limit_name(directive));
        }
        // An argument with `$` counts as setting the directive, because a variable may expand to any client class of
        // `client-output-buffer-limit`.
        if is_within
            && (class.is_none()
                || word.contains('$')
                || parse_client_class_as_normal_replica_pubsub_index(word.as_bytes()) == class)
        {
            return true;
        }
    }
    false
}

impl Server {
    /// Returns true if every possible release reads an argument that consists of two quote characters, `""`, as an
    /// empty value. This matters for options in a shell variable, whose word splitting can't produce an empty argument.
    pub(crate) fn all_releases_unquote_and_split_single_argument(&self) -> bool {
        !self.releases.any(|release| !release.splits_single_argument)
    }
}

impl Loaded {
    /// Returns the output buffer limits for the client class in `directive_with_client_class`, and the origin of the
    /// last line that sets them. A line with a placeholder may be for any class, and is returned whole.
    pub(super) fn find_buffer_limit_value_and_origin_for_client_class(
        &self,
        directive_with_client_class: &str,
    ) -> Option<(String, &Origin)> {
        let class = parse_client_class_index_in_buffer_limit_name(directive_with_client_class)?;
        let mut setting = None;
        for applied in self.all(BUFFER_LIMIT) {
            let words: Vec<String> = applied.words.iter().map(ToString::to_string).collect();
            if words.iter().any(|word| has_placeholder(word.as_bytes())) {
                setting = Some((words.join(" "), &applied.origin));
                continue;
            }
            for limits in words.chunks(4) {
                if let [written, hard, soft, seconds] = limits
                    && parse_client_class_as_normal_replica_pubsub_index(written.as_bytes()) == Some(class)
                {
                    let [hard, soft] = [hard, soft].map(|size| Bytes::parse(size.as_bytes()).unwrap_or(Bytes(0)));
                    setting = Some((format!("{hard} {soft} {seconds}"), &applied.origin));
                }
            }
        }
        setting
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_class_is_part_of_the_name() {
        let line = "client-output-buffer-limit replica 64mb 0 0";
        assert_eq!(split_directive_name_and_value(line), Some((REPLICA_BUFFER, "64mb 0 0")));
        assert_eq!(split_directive_name_and_value("save 900 1"), Some(("save", "900 1")));
        assert_eq!(
            format_directive_as_command_line_arguments(REPLICA_BUFFER, "64mb 0 0").join("|"),
            "--client-output-buffer-limit|replica|64mb|0|0"
        );
        assert_eq!(format_directive_as_command_line_arguments("save", EMPTY_WORD), ["--save", ""]);
    }

    #[test]
    fn ignores_an_option_for_another_client_class() {
        let has = |line: &str| arguments_may_set_directive(line.split(' '), REPLICA_BUFFER);
        assert!(has("--client-output-buffer-limit normal 0 0 0 SLAVE 1mb 0 0"));
        assert!(has("--client-output-buffer-limit $(LIMITS)"));
        assert!(!has("--client-output-buffer-limit pubsub 1mb 0 0 --replicaof replica 6379"));
    }
}
