//! Reports replicas or Sentinels that can't authenticate to their master.

use std::cell::OnceCell;

use crate::kubernetes::Place;
use crate::redis::{AclDenial, has_placeholder};
use crate::rules::advice::chart_fix::ChartTopic;
use crate::rules::define::info::FixSafety;
use crate::rules::define::profile::{DENY, Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::fault;
use crate::rules::finding::fix::{Fix, Severity};
use crate::rules::finding::{Finding, ViolationMessage};
use crate::rules::scene::{CommandScope, ConfiguredValue, LoginRefusal, Scene, StartVariant, StartupRole, Tristate};
use crate::workload::{ChartRelease, Config, Container, Role, Topology};

rule! {
    /// A replica or Sentinel can't log in to the master
    ///
    /// ## What it checks
    /// If the master requires a password, by `requirepass` or an ACL:
    ///
    /// - Every replica must have `masterauth`.
    /// - Under Sentinel, and in a Cluster with replicas, the master must have it too, since it comes back from a
    ///   failover as a replica.
    /// - Every Sentinel must have `sentinel auth-pass`. Its own `requirepass` does not replace that.
    ///
    /// The rule also checks TLS and users:
    ///
    /// - On replicas and Sentinels, `tls-replication` must be on if the master's port uses TLS, and off if it does not.
    /// - The user that logs in must exist and be on. That is `default`, unless `masteruser` or `sentinel auth-user`
    ///   names another.
    /// - A replica's user must be allowed PSYNC. A Sentinel's user must be allowed PING, INFO and SLAVEOF, and
    ///   SUBSCRIBE and PUBLISH on `__sentinel__:hello`.
    ///
    /// If a Sentinel's script looks the master up, Plimsoll assumes that the master is a server in the same Pod.
    /// Failing that, it takes the servers that the script names, and then all replicated servers of the namespace. Such
    /// a finding is never denied. It is medium if the servers of a known chart read a Secret that may hold the
    /// password.
    ///
    /// A replica with `masterauth` for a master without a password is reported too. Passwords are not compared, and one
    /// that a script may set at run time passes. The webhook does not look up a master in another workload.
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
        explains: &[fault::OutageCause::MasterRefusesLogin, fault::OutageCause::SentinelsCutOff],
        chart_topic: Some(ChartTopic::SentinelLogin),
    }
}

const ADD_MASTERAUTH: &str =
    "set masterauth to the master's password on every server (with masteruser for an ACL user)";
const ADD_AUTH_PASS: &str = "add `sentinel auth-pass <master name> <password>` (with auth-user for an ACL user)";
/// The suffix of a finding's subject if the master refuses the connection because of TLS or the ACL user.
const LOGIN_SUBJECT_SUFFIX: &str = "/login";

/// A missing or superfluous password setting in one container, with its place, message and advice.
struct PasswordProblem {
    at: Place,
    message: &'static str,
    fix: &'static str,
}

impl SceneRule for ReplicationCannotAuthenticate {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let workload = scene.workload();
        // An operator's workload is skipped, because the operator gives the password to all servers and Sentinels.
        if workload.topology == Topology::Standalone || scene.custom_resource_kind().is_some() {
            return;
        }
        for redis in workload.redis_containers() {
            let fault = if redis.role == Role::Server {
                find_masterauth_problem(scene, redis)
            } else {
                find_missing_sentinel_auth_pass(scene, redis)
            };
            match fault {
                Some(_) if may_script_set_password_at_run_time(scene, redis) => {}
                Some(PasswordProblem { at, message: why, fix }) => {
                    let message = ViolationMessage::with_container_label(&redis.name, why);
                    findings.push(Self::finding(workload, &redis.name, at, message).with_fix(Fix::display(fix)));
                }
                None => findings.extend(
                    check_auth_pass_for_unknown_master(scene, redis)
                        .or_else(|| check_tls_and_acl_of_master_login(scene, redis)),
                ),
            }
        }
    }
}

/// Reports a replica or Sentinel if the master refuses all of its connections because of TLS or the ACL user.
fn check_tls_and_acl_of_master_login<'a>(scene: &Scene<'a>, redis: &'a Container) -> Option<Finding> {
    let mut links = scene.list_master_links(redis);
    // A connection that is made at start-up goes first, since it is a better example than one made after a failover.
    links.sort_by_key(|link| link.host.is_none());
    let (link, others) = links.split_first()?;
    let refusal = scene.find_login_refusal_for_link(redis, link)?;
    let run_time_commands = ["set masteruser", "set primaryuser", "set tls-", "sentinel set"];
    if others.iter().any(|other| scene.find_login_refusal_for_link(redis, other).is_none())
        || !scene.script_text(CommandScope::All).certainly_lacks_all(&run_time_commands)
    {
        return None;
    }
    let (why, fix) = format_refusal_message_and_advice(refusal, redis.role)?;
    let harm = link.describe_effect_of_failure(redis.role);
    let subject = format!("{}{LOGIN_SUBJECT_SUFFIX}", redis.name);
    let message = ViolationMessage::with_container_label(&redis.name, format!("{why}: {harm}"));
    let finding = ReplicationCannotAuthenticate::finding(scene.workload(), &subject, link.at.clone(), message);
    Some(finding.with_fix(Fix::display(&fix)))
}

