//! Reads the settings of Plimsoll's webhook from a cluster. The webhook is optional, so a missing RBAC permission is no
//! error.

use std::sync::Arc;

use serde_json::Value;

use crate::cluster::{ClusterReader, ListScope};
use crate::kubernetes::{Inventory as _, Kind, Lookup, parse_json_without_managed_fields, text_at};
use crate::manifests::ManifestSet;
use crate::policy::InstalledWebhookSettings;

/// The label selector of Plimsoll's webhook configurations and Deployment.
pub(super) const PLIMSOLL_LABEL_SELECTOR: &str = "app.kubernetes.io/name=plimsoll";

/// Reads Plimsoll's webhook configurations; empty if listing fails, and the shipped ones are then assumed.
pub(crate) async fn read_webhook_configurations(reader: &ClusterReader) -> Vec<Arc<Value>> {
    const WEBHOOKS: &Kind = &Kind::MUTATING_WEBHOOKS;
    let scope = ListScope { selector: PLIMSOLL_LABEL_SELECTOR.to_owned(), ..ListScope::default() };
    let listed = reader
        .list(WEBHOOKS, &scope, |item| parse_json_without_managed_fields(item).ok().filter(Value::is_object))
        .await;
    let mut configurations = Vec::new();
    for mut configuration in listed.unwrap_or_default() {
        // The API server omits `apiVersion` and `kind` from the items of a list.
        configuration["apiVersion"] = WEBHOOKS.api_version.into();
        configuration["kind"] = WEBHOOKS.name.into();
        configurations.push(Arc::new(configuration));
    }
    configurations
}

/// Reads the webhook's settings from the Deployment that `configurations` point to.
pub(crate) async fn read_webhook_settings(
    reader: &ClusterReader,
    configurations: &[Arc<Value>],
) -> Option<InstalledWebhookSettings> {
    let name = InstalledWebhookSettings::find_webhook_deployment(configurations.iter().map(Arc::as_ref))?;
    // The audit's role may list Deployments, but not get one.
    let scope = ListScope { namespace: name.namespace.clone(), selector: PLIMSOLL_LABEL_SELECTOR.to_owned() };
    let deployments =
        reader.list(Kind::of(&name)?, &scope, |item| parse_json_without_managed_fields(item).ok()).await.ok()?;
    InstalledWebhookSettings::read_from_deployment(
        deployments.iter().find(|deployment| text_at(deployment, "/metadata/name") == name.name)?,
    )
}

/// Reads the webhook's settings from its Deployment in a cluster dump.
pub(crate) fn find_webhook_settings_in_dump(dump: &ManifestSet) -> Option<InstalledWebhookSettings> {
    let name = InstalledWebhookSettings::find_webhook_deployment(dump.objects_of_kind(Kind::MUTATING_WEBHOOKS.name))?;
    let deployments = dump.answer(&Lookup::Object(name)).found()?;
    InstalledWebhookSettings::read_from_deployment(deployments.first()?)
}
