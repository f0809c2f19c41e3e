//! Reads the topology of a container and of its workload from the configuration, the image and the environment.

use super::{Sentinels, Topology, WatchedMaster};
use crate::needs::Needs;
use crate::redis::{Applied, has_placeholder};
use crate::workload::config::load::{ExecutionPathConfig, missing_input_when_execution_paths_differ};
use crate::workload::config::read::ServerConfigWithExecutionPaths;
use crate::workload::fact::{Fact, Setting};
use crate::workload::flavours;
use crate::workload::start::Startup;

/// Returns the topology (standalone, replication, Sentinel or Cluster) that one server container's configuration, image
/// and variables imply. `server_config` is the configuration that the server loads.
pub(crate) fn read_server_topology(startup: &Startup, server_config: &ServerConfigWithExecutionPaths) -> Topology {
    let from_flavour = flavours::infer_topology_from_image_and_env(startup);
    if server_config.path_configs.iter().any(enables_cluster_mode) || from_flavour == Some(Topology::Cluster) {
        return Topology::Cluster;
    }
    let is_replica = server_config
        .path_configs
        .iter()
        .any(|config| config.loaded.last("replicaof").is_some_and(is_replicaof_with_master_host))
        || startup.process.start_commands.iter().any(|command| has_replicaof_option_with_master(&command.argv));
    match from_flavour {
        _ if is_replica => Topology::Replication,
        Some(topology) => topology,
        None if server_config.config.unseen.is_some() => Topology::Unknown,
        None => Topology::Standalone,
    }
}

fn is_replicaof_with_master_host(replicaof_directive: &Applied) -> bool {
    !is_replicaof_no_one(replicaof_directive.words.iter().map(|word| word.text().unwrap_or_default()))
}

/// Returns true if the last `--replicaof` of a command line names a master.
fn has_replicaof_option_with_master(argv: &[String]) -> bool {
    let is_option = |word: &String| ["--replicaof", "--slaveof"].iter().any(|name| word.eq_ignore_ascii_case(name));
    let Some(at) = argv.iter().rposition(is_option) else { return false };
    // Redis splits a single argument at its spaces, as in `--replicaof "no one"`, so the arguments are split before
    // they are compared with `no one`.
    !is_replicaof_no_one(argv.iter().skip(at + 1).flat_map(|word| word.split_ascii_whitespace()))
}

/// Returns true if the arguments of `replicaof` are `no one`, which makes the server a master.
fn is_replicaof_no_one<'w>(mut words: impl Iterator<Item = &'w str>) -> bool {
    ["no", "one"].iter().all(|expected| words.next().is_some_and(|word| word.eq_ignore_ascii_case(expected)))
}

fn enables_cluster_mode(config: &ExecutionPathConfig) -> bool {
    config.loaded.last("cluster-enabled").is_some_and(is_set_to_yes)
}

fn is_set_to_yes(directive: &Applied) -> bool {
    directive.words.first().and_then(|word| word.text()).is_some_and(|word| word.eq_ignore_ascii_case("yes"))
}

/// The maximum number of masters that are read from one Sentinel configuration. No real setup has this many.
const MAX_MASTERS: usize = 256;

/// Builds the model of a workload's Sentinels from the configuration of its first Sentinel container.
pub(crate) fn read_sentinels(
    workload_name: &str,
    sentinel_count: Option<u64>,
    server_config: &ServerConfigWithExecutionPaths,
) -> Sentinels {
    let masters = server_config
        .path_configs
        .first()
        .map(|first| read_monitored_masters(workload_name, first))
        .unwrap_or_default();
    let is_alike = server_config.is_same_on_all_execution_paths(|loaded| {
        let monitors = loaded.sentinel_monitors().into_iter();
        monitors.map(|monitor| (monitor.name, monitor.quorum)).collect::<Vec<_>>()
    });
    let quorum = match (&server_config.config.unseen, masters.first()) {
        (_, Some(_)) if !is_alike => {
            Fact::Unknown(missing_input_when_execution_paths_differ(&server_config.path_configs))
        }
        (None, Some(master)) => Fact::Set(master.quorum.clone()),
        (Some(needs), _) => Fact::Unknown(needs.clone()),
        (None, None) => Fact::Unknown(Needs::thing("the `sentinel monitor` line, which is written at startup")),
    };
    Sentinels { count: sentinel_count, quorum, masters }
}

fn read_monitored_masters(workload_name: &str, config: &ExecutionPathConfig) -> Vec<WatchedMaster> {
    let known = config.loaded.known_sentinels();
    let mut masters = Vec::new();
    for monitor in config.loaded.sentinel_monitors().into_iter().take(MAX_MASTERS) {
        let origin = config.places.place_of_directive(&monitor.origin);
        let hosts = known.get(&monitor.name).into_iter().flatten();
        let others = hosts
            .filter(|host| {
                !has_placeholder(host.as_bytes()) && !starts_with_workload_name_and_dash(workload_name, host)
            })
            .count();
        masters.push(WatchedMaster {
            name: monitor.name,
            host: monitor.host,
            quorum: Setting { value: u64::from(monitor.quorum), origin },
            other_sentinels_in_config: u64::try_from(others).unwrap_or(u64::MAX),
            sentinels_in_other_workloads: Some(0),
        });
    }
    masters
}

/// Returns true if a host is named like a Pod of the workload: `cart-0` or `cart-0.cart.shop.svc` for `cart`.
fn starts_with_workload_name_and_dash(workload_name: &str, host: &str) -> bool {
    host.strip_prefix(workload_name).is_some_and(|rest| rest.starts_with('-'))
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use serde_json::json;

    use super::Topology::{Replication, Standalone};
    use crate::kubernetes::Snapshot;
    use crate::workload::model::Workload;

    #[test]
    fn treats_replicaof_no_one_as_standalone() {
        let by_host = "if [ $(hostname) = a-0 ]; then M='no one'; else M='a-0.a 6379'; fi; redis-server --replicaof $M";
        for (conf, script, topology) in [
            ("replicaof no one", "redis-server /conf/redis.conf", Standalone),
            ("SLAVEOF NO ONE", "redis-server /conf/redis.conf", Standalone),
            ("", "redis-server --replicaof no one", Standalone),
            ("", "redis-server --slaveof 'No One' --port 6379", Standalone),
            ("", "redis-server --replicaof m 6379 --replicaof no one", Standalone),
            ("replicaof m 6379", "redis-server /conf/redis.conf --replicaof no one", Standalone),
            ("replicaof no one", "redis-server /conf/redis.conf --replicaof m 6379", Replication),
            ("replicaof no one\nslaveof m 6379", "redis-server /conf/redis.conf", Replication),
            ("", "redis-server --replicaof no 6379", Replication),
            ("", by_host, Replication),
        ] {
            let metadata = json!({"name": "a", "namespace": "shop"});
            let config_map =
                json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {"redis.conf": conf}});
            let spec = json!({
                "containers": [{
                    "name": "redis", "image": "redis:7.4", "command": ["sh", "-c", script],
                    "volumeMounts": [{"name": "conf", "mountPath": "/conf"}],
                }],
                "volumes": [{"name": "conf", "configMap": {"name": "a"}}],
            });
            let set = json!({
                "apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": metadata, "spec": {"template": {"spec": spec}},
            });
            let workload = Workload::read(&set, &Snapshot::complete([&Arc::new(config_map)])).unwrap();
            assert_eq!(workload.topology, topology, "{conf}: {script}");
        }
    }
}
