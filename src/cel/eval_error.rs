//! The errors that evaluating a CEL expression can produce.

/// The reason why evaluating a CEL expression failed. It never contains a field's value, which might be a secret.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum EvalError {
    /// A condition evaluated to a value that is not a bool.
    #[error("it is neither true nor false")]
    NotBool,
    /// A message expression evaluated to a value that is not a string.
    #[error("it is not a string")]
    NotString,
    /// The expression read this field, whose value is unknown in the model.
    #[error("{0} could not be determined")]
    Unseen(String),
    /// A webhook's match condition read this field, which the object lacks.
    #[error("the object has no `{0}`")]
    MissingField(String),
    /// There is no variable or function of this name.
    #[error("`{0}` is not known here")]
    Undeclared(String),
    /// The right operand of `/` or `%` was zero.
    #[error("it divides by zero")]
    DivisionByZero,
    /// Arithmetic overflowed.
    #[error("a number is too large")]
    Overflow,
    /// An index is outside its list.
    #[error("a list has no such entry")]
    IndexOutOfBounds,
    /// The function of this name could not handle its argument.
    #[error("`{0}` can't read its argument")]
    Argument(String),
    /// A custom rule's expression failed for a reason that no other variant covers, such as operands of mismatched
    /// types.
    #[error("its values don't fit together")]
    Mismatch,
    /// A webhook's match condition failed for a reason that no other variant covers, such as a value of the wrong type.
    #[error("a value is of another type than it expects")]
    UnexpectedType,
}
