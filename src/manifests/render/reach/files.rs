//! Determines which files have changed: either the user names them, or they differ from another checkout.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

use crate::manifests::base_checkout::BaseCheckout;
use crate::manifests::boundary::PathBoundary;
use crate::manifests::excludes::Excludes;
use crate::manifests::files::{CHART, parent_folder, search_for_manifests};
use crate::manifests::read_bounded::read_file_unless_too_large;
use crate::manifests::render::helm::chart::LocalChart;
use crate::manifests::render::helm::helm_invocation::{HelmInvocation, ValuesArgument};
use crate::manifests::render::obstacle::RenderError;
use crate::manifests::render::sources::paths::ReadablePath;
use crate::manifests::render::tools::command::{OnceCache, get_or_compute_once};
use crate::manifests::render::tools::vetted_copy::{ChartFile, ChartFiles};

/// The files and folders of a Helm chart that every release of the chart reads.
const STANDARD_CHART_ENTRIES: [&str; 7] =
    [CHART, "requirements.yaml", "values.yaml", "templates", "charts", "crds", "files"];
const DOCUMENTATION_EXTENSIONS: [&str; 6] = ["adoc", "md", "png", "rst", "svg", "txt"];

#[derive(Debug, Default)]
pub(crate) struct ChangedFiles {
    /// The root folders of the two compared checkouts; `None` if the user names the changed files.
    checkout_roots: Option<CheckoutRoots>,
    /// The canonical paths of the changed files. If two checkouts are compared, the paths are collected on first use.
    changed_paths: OnceLock<BTreeSet<PathBuf>>,
    /// Caches, for each chart folder, true if the chart has changed.
    changed_chart_cache: Mutex<BTreeMap<PathBuf, bool>>,
    /// Caches the Helm and Kustomize output of unchanged inputs. Both checkouts share the cache.
    output_cache: Arc<OnceCache<String, String>>,
}

/// The canonical root folders of two checkouts that are compared.
#[derive(Debug)]
struct CheckoutRoots {
    this_root: PathBuf,
    other_root: PathBuf,
}

impl ChangedFiles {
    pub(crate) fn from_paths(files: BTreeSet<PathBuf>) -> Self {
        Self { changed_paths: files.into(), ..Self::default() }
    }

    /// Returns two views of the differences between the checkouts: first from the checked folder, then from the base
    /// checkout.
    pub(crate) fn for_new_and_base_checkout(checkout: &BaseCheckout) -> [Arc<Self>; 2] {
        let outputs = Arc::default();
        [[&checkout.checked_root, &checkout.folder], [&checkout.folder, &checkout.checked_root]].map(
            |[this_root, other_root]| {
                let tops = Some(CheckoutRoots { this_root: this_root.clone(), other_root: other_root.clone() });
                Arc::new(Self { checkout_roots: tops, output_cache: Arc::clone(&outputs), ..Self::default() })
            },
        )
    }

    pub(crate) fn is_explicit_list_rather_than_diff(&self) -> bool {
        self.checkout_roots.is_none()
    }

    /// Returns true if the file or symlink at `path` has changed, or if `path` is a folder with a change inside.
    pub(crate) fn is_path_changed(&self, path: &Path) -> bool {
        let canonical_path = fs::canonicalize(path).ok();
        let Some(roots) = &self.checkout_roots else {
            return canonical_path.is_some_and(|canonical_path| self.is_canonical_path_changed(&canonical_path));
        };
        if let Some(canonical_path) = &canonical_path
            && !path.is_symlink()
        {
            return self.is_canonical_path_changed(canonical_path);
        }
        let (Ok(folder), Some(name)) = (fs::canonicalize(parent_folder(path)), path.file_name()) else { return true };
        let Some(other) = roots.path_in_other_checkout(&folder.join(name)) else { return true };
        match fs::read_link(path) {
            Ok(target) if fs::read_link(&other).is_ok_and(|old| old == target) => canonical_path
                .is_some_and(|target| target.starts_with(&roots.this_root) && self.is_canonical_path_changed(&target)),
            Ok(_) => true,
            Err(_) => other.exists(),
        }
    }

