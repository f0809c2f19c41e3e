//! `check --before`: finds and reads the earlier state, and reports the change.

mod purposes;
mod revision;

use std::fs;
use std::path::{Path, PathBuf};

use self::purposes::with_purposes_declared_in_checkout;
use self::revision::{GitRevision, find_commit, reject_empty_revision};
use super::args::diagnostics::print_diagnostics;
use super::args::links::reject_symlinks_leaving_repository;
use super::args::project::{LoadedProject, ProjectInput};
use super::args::settings::{SETTINGS_FILE_NAME, Settings};
use super::failure::CliError;
use super::progress;
use crate::change::{ProjectState, compare_project_states};
use crate::check::ProjectCheck;
use crate::manifests::{
    BaseCheckout, ChangedFiles, ManifestWorkload, Project, add_namespaces_purposes_and_clients_to_policies,
    find_repository_root,
};
use crate::next::ChangeKind;
use crate::policy::Policies;
use crate::report::RunReport;
use crate::yaml::Diagnostic;

/// The git revision, folder or file that `--before` names.
pub(super) struct EarlierState {
    before_argument: String,
    /// The earlier copy of the checked folder or of its repository. If it is `None`, the `--before` path is read on its
    /// own.
    checkout: Option<BaseCheckout>,
    revision: Option<GitRevision>,
}

/// The input, settings and rendered project of the present state, which `--before` compares with the earlier state.
pub(super) struct PresentState<'a> {
    pub(super) input: &'a ProjectInput,
    pub(super) settings: &'a Settings,
    pub(super) check: ProjectCheck<'a>,
}

/// The project that `--before` names, after it was read and rendered.
pub(super) struct EarlierProject {
    state: EarlierState,
    input: ProjectInput,
    project: Project,
}

impl EarlierProject {
    /// Reports the effect on `workloads` of the change from the earlier state to `present`.
    pub(super) fn report_change_to_present(
        &self,
        present: &PresentState,
        workloads: Vec<ManifestWorkload>,
    ) -> RunReport {
        self.state.report_change_to_present(&self.project, &self.input, present, workloads)
    }
}

impl EarlierState {
    /// Resolves the `--before` argument to a git revision, a folder or a file. A folder or file is excluded from the
    /// search of `paths`.
    pub(super) fn from_before_argument(
        argument: &str,
        paths: &[PathBuf],
        settings: &mut Settings,
    ) -> Result<Self, CliError> {
        reject_empty_revision(argument)?;
        let path = PathBuf::from(argument);
        let first = paths.first().cloned().unwrap_or_default();
        let reads_stdin = paths.iter().any(|path| path.as_os_str() == "-");
        let real_path = fs::canonicalize(&first).or_else(|_| fs::canonicalize(".")).unwrap_or_default();
        let repository = find_repository_root(&real_path);
        let unreadable = |error| CliError::Usage(format!("--before: {argument}: {error}"));
        let mut state = Self { before_argument: argument.to_owned(), checkout: None, revision: None };
        if path.exists() {
            reject_symlinks_leaving_repository([&path])?;
            if repository.is_some_and(|repository| find_commit(repository, argument).is_some()) {
                return Err(CliError::Usage(format!(
                    "--before: {argument} is both a path and a git revision; write ./{argument}, or the full name such as refs/heads/{argument}"
                )));
            }
            if path.is_dir() && !reads_stdin {
                state.checkout =
                    BaseCheckout::from_copy_of_repository_or_of_checked_folder(&path, paths).map_err(unreadable)?;
            }
            settings.excludes.exclude_path_unless_it_contains_search_root(&path, &real_path);
        } else if reads_stdin {
            return Err(CliError::Usage(format!(
                "--before: {argument} is no file or folder, and only those can be compared with standard input; name a PATH"
            )));
        } else if argument != "-" {
            let repository = repository.ok_or_else(|| {
                CliError::Usage(format!(
                    "--before: {argument} is no file or folder, and {} is in no git repository",
                    first.display()
                ))
            })?;
            let revision = GitRevision::resolve_name(repository, argument)?;
            let mut checkout = BaseCheckout::new(&revision.checkout_folder(), &first).map_err(unreadable)?;
            checkout.is_temporary = true;
            state.checkout = Some(checkout);
            state.revision = Some(revision);
        }
        Ok(state)
    }

    /// Reads the present and the earlier project. If there is a checkout, the changed files are recorded in `input`.
    pub(super) fn load_present_and_earlier_projects(
        self,
        input: &mut ProjectInput,
        settings: &Settings,
        policies: Policies,
    ) -> Result<(LoadedProject, EarlierProject), CliError> {
        progress::start_stage("Reading manifests");
        if let Some(revision) = &self.revision {
            revision.check_out_into_temp_dir()?;
        }
        let checkout = self.checkout_with_renames_resolved(input);
        let mut earlier = match &checkout {
            Some(checkout) => input.with_paths_mapped_into_checkout(checkout),
            None => input.with_other_path(Path::new(&self.before_argument)),
        };
        let excludes = settings.excludes.copy_with_paths_mapped_into_checkout(checkout.as_ref());
        let mut sources = earlier.find_manifests_overlays_and_charts(&excludes);
        if let Some(checkout) = &checkout {
            if self.revision.is_some() && sources.copy_missing_overlay_inputs_from_working_tree(checkout) {
                sources = earlier.find_manifests_overlays_and_charts(&excludes);
            }
            [input.options.changed, earlier.options.changed] =
                ChangedFiles::for_new_and_base_checkout(checkout).map(Some);
            input.options.renders_all |= is_settings_file_changed(input, checkout);
            earlier.options.renders_all = input.options.renders_all;
        }
        let (present, project) = input.load_with_earlier_state(settings, policies, &earlier, sources)?;
        if self.revision.is_none()
            && project.count_objects() == 0
            && !project.has_sources
            && !Path::new(&self.before_argument).is_dir()
        {
            print_diagnostics(&project.plain.diagnostics);
            return Err(CliError::Run(format!(
                "--before: {} holds no Kubernetes object, so the change is not compared",
                self.before_argument
            )));
        }
        Ok((present, EarlierProject { state: Self { checkout, ..self }, input: earlier, project }))
    }

