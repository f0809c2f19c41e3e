//! The rule that reports a server whose password differs from the password that its probes and clients send.

use std::sync::Arc;

use serde_json::Value;

use crate::kubernetes::{Layered, Place, array_at, iter_strings_at, json, text_at};
use crate::redis::{Applied, PasswordForm, is_password_placeholder};
use crate::rules::define::harm::Harm;
use crate::rules::define::info::{Doors, FixSafety};
use crate::rules::define::profile::{Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::fix::{Fix, Severity};
use crate::rules::finding::{Finding, ViolationMessage};
use crate::rules::scene::{EnvValue, HostKind, Scene, StartVariant, runs_bitnami_probe_script};
use crate::workload::{Container, Probe, Workload, is_known_server_or_sentinel_image};

rule! {
    /// The server gets another password than its probe sends
    ///
    /// ## What it checks
    /// The rule reports three mistakes:
    ///
    /// - `requirepass` refers to one of the container's variables in a way that nothing expands. Kubernetes expands
    ///   only `$(NAME)`, and only in `command`, `args` and `env`. Nothing expands variables in redis.conf. The finding
    ///   is medium unless this makes a probe fail.
    /// - A probe that demands PONG sends the wrong password. The two passwords may be written out and differ, or the
    ///   server's may be an undeclared `$(NAME)`. Or the probe uses `$(NAME)` for a variable from a Secret, which the
    ///   kubelet does not fill in for probes.
    /// - A [Secret among the files](../reference/input.md#secrets) ends in a line break, and the server keeps it while
    ///   the probe drops it, or the reverse. A shell drops it from a variable without quotes, and from `$(cat FILE)`.
    ///
    /// Servers with ACL users are skipped, and so are images whose entrypoint sets the password.
    ///
    /// ## Why it matters
    /// The probe gets WRONGPASS, so the Pod never gets ready or is restarted in a loop. Clients are refused too.
    ///
    /// ## Fails
    /// ```yaml
    /// args: [--requirepass, "${REDISCLI_AUTH}"]
    /// env: [{name: REDISCLI_AUTH, valueFrom: {secretKeyRef: {name: cache, key: password}}}]
    /// readinessProbe: {exec: {command: [sh, -c, "redis-cli ping | grep -q PONG"]}}
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// args: [--requirepass, "$(REDISCLI_AUTH)"]
    /// env: [{name: REDISCLI_AUTH, valueFrom: {secretKeyRef: {name: cache, key: password}}}]
    /// readinessProbe: {exec: {command: [sh, -c, "redis-cli ping | grep -q PONG"]}}
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// Manual fix: it changes the password. Ignore the finding if a tool other than Flux replaces `${NAME}` before the manifest is applied.
    ///
    /// ## Sources
    /// Tried with a real shell and real Redis and Valkey servers.
    pub(crate) struct PasswordMismatch = RuleInfo {
        id: "password-mismatch",
        group: "probes",
        severity: Severity::High,
        fix: FixSafety::Display,
        profiles: Profiles::all(WARN),
        doors: Doors::WARN_AT_ADMISSION,
        is_partial_at_admission: true,
        harm: Some(Harm::FailedStart),
    }
}

/// A dummy value for a Secret, used to find out whether a start script keeps the value's trailing line break.
const STAND_IN: &str = "stand-in";

/// The reason why a probe's or client's login to Redis fails.
enum PasswordFault<'a> {
    /// A reference to this environment variable is not expanded, so the reference itself is the server's password.
    NotExpandedInServer(&'a str),
    /// The server's password is the literal text `$(NAME)`, because the container declares no such variable.
    UndeclaredVariable,
    NotExpandedInProbe,
    DifferentLiteral,
    LineBreak {
        is_kept_by_probe: bool,
    },
}

/// The password that a probe sends.
enum ProbePassword {
    Literal(String),
    Variable {
        name: String,
        keeps_line_break: Option<bool>,
    },
    /// The probe passes `$(NAME)` for a variable from a Secret, which the kubelet does not expand in probes.
    NotExpanded,
}

impl SceneRule for PasswordMismatch {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        if scene.custom_resource_kind().is_none() && !scene.has_injection_annotation() {
            findings
                .extend(scene.workload().redis_containers().filter_map(|redis| find_password_mismatch(scene, redis)));
        }
    }
}

