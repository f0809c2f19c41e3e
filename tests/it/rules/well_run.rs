//! Well-run setups get nothing above info under the profile that fits them.

use std::fs;
use std::path::Path;

use crate::support::command::{corpus, plimsoll, root};

#[track_caller]
fn assert_quiet(file: &Path, profile: &str) {
    let arguments = ["check", file.to_str().unwrap(), "--profile", profile, "--all"];
    let answer = plimsoll(&arguments);
    assert!(answer.out.contains("1 Redis workload"), "{}{}", answer.out, answer.err);
    assert_eq!(answer.code, 0, "{} under {profile}:\n{}", file.display(), answer.out);
}

/// The first line of each file names its profile.
#[test]
fn well_run_fixtures_pass_check() {
    for entry in fs::read_dir(root().join("tests/fixtures/well-run")).unwrap() {
        let file = entry.unwrap().path();
        let text = fs::read_to_string(&file).unwrap();
        let (profile, _) = text.strip_prefix("# profile ").unwrap().split_once(':').unwrap();
        assert_quiet(&file, profile);
    }
}

#[test]
#[ignore = "needs ../shared/corpus"]
fn good_corpus_releases_pass_check_except_for_withdrawn_images() {
    let Some(corpus) = corpus("rules::well_run::good_corpus_releases_pass_check_except_for_withdrawn_images") else {
        return;
    };
    assert_quiet(&corpus.join("official-image-good/objects.yaml"), "baseline");
    // Docker Hub no longer serves the images that this chart names, however well it is set up.
    let chart = corpus.join("bitnami-redis-sentinel-good/objects.yaml");
    let report = plimsoll(&["check", chart.to_str().unwrap(), "--profile=baseline", "-o", "json"]).json();
    let findings = report["findings"].as_array().unwrap().iter().filter(|finding| finding["severity"] != "info");
    assert_eq!(findings.map(|finding| &finding["rule"]).collect::<Vec<_>>(), ["image-gone"]);
}
