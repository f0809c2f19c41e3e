//! Tests of the rule `replication-cannot-authenticate`.

use super::ReplicationCannotAuthenticate;
use crate::rules::testing::replication_fixtures::{
    add_container_fields, master_discovering_sentinels_yaml, master_or_replica_container_yaml,
    repeat_as_old_and_new_object, replica_workload_yaml, sentinel_container_yaml, sentinel_workload_yaml,
    server_container_yaml, stateful_set_yaml, three_servers_with_sentinels_yaml,
};
use crate::rules::testing::{finds, passes};

const PASSWORD: &str = "--requirepass a";
const BOTH: &str = "--requirepass a --masterauth a";
const AUTH_PASS: &str = "sentinel auth-pass main a";

#[test]
fn a_master_needs_masterauth_only_if_it_may_be_demoted() {
    passes::<ReplicationCannotAuthenticate>(&stateful_set_yaml(
        "cart",
        3,
        &[master_or_replica_container_yaml(PASSWORD, BOTH)],
    ));
    let watched = stateful_set_yaml(
        "cart",
        3,
        &[master_or_replica_container_yaml(PASSWORD, BOTH), sentinel_container_yaml("cart-0.cart", AUTH_PASS)],
    );
    finds::<ReplicationCannotAuthenticate>(&watched, "once it becomes a replica");
    finds::<ReplicationCannotAuthenticate>(
        &(stateful_set_yaml("cart", 1, &[server_container_yaml(PASSWORD)])
            + &replica_workload_yaml(2, BOTH)
            + &sentinel_workload_yaml(AUTH_PASS)),
        "once it becomes",
    );
    passes::<ReplicationCannotAuthenticate>(&stateful_set_yaml(
        "cart",
        3,
        &[server_container_yaml("--cluster-enabled yes --requirepass a")],
    ));
    passes::<ReplicationCannotAuthenticate>(&three_servers_with_sentinels_yaml(BOTH, AUTH_PASS));
}

#[test]
fn a_replica_is_compared_with_its_master() {
    let pair = |master: &str, replica: &str| {
        stateful_set_yaml("cart", 1, &[server_container_yaml(master)]) + &replica_workload_yaml(2, replica)
    };
    finds::<ReplicationCannotAuthenticate>(&pair(PASSWORD, ""), "the replica has no masterauth");
    finds::<ReplicationCannotAuthenticate>(
        &pair("--user default on '>a' '~*' +@all", PASSWORD),
        "the replica has no masterauth",
    );
    finds::<ReplicationCannotAuthenticate>(&pair("", "--masterauth a"), "the master has no password");
    finds::<ReplicationCannotAuthenticate>(
        &stateful_set_yaml("cart", 3, &[master_or_replica_container_yaml(PASSWORD, PASSWORD)]),
        "the replica has no masterauth",
    );
    for (master, replica) in [("", ""), ("", PASSWORD), (PASSWORD, "--masterauth a"), ("/etc/unknown.conf", "")] {
        passes::<ReplicationCannotAuthenticate>(&pair(master, replica));
    }
    passes::<ReplicationCannotAuthenticate>(&pair("--user copy on '>a' +@all", "--masteruser copy --masterauth a"));
    passes::<ReplicationCannotAuthenticate>(&replica_workload_yaml(2, PASSWORD));
}

#[test]
fn reads_masterauth_from_the_bitnami_variable() {
    let pair = |more: &str| {
        let env =
            format!("{{name: REDIS_REPLICATION_MODE, value: replica}}, {{name: REDIS_MASTER_HOST, value: cart}}{more}");
        stateful_set_yaml("cart", 1, &[server_container_yaml(PASSWORD)])
            + &stateful_set_yaml(
                "cart-replicas",
                2,
                &[format!("{{name: redis, image: 'bitnami/redis:7.4.1', env: [{env}]}}")],
            )
    };
    finds::<ReplicationCannotAuthenticate>(&pair(""), "the replica has no masterauth");
    passes::<ReplicationCannotAuthenticate>(&pair(", {name: REDIS_MASTER_PASSWORD, value: a}"));
}

