//! Finds a Service that is intended for a workload, but whose selector matches no Pod.

use serde_json::Value;

use super::hosts::pod_labels_of;
use super::lists::Scene;
use super::scripts::CommandScope;
use super::service_names::strip_product_and_role_suffixes;
use crate::kubernetes::{
    Kind, ObjectRef, POD_NAME, ROLE_WORDS, Search, array_at, is_fixed_label, may_controller_set_label,
    scalar_to_string, text_at,
};
use crate::redis::has_placeholder;
use crate::rules::define::door::Door;

/// A Service without endpoints.
pub(crate) struct ServiceWithoutEndpoints<'a> {
    pub(crate) service: &'a Value,
    /// The key of a label that the Service's selector requires and the Pods lack.
    pub(crate) label: &'a str,
}

impl<'a> Scene<'a> {
    /// Finds a Service that is intended for this workload but selects no workload at all. Returns `None` at admission.
    pub(crate) fn find_service_without_endpoints(&self) -> Option<ServiceWithoutEndpoints<'a>> {
        if !self.is_pod_template_complete() || !self.can_list_other_workloads() {
            return None;
        }
        // The only Redis of a namespace may have a Service of any name.
        let is_alone = self.redis_candidates_in_namespace().len() == 1;
        let stem = if is_alone { "" } else { strip_product_and_role_suffixes(&self.workload().object.name) };
        let named = self.search_services(&Search::named_after(stem));
        for service in named.into_iter().filter(|service| self.is_service_intended_for_workload(service)) {
            let Some(label) = find_selector_label_missing_from_pods(service, self.object()) else { continue };
            let name = ObjectRef::of(service);
            if self.inventory().object(&name).found() == Some(service)
                && !self.service_may_select_any_workload(service)
                && !self.operator_or_flux_may_create_service(&name.name)
                && !["kubectl", "/pods/"].iter().any(|word| self.script_text(CommandScope::All).contains_phrase(word))
            {
                return Some(ServiceWithoutEndpoints { service, label });
            }
        }
        None
    }

    /// Returns true if a selector fits these Pods except for labels that only a controller sets, such as a role.
    pub(crate) fn is_service_meant_for_some_own_pods(&self, service: &Value) -> bool {
        // A narrowed audit lacks the other StatefulSets, so the Service's name must show that it belongs here.
        let own = self.workload().object.name.as_str();
        let [stem, own_stem] = [text_at(service, "/metadata/name"), own].map(strip_product_and_role_suffixes);
        let is_named_alike = stem.starts_with(own_stem) || own_stem.starts_with(stem);
        self.shares_label_with_selector(service)
            && find_selector_label_missing_from_pods(service, self.object()).is_none()
            && find_selected_stateful_set(service).is_none_or(|set| set == own || is_named_alike)
    }

    /// Lists the Services that may select a running Pod, which can have more labels than its template.
    pub(crate) fn list_services_for_running_pods(&self) -> Vec<&'a Value> {
        let mut services = self.search_services(&self.selecting_own_pods());
        services.extend(self.search_services(&Search::selecting_with_role(self.pod_labels())));
        services.extend(self.search_services(&Search::named_after(&self.workload().object.name)));
        services.retain(|service| {
            self.is_service_meant_for_some_own_pods(service)
                || self.selects_single_pod(service)
                || self.is_service_named_after_workload(service)
        });
        services.sort_by_key(|service| text_at(service, "/metadata/name"));
        services.dedup_by(|service, other| std::ptr::eq(*service, *other));
        services
    }

    /// Returns true for a Service `NAME`, or `NAME-…` if its selector agrees with the labels that the template has.
    fn is_service_named_after_workload(&self, service: &Value) -> bool {
        let own = self.workload().object.name.as_str();
        let Some(selector) = service["spec"]["selector"].as_object() else { return false };
        let agrees = |(key, value): (&String, &Value)| {
            self.pod_labels().and_then(|labels| labels.get(key)).is_none_or(|written| written == value)
        };
        let is_named = match text_at(service, "/metadata/name").strip_prefix(own) {
            Some("") => true,
            Some(rest) => rest.starts_with('-') && selector.iter().all(agrees),
            None => false,
        };
        let names_workload = |value: &Value| value.as_str().is_some_and(|text| text.starts_with(own));
        is_named && (self.shares_label_with_selector(service) || selector.values().any(names_workload))
    }

    /// Lists the other workloads whose running Pods a Service may select.
    pub(crate) fn list_other_workloads_service_may_select(&self, service: &Value) -> Vec<ObjectRef> {
        let mut names: Vec<ObjectRef> =
            self.list_other_selected_workloads(service).into_iter().map(|other| other.name).collect();
        let set = find_selected_stateful_set(service);
        let mut search = search_for_pods_of(service);
        if let Some(set) = set {
            search = search.and(Search::stating([set]));
        }
        for other in self.search_redis_candidates(&search) {
            if find_selector_label_missing_from_pods(service, other).is_none()
                && set.is_none_or(|set| set == text_at(other, "/metadata/name"))
                && self.is_other_top_level_workload(other)
            {
                names.push(ObjectRef::of(other));
            }
        }
        names
    }

    fn shares_label_with_selector(&self, service: &Value) -> bool {
        let mut selector = service["spec"]["selector"].as_object().into_iter().flatten();
        selector.any(|(key, value)| self.pod_labels().and_then(|labels| labels.get(key)) == Some(value))
    }

    /// Returns true if a Service may select any workload of the namespace, such as a proxy.
    fn service_may_select_any_workload(&self, service: &Value) -> bool {
        let search = search_for_pods_of(service);
        let mut workloads =
            Kind::workloads().flat_map(|kind| self.search_own_namespace(kind, &search).found().unwrap_or_default());
        workloads.any(|workload| find_selector_label_missing_from_pods(service, workload).is_none())
    }

    fn is_service_intended_for_workload(&self, service: &Value) -> bool {
        let name = text_at(service, "/metadata/name");
        let own = self.workload().object.name.as_str();
        let shares_label = || self.shares_label_with_selector(service);
        let is_related = if self.selecting_services().is_empty() {
            strip_product_and_role_suffixes(name) == strip_product_and_role_suffixes(own)
                || (self.redis_candidates_in_namespace().len() == 1 && shares_label())
        } else if name == text_at(self.object(), "/spec/serviceName") {
            false // Clients use another Service, and a separate rule checks the governing Service.
        } else if self.context().door == Door::Cluster {
            name == own // The cluster audit does not store the labels of other workloads.
        } else {
            name == own || (name.strip_prefix(own).is_some_and(|rest| rest.starts_with('-')) && shares_label())
        };
        is_related
            && text_at(service, "/spec/type") != "ExternalName"
            && array_at(service, "/metadata/ownerReferences").is_empty()
            && self.redis_ports().iter().any(|port| self.service_forwards_to_port(service, *port))
    }
}

