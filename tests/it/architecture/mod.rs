//! Data flows one way: which module may import which, as docs/development/architecture.md has it, and no circle between files.

mod charts;
mod imports;
mod sentences;
mod source;
mod steps;

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use plimsoll::kubernetes::{Kind, KindRole};

use self::source::{SourceFile, read_all, rust_files};

/// A module, and the modules that it may import.
const MAY_IMPORT: [(&str, &[&str]); 32] = [
    ("purpose", &[]),
    ("trust", &[]),
    ("budget", &[]),
    ("redis", &[]),
    ("kubernetes", &["purpose", "budget"]),
    ("command", &["kubernetes"]),
    ("yaml", &[]),
    ("cel", &[]),
    ("needs", &["kubernetes", "budget"]),
    ("shell", &["needs", "budget"]),
    ("workload", &["shell", "needs", "redis", "kubernetes", "budget"]),
    ("operators", &["workload", "redis", "kubernetes", "budget"]),
    ("rules", &["purpose", "operators", "workload", "shell", "redis", "kubernetes"]),
    ("diagnosis", &["command", "rules", "workload", "redis", "kubernetes"]),
    ("patch", &["operators", "rules", "workload", "redis", "kubernetes"]),
    ("policy", &["purpose", "rules", "workload", "kubernetes", "yaml", "cel"]),
    ("engine", &["command", "purpose", "operators", "policy", "patch", "rules", "workload", "kubernetes"]),
    ("next", &["command", "manifests", "engine", "policy", "patch", "rules", "workload", "kubernetes"]),
    (
        "report",
        &[
            "next",
            "command",
            "diagnosis",
            "purpose",
            "impact",
            "manifests",
            "engine",
            "policy",
            "patch",
            "rules",
            "workload",
            "redis",
            "kubernetes",
            "yaml",
        ],
    ),
    ("manifests", &["purpose", "operators", "engine", "policy", "patch", "rules", "workload", "kubernetes", "yaml"]),
    ("cluster", &["policy", "kubernetes", "trust"]),
    ("admission", &["engine", "policy", "cluster", "kubernetes", "budget"]),
    (
        "audit",
        &[
            "next",
            "command",
            "purpose",
            "change",
            "diagnosis",
            "check",
            "impact",
            "operators",
            "report",
            "engine",
            "policy",
            "patch",
            "rules",
            "manifests",
            "cluster",
            "live",
            "workload",
            "kubernetes",
            "yaml",
        ],
    ),
    (
        "adopt",
        &[
            "next",
            "command",
            "change",
            "purpose",
            "operators",
            "report",
            "engine",
            "policy",
            "patch",
            "rules",
            "manifests",
            "cluster",
            "live",
            "workload",
            "kubernetes",
        ],
    ),
    ("live", &["diagnosis", "cluster", "rules", "workload", "redis", "kubernetes", "trust"]),
    ("sandbox", &["engine", "policy", "manifests", "kubernetes", "cel", "admission", "cluster"]),
    ("impact", &["operators", "engine", "policy", "patch", "manifests", "kubernetes", "cel"]),
    (
        "fix",
        &[
            "next",
            "change",
            "purpose",
            "manifests",
            "report",
            "engine",
            "policy",
            "patch",
            "rules",
            "workload",
            "redis",
            "kubernetes",
            "yaml",
        ],
    ),
    ("change", &["next", "manifests", "report", "engine", "policy", "rules", "workload", "kubernetes", "yaml"]),
    (
        "check",
        &[
            "change",
            "fix",
            "impact",
            "manifests",
            "report",
            "engine",
            "policy",
            "rules",
            "workload",
            "kubernetes",
            "yaml",
        ],
    ),
    ("sizing", &["purpose", "rules", "workload", "kubernetes"]),
    (
        "cli",
        &[
            "next",
            "command",
            "purpose",
            "redis",
            "kubernetes",
            "yaml",
            "workload",
            "operators",
            "rules",
            "patch",
            "policy",
            "engine",
            "report",
            "manifests",
            "cluster",
            "admission",
            "audit",
            "adopt",
            "live",
            "sandbox",
            "impact",
            "fix",
            "change",
            "check",
            "sizing",
        ],
    ),
];

