//! The rule that reports a server whose password differs from the password that its probes and clients send.

use serde_json::Value;

use crate::kubernetes::{Place, json, list, said, text};
use crate::redis::{Applied, Password, is_password_placeholder};
use crate::rules::finding::{Fix, Severity};
use crate::rules::harm::Harm;
use crate::rules::info::{Doors, FixSafety};
use crate::rules::profile::{Profiles, WARN};
use crate::rules::registry::rule;
use crate::rules::rule::SceneRule;
use crate::rules::scene::{Host, Scene, StartVariant, Variable, runs_bitnami_script};
use crate::rules::violation::{Message, Violation};
use crate::workload::{Container, Probe, Workload, is_known_image};

rule! {
    /// The server gets another password than its probe sends
    ///
    /// ## What it checks
    /// - `requirepass` is not the name of one of the container's variables. Kubernetes expands only `$(NAME)`, and only in
    ///   `command`, `args` and `env`; nothing expands redis.conf. This is medium unless it makes a probe fail.
    /// - A probe that demands PONG sends the server's password. It does not if both are written out and differ, if the server's is
    ///   an undeclared `$(NAME)`, or if the probe takes a Secret's variable as `$(NAME)`, which the kubelet does not fill in for probes.
    /// - If a [Secret among the files](../reference/input.md#secrets) ends in a line break, the server and the probe both keep it or both drop
    ///   it. A shell drops it from a variable without quotes.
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
        doors: Doors::FILES_AND_CLUSTER,
        since: (0, 4),
    }
    RuleTraits {
        harm: Some(Harm::FailedStart),
    }
}

/// A dummy value for a Secret, used to find out whether a start script keeps the value's trailing line break.
const STAND_IN: &str = "stand-in";

/// The reason why a probe's or client's login to Redis fails.
enum Fault<'a> {
    /// A reference to this environment variable is not expanded, so the reference itself is the server's password.
    NotExpanded(&'a str),
    /// The server's password is the literal text `$(NAME)`, because the container declares no such variable.
    Undeclared,
    NotExpandedInProbe,
    OtherText,
    LineBreak {
        is_kept_by_probe: bool,
    },
}

/// The password that a probe sends.
enum Sent {
    Text(String),
    Variable {
        name: String,
        keeps_line_break: Option<bool>,
    },
    /// The probe passes `$(NAME)` for a variable from a Secret, which the kubelet does not expand in probes.
    NotExpanded,
}

impl SceneRule for PasswordMismatch {
    fn check(&self, scene: &Scene, findings: &mut Vec<Violation>) {
        if scene.operator_kind().is_none() && !scene.is_injected() {
            findings.extend(scene.workload().redis_containers().filter_map(|redis| judge(scene, redis)));
        }
    }
}

fn judge(scene: &Scene, redis: &Container) -> Option<Violation> {
    let container = scene.container(redis);
    let (line, place) = find_password(redis, container)?;
    // For a start script, the model writes `${NAME}` in place of an unknown value. So `${NAME}` is literally the
    // password only in a ConfigMap's line or in a container argument.
    let is_verbatim = (place.object.kind == "ConfigMap" && place.line.is_some()) || is_argument(line, container);
    let is_filled_by_flux = line.password() == Some(Password::Variable)
        && scene.rendering().is_some_and(|facts| facts.has_hidden_variables);
    let unexpanded = if is_verbatim && !is_filled_by_flux { find_named_variable(line, container) } else { None };
    for (name, probe) in redis.probes.declared() {
        let Some(sent) = read_sent(scene, redis, probe) else { continue };
        let fault = match (sent, unexpanded) {
            (Sent::NotExpanded, _) => Some(Fault::NotExpandedInProbe),
            (Sent::Text(password), _) if line.has_password(&password) => None,
            (_, Some(variable)) => Some(Fault::NotExpanded(variable)),
            _ if has_undeclared_reference(line, container) => Some(Fault::Undeclared),
            // If the model assumes any fact, its password may be a dummy value, so the comparison would prove nothing.
            (Sent::Text(_), None) if scene.workload().assumed_facts().next().is_some() => None,
            (Sent::Text(_), None) => (line.password() == Some(Password::Literal)).then_some(Fault::OtherText),
            (Sent::Variable { name, keeps_line_break }, None) => {
                keeps_line_break.and_then(|is_kept| compare_line_break(scene, redis, &name, is_kept))
            }
        };
        if let Some(fault) = fault {
            let at = if matches!(fault, Fault::NotExpanded(_) | Fault::Undeclared) {
                place
            } else {
                scene.workload().place(probe.at.clone())
            };
            return Some(report(scene, redis, at, &fault, &format!("{name} can never pass")));
        }
    }
    let fault = Fault::NotExpanded(unexpanded?);
    Some(report(scene, redis, place, &fault, "clients with the real password get WRONGPASS").severity(Severity::Medium))
}

