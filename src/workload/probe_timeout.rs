//! Finds the timeout in a probe's own command, including an inline shell script: `timeout 1 redis-cli ping`, or the
//! only argument of Bitnami's scripts, as in `/health/ping_readiness_local.sh 1`.

use crate::kubernetes::Pointer;
use crate::shell::base_name;

/// The characters that separate the commands of a shell script.
const OPERATORS: &str = ";|&(){}`\n";
/// The maximum size in bytes of a command that is searched for a timeout. The work budget does not cover the search,
/// which is repeated after each fix.
pub(super) const MAX_BYTES: usize = 64 << 10;
/// The maximum number of timeouts that are compared in one command, since each costs a copy of the command.
const MAX_TIMEOUTS: usize = 16;

/// A timeout inside a probe's command, as opposed to the probe's `timeoutSeconds`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InnerTimeout {
    /// The timeout in seconds.
    pub(crate) seconds: i64,
    /// Where the timeout is written.
    pub(crate) place: TimeoutPlace,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum TimeoutPlace {
    /// A string of the workload, with the text around the number, such as `timeout ` and ` redis-cli ping`.
    Field { at: Pointer, before: String, after: String },
    /// The mounted script at this path, in which no patch of the workload can raise the timeout.
    Script(String),
}

impl InnerTimeout {
    /// Returns the field that contains the timeout, and its text with `seconds` instead; `None` for a mounted script.
    pub(crate) fn raised(&self, seconds: i64) -> Option<(Pointer, String)> {
        match &self.place {
            TimeoutPlace::Field { at, before, after } => Some((at.clone(), format!("{before}{seconds}{after}"))),
            TimeoutPlace::Script(_) => None,
        }
    }

    /// Returns the path of the mounted script that contains the timeout; `None` if a field contains it.
    pub(crate) fn mounted_script_path(&self) -> Option<&str> {
        match &self.place {
            TimeoutPlace::Script(path) => Some(path),
            TimeoutPlace::Field { .. } => None,
        }
    }
}

/// The result of searching a probe's command for a timeout.
pub(super) enum CommandTimeout {
    /// The command contains no timeout.
    Unlimited,
    /// The shortest timeout in the command.
    Limited(InnerTimeout),
    /// The command may have a timeout, but its value can't be determined.
    Unreadable,
}

/// Finds the shortest timeout in a probe's command. `command_at` is the command's path in the object.
pub(super) fn find_shortest_timeout_in_probe_command(command: &[String], command_at: &Pointer) -> CommandTimeout {
    if command.iter().map(|word| 1 + word.len()).sum::<usize>() > MAX_BYTES {
        return CommandTimeout::Unreadable;
    }
    let tokens = split_probe_command_into_shell_words(command);
    // A loop may run `timeout` many times, so the total time is unknown.
    if has_shell_loop(&tokens) && tokens.iter().any(|token| base_name(token.text) == "timeout") {
        return CommandTimeout::Unreadable;
    }
    let mut shortest: Option<InnerTimeout> = None;
    let (mut is_unread, mut timeout_count) = (false, 0);
    for (index, token) in tokens.iter().enumerate().filter(|(_, token)| token.is_command) {
        let following = tokens.get(index + 1..).unwrap_or_default();
        let limit = match base_name(token.text) {
            "timeout" => find_duration_argument(following),
            script if is_bitnami_ping_script(script) => following.first(),
            _ => continue,
        };
        timeout_count += 1;
        if timeout_count > MAX_TIMEOUTS {
            return CommandTimeout::Unreadable;
        }
        match limit
            .filter(|limit| !limit.is_command)
            .and_then(|limit| limit.parse_as_timeout_duration(command, command_at))
        {
            None => is_unread = true,
            Some(limit) if limit.seconds == 0 => {} // A duration of 0 disables the timeout.
            Some(limit) if shortest.as_ref().is_some_and(|shortest| shortest.seconds <= limit.seconds) => {}
            Some(limit) => shortest = Some(limit),
        }
    }
    match shortest {
        Some(limit) => CommandTimeout::Limited(limit),
        None if is_unread => CommandTimeout::Unreadable,
        None => CommandTimeout::Unlimited,
    }
}

