//! Finds the objects that may be changed by Kustomize options of Flux or Argo CD which Plimsoll could not apply to a
//! folder, for example because Kustomize is missing or the options are in an ApplicationSet.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use regex::Regex;

use super::fields::list_field_paths_of_argo_sources;
use crate::kubernetes::{Lookup, ObjectRef};
use crate::manifests::boundary::PathBoundary;
use crate::manifests::document::ManifestDocument;
use crate::manifests::excludes::Excludes;
use crate::manifests::files::parent_folder;
use crate::manifests::render::kustomize::kustomize_options::{ARGO_OPTIONS, FLUX_OPTIONS, list_nonempty_option_names};
use crate::manifests::render::sources::find::find_manifests_overlays_and_charts;
use crate::manifests::render::sources::paths::ReadablePath;
use crate::manifests::render::trace::layer::YamlLayer;
use crate::manifests::set::{DocumentId, ManifestSet};
use crate::manifests::workload::ManifestWorkload;
use crate::policy::{Policies, labels_of};
use crate::workload::is_template_placeholder;
use crate::yaml::Diagnostic;

/// The fields that contain Kustomize patches. The last two exist only in Flux's API before `v1`.
const PATCH_FIELDS: [&str; 3] = ["patches", "patchesJson6902", "patchesStrategicMerge"];

/// The Flux and Argo CD objects whose Kustomize options were applied, each with the canonical folder that it deploys.
type AppliedDeployers = BTreeSet<(ObjectRef, PathBuf)>;

/// The Kustomize options of all Flux Kustomizations and Argo CD Applications that Plimsoll could not apply.
#[derive(Default)]
pub(crate) struct UnappliedKustomizeOptions(Vec<FolderWithUnappliedOptions>);

struct FolderWithUnappliedOptions {
    /// The Flux Kustomization or Argo CD Application that deploys the folder.
    owner: ManifestDocument,
    /// The canonical paths of the deployed folder, its Kustomize components, and the Kustomize bases that they use.
    paths: BTreeSet<PathBuf>,
    targets: Vec<PatchTarget>,
    /// The names of the unapplied Kustomize options other than patches and components. They change no value that a fix
    /// depends on.
    other_options: Vec<String>,
}

/// The selector of a Kustomize patch. An empty field matches every object.
#[derive(Default)]
struct PatchTarget {
    kind: String,
    name: String,
    labels: String,
}

impl UnappliedKustomizeOptions {
    pub(crate) fn from_manifest_sets<'a>(
        sets: impl Iterator<Item = &'a ManifestSet>,
        applied_deployers: &AppliedDeployers,
        boundary: &PathBoundary,
    ) -> Self {
        let mut folders = Vec::new();
        for set in sets {
            for kind in ["Kustomization", "Application", "ApplicationSet"] {
                folders.extend(set.documents_of_kind(kind).flat_map(|document| {
                    read_folders_with_unapplied_kustomize_options(document, applied_deployers, boundary)
                }));
            }
        }
        Self(folders)
    }

    /// Returns the workloads and Services in `set` that an unapplied patch may change.
    pub(crate) fn find_possibly_patched_workloads_and_services(
        &self,
        set: &ManifestSet,
        policies: &Policies,
    ) -> BTreeSet<DocumentId> {
        let mut changed = BTreeSet::new();
        if self.0.is_empty() {
            return changed;
        }
        for workload in set.redis_workloads_with_image_aliases(Some(policies)) {
            if self.0.iter().any(|folder| folder.may_patch_workload_or_its_config_map_or_service(set, &workload)) {
                changed.extend(set.find_document_id_for_workload(&workload, workload.name()));
            }
        }
        for id in set.ids_of_kind("Service") {
            let Some(service) = set.document(id) else { continue };
            if self.0.iter().any(|folder| {
                folder.has_patch_that_may_select_object(set, &service.name, Some(id))
                    && folder.deploys_document(set, id)
            }) {
                changed.insert(id);
            }
        }
        changed
    }

    /// Returns a note for each Kustomization or Application that may patch a Redis workload.
    pub(crate) fn report_deployers_that_may_change_redis<'a>(
        &self,
        sets: impl Iterator<Item = &'a ManifestSet>,
    ) -> Vec<Diagnostic> {
        if self.0.is_empty() {
            return Vec::new();
        }
        let mut changed: BTreeMap<usize, Vec<String>> = BTreeMap::new();
        for set in sets {
            for workload in set.redis_workloads().iter().filter(|workload| workload.is_plain_or_first_component()) {
                for (index, folder) in self.0.iter().enumerate() {
                    let is_deployed = || {
                        set.find_document_id_for_workload(workload, workload.name())
                            .is_some_and(|id| folder.deploys_document(set, id))
                    };
                    if folder.may_patch_workload_or_its_config_map_or_service(set, workload)
                        || !folder.other_options.is_empty() && is_deployed()
                    {
                        changed.entry(index).or_default().push(workload.name().to_string());
                    }
                }
            }
        }
        let mut notes = Vec::new();
        for (index, names) in changed {
            let (Some(folder), Some((first, others))) = (self.0.get(index), names.split_first()) else { continue };
            let more = if others.is_empty() { String::new() } else { format!(" (and {} more)", others.len()) };
            let owner = &folder.owner.name;
            let patches = (!folder.targets.is_empty()).then(|| "patches or components".to_owned());
            let others =
                (!folder.other_options.is_empty()).then(|| format!("options ({})", folder.other_options.join(", ")));
            let unapplied = patches.into_iter().chain(others).collect::<Vec<_>>().join(" and ");
            let message = format!("{owner}: its {unapplied} may change {first}{more}, and are not applied");
            notes.push(
                folder
                    .owner
                    .make_diagnostic_at_start(message)
                    .with_help("pipe the patched manifests to `plimsoll check -`"),
            );
        }
        notes
    }
}

