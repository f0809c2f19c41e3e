//! Diagnoses a Redis Cluster. It serves if every hash slot has a master that the other nodes can reach.

use std::cmp::Reverse;

use super::cure::{Action, Cure};
use super::history::{describe_data, have_one_history};
use super::member::{Member, Response, name_all};
use super::services::gets_clients;
use super::sets::ServerSet;
use super::verdict::Diagnosis;
use crate::rules::OutageCause;
use crate::workload::SLOTS;

/// The grace period in which new Cluster nodes are expected to be joined and given slots.
const FORMING_SECONDS: u64 = 5 * 60;
const DEFAULT_NODE_TIMEOUT_MILLISECONDS: u64 = 15_000;
/// The time that a failover election may take, once the nodes agree that a master has failed.
const ELECTION_SECONDS: u64 = 10;
/// The fewest masters that `redis-cli --cluster create` accepts.
const MIN_MASTERS: usize = 3;
/// The offset of the Cluster bus port from the client port, unless `cluster-port` is configured.
const BUS_OFFSET: u16 = 10_000;

fn number(node: &Member, field: &str) -> u64 {
    node.answers.cluster.number(field).unwrap_or(0)
}

fn count_unreached(node: &Member) -> u64 {
    number(node, "cluster_slots_fail").saturating_add(number(node, "cluster_slots_pfail"))
}

fn count_unassigned(node: &Member) -> u64 {
    u64::from(SLOTS).saturating_sub(number(node, "cluster_slots_assigned"))
}

fn is_young(node: &Member) -> bool {
    node.number("uptime_in_seconds") < FORMING_SECONDS
}

fn is_alone(node: &Member) -> bool {
    number(node, "cluster_known_nodes") <= 1
}

fn is_outside(node: &Member) -> bool {
    is_alone(node) && number(node, "cluster_slots_assigned") == 0
}

/// Returns false if one of the Cluster's masters may be among the servers that did not answer. Nodes in other workloads
/// are assumed to be the masters of further shards.
pub(super) fn has_all_masters(set: &ServerSet) -> bool {
    let highest = |name| set.servers.iter().map(|node| number(node, name)).max().unwrap_or(0);
    let count = |nodes: usize| u64::try_from(nodes).unwrap_or(u64::MAX);
    let masters = set.masters();
    // A removed node stays in the Cluster's node table, and would be mistaken for a master in another workload.
    let connected_replicas =
        masters.iter().map(|master| master.number("connected_slaves")).fold(0, u64::saturating_add);
    let has_unseen_replica = connected_replicas > count(set.select(Member::is_linked).len());
    for blocked in set.select(|node| matches!(node.response, Response::Blocked(_))) {
        let is_followed = set.replicas().iter().any(|replica| replica.follows(blocked));
        if count(masters.len()) < highest("cluster_size") && (is_followed || (masters.len() > 1 && !has_unseen_replica))
        {
            return false;
        }
    }
    let elsewhere = highest("cluster_known_nodes").saturating_sub(count(set.servers.len()));
    count(masters.len()).saturating_add(elsewhere) >= highest("cluster_size")
}

pub(super) fn check(set: &ServerSet) -> Option<Diagnosis> {
    let all = set.select(|node| node.response == Response::Answered);
    // A node that has lost its nodes.conf claims the slots of the keys that it has loaded.
    let is_formed = all.iter().any(|node| !is_alone(node) && count_unassigned(node) == 0);
    let (outside, nodes): (Vec<&Member>, Vec<&Member>) =
        all.iter().partition(|node| is_outside(node) || (is_formed && is_alone(node)));
    if let Some(diagnosis) = check_replaced_master(set, &nodes, &outside) {
        return Some(diagnosis);
    }
    if nodes.iter().any(|node| count_unreached(node) > 0) {
        return check_unreached(set, &nodes);
    }
    // A joining node has no keys, and receives the slot assignments a moment later.
    let lacking: Vec<&&Member> = nodes.iter().filter(|node| count_unassigned(node) > 0).collect();
    if lacking.len() == nodes.len() || lacking.iter().any(|node| node.count("keys") > 0) {
        return check_unassigned(set, &all);
    }
    if !set.down().is_empty() && !has_all_masters(set) {
        return Some(Diagnosis::unknown("a master has stopped, and the Cluster has not noticed yet"));
    }
    let is_joining =
        |node: &&Member| count_unassigned(node) > 0 || node.answers.cluster.text("cluster_state") != Some("ok");
    check_outside(set, &nodes, &outside)
        .or_else(|| nodes.iter().any(is_joining).then(|| Diagnosis::unknown("a node is joining the Cluster")))
}

