//! Finds, removes, restores and rewrites a single owned directive, whichever delivery path (`args`, an environment
//! variable, the overlay or an inline script) brings it to the container.

use serde_json::Value;

use super::args;
use super::directive::Directive;
use super::env::Variable;
use super::overlay::{Mounted, Stored};
use super::path::{DeliveryPath, Via};
use super::script::Script;
use crate::kubernetes::Pointer;
use crate::patch::container_path;
use crate::patch::edit::TreeError;

/// The owned directives of a container that share a delivery path, such as `args` or an environment variable.
#[derive(Debug, Clone)]
pub(crate) struct Delivered<'a> {
    pub(crate) container: &'a str,
    pub(crate) path: Via,
    pub(crate) directives: Vec<Directive<'a>>,
    /// The image's default command, if Plimsoll wrote that command before the directives in `args`.
    pub(crate) image_command: Option<&'a Value>,
}

/// The part of a container's spec in which the directives are stored.
enum Place<'a> {
    Args(&'a Pointer),
    Env(Variable<'a>),
    Overlay(Mounted<'a>),
    Script(Script<'a>),
}

impl Delivered<'_> {
    /// Returns true if `object` contains this directive with this value.
    pub(crate) fn holds(&self, object: &Value, directive: Directive) -> bool {
        self.position(object, directive).is_some()
    }

    /// Returns a directive's index, which orders it among the directives on the same delivery path; `None` if `object`
    /// lacks the directive.
    pub(crate) fn position(&self, object: &Value, directive: Directive) -> Option<usize> {
        let container = self.container_in(object)?;
        match self.place(&container) {
            Place::Args(at) => args::position(object, at, directive),
            Place::Env(variable) => variable.position(object, directive),
            Place::Overlay(mounted) => mounted.position(object, directive),
            Place::Script(script) => script.position(object, directive),
        }
    }

    /// Returns true if this delivery path in `object` already sets the directive `name`, whether Plimsoll or the user
    /// wrote it.
    pub(crate) fn is_occupied(&self, object: &Value, name: &str) -> bool {
        let Some(container) = self.container_in(object) else { return false };
        match self.place(&container) {
            Place::Args(at) => args::is_occupied(object, at, name),
            Place::Env(variable) => variable.is_occupied(object, name),
            Place::Overlay(mounted) => mounted.is_occupied(object, name),
            Place::Script(script) => script.is_occupied(object, name),
        }
    }

    /// Returns the value for the `was` field of the mark's entry: the environment variable without the owned
    /// directives, or the image's default command that `args` would replace. Returns `None` if there is neither.
    pub(crate) fn users_word(&self, object: &Value) -> Option<Value> {
        let container = self.container_in(object)?;
        match self.place(&container) {
            Place::Env(variable) => variable.users_word(object),
            Place::Args(at) if args::is_bare(object, at) => self.image_command.cloned(),
            Place::Args(_) | Place::Overlay(_) | Place::Script(_) => None,
        }
    }

    /// Returns true if the user has overridden the directive `name`: `args` have that option, or the user's text in the
    /// environment variable differs from `was`, the text from before Plimsoll added the directive.
    pub(crate) fn is_overruled(&self, object: &Value, name: &str, was: Option<&Value>) -> bool {
        let Some(container) = self.container_in(object) else { return false };
        match self.place(&container) {
            Place::Args(at) => args::is_occupied(object, at, name),
            Place::Env(variable) => !variable.is_users_as_before(object, was),
            Place::Overlay(_) | Place::Script(_) => false,
        }
    }

    /// Removes a directive. Once the last owned directive is removed, `object` is as the user wrote it.
    pub(crate) fn take_out(&self, object: &mut Value, directive: Directive, was: Option<&Value>) {
        let Some(container) = self.container_in(object) else { return };
        match self.place(&container) {
            Place::Args(at) => args::take_out(object, at, directive, was),
            Place::Env(variable) => variable.take_out(object, directive, was),
            Place::Overlay(mounted) => mounted.take_out(object, directive),
            Place::Script(script) => script.take_out(object, directive),
        }
    }

    /// Restores a directive in `object` verbatim from `stored`, without look-ups. The user's own text in the same
    /// environment variable is kept.
    ///
    /// # Errors
    /// Fails if `object` no longer has a field that can take the directive.
    pub(crate) fn put_back(&self, object: &mut Value, stored: &Value, directive: Directive) -> Result<(), TreeError> {
        let (Some(container), Some(stored_container)) = (self.container_in(object), self.container_in(stored)) else {
            return Ok(());
        };
        match self.place(&container) {
            Place::Args(at) => {
                args::start_with(object, at, self.image_command)?;
                args::append(object, at, directive)
            }
            Place::Script(script) => script.append(object, directive),
            Place::Env(variable) if variable.is_given_anew(object, (stored, &stored_container)) => Ok(()),
            Place::Env(variable) => {
                let index = Variable { container: &stored_container, ..variable }.index(stored);
                variable.put_back(object, index, directive)
            }
            Place::Overlay(mounted) => {
                mounted.put_back(object, &Stored { object: stored, container: stored_container }, directive)
            }
        }
    }

    /// Adds a directive by this delivery path, without needing a model of the workload.
    ///
    /// # Errors
    /// Fails if `object` has no field that can take the directive.
    pub(crate) fn put(&self, object: &mut Value, directive: Directive) -> Result<(), TreeError> {
        let Some(container) = self.container_in(object) else { return Ok(()) };
        match (self.place(&container), &self.path) {
            (Place::Args(at), _) => {
                args::start_with(object, at, self.image_command)?;
                args::append(object, at, directive)
            }
            (Place::Script(script), _) => script.append(object, directive),
            (Place::Env(variable), _) => variable.put_back(object, None, directive),
            (Place::Overlay(mounted), Via::Path(DeliveryPath::Overlay { key, .. })) => {
                mounted.put(object, key, directive)
            }
            (Place::Overlay(_), _) => Ok(()),
        }
    }

    /// Changes the value of an existing directive in `object`.
    pub(crate) fn rewrite(&self, object: &mut Value, directive: Directive, new_value: &str) {
        let Some(container) = self.container_in(object) else { return };
        match self.place(&container) {
            Place::Args(at) => args::rewrite(object, at, directive, new_value),
            Place::Env(variable) => variable.rewrite(object, directive, new_value),
            Place::Overlay(mounted) => mounted.rewrite(object, directive, new_value),
            Place::Script(script) => script.rewrite(object, directive, new_value),
        }
    }

    fn container_in(&self, object: &Value) -> Option<Pointer> {
        container_path::container(object, self.container)
    }

    fn place<'a>(&'a self, container: &'a Pointer) -> Place<'a> {
        match &self.path {
            Via::Script => Place::Script(Script { container, owned: &self.directives }),
            Via::Path(DeliveryPath::Args) => Place::Args(container),
            Via::Path(DeliveryPath::Env(name)) => Place::Env(Variable { container, name, owned: &self.directives }),
            Via::Path(DeliveryPath::Overlay { mount_path, .. }) => {
                Place::Overlay(Mounted { container, mount_path, owned: &self.directives })
            }
        }
    }
}
