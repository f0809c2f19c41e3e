//! Finds the updates after which Plimsoll's maxmemory has no place, such as a move to an unknown image.

use serde_json::Value;

use super::unknown_images::{advise_images_entry, depends_on_unknown_image};
use crate::engine::adoption::{find_adopted_maxmemory, read_enforced_adoption};
use crate::engine::assess::assessment::Assessment;
use crate::engine::message::warning::object_name_or_kind;
use crate::engine::request::intent::{OPT_OUT, is_opted_out};
use crate::engine::request::kind::RequestKind;
use crate::engine::request::review::Review;
use crate::kubernetes::{array_at, text_at};
use crate::patch::ownership::have_same_pod_template;
use crate::patch::{self, Entry, Key};
use crate::policy::{Mode, Policies, Policy};
use crate::rules::maxmemory::size::{self, MAXMEMORY};
use crate::rules::{self, Finding, Fix, Identity, ViolationMessage};
use crate::workload::{Container, Needs};

const OWN_VALUES: &str = "set a maxmemory and a memory limit of your own";

/// A container that had Plimsoll's maxmemory, and may have none after the update.
struct UnplacedMaxmemory<'r> {
    name: &'r str,
    maxmemory: String,
    /// `None` if the workload no longer looks like Redis.
    container: Option<&'r Container>,
}

/// Lists the findings that deny such an update.
pub(super) fn list_findings_for_unplaced_maxmemory<'p>(
    policies: &'p Policies,
    policy: &'p Policy,
    review: &Review,
) -> Vec<Assessment<'p>> {
    let mut assessments = Vec::new();
    let object = &*review.request.object;
    if policies.effective_mode_of_policy(policy) != Mode::Enforce || is_opted_out(object) {
        return assessments;
    }
    for unplaced in list_unplaced_maxmemory(policies, policy, review) {
        let (Some(container), Some(new)) = (unplaced.container, review.new.first()) else { continue };
        // A rollback must free a stuck rollout, and a missing ConfigMap may still bring a place or a value.
        if review.find_rollback(policies).is_some_and(|revision| !revision.keeps_bound)
            || container.find_unread_source_of_maxmemory().is_some_and(Needs::is_object)
        {
            continue;
        }
        let Some(rule) = rules::entries().find(|entry| entry.info.adds_directive == Some(MAXMEMORY)) else { continue };
        let workload = review.request.target.clone();
        // With the container as its subject, an adopted template's own finding would excuse this one.
        let identity = Identity { rule: rule.info.id.into(), workload, subject: format!("{}/update", container.name) };
        let own = format!("{OWN_VALUES}, and add the annotation `{OPT_OUT}: \"true\"`");
        let (cause, advice) = unplaced.explain(policies, review, own);
        let message = format!("would lose its maxmemory {}, because {cause}", unplaced.maxmemory);
        let message = ViolationMessage::with_container_as_subject(&container.name, message);
        let finding = Finding::new(identity, rule.info.severity, new.model.place(container.at.clone()), message)
            .with_fix(Fix::display(&advice.join("; ")));
        if policy.denies_violation_if_unfixed(&finding) {
            assessments.push(Assessment::new(policy, finding));
        }
    }
    assessments
}

/// Returns the clauses of one warning for each such container.
pub(super) fn describe_unplaced_maxmemory(policies: &Policies, policy: &Policy, review: &Review) -> Vec<Vec<String>> {
    let workload = object_name_or_kind(&review.request.target);
    let mut messages = Vec::new();
    for unplaced in list_unplaced_maxmemory(policies, policy, review) {
        let loss = format!("{workload} loses its maxmemory {}", unplaced.maxmemory);
        if is_opted_out(&review.request.object) {
            messages.push(vec![format!("{loss}, and can be OOMKilled unless its own configuration sets one")]);
            continue;
        }
        let (cause, advice) = unplaced.explain(policies, review, OWN_VALUES.to_owned());
        messages.push([vec![format!("{loss}, and can be OOMKilled, because {cause}")], advice].concat());
    }
    messages
}

fn list_unplaced_maxmemory<'r>(policies: &Policies, policy: &Policy, review: &'r Review) -> Vec<UnplacedMaxmemory<'r>> {
    let mut unplaced = Vec::new();
    let object = &*review.request.object;
    let Some((stored, old)) = review.prior_plain_workload().filter(|_| review.request.old.is_some()) else {
        return unplaced;
    };
    if review.kind != RequestKind::Workload || review.needs_lookups_to_detect_redis() {
        return unplaced;
    }
    for before in &old.containers {
        let key = Key::directive(&before.name, MAXMEMORY);
        let written = stored.mark.owned.entries.get(&key).and_then(Entry::maxmemory_bytes);
        let Some(bytes) = written.or_else(|| find_adopted_maxmemory(policies, policy, stored.object, before)) else {
            continue;
        };
        let Some(spec) = patch::container_at(object, &before.name).and_then(|at| at.find(object)) else { continue };
        if review.received().mark.owned.entries.contains_key(&key)
            || have_same_pod_template(stored.object, object)
            || has_maxmemory_option(spec)
        {
            continue;
        }
        let container =
            review.new.first().and_then(|new| new.model.containers.iter().find(|new| new.name == before.name));
        if let Some(container) = container {
            let Some(unread) = container.find_unread_source_of_maxmemory() else { continue };
            let may_get_it_in_pod = unread.is_object() && read_enforced_adoption(policies, policy, object).is_some();
            if may_get_it_in_pod || find_adopted_maxmemory(policies, policy, object, container).is_some() {
                continue;
            }
        }
        unplaced.push(UnplacedMaxmemory { name: &before.name, maxmemory: size::format_redis_size(bytes), container });
    }
    unplaced
}

/// Returns true if the owner passes `--maxmemory` somewhere, even to a program that Plimsoll doesn't know.
fn has_maxmemory_option(container: &Value) -> bool {
    let words = array_at(container, "/command").iter().chain(array_at(container, "/args")).filter_map(Value::as_str);
    let values = array_at(container, "/env").iter().map(|variable| text_at(variable, "/value"));
    words.chain(values).flat_map(str::split_whitespace).any(|word| word == "--maxmemory")
}

impl UnplacedMaxmemory<'_> {
    /// Returns the cause, and the ways out. `own` is the advice to do without Plimsoll's values.
    fn explain(&self, policies: &Policies, review: &Review, own: String) -> (String, Vec<String>) {
        match self.container {
            None => (
                format!("container {} no longer looks like Redis", self.name),
                vec!["if it still is, add its image to `images` in Plimsoll's chart".to_owned()],
            ),
            Some(container) if depends_on_unknown_image(policies, review, container) => (
                "its image is unknown".to_owned(),
                vec![advise_images_entry(container, &review.request.object), format!("or else {own}")],
            ),
            Some(_) => ("Plimsoll can neither read its options nor add to them".to_owned(), vec![own]),
        }
    }
}
