//! ConfigMaps and Services that come after their workload.

use serde_json::json;

use super::with_policy;
use crate::cluster::manifests::{list, sentinels, without_namespace};
use crate::cluster::webhook::{baseline, production};

const OFFICIAL_CONF: &str = include_str!("../../../fixtures/releases/official-conf.yaml");

#[test]
fn config_map_created_after_its_only_workload_gets_maxmemory() {
    let Some(webhook) = baseline("config_map_created_after_its_only_workload_gets_maxmemory") else { return };
    let cluster = webhook.cluster;
    let namespace = webhook.namespace("delivered");
    let objects = without_namespace(OFFICIAL_CONF);
    let of = |kind: &str| objects.iter().find(|object| object["kind"] == kind).unwrap().clone();
    let (mut deployment, map) = (of("Deployment"), of("ConfigMap"));
    let memory = json!({"requests": {"memory": "1Gi"}, "limits": {"memory": "1Gi"}});
    deployment["spec"]["template"]["spec"]["containers"][0]["resources"] = memory;
    let name = map["metadata"]["name"].as_str().unwrap().to_owned();
    cluster.apply(&namespace, &deployment.to_string());
    let spec = json!({"priority": 7001, "match": {"namespaces": [namespace]}, "delivery": "configmap"});
    let dry = || {
        let args = ["create", "--dry-run=server", "-n", &namespace, "-o", "json", "-f", "-"];
        cluster.kubectl(&args, &map.to_string()).done()
    };
    with_policy(cluster, "delivered", &spec, || {
        let seen = dry();
        if seen.contains("maxmemory 768mb") { Ok(()) } else { Err(seen) }
    });
    // With a second reader it would be written into what another one reads.
    let mut second = deployment.clone();
    second["metadata"]["name"] = json!("second");
    cluster.apply(&namespace, &second.to_string());
    assert!(!dry().contains("maxmemory 768mb"), "two workloads read it");
    cluster.kubectl(&["delete", "deployment/second", "-n", &namespace], "").done();
    cluster.apply(&namespace, &map.to_string());
    let stored = cluster.get("configmap", &namespace, &name);
    let texts = stored["data"].as_object().unwrap();
    assert!(texts.values().any(|text| text.as_str().unwrap().ends_with("maxmemory 768mb\n")), "{stored}");
    assert!(
        stored["metadata"]["annotations"]["plimsoll.dev/applied"].as_str().unwrap().contains(r#""via":"configmap""#)
    );
    cluster.apply(&namespace, &map.to_string());
    let again = cluster.get("configmap", &namespace, &name);
    assert_eq!(again["data"], stored["data"], "the same manifest again");
    cluster.kubectl(&["delete", "redispolicy", "delivered"], "").done();
}

#[test]
fn a_service_that_is_not_made_headless_is_warned_of() {
    let Some(webhook) = production("a_service_that_is_not_made_headless_is_warned_of") else { return };
    let cluster = webhook.cluster;
    let namespace = webhook.namespace("governing");
    let objects = sentinels(|_| ());
    cluster.apply(&namespace, &list(&[objects[0].clone(), objects[2].clone()]));
    // Headless, this port would lead nowhere.
    let mut service = objects[1].clone();
    service["spec"].as_object_mut().unwrap().remove("clusterIP");
    service["spec"]["ports"] = json!([{"name": "redis", "port": 6380, "targetPort": 6379}]);
    let told = cluster.apply(&namespace, &service.to_string()).stderr;
    assert!(told.contains("Warning: governing-service-not-headless: "), "{told}");
    assert_ne!(cluster.get("service", &namespace, "votes")["spec"]["clusterIP"], "None");
}
