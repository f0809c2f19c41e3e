//! One Kustomize overlay that is being fixed: its planned fixes, and its cached builds with edited files.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

use serde_json::Value;

use super::difference::{FieldDifference, list_field_differences, paths_overlap_ignoring_indices};
use super::drafts::OverlayDrafts;
use super::first_request::{OverlayServer, ServerId, list_redis_containers};
use crate::fix::finding_id::FindingId;
use crate::fix::plan::{AppliedFileFix, PlannedFindingKey, PlannedFixes};
use crate::fix::proof::{Rendering, RenderingVerifier};
use crate::fix::selection::FixSelection;
use crate::kubernetes::{ObjectRef, strip_kustomize_hash_suffix};
use crate::manifests::{
    DocumentId, EditedFileContents, FragmentKind, KustomizeOverlay, ManifestSet, OverlayFragments, Project,
    is_flux_kustomization_or_application,
};
use crate::policy::Policies;

/// The output of a Kustomize build, or the error message if the build failed.
type BuildResult = Result<Arc<Rendering>, String>;

pub(super) struct OverlayToFix {
    /// The overlay's index in `Project::renderings`.
    pub(super) index: usize,
    pub(super) overlay: Arc<KustomizeOverlay>,
    pub(super) pieces: OverlayFragments,
    pub(super) servers: Vec<OverlayServer>,
    /// The objects that the overlay's `helmCharts` generate.
    chart_objects: BTreeSet<ObjectRef>,
    pub(super) fixes: OverlayFixes,
    /// The workloads that are not fixed, each with the reason. The reason is empty for a workload that Flux or Argo CD
    /// may patch.
    pub(super) abandoned_workloads: BTreeMap<DocumentId, String>,
    /// True if its fixes were abandoned because they changed another overlay.
    pub(super) reaches_other_overlays: bool,
    /// The names of all objects that the overlay builds.
    names: Vec<ObjectRef>,
    /// The number of those objects with each kind and name.
    namesakes: BTreeMap<(String, String), usize>,
    pub(super) inputs: BTreeSet<PathBuf>,
    builds: Mutex<BTreeMap<EditedFileContents, BuildResult>>,
}

/// The fixes that are planned for one overlay's build.
pub(super) struct OverlayFixes {
    pub(super) applied: BTreeMap<PlannedFindingKey, AppliedFileFix>,
    /// Sorted by `id`.
    pub(super) changed: Vec<ObjectWithPlannedChanges>,
    pub(super) proof: RenderingVerifier,
    /// The findings that must no longer appear after the files are edited.
    pub(super) resolved_findings: Vec<FindingId>,
    pub(super) skipped_unsafe_count: usize,
    /// The bytes that the fixes add to the memory requests.
    pub(super) added_memory: u64,
}

/// An object before and after its fixes.
pub(super) struct ObjectWithPlannedChanges {
    pub(super) id: DocumentId,
    pub(super) name: ObjectRef,
    pub(super) old: Arc<Value>,
    new: Arc<Value>,
    pub(super) differences: Vec<FieldDifference>,
}

impl OverlayFixes {
    pub(super) fn find_changed(&self, id: DocumentId) -> Option<&ObjectWithPlannedChanges> {
        self.changed.get(self.changed.binary_search_by_key(&id, |changed| changed.id).ok()?)
    }

    /// Applies the fixes to `set` to record their changes, and then restores `set`. `newly_limited` has the servers
    /// that get their first memory limit in any overlay.
    fn plan_in_memory(
        set: &mut ManifestSet,
        (policies, selection): (&Policies, &FixSelection),
        servers: &[OverlayServer],
        newly_limited: &BTreeSet<ServerId>,
    ) -> Self {
        let before = Rendering::from_manifests(set, policies);
        let mut plan = PlannedFixes::default();
        plan.apply_harmless_fixes(set, policies, selection);
        for server in servers {
            // The request changes the Pod template, so it must not be what restarts a server.
            let Some(original) = plan.originals.get(&server.document) else { continue };
            if server.has_other_pod_spec(set, original)
                && let Some(object) = server.copy_limit_to_missing_request(set, newly_limited)
            {
                set.replace_object_and_return_previous(server.document, object);
            }
        }
        plan.annotate_accepted_risks(set, policies, selection);
        plan.record_rollout_effects(set, policies, selection);
        let intended =
            if plan.originals.is_empty() { before.clone() } else { Rendering::from_manifests(set, policies) };
        let mut changed = Vec::new();
        for (id, old) in plan.originals {
            let Some(name) = set.document(id).map(|document| document.name.clone()) else { continue };
            let Some(new) = set.replace_object_and_return_previous(id, Arc::clone(&old)) else { continue };
            changed.push(ObjectWithPlannedChanges {
                id,
                name,
                differences: list_field_differences(&old, &new),
                old,
                new,
            });
        }
        let findings = plan.applied.values().map(|applied| &applied.fixable.finding);
        let gone = findings.map(FindingId::from_finding).filter(|finding| !intended.has_finding(finding)).collect();
        let proof = RenderingVerifier::new(before, intended, plan.applied.values());
        Self {
            applied: plan.applied,
            changed,
            proof,
            resolved_findings: gone,
            skipped_unsafe_count: plan.skipped_unsafe_count,
            added_memory: plan.added_memory,
        }
    }
}

