//! Gives the commands that read files what those say of their servers' purposes.

use super::args::diagnostics::{print_diagnostics, print_note};
use crate::manifests::{Boundary, ManifestSet, add_clients, add_deployed_purposes, is_declared_in};
use crate::policy::{Declaration, Policies, RepositoryPurposes, Target};
use crate::rules::ruleset::{self, Ruleset};
use crate::yaml::Diagnostic;

/// Adds the declarations of plimsoll.toml and of deploying objects, and the clients. Prints the mistakes in declarations.
pub(super) fn add_purposes(
    policies: Policies,
    sets: &[&ManifestSet],
    from_settings: &[Declaration],
    boundary: &Boundary,
) -> Policies {
    let mut mistakes = Vec::new();
    let policies = gather_purposes(policies, sets, from_settings, boundary, &mut mistakes);
    print_diagnostics(&mistakes);
    policies
}

/// Does the same, and collects the mistakes.
pub(super) fn gather_purposes(
    policies: Policies,
    sets: &[&ManifestSet],
    from_settings: &[Declaration],
    boundary: &Boundary,
    mistakes: &mut Vec<Diagnostic>,
) -> Policies {
    let mut repository = RepositoryPurposes { declarations: from_settings.to_vec(), ..RepositoryPurposes::default() };
    let infers = policies.any(|policy| ruleset::follows_purposes(policy.ruleset));
    for set in sets {
        mistakes.extend(add_deployed_purposes(&mut repository.declarations, set, boundary));
        if infers {
            add_clients(&mut repository, set);
        }
    }
    policies.with_repository(repository)
}

/// Names the workloads in plimsoll.toml that are not among the manifests.
pub(super) fn note_unmatched(sets: &[&ManifestSet], declarations: &[Declaration]) {
    for declaration in declarations {
        for name in &declaration.workloads {
            let single = Declaration { workloads: vec![name.clone()], ..declaration.clone() };
            if !sets.iter().any(|set| is_declared_in(&single, set)) {
                print_note(format!("plimsoll.toml: [[purpose]] names `{name}`, and no Redis of that name was read"));
            }
        }
    }
}

/// Says so if the ruleset ignores the purpose of one of these servers.
pub(super) fn note_ignored_purposes(sets: &[&ManifestSet], policies: &Policies) {
    if !policies.any(|policy| !ruleset::follows_purposes(policy.ruleset)) {
        return;
    }
    for workload in sets.iter().flat_map(|set| set.workloads_under(Some(policies))) {
        let policy = policies.of(&Target::workload(&workload.workload, workload.object()));
        if !ruleset::follows_purposes(policy.ruleset) && workload.purpose(policies).is_some() {
            return note_older_ruleset();
        }
    }
}

/// Says that a declared purpose waits for its ruleset.
pub(super) fn note_older_ruleset() {
    let ruleset = Ruleset::first_with(ruleset::follows_purposes);
    print_note(format!("a declared purpose decides no value until you name ruleset {ruleset}"));
}