    /// Returns true if the file at a canonical path has changed, or if the path is a folder with a change inside.
    pub(super) fn is_canonical_path_changed(&self, canonical_path: &Path) -> bool {
        match &self.checkout_roots {
            None => self.list_changed_paths().iter().any(|file| file.starts_with(canonical_path)),
            Some(roots) if canonical_path.is_dir() => {
                roots.list_differing_chart_files(canonical_path).is_none_or(|paths| !paths.is_empty())
            }
            Some(roots) => roots.does_file_differ(canonical_path),
        }
    }

    /// Returns all changed files. A comparison of two checkouts skips hidden files and the folders that git ignores.
    pub(super) fn list_changed_paths(&self) -> &BTreeSet<PathBuf> {
        self.changed_paths.get_or_init(|| {
            self.checkout_roots.as_ref().map(CheckoutRoots::list_all_differing_files).unwrap_or_default()
        })
    }

    /// Returns the root folder of this checkout; an empty path if no checkouts are compared.
    pub(super) fn checkout_root(&self) -> &Path {
        self.checkout_roots.as_ref().map_or(Path::new(""), |roots| &roots.this_root)
    }

    pub(in crate::manifests::render) fn format_relative_to_checkout(&self, path: &Path) -> String {
        let canonical_path = fs::canonicalize(path).unwrap_or_else(|_| path.to_owned());
        canonical_path.strip_prefix(self.checkout_root()).unwrap_or(&canonical_path).display().to_string()
    }

    /// Returns true if a Helm invocation reads a changed chart or values file.
    pub(super) fn affects_helm_invocation(&self, invocation: &HelmInvocation) -> bool {
        let chart = invocation.local_chart();
        let is_changed = |values: &ValuesArgument| match values {
            ValuesArgument::File(file) => self.is_canonical_path_changed(&file.canonical),
            ValuesArgument::InChart(path, _) => chart
                .is_some_and(|chart| self.is_path_changed(&chart.folder.canonical.join(path.trim_start_matches('/')))),
            ValuesArgument::Inline(_) | ValuesArgument::Set(..) => false,
        };
        invocation.values.iter().any(is_changed) || chart.is_some_and(|chart| self.affects_chart(chart))
    }

    /// Returns true if a file of the chart, or of its library charts or other local dependencies, has changed.
    pub(super) fn affects_chart(&self, chart: &LocalChart) -> bool {
        let mut cache = self.changed_chart_cache.lock().unwrap_or_else(PoisonError::into_inner);
        *cache.entry(chart.folder.canonical.clone()).or_insert_with(|| {
            let folders = chart.list_own_and_local_dependency_folders();
            let mut paths = Vec::new();
            for folder in &folders {
                let Some(changed_paths) = self.list_changed_paths_in_chart(folder) else { return true };
                paths.extend(changed_paths);
            }
            paths.iter().any(|path| may_chart_file_affect_every_release(path))
                || (!paths.is_empty() && folders.iter().any(may_templates_read_arbitrary_chart_files))
        })
    }

    /// Lists the changed paths in a chart's folder; `None` if they can't be determined.
    fn list_changed_paths_in_chart(&self, folder: &ReadablePath) -> Option<Vec<PathBuf>> {
        if let Some(roots) = &self.checkout_roots {
            return roots.list_differing_chart_files(&folder.canonical);
        }
        let inside = self
            .list_changed_paths()
            .iter()
            .filter_map(|file| file.strip_prefix(&folder.canonical).ok())
            .map(Path::to_owned);
        let linked = ChartFiles::list_in_chart(folder, &[])
            .files
            .into_iter()
            .filter(|chart_file| self.list_changed_paths().contains(&chart_file.file.canonical));
        Some(inside.chain(linked.map(|chart_file| chart_file.path)).collect())
    }

    /// Calls `run` only once for both checkouts, and caches its output. `key` must identify an input whose files are
    /// unchanged.
    pub(super) fn run_once_for_both_checkouts(
        &self,
        key: String,
        run: impl FnOnce() -> Result<String, RenderError>,
    ) -> Result<String, RenderError> {
        if self.is_explicit_list_rather_than_diff() { run() } else { get_or_compute_once(&self.output_cache, key, run) }
    }
}

