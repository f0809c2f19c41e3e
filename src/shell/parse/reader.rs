//! A cursor over the text of a script. The cursor skips line continuations (a backslash before a line break).

/// A cursor over the text of a script, which skips line continuations.
pub(super) struct ScriptCursor<'a> {
    text: &'a str,
    /// The byte offset of the cursor.
    offset: usize,
    /// The byte offset of each line break in the script, in order, for computing line numbers.
    line_break_offsets: Vec<usize>,
    first_line: u32,
}

impl<'a> ScriptCursor<'a> {
    pub(super) fn new(text: &'a str, first_line: u32) -> Self {
        let breaks = text.match_indices('\n').map(|(at, _)| at).collect();
        Self { text, offset: 0, line_break_offsets: breaks, first_line }
    }

    /// Returns the byte offset of the cursor.
    pub(super) fn offset(&self) -> usize {
        self.offset
    }

    /// Moves the cursor back to an earlier byte offset.
    pub(super) fn rewind_to(&mut self, offset: usize) {
        self.offset = offset;
    }

    /// Returns the number of the line that the cursor is on.
    pub(super) fn line_number(&self) -> u32 {
        let before = self.line_break_offsets.partition_point(|at| *at < self.offset);
        self.first_line.saturating_add(u32::try_from(before).unwrap_or(u32::MAX))
    }

    /// Returns the text after the cursor, including line continuations.
    pub(super) fn remaining_text(&self) -> &'a str {
        self.text.get(self.offset..).unwrap_or_default()
    }

    /// Returns the text from the byte offset `start` up to the cursor.
    pub(super) fn text_since(&self, start: usize) -> &'a str {
        self.text.get(start..self.offset).unwrap_or_default()
    }

    /// Consumes the next character, even if it is the backslash of a line continuation.
    pub(super) fn next_char_keeping_line_continuations(&mut self) -> Option<char> {
        let next = self.remaining_text().chars().next()?;
        self.offset += next.len_utf8();
        Some(next)
    }

    /// Advances the cursor by `byte_count`, which must end on a character boundary.
    pub(super) fn skip_bytes(&mut self, byte_count: usize) {
        self.offset = self.text.len().min(self.offset + byte_count);
    }

    /// Skips line continuations, and returns the next character without consuming it.
    pub(super) fn peek_char(&mut self) -> Option<char> {
        let bytes = self.text.as_bytes();
        while bytes.get(self.offset) == Some(&b'\\') && bytes.get(self.offset + 1) == Some(&b'\n') {
            self.offset += 2;
        }
        // This fast path avoids UTF-8 decoding, because nearly all scripts are ASCII.
        match bytes.get(self.offset) {
            Some(byte) if byte.is_ascii() => Some(char::from(*byte)),
            _ => self.remaining_text().chars().next(),
        }
    }

    /// Skips line continuations, and consumes the next character.
    pub(super) fn next_char(&mut self) -> Option<char> {
        let next = self.peek_char()?;
        self.offset += next.len_utf8();
        Some(next)
    }

    /// Consumes and returns the ASCII characters that `is_wanted` accepts. Stops at a backslash, which may continue the
    /// line.
    pub(super) fn take_ascii_while(&mut self, is_wanted: impl Fn(char) -> bool) -> &'a str {
        let start = self.offset;
        let bytes = self.remaining_text().bytes();
        self.offset +=
            bytes.take_while(|byte| byte.is_ascii() && *byte != b'\\' && is_wanted(char::from(*byte))).count();
        self.text_since(start)
    }

    /// Returns an iterator over the characters after the cursor, without line continuations.
    pub(super) fn lookahead(&self) -> Lookahead<'a> {
        Lookahead { rest: self.remaining_text() }
    }

    /// Returns the character `distance` characters after the cursor, without consuming it; 0 is the next character.
    pub(super) fn peek_nth_char(&self, distance: usize) -> Option<char> {
        self.lookahead().nth(distance)
    }

    /// Returns true if `text` comes next.
    pub(super) fn is_next(&self, text: &str) -> bool {
        let mut ahead = self.lookahead();
        text.chars().all(|wanted| ahead.next() == Some(wanted))
    }

    /// Consumes `text` if it comes next, and returns true if it did.
    pub(super) fn consume_if_next(&mut self, text: &str) -> bool {
        let is_here = self.is_next(text);
        if is_here {
            self.skip_chars(text.chars().count());
        }
        is_here
    }

    /// Returns true if one of `characters` directly precedes the cursor.
    pub(super) fn is_preceded_by<const N: usize>(&self, characters: [char; N]) -> bool {
        self.text.get(..self.offset).is_some_and(|before| before.ends_with(characters))
    }

    /// Skips `count` characters, not counting line continuations.
    pub(super) fn skip_chars(&mut self, count: usize) {
        for _ in 0..count {
            self.next_char();
        }
    }
}

/// An iterator over the remaining characters of a script, without line continuations.
pub(super) struct Lookahead<'a> {
    rest: &'a str,
}

impl Iterator for Lookahead<'_> {
    type Item = char;

    fn next(&mut self) -> Option<char> {
        while self.rest.as_bytes().first() == Some(&b'\\')
            && let Some(rest) = self.rest.strip_prefix("\\\n")
        {
            self.rest = rest;
        }
        let mut characters = self.rest.chars();
        let next = characters.next();
        self.rest = characters.as_str();
        next
    }
}
