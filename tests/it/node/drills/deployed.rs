//! Drills whose step changes an object. Helm deploys it before the outage, and once more after the step.

use serde_json::json;

use super::{Drill, PATIENCE, Site, cart, service};
use crate::drills::{KEYS, Stage as _, expect, warns_of_loss};
use crate::support::control_plane::programs::pinned;
use crate::support::control_plane::wait_until;
use crate::support::statefulset::{config_map, statefulset};

pub(super) const DRILLS: &[Drill] = &[
    ("image", older_image),
    ("file", refused_file),
    ("probe", killed_while_loading),
    ("volume", full_volume),
    ("service", service_to_replica),
    ("proxy", crashed_proxy),
];

/// The node's image holds Redis 7.0 under every tag, so the first revision runs a real 7.4 from the machine.
fn older_image(site: &Site) {
    let folder = pinned(&["redis-7.4"]).remove(0).1.unwrap();
    let host = |path: &str| json!({"hostPath": {"path": path}});
    let newer = cart(&[]).volume("server", "/opt", host(folder.parent().unwrap().to_str().unwrap()));
    let newer = newer
        .volume("libraries", "/lib", host("/lib/"))
        .container("env", json!([{"name": "PATH", "value": "/opt/bin:/usr/local/bin:/bin"}]));
    let working = site.with_claim(newer);
    site.start_with_keys(&working, "");
    let mut set = working.clone();
    let container = &mut set["spec"]["template"]["spec"]["containers"][0];
    container["image"] = json!("redis:7.0");
    container["env"] = json!([]);
    site.deploy(&set);
    let audit = site.with_options("").drill("newer-format", "", || site.write("cart", ""));
    assert!(!warns_of_loss(&audit));
    site.deploy_after(&audit, &working);
    site.restart_and_count(&["cart-0"], "", KEYS);
}

/// A chart changes its ConfigMap together with a checksum.
fn refused_file(site: &Site) {
    let set = cart(&["/etc/redis/redis.conf"]).volume("conf", "/etc/redis", json!({"configMap": {"name": "cart"}}));
    let mut set = site.with_claim(set);
    site.deploy(&config_map("cart", "maxmemory 30mb"));
    site.start_with_keys(&set, "");
    site.deploy(&config_map("cart", "maxmemroy 31mb"));
    set["spec"]["template"]["metadata"]["annotations"] = json!({"checksum": "2"});
    site.deploy(&set);
    let audit = site.drill("config-refused", "", || site.write("cart", ""));
    site.deploy_after(&audit, &config_map("cart", "maxmemory 32mb"));
    site.restart_and_count(&["cart-0"], "", KEYS);
}

fn killed_while_loading(site: &Site) {
    let check = ["sh", "-c", "redis-cli ping | grep PONG"];
    let probe = json!({"exec": {"command": check}, "periodSeconds": 2, "failureThreshold": 3, "timeoutSeconds": 10});
    let slow = cart(&["--key-load-delay", "20000", "--loading-process-events-interval-bytes", "1024"]);
    let mut set = site.with_claim(slow.container("livenessProbe", probe));
    site.start_with_keys(&set, "");
    site.ask("cart", "eval \"for i=1,1000 do redis.call('set',i,i) end\" 0").unwrap();
    site.kubectl("delete pod cart-0");
    // While the Pod is ready and the server does not answer LOADING, the step only shows the log. A later audit may see that.
    let await_kill = || {
        wait_until("a kill", PATIENCE, || {
            let audit = site.await_reason("loading");
            let step = audit["nextSteps"][0].to_string();
            expect(step.contains("killed by a probe") && step.contains("kubectl patch"), &step).map(|()| audit)
        })
    };
    let audit = site.drill_with("loading", "", || site.write("cart", ""), await_kill);
    set["spec"]["template"]["spec"]["containers"][0]["livenessProbe"]["initialDelaySeconds"] = json!(600);
    site.deploy_after(&audit, &set);
    site.kubectl("rollout status sts/cart");
    site.restart_and_count(&["cart-0"], "", KEYS);
}

