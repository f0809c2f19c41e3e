//! Parses redis.conf, command lines and memory sizes as each version of each server does. This module uses nothing of
//! Kubernetes but image names, and does no I/O: files come through [`Files`].
//!
//! The tests compare the parser with `tests/data/redis-conf/`, the recorded answers of real servers to 692
//! configurations.

mod accept;
mod acl;
mod additions;
mod args;
mod budget;
mod commands;
mod config_set;
mod conflict;
mod dated_facts;
mod effective;
mod glob;
mod image;
mod invisible;
mod kind;
mod line;
mod load;
mod loaded;
mod malformed;
mod memory;
mod near_miss;
#[cfg(test)]
mod oracle;
mod passwords;
mod redacted;
mod refused;
mod rights;
mod sentinel;
mod server;
mod settings;
mod start;
mod text;
mod value;
mod value_error;
mod versions;
mod word;
mod written;

pub(crate) use self::additions::BUS_PROTECTION;
pub(crate) use self::config_set::{SetAnswer, config_set, is_start_only};
pub(crate) use self::conflict::{Conflict, find_conflict};
pub(crate) use self::dated_facts::{DATED_FACTS, GoneFolder, official_release};
pub use self::image::is_official_image;
pub(crate) use self::image::{Reaches, reaches_redis, release_of};
pub use self::line::{Unbalanced, split_line};
pub use self::load::load;
pub(crate) use self::load::{Outcome, load_with_doubt};
pub use self::loaded::{
    Applied, FileSeen, Files, Loaded, Mode, Origin, Persistence, Problem, ProblemKind, Stage, Start, Unseen, UnseenPart,
};
pub use self::memory::{BadSize, Bytes};
pub(crate) use self::near_miss::find_meant_directive;
pub(crate) use self::passwords::{Anonymous, Password, anonymous_rights, is_password_placeholder, read_acl_file};
pub(crate) use self::redacted::{
    ELLIPSIS, HIDDEN, find_harmless, find_last_key, holds_no_secret, is_secret_directive, is_secret_name_line,
    show_secret_names,
};
pub use self::redacted::{Redacted, may_hold_secret};
pub use self::refused::has_placeholder;
pub(crate) use self::rights::{Denial, Job, find_denial};
pub use self::sentinel::Monitor;
pub(crate) use self::server::Numbers;
pub use self::server::Server;
pub use self::settings::has_one_plain_value;
pub(crate) use self::versions::Product;
pub use self::versions::{directive_name, is_directive};
pub use self::word::Word;
pub(crate) use self::written::{
    EMPTY_WORD, REPLICA_BUFFER, SUBSCRIBER_BUFFER, has_option, is_buffer_limit, split_buffer_limits, split_directive,
    to_arguments, without_class,
};
