//! Runs `kustomize`, `kubectl` and `helm`: without plugins, without input, for a limited time, and offline unless they
//! are to download.

use std::collections::BTreeMap;
use std::env;
use std::ffi::OsString;
use std::fs::{self, File};
use std::io::{self, Read as _, Seek as _};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::{Mutex, OnceLock, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

use tempfile::TempDir;

use super::confine::{find_program, spawn_offline};
use super::helm_guard::{GUARD, TEMPLATE};
use super::obstacle::{Obstacle, hide_quoted, summarize};
use super::paths::Named;
use crate::manifests::boundary::Boundary;

/// Long enough to clone a large remote base.
const TIME_LIMIT: Duration = Duration::from_mins(5);
const POLL: Duration = Duration::from_millis(5);
const MAX_OUTPUT: u64 = 256 << 20;

/// A chart in a repository or registry.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct RemoteChart {
    pub(super) repository: String,
    /// Empty if `repository` is the chart's whole address.
    pub(super) name: String,
    /// Empty for the newest.
    pub(super) version: String,
    pub(super) is_plain_http: bool,
}

/// The reach of a program.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Access {
    Offline,
    /// The network, with the user's environment and credentials.
    Download,
}

/// One run of Kustomize.
pub(super) struct Build<'a> {
    /// A temporary folder.
    pub(super) folder: &'a Path,
    pub(super) access: Access,
    pub(super) uses_helm: bool,
    /// True if a kustomization may name files outside its own folder.
    pub(super) may_leave_folder: bool,
}

/// The programs and temporary files of one run.
#[derive(Default)]
pub(super) struct Tools {
    pub(super) allows_download: bool,
    scratch: OnceLock<io::Result<TempDir>>,
    pulled: Mutex<BTreeMap<RemoteChart, Result<Named, Obstacle>>>,
}

impl Tools {
    pub(super) fn new(allows_download: bool) -> Self {
        Self { allows_download, ..Self::default() }
    }

    /// Returns the canonical folder of all temporary files, which only this user can read.
    fn scratch(&self) -> io::Result<&Path> {
        let scratch = self.scratch.get_or_init(|| {
            let folder = tempfile::Builder::new().prefix("plimsoll-").tempdir_in(fs::canonicalize(env::temp_dir())?)?;
            #[cfg(unix)]
            fs::set_permissions(&folder, std::os::unix::fs::PermissionsExt::from_mode(0o700))?;
            Ok(folder)
        });
        scratch.as_ref().map(TempDir::path).map_err(|error| io::Error::new(error.kind(), error.to_string()))
    }

    /// Creates an empty temporary folder.
    pub(super) fn new_folder(&self) -> io::Result<TempDir> {
        tempfile::Builder::new().prefix("render-").tempdir_in(self.scratch()?)
    }

    /// Builds a folder with `kustomize`, or else with `kubectl`.
    pub(super) fn kustomize(&self, build: &Build) -> Result<String, Obstacle> {
        let (program, verb) = find_kustomize()?;
        let (mut command, mut others) = (Command::new(program), Vec::new());
        command.arg(verb).arg(build.folder).env("TMPDIR", self.scratch()?);
        if build.may_leave_folder {
            command.arg("--load-restrictor=LoadRestrictionsNone");
        }
        if build.uses_helm {
            others.push(find_helm()?);
            let guard =
                env::current_exe().map_err(|error| Obstacle::Failed(format!("plimsoll can't find itself: {error}")))?;
            command.args(["--enable-helm", "--helm-command"]).arg(guard).env(GUARD, self.scratch()?);
        }
        self.run(&mut command, build.access, &others)
    }

    /// Runs `helm template` with these arguments.
    pub(super) fn helm_template(&self, arguments: &[OsString]) -> Result<String, Obstacle> {
        self.run(Command::new(find_helm()?).args(TEMPLATE).arg("--skip-tests").args(arguments), Access::Offline, &[])
    }

    /// Downloads and unpacks a chart, once in a run.
    pub(super) fn pull(&self, chart: &RemoteChart) -> Result<Named, Obstacle> {
        if !self.allows_download {
            return Err(Obstacle::Download(format!("chart {}", chart.title())));
        }
        let mut pulled = self.pulled.lock().unwrap_or_else(PoisonError::into_inner);
        pulled.entry(chart.clone()).or_insert_with(|| self.download(chart)).clone()
    }

