//! An edit of a chart or a base holds for the readers that `fix` can't see. `PLIMSOLL_SEED=7` tries other charts.

use plimsoll::kubernetes::Quantity;
use proptest::prelude::Strategy;
use proptest::sample::select;
use proptest::strategy::ValueTree as _;
use proptest::test_runner::{Config, RngSeed, TestRunner};
use serde_json::Value;

use super::{CACHE, edits_marked};
use crate::support::command::piped;
use crate::support::left_out::is_test_all;
use crate::support::repository::{Repository, answer};

const CHART: &str = "apiVersion: v2\nname: shop\nversion: 1.0.0\n";
const TEMPLATE: &str = "\
apiVersion: v1
kind: ConfigMap
metadata: {name: conf}
data:
  redis.conf: |
    dir /data
    {{- .Values.lines | nindent 4 }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ .Release.Name }}-redis
spec:
  strategy: {type: Recreate}
  template:
    spec:
      containers:
        - name: redis
          image: redis:8.6.6
          FIELDS
          volumeMounts:
            - {name: conf, mountPath: /conf}
            {{- if .Values.claim }}
            - {name: data, mountPath: /data}
            {{- end }}
      volumes:
        - {name: conf, configMap: {name: conf}}
        {{- if .Values.claim }}
        - {name: data, persistentVolumeClaim: {claimName: data}}
        {{- end }}
";
const VALUES: &str = "lines: hz 10\nunlimited: {}\nrequested: {requests: {memory: 100Mi}}\nmaxmemory: '0'\n\
                      resources: {requests: {memory: 100Mi}, limits: {memory: 256Mi}}\n";
const HELPERS: &str = "{{- define \"resources\" }}{{ toYaml .Values.resources }}{{ end }}\n";

/// The ways to write resources, each with the key of the limit after `fix --memory`.
const RESOURCES: [(&str, &str); 10] = [
    ("resources:\n  {{- toYaml .Values.resources | nindent 12 }}", "resources.limits.memory"),
    ("{{- with .Values.resources }}\nresources: {{ toJson . }}\n{{- end }}", "resources.limits.memory"),
    ("resources: {{- include \"resources\" . | nindent 12 }}", "resources.limits.memory"),
    ("resources: {{ .Values.own | default .Values.resources | toJson }}", "own.limits.memory"),
    (
        "resources:\n  requests: {memory: 100Mi}\n  limits:\n    memory: {{ .Values.limit | default \"300Mi\" | quote }}",
        "limit",
    ),
    ("resources: {limits: {memory: '{{ .Values.resources.limits.memory }}'}}", "resources.limits.memory"),
    ("resources: {{ toJson .Values.unlimited }}", "unlimited.limits.memory"),
    ("resources: {{ toJson .Values.requested }}", "requested.limits.memory"),
    ("# No resources.", "redis.memoryLimit"),
    (BRANCHES, "own.limits.memory"),
];
/// No single value holds this limit.
const BRANCHES: &str = "{{- if .Values.own }}\nresources: {{ toJson .Values.own }}\n{{- else }}\n\
                        resources: {limits: {memory: 256Mi}}\n{{- end }}";

/// The ways to start a server, each with the assignment by which a release sets its own maxmemory of 50mb.
const STARTS: [(&str, Option<&str>); 7] = [
    ("args: [--hz, '10']", None),
    ("command: [sh, -c, 'exec redis-server --hz 10']", None),
    ("command: [sh, -c, 'exec redis-server /conf/redis.conf']", Some("lines=maxmemory 50mb")),
    (
        "{{- with .Values.command }}\ncommand: {{ toJson . }}\n{{- end }}",
        Some("command={redis-server,--maxmemory,50mb}"),
    ),
    (
        "args:\n  - --hz\n  - '10'\n  {{- range .Values.more }}\n  - {{ . }}\n  {{- end }}",
        Some("more={--maxmemory,50mb}"),
    ),
    (
        "args:\n  - redis-server\n  {{- with .Values.size }}\n  - --maxmemory\n  - {{ . }}\n  {{- end }}",
        Some("size=50mb"),
    ),
    (BESIDE, Some("maxmemory=50mb")),
];
const BESIDE: &str = "args: [--maxmemory, '{{ .Values.maxmemory }}']";

fn write_template(start: &str, resources: &str) -> String {
    TEMPLATE.replace("FIELDS", &format!("{start}\n{resources}").replace('\n', "\n          "))
}

fn draw<T: Strategy>(runner: &mut TestRunner, strategy: T) -> T::Value {
    strategy.new_tree(runner).unwrap().current()
}

/// Renders the chart, and returns the model of its server.
#[track_caller]
fn render(repository: &Repository, assignments: &str) -> Value {
    let rendered = answer(repository.command("helm").args(["template", "other", ".", "--set", assignments]));
    assert_eq!(rendered.code, 0, "{}", rendered.err);
    piped(&["inspect", "-o", "json", "-"], rendered.out.as_str()).json()["workloads"][0].take()
}

