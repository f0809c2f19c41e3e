//! Validates the values of redis.conf directives as redis-server does.

use std::net::IpAddr;

use super::kind::ValueKind;
use super::memory::Bytes;
use super::value_error::ValueError;

/// Checks that `words` are a valid value of `kind`. The error describes the expected value and never quotes the actual
/// value.
pub(crate) fn validate_directive_value(kind: &ValueKind, words: &[Vec<u8>]) -> Result<(), ValueError> {
    let first = words.first().map_or(&[] as &[u8], Vec::as_slice);
    match kind {
        ValueKind::Bool => validate_one_of(first, &["yes", "no"]),
        ValueKind::OneOf(names) => validate_one_of(first, names),
        ValueKind::SomeOf(names) => words.iter().try_for_each(|word| validate_one_of(word, names)),
        ValueKind::Int(min, max) => validate_integer(first, *min, *max),
        ValueKind::Octal(max) => validate_octal(first, *max),
        ValueKind::Memory(min, max) => validate_memory_size(first, *min, *max),
        ValueKind::LaxMemory(min, max) => validate_memory_size(strip_minus_from_zero(first), *min, *max),
        ValueKind::MemoryOrPercent => validate_memory_size_or_percent(first),
        ValueKind::SignedMemory(min) => validate_memory_size_or_negative(first, *min),
        ValueKind::NonEmptyText => validate_non_empty(first),
        ValueKind::FileName => validate_file_name_without_slash(first),
        ValueKind::NonEmptyFileName => validate_non_empty(first).and_then(|()| validate_file_name_without_slash(first)),
        ValueKind::SomeWords if words.is_empty() => Err(ValueError::new("it takes at least one value")),
        ValueKind::Save => validate_save_points(words),
        ValueKind::LaxSave => validate_save_before_redis_7(words),
        ValueKind::OutputBuffer => validate_output_buffer_limits(words),
        ValueKind::LaxOutputBuffer => validate_output_buffer_limit_before_redis_7(words),
        ValueKind::OomScores => validate_three_oom_score_adj_values(words),
        ValueKind::Events(letters) => validate_keyspace_events(first, letters),
        ValueKind::Replicaof => validate_replicaof(words),
        ValueKind::Percentiles => validate_percentiles(words),
        ValueKind::Template => validate_process_title_template(first),
        ValueKind::HostName => validate_host_name(first),
        ValueKind::Address => validate_ip_address_or_empty(first),
        ValueKind::Text
        | ValueKind::Words
        | ValueKind::SomeWords
        | ValueKind::Dir
        | ValueKind::Ignored
        | ValueKind::Lax
        | ValueKind::Unsure => Ok(()),
    }
}

fn validate_one_of(word: &[u8], choices: &[&str]) -> Result<(), ValueError> {
    if choices.iter().any(|name| name.as_bytes().eq_ignore_ascii_case(word)) {
        return Ok(());
    }
    Err(ValueError::new(format!("must be one of {}", choices.join(", "))))
}

/// Parses an integer as redis-server's `string2ll` does, which refuses whitespace, `+`, a leading zero and `-0`.
pub(crate) fn parse_integer_without_plus_or_leading_zero(word: &[u8]) -> Option<i64> {
    let text = std::str::from_utf8(word).ok()?;
    let digits = text.strip_prefix('-').unwrap_or(text);
    let has_only_digits = !digits.is_empty() && digits.bytes().all(|byte| byte.is_ascii_digit());
    let has_leading_zero = digits.starts_with('0') && (digits.len() > 1 || text.starts_with('-'));
    if has_only_digits && !has_leading_zero { text.parse().ok() } else { None }
}

fn validate_integer(word: &[u8], min: i128, max: i128) -> Result<(), ValueError> {
    match parse_integer_without_plus_or_leading_zero(word).map(i128::from) {
        Some(number) if (min..=max).contains(&number) => Ok(()),
        Some(_) => Err(ValueError::new(format!("it takes a number from {min} to {max}"))),
        None => Err(ValueError::new(format!(
            "it takes a plain number from {min} to {max}, without sign, unit or leading zero"
        ))),
    }
}

fn validate_octal(word: &[u8], max: u32) -> Result<(), ValueError> {
    let number = std::str::from_utf8(word).ok().and_then(|text| i64::from_str_radix(text.trim_start(), 8).ok());
    match number {
        Some(number) if (0..=i64::from(max)).contains(&number) => Ok(()),
        _ => Err(ValueError::new(format!("it takes an octal number from 0 to {max:o}"))),
    }
}