pub(super) fn has_shell_loop(tokens: &[CommandToken]) -> bool {
    tokens.iter().any(|token| token.is_command && matches!(token.text, "for" | "while" | "until"))
}

/// Returns true if a script is named like Bitnami's ping scripts, whose only argument is the timeout.
pub(super) fn is_bitnami_ping_script(name: &str) -> bool {
    name.starts_with("ping_") && name.ends_with(".sh")
}

/// Returns the duration among the arguments of the program `timeout`, skipping its options; `None` if there is none.
/// Old Busybox versions take the duration after `-t`.
pub(super) fn find_duration_argument<'t, 'a>(
    timeout_arguments: &'t [CommandToken<'a>],
) -> Option<&'t CommandToken<'a>> {
    let mut timeout_arguments = timeout_arguments.iter();
    loop {
        let word = timeout_arguments.next()?;
        match word.text {
            "-t" => return timeout_arguments.next(),
            "-s" | "-k" | "--signal" | "--kill-after" => drop(timeout_arguments.next()),
            option if option.starts_with('-') => {}
            _ => return Some(word),
        }
    }
}

/// A shell word of a probe's command, or of an inline script in one of the command's arguments.
pub(super) struct CommandToken<'a> {
    pub(super) text: &'a str,
    /// The index of the command's argument that contains this token.
    argument_index: usize,
    /// The byte offset at which this token starts within its entry of the probe's `exec.command`.
    pub(super) start: usize,
    /// True if the token is a program name rather than an argument.
    pub(super) is_command: bool,
}

impl CommandToken<'_> {
    /// Parses this token as a duration: a number of seconds, or a number with the unit `s`, `m` or `h`.
    pub(super) fn parse_as_timeout_duration(&self, command: &[String], command_at: &Pointer) -> Option<InnerTimeout> {
        let unit = self.text.chars().next_back().filter(char::is_ascii_alphabetic);
        let number = self.text.strip_suffix(|last: char| Some(last) == unit).unwrap_or(self.text);
        let factor = match unit {
            None | Some('s') => 1.0,
            Some('m') => 60.0,
            Some('h') => 3600.0,
            Some(_) => return None,
        };
        if !number.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.') {
            return None;
        }
        let seconds = number.parse::<f64>().ok()? * factor;
        let (before, from_token) = command.get(self.argument_index)?.split_at_checked(self.start)?;
        let rest = from_token.get(self.text.len()..)?;
        let unit = if unit == Some('s') { "s" } else { "" };
        #[expect(clippy::cast_possible_truncation, reason = "more seconds than fit are as good as the most that do")]
        let seconds = seconds.ceil() as i64;
        let at = command_at.key(self.argument_index);
        let place = TimeoutPlace::Field { at, before: before.to_owned(), after: format!("{unit}{rest}") };
        Some(InnerTimeout { seconds, place })
    }
}

/// Splits a probe's `exec.command` into shell words, including the words inside a `sh -c` script.
pub(super) fn split_probe_command_into_shell_words(command: &[String]) -> Vec<CommandToken<'_>> {
    let mut tokens: Vec<CommandToken> = Vec::new();
    for (word, text) in command.iter().enumerate() {
        let expects_command = tokens.last().is_none_or(|last| is_next_word_a_program_name(last.text));
        if expects_command && text.contains(char::is_whitespace) {
            append_script_tokens(&mut tokens, word, text);
        } else {
            tokens.push(CommandToken { text, argument_index: word, start: 0, is_command: expects_command });
        }
    }
    tokens
}

fn append_script_tokens<'a>(tokens: &mut Vec<CommandToken<'a>>, argument_index: usize, script: &'a str) {
    let mut is_command = true;
    let mut start = 0;
    for (at, letter) in
        script.char_indices().chain([(script.len(), '\n')]).filter(|(_, letter)| is_shell_word_delimiter(*letter))
    {
        if let Some(text) = script.get(start..at).filter(|text| !text.is_empty()) {
            tokens.push(CommandToken { text, argument_index, start, is_command });
            is_command = is_next_word_a_program_name(text);
        }
        is_command |= OPERATORS.contains(letter);
        start = at + letter.len_utf8();
    }
}

