//! Reports several servers that write their data files into the same folder of one volume.

use crate::rules::define::context::Context;
use crate::rules::define::info::{FixSafety, Strongest};
use crate::rules::define::profile::{DENY, Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::ModelRule;
use crate::rules::finding::fix::{Fix, Severity};
use crate::rules::finding::{Finding, ViolationMessage};
use crate::workload::{Config, Container, Persistence, Volume, VolumeSource, Workload};

/// The Redis directives that set the names of the RDB file, the AOF file and the AOF folder.
const FILE_NAME_DIRECTIVES: [&str; 3] = ["dbfilename", "appendfilename", "appenddirname"];

rule! {
    /// All replicas write their data to one claim
    ///
    /// ## What it checks
    /// The rule reports a workload with several replicas whose servers keep their data in the same folder of one claim.
    /// A claim that the Pod template names under `volumes` is shared by all Pods, even in a StatefulSet. A folder for
    /// each Pod (`subPathExpr`) passes, and so does a server that writes nothing.
    ///
    /// It also reports two servers in one Pod that write files of the same name into one folder of a volume.
    ///
    /// ## Why it matters
    /// Each server overwrites the `dump.rdb` and the append-only file of the others. At its next start it loads
    /// whatever was written last, so data is lost or mixed without an error. If only one node can mount the claim, Pods
    /// on other nodes never start.
    ///
    /// ## Fails
    /// ```yaml
    /// apiVersion: apps/v1
    /// kind: StatefulSet
    /// metadata: {name: cart, namespace: shop}
    /// spec:
    ///   serviceName: cart
    ///   replicas: 3
    ///   selector: {matchLabels: {app: cart}}
    ///   template:
    ///     metadata: {labels: {app: cart}}
    ///     spec:
    ///       containers: [{name: redis, image: "redis:7.4", volumeMounts: [{name: data, mountPath: /data}]}]
    ///       volumes: [{name: data, persistentVolumeClaim: {claimName: cart}}]
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// apiVersion: apps/v1
    /// kind: StatefulSet
    /// metadata: {name: cart, namespace: shop}
    /// spec:
    ///   serviceName: cart
    ///   replicas: 3
    ///   selector: {matchLabels: {app: cart}}
    ///   template:
    ///     metadata: {labels: {app: cart}}
    ///     spec:
    ///       containers: [{name: redis, image: "redis:7.4", volumeMounts: [{name: data, mountPath: /data}]}]
    ///   volumeClaimTemplates:
    ///     - metadata: {name: data}
    ///       spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 4Gi}}}
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// Manual fix: you must decide which data set to keep, and where to put it.
    ///
    /// ## Sources
    /// Kubernetes, "StatefulSets", volumeClaimTemplates; Redis, "Redis persistence".
    pub(crate) struct ServersShareClaim = RuleInfo {
        id: "servers-share-claim",
        group: "topology",
        severity: Severity::High,
        fix: FixSafety::Display,
        profiles: Profiles::all(WARN).production(DENY),
        at_scale: Strongest::Deny,
        is_fixed_by_other_rules: true,
        loses_data: Some(Severity::Medium),
    }
}

const STARTS_EMPTY: &str = "a new claim or folder starts empty (docs/moving-data.md)";

impl ModelRule for ServersShareClaim {
    fn check(&self, _: &Context, findings: &mut Vec<Finding>, workload: &Workload) {
        let servers: Vec<&Container> = workload.servers().collect();
        for (index, server) in servers.iter().enumerate() {
            let mut earlier = servers.iter().take(index);
            let Some((volume, other)) =
                earlier.find_map(|other| Some((find_volume_with_same_data_files(server, other)?, other)))
            else {
                continue;
            };
            let message = format!(
                "containers {} and {} write their data to one folder of volume {}",
                other.name, server.name, volume.name
            );
            let fix = Fix::display("give each server a `dir` or a volume of its own");
            let at = workload.place(volume.mount.clone());
            findings.push(
                Self::finding(workload, &server.name, at, message)
                    .with_consequence("they overwrite each other's files")
                    .with_fix(fix)
                    .with_risk_of_advice(STARTS_EMPTY),
            );
        }
        let Some(replicas) = workload.replicas.value().filter(|replicas| **replicas > 1) else { return };
        for server in workload.servers() {
            let Some((volume, claim)) = find_data_claim_shared_by_all_pods(server) else { continue };
            let message = ViolationMessage::with_container_label(
                &server.name,
                format!("{replicas} servers write their data to one claim, {claim}"),
            );
            let fix = Fix::display("give each Pod a claim of its own: volumeClaimTemplates of a StatefulSet");
            findings.push(
                Self::finding(workload, &server.name, workload.place(volume.mount.clone()), message)
                    .with_consequence("they overwrite each other's files")
                    .with_fix(fix)
                    .with_risk_of_advice(STARTS_EMPTY),
            );
        }
    }
}

/// Returns the server's data volume and the name of its claim, if the server writes to the same files of that claim in
/// every Pod.
pub(super) fn find_data_claim_shared_by_all_pods(server: &Container) -> Option<(&Volume, &str)> {
    let volume = server.storage.as_ref()?.volume.value().filter(|volume| !volume.is_split)?;
    let VolumeSource::Claim(claim, _) = &volume.source else { return None };
    server.config.as_ref().is_some_and(persists_to_known_file_names).then_some((volume, claim.as_str()))
}

/// Returns the data volume of `server`, if `other_server` in the same Pod writes to the same files in it.
fn find_volume_with_same_data_files<'c>(server: &'c Container, other_server: &Container) -> Option<&'c Volume> {
    let (config, other_config) = (server.config.as_ref()?, other_server.config.as_ref()?);
    let volume = server.storage.as_ref()?.volume.value()?;
    let other_volume = other_server.storage.as_ref()?.volume.value()?;
    let is_same_folder = (&volume.name, &volume.folder) == (&other_volume.name, &other_volume.folder)
        && !volume.is_split
        && !other_volume.is_split;
    (is_same_folder
        && persists_to_known_file_names(config)
        && persists_to_known_file_names(other_config)
        && read_data_file_names(config) == read_data_file_names(other_config))
    .then_some(volume)
}

