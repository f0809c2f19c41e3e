//! Checks and runs CEL expressions over one JSON variable, within limits on their size and steps.
//!
//! What they are about comes in as data, a [`Schema`]: the variable, its fields, samples to try each expression on. How
//! amounts are read comes in as [`Amounts`]. Nothing here knows Redis.

mod checker;
mod compile_error;
mod eval_error;
mod expression;
mod functions;
mod language;
mod rewrite;
mod schema;
mod syntax;
mod types;
mod values;

pub(crate) use self::compile_error::CompileError;
pub(crate) use self::eval_error::EvalError;
pub(crate) use self::expression::Expression;
pub(crate) use self::functions::Amounts;
pub(crate) use self::language::Language;
pub(crate) use self::schema::{
    Field, FieldType, NAME, Sample, Schema, field, nullable, one_of, unseen_as, unseen_with,
};

#[cfg(test)]
mod tests;