/// Returns the message and the advice for a refused login. Neither quotes the user name, which may come from another
/// object.
fn format_refusal_message_and_advice(refusal: LoginRefusal, role: Role) -> Option<(String, String)> {
    let (directive, rights) = if role == Role::Sentinel {
        (
            "sentinel auth-user",
            "`&* +multi +slaveof +ping +exec +subscribe +config|rewrite +role +publish +info +client +script|kill`",
        )
    } else {
        ("masteruser", "`+psync +replconf +ping`")
    };
    let (user, denial, fix) = match refusal {
        LoginRefusal::PlainToTls => {
            let why = "the master's port takes only TLS, but tls-replication is off";
            return Some((why.to_owned(), "set `tls-replication yes`, with the certificate, key and CA".to_owned()));
        }
        LoginRefusal::TlsToPlain => {
            let why = "tls-replication is on, but the master's port does not take TLS";
            return Some((why.to_owned(), "name the master's tls-port, or turn tls-replication off".to_owned()));
        }
        LoginRefusal::NoCertificate => return None,
        LoginRefusal::DefaultUser(denial) => (
            format!("without {directive} it logs in as the user default, which"),
            denial,
            format!("set {directive} to a user of the master that has {rights}"),
        ),
        LoginRefusal::NamedUser(denial) => (
            format!("the user of {directive}"),
            denial,
            format!("declare that user on every server, with `on` and {rights}"),
        ),
    };
    let why = match denial {
        AclDenial::Undeclared => format!("{user} is not declared on the master"),
        AclDenial::Off => format!("{user} is off on the master"),
        AclDenial::Command(command) => format!("{user} may not run {command} on the master"),
        AclDenial::Channel => format!("{user} may not use the channel __sentinel__:hello"),
    };
    Some((why, fix))
}

fn find_masterauth_problem(scene: &Scene, server: &Container) -> Option<PasswordProblem> {
    let master_password = OnceCell::new();
    for (variant, host) in
        StartVariant::list_for_container(server).zip(server.config.as_ref()?.replicaof_host_per_start_command())
    {
        let auth = scene.read_ports_and_auth_of_variant(server, variant);
        // A server with both `masterauth` and a password usually shares the master's settings, so it is skipped without
        // looking up the master's workload.
        if auth.master_auth == Tristate::Unknown || (auth.master_auth, auth.password) == (Tristate::Yes, Tristate::Yes)
        {
            continue;
        }
        let master_requires_password = match host {
            Some(_) => *master_password.get_or_init(|| does_master_require_password(scene)),
            None if auth.password == Tristate::Yes && scene.master_may_become_replica() => Tristate::Yes,
            None => continue,
        };
        let (directive, why, fix) = match (master_requires_password, auth.master_auth, host) {
            (Tristate::Yes, Tristate::No, Some(_)) => (
                "replicaof",
                "the master requires a password, but the replica has no masterauth and never syncs",
                ADD_MASTERAUTH,
            ),
            (Tristate::Yes, Tristate::No, None) => (
                "requirepass",
                "it requires a password but has no masterauth, so it can't sync once it becomes a replica",
                ADD_MASTERAUTH,
            ),
            // `masterauth` is valid with a `masteruser`: that ACL user may have a password although the default user
            // has none.
            (Tristate::No, Tristate::Yes, _) if variant.directive_value("masteruser") == ConfiguredValue::Unset => (
                "masterauth",
                "the replica has masterauth, but the master has no password and refuses the login",
                "remove masterauth, or give the clients a password and set requirepass on every server",
            ),
            _ => continue,
        };
        return Some(PasswordProblem { at: variant.place_of_directive(directive), message: why, fix });
    }
    None
}

fn find_missing_sentinel_auth_pass(scene: &Scene, sentinel: &Container) -> Option<PasswordProblem> {
    let master = scene.workload().sentinels.as_ref()?.masters.first()?;
    if !lacks_auth_pass(scene, sentinel) {
        return None;
    }
    let password = match scene.workload().servers().next() {
        Some(_) => does_master_require_password(scene),
        None => does_master_in_workload_require_password(
            &scene.scene_for_peer_workload(&scene.find_master_workload_at_host(&master.host)?),
        ),
    };
    (password == Tristate::Yes).then(|| PasswordProblem {
        at: master.quorum.origin.clone(),
        message: "the master requires a password, but the Sentinels have no auth-pass and never fail over",
        fix: ADD_AUTH_PASS,
    })
}

