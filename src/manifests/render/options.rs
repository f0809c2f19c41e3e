//! The options with which a project is rendered.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::chart_store::download::DownloadSettings;
use super::chart_store::store::ChartStore;
use super::helm::capabilities::Capabilities;
use super::reach::files::ChangedFiles;
use super::tools::command::RenderTools;
use crate::manifests::boundary::PathBoundary;

/// The values, release name and namespace that the user sets for rendering a chart.
#[derive(Debug, Clone, Default)]
pub(crate) struct UserChartValues {
    pub(crate) files: Vec<PathBuf>,
    /// The `key=value` arguments for Helm's `--set`.
    pub(crate) set: Vec<String>,
    pub(crate) release: Option<String>,
    pub(crate) namespace: Option<String>,
    pub(crate) capabilities: Capabilities,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct RenderOptions {
    /// The default namespace for objects that don't specify a namespace.
    pub(crate) namespace: Option<String>,
    pub(crate) boundary: PathBoundary,
    pub(crate) allows_download: bool,
    pub(crate) downloads: DownloadSettings,
    pub(crate) store: ChartStore,
    /// The canonical folders whose charts are used only for releases and dependencies, and are not rendered on their
    /// own.
    pub(crate) vendored: Vec<PathBuf>,
    /// True if rendering is turned off, so that neither Kustomize nor Helm may be started.
    pub(crate) is_rendering_disabled: bool,
    /// The chart values from the command line, which apply to every chart.
    pub(crate) command_line_values: UserChartValues,
    /// The chart values from plimsoll.toml, each with the canonical folder of its chart. A chart may have several
    /// entries.
    pub(crate) charts: Vec<(PathBuf, UserChartValues)>,
    /// The changed files, which limit rendering to the affected releases and those with their Redis clients or servers;
    /// `None` to render everything.
    pub(crate) changed: Option<Arc<ChangedFiles>>,
    /// True if the releases that the changed files don't affect are rendered too.
    pub(crate) renders_all: bool,
}

impl RenderOptions {
    pub(super) fn create_tool_runner(&self) -> RenderTools {
        RenderTools::new(
            self.allows_download,
            self.downloads,
            self.store.clone(),
            self.command_line_values.capabilities.clone(),
        )
    }

    /// Returns true if the file, or any file in the folder, has changed. Without a list of changed files, every path
    /// counts as changed.
    pub(crate) fn is_path_changed_or_changes_unknown(&self, path: &Path) -> bool {
        self.changed.as_ref().is_none_or(|changed| changed.is_path_changed(path))
    }

    /// Returns true if the changed files may affect the configuration `file` of another tool, such as helmfile, or any
    /// file that it may read.
    pub(super) fn may_changes_affect_deploy_tool_file(&self, file: Option<&str>) -> bool {
        self.changed
            .as_ref()
            .zip(file)
            .is_none_or(|(changed, file)| changed.affects_deploy_tool_file_or_its_inputs(Path::new(file)))
    }
}