fn validate_memory_size(word: &[u8], min: u64, max: u64) -> Result<(), ValueError> {
    let size = Bytes::parse(word)
        .map_err(|_| ValueError::new("it takes a memory size such as `768mb` (b, k, kb, m, mb, g, gb)"))?;
    if (min..=max).contains(&size.0) {
        Ok(())
    } else {
        Err(ValueError::new(format!("it takes a memory size from {min} bytes up")))
    }
}

fn strip_minus_from_zero(word: &[u8]) -> &[u8] {
    word.strip_prefix(b"-").filter(|size| Bytes::parse(size) == Ok(Bytes(0))).unwrap_or(word)
}

fn validate_memory_size_or_negative(word: &[u8], min: i128) -> Result<(), ValueError> {
    match parse_integer_without_plus_or_leading_zero(word).map(i128::from) {
        Some(number) if number < 0 && number >= min => Ok(()),
        _ => validate_memory_size(word, 0, i64::MAX.unsigned_abs()),
    }
}

fn validate_memory_size_or_percent(word: &[u8]) -> Result<(), ValueError> {
    match word.strip_suffix(b"%") {
        Some(percent) => match parse_integer_without_plus_or_leading_zero(percent) {
            Some(0..=100) => Ok(()),
            _ => Err(ValueError::new("it takes a memory size, or a percentage from 0% to 100%")),
        },
        None => validate_memory_size(word, 0, i64::MAX.unsigned_abs()),
    }
}

fn validate_non_empty(word: &[u8]) -> Result<(), ValueError> {
    if word.is_empty() { Err(ValueError::new("it takes a value that is not empty")) } else { Ok(()) }
}

fn validate_file_name_without_slash(word: &[u8]) -> Result<(), ValueError> {
    if word.contains(&b'/') { Err(ValueError::new("it takes a file's name, not a path")) } else { Ok(()) }
}

/// The result of parsing the integer at the start of a directive's argument, as C's `strtoll` does.
pub(crate) struct LeadingInteger {
    /// The integer, or 0 if the word does not start with one.
    pub(crate) value: i64,
    /// True if the word has digits and no text after them.
    is_whole_word: bool,
}

/// Parses an integer as C's `strtoll` does: leading whitespace and a sign are accepted, and text after the digits is
/// ignored.
pub(crate) fn parse_leading_integer(word: &[u8]) -> LeadingInteger {
    let text = String::from_utf8_lossy(word);
    let text = text.trim_start();
    let (negative, digits) = match text.strip_prefix('-') {
        Some(rest) => (true, rest),
        None => (false, text.strip_prefix('+').unwrap_or(text)),
    };
    let end = digits.bytes().take_while(u8::is_ascii_digit).count();
    let value = digits.get(..end).and_then(|digits| digits.parse::<i64>().ok());
    let value = value.unwrap_or(if end == 0 { 0 } else { i64::MAX });
    LeadingInteger { value: if negative { -value } else { value }, is_whole_word: end == digits.len() && end > 0 }
}

fn validate_save_points(words: &[Vec<u8>]) -> Result<(), ValueError> {
    const TAKES: &str =
        "it takes pairs of seconds (from 1) and changes (from 0), or \"\"; a comment needs a line of its own";
    if words.is_empty() || matches!(words, [word] if word.is_empty()) {
        return Ok(());
    }
    if words.len() % 2 == 1 {
        return Err(ValueError::new(TAKES));
    }
    for (index, word) in words.iter().enumerate() {
        let LeadingInteger { value: number, is_whole_word } = parse_leading_integer(word);
        if !is_whole_word || (index % 2 == 0 && number < 1) || number < 0 {
            return Err(ValueError::new(TAKES));
        }
    }
    Ok(())
}

/// Validates `save` as Redis before 7.0 does, which checks a single pair and ignores any other number of words.
fn validate_save_before_redis_7(words: &[Vec<u8>]) -> Result<(), ValueError> {
    let [seconds, changes] = words else { return Ok(()) };
    let is_valid = parse_leading_integer(seconds).value >= 1 && parse_leading_integer(changes).value >= 0;
    if is_valid { Ok(()) } else { Err(ValueError::new("it takes seconds (from 1) and changes (from 0)")) }
}

/// Returns the index of a client class of `client-output-buffer-limit`: 0 for normal, 1 for replica and 2 for pubsub.
pub(crate) fn parse_client_class_as_normal_replica_pubsub_index(word: &[u8]) -> Option<usize> {
    let class = word.to_ascii_lowercase();
    match class.as_slice() {
        b"normal" => Some(0),
        b"slave" | b"replica" => Some(1),
        b"pubsub" => Some(2),
        _ => None,
    }
}

