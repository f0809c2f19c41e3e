//! The rule for a server or Sentinel that can be reached from outside the cluster, without a password or without TLS.

use serde_json::Value;

use crate::kubernetes::{ObjectRef, Place, Pointer, array_at, json, text_at};
use crate::rules::define::harm::Harm;
use crate::rules::define::info::FixSafety;
use crate::rules::define::profile::{DENY, ProfileAction, ProfileSetting, Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::Finding;
use crate::rules::finding::fix::{Fix, Severity};
use crate::rules::finding::remark::EXTERNAL_CLIENTS_CUT_OFF_RISK;
use crate::rules::scene::{Auth, Scene, Tristate, is_internal_load_balancer};
use crate::workload::{Container, Role, guess_public_image_behind_private_copy};

/// The profile setting that denies, except for an info finding, such as a private load balancer in front of a server
/// with a password. That finding is only reported.
pub(crate) const DENY_UNLESS_PRIVATE: ProfileSetting = DENY.by_severity(&[(Severity::Info, ProfileAction::Audit)]);

rule! {
    /// A Redis port is open outside the cluster without a password or TLS
    ///
    /// ## What it checks
    /// The rule reports a port of a server or Sentinel that is opened by a `LoadBalancer` or `NodePort` Service,
    /// `externalIPs`, `hostNetwork` or a `hostPort`. The finding is high without authentication, and medium with
    /// authentication but without TLS. The medium finding drops to info if the load balancer is internal, limits its
    /// source ranges or terminates TLS.
    ///
    /// The webhook warns about a Service in front of a server without a password, whichever of the two is created
    /// first. It can deny only for the workload's own fields and its governing Service. If the server has a password,
    /// the webhook reads no other Service.
    ///
    /// An operator's resource is reported only if it has no password. Its fields `kubernetesConfig.service.serviceType`
    /// and `hostPort` count too.
    ///
    /// A private image that looks like a copy of a public one gets a high finding, unless it is known to require a
    /// password. That finding is never denied. To have the image judged exactly,
    /// [declare it](../reference/settings.md#images-from-your-own-registry).
    ///
    /// ## Why it matters
    /// Scanners find an open Redis within hours. Without TLS the password and all data cross the network in the clear.
    ///
    /// ## Fails
    /// ```yaml
    /// ports: [{containerPort: 6379}]
    /// ---
    /// apiVersion: v1
    /// kind: Service
    /// metadata: {name: cache, namespace: shop}
    /// spec: {type: LoadBalancer, selector: {app: cache}, ports: [{port: 6379}]}
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// ports: [{containerPort: 6379}]
    /// ---
    /// apiVersion: v1
    /// kind: Service
    /// metadata: {name: cache, namespace: shop}
    /// spec: {type: ClusterIP, selector: {app: cache}, ports: [{port: 6379}]}
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// Manual fix: clients outside lose their connection.
    ///
    /// ## Sources
    /// Redis, "Security" and "TLS".
    pub(crate) struct ExposedOutside = RuleInfo {
        id: "exposed-outside",
        group: "network",
        severity: Severity::High,
        fix: FixSafety::Display,
        profiles: Profiles::all(WARN).production(DENY_UNLESS_PRIVATE).cache(DENY_UNLESS_PRIVATE),
        needs: &["Service"],
        harm: Some(Harm::Intrusion),
        lists_services: true,
    }
}

/// A Service, `hostPort` or `hostNetwork` that opens a Redis port outside the cluster.
pub(crate) struct PortExposure {
    /// The name with which the finding's message begins, such as `Service cart` or `hostNetwork`.
    pub(crate) name: String,
    pub(crate) place: Place,
    pub(crate) is_private: bool,
}

impl SceneRule for ExposedOutside {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let workload = scene.workload();
        let services = scene.list_externally_exposed_services();
        let mut worst: Option<Finding> = None;
        for redis in workload.redis_containers() {
            let auth = scene.ports_and_auth(redis);
            for port in auth.open_ports() {
                for exposure in find_port_exposures(scene, &services, redis, port) {
                    let Some((severity, missing_protection)) = classify_missing_password_or_tls(auth, port, &exposure)
                    else {
                        continue;
                    };
                    // The model of an operator's resource lacks its TLS settings.
                    if scene.custom_resource_kind().is_some() && severity < Severity::High {
                        continue;
                    }
                    if worst.as_ref().is_some_and(|worst| worst.severity >= severity)
                        || scene.find_local_only_reason(redis).is_some()
                    {
                        continue;
                    }
                    let message = format!(
                        "{} opens port {port} of container {} outside the cluster, {missing_protection}",
                        exposure.name, redis.name
                    );
                    let password = if severity == Severity::High { "require a password and " } else { "" };
                    let fix = format!("keep the port inside (a ClusterIP Service), or {password}serve only TLS");
                    // The ratchet compares gaps, so the larger gap lets it detect an update that removes the password.
                    let gap = if severity == Severity::High { 1.0 } else { 0.0 };
                    let finding = Self::finding(workload, "exposure", exposure.place, message);
                    worst = Some(
                        finding
                            .with_severity(severity)
                            .with_gap_to_allowed_value(gap)
                            .with_fix(Fix::display(&fix))
                            .with_risk_of_advice(EXTERNAL_CLIENTS_CUT_OFF_RISK),
                    );
                }
            }
        }
        findings.extend(worst.or_else(|| check_exposed_copies_of_redis_images(scene, &services)));
    }
}

