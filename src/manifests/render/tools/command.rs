//! Runs `kustomize`, `kubectl` and `helm` without plugins, without standard input and with a time limit. They run
//! offline unless the call is a download.

use std::collections::{BTreeMap, BTreeSet};
use std::env;
use std::ffi::OsString;
use std::fs::{self, File};
use std::io::{self, Read as _, Seek as _};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

use serde_json::Value;
use tempfile::TempDir;

use super::confine::{find_program, spawn_offline};
use super::helm_guard::{CAPABILITIES, GUARD, MAX_OUTPUT, TEMPLATE};
use crate::kubernetes::text_at;
use crate::manifests::boundary::Boundary;
use crate::manifests::parallel::map_on_threads;
use crate::manifests::render::chart_store::archive;
use crate::manifests::render::chart_store::download::{Downloads, PARALLEL_DOWNLOADS};
use crate::manifests::render::chart_store::remote_chart::RemoteChart;
use crate::manifests::render::chart_store::store::{
    ChartStore, Choice, Fit, StoredChart, describe_bad_archive, list_archives,
};
use crate::manifests::render::chart_store::version::Range;
use crate::manifests::render::helm::capabilities::Capabilities;
use crate::manifests::render::obstacle::{Obstacle, summarize};
use crate::manifests::render::sources::paths::Named;
use crate::manifests::render::sources::signs::Sign;

/// The time limit for one run of a tool, which is long enough to clone a large remote base.
const TIME_LIMIT: Duration = Duration::from_mins(5);
const POLL: Duration = Duration::from_millis(5);

/// The environment variable that redirects Helm's repository cache, so that Helm does not change the user's own index
/// files.
const INDEX_FOLDER: &str = "HELM_REPOSITORY_CACHE";

/// A remote chart that is available as a local folder.
#[derive(Debug, Clone)]
pub(crate) struct Pulled {
    pub(crate) folder: Named,
    pub(crate) version: String,
    /// The text after "assuming" in messages, if this chart stands in for another version or publisher; `None` if it is
    /// the requested chart.
    pub(crate) assumption: Option<String>,
}

/// A cache in which each result is computed once, while other threads that need the result wait.
pub(crate) type Once<K, V> = Mutex<BTreeMap<K, Arc<OnceLock<Result<V, Obstacle>>>>>;

/// The network access that an external program gets.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Access {
    Offline,
    /// The program may use the network, with the user's environment and credentials.
    Download,
}

/// The settings for one run of Kustomize.
pub(crate) struct Build<'a> {
    /// The temporary folder with the kustomization to build.
    pub(crate) folder: &'a Path,
    pub(crate) access: Access,
    pub(crate) uses_helm: bool,
    /// True if a kustomization may name files outside its own folder.
    pub(crate) may_leave_folder: bool,
}

/// Runs Helm and Kustomize, and owns the temporary files and download caches of one Plimsoll run.
#[derive(Default)]
pub(crate) struct Tools {
    pub(crate) allows_download: bool,
    downloads: Downloads,
    store: ChartStore,
    /// The Kubernetes version and API versions that Helm assumes for every chart, unless its release overrides them.
    capabilities: Capabilities,
    scratch: OnceLock<io::Result<TempDir>>,
    pulled: Once<RemoteChart, Pulled>,
    unpacked: Once<PathBuf, Named>,
    /// The downloaded charts, keyed by the arguments of `helm pull` because a chart's address has several spellings.
    downloaded: Once<Vec<String>, StoredChart>,
    /// Maps the URL of a chart repository to the name that the user gave it with `helm repo add`.
    aliases: Once<String, Option<String>>,
    /// The chart servers that timed out. They are not contacted again.
    silent_hosts: Mutex<BTreeSet<String>>,
}

impl Tools {
    pub(crate) fn new(
        allows_download: bool,
        downloads: Downloads,
        store: ChartStore,
        capabilities: Capabilities,
    ) -> Self {
        Self { allows_download, downloads, store, capabilities, ..Self::default() }
    }

