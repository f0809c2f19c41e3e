//! The order of `plimsoll audit`: incidents with their causes, one line a workload, and the next steps.

use serde_json::{Value, json};

use crate::support::command::{Answer, conforms, piped};
use crate::support::policy::file_with_only;
use crate::support::statefulset::{StatefulSet, statefulset};

const NOON: &str = "2026-03-10T12:00:00Z";

fn audit(objects: &[Value], more: &[&str]) -> Answer {
    piped(&[&["audit"], more, &["--from-dump", "-"]].concat(), json!(objects).to_string())
}

/// Returns the part of the JSON that only an audit has.
#[track_caller]
fn triage(objects: &[Value]) -> Value {
    let mut report = audit(objects, &["-o", "json"]).json();
    conforms(&report, "check.schema.json");
    report["audit"].take()
}

fn set(name: &str) -> StatefulSet {
    statefulset(name).namespace("shop")
}

fn bounded(name: &str) -> StatefulSet {
    set(name).args(&["--maxmemory", "512mb", "--save", ""])
}

/// Returns a Pod of a set, whose container `redis` has this status.
fn pod_of(set: &StatefulSet, ordinal: u32, mut status: Value) -> Value {
    let mut pod = set.clone().build_pod();
    let name = pod["metadata"]["name"].take();
    pod["metadata"]["name"] = json!(format!("{}-{ordinal}", name.as_str().unwrap()));
    pod["metadata"]["ownerReferences"] =
        json!([{"apiVersion": "apps/v1", "kind": "StatefulSet", "name": name, "controller": true}]);
    status["name"] = json!("redis");
    pod["spec"]["nodeName"] = json!("a");
    pod["status"] = json!({"phase": "Running", "containerStatuses": [status]});
    pod
}

fn running() -> Value {
    json!({"restartCount": 0, "state": {"running": {"startedAt": NOON}}})
}

/// Returns the status of a container that runs again after a run from `start` to `end`.
fn restarted(reason: &str, code: u8, [start, end]: [&str; 2]) -> Value {
    let exit = json!({"reason": reason, "exitCode": code, "startedAt": start, "finishedAt": end});
    json!({"restartCount": 1, "state": {"running": {"startedAt": end}}, "lastState": {"terminated": exit}})
}

fn looping(reason: &str, code: u8) -> Value {
    let exit = json!({"reason": reason, "exitCode": code, "startedAt": "2026-03-10T11:59:59Z", "finishedAt": NOON});
    json!({"restartCount": 214, "state": {"waiting": {"reason": "CrashLoopBackOff"}}, "lastState": {"terminated": exit}})
}

fn with_pod(set: &StatefulSet, status: Value) -> Vec<Value> {
    vec![set.clone().build(), pod_of(set, 0, status)]
}

fn open(name: &str) -> Vec<Value> {
    let spec = json!({"type": "LoadBalancer", "selector": {"app": name}, "ports": [{"port": 6379}]});
    let metadata = json!({"name": name, "namespace": "shop"});
    vec![bounded(name).build(), json!({"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": spec})]
}

fn commands(triage: &Value) -> Vec<&str> {
    triage["nextSteps"].as_array().unwrap().iter().map(|step| step["command"].as_str().unwrap()).collect()
}

