//! Runs `kustomize`, `kubectl` and `helm`: without plugins, without input, for a limited time, and offline unless they
//! are to download.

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
use crate::kubernetes::text;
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

/// Long enough to clone a large remote base.
const TIME_LIMIT: Duration = Duration::from_mins(5);
const POLL: Duration = Duration::from_millis(5);

/// The variable that keeps Helm from changing the user's own copies of indexes.
const INDEX_FOLDER: &str = "HELM_REPOSITORY_CACHE";

/// A remote chart on this machine.
#[derive(Debug, Clone)]
pub(crate) struct Pulled {
    pub(crate) folder: Named,
    pub(crate) version: String,
    /// `None` if it is the wanted chart. Completes "assuming …".
    pub(crate) assumption: Option<String>,
}

/// The results of slow work, each made once while other threads wait for it.
pub(crate) type Once<K, V> = Mutex<BTreeMap<K, Arc<OnceLock<Result<V, Obstacle>>>>>;

/// The reach of a program.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Access {
    Offline,
    /// The network, with the user's environment and credentials.
    Download,
}

/// One run of Kustomize.
pub(crate) struct Build<'a> {
    /// A temporary folder.
    pub(crate) folder: &'a Path,
    pub(crate) access: Access,
    pub(crate) uses_helm: bool,
    /// True if a kustomization may name files outside its own folder.
    pub(crate) may_leave_folder: bool,
}

/// The programs and temporary files of one run.
#[derive(Default)]
pub(crate) struct Tools {
    pub(crate) allows_download: bool,
    downloads: Downloads,
    store: ChartStore,
    /// For every chart, unless its release says otherwise.
    capabilities: Capabilities,
    scratch: OnceLock<io::Result<TempDir>>,
    pulled: Once<RemoteChart, Pulled>,
    unpacked: Once<PathBuf, Named>,
    /// By the arguments of `helm pull`, since an address has several spellings.
    downloaded: Once<Vec<String>, StoredChart>,
    /// The user's name for a repository, by its address.
    aliases: Once<String, Option<String>>,
    /// The servers that ran out of time. They are not asked again.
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
    pub(crate) fn new_folder(&self) -> io::Result<TempDir> {
        tempfile::Builder::new().prefix("render-").tempdir_in(self.scratch()?)
    }

    /// Builds a folder with `kustomize`, or else with `kubectl`.
    pub(crate) fn kustomize(&self, build: &Build) -> Result<String, Obstacle> {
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
            command.env(CAPABILITIES, self.capabilities.arguments().join("\n"));
        }
        self.run(&mut command, build.access, &others, TIME_LIMIT)
    }

    /// Runs `helm template` with these arguments.
    pub(crate) fn helm_template(&self, arguments: &[OsString]) -> Result<String, Obstacle> {
        let mut command = Command::new(find_helm()?);
        command.args(TEMPLATE).arg("--skip-tests").args(self.capabilities.arguments()).args(arguments);
        self.run(&mut command, Access::Offline, &[], TIME_LIMIT)
    }

    /// Downloads charts side by side, if that is allowed. [`Self::pull`] has the results.
    pub(crate) fn prefetch(&self, charts: impl Iterator<Item = RemoteChart>) {
        if self.allows_download {
            let distinct = Vec::from_iter(charts.collect::<BTreeSet<_>>());
            map_on_threads(&distinct, 1, PARALLEL_DOWNLOADS, |chart| self.pull(chart));
        }
    }

    /// Finds a chart among those at hand, or downloads it; once in a run.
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
                // The name of a team's own source says nothing of its publisher.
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
        // A range may mean a newer chart than the last download.
        let is_fixed = wanted.has_digest() || range.as_ref().is_some_and(Range::is_exact);
        if let Some(choice) = choice.filter(|it| it.fit <= Fit::Anonymous && (is_fixed || !it.is_cached)) {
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
        let _ = self.store.keep(wanted, &chart); // A run needs no cache, and a home may be read-only.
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

    /// Finds the name that `helm repo add` gave a repository, and fetches its index. Helm logs in only under that name.
    fn find_alias(&self, wanted: &RemoteChart) -> Result<Option<String>, Obstacle> {
        let address = wanted.repository.trim_end_matches('/');
        if !address.starts_with("http") || wanted.name.is_empty() {
            return Ok(None);
        }
        make_once(&self.aliases, address.to_owned(), || {
            // Helm fails if the user has added none.
            let listed = self.run(
                Command::new(find_helm()?).args(["repo", "list", "--output=json"]),
                Access::Download,
                &[],
                TIME_LIMIT,
            );
            let added: Vec<Value> = serde_json::from_str(&listed.unwrap_or_default()).unwrap_or_default();
            let Some(entry) = added.iter().find(|entry| text(entry, "/url").trim_end_matches('/') == address) else {
                return Ok(None);
            };
            let alias = text(entry, "/name");
            let mut command = Command::new(find_helm()?);
            command.env(INDEX_FOLDER, self.scratch()?).args(["repo", "update", "--", alias]);
            // `helm pull` gives a clearer cause, such as a refused login.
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
        let result = self.run(command, Access::Download, &[], self.downloads.timeout);
        if result.is_err() && start.elapsed() >= self.downloads.timeout {
            self.silent_hosts.lock().unwrap_or_else(PoisonError::into_inner).insert(wanted.host().to_owned());
        }
        result
    }

    fn is_silent(&self, wanted: &RemoteChart) -> bool {
        self.silent_hosts.lock().unwrap_or_else(PoisonError::into_inner).contains(wanted.host())
    }

    /// Returns the folder of a chart that may be packaged.
    pub(crate) fn unpack(&self, place: &Named) -> Result<Named, Obstacle> {
        if place.real.is_dir() {
            return Ok(place.clone());
        }
        make_once(&self.unpacked, place.real.clone(), || {
            let folder = self.new_folder()?.keep();
            let failed = |error| Obstacle::Failed(format!("{}: {}", place.label(), describe_bad_archive(&error)));
            archive::unpack(&place.real, &folder).map_err(failed)?;
            let unpacked = Named::new(&folder, &Boundary::of_folder(folder.clone()));
            unpacked.ok_or_else(|| failed(io::ErrorKind::NotFound.into()))
        })
    }

    /// Returns the output of a command. `others` are the programs that it will start itself.
    fn run(
        &self,
        command: &mut Command,
        access: Access,
        others: &[PathBuf],
        limit: Duration,
    ) -> Result<String, Obstacle> {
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
        let status =
            wait(&mut child, &stdout, limit).map_err(|error| Obstacle::Failed(format!("{program} {error}")))?;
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
    results: &Once<K, V>,
    key: K,
    make: impl FnOnce() -> Result<V, Obstacle>,
) -> Result<V, Obstacle> {
    let result = Arc::clone(results.lock().unwrap_or_else(PoisonError::into_inner).entry(key).or_default());
    result.get_or_init(make).clone()
}

/// Waits for a program, and ends it if it runs too long or prints too much.
fn wait(child: &mut Child, stdout: &File, limit: Duration) -> io::Result<ExitStatus> {
    let start = Instant::now();
    let why = loop {
        if let Some(status) = child.try_wait()? {
            return Ok(status);
        }
        if start.elapsed() > limit {
            break format!("did not finish in {} seconds", limit.as_secs());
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
