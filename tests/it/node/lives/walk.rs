//! Walks a life on the node, step by step.

use std::fs;
use std::path::Path;
use std::sync::OnceLock;
use std::time::Instant;

use serde_json::Value;

use super::super::Node;
use super::life::{Life, Presence, Profile, Step, folder};
use super::observed::Observed;
use crate::support::control_plane::{Ran, run, tool};
use crate::support::settings::TestSettings;
use crate::support::webhook::{Serve, Webhook};

/// What came of a step.
#[derive(Debug)]
pub(super) struct Outcome {
    pub(super) ran: Ran,
    /// How many containers of Redis it started.
    pub(super) started: usize,
    pub(super) observed: Observed,
}

/// Walks it in a namespace that nobody guards: what happens anyway.
pub(super) fn walk_without(node: &Node, name: &str, life: &Life) -> Vec<Outcome> {
    let namespace = node.cluster.namespace(&format!("{name}-without"));
    let mut walk = Walk::start(node, &namespace);
    life.steps.iter().map(|step| walk.take(step)).collect()
}

/// Walks it with Plimsoll, as its profile has it.
pub(super) fn walk_with(node: &'static Node, name: &str, life: &Life) -> Vec<Outcome> {
    if life.changes_plimsoll() {
        let mut own = Webhook::start(&node.cluster, &format!("life-{name}"), life.profile.settings());
        return walk_guarded(node, name, life, &mut Guard::Own(&mut own));
    }
    walk_guarded(node, name, life, &mut Guard::Shared(shared(node, life.profile)))
}

/// The Plimsoll that reviews a life.
enum Guard<'a> {
    Shared(&'static Webhook),
    Own(&'a mut Webhook),
}

impl Guard<'_> {
    fn webhook(&self) -> &Webhook {
        match self {
            Self::Shared(webhook) => webhook,
            Self::Own(webhook) => webhook,
        }
    }

    fn be(&mut self, presence: Presence, settings: TestSettings, namespace: &str) {
        let Self::Own(webhook) = self else { panic!("a shared Plimsoll stays as it is") };
        match presence {
            Presence::Away => webhook.kill(),
            Presence::Back => webhook.revive(namespace),
            Presence::Warn => webhook.restart(Serve::from(settings).mode("warn"), namespace),
            Presence::Enforce => webhook.restart(settings, namespace),
            Presence::Validating => webhook.leave_mutating(namespace),
            Presence::Uninstalled => {
                webhook.unregister();
                webhook.await_silence(namespace);
            }
        }
    }
}

fn walk_guarded(node: &Node, name: &str, life: &Life, guard: &mut Guard) -> Vec<Outcome> {
    let namespace = guard.webhook().namespace(&format!("{name}-with"));
    let mut walk = Walk::start(node, &namespace);
    let mut outcomes = Vec::new();
    let mut was_off = false;
    for step in &life.steps {
        if let Some(presence) = step.plimsoll {
            guard.be(presence, life.profile.settings(), &namespace);
        }
        outcomes.push(walk.take(step));
        // The API server notices the off switch a moment after it is stored.
        let is_off = is_off(node, &namespace);
        match (was_off, is_off) {
            (false, true) => guard.webhook().await_silence(&namespace),
            (true, false) => guard.webhook().await_asked(&namespace),
            _ => {}
        }
        was_off = is_off;
    }
    outcomes
}

/// Whether the emergency switch of a namespace is thrown.
fn is_off(node: &Node, namespace: &str) -> bool {
    node.cluster.get("namespace", "default", namespace)["metadata"]["labels"]["plimsoll.dev/mode"] == "off"
}

/// One webhook a profile serves all lives that leave it alone.
fn shared(node: &'static Node, profile: Profile) -> &'static Webhook {
    static WEBHOOKS: [OnceLock<Webhook>; 4] = [const { OnceLock::new() }; 4];
    let settings = profile.settings();
    WEBHOOKS[profile as usize]
        .get_or_init(|| Webhook::start(&node.cluster, &format!("lives-{}", settings.profile), settings))
}

/// One walk through a life.
struct Walk<'a> {
    node: &'a Node,
    namespace: &'a str,
    kubeconfig: String,
    before: Observed,
}

impl Drop for Walk<'_> {
    /// Ends the Pods of the walk: the node has no room for those of all lives.
    fn drop(&mut self) {
        let kinds = "statefulsets,deployments,replicasets,pods";
        drop(self.node.cluster.kubectl(&["delete", kinds, "--all", "--wait=false", "-n", self.namespace], ""));
    }
}

impl<'a> Walk<'a> {
    fn start(node: &'a Node, namespace: &'a str) -> Self {
        let mut kubeconfig: Value =
            serde_json::from_str(&fs::read_to_string(node.cluster.kubeconfig()).unwrap()).unwrap();
        kubeconfig["contexts"][0]["context"]["namespace"] = namespace.into();
        let file = node.cluster.folder().join(format!("kubeconfig-{namespace}"));
        fs::write(&file, kubeconfig.to_string()).unwrap();
        Self { node, namespace, kubeconfig: file.display().to_string(), before: Observed::default() }
    }

    /// Takes a step, and looks around once nothing moves any more.
    #[expect(clippy::print_stdout, reason = "the steps and their times, for `--nocapture`")]
    fn take(&mut self, step: &Step) -> Outcome {
        let programs = tool("kubectl").unwrap().parent().map(Path::to_owned).unwrap();
        let path = format!("{}:{}", programs.display(), std::env::var("PATH").unwrap_or_default());
        let mut shell = self.node.cluster.place.command("sh");
        shell.args(["-euc", &step.run]).current_dir(folder().join("manifests"));
        shell.env("KUBECONFIG", &self.kubeconfig).env("PATH", path).env("HOME", self.node.cluster.folder());
        shell.env("NAMESPACE", self.namespace).env("CHART", crate::support::control_plane::CHART);
        shell.env("ETCD", &self.node.cluster.etcd);
        let began = Instant::now();
        let ran = run(&mut shell, "");
        let observed = Observed::at_rest(self.node, self.namespace);
        let started = observed.started_since(&self.before);
        let (seconds, what) = (began.elapsed().as_secs(), step.run.trim().replace('\n', "; "));
        println!("{seconds:>3} s  {}: {what}", self.namespace);
        self.before = observed.clone();
        Outcome { ran, started, observed }
    }
}
