//! Checks the network path from a replica or Sentinel to its master: the host name, the NetworkPolicies and the port.

use std::net::IpAddr;

use serde_json::Value;

use super::answers::Port;
use super::links::{MasterLink, MasterWorkload, UNKNOWN_HOST};
use super::lists::Scene;
use super::network_policies::TrafficDirection;
use super::probes::HostKind;
use super::scripts::CommandScope;
use crate::kubernetes::{
    ObjectRef, Seen, array_at, is_dns_label, json, service_selects_labels, string_in_map, text_at,
};
use crate::redis::has_placeholder;
use crate::workload::Topology;

/// The ports of a cluster's DNS Pods. OpenShift's DNS Pods listen on 5353.
const DNS_PORTS: [u64; 2] = [53, 5353];

/// The reason why a connection does not reach the master. In each variant, `policy` is a NetworkPolicy that isolates
/// the Pods.
#[derive(Debug, Clone, Copy)]
pub(crate) enum ConnectionBlocker<'a> {
    /// No egress rule allows traffic to the master. `port` is the master's port, if it is known.
    Egress {
        policy: &'a Value,
        port: Option<u16>,
    },
    Dns {
        policy: &'a Value,
    },
    Ingress {
        policy: &'a Value,
    },
    /// The master's Pod does not listen on `port`. `open` is a port that the master does listen on.
    ClosedPort {
        port: u16,
        open: u16,
    },
    /// The host name refers to a Service in another namespace, but the Service exists only in the workload's own
    /// namespace.
    OtherNamespace,
    /// The cluster lacks the Service that the host name needs.
    MissingService,
}

