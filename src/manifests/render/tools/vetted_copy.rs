//! Creates the temporary copy that Helm or Kustomize renders. The copy has no symlinks and only files that Plimsoll may
//! read, so a tool can't read or change any other file through it.

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use ignore::gitignore::{Gitignore, GitignoreBuilder};

use crate::manifests::definitions::drop_crd_schema_from_template_if_literal;
use crate::manifests::render::chart_store::archive_limits::{
    ExceededChartLimit, MAX_FOLDER_DEPTH, check_archive_limits, is_packaged_subchart,
};
use crate::manifests::render::obstacle::RenderError;
use crate::manifests::render::sources::paths::{ReadablePath, ResolvePathError};

/// The maximum number of files and folders in one copy. A few symlinks can repeat a folder endlessly.
const MAX_ENTRIES: usize = 100_000;
const MAX_BYTES: u64 = 1 << 30;
/// The size in bytes above which a template is searched for a CRD schema to drop.
const LARGE_TEMPLATE_BYTES: u64 = 32 << 10;

/// The files of a chart, as Helm would load them.
#[derive(Default)]
pub(crate) struct ChartFiles {
    pub(crate) files: Vec<ChartFile>,
    /// The first error that left the list of chart files incomplete; `None` if the list is complete.
    pub(crate) refusal: Option<RenderError>,
    entries: usize,
}

pub(crate) struct ChartFile {
    /// The path relative to the chart's folder.
    pub(crate) path: PathBuf,
    pub(crate) file: ReadablePath,
}

impl ChartFiles {
    /// Lists the files of a chart under the entries in `top_level_names`, or all files if that list is empty.
    pub(crate) fn list_in_chart(chart: &ReadablePath, top_level_names: &[&str]) -> Self {
        let mut listed = Self::default();
        listed.add_files_recursively(&mut vec![chart.clone()], Path::new(""), top_level_names, &read_helmignore(chart));
        listed
    }

    /// Recursively adds the files of the last folder in `folder_stack`, which contains the folders from the chart's
    /// root down to `path`.
    fn add_files_recursively(
        &mut self,
        folder_stack: &mut Vec<ReadablePath>,
        path: &Path,
        top_level_names: &[&str],
        ignored: &Gitignore,
    ) {
        let Some(folder) = folder_stack.last().cloned() else { return };
        for entry in fs::read_dir(&folder.canonical).into_iter().flatten().flatten() {
            let (name, is_folder) = (entry.file_name(), entry.path().is_dir());
            let path = path.join(&name);
            let is_wanted = top_level_names.is_empty() || top_level_names.iter().any(|entry_name| name == *entry_name);
            if !is_wanted || name == ".git" || ignored.matched(&path, is_folder).is_ignore() {
                continue;
            }
            self.entries += 1;
            if self.entries > MAX_ENTRIES {
                self.refusal.get_or_insert_with(copy_too_large_error);
                return;
            }
            match folder.resolve_dir_entry(&entry) {
                Ok(file) if file.canonical.is_file() => self.files.push(ChartFile { path, file }),
                Ok(_) if is_folder && folder_stack.len() > MAX_FOLDER_DEPTH => {
                    self.refusal
                        .get_or_insert_with(|| RenderError::Unsupported(ExceededChartLimit::FolderDepth.to_string()));
                }
                // A symlink to an ancestor folder is skipped, because it would repeat every file.
                Ok(below)
                    if is_folder && !folder_stack.iter().any(|above| above.canonical.starts_with(&below.canonical)) =>
                {
                    folder_stack.push(below);
                    self.add_files_recursively(folder_stack, &path, &[], ignored);
                    folder_stack.pop();
                }
                Err(ResolvePathError::Outside) => {
                    self.refusal.get_or_insert(RenderError::OutsideBoundary(format!(
                        "its link `{}`, which .helmignore does not name,",
                        path.display()
                    )));
                }
                Ok(_) | Err(ResolvePathError::Absent) => {}
            }
        }
    }
}

