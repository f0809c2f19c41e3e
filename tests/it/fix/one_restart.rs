//! Without settings, `fix` restarts a server once, and all commands say the same of its data.

use serde_json::Value;

use super::commands_law::{list_commands, run_printed};
use super::deployed::{input, read};
use crate::support::command::fix_stream;
use crate::support::releases::documents;
use crate::support::repository::Repository;
use crate::support::settings::TestSettings;
use crate::support::statefulset::{read_memory, statefulset};

fn open(manifest: &str) -> Repository {
    Repository::new(&[("plimsoll.toml", &TestSettings::recommended().toml()), ("redis.yaml", manifest)])
}

fn list_templates(repository: &Repository) -> Vec<Value> {
    documents(&read(repository, "redis.yaml"))
        .iter()
        .filter_map(|object| object.pointer("/spec/template").cloned())
        .collect()
}

/// Runs a command that must change no Pod template, and returns its output.
#[track_caller]
fn assert_restarts_nothing(repository: &Repository, command: &str, words: &str) -> String {
    let before = list_templates(repository);
    let said = repository.plimsoll(command).out;
    assert!(list_templates(repository) == before && said.contains(words), "{command}: {said}");
    said
}

#[test]
fn template_waits_for_a_first_or_lower_maxmemory_and_changes_once() {
    let manifest = input("restart-without-maxmemory");
    let too_high = manifest.replace("--appendonly,", "--maxmemory, 512mb, --appendonly,");
    let unlimited = manifest.replace("limits: {memory: 512Mi}", "");
    for (manifest, limit, maxmemory) in
        [(manifest, "512Mi", "238mb"), (too_high, "512Mi", "238mb"), (unlimited, "512Mi", "238mb")]
    {
        for first in ["fix .", "fix . --suggested"] {
            let repository = open(&manifest);
            let said = assert_restarts_nothing(&repository, first, "is below the new maxmemory");
            let command = list_commands(&said).into_iter().find(|command| command.contains("--workload")).unwrap();
            run_printed(&repository, command);
            assert_eq!(read_memory(&list_templates(&repository)[0]), [limit, limit, maxmemory], "{said}");
            assert_restarts_nothing(&repository, first, "");
        }
    }
}

#[test]
fn post_renderer_holds_nothing_back() {
    for options in [&[][..], &["--suggested"]] {
        let fixed = fix_stream(options, input("restart-without-maxmemory"));
        assert_eq!(read_memory(&documents(&fixed.out)[0]["spec"]["template"]), ["512Mi", "512Mi", "238mb"]);
    }
}

#[test]
fn harmful_restart_is_written_only_with_new() {
    for (fixture, words) in [("unknown-master", "planned stop"), ("snapshot-on-claim", "Recreate")] {
        for command in ["fix .", "fix . --suggested", "fix . --suggested --memory 1Gi"] {
            let said = assert_restarts_nothing(&open(&input(fixture)), command, words);
            assert!(!said.contains("data comes back"), "{said}");
        }
        let repository = open(&input(fixture));
        let before = list_templates(&repository);
        repository.plimsoll("fix . --new");
        assert_ne!(list_templates(&repository), before, "{fixture}");
    }
}

#[test]
fn each_command_for_a_set_with_an_unknown_master_names_the_planned_stop() {
    let said = open(&input("unknown-master")).plimsoll("fix . --suggested").out;
    let (_, commands) = said.split_once("Otherwise take").expect(&said);
    assert_eq!((commands.matches("run `").count(), commands.matches("in a planned stop").count()), (2, 2), "{said}");
}

#[test]
fn check_fix_and_the_gate_name_the_same_loss() {
    let without_volume = statefulset("pages").build().to_string();
    for (manifest, commands, loss) in [
        (input("snapshot-on-claim"), &["fix . --new"][..], "the writes since the last snapshot are lost"),
        (without_volume, &["fix .", "fix . --new"][..], "its data is lost"),
    ] {
        let repository = open(&manifest);
        repository.write("../old/redis.yaml", &manifest);
        for command in commands.iter().chain(&["check . --before ../old"]) {
            let said = repository.plimsoll(command).out;
            assert!(said.contains(loss) && !said.contains("data comes back"), "{command}: {said}");
        }
    }
}

#[test]
fn plain_fix_bounds_a_new_server_in_one_run_and_leaves_its_service() {
    let repository = open(&input("plain"));
    repository.plimsoll("fix . --new");
    let fixed = read(&repository, "redis.yaml");
    for written in ["969mb", "requests: {memory: 2Gi}", "timeoutSeconds"] {
        assert!(fixed.contains(written) && !fixed.contains("clusterIP"), "{fixed}");
    }
    repository.write("redis.yaml", &fixed.replace("2Gi", "8Gi"));
    assert!(repository.plimsoll("fix . --suggested").out.contains("maxmemory-far-below-limit"));
}

#[test]
fn server_that_has_just_got_a_limit_waits_for_none() {
    let set = statefulset("cart").container("resources", serde_json::json!({})).args(&["--maxmemory", "100mb"]).build();
    let said = open(&set.to_string()).plimsoll("fix . --suggested --new").out;
    assert!(said.contains("memory-limit-missing") && !said.contains("for a memory limit"), "{said}");
}

#[test]
fn password_is_advised_for_no_database_and_no_url() {
    let said = open(&input("url-in-config-map")).plimsoll("fix . --suggested --details").out;
    assert!(
        said.contains("container of Deployment web") && !said.contains("Deployment database") && !said.contains(")@"),
        "{said}"
    );
}

#[test]
fn claim_that_an_overlay_has_no_place_for_is_in_no_command() {
    let manifest = serde_saphyr::to_string(&statefulset("cart").build_as("Deployment")).unwrap();
    let settings = TestSettings::recommended().toml();
    let files = [
        ("plimsoll.toml", settings.as_str()),
        ("redis.yaml", &manifest),
        ("kustomization.yaml", "resources: [redis.yaml]"),
    ];
    let Some(repository) = Repository::with_tools("claim_that_an_overlay_has_no_place_for", &files) else { return };
    let said = repository.plimsoll("fix . --suggested --details").out;
    assert!(
        said.split_once("yourself:").is_some_and(|(_, rest)| rest.contains("\n  storage-ephemeral"))
            && !list_commands(&said).concat().contains("storage-ephemeral"),
        "{said}"
    );
}
