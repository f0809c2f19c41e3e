//! The snippets that a user copies into a manifest to add a password or a NetworkPolicy.

use serde_json::{Value, json};

use super::block::{Lines, is_editable, name_container, warn_of_restart};
use super::login::{CLI_PASSWORD, find_password_source, name_secret};
use super::parts::{list_ingress_rules, make_secret_command, refer_to_password};
use crate::kubernetes::{ObjectRef, said, shell_word};
use crate::rules::info::Door;
use crate::rules::ruleset::denies_alone;
use crate::rules::scene::{Scene, StartsAs, Variable};
use crate::shell::{base_name, is_server};
use crate::workload::{Container, Topology, tag_numbers};

pub(super) const PASSWORD: &str = "REDIS_PASSWORD";

/// Returns true if options reach the server through a shell, and not through the container's `args`.
fn is_started_by_script(scene: &Scene, redis: &Container) -> bool {
    let container = scene.container(redis);
    for word in said(container, "/command").chain(said(container, "/args")) {
        match base_name(&word) {
            "sh" | "bash" | "ash" | "dash" => return true,
            "docker-entrypoint.sh" => {}
            program if is_server(program) => return false,
            program if program.rsplit('.').next() == Some("sh") => return true,
            _ => {}
        }
    }
    false
}

/// Returns true if the request creates a workload whose password snippets can be shown in a denial. A plain replica is
/// excluded, because admission can't read its master's workload.
fn is_new_and_alone(scene: &Scene) -> bool {
    let context = scene.context();
    context.door == Door::Admission
        && context.old.is_none()
        && denies_alone(scene.ruleset())
        && scene.operator_kind().is_none()
        && !scene.workload().servers().any(|server| scene.workload().is_plain_replica(server))
}

/// Returns the snippets that set a password on a server by command-line options, and pass it to the server's clients.
/// The rollout of this change is not known to work under Sentinel.
pub(crate) fn add_password(scene: &Scene, server: &Container) -> Vec<Lines> {
    let is_written_out = |name: &&str| matches!(scene.variable(scene.container(server), name), Variable::Text(_));
    if !(is_editable(scene) || is_new_and_alone(scene)) || [PASSWORD, CLI_PASSWORD].iter().any(is_written_out) {
        return Vec::new();
    }
    let mut lines = warn_of_restart(scene, server);
    let master = match scene.starts_as() {
        Some(StartsAs::Replica(host)) => scene.master_at(host),
        _ => None,
    };
    let master_scene = master.as_ref().map(|master| scene.of(master));
    let source = match &master_scene {
        Some(master) => master.workload().servers().next().and_then(|server| find_password_source(master, server)),
        None => find_password_source(scene, server),
    };
    let secret = name_secret(master_scene.as_ref().map_or(scene.workload(), |master| master.workload()));
    if source.is_none() && master.is_none() {
        let namespace = match scene.workload().object.namespace.as_str() {
            "" | "default" => String::new(),
            namespace => format!(" -n {}", shell_word(namespace)),
        };
        lines.push(Lines::elsewhere("Run", make_secret_command(&shell_word(&secret)) + &namespace));
    }
    let source = source.unwrap_or_else(|| refer_to_password(&secret));

    let password = word_password(scene, server);
    let mut options = vec!["--requirepass", password];
    if scene.workload().topology != Topology::Standalone {
        options.extend(["--masterauth", password]);
        // During the rollout, a master that has no password yet accepts a replica's `AUTH` only if it names the user.
        if tag_numbers(&server.image).next().is_none_or(|major| major >= 6) {
            options.extend(["--masteruser", "default"]);
        }
    }
    lines.extend(add_options(scene, server, &source, &[PASSWORD, CLI_PASSWORD], &options));
    lines.extend(scene.exporter().and_then(|exporter| add_variables(scene, exporter, &source, &[PASSWORD])));
    lines.extend(scene.list_all_clients().iter().map(|client| give_client_password(&client.name, &source)));
    lines
}

pub(crate) fn give_client_password(client: &ObjectRef, password_source: &Value) -> Lines {
    let heading = format!(
        "Add to the container of {} {}, as its first variable, and change each URL to redis://default:$({PASSWORD})@HOST",
        client.kind, client.name
    );
    Lines::elsewhere(&heading, json!({"env": [{"name": PASSWORD, "valueFrom": password_source}]}))
}

/// Returns a reference to `REDIS_PASSWORD` for the server's options: in shell syntax if a script starts the server, and
/// otherwise in the kubelet's `$(NAME)` syntax.
pub(crate) fn word_password(scene: &Scene, redis: &Container) -> &'static str {
    if is_started_by_script(scene, redis) { "\"$REDIS_PASSWORD\"" } else { "$(REDIS_PASSWORD)" }
}

fn add_options(
    scene: &Scene,
    redis: &Container,
    password_source: &Value,
    variable_names: &[&str],
    options: &[&str],
) -> Vec<Lines> {
    let mut lines = Vec::from_iter(add_variables(scene, redis, password_source, variable_names));
    lines.push(if is_started_by_script(scene, redis) {
        let heading =
            format!("Append to the options of each start command in the script of {}", name_container(scene, redis));
        Lines::new(heading, options.join(" "))
    } else {
        Lines::added_to(scene, redis, json!({"args": options}))
    });
    lines
}

/// Returns a snippet that adds the missing password variables to the container; `None` if it has all of them.
pub(super) fn add_variables(
    scene: &Scene,
    container: &Container,
    password_source: &Value,
    variable_names: &[&str],
) -> Option<Lines> {
    let written = scene.container(container)["env"].as_array();
    let mut variables = Vec::new();
    for name in variable_names {
        if !written.into_iter().flatten().any(|entry| entry["name"] == *name) {
            variables.push(json!({"name": name, "valueFrom": password_source}));
        }
    }
    (!variables.is_empty()).then(|| Lines::added_to(scene, container, json!({"env": variables})))
}

/// Returns a snippet with a NetworkPolicy that admits the server's namespace and those of the clients found in the
/// files.
pub(crate) fn add_network_policy(scene: &Scene) -> Vec<Lines> {
    let object = &scene.workload().object;
    let selector = match scene.object().pointer("/spec/selector") {
        Some(_) => scene.find_selector(scene.object()),
        None => scene.pod_labels().filter(|labels| !labels.is_empty()).map(|labels| json!({"matchLabels": labels})),
    };
    let Some(selector) = selector else { return Vec::new() };
    if !is_editable(scene) {
        return Vec::new();
    }
    let clients = scene.list_all_clients();
    let mut namespaces: Vec<&str> = clients.iter().map(|client| client.name.namespace.as_str()).collect();
    namespaces.retain(|namespace| *namespace != object.namespace && !namespace.is_empty());
    namespaces.sort_unstable();
    namespaces.dedup();
    let metadata = match object.namespace.as_str() {
        "" | "default" => json!({"name": object.name}),
        namespace => json!({"name": object.name, "namespace": namespace}),
    };
    let spec = json!({"podSelector": selector, "ingress": list_ingress_rules(&namespaces)});
    let policy =
        json!({"apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "metadata": metadata, "spec": spec});
    vec![Lines::create(policy)]
}
