//! A probe that fails on a healthy server.

use serde_json::Value;

use crate::kubernetes::{json, list, member, text};
use crate::rules::finding::Severity;
use crate::rules::harm::Harm;
use crate::rules::info::FixSafety;
use crate::rules::profile::{DENY, Profiles, WARN};
use crate::rules::registry::rule;
use crate::rules::remedy::Remedy;
use crate::rules::rule::SceneRule;
use crate::rules::ruleset::Ruleset;
use crate::rules::scene::{
    Answer, ClientCall, Commands, Host, Port, ProbeScript, Refusal, Scene, Variable, runs_bitnami_script,
};
use crate::rules::step::Step;
use crate::rules::violation::{Message, Violation};
use crate::workload::{Container, Probe, Role, Topology};

rule! {
    /// A probe can never pass
    ///
    /// ## What it checks
    /// No probe of a server or Sentinel connects to a port on which nothing in the Pod listens, speaks plain text to the TLS
    /// port (or TLS or HTTP to the plain one), or demands PONG without the password that the server wants.
    ///
    /// From ruleset 0.3, also: `redis-cli --tls` has `--cert` where the server demands one, as it does by default; and a
    /// probe that demands PONG logs in as a user that is on and may run PING.
    ///
    /// `redis-cli ping` alone exits 0 on NOAUTH, so it passes. So does a probe whose container has `REDISCLI_AUTH`
    /// (for Valkey's client also `VALKEYCLI_AUTH`) or may get it by `envFrom`. Scripts that can't be read and ports that a
    /// sidecar may serve are skipped, and so are operators' workloads.
    ///
    /// From ruleset 0.7, a Sentinel whose script looks the master up is taken to listen on its written `port`. That is never denied.
    ///
    /// ## Why it matters
    /// A readiness probe that never passes keeps the Pod out of its Services and stops the rollout. A liveness or startup
    /// probe restarts a healthy server for ever. This usually follows a change that turned on a password or TLS, or moved the
    /// port.
    ///
    /// ## Fails
    /// ```yaml
    /// args: [--port, "6380"]
    /// readinessProbe: {tcpSocket: {port: 6379}, timeoutSeconds: 5}
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// args: [--port, "6380"]
    /// readinessProbe: {tcpSocket: {port: 6380}, timeoutSeconds: 5}
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// No automatic fix, but `fix --suggested` can write the advice.
    /// Decide whether the probe or the server is wrong.
    ///
    /// ## Sources
    /// Tried on Redis 7.0 and 8.8 and on Valkey 9.1: the exit codes of `redis-cli`, and the variables that each client reads.
    pub(crate) struct ProbeCannotPass = RuleInfo {
        id: "probe-cannot-pass",
        group: "probes",
        severity: Severity::High,
        fix: FixSafety::Display,
        profiles: Profiles::all(WARN).production(DENY),
        since: (0, 2),
    }
    RuleTraits {
        harm: Some(Harm::ProbeKill),
        is_essential: true,
    }
}

/// The reason why a probe fails.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Fault {
    ClosedPort(u16),
    UndeclaredPortName,
    PlainToTls(u16),
    TlsToPlain(u16),
    Http(u16),
    NoPassword,
    NoCertificate,
    UnfitUser,
}

impl Fault {
    fn is_of_login(self) -> bool {
        matches!(self, Self::NoCertificate | Self::UnfitUser)
    }
}

/// The part of a subject that marks a fault of the certificate or the user.
const LOGIN: &str = "/login";

