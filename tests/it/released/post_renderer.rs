//! The output of `fix -` changes only together with the ruleset. Helm runs it at every upgrade, so a difference restarts a
//! server.

use std::fs;

use super::{RELEASE_0_3, RELEASED_RULESETS, RELEASES, file_of, files_in, read};
use crate::support::command::{fix_stream, root};
use crate::support::releases::documents;
use crate::support::settings::NEWEST_RULESET;

const RECORDED: &str = "tests/fixtures/post-renderer/bounded.yaml";

#[test]
fn output_is_as_recorded() {
    let mut manifests = Vec::new();
    for release in RELEASES.into_iter().skip_while(|release| *release != RELEASE_0_3) {
        manifests.extend(files_in(&file_of(release, "manifests")).iter().map(read));
    }
    let answer = fix_stream(&["--no-config"], manifests.join("---\n"));
    assert_eq!(answer.code, 0, "{}", answer.err);
    let is_released = RELEASED_RULESETS.contains(&NEWEST_RULESET);
    if !is_released && std::env::var_os("PLIMSOLL_BLESS").is_some() {
        fs::write(root().join(RECORDED), &answer.out).unwrap();
    }
    let step = if is_released { "raise the ruleset, then run `make bless`" } else { "run `make bless`" };
    let (printed, recorded) = (documents(&answer.out), documents(&read(RECORDED)));
    assert_eq!(printed.len(), recorded.len(), "{step}");
    for (printed, recorded) in printed.iter().zip(&recorded) {
        assert_eq!(printed, recorded, "{step}");
    }
}
