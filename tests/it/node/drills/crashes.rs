//! Drills on servers that can't start.

use serde_json::{Value, json};

use super::{Drill, PATIENCE, Site, cart};
use crate::drills::{Attempt, KEYS, Stage as _, expect, warns_of_loss};
use crate::support::control_plane::wait_until;

pub(super) const DRILLS: &[Drill] = &[
    ("aof", damaged_aof),
    ("snapshot", damaged_snapshot),
    ("nodes", damaged_nodes_file),
    ("directive", refused_directive),
    ("oom", oom_loop),
    ("lagging", lagging_pod),
];

fn damaged_aof(site: &Site) {
    site.start_with_keys(&site.with_claim(cart(&["--appendonly", "yes"])), "");
    site.on_node("echo hush >> $DATA/appendonlydir/appendonly.aof.1.incr.aof");
    site.kubectl("delete pod cart-0");
    let audit = site.drill("aof-damaged", "", || site.write("cart", ""));
    assert!(warns_of_loss(&audit));
    site.on_node("grep -rq hush $DATA/damaged.*");
    site.restart_and_count(&["cart-0"], "", KEYS);
}

fn damaged_snapshot(site: &Site) {
    site.start_with_keys(&site.with_claim(cart(&[]).container("securityContext", json!({"runAsUser": 999}))), "");
    site.ask("cart", "save").unwrap();
    site.ask("cart", "config set save ''").unwrap();
    site.on_node("chmod -t $DATA; truncate -s 50 $DATA/dump.rdb");
    site.kubectl("delete pod cart-0");
    assert!(warns_of_loss(&site.drill("snapshot-damaged", "", || site.write("cart", ""))));
    site.on_node("test -s $DATA/damaged.*/dump.rdb");
    site.restart_and_count(&["cart-0"], "", 0);
}

fn damaged_nodes_file(site: &Site) {
    const PODS: [&str; 3] = ["cart-0", "cart-1", "cart-2"];
    site.start(&site.with_claim(cart(&["--cluster-enabled", "yes", "--cluster-node-timeout", "5000"]).replicas(3)));
    let addresses = PODS.map(|pod| format!("{}:6379", site.find_ip(pod)));
    site.shell(&format!("redis-cli --cluster create {} --cluster-yes", addresses.join(" "))).done();
    site.seed("cart-0", "");
    site.on_node("echo hush > $DATA-1/new && mv $DATA-1/new $DATA-1/nodes.conf");
    site.kubectl("delete pod cart-1");
    wait_until("the failure to be noticed", PATIENCE, || {
        let table = site.pipe("cart-0", "", "cluster nodes\n");
        expect(table.contains("master,fail "), &table)
    });
    site.drill("nodes-file-damaged", "", || {
        let answers = site.pipe("cart-0", "", "set a 1\nset b 1\nset c 1\n");
        expect(answers.lines().filter(|line| *line == "OK").count() == 3, &answers)
    });
    site.on_node("grep -q hush $DATA-1/damaged.*/nodes.conf");
    site.restart_and_count(&PODS, "", KEYS);
}

fn refused_directive(site: &Site) {
    site.set_secret(&json!({"password": "hush"}));
    site.start_with_keys(&site.with_claim(cart(&[])), "");
    let env = json!([{"name": "PW", "valueFrom": {"secretKeyRef": {"name": "cart", "key": "password"}}}]);
    let broken = cart(&["--requirepas", "$(PW)"]).container("env", env).build();
    site.kubectl(&format!("patch sts cart -p '{}'", json!({"spec": {"template": broken["spec"]["template"]}})));
    site.await_reason("config-refused");
    assert!(site.kubectl("logs cart-0").contains("hush"));
    for format in ["text", "short", "sarif", "junit", "markdown", "html", "github", "gitlab", "csv"] {
        let out = site.shell(&format!("plimsoll audit -n directive --logs -o {format} 2>&1")).stdout;
        assert!(out.contains("cart") && !out.contains("hush"), "{out}");
    }
    site.shell("plimsoll generate rbac | kubectl apply -f -").done();
    site.kubectl("create clusterrolebinding auditor --clusterrole plimsoll-audit --user auditor");
    let refused = site.shell("plimsoll audit -n directive --logs --as auditor");
    assert!(
        refused.stderr.contains("generate rbac --logs") && refused.stdout.contains("its log: kubectl"),
        "{refused:?}"
    );
    site.shell("plimsoll generate rbac --logs | kubectl apply -f -").done();
    site.with_options("--logs --as auditor").await_reason("config-refused");
    site.drill("config-refused", "", || site.write("cart", ""));
    site.restart_and_count(&["cart-0"], "", KEYS);
}

/// Starts servers with 32Mi, and gives the first a file that needs 40 MB to load.
fn start_oom_loop(site: &Site, replicas: u64) {
    let probe = json!({"exec": {"command": ["sh", "-c", "redis-cli ping | grep PONG"]}, "periodSeconds": 2, "timeoutSeconds": 10});
    let set = cart(&["--appendonly", "yes"]).limit("32Mi").replicas(replicas).container("readinessProbe", probe);
    let mut set = site.with_claim(set);
    // As in Bitnami's chart, the strategy has no partition.
    set["spec"]["updateStrategy"] = json!({"type": "RollingUpdate"});
    site.start_with_keys(&set, "");
    let command = r"*4\r\n$8\r\nsetrange\r\n$3\r\nbig\r\n$8\r\n40000000\r\n$1\r\nx\r\n";
    let append = r#"printf "$0" >> /data/appendonlydir/appendonly.aof.1.incr.aof"#;
    site.shell(&format!("kubectl -n {} exec cart-0 -- sh -c '{append}' '{command}'", site.namespace)).done();
    site.kubectl("delete pod cart-0");
}

fn await_oom_step(site: &Site, words: &str) -> Value {
    wait_until(words, PATIENCE, || {
        let audit = site.report()["audit"].take();
        expect(audit["nextSteps"][0]["message"].to_string().contains(words), &audit).map(|()| audit)
    })
}

fn write_to_first(site: &Site) -> Attempt {
    let answer = site.pipe("cart-0", "", "set order 1\n");
    expect(answer.trim() == "OK", &answer)
}

fn oom_loop(site: &Site) {
    start_oom_loop(site, 2);
    site.drill_with("the loop", "", || write_to_first(site), || await_oom_step(site, "raise its memory limit of 32Mi"));
    site.kubectl("rollout status sts/cart");
    site.restart_and_count(&["cart-0"], "", KEYS);
}

/// Somebody has raised the limit, and the StatefulSet waits for the old Pod.
fn lagging_pod(site: &Site) {
    start_oom_loop(site, 1);
    await_oom_step(site, "raise its memory limit of 32Mi");
    site.kubectl("set resources sts/cart --limits=memory=64Mi");
    site.drill_with("the loop", "", || write_to_first(site), || await_oom_step(site, "its template has 64Mi already"));
    assert_eq!(site.kubectl("get pod cart-0 -o jsonpath={.spec.containers[0].resources.limits.memory}"), "64Mi");
    site.restart_and_count(&["cart-0"], "", KEYS);
}
