//! Encodes two facts as [`Delivery::Display`], since the public model has no variant for them: that a container runs
//! Dragonfly, and that a directive is delivered in an inline script. No other file depends on this encoding.

use super::config::OptionAppendTarget;
use super::delivery_kinds::Delivery;
use super::model::{Container, Workload};
use super::role::Role;

const NO_SERVER: &str = "it runs no Redis server";

impl Delivery {
    pub(super) fn display_only_for_non_server_container() -> Self {
        Self::Display(NO_SERVER.to_owned())
    }

    pub(super) fn display_only_for_dragonfly_container() -> Self {
        Self::Display("Dragonfly derives its own maxmemory".to_owned())
    }

    pub(super) fn display_advice_to_edit_inline_script() -> Self {
        Self::Display("add the option to the server's command in the script".to_owned())
    }
}

impl Workload {
    /// Lists the containers that run Dragonfly. The list is empty if the Pod also runs Redis.
    pub(crate) fn list_dragonfly_containers_if_no_redis(&self) -> impl Iterator<Item = &Container> {
        self.containers.iter().filter(|container| self.is_dragonfly() && container.is_dragonfly())
    }
}

impl Container {
    /// Returns true if the container runs Dragonfly. The public model has no such role, so Dragonfly is the only
    /// [`Role::Other`] whose delivery is not the `NO_SERVER` message.
    fn is_dragonfly(&self) -> bool {
        self.role == Role::Other && !matches!(&self.delivery, Delivery::Display(why) if why == NO_SERVER)
    }

    /// Returns the container's role (server, Sentinel, exporter and so on) as shown to users, for whom Dragonfly counts
    /// as a server rather than `Role::Other`.
    pub(crate) fn role_with_dragonfly_as_server(&self) -> Role {
        if self.is_dragonfly() { Role::Server } else { self.role }
    }

    /// Returns true if the delivery for `directive` is an option added to the server's command in a shell script
    /// within `command` or `args`.
    pub(crate) fn delivers_directive_in_inline_script(&self, directive: &str) -> bool {
        let has_script =
            self.config.as_ref().is_some_and(|config| config.option_append_target == Some(OptionAppendTarget::Script));
        has_script && matches!(*self.delivery_of(directive), Delivery::Display(_))
    }
}
