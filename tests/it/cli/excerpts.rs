//! Source lines in `check --details`, the count of fixes, `-o short` and the progress bar.

use std::fs;
use std::io::{Read as _, Write as _};
use std::path::Path;
use std::process::{Command, Stdio};

use regex::Regex;
use serde_json::{Value, json};

use crate::support::command::{piped, plimsoll, root};
use crate::support::left_out::left_out;
use crate::support::policy::file_with_only;
use crate::support::releases::documents;
use crate::support::settings::NEWEST_RULESET;

const CONFIG_MAP: &str = "\
apiVersion: v1
kind: ConfigMap
metadata: {name: conf}
data:
  redis.conf: |
    # Größe
    requirepass hunter2
    maxmemory 9gb
";
const SET: &str = "\
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: cart}
spec:
  template:
    spec:
      volumes: [{name: conf, configMap: {name: conf}}]
      containers:
        - name: redis
          image: redis:7.4.11
          volumeMounts: [{name: conf, mountPath: /conf}]
          resources:
            limits: {memory: 1Gi}
          args: [/conf/redis.conf]
";

fn check_only(rule: &str, paths: &[&str], input: &str) -> String {
    let policy = file_with_only("baseline", &[rule]);
    piped(&[&["check", "--all", "--details", "--policy", &policy], paths].concat(), input).out
}

fn source_lines(out: &str) -> Vec<&str> {
    let numbered = Regex::new(r"^ +\d+ \| ").unwrap();
    out.lines().filter(|line| numbered.is_match(line)).collect()
}

#[test]
fn standard_input_has_a_caret_in_redis_conf_and_a_label_at_the_limit() {
    let expected = "
      8 |     maxmemory 9gb
        |     ^^^^^^^^^^^^^
     22 |             limits: {memory: 1Gi}
        |                              --- the limit
";
    for line_end in ["\n", "\r\n"] {
        let input = format!("{CONFIG_MAP}---\n{SET}").replace('\n', line_end);
        let out = check_only("maxmemory-above-ratio", &["-"], &input);
        assert!(out.contains(expected), "{out}");
    }
}

#[test]
#[cfg(target_os = "linux")]
fn dev_stdin_path_gets_source_excerpts() {
    let out = check_only("maxmemory-above-ratio", &["/dev/stdin"], &format!("{CONFIG_MAP}---\n{SET}"));
    assert!(out.contains("/dev/stdin:8:5") && out.contains("      8 |     maxmemory 9gb\n"), "{out}");
}

#[test]
fn excerpt_shows_a_related_location_in_another_file() {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("conf.yaml"), CONFIG_MAP).unwrap();
    fs::write(folder.path().join("set.yaml"), SET).unwrap();
    let out = check_only("maxmemory-above-ratio", &[folder.path().to_str().unwrap()], "");
    assert!(out.contains("      8 |     maxmemory 9gb\n"), "{out}");
    assert!(out.contains("set.yaml:13:30\n     13 |             limits: {memory: 1Gi}\n"), "{out}");
}

#[test]
fn a_misspelt_directive_is_shown_without_its_value() {
    let input = format!("{CONFIG_MAP}---\n{SET}").replace("requirepass", "requirepas").replace("7.4.11", "7.4.1");
    let out = check_only("config-not-accepted", &["-"], &input);
    assert!(out.contains("      7 |     requirepas …\n        |     ^^^^^^^^^^\n"), "{out}");
}

/// Containers with a password near a value that a rule reports.
fn containers_with(password: &str) -> Vec<Value> {
    let script = format!("redis-server --requirepass \\\n  '{password}' --maxmemory 9gb\n");
    vec![
        json!({"args": ["--requirepass", password, "--maxmemory", "9gb"]}),
        json!({"args": ["--maxmemory", "9gb", "--masterauth", password]}),
        json!({"args": ["--user", "default", "on", format!(">{password}"), "--maxmemory", "9gb"]}),
        json!({"command": ["sh", "-c", format!("redis-server --maxmemory 9gb --requirepass '{password}'")]}),
        json!({"command": ["sh", "-c", script]}),
        json!({"command": ["sh", "-c", format!("P='{password}'; redis-server --maxmemory 9gb --requirepass $P")]}),
        json!({"env": [{"value": password, "name": "P"}], "args": ["--requirepass", "$(P)", "--maxmemory", "9gb"]}),
        json!({"image": "bitnami/redis:8.0", "env": [{"name": "REDIS_PASSWORD", "value": password}]}),
        json!({"livenessProbe": {"exec": {"command": ["redis-cli", "-a", password, "ping"]}, "timeoutSeconds": 1}}),
        json!({"livenessProbe": {"exec": {"command": ["redis-cli", "-u", format!("redis://:{password}@a"), "ping"]}}}),
    ]
}

#[test]
fn excerpts_redact_passwords_in_every_yaml_and_json_layout() {
    let mut objects =
        vec![json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "s"}, "data": {"p": "hunter2"}})];
    for password in ["hunter2", "a, name: hunter2", "/hunter2", "maxmemory hunter2", "a\", \"hunter2"] {
        for fields in containers_with(password) {
            let mut set = documents(SET).remove(0);
            set["metadata"]["name"] = json!(format!("cart-{}", objects.len()));
            let container = set["spec"]["template"]["spec"]["containers"][0].as_object_mut().unwrap();
            container.remove("args");
            container.extend(fields.as_object().unwrap().clone());
            objects.push(set);
        }
    }
    objects.extend(documents(&format!("{CONFIG_MAP}---\n{SET}")));
    let list = json!({"apiVersion": "v1", "kind": "List", "items": objects});
    let block = serde_saphyr::to_string(&list).unwrap();
    let flow = list.to_string().replace("\":", "\": ").replace("\",\"", "\", \"");
    for layout in [list.to_string(), format!("{list:#}"), block, flow] {
        let out = piped(&["check", "-", "--all", "--details", "--profile", "production"], layout).out;
        assert!(source_lines(&out).len() > 100 && out.contains("(redacted)"), "{out}");
        assert_eq!(out.lines().find(|line| line.contains("hunter2")), None);
    }
}

