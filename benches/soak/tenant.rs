//! The writes in one namespace, and the right answer to each.

use std::sync::Mutex;
use std::time::{Duration, Instant};

use serde_json::{Value, json};

use crate::api_server::{Answer, ApiServer};
use crate::events::{Outage, Policy, Timeline};
use crate::support::random::Random;

/// The API server waits this long for a webhook.
const WEBHOOK_TIMEOUT: Duration = Duration::from_secs(3);

/// A memory limit, and its maxmemory under each policy.
#[derive(Clone, Copy)]
struct Size {
    limit: &'static str,
    /// (limit - 12Mi) / 2.1
    resilient: &'static str,
    /// 75% of the limit.
    ratio: &'static str,
}

/// Each limit doubles the last, so a new limit moves maxmemory the same way under both policies.
const SIZES: [Size; 3] = [
    Size { limit: "512Mi", resilient: "238mb", ratio: "384mb" },
    Size { limit: "1Gi", resilient: "481mb", ratio: "768mb" },
    Size { limit: "2Gi", resilient: "969mb", ratio: "1536mb" },
];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Action {
    Create,
    /// A create whose maxmemory is the whole limit.
    BadCreate,
    ChangeLimit,
    UnchangedApply,
    HarmlessEdit,
    HarmfulEdit,
    Delete,
}

/// The choices in a namespace without a server, and in one with a server.
const WITHOUT_SERVER: [Action; 4] = [Action::Create, Action::Create, Action::Create, Action::BadCreate];
const WITH_SERVER: [Action; 8] = [
    Action::ChangeLimit,
    Action::ChangeLimit,
    Action::UnchangedApply,
    Action::UnchangedApply,
    Action::HarmlessEdit,
    Action::HarmfulEdit,
    Action::BadCreate,
    Action::Delete,
];

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Verdict {
    Right,
    Wrong,
    Failed(Option<Outage>),
    /// A harmful edit passed while the webhook could not answer, as docs/reference/webhooks.md allows.
    FailedOpen,
}

/// A write that has been judged.
pub(crate) struct Outcome {
    pub(crate) verdict: Verdict,
    pub(crate) latency: Duration,
    /// The write and its answer; empty if the answer is right.
    pub(crate) details: String,
}

/// A namespace with one ConfigMap and at most one server.
pub(crate) struct Tenant {
    namespace: String,
    writes: usize,
    /// The name of its server. Each is new, since a server that is created again gets its old values back.
    server: Option<String>,
    /// The server's index in `SIZES`.
    size: usize,
    /// The server's stored Pod template for each size that it has had.
    templates: [Option<Value>; SIZES.len()],
    /// The write that brings the namespace back to a known state, after one that went wrong.
    repair: Option<Action>,
}

impl Tenant {
    /// Creates the namespace and its ConfigMap.
    pub(crate) fn create(api_server: &ApiServer, number: usize) -> Self {
        let namespace = format!("team-{number}");
        let tenant = Self { namespace, writes: 0, server: None, size: 0, templates: Default::default(), repair: None };
        let object = json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": tenant.namespace}});
        for (path, manifest) in [
            (format!("/api/v1/namespaces/{}", tenant.namespace), object.to_string()),
            (tenant.config_path(), include_str!("config.yaml").replace("TEAM", &tenant.namespace)),
        ] {
            let answer = api_server.apply(&path, manifest);
            assert!(matches!(answer, Answer::Admitted(_)), "{path}: {}", answer.describe());
        }
        tenant
    }

    /// Succeeds if the webhook denies a bad manifest.
    pub(crate) fn probe(&self, api_server: &ApiServer) -> Result<(), String> {
        match self.send(Action::BadCreate, api_server) {
            Answer::Denied(_) => Ok(()),
            answer => Err(answer.describe()),
        }
    }

    /// Sends one write, and judges its answer.
    pub(crate) fn write(&mut self, api_server: &ApiServer, timeline: &Mutex<Timeline>, random: &mut Random) -> Outcome {
        let action = self.choose(random);
        let began = Instant::now();
        let answer = self.send(action, api_server);
        let latency = began.elapsed();
        let policies = timeline.lock().unwrap().policies_since(began);
        let outage = timeline.lock().unwrap().outage_since(began);
        let may_fail_open = action == Action::HarmfulEdit && (outage.is_some() || latency >= WEBHOOK_TIMEOUT);
        let verdict = match &answer {
            Answer::Failed(_) => Verdict::Failed(outage),
            Answer::Admitted(_) if may_fail_open => Verdict::FailedOpen,
            _ if self.is_right(action, &answer, &policies) => Verdict::Right,
            _ => Verdict::Wrong,
        };
        if verdict == Verdict::Right {
            self.remember(action, &answer);
            return Outcome { verdict, latency, details: String::new() };
        }
        self.repair = match action {
            Action::BadCreate => None,
            Action::HarmlessEdit | Action::HarmfulEdit => Some(Action::HarmlessEdit),
            Action::Create | Action::ChangeLimit | Action::UnchangedApply | Action::Delete => Some(Action::Delete),
        };
        let details = format!(
            "{action:?} in {}, limit {}, policy {policies:?}, outage {outage:?}, after {latency:.0?}: {}",
            self.namespace,
            SIZES[self.size].limit,
            answer.describe(),
        );
        Outcome { verdict, latency, details }
    }

