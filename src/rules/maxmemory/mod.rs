//! The calculations that size maxmemory, memory limits and client output buffers.

pub(crate) mod buffers;
pub(crate) mod derivation;
pub(crate) mod derived;
pub(crate) mod disk;
pub(crate) mod existing;
pub(crate) mod existing_data;
pub(crate) mod first_limit;
pub(crate) mod headroom;
pub(crate) mod limit;
pub(crate) mod measurement;
pub(crate) mod own_limit;
pub(crate) mod ratio;
pub(crate) mod reserved;
pub(crate) mod resilient;
pub(crate) mod size;
pub(crate) mod unwritten_limit;
pub(crate) mod weak_points;
