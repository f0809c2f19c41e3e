//! The rule that reports a probe which fails even on a healthy server.

use std::cell::OnceCell;

use serde_json::Value;

use crate::kubernetes::{array_at, json, json_member, text_at};
use crate::redis::PasswordForm;
use crate::rules::advice::remedy::AdviceOption;
use crate::rules::advice::step::AdviceStep;
use crate::rules::define::harm::Harm;
use crate::rules::define::info::FixSafety;
use crate::rules::define::profile::{DENY, Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::fix::Severity;
use crate::rules::finding::{Finding, ViolationMessage};
use crate::rules::scene::{
    CommandScope, EnvValue, HostKind, LoginRefusal, Port, ProbeScript, RedisCliCall, Scene, StartVariant, Tristate,
    runs_bitnami_probe_script,
};
use crate::shell::ClientFailure;
use crate::workload::{Container, Probe, Role, Topology, Workload};

rule! {
    /// A probe can never pass
    ///
    /// ## What it checks
    /// The rule reports a probe of a server or Sentinel that:
    ///
    /// - connects to a port on which nothing in the Pod listens;
    /// - speaks plain text to the TLS port, or TLS or HTTP to the plain port;
    /// - runs `redis-cli --tls` without `--cert`, although the server demands a client certificate, as it does by
    ///   default;
    /// - demands PONG without the server's password, or as a user that is off or may not run PING.
    ///
    /// A plain `redis-cli ping` is not reported, because it exits with 0 on NOAUTH. A probe is taken to have the
    /// password if its container has `REDISCLI_AUTH` (for Valkey's client also `VALKEYCLI_AUTH`), or may get it by
    /// `envFrom`. The rule skips scripts that it can't read, ports that a sidecar may serve, and operators' workloads.
    ///
    /// A probe is denied only if Plimsoll can follow its script to a failure. It gets a warning at most, which says that it
    /// *may* never pass, if the script has a loop, a function, or a condition or word whose value is unknown. So does a
    /// probe without a password if the server may have none either, as when that comes from a file or an optional Secret.
    ///
    /// If a Sentinel's script looks the master up, Plimsoll assumes that the Sentinel listens on the `port` that the
    /// script writes. Such a finding is never denied.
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
        harm: Some(Harm::ProbeKill),
        is_essential: true,
    }
}

/// The reason why a probe fails.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ProbeFault {
    ClosedPort(u16),
    UndeclaredPortName,
    PlainTextToTlsPort(u16),
    TlsToPlainTextPort(u16),
    HttpToRedisPort(u16),
    NoPassword,
    NoCertificate,
    UserCannotPing,
}

impl ProbeFault {
    fn is_certificate_or_acl_user_fault(self) -> bool {
        matches!(self, Self::NoCertificate | Self::UserCannotPing)
    }

    /// Lists what a call with this fault may get, on the servers from Redis 6.2 to Valkey 9.1.
    fn list_client_failures(self, call: &RedisCliCall) -> &'static [ClientFailure] {
        match self {
            // The handshake may fail before the password is missed.
            Self::NoPassword if call.uses_tls == Some(true) => {
                &[ClientFailure::NoPassword, ClientFailure::NoConnection]
            }
            Self::NoPassword => &[ClientFailure::NoPassword],
            Self::UserCannotPing => &[
                ClientFailure::Refused("NOAUTH Authentication required."),
                ClientFailure::Refused("NOPERM User default has no permissions to run the 'ping' command"),
                ClientFailure::Refused(
                    "NOPERM this user has no permissions to run the 'ping' command or its subcommand",
                ),
            ],
            _ => &[ClientFailure::NoConnection],
        }
    }
}

/// A probe that can never pass, with the reason.
#[derive(Clone, Copy)]
struct FailingProbe<'a> {
    /// The probe's field in the container, such as `readinessProbe`.
    name: &'a str,
    probe: &'a Probe,
    fault: ProbeFault,
    /// False if the probe may pass all the same.
    is_proven: bool,
}

/// The suffix of a finding's subject if the probe fails because of its client certificate or its ACL user.
const LOGIN_SUBJECT_SUFFIX: &str = "/login";

