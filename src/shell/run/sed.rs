//! Runs `sed`, and the shell functions in images that are built on `sed`.

use super::call::ExpandedCommand;
use super::content::FileContent;
use super::interpreter::Interpreter;
use super::paths::{ResolvedPath, resolve_absolute_path};
use super::state::{ExitStatus, ShellState};
use super::world::PathEntry;
use crate::needs::Needs;
use crate::shell::text::{PartialText, TextShape};
use crate::shell::tools::sed::{SedCall, SedProgram};

impl Interpreter<'_> {
    pub(super) fn run_sed(&mut self, call: &ExpandedCommand, mut state: ShellState) -> ShellState {
        if let Some(password) = self.predict_output_if_sed_only_escapes_password(call, &state) {
            return self.print_and_succeed(&password, state);
        }
        let Some(sed) = Some(call.arguments())
            .filter(|words| self.try_charge_budget_for_compiling_regexes(words))
            .and_then(SedCall::parse_arguments)
        else {
            // The arguments could not be parsed, so any of them may name a file that `sed` changes.
            return self.mark_argument_paths_unknown("sed", call, state);
        };
        if sed.may_write_other_files {
            state.files.mark_writable_files_unknown(&Needs::thing("sed"));
            self.record_that_any_file_may_be_written();
        }
        if !sed.in_place {
            return self.run_sed_to_stdout(&sed, call, state);
        }
        state.status = ExitStatus::Success;
        for file in &sed.files {
            let path = resolve_absolute_path(file, &state);
            let ResolvedPath::Known(path) = path else {
                self.mark_file_unknown(&path, &Needs::thing("sed"), &mut state);
                state.status = ExitStatus::Unknown;
                continue;
            };
            if let Some(suffix) = &sed.backup_suffix {
                self.mark_file_unknown(
                    &ResolvedPath::Known(format!("{path}{suffix}")),
                    &Needs::thing("sed"),
                    &mut state,
                );
            }
            match (self.look_up_path_and_record_read(&path, &state), &sed.program) {
                (PathEntry::File(content), Some(program)) if self.world.is_writable(&path) == Some(true) => {
                    self.edit_file_in_place_with_sed(&path, &content, program, call, &mut state);
                }
                (PathEntry::Missing, _) => state.status = ExitStatus::Failure,
                _ if self.world.is_writable(&path) == Some(false) => state.status = ExitStatus::Failure,
                _ => {
                    self.mark_file_unknown(&ResolvedPath::Known(path), &Needs::thing("sed"), &mut state);
                    state.status = ExitStatus::Unknown;
                }
            }
        }
        state
    }

    /// Returns the output of `sed 's/[\/&]/\\&/g'` for an unknown password, which is still one word after escaping;
    /// `None` for any other script or input.
    fn predict_output_if_sed_only_escapes_password(
        &mut self,
        call: &ExpandedCommand,
        state: &ShellState,
    ) -> Option<PartialText> {
        let words = call.arguments_if_all_known()?;
        let (["-e", script] | [script]) = words.as_slice() else { return None };
        if !script.starts_with("s/[") || !script.ends_with("]/\\\\&/g") {
            return None;
        }
        let input = self.read_stdin(state);
        (input.clone().without_trailing_newlines().overall_shape() == TextShape::Token).then_some(input)
    }

    fn edit_file_in_place_with_sed(
        &mut self,
        path: &str,
        content: &FileContent,
        program: &SedProgram,
        call: &ExpandedCommand,
        state: &mut ShellState,
    ) {
        if !content.segments().iter().all(|part| self.try_charge_budget_for_sed(program, call.arguments(), &part.text))
        {
            return;
        }
        state.files.stop_treating_path_as_symlink(path, self.world); // `sed -i` writes a new file, which replaces a link.
        let edited = match content.text_if_present_on_all_branches() {
            Some(text) => Some(FileContent::from(program.apply_to_text(&text))),
            None if program.edits_lines_independently() => {
                Some(content.map_segments_with_line_wise_edit(|text| program.apply_to_text(text)))
            }
            None => None,
        };
        match edited {
            // If `sed` changed nothing, the original content is kept, with its record of the mounted source file.
            Some(edited)
                if content
                    .text_if_present_on_all_branches()
                    .is_some_and(|text| edited.text_if_present_on_all_branches() == Some(text)) =>
            {
                self.overwrite_file(path, content.clone(), state);
            }
            Some(edited) => self.overwrite_file(path, edited, state),
            None => self.mark_file_unknown(&ResolvedPath::Known(path.to_owned()), &Needs::thing("sed"), state),
        }
    }

    fn run_sed_to_stdout(&mut self, sed: &SedCall, call: &ExpandedCommand, state: ShellState) -> ShellState {
        let mut input = PartialText::default();
        for file in &sed.files {
            match self.read_file_operand(file, &state) {
                Some(text) => drop(self.append_within_budget(&mut input, &text)),
                None => return self.finish_with_unknown_output_and_status("sed", state),
            }
        }
        if sed.files.is_empty() {
            input = self.read_stdin(&state);
        }
        match &sed.program {
            Some(program) if self.try_charge_budget_for_sed(program, call.arguments(), &input) => {
                let output = program.apply_to_text(&input);
                self.print_and_succeed(&output, state)
            }
            _ => self.finish_with_unknown_output_and_status("sed", state),
        }
    }

    /// Runs Bitnami's `replace_in_file FILE PATTERN WITH [POSIX]`. The pattern is an extended regex unless `POSIX` is
    /// `false`.
    pub(super) fn run_bitnami_replace_in_file(&mut self, call: &ExpandedCommand, mut state: ShellState) -> ShellState {
        let Some(file) = call.words.get(1) else { return state };
        let path = resolve_absolute_path(file, &state);
        let (ResolvedPath::Known(path), Some(pattern), Some(replacement)) =
            (&path, call.known_word_at(2), call.words.get(3))
        else {
            self.mark_file_unknown(&path, &Needs::thing("replace_in_file"), &mut state);
            return state;
        };
        self.try_charge_budget_for_compiling_regexes(call.arguments());
        let path = path.clone();
        // Bitnami's images have GNU sed, in which `\s` matches whitespace.
        let pattern = pattern.replace("\\s", "[[:space:]]");
        let program =
            SedProgram::from_global_substitution(&pattern, replacement, call.known_word_at(4) != Some("false"));
        match (self.look_up_path_and_record_read(&path, &state), program) {
            (PathEntry::File(content), Some(program))
                if program.edits_lines_independently()
                    && content
                        .segments()
                        .iter()
                        .all(|part| self.try_charge_budget_for_sed(&program, call.arguments(), &part.text)) =>
            {
                let edited = content.map_segments_with_line_wise_edit(|text| program.apply_to_text(text));
                self.overwrite_file(&path, edited, &mut state);
            }
            _ => self.mark_file_unknown(&ResolvedPath::Known(path), &Needs::thing("replace_in_file"), &mut state),
        }
        state
    }
}
