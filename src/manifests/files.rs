//! Finds the manifest files, Helm charts and kustomizations under a path.

use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::fs::{self, DirEntry, FileType};
use std::io;
use std::path::{Path, PathBuf};

use super::boundary::PathBoundary;
use super::excludes::{Excludes, GitIgnoreStack};
use crate::kubernetes::has_redis_keyword;
use crate::yaml::Diagnostic;

/// The extensions of the files that are read when a folder is searched.
const MANIFEST_EXTENSIONS: [&str; 3] = ["yaml", "yml", "json"];
/// The file extensions of helmfile and Terraform.
const TOOL_EXTENSIONS: [&str; 3] = ["gotmpl", "tf", "tofu"];
/// The file names under which Kustomize looks for a kustomization.
pub(super) const KUSTOMIZATIONS: [&str; 3] = ["kustomization.yaml", "kustomization.yml", "Kustomization"];
/// The file that makes a folder a Helm chart.
pub(super) const CHART: &str = "Chart.yaml";
/// The files and folders of a chart that only Helm can read.
const CHART_PARTS: [&str; 5] = [CHART, "values.yaml", "templates", "charts", "crds"];

/// The files and folders that a search found, sorted by name.
#[derive(Default)]
pub(super) struct FileListing {
    pub(super) files: Vec<PathBuf>,
    /// The `kustomization.yaml` files that the search found. They are kept apart from the plain manifest files.
    pub(super) kustomizations: Vec<PathBuf>,
    /// The folders of Helm charts. Their templates and subcharts are not searched.
    pub(super) charts: Vec<PathBuf>,
    /// The `.gotmpl`, `.tf` and `.tofu` files of helmfile and Terraform. They are kept apart from the plain manifest
    /// files.
    pub(super) tool_files: Vec<PathBuf>,
    /// The files that are not read, because their extension belongs to neither a manifest, helmfile nor Terraform.
    pub(super) unread_files: Vec<PathBuf>,
    /// The test-data and archived folders that were skipped because they are not deployed.
    pub(super) undeployed_folders: Vec<PathBuf>,
    pub(super) errors: Vec<Diagnostic>,
    /// A diagnostic for each symlink that leads out of the repository and whose target may define a Redis.
    pub(super) escaping_symlinks: Vec<Diagnostic>,
}

/// Lists `path` itself if it is a file, or else all manifest files under it, sorted. Hidden entries are skipped,
/// symlinks are followed, and no folder is read twice. Also returns a diagnostic for each entry that can't be read.
pub(crate) fn list_yaml_and_json_files_and_errors(path: &Path) -> (Vec<PathBuf>, Vec<Diagnostic>) {
    let listing = FolderWalk::default().list_files_under(path);
    (listing.files, listing.errors)
}

/// Lists the manifest files under `path`, but skips hidden, excluded and git-ignored entries, and symlinks that lead
/// outside `boundary`. With `separates_charts_and_overlays`, Helm charts and kustomizations are listed separately.
pub(super) fn search_for_manifests(
    path: &Path,
    excludes: &Excludes,
    boundary: &PathBoundary,
    separates_charts_and_overlays: bool,
) -> FileListing {
    let root = fs::canonicalize(path).unwrap_or_default();
    let is_folder = root.is_dir();
    if excludes.excludes_user_named_path(&root, is_folder) {
        return FileListing::default();
    }
    let ignores =
        if is_folder { GitIgnoreStack::read_from_parents_unless_root_is_ignored(&root, excludes) } else { None };
    let excludes = Some(excludes).filter(|excludes| !excludes.is_empty());
    FolderWalk {
        root,
        excludes,
        boundary: Some(boundary),
        ignores,
        separates_charts_and_overlays,
        ..FolderWalk::default()
    }
    .list_files_under(path)
}

#[derive(Default)]
struct FolderWalk<'a> {
    listing: FileListing,
    /// The canonical paths of the folders already visited. This prevents a loop through a symlink to a parent folder.
    visited_folders: BTreeSet<PathBuf>,
    root: PathBuf,
    excludes: Option<&'a Excludes>,
    boundary: Option<&'a PathBoundary>,
    ignores: Option<GitIgnoreStack>,
    separates_charts_and_overlays: bool,
}