impl SceneRule for ProbeCannotPass {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let workload = scene.workload();
        let without_optional_secrets = OnceCell::new();
        for redis in workload.redis_containers() {
            let mut failing = Vec::new();
            for (name, probe) in redis.probes.declared() {
                let Some((fault, mut is_proven)) = find_probe_fault(scene, redis, probe) else { continue };
                if is_proven && matches!(fault, ProbeFault::NoPassword | ProbeFault::UserCannotPing) {
                    let model = without_optional_secrets.get_or_init(|| read_without_optional_secrets(scene));
                    is_proven = model.as_ref().is_some_and(|model| keeps_password(model, &redis.name));
                }
                failing.push(FailingProbe { name, probe, fault, is_proven });
            }
            // Login faults sort last, since their findings have another subject and must not hide the others.
            failing.sort_by_key(|failure| (!failure.is_proven, failure.fault.is_certificate_or_acl_user_fault()));
            let Some(&FailingProbe { probe, fault, is_proven, .. }) = failing.first() else { continue };
            let alike = failing.iter().filter(|other| (other.fault, other.is_proven) == (fault, is_proven));
            let names: Vec<&str> = alike.map(|other| other.name).collect();
            let restarts = names != ["readinessProbe"] && fault != ProbeFault::UndeclaredPortName;
            let outcome = if restarts { "the container is restarted in a loop" } else { "the Pod never gets ready" };
            let (reason, fix) = format_fault_reason_and_advice(scene, redis, fault);
            let message = ViolationMessage::with_container_label(
                &redis.name,
                if is_proven {
                    format!("{} can never pass: {reason}, so {outcome}", names.join(" and "))
                } else {
                    format!("{} may never pass: {reason}", names.join(" and "))
                },
            );
            let subject = format!(
                "{}{}",
                redis.name,
                if fault.is_certificate_or_acl_user_fault() { LOGIN_SUBJECT_SUFFIX } else { "" }
            );
            let mut finding = Self::finding(workload, &subject, workload.place(probe.at.clone()), message);
            let is_port_assumed = matches!(fault, ProbeFault::ClosedPort(_))
                && workload.redis_containers().any(|container| scene.ports_and_auth(container).port == Port::Unknown);
            finding.is_never_denied = !is_proven || is_port_assumed;
            findings.push(
                finding.with_fix(
                    suggest_server_port_for_tcp_probes(scene, redis, &failing)
                        .unwrap_or_else(|| AdviceOption::from_decision_text(fix)),
                ),
            );
        }
    }
}

/// Returns true if a probe fails even on a server that has loaded its data.
pub(super) fn probe_always_fails(scene: &Scene, redis: &Container, probe: &Probe) -> bool {
    find_probe_fault(scene, redis, probe).is_some()
}

/// Returns the fault of a probe, and true if its command fails for certain with that fault.
fn find_probe_fault(scene: &Scene, redis: &Container, probe: &Probe) -> Option<(ProbeFault, bool)> {
    // An operator passes the port and the password to its probes by means that its custom resource does not show.
    if scene.custom_resource_kind().is_some() {
        return None;
    }
    for handler in ["tcpSocket", "httpGet"] {
        if let Some(target) = json_member(&probe.declared, handler).filter(|target| target.is_object()) {
            return Some((find_tcp_or_http_probe_fault(scene, redis, probe, target, handler == "httpGet")?, true));
        }
    }
    // Bitnami's probe scripts read the port and the password from the same variables as the server, so they match.
    if runs_bitnami_probe_script(probe) {
        return None;
    }
    let script = scene.parse_probe_script(redis, probe);
    if !script.runs_only_known_programs() {
        return None;
    }
    // One `redis-cli` call may be the fallback for another, so the probe fails only if all calls fail.
    let faults: Option<Vec<ProbeFault>> =
        script.calls.iter().map(|call| find_redis_cli_call_fault(scene, redis, &script, call)).collect();
    let faults = faults?;
    let fault = *faults.iter().find(|fault| fault.is_certificate_or_acl_user_fault()).or(faults.first())?;
    let mut of_calls = faults.iter().zip(&script.calls).map(|(fault, call)| fault.list_client_failures(call));
    let failures = of_calls.next()?;
    if !script.lists_every_call() || of_calls.any(|other| other != failures) {
        return Some((fault, false));
    }
    let outcomes: Vec<Option<bool>> =
        failures.iter().map(|failure| scene.probe_passes(redis, probe, *failure)).collect();
    if outcomes.iter().all(|passes| *passes == Some(true)) {
        return None;
    }
    Some((fault, outcomes.iter().all(|passes| *passes == Some(false))))
}

