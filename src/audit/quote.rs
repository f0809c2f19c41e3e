//! Messages of Kubernetes as an audit shows them: one bounded line without passwords.

use crate::kubernetes::printable;

const MAX_CHARS: usize = 400;

/// Texts that may precede a password: a runtime quotes the command that it can't run, and a driver its mount options.
const BEFORE_SECRET: [&str; 16] = [
    "requirepass ",
    "masterauth ",
    "primaryauth ",
    "--pass",
    "--user ",
    "auth-pass ",
    " -a ",
    "auth=",
    "key=",
    "pass=",
    "passwd=",
    "password=",
    "password:",
    "password\":",
    "secret=",
    "token=",
];

/// The first words of Redis' errors, causes before their effects: a wrong password is followed by `NOAUTH`.
const ERROR_CODES: [&str; 12] = [
    "WRONGPASS",
    "NOAUTH",
    "NOPERM",
    "DENIED",
    "LOADING",
    "MASTERDOWN",
    "CLUSTERDOWN",
    "NOQUORUM",
    "MISCONF",
    "READONLY",
    "BUSY",
    "OOM",
];

/// Returns a message on one line. It ends where a password may begin.
pub(super) fn quote(message: &str) -> String {
    let line = printable(message).split_whitespace().collect::<Vec<_>>().join(" ");
    let lowercase = line.to_ascii_lowercase();
    let mut ends = Vec::from_iter(line.char_indices().nth(MAX_CHARS).map(|(index, _)| index));
    for sign in BEFORE_SECRET {
        ends.extend(lowercase.find(sign).map(|index| index + sign.len()));
    }
    ends.extend(find_inside(&line, "://", ' ', '@').map(|(start, _)| start));
    // A whole command line or script that was given as the name of a program.
    ends.extend(find_inside(&line, "exec: \"", '"', ' ').map(|(_, blank)| blank));
    match ends.into_iter().min() {
        Some(end) => format!("{}…", line.get(..end).unwrap_or_default()),
        None => line,
    }
}

/// Finds the first text between `opening` and `closing` that holds `wanted`. Returns the positions of its start and of `wanted`.
fn find_inside(line: &str, opening: &str, closing: char, wanted: char) -> Option<(usize, usize)> {
    for (index, _) in line.match_indices(opening).take(MAX_CHARS) {
        let start = index + opening.len();
        if let Some(offset) = line.get(start..)?.split(closing).next()?.find(wanted) {
            return Some((start, start + offset));
        }
    }
    None
}

/// Finds Redis' error code in a probe's output. No other part of that is shown, since it may hold a password.
pub(super) fn find_error_code(output: &str) -> Option<&'static str> {
    let words: Vec<&str> = output.split(|letter: char| !letter.is_ascii_alphanumeric()).collect();
    ERROR_CODES.into_iter().chain(["ERR"]).find(|code| words.contains(code))
}
