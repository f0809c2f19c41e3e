//! The files that Cluster nodes and Sentinels keep for themselves, and the addresses that they announce.

use serde_json::Value;

use super::lists::Scene;
use super::mounts::mount_at;
use super::script_text::Scripts;
use super::scripts::Commands;
use super::variables::Variable;
use super::ways::{StartVariant, Written};
use crate::kubernetes::{json, list, text};
use crate::workload::{Container, Topology};

/// The commands that introduce a node to others.
const MEETING: [&str; 3] = ["cluster meet", "add-node", "cluster_meet"];

/// The nodes.conf of a Cluster's nodes.
pub(crate) struct NodesFile<'a> {
    pub(crate) server: &'a Container,
    pub(crate) way: StartVariant<'a>,
    /// True if it ends with the Pod.
    pub(crate) is_lost: bool,
}

impl<'a> Scene<'a> {
    /// Finds the nodes.conf of a Cluster in which neither an operator nor a script joins the nodes again.
    pub(crate) fn find_unmended_nodes_file(&self) -> Option<NodesFile<'a>> {
        let workload = self.workload();
        if workload.topology != Topology::Cluster || self.operator_kind().is_some() {
            return None;
        }
        let (server, way) = workload.servers().find_map(|server| Some((server, StartVariant::all(server).next()?)))?;
        let file = match way.value("cluster-config-file") {
            Written::Unset => "nodes.conf",
            Written::Text(file) => file,
            Written::Open(_) | Written::Unknown => return None,
        };
        let is_lost = self.is_lost_with_pod(server, file)?;
        // Bitnami's start script puts the new addresses into the file.
        if (!is_lost && workload.flavour.name() == "bitnami-cluster") || self.count_cluster_nodes(2)? < 2 {
            return None;
        }
        let is_unmended = self.scripts_join_no_nodes() && !edits_file(self.scripts(Commands::All), file);
        is_unmended.then_some(NodesFile { server, way, is_lost })
    }

    pub(super) fn scripts_join_no_nodes(&self) -> bool {
        self.scripts(Commands::All).lack(&MEETING)
    }

    /// Returns whether the file ends with the Pod; `None` if its place is unknown.
    fn is_lost_with_pod(&self, server: &Container, file: &str) -> Option<bool> {
        if file.starts_with('/') {
            return Some(self.ends_with_pod(server, file));
        }
        let storage = server.storage.as_ref().filter(|storage| storage.volume.is_known())?;
        match storage.directory.value() {
            Some(directory) => Some(self.ends_with_pod(server, &format!("{directory}/{file}"))),
            None => storage.volume.is_unset().then_some(true),
        }
    }
}

impl Scene<'_> {
    /// Returns true if a file of a container is lost with the Pod: it is in no volume, or in one that ends with the Pod.
    pub(crate) fn ends_with_pod(&self, container: &Container, path: &str) -> bool {
        let Some((_, mount)) = mount_at(self.container(container), path) else { return true };
        let mut templates = list(self.object(), "/spec/volumeClaimTemplates").iter();
        !templates.any(|template| text(template, "/metadata/name") == text(mount, "/name"))
            && self.volume_of(mount).is_some_and(is_ephemeral)
    }

    /// Returns true if a Sentinel is known to start without any `sentinel <directive>` line.
    ///
    /// Charts add lines such as `known-sentinel` only sometimes, which leaves the model's list open. Then it is enough that
    /// no script and no mounted file names the directive.
    pub(crate) fn lacks_sentinel_line(&self, sentinel: &Container, directive: &str) -> bool {
        let container = self.container(sentinel);
        let mut is_open = false;
        for way in StartVariant::all(sentinel) {
            let has_line = way.lines_read().iter().any(|line| line.is_sentinel(directive));
            if has_line || way.files().is_none() || way.is_scripted_by_image(container) {
                return false;
            }
            is_open |= way.lines("sentinel").is_none();
        }
        let mut files = self.all_containers().flat_map(|container| self.mounted_files(container));
        sentinel.config.as_ref().is_some_and(|config| config.unseen.is_none())
            && self.scripts(Commands::All).lack(&[directive])
            && !(is_open && files.any(|file| file.text().is_some_and(|text| names_directive(text, directive))))
    }

    /// Returns true if the announced address is the IP of the Pod, and so is new in each Pod. That is the default.
    pub(crate) fn announces_pod_ip(&self, container: &Container, announced: Option<&str>, scripts: &Scripts) -> bool {
        if json::at(self.pod_spec(), "/hostNetwork") == Some(&Value::Bool(true)) {
            return false;
        }
        let Some(announced) = announced else { return true };
        let Some(name) = announced.strip_prefix("${").and_then(|rest| rest.strip_suffix('}')) else { return false };
        if name == "unknown" {
            return scripts.lines().any(|line| line.contains("announce-ip") && line.contains("hostname -i"));
        }
        let mut containers = [self.container(container)].into_iter().chain(list(self.pod_spec(), "/initContainers"));
        containers.any(|container| self.variable(container, name) == Variable::Field("status.podIP"))
    }
}

fn edits_file(scripts: &Scripts, file: &str) -> bool {
    let name = file.rsplit('/').next().unwrap_or(file).to_ascii_lowercase();
    scripts.lines().any(|line| line.contains(&name) && !line.contains("cluster-config-file"))
}

fn names_directive(file: &str, directive: &str) -> bool {
    file.lines().any(|line| line.trim_start().starts_with("sentinel") && line.contains(directive))
}

fn is_ephemeral(volume: &Value) -> bool {
    ["/emptyDir", "/ephemeral"].iter().any(|source| json::at(volume, source).is_some())
}
