//! The map from changed files to what they reach, under `--before` and `--changed`.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::PermissionsExt as _;

use super::{Compared, QUEUE, edited};
use crate::support::control_plane::tool;
use crate::support::random::Random;
use crate::support::repository::{REDIS, Repository};

type Files = BTreeMap<String, String>;

const APPLICATIONS: &str = "\
{{ range .Values.apps }}
---
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata: {name: {{ .namespace }}}
spec:
  destination: {namespace: {{ .namespace }}}
  source: {path: {{ .chart }}, helm: {ignoreMissingValueFiles: true, valueFiles: [../shared.yaml, {{ .namespace }}.yaml]}}
{{ end }}
";
const APPS: &str = "\
apps:
- {chart: kv, namespace: oslo}
- {chart: kv, namespace: rome}
- {chart: worker, namespace: work}
- {chart: blog, namespace: blog}
";
const CLIENT: &str = "\
apiVersion: v1
kind: Pod
metadata: {name: worker}
spec: {containers: [{name: a, image: 'shop:1', env: [{name: CELERY_BROKER_URL, value: 'redis://queue.oslo.svc:6379'}]}]}
";
const WEB: &str =
    "apiVersion: v1\nkind: Pod\nmetadata: {name: web}\nspec: {containers: [{name: a, image: 'nginx:1'}]}\n";
const FLUX: &str = "\
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata: {name: lima, namespace: lima}
spec:
  chart: {spec: {chart: kv, sourceRef: {kind: GitRepository, name: ours}}}
  valuesFrom: [{kind: ConfigMap, name: sizes}]
";

/// Each is a file, a text in it, and the replacement. An empty text deletes the file.
const EDITS: [(&str, &str, &str); 14] = [
    ("shared.yaml", "7.4.11", "6.2.5"),
    ("kv/oslo.yaml", "name: queue", "name: jobs"),
    ("kv/rome.yaml", "", ""),
    ("kv/values.yaml", "1Gi", "256Mi"),
    ("library/templates/_size.tpl", "4Gi", "8Gi"),
    ("root/values.yaml", "- {chart: kv, namespace: oslo}\n", ""),
    ("root/values.yaml", "- {chart: worker, namespace: work}\n", ""),
    ("root/templates/apps.yaml", "../shared.yaml, ", ""),
    ("worker/templates/pod.yaml", "queue.oslo", "queue.rome"),
    ("blog/templates/pod.yaml", "nginx:1", "redis:7.4.11"),
    ("flux/sizes.yaml", "2Gi", "512Mi"),
    ("base/redis.yaml", "4Gi", "2Gi"),
    ("prod/kustomization.yaml", "shop", "store"),
    ("prod/web.yaml", "nginx:1", "nginx:2"),
];

/// An app of apps, a release of Flux and an overlay, which run four servers.
fn make_files() -> Files {
    let server = edited(
        QUEUE,
        &[
            ("{name: queue, namespace: shop}", "{name: {{ .Values.name }}}"),
            ("7.4.11", "{{ .Values.tag }}"),
            ("1Gi", "{{ .Values.limit }}"),
            ("4Gi", "{{ include \"size\" . }}"),
            ("noeviction", "allkeys-lru"),
        ],
    );
    let files = [
        ("root/values.yaml", APPS),
        ("root/templates/apps.yaml", APPLICATIONS),
        ("shared.yaml", "tag: 7.4.11\n"),
        ("kv/values.yaml", "name: queue\ntag: 7.0.15\nlimit: 1Gi\n"),
        ("kv/oslo.yaml", "name: queue\n"),
        ("kv/rome.yaml", "tag: 8.2.3\n"),
        ("kv/templates/redis.yaml", &server),
        ("library/templates/_size.tpl", "{{ define \"size\" }}4Gi{{ end }}\n"),
        ("worker/templates/pod.yaml", CLIENT),
        ("blog/templates/pod.yaml", WEB),
        ("flux/release.yaml", FLUX),
        (
            "flux/sizes.yaml",
            "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: sizes, namespace: lima}\ndata: {values.yaml: 'limit: 2Gi'}\n",
        ),
        ("base/kustomization.yaml", "resources: [redis.yaml]\n"),
        ("base/redis.yaml", QUEUE),
        ("prod/kustomization.yaml", "namespace: shop\nresources: [../base, web.yaml]\npatches: [{path: patch.yaml}]\n"),
        ("prod/web.yaml", WEB),
        ("prod/patch.yaml", "{apiVersion: v1, kind: Pod, metadata: {name: web, labels: {a: b}}}\n"),
    ];
    let mut files = Files::from(files.map(|(name, text)| (name.to_owned(), text.to_owned())));
    let dependency = "dependencies: [{name: library, version: 1.0.0, repository: 'file://../library'}]";
    for (name, rest) in [("root", ""), ("kv", dependency), ("library", "type: library"), ("worker", ""), ("blog", "")] {
        files.insert(format!("{name}/Chart.yaml"), format!("apiVersion: v2\nname: {name}\nversion: 1.0.0\n{rest}\n"));
    }
    files
}