fn full_volume(site: &Site) {
    let set = site.with_claim(cart(&["--appendonly", "yes", "--maxmemory", "30mb"]));
    site.start_with_keys(&set, "");
    site.ask("cart", "eval \"redis.call('set','big',string.rep('x',5000000))\" 0").unwrap();
    let audit = site.drill("volume-full", "MISCONF", || {
        // The node has no storage driver, so the test gives the volume the size of its claim.
        let size = site.kubectl("get pvc data-cart-0 -o jsonpath={.spec.resources.requests.storage}");
        site.on_node(&format!("mount -n -t tmpfs -o remount,size={} tmpfs $DATA", size.replace("Mi", "m")));
        site.write("cart", "")
    });
    assert!(audit["incidents"][0]["likelyCause"]["rule"] == "volume-too-small" && !warns_of_loss(&audit), "{audit:#}");
    site.deploy(&set);
    site.restart_and_count(&["cart-0"], "", KEYS);

    // Without the log, the cause of the failure is not known.
    site.ask("cart", "eval \"redis.call('set','big',string.rep('y',5000000))\" 0").unwrap();
    assert!(warns_of_loss(&site.with_options("--live").drill("save-failing", "MISCONF", || site.write("cart", ""))));
    site.on_node("mount -n -t tmpfs -o remount,size=32m tmpfs $DATA");
    site.ask("cart", "config set appendonly yes").unwrap();
    wait_until("the rewrite", PATIENCE, || {
        let info = site.pipe("cart-0", "", "info\n");
        expect(info.contains("aof_rewrite_in_progress:0") && info.contains("aof_rewrite_scheduled:0"), &info)
    });
    site.restart_and_count(&["cart-0"], "", KEYS);
}

fn service_to_replica(site: &Site) {
    site.start(&site.with_claim(cart(&["--repl-diskless-sync-delay", "0"]).replicas(2)));
    let hand_over = |from: &str, to: &str| {
        let ip = site.kubectl(&format!("get pod {to} -o jsonpath={{.status.podIP}}"));
        site.kubectl(&format!("exec {to} -- redis-cli replicaof no one"));
        site.kubectl(&format!("exec {from} -- redis-cli replicaof {ip} 6379"));
    };
    hand_over("cart-1", "cart-0");
    site.kubectl("label pod cart-0 role=master");
    site.deploy(&service("cart-master", &json!({"app": "cart", "role": "master"})));
    site.add_service("cart-read", &json!({"app": "cart"}));
    site.is_healthy("cart-master", "");
    site.seed("cart-0", "");
    site.await_keys("cart-1", "", KEYS);
    hand_over("cart-0", "cart-1");
    site.drill("service-misses-master", "READONLY", || site.write("cart-master", ""));
    site.deploy(&service("cart-master", &json!({"app": "cart"})));
    let audit = site.drill("service-misses-master", "READONLY", || site.write("cart-master", ""));
    site.serves();

    let way_back = audit["nextSteps"][0]["message"].as_str().unwrap().split('`').nth(1).unwrap();
    site.shell(way_back).done();
    let by_role = json!({"app": "cart", "role": "master"});
    site.deploy_after(&audit, &service("cart-master", &by_role));
    assert_eq!(site.kubectl("get service cart-master -o jsonpath={.spec.selector}"), by_role.to_string());
    site.restart_and_count(&["cart-0", "cart-1"], "", KEYS);
}

fn crashed_proxy(site: &Site) {
    site.start_with_keys(&site.with_claim(cart(&[])), "");
    let ip = site.kubectl("get pod cart-0 -o jsonpath={.status.podIP}");
    let proxy = |limit: &str| {
        let script = "dd if=/dev/zero of=/dev/null bs=30M count=1 && exec nc -ll -p 6379 -e nc ${UPSTREAM%:*} 6379";
        let set = statefulset("proxy").image("pause:tests").limit(limit).command(&["sh", "-c", script]);
        let set =
            set.container("name", json!("proxy")).container("env", json!([{"name": "UPSTREAM", "value": "cart:6379"}]));
        let mut set = set.build();
        set["spec"]["template"]["spec"]["hostAliases"] = json!([{"ip": ip, "hostnames": ["cart"]}]);
        set["spec"]["template"]["spec"]["terminationGracePeriodSeconds"] = json!(1);
        set
    };
    site.start(&proxy("48Mi"));
    site.is_healthy("proxy", "");
    site.deploy(&proxy("24Mi"));
    // The runtime may miss an OOM kill.
    wait_until("an OOM kill", PATIENCE, || {
        let audit = site.await_reason("proxy-down");
        expect(audit["nextSteps"][0].to_string().contains("OOMKilled"), &audit)
    });
    let audit = site.drill("proxy-down", "", || site.write("proxy", ""));
    assert_eq!(audit["verdicts"][0]["reason"], "proxy-down");
    site.deploy_after(&audit, &proxy("64Mi"));
    site.restart_and_count(&["cart-0"], "", KEYS);
}
