//! Finds the Redis servers of a repository, reading the manifests as `plimsoll check` does.

use std::path::{Path, PathBuf};
use std::str::FromStr;
use std::{fmt, io};

use crate::cli::args::project::{FileAccess, LoadedProject, ProjectArgs};
use crate::cli::failure::CliError;
use crate::cli::progress::ProgressGuard;
use crate::manifests::{
    ManifestSet, ManifestWorkload, PathBoundary, Project, SettingsChartEntry, UnpairedValues, UserChartValues,
};
use crate::policy::{ImageAlias, Policies};
use crate::purpose::{KnownPurpose, Purpose};
use crate::report::{Page, format_count_with_noun};
use crate::workload::{guess_public_image_behind_private_copy, split_repository_and_tag};

/// The Redis servers, charts and images that `init` found in the repository.
pub(super) struct RepositoryScan {
    pub(super) servers: Vec<DiscoveredServer>,
    /// The `[[chart]]` entries for charts whose values files Plimsoll guessed.
    pub(super) guessed_charts: Vec<SettingsChartEntry>,
    pub(super) unpaired_values: Vec<UnpairedValues>,
    /// The private images that look like copies of public images.
    pub(super) guessed_aliases: Vec<ImageAlias>,
    pub(super) project: Project,
    pub(super) boundary: PathBoundary,
}

/// A workload, or an operator's custom resource, that runs Redis servers.
#[derive(Default)]
pub(super) struct DiscoveredServer {
    pub(super) namespace: String,
    /// The workload's name; empty for a values file whose chart has not been downloaded yet.
    pub(super) name: String,
    /// The path of the manifest, overlay, chart or release that defines the server.
    pub(super) file: String,
    /// True if the server must be identified by its file too: its name is missing or shared, or it has no namespace, so
    /// that the name could also match servers that are added later.
    pub(super) needs_file: bool,
    /// The server's purpose (cache, queue or store), as declared in the manifests or inferred from them.
    pub(super) detected_purpose: Option<KnownPurpose>,
    /// The purpose that the user gave to `init`, with `--purpose` or at the prompt.
    pub(super) chosen_purpose: Option<Purpose>,
}

/// The value of `--purpose`.
#[derive(Debug, Clone)]
pub(super) struct PurposeFlag {
    name: Option<String>,
    purpose: Purpose,
}

/// Reads and renders the working directory, and collects its Redis servers. Inputs that fail are reported on standard
/// error.
pub(super) fn scan_repository(
    args: &ProjectArgs,
    charts: Vec<(PathBuf, UserChartValues)>,
    excluded_patterns: &[String],
) -> Result<RepositoryScan, CliError> {
    let _progress = ProgressGuard::start();
    let mut settings = args.load_settings()?;
    settings.excludes.set_settings_file_patterns(Path::new("."), excluded_patterns).map_err(CliError::Run)?;
    let mut input = args.resolve_input(&settings)?;
    input.options.charts = charts;
    input.may_be_empty = true;
    let policies = Policies::profile("baseline").map_err(|error| CliError::Run(error.to_string()))?;
    let LoadedProject { mut project, policies, .. } = input.load(&settings, policies, FileAccess::Read)?;
    let (mut servers, mut copies) = (Vec::new(), Vec::new());
    for manifest in project.manifest_sets().flat_map(ManifestSet::redis_workloads) {
        add_image_alias_guesses(&mut copies, &manifest);
        // A workload with only Sentinels is skipped, because it is not a cache, a queue or a store.
        if manifest.workload.servers().next().is_some() || manifest.workload.is_dragonfly() {
            servers.push(DiscoveredServer::from_manifest(&manifest, &policies));
        }
    }
    servers.sort_by_cached_key(|server| (server.namespaced_name(), server.file.clone()));
    servers.dedup_by_key(|server| (server.namespaced_name(), server.file.clone()));
    for same_named in servers.chunk_by_mut(|first, second| first.namespaced_name() == second.namespaced_name()) {
        let is_shared = same_named.len() > 1;
        for server in same_named {
            server.needs_file |= is_shared;
        }
    }
    servers.extend(project.unpaired.iter().map(DiscoveredServer::from_unpaired_values));
    Ok(RepositoryScan {
        servers,
        guessed_charts: project.list_entries_for_guessed_redis_chart_environments(),
        unpaired_values: std::mem::take(&mut project.unpaired),
        guessed_aliases: copies,
        project,
        boundary: input.options.boundary.clone(),
    })
}

/// Guesses which public image each private image of a workload copies, and adds one alias for all tags of that image.
fn add_image_alias_guesses(guesses: &mut Vec<ImageAlias>, manifest: &ManifestWorkload) {
    // An operator's workloads are skipped, because the operator decides how their images start.
    if manifest.component().is_some() {
        return;
    }
    for container in &manifest.workload.containers {
        let Some(like) = guess_public_image_behind_private_copy(container, manifest.object()) else { continue };
        let pattern = split_repository_and_tag(&container.image).0.to_owned();
        if guesses.iter().all(|guess| guess.pattern != pattern) {
            guesses.extend(ImageAlias { pattern, like }.into_validated_or_error_message().ok());
        }
    }
}

