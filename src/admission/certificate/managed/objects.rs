//! Reads, watches and writes the Secret and the two webhook configurations, each by its name alone.

use std::sync::Arc;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use k8s_openapi::api::admissionregistration::v1::{MutatingWebhookConfiguration, ValidatingWebhookConfiguration};
use k8s_openapi::api::core::v1::Secret;
use kube::api::{ApiResource, DynamicObject, Patch, PatchParams};
use kube::runtime::watcher;
use kube::{Api, Client, ResourceExt as _};
use serde_json::{Map, Value, json};
use tokio::sync::watch::Receiver;
use tokio::task::JoinSet;

use super::issue::SecretChange;
use super::state::{StoredSecret, Webhook};
use crate::cluster::{ApiError, Observed, answer_within, observed_channel, watch_kind};
use crate::kubernetes::{list, text};

/// For one request to the API server.
const TIMEOUT: Duration = Duration::from_secs(5);
const KINDS: [&str; 2] = ["MutatingWebhookConfiguration", "ValidatingWebhookConfiguration"];

/// The objects that belong to a managed certificate.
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
    /// The name that API servers verify.
    pub(super) fn dns_name(&self) -> String {
        format!("{}.{}.svc", self.service, self.namespace)
    }

    pub(super) fn describe_secret(&self) -> String {
        format!("Secret {}/{}", self.namespace, self.secret)
    }
}

/// A request about one of the objects that failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("can't {verb} {object}: {error}{}", advice(.error))]
pub(super) struct RequestError {
    verb: &'static str,
    object: String,
    pub(super) error: ApiError,
}

fn advice(error: &ApiError) -> &'static str {
    match error {
        ApiError::Answered(403) => "; allow the service account to get, list, watch and patch it",
        _ => "",
    }
}

/// A webhook configuration, as far as certificates are concerned.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Configuration {
    version: String,
    pub(super) webhooks: Vec<Webhook>,
}

/// The objects in the API server.
#[derive(Clone)]
pub(super) struct Objects {
    pub(super) client: Client,
    pub(super) names: CertificateNames,
    secrets: Api<Secret>,
    /// In the order of [`KINDS`].
    configurations: [Api<DynamicObject>; 2],
}