impl FolderWalk<'_> {
    fn list_files_under(mut self, path: &Path) -> FileListing {
        match fs::metadata(path) {
            Ok(metadata) if metadata.is_dir() => match fs::canonicalize(path) {
                Ok(real) => self.visit_folder(path, &real),
                Err(error) => self.listing.errors.push(make_io_error_diagnostic(path, &error)),
            },
            Ok(_) if self.separates_charts_and_overlays && path.ends_with(CHART) => {
                self.listing.charts.push(parent_folder(path));
            }
            Ok(_) if self.should_list_separately_as_kustomization(path) => {
                self.listing.kustomizations.push(path.to_owned());
            }
            Ok(_) => self.listing.files.push(path.to_owned()),
            Err(error) => self.listing.errors.push(make_io_error_diagnostic(path, &error)),
        }
        self.listing
    }

    fn visit_folder(&mut self, folder: &Path, canonical_folder: &Path) {
        let entries = match fs::read_dir(folder) {
            Ok(entries) => entries,
            Err(error) => return self.listing.errors.push(make_io_error_diagnostic(folder, &error)),
        };
        if !self.visited_folders.insert(canonical_folder.to_owned()) {
            return;
        }
        let mut visible_entries: Vec<DirEntry> = Vec::new();
        let mut has_ignores = self.excludes.is_some_and(|excludes| excludes.base.is_some());
        let mut is_chart = false;
        for entry in entries {
            match entry.map(|entry| (entry.file_name(), entry)) {
                Ok((name, _)) if name.as_encoded_bytes().starts_with(b".") => has_ignores |= name == ".gitignore",
                Ok((name, entry)) => {
                    is_chart |= self.separates_charts_and_overlays && name == CHART;
                    visible_entries.push(entry);
                }
                Err(error) => self.listing.errors.push(make_io_error_diagnostic(folder, &error)),
            }
        }
        if is_chart && !self.is_excluded(canonical_folder, OsStr::new(CHART), false) {
            self.listing.charts.push(folder.to_owned());
        }
        visible_entries.retain(|entry| !is_chart || !CHART_PARTS.iter().any(|part| entry.file_name() == *part));
        visible_entries.sort_by_cached_key(DirEntry::file_name);
        if has_ignores && let Some(ignores) = &mut self.ignores {
            ignores.push_ignore_file(canonical_folder, ".gitignore");
        }
        for entry in visible_entries {
            self.visit_entry(&entry, canonical_folder);
        }
        if has_ignores && let Some(ignores) = &mut self.ignores {
            ignores.pop_ignore_file();
        }
    }

    /// Adds a file to the listing or searches a subfolder, unless it is excluded. Only symlinks cost an extra `stat`
    /// call, because there may be very many files.
    fn visit_entry(&mut self, entry: &DirEntry, canonical_parent: &Path) {
        let path = entry.path();
        let is_manifest =
            path.extension().and_then(OsStr::to_str).is_some_and(|ending| MANIFEST_EXTENSIONS.contains(&ending));
        let is_link = entry.file_type().is_ok_and(|kind| kind.is_symlink());
        let kind = if is_link { fs::metadata(&path).map(|metadata| metadata.file_type()) } else { entry.file_type() };
        let is_folder = kind.as_ref().is_ok_and(FileType::is_dir);
        if self.is_excluded(canonical_parent, path.file_name().unwrap_or_default(), is_folder) {
            return;
        }
        let is_wanted = if is_folder {
            !self
                .ignores
                .as_ref()
                .is_some_and(|ignores| ignores.ignores_folder(&canonical_parent.join(entry.file_name())))
        } else {
            is_manifest || self.should_list_separately_as_kustomization(&path)
        };
        if !is_wanted {
            if !is_link && !is_folder {
                let is_of_tool =
                    path.extension().is_some_and(|extension| TOOL_EXTENSIONS.iter().any(|ending| extension == *ending));
                let list = if is_of_tool { &mut self.listing.tool_files } else { &mut self.listing.unread_files };
                list.push(path);
            }
            return;
        }
        if is_folder
            && self.excludes.is_some_and(|excludes| {
                excludes.is_skipped_test_or_archive_folder(&canonical_parent.join(entry.file_name()))
            })
        {
            return self.listing.undeployed_folders.push(path);
        }
        let target = if is_link { fs::canonicalize(&path).ok() } else { None };
        if target.as_ref().zip(self.boundary).is_some_and(|(target, boundary)| !boundary.allows_canonical_path(target))
        {
            let link = Diagnostic::of_file(&path.display().to_string(), "this link leads out of the repository");
            let link = link.with_help("name its target on the command line too, or exclude it");
            let names = [entry.file_name(), target.unwrap_or_default().into_os_string()];
            let may_be_redis = !is_folder || names.iter().any(|name| has_redis_keyword(name.as_encoded_bytes()));
            return if may_be_redis {
                self.listing.escaping_symlinks.push(link);
            } else {
                self.listing.errors.push(link);
            };
        }
        match kind {
            Ok(_) if is_folder => {
                self.visit_folder(&path, &target.unwrap_or_else(|| canonical_parent.join(entry.file_name())));
            }
            Ok(kind) if kind.is_file() && self.should_list_separately_as_kustomization(&path) => {
                self.listing.kustomizations.push(path);
            }
            Ok(kind) if kind.is_file() => self.listing.files.push(path),
            Err(error) if is_manifest => self.listing.errors.push(make_io_error_diagnostic(&path, &error)),
            Ok(_) | Err(_) => {}
        }
    }

    fn is_excluded(&self, folder: &Path, name: &OsStr, is_folder: bool) -> bool {
        self.excludes
            .is_some_and(|excludes| excludes.excludes_discovered_path(&self.root, &folder.join(name), is_folder))
    }

    fn should_list_separately_as_kustomization(&self, path: &Path) -> bool {
        self.separates_charts_and_overlays
            && path.file_name().is_some_and(|name| KUSTOMIZATIONS.iter().any(|known| name == *known))
    }
}

pub(super) fn has_extension(path: &Path, extensions: &[&str]) -> bool {
    path.extension().is_some_and(|actual| extensions.iter().any(|extension| actual == *extension))
}

/// Returns the folder that contains a file; `.` for a file name without a folder.
pub(crate) fn parent_folder(file: &Path) -> PathBuf {
    file.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new(".")).to_owned()
}

fn make_io_error_diagnostic(path: &Path, error: &io::Error) -> Diagnostic {
    Diagnostic::of_file(&path.display().to_string(), describe_io_error(error))
}

/// Formats the reason why a file can't be read. Common errors are phrased without the OS error number.
pub(crate) fn describe_io_error(error: &io::Error) -> String {
    match error.kind() {
        io::ErrorKind::NotFound => "there is no such file or folder".to_owned(),
        io::ErrorKind::PermissionDenied => "it may not be read by this user".to_owned(),
        _ => error.to_string(),
    }
}
