//! Names the image that keeps a new server from getting a maxmemory, and the setting that makes it known.

use crate::engine::request::kind::RequestKind;
use crate::engine::request::review::Review;
use crate::policy::Policies;
use crate::workload::{
    Needs, Role, guess_public_image_behind_private_copy, is_known_server_or_sentinel_image, split_repository_and_tag,
};

/// Returns the clauses of one message for each such container.
pub(super) fn describe_unknown_images(policies: &Policies, review: &Review) -> Vec<Vec<String>> {
    let object = &review.request.object;
    let mut messages = Vec::new();
    let Some(component) = review.new.first().filter(|component| component.expanded.is_none()) else { return messages };
    if review.kind != RequestKind::Workload || review.request.old.is_some() || component.model.is_dragonfly() {
        return messages;
    }
    for server in component.model.containers.iter().filter(|server| !is_known_server_or_sentinel_image(&server.image)) {
        let original = guess_public_image_behind_private_copy(server, object);
        let depends_on_image = match (server.role, &server.config) {
            (Role::Server, Some(config)) => {
                !matches!(config.maxmemory.needs(), None | Some(Needs::Lookup(_) | Needs::Absent(_)))
            }
            (Role::Unknown, _) => original.is_some() || component.model.servers().next().is_none(),
            _ => false,
        };
        let alias =
            policies.image_aliases().and_then(|aliases| aliases.find_public_alias_for_image(object, &server.image));
        if !depends_on_image || alias.is_some() {
            continue;
        }
        let (image, _) = split_repository_and_tag(&server.image);
        let original = original.as_deref().unwrap_or("PUBLIC_IMAGE");
        messages.push(vec![
            format!("the image of container {} is unknown, so it gets no maxmemory and no default limit", server.name),
            format!("if it is a copy, add `{{match: {image}, like: {original}}}` to `images` in Plimsoll's chart"),
        ]);
    }
    messages
}
