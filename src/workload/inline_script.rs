//! Finds the script of a container that is started with `sh -c '…'`, and the script's commands that start a server.

use std::ops::Range;

use serde_json::Value;

use super::flavours::role_started_by_image_script;
use super::role::Role;
use crate::kubernetes::array_at;
use crate::shell::{
    Dialect, ShellWord, base_name, find_byte_ranges_of_matching_commands, is_program_that_wraps_another_command,
    is_server_or_sentinel_program_name,
};

/// The size of the longest script to which Plimsoll adds options. An update parses the script several times, outside
/// the work budget.
const MAX_BYTES: usize = 16 << 10;
/// The maximum number of entries of a container's `command` and `args` that are searched for a `sh -c` script: enough
/// for a few wrappers, the shell and its options.
const MAX_WORDS: usize = 16;

/// A script in a container's `command` or `args` that starts a server.
#[derive(Debug)]
pub(crate) struct InlineScript<'a> {
    /// The container field that contains the script: `command` or `args`.
    pub(crate) field: &'static str,
    /// The script's index in the container's `command` or `args`.
    pub(crate) index: usize,
    pub(crate) text: &'a str,
    /// The byte ranges in `text` of the commands that start a server, each up to the end of its last word. The list is
    /// ordered and never empty.
    pub(crate) commands: Vec<Range<usize>>,
}

impl<'a> InlineScript<'a> {
    /// Finds the inline script of a container; `None` if there is none, or if none of its commands starts a server.
    pub(crate) fn find_sh_c_script_that_starts_server(container: &'a Value) -> Option<Self> {
        let (command, args) = (array_at(container, "/command"), array_at(container, "/args"));
        let words: Vec<&str> = command.iter().chain(args).take(MAX_WORDS).map_while(Value::as_str).collect();
        let (position, dialect) = find_shell_c_script_index_and_dialect(&words)?;
        let text = *words.get(position).filter(|text| text.len() <= MAX_BYTES)?;
        let commands = find_byte_ranges_of_matching_commands(text, dialect, is_server_start_command)
            .filter(|commands| !commands.is_empty())?;
        let (field, index) = position.checked_sub(command.len()).map_or(("command", position), |index| ("args", index));
        Some(Self { field, index, text, commands })
    }

    /// Lists the source text of each command in this inline script that starts a server.
    pub(crate) fn list_server_command_texts(&self) -> impl Iterator<Item = &'a str> {
        self.commands.iter().filter_map(|command| self.text.get(command.clone()))
    }
}

/// Returns the index of the argument that a shell runs as its `-c` script, and the shell's dialect.
fn find_shell_c_script_index_and_dialect(words: &[&str]) -> Option<(usize, Dialect)> {
    let shell = words.iter().position(|word| is_sh_ash_dash_or_bash(word))?;
    let dialect = if base_name(words.get(shell)?) == "bash" { Dialect::Bash } else { Dialect::Posix };
    let mut is_inline = false;
    let mut rest = words.iter().enumerate().skip(shell + 1);
    while let Some((position, word)) = rest.next() {
        if !word.starts_with(['-', '+']) {
            return is_inline.then_some((position, dialect));
        }
        if !word.starts_with("--") {
            is_inline |= word.contains('c');
            if word.ends_with('o') {
                rest.next(); // Skip the option's value, as in `-o pipefail`.
            }
        }
    }
    None
}

fn is_sh_ash_dash_or_bash(program: &str) -> bool {
    matches!(base_name(program), "sh" | "ash" | "dash" | "bash")
}

/// Returns true if a command starts a server, directly or through wrappers, so that appended arguments reach the
/// server.
fn is_server_start_command(words: &[ShellWord]) -> bool {
    let words: Vec<&str> = words.iter().map(|word| word.as_literal().unwrap_or_default()).collect();
    let Some(position) = words.iter().position(|word| is_server_binary_or_image_start_script(word)) else {
        return false;
    };
    let (before, command) = words.split_at(position);
    let is_run = before.first().is_none_or(|first| is_wrapper_that_runs_its_arguments(first))
        && !before.iter().any(|word| is_sh_ash_dash_or_bash(word));
    let is_other_job = |word: &&str| matches!(*word, "--sentinel" | "--version" | "-v" | "--help" | "-h");
    is_run && !command.iter().any(is_other_job)
}

fn is_server_binary_or_image_start_script(program: &str) -> bool {
    let name = base_name(program);
    (is_server_or_sentinel_program_name(name) && name.ends_with("-server"))
        || role_started_by_image_script(program) == Some(Role::Server)
}

fn is_wrapper_that_runs_its_arguments(program: &str) -> bool {
    program == "exec" || program.ends_with("entrypoint.sh") || is_program_that_wraps_another_command(base_name(program))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn commands(script: &str) -> Vec<String> {
        let container = json!({"command": ["tini", "--", "/bin/bash", "-eo", "pipefail", "-c"], "args": [script]});
        let Some(inline_script) = InlineScript::find_sh_c_script_that_starts_server(&container) else {
            return Vec::new();
        };
        assert_eq!((inline_script.field, inline_script.index), ("args", 0));
        inline_script.list_server_command_texts().map(str::to_owned).collect()
    }

    #[test]
    fn finds_each_command_that_starts_a_server() {
        for (script, expected) in [
            ("F=/a.conf\nexec redis-server \"$F\" # go\n\n", &["exec redis-server \"$F\""][..]),
            ("cd /data && gosu redis valkey-server a.conf >log 2>&1", &["gosu redis valkey-server a.conf"]),
            ("redis-server \\\n  --save '' &\nwait", &["redis-server \\\n  --save ''"]),
            ("if a; then redis-server a; else redis-server b; fi", &["redis-server a", "redis-server b"]),
            ("redis-server - <<END\nport 1\nredis-server\nEND\n", &["redis-server -"]),
            ("redis-server --version; echo é; '/bin/redis-server' x", &["'/bin/redis-server' x"]),
        ] {
            assert_eq!(commands(script), expected, "{script}");
        }
    }

    #[test]
    fn skips_commands_that_only_name_a_server() {
        for script in [
            "echo redis-server; pgrep redis-server",
            "# exec redis-server",
            "V=$(redis-server a) W=`redis-server a`",
            "gosu redis sh -c redis-server",
            "redis-sentinel s.conf; redis-server s.conf --sentinel",
            "redis-server a; if",
        ] {
            assert!(commands(script).is_empty(), "{script}");
        }
        assert!(
            InlineScript::find_sh_c_script_that_starts_server(&json!({"command": ["sh", "redis-server"]})).is_none()
        );
    }
}
