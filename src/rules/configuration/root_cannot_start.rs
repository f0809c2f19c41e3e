//! An image that starts as root, with a security context under which that start fails.

use crate::kubernetes::{array_at, text_at};
use crate::rules::advice::remedy::Suggestion;
use crate::rules::advice::step::AdviceStep;
use crate::rules::define::harm::Harm;
use crate::rules::define::info::FixSafety;
use crate::rules::define::profile::{Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::fix::{Fix, Severity};
use crate::rules::finding::{Finding, ViolationMessage};
use crate::rules::scene::{Scene, find_mount_containing_path};
use crate::workload::{
    Container, entrypoint_drops_root_without_capability_check, image_starts_as_root, is_busybox_or_alpine_image,
    keeps_default_capability,
};

rule! {
    /// The image starts as root, and the security context stops it
    ///
    /// ## What it checks
    /// The rule reports a container of the images `redis` or `valkey/valkey` that has no `runAsUser`, in two cases:
    /// - It has `runAsNonRoot`.
    /// - It runs the image's entrypoint, and drops the capability SETUID or SETGID, or CHOWN with a volume at `/data`.
    ///   The entrypoint of Redis 8 tests for the capabilities, and passes.
    ///
    /// The check of `runAsNonRoot` also covers init containers and sidecars, the images `busybox` and `alpine`, and any image
    /// with `runAsUser: 0`.
    ///
    /// ## Why it matters
    /// These images name no user. Their entrypoint takes over `/data` as root and then becomes user 999, which fails after
    /// `drop: [ALL]`, the usual first step of hardening. With `runAsNonRoot` the kubelet does not even create the container.
    ///
    /// ## Fails
    /// ```yaml
    /// securityContext: {capabilities: {drop: [ALL]}}
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// securityContext: {runAsUser: 999, capabilities: {drop: [ALL]}}
    /// pod: {securityContext: {fsGroup: 999}}
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// Manual fix. No profile denies it, since a platform may assign a user to the Pod. OpenShift does: the rule is silent
    /// where its annotations are on the Namespace or the Pods. Turn it off for other files that are meant for OpenShift.
    ///
    /// ## Sources
    /// The entrypoints of redis/docker-library-redis and valkey-io/valkey-container. The images
    /// were not run.
    pub(crate) struct RootCannotStart = RuleInfo {
        id: "root-cannot-start",
        group: "configuration",
        severity: Severity::High,
        fix: FixSafety::Display,
        profiles: Profiles::all(WARN),
        harm: Some(Harm::FailedStart),
    }
}

impl SceneRule for RootCannotStart {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let workload = scene.workload();
        findings.extend(check_non_redis_containers_running_as_root(scene));
        for redis in workload.redis_containers() {
            let Some(reason) = explain_why_start_as_root_fails(scene, redis) else { continue };
            if scene.custom_resource_kind().is_some() || scene.is_on_openshift_or_already_running() {
                return;
            }
            let message = ViolationMessage::with_container_as_subject(
                &redis.name,
                format!("starts as root, but {reason}: it never runs"),
            );
            let user = AdviceStep::set_workload_field(redis.at.join("securityContext/runAsUser"), 999);
            let group =
                AdviceStep::set_workload_field(scene.pointer_in_pod_template("spec/securityContext/fsGroup"), 999);
            let fix = Suggestion::new(vec![user, group]).with_condition("the platform assigns no user");
            let container_context = redis.at.join("securityContext");
            let at = if container_context.find(scene.object()).is_some() {
                container_context
            } else {
                scene.pointer_in_pod_template("spec/securityContext")
            };
            findings.push(Self::finding(workload, &redis.name, workload.place(at), message).with_fix(fix));
        }
    }
}

fn explain_why_start_as_root_fails(scene: &Scene, redis: &Container) -> Option<String> {
    let container = scene.container_json(redis);
    let user = scene.effective_security_context_field(container, "runAsUser");
    let is_root = user.is_null() || *user == 0;
    if !is_root || !image_starts_as_root(text_at(container, "/image")) {
        return None;
    }
    if *scene.effective_security_context_field(container, "runAsNonRoot") == true {
        return Some("runAsNonRoot forbids that".to_owned());
    }
    if !entrypoint_drops_root_without_capability_check(container) || container["securityContext"]["privileged"] == true
    {
        return None;
    }
    // A new volume belongs to root, so the entrypoint must `chown` it, unless an init container does that.
    let must_chown = find_mount_containing_path(container, "/data").is_some()
        && array_at(scene.pod_spec(), "/initContainers").is_empty();
    let needed: &[&str] = if must_chown { &["SETUID", "SETGID", "CHOWN"] } else { &["SETUID", "SETGID"] };
    let dropped = needed.iter().find(|capability| !keeps_default_capability(container, capability))?;
    Some(format!("the image's entrypoint fails without the capability {dropped}"))
}

/// Reports a sidecar or init container that the kubelet refuses to start because it would run as root.
fn check_non_redis_containers_running_as_root(scene: &Scene) -> Option<Finding> {
    let workload = scene.workload();
    for (at, container) in scene.list_containers_with_pointers() {
        let image = text_at(container, "/image");
        let user = scene.effective_security_context_field(container, "runAsUser");
        let is_root =
            *user == 0 || (user.is_null() && (image_starts_as_root(image) || is_busybox_or_alpine_image(image)));
        if !is_root || *scene.effective_security_context_field(container, "runAsNonRoot") != true {
            continue;
        }
        if image_starts_as_root(image) && workload.redis_containers().any(|redis| redis.at == at) {
            continue;
        }
        if scene.custom_resource_kind().is_some() || (user.is_null() && scene.is_on_openshift_or_already_running()) {
            return None;
        }
        let name = text_at(container, "/name");
        let kind = if at.is_within(&scene.pointer_in_pod_template("spec/initContainers")) {
            "init container"
        } else {
            "container"
        };
        let message = format!("{kind} {name} starts as root, but runAsNonRoot forbids that: the Pod never gets ready");
        let fix = Fix::display("give it a runAsUser other than 0, or `runAsNonRoot: false` if it needs root");
        return Some(RootCannotStart::finding(workload, name, workload.place(at), message).with_fix(fix));
    }
    None
}
