//! Prints notes about declared purposes (cache, queue or store) that have no effect.

use super::args::diagnostics::print_note;
use crate::manifests::{ManifestSet, Project, declaration_matches_any_workload};
use crate::policy::{Policies, PurposeDeclaration, Target};
use crate::rules::ruleset::{self, Ruleset};

/// Prints a note for each workload that a `[[purpose]]` entry of plimsoll.toml names but the manifests lack.
pub(super) fn warn_of_unmatched_purpose_entries(project: &Project, declarations: &[PurposeDeclaration]) {
    for declaration in declarations {
        for name in &declaration.workloads {
            let single = PurposeDeclaration { workloads: vec![name.clone()], ..declaration.clone() };
            if !project.manifest_sets().any(|set| declaration_matches_any_workload(&single, set)) {
                print_note(format!("plimsoll.toml: [[purpose]] names `{name}`, and no Redis of that name was read"));
            }
        }
    }
}

/// Prints a note if a workload has a purpose, but the ruleset of its policy is too old to use purposes.
pub(super) fn warn_if_ruleset_ignores_purposes<'a>(
    sets: impl IntoIterator<Item = &'a ManifestSet>,
    policies: &Policies,
) {
    if !policies
        .any_policy_or_fallback_satisfies(|policy| !ruleset::should_infer_and_respect_server_purpose(policy.ruleset))
    {
        return;
    }
    for workload in sets.into_iter().flat_map(|set| set.redis_workloads_with_image_aliases(Some(policies))) {
        let policy = policies.of(&Target::workload(&workload.workload, workload.object()));
        if !ruleset::should_infer_and_respect_server_purpose(policy.ruleset)
            && workload.find_purpose(policies).is_some()
        {
            return warn_that_purposes_need_newer_ruleset();
        }
    }
}

/// Prints a note that declared purposes take effect only under a newer ruleset, and recommends the newest one.
pub(super) fn warn_that_purposes_need_newer_ruleset() {
    print_note(format!("declared purposes change no value yet; name ruleset {}", Ruleset::CURRENT));
}
