//! Diagnoses a Redis Cluster. It serves if every hash slot has a master that the other nodes can reach.

use std::cmp::Reverse;

use super::cure::{RecoveryCommand, RecoveryStep};
use super::history::{describe_keys_and_replication_ids, have_same_replication_id};
use super::member::{QueryOutcome, RedisInstance, format_instance_names};
use super::services::receives_clients_from_a_service;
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

fn cluster_info_number_or_zero(node: &RedisInstance, field: &str) -> u64 {
    node.answers.cluster.number(field).unwrap_or(0)
}

fn count_unreachable_slots(node: &RedisInstance) -> u64 {
    cluster_info_number_or_zero(node, "cluster_slots_fail")
        .saturating_add(cluster_info_number_or_zero(node, "cluster_slots_pfail"))
}

fn count_unassigned_slots(node: &RedisInstance) -> u64 {
    u64::from(SLOTS).saturating_sub(cluster_info_number_or_zero(node, "cluster_slots_assigned"))
}

fn is_within_cluster_forming_grace_period(node: &RedisInstance) -> bool {
    node.info_number("uptime_in_seconds") < FORMING_SECONDS
}

fn knows_no_other_node(node: &RedisInstance) -> bool {
    cluster_info_number_or_zero(node, "cluster_known_nodes") <= 1
}

fn has_no_peers_and_no_slots(node: &RedisInstance) -> bool {
    knows_no_other_node(node) && cluster_info_number_or_zero(node, "cluster_slots_assigned") == 0
}

/// Returns false if one of the Cluster's masters may be among the servers that did not answer. Known nodes outside this
/// set of servers are assumed to be the masters of further shards.
pub(super) fn have_all_cluster_masters_answered_or_run_elsewhere(set: &ServerSet) -> bool {
    let highest = |name| set.servers.iter().map(|node| cluster_info_number_or_zero(node, name)).max().unwrap_or(0);
    let count = |nodes: usize| u64::try_from(nodes).unwrap_or(u64::MAX);
    let masters = set.masters();
    // A removed node stays in the Cluster's node table, and would be mistaken for a master in another workload.
    let connected_replicas =
        masters.iter().map(|master| master.info_number("connected_slaves")).fold(0, u64::saturating_add);
    let has_unseen_replica = connected_replicas > count(set.filter_servers(RedisInstance::is_master_link_up).len());
    for blocked in set.filter_servers(|node| matches!(node.response, QueryOutcome::Blocked(_))) {
        let is_followed = set.replicas().iter().any(|replica| replica.is_replica_of(blocked));
        if count(masters.len()) < highest("cluster_size") && (is_followed || (masters.len() > 1 && !has_unseen_replica))
        {
            return false;
        }
    }
    let elsewhere = highest("cluster_known_nodes").saturating_sub(count(set.servers.len()));
    count(masters.len()).saturating_add(elsewhere) >= highest("cluster_size")
}

pub(super) fn diagnose_cluster_slots_and_membership(set: &ServerSet) -> Option<Diagnosis> {
    let all = set.filter_servers(|node| node.response == QueryOutcome::Answered);
    // A node that has lost its nodes.conf claims the slots of the keys that it has loaded. So once a Cluster is formed,
    // a node without peers counts as unjoined even if it has slots.
    let is_formed = all.iter().any(|node| !knows_no_other_node(node) && count_unassigned_slots(node) == 0);
    let (outside, nodes): (Vec<&RedisInstance>, Vec<&RedisInstance>) =
        all.iter().partition(|node| has_no_peers_and_no_slots(node) || (is_formed && knows_no_other_node(node)));
    if let Some(diagnosis) = diagnose_master_that_lost_nodes_conf(set, &nodes, &outside) {
        return Some(diagnosis);
    }
    if nodes.iter().any(|node| count_unreachable_slots(node) > 0) {
        return diagnose_unreachable_slots(set, &nodes);
    }
    // A joining node has no keys, and receives the slot assignments a moment later. So unassigned slots are a fault
    // only if all nodes report them, or a node with keys does.
    let lacking: Vec<&&RedisInstance> = nodes.iter().filter(|node| count_unassigned_slots(node) > 0).collect();
    if lacking.len() == nodes.len() || lacking.iter().any(|node| node.sum_keyspace_counter_over_databases("keys") > 0) {
        return diagnose_unassigned_slots(set, &all);
    }
    if !set.stopped_servers().is_empty() && !have_all_cluster_masters_answered_or_run_elsewhere(set) {
        return Some(Diagnosis::unknown("a master has stopped, and the Cluster has not noticed yet"));
    }
    let is_joining = |node: &&RedisInstance| {
        count_unassigned_slots(node) > 0 || node.answers.cluster.text("cluster_state") != Some("ok")
    };
    diagnose_unjoined_nodes(set, &nodes, &outside)
        .or_else(|| nodes.iter().any(is_joining).then(|| Diagnosis::unknown("a node is joining the Cluster")))
        .or_else(|| nodes.iter().find_map(|node| diagnose_old_own_address(node, &nodes)))
}

