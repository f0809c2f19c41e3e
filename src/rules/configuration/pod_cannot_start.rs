//! A Pod that the API server refuses, or whose containers the kubelet does not create.

use serde_json::Value;

use crate::kubernetes::{Pointer, array_at, join_command_and_args_in_lowercase, text_at};
use crate::redis::has_placeholder;
use crate::rules::define::door::Door;
use crate::rules::define::harm::Harm;
use crate::rules::define::info::{Doors, FixSafety};
use crate::rules::define::profile::{Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::fix::{Fix, Severity};
use crate::rules::finding::{Finding, ViolationMessage};
use crate::rules::scene::{Scene, find_mount_containing_path};
use crate::workload::is_busybox_or_alpine_image;

rule! {
    /// Kubernetes does not start the Pod
    ///
    /// ## What it checks
    /// The rule reports a Pod in these cases:
    ///
    /// - A mount names neither a volume nor a claim template.
    /// - A variable or a volume's `items` takes a key that its ConfigMap or Secret does not have, and is not `optional`.
    /// - In a cluster, a ConfigMap that configures the server does not exist, and is not `optional`.
    /// - An init container of `busybox` or `alpine` only runs `sysctl -w`, and is not privileged.
    /// - The Pod violates the Pod Security level that its Namespace enforces. The controls on AppArmor, SELinux and `/proc` are
    ///   not checked.
    ///
    /// The rule skips an object that Plimsoll can't read, and one that a controller may fill.
    /// [Secrets](../reference/input.md#secrets) count only among files. The webhook checks only the mounts and `sysctl`.
    ///
    /// ## Why it matters
    /// The workload makes no Pod, or its Pod waits in `CreateContainerConfigError` or `ContainerCreating`. When a StatefulSet is
    /// updated, the old Pod is gone by then.
    ///
    /// ## Fails
    /// ```yaml
    /// volumeMounts: [{name: storage, mountPath: /data}]
    /// pod: {volumes: [{name: data, emptyDir: {}}]}
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// volumeMounts: [{name: data, mountPath: /data}]
    /// pod: {volumes: [{name: data, emptyDir: {}}]}
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// Manual fix. Pod Security is not checked on OpenShift, or where the Pods are known to run. Ignore that finding if another
    /// webhook hardens your Pods.
    ///
    /// ## Sources
    /// The mounts and both Pod Security levels are compared with a real API server.
    pub(crate) struct PodCannotStart = RuleInfo {
        id: "pod-cannot-start",
        group: "configuration",
        severity: Severity::High,
        fix: FixSafety::Display,
        profiles: Profiles::all(WARN),
        doors: Doors::WARN_AT_ADMISSION,
        is_partial_at_admission: true,
        harm: Some(Harm::FailedStart),
    }
}

impl SceneRule for PodCannotStart {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        for (at, container) in scene.list_containers_with_pointers() {
            findings.extend(check_env_references_existing_keys(scene, &at, container));
        }
        findings.extend(check_config_maps_exist(scene));
        if scene.is_pod_template_complete() {
            findings.extend(check_mounts_have_volumes(scene));
            findings.extend(check_volume_items_reference_existing_keys(scene));
            findings.extend(check_unprivileged_sysctl_init_container(scene));
            findings.extend(check_pod_security_admission(scene));
        }
    }
}

fn build_pod_start_finding(
    scene: &Scene,
    subject: &str,
    at: Pointer,
    message: impl Into<ViolationMessage>,
    advice: &str,
) -> Finding {
    PodCannotStart::finding(scene.workload(), subject, scene.workload().place(at), message)
        .with_fix(Fix::display(advice))
}

/// Among files, another repository may bring the ConfigMap.
fn check_config_maps_exist(scene: &Scene) -> Option<Finding> {
    if scene.context().door != Door::Cluster || scene.custom_resource_kind().is_some() {
        return None;
    }
    let names = scene.workload().list_missing_config_maps(scene.object(), scene.inventory());
    if names.is_empty() {
        return None;
    }
    let message = format!("ConfigMap {} does not exist, so its next Pod can't start", names.join(" and "));
    let advice =
        "finish the deploy that replaced it, or create it again; under Argo CD, set the sync option `PruneLast=true`";
    Some(build_pod_start_finding(scene, "configMap", scene.pointer_in_pod_template("spec"), message, advice))
}

fn check_env_references_existing_keys(scene: &Scene, at: &Pointer, container: &Value) -> Option<Finding> {
    for (index, entry) in array_at(container, "/env").iter().enumerate() {
        for (field, kind) in [("secretKeyRef", "Secret"), ("configMapKeyRef", "ConfigMap")] {
            let source = &entry["valueFrom"][field];
            let Some(fault) = describe_missing_secret_or_config_map_key(scene, kind, source, text_at(source, "/key"))
            else {
                continue;
            };
            let name = text_at(container, "/name");
            let message = ViolationMessage::with_container_as_subject(name, format!("can't start: {fault}"));
            let fix = format!("name a key that the {kind} has, or add this one");
            return Some(build_pod_start_finding(
                scene,
                &format!("{name}/env"),
                at.key("env").key(index),
                message,
                &fix,
            ));
        }
    }
    None
}