impl RepositoryScan {
    /// Applies the `--purpose` flags to the servers. A flag that names a server overrides a flag without a name.
    pub(super) fn apply_purpose_flags(&mut self, flags: &[PurposeFlag]) -> Result<(), CliError> {
        for PurposeFlag { name, purpose } in flags {
            if let Some(name) = name {
                self.set_purpose_of_server(name, *purpose)?;
            }
        }
        let mut unnamed_purposes = flags.iter().filter(|flag| flag.name.is_none()).map(|flag| flag.purpose);
        let Some(purpose) = unnamed_purposes.next() else { return Ok(()) };
        if unnamed_purposes.any(|other| other != purpose) {
            return Err(CliError::Usage("--purpose: only one may have no name; write NAME=PURPOSE".to_owned()));
        }
        for server in self.servers.iter_mut().filter(|server| server.detected_purpose.is_none()) {
            server.chosen_purpose.get_or_insert(purpose);
        }
        Ok(())
    }

    fn set_purpose_of_server(&mut self, server_name: &str, purpose: Purpose) -> Result<(), CliError> {
        let is_named =
            |server: &DiscoveredServer| server.name == server_name || server.namespaced_name() == server_name;
        if !self.servers.iter().any(is_named) {
            let mut names: Vec<String> =
                self.servers.iter().map(DiscoveredServer::namespaced_name).filter(|name| !name.is_empty()).collect();
            names.dedup();
            let names = if names.is_empty() { "none".to_owned() } else { names.join(", ") };
            return Err(CliError::Usage(format!("--purpose: no server is named `{server_name}`; found {names}")));
        }
        for server in self.servers.iter_mut().filter(|server| is_named(server)) {
            if let Some(known) =
                server.detected_purpose.as_ref().filter(|known| known.is_declared() && known.value != purpose)
            {
                return Err(CliError::Usage(format!("--purpose: {server} is a {known}; change it there")));
            }
            if server.chosen_purpose.replace(purpose).is_some_and(|earlier| earlier != purpose) {
                return Err(CliError::Usage(format!("--purpose: {server} is given two purposes; keep the stricter")));
            }
        }
        Ok(())
    }

    pub(super) fn write_server_list(&self, page: &mut Page<'_>) -> io::Result<()> {
        match self.servers.len() {
            count @ 1.. if count == self.unpaired_values.len() => {
                return writeln!(page.out, "Found Helm values for Redis, but not their chart.");
            }
            0 if self.project.list_unchecked_inputs_with_suggested_settings().is_empty() => {
                writeln!(page.out, "Found no Redis in the files here.")?;
            }
            0 => writeln!(page.out, "Judged no Redis. The last lines name the inputs that may hold one.")?,
            count => writeln!(page.out, "Found {}:", format_count_with_noun(count, "Redis workload"))?,
        }
        for server in &self.servers {
            page.write_wrapped(&server.format_name_and_purpose(), 2)?;
        }
        Ok(())
    }
}

impl DiscoveredServer {
    fn from_unpaired_values(values: &UnpairedValues) -> Self {
        Self { file: values.file.clone(), needs_file: true, ..Self::default() }
    }

    fn from_manifest(manifest: &ManifestWorkload, policies: &Policies) -> Self {
        let object = manifest.name();
        Self {
            namespace: object.namespace.clone(),
            name: object.name.clone(),
            file: manifest.file().trim_start_matches("./").to_owned(),
            needs_file: object.namespace.is_empty(),
            detected_purpose: manifest.find_purpose(policies),
            chosen_purpose: None,
        }
    }

    pub(super) fn namespaced_name(&self) -> String {
        if self.namespace.is_empty() { self.name.clone() } else { format!("{}/{}", self.namespace, self.name) }
    }

    pub(super) fn has_declared_purpose(&self) -> bool {
        self.chosen_purpose.is_some() || self.detected_purpose.as_ref().is_some_and(KnownPurpose::is_declared)
    }

    /// Returns true if the purpose is undeclared, and either unknown or inferred from a client that the webhook can't
    /// see.
    pub(super) fn needs_purpose_declaration(&self) -> bool {
        !self.has_declared_purpose()
            && !self.detected_purpose.as_ref().is_some_and(|known| known.source.is_visible_to_webhook())
    }

    pub(super) fn is_inferred_queue(&self) -> bool {
        !self.has_declared_purpose()
            && self.detected_purpose.as_ref().is_some_and(|known| known.value == Purpose::Queue)
    }

    /// Formats the server's name and purpose, such as `jobs/redis: queue`.
    pub(super) fn format_name_and_purpose(&self) -> String {
        match (self.chosen_purpose, &self.detected_purpose) {
            (Some(answer), _) => format!("{self}: {answer}"),
            (None, Some(known)) => format!("{self}: {known}"),
            (None, None) => format!("{self}: purpose unknown"),
        }
    }
}

impl fmt::Display for DiscoveredServer {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.name.is_empty() {
            return write!(formatter, "the Redis of {}", self.file);
        }
        formatter.write_str(&self.namespaced_name())?;
        if self.needs_file { write!(formatter, " in {}", self.file) } else { Ok(()) }
    }
}

impl FromStr for PurposeFlag {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (name, purpose_name) =
            text.rsplit_once('=').map_or((None, text), |(name, purpose_name)| (Some(name.to_owned()), purpose_name));
        let purpose = purpose_name.parse::<Purpose>().map_err(|error| format!("{error}, as in jobs/redis=queue"))?;
        Ok(Self { name, purpose })
    }
}
