//! A Dragonfly server that accepts clients without a password.

use crate::rules::define::info::FixSafety;
use crate::rules::define::profile::{DENY, Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::fix::Severity;
use crate::rules::finding::{Finding, ViolationMessage};
use crate::rules::scene::{DragonflyServer, Scene};

rule! {
    /// Dragonfly requires no password
    ///
    /// ## What it checks
    /// The rule reports a Dragonfly that gets no password from `--requirepass`, the variable `DFLY_requirepass`, or the
    /// operator's `authentication.passwordFromSecret`. A server with an ACL file, with TLS, or on a loopback address passes. The
    /// admin port is not checked here, because the operator uses it without a password.
    ///
    /// The rule also reports `--memcached_port` and the operator's `memcachedPort`. Since v1.31 that port ignores the password, so
    /// it passes only with TLS and a CA for client certificates.
    ///
    /// ## Why it matters
    /// Whoever reaches the port can read, change and delete all data. In a container, Dragonfly has no protected mode.
    ///
    /// ## Fails
    /// ```yaml
    /// name: dragonfly
    /// image: ghcr.io/dragonflydb/dragonfly:v1.40.1
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// name: dragonfly
    /// image: ghcr.io/dragonflydb/dragonfly:v1.40.1
    /// env: [{name: DFLY_requirepass, valueFrom: {secretKeyRef: {name: cache, key: password}}}]
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// Manual fix: clients need the password before the server demands it.
    ///
    /// ## Sources
    /// Read in dragonflydb/dragonfly f8eca6d, `src/server/acl/user_registry.cc` and `dfly_main.cc`.
    pub(crate) struct DragonflyAuthMissing = RuleInfo {
        id: "dragonfly-auth-missing",
        group: "dragonfly",
        severity: Severity::High,
        fix: FixSafety::Display,
        profiles: Profiles::all(WARN).production(DENY),
        finds_no_password: true,
    }
}

impl SceneRule for DragonflyAuthMissing {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let workload = scene.workload();
        for server in
            scene.list_dragonfly_servers().iter().filter(|server| server.port_reachable_by_other_pods("").is_some())
        {
            if !server.accepts_unauthenticated_clients() {
                findings.extend(check_memcached_port_without_password(scene, server));
                continue;
            }
            let name = &server.container.name;
            let message = ViolationMessage::with_container_as_subject(
                name,
                "requires no password: anyone who can connect can read and delete all data",
            );
            let finding = Self::finding(workload, name, workload.place(server.container.at.clone()), message);
            findings.push(
                finding
                    .with_fix(server.build_manual_fix(server.keys.password_advice))
                    .with_risk_of_advice("clients without the password are cut off"),
            );
        }
    }
}

fn check_memcached_port_without_password(scene: &Scene, server: &DragonflyServer) -> Option<Finding> {
    let port = server.unauthenticated_memcached_port()?;
    let name = &server.container.name;
    let at = server.flags.get_effective_value("memcached_port").value()?.origin.clone();
    let text =
        format!("requires no password on its memcached port {port}: anyone who can connect can read and delete data");
    let finding = DragonflyAuthMissing::finding(
        scene.workload(),
        &format!("{name}/memcached"),
        at,
        ViolationMessage::with_container_as_subject(name, text),
    );
    Some(finding.with_fix(server.build_manual_fix("remove the memcached port, or require client certificates")))
}
