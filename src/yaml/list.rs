//! Finds the items of Kubernetes `List` documents without parsing them, so that each item can be parsed separately.
//!
//! The scan is a heuristic. The parser verifies the *outline*, which is the text with one placeholder instead of each
//! `List`'s items. An item that was split wrongly, or that uses an anchor of another item, fails to parse, and the
//! caller then parses the whole text.

use std::sync::Arc;

use memchr::memmem;
use serde_json::{Value, json};

use super::parse::parse_document;
use super::part::{DocumentRange, split_documents};
use super::path::Path;
use super::span::Position;

/// The limit on the bytes of a file that are outside the items of its `List`s. A file with more is assumed to contain
/// other objects too, and is not split into items.
const MAX_OUTLINE_BYTES: usize = 64 << 10;
const JSON_ITEMS_KEY: &[u8] = b"\"items\":";

/// The position of a Kubernetes `List` document in a file, with the byte range of each of its items.
#[derive(Debug, Default)]
pub(crate) struct ScannedList {
    /// The line of the file on which the document begins.
    pub(crate) line: usize,
    /// The first line of the document that is not blank, a comment or a `---` marker.
    pub(crate) first_line: usize,
    pub(crate) items: Vec<ItemRange>,
    /// The path of the object within an item's text: `[0]` in YAML, where the dash makes the text a sequence, and the
    /// root in JSON.
    pub(crate) item_path: Path,
    /// The number of lines above this `List` that belong to the items of earlier `List`s. The scanner does not keep
    /// those lines, so they are added to line numbers later.
    hidden_lines: usize,
}

/// The range of one `List` item in the file.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ItemRange {
    pub(crate) start: Position,
    /// The byte offset of the item's end, exclusive.
    pub(crate) end: usize,
}

/// A scanner that finds the items of `List`s line by line, because the text may be too large to keep in memory.
pub(crate) struct KubernetesListScanner {
    at: Position,
    state: ListScanState,
    outline: Vec<u8>,
    lists: Vec<ScannedList>,
}

#[derive(Clone, Copy)]
enum ListScanState {
    Outline,
    /// Inside a YAML block sequence, with the indentation of its dashes once that is known.
    Block(Option<usize>),
    /// Inside a JSON array, after the `[` or a comma.
    BeforeObject,
    InObject(JsonNesting),
    AfterObject,
}

#[derive(Clone, Copy, Default)]
struct JsonNesting {
    depth: usize,
    is_quoted: bool,
    is_escaped: bool,
}

impl KubernetesListScanner {
    /// Creates a scanner at `start`, which must be the start of a line.
    pub(crate) fn new(start: Position) -> Self {
        Self { at: start, state: ListScanState::Outline, outline: Vec::new(), lists: Vec::new() }
    }

    /// Scans the next line, or the next piece of a long line. Returns `None` to give up if the file does not seem to
    /// consist only of Kubernetes `List`s.
    pub(crate) fn scan_line_or_give_up(&mut self, mut line: &[u8]) -> Option<()> {
        while !line.is_empty() {
            let length = match self.state {
                ListScanState::Outline => self.consume_bytes_outside_items(line)?,
                ListScanState::Block(dashes) => self.consume_bytes_of_yaml_item_line(line, dashes)?,
                ListScanState::BeforeObject | ListScanState::AfterObject => {
                    self.consume_bytes_between_json_items(line)?
                }
                ListScanState::InObject(nesting) => self.consume_bytes_of_json_item(line, nesting),
            };
            let (scanned, rest) = line.split_at_checked(length)?;
            self.advance_position(scanned);
            line = rest;
        }
        Some(())
    }

