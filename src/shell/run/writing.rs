//! Simulates writes to files, both through file descriptors and by path.

use super::content::Content;
use super::interpreter::Interpreter;
use super::paths::Path;
use super::shared::ENTRY;
use super::state::{State, Status};
use super::streams::{Held, Stream};
use super::world::AtPath;
use crate::needs::Needs;
use crate::shell::text::Text;

const HELD: Needs = Needs::thing("a command that writes a file which another has open");

impl Interpreter<'_> {
    /// Records that a command keeps the file at `path` open while its nested commands run.
    pub(super) fn hold(&self, path: &str, is_for_reading: bool, state: &mut State) {
        let location = self.world.locate(path);
        state.streams.held.push(Held { location, is_read: is_for_reading, is_spoiled: false });
    }

    /// Replaces the content of the file at `path`. The content becomes unknown if an enclosing command has the file
    /// open.
    pub(super) fn write(&mut self, path: &str, content: Content, state: &mut State) {
        if self.is_held(path, state) {
            return self.forget_file(&Path::Known(path.to_owned()), &HELD, state);
        }
        self.put(path, content, state);
    }

    /// Removes the file at `path`. The file becomes unknown instead if an enclosing command has it open.
    pub(super) fn remove(&mut self, path: &str, state: &mut State) {
        if self.is_held(path, state) {
            return self.forget_file(&Path::Known(path.to_owned()), &HELD, state);
        }
        self.note_written(path);
        state.files.remove(path, self.world);
    }

    /// Returns true if an enclosing command has the file at `path` open, and makes that command's input from the file
    /// unknown.
    pub(super) fn is_held(&self, path: &str, state: &mut State) -> bool {
        let location = self.world.locate(path);
        let mut is_open = false;
        for file in state.streams.held.iter_mut().filter(|file| file.location == location) {
            file.is_spoiled |= file.is_read;
            is_open = true;
        }
        is_open
    }

    /// Replaces the content of the file at `path`, without checking if an enclosing command has the file open.
    pub(super) fn put(&mut self, path: &str, content: Content, state: &mut State) {
        self.note_written(path);
        self.note_made(path);
        state.files.write(path, content, self.world);
    }

    /// Records a file or directory that a command creates if it is missing.
    pub(super) fn note_made(&mut self, path: &str) {
        if !self.outcome.made.contains(path) && self.world.meter().keep(ENTRY + path.len()) {
            self.outcome.made.insert(path.to_owned());
        }
    }

    /// Makes the content of the file at `path` unknown, or that of every file if the path is unknown.
    pub(super) fn forget_file(&mut self, path: &Path, needs: &Needs, state: &mut State) {
        match path {
            Path::Known(path) => {
                self.note_written(path);
                state.files.forget(path, &Needs::thing("the text of {} after {}").with(path).with(needs), self.world);
            }
            Path::Unknown(needs) => {
                state.files.forget_all(needs);
                self.note_any();
            }
        }
    }

    /// Appends `text` to the file at `path`. The content becomes unknown if an enclosing command has the file open.
    pub(super) fn append(&mut self, path: &str, text: &Text, state: &mut State) {
        if self.is_held(path, state) {
            return self.forget_file(&Path::Known(path.to_owned()), &HELD, state);
        }
        self.push(path, text, state);
    }

    /// Appends `text` to the file at `path`, without checking if an enclosing command has the file open.
    fn push(&mut self, path: &str, text: &Text, state: &mut State) {
        match state.files.take(path, self.world) {
            AtPath::File(mut content) => {
                if self.world.meter().keep(content.copied_by_append() + text.size()) {
                    content.append(text);
                    self.put(path, content, state);
                }
            }
            AtPath::Missing => self.put(path, Content::from(text.clone()), state),
            AtPath::Unknown(needs) => {
                self.note_written(path);
                state.files.forget(path, &needs, self.world);
            }
            AtPath::Folder => {}
        }
    }

    /// Writes `text` to the file or captured output that `descriptor` is open on.
    pub(super) fn print(&mut self, descriptor: u32, text: &Text, state: &mut State) {
        match state.streams.get(descriptor) {
            Stream::Nowhere | Stream::Input(_) | Stream::Unknown(_) => {}
            Stream::File(path) => self.push(&path, text, state),
            Stream::Captured(index) => {
                if let Some(captured) = state.streams.captured.get_mut(index) {
                    self.extend(captured, text);
                }
            }
        }
    }

    /// Prints `text` to the standard output, and sets the exit status to success.
    pub(super) fn print_and_succeed(&mut self, text: &Text, mut state: State) -> State {
        self.print(1, text, &mut state);
        state.status = Status::Success;
        state
    }

    /// Prints unknown text to the standard output and the standard error, as an unknown command may do.
    pub(super) fn print_unknown(&mut self, needs: &Needs, state: &mut State) {
        for descriptor in [1, 2] {
            self.print(descriptor, &Text::any(Needs::thing("the output of {}").with(needs)), state);
        }
    }
}
