//! The snippets for a preStop hook that fails a master over, for a readiness probe that waits for a replica's sync, and
//! for a stable Sentinel id.

use serde_json::json;

use super::block::{AdviceSnippet, format_container_name, is_manifest_editable_by_user};
use super::login::LocalCliCommand;
use crate::kubernetes::{array_at, text_at};
use crate::rules::maxmemory::disk::DEFAULT_GRACE_SECONDS;
use crate::rules::scene::{Scene, StartVariant, Tristate};
use crate::workload::{Container, Role, Workload, parse_tag_version_numbers};

/// The seconds of the termination grace period that the preStop failover leaves for the server's own shutdown.
const SHUTDOWN_RESERVE_SECONDS: u64 = 10;

/// Returns the name of the only master that the Sentinels monitor, if the name needs no quotes in a shell script.
fn find_monitored_master_name(workload: &Workload) -> Option<&str> {
    let [master] = workload.sentinels.as_ref()?.masters.as_slice() else { return None };
    Some(master.name.as_str()).filter(|name| needs_no_shell_quoting(name))
}

fn needs_no_shell_quoting(word: &str) -> bool {
    !word.is_empty() && word.chars().all(|letter| letter.is_ascii_alphanumeric() || "-_./".contains(letter))
}

fn find_sentinel_container<'a>(scene: &Scene<'a>) -> Option<&'a Container> {
    scene.workload().containers.iter().find(|container| container.role == Role::Sentinel)
}

/// The address of Sentinels that need no password, and the name of the master that they monitor.
struct SentinelAddress {
    host: String,
    port: u16,
    master: String,
}

impl SentinelAddress {
    /// Reads the address from the workload that runs the Sentinels. A Sentinel in the server's Pod needs no Service.
    fn from_sentinel_workload(scene: &Scene, is_in_server_pod: bool) -> Option<Self> {
        let sentinel = find_sentinel_container(scene)
            .filter(|sentinel| scene.ports_and_auth(sentinel).password == Tristate::No)?;
        let port = scene.ports_and_auth(sentinel).port.number()?;
        let offers_port =
            |entry: &serde_json::Value| entry["port"] == port && scene.resolve_target_port(entry) == Some(port);
        let service =
            scene.selecting_services().iter().find(|service| array_at(service, "/spec/ports").iter().any(offers_port));
        let host = if is_in_server_pod { "127.0.0.1" } else { text_at(service?, "/metadata/name") };
        let master = find_monitored_master_name(scene.workload())?.to_owned();
        needs_no_shell_quoting(host).then(|| Self { host: host.to_owned(), port, master })
    }
}

/// Returns the snippets for a preStop hook that has the Sentinels fail over a stopping master. The hook pauses writes
/// first: a master that the Sentinels can no longer reach is never demoted, and would accept writes that the new master
/// lacks.
pub(crate) fn build_pre_stop_failover_snippets(scene: &Scene, server: &Container) -> Option<Vec<AdviceSnippet>> {
    let mut version = parse_tag_version_numbers(&server.image);
    let can_pause_writes = version.next().is_none_or(|major| (major, version.next().unwrap_or(2)) >= (6, 2));
    if !is_manifest_editable_by_user(scene) || !can_pause_writes {
        return None;
    }
    let LocalCliCommand { program, command, password_snippet: login } = LocalCliCommand::for_server(scene, server)?;
    let local_sentinel = find_sentinel_container(scene);
    let SentinelAddress { host, port, master } = match local_sentinel {
        Some(_) => SentinelAddress::from_sentinel_workload(scene, true)?,
        None => SentinelAddress::from_sentinel_workload(
            &scene.scene_for_peer_workload(scene.list_watching_sentinel_workloads().first()?),
            false,
        )?,
    };
    let grace = scene.pod_spec()["terminationGracePeriodSeconds"].as_u64().unwrap_or(DEFAULT_GRACE_SECONDS);
    let (pause, wait) =
        (grace.saturating_mul(1000), grace.checked_sub(SHUTDOWN_RESERVE_SECONDS).filter(|wait| *wait > 0)?);
    let script = format!(
        "{command} role | head -n 1 | grep -qx master || exit 0
{command} client pause {pause} write | grep -q OK || exit 0
ask() {{ {program} -h {host} -p {port} sentinel \"$1\" {master}; }}
old=$(ask get-master-addr-by-name)
sleep 1
for second in $(seq {wait}); do
  if [ -z \"$started\" ]; then started=$(ask failover | grep OK); fi
  if [ -z \"$started\" ] && [ $second -ge 10 ]; then exit 0; fi
  new=$(ask get-master-addr-by-name)
  if [ -n \"$new\" ] && [ \"$new\" != \"$old\" ]; then break; fi
  sleep 1
done
sleep 3
"
    );
    let hook = |script: String| json!({"lifecycle": {"preStop": {"exec": {"command": ["sh", "-c", script]}}}});
    let mut lines = Vec::from_iter(login);
    lines.push(AdviceSnippet::setting_container_fields(scene, server, hook(script)));
    if let Some(sentinel) = local_sentinel {
        // The Sentinel in the same Pod leads the failover, so it must keep running until the server has stopped.
        lines.push(AdviceSnippet::setting_container_fields(
            scene,
            sentinel,
            hook(format!("while {command} ping; do sleep 1; done")),
        ));
    }
    if let Some(service) = scene.governing_service_hiding_terminating_pods() {
        let heading = format!("Set in the spec of Service {service}");
        lines.push(AdviceSnippet::new(heading, json!({"publishNotReadyAddresses": true})));
    }
    Some(lines)
}

pub(crate) fn build_replica_readiness_probe_snippets(scene: &Scene, server: &Container) -> Option<Vec<AdviceSnippet>> {
    let LocalCliCommand { command, password_snippet: login, .. } =
        LocalCliCommand::for_server(scene, server).filter(|_| is_manifest_editable_by_user(scene))?;
    let script = format!(
        "{command} ping | grep -q PONG && {command} info replication | grep -Eq 'role:master|master_link_status:up'"
    );
    let probe = json!({"exec": {"command": ["sh", "-c", script]}, "timeoutSeconds": 5});
    let mut lines = Vec::from_iter(login);
    lines.push(AdviceSnippet::setting_container_fields(scene, server, json!({"readinessProbe": probe})));
    Some(lines)
}

/// Returns a snippet that derives the Sentinel's id from the Pod's name, which is stable only in a StatefulSet.
pub(crate) fn build_stable_sentinel_id_snippets(scene: &Scene, sentinel: &Container) -> Option<Vec<AdviceSnippet>> {
    let file = StartVariant::list_for_container(sentinel).next()?.config_file_paths()?.first()?;
    if !is_manifest_editable_by_user(scene)
        || scene.workload().object.kind != "StatefulSet"
        || !needs_no_shell_quoting(file)
    {
        return None;
    }
    let heading = format!(
        "Add to the script that writes the file of {}, after its last write",
        format_container_name(scene, sentinel)
    );
    Some(vec![AdviceSnippet::new(
        heading,
        format!("echo \"sentinel myid $(hostname | sha1sum | cut -c 1-40)\" >> {file}"),
    )])
}
