//! Git revisions as the earlier state, on a laptop and in the action.

use std::fs;

use super::{Compared, QUEUE, edited};
use crate::support::command::root;
use crate::support::releases::documents;
use crate::support::repository::{Repository, answer};

fn committed_queue() -> Repository {
    Repository::new(&[("apps/redis.yaml", QUEUE)]).committed()
}

/// Upgrades the image on `main` alone, so that `change` has an older one.
fn upgrade_main(repository: &Repository) {
    repository.shell("git checkout -q main");
    repository.write("apps/redis.yaml", &edited(QUEUE, &[("7.4.11", "8.8.0")]));
    repository.shell("git commit -qam upgrade && git tag upgraded && git checkout -q change");
}

fn make_shallow(repository: &Repository) {
    repository.shell("mv .git ../origin && rm -r apps && git clone -q --depth=1 \"file://$PWD/../origin\" .");
}

#[test]
fn before_resolves_a_branch_to_its_merge_base_and_a_tag_to_its_commit() {
    let repository = committed_queue();
    upgrade_main(&repository);
    Compared::of(&repository.check("apps --before main -o json")).passes_as(&[]);
    Compared::of(&repository.check("apps --before upgraded -o json")).fails_for("high image-cannot-read-data", "");
}

#[test]
fn the_repository_is_not_touched_and_no_hook_runs() {
    let repository = committed_queue();
    repository.write(".git/hooks/post-index-change", "#!/bin/sh\ntouch \"$HOME/repository/hook-ran\"");
    repository.shell("chmod +x .git/hooks/* && rm apps/redis.yaml");
    let checksums = "find . -type f | sort | xargs cksum";
    let files = repository.shell(checksums);
    assert_eq!(repository.places(". --before HEAD", "data-left-behind"), ["shop/queue apps/redis.yaml:4"]);
    assert_eq!(repository.shell(checksums), files);
}

#[test]
fn renamed_folder_is_compared_with_its_old_path() {
    let repository = committed_queue();
    repository.shell("git mv apps deploy && cp -r deploy more");
    repository.write("deploy/redis.yaml", &edited(QUEUE, &[("7.4.11", "7.2.16")]));
    Compared::of(&repository.check("deploy --before main -o json")).fails_for("high image-cannot-read-data", "");
    assert!(repository.check("more --before main").err.contains("more: it is not in main"));
}

#[test]
fn current_settings_apply_to_both_revisions() {
    let files = [("apps/redis.yaml", QUEUE), ("drafts/redis.yaml", QUEUE), ("plimsoll.toml", "exclude = ['/drafts']")];
    let repository = Repository::new(&files).committed();
    Compared::of(&repository.check(". --before main -o json")).passes_as(&[]);
    repository.write("apps/redis.yaml", "");
    repository.write("plimsoll.toml", "[[ignore]]\nrule = 'data-left-behind'\npaths = ['apps']\nreason = 'retired'");
    Compared::of(&repository.check("apps --before main -o json")).passes_as(&["removed"]);
}

#[test]
fn symlink_out_of_the_old_revision_is_not_followed() {
    let repository = committed_queue();
    repository.write("../outside/redis.yaml", &edited(QUEUE, &[("queue", "private")]));
    repository.shell("ln -s \"$HOME/outside\" more && git add . && git commit -qm link && rm more && cp -r apps more");
    for path in [".", "more"] {
        let answer = repository.check(&format!("{path} --before HEAD"));
        assert!(answer.out.contains("shop/queue") && !answer.out.contains("private"), "{}{}", answer.out, answer.err);
    }
}

#[test]
fn git_ignored_chart_dependencies_are_used_for_both_revisions() {
    let chart = "{apiVersion: v2, name: shop, version: 1.0.0, \
                 dependencies: [{name: redis, version: 1.0.0, repository: 'https://charts.example.com'}]}";
    let files = [
        (".gitignore", "charts/"),
        ("shop/Chart.yaml", chart),
        ("shop/charts/redis/Chart.yaml", "{apiVersion: v2, name: redis, version: 1.0.0}"),
        ("shop/charts/redis/templates/redis.yaml", QUEUE),
    ];
    let Some(repository) = Repository::with_tools("ignored_dependencies", &files) else { return };
    Compared::of(&repository.committed().check(". --before main -o json")).passes_as(&[]);
}

#[test]
fn shallow_clone_error_prints_a_working_fetch_command() {
    let repository = committed_queue();
    assert!(repository.check(". --before mian").err.contains("mian is no file, folder or git revision"));
    repository.shell("git commit -q --allow-empty -m second");
    make_shallow(&repository);
    let refused = repository.check(". --before main");
    assert_eq!(refused.code, 2);
    repository.shell(refused.err.split('`').nth(1).unwrap());
    assert_eq!(repository.check(". --before main").code, 0);
}