/// Diagnoses a node that has kept its address from before a restart. Its peers have learnt the new one, but it sends
/// clients to the old one.
fn diagnose_old_own_address(node: &RedisInstance, nodes: &[&RedisInstance]) -> Option<Diagnosis> {
    let id = &node.node_table.own_id;
    let own = node.node_table.hosts.get(id)?;
    let peer = nodes.iter().find(|peer| peer.name != node.name && peer.node_table.hosts.contains_key(id))?;
    let current = node.address_known_to_peers()?.host;
    let gives_address = node.announced.text("cluster-preferred-endpoint-type").is_none_or(|kind| kind == "ip");
    if !gives_address || *own == current || peer.node_table.hosts.get(id) != Some(&current) {
        return None;
    }
    let message = format!("{} gives clients its old address {own}, although it runs at {current}", node.name);
    Some(Diagnosis::degraded(OutageCause::OldAddresses, message).with_recovery_step(plan_cluster_meet(peer, &[node])))
}

/// Diagnoses the nodes that have not joined the Cluster; `None` if there are none. A new node gets a grace period,
/// unless a Service already sends clients to it.
fn diagnose_unjoined_nodes(
    set: &ServerSet,
    joined: &[&RedisInstance],
    unjoined: &[&RedisInstance],
) -> Option<Diagnosis> {
    let has_keys = unjoined.iter().any(|node| node.sum_keyspace_counter_over_databases("keys") > 0);
    let stray = *unjoined
        .iter()
        .max_by_key(|node| (receives_clients_from_a_service(node), !is_within_cluster_forming_grace_period(node)))?;
    if is_within_cluster_forming_grace_period(stray) && !has_keys && !receives_clients_from_a_service(stray) {
        return Some(Diagnosis::unknown(format!("{} is not part of the Cluster yet", stray.name)));
    }
    let cure = if has_keys || has_fewer_masters_than_cluster_size(joined) {
        let data = describe_keys_and_replication_ids(unjoined, set);
        RecoveryStep::without_command(format!(
            "{data}. Restore its nodes.conf, or back it up and add it again: a node that joins drops its keys in the slots of others"
        ))
    } else {
        plan_cluster_meet(joined.first()?, unjoined)
    };
    let message = format!("{} is not part of the Cluster, and its clients get CLUSTERDOWN", stray.name);
    Some(
        Diagnosis::outage(OutageCause::NodesCutOff, message)
            .soften_to_degraded_if(!receives_clients_from_a_service(stray))
            .with_recovery_step(cure),
    )
}

fn count_masters(nodes: &[&RedisInstance]) -> u64 {
    nodes.iter().map(|node| u64::from(node.is_master())).sum()
}

/// Returns true if every node reports more slot-owning masters (`cluster_size`) than there are masters in `nodes`.
fn has_fewer_masters_than_cluster_size(nodes: &[&RedisInstance]) -> bool {
    let masters = count_masters(nodes);
    nodes.iter().all(|node| cluster_info_number_or_zero(node, "cluster_size") > masters)
}

/// Lists the `nodes` that may be masters of this Cluster which have lost their nodes.conf.
pub(super) fn list_possible_lost_masters<'a>(set: &ServerSet, nodes: &[&'a RedisInstance]) -> Vec<&'a RedisInstance> {
    if !has_fewer_masters_than_cluster_size(&set.servers) {
        return Vec::new();
    }
    nodes.iter().copied().filter(|node| node.info_number("cluster_enabled") == 1 && knows_no_other_node(node)).collect()
}