fn find_password_mismatch(scene: &Scene, redis: &Container) -> Option<Finding> {
    let container = scene.container_json(redis);
    let (line, place) = find_effective_requirepass_line(redis, container)?;
    // For a start script, the model writes `${NAME}` in place of an unknown value. So `${NAME}` is literally the
    // password only in a ConfigMap's line or in a container argument.
    let is_verbatim = (place.object.kind == "ConfigMap" && place.line.is_some())
        || is_password_literal_in_container_args(line, container);
    let is_filled_by_flux = line.classify_password() == Some(PasswordForm::Variable)
        && scene.rendering_facts().is_some_and(|facts| facts.has_hidden_variables);
    let unexpanded = if is_verbatim && !is_filled_by_flux {
        find_unexpanded_variable_used_as_password(line, container)
    } else {
        None
    };
    for (name, probe) in redis.probes.declared() {
        let Some(sent) = read_password_sent_by_probe(scene, redis, probe) else { continue };
        let fault = match (sent, unexpanded) {
            (ProbePassword::NotExpanded, _) => Some(PasswordFault::NotExpandedInProbe),
            (ProbePassword::Literal(password), _) if line.password_equals(&password) => None,
            (_, Some(variable)) => Some(PasswordFault::NotExpandedInServer(variable)),
            _ if is_password_an_undeclared_variable_reference(line, container) => {
                Some(PasswordFault::UndeclaredVariable)
            }
            // If the model assumes any fact, its password may be a dummy value, so the comparison would prove nothing.
            (ProbePassword::Literal(_), None) if scene.workload().list_assumed_facts().next().is_some() => None,
            (ProbePassword::Literal(_), None) => {
                (line.classify_password() == Some(PasswordForm::Literal)).then_some(PasswordFault::DifferentLiteral)
            }
            (ProbePassword::Variable { name, keeps_line_break }, None) => {
                keeps_line_break.and_then(|is_kept| find_trailing_line_break_mismatch(scene, redis, &name, is_kept))
            }
        };
        if let Some(fault) = fault {
            let at = if matches!(fault, PasswordFault::NotExpandedInServer(_) | PasswordFault::UndeclaredVariable) {
                place
            } else {
                scene.workload().place(probe.at.clone())
            };
            return Some(build_password_violation(scene, redis, at, &fault, &format!("{name} can never pass")));
        }
    }
    let fault = PasswordFault::NotExpandedInServer(unexpanded?);
    Some(
        build_password_violation(scene, redis, place, &fault, "clients with the real password get WRONGPASS")
            .with_severity(Severity::Medium),
    )
}

/// Returns the `requirepass` line and its place, if that line alone sets the password on every execution path of the
/// container's start script.
fn find_effective_requirepass_line<'a>(redis: &'a Container, container: &Value) -> Option<(&'a Applied, Place)> {
    if !is_known_server_or_sentinel_image(&redis.image) && array_at(container, "/command").is_empty() {
        return None;
    }
    let first = StartVariant::list_for_container(redis).next()?;
    let line = first.directive_lines("requirepass")?.last()?;
    for variant in StartVariant::list_for_container(redis) {
        let has_users = variant.directive_lines("user")?.chain(variant.directive_lines("aclfile")?).next().is_some();
        if has_users
            || variant.is_started_by_image_script(container)
            || variant.directive_lines("requirepass")?.last()?.words != line.words
        {
            return None;
        }
    }
    (line.classify_password()? != PasswordForm::Empty).then_some((line, first.place_of_line(line)))
}

/// Returns true if an item of the container's `command` or `args` is literally the password of the `requirepass` line.
fn is_password_literal_in_container_args(requirepass: &Applied, container: &Value) -> bool {
    let mut words = iter_strings_at(container, "/command").chain(iter_strings_at(container, "/args"));
    words.any(|word| requirepass.password_equals(word.trim_start_matches("--requirepass ").trim_matches('"')))
}

/// Returns true if the password is a `$(NAME)` in `command` or `args` that the kubelet leaves unexpanded.
fn is_password_an_undeclared_variable_reference(requirepass: &Applied, container: &Value) -> bool {
    let mut words = iter_strings_at(container, "/command").chain(iter_strings_at(container, "/args"));
    words.any(|word| word.starts_with("$(") && word.ends_with(')') && requirepass.password_equals(&word))
}

