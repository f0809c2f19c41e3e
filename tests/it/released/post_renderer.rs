//! `fix -` prints the objects that a release printed. Helm runs it at every upgrade, so a difference would restart a server.

use super::{RELEASE_0_3, file_of, files_in, read};
use crate::support::command::piped;
use crate::support::releases::documents;

#[test]
fn fix_prints_the_same_objects() {
    let mut manifests = Vec::new();
    for path in files_in(&file_of(RELEASE_0_3, "manifests")) {
        manifests.push(read(path));
    }
    let manifests = manifests.join("---\n");
    let recorded = files_in(&file_of(RELEASE_0_3, "fixed"));
    assert_eq!(recorded.len(), 7);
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
