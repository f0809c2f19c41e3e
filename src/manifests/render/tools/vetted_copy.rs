//! The temporary copy that Helm or Kustomize renders. It has no links, and only files from inside the boundary, so a tool
//! can neither read nor change anything else through it.

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use ignore::gitignore::{Gitignore, GitignoreBuilder};

use crate::manifests::definitions::drop_schema_of_template;
use crate::manifests::render::chart_store::archive_limits::{
    Excess, MAX_FOLDER_DEPTH, check_archive, is_packaged_subchart,
};
use crate::manifests::render::obstacle::Obstacle;
use crate::manifests::render::sources::paths::{Named, NotFound};

/// Bounds one copy: a few links can repeat a folder without end.
const MAX_ENTRIES: usize = 100_000;
const MAX_BYTES: u64 = 1 << 30;
/// A smaller template is not searched for a schema.
const LARGE_TEMPLATE: u64 = 32 << 10;

/// The files of a chart, as Helm would load them.
#[derive(Default)]
pub(crate) struct ChartFiles {
    pub(crate) files: Vec<ChartFile>,
    /// The first reason why the list is not whole.
    pub(crate) refusal: Option<Obstacle>,
    entries: usize,
}

pub(crate) struct ChartFile {
    /// The path in the chart.
    pub(crate) path: PathBuf,
    pub(crate) file: Named,
}

impl ChartFiles {
    /// Lists the files under these entries of a chart's folder; all if none is given.
    pub(crate) fn list(chart: &Named, only: &[&str]) -> Self {
        let mut listed = Self::default();
        listed.add_folder(&mut vec![chart.clone()], Path::new(""), only, &read_helmignore(chart));
        listed
    }

    /// Adds the last of `entered`, which are the folders from the chart's down to `path`.
    fn add_folder(&mut self, entered: &mut Vec<Named>, path: &Path, only: &[&str], ignored: &Gitignore) {
        let Some(folder) = entered.last().cloned() else { return };
        for entry in fs::read_dir(&folder.real).into_iter().flatten().flatten() {
            let (name, is_folder) = (entry.file_name(), entry.path().is_dir());
            let path = path.join(&name);
            let is_wanted = only.is_empty() || only.iter().any(|own| name == *own);
            if !is_wanted || name == ".git" || ignored.matched(&path, is_folder).is_ignore() {
                continue;
            }
            self.entries += 1;
            if self.entries > MAX_ENTRIES {
                self.refusal.get_or_insert_with(too_large);
                return;
            }
            match folder.find_entry(&entry) {
                Ok(file) if file.real.is_file() => self.files.push(ChartFile { path, file }),
                Ok(_) if is_folder && entered.len() > MAX_FOLDER_DEPTH => {
                    self.refusal.get_or_insert_with(|| Obstacle::Unsupported(Excess::FolderDepth.to_string()));
                }
                // A link to a folder above would repeat everything.
                Ok(below) if is_folder && !entered.iter().any(|above| above.real.starts_with(&below.real)) => {
                    entered.push(below);
                    self.add_folder(entered, &path, &[], ignored);
                    entered.pop();
                }
                Err(NotFound::Outside) => {
                    self.refusal.get_or_insert(Obstacle::Outside(format!(
                        "its link `{}`, which .helmignore does not name,",
                        path.display()
                    )));
                }
                Ok(_) | Err(NotFound::Absent) => {}
            }
        }
    }
}

/// Reads `.helmignore`, so that the files which Helm skips are neither copied nor refused. Helm applies it to the copy.
fn read_helmignore(chart: &Named) -> Gitignore {
    let text = chart.join(".helmignore").and_then(|file| file.read()).unwrap_or_default();
    // Helm's negation is not git's.
    if text.lines().any(|line| line.trim().starts_with('!')) {
        return Gitignore::empty();
    }
    let mut builder = GitignoreBuilder::new(".");
    for line in text.lines() {
        let _ = builder.add_line(None, line.trim());
    }
    builder.build().unwrap_or_else(|_| Gitignore::empty())
}

/// Writes the files of one rendering.
#[derive(Default)]
pub(crate) struct Copier {
    /// True if an empty chart may take the place of a dependency that must be downloaded.
    pub(crate) may_leave_out: bool,
    /// The reasons for those.
    pub(crate) left_out: Vec<Obstacle>,
    /// True if templates may lose the schemas of custom resources, which Helm is slow to parse.
    pub(crate) drops_schemas: bool,
    /// Texts that are written in place of files, by canonical path.
    pub(crate) edited: BTreeMap<PathBuf, Arc<str>>,
    entries: usize,
    bytes: u64,
}

impl Copier {
    pub(crate) fn copy_chart(&mut self, chart: &Named, to: &Path) -> Result<(), Obstacle> {
        let listed = ChartFiles::list(chart, &[]);
        if let Some(refusal) = listed.refusal {
            return Err(refusal);
        }
        fs::create_dir_all(to)?;
        for ChartFile { path, file } in &listed.files {
            if is_packaged_subchart(path) {
                check_archive(&file.real).map_err(|excess| Obstacle::Failed(format!("{}: {excess}", file.label())))?;
            }
            self.copy_file(file, &to.join(path))?;
        }
        Ok(())
    }

    pub(crate) fn copy_file(&mut self, file: &Named, to: &Path) -> Result<(), Obstacle> {
        if let Some(text) = self.edited.get(&file.real) {
            return Ok(io::Write::write_all(&mut create(to)?, text.as_bytes())?);
        }
        let opened = fs::File::open(&file.real);
        let mut from = opened.map_err(|error| Obstacle::Failed(format!("{} can't be read: {error}", file.label())))?;
        self.entries += 1;
        let size = from.metadata()?.len();
        self.bytes += size;
        if self.entries > MAX_ENTRIES || self.bytes > MAX_BYTES {
            return Err(too_large());
        }
        if self.drops_schemas
            && size > LARGE_TEMPLATE
            && to.iter().any(|folder| folder == "templates")
            && let Some(text) = file.read().as_deref().and_then(drop_schema_of_template)
        {
            return Ok(io::Write::write_all(&mut create(to)?, text.as_bytes())?);
        }
        io::copy(&mut from, &mut create(to)?)?;
        Ok(())
    }
}

/// Creates a file with the folders above it.
pub(crate) fn create(file: &Path) -> io::Result<fs::File> {
    match fs::File::create(file) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            fs::create_dir_all(file.parent().unwrap_or(file))?;
            fs::File::create(file)
        }
        created => created,
    }
}

fn too_large() -> Obstacle {
    Obstacle::Unsupported(format!("it has more than {MAX_ENTRIES} files or {} GiB", MAX_BYTES >> 30))
}
