//! One report for a manager and for each team: its totals, its labels, and its parts in every format.

use std::fs;
use std::path::Path;

use serde_json::{Value, json};

use crate::support::command::{conforms, piped, plimsoll};
use crate::support::policy::{file_with_only, only, policy_file};
use crate::support::statefulset::statefulset;

/// Returns two workloads of `payments` by their Namespaces, one of `search` by its own label, and one of nobody.
pub(super) fn company() -> Vec<Value> {
    let namespace = |name| json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name, "labels": {"team": "payments"}}});
    vec![
        namespace("shop"),
        namespace("billing"),
        statefulset("cart").namespace("shop").build(),
        statefulset("zebra").namespace("shop").label("team", "search").label("owner", "ops").build(),
        statefulset("ledger").namespace("billing").args(&["--maxmemory", "256mb"]).build(),
        statefulset("wombat").namespace("attic").args(&["--maxmemory", "2gb"]).build(),
    ]
}

fn save(folder: &Path, name: &str, objects: &[Value]) -> String {
    let path = folder.join(name).to_str().unwrap().to_owned();
    let policy = file_with_only("baseline", &["maxmemory-missing", "auth-missing"]);
    piped(
        &["audit", "--from-dump", "-", "--policy", &policy, "-o", &format!("json={path}")],
        json!(objects).to_string(),
    );
    path
}

#[test]
fn team_label_falls_back_to_the_namespace_label() {
    let folder = tempfile::tempdir().unwrap();
    let saved = save(folder.path(), "saved", &company());
    let out = plimsoll(&["report", &saved, "--by", "label=team"]).out;
    for cells in [["payments", "2"], ["search", "1"], ["(none)", "1"]] {
        assert!(out.lines().any(|line| line.split_whitespace().take(2).eq(cells)), "{out}");
    }
    let csv = piped(&["check", "-", "-o", "csv"], json!(company()).to_string()).out;
    for (name, end) in
        [(",name,", ",fingerprint,incident,team"), (",cart,", ",payments"), (",zebra,", ",search"), (",wombat,", ",")]
    {
        assert!(csv.lines().find(|line| line.contains(name)).unwrap().ends_with(end), "{csv}");
    }
    for option in ["--by=label=owner", "--team-label=owner"] {
        assert!(plimsoll(&["report", &saved, option, "-o", "csv"]).out.contains(",ops\n"));
    }
}

#[test]
fn a_team_gets_only_its_own_workloads_in_every_format() {
    let folder = tempfile::tempdir().unwrap();
    let saved = save(folder.path(), "saved", &company());
    for format in ["text", "short", "json", "sarif", "junit", "markdown", "csv", "html", "github", "gitlab"] {
        let out = plimsoll(&["report", &saved, "-l", "team=payments", "-o", format]).out;
        let named = ["cart", "ledger", "zebra", "wombat", "attic"].map(|name| out.contains(name));
        assert_eq!(named, [true, true, false, false, false], "{format}: {out}");
    }
    for wrong in ["-lteam=paymnets", "-nshoop", "-l=="] {
        assert_eq!(plimsoll(&["report", &saved, wrong]).code, 2, "{wrong}");
    }
}

#[test]
fn a_narrowed_report_equals_the_audit_of_its_namespaces() {
    let folder = tempfile::tempdir().unwrap();
    let saved = folder.path().join("saved");
    let audit = |scope| piped(&["audit", scope, "-o", "json", "--from-dump", "-"], json!(company()).to_string());
    fs::write(&saved, audit("-A").out).unwrap();
    let part = plimsoll(&["report", saved.to_str().unwrap(), "-n", "billing", "-n", "attic", "-o", "json"]).json();
    conforms(&part, "check.schema.json");
    let audited = audit("-nbilling,attic").json();
    for at in ["/findings", "/summary", "/workloads", "/rollouts", "/gaps", "/snapshots", "/audit/risks"] {
        assert_eq!(part.pointer(at).unwrap(), audited.pointer(at).unwrap(), "{at}");
    }
}

#[test]
fn diff_filters_by_the_newer_labels_and_writes_multiple_outputs() {
    let folder = tempfile::tempdir().unwrap();
    let mut objects = company();
    let old = save(folder.path(), "old", &objects[2..]);
    objects.push(statefulset("votes").namespace("attic").build());
    let new = save(folder.path(), "new", &objects);
    let own = plimsoll(&["report", "diff", &old, &new, "-l", "team=payments"]);
    assert_eq!((own.code, own.out.as_str()), (0, "3 unchanged\n"));

    let file = folder.path().join("page.html");
    let all = plimsoll(&["report", "diff", &old, &new, "-o", "short", "-o", &format!("html={}", file.display())]);
    assert!(all.code == 14 && all.out.contains("votes") && !all.out.contains("cart"), "{}", all.out);
    let page = fs::read_to_string(file).unwrap();
    let top = page.split_once("id=\"filters\"").unwrap().0;
    for said in
        ["2 new findings, 0 fixed", "New trouble in <bdi>attic/votes<", "1 more<", "Set a password on 5 workloads"]
    {
        assert!(top.contains(said), "{said}: {top}");
    }
    assert_eq!(plimsoll(&["report", &old, &new, "-o", "html"]).out, page);
}

