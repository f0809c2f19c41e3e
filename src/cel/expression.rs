//! Compiles and evaluates one CEL expression. Its size is limited before parsing, and its types and cost are checked
//! before it can run.

use std::collections::BTreeSet;
use std::{fmt, thread};

use cel::common::ast::SourceInfo;
use cel::common::types::{CelBool, CelString};
use cel::common::value::CowVal;
use cel::{Context, ExecutionError, IdedExpr, Value};

use super::checker::{ExpressionRole, TypeChecker, infer_non_null_paths};
use super::compile_error::{CompileError, TextPosition};
use super::eval_error::EvalError;
use super::language::CelLanguage;
use super::rewrite::{rewrite_has_macros_as_null_checks, rewrite_map_lookups_as_field_selections};
use super::syntax::explain_syntax_error;
use super::types::Type;

/// The greatest allowed length of a CEL expression's text, in bytes.
const MAX_EXPRESSION_BYTES: usize = 2048;
/// The most tokens in an expression. At worst each token adds a level of nesting to the parser's stack.
const MAX_TOKENS: usize = 600;
/// The parser thread's stack size: ten times what the deepest expression of `MAX_TOKENS` tokens used in a debug build.
const PARSER_STACK_BYTES: usize = 32 << 20;
/// The most interpreter steps that one evaluation may take.
pub(crate) const MAX_COST: u64 = 100_000;

/// A CEL expression that has been parsed and type-checked.
pub(crate) struct CelExpression {
    node: IdedExpr,
    /// The most interpreter steps that one evaluation can take.
    pub(crate) cost: u64,
    /// The names of the model's facts that the expression reads. Any of these may be unknown at run time.
    facts: BTreeSet<&'static str>,
    /// The map keys that the expression reads.
    pub(crate) keys: BTreeSet<String>,
    /// The field paths that are certainly non-null if the expression evaluates to false.
    non_null_paths_if_false: BTreeSet<String>,
}

impl fmt::Debug for CelExpression {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter
            .debug_struct("Expression")
            .field("cost", &self.cost)
            .field("facts", &self.facts)
            .finish_non_exhaustive()
    }
}

impl CelExpression {
    /// Parses and type-checks a condition, which must evaluate to a bool.
    pub(crate) fn compile_condition(language: &CelLanguage, text: &str) -> Result<Self, CompileError> {
        Self::compile(language, text, ExpressionRole::Condition, None)
    }

    /// Parses and type-checks a message expression, which is evaluated only if `condition` is false.
    pub(crate) fn compile_message(language: &CelLanguage, text: &str, condition: &Self) -> Result<Self, CompileError> {
        Self::compile(language, text, ExpressionRole::Message, Some(condition))
    }

    /// Compiles an expression on a separate thread. The third-party parser recurses for each token, so it needs a large
    /// stack. If it panics, the panic becomes a `CompileError`.
    fn compile(
        language: &CelLanguage,
        text: &str,
        used_for: ExpressionRole,
        rule_condition: Option<&Self>,
    ) -> Result<Self, CompileError> {
        reject_empty_or_oversized_expression(language, text)?;
        let failed = || CompileError::without_position("it can't be read");
        thread::scope(|scope| {
            let parser = thread::Builder::new().stack_size(PARSER_STACK_BYTES);
            let parser_thread = parser
                .spawn_scoped(scope, || Self::parse_and_type_check(language, text, used_for, rule_condition))
                .map_err(|_| failed())?;
            parser_thread.join().map_err(|_| failed())?
        })
    }

    fn parse_and_type_check(
        language: &CelLanguage,
        text: &str,
        used_for: ExpressionRole,
        rule_condition: Option<&Self>,
    ) -> Result<Self, CompileError> {
        let parsed = language.build_parser().parse_with_source_info(text);
        let (mut node, source) =
            parsed.map_err(|errors| explain_syntax_error(text, &errors, language.schema.example))?;
        rewrite_map_lookups_as_field_selections(&mut node, language.schema.fields);
        let non_null_paths =
            rule_condition.map(|condition| condition.non_null_paths_if_false.clone()).unwrap_or_default();
        let mut checker = TypeChecker::new(language, used_for);
        let checked = checker.check_root_expression(&node, non_null_paths).map_err(|error| CompileError {
            at: find_node_position(text, &source, error.node),
            what: error.format_message(used_for),
        })?;
        match (used_for, &checked.ty) {
            (ExpressionRole::Condition, Type::Bool) | (ExpressionRole::Message, Type::Text(_)) => {}
            (ExpressionRole::Condition, ty) => {
                return Err(CompileError::without_position(format!("must be a bool, found {ty}")));
            }
            (ExpressionRole::Message, ty) => {
                return Err(CompileError::without_position(format!("a message is a string, this is {ty}")));
            }
        }
        if checked.cost > MAX_COST {
            return Err(build_too_expensive_error(language, checked.cost));
        }
        let set_where_false = infer_non_null_paths(&node, false);
        rewrite_has_macros_as_null_checks(&mut node);
        let expression = Self {
            node,
            cost: checked.cost,
            facts: checker.facts,
            keys: checker.keys,
            non_null_paths_if_false: set_where_false,
        };
        expression.reject_if_sample_models_give_type_error(language, rule_condition)?;
        Ok(expression)
    }

