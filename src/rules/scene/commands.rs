//! Expands the command of a probe or a lifecycle hook into shell statements, following `sh -c` and mounted scripts.

use std::sync::LazyLock;

use serde_json::Value;

use super::lists::Scene;
use crate::kubernetes::iter_strings_at;
use crate::shell::{ControlOperator, ScriptCommand, base_name, list_script_commands};
use crate::workload::{Container, Probe};

/// The maximum number of scripts that are parsed for one command, including nested scripts.
const MAX_SCRIPTS_PER_COMMAND: usize = 8;
const MAX_SCRIPT_BYTES: usize = 16 << 10;

/// The file names of Bitnami's probe scripts, each with an equivalent command. The scripts are recognised by name, so
/// that admission does not have to look up their ConfigMap.
const BITNAMI_SCRIPTS: [(&[&str], &str); 4] = [
    (&["ping_liveness_local.sh"], "redis-cli -a $A -p $P ping | grep -e PONG -e LOADING -e MASTERDOWN"),
    (&["ping_readiness_local.sh", "ping_sentinel.sh"], "redis-cli -a $A -p $P ping | grep PONG"),
    (
        &["ping_liveness_local_and_master.sh", "ping_liveness_local_and_primary.sh"],
        "/ping_liveness_local.sh && redis-cli -a $A -h $MASTER -p $P ping | grep -e PONG -e LOADING",
    ),
    (
        &["ping_readiness_local_and_master.sh", "ping_readiness_local_and_primary.sh"],
        "/ping_readiness_local.sh && redis-cli -a $A -h $MASTER -p $P ping | grep PONG",
    ),
];

static PARSED_BITNAMI_SCRIPTS: LazyLock<[Option<Vec<ScriptCommand>>; 4]> =
    LazyLock::new(|| BITNAMI_SCRIPTS.map(|(_, script)| list_script_commands(script)));

impl Scene<'_> {
    /// Lists the shell statements that `command` runs, with each script call replaced by the script's statements. A
    /// call is not expanded if the script can't be read, or if it is a mounted script that lacks `required_text`.
    pub(super) fn expand_command_to_statements(
        &self,
        container: &Container,
        command: Vec<String>,
        required_text: &'static str,
    ) -> Vec<ScriptCommand> {
        let mut reader = StatementExpander {
            scene: self,
            container: self.container_json(container),
            required_text,
            remaining_scripts: MAX_SCRIPTS_PER_COMMAND,
        };
        let mut statements = Vec::new();
        reader.push_expanded_statement(
            &mut statements,
            ScriptCommand { words: command, preceding_operator: ControlOperator::Sequence, is_substituted: false },
            "",
        );
        statements
    }
}

/// Returns true if a probe runs one of the scripts of Bitnami's charts.
pub(crate) fn runs_bitnami_probe_script(probe: &Probe) -> bool {
    let mut words = iter_strings_at(&probe.declared, "/exec/command").filter(|word| word.contains("/ping_"));
    words.any(|word| BITNAMI_SCRIPTS.iter().any(|(names, _)| names.iter().any(|name| word.contains(name))))
}

struct StatementExpander<'s, 'a> {
    scene: &'s Scene<'a>,
    container: &'a Value,
    required_text: &'static str,
    remaining_scripts: usize,
}

impl StatementExpander<'_, '_> {
    /// Appends `statement` to `statements`, or the statements of the script that it calls. `script_folder` is the
    /// folder of the script that contains `statement`.
    fn push_expanded_statement(
        &mut self,
        statements: &mut Vec<ScriptCommand>,
        mut statement: ScriptCommand,
        script_folder: &str,
    ) {
        statement.words.drain(..count_leading_exec_and_timeout_words(&statement.words));
        let Some((inner, script_folder)) = self.read_invoked_script(&statement.words, script_folder) else {
            statements.push(statement);
            return;
        };
        let first = inner.iter().position(|inner| !inner.is_substituted);
        for (index, mut inner) in inner.into_iter().enumerate() {
            inner.is_substituted |= statement.is_substituted;
            if Some(index) == first {
                inner.preceding_operator = statement.preceding_operator;
            }
            self.push_expanded_statement(statements, inner, &script_folder);
        }
    }

    /// Returns the statements and the folder of the script that a command runs; `None` if it runs no readable script.
    fn read_invoked_script(
        &mut self,
        command_words: &[String],
        caller_folder: &str,
    ) -> Option<(Vec<ScriptCommand>, String)> {
        let (program, arguments) = command_words.split_first()?;
        let mut path = program;
        if matches!(base_name(program), "sh" | "bash" | "dash" | "ash" | "." | "source") {
            let operand = arguments.iter().position(|word| !word.starts_with('-') && word != "pipefail")?;
            path = arguments.get(operand)?;
            if arguments.iter().take(operand).any(|option| !option.starts_with("--") && option.contains('c')) {
                return Some((self.parse_script_within_limits(path)?, caller_folder.to_owned()));
            }
        }
        let (directory, name) = path.rsplit_once('/')?;
        if let Some(index) = BITNAMI_SCRIPTS.iter().position(|(names, _)| names.contains(&name)) {
            return Some((PARSED_BITNAMI_SCRIPTS.get(index)?.clone()?, String::new()));
        }
        // Scripts usually call another script in their own folder as `"$(dirname "$0")/other.sh"`.
        let directory = if directory.starts_with('$') { caller_folder } else { directory };
        let path = format!("{directory}/{name}");
        let script =
            self.scene.list_mounted_files(self.container).into_iter().rfind(|file| file.path == path)?.contents()?;
        if !script.contains(self.required_text) {
            return None;
        }
        Some((self.parse_script_within_limits(script)?, directory.to_owned()))
    }

    fn parse_script_within_limits(&mut self, script: &str) -> Option<Vec<ScriptCommand>> {
        self.remaining_scripts = self.remaining_scripts.checked_sub(1)?;
        if script.len() > MAX_SCRIPT_BYTES { None } else { list_script_commands(script) }
    }
}

/// Counts the leading words of a command that only wrap the real program, such as `exec timeout -s 15 5`.
fn count_leading_exec_and_timeout_words(words: &[String]) -> usize {
    let mut index = 0;
    while let Some(word) = words.get(index) {
        match base_name(word) {
            "exec" => index += 1,
            "timeout" => {
                index += 1;
                while let Some(option) = words.get(index).filter(|word| word.starts_with('-')) {
                    index += if matches!(option.as_str(), "-s" | "-k" | "--signal" | "--kill-after") { 2 } else { 1 };
                }
                index += 1;
            }
            _ => break,
        }
    }
    index.min(words.len())
}
