//! Finds the Services that workloads and CronJobs connect to, from their variables, arguments and ConfigMaps.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::fields::{array_at, strings_at, text_at};
use super::hosts::{ServiceHost, find_possible_service_hosts_in_config_line};
use super::inventory::Inventory;
use super::json;
use super::kinds::Kind;
use super::logins::{may_contain_redis_credentials, may_get_redis_credentials_from_secret};
use super::object::{ObjectRef, Place, Pointer};
use super::pod_facts::PodFacts;
use super::proxy::Proxy;
use crate::purpose::{ClientEvidence, Purpose, SettingNameHint};

/// The name of the top-level JSON field under which a stub object stores a Redis client's `ClientFacts`. An audit keeps
/// such a stub in place of the client's whole workload.
const SUMMARY_FIELD: &str = "plimsoll.dev/client";
/// Substrings of a command, image or container name that indicate a backup.
const BACKUP_WORDS: [&str; 7] = ["--rdb", ".rdb", "backup", "snapshot", "restic", "rclone", "redis-dump"];
/// Substrings which indicate that a command copies a file. A job that runs `BGSAVE` without a copy is no backup, since
/// the snapshot stays on the same volume.
const COPY_WORDS: [&str; 6] = ["rdb", "cp ", "tar ", "sync ", "rclone", "restic"];
/// Lower-case substrings of a client setting's name, as in `REDIS_REPLICA_HOST`, which indicate that the client doesn't
/// write to the host in the setting's value.
const NO_WRITE_WORDS: [&str; 5] = ["no_proxy", "replica", "slave", "readonly", "read_only"];
/// Whole lower-case words in a client setting's name, as in `REDIS_READ_HOST`, which indicate that the host in the
/// setting's value is used for reads.
const READ_WORDS: [&str; 4] = ["read", "reads", "reader", "ro"];
/// Lower-case substrings which indicate that a client uses Sentinel. A bare `sentinel` is not enough, because a Service
/// may be called `redis-sentinel`.
const SENTINEL_WORDS: [&str; 7] =
    ["26379", "sentinel_", "sentinels", "sentinel:", "sentinel=", "sentinel.master", "--sentinel"];
/// Lower-case substrings of the name of a setting that contains a Sentinel master name.
const MASTER_NAME_WORDS: [&str; 5] = ["master_name", "master-name", "mastername", "master_set", "master_group"];
/// Substrings of the images of Redis proxies and admin tools, which don't count as applications.
const TOOL_WORDS: [&str; 7] = ["proxy", "predixy", "insight", "commander", "sentinel", "operator", "redis-stack"];

/// The reason why a container connects to Redis: for example as an application, a metrics exporter or a backup job.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum ClientRole {
    Application,
    Exporter,
    Backup,
    /// The client is a proxy that keeps its own data in Redis, such as oauth2-proxy.
    Gateway,
    /// The client is no application, but a Redis server, a Redis proxy, an admin tool or an init container.
    Tool,
}

/// One occurrence of a host name in a client's configuration.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct HostMention {
    pub(crate) host: ServiceHost,
    pub(crate) role: ClientRole,
    #[serde(default, skip_serializing_if = "SettingNameHint::has_no_purpose_hint")]
    pub(crate) usage: SettingNameHint,
    /// True if the setting's name marks the host as used for reads, as `REDIS_READ_HOST` does.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_for_reads: bool,
    /// The ConfigMap that contains the host name; `None` if it is in the client's own manifest.
    config_map: Option<String>,
    at: String,
    line: Option<u32>,
}

/// The facts about a workload or CronJob as a Redis client. They include host names, but never a password.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[expect(clippy::struct_excessive_bools, reason = "the facts are independent")]
pub(crate) struct ClientFacts {
    pub(crate) mentions: Vec<HostMention>,
    /// True if the client's configuration mentions Sentinel.
    pub(crate) knows_sentinel: bool,
    /// True if a setting of the client contains a Sentinel master name, which only a client of Sentinel needs.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) names_master: bool,
    /// The port numbers that the client's configuration gives in settings of their own, such as `REDIS_PORT=6379`,
    /// rather than as `host:port`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) ports: Vec<u16>,
    /// True if the client workload is scaled to zero.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_idle: bool,
    /// True if the client's manifest and all its ConfigMaps were read, and none gives it a Redis password.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) lacks_password: bool,
    /// True if a container of the client workload seems to back up Redis, judging by its command, image or name, or by
    /// the workload's name.
    pub(crate) is_backup: bool,
    /// True if the client's script has a loop or uses `--cluster`, and so may reach every Redis node.
    pub(crate) visits_all_nodes: bool,
    /// The names of the PersistentVolumeClaims that the client mounts.
    pub(crate) claims: Vec<String>,
    /// The names of the ConfigMaps that the client reads.
    pub(crate) config_maps: Vec<String>,
    /// The evidence of the purpose (cache, queue or store) for which the client uses Redis.
    #[serde(default, skip_serializing_if = "ClientEvidence::is_empty")]
    pub(crate) signs: ClientEvidence,
    /// The Pod labels, Services and upstream hosts of the client if it is a proxy; `None` for any other client.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) proxy: Option<Box<Proxy>>,
    /// The labels and ports of the Pods, if a Service for Redis could select them by mistake.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) pods: Option<PodFacts>,
}

