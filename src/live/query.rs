//! The data that is needed to query the servers of one workload, and the servers' answers.

use std::sync::Arc;

use serde_json::Value;

use super::access::RedisLogin;
use super::secret_reader::MAX_PASSWORDS;
use super::secrets::ContainerLogin;
use crate::diagnosis::{ContainerCli, DeclaredSetup, ServerEndpoint};
use crate::kubernetes::{
    Inventory, ObjectRef, array_at, find_argo_rollout_of_deployment_scaled_to_zero, strings_at, text_at,
};
use crate::redis::{
    has_one_plain_value, has_placeholder, is_password_placeholder, list_logins_of_lines, parse_login_lines_of_file,
    parse_login_options,
};
use crate::rules::{Context, Derivation, Door, Lifecycle, Port, Scene, StartVariant, Tristate};
use crate::workload::{Config, Container, Fact, LiveServer, Needs, Role, Workload};

/// The data that is needed to query a workload's servers. The continuous audit keeps this small struct between its
/// queries.
#[derive(Debug, Clone)]
pub(crate) struct WorkloadQuery {
    pub(crate) object: ObjectRef,
    pub(crate) declared_setup: Arc<DeclaredSetup>,
    /// The UID of the object to which the workload's Events are attached; empty outside the continuous audit.
    pub(crate) uid: String,
    /// True for a plain workload and for the first component of an operator's resource.
    pub(super) is_first_component: bool,
    /// The Argo Rollout that references this Deployment's Pod template; `None` if there is none.
    pub(super) rollout: Option<ObjectRef>,
    /// False if the workload is scaled to zero.
    pub(super) expects_pods: bool,
    /// The workload's server and Sentinel containers.
    pub(super) containers: Vec<ContainerQuery>,
    /// The addresses that the user gave for the workload with `--live-address`.
    pub(super) addresses: Vec<String>,
}

/// The ports, directives and other settings that are needed to query the server in one container.
#[derive(Debug, Clone, Default)]
#[expect(clippy::struct_excessive_bools, reason = "independent facts")]
pub(super) struct ContainerQuery {
    pub(super) name: String,
    pub(super) is_sentinel: bool,
    /// The port for a connection without TLS.
    pub(super) port: u16,
    pub(super) tls_port: u16,
    /// The directives whose values on the running server are compared with the declared configuration.
    pub(super) directives: Vec<String>,
    pub(super) limit: Option<u64>,
    pub(super) certificate_file: Option<String>,
    pub(super) key_file: Option<String>,
    pub(super) authority_file: Option<String>,
    pub(super) client_certificate_file: Option<String>,
    pub(super) client_key_file: Option<String>,
    pub(super) may_demand_certificate: bool,
    pub(super) has_tls: bool,
    pub(super) is_tls_unknown: bool,
    /// True if the server listens on no TCP port.
    pub(super) is_portless: bool,
    directory: Option<String>,
    /// True if the server's configuration defines ACL users.
    pub(super) has_users: bool,
    /// The logins that the workload or its ConfigMaps spell out.
    pub(super) written_logins: Vec<RedisLogin>,
    /// The name of the image's command-line client, such as `redis-cli`.
    client: String,
}

/// The answers of a workload's servers.
#[derive(Debug, Clone, Default)]
pub(crate) struct WorkloadAnswers {
    pub(super) servers: Vec<LiveServer>,
    /// A description of the missing input of each failed query, such as a password.
    pub(super) missing_inputs: Vec<String>,
}

impl WorkloadQuery {
    pub(crate) fn without_servers(self) -> Self {
        Self { containers: Vec::new(), expects_pods: false, ..self }
    }

    /// Prepares the query of a workload that was read from `object`.
    pub(crate) fn new(workload: &Workload, object: &Value, inventory: &dyn Inventory) -> Self {
        let context = Context::new(Door::Cluster, Lifecycle::MayHoldData, Derivation::default());
        let scene = Scene::new(&context, workload, object, inventory);
        Self::with_setup(&scene, inventory, DeclaredSetup::from_scene(&scene, inventory))
    }

    /// Prepares a query whose answers are not diagnosed. That spares the scan of Services and the search for proxies.
    pub(crate) fn without_diagnosis(workload: &Workload, object: &Value, inventory: &dyn Inventory) -> Self {
        let context = Context::new(Door::Cluster, Lifecycle::MayHoldData, Derivation::default());
        let scene = Scene::new(&context, workload, object, inventory);
        Self::with_setup(&scene, inventory, DeclaredSetup::with_selecting_services(&scene))
    }

