//! The programs of the control plane, where they lie, and what they print.

use std::fmt::Write as _;
use std::fs;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::LazyLock;

use sha2::{Digest, Sha256};

use super::super::left_out::require_suite_line;

/// What a client program printed.
#[derive(Debug, Clone)]
pub(crate) struct Ran {
    pub(crate) ok: bool,
    /// The exit code; -1 where it was killed.
    pub(crate) code: i32,
    pub(crate) stdout: String,
    pub(crate) stderr: String,
}

impl Ran {
    /// The output of a run that had to succeed.
    #[track_caller]
    pub(crate) fn done(self) -> String {
        assert!(self.ok, "stdout: {}\nstderr: {}", self.stdout, self.stderr);
        self.stdout
    }
}

/// Runs a program to its end, with its whole output.
pub(crate) fn run(command: &mut Command, stdin: &str) -> Ran {
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn().unwrap();
    let mut input = child.stdin.take().unwrap();
    let text = stdin.to_owned();
    let writer = std::thread::spawn(move || drop(input.write_all(text.as_bytes())));
    let output = child.wait_with_output().unwrap();
    writer.join().unwrap();
    Ran {
        ok: output.status.success(),
        code: output.status.code().unwrap_or(-1),
        stdout: String::from_utf8_lossy(&output.stdout).into_owned(),
        stderr: String::from_utf8_lossy(&output.stderr).into_owned(),
    }
}

/// Finds a program that tests/programs/install.sh installs: of the control plane, Helm or Prometheus.
/// `KUBEBUILDER_ASSETS` comes first, then the ready-built Kubernetes, then the one built from Go modules.
pub(crate) fn tool(name: &str) -> Result<PathBuf, String> {
    static FOLDERS: LazyLock<Vec<PathBuf>> = LazyLock::new(|| {
        let assets = std::env::var_os("KUBEBUILDER_ASSETS").filter(|path| !path.is_empty()).map(PathBuf::from);
        let ready_built = pinned(&["kubernetes-"]).into_iter().next().and_then(|(_, folder)| folder);
        let prometheus = completed(cache().join("debian/prometheus")).map(|folder| folder.join("usr/bin"));
        [assets, ready_built, built_from_go(), prometheus].into_iter().flatten().collect()
    });
    if name.starts_with("kube") || name.starts_with("helm") {
        require_suite_line("kubernetes");
    }
    let found = FOLDERS.iter().map(|folder| folder.join(name)).find(|path| path.is_file());
    found.ok_or_else(|| format!("{name} is absent; run `make programs`"))
}

/// Finds Kustomize, Krew or Argo CD. They are apart from the control plane, whose folder tests put on `PATH`.
pub(crate) fn client(name: &str) -> Result<PathBuf, String> {
    let folder = pinned(&[name]).pop().and_then(|(_, folder)| folder);
    folder.map(|folder| folder.join(name)).ok_or_else(|| format!("{name} is absent; run `make programs`"))
}

/// Lists the names in tests/programs/pinned.txt with one of these prefixes, each with the folder of its programs if it is
/// installed.
pub(crate) fn pinned(prefixes: &[&str]) -> Vec<(&'static str, Option<PathBuf>)> {
    let mut found = Vec::new();
    for line in include_str!("../../../programs/pinned.txt").lines() {
        let name = line.split(' ').next().unwrap_or_default();
        if prefixes.iter().any(|prefix| name.starts_with(prefix)) {
            found.push((name, completed(cache().join("conda").join(name)).map(|folder| folder.join("bin"))));
        }
    }
    found
}

/// Whether Pods, revisions and the like come to be: `KUBEBUILDER_ASSETS` need not hold the controllers.
pub(crate) fn has_controllers() -> bool {
    tool("kube-controller-manager").is_ok()
}

/// The folder that tests/control-plane/build.sh filled; its name is the hash that the script computes.
fn built_from_go() -> Option<PathBuf> {
    let sources = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/control-plane");
    let mut hash = Sha256::new();
    for file in ["go.sum", "helm/go.sum", "helm4/go.sum", "build.sh"] {
        hash.update(fs::read(sources.join(file)).ok()?);
    }
    let mut key = String::new();
    for byte in hash.finalize().iter().take(8) {
        write!(key, "{byte:02x}").ok()?;
    }
    completed(cache().join("control-plane").join(key))
}

/// The project's folder in the user's cache.
fn cache() -> PathBuf {
    let base = match std::env::var_os("XDG_CACHE_HOME").filter(|path| !path.is_empty()) {
        Some(path) => PathBuf::from(path),
        None => PathBuf::from(std::env::var_os("HOME").unwrap_or_default()).join(".cache"),
    };
    base.join("plimsoll")
}

/// The folder, or `None` if its installation has not finished.
fn completed(folder: PathBuf) -> Option<PathBuf> {
    folder.join("complete").is_file().then_some(folder)
}
