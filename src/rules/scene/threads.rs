//! Reads the number of threads that a server is configured to run.

use super::lists::Scene;
use super::variables::EnvValue;
use crate::kubernetes::{Place, array_at};
use crate::workload::{Container, Fact};

/// A directive that sets a number of threads, such as `io-threads`.
pub(crate) struct ThreadDirective {
    pub(crate) directive: &'static str,
    pub(crate) count: u64,
    pub(crate) origin: Place,
}

impl Scene<'_> {
    /// Returns the directive that sets the highest thread count; `None` if no directive sets more than one thread.
    pub(crate) fn find_directive_with_most_threads(&self, server: &Container) -> Option<ThreadDirective> {
        let configured = ["search-workers", "io-threads"]
            .into_iter()
            .filter_map(|directive| self.read_thread_directive(server, directive));
        configured.filter(|threads| threads.count > 1).max_by_key(|threads| threads.count)
    }

    fn read_thread_directive(&self, server: &Container, directive: &'static str) -> Option<ThreadDirective> {
        let config = server.config.as_ref()?;
        let (count, origin) = match config.directive(directive) {
            Fact::Set(setting) => (setting.value.parse().ok()?, setting.origin),
            Fact::Unset if directive == "io-threads" && config.files.is_empty() => {
                (self.read_bitnami_io_threads(server)?, self.workload().place(server.at.key("env")))
            }
            Fact::Unset | Fact::Unknown(_) => return None,
        };
        Some(ThreadDirective { directive, count, origin })
    }

    /// Reads the variable that the entrypoint of Bitnami's images turns into `io-threads`.
    fn read_bitnami_io_threads(&self, server: &Container) -> Option<u64> {
        let container = self.container_json(server);
        if !server.image.contains("bitnami") || !array_at(container, "/command").is_empty() {
            return None;
        }
        let name = if server.image.contains("valkey") { "VALKEY_IO_THREADS" } else { "REDIS_IO_THREADS" };
        match self.read_env_variable(container, name) {
            EnvValue::Text(count) => count.parse().ok(),
            _ => None,
        }
    }
}
