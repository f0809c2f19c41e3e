//! Joins the shell states of two execution paths, keeping only the facts that are true on both.

use std::collections::BTreeMap;

use super::arrays;
use super::shared::list_differing_keys;
use super::state::{ExitStatus, PositionalParameters, ShellFunctionsByName, ShellState, ShellVariable, VariableValue};
use super::world::ContainerAtStartup;
use crate::needs::Needs;
use crate::shell::text::{TextShape, UnknownPiece};

impl ShellState {
    /// Merges the states of two execution paths. A value that differs between the paths becomes unknown.
    pub(crate) fn merge_with_other_execution_path(
        mut self,
        other_branch: Self,
        container: &dyn ContainerAtStartup,
    ) -> Self {
        let weight = other_branch.clone_size_in_bytes();
        // Joining two states costs about as much work as creating both.
        let is_within_budget = container.budget_meter().work(self.clone_size_in_bytes() + weight);
        container.budget_meter().give_back_copy(weight);
        if !is_within_budget || self == other_branch {
            return self;
        }
        if self.variables != other_branch.variables
            || self.unknown_variables_reason != other_branch.unknown_variables_reason
        {
            let joined = merge_variables_that_differ_between_branches(&self, &other_branch, container);
            self.variables.extend(joined);
        }
        self.unknown_variables_reason = self.unknown_variables_reason.or(other_branch.unknown_variables_reason);
        if self.functions != other_branch.functions {
            self.functions =
                merge_function_definitions_of_two_branches(&self.functions, &other_branch.functions).into();
        }
        self.parameters = merge_positional_parameters_of_two_branches(self.parameters, &other_branch.parameters);
        if self.directory != other_branch.directory {
            self.directory = None;
        }
        if self.files != other_branch.files {
            self.files.join_with_other_branch(&other_branch.files, container);
        }
        if self.streams != other_branch.streams {
            self.streams.merge_with_other_execution_path(&other_branch.streams);
        }
        self.options = self.options.join_with_other_branch(other_branch.options);
        self.status = self.status.join_with_other_branch(other_branch.status);
        if self.substitution_status != other_branch.substitution_status {
            self.substitution_status = Some(ExitStatus::Unknown);
        }
        self.shadowed = merge_shadowed_variables_of_two_branches(self.shadowed, &other_branch.shadowed, container);
        self.has_server |= other_branch.has_server;
        self.has_assigned_read_only |= other_branch.has_assigned_read_only;
        self
    }
}

/// Returns the joined value of each variable that differs between the two states.
fn merge_variables_that_differ_between_branches(
    first: &ShellState,
    second: &ShellState,
    container: &dyn ContainerAtStartup,
) -> Vec<(String, ShellVariable)> {
    let mut joined = Vec::new();
    for name in list_differing_keys(&first.variables, &second.variables) {
        let (first_value, second_value) = (first.read_variable(name, container), second.read_variable(name, container));
        let value = merge_variable_values_of_two_branches(name, first_value, &second_value);
        let is_exported = is_variable_exported(name, first, container) || is_variable_exported(name, second, container);
        let is_read_only = |state: &ShellState| state.variables.get(name).is_some_and(|variable| variable.is_read_only);
        let is_read_only = is_read_only(first) || is_read_only(second);
        joined.push((name.clone(), ShellVariable { value, is_exported, is_read_only }));
    }
    joined
}

fn is_variable_exported(name: &str, state: &ShellState, container: &dyn ContainerAtStartup) -> bool {
    state
        .variables
        .get(name)
        .map_or_else(|| container.environment_variable(name).as_known_str().is_some(), |variable| variable.is_exported)
}

fn merge_variable_values_of_two_branches(
    variable_name: &str,
    first: VariableValue,
    second: &VariableValue,
) -> VariableValue {
    if first == *second {
        return first;
    }
    let needs = Needs::branch("sets {}").with(variable_name);
    match (first, second) {
        (VariableValue::Text(first), VariableValue::Text(second)) => {
            VariableValue::Text(first.merge_keeping_common_prefix_and_suffix(second, &needs))
        }
        (VariableValue::Array(first), VariableValue::Array(second)) => {
            VariableValue::Array(arrays::merge_arrays_of_two_branches(&first, second))
        }
        (VariableValue::Unset, VariableValue::Text(text)) => {
            VariableValue::Text(UnknownPiece::new(text.overall_shape().max(TextShape::Field), needs).into())
        }
        (VariableValue::Text(text), VariableValue::Unset) => {
            VariableValue::Text(UnknownPiece::new(text.overall_shape().max(TextShape::Field), needs).into())
        }
        _ => VariableValue::UnknownArray(needs),
    }
}

fn merge_function_definitions_of_two_branches(
    first: &ShellFunctionsByName,
    second: &ShellFunctionsByName,
) -> ShellFunctionsByName {
    let mut joined: ShellFunctionsByName = second.keys().map(|name| (name.clone(), None)).collect();
    for (name, body) in first {
        let is_same = second.get(name) == Some(body);
        joined.insert(name.clone(), if is_same { body.clone() } else { None });
    }
    joined
}

fn merge_positional_parameters_of_two_branches(
    first: PositionalParameters,
    second: &PositionalParameters,
) -> PositionalParameters {
    if first == *second {
        return first;
    }
    let needs = Needs::branch("sets its words");
    let common_count = first.list.iter().zip(&second.list).take_while(|(first, second)| first == second).count();
    let mut list = first.list;
    list.truncate(common_count);
    PositionalParameters {
        zero: first.zero.merge_keeping_common_prefix_and_suffix(&second.zero, &needs),
        list,
        unknown_tail: Some(UnknownPiece::new(TextShape::Any, needs)),
    }
}

/// For each running function, the values that variables had before `local` shadowed them.
type VariablesShadowedByLocal = Vec<BTreeMap<String, Option<ShellVariable>>>;

fn merge_shadowed_variables_of_two_branches(
    first: VariablesShadowedByLocal,
    second: &VariablesShadowedByLocal,
    container: &dyn ContainerAtStartup,
) -> VariablesShadowedByLocal {
    let mut joined = first;
    for (frame, other_frame) in joined.iter_mut().zip(second) {
        for (name, other_saved) in other_frame {
            match frame.get_mut(name) {
                Some(saved) if saved == other_saved => {}
                Some(saved) => {
                    *saved = Some(merge_branch_values_of_shadowed_variable(
                        [saved.take(), other_saved.clone()],
                        name,
                        container,
                    ));
                }
                None => drop(frame.insert(name.clone(), other_saved.clone())),
            }
        }
    }
    joined
}

/// Joins the two values that a shadowed variable had on two execution paths. `None` in `variables` means that the
/// script had not set the variable.
fn merge_branch_values_of_shadowed_variable(
    variables: [Option<ShellVariable>; 2],
    name: &str,
    container: &dyn ContainerAtStartup,
) -> ShellVariable {
    let [first, second] = variables.map(|variable| {
        variable
            .unwrap_or_else(|| ShellVariable::new_exported(VariableValue::Text(container.environment_variable(name))))
    });
    ShellVariable {
        value: merge_variable_values_of_two_branches(name, first.value, &second.value),
        is_exported: first.is_exported || second.is_exported,
        is_read_only: first.is_read_only || second.is_read_only,
    }
}
