//! The interface through which an arithmetic expression reads and assigns shell variables.

use crate::shell::text::PartialText;

/// The maximum length of an arithmetic expression, in bytes.
pub(super) const MAX_EXPRESSION_BYTES: usize = 1 << 12;

/// The value of a shell variable in an arithmetic expression. An unknown text is assumed to assign no variable when it
/// is evaluated.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum ArithmeticVariableValue {
    Unset,
    Set(PartialText),
    /// The variable may be set or unset.
    Unknown,
}

/// The shell variables that an arithmetic expression reads and assigns.
pub(crate) trait ArithmeticVariables {
    /// Returns the value of the variable `name`.
    fn get(&self, name: &str) -> ArithmeticVariableValue;
    /// Assigns `value` to the variable `name`; `None` assigns an unknown number.
    fn set(&mut self, name: &str, value: Option<i64>);
    /// Makes all variables unknown, because the expression contains unknown text that may assign any of them.
    fn mark_all_unknown(&mut self);
}
