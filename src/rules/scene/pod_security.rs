//! Security contexts, and the Pod Security level that the workload's Namespace enforces.

use serde_json::Value;

use super::lists::Scene;
use crate::kubernetes::{ObjectRef, field, json, list, said, text};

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
/// The minor version of Kubernetes from which `restricted` has all the controls that are checked here.
const RESTRICTED_SINCE: u32 = 23;

/// The refusal of a Pod by Pod Security admission.
pub(crate) struct PodSecurityRefusal<'a> {
    pub(crate) level: &'a str,
    /// One for each control that the Pod breaks.
    pub(crate) remedies: Vec<&'static str>,
}

impl<'a> Scene<'a> {
    /// Returns a field of the container's security context, or else of the Pod's, or null.
    pub(crate) fn security_setting(&self, container: &'a Value, name: &str) -> &'a Value {
        let own = &container["securityContext"][name];
        if own.is_null() { &self.pod_spec()["securityContext"][name] } else { own }
    }

    /// Returns true if OpenShift completes the Pods' security context, or if they are known to run.
    pub(crate) fn is_given_security_context(&self) -> bool {
        let is_running = json::at(self.object(), "/status/readyReplicas").and_then(Value::as_u64) > Some(0);
        let mut objects = self.namespace_object().into_iter().chain([self.object()]);
        (is_running && self.is_whole_cluster()) || objects.any(|object| object.to_string().contains("openshift.io/"))
    }

    pub(crate) fn pod_security_refusal(&self) -> Option<PodSecurityRefusal<'a>> {
        let namespace = self.namespace_object()?;
        let level = field(namespace, "/metadata/labels", "pod-security.kubernetes.io/enforce")?;
        let is_admitted = !text(self.object(), "/status/phase").is_empty()
            || self.object()["status"]["numberReady"].as_u64() > Some(0);
        if !matches!(level, "baseline" | "restricted") || is_admitted || self.is_given_security_context() {
            return None;
        }
        let version = field(namespace, "/metadata/labels", "pod-security.kubernetes.io/enforce-version");
        let minor = version.and_then(|version| version.strip_prefix("v1.")?.parse::<u32>().ok());
        let mut remedies = self.list_baseline_remedies();
        if level == "restricted" && minor.is_none_or(|minor| minor >= RESTRICTED_SINCE) {
            remedies.extend(self.all_containers().flat_map(|container| self.list_restricted_remedies(container)));
        }
        remedies.sort_unstable();
        remedies.dedup();
        (!remedies.is_empty()).then_some(PodSecurityRefusal { level, remedies })
    }

    fn namespace_object(&self) -> Option<&'a Value> {
        self.inventory().object(&ObjectRef::new("v1", "Namespace", "", &self.workload().object.namespace)).found()
    }

    fn list_baseline_remedies(&self) -> Vec<&'static str> {
        let pod = self.pod_spec();
        let mut remedies = Vec::new();
        if ["hostNetwork", "hostPID", "hostIPC"].iter().any(|name| pod[name] == true) {
            remedies.push("remove hostNetwork, hostPID and hostIPC");
        }
        if list(pod, "/volumes").iter().any(|volume| volume["hostPath"].is_object()) {
            remedies.push("replace the hostPath volume");
        }
        // The list of safe sysctls grows, but has none of these, which guides to Redis recommend.
        let mut sysctls = list(pod, "/securityContext/sysctls").iter().map(|sysctl| text(sysctl, "/name"));
        if sysctls.any(|name| name.starts_with("net.core.") || name.starts_with("vm.")) {
            remedies.push("remove the sysctls under net.core and vm");
        }
        for container in self.all_containers() {
            if container["securityContext"]["privileged"] == true {
                remedies.push("remove `privileged: true`");
            }
            if said(container, "/securityContext/capabilities/add").any(|name| !BASELINE_CAPABILITIES.contains(&&*name))
            {
                remedies.push("remove capabilities.add");
            }
            if list(container, "/ports").iter().any(|port| port["hostPort"].as_u64() > Some(0)) {
                remedies.push("remove hostPort");
            }
            if self.security_setting(container, "seccompProfile")["type"] == "Unconfined" {
                remedies.push("set seccompProfile.type: RuntimeDefault");
            }
        }
        remedies
    }

    fn list_restricted_remedies(&self, container: &'a Value) -> Vec<&'static str> {
        let mut remedies = Vec::new();
        if matches!(container["securityContext"]["allowPrivilegeEscalation"], Value::Null | Value::Bool(true)) {
            remedies.push("set allowPrivilegeEscalation: false in each container");
        }
        if !said(container, "/securityContext/capabilities/drop").any(|name| name == "ALL") {
            remedies.push("set capabilities.drop: [ALL] in each container");
        }
        if said(container, "/securityContext/capabilities/add").any(|name| name != "NET_BIND_SERVICE") {
            remedies.push("remove capabilities.add");
        }
        if self.security_setting(container, "seccompProfile").is_null() {
            remedies.push("set seccompProfile.type: RuntimeDefault");
        }
        let may_be_root = matches!(self.security_setting(container, "runAsNonRoot"), Value::Null | Value::Bool(false))
            || *self.security_setting(container, "runAsUser") == 0;
        // Newer releases allow root in a user namespace.
        if may_be_root && self.pod_spec()["hostUsers"] != false {
            remedies.push("set runAsNonRoot: true, with a user other than 0");
        }
        if list(self.pod_spec(), "/volumes").iter().any(|volume| volume["nfs"].is_object()) {
            remedies.push("mount the NFS volume through a claim");
        }
        remedies
    }
}
