//! Turns fixes into minimal, idempotent JSON patches (RFC 6902).
//!
//! Fixes change a working copy of the received object (`fixpoint.rs`), and the patch is the difference between
//! the two ([`diff()`]). The [`Mark`] records the values that Plimsoll wrote, so that later updates neither lose them nor
//! cause a rollout ([`ownership`]). Objects are never decoded into typed structs, so unknown fields survive.

mod container_path;
mod delivery;
mod diff;
pub(crate) mod earlier_maxmemory;
mod edit;
mod fixpoint;
pub(crate) mod initial_limits;
pub mod ownership;
pub(crate) mod plan;
pub(crate) mod resource;
pub(crate) mod resource_lines;
pub(crate) mod stages;
pub(crate) mod start_file;
pub(crate) mod suggested;

pub(crate) use self::container_path::find_container_pointer as container_at;
pub(crate) use self::container_path::find_holder_pointer as holder_at;
pub(crate) use self::container_path::{key_of, starts_alike};
pub(crate) use self::delivery::config_map::list_lines_in_mark;
pub(crate) use self::delivery::config_map::{Line, keep_lines, lines, put_line, take_out_lines};
pub(crate) use self::delivery::path::DeliveryPath;
pub use self::diff::diff;
pub(crate) use self::fixpoint::apply_fix;
pub(crate) use self::fixpoint::{add_and_record_directive, apply_fixes_until_converged};
pub use self::ownership::mark::{ANNOTATION as MARK_ANNOTATION, Entry, Key, Mark};
pub(crate) use self::ownership::report::{AppliedValue, applied_values};
