//! Maps the fixes of all components to the fields of their operator's resource. A fix that has no field is only shown
//! as advice.

use std::collections::BTreeSet;

use serde_json::Value;

use crate::engine::assess::assessment::{Assessment, Write};
use crate::engine::assess::assessor::{Assessor, Room};
use crate::engine::assess::hold::Obstacle;
use crate::engine::resource::{Expanded, Part, Resource, find_readers};
use crate::kubernetes::Pointer;
use crate::operators::{Field, choose_field};
use crate::patch;
use crate::rules::maxmemory::size::{self, MAXMEMORY};
use crate::rules::{Applicability, Buffer, Edit};

impl Assessor<'_, '_> {
    /// Chooses the resource fields that each fix writes, withholds the fixes that can't be written, and formats the
    /// findings in terms of the resource.
    pub(crate) fn fit_to_fields(&self, assessments: &mut Vec<Assessment>, resource: Resource) {
        let marked = self.marked(resource.object);
        for assessment in assessments.iter_mut() {
            let Some(expanded) = expanded_of(assessment, resource) else { continue };
            choose_fields(assessment, resource.object, expanded);
            respect_written_lines(assessment, resource.object, expanded);
        }
        share_directives(assessments, resource);
        for assessment in assessments.iter_mut() {
            self.bound_live_field(assessment, resource, &marked);
            respect_ceiling(assessment, resource);
        }
        assessments.retain(|assessment| !Self::holds_back(assessment, resource, &marked));
        if self.room != Room::Unchecked {
            self.check_quotas(assessments, resource);
        }
        for assessment in assessments {
            self.word_for_resource(assessment, resource);
        }
    }
}

fn expanded_of<'a>(assessment: &Assessment, resource: Resource<'a>) -> Option<&'a Expanded> {
    resource.parts.get(assessment.part)?.expanded.as_deref()
}

fn choose_fields(assessment: &mut Assessment, resource: &Value, expanded: &Expanded) {
    let is_delivered = assessment.is_delivered();
    let Some(fix) = &mut assessment.violation.fix else { return };
    let writes: Result<Vec<Write>, Option<String>> =
        fix.edits.iter().map(|edit| write_for(edit, is_delivered, resource, expanded)).collect();
    match writes {
        Ok(writes) if fix.applicability != Applicability::Display => {
            // Overriding the operator's default does not count as replacing a value of the user's.
            fix.replaces &=
                writes.iter().any(|write| write.field.via().is_some() || write.field.get(resource).is_some());
            assessment.writes = writes;
        }
        Err(Some(instructions)) => assessment.obstruct(Obstacle::Other(instructions)),
        Ok(_) | Err(None) => {}
    }
}

/// Translates an edit of a component into a write to a field of the resource. If no field fits, the error contains
/// instructions for a manual edit, or `None` if the fix's own description is enough.
pub(crate) fn write_for(
    edit: &Edit,
    is_delivered: bool,
    resource: &Value,
    expanded: &Expanded,
) -> Result<Write, Option<String>> {
    let Expanded { operator, component, .. } = expanded;
    let server_container = component.container_name();
    match edit {
        Edit::Directive { container, name, value, derived } if container == server_container => {
            let mut fields = operator.directive_fields(resource, &component.name, name);
            if !is_delivered && fields.iter().any(Field::is_live) {
                // For a manual fix, adding one configuration line is easier than writing a whole command.
                fields.retain(Field::is_live);
            }
            let field = choose_field(resource, &fields).ok_or(None)?;
            Ok(Write { field, value: Value::from(value.as_str()), derived: derived.clone() })
        }
        Edit::Set { object: None, at, value } if at.is_within(&Pointer::new("/metadata/annotations")) => {
            let field = Field::annotations();
            let key = at.segments().last().ok_or(None)?;
            let mut annotations = field.get(resource).unwrap_or_default();
            json_patch::merge(&mut annotations, &serde_json::json!({key: value}));
            Ok(Write { field, value: annotations, derived: None })
        }
        Edit::Set { object: None, at, value } => {
            let key =
                patch::key_of(&component.object, at).filter(|key| key.container == server_container).ok_or(None)?;
            let field = choose_field(resource, &operator.value_fields(resource, &component.name, &key.path));
            let field = field.ok_or_else(|| operator.explain_missing_field(&component.name, &key.path))?;
            Ok(Write { field, value: value.clone(), derived: None })
        }
        Edit::Directive { .. } | Edit::Set { .. } => Err(None),
    }
}

