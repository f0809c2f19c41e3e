//! A user's repository in a temporary folder, and commands that run in it with the real Helm and kubectl.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::Value;
use tempfile::TempDir;

use super::command::Answer;
use super::control_plane::programs::{client, tool};
use super::left_out::left_out;

/// A Redis with a password, whose maxmemory fits its limit.
pub(crate) const REDIS: &str = "\
apiVersion: apps/v1
kind: Deployment
metadata: {name: cache}
spec:
  selector: {matchLabels: {app: cache}}
  template:
    metadata: {labels: {app: cache}}
    spec:
      containers:
        - name: redis
          image: redis:7.4.6
          args: [--save, '', --requirepass, $(PASSWORD), --maxmemory-policy, allkeys-lru, --maxmemory, 192mb]
          env: [{name: PASSWORD, valueFrom: {secretKeyRef: {name: cache, key: password}}}]
          resources: {requests: {memory: 256Mi}, limits: {memory: 256Mi}}
";

pub(crate) struct Repository {
    folder: TempDir,
    /// The value of `PATH`; empty if no tool is installed.
    pub(crate) path: String,
}

impl Repository {
    /// Makes a repository on a machine without tools.
    pub(crate) fn new(files: &[(&str, &str)]) -> Self {
        let repository = Self { folder: tempfile::tempdir().unwrap(), path: String::new() };
        fs::create_dir_all(repository.root().join(".git")).unwrap();
        for (name, text) in files {
            repository.write(name, text);
        }
        repository
    }

    /// Makes a repository on a machine with Helm, kubectl and Kustomize, which starts four times as fast as kubectl.
    pub(crate) fn with_tools(test: &str, files: &[(&str, &str)]) -> Option<Self> {
        let mut repository = Self::with_helm_and_kubectl(test, files)?;
        if let Ok(kustomize) = client("kustomize") {
            repository.path = format!("{}:{}", repository.path, kustomize.parent()?.display());
        }
        Some(repository)
    }

    /// Returns `None`, and says so, if they are absent.
    pub(crate) fn with_helm_and_kubectl(test: &str, files: &[(&str, &str)]) -> Option<Self> {
        let tools = tool("helm").and_then(|helm| Ok([helm, tool("kubectl")?])).inspect_err(|why| left_out(test, why));
        let folders = tools.ok()?.map(|tool| tool.parent().unwrap().display().to_string());
        Some(Self { path: folders.join(":"), ..Self::new(files) })
    }

    /// Commits the files on `main`, and checks out the branch `change`. The machine's programs are then on `PATH`.
    pub(crate) fn committed(mut self) -> Self {
        let programs = Path::new(env!("CARGO_BIN_EXE_plimsoll")).parent().unwrap().display();
        self.path = format!("{programs}:{}:{}", self.path, std::env::var("PATH").unwrap());
        self.shell("git config --global user.name a && git config --global user.email a@a.example");
        self.shell("git init -q -b main && git add . && git commit -qm first && git checkout -qb change");
        self
    }

    /// Runs a script that must succeed, and returns its output.
    #[track_caller]
    pub(crate) fn shell(&self, script: &str) -> String {
        let done = answer(self.command("sh").args(["-c", script]));
        assert_eq!(done.code, 0, "{script}: {}", done.err);
        done.out
    }

    pub(crate) fn root(&self) -> PathBuf {
        self.folder.path().join("repository")
    }

    pub(crate) fn write(&self, name: &str, text: &str) {
        let file = self.root().join(name);
        fs::create_dir_all(file.parent().unwrap()).unwrap();
        fs::write(file, text).unwrap();
    }

    /// Prepares a program to run at the top of the repository.
    pub(crate) fn command(&self, program: impl AsRef<Path>) -> Command {
        let mut command = Command::new(program.as_ref());
        command.current_dir(self.root()).env_clear().env("PATH", &self.path).env("HOME", self.folder.path());
        command
    }

    /// Runs `plimsoll check` with arguments that are separated by spaces.
    pub(crate) fn check(&self, arguments: &str) -> Answer {
        self.plimsoll(&format!("check {arguments}"))
    }

    /// Runs any command in the same way. `make test-all` names a release build, which shortens its sweeps by hours.
    pub(crate) fn plimsoll(&self, arguments: &str) -> Answer {
        let shipped = std::env::var_os("PLIMSOLL_TEST_BINARY").filter(|path| !path.is_empty());
        let program = shipped.unwrap_or_else(|| env!("CARGO_BIN_EXE_plimsoll").into());
        answer(self.command(program).args(arguments.split_whitespace()))
    }

    /// Returns the findings of one rule that count, each as `namespace/name file:line`.
    #[track_caller]
    pub(crate) fn places(&self, arguments: &str, rule: &str) -> Vec<String> {
        let report = self.check(&format!("{arguments} -o json")).json();
        let findings = report["findings"].as_array().unwrap().iter();
        findings.filter(|found| found["rule"] == rule && found["suppressedBy"].is_null()).map(describe).collect()
    }
}

pub(crate) fn answer(command: &mut Command) -> Answer {
    let output = command.output().unwrap();
    let [out, err] = [output.stdout, output.stderr].map(|bytes| String::from_utf8(bytes).unwrap());
    assert!(!err.contains("panicked"), "{err}");
    Answer { code: output.status.code().unwrap(), out, err }
}

fn describe(finding: &Value) -> String {
    let [namespace, name, file] = [&finding["workload"]["namespace"], &finding["workload"]["name"], &finding["file"]]
        .map(|value| value.as_str().unwrap_or_default());
    format!("{namespace}/{name} {}:{}", file.trim_start_matches("./"), finding["line"])
}
