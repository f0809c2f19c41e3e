//! One rehearsal for each decision that comes with its lines.

use serde_json::json;

use super::files::Shape::{Cluster, Deployment, Pair, Replicas, Sentinel, Sidecars, Single};
use super::files::{Files, pod_of, push};
use super::lines::follow_lines;
use super::site::{PATIENCE, Pod, Site};
use super::{Rehearsal, network_policy};
use crate::support::control_plane::wait_until;

pub(super) const REHEARSALS: &[Rehearsal] = &[
    Rehearsal {
        name: "handover",
        rule: "no-handover-on-stop",
        says: &["CLIENT PAUSE"],
        shapes: &[Sentinel, Sidecars],
        spoil: |_| {},
        follow: hand_over,
    },
    Rehearsal {
        name: "password-in-script",
        rule: "auth-missing",
        says: &["Deployment web", "masterauth"],
        shapes: &[Replicas],
        spoil: |files| {
            move_script_to_config_map(files);
            // With this probe, the rollout goes on only if a new replica can log in to the old master.
            let linked = "redis-cli info replication | grep -Eq 'role:master|master_link_status:up'";
            files.server()["readinessProbe"] =
                json!({"exec": {"command": ["sh", "-c", linked]}, "periodSeconds": 2, "timeoutSeconds": 30});
        },
        follow: require_password,
    },
    Rehearsal {
        name: "identity",
        rule: "sentinel-identity-lost",
        says: &["SENTINEL RESET"],
        shapes: &[Sidecars, Sentinel],
        spoil: |_| {},
        follow: keep_identity,
    },
    Rehearsal {
        name: "readiness",
        rule: "readiness-ignores-sync",
        says: &["master_link_status:up"],
        shapes: &[Replicas, Pair, Sentinel, Sidecars],
        spoil: |_| {},
        follow: wait_for_sync,
    },
    Rehearsal {
        name: "exporter",
        rule: "exporter-missing",
        says: &[],
        shapes: &[Deployment, Single, Replicas, Sentinel, Cluster],
        spoil: |_| {},
        follow: |site| {
            // A password under Sentinels has no lines.
            if site.shape != Sentinel {
                site.with_rule("auth-missing", follow_lines);
            }
            follow_lines(site);
            expect_metrics(site);
        },
    },
    Rehearsal {
        name: "network-policy",
        rule: "network-policy-missing",
        says: &["is cut off"],
        shapes: &[Single, Replicas, Deployment, Sentinel, Cluster],
        spoil: |_| {},
        follow: restrict_clients,
    },
];

/// The same steps after other rules, or in another order. Only the long form takes them.
pub(super) const VARIANTS: &[Rehearsal] = &[
    Rehearsal {
        name: "password",
        rule: "auth-missing",
        says: &["Deployment web"],
        shapes: &[Single, Deployment, Pair, Cluster],
        spoil: |_| {},
        follow: require_password,
    },
    Rehearsal {
        name: "exporter-first",
        rule: "exporter-missing",
        says: &[],
        shapes: &[Single],
        spoil: |_| {},
        follow: |site| {
            follow_lines(site);
            expect_metrics(site);
            site.with_rule("auth-missing", follow_lines);
            expect_metrics(site);
        },
    },
];

fn list_servers(site: &Site) -> Vec<Pod> {
    site.await_servers().into_iter().filter(|pod| pod.has_server).collect()
}

fn move_script_to_config_map(files: &mut Files) {
    let script = files.server().as_object_mut().unwrap().remove("args").unwrap();
    files.server()["command"] = json!(["sh", "/scripts/start.sh"]);
    push(&mut files.server()["volumeMounts"], json!({"name": "scripts", "mountPath": "/scripts"}));
    push(&mut pod_of(files.store())["volumes"], json!({"name": "scripts", "configMap": {"name": "scripts"}}));
    files.add(json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "scripts"}, "data": {"start.sh": script[0]}}));
}

fn require_password(site: &mut Site) {
    follow_lines(site);
    for server in list_servers(site) {
        assert!(
            site.shell(&format!("redis-cli -h {} ping", server.ip)).stdout.starts_with("NOAUTH"),
            "{}",
            server.name
        );
    }
}

