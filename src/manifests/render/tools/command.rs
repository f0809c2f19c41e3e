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

use super::confine::{find_program_on_path, spawn_offline};
use super::helm_guard::{CAPABILITIES_VARIABLE, GUARD_VARIABLE, MAX_OUTPUT_BYTES, TEMPLATE_ARGUMENTS};
use crate::kubernetes::text_at;
use crate::manifests::boundary::PathBoundary;
use crate::manifests::parallel::map_on_threads;
use crate::manifests::render::chart_store::archive;
use crate::manifests::render::chart_store::download::{DownloadSettings, PARALLEL_DOWNLOADS};
use crate::manifests::render::chart_store::remote_chart::RemoteChart;
use crate::manifests::render::chart_store::store::{
    ChartMatchQuality, ChartStore, ChosenChart, StoredChart, describe_bad_archive, list_packaged_charts,
};
use crate::manifests::render::chart_store::version::VersionRange;
use crate::manifests::render::helm::capabilities::Capabilities;
use crate::manifests::render::obstacle::{RenderError, summarize_tool_error};
use crate::manifests::render::sources::paths::ReadablePath;
use crate::manifests::render::sources::signs::RedisLikelihood;

/// The time limit for one run of a tool, which is long enough to clone a large remote base.
const TIME_LIMIT: Duration = Duration::from_mins(5);
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// The environment variable that redirects Helm's repository cache, so that Helm does not change the user's own index
/// files.
const REPOSITORY_CACHE_VARIABLE: &str = "HELM_REPOSITORY_CACHE";

/// A remote chart that is available as a local folder.
#[derive(Debug, Clone)]
pub(crate) struct PulledChart {
    pub(crate) folder: ReadablePath,
    pub(crate) version: String,
    /// The text after "assuming" in messages, if this chart stands in for another version or publisher; `None` if it is
    /// the requested chart.
    pub(crate) assumption: Option<String>,
}

/// A cache in which each result is computed once, while other threads that need the result wait.
pub(crate) type OnceCache<K, V> = Mutex<BTreeMap<K, Arc<OnceLock<Result<V, RenderError>>>>>;

/// The network access that an external program gets.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum NetworkAccess {
    Offline,
    /// The program may use the network, with the user's environment and credentials.
    Download,
}

/// The settings for one run of Kustomize.
pub(crate) struct KustomizeBuild<'a> {
    /// The temporary folder with the kustomization to build.
    pub(crate) folder: &'a Path,
    pub(crate) access: NetworkAccess,
    pub(crate) uses_helm: bool,
    /// True if a kustomization may name files outside its own folder.
    pub(crate) may_leave_folder: bool,
}

/// Runs Helm and Kustomize, and owns the temporary files and download caches of one Plimsoll run.
#[derive(Default)]
pub(crate) struct RenderTools {
    pub(crate) allows_download: bool,
    downloads: DownloadSettings,
    store: ChartStore,
    /// The Kubernetes version and API versions that Helm assumes for every chart, unless its release overrides them.
    capabilities: Capabilities,
    temp_root: OnceLock<io::Result<TempDir>>,
    pulled: OnceCache<RemoteChart, PulledChart>,
    unpacked: OnceCache<PathBuf, ReadablePath>,
    /// The downloaded charts, keyed by the arguments of `helm pull` because a chart's address has several spellings.
    downloaded: OnceCache<Vec<String>, StoredChart>,
    /// Maps the URL of a chart repository to the name that the user gave it with `helm repo add`.
    aliases: OnceCache<String, Option<String>>,
    /// The chart servers that timed out. They are not contacted again.
    timed_out_hosts: Mutex<BTreeSet<String>>,
}

impl RenderTools {
    pub(crate) fn new(
        allows_download: bool,
        downloads: DownloadSettings,
        store: ChartStore,
        capabilities: Capabilities,
    ) -> Self {
        Self { allows_download, downloads, store, capabilities, ..Self::default() }
    }

    /// Returns the canonical folder for all temporary files, which only the current user can read.
    fn temp_root(&self) -> io::Result<&Path> {
        let scratch = self.temp_root.get_or_init(|| {
            let folder = tempfile::Builder::new().prefix("plimsoll-").tempdir_in(fs::canonicalize(env::temp_dir())?)?;
            #[cfg(unix)]
            fs::set_permissions(&folder, std::os::unix::fs::PermissionsExt::from_mode(0o700))?;
            Ok(folder)
        });
        scratch.as_ref().map(TempDir::path).map_err(|error| io::Error::new(error.kind(), error.to_string()))
    }

    /// Creates an empty folder inside the run's private temporary folder.
    pub(crate) fn create_temp_folder(&self) -> io::Result<TempDir> {
        tempfile::Builder::new().prefix("render-").tempdir_in(self.temp_root()?)
    }