/// Reads the folders that a Flux or Argo CD object patches. The list is empty for an object of another API group.
fn read_folders_with_unapplied_kustomize_options(
    document: &ManifestDocument,
    applied_deployers: &AppliedDeployers,
    boundary: &PathBoundary,
) -> Vec<FolderWithUnappliedOptions> {
    let object = YamlLayer::new(document.load_object().clone(), None);
    let mut folders = Vec::new();
    match document.name.group() {
        "kustomize.toolkit.fluxcd.io" => {
            let spec = object.subtree_at_path("spec");
            folders.extend(spec.and_then(|spec| {
                FolderWithUnappliedOptions::read_if_options_were_not_applied(
                    document,
                    &spec.scalar_text_at("path"),
                    &spec,
                    applied_deployers,
                    boundary,
                )
            }));
        }
        "argoproj.io" => {
            let application = object.subtree_at_path("spec/template").unwrap_or(object);
            for source in list_field_paths_of_argo_sources(&application.value)
                .iter()
                .filter_map(|path| application.subtree_at_path(path))
            {
                let Some(fields) = source.subtree_at_path("kustomize") else { continue };
                folders.extend(FolderWithUnappliedOptions::read_if_options_were_not_applied(
                    document,
                    &source.scalar_text_at("path"),
                    &fields,
                    applied_deployers,
                    boundary,
                ));
            }
        }
        _ => {}
    }
    folders
}

impl FolderWithUnappliedOptions {
    /// Reads the Kustomize `options` with which a Flux or Argo CD object deploys the folder `path`. Returns `None` if
    /// there is no option that Plimsoll left unapplied, or if `path` is not in this repository.
    fn read_if_options_were_not_applied(
        owner: &ManifestDocument,
        path: &str,
        options: &YamlLayer,
        applied_deployers: &AppliedDeployers,
        boundary: &PathBoundary,
    ) -> Option<Self> {
        let components = options.list_items_at("components");
        let mut targets: Vec<PatchTarget> = components.iter().map(|_| PatchTarget::default()).collect();
        for patch in PATCH_FIELDS.iter().flat_map(|field| options.list_items_at(field)) {
            targets.extend(PatchTarget::list_for_patch(&patch));
        }
        let is_option = |key: &&str| FLUX_OPTIONS.contains(key) || ARGO_OPTIONS.contains(key);
        let others = list_nonempty_option_names(&options.value)
            .filter(|key| *key != "components" && !PATCH_FIELDS.contains(key));
        let others: Vec<String> = others.filter(is_option).map(str::to_owned).collect();
        if targets.is_empty() && others.is_empty() {
            return None;
        }
        // A placeholder in the path may stand for any folder below the literal prefix of the path.
        let known = match path.split_once(['$', '{']) {
            Some((start, _)) => start.rsplit_once('/').map_or("", |(above, _)| above),
            None => path,
        };
        let folder = ReadablePath::new(&parent_folder(Path::new(&*owner.file)), boundary)?
            .resolve_from_repository_root(known)?;
        // Every repository has a root folder, so a path to the root may refer to another repository.
        let is_top = known.trim_matches(['.', '/']).is_empty();
        if applied_deployers.contains(&(owner.name.clone(), folder.canonical.clone())) || is_top && targets.is_empty() {
            return None;
        }
        let components = components.iter().filter_map(|component| folder.join_existing(component.value.as_str()?));
        let mut paths: Vec<PathBuf> = components.map(|component| component.canonical).collect();
        paths.push(folder.canonical);
        let bases =
            find_manifests_overlays_and_charts(&paths, &Excludes::default(), boundary).list_overlay_resource_files();
        paths.extend(bases.iter().filter_map(|file| fs::canonicalize(file).ok()));
        Some(Self { owner: owner.clone(), paths: paths.into_iter().collect(), targets, other_options: others })
    }

