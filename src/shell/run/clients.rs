//! Detects clients that may reconfigure a running server, through their arguments or their standard input.

use super::call::ExpandedCommand;
use super::interpreter::Interpreter;
use super::names::base_name;
use super::state::ShellState;
use crate::needs::Needs;
use crate::shell::text::PartialText;

/// Redis commands that change the configuration, or may do so.
const CONFIG_CHANGING_COMMANDS: [&str; 8] =
    ["config rewrite", "sentinel set", "eval", "script", "function", "fcall", "debug", "module"];

/// Directives that no rule reads and that are commonly set while a server runs.
const UNCHECKED_DIRECTIVES: [&str; 8] = [
    "busy-reply-threshold",
    "latency-monitor-threshold",
    "loglevel",
    "notify-keyspace-events",
    "slowlog-log-slower-than",
    "slowlog-max-len",
    "tcp-keepalive",
    "timeout",
];

/// The options of `redis-cli` that take a value. Source: `parseOptions` of `redis-cli.c`, Redis 8.2 and Valkey 9.0.
pub(crate) const REDIS_CLI_OPTIONS_WITH_VALUE: [&str; 28] = [
    "-h",
    "-p",
    "-t",
    "-s",
    "-a",
    "-u",
    "-r",
    "-i",
    "-n",
    "-d",
    "-D",
    "-X",
    "--user",
    "--pass",
    "--sni",
    "--cacert",
    "--cacertdir",
    "--cert",
    "--key",
    "--tls-ciphers",
    "--tls-ciphersuites",
    "--pipe-timeout",
    "--pattern",
    "--quoted-pattern",
    "--count",
    "--cursor",
    "--top",
    "--memkeys-samples",
];

/// Programs that send their standard input to a network port.
pub(super) const SOCKET_PROGRAMS: [&str; 5] = ["nc", "ncat", "netcat", "socat", "telnet"];

impl Interpreter<'_> {
    pub(super) fn record_possible_runtime_config_change(&mut self, program_name: &str) {
        self.outcome
            .runtime_config_change
            .get_or_insert_with(|| Needs::answer("what `{}` sets while the server runs").with(program_name));
    }

    /// Returns true if the script has left a server running, or the current command runs in the background, beside one.
    pub(super) fn server_may_be_running(&self, state: &ShellState) -> bool {
        self.background_depth > 0 || state.has_server
    }

    /// Runs `redis-cli` or an equivalent client, which may reconfigure or shut down a running server.
    pub(super) fn run_redis_cli(&mut self, call: &ExpandedCommand, mut state: ShellState) -> ShellState {
        if call.unknown_tail.is_none() && call.arguments().iter().any(is_redis_shutdown_command) {
            state.has_server = false;
            return self.finish_with_unknown_output_and_status("redis-cli", state);
        }
        let may_change = match call.arguments_if_all_known() {
            None => partly_known_redis_cli_call_may_change_config(call),
            Some(words) if redis_cli_reads_stdin(&words) => {
                return self.run_program_sending_stdin_to_server("redis-cli", call, state);
            }
            Some(words) => redis_commands_may_change_config(&words.join(" ")),
        };
        if may_change && self.server_may_be_running(&state) {
            self.record_possible_runtime_config_change(&call.display_name());
        }
        self.finish_with_unknown_output_and_status("redis-cli", state)
    }

    /// Runs a program that sends its standard input to a server, or passes that input to a client as arguments.
    pub(super) fn run_program_sending_stdin_to_server(
        &mut self,
        program_name: &str,
        call: &ExpandedCommand,
        state: ShellState,
    ) -> ShellState {
        let arguments = call.arguments_if_all_known().map(|words| words.join(" "));
        let input = self.read_stdin(&state);
        let may_change = match (arguments, input.as_known_str()) {
            _ if input.is_empty() => false,
            (Some(arguments), Some(input)) => redis_commands_may_change_config(&format!("{arguments} {input}")),
            _ => true,
        };
        if may_change && self.server_may_be_running(&state) {
            self.record_possible_runtime_config_change(program_name);
        }
        self.finish_with_unknown_output_and_status(program_name, state)
    }
}

fn is_redis_shutdown_command(word: &PartialText) -> bool {
    word.as_known_str().is_some_and(|word| word.eq_ignore_ascii_case("shutdown"))
}

/// Returns true if an `xargs` command starts a client such as `redis-cli`.
pub(super) fn xargs_starts_program_ending_in_cli(call: &ExpandedCommand) -> bool {
    let mut words = call.arguments().iter().filter_map(PartialText::as_known_str).filter(|word| !word.starts_with('-'));
    words.next().is_some_and(|word| base_name(word).ends_with("-cli"))
}

/// Returns true if `redis-cli` with these arguments reads its standard input: it has no Redis command as an argument,
/// or has `-x`, `-X` or `--pipe`.
fn redis_cli_reads_stdin(arguments: &[&str]) -> bool {
    let mut arguments = arguments.iter();
    while let Some(word) = arguments.next() {
        match *word {
            "-x" | "-X" | "--pipe" => return true,
            word if REDIS_CLI_OPTIONS_WITH_VALUE.contains(&word) => drop(arguments.next()),
            word if word.starts_with('-') => {}
            _ => return arguments.any(|word| *word == "-x"),
        }
    }
    true
}