    fn download(&self, chart: &RemoteChart) -> Result<Named, Obstacle> {
        let folder = self.new_folder()?.keep();
        let mut command = Command::new(find_helm()?);
        command.args(["pull", "--untar", "--destination"]).arg(&folder).args(chart.arguments());
        self.run(&mut command, Access::Download, &[])?;
        let mut unpacked = fs::read_dir(&folder)?.flatten().map(|entry| entry.path());
        let found = unpacked.find(|path| path.join("Chart.yaml").is_file());
        let found = found.and_then(|path| Named::new(&path, &Boundary::of_folder(folder)));
        found.ok_or_else(|| Obstacle::Failed(format!("helm: the download of {} holds no chart", chart.title())))
    }

    /// Returns the output of a command. `others` are the programs that it will start itself.
    fn run(&self, command: &mut Command, access: Access, others: &[PathBuf]) -> Result<String, Obstacle> {
        let program = Path::new(command.get_program()).file_stem().unwrap_or_default().display().to_string();
        // Files need no reader threads, and can't fill up as pipes do.
        let (stdout, stderr) = (tempfile::tempfile()?, tempfile::tempfile()?);
        command.stdin(Stdio::null()).stdout(stdout.try_clone()?).stderr(stderr.try_clone()?);
        // A kuberc file could add --enable-alpha-plugins.
        command.env("HELM_PLUGINS", self.scratch()?.join("no-plugins")).env("KUBERC", "off");
        let started = match access {
            Access::Offline => spawn_offline(command, self.scratch()?, others),
            Access::Download => command.env("GIT_TERMINAL_PROMPT", "0").env_remove("HELM_DEBUG").spawn(),
        };
        let mut child = started.map_err(|error| Obstacle::Failed(format!("{program} can't be started: {error}")))?;
        let status = wait(&mut child, &stdout).map_err(|error| Obstacle::Failed(format!("{program} {error}")))?;
        if status.success() {
            return Ok(read_back(stdout)?);
        }
        Err(Obstacle::Failed(match summarize(&read_back(stderr)?) {
            message if message.is_empty() => format!("{program}: {status}"),
            message if message.contains("unknown flag: --skip-schema-validation") => {
                "Helm 3.16 or later is required".to_owned()
            }
            message => format!("{program}: {message}"),
        }))
    }
}

/// Returns the program that builds kustomizations, and its command for that.
pub(super) fn find_kustomize() -> Result<(PathBuf, &'static str), Obstacle> {
    match find_program("kustomize") {
        Some(kustomize) => Ok((kustomize, "build")),
        None => Ok((find_program("kubectl").ok_or(Obstacle::MissingTool("kustomize or kubectl"))?, "kustomize")),
    }
}

fn find_helm() -> Result<PathBuf, Obstacle> {
    find_program("helm").ok_or(Obstacle::MissingTool("helm"))
}

impl RemoteChart {
    pub(super) fn title(&self) -> String {
        let name = if self.name.is_empty() { &self.repository } else { &self.name };
        hide_quoted(format!("{name} {}", self.version).trim())
    }

    /// Returns the arguments of `helm pull` that name it.
    fn arguments(&self) -> Vec<String> {
        let mut arguments = Vec::new();
        if !self.version.is_empty() {
            arguments.push(format!("--version={}", self.version));
        }
        if self.is_plain_http {
            arguments.push("--plain-http".to_owned());
        }
        let repository = self.repository.trim_end_matches('/');
        let alias = repository.strip_prefix('@').or_else(|| repository.strip_prefix("alias:"));
        let reference = match (alias, repository.split_once("://")) {
            _ if self.name.is_empty() => repository.to_owned(),
            (Some(alias), _) => format!("{alias}/{}", self.name),
            (None, Some(("oci", _))) => format!("{repository}/{}", self.name),
            // Argo CD writes registries without a scheme.
            (None, None) => format!("oci://{repository}/{}", self.name),
            (None, Some(_)) => {
                arguments.push(format!("--repo={repository}"));
                self.name.clone()
            }
        };
        arguments.extend(["--".to_owned(), reference]);
        arguments
    }
}

/// Waits for a program, and ends it if it runs too long or prints too much.
fn wait(child: &mut Child, stdout: &File) -> io::Result<ExitStatus> {
    let start = Instant::now();
    let why = loop {
        if let Some(status) = child.try_wait()? {
            return Ok(status);
        }
        if start.elapsed() > TIME_LIMIT {
            break format!("did not finish in {} seconds", TIME_LIMIT.as_secs());
        }
        if stdout.metadata()?.len() > MAX_OUTPUT {
            break format!("printed more than {} MiB", MAX_OUTPUT >> 20);
        }
        thread::sleep(POLL);
    };
    child.kill()?;
    child.wait()?;
    Err(io::Error::other(why))
}

fn read_back(mut file: File) -> io::Result<String> {
    let mut bytes = Vec::new();
    file.rewind()?;
    file.read_to_end(&mut bytes)?;
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}
