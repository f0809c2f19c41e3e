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
    let follows = read.ways.iter().any(|way| way.loaded.last("replicaof").is_some())
        || start.process.ways.iter().any(|way| way.argv.iter().any(|word| is_replicaof_option(word)));
    match said {
        _ if follows => Topology::Replication,
        Some(topology) => topology,
        None if read.config.unseen.is_some() => Topology::Unknown,
        None => Topology::Standalone,
    }
}

fn is_replicaof_option(word: &str) -> bool {
    matches!(word, "--replicaof" | "--slaveof")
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
