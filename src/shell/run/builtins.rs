//! The shell's builtin commands.

use super::call::ExpandedCommand;
use super::conditions::FileTestsOnShellState;
use super::interpreter::Interpreter;
use super::names::mentions_server_program;
use super::paths::{ResolvedPath, resolve_absolute_path};
use super::state::{ExitStatus, ShellState, VariableValue};
use super::world::{ImageCommandBehaviour, PathEntry};
use crate::needs::Needs;
use crate::shell::dialect::Dialect;
use crate::shell::text::{PartialText, TextShape, UnknownPiece};
use crate::shell::tools;

/// The options that `set -o` accepts in every shell.
const PORTABLE_SET_OPTIONS: [&str; 11] = [
    "allexport",
    "errexit",
    "ignoreeof",
    "monitor",
    "noclobber",
    "noexec",
    "noglob",
    "notify",
    "nounset",
    "verbose",
    "xtrace",
];

/// The command and the state, which are returned to the caller if the command is not a builtin.
pub(super) type CommandAndStateIfNotBuiltin = Box<(ExpandedCommand, ShellState)>;

impl Interpreter<'_> {
    pub(super) fn run_builtin_that_shell_may_lack(
        &mut self,
        name: &str,
        call: ExpandedCommand,
        state: ShellState,
    ) -> Result<Option<ShellState>, CommandAndStateIfNotBuiltin> {
        if self.is_bash_builtin_in_posix_shell(name) {
            let run = |runner: &mut Self, state| runner.run_builtin_by_name(name, call, state).unwrap_or_default();
            return Ok(self.run_and_join_with_command_not_found_state(state, run));
        }
        self.run_builtin_by_name(name, call, state)
    }

    fn run_builtin_by_name(
        &mut self,
        name: &str,
        call: ExpandedCommand,
        state: ShellState,
    ) -> Result<Option<ShellState>, CommandAndStateIfNotBuiltin> {
        match name {
            ":" | "true" | "wait" | "umask" | "ulimit" | "hash" | "bg" | "jobs" | "times" => {
                Ok(Some(ShellState { status: ExitStatus::Success, ..state }))
            }
            "false" => Ok(Some(ShellState { status: ExitStatus::Failure, ..state })),
            "exit" => Ok(self.run_exit(&call, state)),
            "return" => {
                let state = Self::set_exit_status_from_first_argument(&call, state);
                Ok(self.run_return(state))
            }
            "break" | "continue" => {
                let levels = call.known_word_at(1).and_then(|word| word.parse().ok()).unwrap_or(1);
                Ok(self.run_break_or_continue(levels, name == "break", state))
            }
            "exec" => Ok(self.run_exec(&call, state)),
            "command" => Ok(self.run_command_builtin(&call, state)),
            "builtin" => {
                Ok(self.run_expanded_command_within_depth_limit(call.without_first_words_bypassing_functions(1), state))
            }
            "eval" => Ok(self.run_eval(&call, state)),
            "." | "source" => Ok(self.run_source(&call, state)),
            "cd" | "pushd" | "popd" => Ok(Some(self.run_cd(&call, state))),
            "set" => Ok(Some(self.run_set(&call, state))),
            "shopt" => Ok(Some(self.run_shopt(&call, state))),
            "enable" | "unalias" => Ok(Some(ShellState { status: ExitStatus::Unknown, ..state })),
            "alias" => Ok(Some(self.run_alias(&call, state))),
            "shift" => Ok(Some(self.run_shift(&call, state))),
            "unset" => Ok(Some(self.run_unset(&call, state))),
            "trap" => Ok(Some(self.run_trap(&call, state))),
            "read" => Ok(Some(self.run_read(&call, state))),
            "mapfile" | "readarray" => Ok(Some(self.run_mapfile(&call, state))),
            "getopts" | "let" => Ok(Some(self.mark_variables_that_builtin_may_set_unknown(&call, state))),
            "echo" => Ok(Some(self.run_echo(&call, state))),
            "printf" => Ok(Some(self.run_printf(&call, state))),
            "test" | "[" => Ok(Some(self.run_test_command(&call, state))),
            "pwd" => {
                let directory = state.directory.clone();
                let text = directory.map_or_else(
                    || PartialText::fully_unknown(Needs::thing("the working directory")),
                    |path| PartialText::from(path + "\n"),
                );
                Ok(Some(self.print_and_succeed(&text, state)))
            }
            "type" | "kill" | "fg" | "history" | "caller" => {
                Ok(Some(self.finish_with_unknown_output_and_status(name, state)))
            }
            _ => Err(Box::new((call, state))),
        }
    }

    fn set_exit_status_from_first_argument(call: &ExpandedCommand, mut state: ShellState) -> ShellState {
        match call.words.get(1).map(PartialText::as_known_str) {
            None if call.unknown_tail.is_none() => {}
            Some(Some("0")) => state.status = ExitStatus::Success,
            Some(Some(number)) if number.parse::<u8>().is_ok() => state.status = ExitStatus::Failure,
            _ => state.status = ExitStatus::Unknown,
        }
        state
    }

    fn run_exit(&mut self, call: &ExpandedCommand, state: ShellState) -> Option<ShellState> {
        let state = Self::set_exit_status_from_first_argument(call, state);
        self.exit_current_shell(state)
    }

    /// Runs `exec`, which replaces the shell with a command. Without a command, the redirections of `exec` stay in
    /// effect.
    fn run_exec(&mut self, call: &ExpandedCommand, state: ShellState) -> Option<ShellState> {
        let mut skipped = 1;
        let mut state = state;
        while let Some(option) = call.known_word_at(skipped).filter(|word| word.starts_with('-')) {
            if option.contains('c') {
                state.mark_variables_unknown(&Needs::thing("`exec -c`"));
            }
            skipped += if option == "-a" { 2 } else { 1 };
            if option == "--" {
                break;
            }
        }
        if call.words.len() <= skipped && call.unknown_tail.is_none() {
            return Some(ShellState { status: ExitStatus::Success, ..state });
        }
        let inner = ExpandedCommand { is_exec: true, ..call.without_first_words_bypassing_functions(skipped) };
        let end = self.run_expanded_command_within_depth_limit(inner, state)?;
        self.exit_current_shell(end)
    }

    /// Runs `command NAME …`, which runs a program or builtin, or `command -v NAME`, which looks one up.
    fn run_command_builtin(&mut self, call: &ExpandedCommand, state: ShellState) -> Option<ShellState> {
        match call.known_word_at(1) {
            Some("-v") if call.unknown_tail.is_none() => {
                match self.world.find_known_image_command("which", call.arguments().get(1..)?) {
                    Some(ImageCommandBehaviour::Prints(path)) => Some(self.print_and_succeed(&path, state)),
                    _ => Some(self.finish_with_unknown_output_and_status("command -v", state)),
                }
            }
            Some("-v" | "-V") => Some(self.finish_with_unknown_output_and_status("command -v", state)),
            Some("-p") => {
                self.run_expanded_command_within_depth_limit(call.without_first_words_bypassing_functions(2), state)
            }
            _ if call.words.len() == 1 && call.unknown_tail.is_none() => {
                Some(ShellState { status: ExitStatus::Success, ..state })
            }
            _ => self.run_expanded_command_within_depth_limit(call.without_first_words_bypassing_functions(1), state),
        }
    }

    fn run_cd(&mut self, call: &ExpandedCommand, mut state: ShellState) -> ShellState {
        let target = match call.arguments_if_all_known().as_deref() {
            Some([path]) if *path != "-" && call.known_word_at(0) != Some("popd") => Some((*path).to_owned()),
            _ => None,
        };
        let path = target.map(|target| resolve_absolute_path(&PartialText::from(target), &state));
        state.variables.remove("PWD");
        let Some(ResolvedPath::Known(path)) = path else {
            return ShellState { directory: None, status: ExitStatus::Unknown, ..state };
        };
        // `cd` into an unknown folder is assumed to succeed only if the script checks the status or has `set -e`.
        let is_status_checked = self.condition_depth > 0 || state.options.errexit == Some(true);
        let is_known_folder = matches!(state.files.look_up_path(&path, self.world), PathEntry::Folder);
        match state.files.is_known_or_assumed_folder(&path, self.world) {
            Some(false) => state.status = ExitStatus::Failure,
            Some(true) if is_status_checked || is_known_folder => {
                state.directory = Some(path);
                state.status = ExitStatus::Success;
            }
            _ => {
                state.directory = None;
                state.status = ExitStatus::Unknown;
            }
        }
        state
    }

    fn run_set(&mut self, call: &ExpandedCommand, mut state: ShellState) -> ShellState {
        state.status = ExitStatus::Success;
        let mut index = 1;
        while let Some(word) = call.known_word_at(index) {
            let Some(sign) = word.chars().next().filter(|sign| matches!(sign, '-' | '+')) else { break };
            index += 1;
            if word == "--" {
                return set_positional_parameters(call, index, state);
            }
            if word == "-" {
                break;
            }
            let is_on = sign == '-';
            if word.ends_with('o') {
                let option = call.known_word_at(index).unwrap_or_default();
                if self.dialect == Dialect::Posix && !PORTABLE_SET_OPTIONS.contains(&option) {
                    self.record_that_child_shell_may_exit_with_failure(&state); // dash exits on an unknown option.
                }
                state.options.set_by_long_name(option, is_on);
                index += 1;
            }
            for letter in word.chars().skip(1) {
                if letter == 'k' {
                    self.outcome
                        .record_code_that_cannot_be_simulated(Needs::answer("what words a script with `set -k` runs"));
                }
                state.options.set_by_letter(letter, is_on);
            }
        }
        if call.words.len() > index || (call.unknown_tail.is_some() && call.words.len() == index) {
            return set_positional_parameters(call, index, state);
        }
        state
    }

    fn run_unset(&mut self, call: &ExpandedCommand, mut state: ShellState) -> ShellState {
        state.status = ExitStatus::Success;
        let Some(names) = call.arguments_if_all_known() else {
            state.mark_variables_functions_args_and_cwd_unknown(&Needs::thing("`unset` of a name that is not known"));
            return state;
        };
        let names: Vec<String> = names.into_iter().map(str::to_owned).collect();
        let is_function = names.first().is_some_and(|word| word == "-f");
        for name in names.iter().filter(|name| !name.starts_with('-')) {
            if is_function {
                state.functions.remove(name);
            } else if let Some((array, _)) = name.split_once('[') {
                state.set_variable(
                    array,
                    VariableValue::UnknownArray(Needs::thing("the elements of {}").with(array)),
                    self.world,
                );
            } else {
                state.set_variable(name, VariableValue::Unset, self.world);
            }
        }
        state
    }

    /// Runs bash's `shopt`. An option that affects globbing makes the result of pathname expansion unknown.
    fn run_shopt(&mut self, call: &ExpandedCommand, mut state: ShellState) -> ShellState {
        const OF_PATHS: [&str; 5] = ["nullglob", "dotglob", "nocaseglob", "globstar", "globasciiranges"];
        const HARMLESS: [&str; 8] = [
            "checkwinsize",
            "cmdhist",
            "extglob",
            "histappend",
            "huponexit",
            "interactive_comments",
            "progcomp",
            "sourcepath",
        ];
        state.status = ExitStatus::Unknown;
        for word in call.arguments() {
            match word.as_known_str() {
                Some(option) if option.starts_with('-') || HARMLESS.contains(&option) => {}
                Some(option) if OF_PATHS.contains(&option) => state.options.noglob = None,
                _ => self.outcome.record_code_that_cannot_be_simulated(Needs::answer("what `shopt` changes")),
            }
        }
        state
    }

    /// Runs `alias`. dash expands aliases in scripts; bash does so only if that is enabled.
    fn run_alias(&mut self, call: &ExpandedCommand, mut state: ShellState) -> ShellState {
        if call.words.len() > 1 && self.dialect == Dialect::Posix {
            self.outcome.record_code_that_cannot_be_simulated(Needs::answer("what an alias expands to"));
        }
        state.status = ExitStatus::Success;
        state
    }

    /// Runs `trap`. A handler for termination signals runs only when the server is asked to stop. Any other handler is
    /// treated as running concurrently with the rest of the script.
    fn run_trap(&mut self, call: &ExpandedCommand, mut state: ShellState) -> ShellState {
        state.status = ExitStatus::Success;
        self.record_absolute_paths_in_text_as_read(
            call.words.get(1).map(PartialText::known_prefix).unwrap_or_default(),
        );
        let is_at_end = call.words.iter().skip(2).all(|word| word.as_known_str().is_some_and(is_termination_signal));
        if call.unknown_tail.is_none() && call.words.len() > 2 && is_at_end {
            let text = call.words.get(1).map(PartialText::known_prefix).unwrap_or_default();
            if mentions_server_program(text) {
                self.outcome.record_code_that_cannot_be_simulated(Needs::thing("a trap that starts a server"));
            }
            return state;
        }
        let words = call.arguments_if_all_known().unwrap_or_default();
        let Some((text, signals)) = words.split_first() else {
            if call.words.len() > 1 || call.unknown_tail.is_some() {
                self.outcome.record_code_that_cannot_be_simulated(Needs::thing("a trap that is not known"));
            }
            return state;
        };
        if matches!(*text, "" | "-" | "--" | "-p" | "-l") {
            return state;
        }
        if mentions_server_program(text) {
            self.outcome.record_code_that_cannot_be_simulated(Needs::thing("a trap that starts a server"));
        }
        if signals.iter().any(|signal| matches!(*signal, "DEBUG" | "ERR" | "RETURN")) {
            self.outcome.record_code_that_cannot_be_simulated(Needs::answer("what a trap does between the commands"));
        }
        let text = (*text).to_owned();
        let handler_state = self.clone_state_and_charge_budget(&state);
        self.run_in_background(handler_state, state, |runner, handler_state| {
            runner.run_script_in_current_shell(&text, handler_state)
        })
    }

    fn run_shift(&mut self, call: &ExpandedCommand, mut state: ShellState) -> ShellState {
        let count = match call.words.get(1) {
            None => Some(1),
            Some(text) => text.as_known_str().and_then(|word| word.parse::<usize>().ok()),
        };
        let parameters = &mut state.parameters;
        match count {
            Some(count) if count <= parameters.list.len() => {
                parameters.list.drain(..count);
                state.status = ExitStatus::Success;
                return state;
            }
            Some(_) if parameters.unknown_tail.is_none() => state.status = ExitStatus::Failure,
            _ => {
                parameters.list.clear();
                parameters.unknown_tail =
                    Some(UnknownPiece::new(TextShape::Any, Needs::thing("the words that `shift` leaves")));
                state.status = ExitStatus::Unknown;
            }
        }
        if self.dialect == Dialect::Posix {
            // dash exits if there are fewer positional parameters than `shift` removes.
            self.record_that_child_shell_may_exit_with_failure(&state);
        }
        state
    }

    fn run_echo(&mut self, call: &ExpandedCommand, state: ShellState) -> ShellState {
        let text = match &call.unknown_tail {
            None => tools::echo::simulate_echo(call.arguments(), self.dialect),
            Some(rest) if self.dialect == Dialect::Bash => format_echo_with_unknown_arguments(call.arguments(), rest),
            Some(rest) => PartialText::fully_unknown(rest.needs.clone()),
        };
        self.print_and_succeed(&text, state)
    }

    fn run_printf(&mut self, call: &ExpandedCommand, state: ShellState) -> ShellState {
        if call.known_word_at(1) == Some("-v") {
            return self.run_printf_to_variable(call, state);
        }
        let Some(rest) = &call.unknown_tail else {
            let printed = tools::printf::evaluate_printf(call.arguments(), self.dialect);
            let end = self.print_and_succeed(&printed.output, state);
            return ShellState { status: ExitStatus::from_success(printed.status), ..end };
        };
        // The exit status is unknown, because an unknown argument may not be a number when the format expects one.
        let text = PartialText::fully_unknown(rest.needs.clone());
        ShellState { status: ExitStatus::Unknown, ..self.print_and_succeed(&text, state) }
    }

    /// Runs bash's `printf -v NAME FORMAT …`, which assigns the output to a variable.
    fn run_printf_to_variable(&mut self, call: &ExpandedCommand, mut state: ShellState) -> ShellState {
        let Some(name) = call.known_word_at(2).map(str::to_owned) else {
            state.mark_variables_functions_args_and_cwd_unknown(&Needs::thing(
                "`printf -v` of a name that is not known",
            ));
            return ShellState { status: ExitStatus::Unknown, ..state };
        };
        let printed = tools::printf::evaluate_printf(call.words.get(3..).unwrap_or_default(), self.dialect);
        let status =
            if call.unknown_tail.is_some() { ExitStatus::Unknown } else { ExitStatus::from_success(printed.status) };
        let text = call.unknown_tail.clone().map_or(printed.output, |rest| PartialText::fully_unknown(rest.needs));
        match name.split_once('[') {
            Some((array, _)) => {
                state.set_variable(
                    array,
                    VariableValue::UnknownArray(Needs::thing("the elements of {}").with(array)),
                    self.world,
                );
            }
            None if self.dialect == Dialect::Posix => {
                // Shells other than bash reject the option `-v` or print it.
                state.set_variable(
                    &name,
                    VariableValue::Text(PartialText::fully_unknown(Needs::variable(&name))),
                    self.world,
                );
                return self.finish_with_unknown_output_and_status("printf -v", state);
            }
            None => state.set_variable(&name, VariableValue::Text(text), self.world),
        }
        ShellState { status, ..state }
    }

    fn run_test_command(&mut self, call: &ExpandedCommand, state: ShellState) -> ShellState {
        let status = match call.unknown_tail {
            None => {
                let files = FileTestsOnShellState { world: self.world, state: &state };
                let name = call.known_word_at(0).unwrap_or_default();
                ExitStatus::from_success(
                    tools::test::evaluate_test(name, call.arguments(), self.dialect, &files).is_success(),
                )
            }
            Some(_) => ExitStatus::Unknown,
        };
        ShellState { status, ..state }
    }

    /// Simulates a command that has no side effects and whose output and exit status are unknown.
    pub(super) fn finish_with_unknown_output_and_status(
        &mut self,
        command_name: &str,
        mut state: ShellState,
    ) -> ShellState {
        self.print_unknown_output(&Needs::thing("{}").with(command_name), &mut state);
        state.status = ExitStatus::Unknown;
        state
    }
}

