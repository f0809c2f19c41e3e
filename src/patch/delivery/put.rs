//! Adds a directive to a workload by the delivery path that the model has chosen for the container.

use serde_json::Value;

use super::directive::Directive;
use super::env::Variable;
use super::path::{DeliveryPath, Via};
use super::script::Script;
use super::{args, overlay};
use crate::patch::edit::TreeError;
use crate::workload::{Delivery, Workload};

/// The result of adding a directive to a workload.
#[derive(Debug)]
pub(crate) struct Put {
    pub(crate) path: Via,
    /// The previous value of the environment variable, if any. For `args`, the image's default command that Plimsoll
    /// wrote before the directive.
    pub(crate) was: Option<Value>,
    /// True if adding the directive changed the object.
    pub(crate) is_change: bool,
}

/// Adds a directive to `object` so that the Redis server in `container` reads it. Returns `None` if no delivery path
/// reaches that server.
///
/// # Errors
/// Fails, and leaves `object` unchanged, if `object` has no field that can take the directive.
pub(crate) fn put(
    object: &mut Value,
    workload: &Workload,
    container: &str,
    directive: Directive,
) -> Result<Option<Put>, TreeError> {
    let Some(server) = workload.containers.iter().find(|server| server.name == container) else { return Ok(None) };
    Ok(match &*server.delivery_of(directive.name) {
        _ if server.delivers_in_script(directive.name) => {
            Script { container: &server.at, owned: &[] }.append(object, directive)?;
            Some(Put { path: Via::Script, was: None, is_change: true })
        }
        Delivery::Args => {
            let command = server.config.as_ref().and_then(|config| config.image_command).map(Value::from);
            args::start_with(object, &server.at, command.as_ref())?;
            args::append(object, &server.at, directive)?;
            Some(Put { path: Via::Path(DeliveryPath::Args), was: command, is_change: true })
        }
        Delivery::Env(name) => {
            let variable = Variable { container: &server.at, name, owned: &[] };
            let was = variable.users_word(object);
            variable.append(object, directive)?;
            Some(Put { path: Via::Path(DeliveryPath::Env(name.clone())), was, is_change: true })
        }
        Delivery::Overlay(target) => {
            let is_change = overlay::install(object, workload, target, directive)?;
            let path = DeliveryPath::Overlay { mount_path: target.mount_path.clone(), key: target.key.clone() };
            Some(Put { path: Via::Path(path), was: None, is_change })
        }
        Delivery::Display(_) | Delivery::Unknown(_) => None,
    })
}
