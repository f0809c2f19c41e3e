//! Repositories that Plimsoll can't read in full: the gate passes no loss, and `init` settles what would fail without harm.

use std::fs;
use std::path::Path;

use super::Compared;
use crate::support::command::root;
use crate::support::releases::documents;
use crate::support::repository::Repository;

/// Copies a folder of `tests/data/gate` into a repository.
pub(super) fn open(name: &str) -> Option<Repository> {
    let repository = Repository::with_tools(name, &[])?;
    copy(&root().join("tests/data/gate").join(name), &repository.root());
    Some(repository)
}

fn copy(from: &Path, to: &Path) {
    fs::create_dir_all(to).unwrap();
    for entry in fs::read_dir(from).unwrap().map(Result::unwrap) {
        if entry.path().is_dir() {
            copy(&entry.path(), &to.join(entry.file_name()));
        } else {
            fs::copy(entry.path(), to.join(entry.file_name())).unwrap();
        }
    }
}

pub(super) fn read(repository: &Repository, name: &str) -> String {
    fs::read_to_string(repository.root().join(name)).unwrap()
}

#[track_caller]
pub(super) fn edit(repository: &Repository, name: &str, old: &str, new: &str) {
    repository.write(name, &super::edited(&read(repository, name), &[(old, new)]));
}

/// Keeps the present state as `../old`.
pub(super) fn keep_state(repository: &Repository) {
    copy(&repository.root(), &repository.root().with_file_name("old"));
}

/// Returns what `init` prints after it has explained `check --before`.
#[track_caller]
pub(super) fn init(repository: &Repository) -> String {
    let answer = repository.plimsoll("init -y");
    assert_eq!(answer.code, 0, "{}", answer.err);
    answer.out.split_once("--before main` fails if your change would harm a Redis.\n").unwrap().1.to_owned()
}

#[test]
fn server_in_a_substitute_chart_is_reported_as_not_compared() {
    let Some(repository) = open("stand-in") else { return };
    let compare = || Compared::of(&repository.check("after --before before --charts charts -o json"));
    let compared = compare();
    assert!(compared.code == 1 && compared.changes[0]["kind"] == "not-compared", "{compared:#?}");
    // The old version may have run a server by default.
    let values = read(&repository, "before/photos/values.yaml");
    repository.write("before/photos/values.yaml", "{}");
    assert_eq!(compare().code, 1);
    // The new version has no server at all.
    repository.write("before/photos/values.yaml", &values);
    repository.write("after/photos/values.yaml", "{}");
    assert_eq!(compare().code, 1);
}

#[test]
fn an_old_side_that_fails_to_render_is_not_compared() {
    let Some(repository) = open("old-side-fails") else { return };
    for side in ["before", "after"] {
        repository.write(&format!("{side}/.git/HEAD"), "");
    }
    let answer = repository.check("after --before before --charts charts");
    assert!(answer.code == 1 && answer.out.contains("The Redis subchart is gone"), "{}", answer.out);
    assert!(answer.out.contains("not compared: in before, "), "{}", answer.out);
    let answer = repository.check("after --before before");
    assert!(answer.code == 1 && answer.out.contains("photos 1.0.0 must be downloaded"), "{}", answer.out);
    // The change does not reach the release.
    for file in ["photos/Chart.yaml", "photos/values.yaml"] {
        repository.write(&format!("after/{file}"), &read(&repository, &format!("before/{file}")));
    }
    assert_eq!(repository.check("after --before before --charts charts").code, 0);
}

