//! A Dragonfly that can be reached from outside the cluster, without a password or without TLS.

use crate::rules::define::harm::Harm;
use crate::rules::define::info::FixSafety;
use crate::rules::define::profile::{Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::Finding;
use crate::rules::finding::fix::Severity;
use crate::rules::finding::remark::EXTERNAL_CLIENTS_CUT_OFF_RISK;
use crate::rules::network::exposed_outside::{DENY_UNLESS_PRIVATE, find_port_exposures};
use crate::rules::scene::{DragonflyServer, Scene, Tristate};

rule! {
    /// Dragonfly's port is open outside the cluster without a password or TLS
    ///
    /// ## What it checks
    /// The rule reports the main port and the admin port if a `LoadBalancer` or `NodePort` Service, `externalIPs`, `hostNetwork` or
    /// a `hostPort` opens them. The operator's `serviceSpec` counts too. NetworkPolicies are not considered.
    ///
    /// - A port without a password is high. So are an admin port with `--admin_nopass`, and the memcached port, which
    ///   [ignores the password](dragonfly-auth-missing.md).
    /// - A port with a password but without TLS is medium. It is only info behind a load balancer that is internal, limits its
    ///   source ranges or terminates TLS.
    ///
    /// ## Why it matters
    /// Scanners find an open port 6379 within hours. Without TLS the password and all data cross the network in the clear.
    ///
    /// ## Fails
    /// ```yaml
    /// name: dragonfly
    /// image: ghcr.io/dragonflydb/dragonfly:v1.40.1
    /// ports: [{containerPort: 6379, hostPort: 6379}]
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// name: dragonfly
    /// image: ghcr.io/dragonflydb/dragonfly:v1.40.1
    /// ports: [{containerPort: 6379}]
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// Manual fix: clients outside lose their connection.
    ///
    /// ## Sources
    /// Read in dragonflydb/dragonfly f8eca6d (`src/server/main_service.cc`) and dragonfly-operator b28637d.
    pub(crate) struct DragonflyExposedOutside = RuleInfo {
        id: "dragonfly-exposed-outside",
        group: "dragonfly",
        severity: Severity::High,
        fix: FixSafety::Display,
        profiles: Profiles::all(WARN).production(DENY_UNLESS_PRIVATE).cache(DENY_UNLESS_PRIVATE),
        needs: &["Service"],
        harm: Some(Harm::Intrusion),
        lists_services: true,
    }
}

impl SceneRule for DragonflyExposedOutside {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let mut exposures = Vec::new();
        for server in scene.list_dragonfly_servers() {
            report_exposures_of_port(&mut exposures, scene, &server, "");
            report_exposures_of_port(&mut exposures, scene, &server, "admin_");
            findings.extend(check_memcached_port_exposed(scene, &server));
        }
        findings.extend(exposures.into_iter().rev().max_by_key(|finding| finding.severity));
    }
}

/// Adds a finding for each route from outside the cluster to one Dragonfly port that lacks a password or TLS.
/// `port_flag_prefix` is `admin_` for the admin port, and empty for the main port.
fn report_exposures_of_port(
    exposures: &mut Vec<Finding>,
    scene: &Scene,
    server: &DragonflyServer,
    port_flag_prefix: &str,
) {
    let Some(port) = server.port_reachable_by_other_pods(port_flag_prefix) else { return };
    let is_admin = !port_flag_prefix.is_empty();
    let is_open = server.accepts_unauthenticated_clients()
        || (is_admin && server.is_flag_enabled("admin_nopass") == Tristate::Yes);
    let is_plain = server.is_flag_enabled("tls") == Tristate::No
        || (is_admin && server.is_flag_enabled("no_tls_on_admin_port") == Tristate::Yes);
    if !is_open && !is_plain {
        return;
    }
    for entrance in find_port_exposures(scene, &scene.list_externally_exposed_services(), server.container, port) {
        let in_clear = "without TLS: the password and the data travel in the clear";
        let (severity, weakness) = match (is_open, entrance.is_private) {
            (true, _) => (Severity::High, "without a password: anybody who finds it has full access"),
            (false, false) => (Severity::Medium, in_clear),
            (false, true) => (Severity::Info, in_clear),
        };
        let message = format!("{} opens Dragonfly's port {port} outside the cluster, {weakness}", entrance.name);
        let advice = if is_admin {
            "keep the admin port inside the cluster".to_owned()
        } else {
            format!("{}, or require a password and TLS", server.keys.internal_only_advice)
        };
        let finding = DragonflyExposedOutside::finding(scene.workload(), "exposure", entrance.place, message);
        // A missing password gets a larger gap, so that the ratchet sees an update that removes the password as worse.
        exposures.push(
            finding
                .with_severity(severity)
                .with_gap_to_allowed_value(if is_open { 1.0 } else { 0.0 })
                .with_fix(server.build_manual_fix(&advice))
                .with_risk_of_advice(EXTERNAL_CLIENTS_CUT_OFF_RISK),
        );
    }
}

fn check_memcached_port_exposed(scene: &Scene, server: &DragonflyServer) -> Option<Finding> {
    let port = server.unauthenticated_memcached_port()?;
    let entrance = find_port_exposures(scene, &scene.list_externally_exposed_services(), server.container, port)
        .into_iter()
        .next()?;
    let message = format!(
        "{} opens Dragonfly's memcached port {port} outside the cluster, and that port asks for no password",
        entrance.name
    );
    let subject = format!("{}/memcached", server.container.name);
    let finding = DragonflyExposedOutside::finding(scene.workload(), &subject, entrance.place, message);
    Some(finding.with_fix(
        server.build_manual_fix(&format!("{}, or remove the memcached port", server.keys.internal_only_advice)),
    ))
}