/// Returns the name of the container's environment variable whose unexpanded reference, such as `${NAME}`, is the
/// password. Other names are ignored, because a tool may substitute them before the manifest is applied.
fn find_unexpanded_variable_used_as_password<'a>(requirepass: &Applied, container: &'a Value) -> Option<&'a str> {
    let entries = array_at(container, "/env")
        .iter()
        .filter(|entry| !is_password_placeholder(text_at(entry, "/value").as_bytes()));
    entries.map(|entry| text_at(entry, "/name")).find(|name| {
        [format!("${name}"), format!("${{{name}}}"), format!("$({name})")]
            .iter()
            .any(|form| requirepass.password_equals(form))
    })
}

/// Returns the password that a probe sends; `None` if that is unknown, or if the probe may pass without logging in to
/// this server.
fn read_password_sent_by_probe(scene: &Scene, redis: &Container, probe: &Probe) -> Option<ProbePassword> {
    if runs_bitnami_probe_script(probe) {
        return None;
    }
    let container = scene.container_json(redis);
    let script = scene.parse_probe_script(redis, probe);
    let [call] = script.calls.as_slice() else { return None };
    let is_own =
        call.host == HostKind::OwnPod && scene.ports_and_auth(redis).open_ports().any(|port| Some(port) == call.port);
    // A shell runs `$(NAME)` as a command, so an unknown program with the name of a Secret's variable is such a
    // reference.
    let is_understood =
        script.list_unknown_programs().all(|name| scene.read_env_variable(container, name) == EnvValue::Secret);
    if !is_own
        || !is_understood
        || !script.fails_on_ping_error("noauth")
        || script.contains_text_outside_echo("wrongpass")
    {
        return None;
    }
    let word = match &call.password {
        Some(word) => word.as_str(),
        None if call.may_authenticate || scene.read_env_variable(container, "VALKEYCLI_AUTH") != EnvValue::Unset => {
            return None;
        }
        None => script.last_value_of_variable("REDISCLI_AUTH").unwrap_or("$REDISCLI_AUTH"),
    };
    let Some(name) = word.strip_prefix('$') else { return parse_literal_probe_password(word) };
    if let Some(name) = name.strip_prefix('(') {
        return (scene.read_env_variable(container, name.trim_end_matches(')')) == EnvValue::Secret)
            .then_some(ProbePassword::NotExpanded);
    }
    if script.last_value_of_variable(name).is_some() {
        return None;
    }
    match scene.read_env_variable(container, name) {
        EnvValue::Text(password) => parse_literal_probe_password(password),
        EnvValue::Secret => {
            let keeps_line_break =
                if call.password.is_some() { is_password_variable_quoted_in_probe(probe, name) } else { Some(true) };
            Some(ProbePassword::Variable { name: name.to_owned(), keeps_line_break })
        }
        _ => None,
    }
}

fn parse_literal_probe_password(password: &str) -> Option<ProbePassword> {
    let is_plain = !password.contains(['$', '\n', ' ']) && !is_password_placeholder(password.as_bytes());
    is_plain.then_some(ProbePassword::Literal(password.to_owned()))
}

/// Returns whether the probe's command quotes the variable that it passes to `-a` or `--pass`; `None` if the command
/// has no such option, as when a mounted script passes the password.
fn is_password_variable_quoted_in_probe(probe: &Probe, variable_name: &str) -> Option<bool> {
    for option in ["-a", "--pass"] {
        for quote in ["\"", ""] {
            let forms = [format!("{option} {quote}${variable_name}"), format!("{option} {quote}${{{variable_name}}}")];
            if forms.iter().any(|form| json::mentions(&probe.declared, form)) {
                return Some(!quote.is_empty());
            }
        }
    }
    None
}

