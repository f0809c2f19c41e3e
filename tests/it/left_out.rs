//! A test that did not run fails by itself, is listed by `make test`, and fails `.ci/run`.

use std::fs;
use std::path::Path;
use std::process::Command;

use crate::support::command::root;
use crate::support::control_plane::{Ran, run, shared};
use crate::support::repository::Repository;

const NEEDS_API_SERVER: &str = "left_out::the_api_server_is_ready";

#[test]
fn the_api_server_is_ready() {
    let Some(cluster) = shared(NEEDS_API_SERVER) else { return };
    assert_eq!(cluster.kubectl(&["get", "--raw", "/readyz"], "").done(), "ok");
}

/// Runs the test above as on a machine where nothing is installed. An empty `list` collects nothing.
fn run_without_programs(list: &Path) -> Ran {
    let empty = tempfile::tempdir().unwrap();
    let mut command = Command::new(std::env::current_exe().unwrap());
    command.args(["--exact", NEEDS_API_SERVER]).env_clear().env("XDG_CACHE_HOME", empty.path());
    run(command.env("PLIMSOLL_LEFT_OUT", list), "")
}

fn summarize(list: &Path, options: &[&str]) -> Ran {
    run(Command::new(root().join("tests/left-out.sh")).args(options).env("PLIMSOLL_LEFT_OUT", list), "")
}

#[test]
fn missing_program_fails_the_test_with_an_install_hint() {
    let ran = run_without_programs(Path::new(""));
    assert!(!ran.ok && ran.stdout.contains("etcd is absent; run `make programs`"), "{}", ran.stdout);
}

#[test]
fn a_run_without_an_api_server_is_listed_and_fails_the_check() {
    let list = tempfile::NamedTempFile::new().unwrap();
    run_without_programs(list.path()).done();
    let shown = summarize(list.path(), &[]);
    assert!(shown.ok && shown.stderr.contains("1 LEFT OUT") && shown.stderr.contains(NEEDS_API_SERVER), "{shown:?}");
    let checked = summarize(list.path(), &["--check"]);
    assert!(checked.code == 1 && checked.stderr.contains("no control plane"), "{checked:?}");
}

#[test]
fn skip_check_accepts_only_allowlisted_reasons() {
    let list = tempfile::NamedTempFile::new().unwrap();
    let allowed = "LEFT OUT: a::b: ../shared/corpus is absent\nLEFT OUT: advisories: their database is out of reach\n";
    for (lines, code) in [
        (String::new(), 0),
        (allowed.to_owned(), 0),
        (format!("{allowed}LEFT OUT: a::c: no node (needs root)\n"), 1),
        ("LEFT OUT: a::b: ../shared/corpus is absent, and so is etcd\n".to_owned(), 1),
    ] {
        fs::write(&list, &lines).unwrap();
        assert_eq!(summarize(list.path(), &["--check"]).code, code, "{lines}");
    }
    assert!(!summarize(&list.path().with_extension("lost"), &["--check"]).ok);
}

#[test]
fn absent_public_inputs_are_mentioned_once() {
    let list = tempfile::NamedTempFile::new().unwrap();
    let lines = [("a::b", "corpus"), ("a::b", "cases"), ("a::c", "charts")];
    fs::write(&list, lines.map(|(test, folder)| format!("LEFT OUT: {test}: ../shared/{folder} is absent\n")).concat())
        .unwrap();
    let shown = summarize(list.path(), &[]).stderr;
    assert!(shown.starts_with("Skipped in 2 of the tests: ") && shown.lines().count() == 1, "{shown}");
}

#[test]
fn suite_table_rejects_unassigned_tests_and_unused_prefixes() {
    let assign = |platform: &str, names: &str| {
        let code = format!(
            "import suite; suite.sys.platform = '{platform}'; \
             print(*suite.assign([{names}], suite.read_table('quick a::\\nslow a::b')).values())"
        );
        run(Command::new("python3").args(["-Bc", &code]).current_dir(root().join("tests")), "")
    };
    assert_eq!(assign("linux", "'a::a', 'a::b'").done(), "quick slow\n");
    for (names, error) in [("'a::b', 'c::d'", "c::d belongs to no suite"), ("'a::a'", "no test begins with a::b")] {
        let ran = assign("linux", names);
        assert!(!ran.ok && ran.stderr.contains(error), "{ran:?}");
    }
    assert_eq!(assign("darwin", "'a::a'").done(), "quick\n", "a Mac lacks the modules for Linux");
}

#[test]
fn a_change_voids_the_record_of_the_modules_that_read_it() {
    let repository = Repository::new(&[
        ("tests/it/fix/mod.rs", "use crate::laws::law;"),
        ("tests/it/laws.rs", ""),
        ("tests/it/node/mod.rs", "mod adopt; mod proof;"),
        ("tests/it/node/adopt/mod.rs", "use super::proof::fill;"),
        ("tests/it/node/proof.rs", ""),
    ])
    .committed();
    let modules = ["it::fix", "it::laws", "it::node::adopt", "it::node::proof"];
    let read_digests = || {
        let code = format!("from long_record import Sources\nfor it in {modules:?}: print(Sources().digest([it], ''))");
        let mut python = Command::new("python3");
        run(python.args(["-Bc", &code]).env("PYTHONPATH", root().join("tests")).current_dir(repository.root()), "")
            .done()
    };
    for (file, expected) in [
        ("docs/images/report.yaml", [false; 4]),
        ("README.md", [false; 4]),
        ("tests/it/fix/snapshots/a.snap", [true, false, false, false]),
        ("tests/it/laws.rs", [true, true, false, false]),
        ("tests/it/node/adopt/shop.rs", [false, false, true, false]),
        ("tests/it/node/proof.rs", [false, false, true, true]),
        ("tests/it/support/mod.rs", [true; 4]),
        ("src/lib.rs", [true; 4]),
    ] {
        let before = read_digests();
        repository.write(file, "// changed");
        let changed: Vec<bool> = before.lines().zip(read_digests().lines()).map(|(old, new)| old != new).collect();
        assert_eq!(changed, expected, "{file}");
    }
}

#[test]
fn the_long_suite_takes_a_test_without_its_input_for_no_pass() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let lines = "LEFT OUT: node::deployments::all: PLIMSOLL_DEPLOYMENTS names no folder of manifests
LEFT OUT: node::upgrade::one: PLIMSOLL_RELEASED_IMAGE names no image, so this version stands in for the released one\n";
    std::fs::write(&file, lines).unwrap();
    let mut python = Command::new("python3");
    python.args(["-Bc", "import long_suite; print(*long_suite.list_tests_without_input())"]);
    let printed = run(python.env("PYTHONPATH", root().join("tests")).env("PLIMSOLL_LEFT_OUT", file.path()), "").done();
    assert_eq!(printed.trim(), "node::deployments::all");
}
