//! `plimsoll audit --watch`: the audit as a process that keeps report objects current until it is asked to end.

use std::io;
use std::net::SocketAddr;
use std::process::ExitCode;
use std::sync::Arc;

use clap::Args;
use tokio::signal::unix::{SignalKind, signal};

use super::args::cluster::ClusterArgs;
use super::args::log::LogArgs;
use super::failure::Failure;
use crate::admission::{Health, serve_probes_and_metrics};
use crate::audit::{AuditStatus, ContinuousAudit, LiveQueries};
use crate::cluster::{Lease, replica_identity};
use crate::policy::Policies;

/// The Lease of the replica that writes.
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

/// What is watched.
pub(crate) struct Watched {
    /// Nothing for the namespace of the context.
    pub(crate) namespace: Option<String>,
    pub(crate) all_namespaces: bool,
    pub(crate) policies: Policies,
    /// Whether the policies and exceptions of the cluster hold over these.
    pub(crate) follows_cluster: bool,
    /// `None` if running servers are not queried.
    pub(crate) live: Option<LiveQueries>,
}

impl WatchArgs {
    /// Watches until SIGTERM or SIGINT.
    pub(crate) fn run(&self, cluster: &ClusterArgs, watched: Watched) -> Result<ExitCode, Failure> {
        self.log.start();
        let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build();
        let runtime = runtime.map_err(|error| Failure::Run(format!("can't start threads: {error}")))?;
        let result = runtime.block_on(self.watch(cluster, watched));
        runtime.shutdown_background(); // A look that computes on must not hold the process.
        result.map(|()| ExitCode::SUCCESS)
    }

    async fn watch(&self, cluster: &ClusterArgs, watched: Watched) -> Result<(), Failure> {
        let cannot = |error: io::Error| Failure::Run(format!("can't install signal handlers: {error}"));
        let mut terminate = signal(SignalKind::terminate()).map_err(cannot)?;
        let mut interrupt = signal(SignalKind::interrupt()).map_err(cannot)?;
        let cluster = cluster.connect().await?;
        let namespace = watched.namespace.unwrap_or(cluster.namespace);
        let audit = ContinuousAudit {
            client: cluster.client,
            reader: cluster.reader,
            namespace: (!watched.all_namespaces).then_some(namespace),
            policies: watched.policies,
            follows_cluster: watched.follows_cluster,
            live: watched.live,
            status: Arc::default(),
        };
        let probes = self.metrics_listen.map(|address| serve_probes_and_metrics(address, Arc::clone(&audit.status)));
        let _probes = probes.transpose().map_err(|error| Failure::Run(error.to_string()))?;
        let name = audit.namespace.as_ref().map_or(LEASE.to_owned(), |namespace| format!("{LEASE}-{namespace}"));
        let mut lease = Lease::new(audit.client.clone(), &self.lease_namespace, &name, &replica_identity());
        tokio::select! {
            () = lead(&audit, &mut lease) => {}
            _ = terminate.recv() => {}
            _ = interrupt.recv() => {}
        }
        lease.release().await;
        Ok(())
    }
}

impl Health for AuditStatus {
    fn not_ready_reason(&self) -> Option<&'static str> {
        self.obstacle()
    }

    fn format_metrics(&self) -> String {
        self.metrics()
    }
}

/// Watches and writes as long as no other replica does.
async fn lead(audit: &ContinuousAudit, lease: &mut Lease) {
    lease.set_own_account_as_owner().await;
    loop {
        lease.acquire().await;
        tokio::select! {
            () = audit.run() => {}
            () = lease.hold() => {}
        }
    }
}