    /// Returns the scanned `List`s after checking them with the YAML parser. The check parses the file with each
    /// `List`'s items replaced by one placeholder, and gives `None` unless it finds exactly those placeholders.
    pub(crate) fn into_lists_if_parser_confirms_them(mut self) -> Option<Vec<ScannedList>> {
        let (mut confirmed, mut end) = (0, 0);
        for part in split_documents(&self.outline) {
            let parsed = parse_document(&Arc::from(""), &self.outline, part);
            if part.start != end || !parsed.errors.is_empty() || !parsed.notes.is_empty() {
                return None;
            }
            end = part.end;
            match parsed.items.as_slice() {
                [] => continue,
                [item]
                    if item.value == make_placeholder_for_list_items(confirmed)
                        && item.path == Path::root("items").index(0) => {}
                _ => return None,
            }
            let list = self.lists.get_mut(confirmed)?;
            list.line = part.line + list.hidden_lines;
            list.first_line = DocumentRange { line: list.line, ..part }.first_content_line(&self.outline);
            confirmed += 1;
        }
        (confirmed == self.lists.len()).then_some(self.lists)
    }

    /// Scans text outside the items of a `List`, and detects the start of `items`. Returns the number of bytes
    /// consumed; `None` if there is too much text outside the items.
    fn consume_bytes_outside_items(&mut self, line: &[u8]) -> Option<usize> {
        let array = find_offset_after_items_array_bracket(line);
        let taken = line.get(..array.unwrap_or(line.len()))?;
        if self.outline.len() + taken.len() > MAX_OUTLINE_BYTES {
            return None;
        }
        if array.is_some() {
            self.begin_list_with_placeholder_item(
                taken,
                &make_placeholder_for_list_items(self.lists.len()).to_string(),
                Path::default(),
            )?;
            self.state = ListScanState::BeforeObject;
        } else if self.at.column == 1 && line.trim_ascii_end() == b"items:" {
            self.begin_list_with_placeholder_item(
                taken,
                &format!("- {}\n", make_placeholder_for_list_items(self.lists.len())),
                Path::default().index(0),
            )?;
            self.state = ListScanState::Block(None);
        } else {
            self.outline.extend(taken);
        }
        Some(taken.len())
    }

    fn begin_list_with_placeholder_item(
        &mut self,
        text_before_items: &[u8],
        placeholder: &str,
        item_path: Path,
    ) -> Option<()> {
        let hidden_lines = self.at.line.checked_sub(1 + memchr::memchr_iter(b'\n', &self.outline).count())?;
        self.lists.push(ScannedList { item_path, hidden_lines, ..ScannedList::default() });
        self.outline.extend(text_before_items);
        self.outline.extend(placeholder.as_bytes());
        Some(())
    }

    fn consume_bytes_of_yaml_item_line(&mut self, line: &[u8], dash_indent: Option<usize>) -> Option<usize> {
        let content = line.trim_ascii_start();
        let indent = line.len() - content.len();
        let is_below = dash_indent.is_some_and(|dash_indent| indent > dash_indent);
        match content {
            _ if is_below || self.at.column > 1 => {}
            [] | [b'#', ..] => {}
            [b'-', b' ' | b'\r' | b'\n', ..] if dash_indent.is_none_or(|dash_indent| dash_indent == indent) => {
                self.state = ListScanState::Block(Some(indent));
                self.begin_item();
            }
            _ => {
                self.state = ListScanState::Outline;
                return (dash_indent.is_some() && indent == 0).then_some(0);
            }
        }
        self.extend_current_item(line.len());
        Some(line.len())
    }

    fn consume_bytes_between_json_items(&mut self, line: &[u8]) -> Option<usize> {
        match (self.state, line.first()?) {
            (_, b' ' | b'\t' | b'\r' | b'\n') => Some(1),
            (ListScanState::AfterObject, b',') => {
                self.state = ListScanState::BeforeObject;
                Some(1)
            }
            (ListScanState::BeforeObject, b'{') => {
                self.state = ListScanState::InObject(JsonNesting::default());
                self.begin_item();
                Some(0)
            }
            (_, b']') => {
                self.state = ListScanState::Outline;
                Some(0)
            }
            _ => None,
        }
    }

    fn consume_bytes_of_json_item(&mut self, line: &[u8], mut nesting: JsonNesting) -> usize {
        let end = nesting.find_object_end(line);
        self.state = if end.is_some() { ListScanState::AfterObject } else { ListScanState::InObject(nesting) };
        let length = end.unwrap_or(line.len());
        self.extend_current_item(length);
        length
    }

    fn begin_item(&mut self) {
        if let Some(list) = self.lists.last_mut() {
            list.items.push(ItemRange { start: self.at, end: self.at.byte });
        }
    }

