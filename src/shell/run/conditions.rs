//! `case`, `[[ … ]]`, `((…))` and `test`.

use super::arrays::Element;
use super::interpreter::Interpreter;
use super::parameters::last_status;
use super::paths::{Path, absolute};
use super::state::{State, Status, Value};
use super::world::{AtPath, World};
use crate::needs::Needs;
use crate::shell::dialect::Dialect;
use crate::shell::syntax::{Arm, ArmEnd, Part, Word};
use crate::shell::text::{Piece, Shape, Text, Unknown};
use crate::shell::tools::arithmetic::{self, Variables};
use crate::shell::tools::condition::{ConditionWord, evaluate_condition, matched_groups};
use crate::shell::tools::test::FileTests;

/// The work charged to the budget for reading one variable in an arithmetic expression.
const WORK_OF_VALUE: usize = 500;

impl Interpreter<'_> {
    pub(super) fn run_case(&mut self, subject: &Word, arms: &[Arm], mut state: State) -> Vec<State> {
        let Some(subject) = self.expand_text(subject, &mut state) else { return Vec::new() };
        self.run_arms(&subject, arms, state)
    }

    /// Runs each `case` arm that may match, up to the first arm that certainly matches.
    fn run_arms(&mut self, subject: &Text, arms: &[Arm], mut state: State) -> Vec<State> {
        let mut ends = Vec::new();
        for (index, arm) in arms.iter().enumerate() {
            let remaining_arms = arms.get(index..).unwrap_or_default();
            match self.selects(subject, arm, &mut state) {
                None => return self.part(ends),
                Some(Some(true)) => {
                    ends.extend(self.run_arm(subject, remaining_arms, state));
                    return self.part(ends);
                }
                Some(Some(false)) => {}
                Some(None) => {
                    let unmatched = self.fork(&state);
                    ends.extend(self.run_arm(subject, remaining_arms, state));
                    state = unmatched;
                }
            }
        }
        ends.push(State { status: Status::Success, ..state });
        self.part(ends)
    }

    /// Returns `Some(Some(true))` if `subject` matches a pattern of the arm, `Some(None)` if that is unknown, and
    /// `None` if the execution path ends.
    fn selects(&mut self, subject: &Text, arm: &Arm, state: &mut State) -> Option<Option<bool>> {
        let mut answer = Some(false);
        for pattern in &arm.patterns {
            match self.matches(subject, pattern, state)? {
                Some(true) => return Some(Some(true)),
                Some(false) => {}
                None => answer = None,
            }
        }
        Some(answer)
    }

    /// Runs the first of `arms`, and the later arms that `;&` or `;;&` leads to.
    fn run_arm(&mut self, subject: &Text, arms: &[Arm], mut state: State) -> Option<State> {
        // The first command of the arm still sees the `$?` from before the `case`.
        let is_empty = arms.first().is_none_or(|arm| arm.body.is_empty());
        state.status = if is_empty { Status::Success } else { last_status(&state, self.dialect) };
        for (index, arm) in arms.iter().enumerate() {
            state = self.run_list(&arm.body, state)?;
            match arm.end {
                ArmEnd::Leave => break,
                ArmEnd::FallThrough => {}
                ArmEnd::TryNext => {
                    let rest = arms.get(index + 1..).unwrap_or_default();
                    return self.descend(|runner| {
                        let ends = runner.run_arms(subject, rest, state);
                        runner.join_all(ends)
                    });
                }
            }
        }
        Some(state)
    }

    /// Returns `Some(Some(true))` if `subject` matches `pattern`, `Some(None)` if that is unknown, and `None` if the
    /// execution path ends.
    pub(super) fn matches(&mut self, subject: &Text, pattern: &Word, state: &mut State) -> Option<Option<bool>> {
        let pattern = self.pattern(pattern, state)?;
        self.world.meter().work(pattern.work_on(subject)).then_some(())?;
        Some(pattern.matches(subject))
    }

    /// Runs `[[ … ]]`. Under `sh` the exit status is unknown, because dash lacks this syntax.
    pub(super) fn run_condition(&mut self, words: &[Word], mut state: State) -> Option<State> {
        let answer = match self.dialect {
            Dialect::Bash => self.condition(words, &mut state)?,
            Dialect::Posix => None,
        };
        Some(State { status: Status::of(answer), ..state })
    }

    /// Runs the arithmetic command `(( … ))`.
    pub(super) fn run_arithmetic(&mut self, word: &Word, mut state: State) -> Option<State> {
        let text = self.expand_text(word, &mut state)?;
        let value = self.evaluate(&text, &mut state);
        let status = match self.dialect {
            Dialect::Bash => Status::of(value.map(|value| value != 0)),
            Dialect::Posix => Status::Unknown,
        };
        Some(State { status, ..state })
    }

    /// Expands `$(( … ))` to a number, which may be unknown.
    pub(super) fn arithmetic_text(&mut self, word: &Word, state: &mut State) -> Option<Text> {
        let text = self.expand_text(word, state)?;
        if let Some(number) = self.evaluate(&text, state) {
            return Some(Text::from(number.to_string()));
        }
        let subtracts =
            text.pieces().iter().any(|piece| matches!(piece, Piece::Known(known) if known.contains(['-', '~'])));
        let shape = if subtracts { Shape::Field } else { Shape::Word };
        Some(Unknown::new(shape, Needs::thing("a number that the start script computes")).into())
    }

    /// Returns the value of an arithmetic expression; `None` if the value is unknown.
    pub(super) fn evaluate(&mut self, expression: &Text, state: &mut State) -> Option<i64> {
        let mut variables = StateVariables { world: self.world, state };
        let number = arithmetic::evaluate(expression, &mut variables, self.dialect);
        if number.is_none() {
            // The shell exits on an operand that is not a number, and on an unset variable under `set -u`.
            self.may_fail(state);
        }
        number
    }

    /// Evaluates bash's `[[ … ]]`. Returns `Some(None)` if the result is unknown, and `None` if the execution path
    /// ends.
    fn condition(&mut self, words: &[Word], state: &mut State) -> Option<Option<bool>> {
        let mut expanded = Vec::new();
        for word in words {
            let is_bare = matches!(word.parts.as_slice(), [Part::Bare(_)]);
            expanded.push(ConditionWord { fragments: self.pattern_fragments(word, state)?, is_bare });
        }
        if words.iter().any(|word| word.bare() == Some("=~")) {
            let groups = match matched_groups(&expanded) {
                Some(groups) => Value::Array(groups.into_iter().map(Element::One).collect()),
                None => Value::AnyArray(Needs::answer("what `=~` matched")),
            };
            state.set("BASH_REMATCH", groups, self.world);
        }
        let before = self.fork(state);
        let files = StateFiles { world: self.world, state: &before };
        let mut variables = StateVariables { world: self.world, state };
        Some(evaluate_condition(&expanded, &files, &mut variables).status())
    }
}

