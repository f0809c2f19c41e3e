//! A change after which clients no longer reach their server.

use serde_json::Value;

use crate::kubernetes::{ObjectRef, Place, Pointer, array_at, text_at};
use crate::rules::define::harm::Harm;
use crate::rules::define::info::{Doors, FixSafety};
use crate::rules::define::profile::{Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::Finding;
use crate::rules::finding::fix::{Fix, Severity};
use crate::rules::scene::before::ChangeHarm;
use crate::rules::scene::{AddressLoss, LostAddress, Port, Scene, StartVariant, Tristate};

rule! {
    /// A change cuts clients off from their server
    ///
    /// ## What it checks
    /// `check --before` reports these changes to how clients reach the server:
    ///
    /// - A Service or its port is gone, or the Service no longer leads to a Pod. This is high if a client among the files still uses
    ///   it, and passes if all its clients have moved. If no client is among the files, it is medium, or low if another Service stays.
    /// - The NetworkPolicies no longer admit anybody, or no longer admit a client among the files.
    /// - The server begins to demand a new password or TLS, and a client among the files does not change. This is medium, because the
    ///   client's settings may be in a Secret.
    /// - The password changes in a Secret from which the server and a client among the files take a variable, and the server does not
    ///   restart. This is medium. An encrypted Secret only gets a note, because its plain value may be the same.
    ///
    /// ## Why it matters
    /// The server is ready and the rollout succeeds. The errors appear in the applications, some only when they next connect.
    ///
    /// ## Fails
    /// ```yaml
    /// # before
    /// set: {template: {metadata: {labels: {tier: data}}}}
    /// ---
    /// # after
    /// set: {template: {metadata: {labels: {tier: backend}}}}
    /// ---
    /// apiVersion: v1
    /// kind: Service
    /// metadata: {name: cache, namespace: shop}
    /// spec:
    ///   selector: {app: cache, tier: data}
    ///   ports: [{port: 6379}]
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// # before
    /// set: {template: {metadata: {labels: {tier: data}}}}
    /// ---
    /// # after
    /// set: {template: {metadata: {labels: {tier: data, team: shop}}}}
    /// ---
    /// apiVersion: v1
    /// kind: Service
    /// metadata: {name: cache, namespace: shop}
    /// spec:
    ///   selector: {app: cache, tier: data}
    ///   ports: [{port: 6379}]
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// Manual fix: keep the old Service, port or password working until all clients have moved.
    ///
    /// ## Sources
    /// Kubernetes, "Service" and "Network Policies".
    pub(crate) struct ClientsCutOff = RuleInfo {
        id: "clients-cut-off",
        group: "changes",
        severity: Severity::High,
        fix: FixSafety::Display,
        profiles: Profiles::all(WARN),
        doors: Doors::CHANGED_FILES,
        needs: &["Service", "NetworkPolicy"],
        harm: Some(Harm::Unreachable),
        change_harm: Some(ChangeHarm::Other),
    }
}

/// The maximum number of clients that a message lists by name.
const MAX_CLIENTS_IN_MESSAGE: usize = 3;

impl SceneRule for ClientsCutOff {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let Some(old_scene) = scene.scene_before_change() else { return };
        for lost in scene.list_addresses_lost_by_change(&old_scene) {
            findings.extend(report_lost_service_address(scene, &lost));
        }
        if !scene.is_workload_removed() {
            findings.extend(check_network_policies_admit_clients(scene, &old_scene));
            findings.extend(
                check_new_password_or_tls_requirement(scene, &old_scene)
                    .or_else(|| check_server_gets_changed_password(scene, &old_scene)),
            );
        }
    }
}

fn report_lost_service_address(scene: &Scene, lost_address: &LostAddress) -> Option<Finding> {
    let name = &lost_address.service.name;
    let fault = match lost_address.loss {
        AddressLoss::Service => format!("Service {name} is removed"),
        AddressLoss::Port(port) => format!("Service {name} no longer has port {port}"),
        AddressLoss::Pods => format!("Service {name} no longer leads to a Pod"),
    };
    let (severity, message) = if !lost_address.remaining_clients.is_empty() {
        (
            Severity::High,
            format!("{fault}, but is still used by {}", format_client_list(&lost_address.remaining_clients)),
        )
    } else if lost_address.had_clients || lost_address.is_for_peers || scene.is_removed_or_scaled_to_zero() {
        return None;
    } else {
        let severity = if lost_address.has_alternative { Severity::Low } else { Severity::Medium };
        (severity, format!("{fault}, and the files don't show that its clients have moved"))
    };
    let advice = match lost_address.loss {
        _ if scene.is_removed_or_scaled_to_zero() => "move the clients to another server first".to_owned(),
        AddressLoss::Service => match scene.list_client_facing_services().first().map(|service| ObjectRef::of(service))
        {
            Some(successor) => {
                format!("point the clients at {successor}, and keep the old Service until all have moved")
            }
            None => "keep the Service".to_owned(),
        },
        AddressLoss::Port(_) => "keep the old port beside the new one until all clients have moved".to_owned(),
        AddressLoss::Pods => "keep the labels that the Service selects, or change its selector with them".to_owned(),
    };
    let place = match scene.find_own_version_of_object(&lost_address.service) {
        Some(service) if !scene.is_removed_or_scaled_to_zero() => {
            Place::new(ObjectRef::of(service), Pointer::new("/spec"))
        }
        _ if scene.is_removed_or_scaled_to_zero() && !scene.is_workload_removed() => {
            scene.workload().place(Pointer::new("/spec/replicas"))
        }
        _ => scene.workload().place(Pointer::new("/metadata/name")),
    };
    let violation = ClientsCutOff::finding(scene.workload(), &format!("Service/{name}"), place, message);
    Some(violation.with_severity(severity).with_fix(Fix::display(&advice)))
}