#[test]
fn each_incident_kind_has_its_likely_cause_and_next_command() {
    let probe = json!({"tcpSocket": {"port": 6380}, "initialDelaySeconds": 30, "timeoutSeconds": 5});
    let probed = bounded("a").container("livenessProbe", probe);
    let hour = ["2026-03-10T11:00:00Z", NOON];
    let mut killed_often = restarted("Completed", 0, hour);
    killed_often["restartCount"] = json!(3);
    let no_image = json!({"restartCount": 0, "state": {"waiting": {"reason": "ImagePullBackOff"}}});
    for (set, status, kind, cause, command) in [
        (
            set("a"),
            restarted("OOMKilled", 137, hour),
            "oom-killed",
            "maxmemory-missing",
            "plimsoll adopt sts/a -n shop",
        ),
        (
            set("a").args(&["--maxmemory", "2gb"]),
            looping("OOMKilled", 137),
            "oom-killed",
            "maxmemory-above-ratio",
            "kubectl set resources sts/a -n shop -c redis --limits=memory=2048Mi --requests=memory=2048Mi \
             && kubectl delete pod/a-0 -n shop --ignore-not-found",
        ),
        (
            probed.clone(),
            killed_often,
            "probe-killed",
            "probe-cannot-pass",
            "plimsoll audit sts/a -n shop --rule probe-cannot-pass --from-dump -",
        ),
        (
            set("a").args(&["--maxmemory", "1Gi"]),
            looping("Error", 1),
            "crashed",
            "config-not-accepted",
            "plimsoll audit sts/a -n shop --rule config-not-accepted --from-dump -",
        ),
        // It ended before the probe could have failed.
        (probed, looping("Completed", 0), "crashed", "", "kubectl logs pod/a-0 -n shop -c redis --previous"),
        (bounded("a"), no_image, "cannot-start", "", "kubectl describe pod/a-0 -n shop"),
    ] {
        let triage = triage(&with_pod(&set, status));
        let incident = &triage["incidents"][0];
        assert_eq!(incident["kind"], kind, "{triage:#}");
        assert_eq!(incident["likelyCause"]["rule"].as_str().unwrap_or_default(), cause, "{triage:#}");
        assert_eq!((&triage["risks"][0]["risk"], commands(&triage)[0]), (&json!("dying"), command));
    }
}

#[test]
fn old_oom_kill_is_reported_but_node_reboot_and_eviction_are_not() {
    let long_ago = ["2026-01-01T00:00:00Z", "2026-01-02T00:00:00Z"];
    let old = [with_pod(&bounded("a"), restarted("OOMKilled", 137, long_ago)), with_pod(&bounded("b"), running())];
    let old = triage(&old.concat());
    assert_eq!((&old["incidents"][0]["current"], &old["risks"][0]["risk"]), (&json!(false), &json!("at-risk")));
    let rebooted = triage(&with_pod(&bounded("a"), restarted("Unknown", 255, ["2026-03-10T11:00:00Z", NOON])));
    assert_eq!(rebooted["incidents"], json!([]));
    let mut evicted = with_pod(&bounded("a"), looping("Error", 137));
    evicted[1]["status"]["phase"] = json!("Failed");
    evicted[1]["status"]["reason"] = json!("Evicted");
    assert_eq!(triage(&evicted)["incidents"], json!([]));
}

#[test]
fn an_incident_changes_no_exit_code() {
    let policy = file_with_only("baseline", &["maxmemory-missing"]);
    let answer = audit(&with_pod(&bounded("a"), looping("OOMKilled", 137)), &["--policy", &policy]);
    assert!(
        answer.code == 0 && answer.out.contains("214 restarts") && !answer.out.contains("nothing wrong"),
        "{}",
        answer.out
    );
}

#[test]
fn sentinels_on_one_node_are_named() {
    let start = "echo 'sentinel monitor m db 6379 2' > /tmp/s.conf; exec redis-sentinel /tmp/s.conf";
    let sentinels = set("watch").replicas(3).command(&["sh", "-c", start]);
    let mut objects = vec![sentinels.clone().build()];
    objects.extend((0..3).map(|ordinal| pod_of(&sentinels, ordinal, running())));
    let incident = &triage(&objects)["incidents"][0];
    assert_eq!(incident["kind"], "sentinels-on-one-node");
    assert_eq!(incident["likelyCause"]["rule"], "spread-missing");
    objects[3]["spec"]["nodeName"] = json!("b");
    assert_eq!(triage(&objects)["incidents"], json!([]));
}

/// Returns a fleet whose worst workloads come last by name.
fn fleet(size: usize) -> Vec<Value> {
    let mut objects: Vec<Value> = (3..size).map(|number| set(&format!("cache-{number}")).build()).collect();
    objects.push(statefulset("asleep").namespace("test").replicas(0).build());
    objects.extend(open("tokens"));
    objects.extend(with_pod(&set("wiki"), looping("OOMKilled", 137)));
    objects
}

