//! Servers that Kustomize builds are fixed in their bases and patches, with the real kubectl.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use super::{CACHE, EDIT_ONLY, fixed};
use crate::support::command::Answer;
use crate::support::repository::{Repository, answer};

const BASE: [(&str, &str); 3] = [
    ("base/kustomization.yaml", "resources: [cache.yaml]\n"),
    ("base/cache.yaml", CACHE),
    ("test/kustomization.yaml", "namespace: test\nnamePrefix: test-\nresources: [../base] # shared\n"),
];

/// It raises the limit. Taken for a workload, it would get a maxmemory of its own.
const LARGE: &str = "\
apiVersion: apps/v1
kind: Deployment
metadata: {name: cache, namespace: shop}
spec: {template: {spec: {containers: [{name: redis, resources: {limits: {memory: 4Gi}}}]}}}
";

const FLUX: &str = "\
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {name: app}
spec:
  sourceRef: {kind: GitRepository, name: flux-system}
";

fn run(repository: &Repository, command: &str, arguments: &str) -> Answer {
    let options = if command == "fix" { &EDIT_ONLY[..] } else { &EDIT_ONLY[1..] };
    let mut program = repository.command(env!("CARGO_BIN_EXE_plimsoll"));
    answer(program.arg(command).args(options).args(arguments.split_whitespace()))
}

fn read_all(repository: &Repository) -> BTreeMap<String, String> {
    fn add(files: &mut BTreeMap<String, String>, root: &Path, folder: &Path) {
        for path in fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()) {
            if path.is_dir() {
                add(files, root, &path);
            } else {
                files.insert(path.strip_prefix(root).unwrap().display().to_string(), fs::read_to_string(path).unwrap());
            }
        }
    }
    let mut files = BTreeMap::new();
    add(&mut files, &repository.root(), &repository.root());
    files
}

/// Runs `fix`, and returns its answer with the files that it changed. `--diff` before it and a second run change none.
#[track_caller]
fn fix(repository: &Repository, arguments: &str) -> (Answer, BTreeMap<String, String>) {
    let before = read_all(repository);
    let diff = run(repository, "fix", &format!("--diff {arguments}"));
    assert_eq!(read_all(repository), before);
    let answer = run(repository, "fix", arguments);
    let mut after = read_all(repository);
    run(repository, "fix", arguments);
    assert_eq!(read_all(repository), after);
    after.retain(|name, text| before.get(name) != Some(text));
    assert_eq!(diff.out.matches("\n+++ ").count(), after.len(), "{}", diff.out);
    (answer, after)
}

#[track_caller]
fn assert_sound(repository: &Repository, arguments: &str) {
    for rule in ["memory-limit-missing", "memory-request-below-limit", "maxmemory-missing", "maxmemory-above-ratio"] {
        assert_eq!(repository.places(&format!("{arguments} {}", EDIT_ONLY[1]), rule), [""; 0], "{rule}");
    }
}

fn build(repository: &Repository, folder: &str) -> String {
    answer(repository.command("kubectl").args(["kustomize", folder])).out
}

fn names(files: &BTreeMap<String, String>) -> Vec<&str> {
    files.keys().map(String::as_str).collect()
}

#[test]
fn fixes_shared_by_all_overlays_are_written_to_the_base() {
    let Some(repository) = Repository::with_helm_and_kubectl("fix::overlays::shared", &BASE) else { return };
    repository.write("prod/kustomization.yaml", "namespace: prod\nresources: [../base]\n");
    let (answer, files) = fix(&repository, ".");
    assert!(answer.code == 0 && answer.out.contains("Fixed 2 findings in 1 file."), "{}{}", answer.out, answer.err);
    assert_eq!(files, BTreeMap::from([("base/cache.yaml".to_owned(), fixed(CACHE))]));
}

