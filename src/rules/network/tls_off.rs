//! The rule that reports a server or Sentinel without TLS.

use crate::rules::define::info::FixSafety;
use crate::rules::define::profile::{OFF, Profiles};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::fix::{Fix, Severity};
use crate::rules::finding::{Finding, ViolationMessage};
use crate::rules::scene::{Scene, Tristate};

rule! {
    /// A server or Sentinel has no TLS port
    ///
    /// ## What it checks
    /// Each server and Sentinel that other Pods can reach has a `tls-port`. Operators' resources are not checked. No shipped
    /// profile turns this rule on.
    ///
    /// ## Why it matters
    /// Passwords and data cross the cluster's network in the clear, unless a mesh or the network plugin encrypts it. Some
    /// standards demand encryption in transit.
    ///
    /// ## Fails
    /// ```yaml
    /// args: [--port, "6379"]
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// args: [--port, "0", --tls-port, "6379", --tls-cert-file, /tls/tls.crt, --tls-key-file, /tls/tls.key]
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// Manual fix: clients, probes, replicas and the exporter all have to switch.
    ///
    /// ## Sources
    /// Redis, "TLS".
    pub(crate) struct TlsOff = RuleInfo {
        id: "tls-off",
        group: "network",
        severity: Severity::Info,
        fix: FixSafety::Display,
        profiles: Profiles::all(OFF),
    }
}

impl SceneRule for TlsOff {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let workload = scene.workload();
        // An operator's custom resource is skipped, because its model lacks the TLS settings.
        if scene.custom_resource_kind().is_some() {
            return;
        }
        for redis in workload.redis_containers() {
            if scene.ports_and_auth(redis).tls == Tristate::No && scene.find_local_only_reason(redis).is_none() {
                let message = ViolationMessage::with_container_as_subject(
                    &redis.name,
                    "has no TLS port: its traffic is not encrypted",
                );
                let fix = Fix::display(
                    "set tls-port with a certificate, and `port 0` once all clients, replicas and probes use it",
                );
                findings.push(
                    Self::finding(workload, &redis.name, workload.place(redis.at.clone()), message).with_fix(fix),
                );
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::TlsOff;
    use crate::rules::testing::{finds, passes};

    #[test]
    fn bitnamis_variable_turns_tls_on() {
        finds::<TlsOff>("image: bitnami/valkey:8.1", "no TLS port");
        passes::<TlsOff>("{image: 'bitnami/valkey:8.1', env: [{name: VALKEY_TLS_ENABLED, value: 'yes'}]}");
    }

    #[test]
    fn local_and_unknown_servers_pass() {
        passes::<TlsOff>("args: [--bind, 127.0.0.1]");
        passes::<TlsOff>("args: [/etc/secret/redis.conf]");
    }
}