/// A workload that connects to Redis: its name, and the facts read from its configuration.
#[derive(Debug)]
pub(crate) struct NamedClient {
    pub(crate) name: ObjectRef,
    pub(crate) client: ClientFacts,
}

/// A map from a Service's `namespace/name` to the clients that name that Service, each as a stub object with its facts.
pub(crate) type ClientIndex = BTreeMap<String, Vec<Arc<Value>>>;

/// Returns `namespace/service`, the key of a Service in a [`ClientIndex`].
pub(crate) fn format_namespace_slash_service_key(namespace: &str, service: &str) -> String {
    format!("{namespace}/{service}")
}

/// Indexes clients by the Services that their configuration names. That includes their ConfigMaps, as far as
/// `inventory` has them.
pub(crate) fn index_clients_by_service(
    clients: impl Iterator<Item = NamedClient>,
    inventory: &dyn Inventory,
) -> ClientIndex {
    let mut index = ClientIndex::new();
    for NamedClient { name, mut client } in clients {
        client.collect_facts_from_referenced_config_maps(&name.namespace, inventory);
        client.mentions.retain(|mention| mention.role != ClientRole::Tool);
        let mentioned = client.mentions.iter().map(|mention| &mention.host);
        let hosts = mentioned.chain(client.proxy.iter().flat_map(|proxy| &proxy.upstreams));
        let mut keys: Vec<String> =
            hosts.map(|host| format_namespace_slash_service_key(&host.namespace, &host.service)).collect();
        keys.sort_unstable();
        keys.dedup();
        let Some(summary) = (!keys.is_empty()).then(|| Arc::new(client.to_stub_object_with_client_facts(&name))) else {
            continue;
        };
        for key in keys {
            index.entry(key).or_default().push(Arc::clone(&summary));
        }
    }
    index
}

impl NamedClient {
    /// Reads the client facts from a workload, a CronJob, or the stub object that an audit keeps in place of either.
    pub(crate) fn from_workload_or_stub_object(object: &Value) -> Self {
        let name = ObjectRef::of(object);
        let client = match object.get(SUMMARY_FIELD) {
            Some(summary) => ClientFacts::deserialize(summary).unwrap_or_default(),
            None => ClientFacts::from_workload_unless_suspended_or_helm_test(&name, object),
        };
        Self { name, client }
    }

    /// Returns the place where a host name is written: in the client's manifest or in a ConfigMap.
    pub(crate) fn place_of_host_mention(&self, mention: &HostMention) -> Place {
        let object = match &mention.config_map {
            Some(name) => ObjectRef::new("v1", "ConfigMap", &self.name.namespace, name),
            None => self.name.clone(),
        };
        Place { line: mention.line, ..Place::new(object, Pointer::new(&mention.at)) }
    }
}

impl ClientFacts {
    /// Returns a stub object with only the workload's name and these facts, which an audit keeps in place of the
    /// workload.
    pub(crate) fn to_stub_object_with_client_facts(&self, name: &ObjectRef) -> Value {
        let metadata = json!({"name": name.name, "namespace": name.namespace});
        json!({"apiVersion": name.api_version, "kind": name.kind, "metadata": metadata, SUMMARY_FIELD: self})
    }

    /// Returns true for a stub object that contains a client's facts in place of a workload's `spec`.
    pub(crate) fn is_stub_object_with_client_facts(object: &Value) -> bool {
        object.get(SUMMARY_FIELD).is_some()
    }

    /// Returns true if the workload is a proxy, names a host, or reads a ConfigMap that may name one.
    pub(crate) fn may_be_client(&self) -> bool {
        self.proxy.is_some() || !self.mentions.is_empty() || !self.config_maps.is_empty()
    }

