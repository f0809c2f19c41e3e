//! Prints the source lines of a finding, with carets under the faulty value and labels at related locations.

use std::io;

use annotate_snippets::{AnnotationKind, Group, Level, Renderer, Snippet};
use anstyle::Style;

use crate::kubernetes::to_printable_line;
use crate::report::CheckedFinding;
use crate::report::excerpt::{Excerpt, Excerpts};
use crate::report::page::{DIM, Page};
use crate::yaml::Location;

/// The column at which line numbers end, so that the source starts under the finding's message.
const GUTTER_WIDTH: usize = 7;
/// The width of an excerpt if the output is not a terminal.
const DEFAULT_WIDTH: usize = 140;
const MIN_WIDTH: usize = 40;
/// The maximum number of related source locations that are shown for one finding.
const MAX_RELATED: usize = 3;

/// A source location of a finding, with the excerpt and the label to print for it.
struct SourceAnnotation<'a> {
    location: &'a Location,
    excerpt: &'a Excerpt,
    /// The label of a related location; `None` for the finding's primary location.
    label: Option<String>,
}

impl Page<'_> {
    /// Writes the source lines of a finding in line order, starting with the file of its primary location.
    pub(super) fn write_source_excerpts(
        &mut self,
        checked: &CheckedFinding,
        excerpts: &Excerpts,
        caret_style: Style,
    ) -> io::Result<()> {
        let Some(spot) = &checked.spot else { return Ok(()) };
        let mut annotations = Vec::new();
        annotations.extend(excerpts.get(spot).map(|excerpt| SourceAnnotation { location: spot, excerpt, label: None }));
        for (related, location) in checked.finding().related.iter().zip(&checked.related).take(MAX_RELATED) {
            let Some(location) = location.as_ref().filter(|location| *location != spot) else { continue };
            let label = Some(to_printable_line(&related.label));
            annotations.extend(excerpts.get(location).map(|excerpt| SourceAnnotation { location, excerpt, label }));
        }
        annotations.sort_by_key(|annotation| (annotation.location.file != spot.file, annotation.location));
        let mut file = &spot.file;
        for line in annotations.chunk_by(is_same_line) {
            let Some(first) = line.first() else { continue };
            if first.location.file != *file {
                writeln!(
                    self.out,
                    "{:GUTTER_WIDTH$}{DIM}::: {}{DIM:#}",
                    "",
                    to_printable_line(&first.location.to_string())
                )?;
                file = &first.location.file;
            }
            self.write_annotated_source_line(first, line, caret_style)?;
        }
        Ok(())
    }

    fn write_annotated_source_line(
        &mut self,
        first: &SourceAnnotation,
        annotations: &[SourceAnnotation],
        caret_style: Style,
    ) -> io::Result<()> {
        let number = first.location.span.start.line;
        let mut snippet = Snippet::source(first.excerpt.text.as_str()).line_start(number);
        for annotation in annotations {
            let kind = if annotation.label.is_some() { AnnotationKind::Context } else { AnnotationKind::Primary };
            snippet = snippet
                .annotation(kind.span(annotation.excerpt.highlighted.clone()).label(annotation.label.as_deref()));
        }
        let indent = GUTTER_WIDTH.saturating_sub(number.to_string().len());
        let width = self.width.map_or(DEFAULT_WIDTH, |width| width.max(MIN_WIDTH)) - indent;
        let renderer = Renderer::styled().term_width(width).error(caret_style).line_num(DIM).context(DIM);
        let rendered = renderer.render(&[Group::with_level(Level::ERROR).element(snippet)]);
        // The first rendered line is an empty gutter, so it is skipped.
        for line in rendered.lines().skip(1) {
            writeln!(self.out, "{:indent$}{line}", "")?;
        }
        Ok(())
    }
}

fn is_same_line(first: &SourceAnnotation, other: &SourceAnnotation) -> bool {
    first.location.file == other.location.file
        && first.location.span.start.line == other.location.span.start.line
        && first.excerpt.text == other.excerpt.text
}