impl SceneRule for ProbeCannotPass {
    fn check(&self, scene: &Scene, findings: &mut Vec<Violation>) {
        let workload = scene.workload();
        for redis in workload.redis_containers() {
            let mut failing = Vec::new();
            for (name, probe) in redis.probes.declared() {
                failing.extend(find_fault(scene, redis, probe).map(|fault| (name, probe, fault)));
            }
            // A fault of an older ruleset may be denied, and must not be hidden.
            failing.sort_by_key(|(_, _, fault)| fault.is_of_login());
            let Some(&(_, probe, fault)) = failing.first() else { continue };
            let names: Vec<&str> = failing.iter().filter(|other| other.2 == fault).map(|other| other.0).collect();
            let restarts = names != ["readinessProbe"] && fault != Fault::UndeclaredPortName;
            let outcome = if restarts { "the container is restarted in a loop" } else { "the Pod never gets ready" };
            let (reason, fix) = describe(scene, redis, fault);
            let message = Message::in_container(
                &redis.name,
                format!("{} can never pass: {reason}, so {outcome}", names.join(" and ")),
            );
            let subject = format!("{}{}", redis.name, if fault.is_of_login() { LOGIN } else { "" });
            let mut finding = Self::finding(workload, &subject, workload.place(probe.at.clone()), message);
            if fault.is_of_login() {
                finding = finding.since(Ruleset::V0_3);
            }
            if matches!(fault, Fault::ClosedPort(_))
                && workload.redis_containers().any(|container| scene.auth(container).port == Port::Unknown)
            {
                finding = finding.since(Ruleset::V0_7);
                finding.is_never_denied = true;
            }
            findings.push(finding.fix(suggest_port(scene, redis, &failing).unwrap_or_else(|| Remedy::decision(fix))));
        }
    }
}

/// Returns true if a probe fails even on a server that has loaded its data.
pub(super) fn always_fails(scene: &Scene, redis: &Container, probe: &Probe) -> bool {
    find_fault(scene, redis, probe).is_some()
}

fn find_fault(scene: &Scene, redis: &Container, probe: &Probe) -> Option<Fault> {
    // An operator gives its probes the port and the password by means that a resource does not show.
    if scene.operator_kind().is_some() {
        return None;
    }
    for handler in ["tcpSocket", "httpGet"] {
        if let Some(target) = member(&probe.declared, handler).filter(|target| target.is_object()) {
            return find_socket_fault(scene, redis, probe, target, handler == "httpGet");
        }
    }
    // Bitnami's scripts take port and password from the variables that its server gets.
    if runs_bitnami_script(probe) {
        return None;
    }
    let script = scene.probe_script(redis, probe);
    if !script.is_understood() {
        return None;
    }
    // One call may stand in for another, so all have to fail.
    let faults: Option<Vec<Fault>> =
        script.calls.iter().map(|call| find_call_fault(scene, redis, &script, call)).collect();
    let faults = faults?;
    faults.iter().find(|fault| fault.is_of_login()).or(faults.first()).copied()
}

fn find_socket_fault(scene: &Scene, redis: &Container, probe: &Probe, target: &Value, is_http: bool) -> Option<Fault> {
    if !text(target, "/host").is_empty() || probe.mesh().is_some() {
        return None;
    }
    let number = match member(target, "port")? {
        Value::String(name) if name.parse::<u16>().is_err() => {
            let ports = list(scene.container(redis), "/ports");
            let Some(port) = ports.iter().find(|port| text(port, "/name") == name) else {
                // The kubelet ignores a liveness probe that it can't run.
                let blocks = !probe.at.as_str().ends_with("livenessProbe") && !name.contains(['$', '{']);
                return blocks.then_some(Fault::UndeclaredPortName);
            };
            port["containerPort"].as_u64()?
        }
        port => port.as_u64()?,
    };
    let port = u16::try_from(number).ok()?;
    if is_http {
        return (scene.auth(redis).port == Port::Open(port)).then_some(Fault::Http(port));
    }
    is_closed(scene, port).then_some(Fault::ClosedPort(port))
}