    /// Returns true for a stub object that an audit keeps only for the labels of its Pods.
    pub(crate) fn is_stub_object_of_no_client(object: &Value) -> bool {
        object
            .get(SUMMARY_FIELD)
            .is_some_and(|facts| Self::deserialize(facts).is_ok_and(|facts| !facts.may_be_client()))
    }

    /// Reads the client facts from the Helm values in a Flux or Argo CD object, keeping only the Redis hosts that are
    /// used as a queue or a store. The values are used because the chart may not be available.
    pub(crate) fn from_helm_release_keeping_queue_and_store_hosts(release: &Value) -> Self {
        let spec = json::at(release, "/spec/template/spec").unwrap_or(&release["spec"]);
        let namespaces = [
            text_at(spec, "/targetNamespace"),
            text_at(spec, "/destination/namespace"),
            text_at(release, "/metadata/namespace"),
        ];
        let namespace = namespaces.into_iter().find(|namespace| !namespace.is_empty()).unwrap_or_default();
        let mut client = Self::default();
        client.signs.add_evidence_from_chart_name(text_at(spec, "/chartRef/name"));
        client.collect_facts_from_helm_values(
            "",
            spec,
            &ClientConfigSource { role: ClientRole::Application, namespace, config_map: None },
        );
        let Self { mentions, signs, .. } = &mut client;
        mentions.retain(|mention| {
            signs
                .strictest_evidence_for_server_in_setting(&mention.usage)
                .is_some_and(|sign| sign.purpose != Purpose::Cache)
        });
        client
    }

    /// Adds the Redis hosts and other client facts found in the Helm value at `dotted_key_path`, and in its children.
    fn collect_facts_from_helm_values(&mut self, dotted_key_path: &str, value: &Value, origin: &ClientConfigSource) {
        match value {
            Value::Object(fields) => {
                for (key, field) in fields {
                    // An environment variable is written as `{name: REDIS_HOST, value: cart}`, so the variable's name
                    // replaces the key `value` in the dotted path.
                    let key = if key == "value" { text_at(value, "/name") } else { key };
                    self.collect_facts_from_helm_values(&format!("{dotted_key_path}.{key}"), field, origin);
                }
            }
            Value::Array(items) => {
                for item in items {
                    self.collect_facts_from_helm_values(dotted_key_path, item, origin);
                }
            }
            Value::String(lines) if lines.contains('\n') => {
                for line in lines.lines().filter(|line| !line.trim_start().starts_with('#')) {
                    self.collect_hosts_and_facts_from_config_line(line, origin, &Pointer::root(), None);
                }
            }
            Value::String(scalar) => match dotted_key_path.rsplit('.').next() {
                Some("chart") => self.signs.add_evidence_from_chart_name(scalar),
                Some("image" | "repository") => {
                    self.signs.try_add_evidence_from_container(scalar, "");
                }
                _ => self.collect_hosts_and_facts_from_config_line(
                    &format!("{dotted_key_path}={scalar}"),
                    origin,
                    &Pointer::root(),
                    None,
                ),
            },
            _ => {}
        }
    }

    pub(crate) fn from_workload_unless_suspended_or_helm_test(name: &ObjectRef, object: &Value) -> Self {
        let mut client = Self::default();
        let template = match Kind::of(name) {
            Some(kind) if *kind == Kind::CRON_JOB => "/spec/jobTemplate/spec/template",
            kind => kind.and_then(|kind| kind.template).unwrap_or_default(),
        };
        let at = Pointer::new(template).key("spec");
        let Some(pod) = at.find(object) else { return client };
        if object["spec"]["suspend"] == true || is_helm_test_hook(object) {
            return client;
        }
        client.is_idle = object["spec"]["replicas"] == 0;
        if !client.is_idle && name.kind != Kind::CRON_JOB.name {
            client.pods = json::at(object, template).and_then(|template| PodFacts::read(name, object, template));
        }
        client.lacks_password =
            json::at(object, template).is_some_and(|template| !may_get_redis_credentials_from_secret(template));
        let runs_redis = array_at(pod, "/containers")
            .iter()
            .any(|container| is_redis_valkey_or_keydb_image(text_at(container, "/image")));
        if !runs_redis && let Some(template) = json::at(object, template) {
            client.proxy = Proxy::detect_in_workload(object, template).map(Box::new);
        }
        for field in ["initContainers", "containers"] {
            for (index, container) in pod[field].as_array().into_iter().flatten().enumerate() {
                let is_known_application = field == "containers"
                    && client.signs.try_add_evidence_from_container(
                        text_at(container, "/image"),
                        &join_command_and_args_in_lowercase(container),
                    );
                let role = match guess_client_role(container) {
                    ClientRole::Backup => ClientRole::Backup,
                    _ if is_other_database(container) => continue,
                    _ if runs_redis && name.kind != Kind::CRON_JOB.name => continue,
                    // An init container that names Redis is taken to wait for it and write nothing, so it is no
                    // application.
                    _ if field == "initContainers" => ClientRole::Tool,
                    ClientRole::Tool if is_known_application => ClientRole::Gateway,
                    role => role,
                };
                client.collect_facts_from_container(container, &at.key(field).key(index), role, &name.namespace);
            }
        }
        for volume in array_at(pod, "/volumes") {
            push_name_unless_empty_or_listed(&mut client.claims, text_at(volume, "/persistentVolumeClaim/claimName"));
            if !runs_redis {
                push_name_unless_empty_or_listed(&mut client.config_maps, text_at(volume, "/configMap/name"));
            }
        }
        if !client.signs.is_empty() {
            client.proxy = None; // A known application, such as oauth2-proxy, uses Redis itself.
        }
        client.is_backup |= name.name.contains("backup")
            && !array_at(pod, "/containers").iter().all(runs_bgsave_without_copying_rdb_file);
        if client.is_backup && name.kind == Kind::CRON_JOB.name {
            client.mentions.iter_mut().for_each(|mention| mention.role = ClientRole::Backup);
        }
        client
    }

