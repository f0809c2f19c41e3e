//! `plimsoll self-test`: uses dry runs to check that the API server reaches the webhook, to find the webhook's
//! mode, and to see whether it bounds a new Redis.

use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;

use clap::Args;
use hyper::header::{CONTENT_TYPE, WARNING};
use hyper::{Request, StatusCode};
use kube::Client;
use kube::client::Body;
use serde_json::Value;
use tokio::time::{Instant, sleep, timeout};

use super::args::cluster::{ClusterArgs, block_on};
use super::args::policies;
use super::failure::CliError;
use super::installed::warn_of_ineffective_mode_labels;
use super::manifests::parse_namespace;
use super::output::print_bytes;
use crate::audit::{read_webhook_configurations, read_webhook_settings};
use crate::cluster::ClusterReader;
use crate::kubernetes::{Kind, hide_webhook_tokens};
use crate::patch::plan;
use crate::policy::{Mode, Policies, WebhookNamespaceSelectors, labels_of};

const REDIS: &str = include_str!("redis.yaml");
const INVALID_EXCEPTION: &str = include_str!("exception.yaml");
const UNKNOWN_PATH: &str = "a replica does not know the webhook's secret path, so its image is older than the chart or the \
                            manifests; roll out the image of their version, or roll them back";
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(30);
const RETRY_INTERVAL: Duration = Duration::from_secs(2);

/// The arguments of `self-test`.
#[derive(Debug, Args)]
pub(crate) struct SelfTestCommand {
    /// Fail unless the webhook acts in this mode.
    ///
    /// If the installation enforces by a label, the default is the mode that the namespace's labels give it.
    #[arg(long, value_name = "MODE", value_enum)]
    mode: Option<policies::ModeArg>,
    /// The namespace of the dry runs; without it that of the context. The webhook must not exclude it.
    #[arg(short, long, value_name = "NAMESPACE", value_parser = parse_namespace)]
    namespace: Option<String>,
    /// Retry a failed test for this many seconds, for a webhook that is still starting.
    #[arg(long, value_name = "SECONDS", default_value_t = 0)]
    wait: u32,
    #[command(flatten)]
    cluster: ClusterArgs,
}

/// The API server's answer to a dry run.
struct DryRunResponse {
    status: StatusCode,
    warnings: Vec<String>,
    /// The object as it would be stored, with its plan annotation expanded, or the `Status` of an error.
    body: Arc<Value>,
}

impl SelfTestCommand {
    /// Prints the webhook's mode with the evidence for it, or fails with the error of the last attempt.
    pub(crate) fn run(self) -> Result<ExitCode, CliError> {
        let proof = block_on(async {
            let cluster = self.cluster.connect_without_retries().await?;
            let namespace = self.namespace.clone().unwrap_or(cluster.namespace);
            let by_label = read_mode_from_namespace_labels(&cluster.reader, &namespace).await;
            let expected = self.mode.map(Mode::from).or(by_label);
            let deadline = Instant::now() + Duration::from_secs(self.wait.into());
            loop {
                let attempt =
                    timeout(ATTEMPT_TIMEOUT, verify_webhook_mode(&cluster.client, &namespace, expected)).await;
                match attempt.unwrap_or_else(|_| Err(CliError::Run("the API server did not answer".to_owned()))) {
                    Err(_) if Instant::now() < deadline => sleep(RETRY_INTERVAL).await,
                    result => return result,
                }
            }
        })?;
        print_bytes(format!("{proof}\n").as_bytes())?;
        Ok(ExitCode::SUCCESS)
    }
}

/// Returns the namespace's mode if the installation enforces by a label. Also prints a notice if the namespace's mode
/// label has no effect.
async fn read_mode_from_namespace_labels(reader: &ClusterReader, namespace: &str) -> Option<Mode> {
    let labels = labels_of(&reader.get(Kind::find("", "Namespace")?, "", namespace).await.ok()?);
    let webhooks = read_webhook_configurations(reader).await;
    let installed = read_webhook_settings(reader, &webhooks).await?;
    let reach = WebhookNamespaceSelectors::from_webhook_configurations(webhooks.iter().map(Arc::as_ref));
    let policies = Policies::from_installation_defaults(&installed.defaults).ok()?;
    let policies = policies.with_namespaces([(namespace.to_owned(), labels)].into());
    warn_of_ineffective_mode_labels(&policies, &reach, Some(&installed), |_| true);
    installed
        .enforce_label
        .as_ref()
        .and(installed.mode_for_namespace_unless_labels_needed(policies.labels_of_namespace(namespace)))
}

async fn verify_webhook_mode(
    client: &Client,
    namespace: &str,
    expected_mode: Option<Mode>,
) -> Result<String, CliError> {
    let (mode, evidence) = detect_webhook_mode_with_evidence(client, namespace).await?;
    match expected_mode {
        Some(expected_mode) if expected_mode != mode => Err(CliError::Run(format!(
            "expected mode {}, but {evidence}; check that a rollout has finished, that namespace {namespace} has the right \
             labels and is not excluded, and that no RedisPolicy changes its mode or its rules on maxmemory",
            expected_mode.name()
        ))),
        _ if mode == Mode::Enforce => describe_enforcement(client, namespace, &evidence).await,
        _ => Ok(format!(
            "ok, mode {}: {evidence}\nIt stays unbounded, since only mode enforce bounds a Redis.",
            mode.name()
        )),
    }
}

