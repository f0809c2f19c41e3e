//! Finds the command that a wrapper program, such as `env`, `nice` or `gosu`, starts.

use super::call::Call;
use super::names::base_name;
use crate::shell::text::Text;

/// The command that a wrapper program, such as `env` or `gosu`, starts.
pub(super) enum Behind {
    /// The wrapped command begins at this word index.
    Command(usize),
    /// The wrapped command begins at word `start`, and `variables` are set for it, or unset if their value is `None`.
    Variables { at: usize, set: Vec<(String, Option<Text>)> },
    /// The wrapped command begins at word `start` in a reset environment, of which only `variables` are known.
    Cleared { at: usize, set: Vec<(String, Option<Text>)> },
    /// The wrapper runs the word at this index as a shell script.
    Script(usize),
    /// The wrapper's options are not understood, so the wrapped command is unknown.
    Unknown,
}

/// The command-line syntax of a wrapper program, which is needed to skip its options.
struct Wrapper {
    name: &'static str,
    /// The short and long options that take the next word as their value.
    with_value: &'static [&'static str],
    /// The number of words between the options and the wrapped command, such as a user or a duration.
    operands: usize,
}

const WRAPPERS: [Wrapper; 26] = [
    wrapper("nohup", &[], 0),
    wrapper("nice", &["-n", "--adjustment"], 0),
    wrapper("ionice", &["-c", "-n", "--class", "--classdata"], 0),
    wrapper("setsid", &[], 0),
    wrapper("stdbuf", &["-i", "-o", "-e", "--input", "--output", "--error"], 0),
    wrapper("timeout", &["-s", "-k", "--signal", "--kill-after"], 1),
    wrapper("time", &["-f", "-o"], 0),
    wrapper("tini", &["-p", "-e"], 0),
    wrapper("dumb-init", &["-r", "--rewrite"], 0),
    wrapper("catatonit", &[], 0),
    wrapper("gosu", &[], 1),
    wrapper("su-exec", &[], 1),
    wrapper("s6-setuidgid", &[], 1),
    wrapper("chpst", &["-u", "-U", "-b", "-e", "-m", "-d", "-o", "-p", "-f", "-c", "-t", "-l", "-L", "-/", "-n"], 0),
    wrapper(
        "setpriv",
        &[
            "--reuid",
            "--regid",
            "--groups",
            "--ruid",
            "--euid",
            "--rgid",
            "--egid",
            "--inh-caps",
            "--ambient-caps",
            "--bounding-set",
            "--securebits",
            "--pdeathsig",
            "--selinux-label",
            "--apparmor-profile",
        ],
        0,
    ),
    wrapper(
        "numactl",
        &[
            "-i",
            "-p",
            "-m",
            "-N",
            "-C",
            "-w",
            "--interleave",
            "--preferred",
            "--membind",
            "--cpunodebind",
            "--physcpubind",
        ],
        0,
    ),
    wrapper("taskset", &[], 1),
    wrapper("chrt", &[], 1),
    wrapper("chroot", &[], 1),
    wrapper("sudo", &["-u", "-g", "-E", "--user", "--group"], 0),
    wrapper("busybox", &[], 0),
    wrapper("toybox", &[], 0),
    wrapper("unbuffer", &[], 0),
    wrapper("prlimit", &[], 0),
    wrapper("unshare", &["-S", "-G", "--setuid", "--setgid"], 0),
    wrapper("flock", &["-w", "-E", "--wait", "--timeout", "--conflict-exit-code"], 1),
];

