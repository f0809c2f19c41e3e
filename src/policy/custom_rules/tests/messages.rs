//! Tests that the error for an invalid CEL expression suggests a correction.

use super::{assert_compile_error_contains, compile_cel_condition};
use crate::cel::CelExpression;
use crate::kubernetes;
use crate::policy::custom_rules::words::{FLAVOURS, KINDS, PERSISTENCES, ROLES, TOPOLOGIES};
use crate::policy::custom_rules::workload::LANGUAGE;
use crate::workload::{Flavour, Persistence, Role, Topology};

#[test]
fn syntax_error_suggests_a_correction() {
    assert_compile_error_contains(
        "workload.kind = 'Pod'",
        "column 15: not valid CEL: `=` compares nothing; write `==`",
    );
    assert_compile_error_contains("has(workload.quorum) and true", "for `and`, write `&&`");
    assert_compile_error_contains("has(workload.quorum) or true", "for `or`, write `||`");
    assert_compile_error_contains("not has(workload.quorum)", "for `not`, write `!`");
    assert_compile_error_contains("true & false", "for `&`, write `&&`");
    assert_compile_error_contains("workload.name =~ 'a'", "no pattern is taken");
    assert_compile_error_contains("workload.name == 'a", "close its quote");
    assert_compile_error_contains("has(workload.quorum", "`)` is missing here");
    assert_compile_error_contains("workload.name ==", "unexpected end of expression");
    assert_compile_error_contains("has(workload)", "has() takes a field");
    assert_compile_error_contains("workload.?quorum == 2", "ask with has(…) before");
    for text in ["true true", "workload.containers.all(in, true)", "a b", "1 ~ 2", "#", "\u{0}", "'\n'", "((("] {
        let diagnostic = compile_cel_condition(text).unwrap_err().to_string();
        for word in ["input", "token", "EOF", "viable"] {
            assert!(!diagnostic.contains(word), "the parser's own words: {diagnostic}");
        }
    }
}

#[test]
fn invalid_call_suggests_the_correct_form() {
    assert_compile_error_contains("size('a', 'b') > 1", "`size` takes one argument: size(x), found 2");
    assert_compile_error_contains("quantity() > 1", "`quantity` takes one argument: quantity(x), found 0");
    assert_compile_error_contains(
        "workload.name.startsWith('a', 'b')",
        "with one argument: text.startsWith('x'), found 2",
    );
    assert_compile_error_contains("startsWith(workload.name, 'a')", "is a method of strings");
    assert_compile_error_contains(
        "workload.containers.all(true)",
        "with a variable and an expression: list.all(x, …), found 1",
    );
    assert_compile_error_contains("len(workload.containers) > 1", "there is no function `len`; write size(x)");
    assert_compile_error_contains(
        "workload.name.lowerAscii() == 'a'",
        "there is no function `lowerAscii`; there are size, ",
    );
    assert_compile_error_contains("quantity(8) > 1", "`quantity` takes a text such as '8Gi', found int");
    assert_compile_error_contains(
        "has(workload.maxmemory_bytes) && workload.maxmemory_bytes <= '8Gi'",
        "; write quantity('8Gi')",
    );
    assert_compile_error_contains(
        "workload.containers.all(a, workload.containers.all(b, workload.containers.all(c, a.name == b.name)))",
        "make several rules",
    );
}

#[test]
fn null_error_suggests_has_on_the_whole_path() {
    let assert_suggests_has =
        |text: &str, path: &str| assert_compile_error_contains(text, &format!("; write `has({path}) && …` before it"));
    assert_suggests_has("workload.probes.liveness.timeoutSeconds >= 5", "workload.probes.liveness.timeoutSeconds");
    assert_suggests_has("workload.probes.liveness.exec.command.size() > 1", "workload.probes.liveness.exec.command");
    assert_suggests_has(
        "workload.maxmemory_origin.object.kind == 'ConfigMap'",
        "workload.maxmemory_origin.object.kind",
    );
    assert_suggests_has("workload.maxmemory_origin.object == null", "workload.maxmemory_origin");
    assert_suggests_has(
        "workload.containers.all(c, c.probes.liveness.timeoutSeconds > 1)",
        "c.probes.liveness.timeoutSeconds",
    );
    for text in ["timeoutSeconds", "failureThreshold"].map(|field| format!("workload.probes.liveness.{field}")) {
        assert!(compile_cel_condition(&format!("has({text}) && {text} >= 5")).is_ok(), "the advice is right: {text}");
    }
    let condition = CelExpression::compile_condition(&LANGUAGE, "false").unwrap();
    let message =
        CelExpression::compile_message(&LANGUAGE, "'limit ' + formatQuantity(workload.memory.limit_bytes)", &condition);
    let reported = message.unwrap_err().to_string();
    assert!(reported.ends_with("write `has(workload.memory.limit_bytes) ? … : ''` around it"), "{reported}");
}

#[test]
fn rejects_comparing_an_enum_field_with_an_unknown_value() {
    assert_compile_error_contains(
        "workload.kind == 'Statefulset'",
        "column 18: `kind` is never 'Statefulset'; did you mean `StatefulSet`?",
    );
    assert_compile_error_contains(
        "'sentinals' != workload.topology",
        "column 1: `topology` is never 'sentinals'; did you mean `sentinel`?",
    );
    assert_compile_error_contains(
        "workload.persistence in ['aof', 'AOF']",
        "`persistence` is never 'AOF'; write one of aof, rdb, both, none, unknown",
    );
    assert_compile_error_contains("workload.flavour == 'helm'", "`flavour` is never 'helm'");
    assert_compile_error_contains(
        "workload.containers.exists(c, c.role == 'exportr')",
        "`role` is never 'exportr'; did you mean `exporter`?",
    );
    for valid in
        ["workload.name == 'Statefulset'", "workload.kind == workload.name", "workload.maxmemory_policy != 'x'"]
    {
        assert!(compile_cel_condition(valid).is_ok(), "{valid}");
    }
}

#[test]
fn enum_values_match_the_model() {
    assert_eq!(Flavour::all().map(Flavour::name).collect::<Vec<_>>(), FLAVOURS);
    let topologies =
        [Topology::Standalone, Topology::Replication, Topology::Sentinel, Topology::Cluster, Topology::Unknown];
    assert_eq!(topologies.map(Topology::name), TOPOLOGIES);
    let roles = [Role::Server, Role::Sentinel, Role::Exporter, Role::Client, Role::Proxy, Role::Other];
    assert_eq!(roles.map(Role::name), ROLES);
    let persistences = [Persistence::Aof, Persistence::Rdb, Persistence::Both, Persistence::None];
    assert_eq!(persistences.map(Persistence::name), PERSISTENCES[..4]);
    assert!(kubernetes::Kind::workloads().all(|kind| KINDS.contains(&kind.name)));
}