/// An adapter that gives arithmetic expressions access to the shell's variables.
struct StateVariables<'w, 's> {
    world: &'w dyn World,
    state: &'s mut State,
}

impl Variables for StateVariables<'_, '_> {
    fn get(&self, name: &str) -> arithmetic::Value {
        // Each read is charged to the budget, because a value may itself be an expression with more variables.
        if !self.world.meter().work(WORK_OF_VALUE) {
            return arithmetic::Value::Unknown;
        }
        match self.state.value(name, self.world) {
            Value::Text(text) => arithmetic::Value::Set(text),
            Value::Unset if self.state.options.refuses_unset == Some(false) => arithmetic::Value::Unset,
            Value::Unset | Value::Array(_) | Value::AnyArray(_) => arithmetic::Value::Unknown,
        }
    }

    /// Does nothing: an unknown operand is assumed to be a number, because most shells would exit on an operand that
    /// assigns variables.
    fn forget(&mut self) {}

    fn set(&mut self, name: &str, value: Option<i64>) {
        let text = match value {
            Some(number) => Text::from(number.to_string()),
            None => {
                Unknown::new(Shape::Field, Needs::thing("the value of {}, which the start script computes").with(name))
                    .into()
            }
        };
        self.state.set(name, Value::Text(text), self.world);
    }
}

/// An adapter that gives the file tests of `test` access to the container's files.
pub(super) struct StateFiles<'w, 's> {
    pub(super) world: &'w dyn World,
    pub(super) state: &'s State,
}

impl StateFiles<'_, '_> {
    fn look_up_path(&self, path: &str) -> Option<AtPath> {
        match absolute(&Text::from(path), self.state) {
            Path::Known(path) => Some(self.state.files.look_up_path(&path, self.world)),
            Path::Unknown(_) => None,
        }
    }
}

impl FileTests for StateFiles<'_, '_> {
    fn exists(&self, path: &str) -> Option<bool> {
        match self.look_up_path(path)? {
            AtPath::File(_) | AtPath::Folder => Some(true),
            AtPath::Missing => Some(false),
            AtPath::Unknown(_) => None,
        }
    }

    fn is_file(&self, path: &str) -> Option<bool> {
        match self.look_up_path(path)? {
            AtPath::File(_) => Some(true),
            AtPath::Folder | AtPath::Missing => Some(false),
            AtPath::Unknown(_) => None,
        }
    }

    fn is_folder(&self, path: &str) -> Option<bool> {
        match self.look_up_path(path)? {
            AtPath::Folder => Some(true),
            AtPath::File(_) | AtPath::Missing => Some(false),
            AtPath::Unknown(_) => None,
        }
    }

    fn is_filled(&self, path: &str) -> Option<bool> {
        match self.look_up_path(path)? {
            AtPath::File(content) => match content.text() {
                Some(text) if text.is_empty() => Some(false),
                Some(text) if text.is_filled() => Some(true),
                _ => None,
            },
            AtPath::Missing => Some(false),
            AtPath::Folder | AtPath::Unknown(_) => None,
        }
    }

    fn is_readable(&self, path: &str) -> Option<bool> {
        self.exists(path).filter(|exists| !exists)
    }

    fn is_writable(&self, path: &str) -> Option<bool> {
        self.exists(path).filter(|exists| !exists)
    }

    fn is_executable(&self, path: &str) -> Option<bool> {
        self.exists(path).filter(|exists| !exists)
    }

    fn is_link(&self, path: &str) -> Option<bool> {
        self.exists(path).filter(|exists| !exists)
    }
}
