//! Each command that `fix` prints for a chart writes, and a run that was to bound a server fails if it does not.

use std::fs;
use std::path::Path;

use super::commands_law::{list_commands, run_printed};
use crate::support::command::root;
use crate::support::fixtures::list_files;
use crate::support::repository::{Repository, answer};

const CHART: (&str, &str) = ("Chart.yaml", "apiVersion: v2\nname: shop\nversion: 1.0.0\n");
const LIMIT_IN_VALUES: &str = "          resources: {{ toJson .Values.resources }}\n";

type Files = Vec<(String, String)>;

fn read_folder(folder: &Path) -> Files {
    let files = list_files(folder, &["yaml", "tpl", "conf", "sh", "txt", "json"]).into_iter();
    files
        .map(|file| (file.strip_prefix(folder).unwrap().display().to_string(), fs::read_to_string(file).unwrap()))
        .collect()
}

fn open(files: &Files) -> Option<Repository> {
    let files: Vec<(&str, &str)> = files.iter().map(|(name, text)| (name.as_str(), text.as_str())).collect();
    Repository::with_tools("fix::chart_commands", &files)
}

/// Makes a chart whose only container has these lines.
fn build_chart(container: &str) -> Files {
    let template = "apiVersion: apps/v1\nkind: Deployment\nmetadata: {name: redis}\nspec:\n  template:\n    spec:\n      containers:\n";
    let values = "resources: {limits: {memory: 512Mi}}\nverbose: false\n";
    let files = [CHART, ("values.yaml", values), ("templates/redis.yaml", &format!("{template}{container}"))];
    Vec::from(files.map(|(name, text)| (name.to_owned(), text.to_owned())))
}

fn list_ordinary_charts() -> Vec<Files> {
    let head = |image: &str| format!("        - name: redis\n          image: {image}\n");
    let args = "          {{- if .Values.verbose }}\n          args: [--loglevel, verbose]\n          {{- end }}\n";
    vec![
        read_folder(&root().join("tests/data/own-charts/conditional-args")),
        read_folder(&root().join("tests/data/own-charts/no-resources")),
        build_chart(&(head("valkey/valkey:8.1.4") + LIMIT_IN_VALUES)),
        build_chart(
            &(head("valkey/valkey:8.1.4") + LIMIT_IN_VALUES + "          env:\n            - {name: TZ, value: UTC}\n"),
        ),
        build_chart(&(head("redis:7.4.1") + LIMIT_IN_VALUES + args)),
        build_chart(&(head("redis:7.4.1") + "          resources: {}\n")),
    ]
}

/// Returns the edited chart for each `fix` command that `fix .` prints.
fn follow_printed_commands(files: &Files) -> Vec<Repository> {
    let Some(first) = open(files) else { return Vec::new() };
    let printed = first.plimsoll("fix .").out;
    let (files, mut edited) = (read_folder(&first.root()), Vec::new());
    for command in list_commands(&printed).into_iter().filter(|command| command.starts_with("plimsoll fix .")) {
        let repository = open(&files).unwrap();
        let ran = run_printed(&repository, command);
        assert!(read_folder(&repository.root()) != files, "`{command}` writes nothing: {}\n{printed}", ran.out);
        edited.push(repository);
    }
    edited
}

#[test]
fn an_ordinary_chart_gets_a_limit_and_a_maxmemory() {
    for files in list_ordinary_charts() {
        let Some(new) = open(&files) else { return };
        let said = new.plimsoll("fix . --new").out;
        for repository in follow_printed_commands(&files).into_iter().chain([new]) {
            let server = &repository.check(". -o json").json()["workloads"][0]["servers"][0];
            assert!(server["limitBytes"].is_u64() && server["maxmemoryBytes"].is_u64(), "{said}{files:?}");
        }
    }
}

