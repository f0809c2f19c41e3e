//! `read`, and what else sets variables from what a script reads.

use super::arrays::Element;
use super::call::Call;
use super::interpreter::Interpreter;
use super::state::{State, Status, Value};
use super::streams::Stream;
use crate::needs::Needs;
use crate::shell::dialect::Dialect;
use crate::shell::text::Text;
use crate::shell::tools::read_fields::{all_fields, read_fields};

/// The variables that a `read` names.
struct ReadOptions {
    names: Vec<String>,
    /// `-r`: a backslash is one.
    is_raw: bool,
    /// `-a` of bash: all fields go to one array.
    is_array: bool,
}

impl ReadOptions {
    /// Those of a `read` whose options are known.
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
        let is_alike = !read.names.is_empty() && (!read.is_array || read.names.len() == 1);
        is_alike.then_some(read)
    }
}

impl Interpreter<'_> {
    pub(super) fn run_read(&mut self, call: &Call, mut state: State) -> State {
        let reading = ReadOptions::of(call).filter(|reading| !reading.is_array || self.dialect == Dialect::Bash);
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
        if let (Some(reading), Some(ifs), Some(input)) = (reading, ifs, input)
            && let Some((line, rest)) = input.split_first_line()
            && (reading.is_raw || !line.contains('\\'))
        {
            // Without a line break at its end a line is read, and `read` fails.
            state.status = Status::of(Some(rest.is_some()));
            state.streams.open.insert(0, Stream::Input(rest.unwrap_or_default()));
            if let (true, [name]) = (reading.is_array, reading.names.as_slice()) {
                let fields = all_fields(&line, &ifs).into_iter().map(|field| Element::One(Text::from(field)));
                state.set(name, Value::Array(fields.collect()), self.world);
                return state;
            }
            let values = read_fields(&line, &ifs, reading.names.len());
            for (name, value) in reading.names.iter().zip(values) {
                state.set(name, Value::Text(Text::from(value)), self.world);
            }
            return state;
        }
        let input = self.input(&state);
        state.streams.open.insert(0, Stream::Unknown(input.needs()));
        self.set_unknown_variables(call, state)
    }

    /// `mapfile -t NAME` of bash: a line each.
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

    /// The variables that a command names are unknown.
    pub(super) fn set_unknown_variables(&mut self, call: &Call, mut state: State) -> State {
        let name = call.name();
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
