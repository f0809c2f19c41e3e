//! Findings on a component, moved to the operator's resource and worded in its fields.

use crate::kubernetes::{Kind, Place, Pointer, plain};
use crate::operators::{Component, field_name};
use crate::rules::{self, Edit, Finding, Fix};

/// Moves a finding's identity and places to the resource. The edits of its fix stay in the component's terms.
pub(crate) fn move_to_resource(mut finding: Finding, component: &Component) -> Finding {
    if finding.workload == component.resource {
        return finding; // A rule of the group `operators` speaks of the resource already.
    }
    finding.at = locate(&finding, component);
    for related in &mut finding.related {
        related.place = component.locate(&related.place);
    }
    finding.message = reword(&finding, component);
    finding.subject = component.subject(&finding.subject);
    finding.workload = component.resource.clone();
    finding
}

/// Returns the fix as advice that names the resource's fields. Call it before [`move_to_resource`].
pub(crate) fn advise(finding: &Finding, component: &Component) -> Option<Fix> {
    let fix = finding.fix.as_ref()?;
    if let Some((field, value)) = budget_switch(finding, component) {
        return Some(Fix::display(&format!("set {} to {value}", field_name(field))));
    }
    let steps: Option<Vec<String>> = fix.edits.iter().map(|edit| describe_edit(edit, component)).collect();
    let description = match steps.filter(|steps| !steps.is_empty()) {
        Some(steps) => steps.join(", and "),
        None => fix.description.clone(),
    };
    Some(Fix { needs: fix.needs.clone(), ..Fix::display(&description) })
}

fn describe_edit(edit: &Edit, component: &Component) -> Option<String> {
    match edit {
        Edit::Set { object: None, at, value } if !value.is_object() && !value.is_array() => {
            Some(format!("set {} to {}", field_name(&component.field_of(at)?), plain(value)))
        }
        Edit::Set { .. } => None,
        Edit::Directive { name, value, .. } => {
            Some(format!("set `{name} {value}` in {}", field_name(component.directives.as_ref()?)))
        }
    }
}

fn locate(finding: &Finding, component: &Component) -> Place {
    let in_resource = |field: &Pointer| Place::new(component.resource.clone(), field.clone());
    if let Some((field, _)) = budget_switch(finding, component) {
        return in_resource(field);
    }
    let place = component.locate(&finding.at);
    let adds_directive = rules::entry(&finding.rule).is_some_and(|entry| entry.info.adds_directive.is_some())
        || finding.fix.iter().flat_map(|fix| &fix.edits).any(|edit| matches!(edit, Edit::Directive { .. }));
    match &component.directives {
        Some(field) if adds_directive && component.is_home(&place) => in_resource(field),
        _ => place,
    }
}

/// The field that makes the operator create a PodDisruptionBudget, if the finding is about the lack of one.
fn budget_switch<'c>(finding: &Finding, component: &'c Component) -> Option<(&'c Pointer, &'static str)> {
    let needs = rules::entry(&finding.rule)?.info.needs;
    let (field, value) = component.budget_switch.as_ref()?;
    (needs == [Kind::POD_DISRUPTION_BUDGET.name] && finding.at.object == finding.workload).then_some((field, *value))
}

/// Begins the message with the component and the field, in place of a container that the user never named.
fn reword(finding: &Finding, component: &Component) -> String {
    let container = format!("container {}", component.container_name());
    let message = match finding.message.strip_prefix(&container) {
        Some(rest) if rest.starts_with(": ") => rest.trim_start_matches(": ").to_owned(),
        Some(rest) if rest.starts_with(' ') => format!("its container{rest}"),
        _ => finding.message.clone(),
    };
    let name = match component.twins.len() {
        0 => component.name.clone(),
        more => format!("{} and {more} more", component.name),
    };
    if finding.at.object != component.resource || component.is_home(&finding.at) {
        return format!("{name}: {message}");
    }
    format!("{name}, {}: {message}", field_name(&finding.at.at))
}
