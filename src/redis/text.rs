//! Joins the configuration file, standard input and the options into the text that redis-server parses, and tracks the
//! origin of each line.

use std::sync::Arc;

use super::loaded::Origin;

/// The concatenated configuration file, standard input and command-line options of a server.
#[derive(Debug, Default)]
pub(crate) struct JoinedConfigText {
    bytes: Vec<u8>,
    /// The byte offset in `bytes` at which each file, standard input or the options start, paired with that source.
    parts: Vec<(usize, ConfigTextSource)>,
}

#[derive(Debug, Clone)]
pub(crate) enum ConfigTextSource {
    File(Arc<str>),
    Stdin,
    /// The text comes from the command-line options. Contains, for each of its lines, the index of the argument that
    /// starts the line.
    Options(Vec<usize>),
}

/// The size of the chunks in which redis-server reads a file.
const READ_CHUNK_BYTES: usize = 1024;

impl JoinedConfigText {
    /// Appends the content of a file or of standard input. redis-server reads each line in chunks of 1024 bytes and
    /// drops the rest of a chunk after a NUL byte, including the newline. This method does the same.
    pub(crate) fn append_file_or_stdin_content(&mut self, source: ConfigTextSource, content: &[u8]) {
        self.parts.push((self.bytes.len(), source));
        if !content.contains(&0) {
            self.bytes.extend_from_slice(content);
            return;
        }
        for line in content.split_inclusive(|byte| *byte == b'\n') {
            for chunk in line.chunks(READ_CHUNK_BYTES) {
                let end = chunk.iter().position(|byte| *byte == 0).unwrap_or(chunk.len());
                self.bytes.extend(chunk.iter().take(end));
            }
        }
    }

    /// Appends the options of the command line, on lines of their own.
    pub(crate) fn append_command_line_options_as_lines(&mut self, options: &[u8], argument_index_per_line: Vec<usize>) {
        self.bytes.push(b'\n');
        self.parts.push((self.bytes.len(), ConfigTextSource::Options(argument_index_per_line)));
        self.bytes.extend(options);
    }

    /// Returns each line, trimmed, with its number (starting at 1) and its origin.
    pub(crate) fn numbered_lines_with_origins(&self) -> impl Iterator<Item = (u32, &[u8], Origin)> {
        let mut offset = 0;
        let mut started_parts = 0;
        let mut line_in_part = 0u32;
        self.bytes.split(|byte| *byte == b'\n').enumerate().map(move |(index, line)| {
            while self.parts.get(started_parts).is_some_and(|(start, _)| *start <= offset) {
                started_parts += 1;
                line_in_part = 0;
            }
            offset += line.len() + 1;
            line_in_part += 1;
            // `part` is `None` only for the empty line that precedes the options when there is no configuration file.
            let part = started_parts.checked_sub(1).and_then(|part| self.parts.get(part));
            let origin = match part.map(|(_, part)| part) {
                Some(ConfigTextSource::File(path)) => Origin::File { path: Arc::clone(path), line: line_in_part },
                Some(ConfigTextSource::Options(line_start_indexes)) => {
                    let index = usize::try_from(line_in_part).unwrap_or(1) - 1;
                    Origin::Args {
                        index: line_start_indexes.get(index).or(line_start_indexes.last()).copied().unwrap_or(0),
                    }
                }
                Some(ConfigTextSource::Stdin) | None => Origin::Stdin { line: line_in_part },
            };
            (u32::try_from(index + 1).unwrap_or(u32::MAX), trim_whitespace(line), origin)
        })
    }
}

/// Removes the spaces, tabs and line ends around `line`.
fn trim_whitespace(line: &[u8]) -> &[u8] {
    let blank = |byte: &u8| matches!(byte, b' ' | b'\t' | b'\r' | b'\n');
    let start = line.iter().position(|byte| !blank(byte)).unwrap_or(line.len());
    let end = line.iter().rposition(|byte| !blank(byte)).map_or(start, |end| end + 1);
    line.get(start..end).unwrap_or_default()
}
