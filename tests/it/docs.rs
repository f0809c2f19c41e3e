//! What README.md and docs/ say is so: commands are run, manifests are read, links lead somewhere.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::{Mutex, PoisonError};

use plimsoll::kubernetes::{Kind, KindRole};
use plimsoll::policy::Policies;
use serde_json::Value;

use crate::support::command::{piped, root};
use crate::support::renewal::{assert_file_holds, is_blessing};
use crate::support::settings::NEWEST_RULESET;
use crate::support::statefulset::statefulset;

/// Stands in a page for any lines of an output.
const ELISION: &str = "...\n";

/// The folders whose pages are tested.
const FOLDERS: [&str; 5] = ["", "docs", "docs/development", "docs/reference", "docs/rules"];

/// The page whose commands need a cluster. `chart::tutorial` runs them.
pub(crate) const TUTORIAL: &str = "docs/tutorial.md";

/// Held while a test renews a page, since two tests may write the same one.
static RENEWAL: Mutex<()> = Mutex::new(());

/// One block between three backticks.
pub(crate) struct Block {
    page: String,
    line: usize,
    pub(crate) language: String,
    pub(crate) text: String,
}

impl Block {
    /// Runs each command of a `console` block, and compares its output with the page.
    pub(crate) fn check_commands(&self, mut run: impl FnMut(&str) -> String) {
        let mut parts = self.text.split("$ ");
        assert_eq!(parts.next(), Some(""), "{}:{}: starts with no command", self.page, self.line);
        let mut text = String::new();
        for part in parts {
            let (command, expected) = part.split_once('\n').unwrap();
            let printed = run(command);
            text.extend(["$ ", command, "\n"]);
            if shows(&printed, expected) {
                text.push_str(expected);
                continue;
            }
            let place = format!("{}:{}: $ {command}", self.page, self.line);
            assert!(is_blessing(), "{place}\nis said to print\n{expected}\nand prints\n{printed}");
            text.push_str(&renewed(expected, &printed));
        }
        if text != self.text {
            let _renewal = RENEWAL.lock().unwrap_or_else(PoisonError::into_inner);
            let file = root().join(&self.page);
            let page = fs::read_to_string(&file).unwrap();
            fs::write(file, page.replacen(&self.text, &text, 1)).unwrap();
        }
    }
}

fn markdown(folder: &Path) -> Vec<PathBuf> {
    let mut pages: Vec<PathBuf> = fs::read_dir(folder)
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .filter(|path| path.extension().is_some_and(|ending| ending == "md"))
        .collect();
    pages.sort();
    pages
}

fn blocks() -> Vec<Block> {
    let pages = FOLDERS.iter().flat_map(|folder| markdown(&root().join(folder)));
    pages.flat_map(|page| blocks_of(&page)).collect()
}

pub(crate) fn blocks_of(path: &Path) -> Vec<Block> {
    let page = path.strip_prefix(root()).unwrap().display().to_string();
    let mut blocks: Vec<Block> = Vec::new();
    let mut inside = false;
    for (index, line) in fs::read_to_string(path).unwrap().lines().enumerate() {
        match (line.strip_prefix("```"), inside) {
            (Some(language), false) => {
                let (page, language) = (page.clone(), language.to_owned());
                blocks.push(Block { page, line: index + 1, language, text: String::new() });
                inside = true;
            }
            (Some(_), true) => inside = false,
            (None, true) => {
                let block = blocks.last_mut().unwrap();
                block.text.push_str(line);
                block.text.push('\n');
            }
            (None, false) => {}
        }
    }
    assert!(!inside, "{page}: a block has no end");
    blocks
}

#[test]
fn documented_commands_print_the_documented_output() {
    let mut blocks = blocks();
    blocks.retain(|block| block.language == "console" && block.page != TUTORIAL);
    assert!(blocks.len() >= 6, "{}", blocks.len());
    for block in &blocks {
        block.check_commands(output);
    }
}

#[test]
fn report_commands_of_the_readme_run_on_its_cluster() {
    let blocks = blocks_of(&root().join("README.md"));
    let block = blocks.iter().find(|block| block.text.contains("plimsoll report ")).unwrap();
    let dump = root().join("tests/fixtures/readme/cluster.yaml");
    let script = block.text.replace("audit -A", &format!("audit -A --no-exit-codes --from-dump='{}'", dump.display()));
    let folder = tempfile::tempdir().unwrap();
    let printed = output(&format!("set -e\ncd '{}'\n{script}echo each command passed", folder.path().display()));
    assert!(printed.contains("each command passed"), "{printed}");
}