    fn extend_current_item(&mut self, added_bytes: usize) {
        if let Some(item) = self.lists.last_mut().and_then(|list| list.items.last_mut()) {
            item.end += added_bytes;
        }
    }

    fn advance_position(&mut self, scanned: &[u8]) {
        self.at.byte += scanned.len();
        if scanned.ends_with(b"\n") {
            self.at.line += 1;
            self.at.column = 1;
        } else {
            // A piece of a line may end inside a UTF-8 character, so only the first byte of each character is counted.
            self.at.column += scanned.iter().filter(|byte| !(0x80..0xC0).contains(*byte)).count();
        }
    }
}

impl JsonNesting {
    /// Returns the length of `line` up to and including the object's closing brace; `None` if the object continues.
    fn find_object_end(&mut self, line: &[u8]) -> Option<usize> {
        for (index, byte) in line.iter().enumerate() {
            match byte {
                _ if self.is_escaped => self.is_escaped = false,
                b'\\' => self.is_escaped = true,
                b'"' => self.is_quoted = !self.is_quoted,
                _ if self.is_quoted => {}
                b'{' => self.depth += 1,
                b'}' if self.depth <= 1 => return Some(index + 1),
                b'}' => self.depth -= 1,
                _ => {}
            }
        }
        None
    }
}

/// Returns the length of `line` up to and including the `[` of `"items": [`; `None` if the line has no such array.
fn find_offset_after_items_array_bracket(line: &[u8]) -> Option<usize> {
    let value = line.get(memmem::find(line, JSON_ITEMS_KEY)? + JSON_ITEMS_KEY.len()..)?;
    Some(line.len() - value.trim_ascii_start().strip_prefix(b"[")?.len())
}

/// Returns the placeholder that replaces a `List`'s items when the scan is verified. Parsing a typed list such as
/// `PodList` adds a `kind` to the placeholder, so the verification fails. That is intended: the items of a typed list
/// are incomplete on their own.
fn make_placeholder_for_list_items(list_index: usize) -> Value {
    json!({"plimsoll.dev/list": list_index})
}

#[cfg(test)]
mod tests {
    use super::*;

    fn scan(text: &str) -> Option<Vec<&str>> {
        let mut scanner = KubernetesListScanner::new(Position::START);
        for line in text.split_inclusive('\n') {
            scanner.scan_line_or_give_up(line.as_bytes())?;
        }
        let items = scanner.into_lists_if_parser_confirms_them()?.into_iter().flat_map(|list| list.items);
        Some(items.map(|item| &text[item.start.byte..item.end]).collect())
    }

    #[test]
    fn does_not_split_items_at_nested_lists() {
        let items = ["- a: |\n    - b\n\n# c\n  d:\n  - e\n", "-\n  f: 1\n"];
        assert_eq!(scan(&format!("apiVersion: v1\nitems:\n{}kind: List\n", items.concat())).unwrap(), items);
        let items = [r#"{"a": "}\"\\", "items": [{}]}"#, "{\n}"];
        let text = format!(r#"{{"apiVersion": "v1", "items": [{}], "kind": "List"}}"#, items.join(", "));
        assert_eq!(scan(&text).unwrap(), items);
    }

    #[test]
    fn anything_but_whole_lists_is_refused() {
        for text in [
            "apiVersion: v1\nitems:\n- a: 1\n",
            "apiVersion: v1\nkind: PodList\nitems:\n- a: 1\n",
            "apiVersion: v1\nkind: List\nitems:\n- a: 1\nitems:\n- b: 1\n",
            "apiVersion: v1\nkind: List\nitems:\n  - a: 1\n- b: 1\n",
            "apiVersion: v1\nkind: List\nitems:\n- a: 1\n---\nkind: Pod\n",
            "apiVersion: v1\nkind: List\nitems: []\n# \"items\": [{}]\n",
            r#"{"apiVersion": "v1", "kind": "List", "items": [{} {}]}"#,
            r#"{"apiVersion": "v1", "kind": "List", "items": [{}, {"#,
        ] {
            assert_eq!(scan(text), None, "{text}");
        }
    }
}
