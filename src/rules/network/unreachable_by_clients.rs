//! The rule that reports a server which passes its own probes but refuses clients in other Pods.

use serde_json::Value;

use crate::kubernetes::{ObjectRef, Place, Pointer, Search, array_at, text_at};
use crate::rules::advice::chart_fix::ChartTopic;
use crate::rules::advice::step::AdviceStep;
use crate::rules::define::harm::Harm;
use crate::rules::define::info::FixSafety;
use crate::rules::define::profile::{ProfileAction, Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::fix::{Fix, Severity};
use crate::rules::finding::{Finding, ViolationMessage};
use crate::rules::scene::{Auth, IpFamily, LocalOnlyReason, Port, Scene, is_headless};
use crate::workload::{Container, Role};

rule! {
    /// Clients in other Pods can't reach the server
    ///
    /// ## What it checks
    /// The rule reports these faults:
    ///
    /// - A server or Sentinel binds only loopback addresses, or has `protected-mode yes` without a password. It passes
    ///   if its clients may all be in its own Pod: the Pod has other containers, and no Service leads to the port.
    ///   Docker's hardened images have protected mode unless you turn it off.
    /// - `bind` does not cover the IP family of a single-stack Service. `0.0.0.0` and `*` are IPv4 only, and `::` is
    ///   IPv6 only.
    /// - A Service for Redis leads to a port on which the server does not listen, whatever `containerPort` says. This
    ///   is low for a headless Service, whose clients may know the right port.
    /// - A Service's port for Redis leads to the exporter.
    /// - A Service that is named or labelled for the workload selects no Pod. Labels that controllers add, and role
    ///   labels such as `role: master`, count as present.
    ///
    /// ## Why it matters
    /// Probes with `redis-cli` connect from inside the Pod and pass, so the Pod is ready while each client gets "Connection
    /// refused" or `DENIED`. The redis.conf that ships with Redis has both `bind 127.0.0.1` and `protected-mode yes`.
    ///
    /// ## Fails
    /// ```yaml
    /// args: [--bind, 127.0.0.1]
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// args: [--bind, 0.0.0.0]
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// No automatic fix, but `fix --suggested` can write the advice. Set a password before you open the server. The
    /// webhook checks only the governing Service.
    ///
    /// ## Sources
    /// redis.conf, "bind" and "protected-mode".
    pub(crate) struct UnreachableByClients = RuleInfo {
        id: "unreachable-by-clients",
        group: "network",
        severity: Severity::High,
        fix: FixSafety::Display,
        profiles: Profiles::all(WARN).production(WARN.by_severity(&[(Severity::High, ProfileAction::Deny)])),
        needs: &["Service"],
        harm: Some(Harm::Unreachable),
        is_essential: true,
        chart_topic: Some(ChartTopic::Line("bind")),
    }
}

/// The suffix of a finding's subject that identifies a finding about the IP family.
const IP_FAMILY_SUFFIX: &str = "/ipFamilies";

impl SceneRule for UnreachableByClients {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        for redis in scene.workload().redis_containers() {
            let finding = report_server_that_refuses_remote_clients(scene, redis)
                .or_else(|| report_service_with_wrong_target_port(scene, redis));
            findings.extend(finding.or_else(|| report_bind_missing_service_ip_family(scene, redis)));
        }
        findings.extend(report_redis_service_port_that_targets_exporter(scene));
        findings.extend(report_service_that_selects_no_pod(scene));
    }
}

fn report_service_that_selects_no_pod(scene: &Scene) -> Option<Finding> {
    let stray = scene.find_service_without_endpoints()?;
    let place = Place::new(ObjectRef::of(stray.service), Pointer::new("/spec/selector"));
    let message = format!(
        "Service {} selects no Pod, so it reaches no server: the Pods don't match its label {}",
        place.object.name, stray.label
    );
    // The severity is lower if a Service with a cluster IP does select the Pods, because clients may use that Service.
    let severity = if scene.selecting_services().iter().all(|service| is_headless(service)) {
        Severity::High
    } else {
        Severity::Medium
    };
    let finding = UnreachableByClients::finding(scene.workload(), "selector", place, message).with_severity(severity);
    Some(finding.with_fix(Fix::display("select only labels that the Pod template has")))
}

