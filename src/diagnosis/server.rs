//! Diagnoses the faults of a single server: rejecting all clients, or refusing writes as a master.

use super::cure::{RecoveryCommand, RecoveryStep};
use super::member::{QueryOutcome, RedisInstance, RejectionReason, format_instance_names};
use super::sets::ServerSet;
use super::verdict::Diagnosis;
use crate::rules::maxmemory::headroom::max_data_bytes_under_limit;
use crate::rules::maxmemory::limit::{Need, Sizing};
use crate::rules::maxmemory::reserved::ReservedMemory;
use crate::rules::maxmemory::resilient::ForkBehavior;
use crate::rules::maxmemory::size::{self, MAXMEMORY};
use crate::rules::{MAXMEMORY_POLICY, OutageCause, describe_what_fills_server};
use crate::workload::MemoryContent;

const MIB: u64 = 1 << 20;
/// A `CLIENT PAUSE` longer than this counts as an outage. A planned failover pauses writes for less.
const LONG_PAUSE_MILLISECONDS: u64 = 30_000;

/// Diagnoses the servers and Sentinels that reject all clients. Their roles are unknown, so they count as an outage
/// only if no working master, or no working Sentinel, remains.
pub(super) fn diagnose_instances_rejecting_clients(set: &ServerSet, has_working_masters: bool) -> Vec<Diagnosis> {
    let mut diagnoses = Vec::new();
    for member in set.servers_and_sentinels() {
        let QueryOutcome::Blocked(block) = member.response else { continue };
        let may_serve = if member.is_sentinel {
            set.sentinels
                .iter()
                .any(|other| matches!(other.response, QueryOutcome::Answered | QueryOutcome::NotQueried(_)))
        } else {
            has_working_masters
                || (!set.unqueried_servers().is_empty() && !set.servers.iter().any(|other| other.is_replica_of(member)))
        };
        // A replica reports `LOADING` during each full sync, so loading is ignored while the set can still serve.
        if block != RejectionReason::Loading || !may_serve {
            let equally_blocked: Vec<&RedisInstance> =
                set.servers_and_sentinels().filter(|other| other.response == member.response).collect();
            diagnoses.push(diagnose_client_rejection(block, member, &equally_blocked).soften_to_degraded_if(may_serve));
        }
    }
    diagnoses
}

/// Diagnoses a server that does not answer. That does not prove an outage, because a port-forward can't reach a server
/// that binds only its Pod's IP.
pub(super) fn diagnose_unresponsive_server(set: &ServerSet, has_working_masters: bool) -> Option<Diagnosis> {
    let server = set.unqueried_servers().into_iter().find(|server| server.is_unresponsive)?;
    let QueryOutcome::NotQueried(needs) = &server.response else { return None };
    let advice =
        format!("{} does not answer, and may be down; see in its log whether and where it listens", server.name);
    Some(Diagnosis {
        may_be_down: !has_working_masters,
        cure: server
            .endpoint
            .console
            .is_some()
            .then(|| RecoveryStep::new(advice, vec![server.build_kubectl_logs_or_else_info_command()])),
        ..Diagnosis::unknown(format!("a verdict requires {needs}"))
    })
}

fn diagnose_client_rejection(
    reason: RejectionReason,
    instance: &RedisInstance,
    instances_with_same_reason: &[&RedisInstance],
) -> Diagnosis {
    let name = &instance.name;
    match reason {
        RejectionReason::Loading => build_outage_diagnosis_for_loading_server(instance),
        RejectionReason::Busy(command) => {
            let advice =
                "stop the script; if it has written already, only SHUTDOWN NOSAVE does, which drops unsaved data";
            Diagnosis::outage(OutageCause::Busy, format!("{name} is stuck in a script, and clients get BUSY"))
                .with_recovery_step(RecoveryStep::new(advice, vec![instance.build_redis_command(&[command, "KILL"])]))
        }
        RejectionReason::NoFreeConnection => {
            let advice =
                "restart the server, or the client that holds the connections; then raise maxclients or set timeout";
            Diagnosis::outage(
                OutageCause::NoFreeConnection,
                format!("{name} has reached maxclients, and refuses new clients"),
            )
            .with_recovery_step(plan_pod_restart_with_commands_only_if_safe(&[instance], advice))
        }
        RejectionReason::CertificateExpired => {
            let message =
                format!("the certificate of {} has expired", format_instance_names(instances_with_same_reason));
            Diagnosis::outage(OutageCause::CertificateExpired, message)
                .with_recovery_step(plan_certificate_reload_or_else_restart(instances_with_same_reason))
        }
        RejectionReason::PasswordRefused => {
            let message =
                format!("{name} refuses the password in its Secret, so each client that restarts is locked out");
            let advice = "put the old password back, or restart the servers and then the clients that still use it";
            Diagnosis::outage(OutageCause::PasswordRefused, message)
                .with_recovery_step(plan_pod_restart_with_commands_only_if_safe(instances_with_same_reason, advice))
        }
    }
}

