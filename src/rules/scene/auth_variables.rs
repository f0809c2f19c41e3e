//! Reads the passwords and ports that an image's own start script takes from environment variables.
//!
//! Source: bitnami/containers, `libredis.sh`, `libredissentinel.sh` and the `run.sh` of each image.

use serde_json::Value;

use super::answers::{Auth, Port, Tristate, requires_client_certificates};
use super::lists::Scene;
use super::variables::EnvValue;
use super::ways::{ConfiguredValue, StartVariant};
use crate::kubernetes::{array_at, text_at};
use crate::workload::{Container, Role};

impl Scene<'_> {
    /// Returns the name of a missing TLS environment variable without which Bitnami's entrypoint exits. The name lacks
    /// the product prefix, such as `REDIS_`.
    pub(crate) fn find_missing_bitnami_tls_variable(&self, redis: &Container) -> Option<String> {
        let container = self.container_json(redis);
        let variables = ImageEnvironment::for_container(self, redis, StartVariant::list_for_container(redis).next()?);
        let runs_entrypoint = ["/command", "/args"].iter().all(|field| array_at(container, field).is_empty());
        let role_prefix = if variables.is_sentinel { "SENTINEL_" } else { "" };
        let is_on = matches!(variables.read_variable_with_product_prefix(&format!("{role_prefix}TLS_ENABLED")), EnvValue::Text(value) if is_truthy_env_value(value));
        if !runs_entrypoint || !variables.is_used_by_bitnami_script() || !is_on {
            return None;
        }
        let needs_ca = self.ports_and_auth(redis).client_certificates == Tristate::Yes
            && variables.is_set_directly_or_by_file(&format!("{role_prefix}TLS_CA_DIR")) == Tristate::No;
        let needed: &[&str] = if needs_ca { &["CERT", "KEY", "CA"] } else { &["CERT", "KEY"] };
        let mut names = needed.iter().map(|file| format!("{role_prefix}TLS_{file}_FILE"));
        names.find(|name| variables.is_set_directly_or_by_file(name) == Tristate::No)
    }
}

/// The environment variables of a container whose image builds the Redis command line in its own start script.
pub(super) struct ImageEnvironment<'s, 'a> {
    scene: &'s Scene<'a>,
    container: &'a Value,
    is_sentinel: bool,
    /// True if Bitnami's script copies a mounted configuration file unchanged, and so ignores the environment
    /// variables.
    has_mounted_config_file: bool,
}

impl<'s, 'a> ImageEnvironment<'s, 'a> {
    pub(super) fn for_container(scene: &'s Scene<'a>, redis: &Container, variant: StartVariant) -> Self {
        let first = variant.config_file_paths().and_then(<[String]>::first);
        let has_own_file =
            first.is_some_and(|path| path.contains("/mounted-etc/") && !path.ends_with("overrides.conf"));
        Self {
            scene,
            container: scene.container_json(redis),
            is_sentinel: redis.role == Role::Sentinel,
            has_mounted_config_file: has_own_file,
        }
    }

    /// Returns the ports, password and TLS settings that result when the environment variables are applied on top of
    /// the directives.
    pub(super) fn apply_variables_to_auth(&self, from_directives: Auth) -> Auth {
        let image = text_at(self.container, "/image");
        if image.contains("redis-stack") {
            return from_directives; // The start script of redis-stack uses `REDIS_ARGS`, which the model already reads.
        }
        if !self.is_used_by_bitnami_script() {
            return self.make_overridable_settings_unknown(from_directives);
        }
        let role_prefix = if self.is_sentinel { "SENTINEL_" } else { "" };
        let mut auth = Auth {
            password: logical_or(
                from_directives.password,
                self.is_set_directly_or_by_file(&format!("{role_prefix}PASSWORD")),
            ),
            master_auth: logical_or(from_directives.master_auth, self.has_master_password()),
            ..from_directives
        };
        if self.is_set_directly_or_by_file("ACLFILE") != Tristate::No {
            auth.password = Tristate::Unknown;
        }
        self.apply_port_and_tls_variables(&mut auth, role_prefix);
        auth
    }

