//! The known state of a running shell at one point of its script.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::arrays::ArrayElement;
use super::files::ContainerFiles;
use super::shared::{CopyOnWrite, MAP_ENTRY_BYTES};
use super::streams::Streams;
use super::world::ContainerAtStartup;
use crate::needs::Needs;
use crate::shell::syntax::ShellCommand;
use crate::shell::text::{PartialText, TextShape, UnknownPiece};

/// The exit status of a command.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ExitStatus {
    Success,
    Failure,
    Unknown,
}

impl ExitStatus {
    pub(crate) fn from_success(is_success: Option<bool>) -> Self {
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

    pub(super) fn join_with_other_branch(self, other_branch: Self) -> Self {
        if self == other_branch { self } else { Self::Unknown }
    }
}

/// The value of a shell variable: unset, a partly known text, or a bash array.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum VariableValue {
    Unset,
    Text(PartialText),
    /// A bash array, in which all indexes after the last element are unset.
    Array(Vec<ArrayElement>),
    /// An array whose elements are unknown.
    UnknownArray(Needs),
}

impl VariableValue {
    /// Returns the bytes that a clone of the value allocates. Clones share their text.
    pub(super) fn clone_size_in_bytes(&self) -> usize {
        match self {
            Self::Array(list) => size_of::<ArrayElement>() * list.len(),
            Self::Unset | Self::Text(_) | Self::UnknownArray(_) => 0,
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ShellVariable {
    pub(crate) value: VariableValue,
    /// True if the shell passes the variable to the programs that it runs.
    pub(crate) is_exported: bool,
    /// True if the variable was declared `readonly`.
    pub(crate) is_read_only: bool,
}

impl ShellVariable {
    /// Creates a writable variable that the shell passes to the programs that it runs.
    pub(crate) fn new_exported(value: VariableValue) -> Self {
        Self { value, is_exported: true, is_read_only: false }
    }
}

/// A shell's `$0` and its positional parameters `$1`, `$2` and so on.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct PositionalParameters {
    pub(crate) zero: PartialText,
    pub(crate) list: Vec<PartialText>,
    /// The characters and the missing input of an unknown number of further parameters after `list`; `None` if none
    /// follow.
    pub(crate) unknown_tail: Option<UnknownPiece>,
}

impl PositionalParameters {
    /// Returns the parameters of a shell that is started without arguments.
    pub(super) fn without_arguments() -> Self {
        Self { zero: PartialText::from("sh"), list: Vec::new(), unknown_tail: None }
    }

    /// Returns the bytes that a clone of the parameters allocates.
    pub(super) fn clone_size_in_bytes(&self) -> usize {
        size_of::<PartialText>() * self.list.len()
    }
}

/// The options of the `set` builtin. An option is `None` if its value is unknown.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct ShellOptions {
    /// The option `set -e`: the shell exits when a command fails.
    pub(crate) errexit: Option<bool>,
    /// The option `set -f`: glob patterns are not expanded.
    pub(crate) noglob: Option<bool>,
    /// The option `set -o pipefail`: a pipeline fails if any of its commands fails.
    pub(crate) pipefail: Option<bool>,
    /// The option `set -C`: `>` does not overwrite an existing file.
    pub(crate) noclobber: Option<bool>,
    /// The option `set -u`: expanding an unset variable is an error.
    pub(crate) nounset: Option<bool>,
}

impl ShellOptions {
    /// Turns the shell option with a long name, such as `errexit`, on or off. Options that are not simulated are
    /// ignored.
    pub(super) fn set_by_long_name(&mut self, name: &str, is_on: bool) {
        match name {
            "errexit" => self.errexit = Some(is_on),
            "noglob" => self.noglob = Some(is_on),
            "noclobber" => self.noclobber = Some(is_on),
            "nounset" => self.nounset = Some(is_on),
            "pipefail" => self.pipefail = Some(is_on),
            _ => {}
        }
    }

