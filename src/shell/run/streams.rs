//! The file descriptors of a shell, and the output that it has captured.

use std::collections::BTreeMap;

use super::shared::ENTRY;
use crate::needs::Needs;
use crate::shell::text::Text;

/// The target that a file descriptor is open on.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Stream {
    /// The container's log, `/dev/null` or a closed descriptor: output is discarded, and input is empty.
    Nowhere,
    /// A file that is open for writing, given by its absolute path.
    File(String),
    /// The output of a command substitution or of a pipe, given by its index in `Streams::captured`.
    Captured(usize),
    /// An input, with the text that remains to be read.
    Input(Text),
    /// A descriptor whose target is unknown.
    Unknown(Needs),
}

/// The file descriptors of a shell, and the output that it has captured.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Streams {
    pub(crate) open: BTreeMap<u32, Stream>,
    pub(crate) captured: Vec<Text>,
    /// The files that enclosing commands have open through their redirections.
    pub(crate) held: Vec<Held>,
}

/// A file that a command keeps open while its nested commands run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Held {
    /// The file's location, as returned by [`super::world::ContainerAtStartup::locate_in_pod`].
    pub(crate) location: String,
    pub(crate) is_read: bool,
    /// True if another command wrote the file while it was open for reading.
    pub(crate) is_spoiled: bool,
}

impl Default for Streams {
    /// Returns the streams that a container starts with: the input is empty, and the output goes to the log.
    fn default() -> Self {
        Self { open: (0..3).map(|number| (number, Stream::Nowhere)).collect(), captured: Vec::new(), held: Vec::new() }
    }
}

impl Streams {
    /// Returns the stream that `descriptor` is open on.
    pub(crate) fn get(&self, descriptor: u32) -> Stream {
        match self.open.get(&descriptor) {
            Some(Stream::Input(_)) if self.held.iter().any(|file| file.is_spoiled) => {
                Stream::Unknown(Needs::thing("a file that is written while it is read"))
            }
            stream => stream.cloned().unwrap_or(Stream::Nowhere),
        }
    }

    /// Makes the standard input unknown if `child`, a process that shares this input, has read from it.
    pub(crate) fn share_input(&mut self, child: &Self) {
        if let Some(Stream::Input(text)) = self.open.get(&0)
            && !text.is_empty()
            && child.open.get(&0) != self.open.get(&0)
        {
            self.open.insert(0, Stream::Unknown(Needs::answer("what another command leaves of the same input")));
        }
    }

    /// Captures everything that is written to the standard output from now on.
    pub(crate) fn capture(&mut self) {
        self.captured.push(Text::default());
        self.open.insert(1, Stream::Captured(self.captured.len() - 1));
    }

    /// Returns true if an enclosing command has the file at `location` open for writing.
    pub(crate) fn is_written(&self, location: &str) -> bool {
        self.held.iter().any(|file| !file.is_read && file.location == location)
    }

    /// Returns the memory that a copy of these streams takes, in bytes. Texts are shared, so they do not count.
    pub(super) fn weight(&self) -> usize {
        ENTRY * (self.open.len() + self.captured.len() + self.held.len())
    }

    pub(crate) fn join(&mut self, other: &Self) {
        const NEEDS: Needs = Needs::branch("prints");
        for (captured, other_captured) in self.captured.iter_mut().zip(&other.captured) {
            *captured = captured.join(other_captured, &NEEDS);
        }
        for (number, stream) in &mut self.open {
            if other.open.get(number) != Some(stream) {
                *stream = Stream::Unknown(NEEDS);
            }
        }
        for (index, other_file) in other.held.iter().enumerate() {
            match self.held.get_mut(index) {
                Some(file) => file.is_spoiled |= other_file.is_spoiled,
                None => self.held.push(other_file.clone()),
            }
        }
    }
}
