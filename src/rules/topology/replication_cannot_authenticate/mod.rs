//! Reports replicas or Sentinels that can't authenticate to their master.

use std::cell::OnceCell;

use crate::kubernetes::Place;
use crate::redis::{Denial, has_placeholder};
use crate::rules::chart_fix::ChartTopic;
use crate::rules::fault;
use crate::rules::finding::{Fix, Severity};
use crate::rules::info::FixSafety;
use crate::rules::profile::{DENY, Profiles, WARN};
use crate::rules::registry::rule;
use crate::rules::rule::SceneRule;
use crate::rules::ruleset::Ruleset;
use crate::rules::scene::{Answer, Commands, Refusal, Scene, StartVariant, StartsAs, Written};
use crate::rules::violation::{Message, Violation};
use crate::workload::{ChartRelease, Config, Container, Role, Topology};

rule! {
    /// A replica or Sentinel can't log in to the master
    ///
    /// ## What it checks
    /// Where the master requires a password, by `requirepass` or an ACL:
    /// - every replica has `masterauth`;
    /// - under Sentinel and in a Cluster with replicas the master has it too, since it comes back from a failover as a
    ///   replica;
    /// - every Sentinel has `sentinel auth-pass`. Its own `requirepass` does not replace that.
    ///
    /// From ruleset 0.3, also:
    /// - `tls-replication` is on if the master's port takes TLS, and off if it does not. A Sentinel needs it too;
    /// - the user that logs in is declared and on. That is `default`, unless `masteruser` or `sentinel auth-user` names one;
    /// - that user may run PSYNC. A Sentinel's may run PING, INFO, SLAVEOF, SUBSCRIBE and PUBLISH, on `__sentinel__:hello`.
    ///
    /// Sentinels whose script looks the master up are compared with the servers in their Pod, else with those that the script names, else
    /// with all replicated servers of the namespace. Such a finding is never denied. It is medium if the servers of a known chart read
    /// a Secret that may hold the password.
    ///
    /// A replica with `masterauth` for a master without a password is reported too. Passwords are not compared, and one
    /// that a script may set at run time passes. Admission does not look up a master in another workload.
    ///
    /// ## Why it matters
    /// Everything starts and looks healthy. But a replica that is refused never gets any data, and Sentinels that are
    /// refused take the master for down and find no replica to promote. It shows at the first failover.
    ///
    /// ## Fails
    /// ```yaml
    /// args: [--cluster-enabled, "yes", --requirepass, example]
    /// set: {replicas: 6}
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// args: [--cluster-enabled, "yes", --requirepass, example, --masterauth, example]
    /// set: {replicas: 6}
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// Manual fix: the password belongs in a Secret.
    ///
    /// ## Sources
    /// redis.conf, `masterauth`; Redis, "High availability with Redis Sentinel", Sentinel and Redis authentication.
    /// Tried on Redis 7.0, 8.8 and Valkey 9.1.
    pub(crate) struct ReplicationCannotAuthenticate = RuleInfo {
        id: "replication-cannot-authenticate",
        group: "topology",
        severity: Severity::High,
        fix: FixSafety::Display,
        profiles: Profiles::all(WARN).production(DENY),
        since: (0, 2),
    }
    RuleTraits {
        explains: &[fault::Fault::MasterRefusesLogin, fault::Fault::SentinelsCutOff],
        chart_topic: Some(ChartTopic::SentinelLogin),
    }
}

const ADD_MASTERAUTH: &str =
    "set masterauth to the master's password on every server (with masteruser for an ACL user)";
const ADD_AUTH_PASS: &str = "add `sentinel auth-pass <master name> <password>` (with auth-user for an ACL user)";
/// The suffix of a finding's subject if the master refuses the connection because of TLS or the ACL user.
const LOGIN: &str = "/login";

/// A missing or superfluous password setting in one container, with its place, message and advice.
struct Fault {
    at: Place,
    why: &'static str,
    fix: &'static str,
}

impl SceneRule for ReplicationCannotAuthenticate {
    fn check(&self, scene: &Scene, findings: &mut Vec<Violation>) {
        let workload = scene.workload();
        // An operator's workload is skipped, because the operator gives the password to all servers and Sentinels.
        if workload.topology == Topology::Standalone || scene.operator_kind().is_some() {
            return;
        }
        for redis in workload.redis_containers() {
            let fault =
                if redis.role == Role::Server { check_server(scene, redis) } else { check_sentinel(scene, redis) };
            match fault {
                Some(_) if may_be_set_later(scene, redis) => {}
                Some(Fault { at, why, fix }) => {
                    let message = Message::in_container(&redis.name, why);
                    findings.push(Self::finding(workload, &redis.name, at, message).fix(Fix::display(fix)));
                }
                None => findings.extend(check_unknown_master(scene, redis).or_else(|| check_login(scene, redis))),
            }
        }
    }
}