#[test]
fn sentinels_need_auth_pass() {
    finds::<ReplicationCannotAuthenticate>(
        &three_servers_with_sentinels_yaml(BOTH, "requirepass a"),
        "container sentinel: the master requires a password",
    );
    finds::<ReplicationCannotAuthenticate>(
        &(stateful_set_yaml("cart", 3, &[master_or_replica_container_yaml(BOTH, BOTH)]) + &sentinel_workload_yaml("")),
        "no auth-pass",
    );
    let sometimes = "[ -f /data/a ] && echo sentinel known-sentinel main a 26379 >> /tmp/s.conf; exec redis-sentinel";
    finds::<ReplicationCannotAuthenticate>(
        &three_servers_with_sentinels_yaml(BOTH, "").replace("exec redis-sentinel", sometimes),
        "no auth-pass",
    );
    let guarded = sometimes.replace("known-sentinel main a 26379", "auth-pass main a");
    passes::<ReplicationCannotAuthenticate>(
        &three_servers_with_sentinels_yaml(BOTH, "").replace("exec redis-sentinel", &guarded),
    );
    passes::<ReplicationCannotAuthenticate>(&three_servers_with_sentinels_yaml("", ""));
    passes::<ReplicationCannotAuthenticate>(&repeat_as_old_and_new_object(&sentinel_workload_yaml("")));
}

#[test]
fn sentinels_that_look_their_master_up_need_auth_pass_too() {
    let cart = |options: &str| stateful_set_yaml("cart", 3, &[master_or_replica_container_yaml(options, options)]);
    for host in ["cart-1.cart", "$SEED"] {
        let lacking = master_discovering_sentinels_yaml(host, "");
        finds::<ReplicationCannotAuthenticate>(&(cart(BOTH) + &lacking), "StatefulSet cart requires a password");
        passes::<ReplicationCannotAuthenticate>(&(cart(BOTH) + &master_discovering_sentinels_yaml(host, AUTH_PASS)));
        passes::<ReplicationCannotAuthenticate>(
            &(cart("") + &lacking + &stateful_set_yaml("cache", 1, &[server_container_yaml(PASSWORD)])),
        );
    }
    let beside = stateful_set_yaml(
        "cart",
        3,
        &[
            master_or_replica_container_yaml(BOTH, BOTH),
            sentinel_container_yaml("$(redis-cli -h cart role | sed -n 2p)", ""),
        ],
    );
    finds::<ReplicationCannotAuthenticate>(&beside, "no auth-pass");
}

#[test]
fn passes_if_a_mounted_secret_may_contain_auth_pass() {
    let volumes = "volumes: [{name: lines, secret: {secretName: lines}}], containers:";
    let watchers = master_discovering_sentinels_yaml("cart-1.cart", "$(cat /lines/*)").replace("containers:", volumes);
    passes::<ReplicationCannotAuthenticate>(
        &(stateful_set_yaml("cart", 3, &[master_or_replica_container_yaml(BOTH, BOTH)]) + &watchers),
    );
}

#[test]
fn compares_sentinels_only_with_the_servers_that_their_script_names() {
    let jobs = stateful_set_yaml("jobs", 3, &[master_or_replica_container_yaml("", "")]).replace("cart", "jobs");
    let servers = stateful_set_yaml("cart", 3, &[master_or_replica_container_yaml(BOTH, BOTH)]) + &jobs;
    finds::<ReplicationCannotAuthenticate>(
        &(servers.clone() + &master_discovering_sentinels_yaml("cart-1.cart", "")),
        "auth-pass",
    );
    for host in ["jobs-1.jobs", "$SEED"] {
        passes::<ReplicationCannotAuthenticate>(&(servers.clone() + &master_discovering_sentinels_yaml(host, "")));
    }
}

#[test]
fn a_password_that_is_set_at_run_time_passes() {
    let hook = "lifecycle: {postStart: {exec: {command: [redis-cli, CONFIG, SET, masterauth, a]}}}";
    passes::<ReplicationCannotAuthenticate>(&stateful_set_yaml(
        "cart",
        3,
        &[add_container_fields(&master_or_replica_container_yaml(PASSWORD, PASSWORD), hook)],
    ));
}
