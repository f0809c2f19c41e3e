//! Builds a fragment of a StatefulSet that has the recommended sizes.

use serde_json::{Value, json};

use super::explain::{describe_load, describe_memory_calculation, list_sizing_notes};
use super::load::TopologyKind;
use super::sizes::{RecommendedSizes, format_byte_quantity, sentinel_resources};
use crate::purpose::PURPOSE;
use crate::rules::advice::lines::format_create_password_secret_command;

/// A YAML document with the comments that precede it.
pub(crate) struct CommentedDocument {
    pub(crate) comments: Vec<String>,
    pub(crate) body: Value,
}

impl CommentedDocument {
    /// Creates a document whose comments describe the load and the memory calculation, followed by notes and `remarks`.
    pub(super) fn with_sizing_comments(sizes: &RecommendedSizes, remarks: Vec<String>, body: Value) -> Self {
        let mut comments = vec![describe_load(&sizes.load), describe_memory_calculation(sizes)];
        comments.extend(list_sizing_notes(sizes).into_iter().chain(remarks));
        Self { comments, body }
    }
}

pub(crate) fn build_stateful_set_fragment(sizes: &RecommendedSizes, name: &str) -> CommentedDocument {
    let load = &sizes.load;
    let mut server =
        json!({"name": "redis", "args": sizes.list_server_arguments(), "resources": sizes.container_resources()});
    let mut claims = Vec::new();
    if let (Some(claim), Some(server)) = (sizes.claim, server.as_object_mut()) {
        server.insert("volumeMounts".to_owned(), json!([{"name": "data", "mountPath": "/data"}]));
        let spec = json!({"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": format_byte_quantity(claim)}}});
        claims.push(json!({"metadata": {"name": "data"}, "spec": spec}));
    }
    let mut containers = vec![server];
    if load.topology == TopologyKind::Sentinel {
        containers.push(json!({"name": "sentinel", "resources": sentinel_resources()}));
    }
    let pod = json!({"terminationGracePeriodSeconds": sizes.grace_seconds, "containers": containers});
    let mut spec = json!({"replicas": load.pod_count(), "template": {"spec": pod}});
    if !claims.is_empty()
        && let Some(spec) = spec.as_object_mut()
    {
        spec.insert("volumeClaimTemplates".to_owned(), claims.into());
    }
    let metadata = match load.purpose {
        Some(purpose) => json!({"name": name, "annotations": {PURPOSE: purpose}}),
        None => json!({"name": name}),
    };
    let body = json!({"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": metadata, "spec": spec});
    let remark = "A fragment: merge it into your StatefulSet, and add these args to yours instead of replacing them.";
    let whole = "`-o deploy` prints a whole manifest.";
    CommentedDocument::with_sizing_comments(sizes, vec![remark.to_owned(), whole.to_owned()], body)
}

pub(super) fn format_secret_creation_instructions(secret_name: &str) -> [String; 2] {
    let command = format!("  {}", format_create_password_secret_command(secret_name));
    ["First create its Secret in the same namespace:".to_owned(), command]
}
