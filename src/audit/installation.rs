//! The webhook that a cluster has installed. It is optional, so a missing right is no error.

use std::sync::Arc;

use serde_json::Value;

use crate::cluster::{ClusterReader, ListScope};
use crate::kubernetes::{Inventory as _, Kind, Lookup, parse_object, text};
use crate::manifests::ManifestSet;
use crate::policy::Installed;

/// The label selector of Plimsoll's webhook configurations and Deployment.
pub(super) const OWN_WEBHOOKS: &str = "app.kubernetes.io/name=plimsoll";

/// Reads Plimsoll's webhook configurations. Without the right to list them, the shipped ones are assumed.
pub(crate) async fn read_webhooks(reader: &ClusterReader) -> Vec<Arc<Value>> {
    const WEBHOOKS: &Kind = &Kind::MUTATING_WEBHOOKS;
    let scope = ListScope { selector: OWN_WEBHOOKS.to_owned(), ..ListScope::default() };
    let listed = reader.list(WEBHOOKS, &scope, |item| parse_object(item).ok().filter(Value::is_object)).await;
    let mut configurations = Vec::new();
    for mut configuration in listed.unwrap_or_default() {
        // The items of a list name no kind.
        configuration["apiVersion"] = WEBHOOKS.api_version.into();
        configuration["kind"] = WEBHOOKS.name.into();
        configurations.push(Arc::new(configuration));
    }
    configurations
}

/// Reads the settings of the webhook that these configurations register.
pub(crate) async fn read_installed(reader: &ClusterReader, configurations: &[Arc<Value>]) -> Option<Installed> {
    let name = Installed::find_deployment(configurations.iter().map(Arc::as_ref))?;
    // The audit's role may list Deployments, but not get one.
    let scope = ListScope { namespace: name.namespace.clone(), selector: OWN_WEBHOOKS.to_owned() };
    let deployments = reader.list(Kind::of(&name)?, &scope, |item| parse_object(item).ok()).await.ok()?;
    Installed::read(deployments.iter().find(|deployment| text(deployment, "/metadata/name") == name.name)?)
}

/// Finds the same settings among saved objects.
pub(crate) fn find_saved_installed(saved: &ManifestSet) -> Option<Installed> {
    let name = Installed::find_deployment(saved.of_kind(Kind::MUTATING_WEBHOOKS.name))?;
    let deployments = saved.answer(&Lookup::Object(name)).found()?;
    Installed::read(deployments.first()?)
}
