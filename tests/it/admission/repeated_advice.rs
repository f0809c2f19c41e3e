//! An update is told only what is new.

use serde_json::json;

use crate::support::api_in_memory::{ApiInMemory, Call};
use crate::support::settings::TestSettings;
use crate::support::statefulset::statefulset;

#[test]
fn old_findings_share_one_line_and_a_new_one_keeps_its_advice() {
    let api = ApiInMemory::new(TestSettings::recommended().policies());
    let server = statefulset("cart").namespace("shop").args(&["--appendonly", "yes"]);
    let created = api.admit(&server.clone().build(), Call::default());
    assert!(created.warnings.len() > 2, "{created:?}");
    let update = Call::update(&created.object, "helm");

    let warnings = api.admit(&server.clone().image("redis:7.4.11").build(), update).warnings;
    let [line] = warnings.as_slice() else { panic!("{warnings:?}") };
    assert!(line.contains("as before: cart") && line.contains("auth-missing"), "{line}");

    let probe = json!({"exec": {"command": ["redis-cli", "ping"]}, "periodSeconds": 1, "failureThreshold": 1});
    let warnings = api.admit(&server.container("livenessProbe", probe).build(), update).warnings;
    let (last, new) = warnings.split_last().unwrap();
    assert!(last.contains("as before") && new.iter().any(|warning| warning.contains("Probe")), "{warnings:?}");
}
