//! The law of caution: without `--new`, `--memory` or `--unsafe`, `fix` writes nothing that could lose a key or refuse a
//! write, in plain manifests, overlays and charts. Only a declared cache may lose its keys.

use serde_json::{Value, json};

use crate::support::random::Random;
use crate::support::releases::documents;
use crate::support::repository::Repository;
use crate::support::statefulset::{read_memory, statefulset};

const ROUNDS: usize = 48;
/// The words of the forecast for a change that can cost keys.
const HARMS: [&str; 4] = ["before you apply this", "is lost", "are lost", "it is unknown whether"];

#[derive(Debug, Clone, Copy)]
enum Layout {
    Plain,
    Overlays,
    Chart,
}

impl Layout {
    fn write(self, server: &Value) -> Option<Repository> {
        let manifest = serde_saphyr::to_string(server).unwrap();
        let files: &[(&str, &str)] = match self {
            Self::Plain => &[("redis.yaml", &manifest)],
            Self::Overlays => &[
                ("base/redis.yaml", &manifest),
                ("base/kustomization.yaml", "resources: [redis.yaml]\n"),
                ("prod/kustomization.yaml", "namespace: prod\nresources: [../base]\n"),
                ("test/kustomization.yaml", "namespace: test\nresources: [../base]\n"),
            ],
            Self::Chart => &[
                ("shop/Chart.yaml", "apiVersion: v2\nname: shop\nversion: 1.0.0\n"),
                ("shop/templates/a.yaml", &manifest),
            ],
        };
        Some(Repository::with_tools("fix::caution_law", files)?.committed())
    }

    /// Returns the Pod template, without the help of Plimsoll.
    fn render(self, repository: &Repository) -> Value {
        let build = match self {
            Self::Plain => "cat redis.yaml",
            Self::Overlays => "kustomize build prod",
            Self::Chart => "helm template shop",
        };
        documents(&repository.shell(build)).iter().find_map(|object| object.pointer("/spec/template").cloned()).unwrap()
    }
}

struct Server {
    object: Value,
    is_cache: bool,
    has_claim: bool,
}

fn draw_server(random: &mut Random) -> Server {
    let bound: &[&str] =
        random.pick(&[&[][..], &["--maxmemory", "100mb"], &["--maxmemory", "100mb"], &["--maxmemory", "500mb"]]);
    let policy = random.pick(&["", "allkeys-lru", "volatile-lru", "noeviction"]);
    let policy: &[&str] = if policy.is_empty() { &[] } else { &["--maxmemory-policy", policy] };
    let limit = json!({"requests": {"memory": "384Mi"}, "limits": {"memory": "512Mi"}});
    let resources = [&json!({}), &json!({"requests": {"memory": "512Mi"}}), &limit, &limit][random.below(4)].clone();
    let mut set = statefulset("cart")
        .image("redis:7.4.11")
        .args(&[bound, policy, &["--appendonly", "yes"]].concat())
        .container("resources", resources)
        .container("livenessProbe", json!({"exec": {"command": ["redis-cli", "ping"]}, "timeoutSeconds": 1}));
    let volume = random.pick(&["claim", "claim", "claim", "emptyDir", "none", "shared claim"]);
    set = match volume {
        "claim" => set.claim("data", "/data", "20Gi"),
        "emptyDir" => set.volume("data", "/data", json!({"emptyDir": {}})),
        "shared claim" => set.volume("data", "/data", json!({"persistentVolumeClaim": {"claimName": "data"}})),
        _ => set,
    };
    let mut object = if volume == "claim" { set.build() } else { set.build_as("Deployment") };
    let purpose = random.pick(&["", "", "queue", "store", "cache", "cache"]);
    if !purpose.is_empty() {
        object["metadata"]["annotations"] = json!({"plimsoll.dev/purpose": purpose});
    }
    Server { object, is_cache: purpose == "cache", has_claim: volume.ends_with("claim") }
}

#[test]
fn fix_writes_nothing_that_could_lose_a_key_or_refuse_a_write() {
    let mut random = Random::for_test(150);
    let (mut written, mut held) = ([0; 3], [0; 3]);
    for round in 0..ROUNDS {
        let layout = [Layout::Plain, Layout::Overlays, Layout::Chart][round % 3];
        let Server { object, is_cache, has_claim } = draw_server(&mut random);
        let Some(repository) = layout.write(&object) else { return };
        let before = layout.render(&repository);
        let said = repository.plimsoll(random.pick(&["fix .", "fix .", "fix . --suggested"])).out;
        let after = layout.render(&repository);
        let context = format!("{layout:?} {object}\n{said}");
        let (forecast, _) = said.split_once("Held back").unwrap_or((&said, ""));
        held[round % 3] += usize::from(forecast.len() < said.len());
        if after == before {
            continue;
        }
        written[round % 3] += 1;
        let ([old_limit, _, old_maxmemory], [limit, _, maxmemory]) = (read_memory(&before), read_memory(&after));
        assert!(forecast.contains("applying this") && !forecast.contains(HARMS[0]), "{context}");
        assert!(!has_claim || limit == old_limit, "a first limit over a claim: {context}");
        if is_cache {
            assert!(maxmemory == old_maxmemory || !after.to_string().contains("noeviction"), "{context}");
        } else {
            assert!(has_claim && object["kind"] == "StatefulSet", "a restart loses data: {context}");
            assert!(!HARMS.iter().any(|harm| forecast.contains(harm)), "{context}");
            assert!(maxmemory == old_maxmemory || old_maxmemory == "100mb", "a first or lower maxmemory: {context}");
        }
    }
    assert!(written.iter().chain(&held).all(|count| *count >= 2), "written {written:?}, held {held:?}");
}
