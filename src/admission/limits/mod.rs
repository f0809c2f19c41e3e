//! Flood control: limits on connections, request bodies, memory and CPU, so that no client can starve the others.

pub(super) mod bodies;
pub(super) mod compute_pool;
pub(super) mod connections;
pub(super) mod lookup_memory;
pub(super) mod memory;
pub(super) mod open_requests;
pub(super) mod queue;
pub(super) mod review_limiter;
pub(super) mod slow_lane;
