//! The value `policies` with Helm 3 and 4, beginning in a cluster that lacks the definitions.

use serde_json::Value;

use super::lifecycle::exclusive;
use crate::support::chart::{CHART, ChartRelease, SYSTEM, await_nothing_installed, delete_definitions, helms};
use crate::support::control_plane::ControlPlane;

const FIRST: &str = "policies.kept.priority=1,policies.changed.priority=2,policies.changed.extends=cache,\
    policies.dropped.priority=3";
const SECOND: &str = "policies.kept.priority=1,policies.changed.priority=20,policies.added.priority=4";

/// Lists each policy as its name, priority and profile.
fn policies(cluster: &ControlPlane) -> String {
    let fields = "-o=jsonpath={range .items[*]}{.metadata.name}:{.spec.priority}{.spec.extends} {end}";
    cluster.kubectl(&["get", "redispolicies", fields], "").done().trim().to_owned()
}

fn uid(cluster: &ControlPlane, policy: &str) -> Value {
    cluster.get("redispolicy", SYSTEM, policy)["metadata"]["uid"].clone()
}

#[test]
fn policies_match_the_values_across_install_upgrade_and_rollback() {
    const TEST: &str = "policies_match_the_values_across_install_upgrade_and_rollback";
    const AFTER_FIRST: &str = "changed:2cache dropped:3 kept:1";
    const AFTER_SECOND: &str = "added:4 changed:20 kept:1";
    let Some(cluster) = exclusive(TEST) else { return };
    for helm in helms(TEST) {
        let release = ChartRelease::usual(&cluster, helm);
        release.run("install", &[CHART, "--create-namespace", "--set", FIRST]).done();
        assert_eq!(policies(&cluster), AFTER_FIRST, "{helm}");
        let kept = uid(&cluster, "kept");
        release.run("upgrade", &[CHART, "--set", SECOND]).done();
        assert_eq!(policies(&cluster), AFTER_SECOND, "{helm}");
        assert_eq!(uid(&cluster, "kept"), kept, "{helm} left a gap in a policy that did not change");
        release.run("rollback", &["1"]).done();
        assert_eq!(policies(&cluster), AFTER_FIRST, "{helm}");
        release.run("rollback", &["2"]).done();
        assert_eq!(policies(&cluster), AFTER_SECOND, "{helm}");
        release.set("policies.kept=null,policies.added.priority=5");
        assert_eq!(policies(&cluster), "added:5 changed:20", "{helm}");
        release.run("uninstall", &[]).done();
        assert_eq!(policies(&cluster), "", "{helm}");
        delete_definitions(&cluster);

        release.run("install", &[CHART, "--set", FIRST]).done();
        release.run("uninstall", &[]).done();
        assert_eq!(policies(&cluster), "", "{helm}, without an upgrade");
        await_nothing_installed(&cluster);
        delete_definitions(&cluster);
    }
}