/// Diagnoses a master that lost its nodes.conf and came back as a new node. If the address is unchanged, Redis never
/// marks the old node as failed, whereas Valkey does so at once.
fn diagnose_master_that_lost_nodes_conf(
    set: &ServerSet,
    joined: &[&RedisInstance],
    unjoined: &[&RedisInstance],
) -> Option<Diagnosis> {
    let (node, servers) = (joined.first()?, u64::try_from(set.servers.len()).ok()?);
    // A workload with only one master may be one shard of a larger Cluster, and its unjoined nodes may be new replicas.
    let is_whole = count_masters(joined) > 1
        && joined.iter().all(|server| cluster_info_number_or_zero(server, "cluster_known_nodes") <= servers);
    let is_late =
        |server: &&RedisInstance| !server.answers.has_uptime_under_ten_seconds() || count_unreachable_slots(node) > 0;
    let is_settled = set.have_all_servers_answered() && unjoined.iter().any(is_late);
    if !is_whole || !is_settled || !has_fewer_masters_than_cluster_size(joined) {
        return None;
    }
    let orphans =
        set.filter_servers(|server| server.is_replica() && !joined.iter().any(|other| server.is_replica_of(other)));
    if orphans.iter().any(|replica| has_lost_master_within_failover_election_time(replica)) {
        return Some(Diagnosis::unknown("a failover is in progress"));
    }
    let (names, data) = (
        format_instance_names(unjoined),
        describe_keys_and_replication_ids(&[unjoined, orphans.as_slice()].concat(), set),
    );
    let cure = if let Some(cure) = plan_replica_takeover(orphans.clone()) {
        cure
    } else if unjoined.len() == 1 && orphans.is_empty() {
        let (lone, peers) = (unjoined.first()?, joined.iter().map(|peer| peer.endpoint.clone()).collect());
        let mut actions = vec![RecoveryCommand::ReturnSlots { node: lone.endpoint.clone(), peers }];
        actions.extend(plan_cluster_meet(node, unjoined).actions);
        let cure = RecoveryStep::new(format!("{data}. Give it its slots, and add it again"), actions);
        if lone.sum_keyspace_counter_over_databases("keys") > 0 {
            cure
        } else {
            cure.with_data_loss_warning("the slots of the lost master start empty")
        }
    } else {
        RecoveryStep::without_command(format!("{data}. Back that up, and restore the old nodes.conf"))
    };
    let message = format!("{names} started without the old nodes.conf, so the slots of a lost master take no writes");
    Some(Diagnosis::outage(OutageCause::ShardDown, message).with_recovery_step(cure))
}

fn diagnose_unassigned_slots(set: &ServerSet, nodes: &[&RedisInstance]) -> Option<Diagnosis> {
    if nodes.iter().all(|node| node.sum_keyspace_counter_over_databases("keys") == 0)
        && nodes.iter().any(|node| is_within_cluster_forming_grace_period(node))
    {
        return Some(Diagnosis::unknown("the Cluster is forming"));
    }
    let node = nodes.iter().max_by_key(|node| (!knows_no_other_node(node), count_unassigned_slots(node)))?;
    let have_all_lost_peers = nodes.len() > 1
        && nodes.iter().all(|node| knows_no_other_node(node) && node.sum_keyspace_counter_over_databases("keys") > 0);
    // A node without peers may have lost its nodes.conf. Giving it all slots would create a second Cluster.
    let cure = if let Some(cure) = plan_cluster_creation_if_all_nodes_are_empty(set) {
        cure
    } else if have_all_lost_peers && set.have_all_servers_answered() {
        // `--cluster create` refuses nodes with keys, and the next audit assigns the slots.
        plan_cluster_meet(node, nodes)
            .with_data_loss_warning("if two nodes hold a slot's keys, as a master and its replica did, either may win")
    } else if knows_no_other_node(node) || !set.have_all_servers_answered() {
        let advice = "start all nodes with their nodes.conf, or join new ones with `redis-cli --cluster create`";
        RecoveryStep::new(advice, vec![build_cluster_nodes_command(node)])
    } else {
        RecoveryStep::new(
            "give each of those slots to a master",
            vec![RecoveryCommand::AssignSlots { node: node.endpoint.clone() }],
        )
        .with_data_loss_warning("a slot whose keys are on none of these nodes starts empty")
    };
    let message =
        format!("{} of {SLOTS} slots belong to no node, so clients get CLUSTERDOWN", count_unassigned_slots(node));
    Some(Diagnosis::outage(OutageCause::SlotsUnassigned, message).with_recovery_step(cure))
}

