//! Type-checks the calls of CEL operators and functions, and estimates their cost.

use cel::IdedExpr;
use cel::common::ast::{CallExpr, Expr, LiteralValue, operators};

use super::narrow::infer_non_null_paths;
use super::{ACCUMULATOR_VARIABLE, CheckError, Scope, TypeAndCost, TypeChecker, fail_with_type_error};
use crate::cel::functions::{FORMAT_QUANTITY, QUANTITY};
use crate::cel::types::Type;

/// The most characters in a formatted number, including its sign and decimal point.
const MAX_NUMBER_LENGTH: u64 = 32;

/// The operands of CEL's ternary operator, `condition ? then : otherwise`.
struct Conditional<'a> {
    condition: &'a IdedExpr,
    then: &'a IdedExpr,
    otherwise: &'a IdedExpr,
}

impl TypeChecker<'_> {
    pub(super) fn check_call(
        &mut self,
        node: &IdedExpr,
        call: &CallExpr,
        scope: &Scope,
    ) -> Result<TypeAndCost, CheckError> {
        if call.target.is_some() {
            return self.check_method_call(node, call, scope);
        }
        match (call.func_name.as_str(), call.args.as_slice()) {
            (operators::LOGICAL_AND, [left, right]) => self.check_logical_and_or(left, right, true, scope),
            (operators::LOGICAL_OR, [left, right]) => self.check_logical_and_or(left, right, false, scope),
            (operators::LOGICAL_NOT | operators::NOT_STRICTLY_FALSE, [operand]) => {
                let operand = self.check_expression_has_type(operand, &Type::Bool, scope)?;
                Ok(TypeAndCost { ty: Type::Bool, cost: operand.cost + 1 })
            }
            (operators::CONDITIONAL, [condition, then, otherwise]) => {
                self.check_conditional(node, &Conditional { condition, then, otherwise }, scope)
            }
            (operators::EQUALS | operators::NOT_EQUALS, [left, right]) => self.check_equality(node, left, right, scope),
            (
                operators::LESS | operators::LESS_EQUALS | operators::GREATER | operators::GREATER_EQUALS,
                [left, right],
            ) => self.check_ordering_comparison(node, left, right, scope),
            (operators::IN, [left, list]) => self.check_in_operator(node, left, list, scope),
            (operators::ADD, [left, right]) => self.check_addition(node, left, right, scope),
            (operators::SUBSTRACT | operators::MULTIPLY | operators::DIVIDE, [left, right]) => {
                self.check_subtract_multiply_or_divide(node, left, right, scope)
            }
            (operators::MODULO, [left, right]) => {
                let (left, right) = (
                    self.check_expression_has_type(left, &Type::Int, scope)?,
                    self.check_expression_has_type(right, &Type::Int, scope)?,
                );
                Ok(TypeAndCost { ty: Type::Int, cost: left.cost + right.cost + 1 })
            }
            (operators::NEGATE, [operand]) => {
                let number = self.check_numeric_expression(operand, scope)?;
                Ok(TypeAndCost { cost: number.cost + 1, ..number })
            }
            (operators::INDEX, [list, index]) => self.check_list_index(list, index, scope),
            (name, arguments) => self.check_function_call(node, name, arguments, scope),
        }
    }

    fn check_logical_and_or(
        &mut self,
        left_node: &IdedExpr,
        right_node: &IdedExpr,
        is_and: bool,
        scope: &Scope,
    ) -> Result<TypeAndCost, CheckError> {
        let left = self.check_expression_has_type(left_node, &Type::Bool, scope)?;
        let right = self.check_expression_has_type(
            right_node,
            &Type::Bool,
            &extend_scope_with_non_null_paths(scope, left_node, is_and),
        )?;
        Ok(TypeAndCost { ty: Type::Bool, cost: left.cost.saturating_add(right.cost) + 1 })
    }

    fn check_conditional(
        &mut self,
        node: &IdedExpr,
        operands: &Conditional,
        scope: &Scope,
    ) -> Result<TypeAndCost, CheckError> {
        let Conditional { condition, then, otherwise } = operands;
        let test = self.check_expression_has_type(condition, &Type::Bool, scope)?;
        let if_true = self.check_expression(then, &extend_scope_with_non_null_paths(scope, condition, true))?;
        let if_false = self.check_expression(otherwise, &extend_scope_with_non_null_paths(scope, condition, false))?;
        let cost = test.cost.saturating_add(if_true.cost.max(if_false.cost)) + 1;
        let found = format!("{} and {}", if_true.ty, if_false.ty);
        match if_true.ty.find_common_type(if_false.ty) {
            Some(ty) => Ok(TypeAndCost { ty, cost }),
            None => fail_with_type_error(node.id, format!("both branches have the same type, found {found}")),
        }
    }

    fn check_equality(
        &mut self,
        node: &IdedExpr,
        left_node: &IdedExpr,
        right_node: &IdedExpr,
        scope: &Scope,
    ) -> Result<TypeAndCost, CheckError> {
        let (left, right) = (self.check_expression(left_node, scope)?, self.check_expression(right_node, scope)?);
        let is_object = |ty: &Type| matches!(ty, Type::Object(_));
        if is_object(&left.ty) || is_object(&right.ty) {
            return fail_with_type_error(
                node.id,
                "an object is always there and never equals another; compare its fields",
            );
        }
        if !left.ty.can_ever_equal(&right.ty) {
            return fail_with_type_error(node.id, format!("{} never equals {}", left.ty, right.ty));
        }
        self.reject_literal_outside_fields_allowed_values(left_node, right_node, scope)?;
        self.reject_literal_outside_fields_allowed_values(right_node, left_node, scope)?;
        let weight =
            left.ty.interpreter_steps_to_copy_or_compare().min(right.ty.interpreter_steps_to_copy_or_compare());
        Ok(TypeAndCost { ty: Type::Bool, cost: left.cost.saturating_add(right.cost).saturating_add(weight) })
    }

    /// Rejects the comparison of an enum-like field with a string literal that is not among the field's allowed values.
    fn reject_literal_outside_fields_allowed_values(
        &mut self,
        field: &IdedExpr,
        literal: &IdedExpr,
        scope: &Scope,
    ) -> Result<(), CheckError> {
        let (Expr::Select(select), Some(value)) = (&field.expr, as_string_literal(literal)) else { return Ok(()) };
        if select.test {
            return Ok(());
        }
        let Type::Object(fields) = self.check_expression(&select.operand, scope)?.ty else { return Ok(()) };
        let allowed =
            fields.iter().find(|field| field.name == select.field).map_or(&[] as &[&str], |field| field.allowed_values);
        if allowed.is_empty() || allowed.contains(&value) {
            return Ok(());
        }
        fail_with_type_error(
            literal.id,
            format!("`{}` is never '{value}'{}", select.field, (self.language.schema.hint)(value, allowed)),
        )
    }

    fn check_ordering_comparison(
        &mut self,
        node: &IdedExpr,
        left_node: &IdedExpr,
        right_node: &IdedExpr,
        scope: &Scope,
    ) -> Result<TypeAndCost, CheckError> {
        let (left, right) = (
            self.check_expression_and_reject_if_nullable(left_node, scope)?,
            self.check_expression_and_reject_if_nullable(right_node, scope)?,
        );
        let texts = matches!((&left.ty, &right.ty), (Type::Text(_), Type::Text(_)));
        let numbers = left.ty.is_number() && right.ty.is_number();
        if !texts && !numbers {
            let found = format!("{} and {}", left.ty, right.ty);
            let amount = self.as_quantity_literal(left_node).or_else(|| self.as_quantity_literal(right_node));
            let amount = amount.map_or(String::new(), |text| format!("; write quantity('{text}')"));
            return fail_with_type_error(
                node.id,
                format!("two numbers or two strings have an order, found {found}{amount}"),
            );
        }
        let weight =
            left.ty.interpreter_steps_to_copy_or_compare().min(right.ty.interpreter_steps_to_copy_or_compare());
        Ok(TypeAndCost { ty: Type::Bool, cost: left.cost.saturating_add(right.cost).saturating_add(weight) })
    }

    fn check_in_operator(
        &mut self,
        node: &IdedExpr,
        left_node: &IdedExpr,
        list: &IdedExpr,
        scope: &Scope,
    ) -> Result<TypeAndCost, CheckError> {
        let (left, right) =
            (self.check_expression(left_node, scope)?, self.check_expression_and_reject_if_nullable(list, scope)?);
        let Type::List(element, max_length) = right.ty else {
            return fail_with_type_error(list.id, format!("`in` takes a list, found {}", right.ty));
        };
        if !left.ty.can_ever_equal(&element) {
            return fail_with_type_error(node.id, format!("{} is never in a list of {element}", left.ty));
        }
        if let Expr::List(list) = &list.expr {
            list.elements
                .iter()
                .try_for_each(|literal| self.reject_literal_outside_fields_allowed_values(left_node, literal, scope))?;
        }
        let search_cost = max_length.saturating_mul(
            left.ty.interpreter_steps_to_copy_or_compare().min(element.interpreter_steps_to_copy_or_compare()),
        );
        Ok(TypeAndCost { ty: Type::Bool, cost: left.cost.saturating_add(right.cost).saturating_add(search_cost) })
    }

    fn check_addition(
        &mut self,
        node: &IdedExpr,
        left_node: &IdedExpr,
        right_node: &IdedExpr,
        scope: &Scope,
    ) -> Result<TypeAndCost, CheckError> {
        let (left, right) = (
            self.check_expression_and_reject_if_nullable(left_node, scope)?,
            self.check_expression_and_reject_if_nullable(right_node, scope)?,
        );
        // The `map` and `filter` macros append to their accumulator in place, so only the right operand is copied.
        let appends = matches!(&left_node.expr, Expr::Ident(name) if name == ACCUMULATOR_VARIABLE);
        let copied = if appends {
            right.ty.interpreter_steps_to_copy_or_compare()
        } else {
            left.ty
                .interpreter_steps_to_copy_or_compare()
                .saturating_add(right.ty.interpreter_steps_to_copy_or_compare())
        };
        let cost = left.cost.saturating_add(right.cost).saturating_add(copied);
        let found = format!("{} and {}", left.ty, right.ty);
        let ty = match (left.ty, right.ty) {
            (Type::Text(left), Type::Text(right)) => Some(Type::Text(left.saturating_add(right))),
            (Type::List(left, left_length), Type::List(right, right_length)) => left
                .find_common_type(*right)
                .map(|element| Type::List(Box::new(element), left_length.saturating_add(right_length))),
            (left, right) if left.is_number() && left == right => Some(left),
            _ => None,
        };
        match ty {
            Some(ty) => Ok(TypeAndCost { ty, cost }),
            None => fail_with_type_error(node.id, format!("two of the same kind can be added, found {found}")),
        }
    }

    fn check_subtract_multiply_or_divide(
        &mut self,
        node: &IdedExpr,
        left_node: &IdedExpr,
        right_node: &IdedExpr,
        scope: &Scope,
    ) -> Result<TypeAndCost, CheckError> {
        let (left, right) =
            (self.check_numeric_expression(left_node, scope)?, self.check_numeric_expression(right_node, scope)?);
        if left.ty != right.ty {
            let message = format!("arithmetic needs two numbers of one type, found {} and {}", left.ty, right.ty);
            return fail_with_type_error(node.id, format!("{message}; write double(…) or int(…)"));
        }
        Ok(TypeAndCost { ty: left.ty, cost: left.cost.saturating_add(right.cost) + 1 })
    }

    fn check_numeric_expression(&mut self, node: &IdedExpr, scope: &Scope) -> Result<TypeAndCost, CheckError> {
        let checked = self.check_expression_and_reject_if_nullable(node, scope)?;
        if checked.ty.is_number() {
            Ok(checked)
        } else {
            fail_with_type_error(node.id, format!("this takes a number, found {}", checked.ty))
        }
    }

    fn check_list_index(
        &mut self,
        list: &IdedExpr,
        index: &IdedExpr,
        scope: &Scope,
    ) -> Result<TypeAndCost, CheckError> {
        let checked = self.check_expression_and_reject_if_nullable(list, scope)?;
        if matches!(checked.ty, Type::Map(_)) {
            return fail_with_type_error(index.id, "the key of a map is written out, as in ['team']");
        }
        let Type::List(element, _) = checked.ty else {
            return fail_with_type_error(
                list.id,
                format!("only a list has entries by number, found {}; write .field", checked.ty),
            );
        };
        let number = self.check_expression_has_type(index, &Type::Int, scope)?;
        Ok(TypeAndCost {
            cost: checked
                .cost
                .saturating_add(number.cost)
                .saturating_add(element.interpreter_steps_to_copy_or_compare()),
            ty: *element,
        })
    }

    fn check_method_call(
        &mut self,
        node: &IdedExpr,
        call: &CallExpr,
        scope: &Scope,
    ) -> Result<TypeAndCost, CheckError> {
        let Some(target) = call.target.as_deref() else { return fail_with_type_error(node.id, "this is not a call") };
        let text = Type::Text(0);
        match (call.func_name.as_str(), call.args.as_slice()) {
            ("size", []) => self.check_size_call(target, scope),
            ("startsWith" | "endsWith" | "contains", [part]) => {
                let (whole, part) = (
                    self.check_expression_has_type(target, &text, scope)?,
                    self.check_expression_has_type(part, &text, scope)?,
                );
                let search_cost = whole
                    .ty
                    .interpreter_steps_to_copy_or_compare()
                    .saturating_add(part.ty.interpreter_steps_to_copy_or_compare());
                Ok(TypeAndCost {
                    ty: Type::Bool,
                    cost: whole.cost.saturating_add(part.cost).saturating_add(search_cost),
                })
            }
            (name, arguments) => fail_with_type_error(
                node.id,
                self.format_unknown_or_misused_function_message(name, arguments.len(), true),
            ),
        }
    }

    fn check_size_call(&mut self, operand: &IdedExpr, scope: &Scope) -> Result<TypeAndCost, CheckError> {
        let checked = self.check_expression_and_reject_if_nullable(operand, scope)?;
        match checked.ty {
            Type::List(_, _) => Ok(TypeAndCost { ty: Type::Int, cost: checked.cost + 1 }),
            Type::Text(_) => Ok(TypeAndCost {
                ty: Type::Int,
                cost: checked.cost.saturating_add(checked.ty.interpreter_steps_to_copy_or_compare()),
            }),
            ty => fail_with_type_error(operand.id, format!("a list or a string has a size, found {ty}")),
        }
    }

    fn check_function_call(
        &mut self,
        node: &IdedExpr,
        name: &str,
        arguments: &[IdedExpr],
        scope: &Scope,
    ) -> Result<TypeAndCost, CheckError> {
        let [argument] = arguments else {
            return fail_with_type_error(
                node.id,
                self.format_unknown_or_misused_function_message(name, arguments.len(), false),
            );
        };
        if name == "size" {
            return self.check_size_call(argument, scope);
        }
        if ![QUANTITY, FORMAT_QUANTITY, "int", "double", "string"].contains(&name) {
            return fail_with_type_error(node.id, self.format_unknown_or_misused_function_message(name, 1, false));
        }
        let checked = self.check_expression_and_reject_if_nullable(argument, scope)?;
        let cost = checked.cost.saturating_add(checked.ty.interpreter_steps_to_copy_or_compare());
        let ty = match (name, &checked.ty) {
            (QUANTITY, Type::Text(_)) => {
                self.reject_invalid_quantity_literal(argument)?;
                Type::Int
            }
            ("int", Type::Int | Type::Double | Type::Text(_)) => Type::Int,
            ("double", Type::Int | Type::Double | Type::Text(_)) => Type::Double,
            (FORMAT_QUANTITY, Type::Int) | ("string", Type::Bool | Type::Int) => Type::Text(MAX_NUMBER_LENGTH),
            // The largest double has 309 digits before its decimal point.
            ("string", Type::Double) => Type::Text(10 * MAX_NUMBER_LENGTH + 80),
            ("string", Type::Text(max_bytes)) => Type::Text(*max_bytes),
            (QUANTITY, ty) => {
                return fail_with_type_error(argument.id, format!("`{name}` takes a text such as '8Gi', found {ty}"));
            }
            (_, ty) => return fail_with_type_error(argument.id, format!("`{name}` takes no {ty}")),
        };
        Ok(TypeAndCost { ty, cost })
    }

    /// Returns the text of a string literal if it is a valid quantity, such as `512Mi`.
    fn as_quantity_literal<'n>(&self, node: &'n IdedExpr) -> Option<&'n str> {
        as_string_literal(node).filter(|text| (self.language.parse_quantity)(text).is_some())
    }

    /// Rejects a string literal that is not a valid quantity. Any other expression passes.
    fn reject_invalid_quantity_literal(&self, node: &IdedExpr) -> Result<(), CheckError> {
        match as_string_literal(node).filter(|text| (self.language.parse_quantity)(text).is_none()) {
            Some(text) => {
                fail_with_type_error(node.id, format!("`{text}` is not a quantity; write it as '512Mi' or '2Gi'"))
            }
            None => Ok(()),
        }
    }

    /// Returns the error message for a call of an unknown function, or of a known function with the wrong arguments.
    fn format_unknown_or_misused_function_message(
        &self,
        name: &str,
        argument_count: usize,
        is_method_call: bool,
    ) -> String {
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

fn as_string_literal(node: &IdedExpr) -> Option<&str> {
    match &node.expr {
        Expr::Literal(LiteralValue::String(text)) => Some(text.inner()),
        _ => None,
    }
}

fn extend_scope_with_non_null_paths(scope: &Scope, condition: &IdedExpr, condition_result: bool) -> Scope {
    let mut scope = scope.clone();
    scope.non_null_paths.extend(infer_non_null_paths(condition, condition_result));
    scope
}
