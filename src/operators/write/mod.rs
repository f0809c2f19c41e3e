//! The fields of a resource that Plimsoll writes, and the changes that restart Pods. One file an operator.
//!
//! A component is named by the workload that the operator makes of it.

pub(super) mod field;
pub(super) mod meaning;
mod opstree;
pub(super) mod restart;
mod spotahome;
mod valkey;
pub(super) mod writer;

use serde_json::Value;

use self::writer::Writer;
use crate::kubernetes::{Kind, ObjectRef};

/// Returns the writer for a resource; `None` for any other object.
pub(crate) fn writer_of(resource: &Value) -> Option<&'static dyn Writer> {
    let kind = Kind::of(&ObjectRef::of(resource)).filter(|kind| kind.is_operator_resource())?;
    match kind.group() {
        "redis.redis.opstreelabs.in" => Some(&opstree::OpsTree),
        "databases.spotahome.com" => Some(&spotahome::Spotahome),
        "valkey.io" => Some(&valkey::Valkey),
        _ => None,
    }
}