/// Reports an exposed container with a private image that looks like a copy of a public Redis image, if it is unknown
/// whether the container requires a password.
fn check_exposed_copies_of_redis_images(scene: &Scene, services: &[&Value]) -> Option<Finding> {
    if scene.custom_resource_kind().is_some() {
        return None;
    }
    let workload = scene.workload();
    workload.containers.iter().find_map(|redis| {
        let original = guess_public_image_behind_private_copy(redis, scene.object())?;
        let auth = Some(scene.ports_and_auth(redis)).filter(|auth| auth.password == Tristate::Unknown)?;
        let port = auth.port.number().unwrap_or(if redis.role == Role::Sentinel { 26379 } else { 6379 });
        let exposure = find_port_exposures(scene, services, redis, port).into_iter().next()?;
        let message = format!(
            "{} opens port {port} of container {} outside the cluster, and no password is known: its image looks like a \
             copy of {original}",
            exposure.name, redis.name
        );
        let fix = "keep the port inside (a ClusterIP Service), or require a password and declare the image: `[[image]]` in \
                   plimsoll.toml, or `images` in a policy";
        let mut finding = ExposedOutside::finding(workload, "exposure", exposure.place, message);
        finding.is_never_denied = true;
        Some(finding.with_gap_to_allowed_value(1.0).with_fix(Fix::display(fix)))
    })
}

fn classify_missing_password_or_tls(
    auth: Auth,
    port: u16,
    exposure: &PortExposure,
) -> Option<(Severity, &'static str)> {
    let is_plain = auth.port.number() == Some(port);
    if auth.password == Tristate::No && (is_plain || auth.client_certificates == Tristate::No) {
        return Some((Severity::High, "without a password: anybody who finds it has full access"));
    }
    let severity = if exposure.is_private { Severity::Info } else { Severity::Medium };
    is_plain.then_some((severity, "without TLS: the password and the data travel in the clear"))
}

pub(crate) fn find_port_exposures(
    scene: &Scene,
    services: &[&Value],
    redis: &Container,
    port: u16,
) -> Vec<PortExposure> {
    let workload = scene.workload();
    let mut exposures = Vec::new();
    // The workload's own fields come before the Services, since the webhook may deny a request for those fields.
    if scene.pod_spec()["hostNetwork"] == true {
        let place = workload.place(scene.pointer_in_pod_template("spec/hostNetwork"));
        exposures.push(PortExposure { name: "hostNetwork".to_owned(), place, is_private: false });
    }
    for (index, entry) in array_at(scene.container_json(redis), "/ports").iter().enumerate() {
        let has_host_port = entry["hostPort"].as_u64().is_some_and(|number| number != 0);
        if has_host_port && entry["containerPort"] == port && !text_at(entry, "/hostIP").starts_with("127.") {
            let place = workload.place(redis.at.join("ports").key(index).key("hostPort"));
            exposures.push(PortExposure { name: "a hostPort".to_owned(), place, is_private: false });
        }
    }
    for service in services.iter().filter(|service| scene.service_forwards_to_port(service, port)) {
        let has_own_type = matches!(text_at(service, "/spec/type"), "LoadBalancer" | "NodePort");
        let field = if has_own_type { "/spec/type" } else { "/spec/externalIPs" };
        let place = Place::new(ObjectRef::of(service), Pointer::new(field));
        exposures.push(PortExposure {
            name: format!("Service {}", place.object.name),
            place,
            is_private: is_restricted_load_balancer(service),
        });
    }
    exposures
}

