//! The rule that reports a liveness probe which fails when another server is down.

use crate::kubernetes::{iter_strings_at, text_at};
use crate::rules::advice::chart_fix::{ChartFix, HelmAdvice};
use crate::rules::define::harm::Harm;
use crate::rules::define::info::FixSafety;
use crate::rules::define::profile::{AUDIT, Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::fix::{Fix, Severity};
use crate::rules::finding::{Finding, ViolationMessage};
use crate::rules::scene::{HostKind, Scene, StartupRole};
use crate::workload::{Container, Probe};

const CONNECTS_TO_OTHER_HOST: &str = "connects to another host";
const REQUIRES_QUORUM: &str = "requires a quorum of Sentinels";
/// The fields of Redis replies that show the state of other servers, each with its text for the finding's message.
const REPLY_FIELDS_ABOUT_OTHER_SERVERS: [(&str, &str); 3] = [
    ("master_link_status", "requires a link to the master"),
    ("primary_link_status", "requires a link to the master"),
    ("cluster_state", "requires the whole cluster to be up"),
];

rule! {
    /// The liveness probe fails when another server does
    ///
    /// ## What it checks
    /// The liveness probe of a server or Sentinel must ask only its own Pod. It must not connect to the master or a
    /// Service, or demand `master_link_status`, `cluster_state` or an OK from `SENTINEL CKQUORUM`. Plimsoll reads mounted
    /// scripts, and knows Bitnami's `ping_liveness_local_and_master.sh` by its name.
    ///
    /// ## Why it matters
    /// A restart can't repair another server. While the master is down, the kubelet restarts every replica, although
    /// the replicas could still serve reads or take over.
    ///
    /// ## Fails
    /// ```yaml
    /// args: [--replicaof, cart-master, "6379"]
    /// livenessProbe:
    ///   exec: {command: [sh, -c, "redis-cli ping && redis-cli -h cart-master ping"]}
    ///   initialDelaySeconds: 5
    ///   timeoutSeconds: 5
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// args: [--replicaof, cart-master, "6379"]
    /// livenessProbe:
    ///   exec: {command: [redis-cli, ping]}
    ///   initialDelaySeconds: 5
    ///   timeoutSeconds: 5
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// No automatic fix, but `fix --suggested` can write the advice. It does so for Bitnami's charts. Checks of other
    /// servers belong in the readiness probe.
    ///
    /// ## Sources
    /// Kubernetes, "Liveness, Readiness, and Startup Probes". The probe scripts of bitnami/redis 23.1.1.
    pub(crate) struct LivenessDependsOnOthers = RuleInfo {
        id: "liveness-depends-on-others",
        group: "probes",
        severity: Severity::Medium,
        fix: FixSafety::Display,
        profiles: Profiles::all(AUDIT).production(WARN).cache(WARN),
        harm: Some(Harm::ProbeKill),
        in_values: Some(advise_chart_values),
    }
}

impl SceneRule for LivenessDependsOnOthers {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let workload = scene.workload();
        for redis in workload.redis_containers() {
            let Some(liveness) = &redis.probes.liveness else { continue };
            let Some(dependency) = describe_dependency_on_other_server(scene, redis, liveness) else { continue };
            let message = ViolationMessage::with_container_label(
                &redis.name,
                format!("livenessProbe {dependency}: an outage elsewhere restarts this container in every Pod"),
            );
            // A readiness probe that demands a quorum would keep the second Pod from starting.
            let fix = Fix::display(if dependency == REQUIRES_QUORUM {
                "let the livenessProbe ping only its own Sentinel"
            } else {
                "let the livenessProbe ping only its own server; ask about others in the readinessProbe"
            });
            findings
                .push(Self::finding(workload, &redis.name, workload.place(liveness.at.clone()), message).with_fix(fix));
        }
    }
}

fn describe_dependency_on_other_server(scene: &Scene, redis: &Container, liveness: &Probe) -> Option<&'static str> {
    let hosts = ["/tcpSocket/host", "/httpGet/host"].map(|pointer| text_at(&liveness.declared, pointer));
    if hosts.iter().any(|host| !host.is_empty() && scene.classify_host(host) == HostKind::Other) {
        return Some(CONNECTS_TO_OTHER_HOST);
    }
    // This early return avoids reading the script, the slowest part of the rule. A command without any of these
    // substrings queries only its own Pod.
    let hints = ["/", "-h", "-u", "_stat", "quorum", "QUORUM"];
    if !iter_strings_at(&liveness.declared, "/exec/command").any(|word| hints.iter().any(|hint| word.contains(hint))) {
        return None;
    }
    let script = scene.parse_probe_script(redis, liveness);
    if script.calls.iter().any(|call| call.host == HostKind::Other && script.fails_if_call_cannot_connect(call)) {
        return Some(CONNECTS_TO_OTHER_HOST);
    }
    if script.fails_without_quorum() {
        return Some(REQUIRES_QUORUM);
    }
    // A probe that tests the role checks the replication link only on a replica, so it never fails on a fixed master.
    if script.contains_text_outside_echo("role")
        && matches!(scene.find_startup_role(), Some(StartupRole::Master))
        && !scene.is_watched_by_sentinels()
    {
        return None;
    }
    REPLY_FIELDS_ABOUT_OTHER_SERVERS
        .iter()
        .find(|(field, _)| script.requires_text_in_reply(field))
        .map(|(_, description)| *description)
}

