//! Tests that Plimsoll never certainly refuses a valid redis.conf line of a release that it does not know yet. For each
//! release, the test hides that release and all later ones from `versions.txt`, and then loads the release's valid
//! lines.

use super::tags::load_server_config_from_args_and_redis_conf;
use crate::redis::kind::ValueKind;
use crate::redis::versions::{
    DirectiveSpec, KnownRelease, Product, ReleaseSet, all_directive_specs, all_known_releases,
};
use crate::redis::{RefusalKind, Server};

/// Sample values for directives whose value type has no fixed keywords or range. A sample is used only if the release
/// under test accepts it.
const SAMPLES: [&str; 16] = [
    "yes",
    "no",
    "1",
    "-1",
    "700",
    "64mb",
    "10%",
    "name",
    "/a/path",
    "10.0.0.1",
    "cache-0.example.com",
    "900 1 300 10",
    "0 200 800",
    "50 99.9",
    "cache 6379",
    "normal 0 0 0 replica 256mb 64mb 60",
];

fn list_candidate_test_values_for_directive(directive: &DirectiveSpec) -> Vec<String> {
    let mut values: Vec<String> = match &directive.kind {
        ValueKind::OneOf(names) => names.iter().map(ToString::to_string).collect(),
        ValueKind::SomeOf(names) => names.iter().map(ToString::to_string).chain([names.join(" ")]).collect(),
        ValueKind::Int(min, max) => vec![min.to_string(), max.to_string()],
        ValueKind::Memory(min, max) | ValueKind::LaxMemory(min, max) => vec![min.to_string(), max.to_string()],
        ValueKind::Events(letters) => vec![(*letters).to_owned()],
        ValueKind::Bool => vec!["yes".to_owned(), "no".to_owned()],
        // Plimsoll accepts any value for these types, but real servers do not, so no sample is known to be valid.
        ValueKind::Unsure | ValueKind::Lax => Vec::new(),
        ValueKind::Ignored => vec!["yes".to_owned(), "1000".to_owned()],
        _ => SAMPLES.map(str::to_owned).to_vec(),
    };
    values.extend(directive.default.clone().filter(|default| !default.is_empty()));
    values
}

/// Lists the image references that can contain `release`, starting with its exact tag: `redis:7.2.4`, `redis:7.2`,
/// `redis:latest` and so on.
fn list_image_references_that_may_contain_release(release: &KnownRelease) -> Vec<String> {
    let [major, minor, patch] = release.first;
    let (official, name) = match release.product {
        Product::Redis => ("redis", "redis"),
        Product::Valkey => ("valkey/valkey", "valkey"),
        Product::KeyDb => ("eqalpha/keydb", "keydb"),
    };
    vec![
        format!("{official}:{major}.{minor}.{patch}"),
        format!("{official}:{major}.{minor}"),
        format!("{official}:{major}"),
        format!("{official}:latest"),
        format!("bitnami/{name}:latest"),
        format!("registry.example.com/team/{name}:{major}.{minor}.{patch}"),
    ]
}

#[test]
fn valid_lines_of_a_release_are_not_refused_while_it_is_unlisted() {
    replay(|release, other| other.first >= release.first);
}

#[test]
fn valid_lines_of_an_unlisted_patch_are_not_refused_on_a_superseded_line() {
    replay(|release, other| other.first >= release.first && other.first[..2] == release.first[..2]);
}

/// Loads the valid lines of each release, without the tables that `is_hidden` chooses for it.
fn replay(is_hidden: fn(&KnownRelease, &KnownRelease) -> bool) {
    let mut denied = Vec::new();
    for (index, release) in all_known_releases().iter().enumerate() {
        let hidden = ReleaseSet::matching(|other| other.product == release.product && is_hidden(release, other));
        let known = ReleaseSet::all().difference(hidden);
        let hides_older_line = known.any(|other| other.product == release.product && other.first > release.first)
            && !known.any(|other| other.product == release.product && other.first[..2] == release.first[..2]);
        if hides_older_line || !known.any(|other| other.product == release.product) {
            continue;
        }
        let images = list_image_references_that_may_contain_release(release);
        let current = Server::of_image(&images[0]);
        let earlier: Vec<Server> =
            images.iter().map(|image| Server::from_image_as_if_table_listed_only(image, known)).collect();
        assert!(earlier.iter().all(|server| server.releases.intersection(hidden).is_empty()), "{}", images[0]);
        let mut replayed = 0;
        for directive in all_directive_specs()
            .iter()
            .filter(|row| !row.releases.intersection(ReleaseSet::only_release_at_version_table_index(index)).is_empty())
        {
            for value in list_candidate_test_values_for_directive(directive) {
                let line = format!("{} {value}", directive.spelling);
                if !load_server_config_from_args_and_redis_conf(&current, &["/redis.conf"], Some(&line))
                    .problems
                    .is_empty()
                {
                    continue;
                }
                replayed += 1;
                for (server, image) in earlier.iter().zip(&images) {
                    let loaded = load_server_config_from_args_and_redis_conf(server, &["/redis.conf"], Some(&line));
                    let is_wrong_value = loaded.refusals.iter().any(|(_, kind)| *kind == RefusalKind::WrongValue);
                    if is_wrong_value || loaded.problems.iter().any(|problem| problem.certain) {
                        denied.push(format!("{line}, of {}, on {image}", images[0]));
                    }
                }
            }
        }
        assert!(replayed > 500, "{}: only {replayed} lines", images[0]);
    }
    assert!(denied.is_empty(), "{} denied:\n{}", denied.len(), denied.join("\n"));
}
