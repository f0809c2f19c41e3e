//! The rule that reports a Service which balances connections over a master and its replicas.

use std::sync::Arc;

use serde_json::Value;

use crate::kubernetes::{
    Kind, Lookup, ObjectRef, Place, Pointer, Search, array_at, iter_strings_at, json, service_selects_labels, text_at,
};
use crate::rules::define::info::FixSafety;
use crate::rules::define::profile::{Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::Finding;
use crate::rules::finding::fault::OutageCause;
use crate::rules::finding::fix::{Fix, Severity};
use crate::rules::scene::{ConfiguredValue, MountedFile, Scene, StartVariant, is_headless};
use crate::workload::{Config, Container, Role, Topology, Workload};

rule! {
    /// A Service selects the master and its replicas alike
    ///
    /// ## What it checks
    /// The rule reports a load-balanced Service that leads to the server port of both a master and its replicas. It
    /// skips Redis Cluster and replicas that accept writes. A Service also passes if:
    ///
    /// - its name, labels or annotations say that it is for reads;
    /// - it is headless, or also has Sentinel's port;
    /// - it selects by a role label;
    /// - the same set has another Service for the master's Pod.
    ///
    /// ## Why it matters
    /// Each connection lands on any Pod. Writes fail with `READONLY` on those that reach a replica, which looks random and passes
    /// every test with one Pod.
    ///
    /// ## Fails
    /// ```yaml
    /// command: [sh, -c, '[ "$(hostname)" = cache-0 ] && exec redis-server; exec redis-server --replicaof cache-0.cache 6379']
    /// set: {replicas: 3}
    /// ---
    /// apiVersion: v1
    /// kind: Service
    /// metadata: {name: redis, namespace: shop}
    /// spec: {selector: {app: cache}, ports: [{port: 6379}]}
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// command: [sh, -c, '[ "$(hostname)" = cache-0 ] && exec redis-server; exec redis-server --replicaof cache-0.cache 6379']
    /// set: {replicas: 3}
    /// ---
    /// apiVersion: v1
    /// kind: Service
    /// metadata: {name: redis, namespace: shop}
    /// spec: {selector: {statefulset.kubernetes.io/pod-name: cache-0}, ports: [{port: 6379}]}
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// Manual fix: manifests don't show which clients write. The webhook checks only the governing Service.
    ///
    /// ## Sources
    /// Redis, "Replication": read-only replica.
    pub(crate) struct ServiceMixesRoles = RuleInfo {
        id: "service-mixes-roles",
        group: "network",
        severity: Severity::Medium,
        fix: FixSafety::Display,
        profiles: Profiles::all(WARN),
        needs: &["Service"],
        explains: &[OutageCause::ServiceMissesMaster],
    }
}

const READ_SERVICE_WORDS: [&str; 10] =
    ["read", "reads", "reader", "readers", "readonly", "ro", "replica", "replicas", "slave", "slaves"];
const WRITE_SERVICE_WORDS: [&str; 6] = ["master", "primary", "leader", "write", "writer", "rw"];

impl SceneRule for ServiceMixesRoles {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let workload = scene.workload();
        let has_roles = matches!(workload.topology, Topology::Replication | Topology::Sentinel)
            && scene.custom_resource_kind().is_none();
        let Some(server) =
            workload.servers().next().filter(|server| has_roles && !may_accept_writes_as_replica(server))
        else {
            return;
        };
        let Some(service) = scene
            .selecting_services()
            .iter()
            .find(|service| service_selects_master_and_replicas(scene, server, service))
        else {
            return;
        };
        let place = Place::new(ObjectRef::of(service), Pointer::new("/spec/selector"));
        let message = format!(
            "Service {} selects the master and its replicas alike: writes through it fail with READONLY on some connections",
            place.object.name
        );
        let fix = if workload.topology == Topology::Sentinel {
            "let clients ask Sentinel for the master; if the Service is only for reads, end its name in -read"
        } else {
            "narrow its selector to the master; if the Service is only for reads, end its name in -read"
        };
        findings.push(
            Self::finding(workload, "service", place, message)
                .with_fix(Fix::display(fix))
                .with_risk_of_advice("a new name cuts off the clients of the old one"),
        );
    }
}

fn may_accept_writes_as_replica(server: &Container) -> bool {
    StartVariant::list_for_container(server).any(|variant| {
        let read_only = variant.directive_value("replica-read-only");
        variant.directive_value("active-replica").equals_ignoring_case("yes")
            || !(read_only == ConfiguredValue::Unset || read_only.equals_ignoring_case("yes"))
    })
}

