//! One rehearsal for each step that advice may begin with. A test in src/rules/advice/precaution.rs looks for the words in `says`.

use serde_json::{Value, json};

use super::Rehearsal;
use super::files::Shape::{Cluster, Deployment, Pair, Pod, Replicas, Sentinel, Sidecars, Single};
use super::files::{Files, pod_of, push};
use super::reader::{follow, follow_suggestion};
use super::site::{PATIENCE, Site};
use crate::support::control_plane::wait_until;

pub(super) const REHEARSALS: &[Rehearsal] = &[
    Rehearsal {
        name: "first-claim-without-keys",
        rule: "storage-ephemeral",
        says: &["its keys may be lost", "create the Cluster again"],
        shapes: &[Cluster],
        spoil: remove_claim,
        follow: follow_suggestion,
    },
    Rehearsal {
        name: "first-claim-under-sentinel",
        rule: "storage-ephemeral",
        says: &["its keys may be lost"],
        shapes: &[Sidecars, Sentinel],
        spoil: remove_claim,
        follow: follow_suggestion,
    },
    Rehearsal {
        name: "first-claim-of-set",
        rule: "storage-ephemeral",
        says: &["kubectl", "spare server", "which stops its Pods"],
        shapes: &[Single, Replicas],
        spoil: remove_claim,
        follow: follow_suggestion,
    },
    Rehearsal {
        name: "first-claim-of-queue",
        rule: "queue-not-durable",
        says: &["drain the queue"],
        shapes: &[Single, Deployment, Replicas, Sentinel],
        spoil: |files| {
            remove_claim(files);
            files.store()["metadata"]["annotations"]["plimsoll.dev/purpose"] = "queue".into();
        },
        follow: follow_suggestion,
    },
    Rehearsal {
        name: "append-only",
        rule: "claim-not-written",
        says: &["CONFIG SET appendonly yes"],
        shapes: &[Single, Replicas, Deployment, Sentinel, Cluster],
        spoil: |files| files.replace_option(["--appendonly", "yes"], ["--save", ""]),
        follow: follow_suggestion,
    },
    Rehearsal {
        name: "replacement",
        rule: "cpu-limit-below-one-core",
        says: &["kubectl", "which stops the server"],
        shapes: &[Pod],
        spoil: |files| files.server()["resources"]["limits"]["cpu"] = "500m".into(),
        follow: follow_suggestion,
    },
    Rehearsal {
        name: "unread-file",
        rule: "config-file-not-read",
        says: &["CONFIG SET appendonly yes"],
        shapes: &[Deployment, Single],
        spoil: |files| mount_unread_file(files, "appendonly yes\n"),
        follow: read_file,
    },
    Rehearsal {
        name: "larger-template",
        rule: "volume-too-small",
        says: &["kubectl", "--cascade=orphan"],
        shapes: &[Single, Replicas, Sentinel, Cluster],
        spoil: |files| files.replace(r#""storage":"1Gi""#, r#""storage":"100Mi""#),
        follow: follow_suggestion,
    },
    Rehearsal {
        name: "larger-claim",
        rule: "volume-too-small",
        says: &["allowVolumeExpansion"],
        shapes: &[Deployment, Pod],
        spoil: |files| {
            let claim = files.object("PersistentVolumeClaim", "store");
            claim["spec"]["resources"]["requests"]["storage"] = "100Mi".into();
            claim["spec"]["storageClassName"] = claim["metadata"]["namespace"].clone();
        },
        follow: follow_suggestion,
    },
    Rehearsal {
        name: "recreate",
        rule: "deployment-shares-claim",
        says: &["kubectl", "patch deployment"],
        shapes: &[Deployment, Pair],
        spoil: |files| remove(&mut files.store()["spec"], "strategy"),
        follow: |site| {
            follow_suggestion(site);
            site.shell("kubectl rollout restart deployment/store").done();
            site.await_servers();
        },
    },
    Rehearsal {
        name: "headless",
        rule: "governing-service-not-headless",
        says: &["kubectl", "delete service"],
        shapes: &[Replicas, Sentinel, Cluster],
        spoil: |files| remove(&mut files.object("Service", "store")["spec"], "clusterIP"),
        follow: follow_suggestion,
    },
    Rehearsal {
        name: "service-name",
        rule: "governing-service-missing",
        says: &["kubectl", "trades its DNS name"],
        shapes: &[Single, Cluster],
        spoil: |files| remove(&mut files.store()["spec"], "serviceName"),
        follow: name_pods,
    },
    Rehearsal {
        name: "lower-maxmemory",
        rule: "maxmemory-above-ratio",
        says: &["used_memory"],
        shapes: &[Single, Deployment, Replicas, Sentinel, Cluster],
        spoil: |files| files.replace_option(["--maxmemory", "100mb"], ["--maxmemory", "250mb"]),
        follow: |site| {
            // Only `fix` has room for this step.
            let printed = site.ask_fix().split_whitespace().collect::<Vec<_>>().join(" ");
            follow(site, &printed, Site::write_edits);
        },
    },
    Rehearsal {
        name: "second-template",
        rule: "immutable-field-changed",
        says: &["kubectl", "--cascade=orphan", "delete each Pod"],
        shapes: &[Single, Replicas, Sentinel, Cluster],
        spoil: |_| {},
        follow: add_second_claim,
    },
];

/// The same steps after other rules, or in another order. Only the long form takes them.
pub(super) const VARIANTS: &[Rehearsal] = &[
    Rehearsal {
        name: "first-claim-of-deployment",
        rule: "storage-ephemeral",
        says: &["kubectl", "spare server", "patch deployment"],
        shapes: &[Deployment, Pair],
        spoil: |files| {
            remove_claim(files);
            remove(&mut files.store()["spec"], "strategy");
        },
        follow: follow_suggestion,
    },
    Rehearsal {
        name: "data-directory",
        rule: "dir-off-volume",
        says: &["spare server"],
        shapes: &[Deployment, Single, Replicas],
        spoil: |files| files.server()["volumeMounts"][0]["mountPath"] = "/var/lib/redis".into(),
        follow: move_directory,
    },
    Rehearsal {
        name: "unread-file-name",
        rule: "config-file-not-read",
        says: &["spare server"],
        shapes: &[Single, Deployment],
        spoil: |files| mount_unread_file(files, "dbfilename store.rdb\n"),
        follow: read_file,
    },
    Rehearsal {
        name: "selector",
        rule: "immutable-field-changed",
        says: &["kubectl", "--cascade=orphan", "give those Pods the new labels"],
        shapes: &[Single, Replicas],
        spoil: |_| {},
        follow: |site| {
            site.files.write(&site.folder.join("before"));
            site.files.store()["spec"]["selector"]["matchLabels"]["tier"] = "data".into();
            site.files.store()["spec"]["template"]["metadata"]["labels"]["tier"] = "data".into();
            let advice = site.find_advice(&["--before", "before"]).unwrap();
            follow(site, &advice, |_| {});
        },
    },
    Rehearsal {
        name: "pod-management",
        rule: "ordered-start-deadlocks",
        says: &["kubectl", "--cascade=orphan"],
        shapes: &[Cluster],
        spoil: |files| remove(&mut files.store()["spec"], "podManagementPolicy"),
        follow: |site| {
            // A Cluster with this probe could not have been created.
            let command = json!(["sh", "-c", "redis-cli cluster info | grep -q cluster_state:ok"]);
            site.files.server()["readinessProbe"] =
                json!({"exec": {"command": command}, "periodSeconds": 2, "timeoutSeconds": 30});
            follow_suggestion(site);
        },
    },
];

fn remove(object: &mut Value, field: &str) {
    object.as_object_mut().unwrap().remove(field);
}

/// `fix` edits no script, so the directive goes into that of the replicas by hand.
fn move_directory(site: &mut Site) {
    if site.shape != Replicas {
        return follow_suggestion(site);
    }
    let advice = site.find_advice(&[]).unwrap();
    let directive = advice.split('`').nth(1).unwrap();
    follow(site, &advice, |site| site.files.replace("--appendonly yes", &format!("--appendonly yes --{directive}")));
}

/// Puts the master's data on an emptyDir.
fn remove_claim(files: &mut Files) {
    files.objects.retain(|object| object["kind"] != "PersistentVolumeClaim" || object["metadata"]["name"] != "store");
    remove(&mut files.store()["spec"], "volumeClaimTemplates");
    let volumes = &mut pod_of(files.store())["volumes"];
    if let Some(volumes) = volumes.as_array_mut() {
        volumes.retain(|volume| volume["name"] != "data");
    }
    push(volumes, json!({"name": "data", "emptyDir": {}}));
}

/// Leaves the server its snapshots, and mounts a file that it does not read.
fn mount_unread_file(files: &mut Files, lines: &str) {
    files.replace_option(["--appendonly", "yes"], ["--hz", "10"]);
    files.add(
        json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "store"}, "data": {"redis.conf": lines}}),
    );
    push(&mut files.server()["volumeMounts"], json!({"name": "conf", "mountPath": "/usr/local/etc/redis"}));
    push(&mut pod_of(files.store())["volumes"], json!({"name": "conf", "configMap": {"name": "store"}}));
}

