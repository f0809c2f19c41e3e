//! Decides which kustomizations are built, and with which options of Flux or Argo CD.
//!
//! The output of a build may contain further Flux Kustomizations or Argo CD Applications ("deployers"), or a ConfigMap
//! with their variables. Such overlays are built first, and the selection is repeated until no build remains. If a
//! deployer's options can't be applied, its folder is read without them.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use serde_json::Value;

use super::built::{BuiltOverlay, ProjectOverlays, report_failed_deployer_build};
use super::kustomization::InputRole;
use super::missing_parts::PartialBuildPlan;
use super::overlay::KustomizeOverlay;
use crate::kubernetes::ObjectRef;
use crate::manifests::boundary::PathBoundary;
use crate::manifests::files::KUSTOMIZATIONS;
use crate::manifests::parallel::map_in_parallel_batches;
use crate::manifests::read_bounded::read_file_unless_too_large;
use crate::manifests::read_result::{Manifests, ObjectRetention};
use crate::manifests::render::caveats::RenderCaveats;
use crate::manifests::render::gitops::deployer::{
    FolderDeployer, may_contain_flux_kustomization_or_application, read_folder_deployers,
};
use crate::manifests::render::gitops::destinations::{Destinations, find_common_namespace};
use crate::manifests::render::gitops::variables::FluxVariables;
use crate::manifests::render::obstacle::RenderError;
use crate::manifests::render::reach::files::ChangedFiles;
use crate::manifests::render::sources::find::{list_overlay_resource_files, remove_by_canonical_path};
use crate::manifests::render::sources::paths::ReadablePath;
use crate::manifests::render::sources::signs::RedisLikelihood;
use crate::manifests::render::tools::command::RenderTools;
use crate::manifests::render::trace::layer::YamlLayer;
use crate::manifests::set::ManifestSet;
use crate::yaml::{Diagnostic, decode_file};

/// The maximum number of build rounds, which limits how deeply Flux or Argo CD objects that deploy each other are
/// followed.
const MAX_ROUNDS: usize = 12;
/// The fields of a kustomization that may change the options of a Flux Kustomization or Argo CD Application among its
/// resources.
const CHANGING_FIELDS: [&str; 4] = ["patches", "components", "replacements", "transformers"];

/// The manifest files and Kustomize overlays that the file search found, with the errors of that search.
pub(crate) struct DiscoveredInputs {
    pub(crate) files: Vec<PathBuf>,
    pub(crate) errors: Vec<Diagnostic>,
    pub(crate) outermost: Vec<KustomizeOverlay>,
    pub(crate) inner: Vec<KustomizeOverlay>,
}

pub(crate) struct OverlayBuilder<'a> {
    pub(crate) tools: &'a RenderTools,
    pub(crate) namespace: Option<&'a str>,
    pub(crate) boundary: &'a PathBoundary,
    pub(crate) changed: Option<&'a ChangedFiles>,
    pub(crate) wants_releases: bool,
    /// True if rendering is turned off, so that neither Kustomize nor Helm may be started.
    pub(crate) is_rendering_disabled: bool,
}

/// An overlay that may be built.
struct BuildCandidate {
    overlay: Arc<KustomizeOverlay>,
    redis_evidence: RedisLikelihood,
    /// True if the build may output Flux Kustomizations or Argo CD Applications that differ from their source files.
    changes_deployers: bool,
    /// The names of the generated ConfigMaps that other kustomizations can refer to, because they have no hash suffix.
    generated_config_maps: Vec<String>,
    result: Option<Result<ManifestSet, RenderError>>,
}

/// Identifies a build by its folder and, if Flux or Argo CD deploys the folder, by the deploying object, its options
/// and its variables.
type OverlayBuildKey = (PathBuf, Option<(ObjectRef, String, Option<FluxVariables>)>);