/// Tries a Redis that names no memory too, since some profiles admit that one unbounded. The user has then chosen such
/// a profile, so the test does not fail.
async fn describe_enforcement(client: &Client, namespace: &str, evidence: &str) -> Result<String, CliError> {
    let lines: Vec<&str> = REDIS.lines().filter(|line| !line.trim_start().starts_with("resources:")).collect();
    // A server that could evict gets no default limit.
    let manifest = lines.join("\n").replace("allkeys-lru", "noeviction");
    let redis = create_redis_as_dry_run(client, namespace, &manifest).await?;
    let outcome = match redis.find_maxmemory_argument() {
        Some(maxmemory) => format!("is bounded too, with --maxmemory {maxmemory}"),
        None if redis.status.is_success() => {
            return Ok(format!(
                "unbounded, mode enforce: {evidence}\nBut a Redis that names no memory was admitted without maxmemory. The \
                 profile bounded gives it one."
            ));
        }
        None if redis.status.is_client_error() && redis.status != StatusCode::TOO_MANY_REQUESTS => {
            "is refused".to_owned()
        }
        None => return Err(CliError::Run(format!("the dry run of a Redis failed: {}", redis.error_message()))),
    };
    Ok(format!("ok, mode enforce: {evidence}\nA Redis that names no memory {outcome}."))
}

async fn create_redis_as_dry_run(client: &Client, namespace: &str, manifest: &str) -> Result<DryRunResponse, CliError> {
    create_as_dry_run(client, &format!("/apis/apps/v1/namespaces/{namespace}/statefulsets"), manifest).await
}

/// Returns the mode in which the webhook acts in a namespace, with the evidence.
async fn detect_webhook_mode_with_evidence(client: &Client, namespace: &str) -> Result<(Mode, String), CliError> {
    let redis = create_redis_as_dry_run(client, namespace, REDIS).await?;
    if !redis.status.is_success() {
        let message = redis.error_message();
        let is_unknown_path =
            message.contains("plimsoll.dev\": failed to call webhook: the server could not find the requested");
        return Err(CliError::Run(if is_unknown_path {
            UNKNOWN_PATH.to_owned()
        } else {
            format!("the dry run of a Redis was refused: {message}")
        }));
    }
    if let Some(maxmemory) = redis.find_maxmemory_argument() {
        return Ok((
            Mode::Enforce,
            format!("a cache without snapshots and with a limit of 1Gi was given --maxmemory {maxmemory}"),
        ));
    }
    if redis.warnings.iter().any(|warning| warning.contains("maxmemory")) {
        return Ok((Mode::Warn, "a Redis without maxmemory was left unchanged, with a warning".to_owned()));
    }
    // Mode `observe` looks like a webhook that is down, so send an invalid exception, which is denied in every mode.
    let path = format!("/apis/plimsoll.dev/v1alpha1/namespaces/{namespace}/redispolicyexceptions");
    let exception = create_as_dry_run(client, &path, INVALID_EXCEPTION).await?;
    let failure = match exception.status {
        _ if exception.error_message().contains("plimsoll.dev\" denied the request") => {
            let evidence = "a Redis without maxmemory was left unchanged, and the webhook refused an invalid exception";
            return Ok((Mode::Observe, evidence.to_owned()));
        }
        StatusCode::CREATED => "the API server gets no answer from the webhook; see docs/troubleshooting.md".to_owned(),
        StatusCode::NOT_FOUND => "RedisPolicyException is not installed; see docs/install.md".to_owned(),
        _ => format!("the dry run of an exception was refused: {}", exception.error_message()),
    };
    Err(CliError::Run(failure))
}

/// Creates an object as a dry run. The request is built by hand, because kube's typed API would drop the warnings.
async fn create_as_dry_run(client: &Client, api_path: &str, manifest: &str) -> Result<DryRunResponse, CliError> {
    let request = Request::post(format!("{api_path}?dryRun=All")).header(CONTENT_TYPE, "application/yaml");
    let request =
        request.body(Body::from(manifest.as_bytes().to_vec())).map_err(|error| build_request_error(&error))?;
    let (head, body) = client.send(request).await.map_err(|error| build_request_error(&error))?.into_parts();
    let body = body.collect_bytes().await.map_err(|error| build_request_error(&error))?;
    let warnings = head.headers.get_all(WARNING).iter();
    Ok(DryRunResponse {
        status: head.status,
        warnings: warnings.map(|warning| String::from_utf8_lossy(warning.as_bytes()).into_owned()).collect(),
        body: plan::expand_plan_if_present(&Arc::new(serde_json::from_slice(&body).unwrap_or_default())),
    })
}

fn build_request_error(error: &(dyn std::error::Error + 'static)) -> CliError {
    let mut root = error;
    while let Some(source) = root.source() {
        root = source;
    }
    CliError::Run(format!("the API server could not be asked: {root}"))
}

impl DryRunResponse {
    fn error_message(&self) -> String {
        hide_webhook_tokens(self.body.get("message").and_then(Value::as_str).unwrap_or(self.status.as_str()))
    }

    fn find_maxmemory_argument(&self) -> Option<&str> {
        let containers = self.body.pointer("/spec/template/spec/containers")?.as_array()?;
        let redis = containers.iter().find(|container| container["name"] == "redis")?;
        redis.get("args")?.as_array()?.iter().skip_while(|argument| *argument != "--maxmemory").nth(1)?.as_str()
    }
}