    /// Returns the canonical folder for all temporary files, which only the current user can read.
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
    pub(crate) fn new_folder(&self) -> io::Result<TempDir> {
        tempfile::Builder::new().prefix("render-").tempdir_in(self.scratch()?)
    }

    /// Builds a folder with `kustomize`, or else with `kubectl`.
    pub(crate) fn kustomize(&self, build: &Build) -> Result<String, Obstacle> {
        let (program, verb) = find_kustomize()?;
        let (mut command, mut child_programs) = (Command::new(program), Vec::new());
        command.arg(verb).arg(build.folder).env("TMPDIR", self.scratch()?);
        if build.may_leave_folder {
            command.arg("--load-restrictor=LoadRestrictionsNone");
        }
        if build.uses_helm {
            child_programs.push(find_helm()?);
            let guard =
                env::current_exe().map_err(|error| Obstacle::Failed(format!("plimsoll can't find itself: {error}")))?;
            command.args(["--enable-helm", "--helm-command"]).arg(guard).env(GUARD, self.scratch()?);
            command.env(CAPABILITIES, self.capabilities.arguments().join("\n"));
        }
        self.run_and_capture_stdout(&mut command, build.access, &child_programs, TIME_LIMIT)
    }

    /// Runs `helm template` with these arguments.
    pub(crate) fn helm_template(&self, arguments: &[OsString]) -> Result<String, Obstacle> {
        let mut command = Command::new(find_helm()?);
        command.args(TEMPLATE).arg("--skip-tests").args(self.capabilities.arguments()).args(arguments);
        self.run_and_capture_stdout(&mut command, Access::Offline, &[], TIME_LIMIT)
    }

    /// Downloads charts in parallel, if downloads are allowed. [`Self::find_or_download_chart`] then returns the cached
    /// results.
    pub(crate) fn prefetch(&self, charts: impl Iterator<Item = RemoteChart>) {
        if self.allows_download {
            let distinct = Vec::from_iter(charts.collect::<BTreeSet<_>>());
            map_on_threads(&distinct, 1, PARALLEL_DOWNLOADS, |chart| self.pull(chart));
        }
    }

    /// Finds a remote chart among the local copies, or downloads it. The result is cached for the run.
    pub(crate) fn pull(&self, wanted: &RemoteChart) -> Result<Pulled, Obstacle> {
        make_once(&self.pulled, wanted.clone(), || {
            let Choice { chart, fit, .. } = self.choose(wanted)?;
            let (title, version) = (wanted.title(), chart.version.to_string());
            let assumption = match fit {
                Fit::Wanted | Fit::Anonymous => None,
                Fit::OtherVersion | Fit::AnonymousOtherVersion => {
                    Some(format!("that chart {title} renders like version {version}"))
                }
                Fit::OtherPublisher => {
                    Some(format!("that chart {title} is {}, which names another publisher", chart.place.label()))
                }
                Fit::Namesake => {
                    let namesake = chart.place.label();
                    return Err(Obstacle::Download(format!("{namesake} is from another publisher, so chart {title}")));
                }
            };
            Ok(Pulled { folder: self.unpack(&chart.place)?, version, assumption })
        })
    }

    fn choose(&self, wanted: &RemoteChart) -> Result<Choice, Obstacle> {
        let choice = self.store.choose(wanted);
        if let Some(source) = wanted.unread_source() {
            return match choice {
                Some(choice) if choice.fit != Fit::Namesake => Ok(choice),
                // The name of a team's private chart source is no evidence of who publishes the chart.
                Some(choice) if Sign::of_name(&wanted.name) == Sign::Absent => {
                    Ok(Choice { fit: Fit::OtherVersion, ..choice })
                }
                _ => Err(Obstacle::MissingSource(source.to_owned())),
            };
        }
        if !self.allows_download {
            return choice.ok_or_else(|| Obstacle::Download(format!("chart {}", wanted.title())));
        }
        let range = Range::parse(&wanted.version);
        // A version range may match a newer chart than the cached download.
        let is_fixed = wanted.has_digest() || range.as_ref().is_some_and(Range::is_exact);
        if let Some(choice) = choice.filter(|choice| choice.fit <= Fit::Anonymous && (is_fixed || !choice.is_cached)) {
            return Ok(choice);
        }
        let fit = if range.is_some() || is_fixed { Fit::Wanted } else { Fit::OtherVersion };
        Ok(Choice { chart: self.download(wanted)?, fit, is_cached: false })
    }