/// What a command of a page prints.
fn output(command: &str) -> String {
    let program = Path::new(env!("CARGO_BIN_EXE_plimsoll")).parent().unwrap();
    let path = format!("{}:{}", program.display(), std::env::var("PATH").unwrap_or_default());
    let mut shell = Command::new("sh");
    shell.arg("-c").arg(command).current_dir(root()).env_clear().env("PATH", path).stdin(Stdio::null());
    let output = shell.output().unwrap();
    [output.stdout, output.stderr].map(|bytes| String::from_utf8(bytes).unwrap()).concat()
}

/// What a page is to show now: what it left out before stays left out.
fn renewed(expected: &str, found: &str) -> String {
    let diff = similar::TextDiff::from_lines(expected, found);
    let mut text = String::new();
    for operation in diff.ops() {
        let old = &diff.old_slices()[operation.old_range()];
        let new = &diff.new_slices()[operation.new_range()];
        let first = old.iter().position(|line| *line == ELISION);
        let last = old.iter().rposition(|line| *line == ELISION);
        // As many lines as were shown before the first elision, and behind the last one.
        let shown = first.zip(last).map(|(first, last)| (first, old.len() - last - 1));
        match shown {
            Some((before, behind)) if before + behind <= new.len() => {
                text.push_str(&new[..before].concat());
                text.push_str(ELISION);
                text.push_str(&new[new.len() - behind..].concat());
            }
            _ => text.push_str(&new.concat()),
        }
    }
    text
}

#[test]
fn regenerated_output_block_keeps_its_ellipses() {
    let found = "one\ntwo\nthree\nfour\nfive\n";
    for (expected, renewed_to) in [
        ("one\n...\nfive\n", "one\n...\nfive\n"),
        ("one\n2\n...\nfive\n", "one\ntwo\n...\nfive\n"),
        ("one\n...\n4\nfive\n", "one\n...\nfour\nfive\n"),
        ("one\n2\nthree\n...\n", "one\ntwo\nthree\n...\n"),
        ("one\nfive\n", found),
    ] {
        let text = renewed(expected, found);
        assert_eq!(text, renewed_to, "{expected}");
        assert!(shows(found, &text), "{text}");
    }
}

/// Whether a text is what a page shows of it: `...` stands for any lines.
fn shows(found: &str, expected: &str) -> bool {
    let mut rest: Vec<&str> = found.lines().map(str::trim_end).collect();
    let parts: Vec<Vec<&str>> =
        expected.lines().collect::<Vec<_>>().split(|line| *line == "...").map(<[&str]>::to_vec).collect();
    let last = parts.len() - 1;
    for (index, part) in parts.iter().enumerate() {
        let at = match (index, index == last) {
            (0, true) => (rest == *part).then_some(0),
            (0, false) => rest.starts_with(part).then_some(0),
            (_, true) => rest.ends_with(part).then(|| rest.len() - part.len()),
            (_, false) if part.is_empty() => Some(0),
            (_, false) => rest.windows(part.len()).position(|lines| lines == part.as_slice()),
        };
        let Some(at) = at else { return false };
        rest.drain(..at + part.len());
    }
    true
}

#[test]
fn output_block_must_match_exactly_except_at_ellipses() {
    let found = "one\ntwo\nthree\nfour\n";
    for good in ["one\ntwo\nthree\nfour\n", "one\n...\n", "...\nthree\n...\n", "one\n...\nthree\nfour\n", "...\n"] {
        assert!(shows(found, good), "{good}");
    }
    for bad in ["one\n", "two\n...\n", "...\nthree\n", "one\n...\nfive\n...\n", "...\nthree\n...\ntwo\n...\n", ""] {
        assert!(!shows(found, bad), "{bad}");
    }
}

#[test]
fn documented_manifests_and_policies_parse() {
    let (mut policies, mut objects) = (0, 0);
    for Block { page, line, language, text } in blocks() {
        let place = format!("{page}:{line}");
        match language.as_str() {
            "yaml" if text.contains("kind: RedisPolicy") => {
                policies += 1;
                Policies::parse(&[(place, text)]).unwrap_or_else(|diagnostics| panic!("{diagnostics}"));
            }
            "yaml" => {
                objects += 1;
                let read: Result<Vec<Value>, _> = serde_saphyr::from_multiple(&text);
                assert!(read.is_ok(), "{place}: {:?}", read.err());
            }
            "json" => drop(serde_json::from_str::<Value>(&text).unwrap_or_else(|error| panic!("{place}: {error}"))),
            _ => {}
        }
    }
    assert!(policies >= 3 && objects >= 20, "{policies} {objects}");
}

