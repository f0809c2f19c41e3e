//! Adds a directive to a workload by the delivery path that the model has chosen for the container.

use serde_json::Value;

use super::directive::Directive;
use super::env::{EnvVariable, hide_password_in_original};
use super::path::DeliveryPath;
use super::script::Script;
use super::{args, overlay};
use crate::kubernetes::json;
use crate::patch::edit::TreeError;
use crate::redis::DEFAULT_SAVE_OPTIONS;
use crate::rules::SAVE;
use crate::workload::{Config, Delivery, Workload};

/// The result of adding a directive to a workload.
#[derive(Debug)]
pub(crate) struct AddedDirective {
    pub(crate) path: DeliveryPath,
    /// The previous value of the environment variable, if any. For `args`, the image's default command that Plimsoll
    /// wrote before the directive.
    pub(crate) was: Option<Value>,
    /// True if adding the directive changed the object.
    pub(crate) is_changed: bool,
}

/// Returns true if an argument would stop the server in `container` from saving. `workload` may be the model from
/// before the last edits of `object`.
pub(crate) fn lacks_save_points_for_argument(object: &Value, workload: &Workload, container: &str) -> bool {
    let Some(server) = workload.servers().find(|server| server.name == container) else { return false };
    server.config.as_ref().is_some_and(Config::needs_save_points_with_first_argument)
        && !server.at.find(object).is_some_and(|written| json::mentions(written, DEFAULT_SAVE_OPTIONS))
        && !args::has_option_named(object, &server.at, SAVE)
        && !Script { container: &server.at, owned: &[] }.has_option_named(object, SAVE)
}

/// Adds a directive to `object` so that the Redis server in `container` reads it. Returns `None` if no delivery path
/// reaches that server.
///
/// # Errors
/// Fails, and leaves `object` unchanged, if `object` has no field that can take the directive.
pub(crate) fn add_directive_to_server(
    object: &mut Value,
    workload: &Workload,
    container: &str,
    directive: Directive,
) -> Result<Option<AddedDirective>, TreeError> {
    let Some(server) = workload.containers.iter().find(|server| server.name == container) else { return Ok(None) };
    Ok(match &*server.delivery_of(directive.name) {
        Delivery::Script => {
            Script { container: &server.at, owned: &[] }.append_directive(object, directive)?;
            Some(AddedDirective { path: DeliveryPath::Script, was: None, is_changed: true })
        }
        Delivery::Args => {
            let command = server.config.as_ref().and_then(|config| config.image_command).map(Value::from);
            args::write_image_command_to_args_if_unset(object, &server.at, command.as_ref())?;
            args::append_directive(object, &server.at, directive)?;
            Some(AddedDirective { path: DeliveryPath::Args, was: command, is_changed: true })
        }
        Delivery::Env(name) => {
            let variable = EnvVariable { container: &server.at, name, owned: &[] };
            let was = variable.read_value_without_owned_directives(object).map(hide_password_in_original);
            variable.append_directive(object, directive)?;
            Some(AddedDirective { path: DeliveryPath::Env(name.clone()), was, is_changed: true })
        }
        Delivery::Overlay(target) => {
            let is_change = overlay::add_directive_to_overlay(object, workload, target, directive)?;
            let path = DeliveryPath::Overlay { mount_path: target.mount_path.clone(), key: target.key.clone() };
            Some(AddedDirective { path, was: None, is_changed: is_change })
        }
        Delivery::Display(_) | Delivery::Unknown(_) => None,
    })
}
