//! Detects clients that may reconfigure a running server, through their arguments or their standard input.

use super::call::Call;
use super::interpreter::Interpreter;
use super::names::base_name;
use super::state::State;
use crate::needs::Needs;
use crate::shell::text::Text;

/// Redis commands that change the configuration, or may do so.
const CHANGING: [&str; 8] =
    ["config rewrite", "sentinel set", "eval", "script", "function", "fcall", "debug", "module"];

/// Directives that no rule reads and that are commonly set while a server runs.
const UNRELATED: [&str; 8] = [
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
pub(crate) const WITH_VALUE: [&str; 28] = [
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
pub(super) const SENDERS: [&str; 5] = ["nc", "ncat", "netcat", "socat", "telnet"];

impl Interpreter<'_> {
    pub(super) fn change_server(&mut self, program_name: &str) {
        self.outcome
            .changes
            .get_or_insert_with(|| Needs::answer("what `{}` sets while the server runs").with(program_name));
    }

    /// Returns true if a server may be running while the current command runs.
    pub(super) fn has_server(&self, state: &State) -> bool {
        self.beside > 0 || state.has_server
    }

    /// Runs `redis-cli` or an equivalent client, which may reconfigure or shut down a running server.
    pub(super) fn run_client(&mut self, call: &Call, mut state: State) -> State {
        if call.rest.is_none() && call.arguments().iter().any(is_shutdown) {
            state.has_server = false;
            return self.end_unknown("redis-cli", state);
        }
        let may_change = match call.known_arguments() {
            None => may_change_by_words(call),
            Some(words) if reads_commands(&words) => return self.run_sender("redis-cli", call, state),
            Some(words) => may_change(&words.join(" ")),
        };
        if may_change && self.has_server(&state) {
            self.change_server(&call.display_name());
        }
        self.end_unknown("redis-cli", state)
    }

    /// Runs a program that sends its standard input to a server, or passes that input to a client as arguments.
    pub(super) fn run_sender(&mut self, program_name: &str, call: &Call, state: State) -> State {
        let arguments = call.known_arguments().map(|words| words.join(" "));
        let input = self.input(&state);
        let may_change = match (arguments, input.known()) {
            _ if input.is_empty() => false,
            (Some(arguments), Some(input)) => may_change(&format!("{arguments} {input}")),
            _ => true,
        };
        if may_change && self.has_server(&state) {
            self.change_server(program_name);
        }
        self.end_unknown(program_name, state)
    }
}

fn is_shutdown(word: &Text) -> bool {
    word.known().is_some_and(|word| word.eq_ignore_ascii_case("shutdown"))
}

/// Returns true if an `xargs` command starts a client such as `redis-cli`.
pub(super) fn starts_client(call: &Call) -> bool {
    let mut words = call.arguments().iter().filter_map(Text::known).filter(|word| !word.starts_with('-'));
    words.next().is_some_and(|word| base_name(word).ends_with("-cli"))
}

/// Returns true if a client reads from standard input: it has no command argument, or has `-x`, `-X` or `--pipe`.
fn reads_commands(arguments: &[&str]) -> bool {
    let mut arguments = arguments.iter();
    while let Some(word) = arguments.next() {
        match *word {
            "-x" | "-X" | "--pipe" => return true,
            word if WITH_VALUE.contains(&word) => drop(arguments.next()),
            word if word.starts_with('-') => {}
            _ => return arguments.any(|word| *word == "-x"),
        }
    }
    true
}

/// Returns true if a client with partly unknown arguments may send a command that reconfigures a server.
fn may_change_by_words(call: &Call) -> bool {
    let mut words = call.arguments().iter();
    while let Some(word) = words.next() {
        match word.known() {
            Some(option) if WITH_VALUE.contains(&option) => drop(words.next()),
            Some("-x" | "-X" | "--pipe" | "--eval") => return true,
            Some("--rdb" | "--functions-rdb") => return false,
            Some(option) if option.starts_with('-') => {}
            None if word.known_start().starts_with("--") => {}
            None => return true,
            Some(command) => {
                let command = command.to_ascii_lowercase();
                let subcommand = words.next().map(|word| word.known().map(str::to_ascii_lowercase));
                let read_only =
                    ["get", "resetstat", "help", "masters", "master", "ckquorum", "get-master-addr-by-name"];
                return match command.as_str() {
                    "config" | "sentinel" => {
                        !matches!(subcommand, Some(Some(word)) if read_only.contains(&word.as_str()))
                    }
                    _ => CHANGING.iter().any(|changing| changing.starts_with(&command)),
                };
            }
        }
    }
    true
}

fn may_change(commands: &str) -> bool {
    let commands = commands.to_ascii_lowercase();
    let mut settings = commands.match_indices("config").filter_map(|(index, name)| {
        let rest = commands.get(index + name.len()..)?.strip_prefix([' ', '\t'])?;
        rest.trim_start().strip_prefix("set")
    });
    if settings.any(|setting| !is_unrelated(setting)) {
        return true;
    }
    let commands = commands.split_whitespace().collect::<Vec<_>>().join(" ");
    // In the Redis protocol (RESP), each word is preceded by its length, so `set` follows `$3`.
    CHANGING.iter().any(|command| commands.contains(command)) || commands.contains("config $3 set")
}

/// Returns true if the text after `config set` sets a single directive that no rule reads.
pub(crate) fn is_unrelated(config_set_arguments: &str) -> bool {
    let command = config_set_arguments.split(['\n', ';', '|', '&', ')']).next().unwrap_or_default();
    let words = command.split(|letter: char| !(letter.is_ascii_alphanumeric() || "-_.".contains(letter)));
    let words: Vec<&str> = words.filter(|word| !word.is_empty()).collect();
    matches!(words.as_slice(), [name] | [name, _] if UNRELATED.iter().any(|directive| directive.eq_ignore_ascii_case(name)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn client_without_a_command_argument_reads_stdin() {
        for words in [&[][..], &["-h", "x", "-p", "6379"], &["--raw"], &["-a", "pw", "--no-auth-warning"], &["--pipe"]]
        {
            assert!(reads_commands(words), "{words:?}");
        }
        for words in [&["ping"][..], &["-h", "x", "ping"], &["-a", "pw", "info", "memory"]] {
            assert!(!reads_commands(words), "{words:?}");
        }
    }

    #[test]
    fn recognises_a_command_among_unknown_arguments() {
        let unknown = || Text::any(Needs::Budget);
        let changes =
            |words: Vec<Text>| may_change_by_words(&Call::program([vec!["redis-cli".into()], words].concat()));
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
            assert!(may_change(commands), "{commands}");
        }
        assert!(may_change("config set timeout 0 maxmemory 1gb"));
        assert!(may_change("config set timeout 0; redis-cli config set maxmemory 1gb"));
        for commands in [
            "ping",
            "CONFIG GET maxmemory",
            "set a b",
            "config set notify-keyspace-events Ex",
            "CONFIG SET notify-keyspace-events ''\nCONFIG SET timeout 0",
        ] {
            assert!(!may_change(commands), "{commands}");
        }
    }
}
