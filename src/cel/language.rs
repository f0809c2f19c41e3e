//! The parser and the evaluation context for CEL expressions over one schema.

use std::sync::Arc;

use cel::parser::Parser;
use cel::{Context, Env};
use serde_json::Value;

use super::functions::{self, QuantityFormat};
use super::schema::CelSchema;
use super::values;

/// The parser's recursion limit, which is far below the depth that would overflow a thread's stack.
const MAX_PARSER_DEPTH: u16 = 32;

/// A CEL environment, together with the schema of the variable that expressions read.
pub(crate) struct CelLanguage {
    pub(crate) schema: CelSchema,
    /// Parses a quantity such as `512Mi` to whole units, such as bytes.
    pub(crate) parse_quantity: fn(&str) -> Option<i64>,
    env: Arc<Env>,
}

impl CelLanguage {
    pub(crate) fn new<A: QuantityFormat>(schema: CelSchema) -> Self {
        Self { schema, parse_quantity: A::parse, env: Arc::new(functions::build_cel_environment::<A>()) }
    }

    /// Returns a parser that expands CEL's macros, such as `has` and `all`, and limits the nesting.
    pub(crate) fn build_parser(&self) -> Parser {
        self.env.parser().max_recursion_depth(MAX_PARSER_DEPTH)
    }

    /// Builds the context in which expressions read `model`. Reading one of the `unknown_facts` gives an error.
    pub(crate) fn build_evaluation_context<'v>(&self, model: &'v Value, unknown_facts: &[&str]) -> Context<'v, 'v> {
        let mut context = Context::with_env(Arc::clone(&self.env));
        context.add_variable_as_val(
            self.schema.variable,
            values::convert_model_to_cel_value(self.schema.fields, model, unknown_facts),
        );
        context
    }
}
