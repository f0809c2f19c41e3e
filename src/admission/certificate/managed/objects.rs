//! Reads, watches and writes the certificate Secret and the two webhook configurations. Every request selects a single
//! object by name.

use std::sync::Arc;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use hyper::Uri;
use k8s_openapi::api::admissionregistration::v1::{MutatingWebhookConfiguration, ValidatingWebhookConfiguration};
use k8s_openapi::api::core::v1::Secret;
use kube::api::{ApiResource, DynamicObject, Patch, PatchParams};
use kube::runtime::watcher;
use kube::{Api, Client, ResourceExt as _};
use serde_json::{Map, Value, json};
use tokio::sync::watch::Receiver;
use tokio::task::JoinSet;

use super::issue::SecretChange;
use super::path::HOOKS;
use super::state::{StoredSecret, Webhook};
use crate::cluster::{
    ApiError, KindWatchState, await_request_with_timeout, create_watch_state_channel, watch_kind_forever,
};
use crate::engine::Hook;
use crate::kubernetes::{array_at, text_at};

/// The timeout for one request to the API server.
const API_REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
const CONFIGURATION_KINDS: [&str; 2] = ["MutatingWebhookConfiguration", "ValidatingWebhookConfiguration"];
const MANAGER: &str = "plimsoll";
/// The field manager that writes the paths, and then gives them up. Helm 4 could not roll back to plain paths that have
/// another manager, and would leave the old replicas behind a token.
const PATH_MANAGER: &str = "plimsoll-paths";

/// The names of the Kubernetes objects that Plimsoll uses to manage its own certificate.
#[derive(Debug, Clone)]
pub(crate) struct CertificateNames {
    /// The namespace of the Secret, the Service and the Lease.
    pub(crate) namespace: String,
    /// The name of the Secret, and of the Lease.
    pub(crate) secret: String,
    pub(crate) service: String,
    /// The name of the mutating and of the validating webhook configuration.
    pub(crate) configuration: String,
}

impl CertificateNames {
    /// Returns the DNS name of the webhook's Service, which API servers verify against the certificate.
    pub(super) fn dns_name(&self) -> String {
        format!("{}.{}.svc", self.service, self.namespace)
    }

    pub(super) fn describe_secret(&self) -> String {
        format!("Secret {}/{}", self.namespace, self.secret)
    }
}

/// A failed API request for the Secret or for a webhook configuration.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("can't {verb} {object}: {error}{}", rbac_advice_for_error(.error))]
pub(super) struct RequestError {
    verb: &'static str,
    object: String,
    pub(super) error: ApiError,
}

fn rbac_advice_for_error(error: &ApiError) -> &'static str {
    match error {
        ApiError::Answered(403) => "; allow the service account to get, list, watch and patch it",
        _ => "",
    }
}

/// The fields of a webhook configuration that certificate management needs.
#[derive(Clone, Default, PartialEq, Eq)]
pub(super) struct WebhookConfiguration {
    resource_version: String,
    pub(super) webhooks: Vec<Webhook>,
    /// The other entries of `managedFields`, while it has one of [`PATH_MANAGER`].
    other_managers: Vec<Value>,
}

/// An API client for the certificate Secret and the two webhook configurations.
#[derive(Clone)]
pub(super) struct CertificateClient {
    pub(super) client: Client,
    pub(super) names: CertificateNames,
    secrets: Api<Secret>,
    /// The clients for the mutating and the validating configuration, in the order of [`CONFIGURATION_KINDS`].
    configurations: [Api<DynamicObject>; 2],
}

impl CertificateClient {
    fn new(client: Client, names: CertificateNames) -> Self {
        let resources = [
            ApiResource::erase::<MutatingWebhookConfiguration>(&()),
            ApiResource::erase::<ValidatingWebhookConfiguration>(&()),
        ];
        let configurations = resources.map(|resource| Api::all_with(client.clone(), &resource));
        let secrets = Api::namespaced(client.clone(), &names.namespace);
        Self { client, names, secrets, configurations }
    }

    pub(super) async fn read_secret(&self) -> Result<StoredSecret, RequestError> {
        let secret = await_request_with_timeout(API_REQUEST_TIMEOUT, self.secrets.get(&self.names.secret)).await;
        Ok(to_stored_secret(&secret.map_err(|error| self.secret_error("get", error))?))
    }

    /// Reads the mutating and the validating webhook configuration. A missing configuration is returned without
    /// webhooks.
    pub(super) async fn read_webhook_configurations(&self) -> Result<Vec<WebhookConfiguration>, RequestError> {
        let mut configurations = Vec::new();
        for ((api, kind), hook) in self.configurations.iter().zip(CONFIGURATION_KINDS).zip(HOOKS) {
            let object = await_request_with_timeout(API_REQUEST_TIMEOUT, api.get_opt(&self.names.configuration)).await;
            configurations.push(match object.map_err(|error| self.configuration_error("get", kind, error))? {
                Some(object) => to_webhook_configuration(&object, hook),
                None => WebhookConfiguration::default(),
            });
        }
        Ok(configurations)
    }

