//! Tests the error messages for invalid policies: all come in one pass, each with its place and the nearest valid name.

use super::{assert_load_errors, load_policy_text, load_policy_with_spec, policy_yaml_with_spec};
use crate::policy::action::Action;
use crate::rules::Severity;

#[test]
fn reports_the_line_and_column_of_an_error() {
    let errors = load_policy_text(&policy_yaml_with_spec("  maxmemory: {ratio: 1.5}")).unwrap_err();
    assert_eq!(errors.to_string(), "mine.yaml:5:22: spec.maxmemory.ratio: must be at most 1, found 1.5");
}

#[test]
fn diagnostics_have_their_place_and_the_nearest_name() {
    assert_load_errors(
        &policy_yaml_with_spec("  rules:\n    maxmemory-mising: deny"),
        &[
            "mine.yaml:6: spec.rules.maxmemory-mising: there is no rule `maxmemory-mising`; did you mean `maxmemory-missing`? (`plimsoll rules` lists them)",
        ],
    );
    assert_load_errors(
        &policy_yaml_with_spec("  extends: strict"),
        &[
            "mine.yaml:5: spec.extends: `strict` is not allowed; write one of baseline, production, cache, resilient, bounded",
        ],
    );
    assert_load_errors(
        &policy_yaml_with_spec("  maxmemory: {ratio: 1.5}"),
        &["mine.yaml:5: spec.maxmemory.ratio: must be at most 1, found 1.5"],
    );
    assert_load_errors(
        &policy_yaml_with_spec("  maxmemory: {ratio: 0}"),
        &["mine.yaml:5: spec.maxmemory.ratio: must be above 0, found 0"],
    );
    assert_load_errors(
        &policy_yaml_with_spec("  maxmemori: {ratio: 0.5}"),
        &["mine.yaml:5: spec.maxmemori: there is no field `maxmemori`; did you mean `maxmemory`?"],
    );
    assert_load_errors(
        &policy_yaml_with_spec("  rules:\n    probe-delay-short: {action: mutate, params: {minimun: 3}}"),
        &[
            "mine.yaml:6: spec.rules.probe-delay-short.params.minimun: there is no field `minimun`; did you mean `minimum`?",
        ],
    );
    assert_load_errors(
        "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: x}\nspec: {}\n",
        &[
            "mine.yaml:2: kind: expected a RedisPolicy or a RedisPolicyException of plimsoll.dev/v1alpha1, found v1 ConfigMap",
        ],
    );
    assert_load_errors("", &["mine.yaml: holds no RedisPolicy"]);
}

#[test]
fn all_diagnostics_are_reported_in_one_pass() {
    assert_load_errors(
        &policy_yaml_with_spec(
            "  priority: high\n  match:\n    namespaces: [team-*]\n    flavours: [bitnamy]\n  maxmemory: {derive: headrom}\n  ruleset: \"1\"\n\
             \x20 exemptUsers: [\"*\"]\n  rules:\n    probe-delay-short: {action: mutate, otherwise: mutate}\n    memory-limit-missing:\n\
             \x20     severities: {hi: deny}\n      params: {default: 512MiB}\n    config-not-accepted: refuse",
        ),
        &[
            "mine.yaml:5: spec.priority: must be a whole number, found the text `high`",
            "mine.yaml:7: spec.match.namespaces[0]: `team-*` is not a valid name of a namespace; for a pattern, use labels and namespaceSelector",
            "mine.yaml:8: spec.match.flavours[0]: `bitnamy` is not allowed; did you mean `bitnami`? (one of dragonfly, bitnami, bitnami-cluster, official, script, plain)",
            "mine.yaml:9: spec.maxmemory.derive: `headrom` is not allowed; did you mean `headroom`? (one of ratio, headroom, resilient)",
            "mine.yaml:10: spec.ruleset: write a number, such as 0.13, or `latest`",
            "mine.yaml:11: spec.exemptUsers[0]: `*` would exempt everybody; use mode: observe for that",
            "mine.yaml:13: spec.rules.probe-delay-short.otherwise: `mutate` is not allowed; write one of deny, warn, audit, off",
            "mine.yaml:15: spec.rules.memory-limit-missing.severities.hi: there is no severity `hi`; write one of info, low, medium, high",
            "mine.yaml:16: spec.rules.memory-limit-missing.params: `512MiB` is not an amount of memory; write it as `512Mi`",
            "mine.yaml:17: spec.rules.config-not-accepted: `refuse` is not allowed; write one of mutate, deny, warn, audit, off",
        ],
    );
}

