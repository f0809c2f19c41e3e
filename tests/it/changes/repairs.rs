//! Changes that mend a finding and leave a milder one.

use super::{Compared, edited};
use crate::support::repository::Repository;

/// A cache with the limit 256Mi and no maxmemory.
const PAGES: &str = include_str!("../../data/gate/first-maxmemory/redis.yaml");

fn compare_with(options: &str, before: &str, after: &str) -> Compared {
    let repository = Repository::new(&[("old.yaml", before), ("new.yaml", after)]);
    Compared::of(&repository.check(&format!("new.yaml --before old.yaml {options} -o json")))
}

fn with_maxmemory(size: &str) -> String {
    edited(PAGES, &[("allkeys-lru", &format!("allkeys-lru, --maxmemory, {size}"))])
}

#[test]
fn first_maxmemory_passes_unless_it_equals_the_limit_or_is_denied() {
    for (options, size, passes) in [
        ("--profile resilient", "180mb", true),
        ("--profile baseline", "200mb", true),
        ("--profile baseline", "256mb", false),
        ("--profile production", "200mb", false),
    ] {
        let compared = compare_with(options, PAGES, &with_maxmemory(size));
        assert_eq!(compared.code == 0, passes, "{options} {size}: {compared:#?}");
    }
    compare_with("", &with_maxmemory("180mb"), &with_maxmemory("200mb"))
        .fails_for("medium maxmemory-above-ratio", "200mb");
}

#[test]
fn maxmemory_allowed_by_the_profile_has_low_severity() {
    let compared = compare_with("--profile resilient", &with_maxmemory("150mb"), &with_maxmemory("180mb"));
    compared.passes_as(&["restarted"]);
    assert!(compared.findings.iter().any(|found| found.starts_with("low maxmemory-above-ratio")), "{compared:#?}");
}

#[test]
fn the_move_to_the_same_build_in_bitnamis_archive_passes() {
    let with_image = |image: &str| {
        let arguments = r#"args: [--save, "", --maxmemory-policy, allkeys-lru]"#;
        edited(PAGES, &[("redis:8.2.9", image), (arguments, "env: [{name: ALLOW_EMPTY_PASSWORD, value: 'yes'}]")])
    };
    for (folder, image) in [
        ("docker.io/bitnami", "redis:7.4.2-debian-12-r4"),
        ("bitnami", "redis:7.4"),
        ("public.ecr.aws/bitnami", "valkey:8.1.3"),
    ] {
        let [before, after] = [folder, "bitnamilegacy"].map(|folder| with_image(&format!("{folder}/{image}")));
        compare_with("", &before, &after).passes_as(&["restarted"]);
    }
    compare_with("", &with_image("bitnami/redis:latest"), &with_image("bitnamilegacy/redis:latest"))
        .fails_for("medium image-known-rce", "bitnamilegacy");
}
