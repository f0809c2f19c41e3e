//! Living with `check`: plimsoll.toml, a baseline, the pre-commit hook and the GitHub Action.

use std::fs;
use std::path::Path;

use super::render::{CHART, TOO_HIGH};
use crate::support::command::root;
use crate::support::repository::{REDIS, Repository, answer};

fn too_high() -> String {
    REDIS.replace("192mb", "4gb")
}

#[test]
fn settings_file_sets_defaults_and_flags_override_them() {
    let bad = too_high();
    let repository = Repository::new(&[("apps/a.yaml", &bad), ("apps/spare/a.yaml", &bad), ("other/a.yaml", &bad)]);
    repository.write("plimsoll.toml", "paths = ['apps']\nexclude = ['apps/spare']\nnamespace = 'shop'\n");
    assert_eq!(repository.places("", TOO_HIGH), ["shop/cache apps/a.yaml:12"]);
    assert_eq!(repository.places("other -n b", TOO_HIGH), ["b/cache other/a.yaml:12"]);
    assert_eq!(repository.places(". --no-config", TOO_HIGH).len(), 3);
    let mut below = repository.command(env!("CARGO_BIN_EXE_plimsoll"));
    let below = answer(below.current_dir(repository.root().join("other")).arg("check")).out;
    assert!(below.contains("../apps/a.yaml") && !below.contains("spare/"), "{below}");

    let repository = Repository::new(&[("a.yaml", REDIS), ("plimsoll.toml", "threshold = 'high'\n")]);
    assert_eq!(repository.check(".").code, 0);
    assert!(repository.check(". --threshold low").code > 10);
    let by_profile = ["", "--profile production"]
        .map(|flag| repository.check(&format!(". -o json --no-config {flag}")).json()["findings"].take());
    assert_ne!(by_profile[0], by_profile[1]);
    repository.write("plimsoll.toml", "profile = 'production'\n");
    assert_eq!(
        [". -o json --profile bounded", ". -o json"].map(|line| repository.check(line).json()["findings"].take()),
        by_profile
    );
}

#[test]
fn settings_file_errors_include_the_line() {
    for (text, said) in [
        ("\nprofil = 'cache'", "plimsoll.toml:2:1: unknown key `profil`"),
        ("\n\nthreshold = 'severe'", "plimsoll.toml:3:13: unknown value `severe`"),
        ("profile = 'prod'", "plimsoll.toml:1:11: "),
        ("exclude = 'a'", "expected a list"),
        ("exclude = ['a[']", "plimsoll.toml:1:12: "),
        ("policy = ['gone.yaml']", "plimsoll.toml:1:11: gone.yaml does not exist"),
        ("[[chart]]\npath = '.'", "plimsoll.toml:2:8: . is not a folder with a Chart.yaml"),
        ("allow-download = true", "plimsoll.toml:1:1: a file can't allow downloads"),
        ("strict = ", "plimsoll.toml:1:"),
    ] {
        let answer = Repository::new(&[("a.yaml", REDIS), ("plimsoll.toml", text)]).check(".");
        assert!(answer.code == 2 && answer.err.contains(said), "{text}: {}", answer.err);
    }
}

#[test]
fn a_chart_is_rendered_once_for_each_of_its_entries() {
    let Some(repository) = Repository::with_tools("settings::charts", &CHART) else { return };
    repository.write("prod.yaml", "master: {maxmemory: 4gb}\n");
    let entry = "[[chart]]\npath = 'chart'\nnamespace =";
    repository.write("plimsoll.toml", &format!("{entry} 'dev'\n{entry} 'prod'\nvalues = ['prod.yaml']\n"));
    assert_eq!(repository.places(".", TOO_HIGH), ["prod/redis-master prod.yaml:1"]);
    assert_eq!(repository.check(". -o json").json()["summary"]["workloads"], 2);
}

#[test]
fn a_baseline_does_not_accept_a_new_fatal_finding_in_place_of_an_old_one() {
    let queue = REDIS.replace("cache", "queue");
    let repository = Repository::new(&[("apps/cache.yaml", &too_high()), ("apps/queue.yaml", &queue)]);
    repository.check("apps -o json=accepted.json");
    repository.write("apps/queue.yaml", &format!("{queue}      securityContext: {{runAsNonRoot: true}}\n"));
    let checked = repository.check("apps --baseline accepted.json -o short");
    assert!(checked.out.contains("root-cannot-start") && checked.out.lines().count() == 1, "{}", checked.out);
    assert_eq!(checked.code, 14);
}

