//! Reports Sentinels that get a new id and address with each new Pod, so that the other Sentinels count them twice.

use crate::rules::advice::lines;
use crate::rules::define::info::FixSafety;
use crate::rules::define::profile::{AUDIT, Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::fix::{Fix, Severity};
use crate::rules::finding::{Finding, ViolationMessage};
use crate::rules::scene::{CommandScope, Scene, StartVariant};
use crate::workload::{Container, Role, split_repository_and_tag};

rule! {
    /// Each new Pod is a new Sentinel to the others
    ///
    /// ## What it checks
    /// A Sentinel must keep its id or its address when its Pod is replaced. It keeps the id with `sentinel myid`, or
    /// with its configuration file on a claim. It keeps the address with a `sentinel announce-ip` other than the Pod's
    /// IP. Before Redis 7, the address alone is not enough.
    ///
    /// A script that runs `SENTINEL RESET` passes, and so do the Sentinels of an operator.
    ///
    /// ## Why it matters
    /// Sentinels never forget one another. When one comes back with a new id and a new address, the others still count
    /// its old self as a dead Sentinel. After a few restarts, the running Sentinels are no longer a majority, and can't
    /// authorise a failover.
    ///
    /// ## Fails
    /// ```yaml
    /// command: [sh, -c]
    /// args:
    ///   - |
    ///     echo 'sentinel monitor main 10.0.0.7 6379 2' > /tmp/s.conf
    ///     exec redis-sentinel /tmp/s.conf
    /// set: {replicas: 3}
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// command: [sh, -c]
    /// args:
    ///   - |
    ///     echo 'sentinel monitor main 10.0.0.7 6379 2' > /tmp/s.conf
    ///     echo "sentinel myid $(hostname | sha1sum | cut -c 1-40)" >> /tmp/s.conf
    ///     exec redis-sentinel /tmp/s.conf
    /// set: {replicas: 3}
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// Manual fix: to remove the dead Sentinels that are already counted, run `SENTINEL RESET` on each running one.
    ///
    /// ## Sources
    /// Redis, "High availability with Redis Sentinel", adding or removing Sentinels. Tried on Redis 6.2, 7.0, 8.8 and
    /// Valkey 9.1.
    pub(crate) struct SentinelIdentityLost = RuleInfo {
        id: "sentinel-identity-lost",
        group: "topology",
        severity: Severity::Medium,
        fix: FixSafety::Display,
        profiles: Profiles::all(AUDIT).production(WARN),
    }
}

impl SceneRule for SentinelIdentityLost {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let workload = scene.workload();
        if scene.custom_resource_kind().is_some() || workload.replicas.value() == Some(&0) {
            return;
        }
        for sentinel in workload.containers.iter().filter(|container| container.role == Role::Sentinel) {
            let loses_file = StartVariant::list_for_container(sentinel)
                .all(|variant| is_config_file_deleted_with_pod(scene, sentinel, variant));
            if !loses_file || !scene.lacks_sentinel_line(sentinel, "myid") {
                continue;
            }
            let scripts = scene.script_text(CommandScope::All);
            // The parsed configuration lacks an `announce-ip` line that a script writes only under a condition, so the
            // scripts' text is searched too.
            let joins_as_new_sentinel = is_image_older_than_redis_7(&sentinel.image)
                || StartVariant::list_for_container(sentinel).all(|variant| match read_sentinel_announce_ip(variant) {
                    None if scripts.contains_phrase("sentinel announce-ip") => false,
                    announced => scene.announces_pod_ip(sentinel, announced, scripts),
                });
            if !joins_as_new_sentinel || scripts.contains_phrase("sentinel reset") {
                continue;
            }
            let message = ViolationMessage::with_container_label(
                &sentinel.name,
                "each new Pod joins as a new Sentinel while the old one stays in the count, \
                 until no majority is left for a failover",
            );
            let fix = "in a StatefulSet, derive `sentinel myid` from the Pod's name; \
                       after the rollout, run `SENTINEL RESET *` on each Sentinel, 30 s apart";
            let lines = lines::build_stable_sentinel_id_snippets(scene, sentinel).unwrap_or_default();
            let finding = Self::finding(workload, &sentinel.name, workload.place(sentinel.at.clone()), message);
            findings.push(finding.with_fix(Fix::display(fix)).with_example_lines(lines));
        }
    }
}

/// Returns true if the Sentinel's configuration file is deleted with the Pod. A file that is mounted directly from a
/// ConfigMap does not count, because such a Sentinel does not start at all.
fn is_config_file_deleted_with_pod(scene: &Scene, sentinel: &Container, variant: StartVariant) -> bool {
    variant
        .config_file_paths()
        .and_then(<[String]>::first)
        .is_some_and(|file| scene.is_path_lost_with_pod(sentinel, file))
}

fn read_sentinel_announce_ip(variant: StartVariant<'_>) -> Option<&str> {
    variant.known_config_lines().iter().rfind(|line| line.is_sentinel_directive("announce-ip"))?.words.get(1)?.text()
}

/// Returns true for an image of Redis 5 or 6. Their Sentinels keep the old entry of a peer that returns at the same
/// address with a new id.
fn is_image_older_than_redis_7(image: &str) -> bool {
    let (name, tag) = split_repository_and_tag(image);
    let is_redis = name.ends_with("redis") || name.ends_with("redis-sentinel");
    is_redis && tag.is_some_and(|tag| matches!(tag.split(['.', '-']).next(), Some("5" | "6")))
}

#[cfg(test)]
mod tests {
    use super::SentinelIdentityLost;
    use crate::rules::testing::replication_fixtures::{
        ON_CLAIM, add_container_fields, sentinel_container_yaml, sentinel_workload_yaml, stateful_set_yaml,
    };
    use crate::rules::testing::{finds, passes};

    const NAME: &str = "sentinel announce-ip $HOSTNAME.watch";

    #[test]
    fn reports_a_sentinel_whose_id_and_address_both_change() {
        finds::<SentinelIdentityLost>(&sentinel_workload_yaml(""), "joins as a new Sentinel");
        let pod_ip = "env: [{name: IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}]";
        finds::<SentinelIdentityLost>(
            &stateful_set_yaml(
                "watch",
                3,
                &[add_container_fields(&sentinel_container_yaml("a", "sentinel announce-ip $IP"), pod_ip)],
            ),
            "joins as",
        );
        passes::<SentinelIdentityLost>(&sentinel_workload_yaml(NAME));
        passes::<SentinelIdentityLost>(&sentinel_workload_yaml("sentinel myid $(hostname | sha1sum | cut -c 1-40)"));
    }

    #[test]
    fn reports_a_changing_id_alone_before_redis_7() {
        finds::<SentinelIdentityLost>(
            &sentinel_workload_yaml(NAME).replace("7.4.1", "6.2.14"),
            "joins as a new Sentinel",
        );
    }

    #[test]
    fn a_file_on_a_claim_keeps_the_id() {
        let start = "command: [sh, -c, 'echo sentinel monitor m 10.0.0.7 6379 2 > /data/s.conf; exec redis-sentinel /data/s.conf']";
        passes::<SentinelIdentityLost>(&format!("{start}\n{ON_CLAIM}"));
        let empty_dir = "volumeMounts: [{name: d, mountPath: /data}]\npod: {volumes: [{name: d, emptyDir: {}}]}";
        finds::<SentinelIdentityLost>(&format!("{start}\n{empty_dir}"), "joins as");
        passes::<SentinelIdentityLost>("command: [redis-sentinel, /etc/unknown.conf]");
    }
}
