//! Writing files: through descriptors, and by their names.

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
    /// Notes that a command has a file open while others inside of it run.
    pub(super) fn hold(&self, path: &str, is_read: bool, state: &mut State) {
        let location = self.world.locate(path);
        state.streams.held.push(Held { location, is_read, is_spoiled: false });
    }

    /// Makes this the content of a file that a command names.
    pub(super) fn write(&mut self, path: &str, content: Content, state: &mut State) {
        if self.is_held(path, state) {
            return self.forget_file(&Path::Known(path.to_owned()), &HELD, state);
        }
        self.put(path, content, state);
    }

    /// Takes a file away.
    pub(super) fn remove(&mut self, path: &str, state: &mut State) {
        if self.is_held(path, state) {
            return self.forget_file(&Path::Known(path.to_owned()), &HELD, state);
        }
        self.note_written(path);
        state.files.remove(path, self.world);
    }

    /// Whether a command around has a file open; what it reads of it is not known any more.
    pub(super) fn is_held(&self, path: &str, state: &mut State) -> bool {
        let location = self.world.locate(path);
        let mut is_held = false;
        for held in state.streams.held.iter_mut().filter(|held| held.location == location) {
            held.is_spoiled |= held.is_read;
            is_held = true;
        }
        is_held
    }

    /// Makes this the content of a file.
    pub(super) fn put(&mut self, path: &str, content: Content, state: &mut State) {
        self.note_written(path);
        self.note_made(path);
        state.files.write(path, content, self.world);
    }

    /// Notes a file or folder that a command makes if it is not there.
    pub(super) fn note_made(&mut self, path: &str) {
        if !self.outcome.made.contains(path) && self.world.meter().keep(ENTRY + path.len()) {
            self.outcome.made.insert(path.to_owned());
        }
    }

    /// A file, or any file where its name is not known, is not known any more.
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

    /// Appends a text to what is in a file that a command names.
    pub(super) fn append(&mut self, path: &str, text: &Text, state: &mut State) {
        if self.is_held(path, state) {
            return self.forget_file(&Path::Known(path.to_owned()), &HELD, state);
        }
        self.push(path, text, state);
    }

    /// Appends a text to what is in a file.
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

    /// Writes to a descriptor.
    pub(super) fn print(&mut self, descriptor: u32, text: &Text, state: &mut State) {
        match state.streams.get(descriptor) {
            Stream::Nowhere | Stream::Input(_) | Stream::Unknown(_) => {}
            Stream::File(path) => self.push(&path, text, state),
            Stream::Captured(at) => {
                if let Some(captured) = state.streams.captured.get_mut(at) {
                    self.extend(captured, text);
                }
            }
        }
    }

    /// Prints something and succeeds.
    pub(super) fn print_and_succeed(&mut self, text: &Text, mut state: State) -> State {
        self.print(1, text, &mut state);
        state.status = Status::Success;
        state
    }

    /// A command that is not known may write anything to what its output and its errors go to.
    pub(super) fn print_unknown(&mut self, needs: &Needs, state: &mut State) {
        for descriptor in [1, 2] {
            self.print(descriptor, &Text::any(Needs::thing("the output of {}").with(needs)), state);
        }
    }
}