fn write(repository: &Repository, folder: &str, files: &Files, last_line: &str) {
    fs::create_dir_all(repository.root().join(folder).join(".git")).unwrap();
    for (name, text) in files {
        repository.write(&format!("{folder}/{name}"), &format!("{text}{last_line}"));
    }
}

/// Returns the exit code, which must be that of a comparison in which a comment has changed every file.
fn compare_both_ways(edits: &[(&str, &str, &str)]) -> Option<i32> {
    let repository = Repository::with_tools("changes::reach::property", &[])?;
    let mut files = make_files();
    write(&repository, "../old", &files, "");
    write(&repository, "../commented", &files, "# Another file.\n");
    for (name, old, new) in edits {
        if let Some(text) = files.remove(*name).filter(|_| !old.is_empty()) {
            files.insert((*name).to_owned(), text.replace(old, new));
        }
    }
    write(&repository, ".", &files, "");
    let [reached, whole] = ["old", "commented"].map(|folder| {
        let Compared { code, changes, mut findings, .. } =
            Compared::of(&repository.check(&format!(". --before ../{folder} -o json")));
        findings.extend(changes.iter().map(ToString::to_string));
        findings.sort();
        (code, findings)
    });
    assert_eq!(reached, whole, "{edits:?}");
    Some(reached.0)
}

#[test]
fn scoped_comparison_matches_a_full_comparison_for_random_edits() {
    let mut random = Random::for_test(78);
    for _ in 0..5 {
        let edits: Vec<_> = (0..=random.below(3)).map(|_| random.pick(&EDITS)).collect();
        compare_both_ways(&edits);
    }
    // The server that this client turns into a queue is in an unchanged release.
    assert!(compare_both_ways(&[EDITS[8]]).is_none_or(|code| code >= 13));
}

#[test]
#[ignore = "renders a repository four times for each edit"]
fn scoped_comparison_matches_a_full_comparison_for_each_edit() {
    for edit in EDITS {
        compare_both_ways(&[edit]);
    }
}

#[test]
fn helm_renders_a_neighbour_once_and_other_releases_not_at_all() {
    let Some(mut repository) = Repository::with_tools("changes::reach::runs", &[]) else { return };
    write(&repository, "../old", &make_files(), "");
    write(&repository, ".", &make_files(), "");
    let (log, bin) = (repository.root().join("../log"), repository.root().join("../bin"));
    let helm = tool("helm").unwrap();
    repository.write(
        "../bin/helm",
        &format!("#!/bin/sh\necho \"$@\" >> {}\nexec {} \"$@\"\n", log.display(), helm.display()),
    );
    fs::set_permissions(bin.join("helm"), fs::Permissions::from_mode(0o755)).unwrap();
    repository.path = format!("{}:{}", bin.display(), repository.path);
    repository.write("kv/oslo.yaml", "limit: 2Gi\n");
    repository.write("kv/README.md", "A server.\n");
    repository.check(". --before ../old");
    let log = fs::read_to_string(log).unwrap();
    let namespaces: Vec<&str> = log.split(' ').filter_map(|word| word.strip_prefix("--namespace=")).collect();
    // The last run tells the random values of the changed server.
    assert_eq!(namespaces, ["default", "oslo", "oslo", "work", "oslo"]);
}

#[test]
fn changed_flag_reports_only_workloads_that_read_the_files() {
    let Some(repository) = Repository::with_tools("changes::reach::changed", &[]) else { return };
    write(&repository, ".", &make_files(), "");
    let check = |files: &str| repository.check(&format!("-o json --changed {files}")).json();
    for (files, expected) in [
        ("kv/rome.yaml", "rome"),
        ("shared.yaml", "oslo rome"),
        ("library/templates/_size.tpl", "lima oslo rome"),
        ("flux/sizes.yaml base/kustomization.yaml", "shop lima"),
        ("prod/web.yaml prod/patch.yaml blog/templates/pod.yaml", ""),
    ] {
        let report = check(files);
        let workloads = report["workloads"].as_array().unwrap().iter();
        let namespaces: Vec<&str> = workloads.map(|one| one["object"]["namespace"].as_str().unwrap()).collect();
        assert_eq!(namespaces.join(" "), expected, "{files}");
    }
    repository.write("kv/oslo.yaml", "limit: 256Mi\n");
    let findings = check("worker/templates/pod.yaml")["findings"].to_string();
    assert!(findings.contains("eviction-drops-data") && !findings.contains("maxmemory-above-ratio"), "{findings}");
}

