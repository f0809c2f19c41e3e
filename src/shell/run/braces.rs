//! The operations of `${…}` on a single value, such as defaults, substrings and pattern replacement.

use super::interpreter::Interpreter;
use super::parameters::{element_at, fragment, is_given, special};
use super::splitting::Fragment;
use super::state::{State, Status, Value};
use crate::needs::Needs;
use crate::shell::dialect::Dialect;
use crate::shell::syntax::{Operation, Parameter, ReplacePlace, Word};
use crate::shell::text::{Piece, Shape, Text, Unknown};
use crate::shell::tools::pattern::{End, Length, Pattern};
use crate::shell::tools::unseen::MAX_OUTPUT;

impl Interpreter<'_> {
    /// Expands `${NAME:-word}` or `${NAME:+word}`. `value` is `None` if the variable is unset.
    pub(super) fn choose(
        &mut self,
        value: Option<Text>,
        operation: &Operation,
        is_quoted: bool,
        state: &mut State,
    ) -> Option<Vec<Fragment>> {
        let (word, with_colon, is_alternative) = match operation {
            Operation::Default { word, with_colon } => (word, *with_colon, false),
            Operation::Alternative { word, with_colon } => (word, *with_colon, true),
            _ => return Some(vec![fragment(value.unwrap_or_default(), is_quoted)]),
        };
        let is_given = is_given(value.as_ref(), with_colon);
        let mut fragments = Vec::new();
        if is_given == Some(is_alternative) {
            self.word_in_braces(word, is_quoted, state, &mut fragments)?;
            return Some(fragments);
        }
        let value = value.unwrap_or_default();
        let needs = value.needs();
        let mut text = if is_alternative { Text::default() } else { value };
        if is_given.is_none() {
            let mut other = self.fork(state);
            let word = self.fragments(&word.parts, &mut other)?;
            // A command substitution in the word may or may not run, so both states are joined.
            *state = state.clone().join(other, self.world);
            if !is_quoted && word.iter().any(Fragment::may_keep_blanks) {
                return Some(vec![Fragment::Any(Unknown::new(Shape::Any, needs))]);
            }
            text = text.join(&self.join_fragments(word)?, &needs);
        }
        fragments.push(fragment(text, is_quoted));
        Some(fragments)
    }

    /// Expands the word after `:-` or `:+`, which is split and quoted as if it stood outside the braces.
    pub(super) fn word_in_braces(
        &mut self,
        word: &Word,
        is_quoted: bool,
        state: &mut State,
        fragments: &mut Vec<Fragment>,
    ) -> Option<()> {
        if is_quoted {
            let text = self.expand_text(word, state)?;
            fragments.push(Fragment::Kept { text, is_quoted: true });
            return Some(());
        }
        for fragment in self.fragments(&word.parts, state)? {
            // Unquoted characters of the word undergo field splitting, like the result of an expansion.
            fragments.push(match fragment {
                Fragment::Kept { text, is_quoted: false } => Fragment::Split(text),
                other => other,
            });
        }
        Some(())
    }

    /// Applies the operation in `${…}` to a value; `None` if the execution path ends.
    pub(super) fn operate(&mut self, parameter: &Parameter, value: Option<Text>, state: &mut State) -> Option<Text> {
        let is_bash = self.dialect == Dialect::Bash;
        match &parameter.operation {
            Operation::Value => Some(value.unwrap_or_default()),
            Operation::Length => Some(match value.unwrap_or_default() {
                text if text.known().is_some_and(str::is_ascii) => Text::from(text.size().to_string()),
                _ => Unknown::new(Shape::Word, Needs::thing("the length of {}").with(&parameter.name)).into(),
            }),
            Operation::Assign { with_colon, word } => {
                self.assign_default(&parameter.name, value, *with_colon, word, state)
            }
            Operation::Require { with_colon, .. } => match is_given(value.as_ref(), *with_colon) {
                Some(false) => {
                    let ended = self.fork(state);
                    self.exit(State { status: Status::Failure, ..ended })?;
                    None
                }
                is_given => {
                    if is_given.is_none() {
                        self.may_fail(state);
                    }
                    Some(value.unwrap_or_default())
                }
            },
            Operation::RemovePrefix { pattern, is_longest } => {
                let value = value.unwrap_or_default();
                let pattern = self.pattern_for(&value, pattern, state)?;
                Some(pattern.remove(&value, End::Start, length_of(*is_longest)))
            }
            Operation::RemoveSuffix { pattern, is_longest } => {
                let value = value.unwrap_or_default();
                let pattern = self.pattern_for(&value, pattern, state)?;
                Some(pattern.remove(&value, End::Finish, length_of(*is_longest)))
            }
            Operation::Replace { place, pattern, with } if is_bash => {
                let value = value.unwrap_or_default();
                let pattern = self.pattern_for(&value, pattern, state)?;
                let with = self.expand_text(with, state)?;
                self.world.meter().lend((value.size() * (1 + with.size())).min(MAX_OUTPUT)).then_some(())?;
                Some(replace(&pattern, &value, *place, &with))
            }
            Operation::Substring { offset, length } if is_bash => {
                self.substring(&parameter.name, value.unwrap_or_default(), offset, length.as_ref(), state)
            }
            Operation::Case { is_upper, is_all } if is_bash => {
                Some(change_case(&parameter.name, &value.unwrap_or_default(), *is_upper, *is_all))
            }
            Operation::Indirect if is_bash => Some(self.indirect(&parameter.name, &value.unwrap_or_default(), state)),
            _ => Some(Text::any(Needs::answer("what braces make of {}").with(&parameter.name))),
        }
    }

    /// Expands `${!NAME}`. `target_name` is the value of `NAME`, which names the variable to read.
    fn indirect(&self, parameter_name: &str, target_name: &Text, state: &State) -> Text {
        let Some(name) = target_name.known().filter(|name| !name.is_empty()) else {
            let needs = Needs::thing("the variable that {} names").with(parameter_name);
            return Unknown::new(shape_of_named(target_name), needs).into();
        };
        if let Some(text) = special(name, state, self.dialect) {
            return text.unwrap_or_default();
        }
        match state.value(name, self.world) {
            Value::Text(text) => text,
            Value::Unset => Text::default(),
            Value::Array(list) => element_at(&list, Some(0), name).unwrap_or_default(),
            Value::AnyArray(needs) => Text::any(needs),
        }
    }

    pub(super) fn assign_default(
        &mut self,
        name: &str,
        value: Option<Text>,
        replaces_empty: bool,
        default_word: &Word,
        state: &mut State,
    ) -> Option<Text> {
        let text = match is_given(value.as_ref(), replaces_empty) {
            Some(true) => return Some(value.unwrap_or_default()),
            Some(false) => self.expand_text(default_word, state)?,
            None => {
                let value = value.unwrap_or_default();
                let default = self.expand_text(default_word, state)?;
                value.join(&default, &value.needs())
            }
        };
        state.set(name, Value::Text(text.clone()), self.world);
        Some(text)
    }

    pub(super) fn substring(
        &mut self,
        name: &str,
        value: Text,
        offset: &Word,
        length: Option<&Word>,
        state: &mut State,
    ) -> Option<Text> {
        let offset = self.expand_text(offset, state)?;
        let offset = self.evaluate(&offset, state);
        let length = match length {
            Some(word) => {
                let text = self.expand_text(word, state)?;
                Some(self.evaluate(&text, state))
            }
            None => None,
        };
        Some(edit(name, Some(value), |text| cut(text, offset?, length)))
    }
}