/// A reader may apply them all: none may clash with another, or weaken the installation.
#[test]
fn documented_policies_neither_conflict_nor_weaken_the_profile() {
    let mut examples = blocks();
    examples.retain(|block| block.language == "yaml" && block.text.contains("kind: RedisPolicy\n"));
    let policies = examples.into_iter().map(|block| block.text).collect::<Vec<_>>().join("---\n");
    let installed = ["--profile=production", "--write-to=pods"];
    assert_eq!(piped(&[&["policy", "check", "-"], &installed[..]].concat(), policies.clone()).out, "1 file ok\n");

    let redis = statefulset("cart").namespace("unnamed").build();
    let audit = ["audit", "--from-dump=-", "--profile=production", "-o", "json"];
    let beside = piped(&audit, format!("{policies}---\n{redis}"));
    assert_eq!(beside.err, "");
    assert_eq!(beside.json()["summary"]["byRule"], piped(&audit, redis.to_string()).json()["summary"]["byRule"]);
}

#[test]
fn documented_dump_command_includes_every_audited_kind() {
    let page = fs::read_to_string(root().join("docs/audit.md")).unwrap();
    let command = page.lines().find(|line| line.ends_with("> dump.yaml")).unwrap();
    let named: Vec<&str> = command.split([' ', ',']).collect();
    for kind in Kind::all().iter().filter(|kind| kind.role != KindRole::Revision) {
        let in_full = format!(" {}.{}", kind.plural, kind.group());
        let is_named = if kind.group().contains('.')
            && !["networking.k8s.io", "scheduling.k8s.io", "storage.k8s.io"].contains(&kind.group())
        {
            page.contains(&in_full)
        } else {
            named.contains(&kind.short) || named.contains(&kind.plural)
        };
        assert!(is_named, "docs/audit.md: `{command}` lacks {}", kind.plural);
    }
    assert!(page.contains(" mutatingwebhookconfigurations."), "the forecast depends on the webhook's selector");
}

/// Returns `page` with this version in each tag of Plimsoll's image, and the newest ruleset in each pin.
fn with_current_versions(page: &str) -> String {
    let tag = regex::Regex::new(r"(plimsoll:|IMAGE:)\d+\.\d+\.\d+").unwrap();
    let pin = regex::Regex::new(r#"(--ruleset[ =]|ruleset = ")\d+\.\d+"#).unwrap();
    let page = tag.replace_all(page, concat!("${1}", env!("CARGO_PKG_VERSION")));
    pin.replace_all(&page, format!("${{1}}{NEWEST_RULESET}").as_str()).into_owned()
}

#[test]
fn only_image_tags_and_pins_get_the_current_versions() {
    let old = "plimsoll:0.1.0 --ruleset=0.1 ruleset = \"0.2\" redis:7.4.1, from 0.1.0";
    let version = env!("CARGO_PKG_VERSION");
    assert_eq!(
        with_current_versions(old),
        format!("plimsoll:{version} --ruleset={NEWEST_RULESET} ruleset = \"{NEWEST_RULESET}\" redis:7.4.1, from 0.1.0")
    );
}

#[test]
fn the_manual_names_the_current_image_and_ruleset() {
    let _renewal = RENEWAL.lock().unwrap_or_else(PoisonError::into_inner);
    let mut pages = vec![root().join("README.md")];
    pages.extend(markdown(&root().join("docs")));
    pages.extend(markdown(&root().join("docs/reference")));
    for file in pages {
        let page = fs::read_to_string(&file).unwrap();
        let current = with_current_versions(&page);
        // Other modules renew some of these pages meanwhile.
        if current != page {
            assert_file_holds(&file, &current);
        }
    }
}

/// The anchors that GitHub gives to the headings of a page.
fn anchors(page: &Path) -> Vec<String> {
    let text = fs::read_to_string(page).unwrap();
    let mut anchors = Vec::new();
    for heading in text.lines().filter(|line| line.starts_with('#')) {
        let mut anchor = heading.trim_start_matches('#').trim().to_lowercase().replace(' ', "-");
        anchor.retain(|letter| letter.is_alphanumeric() || matches!(letter, '-' | '_'));
        anchors.push(anchor);
    }
    anchors
}

/// Links within the project lead to a file, and to a heading in it.
#[test]
fn relative_links_and_anchors_resolve() {
    let mut broken = Vec::new();
    for page in FOLDERS.iter().flat_map(|folder| markdown(&root().join(folder))) {
        let text = fs::read_to_string(&page).unwrap();
        let links = text.split("](").skip(1).filter_map(|rest| rest.split(')').next());
        for link in links.filter(|link| !link.contains("://")) {
            let (file, anchor) = link.split_once('#').unwrap_or((link, ""));
            let target = if file.is_empty() { page.clone() } else { page.with_file_name(file) };
            if !target.exists() || !(anchor.is_empty() || anchors(&target).iter().any(|found| found == anchor)) {
                broken.push(format!("{}: {link}", page.display()));
            }
        }
    }
    assert!(broken.is_empty(), "{broken:#?}");
}

#[test]
fn the_index_lists_all_pages() {
    let index = fs::read_to_string(root().join("docs/README.md")).unwrap();
    for page in ["docs", "docs/reference", "docs/development"].iter().flat_map(|folder| markdown(&root().join(folder)))
    {
        let link = format!("]({})", page.strip_prefix(root().join("docs")).unwrap().display());
        assert!(page.ends_with("README.md") || index.contains(&link), "docs/README.md lacks {}", page.display());
    }
}

/// Messages, help texts and comments name pages by their path.
#[test]
fn doc_paths_referenced_in_code_exist() {
    let path = regex::Regex::new(r"(?:^|[\s(`\x22])((?:docs|deploy|certs)/[a-zA-Z/-]+\.md)").unwrap();
    let mut due: Vec<PathBuf> = ["src", "deploy", "certs", "Makefile"].map(|name| root().join(name)).into();
    let mut named = 0;
    while let Some(file) = due.pop() {
        if file.is_dir() {
            due.extend(fs::read_dir(&file).unwrap().map(|entry| entry.unwrap().path()));
            continue;
        }
        for found in path.captures_iter(&String::from_utf8_lossy(&fs::read(&file).unwrap())) {
            assert!(root().join(&found[1]).exists(), "{} names {}", file.display(), &found[1]);
            named += 1;
        }
    }
    assert!(named >= 20, "{named}");
}

/// The value in a note of `--help`, such as `[default: 5]`.
fn help_note<'a>(option: &'a str, start: &str) -> &'a str {
    let note = option.split_once(start).and_then(|(_, rest)| rest.split(['\n', '=']).next()).unwrap_or_default();
    note.strip_suffix(']').unwrap_or(note)
}

