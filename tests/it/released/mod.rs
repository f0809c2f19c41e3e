//! Options and stored data of earlier releases (`tests/fixtures/released`) keep working. The tests that need Helm or an API
//! server are in `chart::released`, `cluster::released` and `cluster::certificates::released`, so the filter `released::`
//! runs them all. `tests/api/check.py` does the same for the public Rust API.

mod exceptions;
mod findings;
mod post_renderer;
mod rollouts;
mod rulesets;
mod settings;
pub(crate) mod stored;

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use serde_json::Value;

use crate::support::command::{plimsoll, root};

/// The released commits, the oldest first.
const RELEASES: [&str; 10] = [
    "df15a4f", "6d993d8", "544fe8d", "8f4318ca", "a863d077", "e6522db8", "2bb10f8e", "d6e44581", "bda2814d", "3ecb2c1c",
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

/// Whether `--help` declares a flag or a variable. A mention in a description does not count.
fn declares(help: &str, option: &str) -> bool {
    if !option.starts_with("--") {
        return help.contains(&format!("[env: {option}=")) || help.contains(&format!("[env: {option}]"));
    }
    let heads = help.lines().filter(|line| line.starts_with("  -") || line.starts_with("      --"));
    heads.filter_map(|line| line.split([' ', '[', '=']).find(|word| word.starts_with("--"))).any(|flag| flag == option)
}

#[test]
fn every_option_and_variable_still_exists() {
    let mut helps: BTreeMap<String, String> = BTreeMap::new();
    for release in RELEASES {
        let options = read(file_of(release, "options.txt"));
        assert!(options.lines().count() > 90, "{release}");
        for line in options.lines() {
            let (command, option) = line.rsplit_once(' ').unwrap_or(("", line));
            let help = helps.entry(command.to_owned()).or_insert_with(|| {
                let words: Vec<&str> = command.split_whitespace().chain(["--help"]).collect();
                let answer = plimsoll(&words);
                assert_eq!(answer.code, 0, "`plimsoll {command}` of {release} is gone: {}", answer.err);
                answer.out
            });
            assert!(declares(help, option), "`plimsoll {command}` has lost {option} of {release}:\n{help}");
        }
    }
    assert!(!declares(&helps["check"], "--pol") && !declares(&helps["check"], "PLIMSOLL_POL"));
}

#[test]
fn sweeps_read_the_output_of_the_newest_release() {
    let output = format!("fixed/{}", crate::support::fixtures::NEWEST_OUTPUT);
    assert!(root().join(file_of(RELEASES[RELEASES.len() - 1], &output)).exists());
}