/// Returns the step that creates a Cluster; `None` unless all nodes are empty and unjoined, so that no data can be
/// lost.
fn plan_cluster_creation_if_all_nodes_are_empty(set: &ServerSet) -> Option<RecoveryStep> {
    let nodes = &set.servers;
    if !nodes.iter().all(|node| {
        node.is_master() && has_no_peers_and_no_slots(node) && node.sum_keyspace_counter_over_databases("keys") == 0
    }) {
        return None;
    }
    let state = "each node is empty and knows no other";
    if nodes.iter().any(|node| node.declared_setup.is_operator_managed()) {
        return Some(RecoveryStep::without_command(format!(
            "{state}; its operator should form the Cluster, so read its log"
        )));
    }
    if nodes.len() < MIN_MASTERS {
        let advice = format!("{state}; run at least {MIN_MASTERS} nodes and audit again, or turn cluster-enabled off");
        return Some(RecoveryStep::without_command(advice));
    }
    let mut addresses = Vec::with_capacity(nodes.len());
    for node in nodes {
        addresses.push(node.address_known_to_peers()?.to_string());
    }
    let (replicas, masters) = if nodes.len() >= 2 * MIN_MASTERS { ("1", nodes.len() / 2) } else { ("0", nodes.len()) };
    let mut arguments = vec!["--cluster", "create"];
    arguments.extend(addresses.iter().map(String::as_str));
    arguments.extend(["--cluster-replicas", replicas, "--cluster-yes"]);
    let advice = format!(
        "{state}, so form a Cluster of {masters} masters and {} replicas, unless they are to join another",
        nodes.len() - masters
    );
    Some(RecoveryStep::new(advice, vec![nodes.first()?.build_redis_command(&arguments)]))
}

fn diagnose_unreachable_slots(set: &ServerSet, nodes: &[&RedisInstance]) -> Option<Diagnosis> {
    let worst = *nodes.iter().max_by_key(|node| count_unreachable_slots(node))?;
    if nodes.iter().all(|node| node.answers.has_uptime_under_ten_seconds()) {
        return Some(Diagnosis::unknown("the nodes have just started"));
    }
    let has_whole_view =
        nodes.iter().any(|node| count_unreachable_slots(node) == 0 && count_unassigned_slots(node) == 0);
    if u64::try_from(nodes.len())
        .is_ok_and(|running| running >= cluster_info_number_or_zero(worst, "cluster_known_nodes"))
    {
        return Some(
            diagnose_cluster_partition(worst, nodes)
                .soften_to_degraded_if(has_whole_view && !receives_clients_from_a_service(worst)),
        );
    }
    let orphans = set.filter_servers(|node| {
        node.seconds_since_master_link_down().is_some() && !nodes.iter().any(|other| node.is_replica_of(other))
    });
    if has_whole_view || orphans.iter().any(|replica| has_lost_master_within_failover_election_time(replica)) {
        return Some(Diagnosis::unknown("a failover is in progress"));
    }
    // Unless the Cluster has agreed on the failure or a Pod is known to be down, the queried nodes may be the ones that
    // are cut off.
    let is_agreed = nodes.iter().any(|node| cluster_info_number_or_zero(node, "cluster_slots_fail") > 0);
    let is_proved = is_agreed || (set.unqueried_servers().is_empty() && !set.stopped_servers().is_empty());
    let message = format!(
        "{} reaches no master for {} of {SLOTS} slots, so clients get CLUSTERDOWN",
        worst.name,
        count_unreachable_slots(worst)
    );
    let diagnosis = Diagnosis::outage(OutageCause::ShardDown, message)
        .soften_to_degraded_if(!is_proved && set.masters().is_empty());

    if is_proved && let Some(cure) = plan_replica_takeover(orphans) {
        return Some(diagnosis.with_recovery_step(cure));
    }
    let cure = RecoveryStep::new(
        "start the nodes that are marked `fail`, with their nodes.conf",
        vec![build_cluster_nodes_command(worst)],
    );
    Some(if set.stopped_servers().is_empty() { diagnosis.with_recovery_step(cure) } else { diagnosis })
}