/// Returns the values of `dbfilename`, `appendfilename` and `appenddirname`, with `None` for each that is not set.
fn read_data_file_names(config: &Config) -> [Option<String>; FILE_NAME_DIRECTIVES.len()] {
    FILE_NAME_DIRECTIVES.map(|name| config.directive(name).value().map(|setting| setting.value.clone()))
}

/// Returns true if persistence is on and the names of the data files are known, and so are the same in every Pod.
fn persists_to_known_file_names(config: &Config) -> bool {
    let is_on = config.persistence.value().is_some_and(|persistence| *persistence != Persistence::None);
    is_on && FILE_NAME_DIRECTIVES.iter().all(|name| config.directive(name).is_known())
}

#[cfg(test)]
mod tests {
    use crate::rules::testing::{finds, passes, shows};
    use crate::rules::topology::servers_share_claim::ServersShareClaim;

    fn workload(kind: &str, replicas: u64, container: &str) -> String {
        format!(
            "{{apiVersion: apps/v1, kind: {kind}, metadata: {{name: cart, namespace: shop}}, spec: {{replicas: {replicas}, \
             template: {{spec: {{containers: [{{name: redis, image: 'redis:7.4', {container}}}], \
             volumes: [{{name: data, persistentVolumeClaim: {{claimName: cart}}}}]}}}}}}}}"
        )
    }

    const MOUNT: &str = "volumeMounts: [{name: data, mountPath: /data}]";

    #[test]
    fn one_claim_for_several_pods_is_reported() {
        for kind in ["StatefulSet", "Deployment"] {
            finds::<ServersShareClaim>(&workload(kind, 2, MOUNT), "2 servers write their data to one claim, cart");
            shows::<ServersShareClaim>(&workload(kind, 3, MOUNT));
        }
    }

    #[test]
    fn two_servers_of_a_pod_in_one_folder_are_reported() {
        let pod = |first: &str, second: &str| {
            format!(
                "{{apiVersion: v1, kind: Pod, metadata: {{name: cart, namespace: shop}}, spec: {{containers: [\
                 {{name: a, image: 'redis:7.4', {first}}}, {{name: b, image: 'redis:7.4', {second}}}], \
                 volumes: [{{name: data, emptyDir: {{}}}}]}}}}"
            )
        };
        finds::<ServersShareClaim>(
            &pod(MOUNT, MOUNT),
            "containers a and b write their data to one folder of volume data",
        );
        let own = MOUNT.replace("/data}", "/data, subPath: b}");
        passes::<ServersShareClaim>(&pod(MOUNT, &own));
        passes::<ServersShareClaim>(&pod(MOUNT, &format!("args: [--dbfilename, b.rdb], {MOUNT}")));
        passes::<ServersShareClaim>(&pod(MOUNT, &format!("args: [--save, ''], {MOUNT}")));
    }

    #[test]
    fn passes_servers_that_share_no_data_files() {
        passes::<ServersShareClaim>(&workload("Deployment", 1, MOUNT));
        let split = "env: [{name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}], \
                     volumeMounts: [{name: data, mountPath: /data, subPathExpr: $(POD)}]";
        passes::<ServersShareClaim>(&workload("StatefulSet", 3, split));
        let silent = format!("args: [--save, '', --appendonly, 'no'], {MOUNT}");
        passes::<ServersShareClaim>(&workload("StatefulSet", 3, &silent));
        let folder = format!("command: [sh, -c, 'exec redis-server --dir /data/$HOSTNAME'], {MOUNT}");
        passes::<ServersShareClaim>(&workload("StatefulSet", 3, &folder));
        let file = format!("command: [sh, -c, 'exec redis-server --dbfilename $HOSTNAME.rdb'], {MOUNT}");
        passes::<ServersShareClaim>(&workload("StatefulSet", 3, &file));
        let elsewhere = "volumeMounts: [{name: data, mountPath: /seed}]";
        passes::<ServersShareClaim>(&workload("Deployment", 3, elsewhere));
    }
}
