//! Tests of how servers are grouped into sets, and that a diagnosis claims only what is proved. `tests/it/drills`
//! covers each fault on real servers.

use std::sync::Arc;

use proptest::strategy::{Strategy, ValueTree as _};
use proptest::test_runner::TestRunner;
use proptest::{collection, option, sample};
use serde_json::json;

use super::shape::RedisService;
use super::{
    DeclaredSetup, InstancePod, QueryOutcome, RecoveryCommand, RedisInstance, ServerEndpoint, ServerSetVerdict,
    ServingState, diagnose_server_sets_by_main_workload,
};
use crate::kubernetes::ObjectRef;
use crate::rules::OutageCause;
use crate::workload::{Fields, Topology, Workload};

fn shape(name: &str, topology: Topology, replicas: u64) -> Arc<DeclaredSetup> {
    let object = ObjectRef::new("apps/v1", "StatefulSet", "shop", name);
    let mut shape = DeclaredSetup::from_workload_without_related_objects(&Workload {
        object,
        topology,
        ..Workload::of_address("")
    });
    shape.replicas = Some(replicas);
    Arc::new(shape)
}

fn fields(text: &str) -> Fields {
    text.split(' ')
        .filter_map(|pair| pair.split_once(':'))
        .map(|(name, value)| (name.to_owned(), value.to_owned()))
        .collect()
}

fn server(shape: &Arc<DeclaredSetup>, host: &str, info: &str) -> RedisInstance {
    let mut member = RedisInstance::new(host.to_owned(), shape, QueryOutcome::Answered);
    member.endpoint = ServerEndpoint { host: host.to_owned(), port: 6379, ..ServerEndpoint::default() };
    member.answers.info = fields(&format!("role:master uptime_in_seconds:900 run_id:{host} {info}"));
    member
}

fn replica(shape: &Arc<DeclaredSetup>, host: &str, master: &str, link: &str) -> RedisInstance {
    let info =
        format!("role:slave master_host:{master} master_port:6379 master_link_status:{link} master_sync_in_progress:0");
    server(shape, host, &info)
}

fn sentinel(masters: &[&str]) -> RedisInstance {
    let mut member =
        RedisInstance::new("watch-0".to_owned(), &shape("watch", Topology::Sentinel, 1), QueryOutcome::Answered);
    member.is_sentinel = true;
    member.answers.masters = masters.iter().map(|master| fields(master)).collect();
    member
}

fn judge(members: &[RedisInstance]) -> Vec<ServerSetVerdict> {
    diagnose_server_sets_by_main_workload(members).into_values().collect()
}

fn states(members: &[RedisInstance]) -> Vec<ServingState> {
    judge(members).iter().map(|verdict| verdict.diagnosis.state).collect()
}

#[test]
fn reports_a_foreign_master_even_if_it_is_audited_too() {
    let (cart, wiki) = (shape("cart", Topology::Replication, 2), shape("wiki", Topology::Standalone, 1));
    let verdicts = judge(&[replica(&cart, "a", "w", "up"), replica(&cart, "b", "w", "up"), server(&wiki, "w", "")]);
    assert_eq!(
        (verdicts[0].diagnosis.fault, verdicts[1].diagnosis.state),
        (Some(OutageCause::ForeignMaster), ServingState::Serving)
    );
}

#[test]
fn groups_a_replica_workload_with_its_masters_workload() {
    let (master, mut replicas) = (shape("master", Topology::Standalone, 1), shape("copy", Topology::Replication, 1));
    Arc::make_mut(&mut replicas).master_hosts = vec!["master-0.headless.shop.svc".to_owned()];
    let members = [replica(&replicas, "b", "a", "up"), server(&master, "a", "")];
    assert_eq!((states(&members), &judge(&members)[0].workload), (vec![ServingState::Serving], &master.object));
    assert_eq!(states(&members[..1]), [ServingState::Unknown]);
    assert_eq!(
        judge(&[server(&replicas, "b", ""), server(&master, "a", "")])[0].diagnosis.fault,
        Some(OutageCause::TwoMasters)
    );
}

#[test]
fn independent_servers_and_shared_sentinels_make_no_second_master() {
    let (cart, wiki) = (shape("cart", Topology::Standalone, 2), shape("wiki", Topology::Sentinel, 1));
    assert_eq!(states(&[server(&cart, "a", ""), server(&cart, "b", "")]), [ServingState::Serving]);
    let shared = sentinel(&["name:cart runid:a", "name:wiki runid:w"]);
    assert_eq!(states(&[server(&cart, "a", ""), server(&wiki, "w", ""), shared]), [ServingState::Serving; 2]);
}

