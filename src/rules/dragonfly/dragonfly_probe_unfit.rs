//! A Dragonfly without a readiness probe, or with a liveness probe that restarts a healthy server.

use crate::kubernetes::{Pointer, array_at, strings_at};
use crate::rules::advice::step::AdviceStep;
use crate::rules::define::harm::Harm;
use crate::rules::define::info::FixSafety;
use crate::rules::define::profile::{AUDIT, Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::fix::{Fix, Severity};
use crate::rules::finding::{Finding, ViolationMessage};
use crate::rules::scene::{DragonflyServer, Scene};

rule! {
    /// Dragonfly's probes are missing, or restart a healthy server
    ///
    /// ## What it checks
    /// The rule reports these cases:
    ///
    /// - There is no readiness probe (low).
    /// - A liveness probe waits for an answer, and has a timeout below 5 s (low).
    /// - A liveness probe demands PONG from a server that has a claim and no startup probe (medium).
    ///
    /// The probes of Dragonfly's chart and operator pass.
    ///
    /// ## Why it matters
    /// Without a readiness probe, clients come before the port is open. A slow command delays the other connections of its
    /// thread. While it loads a snapshot, Dragonfly answers PING with an error, so a long load may never end.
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
    /// readinessProbe: {tcpSocket: {port: 6379}}
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// No automatic fix, but `fix --suggested` can write the advice.
    /// A changed probe restarts the Pods.
    ///
    /// ## Sources
    /// Read in dragonflydb/dragonfly f8eca6d (`src/server/main_service.cc`, `contrib/charts`) and dragonfly-operator b28637d.
    pub(crate) struct DragonflyProbeUnfit = RuleInfo {
        id: "dragonfly-probe-unfit",
        group: "dragonfly",
        severity: Severity::Low,
        fix: FixSafety::Display,
        profiles: Profiles::all(AUDIT).production(WARN),
        harm: Some(Harm::ProbeKill),
    }
}

/// The probe timeout that Dragonfly's Helm chart and operator set, in seconds.
const TIMEOUT_SECONDS: i64 = 5;

impl SceneRule for DragonflyProbeUnfit {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        for server in scene.list_dragonfly_servers() {
            let (probes, prefix) = (&server.container.probes, server.keys.probes_prefix);
            if let Some(port) = server.port_reachable_by_other_pods("")
                && probes.readiness.is_none()
            {
                let message = ViolationMessage::with_container_as_subject(
                    &server.container.name,
                    "has no readinessProbe: it gets clients before it can answer them",
                );
                let fix = propose_readiness_probe(&server, port);
                findings.push(
                    build_probe_finding(scene, &server, "readiness", &server.container.at, message).with_fix(fix),
                );
            }
            let Some(probe) = probes.liveness.as_ref().filter(|probe| !probe.is_open) else { continue };
            if probe.timeout_seconds < TIMEOUT_SECONDS && probe.declared.get("tcpSocket").is_none() {
                let message = ViolationMessage::with_container_label(
                    &server.container.name,
                    format!(
                        "its livenessProbe times out after {} s, and can restart a busy server",
                        probe.timeout_seconds
                    ),
                );
                let fix = if server.keys.are_helm_values {
                    server.build_manual_fix(&format!("set {prefix}livenessProbe.timeoutSeconds to {TIMEOUT_SECONDS}"))
                } else {
                    server.build_manual_advice(vec![
                        AdviceStep::set_workload_field(probe.at.key("timeoutSeconds"), TIMEOUT_SECONDS).into(),
                    ])
                };
                findings.push(build_probe_finding(scene, &server, "timeout", &probe.at, message).with_fix(fix));
            }
            let command = strings_at(&probe.declared, "/exec/command").join(" ");
            if command.contains("PONG")
                && !command.contains("LOADING")
                && probes.startup.is_none()
                && has_persistent_volume_claim(scene)
            {
                let message = ViolationMessage::with_container_label(
                    &server.container.name,
                    "its livenessProbe demands PONG, and restarts a server that is still loading its snapshot",
                );
                let fix = server.build_manual_fix(&format!("accept LOADING too, or add {prefix}startupProbe"));
                findings.push(
                    build_probe_finding(scene, &server, "loading", &probe.at, message)
                        .with_severity(Severity::Medium)
                        .with_fix(fix),
                );
            }
        }
    }
}

fn propose_readiness_probe(server: &DragonflyServer, port: u16) -> Fix {
    if server.keys.are_helm_values {
        let prefix = server.keys.probes_prefix;
        return server.build_manual_fix(&format!("add {prefix}readinessProbe with a tcpSocket on port {port}"));
    }
    let at = server.container.at.key("readinessProbe");
    server.build_manual_advice(vec![AdviceStep::ReadinessProbe { at, port: Some(port), ping_port: None }.into()])
}

fn build_probe_finding(
    scene: &Scene,
    server: &DragonflyServer,
    topic: &str,
    at: &Pointer,
    message: ViolationMessage,
) -> Finding {
    let (workload, name) = (scene.workload(), &server.container.name);
    DragonflyProbeUnfit::finding(workload, &format!("{name}/{topic}"), workload.place(at.clone()), message)
}

fn has_persistent_volume_claim(scene: &Scene) -> bool {
    !array_at(scene.object(), "/spec/volumeClaimTemplates").is_empty()
        || array_at(scene.pod_spec(), "/volumes").iter().any(|volume| volume.get("persistentVolumeClaim").is_some())
}