    /// Runs `kustomize build`, or `kubectl kustomize` if Kustomize is not installed, and returns the built YAML.
    pub(crate) fn run_kustomize_build(&self, build: &KustomizeBuild) -> Result<String, RenderError> {
        let (program, verb) = find_kustomize_program_and_subcommand()?;
        let (mut command, mut child_programs) = (Command::new(program), Vec::new());
        command.arg(verb).arg(build.folder).env("TMPDIR", self.temp_root()?);
        if build.may_leave_folder {
            command.arg("--load-restrictor=LoadRestrictionsNone");
        }
        if build.uses_helm {
            child_programs.push(find_helm_program()?);
            let guard = env::current_exe()
                .map_err(|error| RenderError::Failed(format!("plimsoll can't find itself: {error}")))?;
            command.args(["--enable-helm", "--helm-command"]).arg(guard).env(GUARD_VARIABLE, self.temp_root()?);
            command.env(CAPABILITIES_VARIABLE, self.capabilities.to_helm_arguments().join("\n"));
        }
        self.run_and_capture_stdout(&mut command, build.access, &child_programs, TIME_LIMIT)
    }

    /// Runs `helm template` offline with `arguments`, and returns the rendered YAML.
    pub(crate) fn run_helm_template(&self, arguments: &[OsString]) -> Result<String, RenderError> {
        let mut command = Command::new(find_helm_program()?);
        command
            .args(TEMPLATE_ARGUMENTS)
            .arg("--skip-tests")
            .args(self.capabilities.to_helm_arguments())
            .args(arguments);
        self.run_and_capture_stdout(&mut command, NetworkAccess::Offline, &[], TIME_LIMIT)
    }

    /// Downloads charts in parallel, if downloads are allowed. [`Self::find_or_download_chart`] then returns the cached
    /// results.
    pub(crate) fn prefetch_charts(&self, charts: impl Iterator<Item = RemoteChart>) {
        if self.allows_download {
            let distinct = Vec::from_iter(charts.collect::<BTreeSet<_>>());
            map_on_threads(&distinct, 1, PARALLEL_DOWNLOADS, |chart| self.find_or_download_chart(chart));
        }
    }

    /// Finds a remote chart among the local copies, or downloads it. The result is cached for the run.
    pub(crate) fn find_or_download_chart(&self, wanted: &RemoteChart) -> Result<PulledChart, RenderError> {
        get_or_compute_once(&self.pulled, wanted.clone(), || {
            let ChosenChart { chart, fit, .. } = self.choose_stored_chart_or_download(wanted)?;
            let (title, version) = (wanted.format_name_and_version(), chart.version.to_string());
            let assumption = match fit {
                ChartMatchQuality::AsRequested | ChartMatchQuality::NoPublisher => None,
                ChartMatchQuality::OtherVersion | ChartMatchQuality::NoPublisherOtherVersion => {
                    Some(format!("that chart {title} renders like version {version}"))
                }
                ChartMatchQuality::OtherPublisher => {
                    Some(format!("that chart {title} is {}, which names another publisher", chart.place.display_name()))
                }
                ChartMatchQuality::SameNameOnly => {
                    let namesake = chart.place.display_name();
                    return Err(RenderError::NeedsDownload(format!(
                        "{namesake} is from another publisher, so chart {title}"
                    )));
                }
            };
            Ok(PulledChart { folder: self.unpack_chart_if_archive(&chart.place)?, version, assumption })
        })
    }

    fn choose_stored_chart_or_download(&self, wanted: &RemoteChart) -> Result<ChosenChart, RenderError> {
        let choice = self.store.choose_stored_chart_closest_to_request(wanted);
        if let Some(source) = wanted.source_object_name_if_absent_from_manifests() {
            return match choice {
                Some(choice) if choice.fit != ChartMatchQuality::SameNameOnly => Ok(choice),
                // The name of a team's private chart source is no evidence of who publishes the chart.
                Some(choice) if RedisLikelihood::from_chart_or_image_name(&wanted.name) == RedisLikelihood::Absent => {
                    Ok(ChosenChart { fit: ChartMatchQuality::OtherVersion, ..choice })
                }
                _ => Err(RenderError::MissingSource(source.to_owned())),
            };
        }
        if !self.allows_download {
            return choice
                .ok_or_else(|| RenderError::NeedsDownload(format!("chart {}", wanted.format_name_and_version())));
        }
        let range = VersionRange::parse(&wanted.version);
        // Only an exact version or digest may use a cached download, because a version range may match a newer chart.
        let is_fixed = wanted.has_digest() || range.as_ref().is_some_and(VersionRange::is_exact);
        if let Some(choice) =
            choice.filter(|choice| choice.fit <= ChartMatchQuality::NoPublisher && (is_fixed || !choice.is_cached))
        {
            return Ok(choice);
        }
        let fit =
            if range.is_some() || is_fixed { ChartMatchQuality::AsRequested } else { ChartMatchQuality::OtherVersion };
        Ok(ChosenChart { chart: self.download_and_cache_chart(wanted)?, fit, is_cached: false })
    }