#[test]
fn serve_reference_matches_the_flags_env_vars_and_defaults_in_help() {
    let help = crate::support::command::plimsoll(&["serve", "--help"]).out;
    let mut options = Vec::new();
    for option in help.split("\n      --").skip(1) {
        let flag = option.split_whitespace().next().unwrap();
        options.push([flag, help_note(option, "[env: "), help_note(option, "[default: ")]);
    }
    let page = fs::read_to_string(root().join("docs/reference/serve.md")).unwrap();
    let mut rows = Vec::new();
    for row in page.lines().filter_map(|line| line.strip_prefix("| `--")) {
        if let [flag, variable, default, _meaning, ""] = row.split('|').collect::<Vec<_>>()[..] {
            rows.push([flag, variable, default].map(|cell| cell.trim_matches([' ', '`'])));
        }
    }
    assert!(options.len() >= 14, "{help}");
    // The help has them in groups.
    rows.sort_unstable();
    options.sort_unstable();
    assert_eq!(rows, options);
}

#[test]
fn the_ignore_annotation_of_the_page_suppresses_its_rules() {
    let is_example = |block: &Block| block.page == "docs/check.md" && block.text.contains("plimsoll.dev/ignore:");
    let shown: Value = serde_saphyr::from_str(&blocks().into_iter().find(is_example).unwrap().text).unwrap();
    let mut example = crate::support::statefulset::statefulset("sessions").image("redis:7.2.4").build();
    example["metadata"]["annotations"] = shown["metadata"]["annotations"].clone();
    let example = example.to_string();
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("sessions.yaml");
    for (manifest, is_reported) in [(example.replace("plimsoll.dev/ignore", "note"), true), (example, false)] {
        fs::write(&file, manifest).unwrap();
        let found = output(&format!("plimsoll check {}", file.display()));
        let (reported, suppressed) = found.split_once("\nSuppressed\n").unwrap_or((&found, ""));
        for rule in shown["metadata"]["annotations"]["plimsoll.dev/ignore"].as_str().unwrap().split(", ") {
            assert_eq!((reported.contains(rule), suppressed.contains(rule)), (is_reported, !is_reported), "{found}");
        }
    }
}

/// The index has the commands of `plimsoll --help`, in the same order.
#[test]
fn the_index_lists_all_commands() {
    let help = crate::support::command::plimsoll(&["--help"]).out;
    let row = regex::Regex::new(r"(?m)^  ([a-z][a-z-]+)  +[A-Z]").unwrap();
    let mut commands: Vec<&str> = row.captures_iter(&help).map(|row| row.get(1).unwrap().as_str()).collect();
    commands.retain(|command| *command != "help");
    assert!(commands.contains(&"check"), "{help}");
    let index = fs::read_to_string(root().join("docs/README.md")).unwrap();
    let listed: Vec<&str> =
        index.lines().filter_map(|line| line.strip_prefix("| `plimsoll ")?.split('`').next()).collect();
    assert_eq!(listed, commands);
}

#[test]
fn init_points_users_of_terraform_to_its_page() {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("main.tf"), "resource \"kubernetes_manifest\" \"redis\" {}\n").unwrap();
    let printed = output(&format!("plimsoll init --webhook -y {}", folder.path().display()));
    assert!(printed.contains("docs/tools.md#terraform"), "{printed}");
}