fn find_call_fault(scene: &Scene, redis: &Container, script: &ProbeScript, call: &ClientCall) -> Option<Fault> {
    if call.host != Host::OwnPod {
        return None;
    }
    let (port, auth) = (call.port?, scene.auth(redis));
    call.uses_tls?;
    let is_open = auth.ports().any(|open| open == port);
    let fault = match scene.refusal(redis, call.caller()) {
        Some(Refusal::PlainToTls) => Fault::PlainToTls(port),
        Some(Refusal::TlsToPlain) => Fault::TlsToPlain(port),
        _ if is_open && lacks_password(scene, redis, script, call) => return Some(Fault::NoPassword),
        Some(Refusal::NoCertificate) => Fault::NoCertificate,
        Some(Refusal::DefaultUser(_) | Refusal::NamedUser(_)) => {
            // The client exits with 0 on an error. After a failed login it goes on as the user `default`.
            let fails = ["noauth", "noperm", "wrongpass"].iter().all(|error| script.fails_on_reply(error));
            return (fails && auth.password == Answer::Yes).then_some(Fault::UnfitUser);
        }
        _ if is_closed(scene, port) => Fault::ClosedPort(port),
        _ => return None,
    };
    // A script that tests for something else than PONG may be content with an empty reply.
    (script.demands("pong") || script.ends_with(call)).then_some(fault)
}

fn lacks_password(scene: &Scene, redis: &Container, script: &ProbeScript, call: &ClientCall) -> bool {
    let is_refused = !call.may_authenticate && call.command == "ping" && script.fails_on_reply("noauth");
    is_refused && scene.auth(redis).password == Answer::Yes && !may_have_password(scene, redis, script)
}

/// Returns true if no container of the Pod can be listening on a port.
fn is_closed(scene: &Scene, port: u16) -> bool {
    scene.pod_spec()["hostNetwork"] != true
        && !scene.workload().containers.iter().any(|one| may_listen(scene, one, port))
}

fn may_listen(scene: &Scene, container: &Container, port: u16) -> bool {
    let written = scene.container(container);
    match container.role {
        Role::Sentinel if has_left_default_port(scene, container, port) => false,
        Role::Server | Role::Sentinel => {
            let auth = scene.auth(container);
            // The cluster bus is 10000 above the port, and `cluster-port` may move it anywhere.
            let may_be_bus = matches!(scene.workload().topology, Topology::Cluster | Topology::Unknown) && port != 6379;
            may_be_bus
                || [auth.port, auth.tls_port].iter().any(|own| [Port::Unknown, Port::Open(port)].contains(own))
                || ["socat", "stunnel"].iter().any(|forwarder| json::mentions(written, forwarder))
        }
        Role::Exporter => ![6379, 26379].contains(&port),
        Role::Client | Role::Proxy | Role::Other | Role::Unknown => true,
    }
}

/// Returns true for a default port, if the script that writes a Sentinel's file names another.
fn has_left_default_port(scene: &Scene, sentinel: &Container, port: u16) -> bool {
    [6379, 26379].contains(&port)
        && scene.auth(sentinel).port == Port::Unknown
        && scene.find_written_sentinel_port().is_some_and(|written| written != port)
        && scene.scripts(Commands::All).lack(&["socat", "stunnel"])
}

/// Returns true if the client may find a password in its environment.
fn may_have_password(scene: &Scene, redis: &Container, script: &ProbeScript) -> bool {
    let container = scene.container(redis);
    let is_valkey = redis.image.contains("valkey") || script.mentions("valkey-cli");
    scene.variable(container, "REDISCLI_AUTH") != Variable::Unset
        || (is_valkey && scene.variable(container, "VALKEYCLI_AUTH") != Variable::Unset)
        || script.mentions("cli_auth")
        || scene.is_injected()
}