/// Reads the workload as it starts if each required Secret has a value, and each optional one is absent.
fn read_without_optional_secrets(scene: &Scene) -> Option<Workload> {
    let mut object = scene.object().clone();
    for (at, container) in scene.list_containers_with_pointers() {
        for (index, entry) in array_at(container, "/env").iter().enumerate() {
            let Some(source) = json::at(entry, "/valueFrom/secretKeyRef") else { continue };
            let value = if source["optional"] == true { "" } else { "stand-in" };
            *object.pointer_mut(at.key("env").key(index).as_str())? =
                serde_json::json!({"name": entry["name"], "value": value});
        }
    }
    Workload::read(&object, scene.inventory())
}

/// Returns false if the container's `requirepass` may be empty.
fn keeps_password(model: &Workload, container_name: &str) -> bool {
    let Some(redis) = model.containers.iter().find(|container| container.name == container_name) else { return false };
    StartVariant::list_for_container(redis).all(|variant| {
        let line = variant.known_config_lines().iter().rfind(|line| line.name == "requirepass");
        line.is_none_or(|line| matches!(line.classify_password(), Some(PasswordForm::Literal | PasswordForm::Template)))
    })
}

fn find_tcp_or_http_probe_fault(
    scene: &Scene,
    redis: &Container,
    probe: &Probe,
    target: &Value,
    is_http: bool,
) -> Option<ProbeFault> {
    if !text_at(target, "/host").is_empty() || probe.find_service_mesh_that_rewrote_probe().is_some() {
        return None;
    }
    let number = match json_member(target, "port")? {
        Value::String(name) if name.parse::<u16>().is_err() => {
            let ports = array_at(scene.container_json(redis), "/ports");
            let Some(port) = ports.iter().find(|port| text_at(port, "/name") == name) else {
                // The kubelet ignores a liveness probe whose port name it can't resolve, so only other probes block the
                // Pod.
                let blocks = !probe.at.as_str().ends_with("livenessProbe") && !name.contains(['$', '{']);
                return blocks.then_some(ProbeFault::UndeclaredPortName);
            };
            port["containerPort"].as_u64()?
        }
        port => port.as_u64()?,
    };
    let port = u16::try_from(number).ok()?;
    if is_http {
        return (scene.ports_and_auth(redis).port == Port::Open(port)).then_some(ProbeFault::HttpToRedisPort(port));
    }
    is_port_closed_in_pod(scene, port).then_some(ProbeFault::ClosedPort(port))
}

fn find_redis_cli_call_fault(
    scene: &Scene,
    redis: &Container,
    script: &ProbeScript,
    call: &RedisCliCall,
) -> Option<ProbeFault> {
    if call.host != HostKind::OwnPod {
        return None;
    }
    let (port, auth) = (call.port?, scene.ports_and_auth(redis));
    call.uses_tls?;
    let is_open = auth.open_ports().any(|open| open == port);
    let fault = match scene.find_login_refusal(redis, call.to_login_attempt()) {
        Some(LoginRefusal::PlainToTls) => ProbeFault::PlainTextToTlsPort(port),
        Some(LoginRefusal::TlsToPlain) => ProbeFault::TlsToPlainTextPort(port),
        _ if is_open && call_fails_for_missing_password(scene, redis, script, call) => {
            return Some(ProbeFault::NoPassword);
        }
        Some(LoginRefusal::NoCertificate) => ProbeFault::NoCertificate,
        Some(LoginRefusal::DefaultUser(_) | LoginRefusal::NamedUser(_)) => {
            // `redis-cli` exits with 0 on an error reply. After a failed login, it continues as the user `default`.
            let fails = ["noauth", "noperm", "wrongpass"].iter().all(|error| script.fails_on_ping_error(error));
            return (fails && auth.password == Tristate::Yes).then_some(ProbeFault::UserCannotPing);
        }
        _ if is_port_closed_in_pod(scene, port) => ProbeFault::ClosedPort(port),
        _ => return None,
    };
    // A script that tests for something other than `PONG` may accept the empty output of a failed call.
    (script.requires_text_in_reply("pong") || script.takes_exit_status_from_call(call)).then_some(fault)
}

