//! What is known of a running shell at one point of its script.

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

/// How a command ended.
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
    /// An array of bash; nothing behind the last element is set.
    Array(Vec<Element>),
    /// An array whose elements are not known.
    AnyArray(Needs),
}

impl Value {
    /// Bytes that a copy of it takes. Texts are shared.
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
    /// Whether the programs that the shell runs see it.
    pub(crate) is_exported: bool,
    /// `readonly`
    pub(crate) is_read_only: bool,
}

impl Variable {
    /// One that the programs of the shell see.
    pub(crate) fn exported(value: Value) -> Self {
        Self { value, is_exported: true, is_read_only: false }
    }
}

/// `$0` and the positional parameters.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Parameters {
    pub(crate) zero: Text,
    pub(crate) list: Vec<Text>,
    /// Any number of others that may come behind those, each like this.
    pub(crate) rest: Option<Unknown>,
}

impl Parameters {
    /// Those of a shell that is given no words.
    pub(super) fn of_shell() -> Self {
        Self { zero: Text::from("sh"), list: Vec::new(), rest: None }
    }

    /// Bytes that a copy of it takes.
    pub(super) fn weight(&self) -> usize {
        size_of::<Text>() * self.list.len()
    }
}

/// What `set` sets; nothing where that is not known.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Options {
    /// `set -e`
    pub(crate) ends_on_failure: Option<bool>,
    /// `set -f`
    pub(crate) expands_no_paths: Option<bool>,
    /// `set -o pipefail`
    pub(crate) fails_with_any: Option<bool>,
    /// `set -C`
    pub(crate) keeps_files: Option<bool>,
    /// `set -u`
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
        let joined = |one: Option<bool>, two: Option<bool>| one.filter(|_| one == two);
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

/// What is known of a running shell at one point of its script.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct State {
    /// The variables that differ from those that the container starts with.
    pub(crate) variables: Shared<Variables>,
    /// Why all other variables are unknown; nothing where they are those of the container.
    pub(crate) hidden_variables: Option<Needs>,
    /// Functions; one that is defined on some paths only, or twice, is there without its body.
    pub(crate) functions: Shared<Functions>,
    pub(crate) parameters: Parameters,
    /// The working directory, where it is known.
    pub(crate) directory: Option<String>,
    pub(crate) files: Shared<Files>,
    pub(crate) streams: Shared<Streams>,
    pub(crate) options: Options,
    pub(crate) status: Status,
    /// How the last command substitution of the words that are being expanded ended.
    pub(crate) substituted: Option<Status>,
    /// What the variables of each running function were before it made them its own.
    pub(crate) shadowed: Vec<BTreeMap<String, Option<Variable>>>,
    /// Whether a server that was started before still runs.
    pub(crate) has_server: bool,
    /// Whether a read-only variable was to be changed: shells end there, or go on with the next line.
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

    /// The value of a variable.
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

    /// Gives a variable a value; it stays exported where it was.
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
            // A variable of the container's is exported; one that nobody knows of may be.
            None => world.variable(name).known().is_some() || self.hidden_variables.is_some(),
        };
        self.variables.insert(name.to_owned(), Variable { value, is_exported, is_read_only: false });
    }

    /// Makes a variable one of the function that runs.
    pub(crate) fn make_local(&mut self, name: &str) {
        let before = self.variables.get(name).cloned();
        if let Some(shadowed) = self.shadowed.last_mut() {
            shadowed.entry(name.to_owned()).or_insert(before);
        }
    }

    /// Gives the variables of the function that ends their values from before.
    pub(crate) fn leave_function(&mut self) {
        for (name, before) in self.shadowed.pop().unwrap_or_default() {
            match before {
                Some(variable) => drop(self.variables.insert(name, variable)),
                None => drop(self.variables.remove(&name)),
            }
        }
    }

    /// The standard input is unknown.
    pub(crate) fn hide_input(&mut self) {
        self.streams.open.insert(0, super::streams::Stream::Unknown(Needs::answer("what is on standard input")));
    }

    /// The values of all variables are unknown.
    pub(crate) fn hide_values(&mut self, needs: &Needs) {
        self.variables.clear();
        self.hidden_variables = Some(needs.clone());
    }

    /// All variables but those set from now on are unknown, and so is what else a script sets.
    pub(crate) fn hide_variables(&mut self, needs: &Needs) {
        self.variables.clear();
        for body in self.functions.values_mut() {
            *body = None; // It is what it was, or another.
        }
        self.hidden_variables = Some(needs.clone());
        let rest = Some(Unknown::new(Shape::Any, needs.clone()));
        self.parameters = Parameters { zero: Text::any(needs.clone()), list: Vec::new(), rest };
        self.directory = None;
    }

    /// Bytes that a second one of it takes, both of which change later. Texts are shared.
    pub(crate) fn weight(&self) -> usize {
        let variables = self.variables.iter().map(|(name, variable)| ENTRY + name.len() + variable.value.weight());
        let shadowed = self.shadowed.iter().map(|frame| ENTRY * (1 + frame.len()));
        let functions = ENTRY * self.functions.len();
        let shared = variables.sum::<usize>() + functions + self.files.weight() + self.streams.weight();
        size_of::<Self>() + shared + self.parameters.weight() + shadowed.sum::<usize>()
    }
}
