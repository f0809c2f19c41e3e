//! `sed`, and the shell functions in images that are built on `sed`.

use super::call::Call;
use super::content::Content;
use super::interpreter::Interpreter;
use super::paths::{Path, absolute};
use super::state::{State, Status};
use super::world::AtPath;
use crate::needs::Needs;
use crate::shell::text::{Shape, Text};
use crate::shell::tools::sed::{Program, SedCall};

impl Interpreter<'_> {
    pub(super) fn run_sed(&mut self, call: &Call, mut state: State) -> State {
        if let Some(password) = self.escape_password(call, &state) {
            return self.print_and_succeed(&password, state);
        }
        let Some(sed) = Some(call.arguments()).filter(|words| self.compile(words)).and_then(SedCall::read) else {
            // The arguments could not be parsed, so any of them may name a file that `sed` changes.
            return self.forget_words("sed", call, state);
        };
        if sed.may_write_others {
            state.files.forget_all(&Needs::thing("sed"));
            self.note_any();
        }
        if !sed.in_place {
            return self.run_sed_filter(&sed, call, state);
        }
        state.status = Status::Success;
        for file in &sed.files {
            let path = absolute(file, &state);
            let Path::Known(path) = path else {
                self.forget_file(&path, &Needs::thing("sed"), &mut state);
                state.status = Status::Unknown;
                continue;
            };
            if let Some(suffix) = &sed.backup_suffix {
                self.forget_file(&Path::Known(format!("{path}{suffix}")), &Needs::thing("sed"), &mut state);
            }
            match (self.look(&path, &state), &sed.program) {
                (AtPath::File(content), Some(program)) if self.world.is_writable(&path) == Some(true) => {
                    self.edit_file(&path, &content, program, call, &mut state);
                }
                (AtPath::Missing, _) => state.status = Status::Failure,
                _ if self.world.is_writable(&path) == Some(false) => state.status = Status::Failure,
                _ => {
                    self.forget_file(&Path::Known(path), &Needs::thing("sed"), &mut state);
                    state.status = Status::Unknown;
                }
            }
        }
        state
    }

    /// Returns the output of `sed 's/[\/&]/\\&/g'` for an unknown password, which is still one word after escaping;
    /// `None` for any other script or input.
    fn escape_password(&mut self, call: &Call, state: &State) -> Option<Text> {
        let words = call.known_arguments()?;
        let (["-e", script] | [script]) = words.as_slice() else { return None };
        if !script.starts_with("s/[") || !script.ends_with("]/\\\\&/g") {
            return None;
        }
        let input = self.input(state);
        (input.clone().without_final_newlines().shape() == Shape::Token).then_some(input)
    }

    fn edit_file(&mut self, path: &str, content: &Content, program: &Program, call: &Call, state: &mut State) {
        if !content.parts().iter().all(|part| self.search(call.arguments(), &part.text)) {
            return;
        }
        state.files.unlink(path, self.world); // `sed -i` replaces the old file with a new one.
        let edited = match content.text() {
            Some(text) => Some(Content::from(program.apply_text(&text))),
            None if program.looks_at_single_lines() => Some(content.map_lines(|text| program.apply_text(text))),
            None => None,
        };
        match edited {
            // If `sed` changed nothing, the original content is kept, with its record of the mounted source file.
            Some(edited) if content.text().is_some_and(|text| edited.text() == Some(text)) => {
                self.write(path, content.clone(), state);
            }
            Some(edited) => self.write(path, edited, state),
            None => self.forget_file(&Path::Known(path.to_owned()), &Needs::thing("sed"), state),
        }
    }

    fn run_sed_filter(&mut self, sed: &SedCall, call: &Call, state: State) -> State {
        let mut input = Text::default();
        for file in &sed.files {
            match self.read_operand(file, &state) {
                Some(text) => drop(self.extend(&mut input, &text)),
                None => return self.end_unknown("sed", state),
            }
        }
        if sed.files.is_empty() {
            input = self.input(&state);
        }
        match &sed.program {
            Some(program) if self.search(call.arguments(), &input) => {
                let output = program.apply_text(&input);
                self.print_and_succeed(&output, state)
            }
            _ => self.end_unknown("sed", state),
        }
    }

    /// Runs Bitnami's `replace_in_file FILE PATTERN WITH [POSIX]`. The pattern is an extended regex unless `POSIX` is
    /// `false`.
    pub(super) fn replace_in_file(&mut self, call: &Call, mut state: State) -> State {
        let Some(file) = call.words.get(1) else { return state };
        let path = absolute(file, &state);
        let (Path::Known(path), Some(pattern), Some(replacement)) = (&path, call.known(2), call.words.get(3)) else {
            self.forget_file(&path, &Needs::thing("replace_in_file"), &mut state);
            return state;
        };
        self.compile(call.arguments());
        let path = path.clone();
        // Bitnami's images have GNU sed, in which `\s` matches whitespace.
        let pattern = pattern.replace("\\s", "[[:space:]]");
        let program = Program::replacing(&pattern, replacement, call.known(4) != Some("false"));
        match (self.look(&path, &state), program) {
            (AtPath::File(content), Some(program))
                if program.looks_at_single_lines()
                    && content.parts().iter().all(|part| self.search(call.arguments(), &part.text)) =>
            {
                let edited = content.map_lines(|text| program.apply_text(text));
                self.write(&path, edited, &mut state);
            }
            _ => self.forget_file(&Path::Known(path), &Needs::thing("replace_in_file"), &mut state),
        }
        state
    }
}
