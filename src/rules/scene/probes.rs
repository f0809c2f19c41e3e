//! Analyses exec probes: the commands that a probe sends to Redis, and the replies that make the probe pass.
//!
//! The methods of `ProbeScript` judge a script by the commands in it. Only `Scene::probe_passes` follows its branches.

use std::net::IpAddr;

use serde_json::Value;

use super::answers::Tristate;
use super::lists::Scene;
use super::login::{DEFAULT_USER, LoginAttempt};
use super::variables::EnvValue;
use crate::kubernetes::{json, strings_at, text_at};
use crate::redis::{RedisClientTask, parse_image_version_if_publisher_is_known};
use crate::shell::{
    CLIENT_OPTIONS_WITH_VALUE, ClientFailure, ControlOperator, ProbeVariable, ProbedContainer, ScriptCommand, base_name,
};
use crate::workload::{Container, Probe};

const CLI_PROGRAMS: [&str; 3] = ["redis-cli", "valkey-cli", "keydb-cli"];
/// The shell commands that a probe uses to compare a reply with an expected text.
const COMPARISON_PROGRAMS: [&str; 7] = ["grep", "egrep", "fgrep", "[", "[[", "test", "case"];
/// The shell commands that neither connect to a server nor compare a reply.
const NEUTRAL_PROGRAMS: [&str; 21] = [
    "=", ":", "awk", "cat", "cut", "dirname", "echo", "exit", "false", "function", "head", "hostname", "printf",
    "return", "sed", "set", "sleep", "tail", "touch", "tr", "true",
];

/// The parsed command of an exec probe. It is empty for other kinds of probes.
pub(crate) struct ProbeScript {
    statements: Vec<ScriptCommand>,
    /// The probe's invocations of `redis-cli` that send a Redis command.
    pub(crate) calls: Vec<RedisCliCall>,
}

/// One invocation of `redis-cli` in a probe.
pub(crate) struct RedisCliCall {
    statement_index: usize,
    pub(crate) host: HostKind,
    /// The TCP port that `redis-cli` connects to; `None` for a Unix socket, or if the port is unknown.
    pub(crate) port: Option<u16>,
    /// True with `--tls`; `None` if a shell variable may add options.
    pub(crate) uses_tls: Option<bool>,
    /// True if an option of `redis-cli` passes a password, or may pass one.
    pub(crate) may_authenticate: bool,
    /// The password that is passed with `-a`: the text in the script, or the value of the container's variable.
    pub(crate) password: Option<String>,
    /// `Yes` if `redis-cli` presents a client certificate with `--cert`.
    has_certificate: Tristate,
    /// The ACL user that `redis-cli` logs in as; `None` if a shell variable may set the user.
    user: Option<String>,
    /// True with the option `-e`, which makes `redis-cli` exit with status 1 on an error reply.
    fails_on_error: bool,
    /// The name of the Redis command in lower case, such as `ping`.
    pub(crate) command: String,
}

/// The classification of a host that a container connects to: its own Pod, another host, or unknown.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum HostKind {
    OwnPod,
    Other,
    Unknown,
}

impl<'a> Scene<'a> {
    pub(crate) fn parse_probe_script(&self, container: &Container, probe: &Probe) -> ProbeScript {
        let command = strings_at(&probe.declared, "/exec/command");
        let statements =
            if command.is_empty() { Vec::new() } else { self.expand_command_to_statements(container, command, "") };
        let mut script = ProbeScript { statements, calls: Vec::new() };
        for index in 0..script.statements.len() {
            let call = self.parse_redis_cli_call(self.container_json(container), &script, index);
            script.calls.extend(call);
        }
        script
    }

    /// Returns whether an exec probe passes if all its calls of `redis-cli` fail in this way; `None` if that is unknown.
    pub(crate) fn probe_passes(&self, container: &Container, probe: &Probe, failure: ClientFailure) -> Option<bool> {
        let container = self.container_json(container);
        let probed = ProbedContainer {
            read_variable: &|name| match self.read_env_variable(container, name) {
                EnvValue::Text(text) => ProbeVariable::Text(text.to_owned()),
                EnvValue::Secret => ProbeVariable::Secret,
                // The image may set a variable that the manifest lacks.
                EnvValue::Unset | EnvValue::Field(_) | EnvValue::Unknown => ProbeVariable::Unknown,
            },
            read_file: &|path| {
                let file = self.list_mounted_files(container).into_iter().rfind(|file| file.path == path)?;
                file.contents().map(str::to_owned)
            },
        };
        probed.probe_passes(&strings_at(&probe.declared, "/exec/command"), failure)
    }

