//! `--live-credentials`: each server gets its own login and no other, and no password is ever printed.

use std::fs;
use std::process::Command;

use serde_json::json;

use super::{audit, installed, messages};
use crate::support::command::root;
use crate::support::control_plane::{run, run_folder};
use crate::support::redis::Redis;
use crate::support::statefulset::statefulset;

const CONF: &str = "maxmemory 100mb";

/// Returns true if a client has ever failed to log in. The ACL log is read with the right password.
fn got_a_wrong_password(server: &Redis, password: &str) -> bool {
    server.cli(&["--no-auth-warning", "-a", password, "acl", "log"]).lines().any(|line| line == "auth")
}

#[test]
fn each_server_gets_its_own_login_and_no_other() {
    let Some(program) = installed("each_server_gets_its_own_login_and_no_other") else { return };
    let start = |lines: &str| Redis::start(&program, &format!("{CONF}\n{lines}"));
    let cart = start("requirepass hush-admin\nuser auditor on >hush-cart +@all");
    let (ledger, alone, stranger) =
        (start("requirepass hush-shop"), start("requirepass 0123"), start("requirepass hush-own"));
    let folder = run_folder("credentials");
    let set = |namespace, name| statefulset(name).namespace(namespace).args(&["--maxmemory", "200mb"]).build();
    let dump = json!({"apiVersion": "v1", "kind": "List", "items": [set("shop", "cart"), set("shop", "ledger"), set("other", "cart")]});
    fs::write(folder.join("dump.json"), dump.to_string()).unwrap();
    fs::write(folder.join("shop"), "hush-shop\n").unwrap();
    let entries = [
        "{namespace: shop, workload: cart, container: sentinel, password: hush-sentinel}".to_owned(),
        "{namespace: shop, workload: StatefulSet/cart, user: auditor, password: hush-cart}".to_owned(),
        "{namespace: shop, passwordFile: shop}".to_owned(),
        format!("{{address: '{}', password: '0123'}}", alone.address()),
    ];
    fs::write(folder.join("logins.yaml"), format!("servers: [{}]", entries.join(", "))).unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_plimsoll"));
    command.args(["audit", "-o", "json", "--from-dump"]).arg(folder.join("dump.json"));
    command.arg("--live-credentials").arg(folder.join("logins.yaml")).env("REDISCLI_AUTH", "hush-ambient");
    for (name, server) in [("shop/cart=", &cart), ("shop/ledger=", &ledger), ("", &alone), ("other/cart=", &stranger)] {
        command.args(["--live-address", &format!("{name}{}", server.address())]);
    }
    let ran = run(&mut command, "");
    let report: serde_json::Value = serde_json::from_str(&ran.stdout).unwrap_or_else(|_| panic!("{}", ran.stderr));
    let findings = report["findings"].as_array().unwrap();
    assert_eq!(findings.iter().filter(|finding| finding["rule"] == "live-maxmemory-differs").count(), 2);
    let unasked: Vec<_> = findings.iter().filter(|finding| finding["subject"] == "live").collect();
    assert_eq!(unasked.len(), 1, "{unasked:#?}");
    assert!(unasked[0]["message"].as_str().unwrap().contains(&format!("a password for {}", stranger.address())));
    for (server, password) in [(&cart, "hush-admin"), (&ledger, "hush-shop"), (&alone, "0123"), (&stranger, "hush-own")]
    {
        assert!(!got_a_wrong_password(server, password), "{password}");
    }
    assert!(!ran.stdout.contains("hush") && !ran.stderr.contains("hush"));
    stranger.cli(&["auth", "wrong"]);
    assert!(got_a_wrong_password(&stranger, "hush-own"), "the log would have shown it");
}