#[test]
fn no_wildcard_exempts_all_service_accounts() {
    for user in ["system:*", "system:serviceaccount:*", "system:service*", "s*"] {
        let message = "would exempt all service accounts; name a namespace: system:serviceaccount:backup:*";
        let diagnostic = format!("mine.yaml:5: spec.exemptUsers[0]: {message}");
        assert_load_errors(&policy_yaml_with_spec(&format!("  exemptUsers: [\"{user}\"]")), &[&diagnostic]);
    }
    let policy =
        load_policy_with_spec("  exemptUsers: [\"system:serviceaccount:backup:*\", \"system:node:*\", system:admin]");
    assert!(policy.exempts("system:serviceaccount:backup:velero") && !policy.exempts("system:serviceaccount:shop:ci"));
}

#[test]
fn rejects_two_policies_with_the_same_priority() {
    let two = format!(
        "{}---\n{}",
        policy_yaml_with_spec("  priority: 7"),
        policy_yaml_with_spec("  priority: 7").replace("mine", "yours")
    );
    assert_load_errors(
        &two,
        &[
            "mine.yaml:11: spec.priority: policies mine and yours both have priority 7; the highest matching one wins whole, so give each its own",
        ],
    );
}

#[test]
fn rejects_mutate_for_a_rule_without_a_safe_fix() {
    let no_fix = "has no safe fix, so nothing can be mutated; write deny, warn, audit or off";
    assert_load_errors(
        &policy_yaml_with_spec(
            "  rules:\n    config-not-accepted: mutate\n    too-few-sentinels: {action: mutate}\n    quorum-not-majority:\n\
             \x20     severities:\n        low: mutate\n        high: {action: mutate, otherwise: deny}",
        ),
        &[
            &format!("mine.yaml:6: spec.rules.config-not-accepted: config-not-accepted {no_fix}"),
            &format!("mine.yaml:7: spec.rules.too-few-sentinels.action: too-few-sentinels {no_fix}"),
            &format!("mine.yaml:10: spec.rules.quorum-not-majority.severities.low: quorum-not-majority {no_fix}"),
            &format!(
                "mine.yaml:11: spec.rules.quorum-not-majority.severities.high.action: quorum-not-majority {no_fix}"
            ),
        ],
    );
}

#[test]
fn rejects_otherwise_without_mutate() {
    let unused_message = |action: &str| {
        format!(
            "is for what `mutate` can't fix, and the action here is {action}; leave it out, or write action: mutate"
        )
    };
    assert_load_errors(
        &policy_yaml_with_spec(
            "  rules:\n    maxmemory-missing: {action: deny, otherwise: warn}\n    maxmemory-above-ratio: {otherwise: deny}\n\
             \x20   probe-delay-short: {severities: {low: {action: off, otherwise: warn}}}",
        ),
        &[
            &format!("mine.yaml:6: spec.rules.maxmemory-missing.otherwise: {}", unused_message("deny")),
            &format!("mine.yaml:7: spec.rules.maxmemory-above-ratio.otherwise: {}", unused_message("deny")),
            &format!("mine.yaml:8: spec.rules.probe-delay-short.severities.low.otherwise: {}", unused_message("off")),
        ],
    );
    let inherited = load_policy_with_spec("  rules: {maxmemory-missing: {otherwise: deny}}");
    assert_eq!(inherited.action("maxmemory-missing", Severity::High), (Action::Mutate, Action::Deny));
}

#[test]
fn rejects_a_missing_spec_and_invalid_metadata() {
    let head = "apiVersion: plimsoll.dev/v1alpha1\nkind: RedisPolicy\n";
    assert_load_errors(&format!("{head}metadata: {{name: mine}}\n"), &["mine.yaml:1: `spec` is required"]);
    assert_load_errors(&format!("{head}metadata: {{name: mine}}\nspec:\n"), &["mine.yaml:4: spec: is empty"]);
    assert_load_errors(
        &format!("{head}metadata: {{name: My_Policy, namespace: shop}}\nspec: {{}}\n"),
        &[
            "mine.yaml:3: metadata.name: `My_Policy` is not a valid name of an object: use lower-case letters, digits, hyphens and dots, 253 at most, and start and end with a letter or digit",
            "mine.yaml:3: metadata.namespace: a RedisPolicy is cluster-scoped: leave the namespace out; spec.match selects workloads",
        ],
    );
    let as_stored = "metadata: {name: mine, uid: x, generation: 3, managedFields: [{manager: kubectl}]}\nspec: {}\nstatus: {conditions: []}\n";
    assert_eq!(load_policy_text(&format!("{head}{as_stored}")).unwrap().policies.len(), 1);
}

