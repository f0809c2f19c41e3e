//! Helm and Kustomize start no program and fetch nothing.

use std::fs;
use std::process::Command;

use super::{Case, POD, PRIVATE};
use crate::support::control_plane::{run, tool};
use crate::support::left_out::left_out;
use crate::support::repository::answer;

const CHART: &str = "helmCharts: [{name: c, releaseName: r}]\n";
const GENERATOR: &str = "apiVersion: builtin\nkind: ConfigMapGenerator\nmetadata: {name: g}\n";
const SCHEMA: &str = r#"{"$ref": "URL/schema.json"}"#;

/// Makes an overlay beside a Pod and the chart `c`.
fn overlay(kustomization: &str) -> Case {
    let case = Case::new(&[("kustomization.yaml", kustomization), ("pod.yaml", POD)]);
    case.chart("charts/c");
    case
}

#[test]
fn a_release_name_is_never_an_option_of_helm() {
    for name in ["--post-renderer=REPOSITORY/mark.sh", "--output-dir=OUTSIDE", "--namespace", "--include-crds", "-f"] {
        overlay(&format!("helmCharts: [{{name: c, releaseName: '{name}'}}]")).is_refused("which is refused");
    }
}

#[test]
fn argo_cd_application_cannot_inject_helm_options() {
    let option = "'--post-renderer=REPOSITORY/mark.sh'";
    let application = format!(
        "apiVersion: argoproj.io/v1alpha1\nkind: Application\nmetadata: {{name: a}}\nspec:\n  source:\n    \
         path: c\n    helm: {{releaseName: {option}, parameters: [{{name: --post-renderer, value: REPOSITORY/mark.sh}}]}}\n  \
         destination: {{namespace: {option}}}\n"
    );
    Case::new(&[("app.yaml", &application)]).chart("c").is_judged(".", 1);
}

