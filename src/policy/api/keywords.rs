//! The keywords of Kubernetes' structural schemas that Plimsoll's types put into their own schemas.

/// The keyword that makes the API server treat a field as untyped, even if Plimsoll's own schema gives it a type.
pub(crate) const UNTYPED: &str = "x-kubernetes-preserve-unknown-fields";
