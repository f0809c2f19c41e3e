//! Analyses exec probes: the commands that a probe sends to Redis, and the replies that make the probe pass.
//!
//! Scripts are parsed, never run. In case of doubt, every method assumes that the probe may pass.

use std::net::IpAddr;

use serde_json::Value;

use super::answers::Answer;
use super::lists::Scene;
use super::login::{Caller, DEFAULT_USER};
use super::variables::Variable;
use crate::kubernetes::{json, words};
use crate::redis::Job;
use crate::shell::{CLIENT_OPTIONS_WITH_VALUE, Link, Stmt, base_name};
use crate::workload::{Container, Probe};

const CLIENTS: [&str; 3] = ["redis-cli", "valkey-cli", "keydb-cli"];
/// The shell commands that a probe uses to compare a reply with an expected text.
const TESTS: [&str; 7] = ["grep", "egrep", "fgrep", "[", "[[", "test", "case"];
/// The shell commands that neither connect to a server nor compare a reply.
const PLAIN_TOOLS: [&str; 21] = [
    "=", ":", "awk", "cat", "cut", "dirname", "echo", "exit", "false", "function", "head", "hostname", "printf",
    "return", "sed", "set", "sleep", "tail", "touch", "tr", "true",
];

/// The parsed command of an exec probe. It is empty for other kinds of probes.
pub(crate) struct ProbeScript {
    steps: Vec<Stmt>,
    /// The probe's invocations of `redis-cli` that send a Redis command.
    pub(crate) calls: Vec<ClientCall>,
}

/// One invocation of `redis-cli` in a probe.
pub(crate) struct ClientCall {
    step: usize,
    pub(crate) host: Host,
    /// The TCP port that `redis-cli` connects to; `None` for a Unix socket, or if the port is unknown.
    pub(crate) port: Option<u16>,
    /// True with `--tls`; `None` if a shell variable may add options.
    pub(crate) uses_tls: Option<bool>,
    /// True if an option of `redis-cli` passes a password, or may pass one.
    pub(crate) may_authenticate: bool,
    /// The password that is passed with `-a`: the text in the script, or the value of the container's variable.
    pub(crate) password: Option<String>,
    /// `Yes` if `redis-cli` presents a client certificate with `--cert`.
    has_certificate: Answer,
    /// The ACL user that `redis-cli` logs in as; `None` if a shell variable may set the user.
    user: Option<String>,
    /// True with the option `-e`, which makes `redis-cli` exit with status 1 on an error reply.
    fails_on_error: bool,
    /// The name of the Redis command in lower case, such as `ping`.
    pub(crate) command: String,
}

/// The classification of a host that a container connects to: its own Pod, another host, or unknown.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Host {
    OwnPod,
    Other,
    Unknown,
}

impl<'a> Scene<'a> {
    pub(crate) fn probe_script(&self, container: &Container, probe: &Probe) -> ProbeScript {
        let command = words(&probe.declared, "/exec/command");
        let statements = if command.is_empty() { Vec::new() } else { self.steps_of(container, command, "") };
        let mut script = ProbeScript { steps: statements, calls: Vec::new() };
        for index in 0..script.steps.len() {
            let call = self.read_call(self.container(container), &script, index);
            script.calls.extend(call);
        }
        script
    }