    /// Chooses the next write, with the name and size that it asks for.
    fn choose(&mut self, random: &mut Random) -> Action {
        self.writes += 1;
        let action = match self.repair {
            Some(repair) => repair,
            None if self.server.is_some() => random.pick(&WITH_SERVER),
            None => random.pick(&WITHOUT_SERVER),
        };
        if action == Action::Create {
            self.server = Some(format!("cache-{}", self.writes));
            self.size = random.below(SIZES.len());
            self.templates = Default::default();
        } else if action == Action::ChangeLimit {
            self.size = (self.size + 1 + random.below(SIZES.len() - 1)) % SIZES.len();
        }
        action
    }

    fn send(&self, action: Action, api_server: &ApiServer) -> Answer {
        let name = self.server.as_deref().unwrap_or_default();
        match action {
            Action::Create | Action::ChangeLimit | Action::UnchangedApply => {
                api_server.apply(&self.server_path(name), self.manifest(name, SIZES[self.size].limit))
            }
            Action::BadCreate => {
                let name = format!("bad-{}", self.writes);
                let manifest = self.manifest(&name, "512Mi").replace("[--port,", "[--maxmemory, 512mb, --port,");
                api_server.apply(&self.server_path(&name), manifest)
            }
            Action::HarmlessEdit => self.edit_config(api_server, &format!("tcp-keepalive {}", 100 + self.writes)),
            Action::HarmfulEdit => self.edit_config(api_server, "daemonize yes"),
            Action::Delete => api_server.delete(&self.server_path(name)),
        }
    }

    fn is_right(&self, action: Action, answer: &Answer, policies: &[Policy]) -> bool {
        match (action, answer) {
            (Action::Create | Action::ChangeLimit | Action::UnchangedApply, Answer::Admitted(set)) => {
                let template = &set["spec"]["template"];
                match &self.templates[self.size] {
                    // An earlier manifest is a rollback. It gets that revision's values, whatever the policy is now.
                    Some(earlier) => template == earlier,
                    None => policies.iter().any(|&policy| is_sized(template, SIZES[self.size], policy)),
                }
            }
            (Action::BadCreate, Answer::Denied(message)) => message.contains("maxmemory-above-ratio"),
            (Action::HarmfulEdit, Answer::Denied(message)) => message.contains("server-leaves-container"),
            (Action::HarmlessEdit | Action::Delete, Answer::Admitted(_)) => true,
            (Action::Delete, Answer::NotFound) => self.repair.is_some(),
            _ => false,
        }
    }

    fn remember(&mut self, action: Action, answer: &Answer) {
        self.repair = None;
        match (action, answer) {
            (Action::Create | Action::ChangeLimit, Answer::Admitted(set)) => {
                self.templates[self.size] = Some(set["spec"]["template"].clone());
            }
            (Action::Delete, _) => self.server = None,
            _ => {}
        }
    }

    fn edit_config(&self, api_server: &ApiServer, line: &str) -> Answer {
        let text = format!("appendonly yes\nmaxmemory-policy noeviction\n{line}\n");
        api_server.patch(&self.config_path(), &json!({"data": {"redis.conf": text}}))
    }

    fn manifest(&self, name: &str, limit: &str) -> String {
        include_str!("server.yaml").replace("TEAM", &self.namespace).replace("NAME", name).replace("LIMIT", limit)
    }

    fn server_path(&self, name: &str) -> String {
        format!("/apis/apps/v1/namespaces/{}/statefulsets/{name}", self.namespace)
    }

    fn config_path(&self) -> String {
        format!("/api/v1/namespaces/{}/configmaps/redis-files", self.namespace)
    }
}

/// Returns true if a Pod template has the request and the maxmemory of this size.
fn is_sized(template: &Value, size: Size, policy: Policy) -> bool {
    let expected = match policy {
        Policy::Resilient => size.resilient,
        Policy::Ratio => size.ratio,
    };
    // A script starts the server, so a projected volume adds these lines to its redis.conf.
    let added = template["metadata"]["annotations"]["plimsoll.dev/maxmemory-conf"].as_str().unwrap_or_default();
    let maxmemory: Vec<&str> = added.lines().filter_map(|line| line.strip_prefix("maxmemory ")).collect();
    let container = &template["spec"]["containers"][0];
    maxmemory == [expected]
        && container["volumeMounts"].to_string().contains("files-plimsoll")
        && container["resources"]["requests"]["memory"] == size.limit
        && container["resources"]["limits"]["memory"] == size.limit
}
