//! Describes the connection that a replica or Sentinel makes to its master, and finds the master's workload.

use super::answers::Answer;
use super::auth_variables::ImageVariables;
use super::lists::Scene;
use super::login::{Caller, DEFAULT_USER, Refusal};
use super::peers::Partner;
use super::probes::Host;
use super::replication::StartsAs;
use super::scripts::Commands;
use super::services::is_headless;
use super::ways::{StartVariant, Written};
use crate::kubernetes::{Place, list};
use crate::redis::{Applied, Job, Word, has_placeholder};
use crate::workload::{Config, Container, Role, Topology};

/// A Redis Cluster with at most this many nodes is assumed to have only masters.
const ONLY_MASTERS: u64 = 3;

/// The placeholder that the model uses as the master's host if a script may or may not write the `replicaof` line.
pub(super) const UNKNOWN_HOST: &str = "${unknown}";

/// The connection from a replica or Sentinel to its master, on one execution path of the container's start.
pub(crate) struct Link<'a> {
    /// The master's host; `None` if Sentinels or the Redis Cluster assign the master at run time.
    pub(crate) host: Option<&'a str>,
    /// The master's port as configured, which may be a Service port rather than the Pod's port.
    pub(super) port: Option<u16>,
    pub(crate) at: Place,
    way: StartVariant<'a>,
}

impl Link<'_> {
    /// Describes the consequence if a server or Sentinel can't connect to its master.
    pub(crate) fn harm(&self, role: Role) -> &'static str {
        match (role, self.host) {
            (Role::Sentinel, _) => "the Sentinels never fail over",
            (_, Some(_)) => "the replica never syncs",
            (_, None) => "it can't sync once it becomes a replica",
        }
    }
}

/// The workload that runs the master: the scene's own workload or another.
pub(crate) enum Master<'a> {
    Own,
    Other(Box<Partner<'a>>),
}

impl<'a> Scene<'a> {
    /// Lists the connections that a server or Sentinel makes to its master, at most one for each execution path. A
    /// server that starts as a master and always stays one has none.
    pub(crate) fn links(&self, redis: &'a Container) -> Vec<Link<'a>> {
        let mut links = Vec::new();
        for (variant, host) in StartVariant::all(redis).zip(redis.config.iter().flat_map(Config::master_hosts)) {
            let variables =
                variant.is_scripted_by_image(self.container(redis)).then(|| ImageVariables::of(self, redis, variant));
            let port_of_image = variables.as_ref().and_then(ImageVariables::master_port);
            let mut lines = variant.lines_read().iter();
            if redis.role == Role::Sentinel {
                if let Some(line) = lines.find(|line| line.is_sentinel("monitor")) {
                    links.push(Link {
                        host: word(line, 2),
                        port: port_in(line, 3),
                        at: variant.place(line),
                        way: variant,
                    });
                } else if let Some(host) = variables.as_ref().and_then(ImageVariables::master_host) {
                    links.push(Link {
                        host: Some(host),
                        port: port_of_image,
                        at: variant.place_of("sentinel"),
                        way: variant,
                    });
                }
            } else if host.is_some() {
                let port = lines.rfind(|line| line.name == "replicaof").map_or(port_of_image, master_port);
                links.push(Link { host, port, at: variant.place_of("replicaof"), way: variant });
            } else if self.may_be_demoted() {
                links.push(Link { host: None, port: None, at: variant.place_of("cluster-enabled"), way: variant });
            }
        }
        links
    }

    /// Returns true if a master of this workload may rejoin as a replica after a failover.
    pub(crate) fn may_be_demoted(&self) -> bool {
        match self.workload().topology {
            Topology::Sentinel => self.feeds_replicas(),
            Topology::Cluster => {
                self.count_cluster_nodes(ONLY_MASTERS + 1).is_some_and(|nodes| nodes > ONLY_MASTERS)
                    && self.scripts(Commands::All).cluster_replicas() != Some(0)
            }
            _ => false,
        }
    }

    /// Finds the workload of the master that `link` connects to. At admission, only the scene's own workload is found.
    pub(crate) fn master_of(&self, link: &Link) -> Option<Master<'a>> {
        let starts_as = self.starts_as();
        let partner = match (link.host, starts_as) {
            (None, Some(StartsAs::Master)) => self.followers()?.into_iter().next()?,
            (None, _) => return Some(Master::Own),
            (Some(host), Some(StartsAs::Master | StartsAs::Both)) if self.may_be_own_host(host) => {
                return Some(Master::Own);
            }
            (Some(host), _) => self.master_at(host)?,
        };
        Some(Master::Other(Box::new(partner)))
    }

