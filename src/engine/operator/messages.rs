//! The last step of assessing an operator's resource. A finding about a component is relocated to the resource, and the
//! description of its fix is built from the edits, the fields and the `FieldBlocker`, if any.

use serde_json::Value;

use crate::engine::assess::assessment::{Assessment, FieldWrite};
use crate::engine::assess::assessor::Assessor;
use crate::engine::assess::withhold_reason::FieldBlocker;
use crate::engine::findings::derivation::effective_maxmemory_derivation;
use crate::engine::resource::{ComponentModel, OperatorComponent, Resource};
use crate::kubernetes::{Place, Pointer, json, scalar_to_string};
use crate::operators::{Component, FeatureSwitch, ResourceField, format_field_path};
use crate::patch::start_file::{StartFilePlan, has_reader};
use crate::rules::maxmemory::size::MAXMEMORY;
use crate::rules::{self, ALSO_HERE, Door, Edit, Finding, FixSideEffect, ResourceFix, ViolationRemark};

impl Assessor<'_, '_> {
    /// Rewrites a finding's location and text in terms of the operator's resource. The edits of its fix still refer to
    /// the component.
    pub(super) fn rewrite_finding_for_custom_resource(&self, assessment: &mut Assessment, resource: Resource) {
        let Some(component_model) = resource.components.get(assessment.component_index) else { return };
        let Some(expanded) = component_model.expanded.as_deref() else { return };
        for remark in &mut assessment.finding.remarks {
            if let ViolationRemark::AddedMemoryRequest { pods, .. } = remark {
                *pods = component_model.pod_count();
            }
        }
        let description = match assessment.field_writes.first().cloned() {
            Some(write) => self.describe_field_write(assessment, &write, resource, component_model),
            None => self.describe_manual_fix(assessment, resource, component_model),
        };
        if !assessment.is_directive_delivery_allowed() {
            assessment.field_writes.clear();
        }
        if let (Some(fix), Some(description)) = (&mut assessment.finding.fix, description) {
            if assessment.field_writes.is_empty() {
                fix.make_manual(&description);
            } else {
                (fix.description, fix.by_hand) = (description, None);
            }
        }
        // At admission, the message omits the field if the fix already names it, because the API server truncates long
        // warnings.
        let names_field = self.door != Door::Admission || assessment.field_writes.is_empty();
        relocate_finding_to_resource(&mut assessment.finding, &expanded.component, names_field);
    }

    /// Returns the description of a fix that sets a resource field, and updates the finding's remarks to match that
    /// field.
    fn describe_field_write(
        &self,
        assessment: &mut Assessment,
        write: &FieldWrite,
        resource: Resource,
        component_model: &ComponentModel,
    ) -> Option<String> {
        let fix = assessment.finding.fix.as_ref()?;
        let OperatorComponent { operator, component, .. } = component_model.expanded.as_deref()?;
        if !assessment.is_directive_delivery_allowed()
            && fix.by_hand.is_some()
            && reads_users_config_map_last(component_model, component)
        {
            assessment.finding.make_fix_manual();
            return None;
        }
        let field = &write.field;
        let path = field.display_path();
        let description = match (&write.value, assessment.missing_directive()) {
            (Value::String(value), Some(name)) => {
                // The value for the field may differ from the value proposed for the component, so the explanation is
                // rebuilt.
                let reasons = explain_maxmemory_derivation(assessment, write, resource.object, component_model)
                    .unwrap_or_default();
                assessment.finding.drop_remarks_explaining_fix();
                assessment.finding.remarks.splice(..0, reasons);
                let option = if field.is_applied_without_restart() { "" } else { "--" };
                format!("add `{option}{name} {value}` to {path}")
            }
            _ if field.key_of_enclosing_directive_list_or_map().is_some() => format!("in {path}, {}", fix.description),
            _ => self.describe_fix_from_rule(assessment, &format!(" in {path}"), resource, component_model)?,
        };
        if operator.explain_if_restarted_server_may_lack_maxmemory(resource.object, field).is_some() {
            let origin = &assessment.finding.at.object;
            if origin.kind == "ConfigMap" && !component.has_generated_object(origin) {
                let caveat =
                    format!("change it in ConfigMap {} too, which a restarted server reads first", origin.name);
                assessment.finding.remarks.push(ViolationRemark::Caveat(caveat));
            }
        }
        if let Some(gap) = self.explain_gap_at_start(field, component_model) {
            assessment.finding.remarks.push(ViolationRemark::Cost(FixSideEffect::AppliedAfterStart(gap)));
        }
        if let Some(condition) = operator.describe_unverifiable_precondition_of_field(resource.object, field) {
            assessment.finding.remarks.push(ViolationRemark::Condition { field: path, condition });
        }
        Some(description)
    }

