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
const MAX_LIMITS: usize = 16;

/// A timeout inside a probe's command, as opposed to the probe's `timeoutSeconds`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InnerTimeout {
    /// The timeout in seconds.
    pub seconds: i64,
    /// The path of the command's argument that contains the timeout; the root if a mounted script contains it.
    pub at: Pointer,
    /// The argument's text before the number, or the path of the mounted script that contains the timeout.
    pub before: String,
    /// The argument's text after the number.
    pub after: String,
}

impl InnerTimeout {
    /// Returns the command's argument with the timeout replaced by `seconds`.
    #[must_use]
    pub fn raised(&self, seconds: i64) -> String {
        format!("{}{seconds}{}", self.before, self.after)
    }

    /// Returns a timeout that is written in a mounted script, so that no patch of the workload can raise it.
    pub(super) fn in_script(path: &str, seconds: i64) -> Self {
        Self { seconds, at: Pointer::root(), before: path.to_owned(), after: String::new() }
    }

    /// Returns the path of the mounted script that contains the timeout; `None` if the probe's command contains it.
    pub(crate) fn script(&self) -> Option<&str> {
        (self.at == Pointer::root()).then_some(&self.before)
    }
}

/// The result of searching a probe's command for a timeout.
pub(super) enum Inner {
    /// The command contains no timeout.
    Unlimited,
    /// The shortest timeout in the command.
    Limited(InnerTimeout),
    /// The command may have a timeout, but its value can't be determined.
    Unread,
}

/// Finds the shortest timeout in a probe's command. `command_at` is the command's path in the object.
pub(super) fn find_inner_timeout(command: &[String], command_at: &Pointer) -> Inner {
    if command.iter().map(|word| 1 + word.len()).sum::<usize>() > MAX_BYTES {
        return Inner::Unread;
    }
    let tokens = read_tokens(command);
    // A loop may run `timeout` many times, so the total time is unknown.
    if has_loop(&tokens) && tokens.iter().any(|token| base_name(token.text) == "timeout") {
        return Inner::Unread;
    }
    let mut shortest: Option<InnerTimeout> = None;
    let (mut is_unread, mut timeout_count) = (false, 0);
    for (index, token) in tokens.iter().enumerate().filter(|(_, token)| token.is_command) {
        let following = tokens.get(index + 1..).unwrap_or_default();
        let limit = match base_name(token.text) {
            "timeout" => find_duration(following),
            script if is_ping_script(script) => following.first(),
            _ => continue,
        };
        timeout_count += 1;
        if timeout_count > MAX_LIMITS {
            return Inner::Unread;
        }
        match limit.filter(|limit| !limit.is_command).and_then(|limit| limit.read_timeout(command, command_at)) {
            None => is_unread = true,
            Some(limit) if limit.seconds == 0 => {} // A duration of 0 disables the timeout.
            Some(limit) if shortest.as_ref().is_some_and(|shortest| shortest.seconds <= limit.seconds) => {}
            Some(limit) => shortest = Some(limit),
        }
    }
    match shortest {
        Some(limit) => Inner::Limited(limit),
        None if is_unread => Inner::Unread,
        None => Inner::Unlimited,
    }
}

pub(super) fn has_loop(tokens: &[Token]) -> bool {
    tokens.iter().any(|token| token.is_command && matches!(token.text, "for" | "while" | "until"))
}

/// Returns true if a script is named like Bitnami's ping scripts, whose only argument is the timeout.
pub(super) fn is_ping_script(name: &str) -> bool {
    name.starts_with("ping_") && name.ends_with(".sh")
}

/// Returns the duration among the arguments of `timeout`, skipping its options. Old Busybox versions take it after
/// `-t`.
pub(super) fn find_duration<'t, 'a>(timeout_arguments: &'t [Token<'a>]) -> Option<&'t Token<'a>> {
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
pub(super) struct Token<'a> {
    pub(super) text: &'a str,
    /// The index of the command's argument that contains this token.
    word: usize,
    /// The token's byte offset within its argument.
    pub(super) start: usize,
    /// True if the token is a program name rather than an argument.
    pub(super) is_command: bool,
}

impl Token<'_> {
    /// Parses this token as a duration: a number of seconds, or a number with the unit `s`, `m` or `h`.
    pub(super) fn read_timeout(&self, command: &[String], command_at: &Pointer) -> Option<InnerTimeout> {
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
        let (before, from_token) = command.get(self.word)?.split_at_checked(self.start)?;
        let rest = from_token.get(self.text.len()..)?;
        let unit = if unit == Some('s') { "s" } else { "" };
        #[expect(clippy::cast_possible_truncation, reason = "more seconds than fit are as good as the most that do")]
        let seconds = seconds.ceil() as i64;
        Some(InnerTimeout {
            seconds,
            at: command_at.key(self.word),
            before: before.to_owned(),
            after: format!("{unit}{rest}"),
        })
    }
}

/// Splits a command into tokens, including the words of inline scripts.
pub(super) fn read_tokens(command: &[String]) -> Vec<Token<'_>> {
    let mut tokens: Vec<Token> = Vec::new();
    for (word, text) in command.iter().enumerate() {
        let expects_command = tokens.last().is_none_or(|last| leads_to_command(last.text));
        if expects_command && text.contains(char::is_whitespace) {
            add_script(&mut tokens, word, text);
        } else {
            tokens.push(Token { text, argument_index: word, start: 0, is_command: expects_command });
        }
    }
    tokens
}

fn add_script<'a>(tokens: &mut Vec<Token<'a>>, argument_index: usize, script: &'a str) {
    let mut is_command = true;
    let mut start = 0;
    for (at, letter) in script.char_indices().chain([(script.len(), '\n')]).filter(|(_, letter)| ends_word(*letter)) {
        if let Some(text) = script.get(start..at).filter(|text| !text.is_empty()) {
            tokens.push(Token { text, argument_index, start, is_command });
            is_command = leads_to_command(text);
        }
        is_command |= OPERATORS.contains(letter);
        start = at + letter.len_utf8();
    }
}

fn ends_word(letter: char) -> bool {
    letter.is_whitespace() || OPERATORS.contains(letter) || "'\"".contains(letter)
}

/// Returns true if the next word after `word` is a program name, as after `exec`, `then`, `-c` or `A=1`.
fn leads_to_command(word: &str) -> bool {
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

    fn read(command: &[&str]) -> Inner {
        let command: Vec<String> = command.iter().map(|word| (*word).to_owned()).collect();
        find_inner_timeout(&command, &Pointer::new("/command"))
    }

    /// Returns the timeout in seconds, the path of its argument, and that argument with the timeout raised to 5 s.
    #[track_caller]
    fn expect_timeout(command: &[&str]) -> (i64, String, String) {
        let Inner::Limited(limit) = read(command) else { panic!("{command:?} has no limit") };
        (limit.seconds, limit.at.to_string(), limit.raised(5))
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
            assert!(matches!(read(&["sh", "-c", script]), Inner::Unlimited), "{script}");
        }
        assert!(matches!(read(&["redis-cli", "config", "get", "timeout"]), Inner::Unlimited));
        for script in ["timeout $LIMIT redis-cli ping", "timeout", "/ping_a.sh; redis-cli ping"] {
            assert!(matches!(read(&["sh", "-c", script]), Inner::Unread), "{script}");
        }
    }
}