impl<'a> Scene<'a> {
    /// Returns the first problem that keeps a replica or Sentinel from connecting to its master.
    pub(crate) fn find_connection_blocker(&self, link: &MasterLink) -> Option<ConnectionBlocker<'a>> {
        let name = self.read_master_host_name(link);
        if name.as_deref().is_some_and(|name| self.host_has_wrong_namespace(name)) {
            return Some(ConnectionBlocker::OtherNamespace);
        }
        if name.as_deref().is_some_and(|name| self.is_service_of_host_missing(name)) {
            return Some(ConnectionBlocker::MissingService);
        }
        let master = self.find_master_workload(link);
        let is_own = matches!(master, Some(MasterWorkload::Own));
        let master = master.as_ref().map(|master| self.scene_for_master(master));
        let port = master.as_ref().and_then(|master| self.resolve_master_pod_port(link, master));
        if let (Some(master), Some(port)) = (&master, port)
            && let Some(open) = master.find_listening_port_if_given_is_closed(port)
        {
            return Some(ConnectionBlocker::ClosedPort { port, open });
        }
        let is_local = if is_own {
            self.workload().replicas.value().is_none_or(|pods| *pods <= 1)
        } else {
            link.host.is_some_and(|host| self.classify_host(host) == HostKind::OwnPod)
        };
        // NetworkPolicies don't apply within a Pod, and most network plugins ignore Pods on the host network.
        if is_local || self.pod_spec()["hostNetwork"] == true {
            return None;
        }
        let policies = self.list_isolating_network_policies(TrafficDirection::Egress)?;
        if let Some(policy) = policies.first().copied() {
            let rules: Vec<&Value> =
                policies.iter().flat_map(|policy| TrafficDirection::Egress.rules_in_policy(policy)).collect();
            if !rules.iter().any(|rule| egress_rule_may_allow_master(rule, master.as_ref(), port)) {
                return Some(ConnectionBlocker::Egress {
                    policy,
                    port: port.or_else(|| master?.server_ports().first().copied()),
                });
            }
            if name.is_some_and(|name| self.host_needs_cluster_dns(&name))
                && !rules.iter().any(|rule| self.egress_rule_may_allow_dns(rule))
            {
                return Some(ConnectionBlocker::Dns { policy });
            }
        }
        // A separate Plimsoll rule checks the ports between the Pods of one Sentinel setup or Redis Cluster.
        if is_own && self.workload().topology != Topology::Replication {
            return None;
        }
        self.find_ingress_blocker_at_master(master.as_ref()?, port)
    }

    /// Returns the master's host name. If a script writes `replicaof` for only some Pods, the host is read from the
    /// script.
    fn read_master_host_name(&self, link: &MasterLink) -> Option<String> {
        let host = link.host?;
        if host != UNKNOWN_HOST {
            return Some(host.to_owned());
        }
        let scripts = self.script_text(CommandScope::Start);
        let line =
            scripts.lines().find_map(|line| line.split_once("replicaof ").or_else(|| line.split_once("slaveof ")));
        let name = line?.1.split(' ').next()?;
        (name.contains('.') && !name.contains('$')).then(|| name.to_owned())
    }

    /// Finds a NetworkPolicy that opens the master's port to some Pods, if no policy opens the port to this workload's
    /// Pods.
    fn find_ingress_blocker_at_master(&self, master: &Scene, port: Option<u16>) -> Option<ConnectionBlocker<'a>> {
        let mut closed = None;
        for policy in self.list_network_policies_isolating_labels(TrafficDirection::Ingress, master.pod_labels())? {
            for rule in TrafficDirection::Ingress
                .rules_in_policy(policy)
                .iter()
                .filter(|rule| master.network_rule_may_include_server_port(rule, port))
            {
                if self.rule_peers_may_include_own_pods(TrafficDirection::Ingress, rule) {
                    return None;
                }
                closed = Some(ConnectionBlocker::Ingress { policy });
            }
        }
        closed
    }

    /// Returns true if a NetworkPolicy rule includes `port`. If `port` is `None`, any port of a server counts.
    fn network_rule_may_include_server_port(&self, rule: &Value, port: Option<u16>) -> bool {
        if let Some(port) = port {
            return self.network_rule_includes_port(rule, port);
        }
        let ports = self.server_ports();
        (ports.is_empty() && !rule_allows_only_dns_port(rule))
            || ports.iter().any(|port| self.network_rule_includes_port(rule, *port))
    }

    fn server_ports(&self) -> Vec<u16> {
        self.workload().servers().flat_map(|server| self.ports_and_auth(server).open_ports()).collect()
    }

    /// Returns a port that the servers listen on, if no container in their Pod can be listening on `port`.
    fn find_listening_port_if_given_is_closed(&self, port: u16) -> Option<u16> {
        let has_host_port = self
            .all_containers()
            .any(|container| array_at(container, "/ports").iter().any(|entry| entry["hostPort"] == port));
        if self.may_have_proxy_sidecar() || has_host_port || self.custom_resource_kind().is_some() {
            return None;
        }
        for redis in self.workload().redis_containers() {
            let auth = self.ports_and_auth(redis);
            if [auth.port, auth.tls_port].iter().any(|own| [Port::Unknown, Port::Open(port)].contains(own)) {
                return None;
            }
        }
        self.server_ports().first().copied()
    }

    fn host_has_wrong_namespace(&self, host: &str) -> bool {
        let own = self.workload().object.namespace.as_str();
        let labels: Vec<&str> = host.split('.').collect();
        let ([service, namespace, "svc", domain @ ..] | [_, service, namespace, "svc", domain @ ..]) =
            labels.as_slice()
        else {
            return false;
        };
        // A host with another DNS domain may be in another cluster.
        let is_here = matches!(domain, [] | ["cluster", "local"] | ["cluster", "local", ""]);
        if !is_here || own.is_empty() || *namespace == own || has_placeholder(namespace.as_bytes()) {
            return false;
        }
        let Some(namesake) = self.inventory().service(own, service).found() else { return false };
        let is_of_redis =
            service_selects_labels(namesake, self.pod_labels()) || self.find_master_workload_at_host(service).is_some();
        is_of_redis && self.inventory().service(namespace, service) == Seen::Absent
    }

    /// Returns true if a host has the form of a Service's name, or of a Pod's under it, and a cluster lacks that Service.
    fn is_service_of_host_missing(&self, host: &str) -> bool {
        if !self.has_complete_inventory() {
            return false;
        }
        let own = self.workload().object.namespace.as_str();
        let labels: Vec<&str> = host.trim_end_matches('.').trim_end_matches(".cluster.local").split('.').collect();
        let is_pod = |label: &str| label.rsplit_once('-').is_some_and(|(_, ordinal)| ordinal.parse::<u32>().is_ok());
        let (service, namespace) = match labels[..] {
            [service, namespace, "svc"] | [_, service, namespace, "svc"] => (service, namespace),
            [service, namespace] | [_, service, namespace] if namespace == own => (service, own),
            [service] if !is_pod(service) => (service, own),
            // This may also be a Service of another namespace.
            [pod, service] if is_pod(pod) && self.inventory().service(service, pod).found().is_none() => (service, own),
            _ => return false,
        };
        let pod = self.pod_spec();
        let may_resolve_otherwise = pod["hostNetwork"] == true
            || !array_at(pod, "/dnsConfig/searches").is_empty()
            || text_at(pod, "/hostname") == host
            || self.find_service_mesh().is_some();
        // A dump may lack a whole namespace.
        let is_namespace_read = namespace == own
            || self.inventory().object(&ObjectRef::new("v1", "Namespace", "", namespace)).found().is_some();
        labels.iter().all(|label| is_dns_label(label))
            && self.host_needs_cluster_dns(host)
            && !may_resolve_otherwise
            && is_namespace_read
            // A separate rule reports a missing governing Service.
            && (namespace != own || service != text_at(self.object(), "/spec/serviceName"))
            && self.inventory().service(namespace, service) == Seen::Absent
    }

    fn host_needs_cluster_dns(&self, host: &str) -> bool {
        let last = host.rsplit('.').next().unwrap_or_default();
        let is_name = host.parse::<IpAddr>().is_err() && !has_placeholder(last.as_bytes());
        let pod = self.pod_spec();
        is_name
            && self.classify_host(host) != HostKind::OwnPod
            && array_at(pod, "/hostAliases").is_empty()
            && matches!(text_at(pod, "/dnsPolicy"), "" | "ClusterFirst")
            && !json::mentions(&pod["dnsConfig"], "use-vc")
    }

    /// Returns true if an egress rule may let UDP reach the cluster's DNS Pods, which run in a system namespace.
    fn egress_rule_may_allow_dns(&self, rule: &Value) -> bool {
        let (ports, peers) = (array_at(rule, "/ports"), array_at(rule, "/to"));
        let own = self.workload().object.namespace.as_str();
        (ports.is_empty() || ports.iter().any(may_be_dns_port))
            && (peers.is_empty() || peers.iter().any(|peer| may_be_dns_peer(peer, own)))
    }
}