    /// Explains when a server would start without the maxmemory in `field`; `None` if the webhook sees to that.
    fn explain_gap_at_start(&self, field: &ResourceField, component_model: &ComponentModel) -> Option<&'static str> {
        let OperatorComponent { operator, component, .. } = component_model.expanded.as_deref()?;
        let file = operator.late_delivery()?.file.as_ref()?;
        let template = json::at(&component.object, "/spec/template")?;
        if field.directive_name_or_path_in_block() != MAXMEMORY {
            None
        } else if !has_reader(template, component.redis_container_name(), file) {
            Some(file.cost_without_reader)
        } else if StartFilePlan::new(template, component.redis_container_name(), file).is_none() {
            Some(file.cost_without)
        } else {
            (self.door != Door::Admission).then_some("only the webhook gives it to a server at its start")
        }
    }

    /// Returns the description of a fix that the user must apply manually, and removes the remarks that do not apply to
    /// it.
    fn describe_manual_fix(
        &self,
        assessment: &mut Assessment,
        resource: Resource,
        component_model: &ComponentModel,
    ) -> Option<String> {
        let blocker = assessment.operator_field_blocker().cloned();
        let in_fields = match (&blocker, assessment.fix_edits()) {
            (Some(FieldBlocker::RefusedLine(line)), _) => {
                assessment.finding.remarks.retain(|remark| !remark.is_about_fix());
                return Some(format!(
                    "first correct {}: it is refused, and no later line is sent",
                    format_field_path(line)
                ));
            }
            (Some(FieldBlocker::Other(_)), [Edit::Directive { name, value, .. }])
                if assessment.missing_directive().is_some() =>
            {
                Some(format!("set `{name} {value}`"))
            }
            (Some(FieldBlocker::Other(_)), _) => None,
            (None, []) if assessment.finding.options().iter().any(|remedy| remedy.as_suggestion().is_some()) => None,
            (None, _) => format_fields_to_set(assessment, component_model.component()?),
        };
        if in_fields.is_some() {
            assessment.finding.drop_remarks_explaining_fix();
        }
        if let Some(FieldBlocker::Other(reason)) = blocker {
            assessment.finding.remarks.push(ViolationRemark::Caveat(reason));
        }
        in_fields.or_else(|| self.describe_fix_from_rule(assessment, "", resource, component_model))
    }

    /// Returns the rule's own description of the fix. `field_suffix` is empty, or names the field that the fix sets.
    fn describe_fix_from_rule(
        &self,
        assessment: &Assessment,
        field_suffix: &str,
        resource: Resource,
        component_model: &ComponentModel,
    ) -> Option<String> {
        let fix = assessment.finding.fix.as_ref()?;

        let terms = ResourceFix {
            context: &self.build_rule_context(resource.object, component_model),
            workload: &component_model.model,
            finding: &assessment.finding,

            is_maxmemory_applied_before_limit: self.must_change_maxmemory_after_rollout(assessment, resource),
        };
        let setting = assessment
            .policy
            .list_rules_active_at(self.door)
            .find(|setting| assessment.finding.rule == *setting.info.id);
        let rule_description = setting.and_then(|setting| setting.check.describe_fix_for_custom_resource(&terms));
        Some(match (rule_description, assessment.finding.options()) {
            (Some(rule_description), _) => rule_description,
            (None, []) => format!("{}{field_suffix}", fix.description),
            (None, [first, others @ ..]) if !field_suffix.is_empty() && !others.is_empty() => {
                let first = rules::format_advice_options(std::slice::from_ref(first), component_model.component());
                format!(
                    "{first}{field_suffix}, or {}",
                    rules::format_advice_options(others, component_model.component())
                )
            }
            (None, remedies) => rules::format_advice_options(remedies, component_model.component()) + field_suffix,
        })
    }
}