#[test]
fn plugins_are_refused_in_every_form() {
    let exec = "apiVersion: a/v1\nkind: F\nmetadata: {name: f, annotations: {config.kubernetes.io/function: 'exec: {path: ./mark.sh}'}}";
    overlay("resources: [pod.yaml]\ntransformers: [f.yaml]").write("f.yaml", exec).is_refused("the plugin F");
    let helm = r#"{"apiVersion":"builtin","kind":"HelmChartInflationGenerator","metadata":{"name":"g"},"name":"c","releaseName":"--post-renderer=REPOSITORY/mark.sh"}"#;
    let list = format!(r#"{{"apiVersion":"builtin","kind":"OtherList","items":[{helm}]}}"#);
    for generator in [helm, &list] {
        overlay(&format!("{CHART}generators: [g.yaml]")).write("g.yaml", generator).is_refused("plugins are never run");
        overlay(&format!("{CHART}generators: ['{generator}']")).is_refused("plugins are never run");
    }
}

#[test]
fn generator_built_by_a_kustomization_is_refused() {
    let to_helm = "[{op: replace, path: /kind, value: HelmChartInflationGenerator}, {op: add, path: /name, value: c}, \
                   {op: add, path: /releaseName, value: --post-renderer=REPOSITORY/mark.sh}]";
    for (patch, uses) in [
        (to_helm, "generators: [gen]"),
        ("[{op: add, path: /files, value: ['a=URL/pod.yaml']}]", "generators: [gen]"),
        (to_helm, "transformers: [gen]\nvalidators: [gen]\nbases: [gen]"),
    ] {
        let built = format!("resources: [g.yaml]\npatches:\n  - target: {{name: g}}\n    patch: |\n      {patch}\n");
        let case = overlay(&format!("{CHART}{uses}"));
        case.write("gen/g.yaml", GENERATOR).write("gen/kustomization.yaml", &built).is_refused("are built by ./gen");
    }
}

#[test]
fn plain_generators_and_transformers_are_applied() {
    let transformer =
        "apiVersion: builtin\nkind: PatchTransformer\nmetadata: {name: t}\npath: patch.yaml\ntarget: {kind: Pod}";
    let inline = "{apiVersion: builtin, kind: PrefixTransformer, metadata: {name: p}, prefix: a-, fieldSpecs: [{path: metadata/name}]}";
    let case = overlay(&format!("resources: [pod.yaml]\ntransformers: [plugins, '{inline}']\n{CHART}"));
    case.write("plugins/kustomization.yaml", "resources: [t.yaml]").write("plugins/t.yaml", transformer);
    case.write("patch.yaml", "- {op: replace, path: /spec/containers/0/resources/limits/memory, value: 2Gi}");
    for path in case.list_paths() {
        let answer = case.run_with(&path, "check .");
        assert!(answer.out.contains("a-cache") && answer.out.contains("969mb"), "{}{}", answer.out, answer.err);
    }
}

#[test]
fn non_ascii_kustomization_keys_are_refused() {
    for rest in [
        "helmChart\u{17f}: [{name: c, releaseName: --post-renderer=REPOSITORY/mark.sh}]",
        "configMapGenerator: [{name: a, file\u{17f}: [a=URL/pod.yaml]}]",
        "generators: ['{apiVersion: builtin, kind: ConfigMapGenerator, metadata: {name: g}, env\u{17f}: [URL/a]}']",
    ] {
        overlay(&format!("{CHART}{rest}")).is_refused("is not ASCII");
    }
    overlay("helmCharts: [{name: c, releaseName: r, valuesInline: {größe: 1}}]").is_judged("kustomization.yaml", 1);
}

#[test]
fn remote_kustomization_parts_need_allow_download() {
    for rest in [
        "bases: [URL/pod.yaml]",
        "helmCharts: [{name: d, releaseName: r, repo: URL}]",
        "secretGenerator: [{name: a, files: [a=URL/pod.yaml]}]",
    ] {
        let case = overlay(&format!("resources: [pod.yaml]\n{rest}"));
        for path in case.list_paths() {
            let answer = case.run_with(&path, "check kustomization.yaml");
            assert!(answer.code == 14 && answer.err.contains("which is not at hand"), "{path}: {}", answer.err);
        }
    }
    for rest in [
        "patches: [{path: URL/pod.yaml}]",
        "components: ['URL/o/r.git//b?ref=main']",
        "helmCharts: [{name: c, releaseName: r, valuesFile: URL/pod.yaml}]",
    ] {
        overlay(&format!("resources: [pod.yaml]\n{rest}")).is_refused("must be downloaded");
    }
    let case = Case::new(&[]);
    case.chart("c").write("c/requirements.yaml", "dependencies: [{name: redis, version: 1.0.0, repository: URL}]");
    case.is_refused("must be downloaded");
}

#[test]
fn a_remote_schema_is_not_fetched() {
    Case::new(&[("c/values.schema.json", SCHEMA)]).chart("c").is_judged(".", 1);
    overlay(CHART).write("charts/c/values.schema.json", SCHEMA).is_judged("kustomization.yaml", 1);
    let case = overlay(CHART);
    case.chart("sub").write("sub/values.schema.json", SCHEMA).write("charts/c/charts/.keep", "");
    let mut tar = Command::new("tar");
    run(tar.args(["-czf", "charts/c/charts/sub-1.0.0.tgz", "sub"]).current_dir(case.repository.root()), "").done();
    case.is_judged("kustomization.yaml", 2);
}

#[test]
fn comma_in_a_values_file_name_is_not_a_separator() {
    let case = overlay("helmCharts: [{name: c, releaseName: r, additionalValuesFiles: ['a,OUTSIDE/private.yaml']}]");
    case.write(&format!("a,{}/private.yaml", case.outside().display()), "a: own").write("a", "");
    case.write("charts/c/templates/fail.yaml", "{{ fail .Values.a }}").is_refused("own");
}

#[test]
fn relative_path_entries_are_not_searched_for_tools() {
    let case = overlay(CHART);
    for name in ["helm", "kustomize", "bin/kubectl"] {
        case.write_program(name, ": >OUTSIDE/ran");
    }
    let answer = case.run_with(".:bin:", "check .");
    assert!(answer.err.contains("was not found on PATH"), "{}", answer.err);
}

#[test]
fn tools_get_no_credentials_and_no_network() {
    let (helm, kubectl) = match tool("helm").and_then(|helm| Ok((helm, tool("kubectl")?))) {
        Ok(tools) => tools,
        Err(why) => return left_out("untrusted", &why),
    };
    let case = overlay(CHART);
    case.chart("alone");
    let probe = if cfg!(target_os = "linux") { "--server=URL" } else { "--help" };
    for (name, real) in [("helm", &helm), ("kubectl", &kubectl)] {
        let record = format!("export -p >>REPOSITORY/../{name}.log\n{} version {probe} >&2", kubectl.display());
        case.write_program(&format!("../bin/{name}"), &format!("{record}\nexec {} \"$@\"", real.display()));
    }
    let home = case.repository.root().parent().unwrap().to_owned();
    let mut command = case.repository.command(env!("CARGO_BIN_EXE_plimsoll"));
    command.env("PATH", home.join("bin")).env("GITHUB_TOKEN", PRIVATE).env("KUBECONFIG", PRIVATE);
    assert_eq!(answer(command.args(["check", ".", "-o", "json"])).json()["summary"]["workloads"], 3);
    assert_eq!(case.connections.load(std::sync::atomic::Ordering::SeqCst), 0);
    for (name, runs) in [("helm", 2), ("kubectl", 1)] {
        let log = fs::read_to_string(home.join(format!("{name}.log"))).unwrap();
        let homes: Vec<&str> = log.lines().filter(|line| line.contains(" HOME=")).collect();
        assert!(!log.contains(PRIVATE) && homes.len() == runs, "{log}");
        assert!(homes.iter().all(|line| !line.contains(home.to_str().unwrap())), "{log}");
    }
}
