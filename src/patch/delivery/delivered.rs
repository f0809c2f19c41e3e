//! Finds, removes, restores and rewrites a single owned directive, whichever delivery path (`args`, an environment
//! variable, the overlay or an inline script) brings it to the container.

use serde_json::Value;

use super::args;
use super::directive::Directive;
use super::env::{EnvVariable, hide_password_in_original};
use super::overlay::{OverlayMount, StoredContainer};
use super::path::DeliveryPath;
use super::script::Script;
use crate::kubernetes::Pointer;
use crate::patch::container_path;
use crate::patch::edit::TreeError;

/// The owned directives of a container that share a delivery path, such as `args` or an environment variable.
#[derive(Debug, Clone)]
pub(crate) struct DeliveredDirectives<'a> {
    pub(crate) container: &'a str,
    pub(crate) path: DeliveryPath,
    pub(crate) directives: Vec<Directive<'a>>,
    /// The image's default command, if Plimsoll wrote that command before the directives in `args`.
    pub(crate) image_command: Option<&'a Value>,
}

/// The part of a container's spec in which the directives are stored.
enum DirectiveLocation<'a> {
    Args(&'a Pointer),
    Env(EnvVariable<'a>),
    Overlay(OverlayMount<'a>),
    Script(Script<'a>),
}

impl DeliveredDirectives<'_> {
    /// Returns true if `object` contains this directive with this value.
    pub(crate) fn contains_directive(&self, object: &Value, directive: Directive) -> bool {
        self.find_directive_index(object, directive).is_some()
    }

    /// Returns a directive's index, which orders it among the directives on the same delivery path; `None` if `object`
    /// lacks the directive.
    pub(crate) fn find_directive_index(&self, object: &Value, directive: Directive) -> Option<usize> {
        let container = self.find_container(object)?;
        match self.location_in_container(&container) {
            DirectiveLocation::Args(at) => args::find_directive_index(object, at, directive),
            DirectiveLocation::Env(variable) => variable.find_index_among_owned_directives(object, directive),
            DirectiveLocation::Overlay(mounted) => mounted.find_index_among_owned_directives(object, directive),
            DirectiveLocation::Script(script) => script.find_index_among_owned_directives(object, directive),
        }
    }

    /// Returns true if this delivery path in `object` already sets the directive `name`, whether Plimsoll or the user
    /// wrote it.
    pub(crate) fn has_directive_named(&self, object: &Value, name: &str) -> bool {
        let Some(container) = self.find_container(object) else { return false };
        match self.location_in_container(&container) {
            DirectiveLocation::Args(at) => args::has_option_named(object, at, name),
            DirectiveLocation::Env(variable) => variable.has_option_named(object, name),
            DirectiveLocation::Overlay(mounted) => mounted.sets_directive_or_lacks_owned_lines(object, name),
            DirectiveLocation::Script(script) => script.has_option_named(object, name),
        }
    }

    /// Returns the value for the `was` field of the mark's entry: the environment variable without the owned
    /// directives, or the image's default command that `args` would replace. Returns `None` if there is neither.
    pub(crate) fn read_original_env_value_or_command(&self, object: &Value) -> Option<Value> {
        let container = self.find_container(object)?;
        match self.location_in_container(&container) {
            DirectiveLocation::Env(variable) => {
                variable.read_value_without_owned_directives(object).map(hide_password_in_original)
            }
            DirectiveLocation::Args(at) if args::runs_image_default_command(object, at) => self.image_command.cloned(),
            DirectiveLocation::Args(_) | DirectiveLocation::Overlay(_) | DirectiveLocation::Script(_) => None,
        }
    }

    /// Returns true if the user has overridden the directive `directive_name`: `args` have that option, or the user's text in the
    /// environment variable differs from `original_env_value`, the text from before Plimsoll added the directive.
    pub(crate) fn is_overridden_by_user(
        &self,
        object: &Value,
        stored: &Value,
        directive_name: &str,
        original_env_value: Option<&Value>,
    ) -> bool {
        let Some(container) = self.find_container(object) else { return false };
        match self.location_in_container(&container) {
            DirectiveLocation::Args(at) => args::has_option_named(object, at, directive_name),
            DirectiveLocation::Env(variable) => {
                let before = self.find_container(stored).and_then(|container| {
                    EnvVariable { container: &container, ..variable }.read_value_without_owned_directives(stored)
                });
                let stored_text = before.as_ref().and_then(Value::as_str).unwrap_or_default();
                !variable.is_users_text_unchanged(object, original_env_value, stored_text)
            }
            DirectiveLocation::Overlay(_) | DirectiveLocation::Script(_) => false,
        }
    }

    /// Removes a directive. Once the last owned directive is removed, `object` is as the user wrote it.
    pub(crate) fn remove_directive(
        &self,
        object: &mut Value,
        directive: Directive,
        original_env_value_or_command: Option<&Value>,
    ) {
        let Some(container) = self.find_container(object) else { return };
        match self.location_in_container(&container) {
            DirectiveLocation::Args(at) => args::remove_directive(object, at, directive, original_env_value_or_command),
            DirectiveLocation::Env(variable) => {
                variable.remove_directive(object, directive, original_env_value_or_command);
            }
            DirectiveLocation::Overlay(mounted) => mounted.remove_directive(object, directive),
            DirectiveLocation::Script(script) => script.remove_directive(object, directive),
        }
    }

    /// Restores a directive in `object` verbatim from `stored`, without look-ups. The user's own text in the same
    /// environment variable is kept.
    ///
    /// # Errors
    /// Fails if `object` no longer has a field that can take the directive.
    pub(crate) fn restore_directive_from_stored(
        &self,
        object: &mut Value,
        stored: &Value,
        directive: Directive,
    ) -> Result<(), TreeError> {
        let (Some(container), Some(stored_container)) = (self.find_container(object), self.find_container(stored))
        else {
            return Ok(());
        };
        match self.location_in_container(&container) {
            DirectiveLocation::Args(at) => {
                args::write_image_command_to_args_if_unset(object, at, self.image_command)?;
                args::append_directive(object, at, directive)
            }
            DirectiveLocation::Script(script) => script.append_directive(object, directive),
            DirectiveLocation::Env(_) if self.may_hide_new_env_from(object, stored) => Ok(()),
            DirectiveLocation::Env(variable) => {
                let index = EnvVariable { container: &stored_container, ..variable }.find_index_in_env(stored);
                variable.append_directive_unless_value_from(object, index, directive)
            }
            DirectiveLocation::Overlay(mounted) => {
                let DeliveryPath::Overlay { key, .. } = &self.path else { return Ok(()) };
                let stored = StoredContainer { object: stored, container: stored_container };
                mounted.restore_directive_from_stored(object, &stored, key, directive)
            }
        }
    }

    /// Returns true if the directives are in a variable that an `envFrom` which `stored` lacks may set.
    pub(crate) fn may_hide_new_env_from(&self, object: &Value, stored: &Value) -> bool {
        let Some((container, before)) = self.find_container(object).zip(self.find_container(stored)) else {
            return false;
        };
        matches!(self.location_in_container(&container), DirectiveLocation::Env(variable)
            if variable.may_be_set_by_changed_env_from(object, (stored, &before)))
    }

    /// Adds a directive by this delivery path, without needing a model of the workload.
    ///
    /// # Errors
    /// Fails if `object` has no field that can take the directive.
    pub(crate) fn add_directive(&self, object: &mut Value, directive: Directive) -> Result<(), TreeError> {
        let Some(container) = self.find_container(object) else { return Ok(()) };
        match (self.location_in_container(&container), &self.path) {
            (DirectiveLocation::Args(at), _) => {
                args::write_image_command_to_args_if_unset(object, at, self.image_command)?;
                args::append_directive(object, at, directive)
            }
            (DirectiveLocation::Script(script), _) => script.append_directive(object, directive),
            (DirectiveLocation::Env(variable), _) => {
                variable.append_directive_unless_value_from(object, None, directive)
            }
            (DirectiveLocation::Overlay(mounted), DeliveryPath::Overlay { key, .. }) => {
                mounted.add_directive(object, key, directive)
            }
            (DirectiveLocation::Overlay(_), _) => Ok(()),
        }
    }

    /// Changes the value of an existing directive in `object`.
    pub(crate) fn set_directive_value(&self, object: &mut Value, directive: Directive, new_value: &str) {
        let Some(container) = self.find_container(object) else { return };
        match self.location_in_container(&container) {
            DirectiveLocation::Args(at) => args::set_directive_value(object, at, directive, new_value),
            DirectiveLocation::Env(variable) => variable.set_directive_value(object, directive, new_value),
            DirectiveLocation::Overlay(mounted) => mounted.set_directive_value(object, directive, new_value),
            DirectiveLocation::Script(script) => script.set_directive_value(object, directive, new_value),
        }
    }

    fn find_container(&self, object: &Value) -> Option<Pointer> {
        container_path::find_container_pointer(object, self.container)
    }

    fn location_in_container<'a>(&'a self, container: &'a Pointer) -> DirectiveLocation<'a> {
        match &self.path {
            DeliveryPath::Script => DirectiveLocation::Script(Script { container, owned: &self.directives }),
            DeliveryPath::Args => DirectiveLocation::Args(container),
            DeliveryPath::Env(name) => DirectiveLocation::Env(EnvVariable { container, name, owned: &self.directives }),
            DeliveryPath::Overlay { mount_path, .. } => {
                DirectiveLocation::Overlay(OverlayMount { container, mount_path, owned: &self.directives })
            }
        }
    }
}