fn build_outage_diagnosis_for_loading_server(instance: &RedisInstance) -> Diagnosis {
    let wait = RecoveryCommand::WaitWhile { on: instance.endpoint.clone(), line: "loading:1" };
    Diagnosis::outage(OutageCause::Loading, format!("{} is loading its data, and clients get LOADING", instance.name))
        .with_recovery_step(RecoveryStep::new("wait until it has loaded; a restart begins again", vec![wait]))
}

fn plan_pod_restart_with_commands_only_if_safe(instances: &[&RedisInstance], advice: &str) -> RecoveryStep {
    if instances.iter().any(|instance| instance.declared_setup.deletion_shares_folder) {
        return RecoveryStep::without_command(format!("{advice}; stop each Pod before its replacement starts"))
            .with_data_loss_warning("deleting a Pod puts two servers on one folder, so writes can be lost");
    }
    let pods = instances.iter().filter_map(|instance| instance.pod.as_ref());
    plan_restart_with_commands_only_if_data_survives(
        instances,
        advice,
        pods.map(|pod| RecoveryCommand::kubectl_command("delete", &pod.object, &[])).collect(),
    )
}

/// Builds a step that restarts Pods. It includes `commands` only if the Pods would be recreated with their data;
/// otherwise it is only advice with a warning.
fn plan_restart_with_commands_only_if_data_survives(
    instances: &[&RedisInstance],
    advice: &str,
    commands: Vec<RecoveryCommand>,
) -> RecoveryStep {
    if instances.iter().any(|instance| instance.declared_setup.object.kind == "Pod") {
        return RecoveryStep::without_command(format!("{advice}; nothing creates this Pod again if you delete it"));
    }
    if instances.iter().all(|instance| instance.declared_setup.keeps_data) {
        return RecoveryStep::new(advice, commands);
    }
    RecoveryStep::without_command(advice)
        .with_data_loss_warning("a restart drops all data that is not saved on a claim")
}

/// Returns the step that changes a directive with `CONFIG SET`. The step has no command if `CONFIG` is disabled, or if
/// an operator may revert the change.
fn plan_config_set_or_manual_directive_change(
    server: &RedisInstance,
    advice: &str,
    directive: &str,
    value: &str,
) -> RecoveryStep {
    if server.declared_setup.is_operator_managed() && server.answers.config.text(directive).is_some() {
        return RecoveryStep::without_command(format!(
            "{advice}; do so in its resource, or the operator may set it back"
        ));
    }
    if server.is_config_command_disabled {
        let advice = format!("{advice}; CONFIG is disabled, so edit the workload, which restarts its Pods");
        return plan_restart_with_commands_only_if_data_survives(&[server], &advice, Vec::new());
    }
    RecoveryStep::new(advice, vec![server.build_config_set_command(directive, value)])
}

fn plan_certificate_reload_or_else_restart(instances: &[&RedisInstance]) -> RecoveryStep {
    let mut commands = Vec::new();
    for instance in instances {
        match &instance.certificate_file {
            // A Sentinel has no `CONFIG` command, so it needs a restart to load the certificate.
            Some(file) if !instance.is_sentinel && !instance.is_config_command_disabled => {
                commands.push(instance.build_config_set_command("tls-cert-file", file));
            }
            _ => {
                return plan_pod_restart_with_commands_only_if_safe(
                    instances,
                    "renew the certificate unless that is done, then restart the servers",
                );
            }
        }
    }
    let advice = "renew the certificate unless that is done, then reload it over an unverified connection";
    RecoveryStep::new(advice, commands)
}

/// Diagnoses why a master refuses writes; `None` if no such fault is found.
pub(super) fn diagnose_refused_writes(set: &ServerSet, master: &RedisInstance) -> Option<Diagnosis> {
    if master.info_number("loading") == 1 {
        return Some(build_outage_diagnosis_for_loading_server(master));
    }
    let diagnoses = [
        diagnose_protected_mode(master),
        diagnose_maxmemory_reached(set, master),
        diagnose_failing_persistence(master),
        diagnose_too_few_replicas_to_write(master),
        diagnose_long_client_pause(master),
    ];
    diagnoses.into_iter().flatten().min_by_key(|diagnosis| diagnosis.state)
}

