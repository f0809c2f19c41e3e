//! Gives a replacement Pod the maxmemory that `plimsoll adopt --now` set, until a rollout writes it into the template.
//! The Pod's request stays as it is, so that it can be scheduled wherever the old one could.

use serde_json::Value;

use crate::engine::adoption::{PendingAdoption, read_enforced_adoption, takes_adopted_maxmemory};
use crate::engine::bound::{Earlier, Occasion, Past, ServerFacts, choose, find_recorded_maxmemory};
use crate::engine::request::review::Review;
use crate::patch::ownership::ParsedMark;
use crate::patch::plan::read_short_image_name;
use crate::patch::start_file::record_start_lines;
use crate::patch::{self, Key, Mark, ownership};
use crate::policy::{Policies, Target};
use crate::rules::maxmemory::size::{self, MAXMEMORY};
use crate::rules::{Ratio, has_no_maxmemory, may_load_data_at_startup};
use crate::workload::{CustomResourceOwner, Workload, is_known_server_or_sentinel_image};

/// Returns true if a server in `object`, whose model is `pod`, got a maxmemory.
pub(super) fn add_adopted_maxmemory(
    policies: &Policies,
    review: &Review,
    pod: &Workload,
    owner: &Value,
    object: &mut Value,
) -> bool {
    let policy = policies.of(&Target::workload(pod, owner));
    let Some(measurement) = read_enforced_adoption(policies, policy, owner) else { return false };
    let ratio = policy.derivation.ratio;
    let is_operators = CustomResourceOwner::find_in_owner_references(owner).is_some();
    let owners_mark = ParsedMark::read(owner);
    let mut mark = Mark::of(object);
    let mut is_changed = false;
    let as_in_template = with_images_of_template(review, object).and_then(|pod| review.surroundings.read_draft(&pod));
    for server in as_in_template.as_deref().unwrap_or(pod).servers() {
        let limit = server.memory.most_bytes();
        let key = Key::directive(&server.name, MAXMEMORY);
        let marked = match owners_mark.owned.entries.get(&key) {
            None if has_no_maxmemory(server) && !is_operators => {
                find_recorded_maxmemory(owners_mark.with_object(owner), &server.name, limit, ratio)
                    .map(|bytes| Earlier { bytes, limit, formula: None })
            }
            entry => entry.and_then(Earlier::from_entry),
        };
        let choice = choose(&ServerFacts {
            occasion: Occasion::AdoptedPod { follows_limit: is_operators && !may_load_data_at_startup(pod, server) },
            derived: limit.and_then(|limit| policy.derivation.maxmemory_for(pod, server, limit)),
            adopted: measurement.maxmemory_for_next_pod(&server.name, limit, ratio),
            past: Past { marked, ..Past::default() },
            ..ServerFacts::default()
        });
        let Some(bytes) = choice.into_written().map(|chosen| chosen.bytes) else { continue };
        let value = size::format_redis_size(bytes);
        if takes_adopted_maxmemory(server, owner) {
            let renamed = with_images_of_template(review, object);
            let Some(model) = review.surroundings.read_draft(renamed.as_ref().unwrap_or(object)) else { continue };
            let model = model.with_deliveries_if_unread();
            let is_added = patch::add_and_record_directive((object, &mut mark), &model, &key, &value, None) == Ok(true);
            if is_added && is_operators {
                // This fails only for malformed metadata, which the API server refuses anyway.
                let _ = record_start_lines(object, &[format!("{MAXMEMORY} {value}")]);
            }
            is_changed |= is_added;
        } else if Some(bytes) < measurement.highest_maxmemory_set(&server.name)
            && let Some(first_call) = read_mark_of_first_call(review, owner, &key, ratio)
        {
            is_changed |= ownership::replace_directive(object, &first_call, &key, &value);
        }
    }
    is_changed
}

/// Returns the Pod with its template's images, if an earlier webhook has renamed one to that of an unknown mirror.
fn with_images_of_template(review: &Review, pod: &Value) -> Option<Value> {
    let controller = review.surroundings.inventory.object(review.owners.first()?).found()?;
    let mut renamed = None;
    for container in &review.new.first()?.model.containers {
        let name = &container.name;
        let Some(original) = patch::container_at(controller, name).and_then(|at| at.key("image").find(controller))
        else {
            continue;
        };
        if original != container.image.as_str()
            && !is_known_server_or_sentinel_image(&container.image)
            && read_short_image_name(controller, name) == read_short_image_name(pod, name)
        {
            let pod = renamed.get_or_insert_with(|| pod.clone());
            pod.pointer_mut(container.at.key("image").as_str())?.clone_from(original);
        }
    }
    renamed
}

/// Returns what the first call for this Pod has written, before a later webhook lowered its limit.
fn read_mark_of_first_call(review: &Review, owner: &Value, key: &Key, ratio: Ratio) -> Option<Mark> {
    let template = review.surroundings.read_draft(owner)?;
    let adoption = PendingAdoption::read(&template, owner, ratio, &[])?;
    adoption.values.contains(key).then(|| Mark::of(&adoption.object))
}
