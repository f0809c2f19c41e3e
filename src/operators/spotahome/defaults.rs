//! Guesses which operator runs a `RedisFailover`, since that decides the default images.

use serde_json::Value;

use super::ceiling::has_freshworks_only_label_or_field;
use crate::operators::live_config::MAX_LINES;
use crate::operators::resource::OperatorResource;
use crate::redis::{ConfigSetReply, DATED_FACTS, Server, predict_config_set};

const SPOTAHOME: &str = "spotahome";
const FRESHWORKS: &str = "freshworks";

pub(super) fn uses_valkey_engine(resource: &OperatorResource) -> bool {
    resource.text_at("/spec/engine").eq_ignore_ascii_case("valkey")
}

/// Returns the name under which the resource's likely operator appears in the table of default images.
pub(super) fn guess_operator_name_for_default_images(resource: &OperatorResource) -> &'static str {
    if uses_valkey_engine(resource) {
        "freshworks-valkey"
    } else if has_freshworks_only_label_or_field(resource.object) || has_no_image_and_needs_freshworks_default(resource)
    {
        FRESHWORKS
    } else {
        SPOTAHOME
    }
}

/// Returns true if the resource sets no image and has a directive that only Freshworks' newer default image accepts.
/// Either operator may run the resource, so such a directive is not reported as refused.
fn has_no_image_and_needs_freshworks_default(resource: &OperatorResource) -> bool {
    if !resource.text_at("/spec/redis/image").is_empty() {
        return false;
    }
    let lines = resource.list_at("/spec/redis/customConfig").iter().filter_map(|line| line.as_str()?.split_once(' '));
    let command: Vec<&str> = resource.list_at("/spec/redis/command").iter().filter_map(Value::as_str).collect();
    let pairs = command.iter().zip(command.iter().skip(1));
    let options = pairs.filter_map(|(name, value)| Some((name.strip_prefix("--")?, *value)));
    let [older, newer] =
        [SPOTAHOME, FRESHWORKS].map(|name| Server::of_image(DATED_FACTS.default_server_image_of_operator(name)));
    lines.chain(options).take(MAX_LINES).any(|(name, value)| {
        matches!(predict_config_set(&older, name, value), ConfigSetReply::Refused(_))
            && !matches!(predict_config_set(&newer, name, value), ConfigSetReply::Refused(_))
    })
}
