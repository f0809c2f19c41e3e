//! Validates `user` directives and ACL files, for the mistakes that keep a server from starting.

use std::collections::BTreeSet;

use super::line::split_acl_file_line;
use super::value_error::ValueError;
use super::versions::{Product, ReleaseSet};

/// The ACL users that a configuration has declared so far.
#[derive(Debug)]
pub(crate) struct AclUsers {
    names: BTreeSet<Vec<u8>>,
    /// True if the server may support ACL rules that limit a user to some databases, such as `db=0,1`, as Valkey does
    /// from 9.1.
    has_database_rules: bool,
}

impl AclUsers {
    /// Returns an empty set of users for a server that is one of `releases`.
    pub(crate) fn new_empty_for_releases(releases: ReleaseSet) -> Self {
        let has_database_rules =
            releases.any(|release| release.product == Product::Valkey && release.first >= [9, 1, 0]);
        Self { names: BTreeSet::new(), has_database_rules }
    }

    /// Validates the arguments of a `user` line and records the user's name. The error never quotes a password.
    pub(crate) fn validate_user_line_and_record_name(
        &mut self,
        user_name_and_rules: &[Vec<u8>],
    ) -> Result<(), ValueError> {
        let (name, rules) = user_name_and_rules.split_first().ok_or_else(|| ValueError::new("it takes a name"))?;
        if !self.names.insert(name.clone()) {
            return Err(ValueError::new("a user is declared once only"));
        }
        let mut all_keys = false;
        let mut all_channels = false;
        for rule in join_parenthesized_selectors_into_rules(rules)? {
            if !(self.has_database_rules && is_valkey_database_access_rule(&rule)) {
                validate_acl_rule_and_update_wildcard_flags(&rule, &mut all_keys, &mut all_channels)?;
            }
        }
        Ok(())
    }
}

/// Validates an ACL file, which may contain only `user` lines, no comments, and each user once.
pub(crate) fn validate_acl_file(text: &[u8]) -> Result<(), ValueError> {
    let mut users = AclUsers::new_empty_for_releases(ReleaseSet::all());
    for (index, line) in text.split(|byte| *byte == b'\n').enumerate() {
        let line = line.trim_ascii();
        if line.is_empty() {
            continue;
        }
        let number = index + 1;
        let words = split_acl_file_line(line);
        match words.split_first() {
            Some((keyword, rest)) if keyword == b"user" && !rest.is_empty() => {
                users
                    .validate_user_line_and_record_name(rest)
                    .map_err(|error| ValueError::new(format!("line {number}: {error}")))?;
            }
            _ => {
                return Err(ValueError::new(format!(
                    "line {number} does not start with `user` and a name; comments are not allowed"
                )));
            }
        }
    }
    Ok(())
}

const CATEGORIES: [&str; 22] = [
    "keyspace",
    "read",
    "write",
    "set",
    "sortedset",
    "list",
    "hash",
    "string",
    "bitmap",
    "hyperloglog",
    "geo",
    "stream",
    "pubsub",
    "admin",
    "fast",
    "slow",
    "blocking",
    "dangerous",
    "connection",
    "transaction",
    "scripting",
    "all",
];

/// Returns true if an ACL rule allows or forbids a command category that Redis 7.0 does not have.
pub(crate) fn names_acl_category_unknown_to_redis_7_0(rule: &[u8]) -> bool {
    let name = rule.strip_prefix(b"+@").or_else(|| rule.strip_prefix(b"-@"));
    name.is_some_and(|name| !CATEGORIES.iter().any(|category| category.as_bytes().eq_ignore_ascii_case(name)))
}

/// Returns true for an ACL rule that grants or revokes access to databases: `alldbs`, `resetdbs` or a list such as
/// `db=0,1`.
fn is_valkey_database_access_rule(rule: &[u8]) -> bool {
    let rule = rule.to_ascii_lowercase();
    let Some(numbers) = rule.strip_prefix(b"db=") else { return rule == b"alldbs" || rule == b"resetdbs" };
    numbers.split(|byte| *byte == b',').all(|number| !number.is_empty() && number.iter().all(u8::is_ascii_digit))
}

/// Joins the words of each ACL selector, such as `(~a +get)`, into a single rule. Fails if a selector is not closed.
fn join_parenthesized_selectors_into_rules(rules: &[Vec<u8>]) -> Result<Vec<Vec<u8>>, ValueError> {
    let mut merged: Vec<Vec<u8>> = Vec::new();
    let mut open_selector: Option<Vec<u8>> = None;
    for rule in rules {
        match &mut open_selector {
            Some(selector) => {
                selector.push(b' ');
                selector.extend(rule);
            }
            None if rule.first() == Some(&b'(') => open_selector = Some(rule.clone()),
            None => merged.push(rule.clone()),
        }
        if open_selector.as_ref().is_some_and(|selector| selector.ends_with(b")")) {
            merged.extend(open_selector.take());
        }
    }
    if open_selector.is_some() {
        Err(ValueError::new("a selector without its closing parenthesis"))
    } else {
        Ok(merged)
    }
}

fn validate_acl_rule_and_update_wildcard_flags(
    rule: &[u8],
    has_all_keys: &mut bool,
    has_all_channels: &mut bool,
) -> Result<(), ValueError> {
    const SYNTAX: &str = "an invalid ACL rule";
    let lower = rule.to_ascii_lowercase();
    match lower.as_slice() {
        b"on"
        | b"off"
        | b"nopass"
        | b"resetpass"
        | b"allcommands"
        | b"nocommands"
        | b"sanitize-payload"
        | b"skip-sanitize-payload"
        | b"clearselectors" => Ok(()),
        b"reset" | b"resetkeys" | b"resetchannels" => {
            *has_all_keys &= lower == b"resetchannels";
            *has_all_channels &= lower == b"resetkeys";
            Ok(())
        }
        b"allkeys" | b"~*" => {
            *has_all_keys = true;
            Ok(())
        }
        b"allchannels" | b"&*" => {
            *has_all_channels = true;
            Ok(())
        }
        _ => match rule.split_first() {
            Some((b'#' | b'!', hash)) => {
                let is_hex = hash.len() == 64 && hash.iter().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'));
                if is_hex { Ok(()) } else { Err(ValueError::new("a password's hash has 64 lower-case hex digits")) }
            }
            Some((b'~' | b'%', _)) if *has_all_keys => Err(ValueError::new("a pattern after `~*` has no effect")),
            Some((b'&', _)) if *has_all_channels => Err(ValueError::new("a pattern after `&*` has no effect")),
            Some((b'%', pattern)) => {
                let flags = pattern.split(|byte| *byte == b'~').next().unwrap_or_default();
                let is_valid =
                    pattern.contains(&b'~') && !flags.is_empty() && flags.iter().all(|flag| b"rwRW".contains(flag));
                if is_valid { Ok(()) } else { Err(ValueError::new(SYNTAX)) }
            }
            Some((b'>' | b'<' | b'~' | b'&' | b'+' | b'-' | b'(', _)) => Ok(()),
            _ => Err(ValueError::new(SYNTAX)),
        },
    }
}

#[cfg(test)]
mod tests {
    use super::validate_acl_file;

    /// As on Redis 6.2 to 8.8, and Valkey 9.1.
    #[test]
    fn quotes_are_plain_text_in_an_acl_file() {
        assert!(validate_acl_file(b"user admin on >it's  +@all\r\n").is_ok());
        assert!(validate_acl_file(b"user admin on \">two words\" +@all").is_err());
    }
}