fn report_redis_service_port_that_targets_exporter(scene: &Scene) -> Option<Finding> {
    let workload = scene.workload();
    let exporter = workload.containers.iter().find(|container| container.role == Role::Exporter)?;
    let port = scene.ports_and_auth(workload.servers().next()?).open_ports().next()?;
    for service in scene.selecting_services().iter().filter(|service| !is_headless(service)) {
        let name = text_at(service, "/metadata/name");
        for (index, entry) in array_at(service, "/spec/ports").iter().enumerate() {
            let Some(target) = scene.resolve_target_port(entry) else { continue };
            let is_for_metrics = ["metrics", "exporter"]
                .iter()
                .any(|word| name.ends_with(word) || text_at(entry, "/name").contains(word));
            let is_for_redis = (entry["port"] == 6379 || entry["port"] == port) && !is_for_metrics;
            if !is_for_redis
                || !declares_container_port(scene, exporter, target)
                || scene.redis_ports().contains(&target)
            {
                continue;
            }
            let place = Place::new(ObjectRef::of(service), Pointer::new("/spec/ports").key(index));
            let fix = AdviceStep::set_field_of_object(&place.object, place.at.key("targetPort"), port);
            let message = format!("port {} of Service {name} leads to the exporter, not to the server", entry["port"]);
            let finding =
                UnreachableByClients::finding(workload, &format!("{}/targetPort", exporter.name), place, message);
            return Some(finding.with_fix(fix));
        }
    }
    None
}

fn report_bind_missing_service_ip_family(scene: &Scene, redis: &Container) -> Option<Finding> {
    for service in scene.selecting_services() {
        let Some(family) = IpFamily::from_single_stack_service(service) else { continue };
        let Some(place) = scene.find_bind_excluding_ip_family(redis, family) else { continue };
        // Ports that a sidecar declares are skipped, because a proxy in the Pod may listen there on behalf of Redis.
        let mut ports = scene
            .ports_and_auth(redis)
            .open_ports()
            .filter(|port| !is_port_declared_by_non_redis_container(scene, *port));
        if scene.find_service_mesh().is_some() || !ports.any(|port| scene.service_forwards_to_port(service, port)) {
            continue;
        }
        let (name, family) = (text_at(service, "/metadata/name"), family.name());
        let message = ViolationMessage::with_container_as_subject(
            &redis.name,
            format!("binds no {family} address, but Service {name} is {family} only: its clients are refused"),
        );
        let finding = UnreachableByClients::finding(
            scene.workload(),
            &format!("{}{IP_FAMILY_SUFFIX}", redis.name),
            place,
            message,
        );
        return Some(finding.with_fix(AdviceStep::set_directive("bind", "* -::*")));
    }
    None
}

fn report_server_that_refuses_remote_clients(scene: &Scene, redis: &Container) -> Option<Finding> {
    let (reason, place) = scene.find_local_only_reason(redis)?;
    let (cause, fix) = match reason {
        LocalOnlyReason::Loopback => ("binds only loopback addresses", "write `bind * -::*`, and set a password"),
        LocalOnlyReason::ProtectedMode => ("has `protected-mode yes` and no password", "set a password"),
        LocalOnlyReason::ProtectedByDefault => {
            ("has no password, and its image keeps protected mode on", "set a password, or `protected-mode no`")
        }
        LocalOnlyReason::NoPort => return None,
    };
    // Ports that a sidecar declares are skipped, because a proxy may listen on the same port at the Pod's address.
    let mut ports =
        scene.ports_and_auth(redis).open_ports().filter(|port| !is_port_declared_by_non_redis_container(scene, *port));
    let has_service = ports
        .any(|port| scene.selecting_services().iter().any(|service| scene.service_forwards_to_port(service, port)));
    if !has_service && may_have_loopback_clients(scene) {
        return None;
    }
    let message = ViolationMessage::with_container_as_subject(
        &redis.name,
        format!("{cause}: it refuses every client outside its Pod"),
    );
    Some(UnreachableByClients::finding(scene.workload(), &redis.name, place, message).with_fix(Fix::display(fix)))
}

/// Returns true if clients may reach Redis over loopback: from another container of the Pod or, under `hostNetwork`,
/// from any process of the node.
fn may_have_loopback_clients(scene: &Scene) -> bool {
    has_container_besides_redis_and_exporter(scene) || scene.pod_spec()["hostNetwork"] == true
}

fn has_container_besides_redis_and_exporter(scene: &Scene) -> bool {
    scene.workload().containers.iter().any(|container| !container.role.is_redis() && container.role != Role::Exporter)
}

fn is_port_declared_by_non_redis_container(scene: &Scene, port: u16) -> bool {
    let mut others = scene.workload().containers.iter().filter(|container| !container.role.is_redis());
    others.any(|other| declares_container_port(scene, other, port))
}

