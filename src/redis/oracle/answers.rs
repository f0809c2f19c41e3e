//! Compares `versions.txt` with the recorded answers of real servers for each directive.

use std::collections::BTreeSet;

use serde_json::Value;

use crate::redis::Server;
use crate::redis::kind::ValueKind;
use crate::redis::line::QuoteSyntax;
use crate::redis::versions::{DirectiveSpec, ReleaseSet, all_known_releases, find_version_table_rows_of_directive};

/// The JSON recordings of the directives that real servers know, with their values and defaults, by product and
/// version.
const ANSWERS: [(&str, &str); 17] = [
    ("redis-6.2.5", include_str!("../../../tests/data/servers/redis-6.2.5.json")),
    ("redis-6.2.7", include_str!("../../../tests/data/servers/redis-6.2.7.json")),
    ("redis-6.2.14", include_str!("../../../tests/data/servers/redis-6.2.14.json")),
    ("redis-7.0.0", include_str!("../../../tests/data/servers/redis-7.0.0.json")),
    ("redis-7.0.4", include_str!("../../../tests/data/servers/redis-7.0.4.json")),
    ("redis-7.0.15", include_str!("../../../tests/data/servers/redis-7.0.15.json")),
    ("redis-7.2.4", include_str!("../../../tests/data/servers/redis-7.2.4.json")),
    ("redis-7.4.0", include_str!("../../../tests/data/servers/redis-7.4.0.json")),
    ("redis-7.4.1", include_str!("../../../tests/data/servers/redis-7.4.1.json")),
    ("redis-8.0.2", include_str!("../../../tests/data/servers/redis-8.0.2.json")),
    ("redis-8.2.3", include_str!("../../../tests/data/servers/redis-8.2.3.json")),
    ("redis-8.6.3", include_str!("../../../tests/data/servers/redis-8.6.3.json")),
    ("redis-8.8.0", include_str!("../../../tests/data/servers/redis-8.8.0.json")),
    ("valkey-8.1.1", include_str!("../../../tests/data/servers/valkey-8.1.1.json")),
    ("valkey-9.0.0", include_str!("../../../tests/data/servers/valkey-9.0.0.json")),
    ("valkey-9.1.0", include_str!("../../../tests/data/servers/valkey-9.1.0.json")),
    ("valkey-9.1.2", include_str!("../../../tests/data/servers/valkey-9.1.2.json")),
];

/// The directives whose recorded default depends on the machine, the build or the recording, and not on the version.
const MACHINE_DEPENDENT_DEFAULTS: [&str; 9] =
    ["maxclients", "dir", "unixsocket", "port", "save", "pidfile", "jemalloc-bg-thread", "syslog-ident", "databases"];

/// The directives that a recorded server knows, although `versions.txt` does not list them for its version.
const UNLISTED_DIRECTIVES: [(&str, &str); 5] = [
    // Redis 6.2 knows `watchdog-period` only in `CONFIG GET` and `CONFIG SET`, not in redis.conf.
    ("redis-6.2", "watchdog-period"),
    // The recorded servers know these Lua directives only because Debian backported them to older versions.
    ("redis-", "lua-enable-deprecated-api"),
    ("valkey-8.1.1", "lua-enable-deprecated-api"),
    ("valkey-8.1.1", "lua-enable-insecure-api"),
    // This directive belongs to Redis 8's built-in module for vector sets, so `versions.txt` does not list it.
    ("redis-8", "vset-force-single-threaded-execution"),
];

/// Returns the `Server` for the official image of a recorded server. `product_and_version` is like `redis-8.2.3`.
pub(super) fn server_of_official_image_without_entrypoint(product_and_version: &str) -> Server {
    let (product, version) = product_and_version.split_once('-').unwrap();
    Server::of_image(&format_official_image_reference(product, version)).without_entrypoint()
}

fn format_official_image_reference(product: &str, version: &str) -> String {
    match product {
        "valkey" => format!("valkey/valkey:{version}"),
        _ => format!("{product}:{version}"),
    }
}

/// Returns a `Server` for each image and tag that may contain the release `product_and_version`, such as `redis-8.2.3`.
pub(super) fn list_servers_for_tags_of_release_and_unknown_tags(product_and_version: &str) -> Vec<Server> {
    let (product, version) = product_and_version.split_once('-').unwrap();
    let numbers: Vec<&str> = version.split('.').collect();
    let mut tags: Vec<String> = (1..=3).map(|count| numbers[..count].join(".")).collect();
    tags.extend([format!("{version}-debian-12-r1"), "latest".to_owned()]);
    let mut servers: Vec<Server> =
        tags.iter().map(|tag| Server::of_image(&format_official_image_reference(product, tag))).collect();
    servers.extend(tags.iter().map(|tag| Server::of_image(&format!("bitnami/{product}:{tag}"))));
    servers.extend([Server::unknown(), Server::of_image("redis:5.0.14"), Server::of_image("redis:99.1")]);
    servers
}

