//! `plimsoll init`. Its files are proved by the programs that read them.

mod images;
mod other_files;
mod questions;

use std::collections::BTreeSet;
use std::fs;
use std::os::unix::fs::symlink;

use crate::support::command::Answer;
use crate::support::repository::{REDIS, Repository};
use crate::support::settings::NEWEST_RULESET;

/// `jobs/bullmq-redis`, whose label suggests a queue, `shop/cart` and `web/pages`.
const SERVERS: &str = include_str!("../../../fixtures/init/redis.yaml");
const VALUES: &str = "plimsoll-values.yaml";
const WORKFLOW: &str = ".github/workflows/plimsoll.yml";

fn three_servers() -> Repository {
    Repository::new(&[("redis.yaml", SERVERS)])
}

#[track_caller]
fn init(repository: &Repository, options: &str) -> Answer {
    let answer = repository.plimsoll(&format!("init {options}"));
    assert_eq!(answer.code, 0, "{}{}", answer.out, answer.err);
    answer
}

fn read(repository: &Repository, name: &str) -> String {
    fs::read_to_string(repository.root().join(name)).unwrap()
}

fn settings(repository: &Repository) -> toml::Table {
    read(repository, "plimsoll.toml").parse().unwrap()
}

/// Returns each workload's purpose and its source, as `check` sees them.
#[track_caller]
fn purposes(repository: &Repository, arguments: &str) -> Vec<String> {
    let report = repository.check(&format!("{arguments} -o json")).json();
    let mut purposes = Vec::new();
    for workload in report["workloads"].as_array().unwrap() {
        let words = ["value", "source"].iter().filter_map(|key| workload["purpose"][key].as_str());
        purposes.push(words.collect::<Vec<_>>().join(" by "));
    }
    purposes
}

#[test]
fn defaults_pin_the_newest_ruleset_and_declare_no_purpose() {
    let repository = three_servers();
    init(&repository, "");
    assert_eq!(settings(&repository), format!("ruleset = '{NEWEST_RULESET}'").parse().unwrap());
    assert_eq!(fs::read_dir(repository.root()).unwrap().count(), 3, "nothing else is written");
    assert_eq!(purposes(&repository, "."), ["queue by labels", "", ""]);

    let text = read(&repository, "plimsoll.toml");
    let (head, example) = text.split_at(text.find("# [[purpose]]").unwrap());
    repository.write("plimsoll.toml", &format!("{head}{}", example.replace("# ", "")));
    assert_eq!(purposes(&repository, "."), ["queue by labels", "store by settings", ""]);
}

#[test]
fn purpose_flags_become_annotations_through_fix() {
    let repository = three_servers();
    init(&repository, "--purpose cache --purpose shop/cart=store");
    assert_eq!(purposes(&repository, "."), ["queue by labels", "store by settings", "cache by settings"]);
    repository.plimsoll("fix .");
    let without_settings = purposes(&repository, ". --no-config");
    assert_eq!(without_settings, ["queue by labels", "store by annotation", "cache by annotation"]);
}

#[test]
fn partial_check_does_not_warn_of_purposes_declared_for_other_folders() {
    let repository = Repository::new(&[("a/redis.yaml", SERVERS), ("b/redis.yaml", REDIS)]);
    init(&repository, "--purpose store");
    assert!(!repository.check("b").err.contains("shop/cart"));
    repository.write("a/redis.yaml", "");
    assert!(repository.check(".").err.contains("shop/cart"));
}

#[test]
fn wrong_arguments_write_nothing() {
    let declared = REDIS.replace("{name: cache}", "{name: mail, annotations: {plimsoll.dev/purpose: queue}}");
    let repository = Repository::new(&[("redis.yaml", SERVERS), ("mail.yaml", &declared)]);
    for (options, message) in [
        ("--purpose kart=store", "shop/cart, web/pages"),
        ("--purpose cart=db", "write cache, queue or store"),
        ("--purpose cart=store --purpose shop/cart=cache", "two purposes"),
        ("--purpose store --purpose cache", "only one may have no name"),
        ("--purpose mail=cache", "is a queue, declared by"),
        ("--ruleset v1", "write a number, such as"),
        ("absent", "absent: there is no such"),
        ("redis.yaml", "is a file"),
    ] {
        let refused = repository.plimsoll(&format!("init --webhook {options}"));
        assert!(refused.code == 2 && refused.err.contains(message), "{options}: {}", refused.err);
        assert_eq!(fs::read_dir(repository.root()).unwrap().count(), 3);
    }
}

