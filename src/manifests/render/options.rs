//! The options with which a project is rendered.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::chart_store::download::Downloads;
use super::chart_store::store::ChartStore;
use super::helm::capabilities::Capabilities;
use super::reach::files::ChangedFiles;
use super::tools::command::Tools;
use crate::manifests::boundary::Boundary;
use crate::rules::{Ruleset, ruleset};

/// The values that a chart is rendered with.
#[derive(Debug, Clone, Default)]
pub(crate) struct ChartValues {
    pub(crate) files: Vec<PathBuf>,
    /// Arguments of `--set`.
    pub(crate) set: Vec<String>,
    pub(crate) release: Option<String>,
    pub(crate) namespace: Option<String>,
    pub(crate) capabilities: Capabilities,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct RenderOptions {
    /// The namespace of objects that name none.
    pub(crate) namespace: Option<String>,
    pub(crate) boundary: Boundary,
    pub(crate) allows_download: bool,
    pub(crate) downloads: Downloads,
    pub(crate) store: ChartStore,
    /// The canonical folders whose charts are only there for releases and dependencies.
    pub(crate) vendored: Vec<PathBuf>,
    /// True if no program may be started.
    pub(crate) is_off: bool,
    /// The newest ruleset that is named.
    pub(crate) ruleset: Option<Ruleset>,
    /// From the command line, for every chart.
    pub(crate) typed: ChartValues,
    /// From the settings, by the canonical folder of a chart; a chart may have several.
    pub(crate) charts: Vec<(PathBuf, ChartValues)>,
    /// If given, a release is rendered only if they reach it or its neighbours.
    pub(crate) changed: Option<Arc<ChangedFiles>>,
    /// True if the other releases are rendered all the same.
    pub(crate) renders_all: bool,
}

impl RenderOptions {
    pub(super) fn tools(&self) -> Tools {
        Tools::new(self.allows_download, self.downloads, self.store.clone(), self.typed.capabilities.clone())
    }

    /// Returns true if only what is deployed is judged.
    pub(crate) fn follows_deployments(&self) -> bool {
        ruleset::follows_deployments(self.ruleset)
    }

    /// Returns true if a file, or anything in a folder, counts as changed.
    pub(crate) fn is_changed(&self, path: &Path) -> bool {
        self.changed.as_ref().is_none_or(|changed| changed.has(path))
    }

    /// Does the same for the file of another tool, with all that it may read.
    pub(super) fn reaches_tool(&self, file: Option<&str>) -> bool {
        self.changed.as_ref().zip(file).is_none_or(|(changed, file)| changed.reach_tool(Path::new(file)))
    }
}
