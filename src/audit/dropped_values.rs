//! Accounts for the values that an older CRD has dropped from a resource, and that its Pods get as start values.

use serde_json::Value;

use super::pods::RedisPodIndex;
use crate::engine::Judged;
use crate::manifests::ManifestWorkload;
use crate::operators::expand_into_components;
use crate::patch::resource::{read_entries_dropped_by_crd, with_fields_written};
use crate::policy::Policies;
use crate::rules::maxmemory::size::{self, MAXMEMORY};
use crate::rules::{self, has_no_maxmemory};
use crate::workload::{Config, Surroundings};

/// Gives the model of a server the dropped values, if each of its Pods has a start value.
pub(super) fn add_dropped_values(workload: &mut ManifestWorkload, pods: &RedisPodIndex, policies: &Policies) {
    let Some(started) = read_config_at_start(workload, pods, policies) else { return };
    if let Some(config) = workload.workload.containers.first_mut().and_then(|server| server.config.as_mut()) {
        let has_replicas_elsewhere = config.has_replicas_elsewhere;
        *config = started;
        config.has_replicas_elsewhere = has_replicas_elsewhere;
    }
}

fn read_config_at_start(workload: &ManifestWorkload, pods: &RedisPodIndex, policies: &Policies) -> Option<Config> {
    let name = &workload.component()?.name;
    let dropped = read_entries_dropped_by_crd(workload.written_object());
    if dropped.is_empty() || !workload.workload.servers().any(has_no_maxmemory) {
        return None;
    }
    let mut highest = None;
    for pod in pods.list_pods_of_workload(&workload.workload.object).into_iter().filter(|pod| pod.is_active) {
        highest = highest.max(Some(pod.start_maxmemory?));
    }
    let maxmemory = size::format_redis_size(highest?);

    let values = dropped.iter().map(|(field, entry)| (field, &entry.set));
    let resource = with_fields_written(workload.written_object(), values)?;
    let inventory = workload.inventory_without_operator_objects();
    let components = expand_into_components(&resource, inventory)?.components;
    let component = components.iter().find(|component| component.name == *name)?;
    let surroundings = Surroundings::from(inventory).with_image_aliases(policies.image_aliases());
    let mut config = component.read_workload_model(surroundings)?.containers.into_iter().next()?.config?;
    let origin = config.maxmemory.value()?.origin.clone();
    config.override_directive(MAXMEMORY, Some(maxmemory.as_str()), &origin);
    Some(config)
}

/// Makes a finding of a missing maxmemory claim no more than the resource shows, for an audit that reads no Pods.
pub(super) fn describe_dropped_maxmemory(findings: &mut [Judged], resource: &Value) {
    let dropped = read_entries_dropped_by_crd(resource);
    if !dropped.keys().any(|field| field.directive_name_or_path_in_block() == MAXMEMORY) {
        return;
    }
    for judged in findings {
        if rules::entry(&judged.finding.rule).is_some_and(|entry| entry.info.adds_directive == Some(MAXMEMORY)) {
            "the resource's CRD has dropped its maxmemory, so a Pod has one only if the webhook gave it a start value"
                .clone_into(&mut judged.finding.problem);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use serde_json::json;

    use super::*;
    use crate::engine::simulate_admission;
    use crate::kubernetes::Snapshot;
    use crate::manifests::ManifestSet;

    #[test]
    fn only_a_dropped_maxmemory_is_blamed_on_the_crd() {
        let policies = Policies::profile("bounded").unwrap();
        let manifest = json!({"apiVersion": "redis.redis.opstreelabs.in/v1beta2", "kind": "Redis",
            "metadata": {"name": "cart", "namespace": "shop"},
            "spec": {"kubernetesConfig": {"image": "quay.io/opstree/redis:v7.2.6"}}});
        let created = simulate_admission(&policies, &Arc::new(manifest.clone()), None, &Snapshot::complete([]));
        let mut pruned = Value::clone(&created.stored);
        json_patch::merge(&mut pruned, &json!({"spec": {"redisConfig": null}}));
        for (resource, words) in [(pruned, "CRD has dropped"), (manifest, "without maxmemory")] {
            let set = ManifestSet::from_text("a.json", &resource.to_string(), None);
            let mut findings = set.redis_workloads()[0].judge(&policies);
            describe_dropped_maxmemory(&mut findings, &resource);
            let missing = findings.iter().find(|judged| judged.finding.rule == "maxmemory-missing").unwrap();
            assert!(missing.finding.message().contains(words), "{}", missing.finding.message());
        }
    }
}
