//! `plimsoll generate manifests` and `generate audit`: the files of `deploy/` with the user's options applied.
//!
//! The Helm chart renders the same objects, and `tests/it/chart` checks that both stay equal.

use std::path::PathBuf;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use clap::Args;
use serde_json::{Value, json};

use super::args::diagnostics::warn_of_unknown_rulesets;
use super::args::policies::ModeArg;
use super::args::text_file;
use super::failure::CliError;
use crate::kubernetes::{is_dns_label, text_at};
use crate::policy::{DefaultMemory, EnforceLabel, ImageAlias, PROFILE_NAMES, Ruleset};

const NAMESPACE: &str = include_str!("../../deploy/manifests/namespace.yaml");
const RBAC: &str = include_str!("../../deploy/manifests/rbac.yaml");
const TLS: &str = include_str!("../../deploy/manifests/tls.yaml");
const SERVER: &str = include_str!("../../deploy/manifests/server.yaml");
const WEBHOOKS: &str = include_str!("../../deploy/manifests/webhooks.yaml");
const AUDIT_RBAC: &str = include_str!("../../deploy/audit/rbac.yaml");
const AUDIT: &str = include_str!("../../deploy/audit/deployment.yaml");

/// The namespace and the image that appear in the built-in manifests.
const DEFAULT_NAMESPACE: &str = "plimsoll-system";
const DEFAULT_IMAGE: &str = match option_env!("PLIMSOLL_RELEASE_IMAGE") {
    Some(published) => published,
    None => concat!("plimsoll:", env!("CARGO_PKG_VERSION")),
};

const SELF_MANAGED_ARGS: [&str; 3] =
    ["--tls-secret=plimsoll-tls", "--tls-service=plimsoll", "--webhook-configuration=plimsoll"];
const CERTIFICATES: &str = "certificates as PEM";
const RETRY_WEBHOOK: &str = "workloads.retry.plimsoll.dev";
const UNENFORCED_RETRY_WEBHOOK: &str = "workloads.retry-unenforced.plimsoll.dev";
const POD: &str = "/spec/template/spec";
const CONTAINER: &str = "/spec/template/spec/containers/0";

/// The arguments of `generate manifests`.
#[derive(Debug, Args)]
pub(crate) struct ManifestsCommand {
    /// How far Plimsoll may go. Under `observe` and `warn`, its absence stops only rollouts that could drop its values.
    #[arg(long, value_name = "MODE", value_enum)]
    mode: ModeArg,
    /// Enforce in the namespaces with this label, such as plimsoll.dev/mode=enforce. The others keep --mode.
    #[arg(long, value_name = "KEY=VALUE")]
    enforce_label: Option<EnforceLabel>,
    /// Use your own certificate, issued by the CAs in this PEM file (docs/install.md).
    ///
    /// Without this option or --cert-manager, Plimsoll issues and renews its certificate itself.
    #[arg(long, value_name = "FILE")]
    ca_bundle: Option<PathBuf>,
    /// Leave the certificate to cert-manager, with certs/cert-manager.yaml.
    #[arg(long, conflicts_with = "ca_bundle")]
    cert_manager: bool,
    /// Write no Events for fixes and warnings, and leave out the right to create them.
    #[arg(long)]
    no_events: bool,
    #[command(flatten)]
    installation: InstallationArgs,
}

/// The options that the webhook and the continuous audit share.
#[derive(Debug, Args)]
pub(crate) struct InstallationArgs {
    /// The image as your registry has it.
    #[arg(long, value_name = "IMAGE", default_value = DEFAULT_IMAGE, value_parser = clap::builder::NonEmptyStringValueParser::new())]
    image: String,
    /// The namespace to install into. The webhook never sees it.
    #[arg(short, long, value_name = "NAMESPACE", default_value = DEFAULT_NAMESPACE, value_parser = parse_namespace)]
    namespace: String,
    /// The profile for workloads that no RedisPolicy matches; without it bounded.
    #[arg(long, value_name = "NAME", value_parser = PROFILE_NAMES)]
    profile: Option<String>,
    /// Pin the rules to this version; `latest` is written as its number. Without it, the newest rules apply.
    #[arg(long, value_name = "VERSION")]
    ruleset: Option<Ruleset>,
    /// Where the profile writes its fixes; without it, into the workload.
    #[arg(long, value_name = "PLACE", value_parser = ["workload", "pods"])]
    write_to: Option<String>,
    /// The memory limit of a new server that names no memory, or `none`; without it, 512Mi under bounded and resilient.
    #[arg(long, value_name = "SIZE")]
    default_memory: Option<DefaultMemory>,
    /// A private image and the public one that it is a copy of, as in registry.example.com/redis=redis; may be repeated.
    #[arg(long, value_name = "IMAGE=PUBLIC", value_delimiter = ',', hide_short_help = true)]
    image_like: Vec<ImageAlias>,
}

