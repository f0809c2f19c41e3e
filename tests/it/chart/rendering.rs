//! `helm template` of the chart, compared with the plain manifests and with its schema.

use std::collections::BTreeMap;
use std::fs;
use std::process::Command;

use plimsoll::policy::PROFILE_NAMES;
use serde_json::{Value, json};

use super::lifecycle::exclusive;
use crate::support::chart::{CHART, ChartRelease, helms};
use crate::support::command::{plimsoll, root};
use crate::support::control_plane::{Ran, run, tool};
use crate::support::releases::documents;
use crate::support::settings::NEWEST_RULESET;

const EVERYTHING: &str = "audit.enabled=true,audit.live.enabled=true,audit.live.credentialsSecret=passwords,\
    networkPolicy.enabled=true,metrics.serviceMonitor.enabled=true,alerts.enabled=true,dashboard.enabled=true";

/// A Helm that is built from source assumes Kubernetes 1.20, which the chart refuses.
const OLDEST: &str = "--kube-version=1.30.0";

/// Objects by `Kind/name`.
type Objects = BTreeMap<String, Value>;

pub(super) fn template(helm: &str, release: &str, namespace: &str, more: &[&str]) -> Ran {
    let mut command = Command::new(tool(helm).unwrap());
    run(
        command.args(["template", release, CHART, OLDEST, "-n", namespace]).args(more).env("KUBECONFIG", "/dev/null"),
        "",
    )
}

#[track_caller]
fn render(helm: &str, values: &str) -> Objects {
    by_name(&template(helm, "plimsoll", "guard", &["--no-hooks", "--set", values]).done())
}

pub(super) fn by_name(manifests: &str) -> Objects {
    let mut objects = Objects::new();
    for object in documents(manifests).into_iter().filter(Value::is_object) {
        let name = format!("{}/{}", object["kind"].as_str().unwrap(), object["metadata"]["name"].as_str().unwrap());
        assert!(objects.insert(name.clone(), object).is_none(), "{name} is there twice");
    }
    objects
}

/// Asserts that the chart renders exactly these objects, but for Helm's labels and what only the chart has.
#[track_caller]
fn assert_same(mut chart: Objects, plain: &str) {
    let mut plain = by_name(plain);
    plain.remove("Namespace/guard").unwrap();
    chart.retain(|name, _| !name.starts_with("CustomResourceDefinition/"));
    assert_eq!(chart.keys().collect::<Vec<_>>(), plain.keys().collect::<Vec<_>>());
    for (name, mut object) in chart {
        for pointer in ["/metadata/labels", "/spec/template/metadata/labels"] {
            if let Some(labels) = object.pointer_mut(pointer).and_then(Value::as_object_mut) {
                labels.retain(|key, _| key == "app.kubernetes.io/name");
            }
        }
        assert_eq!(object, plain[&name], "{name}");
    }
}

#[track_caller]
fn generate(what: &str, more: &[&str]) -> String {
    let options = ["generate", what, "--namespace=guard", "--profile=cache", "--image=r.example/p:1"];
    let answer = plimsoll(&[&options[..], more].concat());
    assert_eq!(answer.code, 0, "{}", answer.err);
    answer.out
}

#[test]
fn the_chart_and_generate_manifests_give_the_same_objects() {
    const COMMON: &str = "profile=cache,image.repository=r.example/p,image.tag=1,metrics.service.enabled=false";
    const CA: &str = "-----BEGIN CERTIFICATE-----";
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(&file, CA).unwrap();
    for helm in helms("the_chart_and_generate_manifests_give_the_same_objects") {
        for mode in ["observe", "warn", "enforce"] {
            assert_same(render(helm, &format!("{COMMON},mode={mode}")), &generate("manifests", &["--mode", mode]));
        }
        for label in ["plimsoll.dev/mode=enforce", "guarded=true", "kubernetes.io/metadata.name=shop"] {
            let plain = generate("manifests", &["--mode=warn", "--enforce-label", label]);
            assert_same(render(helm, &format!("{COMMON},mode=warn,enforceLabel={label}")), &plain);
        }
        let plain = generate("manifests", &["--mode=observe", "--default-memory=none"]);
        assert_same(render(helm, &format!("{COMMON},defaultMemory=none")), &plain);
        let quiet = generate("manifests", &["--mode=observe", "--no-events"]);
        assert!(!quiet.contains("events.k8s.io"), "{quiet}");
        assert_same(render(helm, &format!("{COMMON},events.enabled=false")), &quiet);
        let own = format!(
            "certificates.source=secret,certificates.secret.name=plimsoll-tls,certificates.secret.caBundle={CA}"
        );
        let plain = generate("manifests", &["--mode=observe", "--ca-bundle", file.path().to_str().unwrap()]);
        assert_same(render(helm, &format!("{COMMON},{own}")), &plain);

        let issuers = fs::read_to_string(root().join("certs/cert-manager.yaml")).unwrap();
        let plain = format!("{}---\n{issuers}", generate("manifests", &["--mode=observe", "--cert-manager"]));
        let mut chart = render(helm, &format!("{COMMON},certificates.source=cert-manager"));
        for object in chart.values_mut().filter(|object| object["apiVersion"] == "cert-manager.io/v1") {
            object["metadata"].as_object_mut().unwrap().remove("labels");
        }
        assert_same(chart, &plain.replace("plimsoll-system", "guard"));

        let audit = render(helm, &format!("{COMMON},webhook.enabled=false,audit.enabled=true"));
        assert_same(audit, &generate("audit", &[]));
    }
}

