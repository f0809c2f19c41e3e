//! The law over all manifests: after `fix`, `check` has no Safe fix and admission no patch, no comment is lost, and a second
//! run changes nothing. Only a large step that `fix` names may be left. What it holds back for a deployed server needs `--new`.

use std::fs;
use std::path::Path;

use serde_json::Value;

use crate::support::command::{plimsoll, root};
use crate::support::fixtures::list_files;
use crate::support::left_out::left_out;
use crate::support::repository::Repository;
use crate::support::settings::TestSettings;

/// The fixtures with a rule that the webhook fixes, although `fix` rightly calls that unsafe.
const FIXED_ONLY_AT_ADMISSION: [(&str, &str); 4] = [
    // The webhook bounds a synced Pod like a new one, and `fix` goes by its old claim.
    ("harm/vcluster-pod-after-drain.yaml", "maxmemory-missing"),
    // Only the files show that the server behind a proxy is a queue, which a maxmemory would make evict.
    ("post-renderer/bounded.yaml", "maxmemory-missing"),
    ("e6522db8/manifests/proxied.yaml", "maxmemory-missing"),
    // The mark owns the maxmemory of an older profile, which a create derives again.
    ("e23409b2/old-defaults.json", "fork-headroom-thin"),
];

/// Lists what follows a `#` on each line.
pub(super) fn list_comments(text: &str) -> Vec<&str> {
    let mut comments = Vec::new();
    for line in text.lines().map(str::trim_start) {
        comments.extend(line.strip_prefix('#').or_else(|| Some(line.split_once(" # ")?.1)));
    }
    comments
}

/// Returns true if the output of `fix` names a large step, and the finding is that step or depends on it.
fn waits_for_large_step(finding: &Value, output: &str) -> bool {
    let [rule, subject] = ["rule", "subject"].map(|field| finding[field].as_str().unwrap());
    let is_named = |rule: &str| output.contains(&format!("\n  {rule} ({subject})\n    the request "));
    if rule != "maxmemory-missing" {
        return is_named(rule);
    }
    // A maxmemory waits with its first limit, or with the request that its operator demands.
    let advice = finding["fix"]["description"].as_str().unwrap_or_default();
    output.contains("was no ceiling:")
        || (advice.contains("first raise the memory request") && is_named("memory-request-below-limit"))
}

/// Fixes a copy of a file. Returns whether that changed it, or the part of the law that is broken.
fn fix_copy(original: &Path, options: &[&str]) -> Result<bool, String> {
    let folder = tempfile::tempdir().unwrap();
    let copy = folder.path().join("manifests").with_extension(original.extension().unwrap());
    let before = fs::read(original).unwrap();
    fs::write(&copy, &before).unwrap();
    let name = copy.to_str().unwrap();
    let answer = plimsoll(&[&["fix", name], options].concat());
    let after = fs::read(&copy).unwrap();
    let is_encrypted = String::from_utf8_lossy(&before).contains("\nsops:");
    let refusal = if is_encrypted { "SOPS has encrypted it" } else { "is shared through a YAML anchor" };
    let is_undecoded = std::str::from_utf8(&before).is_err() && answer.err.contains("bytes that are not UTF-8");
    if (answer.err.contains(refusal) || is_undecoded) && after == before {
        return Ok(false);
    }
    if answer.err.contains("not fixed") {
        return Err(answer.err);
    }
    let [old, new] = [&before, &after].map(|bytes| String::from_utf8_lossy(bytes));
    // JSON has comments only in scripts, where the rest of the line is more than the comment.
    let has_lost_comment = if copy.extension().is_some_and(|extension| extension == "json") {
        old.matches(" # ").count() != new.matches(" # ").count()
    } else {
        list_comments(&old) != list_comments(&new)
    };
    if has_lost_comment {
        return Err("a comment is lost".to_owned());
    }
    if old.matches("plimsoll.dev/applied").count() != new.matches("plimsoll.dev/applied").count() {
        return Err("a mark is written".to_owned());
    }
    let is_held_back =
        answer.out.contains("Held back for the sake of a deployed server") || answer.out.contains("Only --new writes");
    if is_held_back && !options.contains(&"--new") {
        return fix_copy(original, &[options, &["--new"]].concat());
    }
    let policy: Vec<&str> = options.iter().copied().filter(|option| !["--unsafe", "--new"].contains(option)).collect();
    let report = plimsoll(&[&["check", name, "-o", "json"], policy.as_slice()].concat()).json();
    for finding in report["findings"].as_array().unwrap().iter().filter(|finding| finding["suppressedBy"].is_null()) {
        let is_over_quota = answer.out.contains(&format!("{} is not fixed: ", finding["rule"].as_str().unwrap()));
        if !options.contains(&"--unsafe") && waits_for_large_step(finding, &answer.out) {
            continue;
        }
        let is_safe = finding["fix"]["applicability"] == "safe";
        let is_excused =
            FIXED_ONLY_AT_ADMISSION.iter().any(|(file, rule)| original.ends_with(file) && finding["rule"] == *rule);
        if (is_safe && !is_over_quota) || (finding["action"] == "mutate" && !is_excused) {
            return Err(format!("left: {finding}"));
        }
    }
    if after != before && !plimsoll(&[&["fix", "--diff", name], options].concat()).out.is_empty() {
        return Err("a second run changes it".to_owned());
    }
    Ok(after != before)
}