fn validate_output_buffer_limits(words: &[Vec<u8>]) -> Result<(), ValueError> {
    if !words.len().is_multiple_of(4) {
        return Err(ValueError::new("it takes a class, a hard limit, a soft limit and seconds"));
    }
    for limit in words.chunks(4) {
        let [class, hard, soft, seconds] = limit else { continue };
        if parse_client_class_as_normal_replica_pubsub_index(class).is_none() {
            return Err(ValueError::new("its classes are normal, replica and pubsub"));
        }
        let LeadingInteger { value: seconds, is_whole_word } = parse_leading_integer(seconds);
        if Bytes::parse(hard).is_err() || Bytes::parse(soft).is_err() || seconds < 0 || !is_whole_word {
            return Err(ValueError::new("its limits are memory sizes such as `256mb`, and then whole seconds"));
        }
    }
    Ok(())
}

/// Validates `client-output-buffer-limit` as Redis before 7.0 does, which reads an invalid size as 0.
fn validate_output_buffer_limit_before_redis_7(words: &[Vec<u8>]) -> Result<(), ValueError> {
    let [class, _, _, seconds] = words else {
        return Err(ValueError::new("it takes a class, a hard limit, a soft limit and seconds"));
    };
    if parse_client_class_as_normal_replica_pubsub_index(class).is_none() {
        return Err(ValueError::new("its classes are normal, replica and pubsub"));
    }
    if parse_leading_integer(seconds).value < 0 { Err(ValueError::new("its seconds start at 0")) } else { Ok(()) }
}

fn validate_three_oom_score_adj_values(words: &[Vec<u8>]) -> Result<(), ValueError> {
    // The order of the three values of `oom-score-adj-values` is not checked, because the server only warns about a
    // wrong order.
    if words.len() == 3
        && words.iter().all(|word| {
            matches!(parse_leading_integer(word), LeadingInteger { value: -2000..=2000, is_whole_word: true })
        })
    {
        Ok(())
    } else {
        Err(ValueError::new("it takes three numbers from -2000 to 2000"))
    }
}

fn validate_keyspace_events(word: &[u8], allowed_letters: &str) -> Result<(), ValueError> {
    if word.iter().all(|letter| allowed_letters.as_bytes().contains(letter)) {
        return Ok(());
    }
    Err(ValueError::new(format!("it takes letters of {allowed_letters}")))
}

fn validate_replicaof(words: &[Vec<u8>]) -> Result<(), ValueError> {
    let [host, port] = words else { return Err(ValueError::new("it takes a host and a port, or `no one`")) };
    if host.eq_ignore_ascii_case(b"no") && port.eq_ignore_ascii_case(b"one") {
        return Ok(());
    }
    let LeadingInteger { value: number, is_whole_word } = parse_leading_integer(port);
    if is_whole_word && (0..=65535).contains(&number) {
        Ok(())
    } else {
        Err(ValueError::new("it takes a port from 0 to 65535"))
    }
}

fn validate_percentiles(words: &[Vec<u8>]) -> Result<(), ValueError> {
    if matches!(words, [word] if word.is_empty()) {
        return Ok(());
    }
    if words.iter().all(|word| is_percentile(word)) {
        Ok(())
    } else {
        Err(ValueError::new("it takes numbers from 0 to 100"))
    }
}

fn is_percentile(word: &[u8]) -> bool {
    let number = std::str::from_utf8(word).ok().and_then(|text| text.parse::<f64>().ok());
    number.is_some_and(|number| (0.0..=100.0).contains(&number))
}

fn validate_process_title_template(word: &[u8]) -> Result<(), ValueError> {
    const NAMES: [&str; 7] = ["title", "listen-addr", "server-mode", "port", "tls-port", "unixsocket", "config-file"];
    let text = String::from_utf8_lossy(word);
    let mut rest = text.as_ref();
    while let Some((_, after_brace)) = rest.split_once('{') {
        let Some((name, after)) = after_brace.split_once('}') else { break };
        if !NAMES.contains(&name) {
            return Err(ValueError::new(format!("its parts are {{{}}}", NAMES.join("}, {"))));
        }
        rest = after;
    }
    Ok(())
}

fn validate_host_name(word: &[u8]) -> Result<(), ValueError> {
    if word.len() < 256 && word.iter().all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'.')) {
        Ok(())
    } else {
        Err(ValueError::new("it takes letters, digits, hyphens and dots"))
    }
}

fn validate_ip_address_or_empty(word: &[u8]) -> Result<(), ValueError> {
    let is_address = std::str::from_utf8(word).is_ok_and(|text| text.parse::<IpAddr>().is_ok());
    if word.is_empty() || is_address { Ok(()) } else { Err(ValueError::new("it takes an IP address")) }
}