#[test]
fn chart_and_generate_reject_an_invalid_enforce_label() {
    let Some(helm) = helms("chart_and_generate_reject_an_invalid_enforce_label").pop() else { return };
    for (mode, label, reason) in [
        ("enforce", "wave=1", "for the other namespaces"),
        ("observe", "wave", "KEY=VALUE"),
        ("observe", "wave!=1", "KEY=VALUE"),
        ("observe", "wave=", "KEY=VALUE"),
        ("observe", "plimsoll.dev/mode=off", "names a mode"),
    ] {
        let chart = template(helm, "plimsoll", "guard", &["--set", &format!("mode={mode},enforceLabel={label}")]);
        assert!(!chart.ok && chart.stderr.contains(reason), "{label}: {}", chart.stderr);
        let plain = plimsoll(&["generate", "manifests", "--mode", mode, "--enforce-label", label]);
        assert!(plain.code == 2 && plain.err.contains(reason), "{label}: {}", plain.err);
    }
}

#[test]
fn the_chart_has_the_version_ruleset_and_profiles_of_the_program() {
    let read = |file: &str| documents(&fs::read_to_string(format!("{CHART}/{file}")).unwrap()).remove(0);
    let (chart, schema) = (read("Chart.yaml"), read("values.schema.json"));
    let version = env!("CARGO_PKG_VERSION");
    assert_eq!([&chart["version"], &chart["appVersion"]], [version, version]);
    assert_eq!(read("values.yaml")["ruleset"], "");
    let helpers = fs::read_to_string(format!("{CHART}/templates/_helpers.tpl")).unwrap();
    assert!(helpers.contains(&format!("}}}}{NEWEST_RULESET}{{{{")), "the chart names another newest ruleset");
    assert_eq!(schema["properties"]["profile"]["enum"], json!(PROFILE_NAMES));
}

#[test]
fn the_tag_of_an_older_version_is_refused_without_a_cluster() {
    for helm in helms("the_tag_of_an_older_version_is_refused_without_a_cluster") {
        for (tag, is_old) in [
            ("0.11.0", true),
            ("v0.12.0-arm64", true),
            ("0.9", true),
            (env!("CARGO_PKG_VERSION"), false),
            ("1.0.0", false),
            ("build-417", false),
            ("2027.01.04", false),
        ] {
            let ran = template(helm, "plimsoll", "guard", &["--set", &format!("image.tag={tag}")]);
            assert!(ran.ok != is_old && ran.stderr.contains("but this chart needs") == is_old, "{tag}: {}", ran.stderr);
        }
    }
}

#[test]
fn the_newest_ruleset_needs_no_quotes() {
    let values = format!("ruleset={NEWEST_RULESET},policies.all.ruleset={NEWEST_RULESET}");
    for helm in helms("the_newest_ruleset_needs_no_quotes") {
        let of_number = template(helm, "plimsoll", "guard", &["--set-json", &values]).done();
        assert!(of_number.contains(&format!("--ruleset={NEWEST_RULESET}\n")));
        assert_eq!(of_number, template(helm, "plimsoll", "guard", &["--set-string", &values]).done());
    }
}

#[test]
fn notes_print_the_next_step_without_settings() {
    const TEST: &str = "notes_print_the_next_step_without_settings";
    let Some(cluster) = exclusive(TEST) else { return };
    for helm in helms(TEST) {
        for (values, steps) in [
            ("mode=observe", &["  plimsoll audit -A\n", "--set mode=enforce", "`plimsoll adopt`"][..]),
            ("enforceLabel=a=b", &["  plimsoll audit -A\n", "NAMESPACE a=b", "  plimsoll adopt -n NAMESPACE --live"]),
            ("mode=enforce", &["  plimsoll adopt -A --live-secrets --apply --now\n", "plimsoll.dev/mode=off"]),
        ] {
            let values = format!("--set={values},profile=resilient,crds.install=false");
            let printed =
                ChartRelease::usual(&cluster, helm).run("install", &[CHART, "--dry-run=client", &values]).done();
            let notes = printed.split_once("\nNOTES:").unwrap().1;
            let places: Vec<_> = steps.iter().map(|step| notes.find(step)).collect();
            assert!(places[0].is_some() && places.is_sorted() && !notes.contains("--profile"), "{helm}: {notes}");
        }
    }
}