    fn download_and_cache_chart(&self, wanted: &RemoteChart) -> Result<StoredChart, RenderError> {
        let chart = get_or_compute_once(&self.downloaded, wanted.to_helm_pull_arguments(), || {
            self.downloads.report_download_start(wanted);
            self.run_helm_pull(wanted).map_err(|obstacle| {
                self.downloads.add_advice_to_download_error(wanted, obstacle, self.has_chart_host_timed_out(wanted))
            })
        })?;
        self.unpack_chart_if_archive(&chart.place)?;
        let _ = self.store.save_download_to_cache(wanted, &chart); // The cache is optional, and the home folder may be read-only.
        Ok(chart)
    }

    fn run_helm_pull(&self, wanted: &RemoteChart) -> Result<StoredChart, RenderError> {
        let folder = self.create_temp_folder()?.keep();
        let mut command = Command::new(find_helm_program()?);
        command.args(["pull", "--destination"]).arg(&folder);
        match self.find_repository_alias_and_update_index(wanted)? {
            Some(alias) => {
                let added = RemoteChart { repository: format!("@{alias}"), ..wanted.clone() };
                command.env(REPOSITORY_CACHE_VARIABLE, self.temp_root()?).args(added.to_helm_pull_arguments())
            }
            None => command.args(wanted.to_helm_pull_arguments()),
        };
        self.run_download_unless_host_timed_out(&mut command, wanted)?;
        list_packaged_charts(&folder).pop().ok_or_else(|| RenderError::Failed("the download holds no chart".to_owned()))
    }

    /// Finds the name that `helm repo add` gave the chart's repository, and fetches its index; `None` if either fails.
    /// Helm uses stored credentials only with that name.
    fn find_repository_alias_and_update_index(&self, wanted: &RemoteChart) -> Result<Option<String>, RenderError> {
        let address = wanted.repository.trim_end_matches('/');
        if !address.starts_with("http") || wanted.name.is_empty() {
            return Ok(None);
        }
        get_or_compute_once(&self.aliases, address.to_owned(), || {
            // `helm repo list` fails if the user has added no repository.
            let listed = self.run_and_capture_stdout(
                Command::new(find_helm_program()?).args(["repo", "list", "--output=json"]),
                NetworkAccess::Download,
                &[],
                TIME_LIMIT,
            );
            let added: Vec<Value> = serde_json::from_str(&listed.unwrap_or_default()).unwrap_or_default();
            let Some(entry) = added.iter().find(|entry| text_at(entry, "/url").trim_end_matches('/') == address) else {
                return Ok(None);
            };
            let alias = text_at(entry, "/name");
            let mut command = Command::new(find_helm_program()?);
            command.env(REPOSITORY_CACHE_VARIABLE, self.temp_root()?).args(["repo", "update", "--", alias]);
            // An error is ignored here, because `helm pull` later reports a clearer cause, such as a refused login.
            let has_index = self.run_download_unless_host_timed_out(&mut command, wanted).is_ok()
                && self.temp_root()?.join(format!("{alias}-index.yaml")).is_file();
            Ok(if has_index { Some(alias.to_owned()) } else { None })
        })
    }

    fn run_download_unless_host_timed_out(
        &self,
        command: &mut Command,
        wanted: &RemoteChart,
    ) -> Result<String, RenderError> {
        if self.has_chart_host_timed_out(wanted) {
            return Err(RenderError::Failed("the server does not answer".to_owned()));
        }
        let start = Instant::now();
        let result = self.run_and_capture_stdout(command, NetworkAccess::Download, &[], self.downloads.timeout);
        if result.is_err() && start.elapsed() >= self.downloads.timeout {
            self.timed_out_hosts.lock().unwrap_or_else(PoisonError::into_inner).insert(wanted.host().to_owned());
        }
        result
    }

    fn has_chart_host_timed_out(&self, wanted: &RemoteChart) -> bool {
        self.timed_out_hosts.lock().unwrap_or_else(PoisonError::into_inner).contains(wanted.host())
    }

