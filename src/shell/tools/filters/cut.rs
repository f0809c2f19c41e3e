//! Simulates `cut`.

use super::fields::LineFields;
use super::options::FilterOptions;
use crate::needs::Needs;
use crate::shell::text::{PartialText, TextShape};
use crate::shell::tools::filtered::CommandOutput;
use crate::shell::tools::lines::{TextLine, has_at_most_one_line, split_into_lines};
use crate::shell::tools::unseen::make_unknown_text;

/// The maximum number of ranges in a list of `cut`, because each character of the input is compared with all ranges.
const MAX_RANGES: usize = 16;

fn parse_cut_options(arguments: &[PartialText]) -> Option<FilterOptions> {
    FilterOptions::parse(arguments, "sn", "dfcb", None)
}

pub(super) fn find_input_file_indices(arguments: &[PartialText]) -> Option<Vec<usize>> {
    Some(parse_cut_options(arguments)?.operand_indices)
}

pub(super) fn simulate_cut(arguments: &[PartialText], input: &PartialText, needs: &Needs) -> Option<CommandOutput> {
    let options = parse_cut_options(arguments)?;
    if options.has_option('n') || options.letters.iter().filter(|(letter, _)| "fcb".contains(*letter)).count() != 1 {
        return None;
    }
    let mut output = PartialText::default();
    if let Some(list) = options.option_value('f') {
        let ranges = parse_range_list(list.as_known_str()?)?;
        let delimiter = match options.option_value('d') {
            Some(delimiter) => parse_delimiter(delimiter.as_known_str()?)?,
            None => '\t',
        };
        let selection = FieldSelection { delimiter, ranges: &ranges, is_only_delimited: options.has_option('s') };
        for line in split_into_lines(input) {
            append_selected_fields(&mut output, &line, selection, needs);
        }
    } else {
        if options.has_option('d') || options.has_option('s') {
            return None;
        }
        let ranges = parse_range_list(options.option_value('c').or(options.option_value('b'))?.as_known_str()?)?;
        for line in split_into_lines(input) {
            append_selected_characters(&mut output, &line, &ranges, needs);
        }
    }
    Some(CommandOutput::success(output))
}

/// The first and last position of each range that `cut` selects, sorted.
type InclusivePositionRanges = Vec<(usize, usize)>;

fn parse_range_list(list: &str) -> Option<InclusivePositionRanges> {
    let mut ranges = Vec::new();
    for part in list.split(',') {
        let number = |digits: &str| digits.parse::<usize>().ok().filter(|_| !digits.starts_with('+'));
        let (first, last) = match part.split_once('-') {
            None => (number(part)?, number(part)?),
            Some(("", "")) => return None,
            Some(("", last)) => (1, number(last)?),
            Some((first, "")) => (number(first)?, usize::MAX),
            Some((first, last)) => (number(first)?, number(last)?),
        };
        if first == 0 || first > last || ranges.len() == MAX_RANGES {
            return None;
        }
        ranges.push((first, last));
    }
    ranges.sort_unstable();
    Some(ranges)
}

fn is_position_in_ranges(ranges: &InclusivePositionRanges, position: usize) -> bool {
    ranges.iter().any(|(first, last)| (*first..=*last).contains(&position))
}

fn parse_delimiter(delimiter: &str) -> Option<char> {
    let mut letters = delimiter.chars();
    let letter = letters.next().filter(|letter| letter.is_ascii() && *letter != '\n')?;
    letters.next().is_none().then_some(letter)
}

/// Returns the characters that the output of `cut` can contain, for a `line` whose unknown text may be empty or span
/// several lines.
fn output_shape_if_line_count_is_unknown(line: &TextLine) -> TextShape {
    if has_at_most_one_line(&line.text) { TextShape::Ended } else { TextShape::Any }
}

/// The fields that `cut -f` selects from each line.
#[derive(Clone, Copy)]
struct FieldSelection<'r> {
    delimiter: char,
    ranges: &'r InclusivePositionRanges,
    /// True with `-s`, which drops the lines that have no delimiter.
    is_only_delimited: bool,
}