impl CheckoutRoots {
    fn path_in_other_checkout(&self, canonical_path: &Path) -> Option<PathBuf> {
        Some(self.other_root.join(canonical_path.strip_prefix(&self.this_root).ok()?))
    }

    fn does_file_differ(&self, canonical_path: &Path) -> bool {
        let other = self.path_in_other_checkout(canonical_path).and_then(|other| fs::canonicalize(other).ok());
        !other.is_some_and(|other| other.starts_with(&self.other_root) && have_equal_contents(canonical_path, &other))
    }

    /// Lists the files of a chart folder that differ between the checkouts; `None` if either side can't be listed
    /// completely.
    fn list_differing_chart_files(&self, canonical_path: &Path) -> Option<Vec<PathBuf>> {
        let list = |folder: &Path, root: &PathBuf| {
            let folder = ReadablePath::new(folder, &PathBoundary::from_folder(root.clone()))
                .filter(|resolved| resolved.canonical.starts_with(root))?;
            Some(ChartFiles::list_in_chart(&folder, &[]))
        };
        let (this_side, other) = (
            list(canonical_path, &self.this_root)?,
            list(&self.path_in_other_checkout(canonical_path)?, &self.other_root)?,
        );
        if this_side.refusal.is_some() || other.refusal.is_some() {
            return None;
        }
        let mut others: BTreeMap<PathBuf, ReadablePath> =
            other.files.into_iter().map(|chart_file| (chart_file.path, chart_file.file)).collect();
        let mut paths = Vec::new();
        for ChartFile { path, file } in this_side.files {
            if !others.remove(&path).is_some_and(|other| have_equal_contents(&file.canonical, &other.canonical)) {
                paths.push(path);
            }
        }
        paths.extend(others.into_keys());
        Some(paths)
    }

    fn list_all_differing_files(&self) -> BTreeSet<PathBuf> {
        let mut changed_files = BTreeSet::new();
        for (root, other) in [(&self.this_root, &self.other_root), (&self.other_root, &self.this_root)] {
            let listing =
                search_for_manifests(root, &Excludes::default(), &PathBoundary::from_folder(root.clone()), false);
            for file in [listing.files, listing.tool_files, listing.unread_files].concat() {
                // If the other checkout is nested inside this one, its files are skipped.
                if !(other.starts_with(root) && file.starts_with(other)) {
                    changed_files.extend(file.strip_prefix(root).map(|path| self.this_root.join(path)));
                }
            }
        }
        changed_files.retain(|file| self.does_file_differ(file));
        changed_files
    }
}

pub(super) fn is_documentation_file(path: &Path) -> bool {
    path.extension().is_some_and(|ending| DOCUMENTATION_EXTENSIONS.iter().any(|prose| ending == *prose))
}

/// Returns true if a path inside a chart may affect every release. Documentation and extra values files do not.
fn may_chart_file_affect_every_release(path_in_chart: &Path) -> bool {
    let is_values = path_in_chart.extension().is_some_and(|ending| ending == "yaml" || ending == "yml");
    STANDARD_CHART_ENTRIES.iter().any(|part| path_in_chart.starts_with(part))
        || path_in_chart.to_string_lossy().starts_with(".argocd-source")
        || !(is_values || is_documentation_file(path_in_chart))
}

/// Returns true if a template of the chart may use `.Files` to read a file outside `files/`.
fn may_templates_read_arbitrary_chart_files(chart_folder: &ReadablePath) -> bool {
    let chart_files = ChartFiles::list_in_chart(chart_folder, &["templates", "charts", "values.yaml"]).files;
    let mut texts = chart_files.iter().filter_map(|chart_file| chart_file.file.read_text());
    texts.any(|text| text.lines().any(|line| line.contains(".Files") && !line.contains("\"files/")))
}

/// Returns true if two files have equal contents. Files that are too large to read are compared by size only, because
/// nothing uses them as input.
fn have_equal_contents(first_file: &Path, second_file: &Path) -> bool {
    let [size, other_size] = [first_file, second_file]
        .map(|file| fs::metadata(file).ok().filter(fs::Metadata::is_file).map(|metadata| metadata.len()));
    size.is_some()
        && size == other_size
        && read_file_unless_too_large(first_file).ok() == read_file_unless_too_large(second_file).ok()
}
