//! Compiles and evaluates one CEL expression. Its size is limited before parsing, and its types and cost are checked
//! before it can run.

use std::collections::BTreeSet;
use std::{fmt, thread};

use cel::common::ast::SourceInfo;
use cel::common::types::{CelBool, CelString};
use cel::common::value::CowVal;
use cel::{Context, ExecutionError, IdedExpr, Value};

use super::checker::{Checker, Use, set_where};
use super::compile_error::{CompileError, TextPosition};
use super::eval_error::EvalError;
use super::language::Language;
use super::rewrite::{rewrite_has, rewrite_keys};
use super::syntax::explain_syntax_error;
use super::types::Type;

/// The longest expression, in bytes.
const LENGTH: usize = 2048;
/// The most tokens in an expression. At worst each token adds a level of nesting to the parser's stack.
const TOKENS: usize = 600;
/// The parser thread's stack size: ten times what the deepest expression of `MAX_TOKENS` tokens used in a debug build.
const STACK: usize = 32 << 20;
/// The most interpreter steps that one evaluation may take.
pub(crate) const COST: u64 = 100_000;

/// A CEL expression that has been parsed and type-checked.
pub(crate) struct Expression {
    node: IdedExpr,
    /// The most interpreter steps that one evaluation can take.
    pub(crate) cost: u64,
    /// The names of the model's facts that the expression reads. Any of these may be unknown at run time.
    facts: BTreeSet<&'static str>,
    /// The map keys that the expression reads.
    pub(crate) keys: BTreeSet<String>,
    /// The field paths that are certainly non-null if the expression evaluates to false.
    set_where_false: BTreeSet<String>,
}

impl fmt::Debug for Expression {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter
            .debug_struct("Expression")
            .field("cost", &self.cost)
            .field("facts", &self.facts)
            .finish_non_exhaustive()
    }
}

impl Expression {
    /// Parses and type-checks a condition, which must evaluate to a bool.
    pub(crate) fn condition(language: &Language, text: &str) -> Result<Self, CompileError> {
        Self::compile(language, text, Use::Condition, None)
    }

    /// Parses and type-checks a message expression, which is evaluated only if `condition` is false.
    pub(crate) fn message(language: &Language, text: &str, condition: &Self) -> Result<Self, CompileError> {
        Self::compile(language, text, Use::Message, Some(condition))
    }

    /// Compiles an expression on a separate thread. The third-party parser recurses for each token, so it needs a large
    /// stack. If it panics, the panic becomes a `CompileError`.
    fn compile(language: &Language, text: &str, used_for: Use, condition: Option<&Self>) -> Result<Self, CompileError> {
        check_size(language, text)?;
        let failed = || CompileError::whole("it can't be read");
        thread::scope(|scope| {
            let parser = thread::Builder::new().stack_size(STACK);
            let parser_thread = parser
                .spawn_scoped(scope, || Self::parse(language, text, used_for, condition))
                .map_err(|_| failed())?;
            parser_thread.join().map_err(|_| failed())?
        })
    }

    fn parse(language: &Language, text: &str, used_for: Use, condition: Option<&Self>) -> Result<Self, CompileError> {
        let parsed = language.parser().parse_with_source_info(text);
        let (mut node, source) =
            parsed.map_err(|errors| explain_syntax_error(text, &errors, language.schema.example))?;
        rewrite_keys(&mut node, language.schema.fields);
        let non_null_paths = condition.map(|condition| condition.set_where_false.clone()).unwrap_or_default();
        let mut checker = Checker::new(language, used_for);
        let checked = checker.check(&node, non_null_paths).map_err(|error| CompileError {
            at: find_place(text, &source, error.node),
            what: error.message(used_for),
        })?;
        match (used_for, &checked.ty) {
            (Use::Condition, Type::Bool) | (Use::Message, Type::Text(_)) => {}
            (Use::Condition, ty) => {
                return Err(CompileError::whole(format!("must be a bool, found {ty}")));
            }
            (Use::Message, ty) => return Err(CompileError::whole(format!("a message is a string, this is {ty}"))),
        }
        if checked.cost > COST {
            return Err(explain_cost(language, checked.cost));
        }
        let set_where_false = set_where(&node, false);
        rewrite_has(&mut node);
        let expression = Self { node, cost: checked.cost, facts: checker.facts, keys: checker.keys, set_where_false };
        expression.try_on_samples(language, condition)?;
        Ok(expression)
    }

