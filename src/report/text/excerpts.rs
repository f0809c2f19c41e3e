//! The source lines of a finding, with carets under its place and labels at the related ones.

use std::io;

use annotate_snippets::{AnnotationKind, Group, Level, Renderer, Snippet};
use anstyle::Style;

use crate::kubernetes::printable;
use crate::report::CheckedFinding;
use crate::report::excerpt::{Excerpt, Excerpts};
use crate::report::page::{DIM, Page};
use crate::yaml::Location;

/// The column at which line numbers end, so that the source starts under the finding's message.
const GUTTER: usize = 7;
/// The width of an excerpt if the output is not a terminal.
const WIDTH: usize = 140;
const NARROWEST: usize = 40;
/// The most related places of one finding that are shown.
const MAX_RELATED: usize = 3;

/// One place of a finding.
struct Mark<'a> {
    location: &'a Location,
    excerpt: &'a Excerpt,
    /// `None` for the finding's own place.
    label: Option<String>,
}

impl Page<'_> {
    /// Writes the lines of a finding: first those of its own file, in their order.
    pub(super) fn excerpts(&mut self, found: &CheckedFinding, excerpts: &Excerpts, carets: Style) -> io::Result<()> {
        let Some(spot) = &found.spot else { return Ok(()) };
        let mut marks = Vec::new();
        marks.extend(excerpts.get(spot).map(|excerpt| Mark { location: spot, excerpt, label: None }));
        for (related, location) in found.finding().related.iter().zip(&found.related).take(MAX_RELATED) {
            let Some(location) = location.as_ref().filter(|location| *location != spot) else { continue };
            let label = Some(printable(&related.label));
            marks.extend(excerpts.get(location).map(|excerpt| Mark { location, excerpt, label }));
        }
        marks.sort_by_key(|mark| (mark.location.file != spot.file, mark.location));
        let mut file = &spot.file;
        for line in marks.chunk_by(is_same_line) {
            let Some(first) = line.first() else { continue };
            if first.location.file != *file {
                writeln!(self.out, "{:GUTTER$}{DIM}::: {}{DIM:#}", "", printable(&first.location.to_string()))?;
                file = &first.location.file;
            }
            self.source_line(first, line, carets)?;
        }
        Ok(())
    }

    fn source_line(&mut self, first: &Mark, marks: &[Mark], carets: Style) -> io::Result<()> {
        let number = first.location.span.start.line;
        let mut snippet = Snippet::source(first.excerpt.text.as_str()).line_start(number);
        for mark in marks {
            let kind = if mark.label.is_some() { AnnotationKind::Context } else { AnnotationKind::Primary };
            snippet = snippet.annotation(kind.span(mark.excerpt.marked.clone()).label(mark.label.as_deref()));
        }
        let indent = GUTTER.saturating_sub(number.to_string().len());
        let width = self.width.map_or(WIDTH, |width| width.max(NARROWEST)) - indent;
        let renderer = Renderer::styled().term_width(width).error(carets).line_num(DIM).context(DIM);
        let rendered = renderer.render(&[Group::with_level(Level::ERROR).element(snippet)]);
        // The first line is an empty gutter.
        for line in rendered.lines().skip(1) {
            writeln!(self.out, "{:indent$}{line}", "")?;
        }
        Ok(())
    }
}

fn is_same_line(one: &Mark, other: &Mark) -> bool {
    one.location.file == other.location.file
        && one.location.span.start.line == other.location.span.start.line
        && one.excerpt.text == other.excerpt.text
}
