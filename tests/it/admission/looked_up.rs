//! Nothing is read through the webhook: a secret in any place of any object that is looked up shows in no answer, log or metric.
//! Who may create a StatefulSet may name a ConfigMap that he may not read.

use std::io;
use std::sync::{Arc, Mutex, PoisonError};

use plimsoll::admission::{Handle, Server};
use plimsoll::kubernetes::MemoryLookups;
use plimsoll::policy::Policies;
use proptest::prelude::*;
use proptest::strategy::ValueTree as _;
use proptest::test_runner::{RngAlgorithm, TestRng, TestRunner};
use serde_json::{Value, json};

use super::server::metrics;
use crate::support::client::{Client, post};
use crate::support::releases::own_releases;
use crate::support::serving::on_loopback;
use crate::support::statefulset::{config_map, in_namespace, statefulset};

/// What nothing may hold that leaves the server.
const CANARY: &str = "canary7";

/// How many secrets are hidden, each in a place of its own.
const CASES: u32 = 400;

/// What a server logs.
#[derive(Debug, Clone, Default)]
struct Log(Arc<Mutex<Vec<u8>>>);

impl io::Write for Log {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).extend_from_slice(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// A workload, and the objects around it.
#[derive(Debug, Clone)]
struct Scene {
    workload: Value,
    surroundings: Vec<Value>,
}

/// Each workload of our releases.
fn scenes() -> Vec<Scene> {
    let mut scenes = Vec::new();
    for release in own_releases() {
        let objects = release.objects();
        for (at, workload) in objects.iter().enumerate() {
            if workload.pointer("/spec/template/spec").is_some() {
                let mut surroundings = objects.clone();
                surroundings.remove(at);
                scenes.push(Scene { workload: workload.clone(), surroundings });
            }
        }
    }
    scenes
}

/// The places of all texts, but for those by which an object is found.
fn places(value: &Value, at: &str, found: &mut Vec<String>) {
    match value {
        Value::String(_) if !["/apiVersion", "/kind", "/metadata/name", "/metadata/namespace"].contains(&at) => {
            found.push(at.to_owned());
        }
        Value::Array(list) => {
            for (index, value) in list.iter().enumerate() {
                places(value, &format!("{at}/{index}"), found);
            }
        }
        Value::Object(map) => {
            for (key, value) in map {
                places(value, &format!("{at}/{}", key.replace('~', "~0").replace('/', "~1")), found);
            }
        }
        _ => {}
    }
}

/// A text with the secret in the place of a word, behind one, or on a line of its own.
fn with_secret(text: &str, word: usize, how: usize) -> String {
    let begins: Vec<usize> = text
        .char_indices()
        .filter(|(at, letter)| !letter.is_whitespace() && !text[..*at].ends_with(|it: char| !it.is_whitespace()))
        .map(|(at, _)| at)
        .collect();
    let Some(begin) = begins.get(word % begins.len().max(1)).copied() else { return CANARY.to_owned() };
    let end = text[begin..].find(char::is_whitespace).map_or(text.len(), |length| begin + length);
    let (before, own, behind) = (&text[..begin], &text[begin..end], &text[end..]);
    match how % 4 {
        0 => format!("{before}{CANARY}{behind}"),
        1 => format!("{before}{own}{CANARY}{behind}"),
        2 => format!("{before}{own} {CANARY}{behind}"),
        _ => format!("{before}{own}\n{CANARY} {CANARY}\ninclude /{CANARY}\n{behind}"),
    }
}

/// What both hooks answer to the creation of a workload, its patch in plain text.
async fn answers(client: &Client, workload: &Value) -> String {
    use base64::Engine as _;
    let (group, version) = workload["apiVersion"].as_str().unwrap().split_once('/').unwrap_or(("", "v1"));
    let review = json!({
        "apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview",
        "request": {
            "uid": "u", "kind": {"group": group, "version": version, "kind": workload["kind"]},
            "name": workload["metadata"]["name"], "namespace": workload["metadata"]["namespace"],
            "operation": "CREATE", "userInfo": {"username": "jane"}, "object": workload,
        },
    });
    let mut said = String::new();
    for path in ["/mutate", "/validate"] {
        let (_, _, answer) = client.ask(post(path, review.to_string())).await;
        let answer: Value = serde_json::from_slice(&answer).unwrap();
        let patch = answer["response"]["patch"].as_str().unwrap_or_default();
        said.push_str(&answer.to_string());
        said.push_str(&String::from_utf8(base64::engine::general_purpose::STANDARD.decode(patch).unwrap()).unwrap());
    }
    said
}

/// Starts a server that mostly denies and one that mostly warns, since a denial comes without warnings.
fn start_both(lookups: &Arc<MemoryLookups>) -> [Handle; 2] {
    [start(Arc::clone(lookups), "production"), start(Arc::clone(lookups), "baseline")]
}

fn start(lookups: Arc<MemoryLookups>, profile: &str) -> Handle {
    Server::start(on_loopback(Policies::profile(profile).unwrap(), lookups)).unwrap()
}

#[tokio::test]
async fn responses_logs_and_metrics_do_not_leak_looked_up_values() {
    let log = Log::default();
    let writer = log.clone();
    let subscriber =
        tracing_subscriber::fmt().with_max_level(tracing::Level::DEBUG).with_writer(move || writer.clone());
    // With a single subscriber, tracing lets the first thread that reaches a log line turn it off for all.
    let _second = tracing::Dispatch::new(tracing::subscriber::NoSubscriber::default());
    // For this thread alone, on which the server runs too.
    let _logged = tracing::subscriber::set_default(subscriber.finish());
    let scenes = scenes();
    let lookups = Arc::new(MemoryLookups::default());
    let handles = start_both(&lookups);
    let clients = handles.each_ref().map(Client::of);
    let rng = TestRng::deterministic_rng(RngAlgorithm::ChaCha);
    let mut runner = TestRunner::new_with_rng(ProptestConfig::default(), rng);
    for _ in 0..CASES {
        let chosen = (any::<usize>(), any::<usize>(), any::<usize>(), any::<usize>(), any::<usize>());
        let (scene, object, place, word, how) = chosen.new_tree(&mut runner).unwrap().current();
        let mut scene = scenes[scene % scenes.len()].clone();
        let Some(index) = object.checked_rem(scene.surroundings.len()) else { continue };
        let mut found = Vec::new();
        places(&scene.surroundings[index], "", &mut found);
        let Some(at) = place.checked_rem(found.len()).map(|place| found[place].clone()) else { continue };
        let text = scene.surroundings[index].pointer_mut(&at).unwrap();
        *text = with_secret(text.as_str().unwrap(), word, how).into();
        let hidden = format!("{at} of {}: {text}", scene.workload["metadata"]["name"]);
        for object in scene.surroundings {
            lookups.put(Arc::new(object));
        }
        for client in &clients {
            let said = answers(client, &scene.workload).await;
            assert!(!said.contains(CANARY), "{hidden}\n{said}");
        }
    }
    for handle in &handles {
        let metrics = metrics(handle).await;
        assert!(metrics.contains("plimsoll_reviews_total") && !metrics.contains(CANARY), "{metrics}");
    }
    let log = String::from_utf8(log.0.lock().unwrap_or_else(PoisonError::into_inner).clone()).unwrap();
    assert!(log.contains("review") && !log.contains(CANARY), "{log}");
}

/// The name of a directive comes by a variable, and by a script: neither stands in a redis.conf.
#[tokio::test]
async fn directive_name_from_a_config_map_is_redacted_in_responses() {
    let data = json!({"word": "canaryword", "start.sh": "exec redis-server --canaryword 1"});
    let words = json!({
        "apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "words", "namespace": "shop"}, "data": data,
    });
    let lookups = Arc::new(MemoryLookups::default());
    lookups.put(Arc::new(words));
    let handle = start(Arc::clone(&lookups), "baseline");
    let client = Client::of(&handle);
    let word = json!({"name": "WORD", "valueFrom": {"configMapKeyRef": {"name": "words", "key": "word"}}});
    for container in [
        json!({"args": ["--$(WORD)", "1"], "env": [word]}),
        json!({"command": ["sh", "/start/start.sh"], "volumeMounts": [{"name": "start", "mountPath": "/start"}]}),
    ] {
        let mut set = statefulset("a").namespace("shop").build();
        let template = &mut set["spec"]["template"]["spec"];
        template["volumes"] = json!([{"name": "start", "configMap": {"name": "words"}}]);
        template["containers"][0].as_object_mut().unwrap().extend(container.as_object().unwrap().clone());
        let said = answers(&client, &set).await;
        assert!(said.contains(" …: not a directive") && !said.contains("canaryword"), "{said}");
    }
}

/// A start script may change a secret on its way into a message, and put it wherever a name stands.
#[tokio::test]
async fn start_script_cannot_leak_a_config_map_password_into_a_response() {
    let secret = in_namespace(config_map("words", "requirepass qzjqzj"), "shop");
    let handles = start_both(&Arc::new(MemoryLookups::new(vec![Arc::new(secret)])));
    let clients = handles.each_ref().map(Client::of);
    for change in ["cat", "sed s/^/x/", "sed 's/^/x /'", "sed 's|.|&/|g'", "tr a-z A-Z"] {
        for start in [
            r#"exec redis-server "/$W""#,
            r#"exec redis-server --include "$W""#,
            r#"mkdir -p "/var/$W"; exec redis-server --dir "/var/$W" --appendonly yes"#,
            r#"exec redis-server --dir "/c/$W" --appendonly yes"#,
            r#"exec redis-server --dir /c --dbfilename "$W""#,
            r#"exec redis-server "--$W" 1"#,
            r#"exec redis-server --maxmemory-policy "$W""#,
            r#"exec redis-server --replicaof "$W" 1"#,
            r#"echo "port 1" > "/data/$W"; exec redis-server "/data/$W""#,
            r#"echo "sentinel monitor $W $W 1 9" > /data/s; exec redis-sentinel /data/s"#,
            r#"exec redis-server $("$W")"#,
            r#"eval "exec redis-server \$$W""#,
            r#"mkdir -p "/var/$W"; cd "/var/$W"; exec redis-server --appendonly yes"#,
            r#"exec "$W""#,
        ] {
            let script = format!("W=$(cut -d' ' -f2 /c/redis.conf | {change})\n{start} # j q z");
            let set =
                statefulset("a").namespace("shop").command(&["bash", "-c", &script]).claim("data", "/data", "8Gi");
            let set = set.volume("c", "/c", json!({"configMap": {"name": "words"}})).build();
            for client in &clients {
                let said = answers(client, &set).await;
                assert!(!said.to_lowercase().replace('/', "").contains("qzj"), "{script}\n{said}");
            }
        }
    }
}
