//! An image that starts as root, under a security context that ends it there.

use serde_json::Value;

use crate::kubernetes::{ObjectRef, json, list, text};
use crate::rules::finding::{Fix, Severity};
use crate::rules::info::FixSafety;
use crate::rules::profile::{Profiles, WARN};
use crate::rules::registry::rule;
use crate::rules::rule::SceneRule;
use crate::rules::scene::{Scene, mount_at};
use crate::rules::violation::{Message, Violation};
use crate::workload::{Container, changes_user_blindly, keeps_capability, starts_as_root};

rule! {
    /// The image starts as root, and the security context stops it
    ///
    /// ## What it checks
    /// A container of the images `redis` or `valkey/valkey` has a `runAsUser` if:
    /// - it has `runAsNonRoot`;
    /// - it drops the capability SETUID or SETGID, or CHOWN with a volume at `/data`, and runs the image's entrypoint.
    ///   The entrypoint of Redis 8 tests for the capabilities, and passes.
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
        since: (0, 3),
    }
}

impl SceneRule for RootCannotStart {
    fn check(&self, scene: &Scene, findings: &mut Vec<Violation>) {
        let workload = scene.workload();
        for redis in workload.redis_containers() {
            let Some(why) = find_fault(scene, redis) else { continue };
            if scene.operator_kind().is_some() || is_given_user(scene) {
                return;
            }
            let message = Message::of_container(&redis.name, format!("starts as root, but {why}: it never runs"));
            let fix =
                Fix::display("set runAsUser: 999, and fsGroup: 999 on the Pod, unless the platform assigns a user");
            let own = redis.at.join("securityContext");
            let at = if own.find(scene.object()).is_some() { own } else { scene.pod_pointer("spec/securityContext") };
            findings.push(Self::finding(workload, &redis.name, workload.place(at), message).fix(fix));
        }
    }
}

fn find_fault(scene: &Scene, redis: &Container) -> Option<String> {
    let container = scene.container(redis);
    let is_root = setting(scene, container, "runAsUser").is_none_or(|user| user == 0);
    if !is_root || !starts_as_root(text(container, "/image")) {
        return None;
    }
    if setting(scene, container, "runAsNonRoot") == Some(&Value::Bool(true)) {
        return Some("runAsNonRoot forbids that".to_owned());
    }
    if !changes_user_blindly(container) || container["securityContext"]["privileged"] == true {
        return None;
    }
    // A new volume belongs to root, unless an init container hands it over.
    let must_chown = mount_at(container, "/data").is_some() && list(scene.pod_spec(), "/initContainers").is_empty();
    let needed: &[&str] = if must_chown { &["SETUID", "SETGID", "CHOWN"] } else { &["SETUID", "SETGID"] };
    let dropped = needed.iter().find(|capability| !keeps_capability(container, capability))?;
    Some(format!("the image's entrypoint fails without the capability {dropped}"))
}

/// Returns a field of the container's security context, or else of the Pod's.
fn setting<'a>(scene: &Scene<'a>, container: &'a Value, name: &str) -> Option<&'a Value> {
    [container, scene.pod_spec()]
        .into_iter()
        .map(|holder| &holder["securityContext"][name])
        .find(|value| !value.is_null())
}

/// Returns true if OpenShift assigns the Pods a user, or if they are known to run.
fn is_given_user(scene: &Scene) -> bool {
    let name = ObjectRef::new("v1", "Namespace", "", &scene.workload().object.namespace);
    let namespace = scene.inventory().object(&name).found();
    let is_running = json::at(scene.object(), "/status/readyReplicas").and_then(Value::as_u64) > Some(0);
    (is_running && scene.is_whole_cluster())
        || namespace.into_iter().chain([scene.object()]).any(|object| object.to_string().contains("openshift.io/"))
}