#[test]
fn a_maxmemory_beside_conditional_arguments_reaches_each_release() {
    let Some(repository) = open(&list_ordinary_charts()[0]) else { return };
    repository.plimsoll("fix . --new");
    let values = "redis.verbose=true,redis.memory=2Gi";
    let rendered = answer(repository.command("helm").args(["template", ".", "--set", values])).out;
    assert!(rendered.contains("--loglevel") && rendered.contains("--maxmemory, 1265mb"), "{rendered}");
}

#[test]
fn a_chart_that_takes_no_edit_gets_the_values_and_no_command() {
    let container =
        r#"        - {{ dict "name" "redis" "image" "redis:7.4.1" "resources" .Values.resources | toJson }}"#;
    let Some(repository) = open(&build_chart(container)) else { return };
    let said = repository.plimsoll("fix .").out;
    assert!(said.contains("by hand") && said.contains("maxmemory 238mb"), "{said}");
    assert_eq!(list_commands(&said), [""; 0], "{said}");
    assert_eq!(repository.plimsoll("fix . --workload default/redis --memory 512Mi --new").code, 1);
}

#[test]
fn a_command_names_the_size_if_the_chart_needs_that_for_a_first_limit() {
    let mut files = build_chart(&format!("        - name: redis\n          image: redis:7.4.1\n{LIMIT_IN_VALUES}"));
    files[1].1 = "resources: {}\n".to_owned();
    let Some(repository) = open(&files) else { return };
    let said = repository.plimsoll("fix .").out;
    let command = list_commands(&said).into_iter().find(|command| command.contains("--workload")).unwrap();
    let written = run_printed(&repository, command).out;
    assert!(
        repository.check(". -o json").json()["workloads"][0]["servers"][0]["maxmemoryBytes"].is_u64(),
        "{said}{written}"
    );
    assert!(written.contains("kubectl -n NAMESPACE exec"), "{written}");
}

#[test]
fn each_server_of_one_chart_keeps_its_command() {
    let mut files = build_chart(&format!("        - name: redis\n          image: redis:7.4.1\n{LIMIT_IN_VALUES}"));
    let other = files[2].1.replace("{name: redis}", "{name: jobs}").replace(LIMIT_IN_VALUES, "");
    files.push(("templates/jobs.yaml".to_owned(), other));
    // The third command is for a chart that nobody has installed yet.
    assert!(follow_printed_commands(&files).len() == 3 || open(&files).is_none());
}

#[test]
fn a_run_that_was_to_bound_a_server_fails_only_while_that_has_no_bound() {
    let Some(repository) = open(&list_ordinary_charts()[0]) else { return };
    let codes = [
        "fix .",
        "fix . --workload default/redis",
        "fix . --workload default/redis --new",
        "fix . --workload default/redis",
    ]
    .map(|command| repository.plimsoll(command).code);
    assert_eq!(codes, [0, 1, 0, 0]);
}

#[test]
fn a_deletion_names_no_guessed_object() {
    let files = read_folder(&root().join("tests/data/own-charts/no-resources"));
    let Some(repository) = open(&files) else { return };
    repository.write("plain/redis.yaml", &files.iter().find(|(name, _)| name.starts_with("templates")).unwrap().1);
    for (path, deletion) in
        [(".", "-n NAMESPACE delete statefulset NAME"), ("plain/redis.yaml", "-n NAMESPACE delete statefulset redis")]
    {
        let said = repository.check(&format!("{path} -o json")).out;
        assert!(
            said.contains(deletion) && !said.contains("default delete") && !said.contains("kubectl delete"),
            "{said}"
        );
    }
}

#[test]
fn each_command_that_is_printed_for_a_chart_of_the_fixtures_writes() {
    let mut charts = list_files(&root().join("tests"), &["yaml"]);
    charts.retain(|file| file.ends_with("Chart.yaml"));
    let followed: usize =
        charts.iter().map(|chart| follow_printed_commands(&read_folder(chart.parent().unwrap())).len()).sum();
    assert!(followed >= 6 || open(&Vec::new()).is_none(), "only {followed} commands");
}
