//! A server from `size -o deploy` on a real node: filled by a client, it does what its purpose promises.

use serde_json::{Value, json};

use super::{Node, shared};
use crate::support::command::plimsoll;
use crate::support::control_plane::{PATIENCE, run, wait_until};

/// Creates the Secret by the printed command, and applies the manifest. The node has one image, and no provisioner.
fn deploy(node: &Node, purpose: &str) -> String {
    let namespace = node.cluster.namespace(&format!("sized-{purpose}"));
    let printed =
        plimsoll(&["size", "--data", "40mb", "--purpose", purpose, "--profile", "resilient", "-o", "deploy"]).out;
    let command = printed.lines().find_map(|line| line.strip_prefix("#   kubectl ")).unwrap();
    let words =
        run(std::process::Command::new("sh").args(["-c", &format!("echo {command} -n {namespace}")]), "").done();
    node.cluster.kubectl(&words.split_whitespace().collect::<Vec<_>>(), "").done();
    let mut objects: Vec<Value> = serde_saphyr::from_multiple(&printed).unwrap();
    objects[0]["spec"]["volumeClaimTemplates"] = json!([]);
    let pod = &mut objects[0]["spec"]["template"]["spec"];
    pod["volumes"] = json!([{"name": "data", "emptyDir": {}}]);
    pod["containers"].as_array_mut().unwrap().truncate(1);
    pod["containers"][0]["image"] = "redis:7.4".into();
    node.cluster.apply(&namespace, &json!({"apiVersion": "v1", "kind": "List", "items": objects}).to_string()).done();
    node.await_pod_ready(&namespace, "redis-0");
    namespace
}

#[test]
#[ignore = "long: `make test-all` runs it"]
fn a_full_cache_evicts_and_a_full_queue_keeps_its_jobs() {
    let Some(node) = shared("a_full_cache_evicts_and_a_full_queue_keeps_its_jobs") else { return };
    for purpose in ["cache", "queue"] {
        let namespace = deploy(node, purpose);
        let ask = |words: &[&str], stdin: &str| node.redis_cli(&namespace, "redis-0", words, stdin).stdout;
        // Each value takes over 100 kB, so they can't all fit.
        let count = node.config_get(&namespace, "redis-0", "maxmemory").parse::<usize>().unwrap() / 80_000;
        let writes: String = (0..count).map(|key| format!("SETRANGE key{key} 100000 x\n")).collect();
        let taken = ask(&[], &writes).lines().filter(|reply| *reply == "100001").count();
        let kept: usize = ask(&["dbsize"], "").trim().parse().unwrap();
        let pod = node.cluster.get("pod", &namespace, "redis-0");
        assert_eq!(pod["status"]["containerStatuses"][0]["restartCount"], 0);
        assert!((400..count).contains(&kept), "{purpose} holds {kept} keys");
        assert_eq!(taken, if purpose == "cache" { count } else { kept });
        if purpose == "queue" {
            ask(&["shutdown", "nosave"], "");
            wait_until("the jobs after a restart", PATIENCE, || {
                let size = ask(&["dbsize"], "");
                if size.trim() == kept.to_string() { Ok(()) } else { Err(size) }
            });
        }
    }
}
