//! Findings on a component, moved to the operator's resource and worded in its fields.

use crate::kubernetes::{Place, Pointer, plain};
use crate::operators::{CONTAINER, Component, Switch, field_name};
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
    // One field may decide several places of a component.
    finding.related.retain(|related| related.label != "also here" || related.place != finding.at);
    finding.message = reword(&finding, component);
    finding.subject = component.subject(&finding.subject);
    finding.workload = component.resource.clone();
    finding
}

/// Returns the fix as advice that names the resource's fields. Call it before [`move_to_resource`].
pub(crate) fn advise(finding: &Finding, component: &Component) -> Option<Fix> {
    let fix = finding.fix.as_ref()?;
    if let Some(Switch { field, value, .. }) = find_switch(finding, component) {
        return Some(Fix::display(&format!("set {} to {value}", field_name(field))));
    }
    let steps: Option<Vec<String>> = fix.edits.iter().map(|edit| describe_edit(edit, component)).collect();
    let description = match steps.filter(|steps| !steps.is_empty()) {
        Some(steps) => steps.join(", and "),
        None => name_fields(&fix.description, component),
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
    if let Some(switch) = find_switch(finding, component) {
        return in_resource(&switch.field);
    }
    let place = component.locate(&finding.at);
    let adds_directive = rules::entry(&finding.rule).is_some_and(|entry| entry.info.adds_directive.is_some())
        || finding.fix.iter().flat_map(|fix| &fix.edits).any(|edit| matches!(edit, Edit::Directive { .. }));
    match &component.directives {
        Some(field) if adds_directive && component.is_home(&place) => in_resource(field),
        _ => place,
    }
}

/// The field that turns on what the finding misses, if the operator can provide that.
fn find_switch<'c>(finding: &Finding, component: &'c Component) -> Option<&'c Switch> {
    let feature = rules::entry(&finding.rule)?.feature?;
    component.switches.iter().find(|switch| switch.feature == feature)
}

/// Spells out the fields that a rule names relative to the container.
fn name_fields(description: &str, component: &Component) -> String {
    match component.field_of(&Pointer::new(CONTAINER).key("resources")) {
        Some(field) => description.replace(" resources.", &format!(" {}.", field_name(&field))),
        None => description.to_owned(),
    }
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