/// Returns the output of bash's `echo` for `words` followed by unknown arguments. The output is entirely unknown if the
/// first word may be an option.
fn format_echo_with_unknown_arguments(words: &[PartialText], unknown_arguments: &UnknownPiece) -> PartialText {
    let mut text = PartialText::default();
    for (index, word) in words.iter().enumerate() {
        text.push_str(if index == 0 { "" } else { " " });
        text.push_text(word);
    }
    if text.known_prefix().is_empty() || text.known_prefix().starts_with('-') {
        return PartialText::fully_unknown(unknown_arguments.needs.clone());
    }
    // Arguments without line breaks are printed on a single line.
    text.push_text(
        &UnknownPiece::new(unknown_arguments.shape.max(TextShape::Line), unknown_arguments.needs.clone()).into(),
    );
    text.push_str("\n");
    text
}

/// Returns true if a signal name or number stops a container, or is the shell's `EXIT` trap.
fn is_termination_signal(signal: &str) -> bool {
    matches!(signal.trim_start_matches("SIG"), "EXIT" | "0" | "TERM" | "15" | "INT" | "2" | "QUIT" | "3" | "HUP" | "1")
}

fn set_positional_parameters(call: &ExpandedCommand, first_word_index: usize, mut state: ShellState) -> ShellState {
    state.parameters.list = call.words.iter().skip(first_word_index).cloned().collect();
    state.parameters.unknown_tail.clone_from(&call.unknown_tail);
    state
}