    /// Evaluates the expression on the schema's sample models, and rejects it if that gives a type error. A message
    /// expression is evaluated only on the samples for which its `condition` is false.
    fn reject_if_sample_models_give_type_error(
        &self,
        language: &CelLanguage,
        condition: Option<&Self>,
    ) -> Result<(), CompileError> {
        for sample in (language.schema.samples)() {
            let context = language.build_evaluation_context(&sample.model, &sample.unseen);
            let is_evaluated = condition.is_none_or(|condition| condition.evaluate_to_bool(&context) == Ok(false));
            if is_evaluated && self.find_evaluation_error(&context).is_some_and(|error| is_type_error(&error)) {
                let variable = language.schema.variable;
                let message = format!("its values don't fit together on a {variable} {}", sample.name);
                return Err(CompileError::without_position(message));
            }
        }
        Ok(())
    }

    /// Evaluates the expression as a condition, and returns true if the model in `context` satisfies it.
    pub(crate) fn evaluate_to_bool(&self, context: &Context) -> Result<bool, EvalError> {
        let value = self.evaluate(context)?;
        value.downcast_ref::<CelBool>().map(|bool| *bool.inner()).ok_or(EvalError::NotBool)
    }

    /// Evaluates a message expression to its text.
    pub(crate) fn evaluate_to_string(&self, context: &Context) -> Result<String, EvalError> {
        let value = self.evaluate(context)?;
        value.downcast_ref::<CelString>().map(|text| text.inner().to_owned()).ok_or(EvalError::NotString)
    }

    /// Returns true if the expression reads the model's fact of this name.
    pub(crate) fn reads_fact(&self, fact_name: &str) -> bool {
        self.facts.contains(fact_name)
    }

    fn evaluate<'a, 'v>(&'a self, context: &'a Context<'_, 'v>) -> Result<CowVal<'a, 'v>, EvalError> {
        Value::resolve_val(&self.node, context).map_err(|error| to_eval_error(&error))
    }

    fn find_evaluation_error(&self, context: &Context) -> Option<ExecutionError> {
        Value::resolve_val(&self.node, context).err()
    }
}

fn build_too_expensive_error(language: &CelLanguage, cost: u64) -> CompileError {
    let variable = language.schema.variable;
    let rounds = match language.schema.name_and_max_length_of_first_list_of_objects() {
        Some((name, max_length)) => format!(", where each over {name} counts {max_length} rounds,"),
        None => String::new(),
    };
    CompileError::without_position(format!(
        "it could take {cost} steps on a large {variable}; at most {MAX_COST} are allowed: put fewer loops within one \
         another{rounds} or make several rules of it"
    ))
}

fn reject_empty_or_oversized_expression(language: &CelLanguage, text: &str) -> Result<(), CompileError> {
    let refuse = |message: String| Err(CompileError::without_position(message));
    if text.trim().is_empty() {
        let example = language.schema.example;
        return refuse(format!("it is empty; write what has to hold, such as has({example})"));
    }
    if text.len() > MAX_EXPRESSION_BYTES {
        return refuse(format!("it has {} bytes; at most {MAX_EXPRESSION_BYTES} are allowed", text.len()));
    }
    let pairs = std::iter::once(' ').chain(text.chars()).zip(text.chars());
    let tokens = pairs.filter(|(before, letter)| starts_token(*before, *letter)).count();
    if tokens > MAX_TOKENS {
        return refuse(format!("it has {tokens} words and marks; at most {MAX_TOKENS} are allowed"));
    }
    Ok(())
}

/// Returns true if `current` begins a new token, given the character before it.
fn starts_token(previous: char, current: char) -> bool {
    let is_word = |letter: char| letter.is_alphanumeric() || letter == '_';
    let continues_word = is_word(previous) && is_word(current);
    !current.is_whitespace() && !continues_word
}

/// Returns the position of a syntax node in the expression's text.
fn find_node_position(text: &str, source: &SourceInfo, node_id: u64) -> Option<TextPosition> {
    let start = usize::try_from(source.offset_for(node_id)?.0).ok()?;
    Some(TextPosition::from_char_offset(text, start))
}

/// Converts the interpreter's error to an `EvalError`, and drops any values in it because they might be secrets.
fn to_eval_error(error: &ExecutionError) -> EvalError {
    match error {
        ExecutionError::NoSuchKey(field) => EvalError::Unseen(field.to_string()),
        ExecutionError::DivisionByZero(_) | ExecutionError::RemainderByZero(_) => EvalError::DivisionByZero,
        ExecutionError::Overflow(_, _, _) => EvalError::Overflow,
        ExecutionError::IndexOutOfBounds(_) => EvalError::IndexOutOfBounds,
        ExecutionError::FunctionError { function, .. } => EvalError::Argument(function.clone()),
        _ => EvalError::Mismatch,
    }
}

/// Returns true for a type error, which the type checker should have prevented.
fn is_type_error(error: &ExecutionError) -> bool {
    !matches!(
        error,
        ExecutionError::NoSuchKey(_)
            | ExecutionError::DivisionByZero(_)
            | ExecutionError::RemainderByZero(_)
            | ExecutionError::Overflow(_, _, _)
            | ExecutionError::IndexOutOfBounds(_)
            | ExecutionError::FunctionError { .. }
    )
}
