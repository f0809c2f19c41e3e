//! A cursor over the text of a script. The cursor skips line continuations (a backslash before a line break).

/// A cursor over the text of a script, which skips line continuations.
pub(super) struct Reader<'a> {
    text: &'a str,
    /// The byte offset of the cursor.
    at: usize,
    /// The byte offsets of the line breaks.
    breaks: Vec<usize>,
    first_line: u32,
}

impl<'a> Reader<'a> {
    pub(super) fn new(text: &'a str, first_line: u32) -> Self {
        let breaks = text.match_indices('\n').map(|(at, _)| at).collect();
        Self { text, at: 0, line_break_offsets: breaks, first_line }
    }

    /// Returns the byte offset of the cursor.
    pub(super) fn at(&self) -> usize {
        self.at
    }

    /// Moves the cursor back to an earlier byte offset.
    pub(super) fn go_back(&mut self, offset: usize) {
        self.at = offset;
    }

    /// Returns the number of the line that the cursor is on.
    pub(super) fn line(&self) -> u32 {
        let before = self.breaks.partition_point(|at| *at < self.at);
        self.first_line.saturating_add(u32::try_from(before).unwrap_or(u32::MAX))
    }

    /// Returns the text after the cursor, including line continuations.
    pub(super) fn rest(&self) -> &'a str {
        self.text.get(self.at..).unwrap_or_default()
    }

    /// Returns the text from the byte offset `start` up to the cursor.
    pub(super) fn since(&self, start: usize) -> &'a str {
        self.text.get(start..self.at).unwrap_or_default()
    }

    /// Consumes the next character, even if it is the backslash of a line continuation.
    pub(super) fn next_raw(&mut self) -> Option<char> {
        let next = self.rest().chars().next()?;
        self.at += next.len_utf8();
        Some(next)
    }

    /// Advances the cursor by `byte_count`, which must end on a character boundary.
    pub(super) fn skip_raw(&mut self, byte_count: usize) {
        self.at = self.text.len().min(self.at + byte_count);
    }

    /// Skips line continuations, and returns the next character without consuming it.
    pub(super) fn peek(&mut self) -> Option<char> {
        let bytes = self.text.as_bytes();
        while bytes.get(self.at) == Some(&b'\\') && bytes.get(self.at + 1) == Some(&b'\n') {
            self.at += 2;
        }
        // This fast path avoids UTF-8 decoding, because nearly all scripts are ASCII.
        match bytes.get(self.at) {
            Some(byte) if byte.is_ascii() => Some(char::from(*byte)),
            _ => self.rest().chars().next(),
        }
    }

    /// Skips line continuations, and consumes the next character.
    pub(super) fn next(&mut self) -> Option<char> {
        let next = self.peek()?;
        self.at += next.len_utf8();
        Some(next)
    }

    /// Consumes and returns the ASCII characters that `is_wanted` accepts. Stops at a backslash, which may continue the
    /// line.
    pub(super) fn take_ascii(&mut self, is_wanted: impl Fn(char) -> bool) -> &'a str {
        let start = self.at;
        let bytes = self.rest().bytes();
        self.at += bytes.take_while(|byte| byte.is_ascii() && *byte != b'\\' && is_wanted(char::from(*byte))).count();
        self.since(start)
    }

    /// Returns an iterator over the characters after the cursor, without line continuations.
    pub(super) fn ahead(&self) -> Ahead<'a> {
        Ahead { rest: self.rest() }
    }

    /// Returns the character `distance` characters after the cursor, without consuming it; 0 is the next character.
    pub(super) fn look(&self, distance: usize) -> Option<char> {
        self.ahead().nth(distance)
    }

    /// Returns true if `text` comes next.
    pub(super) fn is_at(&self, text: &str) -> bool {
        let mut ahead = self.ahead();
        text.chars().all(|wanted| ahead.next() == Some(wanted))
    }

    /// Consumes `text` if it comes next, and returns true if it did.
    pub(super) fn eat(&mut self, text: &str) -> bool {
        let is_here = self.is_at(text);
        if is_here {
            self.skip(text.chars().count());
        }
        is_here
    }

    /// Returns true if one of `characters` directly precedes the cursor.
    pub(super) fn is_behind<const N: usize>(&self, characters: [char; N]) -> bool {
        self.text.get(..self.at).is_some_and(|before| before.ends_with(characters))
    }

    /// Skips `count` characters, not counting line continuations.
    pub(super) fn skip(&mut self, count: usize) {
        for _ in 0..count {
            self.next();
        }
    }
}

/// An iterator over the remaining characters of a script, without line continuations.
pub(super) struct Ahead<'a> {
    rest: &'a str,
}

impl Iterator for Ahead<'_> {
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
