//! Checks the Services of a set of servers. A Service that receives writes must route only to the master.

use serde_json::{Value, json};

use super::cure::{RecoveryCommand, RecoveryStep};
use super::member::{InstancePod, QueryOutcome, RedisInstance, format_instance_names};
use super::sets::ServerSet;
use super::shape::{RedisService, WritingClient};
use super::verdict::Diagnosis;
use crate::rules::OutageCause;
use crate::workload::Topology;

const POD_NAME: &str = "statefulset.kubernetes.io/pod-name";
/// The Service name suffixes and selector values that mark a Service as meant for writes.
const WRITE_ROLE_NAMES: [&str; 6] = ["master", "primary", "leader", "write", "writer", "rw"];
const READ_ROLE_NAMES: [&str; 10] =
    ["replica", "replicas", "slave", "slaves", "follower", "secondary", "read", "reader", "readonly", "ro"];

pub(super) fn diagnose_writes_not_routed_to_master(set: &ServerSet) -> Option<Diagnosis> {
    let masters = set.masters();
    let [master] = masters.as_slice() else { return None };
    let pod = master.pod.as_ref()?;
    let services = list_services_that_may_take_writes(set, master);

    let master_services: Vec<&RedisService> =
        services.iter().copied().filter(|service| service.selects_pod_labels(&pod.labels)).collect();
    if !pod.is_ready && !master_services.is_empty() && master_services.iter().all(|service| service.needs_ready_pods) {
        let message = format!("{} runs, but its Pod is not ready, so no Service leads to it", master.name);
        if master.answers.has_uptime_under_ten_seconds() {
            return Some(Diagnosis::unknown(message));
        }
        return Some(Diagnosis::outage(OutageCause::MasterNotReady, message));
    }
    let has_other_route = do_clients_have_route_to_only_the_master(set, master, &master_services);
    for service in &services {
        let writers = list_clients_writing_through_service(set, service);
        let writer = writers.iter().copied().find(|writer| writer.pod.is_none());
        // A headless Service may exist only for the Pods' DNS names, so it counts as receiving writes only if an
        // application uses it.
        let takes_writes = writer.is_some()
            || (!service.is_headless
                && (!has_other_route || has_role_as_name_suffix_or_selector_value(service, &WRITE_ROLE_NAMES)));
        if takes_writes
            && let Some(diagnosis) = diagnose_service_reaching_replica_or_no_master(set, service, writer, master)
        {
            return Some(diagnosis);
        }
        if let Some(diagnosis) =
            writers.iter().find_map(|writer| diagnose_client_pinned_to_replica_pod(set, &services, writer, master))
        {
            return Some(diagnosis);
        }
    }
    None
}

/// Lists the applications that write through a Service, except those that use it to reach Sentinels.
fn list_clients_writing_through_service<'a>(set: &ServerSet, service: &'a RedisService) -> Vec<&'a WritingClient> {
    let is_of_sentinel = |port: &u16| set.sentinels.iter().any(|sentinel| sentinel.endpoint.port == *port);
    let mut writers: Vec<&WritingClient> = service.writers.iter().collect();
    writers.retain(|writer| !writer.ports.iter().any(is_of_sentinel));
    if routes_to_sentinels(set, service) {
        writers.retain(|writer| !writer.has_sentinel_master_name || !writer.ports.is_empty());
    }
    writers
}

fn routes_to_sentinels(set: &ServerSet, service: &RedisService) -> bool {
    set.sentinels.iter().any(|sentinel| {
        service.ports.contains(&sentinel.endpoint.port)
            || (service.is_headless && service.selects_pod_labels(&sentinel.declared_setup.pod_labels))
    })
}

/// Diagnoses an application that connects to a replica's Pod by name, and has no address that reaches the master.
fn diagnose_client_pinned_to_replica_pod(
    set: &ServerSet,
    services: &[&RedisService],
    writer: &WritingClient,
    master: &RedisInstance,
) -> Option<Diagnosis> {
    let name = writer.pod.as_ref()?;
    let is_pod = |server: &RedisInstance, name: &str| server.pod.as_ref().is_some_and(|pod| pod.object.name == name);
    let replica = set.replicas().into_iter().find(|replica| is_pod(replica, name))?;
    for service in services {
        for other in service.writers.iter().filter(|other| other.application == writer.application) {
            if other.pod.as_ref().map_or_else(|| routes_to_server(service, master), |name| is_pod(master, name)) {
                return None;
            }
        }
    }
    let message = format!(
        "{} connects to Pod {name}, where writes get READONLY; the master is {}",
        writer.application, master.name
    );
    if replica.answers.has_uptime_under_ten_seconds() {
        return Some(Diagnosis::unknown(message));
    }
    Some(
        Diagnosis::outage(OutageCause::ServiceMissesMaster, message)
            .with_recovery_step(advise_pointing_client_at_master(set, writer, master)),
    )
}