struct OverlayBuildSelection {
    discovered_overlays: Vec<Arc<KustomizeOverlay>>,
    files: Vec<PathBuf>,
    /// The overlays that may be built. An entry is `None` if its Flux or Argo CD object needs no build of its own.
    candidates: BTreeMap<OverlayBuildKey, Option<BuildCandidate>>,
    outermost: Vec<OverlayBuildKey>,
    chosen: Vec<OverlayBuildKey>,
    /// The names of the ConfigMaps and Secrets from which Flux Kustomizations take `postBuild` variables.
    variable_source_names: BTreeSet<String>,
    /// The Secrets among the plain manifests, whose keys show which Flux variables exist; `None` until a Flux
    /// Kustomization refers to a Secret.
    secrets: Option<ManifestSet>,
}

impl OverlayBuilder<'_> {
    /// Builds the overlays that may matter for Redis. Returns the plain manifests, the result of each build, and a
    /// record of all overlays.
    pub(crate) fn build_overlays_and_read_plain_manifests(
        &self,
        inputs: DiscoveredInputs,
    ) -> (ManifestSet, Vec<BuiltOverlay>, ProjectOverlays) {
        let DiscoveredInputs { mut files, errors, outermost, inner } = inputs;
        let outermost: Vec<Arc<KustomizeOverlay>> = outermost.into_iter().map(Arc::new).collect();
        let units = map_in_parallel_batches(&outermost, 1, |overlay| {
            BuildCandidate::new(Arc::clone(overlay), self.wants_releases)
        });
        // Overlays without Redis need no build, but their resources may include a Namespace or HelmRepository that
        // other objects need.
        files.extend(list_overlay_resource_files(
            units.iter().filter(|unit| unit.redis_evidence == RedisLikelihood::Absent).map(|unit| &*unit.overlay),
        ));
        let mut plain = ManifestSet::read_found_files(&files, errors.clone(), self.namespace, &|_| None);
        let keys: Vec<OverlayBuildKey> =
            outermost.iter().map(|overlay| (overlay.folder.canonical.clone(), None)).collect();
        let mut selection = OverlayBuildSelection {
            discovered_overlays: outermost.into_iter().chain(inner.into_iter().map(Arc::new)).collect(),
            files,
            candidates: keys.iter().cloned().zip(units.into_iter().map(Some)).collect(),
            outermost: keys,
            chosen: Vec::new(),
            variable_source_names: BTreeSet::new(),
            secrets: None,
        };
        for round in (0..MAX_ROUNDS).rev().filter(|_| !self.is_rendering_disabled) {
            let before = selection.chosen.clone();
            selection.select_overlays_to_build(&plain, self);
            if !self.build_next_batch_if_any(&mut selection, round == 0) && selection.chosen == before {
                break;
            }
        }
        let covered = selection.list_files_replaced_by_builds();
        let built = selection.chosen.iter().filter_map(|key| selection.find_candidate(key)?.built_manifests());
        let destinations = Destinations::read(&built.chain([&plain]).collect::<Vec<_>>(), self.boundary);
        // An object without a namespace gets that of the Application which deploys it.
        let takes_destinations = self.namespace.is_none() && !destinations.is_empty();
        if !covered.is_empty() || (takes_destinations && plain.has_workload_without_namespace()) {
            remove_by_canonical_path(&mut selection.files, &covered);
            plain = ManifestSet::read_found_files(&selection.files, errors, self.namespace, &|file| {
                let found = if takes_destinations { destinations.list_for_file(file) } else { Vec::new() };
                find_common_namespace(&found).map(str::to_owned)
            });
        }
        if takes_destinations {
            self.rebuild_in_destination_namespaces(&mut selection, &destinations);
        }
        let (built, overlays) = selection.into_build_results();
        (plain, built, ProjectOverlays { namespace: self.namespace.map(str::to_owned), destinations, ..overlays })
    }

    /// An Application may itself come out of a build, so its namespace is known only after all builds.
    fn rebuild_in_destination_namespaces(&self, selection: &mut OverlayBuildSelection, destinations: &Destinations) {
        let own_builds = selection.chosen.iter().filter(|key| selection.find_candidate(key).is_some());
        let with_own_build: Vec<ObjectRef> =
            own_builds.filter_map(|(_, deployer)| Some(deployer.as_ref()?.0.clone())).collect();
        for key in &selection.chosen {
            let Some(Some(candidate)) = selection.candidates.get_mut(key) else { continue };
            let mut found = destinations.list_for_folder(&candidate.overlay.folder.canonical);
            found.retain(|destination| match &candidate.overlay.deployer {
                Some(deployer) => deployer.object_name == destination.deployer,
                None => !with_own_build.contains(&destination.deployer),
            });
            if let Some(namespace) = find_common_namespace(&found)
                && candidate.built_manifests().is_some_and(ManifestSet::has_workload_without_namespace)
            {
                candidate.overlay.destination.get_or_init(|| namespace.to_owned());
                candidate.result = Some(self.build_candidate(candidate));
            }
        }
    }

    /// Builds the overlays that other builds may depend on, or else all remaining overlays. Returns false if there was
    /// none to build.
    fn build_next_batch_if_any(&self, selection: &mut OverlayBuildSelection, is_last_round: bool) -> bool {
        let mut pending: Vec<(&OverlayBuildKey, &BuildCandidate)> =
            selection.chosen.iter().filter_map(|key| Some((key, selection.find_candidate(key)?))).collect();
        pending.retain(|(_, unit)| unit.result.is_none() && selection.needs_build(unit));
        if !is_last_round && pending.iter().any(|(_, unit)| selection.may_other_builds_depend_on(unit)) {
            pending.retain(|(_, unit)| selection.may_other_builds_depend_on(unit));
        }
        let scans = pending.iter().map(|(_, unit)| &unit.overlay.scan).filter(|scan| scan.refusal.is_none());
        self.tools.prefetch_charts(
            scans.flat_map(|scan| &scan.copy.charts).flat_map(|chart| chart.source.list_charts_to_download()),
        );
        let results = map_in_parallel_batches(&pending, 1, |(key, unit)| ((*key).clone(), self.build_candidate(unit)));
        let has_built = !results.is_empty();
        for (key, result) in results {
            if let Some(Some(unit)) = selection.candidates.get_mut(&key) {
                unit.result = Some(result);
            }
        }
        has_built
    }

    fn build_candidate(&self, BuildCandidate { overlay, .. }: &BuildCandidate) -> Result<ManifestSet, RenderError> {
        let built = match self.changed {
            Some(changed) => {
                overlay.substitute_flux_variables(changed.run_kustomize_cached(overlay, self.tools, 1)?)?
            }
            None => overlay.build_and_substitute_variables(self.tools)?,
        };
        let namespace = overlay.destination.get().map(String::as_str).or(self.namespace);
        let mut set = ManifestSet::from_rendered_output(&built.text, overlay.build_rendering_origin(), namespace);
        set.facts.undefined_variables = built.undefined;
        set.facts.has_hidden_variables = built.has_hidden_variables;
        let build_plan = PartialBuildPlan::from_scan(&overlay.scan, self.tools);
        set.is_partial = *overlay.is_partial.get_or_init(|| build_plan.omits_resources_or_charts());
        let plugins = &overlay.scan.secret_plugins;
        let mut notes: Vec<String> =
            plugins.iter().map(|kind| format!("it is built without the Secrets of the plugin {kind}")).collect();
        notes.extend(build_plan.format_omitted_inputs_note());
        RenderCaveats {
            substitute_chart_assumptions: overlay.list_stand_in_chart_assumptions(self.tools),
            assumptions: Vec::new(),
            notes,
        }
        .attach_to_manifest_set(&mut set, "the overlay", &overlay.location);
        Ok(set)
    }
}

