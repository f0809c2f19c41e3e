//! `check` judges only what is deployed, and grades down what matters little.

use serde_json::Value;

use crate::support::repository::{REDIS, Repository, answer};

const COPY: &str = "apiVersion: v2\nname: store\nversion: 1.0.0\nhome: https://bitnami.com\n";

fn count_judged(repository: &Repository, arguments: &str) -> usize {
    repository.check(&format!("{arguments} -o json")).json()["workloads"].as_array().map_or(0, Vec::len)
}

fn find_severity(manifest: &str, rule: &str) -> Value {
    let report = Repository::new(&[("cache.yaml", manifest)]).check(". -o json").json();
    report["findings"].as_array().unwrap().iter().find(|finding| finding["rule"] == rule).unwrap()["severity"].clone()
}

#[test]
fn test_data_and_archive_folders_are_skipped_unless_given_as_paths() {
    let faulty = REDIS.replace(", --maxmemory, 192mb", "");
    let repository = Repository::new(&[("overlays/test/cache.yaml", REDIS), ("web-archive/cache.yaml", REDIS)]);
    for folder in ["tests/data", "_archive", "k8s_old2"] {
        repository.write(&format!("{folder}/cache.yaml"), &faulty);
    }
    repository.write("web/fixtures/user.json", "{}");
    assert_eq!(count_judged(&repository, "."), 2);
    let err = repository.check(".").err;
    assert!(err.lines().count() == 1 && err.contains("3 folders are left out"), "{err}");
    assert_eq!(count_judged(&repository, "tests"), 1);
    assert_eq!(count_judged(&repository, ". _archive"), 3);
    let fixed = answer(repository.command(env!("CARGO_BIN_EXE_plimsoll")).args(["fix", ".", "--diff"]));
    assert!(fixed.err.contains("3 folders are left out") && !fixed.out.contains("_archive"), "{}", fixed.out);
}

#[test]
fn archive_folder_deployed_by_argo_cd_is_judged() {
    let argo =
        "apiVersion: argoproj.io/v1alpha1\nkind: Application\nmetadata: {name: a}\nspec:\n  source:\n    repoURL: a\n";
    for (source, judged) in [
        ("path: apps/archive", 1),
        ("path: ./apps\n    directory: {recurse: true}", 1),
        ("path: apps", 0),
        ("path: other/archive", 0),
    ] {
        let application = format!("{argo}    {source}\n");
        let repository = Repository::new(&[("apps/archive/cache.yaml", REDIS), ("app.yaml", &application)]);
        assert_eq!(count_judged(&repository, "."), judged, "{source}");
    }
}

/// Returns a repository with two servers below the folder of an Application for the namespace `shop`.
fn with_application(directory: &str) -> Repository {
    let application = format!(
        "apiVersion: argoproj.io/v1alpha1\nkind: Application\nmetadata: {{name: a}}\nspec:\n  destination: {{namespace: shop}}\n  \
         source:\n    repoURL: https://git.example.com/shop.git\n    path: cache\n    directory: {{recurse: true, {directory}}}\n"
    );
    Repository::new(&[("cache/prod/a.yaml", REDIS), ("cache/stage/eu/a.yaml", REDIS), ("app.yaml", &application)])
}

fn list_files_in_shop(repository: &Repository) -> Vec<String> {
    let report = repository.check(". -o json").json();
    let in_shop = report["workloads"].as_array().unwrap().iter().filter(|it| it["object"]["namespace"] == "shop");
    in_shop.map(|it| it["file"].as_str().unwrap().trim_start_matches("./").to_owned()).collect()
}

#[test]
fn an_application_lends_its_namespace_only_to_the_files_that_it_deploys() {
    for directory in [
        "exclude: 'stage/*'",
        "exclude: '{config.json,stage/*}'",
        "include: 'prod/*.yaml'",
        "include: '*.yaml', exclude: '*/eu/*'",
    ] {
        assert_eq!(list_files_in_shop(&with_application(directory)), ["cache/prod/a.yaml"], "{directory}");
    }
    for (remote, count) in [("git@example.com:fork/shop", 2), ("https://git.example.com/wiki.git", 0)] {
        let repository = with_application("");
        repository.write(".git/config", &format!("[remote \"origin\"]\n\turl = {remote}\n"));
        assert_eq!(list_files_in_shop(&repository).len(), count, "{remote}");
    }
}

#[test]
fn flux_root_path_of_another_source_does_not_include_archives() {
    for (source, judged) in [("flux-system", 1), ("flux-manifests", 0)] {
        let sync = format!(
            "apiVersion: kustomize.toolkit.fluxcd.io/v1\nkind: Kustomization\nmetadata: {{name: a}}\n\
             spec: {{path: ./, sourceRef: {{name: {source}}}}}\n"
        );
        let repository = Repository::new(&[("archive/cache.yaml", REDIS), ("sync.yaml", &sync)]);
        assert_eq!(count_judged(&repository, "."), judged, "{source}");
    }
}

#[test]
fn vendored_chart_defaults_are_skipped_if_releases_exist() {
    let files = [("charts/store/Chart.yaml", COPY), ("charts/store/templates/cache.yaml", REDIS)];
    let Some(repository) = Repository::with_tools("a_copied_chart", &files) else { return };
    assert_eq!(count_judged(&repository, "."), 1);
    repository.write("helmfile.yaml", "releases:\n- {name: web, chart: shop/web}\n");
    assert!(repository.check(".").err.contains("unused copy of a chart: ./charts/store"));
    for (arguments, judged) in [(".", 0), (". charts/store", 1)] {
        assert_eq!(count_judged(&repository, arguments), judged, "{arguments}");
    }
    repository.write("helmfile.yaml", "releases:\n- {name: jobs, chart: ./charts/store, values: [{size: 2}]}\n");
    let used = repository.check(".");
    assert!(!used.err.contains("left out"), "{}", used.err);
    assert!(used.out.contains("helmfile.yaml:2") && used.out.contains("1 Redis workload "), "{}", used.out);
}

#[test]
fn cpu_limit_finding_on_a_small_server_has_low_severity() {
    for (memory, severity) in [("512Mi", "low"), ("1Gi", "medium")] {
        let manifest = REDIS.replace("limits: {", "limits: {cpu: 100m, ").replace("256Mi", memory);
        assert_eq!(find_severity(&manifest, "cpu-limit-below-one-core"), severity, "{memory}");
    }
}

#[test]
fn request_managed_by_a_vpa_has_low_severity() {
    for (request, mode, severity) in [("64Mi", "Auto", "low"), ("64Mi", "'Off'", "high"), ("1Gi", "Auto", "high")] {
        let manifest = format!(
            "{}---\napiVersion: autoscaling.k8s.io/v1\nkind: VerticalPodAutoscaler\nmetadata: {{name: cache}}\n\
             spec: {{targetRef: {{kind: Deployment, name: cache}}, updatePolicy: {{updateMode: {mode}}}}}\n",
            REDIS.replacen("256Mi", request, 1)
        );
        assert_eq!(find_severity(&manifest, "memory-request-below-limit"), severity, "{manifest}");
    }
}
