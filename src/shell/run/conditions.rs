//! Runs the shell's conditions (`case`, `[[ … ]]` and `((…))`), and gives `test` access to the container's files.

use super::arrays::ArrayElement;
use super::interpreter::Interpreter;
use super::parameters::read_last_exit_status;
use super::paths::{ResolvedPath, resolve_absolute_path};
use super::state::{ExitStatus, ShellState, VariableValue};
use super::world::{ContainerAtStartup, PathEntry};
use crate::needs::Needs;
use crate::shell::dialect::Dialect;
use crate::shell::syntax::{CaseArm, CaseArmEnd, ShellWord, WordPart};
use crate::shell::text::{PartialText, TextPiece, TextShape, UnknownPiece};
use crate::shell::tools::arithmetic::{self, ArithmeticVariables};
use crate::shell::tools::condition::{DoubleBracketWord, compute_bash_rematch, evaluate_double_bracket_condition};
use crate::shell::tools::test::FileTests;

/// The work charged to the budget for reading one variable in an arithmetic expression.
const WORK_OF_ARITHMETIC_VARIABLE_READ: usize = 500;

impl Interpreter<'_> {
    pub(super) fn run_case(&mut self, subject: &ShellWord, arms: &[CaseArm], mut state: ShellState) -> Vec<ShellState> {
        let Some(subject) = self.expand_word_without_splitting(subject, &mut state) else { return Vec::new() };
        self.run_case_arms_that_may_match(&subject, arms, state)
    }

    /// Runs each `case` arm that may match, up to the first arm that certainly matches. Returns the final state of each
    /// execution path.
    fn run_case_arms_that_may_match(
        &mut self,
        subject: &PartialText,
        arms: &[CaseArm],
        mut state: ShellState,
    ) -> Vec<ShellState> {
        let mut ends = Vec::new();
        for (index, arm) in arms.iter().enumerate() {
            let remaining_arms = arms.get(index..).unwrap_or_default();
            match self.subject_matches_case_arm(subject, arm, &mut state) {
                None => return self.join_states_if_over_path_limit(ends),
                Some(Some(true)) => {
                    ends.extend(self.run_first_case_arm_and_fall_throughs(subject, remaining_arms, state));
                    return self.join_states_if_over_path_limit(ends);
                }
                Some(Some(false)) => {}
                Some(None) => {
                    let unmatched = self.clone_state_and_charge_budget(&state);
                    ends.extend(self.run_first_case_arm_and_fall_throughs(subject, remaining_arms, state));
                    state = unmatched;
                }
            }
        }
        ends.push(ShellState { status: ExitStatus::Success, ..state });
        self.join_states_if_over_path_limit(ends)
    }

    /// Returns `Some(Some(true))` if `subject` matches a pattern of the arm, `Some(None)` if that is unknown, and
    /// `None` if the execution path ends.
    fn subject_matches_case_arm(
        &mut self,
        subject: &PartialText,
        arm: &CaseArm,
        state: &mut ShellState,
    ) -> Option<Option<bool>> {
        let mut answer = Some(false);
        for pattern in &arm.patterns {
            match self.subject_matches_pattern(subject, pattern, state)? {
                Some(true) => return Some(Some(true)),
                Some(false) => {}
                None => answer = None,
            }
        }
        Some(answer)
    }

    /// Runs the first of `arms`, and the later arms that `;&` or `;;&` leads to.
    fn run_first_case_arm_and_fall_throughs(
        &mut self,
        subject: &PartialText,
        arms: &[CaseArm],
        mut state: ShellState,
    ) -> Option<ShellState> {
        // The first command of the arm still sees the `$?` from before the `case`.
        let is_empty = arms.first().is_none_or(|arm| arm.body.is_empty());
        state.status = if is_empty { ExitStatus::Success } else { read_last_exit_status(&state, self.dialect) };
        for (index, arm) in arms.iter().enumerate() {
            state = self.run_list(&arm.body, state)?;
            match arm.end {
                CaseArmEnd::Leave => break,
                CaseArmEnd::FallThrough => {}
                CaseArmEnd::TryNext => {
                    let rest = arms.get(index + 1..).unwrap_or_default();
                    return self.run_within_depth_limit(|runner| {
                        let ends = runner.run_case_arms_that_may_match(subject, rest, state);
                        runner.join_all_states(ends)
                    });
                }
            }
        }
        Some(state)
    }

    /// Returns `Some(Some(true))` if `subject` matches `pattern`, `Some(None)` if that is unknown, and `None` if the
    /// execution path ends.
    pub(super) fn subject_matches_pattern(
        &mut self,
        subject: &PartialText,
        pattern: &ShellWord,
        state: &mut ShellState,
    ) -> Option<Option<bool>> {
        let pattern = self.expand_to_glob_pattern(pattern, state)?;
        self.world.budget_meter().work(pattern.estimate_match_work(subject)).then_some(())?;
        Some(pattern.matches(subject))
    }

    /// Runs `[[ … ]]`; `None` if the execution path ends. Under `sh` the exit status is unknown, because dash lacks
    /// this syntax.
    pub(super) fn run_double_bracket_test(&mut self, words: &[ShellWord], mut state: ShellState) -> Option<ShellState> {
        let answer = match self.dialect {
            Dialect::Bash => self.evaluate_double_bracket_test(words, &mut state)?,
            Dialect::Posix => None,
        };
        Some(ShellState { status: ExitStatus::from_success(answer), ..state })
    }

    /// Runs the arithmetic command `(( … ))`; `None` if the execution path ends.
    pub(super) fn run_arithmetic_command(&mut self, word: &ShellWord, mut state: ShellState) -> Option<ShellState> {
        let text = self.expand_word_without_splitting(word, &mut state)?;
        let value = self.evaluate_arithmetic(&text, &mut state);
        let status = match self.dialect {
            Dialect::Bash => ExitStatus::from_success(value.map(|value| value != 0)),
            Dialect::Posix => ExitStatus::Unknown,
        };
        Some(ShellState { status, ..state })
    }

    /// Expands `$(( … ))` to a number, which may be unknown; `None` if the execution path ends.
    pub(super) fn expand_arithmetic(&mut self, word: &ShellWord, state: &mut ShellState) -> Option<PartialText> {
        let text = self.expand_word_without_splitting(word, state)?;
        if let Some(number) = self.evaluate_arithmetic(&text, state) {
            return Some(PartialText::from(number.to_string()));
        }
        let subtracts =
            text.pieces().iter().any(|piece| matches!(piece, TextPiece::Known(known) if known.contains(['-', '~'])));
        let shape = if subtracts { TextShape::Field } else { TextShape::Word };
        Some(UnknownPiece::new(shape, Needs::thing("a number that the start script computes")).into())
    }

    /// Returns the value of an arithmetic expression; `None` if the value is unknown.
    pub(super) fn evaluate_arithmetic(&mut self, expression: &PartialText, state: &mut ShellState) -> Option<i64> {
        let mut variables = StateVariables { world: self.world, state };
        let number = arithmetic::evaluate_arithmetic(expression, &mut variables, self.dialect);
        if number.is_none() {
            // The shell exits on an operand that is not a number, and on an unset variable under `set -u`.
            self.record_that_child_shell_may_exit_with_failure(state);
        }
        number
    }

    /// Evaluates bash's `[[ … ]]`. Returns `Some(None)` if the result is unknown, and `None` if the execution path
    /// ends.
    fn evaluate_double_bracket_test(&mut self, words: &[ShellWord], state: &mut ShellState) -> Option<Option<bool>> {
        let mut expanded = Vec::new();
        for word in words {
            let is_bare = matches!(word.parts.as_slice(), [WordPart::Bare(_)]);
            expanded.push(DoubleBracketWord { fragments: self.expand_to_glob_pattern_parts(word, state)?, is_bare });
        }
        if words.iter().any(|word| word.as_unquoted_literal() == Some("=~")) {
            let groups = match compute_bash_rematch(&expanded) {
                Some(groups) => VariableValue::Array(groups.into_iter().map(ArrayElement::Certain).collect()),
                None => VariableValue::UnknownArray(Needs::answer("what `=~` matched")),
            };
            state.set_variable("BASH_REMATCH", groups, self.world);
        }
        let before = self.clone_state_and_charge_budget(state);
        let files = FileTestsOnShellState { world: self.world, state: &before };
        let mut variables = StateVariables { world: self.world, state };
        Some(evaluate_double_bracket_condition(&expanded, &files, &mut variables).is_success())
    }
}