    /// Returns whether the server or Sentinel connects to its master with TLS, given the answer from its directives
    /// alone.
    pub(super) fn connects_to_master_with_tls(&self, from_directives: Tristate) -> Tristate {
        if !self.is_used_by_bitnami_script() {
            return if self.may_have_variable_name_containing(&["TLS"]) {
                logical_or(from_directives, Tristate::Unknown)
            } else {
                from_directives
            };
        }
        let role_prefix = if self.is_sentinel { "SENTINEL_" } else { "" };
        match self.read_variable_with_product_prefix(&format!("{role_prefix}TLS_ENABLED")) {
            // Bitnami's script sets `tls-replication` on a server only if `REPLICATION_MODE` is set.
            EnvValue::Text(value)
                if is_truthy_env_value(value)
                    && self.read_variable_with_product_prefix("REPLICATION_MODE") == EnvValue::Unset
                    && !self.is_sentinel =>
            {
                logical_or(from_directives, Tristate::Unknown)
            }
            EnvValue::Text(value) if is_truthy_env_value(value) => Tristate::Yes,
            EnvValue::Text(_) | EnvValue::Unset => from_directives,
            _ => logical_or(from_directives, Tristate::Unknown),
        }
    }

    /// Returns the ACL user with which the server or Sentinel logs in to its master, given the user in its directives;
    /// `None` if unknown.
    pub(super) fn user_for_master_login(&self, from_directives: Option<&'a [u8]>) -> Option<&'a [u8]> {
        match self.read_master_or_primary_variable("USER") {
            _ if !self.is_used_by_bitnami_script() => None,
            EnvValue::Text(user) if self.is_sentinel => Some(user.as_bytes()),
            EnvValue::Unset if self.is_set_directly_or_by_file("MASTER_USER") == Tristate::No => from_directives,
            _ => None,
        }
    }

    pub(super) fn master_host(&self) -> Option<&'a str> {
        match self.read_master_or_primary_variable("HOST") {
            EnvValue::Text(host) if self.is_used_by_bitnami_script() => Some(host),
            _ => None,
        }
    }

    pub(super) fn master_port(&self) -> Option<u16> {
        match self.read_master_or_primary_variable("PORT_NUMBER") {
            _ if !self.is_used_by_bitnami_script() => None,
            EnvValue::Text(port) => port.parse().ok(),
            EnvValue::Unset => Some(6379),
            _ => None,
        }
    }

