//! A finding on a component, with the fields of the resource that fix it.

use serde_json::Value;

use super::part::Part;
use crate::engine::findings::fixes::may_apply_fix;
use crate::operators::{Field, Writer, choose_field, field_name};
use crate::patch;
use crate::policy::{Action, Mode, Policies, Policy};
use crate::rules::maxmemory::size::{self, MAXMEMORY};
use crate::rules::{self, Applicability, Derived, Edit, Finding, Fix, Withheld};

/// A value for a field.
#[derive(Debug, Clone)]
pub(super) struct Write {
    pub(super) field: Field,
    pub(super) value: Value,
    pub(super) derived: Option<Derived>,
}

impl Write {
    /// Returns the value in bytes, if it is a maxmemory.
    pub(super) fn maxmemory(&self) -> Option<u64> {
        size::of_directive(self.value.as_str()?).filter(|_| self.field.name() == MAXMEMORY)
    }
}

/// A finding on a component.
#[derive(Clone)]
pub(super) struct Found<'a> {
    /// The index of the component.
    pub(super) part: usize,
    pub(super) policy: &'a Policy,
    pub(super) finding: Finding,
    /// What its fix writes; empty if that is advice.
    pub(super) writes: Vec<Write>,
    /// True for a memory request that has run as it is. It is not denied.
    pub(super) is_excused: bool,
    /// A warning for a maxmemory that stays lower than the limit allows.
    pub(super) held_back: Option<String>,
}

