//! The user's values files and chart files, and their edited texts in memory.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::sync::Arc;

use super::unwritable::UnwritableReason;
use crate::fix::cause::FileRefusal;
use crate::fix::file::EditedFile;
use crate::fix::sealed::find_reason_not_to_edit_file;
use crate::manifests::read_file_unless_too_large;
use crate::yaml;

/// A values file or chart file with its unedited content on disk.
pub(super) struct HelmSourceFile {
    pub(super) name: Arc<str>,
    pub(super) canonical_path: PathBuf,
    pub(super) text: String,
    bytes: Vec<u8>,
    /// The reason why the file must not be edited, if any.
    pub(super) read_only_reason: Option<UnwritableReason>,
}

/// A cache that reads each source file only once.
pub(super) struct SourceFileCache<'a> {
    /// The canonical paths of the YAML files that the user asked to fix.
    editable_paths: &'a BTreeSet<PathBuf>,
    read: RefCell<BTreeMap<PathBuf, Rc<HelmSourceFile>>>,
}

impl<'a> SourceFileCache<'a> {
    pub(super) fn new(editable_paths: &'a BTreeSet<PathBuf>) -> Self {
        Self { editable_paths, read: RefCell::default() }
    }

    pub(super) fn read_cached(&self, name: &Arc<str>) -> Option<Rc<HelmSourceFile>> {
        let canonical_path = fs::canonicalize(&**name).ok().filter(|canonical_path| canonical_path.is_file())?;
        if let Some(file) = self.read.borrow().get(&canonical_path) {
            return Some(Rc::clone(file));
        }
        let bytes = read_file_unless_too_large(&canonical_path).ok()?;
        let decoded = yaml::decode_file(&bytes);
        let invalid = decoded.require_lossless().err().map(FileRefusal::Encoding);
        let text = decoded.text.into_owned();
        let lock = match find_reason_not_to_edit_file(name, &canonical_path, &text).or(invalid) {
            Some(cause) => Some(UnwritableReason::Sealed(Arc::clone(name), Rc::new(cause))),
            None => {
                (!self.is_among_files_to_fix(&canonical_path)).then(|| UnwritableReason::NotNamed(Arc::clone(name)))
            }
        };
        let file = Rc::new(HelmSourceFile {
            name: Arc::clone(name),
            canonical_path: canonical_path.clone(),
            text,
            bytes,
            read_only_reason: lock,
        });
        self.read.borrow_mut().insert(canonical_path, Rc::clone(&file));
        Some(file)
    }

    /// Returns true if the user asked to fix this file. A non-YAML file, such as a chart's `redis.conf`, is never
    /// listed by the file search, so it counts if its Chart.yaml does.
    fn is_among_files_to_fix(&self, canonical_path: &Path) -> bool {
        let is_yaml = canonical_path.extension().is_some_and(|extension| extension == "yaml" || extension == "yml");
        self.editable_paths.contains(canonical_path)
            || (!is_yaml
                && canonical_path.ancestors().any(|folder| self.editable_paths.contains(&folder.join("Chart.yaml"))))
    }

    pub(super) fn start_drafts(&self, edited: &[EditedFile]) -> EditedTexts {
        let read = |file: &EditedFile| {
            Some((self.read_cached(&file.name)?.canonical_path.clone(), file.new_text.as_str().into()))
        };
        EditedTexts(Arc::new(edited.iter().filter_map(read).collect()))
    }

    /// Returns the edited files with their old and new content; `None` if one of them has invalid bytes.
    pub(super) fn list_edited_files(&self, drafts: &EditedTexts) -> Option<Vec<EditedFile>> {
        let mut edited = Vec::new();
        for (canonical_path, new_text) in drafts.0.iter() {
            let file = Rc::clone(self.read.borrow().get(canonical_path)?);
            edited.push(EditedFile {
                name: Arc::clone(&file.name),
                old_bytes: file.bytes.clone(),
                new_bytes: yaml::decode_file(&file.bytes).encode(new_text).ok()?,
                old_text: file.text.clone(),
                new_text: new_text.to_string(),
            });
        }
        Some(edited)
    }
}

/// The edited texts of files, by canonical path. Copies share them until one is edited.
#[derive(Clone, Default, PartialEq, Eq)]
pub(super) struct EditedTexts(pub(super) Arc<BTreeMap<PathBuf, Arc<str>>>);

impl EditedTexts {
    pub(super) fn current_text<'a>(&'a self, file: &'a HelmSourceFile) -> &'a str {
        self.0.get(&file.canonical_path).map_or(file.text.as_str(), |text| &**text)
    }

    /// Returns a copy with `text` as the new content of `file`, or the reason why the file must not be edited.
    pub(super) fn with_file_text(&self, file: &HelmSourceFile, text: &str) -> Result<Self, UnwritableReason> {
        if let Some(lock) = &file.read_only_reason {
            return Err(lock.clone());
        }
        let mut drafts = self.clone();
        if text != self.current_text(file) {
            Arc::make_mut(&mut drafts.0).insert(file.canonical_path.clone(), text.into());
        }
        Ok(drafts)
    }
}