    pub(super) fn acl_file_path(&self) -> Option<&'a str> {
        match self.read_variable_with_product_prefix("ACLFILE") {
            EnvValue::Text(path) if self.is_used_by_bitnami_script() => Some(path),
            _ => None,
        }
    }

    /// Returns true if Bitnami's script writes the environment variables into the Redis configuration.
    fn is_used_by_bitnami_script(&self) -> bool {
        text_at(self.container, "/image").contains("bitnami") && !self.has_mounted_config_file
    }

    /// Reads the environment variable `MASTER_<suffix>` or, as Valkey's images name it, `PRIMARY_<suffix>`.
    fn read_master_or_primary_variable(&self, suffix: &str) -> EnvValue<'a> {
        match self.read_variable_with_product_prefix(&format!("MASTER_{suffix}")) {
            EnvValue::Unset => self.read_variable_with_product_prefix(&format!("PRIMARY_{suffix}")),
            variable => variable,
        }
    }

    /// Makes each setting unknown that an unknown start script might change with the container's environment variables.
    fn make_overridable_settings_unknown(&self, from_directives: Auth) -> Auth {
        let mut auth = from_directives;
        if self.scene.uses_required_secret() || self.may_have_variable_name_containing(&["PASS", "AUTH", "ACL"]) {
            auth.password = logical_or(auth.password, Tristate::Unknown);
            auth.master_auth = logical_or(auth.master_auth, Tristate::Unknown);
        }
        if self.may_have_variable_name_containing(&["TLS", "PORT"]) {
            auth = Auth { password: auth.password, master_auth: auth.master_auth, ..Auth::UNKNOWN };
        }
        auth
    }

    fn has_master_password(&self) -> Tristate {
        let has_master_variable = logical_or(
            self.is_set_directly_or_by_file("MASTER_PASSWORD"),
            self.is_set_directly_or_by_file("PRIMARY_PASSWORD"),
        );
        match self.read_variable_with_product_prefix("REPLICATION_MODE") {
            _ if self.is_sentinel => has_master_variable,
            _ if text_at(self.container, "/image").contains("-cluster") => self.is_set_directly_or_by_file("PASSWORD"),
            EnvValue::Text("master" | "primary") => self.is_set_directly_or_by_file("PASSWORD"),
            EnvValue::Text(_) => has_master_variable,
            EnvValue::Unset => Tristate::No,
            _ => Tristate::Unknown,
        }
    }

    fn apply_port_and_tls_variables(&self, auth: &mut Auth, role_prefix: &str) {
        let default = Port::Open(if self.is_sentinel { 26379 } else { 6379 });
        let port = self.read_port_variable(&format!("{role_prefix}PORT_NUMBER"), default);
        if auth.port == default {
            auth.port = port;
        } else if port != default && port != auth.port {
            auth.port = Port::Unknown; // The configuration file and the environment variable set different ports.
        }
        match self.read_variable_with_product_prefix(&format!("{role_prefix}TLS_ENABLED")) {
            EnvValue::Text(value) if is_truthy_env_value(value) => {}
            EnvValue::Text(_) | EnvValue::Unset => return,
            _ => return *auth = Auth { password: auth.password, master_auth: auth.master_auth, ..Auth::UNKNOWN },
        }
        auth.tls = Tristate::Yes;
        auth.tls_port = self.read_port_variable(
            &format!("{role_prefix}TLS_PORT_NUMBER"),
            self.read_port_variable(&format!("{role_prefix}TLS_PORT"), default),
        );
        if auth.port == auth.tls_port && auth.port == default {
            auth.port = Port::Closed;
        } else if auth.tls_port == Port::Unknown || auth.port == auth.tls_port {
            auth.port = Port::Unknown;
        }
        let clients = match self.read_variable_with_product_prefix(&format!("{role_prefix}TLS_AUTH_CLIENTS")) {
            EnvValue::Unset => ConfiguredValue::Unset,
            EnvValue::Text(value) => ConfiguredValue::Text(value),
            _ => ConfiguredValue::Unknown,
        };
        auth.client_certificates = requires_client_certificates(Tristate::Yes, clients);
    }

    fn read_port_variable(&self, variable_name: &str, default: Port) -> Port {
        match self.read_variable_with_product_prefix(variable_name) {
            EnvValue::Unset => default,
            EnvValue::Text(text) => Port::parse(text),
            _ => Port::Unknown,
        }
    }

    /// Returns whether an environment variable is set, either directly or through a file that `<name>_FILE` names.
    fn is_set_directly_or_by_file(&self, name: &str) -> Tristate {
        let answers = [
            self.read_variable_with_product_prefix(name),
            self.read_variable_with_product_prefix(&format!("{name}_FILE")),
        ]
        .map(|variable| match variable {
            EnvValue::Unset => Tristate::No,
            EnvValue::Unknown => Tristate::Unknown,
            EnvValue::Text(_) | EnvValue::Secret | EnvValue::Field(_) => Tristate::Yes,
        });
        answers.into_iter().fold(Tristate::No, logical_or)
    }

    fn read_variable_with_product_prefix(&self, unprefixed_name: &str) -> EnvValue<'a> {
        let image = text_at(self.container, "/image");
        let product = [("valkey", "VALKEY"), ("keydb", "KEYDB")].into_iter().find(|(part, _)| image.contains(part));
        self.scene.read_env_variable(
            self.container,
            &format!("{}_{unprefixed_name}", product.map_or("REDIS", |(_, prefix)| prefix)),
        )
    }

    /// Returns true if the container may have an environment variable whose name contains one of these substrings.
    fn may_have_variable_name_containing(&self, substrings: &[&str]) -> bool {
        let mut names = array_at(self.container, "/env").iter().map(|entry| text_at(entry, "/name"));
        !array_at(self.container, "/envFrom").is_empty()
            || names.any(|name| substrings.iter().any(|substring| name.contains(substring)))
    }
}

fn is_truthy_env_value(value: &str) -> bool {
    ["1", "yes", "true"].iter().any(|yes| value.eq_ignore_ascii_case(yes))
}

fn logical_or(first: Tristate, second: Tristate) -> Tristate {
    match (first, second) {
        (Tristate::Yes, _) | (_, Tristate::Yes) => Tristate::Yes,
        (Tristate::No, Tristate::No) => Tristate::No,
        _ => Tristate::Unknown,
    }
}
