//! Finds the fields that a condition proves to be non-null. For example, `x` is non-null after `x != null &&` or
//! `has(x) &&`.

use std::collections::BTreeSet;

use cel::IdedExpr;
use cel::common::ast::{CallExpr, Expr, LiteralValue, operators};

/// Returns the dotted path that a node selects, such as `workload.memory.limit_bytes`; `None` for any other expression.
pub(crate) fn to_dotted_path(node: &IdedExpr) -> Option<String> {
    match &node.expr {
        Expr::Ident(name) => Some(name.clone()),
        Expr::Select(select) if !select.test => Some(format!("{}.{}", to_dotted_path(&select.operand)?, select.field)),
        _ => None,
    }
}

/// Returns the field paths that are certainly non-null if `condition` evaluates to `condition_result`.
pub(crate) fn infer_non_null_paths(condition: &IdedExpr, condition_result: bool) -> BTreeSet<String> {
    match &condition.expr {
        Expr::Select(select) if select.test && condition_result => {
            let last = to_dotted_path(&select.operand).map(|path| format!("{path}.{}", select.field));
            last.map(|last| list_path_prefixes_except_bare_variable(&last)).unwrap_or_default()
        }
        Expr::Call(call) => infer_non_null_paths_from_call(call, condition_result),
        _ => BTreeSet::new(),
    }
}

/// Lists the prefixes of a field path, except the bare variable. For `a.b.c`, these are `a.b` and `a.b.c`.
fn list_path_prefixes_except_bare_variable(path: &str) -> BTreeSet<String> {
    let ends = path.match_indices('.').map(|(end, _)| end).skip(1).chain([path.len()]);
    ends.filter_map(|end| path.get(..end)).map(str::to_owned).collect()
}

fn infer_non_null_paths_from_call(call: &CallExpr, condition_result: bool) -> BTreeSet<String> {
    match (call.func_name.as_str(), call.args.as_slice()) {
        (operators::LOGICAL_NOT, [operand]) => infer_non_null_paths(operand, !condition_result),
        (operators::LOGICAL_AND, [left, right]) => {
            union_or_intersect_non_null_paths(left, right, condition_result, condition_result)
        }
        (operators::LOGICAL_OR, [left, right]) => {
            union_or_intersect_non_null_paths(left, right, condition_result, !condition_result)
        }
        (operators::NOT_EQUALS, [left, right]) if is_null_literal(left) || is_null_literal(right) => {
            if condition_result { list_dotted_paths_of_operands(left, right) } else { BTreeSet::new() }
        }
        (operators::EQUALS, [left, right]) if is_null_literal(left) || is_null_literal(right) => {
            if condition_result {
                BTreeSet::new()
            } else {
                list_dotted_paths_of_operands(left, right)
            }
        }
        // A value that equals a non-null literal is not null.
        (operators::EQUALS, [left, right])
            if condition_result && (is_non_null_literal(left) || is_non_null_literal(right)) =>
        {
            list_dotted_paths_of_operands(left, right)
        }
        (operators::IN, [left, list]) if condition_result => match &list.expr {
            Expr::List(list) if list.elements.iter().all(is_non_null_literal) => {
                to_dotted_path(left).into_iter().collect()
            }
            _ => BTreeSet::new(),
        },
        _ => BTreeSet::new(),
    }
}

/// Combines the non-null paths of two conditions. The result is their union if both conditions are known to have
/// `condition_result`, and their intersection if only one of them is.
fn union_or_intersect_non_null_paths(
    left: &IdedExpr,
    right: &IdedExpr,
    condition_result: bool,
    both_have_result: bool,
) -> BTreeSet<String> {
    let (left, right) = (infer_non_null_paths(left, condition_result), infer_non_null_paths(right, condition_result));
    if both_have_result { left.union(&right).cloned().collect() } else { left.intersection(&right).cloned().collect() }
}

fn list_dotted_paths_of_operands(left: &IdedExpr, right: &IdedExpr) -> BTreeSet<String> {
    [left, right].into_iter().filter_map(to_dotted_path).collect()
}

fn is_null_literal(node: &IdedExpr) -> bool {
    matches!(node.expr, Expr::Literal(LiteralValue::Null))
}

fn is_non_null_literal(node: &IdedExpr) -> bool {
    matches!(&node.expr, Expr::Literal(literal) if *literal != LiteralValue::Null)
}