    /// Turns the shell option with a letter, such as the `e` of `set -e`, on or off. Options that are not simulated are
    /// ignored.
    pub(super) fn set_by_letter(&mut self, letter: char, is_on: bool) {
        match letter {
            'e' => self.errexit = Some(is_on),
            'f' => self.noglob = Some(is_on),
            'C' => self.noclobber = Some(is_on),
            'u' => self.nounset = Some(is_on),
            _ => {}
        }
    }

    pub(super) fn join_with_other_branch(self, other_branch: Self) -> Self {
        let joined = |first: Option<bool>, second: Option<bool>| if first == second { first } else { None };
        Self {
            errexit: joined(self.errexit, other_branch.errexit),
            noglob: joined(self.noglob, other_branch.noglob),
            pipefail: joined(self.pipefail, other_branch.pipefail),
            noclobber: joined(self.noclobber, other_branch.noclobber),
            nounset: joined(self.nounset, other_branch.nounset),
        }
    }
}

impl Default for ShellOptions {
    fn default() -> Self {
        let off = Some(false);
        Self { errexit: off, noglob: off, pipefail: off, noclobber: off, nounset: off }
    }
}

type Variables = BTreeMap<String, ShellVariable>;
pub(super) type ShellFunctionsByName = BTreeMap<String, Option<Arc<ShellCommand>>>;

/// The known state of a running shell at one point of its script.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ShellState {
    /// The variables that differ from the container's initial environment.
    pub(crate) variables: CopyOnWrite<Variables>,
    /// The reason why all variables that are not in `variables` are unknown; `None` if they have the container's
    /// initial values.
    pub(crate) unknown_variables_reason: Option<Needs>,
    /// The shell functions by name. The body is `None` if execution paths disagree on the definition.
    pub(crate) functions: CopyOnWrite<ShellFunctionsByName>,
    pub(crate) parameters: PositionalParameters,
    /// The working directory; `None` if unknown.
    pub(crate) directory: Option<String>,
    pub(crate) files: CopyOnWrite<ContainerFiles>,
    pub(crate) streams: CopyOnWrite<Streams>,
    pub(crate) options: ShellOptions,
    pub(crate) status: ExitStatus,
    /// The exit status of the last command substitution in the words that are being expanded; `None` if they have had
    /// none.
    pub(crate) substitution_status: Option<ExitStatus>,
    /// The variables that `local` has shadowed, with one map for each running function. `None` means that the script
    /// had not set the variable.
    pub(crate) shadowed: Vec<BTreeMap<String, Option<ShellVariable>>>,
    /// True if a server that the script started earlier is still running.
    pub(crate) has_server: bool,
    /// True if the script tried to change a read-only variable. Some shells then exit, and others continue with the
    /// next line.
    pub(crate) has_assigned_read_only: bool,
}

impl ShellState {
    pub(crate) fn new(working_directory: Option<String>, files: CopyOnWrite<ContainerFiles>) -> Self {
        Self {
            variables: CopyOnWrite::default(),
            unknown_variables_reason: None,
            functions: CopyOnWrite::default(),
            parameters: PositionalParameters::without_arguments(),
            directory: working_directory,
            files,
            streams: CopyOnWrite::default(),
            options: ShellOptions::default(),
            status: ExitStatus::Success,
            substitution_status: None,
            shadowed: Vec::new(),
            has_server: false,
            has_assigned_read_only: false,
        }
    }

    /// Returns the value of the variable `name`, falling back to the container's environment.
    pub(crate) fn read_variable(&self, name: &str, container: &dyn ContainerAtStartup) -> VariableValue {
        let value = match (self.variables.get(name), &self.unknown_variables_reason) {
            (Some(variable), _) => variable.value.clone(),
            (None, None) if name == "IFS" => VariableValue::Text(PartialText::from(" \t\n")),
            (None, _) if name == "PWD" => match &self.directory {
                Some(directory) => VariableValue::Text(PartialText::from(directory.as_str())),
                None => VariableValue::Text(PartialText::fully_unknown(Needs::thing("the working directory"))),
            },
            (None, None) => VariableValue::Text(container.environment_variable(name)),
            (None, Some(needs)) => VariableValue::Text(PartialText::fully_unknown(
                Needs::thing("the value of {} after {}").with(name).with(needs),
            )),
        };
        match value {
            VariableValue::Text(text) if text.as_known_str().is_none() => VariableValue::Text(
                text.replace_with_unknown_if_wider_than_shape(container.shape_implied_by_variable_name(name)),
            ),
            value => value,
        }
    }