/// Diagnoses the nodes that have not joined the Cluster. A new node gets a grace period, unless a Service already sends
/// clients to it.
fn check_outside(set: &ServerSet, joined: &[&Member], unjoined: &[&Member]) -> Option<Diagnosis> {
    let has_keys = unjoined.iter().any(|node| node.count("keys") > 0);
    let stray = *unjoined.iter().max_by_key(|node| (gets_clients(node), !is_young(node)))?;
    if is_young(stray) && !has_keys && !gets_clients(stray) {
        return Some(Diagnosis::unknown(format!("{} is not part of the Cluster yet", stray.name)));
    }
    let cure = if has_keys || lacks_master(joined) {
        let data = describe_data(unjoined, set);
        Cure::without_command(format!(
            "{data}. Restore its nodes.conf, or back it up and add it again: a node that joins drops its keys in the slots of others"
        ))
    } else {
        introduce(joined.first()?, unjoined)
    };
    let message = format!("{} is not part of the Cluster, and its clients get CLUSTERDOWN", stray.name);
    Some(Diagnosis::outage(OutageCause::NodesCutOff, message).degraded_if(!gets_clients(stray)).cured_by(cure))
}

fn count_masters(nodes: &[&Member]) -> u64 {
    nodes.iter().map(|node| u64::from(node.is_master())).sum()
}

/// Returns true if every node reports more slot-owning masters (`cluster_size`) than there are masters in `nodes`.
fn lacks_master(nodes: &[&Member]) -> bool {
    let masters = count_masters(nodes);
    nodes.iter().all(|node| number(node, "cluster_size") > masters)
}

/// Diagnoses a master that lost its nodes.conf and came back as a new node. If the address is unchanged, Redis never
/// marks the old node as failed, whereas Valkey does so at once.
fn check_replaced_master(set: &ServerSet, joined: &[&Member], unjoined: &[&Member]) -> Option<Diagnosis> {
    let (node, servers) = (joined.first()?, u64::try_from(set.servers.len()).ok()?);
    // A workload with only one master may be one shard of a larger Cluster, and its unjoined nodes may be new replicas.
    let is_whole =
        count_masters(joined) > 1 && joined.iter().all(|server| number(server, "cluster_known_nodes") <= servers);
    let is_late = |server: &&Member| !server.answers.has_just_started() || count_unreached(node) > 0;
    let is_settled = set.have_all_answered() && unjoined.iter().any(is_late);
    if !is_whole || !is_settled || !lacks_master(joined) {
        return None;
    }
    let orphans = set.select(|server| server.is_replica() && !joined.iter().any(|other| server.follows(other)));
    if orphans.iter().any(|replica| may_be_elected(replica)) {
        return Some(Diagnosis::unknown("a failover is in progress"));
    }
    let (names, data) = (name_all(unjoined), describe_data(&[unjoined, orphans.as_slice()].concat(), set));
    let cure = if let Some(cure) = promote(orphans.clone()) {
        cure
    } else if unjoined.len() == 1 && orphans.is_empty() {
        let (lone, peers) = (unjoined.first()?, joined.iter().map(|peer| peer.target.clone()).collect());
        let mut actions = vec![Action::ReturnSlots { node: lone.target.clone(), peers }];
        actions.extend(introduce(node, unjoined).actions);
        let cure = Cure::new(format!("{data}. Give it its slots, and add it again"), actions);
        if lone.count("keys") > 0 { cure } else { cure.losing("the slots of the lost master start empty") }
    } else {
        Cure::without_command(format!("{data}. Back that up, and restore the old nodes.conf"))
    };
    let message = format!("{names} started without the old nodes.conf, so the slots of a lost master take no writes");
    Some(Diagnosis::outage(OutageCause::ShardDown, message).cured_by(cure))
}

