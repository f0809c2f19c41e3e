//! Git revisions as the earlier state, on a laptop and in the action.

use std::fs;
use std::path::Path;

use super::{Compared, QUEUE, edited};
use crate::support::command::root;
use crate::support::repository::{Repository, answer};

/// Commits the files on `main`, and checks out the branch `change`.
fn commit(mut repository: Repository) -> Repository {
    let programs = Path::new(env!("CARGO_BIN_EXE_plimsoll")).parent().unwrap().display();
    repository.path = format!("{programs}:{}:{}", repository.path, std::env::var("PATH").unwrap());
    shell(&repository, "git config --global user.name a && git config --global user.email a@a.example");
    shell(&repository, "git init -q -b main && git add . && git commit -qm first && git checkout -qb change");
    repository
}

fn committed_queue() -> Repository {
    commit(Repository::new(&[("apps/redis.yaml", QUEUE)]))
}

#[track_caller]
fn shell(repository: &Repository, script: &str) -> String {
    let done = answer(repository.command("sh").args(["-c", script]));
    assert_eq!(done.code, 0, "{script}: {}", done.err);
    done.out
}

/// Upgrades the image on `main` alone, so that `change` has an older one.
fn upgrade_main(repository: &Repository) {
    shell(repository, "git checkout -q main");
    repository.write("apps/redis.yaml", &edited(QUEUE, &[("7.4.11", "8.8.0")]));
    shell(repository, "git commit -qam upgrade && git tag upgraded && git checkout -q change");
}

fn make_shallow(repository: &Repository) {
    shell(repository, "mv .git ../origin && rm -r apps && git clone -q --depth=1 \"file://$PWD/../origin\" .");
}

#[test]
fn a_branch_means_its_merge_base_and_a_tag_means_itself() {
    let repository = committed_queue();
    upgrade_main(&repository);
    Compared::of(&repository.check("apps --before main -o json")).passes_as(&[]);
    Compared::of(&repository.check("apps --before upgraded -o json")).fails_for("high image-cannot-read-data", "");
}

#[test]
fn the_repository_is_not_touched_and_no_hook_runs() {
    let repository = committed_queue();
    repository.write(".git/hooks/post-index-change", "#!/bin/sh\ntouch \"$HOME/repository/hook-ran\"");
    shell(&repository, "chmod +x .git/hooks/* && rm apps/redis.yaml");
    let checksums = "find . -type f | sort | xargs cksum";
    let files = shell(&repository, checksums);
    assert_eq!(repository.places(". --before HEAD", "data-left-behind"), ["shop/queue apps/redis.yaml:4"]);
    assert_eq!(shell(&repository, checksums), files);
}

#[test]
fn a_named_folder_is_followed_to_its_former_name() {
    let repository = committed_queue();
    shell(&repository, "git mv apps deploy && cp -r deploy more");
    repository.write("deploy/redis.yaml", &edited(QUEUE, &[("7.4.11", "7.2.16")]));
    Compared::of(&repository.check("deploy --before main -o json")).fails_for("high image-cannot-read-data", "");
    assert!(repository.check("more --before main").err.contains("more: it is not in main"));
}

#[test]
fn the_settings_hold_for_both_states() {
    let files = [("apps/redis.yaml", QUEUE), ("drafts/redis.yaml", QUEUE), ("plimsoll.toml", "exclude = ['/drafts']")];
    let repository = commit(Repository::new(&files));
    Compared::of(&repository.check(". --before main -o json")).passes_as(&[]);
    repository.write("apps/redis.yaml", "");
    repository.write("plimsoll.toml", "[[ignore]]\nrule = 'data-left-behind'\npaths = ['apps']\nreason = 'retired'");
    Compared::of(&repository.check("apps --before main -o json")).passes_as(&["removed"]);
}

#[test]
fn a_link_of_the_revision_does_not_lead_out_of_it() {
    let repository = committed_queue();
    repository.write("../outside/redis.yaml", &edited(QUEUE, &[("queue", "private")]));
    shell(
        &repository,
        "ln -s \"$HOME/outside\" more && git add . && git commit -qm link && rm more && cp -r apps more",
    );
    for path in [".", "more"] {
        let answer = repository.check(&format!("{path} --before HEAD"));
        assert!(answer.out.contains("shop/queue") && !answer.out.contains("private"), "{}{}", answer.out, answer.err);
    }
}

#[test]
fn dependencies_that_git_ignores_serve_both_states() {
    let chart = "{apiVersion: v2, name: shop, version: 1.0.0, \
                 dependencies: [{name: redis, version: 1.0.0, repository: 'https://charts.example.com'}]}";
    let files = [
        (".gitignore", "charts/"),
        ("shop/Chart.yaml", chart),
        ("shop/charts/redis/Chart.yaml", "{apiVersion: v2, name: redis, version: 1.0.0}"),
        ("shop/charts/redis/templates/redis.yaml", QUEUE),
    ];
    let Some(repository) = Repository::with_tools("ignored_dependencies", &files) else { return };
    Compared::of(&commit(repository).check(". --before main -o json")).passes_as(&[]);
}

#[test]
fn a_shallow_clone_gets_the_command_that_mends_it() {
    let repository = committed_queue();
    assert!(repository.check(". --before mian").err.contains("mian is no file, folder or git revision"));
    shell(&repository, "git commit -q --allow-empty -m second");
    make_shallow(&repository);
    let refused = repository.check(". --before main");
    assert_eq!(refused.code, 2);
    shell(&repository, refused.err.split('`').nth(1).unwrap());
    assert_eq!(repository.check(". --before main").code, 0);
}

#[test]
fn the_action_compares_a_shallow_merge_with_its_base() {
    let repository = committed_queue();
    upgrade_main(&repository);
    repository.write("apps/redis.yaml", &edited(QUEUE, &[("4Gi", "8Gi")]));
    shell(&repository, "git commit -qam grow && git checkout -qb merge main && git merge -q --no-edit change");
    make_shallow(&repository);
    let runner = tempfile::tempdir().unwrap();
    let mut action = repository.command(root().join("action/run.sh"));
    action.arg("check").env("RUNNER_TEMP", runner.path()).env("GITHUB_OUTPUT", runner.path().join("output"));
    action.env("GITHUB_STEP_SUMMARY", runner.path().join("summary")).env("INPUT_COMPARE", "true");
    action.env("GITHUB_BASE_REF", "main").env("GITHUB_REF", "refs/pull/1/merge");
    let done = answer(action.env("GITHUB_SHA", shell(&repository, "git rev-parse HEAD").trim()));
    assert_eq!(done.code, 14, "{}{}", done.out, done.err);
    let summary = fs::read_to_string(runner.path().join("summary")).unwrap();
    let first = summary.lines().find(|line| !line.is_empty() && !line.starts_with('#')).unwrap();
    assert!(first.starts_with("- changed without a restart: StatefulSet shop/queue"), "{summary}");
}
