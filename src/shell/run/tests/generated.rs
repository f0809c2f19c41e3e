//! Runs random scripts in real shells and in the interpreter, and checks that the interpreter predicts the real server
//! start.

use std::cell::Cell;
use std::fs::Permissions;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, chown};
use std::os::unix::process::{CommandExt as _, ExitStatusExt as _};
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use proptest::prelude::*;
use proptest::test_runner::{Config, RngSeed, TestRunner};
use wait_timeout::ChildExt as _;

use super::FakeContainer;
use super::allowed::{content_matches_real_text, start_matches_real_words};
use super::generate::arbitrary_start_script;
use crate::left_out::left_out;
use crate::shell::run::start::ServerStart;
use crate::shell::run::world::PathEntry;

/// A fake `redis-server` that writes its arguments to `out` and kills the whole script, so that the files stay as they
/// were at its start. `done` exists once all arguments are written. If several servers run at once, only one writes.
const SERVER: &str =
    "#!/bin/sh\nset -C\nfor word; do printf '%s\\0' \"$word\"; done > @/out || exit 0\necho > @/done\nkill -KILL 0\n";

/// The files that the generated scripts write.
const FILES: [&str; 2] = ["a.conf", "b.conf"];

/// The real values of the variables that are unknown to the interpreter; `None` is unset.
const VALUES: [Option<&str>; 7] = [None, Some(""), Some("1"), Some("a b"), Some("--port"), Some("-n"), Some("x*\ny")];

/// The ID of the user and group `nobody`. The scripts run under it if the tests run as root, since root may write
/// everywhere.
const NOBODY: u32 = 65534;

const SIGKILL: i32 = 9;

/// The time limit of one script. The fake server starts within a few milliseconds.
const MAX_TIME: Duration = Duration::from_millis(100);

/// The arguments of a real server start, and the content of `FILES` at that moment.
struct RealServerStart {
    words: Vec<String>,
    files: [Option<String>; FILES.len()],
}

/// Runs `script` in a real shell, and returns the first server start; `None` if no server started.
fn run_in_real_shell(
    shell: &[&str],
    script: &str,
    root: &Path,
    values: (Option<&str>, Option<&str>),
) -> Option<RealServerStart> {
    for name in ["out", "done"] {
        let _ = std::fs::remove_file(root.join(name));
    }
    let _ = std::fs::remove_dir_all(root.join("none"));
    let data = root.join("data");
    let _ = std::fs::remove_dir_all(&data);
    std::fs::create_dir(&data).unwrap();
    std::fs::write(data.join("b.conf"), "b 1\nport 2\n").unwrap();
    // Some scripts loop for ever and fill files, so `ulimit` caps the file size. The script gets its own process group,
    // which the fake server kills with all background jobs.
    let [program, arguments @ ..] = shell else { return None };
    let mut command = Command::new(program);
    command.args(arguments).arg("-c").arg(format!("ulimit -f 200\n{script}"));
    command.process_group(0).current_dir(&data).env_clear();
    command.env("PATH", format!("{}:/usr/bin:/bin", root.join("bin").display()));
    command.env("LC_ALL", "C.UTF-8").env("PORT", "6380").env("HOSTNAME", "pod-0");
    for (name, value) in [("X", values.0), ("Y", values.1)] {
        command.envs(value.map(|value| (name, value)));
    }
    if root.metadata().unwrap().uid() == NOBODY {
        for path in [&data, &data.join("b.conf")] {
            chown(path, Some(NOBODY), Some(NOBODY)).unwrap();
        }
        command.uid(NOBODY).gid(NOBODY);
    }
    let mut child = command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
    let end = child.wait_timeout(MAX_TIME).unwrap();
    // A background job would write into the next script's directory. If the fake server ran, it has already killed them
    // all.
    if end.and_then(|end| end.signal()) != Some(SIGKILL) {
        let group = format!("-{}", child.id());
        Command::new("kill").args(["-KILL", "--", &group]).stderr(Stdio::null()).status().unwrap();
    }
    if end.is_none() {
        child.wait().unwrap();
    }
    std::fs::metadata(root.join("done")).ok()?;
    let out = std::fs::read_to_string(root.join("out")).ok()?;
    let words = out.split_terminator('\0').map(str::to_owned).collect();
    let files = FILES.map(|name| std::fs::read_to_string(data.join(name)).ok());
    // A file near the size limit comes from an endless loop that the limit interrupted.
    let is_broken = files.iter().flatten().any(|text| text.len() > 90_000);
    (!is_broken).then_some(RealServerStart { words, files })
}

