//! Chooses the maxmemory of a server that has none of its owner's. The owner's value is left alone, unless it is in a
//! ConfigMap and would be denied. `assess/` and `mutate/` gather the facts, ask [`choose`], and write its answer.
//!
//! The default formula is (limit - 12Mi) / 2.1 for a server that may fork, and / 1.6 for one that never does. It is at
//! most the ratio, 75% of the limit. `ForkBehavior::for_server` tells the two apart, and `Derivation::maxmemory_for`
//! computes it. Both are in `rules/maxmemory/`, because the rules' advice needs them too.
//!
//! These values bypass [`choose`]:
//! - A server that would still lack a value after all fixes gets its [`LastBound`] back.
//! - `Context::maxmemory_for` keeps an owned value from falling, before it becomes the `proposed` one.
//! - `maxmemory-above-ratio` lowers the owner's value under `override`, and `fork-headroom-thin` under `headroom`.
//! - `fix --workload … --memory …` raises a written value with the limit (`rules/advice/resize.rs`).
//! - `adopt` picks what it sets on a running server in `derive_target_maxmemory`.
//! - A plan lowers its value for a Pod with a lower limit, as if that server forked (`patch/plan/apply.rs`).
//!
//! A new reason to withhold a value goes into `Risks` if a value that the server ran with outweighs it, and otherwise
//! into `Vetoes`. A new source of a value is a line of [`choose`].
//!
//! The value for an operator's resource then passes [`pace`], because it reaches running Pods at once. It is withheld if
//! one of them has no maxmemory and was not measured. Where a workload has [`Occasion::Keep`], a resource has
//! [`refit_kept_field`].
//!
//! A value may still go unwritten: the policy's `delivery` or the operator has no place for it, components that share a
//! field need different ones, or `plimsoll fix` holds an edit back.

mod choice;
mod fit;
mod last;
mod live;
mod server;
#[cfg(test)]
mod tests;

pub(crate) use self::choice::{Bound, Choice, KEPT, Measured, Reason, Risks, Source, Vetoes};
use self::fit::{fit, keep_or_raise};
pub(crate) use self::last::{LastBound, choose_maxmemory_for_pod, find_recorded_maxmemory};
pub(crate) use self::live::{FieldValue, Running, pace, refit_kept_field};
pub(crate) use self::server::{Earlier, Occasion, Ownership, Past, ServerFacts, find_maxmemory};

/// The first line that applies gives the value. A veto then withholds it, whatever its source.
///
/// Three reasons come before this order, and leave it no limit to derive from:
/// 1. A create whose look-up failed is answered with `try again`.
/// 2. A new server is refused the default limit if its master or its dump may be larger, its eviction policy would wake,
///    or its image is unknown. It then gets no value.
/// 3. An adopted server lacks the recorded limit while its measurement may no longer hold. It gets the adopted value.
pub(crate) fn choose(server: &ServerFacts) -> Choice {
    let choice = match server.occasion {
        Occasion::Fix { proposed } => restore_rollback(server)
            .or_else(|| adopt_unless_below_data(server))
            .or_else(|| restore_previous_if_risky(server, proposed))
            .or_else(|| restore_deleted_if_risky(server, proposed))
            .or_else(|| derive_unless_risky(server, proposed)),
        // No veto applies: an opt-out, or a rollback that ran without, has already released the owned value.
        Occasion::Keep => return restore_rollback(server).or_else(|| keep_owned(server)).unwrap_or_default(),
        Occasion::Unread { .. } if server.past.ownership == Ownership::Owned => fit_marked(server),
        Occasion::Unread { .. } => adopt_unless_owner_had_one(server),
        Occasion::ConfigMap { keeps } if keeps || server.derived.is_none() => {
            fit_marked(server).or_else(|| derive_unless_risky(server, server.derived))
        }
        Occasion::ConfigMap { .. } => derive_unless_risky(server, server.derived),
        Occasion::ResizedPod { has_template_limit: true, .. } if is_marked_within_ratio(server) => None,
        Occasion::ResizedPod { .. } => server.derived.and(fit_marked(server)),
        Occasion::AdoptedPod { follows_limit } => adopt_unless_template_has_more(server, follows_limit),
        Occasion::OperatorPod { in_resource: Some(0), .. }
        | Occasion::OperatorPod { in_resource: None, has_operators_value: true, .. } => None,
        Occasion::OperatorPod { in_resource: Some(bytes), is_outdated, .. } => Some(start(server, bytes, is_outdated)),
        Occasion::OperatorPod { .. } => server.adopted.map(Choice::adopt),
    };
    let mut choice = choice.unwrap_or_default();
    choice.reasons.splice(..0, server.vetoes.list());
    choice
}

