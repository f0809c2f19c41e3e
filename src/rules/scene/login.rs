//! Decides whether a server accepts a replica, a Sentinel or a probe. TLS is checked first, and then the ACL user.

use serde_json::Value;

use super::answers::{Port, Tristate};
use super::auth_variables::ImageEnvironment;
use super::lists::Scene;
use super::scripts::CommandScope;
use super::ways::{ConfiguredValue, StartVariant};
use crate::redis::{
    AclDenial, Applied, Product, RedisClientTask, find_reason_acl_denies_task_to_user,
    parse_image_version_if_publisher_is_known,
};
use crate::workload::{Config, Container, Role, is_known_server_or_sentinel_image};

/// The ACL user of a client that sends no user name.
pub(super) const DEFAULT_USER: &[u8] = b"default";

/// The known properties of a client that connects to a server: its port, its use of TLS and its user.
#[derive(Debug, Clone, Copy)]
pub(crate) struct LoginAttempt<'a> {
    pub(super) job: RedisClientTask,
    /// The port on the server's Pod that the client connects to.
    pub(super) port: Option<u16>,
    pub(super) uses_tls: Tristate,
    pub(super) has_certificate: Tristate,
    /// The ACL user that the client logs in as; `None` if the user is unknown, or if the client may lack a required
    /// password.
    pub(super) user: Option<&'a [u8]>,
}

/// The reason why a server refuses a client.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum LoginRefusal {
    PlainToTls,
    TlsToPlain,
    NoCertificate,
    /// The ACL user `default` lacks the access that the client needs.
    DefaultUser(AclDenial),
    /// The ACL user that the client logs in as lacks the access that the client needs.
    NamedUser(AclDenial),
}

impl<'a> Scene<'a> {
    /// Returns the reason why a server or Sentinel refuses a client; `None` unless it refuses on every execution path.
    pub(crate) fn find_login_refusal(&self, redis: &Container, attempt: LoginAttempt) -> Option<LoginRefusal> {
        first_refusal_if_all_refuse(
            StartVariant::list_for_container(redis)
                .map(|variant| self.find_login_refusal_in_variant(redis, variant, attempt)),
        )
    }

    /// Returns the reason why the workload's master refuses a client. If no server is known to start as a master, all
    /// servers are checked.
    pub(super) fn find_login_refusal_by_master(&self, attempt: LoginAttempt) -> Option<LoginRefusal> {
        let (mut masters, mut replicas) = (Vec::new(), Vec::new());
        for server in self.workload().servers() {
            for (variant, host) in StartVariant::list_for_container(server)
                .zip(server.config.iter().flat_map(Config::replicaof_host_per_start_command))
            {
                let refusals = if host.is_none() { &mut masters } else { &mut replicas };
                refusals.push(self.find_login_refusal_in_variant(server, variant, attempt));
            }
        }
        let refusals = if masters.is_empty() { replicas } else { masters };
        first_refusal_if_all_refuse(refusals.into_iter())
    }

    fn find_login_refusal_in_variant(
        &self,
        redis: &Container,
        variant: StartVariant,
        attempt: LoginAttempt,
    ) -> Option<LoginRefusal> {
        let auth = self.read_ports_and_auth_of_variant(redis, variant);
        let is_tls_port = match attempt.port {
            Some(port) if auth.tls_port == Port::Open(port) => Tristate::Yes,
            Some(port) if auth.port == Port::Open(port) => Tristate::No,
            Some(_) => return None,
            // A proxy sidecar may accept TLS for a plaintext server, or the reverse.
            None if self.may_have_proxy_sidecar() => return None,
            None if auth.tls == Tristate::No => Tristate::No,
            None if auth.port == Port::Closed => auth.tls,
            None => Tristate::Unknown,
        };
        match (attempt.uses_tls, is_tls_port) {
            (Tristate::No, Tristate::Yes) => return Some(LoginRefusal::PlainToTls),
            (Tristate::Yes, Tristate::No) => return Some(LoginRefusal::TlsToPlain),
            (Tristate::Yes, _)
                if (attempt.has_certificate, auth.client_certificates) == (Tristate::No, Tristate::Yes) =>
            {
                return Some(LoginRefusal::NoCertificate);
            }
            _ => {}
        }
        let user = attempt.user?;
        let denial = find_reason_acl_denies_task_to_user(
            &self.read_acl_user_lines(redis, variant)?,
            user,
            attempt.job,
            may_grant_channels_by_default(redis, variant),
        )?;
        if self.may_change_users_at_runtime(variant) {
            return None;
        }
        Some(if user == DEFAULT_USER { LoginRefusal::DefaultUser(denial) } else { LoginRefusal::NamedUser(denial) })
    }

    /// Returns true if the Pod has a container that may accept connections for Redis.
    pub(crate) fn may_have_proxy_sidecar(&self) -> bool {
        let workload = self.workload();
        let mut others = workload
            .containers
            .iter()
            .filter(|container| !container.role.is_redis() && container.role != Role::Exporter);
        // Redis' own images contain no proxy, and charts use these images to run helper scripts.
        others.any(|other| !is_known_server_or_sentinel_image(&other.image))
    }

    /// Returns the `user` lines that the server starts with, from its ACL file or its configuration.
    fn read_acl_user_lines(&self, redis: &Container, variant: StartVariant) -> Option<Vec<Applied>> {
        let container: &'a Value = self.container_json(redis);
        match variant.directive_value("aclfile") {
            ConfiguredValue::Unset if variant.is_started_by_image_script(container) => self.read_mounted_acl_file(
                container,
                ImageEnvironment::for_container(self, redis, variant).acl_file_path()?,
            ),
            ConfiguredValue::Unset | ConfiguredValue::Text("") => {
                Some(variant.directive_lines("user")?.cloned().collect())
            }
            ConfiguredValue::Text(_) => self.read_configured_acl_file(container, variant),
            ConfiguredValue::WithPlaceholder(_) | ConfiguredValue::Unknown => None,
        }
    }

    /// Returns true if a module may authenticate clients, or a script of the Pod may change the users.
    fn may_change_users_at_runtime(&self, variant: StartVariant) -> bool {
        let scripts = self.script_text(CommandScope::All);
        variant.known_config_lines().iter().any(|line| line.name == "loadmodule")
            || !scripts.certainly_lacks_all(&["setuser", "acl load"])
    }
}

/// Returns false if a declared ACL user is known to get no Pub/Sub channels by default, as in Redis 7.0 and later.
fn may_grant_channels_by_default(redis: &Container, variant: StartVariant) -> bool {
    match variant.directive_value("acl-pubsub-default") {
        ConfiguredValue::Unset => parse_image_version_if_publisher_is_known(&redis.image)
            .is_none_or(|(product, numbers)| product == Product::KeyDb || numbers.major < 7),
        written => !written.equals_ignoring_case("resetchannels"),
    }
}

/// Returns the first refusal if every item is a refusal; `None` otherwise.
fn first_refusal_if_all_refuse(mut refusals: impl Iterator<Item = Option<LoginRefusal>>) -> Option<LoginRefusal> {
    let first = refusals.next()??;
    refusals.all(|refusal| refusal.is_some()).then_some(first)
}
