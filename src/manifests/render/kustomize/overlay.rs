//! A Kustomize overlay: a kustomization that is built directly, rather than only included by another kustomization.

use std::io::Write as _;
use std::path::{Component, Path, PathBuf};
use std::sync::{Arc, OnceLock};

use serde_json::{Map, Value};

use super::chart_marks::turn_chart_and_template_tags_into_comments;
use super::kustomization::{EditedFileContents, InputRole, KustomizationScan, KustomizeInput, has_secret_in_file_name};
use super::missing_parts::{PartialBuildPlan, drop_generated_objects_with_missing_keys};
use crate::kubernetes::{ObjectRef, text_at};
use crate::manifests::assumption::RenderAssumption;
use crate::manifests::boundary::PathBoundary;
use crate::manifests::files::parent_folder;
use crate::manifests::render::gitops::deployer::FolderDeployer;
use crate::manifests::render::gitops::variables::SubstitutedRendering;
use crate::manifests::render::helm::chart::LocalChart;
use crate::manifests::render::obstacle::{RenderError, redact_credentials_and_quoted_input};
use crate::manifests::render::sources::bundled::overlay_likely_deploys_redis;
use crate::manifests::render::sources::paths::ReadablePath;
use crate::manifests::render::sources::signs::RedisLikelihood;
use crate::manifests::render::tools::command::{
    KustomizeBuild, NetworkAccess, RenderTools, find_kustomize_program_and_subcommand,
};
use crate::manifests::render::tools::vetted_copy::{RenderInputCopier, create_file_with_parents};
use crate::manifests::render::trace::layer::YamlLayer;
use crate::manifests::render::trace::objects::{SourceObject, SourceObjects};
use crate::manifests::render::trace::origin::RenderingOrigin;
use crate::yaml::Location;

/// A kustomization that can be built, with the files and charts that it refers to.
pub(crate) struct KustomizeOverlay {
    /// The kustomization file, or the file of the Flux Kustomization for which a kustomization is generated.
    pub(in crate::manifests::render) file: ReadablePath,
    pub(in crate::manifests::render) folder: ReadablePath,
    /// The location that is shown in messages about the overlay as a whole.
    pub(in crate::manifests::render) location: Location,
    /// The Flux Kustomization or Argo CD Application whose options are added to the build; `None` for a plain build.
    pub(in crate::manifests::render) deployer: Option<FolderDeployer>,
    /// The resources of the kustomization that Flux generates for a folder; empty if the folder has its own
    /// kustomization.
    generated_resources: Vec<String>,
    pub(in crate::manifests::render) is_component: bool,
    pub(in crate::manifests::render) scan: KustomizationScan,
    /// True if the overlay is built without an unavailable resource or chart. The first build sets this value.
    pub(in crate::manifests::render) is_partial: OnceLock<bool>,
    /// The namespace of the Argo CD Application that deploys the overlay, if its objects need one.
    pub(in crate::manifests::render) destination: OnceLock<String>,
}

impl KustomizeOverlay {
    /// Reads a kustomization file; `None` if the file is missing, or contains another kind of object, such as Flux's
    /// Kustomization.
    pub(in crate::manifests::render) fn from_kustomization_file(file: &Path, boundary: &PathBoundary) -> Option<Self> {
        let (folder, file) = (ReadablePath::new(&parent_folder(file), boundary)?, ReadablePath::new(file, boundary)?);
        let first = YamlLayer::read_documents(&file).into_iter().next();
        let (version, kind) =
            first.map(|first| (first.scalar_text_at("apiVersion"), first.scalar_text_at("kind"))).unwrap_or_default();
        if !version.is_empty() && !kind.is_empty() && !version.starts_with("kustomize.config.k8s.io/") {
            return None;
        }
        let (scan, is_component) =
            (KustomizationScan::from_folder(&folder, Map::new(), EditedFileContents::new()), kind == "Component");
        Some(Self {
            location: file.first_line_location(),
            file,
            folder,
            deployer: None,
            generated_resources: Vec::new(),
            is_component,
            scan,
            is_partial: OnceLock::new(),
            destination: OnceLock::new(),
        })
    }

    /// Reads a folder with the options of the Flux or Argo CD object that deploys it. `generated_resources` is empty if
    /// the folder has a kustomization.
    pub(in crate::manifests::render) fn for_deployer(
        deployer: &FolderDeployer,
        file: &ReadablePath,
        location: Location,
        generated_resources: Vec<String>,
    ) -> Self {
        let scan = scan_with_deployer_options(deployer, &generated_resources, EditedFileContents::new());
        let (file, folder, deployer) = (file.clone(), deployer.folder.clone(), Some(deployer.clone()));
        Self {
            file,
            folder,
            location,
            deployer,
            generated_resources,
            is_component: false,
            scan,
            is_partial: OnceLock::new(),
            destination: OnceLock::new(),
        }
    }