fn check_unassigned(set: &ServerSet, nodes: &[&Member]) -> Option<Diagnosis> {
    if nodes.iter().all(|node| node.count("keys") == 0) && nodes.iter().any(|node| is_young(node)) {
        return Some(Diagnosis::unknown("the Cluster is forming"));
    }
    let node = nodes.iter().max_by_key(|node| (!is_alone(node), count_unassigned(node)))?;
    // A node without peers may have lost its nodes.conf. Giving it all slots would create a second Cluster.
    let cure = if let Some(cure) = create(set) {
        cure
    } else if is_alone(node) || !set.have_all_answered() {
        let advice = "start all nodes with their nodes.conf, or join new ones with `redis-cli --cluster create`";
        Cure::new(advice, vec![show_nodes(node)])
    } else {
        Cure::new("give each of those slots to a master", vec![Action::AssignSlots { node: node.target.clone() }])
            .losing("a slot whose keys are on none of these nodes starts empty")
    };
    let message = format!("{} of {SLOTS} slots belong to no node, so clients get CLUSTERDOWN", count_unassigned(node));
    Some(Diagnosis::outage(OutageCause::SlotsUnassigned, message).cured_by(cure))
}

/// Returns the step that creates a Cluster; `None` unless all nodes are empty and unjoined, so that no data can be
/// lost.
fn create(set: &ServerSet) -> Option<Cure> {
    let nodes = &set.servers;
    if !nodes.iter().all(|node| node.is_master() && is_outside(node) && node.count("keys") == 0) {
        return None;
    }
    let state = "each node is empty and knows no other";
    if nodes.iter().any(|node| node.shape.has_operator()) {
        return Some(Cure::without_command(format!("{state}; its operator should form the Cluster, so read its log")));
    }
    if nodes.len() < MIN_MASTERS {
        let advice = format!("{state}; run at least {MIN_MASTERS} nodes and audit again, or turn cluster-enabled off");
        return Some(Cure::without_command(advice));
    }
    let mut addresses = Vec::with_capacity(nodes.len());
    for node in nodes {
        addresses.push(node.address()?.to_string());
    }
    let (replicas, masters) = if nodes.len() >= 2 * MIN_MASTERS { ("1", nodes.len() / 2) } else { ("0", nodes.len()) };
    let mut arguments = vec!["--cluster", "create"];
    arguments.extend(addresses.iter().map(String::as_str));
    arguments.extend(["--cluster-replicas", replicas, "--cluster-yes"]);
    let advice = format!(
        "{state}, so form a Cluster of {masters} masters and {} replicas, unless they are to join another",
        nodes.len() - masters
    );
    Some(Cure::new(advice, vec![nodes.first()?.send(&arguments)]))
}

fn check_unreached(set: &ServerSet, nodes: &[&Member]) -> Option<Diagnosis> {
    let worst = *nodes.iter().max_by_key(|node| count_unreached(node))?;
    if nodes.iter().all(|node| node.answers.has_just_started()) {
        return Some(Diagnosis::unknown("the nodes have just started"));
    }
    let has_whole_view = nodes.iter().any(|node| count_unreached(node) == 0 && count_unassigned(node) == 0);
    if u64::try_from(nodes.len()).is_ok_and(|running| running >= number(worst, "cluster_known_nodes")) {
        return Some(describe_split(worst, nodes).degraded_if(has_whole_view && !gets_clients(worst)));
    }
    let orphans =
        set.select(|node| node.seconds_unlinked().is_some() && !nodes.iter().any(|other| node.follows(other)));
    if has_whole_view || orphans.iter().any(|replica| may_be_elected(replica)) {
        return Some(Diagnosis::unknown("a failover is in progress"));
    }
    // Unless the Cluster has agreed on the failure or a Pod is known to be down, the queried nodes may be the ones that
    // are cut off.
    let is_agreed = nodes.iter().any(|node| number(node, "cluster_slots_fail") > 0);
    let is_proved = is_agreed || (set.unasked().is_empty() && !set.down().is_empty());
    let message = format!(
        "{} reaches no master for {} of {SLOTS} slots, so clients get CLUSTERDOWN",
        worst.name,
        count_unreached(worst)
    );
    let diagnosis =
        Diagnosis::outage(OutageCause::ShardDown, message).degraded_if(!is_proved && set.masters().is_empty());

    if is_proved && let Some(cure) = promote(orphans) {
        return Some(diagnosis.cured_by(cure));
    }
    let cure = Cure::new("start the nodes that are marked `fail`, with their nodes.conf", vec![show_nodes(worst)]);
    Some(if set.down().is_empty() { diagnosis.cured_by(cure) } else { diagnosis })
}

