//! The rule that reports a server or Sentinel without a readiness probe.

use crate::kubernetes::array_at;
use crate::rules::advice::chart_fix::ChartTopic;
use crate::rules::advice::step::AdviceStep;
use crate::rules::define::info::{FixSafety, Stage};
use crate::rules::define::profile::{AUDIT, Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::applicability::Applicability;
use crate::rules::finding::fix::{Fix, Severity};
use crate::rules::finding::remark::ViolationRemark;
use crate::rules::finding::{Finding, ViolationMessage};
use crate::rules::scene::Scene;
use crate::workload::{ChartRelease, Container, Fact, Role};

rule! {
    /// A server has no readiness probe
    ///
    /// ## What it checks
    /// Each server must have a readinessProbe, and so must a Sentinel in a Pod without a server. The rule demands no
    /// liveness probe, because Redis exits when it fails. The finding is info if a known chart has no value for probes.
    /// Operators add their own probes, so their workloads are not checked.
    ///
    /// ## Why it matters
    /// Without one, a Pod is ready as soon as its process starts. Its Service sends clients to a server that does not
    /// answer yet, and a rollout stops the next Pod at once.
    ///
    /// ## Fails
    /// ```yaml
    /// livenessProbe: {tcpSocket: {port: 6379}, initialDelaySeconds: 5, timeoutSeconds: 5}
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// livenessProbe: {tcpSocket: {port: 6379}, initialDelaySeconds: 5, timeoutSeconds: 5}
    /// readinessProbe:
    ///   exec: {command: [sh, -c, "redis-cli ping | grep -q PONG"]}
    ///   timeoutSeconds: 5
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// Unsafe: a probe that fails takes the Pod out of its Services. The fix adds a tcpSocket probe, which needs no
    /// password. A probe that demands PONG is better, since it also waits until the data set is loaded.
    ///
    /// ## Sources
    /// Kubernetes, "Configure Liveness, Readiness and Startup Probes".
    pub(crate) struct ProbeMissing = RuleInfo {
        id: "probe-missing",
        group: "probes",
        severity: Severity::Low,
        fix: FixSafety::Unsafe,
        profiles: Profiles::all(AUDIT).production(WARN),
        stage: Some(Stage::Probes),
        chart_topic: Some(ChartTopic::Probes),
    }
}

const SERVER_PORT: u16 = 6379;
const SENTINEL_PORT: u16 = 26379;

impl SceneRule for ProbeMissing {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let workload = scene.workload();
        if scene.custom_resource_kind().is_some() {
            return;
        }
        let role = if workload.servers().next().is_some() { Role::Server } else { Role::Sentinel };
        for redis in workload.containers.iter().filter(|redis| redis.role == role && redis.probes.readiness.is_none()) {
            let port = scene.ports_and_auth(redis).open_ports().next().filter(|_| listens_on_pod_ip(redis));
            let applicability = if port.is_some() { Applicability::Unsafe } else { Applicability::Display };
            let known_port = find_non_tls_port(scene, redis);
            let is_guessed = port.is_none() && known_port.is_none() && role == Role::Sentinel;
            let ping_port =
                if is_guessed { Some(SENTINEL_PORT) } else { known_port.filter(|port| *port != SERVER_PORT) };
            let step = AdviceStep::ReadinessProbe { at: redis.at.key("readinessProbe"), port, ping_port };
            let mut fix = Fix::from_step(applicability, step);
            if is_guessed {
                fix = fix.with_remark(ViolationRemark::FixAssumption("if that is its port".to_owned()));
            }
            let message = ViolationMessage::with_container_as_subject(
                &redis.name,
                "has no readinessProbe: it gets clients before it can answer them",
            );
            let section = ChartRelease::recognise_from_workload(scene.object(), &redis.name)
                .and_then(|release| release.values_section_of_server_or_sentinel(false));
            let severity =
                if section.is_some_and(|keys| keys.probes.is_none()) { Severity::Info } else { Severity::Low };
            let finding = Self::finding(workload, &redis.name, workload.place(redis.at.clone()), message);
            findings.push(finding.with_severity(severity).with_fix(fix));
        }
    }
}

/// Returns the non-TLS port from the Redis configuration, or else the container's only declared `containerPort`.
fn find_non_tls_port(scene: &Scene, redis: &Container) -> Option<u16> {
    if let Some(port) = scene.ports_and_auth(redis).port.number().or_else(|| scene.find_port_in_sentinel_sources()) {
        return Some(port);
    }
    let [declared] = array_at(scene.container_json(redis), "/ports") else { return None };
    u16::try_from(declared["containerPort"].as_u64()?).ok()
}

/// Returns true if Redis is known to listen on the Pod's IP address, to which the kubelet connects for a TCP probe.
fn listens_on_pod_ip(redis: &Container) -> bool {
    match redis.config.as_ref().map(|config| config.directive("bind")) {
        Some(Fact::Set(addresses)) => addresses.value.split(' ').any(|address| matches!(address, "*" | "0.0.0.0")),
        Some(Fact::Unset) => true,
        Some(Fact::Unknown(_)) | None => false,
    }
}

#[cfg(test)]
mod tests {
    use super::ProbeMissing;
    use crate::rules::testing::replication_fixtures::master_discovering_sentinels_yaml;
    use crate::rules::testing::{advises, finds, passes, shows};

    #[test]
    fn requires_only_a_readiness_probe() {
        finds::<ProbeMissing>("{}", "has no readinessProbe");
        finds::<ProbeMissing>("command: [redis-sentinel, /etc/sentinel.conf]", "has no readinessProbe");
        passes::<ProbeMissing>("readinessProbe: {tcpSocket: {port: 6379}}");
    }

    #[test]
    fn the_fix_names_a_port_that_the_kubelet_reaches() {
        advises::<ProbeMissing>("args: [--port, '6380']", "tcpSocket on port 6380");
        advises::<ProbeMissing>("args: [--port, '0', --tls-port, '6390']", "tcpSocket on port 6390");
        shows::<ProbeMissing>("args: [--bind, 127.0.0.1]");
        shows::<ProbeMissing>("args: [/unseen/redis.conf]");
    }

    #[test]
    fn the_advised_ping_command_includes_the_port() {
        advises::<ProbeMissing>("args: [--bind, 127.0.0.1]", "`redis-cli ping`");
        advises::<ProbeMissing>("args: [--bind, 127.0.0.1, --port, '6380']", "`redis-cli -p 6380 ping`");
        advises::<ProbeMissing>("{args: [/unseen/redis.conf], ports: [{containerPort: 7000}]}", "-p 7000 ping");
        advises::<ProbeMissing>(&master_discovering_sentinels_yaml("cart", ""), "5000");
        advises::<ProbeMissing>(
            "command: [redis-sentinel, /unseen.conf]",
            "-p 26379 ping` and expects PONG, if that is",
        );
    }
}