    /// Classifies the `host` of a tcpSocket or httpGet probe, or the value of `redis-cli -h`.
    pub(crate) fn classify_host(&self, host: &str) -> HostKind {
        let first = host.split('.').next().unwrap_or_default();
        let is_loopback = host.parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback() || ip.is_unspecified());
        if is_loopback || matches!(first, "" | "localhost" | "$(hostname)" | "$HOSTNAME") {
            return HostKind::OwnPod;
        }
        if first.contains(['$', '{']) {
            let name = first.to_ascii_uppercase();
            let names_master = ["MASTER", "PRIMARY"].iter().any(|role| name.contains(role));
            return if names_master { HostKind::Other } else { HostKind::Unknown };
        }
        let workload = self.workload();
        let is_only_pod = workload.replicas.value().is_none_or(|replicas| *replicas < 2)
            && first.strip_suffix("-0") == Some(&workload.object.name);
        if is_only_pod { HostKind::OwnPod } else { HostKind::Other }
    }

    /// Returns the longest `sleep` of a container's preStop hook, in seconds.
    pub(crate) fn longest_pre_stop_sleep_seconds(&self, container: &Container) -> u64 {
        let Some(hook) = json::at(self.container_json(container), "/lifecycle/preStop") else { return 0 };
        let mut longest = json::at(hook, "/sleep/seconds").and_then(Value::as_u64).unwrap_or(0);
        for statement in self.expand_command_to_statements(container, strings_at(hook, "/exec/command"), "sleep") {
            if let ("sleep", Some(duration)) = (program_name(&statement), statement.words.get(1)) {
                longest = longest.max(duration.trim_end_matches('s').parse().unwrap_or(0));
            }
        }
        longest
    }

    fn parse_redis_cli_call(
        &self,
        container: &'a Value,
        script: &ProbeScript,
        statement_index: usize,
    ) -> Option<RedisCliCall> {
        let statement = script
            .statements
            .get(statement_index)
            .filter(|statement| CLI_PROGRAMS.contains(&program_name(statement)))?;
        let mut call = RedisCliCall {
            statement_index,
            host: HostKind::OwnPod,
            port: Some(6379),
            uses_tls: Some(false),
            may_authenticate: false,
            password: None,
            has_certificate: Tristate::No,
            user: Some(String::from_utf8_lossy(DEFAULT_USER).into_owned()),
            fails_on_error: false,
            command: String::new(),
        };
        self.apply_variables_of_valkey_cli(container, script, program_name(statement), &mut call);
        let mut has_socket = false;
        let mut words =
            statement.words.iter().skip(1).map(|word| self.substitute_container_variable(container, script, word));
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
                "--cert" => call.has_certificate = Tristate::Yes,
                "--user" => call.user = (!value.contains('$')).then(|| value.to_owned()),
                "-u" => {
                    let address =
                        value.rsplit(['@', '/']).find(|segment| segment.parse::<u8>().is_err()).unwrap_or("$");
                    call.host = self.classify_host(address.rsplit_once(':').map_or(address, |(host, _)| host));
                    call.mark_options_unknown();
                }
                // An unresolved shell variable may expand to any options.
                _ if word.contains(['$', ' ']) => call.mark_options_unknown(),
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

    /// From 9.2, Valkey's client takes its defaults from variables. Its images also install it as `redis-cli`.
    fn apply_variables_of_valkey_cli(
        &self,
        container: &'a Value,
        script: &ProbeScript,
        program: &str,
        call: &mut RedisCliCall,
    ) {
        let image = text_at(container, "/image");
        let version = parse_image_version_if_publisher_is_known(image).map(|(_, version)| version);
        let is_older = version.is_some_and(|version| (version.major, version.minor.unwrap_or(u16::MAX)) < (9, 2));
        if is_older || !(program == "valkey-cli" || image.contains("valkey")) {
            return;
        }
        let is_newer = version.is_some_and(|version| (version.major, version.minor.unwrap_or(0)) >= (9, 2));
        let read = |name: &str| match self.read_env_variable(container, name) {
            _ if script.contains_text_outside_echo(&name.to_ascii_lowercase()) => EnvValue::Unknown,
            EnvValue::Text(_) if !is_newer => EnvValue::Unknown,
            value => value,
        };
        match read("VALKEYCLI_PORT") {
            EnvValue::Unset => {}
            EnvValue::Text(port) => call.port = port.parse().ok(),
            _ => call.port = None,
        }
        match read("VALKEYCLI_HOST") {
            EnvValue::Unset => {}
            EnvValue::Text(host) => call.host = self.classify_host(host),
            _ => call.host = HostKind::Unknown,
        }
        if read("VALKEYCLI_USER") != EnvValue::Unset {
            call.user = None;
        }
    }

    /// Returns the value that the container declares for a shell word such as `$PORT`. Any other word is returned
    /// unchanged.
    fn substitute_container_variable<'w>(&self, container: &'a Value, script: &ProbeScript, word: &'w str) -> &'w str
    where
        'a: 'w,
    {
        let name = word.strip_prefix('$').map(|name| name.trim_matches(['(', ')']));
        match name.filter(|name| !script.assigns_variable(name)).map(|name| self.read_env_variable(container, name)) {
            Some(EnvValue::Text(value)) => value,
            _ => word,
        }
    }
}