#[test]
fn unevaluable_input_fails_only_if_the_change_affects_it() {
    let remote = edited(
        FLUX,
        &[
            ("chart: kv", "chart: redis, version: 1.0.0"),
            ("GitRep", "HelmRep"),
            ("  valuesFrom", "  values: {existingClaim: data}\n  valuesFrom"),
        ],
    );
    let terraform = "# See notes.txt.\nresource \"helm_release\" \"a\" {\n  chart = \"redis\"\n  values = [file(\"../sizes/a.yaml\")]\n}\n";
    let top =
        "resources: [flux/release.yaml, web.yaml, cache.yaml, argo]\nsecretGenerator: [{name: cache, envs: [.env]}]\n";
    let files = [
        ("flux/release.yaml", remote.as_str()),
        ("infra/redis.tf", terraform),
        ("sizes/a.yaml", "a: 1\n"),
        ("argo/kustomization.yaml", "resources: ['https://example.invalid/argoproj/argo-cd/v1/install.yaml']\n"),
        ("broken.yaml", "apiVersion: v1\nkind: Pod\nspec:\n  containers:\n  - image: redis:1\n    args: [\n"),
        ("claim.yaml", "{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data, labels: {a: b1}}}"),
        (
            "wrapper/Chart.yaml",
            "{apiVersion: v2, name: a, version: 1.0.0, dependencies: [{name: redis, repository: 'oci://example.invalid'}]}",
        ),
        ("kustomization.yaml", top),
        ("web.yaml", WEB),
        ("cache.yaml", REDIS),
        (".gitignore", ".env\n"),
        (".env", "password=a\n"),
    ];
    let Some(repository) = Repository::with_tools("changes::reach::unjudged", &files).map(Repository::committed) else {
        return;
    };
    repository.write("infra/notes.txt", "A note.\n");
    repository.write("web.yaml", &WEB.replace("nginx:1", "nginx:2"));
    let arguments = ". --before HEAD";
    let answer = repository.check(arguments);
    let line =
        "unchanged, not judged: argo/kustomization.yaml, broken.yaml, flux/release.yaml, infra/redis.tf, and 1 more\n";
    assert!(answer.out.contains(line) && answer.err.is_empty(), "{}{}", answer.out, answer.err);
    Compared::of(&repository.check(&format!("{arguments} -o json"))).passes_as(&[]);
    assert_eq!(repository.check(&format!("{arguments} --strict")).code, 1);
    for (name, text) in &files[..7] {
        repository.write(name, &format!("{}\n", text.replace('1', "2")));
        assert_eq!(repository.check(arguments).code, 1, "{name}");
        repository.write(name, text);
    }
}

#[test]
fn helmfile_release_is_unaffected_by_files_of_other_releases() {
    let helmfile = "releases:\n- {name: redis, chart: bitnami/redis, values: [a.yaml, both.yaml]}\n\
                    - {name: web, chart: shop/web, values: [b.yaml, both.yaml]}\n";
    let codes = [("a.yaml", 1), ("both.yaml", 1), ("b.yaml", 0), ("web/package.json", 0)];
    let mut files = Vec::from(codes.map(|(name, _)| (name, r#"{"a": 1}"#)));
    files.push(("helmfile.yaml", helmfile));
    let Some(repository) = Repository::with_tools("changes::reach::helmfile", &files).map(Repository::committed) else {
        return;
    };
    for (name, code) in codes {
        repository.write(name, r#"{"a": 2}"#);
        assert_eq!(repository.check(". --before HEAD").code, code, "{name}");
        repository.write(name, r#"{"a": 1}"#);
    }
}

#[test]
fn changed_flag_follows_flux_substitution_variables() {
    let sync = "{apiVersion: kustomize.toolkit.fluxcd.io/v1, kind: Kustomization, metadata: {name: a}, spec: \
                {path: ./apps, sourceRef: {name: flux-system}, postBuild: {substituteFrom: [{kind: ConfigMap, name: tags}]}}}";
    let files = [
        ("sync.yaml", sync),
        ("tags.yaml", "{apiVersion: v1, kind: ConfigMap, metadata: {name: tags}, data: {TAG: 7.4.11}}"),
        ("apps/redis.yaml", &QUEUE.replace("7.4.11", "${TAG}")),
    ];
    let Some(repository) = Repository::with_tools("changes::reach::variables", &files).map(Repository::committed)
    else {
        return;
    };
    let report = repository.check("-o json --changed tags.yaml").json();
    assert_eq!(report["workloads"][0]["object"]["name"], "queue");
}
