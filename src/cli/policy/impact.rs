//! `plimsoll policy impact`: shows which workloads a change of policy would affect.

use std::path::PathBuf;
use std::process::ExitCode;

use clap::{Args, ValueEnum};
use jiff::Timestamp;

use super::files::{parse_policy_files, read_policy_file_name_and_text};
use crate::cli::args::cluster::ClusterArgs;
use crate::cli::args::cluster_settings::ClusterSettingsArgs;
use crate::cli::args::defaults::DefaultsArgs;
use crate::cli::args::diagnostics::print_diagnostics;
use crate::cli::args::live::{ClusterObjectsRead, ClusterWorkloadScope, add_cluster_policies};
use crate::cli::args::manifests::ManifestArgs;
use crate::cli::failure::CliError;
use crate::cli::output::print_report;
use crate::engine::OwnerRelation;
use crate::impact::{NO_POLICY, NamedPolicies, PolicyImpact, ReadScope, UnderBothPolicies};
use crate::manifests::{ManifestSet, report_namespace_labels_missing_for_workloads};
use crate::policy::{InstallationDefaults, PROFILE_NAMES, Policies};
use crate::report::Format;

/// The exit code if a given path is missing or part of the cluster is unreadable, so the report may lack workloads.
const EXIT_INCOMPLETE: u8 = 2;
/// The exit code if no Kubernetes object could be read.
const EXIT_NO_OBJECTS: u8 = 3;

/// The arguments of `policy impact`.
#[derive(Debug, Args)]
pub(crate) struct ImpactCommand {
    /// The new policy: a file with RedisPolicy objects, or a profile: baseline, bounded, production, resilient or cache.
    #[arg(value_name = "NEW")]
    new: String,
    /// Manifests: files and folders, or `-` for standard input.
    #[arg(value_name = "PATH", required_unless_present = "against")]
    paths: Vec<PathBuf>,
    /// Check the workloads of a cluster instead of manifests.
    #[arg(long, value_name = "WHAT", value_enum, conflicts_with = "paths")]
    against: Option<Against>,
    /// The policy in force now: a file, a profile, or `none` where Plimsoll is not installed.
    ///
    /// Where unset, --profile for manifests, and for a cluster its policies and exceptions over its webhook's settings.
    #[arg(long, value_name = "OLD")]
    old: Option<String>,
    /// The namespace of objects that name none, as `kubectl apply -n` would give them; of a cluster the one to read.
    #[arg(short, long, value_name = "NAMESPACE")]
    namespace: Option<String>,
    /// Read all namespaces of the cluster.
    #[arg(short = 'A', long, requires = "against", conflicts_with_all = ["namespace", "paths"])]
    all_namespaces: bool,
    /// Read only workloads of the cluster with these labels, such as app=redis,tier!=test.
    #[arg(short = 'l', long, value_name = "LABELS", requires = "against", conflicts_with = "paths")]
    selector: Option<String>,
    /// How the impact is printed.
    #[arg(short, long, value_name = "FORMAT", value_enum, default_value_t = Format::Text)]
    output: Format,
    #[command(flatten)]
    defaults: DefaultsArgs,
    #[command(flatten)]
    settings: ClusterSettingsArgs,
    #[command(flatten)]
    cluster: ClusterArgs,
}

/// What is judged instead of manifests.
#[derive(Debug, Clone, Copy, ValueEnum)]
enum Against {
    /// The workloads that run in a cluster.
    Cluster,
}

impl ImpactCommand {
    /// Prints how the new policy would treat the workloads differently from the old policy.
    pub(crate) fn run(mut self) -> Result<ExitCode, CliError> {
        let new = PolicySource::from_argument(&self.new)?;
        if matches!(new, PolicySource::NoPolicy) {
            return Err(CliError::Usage("NEW names a policy; only --old may be `none`".to_owned()));
        }
        let old = self.old.take().map(|old| PolicySource::from_argument(&old)).transpose()?;
        match self.against {
            None => self.report_impact_on_manifests(old, &new),
            Some(Against::Cluster) => self.report_impact_on_cluster(old, &new),
        }
    }

    fn report_impact_on_manifests(self, old: Option<PolicySource>, new: &PolicySource) -> Result<ExitCode, CliError> {
        let defaults = self.settings.resolve_defaults(&self.defaults, None);
        let new = new.load_policies(&defaults)?;
        let old = old.unwrap_or_else(|| PolicySource::Profile(defaults.profile.clone())).load_policies(&defaults)?;
        let manifests = ManifestArgs::new(self.paths, self.namespace).read_manifests()?;
        print_impact(self.output, UnderBothPolicies { old, new }, &manifests, None)?;
        Ok(match manifests.object_count {
            0 => ExitCode::from(EXIT_NO_OBJECTS),
            _ if manifests.has_missing_path => ExitCode::from(EXIT_INCOMPLETE),
            _ => ExitCode::SUCCESS,
        })
    }

