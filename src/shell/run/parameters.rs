//! Parameter expansion: `$NAME` and `${…}`.

use super::arrays::{self, Element};
use super::interpreter::Interpreter;
use super::splitting::Fragment;
use super::state::{State, Status, Value};
use super::world::World;
use crate::needs::Needs;
use crate::shell::dialect::Dialect;
use crate::shell::syntax::{Index, Operation, Parameter, Word};
use crate::shell::text::{Shape, Text, Unknown};
use crate::shell::tools::pattern::{self, Pattern};

impl Parameter {
    /// Returns true if the parameter expands to several words even in quotes, like `"$@"` and `"${LIST[@]}"`.
    pub(super) fn is_list(&self) -> bool {
        self.name == "@" || self.index == Some(Index::Each)
    }
}

/// The value of a parameter before the operation in `${…}` is applied.
enum Stored {
    One(Option<Text>),
    /// A list of values, each of which is one word when quoted. `rest` describes unknown values that may follow.
    Many {
        list: Vec<Text>,
        rest: Option<Unknown>,
    },
    /// The elements of an array, some of which exist on only one branch of the script.
    Elements(Vec<Element>),
}

impl Interpreter<'_> {
    /// Expands a parameter and appends the result to `fragments`; `None` if the execution path ends.
    pub(super) fn parameter(
        &mut self,
        parameter: &Parameter,
        is_quoted: bool,
        state: &mut State,
        fragments: &mut Vec<Fragment>,
    ) -> Option<()> {
        let is_joined = parameter.name == "*" || parameter.index == Some(Index::Joined);
        if self.dialect == Dialect::Posix && parameter.is_of_bash() {
            self.may_fail(state); // dash exits with "Bad substitution".
        }
        let stored = self.stored(parameter, state)?;
        let value = match stored {
            Stored::Many { list, rest } => {
                return self.many(parameter, Many { list, rest, is_quoted, is_joined }, state, fragments);
            }
            Stored::Elements(elements) => {
                Self::elements(parameter, elements, is_joined || !is_quoted, fragments);
                return Some(());
            }
            Stored::One(value) => value,
        };
        match &parameter.operation {
            Operation::Default { .. } | Operation::Alternative { .. } => {
                fragments.extend(self.choose(value, &parameter.operation, is_quoted, state)?);
                return Some(());
            }
            Operation::Assign { .. } | Operation::Require { .. } => {}
            _ => self.refuse_unset(value.as_ref(), state)?,
        }
        let text = self.operate(parameter, value, state)?;
        if parameter.operation != Operation::Value {
            self.world.meter().keep(text.size()).then_some(())?;
        }
        fragments.push(fragment(text, is_quoted));
        Some(())
    }

    /// Applies `set -u`, under which the shell exits on an unset variable. Returns `None` if the shell certainly exits.
    fn refuse_unset(&mut self, value: Option<&Text>, state: &State) -> Option<()> {
        if state.options.refuses_unset == Some(false) || is_given(value, false) == Some(true) {
            return Some(());
        }
        if value.is_none() && state.options.refuses_unset == Some(true) {
            let ended = self.fork(state);
            self.exit(State { status: Status::Failure, ..ended })?;
            return None;
        }
        self.may_fail(state);
        Some(())
    }

    /// Returns the value of a parameter before the operation in `${…}` is applied; `None` if the execution path ends.
    fn stored(&mut self, parameter: &Parameter, state: &mut State) -> Option<Stored> {
        let name = parameter.name.as_str();
        if matches!(name, "@" | "*") {
            self.world.meter().keep(state.parameters.weight()).then_some(())?;
            let list = state.parameters.list.clone();
            return Some(Stored::Many { list, rest: state.parameters.rest.clone() });
        }
        let value = match special(name, state, self.dialect) {
            Some(text) => return Some(Stored::One(text)),
            None if is_unset(parameter, state, self.world) => Value::Unset,
            None => state.value(name, self.world),
        };
        self.world.meter().keep(value.weight()).then_some(())?;
        let stored = match (value, &parameter.index) {
            (Value::Unset, Some(Index::Each | Index::Joined)) => Stored::Many { list: Vec::new(), rest: None },
            (Value::Unset, _) => Stored::One(None),
            (Value::Text(text), None) => Stored::One(Some(text)),
            (Value::Text(text), Some(Index::Each | Index::Joined)) => match text.known() {
                // Only a known value is certainly one element: a variable that the script did not set may be unset.
                Some(_) => Stored::Many { list: vec![text], rest: None },
                None => Stored::Many { list: Vec::new(), rest: Some(Unknown::new(Shape::Any, text.needs())) },
            },
            (Value::Array(list), Some(Index::Each | Index::Joined)) => match arrays::certain(&list) {
                Some(list) => Stored::Many { list, rest: None },
                None => Stored::Elements(list),
            },
            (Value::AnyArray(needs), Some(Index::Each | Index::Joined)) => {
                Stored::Many { list: Vec::new(), rest: Some(Unknown::new(Shape::Any, needs)) }
            }
            (Value::Array(list), None) => Stored::One(element_at(&list, Some(0), name)),
            (Value::AnyArray(needs), _) => Stored::One(Some(element_of(needs, name, self))),
            (Value::Array(list), Some(Index::At(index))) => {
                let index = self.index(index, list.len(), state)?;
                Stored::One(element_at(&list, index, name))
            }
            (Value::Text(text), Some(Index::At(index))) => match self.index(index, 1, state)? {
                Some(0) => Stored::One(Some(text)),
                Some(_) => Stored::One(None),
                None => Stored::One(Some(Text::any(Needs::thing("an element of {}").with(name)))),
            },
        };
        Some(stored)
    }

    /// Evaluates an array subscript; a negative subscript counts from the end. Returns `Some(None)` if the index is
    /// unknown or lies before the start, and `None` if the execution path ends.
    pub(super) fn index(&mut self, subscript: &Word, array_length: usize, state: &mut State) -> Option<Option<usize>> {
        let text = self.expand_text(subscript, state)?;
        let Some(number) = self.evaluate(&text, state) else { return Some(None) };
        let array_length = i64::try_from(array_length).unwrap_or(i64::MAX);
        let number = if number < 0 { number + array_length } else { number };
        Some(usize::try_from(number).ok())
    }

    /// Expands `"${LIST[@]}"` for an array in which some elements are optional.
    fn elements(parameter: &Parameter, elements: Vec<Element>, is_joined: bool, fragments: &mut Vec<Fragment>) {
        if is_joined || parameter.operation != Operation::Value {
            fragments.push(Fragment::Any(Unknown::new(
                Shape::Any,
                Needs::thing("the elements of {}").with(&parameter.name),
            )));
            return;
        }
        for (index, element) in elements.into_iter().enumerate() {
            if index > 0 {
                fragments.push(Fragment::Break);
            }
            fragments.push(match element {
                Element::One(text) => Fragment::Kept { text, is_quoted: true },
                Element::Maybe(words) => Fragment::Maybe(words),
            });
        }
    }

    fn many(
        &mut self,
        parameter: &Parameter,
        expansion: Many,
        state: &mut State,
        fragments: &mut Vec<Fragment>,
    ) -> Option<()> {
        let Many { list, rest, is_quoted, is_joined } = expansion;
        let (list, rest) = match &parameter.operation {
            Operation::Value => (list, rest),
            Operation::Length => {
                let count = match rest {
                    None => Text::from(list.len().to_string()),
                    Some(unknown) => Unknown::new(Shape::Word, unknown.needs).into(),
                };
                fragments.push(fragment(count, is_quoted));
                return Some(());
            }
            Operation::Substring { offset, length } if rest.is_none() => {
                match self.slice(parameter, &list, offset, length.as_ref(), state)? {
                    Some(list) => (list, None),
                    None => (Vec::new(), Some(Unknown::new(Shape::Any, Needs::thing("a part of a list")))),
                }
            }
            Operation::Default { .. } if list.is_empty() && rest.is_none() => {
                fragments.extend(self.choose(None, &parameter.operation, is_quoted, state)?);
                return Some(());
            }
            Operation::Alternative { with_colon: false, .. } if rest.is_none() => {
                let value = list.first().cloned();
                fragments.extend(self.choose(value, &parameter.operation, is_quoted, state)?);
                return Some(());
            }
            Operation::Default { .. } if rest.is_none() && list.iter().any(Text::is_filled) => (list, None),
            _ => (Vec::new(), Some(Unknown::new(Shape::Any, Needs::answer("what braces make of a list")))),
        };
        if is_joined && is_quoted {
            fragments.push(Fragment::Kept { text: self.joined(&list, rest.as_ref())?, is_quoted: true });
            return Some(());
        }
        let has_words = !list.is_empty();
        for (index, text) in list.into_iter().enumerate() {
            if index > 0 {
                fragments.push(Fragment::Break);
            }
            fragments.push(fragment(text, is_quoted));
        }
        if let Some(rest) = rest {
            // The unknown values that follow are separate words.
            fragments.extend(has_words.then_some(Fragment::Break));
            fragments.push(Fragment::Any(rest));
        }
        Some(())
    }

    /// Joins values with spaces, as `"$*"` does; `None` if the budget is exhausted.
    fn joined(&self, values: &[Text], unknown_tail: Option<&Unknown>) -> Option<Text> {
        let mut whole = Text::default();
        for (index, text) in values.iter().enumerate() {
            if index > 0 {
                whole.push_str(" ");
            }
            self.extend(&mut whole, text).then_some(())?;
        }
        if let Some(unknown) = unknown_tail {
            whole.push(&Unknown::new(unknown.shape.max(Shape::Line), unknown.needs.clone()).into());
        }
        Some(whole)
    }

    /// Expands `${LIST[@]:offset:length}`. Returns `Some(None)` if a bound is unknown, and `None` if the execution path
    /// ends.
    fn slice(
        &mut self,
        parameter: &Parameter,
        list: &[Text],
        offset: &Word,
        length: Option<&Word>,
        state: &mut State,
    ) -> Option<Option<Vec<Text>>> {
        let mut whole = list.to_vec();
        if parameter.name == "@" || parameter.name == "*" {
            whole.insert(0, state.parameters.zero.clone());
        }
        let Some(start) = self.index(offset, whole.len(), state)? else { return Some(None) };
        let count = match length {
            None => whole.len(),
            Some(length) => {
                let text = self.expand_text(length, state)?;
                match self.evaluate(&text, state).and_then(|count| usize::try_from(count).ok()) {
                    Some(count) => count,
                    None => return Some(None),
                }
            }
        };
        Some(Some(whole.into_iter().skip(start).take(count).collect()))
    }

    /// Expands `word` to a glob pattern, and charges the budget for matching the pattern anywhere in `subject`.
    pub(super) fn pattern_for(&mut self, subject: &Text, word: &Word, state: &mut State) -> Option<Pattern> {
        let pattern = self.pattern(word, state)?;
        let is_within_budget = self.read_through([subject]) && self.world.meter().work(pattern.work_on(subject));
        is_within_budget.then_some(pattern)
    }

    /// Expands `word` to a glob pattern.
    pub(super) fn pattern(&mut self, word: &Word, state: &mut State) -> Option<Pattern> {
        Some(Pattern::new(&self.pattern_fragments(word, state)?, self.dialect))
    }

    /// Expands `word` to the fragments of a glob pattern, without field splitting or pathname expansion.
    pub(super) fn pattern_fragments(&mut self, word: &Word, state: &mut State) -> Option<Vec<pattern::Fragment>> {
        let mut parts = Vec::new();
        for fragment in self.fragments(&word.parts, state)? {
            parts.push(match fragment {
                Fragment::Kept { text, is_quoted: true } => pattern::Fragment::quoted(text),
                Fragment::Kept { text, is_quoted: false } => pattern::Fragment::bare(text),
                Fragment::Split(text) => pattern::Fragment::expanded(text),
                Fragment::Break => pattern::Fragment::quoted(" "),
                Fragment::Maybe(_) => pattern::Fragment::expanded(Text::any(Needs::thing("the elements of an array"))),
                Fragment::Any(unknown) => pattern::Fragment::expanded(Text::any(unknown.needs)),
            });
        }
        Some(parts)
    }
}