/// Returns a fault if the password in the Secret ends in a line break and only one of the server and the probe keeps
/// it. The workload is parsed again with a dummy password to find out what the server gets.
fn find_trailing_line_break_mismatch(
    scene: &Scene,
    redis: &Container,
    variable: &str,
    is_kept_by_probe: bool,
) -> Option<PasswordFault<'static>> {
    let entry = array_at(scene.container_json(redis), "/env").iter().rfind(|entry| entry["name"] == variable)?;
    let source = &entry["valueFrom"]["secretKeyRef"];
    if !scene
        .find_config_map_or_secret_keys("Secret", text_at(source, "/name"))?
        .value_ends_in_line_break(text_at(source, "/key"))
    {
        return None;
    }
    let with_break = format!("{STAND_IN}\n");
    let mut object = scene.object().clone();
    for (at, container) in scene.list_containers_with_pointers() {
        for (index, other) in array_at(container, "/env").iter().enumerate() {
            if ["name", "key"].iter().all(|field| other["valueFrom"]["secretKeyRef"][field] == source[field]) {
                *object.pointer_mut(at.key("env").key(index).as_str())? =
                    serde_json::json!({"name": other["name"], "value": with_break});
            }
        }
    }
    let files = mount_stand_in_for_secret(scene, &mut object, source, &with_break);
    let workload = Workload::read(&object, &Layered::with(scene.inventory(), Arc::new(files)))?;
    let started = workload.containers.iter().find(|container| container.name == redis.name)?;
    let (line, _) = find_effective_requirepass_line(started, scene.container_json(redis))?;
    line.password_equals(if is_kept_by_probe { STAND_IN } else { &with_break })
        .then_some(PasswordFault::LineBreak { is_kept_by_probe })
}

/// Makes each volume of the Secret that `source` names mount the returned ConfigMap, which has `value` under that key.
fn mount_stand_in_for_secret(scene: &Scene, object: &mut Value, source: &Value, value: &str) -> Value {
    let volumes = object.pointer_mut(scene.pointer_in_pod_template("spec/volumes").as_str());
    for volume in volumes.and_then(Value::as_array_mut).into_iter().flatten() {
        if volume["secret"]["secretName"] == source["name"] {
            let files = serde_json::json!({"name": STAND_IN, "items": volume["secret"]["items"]});
            *volume = serde_json::json!({"name": volume["name"], "configMap": files});
        }
        let sources = volume.pointer_mut("/projected/sources").and_then(Value::as_array_mut);
        for part in sources.into_iter().flatten().filter(|part| part["secret"]["name"] == source["name"]) {
            *part = serde_json::json!({"configMap": {"name": STAND_IN, "items": part["secret"]["items"]}});
        }
    }
    let metadata = serde_json::json!({"name": STAND_IN, "namespace": scene.workload().object.namespace});
    serde_json::json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {text_at(source, "/key"): value}})
}

fn build_password_violation(
    scene: &Scene,
    redis: &Container,
    place: Place,
    fault: &PasswordFault,
    outcome: &str,
) -> Finding {
    let (cause, fix) = match fault {
        PasswordFault::NotExpandedInServer(name) => (
            format!("nothing expands the variable {name} here, so its name is the password"),
            format!("write $({name}) after --requirepass in args"),
        ),
        PasswordFault::UndeclaredVariable => (
            "--requirepass names a variable that the container does not declare, so that name is the password"
                .to_owned(),
            "give --requirepass the variable that the probe sends".to_owned(),
        ),
        PasswordFault::NotExpandedInProbe => (
            "the kubelet does not fill in a Secret's variable in a probe, so it sends no password".to_owned(),
            "remove the option, and set REDISCLI_AUTH from the Secret".to_owned(),
        ),
        PasswordFault::DifferentLiteral => (
            "it sends another password than the server's".to_owned(),
            "give the server and REDISCLI_AUTH the same key of a Secret".to_owned(),
        ),
        PasswordFault::LineBreak { is_kept_by_probe } => (
            format!(
                "the password in the Secret ends in a line break, which only the {} drops",
                if *is_kept_by_probe { "server" } else { "probe" }
            ),
            "encode the password without the line break, as `printf %s` prints it".to_owned(),
        ),
    };
    let message = ViolationMessage::with_container_label(&redis.name, format!("{outcome}: {cause}"));
    let finding = PasswordMismatch::finding(scene.workload(), &redis.name, place, message).with_fix(Fix::display(&fix));
    if matches!(fault, PasswordFault::NotExpandedInProbe) {
        finding
    } else {
        finding.with_risk_of_advice("the server's password may change for its clients too")
    }
}