/// Diagnoses a master whose protected mode rejects clients. The audit's port-forward arrives from loopback and is
/// accepted, so only `rejected_connections` shows the fault.
fn diagnose_protected_mode(master: &RedisInstance) -> Option<Diagnosis> {
    let config = &master.answers.config;
    // Up to Redis 6, any `bind` directive switches protected mode off.
    let is_bound = master.info_text("redis_version").starts_with("6.") && config.text("bind") != Some("");
    let is_protected = config.text("protected-mode") == Some("yes") && !is_bound && !master.endpoint.needs_password;
    // Without a Service, the server may be meant only for its own Pod, and the rejections may be the kubelet's probes.
    let has_service =
        master.declared_setup.services.iter().any(|service| service.ports.contains(&master.endpoint.port));
    if !is_protected
        || !has_service
        || master.endpoint.console.is_none()
        || master.info_number("rejected_connections") == 0
    {
        return None;
    }
    let advice = "give it a password, or turn protected mode off, which admits everybody who reaches the Pod";
    let message = format!("{} is in protected mode, so clients in other Pods get DENIED", master.name);
    Some(
        Diagnosis::outage(OutageCause::ProtectedMode, message)
            .with_recovery_step(plan_config_set_or_manual_directive_change(master, advice, "protected-mode", "no")),
    )
}

fn diagnose_maxmemory_reached(set: &ServerSet, master: &RedisInstance) -> Option<Diagnosis> {
    let (used, maxmemory) = (master.answers.bytes_counted_for_maxmemory()?, master.info_number(MAXMEMORY));
    let reason = match master.info_text("maxmemory_policy") {
        "noeviction" => "its policy is noeviction",
        policy if policy.starts_with("volatile-") && master.sum_keyspace_counter_over_databases("expires") == 0 => {
            "no key has a TTL"
        }
        _ if master.sum_keyspace_counter_over_databases("keys") == 0 => "it has no key left to evict",
        _ => return None,
    };
    // Redis frees the buffers of a refused client, which leaves a full server just below its maxmemory.
    let margin = (maxmemory / 100).max(MIB / 4);
    let is_nearly_full = used.saturating_add(margin) > maxmemory && !master.info_text("errorstat_OOM").is_empty();
    if maxmemory == 0 || (used <= maxmemory && !is_nearly_full) {
        return None;
    }
    let effect = if used > maxmemory { "writes get OOM" } else { "some writes got OOM" };
    let message = format!(
        "{} is full at maxmemory {} and {reason}, so {effect}{}",
        master.name,
        size::format_redis_size(maxmemory),
        describe_what_fills_server(&master.answers)
    );
    let content = master.answers.find_what_fills_maxmemory().unwrap_or(MemoryContent::Data);
    let mut cure = match content {
        MemoryContent::Backlog => plan_smaller_backlog(master, maxmemory),
        _ => plan_maxmemory_increase(set, master, used.max(maxmemory), content),
    };
    if content == MemoryContent::Data && master.answers.count_keys() > 0 {
        let advice =
            "let it evict keys, and write `maxmemory-policy allkeys-lru` into its configuration so that this lasts";
        cure.for_cache =
            Some(Box::new(plan_config_set_or_manual_directive_change(master, advice, MAXMEMORY_POLICY, "allkeys-lru")));
    }
    Some(
        Diagnosis::outage(OutageCause::Full, message).soften_to_degraded_if(used <= maxmemory).with_recovery_step(cure),
    )
}

/// A higher maxmemory would not last, since the backlog grows into it.
fn plan_smaller_backlog(master: &RedisInstance, maxmemory: u64) -> RecoveryStep {
    let answers = &master.answers;
    let largest =
        ReservedMemory::for_running_server(answers).largest_backlog(maxmemory, answers.bytes_of(MemoryContent::Data));
    let amount =
        size::format_redis_size((largest.min(answers.bytes_of(MemoryContent::Backlog)) / 2 / MIB).max(1) * MIB);
    let advice = format!(
        "lower repl-backlog-size to {amount}, and write that into its configuration; a replica that falls further behind then needs a full sync"
    );
    plan_config_set_or_manual_directive_change(master, &advice, "repl-backlog-size", &amount)
}

/// Returns the step that raises maxmemory by a tenth, or as far as the smallest memory limit in the set allows.
fn plan_maxmemory_increase(
    set: &ServerSet,
    master: &RedisInstance,
    used_bytes: u64,
    content: MemoryContent,
) -> RecoveryStep {
    let wanted = used_bytes.saturating_add((used_bytes / 10).max(2 * MIB));
    let limit = set.servers.iter().filter_map(|server| server.limit).min();
    let fitting = limit.map_or(wanted, |limit| wanted.min(max_data_bytes_under_limit(limit)));
    if fitting >= used_bytes.saturating_add(MIB) {
        let caveat =
            if limit.is_some() { "which leaves less room for snapshots" } else { "if its machine has the memory" };
        let amount = size::format_mb_rounded_up(fitting);
        let until = if master.is_config_command_disabled { "" } else { " until its next restart" };
        let lasting = content.advise_unless_data().unwrap_or("remove data or resize it");
        let advice = format!("raise maxmemory to {amount}{until}, {caveat}; then {lasting}");
        return plan_config_set_or_manual_directive_change(master, &advice, MAXMEMORY, &amount);
    }
    if let Some(advice) = content.advise_unless_data() {
        return RecoveryStep::without_command(advice);
    }
    // The step has no command: changing the limit restarts the server, which would bring back the old maxmemory.
    let (limit, amount) = (
        size::format_mi_rounded_up(Sizing::resilient(ForkBehavior::Maybe).limit(Need::Maxmemory(wanted), 0)),
        size::format_mb_rounded_up(wanted),
    );
    let advice = format!("deploy a memory limit of {limit} together with maxmemory {amount}, which restarts its Pods");
    plan_restart_with_commands_only_if_data_survives(&[master], &advice, Vec::new())
}