/// Returns true if neither the script nor the container sets a variable. If the expansion has no default, the script
/// may rely on a value from outside the manifest, so the variable counts as unset only by an assumption.
fn is_unset(parameter: &Parameter, state: &State, world: &dyn World) -> bool {
    let name = parameter.name.as_str();
    let is_inherited = !state.variables.contains_key(name) && state.hidden_variables.is_none();
    is_inherited && ((has_default(&parameter.operation) && world.lacks_variable(name)) || world.assumes_unset(name))
}

/// Returns true if the operation in `${…}` defines the result for an unset variable, like `:-`, `:=` and `:+`.
fn has_default(operation: &Operation) -> bool {
    matches!(operation, Operation::Default { .. } | Operation::Assign { .. } | Operation::Alternative { .. })
}

/// The values of `$@`, `$*` or an array, with the quoting that decides how they become words.
struct Many {
    list: Vec<Text>,
    rest: Option<Unknown>,
    is_quoted: bool,
    is_joined: bool,
}

pub(super) fn fragment(text: Text, is_quoted: bool) -> Fragment {
    if is_quoted { Fragment::Kept { text, is_quoted: true } } else { Fragment::Split(text) }
}

/// Returns the value of a special or positional parameter such as `$?` or `$1`. Returns `Some(None)` if the parameter
/// is unset, and `None` if `name` is an ordinary variable.
pub(super) fn special(name: &str, state: &State, dialect: Dialect) -> Option<Option<Text>> {
    let number = |needs: Needs| Some(Some(Unknown::new(Shape::Word, needs).into()));
    match name {
        "0" => Some(Some(state.parameters.zero.clone())),
        "#" if state.parameters.rest.is_none() => Some(Some(Text::from(state.parameters.list.len().to_string()))),
        "#" => number(Needs::thing("the number of words that the start script was given")),
        "?" if last_status(state, dialect) == Status::Success => Some(Some(Text::from("0"))),
        "?" | "$" | "PPID" => number(Needs::thing("a number")),
        "-" | "!" => Some(Some(Text::any(Needs::answer("what the shell knows of itself")))),
        _ if name.bytes().all(|byte| byte.is_ascii_digit()) => {
            let index = name.parse::<usize>().ok()?.checked_sub(1)?;
            Some(match (state.parameters.list.get(index), &state.parameters.rest) {
                (Some(text), _) => Some(text.clone()),
                (None, None) => None,
                (None, Some(unknown)) => Some(Text::from(unknown.clone())),
            })
        }
        _ => None,
    }
}