fn service_selects_master_and_replicas(scene: &Scene, server: &Container, service: &Value) -> bool {
    let workload = scene.workload();
    let leads_to_server =
        scene.ports_and_auth(server).open_ports().any(|port| scene.service_forwards_to_port(service, port));
    if is_headless(service)
        || !leads_to_server
        || service_has_sentinel_port(scene, service)
        || is_named_or_labelled_for_reads(service)
    {
        return false;
    }
    let mut hosts = server.config.iter().flat_map(Config::replicaof_host_per_start_command);
    let always_follows = hosts.all(|host| host.is_some());
    if always_follows && selects_master_of_other_workload(scene, service) {
        return true;
    }
    // If a start script writes `replicaof` on only some Pods, the master's host is unknown. The workload then has its
    // own master if the script names the workload's first Pod.
    let has_own_master = workload.topology == Topology::Sentinel
        || (workload.may_start_as_or_become_replica(server)
            && (!workload.is_permanent_replica_of_other_workload(server) || mentions_dns_name_of_first_pod(scene)));
    let has_both = has_own_master && workload.replicas.value().is_some_and(|pods| *pods > 1);
    has_both && !selects_by_master_role_label(service) && !has_separate_service_for_master(scene, service)
}

fn mentions_dns_name_of_first_pod(scene: &Scene) -> bool {
    let pod = format!("{}-0.", scene.workload().object.name);
    let names_pod = |text: &str| {
        text.split(|letter: char| !letter.is_ascii_alphanumeric() && !"-.".contains(letter))
            .any(|word| word.starts_with(&pod))
    };
    scene.all_containers().any(|container| {
        let mut words = iter_strings_at(container, "/command").chain(iter_strings_at(container, "/args"));
        let mut values = array_at(container, "/env").iter().map(|entry| text_at(entry, "/value"));
        words.any(|word| names_pod(&word))
            || values.any(names_pod)
            || scene.list_mounted_files(container).iter().filter_map(MountedFile::contents).any(names_pod)
    })
}

fn service_has_sentinel_port(scene: &Scene, service: &Value) -> bool {
    let sentinels = scene.workload().containers.iter().filter(|container| container.role == Role::Sentinel);
    let mut ports = sentinels.flat_map(|sentinel| scene.ports_and_auth(sentinel).open_ports()).chain([26379]);
    ports.any(|port| scene.service_forwards_to_port(service, port))
        || array_at(service, "/spec/ports").iter().any(|entry| text_at(entry, "/name").contains("sentinel"))
}

fn is_named_or_labelled_for_reads(service: &Value) -> bool {
    let tags =
        ["/metadata/labels", "/metadata/annotations"].into_iter().flat_map(|at| list_map_entries_at(service, at));
    // kubectl stores the whole last applied manifest in an annotation, which could match any word.
    let mut tags = tags.filter(|(key, _)| !key.starts_with("kubectl."));
    contains_any_whole_word(text_at(service, "/metadata/name"), &READ_SERVICE_WORDS)
        || tags.any(|(key, value)| {
            contains_any_whole_word(value, &READ_SERVICE_WORDS)
                || (contains_any_whole_word(key, &READ_SERVICE_WORDS) && value != "false")
        })
}

/// Returns true if the Service's selector has a label such as `role: master`. If the Pod template gives that label to
/// all Pods, a script or a controller is assumed to correct it later.
fn selects_by_master_role_label(service: &Value) -> bool {
    list_map_entries_at(service, "/spec/selector").any(|(key, value)| {
        contains_any_whole_word(value, &WRITE_SERVICE_WORDS) || contains_any_whole_word(key, &WRITE_SERVICE_WORDS)
    })
}

/// The Services of a namespace that are named or labelled for writes.
struct WriteServices(Vec<Arc<Value>>);

/// Returns true if another Service narrows the selector of `mixed_service` down to the master.
fn has_separate_service_for_master(scene: &Scene, mixed_service: &Value) -> bool {
    /// The index depends on every Service of the namespace, so it is used only if more than this many are found.
    const FEW: usize = 16;
    let narrows = |service: &Value| {
        let selector = json::at(service, "/spec/selector").and_then(Value::as_object);
        scene.selects_single_pod(service)
            || (!service_selects_labels(service, scene.pod_labels()) && service_selects_labels(mixed_service, selector))
    };
    let narrower = scene.search_services(&search_by_selector(mixed_service));
    if narrower.len() > FEW
        && let Some(list) =
            scene.inventory().shared_list(&Lookup::All(&Kind::SERVICE, scene.workload().object.namespace.clone()))
    {
        let writes = list.index(|all| WriteServices(all.iter().filter(|one| is_for_writes(one)).cloned().collect()));
        return writes.0.iter().any(|service| narrows(service));
    }
    let mut services = narrower.into_iter().chain(scene.search_services(&scene.selecting_own_pods()));
    services.any(|service| narrows(service) && is_for_writes(service))
}

fn is_for_writes(service: &Value) -> bool {
    contains_any_whole_word(text_at(service, "/metadata/name"), &WRITE_SERVICE_WORDS)
        || selects_by_master_role_label(service)
}

/// Returns true if the Service also selects another workload whose server starts as a master.
fn selects_master_of_other_workload(scene: &Scene, service: &Value) -> bool {
    scene.search_redis_candidates(&search_by_selector(service)).into_iter().any(|other| {
        let labels = json::at(other, "/spec/template/metadata/labels").or_else(|| json::at(other, "/metadata/labels"));
        service_selects_labels(service, labels.and_then(Value::as_object))
            && ObjectRef::of(other) != scene.workload().object
            && Workload::read(other, scene.inventory()).is_some_and(|other| starts_as_master(&other))
    })
}

