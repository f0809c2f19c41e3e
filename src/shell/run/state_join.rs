//! What is known of a state where one of two paths was taken.

use std::collections::BTreeMap;

use super::arrays;
use super::shared::differing;
use super::state::{Functions, Parameters, State, Status, Value, Variable};
use super::world::World;
use crate::needs::Needs;
use crate::shell::text::{Shape, Unknown};

impl State {
    /// What is known where one of two paths was taken.
    pub(crate) fn join(mut self, other: Self, world: &dyn World) -> Self {
        let weight = other.weight();
        // Joining them takes about as much again as making both.
        let has_room = world.meter().work(self.weight() + weight);
        world.meter().give_back(weight);
        if !has_room || self == other {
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

/// The variables that are not the same on both paths.
fn join_variables(one: &State, two: &State, world: &dyn World) -> Vec<(String, Variable)> {
    let mut joined = Vec::new();
    for name in differing(&one.variables, &two.variables) {
        let (first, second) = (one.value(name, world), two.value(name, world));
        let value = join_values(name, first, &second);
        let is_exported = is_exported(name, one, world) || is_exported(name, two, world);
        let is_read_only = |state: &State| state.variables.get(name).is_some_and(|found| found.is_read_only);
        let is_read_only = is_read_only(one) || is_read_only(two);
        joined.push((name.clone(), Variable { value, is_exported, is_read_only }));
    }
    joined
}

fn is_exported(name: &str, state: &State, world: &dyn World) -> bool {
    state.variables.get(name).map_or_else(|| world.variable(name).known().is_some(), |found| found.is_exported)
}

fn join_values(name: &str, one: Value, two: &Value) -> Value {
    if one == *two {
        return one;
    }
    let needs = Needs::branch("sets {}").with(name);
    match (one, two) {
        (Value::Text(one), Value::Text(two)) => Value::Text(one.join(two, &needs)),
        (Value::Array(one), Value::Array(two)) => Value::Array(arrays::join(&one, two)),
        (Value::Unset, Value::Text(text)) => Value::Text(Unknown::new(text.shape().max(Shape::Field), needs).into()),
        (Value::Text(text), Value::Unset) => Value::Text(Unknown::new(text.shape().max(Shape::Field), needs).into()),
        _ => Value::AnyArray(needs),
    }
}

fn join_functions(one: &Functions, two: &Functions) -> Functions {
    let mut joined: Functions = two.keys().map(|name| (name.clone(), None)).collect();
    for (name, body) in one {
        let is_alike = two.get(name) == Some(body);
        joined.insert(name.clone(), body.clone().filter(|_| is_alike));
    }
    joined
}

fn join_parameters(one: Parameters, two: &Parameters) -> Parameters {
    if one == *two {
        return one;
    }
    let needs = Needs::branch("sets its words");
    let alike = one.list.iter().zip(&two.list).take_while(|(one, two)| one == two).count();
    let mut list = one.list;
    list.truncate(alike);
    Parameters { zero: one.zero.join(&two.zero, &needs), list, rest: Some(Unknown::new(Shape::Any, needs)) }
}

/// What variables were before `local` hid them, by function.
type Shadowed = Vec<BTreeMap<String, Option<Variable>>>;

fn join_shadowed(one: Shadowed, two: &Shadowed, world: &dyn World) -> Shadowed {
    let mut joined = one;
    for (frame, other) in joined.iter_mut().zip(two) {
        for (name, before) in other {
            match frame.get_mut(name) {
                Some(known) if known == before => {}
                Some(known) => *known = Some(join_hidden([known.take(), before.clone()], name, world)),
                None => drop(frame.insert(name.clone(), before.clone())),
            }
        }
    }
    joined
}

/// A variable that had one of two values; nothing for one that the script had not set.
fn join_hidden(variables: [Option<Variable>; 2], name: &str, world: &dyn World) -> Variable {
    let [one, two] =
        variables.map(|variable| variable.unwrap_or_else(|| Variable::exported(Value::Text(world.variable(name)))));
    Variable {
        value: join_values(name, one.value, &two.value),
        is_exported: one.is_exported || two.is_exported,
        is_read_only: one.is_read_only || two.is_read_only,
    }
}
