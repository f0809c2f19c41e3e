//! Expands a `Dragonfly` into its StatefulSet and the Service of its master, as far as rules read them.

use serde_json::json;

use crate::kubernetes::text_at;
use crate::operators::component::CONTAINER;
use crate::operators::draft::{Draft, POD, metadata};
use crate::operators::expansion::Expansion;
use crate::operators::note::Note;
use crate::operators::resource::Resource;

/// The default image. The tag is omitted because it depends on the operator's version, which the resource does not
/// show.
const IMAGE: &str = "docker.dragonflydb.io/dragonflydb/dragonfly";
const SERVER: &str = "dragonfly";
const MEMCACHED_PORT: &str = "/spec/memcachedPort";
const CRON: &str = "/spec/snapshot/cron";

pub(super) fn expand(resource: &Resource) -> Expansion {
    let name = resource.name.name.as_str();
    let mut draft = Draft::new(resource, ("StatefulSet", name), "/spec");
    // `spec.replicas` has no default, so the operator creates no Pod if it is unset.
    draft.set("/spec/replicas", 0);
    draft.copy("/spec/replicas", "/spec/replicas");
    draft.facts.is_replicated = resource.number("/spec/replicas") > Some(1);
    draft
        .select(&json!({"app": name, "app.kubernetes.io/name": "dragonfly", "app.kubernetes.io/part-of": "dragonfly"}));
    add_server(&mut draft);
    add_security(&mut draft);
    let scheduling = ["affinity", "tolerations", "nodeSelector", "topologySpreadConstraints", "priorityClassName"];
    draft.copy_each(POD, "/spec", &scheduling);
    draft.append(&format!("{POD}/volumes"), "/spec/additionalVolumes");
    add_containers(&mut draft);
    add_service(&mut draft);
    Expansion::new(vec![draft.finish()], find_refused(resource))
}

/// Finds the snapshot settings that make the operator refuse to create or update Pods.
fn find_refused(resource: &Resource) -> Vec<Note> {
    const EXISTING: &str = "/spec/snapshot/existingPersistentVolumeClaimName";
    let has_template = resource.get("/spec/snapshot/persistentVolumeClaimSpec").is_some();
    if has_template && resource.has(EXISTING) {
        return vec![Note::refused(
            EXISTING,
            "is set beside persistentVolumeClaimSpec, so the operator makes and updates no Pods",
            "remove one of the two",
        )];
    }
    if resource.has(CRON) && !has_template && !resource.has(EXISTING) && !resource.has("/spec/snapshot/dir") {
        return vec![Note::refused(
            CRON,
            "has neither a claim nor a folder, so the operator makes and updates no Pods",
            "set persistentVolumeClaimSpec, existingPersistentVolumeClaimName or dir in spec.snapshot",
        )];
    }
    Vec::new()
}

fn memcached_port(resource: &Resource) -> Option<u64> {
    resource.number(MEMCACHED_PORT).filter(|port| *port > 0)
}

fn add_server(draft: &mut Draft) {
    let probe = json!({
        "exec": {"command": ["/bin/sh", "/usr/local/bin/healthcheck.sh"]},
        "initialDelaySeconds": 10, "periodSeconds": 10, "timeoutSeconds": 5, "failureThreshold": 3,
    });
    let server = json!({
        "name": SERVER, "image": draft.resource.text_or("/spec/image", IMAGE),
        "args": ["--admin_port=9999", "--admin_nopass"],
        "ports": [{"name": "redis", "containerPort": 6379}, {"name": "admin", "containerPort": 9999}],
        "livenessProbe": probe, "readinessProbe": probe,
    });
    draft.set(CONTAINER, server);
    draft.map(&format!("{CONTAINER}/image"), "/spec/image");
    draft.copy(&format!("{CONTAINER}/resources"), "/spec/resources");
    draft.append(&format!("{CONTAINER}/args"), "/spec/args");
    draft.append(&format!("{CONTAINER}/env"), "/spec/env");
    let resource = draft.resource;
    if let Some(port) = memcached_port(resource) {
        draft.push_from(&format!("{CONTAINER}/args"), format!("--memcached_port={port}"), MEMCACHED_PORT);
        draft.push_from(
            &format!("{CONTAINER}/ports"),
            json!({"name": "memcached", "containerPort": port}),
            MEMCACHED_PORT,
        );
    }
    if resource.has(CRON) {
        draft.push_from(&format!("{CONTAINER}/args"), format!("--snapshot_cron={}", resource.text_at(CRON)), CRON);
    }
}

/// Adds the flags and the variable for the password, the ACL file and TLS, after the user's own `args` and `env`.
fn add_security(draft: &mut Draft) {
    const PASSWORD: &str = "/spec/authentication/passwordFromSecret";
    const FLAGS: [(&str, &str); 6] = [
        ("/spec/aclFromSecret", "--aclfile=/var/lib/dragonfly/dragonfly.acl"),
        ("/spec/tlsSecretRef", "--no_tls_on_admin_port"),
        ("/spec/tlsSecretRef", "--tls"),
        ("/spec/tlsSecretRef", "--tls_cert_file=/etc/dragonfly-tls/tls.crt"),
        ("/spec/tlsSecretRef", "--tls_key_file=/etc/dragonfly-tls/tls.key"),
        ("/spec/authentication/clientCaCertSecret", "--tls_ca_cert_file=/etc/dragonfly/tls/ca.crt"),
    ];
    if let Some(secret) = draft.resource.get(PASSWORD) {
        let variable = json!({"name": "DFLY_requirepass", "valueFrom": {"secretKeyRef": secret}});
        draft.push_from(&format!("{CONTAINER}/env"), variable, PASSWORD);
    }
    for (field, flag) in FLAGS {
        if draft.resource.get(field).is_some() {
            draft.push_from(&format!("{CONTAINER}/args"), flag, field);
        }
    }
}

/// Adds the `additionalContainers`. An entry with the server container's name replaces that container entirely.
fn add_containers(draft: &mut Draft) {
    for (index, entry) in draft.resource.list("/spec/additionalContainers").iter().enumerate() {
        let field = format!("/spec/additionalContainers/{index}");
        if text_at(entry, "/name") != SERVER {
            let pointer = draft.push(&format!("{POD}/containers"), entry.clone());
            draft.map(&pointer, &field);
            continue;
        }
        draft.forget(CONTAINER);
        draft.copy(CONTAINER, &field);
    }
}

fn add_service(draft: &mut Draft) {
    let resource = draft.resource;
    let name = resource.text_or("/spec/serviceSpec/name", &resource.name.name);
    draft.facts.lacks_governing_service = name != resource.name.name;
    draft.set("/spec/serviceName", resource.name.name.as_str());
    let mut ports = vec![json!({"name": "redis", "port": 6379})];
    ports.extend(memcached_port(resource).map(|port| json!({"name": "memcached", "port": port})));
    let mut service = json!({
        "apiVersion": "v1", "kind": "Service", "metadata": metadata(resource, name),
        "spec": {
            "type": resource.text_or("/spec/serviceSpec/type", "ClusterIP"),
            "selector": draft.get("/spec/selector/matchLabels"), "ports": ports,
        },
    });
    json_patch::merge(
        &mut service,
        &json!({"metadata": {"annotations": resource.get("/spec/serviceSpec/annotations")}}),
    );
    draft.make(service, "/spec/serviceSpec/type");
}