impl RedisCliCall {
    fn mark_options_unknown(&mut self) {
        (self.port, self.uses_tls, self.may_authenticate) = (None, None, true);
        (self.has_certificate, self.user) = (Tristate::Unknown, None);
    }

    /// Returns the port, TLS settings and user with which this call logs in to the server.
    pub(crate) fn to_login_attempt(&self) -> LoginAttempt<'_> {
        let uses_tls =
            self.uses_tls.map_or(Tristate::Unknown, |is_on| if is_on { Tristate::Yes } else { Tristate::No });
        let user = self.user.as_deref().filter(|user| !user.is_empty() && self.command == "ping").map(str::as_bytes);
        LoginAttempt {
            job: RedisClientTask::Ping,
            port: self.port,
            uses_tls,
            has_certificate: self.has_certificate,
            user,
        }
    }
}

impl ProbeScript {
    pub(crate) fn is_empty(&self) -> bool {
        self.statements.is_empty()
    }

    /// Returns true if the script runs only known programs, so that no unrecognised program can query the server.
    pub(crate) fn runs_only_known_programs(&self) -> bool {
        self.list_unknown_programs().next().is_none()
    }

    /// Returns true if `calls` has every invocation of `redis-cli`, so none reads its commands from elsewhere.
    pub(crate) fn lists_every_call(&self) -> bool {
        let clients = self.statements.iter().filter(|statement| CLI_PROGRAMS.contains(&program_name(statement)));
        clients.count() == self.calls.len()
    }

    pub(crate) fn list_unknown_programs(&self) -> impl Iterator<Item = &str> {
        self.statements.iter().map(program_name).filter(|name| {
            !(CLI_PROGRAMS.contains(name)
                || COMPARISON_PROGRAMS.contains(name)
                || NEUTRAL_PROGRAMS.contains(name)
                || self.defines_function(name))
        })
    }

    /// Returns true if a statement other than `echo` or `printf` contains `text`. `text` must be in lower case.
    pub(crate) fn contains_text_outside_echo(&self, text: &str) -> bool {
        let mut statements =
            self.statements.iter().filter(|statement| !matches!(program_name(statement), "echo" | "printf"));
        statements.any(|statement| statement_contains_text(statement, text))
    }

    /// Returns true if the probe fails unless the server's reply contains `text`, or an alternative that the script
    /// accepts.
    pub(crate) fn requires_text_in_reply(&self, text: &str) -> bool {
        self.statements.iter().enumerate().any(|(index, statement)| {
            is_comparison_command(statement)
                && !is_inverted_grep(statement)
                && statement_contains_text(statement, text)
                && self.fails_if_statement_fails(index)
        })
    }

    /// Returns true if the probe requires `text` in the reply and compares with no other text except `PONG`, so that no
    /// other server state passes.
    pub(crate) fn requires_text_without_alternative(&self, text: &str) -> bool {
        let mut tests = self.statements.iter().filter(|statement| is_comparison_command(statement));
        self.requires_text_in_reply(text)
            && tests
                .all(|statement| statement_contains_text(statement, text) || statement_contains_text(statement, "pong"))
    }

    /// Returns true if the probe fails when the server answers `PING` with an error such as `loading` or `noauth`.
    pub(crate) fn fails_on_ping_error(&self, error_name: &str) -> bool {
        let exits_on_error = |call: &RedisCliCall| {
            call.fails_on_error && call.command == "ping" && self.fails_if_statement_fails(call.statement_index)
        };
        (self.requires_text_in_reply("pong") || self.calls.iter().any(exits_on_error))
            && !self.contains_text_outside_echo(error_name)
    }