/// Reads `.helmignore`, so that the files which Helm skips are neither copied nor rejected. Helm itself also applies
/// `.helmignore` to the copy.
fn read_helmignore(chart: &ReadablePath) -> Gitignore {
    let text = chart.join_existing(".helmignore").and_then(|file| file.read_text()).unwrap_or_default();
    // Helm interprets `!` patterns differently from git, so no file is ignored if there is such a pattern.
    if text.lines().any(|line| line.trim().starts_with('!')) {
        return Gitignore::empty();
    }
    let mut builder = GitignoreBuilder::new(".");
    for line in text.lines() {
        let _ = builder.add_line(None, line.trim());
    }
    builder.build().unwrap_or_else(|_| Gitignore::empty())
}

/// Copies the input files of one rendering into a temporary folder.
#[derive(Default)]
pub(crate) struct RenderInputCopier {
    /// True if an empty chart may stand in for a chart dependency that would have to be downloaded.
    pub(crate) may_leave_out: bool,
    /// For each dependency that an empty chart replaced, the reason why the dependency is unavailable.
    pub(crate) left_out: Vec<RenderError>,
    /// True if the CRD schemas, which Helm is slow to parse, may be removed from templates.
    pub(crate) drops_schemas: bool,
    /// The edited contents that are written instead of the original files, keyed by canonical path.
    pub(crate) edited: Arc<BTreeMap<PathBuf, Arc<str>>>,
    entries: usize,
    bytes: u64,
}

impl RenderInputCopier {
    pub(crate) fn copy_chart(&mut self, chart: &ReadablePath, destination: &Path) -> Result<(), RenderError> {
        let listed = ChartFiles::list_in_chart(chart, &[]);
        if let Some(refusal) = listed.refusal {
            return Err(refusal);
        }
        fs::create_dir_all(destination)?;
        for ChartFile { path, file } in &listed.files {
            if is_packaged_subchart(path) {
                check_archive_limits(&file.canonical)
                    .map_err(|excess| RenderError::Failed(format!("{}: {excess}", file.display_name())))?;
            }
            self.copy_file(file, &destination.join(path))?;
        }
        Ok(())
    }

    pub(crate) fn copy_file(&mut self, file: &ReadablePath, destination: &Path) -> Result<(), RenderError> {
        if let Some(text) = self.edited.get(&file.canonical) {
            return Ok(io::Write::write_all(&mut create_file_with_parents(destination)?, text.as_bytes())?);
        }
        let opened = fs::File::open(&file.canonical);
        let mut from =
            opened.map_err(|error| RenderError::Failed(format!("{} can't be read: {error}", file.display_name())))?;
        self.entries += 1;
        let size = from.metadata()?.len();
        self.bytes += size;
        if self.entries > MAX_ENTRIES || self.bytes > MAX_BYTES {
            return Err(copy_too_large_error());
        }
        if self.drops_schemas
            && size > LARGE_TEMPLATE_BYTES
            && destination.iter().any(|folder| folder == "templates")
            && let Some(text) = file.read_text().as_deref().and_then(drop_crd_schema_from_template_if_literal)
        {
            return Ok(io::Write::write_all(&mut create_file_with_parents(destination)?, text.as_bytes())?);
        }
        io::copy(&mut from, &mut create_file_with_parents(destination)?)?;
        Ok(())
    }
}

/// Creates a file and its missing parent folders.
pub(crate) fn create_file_with_parents(file: &Path) -> io::Result<fs::File> {
    match fs::File::create(file) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            fs::create_dir_all(file.parent().unwrap_or(file))?;
            fs::File::create(file)
        }
        created => created,
    }
}

fn copy_too_large_error() -> RenderError {
    RenderError::Unsupported(format!("it has more than {MAX_ENTRIES} files or {} GiB", MAX_BYTES >> 30))
}