#[test]
fn no_replica_is_promoted_while_the_master_may_return() {
    let cart = shape("cart", Topology::Replication, 2);
    for (response, state) in [
        (QueryOutcome::Down, ServingState::NotServing),
        (QueryOutcome::NotQueried(String::new()), ServingState::Unknown),
    ] {
        let verdicts = judge(&[RedisInstance::new("a".to_owned(), &cart, response), replica(&cart, "b", "a", "down")]);
        assert!(verdicts[0].diagnosis.state == state && verdicts[0].diagnosis.cure.is_none(), "{verdicts:?}");
    }
}

/// Lists the commands of the first verdict's recovery step, each prefixed with the host that receives it.
fn list_commands(members: &[RedisInstance]) -> Vec<String> {
    let mut commands = Vec::new();
    for action in judge(members).remove(0).diagnosis.cure.into_iter().flat_map(|cure| cure.actions) {
        match action {
            RecoveryCommand::Send { to, words } => commands.push(format!("{} {}", to.host, words.join(" "))),
            RecoveryCommand::KeepCopy { of } => commands.push(format!("{} copy", of.host)),
            other => commands.push(format!("{other:?}")),
        }
    }
    commands
}

#[test]
fn an_empty_master_does_not_replace_one_with_data() {
    let cart = shape("cart", Topology::Replication, 2);
    let members = [server(&cart, "empty", "connected_slaves:1"), server(&cart, "full", "db0:keys=9")];
    assert_eq!(list_commands(&members), ["empty copy", "empty REPLICAOF full 6379"]);
}

#[test]
fn a_replica_that_is_behind_does_not_replace_two_that_follow_each_other() {
    let cart = shape("cart", Topology::Replication, 3);
    let mut members =
        [replica(&cart, "old", "gone", "down"), replica(&cart, "a", "b", "up"), replica(&cart, "b", "a", "up")];
    for (member, offset) in members.iter_mut().zip(["10", "20", "20"]) {
        for (name, value) in [("master_replid", "1"), ("master_repl_offset", offset), ("db0", "keys=9")] {
            member.answers.info.insert(name, value.to_owned());
        }
    }
    assert_eq!(list_commands(&members), ["a REPLICAOF NO ONE", "old REPLICAOF a 6379"]);
}

#[test]
fn a_promoted_replica_is_a_second_master_whatever_the_manifest_says() {
    let cart = shape("cart", Topology::Standalone, 2);
    let members = [server(&cart, "a", "master_replid:1"), server(&cart, "b", "master_replid:2 master_replid2:1")];
    assert_eq!(states(&members), [ServingState::NotServing]);
}

fn bare_server(host: &str, info: &str) -> RedisInstance {
    server(&Arc::new(DeclaredSetup::from_workload_without_related_objects(&Workload::of_address(host))), host, info)
}

#[test]
fn bare_masters_with_a_common_history_are_not_called_serving() {
    let old = || bare_server("a", "master_replid:1 master_replid2:0");
    assert_eq!(states(&[old(), bare_server("b", "master_replid:2 master_replid2:1")]), [ServingState::Unknown; 2]);
    assert_eq!(states(&[old(), bare_server("b", "master_replid:2 master_replid2:0")]), [ServingState::Serving; 2]);
    // One server, under two addresses.
    assert_eq!(states(&[old(), bare_server("b", "master_replid:1 run_id:a")]), [ServingState::Serving; 2]);
}

#[test]
fn a_bare_cluster_is_not_called_serving_beside_a_node_that_may_be_its_lost_master() {
    let mut nodes = ["a", "b"].map(|host| bare_server(host, "cluster_enabled:1"));
    nodes[0].answers.cluster =
        fields("cluster_state:ok cluster_slots_assigned:16384 cluster_known_nodes:3 cluster_size:3");
    nodes[1].answers.cluster = fields("cluster_known_nodes:1 cluster_slots_assigned:0");
    assert_eq!(states(&nodes[..1]), [ServingState::Serving]);
    assert_eq!(states(&nodes), [ServingState::Unknown, ServingState::NotServing]);
}

#[test]
fn a_step_names_the_announced_address_and_leaves_roles_to_an_operator() {
    let mut cart = shape("cart", Topology::Replication, 2);
    let mut full = server(&cart, "full", "db0:keys=9");
    full.announced = fields("replica-announce-ip:cart-announce-0 replica-announce-port:7000");
    assert_eq!(list_commands(&[server(&cart, "empty", ""), full])[1], "empty REPLICAOF cart-announce-0 7000");
    Arc::make_mut(&mut cart).resource.kind = "RedisFailover".to_owned();
    assert!(list_commands(&[server(&cart, "empty", ""), server(&cart, "full", "db0:keys=9")]).is_empty());
}