#[test]
fn overlays_with_different_limits_get_their_own_values() {
    let Some(repository) = Repository::with_tools("fix::overlays::limits", &BASE) else { return };
    repository.write("prod/kustomization.yaml", "resources: [../base]\npatches:\n  - path: large.yaml\n");
    repository.write("prod/large.yaml", LARGE);
    for arguments in ["prod/large.yaml", ". --no-render"] {
        assert_eq!(names(&fix(&repository, arguments).1), [""; 0]);
    }
    let (answer, files) = fix(&repository, ". --memory 4Gi");
    assert!(!answer.out.contains("not fixed"), "{}", answer.out);
    assert_eq!(files["base/cache.yaml"], CACHE.replace("512Mi", "1Gi"));
    assert_eq!(files["prod/large.yaml"], LARGE.replace("4Gi}", "4Gi}, requests: {memory: 4Gi}"));
    let entry = "patches:\n- path: cache-patch.yaml\n  target:\n    kind: Deployment\n    name: cache\n";
    assert_eq!(files["test/kustomization.yaml"], format!("{}{entry}", BASE[2].1));
    assert!(!files["test/cache-patch.yaml"].contains("--save"), "the base's options are not repeated");
    assert!(build(&repository, "test").contains("- --maxmemory\n        - 768mb\n        image"));
    assert!(build(&repository, "prod").contains("- \"\"\n        - --maxmemory\n        - 3072mb\n        image"));
}

#[test]
fn compliant_overlay_builds_unchanged_after_fix() {
    let Some(repository) = Repository::with_tools("fix::overlays::sound", &BASE) else { return };
    let patch = "- {op: replace, path: /spec/template/spec/containers/0/resources/limits/memory, value: 512Mi}\n\
                 - {op: add, path: /spec/template/spec/containers/0/args/-, value: --maxmemory 100mb}";
    repository.write(
        "small/kustomization.yaml",
        "resources: [../base]\npatches: [{target: {kind: Deployment}, path: a.yaml}]\n",
    );
    repository.write("small/a.yaml", patch);
    let before = build(&repository, "small");
    assert_eq!(names(&fix(&repository, ".").1), ["test/cache-patch.yaml", "test/kustomization.yaml"]);
    assert!(before.contains("100mb") && build(&repository, "small") == before);
    assert_sound(&repository, ".");
}

#[test]
fn base_outside_the_given_paths_is_fixed_by_an_overlay_patch() {
    let Some(repository) = Repository::with_tools("fix::overlays::foreign", &BASE) else { return };
    repository.write("test/cache-patch.yaml", "# mine\n");
    let sidecar = "      containers:\n        - {name: web, image: nginx}\n";
    repository.write("base/cache.yaml", &CACHE.replace("      containers:\n", sidecar));
    assert_eq!(names(&fix(&repository, "test").1), ["test/cache-patch-2.yaml", "test/kustomization.yaml"]);
    assert_sound(&repository, "test");
    assert!(build(&repository, "test").contains("containers:\n      - image: nginx"));
}

#[test]
fn an_overlay_that_cannot_be_built_blocks_only_its_files() {
    let Some(repository) = Repository::with_tools("fix::overlays::blocked", &BASE[..2]) else { return };
    let chart = "helmCharts: [{name: redis, repo: 'https://charts.example', version: 20.6.3, releaseName: queue}]\n";
    repository.write("queue/kustomization.yaml", chart);
    assert_eq!(fix(&repository, ".").1["base/cache.yaml"], fixed(CACHE));

    let Some(repository) = Repository::with_tools("fix::overlays::blocked", &BASE) else { return };
    repository.write("prod/kustomization.yaml", "resources: [../base, gone.yaml]\n");
    let (answer, files) = fix(&repository, ".");
    assert_eq!(names(&files), ["test/cache-patch.yaml", "test/kustomization.yaml"]);
    assert!(answer.code == 1 && answer.out.contains("./prod/kustomization.yaml reads it"), "{}", answer.out);
}

