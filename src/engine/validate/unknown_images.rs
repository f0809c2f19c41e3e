//! Names the image that keeps a server from getting a maxmemory, and the setting that makes it known.

use serde_json::Value;

use crate::engine::request::kind::RequestKind;
use crate::engine::request::review::Review;
use crate::policy::Policies;
use crate::workload::{
    Container, Role, guess_public_image_behind_private_copy, is_known_server_or_sentinel_image,
    split_repository_and_tag,
};

/// Returns the clauses of one message for each such container of a new workload.
pub(super) fn describe_unknown_images(policies: &Policies, review: &Review) -> Vec<Vec<String>> {
    let mut messages = Vec::new();
    let Some(component) = review.new.first().filter(|component| component.expanded.is_none()) else { return messages };
    if review.kind != RequestKind::Workload || review.request.old.is_some() || component.model.is_dragonfly() {
        return messages;
    }
    for server in component.model.containers.iter().filter(|server| depends_on_unknown_image(policies, review, server))
    {
        messages.push(vec![
            format!("the image of container {} is unknown, so it gets no maxmemory and no default limit", server.name),
            advise_images_entry(server, &review.request.object),
        ]);
    }
    messages
}

/// Returns true if an entry in `images` may make the container's maxmemory known.
pub(super) fn depends_on_unknown_image(policies: &Policies, review: &Review, server: &Container) -> bool {
    let object = &review.request.object;
    if is_known_server_or_sentinel_image(&server.image) {
        return false;
    }
    let depends_on_image = match (server.role, &server.config) {
        (Role::Server, Some(config)) => {
            config.maxmemory.needs().is_some_and(|needs| !needs.is_object() && !needs.is_unread_config())
        }
        (Role::Unknown, _) => {
            guess_public_image_behind_private_copy(server, object).is_some()
                || review.new.iter().all(|new| new.model.servers().next().is_none())
        }
        _ => false,
    };
    depends_on_image
        && policies
            .image_aliases()
            .is_none_or(|aliases| aliases.find_public_alias_for_image(object, &server.image).is_none())
}

pub(super) fn advise_images_entry(server: &Container, object: &Value) -> String {
    let (image, _) = split_repository_and_tag(&server.image);
    let original = guess_public_image_behind_private_copy(server, object);
    let original = original.as_deref().unwrap_or("PUBLIC_IMAGE");
    format!("if it is a copy, add `{{match: {image}, like: {original}}}` to `images` in Plimsoll's chart")
}
