//! Tests of the properties that every rule must have. They go through the rule folders and the rule registry.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use crate::kubernetes::{KindRole, LookupRecorder};
use crate::rules::define::info::{FixSafety, Stage};
use crate::rules::finding::applicability::Applicability;
use crate::rules::testing::{Fixture, read_example};
use crate::rules::{all, entries};

const SECTIONS: [&str; 7] =
    ["What it checks", "Why it matters", "Fails", "Fixed", "Parameters", "Fix safety", "Sources"];

#[test]
fn ids_are_unique_and_in_kebab_case() {
    let ids: BTreeSet<&str> = entries().map(|entry| entry.info.id).collect();
    assert_eq!(ids.len(), entries().count());
    let kebab = |id: &&str| {
        id.split('-')
            .all(|word| !word.is_empty() && word.bytes().all(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit()))
    };
    assert_eq!(ids.iter().find(|id| !kebab(id)), None);
}

#[test]
fn pages_have_all_sections_in_order() {
    for entry in entries() {
        let headings: Vec<&str> = entry.info.page.lines().filter_map(|line| line.trim().strip_prefix("## ")).collect();
        assert_eq!(headings, SECTIONS, "{}", entry.info.id);
    }
}

fn source_folder() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("src")
}

fn list_folder(folder: &Path) -> Vec<PathBuf> {
    fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()).collect()
}

/// Lists the folders of the rule groups, which are recognised by a `RULES` constant in their `mod.rs`.
fn list_rule_folders() -> Vec<PathBuf> {
    let mut groups = list_folder(&source_folder().join("rules"));
    groups.retain(|path| fs::read_to_string(path.join("mod.rs")).is_ok_and(|text| text.contains("const RULES:")));
    groups
}

#[test]
fn every_file_is_registered_in_its_group() {
    let mut files = BTreeSet::new();
    for group in list_rule_folders() {
        let name = group.file_name().unwrap().to_string_lossy().into_owned();
        for file in list_folder(&group) {
            let id = file.file_stem().unwrap().to_string_lossy().replace('_', "-");
            files.insert((name.clone(), id));
        }
        files.remove(&(name, "mod".to_owned()));
    }
    let registered = all().into_iter().map(|info| (info.group.to_owned(), info.id.to_owned())).collect();
    assert_eq!(files, registered);
}

#[test]
fn a_fix_that_can_be_applied_has_a_stage() {
    for info in all() {
        let is_applied = info.fix != FixSafety::Display;
        assert_eq!(info.stage.is_some(), is_applied, "{}", info.id);
        assert!(info.stage.is_none_or(|stage| Stage::ALL.contains(&stage)), "{}", info.id);
    }
}

#[test]
fn a_rule_needs_the_kind_that_its_fix_changes() {
    for info in all() {
        assert!(info.fixes_kind.is_none_or(|kind| info.needs.contains(&kind)), "{}", info.id);
    }
}

/// Adds the source code of each file at or below `path` to `sources`, without comments and tests.
fn collect_code(path: &Path, sources: &mut Vec<(PathBuf, String)>) {
    if path.is_dir() {
        for path in list_folder(path).iter().filter(|path| path.file_stem().is_some_and(|name| name != "tests")) {
            collect_code(path, sources);
        }
        return;
    }
    let text = fs::read_to_string(path).unwrap();
    let text = text.split("#[cfg(test)]\nmod tests").next().unwrap();
    let lines = text.lines().filter(|line| !line.trim_start().starts_with("//"));
    sources.push((path.to_owned(), lines.collect::<Vec<_>>().join("\n")));
}

/// No module outside `src/rules` may contain a rule's id. Other modules must read the rule's metadata instead.
#[test]
fn no_other_module_names_a_rule() {
    let mut sources = Vec::new();
    collect_code(&source_folder(), &mut sources);
    for (path, code) in sources.iter().filter(|(path, _)| !path.starts_with(source_folder().join("rules"))) {
        for info in all() {
            assert!(!code.contains(&format!("\"{}\"", info.id)), "{} names {}", path.display(), info.id);
        }
    }
}

/// Returns true if a rule that declares the fix safety `safety` may return a fix with the applicability `trust`.
fn is_allowed_by_fix_safety(safety: FixSafety, trust: Option<Applicability>) -> bool {
    match trust {
        None | Some(Applicability::Display) => true,
        Some(Applicability::Safe) => safety.is_ever_safe(),
        Some(Applicability::Unsafe) => safety.is_ever_safe() || safety == FixSafety::Unsafe,
    }
}

#[test]
fn failing_examples_fail_and_fixed_examples_pass() {
    // The examples of the group `releases` need Helm and Kustomize, so the tests in `tests/it` run them.
    for entry in entries().filter(|entry| entry.info.group != "releases") {
        let rule = entry.build(None).unwrap();
        let fails = Fixture::from_failing_example(entry.info.page).findings(&*rule);
        assert_eq!(fails.len(), 1, "{} fails: {fails:#?}", entry.info.id);
        let trust = fails[0].fix.as_ref().map(|fix| fix.applicability);
        assert!(is_allowed_by_fix_safety(entry.info.fix, trust), "{}: {trust:?}", entry.info.id);
        let fixed = Fixture::new(&read_example(entry.info.page, "Fixed")).findings(&*rule);
        assert!(fixed.is_empty(), "{} fixed: {fixed:#?}", entry.info.id);
    }
}

#[test]
fn a_rule_lists_only_the_kinds_that_it_declares() {
    for entry in entries() {
        let fixture = Fixture::from_failing_example(entry.info.page);
        let recorder = LookupRecorder::new(&fixture.inventory);
        fixture.findings_with_inventory(&*entry.build(None).unwrap(), &recorder);
        for lookup in recorder.list_lookups_worth_fetching() {
            let kind = lookup.kind().filter(|kind| kind.role == KindRole::Neighbour && kind.listed);
            // The engine lists the autoscalers itself before it raises a request.
            let kind =
                kind.filter(|kind| kind.name != "VerticalPodAutoscaler" || entry.info.stage != Some(Stage::Request));
            assert!(kind.is_none_or(|kind| entry.info.needs.contains(&kind.name)), "{}: {lookup:?}", entry.info.id);
        }
    }
}

#[test]
fn unknown_parameters_are_refused() {
    for entry in entries() {
        let error = entry.build(Some(&serde_json::json!({"nonsense": 1}))).unwrap_err().to_string();
        assert!(error.contains("nonsense"), "{}: {error}", entry.info.id);
    }
}

#[test]
fn a_rule_that_adds_a_directive_is_safe_only_on_create() {
    for info in entries().map(|entry| entry.info).filter(|info| info.adds_directive.is_some()) {
        assert_eq!(info.fix, FixSafety::SafeOnCreate, "{}: a new directive is unsafe on a running server", info.id);
    }
}
