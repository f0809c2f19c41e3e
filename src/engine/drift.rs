//! Names the drift that Argo CD sees in a patched workload, and the annotation that ends it.

use serde_json::Value;

use super::request::sender::read_last_applied_configuration;
use crate::kubernetes::managers::{ARGO_CD, has_field_manager};
use crate::kubernetes::{ObjectRef, string_in_map, to_printable_line};
use crate::operators::find_operator_of_resource;
use crate::patch::ownership::drift::list_replaced_fields;
use crate::patch::resource::FieldMark;

/// With this annotation on an Application, Argo CD compares through the webhook.
pub(crate) const COMPARE_OPTIONS: &str = "argocd.argoproj.io/compare-options";
pub(crate) const SERVER_SIDE_DIFF: &str = "ServerSideDiff=true";

/// The fields of an object from Argo CD that differ from its manifest, because Plimsoll has replaced them.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Drift {
    fields: Vec<String>,
}

impl Drift {
    /// `user` is whoever sends the object, or empty for a stored one. Argo CD 2 leaves no annotation by default.
    pub(crate) fn find(object: &Value, user: &str) -> Option<Self> {
        let is_tracked = string_in_map(object, "/metadata/annotations", "argocd.argoproj.io/tracking-id").is_some();
        if !is_tracked && !user.contains("argocd") && !has_field_manager(object, ARGO_CD) {
            return None;
        }
        let mut fields = Vec::new();
        if find_operator_of_resource(&ObjectRef::of(object)).is_some() {
            for (field, _) in FieldMark::read(object).owned.iter().filter(|(_, entry)| entry.was.is_some()) {
                fields.push(field.directive_name_or_path_in_block().to_owned());
            }
        } else {
            fields.extend(list_replaced_fields(object, read_last_applied_configuration(object).as_ref()));
        }
        (!fields.is_empty()).then_some(Self { fields })
    }

    pub(crate) fn describe_change(&self) -> String {
        to_printable_line(&format!("Plimsoll changed `{}`", self.fields.join("` and `")))
    }

    /// The sentence for a reader that can't see the Application.
    pub(crate) fn describe(&self) -> String {
        format!(
            "{}, so Argo CD stays OutOfSync unless the Application has the annotation {COMPARE_OPTIONS}: {SERVER_SIDE_DIFF}",
            self.describe_change()
        )
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::engine::Hook;
    use crate::engine::testing::{decide, request};
    use crate::kubernetes::Snapshot;
    use crate::policy::Policies;

    /// Returns the drift of a Deployment whose container has these `fields`, once it is patched.
    fn find_drift(fields: &Value, user: &str, is_applied_by_client: bool) -> Vec<String> {
        let mut container = json!({"name": "redis", "image": "redis:7.4.1"});
        json_patch::merge(&mut container, fields);
        let mut object = json!({"apiVersion": "apps/v1", "kind": "Deployment",
            "metadata": {"name": "a", "namespace": "shop"}, "spec": {"template": {"spec": {"containers": [container]}}}});
        if is_applied_by_client {
            object["metadata"]["annotations"] =
                json!({"kubectl.kubernetes.io/last-applied-configuration": object.to_string()});
        }
        // As the API server fills it in.
        if let Some(probe) = object.pointer_mut("/spec/template/spec/containers/0/livenessProbe") {
            probe["timeoutSeconds"] = probe.get("timeoutSeconds").cloned().unwrap_or(json!(1));
        }
        let policies = Policies::profile("bounded").unwrap();
        let verdict = decide(&policies, Hook::Mutate, &request(&object, None), &Snapshot::complete([]));
        assert!(!verdict.fixed.is_empty());
        Drift::find(&verdict.apply_to(&object).unwrap(), user).map_or_else(Vec::new, |drift| drift.fields)
    }

    #[test]
    fn only_a_field_of_the_manifest_drifts() {
        let exec = json!({"command": ["redis-cli", "ping"]});
        for (fields, expected) in [
            (json!({}), None),
            (json!({"args": ["--hz", "20"]}), Some("args")),
            (json!({"resources": {"limits": {"memory": "1Gi"}, "requests": {"memory": "64Mi"}}}), Some("requests")),
            (json!({"livenessProbe": {"exec": exec}}), None),
            (json!({"livenessProbe": {"exec": exec, "timeoutSeconds": 2}}), Some("timeoutSeconds")),
        ] {
            for is_applied_by_client in [true, false] {
                let found = find_drift(&fields, "system:serviceaccount:argocd:controller", is_applied_by_client);
                assert_eq!(found, Vec::from_iter(expected), "{fields}");
                assert_eq!(find_drift(&fields, "system:serviceaccount:flux:controller", is_applied_by_client), [""; 0]);
            }
        }
    }
}
