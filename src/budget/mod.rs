//! Limits the work and memory that reading objects may take, with one budget for a whole review.
//!
//! The author of an object also controls its scripts and files, and a few lines of those can take hours or gigabytes to
//! evaluate. The core modules have no clock, so they count work instead of time. This also gives the same result
//! however busy the machine is. Facts that are not read within the budget are reported as unknown.

mod meter;
mod review;
mod size;

pub use self::meter::NEEDS;
pub(crate) use self::meter::{Cost, Meter};
pub(crate) use self::review::Budget;
pub(crate) use self::size::estimate_bytes_in_memory;
