//! Simulates programs that read and write files, such as `cat`, `tee` and `grep`.

use super::call::ExpandedCommand;
use super::clients::{SOCKET_PROGRAMS, xargs_starts_program_ending_in_cli};
use super::content::FileContent;
use super::interpreter::Interpreter;
use super::names::{never_changes_files_or_starts_programs, shape_of_single_line_output};
use super::paths::{ResolvedPath, resolve_absolute_path};
use super::searching::ANY_FILE;
use super::state::{ExitStatus, ShellState, VariableValue};
use super::streams::ShellStream;
use super::world::{ContainerAtStartup, PathEntry};
use crate::needs::Needs;
use crate::shell::text::{PartialText, TextPiece, TextShape, UnknownPiece};
use crate::shell::tools;

/// The programs whose effect on files is known.
const SIMULATED_TOOLS: [&str; 22] = [
    "cat", "envsubst", "cp", "mv", "ln", "install", "rm", "touch", "truncate", "tee", "mkdir", "sed", "grep", "egrep",
    "fgrep", "tail", "head", "awk", "gawk", "openssl", "test", "find",
];

/// The programs that read their input to its end, whatever their options.
const TOOLS_READING_ALL_INPUT: [&str; 7] = ["cat", "cut", "envsubst", "sort", "tee", "tr", "wc"];

/// Returns true if `operand` is `-`, the standard input, or names a file that certainly exists.
fn is_stdin_or_certainly_existing_file(
    operand: &PartialText,
    state: &ShellState,
    container: &dyn ContainerAtStartup,
) -> bool {
    operand.as_known_str() == Some("-")
        || matches!(resolve_absolute_path(operand, state), ResolvedPath::Known(path) if matches!(state.files.look_up_path(&path, container), PathEntry::File(_)))
}

/// Returns true if this argument of `find` neither runs a command nor changes a file.
fn is_read_only_find_argument(argument: &str) -> bool {
    !["-exec", "-ok", "-delete", "-fprint", "-fls"].iter().any(|action| argument.starts_with(action))
}

/// Returns true if the interpreter knows the effect of the program with this base name.
pub(super) fn is_simulated_tool(base_name: &str) -> bool {
    SIMULATED_TOOLS.contains(&base_name) || tools::filters::is_simulated_filter(base_name)
}

