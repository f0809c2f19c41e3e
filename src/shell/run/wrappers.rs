//! Finds the command that a wrapper program, such as `env`, `nice` or `gosu`, starts.

use super::call::ExpandedCommand;
use super::names::base_name;
use crate::shell::text::PartialText;

/// The command that a wrapper program, such as `env` or `gosu`, starts.
pub(super) enum WrappedCommand {
    /// The wrapped command begins at this index among the words of the wrapper's command line.
    Command(usize),
    /// The wrapped command begins at word `start`, and `variables` are set for it, or unset if their value is `None`.
    WithVariables { start: usize, variables: Vec<(String, Option<PartialText>)> },
    /// The wrapped command begins at word `start` in a reset environment, of which only `variables` are known.
    WithResetEnvironment { start: usize, variables: Vec<(String, Option<PartialText>)> },
    /// The wrapper runs the word at this index as a shell script.
    Script(usize),
    /// The wrapper's options are not understood, so the wrapped command is unknown.
    Unknown,
}

/// The command-line syntax of a wrapper program, which is needed to skip its options.
struct WrapperSyntax {
    name: &'static str,
    /// The short and long options that take the next word as their value.
    options_with_value: &'static [&'static str],
    /// The number of words between the options and the wrapped command, such as a user or a duration.
    operand_count: usize,
}

