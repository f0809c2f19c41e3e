//! The note on a denied update whose ConfigMap is stored already. Helm and kubectl apply ConfigMaps first, and running Pods
//! read them at their next start, whatever becomes of the update.

use std::collections::BTreeSet;

use super::recorded_findings::ConfigMapChange;
use crate::engine::request::kind::RequestKind;
use crate::engine::request::review::Review;
use crate::engine::verdict::Judged;
use crate::kubernetes::{Inventory as _, Lookup, ObjectRef, printable, shell_word};
use crate::patch::ownership::Record;
use crate::policy::{Action, Policies};
use crate::rules::maxmemory::size::{self, MAXMEMORY};
use crate::workload::{ExternalSetting, Workload};

/// ConfigMaps that the note names.
const MAX_NAMES: usize = 3;

/// Returns the last line of a denial, where the running Pods may load a ConfigMap that has changed since their rollout.
pub(super) fn explain_stored_config(policies: &Policies, review: &Review, judged: &[Judged]) -> Option<String> {
    let (stored, old) = (review.stored()?, &*review.old.first()?.model);
    if review.kind != RequestKind::Workload {
        return None;
    }
    let read = stored_config_maps(review, old);
    let denied = judged.iter().filter(|judged| judged.action == Action::Deny && judged.suppressed_by.is_none());
    let places: Vec<&ObjectRef> = denied.map(|judged| &judged.finding.at.object).collect();
    let blamed: BTreeSet<&ObjectRef> = read.iter().copied().filter(|name| places.contains(name)).collect();
    let record = Record::from_mark(&stored.mark.content);
    let at_rollout = record.as_ref().and_then(|record| record.external_settings_at_last_rollout(stored));
    let changed = at_rollout.map(|settings| changed_directives(settings, old));
    // Without a record nobody knows whether it has changed: it is named where a denial points into it.
    let is_unchanged = changed.as_ref().map_or(blamed.is_empty(), Vec::is_empty);
    if is_unchanged && ConfigMapChange::since_last_rollout(policies, review).is_none() {
        return None;
    }
    let names = if blamed.is_empty() { configuration_files(old, read) } else { blamed };
    let names: Vec<&str> = names.iter().take(MAX_NAMES).map(|name| name.name.as_str()).collect();
    if names.is_empty() {
        return None;
    }
    let before = changed.into_iter().flatten().find_map(describe_maxmemory).unwrap_or_default();
    Some(printable(&format!(
        "ConfigMap {} is already stored, and the next restart of any Pod will load it despite this denial. To go back, apply \
         its previous content{before} or run `helm -n {} rollback`, then delete the Pods that have restarted since",
        names.join(", "),
        shell_word(&old.object.namespace)
    )))
}

/// Returns the line for a denial that points into a stored ConfigMap, whether or not running Pods would load that line.
pub(super) fn explain_half_applied(review: &Review, judged: &[Judged]) -> Option<String> {
    if review.kind != RequestKind::Workload || review.request.old.is_none() {
        return None;
    }
    let mut denied = judged.iter().filter(|judged| judged.action == Action::Deny && judged.suppressed_by.is_none());
    let config_map = &denied.find(|judged| judged.finding.at.object.kind == "ConfigMap")?.finding.at.object;
    Some(printable(&format!(
        "ConfigMap {} stays stored despite this denial. If this release changed it, the release is half applied: correct it \
         and deploy again, or run `helm -n {} rollback RELEASE`",
        config_map.name,
        shell_word(&config_map.namespace)
    )))
}

/// Lists the ConfigMaps that a workload reads and that exist.
fn stored_config_maps<'a>(review: &Review, workload: &'a Workload) -> BTreeSet<&'a ObjectRef> {
    let mut names = BTreeSet::new();
    for lookup in &workload.references {
        if let Lookup::Object(name) = lookup
            && name.kind == "ConfigMap"
            && review.surroundings.look(lookup).found().is_some()
        {
            names.insert(name);
        }
    }
    names
}

/// Narrows ConfigMaps to those that hold a server's configuration files, if any does.
fn configuration_files<'a>(workload: &Workload, mut names: BTreeSet<&'a ObjectRef>) -> BTreeSet<&'a ObjectRef> {
    let configs = workload.servers().filter_map(|server| server.config.as_ref());
    let holders: Vec<&ObjectRef> = configs.flat_map(|config| &config.files).map(|file| &file.object).collect();
    if names.iter().any(|name| holders.contains(name)) {
        names.retain(|name| holders.contains(name));
    }
    names
}

/// Lists the directives of the last rollout that the stored ConfigMaps no longer give.
fn changed_directives<'a>(at_rollout: &'a [ExternalSetting], old: &Workload) -> Vec<&'a ExternalSetting> {
    let now = old.outside_facts();
    at_rollout.iter().filter(|setting| setting.name.starts_with(MAXMEMORY) && !now.contains(setting)).collect()
}

fn describe_maxmemory(setting: &ExternalSetting) -> Option<String> {
    let bytes = size::of_directive(setting.value.as_deref().filter(|_| setting.name == MAXMEMORY)?)?;
    Some(format!(" (maxmemory {})", size::directive(bytes)))
}
