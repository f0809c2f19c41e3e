//! The files that the sweeps read. The unit tests use this file too.

use std::fs;
use std::path::{Path, PathBuf};

/// Lists the YAML files below a folder.
pub(crate) fn list_manifests(folder: &Path) -> Vec<PathBuf> {
    list_files(folder, &["yaml"])
}

/// Lists the files with these extensions, in order.
pub(crate) fn list_files(folder: &Path, extensions: &[&str]) -> Vec<PathBuf> {
    let mut paths: Vec<PathBuf> = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()).collect();
    paths.sort();
    let mut files = Vec::new();
    for path in paths {
        // Bombs take their time wherever they go off.
        if path.is_dir() && !path.ends_with("bombs") {
            files.extend(list_files(&path, extensions));
        } else if extensions.iter().any(|extension| path.extension() == Some(extension.as_ref())) {
            files.push(path);
        }
    }
    files
}
