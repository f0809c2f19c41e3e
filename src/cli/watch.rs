//! `plimsoll audit --watch`: runs the audit continuously, and keeps the report objects current until a signal stops it.

use std::io;
use std::net::SocketAddr;
use std::process::ExitCode;
use std::sync::Arc;

use clap::Args;
use tokio::signal::unix::{SignalKind, signal};

use super::args::cluster::ClusterArgs;
use super::args::log::LogArgs;
use super::failure::CliError;
use crate::admission::{Health, serve_probes_and_metrics};
use crate::audit::{AuditStatus, ContinuousAudit, LiveQuerySettings};
use crate::cluster::{Lease, format_replica_id_from_hostname_and_pid};
use crate::policy::Policies;

/// The name of the Lease that elects the one audit replica that writes reports.
const LEASE: &str = "plimsoll-audit";

/// What only a process that goes on is told.
#[derive(Debug, Args)]
#[command(next_help_heading = "Watching")]
pub(crate) struct WatchArgs {
    /// Go on, and keep a report object for each workload on which anything is found (docs/continuous-audit.md).
    #[arg(short, long, conflicts_with_all = ["selector", "from_dump", "output", "output_file", "threshold"])]
    pub(crate) watch: bool,
    /// Where /healthz, /readyz and /metrics are served, over plain HTTP, such as `[::]:8080`; without it they are not.
    #[arg(long, env = "PLIMSOLL_METRICS_LISTEN", value_name = "ADDRESS")]
    metrics_listen: Option<SocketAddr>,
    /// The namespace of the Lease by which one of several replicas writes.
    #[arg(long, value_name = "NAMESPACE", default_value = "plimsoll-system")]
    lease_namespace: String,
    #[command(flatten)]
    log: LogArgs,
}

/// The namespaces, policies and live queries of a continuous audit.
pub(crate) struct ContinuousAuditConfig {
    /// The namespace to audit; `None` for the namespace of the kubeconfig context.
    pub(crate) namespace: Option<String>,
    pub(crate) all_namespaces: bool,
    pub(crate) policies: Policies,
    /// True if the cluster's policies and exceptions apply on top of `policies`.
    pub(crate) follows_cluster: bool,
    /// `None` if running servers are not queried.
    pub(crate) live: Option<LiveQuerySettings>,
}

impl WatchArgs {
    /// Runs the continuous audit until SIGTERM or SIGINT.
    pub(crate) fn run(&self, cluster: &ClusterArgs, config: ContinuousAuditConfig) -> Result<ExitCode, CliError> {
        self.log.init_logging();
        let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build();
        let runtime = runtime.map_err(|error| CliError::Run(format!("can't start threads: {error}")))?;
        let result = runtime.block_on(self.audit_until_signal(cluster, config));
        runtime.shutdown_background(); // An audit pass that is still running must not delay the exit.
        result.map(|()| ExitCode::SUCCESS)
    }

    async fn audit_until_signal(&self, cluster: &ClusterArgs, config: ContinuousAuditConfig) -> Result<(), CliError> {
        let signal_error = |error: io::Error| CliError::Run(format!("can't install signal handlers: {error}"));
        let mut terminate = signal(SignalKind::terminate()).map_err(signal_error)?;
        let mut interrupt = signal(SignalKind::interrupt()).map_err(signal_error)?;
        let cluster = cluster.connect().await?;
        let namespace = config.namespace.unwrap_or(cluster.namespace);
        let audit = ContinuousAudit {
            client: cluster.client,
            reader: cluster.reader,
            namespace: (!config.all_namespaces).then_some(namespace),
            policies: config.policies,
            uses_cluster_policies: config.follows_cluster,
            live: config.live,
            status: Arc::default(),
        };
        let probes = self.metrics_listen.map(|address| serve_probes_and_metrics(address, Arc::clone(&audit.status)));
        let _probes = probes.transpose().map_err(|error| CliError::Run(error.to_string()))?;
        let name = audit.namespace.as_ref().map_or(LEASE.to_owned(), |namespace| format!("{LEASE}-{namespace}"));
        let mut lease =
            Lease::new(audit.client.clone(), &self.lease_namespace, &name, &format_replica_id_from_hostname_and_pid());
        tokio::select! {
            () = run_audit_while_leader(&audit, &mut lease) => {}
            _ = terminate.recv() => {}
            _ = interrupt.recv() => {}
        }
        lease.release().await;
        Ok(())
    }
}

impl Health for AuditStatus {
    fn not_ready_reason(&self) -> Option<&'static str> {
        self.not_ready_reason()
    }

    fn format_metrics(&self) -> String {
        self.encode_metrics()
    }
}

/// Runs the audit whenever this replica holds the Lease. Never returns.
async fn run_audit_while_leader(audit: &ContinuousAudit, lease: &mut Lease) {
    lease.set_own_service_account_as_owner().await;
    loop {
        lease.wait_until_acquired().await;
        tokio::select! {
            () = audit.run_forever() => {}
            () = lease.renew_until_lost() => {}
        }
    }
}
