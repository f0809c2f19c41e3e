//! The project's files, read and rendered, on one side of a comparison: before or after the change.

use std::collections::{HashMap, HashSet};
use std::path::Path;
use std::sync::OnceLock;

use super::project_index::ProjectIndex;
use crate::manifests::{
    BaseCheckout, DeployingObject, DeployingObjects, ManifestSet, ManifestWorkload, MessageLevel, Project,
    make_relative_if_under_working_dir,
};
use crate::policy::Policies;
use crate::yaml::Diagnostic;

pub(crate) struct ProjectState<'a> {
    pub(super) project: &'a Project,
    pub(super) policies: &'a Policies,
    /// `policies` with the purposes from this state's own plimsoll.toml, if the run reads its settings from elsewhere.
    pub(super) own_policies: &'a Policies,
    pub(super) owners: DeployingObjects<'a>,
    pub(super) workloads: Vec<ManifestWorkload<'a>>,
    pub(super) index: ProjectIndex<'a>,
    /// The first rendering of each overlay, release or chart, by its path in the working tree.
    renderings: HashMap<String, &'a ManifestSet>,
    /// The inputs that may contain a Redis, but were not read or rendered.
    pub(super) unjudged: Vec<Diagnostic>,
    /// The files that are unjudged or skipped.
    unread_files: HashSet<String>,
    /// True if an input is unjudged in this state alone.
    has_own_unjudged_input: bool,
    /// For the new state, whether it adds a deployer whose folders are unknown.
    pub(super) adds_unknown_deployer: OnceLock<bool>,
    /// The checkout that this state was read from, if any. Its paths are shown as paths in the working tree.
    checkout: Option<&'a BaseCheckout>,
}

impl<'a> ProjectState<'a> {
    pub(crate) fn new(
        project: &'a Project,
        policies: &'a Policies,
        workloads: Vec<ManifestWorkload<'a>>,
        checkout: Option<&'a BaseCheckout>,
    ) -> Self {
        let mut side = Self {
            project,
            policies,
            own_policies: policies,
            owners: DeployingObjects::from_project(project),
            index: ProjectIndex::new(project, &workloads),
            workloads,
            renderings: HashMap::new(),
            unjudged: Vec::new(),
            unread_files: HashSet::new(),
            has_own_unjudged_input: false,
            adds_unknown_deployer: OnceLock::new(),
            checkout,
        };
        for set in &project.renderings {
            if let Some(file) = set.rendering_source_file() {
                side.renderings.entry(side.display_path_in_working_tree(file)).or_insert(set);
            }
        }
        for note in project.unjudged.list_messages(&[MessageLevel::Note, MessageLevel::Skipped]) {
            side.unread_files.extend(note.file.map(|file| side.display_path_in_working_tree(&file)));
        }
        for gap in project.list_unchecked_inputs_with_suggested_settings() {
            // Advice is omitted for another checkout, because the settings can't refer to a file there.
            side.add_unjudged_input(if checkout.is_some() {
                gap.diagnostic
            } else {
                gap.into_diagnostic_with_advice()
            });
        }
        side
    }

    /// Marks as unjudged the releases that mention Redis and fail to render in this state but not in `other`. Such a
    /// release may have run a server.
    pub(super) fn mark_failed_releases_as_unjudged(&mut self, other: &ProjectState) {
        let (own, others) = (&self.project.unjudged, &other.project.unjudged);
        for (title, input) in own.list_releases_that_only_mention_redis() {
            if own.count_redis_inputs_with_title(title) > others.count_redis_inputs_with_title(title) {
                self.add_unjudged_input(input.clone());
            }
        }
    }

    /// Records whether this state has an unjudged input that `other` lacks.
    pub(super) fn compare_unjudged_inputs(&mut self, other: &ProjectState) {
        let shared: HashSet<_> = other.unjudged.iter().map(|input| &input.file).collect();
        self.has_own_unjudged_input = self.unjudged.iter().any(|input| !shared.contains(&input.file));
    }