    /// Returns true if a patch may select the workload, a ConfigMap that it reads, or its governing Service.
    fn may_patch_workload_or_its_config_map_or_service(&self, set: &ManifestSet, workload: &ManifestWorkload) -> bool {
        let mut names = vec![workload.name()];
        for reference in &workload.workload.references {
            match reference {
                Lookup::Object(name) if name.kind == "ConfigMap" => names.push(name),
                _ => {}
            }
        }
        let service = workload.workload.governing.as_ref().and_then(|governing| governing.service.value());
        names.extend(service.map(|service| &service.object));
        set.find_document_id_for_workload(workload, workload.name()).is_some_and(|id| self.deploys_document(set, id))
            && names.into_iter().any(|name| {
                self.has_patch_that_may_select_object(set, name, set.find_document_id_for_workload(workload, name))
            })
    }

    /// Returns true if the object `id`, or the Kustomize base that it was rendered from, is deployed from this folder.
    fn deploys_document(&self, set: &ManifestSet, id: DocumentId) -> bool {
        let Some(document) = set.document(id) else { return false };
        let file = match set.origin() {
            Some(_) => set.find_file_and_name_of_base_resource(&document.name).map(|(file, _)| file),
            None => Some(document.file.clone()),
        };
        let real = file.and_then(|file| fs::canonicalize(&*file).ok());
        real.is_some_and(|real| real.ancestors().any(|path| self.paths.contains(path)))
    }

    /// Returns true if one of the folder's patches may select the object. Kustomize matches a name both before and
    /// after an overlay adds its prefix, and matches a generated ConfigMap's name without the hash suffix.
    fn has_patch_that_may_select_object(&self, set: &ManifestSet, name: &ObjectRef, id: Option<DocumentId>) -> bool {
        let mut names = vec![name.name.as_str()];
        match set.find_file_and_name_of_base_resource(name) {
            Some((_, base)) => names.push(&base.name),
            None if set.origin().is_some() => names.extend(name.name.rsplit_once('-').map(|(start, _)| start)),
            None => {}
        }
        let labels = id.and_then(|id| set.document(id)).map(|document| labels_of(document.load_object()));
        self.targets.iter().any(|target| {
            may_match_target_pattern(&target.kind, &name.kind)
                && names.iter().any(|name| may_match_target_pattern(&target.name, name))
                && labels.as_ref().is_none_or(|labels| may_match_label_selector(&target.labels, labels))
        })
    }
}

impl PatchTarget {
    /// Lists the selectors of a Kustomize patch. A patch without `target` selects the objects that its own content
    /// names.
    fn list_for_patch(patch: &YamlLayer) -> Vec<Self> {
        if let Some(target) = patch.subtree_at_path("target") {
            let [kind, name, labels] = ["kind", "name", "labelSelector"].map(|key| target.scalar_text_at(key));
            return vec![Self { kind, name, labels }];
        }
        let mut objects = patch.subtree_at_path("patch").map(|text| text.parse_embedded_yaml()).unwrap_or_default();
        if objects.is_empty() {
            objects.push(patch.clone());
        }
        let mut targets = Vec::new();
        for object in objects {
            targets.push(Self {
                kind: object.scalar_text_at("kind"),
                name: object.scalar_text_at("metadata/name"),
                labels: String::new(),
            });
        }
        targets
    }
}

/// Returns true if the kind or name `pattern` of a patch target may match `text`. Kustomize treats the pattern as a
/// regular expression that must match the whole text.
pub(crate) fn may_match_target_pattern(pattern: &str, text: &str) -> bool {
    if is_literal_target_pattern(pattern) && !text.contains('$') {
        return pattern.is_empty() || pattern == text;
    }
    is_template_placeholder(pattern.trim_end_matches('$'))
        || is_template_placeholder(text)
        || Regex::new(&format!("^(?:{pattern})$")).ok().is_none_or(|regex| regex.is_match(text))
}

pub(crate) fn is_literal_target_pattern(pattern: &str) -> bool {
    pattern.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-')
}

/// Returns true if a Kustomize patch's label `selector` may match `labels`; false only if a `key=value` of the selector
/// is certainly not among them.
pub(crate) fn may_match_label_selector(selector: &str, labels: &BTreeMap<String, String>) -> bool {
    let mut required = selector.split(',').filter(|term| !term.contains("!=")).filter_map(|term| term.split_once('='));
    is_template_placeholder(selector)
        || required.all(|(key, wanted)| {
            let wanted = wanted.trim_start_matches('=').trim();
            labels.get(key.trim()).is_some_and(|value| value == wanted || is_template_placeholder(value))
        })
}
