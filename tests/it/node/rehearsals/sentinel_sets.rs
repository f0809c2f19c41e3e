//! Follows all that `fix --suggested` writes and prints on sets with Sentinels, and counts the keys after each rollout.
//!
//! The public charts of `PLIMSOLL_CHARTS` run their own scripts in the node's images.

use std::fs;
use std::path::Path;
use std::sync::PoisonError;

use regex::Regex;
use serde_json::{Value, json};

use super::files::{Shape, pod_of, push};
use super::find_programs;
use super::lines::copy_lines;
use super::running_set::{Release, RunningSet};
use super::site::{Site, Tool};
use crate::node::{BUSY, Node};
use crate::support::command::root;
use crate::support::left_out::left_out;

const TEST: &str = "suggested_fixes_and_steps_preserve_the_keys_of_a_sentinel_set";
const PASSWORD: &str = "a-password-of-the-tests";
/// The most rollouts that the edits of `fix` may take.
const MOST_ROLLOUTS: usize = 8;

#[test]
#[ignore = "long: `make test-all` runs it"]
fn suggested_fixes_and_steps_preserve_the_keys_of_a_sentinel_set() {
    let programs = match find_programs() {
        Ok(programs) => programs,
        Err(why) => return left_out(TEST, &format!("no node ({why})")),
    };
    let releases = list_releases();
    let _alone = BUSY.write().unwrap_or_else(PoisonError::into_inner);
    let node = &Node::start_with("sentinel-sets", &programs);
    let wanted = std::env::var("PLIMSOLL_REHEARSE").unwrap_or_default();
    std::thread::scope(|scope| {
        for release in releases.into_iter().map(Some).chain([None]) {
            let name = release.as_ref().map_or("lookup".to_owned(), |release| release.name.replace('.', "-"));
            if wanted.split(',').any(|word| name.contains(word)) {
                let site = move || Site::new(node, &name, Shape::Lookup, Tool::Kubectl, "auth-missing");
                scope.spawn(move || rehearse(&mut RunningSet::open(site(), release)));
            }
        }
    });
}

#[test]
fn set_with_an_unknown_master_restarts_only_in_one_planned_stop() {
    let programs = match find_programs() {
        Ok(programs) => programs,
        Err(why) => return left_out("set_with_an_unknown_master", &format!("no node ({why})")),
    };
    let _busy = BUSY.read().unwrap_or_else(PoisonError::into_inner);
    let node = Node::start_with("planned-stop", &programs);
    let site = Site::new(&node, "lookup", Shape::Lookup, Tool::Kubectl, "maxmemory-missing");
    follow_fix_in_planned_stop(&mut RunningSet::open(site, None));
}

fn follow_fix_in_planned_stop(set: &mut RunningSet) {
    let printed = assert_fix_restarts_nothing(set);
    assert!(printed.contains("#a-planned-stop"), "{printed}");
    for command in list_commands(&printed) {
        set.run(&command);
    }
    set.stop();
    set.start();
    set.site.count_keys();
    assert_eq!(set.find_advice("maxmemory-missing"), None);
    assert_fix_restarts_nothing(set);
}

fn assert_fix_restarts_nothing(set: &mut RunningSet) -> String {
    const PODS: &str = "kubectl get pods -o jsonpath={.items[*].metadata.uid}";
    let before = set.site.shell(PODS).done();
    let printed = set.run("plimsoll fix . && plimsoll fix . --suggested --memory 1Gi");
    set.roll_out("what fix writes at once");
    assert_eq!(set.site.shell(PODS).done(), before, "{printed}");
    printed
}

fn list_releases() -> Vec<Release> {
    let Some(charts) = std::env::var_os("PLIMSOLL_CHARTS") else {
        left_out(TEST, "PLIMSOLL_CHARTS names no folder of unpacked charts");
        return Vec::new();
    };
    let text = fs::read_to_string(root().join("tests/node/rehearsals/releases.yaml")).unwrap();
    let mut releases = Vec::new();
    for (name, plan) in serde_saphyr::from_str::<Value>(&text).unwrap().as_object().unwrap() {
        let chart = Path::new(&charts).join(name);
        if chart.is_dir() {
            releases.push(Release { name: name.clone(), chart, plan: plan.clone() });
        } else {
            left_out(TEST, &format!("PLIMSOLL_CHARTS lacks {name}"));
        }
    }
    releases
}

fn rehearse(set: &mut RunningSet) {
    if set.release.is_some() {
        follow_fix(set);
    } else {
        follow_fix_in_planned_stop(set);
    }
    follow_decisions(set);
    require_password(set);
    set.restart_last_server();
    for rule in ["maxmemory-missing", "auth-missing", "replication-cannot-authenticate", "exporter-missing"] {
        assert_eq!(set.find_advice(rule), None, "{rule} is still there");
    }
}

/// Deploys each edit of `fix`, and of the commands that it prints, until none is left.
fn follow_fix(set: &mut RunningSet) {
    let mut rollouts = 0;
    loop {
        let before = set.read_files();
        let printed = set.run("plimsoll fix . --suggested --memory 1Gi");
        let mut commands = list_commands(&printed).into_iter();
        while set.read_files() == before {
            let Some(command) = commands.next() else { return };
            set.run(&command);
        }
        set.roll_out("the edits of fix");
        rollouts += 1;
        assert!(rollouts < MOST_ROLLOUTS, "fix comes to no end: {printed}");
    }
}

