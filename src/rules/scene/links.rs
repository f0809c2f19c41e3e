//! The connection that a replica or Sentinel makes to its master, and the workload at its other end.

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

/// The most nodes that a Cluster without replicas is taken to have.
const ONLY_MASTERS: u64 = 3;

/// The host that the model gives a line that may be absent.
pub(super) const UNKNOWN_HOST: &str = "${unknown}";

/// A connection to the master, in one way to start.
pub(crate) struct Link<'a> {
    /// `None` for a server that is given its master later, by Sentinels or by its Cluster.
    pub(crate) host: Option<&'a str>,
    /// The port as it is written, which may be that of a Service.
    pub(super) port: Option<u16>,
    pub(crate) at: Place,
    way: StartVariant<'a>,
}

impl Link<'_> {
    /// Describes the outcome if the link of a server or Sentinel fails.
    pub(crate) fn harm(&self, role: Role) -> &'static str {
        match (role, self.host) {
            (Role::Sentinel, _) => "the Sentinels never fail over",
            (_, Some(_)) => "the replica never syncs",
            (_, None) => "it can't sync once it becomes a replica",
        }
    }
}

/// The workload at the other end of a link.
pub(crate) enum Master<'a> {
    Own,
    Other(Box<Partner<'a>>),
}

impl<'a> Scene<'a> {
    /// Lists the links of a server or Sentinel. A way that starts a master for good has none.
    pub(crate) fn links(&self, redis: &'a Container) -> Vec<Link<'a>> {
        let mut links = Vec::new();
        for (way, host) in StartVariant::all(redis).zip(redis.config.iter().flat_map(Config::master_hosts)) {
            let variables =
                way.is_scripted_by_image(self.container(redis)).then(|| ImageVariables::of(self, redis, way));
            let port_of_image = variables.as_ref().and_then(ImageVariables::master_port);
            let mut lines = way.lines_read().iter();
            if redis.role == Role::Sentinel {
                if let Some(line) = lines.find(|line| line.is_sentinel("monitor")) {
                    links.push(Link { host: word(line, 2), port: port_in(line, 3), at: way.place(line), way });
                } else if let Some(host) = variables.as_ref().and_then(ImageVariables::master_host) {
                    links.push(Link { host: Some(host), port: port_of_image, at: way.place_of("sentinel"), way });
                }
            } else if host.is_some() {
                let port = lines.rfind(|line| line.name == "replicaof").map_or(port_of_image, master_port);
                links.push(Link { host, port, at: way.place_of("replicaof"), way });
            } else if self.may_be_demoted() {
                links.push(Link { host: None, port: None, at: way.place_of("cluster-enabled"), way });
            }
        }
        links
    }

    /// Returns true if a master of the workload comes back from a failover as a replica.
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

    /// Finds the workload at the other end of a link. Admission finds no other than its own.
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

    /// Returns the scene of a master.
    pub(crate) fn of_master<'b>(&'b self, master: &'b Master) -> Scene<'b> {
        match master {
            Master::Own => self.with_model(self.workload()),
            Master::Other(partner) => self.of(partner),
        }
    }

    /// Returns the port of the master's Pod at which a link arrives; `None` if it is unknown.
    pub(super) fn arrival_port(&self, link: &Link, master: &Scene) -> Option<u16> {
        let (host, port) = (link.host?, link.port?);
        let resolved = self.resolve_host(host);
        match resolved.service {
            Some(service) if !is_headless(service) => {
                master.target_port(list(service, "/spec/ports").iter().find(|entry| entry["port"] == port)?)
            }
            // A Service that is not at hand may lead to any port.
            None if resolved.set.is_none() && self.classify_host(host) != Host::OwnPod => None,
            _ => Some(port),
        }
    }

    /// Returns why the master refuses a link.
    pub(crate) fn link_refusal(&self, redis: &'a Container, link: &Link<'a>) -> Option<Refusal> {
        let master = self.master_of(link)?;
        let master = self.of_master(&master);
        // An operator adds directives that its resource does not show.
        if master.operator_kind().is_some() {
            return None;
        }
        master.refusal_by_master(self.caller(redis, link.way, self.arrival_port(link, &master)))
    }

    fn caller(&self, redis: &'a Container, way: StartVariant<'a>, port: Option<u16>) -> Caller<'a> {
        let mut uses_tls = match way.value("tls-replication") {
            written if written.is("yes") => Answer::Yes,
            Written::Unset | Written::Text(_) => Answer::No,
            Written::Open(_) | Written::Unknown => Answer::Unknown,
        };
        let mut user = self.master_user(redis, way);
        if way.is_scripted_by_image(self.container(redis)) {
            let variables = ImageVariables::of(self, redis, way);
            uses_tls = variables.calls_with_tls(uses_tls);
            user = variables.master_user(user);
        }
        let user = match self.auth_of_way(redis, way).master_auth {
            Answer::Yes => user,
            // Without a password no user is named.
            Answer::No => Some(DEFAULT_USER),
            Answer::Unknown => user.filter(|user| *user == DEFAULT_USER),
        };
        let job = if redis.role == Role::Sentinel { Job::Watch } else { Job::Replicate };
        // A server shows its own certificate to its master.
        Caller { job, port, uses_tls, has_certificate: Answer::Yes, user }
    }

    /// Returns the user of `masteruser` or `sentinel auth-user`; `None` if it is unknown.
    fn master_user(&self, redis: &Container, way: StartVariant<'a>) -> Option<&'a [u8]> {
        let line = if redis.role == Role::Server {
            way.lines("masteruser")?.last()
        } else if let Some(mut lines) = way.lines("sentinel") {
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

/// Returns the port of a `replicaof` line. The model gives a line that may be absent the usual port, whichever it names.
fn master_port(line: &Applied) -> Option<u16> {
    if word(line, 0)? == UNKNOWN_HOST { None } else { port_in(line, 1) }
}