#[track_caller]
fn holds_in(folder: &Path, options: &[&str]) {
    let (mut changed, mut broken) = (0, Vec::new());
    for file in list_files(folder, &["yaml", "json"]) {
        match fix_copy(&file, options) {
            Ok(is_changed) => changed += usize::from(is_changed),
            Err(why) => broken.push(format!("{}: {why}", file.display())),
        }
    }
    assert!(broken.is_empty(), "{}", broken.join("\n"));
    assert!(changed > 0, "nothing was fixed in {}", folder.display());
}

#[test]
#[ignore = "long: `make test-all` runs it"]
fn fix_is_complete_and_idempotent_for_all_fixtures() {
    holds_in(&root().join("tests/fixtures"), &[]);
}

#[test]
fn maxmemory_that_depends_on_a_request_fix_is_written_in_the_same_run() {
    let file = root().join("tests/fixtures/operators/to-fix.yaml");
    assert_eq!(fix_copy(&file, &[]), Ok(true));
    assert_eq!(fix_copy(&file, &["--unsafe"]), Ok(true));
}

#[test]
fn sentinels_are_held_back_for_their_own_servers() {
    let manifests = fs::read_to_string(root().join("tests/fixtures/operators/to-fix.yaml")).unwrap();
    let caches = Repository::new(&[("plimsoll.toml", "[[purpose]]\nvalue = 'cache'\n"), ("redis.yaml", &manifests)]);
    let said = caches.plimsoll("fix . --diff --memory 1Gi").err;
    for servers in ["rfr-failover", "replicated"] {
        assert_eq!(said.matches(&format!("deploy the changes of StatefulSet shop/{servers},")).count(), 1, "{said}");
    }
}

#[test]
fn fix_is_complete_and_idempotent_for_release_fixtures() {
    holds_in(&root().join("tests/fixtures/releases"), &[]);
    let recommended = TestSettings::recommended().flags();
    holds_in(&root().join("tests/fixtures/releases"), &recommended.iter().map(String::as_str).collect::<Vec<_>>());
    holds_in(&root().join("tests/fixtures/releases"), &["--unsafe", "--profile", "cache"]);
}

#[test]
#[ignore = "long: `make test-all` runs it"]
fn fix_is_complete_and_idempotent_for_public_charts_and_operators() {
    const TEST: &str = "fix_is_complete_and_idempotent_for_public_charts_and_operators";
    for name in ["corpus", "charts", "operators"] {
        let folder = root().join("../shared").join(name);
        if folder.is_dir() {
            holds_in(&folder, &[]);
        } else {
            left_out(TEST, &format!("../shared/{name} is absent"));
        }
    }
}