    /// Scans the overlay again as if the edited files in `drafts` were written to disk.
    pub(in crate::manifests::render) fn rescan_with_draft_files(&self, drafts: EditedFileContents) -> Self {
        let deployer =
            self.deployer.as_ref().map(|deployer| deployer.with_patches_and_variables_from_edited_file(&drafts));
        let scan = match &deployer {
            Some(deployer) => scan_with_deployer_options(deployer, &self.generated_resources, drafts),
            None => KustomizationScan::from_folder(&self.folder, Map::new(), drafts),
        };
        let (file, folder, anchor) = (self.file.clone(), self.folder.clone(), self.location.clone());
        Self {
            file,
            folder,
            location: anchor,
            deployer,
            generated_resources: self.generated_resources.clone(),
            is_component: false,
            scan,
            is_partial: OnceLock::new(),
            destination: OnceLock::new(),
        }
    }

    /// Returns the name of the file that identifies the overlay in messages.
    pub(crate) fn display_file_name(&self) -> &str {
        &self.location.file
    }

    pub(crate) fn has_flux_variables(&self) -> bool {
        self.deployer.as_ref().is_some_and(|deployer| deployer.post_build_variables().is_some())
    }

    pub(crate) fn uses_helm_charts(&self) -> bool {
        !self.scan.copy.charts.is_empty()
    }

    /// Lists the files and the folders of charts that the build depends on.
    pub(crate) fn list_input_paths(&self) -> impl Iterator<Item = &Path> {
        let inputs = self.scan.inputs.iter().map(|input| &input.file).chain(&self.scan.charts);
        let deployer =
            self.deployer.iter().flat_map(|deployer| deployer.variable_files.iter().chain([&deployer.file.canonical]));
        inputs.map(|input| &input.canonical).chain(deployer).map(PathBuf::as_path)
    }

    /// Estimates how likely the build is to contain Redis. If `counts_helm_releases_as_evidence` is true, a HelmRelease
    /// or Application among the inputs counts as faint evidence.
    pub(in crate::manifests::render) fn estimate_redis_evidence(
        &self,
        counts_helm_releases_as_evidence: bool,
    ) -> RedisLikelihood {
        let KustomizationScan { inputs, charts, remote, missing, has_unread_inputs: is_blind, refusal, .. } =
            &self.scan;
        if *is_blind {
            return RedisLikelihood::Server;
        }
        let mut evidence = remote
            .iter()
            .chain(missing)
            .map(|name| RedisLikelihood::from_chart_or_image_name(name))
            .max()
            .unwrap_or_default();
        let resources = self
            .scan
            .uncommitted_resources
            .iter()
            .filter(|file| !has_secret_in_file_name(file))
            .filter_map(|file| file.file_name());
        evidence = resources
            .map(|name| RedisLikelihood::from_chart_or_image_name(&name.to_string_lossy()))
            .fold(evidence, RedisLikelihood::max);
        let has_unread =
            !remote.is_empty() || !missing.is_empty() || matches!(refusal, Some(RenderError::OutsideBoundary(_)));
        if has_unread || !charts.is_empty() {
            evidence = evidence.max(RedisLikelihood::Faint);
        }
        for chart in self.scan.copy.charts.iter().filter_map(|chart| chart.source.as_remote()) {
            evidence = evidence.max(RedisLikelihood::from_chart_or_image_name(&chart.name)).max(RedisLikelihood::Faint);
        }
        let variables = self.deployer.as_ref().and_then(FolderDeployer::post_build_variables);
        let options = self
            .deployer
            .as_ref()
            .map(|deployer| Value::from(deployer.fields_added_to_deployed_kustomization()).to_string());
        for text in inputs.iter().filter_map(|input| input.file.read_text()).chain(options) {
            let text = variables
                .as_ref()
                .and_then(|variables| variables.substitute_in_rendering(&text).ok())
                .map_or(text, |filled| filled.text);
            evidence = evidence.max(RedisLikelihood::from_text(&text));
            if counts_helm_releases_as_evidence
                && ["kind: HelmRelease", "kind: Application"].iter().any(|kind| text.contains(kind))
            {
                evidence = evidence.max(RedisLikelihood::Faint);
            }
        }
        evidence = charts
            .iter()
            .map(|folder| LocalChart::from_folder(folder.clone()).cached_redis_likelihood())
            .fold(evidence, RedisLikelihood::max);
        if evidence < RedisLikelihood::Server && overlay_likely_deploys_redis(&self.scan) {
            evidence.raise_to_implied_server()
        } else {
            evidence
        }
    }

