//! The edited and the new files of Kustomize overlays, in memory.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use serde_json::Value;

use super::text::{YamlText, read_file_text};
use crate::manifests::{EditedFileContents, YamlAddress};

#[derive(Default)]
pub(super) struct OverlayDrafts {
    /// The files for which an edit was tried, by canonical path.
    opened: BTreeMap<PathBuf, YamlText>,
    edited: BTreeSet<PathBuf>,
    /// The new files, by folder.
    created: BTreeMap<PathBuf, Vec<PathBuf>>,
}

impl OverlayDrafts {
    /// Writes a value into a file, which starts from its text in `base` or else on disk. Returns false if the file
    /// can't be read or edited there.
    pub(super) fn try_write_value(&mut self, base: &EditedFileContents, address: &YamlAddress, value: &Value) -> bool {
        let file = &address.file;
        if !self.opened.contains_key(file) {
            let text = base.get(file).cloned().or_else(|| read_file_text(file));
            self.opened.extend(text.map(|text| (file.clone(), YamlText::new(text))));
        }
        let is_written = self.opened.get_mut(file).and_then(|text| text.set(&address.nested_paths, value)).is_some();
        self.edited.extend(is_written.then(|| file.clone()));
        is_written
    }

    /// Appends `items` to a list that was written before, in one edit.
    pub(super) fn extend_list(&mut self, address: &YamlAddress, items: Vec<Value>) -> Option<()> {
        let text = self.opened.get_mut(&address.file)?;
        let mut list = text.read(address.nested_paths.first()?)?;
        list.as_array_mut()?.extend(items);
        text.set(&address.nested_paths, &list)
    }

    pub(super) fn create_file(&mut self, file: PathBuf, text: String) {
        self.created.entry(file.parent().unwrap_or(&file).to_owned()).or_default().push(file.clone());
        self.opened.insert(file.clone(), YamlText::new(text));
        self.edited.insert(file);
    }

    pub(super) fn contains(&self, file: &Path) -> bool {
        self.edited.contains(file)
    }

    pub(super) fn list_all(&self) -> EditedFileContents {
        self.copy_texts(self.edited.iter())
    }

    /// Returns the edited files among `inputs`, and the new files beside them.
    pub(super) fn list_for_inputs(&self, inputs: &BTreeSet<PathBuf>) -> EditedFileContents {
        let folders: BTreeSet<&Path> = inputs.iter().filter_map(|input| input.parent()).collect();
        let created = folders.into_iter().filter_map(|folder| self.created.get(folder)).flatten();
        self.copy_texts(inputs.iter().filter(|input| self.contains(input)).chain(created))
    }

    fn copy_texts<'a>(&self, files: impl Iterator<Item = &'a PathBuf>) -> EditedFileContents {
        files.filter_map(|file| Some((file.clone(), self.opened.get(file)?.join()))).collect()
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::manifests::DocumentKeyPath;

    #[test]
    fn an_overlay_gets_its_edited_inputs_and_the_new_files_beside_them() {
        let file = PathBuf::from("/a/kustomization.yaml");
        let base = EditedFileContents::from([(file.clone(), "patches:\n- a\n".to_owned())]);
        let nested_paths = vec![DocumentKeyPath { document: 0, keys: vec!["patches".to_owned()] }];
        let list = YamlAddress { file: file.clone(), name: "".into(), nested_paths };
        let mut drafts = OverlayDrafts::default();
        assert!(drafts.try_write_value(&base, &list.join_keys(&["-"]), &json!("b")));
        drafts.extend_list(&list, vec![json!("c"), json!("d")]).unwrap();
        drafts.create_file("/a/patch.yaml".into(), "own".to_owned());
        drafts.create_file("/a/b/patch.yaml".into(), "other".to_owned());
        let texts: Vec<String> = drafts.list_for_inputs(&BTreeSet::from([file])).into_values().collect();
        assert_eq!(texts, ["patches:\n- a\n- b\n- c\n- d\n", "own"]);
    }
}
