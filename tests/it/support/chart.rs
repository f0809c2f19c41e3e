//! Plimsoll's Helm chart, the documented commands that install it, and the objects that an installation leaves.

use std::fs;
use std::process::Command;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;
use serde_json::Value;
use sha2::{Digest as _, Sha256};

use super::command::root;
use super::control_plane::{ControlPlane, PATIENCE, Ran, run, tool, wait_until};
use super::left_out::left_out;

pub(crate) const CHART: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/deploy/chart");
/// The result of `helm package deploy/chart` at the release.
pub(crate) const RELEASED_CHART: &str =
    concat!(env!("CARGO_MANIFEST_DIR"), "/tests/fixtures/installation/plimsoll-0.3.0.tgz");
/// The same for the last release whose paths had no token.
pub(crate) const CHART_0_11: &str =
    concat!(env!("CARGO_MANIFEST_DIR"), "/tests/fixtures/installation/plimsoll-0.11.0.tgz");
pub(crate) const CHART_0_12: &str =
    concat!(env!("CARGO_MANIFEST_DIR"), "/tests/fixtures/installation/plimsoll-0.12.0.tgz");
pub(crate) const SYSTEM: &str = "plimsoll-system";
pub(crate) const CONFIGURATIONS: [&str; 2] = ["mutatingwebhookconfiguration", "validatingwebhookconfiguration"];

/// Returns the programs of Helm 3 and Helm 4, and reports those that are absent.
pub(crate) fn helms(test: &str) -> Vec<&'static str> {
    let mut found = Vec::new();
    for helm in ["helm", "helm4"] {
        match tool(helm) {
            Ok(_) => found.push(helm),
            Err(why) => left_out(test, &why),
        }
    }
    found
}

/// A release of the chart in a cluster.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ChartRelease<'a> {
    pub(crate) cluster: &'a ControlPlane,
    pub(crate) helm: &'a str,
    pub(crate) name: &'a str,
    pub(crate) namespace: &'a str,
}

impl<'a> ChartRelease<'a> {
    /// The release that the docs speak of.
    pub(crate) fn usual(cluster: &'a ControlPlane, helm: &'a str) -> Self {
        Self { cluster, helm, name: "plimsoll", namespace: SYSTEM }
    }

    /// Runs `helm VERB RELEASE -n NAMESPACE …`.
    pub(crate) fn run(&self, verb: &str, more: &[&str]) -> Ran {
        run(self.cluster.command(self.helm, &[verb, self.name, "-n", self.namespace]).args(more), "")
    }

    /// Installs the chart as the manual does, with its defaults.
    #[track_caller]
    pub(crate) fn install_as_documented(&self) {
        self.run("install", &[CHART, "--create-namespace"]).done();
    }

    /// Changes some values and keeps the others.
    #[track_caller]
    pub(crate) fn set(&self, values: &str) {
        self.run("upgrade", &[CHART, "--reset-then-reuse-values", "--set", values]).done();
    }

    /// Runs the documented command that takes over an installation without Helm.
    #[track_caller]
    pub(crate) fn take_over(&self) {
        let more: &[&str] = if self.helm == "helm4" { &["--server-side=false"] } else { &[] };
        run_documented(self.cluster, self.helm, "docs/reference/installation.md", "--take-ownership --set", more);
    }
}

/// Runs the first command of a page that has `part`, with `program` for its first word.
#[track_caller]
pub(crate) fn run_documented(cluster: &ControlPlane, program: &str, page: &str, part: &str, more: &[&str]) {
    let text = fs::read_to_string(root().join(page)).unwrap().replace("\\\n", " ");
    let is_command = |line: &&str| line.starts_with("helm ") || line.starts_with("kubectl ");
    let line = text.lines().filter(is_command).find(|line| line.contains(part));
    let line = line.unwrap_or_else(|| panic!("{page} has no command with `{part}`"));
    let words: Vec<&str> = line.split_whitespace().skip(1).take_while(|word| *word != "#").collect();
    let words: Vec<&str> = words.into_iter().map(|word| if word == "\"$CHART\"" { CHART } else { word }).collect();
    run(cluster.command(program, &words).args(more).current_dir(root()), "").done();
}

/// Installs Plimsoll in mode enforce as it was done before there was a chart.
pub(crate) fn install_before_the_chart(cluster: &ControlPlane) {
    let made = tempfile::tempdir().unwrap();
    run(Command::new(root().join("certs/self-signed.sh")).arg("--out").arg(made.path()), "").done();
    let bundle = STANDARD.encode(fs::read(made.path().join("trusted.crt")).unwrap());
    // The node has only the image of this version.
    let manifests = include_str!("../../fixtures/installation/before-the-chart.yaml")
        .replace("CA_BUNDLE", &bundle)
        .replace("image: plimsoll:0.2.0", concat!("image: plimsoll:", env!("CARGO_PKG_VERSION")));
    cluster.kubectl(&["apply", "--server-side", "-f", root().join("deploy/crds").to_str().unwrap()], "").done();
    cluster.kubectl(&["apply", "-f", "-"], &manifests).done();
    cluster.kubectl(&["apply", "-f", made.path().join("secret.yaml").to_str().unwrap()], "").done();
}

