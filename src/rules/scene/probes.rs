//! The questions that a probe asks, and the answers that make it pass.
//!
//! Scripts are read, not run. Every method errs towards "this probe may pass".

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
/// Programs that compare a reply.
const TESTS: [&str; 7] = ["grep", "egrep", "fgrep", "[", "[[", "test", "case"];
/// Programs that neither reach a server nor decide anything.
const PLAIN_TOOLS: [&str; 21] = [
    "=", ":", "awk", "cat", "cut", "dirname", "echo", "exit", "false", "function", "head", "hostname", "printf",
    "return", "sed", "set", "sleep", "tail", "touch", "tr", "true",
];

/// The command of an exec probe; empty for other probes.
pub(crate) struct ProbeScript {
    steps: Vec<Stmt>,
    /// Its runs of `redis-cli` that send a command.
    pub(crate) calls: Vec<ClientCall>,
}

/// One run of `redis-cli`.
pub(crate) struct ClientCall {
    step: usize,
    pub(crate) host: Host,
    /// `None` for a Unix socket, and if the port is unknown.
    pub(crate) port: Option<u16>,
    /// `None` if a variable may hold options.
    pub(crate) uses_tls: Option<bool>,
    /// True if an option gives a password, or may.
    pub(crate) may_authenticate: bool,
    /// The value of `-a`, as the script writes it or the container declares it.
    pub(crate) password: Option<String>,
    /// Whether it shows a certificate, by `--cert`.
    has_certificate: Answer,
    /// The user that it logs in as; `None` if a variable may name one.
    user: Option<String>,
    /// True with `-e`: an error reply ends the client with 1.
    fails_on_error: bool,
    /// The first word of the command, in lower case.
    pub(crate) command: String,
}

/// The host that a probe connects to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Host {
    OwnPod,
    Other,
    Unknown,
}

impl<'a> Scene<'a> {
    pub(crate) fn probe_script(&self, container: &Container, probe: &Probe) -> ProbeScript {
        let command = words(&probe.declared, "/exec/command");
        let steps = if command.is_empty() { Vec::new() } else { self.steps_of(container, command, "") };
        let mut script = ProbeScript { steps, calls: Vec::new() };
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
        for step in self.steps_of(container, words(hook, "/exec/command"), "sleep") {
            if let ("sleep", Some(duration)) = (program(&step), step.words.get(1)) {
                longest = longest.max(duration.trim_end_matches('s').parse().unwrap_or(0));
            }
        }
        longest
    }

