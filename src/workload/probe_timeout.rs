//! The time limit that a probe's own command carries, also inside a script for a shell: `timeout 1 redis-cli ping`, or
//! the one argument of Bitnami's scripts, `/health/ping_readiness_local.sh 1`.

use crate::kubernetes::Pointer;
use crate::shell::base_name;

/// What separates the commands of a script.
const OPERATORS: &str = ";|&(){}`\n";
/// Bytes of a command that is searched for a time limit. No budget counts this, and it is done again after each fix.
pub(super) const MAX_BYTES: usize = 64 << 10;
/// Time limits in it that are compared: each takes a copy of the command.
const MAX_LIMITS: usize = 16;

/// The time limit inside a probe's command.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InnerTimeout {
    /// In seconds.
    pub seconds: i64,
    /// The command word that holds it, as a pointer; the root where a mounted script holds it.
    pub at: Pointer,
    /// That word before the number, or the path of that script.
    pub before: String,
    /// That word behind the number.
    pub after: String,
}

impl InnerTimeout {
    /// The command word with another number of seconds in it.
    #[must_use]
    pub fn raised(&self, seconds: i64) -> String {
        format!("{}{seconds}{}", self.before, self.after)
    }

    /// A limit that is written in a mounted script, where no patch of the workload can raise it.
    pub(super) fn in_script(path: &str, seconds: i64) -> Self {
        Self { seconds, at: Pointer::root(), before: path.to_owned(), after: String::new() }
    }

    /// The path of the mounted script that holds it; `None` if the command does.
    pub(crate) fn script(&self) -> Option<&str> {
        (self.at == Pointer::root()).then_some(&self.before)
    }
}

/// What a command says of its own time limit.
pub(super) enum Inner {
    /// It has none that is written there.
    Unlimited,
    /// The shortest that it has.
    Limited(InnerTimeout),
    /// It has one that can't be read.
    Unread,
}

/// The time limit inside a command whose words are at `at`.
pub(super) fn find_inner_timeout(command: &[String], at: &Pointer) -> Inner {
    if command.iter().map(|word| 1 + word.len()).sum::<usize>() > MAX_BYTES {
        return Inner::Unread;
    }
    let tokens = read_tokens(command);
    // Several commands with a limit each take their time one after the other: how long in all is not known.
    if has_loop(&tokens) && tokens.iter().any(|token| base_name(token.text) == "timeout") {
        return Inner::Unread;
    }
    let mut shortest: Option<InnerTimeout> = None;
    let (mut is_unread, mut limits) = (false, 0);
    for (index, token) in tokens.iter().enumerate().filter(|(_, token)| token.is_command) {
        let behind = tokens.get(index + 1..).unwrap_or_default();
        let limit = match base_name(token.text) {
            "timeout" => find_duration(behind),
            script if is_ping_script(script) => behind.first(),
            _ => continue,
        };
        limits += 1;
        if limits > MAX_LIMITS {
            return Inner::Unread;
        }
        match limit.filter(|limit| !limit.is_command).and_then(|limit| limit.read_timeout(command, at)) {
            None => is_unread = true,
            Some(limit) if limit.seconds == 0 => {} // It turns the limit off.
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

/// Whether a script is named like Bitnami's, whose one argument is the limit.
pub(super) fn is_ping_script(name: &str) -> bool {
    name.starts_with("ping_") && name.ends_with(".sh")
}

/// The duration that `timeout` is given, behind its options. Old versions of Busybox have it behind `-t`.
pub(super) fn find_duration<'t, 'a>(words: &'t [Token<'a>]) -> Option<&'t Token<'a>> {
    let mut words = words.iter();
    loop {
        let word = words.next()?;
        match word.text {
            "-t" => return words.next(),
            "-s" | "-k" | "--signal" | "--kill-after" => drop(words.next()),
            option if option.starts_with('-') => {}
            _ => return Some(word),
        }
    }
}

/// A word of a command, or of a script in one of its words.
pub(super) struct Token<'a> {
    pub(super) text: &'a str,
    /// The command word that contains it, and its position.
    word: usize,
    pub(super) start: usize,
    /// Whether this position holds a program rather than an argument.
    pub(super) is_command: bool,
}

impl Token<'_> {
    /// The time limit that it is: a number of seconds, or one with a unit.
    pub(super) fn read_timeout(&self, command: &[String], at: &Pointer) -> Option<InnerTimeout> {
        let unit = self.text.chars().next_back().filter(char::is_ascii_alphabetic);
        let number = self.text.strip_suffix(|last: char| Some(last) == unit).unwrap_or(self.text);
        let factor = match unit {
            None | Some('s') => 1.0,
            Some('m') => 60.0,
            Some('h') => 3600.0,
            Some(_) => return None,
        };
        let is_number = number.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.');
        let seconds = number.parse::<f64>().ok().filter(|_| is_number)? * factor;
        let (before, behind) = command.get(self.word)?.split_at_checked(self.start)?;
        let rest = behind.get(self.text.len()..)?;
        let unit = if unit == Some('s') { "s" } else { "" };
        #[expect(clippy::cast_possible_truncation, reason = "more seconds than fit are as good as the most that do")]
        let seconds = seconds.ceil() as i64;
        Some(InnerTimeout { seconds, at: at.key(self.word), before: before.to_owned(), after: format!("{unit}{rest}") })
    }
}

