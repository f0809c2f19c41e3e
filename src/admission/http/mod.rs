//! HTTP on both ports: sockets, connections, routes and error responses.

pub(super) mod connection_service;
pub(super) mod deadline;
pub(super) mod listener;
pub(super) mod readiness;
mod recoverable_body;
pub(super) mod refusal;
pub(super) mod router;
pub(super) mod socket;