/// Diagnoses a Service that receives writes, if it routes to a replica or fails to route to the master; otherwise
/// `None`.
fn diagnose_service_reaching_replica_or_no_master(
    set: &ServerSet,
    service: &RedisService,
    writer: Option<&WritingClient>,
    master: &RedisInstance,
) -> Option<Diagnosis> {
    let pod = master.pod.as_ref()?;
    let others = set.filter_servers(|server| {
        !std::ptr::eq(server, master) && server.pod.as_ref().is_some_and(|pod| service.selects_pod_labels(&pod.labels))
    });
    let reached: Vec<&RedisInstance> =
        others.iter().copied().filter(|other| routes_to_server(service, other)).collect();
    let replicas: Vec<&RedisInstance> = reached.iter().copied().filter(|other| other.is_replica()).collect();
    // Unless a Sentinel confirms the master, a server that was not queried may be the real master.
    let is_named = set.sentinel_views.iter().any(|watch| watch.reports_as_master(master));
    let may_work = !is_named && reached.iter().any(|other| matches!(other.response, QueryOutcome::NotQueried(_)));
    let has_dead_end = is_named
        && reached.iter().any(|server| server.is_unresponsive || matches!(server.response, QueryOutcome::Blocked(_)));
    let is_pinned = service
        .selector
        .get(POD_NAME)
        .and_then(Value::as_str)
        .is_some_and(|pod_name| master.declared_setup.is_dns_name_of_own_pod_or_service(pod_name));
    let is_meant_for_set = !others.is_empty() || is_pinned || find_master_role_label(service, master).is_some();
    let misses_master = !service.selects_pod_labels(&pod.labels)
        && ((set.servers.len() > 1 && is_meant_for_set) || is_write_service_only_for_set(set, service, writer, master));

    let effect = if !replicas.is_empty() {
        format!("leads to {}, where writes get READONLY", format_instance_names(&replicas))
    } else if may_work || !(misses_master || has_dead_end) {
        return None;
    } else if others.is_empty() {
        "selects no Pod".to_owned()
    } else if reached.is_empty() {
        "leads to no ready Pod".to_owned()
    } else {
        format!("leads to {}, which takes no writes", format_instance_names(&reached))
    };
    let subject = match writer {
        Some(writer) => format!("{} connects to Service {}, which", writer.application, service.object.name),
        None => format!("Service {}", service.object.name),
    };
    let message = format!("{subject} {effect}; the master is {}", master.name);
    if master.answers.has_uptime_under_ten_seconds() && reached.is_empty() {
        return Some(Diagnosis::unknown(message));
    }
    let is_followed = set.servers.iter().any(|server| server.is_master_link_up() && server.is_replica_of(master));
    // Changing this Service's selector would remove the Pods' DNS names, or cut other clients off from the Sentinels.
    let is_shared = service.is_headless
        || (routes_to_sentinels(set, service)
            && !has_role_as_name_suffix_or_selector_value(service, &WRITE_ROLE_NAMES));
    let cure = match writer {
        _ if !is_named && !is_followed && !set.have_all_servers_answered() => {
            RecoveryStep::without_command("start the server that does not answer, since it may hold newer data")
        }
        Some(writer) if is_shared && find_master_role_label(service, master).is_none() => {
            advise_pointing_client_at_master(set, writer, master)
        }
        _ => plan_routing_service_to_master(service, master, pod, &others),
    };
    Some(Diagnosis::outage(OutageCause::ServiceMissesMaster, message).with_recovery_step(cure))
}

/// Returns true if clients need a Service whose selector waits for a label that only a Pod of this set could get.
fn is_write_service_only_for_set(
    set: &ServerSet,
    service: &RedisService,
    writer: Option<&WritingClient>,
    master: &RedisInstance,
) -> bool {
    let Some(rivals) = &service.rival_workloads else { return false };
    let setup = &master.declared_setup;
    let is_needed = writer.is_some()
        || has_role_as_name_suffix_or_selector_value(service, &WRITE_ROLE_NAMES)
        || !setup.services.iter().any(|other| routes_to_server(other, master));
    // `--live-address` may name only some of the Pods.
    let are_pods_known =
        set.servers.iter().all(|server| server.pod.is_some()) && (set.servers.len() > 1 || setup.replicas <= Some(1));
    is_needed
        && are_pods_known
        && rivals.iter().all(|rival| set.servers_and_sentinels().any(|member| member.declared_setup.object == *rival))
}