impl ManifestsCommand {
    /// Returns the webhook's objects, in the order in which to apply them.
    pub(crate) fn build_webhook_objects(&self) -> Result<Vec<Value>, CliError> {
        self.mode.reject_enforce_label_in_enforce_mode(self.enforce_label.as_ref())?;
        let bundle = self.read_ca_bundle_as_base64()?;
        let is_self_managed = bundle.is_none() && !self.cert_manager;
        let manifests: &[&str] =
            if is_self_managed { &[RBAC, TLS, SERVER, WEBHOOKS] } else { &[RBAC, SERVER, WEBHOOKS] };
        let mut objects = self.installation.build_objects_from_yaml(manifests)?;
        for object in &mut objects {
            if object["kind"] == "Deployment" {
                if let Some(label) = &self.enforce_label {
                    insert_container_arg(object, &format!("--enforce-label={label}"));
                }
                insert_container_arg(object, &format!("--mode={}", self.mode.name()));
                if is_self_managed {
                    use_self_managed_certificate(object);
                }
                if self.no_events
                    && let Some(args) = container_args_mut(object)
                {
                    args.push(json!("--no-events"));
                }
            } else if object["kind"] == "ClusterRole"
                && self.no_events
                && let Some(rules) = object["rules"].as_array_mut()
            {
                rules.retain(|rule| rule["resources"] != json!(["events"]));
            } else if object["webhooks"].is_array() {
                self.configure_webhooks(object, bundle.as_deref());
            } else if object["kind"] == "PodDisruptionBudget" && !self.enforces_in_any_namespace() {
                // Nearly all requests pass while Plimsoll is down, so a node drain need not wait.
                object["spec"]["maxUnavailable"] = json!("100%");
            }
        }
        Ok(objects)
    }

    fn enforces_in_any_namespace(&self) -> bool {
        matches!(self.mode, ModeArg::Enforce) || self.enforce_label.is_some()
    }

    /// Reads the `--ca-bundle` file and returns it base64-encoded, for `caBundle`; `None` if the option is not given.
    fn read_ca_bundle_as_base64(&self) -> Result<Option<String>, CliError> {
        let Some(file) = &self.ca_bundle else { return Ok(None) };
        let (name, text) = text_file::read_text_file(file, CERTIFICATES)?;
        if text.contains("PRIVATE KEY") || !text.contains("BEGIN CERTIFICATE") {
            return Err(CliError::Usage(format!("{name}: expected {CERTIFICATES}")));
        }
        Ok(Some(STANDARD.encode(text)))
    }

    fn configure_webhooks(&self, configuration: &mut Value, ca_bundle: Option<&str>) {
        let namespace = &self.installation.namespace;
        if self.cert_manager {
            let certificate = json!(format!("{namespace}/plimsoll-tls"));
            configuration["metadata"]["annotations"]["cert-manager.io/inject-ca-from"] = certificate;
        }
        let mut excluded = vec!["kube-system", namespace.as_str()];
        excluded.dedup();
        for webhook in array_items_mut(configuration, "/webhooks") {
            webhook["clientConfig"]["service"]["namespace"] = json!(namespace);
            if let Some(ca_bundle) = ca_bundle {
                webhook["clientConfig"]["caBundle"] = json!(ca_bundle);
            } else if !self.cert_manager
                && let Some(service) = webhook["clientConfig"]["service"].as_object_mut()
            {
                // Plimsoll writes the path with its token. An apply leaves a field alone that it never named.
                service.shift_remove("path");
            }
            for requirement in array_items_mut(webhook, "/namespaceSelector/matchExpressions") {
                if requirement["key"] == "kubernetes.io/metadata.name" {
                    requirement["values"] = json!(excluded);
                }
            }
        }
        let Some(webhooks) = configuration["webhooks"].as_array_mut() else { return };
        if let Some(label) = &self.enforce_label {
            *webhooks = fail_closed_only_in_labelled_namespaces(std::mem::take(webhooks), label);
            return;
        }
        if !self.enforces_in_any_namespace() {
            fail_closed_only_for_owned_values(webhooks);
        }
        idle_unenforced_retry(webhooks);
    }
}

