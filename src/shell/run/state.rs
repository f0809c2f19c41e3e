//! The known state of a running shell at one point of its script.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::arrays::Element;
use super::files::Files;
use super::shared::{ENTRY, Shared};
use super::streams::Streams;
use super::world::World;
use crate::needs::Needs;
use crate::shell::syntax::Command;
use crate::shell::text::{Shape, Text, Unknown};

/// The exit status of a command.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Status {
    Success,
    Failure,
    Unknown,
}

impl Status {
    pub(crate) fn of(is_success: Option<bool>) -> Self {
        match is_success {
            Some(true) => Self::Success,
            Some(false) => Self::Failure,
            None => Self::Unknown,
        }
    }

    pub(crate) fn negated(self) -> Self {
        match self {
            Self::Success => Self::Failure,
            Self::Failure => Self::Success,
            Self::Unknown => Self::Unknown,
        }
    }

    pub(super) fn join(self, other: Self) -> Self {
        if self == other { self } else { Self::Unknown }
    }
}

/// The value of a variable.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Value {
    Unset,
    Text(Text),
    /// A bash array, in which all indexes after the last element are unset.
    Array(Vec<Element>),
    /// An array whose elements are unknown.
    AnyArray(Needs),
}

impl Value {
    /// Returns the bytes that a clone of the value allocates. Clones share their text.
    pub(super) fn weight(&self) -> usize {
        match self {
            Self::Array(list) => size_of::<Element>() * list.len(),
            Self::Unset | Self::Text(_) | Self::AnyArray(_) => 0,
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Variable {
    pub(crate) value: Value,
    /// True if the shell passes the variable to the programs that it runs.
    pub(crate) is_exported: bool,
    /// True if the variable was declared `readonly`.
    pub(crate) is_read_only: bool,
}

impl Variable {
    /// Creates a writable variable that the shell passes to the programs that it runs.
    pub(crate) fn exported(value: Value) -> Self {
        Self { value, is_exported: true, is_read_only: false }
    }
}

/// `$0` and the positional parameters.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Parameters {
    pub(crate) zero: Text,
    pub(crate) list: Vec<Text>,
    /// The description of an unknown number of further parameters, if any may follow `list`.
    pub(crate) rest: Option<Unknown>,
}

impl Parameters {
    /// Returns the parameters of a shell that is started without arguments.
    pub(super) fn of_shell() -> Self {
        Self { zero: Text::from("sh"), list: Vec::new(), rest: None }
    }

    /// Returns the bytes that a clone of the parameters allocates.
    pub(super) fn weight(&self) -> usize {
        size_of::<Text>() * self.list.len()
    }
}

/// The options of the `set` builtin. An option is `None` if its value is unknown.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Options {
    /// The option `set -e`: the shell exits when a command fails.
    pub(crate) ends_on_failure: Option<bool>,
    /// The option `set -f`: glob patterns are not expanded.
    pub(crate) expands_no_paths: Option<bool>,
    /// The option `set -o pipefail`: a pipeline fails if any of its commands fails.
    pub(crate) fails_with_any: Option<bool>,
    /// The option `set -C`: `>` does not overwrite an existing file.
    pub(crate) keeps_files: Option<bool>,
    /// The option `set -u`: expanding an unset variable is an error.
    pub(crate) refuses_unset: Option<bool>,
}

impl Options {
    /// Sets an option by its long name.
    pub(super) fn set(&mut self, name: &str, is_on: bool) {
        match name {
            "errexit" => self.ends_on_failure = Some(is_on),
            "noglob" => self.expands_no_paths = Some(is_on),
            "noclobber" => self.keeps_files = Some(is_on),
            "nounset" => self.refuses_unset = Some(is_on),
            "pipefail" => self.fails_with_any = Some(is_on),
            _ => {}
        }
    }

    /// Sets an option by its letter.
    pub(super) fn set_letter(&mut self, letter: char, is_on: bool) {
        match letter {
            'e' => self.ends_on_failure = Some(is_on),
            'f' => self.expands_no_paths = Some(is_on),
            'C' => self.keeps_files = Some(is_on),
            'u' => self.refuses_unset = Some(is_on),
            _ => {}
        }
    }

    pub(super) fn join(self, other: Self) -> Self {
        let joined = |first: Option<bool>, second: Option<bool>| if first == second { first } else { None };
        Self {
            ends_on_failure: joined(self.ends_on_failure, other.ends_on_failure),
            expands_no_paths: joined(self.expands_no_paths, other.expands_no_paths),
            fails_with_any: joined(self.fails_with_any, other.fails_with_any),
            keeps_files: joined(self.keeps_files, other.keeps_files),
            refuses_unset: joined(self.refuses_unset, other.refuses_unset),
        }
    }
}

impl Default for Options {
    fn default() -> Self {
        let off = Some(false);
        Self { ends_on_failure: off, expands_no_paths: off, fails_with_any: off, keeps_files: off, refuses_unset: off }
    }
}

type Variables = BTreeMap<String, Variable>;
pub(super) type Functions = BTreeMap<String, Option<Arc<Command>>>;

/// The known state of a running shell at one point of its script.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct State {
    /// The variables that differ from the container's initial environment.
    pub(crate) variables: Shared<Variables>,
    /// The reason why all variables that are not in `variables` are unknown; `None` if they have the container's
    /// initial values.
    pub(crate) hidden_variables: Option<Needs>,
    /// The shell functions by name. The body is `None` if execution paths disagree on the definition.
    pub(crate) functions: Shared<Functions>,
    pub(crate) parameters: Parameters,
    /// The working directory; `None` if unknown.
    pub(crate) directory: Option<String>,
    pub(crate) files: Shared<Files>,
    pub(crate) streams: Shared<Streams>,
    pub(crate) options: Options,
    pub(crate) status: Status,
    /// The exit status of the last command substitution in the words that are being expanded.
    pub(crate) substituted: Option<Status>,
    /// The variables that `local` has shadowed, with one map for each running function.
    pub(crate) shadowed: Vec<BTreeMap<String, Option<Variable>>>,
    /// True if a server that the script started earlier is still running.
    pub(crate) has_server: bool,
    /// True if the script tried to change a read-only variable. Some shells then exit, and others continue with the
    /// next line.
    pub(crate) is_refused: bool,
}