const fn wrapper(name: &'static str, with_value: &'static [&'static str], operands: usize) -> Wrapper {
    Wrapper { name, with_value, operand_count: operands }
}

/// Returns true if the program with this base name is known to start another command.
pub(crate) fn is_wrapper(program_name: &str) -> bool {
    matches!(program_name, "env" | "su" | "runuser" | "tini-static")
        || WRAPPERS.iter().any(|wrapper| wrapper.name == program_name)
}

/// Returns the command that `call` starts; `None` if the program is not a known wrapper.
pub(super) fn command_behind(call: &Call) -> Option<Behind> {
    let name = base_name(call.known(0)?);
    match name {
        "env" => Some(behind_env(call)),
        "runuser" if call.arguments().iter().any(|word| matches!(word.known(), Some("-u" | "--user"))) => {
            Some(wrapper("runuser", &["-u", "-g", "-G", "--user", "--group", "--supp-group"], 0).behind(call))
        }
        "su" | "runuser" => Some(behind_su(call)),
        "chroot" => Some(Behind::Unknown),
        _ => {
            let name = if name == "tini-static" { "tini" } else { name };
            let wrapper = WRAPPERS.iter().find(|wrapper| wrapper.name == name)?;
            Some(wrapper.behind(call))
        }
    }
}

impl Wrapper {
    fn behind(&self, call: &Call) -> Behind {
        let mut at = 1;
        while let Some(word) = call.words.get(at) {
            let Some(word) = word.known() else { return Behind::Unknown };
            if !word.starts_with('-') || word == "-" {
                break;
            }
            at += 1;
            if word == "--" {
                break;
            }
            at += usize::from(self.with_value.contains(&word));
        }
        let at = at + self.operands;
        if self.name == "flock" && matches!(call.known(at), Some("-c" | "--command")) {
            return Behind::Script(at + 1);
        }
        let options = call.words.get(1..at).unwrap_or_default();
        if self.name == "sudo" || options.iter().any(|word| self.resets_environment(word)) {
            return Behind::Cleared { start: at, set: Vec::new() };
        }
        Behind::Command(at)
    }

    fn resets_environment(&self, word: &Text) -> bool {
        matches!((self.name, word.known()), ("setpriv", Some("--reset-env")) | ("chpst", Some("-e")))
    }
}

/// Parses `env [-i] [-u NAME] [NAME=VALUE]… COMMAND`.
fn behind_env(call: &Call) -> Behind {
    let mut at = 1;
    let mut set = Vec::new();
    let mut is_cleared = false;
    while let Some(text) = call.words.get(at) {
        let start = text.known_start();
        match start.split_once('=') {
            Some((name, value)) if !start.starts_with('-') => {
                let mut rest = Text::from(value);
                for piece in text.pieces().iter().skip(1) {
                    rest.push_piece(piece);
                }
                set.push((name.to_owned(), Some(rest)));
                at += 1;
            }
            _ => match text.known() {
                Some("-u" | "--unset") => {
                    let Some(name) = call.known(at + 1) else { return Behind::Unknown };
                    set.push((name.to_owned(), None));
                    at += 2;
                }
                Some("-" | "-i" | "--ignore-environment") => {
                    is_cleared = true;
                    at += 1;
                }
                Some("--") => at += 1,
                Some(word) if word.starts_with("-u") || word.starts_with("--unset=") => {
                    let name = word.strip_prefix("--unset=").or_else(|| word.strip_prefix("-u"));
                    set.push((name.unwrap_or_default().to_owned(), None));
                    at += 1;
                }
                Some(word) if word.starts_with('-') => return Behind::Unknown,
                Some(_) => break,
                None => return Behind::Unknown,
            },
        }
    }
    if is_cleared { Behind::Cleared { at, variables: set } } else { Behind::Variables { at, variables: set } }
}

/// Parses `su USER -c SCRIPT`.
fn behind_su(call: &Call) -> Behind {
    if call.arguments().iter().any(is_login_option) {
        return Behind::Unknown;
    }
    let option_index = call.words.iter().position(|word| matches!(word.known(), Some("-c" | "--command")));
    match option_index {
        Some(option_index) => Behind::Script(option_index + 1),
        None => Behind::Unknown,
    }
}

fn is_login_option(word: &Text) -> bool {
    matches!(word.known(), Some("-" | "-l" | "--login"))
}
