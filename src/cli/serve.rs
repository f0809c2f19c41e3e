//! `plimsoll serve`: configures the webhook server from flags and environment variables, and runs it until a signal.

use std::fs;
use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;

use clap::Args;
use futures_util::future::join;
use kube::Client;
use serde::Serialize;
use tokio::signal::unix::{SignalKind, signal};

use super::CliError;
use super::args::log::LogArgs;
use super::args::managed_certificate::ManagedCertificateArgs;
use super::args::policies::PolicyArgs;
use super::output::print_json;
use crate::admission::{Certificate, CertificateLeader, CertificateWatch, Config, Limits, Server, StartError};
use crate::cluster::{ClusterLookups, Connection, NodeWatch, PolicyWatch, QuotaWatch, WorkloadIndex};
use crate::kubernetes::Quantity;
use crate::policy::{EnforceLabel, Policies};

/// The number of threads that review large objects and read certificates. Each may keep one large object in memory.
const BLOCKING_THREADS: usize = 8;

/// The smallest `--memory-budget`, in bytes. With less, even ordinary admission requests would not fit.
const MIN_MEMORY_BUDGET: usize = 8 << 20;

/// Every flag has an environment variable; the flag wins.
#[derive(Debug, Args, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct ServeCommand {
    /// Where the API server sends reviews, over TLS. `[::]` is IPv6 and IPv4, or IPv4 alone on a machine without IPv6.
    #[arg(long, env = "PLIMSOLL_LISTEN", value_name = "ADDRESS", default_value = "[::]:9443")]
    listen: SocketAddr,
    /// Where /healthz, /readyz and /metrics are served, over plain HTTP.
    #[arg(long, env = "PLIMSOLL_METRICS_LISTEN", value_name = "ADDRESS", default_value = "[::]:8080")]
    metrics_listen: SocketAddr,
    /// The serving certificate and its chain, as PEM; read again while serving.
    #[arg(long, env = "PLIMSOLL_TLS_CERT", value_name = "FILE")]
    tls_cert: Option<PathBuf>,
    /// The private key of the serving certificate, as PEM.
    #[arg(long, env = "PLIMSOLL_TLS_KEY", value_name = "FILE")]
    tls_key: Option<PathBuf>,
    #[command(flatten)]
    #[serde(flatten)]
    managed: ManagedCertificateArgs,
    /// The authorities whose clients may ask for reviews, as PEM: the API server then has to show a certificate of one.
    #[arg(long, env = "PLIMSOLL_CLIENT_CA", value_name = "FILE")]
    client_ca: Option<PathBuf>,
    /// The kubeconfig by which the API server is reached; without it as a Pod does, or as kubectl does.
    #[arg(long, env = "PLIMSOLL_KUBECONFIG", value_name = "FILE")]
    kubeconfig: Option<PathBuf>,
    #[command(flatten)]
    #[serde(flatten)]
    policies: PolicyArgs,
    /// Enforce in the namespaces with this label, such as plimsoll.dev/mode=enforce. The others keep --mode.
    #[arg(long, env = "PLIMSOLL_ENFORCE_LABEL", value_name = "KEY=VALUE")]
    #[serde(skip_serializing_if = "Option::is_none")]
    enforce_label: Option<EnforceLabel>,
    #[command(flatten)]
    #[serde(flatten)]
    log: LogArgs,
    /// The memory that all reviews together may take, such as 64Mi; without it half of the container's limit.
    #[arg(long, env = "PLIMSOLL_MEMORY_BUDGET", value_name = "AMOUNT", value_parser = parse_memory_budget)]
    memory_budget: Option<usize>,
    /// For how many seconds connections are still accepted after readiness has ended: until then others may be sent here.
    #[arg(long, env = "PLIMSOLL_SHUTDOWN_DELAY", value_name = "SECONDS", default_value_t = 5)]
    shutdown_delay: u32,
    /// Write no Events for the fixes and warnings of requests that service accounts send.
    #[arg(long, env = "PLIMSOLL_NO_EVENTS")]
    no_events: bool,
    /// Refuse to start if this program is older than this version, such as 0.13. An image that is too old then never becomes ready.
    #[arg(long, env = "PLIMSOLL_MIN_VERSION", value_name = "VERSION", value_parser = parse_min_version)]
    #[serde(skip_serializing_if = "Option::is_none")]
    min_version: Option<String>,
    /// Print the effective configuration as JSON, and exit.
    #[arg(long)]
    #[serde(skip)]
    print_config: bool,
}