/// Returns true if a client with partly unknown arguments may send a command that reconfigures a server.
fn partly_known_redis_cli_call_may_change_config(call: &ExpandedCommand) -> bool {
    let mut words = call.arguments().iter();
    while let Some(word) = words.next() {
        match word.as_known_str() {
            Some(option) if REDIS_CLI_OPTIONS_WITH_VALUE.contains(&option) => drop(words.next()),
            Some("-x" | "-X" | "--pipe" | "--eval") => return true,
            Some("--rdb" | "--functions-rdb") => return false,
            Some(option) if option.starts_with('-') => {}
            None if word.known_prefix().starts_with("--") => {}
            None => return true,
            Some(command) => {
                let command = command.to_ascii_lowercase();
                let subcommand = words.next().map(|word| word.as_known_str().map(str::to_ascii_lowercase));
                let read_only =
                    ["get", "resetstat", "help", "masters", "master", "ckquorum", "get-master-addr-by-name"];
                return match command.as_str() {
                    "config" | "sentinel" => {
                        !matches!(subcommand, Some(Some(word)) if read_only.contains(&word.as_str()))
                    }
                    _ => CONFIG_CHANGING_COMMANDS.iter().any(|changing| changing.starts_with(&command)),
                };
            }
        }
    }
    true
}

fn redis_commands_may_change_config(commands: &str) -> bool {
    let commands = commands.to_ascii_lowercase();
    let mut settings = commands.match_indices("config").filter_map(|(index, name)| {
        let rest = commands.get(index + name.len()..)?.strip_prefix([' ', '\t'])?;
        rest.trim_start().strip_prefix("set")
    });
    if settings.any(|setting| !sets_one_directive_that_no_rule_reads(setting)) {
        return true;
    }
    let commands = commands.split_whitespace().collect::<Vec<_>>().join(" ");
    // In the Redis protocol (RESP), each word is preceded by its length, so `set` follows `$3`.
    CONFIG_CHANGING_COMMANDS.iter().any(|command| commands.contains(command)) || commands.contains("config $3 set")
}

/// Returns true if the text after `config set` sets a single directive that no rule reads.
pub(crate) fn sets_one_directive_that_no_rule_reads(config_set_arguments: &str) -> bool {
    let command = config_set_arguments.split(['\n', ';', '|', '&', ')']).next().unwrap_or_default();
    let words = command.split(|letter: char| !(letter.is_ascii_alphanumeric() || "-_.".contains(letter)));
    let words: Vec<&str> = words.filter(|word| !word.is_empty()).collect();
    matches!(words.as_slice(), [name] | [name, _] if UNCHECKED_DIRECTIVES.iter().any(|directive| directive.eq_ignore_ascii_case(name)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn client_without_a_command_argument_reads_stdin() {
        for words in [&[][..], &["-h", "x", "-p", "6379"], &["--raw"], &["-a", "pw", "--no-auth-warning"], &["--pipe"]]
        {
            assert!(redis_cli_reads_stdin(words), "{words:?}");
        }
        for words in [&["ping"][..], &["-h", "x", "ping"], &["-a", "pw", "info", "memory"]] {
            assert!(!redis_cli_reads_stdin(words), "{words:?}");
        }
    }

    #[test]
    fn recognises_a_command_among_unknown_arguments() {
        let unknown = || PartialText::fully_unknown(Needs::Budget);
        let changes = |words: Vec<PartialText>| {
            partly_known_redis_cli_call_may_change_config(&ExpandedCommand::from_container_command_and_args(
                [vec!["redis-cli".into()], words].concat(),
            ))
        };
        assert!(!changes(vec!["-a".into(), unknown(), "ping".into()]));
        assert!(!changes(vec!["-h".into(), unknown(), "set".into(), "a".into(), unknown()]));
        assert!(!changes(vec!["config".into(), "get".into(), unknown()]));
        assert!(!changes(vec!["--rdb".into(), "/backup/a.rdb".into(), "ping".into(), unknown()]));
        for words in [
            vec![unknown()],
            vec!["config".into(), unknown(), "maxmemory".into()],
            vec!["CONFIG".into(), "SET".into(), "maxmemory".into(), unknown()],
            vec!["eval".into(), unknown()],
            vec!["-a".into(), unknown()],
        ] {
            assert!(changes(words.clone()), "{words:?}");
        }
    }

    #[test]
    fn commands_that_change_a_server_are_recognised() {
        for commands in ["CONFIG SET maxmemory 1gb", "ping\nconfig  set save ''", "*4\r\n$6\r\nCONFIG\r\n$3\r\nSET\r\n"]
        {
            assert!(redis_commands_may_change_config(commands), "{commands}");
        }
        assert!(redis_commands_may_change_config("config set timeout 0 maxmemory 1gb"));
        assert!(redis_commands_may_change_config("config set timeout 0; redis-cli config set maxmemory 1gb"));
        for commands in [
            "ping",
            "CONFIG GET maxmemory",
            "set a b",
            "config set notify-keyspace-events Ex",
            "CONFIG SET notify-keyspace-events ''\nCONFIG SET timeout 0",
        ] {
            assert!(!redis_commands_may_change_config(commands), "{commands}");
        }
    }
}