fn is_restricted_load_balancer(service: &Value) -> bool {
    let ranges = array_at(service, "/spec/loadBalancerSourceRanges");
    let is_limited =
        !ranges.is_empty() && !ranges.iter().any(|range| range.as_str().is_some_and(|range| range.ends_with("/0")));
    let annotations = json::at(service, "/metadata/annotations").and_then(Value::as_object);
    let ends_tls = annotations.is_some_and(|annotations| annotations.keys().any(|key| key.ends_with("-ssl-cert")));
    is_internal_load_balancer(service) || (text_at(service, "/spec/type") == "LoadBalancer" && (is_limited || ends_tls))
}

#[cfg(test)]
mod tests {
    use super::ExposedOutside;
    use crate::rules::finding::fix::Severity::{self, High, Info, Medium};
    use crate::rules::testing::{Fixture, finds, passes, with_service};

    const BALANCER: &str = "type: LoadBalancer, ports: [{port: 6379}]";

    fn finding_severity(args: &str, service: &str) -> Option<Severity> {
        let objects = with_service(&format!("args: [{args}]"), "outside", &format!("{{{service}}}"));
        Fixture::new(&objects).findings_of_scene_rule(ExposedOutside {}).first().map(|finding| finding.severity)
    }

    #[test]
    fn the_severity_depends_on_the_protection_of_the_exposed_port() {
        let tls = "--port, '0', --tls-port, '6379'";
        assert_eq!(finding_severity("", BALANCER), Some(High));
        assert_eq!(finding_severity("--requirepass, x", BALANCER), Some(Medium));
        assert_eq!(finding_severity("--requirepass, x, --tls-port, '6380'", BALANCER), Some(Medium));
        assert_eq!(finding_severity(&format!("{tls}, --tls-auth-clients, 'no'"), BALANCER), Some(High));
        assert_eq!(finding_severity(tls, BALANCER), None);
        assert_eq!(finding_severity(&format!("{tls}, --tls-auth-clients, 'no', --requirepass, x"), BALANCER), None);
        assert_eq!(
            finding_severity("--tls-port, '6380'", "type: NodePort, ports: [{port: 6379, targetPort: 6380}]"),
            None
        );
    }

    #[test]
    fn a_private_balancer_excuses_only_the_lack_of_tls() {
        let limited = format!("{BALANCER}, loadBalancerSourceRanges: [10.0.0.0/8]");
        assert_eq!(finding_severity("--requirepass, x", &limited), Some(Info));
        assert_eq!(finding_severity("", &limited), Some(High));
        assert_eq!(
            finding_severity("--requirepass, x", &format!("{BALANCER}, loadBalancerSourceRanges: [0.0.0.0/0]")),
            Some(Medium)
        );
    }

    #[test]
    fn reports_every_kind_of_exposure() {
        finds::<ExposedOutside>("pod: {hostNetwork: true}", "hostNetwork opens port 6379");
        finds::<ExposedOutside>("ports: [{containerPort: 6379, hostPort: 7000}]", "a hostPort");
        assert_eq!(finding_severity("", "externalIPs: [192.0.2.1], ports: [{port: 6379}]"), Some(High));
        assert_eq!(
            finding_severity("", &format!("{BALANCER}, selector: {{statefulset.kubernetes.io/pod-name: cache-1}}")),
            Some(High)
        );
    }

    #[test]
    fn other_ports_and_pods_pass() {
        assert_eq!(finding_severity("", "type: LoadBalancer, ports: [{port: 9121}]"), None);
        assert_eq!(
            finding_severity("", &format!("{BALANCER}, selector: {{statefulset.kubernetes.io/pod-name: web-1}}")),
            None
        );
        passes::<ExposedOutside>("{args: [--bind, 127.0.0.1], pod: {hostNetwork: true}}");
    }
}