/// An adapter that gives arithmetic expressions access to the shell's variables.
struct StateVariables<'w, 's> {
    world: &'w dyn ContainerAtStartup,
    state: &'s mut ShellState,
}

impl ArithmeticVariables for StateVariables<'_, '_> {
    fn get(&self, name: &str) -> arithmetic::ArithmeticVariableValue {
        // Each read is charged to the budget, because a value may itself be an expression with more variables.
        if !self.world.budget_meter().work(WORK_OF_ARITHMETIC_VARIABLE_READ) {
            return arithmetic::ArithmeticVariableValue::Unknown;
        }
        match self.state.read_variable(name, self.world) {
            VariableValue::Text(text) => arithmetic::ArithmeticVariableValue::Set(text),
            VariableValue::Unset if self.state.options.nounset == Some(false) => {
                arithmetic::ArithmeticVariableValue::Unset
            }
            VariableValue::Unset | VariableValue::Array(_) | VariableValue::UnknownArray(_) => {
                arithmetic::ArithmeticVariableValue::Unknown
            }
        }
    }

    /// Leaves the variables unchanged, although the expression has an unknown operand. That operand is assumed to be a
    /// number, because most shells would exit on an operand that assigns variables.
    fn mark_all_unknown(&mut self) {}

    fn set(&mut self, name: &str, value: Option<i64>) {
        let text = match value {
            Some(number) => PartialText::from(number.to_string()),
            None => UnknownPiece::new(
                TextShape::Field,
                Needs::thing("the value of {}, which the start script computes").with(name),
            )
            .into(),
        };
        self.state.set_variable(name, VariableValue::Text(text), self.world);
    }
}

