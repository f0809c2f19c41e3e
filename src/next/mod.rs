//! What a running server needs next.

mod change;
mod pod_hold;
mod resize;
mod shortage;
mod start_step;
mod template_owner;

pub(crate) use self::change::{ChangeKind, DataOutcome, RedisChange};
pub(crate) use self::pod_hold::PodHold;
pub(crate) use self::resize::{ResizeCommand, describe_amounts};
pub(crate) use self::shortage::{BoundedServer, MemoryShortage, is_owned};
pub(crate) use self::start_step::StartStep;
pub(crate) use self::template_owner::TemplateOwner;
