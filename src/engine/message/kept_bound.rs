//! Tells the owner that an update keeps a bound which it would have taken away, and names the two ways on.

use super::exception::format_exception_command;
use super::warning::object_name_or_kind;
use crate::command::Scope;
use crate::engine::assess::assessor::Assessor;
use crate::engine::bound::LastBound;
use crate::kubernetes::capacity::parse_quantity_as_bytes;
use crate::kubernetes::{ObjectRef, Quantity, quote_for_shell, scalar_to_string, string_in_map};
use crate::patch::ownership::{MEMORY_LIMIT_PATH, Rollout};
use crate::patch::{self, Entry, Key};
use crate::rules::maxmemory::size::MAXMEMORY;
use crate::rules::{self, rule_adds_limit, rule_adds_maxmemory};

/// `rollout` has all its fixes.
pub(crate) fn warn_of_kept_bound(assessor: &Assessor, target: &ObjectRef, rollout: &Rollout) -> Vec<String> {
    let kept: Vec<(&Key, &Entry)> = rollout
        .mark
        .entries
        .iter()
        .filter(|(key, entry)| is_kept_against_update(assessor, rollout, key, entry))
        .collect();
    let (Some((first, _)), Some(policy)) = (kept.first(), assessor.policy) else { return Vec::new() };
    let mut values = Vec::new();
    for (key, entry) in kept.iter().filter(|(key, _)| key.container == first.container) {
        let name = if key.path == MAXMEMORY { MAXMEMORY } else { "the memory limit" };
        values.push(format!("{name} {}", scalar_to_string(&entry.set)));
    }
    let mut lines = vec![format!(
        "{} was bounded, so it gets {} although this update has none",
        object_name_or_kind(target),
        values.join(" and ")
    )];
    let limit = patch::container_at(&rollout.object, &first.container)
        .and_then(|at| parse_quantity_as_bytes(at.join("resources/limits/memory").find(&rollout.object)?));
    let is_from_helm = string_in_map(&rollout.object, "/metadata/annotations", "meta.helm.sh/release-name").is_some();
    let ways = if is_from_helm {
        "the Helm values; or, though Helm 4 then needs --force-conflicts,"
    } else {
        "the manifest, or"
    };
    lines.push(match limit.filter(|_| target.api_version == "apps/v1") {
        Some(limit) => format!(
            "if it needs more memory, raise its limit in {ways} run: kubectl set resources{} -c {} --limits=memory={}",
            Scope::of(target),
            quote_for_shell(&first.container),
            Quantity::of_bytes(limit.saturating_mul(2))
        ),
        None => "if it needs more memory, write a higher limit into its manifest".to_owned(),
    });
    let keeps_limit = kept.iter().any(|(key, _)| key.path == MEMORY_LIMIT_PATH);
    let ids = rules::entries().map(|entry| entry.info.id);
    let ids = ids.filter(|id| rule_adds_maxmemory(id) || (keeps_limit && rule_adds_limit(id)));
    lines.push(format!("to drop the bound at a later rollout, {}", format_exception_command(target, ids, policy)));
    lines.into_iter().map(|line| format!("Plimsoll: {line}")).collect()
}

/// Returns true for a limit or a maxmemory that the owner has removed, or that the revision of a rollback lacked.
fn is_kept_against_update(assessor: &Assessor, rollout: &Rollout, key: &Key, entry: &Entry) -> bool {
    if ![MAXMEMORY, MEMORY_LIMIT_PATH].contains(&key.path.as_str()) || entry.is_limit_from_limit_range() {
        return false;
    }
    let is_taken_away = match assessor.history.rollback_revision {
        Some(revision) if revision.keeps_bound && revision.ran_without_setting(key) => true,
        Some(revision) if !revision.keeps_bound => false,
        _ => !rollout.carried.entries.contains_key(key),
    };
    let had = |last: LastBound| if key.path == MAXMEMORY { last.maxmemory } else { last.limit };
    is_taken_away && assessor.read_last_bound(&key.container).and_then(had).is_some()
}
