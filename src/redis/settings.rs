//! Computes the values that `CONFIG GET *` would return for the directives that a configuration sets. They are used in
//! tests against real servers, and for directives such as `save`, whose lines add up instead of overriding each other.

use std::collections::BTreeMap;

use super::kind::ValueKind;
use super::loaded::{Applied, DefaultSavePoints, Loaded, Origin};
use super::memory::Bytes;
use super::value::parse_client_class_as_normal_replica_pubsub_index;
use super::versions::{directive_name, find_value_kind_of_directive};
use super::written::is_buffer_limit_with_client_class;

const DEFAULT_SAVE: &str = "3600 1 300 100 60 10000";
const CLIENT_CLASSES: [&str; 3] = ["normal", "slave", "pubsub"];
const DEFAULT_BUFFERS: [[u64; 3]; 3] = [[0, 0, 0], [268_435_456, 67_108_864, 60], [33_554_432, 8_388_608, 60]];

/// Returns the effective save points in the format of `CONFIG GET save`; empty if snapshots are off.
pub(crate) fn format_effective_save_points(loaded: &Loaded) -> String {
    let are_dropped = loaded.default_save_points == DefaultSavePoints::Dropped;
    let mut points = if are_dropped { String::new() } else { DEFAULT_SAVE.to_owned() };
    let mut is_first_line = true;
    for applied in loaded.all("save") {
        let words: Vec<String> =
            applied.words.iter().map(|word| String::from_utf8_lossy(word.unredacted_bytes()).into_owned()).collect();
        // The first `save` line clears the defaults, and `save ""` clears all earlier save points.
        if is_first_line || matches!(words.as_slice(), [word] if word.is_empty()) {
            points.clear();
        }
        is_first_line = false;
        for pair in words.chunks(2).filter(|pair| pair.len() == 2) {
            let numbers: Vec<String> = pair
                .iter()
                .map(|word| super::value::parse_leading_integer(word.as_bytes()).value.to_string())
                .collect();
            if !points.is_empty() {
                points.push(' ');
            }
            points.push_str(&numbers.join(" "));
        }
    }
    points
}

/// Returns true if the directive `name` takes one number, size or keyword, or save points. Two such values are equal
/// exactly if `CONFIG GET` prints them identically.
#[must_use]
pub(crate) fn has_one_plain_value(name: &str) -> bool {
    let kind = find_value_kind_of_directive(name);
    matches!(
        kind,
        Some(
            ValueKind::Bool
                | ValueKind::OneOf(_)
                | ValueKind::Int(..)
                | ValueKind::Memory(..)
                | ValueKind::LaxMemory(..)
                | ValueKind::Save
                | ValueKind::LaxSave
        )
    )
}

impl Loaded {
    /// Returns every directive that is set, with the value that `CONFIG GET` would show. Passwords are omitted.
    #[must_use]
    pub(crate) fn settings(&self) -> BTreeMap<String, String> {
        let mut settings = BTreeMap::new();
        for applied in &self.applied {
            if let Some(value) = format_as_config_get_unless_secret_or_unlisted(applied) {
                settings.insert(applied.name.to_string(), value);
            }
        }
        if settings.contains_key("save") {
            settings.insert("save".to_owned(), format_effective_save_points(self));
        }
        if let Some(directory) = &self.directory {
            settings.insert("dir".to_owned(), directory.clone());
        }
        if settings.contains_key("client-output-buffer-limit") {
            settings.insert(
                "client-output-buffer-limit".to_owned(),
                format_output_buffer_limits_of_all_client_classes(self),
            );
        }
        settings
    }
}

impl Loaded {
    /// Returns the effective value of the directive `name` in redis.conf syntax, and the origin of its last line;
    /// `None` if no line sets it. `name` may be an alias. A password is returned as `(redacted)`.
    #[must_use]
    pub(crate) fn setting(&self, name: &str) -> Option<(String, &Origin)> {
        if is_buffer_limit_with_client_class(name) {
            return self.find_buffer_limit_value_and_origin_for_client_class(name);
        }
        let applied = self.last(directive_name(name))?;
        let kind = find_value_kind_of_directive(&applied.name);
        let value = match (&*applied.name, kind) {
            ("save", _) => format_effective_save_points(self),
            ("client-output-buffer-limit", _) => format_output_buffer_limits_of_all_client_classes(self),
            ("dir", _) => self.directory.clone()?,
            (_, Some(ValueKind::Bool | ValueKind::OneOf(_))) => {
                join_arguments_with_secrets_redacted(applied).to_ascii_lowercase()
            }
            (_, Some(ValueKind::Memory(..) | ValueKind::LaxMemory(..))) => {
                Bytes::parse(applied.words.first()?.unredacted_bytes()).ok()?.to_string()
            }
            _ => join_arguments_with_secrets_redacted(applied),
        };
        Some((value, &applied.origin))
    }
}