    /// Returns the folder of a chart. If `chart_path` is an archive, it is first unpacked into a temporary folder.
    pub(crate) fn unpack_chart_if_archive(&self, chart_path: &ReadablePath) -> Result<ReadablePath, RenderError> {
        if chart_path.canonical.is_dir() {
            return Ok(chart_path.clone());
        }
        get_or_compute_once(&self.unpacked, chart_path.canonical.clone(), || {
            let folder = self.create_temp_folder()?.keep();
            let failed =
                |error| RenderError::Failed(format!("{}: {}", chart_path.display_name(), describe_bad_archive(&error)));
            archive::unpack_chart_archive(&chart_path.canonical, &folder).map_err(failed)?;
            let unpacked = ReadablePath::new(&folder, &PathBoundary::from_folder(folder.clone()));
            unpacked.ok_or_else(|| failed(io::ErrorKind::NotFound.into()))
        })
    }

    /// Runs a command and returns its standard output. `child_programs` are the programs that the command itself will
    /// start.
    fn run_and_capture_stdout(
        &self,
        command: &mut Command,
        access: NetworkAccess,
        child_programs: &[PathBuf],
        time_limit: Duration,
    ) -> Result<String, RenderError> {
        let program = Path::new(command.get_program()).file_stem().unwrap_or_default().display().to_string();
        // The output goes to files, which need no reader threads and can't fill up as pipes do.
        let (stdout, stderr) = (tempfile::tempfile()?, tempfile::tempfile()?);
        command.stdin(Stdio::null()).stdout(stdout.try_clone()?).stderr(stderr.try_clone()?);
        // Plugins are disabled. That includes kubectl's kuberc file, which could add `--enable-alpha-plugins`.
        command.env("HELM_PLUGINS", self.temp_root()?.join("no-plugins")).env("KUBERC", "off");
        let started = match access {
            NetworkAccess::Offline => spawn_offline(command, self.temp_root()?, child_programs),
            NetworkAccess::Download => command.env("GIT_TERMINAL_PROMPT", "0").env_remove("HELM_DEBUG").spawn(),
        };
        let mut child = started.map_err(|error| RenderError::Failed(format!("{program} can't be started: {error}")))?;
        let status = wait_or_kill_at_time_or_output_limit(&mut child, &stdout, time_limit)
            .map_err(|error| RenderError::Failed(format!("{program} {error}")))?;
        if status.success() {
            return Ok(read_from_start(stdout)?);
        }
        Err(RenderError::Failed(match summarize_tool_error(&read_from_start(stderr)?) {
            message if message.is_empty() => format!("{program}: {status}"),
            message if message.contains("unknown flag: --skip-schema-validation") => {
                "Helm 3.16 or later is required".to_owned()
            }
            message => format!("{program}: {message}"),
        }))
    }
}

/// Returns the path of `kustomize` or else `kubectl`, with its subcommand for building a kustomization.
pub(crate) fn find_kustomize_program_and_subcommand() -> Result<(PathBuf, &'static str), RenderError> {
    match find_program_on_path("kustomize") {
        Some(kustomize) => Ok((kustomize, "build")),
        None => {
            Ok((find_program_on_path("kubectl").ok_or(RenderError::MissingTool("kustomize or kubectl"))?, "kustomize"))
        }
    }
}

fn find_helm_program() -> Result<PathBuf, RenderError> {
    find_program_on_path("helm").ok_or(RenderError::MissingTool("helm"))
}

pub(crate) fn get_or_compute_once<K: Ord, V: Clone>(
    cache: &OnceCache<K, V>,
    key: K,
    compute: impl FnOnce() -> Result<V, RenderError>,
) -> Result<V, RenderError> {
    let result = Arc::clone(cache.lock().unwrap_or_else(PoisonError::into_inner).entry(key).or_default());
    result.get_or_init(compute).clone()
}

/// Waits for a child process, and kills it if it runs too long or prints too much.
fn wait_or_kill_at_time_or_output_limit(
    child: &mut Child,
    stdout: &File,
    time_limit: Duration,
) -> io::Result<ExitStatus> {
    let start = Instant::now();
    let reason = loop {
        if let Some(status) = child.try_wait()? {
            return Ok(status);
        }
        if start.elapsed() > time_limit {
            break format!("did not finish in {} seconds", time_limit.as_secs());
        }
        if stdout.metadata()?.len() > MAX_OUTPUT_BYTES {
            break format!("printed more than {} MiB", MAX_OUTPUT_BYTES >> 20);
        }
        thread::sleep(POLL_INTERVAL);
    };
    child.kill()?;
    child.wait()?;
    Err(io::Error::other(reason))
}

fn read_from_start(mut file: File) -> io::Result<String> {
    let mut bytes = Vec::new();
    file.rewind()?;
    file.read_to_end(&mut bytes)?;
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}
