//! The ports that servers and Sentinels listen on.

use super::lists::Scene;
use crate::kubernetes::{array_at, text_at};

impl Scene<'_> {
    /// Returns the plain and TLS ports of all servers and Sentinels, as far as they are known.
    pub(crate) fn redis_ports(&self) -> Vec<u16> {
        self.workload().redis_containers().flat_map(|redis| self.ports_and_auth(redis).open_ports()).collect()
    }

    /// Returns the number of the container port with this name.
    pub(crate) fn find_container_port_by_name(&self, name: &str) -> Option<u64> {
        let containers = self.workload().containers.iter();
        let mut ports = containers.flat_map(|container| array_at(self.container_json(container), "/ports"));
        ports.find(|port| text_at(port, "/name") == name)?["containerPort"].as_u64()
    }
}
