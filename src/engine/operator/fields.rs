//! Maps the fixes of all components to the fields of their operator's resource. A fix that has no field is only shown
//! as advice.

use std::collections::BTreeSet;

use serde_json::Value;

use super::live::find_live_maxmemory_field_for_finding;
use crate::engine::assess::assessment::{Assessment, FieldWrite};
use crate::engine::assess::assessor::{Assessor, CapacityCheck};
use crate::engine::assess::withhold_reason::FieldBlocker;
use crate::engine::resource::{ComponentModel, OperatorComponent, Resource, find_components_reading_field};
use crate::kubernetes::Pointer;
use crate::operators::{ResourceField, choose_last_field_that_is_set_or_else_first};
use crate::patch;
use crate::rules::maxmemory::size::{self, MAXMEMORY};
use crate::rules::{Applicability, Edit, OutputBufferClass};

impl Assessor<'_, '_> {
    /// Chooses the resource fields that each fix writes, withholds the fixes that can't be written, and formats the
    /// findings in terms of the resource.
    pub(crate) fn map_fixes_to_resource_fields(&self, assessments: &mut Vec<Assessment>, resource: Resource) {
        let marked = self.read_owned_operator_fields(resource.object);
        for assessment in assessments.iter_mut() {
            let Some(expanded) = find_operator_component_of_finding(assessment, resource) else { continue };
            choose_fields_for_fix(assessment, resource.object, expanded);
            withhold_if_users_config_blocks_directive(assessment, resource.object, expanded);
        }
        unify_or_withhold_fixes_to_shared_fields(assessments, resource);
        for assessment in assessments.iter_mut() {
            self.make_live_field_fix_safe_or_withhold(assessment, resource, &marked);
            withhold_maxmemory_above_operator_maximum(assessment, resource);
        }
        // An owned live maxmemory follows its limit late on purpose.
        assessments.retain(|assessment| {
            find_live_maxmemory_field_for_finding(assessment, resource)
                .is_none_or(|field| !marked.owned.contains_key(&field))
        });
        if self.capacity_check != CapacityCheck::Unchecked {
            self.withhold_fixes_exceeding_quota(assessments, resource);
        }
        for assessment in assessments {
            self.rewrite_finding_for_custom_resource(assessment, resource);
        }
    }
}

fn find_operator_component_of_finding<'a>(
    assessment: &Assessment,
    resource: Resource<'a>,
) -> Option<&'a OperatorComponent> {
    resource.components.get(assessment.component_index)?.expanded.as_deref()
}

fn choose_fields_for_fix(assessment: &mut Assessment, resource: &Value, expanded: &OperatorComponent) {
    let is_delivered = assessment.is_directive_delivery_allowed();
    let Some(fix) = &mut assessment.finding.fix else { return };
    let writes: Result<Vec<FieldWrite>, Option<String>> =
        fix.edits.iter().map(|edit| translate_edit_to_field_write(edit, is_delivered, resource, expanded)).collect();
    match writes {
        Ok(writes) if fix.applicability != Applicability::Display => {
            // Overriding the operator's default does not count as replacing a value of the user's.
            fix.replaces &= writes.iter().any(|write| {
                write.field.key_of_enclosing_directive_list_or_map().is_some()
                    || write.field.read_effective_value(resource).is_some()
            });
            assessment.field_writes = writes;
        }
        Err(Some(instructions)) => assessment.withhold_operator_field_writes(FieldBlocker::Other(instructions)),
        Ok(_) | Err(None) => {}
    }
}

/// Translates an edit of a component into a write to a field of the resource. If no field fits, the error contains
/// instructions for a manual edit, or `None` if the fix's own description is enough.
pub(crate) fn translate_edit_to_field_write(
    edit: &Edit,
    is_delivery_allowed: bool,
    resource: &Value,
    expanded: &OperatorComponent,
) -> Result<FieldWrite, Option<String>> {
    let OperatorComponent { operator, component, .. } = expanded;
    let server_container = component.redis_container_name();
    match edit {
        Edit::Directive { container, name, value, derived } if container == server_container => {
            let mut fields = operator.list_fields_for_directive(resource, &component.name, name);
            if !is_delivery_allowed && fields.iter().any(ResourceField::is_applied_without_restart) {
                // For a manual fix, adding one configuration line is easier than writing a whole command.
                fields.retain(ResourceField::is_applied_without_restart);
            }
            let field = choose_last_field_that_is_set_or_else_first(resource, &fields).ok_or(None)?;
            Ok(FieldWrite { field, value: Value::from(value.as_str()), derived: derived.clone() })
        }
        Edit::Set { object: None, at, value } if at.is_within(&Pointer::new("/metadata/annotations")) => {
            let field = ResourceField::for_metadata_annotations();
            let key = at.segments().last().ok_or(None)?;
            let mut annotations = field.read_effective_value(resource).unwrap_or_default();
            json_patch::merge(&mut annotations, &serde_json::json!({key: value}));
            Ok(FieldWrite { field, value: annotations, derived: None })
        }
        Edit::Set { object: None, at, value } => {
            let key =
                patch::key_of(&component.object, at).filter(|key| key.container == server_container).ok_or(None)?;
            let field = choose_last_field_that_is_set_or_else_first(
                resource,
                &operator.list_fields_for_container_path(resource, &component.name, &key.path),
            );
            let field =
                field.ok_or_else(|| operator.explain_why_no_field_sets_container_path(&component.name, &key.path))?;
            Ok(FieldWrite { field, value: value.clone(), derived: None })
        }
        Edit::Directive { .. } | Edit::Set { .. } => Err(None),
    }
}

