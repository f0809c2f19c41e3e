//! `plimsoll report --from-cluster`: reads the report objects that are stored in a cluster.

use std::collections::BTreeSet;

use clap::Args;
use jiff::Timestamp;

use crate::cli::args::cluster::{ClusterArgs, block_on};
use crate::cli::args::diagnostics::print_diagnostics;
use crate::cli::failure::CliError;
use crate::cluster::{ListScope, ReadError};
use crate::kubernetes::Kind;
use crate::report::{PolicyReportObject, SavedReport};
use crate::yaml::Diagnostic;

/// Which report objects are read.
#[derive(Debug, Args)]
pub(super) struct ReportObjectArgs {
    /// Read the reports that `plimsoll audit --watch` keeps, and what other tools report on the same workloads.
    #[arg(long)]
    pub(super) from_cluster: bool,
    /// Read the reports of all namespaces; without it or -n, those of the context's namespace.
    #[arg(short = 'A', long, requires = "from_cluster")]
    all_namespaces: bool,
    #[command(flatten)]
    cluster: ClusterArgs,
}

impl ReportObjectArgs {
    /// Combines the cluster's current report objects into one report; `None` without `--from-cluster`.
    pub(super) fn read_cluster_reports_if_requested(
        &self,
        namespaces: &[String],
    ) -> Result<Option<SavedReport>, CliError> {
        if !self.from_cluster {
            return Ok(None);
        }
        let (mut reports, mut diagnostics, mut is_read) = (Vec::new(), Vec::new(), false);
        block_on(async {
            let cluster = self.cluster.connect().await?;
            let namespaces: BTreeSet<String> = match namespaces {
                _ if self.all_namespaces => [String::new()].into(),
                [] => [cluster.namespace].into(),
                named => named.iter().cloned().collect(),
            };
            for namespace in namespaces {
                let scope = ListScope { namespace, selector: String::new() };
                for kind in [Kind::REPORT, Kind::POLICY_REPORT] {
                    match cluster.reader.list(&kind, &scope, PolicyReportObject::parse_json).await {
                        Ok(listed) => {
                            reports.extend(listed);
                            is_read = true;
                        }
                        Err(ReadError::NotFound) => {}
                        Err(ReadError::Forbidden) => {
                            diagnostics.push(format!(
                                "requires the permission to list {}.{}",
                                kind.plural,
                                kind.group()
                            ));
                        }
                        Err(error) => {
                            diagnostics.push(format!("{}.{} can't be read: {error}", kind.plural, kind.group()));
                        }
                    }
                }
            }
            Ok(())
        })?;
        if !is_read && diagnostics.is_empty() {
            diagnostics
                .push("no kind of report is installed; docs/continuous-audit.md says how to get them".to_owned());
        }
        if !is_read {
            return Err(CliError::Run(diagnostics.join("; ")));
        }
        if reports.is_empty() {
            let elsewhere = if self.all_namespaces { "" } else { "; -A reads all namespaces" };
            diagnostics.push(format!("there are no reports here: nothing was found, or nothing looked{elsewhere}"));
        }
        let omitted: usize = reports.iter().map(PolicyReportObject::count_omitted_results).sum();
        if omitted > 0 {
            diagnostics.push(format!("{omitted} findings did not fit into their reports: `plimsoll audit` shows them"));
        }
        let diagnostics = diagnostics.into_iter().map(|message| Diagnostic { message, ..Diagnostic::default() });
        print_diagnostics(&diagnostics.collect::<Vec<_>>());
        Ok(Some(SavedReport::from_report_objects(&reports, Timestamp::now())))
    }
}
