//! The commands of next steps.

use crate::kubernetes::{Kind, ObjectRef};

/// Returns the kind of an object as users type it for kubectl, such as `sts`.
pub(crate) fn kubectl_short_kind(object: &ObjectRef) -> String {
    match Kind::of(object) {
        Some(kind) if kind.group() == "apps" && !kind.short.is_empty() => kind.short.to_owned(),
        _ => object.kind.to_lowercase(),
    }
}
