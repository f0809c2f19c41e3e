//! How the GitHub Action gets its binary. A server on loopback holds the files of `make dist`, as a release does.
#![cfg(target_os = "linux")]

use std::fs;
use std::net::TcpStream;
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::PathBuf;
use std::process::Command;

use tempfile::TempDir;

use crate::support::command::root;
use crate::support::control_plane::{PATIENCE, Ran, Server, free_port, run, wait_until};

const TAG: &str = concat!("v", env!("CARGO_PKG_VERSION"));

/// A release of the repository `team/plimsoll`, for this platform alone.
struct Release {
    files: PathBuf,
    url: String,
    _server: Server,
    _site: TempDir,
}

impl Release {
    fn publish() -> Self {
        let site = tempfile::tempdir().unwrap();
        // A script that starts the binary keeps the tarball small.
        let program = site.path().join("plimsoll");
        fs::write(&program, format!("#!/bin/sh\nexec '{}' \"$@\"\n", env!("CARGO_BIN_EXE_plimsoll"))).unwrap();
        fs::set_permissions(&program, fs::Permissions::from_mode(0o755)).unwrap();
        let files = site.path().join("team/plimsoll/releases/download").join(TAG);
        run(Command::new(root().join("deploy/dist/tarball.py")).arg(program).arg(&files), "").done();

        let port = free_port().to_string();
        let mut python = Command::new("python3");
        python.args(["-m", "http.server", &port, "--bind", "127.0.0.1", "--directory"]).arg(site.path());
        let server = Server::start("releases", &python, site.path()).unwrap();
        let address = format!("127.0.0.1:{port}");
        wait_until("the server", PATIENCE, || TcpStream::connect(&address).map_err(|error| error.to_string()));
        Self { files, url: format!("http://{address}"), _server: server, _site: site }
    }

    fn file(&self, extension: &str) -> PathBuf {
        let mut paths = fs::read_dir(&self.files).unwrap().map(|entry| entry.unwrap().path());
        paths.find(|path| path.extension().unwrap() == extension).unwrap()
    }
}

/// A job on a fresh runner.
struct Job<'a> {
    release: &'a Release,
    system: &'a str,
    folder: TempDir,
    action: PathBuf,
}

impl<'a> Job<'a> {
    fn new(release: &'a Release, revision: &str, system: &'a str) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let action = folder.path().join("_actions/team/plimsoll").join(revision);
        fs::create_dir_all(action.parent().unwrap()).unwrap();
        symlink(root(), &action).unwrap();
        Self { release, system, folder, action }
    }

    fn step(&self, name: &str) -> Ran {
        let folder = self.folder.path();
        let mut command = Command::new(self.action.join("action/run.sh"));
        command.arg(name).current_dir(root()).env_clear().env("PATH", "/usr/bin:/bin");
        command.env("RUNNER_TEMP", folder).env("RUNNER_OS", self.system);
        command.env("RUNNER_ARCH", if cfg!(target_arch = "aarch64") { "ARM64" } else { "X64" });
        command.env("GITHUB_ACTION_PATH", &self.action).env("GITHUB_SERVER_URL", &self.release.url);
        command.env("GITHUB_OUTPUT", folder.join("output")).env("GITHUB_STEP_SUMMARY", folder.join("summary"));
        run(command.env("INPUT_PATHS", "tests/fixtures/check"), "")
    }

    /// The steps that build run only if there is a cache key.
    fn will_build(&self) -> bool {
        fs::read_to_string(self.folder.path().join("output")).is_ok_and(|output| output.contains("cache-key="))
    }

    fn has_binary(&self) -> bool {
        self.folder.path().join("plimsoll/bin/plimsoll").exists()
    }

    #[track_caller]
    fn assert_builds(&self) {
        self.step("find").done();
        assert!(self.will_build() && !self.has_binary());
    }
}

#[test]
fn action_uses_release_binary_only_if_tag_platform_and_digest_match() {
    let release = Release::publish();
    let job = Job::new(&release, TAG, "Linux");
    job.step("find").done();
    assert!(job.has_binary() && !job.will_build());
    let check = job.step("check");
    assert!(check.code == 14 && check.stdout.contains("maxmemory-above-ratio"), "{check:?}");

    Job::new(&release, "main", "Linux").assert_builds();
    Job::new(&release, TAG, "macOS").assert_builds();
    Job::new(&release, TAG, "Windows").assert_builds();

    // Another date in the header of gzip: the tarball still unpacks.
    let mut tarball = fs::read(release.file("gz")).unwrap();
    tarball[4] ^= 1;
    fs::write(release.file("gz"), tarball).unwrap();
    let job = Job::new(&release, TAG, "Linux");
    let refusal = job.step("find");
    assert!(refusal.code == 1 && refusal.stdout.contains("but the release lists"), "{refusal:?}");
    assert!(!job.has_binary() && !job.will_build());

    fs::write(release.file("sha256"), "<html>Sign in</html>").unwrap();
    Job::new(&release, TAG, "Linux").assert_builds();
}
