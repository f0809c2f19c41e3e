//! The CEL type checker. It infers the type of each subexpression, rejects uses of values that may be null, and
//! computes the worst-case cost of an evaluation. It understands the guards `x != null && …` and `has(x) && …`, so a
//! checked expression never fails on a null at run time.

mod call;
mod narrow;

use std::collections::BTreeSet;

use cel::IdedExpr;
use cel::common::ast::{ComprehensionExpr, Expr, LiteralValue, SelectExpr};

pub(crate) use self::narrow::{infer_non_null_paths, to_dotted_path};
use super::language::CelLanguage;
use super::types::Type;

/// The deepest allowed nesting of CEL loops, such as `all` and `exists`.
const MAX_LOOP_NESTING: usize = 3;
/// The deepest allowed nesting of a parsed expression. Each level is a call on the interpreter's stack.
const MAX_EXPRESSION_DEPTH: usize = 64;
/// The name of the accumulator variable in CEL's loop macros. A user's expression can't contain this name.
pub(crate) const ACCUMULATOR_VARIABLE: &str = "@result";

/// An error of the type checker, with the ID of the syntax node that caused it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct CheckError {
    pub(crate) node: u64,
    reason: String,
    nullable_path: Option<NullablePath>,
}

/// A field path that an expression uses without a null check, although the value may be null.
#[derive(Debug, Clone, PartialEq, Eq)]
struct NullablePath {
    /// The path of the value that may be null, such as `a.b`.
    nullable_prefix: String,
    /// The whole path that the expression selects through the nullable value, such as `a.b.c`.
    selected_path: String,
    /// The path to suggest inside `has(…)`: the longest part of the selected path that `has` accepts.
    suggested_has_path: String,
}

impl CheckError {
    /// Returns the error message. For a missing null check, it suggests `has(x) && …` in a rule's condition, and
    /// `has(x) ? … : ''` in its message expression.
    pub(crate) fn format_message(&self, used_for: ExpressionRole) -> String {
        match (&self.nullable_path, used_for) {
            (None, _) => self.reason.clone(),
            (Some(NullablePath { nullable_prefix: null, suggested_has_path: ask, .. }), ExpressionRole::Condition) => {
                format!("`{null}` can be null here; write `has({ask}) && …` before it")
            }
            (Some(NullablePath { nullable_prefix: null, suggested_has_path: ask, .. }), ExpressionRole::Message) => {
                format!("`{null}` can be null here; write `has({ask}) ? … : ''` around it")
            }
        }
    }
}

/// The type of a checked expression, and its worst-case cost.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct TypeAndCost {
    pub(crate) ty: Type,
    /// The most interpreter steps that one evaluation can take.
    pub(crate) cost: u64,
}

/// The role of a CEL expression in a custom rule.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ExpressionRole {
    Condition,
    /// The expression builds a message that users see, so it may not read secret fields.
    Message,
}

/// The variables that are in scope at a node, and the field paths that are known to be non-null there.
#[derive(Debug, Clone)]
struct Scope {
    variables: Vec<(String, Type)>,
    non_null_paths: BTreeSet<String>,
    loops: usize,
    depth: usize,
}

/// The type checker for one CEL expression. It also collects the facts and map keys that the expression reads.
pub(crate) struct TypeChecker<'a> {
    language: &'a CelLanguage,
    used_for: ExpressionRole,
    /// The names of the model's facts that the expression reads. Any of these may be unknown at run time.
    pub(crate) facts: BTreeSet<&'static str>,
    /// The map keys that the expression reads.
    pub(crate) keys: BTreeSet<String>,
}

pub(crate) fn fail_with_type_error<T>(node_id: u64, message: impl Into<String>) -> Result<T, CheckError> {
    Err(CheckError { node: node_id, reason: message.into(), nullable_path: None })
}

impl<'a> TypeChecker<'a> {
    pub(crate) fn new(language: &'a CelLanguage, used_for: ExpressionRole) -> Self {
        Self { language, used_for, facts: BTreeSet::new(), keys: BTreeSet::new() }
    }