fn append_selected_fields(output: &mut PartialText, line: &TextLine, selection: FieldSelection<'_>, needs: &Needs) {
    let FieldSelection { delimiter, ranges, is_only_delimited } = selection;
    if !line.is_exactly_one_line() {
        output.push_text(&make_unknown_text(output_shape_if_line_count_is_unknown(line), needs));
        return;
    }
    let fields = LineFields::split_at_delimiter(&line.text, delimiter);
    let is_undelimited = fields.fields.len() < 2;
    let highest = ranges.iter().map(|(_, last)| *last).max().unwrap_or_default();
    if !fields.is_complete && (is_undelimited || highest > fields.fields.len()) {
        // With `-s`, the unknown text also decides if the line has a delimiter and is printed at all.
        output.push_text(&make_unknown_text(
            if is_only_delimited && is_undelimited {
                TextShape::Any
            } else {
                line.text.overall_shape().max(TextShape::Line)
            },
            needs,
        ));
        output.push_str(if is_only_delimited && is_undelimited { "" } else { "\n" });
        return;
    }
    if is_undelimited {
        if is_only_delimited && !line.text.is_certainly_non_empty() {
            // With `-s`, GNU `cut` drops an empty line, and busybox does not.
            output.push_text(&make_unknown_text(TextShape::Any, needs));
        } else if !is_only_delimited {
            output.push_text(&line.text);
            output.push_str("\n");
        }
        return;
    }
    if ranges.len() > 1 && fields.is_complete && ranges.iter().any(|(first, _)| *first > fields.fields.len()) {
        // busybox prints a delimiter before a selected field that the line lacks, so the output depends on the version
        // of `cut`.
        output.push_text(&make_unknown_text(line.text.overall_shape().max(TextShape::Line), needs));
        output.push_str("\n");
        return;
    }
    let mut is_first = true;
    for (index, field) in fields.fields.iter().enumerate() {
        if !is_position_in_ranges(ranges, index + 1) {
            continue;
        }
        if !is_first {
            output.push_str(delimiter.encode_utf8(&mut [0; 4]));
        }
        is_first = false;
        output.push_text(field);
    }
    output.push_str("\n");
}

fn append_selected_characters(
    output: &mut PartialText,
    line: &TextLine,
    ranges: &InclusivePositionRanges,
    needs: &Needs,
) {
    if !line.is_exactly_one_line() {
        output.push_text(&make_unknown_text(output_shape_if_line_count_is_unknown(line), needs));
        return;
    }
    let known = line.text.known_prefix();
    let highest = ranges.iter().map(|(_, last)| *last).max().unwrap_or_default();
    let is_selection_known = line.text.as_known_str().is_some() || highest <= known.len();
    if known.is_ascii() && is_selection_known {
        let selected: String = known
            .chars()
            .enumerate()
            .filter(|(index, _)| is_position_in_ranges(ranges, index + 1))
            .map(|(_, letter)| letter)
            .collect();
        output.push_str(&selected);
    } else {
        output.push_text(&make_unknown_text(line.text.overall_shape().max(TextShape::Line), needs));
    }
    output.push_str("\n");
}

#[cfg(test)]
mod tests {
    use super::super::tests::prints;
    use super::*;
    use crate::shell::text::UnknownPiece;

    #[test]
    fn prints_fields_and_letters() {
        prints(&["cut", "-d:", "-f1"], "a:b\nc\n:d", "a\nc\n\n", Some(true));
        prints(&["cut", "-d", ":", "-f", "2-"], "a:b:c\n", "b:c\n", Some(true));
        prints(&["cut", "-d:", "-f3,1"], "a:b:c\n", "a:c\n", Some(true));
        prints(&["cut", "-sd:", "-f1"], "a:b\nc\n", "a\n", Some(true));
        prints(&["cut", "-c2-3"], "abcd\na\n", "bc\n\n", Some(true));
        prints(&["cut", "-f2"], "a\tb\n", "b\n", Some(true));
        prints(&["cut", "-d::", "-f1"], "a\n", "<Any>", None);
    }

    #[test]
    fn keeps_unknown_fields() {
        let mut line = PartialText::from("requirepass ");
        line.push_text(&UnknownPiece::new(TextShape::Word, Needs::Budget).into());
        line.push_str("\n");
        prints(&["cut", "-d ", "-f2"], line.clone(), "<Word>\n", Some(true));
        prints(&["cut", "-d ", "-f1"], line.clone(), "requirepass\n", Some(true));
        prints(&["cut", "-d:", "-f1"], line.clone(), "<Line>\n", Some(true));
        prints(&["cut", "-c1-3"], line, "req\n", Some(true));
    }
}
