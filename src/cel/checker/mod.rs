//! The CEL type checker. It infers the type of each subexpression, rejects uses of values that may be null, and
//! computes the worst-case cost of an evaluation. It understands the guards `x != null && …` and `has(x) && …`, so a
//! checked expression never fails on a null at run time.

mod call;
mod narrow;

use std::collections::BTreeSet;

use cel::IdedExpr;
use cel::common::ast::{ComprehensionExpr, Expr, LiteralValue, SelectExpr};

pub(crate) use self::narrow::{path, set_where};
use super::language::Language;
use super::types::Type;

/// The deepest allowed nesting of CEL loops, such as `all` and `exists`.
const LOOPS: usize = 3;
/// The deepest allowed nesting of a parsed expression. Each level is a call on the interpreter's stack.
const DEPTH: usize = 64;
/// The name of the accumulator variable in CEL's loop macros. A user's expression can't contain this name.
pub(crate) const RESULT: &str = "@result";

/// An error of the type checker, with the ID of the syntax node that caused it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct CheckError {
    pub(crate) node: u64,
    what: String,
    unset: Option<Unset>,
}

/// A field path that an expression uses without a null check, although the value may be null.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Unset {
    /// The path of the value that may be null, such as `a.b`.
    null: String,
    /// The whole path that the expression selects through the nullable value, such as `a.b.c`.
    way: String,
    /// The path to suggest inside `has(…)`: the longest part of the selected path that `has` accepts.
    ask: String,
}

impl CheckError {
    /// Returns the error message. For a missing null check, it suggests a guard that suits a condition or a message.
    pub(crate) fn message(&self, used_for: Use) -> String {
        match (&self.unset, used_for) {
            (None, _) => self.what.clone(),
            (Some(Unset { null, suggested_has_path: ask, .. }), Use::Condition) => {
                format!("`{null}` can be null here; write `has({ask}) && …` before it")
            }
            (Some(Unset { null, suggested_has_path: ask, .. }), Use::Message) => {
                format!("`{null}` can be null here; write `has({ask}) ? … : ''` around it")
            }
        }
    }
}

/// The type of a checked expression, and its worst-case cost.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Checked {
    pub(crate) ty: Type,
    /// The most interpreter steps that one evaluation can take.
    pub(crate) cost: u64,
}

/// The role of a CEL expression in a custom rule.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Use {
    Condition,
    /// The expression builds a message that users see, so it may not read secret fields.
    Message,
}

/// The variables that are in scope at a node, and the field paths that are known to be non-null there.
#[derive(Debug, Clone)]
struct Scope {
    variables: Vec<(String, Type)>,
    set: BTreeSet<String>,
    loops: usize,
    depth: usize,
}

/// The type checker for one CEL expression. It also collects the facts and map keys that the expression reads.
pub(crate) struct Checker<'a> {
    language: &'a Language,
    used_for: Use,
    /// The names of the model's facts that the expression reads. Any of these may be unknown at run time.
    pub(crate) facts: BTreeSet<&'static str>,
    /// The map keys that the expression reads.
    pub(crate) keys: BTreeSet<String>,
}

pub(crate) fn refuse<T>(node_id: u64, message: impl Into<String>) -> Result<T, CheckError> {
    Err(CheckError { node: node_id, what: message.into(), unset: None })
}

impl<'a> Checker<'a> {
    pub(crate) fn new(language: &'a Language, used_for: Use) -> Self {
        Self { language, used_for, facts: BTreeSet::new(), keys: BTreeSet::new() }
    }

    /// Type-checks a whole expression, given the field paths that are already known to be non-null.
    pub(crate) fn check(
        &mut self,
        expression: &IdedExpr,
        non_null_paths: BTreeSet<String>,
    ) -> Result<Checked, CheckError> {
        let schema = self.language.schema;
        let variables = vec![(schema.variable.to_owned(), Type::Object(schema.fields))];
        self.expression(expression, &Scope { variables, non_null_paths, loops: 0, depth: 0 })
    }
}