    fn with_setup(scene: &Scene, inventory: &dyn Inventory, setup: DeclaredSetup) -> Self {
        let (workload, object) = (scene.workload(), scene.object());
        Self {
            object: workload.object.clone(),
            declared_setup: Arc::new(setup),
            uid: String::new(),
            is_first_component: true,
            rollout: find_argo_rollout_of_deployment_scaled_to_zero(object, inventory).map(ObjectRef::of),
            expects_pods: workload.replicas.value() != Some(&0),
            containers: workload.redis_containers().map(|container| ContainerQuery::new(scene, container)).collect(),
            addresses: Vec::new(),
        }
    }

    /// Prepares the query of a server that belongs to no workload.
    pub(crate) fn for_standalone_address(address: &str) -> Self {
        let workload = Workload::of_address(address);
        Self {
            declared_setup: Arc::new(DeclaredSetup::from_workload_without_related_objects(&workload)),
            uid: String::new(),
            object: workload.object,
            is_first_component: true,
            rollout: None,
            expects_pods: false,
            containers: Vec::new(),
            addresses: vec![address.to_owned()],
        }
    }

    /// Records that the queried workload is a component of the operator's custom resource `resource`.
    pub(crate) fn with_owning_operator_resource(mut self, resource: &ObjectRef, is_first_of_resource: bool) -> Self {
        Arc::make_mut(&mut self.declared_setup).resource = resource.clone();
        Self { is_first_component: is_first_of_resource, ..self }
    }

    /// Returns the details for running `redis-cli` against the server in `pod`; `None` if the workload has only
    /// Sentinels.
    pub(crate) fn build_redis_cli_endpoint_for_server_in_pod(
        &self,
        pod: &ObjectRef,
        pod_template: &Value,
    ) -> Option<ServerEndpoint> {
        let server = self.containers.iter().find(|container| !container.is_sentinel)?;
        Some(server.build_redis_cli_endpoint(
            pod,
            server.port,
            ContainerLogin::from_container_env(pod_template, &server.name, server.is_sentinel),
        ))
    }

    /// Removes the Sentinels from the query, and asks the servers only for these directives.
    pub(crate) fn without_sentinels_and_reading_only_directives(mut self, directives: &[&str]) -> Self {
        self.containers.retain(|container| !container.is_sentinel);
        for container in &mut self.containers {
            container.directives = directives.iter().copied().map(str::to_owned).collect();
        }
        self
    }
}

impl ContainerQuery {
    fn new(scene: &Scene, container: &Container) -> Self {
        let is_sentinel = container.role == Role::Sentinel;
        // The scene also reads the environment variables from which Bitnami's images take their ports.
        let auth = scene.ports_and_auth(container);
        let plain = auth.port.number().or_else(|| configured_port(container, "port"));
        let tls = auth.tls_port.number().or_else(|| configured_port(container, "tls-port"));
        let fallback = container_port_with_redis_name_or_default(
            scene.container_json(container),
            if is_sentinel { 26379 } else { 6379 },
        );
        let settings = container.config.as_ref().map(Config::settings).unwrap_or_default();
        Self {
            name: container.name.clone(),
            is_sentinel,
            port: plain.or(tls).unwrap_or(fallback),
            tls_port: tls.or(plain).unwrap_or(fallback),
            directives: settings.into_keys().filter(|name| has_one_plain_value(name)).collect(),
            limit: container.memory.limit_bytes(),
            certificate_file: configured_absolute_path(container, "tls-cert-file"),
            key_file: configured_absolute_path(container, "tls-key-file"),
            authority_file: configured_absolute_path(container, "tls-ca-cert-file"),
            client_certificate_file: configured_absolute_path(container, "tls-client-cert-file"),
            client_key_file: configured_absolute_path(container, "tls-client-key-file"),
            may_demand_certificate: auth.client_certificates != Tristate::No,
            has_tls: tls.is_some(),
            is_tls_unknown: tls.is_none() && auth.tls != Tristate::No,
            is_portless: auth.port == Port::Closed && auth.tls_port == Port::Closed,
            directory: container.storage.as_ref().and_then(|storage| storage.directory.value()).cloned(),
            has_users: ["aclfile", "user"].iter().any(|name| configured_directive_value(container, name).is_some()),
            written_logins: list_written_logins(scene, container),
            client: ContainerCli::tool_binary_name(&container.image, "cli"),
        }
    }

    pub(super) fn build_redis_cli_endpoint(&self, pod: &ObjectRef, port: u16, login: ContainerLogin) -> ServerEndpoint {
        let mut options = Vec::new();
        if self.has_tls && port == self.tls_port {
            // `--insecure` is acceptable: the connection stays inside the Pod, and a bad certificate may be the fault.
            options.extend(["--tls", "--insecure"]);
            if let (Some(certificate), Some(key)) = (&self.certificate_file, &self.key_file) {
                options.extend(["--cert", certificate, "--key", key]);
            }
        }
        if let Some(user) = &login.user {
            options.extend(["--user", user]);
        }
        let console = ContainerCli {
            pod: pod.clone(),
            container: self.name.clone(),
            program: self.client.clone(),
            options: options.into_iter().map(str::to_owned).collect(),
            password: login.password,
            directory: self.directory.clone(),
        };
        ServerEndpoint {
            port,
            needs_password: console.password.is_some(),
            console: Some(console),
            ..ServerEndpoint::default()
        }
    }
}

