//! What earlier releases stored (`tests/fixtures/released`) opens whole. The tests that need Helm or an API server are in
//! `chart::released`, `cluster::released` and `cluster::certificates::released`, so the filter `released::` runs them all.

mod answers;
mod exceptions;
mod findings;
mod namespaces;
mod outdated;
mod post_renderer;
mod rollouts;
mod settings;
pub(crate) mod stored;

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::Value;

use crate::support::command::root;

/// The released commits, the oldest first.
const RELEASES: [&str; 12] = [
    "df15a4f", "6d993d8", "544fe8d", "8f4318ca", "a863d077", "e6522db8", "2bb10f8e", "d6e44581", "bda2814d",
    "3ecb2c1c", "e23409b2", "6afc40d5",
];

/// The release 0.2.0: the first with a chart, a managed certificate, `plimsoll.toml` and baselines.
pub(crate) const RELEASE_0_2: &str = RELEASES[2];

/// The release 0.3.0: the first with plans and adoptions.
pub(crate) const RELEASE_0_3: &str = RELEASES[3];

/// The release 0.4.0: the first with purposes.
pub(crate) const RELEASE_0_4: &str = RELEASES[4];

/// The release 0.5.0: the first with receipts, and with exceptions that last hours.
const RELEASE_0_5: &str = RELEASES[5];

/// The release 0.6.0: the first with copies of images, and whose reports hold their settings and gate.
pub(crate) const RELEASE_0_6: &str = RELEASES[6];

/// The release 0.7.0: the first with the profile `bounded`, and whose marks hold findings.
pub(crate) const RELEASE_0_7: &str = RELEASES[7];

/// The release 0.8.0: the first whose adoptions record a limit.
pub(crate) const RELEASE_0_8: &str = RELEASES[8];

/// The release 0.9.0: the first that knows hardened and proxied images.
pub(crate) const RELEASE_0_9: &str = RELEASES[9];

/// The release 0.11.0: the first with start values.
pub(crate) const RELEASE_0_11: &str = RELEASES[10];

/// The release 0.12.0: the first that records a bounded server's peak, and the only one that wrote `maxmemory-clients`.
pub(crate) const RELEASE_0_12: &str = RELEASES[11];

/// The rulesets that the releases accepted as a pin. A user may have stored any of them.
pub(crate) const RELEASED_RULESETS: [&str; 10] =
    ["0.1", "0.2", "0.3", "0.4", "0.6", "0.7", "0.8", "0.9", "0.11", "0.12"];

/// Returns the path of a release's file, from the folder of the project.
pub(crate) fn file_of(release: &str, name: &str) -> String {
    format!("tests/fixtures/released/{release}/{name}")
}

pub(crate) fn read(path: impl AsRef<Path>) -> String {
    let path = root().join(path);
    fs::read_to_string(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

pub(crate) fn read_json(path: impl AsRef<Path>) -> Value {
    serde_json::from_str(&read(path)).unwrap()
}

fn files_in(folder: &str) -> Vec<PathBuf> {
    let mut files: Vec<PathBuf> = fs::read_dir(root().join(folder)).unwrap().map(|file| file.unwrap().path()).collect();
    files.sort();
    files
}

fn items(list: &Value) -> &[Value] {
    list.as_array().map_or(&[], Vec::as_slice)
}
