//! Type-checks the calls of CEL operators and functions, and estimates their cost.

use cel::IdedExpr;
use cel::common::ast::{CallExpr, Expr, LiteralValue, operators};

use super::narrow::set_where;
use super::{CheckError, Checked, Checker, RESULT, Scope, refuse};
use crate::cel::functions::{FORMAT_QUANTITY, QUANTITY};
use crate::cel::types::Type;

/// The most characters in a formatted number, including its sign and decimal point.
const DIGITS: u64 = 32;

/// The operands of CEL's ternary operator, `condition ? then : otherwise`.
struct Conditional<'a> {
    condition: &'a IdedExpr,
    then: &'a IdedExpr,
    otherwise: &'a IdedExpr,
}

impl Checker<'_> {
    pub(super) fn call(&mut self, node: &IdedExpr, call: &CallExpr, scope: &Scope) -> Result<Checked, CheckError> {
        if call.target.is_some() {
            return self.member(node, call, scope);
        }
        match (call.func_name.as_str(), call.args.as_slice()) {
            (operators::LOGICAL_AND, [left, right]) => self.logical(left, right, true, scope),
            (operators::LOGICAL_OR, [left, right]) => self.logical(left, right, false, scope),
            (operators::LOGICAL_NOT | operators::NOT_STRICTLY_FALSE, [operand]) => {
                let operand = self.typed(operand, &Type::Bool, scope)?;
                Ok(Checked { ty: Type::Bool, cost: operand.cost + 1 })
            }
            (operators::CONDITIONAL, [condition, then, otherwise]) => {
                self.conditional(node, &Conditional { condition, then, otherwise }, scope)
            }
            (operators::EQUALS | operators::NOT_EQUALS, [left, right]) => self.equality(node, left, right, scope),
            (
                operators::LESS | operators::LESS_EQUALS | operators::GREATER | operators::GREATER_EQUALS,
                [left, right],
            ) => self.order(node, left, right, scope),
            (operators::IN, [left, list]) => self.contained(node, left, list, scope),
            (operators::ADD, [left, right]) => self.addition(node, left, right, scope),
            (operators::SUBSTRACT | operators::MULTIPLY | operators::DIVIDE, [left, right]) => {
                self.arithmetic(node, left, right, scope)
            }
            (operators::MODULO, [left, right]) => {
                let (left, right) = (self.typed(left, &Type::Int, scope)?, self.typed(right, &Type::Int, scope)?);
                Ok(Checked { ty: Type::Int, cost: left.cost + right.cost + 1 })
            }
            (operators::NEGATE, [operand]) => {
                let number = self.number(operand, scope)?;
                Ok(Checked { cost: number.cost + 1, ..number })
            }
            (operators::INDEX, [list, index]) => self.index(list, index, scope),
            (name, arguments) => self.function(node, name, arguments, scope),
        }
    }

    fn logical(
        &mut self,
        left_node: &IdedExpr,
        right_node: &IdedExpr,
        is_and: bool,
        scope: &Scope,
    ) -> Result<Checked, CheckError> {
        let left = self.typed(left_node, &Type::Bool, scope)?;
        let right = self.typed(right_node, &Type::Bool, &narrowed(scope, left_node, is_and))?;
        Ok(Checked { ty: Type::Bool, cost: left.cost.saturating_add(right.cost) + 1 })
    }

    fn conditional(&mut self, node: &IdedExpr, operands: &Conditional, scope: &Scope) -> Result<Checked, CheckError> {
        let Conditional { condition, then, otherwise } = operands;
        let test = self.typed(condition, &Type::Bool, scope)?;
        let if_true = self.expression(then, &narrowed(scope, condition, true))?;
        let if_false = self.expression(otherwise, &narrowed(scope, condition, false))?;
        let cost = test.cost.saturating_add(if_true.cost.max(if_false.cost)) + 1;
        let found = format!("{} and {}", if_true.ty, if_false.ty);
        match if_true.ty.join(if_false.ty) {
            Some(ty) => Ok(Checked { ty, cost }),
            None => refuse(node.id, format!("both branches have the same type, found {found}")),
        }
    }

    fn equality(
        &mut self,
        node: &IdedExpr,
        left_node: &IdedExpr,
        right_node: &IdedExpr,
        scope: &Scope,
    ) -> Result<Checked, CheckError> {
        let (left, right) = (self.expression(left_node, scope)?, self.expression(right_node, scope)?);
        let is_object = |ty: &Type| matches!(ty, Type::Object(_));
        if is_object(&left.ty) || is_object(&right.ty) {
            return refuse(node.id, "an object is always there and never equals another; compare its fields");
        }
        if !left.ty.is_comparable(&right.ty) {
            return refuse(node.id, format!("{} never equals {}", left.ty, right.ty));
        }
        self.is_one_of(left_node, right_node, scope)?;
        self.is_one_of(right_node, left_node, scope)?;
        let weight = left.ty.weight().min(right.ty.weight());
        Ok(Checked { ty: Type::Bool, cost: left.cost.saturating_add(right.cost).saturating_add(weight) })
    }

    /// Rejects the comparison of an enum-like field with a string literal that is not among the field's allowed values.
    fn is_one_of(&mut self, field: &IdedExpr, literal: &IdedExpr, scope: &Scope) -> Result<(), CheckError> {
        let (Expr::Select(select), Some(value)) = (&field.expr, text(literal)) else { return Ok(()) };
        if select.test {
            return Ok(());
        }
        let Type::Object(fields) = self.expression(&select.operand, scope)?.ty else { return Ok(()) };
        let allowed =
            fields.iter().find(|field| field.name == select.field).map_or(&[] as &[&str], |field| field.words);
        if allowed.is_empty() || allowed.contains(&value) {
            return Ok(());
        }
        refuse(
            literal.id,
            format!("`{}` is never '{value}'{}", select.field, (self.language.schema.hint)(value, allowed)),
        )
    }

    fn order(
        &mut self,
        node: &IdedExpr,
        left_node: &IdedExpr,
        right_node: &IdedExpr,
        scope: &Scope,
    ) -> Result<Checked, CheckError> {
        let (left, right) = (self.known(left_node, scope)?, self.known(right_node, scope)?);
        let texts = matches!((&left.ty, &right.ty), (Type::Text(_), Type::Text(_)));
        let numbers = left.ty.is_number() && right.ty.is_number();
        if !texts && !numbers {
            let found = format!("{} and {}", left.ty, right.ty);
            let amount = self.amount(left_node).or_else(|| self.amount(right_node));
            let amount = amount.map_or(String::new(), |text| format!("; write quantity('{text}')"));
            return refuse(node.id, format!("two numbers or two strings have an order, found {found}{amount}"));
        }
        let weight = left.ty.weight().min(right.ty.weight());
        Ok(Checked { ty: Type::Bool, cost: left.cost.saturating_add(right.cost).saturating_add(weight) })
    }

    fn contained(
        &mut self,
        node: &IdedExpr,
        left_node: &IdedExpr,
        list: &IdedExpr,
        scope: &Scope,
    ) -> Result<Checked, CheckError> {
        let (left, right) = (self.expression(left_node, scope)?, self.known(list, scope)?);
        let Type::List(element, max_length) = right.ty else {
            return refuse(list.id, format!("`in` takes a list, found {}", right.ty));
        };
        if !left.ty.is_comparable(&element) {
            return refuse(node.id, format!("{} is never in a list of {element}", left.ty));
        }
        if let Expr::List(list) = &list.expr {
            list.elements.iter().try_for_each(|literal| self.is_one_of(left_node, literal, scope))?;
        }
        let search_cost = max_length.saturating_mul(left.ty.weight().min(element.weight()));
        Ok(Checked { ty: Type::Bool, cost: left.cost.saturating_add(right.cost).saturating_add(search_cost) })
    }

    fn addition(
        &mut self,
        node: &IdedExpr,
        left_node: &IdedExpr,
        right_node: &IdedExpr,
        scope: &Scope,
    ) -> Result<Checked, CheckError> {
        let (left, right) = (self.known(left_node, scope)?, self.known(right_node, scope)?);
        // The `map` and `filter` macros append to their accumulator in place, so only the right operand is copied.
        let appends = matches!(&left_node.expr, Expr::Ident(name) if name == RESULT);
        let copied = if appends { right.ty.weight() } else { left.ty.weight().saturating_add(right.ty.weight()) };
        let cost = left.cost.saturating_add(right.cost).saturating_add(copied);
        let found = format!("{} and {}", left.ty, right.ty);
        let ty = match (left.ty, right.ty) {
            (Type::Text(left), Type::Text(right)) => Some(Type::Text(left.saturating_add(right))),
            (Type::List(left, left_length), Type::List(right, right_length)) => {
                left.join(*right).map(|element| Type::List(Box::new(element), left_length.saturating_add(right_length)))
            }
            (left, right) if left.is_number() && left == right => Some(left),
            _ => None,
        };
        match ty {
            Some(ty) => Ok(Checked { ty, cost }),
            None => refuse(node.id, format!("two of the same kind can be added, found {found}")),
        }
    }

    fn arithmetic(
        &mut self,
        node: &IdedExpr,
        left_node: &IdedExpr,
        right_node: &IdedExpr,
        scope: &Scope,
    ) -> Result<Checked, CheckError> {
        let (left, right) = (self.number(left_node, scope)?, self.number(right_node, scope)?);
        if left.ty != right.ty {
            let message = format!("arithmetic needs two numbers of one type, found {} and {}", left.ty, right.ty);
            return refuse(node.id, format!("{message}; write double(…) or int(…)"));
        }
        Ok(Checked { ty: left.ty, cost: left.cost.saturating_add(right.cost) + 1 })
    }

    fn number(&mut self, node: &IdedExpr, scope: &Scope) -> Result<Checked, CheckError> {
        let checked = self.known(node, scope)?;
        if checked.ty.is_number() {
            Ok(checked)
        } else {
            refuse(node.id, format!("this takes a number, found {}", checked.ty))
        }
    }

    fn index(&mut self, list: &IdedExpr, index: &IdedExpr, scope: &Scope) -> Result<Checked, CheckError> {
        let checked = self.known(list, scope)?;
        if matches!(checked.ty, Type::Map(_)) {
            return refuse(index.id, "the key of a map is written out, as in ['team']");
        }
        let Type::List(element, _) = checked.ty else {
            return refuse(list.id, format!("only a list has entries by number, found {}; write .field", checked.ty));
        };
        let number = self.typed(index, &Type::Int, scope)?;
        Ok(Checked { cost: checked.cost.saturating_add(number.cost).saturating_add(element.weight()), ty: *element })
    }

    fn member(&mut self, node: &IdedExpr, call: &CallExpr, scope: &Scope) -> Result<Checked, CheckError> {
        let Some(target) = call.target.as_deref() else { return refuse(node.id, "this is not a call") };
        let text = Type::Text(0);
        match (call.func_name.as_str(), call.args.as_slice()) {
            ("size", []) => self.size(target, scope),
            ("startsWith" | "endsWith" | "contains", [part]) => {
                let (whole, part) = (self.typed(target, &text, scope)?, self.typed(part, &text, scope)?);
                let search_cost = whole.ty.weight().saturating_add(part.ty.weight());
                Ok(Checked { ty: Type::Bool, cost: whole.cost.saturating_add(part.cost).saturating_add(search_cost) })
            }
            (name, arguments) => refuse(node.id, self.wrong_call(name, arguments.len(), true)),
        }
    }

    fn size(&mut self, operand: &IdedExpr, scope: &Scope) -> Result<Checked, CheckError> {
        let checked = self.known(operand, scope)?;
        match checked.ty {
            Type::List(_, _) => Ok(Checked { ty: Type::Int, cost: checked.cost + 1 }),
            Type::Text(_) => Ok(Checked { ty: Type::Int, cost: checked.cost.saturating_add(checked.ty.weight()) }),
            ty => refuse(operand.id, format!("a list or a string has a size, found {ty}")),
        }
    }

    fn function(
        &mut self,
        node: &IdedExpr,
        name: &str,
        arguments: &[IdedExpr],
        scope: &Scope,
    ) -> Result<Checked, CheckError> {
        let [argument] = arguments else { return refuse(node.id, self.wrong_call(name, arguments.len(), false)) };
        if name == "size" {
            return self.size(argument, scope);
        }
        if ![QUANTITY, FORMAT_QUANTITY, "int", "double", "string"].contains(&name) {
            return refuse(node.id, self.wrong_call(name, 1, false));
        }
        let checked = self.known(argument, scope)?;
        let cost = checked.cost.saturating_add(checked.ty.weight());
        let ty = match (name, &checked.ty) {
            (QUANTITY, Type::Text(_)) => {
                self.check_amount(argument)?;
                Type::Int
            }
            ("int", Type::Int | Type::Double | Type::Text(_)) => Type::Int,
            ("double", Type::Int | Type::Double | Type::Text(_)) => Type::Double,
            (FORMAT_QUANTITY, Type::Int) | ("string", Type::Bool | Type::Int) => Type::Text(DIGITS),
            // The largest double has 309 digits before its decimal point.
            ("string", Type::Double) => Type::Text(10 * DIGITS + 80),
            ("string", Type::Text(max_bytes)) => Type::Text(*max_bytes),
            (QUANTITY, ty) => return refuse(argument.id, format!("`{name}` takes a text such as '8Gi', found {ty}")),
            (_, ty) => return refuse(argument.id, format!("`{name}` takes no {ty}")),
        };
        Ok(Checked { ty, cost })
    }

    /// Returns the text of a string literal if it is a valid quantity, such as `512Mi`.
    fn amount<'n>(&self, node: &'n IdedExpr) -> Option<&'n str> {
        text(node).filter(|text| (self.language.parse_amount)(text).is_some())
    }

    /// Rejects a string literal that is not a valid quantity. Any other expression passes.
    fn check_amount(&self, node: &IdedExpr) -> Result<(), CheckError> {
        match text(node).filter(|text| (self.language.parse_amount)(text).is_none()) {
            Some(text) => refuse(node.id, format!("`{text}` is not a quantity; write it as '512Mi' or '2Gi'")),
            None => Ok(()),
        }
    }

    /// Returns the error message for a call of an unknown function, or of a known function with the wrong arguments.
    fn wrong_call(&self, name: &str, argument_count: usize, is_method_call: bool) -> String {
        const OF_VALUE: [&str; 6] = [QUANTITY, FORMAT_QUANTITY, "int", "double", "string", "size"];
        const OF_TEXT: [&str; 3] = ["startsWith", "endsWith", "contains"];
        const LOOPS: [&str; 5] = ["all", "exists", "exists_one", "filter", "map"];
        let usage = match name {
            _ if OF_VALUE.contains(&name) => format!("`{name}` takes one argument: {name}(x)"),
            _ if OF_TEXT.contains(&name) => {
                format!("`{name}` is a method of strings, with one argument: text.{name}('x')")
            }
            _ if LOOPS.contains(&name) => {
                format!("`{name}` is a method of lists, with a variable and an expression: list.{name}(x, …)")
            }
            "has" => format!("`has` takes one field: has({})", self.language.schema.example),
            "matches" => {
                "there is no function `matches`: no pattern is taken; write startsWith, endsWith or contains".to_owned()
            }
            "len" | "length" | "count" => format!("there is no function `{name}`; write size(x)"),
            _ => format!(
                "there is no function `{name}`; there are size, startsWith, endsWith, contains, int, double, string, \
                 {QUANTITY}, {FORMAT_QUANTITY}, has, all, exists, exists_one, filter and map"
            ),
        };
        let is_known = OF_VALUE.contains(&name) || OF_TEXT.contains(&name) || LOOPS.contains(&name) || name == "has";
        if !is_known || is_method_call && OF_VALUE.contains(&name) && argument_count == 0 {
            return usage;
        }
        format!("{usage}, found {argument_count}")
    }
}

fn text(node: &IdedExpr) -> Option<&str> {
    match &node.expr {
        Expr::Literal(LiteralValue::String(text)) => Some(text.inner()),
        _ => None,
    }
}

fn narrowed(scope: &Scope, condition: &IdedExpr, condition_result: bool) -> Scope {
    let mut scope = scope.clone();
    scope.set.extend(set_where(condition, condition_result));
    scope
}
