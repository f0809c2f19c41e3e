//! Finds out how a command that `kubectl exec` runs in a server's container reaches that server.

use super::answers::Tristate;
use super::lists::Scene;
use crate::kubernetes::{array_at, text_at};
use crate::workload::Container;

const DEFAULT_PORT: u16 = 6379;

/// The source of the password for a client in the server's container.
pub(crate) enum ExecPassword {
    /// The server has no known password, or the client finds it by itself.
    NotNeeded,
    /// A shell expression that gives the password in the container.
    Expression(String),
    /// The user must type it.
    Typed,
}

impl Scene<'_> {
    /// Returns the client program with its options, and its password; `None` if the server has no known plain port.
    pub(crate) fn find_exec_client(&self, server: &Container) -> Option<(String, ExecPassword)> {
        let auth = self.ports_and_auth(server);
        let program = ["valkey", "keydb"].into_iter().find(|product| server.image.contains(product)).unwrap_or("redis");
        let client = match auth.port.number()? {
            DEFAULT_PORT => format!("{program}-cli"),
            port => format!("{program}-cli -p {port}"),
        };
        let has_cli_password =
            array_at(self.container_json(server), "/env").iter().any(|entry| entry["name"] == "REDISCLI_AUTH");
        let password = match (auth.password, self.find_password_shell_expression(server)) {
            _ if has_cli_password => ExecPassword::NotNeeded,
            (Tristate::No, _) | (Tristate::Unknown, None) => ExecPassword::NotNeeded,
            (_, Some(expression)) => ExecPassword::Expression(expression),
            (Tristate::Yes, None) => ExecPassword::Typed,
        };
        Some((client, password))
    }

    /// Returns a shell expression for the server's password; `None` unless exactly one environment variable may provide
    /// it.
    fn find_password_shell_expression(&self, server: &Container) -> Option<String> {
        let mut expressions = Vec::new();
        for entry in array_at(self.container_json(server), "/env") {
            let name = text_at(entry, "/name");
            let upper = name.to_ascii_uppercase();
            let is_for_others =
                ["SENTINEL", "MASTER", "PRIMARY", "ALLOW_EMPTY"].iter().any(|word| upper.contains(word));
            if is_for_others || !name.chars().all(|letter| letter.is_ascii_alphanumeric() || letter == '_') {
                continue;
            }
            if upper.ends_with("PASSWORD_FILE") {
                expressions.push(format!("$(cat \"${name}\")"));
            } else if ["PASSWORD", "PASS", "AUTH"].iter().any(|end| upper.ends_with(end)) {
                expressions.push(format!("${name}"));
            }
        }
        if expressions.len() == 1 { expressions.pop() } else { None }
    }
}
