//! Compares the loader with the recorded behaviour of Redis 7.0.15 and other servers on the same files and arguments.

use std::collections::{BTreeMap, HashMap};

use base64::Engine;
use serde_json::Value;

use crate::redis::loaded::{FileSeen, Files, Loaded, Mode, ProblemKind, Stage, Start};
use crate::redis::redacted::is_secret_directive;
use crate::redis::{Server, load};

const DIR: &str = "/oracle";

/// The directives whose values were recorded for servers other than Redis 7.0.15.
const COMPARED: [&str; 4] = ["maxmemory", "maxmemory-policy", "appendonly", "save"];

/// The names of the recorded test cases that are skipped, each with its reason. A parser can't predict their outcome,
/// because it depends on a real directory, module or startup.
const SKIPPED_CASES: &[(&str, &str)] = &[
    ("modules/two-missing", "needs a module: a name without folder is looked for in the system's library folders"),
    ("modules/not-a-module", "needs a module: the file is there and is none"),
    ("files/logfile-bad", "needs a live directory: where the log would be written"),
    ("cluster/config-file-in-missing-folder", "needs a live directory: where the nodes file would be written"),
    ("cluster/read-only", "needs a live directory: one that is read-only"),
    ("include/variable", "`$HOME` may be filled in before a server reads it"),
    ("stdin/dev-stdin", "needs a live directory: /dev"),
];

/// The name prefixes of the recorded test cases that are skipped for servers other than Redis 7.0.15, each with its
/// reason.
const SKIPPED_FOR_OTHER_VERSIONS: &[(&str, &str)] = &[
    ("memory/1", "no maxmemory is beyond 2^63: servers stop, wrap or refuse there"),
    ("memory/8589934592gb", "the same"),
    ("args/bind-", "needs a network: what it can listen on"),
    ("multi/bind-", "needs a network"),
    ("files/dir-", "needs a live directory"),
    ("integer/unixsocketperm", "6.2 reads it with C's strtol: what that refuses we don't say"),
    ("multi/save-huge", "the same"),
    ("args/value-with-quotes", "Valkey 8.1.1 does not read back its own quoting of quotes"),
    ("whole/tls-", "needs a server with TLS: 6.2.14 was built without"),
    ("acl/", "needs the ACLs of each version, which are never certain"),
    ("rename/", "needs the commands of each version, which are never certain"),
    ("sentinel/", "needs the directives of each version's Sentinel, which are never certain"),
];

struct Folder(HashMap<String, Vec<u8>>);

impl Files for Folder {
    fn read(&self, path: &str) -> FileSeen {
        let path = path.replace("/./", "/").replace("//", "/");
        if let Some(text) = self.0.get(&path) {
            return FileSeen::Text(text.clone());
        }
        let folder = format!("{}/", path.trim_end_matches('/'));
        if folder == format!("{DIR}/") || self.0.keys().any(|file| file.starts_with(&folder)) {
            FileSeen::Folder
        } else {
            FileSeen::Missing
        }
    }

    fn list(&self, folder: &str) -> Option<Vec<String>> {
        let folder = format!("{}/", folder.trim_end_matches('/'));
        let inside = self.0.keys().filter_map(|file| file.strip_prefix(&folder));
        let names: std::collections::BTreeSet<&str> = inside.filter_map(|name| name.split('/').next()).collect();
        Some(names.into_iter().map(str::to_owned).collect())
    }
}

fn replace_dir_variable_with_test_directory(text: &str) -> Vec<u8> {
    text.replace("$DIR", DIR).into_bytes()
}

fn decode_string_or_base64(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        other => String::from_utf8_lossy(&decode_base64(&other["base64"])).into_owned(),
    }
}

fn decode_base64(base64: &Value) -> Vec<u8> {
    base64::engine::general_purpose::STANDARD.decode(base64.as_str().unwrap()).unwrap()
}

