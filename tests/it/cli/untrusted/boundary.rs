//! No link or path leads out of the repository, unless the user named that place.

use std::fs;

use super::{Case, POD, PRIVATE};
use crate::support::repository::answer;

const OUT: &str = "leads out of the repository";
const PRINT_LINK: (&str, &str) = ("c/templates/fail.yaml", r#"{{ fail (.Files.Get "link") }}"#);
const PRINT_VALUE: (&str, &str) = ("c/templates/fail.yaml", "{{ fail (toString .Values.a) }}");

#[test]
fn chart_symlink_cannot_leave_the_repository() {
    for target in ["../../outside/private.yaml", "../.git/config"] {
        let case = Case::new(&[PRINT_LINK, (".git/config", PRIVATE)]);
        case.chart("c").link("c/link", target).is_refused(OUT);
        case.write("kustomization.yaml", "helmGlobals: {chartHome: .}\nhelmCharts: [{name: c, releaseName: r}]");
        case.is_refused(OUT);
    }
    let case = Case::new(&[("c/Chart.yaml", "apiVersion: v2\nname: c\nversion: 1.0.0"), PRINT_VALUE]);
    case.link("c/values.yaml", "../../outside/private.yaml").is_refused(OUT);
    assert_eq!(case.run("check --changed c/values.yaml").code, 1);
}

#[test]
fn chart_at_the_repository_root_cannot_read_dot_git() {
    let template = r#"{{ fail (print "<" (.Files.Get ".git/config") ">") }}"#;
    let case = Case::new(&[("templates/pod.yaml", &format!("{template}\n{POD}")), (".git/config", PRIVATE)]);
    case.write("Chart.yaml", "apiVersion: v2\nname: c\nversion: 1.0.0").is_refused("<>");
}

#[test]
fn internal_and_helmignored_symlinks_are_allowed() {
    let case = Case::new(&[("common/pod.tpl", POD), ("c/.helmignore", "venv/\n"), ("c/venv/a", "")]);
    case.chart("c").link("c/templates/more.yaml", "../../common/pod.tpl").link("c/up", "..");
    case.link("c/venv/python", "/bin/sh").is_judged("c/Chart.yaml", 2);

    let case = Case::new(&[("deep/base/kustomization.yaml", "resources: [../pod.yaml]"), ("deep/pod.yaml", POD)]);
    case.write("prod/kustomization.yaml", "resources: [base]").link("prod/base", "../deep/base").is_judged(".", 1);
}

#[test]
fn exponential_symlink_expansion_hits_the_file_limit() {
    let case = Case::new(&[]);
    case.chart("c").link("c/files", "../.0");
    for level in 0..8 {
        case.write(&format!(".{level}/a"), "");
        for link in 0..8 {
            case.link(&format!(".{level}/{link}"), &format!("../.{}", level + 1));
        }
    }
    let answer = case.run("check .");
    assert!(answer.code == 1 && answer.err.contains("more than 100000 files"), "{}", answer.err);
}

#[test]
fn file_dependency_cannot_leave_the_repository() {
    let case = Case::new(&[("../outside/d/templates/fail.yaml", &format!("{{{{ fail \"{PRIVATE}\" }}}}"))]);
    let dependency = "dependencies: [{name: d, version: 1.0.0, repository: 'file://../../outside/d'}]";
    case.chart("../outside/d").chart("c").write("c/requirements.yaml", dependency).is_refused(OUT);
}

#[test]
fn kustomization_paths_cannot_leave_the_repository() {
    let up = "../".repeat(40);
    for rest in [
        "configMapGenerator: [{name: a, envs: [../outside/private.yaml]}]",
        "configMapGenerator: [{name: a, files: [a=OUTSIDE/private.yaml]}]",
        "configMapGenerator: [{name: a, files: [../.git/config]}]",
        "bases: [../../outside]",
        "bases: [link]",
        "helmCharts: [{name: c, releaseName: r}]\nhelmGlobals: {chartHome: OUTSIDE}",
        &format!("helmCharts: [{{name: '{up}OUTSIDE/c', releaseName: r}}]"),
        &format!("patchesStrategicMerge: [\"a: b\\n#/{up}OUTSIDE/given.yaml\"]"),
    ] {
        let kustomization = format!("resources: [../pod.yaml]\n{}", rest.replace("[../outside", "[../../outside"));
        let case =
            Case::new(&[("pod.yaml", POD), ("prod/kustomization.yaml", &kustomization), (".git/config", PRIVATE)]);
        case.write("../outside/kustomization.yaml", "resources: [given.yaml]").chart("../outside/c");
        case.link("prod/link", "../../outside").is_refused(OUT);
    }
}

#[test]
fn a_chart_name_with_dots_is_rendered_and_leaves_no_file() {
    let case = Case::new(&[("prod/kustomization.yaml", "helmCharts: [{name: ../../c, releaseName: r}]")]);
    case.chart("c");
    let temporary = case.outside().join("a/b");
    fs::create_dir_all(&temporary).unwrap();
    for path in case.list_paths() {
        let mut command = case.repository.command(env!("CARGO_BIN_EXE_plimsoll"));
        command.env("PATH", path).env("TMPDIR", &temporary).args(["check", ".", "-o", "json"]);
        assert_eq!(answer(&mut command).json()["summary"]["workloads"], 1);
        assert_eq!(super::read_tree(&case.outside().join("a")), []);
    }
}

#[test]
fn release_values_file_cannot_leave_the_repository() {
    let application = "apiVersion: argoproj.io/v1alpha1\nkind: Application\nmetadata: {name: a}\n\
                       spec: {source: {path: c, helm: {valueFiles: [FILE]}}}";
    for file in ["../../outside/private.yaml", "/.git/config", "../link"] {
        let case = Case::new(&[PRINT_VALUE, (".git/config", &format!("a: {PRIVATE}"))]);
        case.chart("c").write("app.yaml", &application.replace("FILE", file)).link("link", "../outside/private.yaml");
        case.write("plimsoll.toml", "strict = true")
            .is_refused("Application a may run Redis and is not judged: the values file");
    }
}

#[test]
fn settings_paths_cannot_leave_the_repository() {
    for settings in [
        "[[chart]]\npath = 'c'\nvalues = ['../outside/private.yaml']",
        "[[chart]]\npath = '../outside/c'",
        "paths = ['../outside']",
        "policy = ['link']",
        "baseline = 'OUTSIDE/private.yaml'",
    ] {
        let case = Case::new(&[PRINT_VALUE, ("plimsoll.toml", settings)]);
        case.chart("c").chart("../outside/c").link("link", "../outside/private.yaml");
        for command in ["check .", "fix", "check --changed c/values.yaml"] {
            let answer = case.run(command);
            assert!(answer.code == 2 && answer.err.contains(OUT), "{settings}: {}", answer.err);
        }
    }
    let case = Case::new(&[("../outside/a.toml", &format!("{PRIVATE} = 1"))]);
    assert_eq!(case.link("plimsoll.toml", "../outside/a.toml").run("check .").code, 2);
    fs::remove_dir(case.repository.root().join(".git")).unwrap();
    assert_eq!(case.run("check .").code, 2);
}

#[test]
fn directory_walk_does_not_follow_symlinks_out_of_the_repository() {
    for (link, target) in [("pod.yaml", "../outside/given.yaml"), ("up", "../outside")] {
        let case = Case::new(&[("own.yaml", POD)]);
        case.link(link, target);
        for command in ["check . --strict", "inspect .", "fix ."] {
            let answer = case.run(command);
            assert!(answer.err.contains(&format!("./{link}: this link {OUT}")), "{command}: {}", answer.err);
        }
        assert_eq!(case.run("check . --strict").code, 1);
        // A manifest may be a Redis, and most folders are none.
        assert_eq!(case.run("check . --fail-on deny").code, i32::from(link == "pod.yaml"));
        for named in [format!("fix {link}"), format!("check . --values {link}"), format!("check . --policy {link}")] {
            assert_eq!(case.run(&named).code, 2, "{named}");
        }
    }
}

#[test]
fn outside_path_is_allowed_if_given_on_the_command_line() {
    let case = Case::new(&[("../shared/kustomization.yaml", "resources: [pod.yaml]"), ("../shared/pod.yaml", POD)]);
    case.write("prod/kustomization.yaml", "resources: [../../shared]").is_refused(OUT);
    case.is_judged(". ../shared", 1);
    let case = Case::new(&[("../shared/pod.yaml", POD)]);
    assert_eq!(case.link("pod.yaml", "../shared/pod.yaml").run("fix . ../shared --new").code, 0);
    assert!(fs::read_to_string(case.repository.root().join("pod.yaml")).unwrap().contains("maxmemory"));
}

#[test]
fn overlay_without_git_can_read_its_base_but_not_outside_paths() {
    let case = Case::new(&[("base/kustomization.yaml", "resources: [pod.yaml]"), ("base/pod.yaml", POD)]);
    fs::remove_dir(case.repository.root().join(".git")).unwrap();
    case.write("prod/kustomization.yaml", "resources: [../base]").is_judged("prod", 1);
    case.write("prod/kustomization.yaml", "resources: [../base, ../../outside/given.yaml]").is_refused(OUT);
}

#[test]
fn a_report_is_not_written_through_a_link() {
    let case = Case::new(&[("pod.yaml", POD), ("own.txt", "")]);
    case.link("a.sarif", "../outside/private.yaml").link("b.sarif", "own.txt").link("c.sarif", "../outside/new");
    case.link("reports", "../outside");
    for option in ["-o sarif=a.sarif", "-o sarif=b.sarif", "--output-file c.sarif", "-o json=reports/new.json"] {
        let answer = case.run(&format!("check pod.yaml {option}"));
        assert!(answer.code == 2 && answer.err.contains("not written through a link"), "{option}: {}", answer.err);
    }
    assert_eq!(case.run("check pod.yaml -o json=/dev/stdout").json()["summary"]["workloads"], 1);
}
