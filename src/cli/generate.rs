//! `plimsoll generate`: prints CRDs, RBAC roles, install manifests, alerts and other objects for a cluster.

use std::process::ExitCode;

use clap::{Args, Subcommand};

use super::failure::Failure;
use super::manifests::{Installation, ManifestsCommand};
use super::monitoring::{Alerts, Dashboard};
use super::output::{print_bytes, print_document};
use super::values::Values;
use crate::audit::{ExtraRights, audit_role, continuous_audit_roles};
use crate::policy;

/// What a cluster needs.
#[derive(Debug, Args)]
pub(crate) struct Generate {
    #[command(subcommand)]
    what: What,
}

#[derive(Debug, Subcommand)]
enum What {
    /// The definitions of RedisPolicy and RedisPolicyException.
    ///
    /// Pipe them into `kubectl apply --server-side -f -`.
    Crds,
    /// The `ClusterRole` for `plimsoll audit`: read-only, and without Secrets.
    Rbac(Rbac),
    /// What Plimsoll wrote into a workload, as lines for its manifest: a patch that Kustomize takes as it is.
    ///
    /// Once the manifest says the same, Plimsoll can go. Deploying these lines restarts the Pods under `writeTo: pods`, or if
    /// you change the order of the arguments (docs/install.md).
    Values(Box<Values>),
    /// The manifests to install Plimsoll in a mode, or to go on to the next: observe, warn, enforce.
    ///
    /// docs/install.md says what comes before. The Helm chart installs the same objects.
    Manifests(ManifestsCommand),
    /// The manifests of the continuous audit (`audit --watch`), which needs no webhook: docs/continuous-audit.md.
    Audit(Installation),
    /// Prometheus alerts for running servers, over the metrics of the Redis exporter, or for the webhook (docs/monitoring.md).
    Alerts(Box<Alerts>),
    /// A Grafana dashboard for running servers and for the webhook, as JSON (docs/monitoring.md).
    Dashboard(Dashboard),
}

/// Which rights.
#[derive(Debug, Args)]
struct Rbac {
    /// With the right to reach Pods (pods/portforward), which `audit --live` takes: who has it reaches any port of any Pod.
    #[arg(long)]
    live: bool,
    /// With the right to read logs (pods/log), which `audit --logs` takes: logs may hold passwords.
    #[arg(long, conflicts_with = "watch")]
    logs: bool,
    /// Those of `audit --watch` instead: it writes reports and a Lease.
    #[arg(long)]
    watch: bool,
}

impl Generate {
    /// Prints the documents of the chosen subcommand to standard output.
    pub(crate) fn run(self) -> Result<ExitCode, Failure> {
        match self.what {
            What::Values(values) => return values.run(),
            What::Rbac(Rbac { live, logs, watch: false }) => print_document(&audit_role(ExtraRights { live, logs }))?,
            What::Rbac(Rbac { live, watch: true, .. }) => {
                for role in continuous_audit_roles(live) {
                    print_document(&role)?;
                }
            }
            What::Crds => {
                for (_, definition) in policy::custom_resource_definitions() {
                    print_document(&definition)?;
                }
            }
            What::Manifests(manifests) => manifests.objects()?.iter().try_for_each(print_document)?,
            What::Audit(installation) => installation.audit_objects()?.iter().try_for_each(print_document)?,
            What::Alerts(alerts) => print_document(&alerts.document()?)?,
            What::Dashboard(dashboard) => print_bytes(format!("{:#}\n", dashboard.model()).as_bytes())?,
        }
        Ok(ExitCode::SUCCESS)
    }
}