/// Returns the Pods `cart-0` and `cart-1` behind a Service that selects `role: master`. Only `cart-0` has that label.
fn behind_role_label(mut old: RedisInstance, mut new: RedisInstance) -> Vec<RedisInstance> {
    let labels = |role: &str| json!({"role": role}).as_object().unwrap().clone();
    let mut shape = DeclaredSetup::clone(&old.declared_setup);
    shape.services.push(RedisService {
        object: ObjectRef::new("v1", "Service", "shop", "cart-master"),
        selector: labels("master"),
        ports: vec![6379],
        is_headless: false,
        needs_ready_pods: true,
        has_plain_client: false,
        has_sentinel_client: true,
        writers: Vec::new(),
        rival_workloads: None,
    });
    for (member, name, role) in [(&mut old, "cart-0", "master"), (&mut new, "cart-1", "slave")] {
        let object = ObjectRef::new("v1", "Pod", "shop", name);
        member.pod = Some(InstancePod { object, ip: name.to_owned(), labels: labels(role), is_ready: true });
        (member.declared_setup, member.endpoint.port) = (Arc::new(shape.clone()), 6379);
    }
    vec![old, new]
}

#[test]
fn a_service_that_leads_to_a_silent_server_is_an_outage_once_the_master_is_known() {
    let cart = shape("cart", Topology::Replication, 2);
    let hung = RedisInstance {
        is_unresponsive: true,
        ..RedisInstance::new("a".to_owned(), &cart, QueryOutcome::NotQueried(String::new()))
    };
    let mut members = behind_role_label(hung, server(&cart, "b", ""));
    assert_eq!(states(&members), [ServingState::Unknown]);
    members.push(sentinel(&["name:main runid:b"]));
    assert_eq!(judge(&members)[0].diagnosis.fault, Some(OutageCause::ServiceMissesMaster));
    assert_eq!(list_commands(&members).len(), 2);
}

#[test]
fn a_set_without_running_sentinels_does_not_serve_their_clients() {
    let cart = shape("cart", Topology::Sentinel, 2);
    let mut members = behind_role_label(server(&cart, "a", ""), replica(&cart, "b", "cart-0", "up"));
    assert_eq!(states(&members), [ServingState::Serving]);
    members.push(RedisInstance { is_sentinel: true, ..RedisInstance::new("s".to_owned(), &cart, QueryOutcome::Down) });
    assert_eq!(states(&members), [ServingState::NotServing]);
}

#[test]
fn reports_a_dead_master_from_a_sentinel_and_sanitises_its_address() {
    let verdicts = judge(&[sentinel(&["name:main ip:$(reboot) port:6379 flags:s_down,o_down,master"])]);
    assert_eq!(verdicts[0].diagnosis.message, "Sentinel on watch-0 names the master ?:6379, which is down");
    assert!(verdicts[0].diagnosis.cure.as_ref().unwrap().advice.starts_with("start that server again"));
    assert_eq!(states(&[sentinel(&["name:main ip:a port:6379 flags:master"])]), [ServingState::Unknown]);
}

/// The true state of a server's data, which the diagnosis sees only through `INFO`.
#[derive(Debug, Clone, Copy)]
struct Data {
    /// The ID of the original data set. Servers with different origins have no data in common.
    origin: u8,
    /// The number of writes that the server has from the original replication history.
    shared: u64,
    /// The number of writes that the server accepted after its promotion; `None` if it was never promoted.
    own: Option<u64>,
    keys: u64,
}

impl Data {
    fn to_info(self, host: usize) -> String {
        let Self { origin, shared, own, keys } = self;
        let history = match own {
            None => format!("master_replid:a{origin} master_replid2:00"),
            Some(_) => format!("master_replid:b{host} master_replid2:a{origin} second_repl_offset:{}", shared + 1),
        };
        format!("{history} master_repl_offset:{} db0:keys={keys}", shared + own.unwrap_or(0))
    }
}

/// Generates two or three servers. Each is a master, has lost its master, or follows a master outside the set.
fn any_servers() -> impl Strategy<Value = Vec<(Data, &'static str)>> {
    let data = (0..2_u8, 0..3_u64, option::of(0..3_u64), sample::select(vec![0, 1, 90, 100]));
    let data = data.prop_map(|(origin, shared, own, keys)| Data { origin, shared, own, keys });
    collection::vec((data, sample::select(vec!["master", "down", "up"])), 2..=3)
}