/// Creates a temporary directory with the config files and the fake server that the scripts use.
fn create_script_folder() -> tempfile::TempDir {
    let folder = tempfile::tempdir().unwrap();
    let root = folder.path();
    for name in ["bin", "cfg"] {
        std::fs::create_dir(root.join(name)).unwrap();
    }
    let world = FakeContainer::with_root("");
    for (path, text) in &world.files {
        std::fs::write(root.join(path.trim_start_matches('/')), text).unwrap();
    }
    let server = root.join("bin/redis-server");
    std::fs::write(&server, SERVER.replace('@', &root.display().to_string())).unwrap();
    std::fs::set_permissions(&server, Permissions::from_mode(0o755)).unwrap();
    std::fs::set_permissions(root.join("cfg"), Permissions::from_mode(0o555)).unwrap();
    if root.metadata().unwrap().uid() == 0 {
        chown(root, Some(NOBODY), Some(NOBODY)).unwrap();
    }
    folder
}

/// Returns true if the real files in `started` match the files that `start` predicts.
fn start_matches_real_files(world: &FakeContainer, start: &ServerStart, started: &RealServerStart) -> bool {
    for (name, real_text) in FILES.iter().zip(&started.files) {
        let path = format!("{}/data/{name}", world.root);
        let is_allowed = match (start.files.look_up_path(&path, world), real_text) {
            (PathEntry::File(content), Some(text)) => content_matches_real_text(&content, text),
            (PathEntry::File(_), None) => false,
            (PathEntry::Missing, real_text) => real_text.is_none(),
            (PathEntry::Folder | PathEntry::Unknown(_), _) => true,
        };
        if !is_allowed {
            return false;
        }
    }
    true
}

/// Returns true if one of the predicted server starts matches the real start; `None` if the interpreter can't follow
/// the script.
fn is_start_predicted(world: &FakeContainer, shell: &str, script: &str, started: &RealServerStart) -> Option<bool> {
    let mut words = vec!["redis-server".to_owned()];
    words.extend(started.words.iter().cloned());
    let mut is_believed = true;
    for outcome in [world.run_script(shell, script), world.run_script_with_separate_paths(shell, script)] {
        if !outcome.unfollowed.is_empty() {
            return None;
        }
        let matches_real_start = |start: &ServerStart| {
            start_matches_real_words(start, &words) && start_matches_real_files(world, start, started)
        };
        is_believed &= outcome.starts.iter().any(matches_real_start);
    }
    Some(is_believed)
}

/// Asserts that the interpreter, run as `shell`, predicts what each of the real `shells` does with random scripts.
fn assert_predicts_real_shells(is_bash: bool, shell: &str, shells: &'static [&[&str]]) {
    let number = |name: &str| std::env::var(name).ok().and_then(|value| value.parse().ok());
    let config = Config {
        cases: number("PROPTEST_CASES").map_or(120, |cases: u64| u32::try_from(cases).unwrap()),
        rng_seed: RngSeed::Fixed(number("PROPTEST_RNG_SEED").unwrap_or(11)),
        failure_persistence: None,
        max_shrink_iters: 400,
        ..Config::default()
    };
    let folder = create_script_folder();
    let root = folder.path().display().to_string();
    let (followed, started_count) = (Cell::new(0), Cell::new(0));
    let values = || prop::sample::select(VALUES.as_slice());
    let mut present = Vec::new();
    for shell in shells {
        match Command::new(shell[0]).arg("--help").stdin(Stdio::null()).output() {
            Ok(_) => present.push(*shell),
            Err(_) => left_out("generated scripts", &format!("{} is not installed", shell[0])),
        }
    }
    let strategy = (arbitrary_start_script(is_bash), prop::sample::select(present), values(), values());
    let result = TestRunner::new(config).run(&strategy, |(script, real, x, y)| {
        let script = script.replace("@/", &format!("{root}/"));
        let Some(started) = run_in_real_shell(real, &script, folder.path(), (x, y)) else { return Ok(()) };
        started_count.set(started_count.get() + 1);
        if let Some(is_believed) = is_start_predicted(&FakeContainer::with_root(&root), shell, &script, &started) {
            followed.set(followed.get() + 1);
            let (words, files) = (&started.words, &started.files);
            prop_assert!(is_believed, "{real:?}, X={x:?}, Y={y:?}: {words:?} with {files:?} after\n{script}");
        }
        Ok(())
    });
    std::fs::set_permissions(folder.path().join("cfg"), Permissions::from_mode(0o755)).unwrap();
    if let Err(error) = result {
        panic!("{error}");
    }
    println!("{shell}: {} scripts started a server, {} of them were followed", started_count.get(), followed.get());
    assert!(
        followed.get() * 10 > started_count.get() * 8,
        "{} of {} are followed",
        followed.get(),
        started_count.get()
    );
}

#[test]
fn scripts_of_sh_are_believed_right() {
    assert_predicts_real_shells(false, "sh", &[&["dash"], &["busybox", "ash"], &["bash", "--posix"]]);
}

#[test]
fn scripts_of_bash_are_believed_right() {
    assert_predicts_real_shells(true, "bash", &[&["bash"]]);
}
