//! Checks the state files of Redis Cluster nodes and Sentinels, and the addresses that these processes announce.

use serde_json::Value;

use super::lists::Scene;
use super::mounts::find_mount_containing_path;
use super::script_text::ScriptText;
use super::scripts::CommandScope;
use super::variables::EnvValue;
use super::ways::{ConfiguredValue, StartVariant};
use crate::kubernetes::{array_at, json, text_at};
use crate::workload::{Container, Topology};

/// The commands that join a node to a Redis Cluster.
const CLUSTER_JOIN_COMMANDS: [&str; 3] = ["cluster meet", "add-node", "cluster_meet"];
/// A node without its `nodes.conf` needs a role again, which `CLUSTER MEET` does not give it.
const NODE_REPLACEMENT_COMMANDS: [&str; 6] =
    ["add-node", "replicate", "addslots", "setslot", "--cluster fix", "rebalance"];

/// The `nodes.conf` file in which a Redis Cluster node stores its identity and its peers.
pub(crate) struct NodesConfFile<'a> {
    pub(crate) server: &'a Container,
    pub(crate) start_variant: StartVariant<'a>,
    /// True if the file is deleted together with the Pod.
    pub(crate) is_lost_with_pod: bool,
}

impl<'a> Scene<'a> {
    /// Returns the `nodes.conf` of a Redis Cluster, if no operator or script rejoins the nodes after a restart.
    pub(crate) fn find_nodes_conf_without_rejoin(&self) -> Option<NodesConfFile<'a>> {
        let workload = self.workload();
        if workload.topology != Topology::Cluster || self.custom_resource_kind().is_some() {
            return None;
        }
        let (server, variant) =
            workload.servers().find_map(|server| Some((server, StartVariant::list_for_container(server).next()?)))?;
        let file = match variant.directive_value("cluster-config-file") {
            ConfiguredValue::Unset => "nodes.conf",
            ConfiguredValue::Text(file) => file,
            ConfiguredValue::WithPlaceholder(_) | ConfiguredValue::Unknown => return None,
        };
        let is_lost = self.is_data_file_lost_with_pod(server, file)?;
        // Bitnami's start script writes the new Pod addresses into `nodes.conf`.
        if (!is_lost && workload.flavour.name() == "bitnami-cluster") || self.count_cluster_nodes(2)? < 2 {
            return None;
        }
        let scripts = self.script_text(CommandScope::All);
        let lacks_commands = self.scripts_lack_cluster_join_commands()
            || (is_lost && scripts.certainly_lacks_all(&NODE_REPLACEMENT_COMMANDS));
        let lacks_rejoin = lacks_commands && !scripts_may_edit_nodes_conf(scripts, file);
        lacks_rejoin.then_some(NodesConfFile { server, start_variant: variant, is_lost_with_pod: is_lost })
    }

    pub(super) fn scripts_lack_cluster_join_commands(&self) -> bool {
        self.script_text(CommandScope::All).certainly_lacks_all(&CLUSTER_JOIN_COMMANDS)
    }

    /// Returns `Some(true)` if the file is lost with the Pod; `None` if its location is unknown. A relative path starts
    /// at the server's data directory.
    fn is_data_file_lost_with_pod(&self, server: &Container, path: &str) -> Option<bool> {
        if path.starts_with('/') {
            return Some(self.is_path_lost_with_pod(server, path));
        }
        let storage = server.storage.as_ref().filter(|storage| storage.volume.is_known())?;
        match storage.directory.value() {
            Some(directory) => Some(self.is_path_lost_with_pod(server, &format!("{directory}/{path}"))),
            None => storage.volume.is_unset().then_some(true),
        }
    }
}

impl Scene<'_> {
    /// Returns true if a container's file is lost with the Pod, because it is on no volume or on an ephemeral volume.
    pub(crate) fn is_path_lost_with_pod(&self, container: &Container, path: &str) -> bool {
        let Some((_, mount)) = find_mount_containing_path(self.container_json(container), path) else { return true };
        let mut templates = array_at(self.object(), "/spec/volumeClaimTemplates").iter();
        !templates.any(|template| text_at(template, "/metadata/name") == text_at(mount, "/name"))
            && self.find_volume_for_mount(mount).is_some_and(is_ephemeral_volume)
    }

    /// Returns true if a Sentinel is known to start without any `sentinel <directive>` line.
    ///
    /// Charts add lines such as `known-sentinel` conditionally, so the model's list of lines may be incomplete. In that
    /// case it is enough that no script and no mounted file mentions the directive.
    pub(crate) fn lacks_sentinel_line(&self, sentinel: &Container, directive: &str) -> bool {
        let container = self.container_json(sentinel);
        let mut may_be_incomplete = false;
        for variant in StartVariant::list_for_container(sentinel) {
            let has_line = variant.known_config_lines().iter().any(|line| line.is_sentinel_directive(directive));
            if has_line || variant.config_file_paths().is_none() || variant.is_started_by_image_script(container) {
                return false;
            }
            may_be_incomplete |= variant.directive_lines("sentinel").is_none();
        }
        let mut files = self.all_containers().flat_map(|container| self.list_mounted_files(container));
        sentinel.config.as_ref().is_some_and(|config| config.unseen.is_none())
            && self.script_text(CommandScope::All).certainly_lacks_all(&[directive])
            && !(may_be_incomplete
                && files.any(|file| file.contents().is_some_and(|text| contains_sentinel_directive(text, directive))))
    }

    /// Returns true if the container announces its Pod IP, which changes with each new Pod. Redis does so by default.
    pub(crate) fn announces_pod_ip(
        &self,
        container: &Container,
        announced_address: Option<&str>,
        scripts: &ScriptText,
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
        let mut containers =
            [self.container_json(container)].into_iter().chain(array_at(self.pod_spec(), "/initContainers"));
        containers.any(|container| self.read_env_variable(container, name) == EnvValue::Field("status.podIP"))
    }
}

fn scripts_may_edit_nodes_conf(scripts: &ScriptText, path: &str) -> bool {
    let name = path.rsplit('/').next().unwrap_or(path).to_ascii_lowercase();
    scripts.lines().any(|line| line.contains(&name) && !line.contains("cluster-config-file"))
}

fn contains_sentinel_directive(file_contents: &str, directive: &str) -> bool {
    file_contents.lines().any(|line| line.trim_start().starts_with("sentinel") && line.contains(directive))
}

fn is_ephemeral_volume(volume: &Value) -> bool {
    ["/emptyDir", "/ephemeral"].iter().any(|source| json::at(volume, source).is_some())
}