fn check_volume_items_reference_existing_keys(scene: &Scene) -> Option<Finding> {
    let mounts: Vec<&Value> =
        scene.all_containers().flat_map(|container| array_at(container, "/volumeMounts")).collect();
    for (index, volume) in array_at(scene.pod_spec(), "/volumes").iter().enumerate() {
        // The kubelet does not set up a volume that no container mounts.
        if !mounts.iter().any(|mount| mount["name"] == volume["name"]) {
            continue;
        }
        for projection in array_at(volume, "/projected/sources").iter().chain([volume]) {
            for (source, kind) in [(&projection["secret"], "Secret"), (&projection["configMap"], "ConfigMap")] {
                let mut keys = array_at(source, "/items").iter().map(|item| text_at(item, "/key"));
                let Some(fault) =
                    keys.find_map(|key| describe_missing_secret_or_config_map_key(scene, kind, source, key))
                else {
                    continue;
                };
                let message =
                    format!("volume {} can't be mounted, so the Pod never starts: {fault}", text_at(volume, "/name"));
                let fix = format!("name a key that the {kind} has, or add this one");
                return Some(build_pod_start_finding(
                    scene,
                    "items",
                    scene.pointer_in_pod_template("spec/volumes").key(index),
                    message,
                    &fix,
                ));
            }
        }
    }
    None
}

fn describe_missing_secret_or_config_map_key(scene: &Scene, kind: &str, source: &Value, key: &str) -> Option<String> {
    let name = source["name"].as_str().or(source["secretName"].as_str())?;
    if source["optional"] == true || !scene.find_config_map_or_secret_keys(kind, name)?.is_key_certainly_missing(key) {
        return None;
    }
    Some(format!("{kind} {name} has no key {key}"))
}

fn check_mounts_have_volumes(scene: &Scene) -> Option<Finding> {
    let claims =
        array_at(scene.object(), "/spec/volumeClaimTemplates").iter().map(|claim| text_at(claim, "/metadata/name"));
    let volumes: Vec<&str> =
        array_at(scene.pod_spec(), "/volumes").iter().map(|volume| text_at(volume, "/name")).chain(claims).collect();
    if scene.has_injection_annotation() || volumes.iter().any(|volume| has_placeholder(volume.as_bytes())) {
        return None;
    }
    for (at, container) in scene.list_containers_with_pointers() {
        for (index, mount) in array_at(container, "/volumeMounts").iter().enumerate() {
            let volume = text_at(mount, "/name");
            if volume.is_empty() || volumes.contains(&volume) || has_placeholder(volume.as_bytes()) {
                continue;
            }
            let fault =
                format!("mounts {volume}, but no volume or claim template has that name: Kubernetes refuses the Pod");
            let message = ViolationMessage::with_container_as_subject(text_at(container, "/name"), fault);
            let fix = "give the mount the name of its volume, or add the volume";
            return Some(build_pod_start_finding(
                scene,
                "volumeMounts",
                at.key("volumeMounts").key(index),
                message,
                fix,
            ));
        }
    }
    None
}

/// Reports an unprivileged init container that runs `sysctl -w`, as guides to Redis recommend. Only `busybox` images
/// are reported, because other builds of `sysctl` may ignore the error.
fn check_unprivileged_sysctl_init_container(scene: &Scene) -> Option<Finding> {
    for (index, container) in array_at(scene.pod_spec(), "/initContainers").iter().enumerate() {
        let line = join_command_and_args_in_lowercase(container);
        let command = line.trim_start_matches("/bin/").trim_start_matches("sh -c ").trim();
        let always_fails = command.starts_with("sysctl -w ")
            && !command.contains([';', '|', '\n'])
            && is_busybox_or_alpine_image(text_at(container, "/image"))
            && container["securityContext"]["privileged"] != true
            && container["securityContext"]["procMount"] != "Unmasked"
            && find_mount_containing_path(container, "/proc/sys").is_none();
        if always_fails {
            let name = text_at(container, "/name");
            let message =
                format!("init container {name} is not privileged, so `sysctl -w` fails and the Pod never starts");
            let fix = "set the value on the node and remove the init container, or make it privileged";
            return Some(build_pod_start_finding(
                scene,
                "sysctl",
                scene.pointer_in_pod_template("spec/initContainers").key(index),
                message,
                fix,
            ));
        }
    }
    None
}

fn check_pod_security_admission(scene: &Scene) -> Option<Finding> {
    // The API server gives this warning itself.
    if scene.context().door == Door::Admission {
        return None;
    }
    let refusal = scene.find_pod_security_refusal()?;
    let message = format!(
        "the namespace enforces the Pod Security level {}, which the Pod breaks, so no Pod is created",
        refusal.level
    );
    Some(build_pod_start_finding(
        scene,
        "podSecurity",
        scene.pointer_in_pod_template("spec"),
        message,
        &refusal.required_changes.join("; "),
    ))
}