#[test]
fn fixed_chart_renders_correctly_with_another_limit_and_a_claim() {
    let seed = std::env::var("PLIMSOLL_SEED").map_or(1, |seed| seed.parse().unwrap());
    let runner = &mut TestRunner::new(Config { rng_seed: RngSeed::Fixed(seed), ..Config::default() });
    let starts = STARTS.into_iter().cycle().skip(draw(runner, 0..STARTS.len()));
    // The lengths of the lists share no factor, so a full turn has every pair.
    let cases = RESOURCES.len() * if is_test_all() { STARTS.len() } else { 1 };
    for ((resources, key), (start, own_size)) in RESOURCES.into_iter().cycle().zip(starts).take(cases) {
        let template = write_template(start, resources);
        let files = [
            ("Chart.yaml", CHART),
            ("values.yaml", VALUES),
            ("templates/_helpers.tpl", HELPERS),
            ("templates/redis.yaml", &template),
        ];
        let Some(repository) = Repository::with_tools("fix::a_fixed_chart_holds", &files) else { return };
        let mut command = repository.command(env!("CARGO_BIN_EXE_plimsoll"));
        let fixed = answer(command.args(["fix", ".", "--memory", "512Mi"]).args(super::EDIT_ONLY));
        let low = format!("{}{}", draw(runner, 105..256), draw(runner, select(&["Mi", "M", "000Ki", "000000"][..])));
        let high = format!("{}{}", draw(runner, 1..64), draw(runner, select(&["Gi", "G", ".5Gi", "e9"][..])));
        for limit in [low, high] {
            let bytes = Quantity::parse(&limit).unwrap().bytes().unwrap();
            let fitting = (bytes * 3 / 4) >> 20;
            let server = render(&repository, &format!("claim=true,{key}={limit},maxmemory={fitting}mb"));
            let case = format!("{limit}\n{start}\n{resources}\n{}{server}", fixed.out);
            assert_eq!(server["memory"]["limit_bytes"], bytes, "{case}");
            assert!(server["memory"]["request_bytes"].as_u64() <= Some(bytes), "{case}");
            assert_eq!(server["persistence"], "rdb", "{case}");
            let expected = if resources == BRANCHES && start != BESIDE { None } else { Some(fitting << 20) };
            assert_eq!(server["maxmemory_bytes"].as_u64(), expected, "{case}");
        }
        if let Some(assignment) = own_size {
            let server = render(&repository, assignment);
            assert_eq!(server["maxmemory_bytes"], 50 << 20, "{start}\n{resources}");
        }
    }
}

#[test]
fn chart_is_fixed_only_if_the_fix_fits_its_helmfile_and_terraform_releases() {
    // Its post-renderer keeps the release from being rendered.
    let helmfile = |values: &str| {
        format!(
            "helmDefaults: {{postRenderer: ./render.sh}}\nreleases:\n  - {{name: shop, chart: ./shop, values: [{values}]}}\n"
        )
    };
    let terraform = |values: &str| {
        format!(
            "resource \"helm_release\" \"shop\" {{\n  name = \"shop\"\n  chart = \"./shop\"\n  values = [{values}]\n}}\n"
        )
    };
    let template = write_template(BESIDE, RESOURCES[0].0);
    for (name, reader, refusal) in [
        ("helmfile.yaml", helmfile("same.yaml"), None),
        ("helmfile.yaml", helmfile("large.yaml"), Some("reads the same file")),
        ("helmfile.yaml", helmfile("'{{ .Environment.Name }}.yaml'"), Some("can't be rendered")),
        ("main.tf", terraform("file(\"same.yaml\")"), None),
        ("main.tf", terraform("file(\"large.yaml\")"), Some("reads the same file")),
        ("main.tf", terraform("templatefile(\"same.yaml\", {})"), Some("can't be rendered")),
    ] {
        let values = VALUES.replace("'0'", if refusal.is_some() { "'0'" } else { "«'0'¦'192mb'»" });
        let files = [
            ("shop/Chart.yaml", CHART),
            ("shop/values.yaml", &values),
            ("shop/templates/redis.yaml", &template),
            ("same.yaml", "claim: true\n"),
            ("large.yaml", "resources: {limits: {memory: 8Gi}}\n"),
            (name, &reader),
        ];
        let Some(answer) = edits_marked("fix::a_release_of_helmfile", ".", &files) else { return };
        assert!(answer.out.contains(refusal.unwrap_or("Fixed 1 finding")), "{reader}{}", answer.out);
    }
}

#[test]
fn snapshots_are_turned_off_in_a_plain_manifest_but_never_in_a_base() {
    let base = CACHE.replace("--save, \"\"", "--hz, '10'");
    let plain = base.replace("'10'", "'10'«¦, --save, \"\"»");
    let files = [("base/kustomization.yaml", "resources: [a.yaml]\n"), ("base/a.yaml", &base), ("b.yaml", &plain)];
    for path in ["base", "base/a.yaml"] {
        let arguments = format!("{path} b.yaml --rule snapshot-not-kept --unsafe");
        let Some(answer) = edits_marked("fix::snapshots_are_turned_off", &arguments, &files) else { return };
        assert!(answer.out.contains("may add a volume"), "{}", answer.out);
    }
}

#[test]
fn base_is_not_fixed_if_an_overlay_outside_the_given_paths_resizes_it() {
    let prod = "resources: [../base]\npatches:\n  - target: {name: cache}\n    patch: |\n      \
                - {op: replace, path: /spec/template/spec/containers/0/resources/limits/memory, value: 8Gi}\n";
    let files = [
        ("base/kustomization.yaml", "resources: [a.yaml]\n"),
        ("base/a.yaml", CACHE),
        ("prod/kustomization.yaml", prod),
    ];
    for path in ["base", "base/a.yaml"] {
        let Some(answer) = edits_marked("fix::a_base_stays_if_an_overlay", path, &files) else { return };
        let said = answer.out + &answer.err;
        assert!(said.contains("prod/kustomization.yaml builds on it"), "{said}");
    }
}