fn lacks_auth_pass(scene: &Scene, sentinel: &Container) -> bool {
    match scene.ports_and_auth(sentinel).master_auth {
        Tristate::Unknown => scene.lacks_sentinel_line(sentinel, "auth-pass"),
        answer => answer == Tristate::No,
    }
}

/// Reports a Sentinel without `auth-pass` if the address of its master is known only at run time.
fn check_auth_pass_for_unknown_master(scene: &Scene, sentinel: &Container) -> Option<Finding> {
    let workload = scene.workload();
    let sentinels = workload.sentinels.as_ref()?;
    let is_unknown = match sentinels.masters.first() {
        Some(master) => has_placeholder(master.host.as_bytes()),
        None => sentinels.quorum.is_unknown(),
    };
    if sentinel.role != Role::Sentinel
        || !is_unknown
        || !(lacks_auth_pass(scene, sentinel) || scene.sentinel_sources_lack_auth_pass())
        || may_script_set_password_at_run_time(scene, sentinel)
    {
        return None;
    }
    let (servers, severity) = match workload.servers().next() {
        Some(_) if does_master_in_workload_require_password(scene) == Tristate::Yes => {
            ("the servers require a password".to_owned(), Severity::High)
        }
        Some(server) if may_read_password_from_chart_secret(scene, server) => {
            ("the servers read a Secret that may set a password".to_owned(), Severity::Medium)
        }
        Some(_) => return None,
        None => {
            let watched = scene.guess_workloads_watched_by_own_sentinels();
            if watched.iter().any(|servers| {
                does_master_in_workload_require_password(&scene.scene_for_peer_workload(servers)) != Tristate::Yes
            }) {
                return None;
            }
            let object = &watched.first()?.workload.object;
            (format!("{} {} requires a password", object.kind, object.name), Severity::High)
        }
    };
    let why = format!("{servers}, but the Sentinels have no auth-pass, so they take such a master for down");
    let (at, message) =
        (workload.place(sentinel.at.clone()), ViolationMessage::with_container_label(&sentinel.name, why));
    let mut finding = ReplicationCannotAuthenticate::finding(workload, &sentinel.name, at, message);
    finding.is_never_denied = true;
    Some(finding.with_severity(severity).with_fix(Fix::display(ADD_AUTH_PASS)))
}

/// Returns true if the Helm release's values name a Secret for the servers' password, and the chart needs a separate
/// Secret for its Sentinels.
fn may_read_password_from_chart_secret(scene: &Scene, server: &Container) -> bool {
    let Some(release) = ChartRelease::recognise_from_workload(scene.object(), &server.name) else { return false };
    let Some(rendered) = scene.rendering_facts().and_then(|facts| facts.values.as_ref()) else { return false };
    let (Some(key), Some(_)) = (release.chart.password_keys.secret, release.chart.sentinel_secret) else {
        return false;
    };
    scene.ports_and_auth(server).password == Tristate::Unknown
        && rendered.values[key].as_str().is_some_and(|name| !name.is_empty())
}

/// Returns whether the master of the workload's servers requires a password. The master may be in another workload.
fn does_master_require_password(scene: &Scene) -> Tristate {
    match scene.find_startup_role() {
        Some(StartupRole::Replica(host)) => {
            scene.find_master_workload_at_host(host).map_or(Tristate::Unknown, |master| {
                does_master_in_workload_require_password(&scene.scene_for_peer_workload(&master))
            })
        }
        Some(StartupRole::Master | StartupRole::Both) => does_master_in_workload_require_password(scene),
        None => Tristate::Unknown,
    }
}

/// Returns whether the master in this workload requires a password; `Unknown` if the execution paths of its start
/// script disagree. If no path is known to start a master, all paths count.
fn does_master_in_workload_require_password(scene: &Scene) -> Tristate {
    let mut answers = Vec::new();
    for server in scene.workload().servers() {
        for (variant, host) in StartVariant::list_for_container(server)
            .zip(server.config.iter().flat_map(Config::replicaof_host_per_start_command))
        {
            answers.push((host.is_none(), scene.read_ports_and_auth_of_variant(server, variant).password));
        }
    }
    if answers.iter().any(|(is_master, _)| *is_master) {
        answers.retain(|(is_master, _)| *is_master);
    }
    match answers.first() {
        Some((_, first)) if answers.iter().all(|(_, answer)| answer == first) => *first,
        _ => Tristate::Unknown,
    }
}

fn may_script_set_password_at_run_time(scene: &Scene, redis: &Container) -> bool {
    let commands: &[&str] = match redis.role {
        Role::Server => &["set masterauth", "set primaryauth", "set requirepass"],
        _ => &["auth-pass"],
    };
    !scene.script_text(CommandScope::All).certainly_lacks_all(commands)
}

#[cfg(test)]
mod tests;
