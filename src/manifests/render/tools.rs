//! Runs `kustomize`, `kubectl` and `helm`: without plugins, without input, and for a limited time.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fs::{self, File};
use std::io::{self, Read as _, Seek as _};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::{Mutex, OnceLock, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

use regex::Regex;
use tempfile::TempDir;

/// Long enough to clone a large remote base.
const TIME_LIMIT: Duration = Duration::from_mins(5);
const POLL: Duration = Duration::from_millis(5);
const MAX_OUTPUT: u64 = 256 << 20;
const MAX_MESSAGE: usize = 300;
/// The parts of a tool's error that may quote a Secret or a password, with their replacements.
const QUOTED: [(&str, &str); 4] = [
    ("`[^`]*\n[^`]*`", "`…`"),
    (r"(?s)\[[A-Za-z]*[^A-Za-z\]].*\]", "[…]"),
    (r"(?s)\{.*\}", "{…}"),
    ("://[^/@ ]*@", "://…@"),
];

/// The reason that something was not rendered.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Obstacle {
    /// This program is not installed.
    MissingTool(&'static str),
    /// This would have to be downloaded.
    Download(String),
    /// This object, which says where the chart is, was not read.
    MissingSource(String),
    /// The input is not supported, or depends on the cluster.
    Unsupported(String),
    Failed(String),
}

impl From<io::Error> for Obstacle {
    fn from(error: io::Error) -> Self {
        Self::Failed(format!("temporary files can't be written: {error}"))
    }
}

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

/// The programs and temporary files of one run.
#[derive(Default)]
pub(super) struct Tools {
    pub(super) allows_download: bool,
    scratch: OnceLock<io::Result<TempDir>>,
    pulled: Mutex<BTreeMap<RemoteChart, Result<PathBuf, Obstacle>>>,
}

impl Tools {
    pub(super) fn new(allows_download: bool) -> Self {
        Self { allows_download, ..Self::default() }
    }

    fn scratch(&self) -> io::Result<&Path> {
        let scratch = self.scratch.get_or_init(|| tempfile::Builder::new().prefix("plimsoll-").tempdir());
        scratch.as_ref().map(TempDir::path).map_err(|error| io::Error::new(error.kind(), error.to_string()))
    }

    /// Creates an empty folder that only this user can read. It is removed with the tools.
    pub(super) fn new_folder(&self) -> io::Result<PathBuf> {
        let folder = tempfile::Builder::new().prefix("render-").tempdir_in(self.scratch()?)?.keep();
        #[cfg(unix)]
        fs::set_permissions(&folder, std::os::unix::fs::PermissionsExt::from_mode(0o700))?;
        Ok(folder)
    }

    /// Builds a folder with `kustomize`, or else with `kubectl`.
    pub(super) fn kustomize(&self, folder: &Path, flags: &[&str]) -> Result<String, Obstacle> {
        for (program, command) in [("kustomize", "build"), ("kubectl", "kustomize")] {
            let mut arguments: Vec<OsString> = vec![command.into(), folder.into()];
            arguments.extend(flags.iter().map(OsString::from));
            match self.run(program, &arguments) {
                Err(Obstacle::MissingTool(_)) => {}
                result => return result,
            }
        }
        Err(Obstacle::MissingTool("kustomize or kubectl"))
    }

    /// Runs `helm template` with these arguments.
    pub(super) fn helm_template(&self, arguments: &[OsString]) -> Result<String, Obstacle> {
        // Validation fetches the schemas that values.schema.json refers to. Before 3.16, Helm lacks the flag.
        let start: [OsString; 3] = ["template".into(), "--skip-tests".into(), "--skip-schema-validation".into()];
        match self.run("helm", &[&start[..], arguments].concat()) {
            Err(Obstacle::Failed(why)) if why.contains("unknown flag: --skip-schema-validation") => {
                Err(Obstacle::Failed("Helm 3.16 or later is required".to_owned()))
            }
            result => result,
        }
    }

    /// Downloads and unpacks a chart, once in a run.
    pub(super) fn pull(&self, chart: &RemoteChart) -> Result<PathBuf, Obstacle> {
        if !self.allows_download {
            return Err(Obstacle::Download(format!("chart {}", chart.title())));
        }
        let mut pulled = self.pulled.lock().unwrap_or_else(PoisonError::into_inner);
        pulled.entry(chart.clone()).or_insert_with(|| self.download(chart)).clone()
    }

    fn download(&self, chart: &RemoteChart) -> Result<PathBuf, Obstacle> {
        let folder = self.new_folder()?;
        let mut arguments: Vec<OsString> =
            vec!["pull".into(), "--untar".into(), "--destination".into(), folder.clone().into()];
        arguments.extend(chart.arguments().into_iter().map(OsString::from));
        self.run("helm", &arguments)?;
        let mut unpacked = fs::read_dir(&folder)?.flatten().map(|entry| entry.path());
        let found = unpacked.find(|path| path.join("Chart.yaml").is_file());
        found.ok_or_else(|| Obstacle::Failed(format!("helm: the download of {} holds no chart", chart.title())))
    }

    fn run(&self, program: &'static str, arguments: &[OsString]) -> Result<String, Obstacle> {
        // Files need no reader threads, and can't fill up as pipes do.
        let (stdout, stderr) = (tempfile::tempfile()?, tempfile::tempfile()?);
        let mut command = Command::new(program);
        command.args(arguments).stdin(Stdio::null()).stdout(stdout.try_clone()?).stderr(stderr.try_clone()?);
        // A kuberc file could add --enable-alpha-plugins.
        command.env("HELM_PLUGINS", self.scratch()?.join("no-plugins")).env("KUBERC", "off");
        command.env("GIT_TERMINAL_PROMPT", "0").env_remove("HELM_DEBUG");
        if !self.allows_download {
            command.env("GIT_ALLOW_PROTOCOL", "none");
        }
        let mut child = command.spawn().map_err(|error| match error.kind() {
            io::ErrorKind::NotFound => Obstacle::MissingTool(program),
            _ => Obstacle::Failed(format!("{program} can't be started: {error}")),
        })?;
        let status = wait(&mut child, &stdout).map_err(|error| Obstacle::Failed(format!("{program} {error}")))?;
        if status.success() {
            return Ok(read_back(stdout)?);
        }
        let message = summarize(&read_back(stderr)?);
        Err(Obstacle::Failed(format!("{program}: {}", if message.is_empty() { status.to_string() } else { message })))
    }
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

/// Shortens a tool's error to one line. Both tools put the cause last.
fn summarize(stderr: &str) -> String {
    // Some builds of kubectl log the error as a quoted field.
    let stderr = match stderr.split_once("\"command failed\" err=") {
        Some((_, field)) => field.trim().trim_matches(['"', '<', '>']).replace("\\n", "\n").replace("\\\"", "\""),
        None => format!("\n{stderr}"),
    };
    let error = stderr.split_once("\nError: ").or_else(|| stderr.split_once("\nerror: "));
    let error = error.map_or(stderr.as_str(), |(_, error)| error);
    let error = hide_quoted(error.split("Use --debug flag").next().unwrap_or_default());
    // Kustomize lists each level that it came through, and tries a missing file as a folder too.
    let error = error.rsplit("accumulation err='accumulating resources from ").next().unwrap_or_default();
    let error = error.split("': must build at directory").next().unwrap_or_default();
    let line = error.split_whitespace().collect::<Vec<_>>().join(" ");
    match line.chars().count().saturating_sub(MAX_MESSAGE) {
        0 => line,
        excess => format!("…{}", line.chars().skip(excess).collect::<String>()),
    }
}

/// Removes credentials and quoted input from a message.
pub(super) fn hide_quoted(message: &str) -> String {
    let mut message = message.to_owned();
    for (pattern, replacement) in QUOTED {
        if let Ok(pattern) = Regex::new(pattern) {
            message = pattern.replace_all(&message, replacement).into_owned();
        }
    }
    message
}