#[test]
fn audit_text_starts_with_the_table_and_the_incidents() {
    for (size, more) in [(10, &[][..]), (11, &[]), (30, &["--all"])] {
        let out = audit(&fleet(size), more).out;
        assert!(out.lines().nth(2).unwrap().starts_with("RISK"), "{out}");
        let first: Vec<&str> = out.lines().skip(size + 4).take(4).collect();
        assert_eq!(first[..2], ["What has happened", "  StatefulSet shop/wiki"], "{out}");
        assert!(first[2].contains("OOMKilled") && first[3].contains("likely cause: maxmemory-missing"), "{out}");
        let steps: Vec<&str> =
            out.rsplit_once("\nNext steps\n").unwrap().1.lines().take_while(|line| !line.is_empty()).collect();
        let commands: Vec<&str> = steps.iter().skip(1).step_by(2).map(|line| line.trim()).collect();
        assert!(commands.len() <= 5 && commands[0].starts_with("kubectl set resources sts/wiki -n shop"), "{out}");
        assert_eq!(
            commands[1..3],
            ["kubectl edit service/tokens -n shop", "plimsoll adopt -n shop --apply --now"],
            "{out}"
        );
        assert_eq!(out.contains("  high    auth-missing  "), !more.is_empty(), "{out}");
    }
}

#[test]
fn fleet_table_has_one_row_per_workload_in_the_html_order() {
    let out = audit(&fleet(30), &[]).out;
    let table: Vec<&str> = out.split("\n\n").find(|part| part.starts_with("RISK")).unwrap().lines().skip(1).collect();
    assert_eq!(table.len(), 30, "{out}");
    assert!(table[0].starts_with("dying now") && table[0].contains("sts/wiki"), "{out}");
    assert!(table[1].starts_with("open") && table[1].contains("exposed-outside"), "{out}");
    assert!(table[2].starts_with("will die") && table[2].contains("maxmemory-missing +"), "{out}");
    assert!(table[29].starts_with("idle"), "{out}");
    let page = audit(&fleet(30), &["-o", "html"]).out;
    let rows: Vec<&str> = page.split("<summary>").skip(1).collect();
    for (row, line) in rows.iter().zip(&table) {
        let name = line.split_once("sts/").unwrap().1.split(' ').next().unwrap();
        assert!(row.contains(&format!("<bdi>{name}</bdi>")), "{name}: {row}");
        assert!(row.contains(&format!(">{}</span>", line[..10].trim())), "{line}: {row}");
    }
    assert!(
        rows[0].contains("dying now") && rows[0].contains("214 restarts") && rows[1].contains("open to the outside")
    );
    assert!(page.contains("1 of 30 workloads is down") && page.contains("plimsoll adopt -n shop"));
    let totals = out.lines().find(|line| line.starts_with("1 down, 1 open to the outside, ")).unwrap();
    for (count, words) in totals.split(", ").map(|total| total.split_once(' ').unwrap()) {
        assert!(page.contains(&format!("<strong>{count}</strong> <span>{words}<")), "{totals}");
    }
}

#[test]
fn fleet_audit_mentions_the_explain_command() {
    let out = audit(&fleet(11), &[]).out;
    assert!(out.contains("`plimsoll explain RULE` says"), "{out}");
}

#[test]
fn the_audit_of_a_fleet_names_failing_sentinels_on_one_node() {
    let start = "echo 'sentinel monitor m db 6379 2' > /tmp/s.conf; exec redis-sentinel /tmp/s.conf";
    let sentinels = set("watch").replicas(3).command(&["sh", "-c", start]);
    let mut objects = fleet(11);
    objects.extend((0..3).map(|ordinal| pod_of(&sentinels, ordinal, looping("Error", 1))));
    objects.push(sentinels.build());
    let out = audit(&objects, &[]).out;
    assert!(out.contains("exited with code 1") && out.contains("all 3 Sentinels run on node a"), "{out}");
}

#[test]
fn a_healthy_workload_adds_nothing_but_its_row_of_the_table() {
    let [few, many] = [10, 100].map(|healthy| {
        let mut objects = fleet(11);
        for number in 0..healthy {
            objects.extend(with_pod(&bounded(&format!("healthy-{number}")), running()));
        }
        let out = audit(&objects, &[]).out;
        assert!(out.contains("What has happened\n  StatefulSet shop/wiki\n"), "{out}");
        out.lines().count() - healthy
    });
    assert_eq!(few, many);
}