/// The modules that compute: no I/O, no clock, no threads.
const CORE: [&str; 17] = [
    "command",
    "next",
    "diagnosis",
    "purpose",
    "operators",
    "budget",
    "redis",
    "kubernetes",
    "yaml",
    "cel",
    "needs",
    "shell",
    "workload",
    "rules",
    "patch",
    "policy",
    "engine",
];

/// What would be I/O or concurrency in a module that has none.
const IO: [&str; 10] = [
    "std::fs",
    "net::Tcp",
    "std::io",
    "std::env",
    "std::process",
    "std::time",
    "tokio::",
    "hyper::",
    "kube::",
    "thread::",
];

/// The one file that starts a thread: the parser of CEL is not ours, and needs a stack of its own.
const STARTS_THREAD: &str = "src/cel/expression.rs";

/// Names and fields of operators that neither the table of kinds nor a folder of `src/operators` gives, in lower case.
const OF_OPERATORS: [&str; 8] = [
    "freshworks",
    "hyperspike",
    "kubeblocks",
    "valkey-operator",
    "redisconfig",
    "customconfig",
    "dynamicconfig",
    "ignoreannotations",
];

fn in_module<'a>(files: &'a BTreeMap<String, SourceFile>, module: &'a str) -> impl Iterator<Item = &'a SourceFile> {
    files
        .iter()
        .filter(move |(path_in_crate, _)| path_in_crate.split("::").next() == Some(module))
        .map(|(_, file)| file)
}

/// The modules behind `crate::`.
fn imported_modules(code: &str) -> impl Iterator<Item = &str> {
    code.split("crate::").skip(1).map(|rest| {
        let end = rest.find(|letter: char| !letter.is_ascii_lowercase()).unwrap_or(rest.len());
        rest.get(..end).unwrap_or_default()
    })
}

#[test]
fn modules_import_only_allowed_modules() {
    let files = read_all();
    for (module, allowed) in MAY_IMPORT {
        for file in in_module(files, module) {
            let mut modules = imported_modules(&file.code);
            let wrong = modules.find(|name| *name != module && !name.is_empty() && !allowed.contains(name));
            assert_eq!(wrong, None, "{} may import {allowed:?} only", file.path.display());
        }
    }
}

#[test]
fn architecture_doc_matches_the_import_table() {
    let page = include_str!("../../../docs/development/architecture.md");
    for (module, allowed) in MAY_IMPORT {
        let row = page.lines().find(|line| line.starts_with(&format!("| `{module}` |"))).unwrap();
        let shown = row.trim_end_matches(" |").rsplit(" | ").next().unwrap();
        let expected = match module {
            "cli" => "all".to_owned(),
            _ if allowed.is_empty() => "nothing here".to_owned(),
            _ => allowed.join(", "),
        };
        assert_eq!(shown, expected, "{module} in docs/development/architecture.md");
    }
}

#[test]
fn every_module_is_in_the_import_table() {
    let source = Path::new(env!("CARGO_MANIFEST_DIR")).join("src");
    let folders = fs::read_dir(source).unwrap().map(|entry| entry.unwrap().path()).filter(|path| path.is_dir());
    for folder in folders {
        let name = folder.file_name().unwrap().to_string_lossy().into_owned();
        assert!(MAY_IMPORT.iter().any(|(module, _)| *module == name), "src/{name} is not in the table");
    }
}

#[test]
fn source_files_have_no_import_cycle() {
    let files = read_all();
    assert!(files.len() > 100, "only {} files were read", files.len());
    let imports = imports::imports(files);
    assert!(imports["rules::memory::maxmemory_missing"].contains("workload::model"), "{imports:#?}");
    assert_eq!(imports::circle(&imports), None);
}

