//! Parses and validates `sentinel` directives. They are less strict than a server's directives, because Sentinel parses
//! numbers with C's `atoi`.

use std::collections::{BTreeMap, BTreeSet};

use super::loaded::{Applied, Loaded, Origin};
use super::refused::DirectiveError;
use super::value_error::ValueError;

/// A master that a Sentinel monitors, from a `sentinel monitor` line.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Monitor {
    /// The name under which the Sentinels know the master.
    pub(crate) name: String,
    /// The master's host name or IP address.
    pub(crate) host: String,
    /// The master's port.
    pub(crate) port: u16,
    /// The number of Sentinels that must agree that the master is down.
    pub(crate) quorum: u32,
    /// The file line or command-line argument that the `sentinel monitor` directive comes from.
    pub(crate) origin: Origin,
}

pub(crate) fn list_monitored_masters(loaded: &Loaded) -> Vec<Monitor> {
    loaded.all("sentinel").filter_map(parse_monitor_directive).collect()
}

fn parse_monitor_directive(applied: &Applied) -> Option<Monitor> {
    let words: Vec<String> =
        applied.words.iter().map(|word| String::from_utf8_lossy(word.unredacted_bytes()).into_owned()).collect();
    match words.as_slice() {
        [directive, name, host, port, quorum] if directive.eq_ignore_ascii_case("monitor") => Some(Monitor {
            name: name.clone(),
            host: host.clone(),
            port: u16::try_from(parse_integer_like_c_atoi(port)).unwrap_or(0),
            quorum: u32::try_from(parse_integer_like_c_atoi(quorum)).unwrap_or(0),
            origin: applied.origin.clone(),
        }),
        _ => None,
    }
}

/// Returns the hosts in the `sentinel known-sentinel` lines, by the name of the monitored master.
pub(crate) fn list_known_sentinel_hosts_by_master_name(loaded: &Loaded) -> BTreeMap<String, BTreeSet<String>> {
    let mut known: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    for applied in loaded.all("sentinel") {
        let [directive, master, host, ..] = applied.words.as_slice() else { continue };
        if directive.unredacted_bytes().eq_ignore_ascii_case(b"known-sentinel") {
            let [master, host] =
                [master, host].map(|word| String::from_utf8_lossy(word.unredacted_bytes()).into_owned());
            known.entry(master).or_default().insert(host);
        }
    }
    known
}

/// Returns true if the configuration has the line `sentinel resolve-hostnames yes`.
pub(crate) fn is_resolve_hostnames_enabled(loaded: &Loaded) -> bool {
    loaded.all("sentinel").any(|applied| {
        let mut words = applied.words.iter().map(super::word::Word::unredacted_bytes);
        words.next().is_some_and(|word| word.eq_ignore_ascii_case(b"resolve-hostnames"))
            && words.next().is_some_and(|word| word.eq_ignore_ascii_case(b"yes"))
    })
}

/// Returns true if `sentinel_line_arguments`, the arguments of a `sentinel` line, monitor a master by host name and not
/// by IP address.
pub(crate) fn monitors_master_by_host_name(sentinel_line_arguments: &[Vec<u8>]) -> bool {
    let [directive, _, host, ..] = sentinel_line_arguments else { return false };
    let host = String::from_utf8_lossy(host);
    directive.eq_ignore_ascii_case(b"monitor") && host.parse::<std::net::IpAddr>().is_err()
}

/// Validates `words`, the arguments of a `sentinel` line.
pub(crate) fn validate_sentinel_directive(words: &[Vec<u8>], loaded: &Loaded) -> Result<(), DirectiveError> {
    let text: Vec<String> = words.iter().map(|word| String::from_utf8_lossy(word).into_owned()).collect();
    let Some(directive) = text.first().map(|word| word.to_ascii_lowercase()) else { return Ok(()) };
    match (directive.as_str(), text.get(1..).unwrap_or_default()) {
        ("monitor", [name, _, port, quorum]) => validate_monitor_directive(name, port, quorum, loaded),
        (directive, values) => validate_non_monitor_directive(directive, values)
            .map_err(|error| DirectiveError::uncertain_invalid_value(error.to_string())),
    }
}

/// Validates the arguments of `sentinel monitor`. Its errors are certain, because all real servers recorded in
/// `tests/data/redis-conf/` refuse the same values.
fn validate_monitor_directive(
    master_name: &str,
    port: &str,
    quorum: &str,
    loaded: &Loaded,
) -> Result<(), DirectiveError> {
    if parse_integer_like_c_atoi(quorum) <= 0 {
        return Err(DirectiveError::certain_invalid_value("sentinel monitor: the quorum is 1 or more".to_owned()));
    }
    if !(0..=65535).contains(&parse_integer_like_c_atoi(port)) {
        return Err(DirectiveError::certain_invalid_value("sentinel monitor: the port is from 0 to 65535".to_owned()));
    }
    if list_monitored_masters(loaded).iter().any(|monitor| monitor.name == master_name) {
        return Err(DirectiveError::certain_invalid_value(
            "sentinel monitor: a master of this name is watched already".to_owned(),
        ));
    }
    Ok(())
}

/// Validates a `sentinel` directive other than `monitor`.
fn validate_non_monitor_directive(directive: &str, values: &[String]) -> Result<(), ValueError> {
    match (directive, values) {
        ("down-after-milliseconds" | "failover-timeout", [_, number]) => {
            if parse_integer_like_c_atoi(number) > 0 {
                Ok(())
            } else {
                Err(ValueError::new("it takes milliseconds above 0"))
            }
        }
        ("deny-scripts-reconfig" | "resolve-hostnames" | "announce-hostnames", [value]) => {
            let is_valid = value.eq_ignore_ascii_case("yes") || value.eq_ignore_ascii_case("no");
            if is_valid { Ok(()) } else { Err(ValueError::new("it takes yes or no")) }
        }
        ("myid", [id]) => {
            if id.len() == 40 {
                Ok(())
            } else {
                Err(ValueError::new("an id has 40 characters"))
            }
        }
        (
            "parallel-syncs"
            | "notification-script"
            | "client-reconfig-script"
            | "auth-pass"
            | "auth-user"
            | "config-epoch"
            | "leader-epoch"
            | "master-reboot-down-after-period",
            [_, _],
        )
        | ("current-epoch" | "announce-ip" | "announce-port" | "sentinel-user" | "sentinel-pass", [_])
        | ("known-slave" | "known-replica" | "rename-command", [_, _, _])
        | ("known-sentinel", [_, _, _] | [_, _, _, _]) => Ok(()),
        _ => Err(ValueError::new("not a directive of a Sentinel, or the wrong number of words")),
    }
}

/// Parses a number as C's `atoi` does: leading whitespace, a sign and digits. Any text after the digits is ignored.
fn parse_integer_like_c_atoi(text: &str) -> i64 {
    let text = text.trim_start();
    let (negative, digits) = match text.strip_prefix('-') {
        Some(rest) => (true, rest),
        None => (false, text.strip_prefix('+').unwrap_or(text)),
    };
    let end = digits.bytes().take_while(u8::is_ascii_digit).count();
    let number = digits.get(..end).and_then(|digits| digits.parse::<i64>().ok()).unwrap_or(0);
    if negative { -number } else { number }
}