/// Returns the step that promotes the most up-to-date replica of each lost master; `None` if no replica qualifies.
fn promote(mut orphaned_replicas: Vec<&Member>) -> Option<Cure> {
    orphaned_replicas.retain(|replica| !replica.answers.has_never_synced());
    orphaned_replicas.sort_by_key(|replica| {
        (replica.upstream().map(|address| address.to_string()), Reverse(replica.number("slave_repl_offset")))
    });
    let is_comparable =
        orphaned_replicas.chunk_by(|left, right| left.upstream() == right.upstream()).all(have_one_history);
    orphaned_replicas.dedup_by_key(|replica| replica.upstream());
    if orphaned_replicas.is_empty() || !is_comparable {
        return None;
    }
    let actions = orphaned_replicas.iter().map(|replica| replica.send(&["CLUSTER", "FAILOVER", "TAKEOVER"])).collect();
    let cure = Cure::new(format!("promote {}", name_all(&orphaned_replicas)), actions);
    Some(cure.losing("writes that have not reached the replica are dropped"))
}

fn may_be_elected(replica: &Member) -> bool {
    let timeout = replica.answers.config.number("cluster-node-timeout").unwrap_or(DEFAULT_NODE_TIMEOUT_MILLISECONDS);
    replica.seconds_unlinked().is_some_and(|seconds| seconds < timeout / 1000 * 2 + ELECTION_SECONDS)
}

/// Diagnoses a Cluster whose nodes all run, but can't reach each other.
fn describe_split(most_isolated: &Member, nodes: &[&Member]) -> Diagnosis {
    let are_located = nodes.iter().all(|node| node.address().is_some());
    let has_stale_addresses = match most_isolated.peers.as_slice() {
        // Redis 6 has no `CLUSTER SHARDS` to list peers. There, a node with stale addresses is recognised by having
        // received no bus message since it started.
        [] => number(most_isolated, "cluster_stats_messages_received") == 0,
        peers => are_located && peers.iter().any(|peer| !nodes.iter().any(|node| node.is_at(peer))),
    };
    if has_stale_addresses {
        let message = format!(
            "all nodes run, but {} holds old addresses of the others, so clients get CLUSTERDOWN",
            most_isolated.name
        );
        return Diagnosis::outage(OutageCause::OldAddresses, message).cured_by(introduce(most_isolated, nodes));
    }
    let message = format!(
        "all nodes run, but {} reaches no master for {} slots",
        most_isolated.name,
        count_unreached(most_isolated)
    );
    let cure = Cure::new(
        "open the bus port between the nodes: cluster-port, or else the client port plus 10000",
        vec![show_nodes(most_isolated)],
    );
    Diagnosis::outage(OutageCause::NodesCutOff, message).cured_by(cure)
}

/// Returns the step that sends `CLUSTER MEET` to `node` for each of `others`. The node then gossips the addresses to
/// the rest.
fn introduce(node: &Member, others: &[&Member]) -> Cure {
    let mut actions = Vec::new();
    for other in others.iter().filter(|other| other.name != node.name) {
        let Some(address) = other.address() else { continue };
        let bus = other.announced_port("cluster-announce-bus-port").or_else(|| other.announced_port("cluster-port"));
        let bus = bus.unwrap_or(other.target.port.saturating_add(BUS_OFFSET));
        actions.push(node.send(&["CLUSTER", "MEET", &address.host, &address.port.to_string(), &bus.to_string()]));
    }
    Cure::new("introduce the nodes at their current addresses, with CLUSTER MEET", actions)
}

fn show_nodes(node: &Member) -> Action {
    node.send(&["CLUSTER", "NODES"])
}
