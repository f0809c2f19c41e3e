//! Formats the note on a denied update whose ConfigMap is already stored. Helm and kubectl apply ConfigMaps first, and
//! running Pods load them at their next start, even if the workload's update is denied.

use std::collections::BTreeSet;

use super::recorded_findings::ConfigMapChange;
use crate::engine::request::kind::RequestKind;
use crate::engine::request::review::Review;
use crate::engine::verdict::Judged;
use crate::kubernetes::{Inventory as _, Lookup, ObjectRef, quote_for_shell, string_in_map, to_printable_line};
use crate::patch::ownership::Record;
use crate::policy::Policies;
use crate::rules::maxmemory::size::{self, MAXMEMORY};
use crate::workload::{ExternalSetting, Workload};

/// The maximum number of ConfigMaps that the note names.
const MAX_NAMED_CONFIG_MAPS: usize = 3;

/// Returns the last line of a denial if the running Pods may load a ConfigMap that has changed since their rollout.
pub(super) fn explain_config_map_changed_since_rollout(
    policies: &Policies,
    review: &Review,
    judged: &[Judged],
) -> Option<String> {
    let (stored, old) = (review.stored()?, &*review.old.first()?.model);
    if review.kind != RequestKind::Workload {
        return None;
    }
    let config_maps = list_existing_config_maps(review, old);
    let denied = judged.iter().filter(|judged| judged.is_denied());
    let places: Vec<&ObjectRef> = denied.map(|judged| &judged.finding.at.object).collect();
    let blamed: BTreeSet<&ObjectRef> = config_maps.iter().copied().filter(|name| places.contains(name)).collect();
    let record = Record::from_mark(&stored.mark.content);
    let at_rollout = record.as_ref().and_then(|record| record.external_settings_at_last_rollout(stored));
    let changed = at_rollout.map(|settings| list_changed_maxmemory_directives(settings, old));
    // Without a record, a change to a ConfigMap can't be detected. The note then names a ConfigMap only if a denied
    // finding is in it.
    let is_unchanged = changed.as_ref().map_or(blamed.is_empty(), Vec::is_empty);
    if is_unchanged && ConfigMapChange::since_last_rollout(policies, review).is_none() {
        return None;
    }
    let names = if blamed.is_empty() { prefer_config_maps_with_config_files(old, config_maps) } else { blamed };
    let names: Vec<&str> = names.iter().take(MAX_NAMED_CONFIG_MAPS).map(|name| name.name.as_str()).collect();
    if names.is_empty() {
        return None;
    }
    let previous = changed.into_iter().flatten().find_map(format_maxmemory_in_parentheses).unwrap_or_default();
    let release = string_in_map(stored.object, "/metadata/annotations", "meta.helm.sh/release-name");
    let [namespace, release] = [old.object.namespace.as_str(), release.unwrap_or("RELEASE")].map(quote_for_shell);
    Some(to_printable_line(&format!(
        "ConfigMap {} is already stored, and the next restart of any Pod will load it despite this denial. To go back, apply \
         its previous content{previous} or run `helm -n {namespace} rollback {release}`, then delete the Pods that have restarted since",
        names.join(", ")
    )))
}

/// Returns the line for a denied finding in a stored ConfigMap, which warns that the release may be half applied. The
/// line doesn't depend on whether running Pods would load the faulty setting.
pub(super) fn explain_half_applied_helm_release(review: &Review, judged: &[Judged]) -> Option<String> {
    if review.kind != RequestKind::Workload || review.request.old.is_none() {
        return None;
    }
    let mut denied = judged.iter().filter(|judged| judged.is_denied());
    let config_map = &denied.find(|judged| judged.finding.at.object.kind == "ConfigMap")?.finding.at.object;
    Some(to_printable_line(&format!(
        "ConfigMap {} stays stored despite this denial. If this release changed it, the release is half applied: correct it \
         and deploy again, or run `helm -n {} rollback RELEASE`",
        config_map.name,
        quote_for_shell(&config_map.namespace)
    )))
}

/// Lists the ConfigMaps that a workload reads and that exist.
fn list_existing_config_maps<'a>(review: &Review, workload: &'a Workload) -> BTreeSet<&'a ObjectRef> {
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

/// Returns the ConfigMaps in `config_maps` that contain a server's configuration files, or all of `config_maps` if none does.
fn prefer_config_maps_with_config_files<'a>(
    workload: &Workload,
    mut config_maps: BTreeSet<&'a ObjectRef>,
) -> BTreeSet<&'a ObjectRef> {
    let configs = workload.servers().filter_map(|server| server.config.as_ref());
    let sources: Vec<&ObjectRef> = configs.flat_map(|config| &config.files).map(|file| &file.object).collect();
    if config_maps.iter().any(|name| sources.contains(name)) {
        config_maps.retain(|name| sources.contains(name));
    }
    config_maps
}

/// Lists the `maxmemory*` directives of the last rollout whose values differ in the stored ConfigMaps.
fn list_changed_maxmemory_directives<'a>(
    settings_at_last_rollout: &'a [ExternalSetting],
    old: &Workload,
) -> Vec<&'a ExternalSetting> {
    let current_settings = old.outside_facts();
    settings_at_last_rollout
        .iter()
        .filter(|setting| setting.name.starts_with(MAXMEMORY) && !current_settings.contains(setting))
        .collect()
}

fn format_maxmemory_in_parentheses(setting: &ExternalSetting) -> Option<String> {
    let bytes = size::parse_redis_size(setting.value.as_deref().filter(|_| setting.name == MAXMEMORY)?)?;
    Some(format!(" (maxmemory {})", size::format_redis_size(bytes)))
}