fn declares_container_port(scene: &Scene, container: &Container, port: u16) -> bool {
    array_at(scene.container_json(container), "/ports").iter().any(|entry| entry["containerPort"] == port)
}

fn report_service_with_wrong_target_port(scene: &Scene, redis: &Container) -> Option<Finding> {
    let workload = scene.workload();
    if scene.selecting_services().is_empty() || scene.custom_resource_kind().is_some() {
        return None;
    }
    let auth = scene.ports_and_auth(redis);
    if has_unknown_port(auth) {
        return None;
    }
    let port = auth.open_ports().next()?;
    let reaches = |service: &Value| auth.open_ports().any(|port| scene.service_forwards_to_port(service, port));
    let has_working_service = scene.selecting_services().iter().any(|service| reaches(service));
    let mut mistargeted = Vec::new();
    for service in scene.selecting_services().iter().filter(|service| !reaches(service)) {
        let index = array_at(service, "/spec/ports")
            .iter()
            .position(|entry| service_port_targets_closed_port(scene, redis, port, entry));
        if let Some(index) = index
            && !(is_headless(service) && has_working_service)
        {
            mistargeted.push((*service, index));
        }
    }
    let (service, index) = mistargeted.into_iter().min_by_key(|(service, _)| is_headless(service))?;
    let place = Place::new(ObjectRef::of(service), Pointer::new("/spec/ports").key(index));
    let message = format!(
        "Service {} targets a port on which nothing listens: container {} listens on {port}",
        place.object.name, redis.name
    );
    let severity = if is_headless(service) { Severity::Low } else { Severity::High };
    let fix = AdviceStep::set_field_of_object(&place.object, place.at.key("targetPort"), port);
    let subject = format!("{}/targetPort", redis.name);
    Some(UnreachableByClients::finding(workload, &subject, place, message).with_severity(severity).with_fix(fix))
}

fn has_unknown_port(auth: Auth) -> bool {
    auth.port == Port::Unknown || auth.tls_port == Port::Unknown
}

/// Returns true if `service_port` is meant for the Redis container, but no container of the Pod can be its target.
fn service_port_targets_closed_port(scene: &Scene, redis: &Container, redis_port: u16, service_port: &Value) -> bool {
    let (default_port, names): (u16, &[&str]) = if redis.role == Role::Sentinel {
        (26379, &["sentinel", "redis-sentinel"])
    } else {
        (6379, &["redis", "valkey", "keydb"])
    };
    let target = scene.resolve_target_port(service_port);
    let is_meant =
        [default_port, redis_port].iter().any(|number| service_port["port"] == *number || target == Some(*number))
            || (names.contains(&text_at(service_port, "/name").trim_start_matches("tcp-"))
                && service_port["port"] != 26379);
    if !is_meant || !matches!(text_at(service_port, "/protocol"), "" | "TCP") {
        return false;
    }
    // A named `targetPort` that this Pod does not declare may belong to other Pods behind the same Service.
    let Some(target) = target else {
        return !is_port_name_declared_by_other_workload(scene, text_at(service_port, "/targetPort"));
    };
    let mut auths = scene.workload().redis_containers().map(|other| scene.ports_and_auth(other));
    let may_listen = auths.any(|auth| has_unknown_port(auth) || auth.open_ports().any(|open| open == target));
    !may_listen
        && !is_port_declared_by_non_redis_container(scene, target)
        && (!has_container_besides_redis_and_exporter(scene) || declares_container_port(scene, redis, target))
}

fn is_port_name_declared_by_other_workload(scene: &Scene, port_name: &str) -> bool {
    let declaring = scene.search_redis_candidates(&Search::stating([port_name]));
    let others = declaring.into_iter().filter(|other| ObjectRef::of(other) != scene.workload().object);
    let containers = others.flat_map(|other| array_at(other, "/spec/template/spec/containers"));
    containers.flat_map(|container| array_at(container, "/ports")).any(|port| text_at(port, "/name") == port_name)
}

#[cfg(test)]
mod tests {
    use super::UnreachableByClients;
    use crate::rules::finding::fix::Severity;
    use crate::rules::testing::{Fixture, finds, passes, with_file, with_service};

    fn pod_with_sidecar(args: &str, other: &str) -> String {
        format!(
            "pod: {{containers: [{{name: redis, image: 'redis:7.4', args: [{args}]}}, {{name: a, image: a, {other}}}]}}"
        )
    }

