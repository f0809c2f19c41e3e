//! Reads the YAML parser's events with their source spans. JSON is parsed as YAML here.

use serde_saphyr::granit_parser::{Event, Marker, Options, Parser, Span as Place};

use super::span::Position;

/// A parser event with its span in the source text.
pub(crate) type SpannedEvent<'a> = (Event<'a>, Place);

/// A reader of the parser events of one document. A syntax error ends the events.
pub(crate) struct EventReader<'a> {
    events: Box<dyn Iterator<Item = SpannedEvent<'a>> + 'a>,
    /// The byte offset at which the last event with a non-empty span ends.
    end: usize,
}

impl<'a> EventReader<'a> {
    /// Creates a reader for `text`. Parsing is lazy.
    pub(crate) fn new(text: &'a str) -> Self {
        let mut options = Options::default();
        options.emit_comments = false;
        let parser = Parser::new_from_str_with_options(text, options);
        Self { events: Box::new(parser.map_while(Result::ok)), end: 0 }
    }

    /// Skips the start of the stream and of the document, and returns the first event of the root node.
    pub(crate) fn read_first_node_event(&mut self) -> Option<SpannedEvent<'a>> {
        loop {
            let event = self.next_event()?;
            if !matches!(event.0, Event::StreamStart | Event::DocumentStart(..)) {
                return Some(event);
            }
        }
    }

    /// Returns the next event; `None` at the end of the text or at a syntax error.
    pub(crate) fn next_event(&mut self) -> Option<SpannedEvent<'a>> {
        let event = self.events.next()?;
        if let Some(range) = event.1.byte_range().filter(|range| !range.is_empty()) {
            self.end = range.end;
        }
        Some(event)
    }

    /// Returns the byte offset at which the text that was read so far ends.
    pub(crate) fn byte_offset_read_so_far(&self) -> usize {
        self.end
    }

    /// Skips the rest of the current mapping or sequence; `None` at a syntax error.
    pub(crate) fn skip_rest_of_collection(&mut self) -> Option<()> {
        let mut depth = 1;
        while depth > 0 {
            match self.next_event()?.0 {
                Event::MappingStart(..) | Event::SequenceStart(..) => depth += 1,
                Event::MappingEnd | Event::SequenceEnd => depth -= 1,
                _ => {}
            }
        }
        Some(())
    }
}

/// Converts a marker of the parser to a `Position`, whose line and column count from 1.
pub(crate) fn marker_to_position(marker: Marker) -> Position {
    Position {
        line: marker.line().max(1),
        column: marker.col() + 1,
        byte: marker.byte_offset().unwrap_or_else(|| marker.index()),
    }
}