    /// Applies `change` to the Secret. Fails with a conflict if the Secret has changed since `secret` was read.
    pub(super) async fn patch_secret(&self, secret: &StoredSecret, change: SecretChange) -> Result<(), RequestError> {
        let data: Map<String, Value> =
            change.data.into_iter().map(|(key, value)| (key.to_owned(), STANDARD.encode(value).into())).collect();
        let annotations: Map<String, Value> =
            change.annotations.into_iter().map(|(key, value)| (key.to_owned(), value.into())).collect();
        let metadata = json!({"resourceVersion": secret.resource_version, "annotations": annotations});
        let patch = Patch::Merge(json!({"metadata": metadata, "data": data}));
        let written = await_request_with_timeout(
            API_REQUEST_TIMEOUT,
            self.secrets.patch(&self.names.secret, &patch_params(MANAGER), &patch),
        )
        .await;
        written.map(drop).map_err(|error| self.secret_error("patch", error))
    }

    /// Sets the `caBundle` of every webhook to `pem`.
    pub(super) async fn publish_ca_bundle(
        &self,
        configurations: &[WebhookConfiguration],
        pem: &str,
    ) -> Result<(), RequestError> {
        let client_config = json!({"caBundle": STANDARD.encode(pem)});
        self.patch_configurations(configurations, MANAGER, |configuration| {
            let mut webhooks = Vec::new();
            for webhook in configuration.webhooks.iter().filter(|webhook| webhook.ca_bundle != pem.as_bytes()) {
                webhooks.push(json!({"name": webhook.name, "clientConfig": client_config}));
            }
            (!webhooks.is_empty()).then(|| json!({"webhooks": webhooks}))
        })
        .await
    }

    /// Writes the paths of the `changed` webhooks.
    pub(super) async fn publish_paths(
        &self,
        configurations: &[WebhookConfiguration],
        changed: &[Webhook],
    ) -> Result<(), RequestError> {
        self.patch_configurations(configurations, PATH_MANAGER, |configuration| {
            let hook = configuration.webhooks.first()?.hook;
            let mut webhooks = Vec::new();
            for webhook in changed.iter().filter(|webhook| webhook.hook == hook) {
                webhooks.push(json!({"name": webhook.name, "clientConfig": {"service": {"path": webhook.path}}}));
            }
            (!webhooks.is_empty()).then(|| json!({"webhooks": webhooks}))
        })
        .await
    }

    /// Removes the entry of [`PATH_MANAGER`] from `managedFields`, where there is one.
    pub(super) async fn disown_paths(&self, configurations: &[WebhookConfiguration]) -> Result<(), RequestError> {
        self.patch_configurations(configurations, MANAGER, |configuration| {
            let others = &configuration.other_managers;
            (!others.is_empty()).then(|| json!({"metadata": {"managedFields": others}}))
        })
        .await
    }

    /// Sends the strategic merge patch that `build_patch` returns for each configuration. One that has changed since it
    /// was read fails with a conflict. The second configuration is patched even if the first fails.
    async fn patch_configurations(
        &self,
        configurations: &[WebhookConfiguration],
        manager: &str,
        build_patch: impl Fn(&WebhookConfiguration) -> Option<Value>,
    ) -> Result<(), RequestError> {
        let mut result = Ok(());
        for ((api, kind), configuration) in self.configurations.iter().zip(CONFIGURATION_KINDS).zip(configurations) {
            let Some(mut patch) = build_patch(configuration) else { continue };
            patch["metadata"]["resourceVersion"] = json!(configuration.resource_version);
            let (params, patch) = (patch_params(manager), Patch::Strategic(patch));
            if let Err(error) =
                await_request_with_timeout(API_REQUEST_TIMEOUT, api.patch(&self.names.configuration, &params, &patch))
                    .await
            {
                result = Err(self.configuration_error("patch", kind, error));
            }
        }
        result
    }

    fn secret_error(&self, verb: &'static str, error: ApiError) -> RequestError {
        RequestError { verb, object: self.names.describe_secret(), error }
    }

    fn configuration_error(&self, verb: &'static str, kind: &str, error: ApiError) -> RequestError {
        RequestError { verb, object: format!("{kind} {}", self.names.configuration), error }
    }
}

/// The latest watched state of the certificate Secret and the webhook configurations. Clones share the watches, which
/// stop when the last clone is dropped.
#[derive(Clone)]
pub(crate) struct CertificateWatch {
    pub(super) api: CertificateClient,
    secret: Receiver<KindWatchState<StoredSecret>>,
    configurations: [Receiver<KindWatchState<WebhookConfiguration>>; 2],
    _tasks: Arc<JoinSet<()>>,
}

