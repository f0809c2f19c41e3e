//! Simulates `cut`.

use super::fields::Fields;
use super::options::Options;
use crate::needs::Needs;
use crate::shell::text::{Shape, Text};
use crate::shell::tools::filtered::Filtered;
use crate::shell::tools::lines::{Line, is_one_line, lines_of};
use crate::shell::tools::unseen::unseen;

/// The maximum number of ranges in a list of `cut`, because each character of the input is compared with all ranges.
const MAX_RANGES: usize = 16;

fn read(arguments: &[Text]) -> Option<Options> {
    Options::parse(arguments, "sn", "dfcb", None)
}

pub(super) fn operands(arguments: &[Text]) -> Option<Vec<usize>> {
    Some(read(arguments)?.operands)
}

pub(super) fn run(arguments: &[Text], input: &Text, needs: &Needs) -> Option<Filtered> {
    let options = read(arguments)?;
    if options.has('n') || options.letters.iter().filter(|(letter, _)| "fcb".contains(*letter)).count() != 1 {
        return None;
    }
    let mut output = Text::default();
    if let Some(list) = options.value('f') {
        let ranges = read_ranges(list.known()?)?;
        let delimiter = match options.value('d') {
            Some(delimiter) => parse_delimiter(delimiter.known()?)?,
            None => '\t',
        };
        let selection = FieldSelection { delimiter, ranges: &ranges, is_only_delimited: options.has('s') };
        for line in lines_of(input) {
            push_fields(&mut output, &line, selection, needs);
        }
    } else {
        if options.has('d') || options.has('s') {
            return None;
        }
        let ranges = read_ranges(options.value('c').or(options.value('b'))?.known()?)?;
        for line in lines_of(input) {
            push_letters(&mut output, &line, &ranges, needs);
        }
    }
    Some(Filtered::success(output))
}

/// The first and last position of each range that `cut` selects, sorted.
type Ranges = Vec<(usize, usize)>;

fn read_ranges(list: &str) -> Option<Ranges> {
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

fn is_selected(ranges: &Ranges, position: usize) -> bool {
    ranges.iter().any(|(first, last)| (*first..=*last).contains(&position))
}

fn parse_delimiter(delimiter: &str) -> Option<char> {
    let mut letters = delimiter.chars();
    let letter = letters.next().filter(|letter| letter.is_ascii() && *letter != '\n')?;
    letters.next().is_none().then_some(letter)
}

/// Returns the shape of the output of `cut` for a `line` that may stand for no line or for several.
fn shape_of_uncertain(line: &Line) -> Shape {
    if is_one_line(&line.text) { Shape::Ended } else { Shape::Any }
}

/// The fields that `cut -f` selects from each line.
#[derive(Clone, Copy)]
struct FieldSelection<'r> {
    delimiter: char,
    ranges: &'r Ranges,
    /// True with `-s`, which drops the lines that have no delimiter.
    is_only_delimited: bool,
}

fn push_fields(output: &mut Text, line: &Line, selection: FieldSelection<'_>, needs: &Needs) {
    let FieldSelection { delimiter, ranges, is_only_delimited } = selection;
    if !line.is_certain() {
        output.push(&unseen(shape_of_uncertain(line), needs));
        return;
    }
    let fields = Fields::at_each(&line.text, delimiter);
    let is_undelimited = fields.fields.len() < 2;
    let highest = ranges.iter().map(|(_, last)| *last).max().unwrap_or_default();
    if !fields.is_complete && (is_undelimited || highest > fields.fields.len()) {
        // With `-s`, the unknown text also decides if the line has a delimiter and is printed at all.
        output.push(&unseen(
            if is_only_delimited && is_undelimited { Shape::Any } else { line.text.shape().max(Shape::Line) },
            needs,
        ));
        output.push_str(if is_only_delimited && is_undelimited { "" } else { "\n" });
        return;
    }
    if is_undelimited {
        if is_only_delimited && !line.text.is_filled() {
            // With `-s`, GNU `cut` drops an empty line, and busybox does not.
            output.push(&unseen(Shape::Any, needs));
        } else if !is_only_delimited {
            output.push(&line.text);
            output.push_str("\n");
        }
        return;
    }
    if ranges.len() > 1 && fields.is_complete && ranges.iter().any(|(first, _)| *first > fields.fields.len()) {
        // busybox prints a delimiter before a selected field that the line lacks.
        output.push(&unseen(line.text.shape().max(Shape::Line), needs));
        output.push_str("\n");
        return;
    }
    let mut is_first = true;
    for (index, field) in fields.fields.iter().enumerate() {
        if !is_selected(ranges, index + 1) {
            continue;
        }
        if !is_first {
            output.push_str(delimiter.encode_utf8(&mut [0; 4]));
        }
        is_first = false;
        output.push(field);
    }
    output.push_str("\n");
}

fn push_letters(output: &mut Text, line: &Line, ranges: &Ranges, needs: &Needs) {
    if !line.is_certain() {
        output.push(&unseen(shape_of_uncertain(line), needs));
        return;
    }
    let known = line.text.known_start();
    let highest = ranges.iter().map(|(_, last)| *last).max().unwrap_or_default();
    let is_selection_known = line.text.known().is_some() || highest <= known.len();
    if known.is_ascii() && is_selection_known {
        let selected: String = known
            .chars()
            .enumerate()
            .filter(|(index, _)| is_selected(ranges, index + 1))
            .map(|(_, letter)| letter)
            .collect();
        output.push_str(&selected);
    } else {
        output.push(&unseen(line.text.shape().max(Shape::Line), needs));
    }
    output.push_str("\n");
}

#[cfg(test)]
mod tests {
    use super::super::tests::prints;
    use super::*;
    use crate::shell::text::Unknown;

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
        let mut line = Text::from("requirepass ");
        line.push(&Unknown::new(Shape::Word, Needs::Budget).into());
        line.push_str("\n");
        prints(&["cut", "-d ", "-f2"], line.clone(), "<Word>\n", Some(true));
        prints(&["cut", "-d ", "-f1"], line.clone(), "requirepass\n", Some(true));
        prints(&["cut", "-d:", "-f1"], line.clone(), "<Line>\n", Some(true));
        prints(&["cut", "-c1-3"], line, "req\n", Some(true));
    }
}
