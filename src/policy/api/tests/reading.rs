//! Tests the values that are read from valid policies.

use super::load_policy_with_spec;
use crate::policy::action::{Action, Mode};
use crate::policy::api::files::parse_policies_and_exceptions_from_file_texts;
use crate::policy::api::load::load_profile;
use crate::policy::api::schema::{DeliveryMode, OnError, Replaces};
use crate::policy::model::Policy;
use crate::policy::profiles::{PROFILE_NAMES, PROFILES};
use crate::rules::{self, Door, Doors, Severity};

#[test]
fn every_profile_has_a_setting_for_every_rule() {
    for name in PROFILE_NAMES {
        let policy = load_profile(name).unwrap();
        assert_eq!(policy.rules.len(), rules::entries().count(), "{name}");
    }
}

#[test]
fn the_shipped_policies_can_be_applied_together() {
    let shipped: Vec<(String, String)> =
        PROFILES.iter().map(|(name, text)| ((*name).to_owned(), (*text).to_owned())).collect();
    assert_eq!(
        parse_policies_and_exceptions_from_file_texts(&crate::policy::InstallationDefaults::default(), &shipped)
            .unwrap()
            .policies
            .len(),
        PROFILES.len()
    );
}

#[test]
fn extends_a_profile_rule_by_rule() {
    let policy = load_policy_with_spec(
        "  extends: production\n  maxmemory: {ratio: 0.6}\n  rules:\n    too-few-sentinels: warn",
    );
    assert_eq!(policy.action("too-few-sentinels", Severity::High).0, Action::Warn);
    assert_eq!(policy.action("maxmemory-above-ratio", Severity::Medium).0, Action::Deny);
    assert_eq!(policy.derivation.ratio.to_string(), "0.6");
}

/// A rule entry overrides only the fields that it sets. Setting `action` also drops the profile's `severities`, and
/// setting `params` replaces the profile's parameters.
#[test]
fn a_rule_entry_inherits_unset_fields_from_the_profile() {
    let policy_with = |entry: &str| load_policy_with_spec(&format!("  extends: production\n  rules:\n    {entry}"));
    let actions = |policy: &Policy| {
        [Severity::High, Severity::Medium, Severity::Low]
            .map(|severity| policy.action("quorum-not-majority", severity).0)
    };
    assert_eq!(actions(&policy_with("probe-delay-short: off")), [Action::Deny, Action::Warn, Action::Warn]);
    assert_eq!(
        actions(&policy_with("quorum-not-majority: {severities: {low: off}}")),
        [Action::Deny, Action::Warn, Action::Off]
    );
    assert_eq!(actions(&policy_with("quorum-not-majority: audit")), [Action::Audit; 3]);
    let overridden = policy_with("quorum-not-majority: {action: audit, severities: {low: off}}");
    assert_eq!(actions(&overridden), [Action::Audit, Action::Audit, Action::Off]);
    let check = |entry: &str| format!("{:?}", policy_with(entry).rules["storage-ephemeral"].check);
    assert!(check("storage-ephemeral: warn").contains("true"), "production looks at default save points");
    assert!(check("storage-ephemeral: {params: {evenByDefault: false}}").contains("false"));
}

