//! The commands that turn the append-only file on in the running servers, and confirm that to the webhook.

use serde_json::Value;

use super::block::AdviceSnippet;
use crate::kubernetes::{ObjectRef, json, quote_for_shell};
use crate::rules::scene::{AOF_WRITTEN, AofSwitch, ExecPassword, Scene};
use crate::workload::Container;

/// The most Pods that a command lists by name.
const MAX_LISTED_PODS: u64 = 32;
/// Matches three lines of `INFO persistence` once the file is complete.
const WRITTEN_PATTERN: &str = "^aof_(rewrite_(in_progress|scheduled):0|last_bgrewrite_status:ok)";

/// Returns the commands for a denial. `running` and `server` are from before the update; without `running`, only
/// `annotate` is shown.
pub(crate) fn build_aof_snippets(running: Option<&Scene>, server: &Container, annotate: String) -> Vec<AdviceSnippet> {
    let mut snippets = Vec::from_iter(running.and_then(|scene| build_rewrite_snippet(scene, server)));
    snippets.push(AdviceSnippet::for_commands("Once each server has written the file", annotate));
    snippets
}

/// Formats the command that confirms `switch` on `workload`. Without a `version`, the command looks it up.
pub(crate) fn format_aof_confirmation(workload: &ObjectRef, switch: &AofSwitch, version: Option<u64>) -> String {
    let kubectl = format_kubectl(workload);
    let (object, field) = (format_target(&switch.name), switch.version_field());
    let value = match version {
        Some(version) => version.to_string(),
        None => format!("$({kubectl} get {object} -o jsonpath={{.metadata.{field}}})"),
    };
    format!("{kubectl} annotate --overwrite {} {AOF_WRITTEN}={value}", format_target(workload))
}

/// Returns `None` if the command would depend on a guess, such as how to log in over TLS.
fn build_rewrite_snippet(scene: &Scene, server: &Container) -> Option<AdviceSnippet> {
    let (client, password) = scene.find_exec_client(server)?;
    let (flags, login) = match password {
        ExecPassword::NotNeeded => ("", String::new()),
        ExecPassword::Expression(expression) => ("", format!("export REDISCLI_AUTH=\"{expression}\"; ")),
        ExecPassword::Typed => {
            (" -it", "stty -echo; echo Password:; read -r REDISCLI_AUTH; export REDISCLI_AUTH; ".to_owned())
        }
    };
    let script = format!(
        "{login}{client} config set appendonly yes | grep OK && \
         until {client} info persistence | grep -cE \"{WRITTEN_PATTERN}\" | grep -q 3; do sleep 1; done"
    );
    let exec = format!("{} exec{flags}", format_kubectl(&scene.workload().object));
    let arguments = format!("-c {} -- sh -c '{script}'", quote_for_shell(&server.name));
    let command = match list_exec_targets(scene)?.as_slice() {
        [target] => format!("{exec} {target} {arguments}"),
        targets => format!("for pod in {}; do {exec} \"$pod\" {arguments}; done", targets.join(" ")),
    };
    Some(AdviceSnippet::for_commands("Turn it on and wait; each server must answer OK", command))
}

/// Lists an argument of `kubectl exec` for each Pod; `None` if there is no Pod, or their names are unknown.
fn list_exec_targets(scene: &Scene) -> Option<Vec<String>> {
    let object = &scene.workload().object;
    let count = *scene.workload().replicas.value()?;
    match (object.kind.as_str(), count) {
        ("Deployment", 1) => Some(vec![format_target(object)]),
        ("StatefulSet", 1..=MAX_LISTED_PODS) => {
            let first = json::at(scene.object(), "/spec/ordinals/start").and_then(Value::as_u64).unwrap_or(0);
            let ordinals = first..first.checked_add(count)?;
            Some(ordinals.map(|ordinal| quote_for_shell(&format!("pod/{}-{ordinal}", object.name))).collect())
        }
        _ => None,
    }
}

fn format_kubectl(object: &ObjectRef) -> String {
    match object.namespace.as_str() {
        "" => "kubectl".to_owned(),
        namespace => format!("kubectl -n {}", quote_for_shell(namespace)),
    }
}

fn format_target(object: &ObjectRef) -> String {
    quote_for_shell(&format!("{}/{}", object.kind.to_lowercase(), object.name))
}