impl ServeCommand {
    /// Serves until SIGTERM or SIGINT.
    pub(crate) fn run(self) -> Result<ExitCode, CliError> {
        self.policies.mode().reject_enforce_label_in_enforce_mode(self.enforce_label.as_ref())?;
        let mut policies = self.policies.load_policies()?;
        policies.enforce_label = self.enforce_label.clone().map(Arc::new);
        if self.print_config {
            print_json(&self)?;
            return Ok(ExitCode::SUCCESS);
        }
        let certificate = self.choose_tls_certificate()?;
        self.log.init_logging();
        let mut runtime = tokio::runtime::Builder::new_multi_thread();
        let runtime = runtime.enable_all().max_blocking_threads(BLOCKING_THREADS).build();
        let runtime = runtime.map_err(|error| CliError::Run(format!("can't start threads: {error}")))?;
        let result = runtime.block_on(self.serve_until_signal(policies, certificate));
        runtime.shutdown_background(); // A review that runs past its deadline must not delay the exit.
        result.map(|()| ExitCode::SUCCESS)
    }

    async fn serve_until_signal(&self, policies: Policies, certificate: Certificate) -> Result<(), CliError> {
        let signal_error = |error: io::Error| CliError::Run(format!("can't install signal handlers: {error}"));
        let mut terminate = signal(SignalKind::terminate()).map_err(signal_error)?;
        let mut interrupt = signal(SignalKind::interrupt()).map_err(signal_error)?;
        let client = self.connect_to_api_server().await?;
        let names = self.managed.to_certificate_object_names(client.default_namespace());
        let managed = names.map(|names| CertificateWatch::start(client.clone(), names));
        let mut leader = managed.clone().map(CertificateLeader::new);
        let quotas = Arc::new(QuotaWatch::start(client.clone()));
        let nodes = NodeWatch::start_watching(client.clone());
        let watch = self.start_policy_watch(&client, &policies).await;
        let mut watch = watch.map(|watch| watch.beside(Arc::clone(&quotas)));
        let policies = watch.as_mut().map_or(policies, PolicyWatch::policies);
        let lookups = ClusterLookups::new(client.clone()).with_quotas(quotas).with_node_watch(nodes);
        let missing_kinds = Arc::clone(&lookups.missing_kinds);
        let config = Config {
            listen: self.listen,
            metrics_listen: Some(self.metrics_listen),
            certificate,
            client_ca: self.client_ca.clone(),
            policies,
            lookups: Arc::new(lookups),
            limits: self.build_server_limits(),
        };
        let memory_budget = config.limits.memory_budget;
        let mut server = Server::start_with_certificate_watch(config, managed).map_err(|error| match error {
            StartError::Tls(error) => CliError::Usage(error.to_string()),
            error @ StartError::Listen { .. } => CliError::Run(error.to_string()),
        })?;
        let metrics = server.metrics_addr().map(|address| address.to_string()).unwrap_or_default();
        tracing::info!(listen = %server.addr(), metrics, memory_budget, "serving");
        if !self.no_events {
            server.start_event_writer(client.clone());
        }
        if let Some(watch) = watch {
            server.follow(watch);
        }
        server.set_workload_index(WorkloadIndex::start_watches(&client, missing_kinds));
        tokio::select! {
            () = maintain_certificate_forever(leader.as_mut()) => {}
            _ = terminate.recv() => {}
            _ = interrupt.recv() => {}
        }
        tracing::info!("stopping");
        let drained = tokio::select! {
            (drained, ()) = join(server.shutdown(), release_certificate_lease(leader)) => drained,
            _ = interrupt.recv() => false,
        };
        if !drained {
            tracing::warn!("stopped with requests in flight");
        }
        Ok(())
    }

    fn build_server_limits(&self) -> Limits {
        let defaults = Limits::default();
        let memory_budget =
            self.memory_budget.or_else(|| Some(read_cgroup_memory_limit()? / 2)).unwrap_or(defaults.memory_budget);
        Limits { shutdown_delay: Duration::from_secs(self.shutdown_delay.into()), memory_budget, ..defaults }
    }

    /// Starts watching the cluster's policy objects. If the policies come from files, watches only the Namespaces, or
    /// returns `None` if the policies don't need them.
    async fn start_policy_watch(&self, client: &Client, policies: &Policies) -> Option<PolicyWatch> {
        if !self.policies.has_policy_files() {
            return Some(PolicyWatch::start_for_cluster(client.clone(), policies.clone()).await);
        }
        if policies.needs_namespaces() {
            return Some(PolicyWatch::start_for_namespaces(client.clone(), policies.clone()).await);
        }
        None
    }

    fn choose_tls_certificate(&self) -> Result<Certificate, CliError> {
        if self.managed.is_enabled() {
            return Ok(Certificate::Loopback); // An untrusted placeholder until the Secret's certificate is loaded.
        }
        let (Some(certificate), Some(key)) = (self.tls_cert.clone(), self.tls_key.clone()) else {
            let message = "the API server calls webhooks over TLS only: give --tls-cert FILE and --tls-key FILE, or --tls-secret NAME";
            return Err(CliError::Usage(message.to_owned()));
        };
        Ok(Certificate::Files { certificate, key })
    }

