//! Values that stop a server, under tags whose exact release Plimsoll does not know.

use crate::support::namespace::Namespace;
use crate::support::settings::TestSettings;
use crate::support::statefulset::statefulset;

fn find_denial(ruleset: &'static str, image: &str, option: &str) -> Option<String> {
    let args: Vec<&str> = option.split(' ').collect();
    let set = statefulset("cart").namespace("shop").image(image).args(&args).build();
    Namespace::new(TestSettings::pinned("bounded", ruleset)).apply(&set, None).1.denial
}

#[test]
fn value_is_denied_from_the_ruleset_that_has_its_proof() {
    let superseded = ["redis:7.4", "redis:7.4.2", "redis:7-alpine", "redis:6.2", "valkey/valkey:8"];
    for (option, on_superseded, on_moving) in [
        ("--appendonly yse", Some("0.6"), Some("0.8")),
        ("--timeout 300s", Some("0.6"), None),
        ("--maxmemory-policy allkeys_lru", Some("0.8"), Some("0.8")),
        ("--maxmemory-policy noevicton", Some("0.8"), Some("0.8")),
        ("--maxmemory-policy lru", Some("0.8"), None),
        ("--maxmemory-policy allkeys-lrm", Some("0.8"), None),
        ("--loglevel info", Some("0.8"), None),
        ("--loglevel $(LEVEL)", None, None),
        ("--a-directive-of-tomorrow yes", None, None),
    ] {
        let moving = ["redis", "redis:8", "valkey/valkey:9"];
        for (images, expected) in
            [(&superseded[..], on_superseded), (&moving, on_moving), (&["corp.example/team/redis:7.4"], None)]
        {
            for image in images {
                let first = ["0.6", "0.7", "0.8"].into_iter().find(|ruleset| {
                    find_denial(ruleset, image, option).is_some_and(|denial| denial.contains("config-not-accepted"))
                });
                assert_eq!(first, expected, "{option} on {image}");
            }
        }
    }
}

#[test]
fn denial_offers_only_the_choices_of_the_release_line() {
    let denial = find_denial("0.8", "redis:7.4", "--maxmemory-policy lru").unwrap();
    assert!(denial.contains("volatile-lru") && !denial.contains("volatile-lrm"), "{denial}");
}

#[test]
fn opstrees_image_is_denied_a_value_that_no_release_takes() {
    let objects = crate::support::releases::documents(include_str!("../../data/opstree-typo.yaml"));
    for settings in
        [TestSettings::profile("production"), TestSettings::pinned("production", "0.6"), TestSettings::recommended()]
    {
        let mut namespace = Namespace::new(settings);
        namespace.apply(&objects[0], None);
        let denial = namespace.apply(&objects[1], None).1.denial.unwrap_or_default();
        assert!(denial.contains("config-not-accepted"), "{settings:?}: {denial}");
    }
}
