//! Renders the Kustomize overlays, Helm charts and GitOps releases among the manifests with the user's own tools, and
//! traces places in a rendering back to the user's files.
//!
//! `sources` finds what can be rendered, `project` renders it, `origin` traces. The files are not trusted: `paths` keeps
//! to the boundary, `tools` run on a `vetted_copy` under `confine`, and Kustomize reaches Helm through `helm_guard`.

mod actions;
mod application_set;
mod archive;
mod archive_limits;
mod argo;
mod builds;
mod built;
mod bundled;
mod capabilities;
mod caveats;
mod chart;
mod compared;
mod confine;
mod deployer;
mod file_pattern;
mod flux;
mod generators;
mod helm_guard;
mod ignores;
mod job;
mod kustomization;
mod kustomize_options;
mod layer;
mod left_out;
mod matching;
mod obstacle;
mod origin;
mod overlay;
mod patches;
mod paths;
mod plan;
mod project;
mod purposes;
mod random_keys;
mod release;
mod release_values;
mod remote_chart;
mod rendered_again;
mod section;
mod signs;
mod sources;
mod store;
mod survey;
mod template;
mod tools;
mod undeployed;
mod unnamed;
mod unrendered;
mod variables;
mod version;
mod vetted_copy;
mod written;

pub(crate) use self::built::Overlays;
pub(crate) use self::capabilities::Capabilities;
pub(crate) use self::deployer::is_deployer;
pub(crate) use self::helm_guard::answer_as_helm;
pub(crate) use self::ignores::DeployedIgnores;
pub(crate) use self::kustomization::Drafts;
pub(super) use self::origin::Origin;
pub(crate) use self::overlay::Overlay;
pub(crate) use self::paths::normalize;
pub(crate) use self::project::{ChartValues, Project, RenderOptions};
pub(crate) use self::purposes::add_deployed_purposes;
pub(crate) use self::rendered_again::{ChartFolder, HelmRelease, HelmReleases, ReleaseEdits, ValuesKind, ValuesSource};
pub(super) use self::signs::describes_release;
pub(crate) use self::sources::{Sources, find_sources, list_sources};
pub(crate) use self::store::ChartStore;
pub(crate) use self::survey::Survey;
pub(crate) use self::undeployed::{find_deployed, name_undeployed};
pub(crate) use self::unnamed::is_in_kustomization;
pub(crate) use self::written::{Address, Form, Hop, PatchList, Piece, Pieces};