impl InstallationArgs {
    /// Returns the continuous audit's objects, in the order in which to apply them.
    pub(crate) fn build_audit_objects(&self) -> Result<Vec<Value>, CliError> {
        self.build_objects_from_yaml(&[AUDIT_RBAC, AUDIT])
    }

    /// Returns the Namespace and the objects in the YAML `manifests`, with the installation options applied.
    fn build_objects_from_yaml(&self, manifests: &[&str]) -> Result<Vec<Value>, CliError> {
        warn_of_unknown_rulesets(self.ruleset);
        let mut objects = self.build_namespace_if_needed()?;
        for manifest in manifests {
            for mut object in parse_builtin_manifest(manifest)? {
                self.set_install_namespace(&mut object);
                if object["kind"] == "Deployment" {
                    self.apply_options_to_deployment(&mut object);
                }
                objects.push(object);
            }
        }
        Ok(objects)
    }

    /// Returns the Namespace to create, unless it is `default` or `kube-*`. Only `plimsoll-system` gets the Pod
    /// Security label `restricted`, because in another namespace the label could block other Pods.
    fn build_namespace_if_needed(&self) -> Result<Vec<Value>, CliError> {
        match self.namespace.as_str() {
            DEFAULT_NAMESPACE => parse_builtin_manifest(NAMESPACE),
            name if name == "default" || name.starts_with("kube-") => Ok(Vec::new()),
            name => Ok(vec![json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}})]),
        }
    }

    fn set_install_namespace(&self, object: &mut Value) {
        if let Some(namespace) = object.pointer_mut("/metadata/namespace") {
            *namespace = json!(self.namespace);
        }
        for subject in array_items_mut(object, "/subjects") {
            subject["namespace"] = json!(self.namespace);
        }
        for argument in array_items_mut(object, &format!("{CONTAINER}/args")) {
            if let Some(flag) =
                ["--exceptions-in=", "--lease-namespace="].iter().find(|flag| has_prefix(argument, flag))
            {
                *argument = json!(format!("{flag}{}", self.namespace));
            }
        }
    }

    fn apply_options_to_deployment(&self, deployment: &mut Value) {
        if let Some(container) = deployment.pointer_mut(CONTAINER) {
            container["image"] = json!(self.image);
        }
        for alias in self.image_like.iter().rev() {
            insert_container_arg(deployment, &format!("--image-like={alias}"));
        }
        if let Some(size) = self.default_memory {
            insert_container_arg(deployment, &format!("--default-memory={size}"));
        }
        if let Some(place) = &self.write_to {
            insert_container_arg(deployment, &format!("--write-to={place}"));
        }
        if let Some(ruleset) = self.ruleset {
            insert_container_arg(deployment, &format!("--ruleset={ruleset}"));
        }
        if let Some(profile) = &self.profile {
            insert_container_arg(deployment, &format!("--profile={profile}"));
        }
    }
}

/// The error for a string that is not a valid namespace name.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("a namespace has up to 63 lower-case letters, digits and inner hyphens")]
pub(super) struct NamespaceError;

pub(super) fn parse_namespace(text: &str) -> Result<String, NamespaceError> {
    if is_dns_label(text) { Ok(text.to_owned()) } else { Err(NamespaceError) }
}

fn parse_builtin_manifest(yaml: &str) -> Result<Vec<Value>, CliError> {
    serde_saphyr::from_multiple(yaml).map_err(|error| CliError::Run(format!("a built-in manifest is invalid: {error}")))
}