impl BuildCandidate {
    fn new(overlay: Arc<KustomizeOverlay>, counts_helm_releases_as_evidence: bool) -> Self {
        let evidence = overlay.estimate_redis_evidence(counts_helm_releases_as_evidence);
        let (mut generated, mut may_change) =
            (Vec::new(), overlay.deployer.is_some() || evidence > RedisLikelihood::Absent);
        for input in overlay.scan.inputs.iter().filter(|input| input.role == InputRole::Kustomization) {
            let text = input.file.read_text().unwrap_or_default();
            may_change |= CHANGING_FIELDS.iter().any(|field| text.contains(field));
            if text.contains("disableNameSuffixHash") {
                let fields = YamlLayer::parse_documents(&text, input.file.display_name());
                let generators = fields.iter().flat_map(|fields| fields.list_items_at("configMapGenerator"));
                generated.extend(generators.map(|generator| generator.scalar_text_at("name")));
            }
        }
        let resources = overlay.scan.inputs.iter().filter(|input| input.role == InputRole::Resource);
        let changes_deployers = may_change
            && resources
                .filter_map(|input| input.file.read_text())
                .any(|text| may_contain_flux_kustomization_or_application(&text));
        Self { overlay, redis_evidence: evidence, changes_deployers, generated_config_maps: generated, result: None }
    }

