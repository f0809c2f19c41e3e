//! The port and the password with which a container of the Pod reaches its server.

use serde_json::{Value, json};

use super::block::AdviceSnippet;
use crate::kubernetes::{array_at, text_at};
use crate::rules::scene::{EnvValue, Scene, Tristate};
use crate::workload::{Container, Workload};

/// The environment variable from which `redis-cli` reads its password, for example in a server's probes and hooks.
pub(super) const CLI_PASSWORD: &str = "REDISCLI_AUTH";
pub(super) const DEFAULT_PORT: u16 = 6379;

/// The suffixes by which the workload names of a master and its replicas differ.
const ROLE_SUFFIXES: [&str; 7] = ["-master", "-primary", "-replicas", "-replica", "-slave", "-node", "-server"];

/// Returns the name for a new password Secret. A master and its replicas get the same name.
pub(crate) fn choose_password_secret_name(workload: &Workload) -> String {
    let name = &workload.object.name;
    format!("{}-password", ROLE_SUFFIXES.iter().find_map(|role| name.strip_suffix(role)).unwrap_or(name))
}

/// Returns the `valueFrom` that refers to a server's password, with placeholder names if the Secret is unknown.
pub(crate) fn password_value_from_or_placeholder(scene: &Scene, server: &Container) -> Value {
    let placeholders = || json!({"secretKeyRef": {"name": "SECRET_OF_THE_PASSWORD", "key": "ITS_KEY"}});
    find_password_value_from(scene, server).unwrap_or_else(placeholders)
}

/// Returns the `valueFrom` of the server's password variables; `None` unless they all refer to the same Secret key.
pub(super) fn find_password_value_from(scene: &Scene, server: &Container) -> Option<Value> {
    let mut sources = Vec::new();
    for entry in array_at(scene.container_json(server), "/env") {
        let name = text_at(entry, "/name").to_ascii_lowercase();
        let is_password = (name.contains("pass") || name.contains("auth")) && !name.contains("sentinel");
        if is_password && entry["valueFrom"]["secretKeyRef"].is_object() {
            sources.push(&entry["valueFrom"]);
        }
    }
    sources.dedup();
    match sources.as_slice() {
        [source] => Some((*source).clone()),
        _ => None,
    }
}

/// The `redis-cli` or `valkey-cli` command with which a probe or a hook queries the server in its own container.
pub(super) struct LocalCliCommand {
    pub(super) program: &'static str,
    /// The CLI program, followed by `-p PORT` if the server does not use the default port.
    pub(super) command: String,
    /// The snippet that passes the password to the CLI; `None` if the CLI already has it or needs none.
    pub(super) password_snippet: Option<AdviceSnippet>,
}

impl LocalCliCommand {
    /// Returns the CLI command for a server; `None` if the server's port or the source of its password is unknown.
    pub(super) fn for_server(scene: &Scene, server: &Container) -> Option<Self> {
        let program = if server.image.contains("valkey") { "valkey-cli" } else { "redis-cli" };
        let command = match scene.ports_and_auth(server).port.number()? {
            DEFAULT_PORT => program.to_owned(),
            port => format!("{program} -p {port}"),
        };
        let has_variable = matches!(
            scene.read_env_variable(scene.container_json(server), CLI_PASSWORD),
            EnvValue::Secret | EnvValue::Text(_)
        );
        let login = match scene.ports_and_auth(server).password {
            _ if has_variable => None,
            Tristate::No => None,
            Tristate::Yes => {
                let variable = json!({"name": CLI_PASSWORD, "valueFrom": find_password_value_from(scene, server)?});
                Some(AdviceSnippet::appending_to_container_lists(scene, server, json!({"env": [variable]})))
            }
            Tristate::Unknown => return None,
        };
        Some(Self { program, command, password_snippet: login })
    }
}
