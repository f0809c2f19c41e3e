//! The snippets that a user copies into a manifest to add a password or a NetworkPolicy.

use serde_json::{Value, json};

use super::block::{
    AdviceSnippet, build_warning_if_restart_loses_keys, format_container_name, is_manifest_editable_by_user,
};
use super::login::{CLI_PASSWORD, choose_password_secret_name, find_password_value_from};
use super::parts::{build_ingress_rules, build_password_secret_key_ref, format_create_password_secret_command};
use crate::kubernetes::{ObjectRef, iter_strings_at, quote_for_shell};
use crate::rules::define::door::Door;
use crate::rules::scene::{EnvValue, Scene, StartupRole};
use crate::shell::{base_name, is_server_or_sentinel_program_name};
use crate::workload::{Container, Topology, parse_tag_version_numbers};

pub(super) const PASSWORD: &str = "REDIS_PASSWORD";

/// Returns true if options reach the server through a shell, and not through the container's `args`.
fn is_started_by_script(scene: &Scene, redis: &Container) -> bool {
    let container = scene.container_json(redis);
    for word in iter_strings_at(container, "/command").chain(iter_strings_at(container, "/args")) {
        match base_name(&word) {
            "sh" | "bash" | "ash" | "dash" => return true,
            "docker-entrypoint.sh" => {}
            program if is_server_or_sentinel_program_name(program) => return false,
            program if program.rsplit('.').next() == Some("sh") => return true,
            _ => {}
        }
    }
    false
}

/// Returns true if the request creates a workload whose password snippets can be shown in a denial. A plain replica is
/// excluded, because admission can't read its master's workload.
fn is_admission_create_of_independent_server(scene: &Scene) -> bool {
    let context = scene.context();
    context.door == Door::Admission
        && context.old.is_none()
        && scene.custom_resource_kind().is_none()
        && !scene.workload().servers().any(|server| scene.workload().is_permanent_replica_of_other_workload(server))
}

/// Returns the snippets that set a password on a server by command-line options, and pass it to the server's clients.
/// The rollout of this change is not known to work under Sentinel.
pub(crate) fn build_password_snippets(scene: &Scene, server: &Container) -> Vec<AdviceSnippet> {
    let is_written_out =
        |name: &&str| matches!(scene.read_env_variable(scene.container_json(server), name), EnvValue::Text(_));
    if !(is_manifest_editable_by_user(scene) || is_admission_create_of_independent_server(scene))
        || [PASSWORD, CLI_PASSWORD].iter().any(is_written_out)
    {
        return Vec::new();
    }
    let mut lines = build_warning_if_restart_loses_keys(scene, server);
    let master = match scene.find_startup_role() {
        Some(StartupRole::Replica(host)) => scene.find_master_workload_at_host(host),
        _ => None,
    };
    let master_scene = master.as_ref().map(|master| scene.scene_for_peer_workload(master));
    let source = match &master_scene {
        Some(master) => master.workload().servers().next().and_then(|server| find_password_value_from(master, server)),
        None => find_password_value_from(scene, server),
    };
    let secret =
        choose_password_secret_name(master_scene.as_ref().map_or(scene.workload(), |master| master.workload()));
    if source.is_none() && master.is_none() {
        let namespace = match scene.workload().object.namespace.as_str() {
            "" | "default" => String::new(),
            namespace => format!(" -n {}", quote_for_shell(namespace)),
        };
        lines.push(AdviceSnippet::for_use_outside_manifest(
            "Run",
            format_create_password_secret_command(&quote_for_shell(&secret)) + &namespace,
        ));
    }
    let source = source.unwrap_or_else(|| build_password_secret_key_ref(&secret));

    let password = password_variable_reference(scene, server);
    let mut options = vec!["--requirepass", password];
    if scene.workload().topology != Topology::Standalone {
        options.extend(["--masterauth", password]);
        // During the rollout, a master that has no password yet accepts a replica's `AUTH` only if it names the user.
        if parse_tag_version_numbers(&server.image).next().is_none_or(|major| major >= 6) {
            options.extend(["--masteruser", "default"]);
        }
    }
    lines.extend(build_snippets_adding_env_vars_and_server_options(
        scene,
        server,
        &source,
        &[PASSWORD, CLI_PASSWORD],
        &options,
    ));
    lines.extend(
        scene
            .find_exporter_container()
            .and_then(|exporter| build_missing_variables_snippet(scene, exporter, &source, &[PASSWORD])),
    );
    lines.extend(scene.list_all_clients().iter().map(|client| build_client_password_snippet(&client.name, &source)));
    lines
}

pub(crate) fn build_client_password_snippet(client: &ObjectRef, password_source: &Value) -> AdviceSnippet {
    let heading = format!(
        "Add to the container of {} {}, and let the application log in with this password",
        client.kind, client.name
    );
    AdviceSnippet::for_use_outside_manifest(
        &heading,
        json!({"env": [{"name": PASSWORD, "valueFrom": password_source}]}),
    )
}

/// Returns a reference to `REDIS_PASSWORD` for the server's options: in shell syntax if a script starts the server, and
/// otherwise in the kubelet's `$(NAME)` syntax.
pub(crate) fn password_variable_reference(scene: &Scene, redis: &Container) -> &'static str {
    if is_started_by_script(scene, redis) { "\"$REDIS_PASSWORD\"" } else { "$(REDIS_PASSWORD)" }
}

fn build_snippets_adding_env_vars_and_server_options(
    scene: &Scene,
    redis: &Container,
    password_source: &Value,
    variable_names: &[&str],
    options: &[&str],
) -> Vec<AdviceSnippet> {
    let mut lines = Vec::from_iter(build_missing_variables_snippet(scene, redis, password_source, variable_names));
    lines.push(if is_started_by_script(scene, redis) {
        let heading = format!(
            "Append to the options of each start command in the script of {}",
            format_container_name(scene, redis)
        );
        AdviceSnippet::new(heading, options.join(" "))
    } else {
        AdviceSnippet::appending_to_container_lists(scene, redis, json!({"args": options}))
    });
    lines
}

/// Returns a snippet that adds the missing password variables to the container; `None` if it has all of them.
pub(super) fn build_missing_variables_snippet(
    scene: &Scene,
    container: &Container,
    password_source: &Value,
    variable_names: &[&str],
) -> Option<AdviceSnippet> {
    let written = scene.container_json(container)["env"].as_array();
    let mut variables = Vec::new();
    for name in variable_names {
        if !written.into_iter().flatten().any(|entry| entry["name"] == *name) {
            variables.push(json!({"name": name, "valueFrom": password_source}));
        }
    }
    (!variables.is_empty())
        .then(|| AdviceSnippet::appending_to_container_lists(scene, container, json!({"env": variables})))
}

/// Returns a snippet with a NetworkPolicy that admits the server's namespace and those of the clients found in the
/// files.
pub(crate) fn build_network_policy_snippets(scene: &Scene) -> Vec<AdviceSnippet> {
    let object = &scene.workload().object;
    let selector = match scene.object().pointer("/spec/selector") {
        Some(_) => scene.selector_without_guessed_release_name(scene.object()),
        None => scene.pod_labels().filter(|labels| !labels.is_empty()).map(|labels| json!({"matchLabels": labels})),
    };
    let Some(selector) = selector else { return Vec::new() };
    if !is_manifest_editable_by_user(scene) {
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
    let spec = json!({"podSelector": selector, "ingress": build_ingress_rules(&namespaces)});
    let policy =
        json!({"apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "metadata": metadata, "spec": spec});
    vec![AdviceSnippet::for_new_object(policy)]
}