#[test]
fn notes_print_one_warning_for_a_pin_that_acts_as_another() {
    const TEST: &str = "notes_print_one_warning_for_a_pin_that_acts_as_another";
    let Some(cluster) = exclusive(TEST) else { return };
    let Some(helm) = helms(TEST).pop() else { return };
    for (pin, warnings) in [("0.2", 1), ("0.9", 1), ("0.11", 0), ("latest", 0), ("", 0)] {
        let options = [CHART, "--dry-run=client", "--set=crds.install=false", &format!("--set=ruleset={pin}")];
        let notes = ChartRelease::usual(&cluster, helm).run("install", &options).done();
        assert_eq!(notes.matches("acts as 0.11").count(), warnings, "{pin}");
    }
}

#[test]
fn chart_renders_deterministically_with_either_helm_version() {
    let mut renderings = Vec::new();
    for helm in helms("chart_renders_deterministically_with_either_helm_version") {
        let [first, second] = [1, 2].map(|_| template(helm, "plimsoll", "guard", &["--set", EVERYTHING]).done());
        assert_eq!(first, second);
        renderings.push(by_name(&first));
        run(Command::new(tool(helm).unwrap()).args(["lint", "--strict", CHART, OLDEST, "--set", EVERYTHING]), "")
            .done();
    }
    assert!(renderings.windows(2).all(|pair| pair[0] == pair[1]));
}

#[test]
fn invalid_values_are_rejected_with_the_key_name() {
    for helm in helms("invalid_values_are_rejected_with_the_key_name") {
        for (values, named) in [
            ("mode=enforced", "mode"),
            ("profile=prod", "profile"),
            ("ruleset=v0.12", "ruleset: write a number"),
            ("ruleset=0", "ruleset: write a number"),
            ("replicaCount=3", "replicaCount"),
            ("replicas=0", "replicas"),
            ("image.repository=r.example/plimsoll:1", "repository"),
            ("resources.limits.memory=128m", "memory"),
            ("audit.enable=true", "enable"),
            ("excludedNamespaces=shop", "excludedNamespaces"),
            ("excludedNamespaces={kube-*}", "excludedNamespaces"),
            ("certificates.source=secret", "certificates.secret.name"),
            ("certificates.source=secret,certificates.secret.name=a", "certificates.secret.caBundle"),
            ("certificates.secret.name=a", "certificates.source=secret"),
            ("networkPolicy.egress.enabled=true", "networkPolicy.enabled"),
            ("policies.all=production", "policies"),
            ("ports.metrics=9443", "ports.metrics"),
            ("extraArgs={--mode=enforce}", "extraArgs"),
            ("audit.enabled=true,audit.extraArgs={--profile=production}", "audit.extraArgs"),
        ] {
            let ran = template(helm, "plimsoll", "guard", &["--set", values]);
            assert!(!ran.ok && ran.stderr.contains(named), "{helm} --set {values}: {}", ran.stderr);
        }
    }
}

#[test]
fn chart_values_appear_in_the_rendered_objects() {
    const VALUES: &str = "excludedNamespaces={legacy,kube-system},hostNetwork=true,ports.webhook=10260,replicas=3,\
        nodeSelector.pool=system,tolerations[0].operator=Exists,priorityClassName=high,image.pullSecrets={pull},\
        networkPolicy.webhookFrom[0].ipBlock.cidr=192.0.2.10/32,alerts.labels.release=prometheus";
    for helm in helms("chart_values_appear_in_the_rendered_objects") {
        let objects = render(helm, &format!("{EVERYTHING},{VALUES}"));
        let selector = &objects["ValidatingWebhookConfiguration/plimsoll"]["webhooks"][0]["namespaceSelector"];
        assert_eq!(selector["matchExpressions"][0]["values"], json!(["kube-system", "guard", "legacy"]));
        let webhook = &objects["Deployment/plimsoll"]["spec"];
        assert_eq!([&webhook["replicas"], &webhook["strategy"]["rollingUpdate"]["maxSurge"]], [3, 0]);
        assert_eq!(webhook["template"]["spec"]["hostNetwork"], true);
        assert_eq!(webhook["template"]["spec"]["containers"][0]["ports"][0]["containerPort"], 10260);
        for name in ["Deployment/plimsoll", "Deployment/plimsoll-audit"] {
            let pod = &objects[name]["spec"]["template"]["spec"];
            assert_eq!([&pod["nodeSelector"]["pool"], &pod["priorityClassName"]], ["system", "high"]);
            assert_eq!([&pod["tolerations"][0]["operator"], &pod["imagePullSecrets"][0]["name"]], ["Exists", "pull"]);
            assert!(pod["securityContext"]["runAsUser"].is_null(), "OpenShift assigns the user id");
        }
        assert_eq!(
            objects["NetworkPolicy/plimsoll"]["spec"]["ingress"][0]["from"][0]["ipBlock"]["cidr"],
            "192.0.2.10/32"
        );
        let live = objects["ClusterRole/plimsoll-continuous-audit"]["rules"].as_array().unwrap().last().unwrap();
        assert_eq!(live["resources"], json!(["pods/portforward"]));
    }
}