/// Asserts that the recovery step for these servers loses no data, and returns how many non-empty servers it
/// overwrites.
fn assert_step_loses_no_data(servers: &[(Data, &str)], sentinels_master: Option<usize>) -> usize {
    let cart = shape("cart", Topology::Sentinel, 3);
    let mut members = Vec::new();
    for (index, (data, link)) in servers.iter().enumerate() {
        let (host, mut info) = (index.to_string(), data.to_info(index));
        if *link != "master" {
            // A replica that is connected to a foreign master has that master's replication ID.
            let id = if *link == "up" { "master_replid:f master_replid2:00" } else { "" };
            info = format!(
                "{info} role:slave master_host:other master_port:6379 master_link_status:{link} master_sync_in_progress:0 {id}"
            );
        }
        members.push(RedisInstance { announced: fields("replica-announce-port:0"), ..server(&cart, &host, &info) });
    }
    if let Some(sentinels_master) = sentinels_master {
        let watch =
            sentinel(
                &[format!("name:main ip:{sentinels_master} port:6379 runid:{sentinels_master} quorum:1").as_str()],
            );
        members.push(RedisInstance { declared_setup: Arc::clone(&cart), ..watch });
    }
    let commands = list_commands(&members);
    let mut replaced = 0;
    for (position, command) in commands.iter().enumerate() {
        let words: Vec<&str> = command.split(' ').collect();
        let [host, "REPLICAOF", master, _] = words[..] else { continue };
        let (lost, link) = servers[host.parse::<usize>().unwrap()];
        let Ok(master) = master.parse::<usize>() else {
            assert_ne!(link, "up", "foreign data is promoted: {commands:?}");
            continue;
        };
        if lost.keys == 0 {
            continue;
        }
        let (kept, kept_link) = servers[master];
        assert!(lost.origin == kept.origin && link != "up" && kept_link != "up" && kept.keys > 0, "{commands:?}");
        let is_contained = lost.own.unwrap_or(0) == 0 && lost.shared <= kept.shared;
        assert!(is_contained || commands[..position].contains(&format!("{host} copy")), "{commands:?}");
        replaced += 1;
    }
    replaced
}

#[test]
fn no_step_replaces_data_of_another_history() {
    let mut runner = TestRunner::deterministic();
    let mut replaced = 0;
    for _ in 0..5000 {
        let (servers, sentinels_master) =
            (any_servers(), option::of(0..2_usize)).new_tree(&mut runner).unwrap().current();
        replaced += assert_step_loses_no_data(&servers, sentinels_master);
    }
    assert!(replaced > 50, "{replaced}");
}

#[test]
fn a_silent_server_may_be_down_unless_a_master_answers() {
    let cart = shape("cart", Topology::Replication, 2);
    let mut silent = RedisInstance::new("a".to_owned(), &cart, QueryOutcome::NotQueried(String::new()));
    silent.is_unresponsive = true;
    for (other, may_be_down) in [(replica(&cart, "b", "a", "down"), true), (server(&cart, "b", ""), false)] {
        let diagnosis = judge(&[silent.clone(), other]).remove(0).diagnosis;
        assert_eq!((diagnosis.state, diagnosis.may_be_down), (ServingState::Unknown, may_be_down));
    }
}

#[test]
fn a_fresh_node_gets_its_slots_back_once_the_cluster_marks_its_old_self_as_failed() {
    let cart = shape("cart", Topology::Cluster, 3);
    let mut members = ["a", "b", "c"].map(|host| server(&cart, host, "cluster_enabled:1"));
    for peer in &mut members[..2] {
        peer.answers.cluster =
            fields("cluster_known_nodes:3 cluster_size:3 cluster_slots_assigned:16384 cluster_slots_fail:5461");
    }
    members[2].answers.info = fields("role:master uptime_in_seconds:1 run_id:c cluster_enabled:1");
    members[2].answers.cluster = fields("cluster_known_nodes:1 cluster_slots_assigned:0");
    let commands = list_commands(&members);
    assert!(commands[0].starts_with("ReturnSlots"), "{commands:?}");
}

#[test]
fn does_not_assign_all_slots_to_a_node_without_peers() {
    let mut node = server(&shape("cart", Topology::Cluster, 1), "c", "cluster_enabled:1 db0:keys=37");
    node.answers.cluster = fields("cluster_known_nodes:1 cluster_slots_assigned:37");
    assert_eq!(list_commands(&[node]), ["c CLUSTER NODES"]);
}

