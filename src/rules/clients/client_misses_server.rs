//! A client whose host, port or password does not match its Redis server.

use serde_json::Value;

use crate::kubernetes::{ClientRole, ConfigMapOrSecretKeys, Kind, Place, Search, Seen, array_at, json, text_at};
use crate::rules::advice::lines;
use crate::rules::define::door::Door;
use crate::rules::define::harm::Harm;
use crate::rules::define::info::{Doors, FixSafety};
use crate::rules::define::profile::{Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::Finding;
use crate::rules::finding::fix::{Fix, Severity};
use crate::rules::scene::{
    ClientConnection, ConfiguredAddress, Scene, StartupRole, Tristate, is_headless, list_service_name_variants,
    strip_product_and_role_suffixes,
};

rule! {
    /// A client has a wrong Service name, port or Secret key, or no password
    ///
    /// ## What it checks
    /// The rule reports a client in these cases:
    ///
    /// - It uses a port that the Service of this Redis does not have. The port is read from the address, or from the setting
    ///   beside the host: `REDIS_PORT` for `REDIS_HOST`, `--redis-port` for `--redis-host`.
    /// - It reads the password from a key that the [Secret among the files](../reference/input.md#secrets) does not have.
    /// - It is among the files, and has no password although the server requires one. Any setting or Secret that may hold a password
    ///   passes. This is medium, since the password may be in the client's image.
    /// - It names a missing Service whose name differs from this server's only by words such as `master`, `primary`, `redis` and
    ///   `valkey`. This is medium. In files, the client must also share a Secret or a release with the server, unless the names
    ///   differ only in the role and neither workload uses a Secret.
    ///
    /// Any other host is not reported, since it may be defined elsewhere. An audit of a cluster reads only addresses that have a port.
    ///
    /// ## Why it matters
    /// The server looks healthy while the application can't connect or log in. This often follows the move to another chart,
    /// which has other names for its Services and keys.
    ///
    /// ## Fails
    /// ```yaml
    /// ports: [{containerPort: 6379}]
    /// ---
    /// apiVersion: v1
    /// kind: Service
    /// metadata: {name: cache, namespace: shop}
    /// spec: {selector: {app: cache}, ports: [{port: 6379}]}
    /// ---
    /// apiVersion: apps/v1
    /// kind: Deployment
    /// metadata: {name: web, namespace: shop}
    /// spec:
    ///   selector: {matchLabels: {app: web}}
    ///   template:
    ///     metadata: {labels: {app: web}}
    ///     spec:
    ///       containers:
    ///         - name: web
    ///           image: shop/web:1
    ///           env: [{name: REDIS_URL, value: "redis://cache:6380"}]
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// ports: [{containerPort: 6379}]
    /// ---
    /// apiVersion: v1
    /// kind: Service
    /// metadata: {name: cache, namespace: shop}
    /// spec: {selector: {app: cache}, ports: [{port: 6379}]}
    /// ---
    /// apiVersion: apps/v1
    /// kind: Deployment
    /// metadata: {name: web, namespace: shop}
    /// spec:
    ///   selector: {matchLabels: {app: web}}
    ///   template:
    ///     metadata: {labels: {app: web}}
    ///     spec:
    ///       containers:
    ///         - name: web
    ///           image: shop/web:1
    ///           env: [{name: REDIS_URL, value: "redis://cache:6379"}]
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// Manual fix: decide whether the client or the server is wrong.
    ///
    /// ## Sources
    /// The manifests alone: no client is run.
    pub(crate) struct ClientMissesServer = RuleInfo {
        id: "client-misses-server",
        group: "clients",
        severity: Severity::High,
        fix: FixSafety::Display,
        profiles: Profiles::all(WARN),
        doors: Doors::FILES_AND_CLUSTER,
        needs: &["Service"],
        harm: Some(Harm::Unreachable),
    }
}

impl SceneRule for ClientMissesServer {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        // An operator may create more Services and ports than Plimsoll's model of that operator has.
        let knows_services = scene.custom_resource_kind().is_none();
        for connection in scene.list_client_connections(ClientRole::Application) {
            let addresses = scene.list_configured_addresses(&connection);
            // Report a wrong port only if all addresses have one: the client may use only the address that works.
            let faults: Option<Vec<_>> = addresses
                .iter()
                .map(|address| check_client_port_is_offered_by_service(scene, &connection, address))
                .collect();
            if knows_services {
                findings.extend(faults.into_iter().flatten().next());
            }
            findings.extend(
                addresses.iter().find_map(|address| check_password_secret_key_exists(scene, &connection, address)),
            );
        }
        report_clients_without_password(scene, findings);
        if knows_services
            && scene.workload().servers().next().is_some()
            && !matches!(scene.find_startup_role(), Some(StartupRole::Replica(_)))
        {
            report_clients_using_old_service_name(scene, findings);
        }
    }
}