/// Compares a row of `versions.txt` with the recorded answer of a real server. The error describes the difference.
fn check_table_row_matches_recorded_answer(directive: &DirectiveSpec, recorded: &Value) -> Result<(), String> {
    let mut words: Vec<&str> =
        recorded["words"].as_array().into_iter().flatten().map(|word| word.as_str().unwrap()).collect();
    words.sort_unstable();
    let range = recorded["range"].as_array().map(|range| {
        let mut ends = range.iter().map(|end| end.as_i64().map(i128::from).or(end.as_u64().map(i128::from)).unwrap());
        (ends.next().unwrap(), ends.next().unwrap())
    });
    let is_equal = match &directive.kind {
        ValueKind::Bool => recorded["bool"] == true,
        ValueKind::OneOf(names) | ValueKind::SomeOf(names) => {
            let mut names = names.clone();
            names.sort_unstable();
            names == words
        }
        ValueKind::Int(min, max) => range.is_none_or(|range| range == (*min, *max)),
        ValueKind::Memory(min, max) | ValueKind::LaxMemory(min, max) => {
            range.is_none_or(|(low, high)| low == i128::from(*min) && high <= i128::from(*max))
        }
        _ => words.is_empty() && recorded.get("bool").is_none(),
    };
    if !is_equal {
        return Err(format!("{:?}, it said {recorded}", directive.kind));
    }
    let default = directive.default.as_deref();
    let is_compared =
        !MACHINE_DEPENDENT_DEFAULTS.contains(&directive.spelling) && !directive.spelling.ends_with("cpulist");
    if is_compared && default.is_some_and(|default| recorded["default"] != default) {
        return Err(format!("default {default:?}, it said {recorded}"));
    }
    Ok(())
}

#[test]
fn the_version_table_matches_the_recorded_answers() {
    let mut mismatches = Vec::new();
    for (name, text) in ANSWERS {
        let answers: Value = serde_json::from_str(text).unwrap();
        let server_releases = server_of_official_image_without_entrypoint(name).releases;
        let recorded = answers["directives"].as_object().unwrap();
        let mut known = BTreeSet::new();
        for (directive_name, recorded) in recorded {
            known.insert(directive_name.as_str());
            let mut lines = find_version_table_rows_of_directive(directive_name)
                .iter()
                .filter(|line| !line.releases.intersection(server_releases).is_empty());
            match lines.next().map(|line| check_table_row_matches_recorded_answer(line, recorded)) {
                Some(Ok(())) => {}
                Some(Err(difference)) => mismatches.push(format!("{name} {directive_name}: {difference}")),
                None if UNLISTED_DIRECTIVES
                    .iter()
                    .any(|(server, unlisted)| name.starts_with(server) && directive_name == unlisted) => {}
                None => mismatches.push(format!("{name} {directive_name}: not in the table, it said {recorded}")),
            }
        }
        for line in crate::redis::versions::all_directive_specs() {
            let is_gettable = !matches!(line.kind, ValueKind::Ignored | ValueKind::Unsure) && line.default.is_some();
            // The `tls-` directives may be missing from a recording, because some recorded servers were built without
            // TLS.
            let is_built = !line.spelling.starts_with("tls-");
            if is_gettable
                && is_built
                && !line.releases.intersection(server_releases).is_empty()
                && !known.contains(line.spelling)
            {
                mismatches.push(format!("{name} {}: in the table, it knows none", line.spelling));
            }
        }
        let quotes = if answers["quotes"] == "open" { QuoteSyntax::Open } else { QuoteSyntax::Closed };
        if server_releases.any(|release| release.quotes != quotes) {
            mismatches.push(format!("{name}: quotes {quotes:?}"));
        }
    }
    assert!(mismatches.is_empty(), "{} wrong:\n{}", mismatches.len(), mismatches.join("\n"));
}

#[test]
fn each_recorded_server_maps_to_one_release() {
    let all = 0..all_known_releases().len();
    for (name, _) in ANSWERS {
        let server_releases = server_of_official_image_without_entrypoint(name).releases;
        assert_eq!(
            all.clone()
                .filter(|index| !ReleaseSet::only_release_at_version_table_index(*index)
                    .intersection(server_releases)
                    .is_empty())
                .count(),
            1,
            "{name}"
        );
    }
}
