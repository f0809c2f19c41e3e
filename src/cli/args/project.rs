//! The arguments of the commands that read manifests and render the Kustomize overlays and Helm charts among them.

use std::collections::BTreeSet;
use std::env;
use std::fs;
use std::io::{self, IsTerminal as _, Write as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use clap::Args;

use super::diagnostics::{print_all_diagnostics, print_diagnostics};
use super::links::reject_symlinks_leaving_repository;
use super::manifests::{ManifestArgs, print_manifest_diagnostics, print_unrelated_notes};
use super::merged_notes::merge_duplicate_notes_of_renderings;
use super::settings::{Settings, SettingsArgs};
use super::text_file;
use crate::cli::failure::CliError;
use crate::cli::output::stderr;
use crate::cli::progress;
use crate::manifests::{
    BaseCheckout, Capabilities, ChangedFiles, ChartStore, DeployerIgnoreAnnotations, DownloadSettings, Excludes,
    Manifests, MessageLevel, PathBoundary, Project, ProjectSources, RenderOptions, UserChartValues,
    add_namespaces_purposes_and_clients_to_policies, describe_skipped_folders, find_all_as_plain_files,
    find_manifests_overlays_and_charts, find_sources_skipping_undeployed_folders,
    is_used_by_kustomization_in_ancestor_folder, parent_folder, read_new_and_old_project, read_project,
};
use crate::policy::Policies;
use crate::yaml::Diagnostic;

/// Manifests, overlays and charts. Flatten it first, as [`SettingsArgs`] requires.
#[derive(Debug, Default, Args)]
pub(crate) struct ProjectArgs {
    #[command(flatten)]
    settings: SettingsArgs,
    #[command(flatten)]
    manifests: ManifestArgs,
    /// A values file for the Helm charts that are found; may be repeated.
    #[arg(short = 'f', long, value_name = "FILE")]
    values: Vec<PathBuf>,
    /// A value for the Helm charts that are found, as for `helm --set`; may be repeated.
    #[arg(long, value_name = "KEY=VALUE")]
    set: Vec<String>,
    /// The release name for the Helm charts that are found; by default, each chart's name.
    #[arg(long, value_name = "NAME")]
    release_name: Option<String>,
    /// A folder of unpacked or packaged charts, for releases, dependencies and helmCharts; may be repeated.
    #[arg(long, value_name = "DIR")]
    charts: Vec<PathBuf>,
    /// The version of Kubernetes that charts are rendered for; by default, Helm's own.
    #[arg(long, value_name = "VERSION", value_parser = Capabilities::validate_kube_version)]
    kube_version: Option<String>,
    /// An API that charts find in the cluster, such as monitoring.coreos.com/v1; may be repeated.
    #[arg(long, value_name = "API", value_delimiter = ',')]
    api_versions: Vec<String>,
    /// Download remote bases, chart dependencies, and the charts of Flux and Argo CD releases.
    ///
    /// Charts are kept in `~/.cache/plimsoll/charts`, where later runs find them without this option.
    #[arg(long)]
    allow_download: bool,
    /// The time after which the download of a chart is given up.
    #[arg(long, value_name = "SECONDS", default_value_t = DownloadSettings::DEFAULT_SECONDS)]
    #[arg(value_parser = clap::value_parser!(u64).range(1..))]
    download_timeout: u64,
    /// Run neither Kustomize nor Helm: read every file as it is.
    #[arg(long, conflicts_with_all = ["values", "set", "release_name", "charts", "allow_download"])]
    no_render: bool,
}

/// The paths that a run reads, with the options for rendering them.
pub(crate) struct ProjectInput {
    paths: Vec<PathBuf>,
    pub(crate) options: RenderOptions,
    /// The canonical paths of the files that configure the run, and must not be read as manifests.
    config_files: BTreeSet<PathBuf>,
    /// True to print a separate note for each skipped overlay or chart, instead of merging the notes.
    pub(crate) shows_all: bool,
    /// True if input without any object is normal, and gets no message.
    pub(crate) may_be_empty: bool,
}

/// Distinguishes a command that only reads a project's files from one that edits them.
#[derive(Clone, Copy)]
pub(crate) enum FileAccess {
    Read,
    Edit,
}

/// A rendered project, and the policies extended by the project's ignored rules, Namespaces and purposes.
pub(crate) struct LoadedProject {
    pub(crate) project: Project,
    pub(crate) policies: Policies,
    /// The canonical paths of the overlay and chart files that may be edited.
    pub(crate) editable: BTreeSet<PathBuf>,
}

impl ProjectArgs {
    /// Returns the arguments of `check .` with the given `--charts` and `--allow-download`.
    pub(crate) fn for_working_directory(chart_folders: Vec<PathBuf>, allow_download: bool) -> Self {
        let manifests = ManifestArgs::new(vec![PathBuf::from(".")], None);
        Self {
            manifests,
            charts: chart_folders,
            allow_download,
            download_timeout: DownloadSettings::DEFAULT_SECONDS,
            ..Self::default()
        }
    }

    pub(crate) fn has_path_arguments(&self) -> bool {
        !self.manifests.paths().is_empty()
    }

    pub(crate) fn load_settings(&self) -> Result<Settings, CliError> {
        self.settings.load_nearest_settings_file(self.manifests.paths())
    }

    pub(crate) fn settings_without_file(&self) -> Settings {
        self.settings.without_file()
    }

    /// Reads the plimsoll.toml nearest to the working directory, regardless of the paths on the command line.
    pub(crate) fn load_settings_of_working_directory(&self) -> Result<Settings, CliError> {
        self.settings.load_nearest_settings_file(&[])
    }

    /// Returns true if the working directory is read, because no path is given and nothing is piped in.
    pub(crate) fn defaults_to_working_directory(&self, settings: &Settings) -> bool {
        !self.has_path_arguments() && settings.file.paths.is_empty() && io::stdin().is_terminal()
    }

    /// Returns the input for the paths on the command line, or else for the `paths` in plimsoll.toml.
    pub(crate) fn resolve_input(&self, settings: &Settings) -> Result<ProjectInput, CliError> {
        let paths = if self.defaults_to_working_directory(settings) {
            vec![PathBuf::from(".")]
        } else if self.has_path_arguments() || settings.file.paths.is_empty() {
            self.manifests.paths_or_stdin()?
        } else {
            settings.file.paths.clone()
        };
        self.build_input_for_paths(paths, settings)
    }

    /// Returns the input for `--changed`: the whole project, with the command line's paths marked as changed.
    pub(crate) fn resolve_input_for_changed_files(
        &self,
        settings: &Settings,
        policy_files: &[PathBuf],
    ) -> Result<ProjectInput, CliError> {
        let mut paths = settings.file.paths.clone();
        if paths.is_empty() {
            paths.push(settings.path.as_deref().map_or_else(|| PathBuf::from("."), parent_folder));
        }
        let mut input = self.build_input_for_paths(paths, settings)?;
        let mut changed = canonicalize_all(self.manifests.paths());
        // A changed symbolic link counts as a change in its own folder, so that the chart that contains it is checked.
        for link in self.manifests.paths().iter().filter(|path| path.is_symlink()) {
            changed.extend(
                fs::canonicalize(parent_folder(link)).map(|folder| folder.join(link.file_name().unwrap_or_default())),
            );
        }
        // A change to the settings, the policies or a vendored chart may affect any finding.
        let affects_everything = !changed.is_disjoint(&canonicalize_all(policy_files.iter().chain(&settings.path)))
            || changed.iter().any(|file| input.options.vendored.iter().any(|folder| file.starts_with(folder)));
        input.options.changed = (!affects_everything).then(|| Arc::new(ChangedFiles::from_paths(changed)));
        Ok(input)
    }

    /// Reads and renders the project that `settings` describes, without printing its notes.
    pub(crate) fn read_project_without_printing(&self, settings: &Settings) -> Result<Project, CliError> {
        let paths = if settings.file.paths.is_empty() { self.manifests.paths() } else { &settings.file.paths[..] };
        let input = self.build_input_for_paths(paths.to_vec(), settings)?;
        Ok(read_project(input.find_manifests_overlays_and_charts(&settings.excludes), &input.options))
    }

    fn validate_helm_value_flags(&self) -> Result<(), CliError> {
        reject_symlinks_leaving_repository(&self.values)?;
        for file in &self.values {
            if !file.is_file() {
                let reason = text_file::describe_read_error(
                    &io::ErrorKind::NotFound.into(),
                    file.is_dir(),
                    "a file with Helm values",
                );
                return Err(CliError::Usage(format!("{}: {reason}", file.display())));
            }
        }
        if self.set.iter().any(|assignment| !assignment.contains('=')) {
            return Err(CliError::Usage("--set takes KEY=VALUE, such as `--set architecture=standalone`".to_owned()));
        }
        Ok(())
    }

    pub(crate) fn names_release(&self) -> bool {
        self.release_name.is_some()
    }

    fn build_input_for_paths(&self, paths: Vec<PathBuf>, settings: &Settings) -> Result<ProjectInput, CliError> {
        self.validate_helm_value_flags()?;
        let namespace = self.manifests.namespace().map(str::to_owned);
        let wants_rendering =
            settings.is_any_argument_given(&["values", "set", "release_name", "charts", "allow_download"]);
        let is_off = self.no_render || (settings.file.no_render && !wants_rendering);
        let folders = if self.charts.is_empty() && !is_off { &settings.file.chart_folders } else { &self.charts };
        reject_symlinks_leaving_repository(folders)?;
        let store = ChartStore::from_folders(folders, find_chart_cache_folder())
            .map_err(|reason| CliError::Usage(format!("--charts: {reason}")))?;
        // A `--charts` folder counts as vendored unless the user named a path inside it, which must then be judged.
        let (named, mut vendored) = (canonicalize_all(&paths), Vec::from_iter(canonicalize_all(folders)));
        vendored.retain(|folder| !named.iter().any(|path| path.starts_with(folder)));
        let mut charts = settings.file.charts.clone();
        if !is_off {
            charts.extend(find_folders_of_named_charts(settings, &store));
        }
        if self.kube_version.is_some() {
            for (_, values) in &mut charts {
                values.capabilities.kube_version = None;
            }
        }
        let written = &settings.file.capabilities;
        let capabilities = Capabilities {
            kube_version: self.kube_version.clone().or_else(|| written.kube_version.clone()),
            api_versions: [written.api_versions.as_slice(), &self.api_versions].concat(),
        };
        // If the paths come from plimsoll.toml, the folder of that file also belongs to the project.
        let project = settings.path.as_deref().filter(|_| paths == settings.file.paths).map(parent_folder);
        let options = RenderOptions {
            namespace: namespace.clone().or_else(|| settings.file.namespace.clone()),
            boundary: PathBoundary::from_enclosing_repositories(paths.iter().chain(&project)),
            allows_download: self.allow_download,
            downloads: DownloadSettings {
                timeout: Duration::from_secs(self.download_timeout),
                report_progress: |line| {
                    print_diagnostics(&[Diagnostic { message: line.to_owned(), ..Diagnostic::default() }]);
                },
            },
            store,
            vendored,
            is_rendering_disabled: is_off,
            command_line_values: UserChartValues {
                files: self.values.clone(),
                set: self.set.clone(),
                release: self.release_name.clone(),
                namespace,
                capabilities,
            },
            charts,
            changed: None,
            renders_all: false,
        };
        let own_files = canonicalize_all(settings.file.policy.iter().chain(&self.values));
        Ok(ProjectInput { paths, options, config_files: own_files, shows_all: false, may_be_empty: false })
    }
}

/// Finds the folder of each `[[chart]]` entry that selects its chart by name. A missing chart only gets a note, so that
/// a run without `--charts` still judges everything else.
fn find_folders_of_named_charts(settings: &Settings, store: &ChartStore) -> Vec<(PathBuf, UserChartValues)> {
    let mut charts = Vec::new();
    for (name, values) in &settings.file.charts_by_name {
        if let Some(folder) = store.find_newest_unpacked_folder_if_one_publisher(name) {
            charts.push((folder, values.clone()));
        } else {
            let message = format!("the [[chart]] entry for {name} is not used");
            let help = "pass --charts with a folder that holds that chart unpacked, from one publisher";
            print_diagnostics(&[Diagnostic { message, ..Diagnostic::default() }.with_help(help)]);
        }
    }
    charts
}

impl ProjectInput {
    /// Reads and renders the project, and adds its ignored rules, Namespaces and purposes to the policies. Unreadable
    /// input and invalid annotations are reported on standard error.
    pub(crate) fn load(
        &self,
        settings: &Settings,
        policies: Policies,
        access: FileAccess,
    ) -> Result<LoadedProject, CliError> {
        progress::start_stage("Reading manifests");
        let (project, editable) = match access {
            FileAccess::Read => (self.read_and_render(settings)?, BTreeSet::new()),
            FileAccess::Edit => self.read_project_and_editable_files(settings)?,
        };
        Ok(LoadedProject { editable, ..self.add_project_settings_to_policies(project, settings, policies) })
    }

    /// Loads the project as [`Self::load`] does, together with its earlier state for `--before`. Notes are printed only
    /// for the present state.
    pub(crate) fn load_with_earlier_state(
        &self,
        settings: &Settings,
        policies: Policies,
        earlier: &Self,
        earlier_sources: ProjectSources,
    ) -> Result<(LoadedProject, Project), CliError> {
        let mut sources = self.find_manifests_overlays_and_charts(&settings.excludes);
        self.reject_helm_values_without_chart(&sources)?;
        let undeployed = std::mem::take(&mut sources.undeployed);
        let [project, old] =
            read_new_and_old_project([sources, earlier_sources], &self.options, earlier.options.clone());
        self.print_skipped_and_unreadable_input(&project, undeployed);
        Ok((self.add_project_settings_to_policies(project, settings, policies), old))
    }

    fn add_project_settings_to_policies(
        &self,
        project: Project,
        settings: &Settings,
        policies: Policies,
    ) -> LoadedProject {
        let boundary = &self.options.boundary;
        let DeployerIgnoreAnnotations { ignored, mistakes } =
            DeployerIgnoreAnnotations::from_manifest_sets(project.manifest_sets(), boundary);
        print_diagnostics(&mistakes);
        let (policies, mistakes) = add_namespaces_purposes_and_clients_to_policies(
            policies.with_ignored_rules(&ignored),
            project.manifest_sets(),
            &settings.file.purposes,
            boundary,
        );
        print_diagnostics(&mistakes);
        LoadedProject { project, policies, editable: BTreeSet::new() }
    }

    /// Excludes a file that configures the run, such as the baseline, from the manifests.
    pub(crate) fn exclude_file_from_manifests(&mut self, file: Option<&PathBuf>) {
        self.config_files.extend(canonicalize_all(file));
    }

    /// Reads and renders the project, and prints to standard error what could not be read or rendered.
    fn read_and_render(&self, settings: &Settings) -> Result<Project, CliError> {
        self.read_and_render_sources(self.find_manifests_overlays_and_charts(&settings.excludes))
    }

    pub(crate) fn paths(&self) -> &[PathBuf] {
        &self.paths
    }

    /// Reads the project as [`Self::read_and_render`] does, and also returns the canonical paths of the editable files.
    /// Patches and templates are never treated as manifests, even if rendering is off.
    fn read_project_and_editable_files(&self, settings: &Settings) -> Result<(Project, BTreeSet<PathBuf>), CliError> {
        let mut sources = find_sources_skipping_undeployed_folders(
            find_manifests_overlays_and_charts,
            &self.paths,
            &settings.excludes,
            &self.options,
        );
        if self.options.is_rendering_disabled && !(sources.overlays.is_empty() && sources.charts.is_empty()) {
            let message = "overlays and charts are skipped, since rendering is off".to_owned();
            print_diagnostics(&[Diagnostic { message, ..Diagnostic::default() }]);
            sources.overlays.clear();
            sources.included_overlays.clear();
            sources.charts.clear();
        }
        let mut project = self.read_and_render_sources(sources)?;
        let editable = self.find_editable_files(&mut project, settings);
        Ok((project, editable))
    }

    /// Returns the canonical paths of the files that `fix` may edit. Also records in `project` which overlays outside
    /// this run read those files.
    pub(crate) fn find_editable_files(&self, project: &mut Project, settings: &Settings) -> BTreeSet<PathBuf> {
        if project.renderings.is_empty()
            && !self.paths.iter().any(|path| path.is_file() && is_used_by_kustomization_in_ancestor_folder(path))
        {
            return BTreeSet::new();
        }
        let mut named =
            canonicalize_all(&find_all_as_plain_files(&self.paths, &settings.excludes, &self.options.boundary).files);
        named
            .extend(project.overlays.list_non_manifest_input_files(&canonicalize_all(&self.paths), &settings.excludes));
        let values = self.options.charts.iter().map(|(_, values)| values).chain([&self.options.command_line_values]);
        named.extend(canonicalize_all(values.flat_map(|values| &values.files)));
        let has_purposes = !settings.file.purposes.is_empty();
        project.overlays.load_outside_overlays_that_use_given_files(
            &canonicalize_all(&self.paths),
            &named,
            &self.options.boundary,
            has_purposes,
        );
        named
    }

    /// Reads the project as [`Self::read_and_render`] does, but prints nothing. Also returns all objects of the plain
    /// manifests.
    pub(crate) fn read_project_and_plain_manifests(
        &self,
        settings: &Settings,
    ) -> Result<(Project, Manifests), CliError> {
        let find = if self.options.is_rendering_disabled {
            find_all_as_plain_files
        } else {
            find_manifests_overlays_and_charts
        };
        let mut sources = find(&self.paths, &settings.excludes, &self.options.boundary);
        self.reject_helm_values_without_chart(&sources)?;
        sources.remove_files(&self.config_files);
        let mut plain = Manifests::read_keeping_all_objects(&sources.files);
        plain.diagnostics.append(&mut sources.errors);
        // Standard input can be read only once.
        sources.files.retain(|file| file.as_os_str() != "-");
        Ok((read_project(sources, &self.options), plain))
    }

    /// Returns this input with its paths mapped into `checkout`. Paths that the checkout lacks are dropped.
    pub(crate) fn with_paths_mapped_into_checkout(&self, checkout: &BaseCheckout) -> Self {
        let paths: Vec<PathBuf> =
            self.paths.iter().filter_map(|path| checkout.find_base_version_following_renames(path)).collect();
        let own_files = self.config_files.iter().map(|file| checkout.to_base_path(file)).collect();
        Self {
            options: self.options.with_paths_in_checkout(checkout, &paths),
            paths,
            config_files: own_files,
            shows_all: false,
            may_be_empty: false,
        }
    }

    /// Returns an input that reads `path` with the same options.
    pub(crate) fn with_other_path(&self, path: &Path) -> Self {
        let paths = vec![path.to_owned()];
        let options =
            RenderOptions { boundary: PathBoundary::from_enclosing_repositories(&paths), ..self.options.clone() };
        Self { paths, options, config_files: self.config_files.clone(), shows_all: false, may_be_empty: false }
    }

    pub(crate) fn find_manifests_overlays_and_charts(&self, excludes: &Excludes) -> ProjectSources {
        let find = if self.options.is_rendering_disabled {
            find_all_as_plain_files
        } else {
            find_manifests_overlays_and_charts
        };
        let mut sources = find_sources_skipping_undeployed_folders(find, &self.paths, excludes, &self.options);
        sources.remove_files(&self.config_files);
        sources
    }

    fn reject_helm_values_without_chart(&self, sources: &ProjectSources) -> Result<(), CliError> {
        let typed = &self.options.command_line_values;
        if sources.charts.is_empty() && !sources.has_missing_path && !(typed.files.is_empty() && typed.set.is_empty()) {
            return Err(CliError::Usage(
                "--values and --set are for Helm charts, but no Chart.yaml was found".to_owned(),
            ));
        }
        Ok(())
    }

    fn read_and_render_sources(&self, mut sources: ProjectSources) -> Result<Project, CliError> {
        self.reject_helm_values_without_chart(&sources)?;
        sources.remove_files(&self.config_files);
        let undeployed = std::mem::take(&mut sources.undeployed);
        let project = read_project(sources, &self.options);
        self.print_skipped_and_unreadable_input(&project, undeployed);
        Ok(project)
    }

    /// Prints to standard error which input is skipped, and which could not be read or rendered.
    fn print_skipped_and_unreadable_input(&self, project: &Project, mut undeployed: Vec<PathBuf>) {
        undeployed.retain(|folder| self.options.is_path_changed_or_changes_unknown(folder));
        print_diagnostics(describe_skipped_folders(&undeployed, project).as_slice());
        print_manifest_diagnostics(&project.plain);
        if self.shows_all {
            project.renderings.iter().for_each(print_manifest_diagnostics);
        } else {
            print_all_diagnostics(&merge_duplicate_notes_of_renderings(&project.renderings));
        }
        print_unrelated_notes(project.manifest_sets(), "check", self.shows_all);
        print_diagnostics(&project.overlays.notes);
        print_diagnostics(&project.patches.report_deployers_that_may_change_redis(project.manifest_sets()));
        if self.shows_all {
            print_all_diagnostics(&project.unjudged.list_messages(&[MessageLevel::Skipped, MessageLevel::Note]));
        } else {
            print_diagnostics(&project.unjudged.summarize_skipped_inputs());
            print_diagnostics(&project.unjudged.list_notes_with_clients_summarized());
        }
        print_all_diagnostics(&project.unjudged.list_messages(&[MessageLevel::Warning, MessageLevel::Error]));
        let is_explained = self.may_be_empty
            || project.has_sources
            || project.unjudged.has_message_of_level(MessageLevel::Warning)
            || !undeployed.is_empty()
            || !project.plain.diagnostics.is_empty()
            || !project.plain.notes.is_empty();
        if project.count_objects() == 0 && !is_explained && self.options.changed.is_none() {
            progress::remove_bar();
            let _ = writeln!(stderr(), "plimsoll: no Kubernetes object was given");
        }
    }
}

/// Returns the cache folder for downloaded charts. A relative `XDG_CACHE_HOME` or `HOME` is ignored, because it would
/// lead into the checked repository.
fn find_chart_cache_folder() -> Option<PathBuf> {
    let read = |name: &str| env::var_os(name).map(PathBuf::from).filter(|path| path.is_absolute());
    Some(read("XDG_CACHE_HOME").or_else(|| Some(read("HOME")?.join(".cache")))?.join("plimsoll/charts"))
}

fn canonicalize_all<'a>(files: impl IntoIterator<Item = &'a PathBuf>) -> BTreeSet<PathBuf> {
    files.into_iter().filter_map(|file| fs::canonicalize(file).ok()).collect()
}
