//! Rewrites keys of maps and `has(…)` into the forms in which they are checked and run.

use cel::IdedExpr;
use cel::common::ast::{CallExpr, Expr, LiteralValue, SelectExpr, operators};

use super::schema::{Field, FieldType};

/// Rewrites `map['key']` to `map.key` and `'key' in map` to `has(map.key)`, so that keys are checked for null as fields are.
pub(crate) fn rewrite_keys(node: &mut IdedExpr, fields: &[Field]) {
    for part in parts_of(node) {
        rewrite_keys(part, fields);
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

/// `has(a.b.c)` as it runs: `a.b != null && a.b.c != null`, since the model says null where nothing is set.
pub(crate) fn rewrite_has(node: &mut IdedExpr) {
    match &mut node.expr {
        Expr::Select(select) if select.test => {
            select.test = false;
            let select = node.clone();
            node.expr = asked(&select).expr;
        }
        _ => parts_of(node).into_iter().for_each(rewrite_has),
    }
}

fn parts_of(node: &mut IdedExpr) -> Vec<&mut IdedExpr> {
    match &mut node.expr {
        Expr::Select(SelectExpr { operand, .. }) => vec![operand],
        Expr::Call(call) => call.target.iter_mut().map(|target| &mut **target).chain(&mut call.args).collect(),
        Expr::List(list) => list.elements.iter_mut().collect(),
        Expr::Comprehension(loops) => {
            vec![
                &mut loops.iter_range,
                &mut loops.accu_init,
                &mut loops.loop_cond,
                &mut loops.loop_step,
                &mut loops.result,
            ]
        }
        // The checker takes neither maps nor structs.
        Expr::Map(_) | Expr::Struct(_) | Expr::Ident(_) | Expr::Literal(_) | Expr::Unspecified => Vec::new(),
    }
}

fn asked(node: &IdedExpr) -> IdedExpr {
    let null = IdedExpr { id: node.id, expr: Expr::Literal(LiteralValue::Null) };
    let asked = operator(node.id, operators::NOT_EQUALS, node.clone(), null);
    match &node.expr {
        Expr::Select(select) if matches!(select.operand.expr, Expr::Select(_)) => {
            operator(node.id, operators::LOGICAL_AND, self::asked(&select.operand), asked)
        }
        _ => asked,
    }
}

fn operator(id: u64, name: &str, one: IdedExpr, other: IdedExpr) -> IdedExpr {
    let call = CallExpr { func_name: name.to_owned(), target: None, args: vec![one, other] };
    IdedExpr { id, expr: Expr::Call(call) }
}
