//! The way through the network from a replica or Sentinel to its master: the name, the NetworkPolicies, the port.

use std::net::IpAddr;

use serde_json::Value;

use super::answers::Port;
use super::links::{Link, Master, UNKNOWN_HOST};
use super::lists::Scene;
use super::network_policies::Direction;
use super::probes::Host;
use super::scripts::Commands;
use crate::kubernetes::{Seen, field, json, list, service_selects, text};
use crate::redis::has_placeholder;
use crate::workload::Topology;

/// The ports of a cluster's DNS Pods. OpenShift's listen on the second.
const DNS_PORTS: [u64; 2] = [53, 5353];

/// The reason why a connection does not arrive. A policy is one of those that isolate the Pods.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Obstacle<'a> {
    /// `port` is the master's, if it is known.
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
    /// The master's Pod does not listen on the port.
    ClosedPort {
        port: u16,
        open: u16,
    },
    /// The host is in a namespace without that Service, and the workload's own namespace has one of that name.
    OtherNamespace,
}

impl<'a> Scene<'a> {
    /// Returns the first obstacle on the way of a link.
    pub(crate) fn obstacle(&self, link: &Link) -> Option<Obstacle<'a>> {
        let name = self.master_name(link);
        if name.as_deref().is_some_and(|name| self.names_other_namespace(name)) {
            return Some(Obstacle::OtherNamespace);
        }
        let master = self.master_of(link);
        let is_own = matches!(master, Some(Master::Own));
        let master = master.as_ref().map(|master| self.of_master(master));
        let port = master.as_ref().and_then(|master| self.arrival_port(link, master));
        if let (Some(master), Some(port)) = (&master, port)
            && let Some(open) = master.other_port_than(port)
        {
            return Some(Obstacle::ClosedPort { port, open });
        }
        let is_local = if is_own {
            self.workload().replicas.value().is_none_or(|pods| *pods <= 1)
        } else {
            link.host.is_some_and(|host| self.classify_host(host) == Host::OwnPod)
        };
        // Policies don't apply within a Pod, and most network plugins ignore Pods on the node's network.
        if is_local || self.pod_spec()["hostNetwork"] == true {
            return None;
        }
        let policies = self.policies(Direction::Egress)?;
        if let Some(policy) = policies.first().copied() {
            let rules: Vec<&Value> = policies.iter().flat_map(|policy| Direction::Egress.rules(policy)).collect();
            if !rules.iter().any(|rule| may_lead_to_master(rule, master.as_ref(), port)) {
                return Some(Obstacle::Egress {
                    policy,
                    port: port.or_else(|| master?.server_ports().first().copied()),
                });
            }
            if name.is_some_and(|name| self.needs_dns(&name)) && !rules.iter().any(|rule| self.may_reach_dns(rule)) {
                return Some(Obstacle::Dns { policy });
            }
        }
        // The ports on which the Pods of one Sentinel set or Cluster talk have a rule of their own.
        if is_own && self.workload().topology != Topology::Replication {
            return None;
        }
        self.find_closed_ingress(master.as_ref()?, port)
    }

    /// Returns the host of a link. A line that a script writes for some Pods only has its host in that script.
    fn master_name(&self, link: &Link) -> Option<String> {
        let host = link.host?;
        if host != UNKNOWN_HOST {
            return Some(host.to_owned());
        }
        let scripts = self.scripts(Commands::Start);
        let line =
            scripts.lines().find_map(|line| line.split_once("replicaof ").or_else(|| line.split_once("slaveof ")));
        let name = line?.1.split(' ').next()?;
        (name.contains('.') && !name.contains('$')).then(|| name.to_owned())
    }

    /// Finds a policy that opens the master's port to some Pods, while none opens it to these.
    fn find_closed_ingress(&self, master: &Scene, port: Option<u16>) -> Option<Obstacle<'a>> {
        let mut closed = None;
        for policy in self.policies_for(Direction::Ingress, master.pod_labels())? {
            for rule in Direction::Ingress.rules(policy).iter().filter(|rule| master.may_cover(rule, port)) {
                if self.may_admit_own_pods(Direction::Ingress, rule) {
                    return None;
                }
                closed = Some(Obstacle::Ingress { policy });
            }
        }
        closed
    }

    /// Returns true if a rule's ports include this one; any port of a server, if it is unknown.
    fn may_cover(&self, rule: &Value, port: Option<u16>) -> bool {
        if let Some(port) = port {
            return self.covers_port(rule, port);
        }
        let ports = self.server_ports();
        (ports.is_empty() && !is_only_for_dns(rule)) || ports.iter().any(|port| self.covers_port(rule, *port))
    }

    fn server_ports(&self) -> Vec<u16> {
        self.workload().servers().flat_map(|server| self.auth(server).ports()).collect()
    }

    /// Returns a port that the servers listen on, if nothing in their Pod can be listening on this one.
    fn other_port_than(&self, port: u16) -> Option<u16> {
        let has_host_port = self
            .all_containers()
            .any(|container| list(container, "/ports").iter().any(|entry| entry["hostPort"] == port));
        if self.has_sidecar() || has_host_port || self.operator_kind().is_some() {
            return None;
        }
        for redis in self.workload().redis_containers() {
            let auth = self.auth(redis);
            if [auth.port, auth.tls_port].iter().any(|own| [Port::Unknown, Port::Open(port)].contains(own)) {
                return None;
            }
        }
        self.server_ports().first().copied()
    }

    fn names_other_namespace(&self, host: &str) -> bool {
        let own = self.workload().object.namespace.as_str();
        let labels: Vec<&str> = host.split('.').collect();
        let ([service, namespace, "svc", domain @ ..] | [_, service, namespace, "svc", domain @ ..]) =
            labels.as_slice()
        else {
            return false;
        };
        // Another domain may be that of another cluster.
        let is_here = matches!(domain, [] | ["cluster", "local"] | ["cluster", "local", ""]);
        if !is_here || own.is_empty() || *namespace == own || has_placeholder(namespace.as_bytes()) {
            return false;
        }
        let Some(namesake) = self.inventory().service(own, service).found() else { return false };
        let is_of_redis = service_selects(namesake, self.pod_labels()) || self.master_at(service).is_some();
        is_of_redis && self.inventory().service(namespace, service) == Seen::Absent
    }

    fn needs_dns(&self, host: &str) -> bool {
        let last = host.rsplit('.').next().unwrap_or_default();
        let is_name = host.parse::<IpAddr>().is_err() && !has_placeholder(last.as_bytes());
        let pod = self.pod_spec();
        is_name
            && self.classify_host(host) != Host::OwnPod
            && list(pod, "/hostAliases").is_empty()
            && matches!(text(pod, "/dnsPolicy"), "" | "ClusterFirst")
            && !json::mentions(&pod["dnsConfig"], "use-vc")
    }

    /// Returns true if an egress rule may let UDP reach the cluster's DNS Pods, which are in a namespace of the system.
    fn may_reach_dns(&self, rule: &Value) -> bool {
        let (ports, peers) = (list(rule, "/ports"), list(rule, "/to"));
        let own = self.workload().object.namespace.as_str();
        (ports.is_empty() || ports.iter().any(may_be_dns_port))
            && (peers.is_empty() || peers.iter().any(|peer| may_be_dns_peer(peer, own)))
    }
}

