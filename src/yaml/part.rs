//! Splits a file into YAML documents without parsing it, so that a syntax error in one document does not affect others.

use super::span::Position;

/// The byte range of one document in a file. The range begins at the start of a line.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct DocumentRange {
    /// The byte offset of the document's start in the file.
    pub(crate) start: usize,
    /// The byte offset of the document's end, exclusive.
    pub(crate) end: usize,
    /// The number of the document's first line in the file, from 1.
    pub(crate) line: usize,
}

impl DocumentRange {
    /// Returns the bytes of this document, given the bytes of the whole file.
    pub(crate) fn slice_of_file(self, file_bytes: &[u8]) -> &[u8] {
        #[cfg(test)]
        SLICED.with(|sliced| sliced.set(sliced.get() + self.end - self.start));
        file_bytes.get(self.start..self.end).unwrap_or_default()
    }

    /// Returns the position at which the document starts in the file.
    pub(crate) fn start_position(self) -> Position {
        Position { line: self.line, column: 1, byte: self.start }
    }

    /// Returns the number in the file, from 1, of the first line that is not blank, a comment or a `---` marker.
    pub(crate) fn first_content_line(self, file_bytes: &[u8]) -> usize {
        self.line + count_leading_blank_comment_or_marker_lines(self.slice_of_file(file_bytes))
    }
}

#[cfg(test)]
thread_local! {
    /// The total bytes that `DocumentRange::slice_of_file` has returned on this thread. Tests use the count to check
    /// that reading a file takes linear time.
    pub(crate) static SLICED: std::cell::Cell<usize> = const { std::cell::Cell::new(0) };
}

/// The lines that start and end a container's log, which `kubectl cluster-info dump` prints between its lists.
const LOG_DELIMITERS: [&[u8]; 2] = [b"==== START logs for ", b"==== END logs for "];

const BOM: &[u8] = b"\xEF\xBB\xBF";

/// Splits a file before each `---` line and after each `...` line, even inside a block scalar. Also splits between
/// consecutive JSON objects, which is how kubectl prints several lists.
///
/// Some text belongs to no document: a byte order mark before a document, container logs, and the text that Helm prints
/// around a release's objects.
pub(crate) fn split_documents(bytes: &[u8]) -> Vec<DocumentRange> {
    let from = if bytes.starts_with(BOM) { BOM.len() } else { 0 };
    let part = DocumentRange { start: from, end: from, line: 1 };
    let mut splitter = DocumentSplitter {
        parts: Vec::new(),
        part,
        section: OutputSection::Documents,
        is_blank: true,
        previous_line: b"",
    };
    let mut start = from;
    for (index, text) in bytes.get(from..).unwrap_or_default().split_inclusive(|byte| *byte == b'\n').enumerate() {
        let line = DocumentRange { start, end: start + text.len(), line: index + 1 };
        splitter.add_line(line, text, bytes.get(line.end..).unwrap_or_default());
        splitter.previous_line = text;
        start = line.end;
    }
    splitter.parts.push(splitter.part);
    splitter.parts
}

/// Returns the namespace from the header that Helm prints above a release's objects; `None` if `text_between_documents`
/// has no such header.
pub(crate) fn find_namespace_in_helm_release_header(text_between_documents: &[u8]) -> Option<&str> {
    let mut lines = text_between_documents
        .rsplit(|byte| *byte == b'\n')
        .skip_while(|line| !is_helm_hooks_or_manifest_heading(line));
    std::str::from_utf8(lines.find_map(|line| line.strip_prefix(b"NAMESPACE: "))?.trim_ascii()).ok()
}

/// The section of Helm's or kubectl's output that a line is in.
#[derive(Clone, Copy, PartialEq, Eq)]
enum OutputSection {
    Documents,
    /// The header that Helm prints above a release's objects, with the release's status and values.
    Header,
    /// The manifests and hooks that Helm prints for a release.
    Release,
    /// A chart's NOTES.txt, which is free text up to the next release.
    Notes,
    Log,
}

