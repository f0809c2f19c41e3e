//! A drill under the scripts of the chart redis-ha, which restart a server whose role differs from what the Sentinels say.

use std::sync::PoisonError;

use serde_json::{Value, json};

use super::{BUSY, Node, PATIENCE, Site};
use crate::drills::{Attempt, KEYS, Stage as _, expect};
use crate::node::rehearsals::find_programs;
use crate::support::control_plane::wait_until;
use crate::support::left_out::left_out;
use crate::support::releases::rendered_charts;

const PODS: [&str; 3] = ["rel-redis-ha-server-0", "rel-redis-ha-server-1", "rel-redis-ha-server-2"];

/// Runs the chart with the node's image, and with a script that checks the roles more often.
fn install(site: &Site, mut objects: Vec<Value>) {
    objects.retain(|object| object["kind"] != "Pod");
    objects.sort_by_key(|object| object["kind"] == "StatefulSet");
    for object in &mut objects {
        object["metadata"].as_object_mut().unwrap().remove("namespace");
        if let Some(script) = object.pointer_mut("/data/fix-split-brain.sh") {
            *script = json!(script.as_str().unwrap().replace("sleep 60", "sleep 10"));
        }
        // The official image turns protected mode off, and the node's does not.
        if let Some(conf) = object.pointer_mut("/data/redis.conf") {
            *conf = json!(format!("{}\nprotected-mode no\n", conf.as_str().unwrap()));
        }
        if object["kind"] == "StatefulSet" {
            site.add_volumes(object);
            let pod = &mut object["spec"]["template"]["spec"];
            pod["affinity"] = json!({});
            pod["automountServiceAccountToken"] = json!(false);
            for field in ["initContainers", "containers"] {
                for container in pod[field].as_array_mut().unwrap() {
                    container["image"] = json!("redis:7.4");
                }
            }
        }
        site.apply(object);
    }
    for pod in PODS {
        site.node.await_pod_ready(&site.namespace, pod);
    }
}

fn write(site: &Site) -> Attempt {
    let master = site.pipe(PODS[0], "-p 26379", "sentinel get-master-addr-by-name mymaster\n");
    let [host, port] = master.lines().collect::<Vec<_>>()[..] else { return Err(master.clone()) };
    let answer = site.shell(&format!("timeout 5 redis-cli -h {host} -p {port} set order 1")).stdout;
    expect(answer.trim() == "OK", &answer)
}

#[test]
#[ignore = "long: `make test-all` runs it"]
fn redis_ha_scripts_accept_the_new_master_after_dead_master_recovery() {
    const TEST: &str = "redis_ha_scripts_accept_the_new_master_after_dead_master_recovery";
    let Some(release) = rendered_charts(TEST).into_iter().find(|it| it.name == "redis-ha") else { return };
    let programs = match find_programs() {
        Ok(programs) => programs,
        Err(why) => return left_out(TEST, &format!("no node ({why})")),
    };
    let _alone = BUSY.write().unwrap_or_else(PoisonError::into_inner);
    let node = Node::start_with("redis-ha", &programs);
    let site = &Site::new(&node, "redis-ha", None);
    install(site, release.objects());
    site.seed(PODS[0], "");
    for pod in PODS {
        site.await_keys(pod, "", KEYS);
    }
    wait_until("a healthy set", PATIENCE, || {
        let verdict = site.report()["audit"]["verdicts"][0].take();
        expect(verdict["state"] == "serving", &verdict)
    });

    // All follow an address at which nothing listens. The script sees nothing wrong with that.
    for (port, input) in [
        ("-p 26379", "sentinel remove mymaster\n"),
        ("", "replicaof 127.0.0.1 1\n"),
        ("-p 26379", "sentinel monitor mymaster 127.0.0.1 1 2\nsentinel set mymaster down-after-milliseconds 10000\n"),
    ] {
        for pod in PODS {
            site.pipe(pod, port, input);
        }
    }
    let list_restarts = || site.kubectl("get pods -o jsonpath={..restartCount}");
    let restarts = list_restarts();
    site.drill("dead-master", "", || write(site));
    let count_checks = || site.kubectl(&format!("logs {} -c split-brain-fix", PODS[0])).matches("Identifying").count();
    let wanted = count_checks() + 4;
    wait_until("further checks of the script", PATIENCE, || expect(count_checks() >= wanted, &wanted));
    assert_eq!((write(site), list_restarts()), (Ok(()), restarts));
    site.restart_and_count(&PODS, "", KEYS);
}
