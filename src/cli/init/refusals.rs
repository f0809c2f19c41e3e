//! The workloads of a repository that the webhook would refuse under the new settings.

use std::collections::{BTreeMap, BTreeSet};

use crate::cli::args::settings::Settings;
use crate::cli::failure::CliError;
use crate::engine::WorkloadCache;
use crate::impact::simulate_recreation_if_webhook_is_called;
use crate::kubernetes::ObjectRef;
use crate::manifests::{PathBoundary, Project, add_namespaces_purposes_and_clients_to_policies, map_in_parallel};
use crate::policy::{InstallationDefaults, Policies, WebhookNamespaceSelectors};
use crate::report::format_count_with_noun;

/// The ids of the rules that deny each workload, keyed by the workload's name and file.
type DenyingRulesByWorkload = BTreeMap<(ObjectRef, String), BTreeSet<String>>;

/// Returns a paragraph that states how many workloads the webhook would deny on creation, and by which rules.
pub(super) fn describe_denied_workloads(
    project: &Project,
    boundary: &PathBoundary,
    settings: &Settings,
) -> Result<Option<String>, CliError> {
    let defaults = settings.file.to_webhook_defaults();
    let denials = find_denying_rules(project, boundary, settings, &defaults)?;
    if denials.is_empty() {
        return Ok(None);
    }
    let mut by_rule: BTreeMap<&str, usize> = BTreeMap::new();
    for rule in denials.values().flatten() {
        *by_rule.entry(rule).or_default() += 1;
    }
    let rules: Vec<String> = by_rule.iter().map(|(rule, count)| format!("{rule} ({count})")).collect();
    let reasons = if rules.is_empty() { String::new() } else { format!(": {}", rules.join(", ")) };
    let (profile, refused, all) =
        (&defaults.profile, count_denied_workloads(&denials), format_count_with_noun(denials.len(), "workload"));
    Ok(Some(format!("The profile {profile} would refuse {refused} of {all} in a new installation{reasons}.")))
}

fn count_denied_workloads(denials: &DenyingRulesByWorkload) -> usize {
    denials.values().filter(|rules| !rules.is_empty()).count()
}

fn find_denying_rules(
    project: &Project,
    boundary: &PathBoundary,
    settings: &Settings,
    defaults: &InstallationDefaults,
) -> Result<DenyingRulesByWorkload, CliError> {
    let policies = Policies::from_installation_defaults(defaults).map_err(|error| CliError::Run(error.to_string()))?;
    // Errors in the policies are ignored here, because they were printed when the project was first loaded.
    let (policies, _) = add_namespaces_purposes_and_clients_to_policies(
        policies,
        project.manifest_sets(),
        &settings.file.purposes,
        boundary,
    );
    let (mut denials, selectors) = (DenyingRulesByWorkload::new(), WebhookNamespaceSelectors::default());
    for set in project.manifest_sets() {
        let workloads = set.redis_workloads_with_image_aliases(Some(&policies));
        let creations = map_in_parallel(&workloads, |workload| {
            simulate_recreation_if_webhook_is_called(&policies, &selectors, workload, &WorkloadCache::default())
        });
        for (workload, creation) in workloads.iter().zip(creations) {
            let rules = denials.entry((workload.name().clone(), workload.file().to_owned())).or_default();
            rules.extend(creation.into_iter().flat_map(|creation| creation.denied));
        }
    }
    Ok(denials)
}
