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

pub(crate) use self::chart_store::download::Downloads;
pub(crate) use self::chart_store::store::ChartStore;
pub(crate) use self::gaps::{Gap, Settlement};
pub(crate) use self::gitops::deployer::is_deployer;
pub(crate) use self::gitops::ignores::DeployedIgnores;
pub(crate) use self::gitops::owners::{Owner, Owners};
pub(crate) use self::gitops::purposes::add_deployed_purposes;
pub(crate) use self::helm::capabilities::Capabilities;
pub(crate) use self::helm::loose_values::UnpairedValues;
pub(crate) use self::helm::rendered_again::{
    ChartFolder, HelmRelease, HelmReleases, InstalledRelease, ReleaseEdits, ValuesKind, ValuesSource,
};
pub(crate) use self::kustomize::built::Overlays;
pub(crate) use self::kustomize::kustomization::Drafts;
pub(crate) use self::kustomize::overlay::Overlay;
pub(crate) use self::kustomize::unnamed::is_in_kustomization;
pub(crate) use self::kustomize::written::{Address, Form, Hop, PatchList, Piece, Pieces};
pub(crate) use self::options::{ChartValues, RenderOptions};
pub(crate) use self::project::Project;
pub(crate) use self::reach::files::ChangedFiles;
pub(crate) use self::reach::workloads::ReachedWorkloads;
pub(crate) use self::sources::find::{Sources, find_manifests_overlays_and_charts, list_sources};
pub(crate) use self::sources::paths::normalize;
pub(super) use self::sources::signs::describes_release;
pub(crate) use self::sources::undeployed::{find_deployed, name_undeployed};
pub(crate) use self::states::{read_both, read_project};
pub(crate) use self::tools::helm_guard::answer_as_helm;
pub(super) use self::trace::origin::Origin;