    /// Returns the scene of the workload that runs the master.
    pub(crate) fn of_master<'b>(&'b self, master: &'b Master) -> Scene<'b> {
        match master {
            Master::Own => self.with_model(self.workload()),
            Master::Other(partner) => self.of(partner),
        }
    }

    /// Returns the port on the master's Pod that `link` reaches, after any Service mapping; `None` if the port is
    /// unknown.
    pub(super) fn arrival_port(&self, link: &Link, master: &Scene) -> Option<u16> {
        let (host, port) = (link.host?, link.port?);
        let resolved = self.resolve_host(host);
        match resolved.service {
            Some(service) if !is_headless(service) => {
                master.target_port(list(service, "/spec/ports").iter().find(|entry| entry["port"] == port)?)
            }
            // The host may be a Service that is not in the inventory, and such a Service may forward to any port.
            None if resolved.set.is_none() && self.classify_host(host) != Host::OwnPod => None,
            _ => Some(port),
        }
    }

    /// Returns the reason why the master refuses the login of this replica or Sentinel.
    pub(crate) fn link_refusal(&self, redis: &'a Container, link: &Link<'a>) -> Option<Refusal> {
        let master = self.master_of(link)?;
        let master = self.of_master(&master);
        // An operator adds directives that its custom resource does not show.
        if master.operator_kind().is_some() {
            return None;
        }
        master.refusal_by_master(self.caller(redis, link.way, self.arrival_port(link, &master)))
    }

    fn caller(&self, redis: &'a Container, variant: StartVariant<'a>, port: Option<u16>) -> Caller<'a> {
        let mut uses_tls = match variant.value("tls-replication") {
            written if written.is("yes") => Answer::Yes,
            Written::Unset | Written::Text(_) => Answer::No,
            Written::Open(_) | Written::Unknown => Answer::Unknown,
        };
        let mut user = self.master_user(redis, variant);
        if variant.is_scripted_by_image(self.container(redis)) {
            let variables = ImageVariables::of(self, redis, variant);
            uses_tls = variables.calls_with_tls(uses_tls);
            user = variables.master_user(user);
        }
        let user = match self.auth_of_way(redis, variant).master_auth {
            Answer::Yes => user,
            // A replica or Sentinel without a password sends no user name.
            Answer::No => Some(DEFAULT_USER),
            Answer::Unknown => user.filter(|user| *user == DEFAULT_USER),
        };
        let job = if redis.role == Role::Sentinel { Job::Watch } else { Job::Replicate };
        // A server presents its own TLS certificate to its master as the client certificate.
        Caller { job, port, uses_tls, has_certificate: Answer::Yes, user }
    }

    /// Returns the user name from `masteruser` or `sentinel auth-user`, or else `default`; `None` if the user is
    /// unknown.
    fn master_user(&self, redis: &Container, variant: StartVariant<'a>) -> Option<&'a [u8]> {
        let line = if redis.role == Role::Server {
            variant.lines("masteruser")?.last()
        } else if let Some(mut lines) = variant.lines("sentinel") {
            lines.find(|line| line.is_sentinel("auth-user"))
        } else {
            return self.lacks_sentinel_line(redis, "auth-user").then_some(DEFAULT_USER);
        };
        match line.and_then(|line| line.words.last()).map(Word::bytes) {
            None | Some(b"") => Some(DEFAULT_USER),
            Some(name) => (!has_placeholder(name)).then_some(name),
        }
    }

    fn may_be_own_host(&self, host: &str) -> bool {
        has_placeholder(host.as_bytes())
            || self.classify_host(host) == Host::OwnPod
            || self.resolve_host(host).reaches(self.object())
    }
}

fn word(line: &Applied, index: usize) -> Option<&str> {
    line.words.get(index)?.text()
}

fn port_in(line: &Applied, index: usize) -> Option<u16> {
    word(line, index)?.parse().ok()
}

/// Returns the port of a `replicaof` line; `None` for a line that a script may omit, because the model gives such a
/// line the default port.
fn master_port(line: &Applied) -> Option<u16> {
    if word(line, 0)? == UNKNOWN_HOST { None } else { port_in(line, 1) }
}