#[test]
fn step_counts_the_same_workloads_as_the_total() {
    let mut objects = Vec::from_iter(with_pod(&set("wiki"), looping("OOMKilled", 137)));
    objects.push(bounded("cart").build());
    let out = audit(&objects, &[]).out;
    assert!(out.contains("requires no password (2 workloads)") && out.contains("2 without a password"), "{out}");
}

#[test]
fn next_steps_cover_other_risks_despite_many_incidents() {
    let mut objects = fleet(5);
    objects.push(statefulset("far").namespace("other").build());
    for number in 0..7 {
        objects.extend(with_pod(&set(&format!("dead-{number}")), looping("OOMKilled", 137)));
    }
    let triage = triage(&objects);
    assert_eq!(commands(&triage)[3..], ["kubectl edit service/tokens -n shop", "plimsoll adopt -A --apply --now"]);
    assert!(triage["nextSteps"][2]["message"].as_str().unwrap().contains("5 more"), "{triage:#}");
}

#[test]
fn a_rule_or_a_name_narrows_the_audit() {
    let by_rule = audit(&fleet(30), &["--rule", "exposed-outside"]);
    assert!(by_rule.code == 14 && by_rule.out.contains("Service tokens opens"), "{}", by_rule.out);
    assert!(!by_rule.out.contains("wiki") && !by_rule.out.contains("cache-"), "{}", by_rule.out);
    assert_eq!(audit(&fleet(30), &["--rule", "too-few-sentinels"]).code, 0);
    for name in ["sts/wiki", "wiki"] {
        let out = audit(&fleet(30), &[name]).out;
        assert!(out.contains("\n1 Redis workload in") && out.contains("high    maxmemory-missing"), "{out}");
    }
    for (wrong, says) in [
        (&["deploy/wiki"][..], "no Redis workload deploy/wiki"),
        (&["wiki", "-n", "test"], "in namespace test"),
        (&["thing/wiki"], "does not name a workload"),
        (&["--rule", "oom"], "no such rule"),
    ] {
        let answer = audit(&fleet(30), wrong);
        assert!(answer.code == 2 && answer.err.contains(says), "{wrong:?}: {}", answer.err);
    }
}

#[test]
fn maxmemory_set_live_by_adopt_counts_until_the_pod_restarts() {
    for (time, is_bounded) in [("2026-03-10T13:00:00Z", true), ("2026-03-10T11:00:00Z", false)] {
        let bound = json!({"pod": "a-0", "container": "redis", "run": "1", "bytes": 768 << 20});
        let measured = json!({"v": 1, "time": time, "data": {"redis": 1 << 20}, "set": [bound]}).to_string();
        let mut objects = with_pod(&set("a"), running());
        objects[0]["metadata"]["annotations"] =
            json!({"plimsoll.dev/adopt": "true", "plimsoll.dev/measured": measured});
        let out = audit(&objects, &[]).out;
        let seen =
            (out.contains("a container that restarts in an older Pod loses it"), out.contains("Will be OOMKilled"));
        assert_eq!(seen, (is_bounded, !is_bounded), "{out}");
    }
}

#[test]
fn an_adopted_server_is_bounded_in_the_text_the_totals_and_the_page() {
    let bound = json!({"pod": "a-0", "container": "redis", "run": "1", "bytes": 116 << 20});
    let measured =
        json!({"v": 1, "time": NOON, "data": {"redis": 1 << 20}, "limits": {"redis": 256 << 20}, "set": [bound]});
    let unlimited = set("a").container("resources", json!({}));
    let replacement = pod_of(&unlimited.clone().args(&["--maxmemory", "116mb"]), 1, running());
    let mut objects = with_pod(&unlimited.replicas(2), running());
    objects.push(replacement);
    objects[0]["metadata"]["annotations"] =
        json!({"plimsoll.dev/adopt": "true", "plimsoll.dev/measured": measured.to_string()});
    let show = |format: &str| audit(&objects, &["-o", format]);

    for (format, state) in [("text", "Bounded; the next rollout makes that permanent"), ("html", "bounded now")] {
        let out = show(format).out;
        assert!(out.contains(state), "{out}");
        assert!(!out.contains("Will be OOMKilled") && !out.contains("will die"), "{out}");
    }
    assert!(show("text").out.contains("0 would be refused if created today"), "it would get the default limit");
    let without_default = audit(&objects, &["--default-memory=none"]).out;
    assert!(without_default.contains("1 would be refused if created today"), "its manifest still has no limit");
    let report = show("json").json();
    conforms(&report, "check.schema.json");
    assert_eq!(report["audit"]["risks"][0]["adopted"], true);
    let missing = report["findings"].as_array().unwrap().iter().find(|found| found["rule"] == "maxmemory-missing");
    assert!(missing.unwrap()["suppressedBy"].is_string(), "{missing:?}");
    let steps = report["audit"]["nextSteps"].to_string();
    assert!(steps.contains("kubectl rollout restart sts/a -n shop") && steps.contains("can lose data"), "{steps}");
}

