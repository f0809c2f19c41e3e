//! Says what a running server needs next, until it has a limit and a maxmemory that survive a restart.
//!
//! `adopt` and the audit each describe a server as a [`Situation`]. From that alone, [`choose()`] gives the [`Step`].

mod change;
mod choose;
mod count;
mod files;
mod pod_hold;
mod shortage;
mod situation;
mod start_step;
mod step;
mod template_owner;

pub(crate) use self::change::{ChangeKind, DataOutcome, RedisChange};
pub(crate) use self::choose::choose;
pub(crate) use self::count::{RunningWorkload, ServerCount};
pub(crate) use self::files::Bound;
pub(crate) use self::shortage::{BoundedServer, MemoryShortage};
pub(crate) use self::situation::{Obstacle, Rollout, ServerRole, Situation};
pub(crate) use self::step::{Actor, Effect, Reason, Step};
pub(crate) use self::template_owner::TemplateOwner;