#[test]
fn nodes_with_keys_that_have_all_lost_their_peers_are_introduced() {
    let cart = shape("cart", Topology::Cluster, 3);
    let nodes = ["a", "b", "c"].map(|host| server(&cart, host, "cluster_enabled:1 db0:keys=37"));
    let commands = list_commands(&nodes);
    assert!(commands.len() == 2 && commands.iter().all(|command| command.contains("CLUSTER MEET")), "{commands:?}");
}

#[test]
fn a_cluster_is_created_only_of_enough_nodes_that_are_all_new() {
    let cart = shape("cart", Topology::Cluster, 6);
    let mut nodes = ["a", "b", "c", "d", "e", "f"].map(|host| server(&cart, host, "cluster_enabled:1"));
    let create = "a --cluster create a:6379 b:6379 c:6379";
    assert_eq!(list_commands(&nodes), [format!("{create} d:6379 e:6379 f:6379 --cluster-replicas 1 --cluster-yes")]);
    assert_eq!(list_commands(&nodes[..3]), [format!("{create} --cluster-replicas 0 --cluster-yes")]);
    assert!(list_commands(&nodes[..2]).is_empty());
    nodes[5].response = QueryOutcome::Down;
    nodes[0].answers.info.insert("db0", "keys=1".to_owned());
    for some in [&nodes[1..], &nodes[..5]] {
        assert!(list_commands(some)[0].ends_with("CLUSTER NODES"));
    }
}

#[test]
fn lost_sentinels_join_only_the_one_set_that_their_script_names() {
    let (cart, wiki) = (shape("cart", Topology::Standalone, 1), shape("wiki", Topology::Standalone, 1));
    for (hosts, sets) in [(&["cart-0.cart"][..], 2), (&["cart-0.cart", "wiki-0.wiki"], 3), (&["cart-0.cart.other"], 3)]
    {
        let mut lost = sentinel(&["name:main ip:gone port:6379 flags:s_down,master quorum:2"]);
        Arc::make_mut(&mut lost.declared_setup).named_hosts = hosts.iter().map(|host| (*host).to_owned()).collect();
        let verdicts = judge(&[server(&cart, "a", ""), server(&wiki, "w", ""), lost]);
        assert_eq!(verdicts.len(), sets, "{hosts:?}");
        assert_eq!(verdicts.last().unwrap().diagnosis.state, ServingState::Serving);
    }
}

#[test]
fn a_cluster_node_that_gives_its_old_address_is_degraded() {
    let cart = shape("cart", Topology::Cluster, 2);
    for (own, state) in [("10.0.0.2", ServingState::Degraded), ("10.0.0.9", ServingState::Serving)] {
        let line =
            |id: &str, host: &str, flags: &str| format!("{id} {host}:6379@16379 {flags} - 0 0 1 connected 0-1\n");
        let tables = [
            ("10.0.0.1", line("a", "10.0.0.1", "myself,master") + &line("b", "10.0.0.9", "master")),
            ("10.0.0.9", line("a", "10.0.0.1", "master") + &line("b", own, "myself,master")),
        ];
        let nodes = tables.map(|(host, table)| {
            let mut node = server(&cart, host, "cluster_enabled:1");
            node.answers.cluster =
                fields("cluster_state:ok cluster_slots_assigned:16384 cluster_known_nodes:2 cluster_size:2");
            RedisInstance { node_table: super::NodeTable::parse(&table), ..node }
        });
        assert_eq!(states(&nodes), [state], "{own}");
    }
}

#[test]
fn a_tilt_that_outlasts_its_period_gets_the_step_for_a_dead_master() {
    let cart = shape("cart", Topology::Sentinel, 1);
    for (seconds, waits) in [(10, true), (90, false)] {
        let mut orphan = replica(&cart, "b", "a", "down");
        orphan.answers.info.insert("master_link_down_since_seconds", seconds.to_string());
        let mut tilted = sentinel(&["name:main ip:a port:6379 flags:master,disconnected num-slaves:1 quorum:1"]);
        tilted.answers.info = fields("sentinel_tilt:1 uptime_in_seconds:900");
        let diagnosis = judge(&[orphan, tilted]).remove(0).diagnosis;
        assert_eq!(diagnosis.fault, Some(OutageCause::Tilt));
        let actions = diagnosis.cure.unwrap().actions;
        assert_eq!(matches!(actions.first(), Some(RecoveryCommand::WaitWhile { .. })), waits, "{actions:?}");
    }
}
