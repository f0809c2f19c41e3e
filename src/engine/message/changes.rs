//! A mutation's warnings: one lists the changes, and another lists their costs.

use serde_json::Value;

use super::warning::{MAX_WARNING_LENGTH, object_name_or_kind, pack_items_into_warnings};
use crate::kubernetes::{ObjectRef, Pointer, scalar_to_string};
use crate::rules::maxmemory::size;
use crate::rules::{Edit, Finding, OutputBufferClass, ViolationRemark};

/// A value that a fix has written.
#[derive(PartialEq)]
struct Change<'a> {
    setting: String,
    /// The new value; empty if it is not shown because it may contain a command line.
    value: String,
    container: Option<&'a str>,
}

/// Summarises the applied fixes and their costs as warnings. `gitops_tool` is the GitOps tool that tracks the object,
/// and `quota` names a quota on its memory requests.
pub(crate) fn format_fix_summary(
    fixed: &[Finding],
    target: &ObjectRef,
    gitops_tool: Option<&str>,
    quota: Option<&str>,
) -> Vec<String> {
    let mut items = Vec::new();
    for finding in fixed {
        let changes = list_changes_of_rule(fixed, &finding.rule);
        push_if_absent(&mut items, format!("{} ({})", format_changes(&changes), finding.rule));
    }
    let mut costs = list_costs_of_fixes(fixed, quota);
    if let Some(tool) = gitops_tool
        && !fixed.is_empty()
    {
        costs.push(format!("{tool} may see drift until Git has what `plimsoll generate values` prints"));
    }
    let name = object_name_or_kind(target);
    let mut warnings = pack_items_into_warnings(&format!("Plimsoll changed {name}"), items, ", ", "");
    let ending = format!("; cost: {}", costs.join("; "));
    match warnings.as_mut_slice() {
        // Changes that spill over leave room for their costs.
        [_, .., last] if !costs.is_empty() && last.len() + ending.len() <= MAX_WARNING_LENGTH => last.push_str(&ending),
        _ => warnings.extend(pack_items_into_warnings(&format!("cost: {name}"), costs, "; ", "")),
    }
    warnings
}

fn list_changes_of_rule<'a>(fixed: &'a [Finding], rule_id: &str) -> Vec<Change<'a>> {
    let mut changes = Vec::new();
    for finding in fixed.iter().filter(|finding| finding.rule == *rule_id) {
        let Some(fix) = &finding.fix else { continue };
        for edit in &fix.edits {
            let change = match edit {
                Edit::Directive { name, value, .. } => change_from_directive(name, value),
                Edit::Set { at, value, .. } => change_from_field(at, value),
            };
            push_if_absent(&mut changes, Change { container: finding.container.as_deref(), ..change });
        }
    }
    changes
}

fn change_from_directive(name: &str, value: &str) -> Change<'static> {
    // The first word of an output buffer's limits is the hard limit, and only that is shown.
    let shown = if OutputBufferClass::from_directive_name(name).is_some() {
        value.split(' ').next().unwrap_or(value)
    } else {
        value
    };
    Change { setting: name.to_owned(), value: shown.to_owned(), container: None }
}

fn change_from_field(at: &Pointer, value: &Value) -> Change<'static> {
    let mut keys = at.as_str().rsplit('/');
    let key = keys.next().unwrap_or_default();
    let parent = keys.next().unwrap_or_default();
    let (setting, value) = match (parent, key) {
        ("requests", _) => (format!("{key} request"), scalar_to_string(value)),
        ("limits", _) => (format!("{key} limit"), scalar_to_string(value)),
        (probe, "timeoutSeconds") => (format!("{probe} timeout"), format!("{value}s")),
        (probe, "initialDelaySeconds") => (format!("{probe} initial delay"), format!("{value}s")),
        (probe, "failureThreshold") => (format!("{probe} {key}"), value.to_string()),
        ("command", _) => (format!("{} command", keys.nth(1).unwrap_or("probe")), String::new()),
        _ if value.is_number() || value.is_boolean() => (key.to_owned(), value.to_string()),
        _ => (key.replace("~1", "/"), String::new()),
    };
    Change { setting, value, container: None }
}

