//! Drills on applications whose address leads to a replica.

use std::path::Path;

use serde_json::{Value, json};

use super::{
    CONF, Loopback, POD_ADDRESSES, Stage as _, await_answer, replicated, restart_and_count, run_all, seed,
    start_replica, write,
};
use crate::support::redis::Redis;

#[test]
fn first_suggested_step_resolves_each_service_routing_outage() {
    run_all(&[behind_headless_service, beside_sentinels]);
}

#[test]
fn a_service_for_writes_that_selects_no_pod_is_an_outage() {
    run_all(&[without_selected_pod]);
}

fn start_servers(program: &Path) -> [Redis; 3] {
    let master = Redis::start(program, &format!("{CONF}\n{POD_ADDRESSES}"));
    seed(&master, &[]);
    let [second, third] = [(); 2].map(|()| start_replica(program, &master, POD_ADDRESSES));
    third.settle();
    [master, second, third]
}

/// Returns the Service `cart`, which leads to all of these.
fn service<'a>(cluster_ip: &str, members: impl IntoIterator<Item = &'a Redis>) -> Value {
    let ports: Vec<Value> = members.into_iter().map(|member| json!({"port": member.port})).collect();
    let spec = json!({"clusterIP": cluster_ip, "selector": {"app": "cart"}, "ports": ports});
    json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": "cart", "namespace": "shop"}, "spec": spec})
}

/// Returns the Deployment `web`, with variables such as `A=1 B=2`.
fn application(variables: &str) -> Value {
    let pairs = variables.split(' ').filter_map(|pair| pair.split_once('='));
    let env: Vec<Value> = pairs.map(|(name, value)| json!({"name": name, "value": value})).collect();
    let template = json!({"spec": {"containers": [{"name": "web", "image": "shop/web:1", "env": env}]}});
    let metadata = json!({"name": "web", "namespace": "shop"});
    json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": metadata, "spec": {"template": template}})
}

/// Expects an outage whose incident begins with these words, and returns the words of its step.
#[track_caller]
fn await_outage(stage: &Loopback, start: &str) -> String {
    let incident = stage.await_reason("service-misses-master")["incidents"][0].take();
    assert!(incident["message"].as_str().unwrap().starts_with(&format!("not serving: {start}")), "{incident}");
    assert_eq!(stage.run(&["--fail-on", "outage"]).code, 15);
    stage.await_advice("service-misses-master")
}

fn behind_headless_service(program: &Path) {
    let mut servers = start_servers(program);
    let stage_with = |web: Value| Loopback::of_pods(replicated(3), &servers, &[], &[service("None", &servers), web]);
    for healthy in [
        "",
        "REDIS_HOST=cart-0.cart",
        "REDIS_HOST=cart-0.cart REDIS_READ_HOST=cart",
        "REDIS_NODES=cart-0.cart,cart-1.cart,cart-2.cart",
    ] {
        stage_with(application(healthy)).serves();
    }
    let mut idle = application("REDIS_HOST=cart");
    idle["spec"]["replicas"] = json!(0);
    stage_with(idle).serves();

    assert!(write(&servers[1]).is_err_and(|error| error.contains("READONLY")));
    await_outage(&stage_with(application("REDIS_HOST=cart-1.cart")), "Deployment shop/web connects to Pod cart-1,");
    let stage = stage_with(application("REDIS_URL=redis://:hush@cart/0"));
    let advice = await_outage(&stage, "Deployment shop/web connects to Service cart, which leads to");
    let (_, host) = advice.split_once("make Deployment shop/web write to ").unwrap();
    assert_eq!(host, "cart-0.cart.shop.svc");
    stage_with(application(&format!("REDIS_URL=redis://{host}/0"))).serves();
    write(&servers[0]).unwrap();
    restart_and_count(&mut servers, &[]);
}

fn beside_sentinels(program: &Path) {
    let mut servers = start_servers(program);
    let sentinel = Redis::start_sentinel(program, &format!("sentinel monitor main 127.0.0.1 {} 1", servers[0].port));
    await_answer(&sentinel, &["info"], "slaves=2");
    let stage_with = |variables: &str| {
        let objects = [service("10.96.0.9", servers.iter().chain([&sentinel])), application(variables)];
        let mut stage = Loopback::of_pods(replicated(3), &servers, &[], &objects);
        stage.arguments.push(format!("--live-address=cart={}", sentinel.address()));
        stage
    };
    let (port, asked) = (servers[0].port, sentinel.port);
    for healthy in [
        format!("REDIS_URL=redis://cart:{asked}"),
        format!("REDIS_HOST=cart REDIS_PORT={asked}"),
        "REDIS_HOST=cart REDIS_MASTER_NAME=main".to_owned(),
    ] {
        stage_with(&healthy).serves();
    }
    for broken in [
        format!("REDIS_URL=redis://cart:{port}/0"),
        format!("REDIS_HOST=cart REDIS_PORT={port}"),
        "REDIS_HOST=cart".to_owned(),
    ] {
        let advice = await_outage(&stage_with(&broken), "Deployment shop/web connects to Service cart, which leads to");
        assert!(advice.contains("ask the Sentinels for the master main;"), "{advice}");
    }
    stage_with(&format!("REDIS_SENTINELS=cart:{asked}")).serves();
    assert!(sentinel.cli(&["sentinel", "get-master-addr-by-name", "main"]).contains(&port.to_string()));
    write(&servers[0]).unwrap();
    restart_and_count(&mut servers, &[]);
}

fn without_selected_pod(program: &Path) {
    const POD_NAME: &str = "statefulset.kubernetes.io/pod-name";
    let servers = start_servers(program);
    let stage_with = |key: &str, value: &str, others: &[Value]| {
        let mut for_writes = service("10.96.0.9", &servers);
        for_writes["metadata"]["name"] = json!("cart-master");
        for_writes["spec"]["selector"][key] = json!(value);
        Loopback::of_pods(replicated(3), &servers, &[], &[others, &[for_writes]].concat())
    };
    for (key, value) in [(POD_NAME, "to-be-set"), (POD_NAME, "cart-node-0"), ("is-master", "true")] {
        await_outage(&stage_with(key, value, &[]), "Service cart-master selects no Pod");
    }
    // These selectors may be meant for the Pods of another workload.
    stage_with("part", "proxy", &[]).serves();
    let mut proxy = application("");
    proxy["spec"]["template"]["metadata"] = json!({"labels": {"app": "cart", "role": "front"}});
    stage_with("role", "front", &[proxy]).serves();
}
