//! The servers whose own maxmemory can't be read, and the way to give them a value that they had before.

use std::borrow::Cow;

use super::delivery_kinds::Delivery;
use super::model::{Container, Workload};
use super::role::Role;
use crate::needs::Needs;

impl Container {
    /// Returns the unread input that may set this container's maxmemory, if no readable part sets one. The container is
    /// a server, or may be one.
    pub(crate) fn find_unread_source_of_maxmemory(&self) -> Option<&Needs> {
        match (self.role, &self.config, &self.delivery) {
            (Role::Server, Some(config), _) if config.maxmemory.is_unknown() && !config.has_readable_maxmemory() => {
                config.unseen.as_ref()
            }
            (Role::Unknown, _, Delivery::Unknown(needs)) => Some(needs),
            _ => None,
        }
    }

    /// Returns true if the server's maxmemory will stay unknown, and Plimsoll has a place for one all the same. A
    /// ConfigMap that is missing for the moment does not count, since it may hold the owner's value.
    pub(crate) fn has_place_beside_unread_maxmemory(&self) -> bool {
        self.find_unread_source_of_maxmemory().is_some_and(|needs| !needs.is_object())
            && self.config.as_ref().is_some_and(|config| config.delivery_if_unread.is_some())
    }
}

impl Workload {
    /// Returns the model in which directives are also delivered to servers whose configuration is partly unread.
    pub(crate) fn with_deliveries_if_unread(&self) -> Cow<'_, Self> {
        let mut model = Cow::Borrowed(self);
        for (index, container) in self.containers.iter().enumerate() {
            if let Some(delivery) = container.config.as_ref().and_then(|config| config.delivery_if_unread.as_deref())
                && let Some(container) = model.to_mut().containers.get_mut(index)
            {
                container.delivery = delivery.clone();
            }
        }
        model
    }
}