#[test]
fn baseline_accepts_recorded_findings_but_not_new_or_worse_ones() {
    let repository = Repository::new(&[("a/cache.yaml", &too_high())]);
    assert_eq!(repository.check(". --baseline known.json").code, 2);
    assert_eq!(repository.check(". -o json=known.json").code, 14);
    repository.write("a/cache.yaml", &format!("# moved down\n{}", too_high()));
    // The second run reads a baseline that was written with one.
    for _ in 0..2 {
        assert_eq!(repository.check(". --baseline known.json -o json=known.json").code, 0);
    }
    repository.write("a/cache.yaml", &REDIS.replace("192mb", "40gb"));
    assert_eq!(repository.places(". --baseline known.json", TOO_HIGH), ["/cache a/cache.yaml:12"]);
    repository.write("a/cache.yaml", &too_high());
    repository.write("b/cache.yaml", &too_high());
    repository.write("plimsoll.toml", "baseline = 'known.json'\n");
    assert_eq!(repository.places(".", TOO_HIGH), ["/cache b/cache.yaml:12"]);
    assert_eq!(repository.places(". --no-baseline", TOO_HIGH).len(), 2);
}

#[test]
fn the_hook_reports_only_the_workloads_of_changed_files() {
    let hooks = fs::read_to_string(root().join(".pre-commit-hooks.yaml")).unwrap();
    let entry = hooks.lines().find_map(|line| line.strip_prefix("  entry: plimsoll check ")).unwrap();
    let repository = Repository::new(&[("mkdocs.yml", "site_name: a\n"), ("spare/broken.yaml", "image: redis\n a: [")]);
    let run = |files: &str| repository.check(&format!("{entry} {files}"));
    assert_eq!((run("mkdocs.yml").code, run("mkdocs.yml").err.as_str()), (0, ""));
    let start = REDIS.find("          args").unwrap();
    let rest = "          args: [/conf/redis.conf]\n          resources: {limits: {memory: 256Mi}}\n          \
                volumeMounts: [{name: conf, mountPath: /conf}]\n      volumes: [{name: conf, configMap: {name: conf}}]\n";
    repository.write("apps/cache.yaml", &format!("{}{rest}", &REDIS[..start]));
    repository.write(
        "apps/conf.yaml",
        "{apiVersion: v1, kind: ConfigMap, metadata: {name: conf}, data: {redis.conf: maxmemory 4gb}}",
    );
    repository.write("spare/cache.yaml", &too_high().replace("{name: cache}", "{name: old}"));
    assert_eq!(run("mkdocs.yml").code, 0);
    assert_eq!(repository.places(&format!("{entry} apps/conf.yaml"), TOO_HIGH), ["/cache apps/conf.yaml:1"]);
    repository.write("plimsoll.toml", "");
    assert_eq!(repository.places(&format!("{entry} plimsoll.toml"), TOO_HIGH).len(), 2);
}

#[test]
fn the_action_annotates_summarizes_and_fails() {
    let mut repository = Repository::new(&[("my apps/cache.yaml", &too_high())]);
    let programs = Path::new(env!("CARGO_BIN_EXE_plimsoll")).parent().unwrap();
    repository.path = format!("{}:{}", programs.display(), std::env::var("PATH").unwrap());
    let runner = tempfile::tempdir().unwrap();
    let step = |name: &str| {
        let mut command = repository.command(root().join("action/run.sh"));
        command.arg(name).env("RUNNER_TEMP", runner.path()).env("GITHUB_OUTPUT", runner.path().join("output"));
        command.env("GITHUB_STEP_SUMMARY", runner.path().join("summary")).env("INPUT_SARIF_FILE", "out.sarif");
        answer(command.env("INPUT_PATHS", "'my apps'\n").env("INPUT_ARGS", "--threshold high\n-n shop"))
    };
    assert_eq!(step("find").code, 0);
    let checked = step("check");
    assert!(checked.code == 14 && checked.out.contains("::error file=my apps/cache.yaml"), "{}", checked.out);
    assert_eq!(fs::read_to_string(runner.path().join("output")).unwrap(), "exit-code=14\n");
    assert!(fs::read_to_string(runner.path().join("summary")).unwrap().contains("shop/cache"));
    assert!(fs::read_to_string(repository.root().join("out.sarif")).unwrap().contains(TOO_HIGH));
}