fn may_lead_to_master(rule: &Value, master: Option<&Scene>, port: Option<u16>) -> bool {
    match master {
        Some(master) => master.may_cover(rule, port) && master.may_admit_own_pods(Direction::Egress, rule),
        None => !is_only_for_dns(rule),
    }
}

fn is_only_for_dns(rule: &Value) -> bool {
    let ports = list(rule, "/ports");
    !ports.is_empty() && ports.iter().all(|entry| entry["port"] == 53 && entry["endPort"].is_null())
}

fn may_be_dns_port(entry: &Value) -> bool {
    let Some(first) = entry["port"].as_u64() else { return text(entry, "/protocol") == "UDP" };
    let range = first..=entry["endPort"].as_u64().unwrap_or(first);
    text(entry, "/protocol") == "UDP" && DNS_PORTS.iter().any(|port| range.contains(port))
}

fn may_be_dns_peer(peer: &Value, own_namespace: &str) -> bool {
    if !peer["ipBlock"].is_null() {
        return true;
    }
    let namespace = match field(peer, "/namespaceSelector/matchLabels", "kubernetes.io/metadata.name") {
        Some(named) => named,
        None if peer["namespaceSelector"].is_null() => own_namespace,
        None => return true,
    };
    namespace.ends_with("-system") || namespace.contains("dns")
}