/// Lists the printed commands of `fix`, whether in backticks or on lines of their own.
fn list_commands(printed: &str) -> Vec<String> {
    let pattern = Regex::new(r"`(plimsoll\s+fix\s[^`]+)`|(?m)^\s*(plimsoll fix .+)$").unwrap();
    let mut commands = Vec::new();
    for found in pattern.captures_iter(printed) {
        let command = found.get(1).or(found.get(2)).unwrap().as_str();
        commands.push(command.split_whitespace().collect::<Vec<_>>().join(" "));
    }
    // The other command is for servers that don't run yet.
    commands.retain(|command| command.contains("--workload"));
    commands
}

/// Copies the lines of all decisions, and adds the probe that is advised in words.
fn follow_decisions(set: &mut RunningSet) {
    let mut printed = set.run("plimsoll fix . --suggested --details --diff");
    // Advice of low severity is printed only for a rule that is named.
    printed += &set.run("plimsoll fix . --suggested --details --diff --rule exporter-missing");
    copy_lines(&mut set.site, &printed);
    if let Some((_, rest)) = printed.split_once("add a readinessProbe that runs `") {
        let script = format!("{} | grep -q PONG", rest.split('`').next().unwrap());
        pod_of(set.site.files.object("StatefulSet", "watchers"))["containers"][0]["readinessProbe"] =
            json!({"exec": {"command": ["sh", "-c", script]}, "periodSeconds": 3, "timeoutSeconds": 15});
    }
    if printed.contains("kubectl create secret") {
        let read = "kubectl get secrets --field-selector type=Opaque -o jsonpath={..data.password} | base64 -d";
        let password = set.site.shell(read).done();
        set.log_in_with(&password);
    }
    set.roll_out("the printed lines");
}

/// Sets what the advice names and no more. It stops the set only if the advice asks for that.
fn require_password(set: &mut RunningSet) {
    let Some(advice) = set.find_advice("auth-missing") else { return };
    set.site.followed.push_str(&advice);
    let is_stop_planned = advice.contains("needs a planned stop");
    if is_stop_planned {
        set.stop();
    }
    if set.release.is_some() {
        set_password_values(set, &advice);
    } else {
        add_password_to_manifests(&mut set.site, &advice);
    }
    set.log_in_with(PASSWORD);
    if is_stop_planned {
        set.start();
    }
    set.roll_out("the password");
    set.site.password = None;
    for reply in set.ask_servers("PING") {
        assert!(reply.starts_with("NOAUTH"), "{reply}");
    }
    set.site.password = Some(PASSWORD.to_owned());
}

fn create_secret(site: &Site, name: &str, key: &str, text: &str) {
    site.apply(&[json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name}, "stringData": {key: text}})]);
}

fn set_password_values(set: &RunningSet, advice: &str) {
    let of_servers = format!("requirepass {PASSWORD}\nmasterauth {PASSWORD}\n");
    let of_sentinels = format!("sentinel auth-pass {} {PASSWORD}\n", set.master_name());
    for (value, key, text) in [
        ("existingSecret", "auth", PASSWORD),
        ("extraSecretRedisConfigs", "redis.conf", &of_servers),
        ("extraSecretSentinelConfigs", "sentinel.conf", &of_sentinels),
    ] {
        if advice.contains(value) {
            create_secret(&set.site, &value.to_lowercase(), key, text);
            set.site.merge_values(&json!({value: value.to_lowercase()}));
        }
    }
    if advice.contains("set auth to true") {
        set.site.merge_values(&json!({"auth": true}));
    }
    if advice.contains("set auth.enabled to true") {
        set.site.merge_values(&json!({"auth": {"enabled": true}}));
    }
}

fn add_password_to_manifests(site: &mut Site, advice: &str) {
    create_secret(site, "store-password", "password", PASSWORD);
    let source = json!({"secretKeyRef": {"name": "store-password", "key": "password"}});
    let server = &mut pod_of(site.files.object("StatefulSet", "store"))["containers"][0];
    push(&mut server["env"], json!({"name": "REDIS_PASSWORD", "valueFrom": source}));
    for option in ["--requirepass", "--masterauth"] {
        assert!(advice.contains(option), "{advice}");
        push(&mut server["args"], json!(option));
        push(&mut server["args"], json!("$(REDIS_PASSWORD)"));
    }
    if advice.contains("each script that asks a server REDISCLI_AUTH") {
        push(&mut server["env"], json!({"name": "REDISCLI_AUTH", "valueFrom": source}));
        let search = &mut pod_of(site.files.object("StatefulSet", "watchers"))["initContainers"][0];
        push(&mut search["env"], json!({"name": "REDISCLI_AUTH", "valueFrom": source}));
    }
    if advice.contains("give the Sentinels `auth-pass`") {
        let script = &mut pod_of(site.files.object("StatefulSet", "watchers"))["initContainers"][0]["args"][0];
        let line = r#"echo "sentinel auth-pass main $REDISCLI_AUTH" >> /conf/sentinel.conf"#;
        *script = format!("{}{line}\n", script.as_str().unwrap()).into();
    }
}