fn check_network_policies_admit_clients<'a>(scene: &Scene<'a>, old_scene: &Scene<'a>) -> Option<Finding> {
    let policy = ObjectRef::of(scene.list_ingress_network_policies()?.first()?);
    if old_scene.selecting_services().is_empty() || !old_scene.network_policies_may_admit_client(None) {
        return None;
    }
    let mut refused = Vec::new();
    for client in scene.list_clients_retained_by_change(old_scene) {
        if old_scene.network_policies_may_admit_client(Some(client.old))
            && !scene.network_policies_may_admit_client(Some(client.new))
        {
            refused.push(ObjectRef::of(client.new));
        }
    }
    let message = if !scene.network_policies_may_admit_client(None) {
        format!("NetworkPolicy {} admits nobody to the server's port", policy.name)
    } else if !refused.is_empty() {
        format!("NetworkPolicy {} does not admit {}", policy.name, format_client_list(&refused))
    } else {
        return None;
    };
    let place = Place::new(policy, Pointer::new("/spec/ingress"));
    let fix = Fix::display("add an ingress rule for the clients in the same change");
    Some(ClientsCutOff::finding(scene.workload(), "NetworkPolicy", place, message).with_fix(fix))
}

fn check_new_password_or_tls_requirement<'a>(scene: &Scene<'a>, old_scene: &Scene<'a>) -> Option<Finding> {
    let server = scene.workload().servers().next()?;
    let predecessor = scene.find_server_before_update(server)?;
    let old_auth = old_scene.ports_and_auth(predecessor);
    let passwords = [predecessor, server]
        .map(|container| StartVariant::list_for_container(container).next()?.directive_lines("requirepass")?.last());
    let new_auth = scene.ports_and_auth(server);
    let requirement = if old_auth.password == Tristate::No && new_auth.password == Tristate::Yes {
        "a password"
    } else if matches!(passwords, [Some(old), Some(new)] if old.has_different_literal_password_than(new)) {
        "another password"
    } else if old_auth.tls == Tristate::No && new_auth.tls == Tristate::Yes && new_auth.port == Port::Closed {
        "TLS"
    } else {
        return None;
    };
    let clients = scene.list_clients_retained_by_change(old_scene);
    let unchanged: Vec<ObjectRef> =
        clients.iter().filter(|client| !client.is_changed).map(|client| ObjectRef::of(client.new)).collect();
    if unchanged.is_empty() {
        return None;
    }
    let message = format!(
        "the server begins to demand {requirement}, but nothing changes for {}",
        format_client_list(&unchanged)
    );
    let fix = Fix::display("change the clients' settings in the same change");
    let violation =
        ClientsCutOff::finding(scene.workload(), &server.name, scene.workload().place(server.at.clone()), message);
    Some(violation.with_severity(Severity::Medium).with_fix(fix))
}

/// Reports the clients that take a new password from a Secret at their next start, while the server keeps the old one.
fn check_server_gets_changed_password<'a>(scene: &Scene<'a>, old_scene: &Scene<'a>) -> Option<Finding> {
    let server = scene.workload().servers().next()?;
    for (secret, key) in scene.list_passwords_awaiting_restart() {
        if scene.ports_and_auth(server).password != Tristate::Yes
            || !has_variable_from_secret(scene.container_json(server), secret, key)
        {
            continue;
        }
        let mut locked_out = Vec::new();
        for client in scene.list_clients_retained_by_change(old_scene) {
            let containers = array_at(client.new, "/spec/template/spec/containers");
            if containers.iter().any(|container| has_variable_from_secret(container, secret, key)) {
                locked_out.push(ObjectRef::of(client.new));
            }
        }
        if locked_out.is_empty() {
            continue;
        }
        let message = format!(
            "the password in Secret {secret} changes, but the server keeps the old one, and refuses new Pods of {}",
            format_client_list(&locked_out)
        );
        let fix =
            Fix::display("restart the server and its clients in the same change, by annotating their Pod templates");
        let place = scene.workload().place(server.at.clone());
        let violation = ClientsCutOff::finding(scene.workload(), &server.name, place, message);
        return Some(violation.with_severity(Severity::Medium).with_fix(fix));
    }
    None
}

fn has_variable_from_secret(container: &Value, secret: &str, key: &str) -> bool {
    let is_from_key = |variable: &Value| {
        let reference = &variable["valueFrom"]["secretKeyRef"];
        text_at(reference, "/name") == secret && text_at(reference, "/key") == key
    };
    array_at(container, "/env").iter().any(is_from_key)
        || array_at(container, "/envFrom").iter().any(|source| text_at(source, "/secretRef/name") == secret)
}

fn format_client_list(clients: &[ObjectRef]) -> String {
    let names: Vec<String> = clients.iter().take(MAX_CLIENTS_IN_MESSAGE).map(ToString::to_string).collect();
    match clients.len() - names.len() {
        0 => names.join(", "),
        more => format!("{} and {more} more", names.join(", ")),
    }
}
