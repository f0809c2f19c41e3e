//! The result of applying one object to the simulated cluster.

use std::sync::Arc;

use serde_json::Value;

use crate::kubernetes::ObjectRef;

/// The result of applying one object: the webhook's patch, warnings and denial.
pub(crate) struct ApplyOutcome {
    pub(crate) object: ObjectRef,
    /// The object as the simulated cluster stored it before this apply; `None` if the apply creates it.
    pub(crate) old: Option<Arc<Value>>,
    /// The object as the webhook received it.
    pub(crate) received: Value,
    /// The object after the webhook's patch.
    pub(crate) patched: Value,
    pub(crate) warnings: Vec<String>,
    /// True if the mutating webhook's patch fixes at least one finding.
    pub(crate) is_fixed: bool,
    /// The webhook's denial; `None` if the object was stored.
    pub(crate) refusal: Option<WebhookDenial>,
    /// The reason why a selector or match condition kept the object from every webhook, so that it is stored unchanged;
    /// `None` if a webhook was called or none is registered for the kind.
    pub(crate) skip_reason: Option<String>,
    /// One message for each webhook call at which a match condition could not be evaluated.
    pub(crate) notes: Vec<String>,
}

/// A webhook's denial of an object.
#[derive(Debug, Clone)]
pub(crate) struct WebhookDenial {
    /// The name under which the denying webhook is registered with the API server.
    pub(crate) webhook: String,
    pub(crate) message: String,
}