impl Interpreter<'_> {
    pub(super) fn simulate_external_tool(
        &mut self,
        program: &str,
        call: &ExpandedCommand,
        state: ShellState,
    ) -> Option<ShellState> {
        if self.has_long_option_and_image_lacks_bash(call, &state) {
            return self.run_and_join_with_command_not_found_state(state, |runner, state| {
                runner.simulate_tool_and_consume_stdin(program, call, state)
            });
        }
        self.simulate_tool_and_consume_stdin(program, call, state)
    }

    fn simulate_tool_and_consume_stdin(
        &mut self,
        program: &str,
        call: &ExpandedCommand,
        state: ShellState,
    ) -> Option<ShellState> {
        self.has_read_shared_input = false;
        let mut end = self.dispatch_tool_by_name(program, call, state)?;
        if std::mem::take(&mut self.has_read_shared_input)
            && let Some(ShellStream::Input(_)) = end.streams.open.get(&0)
        {
            // The next command continues to read the input where this program stopped.
            let rest = if TOOLS_READING_ALL_INPUT.contains(&program) {
                ShellStream::Input(PartialText::default())
            } else {
                ShellStream::Unknown(Needs::answer("what `{}` leaves of its input").with(program))
            };
            end.streams.open.insert(0, rest);
        }
        Some(end)
    }

    fn dispatch_tool_by_name(
        &mut self,
        program: &str,
        call: &ExpandedCommand,
        state: ShellState,
    ) -> Option<ShellState> {
        self.record_operand_files_whose_text_may_matter(program, call, &state);
        if let Some(shape) =
            shape_of_single_line_output(program, call.arguments()).filter(|_| call.unknown_tail.is_none())
        {
            self.has_read_shared_input = program.ends_with("sum");
            let text = PartialText::from(UnknownPiece::new(shape, Needs::answer("what `{}` prints").with(program)));
            let status = if shape == TextShape::Word { ExitStatus::Success } else { ExitStatus::Unknown };
            return Some(ShellState { status, ..self.print_line_and_succeed(&text, state) });
        }
        if call.unknown_tail.is_some() && is_simulated_tool(program) && program != "echo" {
            return Some(self.run_tool_with_unknown_number_of_arguments(program, call, state));
        }
        Some(match program {
            "cat" => self.run_cat(call, state),
            "cp" | "mv" | "install" => self.run_copy_or_move(program, call, state),
            "ln" => self.run_ln(call, state),
            "rm" => self.run_rm(call, state),
            "touch" => self.run_touch(call, state),
            "tee" => self.run_tee(call, state),
            "mkdir" => self.run_mkdir(call, state),
            "truncate" => self.run_tool_and_mark_operand_files_unknown("truncate", call, state),
            "sed" => self.run_sed(call, state),
            "openssl" if call.arguments_if_all_known().is_some_and(|words| !words.contains(&"-out")) => {
                let text = PartialText::from(UnknownPiece::new(TextShape::Line, Needs::answer("what openssl prints")));
                self.print_line_and_succeed(&text, state)
            }
            "find"
                if call
                    .arguments_if_all_known()
                    .is_some_and(|words| words.into_iter().all(is_read_only_find_argument)) =>
            {
                self.finish_with_unknown_output_and_status(program, state)
            }
            "envsubst" => self.run_envsubst(call, state),
            _ if tools::filters::is_simulated_filter(program) => self.run_text_filter(program, call, state),
            _ if SOCKET_PROGRAMS.contains(&program) => self.run_program_sending_stdin_to_server(program, call, state),
            "xargs" if xargs_starts_program_ending_in_cli(call) => {
                self.run_program_sending_stdin_to_server(program, call, state)
            }
            "getent" if call.arguments().first().is_some_and(|table| table.as_known_str() == Some("hosts")) => {
                self.run_getent_hosts(state)
            }
            "sleep" => {
                self.sleep_count += 1;
                let mut state = ShellState { status: ExitStatus::Unknown, ..state };
                self.write_to_descriptor(
                    2,
                    &PartialText::fully_unknown(Needs::answer("what `sleep` complains of")),
                    &mut state,
                );
                state
            }
            _ if never_changes_files_or_starts_programs(program) => {
                self.finish_with_unknown_output_and_status(program, state)
            }
            _ => return self.run_unknown_program(call, &Needs::thing("{}").with(program), state),
        })
    }

    /// Simulates `getent hosts NAME`, which prints a line for each address of the host, or no line. The host is assumed
    /// to have at most one address, because a server refuses a config file with two addresses in place of one.
    fn run_getent_hosts(&mut self, mut state: ShellState) -> ShellState {
        let needs = Needs::answer("which address a host has");
        self.write_to_descriptor(2, &PartialText::fully_unknown(needs.clone()), &mut state);
        self.write_to_descriptor(1, &UnknownPiece::new(TextShape::Ended, needs).into(), &mut state);
        ShellState { status: ExitStatus::Unknown, ..state }
    }

    fn print_line_and_succeed(&mut self, text: &PartialText, state: ShellState) -> ShellState {
        let mut line = text.clone();
        line.push_str("\n");
        self.print_and_succeed(&line, state)
    }

    /// Simulates a tool with an unknown number of arguments, which may read any file and, unless the tool only reads,
    /// write any file.
    fn run_tool_with_unknown_number_of_arguments(
        &mut self,
        program: &str,
        call: &ExpandedCommand,
        mut state: ShellState,
    ) -> ShellState {
        self.outcome.inspected_files.insert(ANY_FILE.to_owned());
        let only_reads = matches!(
            program,
            "cat" | "grep" | "egrep" | "fgrep" | "head" | "tail" | "cut" | "tr" | "wc" | "openssl" | "test"
        ) || (tools::filters::is_simulated_filter(program)
            && !matches!(program, "awk" | "gawk" | "sort"));
        if !only_reads {
            let needs = call.unknown_tail.clone().map_or_else(|| Needs::thing("{}").with(program), |rest| rest.needs);
            state.files.mark_writable_files_unknown(&needs);
            self.record_that_any_file_may_be_written();
        }
        self.finish_with_unknown_output_and_status(program, state)
    }

    /// Returns the text of the file that `operand` names; `None` if it is missing or a directory. `-` is the standard
    /// input.
    pub(super) fn read_file_operand(&mut self, operand: &PartialText, state: &ShellState) -> Option<PartialText> {
        if operand.as_known_str() == Some("-") {
            return Some(self.read_stdin(state));
        }
        match resolve_absolute_path(operand, state) {
            // The output goes to the file that is being read. Some tools refuse that, some never end, and some copy the
            // old text.
            ResolvedPath::Known(path)
                if state.streams.stream_of_descriptor(1) == super::streams::ShellStream::File(path.clone()) =>
            {
                Some(PartialText::fully_unknown(Needs::thing("the text of {} while it is written").with(path)))
            }
            ResolvedPath::Known(path) => match self.read_file_and_record_that_its_text_matters(&path, state) {
                PathEntry::File(content) => Some(content.text_or_unknown_if_branch_dependent(&path)),
                PathEntry::Missing | PathEntry::Folder => None,
                PathEntry::Unknown(needs) => Some(PartialText::fully_unknown(needs)),
            },
            ResolvedPath::Unknown(needs) => {
                self.outcome.inspected_files.insert(ANY_FILE.to_owned());
                Some(PartialText::fully_unknown(needs))
            }
        }
    }

    fn run_cat(&mut self, call: &ExpandedCommand, state: ShellState) -> ShellState {
        let files: Vec<PartialText> =
            call.arguments().iter().filter(|word| word.as_known_str() != Some("--")).cloned().collect();
        if files.iter().any(|word| word.known_prefix().len() > 1 && word.known_prefix().starts_with('-')) {
            return self.finish_with_unknown_output_and_status("cat", state);
        }
        // The files are copied one by one below, so that `cat FILE > OTHER` can keep the record of the mounted file,
        // such as a ConfigMap key, that the content came from.
        let mut status = ExitStatus::Success;
        let mut state = state;
        if files.is_empty() {
            let input = self.read_stdin(&state);
            return self.print_and_succeed(&input, state);
        }
        for file in &files {
            if self.copy_file_if_stdout_is_redirected_to_empty_file(file, &mut state) {
                continue;
            }
            match self.read_file_operand(file, &state) {
                Some(text) => {
                    self.write_to_descriptor(1, &text, &mut state);
                    if text.first_unknown_piece().is_some_and(|unknown| unknown.shape.may_contain_line_break()) {
                        status = ExitStatus::Unknown;
                    }
                }
                None => status = ExitStatus::Failure,
            }
        }
        ShellState { status, ..state }
    }

    /// Simulates `cat FILE > TARGET` for an empty `TARGET` by copying the whole content, which keeps the record of the
    /// mounted file that it came from. Returns false, and copies nothing, for any other standard output or an unknown
    /// file.
    fn copy_file_if_stdout_is_redirected_to_empty_file(&mut self, file: &PartialText, state: &mut ShellState) -> bool {
        let super::streams::ShellStream::File(target) = state.streams.stream_of_descriptor(1) else { return false };
        let ResolvedPath::Known(source) = resolve_absolute_path(file, state) else { return false };
        let (PathEntry::File(content), PathEntry::File(target_content)) =
            (self.look_up_path_and_record_read(&source, state), state.files.look_up_path(&target, self.world))
        else {
            return false;
        };
        if target_content != FileContent::default() || source == target {
            return false;
        }
        self.overwrite_file_without_checking_if_open(&target, content, state);
        true
    }

    /// Makes the content of each file that the arguments name unknown, and that of all files below named directories.
    pub(super) fn mark_argument_paths_unknown(
        &mut self,
        program: &str,
        call: &ExpandedCommand,
        mut state: ShellState,
    ) -> ShellState {
        for word in call.arguments() {
            let path = resolve_absolute_path(word, &state);
            if let ResolvedPath::Known(path) = &path {
                state.files.mark_folder_and_unchanged_writable_files_unknown(
                    path,
                    &Needs::thing("{}").with(program),
                    self.world,
                );
                self.record_that_any_file_may_be_written();
            }
            self.mark_file_unknown(&path, &Needs::thing("{}").with(program), &mut state);
        }
        ShellState { status: ExitStatus::Unknown, ..state }
    }

    /// Simulates a program that makes unknown changes to the files that its operands name, and to no others.
    pub(super) fn run_tool_and_mark_operand_files_unknown(
        &mut self,
        program: &str,
        call: &ExpandedCommand,
        mut state: ShellState,
    ) -> ShellState {
        for word in call.arguments() {
            if !word.known_prefix().starts_with('-') {
                let path = resolve_absolute_path(word, &state);
                self.mark_file_unknown(&path, &Needs::thing("{}").with(program), &mut state);
            }
        }
        self.finish_with_unknown_output_and_status(program, state)
    }

    fn run_tee(&mut self, call: &ExpandedCommand, mut state: ShellState) -> ShellState {
        let is_append = call.arguments().iter().any(|word| matches!(word.as_known_str(), Some("-a" | "--append")));
        let input = self.read_stdin(&state);
        let mut status = ExitStatus::Success;
        for word in call.arguments() {
            if word.known_prefix().starts_with('-') {
                continue;
            }
            let path = resolve_absolute_path(word, &state);
            let opens = self.can_open_for_writing(&path, &state);
            // `tee` fails if any file can't be written, but it still writes the other files.
            if opens != Some(true) && status != ExitStatus::Failure {
                status = ExitStatus::from_success(opens);
            }
            match path {
                _ if opens == Some(false) => {}
                ResolvedPath::Known(path) if path.starts_with("/dev/") => {}
                ResolvedPath::Known(path) if is_append => self.append_to_file(&path, &input, &mut state),
                ResolvedPath::Known(path) => self.overwrite_file(&path, FileContent::from(input.clone()), &mut state),
                path @ ResolvedPath::Unknown(_) => self.mark_file_unknown(&path, &Needs::thing("`tee`"), &mut state),
            }
        }
        ShellState { status, ..self.print_and_succeed(&input, state) }
    }

    fn run_envsubst(&mut self, call: &ExpandedCommand, state: ShellState) -> ShellState {
        let input = self.read_stdin(&state);
        if !self.try_charge_budget_for_scanning_texts([&input]) {
            return self.finish_with_unknown_output_and_status("envsubst", state);
        }
        let substituted = tools::filters::simulate_envsubst(call.arguments(), &input, &|name| {
            self.exported_variable_value(name, &state)
        });
        let end = self.print_and_succeed(&substituted.output, state);
        ShellState { status: ExitStatus::from_success(substituted.status), ..end }
    }

    /// Returns the value of a variable as a child process sees it; `None` if it is unset or not exported.
    fn exported_variable_value(&self, name: &str, state: &ShellState) -> Option<PartialText> {
        match (state.variables.get(name), state.read_variable(name, self.world)) {
            (Some(variable), _) if !variable.is_exported => None,
            (_, VariableValue::Text(text)) => Some(text),
            (_, VariableValue::Unset) => None,
            (_, VariableValue::Array(_) | VariableValue::UnknownArray(_)) => {
                Some(PartialText::fully_unknown(Needs::thing("an array")))
            }
        }
    }

    fn run_text_filter(&mut self, program: &str, call: &ExpandedCommand, state: ShellState) -> ShellState {
        let operands = tools::filters::find_input_file_indices(program, call.arguments());
        let Some(operands) = operands else { return self.run_filter_with_unsupported_options(program, call, state) };
        let mut input = PartialText::default();
        let mut may_be_missing = false;
        for index in &operands {
            let Some(word) = call.arguments().get(*index).cloned() else { continue };
            match self.read_file_operand(&word, &state) {
                Some(text) => drop(self.append_within_budget(&mut input, &text)),
                None => return self.finish_with_unknown_output_and_status(program, state),
            }
            may_be_missing |= !is_stdin_or_certainly_existing_file(&word, &state, self.world);
        }
        if operands.is_empty() {
            input = self.read_stdin(&state);
        }
        if let Some(line) = self.predict_grep_output_without_compiling_regex(program, call, &input) {
            return ShellState { status: ExitStatus::Unknown, ..self.print_and_succeed(&line, state) };
        }
        if !self.try_charge_budget_for_filter_program(program, call.arguments(), &input) {
            return self.finish_with_unknown_output_and_status(program, state);
        }
        match tools::filters::run_filter(program, call.arguments(), &input) {
            // If the file is missing, the filter prints nothing and fails.
            Some(filtered) if may_be_missing => {
                let output = filtered.output.merge_keeping_common_prefix_and_suffix(
                    &PartialText::default(),
                    &Needs::answer("what `{}` prints").with(program),
                );
                let end = self.print_and_succeed(&output, state);
                ShellState { status: ExitStatus::Unknown, ..end }
            }
            Some(filtered) => {
                let end = self.print_and_succeed(&filtered.output, state);
                ShellState { status: ExitStatus::from_success(filtered.status), ..end }
            }
            None => self.run_filter_with_unsupported_options(program, call, state),
        }
    }

    /// Returns the output of `grep -E PATTERN` or `grep .` for one unknown line, or of `grep -E PATTERN` for a reply of
    /// `redis-cli`; `None` for any other call. No pattern can make that output known, so the pattern is not compiled:
    /// compiling one for an IP address takes a fifth of the budget.
    fn predict_grep_output_without_compiling_regex(
        &self,
        program: &str,
        call: &ExpandedCommand,
        input: &PartialText,
    ) -> Option<PartialText> {
        let words = call.arguments_if_all_known()?;
        let ([TextPiece::Unknown(unknown)], "grep", ["-E", _] | ["."]) = (input.pieces(), program, words.as_slice())
        else {
            return None;
        };
        let is_client_reply =
            unknown.needs == Needs::thing("the output of {}").with(Needs::thing("{}").with("redis-cli"));
        let shape = if unknown.shape <= TextShape::Ended {
            TextShape::Ended
        } else if !is_client_reply || words == ["."] {
            return None;
        } else if self.world.assumes_grep_of_redis_cli_reply_is_one_address() {
            TextShape::Ended
        } else {
            TextShape::Any
        };
        Some(UnknownPiece::new(shape, unknown.needs.clone()).into())
    }

    /// Simulates a filter whose options or program are not supported. The output is unknown, and `awk` and `sort` may
    /// write files.
    fn run_filter_with_unsupported_options(
        &mut self,
        program: &str,
        call: &ExpandedCommand,
        mut state: ShellState,
    ) -> ShellState {
        let may_write = match program {
            "awk" | "gawk" | "mawk" => !call.arguments_if_all_known().is_some_and(|words| {
                words
                    .iter()
                    .all(|word| !word.contains(['>', '|']) && !word.contains("system") && !word.starts_with("-i"))
            }),
            "sort" => call.arguments().iter().any(|word| word.as_known_str().is_none_or(|word| word.starts_with("-o"))),
            _ => false,
        };
        if may_write {
            let needs = call
                .arguments()
                .iter()
                .find(|word| word.as_known_str().is_none())
                .map_or_else(|| Needs::thing("{}").with(program), PartialText::missing_input_of_first_unknown_piece);
            state.files.mark_writable_files_unknown(&needs);
            self.record_that_any_file_may_be_written();
        }
        self.finish_with_unknown_output_and_status(program, state)
    }
}