const WRAPPERS: [WrapperSyntax; 26] = [
    wrapper_syntax("nohup", &[], 0),
    wrapper_syntax("nice", &["-n", "--adjustment"], 0),
    wrapper_syntax("ionice", &["-c", "-n", "--class", "--classdata"], 0),
    wrapper_syntax("setsid", &[], 0),
    wrapper_syntax("stdbuf", &["-i", "-o", "-e", "--input", "--output", "--error"], 0),
    wrapper_syntax("timeout", &["-s", "-k", "--signal", "--kill-after"], 1),
    wrapper_syntax("time", &["-f", "-o"], 0),
    wrapper_syntax("tini", &["-p", "-e"], 0),
    wrapper_syntax("dumb-init", &["-r", "--rewrite"], 0),
    wrapper_syntax("catatonit", &[], 0),
    wrapper_syntax("gosu", &[], 1),
    wrapper_syntax("su-exec", &[], 1),
    wrapper_syntax("s6-setuidgid", &[], 1),
    wrapper_syntax(
        "chpst",
        &["-u", "-U", "-b", "-e", "-m", "-d", "-o", "-p", "-f", "-c", "-t", "-l", "-L", "-/", "-n"],
        0,
    ),
    wrapper_syntax(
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
    wrapper_syntax(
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
    wrapper_syntax("taskset", &[], 1),
    wrapper_syntax("chrt", &[], 1),
    wrapper_syntax("chroot", &[], 1),
    wrapper_syntax("sudo", &["-u", "-g", "-E", "--user", "--group"], 0),
    wrapper_syntax("busybox", &[], 0),
    wrapper_syntax("toybox", &[], 0),
    wrapper_syntax("unbuffer", &[], 0),
    wrapper_syntax("prlimit", &[], 0),
    wrapper_syntax("unshare", &["-S", "-G", "--setuid", "--setgid"], 0),
    wrapper_syntax("flock", &["-w", "-E", "--wait", "--timeout", "--conflict-exit-code"], 1),
];

const fn wrapper_syntax(
    name: &'static str,
    options_with_value: &'static [&'static str],
    operand_count: usize,
) -> WrapperSyntax {
    WrapperSyntax { name, options_with_value, operand_count }
}

/// Returns true if the program with this base name is known to start another command.
pub(crate) fn is_program_that_wraps_another_command(program_name: &str) -> bool {
    matches!(program_name, "env" | "su" | "runuser" | "tini-static")
        || WRAPPERS.iter().any(|wrapper| wrapper.name == program_name)
}

/// Returns the command that `call` starts; `None` if the program is not a known wrapper.
pub(super) fn find_wrapped_command(call: &ExpandedCommand) -> Option<WrappedCommand> {
    let name = base_name(call.known_word_at(0)?);
    match name {
        "env" => Some(find_command_wrapped_by_env(call)),
        "runuser" if call.arguments().iter().any(|word| matches!(word.as_known_str(), Some("-u" | "--user"))) => Some(
            wrapper_syntax("runuser", &["-u", "-g", "-G", "--user", "--group", "--supp-group"], 0)
                .find_command_after_options(call),
        ),
        "su" | "runuser" => Some(find_script_run_by_su(call)),
        "chroot" => Some(WrappedCommand::Unknown),
        _ => {
            let name = if name == "tini-static" { "tini" } else { name };
            let wrapper = WRAPPERS.iter().find(|wrapper| wrapper.name == name)?;
            Some(wrapper.find_command_after_options(call))
        }
    }
}

impl WrapperSyntax {
    fn find_command_after_options(&self, call: &ExpandedCommand) -> WrappedCommand {
        let mut at = 1;
        while let Some(word) = call.words.get(at) {
            let Some(word) = word.as_known_str() else { return WrappedCommand::Unknown };
            if !word.starts_with('-') || word == "-" {
                break;
            }
            at += 1;
            if word == "--" {
                break;
            }
            at += usize::from(self.options_with_value.contains(&word));
        }
        let at = at + self.operand_count;
        if self.name == "flock" && matches!(call.known_word_at(at), Some("-c" | "--command")) {
            return WrappedCommand::Script(at + 1);
        }
        let options = call.words.get(1..at).unwrap_or_default();
        if self.name == "sudo" || options.iter().any(|word| self.is_environment_reset_option(word)) {
            return WrappedCommand::WithResetEnvironment { start: at, variables: Vec::new() };
        }
        WrappedCommand::Command(at)
    }

    fn is_environment_reset_option(&self, word: &PartialText) -> bool {
        matches!((self.name, word.as_known_str()), ("setpriv", Some("--reset-env")) | ("chpst", Some("-e")))
    }
}

/// Returns the command, and the variables to set or unset for it, in `env [-i] [-u NAME] [NAME=VALUE]… COMMAND`.
fn find_command_wrapped_by_env(call: &ExpandedCommand) -> WrappedCommand {
    let mut at = 1;
    let mut set = Vec::new();
    let mut is_cleared = false;
    while let Some(text) = call.words.get(at) {
        let start = text.known_prefix();
        match start.split_once('=') {
            Some((name, value)) if !start.starts_with('-') => {
                let mut rest = PartialText::from(value);
                for piece in text.pieces().iter().skip(1) {
                    rest.push_piece(piece);
                }
                set.push((name.to_owned(), Some(rest)));
                at += 1;
            }
            _ => match text.as_known_str() {
                Some("-u" | "--unset") => {
                    let Some(name) = call.known_word_at(at + 1) else { return WrappedCommand::Unknown };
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
                Some(word) if word.starts_with('-') => return WrappedCommand::Unknown,
                Some(_) => break,
                None => return WrappedCommand::Unknown,
            },
        }
    }
    if is_cleared {
        WrappedCommand::WithResetEnvironment { start: at, variables: set }
    } else {
        WrappedCommand::WithVariables { start: at, variables: set }
    }
}

/// Returns the position of the script in `su USER -c SCRIPT`; `WrappedCommand::Unknown` for a login shell or without
/// `-c`.
fn find_script_run_by_su(call: &ExpandedCommand) -> WrappedCommand {
    if call.arguments().iter().any(is_login_option_of_su) {
        return WrappedCommand::Unknown;
    }
    let option_index = call.words.iter().position(|word| matches!(word.as_known_str(), Some("-c" | "--command")));
    match option_index {
        Some(option_index) => WrappedCommand::Script(option_index + 1),
        None => WrappedCommand::Unknown,
    }
}

fn is_login_option_of_su(word: &PartialText) -> bool {
    matches!(word.as_known_str(), Some("-" | "-l" | "--login"))
}