impl Found<'_> {
    /// Finds the fields for the edits of the fix. A fix that lacks one becomes advice.
    pub(super) fn choose_fields(&mut self, writer: &dyn Writer, resource: &Value, part: &Part) {
        let Some(fix) = &self.finding.fix else { return };
        let writes: Result<Vec<Write>, Option<String>> =
            fix.edits.iter().map(|edit| write_for(writer, resource, part, edit)).collect();
        match writes {
            Ok(writes) if !writes.is_empty() && fix.applicability != Applicability::Display => self.writes = writes,
            Err(Some(how)) => self.advise(&how),
            Ok(_) | Err(None) => self.finding.fix = part.advise(&self.finding),
        }
        if let Some(fix) = &mut self.finding.fix {
            // The operator's default is not the user's value.
            fix.replaces &=
                self.writes.iter().any(|write| write.field.via().is_some() || write.field.get(resource).is_some());
        }
    }

    /// Turns a missing directive into advice if the operator would never send it, or if it would replace the user's own line.
    pub(super) fn respect_written_lines(&mut self, resource: &Value, part: &Part) {
        let Some(write) = self.writes.first().filter(|_| self.added_directive().is_some()) else { return };
        let list = write.field.list();
        if let Some(line) = part.refused_line().filter(|line| list.is_some_and(|list| line.is_within(&list))) {
            let advice = format!("first correct {}: it is refused, and no later line is sent", field_name(line));
            self.finding.fix = Some(Fix::display(&advice));
            self.writes.clear();
        } else if write.field.get(resource).is_some_and(|value| value != write.value) {
            let note = format!("your own value in {} is not replaced", write.field.path());
            self.advise(&note);
        }
    }

    /// Turns the fix into advice, with the reason or the way to follow it.
    pub(super) fn advise(&mut self, note: &str) {
        let Some(fix) = &self.finding.fix else { return };
        let description = match fix.edits.as_slice() {
            [Edit::Directive { name, value, .. }] if self.added_directive().is_some() => {
                format!("set `{name} {value}`; {note}")
            }
            _ => format!("{}; {note}", fix.description),
        };
        self.finding.fix = Some(Fix::display(&description));
        self.writes.clear();
    }

    /// Leaves the fix to the user.
    pub(super) fn withhold(&mut self, why: String) {
        if let Some(fix) = &mut self.finding.fix {
            fix.applicability = Applicability::Unsafe;
            fix.withheld = Some(Withheld { why, is_adoptable: false });
        }
    }

    /// Returns the directive whose absence is the finding.
    pub(super) fn added_directive(&self) -> Option<&'static str> {
        rules::entry(&self.finding.rule)?.info.adds_directive
    }

    pub(super) fn writes_to(&self, field: &Field) -> bool {
        self.writes.iter().any(|write| write.field == *field)
    }

    pub(super) fn is_safe(&self) -> bool {
        self.finding.fix.as_ref().is_some_and(|fix| fix.applicability == Applicability::Safe)
    }

    /// Returns true if a mutation may apply the fix.
    pub(super) fn is_due(&self, policies: &Policies) -> bool {
        !self.writes.is_empty()
            && policies.mode(self.policy) == Mode::Enforce
            && may_apply_fix(policies, self.policy, &self.finding)
    }

    /// Returns true if the policy asks for a fix, whether or not one can be applied.
    pub(super) fn is_wanted(&self, policies: &Policies) -> bool {
        self.policy.action(&self.finding.rule, self.finding.severity).0 == Action::Mutate
            && policies.excepted(self.policy, &self.finding).is_none()
    }

    /// Words the fix in the terms of the resource.
    pub(super) fn describe_fix(&mut self, writer: &dyn Writer, resource: &Value, part: &Part) {
        let Some(write) = self.writes.first() else { return };
        let is_added = self.added_directive().is_some();
        let Some(fix) = &mut self.finding.fix else { return };
        let (field, path) = (&write.field, write.field.path());
        fix.description = match (write.value.as_str(), fix.description.split_once("; ")) {
            (Some(value), _) if is_added => {
                let sum = explain_sum(self.policy, part, write).map_or(String::new(), |sum| format!(" ({sum})"));
                let option = if field.is_live() { "" } else { "--" };
                format!("add `{option}{} {value}` to {path}{sum}", field.name())
            }
            _ if field.via().is_some() => format!("in {path}, {}", fix.description),
            (_, Some((what, note))) => format!("{what} in {path}; {note}"),
            (_, None) => format!("{} in {path}", fix.description),
        };
        if let Some(condition) = writer.condition(resource, field) {
            fix.description = format!("{}, but {condition}", fix.description);
        }
        fix.by_hand = None;
    }

    /// Takes the field out of the message if the fix names one: the API server cuts a long warning.
    pub(super) fn shorten(&mut self) {
        if !self.writes.is_empty() {
            let named = format!(", {}: ", field_name(&self.finding.at.at));
            self.finding.message = self.finding.message.replacen(&named, ": ", 1);
        }
    }
}

fn explain_sum(policy: &Policy, part: &Part, write: &Write) -> Option<String> {
    let limit = &write.derived.as_ref()?.limit;
    Some(policy.derivation.sum(&part.model, part.server()?, write.maxmemory()?, limit))
}

/// Translates an edit of a component. The error says how to make it by hand, if there is more to say than the fix does.
fn write_for(writer: &dyn Writer, resource: &Value, part: &Part, edit: &Edit) -> Result<Write, Option<String>> {
    let own = part.container().map(|container| &container.name);
    match edit {
        Edit::Directive { container, name, value, derived } if Some(container) == own => {
            let field = choose_field(resource, &writer.directive_fields(resource, part.name(), name)).ok_or(None)?;
            Ok(Write { field, value: Value::from(value.as_str()), derived: derived.clone() })
        }
        Edit::Set { object: None, at, value } => {
            let key = patch::key_of(part.object(), at).filter(|key| Some(&key.container) == own).ok_or(None)?;
            let field = choose_field(resource, &writer.value_fields(resource, part.name(), &key.path));
            let field = field.ok_or_else(|| writer.explain_missing_field(part.name(), &key.path))?;
            Ok(Write { field, value: value.clone(), derived: None })
        }
        Edit::Directive { .. } | Edit::Set { .. } => Err(None),
    }
}