#[test]
fn an_inline_patch_is_edited_where_it_is_written() {
    let Some(repository) = Repository::with_tools("fix::overlays::inline", &BASE[..2]) else { return };
    let text = "\
resources: [../base]
patches:
  - target: {kind: Deployment}
    patch: |-
      # Production is larger.
      - op: replace
        path: /spec/template/spec/containers/0/resources
        value:
          limits:
            memory: 2Gi
          requests:
            memory: «512Mi¦2Gi»
      - op: replace
        path: /spec/template/spec/containers/0/args
        value:
          - --appendonly
          - 'no'«¦
          - --maxmemory
          - 1536mb»
      - {op: add, path: /spec/replicas, value: 1}
secretGenerator: [{name: a, literals: [token=hunter2]}]
";
    let [before, after] = super::split_marks(text);
    repository.write("prod/kustomization.yaml", &before);
    let diff = run(&repository, "fix", "--diff .").out;
    assert!(diff.contains("+          - 1536mb") && !diff.contains("hunter2"), "{diff}");
    assert_eq!(fix(&repository, ". --memory 4Gi").1, BTreeMap::from([("prod/kustomization.yaml".to_owned(), after)]));
}

#[test]
fn the_file_of_a_generated_config_map_is_edited() {
    let mounts = "args: [redis-server, /conf/redis.conf]\n          volumeMounts: [{name: conf, mountPath: /conf}]";
    let cache =
        CACHE.replace("args: [--save, \"\"]", mounts) + "      volumes: [{name: conf, configMap: {name: conf}}]\n";
    let generator =
        "namespace: shop\nresources: [cache.yaml]\nconfigMapGenerator: [{name: conf, files: [redis.conf]}]\n";
    let conf = "requirepass hunter2\nmaxmemory 0\n";
    let files = [("cache.yaml", cache.as_str()), ("kustomization.yaml", generator), ("redis.conf", conf)];
    let Some(repository) = Repository::with_helm_and_kubectl("fix::overlays::generator", &files) else { return };
    let diff = run(&repository, "fix", "--diff .").out;
    assert!(diff.contains("+maxmemory 768mb") && !diff.contains("hunter2"), "{diff}");
    let (_, files) = fix(&repository, ".");
    assert_eq!(names(&files), ["cache.yaml", "redis.conf"]);
    assert_eq!(files["redis.conf"], conf.replace("maxmemory 0", "maxmemory 768mb"));
}

#[test]
fn value_set_by_a_kustomize_replacement_is_not_edited() {
    let replacement = "resources: [cache.yaml, size.yaml]\nreplacements:\n  - source: {name: size, fieldPath: data.request}\n    \
                       targets: [{select: {kind: Deployment}, fieldPaths: [spec.template.spec.containers.0.resources.requests.memory]}]\n";
    let size = "{apiVersion: v1, kind: ConfigMap, metadata: {name: size}, data: {request: 512Mi}}\n";
    let files = [("kustomization.yaml", replacement), ("cache.yaml", CACHE), ("size.yaml", size)];
    let Some(repository) = Repository::with_tools("fix::overlays::replaced", &files) else { return };
    let (answer, files) = fix(&repository, ".");
    assert!(files.is_empty() && answer.out.contains("the edit is not made"), "{}", answer.out);
    assert!(answer.out.contains("To paste into") && answer.out.contains("value: 768mb"), "{}", answer.out);
}

#[test]
fn memory_flag_also_fixes_an_overlay_that_is_the_base_of_another() {
    let base = &CACHE[..CACHE.find("          args").unwrap()];
    let dev = "namespace: dev\nresources: [../prod]\npatches: [{path: large.yaml}]\n";
    let files = [
        ("base/kustomization.yaml", "resources: [cache.yaml]\n"),
        ("base/cache.yaml", base),
        ("overlays/prod/kustomization.yaml", "resources: [../../base]\n"),
        ("overlays/dev/kustomization.yaml", dev),
        ("overlays/dev/large.yaml", LARGE),
    ];
    let Some(repository) = Repository::with_tools("fix::overlays::memory", &files) else { return };
    assert_eq!(names(&fix(&repository, ". --memory 512Mi").1), ["base/cache.yaml", "overlays/dev/large.yaml"]);
    assert_sound(&repository, ".");
    assert!(
        build(&repository, "overlays/prod").contains("384mb") && build(&repository, "overlays/dev").contains("3072mb")
    );
}