/// Returns true if the last configuration file that the server reads is in a ConfigMap that the operator does not
/// generate.
fn reads_users_config_map_last(component_model: &ComponentModel, component: &Component) -> bool {
    let last =
        component_model.operator_generated_redis_server().and_then(|server| server.config.as_ref()?.files.last());
    last.is_some_and(|file| file.object.kind == "ConfigMap" && !component.has_generated_object(&file.object))
}

fn explain_maxmemory_derivation(
    assessment: &Assessment,
    write: &FieldWrite,
    resource: &Value,
    component_model: &ComponentModel,
) -> Option<Vec<ViolationRemark>> {
    let limit = &write.derived.as_ref()?.limit;
    Some(effective_maxmemory_derivation(assessment.policy, resource).explain_derived_maxmemory(
        &component_model.model,
        component_model.operator_generated_redis_server()?,
        write.maxmemory_bytes()?,
        limit,
    ))
}

/// Returns instructions that name the resource fields to set; `None` if the fix has no edits or an edit has no field.
fn format_fields_to_set(assessment: &Assessment, component: &Component) -> Option<String> {
    if let Some(FeatureSwitch { field, value, .. }) =
        find_field_enabling_missing_feature(&assessment.finding, component)
    {
        return Some(format!("set {} to {value}", format_field_path(field)));
    }
    let mut steps = Vec::new();
    for edit in assessment.fix_edits() {
        steps.push(describe_edit(edit, component)?);
    }
    if steps.is_empty() { None } else { Some(steps.join(", and ")) }
}

fn describe_edit(edit: &Edit, component: &Component) -> Option<String> {
    match edit {
        Edit::Set { object: None, at, value } if !value.is_object() && !value.is_array() => Some(format!(
            "set {} to {}",
            format_field_path(&component.find_resource_field_copied_to(at)?),
            scalar_to_string(value)
        )),
        Edit::Set { .. } => None,
        Edit::Directive { name, value, .. } => {
            Some(format!("set `{name} {value}` in {}", format_field_path(component.directives.as_ref()?)))
        }
    }
}

fn locate_finding_in_resource(finding: &Finding, component: &Component) -> Place {
    let in_resource = |field: &Pointer| Place::new(component.resource.clone(), field.clone());
    if let Some(switch) = find_field_enabling_missing_feature(finding, component) {
        return in_resource(&switch.field);
    }
    let place = component.translate_place_to_resource(&finding.at);
    let adds_directive = rules::entry(&finding.rule).is_some_and(|entry| entry.info.adds_directive.is_some())
        || finding.fix.iter().flat_map(|fix| &fix.edits).any(|edit| matches!(edit, Edit::Directive { .. }));
    match &component.directives {
        Some(field) if adds_directive && component.is_whole_resource_block_of_component(&place) => in_resource(field),
        _ => place,
    }
}

/// Returns the resource field that enables the feature which `finding` reports as missing; `None` if the operator has
/// no such field.
pub(crate) fn find_field_enabling_missing_feature<'c>(
    finding: &Finding,
    component: &'c Component,
) -> Option<&'c FeatureSwitch> {
    let feature = rules::entry(&finding.rule)?.info.feature?;
    component.switches.iter().find(|switch| switch.feature == feature)
}

/// Points a finding's identity and places at the operator's resource. The message then begins with the component and
/// the field, instead of a container name that the user never wrote.
fn relocate_finding_to_resource(finding: &mut Finding, component: &Component, should_name_field_in_message: bool) {
    if finding.workload == component.resource {
        return; // Findings of the rule group `operators` already refer to the resource.
    }
    finding.at = locate_finding_in_resource(finding, component);
    for related in &mut finding.related {
        related.place = component.translate_place_to_resource(&related.place);
    }
    // Several places in a component may map to the same resource field, so duplicates of the main place are dropped.
    finding.related.retain(|related| related.label != ALSO_HERE || related.place != finding.at);
    let mut name = match component.twins.len() {
        0 => component.name.clone(),
        more => format!("{} and {more} more", component.name),
    };
    if should_name_field_in_message
        && finding.at.object == component.resource
        && !component.is_whole_resource_block_of_component(&finding.at)
    {
        name = format!("{name}, {}", format_field_path(&finding.at.at));
    }
    finding.prefix_message_with_component(name, component.redis_container_name());
    finding.subject = component.prefix_subject_with_component_name(&finding.subject);
    finding.workload = component.resource.clone();
}