impl ObjectWithPlannedChanges {
    /// Lists the planned changes that `build` still lacks. Differences in other fields, such as a random checksum, are
    /// ignored.
    pub(super) fn list_changes_missing_from_build(&self, build: &Rendering) -> Vec<FieldDifference> {
        let mut missing = list_field_differences(build.find_object(&self.name).unwrap_or(&self.old), &self.new);
        missing.retain(|difference| {
            self.differences.iter().any(|planned| {
                paths_overlap_ignoring_indices(&planned.to_json_pointer(), &difference.to_json_pointer())
            })
        });
        missing
    }
}

impl OverlayToFix {
    /// Plans the fixes of one overlay. The objects in `selection.skipped` are never fixed.
    pub(super) fn new(
        rendering_index: usize,
        overlay: Arc<KustomizeOverlay>,
        set: &mut ManifestSet,
        (policies, selection): (&Policies, &FixSelection),
    ) -> Self {
        let pieces = overlay.read_source_fragments();
        let names: Vec<ObjectRef> = set.list_objects().map(|(name, _)| name.clone()).collect();
        let mut namesakes = BTreeMap::new();
        for name in &names {
            *namesakes.entry((name.kind.clone(), name.name.clone())).or_default() += 1;
        }
        let servers = list_redis_containers(set, &pieces, policies);
        let fixes = OverlayFixes::plan_in_memory(set, (policies, selection), &servers, &BTreeSet::new());
        let given_up = selection.skipped.iter().map(|id| (*id, String::new())).collect();
        let chart_documents = set
            .documents()
            .iter()
            .filter(|document| document.find_number_of_helm_charts_entry_that_rendered().is_some());
        let from_charts = chart_documents.map(|document| document.name.clone()).collect();
        Self {
            index: rendering_index,
            inputs: overlay.list_input_paths().map(Path::to_owned).collect(),
            overlay,
            pieces,
            servers,
            chart_objects: from_charts,
            fixes,
            abandoned_workloads: given_up,
            reaches_other_overlays: false,
            names,
            namesakes,
            builds: Mutex::default(),
        }
    }

    /// Plans the overlay's fixes again, without the abandoned workloads. Returns the previous plan.
    pub(super) fn replan_fixes_and_return_previous(
        &mut self,
        set: &mut ManifestSet,
        (policies, selection): (&Policies, &FixSelection),
        newly_limited: &BTreeSet<ServerId>,
    ) -> OverlayFixes {
        let selection =
            FixSelection { skipped: self.abandoned_workloads.keys().copied().collect(), ..selection.clone() };
        let fixes = OverlayFixes::plan_in_memory(set, (policies, &selection), &self.servers, newly_limited);
        std::mem::replace(&mut self.fixes, fixes)
    }

    /// Lists the servers that get their first memory limit from the planned fixes.
    pub(super) fn list_servers_getting_first_memory_limit(&self) -> impl Iterator<Item = &ServerId> {
        let limited = self.servers.iter().filter(|server| {
            let changed = self.fixes.find_changed(server.document);
            changed
                .is_some_and(|changed| !server.has_memory_limit(&changed.old) && server.has_memory_limit(&changed.new))
        });
        limited.map(|server| &server.id)
    }

    pub(super) fn reads_file(&self, file: &Path) -> bool {
        self.inputs.contains(file)
    }

    /// Abandons the fixes of the workload `failed_object`, or else of the workloads whose fixes change that object, or
    /// else of all workloads. Returns false if there was nothing more to abandon.
    pub(super) fn abandon_workload_fixes(&mut self, failed_object: Option<&ObjectRef>, reason: &str) -> bool {
        let mut owners: BTreeSet<DocumentId> = self.fixes.applied.values().map(|applied| applied.owner).collect();
        let named = self.fixes.changed.iter().find(|changed| Some(&changed.name) == failed_object);
        if let Some(named) = named.filter(|named| owners.contains(&named.id)) {
            owners = BTreeSet::from([named.id]);
        } else {
            let readers = self.fixes.applied.values().filter(|applied| Some(&applied.changed_object) == failed_object);
            let readers: BTreeSet<DocumentId> = readers.map(|applied| applied.owner).collect();
            if !readers.is_empty() {
                owners = readers;
            }
        }
        owners.retain(|owner| !self.abandoned_workloads.contains_key(owner));
        self.abandoned_workloads.extend(owners.iter().map(|owner| (*owner, reason.to_owned())));
        !owners.is_empty()
    }

    pub(super) fn is_object_from_helm_chart(&self, changed: &ObjectWithPlannedChanges) -> bool {
        self.chart_objects.contains(&changed.name)
    }