    /// Assigns a value to a variable. An exported variable stays exported. A read-only variable keeps its value, and
    /// the attempt is recorded.
    pub(crate) fn set_variable(&mut self, name: &str, value: VariableValue, container: &dyn ContainerAtStartup) {
        if name == "GLOBIGNORE" {
            self.options.noglob = None;
        }
        let is_exported = match self.variables.get(name) {
            Some(variable) if variable.is_read_only => {
                self.has_assigned_read_only = true;
                return;
            }
            Some(variable) => variable.is_exported,
            // A variable from the container's environment is exported, and an unknown variable may be.
            None => {
                container.environment_variable(name).as_known_str().is_some() || self.unknown_variables_reason.is_some()
            }
        };
        self.variables.insert(name.to_owned(), ShellVariable { value, is_exported, is_read_only: false });
    }

    /// Makes a variable local to the running function.
    pub(crate) fn make_variable_local(&mut self, name: &str) {
        let before = self.variables.get(name).cloned();
        if let Some(shadowed) = self.shadowed.last_mut() {
            shadowed.entry(name.to_owned()).or_insert(before);
        }
    }

    /// Restores the variables that the returning function had shadowed with `local`.
    pub(crate) fn restore_variables_shadowed_by_innermost_function(&mut self) {
        for (name, before) in self.shadowed.pop().unwrap_or_default() {
            match before {
                Some(variable) => drop(self.variables.insert(name, variable)),
                None => drop(self.variables.remove(&name)),
            }
        }
    }

    /// Marks the standard input as unknown.
    pub(crate) fn mark_stdin_unknown(&mut self) {
        self.streams.open.insert(0, super::streams::ShellStream::Unknown(Needs::answer("what is on standard input")));
    }

    /// Marks the values of all variables as unknown.
    pub(crate) fn mark_variables_unknown(&mut self, needs: &Needs) {
        self.variables.clear();
        self.unknown_variables_reason = Some(needs.clone());
    }

    /// Marks all variables, function bodies, positional parameters and the working directory as unknown.
    pub(crate) fn mark_variables_functions_args_and_cwd_unknown(&mut self, needs: &Needs) {
        self.variables.clear();
        for body in self.functions.values_mut() {
            *body = None; // The function may have been redefined.
        }
        self.unknown_variables_reason = Some(needs.clone());
        let rest = Some(UnknownPiece::new(TextShape::Any, needs.clone()));
        self.parameters = PositionalParameters {
            zero: PartialText::fully_unknown(needs.clone()),
            list: Vec::new(),
            unknown_tail: rest,
        };
        self.directory = None;
    }

    /// Returns the bytes that a clone of the state allocates once both copies have changed. Clones share their text.
    pub(crate) fn clone_size_in_bytes(&self) -> usize {
        let variables = self
            .variables
            .iter()
            .map(|(name, variable)| MAP_ENTRY_BYTES + name.len() + variable.value.clone_size_in_bytes());
        let shadowed = self.shadowed.iter().map(|frame| MAP_ENTRY_BYTES * (1 + frame.len()));
        let functions = MAP_ENTRY_BYTES * self.functions.len();
        let shared = variables.sum::<usize>()
            + functions
            + self.files.clone_size_in_bytes()
            + self.streams.clone_size_in_bytes();
        size_of::<Self>() + shared + self.parameters.clone_size_in_bytes() + shadowed.sum::<usize>()
    }
}