/// Stops the master while the application writes. These Sentinels fail over only when they are asked to.
fn hand_over(site: &mut Site) {
    follow_lines(site);
    let read_logs = |site: &Site| {
        site.shell("kubectl get pods -o name | xargs -n 1 kubectl logs --all-containers --ignore-errors").stdout
    };
    for _ in 0..3 {
        let old = site.await_sentinels();
        site.await_writes(5);
        let tilts = read_logs(site).matches("+tilt").count();
        site.shell(&format!("kubectl delete pod {old}")).done();
        if site.await_sentinels() != old {
            return;
        }
        // On a busy machine a Sentinel may enter TILT mode meanwhile, and then no hook can get a failover from it.
        let logs = read_logs(site);
        assert!(logs.matches("+tilt").count() > tilts, "{old} is still the master:\n{logs}");
    }
    panic!("a Sentinel entered TILT mode during each handover");
}

fn keep_identity(site: &mut Site) {
    follow_lines(site);
    let list_sentinels = |site: &Site| site.await_pods().into_iter().filter(|pod| pod.has_sentinel).collect::<Vec<_>>();
    let knows_two = |site: &Site, pod: &Pod| site.await_reply(pod, "-p 26379 INFO sentinel", &[",sentinels=3\r"]);
    let (_, command) = site.followed.split_once("after the rollout, run `").unwrap();
    for sentinel in list_sentinels(site) {
        site.ask(&sentinel, &format!("-p 26379 {}", command.split('`').next().unwrap().replace('*', "'*'")));
        knows_two(site, &sentinel);
    }
    site.delete_each_pod();
    for sentinel in list_sentinels(site) {
        knows_two(site, &sentinel);
    }
}

/// Runs the printed probe on a replica, with its master and without.
fn wait_for_sync(site: &mut Site) {
    follow_lines(site);
    let replica = list_servers(site).into_iter().find(|pod| site.ask(pod, "ROLE").starts_with("slave")).unwrap();
    let script = site
        .shell(&format!("kubectl get pod {} -o jsonpath='{{..readinessProbe.exec.command[2]}}'", replica.name))
        .done();
    let passes = |site: &Site| site.shell(&format!("kubectl exec {} -c redis -- sh -c \"{script}\"", replica.name)).ok;
    assert!(passes(site), "{script}");
    site.ask(&replica, "CONFIG SET masterauth wrong");
    site.ask(&replica, "CLIENT KILL TYPE master");
    assert!(!passes(site), "{script}");
    site.ask(&replica, "CONFIG SET masterauth ''");
}

fn expect_metrics(site: &Site) {
    for server in list_servers(site) {
        let metrics = wait_until("the exporter", PATIENCE, || {
            let ran = site.shell(&format!("busybox wget -q -O - http://{}:9121/metrics", server.ip));
            if ran.ok { Ok(ran.stdout) } else { Err(ran.stderr) }
        });
        assert_eq!(metrics.lines().find(|line| line.starts_with("redis_up ")), Some("redis_up 1"), "{}", server.name);
    }
}

/// Puts a client that the files show, and a stranger, into two other namespaces.
fn restrict_clients(site: &mut Site) {
    let [known, stranger] = ["known", "stranger"].map(|role| format!("{}-{role}", site.namespace));
    let address = json!([{"name": "REDIS_URL", "value": format!("redis://store.{}.svc:6379", site.namespace)}]);
    let mut client = site.files.web.clone();
    client["metadata"] = json!({"name": "reports", "namespace": known});
    pod_of(&mut client)["containers"][0]["env"] = address;
    std::fs::write(site.folder.join("repository/reports.yaml"), client.to_string()).unwrap();
    for namespace in [&known, &stranger] {
        site.shell(&format!("kubectl create namespace {namespace}")).done();
        wait_until("a Pod", PATIENCE, || {
            let ran = site.shell(&format!("kubectl run client -n {namespace} --image redis:7.4"));
            if ran.ok { Ok(()) } else { Err(ran.stderr) }
        });
        site.shell(&format!("kubectl wait -n {namespace} --for=condition=Ready --timeout=5m pod/client")).done();
    }
    follow_lines(site);
    let policy = site.files.object("NetworkPolicy", "store").clone();
    let servers = list_servers(site);
    network_policy::enforce(site, &policy);
    for (namespace, is_admitted) in [(&known, true), (&stranger, false)] {
        let ran = site.shell(&format!("kubectl exec -n {namespace} client -- redis-cli -h {} ping", servers[0].ip));
        assert_eq!(ran.stdout.trim() == "PONG", is_admitted, "{namespace}: {ran:?}");
        site.shell(&format!("kubectl delete pod client -n {namespace} --wait=false")).done();
    }
    for server in &servers {
        site.ask(server, "CLIENT KILL TYPE normal");
        site.ask(server, "CLIENT KILL TYPE replica");
    }
    site.await_servers();
    site.count_keys();
    network_policy::lift(site);
}
