//! The file descriptors of a shell, and the output that it has captured.

use std::collections::BTreeMap;

use super::shared::MAP_ENTRY_BYTES;
use crate::needs::Needs;
use crate::shell::text::PartialText;

/// The target that a file descriptor is open on.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum ShellStream {
    /// The container's log, `/dev/null` or a closed descriptor: output is discarded, and input is empty.
    Null,
    /// A file that is open for writing, given by its absolute path.
    File(String),
    /// The output of a command substitution or of a pipe, given by its index in `Streams::captured`.
    Captured(usize),
    /// An input, with the text that remains to be read.
    Input(PartialText),
    /// A descriptor whose target is unknown.
    Unknown(Needs),
}

/// The file descriptors of a shell, and the output that it has captured.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Streams {
    pub(crate) open: BTreeMap<u32, ShellStream>,
    pub(crate) captured: Vec<PartialText>,
    /// The files that enclosing commands have open through their redirections.
    pub(crate) open_files: Vec<OpenFile>,
}

/// A file that a command keeps open while its nested commands run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct OpenFile {
    /// The file's path, as `VOLUME:PATH` if the file is in a volume that the Pod's containers share.
    pub(crate) location: String,
    pub(crate) is_open_for_reading: bool,
    /// True if another command wrote the file while it was open for reading.
    pub(crate) was_written_while_read: bool,
}

impl Default for Streams {
    /// Returns the streams that a container starts with: the input is empty, and the output goes to the log.
    fn default() -> Self {
        Self {
            open: (0..3).map(|number| (number, ShellStream::Null)).collect(),
            captured: Vec::new(),
            open_files: Vec::new(),
        }
    }
}

impl Streams {
    /// Returns the stream that `descriptor` is open on, or `ShellStream::Null` if it is closed. An input is unknown
    /// once an open file was written while it was being read.
    pub(crate) fn stream_of_descriptor(&self, descriptor: u32) -> ShellStream {
        match self.open.get(&descriptor) {
            Some(ShellStream::Input(_)) if self.open_files.iter().any(|file| file.was_written_while_read) => {
                ShellStream::Unknown(Needs::thing("a file that is written while it is read"))
            }
            stream => stream.cloned().unwrap_or(ShellStream::Null),
        }
    }

    /// Makes the standard input unknown if `child`, a process that shares this input, has read from it.
    pub(crate) fn mark_stdin_unknown_if_child_read_from_it(&mut self, child: &Self) {
        if let Some(ShellStream::Input(text)) = self.open.get(&0)
            && !text.is_empty()
            && child.open.get(&0) != self.open.get(&0)
        {
            self.open.insert(0, ShellStream::Unknown(Needs::answer("what another command leaves of the same input")));
        }
    }

    /// Captures everything that is written to the standard output from now on.
    pub(crate) fn start_capturing_stdout(&mut self) {
        self.captured.push(PartialText::default());
        self.open.insert(1, ShellStream::Captured(self.captured.len() - 1));
    }

    /// Returns true if an enclosing command has the file at `location` open for writing.
    pub(crate) fn is_open_for_writing(&self, location: &str) -> bool {
        self.open_files.iter().any(|file| !file.is_open_for_reading && file.location == location)
    }

    /// Returns the memory that a copy of these streams takes, in bytes. Texts are shared, so they do not count.
    pub(super) fn clone_size_in_bytes(&self) -> usize {
        MAP_ENTRY_BYTES * (self.open.len() + self.captured.len() + self.open_files.len())
    }

    pub(crate) fn merge_with_other_execution_path(&mut self, other_branch: &Self) {
        const NEEDS: Needs = Needs::branch("prints");
        for (captured, other_captured) in self.captured.iter_mut().zip(&other_branch.captured) {
            *captured = captured.merge_keeping_common_prefix_and_suffix(other_captured, &NEEDS);
        }
        for (number, stream) in &mut self.open {
            if other_branch.open.get(number) != Some(stream) {
                *stream = ShellStream::Unknown(NEEDS);
            }
        }
        for (index, other_file) in other_branch.open_files.iter().enumerate() {
            match self.open_files.get_mut(index) {
                Some(file) => file.was_written_while_read |= other_file.was_written_while_read,
                None => self.open_files.push(other_file.clone()),
            }
        }
    }
}
