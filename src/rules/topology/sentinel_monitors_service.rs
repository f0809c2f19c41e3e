//! Reports Sentinels that monitor a Service which balances connections over several Pods.

use crate::kubernetes::text_at;
use crate::rules::define::info::FixSafety;
use crate::rules::define::profile::{DENY, Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::fix::{Fix, Severity};
use crate::rules::finding::remark::WRONG_MASTER_RISK;
use crate::rules::finding::{Finding, ViolationMessage};
use crate::rules::scene::{Scene, count_pods, is_headless};
use crate::workload::Role;

rule! {
    /// Sentinel monitors a Service that leads to several Pods
    ///
    /// ## What it checks
    /// The host in `sentinel monitor` must not be the name or the cluster IP of a Service that balances over several
    /// Pods. A Service for one Pod passes, as in the chart redis-ha, and so does a Pod's name under a headless Service.
    ///
    /// The webhook checks only a StatefulSet's governing Service.
    ///
    /// ## Why it matters
    /// Each connection to such an address reaches another server. The Sentinels take a replica for the master, or never
    /// notice that the master is gone, and may tell the master to replicate from itself.
    ///
    /// ## Fails
    /// ```yaml
    /// command: [sh, -c]
    /// args:
    ///   - |
    ///     printf 'sentinel resolve-hostnames yes\nsentinel monitor main cart 6379 2\n' > /tmp/s.conf
    ///     exec redis-sentinel /tmp/s.conf
    /// ---
    /// apiVersion: apps/v1
    /// kind: StatefulSet
    /// metadata: {name: cart, namespace: shop}
    /// spec:
    ///   replicas: 3
    ///   serviceName: cart-nodes
    ///   selector: {matchLabels: {app: cart}}
    ///   template:
    ///     metadata: {labels: {app: cart}}
    ///     spec: {containers: [{name: redis, image: "redis:7.4"}]}
    /// ---
    /// apiVersion: v1
    /// kind: Service
    /// metadata: {name: cart, namespace: shop}
    /// spec: {selector: {app: cart}, ports: [{port: 6379}]}
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// command: [sh, -c]
    /// args:
    ///   - |
    ///     printf 'sentinel resolve-hostnames yes\nsentinel monitor main cart-0.cart-nodes 6379 2\n' > /tmp/s.conf
    ///     exec redis-sentinel /tmp/s.conf
    /// ---
    /// apiVersion: apps/v1
    /// kind: StatefulSet
    /// metadata: {name: cart, namespace: shop}
    /// spec:
    ///   replicas: 3
    ///   serviceName: cart-nodes
    ///   selector: {matchLabels: {app: cart}}
    ///   template:
    ///     metadata: {labels: {app: cart}}
    ///     spec: {containers: [{name: redis, image: "redis:7.4"}]}
    /// ---
    /// apiVersion: v1
    /// kind: Service
    /// metadata: {name: cart, namespace: shop}
    /// spec: {selector: {app: cart}, ports: [{port: 6379}]}
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// Manual fix: running Sentinels keep the old address until they are restarted without their file.
    ///
    /// ## Sources
    /// Redis, "High availability with Redis Sentinel", "Sentinel, Docker, NAT, and possible issues".
    pub(crate) struct SentinelMonitorsService = RuleInfo {
        id: "sentinel-monitors-service",
        group: "topology",
        severity: Severity::High,
        fix: FixSafety::Display,
        profiles: Profiles::all(WARN).production(DENY),
        needs: &["Service"],
    }
}

impl SceneRule for SentinelMonitorsService {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let workload = scene.workload();
        let Some(sentinels) = &workload.sentinels else { return };
        if scene.custom_resource_kind().is_some() {
            return;
        }
        let Some(sentinel) = workload.containers.iter().find(|container| container.role == Role::Sentinel) else {
            return;
        };
        for master in &sentinels.masters {
            let host = scene.resolve_host(&master.host);
            let Some(service) = host.service.filter(|service| !is_headless(service)) else {
                continue;
            };
            let own_workload = host.may_refer_to_workload(scene.object()).then(|| scene.object());
            let workloads = scene.list_workloads_behind_host(&master.host).into_iter().chain(own_workload);
            let pods = workloads.filter_map(count_pods).fold(0, u64::saturating_add);
            if pods > 1 {
                let name = text_at(service, "/metadata/name");
                let message = ViolationMessage::with_container_label(
                    &sentinel.name,
                    format!(
                        "the Sentinels monitor Service {name}, which routes to any of {pods} Pods, \
                     so they can't tell which one is the master"
                    ),
                );
                let fix = Fix::display("monitor one Pod by its name under a headless Service, as in `cart-0.cart`");
                findings.push(
                    Self::finding(workload, &sentinel.name, master.quorum.origin.clone(), message)
                        .with_fix(fix)
                        .with_risk_of_advice(WRONG_MASTER_RISK),
                );
                return;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::SentinelMonitorsService;
    use crate::rules::testing::replication_fixtures::{
        master_or_replica_container_yaml, sentinel_container_yaml, service_yaml, stateful_set_yaml,
    };
    use crate::rules::testing::{finds, passes};

    fn watching(host: &str, spec: &str) -> String {
        stateful_set_yaml("cart", 3, &[master_or_replica_container_yaml("", "")])
            + &stateful_set_yaml("watch", 3, &[sentinel_container_yaml(host, "")])
            + &service_yaml("store", spec)
    }

    #[test]
    fn a_service_is_found_by_name_address_or_variable() {
        for host in ["store", "store.shop", "store.shop.svc.cluster.local", "10.96.0.7", "$STORE_SERVICE_HOST"] {
            finds::<SentinelMonitorsService>(
                &watching(host, "clusterIP: 10.96.0.7, selector: {app: cart}"),
                "Service store, which routes to any of 3",
            );
        }
        passes::<SentinelMonitorsService>(&watching("store.other.svc", "selector: {app: cart}"));
    }

    #[test]
    fn an_address_of_one_pod_passes() {
        passes::<SentinelMonitorsService>(&watching(
            "store",
            "selector: {app: cart, statefulset.kubernetes.io/pod-name: cart-0}",
        ));
        passes::<SentinelMonitorsService>(&watching("store", "selector: {app: cart, role: master}"));
        passes::<SentinelMonitorsService>(&watching("cart-0.store", "selector: {app: cart}"));
        passes::<SentinelMonitorsService>(&watching("store", "clusterIP: None, selector: {app: cart}"));
        passes::<SentinelMonitorsService>(&watching("store", "selector: {app: cart}").replacen(
            "replicas: 3",
            "replicas: 1",
            1,
        ));
    }
}