    /// Classifies the `host` of a tcpSocket or httpGet probe, or the value of `redis-cli -h`.
    pub(crate) fn classify_host(&self, host: &str) -> Host {
        let first = host.split('.').next().unwrap_or_default();
        let is_loopback = host.parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback() || ip.is_unspecified());
        if is_loopback || matches!(first, "" | "localhost" | "$(hostname)" | "$HOSTNAME") {
            return Host::OwnPod;
        }
        if first.contains(['$', '{']) {
            let name = first.to_ascii_uppercase();
            let names_master = ["MASTER", "PRIMARY"].iter().any(|role| name.contains(role));
            return if names_master { Host::Other } else { Host::Unknown };
        }
        let workload = self.workload();
        let is_only_pod = workload.replicas.value().is_none_or(|replicas| *replicas < 2)
            && first.strip_suffix("-0") == Some(&workload.object.name);
        if is_only_pod { Host::OwnPod } else { Host::Other }
    }

    /// Returns the longest `sleep` of a container's preStop hook, in seconds.
    pub(crate) fn pre_stop_sleep(&self, container: &Container) -> u64 {
        let Some(hook) = json::at(self.container(container), "/lifecycle/preStop") else { return 0 };
        let mut longest = json::at(hook, "/sleep/seconds").and_then(Value::as_u64).unwrap_or(0);
        for statement in self.steps_of(container, words(hook, "/exec/command"), "sleep") {
            if let ("sleep", Some(duration)) = (program(&statement), statement.words.get(1)) {
                longest = longest.max(duration.trim_end_matches('s').parse().unwrap_or(0));
            }
        }
        longest
    }

    fn read_call(&self, container: &'a Value, script: &ProbeScript, statement_index: usize) -> Option<ClientCall> {
        let statement = script.steps.get(statement_index).filter(|statement| CLIENTS.contains(&program(statement)))?;
        let mut call = ClientCall {
            step: statement_index,
            host: Host::OwnPod,
            port: Some(6379),
            uses_tls: Some(false),
            may_authenticate: false,
            password: None,
            has_certificate: Answer::No,
            user: Some(String::from_utf8_lossy(DEFAULT_USER).into_owned()),
            fails_on_error: false,
            command: String::new(),
        };
        let mut has_socket = false;
        let mut words = statement.words.iter().skip(1).map(|word| self.resolve(container, script, word));
        while let Some(word) = words.next() {
            let value = if CLIENT_OPTIONS_WITH_VALUE.contains(&word) { words.next()? } else { "" };
            match word {
                "-h" => call.host = self.classify_host(value),
                "-p" => call.port = value.parse().ok(),
                "-s" => has_socket = true,
                "-a" | "--pass" => {
                    call.may_authenticate = true;
                    call.password = Some(value.to_owned());
                }
                "--askpass" => call.may_authenticate = true,
                "-e" => call.fails_on_error = true,
                "--tls" => call.uses_tls = Some(true),
                "--cert" => call.has_certificate = Answer::Yes,
                "--user" => call.user = (!value.contains('$')).then(|| value.to_owned()),
                "-u" => {
                    let address =
                        value.rsplit(['@', '/']).find(|segment| segment.parse::<u8>().is_err()).unwrap_or("$");
                    call.host = self.classify_host(address.rsplit_once(':').map_or(address, |(host, _)| host));
                    call.leave_open();
                }
                // An unresolved shell variable may expand to any options.
                _ if word.contains(['$', ' ']) => call.leave_open(),
                _ if word.starts_with('-') => {}
                _ => {
                    call.command = word.to_ascii_lowercase();
                    if has_socket {
                        call.port = None;
                    }
                    return Some(call);
                }
            }
        }
        None
    }

    /// Returns the value that the container declares for a shell word such as `$PORT`. Any other word is returned
    /// unchanged.
    fn resolve<'w>(&self, container: &'a Value, script: &ProbeScript, word: &'w str) -> &'w str
    where
        'a: 'w,
    {
        let name = word.strip_prefix('$').map(|name| name.trim_matches(['(', ')']));
        match name.filter(|name| !script.assigns(name)).map(|name| self.variable(container, name)) {
            Some(Variable::Text(value)) => value,
            _ => word,
        }
    }
}

impl ClientCall {
    fn leave_open(&mut self) {
        (self.port, self.uses_tls, self.may_authenticate) = (None, None, true);
        (self.has_certificate, self.user) = (Answer::Unknown, None);
    }

    /// Returns the port, TLS settings and user with which this call logs in to the server.
    pub(crate) fn caller(&self) -> Caller<'_> {
        let uses_tls = self.uses_tls.map_or(Answer::Unknown, |is_on| if is_on { Answer::Yes } else { Answer::No });
        let user = self.user.as_deref().filter(|user| !user.is_empty() && self.command == "ping").map(str::as_bytes);
        Caller { job: Job::Ping, port: self.port, uses_tls, has_certificate: self.has_certificate, user }
    }
}

impl ProbeScript {
    pub(crate) fn is_empty(&self) -> bool {
        self.steps.is_empty()
    }

    /// Returns true if the script runs only known programs, so that no unrecognised program can query the server.
    pub(crate) fn is_understood(&self) -> bool {
        self.unknown_programs().next().is_none()
    }

    pub(crate) fn unknown_programs(&self) -> impl Iterator<Item = &str> {
        self.steps.iter().map(program).filter(|name| {
            !(CLIENTS.contains(name) || TESTS.contains(name) || PLAIN_TOOLS.contains(name) || self.defines(name))
        })
    }

    /// Returns true if a statement other than `echo` or `printf` contains `text`. `text` must be in lower case.
    pub(crate) fn mentions(&self, text: &str) -> bool {
        let mut statements = self.steps.iter().filter(|statement| !matches!(program(statement), "echo" | "printf"));
        statements.any(|statement| step_mentions(statement, text))
    }

