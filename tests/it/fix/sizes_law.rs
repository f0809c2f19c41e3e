//! Each memory limit that `size` or `fix` advises passes `check --before` and the webhook. The sizes of `adopt` and the audit
//! need a running server: `adopt::tests::first_limits` and `node::adopt::printed` hold them against both.

use std::sync::Arc;

use serde_json::{Value, json};

use crate::support::namespace::Namespace;
use crate::support::releases::documents;
use crate::support::repository::Repository;
use crate::support::settings::{PROFILES, TestSettings};
use crate::support::statefulset::statefulset;

fn read_fixed(repository: &Repository) -> Value {
    documents(&std::fs::read_to_string(repository.root().join("after.yaml")).unwrap()).remove(0)
}

/// Lists the limit that the command from `fix --suggested` writes, and then those of `size`.
fn list_advised_limits(repository: &Repository) -> Vec<String> {
    let printed = repository.plimsoll("fix after.yaml --suggested").out;
    let (_, rest) = printed.split_once("  run `plimsoll ").unwrap_or_else(|| panic!("{printed}"));
    assert_eq!(repository.plimsoll(rest.split('`').next().unwrap()).code, 0);
    let fixed = read_fixed(repository);
    let written = fixed["spec"]["template"]["spec"]["containers"][0]["resources"]["limits"]["memory"].as_str();
    let mut limits = vec![written.unwrap_or_else(|| panic!("{printed}")).to_owned()];
    for data in ["21mb", "150mb", "3gb"] {
        let sizes = repository.plimsoll(&format!("size --data {data} -o json")).json();
        limits.push(sizes["resources"]["limits"]["memory"].as_str().unwrap().to_owned());
    }
    limits
}

#[track_caller]
fn assert_limit_passes(repository: &Repository, settings: TestSettings, running: &Value, limit: &str) {
    repository.write("after.yaml", &serde_saphyr::to_string(running).unwrap());
    assert_eq!(repository.plimsoll(&format!("fix after.yaml --workload shop/jobs --memory {limit}")).code, 0);
    let gate = repository.check("after.yaml --before before.yaml");
    assert_eq!(gate.code, 0, "{limit} under {settings:?}: {}{}", gate.out, gate.err);

    let fixed = read_fixed(repository);
    let (stored, verdict) = Namespace::new(settings).apply(&fixed, Some(&Arc::new(running.clone())));
    assert_eq!(verdict.denial, None, "{limit} under {settings:?}");
    let server = &stored["spec"]["template"]["spec"]["containers"][0];
    assert!(
        server["args"].to_string().contains("--maxmemory") && server["resources"]["limits"]["memory"].is_string(),
        "{server}"
    );
}

#[test]
fn advised_limits_agree_and_pass_the_gate_and_the_webhook() {
    for settings in PROFILES.map(TestSettings::profile) {
        let own = if ["bounded", "resilient"].contains(&settings.profile) { "512Mi" } else { "256Mi" };
        for (resources, default, smallest) in [
            (json!({}), "", own),
            (json!({"requests": {"memory": "32Mi"}}), "", own),
            (json!({}), "default-memory = '384Mi'\n", "384Mi"),
        ] {
            let running = statefulset("jobs")
                .namespace("shop")
                .claim("data", "/data", "100Gi")
                .container("resources", resources)
                .build();
            let manifest = serde_saphyr::to_string(&running).unwrap();
            let toml = format!("{default}{}", settings.toml());
            let repository =
                Repository::new(&[("before.yaml", &manifest), ("after.yaml", &manifest), ("plimsoll.toml", &toml)]);
            let limits = list_advised_limits(&repository);
            assert_eq!(limits[..2], [smallest; 2], "{settings:?}");
            for limit in &limits[1..] {
                assert_limit_passes(&repository, settings, &running, limit);
            }
        }
    }
}