/// Returns the reason and the fix.
fn describe(scene: &Scene, redis: &Container, fault: Fault) -> (String, String) {
    let auth = scene.auth(redis);
    let own_port = match (auth.port, auth.tls_port) {
        (Port::Open(port), _) => format!("probe port {port}"),
        (_, Port::Open(port)) => format!("probe port {port}; redis-cli needs --tls and the certificates there"),
        _ => match scene.find_written_sentinel_port() {
            Some(port) => format!("probe port {port}"),
            None => "probe the port or socket that the server listens on".to_owned(),
        },
    };
    match fault {
        Fault::ClosedPort(port) => (format!("nothing listens on port {port}"), own_port),
        Fault::UndeclaredPortName => ("the container declares no port of that name".to_owned(), own_port),
        Fault::PlainToTls(port) => {
            (format!("port {port} takes only TLS"), "give redis-cli --tls and the certificates".to_owned())
        }
        Fault::TlsToPlain(port) => {
            (format!("port {port} does not take TLS"), "remove --tls, or probe the TLS port".to_owned())
        }
        Fault::Http(port) => (format!("port {port} does not speak HTTP"), "use an exec or tcpSocket probe".to_owned()),
        Fault::NoPassword => (
            "PING without the password gets NOAUTH".to_owned(),
            "set the variable REDISCLI_AUTH in the container, from the Secret that holds the password".to_owned(),
        ),
        Fault::NoCertificate => (
            "the server demands a client certificate, and redis-cli has no --cert".to_owned(),
            "give redis-cli --cert and --key, or set `tls-auth-clients optional`".to_owned(),
        ),
        Fault::UnfitUser => (
            "the user that it logs in as is off, undeclared or may not run PING".to_owned(),
            "give redis-cli --user and the password of a user that has `on +ping`".to_owned(),
        ),
    }
}

/// Points the failing probes at the server's port, if all of them only open a connection.
fn suggest_port(scene: &Scene, redis: &Container, failing: &[(&str, &Probe, Fault)]) -> Option<Remedy> {
    let port = scene.auth(redis).ports().next()?;
    let mut steps = Vec::new();
    for (_, probe, _) in failing {
        member(&probe.declared, "tcpSocket")?;
        steps.push(Step::field(probe.at.join("tcpSocket/port"), port));
    }
    Some(steps.into())
}

#[cfg(test)]
mod tests {
    use super::ProbeCannotPass as Rule;
    use crate::rules::replication_fixtures::searching_watchers;
    use crate::rules::testing::{finds, passes};

    const PONG: &str = "redis-cli ping | grep -q PONG";
    const SECRET: &str = "{name: PASSWORD, valueFrom: {secretKeyRef: {name: a, key: b}}}";

    fn ready(fields: &str, script: &str) -> String {
        format!("{{{fields}, readinessProbe: {{exec: {{command: [sh, -c, '{script}']}}}}}}")
    }

    #[test]
    fn a_sentinel_that_looks_its_master_up_listens_on_its_written_port() {
        let probed = |command: &str| {
            let probe = format!("readinessProbe: {{exec: {{command: [sh, -c, '{command}']}}}}, image:");
            searching_watchers("cart", "").replace("image:", &probe)
        };
        finds::<Rule>(&probed("redis-cli ping"), "nothing listens on port 6379");
        passes::<Rule>(&probed("redis-cli -p 5000 ping"));
    }

    #[test]
    fn a_port_must_be_listened_on() {
        let moved = "args: [--port, '6380']";
        finds::<Rule>(&ready(moved, "redis-cli ping"), "nothing listens on port 6379, so the Pod never gets ready");
        finds::<Rule>(
            "{args: [--port, '6380'], ports: [{name: redis, containerPort: 6379}], \
             livenessProbe: {tcpSocket: {port: redis}}, readinessProbe: {tcpSocket: {port: 6379}}}",
            "livenessProbe and readinessProbe can never pass",
        );
        finds::<Rule>("readinessProbe: {tcpSocket: {port: redis}}", "declares no port of that name");
        finds::<Rule>("readinessProbe: {httpGet: {path: /, port: 6379}}", "does not speak HTTP");
        for script in ["redis-cli -p 6380 ping", "redis-cli -p $PORT ping", "redis-cli", "redis-cli -s /r.sock ping"] {
            passes::<Rule>(&ready(moved, script));
        }
        passes::<Rule>(&ready(moved, "redis-cli ping || redis-cli -p 6380 ping"));
        passes::<Rule>(&ready("args: [/unseen/redis.conf]", "redis-cli -p 7000 ping"));
        passes::<Rule>("{args: [--cluster-enabled, 'yes'], livenessProbe: {tcpSocket: {port: 16379}}}");
    }

