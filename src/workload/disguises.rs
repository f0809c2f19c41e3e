//! The two facts that the released model has no variant for, and keeps as [`Delivery::Display`]: that a container runs
//! Dragonfly, and that a directive is delivered in a script. No other file knows how they are kept.

use super::config::LastWord;
use super::model::{Container, Delivery, Workload};
use super::role::Role;

const NO_SERVER: &str = "it runs no Redis server";

impl Delivery {
    pub(super) fn for_no_server() -> Self {
        Self::Display(NO_SERVER.to_owned())
    }

    pub(super) fn for_dragonfly() -> Self {
        Self::Display("Dragonfly derives its own maxmemory".to_owned())
    }

    pub(super) fn in_script() -> Self {
        Self::Display("add the option to the server's command in the script".to_owned())
    }
}

impl Workload {
    /// Lists the containers that run Dragonfly; none in a Pod that also runs Redis.
    pub(crate) fn dragonflies(&self) -> impl Iterator<Item = &Container> {
        self.containers.iter().filter(|container| self.is_dragonfly() && container.is_dragonfly())
    }
}

impl Container {
    /// The public model has no role for Dragonfly. Of the containers with [`Role::Other`], only its has another delivery.
    fn is_dragonfly(&self) -> bool {
        self.role == Role::Other && !matches!(&self.delivery, Delivery::Display(why) if why == NO_SERVER)
    }

    /// Returns the role that users see: to them a Dragonfly is a server.
    pub(crate) fn shown_role(&self) -> Role {
        if self.is_dragonfly() { Role::Server } else { self.role }
    }

    /// Returns true if this directive is appended to the server's command in an inline script.
    pub(crate) fn delivers_in_script(&self, directive: &str) -> bool {
        let has_script = self.config.as_ref().is_some_and(|config| config.last_word == Some(LastWord::Script));
        has_script && matches!(*self.delivery_of(directive), Delivery::Display(_))
    }
}
