//! Runs `read`, `mapfile` and the other builtins that set variables from input.

use super::arrays::ArrayElement;
use super::call::ExpandedCommand;
use super::interpreter::Interpreter;
use super::state::{ExitStatus, ShellState, VariableValue};
use super::streams::ShellStream;
use crate::needs::Needs;
use crate::shell::dialect::Dialect;
use crate::shell::text::PartialText;
use crate::shell::tools::read_fields::{split_line_into_fields, split_line_into_one_value_per_variable};

/// The variable names and options of a `read` command.
struct ReadOptions {
    names: Vec<String>,
    /// True with `-r`, which makes a backslash an ordinary character.
    is_raw: bool,
    /// True with bash's `-a`, which stores all fields in one array.
    is_array: bool,
}

impl ReadOptions {
    /// Parses the arguments of `read`; `None` if an argument is unknown or unsupported.
    fn from_read_command(call: &ExpandedCommand) -> Option<Self> {
        let mut read = Self { names: Vec::new(), is_raw: false, is_array: false };
        for word in call.arguments_if_all_known()? {
            match word.strip_prefix('-') {
                Some(letters) if read.names.is_empty() && letters.chars().all(|letter| "ra".contains(letter)) => {
                    read.is_raw |= letters.contains('r');
                    read.is_array |= letters.contains('a');
                }
                Some(_) => return None,
                None => read.names.push(word.to_owned()),
            }
        }
        let is_supported = !read.names.is_empty() && (!read.is_array || read.names.len() == 1);
        is_supported.then_some(read)
    }
}

impl Interpreter<'_> {
    pub(super) fn run_read(&mut self, call: &ExpandedCommand, mut state: ShellState) -> ShellState {
        let options =
            ReadOptions::from_read_command(call).filter(|options| !options.is_array || self.dialect == Dialect::Bash);
        let ifs = match state.read_variable("IFS", self.world) {
            VariableValue::Text(ifs) => ifs.as_known_str().map(str::to_owned),
            VariableValue::Unset => Some(" \t\n".to_owned()),
            VariableValue::Array(_) | VariableValue::UnknownArray(_) => None,
        };
        let input = match state.streams.stream_of_descriptor(0) {
            ShellStream::Input(text) => Some(text),
            ShellStream::Null => Some(PartialText::default()),
            _ => None,
        };
        if let (Some(options), Some(ifs), Some(input)) = (options, ifs, input)
            && let Some((line, rest)) = input.split_first_line()
            && (options.is_raw || !line.contains('\\'))
        {
            // If the input has no final line break, `read` still sets the variables, but fails.
            state.status = ExitStatus::from_success(Some(rest.is_some()));
            state.streams.open.insert(0, ShellStream::Input(rest.unwrap_or_default()));
            if let (true, [name]) = (options.is_array, options.names.as_slice()) {
                let fields = split_line_into_fields(&line, &ifs)
                    .into_iter()
                    .map(|field| ArrayElement::Certain(PartialText::from(field)));
                state.set_variable(name, VariableValue::Array(fields.collect()), self.world);
                return state;
            }
            let values = split_line_into_one_value_per_variable(&line, &ifs, options.names.len());
            for (name, value) in options.names.iter().zip(values) {
                state.set_variable(name, VariableValue::Text(PartialText::from(value)), self.world);
            }
            return state;
        }
        let input = self.read_stdin(&state);
        state.streams.open.insert(0, ShellStream::Unknown(input.missing_input_of_first_unknown_piece()));
        self.mark_variables_that_builtin_may_set_unknown(call, state)
    }

    /// Runs bash's `mapfile -t NAME`, which stores each input line as an array element.
    pub(super) fn run_mapfile(&mut self, call: &ExpandedCommand, mut state: ShellState) -> ShellState {
        let name = match call.arguments_if_all_known().as_deref() {
            Some(["-t", name]) if self.dialect == Dialect::Bash && !name.starts_with('-') => Some((*name).to_owned()),
            _ => None,
        };
        let input = self.read_stdin(&state);
        state.streams.open.insert(0, ShellStream::Input(PartialText::default()));
        let (Some(name), Some(text)) = (name, input.as_known_str()) else {
            return self.mark_variables_that_builtin_may_set_unknown(call, state);
        };
        let lines = text.split_terminator('\n').map(|line| ArrayElement::Certain(PartialText::from(line)));
        state.set_variable(&name, VariableValue::Array(lines.collect()), self.world);
        ShellState { status: ExitStatus::Success, ..state }
    }

    /// Marks as unknown the variables that a command such as `read` or `getopts` may set.
    pub(super) fn mark_variables_that_builtin_may_set_unknown(
        &mut self,
        call: &ExpandedCommand,
        mut state: ShellState,
    ) -> ShellState {
        let name = call.display_name();
        let Some(words) = call.arguments_if_all_known() else {
            state.mark_variables_functions_args_and_cwd_unknown(&Needs::thing("`{}`").with(&name));
            return ShellState { status: ExitStatus::Unknown, ..state };
        };
        let words: Vec<String> = words.into_iter().map(str::to_owned).collect();
        for word in words.iter().filter(|word| !word.starts_with('-')) {
            let variable: String =
                word.chars().take_while(|letter| letter.is_ascii_alphanumeric() || *letter == '_').collect();
            if !variable.is_empty() {
                state.set_variable(
                    &variable,
                    VariableValue::UnknownArray(Needs::answer("what `{}` reads").with(&name)),
                    self.world,
                );
            }
        }
        for variable in ["OPTARG", "OPTIND", "REPLY", "MAPFILE"] {
            state.set_variable(
                variable,
                VariableValue::UnknownArray(Needs::answer("what `{}` reads").with(&name)),
                self.world,
            );
        }
        ShellState { status: ExitStatus::Unknown, ..state }
    }
}