fn search_by_selector(service: &Value) -> Search {
    Search::having(service["spec"]["selector"].as_object().into_iter().flatten())
}

fn starts_as_master(workload: &Workload) -> bool {
    let mut configs = workload.servers().filter_map(|server| server.config.as_ref());
    workload.replicas.value() != Some(&0)
        && configs.any(|config| {
            config.unseen.is_none() && config.replicaof_host_per_start_command().all(|host| host.is_none())
        })
}

fn list_map_entries_at<'a>(object: &'a Value, pointer: &str) -> impl Iterator<Item = (&'a str, &'a str)> + use<'a> {
    let map = json::at(object, pointer).and_then(Value::as_object);
    map.into_iter().flatten().map(|(key, value)| (key.as_str(), value.as_str().unwrap_or_default()))
}

fn contains_any_whole_word(text: &str, words: &[&str]) -> bool {
    text.split(|letter: char| !letter.is_ascii_alphanumeric())
        .any(|part| words.iter().any(|word| part.eq_ignore_ascii_case(word)))
}

#[cfg(test)]
mod tests {
    use super::ServiceMixesRoles;
    use crate::rules::testing::{finds, passes, with_service};

    const PORT: &str = "{ports: [{port: 6379}]}";

    fn replicated_set(options: &str) -> String {
        let script = format!(
            "[ \"$(hostname)\" = cache-0 ] || R=\"--replicaof cache-0.cache 6379\"; exec redis-server {options} $R"
        );
        format!("command: [sh, -c, '{script}']\nset: {{replicas: 3}}")
    }

    #[test]
    fn a_service_for_reads_or_for_discovery_passes() {
        finds::<ServiceMixesRoles>(&with_service(&replicated_set(""), "redis", PORT), "READONLY");
        passes::<ServiceMixesRoles>(&with_service(&replicated_set(""), "redis-ro", PORT));
        passes::<ServiceMixesRoles>(&with_service(
            &replicated_set(""),
            "redis",
            "{clusterIP: None, ports: [{port: 6379}]}",
        ));
        passes::<ServiceMixesRoles>(&with_service(
            &replicated_set(""),
            "redis",
            "{ports: [{port: 6379}, {port: 26379}]}",
        ));
        passes::<ServiceMixesRoles>(&with_service(&replicated_set(""), "metrics", "{ports: [{port: 9121}]}"));
        let annotated = with_service(&replicated_set(""), "redis", PORT)
            .replace("\"name\"", "\"annotations\":{\"use\":\"read-only\"},\"name\"");
        passes::<ServiceMixesRoles>(&annotated);
    }

    #[test]
    fn accepts_a_mixed_service_if_writes_can_still_succeed() {
        let mixed = with_service(&replicated_set(""), "redis", PORT);
        passes::<ServiceMixesRoles>(&with_service(
            &mixed,
            "redis-master",
            "{selector: {statefulset.kubernetes.io/pod-name: cache-0}}",
        ));
        passes::<ServiceMixesRoles>(&with_service(&mixed, "a", "{selector: {app: cache, role: master}}"));
        passes::<ServiceMixesRoles>(&with_service(&replicated_set("--replica-read-only no"), "redis", PORT));
        passes::<ServiceMixesRoles>(&with_service(
            "{args: [--cluster-enabled, 'yes'], set: {replicas: 6}}",
            "redis",
            PORT,
        ));
    }

    #[test]
    fn reports_a_conditional_replicaof_only_if_it_names_the_same_stateful_set() {
        let set = |master: &str| {
            let script = format!(
                "echo > /tmp/r.conf; if [ \"$(hostname)\" != cache-0 ]; then echo replicaof {master} 6379 >> /tmp/r.conf; fi; \
                 exec redis-server /tmp/r.conf"
            );
            with_service(&format!("command: [sh, -c, '{script}']\nset: {{replicas: 3}}"), "redis", PORT)
        };
        finds::<ServiceMixesRoles>(&set("cache-0.cache"), "READONLY");
        passes::<ServiceMixesRoles>(&set("main-cache-0.main"));
    }

    #[test]
    fn a_master_in_another_workload_counts() {
        let master = |app: &str| {
            format!(
                "{{apiVersion: v1, kind: Pod, metadata: {{name: m, namespace: shop, labels: {{app: {app}}}}}, \
                 spec: {{containers: [{{name: redis, image: 'redis:7.4'}}]}}}}"
            )
        };
        let replicas = with_service("{args: [--replicaof, m, '6379'], set: {replicas: 2}}", "redis", PORT);
        finds::<ServiceMixesRoles>(&format!("{replicas}\n---\n{}", master("cache")), "Service redis");
        passes::<ServiceMixesRoles>(&format!("{replicas}\n---\n{}", master("other")));
    }
}
