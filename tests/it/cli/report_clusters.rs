//! `plimsoll report --combine`.

use serde_json::{Value, json};

use crate::support::command::{plimsoll, root};
use crate::support::repository::Repository;
use crate::support::statefulset::statefulset;

const COMBINE: &str = "report --combine prod.json staging.json";

/// Saves the audits of two clusters. Both have shop/cart, but it belongs to different teams.
pub(super) fn save_audits(first_context: &Value) -> Repository {
    let repository = Repository::new(&[]);
    for (file, context, profile, servers) in [
        ("prod.json", first_context, "bounded", &[("shop", "cart", "red"), ("web", "pages", "blue")][..]),
        ("staging.json", &json!("staging"), "baseline", &[("shop", "cart", "blue")]),
    ] {
        let mut objects = Vec::new();
        for (namespace, name, team) in servers {
            let mut set = statefulset(name).build();
            set["metadata"] = json!({"name": name, "namespace": namespace, "labels": {"team": team}});
            objects.push(set.to_string());
        }
        repository.write("dump.yaml", &objects.join("\n---\n"));
        let mut report =
            repository.plimsoll(&format!("audit -A --from-dump dump.yaml --profile {profile} -o json")).json();
        report["audit"]["cluster"] = context.clone();
        repository.write(file, &report.to_string());
    }
    repository
}

fn combine(repository: &Repository, options: &str) -> String {
    let answer = repository.plimsoll(&format!("{COMBINE} {options}"));
    assert_eq!(answer.code, 0, "{}", answer.err);
    answer.out.split_whitespace().collect::<Vec<_>>().join(" ")
}

#[test]
fn each_format_has_totals_by_cluster_and_keeps_namesakes_apart() {
    let repository = save_audits(&json!("eu"));
    for (format, expected) in [
        ("text", ["eu 2 0 0 2", "staging 1 0 0 1", "eu StatefulSet shop/cart", "staging StatefulSet shop/cart"]),
        ("markdown", ["| eu | 2 |", "| staging | 1 |", "shop/cart on eu", "shop/cart on staging"]),
        ("csv", ["\"2 Redis workloads,", "\"1 Redis workload,", ",red,eu", ",blue,staging"]),
        ("html", ["eu</bdi></a></th><td class=\"\">2<", "#cluster=staging", "shop/cart on eu", "shop/cart on staging"]),
    ] {
        let said = combine(&repository, &format!("-o {format}"));
        for words in expected.iter().chain(&["Judged by profile bounded", "Judged by profile baseline"]) {
            assert!(said.contains(words), "{format}: {words}: {said}");
        }
    }
    assert!(combine(&repository, "").contains("judged by different settings"));
}

#[test]
fn selection_uses_the_labels_of_each_cluster() {
    let repository = save_audits(&json!("eu"));
    for (selection, expected) in
        [("-l team=blue", [false, true, true]), ("-l team=red", [true, false, false]), ("-n shop", [true, false, true])]
    {
        let said = combine(&repository, selection);
        assert_eq!(
            ["shop/cart on eu", "web/pages on eu", "shop/cart on staging"].map(|name| said.contains(name)),
            expected,
            "{said}"
        );
    }
}

#[test]
fn command_names_its_context_or_a_placeholder() {
    for (context, name, written) in [(json!("eu"), "eu", "eu"), (Value::Null, "prod", "CONTEXT")] {
        let said = combine(&save_audits(&context), "");
        let (_, steps) = said.split_once(&format!("Next steps on {name} ")).expect(&said);
        let (first, second) = steps.split_once("Next steps on staging").unwrap();
        assert!(first.contains(&format!("plimsoll adopt --context {written} ")), "{first}");
        assert!(second.contains("plimsoll adopt --context staging "), "{second}");
    }
}

#[test]
fn name_of_a_cluster_stays_text() {
    let repository = save_audits(&json!("=1+1|<img src=x>\u{1b}[2J"));
    for (format, escaped, raw) in [
        ("html", "&lt;img src=x&gt;", "<img"),
        ("markdown", r"\|\<img", "|<img"),
        ("csv", ",'=1+1", ",=1+1"),
        ("text", "=1+1|<img", "--context ="),
    ] {
        let said = combine(&repository, &format!("-o {format}"));
        assert!(said.contains(escaped) && !said.contains(raw) && !said.contains('\u{1b}'), "{format}: {said}");
    }
}

#[test]
fn two_files_of_one_cluster_and_other_formats_are_refused() {
    let answer = save_audits(&json!("staging")).plimsoll(COMBINE);
    assert!(answer.code == 2 && answer.err.contains("prod.json and staging.json are both"), "{}", answer.err);
    let repository = save_audits(&json!("eu"));
    for format in ["json", "sarif", "junit", "github", "gitlab", "short"] {
        let answer = repository.plimsoll(&format!("{COMBINE} -o html=page.html -o {format}"));
        assert!(answer.code == 2 && answer.err.contains("text, markdown, csv or html"), "{}", answer.err);
        assert!(!repository.root().join("page.html").exists());
    }
}

#[test]
fn reports_of_earlier_releases_are_named_by_their_files() {
    let (mut files, mut workloads) = (Vec::new(), 0);
    for release in std::fs::read_dir(root().join("tests/fixtures/released")).unwrap() {
        let file = release.unwrap().path().join("findings.json");
        let Ok(text) = std::fs::read_to_string(&file) else { continue };
        workloads += serde_json::from_str::<Value>(&text).unwrap()["summary"]["workloads"].as_u64().unwrap();
        files.push(file.display().to_string());
    }
    let mut arguments = vec!["report", "--combine"];
    arguments.extend(files.iter().map(String::as_str));
    let answer = plimsoll(&arguments);
    assert!(
        answer.out.starts_with(&format!("{workloads} Redis workloads on {} clusters", files.len())),
        "{}",
        answer.err
    );
    assert!(files.iter().all(|file| answer.out.contains(file)), "{}", answer.out);
}