    fn built_manifests(&self) -> Option<&ManifestSet> {
        self.result.as_ref()?.as_ref().ok()
    }
}

impl OverlayBuildSelection {
    fn find_candidate(&self, key: &OverlayBuildKey) -> Option<&BuildCandidate> {
        self.candidates.get(key)?.as_ref()
    }

    fn may_other_builds_depend_on(&self, candidate: &BuildCandidate) -> bool {
        candidate.changes_deployers
            || candidate.generated_config_maps.iter().any(|name| self.variable_source_names.contains(name))
    }

    fn needs_build(&self, candidate: &BuildCandidate) -> bool {
        candidate.redis_evidence > RedisLikelihood::Absent
            || candidate.result.is_some()
            || self.may_other_builds_depend_on(candidate)
    }

    /// Lists the source files that must not be judged as plain manifests, because the output of a build replaces them.
    fn list_files_replaced_by_builds(&self) -> BTreeSet<PathBuf> {
        let built = self
            .chosen
            .iter()
            .filter_map(|key| self.find_candidate(key))
            .filter(|unit| unit.built_manifests().is_some());
        let covering =
            built.filter(|unit| unit.overlay.deployer.is_some() || unit.redis_evidence == RedisLikelihood::Absent);
        covering.flat_map(|unit| &unit.overlay.scan.inputs).map(|input| input.file.canonical.clone()).collect()
    }

    /// Reads the Flux Kustomizations and Argo CD Applications from the unrendered manifests and from the builds so far.
    fn collect_folder_deployers(
        &mut self,
        plain_manifests: &ManifestSet,
        boundary: &PathBoundary,
    ) -> Vec<FolderDeployer> {
        let built = self.chosen.iter().filter_map(|key| self.candidates.get(key)?.as_ref()?.built_manifests());
        let mut sets: Vec<&ManifestSet> = std::iter::once(plain_manifests).chain(built).collect();
        let mut wants_secrets = false;
        for kustomization in sets.iter().flat_map(|set| set.objects_of_kind("Kustomization")) {
            for reference in kustomization["spec"]["postBuild"]["substituteFrom"].as_array().into_iter().flatten() {
                self.variable_source_names.extend(reference["name"].as_str().map(str::to_owned));
                wants_secrets |= reference["kind"] == "Secret";
            }
        }
        if wants_secrets && self.secrets.is_none() {
            self.secrets = Some(read_only_secret_manifests(&self.files));
        }
        sets.extend(self.secrets.as_ref());
        let covered = self.list_files_replaced_by_builds();
        let mut deployers = Vec::new();
        for set in &sets {
            let read = read_folder_deployers(set, &sets, boundary).into_iter();
            deployers
                .extend(read.filter(|deployer| set.origin().is_some() || !covered.contains(&deployer.file.canonical)));
        }
        deployers
    }