    /// Returns true if an object from `helmCharts` should be fixed in the chart's values and not by a new patch: either
    /// the user has no patch for it yet, or the patch would have to repeat the chart's output.
    pub(super) fn should_fix_in_helm_values(
        &self,
        changed: &ObjectWithPlannedChanges,
        differences: &[FieldDifference],
    ) -> bool {
        let mut sources = self.pieces.list_patches_and_base_of(&changed.old).into_iter();
        let is_patched =
            sources.any(|piece| matches!(piece.kind, FragmentKind::MergePatch | FragmentKind::JsonPatchOperation));
        self.is_object_from_helm_chart(changed)
            && (!is_patched || differences.iter().any(FieldDifference::needs_patch_repeating_whole_value))
    }

    /// Returns true if a patch would contain a `${X}` that the deployer substitutes. The source may have escaped the
    /// variable, which no build reveals.
    pub(super) fn would_patch_contain_substituted_variable(&self, differences: &[FieldDifference]) -> bool {
        let mut repeated = differences.iter().filter(|difference| difference.needs_patch_repeating_whole_value());
        self.overlay.has_flux_variables() && repeated.any(|difference| difference.new.to_string().contains("${"))
    }

    /// Returns the name that a patch in the outermost kustomization must target to match the `rendered` object.
    pub(super) fn to_patch_target_name(&self, rendered: &ObjectRef, [prefix, suffix]: &[String; 2]) -> ObjectRef {
        let is_generated = rendered.kind == "ConfigMap" && self.pieces.find_base_resource(rendered).is_none();
        let name = strip_kustomize_hash_suffix(&rendered.name).filter(|_| is_generated).unwrap_or(&rendered.name);
        let name = name.strip_prefix(prefix).and_then(|name| name.strip_suffix(suffix)).unwrap_or(name);
        let namesakes = self.namesakes.get(&(rendered.kind.clone(), rendered.name.clone()));
        let namespace = if namesakes.is_some_and(|count| *count > 1) { rendered.namespace.as_str() } else { "" };
        ObjectRef::new(&rendered.api_version, &rendered.kind, namespace, name)
    }

    /// Builds the overlay with the edited files in `drafts` that it reads. Each build is cached.
    pub(super) fn build_with_edited_files(
        &self,
        project: &Project,
        policies: &Policies,
        drafts: &OverlayDrafts,
    ) -> BuildResult {
        let relevant_drafts = drafts.list_for_inputs(&self.inputs);
        if relevant_drafts.is_empty() && !self.overlay.uses_helm_charts() {
            return Ok(Arc::new(self.fixes.proof.before.clone()));
        }
        let mut builds = self.builds.lock().unwrap_or_else(PoisonError::into_inner);
        let build = builds.entry(relevant_drafts).or_insert_with_key(|relevant_drafts| {
            let text = project.build_overlay_with_edited_files(&self.overlay, relevant_drafts.clone())?;
            Ok(Arc::new(Rendering::from_manifests(&self.parse_build_output(project, text), policies)))
        });
        build.clone()
    }

    /// Parses a build's output. Generated ConfigMaps get their former hashed names back, and Flux Kustomizations and
    /// Argo CD Applications their former content.
    fn parse_build_output(&self, project: &Project, mut text: String) -> ManifestSet {
        let mut set = project.overlays.parse_build_output(&self.overlay, &text);
        let names: Vec<&ObjectRef> = set.list_objects().map(|(name, _)| name).collect();
        let renamed = list_renamed_config_maps(&self.names, &names);
        if !renamed.is_empty() {
            for (new, old) in renamed {
                text = text.replace(new, old);
            }
            set = project.overlays.parse_build_output(&self.overlay, &text);
        }
        // An edit of a Kustomization or Application is verified by building the folder that it deploys.
        for id in set.ids_of_kind("Kustomization").chain(set.ids_of_kind("Application")).collect::<Vec<_>>() {
            let name = set
                .document(id)
                .map(|document| &document.name)
                .filter(|name| is_flux_kustomization_or_application(name));
            if let Some(old) = name.and_then(|name| self.fixes.proof.before.find_object(name)) {
                set.replace_object_and_return_previous(id, Arc::new(old.clone()));
            }
        }
        set
    }
}

/// Lists the new and the old name of each generated ConfigMap whose hash has changed.
fn list_renamed_config_maps<'a>(old: &'a [ObjectRef], new: &[&'a ObjectRef]) -> Vec<(&'a str, &'a str)> {
    let (before, after): (BTreeSet<_>, BTreeSet<_>) = (old.iter().collect(), new.iter().copied().collect());
    let stem_of = |name: &'a ObjectRef| strip_kustomize_hash_suffix(&name.name).filter(|_| name.kind == "ConfigMap");
    let mut removed = BTreeMap::new();
    for name in old.iter().filter(|name| !after.contains(name)) {
        if let Some(stem) = stem_of(name) {
            removed.entry(stem).or_insert(name.name.as_str());
        }
    }
    let added = new.iter().filter(|name| !before.contains(*name));
    added.filter_map(|name| Some((name.name.as_str(), *removed.get(stem_of(name)?)?))).collect()
}
