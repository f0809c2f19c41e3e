//! Reads the passwords and ports that an image's own start script takes from environment variables.
//!
//! Source: bitnami/containers, `libredis.sh`, `libredissentinel.sh` and the `run.sh` of each image.

use serde_json::Value;

use super::answers::{Answer, Auth, Port, demands_certificates};
use super::lists::Scene;
use super::variables::Variable;
use super::ways::{StartVariant, Written};
use crate::kubernetes::{list, text};
use crate::workload::{Container, Role};

impl Scene<'_> {
    /// Returns the name of a missing TLS environment variable without which Bitnami's entrypoint exits. The name lacks
    /// the product prefix, such as `REDIS_`.
    pub(crate) fn missing_tls_variable(&self, redis: &Container) -> Option<String> {
        let container = self.container(redis);
        let variables = ImageVariables::of(self, redis, StartVariant::all(redis).next()?);
        let runs_entrypoint = ["/command", "/args"].iter().all(|field| list(container, field).is_empty());
        let role_prefix = if variables.is_sentinel { "SENTINEL_" } else { "" };
        let is_on =
            matches!(variables.get(&format!("{role_prefix}TLS_ENABLED")), Variable::Text(value) if is_yes(value));
        if !runs_entrypoint || !variables.is_bitnami() || !is_on {
            return None;
        }
        let needs_ca = self.auth(redis).client_certificates == Answer::Yes
            && variables.is_given(&format!("{role_prefix}TLS_CA_DIR")) == Answer::No;
        let needed: &[&str] = if needs_ca { &["CERT", "KEY", "CA"] } else { &["CERT", "KEY"] };
        let mut names = needed.iter().map(|file| format!("{role_prefix}TLS_{file}_FILE"));
        names.find(|name| variables.is_given(name) == Answer::No)
    }
}

/// The environment variables of a container whose image builds the Redis command line in its own start script.
pub(super) struct ImageVariables<'s, 'a> {
    scene: &'s Scene<'a>,
    container: &'a Value,
    is_sentinel: bool,
    /// True if Bitnami's script copies a mounted configuration file unchanged, and so ignores the environment
    /// variables.
    has_own_file: bool,
}

impl<'s, 'a> ImageVariables<'s, 'a> {
    pub(super) fn of(scene: &'s Scene<'a>, redis: &Container, variant: StartVariant) -> Self {
        let first = variant.files().and_then(<[String]>::first);
        let has_own_file =
            first.is_some_and(|path| path.contains("/mounted-etc/") && !path.ends_with("overrides.conf"));
        Self { scene, container: scene.container(redis), is_sentinel: redis.role == Role::Sentinel, has_own_file }
    }

    /// Returns the ports, password and TLS settings that result when the environment variables are applied on top of
    /// the directives.
    pub(super) fn apply(&self, from_directives: Auth) -> Auth {
        let image = text(self.container, "/image");
        if image.contains("redis-stack") {
            return from_directives; // The start script of redis-stack uses `REDIS_ARGS`, which the model already reads.
        }
        if !self.is_bitnami() {
            return self.doubt(from_directives);
        }
        let role_prefix = if self.is_sentinel { "SENTINEL_" } else { "" };
        let mut auth = Auth {
            password: either(from_directives.password, self.is_given(&format!("{role_prefix}PASSWORD"))),
            master_auth: either(from_directives.master_auth, self.has_master_password()),
            ..from_directives
        };
        if self.is_given("ACLFILE") != Answer::No {
            auth.password = Answer::Unknown;
        }
        self.apply_ports(&mut auth, role_prefix);
        auth
    }

    /// Returns whether the server or Sentinel connects to its master with TLS, given the answer from its directives
    /// alone.
    pub(super) fn calls_with_tls(&self, from_directives: Answer) -> Answer {
        if !self.is_bitnami() {
            return if self.may_name(&["TLS"]) { either(from_directives, Answer::Unknown) } else { from_directives };
        }
        let role_prefix = if self.is_sentinel { "SENTINEL_" } else { "" };
        match self.get(&format!("{role_prefix}TLS_ENABLED")) {
            // Bitnami's script sets `tls-replication` on a server only if `REPLICATION_MODE` is set.
            Variable::Text(value)
                if is_yes(value) && self.get("REPLICATION_MODE") == Variable::Unset && !self.is_sentinel =>
            {
                either(from_directives, Answer::Unknown)
            }
            Variable::Text(value) if is_yes(value) => Answer::Yes,
            Variable::Text(_) | Variable::Unset => from_directives,
            _ => either(from_directives, Answer::Unknown),
        }
    }

    /// Returns the ACL user with which the server or Sentinel logs in to its master, given the user in its directives;
    /// `None` if unknown.
    pub(super) fn master_user(&self, from_directives: Option<&'a [u8]>) -> Option<&'a [u8]> {
        match self.of_master("USER") {
            _ if !self.is_bitnami() => None,
            Variable::Text(user) if self.is_sentinel => Some(user.as_bytes()),
            Variable::Unset if self.is_given("MASTER_USER") == Answer::No => from_directives,
            _ => None,
        }
    }

    pub(super) fn master_host(&self) -> Option<&'a str> {
        match self.of_master("HOST") {
            Variable::Text(host) if self.is_bitnami() => Some(host),
            _ => None,
        }
    }

    pub(super) fn master_port(&self) -> Option<u16> {
        match self.of_master("PORT_NUMBER") {
            _ if !self.is_bitnami() => None,
            Variable::Text(port) => port.parse().ok(),
            Variable::Unset => Some(6379),
            _ => None,
        }
    }

