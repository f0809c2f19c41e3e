//! `plimsoll generate`: prints CRDs, RBAC roles, install manifests, alerts and other objects for a cluster.

use std::process::ExitCode;

use clap::{Args, Subcommand};

use super::failure::CliError;
use super::manifests::{InstallationArgs, ManifestsCommand};
use super::monitoring::{AlertsCommand, DashboardCommand};
use super::output::{print_bytes, print_yaml_document};
use super::values::ValuesCommand;
use crate::audit::{OptionalPermissions, build_audit_cluster_role, build_continuous_audit_roles};
use crate::policy;

/// What a cluster needs.
#[derive(Debug, Args)]
pub(crate) struct GenerateCommand {
    #[command(subcommand)]
    what: GenerateSubcommand,
}

#[derive(Debug, Subcommand)]
enum GenerateSubcommand {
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
    Values(Box<ValuesCommand>),
    /// The manifests to install Plimsoll in a mode, or to go on to the next: observe, warn, enforce.
    ///
    /// docs/install.md says what comes before. The Helm chart installs the same objects.
    Manifests(ManifestsCommand),
    /// The manifests of the continuous audit (`audit --watch`), which needs no webhook: docs/continuous-audit.md.
    Audit(InstallationArgs),
    /// Prometheus alerts for running servers, over the metrics of the Redis exporter, or for the webhook (docs/monitoring.md).
    Alerts(Box<AlertsCommand>),
    /// A Grafana dashboard for running servers and for the webhook, as JSON (docs/monitoring.md).
    Dashboard(DashboardCommand),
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

impl GenerateCommand {
    /// Prints the documents of the chosen subcommand to standard output.
    pub(crate) fn run(self) -> Result<ExitCode, CliError> {
        match self.what {
            GenerateSubcommand::Values(values) => return values.run(),
            GenerateSubcommand::Rbac(Rbac { live, logs, watch: false }) => {
                print_yaml_document(&build_audit_cluster_role(OptionalPermissions { live, logs }))?;
            }
            GenerateSubcommand::Rbac(Rbac { live, watch: true, .. }) => {
                for role in build_continuous_audit_roles(live) {
                    print_yaml_document(&role)?;
                }
            }
            GenerateSubcommand::Crds => {
                for (_, definition) in policy::custom_resource_definitions() {
                    print_yaml_document(&definition)?;
                }
            }
            GenerateSubcommand::Manifests(manifests) => {
                manifests.build_webhook_objects()?.iter().try_for_each(print_yaml_document)?;
            }
            GenerateSubcommand::Audit(installation) => {
                installation.build_audit_objects()?.iter().try_for_each(print_yaml_document)?;
            }
            GenerateSubcommand::Alerts(alerts) => print_yaml_document(&alerts.build_rules_document()?)?,
            GenerateSubcommand::Dashboard(dashboard) => {
                print_bytes(format!("{:#}\n", dashboard.build_grafana_json()).as_bytes())?;
            }
        }
        Ok(ExitCode::SUCCESS)
    }
}