#[test]
fn names_are_shell_quoted_in_suggested_commands() {
    let triage = triage(&[statefulset("a; rm b\n").namespace("$(c)").build()]);
    assert_eq!(commands(&triage)[0], "plimsoll adopt 'sts/a; rm b ' -n '$(c)' --apply --now");
}

#[test]
fn html_shows_an_undetermined_role_as_unknown() {
    let ports = json!([{"name": "redis", "containerPort": 6379}]);
    let store = set("redis-store").image("registry.example.com/team/redis-store:5.1.0").container("ports", ports);
    let store = store.build().to_string();
    for command in [&["check", "-"][..], &["audit", "--from-dump", "-"]] {
        let page = piped(&[command, &["-o", "html"]].concat(), store.clone()).out;
        assert!(page.contains("cannot determine role") && page.contains(">unknown</span>"), "{page}");
        assert!(!page.contains("runs no server") && !page.contains("without a server"), "{page}");
    }
}

#[test]
fn a_request_that_adoption_would_raise_is_adoptable() {
    let mut stored = set("a").request("256Mi").build();
    stored["metadata"]["uid"] = json!("a1");
    let report = audit(&[stored.clone()], &["-o", "json"]).json();
    stored["metadata"]["annotations"] = json!({"plimsoll.dev/adopt": "true"});
    let patched = json!(["maxmemory-missing", "memory-request-below-limit", "replica-buffer-not-sized"]);
    assert_eq!([&report["adoptable"][0]["rules"], &report["rollouts"][0]["patched"]], [&patched, &json!([])]);
    assert_eq!(audit(&[stored], &["-o", "json"]).json()["rollouts"][0]["patched"], patched);
}

#[test]
fn no_next_step_is_the_command_that_was_just_run() {
    let too_large = set("full").args(&["--maxmemory", "1gb"]);
    let killed = pod_of(&bounded("killed"), 0, restarted("OOMKilled", 137, [NOON, NOON]));
    let typo = set("typo").args(&["--appendonly", "yse"]).build();
    let dump = tempfile::Builder::new().suffix(".json").tempfile().unwrap();
    std::fs::write(&dump, json!([too_large.build(), bounded("killed").build(), killed, typo]).to_string()).unwrap();
    let dumps = [dump.path().to_str().unwrap(), "tests/fixtures/readme/cluster.yaml"];
    let mut commands = Vec::from(dumps.map(|dump| format!("plimsoll audit -A --from-dump {dump}")));
    let mut index = 0;
    while let Some(command) = commands.get(index).cloned() {
        let words: Vec<&str> = command.split(' ').skip(1).chain(["-o", "json"]).collect();
        for step in piped(&words, String::new()).json()["audit"]["nextSteps"].as_array().unwrap() {
            let next = step["command"].as_str().unwrap().to_owned();
            assert_ne!(next, command);
            if next.contains("--from-dump") && !commands.contains(&next) {
                commands.push(next);
            }
        }
        index += 1;
    }
    assert!(commands.len() > 4, "{commands:?}");
}