impl State {
    pub(crate) fn new(directory: Option<String>, files: Shared<Files>) -> Self {
        Self {
            variables: Shared::default(),
            hidden_variables: None,
            functions: Shared::default(),
            parameters: Parameters::of_shell(),
            directory,
            files,
            streams: Shared::default(),
            options: Options::default(),
            status: Status::Success,
            substituted: None,
            shadowed: Vec::new(),
            has_server: false,
            is_refused: false,
        }
    }

    /// Returns the value of the variable `name`, falling back to the container's environment.
    pub(crate) fn value(&self, name: &str, world: &dyn World) -> Value {
        let value = match (self.variables.get(name), &self.hidden_variables) {
            (Some(variable), _) => variable.value.clone(),
            (None, None) if name == "IFS" => Value::Text(Text::from(" \t\n")),
            (None, _) if name == "PWD" => match &self.directory {
                Some(directory) => Value::Text(Text::from(directory.as_str())),
                None => Value::Text(Text::any(Needs::thing("the working directory"))),
            },
            (None, None) => Value::Text(world.variable(name)),
            (None, Some(needs)) => {
                Value::Text(Text::any(Needs::thing("the value of {} after {}").with(name).with(needs)))
            }
        };
        match value {
            Value::Text(text) if text.known().is_none() => Value::Text(text.within(world.shape_of_variable(name))),
            value => value,
        }
    }

    /// Assigns a value to a variable. An exported variable stays exported.
    pub(crate) fn set(&mut self, name: &str, value: Value, world: &dyn World) {
        if name == "GLOBIGNORE" {
            self.options.expands_no_paths = None;
        }
        let is_exported = match self.variables.get(name) {
            Some(variable) if variable.is_read_only => {
                self.is_refused = true;
                return;
            }
            Some(variable) => variable.is_exported,
            // A variable from the container's environment is exported, and an unknown variable may be.
            None => world.variable(name).known().is_some() || self.hidden_variables.is_some(),
        };
        self.variables.insert(name.to_owned(), Variable { value, is_exported, is_read_only: false });
    }

    /// Makes a variable local to the running function.
    pub(crate) fn make_local(&mut self, name: &str) {
        let before = self.variables.get(name).cloned();
        if let Some(shadowed) = self.shadowed.last_mut() {
            shadowed.entry(name.to_owned()).or_insert(before);
        }
    }

    /// Restores the variables that the returning function had shadowed with `local`.
    pub(crate) fn leave_function(&mut self) {
        for (name, before) in self.shadowed.pop().unwrap_or_default() {
            match before {
                Some(variable) => drop(self.variables.insert(name, variable)),
                None => drop(self.variables.remove(&name)),
            }
        }
    }

    /// Marks the standard input as unknown.
    pub(crate) fn hide_input(&mut self) {
        self.streams.open.insert(0, super::streams::Stream::Unknown(Needs::answer("what is on standard input")));
    }

    /// Marks the values of all variables as unknown.
    pub(crate) fn hide_values(&mut self, needs: &Needs) {
        self.variables.clear();
        self.hidden_variables = Some(needs.clone());
    }

    /// Marks all variables, function bodies, positional parameters and the working directory as unknown.
    pub(crate) fn hide_variables(&mut self, needs: &Needs) {
        self.variables.clear();
        for body in self.functions.values_mut() {
            *body = None; // The function may have been redefined.
        }
        self.hidden_variables = Some(needs.clone());
        let rest = Some(Unknown::new(Shape::Any, needs.clone()));
        self.parameters = Parameters { zero: Text::any(needs.clone()), list: Vec::new(), rest };
        self.directory = None;
    }

    /// Returns the bytes that a clone of the state allocates once both copies have changed. Clones share their text.
    pub(crate) fn weight(&self) -> usize {
        let variables = self.variables.iter().map(|(name, variable)| ENTRY + name.len() + variable.value.weight());
        let shadowed = self.shadowed.iter().map(|frame| ENTRY * (1 + frame.len()));
        let functions = ENTRY * self.functions.len();
        let shared = variables.sum::<usize>() + functions + self.files.weight() + self.streams.weight();
        size_of::<Self>() + shared + self.parameters.weight() + shadowed.sum::<usize>()
    }
}
