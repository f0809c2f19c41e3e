//! The lives of `support::lives` through a real API server with its controllers, kubectl and Helm, under no setting. No node
//! runs here, so the test reports the Pods as ready.

use std::fs;

use serde_json::{Value, json};

use super::manifests::list;
use super::webhook::{Webhook, recommended, root};
use crate::support::control_plane::{PATIENCE, Ran, run, shared_with_helm, wait_until};
use crate::support::left_out::is_test_all;
use crate::support::lives::{Counts, NAME, Site, Tool, live, return_to_first_manifest};
use crate::support::random::Random;
use crate::support::releases::documents;
use crate::support::statefulset::{in_namespace, statefulset};

struct RealSite {
    webhook: &'static Webhook,
    namespace: String,
    kind: String,
}

fn into_answer(ran: Ran) -> Result<(), String> {
    // A first revision has none before it.
    let has_no_history = ["no rollout history", "no last revision", "release has no 0 version", "release: not found"];
    if ran.ok || has_no_history.iter().any(|words| ran.stderr.contains(words)) { Ok(()) } else { Err(ran.stderr) }
}

impl RealSite {
    fn new(webhook: &'static Webhook, name: &str) -> Self {
        Self { webhook, namespace: webhook.cluster.namespace(name), kind: String::new() }
    }

    fn kubectl(&self, words: &[&str], input: &str) -> Result<(), String> {
        into_answer(self.webhook.cluster.kubectl(&[words, &["-n", &self.namespace]].concat(), input))
    }

    fn helm(&self, tool: Tool, words: &[&str], is_forced: bool) -> Result<(), String> {
        let mut words = [words, &["-n", &self.namespace]].concat();
        words.extend((tool == Tool::Helm4 && is_forced).then_some("--force-conflicts"));
        into_answer(run(
            &mut self.webhook.cluster.command(if tool == Tool::Helm3 { "helm" } else { "helm4" }, &words),
            "",
        ))
    }

    fn list_pods(&self) -> Result<Vec<Value>, String> {
        self.webhook.cluster.list("pods", &self.namespace)
    }

    fn report_ready(&self, pod: &Value) {
        let path =
            format!("/api/v1/namespaces/{}/pods/{}/status", self.namespace, pod["metadata"]["name"].as_str().unwrap());
        let ready = json!({"type": "Ready", "status": "True", "lastTransitionTime": "2020-01-01T00:00:00Z"});
        // The controller may just have deleted it.
        let _ = self.webhook.cluster.api.send(
            "PATCH",
            &path,
            &json!({"status": {"phase": "Running", "conditions": [ready]}}).to_string(),
        );
    }
}

impl Site for RealSite {
    fn enforce(&mut self) {
        self.webhook.cover(&self.namespace);
    }

    fn deploy(&mut self, objects: &[Value], tool: Tool, is_forced: bool) -> Result<(), String> {
        self.kind = objects.last().unwrap()["kind"].as_str().unwrap().to_lowercase();
        let verb: &[&str] = match tool {
            Tool::Apply => &["apply"],
            Tool::ServerSide if is_forced => &["apply", "--server-side", "--force-conflicts"],
            Tool::ServerSide => &["apply", "--server-side"],
            Tool::Replace => &["replace"],
            Tool::Helm3 | Tool::Helm4 => {
                let chart = self.webhook.cluster.folder().join(&self.namespace);
                fs::create_dir_all(chart.join("templates")).unwrap();
                fs::write(chart.join("Chart.yaml"), "{apiVersion: v2, name: cart, version: 1.0.0}").unwrap();
                for (index, object) in objects.iter().enumerate() {
                    fs::write(chart.join(format!("templates/{index}.yaml")), format!("{object:#}")).unwrap();
                }
                let words = ["upgrade", "--install", NAME, chart.to_str().unwrap(), "--disable-openapi-validation"];
                return self.helm(tool, &words, is_forced);
            }
        };
        // A replace fails if the controller writes the status between kubectl's read and its write.
        wait_until("a deploy without a conflict", PATIENCE, || {
            match self.kubectl(&[verb, &["--validate=false", "-f", "-"]].concat(), &list(objects)) {
                Err(refusal) if refusal.contains("the object has been modified") => Err(refusal),
                answer => Ok(answer),
            }
        })
    }

    fn roll_back(&mut self, tool: Tool) -> Result<(), String> {
        if !matches!(tool, Tool::Helm3 | Tool::Helm4) {
            return self.kubectl(&["rollout", "undo", &self.kind, NAME], "");
        }
        self.helm(tool, &["rollback", NAME], true)
    }

    fn restart(&mut self) -> Result<(), String> {
        // `kubectl rollout restart` refuses a second restart within a second.
        let time = json!({"kubectl.kubernetes.io/restartedAt": jiff::Timestamp::now()});
        let patch = json!({"spec": {"template": {"metadata": {"annotations": time}}}}).to_string();
        self.kubectl(&["patch", &self.kind, NAME, "--field-manager=kubectl-rollout", "-p", &patch], "")
    }