/// Lists the logins of the model, and then those of its raw texts: the model lacks an ACL file, and whatever an
/// unknown script copies or passes on.
fn list_written_logins(scene: &Scene, server: &Container) -> Vec<RedisLogin> {
    let own = scene.container_json(server);
    let mut lines = Vec::new();
    for container in array_at(scene.pod_spec(), "/initContainers").iter().chain([own]) {
        for file in scene.list_mounted_files(container) {
            lines.extend(parse_login_lines_of_file(&file.path, file.contents().unwrap_or_default()));
        }
    }
    lines.extend(parse_login_options(&[strings_at(own, "/command"), strings_at(own, "/args")].concat()));
    for variant in StartVariant::list_for_container(server) {
        lines.extend_from_slice(variant.known_config_lines());
    }
    let mut logins = Vec::new();
    for written in list_logins_of_lines(&lines) {
        let is_literal = !written.password.starts_with(b"$") && !is_password_placeholder(&written.password);
        let login = RedisLogin::from(written);
        if is_literal && logins.len() < MAX_PASSWORDS && !logins.contains(&login) {
            logins.push(login);
        }
    }
    logins
}

fn configured_directive_value(container: &Container, directive: &str) -> Option<String> {
    match container.config.as_ref()?.directive(directive) {
        Fact::Set(setting) => Some(setting.value),
        _ => None,
    }
}

fn configured_port(container: &Container, directive: &str) -> Option<u16> {
    configured_directive_value(container, directive)?.parse().ok().filter(|port| *port > 0)
}

fn configured_absolute_path(container: &Container, directive: &str) -> Option<String> {
    configured_directive_value(container, directive)
        .filter(|path| path.starts_with('/') && !has_placeholder(path.as_bytes()))
}

/// Returns the `containerPort` with a Redis-like name, or else `default_port`. This is the fallback if the server's
/// configuration can't be read.
fn container_port_with_redis_name_or_default(container: &Value, default_port: u16) -> u16 {
    let names = ["redis", "tcp-redis", "valkey", "sentinel", "redis-sentinel"];
    let named = array_at(container, "/ports").iter().find(|port| names.contains(&text_at(port, "/name")));
    named.and_then(|port| u16::try_from(port.get("containerPort")?.as_u64()?).ok()).unwrap_or(default_port)
}

impl WorkloadAnswers {
    /// Adds the servers' answers and the missing inputs to the model.
    pub(crate) fn add_to_model_unless_dragonfly(self, workload: &mut Workload) {
        // Dragonfly's `INFO` uses the field names of Redis, but its allocator, snapshots and flags differ.
        let is_dragonfly = self.servers.iter().any(|server| server.answers.info.text("dragonfly_version").is_some());
        if is_dragonfly || workload.is_dragonfly() {
            let needs = Needs::thing("a Redis server: the rules on running servers do not hold for Dragonfly");
            return workload.add_unasked(
                needs.with_custom_reason_for_unknown_fact("the rules on running servers do not hold for Dragonfly"),
            );
        }
        workload.live.extend(self.servers);
        for missing in self.missing_inputs {
            workload.add_unasked(Needs::Reported(missing.into()));
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::kubernetes::Snapshot;
    use crate::live::access::RedisPassword;

    #[test]
    fn a_password_in_a_config_map_or_an_argument_is_a_login_and_a_variable_is_none() {
        let config = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a", "namespace": "shop"},
            "data": {"redis.conf": "requirepass in-file"}});
        let inventory = Snapshot::complete([&Arc::new(config)]);
        for (word, expected) in [("in args", &["in args", "in-file"][..]), ("$(PASSWORD)", &["in-file"])] {
            let container = json!({"name": "redis", "image": "redis:7.4", "args": ["/conf/redis.conf", "--requirepass", word],
                "volumeMounts": [{"name": "conf", "mountPath": "/conf"}]});
            let pod = json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "a", "namespace": "shop"},
                "spec": {"containers": [container], "volumes": [{"name": "conf", "configMap": {"name": "a"}}]}});
            let query = WorkloadQuery::new(&Workload::read(&pod, &inventory).unwrap(), &pod, &inventory);
            let found: Vec<_> =
                query.containers[0].written_logins.iter().filter_map(|login| login.password.clone()).collect();
            assert_eq!(found, expected.iter().map(|word| RedisPassword::from((*word).to_owned())).collect::<Vec<_>>());
        }
    }
}
