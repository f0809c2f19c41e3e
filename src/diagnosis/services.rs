//! Checks the Services of a set of servers. A Service that receives writes must route only to the master.

use serde_json::{Value, json};

use super::cure::{Action, Cure};
use super::member::{Member, MemberPod, Response, name_all};
use super::sets::ServerSet;
use super::shape::{FrontService, Writer};
use super::verdict::Diagnosis;
use crate::rules::OutageCause;
use crate::workload::Topology;

const POD_NAME: &str = "statefulset.kubernetes.io/pod-name";
/// The Service name suffixes and selector values that mark a Service as meant for writes.
const FOR_WRITES: [&str; 6] = ["master", "primary", "leader", "write", "writer", "rw"];
const FOR_READS: [&str; 10] =
    ["replica", "replicas", "slave", "slaves", "follower", "secondary", "read", "reader", "readonly", "ro"];

pub(super) fn check(set: &ServerSet) -> Option<Diagnosis> {
    let masters = set.masters();
    let [master] = masters.as_slice() else { return None };
    let pod = master.pod.as_ref()?;
    let services = list_writable(set, master);

    let master_services: Vec<&FrontService> =
        services.iter().copied().filter(|service| service.selects(&pod.labels)).collect();
    if !pod.is_ready && !master_services.is_empty() && master_services.iter().all(|service| service.needs_ready_pods) {
        let message = format!("{} runs, but its Pod is not ready, so no Service leads to it", master.name);
        if master.answers.has_just_started() {
            return Some(Diagnosis::unknown(message));
        }
        return Some(Diagnosis::outage(OutageCause::MasterNotReady, message));
    }
    let has_other_route = has_way_to_master(set, master, &master_services);
    for service in &services {
        let writers = list_writers(set, service);
        let writer = writers.iter().copied().find(|writer| writer.pod.is_none());
        // A headless Service may exist only for the Pods' DNS names, so it counts as receiving writes only if an
        // application uses it.
        let takes_writes =
            writer.is_some() || (!service.is_headless && (!has_other_route || is_for(service, &FOR_WRITES)));
        if takes_writes && let Some(diagnosis) = check_endpoints(set, service, writer, master) {
            return Some(diagnosis);
        }
        if let Some(diagnosis) = writers.iter().find_map(|writer| check_named_pod(set, &services, writer, master)) {
            return Some(diagnosis);
        }
    }
    None
}

/// Lists the applications that write through a Service, except those that use it to reach Sentinels.
fn list_writers<'a>(set: &ServerSet, service: &'a FrontService) -> Vec<&'a Writer> {
    let is_of_sentinel = |port: &u16| set.sentinels.iter().any(|sentinel| sentinel.target.port == *port);
    let mut writers: Vec<&Writer> = service.writers.iter().collect();
    writers.retain(|writer| !writer.ports.iter().any(is_of_sentinel));
    if leads_to_sentinels(set, service) {
        writers.retain(|writer| !writer.names_master || !writer.ports.is_empty());
    }
    writers
}

fn leads_to_sentinels(set: &ServerSet, service: &FrontService) -> bool {
    set.sentinels.iter().any(|sentinel| {
        service.ports.contains(&sentinel.target.port)
            || (service.is_headless && service.selects(&sentinel.shape.pod_labels))
    })
}

/// Diagnoses an application that connects to a replica's Pod by name, and has no address that reaches the master.
fn check_named_pod(set: &ServerSet, services: &[&FrontService], writer: &Writer, master: &Member) -> Option<Diagnosis> {
    let name = writer.pod.as_ref()?;
    let is_pod = |server: &Member, name: &str| server.pod.as_ref().is_some_and(|pod| pod.object.name == name);
    let replica = set.replicas().into_iter().find(|replica| is_pod(replica, name))?;
    for service in services {
        for other in service.writers.iter().filter(|other| other.application == writer.application) {
            if other.pod.as_ref().map_or_else(|| leads_to(service, master), |name| is_pod(master, name)) {
                return None;
            }
        }
    }
    let message = format!(
        "{} connects to Pod {name}, where writes get READONLY; the master is {}",
        writer.application, master.name
    );
    if replica.answers.has_just_started() {
        return Some(Diagnosis::unknown(message));
    }
    Some(Diagnosis::outage(OutageCause::ServiceMissesMaster, message).cured_by(readdress(set, writer, master)))
}

