//! What the README says about the webhook, under the default settings.

use std::fs;

use serde_json::{Value, json};

use crate::support::api_in_memory::{Admitted, ApiInMemory, Call};
use crate::support::command::root;
use crate::support::releases::documents;
use crate::support::settings::TestSettings;
use crate::support::statefulset::{StatefulSet, headless_service, read_memory, statefulset};

fn read(path: &str) -> String {
    fs::read_to_string(root().join(path)).unwrap()
}

fn admit(object: &Value) -> Admitted {
    let api = ApiInMemory::new(TestSettings::recommended().policies());
    let mut service = headless_service("cart");
    service["spec"]["clusterIP"] = json!("10.0.0.1");
    api.put(&service);
    api.admit(object, Call::default())
}

fn cart() -> StatefulSet {
    statefulset("cart").namespace("shop")
}

fn unlimited(resources: Value) -> StatefulSet {
    cart().container("resources", resources)
}

enum Outcome {
    /// The limit and the maxmemory.
    Patched(&'static str, &'static str),
    Raised(&'static str, Value),
    Refused(&'static str),
    Advised(&'static str),
}

/// Returns the cases of the row that begins with these words.
fn list_cases(row: &str) -> Vec<(StatefulSet, Outcome)> {
    let probe = json!({"exec": {"command": ["redis-cli", "ping"]}, "timeoutSeconds": 1});
    match row.split(' ').take(3).collect::<Vec<_>>().join(" ").as_str() {
        "a memory limit," => vec![(cart(), Outcome::Patched("1Gi", "481mb"))],
        "neither a memory" => vec![
            (unlimited(json!({})), Outcome::Patched("512Mi", "238mb")),
            (unlimited(json!({"requests": {"memory": "1Gi"}})), Outcome::Patched("1Gi", "481mb")),
        ],
        "its own `maxmemory`," => {
            vec![(unlimited(json!({})).args(&["--maxmemory", "481mb"]), Outcome::Patched("1023Mi", "481mb"))]
        }
        "a memory request" => vec![
            (cart().request("256Mi"), Outcome::Raised("/resources/requests/memory", json!("1Gi"))),
            (cart().container("readinessProbe", probe), Outcome::Raised("/readinessProbe/timeoutSeconds", json!(5))),
        ],
        "no memory limit," => {
            let refused = |server: StatefulSet| (server, Outcome::Refused("memory-limit-missing"));
            vec![
                refused(unlimited(json!({})).args(&["--replicaof", "192.0.2.1", "6379"])),
                refused(unlimited(json!({})).args(&["--maxmemory-policy", "allkeys-lru"])),
                refused(unlimited(json!({})).image("registry.example.com/team/redis:7.4")),
            ]
        }
        "a `maxmemory` above" => vec![
            (cart().args(&["--maxmemory", "769mb"]), Outcome::Refused("maxmemory-above-ratio")),
            (cart().args(&["--maxmemory", "768mb"]), Outcome::Patched("1Gi", "768mb")),
        ],
        "a configuration that" => vec![
            (cart().args(&["/etc/redis/none.conf"]), Outcome::Refused("file-missing")),
            (cart().args(&["--timeout", "never"]), Outcome::Refused("config-not-accepted")),
            (cart().args(&["--bind", "127.0.0.1"]), Outcome::Refused("unreachable-by-clients")),
        ],
        "Pods that find" => {
            let script = "[ $HOSTNAME = cart-0 ] || set -- --replicaof cart-0.cart 6379; exec redis-server \"$@\"";
            vec![(
                cart().replicas(2).command(&["sh", "-c", script]),
                Outcome::Refused("governing-service-not-headless"),
            )]
        }
        "no password, no" => {
            vec![(cart(), Outcome::Advised("auth-missing")), (cart(), Outcome::Advised("storage-ephemeral"))]
        }
        _ => panic!("the row `{row}` has no case"),
    }
}

#[test]
fn each_row_of_the_table_is_what_the_webhook_does() {
    let readme = read("README.md");
    let rows = readme.lines().skip_while(|line| !line.starts_with("| a new Redis with")).skip(2);
    let rows: Vec<&str> = rows.take_while(|line| line.starts_with('|')).collect();
    assert_eq!(rows.len(), 9);
    for row in rows {
        for (index, (server, outcome)) in list_cases(row.trim_start_matches("| ")).into_iter().enumerate() {
            let admitted = admit(&server.build());
            let (template, denial) = (&admitted.object["spec"]["template"], admitted.denial.as_deref());
            let (word, holds) = match outcome {
                Outcome::Patched(limit, maxmemory) => {
                    let [written_limit, _, written] = read_memory(template);
                    ("patched", denial.is_none() && [written_limit, written] == [limit, maxmemory])
                }
                Outcome::Raised(at, value) => {
                    ("patched", denial.is_none() && template["spec"]["containers"][0].pointer(at) == Some(&value))
                }
                Outcome::Refused(rule) => ("refused", denial.is_some_and(|denial| denial.contains(rule))),
                Outcome::Advised(rule) => ("advice", denial.is_none() && admitted.warnings.concat().contains(rule)),
            };
            assert!(holds && (index > 0 || row.contains(&format!("**{word}**"))), "{row}\n{admitted:?}");
        }
    }
}

#[test]
fn a_server_on_a_host_path_needs_its_own_limit() {
    let on_host = |server: StatefulSet| server.volume("data", "/data", json!({"hostPath": {"path": "/srv/redis"}}));
    let own = ["--maxmemory", "481mb"];
    assert!(admit(&on_host(unlimited(json!({})).args(&own)).build()).denial.is_some());
    assert_eq!(admit(&on_host(cart().args(&own)).build()).denial, None);
}

#[test]
fn the_first_example_has_all_warnings() {
    let admitted = admit(&documents(&read("tests/fixtures/readme/pages.yaml"))[0]);
    let readme = read("README.md");
    let shown: Vec<&str> = readme.lines().filter_map(|line| line.strip_prefix("Warning: ")).collect();
    assert_eq!(admitted.warnings, shown);
}
