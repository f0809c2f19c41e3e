//! Reads the number of threads that a server is configured to run.

use super::lists::Scene;
use super::variables::Variable;
use crate::kubernetes::{Place, list};
use crate::workload::{Container, Fact};

/// A directive that sets a number of threads, such as `io-threads`.
pub(crate) struct Threads {
    pub(crate) directive: &'static str,
    pub(crate) count: u64,
    pub(crate) origin: Place,
}

impl Scene<'_> {
    /// Returns the directive that sets the highest thread count; `None` if no directive sets more than one thread.
    pub(crate) fn most_threads(&self, server: &Container) -> Option<Threads> {
        let configured =
            ["search-workers", "io-threads"].into_iter().filter_map(|directive| self.threads(server, directive));
        configured.filter(|threads| threads.count > 1).max_by_key(|threads| threads.count)
    }

    fn threads(&self, server: &Container, directive: &'static str) -> Option<Threads> {
        let config = server.config.as_ref()?;
        let (count, origin) = match config.directive(directive) {
            Fact::Set(setting) => (setting.value.parse().ok()?, setting.origin),
            Fact::Unset if directive == "io-threads" && config.files.is_empty() => {
                (self.threads_of_bitnami(server)?, self.workload().place(server.at.key("env")))
            }
            Fact::Unset | Fact::Unknown(_) => return None,
        };
        Some(Threads { directive, count, origin })
    }

    /// Reads the variable that the entrypoint of Bitnami's images turns into `io-threads`.
    fn threads_of_bitnami(&self, server: &Container) -> Option<u64> {
        let container = self.container(server);
        if !server.image.contains("bitnami") || !list(container, "/command").is_empty() {
            return None;
        }
        let name = if server.image.contains("valkey") { "VALKEY_IO_THREADS" } else { "REDIS_IO_THREADS" };
        match self.variable(container, name) {
            Variable::Text(count) => count.parse().ok(),
            _ => None,
        }
    }
}
