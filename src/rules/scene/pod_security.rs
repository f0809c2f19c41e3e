//! Reads security contexts, and checks the Pod against the Pod Security level that its Namespace enforces.

use serde_json::Value;

use super::lists::Scene;
use crate::kubernetes::{ObjectRef, array_at, iter_strings_at, json, string_in_map, text_at};

const BASELINE_CAPABILITIES: [&str; 13] = [
    "AUDIT_WRITE",
    "CHOWN",
    "DAC_OVERRIDE",
    "FOWNER",
    "FSETID",
    "KILL",
    "MKNOD",
    "NET_BIND_SERVICE",
    "SETFCAP",
    "SETGID",
    "SETPCAP",
    "SETUID",
    "SYS_CHROOT",
];
/// The first minor version of Kubernetes in which the Pod Security level `restricted` has all the controls that this
/// file checks.
const RESTRICTED_SINCE: u32 = 23;

/// The refusal of a Pod by Pod Security admission.
pub(crate) struct PodSecurityRefusal<'a> {
    pub(crate) level: &'a str,
    /// The advice for the user, with one entry for each Pod Security control that the Pod violates.
    pub(crate) required_changes: Vec<&'static str>,
}

impl<'a> Scene<'a> {
    /// Returns a field of the container's `securityContext`, or else of the Pod's; JSON null if neither sets the field.
    pub(crate) fn effective_security_context_field(&self, container: &'a Value, field_name: &str) -> &'a Value {
        let own = &container["securityContext"][field_name];
        if own.is_null() { &self.pod_spec()["securityContext"][field_name] } else { own }
    }

    /// Returns true if OpenShift fills in the Pods' security context, or if the Pods are known to be running already.
    pub(crate) fn is_on_openshift_or_already_running(&self) -> bool {
        let is_running = json::at(self.object(), "/status/readyReplicas").and_then(Value::as_u64) > Some(0);
        let mut objects = self.namespace_object().into_iter().chain([self.object()]);
        (is_running && self.has_complete_inventory())
            || objects.any(|object| object.to_string().contains("openshift.io/"))
    }

    pub(crate) fn find_pod_security_refusal(&self) -> Option<PodSecurityRefusal<'a>> {
        let namespace = self.namespace_object()?;
        let level = string_in_map(namespace, "/metadata/labels", "pod-security.kubernetes.io/enforce")?;
        let is_admitted = !text_at(self.object(), "/status/phase").is_empty()
            || self.object()["status"]["numberReady"].as_u64() > Some(0);
        if !matches!(level, "baseline" | "restricted") || is_admitted || self.is_on_openshift_or_already_running() {
            return None;
        }
        let version = string_in_map(namespace, "/metadata/labels", "pod-security.kubernetes.io/enforce-version");
        let minor = version.and_then(|version| version.strip_prefix("v1.")?.parse::<u32>().ok());
        let mut changes = self.list_changes_for_baseline_level();
        if level == "restricted" && minor.is_none_or(|minor| minor >= RESTRICTED_SINCE) {
            changes
                .extend(self.all_containers().flat_map(|container| self.list_changes_for_restricted_level(container)));
        }
        changes.sort_unstable();
        changes.dedup();
        (!changes.is_empty()).then_some(PodSecurityRefusal { level, required_changes: changes })
    }

    fn namespace_object(&self) -> Option<&'a Value> {
        self.inventory().object(&ObjectRef::new("v1", "Namespace", "", &self.workload().object.namespace)).found()
    }

    fn list_changes_for_baseline_level(&self) -> Vec<&'static str> {
        let pod = self.pod_spec();
        let mut changes = Vec::new();
        if ["hostNetwork", "hostPID", "hostIPC"].iter().any(|name| pod[name] == true) {
            changes.push("remove hostNetwork, hostPID and hostIPC");
        }
        if array_at(pod, "/volumes").iter().any(|volume| volume["hostPath"].is_object()) {
            changes.push("replace the hostPath volume");
        }
        // Kubernetes keeps extending its list of safe sysctls, but the list has none under `net.core` or `vm`, which
        // Redis tuning guides recommend.
        let mut sysctls = array_at(pod, "/securityContext/sysctls").iter().map(|sysctl| text_at(sysctl, "/name"));
        if sysctls.any(|name| name.starts_with("net.core.") || name.starts_with("vm.")) {
            changes.push("remove the sysctls under net.core and vm");
        }
        for container in self.all_containers() {
            if container["securityContext"]["privileged"] == true {
                changes.push("remove `privileged: true`");
            }
            if iter_strings_at(container, "/securityContext/capabilities/add")
                .any(|name| !BASELINE_CAPABILITIES.contains(&&*name))
            {
                changes.push("remove capabilities.add");
            }
            if array_at(container, "/ports").iter().any(|port| port["hostPort"].as_u64() > Some(0)) {
                changes.push("remove hostPort");
            }
            if self.effective_security_context_field(container, "seccompProfile")["type"] == "Unconfined" {
                changes.push("set seccompProfile.type: RuntimeDefault");
            }
        }
        changes
    }

    fn list_changes_for_restricted_level(&self, container: &'a Value) -> Vec<&'static str> {
        let mut changes = Vec::new();
        if matches!(container["securityContext"]["allowPrivilegeEscalation"], Value::Null | Value::Bool(true)) {
            changes.push("set allowPrivilegeEscalation: false in each container");
        }
        if !iter_strings_at(container, "/securityContext/capabilities/drop").any(|name| name == "ALL") {
            changes.push("set capabilities.drop: [ALL] in each container");
        }
        if iter_strings_at(container, "/securityContext/capabilities/add").any(|name| name != "NET_BIND_SERVICE") {
            changes.push("remove capabilities.add");
        }
        if self.effective_security_context_field(container, "seccompProfile").is_null() {
            changes.push("set seccompProfile.type: RuntimeDefault");
        }
        let may_be_root = matches!(
            self.effective_security_context_field(container, "runAsNonRoot"),
            Value::Null | Value::Bool(false)
        ) || *self.effective_security_context_field(container, "runAsUser") == 0;
        // Newer Kubernetes releases allow root if the Pod has its own user namespace (`hostUsers: false`).
        if may_be_root && self.pod_spec()["hostUsers"] != false {
            changes.push("set runAsNonRoot: true, with a user other than 0");
        }
        if array_at(self.pod_spec(), "/volumes").iter().any(|volume| volume["nfs"].is_object()) {
            changes.push("mount the NFS volume through a claim");
        }
        changes
    }
}