fn build_client_finding(
    scene: &Scene,
    connection: &ClientConnection,
    topic: &str,
    at: Place,
    problem: &str,
) -> Finding {
    let client = &connection.from.name;
    ClientMissesServer::finding(scene.workload(), &format!("{client}/{topic}"), at, format!("{client} {problem}"))
}

fn check_client_port_is_offered_by_service(
    scene: &Scene,
    connection: &ClientConnection,
    address: &ConfiguredAddress,
) -> Option<Finding> {
    let port = address.port?;
    let mut right_port = None;
    // The files may define the same Service several times, once for each environment.
    for service in scene
        .search_own_namespace(&Kind::SERVICE, &Search::stating([&*address.service]))
        .listed()?
        .into_iter()
        .filter(|service| text_at(service, "/metadata/name") == address.service)
    {
        // A client of a headless Service connects to the Pods directly, so it can reach any of their ports.
        let has_unknown_ports = scene
            .workload()
            .containers
            .iter()
            .any(|container| scene.ports_and_auth(container).open_ports().next().is_none());
        if is_headless(service) && (has_unknown_ports || scene.redis_ports().contains(&port)) {
            return None;
        }
        for entry in array_at(service, "/spec/ports") {
            let target = scene.resolve_target_port(entry);
            let offered = if is_headless(service) { u64::from(target?) } else { entry["port"].as_u64()? };
            if offered == u64::from(port) {
                return None;
            }
            if target.is_some_and(|target| scene.redis_ports().contains(&target)) {
                right_port.get_or_insert(offered);
            }
        }
    }
    let fault = format!("can't connect: it asks Service {} for port {port}, which leads nowhere", address.service);
    let fix = Fix::display(&format!("give the client port {}", right_port?));
    Some(build_client_finding(scene, connection, "port", address.at.clone(), &fault).with_fix(fix))
}

fn check_password_secret_key_exists(
    scene: &Scene,
    connection: &ClientConnection,
    address: &ConfiguredAddress,
) -> Option<Finding> {
    let (at, container) = address.container.as_ref()?;
    let client = &connection.from.name;
    let mut missing = None;
    for (index, entry) in array_at(container, "/env").iter().enumerate() {
        let variable = text_at(entry, "/name").to_ascii_lowercase();
        let source = &entry["valueFrom"]["secretKeyRef"];
        let secret = text_at(source, "/name");
        let key = text_at(source, "/key");
        let names_server =
            ["redis", "valkey", &address.service].iter().any(|word| variable.contains(word) || key.contains(word));
        let is_password = ["pass", "auth"].iter().any(|word| variable.contains(word)) && !variable.contains("sentinel");
        if !is_password || !(names_server || secret == scene.workload().object.name) {
            continue;
        }
        // One password variable whose Secret key exists may be enough for the client, so report nothing then.
        if !ConfigMapOrSecretKeys::look_up_if_all_keys_are_known(
            scene.inventory(),
            "Secret",
            &client.namespace,
            secret,
        )?
        .is_key_certainly_missing(key)
        {
            return None;
        }
        let outcome = if source["optional"] != true {
            "can't start"
        } else if scene.workload().servers().any(|server| scene.ports_and_auth(server).password == Tristate::Yes) {
            "starts without a password and gets NOAUTH"
        } else {
            continue;
        };
        let place = Place::new(client.clone(), at.key("env").key(index));
        let severity = if source["optional"] == true { Severity::Medium } else { Severity::High };
        let finding = build_client_finding(
            scene,
            connection,
            "key",
            place,
            &format!("{outcome}: Secret {secret} has no key {key}"),
        );
        missing = Some(
            finding.with_severity(severity).with_fix(Fix::display("give the client the key that the server reads")),
        );
    }
    missing
}

fn report_clients_without_password(scene: &Scene, findings: &mut Vec<Finding>) {
    if scene.context().door != Door::Files {
        return;
    }
    let mut servers = scene.workload().servers().peekable();
    let Some(&server) = servers.peek() else { return };
    // A proxy in the Pod may log in for its clients.
    if !servers.all(|server| scene.ports_and_auth(server).password == Tristate::Yes) || scene.may_have_proxy_sidecar() {
        return;
    }
    let mut reported = Vec::new();
    for connection in scene.list_connections_from_all_sources(&[ClientRole::Application, ClientRole::Exporter]) {
        let client = &connection.from;
        if !client.client.lacks_password || client.client.proxy.is_some() || reported.contains(&client.name) {
            continue;
        }
        let at = match scene.inventory().object(&client.name).found() {
            Some(_) => {
                let address = scene.list_configured_addresses(&connection).into_iter().next();
                address.map(|address| address.at).or_else(|| find_place_of_sentinel_address(&connection))
            }
            // The client is defined in other files than the server, so only a summary of the client is available.
            None => client_host_looks_like_redis_address(scene, &connection)
                .then(|| scene.workload().place(server.at.clone())),
        };
        let Some(at) = at else { continue };
        let finding = build_client_finding(
            scene,
            &connection,
            "password",
            at,
            "has no password, so the server answers it with NOAUTH",
        );
        let fix = Fix::display("give the client the server's password from its Secret");
        let lines = vec![lines::build_client_password_snippet(
            &client.name,
            &lines::password_value_from_or_placeholder(scene, server),
        )];
        findings.push(finding.with_severity(Severity::Medium).with_fix(fix).with_example_lines(lines));
        reported.push(connection.from.name);
    }
}