struct DocumentSplitter<'a> {
    parts: Vec<DocumentRange>,
    /// The byte range of the document that is being read, which grows with each line.
    part: DocumentRange,
    section: OutputSection,
    /// True while the current document has only blank lines, comments and markers.
    is_blank: bool,
    /// The previous line of the file.
    previous_line: &'a [u8],
}

impl DocumentSplitter<'_> {
    fn add_line(&mut self, line: DocumentRange, text: &[u8], following_text: &[u8]) {
        let without_bom = text.strip_prefix(BOM).unwrap_or(text);
        if self.section == OutputSection::Log || text.starts_with(LOG_DELIMITERS[0]) {
            self.section =
                if text.starts_with(LOG_DELIMITERS[1]) { OutputSection::Documents } else { OutputSection::Log };
            self.end_document_and_skip_line(line);
        } else if is_helm_hooks_or_manifest_heading(text) && can_follow_helm_hooks_or_manifest_heading(following_text) {
            if self.section == OutputSection::Header {
                self.part.end = self.part.start;
            }
            self.section = OutputSection::Release;
            self.end_document_and_skip_line(line);
        } else if self.section == OutputSection::Notes
            && !(is_document_marker(text, b"---") && starts_with_helm_source_comment(following_text))
        {
            self.end_document_and_skip_line(line);
        } else if self.section == OutputSection::Release && text.trim_ascii_end() == b"NOTES:" {
            self.section = OutputSection::Notes;
            self.end_document_and_skip_line(line);
        } else if is_document_marker(text, b"...") || text.starts_with(b"---#") {
            self.begin_document(DocumentRange { start: line.end, end: line.end, line: line.line + 1 }, b"");
        } else if is_document_marker(without_bom, b"---")
            || self.starts_next_json_object(text)
            || (self.is_blank && text != without_bom)
        {
            self.begin_document(DocumentRange { start: line.end - without_bom.len(), ..line }, without_bom);
            if starts_with_helm_source_comment(following_text) {
                self.section = OutputSection::Release;
            }
        } else if text.starts_with(b"NAME: ") && following_text.starts_with(b"LAST DEPLOYED: ") {
            self.begin_document(line, text);
            self.section = OutputSection::Header;
        } else {
            if text.starts_with(b"NAME: ") && self.is_blank {
                self.section = OutputSection::Header;
            }
            self.part.end = line.end;
            self.is_blank = self.is_blank && is_blank_comment_or_marker_line(text);
        }
    }

    fn starts_next_json_object(&self, text: &[u8]) -> bool {
        text.trim_ascii_end() == b"{" && self.previous_line.trim_ascii_end() == b"}"
    }

    /// Ends the current document and begins `range`, whose first line is `first_line`.
    fn begin_document(&mut self, range: DocumentRange, first_line: &[u8]) {
        self.parts.push(std::mem::replace(&mut self.part, range));
        self.is_blank = is_blank_comment_or_marker_line(first_line);
        if self.section == OutputSection::Header {
            self.section = OutputSection::Documents;
        }
    }

    /// Ends the current document before a line that belongs to no document.
    fn end_document_and_skip_line(&mut self, line: DocumentRange) {
        let ended =
            std::mem::replace(&mut self.part, DocumentRange { start: line.end, end: line.end, line: line.line + 1 });
        self.parts.extend(Some(ended).filter(|ended| ended.start < ended.end));
        self.is_blank = true;
    }
}

fn is_helm_hooks_or_manifest_heading(line: &[u8]) -> bool {
    matches!(line.trim_ascii_end(), b"HOOKS:" | b"MANIFEST:")
}

/// Returns true if the text can follow Helm's `HOOKS:` or `MANIFEST:`.
/// This distinguishes the headings from YAML keys with the same names.
fn can_follow_helm_hooks_or_manifest_heading(following_text: &[u8]) -> bool {
    let rest = following_text.trim_ascii_start();
    rest.is_empty() || [&b"---"[..], b"MANIFEST:", b"NOTES:"].iter().any(|start| rest.starts_with(start))
}