    pub(super) fn acl_path(&self) -> Option<&'a str> {
        match self.get("ACLFILE") {
            Variable::Text(path) if self.is_bitnami() => Some(path),
            _ => None,
        }
    }

    /// Returns true if Bitnami's script writes the environment variables into the Redis configuration.
    fn is_bitnami(&self) -> bool {
        text(self.container, "/image").contains("bitnami") && !self.has_own_file
    }

    /// Reads the environment variable `MASTER_<suffix>` or, as Valkey's images name it, `PRIMARY_<suffix>`.
    fn of_master(&self, suffix: &str) -> Variable<'a> {
        match self.get(&format!("MASTER_{suffix}")) {
            Variable::Unset => self.get(&format!("PRIMARY_{suffix}")),
            variable => variable,
        }
    }

    /// Makes each setting unknown that an unknown start script might change with the container's environment variables.
    fn doubt(&self, from_directives: Auth) -> Auth {
        let mut auth = from_directives;
        if self.scene.takes_secrets() || self.may_name(&["PASS", "AUTH", "ACL"]) {
            auth.password = either(auth.password, Answer::Unknown);
            auth.master_auth = either(auth.master_auth, Answer::Unknown);
        }
        if self.may_name(&["TLS", "PORT"]) {
            auth = Auth { password: auth.password, master_auth: auth.master_auth, ..Auth::UNKNOWN };
        }
        auth
    }

    fn has_master_password(&self) -> Answer {
        let has_master_variable = either(self.is_given("MASTER_PASSWORD"), self.is_given("PRIMARY_PASSWORD"));
        match self.get("REPLICATION_MODE") {
            _ if self.is_sentinel => has_master_variable,
            _ if text(self.container, "/image").contains("-cluster") => self.is_given("PASSWORD"),
            Variable::Text("master" | "primary") => self.is_given("PASSWORD"),
            Variable::Text(_) => has_master_variable,
            Variable::Unset => Answer::No,
            _ => Answer::Unknown,
        }
    }

    fn apply_ports(&self, auth: &mut Auth, role_prefix: &str) {
        let default = Port::Open(if self.is_sentinel { 26379 } else { 6379 });
        let port = self.port(&format!("{role_prefix}PORT_NUMBER"), default);
        if auth.port == default {
            auth.port = port;
        } else if port != default && port != auth.port {
            auth.port = Port::Unknown; // The configuration file and the environment variable set different ports.
        }
        match self.get(&format!("{role_prefix}TLS_ENABLED")) {
            Variable::Text(value) if is_yes(value) => {}
            Variable::Text(_) | Variable::Unset => return,
            _ => return *auth = Auth { password: auth.password, master_auth: auth.master_auth, ..Auth::UNKNOWN },
        }
        auth.tls = Answer::Yes;
        auth.tls_port =
            self.port(&format!("{role_prefix}TLS_PORT_NUMBER"), self.port(&format!("{role_prefix}TLS_PORT"), default));
        if auth.port == auth.tls_port && auth.port == default {
            auth.port = Port::Closed;
        } else if auth.tls_port == Port::Unknown || auth.port == auth.tls_port {
            auth.port = Port::Unknown;
        }
        let clients = match self.get(&format!("{role_prefix}TLS_AUTH_CLIENTS")) {
            Variable::Unset => Written::Unset,
            Variable::Text(value) => Written::Text(value),
            _ => Written::Unknown,
        };
        auth.client_certificates = demands_certificates(Answer::Yes, clients);
    }

    fn port(&self, variable_name: &str, default: Port) -> Port {
        match self.get(variable_name) {
            Variable::Unset => default,
            Variable::Text(text) => Port::parse(text),
            _ => Port::Unknown,
        }
    }

    /// Returns whether an environment variable is set, either directly or through a file that `<name>_FILE` names.
    fn is_given(&self, name: &str) -> Answer {
        let answers = [self.get(name), self.get(&format!("{name}_FILE"))].map(|variable| match variable {
            Variable::Unset => Answer::No,
            Variable::Unknown => Answer::Unknown,
            Variable::Text(_) | Variable::Secret | Variable::Field(_) => Answer::Yes,
        });
        answers.into_iter().fold(Answer::No, either)
    }

    fn get(&self, unprefixed_name: &str) -> Variable<'a> {
        let image = text(self.container, "/image");
        let product = [("valkey", "VALKEY"), ("keydb", "KEYDB")].into_iter().find(|(part, _)| image.contains(part));
        self.scene
            .variable(self.container, &format!("{}_{unprefixed_name}", product.map_or("REDIS", |(_, prefix)| prefix)))
    }

    /// Returns true if the container may have an environment variable whose name contains one of these substrings.
    fn may_name(&self, substrings: &[&str]) -> bool {
        let mut names = list(self.container, "/env").iter().map(|entry| text(entry, "/name"));
        !list(self.container, "/envFrom").is_empty()
            || names.any(|name| substrings.iter().any(|substring| name.contains(substring)))
    }
}

fn is_yes(value: &str) -> bool {
    ["1", "yes", "true"].iter().any(|yes| value.eq_ignore_ascii_case(yes))
}

fn either(first: Answer, second: Answer) -> Answer {
    match (first, second) {
        (Answer::Yes, _) | (_, Answer::Yes) => Answer::Yes,
        (Answer::No, Answer::No) => Answer::No,
        _ => Answer::Unknown,
    }
}
