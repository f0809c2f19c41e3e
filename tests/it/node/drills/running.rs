//! Drills on servers whose Pods are ready.

use std::fs;

use serde_json::json;

use super::{Drill, PATIENCE, Site, cart, from_secret};
use crate::drills::{Certificates, KEYS, Stage as _, expect, warns_of_loss};
use crate::support::control_plane::{Server, wait_until};
use crate::support::statefulset::statefulset;

pub(super) const DRILLS: &[Drill] = &[
    ("password", rotated_password),
    ("connections", no_free_connection),
    ("protected", protected_mode),
    ("label", hung_master),
    ("full", full),
    ("masters", two_masters),
    ("certificate", expired_certificate),
    ("sentinel", master_with_a_new_address),
];

fn rotated_password(site: &Site) {
    site.set_secret(&json!({"password": "hush-old"}));
    let set = cart(&["--requirepass", "$(PW)"]).container("env", json!([from_secret("PW")]));
    site.start_with_keys(&site.with_claim(set), "-a hush-old");
    site.set_secret(&json!({"password": "hush-new"}));
    assert_eq!(site.with_options("--live").is_silent()["verdicts"][0]["state"], "unknown");
    assert!(!warns_of_loss(&site.drill("password-refused", "WRONGPASS", || site.write("cart", "-a hush-new"))));
    site.restart_and_count(&["cart-0"], "-a hush-new", KEYS);
}

fn protected_mode(site: &Site) {
    site.start_with_keys(&site.with_claim(cart(&[])), "");
    site.ask("cart", "config set protected-mode yes").unwrap();
    site.drill("protected-mode", "", || site.write("cart", ""));
    site.restart_and_count(&["cart-0"], "", KEYS);
}

fn no_free_connection(site: &Site) {
    site.start_with_keys(&site.with_claim(cart(&[])), "");
    let line = format!("exec redis-cli -h {} -r -1 -i 1 config set maxclients 1", site.find_ip("cart-0"));
    let mut command = site.node.cluster.place.command("busybox");
    let _leak = Server::start("leak", command.args(["sh", "-c", &line]), site.node.cluster.folder()).unwrap();
    site.drill("no-free-connection", "", || site.write("cart", ""));
    site.restart_and_count(&["cart-0"], "", KEYS);
}

/// A Sentinel has replaced a master that hangs, and nothing has moved the label.
fn hung_master(site: &Site) {
    site.start(&site.with_claim(cart(&["--repl-diskless-sync-delay", "0"]).replicas(2)));
    let ip = site.find_ip("cart-0");
    site.kubectl(&format!("exec cart-1 -- redis-cli replicaof {ip} 6379"));
    site.kubectl("label pod cart-0 role=master");
    site.add_service("cart-master", &json!({"app": "cart", "role": "master"}));
    site.seed("cart-0", "");
    site.await_keys("cart-1", "", KEYS);
    let conf = format!(r"sentinel monitor main {ip} 6379 1\nsentinel down-after-milliseconds main 5000\n");
    let script = format!("printf '{conf}' > /tmp/s.conf; exec redis-sentinel /tmp/s.conf");
    site.start(&statefulset("watch").args(&[]).command(&["sh", "-c", &script]).build());
    wait_until("the Sentinel", PATIENCE, || {
        let info = site.pipe("watch-0", "-p 26379", "info\n");
        expect(info.contains("slaves=1"), &info)
    });
    site.is_healthy("cart-master", "");
    site.ask("cart-master", "client pause 900000 all").unwrap();
    let stage = site.with_options("--live --live-timeout 3s");
    stage.drill("service-misses-master", "", || site.write("cart-master", ""));
    site.kubectl("delete pod cart-0");
    site.restart_and_count(&["cart-1"], "", KEYS);
}

fn two_masters(site: &Site) {
    site.set_secret(&json!({"password": "hush"}));
    let start = "exec redis-server --requirepass $PW --masterauth $PW";
    let script = format!("if [ $HOSTNAME = cart-0 ]; then {start}; else {start} --replicaof cart-0.cart 6379; fi");
    let set = cart(&[]).args(&["sh", "-c", &script]).container("env", json!([from_secret("PW")]));
    site.start(&site.with_claim(set.replicas(2)));
    site.pipe("cart-1", "-a hush", &format!("replicaof {} 6379\n", site.find_ip("cart-0")));
    site.kubectl("label pod cart-0 role=master");
    site.add_service("cart-master", &json!({"app": "cart", "role": "master"}));
    site.seed("cart-0", "-a hush");
    site.await_keys("cart-1", "-a hush", KEYS);
    site.is_healthy("cart-master", "-a hush");
    site.pipe("cart-1", "-a hush", "replicaof no one\nset forked 1\n");
    site.drill("two-masters", "", || {
        site.write("cart-master", "-a hush")?;
        let info = site.pipe("cart-1", "-a hush", "info\n");
        expect(info.contains("master_link_status:up"), &info)
    });
    site.on_node("grep -q forked $DATA-1/replaced-*.rdb");
    site.restart_and_count(&["cart-0", "cart-1"], "-a hush", KEYS);
}