/// Reports a replica or Sentinel if the master refuses all of its connections because of TLS or the ACL user.
fn check_login<'a>(scene: &Scene<'a>, redis: &'a Container) -> Option<Violation> {
    let mut links = scene.links(redis);
    // A connection that is made at start-up goes first, since it is a better example than one made after a failover.
    links.sort_by_key(|link| link.host.is_none());
    let (link, others) = links.split_first()?;
    let refusal = scene.link_refusal(redis, link)?;
    let run_time_commands = ["set masteruser", "set primaryuser", "set tls-", "sentinel set"];
    if others.iter().any(|other| scene.link_refusal(redis, other).is_none())
        || !scene.scripts(Commands::All).lack(&run_time_commands)
    {
        return None;
    }
    let (why, fix) = describe(refusal, redis.role)?;
    let harm = link.harm(redis.role);
    let subject = format!("{}{LOGIN}", redis.name);
    let message = Message::in_container(&redis.name, format!("{why}: {harm}"));
    let finding = ReplicationCannotAuthenticate::finding(scene.workload(), &subject, link.at.clone(), message);
    Some(finding.since(Ruleset::V0_3).fix(Fix::display(&fix)))
}

/// Returns the message and the advice for a refused login. Neither quotes the user name, which may come from another
/// object.
fn describe(refusal: Refusal, role: Role) -> Option<(String, String)> {
    let (directive, rights) = if role == Role::Sentinel {
        (
            "sentinel auth-user",
            "`&* +multi +slaveof +ping +exec +subscribe +config|rewrite +role +publish +info +client +script|kill`",
        )
    } else {
        ("masteruser", "`+psync +replconf +ping`")
    };
    let (user, denial, fix) = match refusal {
        Refusal::PlainToTls => {
            let why = "the master's port takes only TLS, but tls-replication is off";
            return Some((why.to_owned(), "set `tls-replication yes`, with the certificate, key and CA".to_owned()));
        }
        Refusal::TlsToPlain => {
            let why = "tls-replication is on, but the master's port does not take TLS";
            return Some((why.to_owned(), "name the master's tls-port, or turn tls-replication off".to_owned()));
        }
        Refusal::NoCertificate => return None,
        Refusal::DefaultUser(denial) => (
            format!("without {directive} it logs in as the user default, which"),
            denial,
            format!("set {directive} to a user of the master that has {rights}"),
        ),
        Refusal::NamedUser(denial) => (
            format!("the user of {directive}"),
            denial,
            format!("declare that user on every server, with `on` and {rights}"),
        ),
    };
    let why = match denial {
        Denial::Undeclared => format!("{user} is not declared on the master"),
        Denial::Off => format!("{user} is off on the master"),
        Denial::Command(command) => format!("{user} may not run {command} on the master"),
        Denial::Channel => format!("{user} may not use the channel __sentinel__:hello"),
    };
    Some((why, fix))
}

fn check_server(scene: &Scene, server: &Container) -> Option<Fault> {
    let master_password = OnceCell::new();
    for (variant, host) in StartVariant::all(server).zip(server.config.as_ref()?.master_hosts()) {
        let auth = scene.auth_of_way(server, variant);
        // A server with both `masterauth` and a password usually shares the master's settings, so it is skipped without
        // looking up the master's workload.
        if auth.master_auth == Answer::Unknown || (auth.master_auth, auth.password) == (Answer::Yes, Answer::Yes) {
            continue;
        }
        let master_requires_password = match host {
            Some(_) => *master_password.get_or_init(|| password_of_master(scene)),
            None if auth.password == Answer::Yes && scene.may_be_demoted() => Answer::Yes,
            None => continue,
        };
        let (directive, why, fix) = match (master_requires_password, auth.master_auth, host) {
            (Answer::Yes, Answer::No, Some(_)) => (
                "replicaof",
                "the master requires a password, but the replica has no masterauth and never syncs",
                ADD_MASTERAUTH,
            ),
            (Answer::Yes, Answer::No, None) => (
                "requirepass",
                "it requires a password but has no masterauth, so it can't sync once it becomes a replica",
                ADD_MASTERAUTH,
            ),
            // `masterauth` is valid with a `masteruser`: that ACL user may have a password although the default user
            // has none.
            (Answer::No, Answer::Yes, _) if variant.value("masteruser") == Written::Unset => (
                "masterauth",
                "the replica has masterauth, but the master has no password and refuses the login",
                "remove masterauth, or give the clients a password and set requirepass on every server",
            ),
            _ => continue,
        };
        return Some(Fault { at: variant.place_of(directive), why, fix });
    }
    None
}