#[test]
fn long_source_line_is_truncated_around_the_finding() {
    let mut set = documents(SET).remove(0);
    set["metadata"]["annotations"] = json!({"note": "ü".repeat(50_000)});
    set["spec"]["template"]["spec"]["containers"][0]["resources"]["requests"] = json!({"memory": "256Mi"});
    set["status"] = json!({"name": "ü".repeat(50_000)});
    let out = check_only("memory-request-below-limit", &["-"], &set.to_string());
    let lines = source_lines(&out);
    assert!(lines.iter().any(|line| line.contains(r#"… "memory":"256Mi""#)), "{out}");
    assert!(lines.iter().all(|line| line.chars().count() <= 140), "{out}");
    assert!(out.contains("|            ^^^^^^^\n"), "{out}");
}

#[test]
fn control_characters_do_not_reach_the_terminal() {
    let input = SET.replace(
        "limits: {memory: 1Gi}",
        "requests: {name: a\u{202e}b,\tmemory: 1Mi}\n            limits: {memory: 1Gi}",
    );
    let out = check_only("memory-request-below-limit", &["-"], &input);
    assert!(
        out.contains("requests: {name: a b, memory: 1Mi}\n        |                                           ^^^\n"),
        "{out}"
    );
}

#[test]
fn summary_suggests_a_fix_command_for_stdin() {
    let input = SET.replace("limits:", "requests: {memory: 256Mi}\n            limits:");
    let policy = file_with_only("baseline", &["memory-request-below-limit", "maxmemory-above-ratio"]);
    let out = piped(&["check", "-", "--policy", &policy], format!("{CONFIG_MAP}---\n{input}")).out;
    assert!(
        out.contains(&format!(
            "\n`plimsoll fix - --policy {policy} --ruleset {NEWEST_RULESET} --diff` shows what it can repair.\n"
        )),
        "{out}"
    );
    let out = check_only("maxmemory-above-ratio", &["-"], &format!("{CONFIG_MAP}---\n{SET}"));
    assert!(out.contains(" --unsafe --diff` shows what it can repair.\n"), "{out}");
    let audit = plimsoll(&["audit", "--from-dump", "tests/fixtures/stored"]).out;
    assert!(!audit.contains("plimsoll fix") && source_lines(&audit).is_empty(), "{audit}");
}

#[test]
fn short_format_prints_one_line_per_finding() {
    let folder = tempfile::tempdir().unwrap();
    let saved = folder.path().join("findings.json").display().to_string();
    let short = plimsoll(&["check", "tests/fixtures/check", "-o", "short", "-o", &format!("json={saved}")]);
    let report: Value = serde_json::from_str(&fs::read_to_string(&saved).unwrap()).unwrap();
    let counted = report["findings"].as_array().unwrap().iter().filter(|finding| finding["suppressedBy"].is_null());
    assert_eq!((short.code, short.out.lines().count()), (14, counted.count()));
    let line =
        "tests/fixtures/check/ledger.yaml:12:5: high maxmemory-above-ratio: StatefulSet shop/ledger: container redis: ";
    assert!(short.out.contains(line), "{}", short.out);
    assert_eq!(plimsoll(&["report", &saved, "-o", "short"]).out, short.out);
}

#[test]
fn a_terminal_shows_progress_while_the_input_is_awaited() {
    if !cfg!(target_os = "linux") || !Path::new("/usr/bin/script").exists() {
        return left_out("a_terminal_shows_progress_while_the_input_is_awaited", "`script` is not installed");
    }
    let folder = tempfile::tempdir().unwrap();
    let pipe = folder.path().join("pipe");
    assert!(Command::new("mkfifo").arg(&pipe).status().unwrap().success());
    let mut terminal = Command::new("/usr/bin/script")
        .args(["-qec", r#"cat "$PIPE" | timeout --foreground 120 "$PLIMSOLL" check -"#, "/dev/null"])
        .envs([("PIPE", pipe.to_str().unwrap()), ("PLIMSOLL", env!("CARGO_BIN_EXE_plimsoll"))])
        .envs([("TERM", "xterm"), ("SHELL", "/bin/sh")])
        .env_remove("NO_COLOR")
        .current_dir(root())
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let mut input = fs::OpenOptions::new().write(true).open(&pipe).unwrap();
    let (mut screen, mut shown) = (terminal.stdout.take().unwrap(), Vec::new());
    while !String::from_utf8_lossy(&shown).contains("Reading manifests") {
        let mut byte = [0];
        screen.read_exact(&mut byte).unwrap();
        shown.extend(byte);
    }
    input.write_all(SET.as_bytes()).unwrap();
    drop(input);
    screen.read_to_end(&mut shown).unwrap();
    terminal.wait().unwrap();
    let shown = String::from_utf8_lossy(&shown);
    let (progress, report) = shown.split_once("StatefulSet").unwrap();
    assert!(
        progress.contains("\x1b[2K") && !report.contains("Reading") && report.contains("1 Redis workload"),
        "{shown}"
    );
}
