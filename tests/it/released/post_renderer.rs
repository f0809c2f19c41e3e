//! `fix -` prints the objects that a release printed. Helm runs it at every upgrade, so a difference would restart a server.

use super::{
    RELEASE_0_3, RELEASE_0_4, RELEASE_0_5, RELEASE_0_6, RELEASE_0_7, RELEASE_0_8, RELEASE_0_9, file_of, files_in, read,
};
use crate::support::command::piped;
use crate::support::releases::documents;

#[test]
fn post_renderer_output_matches_release_0_3() {
    assert_prints_as_released(RELEASE_0_3, &[RELEASE_0_3], 7);
}

#[test]
fn post_renderer_output_matches_release_0_4() {
    assert_prints_as_released(RELEASE_0_4, &[RELEASE_0_3, RELEASE_0_4], 5);
}

#[test]
fn post_renderer_output_matches_release_0_5() {
    assert_prints_as_released(RELEASE_0_5, &[RELEASE_0_3, RELEASE_0_4, RELEASE_0_5], 2);
}

#[test]
fn post_renderer_output_matches_release_0_6() {
    assert_prints_as_released(RELEASE_0_6, &[RELEASE_0_3, RELEASE_0_4, RELEASE_0_5, RELEASE_0_6], 4);
}

#[test]
fn post_renderer_output_matches_release_0_7() {
    assert_prints_as_released(RELEASE_0_7, &[RELEASE_0_3, RELEASE_0_4, RELEASE_0_5, RELEASE_0_6, RELEASE_0_7], 5);
}

#[test]
fn post_renderer_output_matches_release_0_8() {
    let inputs = [RELEASE_0_3, RELEASE_0_4, RELEASE_0_5, RELEASE_0_6, RELEASE_0_7, RELEASE_0_8];
    assert_prints_as_released(RELEASE_0_8, &inputs, 5);
}

#[test]
fn post_renderer_output_matches_release_0_9() {
    let inputs = [RELEASE_0_3, RELEASE_0_4, RELEASE_0_5, RELEASE_0_6, RELEASE_0_7, RELEASE_0_8, RELEASE_0_9];
    assert_prints_as_released(RELEASE_0_9, &inputs, 5);
}

/// Fixes the manifests of the releases in `inputs`, once for each output that `release` recorded.
#[track_caller]
fn assert_prints_as_released(release: &str, inputs: &[&str], outputs: usize) {
    let mut manifests = Vec::new();
    for input in inputs {
        manifests.extend(files_in(&file_of(input, "manifests")).iter().map(read));
    }
    let manifests = manifests.join("---\n");
    let recorded = files_in(&file_of(release, "fixed"));
    assert_eq!(recorded.len(), outputs);
    for path in recorded {
        let name = path.file_stem().unwrap().to_str().unwrap();
        let mut arguments = vec!["fix", "-", "--no-config"];
        match name.split_once("--") {
            Some((profile, ruleset)) => arguments.extend(["--profile", profile, "--ruleset", ruleset]),
            None => arguments.extend(["--profile", name]),
        }
        let answer = piped(&arguments, manifests.as_str());
        assert_eq!(answer.code, 0, "{name}: {}", answer.err);
        let printed = documents(&answer.out);
        let expected = documents(&read(&path));
        assert_eq!(printed.len(), expected.len(), "{name}");
        for (printed, expected) in printed.iter().zip(&expected) {
            assert_eq!(printed, expected, "{name}");
        }
    }
}