fn check_sentinel(scene: &Scene, sentinel: &Container) -> Option<Fault> {
    let master = scene.workload().sentinels.as_ref()?.masters.first()?;
    if !lacks_auth_pass(scene, sentinel) {
        return None;
    }
    let password = match scene.workload().servers().next() {
        Some(_) => password_of_master(scene),
        None => password_of_own_master(&scene.of(&scene.master_at(&master.host)?)),
    };
    (password == Answer::Yes).then(|| Fault {
        at: master.quorum.origin.clone(),
        why: "the master requires a password, but the Sentinels have no auth-pass and never fail over",
        fix: ADD_AUTH_PASS,
    })
}

fn lacks_auth_pass(scene: &Scene, sentinel: &Container) -> bool {
    match scene.auth(sentinel).master_auth {
        Answer::Unknown => scene.lacks_sentinel_line(sentinel, "auth-pass"),
        answer => answer == Answer::No,
    }
}

/// Reports a Sentinel without `auth-pass` if the address of its master is known only at run time.
fn check_unknown_master(scene: &Scene, sentinel: &Container) -> Option<Violation> {
    let workload = scene.workload();
    let sentinels = workload.sentinels.as_ref()?;
    let is_unknown = match sentinels.masters.first() {
        Some(master) => has_placeholder(master.host.as_bytes()),
        None => sentinels.quorum.is_unknown(),
    };
    if sentinel.role != Role::Sentinel
        || !is_unknown
        || !(lacks_auth_pass(scene, sentinel) || scene.writes_no_auth_pass())
        || may_be_set_later(scene, sentinel)
    {
        return None;
    }
    let (servers, severity) = match workload.servers().next() {
        Some(_) if password_of_own_master(scene) == Answer::Yes => {
            ("the servers require a password".to_owned(), Severity::High)
        }
        Some(server) if reads_secret_of_chart(scene, server) => {
            ("the servers read a Secret that may set a password".to_owned(), Severity::Medium)
        }
        Some(_) => return None,
        None => {
            let watched = scene.guess_watched_servers();
            if watched.iter().any(|servers| password_of_own_master(&scene.of(servers)) != Answer::Yes) {
                return None;
            }
            let object = &watched.first()?.workload.object;
            (format!("{} {} requires a password", object.kind, object.name), Severity::High)
        }
    };
    let why = format!("{servers}, but the Sentinels have no auth-pass, so they take such a master for down");
    let (at, message) = (workload.place(sentinel.at.clone()), Message::in_container(&sentinel.name, why));
    let mut finding = ReplicationCannotAuthenticate::finding(workload, &sentinel.name, at, message);
    finding.is_never_denied = true;
    Some(finding.severity(severity).fix(Fix::display(ADD_AUTH_PASS)))
}

/// Returns true if the Helm release's values name a Secret for the servers' password, and the chart needs a separate
/// Secret for its Sentinels.
fn reads_secret_of_chart(scene: &Scene, server: &Container) -> bool {
    let Some(release) = ChartRelease::of(scene.object(), &server.name) else { return false };
    let Some(rendered) = scene.rendering().and_then(|facts| facts.values.as_ref()) else { return false };
    let (Some(key), Some(_)) = (release.chart.password_keys.secret, release.chart.sentinel_secret) else {
        return false;
    };
    scene.auth(server).password == Answer::Unknown && rendered.values[key].as_str().is_some_and(|name| !name.is_empty())
}

/// Returns whether the master of the workload's servers requires a password. The master may be in another workload.
fn password_of_master(scene: &Scene) -> Answer {
    match scene.starts_as() {
        Some(StartsAs::Replica(host)) => {
            scene.master_at(host).map_or(Answer::Unknown, |master| password_of_own_master(&scene.of(&master)))
        }
        Some(StartsAs::Master | StartsAs::Both) => password_of_own_master(scene),
        None => Answer::Unknown,
    }
}

/// Returns whether the master in this workload requires a password; `Unknown` if the execution paths of its start
/// script disagree. If no path is known to start a master, all paths count.
fn password_of_own_master(scene: &Scene) -> Answer {
    let mut answers = Vec::new();
    for server in scene.workload().servers() {
        for (variant, host) in StartVariant::all(server).zip(server.config.iter().flat_map(Config::master_hosts)) {
            answers.push((host.is_none(), scene.auth_of_way(server, variant).password));
        }
    }
    if answers.iter().any(|(is_master, _)| *is_master) {
        answers.retain(|(is_master, _)| *is_master);
    }
    match answers.first() {
        Some((_, first)) if answers.iter().all(|(_, answer)| answer == first) => *first,
        _ => Answer::Unknown,
    }
}

fn may_be_set_later(scene: &Scene, redis: &Container) -> bool {
    let commands: &[&str] = match redis.role {
        Role::Server => &["set masterauth", "set primaryauth", "set requirepass"],
        _ => &["auth-pass"],
    };
    !scene.scripts(Commands::All).lack(commands)
}

#[cfg(test)]
mod tests;
