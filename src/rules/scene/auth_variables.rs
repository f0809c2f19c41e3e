//! The passwords and ports that an image's own start script takes from variables.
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
    /// Names the variable for TLS without which Bitnami's entrypoint exits, after the prefix of its product.
    pub(crate) fn missing_tls_variable(&self, redis: &Container) -> Option<String> {
        let container = self.container(redis);
        let variables = ImageVariables::of(self, redis, StartVariant::all(redis).next()?);
        let runs_entrypoint = ["/command", "/args"].iter().all(|field| list(container, field).is_empty());
        let own = if variables.is_sentinel { "SENTINEL_" } else { "" };
        let is_on = matches!(variables.get(&format!("{own}TLS_ENABLED")), Variable::Text(value) if is_yes(value));
        if !runs_entrypoint || !variables.is_bitnami() || !is_on {
            return None;
        }
        let needs_ca = self.auth(redis).client_certificates == Answer::Yes
            && variables.is_given(&format!("{own}TLS_CA_DIR")) == Answer::No;
        let needed: &[&str] = if needs_ca { &["CERT", "KEY", "CA"] } else { &["CERT", "KEY"] };
        let mut names = needed.iter().map(|file| format!("{own}TLS_{file}_FILE"));
        names.find(|name| variables.is_given(name) == Answer::No)
    }
}

/// The variables of a container whose image makes the command line.
pub(super) struct ImageVariables<'s, 'a> {
    scene: &'s Scene<'a>,
    container: &'a Value,
    is_sentinel: bool,
    /// Whether Bitnami's script copies a mounted file as it is, and writes no variable into it.
    has_own_file: bool,
}

impl<'s, 'a> ImageVariables<'s, 'a> {
    pub(super) fn of(scene: &'s Scene<'a>, redis: &Container, way: StartVariant) -> Self {
        let first = way.files().and_then(<[String]>::first);
        let has_own_file =
            first.is_some_and(|path| path.contains("/mounted-etc/") && !path.ends_with("overrides.conf"));
        Self { scene, container: scene.container(redis), is_sentinel: redis.role == Role::Sentinel, has_own_file }
    }

    /// Adds the variables to what the directives say.
    pub(super) fn apply(&self, written: Auth) -> Auth {
        let image = text(self.container, "/image");
        if image.contains("redis-stack") {
            return written; // Its script takes `REDIS_ARGS`, which the model reads.
        }
        if !self.is_bitnami() {
            return self.doubt(written);
        }
        let own = if self.is_sentinel { "SENTINEL_" } else { "" };
        let mut auth = Auth {
            password: either(written.password, self.is_given(&format!("{own}PASSWORD"))),
            master_auth: either(written.master_auth, self.has_master_password()),
            ..written
        };
        if self.is_given("ACLFILE") != Answer::No {
            auth.password = Answer::Unknown;
        }
        self.apply_ports(&mut auth, own);
        auth
    }

    /// Returns whether it calls its master with TLS, given what its directives say.
    pub(super) fn calls_with_tls(&self, written: Answer) -> Answer {
        if !self.is_bitnami() {
            return if self.may_name(&["TLS"]) { either(written, Answer::Unknown) } else { written };
        }
        let own = if self.is_sentinel { "SENTINEL_" } else { "" };
        match self.get(&format!("{own}TLS_ENABLED")) {
            // A server gets `tls-replication` only with a replication mode.
            Variable::Text(value)
                if is_yes(value) && self.get("REPLICATION_MODE") == Variable::Unset && !self.is_sentinel =>
            {
                either(written, Answer::Unknown)
            }
            Variable::Text(value) if is_yes(value) => Answer::Yes,
            Variable::Text(_) | Variable::Unset => written,
            _ => either(written, Answer::Unknown),
        }
    }

