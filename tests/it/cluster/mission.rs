//! The one path from end to end: a real API server stores the four patches, and real servers run with the result.

use serde_json::json;

use super::manifests::{Release, list};
use super::webhook::recommended;
use crate::support::command::plimsoll;
use crate::support::control_plane::programs::pinned;
use crate::support::left_out::left_out;
use crate::support::redis::Redis;

#[test]
fn request_probe_service_and_maxmemory_are_patched_and_real_servers_start() {
    const TEST: &str = "the four patches";
    let Some(webhook) = recommended(TEST) else { return };
    let (cluster, namespace) = (webhook.cluster, webhook.namespace("mission"));
    let release = Release::new("redis");
    let (mut set, mut service) = (release.set(), release.service());
    set["spec"]["template"]["spec"]["containers"][0]["livenessProbe"] = json!({"tcpSocket": {"port": 6379}});
    service["spec"].as_object_mut().unwrap().remove("clusterIP");
    service["metadata"]["name"] = json!("redis-headless");
    set["spec"]["serviceName"] = json!("redis-headless");
    cluster.apply(&namespace, &list(&[service, set]));

    let stored = cluster.get("statefulset", &namespace, "redis");
    let container = &stored["spec"]["template"]["spec"]["containers"][0];
    assert_eq!(container["resources"]["requests"]["memory"], "1Gi");
    assert_eq!(container["livenessProbe"]["timeoutSeconds"], 5);
    assert_eq!(container["livenessProbe"]["initialDelaySeconds"], 5);
    assert_eq!(cluster.get("service", &namespace, "redis-headless")["spec"]["clusterIP"], "None");

    let args: Vec<&str> = container["args"].as_array().unwrap().iter().map(|word| word.as_str().unwrap()).collect();
    for family in ["redis-", "valkey-"] {
        let Some((_, Some(folder))) = pinned(&[family]).pop() else {
            return left_out(TEST, &format!("{family}server is absent; run `make newest-servers`"));
        };
        let server = Redis::start_as(&folder.join(format!("{family}server")), &args, "");
        assert_eq!(server.info("maxmemory"), (632 << 20).to_string(), "{family}server");
        server.cli(&["config", "set", "maxmemory", "0"]);
        let audit = plimsoll(&["audit", "--live-address", &server.address()]);
        assert!(audit.out.contains("runs without maxmemory"), "{}{}", audit.out, audit.err);
    }
}