#[test]
fn adopted_server_is_judged_by_its_pods_limit_and_its_deployer() {
    let record = json!({"v": 1, "time": NOON, "data": {"redis": 1 << 20},
        "set": [{"pod": "cart-0", "container": "redis", "run": "1", "bytes": 481 << 20}]});
    let mut adopted = set("cart").build();
    adopted["metadata"]["annotations"] =
        json!({"plimsoll.dev/adopt": "true", "plimsoll.dev/measured": record.to_string()});
    adopted["metadata"]["labels"] = json!({"argocd.argoproj.io/instance": "shop"});
    let mut pod = pod_of(&set("cart"), 0, running());
    let text = |pod: &Value, more: &[&str]| audit(&[adopted.clone(), pod.clone()], more).out;
    let waiting = text(&pod, &[]);
    assert!(waiting.contains("commit maxmemory 481mb") && !waiting.contains("kubectl rollout"), "{waiting}");
    assert!(text(&pod, &["-o=html"]).contains("Roll out the memory cap of 1 workload"));

    pod["metadata"]["generation"] = json!(2);
    pod["spec"]["containers"][0]["resources"] = json!({"limits": {"memory": "250Mi"}, "requests": {"memory": "250Mi"}});
    let shrunk = text(&pod, &[]);
    assert!(
        shrunk.contains("lowered the limit of Pod cart-0 from 1Gi to 250Mi") && !shrunk.contains("bounded now"),
        "{shrunk}"
    );
}

#[test]
fn a_maxmemory_above_the_ratio_counts_as_running_out_of_memory() {
    let tight = set("cart").limit("512Mi").args(&["--maxmemory", "440mb"]);
    let objects = with_pod(&tight, running());
    assert_eq!(triage(&objects)["risks"][0]["risk"], "will-die");
    let text = audit(&objects, &[]).out;
    assert!(text.contains("write `maxmemory 238mb` if its data fits"), "{text}");
}

#[test]
fn a_workload_whose_config_map_is_gone_ranks_first() {
    let source = json!({"configMap": {"name": "old"}});
    let pruned = set("zone").args(&["/etc/redis/redis.conf"]).volume("config", "/etc/redis", source);
    let mut objects = [with_pod(&set("cart"), running()), with_pod(&pruned, running())].concat();
    objects[2]["metadata"]["uid"] = json!("1");
    assert!(!audit(&objects, &[]).out.contains("does not exist, so"), "no ConfigMap was saved");
    objects.push(json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "new", "namespace": "shop"}}));
    let text = audit(&objects, &[]).out;
    assert!(text.contains("ConfigMap old does not exist, so its next Pod can't start"), "{text}");
    assert!(text.contains("PruneLast=true") && text.find("zone").unwrap() < text.find("cart").unwrap(), "{text}");
}

#[test]
fn a_dump_without_limit_ranges_forecasts_no_refusal_for_a_missing_limit() {
    let text = audit(&[set("cart").container("resources", json!({})).build()], &[]).out;
    assert!(text.contains("0 would be refused if created today"), "{text}");
}

#[test]
fn the_values_of_an_old_adoption_have_no_limit() {
    for (time, has_limit) in [(jiff::Timestamp::now().to_string(), true), (NOON.to_owned(), false)] {
        let record = json!({"v": 1, "time": time, "data": {"redis": 1 << 20}, "limits": {"redis": 512 << 20},
            "set": [{"pod": "cart-0", "container": "redis", "run": "1", "bytes": 238 << 20}]});
        let mut adopted = set("cart").container("resources", json!({})).claim("data", "/data", "1Gi").build();
        adopted["metadata"]["annotations"] =
            json!({"plimsoll.dev/adopt": "true", "plimsoll.dev/measured": record.to_string()});
        let values = piped(&["generate", "values", "-"], adopted.to_string()).out;
        assert!(values.contains("238mb"), "{values}");
        assert_eq!([values.contains("512Mi"), !values.contains("measurement is old")], [has_limit; 2], "{values}");
    }
}

#[test]
fn the_printed_fix_may_download_the_chart_of_an_application() {
    let record = json!({"v": 1, "time": NOON, "data": {"redis": 1 << 20},
        "set": [{"pod": "cart-0", "container": "redis", "run": "1", "bytes": 481 << 20}]});
    let mut adopted = set("cart").build();
    adopted["metadata"]["annotations"] =
        json!({"plimsoll.dev/adopt": "true", "plimsoll.dev/measured": record.to_string()});
    adopted["metadata"]["labels"] = json!({"argocd.argoproj.io/instance": "shop", "helm.sh/chart": "cart-1.0.0"});
    let text = audit(&[adopted, pod_of(&set("cart"), 0, running())], &[]).out;
    assert!(text.lines().any(|line| line.contains("plimsoll fix") && line.contains("--allow-download")), "{text}");
}