/// The Pod names its user and its password as those of valkey-operator do.
fn full(site: &Site) {
    const LOGIN: &str = "--user _operator -a hush";
    site.set_secret(&json!({"password": "hush"}));
    let args = "--maxmemory 10mb --user default off --user _operator on >$(VALKEYCLI_AUTH) ~* +@all";
    let env = json!([{"name": "VALKEY_USER", "value": "_operator"}, from_secret("VALKEYCLI_AUTH")]);
    site.start_with_keys(&site.with_claim(cart(&args.split(' ').collect::<Vec<_>>()).container("env", env)), LOGIN);
    let fill = |count: u32| {
        let script = format!("for i=1,{count} do redis.call('setrange',i,65000,'x') end");
        site.ask("cart", &format!("{LOGIN} eval \"{script}\" 0")).unwrap();
    };
    fill(170);
    site.drill("full", "OOM", || site.write("cart", LOGIN));
    site.restart_and_count(&["cart-0"], LOGIN, KEYS);
    site.ask("cart", &format!("{LOGIN} config set maxmemory 20mb")).unwrap();
    fill(760);
    let step = site.await_reason("full")["nextSteps"][0].take();
    let resize = "plimsoll fix . --workload full/cart --memory 512Mi";
    assert!(step["command"].as_str().unwrap().starts_with(resize), "{step}");
}

fn expired_certificate(site: &Site) {
    const LOGIN: &str = "-a hush --tls --cacert drill-ca --cert drill-cert --key drill-key";
    let Certificates { authority, key, expired, renewed } = Certificates::new();
    for (name, text) in [("drill-ca", &authority), ("drill-cert", &renewed), ("drill-key", &key)] {
        fs::write(site.node.cluster.folder().join(name), text).unwrap();
    }
    site.set_secret(&json!({"ca": authority, "key": key, "cert": expired, "password": "hush"}));
    let args = "--port 0 --tls-port 6379 --tls-cert-file /tls/cert --tls-key-file /tls/key --tls-ca-cert-file /tls/ca";
    let script = format!("exec redis-server {args} --requirepass \"$(cat $REDIS_PASSWORD_FILE)\"");
    let set = cart(&[]).args(&["sh", "-c", &script]).volume("tls", "/tls", json!({"secret": {"secretName": "cart"}}));
    site.start(
        &site.with_claim(set.container("env", json!([{"name": "REDIS_PASSWORD_FILE", "value": "/tls/password"}]))),
    );
    site.seed("cart-0", &format!("{LOGIN} --insecure"));
    site.set_secret(&json!({"ca": authority, "key": key, "cert": renewed, "password": "hush"}));
    wait_until("the renewed file", PATIENCE, || expect(site.kubectl("exec cart-0 -- cat /tls/cert") == renewed, &""));
    let stage =
        site.with_options("--live --live-secrets --live-ca drill-ca --live-cert drill-cert --live-key drill-key");
    let client = || site.write("cart", LOGIN);
    stage.drill("certificate-expired", "certificate verify failed", client);
    stage.serves();
    site.restart_and_count(&["cart-0"], LOGIN, KEYS);
}

/// The server has its password in a variable, and the Sentinel beside it only in its file.
fn master_with_a_new_address(site: &Site) {
    site.set_secret(&json!({"password": "hush"}));
    let mut set = site.with_claim(cart(&["--requirepass", "$(PW)"]).container("env", json!([from_secret("PW")])));
    let conf = r"sentinel monitor main $IP 6379 1\nsentinel auth-pass main $S\nsentinel down-after-milliseconds main 5000\nrequirepass %s\n";
    let script =
        format!("[ -f /data/s.conf ] || printf \"{conf}\" $S > /data/s.conf; exec redis-sentinel /data/s.conf");
    let env = json!([from_secret("S"), {"name": "IP", "valueFrom": {"fieldRef": {"fieldPath": "status.podIP"}}}]);
    let containers = set["spec"]["template"]["spec"]["containers"].as_array_mut().unwrap();
    let mounts = containers[0]["volumeMounts"].clone();
    containers.push(json!({"name": "sentinel", "image": "redis:7.4", "command": ["sh", "-c", script], "env": env, "volumeMounts": mounts}));
    site.start(&set);
    fs::write(site.node.cluster.folder().join("drill-password"), "hush\n").unwrap();
    let stage = site.with_options("--live --live-password-file drill-password");
    stage.is_healthy("cart", "-a hush");
    site.seed("cart-0", "-a hush");
    site.kubectl("delete pod cart-0");
    stage.drill("dead-master", "s_down", || {
        let master = site.ask("cart", "-p 26379 -a hush sentinel master main")?.concat();
        // The Sentinel learns the run's id only if it has the password.
        expect(master.contains("flags\nmaster\n") && !master.contains("runid\n\n"), &master)?;
        let answer = site.shell(&format!("redis-cli -a hush -h {} set order 1", master.lines().nth(3).unwrap())).stdout;
        expect(answer.trim() == "OK", &answer)
    });
    site.restart_and_count(&["cart-0"], "-a hush", KEYS);
}