#[test]
fn init_pairs_values_with_the_chart_that_fits_them() {
    const VALUES: &str = "dev/shop/shop-local-values.yml";
    for is_stored in [false, true] {
        let Some(repository) = open("chart-is-known") else { return };
        fs::remove_file(repository.root().join("dev/shop/main.tf")).unwrap();
        let (option, line) =
            if is_stored { (" --charts ../charts", r#"name = "shop""#) } else { ("", r#"path = "charts/shop""#) };
        if is_stored {
            fs::rename(repository.root().join("charts"), repository.root().with_file_name("charts")).unwrap();
        }
        keep_state(&repository);
        edit(&repository, VALUES, "replicas: 1", "replicas: 3");
        let compare = || repository.check(&format!(". --before ../old{option}"));
        assert!(compare().code == 1 && compare().out.contains(line), "{}", compare().out);

        let answer = repository.plimsoll(&format!("init -y{option}"));
        assert!(answer.out.ends_with("`check --before` compares every server.\n"), "{}", answer.out);
        let settings = read(&repository, "plimsoll.toml");
        assert!(settings.contains(&format!("{line}\nvalues = [\"{VALUES}\"]")), "{settings}");
        assert_eq!(compare().code, 0, "{}", compare().out);
        edit(&repository, VALUES, "{limits:", "{requests: {memory: 64Mi}, limits:");
        assert!(compare().out.contains("memory-request-below-limit"), "{}", compare().out);
        if is_stored {
            let answer = repository.check(".");
            assert!(answer.code == 1 && answer.err.contains("entry for shop is not used"), "{}", answer.err);
        }
    }
}

#[test]
fn init_pairs_no_values_with_a_chart_that_would_hide_their_server() {
    let Some(repository) = open("chart-is-known") else { return };
    fs::remove_dir_all(repository.root().join("dev")).unwrap();
    fs::remove_file(repository.root().join("charts/shop/templates/redis.yaml")).unwrap();
    repository.write("charts/shop/values.yaml", "{architecture: web, master: {}}");
    repository.write("dev/jobs.yml", "architecture: standalone\nmaster: {persistence: {enabled: true}}\n");
    assert!(init(&repository).contains("dev/jobs.yml"));
    assert!(!read(&repository, "plimsoll.toml").contains("charts/shop"));
}

#[test]
fn template_with_a_missing_dependency_is_skipped_unless_it_defines_redis() {
    let Some(repository) = open("helper-of-dependency") else { return };
    let answer = repository.check(".");
    assert!(answer.code == 14 && answer.err.contains("judged without templates/api.yaml"), "{}", answer.err);
    edit(&repository, "templates/redis.yaml", ".Release.Name", r#"include "postgresql.v1.primary.fullname" ."#);
    let answer = repository.check(".");
    assert!(answer.code == 1 && answer.err.contains("postgresql 15.5.38 must be downloaded"), "{}", answer.err);
    assert!(repository.plimsoll("init -y").out.starts_with("Judged no Redis."));
}

#[test]
fn init_warns_if_the_gitlab_job_cannot_block_a_merge() {
    const ON_REQUESTS: &str = "if: '$CI_PIPELINE_SOURCE == \"merge_request_event\"'";
    for (pipeline, is_said) in [
        (format!("lint: {{rules: [{{{ON_REQUESTS}, changes: [deploy]}}]}}"), true),
        ("lint: {only: {refs: [merge_requests], changes: [deploy]}}".to_owned(), true),
        ("lint: {rules: [{changes: [deploy]}]}".to_owned(), true),
        (format!("lint: {{rules: [{{{ON_REQUESTS}}}]}}"), false),
        (format!("lint: {{rules: [{{{ON_REQUESTS}, when: never}}, {{when: always}}]}}"), false),
        (format!("workflow: {{rules: [{{{ON_REQUESTS}}}]}}\nlint: {{rules: [{{changes: [deploy]}}]}}"), false),
        ("lint: {script: [make]}".to_owned(), false),
    ] {
        let said = Repository::new(&[(".gitlab-ci.yml", &pipeline)]).plimsoll("init --workflow").out;
        assert_eq!(said.contains("can't block"), is_said, "{pipeline}: {said}");
    }
}

#[test]
fn exposing_a_copied_redis_image_fails_the_check_without_a_denial() {
    let Some(repository) = open("copied-image") else { return };
    let answer = repository.check("after --before before --profile production -o json");
    Compared::of(&answer).fails_for("high exposed-outside", "looks like a copy of redis");
    assert_ne!(answer.json()["findings"][0]["action"], "deny");
    let on_node =
        read(&repository, "before/redis.yaml").replace("containerPort: 6379", "containerPort: 6379, hostPort: 6379");
    repository.write("node.yaml", &on_node);
    let report = repository.check("node.yaml --profile production -o json").json();
    let mut findings = report["findings"].as_array().unwrap().iter();
    assert_eq!(findings.find(|found| found["rule"] == "exposed-outside").unwrap()["action"], "warn");
}

#[test]
fn template_with_missing_values_is_skipped_unless_it_defines_redis() {
    const REDIS: &str = "chart/templates/redis.yaml";
    let Some(repository) = open("pipeline-values") else { return };
    assert_eq!(init(&repository), "`check --before` compares every server.\n");
    let answer = repository.check(".");
    assert!(answer.code == 14 && answer.err.contains("judged without templates/web.yaml"), "{}", answer.err);
    let template = read(&repository, REDIS);
    repository.plimsoll("fix .");
    assert_eq!(read(&repository, REDIS), template, "no edit is proved");

    keep_state(&repository);
    edit(&repository, "chart/values.yaml", "user: shop", "user: web");
    assert_eq!(repository.check(". --before ../old").code, 0);
    edit(&repository, REDIS, "app: redis", "app: cache");
    assert_eq!(repository.check(". --before ../old").code, 14);

    let password = "          args: [--requirepass, {{ required \"no password\" .Values.redis.password }}]\n";
    repository.write(REDIS, &format!("{template}{password}"));
    let answer = repository.check(". -o json");
    assert!(answer.err.contains("your pipeline passes redis.password"), "{}", answer.err);
    let report = answer.json();
    let findings = report["findings"].as_array().unwrap();
    assert!(!findings.is_empty() && findings.iter().all(|found| found["action"] != "deny"), "{report}");

    let web = read(&repository, "chart/templates/web.yaml");
    repository.write(REDIS, "");
    repository.write("chart/templates/web.yaml", &format!("{template}---\n{web}"));
    let answer = repository.check(".");
    assert!(answer.code == 14 && answer.err.contains("image.repository, image.tag"), "{}", answer.err);

    repository.write("chart/templates/web.yaml", &web);
    repository.write(REDIS, &template.replace(".Values.redis.memory", ".Values.sizes.memory"));
    let answer = repository.check(".");
    assert!(answer.code == 1 && answer.err.contains(r#"`set = ["sizes.memory=VALUE"]`"#), "{}", answer.err);
}

#[test]
fn init_excludes_test_terraform_and_only_suggests_excluding_other_terraform() {
    let Some(repository) = open("terraform") else { return };
    keep_state(&repository);
    edit(&repository, "charts/docs/values.yaml", "tag: 1", "tag: 2");
    assert_eq!(repository.check(". --before ../old").code, 0);
    edit(&repository, "test/values.yaml", "false", "true");
    let answer = repository.check(". --before ../old");
    assert!(answer.code == 1 && answer.out.contains(r#"`exclude = ["/test/"]`"#), "{}", answer.out);

    copy(&repository.root().join("test"), &repository.root().join("infra"));
    let last = init(&repository);
    assert!(last.contains("but these") && last.contains("excludes /test/") && last.contains("infra/main.tf"), "{last}");
    keep_state(&repository);
    edit(&repository, "test/main.tf", "shop", "web");
    assert_eq!(repository.check(". --before ../old").code, 0);
    edit(&repository, "infra/main.tf", "shop", "web");
    assert_eq!(repository.check(". --before ../old").code, 1);
    edit(&repository, "plimsoll.toml", "# \"/infra/", "\"/infra/");
    keep_state(&repository);
    edit(&repository, "infra/main.tf", "web", "shop");
    assert_eq!(repository.check(". --before ../old").code, 0);
}

#[test]
fn init_turns_on_a_server_that_is_off_by_default() {
    let Some(repository) = open("terraform") else { return };
    fs::remove_dir_all(repository.root().join("test")).unwrap();
    let template = read(&repository, "charts/shop/templates/redis.yaml");
    let switched = ["{{- if .Values.redis.enabled }}\n", &template, "{{- end }}\n"].concat();
    repository.write("charts/shop/templates/redis.yaml", &switched);
    edit(&repository, "charts/shop/values.yaml", "enabled: true", "enabled: false");
    keep_state(&repository);
    edit(&repository, "charts/shop/values.yaml", "1.0.0", "1.0.1");
    let answer = repository.check(". --before ../old");
    assert!(answer.code == 1 && answer.out.contains(r#"`set = ["redis.enabled=true"]`"#), "{}", answer.out);
    assert_eq!(init(&repository), "`check --before` compares every server.\n");
    assert_eq!(repository.check(". --before ../old").code, 0);
}

#[test]
fn a_fragment_of_a_flux_kustomization_deploys_nothing() {
    let Some(repository) = open("flux-fragment") else { return };
    let answer = repository.check(".");
    assert!(answer.code == 14 && answer.err.is_empty(), "{}", answer.err);
    // The two overlays are identical.
    assert_eq!(answer.out.matches("high    memory-limit-missing").count(), 1, "{}", answer.out);
    assert!(answer.out.contains("in 2 overlays: apps/"), "{}", answer.out);
    assert_eq!(repository.check(". --all").out.matches("high    memory-limit-missing").count(), 2);
}

#[test]
fn the_messages_on_an_application_set_name_each_application() {
    let Some(repository) = open("applicationset") else { return };
    let messages = repository.check(".").err;
    for name in ["blog", "wiki"] {
        assert!(messages.contains(&format!("ApplicationSet apps ({name} in apps/{name})")), "{messages}");
        repository.write(&format!("apps/{name}/Chart.yaml"), super::CHART);
        repository.write(&format!("apps/{name}/templates/redis.yaml"), crate::support::repository::REDIS);
    }
    let report = repository.check(". -o json").json();
    let namespaces = [0, 1].map(|index| &report["workloads"][index]["object"]["namespace"]);
    assert_eq!(namespaces, ["blog", "wiki"], "{report}");
}

#[test]
fn server_is_detected_behind_a_retry_loop_in_its_start_script() {
    let Some(repository) = open("retry-loop") else { return };
    let manifest = read(&repository, "redis.yaml");
    for head in ["for attempt in $(seq 1 60); do", "n=0; while [ $n -lt 60 ]; do n=$((n+1))"] {
        repository.write("redis.yaml", &manifest.replace("for attempt in $(seq 1 60); do", head));
        assert_eq!(repository.places(".", "maxmemory-missing").len(), 1, "{head}");
    }
    let large = "for a in $(seq 200); do for b in $(seq 200); do echo $a$b >/tmp/a; done; done; role=none";
    repository.write("redis.yaml", &manifest.replacen("role=none", large, 1));
    assert!(repository.check(".").out.contains("too large to analyse"));
    assert_eq!(repository.places(".", "memory-limit-missing").len(), 1);
}

#[test]
fn generated_gitlab_job_matches_the_projects_pipeline_types_and_stage() {
    const ON_REQUESTS: &str = "{if: '$CI_PIPELINE_SOURCE == \"merge_request_event\"'";
    for (pipeline, has_rules, stage) in [
        ("unit: {script: [make]}".to_owned(), false, "test"),
        (
            "stages: [.pre, lint, ship]\nunit:\n  script: !reference [.a, b]\n  only: [merge_requests]".to_owned(),
            true,
            "lint",
        ),
        (format!("unit: {{rules: [{ON_REQUESTS}}}]}}"), true, "test"),
        (format!("unit: {{rules: [{ON_REQUESTS}, when: never}}, {{when: always}}]}}"), false, "test"),
        (format!("unit: {{script: [make]}}\ndocs: {{rules: [{ON_REQUESTS}, changes: [docs]}}]}}"), false, "test"),
        (format!("workflow: {{rules: [{ON_REQUESTS}}}]}}\nunit: {{script: [make]}}"), false, "test"),
    ] {
        let repository = Repository::new(&[(".gitlab-ci.yml", &pipeline)]);
        assert_eq!(repository.plimsoll("init --workflow").code, 0);
        let job = documents(&read(&repository, ".gitlab/plimsoll.yml")).remove(0)["plimsoll"].take();
        assert_eq!(job["rules"].to_string().contains("$CI_DEFAULT_BRANCH"), has_rules, "{pipeline}");
        assert_eq!(job["rules"].is_array(), has_rules, "{pipeline}");
        assert_eq!(job["stage"], stage, "{pipeline}");
    }
}

#[test]
fn an_application_set_that_lists_the_folder_of_a_server_is_compared() {
    const SET: &str = "\
apiVersion: argoproj.io/v1alpha1
kind: ApplicationSet
metadata: {name: apps}
spec:
  generators: [{git: {directories: [{path: apps/redis}, {path: apps/wiki}]}}]
  template:
    metadata: {name: '{{path.basename}}'}
    spec: {source: {repoURL: 'https://git.example.com/ops', path: '{{path}}'}}
";
    let Some(repository) = open("applicationset") else { return };
    fs::remove_dir_all(repository.root().join("apps/blog")).unwrap();
    repository.write("set.yaml", SET);
    repository.write("apps/redis/Chart.yaml", super::CHART);
    repository.write("apps/redis/templates/redis.yaml", super::QUEUE);
    keep_state(&repository);
    // The chart that `wiki` depends on is not at hand, and the new element does not reach it.
    repository.write("apps/web/Chart.yaml", super::CHART);
    edit(&repository, "set.yaml", "{path: apps/wiki}", "{path: apps/wiki}, {path: apps/web}");
    let compare = || Compared::of(&repository.check(". --before ../old -o json"));
    compare().passes_as(&[]);
    edit(&repository, "apps/redis/templates/redis.yaml", "4Gi", "8Gi");
    compare().fails_for("high immutable-field-changed", "");
}