fn is_shell_word_delimiter(letter: char) -> bool {
    letter.is_whitespace() || OPERATORS.contains(letter) || "'\"".contains(letter)
}

/// Returns true if the next word after `word` is a program name, as after `exec`, `then`, `-c` or `A=1`.
fn is_next_word_a_program_name(word: &str) -> bool {
    const WORDS: [&str; 15] = [
        "exec", "env", "nice", "nohup", "command", "sudo", "eval", "if", "then", "else", "elif", "while", "until",
        "do", "!",
    ];
    let is_assignment = !word.starts_with('-') && word.contains('=');
    WORDS.contains(&base_name(word)) || (word.starts_with('-') && word.ends_with('c')) || word == "--" || is_assignment
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(command: &[&str]) -> CommandTimeout {
        let command: Vec<String> = command.iter().map(|word| (*word).to_owned()).collect();
        find_shortest_timeout_in_probe_command(&command, &Pointer::new("/command"))
    }

    /// Returns the timeout in seconds, the path of its argument, and that argument with the timeout raised to 5 s.
    #[track_caller]
    fn expect_timeout(command: &[&str]) -> (i64, String, String) {
        let CommandTimeout::Limited(limit) = read(command) else { panic!("{command:?} has no limit") };
        let (at, text) = limit.raised(5).unwrap();
        (limit.seconds, at.to_string(), text)
    }

    #[test]
    fn finds_the_timeout_in_commands_and_inline_scripts() {
        let script = |script: &str| expect_timeout(&["sh", "-c", script]);
        for (text, seconds, raised) in [
            ("timeout 1 redis-cli ping | grep PONG", 1, "timeout 5 redis-cli ping | grep PONG"),
            ("timeout -s 3 1 redis-cli ping", 1, "timeout -s 3 5 redis-cli ping"),
            ("timeout -k5 --signal=KILL 2s redis-cli ping", 2, "timeout -k5 --signal=KILL 5s redis-cli ping"),
            ("timeout -t 3 redis-cli ping", 3, "timeout -t 5 redis-cli ping"),
            ("[ \"$(timeout 1 redis-cli ping)\" = PONG ]", 1, "[ \"$(timeout 5 redis-cli ping)\" = PONG ]"),
            ("set -e\nexec /usr/bin/timeout 0.5 redis-cli ping", 1, "set -e\nexec /usr/bin/timeout 5 redis-cli ping"),
            ("timeout 9 a; timeout 2 b", 2, "timeout 9 a; timeout 5 b"),
            ("/health/ping_readiness_local.sh 1", 1, "/health/ping_readiness_local.sh 5"),
            ("A=1 timeout 1m redis-cli ping", 60, "A=1 timeout 5 redis-cli ping"),
        ] {
            assert_eq!(script(text), (seconds, "/command/2".to_owned(), raised.to_owned()), "{text}");
        }
        assert_eq!(
            expect_timeout(&["timeout", "3s", "redis-cli", "ping"]),
            (3, "/command/1".to_owned(), "5s".to_owned())
        );
        assert_eq!(expect_timeout(&["/health/ping_liveness_local.sh", "1"]).1, "/command/1");
    }

    #[test]
    fn ignores_lookalikes_and_reports_unreadable_timeouts() {
        for script in ["redis-cli config get timeout | grep 0", "timeout 0 redis-cli ping", "echo 'no timeout 1'"] {
            assert!(matches!(read(&["sh", "-c", script]), CommandTimeout::Unlimited), "{script}");
        }
        assert!(matches!(read(&["redis-cli", "config", "get", "timeout"]), CommandTimeout::Unlimited));
        for script in ["timeout $LIMIT redis-cli ping", "timeout", "/ping_a.sh; redis-cli ping"] {
            assert!(matches!(read(&["sh", "-c", script]), CommandTimeout::Unreadable), "{script}");
        }
    }
}