/// Formats the changes of one rule as one phrase. A container is named only if another container got a different value.
fn format_changes(changes: &[Change]) -> String {
    let mut phrases = Vec::new();
    let mut last_setting = "";
    let mut listed = Vec::new();
    for change in changes {
        let differs = changes.iter().any(|other| {
            other.setting == change.setting && other.container != change.container && other.value != change.value
        });
        let value = match change.container {
            Some(container) if differs => format!("{} for {container}", change.value),
            _ => change.value.clone(),
        };
        let phrase = format!("{} {value}", change.setting).trim_end().to_owned();
        if !listed.contains(&phrase) {
            phrases.push(if change.setting == last_setting { value } else { phrase.clone() });
            listed.push(phrase);
            last_setting = &change.setting;
        }
    }
    phrases.join(" and ")
}

/// Lists the costs of the fixes in this order: effects on the application, additional memory to schedule, and
/// assumptions.
fn list_costs_of_fixes(fixed: &[Finding], quota: Option<&str>) -> Vec<String> {
    let mut costs = Vec::new();
    let mut assumptions = Vec::new();
    let mut to_schedule = 0_u64;
    for remark in fixed.iter().flat_map(|finding| &finding.remarks) {
        match remark {
            ViolationRemark::Cost(cost) => push_if_absent(&mut costs, cost.format_as_list_item()),
            ViolationRemark::WriteRate(rate) if rate.is_low_enough_to_risk_oom() => {
                push_if_absent(&mut costs, rate.to_string());
            }
            ViolationRemark::AddedMemoryRequest { pods: Some(0), .. } | ViolationRemark::Caveat(_) => {
                push_if_absent(&mut costs, remark.to_string());
            }
            ViolationRemark::AddedMemoryRequest { bytes, pods } => {
                to_schedule = to_schedule.saturating_add(bytes.saturating_mul(pods.unwrap_or(1)));
            }
            ViolationRemark::Assumption(_) | ViolationRemark::FixAssumption(_) => {
                push_if_absent(&mut assumptions, "Plimsoll assumed how it starts".to_owned());
            }
            ViolationRemark::Condition { field, condition } => {
                push_if_absent(&mut assumptions, format!("{field} was changed, but {condition}"));
            }
            _ => {}
        }
    }
    if to_schedule > 0 {
        let added = size::format_mi_rounded_up(to_schedule);
        costs.push(match quota {
            Some(quota) => {
                format!("its Pods request {added} more memory of ResourceQuota {quota}, which later workloads may lack")
            }
            None => format!("its Pods request {added} more memory and may stay Pending"),
        });
    }
    costs.extend(assumptions);
    costs
}

fn push_if_absent<T: PartialEq>(list: &mut Vec<T>, item: T) {
    if !list.contains(&item) {
        list.push(item);
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn field_change(container: &'static str, at: &str, value: &Value) -> Change<'static> {
        Change { container: Some(container), ..change_from_field(&Pointer::new(at), value) }
    }

    #[test]
    fn names_containers_only_if_their_values_differ() {
        let request = |container, amount| field_change(container, "/resources/requests/memory", &json!(amount));
        assert_eq!(format_changes(&[request("a", "1Gi"), request("b", "1Gi")]), "memory request 1Gi");
        assert_eq!(
            format_changes(&[request("a", "1Gi"), request("b", "64Mi")]),
            "memory request 1Gi for a and 64Mi for b"
        );
    }

    #[test]
    fn never_shows_a_command_line() {
        let word = field_change("a", "/readinessProbe/exec/command/2", &json!("redis-cli -a secret ping"));
        let probe = field_change("a", "/startupProbe", &json!({"exec": {"command": ["secret"]}}));
        assert_eq!(format_changes(&[word, probe]), "readinessProbe command and startupProbe");
    }
}
