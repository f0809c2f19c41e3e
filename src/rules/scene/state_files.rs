//! Checks the state files of Redis Cluster nodes and Sentinels, and the addresses that these processes announce.

use serde_json::Value;

use super::lists::Scene;
use super::mounts::mount_at;
use super::script_text::Scripts;
use super::scripts::Commands;
use super::variables::Variable;
use super::ways::{StartVariant, Written};
use crate::kubernetes::{json, list, text};
use crate::workload::{Container, Topology};

/// The commands that join a node to a Redis Cluster.
const MEETING: [&str; 3] = ["cluster meet", "add-node", "cluster_meet"];

/// The `nodes.conf` file in which a Redis Cluster node stores its identity and its peers.
pub(crate) struct NodesFile<'a> {
    pub(crate) server: &'a Container,
    pub(crate) way: StartVariant<'a>,
    /// True if the file is deleted together with the Pod.
    pub(crate) is_lost: bool,
}

impl<'a> Scene<'a> {
    /// Returns the `nodes.conf` of a Redis Cluster, if no operator or script rejoins the nodes after a restart.
    pub(crate) fn find_unmended_nodes_file(&self) -> Option<NodesFile<'a>> {
        let workload = self.workload();
        if workload.topology != Topology::Cluster || self.operator_kind().is_some() {
            return None;
        }
        let (server, variant) =
            workload.servers().find_map(|server| Some((server, StartVariant::all(server).next()?)))?;
        let file = match variant.value("cluster-config-file") {
            Written::Unset => "nodes.conf",
            Written::Text(file) => file,
            Written::Open(_) | Written::Unknown => return None,
        };
        let is_lost = self.is_lost_with_pod(server, file)?;
        // Bitnami's start script writes the new Pod addresses into `nodes.conf`.
        if (!is_lost && workload.flavour.name() == "bitnami-cluster") || self.count_cluster_nodes(2)? < 2 {
            return None;
        }
        let lacks_rejoin = self.scripts_join_no_nodes() && !edits_file(self.scripts(Commands::All), file);
        lacks_rejoin.then_some(NodesFile { server, way: variant, is_lost })
    }

    pub(super) fn scripts_join_no_nodes(&self) -> bool {
        self.scripts(Commands::All).lack(&MEETING)
    }

    /// Returns `Some(true)` if the file is lost with the Pod; `None` if its location is unknown. A relative path starts
    /// at the server's data directory.
    fn is_lost_with_pod(&self, server: &Container, path: &str) -> Option<bool> {
        if path.starts_with('/') {
            return Some(self.ends_with_pod(server, path));
        }
        let storage = server.storage.as_ref().filter(|storage| storage.volume.is_known())?;
        match storage.directory.value() {
            Some(directory) => Some(self.ends_with_pod(server, &format!("{directory}/{path}"))),
            None => storage.volume.is_unset().then_some(true),
        }
    }
}

impl Scene<'_> {
    /// Returns true if a container's file is lost with the Pod, because it is on no volume or on an ephemeral volume.
    pub(crate) fn ends_with_pod(&self, container: &Container, path: &str) -> bool {
        let Some((_, mount)) = mount_at(self.container(container), path) else { return true };
        let mut templates = list(self.object(), "/spec/volumeClaimTemplates").iter();
        !templates.any(|template| text(template, "/metadata/name") == text(mount, "/name"))
            && self.volume_of(mount).is_some_and(is_ephemeral)
    }

    /// Returns true if a Sentinel is known to start without any `sentinel <directive>` line.
    ///
    /// Charts add lines such as `known-sentinel` conditionally, so the model's list of lines may be incomplete. In that
    /// case it is enough that no script and no mounted file mentions the directive.
    pub(crate) fn lacks_sentinel_line(&self, sentinel: &Container, directive: &str) -> bool {
        let container = self.container(sentinel);
        let mut may_be_incomplete = false;
        for variant in StartVariant::all(sentinel) {
            let has_line = variant.lines_read().iter().any(|line| line.is_sentinel(directive));
            if has_line || variant.files().is_none() || variant.is_scripted_by_image(container) {
                return false;
            }
            may_be_incomplete |= variant.lines("sentinel").is_none();
        }
        let mut files = self.all_containers().flat_map(|container| self.mounted_files(container));
        sentinel.config.as_ref().is_some_and(|config| config.unseen.is_none())
            && self.scripts(Commands::All).lack(&[directive])
            && !(may_be_incomplete
                && files.any(|file| file.text().is_some_and(|text| names_directive(text, directive))))
    }

    /// Returns true if the container announces its Pod IP, which changes with each new Pod. Redis does so by default.
    pub(crate) fn announces_pod_ip(
        &self,
        container: &Container,
        announced_address: Option<&str>,
        scripts: &Scripts,
    ) -> bool {
        if json::at(self.pod_spec(), "/hostNetwork") == Some(&Value::Bool(true)) {
            return false;
        }
        let Some(announced_address) = announced_address else { return true };
        let Some(name) = announced_address.strip_prefix("${").and_then(|rest| rest.strip_suffix('}')) else {
            return false;
        };
        if name == "unknown" {
            return scripts.lines().any(|line| line.contains("announce-ip") && line.contains("hostname -i"));
        }
        let mut containers = [self.container(container)].into_iter().chain(list(self.pod_spec(), "/initContainers"));
        containers.any(|container| self.variable(container, name) == Variable::Field("status.podIP"))
    }
}

fn edits_file(scripts: &Scripts, path: &str) -> bool {
    let name = path.rsplit('/').next().unwrap_or(path).to_ascii_lowercase();
    scripts.lines().any(|line| line.contains(&name) && !line.contains("cluster-config-file"))
}

fn names_directive(file_contents: &str, directive: &str) -> bool {
    file_contents.lines().any(|line| line.trim_start().starts_with("sentinel") && line.contains(directive))
}

fn is_ephemeral(volume: &Value) -> bool {
    ["/emptyDir", "/ephemeral"].iter().any(|source| json::at(volume, source).is_some())
}
