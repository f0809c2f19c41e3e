//! Runs the next steps that end no outage by themselves, as the audit prints them.

use serde_json::json;

use super::{Drill, PATIENCE, Site, cart};
use crate::drills::{KEYS, Stage as _};
use crate::support::control_plane::{Server, wait_until};
use crate::support::statefulset::statefulset;

pub(super) const DRILLS: &[Drill] = &[
    ("shutdown", shutdown),
    ("risks", risks),
    ("pull", missing_image),
    ("replica", cut_off_replica),
    ("bare", bare_pods),
];

impl Site<'_> {
    /// Waits for a step whose command holds `words`, runs it, and expects `shown` in its output.
    #[track_caller]
    fn follow(&self, words: &str, shown: &str) {
        let command = wait_until(words, PATIENCE, || {
            let steps = self.report()["audit"]["nextSteps"].take();
            let mut commands =
                steps.as_array().unwrap().iter().map(|step| format!("{}\n", step["command"].as_str().unwrap()));
            commands.find(|command| command.contains(words)).ok_or(steps.to_string())
        });
        let ran = self.shell(&command);
        assert!((ran.ok || (11..=14).contains(&ran.code)) && ran.stdout.contains(shown), "{command}: {ran:?}");
    }
}

fn shutdown(site: &Site) {
    let probe = json!({"tcpSocket": {"port": 6379}, "initialDelaySeconds": 3, "periodSeconds": 1, "failureThreshold": 1, "timeoutSeconds": 5});
    site.start_with_keys(&site.with_claim(cart(&[]).container("livenessProbe", probe)), "");
    site.ask("cart", "blpop nothing 3").unwrap();
    site.ask("cart", "shutdown").unwrap();
    site.await_reason("shutdown");
    site.follow("-c redis --previous", "User requested shutdown");
    wait_until("the restart", PATIENCE, || site.write("cart", ""));

    site.ask("cart", "config set port 6380").unwrap();
    site.await_reason("probe-failed");
    site.restart_and_count(&["cart-0"], "", KEYS);
}

fn risks(site: &Site) {
    let mut set = site.with_claim(cart(&[]));
    set["spec"]["updateStrategy"] = json!({"type": "OnDelete"});
    site.start_with_keys(&set, "");
    site.add_service("public", &json!({"app": "cart"}));
    site.kubectl(r#"patch service public -p '{"spec":{"type":"LoadBalancer"}}'"#);
    let site = site.with_options("--profile production");
    site.follow("kubectl edit service/public", "type: LoadBalancer");
    site.follow(" --rule ", "Only the findings of");
    for (maxmemory, words, shown) in [
        ("30mb", " --live", "takes writes"),
        ("1gb", "audit sts/cart -n risks --profile production\n", "maxmemory-above-ratio"),
    ] {
        set["spec"]["template"]["spec"]["containers"][0]["args"] =
            json!(["--maxmemory", maxmemory, "--protected-mode", "no"]);
        site.apply(&set);
        if maxmemory == "1gb" {
            site.kubectl("delete pod cart-0");
        }
        site.follow(words, shown);
    }
    site.restart_and_count(&["cart-0"], "", KEYS);
}

fn missing_image(site: &Site) {
    let set = site.with_claim(cart(&[]));
    site.start_with_keys(&set, "");
    let mut broken = set.clone();
    broken["spec"]["template"]["spec"]["containers"][0]["image"] = json!("redis:Not A Tag");
    site.apply(&broken);
    site.follow("kubectl describe pod/cart-0", "InvalidImageName");
    site.apply(&set);
    // A StatefulSet does not replace a Pod that never became ready.
    site.kubectl("delete pod cart-0");
    site.node.await_pod_ready(&site.namespace, "cart-0");
    site.restart_and_count(&["cart-0"], "", KEYS);
}

fn cut_off_replica(site: &Site) {
    site.start(&site.with_claim(cart(&["--masterauth", "wrong"]).replicas(2)));
    site.seed("cart-0", "");
    let ip = site.kubectl("get pod cart-0 -o jsonpath={.status.podIP}");
    site.kubectl(&format!("exec cart-1 -- redis-cli replicaof {ip} 6379"));
    let verdict = site.await_reason("master-refuses-login")["verdicts"][0].take();
    assert_eq!(verdict["reason"], "replica-cut-off");
    site.follow("--tail 50", "Unable to AUTH");
    site.restart_and_count(&["cart-0"], "", KEYS);
}

fn bare_pods(site: &Site) {
    site.apply(&statefulset("web").args(&["--port", "0", "--unixsocket", "/tmp/s", "--maxmemory", "30mb"]).build_pod());
    site.apply(&cart(&[]).build_pod());
    let pods = site.kubectl("get pods -o jsonpath={.items[*].metadata.name}");
    for pod in pods.split(' ') {
        site.node.await_pod_ready(&site.namespace, pod);
    }
    let audit = site.is_silent().to_string();
    assert!(audit.contains("`port 0`") && !audit.contains("may be down"), "{audit}");

    let pod = pods.split(' ').next().unwrap();
    site.seed(pod, "");
    let line = format!("exec redis-cli -h {} -r -1 -i 1 config set maxclients 1", site.find_ip(pod));
    let mut command = site.node.cluster.place.command("busybox");
    let leak = Server::start("bare-leak", command.args(["sh", "-c", &line]), site.node.cluster.folder()).unwrap();
    assert!(site.await_advice("no-free-connection").contains("nothing creates this Pod again"));
    drop(leak);
    site.await_keys(pod, "", KEYS);
}
