//! A patch changes only the directives that its mark lists, whatever the server's version and its way to start.
//!
//! Each server runs in a network namespace of its own, since one without arguments takes the default port. Redis before
//! 6.2 can't be installed here, so its answers are recorded. To record them again, name a folder with the programs
//! `redis-VERSION` in `PLIMSOLL_OLD_SERVERS`.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;

use plimsoll::patch::Mark;
use plimsoll::workload::Workload;
use serde_json::{Value, json};

use super::live::servers_at_hand;
use crate::support::command::{fix_stream, root};
use crate::support::control_plane::run;
use crate::support::left_out::left_out;
use crate::support::namespace::Namespace;
use crate::support::random::Random;
use crate::support::redis::redis_cli;
use crate::support::releases::documents;
use crate::support::settings::TestSettings;
use crate::support::statefulset::{config_map, in_namespace, statefulset};

const RECORDED: &str = "tests/data/old-servers.json";
const OLD_VERSIONS: [&str; 2] = ["redis-5.0.6", "redis-6.0.9"];
const CONF: &str = "hz 20\n";
const LIMITS: [&str; 3] = ["64Mi", "256Mi", "2Gi"];
/// The `command` and `args` of each way to start a server.
const STARTS: [(&[&str], &[&str]); 8] = [
    (&[], &[]),
    (&["redis-server"], &[]),
    (&[], &["--hz", "20"]),
    (&[], &["redis-server", "--save", "900", "1"]),
    (&[], &["/conf/redis.conf"]),
    (&["sh", "-c", "exec redis-server"], &[]),
    (&["sh", "-c", "exec redis-server --appendonly yes"], &[]),
    (&["sh", "-c", "exec redis-server /conf/redis.conf"], &[]),
];
const ASK: &str = r#"ip link set lo up || exit
"$@" > log 2>&1 &
until "$0" ping > /dev/null 2>&1; do kill -0 $! || { cat log >&2; exit 1; }; done
"$0" config get '*'
"$0" shutdown nosave"#;

type Settings = BTreeMap<String, String>;

fn build_manifest(server: &str, (command, args): (&[&str], &[&str]), limit: &str, has_claim: bool) -> Value {
    let (product, version) = server.split_once('-').unwrap();
    let image = if product == "valkey" { format!("valkey/valkey:{version}") } else { format!("redis:{version}") };
    let mut set = statefulset("cart").namespace("shop").image(&image).limit(limit);
    set = set.volume("conf", "/conf", json!({"configMap": {"name": "conf"}}));
    for (field, words) in [("command", command), ("args", args)] {
        if !words.is_empty() {
            set = set.container(field, json!(words));
        }
    }
    if has_claim { set.claim("data", "/data", "8Gi") } else { set }.build()
}

/// Returns the command line and the redis.conf of a workload's server, as its image and its volumes give them.
fn read_start(workload: &Value, conf: &str) -> Value {
    let template = &workload["spec"]["template"];
    let container = &template["spec"]["containers"][0];
    let lists = [&container["command"], &container["args"]].map(|list| list.as_array().cloned().unwrap_or_default());
    let mut words = lists.concat();
    if words.first().is_none_or(|first| first.as_str().unwrap().starts_with(['-', '/'])) {
        words.insert(0, json!("redis-server"));
    }
    let overlay = template["metadata"]["annotations"]["plimsoll.dev/maxmemory-conf"].as_str();
    let conf = overlay.map_or(conf.to_owned(), |text| text.replace("include /conf/plimsoll/redis.conf\n", conf));
    let flags = container["env"][0]["value"].as_str().unwrap_or_default();
    words.extend(flags.split_whitespace().map(|word| json!(word)));
    json!({"words": words, "conf": conf})
}

/// Starts a real server, and returns its answer to `CONFIG GET *`.
fn ask(program: &Path, start: &Value) -> Settings {
    let folder = tempfile::tempdir().unwrap();
    let (here, path) = (folder.path().to_str().unwrap(), std::env::var("PATH").unwrap());
    let found = std::env::split_paths(&path).map(|bin| bin.join(program)).find(|file| file.is_file());
    symlink(found.unwrap(), folder.path().join("redis-server")).unwrap();
    fs::write(folder.path().join("redis.conf"), start["conf"].as_str().unwrap()).unwrap();
    let mut command = Command::new("timeout");
    command.args(["60", "unshare", "--map-root-user", "--net", "sh", "-c", ASK]).arg(redis_cli().get_program());
    command.args(start["words"].as_array().unwrap().iter().map(|word| word.as_str().unwrap().replace("/conf", here)));
    let answer = run(command.current_dir(here).env("PATH", format!("{here}:{path}")), "");
    assert!(answer.ok, "{start}: {}", answer.stderr);
    let text = answer.stdout.replace(here, "/data");
    let lines: Vec<&str> = text.lines().collect();
    lines.chunks_exact(2).map(|pair| (pair[0].to_owned(), pair[1].to_owned())).collect()
}