/// Diagnoses a `NetworkPolicy` that admits no client. The network plugin may not enforce it, so it counts as an outage
/// only if the master has no clients.
pub(super) fn diagnose_blocking_network_policy(set: &ServerSet) -> Option<Diagnosis> {
    for member in set.masters().into_iter().chain(set.servers_and_sentinels()) {
        let Some(policy) = &member.declared_setup.blocking_network_policy else { continue };
        let message =
            format!("NetworkPolicy {} admits nobody to the port of {}", policy.name, member.declared_setup.object.name);
        let has_service =
            member.declared_setup.services.iter().any(|service| service.ports.contains(&member.endpoint.port));
        // `connected_clients` includes the audit's own connection.
        if !member.is_master() || !has_service || member.info_number("connected_clients") > 1 {
            return Some(Diagnosis::unknown(message));
        }
        let cure = RecoveryStep::without_command("add a NetworkPolicy that admits its clients to that port");
        return Some(Diagnosis::outage(OutageCause::NobodyAdmitted, message).with_recovery_step(cure));
    }
    let proxy = set
        .servers_and_sentinels()
        .flat_map(|member| &member.declared_setup.proxies)
        .find(|proxy| proxy.blocking_network_policy.is_some())?;
    let policy = &proxy.blocking_network_policy.as_ref()?.name;
    Some(Diagnosis::unknown(format!("NetworkPolicy {policy} admits nobody to its proxy {}", proxy.object)))
}

/// Returns true if an application uses the Sentinels, or if clients have no other route to the master.
pub(super) fn do_clients_depend_on_sentinels(set: &ServerSet) -> bool {
    let services: Vec<&RedisService> =
        set.servers_and_sentinels().flat_map(|member| &member.declared_setup.services).collect();
    let has_other_route = set.servers_and_sentinels().any(|member| !member.declared_setup.proxies.is_empty())
        || services.iter().any(|service| {
            service.has_plain_client || has_role_as_name_suffix_or_selector_value(service, &WRITE_ROLE_NAMES)
        });
    !has_other_route || services.iter().any(|service| service.has_sentinel_client)
}

/// Returns true if a Service sends new clients to this server.
pub(super) fn receives_clients_from_a_service(server: &RedisInstance) -> bool {
    let is_ready = server.pod.as_ref().is_some_and(|pod| pod.is_ready);
    server
        .declared_setup
        .services
        .iter()
        .any(|service| routes_to_server(service, server) && (is_ready || !service.is_headless))
}

/// Lists the Services that expose the master's port and may receive writes. Those named or labelled for writes come
/// first.
fn list_services_that_may_take_writes<'a>(set: &ServerSet<'a>, master: &RedisInstance) -> Vec<&'a RedisService> {
    let mut services: Vec<&RedisService> =
        set.servers.iter().flat_map(|server| &server.declared_setup.services).collect();
    services.retain(|service| {
        service.ports.contains(&master.endpoint.port)
            && !has_role_as_name_suffix_or_selector_value(service, &READ_ROLE_NAMES)
    });
    services.sort_by_key(|service| !has_role_as_name_suffix_or_selector_value(service, &WRITE_ROLE_NAMES));
    services
}

/// Returns true if clients have a route that reaches the master and not its replicas, such as Sentinel or a dedicated
/// Service.
fn do_clients_have_route_to_only_the_master(
    set: &ServerSet,
    master: &RedisInstance,
    master_services: &[&RedisService],
) -> bool {
    let (shape, replicas) = (&master.declared_setup, set.replicas());
    let may_bypass = shape.topology == Topology::Sentinel
        || !shape.proxies.is_empty()
        || master_services.iter().any(|service| service.is_headless && service.has_plain_client);
    let is_mixed = |service: &RedisService| replicas.iter().any(|replica| routes_to_server(service, replica));
    !set.sentinels.is_empty()
        || master_services.iter().any(|service| !service.is_headless && (may_bypass || !is_mixed(service)))
}

/// Returns true if a Service sends writes to this master, and to no other master.
pub(super) fn is_only_master_behind_write_service(set: &ServerSet, master: &RedisInstance) -> bool {
    let mut services = list_services_that_may_take_writes(set, master);
    if services.iter().any(|service| has_role_as_name_suffix_or_selector_value(service, &WRITE_ROLE_NAMES)) {
        services.retain(|service| has_role_as_name_suffix_or_selector_value(service, &WRITE_ROLE_NAMES));
    }
    services.iter().any(|service| {
        let reached = set.filter_servers(|server| server.is_master() && routes_to_server(service, server));
        matches!(reached[..], [only] if std::ptr::eq(only, master))
    })
}

fn has_role_as_name_suffix_or_selector_value(service: &RedisService, role_names: &[&str]) -> bool {
    let last = service.object.name.rsplit('-').next();
    service.selector.values().filter_map(Value::as_str).chain(last).any(|name| role_names.contains(&name))
}

