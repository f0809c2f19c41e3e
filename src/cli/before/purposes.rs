//! Reads the declared purposes of the earlier and the present state from each state's own plimsoll.toml, even if the
//! run takes its settings from another checkout.

use std::path::PathBuf;

use crate::cli::args::settings::Settings;
use crate::manifests::BaseCheckout;
use crate::policy::Policies;
use crate::purpose::PurposeSource;

/// Returns `policies` with the purposes from the plimsoll.toml of `checkout`, or of the working tree if `checkout` is
/// `None`.
pub(super) fn with_purposes_declared_in_checkout(
    policies: &Policies,
    settings: &Settings,
    checkout: Option<&BaseCheckout>,
    paths: &[PathBuf],
) -> Policies {
    let Some(mut declarations) = settings.read_purposes_declared_in_checkout(checkout, paths) else {
        return policies.clone();
    };
    if let Some(checkout) = checkout {
        for path in declarations.iter_mut().flat_map(|declaration| &mut declaration.paths) {
            *path = checkout.to_base_path(path);
        }
    }
    let run_declarations = policies.repository.iter().flat_map(|repository| &repository.declarations);
    declarations
        .extend(run_declarations.filter(|declaration| declaration.purpose.source != PurposeSource::Settings).cloned());
    policies.with_purpose_declarations_replaced(declarations)
}
