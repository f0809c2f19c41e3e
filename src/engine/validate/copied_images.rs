//! Advice on how to get a maxmemory for a server whose image looks like a copy of a public image.

use crate::engine::request::review::Review;
use crate::engine::verdict::Judged;
use crate::policy::{Action, Policies};
use crate::workload::{Needs, Role, guess_public_image_behind_private_copy};

/// Returns a warning for each server whose image looks like a copy of a public image, if the server has no maxmemory
/// and an unknown fact about it is reported to the user.
pub(super) fn warn_of_undeclared_copies_of_public_images(
    policies: &Policies,
    review: &Review,
    judged: &[Judged],
) -> Vec<String> {
    let object = &review.request.object;
    let mut warnings = Vec::new();
    for server in review
        .new
        .iter()
        .filter(|component| component.expanded.is_none())
        .flat_map(|component| &component.model.containers)
    {
        let has_maxmemory = server.config.as_ref().is_some_and(|config| config.maxmemory.value().is_some());
        let is_reported = judged.iter().any(|Judged { finding, action, .. }| {
            let needs_no_object = !matches!(finding.needs, None | Some(Needs::Lookup(_) | Needs::Absent(_)));
            *action >= Action::Warn && needs_no_object && finding.at.at.is_within(&server.at)
        });
        if has_maxmemory || !is_reported || server.role == Role::Sentinel {
            continue;
        }
        let is_declared = policies
            .image_aliases()
            .and_then(|aliases| aliases.find_public_alias_for_image(object, &server.image))
            .is_some();
        if let Some(original) = guess_public_image_behind_private_copy(server, object).filter(|_| !is_declared) {
            warnings.push(format!(
                "container {}: if its image is a copy, add `{{match: IMAGE, like: {original}}}` to `images` in the values of \
                 Plimsoll's chart, so that new servers get a maxmemory; a first `plimsoll init --webhook` asks and writes that",
                server.name
            ));
        }
    }
    warnings
}