fn join_arguments_with_secrets_redacted(applied: &Applied) -> String {
    let words: Vec<String> = applied.words.iter().map(ToString::to_string).collect();
    words.join(" ")
}

fn format_as_config_get_unless_secret_or_unlisted(applied: &Applied) -> Option<String> {
    let kind = find_value_kind_of_directive(&applied.name)?;
    let words: Vec<String> =
        applied.words.iter().map(|word| String::from_utf8_lossy(word.unredacted_bytes()).into_owned()).collect();
    let first = applied.words.first().map_or(&[] as &[u8], |word| word.unredacted_bytes());
    // `CONFIG GET *` does not list these hidden directives.
    let hidden =
        matches!(&*applied.name, "key-load-delay" | "rdb-key-save-delay" | "use-exit-on-panic" | "watchdog-period");
    if hidden || super::redacted::is_secret_directive(&applied.name) {
        return None;
    }
    Some(match kind {
        ValueKind::OneOf(_) if applied.name == "oom-score-adj" && first.eq_ignore_ascii_case(b"relative") => {
            "yes".to_owned()
        }
        ValueKind::Int(..) if applied.name == "hz" => {
            words.join(" ").parse::<i64>().unwrap_or(0).clamp(1, 500).to_string()
        }
        ValueKind::Bool | ValueKind::OneOf(_) => words.join(" ").to_ascii_lowercase(),
        ValueKind::Memory(..) | ValueKind::LaxMemory(..) => Bytes::parse(first).ok()?.0.to_string(),
        ValueKind::MemoryOrPercent if first == b"0%" => "0".to_owned(),
        ValueKind::MemoryOrPercent if !first.ends_with(b"%") => Bytes::parse(first).ok()?.0.to_string(),
        ValueKind::Octal(_) => words.join(" ").trim_start_matches('0').to_owned(),
        ValueKind::Replicaof if first.eq_ignore_ascii_case(b"no") => String::new(),
        _ => words.join(" "),
    })
}

pub(crate) fn replica_output_buffer_hard_limit(loaded: &Loaded) -> Bytes {
    let [_, [hard, ..], _] = buffer_hard_soft_seconds_for_normal_replica_pubsub(loaded);
    Bytes(hard)
}

fn format_output_buffer_limits_of_all_client_classes(loaded: &Loaded) -> String {
    let written = CLIENT_CLASSES
        .iter()
        .zip(buffer_hard_soft_seconds_for_normal_replica_pubsub(loaded))
        .map(|(class, [hard, soft, seconds])| format!("{class} {hard} {soft} {seconds}"));
    written.collect::<Vec<_>>().join(" ")
}

/// Returns the hard limit, soft limit and seconds of `client-output-buffer-limit` for the client classes normal,
/// replica and pubsub.
fn buffer_hard_soft_seconds_for_normal_replica_pubsub(loaded: &Loaded) -> [[u64; 3]; 3] {
    let mut limits = DEFAULT_BUFFERS;
    for applied in loaded.all("client-output-buffer-limit") {
        for limit in applied.words.chunks(4) {
            let [class, hard, soft, seconds] = limit else { continue };
            let Some(class) = parse_client_class_as_normal_replica_pubsub_index(class.unredacted_bytes())
                .and_then(|class| limits.get_mut(class))
            else {
                continue;
            };
            let size = |word: &super::word::Word| Bytes::parse(word.unredacted_bytes()).map_or(0, |bytes| bytes.0);
            *class = [size(hard), size(soft), seconds.text().and_then(|text| text.parse().ok()).unwrap_or(0)];
        }
    }
    limits
}
