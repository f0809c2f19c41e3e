//! Argo CD's controller and repo server in the node's network, with one Git repository on this machine.

use std::fs;
use std::path::PathBuf;
use std::process::Command;

use serde_json::{Value, json};

use crate::node::PATIENCE;
use crate::support::control_plane::programs::client;
use crate::support::control_plane::{ControlPlane, Server, free_port, run, tool, wait_until};

pub(super) struct Argo<'a> {
    cluster: &'a ControlPlane,
    pub(super) repository: PathBuf,
    _servers: Vec<Server>,
}

fn build_definition(kind: &str) -> Value {
    let plural = format!("{}s", kind.to_lowercase());
    let schema = json!({"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": true}});
    json!({"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
        "metadata": {"name": format!("{plural}.argoproj.io")},
        "spec": {"group": "argoproj.io", "scope": "Namespaced", "names": {"kind": kind, "plural": plural},
            "versions": [{"name": "v1alpha1", "served": true, "storage": true, "schema": schema}]}})
}

/// Creates what Argo CD needs in the cluster, and returns the kubeconfig of its account.
fn install(cluster: &ControlPlane) -> Value {
    cluster.namespace("argocd");
    for kind in ["Application", "AppProject"] {
        cluster.apply("argocd", &build_definition(kind).to_string());
    }
    cluster.kubectl(&["wait", "--for=condition=Established", "customresourcedefinitions", "--all"], "").done();
    let metadata = |name: &str| json!({"name": name, "labels": {"app.kubernetes.io/part-of": "argocd"}});
    let everything = json!({"sourceRepos": ["*"], "destinations": [{"server": "*", "namespace": "*"}],
        "clusterResourceWhitelist": [{"group": "*", "kind": "*"}]});
    for object in [
        json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata("argocd-cm")}),
        json!({"apiVersion": "v1", "kind": "Secret", "metadata": metadata("argocd-secret"), "stringData": {"server.secretkey": "example"}}),
        json!({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": metadata("controller")}),
        json!({"apiVersion": "argoproj.io/v1alpha1", "kind": "AppProject", "metadata": metadata("default"), "spec": everything}),
    ] {
        cluster.apply("argocd", &object.to_string());
    }
    let binding =
        ["create", "clusterrolebinding", "argocd", "--clusterrole=cluster-admin", "--serviceaccount=argocd:controller"];
    cluster.kubectl(&binding, "").done();
    let token = cluster.kubectl(&["create", "token", "controller", "-n", "argocd"], "").done();
    let mut kubeconfig: Value = serde_json::from_str(&fs::read_to_string(cluster.kubeconfig()).unwrap()).unwrap();
    kubeconfig["users"][0]["user"] = json!({"token": token.trim()});
    kubeconfig
}

impl<'a> Argo<'a> {
    pub(super) fn start(cluster: &'a ControlPlane) -> Self {
        let folder = cluster.folder().join("argo");
        let repository = folder.join("fleet.git");
        fs::create_dir_all(&repository).unwrap();
        run(Command::new("git").args(["init", "-q", "-b", "main"]).arg(&repository), "").done();
        fs::write(folder.join("kubeconfig"), install(cluster).to_string()).unwrap();
        let [cache, repo_server] = [free_port(), free_port()];
        let path = format!("{}:{}", tool("helm").unwrap().parent().unwrap().display(), std::env::var("PATH").unwrap());
        let start = |name: &str, options: &str| {
            let mut command = cluster.place.command(client("argocd").unwrap());
            command
                .args(options.split(' '))
                .arg(format!("--redis=127.0.0.1:{cache}"))
                .arg(format!("--metrics-port={}", free_port()));
            command.env("ARGOCD_BINARY_NAME", name).env("KUBECONFIG", folder.join("kubeconfig")).env("PATH", &path);
            command.env("ARGOCD_FAKE_IN_CLUSTER", "true").env("ARGOCD_GPG_ENABLED", "false");
            command.env("ARGOCD_ASK_PASS_SOCK", "ask.sock").current_dir(&folder);
            for variable in [
                "HOME",
                "TMPDIR",
                "ARGOCD_APP_CONF_PATH",
                "ARGOCD_TLS_DATA_PATH",
                "ARGOCD_SSH_DATA_PATH",
                "ARGOCD_PLUGINSOCKFILEPATH",
            ] {
                command.env(variable, &folder);
            }
            Server::start(name, &command, &folder).unwrap()
        };
        let mut redis = cluster.place.command("redis-server");
        redis.args(["--bind", "127.0.0.1", "--save", "", "--port", &cache.to_string()]);
        let servers = vec![
            Server::start("argocd-cache", &redis, &folder).unwrap(),
            start(
                "argocd-repo-server",
                &format!("--address=127.0.0.1 --metrics-address=127.0.0.1 --port={repo_server} --disable-tls"),
            ),
            start(
                "argocd-application-controller",
                &format!("-n argocd --repo-server=127.0.0.1:{repo_server} --repo-server-plaintext --app-resync=15"),
            ),
        ];
        Self { cluster, repository, _servers: servers }
    }

