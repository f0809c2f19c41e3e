//! A server that has to save and can't.

use crate::rules::context::Context;
use crate::rules::finding::{Finding, Fix, Severity};
use crate::rules::info::FixSafety;
use crate::rules::profile::{Profiles, WARN};
use crate::rules::registry::{Rule, rule};
use crate::workload::{Container, Obstacle, Persistence, Workload};

rule! {
    /// The server can't write to its data directory
    ///
    /// ## What it checks
    /// A server with save points, also those that redis-server has by default, or an append-only file can write to its data
    /// directory. High where the directory is on a read-only mount. Medium where that depends on the cluster:
    /// - it is in the container's own file system while `readOnlyRootFilesystem` is set: some runtimes mount a volume of their own
    ///   where the image declares one;
    /// - `runAsUser` names a user, it is on a claim, and neither an `fsGroup` nor another container hands the volume over: most
    ///   drivers make volumes that belong to root.
    ///
    /// ## Why it matters
    /// After the first snapshot that fails the server refuses every write (`MISCONF`); with an append-only file it does not
    /// even start.
    ///
    /// ## Fails
    /// ```yaml
    /// apiVersion: apps/v1
    /// kind: Deployment
    /// metadata: {name: cart, namespace: shop}
    /// spec:
    ///   selector: {matchLabels: {app: cart}}
    ///   template:
    ///     metadata: {labels: {app: cart}}
    ///     spec:
    ///       containers:
    ///         - {name: redis, image: "redis:7.4", args: [--maxmemory, 96mb], securityContext: {readOnlyRootFilesystem: true}}
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// apiVersion: apps/v1
    /// kind: Deployment
    /// metadata: {name: cart, namespace: shop}
    /// spec:
    ///   selector: {matchLabels: {app: cart}}
    ///   template:
    ///     metadata: {labels: {app: cart}}
    ///     spec:
    ///       containers:
    ///         - {name: redis, image: "redis:7.4", args: [--maxmemory, 96mb, --save, ""], securityContext: {readOnlyRootFilesystem: true}}
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// A human must choose: to change the owner of a large volume takes long.
    ///
    /// ## Sources
    /// redis.conf, `stop-writes-on-bgsave-error`; Kubernetes, "Configure a Security Context for a Pod or Container".
    pub(crate) struct SaveCannotWrite = RuleInfo {
        id: "save-cannot-write",
        group: "storage",
        severity: Severity::High,
        fix: FixSafety::Display,
        profiles: Profiles::all(WARN),
    }
}

impl Rule for SaveCannotWrite {
    fn check(&self, _: &Context, findings: &mut Vec<Finding>, workload: &Workload) {
        for server in workload.servers() {
            let Some(what_follows) = what_follows(server) else { continue };
            let Some(storage) = &server.storage else { continue };
            let (Some(obstacle), Some(directory)) = (storage.obstacle, storage.directory.value()) else { continue };
            let mount = storage.volume.value().map(|volume| volume.mount.clone());
            let (severity, at, why, fix) = match obstacle {
                Obstacle::ReadOnlyMount => (
                    Severity::High,
                    mount.unwrap_or_else(|| server.at.clone()),
                    format!("can't save: {directory} is read-only"),
                    Fix::display(
                        "mount a volume that can be written at the data directory, or turn persistence off (save \"\", appendonly no)",
                    ),
                ),
                Obstacle::ReadOnlyRoot => (
                    Severity::Medium,
                    server.at.join("securityContext/readOnlyRootFilesystem"),
                    format!(
                        "may be unable to save: its root file system is read-only, and {directory} is in no volume"
                    ),
                    Fix::display(
                        "mount a volume at the data directory, or turn persistence off (save \"\", appendonly no)",
                    ),
                ),
                Obstacle::OwnedByRoot { user } => (
                    Severity::Medium,
                    mount.unwrap_or_else(|| server.at.clone()),
                    format!(
                        "may be unable to save: it runs as user {user}, and most drivers give a new volume to root"
                    ),
                    Fix::display(&format!("set fsGroup to {user} in the Pod's securityContext")),
                ),
            };
            let message = format!("container {} {why}; {what_follows}", server.name);
            let finding = Self::finding(workload, &server.name, workload.place(at), message);
            findings.push(finding.quoting(Some(directory.clone())).severity(severity).fix(fix));
        }
    }
}