fn call_fails_for_missing_password(
    scene: &Scene,
    redis: &Container,
    script: &ProbeScript,
    call: &RedisCliCall,
) -> bool {
    let is_refused = !call.may_authenticate && call.command == "ping" && script.fails_on_ping_error("noauth");
    is_refused
        && scene.ports_and_auth(redis).password == Tristate::Yes
        && !may_get_password_from_environment(scene, redis, script)
}

/// Returns true if no container of the Pod can be listening on a port.
fn is_port_closed_in_pod(scene: &Scene, port: u16) -> bool {
    scene.pod_spec()["hostNetwork"] != true
        && !scene.workload().containers.iter().any(|container| may_listen_on_port(scene, container, port))
}

fn may_listen_on_port(scene: &Scene, container: &Container, port: u16) -> bool {
    let raw_container = scene.container_json(container);
    match container.role {
        Role::Sentinel if has_sentinel_moved_off_default_port(scene, container, port) => false,
        Role::Server | Role::Sentinel => {
            let auth = scene.ports_and_auth(container);
            // The Redis Cluster bus listens 10000 above the server's port, and `cluster-port` can move it to any port.
            let may_be_bus = matches!(scene.workload().topology, Topology::Cluster | Topology::Unknown) && port != 6379;
            may_be_bus
                || [auth.port, auth.tls_port]
                    .iter()
                    .any(|server_port| [Port::Unknown, Port::Open(port)].contains(server_port))
                || ["socat", "stunnel"].iter().any(|forwarder| json::mentions(raw_container, forwarder))
        }
        Role::Exporter => ![6379, 26379].contains(&port),
        Role::Dragonfly | Role::Client | Role::Proxy | Role::Other | Role::Unknown => true,
    }
}

/// Returns true if `port` is 6379 or 26379, but the script that writes the Sentinel's configuration sets another port.
fn has_sentinel_moved_off_default_port(scene: &Scene, sentinel: &Container, port: u16) -> bool {
    [6379, 26379].contains(&port)
        && scene.ports_and_auth(sentinel).port == Port::Unknown
        && scene.find_port_in_sentinel_sources().is_some_and(|written| written != port)
        && scene.script_text(CommandScope::All).certainly_lacks_all(&["socat", "stunnel"])
}

/// Returns true if the probe's `redis-cli` may read a password from an environment variable such as `REDISCLI_AUTH`.
fn may_get_password_from_environment(scene: &Scene, redis: &Container, script: &ProbeScript) -> bool {
    let container = scene.container_json(redis);
    let is_valkey = redis.image.contains("valkey") || script.contains_text_outside_echo("valkey-cli");
    scene.read_env_variable(container, "REDISCLI_AUTH") != EnvValue::Unset
        || (is_valkey && scene.read_env_variable(container, "VALKEYCLI_AUTH") != EnvValue::Unset)
        || script.contains_text_outside_echo("cli_auth")
        || scene.has_injection_annotation()
}

/// Returns two texts for the finding: the reason why the probe fails, and the advice.
fn format_fault_reason_and_advice(scene: &Scene, redis: &Container, fault: ProbeFault) -> (String, String) {
    let auth = scene.ports_and_auth(redis);
    let port_advice = match (auth.port, auth.tls_port) {
        (Port::Open(port), _) => format!("probe port {port}"),
        (_, Port::Open(port)) => format!("probe port {port}; redis-cli needs --tls and the certificates there"),
        _ => match scene.find_port_in_sentinel_sources() {
            Some(port) => format!("probe port {port}"),
            None => "probe the port or socket that the server listens on".to_owned(),
        },
    };
    match fault {
        ProbeFault::ClosedPort(port) => (format!("nothing listens on port {port}"), port_advice),
        ProbeFault::UndeclaredPortName => ("the container declares no port of that name".to_owned(), port_advice),
        ProbeFault::PlainTextToTlsPort(port) => {
            (format!("port {port} takes only TLS"), "give redis-cli --tls and the certificates".to_owned())
        }
        ProbeFault::TlsToPlainTextPort(port) => {
            (format!("port {port} does not take TLS"), "remove --tls, or probe the TLS port".to_owned())
        }
        ProbeFault::HttpToRedisPort(port) => {
            (format!("port {port} does not speak HTTP"), "use an exec or tcpSocket probe".to_owned())
        }
        ProbeFault::NoPassword => (
            "PING without the password gets NOAUTH".to_owned(),
            "set the variable REDISCLI_AUTH in the container, from the Secret that holds the password".to_owned(),
        ),
        ProbeFault::NoCertificate => (
            "the server demands a client certificate, and redis-cli has no --cert".to_owned(),
            "give redis-cli --cert and --key, or set `tls-auth-clients optional`".to_owned(),
        ),
        ProbeFault::UserCannotPing => (
            "the user that it logs in as is off, undeclared or may not run PING".to_owned(),
            "give redis-cli --user and the password of a user that has `on +ping`".to_owned(),
        ),
    }
}