/// Returns the `requirepass` line and its place, if that line alone sets the password on every execution path of the
/// container's start script.
fn find_password<'a>(redis: &'a Container, container: &Value) -> Option<(&'a Applied, Place)> {
    if !is_known_image(&redis.image) && list(container, "/command").is_empty() {
        return None;
    }
    let first = StartVariant::all(redis).next()?;
    let line = first.lines("requirepass")?.last()?;
    for variant in StartVariant::all(redis) {
        let has_users = variant.lines("user")?.chain(variant.lines("aclfile")?).next().is_some();
        if has_users
            || variant.is_scripted_by_image(container)
            || variant.lines("requirepass")?.last()?.words != line.words
        {
            return None;
        }
    }
    (line.password()? != Password::Empty).then_some((line, first.place(line)))
}

/// Returns true if an item of the container's `command` or `args` is literally the password of the `requirepass` line.
fn is_argument(requirepass: &Applied, container: &Value) -> bool {
    let mut words = said(container, "/command").chain(said(container, "/args"));
    words.any(|word| requirepass.has_password(word.trim_start_matches("--requirepass ").trim_matches('"')))
}

/// Returns true if the password is a `$(NAME)` in `command` or `args` that the kubelet leaves unexpanded.
fn has_undeclared_reference(requirepass: &Applied, container: &Value) -> bool {
    let mut words = said(container, "/command").chain(said(container, "/args"));
    words.any(|word| word.starts_with("$(") && word.ends_with(')') && requirepass.has_password(&word))
}

/// Returns the name of the container's environment variable whose unexpanded reference, such as `${NAME}`, is the
/// password. Other names are ignored, because a tool may substitute them before the manifest is applied.
fn find_named_variable<'a>(requirepass: &Applied, container: &'a Value) -> Option<&'a str> {
    let entries =
        list(container, "/env").iter().filter(|entry| !is_password_placeholder(text(entry, "/value").as_bytes()));
    entries.map(|entry| text(entry, "/name")).find(|name| {
        [format!("${name}"), format!("${{{name}}}"), format!("$({name})")]
            .iter()
            .any(|form| requirepass.has_password(form))
    })
}

/// Returns the password that a probe sends; `None` if that is unknown, or if the probe may pass without logging in to
/// this server.
fn read_sent(scene: &Scene, redis: &Container, probe: &Probe) -> Option<Sent> {
    if runs_bitnami_script(probe) {
        return None;
    }
    let container = scene.container(redis);
    let script = scene.probe_script(redis, probe);
    let [call] = script.calls.as_slice() else { return None };
    let is_own = call.host == Host::OwnPod && scene.auth(redis).ports().any(|port| Some(port) == call.port);
    // A shell runs `$(NAME)` as a command, so an unknown program with the name of a Secret's variable is such a
    // reference.
    let is_understood = script.unknown_programs().all(|name| scene.variable(container, name) == Variable::Secret);
    if !is_own || !is_understood || !script.fails_on_reply("noauth") || script.mentions("wrongpass") {
        return None;
    }
    let word = match &call.password {
        Some(word) => word.as_str(),
        None if call.may_authenticate || scene.variable(container, "VALKEYCLI_AUTH") != Variable::Unset => return None,
        None => script.assigned("REDISCLI_AUTH").unwrap_or("$REDISCLI_AUTH"),
    };
    let Some(name) = word.strip_prefix('$') else { return read_text(word) };
    if let Some(name) = name.strip_prefix('(') {
        return (scene.variable(container, name.trim_end_matches(')')) == Variable::Secret)
            .then_some(Sent::NotExpanded);
    }
    // The parsed script omits parameter expansion operators, as in `${NAME%?}`, so they are searched in the raw probe.
    let is_changed =
        ['%', '#', '/', ':'].iter().any(|operator| json::mentions(&probe.declared, &format!("{{{name}{operator}")));
    if is_changed || script.assigned(name).is_some() {
        return None;
    }
    match scene.variable(container, name) {
        Variable::Text(password) => read_text(password),
        Variable::Secret => {
            let keeps_line_break = if call.password.is_some() { is_quoted(probe, name) } else { Some(true) };
            Some(Sent::Variable { name: name.to_owned(), keeps_line_break })
        }
        _ => None,
    }
}