    fn report_impact_on_cluster(self, old: Option<PolicySource>, new: &PolicySource) -> Result<ExitCode, CliError> {
        let scope = ClusterWorkloadScope {
            namespaces: Vec::from_iter(self.namespace),
            all_namespaces: self.all_namespaces,
            selector: self.selector.unwrap_or_default(),
        };
        let ClusterObjectsRead { set, unread, namespace, installed, .. } =
            ClusterObjectsRead::read_from_cluster(&self.cluster, scope)?;
        let defaults = self.settings.resolve_defaults(&self.defaults, installed.map(|installed| installed.defaults));
        let present = add_cluster_policies(&set, &load_profile_policies(&defaults)?);
        let old = old.map(|old| old.load_policies(&defaults)).transpose()?;
        let new = new.load_policies(&defaults)?;
        // The cluster's exceptions also apply under the new policy, because replacing a policy does not remove them.
        let new = NamedPolicies { policies: new.policies.map(|new| new.with_exceptions_of(&present)), ..new };
        let old =
            old.unwrap_or(NamedPolicies { name: "the policies of the cluster".to_owned(), policies: Some(present) });
        print_impact(self.output, UnderBothPolicies { old, new }, &set, Some(ReadScope { namespace }))?;
        Ok(if unread.is_empty() { ExitCode::SUCCESS } else { ExitCode::from(EXIT_INCOMPLETE) })
    }
}

/// Prints how the old and the new policies differ in their effect on the workloads in `objects`.
fn print_impact(
    format: Format,
    policies: UnderBothPolicies<NamedPolicies>,
    objects: &ManifestSet,
    scope: Option<ReadScope>,
) -> Result<(), CliError> {
    let UnderBothPolicies { old, new } = policies;
    let policies = UnderBothPolicies {
        old: old.with_namespace_labels_from(objects),
        new: new.with_namespace_labels_from(objects),
    };
    let mut both = [&policies.new, &policies.old].into_iter().filter_map(|named| named.policies.as_ref());
    let mut workloads =
        objects.redis_workloads_with_image_aliases(both.find(|policies| policies.image_aliases().is_some()));
    workloads
        .retain(|workload| workload.owner_relation == OwnerRelation::NoOwner && workload.is_plain_or_first_component());
    for named in [&policies.old, &policies.new] {
        if let Some(policies) = &named.policies {
            print_diagnostics(&report_namespace_labels_missing_for_workloads(policies, &workloads));
        }
    }
    print_report(format, &PolicyImpact { scope, ..PolicyImpact::compare_policies(&policies, &workloads, objects) })
}

/// The source of the old or the new policy. The policy is loaded later, once the installation's settings are known.
enum PolicySource {
    NoPolicy,
    Profile(String),
    /// A policy file, as its name and its text.
    File((String, String)),
}

impl PolicySource {
    fn from_argument(argument: &str) -> Result<Self, CliError> {
        let path = PathBuf::from(argument);
        if argument == NO_POLICY {
            Ok(Self::NoPolicy)
        } else if PROFILE_NAMES.contains(&argument) && !path.is_file() {
            Ok(Self::Profile(argument.to_owned()))
        } else if path.exists() {
            Ok(Self::File(read_policy_file_name_and_text(&path)?))
        } else {
            let message = format!("there is no file `{argument}`, and no such profile: {}", PROFILE_NAMES.join(", "));
            Err(CliError::Usage(message))
        }
    }

    fn load_policies(&self, defaults: &InstallationDefaults) -> Result<NamedPolicies, CliError> {
        Ok(match self {
            Self::NoPolicy => NamedPolicies { name: "no policy".to_owned(), policies: None },
            Self::Profile(name) => {
                let policies =
                    load_profile_policies(&InstallationDefaults { profile: name.clone(), ..defaults.clone() })?;
                NamedPolicies { name: format!("profile {name}"), policies: Some(policies) }
            }
            Self::File(file @ (name, _)) => {
                let policies = parse_policy_files(defaults, std::slice::from_ref(file))?;
                NamedPolicies { name: format!("policy {name}"), policies: Some(policies) }
            }
        })
    }
}

fn load_profile_policies(defaults: &InstallationDefaults) -> Result<Policies, CliError> {
    let policies =
        Policies::from_installation_defaults(defaults).map_err(|error| CliError::Usage(error.to_string()))?;
    Ok(policies.at(Timestamp::now()))
}