fn restore_rollback(server: &ServerFacts) -> Option<Choice> {
    Some(Choice::write(Bound { source: Source::Rollback, ..fit(server.past.rollback.as_ref()?, server) }))
}

fn adopt_unless_below_data(server: &ServerFacts) -> Option<Choice> {
    let bytes = server.adopted?;
    Some(Choice { reasons: Vec::from_iter(server.risks.find_data_above(bytes)), ..Choice::adopt(bytes) })
}

/// A risk that withholds a value which the policy allows, such as a misspelt purpose, must not take the owner's away.
fn restore_previous_if_risky(server: &ServerFacts, proposed: Option<u64>) -> Option<Choice> {
    let previous = server.past.previous.as_ref()?;
    let is_allowed = proposed.is_some() && !server.risks.may_hold_data;
    (is_allowed && server.risks.find_first(proposed).is_some()).then(|| Choice::write(keep_or_raise(previous, server)))
}

/// The data fitted under the value of the deleted workload, which therefore outweighs every risk.
fn restore_deleted_if_risky(server: &ServerFacts, proposed: Option<u64>) -> Option<Choice> {
    let deleted = server.past.deleted.as_ref()?;
    (proposed.is_none() || server.risks.find_first(proposed).is_some())
        .then(|| Choice::write(keep_or_raise(deleted, server)))
}

fn derive_unless_risky(server: &ServerFacts, proposed: Option<u64>) -> Option<Choice> {
    let value = Some(server.as_derived(proposed?));
    Some(Choice { value, reasons: Vec::from_iter(server.risks.find_first(proposed)) })
}

/// A waiting entry counts once the owner has removed their value. If they had taken it over, the entry has none.
fn keep_owned(server: &ServerFacts) -> Option<Choice> {
    let past = &server.past;
    let is_kept = match past.ownership {
        Ownership::None => false,
        Ownership::Waiting => past.previous.is_some() || past.is_uncertain,
        Ownership::Owned => true,
    };
    if !is_kept {
        return None;
    }
    fit_marked(server).or_else(|| Some(Choice::write(keep_or_raise(past.previous.as_ref()?, server))))
}

/// `adopt` saw that the unread part sets no maxmemory. That no longer holds once the owner has had one.
fn adopt_unless_owner_had_one(server: &ServerFacts) -> Option<Choice> {
    let (bytes, past) = (server.adopted?, &server.past);
    if past.previous.is_some() {
        return Some(Choice { reasons: vec![Reason::OwnerHadOne], ..Choice::adopt(bytes) });
    }
    (past.had_none || past.ownership == Ownership::None).then(|| Choice::adopt(bytes))
}

/// A later rollout may have given the server more room than the adoption did.
fn adopt_unless_template_has_more(server: &ServerFacts, follows_limit: bool) -> Option<Choice> {
    let bytes = if follows_limit { server.derived.or(server.adopted) } else { server.adopted }?;
    server.past.marked.as_ref().is_none_or(|marked| marked.bytes <= bytes).then(|| Choice::adopt(bytes))
}

/// The resource's value follows a raised limit only after the rollout, so the Pod's own limit may give it more.
fn start(server: &ServerFacts, in_resource: u64, is_outdated: bool) -> Choice {
    Choice::write(match server.derived {
        Some(derived) if is_outdated || derived > in_resource => server.as_derived(derived),
        _ => Bound { bytes: in_resource, source: Source::Resource, formula: None },
    })
}

/// The mark may name an earlier limit than the template has. The Pod then runs with the template's value if that fits.
fn is_marked_within_ratio(server: &ServerFacts) -> bool {
    server.past.marked.as_ref().map(|marked| marked.bytes)
        <= server.limit.map(|limit| server.derivation.ratio.of(limit))
}

fn fit_marked(server: &ServerFacts) -> Option<Choice> {
    Some(Choice::write(fit(server.past.marked.as_ref()?, server)))
}
