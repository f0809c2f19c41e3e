//! Determines which files have changed: either the user names them, or they differ from another checkout.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

use crate::manifests::base_checkout::BaseCheckout;
use crate::manifests::boundary::Boundary;
use crate::manifests::excludes::Excludes;
use crate::manifests::files::{CHART, folder_of, search};
use crate::manifests::read_bounded::read_file;
use crate::manifests::render::helm::chart::Chart;
use crate::manifests::render::helm::helm_invocation::{HelmInvocation, Values};
use crate::manifests::render::obstacle::Obstacle;
use crate::manifests::render::sources::paths::Named;
use crate::manifests::render::tools::command::{Once, make_once};
use crate::manifests::render::tools::vetted_copy::{ChartFile, ChartFiles};

/// The files and folders of a Helm chart that every release of the chart reads.
const CHART_PARTS: [&str; 7] = [CHART, "requirements.yaml", "values.yaml", "templates", "charts", "crds", "files"];
const PROSE: [&str; 6] = ["adoc", "md", "png", "rst", "svg", "txt"];

#[derive(Debug, Default)]
pub(crate) struct ChangedFiles {
    /// The root folders of the two compared checkouts; `None` if the user names the changed files.
    tops: Option<Tops>,
    /// The canonical paths of the changed files. If two checkouts are compared, the paths are collected on first use.
    all: OnceLock<BTreeSet<PathBuf>>,
    /// Caches, for each chart folder, true if the chart has changed.
    charts: Mutex<BTreeMap<PathBuf, bool>>,
    /// Caches the Helm and Kustomize output of unchanged inputs. Both checkouts share the cache.
    outputs: Arc<Once<String, String>>,
}

/// The canonical root folders of two checkouts that are compared.
#[derive(Debug)]
struct Tops {
    here: PathBuf,
    there: PathBuf,
}

impl ChangedFiles {
    pub(crate) fn named(files: BTreeSet<PathBuf>) -> Self {
        Self { all: files.into(), ..Self::default() }
    }

    /// Returns two views of the differences between the checkouts: first from the checked folder, then from the base
    /// checkout.
    pub(crate) fn between(checkout: &BaseCheckout) -> [Arc<Self>; 2] {
        let outputs = Arc::default();
        [[&checkout.checked, &checkout.folder], [&checkout.folder, &checkout.checked]].map(|[this_root, other_root]| {
            let tops = Some(Tops { here: this_root.clone(), there: other_root.clone() });
            Arc::new(Self { tops, outputs: Arc::clone(&outputs), ..Self::default() })
        })
    }

    pub(crate) fn are_named(&self) -> bool {
        self.tops.is_none()
    }

    /// Returns true if the file or symlink at `path` has changed, or if `path` is a folder with a change inside.
    pub(crate) fn has(&self, path: &Path) -> bool {
        let canonical_path = fs::canonicalize(path).ok();
        let Some(roots) = &self.tops else {
            return canonical_path.is_some_and(|canonical_path| self.has_real(&canonical_path));
        };
        if let Some(canonical_path) = &canonical_path
            && !path.is_symlink()
        {
            return self.has_real(canonical_path);
        }
        let (Ok(folder), Some(name)) = (fs::canonicalize(folder_of(path)), path.file_name()) else { return true };
        let Some(other) = roots.find_other(&folder.join(name)) else { return true };
        match fs::read_link(path) {
            Ok(target) if fs::read_link(&other).is_ok_and(|old| old == target) => {
                canonical_path.is_some_and(|target| target.starts_with(&roots.here) && self.has_real(&target))
            }
            Ok(_) => true,
            Err(_) => other.exists(),
        }
    }

    /// Returns true if the file at a canonical path has changed, or if the path is a folder with a change inside.
    pub(super) fn has_real(&self, canonical_path: &Path) -> bool {
        match &self.tops {
            None => self.list().iter().any(|file| file.starts_with(canonical_path)),
            Some(roots) if canonical_path.is_dir() => {
                roots.list_differences(canonical_path).is_none_or(|paths| !paths.is_empty())
            }
            Some(roots) => roots.differs(canonical_path),
        }
    }

    /// Returns all changed files. A comparison of two checkouts skips hidden files and the folders that git ignores.
    pub(super) fn list(&self) -> &BTreeSet<PathBuf> {
        self.all.get_or_init(|| self.tops.as_ref().map(Tops::search).unwrap_or_default())
    }

    /// Returns the root folder of this checkout; an empty path if no checkouts are compared.
    pub(super) fn top(&self) -> &Path {
        self.tops.as_ref().map_or(Path::new(""), |roots| &roots.here)
    }

    pub(in crate::manifests::render) fn shorten(&self, path: &Path) -> String {
        let canonical_path = fs::canonicalize(path).unwrap_or_else(|_| path.to_owned());
        canonical_path.strip_prefix(self.top()).unwrap_or(&canonical_path).display().to_string()
    }

    /// Returns true if a Helm invocation reads a changed chart or values file.
    pub(super) fn reach_helm(&self, invocation: &HelmInvocation) -> bool {
        let chart = invocation.local_chart();
        let is_changed = |values: &Values| match values {
            Values::File(file) => self.has_real(&file.real),
            Values::InChart(path, _) => {
                chart.is_some_and(|chart| self.has(&chart.folder.real.join(path.trim_start_matches('/'))))
            }
            Values::Inline(_) | Values::Set(..) => false,
        };
        invocation.values.iter().any(is_changed) || chart.is_some_and(|chart| self.reach_chart(chart))
    }