fn read_file(site: &mut Site) {
    let advice = site.find_advice(&[]).unwrap();
    let file = advice.split_once("give the server ").unwrap().1.strip_suffix(" as its first argument").unwrap();
    follow(site, &advice, |site| site.files.server()["args"].as_array_mut().unwrap().insert(0, file.into()));
}

fn name_pods(site: &mut Site) {
    follow_suggestion(site);
    site.delete_each_pod();
    let name = format!("store-0.{}", site.files.store()["spec"]["serviceName"].as_str().unwrap());
    wait_until(&name, PATIENCE, || {
        let ran = site.shell(&format!("kubectl exec store-0 -- redis-cli -h {name} ping"));
        if ran.ok { Ok(()) } else { Err(ran.stderr) }
    });
}

fn add_second_claim(site: &mut Site) {
    site.files.write(&site.folder.join("before"));
    let templates = &mut site.files.store()["spec"]["volumeClaimTemplates"];
    let logs = json!({"metadata": {"name": "logs"}, "spec": templates[0]["spec"]});
    push(templates, logs);
    push(&mut site.files.server()["volumeMounts"], json!({"name": "logs", "mountPath": "/logs"}));
    let advice = site.find_advice(&["--before", "before"]).unwrap();
    follow(site, &advice, |_| {});
    for pod in site.await_pods().iter().filter(|pod| pod.has_server) {
        site.shell(&format!("kubectl exec {} -c redis -- test -d /logs", pod.name)).done();
    }
}