    fn collect_facts_from_container(&mut self, container: &Value, at: &Pointer, role: ClientRole, namespace: &str) {
        self.is_backup |= role == ClientRole::Backup;
        let origin = ClientConfigSource { role, namespace, config_map: None };
        for (index, variable) in array_at(container, "/env").iter().enumerate() {
            let line = format!("{}={}", text_at(variable, "/name"), text_at(variable, "/value"));
            self.collect_hosts_and_facts_from_config_line(&line, &origin, &at.key("env").key(index), None);
            if role == ClientRole::Application {
                push_name_unless_empty_or_listed(
                    &mut self.config_maps,
                    text_at(variable, "/valueFrom/configMapKeyRef/name"),
                );
            }
        }
        for field in ["command", "args"] {
            for line in strings_at(container, &format!("/{field}")).join(" ").lines() {
                self.visits_all_nodes |=
                    ["for ", "while ", "xargs", "--cluster"].iter().any(|word| line.contains(word));
                self.collect_hosts_and_facts_from_config_line(line, &origin, &at.key(field), None);
            }
        }
        if role == ClientRole::Application {
            for source in array_at(container, "/envFrom") {
                push_name_unless_empty_or_listed(&mut self.config_maps, text_at(source, "/configMapRef/name"));
            }
        }
    }

    fn collect_facts_from_referenced_config_maps(&mut self, namespace: &str, inventory: &dyn Inventory) {
        let role = if self.is_backup { ClientRole::Backup } else { ClientRole::Application };
        for name in std::mem::take(&mut self.config_maps) {
            let data = inventory
                .config_map(namespace, &name)
                .found()
                .and_then(|config_map| json::at(config_map, "/data")?.as_object());
            self.lacks_password &= data.is_some();
            let origin = ClientConfigSource { role, namespace, config_map: Some(&name) };
            for (key, value) in data.into_iter().flatten() {
                let (value, at) = (value.as_str().unwrap_or_default(), Pointer::new("/data").key(key));
                if !value.contains('\n') {
                    self.collect_hosts_and_facts_from_config_line(&format!("{key}={value}"), &origin, &at, None);
                    continue;
                }
                for (number, line) in (1..).zip(value.lines()).filter(|(_, line)| !line.trim_start().starts_with('#')) {
                    self.collect_hosts_and_facts_from_config_line(line, &origin, &at, Some(number));
                }
            }
        }
    }

