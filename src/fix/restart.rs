//! Compares a workload before and after an edit, to detect Pod restarts that gain too little, or that must not coincide
//! with another workload's restart.

use serde_json::Value;

use super::measure::read_nonzero_maxmemory_bytes;
use crate::kubernetes::{Pointer, list_differing_fields};
use crate::manifests::ManifestWorkload;
use crate::redis::{Word, has_placeholder};
use crate::rules::{self, Edit, Finding, MAXMEMORY_POLICY, Severity, StartVariant};
use crate::workload::{Container, Topology, Workload};

/// The eviction policy of a server that sets none.
const DEFAULT_EVICTION_POLICY: &str = "noeviction";

/// Returns true if the edit changes the Pod template only by CPU values or by writing out the default eviction policy.
pub(super) fn causes_needless_restart(old: &ManifestWorkload, new: &ManifestWorkload) -> bool {
    let mut writes_default = false;
    for (old_server, new_server) in old.workload.redis_containers().zip(new.workload.redis_containers()) {
        let is_default = find_newly_set_eviction_policy(old_server, new_server) == Some(DEFAULT_EVICTION_POLICY);
        let skipped = is_default.then_some(MAXMEMORY_POLICY);
        if list_directives(old_server, skipped) != list_directives(new_server, skipped) {
            return false;
        }
        writes_default |= is_default;
    }
    let mut places = list_differing_fields(old.object(), new.object());
    places.retain(|place| place.is_within(&new.workload.template));
    let is_minor = |place: &Pointer| {
        is_cpu_resource_change(place, old.object()) || (writes_default && is_field_that_may_deliver_directive(place))
    };
    (writes_default || !places.is_empty()) && places.iter().all(is_minor)
}

/// Returns true for a fix that is worth no restart by itself: one of a finding of severity info or about the CPU, or one
/// that writes out the default eviction policy.
pub(super) fn is_minor_fix(finding: &Finding, edits: &[Edit]) -> bool {
    let is_added = rules::entry(&finding.rule).is_some_and(|entry| entry.info.adds_directive == Some(MAXMEMORY_POLICY));
    finding.severity == Severity::Info
        || rules::entry(&finding.rule).is_some_and(|entry| entry.info.group == "cpu")
        || (is_added && matches!(edits, [Edit::Directive { value, .. }] if value == DEFAULT_EVICTION_POLICY))
}

/// Returns true if the edit gives a server its first eviction policy, which has no effect without a maxmemory.
pub(super) fn adds_eviction_policy_without_maxmemory(old: &Container, new: &Container) -> bool {
    find_newly_set_eviction_policy(old, new).is_some() && lacks_maxmemory(new)
}

pub(super) fn lacks_maxmemory(server: &Container) -> bool {
    read_nonzero_maxmemory_bytes(server).is_none()
        && server.config.as_ref().is_some_and(|config| config.maxmemory.is_known())
}

/// Returns true if `sentinel_workload` has only Sentinels, and they may monitor the servers of `server_workload`.
pub(super) fn may_sentinels_monitor(sentinel_workload: &Workload, server_workload: &Workload) -> bool {
    let Some(sentinels) = &sentinel_workload.sentinels else { return false };
    if sentinel_workload.servers().next().is_some()
        || server_workload.servers().next().is_none()
        || server_workload.topology == Topology::Cluster
    {
        return false;
    }
    if let Some(known) = &server_workload.watched_by
        && *known == sentinel_workload.object
    {
        return true;
    }
    let mut hosts = sentinels.masters.iter().map(|master| master.host.as_str());
    let namespace = server_workload.object.namespace.as_str();
    if namespace != sentinel_workload.object.namespace {
        return hosts.any(|host| host.split('.').skip(1).any(|label| label == namespace));
    }
    // A master may look standalone if its replicas are in another workload.
    server_workload.topology != Topology::Standalone || hosts.all(|host| has_placeholder(host.as_bytes()))
}

fn find_newly_set_eviction_policy<'a>(old: &Container, new: &'a Container) -> Option<&'a str> {
    if !old.config.as_ref()?.maxmemory_policy.is_unset() {
        return None;
    }
    Some(&new.config.as_ref()?.maxmemory_policy.value()?.value)
}

fn list_directives<'a>(redis: &'a Container, skipped_directive: Option<&str>) -> Vec<(&'a str, &'a [Word])> {
    let mut directives = Vec::new();
    for line in StartVariant::list_for_container(redis).flat_map(StartVariant::known_config_lines) {
        if Some(&*line.name) != skipped_directive {
            directives.push((&*line.name, line.words.as_slice()));
        }
    }
    directives
}

/// Returns true if the changed field is a CPU request or limit. A removed `ephemeral-storage` also counts, because a
/// chart's resource preset loses it when explicit CPU values replace the preset.
fn is_cpu_resource_change(place: &Pointer, old_object: &Value) -> bool {
    let is_dropped_storage = place.as_str().ends_with("/ephemeral-storage") && place.find(old_object).is_some();
    place.as_str().contains("/resources/") && (place.as_str().ends_with("/cpu") || is_dropped_storage)
}

/// Returns true if adding a directive may change this field: `args`, `command`, `env`, or an annotation, which may
/// contain a ConfigMap's checksum.
fn is_field_that_may_deliver_directive(place: &Pointer) -> bool {
    let mut keys = place.segments().skip_while(|key| key != "containers" && key != "metadata");
    match keys.next().as_deref() {
        Some("containers") => matches!(keys.nth(1).as_deref(), Some("args" | "command" | "env")),
        Some(_) => keys.next().as_deref() == Some("annotations"),
        None => false,
    }
}

#[cfg(test)]
mod tests {
    use super::causes_needless_restart;
    use crate::manifests::ManifestSet;

    fn read_deployment(fields: &str) -> ManifestSet {
        let text = format!(
            "{{apiVersion: apps/v1, kind: Deployment, metadata: {{name: a}}, \
             spec: {{template: {{spec: {{containers: [{{name: redis, image: 'redis:8.2.9', {fields}}}]}}}}}}}}"
        );
        ManifestSet::from_text("a.yaml", &text, None)
    }

    #[test]
    fn restart_is_needless_only_for_cpu_values_and_the_default_policy() {
        let evicting = "args: [--maxmemory-policy, allkeys-lru]";
        let keeping = "args: [--maxmemory-policy, noeviction]";
        for (old, new, expected) in [
            ("args: []", keeping, true),
            ("args: []", "args: [], resources: {requests: {cpu: 250m}}", true),
            ("args: []", "args: [--maxmemory-policy, noeviction], resources: {limits: {cpu: 1}}", true),
            ("args: []", evicting, false),
            (evicting, keeping, false),
            ("args: []", "args: [--maxmemory-policy, noeviction, --maxmemory, 1gb]", false),
            ("args: []", "args: [], resources: {requests: {cpu: 250m, memory: 1Gi}}", false),
            ("args: []", "args: [--maxmemory-policy, noeviction], readinessProbe: {tcpSocket: {port: 6379}}", false),
        ] {
            let sets = [read_deployment(old), read_deployment(new)];
            assert_eq!(
                causes_needless_restart(&sets[0].redis_workloads()[0], &sets[1].redis_workloads()[0]),
                expected,
                "{old} to {new}"
            );
        }
    }
}