    /// Returns the user as which it logs in to its master, given the one of its directives; `None` if unknown.
    pub(super) fn master_user(&self, written: Option<&'a [u8]>) -> Option<&'a [u8]> {
        match self.of_master("USER") {
            _ if !self.is_bitnami() => None,
            Variable::Text(user) if self.is_sentinel => Some(user.as_bytes()),
            Variable::Unset if self.is_given("MASTER_USER") == Answer::No => written,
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

    /// Returns true if Bitnami's script writes the variables into the configuration.
    fn is_bitnami(&self) -> bool {
        text(self.container, "/image").contains("bitnami") && !self.has_own_file
    }

    /// Reads a variable about the master, which Valkey's images call the primary.
    fn of_master(&self, name: &str) -> Variable<'a> {
        match self.get(&format!("MASTER_{name}")) {
            Variable::Unset => self.get(&format!("PRIMARY_{name}")),
            variable => variable,
        }
    }

    /// Takes back the answers that an unknown script may change with the variables at hand.
    fn doubt(&self, written: Auth) -> Auth {
        let mut auth = written;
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
        let of_master = either(self.is_given("MASTER_PASSWORD"), self.is_given("PRIMARY_PASSWORD"));
        match self.get("REPLICATION_MODE") {
            _ if self.is_sentinel => of_master,
            _ if text(self.container, "/image").contains("-cluster") => self.is_given("PASSWORD"),
            Variable::Text("master" | "primary") => self.is_given("PASSWORD"),
            Variable::Text(_) => of_master,
            Variable::Unset => Answer::No,
            _ => Answer::Unknown,
        }
    }

    fn apply_ports(&self, auth: &mut Auth, own: &str) {
        let default = Port::Open(if self.is_sentinel { 26379 } else { 6379 });
        let port = self.port(&format!("{own}PORT_NUMBER"), default);
        if auth.port == default {
            auth.port = port;
        } else if port != default && port != auth.port {
            auth.port = Port::Unknown; // A file and a variable disagree.
        }
        match self.get(&format!("{own}TLS_ENABLED")) {
            Variable::Text(value) if is_yes(value) => {}
            Variable::Text(_) | Variable::Unset => return,
            _ => return *auth = Auth { password: auth.password, master_auth: auth.master_auth, ..Auth::UNKNOWN },
        }
        auth.tls = Answer::Yes;
        auth.tls_port = self.port(&format!("{own}TLS_PORT_NUMBER"), self.port(&format!("{own}TLS_PORT"), default));
        if auth.port == auth.tls_port && auth.port == default {
            auth.port = Port::Closed;
        } else if auth.tls_port == Port::Unknown || auth.port == auth.tls_port {
            auth.port = Port::Unknown;
        }
        let clients = match self.get(&format!("{own}TLS_AUTH_CLIENTS")) {
            Variable::Unset => Written::Unset,
            Variable::Text(value) => Written::Text(value),
            _ => Written::Unknown,
        };
        auth.client_certificates = demands_certificates(Answer::Yes, clients);
    }

    fn port(&self, name: &str, default: Port) -> Port {
        match self.get(name) {
            Variable::Unset => default,
            Variable::Text(text) => Port::parse(text),
            _ => Port::Unknown,
        }
    }

    /// Each variable may also be given by a file, which `<name>_FILE` names.
    fn is_given(&self, name: &str) -> Answer {
        let answers = [self.get(name), self.get(&format!("{name}_FILE"))].map(|variable| match variable {
            Variable::Unset => Answer::No,
            Variable::Unknown => Answer::Unknown,
            Variable::Text(_) | Variable::Secret | Variable::Field(_) => Answer::Yes,
        });
        answers.into_iter().fold(Answer::No, either)
    }

    fn get(&self, name: &str) -> Variable<'a> {
        let image = text(self.container, "/image");
        let product = [("valkey", "VALKEY"), ("keydb", "KEYDB")].into_iter().find(|(part, _)| image.contains(part));
        self.scene.variable(self.container, &format!("{}_{name}", product.map_or("REDIS", |(_, prefix)| prefix)))
    }

    /// Returns true if a variable may have one of these parts in its name.
    fn may_name(&self, parts: &[&str]) -> bool {
        let mut names = list(self.container, "/env").iter().map(|entry| text(entry, "/name"));
        !list(self.container, "/envFrom").is_empty() || names.any(|name| parts.iter().any(|part| name.contains(part)))
    }
}

fn is_yes(value: &str) -> bool {
    ["1", "yes", "true"].iter().any(|yes| value.eq_ignore_ascii_case(yes))
}

fn either(one: Answer, other: Answer) -> Answer {
    match (one, other) {
        (Answer::Yes, _) | (_, Answer::Yes) => Answer::Yes,
        (Answer::No, Answer::No) => Answer::No,
        _ => Answer::Unknown,
    }
}
