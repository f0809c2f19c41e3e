//! Expands a `Dragonfly` into its StatefulSet and the Service of its master, as far as rules read them.

use serde_json::json;

use crate::kubernetes::text_at;
use crate::operators::component::CONTAINER;
use crate::operators::draft::{ComponentDraft, POD, metadata_in_resource_namespace};
use crate::operators::expansion::Expansion;
use crate::operators::note::FieldNote;
use crate::operators::resource::OperatorResource;

/// The default image. The tag is omitted because it depends on the operator's version, which the resource does not
/// show.
const IMAGE: &str = "docker.dragonflydb.io/dragonflydb/dragonfly";
const SERVER: &str = "dragonfly";
const MEMCACHED_PORT: &str = "/spec/memcachedPort";
const CRON: &str = "/spec/snapshot/cron";

pub(super) fn expand_into_components(resource: &OperatorResource) -> Expansion {
    let name = resource.name.name.as_str();
    let mut draft = ComponentDraft::new(resource, ("StatefulSet", name), "/spec");
    // `spec.replicas` has no default, so the operator creates no Pod if it is unset.
    draft.set_value_at("/spec/replicas", 0);
    draft.copy_field_from_resource("/spec/replicas", "/spec/replicas");
    draft.facts.is_replicated = resource.number_at("/spec/replicas") > Some(1);
    draft.set_selector_and_pod_labels(
        &json!({"app": name, "app.kubernetes.io/name": "dragonfly", "app.kubernetes.io/part-of": "dragonfly"}),
    );
    add_server_container(&mut draft);
    add_password_acl_and_tls_flags(&mut draft);
    let scheduling = ["affinity", "tolerations", "nodeSelector", "topologySpreadConstraints", "priorityClassName"];
    draft.copy_named_fields_from_block(POD, "/spec", &scheduling);
    draft.append_items_from_resource_list(&format!("{POD}/volumes"), "/spec/additionalVolumes");
    add_additional_containers_or_replace_server(&mut draft);
    generate_master_service(&mut draft);
    Expansion::new(vec![draft.into_component()], find_refused_snapshot_fields(resource))
}

/// Finds the snapshot settings that make the operator refuse to create or update Pods.
fn find_refused_snapshot_fields(resource: &OperatorResource) -> Vec<FieldNote> {
    const EXISTING: &str = "/spec/snapshot/existingPersistentVolumeClaimName";
    let has_template = resource.non_null_value_at("/spec/snapshot/persistentVolumeClaimSpec").is_some();
    if has_template && resource.has_non_empty_value_at(EXISTING) {
        return vec![FieldNote::for_refused_field(
            EXISTING,
            "is set beside persistentVolumeClaimSpec, so the operator makes and updates no Pods",
            "remove one of the two",
        )];
    }
    if resource.has_non_empty_value_at(CRON)
        && !has_template
        && !resource.has_non_empty_value_at(EXISTING)
        && !resource.has_non_empty_value_at("/spec/snapshot/dir")
    {
        return vec![FieldNote::for_refused_field(
            CRON,
            "has neither a claim nor a folder, so the operator makes and updates no Pods",
            "set persistentVolumeClaimSpec, existingPersistentVolumeClaimName or dir in spec.snapshot",
        )];
    }
    Vec::new()
}

fn memcached_port(resource: &OperatorResource) -> Option<u64> {
    resource.number_at(MEMCACHED_PORT).filter(|port| *port > 0)
}

