//! Values that stop a server, under tags whose exact release Plimsoll does not know.

use crate::support::namespace::Namespace;
use crate::support::settings::TestSettings;
use crate::support::statefulset::statefulset;

fn find_denial(image: &str, option: &str) -> Option<String> {
    let args: Vec<&str> = option.split(' ').collect();
    let set = statefulset("cart").namespace("shop").image(image).args(&args).build();
    Namespace::new(TestSettings::recommended()).apply(&set, None).1.denial
}

#[test]
fn value_is_denied_only_where_it_is_proved_wrong() {
    let superseded = ["redis:7.4", "redis:7.4.2", "redis:7-alpine", "redis:6.2", "valkey/valkey:8"];
    for (option, on_superseded, on_moving) in [
        ("--appendonly yse", true, true),
        ("--timeout 300s", true, false),
        ("--maxmemory-policy allkeys_lru", true, true),
        ("--maxmemory-policy noevicton", true, true),
        ("--maxmemory-policy lru", true, false),
        ("--maxmemory-policy allkeys-lrm", true, false),
        ("--loglevel info", true, false),
        ("--loglevel $(LEVEL)", false, false),
        ("--a-directive-of-tomorrow yes", false, false),
    ] {
        let moving = ["redis", "redis:8", "valkey/valkey:9"];
        for (images, expected) in
            [(&superseded[..], on_superseded), (&moving, on_moving), (&["corp.example/team/redis:7.4"], false)]
        {
            for image in images {
                let is_denied = find_denial(image, option).is_some_and(|denial| denial.contains("config-not-accepted"));
                assert_eq!(is_denied, expected, "{option} on {image}");
            }
        }
    }
}

#[test]
fn denial_offers_only_the_choices_of_the_release_line() {
    let denial = find_denial("redis:7.4", "--maxmemory-policy lru").unwrap();
    assert!(denial.contains("volatile-lru") && !denial.contains("volatile-lrm"), "{denial}");
}

#[test]
fn opstrees_image_is_denied_a_value_that_no_release_takes() {
    let objects = crate::support::releases::documents(include_str!("../../data/opstree-typo.yaml"));
    for settings in [TestSettings::profile("production"), TestSettings::recommended()] {
        let mut namespace = Namespace::new(settings);
        namespace.apply(&objects[0], None);
        let denial = namespace.apply(&objects[1], None).1.denial.unwrap_or_default();
        assert!(denial.contains("config-not-accepted"), "{settings:?}: {denial}");
    }
}