/// The words of a command, with those of the scripts in it.
pub(super) fn read_tokens(command: &[String]) -> Vec<Token<'_>> {
    let mut tokens: Vec<Token> = Vec::new();
    for (word, text) in command.iter().enumerate() {
        let leads = tokens.last().is_none_or(|last| leads_to_command(last.text));
        if leads && text.contains(char::is_whitespace) {
            add_script(&mut tokens, word, text);
        } else {
            tokens.push(Token { text, word, start: 0, is_command: leads });
        }
    }
    tokens
}

fn add_script<'a>(tokens: &mut Vec<Token<'a>>, word: usize, script: &'a str) {
    let mut is_command = true;
    let mut start = 0;
    for (at, letter) in script.char_indices().chain([(script.len(), '\n')]).filter(|(_, letter)| ends_word(*letter)) {
        if let Some(text) = script.get(start..at).filter(|text| !text.is_empty()) {
            tokens.push(Token { text, word, start, is_command });
            is_command = leads_to_command(text);
        }
        is_command |= OPERATORS.contains(letter);
        start = at + letter.len_utf8();
    }
}

fn ends_word(letter: char) -> bool {
    letter.is_whitespace() || OPERATORS.contains(letter) || "'\"".contains(letter)
}

/// Whether a program comes behind a word: `exec`, `then`, `-c`, `A=1`.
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

    /// The limit, the word that contains it, and that word with 5 seconds.
    #[track_caller]
    fn limit(command: &[&str]) -> (i64, String, String) {
        let Inner::Limited(limit) = read(command) else { panic!("{command:?} has no limit") };
        (limit.seconds, limit.at.to_string(), limit.raised(5))
    }

    #[test]
    fn the_limit_is_found_wherever_it_appears() {
        let script = |script: &str| limit(&["sh", "-c", script]);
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
        assert_eq!(limit(&["timeout", "3s", "redis-cli", "ping"]), (3, "/command/1".to_owned(), "5s".to_owned()));
        assert_eq!(limit(&["/health/ping_liveness_local.sh", "1"]).1, "/command/1");
    }

    #[test]
    fn what_is_no_limit_is_not_taken_for_one() {
        for script in ["redis-cli config get timeout | grep 0", "timeout 0 redis-cli ping", "echo 'no timeout 1'"] {
            assert!(matches!(read(&["sh", "-c", script]), Inner::Unlimited), "{script}");
        }
        assert!(matches!(read(&["redis-cli", "config", "get", "timeout"]), Inner::Unlimited));
        for script in ["timeout $LIMIT redis-cli ping", "timeout", "/ping_a.sh; redis-cli ping"] {
            assert!(matches!(read(&["sh", "-c", script]), Inner::Unread), "{script}");
        }
    }
}
