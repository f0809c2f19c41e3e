//! `eval`, `.` and `source`, which run text in the current shell.

use super::call::Call;
use super::interpreter::Interpreter;
use super::paths::{Path, absolute};
use super::state::{State, Status, Value};
use super::world::AtPath;
use crate::needs::Needs;
use crate::shell::dialect::Dialect;
use crate::shell::text::{Piece, Shape, Text, Unknown};

/// The name prefix of the placeholder variables that stand for the unknown arguments of an `eval`.
const WORD_VARIABLE: &str = "__word_of_eval_";

impl Interpreter<'_> {
    pub(super) fn run_eval(&mut self, call: &Call, mut state: State) -> Option<State> {
        if let Some(words) = call.known_arguments() {
            let text = words.join(" ");
            state.status = Status::Success;
            return self.run_text(&text, state);
        }
        if let Some((name, shape)) = self.read_indexed_assignment(call, &state) {
            let value = Unknown::new(shape, Needs::variable(&name));
            state.set(&name, Value::Text(value.into()), self.world);
            return Some(State { status: Status::Success, ..state });
        }
        if let Some((text, words)) = name_unknown_words(call) {
            for (name, word) in &words {
                state.set(name, Value::Text(word.clone()), self.world);
            }
            state.status = Status::Success;
            let mut end = self.run_text(&text, state)?;
            end.variables.retain(|name, _| !name.starts_with(WORD_VARIABLE));
            return Some(end);
        }
        self.outcome.hide(Needs::thing("the text that `eval` is given"));
        self.forget_state(&mut state, &Needs::thing("`eval` of a text that is not known"));
        Some(state)
    }

    /// Parses `eval NAME="\$PREFIX_$INDEX"`, which only assigns a variable. Returns `NAME` and the `Shape` of
    /// `PREFIX_0`, which the assigned value is assumed to have.
    fn read_indexed_assignment(&self, call: &Call, state: &State) -> Option<(String, Shape)> {
        let ([text], None) = (call.arguments(), &call.rest) else { return None };
        let (start, index, end) = match text.pieces() {
            [Piece::Known(start), Piece::Unknown(index)] => (start, index, ""),
            [Piece::Known(start), Piece::Unknown(index), Piece::Known(end)] => (start, index, end.as_str()),
            _ => return None,
        };
        let (name, prefix) = start.split_once(if end == "}" { "=${" } else { "=$" })?;
        let is_name =
            |name: &str| !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
        if !is_name(name) || !is_name(prefix) || index.shape > Shape::Field || !matches!(end, "" | "}") {
            return None;
        }
        let shape = match state.value(&format!("{prefix}0"), self.world) {
            Value::Text(first) => first.shape().max(Shape::Field),
            _ => Shape::Any,
        };
        Some((name.to_owned(), shape))
    }

    pub(super) fn run_source(&mut self, call: &Call, mut state: State) -> Option<State> {
        let Some(text) = call.words.get(1) else { return Some(State { status: Status::Failure, ..state }) };
        if let Some(known) = text.known().and_then(|path| self.world.known_command(path, &[])) {
            return self.run_known(&known, call.clone(), state);
        }
        let path = match text.known() {
            // The shell searches `PATH` first for a name without a slash, so the file is unknown.
            Some(name) if !name.contains('/') => Path::Unknown(Needs::thing("the script {}").with(name)),
            _ => absolute(text, &state),
        };
        let entry = match &path {
            Path::Known(path) => self.look(path, &state),
            Path::Unknown(needs) => AtPath::Unknown(needs.clone()),
        };
        if let (Path::Known(path), AtPath::Unknown(needs)) = (&path, &entry) {
            self.note_unread(path, needs);
        }
        let content = match entry {
            AtPath::File(content) => content.text(),
            AtPath::Missing if self.dialect == Dialect::Posix => {
                return self.exit(State { status: Status::Failure, ..state });
            }
            AtPath::Missing => return Some(State { status: Status::Failure, ..state }),
            AtPath::Folder | AtPath::Unknown(_) => None,
        };
        let Some(script) = content.as_ref().and_then(Text::known) else {
            let script_name = text.known().unwrap_or("a script").to_owned();
            self.forget_state(&mut state, &Needs::thing("the script {}, which is sourced").with(&script_name));
            self.outcome.programs.push(script_name);
            return Some(state);
        };
        let before = state.parameters.clone();
        let has_arguments = call.words.len() > 2 || call.rest.is_some();
        if has_arguments && self.dialect == Dialect::Bash {
            state.parameters.list = call.words.iter().skip(2).cloned().collect();
            state.parameters.rest.clone_from(&call.rest);
        } else if has_arguments {
            // dash ignores the arguments of `.` and keeps the caller's positional parameters.
            state.parameters.list.clear();
            state.parameters.rest = Some(Unknown::new(Shape::Any, Needs::thing("the words of a sourced script")));
        }
        self.frames.push(super::interpreter::Frame::Function(None));
        let end = self.run_text(script, state);
        let Some(super::interpreter::Frame::Function(returned)) = self.frames.pop() else { return end };
        let mut end = self.join(end, returned)?;
        if has_arguments {
            end.parameters = before;
        }
        Some(end)
    }
}

/// Returns the script of an `eval`, such as `eval redis-cli -p $PORT ping`, with a placeholder variable for each
/// unknown argument, and the placeholders' values. Returns `None` unless the script is one simple command whose unknown
/// arguments contain no shell metacharacters.
fn name_unknown_words(call: &Call) -> Option<(String, Vec<(String, Text)>)> {
    if call.rest.is_some() || call.known(1).is_none() {
        return None;
    }
    let (mut text, mut words) = (String::new(), Vec::new());
    for word in call.arguments() {
        match word.known() {
            Some(known) if known.contains(|letter: char| "'\"`\\;&|<>(){}#\n".contains(letter)) => return None,
            Some(known) => text.extend([known, " "]),
            None if word.shape() == Shape::Word => {
                let name = format!("{WORD_VARIABLE}{}", words.len());
                text.extend(["\"$", name.as_str(), "\" "]);
                words.push((name, word.clone()));
            }
            None => return None,
        }
    }
    Some((text, words))
}