    fn download(&self, wanted: &RemoteChart) -> Result<StoredChart, Obstacle> {
        let chart = make_once(&self.downloaded, wanted.arguments(), || {
            self.downloads.announce(wanted);
            self.helm_pull(wanted).map_err(|obstacle| self.downloads.explain(wanted, obstacle, self.is_silent(wanted)))
        })?;
        self.unpack(&chart.place)?;
        let _ = self.store.keep(wanted, &chart); // The cache is optional, and the home folder may be read-only.
        Ok(chart)
    }

    fn helm_pull(&self, wanted: &RemoteChart) -> Result<StoredChart, Obstacle> {
        let folder = self.new_folder()?.keep();
        let mut command = Command::new(find_helm()?);
        command.args(["pull", "--destination"]).arg(&folder);
        match self.find_alias(wanted)? {
            Some(alias) => {
                let added = RemoteChart { repository: format!("@{alias}"), ..wanted.clone() };
                command.env(INDEX_FOLDER, self.scratch()?).args(added.arguments())
            }
            None => command.args(wanted.arguments()),
        };
        self.ask_server(&mut command, wanted)?;
        list_archives(&folder).pop().ok_or_else(|| Obstacle::Failed("the download holds no chart".to_owned()))
    }

    /// Finds the name that `helm repo add` gave the chart's repository, and fetches the repository's index. Helm uses
    /// stored credentials only with that name.
    fn find_alias(&self, wanted: &RemoteChart) -> Result<Option<String>, Obstacle> {
        let address = wanted.repository.trim_end_matches('/');
        if !address.starts_with("http") || wanted.name.is_empty() {
            return Ok(None);
        }
        make_once(&self.aliases, address.to_owned(), || {
            // `helm repo list` fails if the user has added no repository.
            let listed = self.run_and_capture_stdout(
                Command::new(find_helm()?).args(["repo", "list", "--output=json"]),
                Access::Download,
                &[],
                TIME_LIMIT,
            );
            let added: Vec<Value> = serde_json::from_str(&listed.unwrap_or_default()).unwrap_or_default();
            let Some(entry) = added.iter().find(|entry| text_at(entry, "/url").trim_end_matches('/') == address) else {
                return Ok(None);
            };
            let alias = text_at(entry, "/name");
            let mut command = Command::new(find_helm()?);
            command.env(INDEX_FOLDER, self.scratch()?).args(["repo", "update", "--", alias]);
            // An error is ignored here, because `helm pull` later reports a clearer cause, such as a refused login.
            let has_index = self.ask_server(&mut command, wanted).is_ok()
                && self.scratch()?.join(format!("{alias}-index.yaml")).is_file();
            Ok(if has_index { Some(alias.to_owned()) } else { None })
        })
    }

    fn ask_server(&self, command: &mut Command, wanted: &RemoteChart) -> Result<String, Obstacle> {
        if self.is_silent(wanted) {
            return Err(Obstacle::Failed("the server does not answer".to_owned()));
        }
        let start = Instant::now();
        let result = self.run_and_capture_stdout(command, Access::Download, &[], self.downloads.timeout);
        if result.is_err() && start.elapsed() >= self.downloads.timeout {
            self.silent_hosts.lock().unwrap_or_else(PoisonError::into_inner).insert(wanted.host().to_owned());
        }
        result
    }

    fn is_silent(&self, wanted: &RemoteChart) -> bool {
        self.silent_hosts.lock().unwrap_or_else(PoisonError::into_inner).contains(wanted.host())
    }

