//! Tests of the rule `replication-cannot-authenticate`.

use super::ReplicationCannotAuthenticate;
use crate::rules::replication_fixtures::{
    at_admission, by_ordinal, replicas, searching_watchers, sentinel, server, set, trio, watchers, with,
};
use crate::rules::testing::{finds, passes};

const PASSWORD: &str = "--requirepass a";
const BOTH: &str = "--requirepass a --masterauth a";
const AUTH_PASS: &str = "sentinel auth-pass main a";

#[test]
fn a_master_needs_masterauth_only_if_it_may_be_demoted() {
    passes::<ReplicationCannotAuthenticate>(&set("cart", 3, &[by_ordinal(PASSWORD, BOTH)]));
    let watched = set("cart", 3, &[by_ordinal(PASSWORD, BOTH), sentinel("cart-0.cart", AUTH_PASS)]);
    finds::<ReplicationCannotAuthenticate>(&watched, "once it becomes a replica");
    finds::<ReplicationCannotAuthenticate>(
        &(set("cart", 1, &[server(PASSWORD)]) + &replicas(2, BOTH) + &watchers(AUTH_PASS)),
        "once it becomes",
    );
    passes::<ReplicationCannotAuthenticate>(&set("cart", 3, &[server("--cluster-enabled yes --requirepass a")]));
    passes::<ReplicationCannotAuthenticate>(&trio(BOTH, AUTH_PASS));
}

#[test]
fn a_replica_is_compared_with_its_master() {
    let pair = |master: &str, replica: &str| set("cart", 1, &[server(master)]) + &replicas(2, replica);
    finds::<ReplicationCannotAuthenticate>(&pair(PASSWORD, ""), "the replica has no masterauth");
    finds::<ReplicationCannotAuthenticate>(
        &pair("--user default on '>a' '~*' +@all", PASSWORD),
        "the replica has no masterauth",
    );
    finds::<ReplicationCannotAuthenticate>(&pair("", "--masterauth a"), "the master has no password");
    finds::<ReplicationCannotAuthenticate>(
        &set("cart", 3, &[by_ordinal(PASSWORD, PASSWORD)]),
        "the replica has no masterauth",
    );
    for (master, replica) in [("", ""), ("", PASSWORD), (PASSWORD, "--masterauth a"), ("/etc/unknown.conf", "")] {
        passes::<ReplicationCannotAuthenticate>(&pair(master, replica));
    }
    passes::<ReplicationCannotAuthenticate>(&pair("--user copy on '>a' +@all", "--masteruser copy --masterauth a"));
    passes::<ReplicationCannotAuthenticate>(&replicas(2, PASSWORD));
}

#[test]
fn reads_masterauth_from_the_bitnami_variable() {
    let pair = |more: &str| {
        let env =
            format!("{{name: REDIS_REPLICATION_MODE, value: replica}}, {{name: REDIS_MASTER_HOST, value: cart}}{more}");
        set("cart", 1, &[server(PASSWORD)])
            + &set("cart-replicas", 2, &[format!("{{name: redis, image: 'bitnami/redis:7.4.1', env: [{env}]}}")])
    };
    finds::<ReplicationCannotAuthenticate>(&pair(""), "the replica has no masterauth");
    passes::<ReplicationCannotAuthenticate>(&pair(", {name: REDIS_MASTER_PASSWORD, value: a}"));
}

#[test]
fn sentinels_need_auth_pass() {
    finds::<ReplicationCannotAuthenticate>(
        &trio(BOTH, "requirepass a"),
        "container sentinel: the master requires a password",
    );
    finds::<ReplicationCannotAuthenticate>(
        &(set("cart", 3, &[by_ordinal(BOTH, BOTH)]) + &watchers("")),
        "no auth-pass",
    );
    let sometimes = "[ -f /data/a ] && echo sentinel known-sentinel main a 26379 >> /tmp/s.conf; exec redis-sentinel";
    finds::<ReplicationCannotAuthenticate>(&trio(BOTH, "").replace("exec redis-sentinel", sometimes), "no auth-pass");
    let guarded = sometimes.replace("known-sentinel main a 26379", "auth-pass main a");
    passes::<ReplicationCannotAuthenticate>(&trio(BOTH, "").replace("exec redis-sentinel", &guarded));
    passes::<ReplicationCannotAuthenticate>(&trio("", ""));
    passes::<ReplicationCannotAuthenticate>(&at_admission(&watchers("")));
}

#[test]
fn sentinels_that_look_their_master_up_need_auth_pass_too() {
    let cart = |options: &str| set("cart", 3, &[by_ordinal(options, options)]);
    for host in ["cart-1.cart", "$SEED"] {
        let lacking = searching_watchers(host, "");
        finds::<ReplicationCannotAuthenticate>(&(cart(BOTH) + &lacking), "StatefulSet cart requires a password");
        passes::<ReplicationCannotAuthenticate>(&(cart(BOTH) + &searching_watchers(host, AUTH_PASS)));
        passes::<ReplicationCannotAuthenticate>(&(cart("") + &lacking + &set("cache", 1, &[server(PASSWORD)])));
    }
    let beside = set("cart", 3, &[by_ordinal(BOTH, BOTH), sentinel("$(redis-cli -h cart role | sed -n 2p)", "")]);
    finds::<ReplicationCannotAuthenticate>(&beside, "no auth-pass");
}

#[test]
fn passes_if_a_mounted_secret_may_contain_auth_pass() {
    let volumes = "volumes: [{name: lines, secret: {secretName: lines}}], containers:";
    let watchers = searching_watchers("cart-1.cart", "$(cat /lines/*)").replace("containers:", volumes);
    passes::<ReplicationCannotAuthenticate>(&(set("cart", 3, &[by_ordinal(BOTH, BOTH)]) + &watchers));
}

#[test]
fn compares_sentinels_only_with_the_servers_that_their_script_names() {
    let jobs = set("jobs", 3, &[by_ordinal("", "")]).replace("cart", "jobs");
    let servers = set("cart", 3, &[by_ordinal(BOTH, BOTH)]) + &jobs;
    finds::<ReplicationCannotAuthenticate>(&(servers.clone() + &searching_watchers("cart-1.cart", "")), "auth-pass");
    for host in ["jobs-1.jobs", "$SEED"] {
        passes::<ReplicationCannotAuthenticate>(&(servers.clone() + &searching_watchers(host, "")));
    }
}

#[test]
fn a_password_that_is_set_at_run_time_passes() {
    let hook = "lifecycle: {postStart: {exec: {command: [redis-cli, CONFIG, SET, masterauth, a]}}}";
    passes::<ReplicationCannotAuthenticate>(&set("cart", 3, &[with(&by_ordinal(PASSWORD, PASSWORD), hook)]));
}
