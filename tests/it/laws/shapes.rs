//! However its owner mounts a configuration, Plimsoll reads it rightly or not at all, and never overrides it.

use std::path::Path;
use std::sync::Arc;

use plimsoll::kubernetes::Snapshot;
use plimsoll::workload::{Config, Workload};
use serde_json::Value;

use crate::support::api_in_memory::{ApiInMemory, Call};
use crate::support::left_out::is_test_all;
use crate::support::random::Random;
use crate::support::settings::TestSettings;
use crate::support::shapes::{OWN_MAXMEMORY, OWN_POLICY, Shape, Volume, list_shapes};
use crate::support::statefulset::in_namespace;

fn read_config(pod: &Value, config_map: &Value) -> Option<Config> {
    let snapshot = Snapshot::complete([&Arc::new(config_map.clone())]);
    Workload::read(pod, &snapshot)?.containers.remove(0).config
}

/// Returns true if the server gets Plimsoll's maxmemory, or else the law that the shape breaks.
fn check_laws(api: &ApiInMemory, shape: &Shape) -> Result<bool, String> {
    let [config_map, _, pod] = shape.list_objects("pages", Path::new("/srv/pages")).map(|it| in_namespace(it, "shop"));
    api.put(&config_map);
    let admitted = api.admit(&pod, Call::default());
    let is_left_alone = admitted.denial.is_none() && admitted.object["spec"] == pod["spec"];
    let Some(own) = read_config(&pod, &config_map) else {
        return if is_left_alone {
            Ok(false)
        } else {
            Err(format!("changed although its role is unknown: {admitted:?}"))
        };
    };
    let maxmemory = own.maxmemory.value().map(|setting| setting.value);
    let policy = own.maxmemory_policy.value().map(|setting| setting.value.as_str());
    if (own.maxmemory.is_known() && maxmemory != shape.has_maxmemory.then_some(OWN_MAXMEMORY))
        || (own.maxmemory_policy.is_known() && policy != Some(OWN_POLICY))
        || own.directive("requirepass").is_unset()
    {
        return Err(format!("misread as maxmemory {maxmemory:?} and policy {policy:?}"));
    }

    let mark = admitted.object["metadata"]["annotations"]["plimsoll.dev/applied"].as_str().unwrap_or_default();
    let is_bounded = mark.contains("\"redis/maxmemory\"");
    if (is_bounded && shape.has_maxmemory) || mark.contains("redis/maxmemory-policy") || mark.contains("requirepass") {
        return Err(format!("overridden: {mark}"));
    }
    if admitted.warnings.iter().any(|warning| warning.starts_with("auth-missing")) {
        return Err("its password is overlooked".to_owned());
    }

    if own.maxmemory.is_unknown() && !is_left_alone {
        return Err(format!("refused or changed although it is unread: {admitted:?}"));
    }
    let patched = read_config(&admitted.object, &config_map).unwrap();
    if !patched.problems.is_empty() || patched.maxmemory_policy.value().map(|setting| setting.value.as_str()) != policy
    {
        return Err(format!("starts otherwise: {:?} {}", patched.problems, admitted.object["spec"]));
    }
    Ok(is_bounded)
}

#[test]
fn mounted_configuration_is_read_rightly_or_left_alone() {
    let api = ApiInMemory::new(TestSettings::recommended().policies());
    let mut random = Random::for_test(1);
    let mut shapes = list_shapes();
    shapes.retain(|_| is_test_all() || random.below(6) == 0);
    let (mut faults, mut bounded) = (Vec::new(), Vec::new());
    for shape in &shapes {
        match check_laws(&api, shape) {
            Ok(is_bounded) => bounded.extend(is_bounded.then_some(shape.volume)),
            Err(fault) => faults.push(format!("{shape:?}: {fault}")),
        }
    }
    assert!(faults.is_empty(), "{} of {} shapes:\n{}", faults.len(), shapes.len(), faults.join("\n"));
    let is_copied = bounded.iter().any(|volume| matches!(volume, Volume::Copy(Volume::ConfigMap, _)));
    assert!(bounded.contains(&Volume::ConfigMap) && is_copied, "a readable file must stay readable");
}
