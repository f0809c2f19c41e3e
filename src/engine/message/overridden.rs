//! Warns when Plimsoll keeps values that an update tries to change or remove, and explains how to override Plimsoll.

use serde_json::Value;

use crate::engine::request::intent::{OPT_OUT, is_opted_out};
use crate::engine::request::review::Review;
use crate::kubernetes::{quote_for_shell, scalar_to_string};
use crate::patch::ownership::{self, MEMORY_REQUEST_PATH, OverwrittenRequest, ParsedMark};
use crate::patch::{Mark, resource};
use crate::rules::{Edit, Finding, Fix, SettingGroup, setting_group_of_rule};

/// Warns of the owned values that stay although the update changes or removes them. `patched` is the object to store,
/// and `fixed` lists its reported fixes.
pub(super) fn warn_of_overridden_user_changes(review: &Review, patched: &Value, fixed: &[Finding]) -> Vec<String> {
    let Review { request, intent, .. } = review;
    let (Some(stored), received) = (review.marks.stored(request), review.received()) else { return Vec::new() };
    let is_resource = review.operator.is_some();
    let kept = resource::read_owned_entries(ParsedMark::read(patched).with_object(patched), is_resource);
    if intent.opts_out && !kept.entries.is_empty() {
        return vec![format!(
            "the policy demands {}: they stay until an exception and a rollout",
            format_owned_values(&kept)
        )];
    }
    let find_requests = if is_resource {
        resource::list_user_requests_overwritten_by_patch
    } else {
        ownership::list_user_requests_overwritten_by_patch
    };
    let mut warnings: Vec<String> =
        find_requests(stored, received, patched).iter().map(warn_that_memory_request_stays_raised).collect();
    // A manifest has the user's own request at each deployment, and so does a Pod template with a plan.
    if intent.is_planned || intent.is_apply {
        warnings.clear();
    }
    if intent.is_edit {
        let (stored_values, received_values) =
            (resource::read_owned_entries(stored, is_resource), resource::read_owned_entries(received, is_resource));
        let mut restored = kept;
        restored.entries.retain(|key, entry| {
            let is_named = key.path == MEMORY_REQUEST_PATH && !warnings.is_empty();
            !is_named && !received_values.entries.contains_key(key) && stored_values.entries.get(key) == Some(entry)
        });
        if !restored.entries.is_empty() {
            warnings.push(format!(
                "this update removes what Plimsoll wrote, and that stays: {}",
                format_owned_values(&restored)
            ));
        }
    }
    let replaces = fixed.iter().any(|finding| finding.fix.as_ref().is_some_and(replaces_users_directive));
    let raises = intent.lowers_request
        && fixed.iter().any(|finding| setting_group_of_rule(&finding.rule) == Some(SettingGroup::Request));
    if (replaces || raises || !warnings.is_empty()) && !is_opted_out(received.object) {
        let [kind, name, namespace] =
            [&request.target.kind.to_lowercase(), &request.target.name, &request.target.namespace]
                .map(|word| quote_for_shell(word));
        warnings.push(format!(
            "to restart it without Plimsoll's values, as far as the policy allows: kubectl annotate {kind} {name} \
             -n {namespace} {OPT_OUT}=true"
        ));
    }
    warnings
}

/// Returns true for a fix that overrides the user's own value of a directive, such as `maxmemory 0`.
pub(crate) fn replaces_users_directive(fix: &Fix) -> bool {
    fix.replaces && matches!(fix.edits[..], [Edit::Directive { .. }])
}

fn warn_that_memory_request_stays_raised(request: &OverwrittenRequest) -> String {
    let OverwrittenRequest { place, requested: asked, owned: kept } = request;
    format!(
        "{place}: the memory request stays {kept}, to which Plimsoll raised it, and is not lowered to {asked}; to ask for \
         less, lower the memory limit"
    )
}

fn format_owned_values(mark: &Mark) -> String {
    let mut values = Vec::new();
    for (key, entry) in &mark.entries {
        let value = if entry.set.is_object() { String::new() } else { format!(" {}", scalar_to_string(&entry.set)) };
        values.push(format!("{}{value}", key.path));
    }
    values.join(", ")
}
