//! Rewrites map accesses and `has(…)` in a CEL syntax tree into the forms that are type-checked and evaluated.

use cel::IdedExpr;
use cel::common::ast::{CallExpr, Expr, LiteralValue, SelectExpr, operators};

use super::schema::{FieldType, SchemaField};

/// Rewrites `map['key']` to `map.key` and `'key' in map` to `has(map.key)`, so that map keys get the same null checks
/// as fields.
pub(crate) fn rewrite_map_lookups_as_field_selections(node: &mut IdedExpr, fields: &[SchemaField]) {
    for child in list_child_nodes(node) {
        rewrite_map_lookups_as_field_selections(child, fields);
    }
    let Expr::Call(CallExpr { func_name, args, .. }) = &node.expr else { return };
    let (map, key, test) = match (func_name.as_str(), args.as_slice()) {
        (operators::INDEX, [map, key]) => (map, key, false),
        (operators::IN, [key, map]) => (map, key, true),
        _ => return,
    };
    let (Expr::Select(selected), Expr::Literal(LiteralValue::String(key))) = (&map.expr, &key.expr) else { return };
    if fields.iter().any(|field| field.name == selected.field && matches!(field.kind, FieldType::Map(_))) {
        node.expr = Expr::Select(SelectExpr { operand: Box::new(map.clone()), field: key.inner().to_owned(), test });
    }
}

/// Rewrites `has(a.b.c)` to `a.b != null && a.b.c != null`, because the model represents an unset field as null.
pub(crate) fn rewrite_has_macros_as_null_checks(node: &mut IdedExpr) {
    match &mut node.expr {
        Expr::Select(select) if select.test => {
            select.test = false;
            let select = node.clone();
            node.expr = build_non_null_check_for_each_path_prefix(&select).expr;
        }
        _ => list_child_nodes(node).into_iter().for_each(rewrite_has_macros_as_null_checks),
    }
}

fn list_child_nodes(node: &mut IdedExpr) -> Vec<&mut IdedExpr> {
    match &mut node.expr {
        Expr::Select(SelectExpr { operand, .. }) => vec![operand],
        Expr::Call(call) => call.target.iter_mut().map(|target| &mut **target).chain(&mut call.args).collect(),
        Expr::List(list) => list.elements.iter_mut().collect(),
        Expr::Comprehension(comprehension) => {
            vec![
                &mut comprehension.iter_range,
                &mut comprehension.accu_init,
                &mut comprehension.loop_cond,
                &mut comprehension.loop_step,
                &mut comprehension.result,
            ]
        }
        // The type checker rejects map and struct literals, so their children need no rewriting.
        Expr::Map(_) | Expr::Struct(_) | Expr::Ident(_) | Expr::Literal(_) | Expr::Unspecified => Vec::new(),
    }
}

fn build_non_null_check_for_each_path_prefix(node: &IdedExpr) -> IdedExpr {
    let null = IdedExpr { id: node.id, expr: Expr::Literal(LiteralValue::Null) };
    let is_not_null = build_binary_operation(node.id, operators::NOT_EQUALS, node.clone(), null);
    match &node.expr {
        Expr::Select(select) if matches!(select.operand.expr, Expr::Select(_)) => build_binary_operation(
            node.id,
            operators::LOGICAL_AND,
            self::build_non_null_check_for_each_path_prefix(&select.operand),
            is_not_null,
        ),
        _ => is_not_null,
    }
}

fn build_binary_operation(node_id: u64, operator_name: &str, left: IdedExpr, right: IdedExpr) -> IdedExpr {
    let call = CallExpr { func_name: operator_name.to_owned(), target: None, args: vec![left, right] };
    IdedExpr { id: node_id, expr: Expr::Call(call) }
}
