//! `plimsoll report delete`: removes the report objects of a continuous audit that no longer runs.

use std::process::ExitCode;
use std::time::Duration;

use clap::Args;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use kube::api::{DeleteParams, DynamicObject};
use kube::{Api, Client};

use crate::cli::args::cluster::{ClusterArgs, block_on};
use crate::cli::failure::CliError;
use crate::cli::manifests::parse_namespace;
use crate::cli::output::print_bytes;
use crate::cluster::{ApiError, ListScope, ReadError, api_resource_for_kind, await_request_with_timeout, item_of_list};
use crate::kubernetes::{Kind, ObjectRef};

/// The label selector for the report objects that the continuous audit writes.
const SELECTOR: &str = "app.kubernetes.io/managed-by=plimsoll";
const CONCURRENT_DELETES: usize = 8;
const DELETE_TIMEOUT: Duration = Duration::from_secs(30);

/// The arguments of `report delete`.
#[derive(Debug, Args)]
pub(super) struct DeleteReportsCommand {
    /// The namespace whose reports are deleted; without it that of the context.
    #[arg(short, long, value_name = "NAMESPACE", value_parser = parse_namespace)]
    namespace: Option<String>,
    /// Delete the reports in all namespaces.
    #[arg(short = 'A', long, conflicts_with = "namespace")]
    all_namespaces: bool,
    #[command(flatten)]
    cluster: ClusterArgs,
}

impl DeleteReportsCommand {
    /// Deletes the report objects that Plimsoll wrote to the cluster, and prints how many were deleted.
    pub(super) fn run(self) -> Result<ExitCode, CliError> {
        let deleted = block_on(async {
            let cluster = self.cluster.connect().await?;
            let namespace = self.namespace.clone().unwrap_or(cluster.namespace);
            let namespace = if self.all_namespaces { String::new() } else { namespace };
            let scope = ListScope { namespace, selector: SELECTOR.to_owned() };
            let mut deleted = 0;
            for kind in [Kind::REPORT, Kind::POLICY_REPORT] {
                let listed =
                    cluster.reader.list(&kind, &scope, |item| Some(ObjectRef::of(&item_of_list(&kind, item)?)));
                let resource = format!("{}.{}", kind.plural, kind.group());
                let reports = match listed.await {
                    Ok(reports) => reports,
                    Err(ReadError::NotFound) => continue,
                    Err(ReadError::Forbidden) => return Err(CliError::Run(format!("listing {resource} is forbidden"))),
                    Err(error) => return Err(CliError::Run(format!("{resource} can't be listed: {error}"))),
                };
                let deletes = stream::iter(&reports).map(|report| delete_report_object(&cluster.client, &kind, report));
                deletes.buffer_unordered(CONCURRENT_DELETES).try_collect::<()>().await?;
                deleted += reports.len();
            }
            Ok(deleted)
        })?;
        print_bytes(format!("reports deleted: {deleted}\n").as_bytes())?;
        Ok(ExitCode::SUCCESS)
    }
}

async fn delete_report_object(client: &Client, kind: &Kind, report: &ObjectRef) -> Result<(), CliError> {
    let api = Api::<DynamicObject>::namespaced_with(client.clone(), &report.namespace, &api_resource_for_kind(kind));
    match await_request_with_timeout(DELETE_TIMEOUT, api.delete(&report.name, &DeleteParams::default())).await {
        Ok(_) | Err(ApiError::Answered(404)) => Ok(()),
        Err(error) => Err(CliError::Run(format!("{report} can't be deleted: {error}"))),
    }
}
