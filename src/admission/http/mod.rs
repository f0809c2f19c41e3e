//! HTTP on both ports: sockets, connections, routes and error responses.

pub(super) mod connection_service;
pub(super) mod deadline;
mod lent_body;
pub(super) mod listener;
pub(super) mod readiness;
pub(super) mod refusal;
pub(super) mod router;
pub(super) mod socket;