fn add_server_container(draft: &mut ComponentDraft) {
    let probe = json!({
        "exec": {"command": ["/bin/sh", "/usr/local/bin/healthcheck.sh"]},
        "initialDelaySeconds": 10, "periodSeconds": 10, "timeoutSeconds": 5, "failureThreshold": 3,
    });
    let server = json!({
        "name": SERVER, "image": draft.resource.text_at_or_default("/spec/image", IMAGE),
        "args": ["--admin_port=9999", "--admin_nopass"],
        "ports": [{"name": "redis", "containerPort": 6379}, {"name": "admin", "containerPort": 9999}],
        "livenessProbe": probe, "readinessProbe": probe,
    });
    draft.set_value_at(CONTAINER, server);
    draft.record_copied_from_field(&format!("{CONTAINER}/image"), "/spec/image");
    draft.copy_field_from_resource(&format!("{CONTAINER}/resources"), "/spec/resources");
    draft.append_items_from_resource_list(&format!("{CONTAINER}/args"), "/spec/args");
    draft.append_items_from_resource_list(&format!("{CONTAINER}/env"), "/spec/env");
    let resource = draft.resource;
    if let Some(port) = memcached_port(resource) {
        draft.push_item_derived_from_field(
            &format!("{CONTAINER}/args"),
            format!("--memcached_port={port}"),
            MEMCACHED_PORT,
        );
        draft.push_item_derived_from_field(
            &format!("{CONTAINER}/ports"),
            json!({"name": "memcached", "containerPort": port}),
            MEMCACHED_PORT,
        );
    }
    if resource.has_non_empty_value_at(CRON) {
        draft.push_item_derived_from_field(
            &format!("{CONTAINER}/args"),
            format!("--snapshot_cron={}", resource.text_at(CRON)),
            CRON,
        );
    }
}

/// Adds the flags and the variable for the password, the ACL file and TLS, after the user's own `args` and `env`.
fn add_password_acl_and_tls_flags(draft: &mut ComponentDraft) {
    const PASSWORD: &str = "/spec/authentication/passwordFromSecret";
    const FLAGS: [(&str, &str); 6] = [
        ("/spec/aclFromSecret", "--aclfile=/var/lib/dragonfly/dragonfly.acl"),
        ("/spec/tlsSecretRef", "--no_tls_on_admin_port"),
        ("/spec/tlsSecretRef", "--tls"),
        ("/spec/tlsSecretRef", "--tls_cert_file=/etc/dragonfly-tls/tls.crt"),
        ("/spec/tlsSecretRef", "--tls_key_file=/etc/dragonfly-tls/tls.key"),
        ("/spec/authentication/clientCaCertSecret", "--tls_ca_cert_file=/etc/dragonfly/tls/ca.crt"),
    ];
    if let Some(secret) = draft.resource.non_null_value_at(PASSWORD) {
        let variable = json!({"name": "DFLY_requirepass", "valueFrom": {"secretKeyRef": secret}});
        draft.push_item_derived_from_field(&format!("{CONTAINER}/env"), variable, PASSWORD);
    }
    for (field, flag) in FLAGS {
        if draft.resource.non_null_value_at(field).is_some() {
            draft.push_item_derived_from_field(&format!("{CONTAINER}/args"), flag, field);
        }
    }
}

/// Adds the `additionalContainers`. An entry with the server container's name replaces that container entirely.
fn add_additional_containers_or_replace_server(draft: &mut ComponentDraft) {
    for (index, entry) in draft.resource.list_at("/spec/additionalContainers").iter().enumerate() {
        let field = format!("/spec/additionalContainers/{index}");
        if text_at(entry, "/name") != SERVER {
            let pointer = draft.push_item_and_return_pointer(&format!("{POD}/containers"), entry.clone());
            draft.record_copied_from_field(&pointer, &field);
            continue;
        }
        draft.forget_source_fields_of_values_below(CONTAINER);
        draft.copy_field_from_resource(CONTAINER, &field);
    }
}

fn generate_master_service(draft: &mut ComponentDraft) {
    let resource = draft.resource;
    let name = resource.text_at_or_default("/spec/serviceSpec/name", &resource.name.name);
    draft.facts.lacks_governing_service = name != resource.name.name;
    draft.set_value_at("/spec/serviceName", resource.name.name.as_str());
    let mut ports = vec![json!({"name": "redis", "port": 6379})];
    ports.extend(memcached_port(resource).map(|port| json!({"name": "memcached", "port": port})));
    let mut service = json!({
        "apiVersion": "v1", "kind": "Service", "metadata": metadata_in_resource_namespace(resource, name),
        "spec": {
            "type": resource.text_at_or_default("/spec/serviceSpec/type", "ClusterIP"),
            "selector": draft.value_at("/spec/selector/matchLabels"), "ports": ports,
        },
    });
    json_patch::merge(
        &mut service,
        &json!({"metadata": {"annotations": resource.non_null_value_at("/spec/serviceSpec/annotations")}}),
    );
    draft.add_generated_object(service, "/spec/serviceSpec/type");
}