impl Checker<'_> {
    fn expression(&mut self, node: &IdedExpr, scope: &Scope) -> Result<Checked, CheckError> {
        let scope = &Scope { depth: scope.depth + 1, ..scope.clone() };
        if scope.depth > DEPTH {
            return refuse(node.id, format!("it is nested more than {DEPTH} deep"));
        }
        match &node.expr {
            Expr::Literal(literal) => literal_type(node.id, literal).map(|ty| Checked { ty, cost: 1 }),
            Expr::Ident(name) => self.variable(node.id, name, scope),
            Expr::Select(select) => self.select(node, select, scope),
            Expr::Call(call) => self.call(node, call, scope),
            Expr::List(list) => self.list(&list.elements, scope),
            Expr::Comprehension(comprehension) => self.comprehension(node.id, comprehension, scope),
            Expr::Map(_) => refuse(node.id, "maps are not taken; write a list"),
            Expr::Struct(_) => refuse(node.id, "messages are not taken; the model has none"),
            Expr::Unspecified => refuse(node.id, "this is not an expression"),
        }
    }

    /// Type-checks an expression, and rejects it if its value may be null.
    fn known(&mut self, node: &IdedExpr, scope: &Scope) -> Result<Checked, CheckError> {
        let checked = self.expression(node, scope)?;
        if !matches!(checked.ty, Type::Nullable(_) | Type::Null) {
            return Ok(checked);
        }
        let unset = path(node).map(|path| Unset { null: path.clone(), way: path.clone(), ask: path });
        Err(CheckError { node: node.id, what: "this can be null here".to_owned(), unset })
    }

    fn typed(&mut self, node: &IdedExpr, expected: &Type, scope: &Scope) -> Result<Checked, CheckError> {
        let checked = self.known(node, scope)?;
        if std::mem::discriminant(&checked.ty) == std::mem::discriminant(expected) {
            return Ok(checked);
        }
        refuse(node.id, format!("this takes {}, found {}", name(expected), checked.ty))
    }

    fn select(&mut self, node: &IdedExpr, select: &SelectExpr, scope: &Scope) -> Result<Checked, CheckError> {
        if select.test {
            return self.has(node, select, scope);
        }
        let operand = self.known(&select.operand, scope).map_err(|error| self.further(error, select, scope))?;
        let ty = self.field(node.id, &operand.ty, &select.field)?;
        let is_non_null = path(node).is_some_and(|path| scope.set.contains(&path));
        // A list is rebuilt from JSON each time it is read, so its length adds to the cost.
        let list_cost = if let Type::List(_, max_length) = ty.clone().known() { max_length } else { 0 };
        Ok(Checked { ty: if is_non_null { ty.known() } else { ty }, cost: operand.cost + list_cost + 1 })
    }

    /// Extends a null error by the selected field. If `a` may be null in `a.b.c`, the error then suggests `has(a.b.c)`.
    fn further(&mut self, mut error: CheckError, select: &SelectExpr, scope: &Scope) -> CheckError {
        let Some(unset) = error.unset.as_mut().filter(|unset| path(&select.operand).as_ref() == Some(&unset.way))
        else {
            return error;
        };
        let way = format!("{}.{}", unset.way, select.field);
        let operand = self.operand_of_has(&select.operand, scope);
        let field = operand.and_then(|operand| self.field(error.node, &operand.ty.known(), &select.field));
        if field.is_ok_and(|field| !matches!(field, Type::Object(_))) {
            unset.ask.clone_from(&way);
        }
        unset.way = way;
        error
    }

    /// Type-checks `has(a.b.c)`. `a.b` may be null here, because the rewritten expression tests each prefix of the
    /// path.
    fn has(&mut self, node: &IdedExpr, select: &SelectExpr, scope: &Scope) -> Result<Checked, CheckError> {
        let operand = self.operand_of_has(&select.operand, scope)?;
        let ty = self.field(node.id, &operand.ty, &select.field)?;
        if matches!(ty, Type::Object(_) | Type::Map(_)) {
            return refuse(node.id, format!("`{}` is always there; ask for one of its fields", select.field));
        }
        let list_cost = if let Type::List(_, max_length) = ty.known() { max_length } else { 0 };
        Ok(Checked { ty: Type::Bool, cost: operand.cost.saturating_mul(2) + list_cost + 4 })
    }

    fn operand_of_has(&mut self, node: &IdedExpr, scope: &Scope) -> Result<Checked, CheckError> {
        let Expr::Select(select) = &node.expr else { return self.known(node, scope) };
        let operand = self.operand_of_has(&select.operand, scope)?;
        let ty = self.field(node.id, &operand.ty, &select.field)?.known();
        Ok(Checked { ty, cost: operand.cost.saturating_mul(2) + 4 })
    }

    fn field(&mut self, node_id: u64, object_type: &Type, name: &str) -> Result<Type, CheckError> {
        if let Type::Map(max_bytes) = object_type {
            self.keys.insert(name.to_owned());
            return Ok(Type::Text(*max_bytes).or_null());
        }
        let Type::Object(fields) = object_type else {
            return refuse(node_id, format!("{object_type} has no field `{name}`"));
        };
        let Some(field) = fields.iter().find(|field| field.name == name) else {
            let names: Vec<&str> = fields.iter().map(|field| field.name).collect();
            return refuse(node_id, format!("there is no field `{name}`{}", (self.language.schema.hint)(name, &names)));
        };
        if field.secret && self.used_for == Use::Message {
            return refuse(node_id, format!("`{name}` may hold a password: no message may quote it"));
        }
        self.facts.insert(field.fact());
        Ok(Type::of_field(field))
    }

    fn variable(&self, node_id: u64, name: &str, scope: &Scope) -> Result<Checked, CheckError> {
        match scope.variables.iter().rev().find(|(known, _)| known == name) {
            Some((_, ty)) => {
                let ty = if scope.set.contains(name) { ty.clone().known() } else { ty.clone() };
                Ok(Checked { ty, cost: 1 })
            }
            None => refuse(
                node_id,
                format!("there is no `{name}`; the one variable is `{}`", self.language.schema.variable),
            ),
        }
    }

    fn list(&mut self, elements: &[IdedExpr], scope: &Scope) -> Result<Checked, CheckError> {
        let (mut element_type, mut cost) = (Type::Nothing, 1u64);
        for element in elements {
            let checked = self.expression(element, scope)?;
            cost = cost.saturating_add(checked.cost).saturating_add(checked.ty.weight());
            let Some(joined) = element_type.clone().join(checked.ty.clone()) else {
                return refuse(element.id, format!("a list of {element_type} takes no {}", checked.ty));
            };
            element_type = joined;
        }
        let max_length = u64::try_from(elements.len()).unwrap_or(u64::MAX);
        Ok(Checked { ty: Type::List(Box::new(element_type), max_length), cost })
    }

    fn comprehension(
        &mut self,
        node_id: u64,
        comprehension: &ComprehensionExpr,
        scope: &Scope,
    ) -> Result<Checked, CheckError> {
        if scope.loops >= LOOPS {
            return refuse(node_id, format!("loops are nested more than {LOOPS} deep"));
        }
        let variable = self.language.schema.variable;
        if comprehension.iter_var == variable || comprehension.iter_var2.is_some() {
            return refuse(node_id, format!("a loop takes one variable of its own name, not `{variable}`"));
        }
        let range = self.known(&comprehension.iter_range, scope)?;
        let Type::List(element_type, max_length) = range.ty else {
            return refuse(comprehension.iter_range.id, format!("a loop takes a list, found {}", range.ty));
        };
        let start = self.expression(&comprehension.accu_init, scope)?;
        let mut inner = scope.clone();
        inner.loops += 1;
        inner.set.retain(|path| path.split('.').next() != Some(&comprehension.iter_var));
        inner.variables.push((comprehension.iter_var.clone(), (*element_type).clone()));
        inner.variables.push((RESULT.to_owned(), start.ty.clone()));
        let condition = self.expression(&comprehension.loop_cond, &inner)?;
        let step = self.expression(&comprehension.loop_step, &inner)?;
        let ty = match (start.ty, step.ty) {
            (Type::List(_, _), Type::List(element_type, _)) => Type::List(element_type, max_length),
            (start, _) => start,
        };
        inner.variables.push((RESULT.to_owned(), ty));
        let result = self.expression(&comprehension.result, &inner)?;
        let iteration_cost =
            condition.cost.saturating_add(step.cost).saturating_add(element_type.weight()).saturating_add(1);
        let cost = max_length.saturating_mul(iteration_cost).saturating_add(range.cost + start.cost + result.cost);
        Ok(Checked { ty: result.ty, cost })
    }
}

fn literal_type(node_id: u64, literal: &LiteralValue) -> Result<Type, CheckError> {
    Ok(match literal {
        LiteralValue::Boolean(_) => Type::Bool,
        LiteralValue::Int(_) => Type::Int,
        LiteralValue::Double(_) => Type::Double,
        LiteralValue::String(text) => Type::Text(u64::try_from(text.inner().len()).unwrap_or(u64::MAX)),
        LiteralValue::Null => Type::Null,
        LiteralValue::UInt(_) => return refuse(node_id, "numbers are written without `u`"),
        LiteralValue::Bytes(_) => return refuse(node_id, "bytes are not taken; the model has none"),
    })
}

/// Returns the name of a type for error messages. For a list, it omits the element type.
fn name(ty: &Type) -> String {
    match ty {
        Type::List(_, _) => "list".to_owned(),
        ty => ty.to_string(),
    }
}
