//! Directives as Plimsoll writes them, where a name and a value are not one word each.
//!
//! `client-output-buffer-limit` takes a line for each class of clients, and the lines add up. So the class counts as part of
//! the name. Each word is an argument of its own, since Redis 6.2 and 7.0.0 refuse several in one.

use super::loaded::{Loaded, Origin};
use super::memory::Bytes;
use super::refused::has_placeholder;
use super::server::Server;
use super::value::client_class;

const BUFFER_LIMIT: &str = "client-output-buffer-limit";
/// The name of the limit on a replica's output buffer.
pub(crate) const REPLICA_BUFFER: &str = "client-output-buffer-limit replica";
/// The name of the limit on a subscriber's output buffer.
pub(crate) const SUBSCRIBER_BUFFER: &str = "client-output-buffer-limit pubsub";
/// The empty word, as redis.conf and a shell spell it.
pub(crate) const EMPTY_WORD: &str = "\"\"";

/// Returns the class of clients in a name; `None` for any other directive.
fn class_in(name: &str) -> Option<usize> {
    client_class(name.strip_prefix(BUFFER_LIMIT)?.strip_prefix(' ')?.as_bytes())
}

/// Returns true for the name of one class's output buffer limit.
pub(crate) fn is_buffer_limit(name: &str) -> bool {
    class_in(name).is_some()
}

/// Returns a name without its class of clients.
pub(crate) fn without_class(name: &str) -> &str {
    if is_buffer_limit(name) { BUFFER_LIMIT } else { name }
}

/// Splits a line into its name and its value.
pub(crate) fn split_directive(line: &str) -> Option<(&str, &str)> {
    let (first, rest) = line.split_once(' ')?;
    match rest.split_once(' ') {
        Some((class, value)) if first == BUFFER_LIMIT => Some((line.get(..=first.len() + class.len())?, value)),
        _ => Some((first, rest)),
    }
}

/// Splits the words of a line into the replicas' and the subscribers' limits, each with its name. Other lines have none.
pub(crate) fn split_buffer_limits(name: &str, words: &[String]) -> Vec<(&'static str, String)> {
    let mut limits = Vec::new();
    for (class, values) in words.chunks(4).filter_map(<[String]>::split_first).filter(|_| name == BUFFER_LIMIT) {
        let class = client_class(class.as_bytes());
        let name = [REPLICA_BUFFER, SUBSCRIBER_BUFFER].into_iter().find(|name| class_in(name) == class);
        limits.extend(name.map(|name| (name, values.join(" "))));
    }
    limits
}

/// Returns the arguments that give a server a directive.
pub(crate) fn to_arguments(name: &str, value: &str) -> Vec<String> {
    let line = format!("--{name} {value}");
    line.split(' ').map(|word| if word == EMPTY_WORD { String::new() } else { word.to_owned() }).collect()
}

/// Returns true if these words of a command line may set a directive.
pub(crate) fn has_option<'w>(words: impl Iterator<Item = &'w str>, name: &str) -> bool {
    let class = class_in(name);
    let mut is_within = false;
    for word in words {
        if let Some(option) = word.strip_prefix("--") {
            is_within = option.eq_ignore_ascii_case(without_class(name));
        }
        // A variable may hold any class.
        if is_within && (class.is_none() || word.contains('$') || client_class(word.as_bytes()) == class) {
            return true;
        }
    }
    false
}

impl Server {
    /// Returns true if it reads an argument of two quotes as the empty word, which a variable that is split at blanks can't hold.
    pub(crate) fn reads_quoted_argument(&self) -> bool {
        !self.releases.any(|release| !release.splits)
    }
}

impl Loaded {
    /// Returns the limits of one class of clients, and the line that gives them last. A line with a placeholder may be for any
    /// class, and is returned whole.
    pub(super) fn buffer_setting(&self, name: &str) -> Option<(String, &Origin)> {
        let class = class_in(name)?;
        let mut found = None;
        for applied in self.all(BUFFER_LIMIT) {
            let words: Vec<String> = applied.words.iter().map(ToString::to_string).collect();
            if words.iter().any(|word| has_placeholder(word.as_bytes())) {
                found = Some((words.join(" "), &applied.origin));
                continue;
            }
            for limits in words.chunks(4) {
                if let [written, hard, soft, seconds] = limits
                    && client_class(written.as_bytes()) == Some(class)
                {
                    let [hard, soft] = [hard, soft].map(|size| Bytes::parse(size.as_bytes()).unwrap_or(Bytes(0)));
                    found = Some((format!("{hard} {soft} {seconds}"), &applied.origin));
                }
            }
        }
        found
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_class_is_part_of_the_name() {
        let line = "client-output-buffer-limit replica 64mb 0 0";
        assert_eq!(split_directive(line), Some((REPLICA_BUFFER, "64mb 0 0")));
        assert_eq!(split_directive("save 900 1"), Some(("save", "900 1")));
        assert_eq!(to_arguments(REPLICA_BUFFER, "64mb 0 0").join("|"), "--client-output-buffer-limit|replica|64mb|0|0");
        assert_eq!(to_arguments("save", EMPTY_WORD), ["--save", ""]);
    }

    #[test]
    fn an_option_for_another_class_leaves_this_one_free() {
        let has = |line: &str| has_option(line.split(' '), REPLICA_BUFFER);
        assert!(has("--client-output-buffer-limit normal 0 0 0 SLAVE 1mb 0 0"));
        assert!(has("--client-output-buffer-limit $(LIMITS)"));
        assert!(!has("--client-output-buffer-limit pubsub 1mb 0 0 --replicaof replica 6379"));
    }
}
