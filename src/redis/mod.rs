//! Parses redis.conf, command lines and memory sizes as each version of each server does. This module uses nothing of
//! Kubernetes but image names, and does no I/O: files come through `Files`.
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
mod logins;
mod malformed;
mod memory;
mod near_miss;
#[cfg(test)]
mod oracle;
mod passwords;
mod redacted;
mod refused;
mod refused_line;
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
pub(crate) use self::config_set::{ConfigSetReply, is_settable_only_at_start, predict_config_set};
pub(crate) use self::conflict::{DirectiveConflict, find_directive_conflict};
pub(crate) use self::dated_facts::{DATED_FACTS, GoneFolder, parse_official_image_version};
pub(crate) use self::image::is_official_image;
pub(crate) use self::image::{HardenedImage, is_behind_docker_hub_proxy};
pub(crate) use self::image::{
    MeetsMinimumVersion, compare_image_with_minimum_redis, parse_image_version_if_publisher_is_known,
};
pub(crate) use self::line::split_line;
pub(crate) use self::load::load;
pub(crate) use self::loaded::{
    Applied, FileSeen, Files, Loaded, Mode, Origin, Problem, ProblemKind, Stage, Start, Unseen, UnseenPart,
};
pub(crate) use self::loaded::{DefaultSavePoints, RefusalKind};
pub(crate) use self::logins::{WrittenLogin, list_logins_of_lines, parse_login_lines_of_file, parse_login_options};
pub(crate) use self::memory::Bytes;
pub(crate) use self::near_miss::find_intended_directive_for_typo;
pub(crate) use self::passwords::{
    AnonymousAccess, PasswordForm, evaluate_anonymous_access, is_password_placeholder, parse_user_lines_of_acl_file,
};
pub(crate) use self::redacted::{
    ELLIPSIS, HIDDEN, Passwords, Redacted, find_offset_of_trailing_yaml_key, find_password_free_prefix,
    is_secret_directive, is_template_line_without_literal_secret, may_hold_password, probe_argument_may_hold_password,
};
pub(crate) use self::refused::has_placeholder;
pub(crate) use self::rights::{AclDenial, RedisClientTask, find_reason_acl_denies_task_to_user};
pub use self::server::Server;
pub(crate) use self::server::TagVersion;
pub(crate) use self::settings::has_one_plain_value;
pub(crate) use self::versions::Product;
pub(crate) use self::versions::{directive_name, is_directive};
pub(crate) use self::word::Word;
pub(crate) use self::written::{
    DEFAULT_SAVE_OPTIONS, EMPTY_WORD, MAXMEMORY_CLIENTS, REPLICA_BUFFER, SUBSCRIBER_BUFFER,
    arguments_may_set_directive, format_directive_as_command_line_arguments, is_buffer_limit_with_client_class,
    list_replica_and_pubsub_limit_names_and_values, split_directive_name_and_value,
    strip_client_class_from_buffer_limit_name,
};