#[test]
fn fixes_are_written_to_flux_patches_and_substitution_variables() {
    let Some(repository) = Repository::with_tools("fix::overlays::flux", &BASE[..2]) else { return };
    let patch = LARGE.replace('\n', "\n        ");
    let prod = format!("{FLUX}  path: ./base\n  patches:\n    - patch: |\n        {}\n", patch.trim_end());
    repository.write("clusters/prod/app.yaml", &format!("{prod}\n# end\n"));
    let (answer, files) = fix(&repository, ". --memory 4Gi");
    assert_eq!(names(&files), ["clusters/prod/app.yaml"], "{}", answer.out);
    let edited = &files["clusters/prod/app.yaml"];
    assert!(edited.starts_with(&prod.replace("4Gi}", "4Gi}, requests: {memory: 4Gi}")), "{edited}");
    assert!(edited.ends_with("          value: 3072mb\n\n# end\n"), "{edited}");
    assert_sound(&repository, ".");

    let cache = CACHE.replace("{memory: 512Mi}", "{memory: '${REQUEST}'}");
    repository.write("base/cache.yaml", &cache);
    let prod = format!("{FLUX}  path: ./base\n  postBuild: {{substitute: {{REQUEST: 512Mi}}}}\n");
    repository.write("clusters/prod/app.yaml", &prod);
    let (_, files) = fix(&repository, ". --memory 4Gi");
    assert_eq!([&files["base/cache.yaml"], &files["clusters/prod/app.yaml"]], [&fixed(&cache), &fixed(&prod)]);
}

#[test]
fn no_kustomize_patch_is_written_for_args_rendered_by_a_chart() {
    let template = CACHE.replace("[--save, \"\"]", "[--maxmemory, '0']");
    let files = [
        ("store/redis/Chart.yaml", "apiVersion: v2\nname: redis\nversion: 1.0.0\n"),
        ("store/redis/templates/cache.yaml", template.as_str()),
        ("store/redis/values.yaml", "{}\n"),
    ];
    let Some(repository) = Repository::with_helm_and_kubectl("fix::overlays::charts", &files) else { return };
    for version in ["1.1.0", "1.0.0"] {
        let chart = format!("helmCharts: [{{name: redis, repo: 'https://charts.example', version: {version}}}]\n");
        repository.write("app/kustomization.yaml", &chart);
        let (answer, files) = fix(&repository, "app --charts store");
        assert!(files.is_empty() && answer.out.contains("a chart makes it"), "{}{}", answer.out, answer.err);
    }
}

#[test]
fn a_variable_that_is_escaped_from_flux_stays_escaped() {
    let script = "command: [sh, -c, 'exec redis-server --requirepass $${PW} --appendonly yes']";
    let cache = CACHE.replace("args: [--save, \"\"]", script).replace("1Gi", "'${LIMIT}'");
    let Some(repository) = Repository::with_tools("fix::overlays::escaped", &[("app/cache.yaml", &cache)]) else {
        return;
    };
    let deploy = |cluster: &str, limit: &str| {
        let text = format!("{FLUX}  path: ./app\n  postBuild: {{substitute: {{LIMIT: {limit}}}}}\n");
        repository.write(&format!("clusters/{cluster}/app.yaml"), &text);
    };
    deploy("a", "1Gi");
    assert_eq!(fix(&repository, ".").1["app/cache.yaml"], fixed(&cache).replace("yes'", "yes --maxmemory 768mb'"));
    repository.write("app/cache.yaml", &cache);
    deploy("b", "2Gi");
    let (answer, files) = fix(&repository, ".");
    assert!(answer.out.contains("which Flux may then fill in"), "{}", answer.out);
    assert!(files.values().all(|text| text.matches("${PW}").count() == text.matches("$${PW}").count()), "{files:?}");
}