#[test]
fn the_action_compares_a_shallow_merge_with_its_base() {
    let repository = committed_queue();
    upgrade_main(&repository);
    repository.write("apps/redis.yaml", &edited(QUEUE, &[("4Gi", "8Gi")]));
    repository.shell("git commit -qam grow && git checkout -qb merge main && git merge -q --no-edit change");
    make_shallow(&repository);
    let runner = tempfile::tempdir().unwrap();
    let mut action = repository.command(root().join("action/run.sh"));
    action.arg("check").env("RUNNER_TEMP", runner.path()).env("GITHUB_OUTPUT", runner.path().join("output"));
    action.env("GITHUB_STEP_SUMMARY", runner.path().join("summary")).env("INPUT_COMPARE", "true");
    action.env("GITHUB_BASE_REF", "main").env("GITHUB_REF", "refs/pull/1/merge");
    let done = answer(action.env("GITHUB_SHA", repository.shell("git rev-parse HEAD").trim()));
    assert_eq!(done.code, 14, "{}{}", done.out, done.err);
    let summary = fs::read_to_string(runner.path().join("summary")).unwrap();
    let first = summary.lines().find(|line| !line.is_empty() && !line.starts_with('#')).unwrap();
    assert!(first.starts_with("- changed without a restart: StatefulSet shop/queue"), "{summary}");
}

#[test]
fn purpose_removed_from_the_settings_is_reported() {
    let settings = "[[purpose]]\nvalue = 'queue'\npaths = ['apps']";
    let repository = Repository::new(&[("apps/redis.yaml", QUEUE), ("plimsoll.toml", settings)]).committed();
    repository.shell("git worktree add -q ../base main");
    for options in ["", "--settings-from ../base"] {
        let compare = || Compared::of(&repository.check(&format!(". --before main -o json {options}")));
        repository.write("plimsoll.toml", settings);
        compare().passes_as(&[]);
        repository.write("plimsoll.toml", "");
        compare().passes_as(&["changed"]);
        assert!(compare().notes("purpose queue is taken away"));
    }
}

#[test]
fn revision_errors_in_gitlab_ci_name_gitlab_settings() {
    let repository = committed_queue();
    repository.shell("git commit -q --allow-empty -m second");
    make_shallow(&repository);
    for (revision, advice) in [("", "merge_request_event"), ("main", "GIT_DEPTH")] {
        let refused =
            answer(repository.command("plimsoll").env("GITLAB_CI", "true").args(["check", ".", "--before", revision]));
        assert!(
            refused.code == 2 && refused.err.contains(advice) && !refused.err.contains("actions/"),
            "{}",
            refused.err
        );
    }
}

#[test]
fn the_gitlab_job_is_the_documented_one_and_gates_a_merge_request() {
    const VERSION: &str = env!("CARGO_PKG_VERSION");
    let mut repository = Repository::new(&[("apps/redis.yaml", QUEUE), (".gitlab-ci.yml", "")]).committed();
    repository.shell("plimsoll init --workflow && test ! -e .github && git add . && git commit -qm gate");
    let written = documents(&repository.shell("cat .gitlab/plimsoll.yml")).remove(0);
    let page = fs::read_to_string(root().join("docs/reference/releases.md")).unwrap().replace("VERSION", VERSION);
    let block = page.split("```").find(|block| block.contains("before_script")).unwrap();
    assert_eq!(written, documents(block.trim_start_matches("yaml"))[0]);

    // A release in a folder, and a clone that has only the merge request's branch.
    let architecture = if cfg!(target_arch = "aarch64") { "arm64" } else { "amd64" };
    let pack = "mkdir -p $name && ln -s \"$(command -v plimsoll)\" $name && tar -czf $name.tar.gz $name && sha256sum *.gz >$name.sha256";
    repository.shell(&format!(
        "mkdir ../v{VERSION} && cd ../v{VERSION} && name=plimsoll-{VERSION}-linux-{architecture} && {pack}"
    ));
    repository.shell("mv .git ../origin && rm -r .gitlab* ./* && git clone -q --single-branch ../origin .");
    repository.path = std::env::var("PATH").unwrap();

    let mut script = format!("RELEASES=file://$HOME RELEASE={VERSION} CI_PROJECT_DIR=$PWD; export TMPDIR=$HOME");
    for line in ["before_script", "script"].iter().flat_map(|key| written["plimsoll"][key].as_array().unwrap()) {
        if !line.as_str().unwrap().starts_with("apk ") {
            script = format!("{script}\n{}", line.as_str().unwrap());
        }
    }
    let run_job = |variable: &str| answer(repository.command("sh").env(variable, "main").args(["-ec", &script]));
    let first = run_job("CI_DEFAULT_BRANCH");
    assert!(
        first.code == 0 && first.err.contains("the base branch has no plimsoll.toml"),
        "{}{}",
        first.out,
        first.err
    );
    repository.write("apps/redis.yaml", &edited(QUEUE, &[("4Gi", "8Gi")]));
    assert_eq!(run_job("CI_MERGE_REQUEST_TARGET_BRANCH_NAME").code, 14);
    assert!(repository.shell("cat code-quality.json").contains("immutable-field-changed"));
}