/// Patches a manifest by the webhook and by `fix`, and compares what `ask` answers with and without each patch. Returns
/// the names of the directives that the mark lists.
fn assert_only_listed_directives_change(manifest: &Value, ask: &mut dyn FnMut(&Value) -> Settings) -> BTreeSet<String> {
    let conf = in_namespace(config_map("conf", CONF), "shop");
    let mut namespace = Namespace::new(TestSettings::recommended());
    namespace.snapshot.insert_object(Arc::new(conf.clone()));
    let (stored, verdict) = namespace.apply(manifest, None);
    assert_eq!(verdict.denial, None, "{manifest}");
    let mut mark = Mark::of(&stored).entries;
    mark.retain(|_, entry| entry.via.is_some());
    let turns_saves_off = mark.iter().any(|(key, entry)| key.path == "save" && entry.set == "\"\"");
    let listed: BTreeSet<String> = mark.keys().map(|key| key.path.split(' ').next().unwrap().to_owned()).collect();

    let fixed = documents(&fix_stream(&["--no-config"], format!("{conf}\n---\n{manifest}\n")).out);
    let starts = [read_start(&stored, CONF), read_start(&fixed[1], fixed[0]["data"]["redis.conf"].as_str().unwrap())];
    let unpatched = ask(&read_start(manifest, CONF));
    for start in starts {
        let patched = ask(&start);
        assert_ne!(patched["maxmemory"], "0", "{start}");
        for name in patched.keys().chain(unpatched.keys()).filter(|name| patched.get(*name) != unpatched.get(*name)) {
            assert!(listed.contains(name) && (name != "save" || turns_saves_off), "{name} changes: {start}");
        }
        let model = Workload::read(&stored, &namespace.snapshot).unwrap();
        let persistence = model.containers[0].config.as_ref().unwrap().persistence.value().unwrap().name();
        let has_save_points = matches!(persistence, "rdb" | "both");
        assert_eq!(has_save_points, !patched["save"].is_empty(), "{start}");
    }
    listed
}

#[test]
fn a_real_server_differs_only_in_what_the_mark_lists() {
    const TEST: &str = "a_real_server_differs_only_in_what_the_mark_lists";
    if !run(Command::new("sh").args(["-c", "unshare --map-root-user --net ip link set lo up"]), "").ok {
        return left_out(TEST, "no network namespace can be made with `unshare` and `ip`");
    }
    let mut random = Random::for_test(163);
    for (server, program) in servers_at_hand(TEST) {
        for start in STARTS {
            let manifest = build_manifest(&server, start, random.pick(&LIMITS), random.pick(&[true, true, false]));
            assert_only_listed_directives_change(&manifest, &mut |start| ask(&program, start));
        }
    }
}

#[test]
fn an_old_server_differs_only_in_what_the_mark_lists() {
    let programs = std::env::var_os("PLIMSOLL_OLD_SERVERS").map(PathBuf::from);
    let file = root().join(RECORDED);
    let mut recorded: BTreeMap<String, BTreeMap<String, Settings>> =
        if programs.is_some() { BTreeMap::new() } else { serde_json::from_slice(&fs::read(&file).unwrap()).unwrap() };
    let mut with_save_points = 0;
    for server in OLD_VERSIONS {
        let answers = recorded.entry(server.to_owned()).or_default();
        let mut bare = None;
        let mut answer = |start: &Value| {
            if let Some(programs) = &programs {
                // Only what differs from the first start is recorded, which has no argument.
                let mut settings = ask(&programs.join(server), start);
                let bare = bare.get_or_insert_with(|| settings.clone());
                settings.retain(|name, value| ["maxmemory", "save"].contains(&name.as_str()) || bare[name] != *value);
                answers.insert(start.to_string(), settings);
            }
            answers.get(&start.to_string()).unwrap_or_else(|| panic!("{RECORDED} lacks {start}")).clone()
        };
        for start in STARTS {
            for (limit, has_claim) in [("256Mi", true), ("2Gi", false)] {
                let manifest = build_manifest(server, start, limit, has_claim);
                let listed = assert_only_listed_directives_change(&manifest, &mut answer);
                with_save_points += usize::from(has_claim && listed.contains("save"));
            }
        }
    }
    assert_eq!(with_save_points, 3 * OLD_VERSIONS.len(), "three starts have no argument");
    if programs.is_some() {
        fs::write(file, serde_json::to_string_pretty(&recorded).unwrap() + "\n").unwrap();
    }
}

#[test]
fn each_recorded_version_knows_every_directive_that_it_gets() {
    for file in fs::read_dir(root().join("tests/data/servers")).unwrap() {
        let answers: Value = serde_json::from_slice(&fs::read(file.unwrap().path()).unwrap()).unwrap();
        let server = format!("{}-{}", answers["product"].as_str().unwrap(), answers["version"].as_str().unwrap());
        for has_claim in [true, false] {
            let mut namespace = Namespace::new(TestSettings::recommended());
            namespace.snapshot.insert_object(Arc::new(in_namespace(config_map("conf", CONF), "shop")));
            let (stored, _) = namespace.apply(&build_manifest(&server, STARTS[0], LIMITS[0], has_claim), None);
            let mut mark = Mark::of(&stored).entries;
            mark.retain(|_, entry| entry.via.is_some());
            assert!(mark.len() >= 3, "{server}: {mark:?}");
            for key in mark.keys() {
                assert!(answers["directives"][key.path.split(' ').next().unwrap()].is_object(), "{server}: {key:?}");
            }
        }
    }
}