    /// Returns true if the probe fails unless the server's reply contains `text`, or an alternative that the script
    /// accepts.
    pub(crate) fn demands(&self, text: &str) -> bool {
        self.steps.iter().enumerate().any(|(index, statement)| {
            is_test(statement) && !is_inverted_grep(statement) && step_mentions(statement, text) && self.decides(index)
        })
    }

    /// Returns true if the probe requires `text` in the reply and compares with no other text except `PONG`, so that no
    /// other server state passes.
    pub(crate) fn always_demands(&self, text: &str) -> bool {
        let mut tests = self.steps.iter().filter(|statement| is_test(statement));
        self.demands(text) && tests.all(|statement| step_mentions(statement, text) || step_mentions(statement, "pong"))
    }

    /// Returns true if the probe fails when the server answers `PING` with an error such as `loading` or `noauth`.
    pub(crate) fn fails_on_reply(&self, error_name: &str) -> bool {
        let exits_on_error =
            |call: &ClientCall| call.fails_on_error && call.command == "ping" && self.decides(call.step);
        (self.demands("pong") || self.calls.iter().any(exits_on_error)) && !self.mentions(error_name)
    }

    /// Returns true if the probe fails when this call can't connect.
    pub(crate) fn needs(&self, call: &ClientCall) -> bool {
        let mut later = self.steps.iter().enumerate().skip(call.step);
        let is_fallback = later.next().is_some_and(|(_, statement)| statement.link == Link::Or);
        let is_tested =
            later.any(|(index, statement)| is_test(statement) && !is_inverted_grep(statement) && self.decides(index));
        !is_fallback && (is_tested || self.decides(call.step))
    }

    /// Returns true if the exit status of `call` becomes the exit status of the probe.
    pub(crate) fn ends_with(&self, call: &ClientCall) -> bool {
        self.decides(call.step) && !self.steps.iter().skip(call.step).any(is_test)
    }

    /// Returns true if the probe fails when the shell statement at `statement_index` fails.
    fn decides(&self, statement_index: usize) -> bool {
        let Some((before, [statement, later @ ..])) = self.steps.split_at_checked(statement_index) else {
            return false;
        };
        let first_call = self.calls.first().map_or(statement_index, |call| call.step);
        let passes_early =
            before.iter().take(first_call).any(|statement| program(statement) == "exit" && !is_failure(statement));
        let is_forgiven = later.iter().any(|statement| statement.link == Link::Or && is_success(statement));
        let is_last = !statement.is_substituted
            && later.iter().all(|statement| statement.link == Link::And || statement.link == Link::Pipe);
        let is_piped = later.first().is_some_and(|next| next.link == Link::Pipe);
        !passes_early && !is_forgiven && !is_piped && (is_last || later.iter().any(is_failure))
    }

    fn defines(&self, name: &str) -> bool {
        self.steps.iter().any(
            |statement| matches!(statement.words.as_slice(), [key, defined] if key == "function" && defined == name),
        )
    }

    /// Returns the last value that the script assigns to the shell variable `name`.
    pub(crate) fn assigned(&self, name: &str) -> Option<&str> {
        self.steps.iter().rev().find_map(|statement| match statement.words.as_slice() {
            [operator, variable, value] if operator == "=" && variable == name => Some(value.as_str()),
            _ => None,
        })
    }

    fn assigns(&self, name: &str) -> bool {
        self.steps
            .iter()
            .any(|statement| program(statement) == "=" && statement.words.get(1).is_some_and(|set| set == name))
    }
}

fn program(statement: &Stmt) -> &str {
    statement.words.first().map_or("", |word| base_name(word))
}

fn step_mentions(statement: &Stmt, text: &str) -> bool {
    statement
        .words
        .iter()
        .any(|word| word.as_bytes().windows(text.len()).any(|window| window.eq_ignore_ascii_case(text.as_bytes())))
}

fn is_test(statement: &Stmt) -> bool {
    TESTS.contains(&program(statement))
}

fn is_inverted_grep(statement: &Stmt) -> bool {
    program(statement).ends_with("grep")
        && statement.words.iter().any(|word| word.starts_with('-') && word.contains('v'))
}

fn is_failure(statement: &Stmt) -> bool {
    program(statement) == "false"
        || (program(statement) == "exit" && statement.words.get(1).is_none_or(|status| status != "0"))
}

fn is_success(statement: &Stmt) -> bool {
    matches!(program(statement), "true" | ":" | "echo" | "exit") && !is_failure(statement)
}
