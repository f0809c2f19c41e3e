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
pub(crate) use self::expression::CelExpression;
pub(crate) use self::functions::QuantityFormat;
pub(crate) use self::language::CelLanguage;
pub(crate) use self::schema::{
    CelSchema, FieldType, MAX_NAME_BYTES, SampleModel, SchemaField, non_null_field, nullable_field,
    unknown_if_fact_is_unknown, unknown_if_value_equals, with_allowed_values,
};

#[cfg(test)]
mod tests;