    /// Returns the folder of a chart. If `chart_path` is an archive, it is first unpacked into a temporary folder.
    pub(crate) fn unpack(&self, chart_path: &Named) -> Result<Named, Obstacle> {
        if chart_path.real.is_dir() {
            return Ok(chart_path.clone());
        }
        make_once(&self.unpacked, chart_path.real.clone(), || {
            let folder = self.new_folder()?.keep();
            let failed = |error| Obstacle::Failed(format!("{}: {}", chart_path.label(), describe_bad_archive(&error)));
            archive::unpack(&chart_path.real, &folder).map_err(failed)?;
            let unpacked = Named::new(&folder, &Boundary::of_folder(folder.clone()));
            unpacked.ok_or_else(|| failed(io::ErrorKind::NotFound.into()))
        })
    }

    /// Runs a command and returns its standard output. `child_programs` are the programs that the command itself will
    /// start.
    fn run_and_capture_stdout(
        &self,
        command: &mut Command,
        access: Access,
        child_programs: &[PathBuf],
        time_limit: Duration,
    ) -> Result<String, Obstacle> {
        let program = Path::new(command.get_program()).file_stem().unwrap_or_default().display().to_string();
        // The output goes to files, which need no reader threads and can't fill up as pipes do.
        let (stdout, stderr) = (tempfile::tempfile()?, tempfile::tempfile()?);
        command.stdin(Stdio::null()).stdout(stdout.try_clone()?).stderr(stderr.try_clone()?);
        // A kuberc file could add --enable-alpha-plugins.
        command.env("HELM_PLUGINS", self.scratch()?.join("no-plugins")).env("KUBERC", "off");
        let started = match access {
            Access::Offline => spawn_offline(command, self.scratch()?, child_programs),
            Access::Download => command.env("GIT_TERMINAL_PROMPT", "0").env_remove("HELM_DEBUG").spawn(),
        };
        let mut child = started.map_err(|error| Obstacle::Failed(format!("{program} can't be started: {error}")))?;
        let status =
            wait(&mut child, &stdout, time_limit).map_err(|error| Obstacle::Failed(format!("{program} {error}")))?;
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

/// Returns the path of `kustomize` or else `kubectl`, with its subcommand for building a kustomization.
pub(crate) fn find_kustomize() -> Result<(PathBuf, &'static str), Obstacle> {
    match find_program("kustomize") {
        Some(kustomize) => Ok((kustomize, "build")),
        None => Ok((find_program("kubectl").ok_or(Obstacle::MissingTool("kustomize or kubectl"))?, "kustomize")),
    }
}

fn find_helm() -> Result<PathBuf, Obstacle> {
    find_program("helm").ok_or(Obstacle::MissingTool("helm"))
}

pub(crate) fn make_once<K: Ord, V: Clone>(
    cache: &Once<K, V>,
    key: K,
    compute: impl FnOnce() -> Result<V, Obstacle>,
) -> Result<V, Obstacle> {
    let result = Arc::clone(cache.lock().unwrap_or_else(PoisonError::into_inner).entry(key).or_default());
    result.get_or_init(compute).clone()
}

/// Waits for a child process, and kills it if it runs too long or prints too much.
fn wait(child: &mut Child, stdout: &File, time_limit: Duration) -> io::Result<ExitStatus> {
    let start = Instant::now();
    let reason = loop {
        if let Some(status) = child.try_wait()? {
            return Ok(status);
        }
        if start.elapsed() > time_limit {
            break format!("did not finish in {} seconds", time_limit.as_secs());
        }
        if stdout.metadata()?.len() > MAX_OUTPUT {
            break format!("printed more than {} MiB", MAX_OUTPUT >> 20);
        }
        thread::sleep(POLL);
    };
    child.kill()?;
    child.wait()?;
    Err(io::Error::other(reason))
}

fn read_back(mut file: File) -> io::Result<String> {
    let mut bytes = Vec::new();
    file.rewind()?;
    file.read_to_end(&mut bytes)?;
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}