/// Diagnoses a Service that receives writes, if it routes to a replica or fails to route to the master.
fn check_endpoints(
    set: &ServerSet,
    service: &FrontService,
    writer: Option<&Writer>,
    master: &Member,
) -> Option<Diagnosis> {
    let pod = master.pod.as_ref()?;
    let others = set.select(|server| {
        !std::ptr::eq(server, master) && server.pod.as_ref().is_some_and(|pod| service.selects(&pod.labels))
    });
    let reached: Vec<&Member> = others.iter().copied().filter(|other| leads_to(service, other)).collect();
    let replicas: Vec<&Member> = reached.iter().copied().filter(|other| other.is_replica()).collect();
    // Unless a Sentinel confirms the master, a server that was not queried may be the real master.
    let is_named = set.watches.iter().any(|watch| watch.names(master));
    let may_work = !is_named && reached.iter().any(|other| matches!(other.response, Response::Unasked(_)));
    let has_dead_end =
        is_named && reached.iter().any(|server| server.is_silent || matches!(server.response, Response::Blocked(_)));
    let is_pinned = service
        .selector
        .get(POD_NAME)
        .and_then(Value::as_str)
        .is_some_and(|pod_name| master.shape.answers_to(pod_name));
    let is_meant_for_set = !others.is_empty() || is_pinned || find_role(service, master).is_some();
    let misses_master = !service.selects(&pod.labels) && set.servers.len() > 1 && is_meant_for_set;

    let effect = if !replicas.is_empty() {
        format!("leads to {}, where writes get READONLY", name_all(&replicas))
    } else if may_work || !(misses_master || has_dead_end) {
        return None;
    } else if others.is_empty() {
        "selects no Pod".to_owned()
    } else if reached.is_empty() {
        "leads to no ready Pod".to_owned()
    } else {
        format!("leads to {}, which takes no writes", name_all(&reached))
    };
    let subject = match writer {
        Some(writer) => format!("{} connects to Service {}, which", writer.application, service.object.name),
        None => format!("Service {}", service.object.name),
    };
    let message = format!("{subject} {effect}; the master is {}", master.name);
    if master.answers.has_just_started() && reached.is_empty() {
        return Some(Diagnosis::unknown(message));
    }
    let is_followed = set.servers.iter().any(|server| server.is_linked() && server.follows(master));
    // Changing this Service's selector would remove the Pods' DNS names, or cut other clients off from the Sentinels.
    let is_shared = service.is_headless || (leads_to_sentinels(set, service) && !is_for(service, &FOR_WRITES));
    let cure = match writer {
        _ if !is_named && !is_followed && !set.have_all_answered() => {
            Cure::without_command("start the server that does not answer, since it may hold newer data")
        }
        Some(writer) if is_shared && find_role(service, master).is_none() => readdress(set, writer, master),
        _ => redirect(service, master, pod, &others),
    };
    Some(Diagnosis::outage(OutageCause::ServiceMissesMaster, message).cured_by(cure))
}

/// Diagnoses a `NetworkPolicy` that admits no client. The network plugin may not enforce it, so it counts as an outage
/// only if the master has no clients.
pub(super) fn check_policies(set: &ServerSet) -> Option<Diagnosis> {
    for member in set.masters().into_iter().chain(set.members()) {
        let Some(policy) = &member.shape.closed_by else { continue };
        let message =
            format!("NetworkPolicy {} admits nobody to the port of {}", policy.name, member.shape.object.name);
        let has_service = member.shape.services.iter().any(|service| service.ports.contains(&member.target.port));
        // `connected_clients` includes the audit's own connection.
        if !member.is_master() || !has_service || member.number("connected_clients") > 1 {
            return Some(Diagnosis::unknown(message));
        }
        let cure = Cure::without_command("add a NetworkPolicy that admits its clients to that port");
        return Some(Diagnosis::outage(OutageCause::NobodyAdmitted, message).cured_by(cure));
    }
    let proxy = set.members().flat_map(|member| &member.shape.proxies).find(|proxy| proxy.closed_by.is_some())?;
    let policy = &proxy.closed_by.as_ref()?.name;
    Some(Diagnosis::unknown(format!("NetworkPolicy {policy} admits nobody to its proxy {}", proxy.object)))
}

/// Returns true if an application uses the Sentinels, or if clients have no other route to the master.
pub(super) fn needs_sentinels(set: &ServerSet) -> bool {
    let services: Vec<&FrontService> = set.members().flat_map(|member| &member.shape.services).collect();
    let has_other_route = set.members().any(|member| !member.shape.proxies.is_empty())
        || services.iter().any(|service| service.has_plain_client || is_for(service, &FOR_WRITES));
    !has_other_route || services.iter().any(|service| service.has_sentinel_client)
}

/// Returns true if a Service sends new clients to this server.
pub(super) fn gets_clients(server: &Member) -> bool {
    let is_ready = server.pod.as_ref().is_some_and(|pod| pod.is_ready);
    server.shape.services.iter().any(|service| leads_to(service, server) && (is_ready || !service.is_headless))
}

/// Lists the Services that expose the master's port and may receive writes. Those named or labelled for writes come
/// first.
fn list_writable<'a>(set: &ServerSet<'a>, master: &Member) -> Vec<&'a FrontService> {
    let mut services: Vec<&FrontService> = set.servers.iter().flat_map(|server| &server.shape.services).collect();
    services.retain(|service| service.ports.contains(&master.target.port) && !is_for(service, &FOR_READS));
    services.sort_by_key(|service| !is_for(service, &FOR_WRITES));
    services
}