#[test]
fn existing_files_are_kept_and_reported() {
    let files =
        [("plimsoll.toml", "ruleset = '0.11'\n"), (VALUES, "mode: warn\n"), (WORKFLOW, ""), ("a/b.yaml", REDIS)];
    let repository = Repository::new(&files);
    let out = init(&repository, "a --webhook --workflow --ruleset 0.11").out;
    assert_eq!(out.matches("Kept ").count(), 3, "{out}");
    assert!(out.contains("plimsoll audit -A\n"), "{out}");
    for options in ["--profile cache", "--ruleset latest", "--purpose cache"] {
        assert_eq!(repository.plimsoll(&format!("init {options}")).code, 2);
    }
    for (name, text) in files {
        assert_eq!(read(&repository, name), text);
    }
    assert_eq!(fs::read_dir(repository.root().join("a")).unwrap().count(), 1);
}

#[test]
fn init_refuses_to_write_through_symlinks() {
    for (link, target) in
        [("plimsoll.toml", "new"), (VALUES, "new"), (WORKFLOW, "new"), (".github", ""), (".github/workflows", "")]
    {
        let repository = three_servers();
        let elsewhere = tempfile::tempdir().unwrap();
        let path = repository.root().join(link);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        symlink(elsewhere.path().join(target), path).unwrap();
        let refused = repository.plimsoll("init --webhook --workflow");
        assert!(refused.code == 2 && refused.err.contains(&format!("{link} is a symbolic link")), "{}", refused.err);
        assert_eq!(fs::read_dir(elsewhere.path()).unwrap().count(), 0);
        assert!(!repository.root().join("plimsoll.toml").exists());
    }
}

#[test]
fn an_empty_folder_gets_settings_that_check_reads() {
    let repository = Repository::new(&[]);
    fs::remove_dir(repository.root().join(".git")).unwrap();
    let out = init(&repository, "--webhook --workflow").out;
    assert!(out.starts_with("Found no Redis in the files here.\n\n"), "{out}");
    repository.write("redis.yaml", REDIS);
    let checked = repository.check(". --all");
    assert!(checked.out.contains("152mb") && checked.err.is_empty(), "{}{}", checked.out, checked.err);
}

#[test]
fn chart_render_failure_is_reported_and_init_continues() {
    let template = format!("{{{{ fail \"no password\" }}}}\n{REDIS}");
    let chart = "{apiVersion: v2, name: redis, version: 1.0.0}";
    let files = [("redis.yaml", SERVERS), ("broken/Chart.yaml", chart), ("broken/templates/a.yaml", &template)];
    let with_helm = Repository::with_tools("chart_render_failure_is_reported_and_init_continues", &files);
    for repository in with_helm.into_iter().chain([Repository::new(&files)]) {
        let answer = init(&repository, "--purpose store");
        assert!(
            answer.err.contains("broken/") && answer.out.contains("every server but these:\n  ./broken/"),
            "{}{}",
            answer.out,
            answer.err
        );
        assert_eq!(purposes(&repository, "."), ["queue by labels", "store by settings", "store by settings"]);
    }
}

#[test]
fn charts_folder_is_saved_only_if_inside_the_repository() {
    for (folder, is_written) in [("vendor", true), ("../vendor", false)] {
        let repository = three_servers();
        repository.write(&format!("{folder}/a/Chart.yaml"), "{apiVersion: v2, name: a, version: 1.0.0}");
        let out = init(&repository, &format!("--charts {folder}")).out;
        assert_eq!(settings(&repository).contains_key("charts"), is_written);
        assert_eq!(out.contains("plimsoll check . --charts "), !is_written, "{out}");
    }
}

#[test]
fn init_and_check_agree_on_the_number_of_denied_workloads() {
    for (profile, refused) in [("baseline", 0), ("resilient", 3)] {
        let repository = three_servers();
        repository.write("good.yaml", REDIS);
        let said = init(&repository, &format!("--profile {profile}")).out;
        assert!(said.contains(&format!("The profile {profile} would refuse {refused} of 4 workloads")), "{said}");
        let report = repository.check(". -o json").json();
        let denials = report["findings"].as_array().unwrap().iter().filter(|finding| finding["action"] == "deny");
        let names: BTreeSet<_> = denials.map(|finding| finding["workload"]["name"].as_str()).collect();
        assert_eq!(names.len(), refused);
    }
}

#[test]
fn counts_a_refused_workload_that_has_only_sentinels() {
    let repository = Repository::new(&[("redis.yaml", include_str!("../../../fixtures/init-refused-sentinels.yaml"))]);
    let said = init(&repository, "").out;
    assert!(said.contains("would refuse 1 of 2 workloads"), "{said}");
}
