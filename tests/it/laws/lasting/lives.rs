//! The lives of `support::lives` in memory, with the requests that the tools and controllers would send.

use serde_json::{Value, json};

use crate::support::api_in_memory::{ApiInMemory, Call};
use crate::support::left_out::is_test_all;
use crate::support::lives::{Counts, NAME, Site, Tool, live};
use crate::support::plans::{child_of, writing_to};
use crate::support::random::Random;
use crate::support::settings::TestSettings;

struct SiteInMemory {
    api: ApiInMemory,
    is_enforced: bool,
    files: Value,
    stored: Option<Value>,
    /// The workloads that each rollout replaced, and the objects of each deploy; the oldest first.
    revisions: Vec<Value>,
    releases: Vec<Vec<Value>>,
    applied: Value,
}

/// Applies to `stored` what has changed from `last` to `next`, and restores what `next` has. Named items are merged.
fn merge(stored: &mut Value, last: &Value, next: &Value) {
    match (stored, next) {
        (Value::Object(stored), Value::Object(next)) => {
            for (key, gone) in last.as_object().into_iter().flatten().filter(|(key, _)| !next.contains_key(*key)) {
                match stored.get_mut(key).filter(|_| key == "annotations") {
                    Some(annotations) => merge(annotations, gone, &json!({})),
                    None => drop(stored.remove(key)),
                }
            }
            for (key, value) in next {
                merge(stored.entry(key).or_insert(Value::Null), &last[key], value);
            }
        }
        (Value::Array(stored), Value::Array(next))
            if next.iter().all(Value::is_object) && stored.len() >= next.len() =>
        {
            for (index, item) in next.iter().enumerate() {
                merge(&mut stored[index], &last[index], item);
            }
        }
        (stored, next) => stored.clone_from(next),
    }
}

impl SiteInMemory {
    fn workload(&self) -> &Value {
        self.stored.as_ref().unwrap()
    }

    fn admit(&self, object: &Value, old: Option<&Value>, manager: &str) -> Result<Value, String> {
        if !self.is_enforced {
            return Ok(object.clone());
        }
        let admitted = self.api.admit(object, Call { old, manager: Some(manager), ..Call::default() });
        admitted.denial.map_or(Ok(admitted.object), Err)
    }

    fn store(&mut self, object: &Value, manager: &str) -> Result<(), String> {
        let mut object = self.admit(object, self.stored.as_ref(), manager)?;
        object["metadata"]["namespace"] = "shop".into();
        if let Some(old) = self.stored.take() {
            object["status"] = old["status"].clone();
            self.revisions.extend((old["spec"] != object["spec"]).then_some(old));
        }
        self.api.put(&object);
        self.stored = Some(object);
        Ok(())
    }
}

impl Site for SiteInMemory {
    fn enforce(&mut self) {
        self.is_enforced = true;
    }

    fn deploy(&mut self, objects: &[Value], tool: Tool, _: bool) -> Result<(), String> {
        let [files, service, manifest] = objects else { panic!("three objects") };
        let manager = match tool {
            Tool::Apply => "kubectl-client-side-apply",
            Tool::ServerSide => "kubectl",
            Tool::Replace => "kubectl-replace",
            Tool::Helm3 | Tool::Helm4 => "helm",
        };
        if self.releases.last().is_none_or(|last| last != objects) {
            self.releases.push(objects.to_vec());
        }
        self.files = self.admit(files, Some(&self.files).filter(|files| !files.is_null()), manager)?;
        self.api.put(&self.files);
        self.api.put(service);
        let mut object = self.stored.clone().filter(|_| tool != Tool::Replace).unwrap_or_default();
        merge(&mut object, &self.applied, manifest);
        // For the other tools this stands in for `managedFields`, which show their manifests.
        if tool != Tool::Replace {
            object["metadata"]["annotations"]["kubectl.kubernetes.io/last-applied-configuration"] =
                manifest.to_string().into();
        }
        self.store(&object, manager)?;
        self.applied = manifest.clone();
        Ok(())
    }

    fn roll_back(&mut self, tool: Tool) -> Result<(), String> {
        if matches!(tool, Tool::Helm3 | Tool::Helm4) {
            return self.deploy(&self.releases[self.releases.len().saturating_sub(2)].clone(), tool, true);
        }
        let Some(revision) = self.revisions.last() else { return Ok(()) };
        let mut object = self.workload().clone();
        object["spec"]["template"] = revision["spec"]["template"].clone();
        if object["kind"] == "Deployment" {
            object["metadata"] = revision["metadata"].clone();
        }
        self.store(&object, "kubectl")
    }

    fn restart(&mut self) -> Result<(), String> {
        let mut object = self.workload().clone();
        object["spec"]["template"]["metadata"]["annotations"]["kubectl.kubernetes.io/restartedAt"] =
            self.revisions.len().to_string().into();
        self.store(&object, "kubectl-rollout")
    }

    fn settle(&mut self, is_stuck: bool) {
        let stored = self.stored.as_mut().unwrap();
        stored["status"] =
            json!({"observedGeneration": 1, "replicas": 1, "updatedReplicas": 1, "readyReplicas": u8::from(!is_stuck)});
        self.api.put(stored);
    }

    fn replace_pod(&mut self) -> Value {
        let mut pod = child_of(self.workload());
        pod["metadata"]["ownerReferences"][0]["name"] = NAME.into();
        if self.workload()["kind"] == "Deployment" {
            pod["metadata"]["ownerReferences"][0]["kind"] = "ReplicaSet".into();
            let mut set = self.workload().clone();
            set["kind"] = "ReplicaSet".into();
            set["metadata"]["ownerReferences"] =
                json!([{"apiVersion": "apps/v1", "kind": "Deployment", "name": NAME, "controller": true}]);
            self.api.put(&set);
        }
        self.admit(&pod, None, "kube-controller-manager").unwrap()
    }

    fn template(&self) -> Value {
        // The API server spells each amount in one way.
        serde_json::from_str(&self.workload()["spec"]["template"].to_string().replace("1024Mi", "1Gi")).unwrap()
    }

    fn configuration(&self) -> String {
        self.files["data"]["redis.conf"].as_str().unwrap().to_owned()
    }
}

#[test]
fn bounded_server_stays_bounded() {
    let (mut random, mut counts) = (Random::for_test(164), Counts::default());
    let lives = if is_test_all() { 600 } else { 80 };
    for _ in 0..lives {
        let mut site = SiteInMemory {
            api: ApiInMemory::new(writing_to(TestSettings::recommended(), "workload")),
            is_enforced: false,
            files: Value::Null,
            stored: None,
            revisions: Vec::new(),
            releases: Vec::new(),
            applied: Value::Null,
        };
        live(&mut site, &mut random, &mut counts);
    }
    assert!(
        counts.bounded_pods > 3 * lives && counts.unchanged_deploys > 2 * lives && counts.refusals > 0,
        "{counts:?}"
    );
}