#[test]
fn reads_every_field_of_the_spec() {
    let policy = load_policy_with_spec(
        "  extends: production\n  priority: 100\n  match:\n    namespaces: [shop]\n    namespaceSelector: {matchLabels: {team: x}}\n\
         \x20   selector: {matchExpressions: [{key: tier, operator: In, values: [gold]}]}\n    flavours: [bitnami]\n    topologies: [sentinel]\n\
         \x20 mode: warn\n  maxmemory: {derive: ratio, ratio: 0.5, writesPerSecond: 200, snapshotSeconds: 30, override: true}\n\
         \x20 ruleset: \"0.1\"\n  delivery: deny\n  replaces: deny\n  onError: deny\n  exceptions: {namespaces: [platform], maxDays: 30}\n\
         \x20 exemptUsers: [jane, \"system:serviceaccount:platform:*\"]",
    );
    assert_eq!((policy.priority, policy.mode, policy.delivery), (100, Mode::Warn, DeliveryMode::Deny));
    assert_eq!((policy.replaces, policy.on_error), (Replaces::Deny, OnError::Deny));
    assert!(policy.derivation.override_);
    assert_eq!(
        (policy.exceptions.namespaces.as_slice(), policy.exceptions.max_days),
        (&["platform".to_owned()][..], 30)
    );
    assert!(policy.exempts("jane") && !policy.exempts("janet") && !policy.exempts("system:serviceaccount:other:x"));
    assert!(policy.exempts("system:serviceaccount:platform:flux"));
}

#[test]
fn reads_both_off_and_false_as_the_action_off() {
    for off in ["off", "false"] {
        let policy = load_policy_with_spec(&format!(
            "  rules:\n    too-few-sentinels: {off}\n    probe-delay-short: {{action: warn, severities: {{low: {off}}}}}"
        ));
        assert_eq!(policy.action("too-few-sentinels", Severity::High).0, Action::Off);
        assert_eq!(policy.action("probe-delay-short", Severity::Low).0, Action::Off);
    }
}

#[test]
fn some_rules_depend_on_the_derivation_or_on_a_cache_unless_the_policy_names_them() {
    let action = |spec: &str, rule: &str| load_policy_with_spec(spec).action(rule, Severity::Medium).0;
    let subscribers = "subscriber-buffer-not-sized";
    assert_eq!(action("  extends: production", subscribers), Action::Off);
    assert_eq!(action("  extends: resilient", subscribers), Action::Mutate);
    assert_eq!(action("  extends: resilient\n  maxmemory: {derive: ratio}", subscribers), Action::Off);
    assert_eq!(action(&format!("  rules: {{{subscribers}: {{otherwise: deny}}}}"), subscribers), Action::Mutate);

    let snapshots = "snapshot-not-kept";
    assert!(load_policy_with_spec("  extends: production").rules[snapshots].is_only_for_caches);
    assert!(!load_policy_with_spec("  extends: baseline").rules[snapshots].is_only_for_caches);
    assert_eq!(action(&format!("  extends: production\n  rules: {{{snapshots}: off}}"), snapshots), Action::Off);
}

#[test]
fn a_rule_that_is_newer_than_the_pin_at_most_warns() {
    const NEW: &str = "service-selects-other-pods";
    for (pin, written, wanted) in [
        ("0.12", "deny", (Action::Deny, Action::Deny)),
        ("0.11", "deny", (Action::Warn, Action::Warn)),
        ("0.2", "{action: warn, severities: {info: deny}}", (Action::Warn, Action::Warn)),
        ("0.11", "audit", (Action::Audit, Action::Audit)),
        ("0.11", "off", (Action::Off, Action::Off)),
    ] {
        let policy =
            load_policy_with_spec(&format!("  extends: bounded\n  ruleset: '{pin}'\n  rules: {{{NEW}: {written}}}"));
        assert_eq!(policy.action(NEW, Severity::Info), wanted, "{pin} {written}");
        assert_eq!(policy.is_advisory(NEW), pin != "0.12");
        assert_eq!(policy.action("replica-buffer-not-sized", Severity::Info).0, Action::Mutate);
    }
}

#[test]
fn a_rule_is_active_only_at_its_doors() {
    let policy = load_profile("baseline").unwrap();
    for door in [Door::Admission, Door::Files, Door::Cluster] {
        assert!(policy.list_rules_active_at(door).all(|setting| setting.info.doors.include(door)), "{door:?}");
    }
    let compares = |door| policy.list_rules_active_at(door).any(|setting| setting.info.doors == Doors::ADMISSION);
    assert!(compares(Door::Admission) && !compares(Door::Files) && !compares(Door::Cluster));
}
