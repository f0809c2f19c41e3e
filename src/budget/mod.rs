//! Limits the work and memory that reading objects may take, with one budget for a whole review.
//!
//! Who writes an object writes its scripts and files too, and a few lines of them can ask for hours or gigabytes. The core has
//! no clock, so it counts work instead of time: an object comes to the same however busy the machine is. What is past the
//! budget is unknown, and that is said.

mod meter;
mod review;
mod size;

pub use self::meter::{Cost, Meter, NEEDS};
pub use self::review::Budget;
pub(crate) use self::size::estimate_bytes;
