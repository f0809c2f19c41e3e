//! `check --before`: finds and reads the earlier state, and reports the change.

mod purposes;
mod revision;

use std::fs;
use std::path::{Path, PathBuf};

use self::purposes::with_own_purposes;
use self::revision::{Revision, find_commit, refuse_empty};
use super::args::diagnostics::print_diagnostics;
use super::args::links::refuse_links_out;
use super::args::project::{Input, LoadedProject};
use super::args::settings::{FILE, Settings};
use super::failure::Failure;
use super::progress;
use crate::change::{Side, compare};
use crate::check::ProjectCheck;
use crate::manifests::{BaseCheckout, ChangedFiles, ManifestWorkload, Project, complete_policies, find_repository};
use crate::policy::Policies;
use crate::report::{ChangeKind, RunReport};
use crate::yaml::Diagnostic;

/// The git revision, folder or file that `--before` names.
pub(super) struct EarlierState {
    name: String,
    /// The earlier copy of the checked folder or of its repository. If it is `None`, the `--before` path is read on its
    /// own.
    checkout: Option<BaseCheckout>,
    revision: Option<Revision>,
}

/// The input, settings and rendered project of the present state, which `--before` compares with the earlier state.
pub(super) struct Present<'a> {
    pub(super) input: &'a Input,
    pub(super) settings: &'a Settings,
    pub(super) check: ProjectCheck<'a>,
}

/// The project that `--before` names, after it was read and rendered.
pub(super) struct EarlierProject {
    state: EarlierState,
    input: Input,
    project: Project,
}

impl EarlierProject {
    /// Reports the effect on `workloads` of the change from the earlier state to `present`.
    pub(super) fn report(&self, present: &Present, workloads: Vec<ManifestWorkload>) -> RunReport {
        self.state.report(&self.project, &self.input, present, workloads)
    }
}

impl EarlierState {
    /// Resolves the `--before` argument to a git revision, a folder or a file. A folder or file is excluded from the
    /// search of `paths`.
    pub(super) fn find(argument: &str, paths: &[PathBuf], settings: &mut Settings) -> Result<Self, Failure> {
        refuse_empty(argument)?;
        let path = PathBuf::from(argument);
        let first = paths.first().cloned().unwrap_or_default();
        let reads_stdin = paths.iter().any(|path| path.as_os_str() == "-");
        let real_path = fs::canonicalize(&first).or_else(|_| fs::canonicalize(".")).unwrap_or_default();
        let repository = find_repository(&real_path);
        let unreadable = |error| Failure::Usage(format!("--before: {argument}: {error}"));
        let mut state = Self { name: argument.to_owned(), checkout: None, revision: None };
        if path.exists() {
            refuse_links_out([&path])?;
            if repository.is_some_and(|repository| find_commit(repository, argument).is_some()) {
                return Err(Failure::Usage(format!(
                    "--before: {argument} is both a path and a git revision; write ./{argument}, or the full name such as refs/heads/{argument}"
                )));
            }
            if path.is_dir() && !reads_stdin {
                state.checkout = BaseCheckout::find_for(&path, paths).map_err(unreadable)?;
            }
            settings.excludes.leave_out(&path, &real_path);
        } else if reads_stdin {
            return Err(Failure::Usage(format!(
                "--before: {argument} is no file or folder, and only those can be compared with standard input; name a PATH"
            )));
        } else if argument != "-" {
            let repository = repository.ok_or_else(|| {
                Failure::Usage(format!(
                    "--before: {argument} is no file or folder, and {} is in no git repository",
                    first.display()
                ))
            })?;
            let revision = Revision::find(repository, argument)?;
            let mut checkout = BaseCheckout::new(&revision.folder(), &first).map_err(unreadable)?;
            checkout.is_temporary = true;
            state.checkout = Some(checkout);
            state.revision = Some(revision);
        }
        Ok(state)
    }

    /// Reads the present and the earlier project. If there is a checkout, the changed files are recorded in `input`.
    pub(super) fn load(
        self,
        input: &mut Input,
        settings: &Settings,
        policies: Policies,
    ) -> Result<(LoadedProject, EarlierProject), Failure> {
        progress::stage("Reading manifests");
        if let Some(revision) = &self.revision {
            revision.write_files()?;
        }
        let checkout = self.follow_moves(input);
        let mut earlier = match &checkout {
            Some(checkout) => input.in_checkout(checkout),
            None => input.of_other_path(Path::new(&self.name)),
        };
        let excludes = settings.excludes.for_checkout(checkout.as_ref());
        let mut sources = earlier.find_sources(&excludes);
        if let Some(checkout) = &checkout {
            if self.revision.is_some() && sources.borrow_private_files(checkout) {
                sources = earlier.find_sources(&excludes);
            }
            [input.options.changed, earlier.options.changed] = ChangedFiles::between(checkout).map(Some);
            input.options.renders_all |= changes_settings(input, checkout);
            earlier.options.renders_all = input.options.renders_all;
        }
        let (present, project) = input.load_beside(settings, policies, &earlier, sources)?;
        if self.revision.is_none() && project.objects() == 0 && !project.has_sources && !Path::new(&self.name).is_dir()
        {
            print_diagnostics(&project.plain.diagnostics);
            return Err(Failure::Run(format!(
                "--before: {} holds no Kubernetes object, so the change is not compared",
                self.name
            )));
        }
        Ok((present, EarlierProject { state: Self { checkout, ..self }, input: earlier, project }))
    }