    /// Returns true if a file of the chart, or of its library charts or other local dependencies, has changed.
    pub(super) fn reach_chart(&self, chart: &Chart) -> bool {
        let mut cache = self.charts.lock().unwrap_or_else(PoisonError::into_inner);
        *cache.entry(chart.folder.real.clone()).or_insert_with(|| {
            let folders = chart.list_local_folders();
            let mut paths = Vec::new();
            for folder in &folders {
                let Some(changed_paths) = self.list_in_chart(folder) else { return true };
                paths.extend(changed_paths);
            }
            paths.iter().any(|path| is_chart_part(path)) || (!paths.is_empty() && folders.iter().any(reads_any_file))
        })
    }

    /// Lists the changed paths in a chart's folder; `None` if they can't be determined.
    fn list_in_chart(&self, folder: &Named) -> Option<Vec<PathBuf>> {
        if let Some(roots) = &self.tops {
            return roots.list_differences(&folder.real);
        }
        let inside = self.list().iter().filter_map(|file| file.strip_prefix(&folder.real).ok()).map(Path::to_owned);
        let linked = ChartFiles::list(folder, &[])
            .files
            .into_iter()
            .filter(|chart_file| self.list().contains(&chart_file.file.real));
        Some(inside.chain(linked.map(|chart_file| chart_file.path)).collect())
    }

    /// Calls `run` only once for both checkouts, and caches its output. `key` must identify an input whose files are
    /// unchanged.
    pub(super) fn share(
        &self,
        key: String,
        run: impl FnOnce() -> Result<String, Obstacle>,
    ) -> Result<String, Obstacle> {
        if self.are_named() { run() } else { make_once(&self.outputs, key, run) }
    }
}

impl Tops {
    fn find_other(&self, canonical_path: &Path) -> Option<PathBuf> {
        Some(self.there.join(canonical_path.strip_prefix(&self.here).ok()?))
    }

    fn differs(&self, canonical_path: &Path) -> bool {
        let other = self.find_other(canonical_path).and_then(|other| fs::canonicalize(other).ok());
        !other.is_some_and(|other| other.starts_with(&self.there) && is_same(canonical_path, &other))
    }

    /// Lists the files of a chart folder that differ between the checkouts; `None` if either side can't be listed
    /// completely.
    fn list_differences(&self, canonical_path: &Path) -> Option<Vec<PathBuf>> {
        let list = |folder: &Path, root: &PathBuf| {
            let folder = Named::new(folder, &Boundary::of_folder(root.clone()))
                .filter(|resolved| resolved.real.starts_with(root))?;
            Some(ChartFiles::list(&folder, &[]))
        };
        let (this_side, other) =
            (list(canonical_path, &self.here)?, list(&self.find_other(canonical_path)?, &self.there)?);
        if this_side.refusal.is_some() || other.refusal.is_some() {
            return None;
        }
        let mut others: BTreeMap<PathBuf, Named> =
            other.files.into_iter().map(|chart_file| (chart_file.path, chart_file.file)).collect();
        let mut paths = Vec::new();
        for ChartFile { path, file } in this_side.files {
            if !others.remove(&path).is_some_and(|other| is_same(&file.real, &other.real)) {
                paths.push(path);
            }
        }
        paths.extend(others.into_keys());
        Some(paths)
    }

    fn search(&self) -> BTreeSet<PathBuf> {
        let mut changed_files = BTreeSet::new();
        for (root, other) in [(&self.here, &self.there), (&self.there, &self.here)] {
            let listing = search(root, &Excludes::default(), &Boundary::of_folder(root.clone()), false);
            for file in [listing.files, listing.tool_files, listing.unread_files].concat() {
                // One checkout may lie inside the other.
                if !(other.starts_with(root) && file.starts_with(other)) {
                    changed_files.extend(file.strip_prefix(root).map(|path| self.here.join(path)));
                }
            }
        }
        changed_files.retain(|file| self.differs(file));
        changed_files
    }
}

pub(super) fn is_prose(path: &Path) -> bool {
    path.extension().is_some_and(|ending| PROSE.iter().any(|prose| ending == *prose))
}

/// Returns true if a path inside a chart may affect every release. Documentation and extra values files do not.
fn is_chart_part(path: &Path) -> bool {
    let is_values = path.extension().is_some_and(|ending| ending == "yaml" || ending == "yml");
    CHART_PARTS.iter().any(|part| path.starts_with(part))
        || path.to_string_lossy().starts_with(".argocd-source")
        || !(is_values || is_prose(path))
}

/// Returns true if a template of the chart may use `.Files` to read a file outside `files/`.
fn reads_any_file(chart_folder: &Named) -> bool {
    let chart_files = ChartFiles::list(chart_folder, &["templates", "charts", "values.yaml"]).files;
    let mut texts = chart_files.iter().filter_map(|chart_file| chart_file.file.read());
    texts.any(|text| text.lines().any(|line| line.contains(".Files") && !line.contains("\"files/")))
}

/// Returns true if two files have equal contents. Files that are too large to read are compared by size only, because
/// nothing uses them as input.
fn is_same(first_file: &Path, second_file: &Path) -> bool {
    let [size, other_size] = [first_file, second_file]
        .map(|file| fs::metadata(file).ok().filter(fs::Metadata::is_file).map(|metadata| metadata.len()));
    size.is_some() && size == other_size && read_file(first_file).ok() == read_file(second_file).ok()
}