/// Withholds a fix that adds a directive if the operator would never send the directive to the server, or if the fix
/// would replace the user's own value.
fn respect_written_lines(assessment: &mut Assessment, resource: &Value, expanded: &Expanded) {
    let (Some(write), Some(_)) = (assessment.writes.first(), assessment.added_directive()) else { return };
    let list = write.field.list();
    if let Some(line) = expanded.component.refused_line().filter(|line| list.is_some_and(|list| line.is_within(&list)))
    {
        assessment.obstruct(Obstacle::RefusedLine(line.clone()));
    } else if write.field.get(resource).is_some_and(|value| value != write.value) {
        assessment.obstruct(Obstacle::Other(format!("your own value in {} is not replaced", write.field.path())));
    }
}

/// Gives the same value to all components that share a directive field. The fixes are withheld unless every such
/// component needs the fix, because the value would override the settings of the others. A size that depends on the
/// memory limit is also withheld if the components' limits differ, because no value fits them all.
fn share_directives(assessments: &mut [Assessment], resource: Resource) {
    let fields: BTreeSet<Field> =
        assessments.iter().flat_map(|assessment| &assessment.writes).map(|write| write.field.clone()).collect();
    for field in fields.iter().filter(|field| field.via().is_some()) {
        let mut sharing: Vec<&mut Assessment> =
            assessments.iter_mut().filter(|assessment| assessment.writes_to(field)).collect();
        let lowest = sharing
            .iter()
            .filter_map(|assessment| assessment.writes.first())
            .min_by_key(|write| write.maxmemory())
            .cloned();
        let readers = find_readers(resource.object, resource.parts, field);
        let other = readers.iter().find(|(index, _)| sharing.iter().all(|assessment| assessment.part != *index));
        let follows_limit = field.name() == MAXMEMORY || Buffer::of_directive(field.name()).is_some();
        for assessment in &mut sharing {
            let limit = resource.parts.get(assessment.part).and_then(Part::limit_bytes);
            let with_other_limit =
                readers.iter().find(|(_, component)| follows_limit && component.limit_bytes() != limit);
            let Some((_, other)) = other.or(with_other_limit) else {
                assessment.writes = Vec::from_iter(lowest.clone());
                continue;
            };
            let unshared =
                expanded_of(assessment, resource).and_then(|expanded| expanded.operator.unshared_directives());
            let instead = unshared.map_or(String::new(), |place| format!(", so use {place}"));
            assessment.obstruct(Obstacle::Other(format!(
                "{} would set it for {} too{instead}",
                field.path(),
                other.name()
            )));
        }
    }
}

/// Withholds a maxmemory fix if the value is so high that the operator would reject the resource.
fn respect_ceiling(assessment: &mut Assessment, resource: Resource) {
    let (Some(write), Some(expanded)) = (assessment.writes.first(), expanded_of(assessment, resource)) else { return };
    let Some(ceiling) = expanded.operator.ceiling(resource.object, &write.field) else { return };
    if write.maxmemory() > Some(ceiling.bytes) {
        let (most, path) = (size::about(ceiling.bytes), write.field.path());
        assessment
            .obstruct(Obstacle::Other(format!("first raise the memory request: {} {most} in {path}", ceiling.reason)));
    }
}