/// Returns true if a document begins with the comment that Helm puts above what it renders.
fn starts_with_helm_source_comment(document: &[u8]) -> bool {
    document.starts_with(b"# Source: ")
}

fn is_document_marker(line: &[u8], marker: &[u8]) -> bool {
    line.strip_prefix(marker).is_some_and(|rest| rest.first().is_none_or(u8::is_ascii_whitespace))
}

/// Returns true if `text` has only blank lines, comments, `---` markers and `%` directives.
pub(crate) fn has_only_blanks_comments_and_markers(text: &str) -> bool {
    count_leading_blank_comment_or_marker_lines(text.as_bytes()) == text.lines().count()
}

/// Counts the blank lines, comments, `---` markers and `%` directives at the start of `bytes`.
fn count_leading_blank_comment_or_marker_lines(bytes: &[u8]) -> usize {
    // The empty text after the final line break is not a line.
    let bytes = bytes.strip_suffix(b"\n").unwrap_or(bytes);
    if bytes.is_empty() {
        0
    } else {
        bytes.split(|byte| *byte == b'\n').take_while(|line| is_blank_comment_or_marker_line(line)).count()
    }
}

fn is_blank_comment_or_marker_line(line: &[u8]) -> bool {
    let line = line.trim_ascii();
    let is_comment = line.starts_with(b"#") || line.starts_with(b"%") || line.starts_with(b"--- #");
    // A lone carriage return also ends a comment, so content may follow it.
    line.is_empty() || line == b"---" || (is_comment && !line.contains(&b'\r'))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the text of each document that has content.
    fn documents(text: &str) -> Vec<&str> {
        let parts = split_documents(text.as_bytes()).into_iter();
        parts
            .map(|part| &text[part.start..part.end])
            .filter(|text| !has_only_blanks_comments_and_markers(text))
            .collect()
    }

    #[test]
    fn a_byte_order_mark_may_precede_every_document() {
        let text = "a: 1\n---\n\u{FEFF}b: 1\n\u{FEFF}---\nc: 1\n---#\n# d\n\u{FEFF}d: 1\n";
        assert_eq!(documents(text), ["a: 1\n", "b: 1\n", "---\nc: 1\n", "d: 1\n"]);
    }

    #[test]
    fn skips_the_status_and_notes_of_each_helm_release() {
        let release = "NAME: r\nLAST DEPLOYED: now\nNAMESPACE: shop\nHOOKS:\n---\na: 1\nMANIFEST:\n---\nb: 1\n\nNOTES:\n\
                       ---\nc: 1\n";
        assert_eq!(documents(&release.repeat(2)), ["---\na: 1\n", "---\nb: 1\n\n"].repeat(2));
        assert_eq!(
            find_namespace_in_helm_release_header(b"NAMESPACE: a\nNAME: r\nNAMESPACE: b\r\nHOOKS:\r\n"),
            Some("b")
        );
        assert_eq!(find_namespace_in_helm_release_header(b"NOTES:\nNAMESPACE: a\n"), None);
        let values = "NAME: r\nHOOKS:\n  a: 1\nNOTES:\n  b: 1\n";
        assert_eq!(documents(values), [values]);
    }

    #[test]
    fn splits_consecutive_json_lists_and_skips_logs() {
        let text = "{\n  \"a\": {\n  }\n}\n{\n}\n==== START logs for container redis ====\n{\n---\nsecret\n\
                    ==== END logs for container redis ====\n{\n  \"b\": 1\n}\n";
        let parts = split_documents(text.as_bytes());
        let texts: Vec<&[u8]> = parts.iter().map(|part| part.slice_of_file(text.as_bytes())).collect();
        assert_eq!(texts, [&b"{\n  \"a\": {\n  }\n}\n"[..], b"{\n}\n", b"{\n  \"b\": 1\n}\n"]);
        assert_eq!(parts.iter().map(|part| part.line).collect::<Vec<_>>(), [1, 5, 12]);
    }
}
