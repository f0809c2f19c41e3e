//! Putting a directive where it takes effect.

use serde_json::Value;

use super::directive::Directive;
use super::env::Variable;
use super::path::{DeliveryPath, Via};
use super::script::Script;
use super::{args, overlay};
use crate::patch::edit::TreeError;
use crate::workload::{Delivery, Workload};

/// A directive that was put where it takes effect.
#[derive(Debug)]
pub(crate) struct Put {
    pub(crate) path: Via,
    /// The earlier value of the environment variable, if any; for `args`, the image's command that they repeat.
    pub(crate) was: Option<Value>,
    /// Whether it was newly added.
    pub(crate) is_change: bool,
}

/// Puts a directive where it takes effect; nothing where the server can't be reached at all.
///
/// # Errors
/// When the object has no such place. Nothing is changed then.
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
        Delivery::Overlay(plan) => {
            let is_change = overlay::install(object, workload, plan, directive)?;
            let path = DeliveryPath::Overlay { mount_path: plan.mount_path.clone(), key: plan.key.clone() };
            Some(Put { path: Via::Path(path), was: None, is_change })
        }
        Delivery::Display(_) | Delivery::Unknown(_) => None,
    })
}