    fn report_change_to_present(
        &self,
        project: &Project,
        input: &ProjectInput,
        present: &PresentState,
        workloads: Vec<ManifestWorkload>,
    ) -> RunReport {
        let checkout = self.checkout.as_ref();
        let policies = self.map_policy_paths_into_earlier_checkout(present, project, input);
        let old_workloads =
            project.manifest_sets().flat_map(|set| set.redis_workloads_with_image_aliases(Some(&policies))).collect();
        progress::start_stage("Comparing");
        let old = ProjectState::new(project, &policies, old_workloads, checkout);
        let new = ProjectState::new(present.check.project, present.check.policies, workloads, None);
        let old_own = with_purposes_declared_in_checkout(&policies, present.settings, checkout, present.input.paths());
        let new_own =
            with_purposes_declared_in_checkout(present.check.policies, present.settings, None, present.input.paths());
        let compared = compare_project_states(
            &self.before_argument,
            old.with_own_policies(&old_own),
            new.with_own_policies(&new_own),
        );
        let is_replaced = compared.comparison.changes.iter().any(|change| change.kind == ChangeKind::Replaced);
        if is_replaced
            && checkout.is_none()
            && present.check.project.has_sources
            && present.input.options.command_line_values.release.is_none()
        {
            let message =
                "to compare a chart with a running release, pass its --release-name, -n and --values".to_owned();
            print_diagnostics(&[Diagnostic { message, ..Diagnostic::default() }]);
        }
        let mut report = present.check.build_comparison_report(compared);
        if let (Some(checkout), Some(_)) = (checkout, &self.revision) {
            map_report_paths_to_working_tree(&mut report, checkout);
        }
        report
    }

    /// Returns the checkout, with the former names of the inputs that git reports as moved. Prints a note for each
    /// input that the checkout still lacks.
    fn checkout_with_renames_resolved(&self, input: &ProjectInput) -> Option<BaseCheckout> {
        let mut checkout = self.checkout.clone()?;
        let typed_values = &input.options.command_line_values.files;
        let settings_paths = input.options.charts.iter().flat_map(|(chart, values)| values.files.iter().chain([chart]));
        let mut named = input.paths().iter().chain(typed_values).chain(settings_paths);
        if let Some(revision) = &self.revision
            && named.any(|path| checkout.find_base_version_following_renames(path).is_none())
        {
            checkout.former_names = revision.map_renamed_files_to_former_paths();
        }
        for (paths, effect) in
            [(input.paths(), "its servers count as created"), (typed_values.as_slice(), "both states get these values")]
        {
            for path in paths
                .iter()
                .filter(|path| path.exists() && checkout.find_base_version_following_renames(path).is_none())
            {
                let message = format!("it is not in {}, so {effect}", self.before_argument);
                print_diagnostics(&[Diagnostic::of_file(&path.display().to_string(), message)]);
            }
        }
        Some(checkout)
    }

    /// Returns the present policies, with the paths of ignored rules and purposes mapped into the earlier checkout.
    fn map_policy_paths_into_earlier_checkout(
        &self,
        present: &PresentState,
        project: &Project,
        input: &ProjectInput,
    ) -> Policies {
        let mut ignored = present.check.policies.ignored.to_vec();
        let mut purposes = present.settings.file.purposes.clone();
        if let Some(checkout) = &self.checkout {
            let ignored_paths = ignored.iter_mut().flat_map(|ignored| &mut ignored.paths);
            for path in ignored_paths.chain(purposes.iter_mut().flat_map(|declaration| &mut declaration.paths)) {
                *path = checkout.to_base_path(path);
            }
        }
        let mut policies = present.check.policies.clone();
        policies.ignored = ignored.into();
        let (policies, _mistakes) = add_namespaces_purposes_and_clients_to_policies(
            policies,
            project.manifest_sets(),
            &purposes,
            &input.options.boundary,
        );
        policies
    }
}

/// Returns true if the change edits or removes a plimsoll.toml, which may declare the purpose of any server.
fn is_settings_file_changed(input: &ProjectInput, checkout: &BaseCheckout) -> bool {
    let starts: Vec<PathBuf> =
        input.paths().iter().map(PathBuf::as_path).chain([Path::new(".")]).flat_map(fs::canonicalize).collect();
    let mut files = starts.iter().flat_map(|start| start.ancestors()).map(|folder| folder.join(SETTINGS_FILE_NAME));
    files.any(|file| {
        checkout.find_base_version_following_renames(&file).is_some_and(|old| old != file)
            && input.options.is_path_changed_or_changes_unknown(&file)
    })
}

/// Rewrites the source locations of removed workloads, from the temporary checkout to the paths in the working tree.
fn map_report_paths_to_working_tree(report: &mut RunReport, checkout: &BaseCheckout) {
    for reported in &mut report.workloads {
        let finding_spots = reported.findings.iter_mut().filter_map(|finding| finding.spot.as_mut());
        for location in finding_spots.chain(&mut reported.spot) {
            if let Some(name) = checkout.to_working_tree_path(Path::new(&*location.file)) {
                location.file = name.display().to_string().into();
            }
        }
    }
}
