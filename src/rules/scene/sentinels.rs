//! Handles Sentinels whose master's host is unknown: guesses the servers that they watch, and searches the scripts that
//! write their configuration.

use serde_json::Value;

use super::lists::Scene;
use super::peers::Partner;
use super::replication::StartsAs;
use super::script_text::Scripts;
use super::scripts::Commands;
use crate::kubernetes::{list, text};
use crate::workload::Topology;

impl<'a> Scene<'a> {
    /// Returns true if Sentinels watch these servers, or if the servers are replicated and Sentinels in the namespace
    /// watch a master that can't be found.
    pub(crate) fn may_be_under_sentinel(&self) -> bool {
        if self.is_under_sentinel() {
            return true;
        }
        if !self.is_replicated() {
            return false;
        }
        self.neighbours(&["sentinel", "SENTINEL"]).iter().any(|other| self.of(other).watches_unknown_master())
    }

    /// Lists the workloads that may run the master of this workload's Sentinels: the workloads that the scripts
    /// mention, or else all replicated workloads. Workloads with their own Sentinels are excluded.
    pub(crate) fn guess_watched_servers(&self) -> Vec<Partner<'a>> {
        let mut servers = self.neighbours(&["redis", "valkey", "keydb"]);
        servers.retain(|other| other.workload.servers().next().is_some() && other.workload.sentinels.is_none());
        if servers.iter().any(|other| self.names_host_of(other)) {
            servers.retain(|other| self.names_host_of(other));
        } else {
            servers.retain(|other| self.of(other).is_replicated());
        }
        servers
    }

    /// Returns true if all scripts and files that produce the Sentinel's configuration are readable, and none has
    /// `auth-pass`.
    pub(crate) fn writes_no_auth_pass(&self) -> bool {
        self.read_sentinel_sources().is_some_and(|sources| sources.lack(&["auth-pass"]))
    }

    /// Returns the port that the Sentinel's scripts and files set; `None` if it is ambiguous or the Pod also runs a
    /// server.
    pub(crate) fn find_written_sentinel_port(&self) -> Option<u16> {
        if self.workload().servers().next().is_some() {
            return None;
        }
        let sources = self.read_sentinel_sources()?;
        if sources.lack(&["tls-port"]) { find_only_port(&sources.text) } else { None }
    }

    /// Returns the Pod's scripts and mounted files as one text, because the model can't read a configuration file that
    /// contains a command's output. Returns `None` if the Sentinel's configuration may have another source.
    fn read_sentinel_sources(&self) -> Option<Scripts> {
        if !list(self.pod_spec(), "/volumes").iter().all(|volume| self.shows_contents(volume)) {
            return None;
        }
        let scripts = self.scripts(Commands::All);
        let mut sources = Scripts { text: scripts.text.clone(), is_complete: scripts.is_complete };
        for file in self.all_containers().flat_map(|container| self.mounted_files(container)) {
            sources.add(file.text()?);
        }
        sources.mentions("sentinel monitor").then_some(sources)
    }

    fn shows_contents(&self, volume: &Value) -> bool {
        if volume["configMap"].is_object() {
            return self.config_map(text(volume, "/configMap/name")).is_some();
        }
        ["secret", "projected", "csi"].iter().all(|source| volume[source].is_null())
    }

    fn is_replicated(&self) -> bool {
        match self.workload().topology {
            Topology::Cluster => false,
            Topology::Replication | Topology::Sentinel => true,
            Topology::Standalone | Topology::Unknown => {
                self.server_count().is_some_and(|count| count > 1) || self.has_followers()
            }
        }
    }

    fn watches_unknown_master(&self) -> bool {
        let workload = self.workload();
        let Some(sentinels) = &workload.sentinels else { return false };
        // Sentinels that run in the same workload as a master are assumed to watch that master.
        if workload.servers().next().is_some() && !matches!(self.starts_as(), Some(StartsAs::Replica(_))) {
            return false;
        }
        sentinels.masters.is_empty()
            || sentinels.masters.iter().any(|master| self.workloads_behind(&master.host).is_empty())
    }

    /// Returns true if a script or a variable names a Pod or a Service of the other workload.
    fn names_host_of(&self, other: &Partner) -> bool {
        let scene = self.of(other);
        let mut names: Vec<&str> = scene.services().iter().map(|service| text(service, "/metadata/name")).collect();
        names.push(&other.workload.object.name);
        let mut words = self.scripts(Commands::All).lines().flat_map(|line| line.split([' ', '=', ',', ';']));
        words.any(|word| names.iter().any(|name| is_host_of(word, name)))
    }
}

/// Returns true if `word` addresses the Service or StatefulSet `name`. For the name `store`, examples are `store`,
/// `store.shop.svc`, `store:6379`, `store-0.store` and `store-$i`.
fn is_host_of(word: &str, name: &str) -> bool {
    let Some(rest) = word.strip_prefix(name) else { return false };
    match rest.strip_prefix('-') {
        Some(ordinal) => ordinal.starts_with(|letter: char| letter.is_ascii_digit() || "${".contains(letter)),
        None => rest.is_empty() || (rest.starts_with(['.', ':']) && rest != ".conf"),
    }
}

/// Returns the number after the word `port` in a script; `None` unless every occurrence has the same number.
fn find_only_port(script: &str) -> Option<u16> {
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
    use super::{find_only_port, is_host_of};

    #[test]
    fn finds_a_port_only_if_no_line_may_set_another() {
        for script in ["echo port 5000 > s.conf", "printf dir /\\nport 5000\\n", "port 5000\nsentinel announce-port 1"]
        {
            assert_eq!(find_only_port(script), Some(5000), "{script}");
        }
        for script in ["dir /", "port 0", "port 5000\nport $port", "port 5000\nport 5001"] {
            assert_eq!(find_only_port(script), None, "{script}");
        }
    }

    #[test]
    fn recognises_service_and_pod_host_names() {
        for word in ["redis", "redis.shop.svc", "redis:6379", "redis-0.redis", "redis-$i", "redis-{0..2}"] {
            assert!(is_host_of(word, "redis"), "{word}");
        }
        for word in ["redis-cli", "redis.conf", "/etc/redis", "redis2"] {
            assert!(!is_host_of(word, "redis"), "{word}");
        }
    }
}
