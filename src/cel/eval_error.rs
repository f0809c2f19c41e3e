//! Why an expression has no answer.

/// Why an expression has no answer. It never holds a value that was read: that might be a secret.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum EvalError {
    /// A condition gave something other than a bool.
    #[error("it is neither true nor false")]
    NotBool,
    /// A message gave something other than a string.
    #[error("it is not a string")]
    NotString,
    /// The model does not know this field.
    #[error("{0} could not be determined")]
    Unseen(String),
    /// The object under a match condition lacks this field.
    #[error("the object has no `{0}`")]
    MissingField(String),
    /// There is no variable or function of this name.
    #[error("`{0}` is not known here")]
    Undeclared(String),
    /// By `/` or `%`.
    #[error("it divides by zero")]
    DivisionByZero,
    /// Arithmetic overflowed.
    #[error("a number is too large")]
    Overflow,
    /// An index is outside its list.
    #[error("a list has no such entry")]
    IndexOutOfBounds,
    /// This function failed.
    #[error("`{0}` can't read its argument")]
    Argument(String),
    /// Any other failure of a custom rule.
    #[error("its values don't fit together")]
    Mismatch,
    /// Any other failure of a match condition.
    #[error("a value is of another type than it expects")]
    UnexpectedType,
}