    /// Commits a file, with whatever else has changed, and has every Application notice.
    pub(super) fn commit(&self, file: &str, text: &str) {
        let path = self.repository.join(file);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
        for words in
            [&["add", "."][..], &["-c", "user.name=a", "-c", "user.email=a@example.com", "commit", "-qm", file]]
        {
            run(Command::new("git").args(words).current_dir(&self.repository), "").done();
        }
        let refresh =
            ["annotate", "applications", "--all", "-n", "argocd", "--overwrite", "argocd.argoproj.io/refresh=normal"];
        self.cluster.kubectl(&refresh, "").done();
    }

    /// Creates an Application with the options of docs/tools.md, for the folder of that name.
    pub(super) fn create_application(&self, name: &str, namespace: &str, mut source: Value) {
        source["repoURL"] = json!(format!("file://{}", self.repository.display()));
        (source["path"], source["targetRevision"]) = (json!(name), json!("main"));
        let application = json!({"apiVersion": "argoproj.io/v1alpha1", "kind": "Application",
            "metadata": {"name": name, "finalizers": ["resources-finalizer.argocd.argoproj.io"]},
            "spec": {"project": "default", "source": source,
                "destination": {"server": "https://kubernetes.default.svc", "namespace": namespace},
                "syncPolicy": {"automated": {"prune": true, "selfHeal": true}, "syncOptions": ["CreateNamespace=true"]}}});
        self.cluster.apply("argocd", &application.to_string());
    }

    pub(super) fn patch(&self, name: &str, patch: &Value) {
        self.cluster
            .kubectl(&["patch", "application", name, "-n", "argocd", "--type=merge", "-p", &patch.to_string()], "")
            .done();
    }

    /// Waits until the status has these values, and returns it.
    #[track_caller]
    pub(super) fn await_status(&self, name: &str, expected: &[(&str, &str)]) -> Value {
        wait_until(&format!("{name} to have {expected:?}"), PATIENCE, || {
            let text = self
                .cluster
                .api
                .read_text(&format!("/apis/argoproj.io/v1alpha1/namespaces/argocd/applications/{name}"))?;
            let mut application: Value = serde_json::from_str(&text).unwrap();
            let is_refreshed = application["metadata"]["annotations"]["argocd.argoproj.io/refresh"].is_null();
            let status = application["status"].take();
            if is_refreshed && expected.iter().all(|(at, value)| status.pointer(at).is_some_and(|found| found == value))
            {
                return Ok(status);
            }
            Err(format!(
                "{} {} {} {}",
                status["sync"], status["health"], status["conditions"], status["operationState"]["message"]
            ))
        })
    }

    #[track_caller]
    pub(super) fn await_green(&self, name: &str) {
        self.await_status(
            name,
            &[("/sync/status", "Synced"), ("/health/status", "Healthy"), ("/operationState/phase", "Succeeded")],
        );
    }
}