#[test]
fn reports_a_wrong_kind_once_with_a_suggestion() {
    let policy_kinds = "a RedisPolicy or a RedisPolicyException of plimsoll.dev/v1alpha1";
    let good = policy_yaml_with_spec("  mode: warn");
    assert_load_errors(
        &good.replace("RedisPolicy", "RedisPolicies").replace("mode", "moed"),
        &["mine.yaml:2: kind: there is no kind `RedisPolicies` in plimsoll.dev/v1alpha1; did you mean `RedisPolicy`?"],
    );
    assert_load_errors(
        &good.replace("v1alpha1", "v1"),
        &["mine.yaml:1: apiVersion: `plimsoll.dev/v1` has no RedisPolicy; write plimsoll.dev/v1alpha1"],
    );
    assert_load_errors(
        &good.replace("apiVersion: plimsoll.dev/v1alpha1\n", ""),
        &["mine.yaml:1: `apiVersion` is required: plimsoll.dev/v1alpha1"],
    );
    assert_load_errors(
        &good.replace("kind: RedisPolicy\n", ""),
        &["mine.yaml:1: `kind` is required: RedisPolicy or RedisPolicyException"],
    );
    let found = |line: usize, word: &str| format!("mine.yaml:{line}: expected {policy_kinds}, found the text `{word}`");
    assert_load_errors("- a\n- b\n", &[&found(1, "a"), &found(2, "b")]);
    assert_load_errors(
        "a: b\n",
        &[&format!("mine.yaml:1: expected {policy_kinds}, found a mapping without `kind` and `apiVersion`")],
    );
}

#[test]
fn explains_range_and_type_errors() {
    assert_load_errors(
        &policy_yaml_with_spec(
            "  priority: 99999999999\n  maxmemory: {ratio: 75%, writesPerSecond: 9999999999, snapshotSeconds: 99999999999999999999}\n\
             \x20 ruleset: 0.1\n  mode: off\n  exemptUsers: jane\n  match: {selector: {matchLabels: {redis: true}}}\n\
             \x20 exceptions: {maxDays: '30'}",
        ),
        &[
            "mine.yaml:5: spec.priority: must be at most 2147483647, found 99999999999",
            "mine.yaml:6: spec.maxmemory.ratio: must be a number, found the text `75%`; write 0.75",
            "mine.yaml:6: spec.maxmemory.writesPerSecond: must be at most 4294967295, found 9999999999",
            "mine.yaml:6: spec.maxmemory.snapshotSeconds: must be at most 4294967295, found 1e+20",
            "mine.yaml:7: spec.ruleset: must be a string, found `0.1`; put it in quotes: \"0.1\"",
            "mine.yaml:8: spec.mode: must be one of observe, warn, enforce, found `false`; YAML reads a bare on, off, yes and no so: put the word in quotes",
            "mine.yaml:9: spec.exemptUsers: must be a list, found the text `jane`; write [jane]",
            "mine.yaml:10: spec.match.selector.matchLabels.redis: must be a string, found `true`; put it in quotes: \"true\"",
            "mine.yaml:11: spec.exceptions.maxDays: must be a whole number, found the text `30`; write it without quotes",
        ],
    );
}

#[test]
fn objects_of_a_list_are_read_with_their_lines() {
    let item = |name: &str, spec: &str| {
        format!(
            "- apiVersion: plimsoll.dev/v1alpha1\n  kind: RedisPolicy\n  metadata: {{name: {name}}}\n  spec: {spec}\n"
        )
    };
    let list = |items: &str| format!("apiVersion: v1\nkind: List\nmetadata: {{resourceVersion: ''}}\nitems:\n{items}");
    let text = list(&[item("one", "{priority: 1}"), item("two", "{priority: 2}")].concat());
    assert_eq!(load_policy_text(&text).unwrap().policies.len(), 2);
    assert_load_errors(
        &list(&[item("one", "{priority: 1}"), item("two", "{priority: 1, mode: warm}")].concat()),
        &["mine.yaml:12: spec.mode: `warm` is not allowed; did you mean `warn`? (one of observe, warn, enforce)"],
    );
    assert_load_errors("apiVersion: v1\nkind: List\nitems: []\n", &["mine.yaml: holds no RedisPolicy"]);
}

#[test]
fn a_diagnostic_in_an_expression_has_the_line_of_the_file() {
    assert_load_errors(
        &policy_yaml_with_spec(
            "  customRules:\n  - name: a\n    message: m\n    expression: |\n      workload.kind == 'Pod' &&\n\n      workload.quorun == 2\n\
             \x20 - name: b\n    message: m\n    expression: !has(workload.quorum)",
        ),
        &[
            "mine.yaml:11: spec.customRules[0].expression: line 3, column 9: there is no field `quorun`; did you mean `quorum`?",
            "mine.yaml:14: spec.customRules[1].expression: YAML reads what starts with `!` as a tag and leaves it out; put the expression in quotes, or write it as a block after `|`",
        ],
    );
}