/// Returns true if clients have a route that reaches the master and not its replicas, such as Sentinel or a dedicated
/// Service.
fn has_way_to_master(set: &ServerSet, master: &Member, master_services: &[&FrontService]) -> bool {
    let (shape, replicas) = (&master.shape, set.replicas());
    let may_bypass = shape.topology == Topology::Sentinel
        || !shape.proxies.is_empty()
        || master_services.iter().any(|service| service.is_headless && service.has_plain_client);
    let is_mixed = |service: &FrontService| replicas.iter().any(|replica| leads_to(service, replica));
    !set.sentinels.is_empty()
        || master_services.iter().any(|service| !service.is_headless && (may_bypass || !is_mixed(service)))
}

/// Returns true if a Service sends writes to this master, and to no other master.
pub(super) fn gets_writes(set: &ServerSet, master: &Member) -> bool {
    let mut services = list_writable(set, master);
    if services.iter().any(|service| is_for(service, &FOR_WRITES)) {
        services.retain(|service| is_for(service, &FOR_WRITES));
    }
    services.iter().any(|service| {
        let reached = set.select(|server| server.is_master() && leads_to(service, server));
        matches!(reached[..], [only] if std::ptr::eq(only, master))
    })
}

fn is_for(service: &FrontService, role_names: &[&str]) -> bool {
    let last = service.object.name.rsplit('-').next();
    service.selector.values().filter_map(Value::as_str).chain(last).any(|name| role_names.contains(&name))
}

fn leads_to(service: &FrontService, server: &Member) -> bool {
    let Some(pod) = &server.pod else { return false };
    let is_selected = service.selects(&pod.labels) && (pod.is_ready || !service.needs_ready_pods);
    is_selected && service.ports.contains(&server.target.port)
}

/// Finds the role label, such as `role: master`, that the Service selects and that moves between Pods at a failover.
/// Returns `None` if the master also lacks another label of the selector.
fn find_role<'a>(service: &'a FrontService, master: &Member) -> Option<(&'a str, &'a str)> {
    let (labels, mut role) = (&master.pod.as_ref()?.labels, None);
    for (key, value) in &service.selector {
        let role_name = value.as_str()?;
        if FOR_WRITES.contains(&role_name) && !master.shape.pod_labels.contains_key(key) {
            role = Some((key.as_str(), role_name));
        } else if labels.get(key) != Some(value) {
            return None;
        }
    }
    role
}

/// Returns advice to point an application at the master. It has no command, because the application's setting may
/// contain a password.
fn readdress(set: &ServerSet, writer: &Writer, master: &Member) -> Cure {
    let (application, host) = (&writer.application, name_host(set, master));
    Cure::without_command(match set.watches.first() {
        Some(watch) => format!(
            "make {application} ask the Sentinels for the master {}; until the next failover, it can write to {host} instead",
            watch.name()
        ),
        None => format!("make {application} write to {host}"),
    })
}

/// Returns a host name that reaches only the master, or else a description of the Service to create.
fn name_host(set: &ServerSet, master: &Member) -> String {
    let namespace = &master.shape.object.namespace;
    for service in list_writable(set, master) {
        if leads_to(service, master)
            && set.select(|server| leads_to(service, server)).len() == 1
            && is_for(service, &FOR_WRITES)
        {
            return format!("{}.{namespace}.svc", service.object.name);
        }
    }
    let mut headless = master.shape.services.iter().filter(|service| service.is_headless);
    let governing = headless.find(|service| Some(&service.object.name) == master.shape.governing_service.as_ref());
    match (&master.pod, governing) {
        (Some(pod), Some(service)) => format!("{}.{}.{namespace}.svc", pod.object.name, service.object.name),
        (Some(pod), None) => format!("a Service that selects only Pod {}", pod.object.name),
        (None, _) => master.name.clone(),
    }
}

fn redirect(service: &FrontService, master: &Member, pod: &MemberPod, others: &[&Member]) -> Cure {
    // Removing a label that comes from the Pod template could detach the Pod from its controller.
    let is_movable = |(key, _): &(&str, &str)| !others.iter().any(|other| other.shape.pod_labels.contains_key(*key));
    if let Some((key, value)) = find_role(service, master).filter(is_movable) {
        let mut actions = vec![Action::kubectl("label", &pod.object, &[&format!("{key}={value}"), "--overwrite"])];
        for other in others.iter().filter_map(|other| other.pod.as_ref()) {
            actions.push(Action::kubectl("label", &other.object, &[&format!("{key}-")]));
        }
        return Cure::new(
            "move the label to the master, and check the program that should have; clients must reconnect",
            actions,
        );
    }
    // An operator would restore its own selector, so its Services are not patched.
    if master.shape.has_operator() || service.is_headless || !pod.labels.contains_key(POD_NAME) {
        return Cure::without_command("send writes to a Service that selects only the master");
    }
    let select = |selector: Value| {
        let patch = json!([{"op": "replace", "path": "/spec/selector", "value": selector}]);
        vec![Action::kubectl("patch", &service.object, &["--type", "json", "-p", &patch.to_string()])]
    };
    let advice = "make the Service select only the master; clients must reconnect, and it follows no later failover";
    Cure { undo: select(json!(service.selector)), ..Cure::new(advice, select(json!({POD_NAME: pod.object.name}))) }
}
