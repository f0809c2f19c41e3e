//! Checks and runs CEL expressions over one JSON variable, within limits on their size and steps.
//!
//! This module has no Redis-specific code. The caller supplies a [`CelSchema`], which describes the variable, its
//! fields and sample models for testing expressions, and a [`QuantityFormat`], which parses and formats quantities.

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
