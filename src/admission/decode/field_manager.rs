//! Reads the field manager of a request, and the fields that `managedFields` records for that manager.

use serde::Deserialize;
use serde_json::value::RawValue;

use crate::admission::envelope::AdmissionRequest;
use crate::engine::Sender;
use crate::kubernetes::managers::{ARGO_CD, TERRAFORM_MANIFEST};
use crate::kubernetes::{estimate_parsed_json_bytes, parse_json_without_managed_fields};

/// The size of the largest body that is parsed a second time to find the field manager.
const MAX_BODY_BYTES: usize = 1 << 20;

#[derive(Deserialize)]
struct Review<'a> {
    #[serde(borrow)]
    request: Request<'a>,
}

#[derive(Deserialize)]
struct Request<'a> {
    options: Options,
    #[serde(borrow)]
    object: Object<'a>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Options {
    field_manager: String,
}

#[derive(Deserialize)]
struct Object<'a> {
    #[serde(borrow)]
    metadata: Metadata<'a>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Metadata<'a> {
    #[serde(borrow, default)]
    managed_fields: Vec<Entry<'a>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Entry<'a> {
    manager: String,
    operation: String,
    subresource: Option<String>,
    #[serde(borrow)]
    fields_v1: &'a RawValue,
}

/// Reads the field manager of a request if it can change the answer. Returns `None` for any other request, for a body
/// above `MAX_BODY_BYTES`, and if the request names no field manager.
pub(crate) fn read_field_manager(request: &AdmissionRequest<'_>, body: &[u8]) -> Option<Sender> {
    let is_dry_create = request.dry_run == Some(true) && &*request.operation == "CREATE";
    let matters = &*request.kind.kind == "ConfigMap"
        || (is_dry_create && memchr::memmem::find(body, ARGO_CD.as_bytes()).is_some())
        || request.sub_resource.as_deref() == Some("resize")
        || request.old_object.is_some_and(|stored| Sender::may_be_marked_or_adopted(stored.get()))
        || memchr::memmem::find(body, TERRAFORM_MANIFEST.as_bytes()).is_some();
    if body.len() > MAX_BODY_BYTES || !matters {
        return None;
    }
    let Request { options, object } = serde_json::from_slice::<Review>(body).ok()?.request;
    let mut sender = Sender { manager: options.field_manager, ..Sender::default() };
    let entries = object.metadata.managed_fields.iter();
    let manager_entries: Vec<&Entry> =
        entries.filter(|entry| entry.manager == sender.manager && entry.subresource.is_none()).collect();
    // If the manager has both an `Apply` and an `Update` entry, it is unknown which entry belongs to this request.
    if let [entry] = manager_entries.as_slice()
        && estimate_parsed_json_bytes(entry.fields_v1.get()) <= Sender::MAX_TREE_BYTES
    {
        sender.is_apply = entry.operation == "Apply";
        sender.fields = parse_json_without_managed_fields(entry.fields_v1.get()).unwrap_or_default();
    }
    Some(sender)
}