fn routes_to_server(service: &RedisService, server: &RedisInstance) -> bool {
    let Some(pod) = &server.pod else { return false };
    let is_selected = service.selects_pod_labels(&pod.labels) && (pod.is_ready || !service.needs_ready_pods);
    is_selected && service.ports.contains(&server.endpoint.port)
}

/// Finds the key and value of the role label, such as `role: master`, that the Service selects and that moves between
/// Pods at a failover. Returns `None` if the selector has no such label, or if the master's Pod lacks one of the
/// selector's other labels.
fn find_master_role_label<'a>(service: &'a RedisService, master: &RedisInstance) -> Option<(&'a str, &'a str)> {
    let (labels, mut role) = (&master.pod.as_ref()?.labels, None);
    for (key, value) in &service.selector {
        let role_name = value.as_str()?;
        if WRITE_ROLE_NAMES.contains(&role_name) && !master.declared_setup.pod_labels.contains_key(key) {
            role = Some((key.as_str(), role_name));
        } else if labels.get(key) != Some(value) {
            return None;
        }
    }
    role
}

/// Returns advice to point an application at the master. It has no command, because the application's setting may
/// contain a password.
fn advise_pointing_client_at_master(set: &ServerSet, writer: &WritingClient, master: &RedisInstance) -> RecoveryStep {
    let (application, host) = (&writer.application, master_only_host_name_or_service_to_create(set, master));
    RecoveryStep::without_command(match set.sentinel_views.first() {
        Some(watch) => format!(
            "make {application} ask the Sentinels for the master {}; until the next failover, it can write to {host} instead",
            watch.master_name()
        ),
        None => format!("make {application} write to {host}"),
    })
}

/// Returns a host name that reaches only the master, or else a description of the Service to create.
fn master_only_host_name_or_service_to_create(set: &ServerSet, master: &RedisInstance) -> String {
    let namespace = &master.declared_setup.object.namespace;
    for service in list_services_that_may_take_writes(set, master) {
        if routes_to_server(service, master)
            && set.filter_servers(|server| routes_to_server(service, server)).len() == 1
            && has_role_as_name_suffix_or_selector_value(service, &WRITE_ROLE_NAMES)
        {
            return format!("{}.{namespace}.svc", service.object.name);
        }
    }
    let mut headless = master.declared_setup.services.iter().filter(|service| service.is_headless);
    let governing =
        headless.find(|service| Some(&service.object.name) == master.declared_setup.governing_service.as_ref());
    match (&master.pod, governing) {
        (Some(pod), Some(service)) => format!("{}.{}.{namespace}.svc", pod.object.name, service.object.name),
        (Some(pod), None) => format!("a Service that selects only Pod {}", pod.object.name),
        (None, _) => master.name.clone(),
    }
}

fn plan_routing_service_to_master(
    service: &RedisService,
    master: &RedisInstance,
    master_pod: &InstancePod,
    other_selected_servers: &[&RedisInstance],
) -> RecoveryStep {
    // Removing a label that comes from the Pod template could detach the Pod from its controller.
    let is_movable = |(key, _): &(&str, &str)| {
        !other_selected_servers.iter().any(|other| other.declared_setup.pod_labels.contains_key(*key))
    };
    if let Some((key, value)) = find_master_role_label(service, master).filter(is_movable) {
        let mut actions = vec![RecoveryCommand::kubectl_command(
            "label",
            &master_pod.object,
            &[&format!("{key}={value}"), "--overwrite"],
        )];
        for other in other_selected_servers.iter().filter_map(|other| other.pod.as_ref()) {
            actions.push(RecoveryCommand::kubectl_command("label", &other.object, &[&format!("{key}-")]));
        }
        return RecoveryStep::new(
            "move the label to the master, and check the program that should have; clients must reconnect",
            actions,
        );
    }
    // An operator would restore its own selector, so its Services are not patched.
    if master.declared_setup.is_operator_managed() || service.is_headless || !master_pod.labels.contains_key(POD_NAME) {
        return RecoveryStep::without_command("send writes to a Service that selects only the master");
    }
    let select = |selector: Value| {
        let patch = json!([{"op": "replace", "path": "/spec/selector", "value": selector}]);
        vec![RecoveryCommand::kubectl_command("patch", &service.object, &["--type", "json", "-p", &patch.to_string()])]
    };
    let advice = "make the Service select only the master; clients must reconnect, and it follows no later failover";
    RecoveryStep {
        undo: select(json!(service.selector)),
        ..RecoveryStep::new(advice, select(json!({POD_NAME: master_pod.object.name})))
    }
}