/// What happens to a server that can't write its data set down; nothing where it has none to write.
fn what_follows(server: &Container) -> Option<&'static str> {
    let config = server.config.as_ref()?;
    match config.persistence.value()? {
        Persistence::None => None,
        Persistence::Aof | Persistence::Both => Some("without its append-only file it does not start"),
        Persistence::Rdb => {
            let goes_on = config.directive("stop-writes-on-bgsave-error");
            let goes_on = goes_on.value().is_some_and(|setting| setting.value.eq_ignore_ascii_case("no"));
            Some(if goes_on {
                "nothing of it is kept"
            } else {
                "a snapshot that fails makes it refuse every write (MISCONF)"
            })
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::rules::storage::save_cannot_write::SaveCannotWrite;
    use crate::rules::testing::{Fixture, finds, passes};

    /// A server of these fields in a Pod of those.
    fn set(container: &str, pod: &str) -> String {
        format!(
            "{{apiVersion: apps/v1, kind: StatefulSet, metadata: {{name: cart, namespace: shop}}, spec: {{template: {{spec: {{{pod} \
             containers: [{{name: redis, image: 'redis:7.4', {container}}}]}}}}, \
             volumeClaimTemplates: [{{metadata: {{name: data}}, spec: {{}}}}]}}}}"
        )
    }

    const MOUNT: &str = "volumeMounts: [{name: data, mountPath: /data}]";
    const USER: &str = "securityContext: {runAsUser: 1000},";

    #[test]
    fn what_is_read_only_keeps_nothing() {
        let read_only = MOUNT.replace("/data}", "/data, readOnly: true}");
        finds::<SaveCannotWrite>(
            &set(&read_only, ""),
            "/data is read-only; a snapshot that fails makes it refuse every write (MISCONF)",
        );
        let aof = format!("args: [--appendonly, 'yes'], {read_only}");
        finds::<SaveCannotWrite>(&set(&aof, ""), "without its append-only file it does not start");
        let root = "securityContext: {readOnlyRootFilesystem: true}";
        finds::<SaveCannotWrite>(&set(root, ""), "may be unable to save: its root file system is read-only");
        passes::<SaveCannotWrite>(&set(&format!("{root}, {MOUNT}"), ""));
        passes::<SaveCannotWrite>(&set(&format!("{root}, args: [--dir, /dev/shm]"), ""));
        passes::<SaveCannotWrite>(&set(&format!("args: [--save, ''], {read_only}"), ""));
        let forgiving = format!("args: [--stop-writes-on-bgsave-error, 'no'], {read_only}");
        finds::<SaveCannotWrite>(&set(&forgiving, ""), "nothing of it is kept");
    }

    #[test]
    fn a_new_volume_belongs_to_root() {
        let found = Fixture::new(&set(MOUNT, USER)).findings(&SaveCannotWrite {});
        let [finding] = found.as_slice() else { panic!("{found:#?}") };
        assert!(finding.message.contains("it runs as user 1000"), "{}", finding.message);
        assert_eq!(finding.fix.as_ref().unwrap().description, "set fsGroup to 1000 in the Pod's securityContext");
    }

    #[test]
    fn a_volume_that_something_hands_over_passes() {
        passes::<SaveCannotWrite>(&set(MOUNT, ""));
        passes::<SaveCannotWrite>(&set(MOUNT, "securityContext: {runAsUser: 0},"));
        passes::<SaveCannotWrite>(&set(MOUNT, "securityContext: {runAsUser: 1000, fsGroup: 1000},"));
        let init = format!(
            "{USER} initContainers: [{{name: own, image: busybox, command: [chown, '1000', /data], {MOUNT}}}],"
        );
        passes::<SaveCannotWrite>(&set(MOUNT, &init));
    }
}