/// Makes the API server admit requests when the webhook does not answer, except for rollouts that could drop owned
/// values. The retry webhook takes that job, because every installation has it, with its `caBundle`.
fn fail_closed_only_for_owned_values(webhooks: &mut [Value]) {
    let unenforced = webhooks.iter().find(|webhook| webhook["name"] == UNENFORCED_RETRY_WEBHOOK).cloned();
    for webhook in webhooks {
        if webhook["name"] == RETRY_WEBHOOK
            && let Some(unenforced) = &unenforced
        {
            webhook["rules"] = unenforced["rules"].clone();
            webhook["matchConditions"] = unenforced["matchConditions"].clone();
        } else {
            webhook["failurePolicy"] = json!("Ignore");
        }
    }
}

/// Takes the rules from the webhook that only an enforce label needs. It stays registered, so that it has its
/// `caBundle` and its path when a label is chosen.
fn idle_unenforced_retry(webhooks: &mut [Value]) {
    for webhook in webhooks {
        if webhook["name"] == UNENFORCED_RETRY_WEBHOOK
            && let Some(fields) = webhook.as_object_mut()
        {
            fields.insert("failurePolicy".to_owned(), json!("Ignore"));
            fields.shift_remove("rules");
        }
    }
}

/// Restricts each webhook that fails closed to the labelled namespaces, and adds a copy that fails open for the others.
/// The retry webhook has a counterpart of its own there.
fn fail_closed_only_in_labelled_namespaces(webhooks: Vec<Value>, label: &EnforceLabel) -> Vec<Value> {
    let mut scoped = Vec::new();
    for mut webhook in webhooks {
        if webhook["failurePolicy"] != "Fail" {
            scoped.push(webhook);
        } else if webhook["name"] == RETRY_WEBHOOK {
            scoped.push(add_namespace_selector_requirement(webhook, "In", label));
        } else if webhook["name"] == UNENFORCED_RETRY_WEBHOOK {
            scoped.push(add_namespace_selector_requirement(webhook, "NotIn", label));
        } else {
            scoped.push(add_namespace_selector_requirement(webhook.clone(), "In", label));
            webhook["name"] = json!(text_at(&webhook, "/name").replace(".plimsoll.dev", "-unenforced.plimsoll.dev"));
            webhook["failurePolicy"] = json!("Ignore");
            scoped.push(add_namespace_selector_requirement(webhook, "NotIn", label));
        }
    }
    scoped
}

fn add_namespace_selector_requirement(mut webhook: Value, selector_operator: &str, label: &EnforceLabel) -> Value {
    if let Some(requirements) = webhook["namespaceSelector"]["matchExpressions"].as_array_mut() {
        requirements.push(json!({"key": label.key, "operator": selector_operator, "values": [label.value]}));
    }
    webhook
}

/// Replaces the Deployment's mounted certificate with the certificate that Plimsoll manages in its own Secret.
fn use_self_managed_certificate(deployment: &mut Value) {
    for (parent, field) in [(POD, "volumes"), (CONTAINER, "volumeMounts")] {
        if let Some(fields) = deployment.pointer_mut(parent).and_then(Value::as_object_mut) {
            fields.shift_remove(field);
        }
    }
    if let Some(args) = container_args_mut(deployment) {
        args.retain(|argument| !has_prefix(argument, "--tls-"));
        args.extend(SELF_MANAGED_ARGS.map(Value::from));
    }
}

/// Inserts `option` into the container's `args`, right after the subcommand.
fn insert_container_arg(deployment: &mut Value, option: &str) {
    if let Some(args) = container_args_mut(deployment) {
        args.insert(1, json!(option));
    }
}

fn container_args_mut(deployment: &mut Value) -> Option<&mut Vec<Value>> {
    deployment.pointer_mut(CONTAINER)?.get_mut("args")?.as_array_mut()
}

/// Returns the items of the array at a JSON pointer; an empty slice if there is no such array.
fn array_items_mut<'a>(object: &'a mut Value, pointer: &str) -> &'a mut [Value] {
    object.pointer_mut(pointer).and_then(Value::as_array_mut).map(Vec::as_mut_slice).unwrap_or_default()
}

fn has_prefix(argument: &Value, prefix: &str) -> bool {
    argument.as_str().is_some_and(|argument| argument.starts_with(prefix))
}
