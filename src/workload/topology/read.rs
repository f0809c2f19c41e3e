//! The topology of a container and of its workload, from the configuration, the image and the environment.

use super::{Sentinels, Topology, WatchedMaster};
use crate::needs::Needs;
use crate::redis::{Applied, has_placeholder};
use crate::workload::config::load::{LoadedWay, distinguish_ways};
use crate::workload::config::read::Read;
use crate::workload::fact::{Fact, Setting};
use crate::workload::flavours;
use crate::workload::start::Startup;

/// What one server container says of the topology; `read` is what it reads.
pub(crate) fn read_server_topology(start: &Startup, read: &Read) -> Topology {
    let said = flavours::topology(start);
    if read.ways.iter().any(enables_cluster) || said == Some(Topology::Cluster) {
        return Topology::Cluster;
    }
    let follows = read.ways.iter().any(|way| way.loaded.last("replicaof").is_some_and(names_master))
        || start.process.ways.iter().any(|way| follows_by_option(&way.argv));
    match said {
        _ if follows => Topology::Replication,
        Some(topology) => topology,
        None if read.config.unseen.is_some() => Topology::Unknown,
        None => Topology::Standalone,
    }
}

fn names_master(applied: &Applied) -> bool {
    !is_no_one(applied.words.iter().map(|word| word.text().unwrap_or_default()))
}

/// Returns true if the last `--replicaof` of a command line names a master.
fn follows_by_option(argv: &[String]) -> bool {
    let is_option = |word: &String| ["--replicaof", "--slaveof"].iter().any(|name| word.eq_ignore_ascii_case(name));
    let Some(at) = argv.iter().rposition(is_option) else { return false };
    // The server splits a single value, as in `--replicaof "no one"`.
    !is_no_one(argv.iter().skip(at + 1).flat_map(|word| word.split_ascii_whitespace()))
}

/// Returns true for the values of `replicaof` that make a server a master.
fn is_no_one<'w>(mut words: impl Iterator<Item = &'w str>) -> bool {
    ["no", "one"].iter().all(|expected| words.next().is_some_and(|word| word.eq_ignore_ascii_case(expected)))
}

fn enables_cluster(way: &LoadedWay) -> bool {
    way.loaded.last("cluster-enabled").is_some_and(is_yes)
}

fn is_yes(applied: &Applied) -> bool {
    applied.words.first().and_then(|word| word.text()).is_some_and(|word| word.eq_ignore_ascii_case("yes"))
}

/// Masters of one configuration that are kept: nobody runs as many.
const MAX_MASTERS: usize = 256;

/// The Sentinels of a workload of this name; `read` is what the first of them reads.
pub(crate) fn read_sentinels(name: &str, count: Option<u64>, read: &Read) -> Sentinels {
    let masters = read.ways.first().map(|way| read_masters(name, way)).unwrap_or_default();
    let is_alike = read.are_alike(|loaded| {
        let monitors = loaded.sentinel_monitors().into_iter();
        monitors.map(|monitor| (monitor.name, monitor.quorum)).collect::<Vec<_>>()
    });
    let quorum = match (&read.config.unseen, masters.first()) {
        (_, Some(_)) if !is_alike => Fact::Unknown(distinguish_ways(&read.ways)),
        (None, Some(master)) => Fact::Set(master.quorum.clone()),
        (Some(needs), _) => Fact::Unknown(needs.clone()),
        (None, None) => Fact::Unknown(Needs::thing("the `sentinel monitor` line, which is written at startup")),
    };
    Sentinels { count, quorum, masters }
}

fn read_masters(workload: &str, way: &LoadedWay) -> Vec<WatchedMaster> {
    let known = way.loaded.known_sentinels();
    let mut masters = Vec::new();
    for monitor in way.loaded.sentinel_monitors().into_iter().take(MAX_MASTERS) {
        let origin = way.places.of_origin(&monitor.origin);
        let hosts = known.get(&monitor.name).into_iter().flatten();
        let others = hosts.filter(|host| !has_placeholder(host.as_bytes()) && !is_pod_of(workload, host)).count();
        masters.push(WatchedMaster {
            name: monitor.name,
            host: monitor.host,
            quorum: Setting { value: u64::from(monitor.quorum), origin },
            named: u64::try_from(others).unwrap_or(u64::MAX),
            fellows: Some(0),
        });
    }
    masters
}

/// Whether a host is a Pod of the workload by its name: `cart-0`, `cart-0.cart.shop.svc`.
fn is_pod_of(workload: &str, host: &str) -> bool {
    host.strip_prefix(workload).is_some_and(|rest| rest.starts_with('-'))
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use serde_json::json;

    use super::Topology::{Replication, Standalone};
    use crate::kubernetes::Snapshot;
    use crate::workload::model::Workload;

    #[test]
    fn a_server_that_follows_no_one_stands_alone() {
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