    fn settle(&mut self, is_stuck: bool) {
        wait_until("the controller", PATIENCE, || {
            let pods = self.list_pods()?;
            let workload = self.webhook.cluster.try_get(&self.kind, &self.namespace, NAME)?;
            let status = &workload["status"];
            let waiting: Vec<&Value> = pods.iter().filter(|pod| pod["status"]["phase"] != "Running").collect();
            let is_finished = ["replicas", "updatedReplicas", "readyReplicas"].iter().all(|count| status[count] == 1);
            let is_settled = if is_stuck {
                !waiting.is_empty() && !is_finished
            } else {
                for pod in &waiting {
                    self.report_ready(pod);
                }
                is_finished && waiting.is_empty() && pods.len() == 1
            };
            let is_seen = status["observedGeneration"] == workload["metadata"]["generation"];
            if is_settled && is_seen { Ok(()) } else { Err(format!("{}: {status}", self.namespace)) }
        });
    }

    fn replace_pod(&mut self) -> Value {
        let old = self.list_pods().unwrap().remove(0)["metadata"].take();
        self.webhook.cluster.delete("pod", &self.namespace, old["name"].as_str().unwrap()).unwrap();
        let pod = wait_until("a new Pod", PATIENCE, || {
            self.list_pods()?.into_iter().find(|pod| pod["metadata"]["uid"] != old["uid"]).ok_or(self.namespace.clone())
        });
        self.settle(true);
        self.settle(false);
        pod
    }

    fn template(&self) -> Value {
        self.webhook.cluster.get(&self.kind, &self.namespace, NAME)["spec"]["template"].take()
    }

    fn configuration(&self) -> String {
        self.webhook.cluster.get("configmap", &self.namespace, NAME)["data"]["redis.conf"].as_str().unwrap().to_owned()
    }
}

#[test]
fn bounded_server_stays_bounded() {
    let test = "bounded_server_stays_bounded";
    let (Some(_), Some(webhook)) = (shared_with_helm(test), recommended(test)) else { return };
    let lives = if is_test_all() { 100 } else { 2 };
    std::thread::scope(|scope| {
        for thread in 0..3 {
            scope.spawn(move || {
                let (mut random, mut counts) = (Random::for_test(1640 + thread), Counts::default());
                for index in 0..lives {
                    let mut site = RealSite::new(webhook, &format!("life-{thread}-{index}"));
                    live(&mut site, &mut random, &mut counts);
                    webhook.cluster.delete(&site.kind, &site.namespace, NAME).unwrap();
                }
                println!("{lives} lives: {counts:?}");
                assert!(counts.bounded_pods > 0 && counts.unchanged_deploys > 0, "{counts:?}");
            });
        }
    });
}

#[test]
fn unchanged_manifest_does_not_conflict_after_a_replace() {
    let Some(webhook) = recommended("unchanged_manifest_does_not_conflict_after_a_replace") else { return };
    let script = documents(&fs::read_to_string(root().join("tests/fixtures/last-bound/start-script.yaml")).unwrap());
    let mut arguments = script.clone();
    arguments[1]["spec"]["template"]["spec"]["containers"] = json!([{"name": "redis", "image": "redis:7.4.1",
        "args": ["--hz", "20"], "resources": {"limits": {"memory": "1Gi"}, "requests": {"memory": "128Mi"}}}]);
    for (name, mut objects) in [("script", script), ("arguments", arguments)] {
        let mut site = RealSite::new(webhook, &format!("replaced-{name}"));
        site.enforce();
        for limit in ["1Gi", "1Gi", "2Gi"] {
            assert_eq!(site.deploy(&objects, Tool::ServerSide, false), Ok(()), "{name}");
            objects[1]["spec"]["template"]["spec"]["containers"][0]["resources"]["limits"]["memory"] = limit.into();
            assert_eq!(site.deploy(&objects, Tool::Replace, false), Ok(()), "{name}");
        }
        assert_eq!(site.deploy(&objects, Tool::ServerSide, false), Ok(()), "{name}");
        assert_eq!(super::rollouts(webhook.cluster, "deployment", &site.namespace, "redis"), 2, "{name}");
    }
}

#[test]
fn helm_3_may_write_the_request_that_came_back_with_a_limit() {
    let test = "helm_3_may_write_the_request_that_came_back_with_a_limit";
    let (Some(_), Some(webhook)) = (shared_with_helm(test), recommended(test)) else { return };
    let mut site = RealSite::new(webhook, "written-request");
    site.enforce();
    let [written, unset] = [statefulset(NAME).limit("256Mi").request("256Mi"), statefulset(NAME)]
        .map(|server| [in_namespace(server.build(), &site.namespace)]);
    for objects in [&written, &unset, &written] {
        assert_eq!(site.deploy(objects, Tool::Helm3, false), Ok(()));
    }
    assert_eq!(site.restart(), Ok(()));
    let template = site.template();
    assert_eq!((site.deploy(&written, Tool::Helm3, false), site.template()), (Ok(()), template));
}

#[test]
fn first_manifest_is_admitted_after_the_owner_has_taken_over_the_limit() {
    let Some(webhook) = recommended("first_manifest_is_admitted_after_the_owner_has_taken_over_the_limit") else {
        return;
    };
    return_to_first_manifest(&mut RealSite::new(webhook, "first-manifest"));
}