/// Returns a suggestion that sets the failing probes to the server's port; `None` unless all are `tcpSocket` probes.
fn suggest_server_port_for_tcp_probes(
    scene: &Scene,
    redis: &Container,
    failing: &[FailingProbe],
) -> Option<AdviceOption> {
    let port = scene.ports_and_auth(redis).open_ports().next()?;
    let mut steps = Vec::new();
    for FailingProbe { probe, .. } in failing {
        json_member(&probe.declared, "tcpSocket")?;
        steps.push(AdviceStep::set_workload_field(probe.at.join("tcpSocket/port"), port));
    }
    Some(steps.into())
}

#[cfg(test)]
mod tests {
    use super::ProbeCannotPass as Rule;
    use crate::rules::testing::replication_fixtures::master_discovering_sentinels_yaml;
    use crate::rules::testing::{finds, passes};

    const PONG: &str = "redis-cli ping | grep -q PONG";
    const SECRET: &str = "{name: PASSWORD, valueFrom: {secretKeyRef: {name: a, key: b}}}";

    fn with_readiness_script(fields: &str, script: &str) -> String {
        format!("{{{fields}, readinessProbe: {{exec: {{command: [sh, -c, '{script}']}}}}}}")
    }

    #[test]
    fn a_sentinel_that_looks_its_master_up_listens_on_its_written_port() {
        let probed = |command: &str| {
            let probe = format!("readinessProbe: {{exec: {{command: [sh, -c, '{command}']}}}}, image:");
            master_discovering_sentinels_yaml("cart", "").replace("image:", &probe)
        };
        finds::<Rule>(&probed("redis-cli ping"), "nothing listens on port 6379");
        passes::<Rule>(&probed("redis-cli -p 5000 ping"));
    }

    #[test]
    fn a_port_must_be_listened_on() {
        let moved = "args: [--port, '6380']";
        finds::<Rule>(
            &with_readiness_script(moved, "redis-cli ping"),
            "nothing listens on port 6379, so the Pod never gets ready",
        );
        finds::<Rule>(
            "{args: [--port, '6380'], ports: [{name: redis, containerPort: 6379}], \
             livenessProbe: {tcpSocket: {port: redis}}, readinessProbe: {tcpSocket: {port: 6379}}}",
            "livenessProbe and readinessProbe can never pass",
        );
        finds::<Rule>("readinessProbe: {tcpSocket: {port: redis}}", "declares no port of that name");
        finds::<Rule>("readinessProbe: {httpGet: {path: /, port: 6379}}", "does not speak HTTP");
        for script in ["redis-cli -p 6380 ping", "redis-cli -p $PORT ping", "redis-cli", "redis-cli -s /r.sock ping"] {
            passes::<Rule>(&with_readiness_script(moved, script));
        }
        passes::<Rule>(&with_readiness_script(moved, "redis-cli ping || redis-cli -p 6380 ping"));
        passes::<Rule>(&with_readiness_script("args: [/unseen/redis.conf]", "redis-cli -p 7000 ping"));
        passes::<Rule>("{args: [--cluster-enabled, 'yes'], livenessProbe: {tcpSocket: {port: 16379}}}");
    }

    #[test]
    fn a_sidecar_or_the_image_may_open_the_port() {
        passes::<Rule>(
            "{apiVersion: v1, kind: Pod, metadata: {name: a}, spec: {containers: [{name: proxy, image: envoy}, \
             {name: redis, image: 'redis:7.4', args: [--port, '6380'], readinessProbe: {tcpSocket: {port: 6379}}}]}}",
        );
        let bitnami = "image: 'bitnami/redis:7.4', env: [{name: REDIS_PORT_NUMBER, value: '7000'}]";
        passes::<Rule>(&with_readiness_script(bitnami, "redis-cli -p 7000 ping"));
    }