fn read_text(password: &str) -> Option<Sent> {
    let is_plain = !password.contains(['$', '\n', ' ']) && !is_password_placeholder(password.as_bytes());
    is_plain.then_some(Sent::Text(password.to_owned()))
}

/// Returns whether the probe's command quotes the variable that it passes to `-a` or `--pass`; `None` if the command
/// has no such option, as when a mounted script passes the password.
fn is_quoted(probe: &Probe, variable_name: &str) -> Option<bool> {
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
fn compare_line_break(
    scene: &Scene,
    redis: &Container,
    variable: &str,
    is_kept_by_probe: bool,
) -> Option<Fault<'static>> {
    let entry = list(scene.container(redis), "/env").iter().rfind(|entry| entry["name"] == variable)?;
    let source = &entry["valueFrom"]["secretKeyRef"];
    if !scene.keys_of("Secret", text(source, "/name"))?.ends_in_line_break(text(source, "/key")) {
        return None;
    }
    let with_break = format!("{STAND_IN}\n");
    let mut object = scene.object().clone();
    for (at, container) in scene.placed_containers() {
        for (index, other) in list(container, "/env").iter().enumerate() {
            if ["name", "key"].iter().all(|field| other["valueFrom"]["secretKeyRef"][field] == source[field]) {
                *object.pointer_mut(at.key("env").key(index).as_str())? =
                    serde_json::json!({"name": other["name"], "value": with_break});
            }
        }
    }
    let workload = Workload::read(&object, scene.inventory())?;
    let started = workload.containers.iter().find(|container| container.name == redis.name)?;
    let (line, _) = find_password(started, scene.container(redis))?;
    line.has_password(if is_kept_by_probe { STAND_IN } else { &with_break })
        .then_some(Fault::LineBreak { is_kept_by_probe })
}

fn report(scene: &Scene, redis: &Container, place: Place, fault: &Fault, outcome: &str) -> Violation {
    let (cause, fix) = match fault {
        Fault::NotExpanded(name) => (
            format!("nothing expands the variable {name} here, so its name is the password"),
            format!("write $({name}) after --requirepass in args"),
        ),
        Fault::Undeclared => (
            "--requirepass names a variable that the container does not declare, so that name is the password"
                .to_owned(),
            "give --requirepass the variable that the probe sends".to_owned(),
        ),
        Fault::NotExpandedInProbe => (
            "the kubelet does not fill in a Secret's variable in a probe, so it sends no password".to_owned(),
            "remove the option, and set REDISCLI_AUTH from the Secret".to_owned(),
        ),
        Fault::OtherText => (
            "it sends another password than the server's".to_owned(),
            "give the server and REDISCLI_AUTH the same key of a Secret".to_owned(),
        ),
        Fault::LineBreak { is_kept_by_probe } => (
            format!(
                "the password in the Secret ends in a line break, which only the {} drops",
                if *is_kept_by_probe { "server" } else { "probe" }
            ),
            "encode the password without the line break, as `printf %s` prints it".to_owned(),
        ),
    };
    let message = Message::in_container(&redis.name, format!("{outcome}: {cause}"));
    let finding = PasswordMismatch::finding(scene.workload(), &redis.name, place, message).fix(Fix::display(&fix));
    if matches!(fault, Fault::NotExpandedInProbe) {
        finding
    } else {
        finding.risk("the server's password may change for its clients too")
    }
}