    fn select_overlays_to_build(&mut self, plain_manifests: &ManifestSet, builder: &OverlayBuilder) {
        let deployers = self.collect_folder_deployers(plain_manifests, builder.boundary);
        let (mut chosen, mut replaced) = (Vec::new(), Vec::new());
        for deployer in &deployers {
            let mut same_folder = deployers.iter().filter(|other| other.folder.canonical == deployer.folder.canonical);
            let is_shared = same_folder.clone().count() > 1
                && same_folder.any(|other| {
                    !other.fields_added_to_deployed_kustomization().is_empty() || other.post_build_variables().is_some()
                });
            let key = self.add_candidate_for_deployer(deployer, is_shared, builder);
            let unit = self.find_candidate(&key);
            if unit.is_some_and(|unit| self.needs_build(unit) && !matches!(unit.result, Some(Err(_)))) {
                replaced.push(deployer.folder.canonical.clone());
            } else {
                chosen.extend(self.add_candidate_without_deployer(&deployer.folder.canonical, builder));
            }
            chosen.push(key);
        }
        let deployed = chosen.iter().filter(|(folder, deployer)| deployer.is_some() && replaced.contains(folder));
        let mut included = BTreeSet::new();
        for BuildCandidate { overlay, .. } in deployed.filter_map(|key| self.find_candidate(key)) {
            let own =
                overlay.scan.inputs.iter().filter(|input| input.file.canonical.starts_with(&overlay.folder.canonical));
            included.extend(own.map(|input| &input.file.canonical));
        }
        let is_not_included = |key: &&OverlayBuildKey| {
            self.find_candidate(key).is_some_and(|unit| !included.contains(&unit.overlay.file.canonical))
        };
        chosen.extend(self.outermost.iter().filter(is_not_included).cloned().collect::<Vec<_>>());
        chosen.sort();
        chosen.dedup();
        self.chosen = chosen;
    }

    /// Adds a folder's kustomization as a build candidate without options of Flux or Argo CD; `None` if the file search
    /// found no kustomization there.
    fn add_candidate_without_deployer(&mut self, folder: &Path, builder: &OverlayBuilder) -> Option<OverlayBuildKey> {
        let overlay = self.discovered_overlays.iter().find(|overlay| overlay.folder.canonical == folder)?;
        let key = (folder.to_owned(), None);
        self.candidates
            .entry(key.clone())
            .or_insert_with(|| Some(BuildCandidate::new(Arc::clone(overlay), builder.wants_releases)));
        Some(key)
    }

    fn add_candidate_for_deployer(
        &mut self,
        deployer: &FolderDeployer,
        has_other_deployers_with_options: bool,
        builder: &OverlayBuilder,
    ) -> OverlayBuildKey {
        let options = format!(
            "{} {has_other_deployers_with_options} {}",
            deployer.location.file,
            Value::from(deployer.fields_added_to_deployed_kustomization())
        );
        let key = (
            deployer.folder.canonical.clone(),
            Some((deployer.object_name.clone(), options, deployer.post_build_variables())),
        );
        if !self.candidates.contains_key(&key) {
            let overlay =
                self.read_overlay_if_deployer_changes_it(deployer, has_other_deployers_with_options, builder.boundary);
            self.candidates.insert(
                key.clone(),
                overlay.map(|overlay| BuildCandidate::new(Arc::new(overlay), builder.wants_releases)),
            );
        }
        key
    }

    /// Returns the overlay with the options of `deployer` added; `None` if the options change no object, or the file
    /// search found no manifests in the folder.
    fn read_overlay_if_deployer_changes_it(
        &self,
        deployer: &FolderDeployer,
        is_folder_shared: bool,
        boundary: &PathBoundary,
    ) -> Option<KustomizeOverlay> {
        let folder = &deployer.folder;
        let written = self.discovered_overlays.iter().find(|overlay| overlay.folder.canonical == folder.canonical);
        let has_fields = !deployer.fields_added_to_deployed_kustomization().is_empty();
        // If any Flux or Argo CD object changes a folder of plain manifests, the builds replace those files. Every
        // other object that deploys the folder then needs a build too.
        let is_needed = has_fields || is_folder_shared && written.is_none();
        if !is_needed && deployer.post_build_variables().is_none() {
            return None;
        }
        let overlay = match written {
            Some(written) if is_folder_shared => {
                KustomizeOverlay::for_deployer(deployer, &written.file, deployer.location.clone(), Vec::new())
            }
            Some(written) => {
                KustomizeOverlay::for_deployer(deployer, &written.file, written.file.first_line_location(), Vec::new())
            }
            None if has_kustomization(&folder.canonical) => return None,
            None => {
                let listed = Some(self.list_resources_of_flux_generated_kustomization(folder, boundary))
                    .filter(|listed| !listed.is_empty())?;
                KustomizeOverlay::for_deployer(deployer, &deployer.file, deployer.location.clone(), listed)
            }
        };
        let mut texts = overlay.scan.inputs.iter().filter_map(|input| input.file.read_text());
        (is_needed || texts.any(|text| text.contains("${"))).then_some(overlay)
    }

