//! The rule that reports a governing Service whose selector does not match the Pods of its StatefulSet.

use serde_json::Value;

use crate::kubernetes::{ObjectRef, Place, Pointer, json, scalar_to_string, service_selects_labels, text_at};
use crate::redis::has_placeholder;
use crate::rules::advice::remedy::AdviceOption;
use crate::rules::define::info::{Doors, FixSafety};
use crate::rules::define::profile::{Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::Finding;
use crate::rules::finding::fix::Severity;
use crate::rules::scene::Scene;

rule! {
    /// The governing Service does not select the StatefulSet's Pods
    ///
    /// ## What it checks
    /// The Service that `spec.serviceName` names has a selector, and the Pod template has each of its labels.
    ///
    /// ## Why it matters
    /// DNS has a name only for Pods that the Service selects. Kubernetes accepts the mismatch silently; replicas, Sentinels and
    /// Cluster nodes then look for names that don't exist.
    ///
    /// ## Fails
    /// ```yaml
    /// set: {serviceName: cache}
    /// ---
    /// apiVersion: v1
    /// kind: Service
    /// metadata: {name: cache, namespace: shop}
    /// spec: {clusterIP: None, selector: {app: redis}, ports: [{port: 6379}]}
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// set: {serviceName: cache}
    /// ---
    /// apiVersion: v1
    /// kind: Service
    /// metadata: {name: cache, namespace: shop}
    /// spec: {clusterIP: None, selector: {app: cache}, ports: [{port: 6379}]}
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// Manual fix: the Service may belong to another release.
    ///
    /// ## Sources
    /// Kubernetes, "DNS for Services and Pods".
    pub(crate) struct GoverningServiceSelectsOthers = RuleInfo {
        id: "governing-service-selects-others",
        group: "network",
        severity: Severity::Medium,
        fix: FixSafety::Display,
        profiles: Profiles::all(WARN),
        doors: Doors::FILES_AND_CLUSTER,
        needs: &["Service"],
    }
}

impl SceneRule for GoverningServiceSelectsOthers {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let workload = scene.workload();
        let Some(service) = scene.governing_service() else { return };
        if scene.custom_resource_kind().is_some() {
            return;
        }
        let is_only_pod = scene.selects_single_pod(service) && workload.replicas.value().is_none_or(|pods| *pods <= 1);
        if service_selects_labels(service, scene.pod_labels())
            || is_only_pod
            || has_placeholder_or_missing_pod_labels(scene, service)
        {
            return;
        }
        let message = format!(
            "governing Service {} does not select all Pods of the StatefulSet, so they get no stable DNS names",
            text_at(service, "/metadata/name")
        );

        let place = Place::new(ObjectRef::of(service), Pointer::new("/spec/selector"));
        let fix = AdviceOption::from_decision_text(
            "give the Service labels of the Pod template as its selector, unless other Pods need it",
        );
        let labels = workload.place(scene.pointer_in_pod_template("metadata/labels"));
        findings.push(
            Self::finding(workload, "serviceName", place, message)
                .with_fix(fix)
                .with_related_place(labels, "the Pods' labels"),
        );
    }
}

/// Returns true if the Service's selector or the matching Pod label contains a placeholder such as `${APP}`, or if the
/// Pods have no labels, as in a Kustomize patch.
fn has_placeholder_or_missing_pod_labels(scene: &Scene, service: &Value) -> bool {
    let Some(labels) = scene.pod_labels() else { return true };
    let selector = json::at(service, "/spec/selector").and_then(Value::as_object);
    selector.into_iter().flatten().any(|(key, value)| {
        [Some(value), json::get(labels, key)]
            .into_iter()
            .flatten()
            .any(|value| has_placeholder(scalar_to_string(value).as_bytes()))
    })
}

#[cfg(test)]
mod tests {
    use super::GoverningServiceSelectsOthers;
    use crate::rules::testing::{finds, passes, with_service};

    #[test]
    fn each_label_of_the_selector_has_to_match() {
        for selector in ["{app: cache, role: master}", "{}", "null"] {
            let objects = with_service("{}", "cache", &format!("{{selector: {selector}}}"));
            finds::<GoverningServiceSelectsOthers>(&objects, "does not select");
        }
    }

    #[test]
    fn accepts_a_pod_name_selector_only_with_one_replica() {
        let spec = "{selector: {statefulset.kubernetes.io/pod-name: cache-0}}";
        passes::<GoverningServiceSelectsOthers>(&with_service("{}", "cache", spec));
        finds::<GoverningServiceSelectsOthers>(&with_service("set: {replicas: 3}", "cache", spec), "all Pods");
    }

    #[test]
    fn other_services_and_placeholders_pass() {
        passes::<GoverningServiceSelectsOthers>(&with_service("{}", "other", "{selector: {app: other}}"));
        passes::<GoverningServiceSelectsOthers>(&with_service("{}", "cache", "{selector: {app: '${APP}'}}"));
    }
}