fn egress_rule_may_allow_master(rule: &Value, master: Option<&Scene>, port: Option<u16>) -> bool {
    match master {
        Some(master) => {
            master.network_rule_may_include_server_port(rule, port)
                && master.rule_peers_may_include_own_pods(TrafficDirection::Egress, rule)
        }
        None => !rule_allows_only_dns_port(rule),
    }
}

fn rule_allows_only_dns_port(rule: &Value) -> bool {
    let ports = array_at(rule, "/ports");
    !ports.is_empty() && ports.iter().all(|entry| entry["port"] == 53 && entry["endPort"].is_null())
}

fn may_be_dns_port(rule_port: &Value) -> bool {
    let Some(first) = rule_port["port"].as_u64() else { return text_at(rule_port, "/protocol") == "UDP" };
    let range = first..=rule_port["endPort"].as_u64().unwrap_or(first);
    text_at(rule_port, "/protocol") == "UDP" && DNS_PORTS.iter().any(|port| range.contains(port))
}

fn may_be_dns_peer(peer: &Value, own_namespace: &str) -> bool {
    if !peer["ipBlock"].is_null() {
        return true;
    }
    let namespace = match string_in_map(peer, "/namespaceSelector/matchLabels", "kubernetes.io/metadata.name") {
        Some(named) => named,
        None if peer["namespaceSelector"].is_null() => own_namespace,
        None => return true,
    };
    namespace.ends_with("-system") || namespace.contains("dns")
}
