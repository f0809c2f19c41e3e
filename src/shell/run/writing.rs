//! Simulates writes to files, both through file descriptors and by path.

use super::content::FileContent;
use super::interpreter::Interpreter;
use super::paths::ResolvedPath;
use super::shared::MAP_ENTRY_BYTES;
use super::state::{ExitStatus, ShellState};
use super::streams::{OpenFile, ShellStream};
use super::world::PathEntry;
use crate::needs::Needs;
use crate::shell::text::PartialText;

const CONCURRENT_WRITE: Needs = Needs::thing("a command that writes a file which another has open");

impl Interpreter<'_> {
    /// Records that a command keeps the file at `path` open while its nested commands run.
    pub(super) fn record_file_as_open_for_nested_commands(
        &self,
        path: &str,
        is_for_reading: bool,
        state: &mut ShellState,
    ) {
        let location = self.world.to_volume_qualified_path(path);
        state.streams.open_files.push(OpenFile {
            location,
            is_open_for_reading: is_for_reading,
            was_written_while_read: false,
        });
    }

    /// Replaces the content of the file at `path`. The content becomes unknown if an enclosing command has the file
    /// open.
    pub(super) fn overwrite_file(&mut self, path: &str, content: FileContent, state: &mut ShellState) {
        if self.check_if_open_and_make_readers_input_unknown(path, state) {
            return self.mark_file_unknown(&ResolvedPath::Known(path.to_owned()), &CONCURRENT_WRITE, state);
        }
        self.overwrite_file_without_checking_if_open(path, content, state);
    }

    /// Removes the file at `path`. The file becomes unknown instead if an enclosing command has it open.
    pub(super) fn remove_file(&mut self, path: &str, state: &mut ShellState) {
        if self.check_if_open_and_make_readers_input_unknown(path, state) {
            return self.mark_file_unknown(&ResolvedPath::Known(path.to_owned()), &CONCURRENT_WRITE, state);
        }
        self.record_write_for_race_detection(path);
        state.files.remove_path(path, self.world);
    }

    /// Returns true if an enclosing command has the file at `path` open, and makes that command's input from the file
    /// unknown.
    pub(super) fn check_if_open_and_make_readers_input_unknown(&self, path: &str, state: &mut ShellState) -> bool {
        let location = self.world.to_volume_qualified_path(path);
        let mut is_open = false;
        for file in state.streams.open_files.iter_mut().filter(|file| file.location == location) {
            file.was_written_while_read |= file.is_open_for_reading;
            is_open = true;
        }
        is_open
    }

    /// Replaces the content of the file at `path`, without checking if an enclosing command has the file open.
    pub(super) fn overwrite_file_without_checking_if_open(
        &mut self,
        path: &str,
        content: FileContent,
        state: &mut ShellState,
    ) {
        self.record_write_for_race_detection(path);
        self.record_path_that_script_creates_if_missing(path);
        state.files.write_file(path, content, self.world);
    }

    /// Adds `path` to the files and folders that the script creates if they are missing.
    pub(super) fn record_path_that_script_creates_if_missing(&mut self, path: &str) {
        if !self.outcome.created_paths.contains(path) && self.world.budget_meter().keep(MAP_ENTRY_BYTES + path.len()) {
            self.outcome.created_paths.insert(path.to_owned());
        }
    }

    /// Makes the content of the file at `path` unknown, or that of every file if the path is unknown.
    pub(super) fn mark_file_unknown(&mut self, path: &ResolvedPath, needs: &Needs, state: &mut ShellState) {
        match path {
            ResolvedPath::Known(path) => {
                self.record_write_for_race_detection(path);
                state.files.mark_file_unknown(
                    path,
                    &Needs::thing("the text of {} after {}").with(path).with(needs),
                    self.world,
                );
            }
            ResolvedPath::Unknown(needs) => {
                state.files.mark_writable_files_unknown(needs);
                self.record_that_any_file_may_be_written();
            }
        }
    }

    /// Appends `text` to the file at `path`. The content becomes unknown if an enclosing command has the file open.
    pub(super) fn append_to_file(&mut self, path: &str, text: &PartialText, state: &mut ShellState) {
        if self.check_if_open_and_make_readers_input_unknown(path, state) {
            return self.mark_file_unknown(&ResolvedPath::Known(path.to_owned()), &CONCURRENT_WRITE, state);
        }
        self.append_to_file_without_checking_if_open(path, text, state);
    }

    /// Appends `text` to the file at `path`, without checking if an enclosing command has the file open.
    fn append_to_file_without_checking_if_open(&mut self, path: &str, text: &PartialText, state: &mut ShellState) {
        match state.files.look_up_path_and_move_out_written_content(path, self.world) {
            PathEntry::File(mut content) => {
                if self.world.budget_meter().keep(content.bytes_copied_on_append() + text.size_in_bytes()) {
                    content.append(text);
                    self.overwrite_file_without_checking_if_open(path, content, state);
                }
            }
            PathEntry::Missing => {
                self.overwrite_file_without_checking_if_open(path, FileContent::from(text.clone()), state);
            }
            PathEntry::Unknown(needs) => {
                self.record_write_for_race_detection(path);
                state.files.mark_file_unknown(path, &needs, self.world);
            }
            PathEntry::Folder => {}
        }
    }

    /// Writes `text` to the file or captured output that `descriptor` is open on.
    pub(super) fn write_to_descriptor(&mut self, descriptor: u32, text: &PartialText, state: &mut ShellState) {
        match state.streams.stream_of_descriptor(descriptor) {
            ShellStream::Null | ShellStream::Input(_) | ShellStream::Unknown(_) => {}
            ShellStream::File(path) => self.append_to_file_without_checking_if_open(&path, text, state),
            ShellStream::Captured(index) => {
                if let Some(captured) = state.streams.captured.get_mut(index) {
                    self.append_within_budget(captured, text);
                }
            }
        }
    }

    /// Prints `text` to the standard output, and sets the exit status to success.
    pub(super) fn print_and_succeed(&mut self, text: &PartialText, mut state: ShellState) -> ShellState {
        self.write_to_descriptor(1, text, &mut state);
        state.status = ExitStatus::Success;
        state
    }

    /// Prints unknown text to the standard output and the standard error, as an unknown command may do.
    pub(super) fn print_unknown_output(&mut self, needs: &Needs, state: &mut ShellState) {
        for descriptor in [1, 2] {
            self.write_to_descriptor(
                descriptor,
                &PartialText::fully_unknown(Needs::thing("the output of {}").with(needs)),
                state,
            );
        }
    }
}
