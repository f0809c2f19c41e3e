//! Names the cluster of each file that `plimsoll report --combine` reads.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use crate::cli::failure::CliError;
use crate::kubernetes::to_printable_line;
use crate::report::SavedReport;

/// Names each report after its cluster, or else after its file. Fails if two reports are of one cluster.
pub(super) fn name_clusters(files: &[PathBuf], reports: &mut [SavedReport]) -> Result<(), CliError> {
    let mut taken: Vec<String> = reports.iter().filter_map(SavedReport::audited_cluster).map(str::to_owned).collect();
    let mut files_by_name: BTreeMap<String, &Path> = BTreeMap::new();
    for (file, _) in files.iter().zip(&*reports).filter(|(_, report)| report.audited_cluster().is_none()) {
        taken.push(file_stem(file));
    }
    for (file, report) in files.iter().zip(reports) {
        let name = match report.audited_cluster() {
            Some(cluster) => cluster.to_owned(),
            // As with prod/audit.json and staging/audit.json.
            None if taken.iter().filter(|name| **name == file_stem(file)).count() > 1 => {
                file.strip_prefix(".").unwrap_or(file).display().to_string()
            }
            None => file_stem(file),
        };
        if let Some(other) = files_by_name.insert(name.clone(), file) {
            return Err(CliError::Usage(to_printable_line(&format!(
                "{} and {} are both reports of the cluster {name}; give one file for each cluster, or leave out \
                 --combine to see a trend. If two clusters share that name, rename one context and audit it again",
                other.display(),
                file.display()
            ))));
        }
        report.prepare_to_combine(name);
    }
    Ok(())
}

fn file_stem(file: &Path) -> String {
    file.file_stem().unwrap_or_default().to_string_lossy().into_owned()
}