/// Loads the files and arguments of a recorded case as `server` would.
fn load_config_of_recorded_case(case: &Value, server: &Server) -> Loaded {
    let mut files = HashMap::new();
    for (name, text) in case["files"].as_object().into_iter().flatten() {
        files.insert(format!("{DIR}/{name}"), replace_dir_variable_with_test_directory(text.as_str().unwrap()));
    }
    for (name, text) in case["files_base64"].as_object().into_iter().flatten() {
        files.insert(format!("{DIR}/{name}"), decode_base64(text));
    }
    let args: Vec<Vec<u8>> = case["args"]
        .as_array()
        .unwrap()
        .iter()
        .map(|word| replace_dir_variable_with_test_directory(word.as_str().unwrap()))
        .collect();
    let stdin = case["stdin"].as_str().unwrap_or_default().as_bytes();
    let argv0 = case["argv0"].as_str().unwrap_or("redis-server");
    load(&Start { server, argv0, args: &args, working_dir: DIR, stdin: Some(stdin), files: &Folder(files) })
}

/// Checks that the loader predicts the recorded outcome of a case: startup, exit or error. The error describes the
/// difference.
fn check_startup_outcome_matches_recording(loaded: &Loaded, recorded: &Value) -> Result<(), String> {
    let first = loaded.problems.first();
    match recorded["outcome"].as_str().unwrap() {
        "exit" if loaded.exits => Ok(()),
        "exit" => Err("does not exit".into()),
        "ok" => first.map_or(Ok(()), |problem| Err(format!("refused: {problem:?}"))),
        _ => {
            let problem = first.ok_or("accepted")?;
            let stage = match problem.stage {
                Stage::Config => "config",
                Stage::Open => "open",
                Stage::Start => "start",
                Stage::Crash => "crash",
            };
            // From Redis 8.0 on, an unknown directive fails only at startup, when no module has claimed it.
            let is_claimed_late = matches!(problem.kind, ProblemKind::UnknownDirective | ProblemKind::Arity);
            if recorded["stage"] == "start" && is_claimed_late && problem.certain {
                return Ok(());
            }
            if stage != recorded["stage"] {
                return Err(format!("stage {stage}: {problem:?}"));
            }
            let line = recorded.get("line").and_then(Value::as_u64);
            let is_of_line = problem.kind != ProblemKind::Conflict;
            if stage == "config" && is_of_line && problem.line.map(u64::from) != line {
                return Err(format!("line {:?}: {problem:?}", problem.line));
            }
            Ok(())
        }
    }
}

/// Checks that the settings that the loader computed equal those that a real server reported for the same
/// configuration. Only the directives in `only_directives` are compared, or all if it is `None`.
fn check_non_default_settings_match_recording(
    loaded: &Loaded,
    recorded: &Value,
    defaults: &serde_json::Map<String, Value>,
    only_directives: Option<&[&str]>,
) -> Result<(), String> {
    let Some(config) = recorded["config"].as_object() else { return Ok(()) };
    let is_asked = |name: &str| {
        only_directives.is_none_or(|only_directives| only_directives.contains(&name)) && !is_secret_directive(name)
    };
    let mut expected: BTreeMap<String, String> = config
        .iter()
        .map(|(name, value)| (name.clone(), decode_string_or_base64(value).replace("$DIR", DIR)))
        .collect();
    expected.retain(|name, _| is_asked(name));
    let mut actual = loaded.settings();
    actual.retain(|name, value| {
        is_asked(name)
            && defaults.get(name).is_none_or(|default| decode_string_or_base64(default).replace("$DIR", DIR) != *value)
    });
    if actual == expected { Ok(()) } else { Err(format!("settings {actual:?}, expected {expected:?}")) }
}