    fn collect_hosts_and_facts_from_config_line(
        &mut self,
        text: &str,
        origin: &ClientConfigSource,
        at: &Pointer,
        line_number: Option<u32>,
    ) {
        let lower = text.to_ascii_lowercase();
        self.knows_sentinel |= !lower.ends_with("false") && SENTINEL_WORDS.iter().any(|word| lower.contains(word));
        self.lacks_password = self.lacks_password && !may_contain_redis_credentials(&lower);
        let setting = lower.split_once('=').map_or("", |(setting, _)| setting);
        if origin.role == ClientRole::Application && NO_WRITE_WORDS.iter().any(|word| setting.contains(word)) {
            return;
        }
        if let Some(proxy) = &mut self.proxy {
            proxy.add_upstream_hosts_from_config_line(text, origin.namespace);
        }
        let usage = self.signs.add_setting_evidence_and_return_name_hint(&lower);
        let (key, value) = lower.split_once(['=', ':']).unwrap_or_default();
        self.names_master |= lower.contains("mymaster") || MASTER_NAME_WORDS.iter().any(|word| key.contains(word));
        if key.trim_end_matches(['"', ' ']).ends_with("port")
            && let Ok(port) = value.trim_matches([' ', '"', '\'', ',']).parse::<u16>()
            && !self.ports.contains(&port)
        {
            self.ports.push(port);
        }
        let is_for_reads = key.split(|letter: char| !letter.is_alphanumeric()).any(|word| READ_WORDS.contains(&word));
        for host in find_possible_service_hosts_in_config_line(text, origin.namespace) {
            let (config_map, at) = (origin.config_map.map(str::to_owned), at.as_str().to_owned());
            self.mentions.push(HostMention {
                host,
                role: origin.role,
                usage: usage.clone(),
                is_for_reads,
                config_map,
                at,
                line: line_number,
            });
        }
    }
}

/// The origin of a line of a Redis client's configuration: the kind of container that reads it (such as application or
/// backup), its namespace, and its ConfigMap if any.
struct ClientConfigSource<'a> {
    role: ClientRole,
    namespace: &'a str,
    config_map: Option<&'a str>,
}

/// Guesses from a container's image and command why it connects to Redis.
pub(crate) fn guess_client_role(container: &Value) -> ClientRole {
    let image = text_at(container, "/image");
    let command = join_command_and_args_in_lowercase(container);
    let name = text_at(container, "/name");
    // The word `exporter` alone doesn't identify a Redis metrics exporter, since an application may be called
    // `invoice-exporter`. So the image must also name Redis, or an option of redis_exporter must be set.
    let names_server = ["redis", "valkey", "keydb", "sentinel"].iter().any(|word| image.contains(word));
    let has_variable = array_at(container, "/env").iter().any(|variable| variable["name"] == "REDIS_ADDR");
    if image.contains("exporter") && (names_server || has_variable || command.contains("redis.addr")) {
        ClientRole::Exporter
    } else if runs_bgsave_without_copying_rdb_file(container) {
        ClientRole::Tool
    } else if command.contains("bgsave")
        || BACKUP_WORDS.iter().any(|word| command.contains(word) || image.contains(word) || name.contains(word))
    {
        ClientRole::Backup
    } else if is_redis_valkey_or_keydb_image(image) || TOOL_WORDS.iter().any(|word| image.contains(word)) {
        ClientRole::Tool
    } else {
        ClientRole::Application
    }
}

/// Returns true for a Pod that only `helm test` starts.
fn is_helm_test_hook(object: &Value) -> bool {
    let hooks = object["metadata"]["annotations"]["helm.sh/hook"].as_str().unwrap_or_default();
    hooks.split(',').all(|hook| hook.trim().starts_with("test"))
}

fn runs_bgsave_without_copying_rdb_file(container: &Value) -> bool {
    let command = join_command_and_args_in_lowercase(container);
    command.contains("bgsave") && !COPY_WORDS.iter().any(|word| command.contains(word))
}

/// Returns a container's command and arguments as one line, in lower case.
pub(crate) fn join_command_and_args_in_lowercase(container: &Value) -> String {
    [strings_at(container, "/command"), strings_at(container, "/args")].concat().join(" ").to_ascii_lowercase()
}

/// Returns true for the server of another database, which often shares the application's variables.
fn is_other_database(container: &Value) -> bool {
    const IMAGES: [&str; 14] = [
        "cassandra",
        "clickhouse-server",
        "elasticsearch",
        "mariadb",
        "memcached",
        "mongo",
        "mongodb",
        "mysql",
        "pgvector",
        "postgis",
        "postgres",
        "postgresql",
        "rabbitmq",
        "timescaledb",
    ];
    let name = text_at(container, "/image").rsplit('/').next().and_then(|name| name.split([':', '@']).next());
    name.is_some_and(|name| IMAGES.contains(&name)) && !join_command_and_args_in_lowercase(container).contains("redis")
}

fn is_redis_valkey_or_keydb_image(image: &str) -> bool {
    let name = image.rsplit('/').next().unwrap_or_default().split([':', '@']).next().unwrap_or_default();
    ["redis", "valkey", "keydb"].contains(&name.trim_end_matches("-cluster").trim_end_matches("-sentinel"))
}

fn push_name_unless_empty_or_listed(names: &mut Vec<String>, name: &str) {
    if !name.is_empty() && !names.iter().any(|listed| listed == name) {
        names.reserve_exact(1);
        names.push(name.to_owned());
    }
}