/// Returns the Helm values that replace the liveness probe of Bitnami's replicas with one that pings only locally.
fn advise_chart_values(chart: &ChartFix) -> Option<HelmAdvice> {
    let prefix = chart.keys.section.probes?;
    let mut probe = chart.container.probes.liveness.as_ref()?.declared.clone();
    let command = probe.pointer_mut("/exec/command")?.as_array_mut()?.last_mut()?;
    let (folder, rest) = command.as_str()?.split_once("ping_liveness_local_and_")?;
    *command = format!("{folder}ping_liveness_local.sh {}", rest.split_once(' ')?.1).into();
    // Before version 17.2, Bitnami's chart ignores a custom probe while the built-in probe is enabled.
    chart.translate_suggestion_to_helm_advice(vec![
        chart.build_step_setting_helm_value(&format!("{prefix}livenessProbe.enabled"), false),
        chart.build_step_setting_helm_value(&format!("{prefix}customLivenessProbe"), probe),
    ])
}

#[cfg(test)]
mod tests {
    use super::LivenessDependsOnOthers as Rule;
    use crate::rules::testing::{finds, passes};

    fn with_liveness_script(script: &str) -> String {
        format!(
            "{{env: [{{name: UPSTREAM, value: cart-0.cart}}, {{name: SELF, value: localhost}}], \
             livenessProbe: {{exec: {{command: [sh, -c, '{script}']}}}}}}"
        )
    }

    #[test]
    fn another_host_is_found_however_it_is_named() {
        for script in [
            "redis-cli -h cart-master ping",
            "redis-cli -h $UPSTREAM ping | grep PONG",
            "redis-cli -h cart ping && redis-cli ping | grep PONG",
            "valkey-cli -h \"${REDIS_MASTER_HOST}\" ping || exit 1",
            "redis-cli -u redis://:secret@cart:6379/0 ping",
            "/health/ping_liveness_local_and_master.sh 5",
        ] {
            finds::<Rule>(&with_liveness_script(script), "connects to another host");
        }
        finds::<Rule>("livenessProbe: {tcpSocket: {host: cart-master, port: 6379}}", "connects to another host");
    }

    #[test]
    fn reports_a_probe_that_requires_the_master_link_or_the_cluster_state() {
        finds::<Rule>(
            &with_liveness_script("redis-cli info replication | grep master_link_status:up"),
            "a link to the master",
        );
        finds::<Rule>(&with_liveness_script("redis-cli cluster info | grep -q cluster_state:ok"), "the whole cluster");
    }

    #[test]
    fn reports_a_probe_that_fails_without_a_quorum() {
        for script in ["redis-cli -e -p 26379 sentinel ckquorum cart", "redis-cli SENTINEL CKQUORUM cart | grep -q OK"]
        {
            finds::<Rule>(&with_liveness_script(script), "a quorum of Sentinels");
        }
        for script in [
            "redis-cli sentinel ckquorum cart",
            "redis-cli -e sentinel ckquorum cart || true",
            "redis-cli sentinel ckquorum cart | grep -e OK -e NOQUORUM",
        ] {
            passes::<Rule>(&with_liveness_script(script));
        }
    }

    #[test]
    fn accepts_a_replica_only_check_on_a_standalone_master() {
        let probe = with_liveness_script(
            "if redis-cli info | grep -q role:slave; then redis-cli info | grep -q master_link_status:up || exit 1; fi",
        );
        passes::<Rule>(&probe);
        finds::<Rule>(&probe.replacen('{', "{args: [--replicaof, cart, '6379'], ", 1), "a link to the master");
    }

    #[test]
    fn accepts_calls_to_the_own_pod_and_calls_whose_result_is_ignored() {
        for script in [
            "redis-cli -h $(hostname) ping",
            "redis-cli -h $SELF ping && redis-cli -h ::1 ping",
            "redis-cli -h $POD_IP ping",
            "redis-cli -h $HOSTNAME.cache ping",
            "redis-cli -h cache-0.cache ping",
            "redis-cli -h cart-master ping || true",
            "redis-cli -h cart-master ping; redis-cli ping",
            "/health/ping_liveness_local.sh 5",
        ] {
            passes::<Rule>(&with_liveness_script(script));
        }
        passes::<Rule>("readinessProbe: {exec: {command: [redis-cli, -h, cart-master, ping]}}");
    }

    #[test]
    fn mounted_scripts_are_read_with_those_that_they_call() {
        let mounted = "{livenessProbe: {exec: {command: [bash, /health/live.sh]}}, \
            volumeMounts: [{name: h, mountPath: /health}], pod: {volumes: [{name: h, configMap: {name: h}}]}}\n---\n\
            {apiVersion: v1, kind: ConfigMap, metadata: {name: h, namespace: shop}, \
             data: {live.sh: '$(dirname $0)/peer.sh || exit 1', peer.sh: 'redis-cli -h cart ping'}}";
        finds::<Rule>(mounted, "connects to another host");
        passes::<Rule>(&mounted.replace("-h cart", "-h 127.0.0.1"));
        passes::<Rule>(&mounted.replace("redis-cli -h cart ping", "/health/live.sh"));
    }
}