#[test]
fn the_password_variable_goes_only_to_one_named_workload_or_address() {
    let Some(program) = installed("the_password_variable_goes_only_to_one_named_workload_or_address") else { return };
    let [own, stranger] =
        ["hush-own", "hush-other"].map(|word| Redis::start(&program, &format!("{CONF}\nrequirepass {word}")));
    let dump = run_folder("variable").join("dump.json");
    let sets = ["shop", "other"].map(|namespace| statefulset("cart").namespace(namespace).build());
    fs::write(&dump, json!({"apiVersion": "v1", "kind": "List", "items": sets}).to_string()).unwrap();
    for (addresses, is_used) in [
        (vec![own.address()], true),
        (vec![format!("shop/cart={}", own.address())], true),
        (vec![own.address(), stranger.address()], false),
        (vec![format!("shop/cart={}", own.address()), format!("other/cart={}", stranger.address())], false),
    ] {
        let mut command = Command::new(env!("CARGO_BIN_EXE_plimsoll"));
        command.args(["audit", "-o", "json", "--from-dump"]).arg(&dump).env("REDISCLI_AUTH", "hush-own");
        command.args(addresses.iter().map(|address| format!("--live-address={address}")));
        let ran = run(&mut command, "");
        assert_eq!(ran.stdout.contains("a password for"), !is_used, "{addresses:?}: {}{}", ran.stdout, ran.stderr);
        assert_eq!(ran.stderr.contains("$REDISCLI_AUTH was not used"), !is_used, "{addresses:?}: {}", ran.stderr);
    }
    assert!(!got_a_wrong_password(&stranger, "hush-other"));
}

#[test]
fn credentials_file_errors_are_located_without_quoting_secrets() {
    let file = run_folder("credentials").join("logins.yaml");
    for (text, words) in [
        ("servers:\n- namespace: shop\n  password: \"hush\\q\"\n", "invalid YAML at line 3"),
        ("servers:\n- namespace: shop\n  password: *hush\n", "invalid YAML"),
        ("servers:\n- {namespace: shop, password: hush, password: hush2}", "invalid YAML"),
        ("servers:\n- namespace: shop\n\tpassword: hush\n", "line 3 has a tab"),
        ("servers:\n- namespace: shop\n  password:\u{a0}hush\n", "line 3 has a no-break space"),
        ("hush", "expected one field, `servers`"),
        ("", "servers"),
        ("servers: [hush]", "entry 1 of `servers`: expected a mapping"),
        (
            "servers: [{namespace: a, password: b}, {namespace: shop, password hush}]",
            "entry 2 of `servers`: unknown field",
        ),
        ("servers: [{namespace: shop, password: 97319731}]", "`password` must be a string"),
        ("servers: [{namespace: shop, password: [hush]}]", "`password` must be a string"),
        ("servers: [{namespace: shop, passwordFile: hush}]", "`passwordFile` can't be read"),
        ("servers: [{namespace: shop, user: hush}]", "exactly one of"),
        ("servers: [{password: hush}]", "selects no servers"),
        ("servers: [{workload: cart, password: hush}]", "require `namespace`"),
        ("servers: [{namespace: '*', password: hush}]", "without wildcards"),
        ("servers: [{address: 'redis://:hush@localhost:1', password: a}]", "must be HOST:PORT"),
    ] {
        fs::write(&file, text).unwrap();
        let answer = audit(&["127.0.0.1:1".to_owned()], &["--live-credentials", file.to_str().unwrap()]);
        assert!(
            answer.code == 2 && answer.err.contains(words) && answer.err.contains("logins.yaml"),
            "{text}: {}",
            answer.err
        );
        let said = format!("{}{}", answer.out, answer.err);
        assert!(!said.contains("hush") && !said.contains("97319731"), "{text}: {said}");
    }
}

#[test]
fn documented_credentials_file_authenticates() {
    let Some(program) = installed("documented_credentials_file_authenticates") else { return };
    let server = Redis::start(&program, &format!("{CONF}\nrequirepass example-local"));
    let page = fs::read_to_string(root().join("docs/audit.md")).unwrap();
    let example = page[page.find("\nservers:\n").unwrap()..].split("```").next().unwrap();
    let file = server.folder.join("credentials.yaml");
    fs::write(&file, example.replace("localhost:6379", &server.address())).unwrap();
    fs::write(server.folder.join("shop-password"), "other").unwrap();
    let answer = audit(&[server.address()], &["--live-credentials", file.to_str().unwrap()]);
    assert_eq!((answer.code, messages(&answer).len()), (0, 0), "{}{}", answer.out, answer.err);
}