    /// Type-checks a whole expression, given the field paths that are already known to be non-null.
    pub(crate) fn check_root_expression(
        &mut self,
        expression: &IdedExpr,
        non_null_paths: BTreeSet<String>,
    ) -> Result<TypeAndCost, CheckError> {
        let schema = self.language.schema;
        let variables = vec![(schema.variable.to_owned(), Type::Object(schema.fields))];
        self.check_expression(expression, &Scope { variables, non_null_paths, loops: 0, depth: 0 })
    }
}

impl TypeChecker<'_> {
    fn check_expression(&mut self, node: &IdedExpr, scope: &Scope) -> Result<TypeAndCost, CheckError> {
        let scope = &Scope { depth: scope.depth + 1, ..scope.clone() };
        if scope.depth > MAX_EXPRESSION_DEPTH {
            return fail_with_type_error(node.id, format!("it is nested more than {MAX_EXPRESSION_DEPTH} deep"));
        }
        match &node.expr {
            Expr::Literal(literal) => literal_type(node.id, literal).map(|ty| TypeAndCost { ty, cost: 1 }),
            Expr::Ident(name) => self.check_variable(node.id, name, scope),
            Expr::Select(select) => self.check_field_selection(node, select, scope),
            Expr::Call(call) => self.check_call(node, call, scope),
            Expr::List(list) => self.check_list_literal(&list.elements, scope),
            Expr::Comprehension(comprehension) => self.check_comprehension(node.id, comprehension, scope),
            Expr::Map(_) => fail_with_type_error(node.id, "maps are not taken; write a list"),
            Expr::Struct(_) => fail_with_type_error(node.id, "messages are not taken; the model has none"),
            Expr::Unspecified => fail_with_type_error(node.id, "this is not an expression"),
        }
    }

    /// Type-checks an expression, and rejects it if its value may be null.
    fn check_expression_and_reject_if_nullable(
        &mut self,
        node: &IdedExpr,
        scope: &Scope,
    ) -> Result<TypeAndCost, CheckError> {
        let checked = self.check_expression(node, scope)?;
        if !matches!(checked.ty, Type::Nullable(_) | Type::Null) {
            return Ok(checked);
        }
        let unset = to_dotted_path(node).map(|path| NullablePath {
            nullable_prefix: path.clone(),
            selected_path: path.clone(),
            suggested_has_path: path,
        });
        Err(CheckError { node: node.id, reason: "this can be null here".to_owned(), nullable_path: unset })
    }

    fn check_expression_has_type(
        &mut self,
        node: &IdedExpr,
        expected: &Type,
        scope: &Scope,
    ) -> Result<TypeAndCost, CheckError> {
        let checked = self.check_expression_and_reject_if_nullable(node, scope)?;
        if std::mem::discriminant(&checked.ty) == std::mem::discriminant(expected) {
            return Ok(checked);
        }
        fail_with_type_error(
            node.id,
            format!("this takes {}, found {}", format_type_name_without_element_type(expected), checked.ty),
        )
    }

    fn check_field_selection(
        &mut self,
        node: &IdedExpr,
        select: &SelectExpr,
        scope: &Scope,
    ) -> Result<TypeAndCost, CheckError> {
        if select.test {
            return self.check_has_macro(node, select, scope);
        }
        let operand = self
            .check_expression_and_reject_if_nullable(&select.operand, scope)
            .map_err(|error| self.extend_suggested_has_guard_with_selected_field(error, select, scope))?;
        let ty = self.resolve_field_type_and_record_read(node.id, &operand.ty, &select.field)?;
        let is_non_null = to_dotted_path(node).is_some_and(|path| scope.non_null_paths.contains(&path));
        // A list is rebuilt from JSON each time it is read, so its length adds to the cost.
        let list_cost = if let Type::List(_, max_length) = ty.clone().without_null() { max_length } else { 0 };
        Ok(TypeAndCost { ty: if is_non_null { ty.without_null() } else { ty }, cost: operand.cost + list_cost + 1 })
    }

    /// Extends the path in a "can be null" error by the selected field. If `a` may be null in `a.b.c`, the error then
    /// suggests the guard `has(a.b.c)`.
    fn extend_suggested_has_guard_with_selected_field(
        &mut self,
        mut error: CheckError,
        select: &SelectExpr,
        scope: &Scope,
    ) -> CheckError {
        let Some(unset) = error
            .nullable_path
            .as_mut()
            .filter(|unset| to_dotted_path(&select.operand).as_ref() == Some(&unset.selected_path))
        else {
            return error;
        };
        let way = format!("{}.{}", unset.selected_path, select.field);
        let operand = self.check_operand_of_has_macro(&select.operand, scope);
        let field = operand.and_then(|operand| {
            self.resolve_field_type_and_record_read(error.node, &operand.ty.without_null(), &select.field)
        });
        if field.is_ok_and(|field| !matches!(field, Type::Object(_))) {
            unset.suggested_has_path.clone_from(&way);
        }
        unset.selected_path = way;
        error
    }

    /// Type-checks `has(a.b.c)`. `a.b` may be null here, because the rewritten expression tests each prefix of the
    /// path.
    fn check_has_macro(
        &mut self,
        node: &IdedExpr,
        select: &SelectExpr,
        scope: &Scope,
    ) -> Result<TypeAndCost, CheckError> {
        let operand = self.check_operand_of_has_macro(&select.operand, scope)?;
        let ty = self.resolve_field_type_and_record_read(node.id, &operand.ty, &select.field)?;
        if matches!(ty, Type::Object(_) | Type::Map(_)) {
            return fail_with_type_error(
                node.id,
                format!("`{}` is always there; ask for one of its fields", select.field),
            );
        }
        let list_cost = if let Type::List(_, max_length) = ty.without_null() { max_length } else { 0 };
        Ok(TypeAndCost { ty: Type::Bool, cost: operand.cost.saturating_mul(2) + list_cost + 4 })
    }

    fn check_operand_of_has_macro(&mut self, node: &IdedExpr, scope: &Scope) -> Result<TypeAndCost, CheckError> {
        let Expr::Select(select) = &node.expr else { return self.check_expression_and_reject_if_nullable(node, scope) };
        let operand = self.check_operand_of_has_macro(&select.operand, scope)?;
        let ty = self.resolve_field_type_and_record_read(node.id, &operand.ty, &select.field)?.without_null();
        Ok(TypeAndCost { ty, cost: operand.cost.saturating_mul(2) + 4 })
    }

    fn resolve_field_type_and_record_read(
        &mut self,
        node_id: u64,
        object_type: &Type,
        name: &str,
    ) -> Result<Type, CheckError> {
        if let Type::Map(max_bytes) = object_type {
            self.keys.insert(name.to_owned());
            return Ok(Type::Text(*max_bytes).into_nullable());
        }
        let Type::Object(fields) = object_type else {
            return fail_with_type_error(node_id, format!("{object_type} has no field `{name}`"));
        };
        let Some(field) = fields.iter().find(|field| field.name == name) else {
            let names: Vec<&str> = fields.iter().map(|field| field.name).collect();
            return fail_with_type_error(
                node_id,
                format!("there is no field `{name}`{}", (self.language.schema.hint)(name, &names)),
            );
        };
        if field.secret && self.used_for == ExpressionRole::Message {
            return fail_with_type_error(node_id, format!("`{name}` may hold a password: no message may quote it"));
        }
        self.facts.insert(field.underlying_fact_name());
        Ok(Type::from_field(field))
    }

    fn check_variable(&self, node_id: u64, name: &str, scope: &Scope) -> Result<TypeAndCost, CheckError> {
        match scope.variables.iter().rev().find(|(known, _)| known == name) {
            Some((_, ty)) => {
                let ty = if scope.non_null_paths.contains(name) { ty.clone().without_null() } else { ty.clone() };
                Ok(TypeAndCost { ty, cost: 1 })
            }
            None => fail_with_type_error(
                node_id,
                format!("there is no `{name}`; the one variable is `{}`", self.language.schema.variable),
            ),
        }
    }

    fn check_list_literal(&mut self, elements: &[IdedExpr], scope: &Scope) -> Result<TypeAndCost, CheckError> {
        let (mut element_type, mut cost) = (Type::Nothing, 1u64);
        for element in elements {
            let checked = self.check_expression(element, scope)?;
            cost = cost.saturating_add(checked.cost).saturating_add(checked.ty.interpreter_steps_to_copy_or_compare());
            let Some(joined) = element_type.clone().find_common_type(checked.ty.clone()) else {
                return fail_with_type_error(element.id, format!("a list of {element_type} takes no {}", checked.ty));
            };
            element_type = joined;
        }
        let max_length = u64::try_from(elements.len()).unwrap_or(u64::MAX);
        Ok(TypeAndCost { ty: Type::List(Box::new(element_type), max_length), cost })
    }

    fn check_comprehension(
        &mut self,
        node_id: u64,
        comprehension: &ComprehensionExpr,
        scope: &Scope,
    ) -> Result<TypeAndCost, CheckError> {
        if scope.loops >= MAX_LOOP_NESTING {
            return fail_with_type_error(node_id, format!("loops are nested more than {MAX_LOOP_NESTING} deep"));
        }
        let variable = self.language.schema.variable;
        if comprehension.iter_var == variable || comprehension.iter_var2.is_some() {
            return fail_with_type_error(
                node_id,
                format!("a loop takes one variable of its own name, not `{variable}`"),
            );
        }
        let range = self.check_expression_and_reject_if_nullable(&comprehension.iter_range, scope)?;
        let Type::List(element_type, max_length) = range.ty else {
            return fail_with_type_error(
                comprehension.iter_range.id,
                format!("a loop takes a list, found {}", range.ty),
            );
        };
        let start = self.check_expression(&comprehension.accu_init, scope)?;
        let mut inner = scope.clone();
        inner.loops += 1;
        inner.non_null_paths.retain(|path| path.split('.').next() != Some(&comprehension.iter_var));
        inner.variables.push((comprehension.iter_var.clone(), (*element_type).clone()));
        inner.variables.push((ACCUMULATOR_VARIABLE.to_owned(), start.ty.clone()));
        let condition = self.check_expression(&comprehension.loop_cond, &inner)?;
        let step = self.check_expression(&comprehension.loop_step, &inner)?;
        let ty = match (start.ty, step.ty) {
            (Type::List(_, _), Type::List(element_type, _)) => Type::List(element_type, max_length),
            (start, _) => start,
        };
        inner.variables.push((ACCUMULATOR_VARIABLE.to_owned(), ty));
        let result = self.check_expression(&comprehension.result, &inner)?;
        let iteration_cost = condition
            .cost
            .saturating_add(step.cost)
            .saturating_add(element_type.interpreter_steps_to_copy_or_compare())
            .saturating_add(1);
        let cost = max_length.saturating_mul(iteration_cost).saturating_add(range.cost + start.cost + result.cost);
        Ok(TypeAndCost { ty: result.ty, cost })
    }
}

fn literal_type(node_id: u64, literal: &LiteralValue) -> Result<Type, CheckError> {
    Ok(match literal {
        LiteralValue::Boolean(_) => Type::Bool,
        LiteralValue::Int(_) => Type::Int,
        LiteralValue::Double(_) => Type::Double,
        LiteralValue::String(text) => Type::Text(u64::try_from(text.inner().len()).unwrap_or(u64::MAX)),
        LiteralValue::Null => Type::Null,
        LiteralValue::UInt(_) => return fail_with_type_error(node_id, "numbers are written without `u`"),
        LiteralValue::Bytes(_) => return fail_with_type_error(node_id, "bytes are not taken; the model has none"),
    })
}

/// Returns the name of a type for error messages. For a list, it omits the element type.
fn format_type_name_without_element_type(ty: &Type) -> String {
    match ty {
        Type::List(_, _) => "list".to_owned(),
        ty => ty.to_string(),
    }
}
