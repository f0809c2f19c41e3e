//! The law of advice: a user who follows any one alternative of a finding ends up better off.
//!
//! Alternatives are private types, so `src/fix/mod.rs` compiles these tests into the library's.

mod cluster;
#[expect(dead_code, reason = "the integration tests use all of it")]
#[path = "../it/support/control_plane/mod.rs"]
mod control_plane;
#[path = "../it/support/fixtures.rs"]
mod fixtures;
mod gate;
mod helm;
mod inputs;
mod invented_chart;
mod keys;
mod outcome;
#[path = "../it/support/plain.rs"]
mod plain;
#[expect(dead_code, reason = "the integration tests use all of it")]
#[path = "../it/support/redis.rs"]
mod redis;
mod servers;
#[expect(dead_code, reason = "the integration tests use all of it")]
#[path = "../it/support/settings.rs"]
mod settings;
mod walk;

use std::collections::BTreeSet;

use self::inputs::{Input, Setting, list_examples, list_files};
use self::outcome::State;
use self::settings::{LAW_SETTINGS, PROFILES, TestSettings};
use self::walk::Walk;
use crate::left_out;
use crate::rules;

/// Chooses some settings for the input with this index. Each next one has another profile and another purpose.
fn sample(settings: &[Setting], index: usize, count: usize) -> impl Iterator<Item = &Setting> {
    settings.iter().cycle().skip(index).step_by(LAW_SETTINGS.len() + 1).take(count)
}

/// Follows the advice for each input under all settings, or else under a sample that differs from input to input.
fn follow_manifests(test: &str, is_whole: bool) {
    let mut walk = Walk::default();
    let settings = Setting::list();
    let sources = [
        (list_files("tests/fixtures/advice"), settings.len()),
        (list_examples("Fails"), 4),
        (list_files("tests/fixtures"), 1),
    ];
    for (inputs, count) in sources {
        let count = if is_whole { settings.len() } else { count };
        for (index, input) in inputs.iter().enumerate() {
            for setting in sample(&settings, index, count) {
                walk.follow_in_manifests(input, setting, if count == settings.len() { &setting.name } else { "" });
            }
            assert!(walk.inputs.contains(&input.name), "{} got no setting", input.name);
        }
    }
    let undecided = rules::entries().filter(|entry| !walk.rules.contains(entry.info.id));
    println!("rules without a suggestion: {:?}", undecided.map(|entry| entry.info.id).collect::<Vec<_>>());
    walk.finish(test, 300);
}

#[test]
fn sample_returns_the_requested_number_of_distinct_settings() {
    let settings = Setting::list();
    for (index, count) in (0..40).flat_map(|index| [1, 4, settings.len()].map(|count| (index, count))) {
        let names: BTreeSet<&str> = sample(&settings, index, count).map(|setting| setting.name.as_str()).collect();
        assert_eq!(names.len(), count, "input {index}");
    }
}

#[test]
fn manifest_advice_resolves_findings_under_sampled_settings() {
    follow_manifests("law::each_kind_of_advice_for_manifests", false);
}

#[test]
#[ignore = "long: every fixture under every profile and purpose"]
fn manifest_advice_resolves_findings_under_all_settings() {
    follow_manifests("law::all_advice_for_manifests", true);
}

#[test]
fn each_fixed_example_passes_its_rule_under_every_profile() {
    let mut faults = Vec::new();
    for settings in PROFILES.map(TestSettings::profile) {
        let (setting, profile) = (Setting::new(settings, None), settings.profile);
        for Input { name, objects } in list_examples("Fixed") {
            let state = State::of(objects, &setting.policies);
            let stays = state.findings.iter().find(|judged| judged.finding.rule.as_str() == name);
            faults.extend(stays.map(|judged| format!("{name} under {profile}: {}", judged.finding.message())));
        }
    }
    assert!(faults.is_empty(), "{faults:#?}");
}