    fn add_unjudged_input(&mut self, mut input: Diagnostic) {
        input.file = input.file.map(|file| self.display_path_in_working_tree(&file).into());
        if let Some(checkout) = self.checkout.filter(|checkout| checkout.is_temporary) {
            input.message = checkout.replace_base_paths_with_working_tree_paths(&input.message);
            input.help = input.help.map(|help| match checkout.replace_base_paths_with_working_tree_paths(&help) {
                renamed if renamed == help => help,
                renamed => format!("check that revision out, and {renamed}"),
            });
        }
        self.unread_files.extend(input.file.as_deref().map(str::to_owned));
        self.unjudged.push(input);
    }

    pub(crate) fn with_own_policies(self, own_policies: &'a Policies) -> Self {
        Self { own_policies, ..self }
    }

    /// Returns the path that identifies a workload's environment: its overlay, release or chart, or else its own file.
    pub(super) fn display_environment_file(&self, workload: &ManifestWorkload) -> String {
        self.display_path_in_working_tree(workload.source_file())
    }

    /// Returns the folder of a deployer, such as an Argo CD Application. The folder distinguishes deployers that have
    /// the same name in different clusters.
    pub(super) fn display_deployer_folder(&self, deployer: DeployingObject) -> String {
        Path::new(&self.display_path_in_working_tree(&deployer.document.file)).with_file_name("").display().to_string()
    }

    pub(super) fn display_path_in_working_tree(&self, file: &str) -> String {
        let file = Path::new(file);
        let named = self.checkout.and_then(|checkout| checkout.to_working_tree_path(file));
        named.unwrap_or_else(|| make_relative_if_under_working_dir(file)).display().to_string()
    }

    /// Returns the manifests rendered from `file`, or the plain manifests if `file` has no rendering.
    pub(super) fn find_manifests_for_file(&self, file: &str) -> &'a ManifestSet {
        self.renderings.get(file).copied().unwrap_or(&self.project.plain)
    }

    /// Returns true if a workload that only the other state has, in `file`, may also exist in an input that this state
    /// could not read.
    pub(super) fn may_have_workload_in_unread_input(&self, file: &str) -> bool {
        self.has_own_unjudged_input || self.unread_files.contains(file)
    }
}

/// Returns a diagnostic if a release changes its chart, and one side was rendered with a substitute chart version.
pub(super) fn warn_if_update_used_substitute_chart(
    old: &ManifestWorkload,
    new: &ManifestWorkload,
) -> Option<Diagnostic> {
    if old.format_rendering_assumptions() == new.format_rendering_assumptions() {
        return None;
    }
    let assumption_text = [new, old]
        .into_iter()
        .find(|workload| workload.is_rendered_with_substitute_chart())?
        .format_rendering_assumptions()?;
    Some(make_substitute_chart_diagnostic(new, &assumption_text))
}

/// Returns a diagnostic if a workload seems new, but the old state was rendered with a substitute chart. The real old
/// chart may have run a server that the change now removes.
pub(super) fn warn_if_old_state_used_substitute_chart(
    created: &ManifestWorkload,
    old: &ProjectState,
    new: &ProjectState,
) -> Option<Diagnostic> {
    let file = new.display_environment_file(created);
    let kept = [created.manifest_set(), new.find_manifests_for_file(&file)]
        .map(|set| created.list_substitute_chart_assumptions(set))
        .concat();
    let assumption = created
        .list_substitute_chart_assumptions(old.find_manifests_for_file(&file))
        .into_iter()
        .find(|assumption| !kept.contains(assumption))?;
    Some(make_substitute_chart_diagnostic(created, &format!("assuming {assumption}")))
}

fn make_substitute_chart_diagnostic(new: &ManifestWorkload, assumption_text: &str) -> Diagnostic {
    let message = format!("its chart changes, but one side is rendered {assumption_text}");
    Diagnostic::of_file(new.source_file(), message).with_help("pass --allow-download, or both versions with --charts")
}