    pub(in crate::manifests::render) fn build_and_substitute_variables(
        &self,
        tools: &RenderTools,
    ) -> Result<SubstitutedRendering, RenderError> {
        self.substitute_flux_variables(self.run_kustomize(tools)?)
    }

    /// Substitutes the `postBuild` variables of the overlay's Flux Kustomization in the output of Kustomize.
    pub(in crate::manifests::render) fn substitute_flux_variables(
        &self,
        text: String,
    ) -> Result<SubstitutedRendering, RenderError> {
        match self.deployer.as_ref().and_then(FolderDeployer::post_build_variables) {
            Some(variables) => variables.substitute_in_rendering(&text),
            None => Ok(SubstitutedRendering { text, undefined: Vec::new(), has_hidden_variables: false }),
        }
    }

    pub(in crate::manifests::render) fn run_kustomize(&self, tools: &RenderTools) -> Result<String, RenderError> {
        let KustomizationScan { refusal, copy, has_outside_file, drafts, .. } = &self.scan;
        if let Some(refusal) = refusal {
            // If Kustomize is not installed, that error is reported instead of the missing resource, because it affects
            // every overlay.
            if !self.scan.missing.is_empty() {
                find_kustomize_program_and_subcommand()?;
            }
            return Err(refusal.clone());
        }
        let build_plan = PartialBuildPlan::from_scan(&self.scan, tools);
        let access = match build_plan.find_remote_address_that_build_still_needs() {
            None => NetworkAccess::Offline,
            Some(_) if tools.allows_download => NetworkAccess::Download,
            Some(remote) => return Err(RenderError::NeedsDownload(redact_credentials_and_quoted_input(remote))),
        };
        let root = tools.create_temp_folder()?;
        let mut copier = RenderInputCopier::default();
        copier.edited = Arc::new(drafts.iter().map(|(file, text)| (file.clone(), text.as_str().into())).collect());
        for (number, chart) in copy.charts.iter().enumerate() {
            if !build_plan.omits_chart(number) {
                chart.source.copy_with_dependencies(
                    tools,
                    &mut copier,
                    &map_path_into_temp_copy(root.path(), &chart.path_in_copy),
                )?;
            }
        }
        for (path, file) in &copy.files {
            copier.copy_file(file, &map_path_into_temp_copy(root.path(), path))?;
        }
        for (path, text) in drafts.iter().filter(|(path, _)| !path.exists()) {
            create_file_with_parents(&map_path_into_temp_copy(root.path(), path))?.write_all(text.as_bytes())?;
        }
        // The rewritten kustomizations are written last, so that they overwrite any unchanged copy at the same path.
        for (path, text) in &build_plan.rewritten {
            create_file_with_parents(&map_path_into_temp_copy(root.path(), path))?.write_all(text.as_bytes())?;
        }
        let build = KustomizeBuild {
            folder: &map_path_into_temp_copy(root.path(), &self.folder.canonical),
            access,
            uses_helm: (0..copy.charts.len()).any(|number| !build_plan.omits_chart(number)),
            // Flux also lets a build load files outside its folder. This is safe as long as every input is known.
            may_leave_folder: *has_outside_file && access == NetworkAccess::Offline,
        };
        let text = match (tools.run_kustomize_build(&build), build_plan.error_of_omitted_input_likeliest_to_run_redis())
        {
            (Ok(text), None) => text,
            (Ok(text), Some(_)) if !text.trim().is_empty() => text,
            // The missing input is reported as the cause, because the remaining build is empty or may have failed for
            // lack of it.
            (_, Some(missing)) => return Err(missing),
            (Err(error), None) => return Err(error.replace_temporary_path(root.path(), "")),
        };
        Ok(drop_generated_objects_with_missing_keys(&turn_chart_and_template_tags_into_comments(&text)))
    }

    /// Lists one assumption for each chart that was substituted for a chart in the overlay's `helmCharts`.
    pub(in crate::manifests::render) fn list_stand_in_chart_assumptions(
        &self,
        tools: &RenderTools,
    ) -> Vec<RenderAssumption> {
        let mut assumptions = Vec::new();
        for (number, chart) in self.scan.copy.charts.iter().enumerate() {
            for assumption in chart.source.list_assumptions_about_substitute_charts(tools) {
                assumptions.push(RenderAssumption { chart_number: Some(number), ..assumption });
            }
        }
        assumptions
    }

