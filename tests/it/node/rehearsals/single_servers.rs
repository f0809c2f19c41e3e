//! Takes a single server through all of `fix --suggested`: applies its result, then each printed step and command.

use serde_json::json;

use super::Rehearsal;
use super::files::{Files, Shape, pod_of};
use super::site::{Pod, Site};

const FIX: &str = "plimsoll fix repository --suggested --no-config";
const PASSWORD: &str = "rehearsed";
/// The number of large keys beside those of the application. They take about 50 MB.
const BALLAST: usize = 3000;
const BATCH: usize = 150;

pub(super) const REHEARSALS: &[Rehearsal] = &[
    Rehearsal {
        name: "whole-run-evicting",
        rule: "maxmemory-above-ratio",
        says: &["add --memory to its command"],
        shapes: &[Shape::Single],
        spoil: |files| {
            forget_purpose(files);
            let server = files.server();
            let args = "--protected-mode no --appendonly yes --maxmemory 80mb --maxmemory-policy allkeys-lru";
            server["args"] = args.split(' ').collect();
            server["resources"] = json!({"requests": {"cpu": "10m", "memory": "96Mi"}, "limits": {"memory": "96Mi"}});
        },
        follow: follow_whole_run,
    },
    Rehearsal {
        name: "whole-run-unlimited",
        rule: "maxmemory-missing",
        says: &["patch deployment", "REDISCLI_AUTH", "--memory"],
        shapes: &[Shape::Deployment],
        spoil: |files| {
            forget_purpose(files);
            files.store()["spec"].as_object_mut().unwrap().remove("strategy");
            let server = files.server();
            server["args"] = json!(["--requirepass", "$(REDIS_PASSWORD)", "--appendonly", "yes"]);
            server["env"] = json!([{"name": "REDIS_PASSWORD", "value": PASSWORD}]);
            server["resources"] = json!({"requests": {"cpu": "10m"}});
            let url = format!("redis://:{PASSWORD}@store:6379");
            pod_of(&mut files.web)["containers"][0]["env"] = json!([{"name": "REDIS_URL", "value": url}]);
        },
        follow: follow_whole_run,
    },
];

fn forget_purpose(files: &mut Files) {
    files.store()["metadata"].as_object_mut().unwrap().remove("annotations");
}

fn follow_whole_run(site: &mut Site) {
    let server = find_server(site);
    // One script for all keys would hold them twice, in the buffer of the append-only file too.
    for first in (1..BALLAST).step_by(BATCH) {
        let script = format!(
            "for i = {first}, {} do redis.call('SET', 'ballast' .. i, string.rep('x', 16000)) end",
            first + BATCH - 1
        );
        site.ask(&server, &format!("EVAL \"{script}\" 0"));
    }
    count_all_keys(site);

    let printed = run_fix(site, FIX);
    site.followed.push_str(&printed);
    site.deploy();
    count_all_keys(site);

    let (_, row) = printed.split_once("Otherwise take").unwrap_or_else(|| panic!("{printed}"));
    let (steps, _) = row.split_once("measure with").unwrap_or_else(|| panic!("{printed}"));
    for command in list_commands(steps, "kubectl ") {
        site.shell(command).done();
    }
    let command = size_command(site, row);
    run_fix(site, &command);
    site.deploy();
    count_all_keys(site);

    let info = site.ask(&find_server(site), "INFO memory");
    assert!(read_number(&info, "maxmemory:") > read_number(&info, "used_memory:"), "{info}");
    let files = site.files.objects.clone();
    let printed = run_fix(site, FIX);
    assert!(site.files.objects == files && !printed.contains("used_memory"), "a third run is needed: {printed}");
}

/// Measures the data as printed, and returns the printed command, with a larger size if they exceed the new maxmemory.
fn size_command(site: &Site, row: &str) -> String {
    let (_, commands) = row.split_once("measure with").unwrap();
    let used = read_number(&site.shell(list_commands(commands, "kubectl ")[0]).done(), "used_memory:");
    let command = list_commands(commands, "plimsoll ")[0];
    if used < read_number(row, "below the new maxmemory ") << 20 {
        return command.to_owned();
    }
    let (_, factor) = row.split_once("to its command, with more than ").unwrap_or_else(|| panic!("{row}"));
    let tenths: u64 = factor.split(' ').next().unwrap().replace('.', "").parse().unwrap();
    format!("{command} --memory {}Mi", (used * (tenths + 1) / 10) >> 20)
}

/// Runs a command of `fix` on the files, takes in its edits, and returns its output.
fn run_fix(site: &mut Site, command: &str) -> String {
    let repository = site.folder.join("repository");
    site.files.write(&repository);
    let printed = site.shell(command).done();
    site.files.read(&repository);
    printed
}

fn list_commands<'a>(text: &'a str, program: &str) -> Vec<&'a str> {
    text.split('`').skip(1).step_by(2).filter(|quoted| quoted.starts_with(program)).collect()
}

#[track_caller]
fn read_number(text: &str, label: &str) -> u64 {
    let (_, rest) = text.split_once(label).unwrap_or_else(|| panic!("{text}"));
    rest.split(|letter: char| !letter.is_ascii_digit()).next().unwrap().parse().unwrap()
}

fn find_server(site: &Site) -> Pod {
    site.await_servers().remove(0)
}

fn count_all_keys(site: &Site) {
    site.count_keys();
    let count = site.ask(&find_server(site), "EVAL \"return #redis.call('KEYS', 'ballast*')\" 0");
    assert_eq!(count.trim(), BALLAST.to_string(), "{}: large keys are lost", site.namespace);
}