    /// Lists the resources of the kustomization that Flux generates for a folder without one: the manifest files, and
    /// the subfolders that have their own kustomization.
    fn list_resources_of_flux_generated_kustomization(
        &self,
        folder: &ReadablePath,
        boundary: &PathBoundary,
    ) -> Vec<String> {
        let used = self
            .discovered_overlays
            .iter()
            .flat_map(|overlay| &overlay.scan.inputs)
            .filter(|input| input.role == InputRole::Resource);
        let mut paths: BTreeSet<PathBuf> = used.map(|input| input.file.canonical.clone()).collect();
        paths.extend(self.files.iter().filter_map(|file| fs::canonicalize(file).ok()));
        paths.extend(self.discovered_overlays.iter().map(|overlay| overlay.folder.canonical.clone()));
        let mut listed = Vec::new();
        for path in paths.iter().filter(|path| path.starts_with(&folder.canonical)) {
            let mut above = path.ancestors().skip(1).take_while(|above| *above != folder.canonical);
            if let Some(entry) = ReadablePath::new(path, boundary).filter(|_| !above.any(has_kustomization))
                && (path.is_dir() || is_yaml_manifest_file(&entry))
            {
                listed.push(folder.relative_path_to(&entry));
            }
        }
        listed
    }

    fn into_build_results(mut self) -> (Vec<BuiltOverlay>, ProjectOverlays) {
        let (mut built, mut overlays, mut unapplied) = (Vec::new(), ProjectOverlays::default(), Vec::new());
        for key in std::mem::take(&mut self.chosen) {
            let deployed = key.1.as_ref().map(|(owner, ..)| (owner.clone(), key.0.clone()));
            let Some(BuildCandidate { overlay, redis_evidence: evidence, result, .. }) =
                self.candidates.remove(&key).flatten()
            else {
                overlays.applied_deployers.extend(deployed);
                continue;
            };
            match (result, deployed) {
                (Some(Ok(set)), deployed) => {
                    overlays.applied_deployers.extend(deployed);
                    overlays.rendered.extend(set.origin().map(|origin| (Arc::clone(&overlay), Arc::clone(origin))));
                    built.push(BuiltOverlay { overlay, redis_evidence: evidence, result: Ok(set) });
                }
                (Some(Err(error)), Some(deployed)) => {
                    unapplied.push(deployed);
                    if evidence == RedisLikelihood::Server
                        && let Some(deployer) = &overlay.deployer
                    {
                        overlays.notes.extend(report_failed_deployer_build(deployer, &error));
                    }
                }
                (Some(Err(error)), None) if evidence > RedisLikelihood::Absent => {
                    overlays.failed.push(Arc::clone(&overlay));
                    built.push(BuiltOverlay { overlay, redis_evidence: evidence, result: Err(error) });
                }
                (None, Some(deployed)) => drop(overlays.applied_deployers.insert(deployed)),
                (_, None) => overlays.skipped.push(overlay),
            }
        }
        overlays.applied_deployers.retain(|deployed| !unapplied.contains(deployed));
        (built, overlays)
    }
}

fn read_only_secret_manifests(files: &[PathBuf]) -> ManifestSet {
    let mut files = files.to_vec();
    let may_contain_secret = |bytes: Vec<u8>| decode_file(&bytes).text.contains("Secret");
    files.retain(|file| {
        file.as_os_str() != "-" && file.is_file() && read_file_unless_too_large(file).is_ok_and(may_contain_secret)
    });
    let read = Manifests::read_keeping_only_chosen_objects(&files, |name, _, _| {
        if name.kind == "Secret" { ObjectRetention::WholeObject } else { ObjectRetention::Nothing }
    });
    ManifestSet::from_documents(read.documents)
}

fn has_kustomization(folder: &Path) -> bool {
    KUSTOMIZATIONS.iter().any(|name| folder.join(name).is_file())
}

fn is_yaml_manifest_file(file: &ReadablePath) -> bool {
    let is_yaml = file.canonical.extension().is_some_and(|ending| ending == "yaml" || ending == "yml");
    is_yaml && YamlLayer::read_documents(file).iter().any(|object| !object.scalar_text_at("kind").is_empty())
}