    /// Returns true if the probe fails when `SENTINEL CKQUORUM` answers `NOQUORUM`. Without `-e` or a comparison, that
    /// error passes.
    pub(crate) fn fails_without_quorum(&self) -> bool {
        self.calls.iter().any(|call| {
            let mut statements = self.statements.iter().enumerate().skip(call.statement_index);
            if !statements.next().is_some_and(|(_, statement)| statement_contains_text(statement, "ckquorum")) {
                return false;
            }
            // A comparison with both answers accepts either.
            let is_compared = statements.any(|(index, statement)| {
                is_comparison_command(statement)
                    && !is_inverted_grep(statement)
                    && statement_contains_text(statement, "ok") != statement_contains_text(statement, "noquorum")
                    && self.fails_if_statement_fails(index)
            });
            is_compared || (call.fails_on_error && self.fails_if_statement_fails(call.statement_index))
        })
    }

    /// Returns true if the probe fails when this call can't connect.
    pub(crate) fn fails_if_call_cannot_connect(&self, call: &RedisCliCall) -> bool {
        let mut later = self.statements.iter().enumerate().skip(call.statement_index);
        let is_fallback =
            later.next().is_some_and(|(_, statement)| statement.preceding_operator == ControlOperator::Or);
        let is_tested = later.any(|(index, statement)| {
            is_comparison_command(statement) && !is_inverted_grep(statement) && self.fails_if_statement_fails(index)
        });
        !is_fallback && (is_tested || self.fails_if_statement_fails(call.statement_index))
    }

    /// Returns true if the exit status of `call` becomes the exit status of the probe.
    pub(crate) fn takes_exit_status_from_call(&self, call: &RedisCliCall) -> bool {
        self.fails_if_statement_fails(call.statement_index)
            && !self.statements.iter().skip(call.statement_index).any(is_comparison_command)
    }

    /// Returns true if the probe fails when the shell statement at `statement_index` fails.
    fn fails_if_statement_fails(&self, statement_index: usize) -> bool {
        let Some((before, [statement, later @ ..])) = self.statements.split_at_checked(statement_index) else {
            return false;
        };
        let first_call = self.calls.first().map_or(statement_index, |call| call.statement_index);
        let passes_early = before
            .iter()
            .take(first_call)
            .any(|statement| program_name(statement) == "exit" && !is_failing_command(statement));
        let is_forgiven = later.iter().any(|statement| {
            statement.preceding_operator == ControlOperator::Or && is_always_succeeding_command(statement)
        });
        let is_last = !statement.is_substituted
            && later.iter().all(|statement| {
                statement.preceding_operator == ControlOperator::And
                    || statement.preceding_operator == ControlOperator::Pipe
            });
        let is_piped = later.first().is_some_and(|next| next.preceding_operator == ControlOperator::Pipe);
        !passes_early && !is_forgiven && !is_piped && (is_last || later.iter().any(is_failing_command))
    }

    fn defines_function(&self, name: &str) -> bool {
        self.statements.iter().any(
            |statement| matches!(statement.words.as_slice(), [key, defined] if key == "function" && defined == name),
        )
    }

    /// Returns the last value that the script assigns to the shell variable `name`.
    pub(crate) fn last_value_of_variable(&self, name: &str) -> Option<&str> {
        self.statements.iter().rev().find_map(|statement| match statement.words.as_slice() {
            [operator, variable, value] if operator == "=" && variable == name => Some(value.as_str()),
            _ => None,
        })
    }

    fn assigns_variable(&self, name: &str) -> bool {
        self.statements
            .iter()
            .any(|statement| program_name(statement) == "=" && statement.words.get(1).is_some_and(|set| set == name))
    }
}

fn program_name(statement: &ScriptCommand) -> &str {
    statement.words.first().map_or("", |word| base_name(word))
}

fn statement_contains_text(statement: &ScriptCommand, text: &str) -> bool {
    statement
        .words
        .iter()
        .any(|word| word.as_bytes().windows(text.len()).any(|window| window.eq_ignore_ascii_case(text.as_bytes())))
}

fn is_comparison_command(statement: &ScriptCommand) -> bool {
    COMPARISON_PROGRAMS.contains(&program_name(statement))
}

fn is_inverted_grep(statement: &ScriptCommand) -> bool {
    program_name(statement).ends_with("grep")
        && statement.words.iter().any(|word| word.starts_with('-') && word.contains('v'))
}

fn is_failing_command(statement: &ScriptCommand) -> bool {
    program_name(statement) == "false"
        || (program_name(statement) == "exit" && statement.words.get(1).is_none_or(|status| status != "0"))
}

fn is_always_succeeding_command(statement: &ScriptCommand) -> bool {
    matches!(program_name(statement), "true" | ":" | "echo" | "exit") && !is_failing_command(statement)
}