fn diagnose_failing_persistence(master: &RedisInstance) -> Option<Diagnosis> {
    const STOP_WRITES: &str = "stop-writes-on-bgsave-error";
    let (name, config) = (&master.name, &master.answers.config);
    let (mut files, mut switches) = (Vec::new(), Vec::new());
    if master.info_number("aof_enabled") == 1 && master.info_text("aof_last_write_status") == "err" {
        files.push("append-only file");
        switches.push("appendonly");
    }
    let ignores_save_errors = config.text(STOP_WRITES) == Some("no") || config.text("save") == Some("");
    if master.info_text("rdb_last_bgsave_status") == "err" && !ignores_save_errors {
        if files.is_empty() && config.text(STOP_WRITES).is_none() && master.info_text("errorstat_MISCONF").is_empty() {
            return Some(Diagnosis::unknown(format!(
                "{name} can't save, and only CONFIG GET tells if that stops writes"
            )));
        }
        files.push("snapshot");
        switches.push(STOP_WRITES);
    }
    if files.is_empty() {
        return None;
    }
    let cure = if master.is_config_command_disabled {
        let advice = "repair or enlarge the volume, and don't restart the server, which drops all unsaved writes";
        RecoveryStep::new(advice, vec![master.build_kubectl_logs_or_else_info_command()])
    } else {
        let advice = format!("turn {} off, repair or enlarge the volume, and turn it on again", switches.join(" and "));
        RecoveryStep::new(advice, switches.iter().map(|switch| master.build_config_set_command(switch, "no")).collect())
            .with_data_loss_warning("until a save succeeds, a restart drops all new writes")
    };
    let message = format!("{name} can't write its {}, so writes get MISCONF", files.join(" or its "));
    Some(
        Diagnosis::outage(OutageCause::SaveFailing, message)
            .with_recovery_step(cure)
            .with_container_whose_log_may_explain_fault(master),
    )
}

fn diagnose_too_few_replicas_to_write(master: &RedisInstance) -> Option<Diagnosis> {
    const MIN_REPLICAS: &str = "min-replicas-to-write";
    // `INFO` has `min_slaves_good_slaves` only if `min-replicas-to-write` is at least 1.
    let (name, good) = (&master.name, master.answers.info.number("min_slaves_good_slaves")?);
    match master.answers.config.number(MIN_REPLICAS) {
        Some(needed) if good >= needed => return None,
        None if good > 0 => return Some(Diagnosis::unknown(format!("a verdict requires CONFIG GET on {name}"))),
        _ => {}
    }
    if master.answers.has_uptime_under_ten_seconds() || master.has_replica_in_full_sync() {
        return Some(Diagnosis::unknown(format!("{name} waits for the first sync of its replicas")));
    }
    let advice = format!("lower {MIN_REPLICAS} to {good} until the replicas are back");
    let cure = plan_config_set_or_manual_directive_change(master, &advice, MIN_REPLICAS, &good.to_string())
        .with_data_loss_warning("new writes have fewer copies, and may be lost with the master");
    let message = format!("{name} has fewer working replicas ({good}) than {MIN_REPLICAS}, so writes get NOREPLICAS");
    Some(Diagnosis::outage(OutageCause::TooFewReplicas, message).with_recovery_step(cure))
}

/// Diagnoses a long `CLIENT PAUSE` on a master. Only Valkey reports a pause in `INFO`.
fn diagnose_long_client_pause(master: &RedisInstance) -> Option<Diagnosis> {
    let is_long = master.info_number("paused_timeout_milliseconds") > LONG_PAUSE_MILLISECONDS;
    if master.info_text("paused_reason") != "client_pause" || !is_long {
        return None;
    }
    let cure = RecoveryStep::new(
        "end the pause, unless somebody is moving the data",
        vec![master.build_redis_command(&["CLIENT", "UNPAUSE"])],
    );
    Some(
        Diagnosis::outage(OutageCause::Paused, format!("CLIENT PAUSE holds all writes to {}", master.name))
            .with_recovery_step(cure),
    )
}