impl CertificateWatch {
    /// Starts the watches without waiting for their first results. Must be called on a tokio runtime.
    pub(crate) fn start(client: Client, names: CertificateNames) -> Self {
        let objects = CertificateClient::new(client, names);
        let mut tasks = JoinSet::new();
        let (sender, secret) = create_watch_state_channel();
        let config = watch_config_for_name(&objects.names.secret);
        tasks.spawn(watch_kind_forever(objects.secrets.clone(), config, sender, |secret| {
            Some(to_stored_secret(secret))
        }));
        let [mutating, validating] = objects.configurations.clone();
        let configurations = [(mutating, Hook::Mutate), (validating, Hook::Validate)].map(|(api, hook)| {
            let (sender, receiver) = create_watch_state_channel();
            let config = watch_config_for_name(&objects.names.configuration);
            tasks.spawn(watch_kind_forever(api, config, sender, move |object| {
                Some(to_webhook_configuration(object, hook))
            }));
            receiver
        });
        Self { api: objects, secret, configurations, _tasks: Arc::new(tasks) }
    }

    /// Returns the watched Secret; `None` if it does not exist or the watch has not completed its first list.
    pub(super) fn secret(&self) -> Option<StoredSecret> {
        self.secret.borrow().objects.as_ref()?.values().next().cloned()
    }

    /// Returns the webhooks of both configurations; `None` until all three watches have completed their first list.
    pub(super) fn webhooks(&self) -> Option<Vec<Webhook>> {
        self.secret.borrow().objects.as_ref()?;
        let mut webhooks = Vec::new();
        for receiver in &self.configurations {
            for configuration in receiver.borrow().objects.as_ref()?.values() {
                webhooks.extend(configuration.webhooks.iter().cloned());
            }
        }
        Some(webhooks)
    }

    /// Returns the error of the first watch that is currently failing; `None` if all watches work.
    pub(super) fn first_watch_error(&self) -> Option<RequestError> {
        if let Some(error) = watch_error(&self.secret.borrow()) {
            return Some(self.api.secret_error("watch", error));
        }
        for (receiver, kind) in self.configurations.iter().zip(CONFIGURATION_KINDS) {
            if let Some(error) = watch_error(&receiver.borrow()) {
                return Some(self.api.configuration_error("watch", kind, error));
            }
        }
        None
    }

    /// Waits until the Secret or a webhook configuration has changed since the last call.
    pub(super) async fn wait_for_change(&mut self) {
        let [mutating, validating] = &mut self.configurations;
        tokio::select! {
            Ok(()) = self.secret.changed() => {}
            Ok(()) = mutating.changed() => {}
            Ok(()) = validating.changed() => {}
            else => std::future::pending().await,
        }
    }
}

fn watch_error<T>(observed: &KindWatchState<T>) -> Option<ApiError> {
    observed.watch_error.as_ref().map(|error| error.cause.clone())
}

/// Returns a watch configuration that selects one object by name. An RBAC rule with `resourceNames` allows a list or
/// watch only with this field selector.
fn watch_config_for_name(name: &str) -> watcher::Config {
    watcher::Config::default().fields(&format!("metadata.name={name}"))
}

fn patch_params(manager: &str) -> PatchParams {
    PatchParams { field_manager: Some(manager.to_owned()), ..PatchParams::default() }
}

fn to_stored_secret(secret: &Secret) -> StoredSecret {
    StoredSecret {
        uid: secret.uid().unwrap_or_default(),
        resource_version: secret.resource_version().unwrap_or_default(),
        data: secret.data.iter().flatten().map(|(key, value)| (key.clone(), value.0.clone())).collect(),
        annotations: secret.annotations().clone(),
    }
}

fn to_webhook_configuration(object: &DynamicObject, hook: Hook) -> WebhookConfiguration {
    let mut webhooks = Vec::new();
    for webhook in array_at(&object.data, "/webhooks") {
        let url = text_at(webhook, "/clientConfig/url").parse::<Uri>().ok();
        webhooks.push(Webhook {
            name: text_at(webhook, "/name").to_owned(),
            hook,
            ca_bundle: STANDARD.decode(text_at(webhook, "/clientConfig/caBundle")).unwrap_or_default(),
            path: url.as_ref().map_or(text_at(webhook, "/clientConfig/service/path"), Uri::path).to_owned(),
            has_service: url.is_none(),
        });
    }
    let (own, others): (Vec<_>, Vec<_>) =
        object.managed_fields().iter().partition(|entry| entry.manager.as_deref() == Some(PATH_MANAGER));
    let other_managers = if own.is_empty() { Vec::new() } else { others.iter().map(|entry| json!(entry)).collect() };
    WebhookConfiguration { resource_version: object.resource_version().unwrap_or_default(), webhooks, other_managers }
}
