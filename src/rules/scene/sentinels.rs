//! Handles Sentinels whose master's host is unknown: guesses the servers that they watch, and searches the scripts that
//! write their configuration.

use serde_json::Value;

use super::lists::Scene;
use super::peers::PeerWorkload;
use super::replication::StartupRole;
use super::script_text::ScriptText;
use super::scripts::CommandScope;
use crate::kubernetes::{array_at, text_at};
use crate::workload::Topology;

impl<'a> Scene<'a> {
    /// Returns true if Sentinels watch these servers, or if the servers are replicated and Sentinels in the namespace
    /// watch a master that can't be found.
    pub(crate) fn may_be_watched_by_sentinels(&self) -> bool {
        if self.is_watched_by_sentinels() {
            return true;
        }
        if !self.is_replicated() {
            return false;
        }
        self.find_workloads_containing_text(&["sentinel", "SENTINEL"])
            .iter()
            .any(|other| self.scene_for_peer_workload(other).watches_unknown_master())
    }

    /// Lists the workloads that may run the master of this workload's Sentinels: the workloads that the scripts
    /// mention, or else all replicated workloads. Workloads with their own Sentinels are excluded.
    pub(crate) fn guess_workloads_watched_by_own_sentinels(&self) -> Vec<PeerWorkload<'a>> {
        let mut servers = self.find_workloads_containing_text(&["redis", "valkey", "keydb"]);
        servers.retain(|other| other.workload.servers().next().is_some() && other.workload.sentinels.is_none());
        if servers.iter().any(|other| self.scripts_mention_host_of_workload(other)) {
            servers.retain(|other| self.scripts_mention_host_of_workload(other));
        } else {
            servers.retain(|other| self.scene_for_peer_workload(other).is_replicated());
        }
        servers
    }

    /// Returns true if all scripts and files that produce the Sentinel's configuration are readable, and none has
    /// `auth-pass`.
    pub(crate) fn sentinel_sources_lack_auth_pass(&self) -> bool {
        self.read_sentinel_config_sources().is_some_and(|sources| sources.certainly_lacks_all(&["auth-pass"]))
    }

    /// Returns the port that the Sentinel's scripts and files set; `None` if it is ambiguous or the Pod also runs a
    /// server.
    pub(crate) fn find_port_in_sentinel_sources(&self) -> Option<u16> {
        if self.workload().servers().next().is_some() {
            return None;
        }
        let sources = self.read_sentinel_config_sources()?;
        if sources.certainly_lacks_all(&["tls-port"]) { find_unambiguous_port(&sources.text) } else { None }
    }

    /// Returns the Pod's scripts and mounted files as one text, because the model can't read a configuration file that
    /// contains a command's output. Returns `None` if the Sentinel's configuration may have another source.
    fn read_sentinel_config_sources(&self) -> Option<ScriptText> {
        if !array_at(self.pod_spec(), "/volumes").iter().all(|volume| self.are_volume_contents_known(volume)) {
            return None;
        }
        let scripts = self.script_text(CommandScope::All);
        let mut sources = ScriptText { text: scripts.text.clone(), is_complete: scripts.is_complete };
        for file in self.all_containers().flat_map(|container| self.list_mounted_files(container)) {
            sources.append_normalized_script(file.contents()?);
        }
        sources.contains_phrase("sentinel monitor").then_some(sources)
    }

    fn are_volume_contents_known(&self, volume: &Value) -> bool {
        if volume["configMap"].is_object() {
            return self.find_config_map(text_at(volume, "/configMap/name")).is_some();
        }
        ["secret", "projected", "csi"].iter().all(|source| volume[source].is_null())
    }

    fn is_replicated(&self) -> bool {
        match self.workload().topology {
            Topology::Cluster => false,
            Topology::Replication | Topology::Sentinel => true,
            Topology::Standalone | Topology::Unknown => {
                self.count_own_servers().is_some_and(|count| count > 1) || self.has_replicas_in_other_workloads()
            }
        }
    }

    fn watches_unknown_master(&self) -> bool {
        let workload = self.workload();
        let Some(sentinels) = &workload.sentinels else { return false };
        // Sentinels that run in the same workload as a master are assumed to watch that master.
        if workload.servers().next().is_some() && !matches!(self.find_startup_role(), Some(StartupRole::Replica(_))) {
            return false;
        }
        sentinels.masters.is_empty()
            || sentinels.masters.iter().any(|master| self.list_workloads_behind_host(&master.host).is_empty())
    }

    /// Returns true if a script or a variable names a Pod or a Service of the other workload.
    fn scripts_mention_host_of_workload(&self, other: &PeerWorkload) -> bool {
        let scene = self.scene_for_peer_workload(other);
        let mut names: Vec<&str> =
            scene.selecting_services().iter().map(|service| text_at(service, "/metadata/name")).collect();
        names.push(&other.workload.object.name);
        let mut words = self.script_text(CommandScope::All).lines().flat_map(|line| line.split([' ', '=', ',', ';']));
        words.any(|word| names.iter().any(|name| is_host_name_of_service_or_pod(word, name)))
    }
}

/// Returns true if `word` addresses the Service or StatefulSet `name`. For the name `store`, examples are `store`,
/// `store.shop.svc`, `store:6379`, `store-0.store` and `store-$i`.
fn is_host_name_of_service_or_pod(word: &str, name: &str) -> bool {
    let Some(rest) = word.strip_prefix(name) else { return false };
    match rest.strip_prefix('-') {
        Some(ordinal) => ordinal.starts_with(|letter: char| letter.is_ascii_digit() || "${".contains(letter)),
        None => rest.is_empty() || (rest.starts_with(['.', ':']) && rest != ".conf"),
    }
}

/// Returns the number after the word `port` in a script; `None` unless every occurrence has the same number.
fn find_unambiguous_port(script: &str) -> Option<u16> {
    let script = script.replace("\\n", " ");
    let words: Vec<&str> = script.split_whitespace().collect();
    let mut ports = Vec::new();
    for pair in words.windows(2) {
        if let ["port" | "--port", number] = pair {
            ports.push(number.split(['>', ';']).next()?.parse::<u16>().ok()?);
        }
    }
    ports.dedup();
    match ports.as_slice() {
        [port] if *port != 0 => Some(*port),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::{find_unambiguous_port, is_host_name_of_service_or_pod};

    #[test]
    fn finds_a_port_only_if_no_line_may_set_another() {
        for script in ["echo port 5000 > s.conf", "printf dir /\\nport 5000\\n", "port 5000\nsentinel announce-port 1"]
        {
            assert_eq!(find_unambiguous_port(script), Some(5000), "{script}");
        }
        for script in ["dir /", "port 0", "port 5000\nport $port", "port 5000\nport 5001"] {
            assert_eq!(find_unambiguous_port(script), None, "{script}");
        }
    }

    #[test]
    fn recognises_service_and_pod_host_names() {
        for word in ["redis", "redis.shop.svc", "redis:6379", "redis-0.redis", "redis-$i", "redis-{0..2}"] {
            assert!(is_host_name_of_service_or_pod(word, "redis"), "{word}");
        }
        for word in ["redis-cli", "redis.conf", "/etc/redis", "redis2"] {
            assert!(!is_host_name_of_service_or_pod(word, "redis"), "{word}");
        }
    }
}