/// Withholds a fix that adds a directive if the operator would never send the directive to the server, or if the fix
/// would replace the user's own value.
fn withhold_if_users_config_blocks_directive(
    assessment: &mut Assessment,
    resource: &Value,
    expanded: &OperatorComponent,
) {
    let (Some(write), Some(_)) = (assessment.field_writes.first(), assessment.missing_directive()) else { return };
    let list = write.field.directive_list_pointer();
    if let Some(line) = expanded
        .component
        .first_line_that_config_set_refuses()
        .filter(|line| list.is_some_and(|list| line.is_within(&list)))
    {
        assessment.withhold_operator_field_writes(FieldBlocker::RefusedLine(line.clone()));
    } else if write.field.read_effective_value(resource).is_some_and(|value| value != write.value) {
        assessment.withhold_operator_field_writes(FieldBlocker::Other(format!(
            "your own value in {} is not replaced",
            write.field.display_path()
        )));
    }
}

/// Gives the same value to all components that share a directive field. The fixes are withheld unless every such
/// component needs the fix, because the value would override the settings of the others. A size that depends on the
/// memory limit is also withheld if the components' limits differ, because no value fits them all.
fn unify_or_withhold_fixes_to_shared_fields(assessments: &mut [Assessment], resource: Resource) {
    let fields: BTreeSet<ResourceField> =
        assessments.iter().flat_map(|assessment| &assessment.field_writes).map(|write| write.field.clone()).collect();
    for field in fields.iter().filter(|field| field.key_of_enclosing_directive_list_or_map().is_some()) {
        let mut sharing: Vec<&mut Assessment> =
            assessments.iter_mut().filter(|assessment| assessment.fix_writes_operator_field(field)).collect();
        let lowest = sharing
            .iter()
            .filter_map(|assessment| assessment.field_writes.first())
            .min_by_key(|write| write.maxmemory_bytes())
            .cloned();
        let readers = find_components_reading_field(resource.object, resource.components, field);
        let other =
            readers.iter().find(|(index, _)| sharing.iter().all(|assessment| assessment.component_index != *index));
        let follows_limit = field.directive_name_or_path_in_block() == MAXMEMORY
            || OutputBufferClass::from_directive_name(field.directive_name_or_path_in_block()).is_some();
        for assessment in &mut sharing {
            let limit =
                resource.components.get(assessment.component_index).and_then(ComponentModel::server_memory_limit_bytes);
            let with_other_limit =
                readers.iter().find(|(_, component)| follows_limit && component.server_memory_limit_bytes() != limit);
            let Some((_, other)) = other.or(with_other_limit) else {
                assessment.field_writes = Vec::from_iter(lowest.clone());
                continue;
            };
            let unshared = find_operator_component_of_finding(assessment, resource)
                .and_then(|expanded| expanded.operator.describe_where_to_set_directive_for_one_component());
            let instead = unshared.map_or(String::new(), |place| format!(", so use {place}"));
            assessment.withhold_operator_field_writes(FieldBlocker::Other(format!(
                "{} would set it for {} too{instead}",
                field.display_path(),
                other.name()
            )));
        }
    }
}

/// Withholds a maxmemory fix if the value is so high that the operator would reject the resource.
fn withhold_maxmemory_above_operator_maximum(assessment: &mut Assessment, resource: Resource) {
    let (Some(write), Some(expanded)) =
        (assessment.field_writes.first(), find_operator_component_of_finding(assessment, resource))
    else {
        return;
    };
    let Some(ceiling) = expanded.operator.maxmemory_ceiling(resource.object, &write.field) else { return };
    if write.maxmemory_bytes() > Some(ceiling.bytes) {
        let (most, path) = (size::format_mb_rounded_up(ceiling.bytes), write.field.display_path());
        assessment.withhold_operator_field_writes(FieldBlocker::Other(format!(
            "first raise the memory request: {} {most} in {path}",
            ceiling.reason
        )));
    }
}
