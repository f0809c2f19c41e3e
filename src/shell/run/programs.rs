//! Runs external programs: wrappers such as `env`, shells, scripts, servers, clients and unknown programs.

use super::call::ExpandedCommand;
use super::interpreter::Interpreter;
use super::names::{HARMLESS_PROGRAMS, base_name, is_server_or_sentinel_program_name, mentions_server_program};
use super::paths::{ResolvedPath, resolve_absolute_path};
use super::searching::ANY_FILE;
use super::state::{ExitStatus, PositionalParameters, ShellOptions, ShellState, ShellVariable, VariableValue};
use super::world::PathEntry;
use super::wrappers::WrappedCommand;
use crate::needs::Needs;
use crate::shell::dialect::Dialect;
use crate::shell::text::PartialText;

impl Interpreter<'_> {
    pub(super) fn run_external_program(
        &mut self,
        name: &str,
        call: ExpandedCommand,
        state: ShellState,
    ) -> Option<ShellState> {
        if !name.contains('/')
            && let Some(path) = self.find_known_executable_in_path_variable(name, &state)
        {
            return match path {
                Ok(path) => self.run_script_file_that_may_not_be_executable(&path, &call, state),
                Err(needs) => {
                    self.outcome.record_code_that_cannot_be_simulated(needs);
                    None
                }
            };
        }
        // A missing program after `exec` would stop the container, so in that case the program is assumed to exist.
        if !call.is_exec && self.is_optional_program_known_to_be_missing(base_name(name), &state) {
            return self.run_and_join_with_command_not_found_state(state, |runner, state| {
                runner.dispatch_program_by_name(name, call, state)
            });
        }
        self.dispatch_program_by_name(name, call, state)
    }

    fn dispatch_program_by_name(&mut self, name: &str, call: ExpandedCommand, state: ShellState) -> Option<ShellState> {
        let base = base_name(name).to_owned();
        if is_server_or_sentinel_program_name(&base) && (!name.contains('/') || !self.is_known_file(name, &state)) {
            return self.run_server_command_and_record_start(&call, state);
        }
        if name.contains('/') && !is_non_server_program_simulated_by_name(&base) {
            return self.run_program_at_path(name, call, state);
        }
        match base.as_str() {
            "sh" | "dash" | "ash" | "bash" => self.run_sh_or_bash(&base, &call, state),
            "redis-cli" | "valkey-cli" | "keydb-cli" => Some(self.run_redis_cli(&call, state)),
            _ => match super::wrappers::find_wrapped_command(&call) {
                Some(behind) => self.run_wrapped_command(&call, behind, state),
                None => self.simulate_external_tool(&base, &call, state),
            },
        }
    }

    /// Runs the command that a wrapper such as `env` or `su` starts.
    fn run_wrapped_command(
        &mut self,
        call: &ExpandedCommand,
        wrapped: WrappedCommand,
        mut state: ShellState,
    ) -> Option<ShellState> {
        let is_cleared = matches!(wrapped, WrappedCommand::WithResetEnvironment { .. });
        let (at, set) = match wrapped {
            WrappedCommand::Command(at) => (at, Vec::new()),
            WrappedCommand::WithVariables { start: at, variables: set }
            | WrappedCommand::WithResetEnvironment { start: at, variables: set } => (at, set),
            WrappedCommand::Script(at) => {
                let Some(text) = call.known_word_at(at).map(str::to_owned) else {
                    return self.run_unknown_program(call, &Needs::thing("its script"), state);
                };
                return self.run_script_in_new_shell(
                    &text,
                    PositionalParameters::without_arguments(),
                    call.is_exec,
                    state,
                );
            }
            WrappedCommand::Unknown => return self.run_unknown_program(call, &Needs::thing("its options"), state),
        };
        let inner = call.without_first_words_bypassing_functions(at);
        if inner.words.is_empty() && inner.unknown_tail.is_none() {
            return Some(self.finish_with_unknown_output_and_status(&call.display_name(), state));
        }
        // The wrapped command is another process, so its variables and working directory do not affect the shell.
        let _copies = self.world.budget_meter().scope_copies();
        let mut process = self.clone_state_and_charge_budget(&state);
        if is_cleared {
            process.mark_variables_unknown(&Needs::thing("{}").with(call.display_name()));
        }
        for (name, text) in set {
            let value = text.map_or(VariableValue::Unset, VariableValue::Text);
            process.variables.insert(name, ShellVariable::new_exported(value));
        }
        let end = self.run_in_child_or_exec_process(call.is_exec, process, |runner, process| {
            runner.run_expanded_command(inner, process)
        })?;
        Self::apply_subshell_effects(&mut state, end);
        Some(state)
    }

    /// Returns the path of the known executable file `name` in a folder that the script or the manifest puts on `PATH`;
    /// `None` if there is no such file, and `Some(Err(_))` if a volume with unknown content may contain it.
    fn find_known_executable_in_path_variable(
        &mut self,
        name: &str,
        state: &ShellState,
    ) -> Option<Result<String, Needs>> {
        let VariableValue::Text(path) = state.read_variable("PATH", self.world) else { return None };
        let start = path.known_prefix().to_owned();
        for folder in start.split(':').filter(|folder| folder.starts_with('/')) {
            let candidate = format!("{folder}/{name}");
            match state.files.look_up_path(&candidate, self.world) {
                PathEntry::File(_) if !self.world.is_executable(&candidate) => {}
                PathEntry::File(_) => return Some(Ok(candidate)),
                PathEntry::Unknown(needs) if self.world.to_volume_qualified_path(&candidate) != candidate => {
                    return Some(Err(needs));
                }
                PathEntry::Unknown(_) | PathEntry::Missing | PathEntry::Folder => {}
            }
        }
        None
    }

    fn is_known_file(&self, path: &str, state: &ShellState) -> bool {
        matches!(state.files.look_up_path(path, self.world), PathEntry::File(_))
    }

    /// Runs a program that the script names by a path, not by a bare name; `None` if the execution path ends.
    fn run_program_at_path(
        &mut self,
        program_path: &str,
        call: ExpandedCommand,
        state: ShellState,
    ) -> Option<ShellState> {
        match resolve_absolute_path(&PartialText::from(program_path), &state) {
            ResolvedPath::Known(path) if self.is_known_file(&path, &state) => {
                self.run_script_file_that_may_not_be_executable(&path, &call, state)
            }
            ResolvedPath::Known(path) => {
                if matches!(state.files.look_up_path(&path, self.world), PathEntry::Missing) {
                    self.outcome.missing_script = Some(path);
                    return Some(ShellState { status: ExitStatus::Failure, ..state });
                }
                if let Some(known) = self.world.find_known_image_command(&path, call.arguments()) {
                    return self.run_known_image_command(&known, call, state);
                }
                if let PathEntry::Unknown(needs) = state.files.look_up_path(&path, self.world) {
                    self.record_unreadable_script_if_in_read_only_mount(&path, &needs);
                }
                self.run_unknown_program(&call, &Needs::thing("{}").with(path), state)
            }
            ResolvedPath::Unknown(needs) => self.run_unknown_program(&call, &needs, state),
        }
    }

    /// Runs a script file with known content. A file without execute permission may fail, and the calling script then
    /// continues. After `exec` such a failure would stop the container, so the file is assumed to be executable.
    fn run_script_file_that_may_not_be_executable(
        &mut self,
        path: &str,
        call: &ExpandedCommand,
        state: ShellState,
    ) -> Option<ShellState> {
        if call.is_exec || self.world.is_executable(path) {
            return self.run_script_file(path, call, state);
        }
        self.run_and_join_with_command_not_found_state(state, |runner, state| runner.run_script_file(path, call, state))
    }

    fn run_script_file(&mut self, path: &str, call: &ExpandedCommand, mut state: ShellState) -> Option<ShellState> {
        let PathEntry::File(content) = self.look_up_path_and_record_read(path, &state) else {
            return self.run_unknown_program(call, &Needs::thing("{}").with(path), state);
        };
        let Some(text) =
            content.text_if_present_on_all_branches().as_ref().and_then(PartialText::as_known_str).map(str::to_owned)
        else {
            return self.run_unknown_program(call, &Needs::thing("the text of {}").with(path), state);
        };
        let Some((dialect, options)) = parse_shebang(&text) else {
            self.outcome.has_script = true;
            if mentions_server_program(&text) {
                self.outcome.record_code_that_cannot_be_simulated(
                    Needs::answer("what {} does, which is not a shell script").with(path),
                );
            }
            return self.run_unknown_program(call, &Needs::thing("{}").with(path), state);
        };
        self.outcome.scripts.push(path.to_owned());
        let parameters = PositionalParameters {
            zero: PartialText::from(path),
            list: call.arguments().to_vec(),
            unknown_tail: call.unknown_tail.clone(),
        };
        let is_missing =
            dialect == Dialect::Bash && !call.is_exec && self.is_optional_program_known_to_be_missing("bash", &state);
        let before = std::mem::replace(&mut self.dialect, dialect);
        let options = std::mem::replace(&mut state.options, options);
        let run = |runner: &mut Self, state| runner.run_script_in_new_shell(&text, parameters, call.is_exec, state);
        let end =
            if is_missing { self.run_and_join_with_command_not_found_state(state, run) } else { run(self, state) };
        self.dialect = before;
        end.map(|end| ShellState { options, ..end })
    }

    /// Runs `sh -c …`, `sh FILE …` or a shell that reads its script from standard input.
    fn run_sh_or_bash(&mut self, program: &str, call: &ExpandedCommand, mut state: ShellState) -> Option<ShellState> {
        let before = self.dialect;
        self.dialect = if program == "bash" { Dialect::Bash } else { Dialect::Posix };
        let mut index = 1;
        let mut is_inline = false;
        let mut reads_input = false;
        let mut options = ShellOptions::default();
        while let Some(word) = call.known_word_at(index).filter(|word| word.starts_with(['-', '+']) && word.len() > 1) {
            index += 1;
            if word == "--" {
                break;
            }
            let is_long = word.starts_with("--");
            is_inline |= !is_long && word.contains('c');
            reads_input |= !is_long && word.starts_with('-') && word.contains('s');
            if !is_long && word.contains(['l', 'O', 'k', 'n', 'r'])
                || matches!(word, "--login" | "--rcfile" | "--init-file")
            {
                self.outcome.record_code_that_cannot_be_simulated(
                    Needs::answer("what `{} {}` changes").with(program).with(word),
                );
            }
            if is_long {
                continue;
            }
            for letter in word.chars() {
                options.set_by_letter(letter, word.starts_with('-'));
            }
            if word.ends_with('o') {
                options.set_by_long_name(call.known_word_at(index).unwrap_or_default(), word.starts_with('-'));
                index += 1;
            }
        }
        let before_options = std::mem::replace(&mut state.options, options);
        let end = if reads_input && !is_inline {
            self.run_script_from_stdin(call, index, state)
        } else {
            self.run_script_argument_of_shell(call, index, is_inline, state)
        };
        let end = end.map(|end| ShellState { options: before_options, ..end });
        self.dialect = before;
        end
    }

    fn run_script_argument_of_shell(
        &mut self,
        call: &ExpandedCommand,
        script_index: usize,
        is_inline_script: bool,
        state: ShellState,
    ) -> Option<ShellState> {
        let Some(first) = call.words.get(script_index) else {
            if call.unknown_tail.is_some() || is_inline_script {
                return self.run_unknown_program(call, &Needs::thing("its script"), state);
            }
            return self.run_script_from_stdin(call, script_index, state);
        };
        let Some(known) = first.as_known_str().map(str::to_owned) else {
            return self.run_unknown_program(call, &first.missing_input_of_first_unknown_piece(), state);
        };
        let list: Vec<PartialText> = call.words.iter().skip(script_index + 1).cloned().collect();
        if is_inline_script {
            let (zero, list) = match list.split_first() {
                Some((zero, list)) => (zero.clone(), list.to_vec()),
                None if call.unknown_tail.is_some() => (PartialText::fully_unknown(Needs::thing("$0")), Vec::new()),
                None => (PartialText::from("sh"), Vec::new()),
            };
            return self.run_script_in_new_shell(
                &known,
                PositionalParameters { zero, list, unknown_tail: call.unknown_tail.clone() },
                call.is_exec,
                state,
            );
        }
        let parameters = PositionalParameters { zero: first.clone(), list, unknown_tail: call.unknown_tail.clone() };
        let path = resolve_absolute_path(first, &state);
        let ResolvedPath::Known(path) = path else {
            return self.run_unknown_program(call, &Needs::thing("the script {}").with(known), state);
        };
        if let Some(known) = self.world.find_known_image_command(&path, &parameters.list) {
            let inner = call.without_first_words_bypassing_functions(script_index);
            return self.run_known_image_command(&known, inner, state);
        }
        match self.look_up_path_and_record_read(&path, &state) {
            PathEntry::File(content) => {
                match content
                    .text_if_present_on_all_branches()
                    .as_ref()
                    .and_then(PartialText::as_known_str)
                    .map(str::to_owned)
                {
                    Some(text) => {
                        self.outcome.scripts.push(path);
                        self.run_script_in_new_shell(&text, parameters, call.is_exec, state)
                    }
                    None => self.run_unknown_program(call, &Needs::thing("the text of {}").with(path), state),
                }
            }
            PathEntry::Missing | PathEntry::Folder => {
                self.outcome.missing_script = Some(path);
                Some(ShellState { status: ExitStatus::Failure, ..state })
            }
            PathEntry::Unknown(needs) => {
                self.record_unreadable_script_if_in_read_only_mount(&path, &needs);
                self.outcome.has_script = true;
                self.run_unknown_program(call, &needs, state)
            }
        }
    }

    /// Runs the script that a shell reads from its standard input. The positional parameters begin at
    /// `first_argument_index`.
    fn run_script_from_stdin(
        &mut self,
        call: &ExpandedCommand,
        first_argument_index: usize,
        state: ShellState,
    ) -> Option<ShellState> {
        let list = call.words.get(first_argument_index..).unwrap_or_default().to_vec();
        let parameters = PositionalParameters {
            list,
            unknown_tail: call.unknown_tail.clone(),
            ..PositionalParameters::without_arguments()
        };
        match self.read_stdin(&state).as_known_str().map(str::to_owned) {
            Some(text) => self.run_script_in_new_shell(&text, parameters, call.is_exec, state),
            None => self.run_unknown_program(call, &Needs::thing("the script on its standard input"), state),
        }
    }

    /// Records that the content of the script at `path` is unknown, if the script is in a read-only mount such as a
    /// ConfigMap.
    pub(super) fn record_unreadable_script_if_in_read_only_mount(&mut self, path: &str, needs: &Needs) {
        if self.world.is_in_read_only_mount(path) {
            self.outcome.has_script = true;
            self.outcome.unreadable_script.get_or_insert_with(|| needs.clone());
            self.outcome.record_code_that_cannot_be_simulated(needs.clone());
        }
    }

    /// Runs a script in a new shell process, which sees only the exported variables.
    fn run_script_in_new_shell(
        &mut self,
        script: &str,
        parameters: PositionalParameters,
        is_exec: bool,
        mut state: ShellState,
    ) -> Option<ShellState> {
        let _copies = self.world.budget_meter().scope_copies();
        let mut inner = self.clone_state_and_charge_budget(&state);
        let world = self.world;
        for (name, variable) in inner.variables.iter_mut().filter(|(_, variable)| !variable.is_exported) {
            if world.environment_variable(name).as_known_str().is_some() {
                *variable = ShellVariable::new_exported(VariableValue::Unset);
            }
        }
        inner.variables.retain(|_, variable| variable.is_exported);
        for variable in inner.variables.values_mut() {
            variable.is_read_only = false;
        }
        inner.functions.clear();
        inner.shadowed.clear();
        inner.parameters = parameters;
        let conditions = std::mem::take(&mut self.condition_depth);
        let end =
            self.run_in_child_or_exec_process(is_exec, inner, |runner, inner| runner.run_whole_script(script, inner));
        self.condition_depth = conditions;
        Self::apply_subshell_effects(&mut state, end?);
        Some(state)
    }

    /// Parses and runs a whole script; `None` if the execution path ends. The commands before a syntax error still run.
    fn run_whole_script(&mut self, script: &str, state: ShellState) -> Option<ShellState> {
        self.outcome.has_script = true;
        if self.dialect == Dialect::Bash {
            for name in ["BASH_ENV", "BASHOPTS", "SHELLOPTS"] {
                let is_given = matches!(state.read_variable(name, self.world), VariableValue::Text(text) if text.as_known_str().is_some_and(|text| !text.is_empty()));
                if is_given {
                    self.outcome.record_code_that_cannot_be_simulated(Needs::answer("what {} changes").with(name));
                }
            }
        }
        self.parse_script_and_run(script, |runner, parsed| {
            if let Some(broken) = &parsed.syntax_error {
                runner.outcome.record_code_that_cannot_be_simulated(
                    Needs::thing("a script without a syntax error ({})")
                        .with_custom_reason_for_unknown_fact("a script has a syntax error ({})")
                        .with(&broken.message),
                );
            }
            let may_end =
                runner.dialect == Dialect::Posix && parsed.first_bash_only_line.is_some() && runner.is_in_child_shell();
            let end = if may_end {
                runner.run_and_join_with_aborted_script_state(state, |runner, state| {
                    runner.run_list(&parsed.list, state)
                })?
            } else {
                runner.run_list(&parsed.list, state)?
            };
            // A shell exits when it reaches a syntax error.
            if parsed.syntax_error.is_some() { None } else { Some(end) }
        })
    }

    /// Simulates an unknown program, which may read any file and change every writable file; `None` if it replaces the
    /// shell through `exec`.
    pub(super) fn run_unknown_program(
        &mut self,
        call: &ExpandedCommand,
        needs: &Needs,
        mut state: ShellState,
    ) -> Option<ShellState> {
        let name = call.known_word_at(0);
        self.outcome.inspected_files.insert(ANY_FILE.to_owned());
        for word in &call.words {
            self.outcome
                .unknown_programs
                .extend(word.as_known_str().filter(|word| word.starts_with('/')).map(str::to_owned));
        }
        let mentions_a_server = call.words.iter().any(|word| word.as_known_str().is_some_and(mentions_server_program));
        let replaces_shell = call.is_exec;
        if name.is_none() || mentions_a_server || replaces_shell {
            self.outcome.record_code_that_cannot_be_simulated(
                name.map_or_else(|| needs.clone(), |name| Needs::answer("what {} starts").with(name)),
            );
        }
        if replaces_shell {
            return None;
        }
        let program = name.map_or_else(|| needs.clone(), |name| Needs::thing("{}").with(name));
        state.files.mark_writable_files_unknown(&program);
        self.record_that_any_file_may_be_written();
        if let Some(name) = name.filter(|name| state.has_server && base_name(name).ends_with(".sh")) {
            self.record_possible_runtime_config_change(name);
        }
        self.print_unknown_output(&program, &mut state);
        Some(ShellState { status: ExitStatus::Unknown, ..state })
    }
}