/// Returns `cart` for a Service that selects the Pod `cart-0` by its name.
fn find_selected_stateful_set(service: &Value) -> Option<&str> {
    let (set, ordinal) = service["spec"]["selector"][POD_NAME].as_str()?.rsplit_once('-')?;
    ordinal.parse::<u32>().is_ok().then_some(set)
}

/// Returns the search for the workloads whose Pods may get all labels of a Service's selector.
fn search_for_pods_of(service: &Value) -> Search {
    let selector = service["spec"]["selector"].as_object().into_iter().flatten();
    Search::having(selector.filter(|(key, value)| is_fixed_label(key, value.as_str().unwrap_or_default())))
}

/// Returns the key of a label in a Service's selector that a workload's Pods will never have.
fn find_selector_label_missing_from_pods<'a>(service: &'a Value, workload: &Value) -> Option<&'a str> {
    for (key, wanted) in service["spec"]["selector"].as_object()? {
        let written = pod_labels_of(workload).and_then(|labels| labels.get(key));
        if written == Some(wanted) || wanted.is_null() {
            continue;
        }
        let wanted = scalar_to_string(wanted);
        let is_unresolved =
            has_placeholder(format!("{key} {wanted} {}", written.map(scalar_to_string).unwrap_or_default()).as_bytes());
        let is_role = written.is_none() && ROLE_WORDS.contains(&wanted.as_str());
        if !is_unresolved && !is_role && !may_controller_set_label(key) {
            return Some(key);
        }
    }
    None
}