/// Expands `${NAME/pattern/replacement}`. A single character that cannot occur in the unknown pieces of `value` is
/// replaced in the known pieces only.
fn replace(pattern: &Pattern, value: &Text, place: ReplacePlace, replacement: &Text) -> Text {
    let character = pattern.literal().filter(|literal| literal.chars().count() == 1);
    let Some(character) = character.and_then(|literal| literal.chars().next()) else {
        return pattern.replace(value, place, replacement);
    };
    let may_outgrow = value.size().saturating_mul(replacement.size()) > MAX_OUTPUT;
    if may_outgrow || place != ReplacePlace::All || value.pieces().iter().any(|piece| may_hold(piece, character)) {
        return pattern.replace(value, place, replacement);
    }
    let mut replaced = Text::default();
    for piece in value.pieces() {
        match piece {
            Piece::Known(known) if known.contains(character) => {
                replaced.push(&pattern.replace(&Text::from(known.as_str()), place, replacement));
            }
            piece => replaced.push_piece(piece),
        }
    }
    replaced
}

fn may_hold(piece: &Piece, character: char) -> bool {
    matches!(piece, Piece::Unknown(unknown) if unknown.shape.may_hold(character))
}

fn length_of(is_longest: bool) -> Length {
    if is_longest { Length::Longest } else { Length::Shortest }
}

/// Returns the `Shape` of the value of a variable whose name is partly known. The kubelet sets the variables of
/// Services to names and numbers.
fn shape_of_named(name: &Text) -> Shape {
    if name.pieces().iter().any(names_service) { Shape::Field } else { Shape::Any }
}

fn names_service(piece: &Piece) -> bool {
    matches!(piece, Piece::Known(known) if known.contains("_SERVICE_PORT") || known.contains("_SERVICE_HOST"))
}

/// Applies `edit` to a variable's value. The result is unknown if the value is unknown or `edit` returns `None`.
fn edit(variable_name: &str, value: Option<Text>, edit: impl Fn(&str) -> Option<String>) -> Text {
    let value = value.unwrap_or_default();
    if let Some(edited) = value.known().and_then(edit) {
        return Text::from(edited);
    }
    let shape = value.shape().max(Shape::Line);
    Unknown::new(shape, Needs::thing("a part of the value of {}").with(variable_name)).into()
}

fn cut(text: &str, offset: i64, length: Option<Option<i64>>) -> Option<String> {
    if !text.is_ascii() {
        return None;
    }
    let size = i64::try_from(text.len()).ok()?;
    let start = if offset < 0 { size + offset } else { offset };
    if start < 0 || start > size {
        return Some(String::new());
    }
    let end = match length {
        None => size,
        Some(None) => return None,
        Some(Some(length)) if length < 0 => size + length,
        Some(Some(length)) => start.saturating_add(length).min(size),
    };
    if end < start {
        return None;
    }
    let range = usize::try_from(start).ok()?..usize::try_from(end).ok()?;
    text.get(range).map(str::to_owned)
}

fn change_case(variable_name: &str, value: &Text, to_uppercase: bool, all_characters: bool) -> Text {
    match value.known() {
        Some(text) if text.is_ascii() => {
            let mut text = text.to_owned();
            let end = if all_characters { text.len() } else { text.len().min(1) };
            if let Some(part) = text.get_mut(..end) {
                if to_uppercase { part.make_ascii_uppercase() } else { part.make_ascii_lowercase() }
            }
            Text::from(text)
        }
        _ => Unknown::new(value.shape(), Needs::thing("the value of {} in another case").with(variable_name)).into(),
    }
}