/// Returns the status that `$?` expands to. Earlier command substitutions in the same command set `$?` in bash, but not
/// in dash.
pub(super) fn last_status(state: &State, dialect: Dialect) -> Status {
    match (state.substituted, dialect) {
        (Some(substituted), Dialect::Bash) => substituted,
        (Some(substituted), Dialect::Posix) if substituted != state.status => Status::Unknown,
        _ => state.status,
    }
}

/// Returns `Some(true)` if a value is set, and also non-empty if `must_be_non_empty`; `None` if that is unknown.
pub(super) fn is_given(value: Option<&Text>, must_be_non_empty: bool) -> Option<bool> {
    let Some(text) = value else { return Some(false) };
    if text.known().is_some() {
        return Some(!must_be_non_empty || !text.is_empty());
    }
    text.is_filled().then_some(true)
}

/// Returns an array element; `None` if it is unset. The value is unknown if `index` is `None` or an optional element
/// precedes the index.
pub(super) fn element_at(array: &[Element], index: Option<usize>, array_name: &str) -> Option<Text> {
    let leading = arrays::leading(array);
    match index {
        Some(index) if index < leading.len() => leading.into_iter().nth(index),
        Some(_) if leading.len() == array.len() => None,
        _ => Some(Text::any(Needs::thing("an element of {}").with(array_name))),
    }
}

fn element_of(needs: Needs, array_name: &str, interpreter: &Interpreter) -> Text {
    Text::from(Unknown::new(Shape::Any, needs)).within(interpreter.world.shape_of_variable(array_name))
}