    /// Evaluates the expression on the schema's sample models, and rejects it if that gives a type error. A message
    /// expression is evaluated only on the samples for which its `condition` is false.
    fn try_on_samples(&self, language: &Language, condition: Option<&Self>) -> Result<(), CompileError> {
        for sample in (language.schema.samples)() {
            let context = language.context(&sample.model, &sample.unseen);
            let is_evaluated = condition.is_none_or(|condition| condition.holds(&context) == Ok(false));
            if is_evaluated && self.error(&context).is_some_and(|error| is_of_types(&error)) {
                let variable = language.schema.variable;
                let message = format!("its values don't fit together on a {variable} {}", sample.name);
                return Err(CompileError::whole(message));
            }
        }
        Ok(())
    }

    /// Evaluates the expression as a condition, and returns true if the model in `context` satisfies it.
    pub(crate) fn holds(&self, context: &Context) -> Result<bool, EvalError> {
        let value = self.run(context)?;
        value.downcast_ref::<CelBool>().map(|bool| *bool.inner()).ok_or(EvalError::NotBool)
    }

    /// Evaluates a message expression to its text.
    pub(crate) fn text(&self, context: &Context) -> Result<String, EvalError> {
        let value = self.run(context)?;
        value.downcast_ref::<CelString>().map(|text| text.inner().to_owned()).ok_or(EvalError::NotString)
    }

    /// Returns true if the expression reads the model's fact of this name.
    pub(crate) fn reads(&self, fact_name: &str) -> bool {
        self.facts.contains(fact_name)
    }

    fn run<'a, 'v>(&'a self, context: &'a Context<'_, 'v>) -> Result<CowVal<'a, 'v>, EvalError> {
        Value::resolve_val(&self.node, context).map_err(|error| explain_run_error(&error))
    }

    fn error(&self, context: &Context) -> Option<ExecutionError> {
        Value::resolve_val(&self.node, context).err()
    }
}

fn explain_cost(language: &Language, cost: u64) -> CompileError {
    let variable = language.schema.variable;
    let rounds = match language.schema.list_of_objects() {
        Some((name, max_length)) => format!(", where each over {name} counts {max_length} rounds,"),
        None => String::new(),
    };
    CompileError::whole(format!(
        "it could take {cost} steps on a large {variable}; at most {COST} are allowed: put fewer loops within one \
         another{rounds} or make several rules of it"
    ))
}

fn check_size(language: &Language, text: &str) -> Result<(), CompileError> {
    let refuse = |message: String| Err(CompileError::whole(message));
    if text.trim().is_empty() {
        let example = language.schema.example;
        return refuse(format!("it is empty; write what has to hold, such as has({example})"));
    }
    if text.len() > LENGTH {
        return refuse(format!("it has {} bytes; at most {LENGTH} are allowed", text.len()));
    }
    let pairs = std::iter::once(' ').chain(text.chars()).zip(text.chars());
    let tokens = pairs.filter(|(before, letter)| starts_token(*before, *letter)).count();
    if tokens > TOKENS {
        return refuse(format!("it has {tokens} words and marks; at most {TOKENS} are allowed"));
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
fn find_place(text: &str, source: &SourceInfo, node_id: u64) -> Option<TextPosition> {
    let start = usize::try_from(source.offset_for(node_id)?.0).ok()?;
    Some(TextPosition::after(text, start))
}

/// Converts the interpreter's error to an `EvalError`, and drops any values in it because they might be secrets.
fn explain_run_error(error: &ExecutionError) -> EvalError {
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
fn is_of_types(error: &ExecutionError) -> bool {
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
