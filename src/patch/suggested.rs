//! Writes the edits of a suggestion (`fix --suggested`) into an object. Plimsoll owns none of these values, so it
//! writes no mark.

use serde_json::Value;

use super::delivery::directive::Directive;
use super::delivery::put::add_directive_to_server;
use super::edit;
use crate::rules::Edit;
use crate::workload::Workload;

/// Applies an edit to `object`; a null value removes the field. Returns `None` if the edit can't be applied to
/// `object`.
pub(crate) fn apply_edit(object: &mut Value, workload: &Workload, change: &Edit) -> Option<()> {
    match change {
        Edit::Set { at, value: Value::Null, .. } => edit::remove(object, at).map(drop),
        Edit::Set { at, value, .. } => edit::set(object, at, value.clone()).ok().map(drop),
        Edit::Directive { container, name, value, .. } => {
            add_directive_to_server(object, workload, container, Directive { name, value }).ok()?.map(drop)
        }
    }
}