    #[test]
    fn tls_must_match() {
        let tls = "args: [--port, '0', --tls-port, '6379']";
        finds::<Rule>(&with_readiness_script(tls, PONG), "port 6379 takes only TLS");
        finds::<Rule>(&with_readiness_script("args: []", "redis-cli --tls ping"), "does not take TLS");
        finds::<Rule>(
            &with_readiness_script(tls, "redis-cli --tls --cacert /tls/ca.crt ping"),
            "demands a client certificate",
        );
        passes::<Rule>(&with_readiness_script(
            tls,
            "redis-cli --tls --cacert /tls/ca.crt --cert /tls/crt --key /tls/key ping",
        ));
        passes::<Rule>(&with_readiness_script(tls, "redis-cli $TLS_OPTIONS ping"));
        passes::<Rule>(&format!("{{{tls}, readinessProbe: {{tcpSocket: {{port: 6379}}}}}}"));
    }

    #[test]
    fn reports_a_probe_that_requires_pong_without_the_password() {
        let locked = |env: &str| format!("args: [--requirepass, $(PASSWORD)], env: [{SECRET}, {env}]");
        finds::<Rule>(&with_readiness_script(&locked(""), PONG), "gets NOAUTH");
        finds::<Rule>(&with_readiness_script("args: [--requirepass, hunter2]", "redis-cli -e ping"), "gets NOAUTH");
        finds::<Rule>(&with_readiness_script(&locked("{name: VALKEYCLI_AUTH, value: a}"), PONG), "gets NOAUTH");
        let bitnami = "image: 'bitnami/redis:7.4', env: [{name: REDIS_PASSWORD, value: a}]";
        finds::<Rule>(&with_readiness_script(bitnami, PONG), "gets NOAUTH");
        for script in [
            "redis-cli ping",
            "redis-cli -a \"$PASSWORD\" ping | grep PONG",
            "REDISCLI_AUTH=$PASSWORD redis-cli ping | grep PONG",
            "redis-cli ping | grep -E \"PONG|NOAUTH\"",
            ". /unseen.sh; redis-cli ping | grep PONG",
        ] {
            passes::<Rule>(&with_readiness_script(&locked(""), script));
        }
        passes::<Rule>(&with_readiness_script(&locked("{name: REDISCLI_AUTH, value: a}"), PONG));
        passes::<Rule>(&with_readiness_script(
            &format!("image: 'valkey/valkey:9.0', {}", locked("{name: VALKEYCLI_AUTH, value: a}")),
            PONG,
        ));
        passes::<Rule>(&with_readiness_script("args: [--requirepass, a], envFrom: [{secretRef: {name: a}}]", PONG));
        passes::<Rule>(&with_readiness_script("args: [--requirepass, '']", PONG));
        passes::<Rule>(&with_readiness_script("args: [--requirepass, a, --user, default, 'on', nopass, +@all]", PONG));
    }

    #[test]
    fn a_probe_that_may_pass_is_not_said_to_fail() {
        let locked = format!("args: [--requirepass, $(PASSWORD)], env: [{SECRET}]");
        for script in [
            "redis-cli ping | grep -Eq \"PONG|Authentication required\"",
            "if [ -z \"$PASSWORD\" ]; then redis-cli ping | grep -q PONG; fi",
        ] {
            passes::<Rule>(&with_readiness_script(&locked, script));
        }
        finds::<Rule>(&with_readiness_script(&locked, PONG), "can never pass");
        finds::<Rule>(&with_readiness_script(&locked, &format!("[ -f /tmp/skip ] || {PONG}")), "may never pass");
        let socket = "args: [--port, '0', --unixsocket, /r.sock], env: [{name: SOCKET, value: /r.sock}]";
        passes::<Rule>(&with_readiness_script(socket, "redis-cli ${SOCKET:+-s $SOCKET} ping"));
    }

    #[test]
    fn skips_the_probes_of_an_operators_resource() {
        passes::<Rule>(
            "{apiVersion: databases.spotahome.com/v1, kind: RedisFailover, metadata: {name: a, namespace: shop}, \
             spec: {auth: {secretPath: a}, redis: {port: 7000}}}",
        );
    }
}
