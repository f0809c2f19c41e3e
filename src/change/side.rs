//! One state of the files, read and rendered.

use std::path::Path;

use crate::manifests::{
    BaseCheckout, ManifestSet, ManifestWorkload, MessageLevel, Owner, Owners, Project, name_from_here,
};
use crate::policy::Policies;
use crate::yaml::Diagnostic;

pub(crate) struct Side<'a> {
    pub(super) project: &'a Project,
    pub(super) policies: &'a Policies,
    /// The same with the purposes of its own plimsoll.toml, where the run takes that file from elsewhere.
    pub(super) own_policies: &'a Policies,
    pub(super) owners: Owners<'a>,
    pub(super) workloads: Vec<ManifestWorkload<'a>>,
    /// The inputs that may hold a Redis, and were not read or rendered.
    pub(super) unjudged: Vec<Diagnostic>,
    /// The copy that it was read from. Its files are named as those of the working tree.
    checkout: Option<&'a BaseCheckout>,
}

impl<'a> Side<'a> {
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
            owners: Owners::read(project),
            workloads,
            unjudged: Vec::new(),
            checkout,
        };
        for gap in project.list_gaps() {
            // The settings can't name a file of another checkout.
            side.add_unjudged(if checkout.is_some() { gap.diagnostic } else { gap.advise() });
        }
        side
    }

    /// Adds the releases that only this side fails to render, and that mention Redis. One of them may have run a server.
    pub(super) fn add_failed_releases(&mut self, other: &Side) {
        let (own, others) = (&self.project.unjudged, &other.project.unjudged);
        for (title, input) in own.list_doubtful_releases() {
            if own.count_releases(title) > others.count_releases(title) {
                self.add_unjudged(input.clone());
            }
        }
    }

    fn add_unjudged(&mut self, mut input: Diagnostic) {
        input.file = input.file.map(|file| self.name_file(&file).into());
        if let Some(checkout) = self.checkout.filter(|checkout| checkout.is_temporary) {
            input.message = checkout.rename_paths_in(&input.message);
            input.help = input.help.map(|help| match checkout.rename_paths_in(&help) {
                renamed if renamed == help => help,
                renamed => format!("check that revision out, and {renamed}"),
            });
        }
        self.unjudged.push(input);
    }

    pub(crate) fn with_own_policies(self, own_policies: &'a Policies) -> Self {
        Self { own_policies, ..self }
    }

    /// Names the file that stands for a workload's environment: its overlay, release or chart, or else its own.
    pub(super) fn file_of(&self, workload: &ManifestWorkload) -> String {
        self.name_file(workload.anchor_file())
    }

    /// Names the folder of an object that deploys others. It tells the namesakes of several clusters apart.
    pub(super) fn folder_of(&self, owner: Owner) -> String {
        Path::new(&self.name_file(&owner.document.file)).with_file_name("").display().to_string()
    }

    pub(super) fn name_file(&self, file: &str) -> String {
        let file = Path::new(file);
        let named = self.checkout.and_then(|checkout| checkout.name_in_working_tree(file));
        named.unwrap_or_else(|| name_from_here(file)).display().to_string()
    }

    /// Finds the rendering of a file, or else returns the plain manifests.
    pub(super) fn find_set(&self, file: &str) -> &'a ManifestSet {
        let mut renderings = self.project.renderings.iter();
        renderings
            .find(|set| set.anchor_file().is_some_and(|anchor| self.name_file(anchor) == file))
            .unwrap_or(&self.project.plain)
    }

    /// Returns true if a workload that only the other side shows, in `file`, may be in an input that this one could not read.
    pub(super) fn may_hide(&self, file: &str, other: &Side) -> bool {
        let is_only_here = |input: &Diagnostic| other.unjudged.iter().all(|shared| shared.file != input.file);
        let notes = self.project.unjudged.list_messages(&[MessageLevel::Note, MessageLevel::Skipped]);
        let mut unlikely = notes.iter().filter_map(|input| input.file.as_deref());
        self.unjudged.iter().any(|input| input.file.as_deref() == Some(file) || is_only_here(input))
            || unlikely.any(|unrendered| self.name_file(unrendered) == file)
    }
}

/// Says so if a release changes its chart, and another version stood in for that on one side.
pub(super) fn find_stand_in(old: &ManifestWorkload, new: &ManifestWorkload) -> Option<Diagnostic> {
    if old.assuming() == new.assuming() {
        return None;
    }
    let assuming = [new, old].into_iter().find(|workload| workload.has_stand_in())?.assuming()?;
    Some(describe_stand_in(new, &assuming))
}

/// Does the same for a workload that seems to be created. The real old chart may have run a server that is now lost.
pub(super) fn find_stand_in_before(created: &ManifestWorkload, old: &Side, new: &Side) -> Option<Diagnostic> {
    let file = new.file_of(created);
    let kept = [created.set(), new.find_set(&file)].map(|set| created.list_stand_ins_in(set)).concat();
    let assumption = created.list_stand_ins_in(old.find_set(&file)).into_iter().find(|one| !kept.contains(one))?;
    Some(describe_stand_in(created, &format!("assuming {assumption}")))
}

fn describe_stand_in(new: &ManifestWorkload, assuming: &str) -> Diagnostic {
    let message = format!("its chart changes, but one side is rendered {assuming}");
    Diagnostic::of_file(new.anchor_file(), message).with_help("pass --allow-download, or both versions with --charts")
}
