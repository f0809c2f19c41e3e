//! The NetworkPolicies that restrict the traffic of a workload's Pods.

use serde_json::{Map, Value};

use super::lists::Scene;
use crate::kubernetes::{
    Kind, Search, array_at, json, may_be_same_namespace, selector_matches_labels, string_in_map, text_at,
};
use crate::workload::Container;

/// The direction of the traffic that a NetworkPolicy restricts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum TrafficDirection {
    Ingress,
    Egress,
}

impl TrafficDirection {
    /// Returns the name of the field in a NetworkPolicy's `spec` that lists the rules for this direction.
    pub(crate) fn rules_field_name(self) -> &'static str {
        if self == Self::Ingress { "ingress" } else { "egress" }
    }

    /// Returns the name of the field in a NetworkPolicy rule that lists the peers: `from` or `to`.
    pub(crate) fn peers_field_name(self) -> &'static str {
        if self == Self::Ingress { "from" } else { "to" }
    }

    fn policy_isolates_pods(self, policy: &Value, pod_labels: Option<&Map<String, Value>>) -> bool {
        // An omitted `podSelector` equals the empty selector, which selects all Pods.
        let selector = json::at(policy, "/spec/podSelector").filter(|selector| !selector.is_null());
        (selector.is_none() || selector_matches_labels(selector, pod_labels)) && self.is_restricted_by(policy)
    }

    pub(crate) fn rules_in_policy(self, policy: &Value) -> &[Value] {
        array_at(policy, if self == Self::Ingress { "/spec/ingress" } else { "/spec/egress" })
    }

    /// Returns true if a NetworkPolicy applies to this direction. Without `policyTypes`, a policy always restricts
    /// ingress, and restricts egress only if it has egress rules.
    fn is_restricted_by(self, policy: &Value) -> bool {
        match (array_at(policy, "/spec/policyTypes"), self) {
            ([], Self::Ingress) => true,
            ([], Self::Egress) => !self.rules_in_policy(policy).is_empty(),
            (types, _) => types
                .iter()
                .any(|name| name.as_str().is_some_and(|name| name.eq_ignore_ascii_case(self.rules_field_name()))),
        }
    }
}

