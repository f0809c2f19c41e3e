//! The user's files that charts are rendered from, and their edited texts.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::sync::Arc;

use super::unwritable::Unwritable;
use crate::fix::file::EditedFile;
use crate::fix::sealed::find_owner;
use crate::manifests::read_file;
use crate::yaml;

/// A file as it is on disk.
pub(super) struct SourceFile {
    pub(super) name: Arc<str>,
    pub(super) real: PathBuf,
    pub(super) text: String,
    bytes: Vec<u8>,
    /// The reason why it may not be edited.
    pub(super) lock: Option<Unwritable>,
}

/// Reads each file once.
pub(super) struct SourceFiles<'a> {
    /// The canonical paths of the YAML files that the user asks to fix.
    named: &'a BTreeSet<PathBuf>,
    read: RefCell<BTreeMap<PathBuf, Rc<SourceFile>>>,
}

impl<'a> SourceFiles<'a> {
    pub(super) fn new(named: &'a BTreeSet<PathBuf>) -> Self {
        Self { named, read: RefCell::default() }
    }

    pub(super) fn open(&self, name: &Arc<str>) -> Option<Rc<SourceFile>> {
        let real = fs::canonicalize(&**name).ok().filter(|real| real.is_file())?;
        if let Some(file) = self.read.borrow().get(&real) {
            return Some(Rc::clone(file));
        }
        let bytes = read_file(&real).ok()?;
        let (text, _) = yaml::decode(bytes.clone()).ok()?;
        let lock = match find_owner(name, &real, &text) {
            Some(cause) => Some(Unwritable::Sealed(Arc::clone(name), Rc::new(cause))),
            None => (!self.is_named(&real)).then(|| Unwritable::NotNamed(Arc::clone(name))),
        };
        let file = Rc::new(SourceFile { name: Arc::clone(name), real: real.clone(), text, bytes, lock });
        self.read.borrow_mut().insert(real, Rc::clone(&file));
        Some(file)
    }

    /// No search lists a chart's `redis.conf`, so it counts with its chart.
    fn is_named(&self, real: &Path) -> bool {
        let is_yaml = real.extension().is_some_and(|ending| ending == "yaml" || ending == "yml");
        self.named.contains(real)
            || (!is_yaml && real.ancestors().any(|folder| self.named.contains(&folder.join("Chart.yaml"))))
    }

    /// Returns the files that change; `None` if one can't keep its encoding.
    pub(super) fn finish(&self, drafts: &Drafts) -> Option<Vec<EditedFile>> {
        let mut edited = Vec::new();
        for (real, new_text) in &drafts.0 {
            let file = Rc::clone(self.read.borrow().get(real)?);
            let (_, encoding) = yaml::decode(file.bytes.clone()).ok()?;
            edited.push(EditedFile {
                name: Arc::clone(&file.name),
                old_bytes: file.bytes.clone(),
                new_bytes: yaml::encode(new_text, encoding)?,
                old_text: file.text.clone(),
                new_text: new_text.to_string(),
            });
        }
        Some(edited)
    }
}

/// The edited texts by canonical path.
#[derive(Clone, Default, PartialEq, Eq)]
pub(super) struct Drafts(pub(super) BTreeMap<PathBuf, Arc<str>>);

impl Drafts {
    pub(super) fn text<'a>(&'a self, file: &'a SourceFile) -> &'a str {
        self.0.get(&file.real).map_or(file.text.as_str(), |text| &**text)
    }

    /// Returns the drafts with a new text, or the reason why the file stays as it is.
    pub(super) fn with(&self, file: &SourceFile, text: &str) -> Result<Self, Unwritable> {
        if let Some(lock) = &file.lock {
            return Err(lock.clone());
        }
        let mut drafts = self.clone();
        if text != self.text(file) {
            drafts.0.insert(file.real.clone(), text.into());
        }
        Ok(drafts)
    }
}