/// Returns the step that promotes the most up-to-date replica of each lost master; `None` if no replica has ever
/// synced, or if the replicas of one master have different replication IDs.
fn plan_replica_takeover(mut orphaned_replicas: Vec<&RedisInstance>) -> Option<RecoveryStep> {
    orphaned_replicas.retain(|replica| !replica.answers.is_replica_that_never_reached_its_master());
    orphaned_replicas.sort_by_key(|replica| {
        (replica.master_address().map(|address| address.to_string()), Reverse(replica.info_number("slave_repl_offset")))
    });
    let is_comparable = orphaned_replicas
        .chunk_by(|left, right| left.master_address() == right.master_address())
        .all(have_same_replication_id);
    orphaned_replicas.dedup_by_key(|replica| replica.master_address());
    if orphaned_replicas.is_empty() || !is_comparable {
        return None;
    }
    let actions = orphaned_replicas
        .iter()
        .map(|replica| replica.build_redis_command(&["CLUSTER", "FAILOVER", "TAKEOVER"]))
        .collect();
    let cure = RecoveryStep::new(format!("promote {}", format_instance_names(&orphaned_replicas)), actions);
    Some(cure.with_data_loss_warning("writes that have not reached the replica are dropped"))
}

fn has_lost_master_within_failover_election_time(replica: &RedisInstance) -> bool {
    let timeout = replica.answers.config.number("cluster-node-timeout").unwrap_or(DEFAULT_NODE_TIMEOUT_MILLISECONDS);
    replica.seconds_since_master_link_down().is_some_and(|seconds| seconds < timeout / 1000 * 2 + ELECTION_SECONDS)
}

/// Diagnoses a Cluster whose nodes all run, but can't reach each other.
fn diagnose_cluster_partition(most_isolated: &RedisInstance, nodes: &[&RedisInstance]) -> Diagnosis {
    let are_located = nodes.iter().all(|node| node.address_known_to_peers().is_some());
    let has_stale_addresses = match most_isolated.peers.as_slice() {
        // Redis 6 has no `CLUSTER SHARDS` to list peers. There, a node with stale addresses is recognised by having
        // received no bus message since it started.
        [] => cluster_info_number_or_zero(most_isolated, "cluster_stats_messages_received") == 0,
        peers => are_located && peers.iter().any(|peer| !nodes.iter().any(|node| node.has_address(peer))),
    };
    if has_stale_addresses {
        let message = format!(
            "all nodes run, but {} holds old addresses of the others, so clients get CLUSTERDOWN",
            most_isolated.name
        );
        return Diagnosis::outage(OutageCause::OldAddresses, message)
            .with_recovery_step(plan_cluster_meet(most_isolated, nodes));
    }
    let message = format!(
        "all nodes run, but {} reaches no master for {} slots",
        most_isolated.name,
        count_unreachable_slots(most_isolated)
    );
    let cure = RecoveryStep::new(
        "open the bus port between the nodes: cluster-port, or else the client port plus 10000",
        vec![build_cluster_nodes_command(most_isolated)],
    );
    Diagnosis::outage(OutageCause::NodesCutOff, message).with_recovery_step(cure)
}

/// Returns the step that introduces `new_peers` to `node` with `CLUSTER MEET`. The node then gossips their addresses to
/// the rest of the Cluster.
fn plan_cluster_meet(node: &RedisInstance, new_peers: &[&RedisInstance]) -> RecoveryStep {
    let mut actions = Vec::new();
    for peer in new_peers.iter().filter(|peer| peer.name != node.name) {
        let Some(address) = peer.address_known_to_peers() else { continue };
        let bus = peer.announced_port("cluster-announce-bus-port").or_else(|| peer.announced_port("cluster-port"));
        let bus = bus.unwrap_or(peer.endpoint.port.saturating_add(BUS_OFFSET));
        actions.push(node.build_redis_command(&[
            "CLUSTER",
            "MEET",
            &address.host,
            &address.port.to_string(),
            &bus.to_string(),
        ]));
    }
    RecoveryStep::new("introduce the nodes at their current addresses, with CLUSTER MEET", actions)
}

fn build_cluster_nodes_command(node: &RedisInstance) -> RecoveryCommand {
    node.build_redis_command(&["CLUSTER", "NODES"])
}
