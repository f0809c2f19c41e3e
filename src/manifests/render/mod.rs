//! Renders the Kustomize overlays, Helm charts and GitOps releases among the manifests with the user's own tools, and
//! traces places in a rendering back to the user's files.
//!
//! `sources/` finds the overlays and charts, and `gitops/` reads how Flux and Argo CD deploy them. `run` renders them
//! through `helm/` and `kustomize/`, and `trace/` maps the output back to the user's files. The user's files are not
//! trusted: `sources/paths` resolves paths only inside the permitted folders, and `tools/` runs each program on a
//! temporary copy.

mod caveats;
mod chart_store;
mod compared;
mod finish;
mod gaps;
mod gitops;
mod helm;
mod kustomize;
mod obstacle;
mod options;
mod project;
mod reach;
mod run;
mod sources;
mod states;
mod survey;
mod tools;
mod trace;
mod unrendered;

pub(crate) use self::chart_store::download::DownloadSettings;
pub(crate) use self::chart_store::store::ChartStore;
pub(crate) use self::gaps::{SuggestedSetting, UncheckedRedisInput};
pub(crate) use self::gitops::deployer::is_flux_kustomization_or_application;
pub(crate) use self::gitops::ignores::DeployerIgnoreAnnotations;
pub(crate) use self::gitops::owners::{DeployingObject, DeployingObjects};
pub(crate) use self::gitops::purposes::add_folder_purpose_annotations_and_return_errors;
pub(crate) use self::helm::capabilities::Capabilities;
pub(crate) use self::helm::loose_values::UnpairedValues;
pub(crate) use self::helm::rendered_again::{
    ChartFolder, HelmRelease, HelmReleases, InstalledRelease, ReleaseEdits, ValuesKind, ValuesSource,
};
pub(crate) use self::kustomize::built::ProjectOverlays;
pub(crate) use self::kustomize::kustomization::EditedFileContents;
pub(crate) use self::kustomize::overlay::KustomizeOverlay;
pub(crate) use self::kustomize::unnamed::is_used_by_kustomization_in_ancestor_folder;
pub(crate) use self::kustomize::written::{
    DocumentKeyPath, FragmentKind, OverlayFragment, OverlayFragments, PatchInsertionPoint, YamlAddress,
};
pub(crate) use self::options::{RenderOptions, UserChartValues};
pub(crate) use self::project::Project;
pub(crate) use self::reach::files::ChangedFiles;
pub(crate) use self::reach::workloads::AffectedWorkloads;
pub(crate) use self::sources::find::{ProjectSources, find_all_as_plain_files, find_manifests_overlays_and_charts};
pub(crate) use self::sources::paths::normalize_path_lexically;
pub(super) use self::sources::signs::is_gitops_release_source_or_deployer_kind;
pub(crate) use self::sources::undeployed::{describe_skipped_folders, find_sources_skipping_undeployed_folders};
pub(crate) use self::states::{read_new_and_old_project, read_project};
pub(crate) use self::tools::helm_guard::run_as_helm_wrapper_if_requested;
pub(super) use self::trace::origin::RenderingOrigin;