    fn report(
        &self,
        project: &Project,
        input: &Input,
        present: &Present,
        workloads: Vec<ManifestWorkload>,
    ) -> RunReport {
        let checkout = self.checkout.as_ref();
        let policies = self.adapt_policies(present, project, input);
        let old_workloads = project.sets().flat_map(|set| set.workloads_under(Some(&policies))).collect();
        progress::stage("Comparing");
        let old = Side::new(project, &policies, old_workloads, checkout);
        let new = Side::new(present.check.project, present.check.policies, workloads, None);
        let old_own = with_own_purposes(&policies, present.settings, checkout, present.input.paths());
        let new_own = with_own_purposes(present.check.policies, present.settings, None, present.input.paths());
        let compared = compare(&self.name, old.with_own_policies(&old_own), new.with_own_policies(&new_own));
        let is_replaced = compared.comparison.changes.iter().any(|change| change.kind == ChangeKind::Replaced);
        if is_replaced
            && checkout.is_none()
            && present.check.project.has_sources
            && present.input.options.typed.release.is_none()
        {
            let message =
                "to compare a chart with a running release, pass its --release-name, -n and --values".to_owned();
            print_diagnostics(&[Diagnostic { message, ..Diagnostic::default() }]);
        }
        let mut report = present.check.report_change(compared);
        if let (Some(checkout), Some(_)) = (checkout, &self.revision) {
            name_removed_files(&mut report, checkout);
        }
        report
    }

    /// Returns the checkout, with the former names of the inputs that git reports as moved. Prints a note for each
    /// input that the checkout still lacks.
    fn follow_moves(&self, input: &Input) -> Option<BaseCheckout> {
        let mut checkout = self.checkout.clone()?;
        let typed_values = &input.options.typed.files;
        let settings_paths = input.options.charts.iter().flat_map(|(chart, values)| values.files.iter().chain([chart]));
        let mut named = input.paths().iter().chain(typed_values).chain(settings_paths);
        if let Some(revision) = &self.revision
            && named.any(|path| checkout.find(path).is_none())
        {
            checkout.former_names = revision.list_former_names();
        }
        for (paths, effect) in
            [(input.paths(), "its servers count as created"), (typed_values.as_slice(), "both states get these values")]
        {
            for path in paths.iter().filter(|path| path.exists() && checkout.find(path).is_none()) {
                let message = format!("it is not in {}, so {effect}", self.name);
                print_diagnostics(&[Diagnostic::of_file(&path.display().to_string(), message)]);
            }
        }
        Some(checkout)
    }

    /// Returns the present policies, with the paths of ignored rules and purposes mapped into the earlier checkout.
    fn adapt_policies(&self, present: &Present, project: &Project, input: &Input) -> Policies {
        let mut ignored = present.check.policies.ignored.to_vec();
        let mut purposes = present.settings.file.purposes.clone();
        if let Some(checkout) = &self.checkout {
            let ignored_paths = ignored.iter_mut().flat_map(|ignored| &mut ignored.paths);
            for path in ignored_paths.chain(purposes.iter_mut().flat_map(|declaration| &mut declaration.paths)) {
                *path = checkout.redirect(path);
            }
        }
        let mut policies = present.check.policies.clone();
        policies.ignored = ignored.into();
        let (policies, _mistakes) = complete_policies(policies, project.sets(), &purposes, &input.options.boundary);
        policies
    }
}

/// Returns true if the change edits or removes a plimsoll.toml, which may declare the purpose of any server.
fn changes_settings(input: &Input, checkout: &BaseCheckout) -> bool {
    let starts: Vec<PathBuf> =
        input.paths().iter().map(PathBuf::as_path).chain([Path::new(".")]).flat_map(fs::canonicalize).collect();
    let mut files = starts.iter().flat_map(|start| start.ancestors()).map(|folder| folder.join(FILE));
    files.any(|file| checkout.find(&file).is_some_and(|old| old != file) && input.options.is_changed(&file))
}

/// Rewrites the source locations of removed workloads, from the temporary checkout to the paths in the working tree.
fn name_removed_files(report: &mut RunReport, checkout: &BaseCheckout) {
    for reported in &mut report.workloads {
        let finding_spots = reported.findings.iter_mut().filter_map(|finding| finding.spot.as_mut());
        for location in finding_spots.chain(&mut reported.spot) {
            if let Some(name) = checkout.name_in_working_tree(Path::new(&*location.file)) {
                location.file = name.display().to_string().into();
            }
        }
    }
}