impl<'a> Scene<'a> {
    /// Returns the NetworkPolicies that isolate the workload's Pods for ingress; `None` if the policies can't be
    /// listed. The rules of several policies are additive.
    pub(crate) fn list_ingress_network_policies(&self) -> Option<Vec<&'a Value>> {
        self.list_isolating_network_policies(TrafficDirection::Ingress)
    }

    /// Returns the NetworkPolicies that isolate the workload's Pods in `direction`; `None` if the policies can't be
    /// listed.
    pub(crate) fn list_isolating_network_policies(&self, direction: TrafficDirection) -> Option<Vec<&'a Value>> {
        self.list_network_policies_isolating_labels(direction, self.pod_labels())
    }

    /// Returns the NetworkPolicies of the namespace that isolate Pods with `pod_labels` in `direction`.
    pub(super) fn list_network_policies_isolating_labels(
        &self,
        direction: TrafficDirection,
        pod_labels: Option<&Map<String, Value>>,
    ) -> Option<Vec<&'a Value>> {
        let mut policies = Vec::new();
        let search = Search::selecting(&self.workload().object.namespace, pod_labels);
        for policy in self.search_own_namespace(&Kind::NETWORK_POLICY, &search).listed()? {
            if direction.policy_isolates_pods(policy, pod_labels) {
                policies.push(policy);
            }
        }
        Some(policies)
    }

    /// Returns the NetworkPolicies from the repository's plain manifests that isolate this Helm release's Pods for
    /// ingress.
    pub(crate) fn list_ingress_policies_outside_helm_release(&self) -> Vec<&'a Value> {
        let beside = self.repository.filter(|_| self.rendering_facts().is_some_and(|facts| facts.values.is_some()));
        let beside = beside.into_iter().flat_map(|repository| &repository.network_policies);
        beside
            .map(|policy| &**policy)
            .filter(|policy| TrafficDirection::Ingress.policy_isolates_pods(policy, self.pod_labels()))
            .collect()
    }

    /// Returns true unless the peers (`from` or `to`) of a NetworkPolicy rule are known to exclude the workload's own
    /// Pods.
    pub(crate) fn rule_peers_may_include_own_pods(&self, direction: TrafficDirection, rule: &Value) -> bool {
        let peers = rule[direction.peers_field_name()].as_array().map_or(&[][..], Vec::as_slice);
        let namespace = &self.workload().object.namespace;
        peers.is_empty()
            || peers.iter().any(|peer| {
                let named = string_in_map(peer, "/namespaceSelector/matchLabels", "kubernetes.io/metadata.name");
                let is_elsewhere = named.is_some_and(|named| named != namespace && !namespace.is_empty());
                let pods = &peer["podSelector"];
                // The controller adds labels such as `statefulset.kubernetes.io/pod-name`, which the Pod template
                // lacks.
                let may_select = pods.is_null()
                    || selector_matches_labels(Some(pods), self.pod_labels())
                    || pods.to_string().contains("/pod-");
                may_select && !is_elsewhere
            })
    }

    /// Returns true unless NetworkPolicies are known to block the Pods of the workload `client` from the servers. If
    /// `client` is `None`, returns true unless the policies block all clients.
    pub(crate) fn network_policies_may_admit_client(&self, client: Option<&Value>) -> bool {
        let policies = self.list_ingress_network_policies().unwrap_or_default();
        let ports = self.redis_ports();
        for rule in policies.iter().flat_map(|policy| TrafficDirection::Ingress.rules_in_policy(policy)) {
            let peers = array_at(rule, "/from");
            let covers_port = ports.is_empty() || ports.iter().any(|port| self.network_rule_includes_port(rule, *port));
            let covers_client = peers.is_empty()
                || client.is_none_or(|client| peers.iter().any(|peer| self.peer_may_select_client(peer, client)));
            if covers_port && covers_client {
                return true;
            }
        }
        policies.is_empty()
    }

    /// Returns a NetworkPolicy that isolates the Pods with `pod_labels`, if no rule allows any ingress to the ports of
    /// `container`. If `container` is `None`, a rule for any port allows ingress.
    pub(crate) fn find_policy_blocking_all_ingress(
        &self,
        pod_labels: Option<&Map<String, Value>>,
        container: Option<&Container>,
    ) -> Option<&'a Value> {
        let policies = self.list_network_policies_isolating_labels(TrafficDirection::Ingress, pod_labels)?;
        let first = *policies.first()?;
        let ports: Vec<u16> = container.into_iter().flat_map(|redis| self.ports_and_auth(redis).open_ports()).collect();
        let mut rules = policies.iter().flat_map(|policy| TrafficDirection::Ingress.rules_in_policy(policy));
        let is_open =
            rules.any(|rule| ports.is_empty() || ports.iter().any(|port| self.network_rule_includes_port(rule, *port)));
        (!is_open).then_some(first)
    }

    fn peer_may_select_client(&self, peer: &Value, client: &Value) -> bool {
        let namespace = text_at(client, "/metadata/namespace");
        let wanted_namespace = match &peer["namespaceSelector"] {
            Value::Null => &self.workload().object.namespace,
            selector => string_in_map(selector, "/matchLabels", "kubernetes.io/metadata.name").unwrap_or_default(),
        };
        let job = json::at(client, "/spec/jobTemplate").unwrap_or(client);
        let labels = json::at(job, "/spec/template").unwrap_or(job)["metadata"]["labels"].as_object();
        let pods = &peer["podSelector"];
        !peer["ipBlock"].is_null()
            || (may_be_same_namespace(wanted_namespace, namespace)
                && (pods.is_null() || selector_matches_labels(Some(pods), labels)))
    }

    /// Returns true if the namespace has any NetworkPolicy.
    pub(crate) fn has_network_policies(&self) -> bool {
        self.search_own_namespace(&Kind::NETWORK_POLICY, &Search::nothing()).found().is_some()
    }

    /// Returns true if the `ports` of a NetworkPolicy rule include this TCP port. A rule without `ports` includes all
    /// ports.
    pub(crate) fn network_rule_includes_port(&self, rule: &Value, port: u16) -> bool {
        let (entries, port) = (array_at(rule, "/ports"), u64::from(port));
        for entry in entries.iter().filter(|entry| matches!(text_at(entry, "/protocol"), "" | "TCP")) {
            let is_covered = match &entry["port"] {
                Value::Null => true,
                Value::String(name) => self.find_container_port_by_name(name) == Some(port),
                first => first
                    .as_u64()
                    .is_some_and(|first| (first..=entry["endPort"].as_u64().unwrap_or(first)).contains(&port)),
            };
            if is_covered {
                return true;
            }
        }
        entries.is_empty()
    }
}
