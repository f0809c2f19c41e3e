//! Decides whether a server accepts a replica, a Sentinel or a probe. TLS is checked first, and then the ACL user.

use serde_json::Value;

use super::answers::{Answer, Port};
use super::auth_variables::ImageVariables;
use super::lists::Scene;
use super::scripts::Commands;
use super::ways::{StartVariant, Written};
use crate::redis::{Applied, Denial, Job, Product, find_denial, release_of};
use crate::workload::{Config, Container, Role, is_known_image};

/// The ACL user of a client that sends no user name.
pub(super) const DEFAULT_USER: &[u8] = b"default";

/// The known properties of a client that connects to a server: its port, its use of TLS and its user.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Caller<'a> {
    pub(super) job: Job,
    /// The port on the server's Pod that the client connects to.
    pub(super) port: Option<u16>,
    pub(super) uses_tls: Answer,
    pub(super) has_certificate: Answer,
    /// The ACL user that the client logs in as; `None` if the user is unknown, or if the client may lack a required
    /// password.
    pub(super) user: Option<&'a [u8]>,
}

/// The reason why a server refuses a client.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Refusal {
    PlainToTls,
    TlsToPlain,
    NoCertificate,
    /// The ACL user `default` lacks the access that the client needs.
    DefaultUser(Denial),
    /// The ACL user that the client logs in as lacks the access that the client needs.
    NamedUser(Denial),
}

impl<'a> Scene<'a> {
    /// Returns the reason why a server or Sentinel refuses a client; `None` unless it refuses on every execution path.
    pub(crate) fn refusal(&self, redis: &Container, attempt: Caller) -> Option<Refusal> {
        shared(StartVariant::all(redis).map(|variant| self.refusal_in(redis, variant, attempt)))
    }

    /// Returns the reason why the workload's master refuses a client. If no server is known to start as a master, all
    /// servers are checked.
    pub(super) fn refusal_by_master(&self, attempt: Caller) -> Option<Refusal> {
        let (mut masters, mut replicas) = (Vec::new(), Vec::new());
        for server in self.workload().servers() {
            for (variant, host) in StartVariant::all(server).zip(server.config.iter().flat_map(Config::master_hosts)) {
                let refusals = if host.is_none() { &mut masters } else { &mut replicas };
                refusals.push(self.refusal_in(server, variant, attempt));
            }
        }
        let refusals = if masters.is_empty() { replicas } else { masters };
        shared(refusals.into_iter())
    }

    fn refusal_in(&self, redis: &Container, variant: StartVariant, attempt: Caller) -> Option<Refusal> {
        let auth = self.auth_of_way(redis, variant);
        let is_tls_port = match attempt.port {
            Some(port) if auth.tls_port == Port::Open(port) => Answer::Yes,
            Some(port) if auth.port == Port::Open(port) => Answer::No,
            Some(_) => return None,
            // A proxy sidecar may accept TLS for a plaintext server, or the reverse.
            None if self.has_sidecar() => return None,
            None if auth.tls == Answer::No => Answer::No,
            None if auth.port == Port::Closed => auth.tls,
            None => Answer::Unknown,
        };
        match (attempt.uses_tls, is_tls_port) {
            (Answer::No, Answer::Yes) => return Some(Refusal::PlainToTls),
            (Answer::Yes, Answer::No) => return Some(Refusal::TlsToPlain),
            (Answer::Yes, _) if (attempt.has_certificate, auth.client_certificates) == (Answer::No, Answer::Yes) => {
                return Some(Refusal::NoCertificate);
            }
            _ => {}
        }
        let user = attempt.user?;
        let denial = find_denial(&self.users(redis, variant)?, user, attempt.job, may_give_channels(redis, variant))?;
        if self.may_change_users(variant) {
            return None;
        }
        Some(if user == DEFAULT_USER { Refusal::DefaultUser(denial) } else { Refusal::NamedUser(denial) })
    }

    /// Returns true if the Pod has a container that may accept connections for Redis.
    pub(crate) fn has_sidecar(&self) -> bool {
        let workload = self.workload();
        let mut others = workload
            .containers
            .iter()
            .filter(|container| !container.role.is_redis() && container.role != Role::Exporter);
        // Redis' own images contain no proxy, and charts use these images to run helper scripts.
        others.any(|other| !is_known_image(&other.image))
    }

    /// Returns the `user` lines that the server starts with, from its ACL file or its configuration.
    fn users(&self, redis: &Container, variant: StartVariant) -> Option<Vec<Applied>> {
        let container: &'a Value = self.container(redis);
        match variant.value("aclfile") {
            Written::Unset if variant.is_scripted_by_image(container) => {
                self.read_users(container, ImageVariables::of(self, redis, variant).acl_path()?)
            }
            Written::Unset | Written::Text("") => Some(variant.lines("user")?.cloned().collect()),
            Written::Text(_) => self.acl_file(container, variant),
            Written::Open(_) | Written::Unknown => None,
        }
    }

    /// Returns true if a module may authenticate clients, or a script of the Pod may change the users.
    fn may_change_users(&self, variant: StartVariant) -> bool {
        let scripts = self.scripts(Commands::All);
        variant.lines_read().iter().any(|line| line.name == "loadmodule") || !scripts.lack(&["setuser", "acl load"])
    }
}

/// Returns false if a declared ACL user is known to get no Pub/Sub channels by default, as in Redis 7.0 and later.
fn may_give_channels(redis: &Container, variant: StartVariant) -> bool {
    match variant.value("acl-pubsub-default") {
        Written::Unset => {
            release_of(&redis.image).is_none_or(|(product, numbers)| product == Product::KeyDb || numbers.major < 7)
        }
        written => !written.is("resetchannels"),
    }
}

/// Returns the first refusal if every item is a refusal; `None` otherwise.
fn shared(mut refusals: impl Iterator<Item = Option<Refusal>>) -> Option<Refusal> {
    let first = refusals.next()??;
    refusals.all(|refusal| refusal.is_some()).then_some(first)
}
