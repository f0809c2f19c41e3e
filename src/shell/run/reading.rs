//! `read`, `mapfile` and the other builtins that set variables from input.

use super::arrays::Element;
use super::call::Call;
use super::interpreter::Interpreter;
use super::state::{State, Status, Value};
use super::streams::Stream;
use crate::needs::Needs;
use crate::shell::dialect::Dialect;
use crate::shell::text::Text;
use crate::shell::tools::read_fields::{all_fields, read_fields};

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
    fn of(call: &Call) -> Option<Self> {
        let mut read = Self { names: Vec::new(), is_raw: false, is_array: false };
        for word in call.known_arguments()? {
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
    pub(super) fn run_read(&mut self, call: &Call, mut state: State) -> State {
        let options = ReadOptions::of(call).filter(|options| !options.is_array || self.dialect == Dialect::Bash);
        let ifs = match state.value("IFS", self.world) {
            Value::Text(ifs) => ifs.known().map(str::to_owned),
            Value::Unset => Some(" \t\n".to_owned()),
            Value::Array(_) | Value::AnyArray(_) => None,
        };
        let input = match state.streams.get(0) {
            Stream::Input(text) => Some(text),
            Stream::Nowhere => Some(Text::default()),
            _ => None,
        };
        if let (Some(options), Some(ifs), Some(input)) = (options, ifs, input)
            && let Some((line, rest)) = input.split_first_line()
            && (options.is_raw || !line.contains('\\'))
        {
            // If the input has no final line break, `read` still sets the variables, but fails.
            state.status = Status::of(Some(rest.is_some()));
            state.streams.open.insert(0, Stream::Input(rest.unwrap_or_default()));
            if let (true, [name]) = (options.is_array, options.names.as_slice()) {
                let fields = all_fields(&line, &ifs).into_iter().map(|field| Element::One(Text::from(field)));
                state.set(name, Value::Array(fields.collect()), self.world);
                return state;
            }
            let values = read_fields(&line, &ifs, options.names.len());
            for (name, value) in options.names.iter().zip(values) {
                state.set(name, Value::Text(Text::from(value)), self.world);
            }
            return state;
        }
        let input = self.input(&state);
        state.streams.open.insert(0, Stream::Unknown(input.needs()));
        self.set_unknown_variables(call, state)
    }

    /// Runs bash's `mapfile -t NAME`, which stores each input line as an array element.
    pub(super) fn run_mapfile(&mut self, call: &Call, mut state: State) -> State {
        let name = match call.known_arguments().as_deref() {
            Some(["-t", name]) if self.dialect == Dialect::Bash && !name.starts_with('-') => Some((*name).to_owned()),
            _ => None,
        };
        let input = self.input(&state);
        state.streams.open.insert(0, Stream::Input(Text::default()));
        let (Some(name), Some(text)) = (name, input.known()) else { return self.set_unknown_variables(call, state) };
        let lines = text.split_terminator('\n').map(|line| Element::One(Text::from(line)));
        state.set(&name, Value::Array(lines.collect()), self.world);
        State { status: Status::Success, ..state }
    }

    /// Marks as unknown the variables that a command such as `read` or `getopts` may set.
    pub(super) fn set_unknown_variables(&mut self, call: &Call, mut state: State) -> State {
        let name = call.display_name();
        let Some(words) = call.known_arguments() else {
            state.hide_variables(&Needs::thing("`{}`").with(&name));
            return State { status: Status::Unknown, ..state };
        };
        let words: Vec<String> = words.into_iter().map(str::to_owned).collect();
        for word in words.iter().filter(|word| !word.starts_with('-')) {
            let variable: String =
                word.chars().take_while(|letter| letter.is_ascii_alphanumeric() || *letter == '_').collect();
            if !variable.is_empty() {
                state.set(&variable, Value::AnyArray(Needs::answer("what `{}` reads").with(&name)), self.world);
            }
        }
        for variable in ["OPTARG", "OPTIND", "REPLY", "MAPFILE"] {
            state.set(variable, Value::AnyArray(Needs::answer("what `{}` reads").with(&name)), self.world);
        }
        State { status: Status::Unknown, ..state }
    }
}