impl Objects {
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
        let secret = answer_within(TIMEOUT, self.secrets.get(&self.names.secret)).await;
        Ok(to_stored(&secret.map_err(|error| self.secret_error("get", error))?))
    }

    /// Reads both configurations. One that does not exist has no webhooks.
    pub(super) async fn read_configurations(&self) -> Result<Vec<Configuration>, RequestError> {
        let mut configurations = Vec::new();
        for (api, kind) in self.configurations.iter().zip(KINDS) {
            let object = answer_within(TIMEOUT, api.get_opt(&self.names.configuration)).await;
            configurations.push(match object.map_err(|error| self.configuration_error("get", kind, error))? {
                Some(object) => to_configuration(&object),
                None => Configuration { version: String::new(), webhooks: Vec::new() },
            });
        }
        Ok(configurations)
    }

    /// Changes the Secret, unless it has changed since it was read.
    pub(super) async fn change_secret(&self, read: &StoredSecret, change: SecretChange) -> Result<(), RequestError> {
        let data: Map<String, Value> =
            change.data.into_iter().map(|(key, value)| (key.to_owned(), STANDARD.encode(value).into())).collect();
        let annotations: Map<String, Value> =
            change.annotations.into_iter().map(|(key, value)| (key.to_owned(), value.into())).collect();
        let metadata = json!({"resourceVersion": read.version, "annotations": annotations});
        let patch = Patch::Merge(json!({"metadata": metadata, "data": data}));
        let written = answer_within(TIMEOUT, self.secrets.patch(&self.names.secret, &patch_params(), &patch)).await;
        written.map(drop).map_err(|error| self.secret_error("patch", error))
    }

    /// Sets every `caBundle`, unless its configuration has changed since it was read. Both are tried even if one fails.
    pub(super) async fn publish(&self, read: &[Configuration], pem: &str) -> Result<(), RequestError> {
        let client_config = json!({"caBundle": STANDARD.encode(pem)});
        let mut result = Ok(());
        for ((api, kind), configuration) in self.configurations.iter().zip(KINDS).zip(read) {
            if configuration.webhooks.iter().all(|webhook| webhook.ca_bundle == pem.as_bytes()) {
                continue;
            }
            let mut webhooks = Vec::new();
            for webhook in &configuration.webhooks {
                webhooks.push(json!({"name": webhook.name, "clientConfig": client_config}));
            }
            let patch = json!({"metadata": {"resourceVersion": configuration.version}, "webhooks": webhooks});
            let (params, patch) = (patch_params(), Patch::Strategic(patch));
            if let Err(error) = answer_within(TIMEOUT, api.patch(&self.names.configuration, &params, &patch)).await {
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

/// The latest state of the objects. Clones share the watches, which end with the last clone.
#[derive(Clone)]
pub(crate) struct CertificateWatch {
    pub(super) objects: Objects,
    secret: Receiver<Observed<StoredSecret>>,
    configurations: [Receiver<Observed<Configuration>>; 2],
    _tasks: Arc<JoinSet<()>>,
}

impl CertificateWatch {
    /// Starts the watches, and waits for nothing. To be called on a tokio runtime.
    pub(crate) fn start(client: Client, names: CertificateNames) -> Self {
        let objects = Objects::new(client, names);
        let mut tasks = JoinSet::new();
        let (sender, secret) = observed_channel();
        let config = by_name(&objects.names.secret);
        tasks.spawn(watch_kind(objects.secrets.clone(), config, sender, |secret| Some(to_stored(secret))));
        let configurations = objects.configurations.clone().map(|api| {
            let (sender, receiver) = observed_channel();
            let config = by_name(&objects.names.configuration);
            tasks.spawn(watch_kind(api, config, sender, |object| Some(to_configuration(object))));
            receiver
        });
        Self { objects, secret, configurations, _tasks: Arc::new(tasks) }
    }

    /// The Secret; `None` if it does not exist or was never listed.
    pub(super) fn secret(&self) -> Option<StoredSecret> {
        self.secret.borrow().objects.as_ref()?.values().next().cloned()
    }

    /// The webhooks of both configurations; `None` until the Secret and both were listed.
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

    /// The first watch that fails now.
    pub(super) fn failure(&self) -> Option<RequestError> {
        if let Some(error) = watch_error(&self.secret.borrow()) {
            return Some(self.objects.secret_error("watch", error));
        }
        for (receiver, kind) in self.configurations.iter().zip(KINDS) {
            if let Some(error) = watch_error(&receiver.borrow()) {
                return Some(self.objects.configuration_error("watch", kind, error));
            }
        }
        None
    }

    /// Waits until one of the objects has changed since the last call.
    pub(super) async fn changed(&mut self) {
        let [mutating, validating] = &mut self.configurations;
        tokio::select! {
            Ok(()) = self.secret.changed() => {}
            Ok(()) = mutating.changed() => {}
            Ok(()) = validating.changed() => {}
            else => std::future::pending().await,
        }
    }
}

fn watch_error<T>(observed: &Observed<T>) -> Option<ApiError> {
    observed.trouble.as_ref().map(|_| observed.refusal.map_or(ApiError::Unreachable, ApiError::Answered))
}

/// Rights by `resourceNames` cover a list or watch only with this selector.
fn by_name(name: &str) -> watcher::Config {
    watcher::Config::default().fields(&format!("metadata.name={name}"))
}

fn patch_params() -> PatchParams {
    PatchParams { field_manager: Some("plimsoll".to_owned()), ..PatchParams::default() }
}

fn to_stored(secret: &Secret) -> StoredSecret {
    StoredSecret {
        uid: secret.uid().unwrap_or_default(),
        version: secret.resource_version().unwrap_or_default(),
        data: secret.data.iter().flatten().map(|(key, value)| (key.clone(), value.0.clone())).collect(),
        annotations: secret.annotations().clone(),
    }
}

fn to_configuration(object: &DynamicObject) -> Configuration {
    let mut webhooks = Vec::new();
    for webhook in list(&object.data, "/webhooks") {
        let ca_bundle = STANDARD.decode(text(webhook, "/clientConfig/caBundle")).unwrap_or_default();
        webhooks.push(Webhook { name: text(webhook, "/name").to_owned(), ca_bundle });
    }
    Configuration { version: object.resource_version().unwrap_or_default(), webhooks }
}