#[test]
fn matches_redis_7_0_15_in_every_recorded_case() {
    let data: Value = serde_json::from_str(include_str!("../../../tests/data/redis-conf/cases.json")).unwrap();
    let defaults = data["defaults"].as_object().unwrap();
    let mut mismatches = Vec::new();
    let cases = data["cases"].as_array().unwrap();
    for case in cases {
        let name = case["name"].as_str().unwrap();
        let skipped = SKIPPED_CASES.iter().any(|(case, _)| *case == name);
        let loaded = load_config_of_recorded_case(case, &Server::of_image("redis:7.0.15"));
        let expect = &case["expect"];
        match check_startup_outcome_matches_recording(&loaded, expect)
            .and_then(|()| check_non_default_settings_match_recording(&loaded, expect, defaults, None))
        {
            Ok(()) if skipped => mismatches.push(format!("{name}: passes, take it off the list")),
            Err(difference) if !skipped => mismatches.push(format!("{name}: {difference}\n    {case}")),
            _ => {}
        }
    }
    println!("{} cases, {} left out", cases.len(), SKIPPED_CASES.len());
    assert!(mismatches.is_empty(), "{} wrong:\n{}", mismatches.len(), mismatches.join("\n"));
}

#[test]
fn matches_each_other_server_in_every_recorded_case() {
    let data: Value = serde_json::from_str(include_str!("../../../tests/data/redis-conf/cases.json")).unwrap();
    let others: Value = serde_json::from_str(include_str!("../../../tests/data/redis-conf/versions.json")).unwrap();
    let defaults = data["defaults"].as_object().unwrap();
    let is_skipped = |name: &str| {
        SKIPPED_CASES.iter().any(|(case, _)| *case == name)
            || SKIPPED_FOR_OTHER_VERSIONS.iter().any(|(start, _)| name.starts_with(start))
    };
    let mut mismatches = Vec::new();
    for (name, differing) in others["servers"].as_object().unwrap() {
        let server = super::answers::server_of_official_image_without_entrypoint(name);
        for case in data["cases"].as_array().unwrap() {
            let case_name = case["name"].as_str().unwrap();
            if is_skipped(case_name) || case.get("argv0").is_some() {
                continue;
            }
            let expect = differing.get(case_name).unwrap_or(&case["expect"]);
            let loaded = load_config_of_recorded_case(case, &server);
            if loaded.mode == Mode::Sentinel {
                continue;
            }
            let judged = check_startup_outcome_matches_recording(&loaded, expect)
                .and_then(|()| check_non_default_settings_match_recording(&loaded, expect, defaults, Some(&COMPARED)));
            if let Err(difference) = judged {
                mismatches.push(format!("{name} {case_name}: {difference}\n    {case}\n    {expect}"));
            }
        }
    }
    assert!(mismatches.is_empty(), "{} wrong:\n{}", mismatches.len(), mismatches.join("\n"));
}

/// A configuration that a real server accepted must not have a certain problem under any image tag of that server.
#[test]
fn an_accepted_configuration_never_has_a_certain_problem() {
    let data: Value = serde_json::from_str(include_str!("../../../tests/data/redis-conf/cases.json")).unwrap();
    let others: Value = serde_json::from_str(include_str!("../../../tests/data/redis-conf/versions.json")).unwrap();
    let same = Value::Object(serde_json::Map::new());
    let mut servers: Vec<(&str, &Value)> = vec![("redis-7.0.15", &same)];
    servers.extend(others["servers"].as_object().unwrap().iter().map(|(name, differing)| (name.as_str(), differing)));
    let mut mismatches = Vec::new();
    for (name, differing) in servers {
        for case in data["cases"].as_array().unwrap() {
            let case_name = case["name"].as_str().unwrap();
            let expect = differing.get(case_name).unwrap_or(&case["expect"]);
            let is_skipped = SKIPPED_CASES.iter().any(|(skipped, _)| *skipped == case_name);
            if is_skipped || expect["outcome"] == "fatal" || (case.get("argv0").is_some() && name != "redis-7.0.15") {
                continue;
            }
            for server in super::answers::list_servers_for_tags_of_release_and_unknown_tags(name) {
                if let Some(problem) =
                    load_config_of_recorded_case(case, &server).problems.iter().find(|problem| problem.certain)
                {
                    mismatches.push(format!("{name} {case_name} as {server:?}: {problem:?}"));
                }
            }
        }
    }
    assert!(mismatches.is_empty(), "{} wrong:\n{}", mismatches.len(), mismatches.join("\n"));
}