#[test]
fn modules_do_not_reexport_items_of_other_modules() {
    for (path_in_crate, file) in read_all() {
        let module = path_in_crate.split("::").next().unwrap_or_default();
        let offered =
            file.uses.iter().filter(|used| used.is_offered && used.path.first().is_some_and(|first| first == "crate"));
        let foreign: Vec<String> = offered
            .filter(|used| used.path.get(1).is_some_and(|other| other != module))
            .map(|used| used.path.join("::"))
            // The model's facts hold these.
            .filter(|path| !(path_in_crate == "workload" && path.starts_with("crate::needs::")))
            .collect();
        assert!(foreign.is_empty(), "{path_in_crate} offers {foreign:?}");
    }
}

#[test]
fn directory_modules_use_mod_rs() {
    for file in read_all().values() {
        let folder = file.path.with_extension("");
        assert!(!folder.is_dir(), "{} and {}: write {0}/mod.rs", folder.display(), file.path.display());
    }
}

#[test]
fn the_core_does_no_input_or_output() {
    let files = read_all();
    for module in CORE {
        for file in in_module(files, module) {
            let is_allowed = |name: &str| name == "thread::" && file.path.ends_with(STARTS_THREAD);
            let found = IO.iter().find(|name| file.code.contains(**name) && !is_allowed(name));
            assert_eq!(found, None, "{}", file.path.display());
        }
    }
}

/// `audit` and `live` may not import `adopt`, so they reach neither the commands that write nor the annotations.
#[test]
fn only_adopt_writes_to_servers_and_workloads() {
    for (path_in_crate, file) in read_all() {
        let is_allowed = ["adopt::apply", "adopt::undo", "adopt::write"].contains(&path_in_crate.as_str());
        let is_offered = ["live", "live::route", "live::pod_servers", "cluster", "cluster::annotations"];
        let writes = ["OpenServer", "Annotator"].iter().any(|name| file.code.contains(name));
        assert!(!writes || is_allowed || is_offered.contains(&path_in_crate.as_str()), "{path_in_crate}");
    }
}

/// A pin is compared once, when a policy is loaded. Comments, texts and tests count too.
#[test]
fn no_rule_and_no_part_of_the_engine_knows_a_ruleset() {
    let source = Path::new(env!("CARGO_MANIFEST_DIR")).join("src");
    let mut files = rust_files(&source);
    files.retain(|path| {
        let text = fs::read_to_string(path).unwrap();
        text.contains("Ruleset") || text.contains("ruleset")
    });
    assert!(files.contains(&source.join("policy/ruleset.rs")) && files.len() <= 35, "{files:#?}");
    for module in CORE.into_iter().filter(|module| *module != "policy") {
        assert_eq!(files.iter().find(|path| path.starts_with(source.join(module))), None);
    }
}

/// Comments, texts and tests count too: a new operator touches nothing in `engine/`.
#[test]
fn the_engine_names_no_operator() {
    let source = Path::new(env!("CARGO_MANIFEST_DIR")).join("src");
    let mut names = Vec::from(OF_OPERATORS.map(str::to_owned));
    for kind in Kind::all().iter().filter(|kind| kind.role == KindRole::Workload && kind.template.is_none()) {
        names.push(kind.group().to_owned());
        names.extend((kind.name != "Redis").then(|| kind.name.to_lowercase()));
    }
    for path in fs::read_dir(source.join("operators")).unwrap().map(|entry| entry.unwrap().path()) {
        // Valkey is also a server.
        if path.is_dir() && !path.ends_with("valkey") {
            names.push(path.file_name().unwrap().to_string_lossy().into_owned());
        }
    }
    for path in rust_files(&source.join("engine")) {
        // The model's `is_dragonfly` is about the server, whoever deploys it.
        let text = fs::read_to_string(&path).unwrap().to_lowercase().replace(".is_dragonfly()", "");
        assert_eq!(names.iter().find(|name| text.contains(*name)), None, "{}", path.display());
    }
}
