//! Prints notes about declared purposes (cache, queue or store) that have no effect.

use super::args::diagnostics::print_note;
use crate::manifests::{Project, declaration_matches_any_workload};
use crate::policy::PurposeDeclaration;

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