/// Runs the `kubectl` commands that a message prints on lines of their own, and that have `part`.
#[track_caller]
pub(crate) fn run_printed(cluster: &ControlPlane, message: &str, part: &str) {
    let commands = message.lines().filter_map(|line| line.trim().strip_prefix("kubectl "));
    let commands: Vec<&str> = commands.filter(|command| command.contains(part)).collect();
    assert!(!commands.is_empty(), "no command with `{part}`: {message}");
    for command in commands {
        let words: Vec<&str> = command.split_whitespace().map(|word| word.trim_matches('\'')).collect();
        cluster.kubectl(&words, "").done();
    }
}

/// Returns the `caBundle` of every webhook, or "" for one that has none.
pub(crate) fn ca_bundles(cluster: &ControlPlane, name: &str) -> Vec<String> {
    read_of_each_webhook(cluster, name, "/clientConfig/caBundle")
}

/// Returns the webhooks' paths without repetitions, and "" for webhooks that have none.
pub(crate) fn paths(cluster: &ControlPlane, name: &str) -> Vec<String> {
    let mut paths = read_of_each_webhook(cluster, name, "/clientConfig/service/path");
    paths.dedup();
    paths
}

fn read_of_each_webhook(cluster: &ControlPlane, name: &str, pointer: &str) -> Vec<String> {
    let mut texts = Vec::new();
    for kind in CONFIGURATIONS {
        for webhook in cluster.get(kind, "default", name)["webhooks"].as_array().unwrap() {
            texts.push(webhook.pointer(pointer).and_then(Value::as_str).unwrap_or_default().to_owned());
        }
    }
    texts
}

/// Waits until every path has the token of the newest CA, and no field manager owns it. Returns the token.
#[track_caller]
pub(crate) fn await_token(cluster: &ControlPlane, namespace: &str, name: &str) -> String {
    wait_until("the token", PATIENCE, || {
        let secret = cluster.get("secret", namespace, "plimsoll-tls");
        let bundle = STANDARD.decode(secret["data"]["ca.crt"].as_str().ok_or("no CA")?).unwrap();
        let digest = Sha256::digest(CertificateDer::from_pem_slice(&bundle).unwrap());
        let token = format!("{digest:x}")[..32].to_owned();
        let found = paths(cluster, name);
        let is_owned = |kind: &&str| {
            let path = format!("/apis/admissionregistration.k8s.io/v1/{kind}s/{name}");
            cluster.api.read_text(&path).unwrap().contains("f:path")
        };
        if found == [format!("/mutate/{token}"), format!("/validate/{token}")] && !CONFIGURATIONS.iter().any(is_owned) {
            return Ok(token);
        }
        Err(format!("{found:?}"))
    })
}

/// Paths that a caller could try without the token.
pub(crate) const GUESSED_PATHS: [&str; 9] = [
    "/",
    "/mutate",
    "/validate",
    "/validate?timeout=3s",
    "/mutate/",
    "//validate",
    "/validate/TOKEN",
    "/mutate/00000000000000000000000000000000",
    "/validate/e3b0c44298fc1c149afbf4c8996fb924",
];

/// Lists the objects that are named after Plimsoll, but for namespaces and definitions.
pub(crate) fn installed_objects(cluster: &ControlPlane) -> Vec<String> {
    let kinds = "mutatingwebhookconfigurations,validatingwebhookconfigurations,clusterroles,clusterrolebindings,roles,\
                 rolebindings,serviceaccounts,secrets,configmaps,services,deployments,jobs,pods,poddisruptionbudgets,leases,\
                 networkpolicies";
    let names = cluster.kubectl(&["get", kinds, "-A", "-o", "name"], "").done();
    names.lines().filter(|name| name.contains("plimsoll")).map(str::to_owned).collect()
}

/// Waits until no such object is left.
#[track_caller]
pub(crate) fn await_nothing_installed(cluster: &ControlPlane) {
    wait_until("Plimsoll's objects to go", PATIENCE, || {
        let left = installed_objects(cluster);
        if left.is_empty() { Ok(()) } else { Err(left.join(" ")) }
    });
}

/// Deletes the definitions that an uninstall keeps, so that another release can install them.
pub(crate) fn delete_definitions(cluster: &ControlPlane) {
    cluster.kubectl(&["delete", "customresourcedefinitions", "--all"], "").done();
}