    #[test]
    fn a_sidecar_or_the_image_may_open_the_port() {
        passes::<Rule>(
            "{apiVersion: v1, kind: Pod, metadata: {name: a}, spec: {containers: [{name: proxy, image: envoy}, \
             {name: redis, image: 'redis:7.4', args: [--port, '6380'], readinessProbe: {tcpSocket: {port: 6379}}}]}}",
        );
        let bitnami = "image: 'bitnami/redis:7.4', env: [{name: REDIS_PORT_NUMBER, value: '7000'}]";
        passes::<Rule>(&ready(bitnami, "redis-cli -p 7000 ping"));
    }

    #[test]
    fn tls_must_match() {
        let tls = "args: [--port, '0', --tls-port, '6379']";
        finds::<Rule>(&ready(tls, PONG), "port 6379 takes only TLS");
        finds::<Rule>(&ready("args: []", "redis-cli --tls ping"), "does not take TLS");
        finds::<Rule>(&ready(tls, "redis-cli --tls --cacert /tls/ca.crt ping"), "demands a client certificate");
        passes::<Rule>(&ready(tls, "redis-cli --tls --cacert /tls/ca.crt --cert /tls/crt --key /tls/key ping"));
        passes::<Rule>(&ready(tls, "redis-cli $TLS_OPTIONS ping"));
        passes::<Rule>(&format!("{{{tls}, readinessProbe: {{tcpSocket: {{port: 6379}}}}}}"));
    }

    #[test]
    fn pong_takes_the_password() {
        let locked = |env: &str| format!("args: [--requirepass, $(PASSWORD)], env: [{SECRET}, {env}]");
        finds::<Rule>(&ready(&locked(""), PONG), "gets NOAUTH");
        finds::<Rule>(&ready("args: [--requirepass, hunter2]", "redis-cli -e ping"), "gets NOAUTH");
        finds::<Rule>(&ready(&locked("{name: VALKEYCLI_AUTH, value: a}"), PONG), "gets NOAUTH");
        let bitnami = "image: 'bitnami/redis:7.4', env: [{name: REDIS_PASSWORD, value: a}]";
        finds::<Rule>(&ready(bitnami, PONG), "gets NOAUTH");
        for script in [
            "redis-cli ping",
            "redis-cli -a \"$PASSWORD\" ping | grep PONG",
            "REDISCLI_AUTH=$PASSWORD redis-cli ping | grep PONG",
            "redis-cli ping | grep -E \"PONG|NOAUTH\"",
            ". /unseen.sh; redis-cli ping | grep PONG",
        ] {
            passes::<Rule>(&ready(&locked(""), script));
        }
        passes::<Rule>(&ready(&locked("{name: REDISCLI_AUTH, value: a}"), PONG));
        passes::<Rule>(&ready(
            &format!("image: 'valkey/valkey:9.0', {}", locked("{name: VALKEYCLI_AUTH, value: a}")),
            PONG,
        ));
        passes::<Rule>(&ready("args: [--requirepass, a], envFrom: [{secretRef: {name: a}}]", PONG));
        passes::<Rule>(&ready("args: [--requirepass, '']", PONG));
        passes::<Rule>(&ready("args: [--requirepass, a, --user, default, 'on', nopass, +@all]", PONG));
    }

    #[test]
    fn an_operator_knows_its_own_password() {
        passes::<Rule>(
            "{apiVersion: databases.spotahome.com/v1, kind: RedisFailover, metadata: {name: a, namespace: shop}, \
             spec: {auth: {secretPath: a}, redis: {port: 7000}}}",
        );
    }
}
