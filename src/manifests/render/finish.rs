//! Turns a finished rendering run into a `Project`, with one list of all inputs that were not judged.

use std::collections::BTreeMap;
use std::path::Path;

use super::gitops::patches::Patches;
use super::gitops::unapplied::{UnappliedDeployer, name_deployers};
use super::helm::rendered_again::HelmReleases;
use super::project::Project;
use super::reach::trail::{Identities, Trail};
use super::run::Run;
use super::unrendered::list_unrendered;
use crate::manifests::set::ManifestSet;
use crate::manifests::unjudged_inputs::{MessageLevel, UnjudgedInput, UnjudgedInputs};
use crate::rules::Ruleset;

impl Run<'_> {
    /// Builds the project from the results of the run. `other_state` describes the other side of a before-and-after
    /// comparison.
    pub(super) fn finish(mut self, other_state: Option<&Identities>) -> Project {
        let options = self.options;
        let patches = Patches::read(self.sets(), &self.overlays.applied, &options.boundary);
        let unjudged = self.take_unjudged(other_state);
        let Self { renderer, plain, overlays, has_sources, inputs, helmfile_releases, .. } = self;
        Project {
            plain,
            renderings: renderer.renderings.into_iter().map(|(set, _)| set).collect(),
            unjudged,
            patches,
            overlays,
            releases: HelmReleases {
                tools: renderer.tools,
                all: renderer.releases,
                vendored: options.vendored.clone(),
            },
            unpaired: Vec::new(),
            boundary: options.boundary.clone(),
            is_narrowed: options.changed.as_ref().is_some_and(|changed| changed.are_named()),
            has_sources,
            inputs,
            helmfile_releases,
            tool_values: BTreeMap::new(),
        }
    }

    fn take_unjudged(&mut self, other_state: Option<&Identities>) -> UnjudgedInputs {
        let options = self.options;
        let is_reached = |trail: &Trail| options.changed.is_none() || trail.is_reached(other_state);
        let (reached, unreached) =
            self.renderer.unrendered.drain(..).partition(|unrendered| is_reached(&unrendered.trail));
        let (mut inputs, mut unchanged) = (list_unrendered(reached), list_unrendered(unreached).all);
        unchanged.extend(self.plain.take_unchanged(|file| options.is_changed(Path::new(file))));
        for (set, trail) in &mut self.renderer.renderings {
            if !is_reached(trail) {
                let has_reached = set.documents().iter().any(|document| document.is_reached);
                unchanged.extend(set.take_unchanged(|_| has_reached));
            }
            inputs.all.extend(set.take_dated_inputs());
        }
        let mut unapplied: Vec<_> =
            self.renderer.unapplied.drain(..).map(|(note, trail)| (is_reached(&trail), note)).collect();
        let sets: Vec<&ManifestSet> = self.sets().skip(1).chain([&self.plain]).collect();
        for UnappliedDeployer { note, document, folders } in name_deployers(&sets, &options.boundary) {
            let is_reached = options.changed.as_ref().is_none_or(|changed| {
                document.is_reached || changed.has(Path::new(&*document.file)) || changed.reach_folders(&folders)
            });
            unapplied.push((is_reached, note));
        }
        unapplied.sort_by_key(|(is_reached, _)| !is_reached);
        for (is_reached, note) in unapplied {
            if inputs.all.iter().all(|input| input.diagnostic != note) {
                inputs.add(UnjudgedInput::unsupported(note, Ruleset::V0_4), is_reached);
            }
        }
        for link in self.links_out.drain(..) {
            let is_reached = link.file.as_deref().is_some_and(|file| options.is_changed(Path::new(file)));
            inputs.add(
                UnjudgedInput { level: MessageLevel::Error, ..UnjudgedInput::unsupported(link, Ruleset::FIRST) },
                is_reached,
            );
        }
        for input in unchanged {
            inputs.add(input, false);
        }
        inputs
    }
}