    fn read_call(&self, container: &'a Value, script: &ProbeScript, index: usize) -> Option<ClientCall> {
        let step = script.steps.get(index).filter(|step| CLIENTS.contains(&program(step)))?;
        let mut call = ClientCall {
            step: index,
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
        let mut words = step.words.iter().skip(1).map(|word| self.resolve(container, script, word));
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
                    let address = value.rsplit(['@', '/']).find(|part| part.parse::<u8>().is_err()).unwrap_or("$");
                    call.host = self.classify_host(address.rsplit_once(':').map_or(address, |(host, _)| host));
                    call.leave_open();
                }
                // A variable may hold any options.
                _ if word.contains(['$', ' ']) => call.leave_open(),
                _ if word.starts_with('-') => {}
                _ => {
                    call.command = word.to_ascii_lowercase();
                    call.port = call.port.filter(|_| !has_socket);
                    return Some(call);
                }
            }
        }
        None
    }

    /// Replaces a word that is one variable by the value that the container declares.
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

    /// Returns the client that a server sees.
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

    /// Returns true if every program in it is known, so that nothing else can ask the server.
    pub(crate) fn is_understood(&self) -> bool {
        self.unknown_programs().next().is_none()
    }

    pub(crate) fn unknown_programs(&self) -> impl Iterator<Item = &str> {
        self.steps.iter().map(program).filter(|name| {
            !(CLIENTS.contains(name) || TESTS.contains(name) || PLAIN_TOOLS.contains(name) || self.defines(name))
        })
    }

    /// Returns true if a word outside of printed messages contains `text`, which is in lower case.
    pub(crate) fn mentions(&self, text: &str) -> bool {
        let mut steps = self.steps.iter().filter(|step| !matches!(program(step), "echo" | "printf"));
        steps.any(|step| step_mentions(step, text))
    }

    /// Returns true if the probe fails unless a reply holds `text`, or one of the other replies that it names.
    pub(crate) fn demands(&self, text: &str) -> bool {
        self.steps.iter().enumerate().any(|(index, step)| {
            is_test(step) && !is_inverted_grep(step) && step_mentions(step, text) && self.decides(index)
        })
    }

    /// Returns true if it demands `text`, and tests for nothing but PONG besides: no other state makes it pass.
    pub(crate) fn always_demands(&self, text: &str) -> bool {
        let mut tests = self.steps.iter().filter(|step| is_test(step));
        self.demands(text) && tests.all(|step| step_mentions(step, text) || step_mentions(step, "pong"))
    }

    /// Returns true if the probe fails when `PING` gets this error, such as `loading` or `noauth`.
    pub(crate) fn fails_on_reply(&self, error: &str) -> bool {
        let exits_on_error =
            |call: &ClientCall| call.fails_on_error && call.command == "ping" && self.decides(call.step);
        (self.demands("pong") || self.calls.iter().any(exits_on_error)) && !self.mentions(error)
    }

    /// Returns true if the probe fails when this call can't connect.
    pub(crate) fn needs(&self, call: &ClientCall) -> bool {
        let mut later = self.steps.iter().enumerate().skip(call.step);
        let is_fallback = later.next().is_some_and(|(_, step)| step.link == Link::Or);
        let is_tested = later.any(|(index, step)| is_test(step) && !is_inverted_grep(step) && self.decides(index));
        !is_fallback && (is_tested || self.decides(call.step))
    }

    /// Returns true if the exit status of this call is that of the probe.
    pub(crate) fn ends_with(&self, call: &ClientCall) -> bool {
        self.decides(call.step) && !self.steps.iter().skip(call.step).any(is_test)
    }

    /// Returns true if the probe fails when this step does.
    fn decides(&self, index: usize) -> bool {
        let Some((before, [step, later @ ..])) = self.steps.split_at_checked(index) else { return false };
        let first_call = self.calls.first().map_or(index, |call| call.step);
        let passes_early = before.iter().take(first_call).any(|step| program(step) == "exit" && !is_failure(step));
        let is_forgiven = later.iter().any(|step| step.link == Link::Or && is_success(step));
        let is_last =
            !step.is_substituted && later.iter().all(|step| step.link == Link::And || step.link == Link::Pipe);
        let is_piped = later.first().is_some_and(|next| next.link == Link::Pipe);
        !passes_early && !is_forgiven && !is_piped && (is_last || later.iter().any(is_failure))
    }

    fn defines(&self, name: &str) -> bool {
        self.steps
            .iter()
            .any(|step| matches!(step.words.as_slice(), [key, defined] if key == "function" && defined == name))
    }

    /// Returns the last value that the script gives a variable.
    pub(crate) fn assigned(&self, name: &str) -> Option<&str> {
        self.steps.iter().rev().find_map(|step| match step.words.as_slice() {
            [sign, variable, value] if sign == "=" && variable == name => Some(value.as_str()),
            _ => None,
        })
    }

    fn assigns(&self, name: &str) -> bool {
        self.steps.iter().any(|step| program(step) == "=" && step.words.get(1).is_some_and(|set| set == name))
    }
}

fn program(step: &Stmt) -> &str {
    step.words.first().map_or("", |word| base_name(word))
}

fn step_mentions(step: &Stmt, text: &str) -> bool {
    step.words
        .iter()
        .any(|word| word.as_bytes().windows(text.len()).any(|part| part.eq_ignore_ascii_case(text.as_bytes())))
}

fn is_test(step: &Stmt) -> bool {
    TESTS.contains(&program(step))
}

fn is_inverted_grep(step: &Stmt) -> bool {
    program(step).ends_with("grep") && step.words.iter().any(|word| word.starts_with('-') && word.contains('v'))
}

fn is_failure(step: &Stmt) -> bool {
    program(step) == "false" || (program(step) == "exit" && step.words.get(1).is_none_or(|status| status != "0"))
}

fn is_success(step: &Stmt) -> bool {
    matches!(program(step), "true" | ":" | "echo" | "exit") && !is_failure(step)
}
