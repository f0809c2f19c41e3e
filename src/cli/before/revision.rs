//! Writes the files of a git revision into a temporary folder, without touching the working tree, index or refs.

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use tempfile::TempDir;

use crate::cli::failure::CliError;
use crate::kubernetes::{quote_for_shell, to_printable_line};
use crate::manifests::RemoteNames;

/// A git commit, with the temporary folder into which its files are written.
pub(super) struct GitRevision {
    repository: PathBuf,
    commit: String,
    temp_dir: TempDir,
}

impl GitRevision {
    /// Resolves a revision's name to a commit. A branch resolves to its merge base with `HEAD`.
    pub(super) fn resolve_name(repository: &Path, name: &str) -> Result<Self, CliError> {
        run_git_with_arguments(repository, &["rev-parse", "--git-dir"])
            .map_err(|reason| CliError::Run(format!("--before: {reason}")))?;
        // `origin/NAME` is tried too, because a CI checkout has no local branch for the base.
        let names = [name.to_owned(), format!("origin/{name}")];
        let Some((known, mut commit)) = names.iter().find_map(|name| Some((name, find_commit(repository, name)?)))
        else {
            return Err(to_missing_revision_failure(repository, name, "is no file, folder or git revision"));
        };
        let full_name =
            run_git_with_arguments(repository, &["rev-parse", "--symbolic-full-name", known]).unwrap_or_default();
        if full_name.starts_with("refs/heads/") || full_name.starts_with("refs/remotes/") {
            let base = run_git_with_arguments(repository, &["merge-base", &commit, "HEAD"]);
            commit = base.map_err(|_| to_missing_revision_failure(repository, name, "shares no commit with HEAD"))?;
        }
        let scratch = create_private_temp_dir()
            .map_err(|error| CliError::Run(format!("--before: no temporary folder: {error}")))?;
        Ok(Self { repository: repository.to_owned(), commit, temp_dir: scratch })
    }

    pub(super) fn checkout_folder(&self) -> PathBuf {
        self.temp_dir.path().join("files")
    }

    /// Maps each file that git reports as renamed since the commit to its former path.
    pub(super) fn map_renamed_files_to_former_paths(&self) -> BTreeMap<PathBuf, PathBuf> {
        let arguments = ["diff-index", "-z", "--name-status", "--find-renames=30%", "--diff-filter=R", &self.commit];
        let listed = run_git_with_arguments(&self.repository, &arguments).unwrap_or_default();
        let fields: Vec<&str> = listed.split('\0').collect();
        fields.as_chunks().0.iter().map(|[_, former, name]| (PathBuf::from(name), PathBuf::from(former))).collect()
    }

    /// Writes the commit's files into the temporary folder. For a sparse checkout, only the working tree's part is
    /// written.
    pub(super) fn check_out_into_temp_dir(&self) -> Result<(), CliError> {
        let failed = |reason: String| {
            CliError::Run(format!("--before: commit {} can't be read, so nothing is compared: {reason}", self.commit))
        };
        let mut command = new_git_command(&self.repository);
        command.env("GIT_INDEX_FILE", self.temp_dir.path().join("index")).env("GIT_LFS_SKIP_SMUDGE", "1");
        command.arg("--work-tree").arg(self.checkout_folder());
        command.args(["read-tree", "-u", "--reset", "--no-recurse-submodules", &self.commit]);
        run_and_capture_stdout(&mut command).map_err(failed)?;
        // An empty `.git` marks the folder as a repository's root, which no link or path in these files may leave.
        fs::create_dir(self.checkout_folder().join(".git")).map_err(|error| failed(error.to_string()))?;
        // Both sides must agree on which Applications deploy this repository.
        let remotes = RemoteNames::read(&self.repository);
        remotes.write_into_copy(&self.checkout_folder()).map_err(|error| failed(error.to_string()))
    }
}

pub(super) fn find_commit(repository: &Path, revision_name: &str) -> Option<String> {
    if revision_name.starts_with('-') {
        return None;
    }
    run_git_with_arguments(repository, &["rev-parse", "--verify", "--quiet", &format!("{revision_name}^{{commit}}")])
        .ok()
}

/// Rejects the values that a CI variable has if there is no earlier revision: empty, `origin/`, or an all-zero commit.
pub(super) fn reject_empty_revision(revision_name: &str) -> Result<(), CliError> {
    let is_null_commit = revision_name.len() >= 40 && revision_name.bytes().all(|digit| digit == b'0');
    if !matches!(revision_name, "" | "origin/") && !is_null_commit {
        return Ok(());
    }
    let advice = if is_running_in_gitlab_ci() {
        "GitLab sets CI_MERGE_REQUEST_* only in merge request pipelines, so give the job the rule \
         `if: $CI_PIPELINE_SOURCE == \"merge_request_event\"`, or pass \"$CI_DEFAULT_BRANCH\""
    } else {
        "name a branch, a commit, a folder or a file"
    };
    Err(CliError::Usage(format!("--before: the revision is empty; {advice}")))
}

fn is_running_in_gitlab_ci() -> bool {
    std::env::var_os("GITLAB_CI").is_some()
}

fn to_missing_revision_failure(repository: &Path, revision_name: &str, problem: &str) -> CliError {
    let start = format!("--before: {} {problem}", quote_for_shell(revision_name));
    if run_git_with_arguments(repository, &["rev-parse", "--is-shallow-repository"]).as_deref() == Ok("true") {
        let setting = if is_running_in_gitlab_ci() {
            "set the job's variable `GIT_DEPTH: 0` and fetch that branch"
        } else {
            "give actions/checkout `fetch-depth: 0`"
        };
        return CliError::Usage(format!(
            "{start} in this shallow clone; run `git fetch --unshallow origin '+refs/heads/*:refs/remotes/origin/*'`, \
             or {setting}"
        ));
    }
    CliError::Usage(format!("{start}; check the name, or run `git fetch`"))
}

fn create_private_temp_dir() -> io::Result<TempDir> {
    let scratch = tempfile::Builder::new().prefix("plimsoll-before-").tempdir()?;
    #[cfg(unix)]
    fs::set_permissions(&scratch, std::os::unix::fs::PermissionsExt::from_mode(0o700))?;
    fs::create_dir(scratch.path().join("files"))?;
    Ok(scratch)
}

/// Returns a git command that runs no hooks and writes nothing into the repository.
fn new_git_command(repository: &Path) -> Command {
    let mut command = Command::new("git");
    command.arg("-C").arg(repository).stdin(Stdio::null()).env("GIT_TERMINAL_PROMPT", "0");
    for setting in ["core.hooksPath=/dev/null", "core.fsmonitor=", "core.splitIndex=false"] {
        command.args(["-c", setting]);
    }
    command
}

fn run_git_with_arguments(repository: &Path, arguments: &[&str]) -> Result<String, String> {
    run_and_capture_stdout(new_git_command(repository).args(arguments))
}

/// Runs a git command and returns its trimmed output. On failure, returns the first line of its standard error.
fn run_and_capture_stdout(command: &mut Command) -> Result<String, String> {
    let output =
        command.output().map_err(|error| format!("git can't be started: {error}; install it, or name a folder"))?;
    if !output.status.success() {
        return Err(format!(
            "git: {}",
            to_printable_line(String::from_utf8_lossy(&output.stderr).lines().next().unwrap_or_default())
        ));
    }
    Ok(String::from_utf8_lossy(&output.stdout).trim().to_owned())
}
