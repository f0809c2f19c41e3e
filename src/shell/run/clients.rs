//! What changes a server while it runs: clients that are given commands as words or on their standard input.

use super::call::Call;
use super::interpreter::Interpreter;
use super::names::base_name;
use super::state::State;
use crate::needs::Needs;
use crate::shell::text::Text;

/// Commands that change the configuration, or that may.
const CHANGING: [&str; 8] =
    ["config rewrite", "sentinel set", "eval", "script", "function", "fcall", "debug", "module"];

/// Directives that no rule asks for, and that people set while a server runs.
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

/// Options of `redis-cli` that take the next word. Source: `parseOptions` of `redis-cli.c`, Redis 8.2 and Valkey 9.0.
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

/// Programs that send what they read to a port.
pub(super) const SENDERS: [&str; 5] = ["nc", "ncat", "netcat", "socat", "telnet"];

impl Interpreter<'_> {
    pub(super) fn change_server(&mut self, name: &str) {
        self.outcome.changes.get_or_insert_with(|| Needs::answer("what `{}` sets while the server runs").with(name));
    }

    /// Whether a server may run that what happens here could change.
    pub(super) fn has_server(&self, state: &State) -> bool {
        self.beside > 0 || state.has_server
    }

    /// A client can change the configuration of a server that runs, or end it.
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
            self.change_server(&call.name());
        }
        self.end_unknown("redis-cli", state)
    }

    /// A program that sends what it reads to a server, or makes words of a client of it.
    pub(super) fn run_sender(&mut self, name: &str, call: &Call, state: State) -> State {
        let said = call.known_arguments().map(|words| words.join(" "));
        let input = self.input(&state);
        let may_change = match (said, input.known()) {
            _ if input.is_empty() => false,
            (Some(said), Some(input)) => may_change(&format!("{said} {input}")),
            _ => true,
        };
        if may_change && self.has_server(&state) {
            self.change_server(name);
        }
        self.end_unknown(name, state)
    }
}

fn is_shutdown(word: &Text) -> bool {
    word.known().is_some_and(|word| word.eq_ignore_ascii_case("shutdown"))
}

/// Whether `xargs` starts a client.
pub(super) fn starts_client(call: &Call) -> bool {
    let mut words = call.arguments().iter().filter_map(Text::known).filter(|word| !word.starts_with('-'));
    words.next().is_some_and(|word| base_name(word).ends_with("-cli"))
}

/// Whether a client reads its commands from its standard input: it is given options only, or an option says so.
fn reads_commands(words: &[&str]) -> bool {
    let mut words = words.iter();
    while let Some(word) = words.next() {
        match *word {
            "-x" | "-X" | "--pipe" => return true,
            word if WITH_VALUE.contains(&word) => drop(words.next()),
            word if word.starts_with('-') => {}
            _ => return words.any(|word| *word == "-x"),
        }
    }
    true
}

/// Whether a client of whose words some are not known may be given a command that changes a server.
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
                let of_command = words.next().map(|word| word.known().map(str::to_ascii_lowercase));
                let reads = ["get", "resetstat", "help", "masters", "master", "ckquorum", "get-master-addr-by-name"];
                return match command.as_str() {
                    "config" | "sentinel" => !matches!(of_command, Some(Some(word)) if reads.contains(&word.as_str())),
                    _ => CHANGING.iter().any(|changing| changing.starts_with(&command)),
                };
            }
        }
    }
    true
}

fn may_change(said: &str) -> bool {
    let said = said.to_ascii_lowercase();
    let mut settings = said.match_indices("config").filter_map(|(at, name)| {
        let behind = said.get(at + name.len()..)?.strip_prefix([' ', '\t'])?;
        behind.trim_start().strip_prefix("set")
    });
    if settings.any(|setting| !is_unrelated(setting)) {
        return true;
    }
    let said = said.split_whitespace().collect::<Vec<_>>().join(" ");
    // The protocol itself has each word on a line of its own, behind its length.
    CHANGING.iter().any(|command| said.contains(command)) || said.contains("config $3 set")
}

/// Whether the text after `config set` sets a single directive that no rule reads.
pub(crate) fn is_unrelated(setting: &str) -> bool {
    let command = setting.split(['\n', ';', '|', '&', ')']).next().unwrap_or_default();
    let words = command.split(|letter: char| !(letter.is_ascii_alphanumeric() || "-_.".contains(letter)));
    let words: Vec<&str> = words.filter(|word| !word.is_empty()).collect();
    matches!(words.as_slice(), [name] | [name, _] if UNRELATED.iter().any(|own| own.eq_ignore_ascii_case(name)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_client_is_given_its_commands_as_words_or_reads_them() {
        for words in [&[][..], &["-h", "x", "-p", "6379"], &["--raw"], &["-a", "pw", "--no-auth-warning"], &["--pipe"]]
        {
            assert!(reads_commands(words), "{words:?}");
        }
        for words in [&["ping"][..], &["-h", "x", "ping"], &["-a", "pw", "info", "memory"]] {
            assert!(!reads_commands(words), "{words:?}");
        }
    }

    #[test]
    fn a_command_is_recognised_among_words_that_are_not_known() {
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
        for said in ["CONFIG SET maxmemory 1gb", "ping\nconfig  set save ''", "*4\r\n$6\r\nCONFIG\r\n$3\r\nSET\r\n"] {
            assert!(may_change(said), "{said}");
        }
        assert!(may_change("config set timeout 0 maxmemory 1gb"));
        assert!(may_change("config set timeout 0; redis-cli config set maxmemory 1gb"));
        for said in [
            "ping",
            "CONFIG GET maxmemory",
            "set a b",
            "config set notify-keyspace-events Ex",
            "CONFIG SET notify-keyspace-events ''\nCONFIG SET timeout 0",
        ] {
            assert!(!may_change(said), "{said}");
        }
    }
}