    /// Reads the overlay's resources, patches and values into a `RenderingOrigin`, which traces findings in the build
    /// back to the user's files.
    pub(in crate::manifests::render) fn build_rendering_origin(&self) -> RenderingOrigin {
        let (mut origin, mut objects) = (RenderingOrigin::new(self.location.clone()), Vec::new());
        origin.charts = self
            .scan
            .copy
            .charts
            .iter()
            .map(|chart| {
                chart.to_helm_invocation().build_origin_for_tracing_findings_to_files(chart.locate_in_kustomization())
            })
            .collect();
        if let Some(FolderDeployer { options, file, .. }) = &self.deployer {
            add_inline_patches_and_overrides_to_origin(
                &mut origin,
                &mut objects,
                options,
                &KustomizeInput {
                    file: file.clone(),
                    role: InputRole::Patch,
                    namespace: String::new(),
                    kustomization_folder: self.folder.canonical.clone(),
                },
            );
            origin.values.extend(options.subtree_at_path("postBuild/substitute"));
        }
        for input in &self.scan.inputs {
            match input.role {
                InputRole::Kustomization => {
                    for fields in YamlLayer::read_documents(&input.file) {
                        add_inline_patches_and_overrides_to_origin(&mut origin, &mut objects, &fields, input);
                    }
                }
                InputRole::Resource | InputRole::Patch => {
                    add_resources_or_patches_to_origin(
                        &mut origin,
                        &mut objects,
                        YamlLayer::read_documents(&input.file),
                        input,
                    );
                }
                InputRole::ConfigMapFile => {
                    if let Some(text) = input.file.read_text() {
                        origin.generator_files.entry(text).or_insert_with(|| input.file.display_name());
                    }
                }
                InputRole::Values | InputRole::Plugin | InputRole::Other => {}
            }
        }
        RenderingOrigin { objects: SourceObjects::new(objects), ..origin }
    }
}

fn scan_with_deployer_options(
    deployer: &FolderDeployer,
    generated_resources: &[String],
    drafts: EditedFileContents,
) -> KustomizationScan {
    let mut fields = deployer.fields_added_to_deployed_kustomization();
    if !generated_resources.is_empty() {
        fields.insert("resources".to_owned(), generated_resources.into());
    }
    KustomizationScan::from_folder(&deployer.folder, fields, drafts)
}

/// Adds the inline patches, images, replicas and ConfigMap generators of a kustomization to `origin`.
fn add_inline_patches_and_overrides_to_origin(
    origin: &mut RenderingOrigin,
    objects: &mut Vec<SourceObject>,
    fields: &YamlLayer,
    input: &KustomizeInput,
) {
    for field in ["patchesJson6902", "patches", "patchesStrategicMerge"] {
        for patch in fields.list_items_at(field).into_iter().rev() {
            add_resources_or_patches_to_origin(
                origin,
                objects,
                patch.subtree_at_path("patch").unwrap_or(patch).parse_embedded_yaml(),
                input,
            );
        }
    }
    for field in ["images", "replicas", "configMapGenerator"] {
        origin.values.extend(fields.subtree_at_path(field).map(|value| value.assigned_to_key_path(field, '/')));
    }
}

fn add_resources_or_patches_to_origin(
    origin: &mut RenderingOrigin,
    objects: &mut Vec<SourceObject>,
    documents: Vec<YamlLayer>,
    input: &KustomizeInput,
) {
    for layer in documents.into_iter().rev() {
        if layer.value.get("op").is_some() {
            origin.values.extend(
                layer
                    .subtree_at_path("value")
                    .map(|value| value.assigned_to_key_path(text_at(&layer.value, "/path"), '/')),
            );
            continue;
        }
        let mut name = ObjectRef::of(&layer.value);
        if !input.namespace.is_empty() {
            name.namespace.clone_from(&input.namespace);
        }
        objects.push(SourceObject { layer, name, is_patch: input.role != InputRole::Resource });
    }
}

/// Returns the path below `copy_root` that mirrors an absolute path. Relative references then resolve to the same files
/// in the copy as in the original.
fn map_path_into_temp_copy(copy_root: &Path, path: &Path) -> PathBuf {
    copy_root.join(path.components().filter(|component| matches!(component, Component::Normal(_))).collect::<PathBuf>())
}