    /// Connects to the API server without retries. An admission request is waiting for each look-up, so a failed
    /// look-up counts as unknown at once.
    async fn connect_to_api_server(&self) -> Result<Client, CliError> {
        let connection = Connection { kubeconfig: self.kubeconfig.clone(), ..Connection::default() };
        connection.connect().await.map_err(|error| CliError::Usage(error.to_string()))
    }
}

/// Maintains the managed certificate, if there is one. Never returns.
async fn maintain_certificate_forever(leader: Option<&mut CertificateLeader>) {
    match leader {
        Some(leader) => leader.run().await,
        None => std::future::pending().await,
    }
}

async fn release_certificate_lease(leader: Option<CertificateLeader>) {
    if let Some(mut leader) = leader {
        leader.release_lease().await;
    }
}

/// A memory budget that is not a quantity, or is too small.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("write an amount of memory, 8Mi or more")]
struct MemoryBudgetError;

/// Parses `--memory-budget`, a Kubernetes quantity such as `48Mi`, into bytes.
fn parse_min_version(text: &str) -> Result<String, String> {
    let parse = |version: &str| version.split('.').map(str::parse).collect::<Result<Vec<u32>, _>>().ok();
    let own = env!("CARGO_PKG_VERSION");
    match parse(text) {
        None => Err("write a version, such as 0.13".to_owned()),
        least if parse(own) < least => Err(format!("this program is {own}; use the image of {text} or later")),
        Some(_) => Ok(text.to_owned()),
    }
}

fn parse_memory_budget(text: &str) -> Result<usize, MemoryBudgetError> {
    let bytes = Quantity::parse(text).ok().and_then(|amount| usize::try_from(amount.bytes()?).ok());
    bytes.filter(|bytes| *bytes >= MIN_MEMORY_BUDGET).ok_or(MemoryBudgetError)
}

/// Returns the cgroup memory limit of this process's container, in bytes; `None` if there is no limit.
fn read_cgroup_memory_limit() -> Option<usize> {
    let files = ["/sys/fs/cgroup/memory.max", "/sys/fs/cgroup/memory/memory.limit_in_bytes"];
    let limit: u64 = files.iter().find_map(|file| fs::read_to_string(file).ok())?.trim().parse().ok()?;
    // cgroup v1 reports "no limit" as a number that is larger than any machine's memory.
    if limit < 1 << 50 { usize::try_from(limit).ok() } else { None }
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::Parser as _;

    #[derive(clap::Parser)]
    struct Alone {
        #[command(flatten)]
        serve: ServeCommand,
    }

    fn serve(arguments: &[&str]) -> ServeCommand {
        Alone::try_parse_from([&["serve"], arguments].concat()).unwrap().serve
    }

    #[track_caller]
    fn refuses(arguments: &[&str], expected_message: &str) {
        let failure = serve(arguments).run().unwrap_err();
        assert_eq!(failure.exit_code(), 2);
        assert!(failure.to_string().contains(expected_message), "{failure}");
    }

    #[test]
    fn rejects_invalid_options_before_starting() {
        refuses(&[], "--tls-cert FILE and --tls-key FILE");
        refuses(&["--profile", "strict"], "`strict` does not exist");
        refuses(&["--policy", "absent.yaml"], "absent.yaml");
        refuses(&["--enforce-label", "team=shop"], "--mode observe");
        assert!(Alone::try_parse_from(["serve", "--mode", "strict"]).is_err());
    }

    #[test]
    fn managed_certificate_requires_all_three_names_and_no_files() {
        let names = ["serve", "--tls-secret=a", "--tls-service=b", "--webhook-configuration=c"];
        assert!(Alone::try_parse_from(names).is_ok());
        for omitted in 1..names.len() {
            assert!(Alone::try_parse_from([&names[..omitted], &names[omitted + 1..]].concat()).is_err());
        }
        for more in ["--tls-cert=a.crt", "--tls-key=a.key", "--namespace=A.b"] {
            assert!(Alone::try_parse_from([&names[..], &[more]].concat()).is_err(), "{more}");
        }
    }

    #[test]
    fn reports_the_line_of_a_policy_error() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("mine.yaml");
        let text =
            "apiVersion: plimsoll.dev/v1alpha1\nkind: RedisPolicy\nmetadata: {name: mine}\nspec:\n  extends: strict\n";
        fs::write(&file, text).unwrap();
        refuses(&["--policy", file.to_str().unwrap()], "mine.yaml:5:12: spec.extends: `strict` is not allowed");
    }

    #[test]
    fn a_program_starts_only_from_its_min_version_on() {
        let own = concat!(env!("CARGO_PKG_VERSION_MAJOR"), ".", env!("CARGO_PKG_VERSION_MINOR"));
        for (version, starts) in [("0.9", true), (own, true), ("0.100", false), ("100.0", false), ("new", false)] {
            assert_eq!(parse_min_version(version).is_ok(), starts, "{version}");
        }
    }
}