#[test]
fn html_does_not_show_a_policy_violation_as_healthy() {
    let arguments = ["--maxmemory", "768mb", "--save", "", "--requirepass", "$(PASSWORD)"];
    let mut set = statefulset("cart").args(&arguments).build();
    set["metadata"]["annotations"] = json!({"plimsoll.dev/purpose": "cache"});
    let strict =
        policy_file("fixed-tags", &(only("baseline", &["image-tag-mutable"], "") + "    image-tag-mutable: deny\n"));
    for command in [&["check", "-"][..], &["audit", "--from-dump", "-"]] {
        let page = |more: &[&str]| piped(&[command, more, &["-o", "html"]].concat(), set.to_string()).out;
        let denied = page(&["--policy", &strict]);
        assert!(
            denied.contains("image-tag-mutable") && denied.contains("1 of 1 workload breaks the policy"),
            "{denied}"
        );
        assert!(denied.contains("but it breaks the policy"), "{denied}");
        assert!(["risk enough", ">fits<"].iter().all(|praise| !denied.contains(praise)));
        assert!(page(&["--policy", &file_with_only("baseline", &["maxmemory-missing"])]).contains("risk enough"));
    }
}

#[test]
fn outage_appears_in_the_diff_the_work_list_and_csv() {
    let folder = tempfile::tempdir().unwrap();
    let old = save(folder.path(), "old", &company());
    let new = format!("{old}-later");
    plimsoll(&["audit", "--from-dump=tests/fixtures/crashes/older-image.yaml", "-o", &format!("json={new}")]);
    for format in ["text", "markdown"] {
        let diff = |old: &str| plimsoll(&["report", "diff", old, &new, "-n", "shop", "-o", format]).out;
        assert!(diff(&old).contains("shop/cart: container redis exited"), "{}", diff(&old));
        assert!(!diff(&new).contains("incident"));
    }
    let list = plimsoll(&["report", &new, "-n", "shop"]).out;
    let entry = list.split_once("(risk: dying now)").unwrap().1;
    assert!(entry.contains("crash loop") && entry.contains("kubectl rollout undo"), "{list}");
    assert!(plimsoll(&["report", &new, "-o", "csv"]).out.contains("crash loop"));
}

#[test]
fn audits_of_different_scopes_are_compared_with_a_warning() {
    let folder = tempfile::tempdir().unwrap();
    let audit = |scope: &str| {
        let path = folder.path().join(scope).display().to_string();
        let saved = piped(&["audit", scope, "-o", "json", "--from-dump", "-"], json!(company()).to_string());
        conforms(&saved.json(), "check.schema.json");
        fs::write(&path, saved.out).unwrap();
        path
    };
    let all = audit("-A");
    for scope in ["-nshop,billing", "-nshop", "-lteam=search", "cart", "--rule=auth-missing"] {
        let part = audit(scope);
        for format in ["markdown", "html"] {
            let diff = plimsoll(&["report", "diff", &all, &part, "-o", format]);
            assert!(diff.out.contains("differ in scope") && diff.err.contains("differ in scope"), "{scope}");
        }
    }
    assert_eq!(plimsoll(&["report", "diff", &all, &audit("-nshop"), "-nshop"]).err, "");
    for (scope, is_counted) in [("--rule=auth-missing", true), ("--rule=exporter-missing", false)] {
        let page = plimsoll(&["report", &audit(scope), "-o", "html"]).out;
        assert_eq!(page.contains("<span>without a password"), is_counted, "{scope}");
    }
}

#[test]
fn partially_matching_filter_warns_of_possible_omissions() {
    let folder = tempfile::tempdir().unwrap();
    let mut objects = company();
    objects.push(statefulset("till").namespace("attic").label("team", "payments").build());
    let (old, new) = (save(folder.path(), "old", &objects[2..]), save(folder.path(), "new", &objects));
    for option in ["-lteam=payments", "--by=label=team"] {
        assert!(plimsoll(&["report", &old, option]).err.contains("labels of Namespaces were not saved"));
        assert_eq!(plimsoll(&["report", &new, option]).err, "");
    }
    let audit = |scope| piped(&["audit", scope, "--from-dump", "-"], json!(objects).to_string()).err;
    assert!(audit("-lteam=payments").contains("`-n billing,shop`"));
    assert!(audit("-nshop,biling").contains("namespace biling") && !audit("-nshop,attic").contains("check its name"));
    let part = plimsoll(&["report", &new, "-nshop,biling"]);
    assert!(part.code == 0 && part.err.contains("namespace biling"), "{}", part.err);
}

#[test]
fn a_server_without_maxmemory_is_unbounded_under_an_unknown_limit() {
    let set = statefulset("cart").namespace("shop").container("resources", json!({})).build();
    let page = piped(&["audit", "-o", "html", "--from-dump", "-"], set.to_string()).out;
    assert!(page.contains("unbounded, limit unknown") && page.contains("<rect class=\"unbounded\""), "{page}");
}
