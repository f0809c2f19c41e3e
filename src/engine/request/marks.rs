//! The marks of a request's two objects, each parsed once for all rounds of look-ups.

use std::sync::Arc;

use crate::engine::verdict::Request;
use crate::patch::ownership::{MarkedObject, ParsedMark};

/// The parsed marks of a request. Clones share them.
#[derive(Debug, Clone)]
pub(crate) struct RequestMarks {
    pub(super) received: Arc<ParsedMark>,
    /// The mark of `oldObject`; `None` for a create.
    pub(super) stored: Option<Arc<ParsedMark>>,
}

impl RequestMarks {
    pub(crate) fn read(request: &Request) -> Self {
        let stored = request.old.as_deref().map(|stored| Arc::new(ParsedMark::read(stored)));
        Self { received: Arc::new(ParsedMark::read(&request.object)), stored }
    }

    /// Returns the received object with its mark. `request` must be the request that these marks were read from.
    pub(crate) fn received<'a>(&'a self, request: &'a Request) -> MarkedObject<'a> {
        self.received.with_object(&request.object)
    }

    /// Returns the stored object with its mark; `None` for a create. `request` must be the request that these marks
    /// were read from.
    pub(crate) fn stored<'a>(&'a self, request: &'a Request) -> Option<MarkedObject<'a>> {
        Some(self.stored.as_ref()?.with_object(request.old.as_ref()?))
    }
}