/// Returns true if the client uses a Redis port, or, without a port, a host with a hyphen. A bare word such as `redis`
/// may not be a host name.
fn client_host_looks_like_redis_address(scene: &Scene, connection: &ClientConnection) -> bool {
    connection.mentions.iter().any(|mention| match mention.host.port {
        Some(port) => scene.redis_ports().contains(&port),
        None => mention.host.service.contains('-'),
    })
}

fn find_place_of_sentinel_address(connection: &ClientConnection) -> Option<Place> {
    let mention = connection.mentions.iter().find(|mention| mention.host.port == Some(26379))?;
    Some(connection.from.place_of_host_mention(mention))
}

fn report_clients_using_old_service_name(scene: &Scene, findings: &mut Vec<Finding>) {
    let ports = scene.redis_ports();
    let services = scene
        .selecting_services()
        .iter()
        .filter(|service| ports.iter().any(|port| scene.service_forwards_to_port(service, *port)));
    let Some(service) = services.min_by_key(|service| is_headless(service)) else { return };
    let name = text_at(service, "/metadata/name");
    let mut reported = Vec::new();
    for old_name in list_service_name_variants(name) {
        for connection in scene.list_connections_to_service(&old_name) {
            if scene.inventory().service(&scene.workload().object.namespace, &old_name) != Seen::Absent
                || scene.operator_or_flux_may_create_service(&old_name)
            {
                break;
            }
            let Some(address) =
                scene.list_configured_addresses(&connection).into_iter().find(|address| address.looks_like_redis)
            else {
                continue;
            };
            if reported.contains(&connection.from.name)
                || !is_client_meant_for_this_server(scene, &connection, &address, name)
            {
                continue;
            }
            let fault =
                format!("connects to {old_name}, but no Service here has that name: this Redis is behind {name}");
            let fix = Fix::display(&format!("give the client the host {name}"));
            findings.push(
                build_client_finding(scene, &connection, "host", address.at, &fault)
                    .with_severity(Severity::Medium)
                    .with_fix(fix),
            );
            reported.push(connection.from.name);
        }
    }
}

/// Returns true if there is evidence, beyond a similar host name, that the client is meant to use this server.
fn is_client_meant_for_this_server(
    scene: &Scene,
    connection: &ClientConnection,
    address: &ConfiguredAddress,
    service_name: &str,
) -> bool {
    let Some(client) = scene.inventory().object(&connection.from.name).found() else { return false };
    let uses_both = connection.from.client.mentions.iter().any(|mention| mention.host.service == service_name);
    if uses_both || json::holds(&client["spec"]["template"]["spec"]["hostAliases"], &address.service) {
        return false;
    }
    if scene.has_complete_inventory() {
        return true;
    }
    let Some((_, container)) = &address.container else { return false };
    let mut own_secrets: Vec<&str> = scene.all_containers().flat_map(list_secret_names_in_env).collect();
    own_secrets.extend(
        array_at(scene.pod_spec(), "/volumes").iter().filter_map(|volume| volume["secret"]["secretName"].as_str()),
    );
    let secrets = list_secret_names_in_env(container);
    if secrets.iter().any(|secret| own_secrets.contains(secret)) {
        return true;
    }
    let release = "/metadata/labels/app.kubernetes.io~1instance";
    if !text_at(client, release).is_empty() && text_at(client, release) == text_at(scene.object(), release) {
        return true;
    }
    let differs_in_role =
        ["redis", "valkey"].iter().all(|word| service_name.contains(word) == address.service.contains(word));
    differs_in_role
        && !strip_product_and_role_suffixes(service_name).is_empty()
        && secrets.is_empty()
        && own_secrets.is_empty()
}

fn list_secret_names_in_env(container: &Value) -> Vec<&str> {
    let keys = array_at(container, "/env").iter().map(|entry| &entry["valueFrom"]["secretKeyRef"]);
    let whole = array_at(container, "/envFrom").iter().map(|source| &source["secretRef"]);
    keys.chain(whole).filter_map(|source| source["name"].as_str()).collect()
}