    #[test]
    fn loopback_passes_where_the_clients_may_be_in_the_pod() {
        finds::<UnreachableByClients>(&with_file("args: [/conf/r.conf]", "r.conf", "bind 127.0.0.1 -::1"), "loopback");
        passes::<UnreachableByClients>("args: [--bind, 127.0.0.1, 10.0.0.1]");
        let sidecar = pod_with_sidecar("--bind, 127.0.0.1", "");
        passes::<UnreachableByClients>(&with_service(&sidecar, "web", "{ports: [{port: 80}]}"));
        finds::<UnreachableByClients>(&with_service(&sidecar, "web", "{ports: [{port: 6379}]}"), "loopback");
        let proxy = pod_with_sidecar("--bind, 127.0.0.1", "ports: [{containerPort: 6379}]");
        passes::<UnreachableByClients>(&with_service(&proxy, "web", "{ports: [{port: 6379}]}"));
    }

    #[test]
    fn protected_mode_depends_on_the_password_and_the_version() {
        let server = |image: &str, args: &str| format!("{{image: '{image}', args: [--protected-mode, 'yes', {args}]}}");
        finds::<UnreachableByClients>(&server("redis:7.0", "--bind, 0.0.0.0"), "protected-mode");
        finds::<UnreachableByClients>(&server("redis:6.2", ""), "protected-mode");
        passes::<UnreachableByClients>(&server("redis:6.2", "--bind, 0.0.0.0"));
        passes::<UnreachableByClients>(&server("redis:7.0", "--requirepass, x"));
        passes::<UnreachableByClients>("{}");
    }

    #[test]
    fn dockers_hardened_images_keep_protected_mode_on() {
        for container in [
            "image: dhi.io/redis:8.8",
            "image: dhi.io/redis@sha256:0a",
            "{image: 'dhi.io/redis:7.4-compat', args: [--hz, '20']}",
            "{image: 'dhi.io/redis:8.8-dev', command: [redis-server, /etc/redis/redis.conf]}",
            "{image: 'dhi.io/valkey:9.1', args: [--bind, 0.0.0.0]}",
            // Unlike Bitnami's image, this one ignores the variable.
            "{image: 'dhi.io/valkey:9.1', env: [{name: VALKEY_PASSWORD, value: x}]}",
        ] {
            finds::<UnreachableByClients>(container, "keeps protected mode on");
        }
        for container in [
            "image: cgr.dev/chainguard/valkey",
            "{image: 'dhi.io/valkey:9.1', args: [--protected-mode, 'no']}",
            "{image: 'dhi.io/redis:8.8', args: [redis-server, --requirepass, x]}",
            "{image: 'dhi.io/redis:8.8', args: [redis-server, /secret/redis.conf]}",
            "{image: 'dhi.io/redis:8.8', set: {template: {metadata: {labels: {sidecar.istio.io/inject: 'true'}}}}}",
        ] {
            passes::<UnreachableByClients>(container);
        }
        let sentinel = "image: dhi.io/valkey:9.1\ncommand: [valkey-sentinel, /conf/s.conf]";
        passes::<UnreachableByClients>(&with_file(sentinel, "s.conf", "sentinel monitor m 10.0.0.1 6379 2"));
    }

    #[test]
    fn a_target_is_compared_with_the_effective_port() {
        let moved = "{args: [--port, '7000'], ports: [{name: redis, containerPort: 6379}]}";
        for port in ["{port: 6379}", "{port: 80, targetPort: redis}", "{port: 6379, targetPort: typo}"] {
            finds::<UnreachableByClients>(
                &with_service(moved, "a", &format!("{{ports: [{port}]}}")),
                "listens on 7000",
            );
        }
        for port in ["{port: 6379, targetPort: 7000}", "{port: 9121}", "{port: 26379, name: redis}"] {
            passes::<UnreachableByClients>(&with_service(moved, "a", &format!("{{ports: [{port}]}}")));
        }
        passes::<UnreachableByClients>(&with_service(
            &pod_with_sidecar("", ""),
            "a",
            "{ports: [{port: 6379, targetPort: 6380}]}",
        ));
        passes::<UnreachableByClients>(&with_service(
            "args: [/etc/unknown.conf]",
            "a",
            "{ports: [{port: 6379, targetPort: 1}]}",
        ));
    }

    #[test]
    fn reports_a_headless_service_as_low_and_only_if_no_other_service_works() {
        let headless = with_service("args: [--port, '7000']", "cache", "{clusterIP: None, ports: [{port: 6379}]}");
        assert_eq!(Fixture::new(&headless).findings_of_scene_rule(UnreachableByClients {})[0].severity, Severity::Low);
        passes::<UnreachableByClients>(&with_service(&headless, "a", "{ports: [{port: 7000}]}"));
    }
}
