//! Turns a finished rendering run into a `Project`, with one list of all inputs that were not judged.

use std::collections::BTreeMap;
use std::path::Path;

use super::gitops::patches::UnappliedKustomizeOptions;
use super::gitops::unapplied::{DeployerWithUnappliedFields, list_redis_deployers_with_unapplied_fields};
use super::helm::rendered_again::HelmReleases;
use super::project::Project;
use super::reach::trail::{ChangeStatus, RenderInputIdentities};
use super::run::RenderRun;
use super::unrendered::convert_to_unjudged_inputs;
use crate::manifests::set::ManifestSet;
use crate::manifests::unjudged_inputs::{MessageLevel, UnjudgedInput, UnjudgedInputs};

impl RenderRun<'_> {
    /// Builds the project from the results of the rendering run. In a before-and-after comparison, `compared_inputs`
    /// identifies the inputs of the project's other version; otherwise it is `None`.
    pub(super) fn into_project(mut self, compared_inputs: Option<&RenderInputIdentities>) -> Project {
        let options = self.options;
        let patches = UnappliedKustomizeOptions::from_manifest_sets(
            self.manifest_sets(),
            &self.overlays.applied_deployers,
            &options.boundary,
        );
        let unjudged = self.take_unjudged_inputs_split_by_change(compared_inputs);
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
            is_limited_to_changed: options
                .changed
                .as_ref()
                .is_some_and(|changed| changed.is_explicit_list_rather_than_diff()),
            has_sources,
            inputs,
            helmfile_releases,
            tool_values: BTreeMap::new(),
        }
    }

    fn take_unjudged_inputs_split_by_change(
        &mut self,
        compared_inputs: Option<&RenderInputIdentities>,
    ) -> UnjudgedInputs {
        let options = self.options;
        let is_reached =
            |trail: &ChangeStatus| options.changed.is_none() || trail.is_affected_by_change(compared_inputs);
        let (reached, unreached) =
            self.renderer.unrendered.drain(..).partition(|unrendered| is_reached(&unrendered.change_status));
        let (mut inputs, mut unchanged) =
            (convert_to_unjudged_inputs(reached), convert_to_unjudged_inputs(unreached).all);
        unchanged
            .extend(self.plain.take_unjudged_unaffected_by_change(|file| {
                options.is_path_changed_or_changes_unknown(Path::new(file))
            }));
        for (set, trail) in &mut self.renderer.renderings {
            if !is_reached(trail) {
                let has_reached = set.documents().iter().any(|document| document.is_affected_by_change);
                unchanged.extend(set.take_unjudged_unaffected_by_change(|_| has_reached));
            }
        }
        let mut unapplied: Vec<_> =
            self.renderer.unapplied_field_notes.drain(..).map(|(note, trail)| (is_reached(&trail), note)).collect();
        let sets: Vec<&ManifestSet> = self.manifest_sets().skip(1).chain([&self.plain]).collect();
        for DeployerWithUnappliedFields { note, document, folders } in
            list_redis_deployers_with_unapplied_fields(&sets, &options.boundary)
        {
            let is_reached = options.changed.as_ref().is_none_or(|changed| {
                document.is_affected_by_change
                    || changed.is_path_changed(Path::new(&*document.file))
                    || changed.has_non_documentation_change_in_folders(&folders)
            });
            unapplied.push((is_reached, note));
        }
        unapplied.sort_by_key(|(is_reached, _)| !is_reached);
        for (is_reached, note) in unapplied {
            if inputs.all.iter().all(|input| input.diagnostic != note) {
                inputs.add(UnjudgedInput::for_redis_in_unsupported_format(note), is_reached);
            }
        }
        for link in self.links_out.drain(..) {
            let is_reached =
                link.file.as_deref().is_some_and(|file| options.is_path_changed_or_changes_unknown(Path::new(file)));
            inputs.add(
                UnjudgedInput { level: MessageLevel::Error, ..UnjudgedInput::for_redis_in_unsupported_format(link) },
                is_reached,
            );
        }
        for input in unchanged {
            inputs.add(input, false);
        }
        inputs
    }
}
