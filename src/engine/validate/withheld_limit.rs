//! Advice on a missing maxmemory, if the namespace had no room for the limit that it would be derived from.

use crate::engine::assess::assessment::Assessment;
use crate::engine::assess::withhold_reason::WithholdReason;
use crate::rules::maxmemory::size::MAXMEMORY;
use crate::rules::{Fix, SettingGroup, setting_group_of_rule};

/// Names the quota or LimitRange in the advice, because a denial shows no warning that would. The actions don't change.
pub(super) fn explain_withheld_limits(assessments: &mut [Assessment]) {
    let mut withheld = Vec::new();
    for limit in assessments.iter() {
        if setting_group_of_rule(&limit.finding.rule) != Some(SettingGroup::Limit) || !limit.has_safe_fix() {
            continue;
        }
        if let Some(WithholdReason::NoCapacity(reason)) = limit.withhold_reasons.last() {
            let advice = format!(
                "set `resources` with a memory limit and all else that the namespace requires; no limit was added: {reason}"
            );
            withheld.push((limit.component_index, limit.finding.subject.clone(), advice));
        }
    }
    for (component, server, advice) in withheld {
        let maxmemory = assessments.iter_mut().find(|other| {
            other.missing_directive() == Some(MAXMEMORY)
                && other.component_index == component
                && other.finding.subject == server
        });
        if let Some(maxmemory) = maxmemory
            && maxmemory.fix_edits().is_empty()
        {
            maxmemory.finding.set_fix(Fix::display(&advice));
        }
    }
}