/// An adapter that gives the file tests of `test` access to the container's files.
pub(super) struct FileTestsOnShellState<'w, 's> {
    pub(super) world: &'w dyn ContainerAtStartup,
    pub(super) state: &'s ShellState,
}

impl FileTestsOnShellState<'_, '_> {
    fn look_up_path_if_resolvable(&self, path: &str) -> Option<PathEntry> {
        match resolve_absolute_path(&PartialText::from(path), self.state) {
            ResolvedPath::Known(path) => Some(self.state.files.look_up_path(&path, self.world)),
            ResolvedPath::Unknown(_) => None,
        }
    }
}

impl FileTests for FileTestsOnShellState<'_, '_> {
    fn exists(&self, path: &str) -> Option<bool> {
        match self.look_up_path_if_resolvable(path)? {
            PathEntry::File(_) | PathEntry::Folder => Some(true),
            PathEntry::Missing => Some(false),
            PathEntry::Unknown(_) => None,
        }
    }

    fn is_file(&self, path: &str) -> Option<bool> {
        match self.look_up_path_if_resolvable(path)? {
            PathEntry::File(_) => Some(true),
            PathEntry::Folder | PathEntry::Missing => Some(false),
            PathEntry::Unknown(_) => None,
        }
    }

    fn is_folder(&self, path: &str) -> Option<bool> {
        match self.look_up_path_if_resolvable(path)? {
            PathEntry::Folder => Some(true),
            PathEntry::File(_) | PathEntry::Missing => Some(false),
            PathEntry::Unknown(_) => None,
        }
    }

    fn is_non_empty_file(&self, path: &str) -> Option<bool> {
        match self.look_up_path_if_resolvable(path)? {
            PathEntry::File(content) => match content.text_if_present_on_all_branches() {
                Some(text) if text.is_empty() => Some(false),
                Some(text) if text.is_certainly_non_empty() => Some(true),
                _ => None,
            },
            PathEntry::Missing => Some(false),
            PathEntry::Folder | PathEntry::Unknown(_) => None,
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

    fn is_symlink(&self, path: &str) -> Option<bool> {
        self.exists(path).filter(|exists| !exists)
    }
}
