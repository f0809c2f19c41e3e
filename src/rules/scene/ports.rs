//! The ports that servers and Sentinels listen on.

use super::lists::Scene;
use crate::kubernetes::{list, text};
use crate::workload::{Fact, Role};

impl Scene<'_> {
    /// Returns the plain and TLS ports of all servers and Sentinels, as far as they are known.
    pub(crate) fn redis_ports(&self) -> Vec<u16> {
        let mut ports = Vec::new();
        for redis in self.workload().redis_containers() {
            let Some(config) = &redis.config else { continue };
            let default = if redis.role == Role::Sentinel { 26379 } else { 6379 };
            for (directive, default) in [("port", default), ("tls-port", 0)] {
                ports.push(match config.directive(directive) {
                    Fact::Set(setting) => setting.value.parse().unwrap_or(0),
                    Fact::Unset => default,
                    Fact::Unknown(_) => 0,
                });
            }
        }
        ports.retain(|port| *port != 0);
        ports
    }

    /// Returns the number of the container port with this name.
    pub(crate) fn port_named(&self, name: &str) -> Option<u64> {
        let containers = self.workload().containers.iter();
        let mut ports = containers.flat_map(|container| list(self.container(container), "/ports"));
        ports.find(|port| text(port, "/name") == name)?["containerPort"].as_u64()
    }
}
