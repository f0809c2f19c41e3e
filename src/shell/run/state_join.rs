//! Joins the shell states of two execution paths, keeping only the facts that are true on both.

use std::collections::BTreeMap;

use super::arrays;
use super::shared::differing;
use super::state::{Functions, Parameters, State, Status, Value, Variable};
use super::world::World;
use crate::needs::Needs;
use crate::shell::text::{Shape, Unknown};

impl State {
    /// Merges the states of two execution paths. A value that differs between the paths becomes unknown.
    pub(crate) fn join(mut self, other: Self, world: &dyn World) -> Self {
        let weight = other.weight();
        // Joining two states costs about as much work as creating both.
        let is_within_budget = world.meter().work(self.weight() + weight);
        world.meter().give_back(weight);
        if !is_within_budget || self == other {
            return self;
        }
        if self.variables != other.variables || self.hidden_variables != other.hidden_variables {
            let joined = join_variables(&self, &other, world);
            self.variables.extend(joined);
        }
        self.hidden_variables = self.hidden_variables.or(other.hidden_variables);
        if self.functions != other.functions {
            self.functions = join_functions(&self.functions, &other.functions).into();
        }
        self.parameters = join_parameters(self.parameters, &other.parameters);
        if self.directory != other.directory {
            self.directory = None;
        }
        if self.files != other.files {
            self.files.join(&other.files, world);
        }
        if self.streams != other.streams {
            self.streams.join(&other.streams);
        }
        self.options = self.options.join(other.options);
        self.status = self.status.join(other.status);
        if self.substituted != other.substituted {
            self.substituted = Some(Status::Unknown);
        }
        self.shadowed = join_shadowed(self.shadowed, &other.shadowed, world);
        self.has_server |= other.has_server;
        self.is_refused |= other.is_refused;
        self
    }
}

/// Returns the joined value of each variable that differs between the two states.
fn join_variables(first: &State, second: &State, world: &dyn World) -> Vec<(String, Variable)> {
    let mut joined = Vec::new();
    for name in differing(&first.variables, &second.variables) {
        let (first_value, second_value) = (first.value(name, world), second.value(name, world));
        let value = join_values(name, first_value, &second_value);
        let is_exported = is_exported(name, first, world) || is_exported(name, second, world);
        let is_read_only = |state: &State| state.variables.get(name).is_some_and(|variable| variable.is_read_only);
        let is_read_only = is_read_only(first) || is_read_only(second);
        joined.push((name.clone(), Variable { value, is_exported, is_read_only }));
    }
    joined
}

fn is_exported(name: &str, state: &State, world: &dyn World) -> bool {
    state.variables.get(name).map_or_else(|| world.variable(name).known().is_some(), |variable| variable.is_exported)
}

fn join_values(variable_name: &str, first: Value, second: &Value) -> Value {
    if first == *second {
        return first;
    }
    let needs = Needs::branch("sets {}").with(variable_name);
    match (first, second) {
        (Value::Text(first), Value::Text(second)) => Value::Text(first.join(second, &needs)),
        (Value::Array(first), Value::Array(second)) => Value::Array(arrays::join(&first, second)),
        (Value::Unset, Value::Text(text)) => Value::Text(Unknown::new(text.shape().max(Shape::Field), needs).into()),
        (Value::Text(text), Value::Unset) => Value::Text(Unknown::new(text.shape().max(Shape::Field), needs).into()),
        _ => Value::AnyArray(needs),
    }
}

fn join_functions(first: &Functions, second: &Functions) -> Functions {
    let mut joined: Functions = second.keys().map(|name| (name.clone(), None)).collect();
    for (name, body) in first {
        let is_same = second.get(name) == Some(body);
        joined.insert(name.clone(), if is_same { body.clone() } else { None });
    }
    joined
}

fn join_parameters(first: Parameters, second: &Parameters) -> Parameters {
    if first == *second {
        return first;
    }
    let needs = Needs::branch("sets its words");
    let common_count = first.list.iter().zip(&second.list).take_while(|(first, second)| first == second).count();
    let mut list = first.list;
    list.truncate(common_count);
    Parameters { zero: first.zero.join(&second.zero, &needs), list, rest: Some(Unknown::new(Shape::Any, needs)) }
}

/// For each running function, the values that variables had before `local` shadowed them.
type Shadowed = Vec<BTreeMap<String, Option<Variable>>>;

fn join_shadowed(first: Shadowed, second: &Shadowed, world: &dyn World) -> Shadowed {
    let mut joined = first;
    for (frame, other_frame) in joined.iter_mut().zip(second) {
        for (name, other_saved) in other_frame {
            match frame.get_mut(name) {
                Some(saved) if saved == other_saved => {}
                Some(saved) => *saved = Some(join_hidden([saved.take(), other_saved.clone()], name, world)),
                None => drop(frame.insert(name.clone(), other_saved.clone())),
            }
        }
    }
    joined
}

/// Joins the two values that a shadowed variable had on two execution paths. `None` in `variables` means that the
/// script had not set the variable.
fn join_hidden(variables: [Option<Variable>; 2], name: &str, world: &dyn World) -> Variable {
    let [first, second] =
        variables.map(|variable| variable.unwrap_or_else(|| Variable::exported(Value::Text(world.variable(name)))));
    Variable {
        value: join_values(name, first.value, &second.value),
        is_exported: first.is_exported || second.is_exported,
        is_read_only: first.is_read_only || second.is_read_only,
    }
}