#[test]
fn common_labels_and_annotations_reach_every_object_and_no_selector() {
    let common = r"commonLabels.team=data,commonLabels.app\.kubernetes\.io/name=other,commonAnnotations.owner=ops";
    for helm in helms("common_labels_and_annotations_reach_every_object_and_no_selector") {
        let plain = by_name(&template(helm, "plimsoll", "guard", &["--set", EVERYTHING]).done());
        let labelled = by_name(&template(helm, "plimsoll", "guard", &["--set", EVERYTHING, "--set", common]).done());
        assert_eq!(plain.len(), labelled.len());
        for (name, object) in labelled {
            assert_eq!(object["spec"]["selector"], plain[&name]["spec"]["selector"], "{name}");
            for pointer in ["/metadata", "/spec/template/metadata"] {
                let Some(own) = plain[&name].pointer(pointer) else { continue };
                let mut expected = json!({"labels": {"team": "data", "app.kubernetes.io/name": "other"}, "annotations": {"owner": "ops"}});
                json_patch::merge(&mut expected, own);
                assert_eq!(object.pointer(pointer), Some(&expected), "{name}");
            }
        }
    }
}

#[test]
fn egress_rules_cover_every_pod_for_as_long_as_it_runs() {
    for helm in helms("egress_rules_cover_every_pod_for_as_long_as_it_runs") {
        assert_eq!(render(helm, EVERYTHING)["NetworkPolicy/plimsoll"]["spec"]["policyTypes"], json!(["Ingress"]));
        let more = ["--set", EVERYTHING, "--set=networkPolicy.egress.enabled=true"];
        let objects = by_name(&template(helm, "plimsoll", "guard", &more).done());
        let of_kind =
            |kinds: &'static [&str]| objects.values().filter(|it| kinds.iter().any(|kind| it["kind"] == *kind));
        let hook = |object: &Value| object["metadata"]["annotations"]["helm.sh/hook"].clone();
        assert_eq!(of_kind(&["Deployment", "Job", "Pod"]).count(), 4);
        for workload in of_kind(&["Deployment", "Job", "Pod"]) {
            let pod = workload.pointer("/spec/template").unwrap_or(workload);
            let selector = json!({"app.kubernetes.io/name": pod["metadata"]["labels"]["app.kubernetes.io/name"]});
            let policy = of_kind(&["NetworkPolicy"]).find(|it| it["spec"]["podSelector"]["matchLabels"] == selector);
            let policy = policy.unwrap_or_else(|| panic!("no policy selects {selector}"));
            assert_eq!(hook(policy), hook(workload));
            assert!(policy["spec"]["policyTypes"].as_array().unwrap().contains(&json!("Egress")));
            assert_eq!(policy["spec"]["egress"][0]["ports"][0]["port"], 443);
        }
    }
}

#[test]
fn alerts_and_dashboard_are_wrapped_unchanged_and_their_job_is_scraped() {
    let file = |name: &str| fs::read_to_string(format!("{CHART}/files/{name}")).unwrap();
    for helm in helms("alerts_and_dashboard_are_wrapped_unchanged_and_their_job_is_scraped") {
        let objects = render(helm, EVERYTHING);
        assert_eq!(objects["PrometheusRule/plimsoll"]["spec"], documents(&file("alerts.yaml"))[0]);
        assert_eq!(objects["ConfigMap/plimsoll-dashboard"]["data"]["plimsoll.json"], file("dashboard.json"));
        let monitor = &objects["ServiceMonitor/plimsoll"]["spec"];
        let labels = &objects["Service/plimsoll-metrics"]["metadata"]["labels"];
        for (key, value) in monitor["selector"]["matchLabels"].as_object().unwrap() {
            assert_eq!(labels[key], *value);
        }
        assert_eq!(labels[monitor["jobLabel"].as_str().unwrap()], "plimsoll");
    }
}