/// Returns true for a program whose arguments stay known even if some exist on only one branch of the script: a server,
/// `exec` or a wrapper such as `env`.
pub(super) fn are_branch_dependent_arguments_tracked_for(program: &str) -> bool {
    let base = base_name(program);
    is_server_or_sentinel_program_name(base)
        || program == "exec"
        || super::wrappers::is_program_that_wraps_another_command(base)
}

/// Returns true if the interpreter recognises a program by its file name, in whichever folder it is installed.
fn is_non_server_program_simulated_by_name(program_name: &str) -> bool {
    matches!(program_name, "sh" | "dash" | "ash" | "bash" | "redis-cli" | "valkey-cli" | "keydb-cli")
        || super::wrappers::is_program_that_wraps_another_command(program_name)
        || HARMLESS_PROGRAMS.contains(&program_name)
        || super::tools::is_simulated_tool(program_name)
}

/// Returns the shell and options in a script's `#!` line, or plain `sh` if there is no such line; `None` if the line
/// names another program or an unsupported option.
fn parse_shebang(script: &str) -> Option<(Dialect, ShellOptions)> {
    let mut options = ShellOptions::default();
    let Some(rest) = script.strip_prefix("#!") else { return Some((Dialect::Posix, options)) };
    let line = rest.lines().next().unwrap_or_default();
    let mut words = line.split_whitespace();
    let mut program = base_name(words.next().unwrap_or_default());
    if program == "env" {
        program = base_name(words.next().unwrap_or_default());
    }
    let dialect = match program {
        "bash" => Dialect::Bash,
        "sh" | "dash" | "ash" => Dialect::Posix,
        _ => return None,
    };
    // The kernel passes the rest of the `#!` line to the shell as a single argument.
    for letter in words.flat_map(|word| word.chars()) {
        match letter {
            '-' | 'x' | 'v' => {}
            'e' | 'f' | 'C' | 'u' => options.set_by_letter(letter, true),
            _ => return None,
        }
    }
    Some((dialect, options))
}
