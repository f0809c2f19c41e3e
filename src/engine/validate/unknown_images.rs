//! Names the image that keeps a server from getting a maxmemory, and the setting that makes it known.

use serde_json::Value;

use crate::engine::request::kind::RequestKind;
use crate::engine::request::review::Review;
use crate::policy::Policies;
use crate::workload::{self, Container, guess_public_image_behind_private_copy, split_repository_and_tag};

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
            "plimsoll.toml calls that `[[image]]`".to_owned(),
        ]);
    }
    messages
}

pub(super) fn depends_on_unknown_image(policies: &Policies, review: &Review, server: &Container) -> bool {
    review.new.first().is_some_and(|new| {
        workload::depends_on_unknown_image(&new.model, server, &review.request.object, policies.image_aliases())
    })
}

pub(crate) fn advise_images_entry(server: &Container, object: &Value) -> String {
    let (image, _) = split_repository_and_tag(&server.image);
    let original = guess_public_image_behind_private_copy(server, object);
    let original = original.as_deref().unwrap_or("PUBLIC_IMAGE");
    format!("if it is a copy, add `{{match: {image}, like: {original}}}` to `images` in Plimsoll's chart")
}
