//! Simulates `awk` for programs that only print fields, such as `/regex/ {print $2}`.

use super::fields::LineFields;
use super::options::{FilterOptions, is_unsigned_integer};
use crate::needs::Needs;
use crate::shell::text::{PartialText, TextShape};
use crate::shell::tools::filtered::CommandOutput;
use crate::shell::tools::lines::{TextLine, has_at_most_one_line, split_into_lines};
use crate::shell::tools::regex::{Regex, RegexSyntax};
use crate::shell::tools::unseen::{MAX_OUTPUT, make_unknown_text};

fn parse_options_and_program(arguments: &[PartialText]) -> Option<(FilterOptions, &PartialText)> {
    // The first operand after the options is the awk program.
    let mut options = FilterOptions::parse(arguments, "", "Fv", None)?;
    if options.operand_indices.is_empty() {
        return None;
    }
    let program = options.operand_indices.remove(0);
    Some((options, arguments.get(program)?))
}

pub(super) fn find_input_file_indices(arguments: &[PartialText]) -> Option<Vec<usize>> {
    let (options, _) = parse_options_and_program(arguments)?;
    // An operand of the form `name=value` assigns a variable and is not a file.
    let assigns =
        options.operand_indices.iter().any(|index| arguments.get(*index).is_none_or(|word| word.may_contain('=')));
    (!assigns).then_some(options.operand_indices)
}

/// Simulates `awk` on `input`; `None` if the program may do more than print, such as write a file.
pub(super) fn simulate_awk(arguments: &[PartialText], input: &PartialText, needs: &Needs) -> Option<CommandOutput> {
    let (options, program) = parse_options_and_program(arguments)?;
    let known = program.as_known_str()?;
    let is_harmless = !known.contains(['>', '|', '@'])
        && !["system", "getline", "close"].iter().any(|keyword| known.contains(keyword));
    match AwkProgram::parse(known, &options).and_then(|program| program.compute_output(input, needs)) {
        Some(output) => Some(CommandOutput::success(output)),
        None => is_harmless.then(|| CommandOutput::unknown(needs)),
    }
}

/// A parsed awk program with one rule: the lines that it selects, and what it prints for each.
struct AwkProgram {
    selector: AwkRulePattern,
    separator: FieldSeparator,
    /// The arguments of `print`, each a concatenation of items. If there are none, the whole line is printed.
    items: Vec<Vec<PrintItem>>,
    exits: bool,
}

enum AwkRulePattern {
    All,
    Match(Regex, bool),
    /// `NR==n` selects the line with this number.
    LineNumber(usize),
}

enum PrintItem {
    Field(usize),
    /// `$NF`, the last field of the line.
    LastField,
    Literal(String),
}

impl AwkProgram {
    fn parse(program: &str, options: &FilterOptions) -> Option<Self> {
        if !options.has_only_options("F") || options.letters.len() > 1 {
            return None;
        }
        let separator = match options.option_value('F') {
            Some(separator) => FieldSeparator::parse(separator.as_known_str()?)?,
            None => FieldSeparator::Blanks,
        };
        let (guard, rest) = AwkRulePattern::split_off_from_program_start(program.trim())?;
        let rest = rest.trim();
        if rest.is_empty() && !matches!(guard, AwkRulePattern::All) {
            return Some(Self { selector: guard, separator, items: Vec::new(), exits: false });
        }
        let action = rest.strip_prefix('{')?.strip_suffix('}')?.trim().trim_end_matches(';').trim();
        let (print, exits) = match action.split_once(';') {
            Some((print, more)) if more.trim() == "exit" => (print.trim(), true),
            Some(_) => return None,
            None => (action, false),
        };
        let items = parse_print_arguments(print.strip_prefix("print")?)?;
        Some(Self { selector: guard, separator, items, exits })
    }

    fn compute_output(&self, input: &PartialText, needs: &Needs) -> Option<PartialText> {
        let mut output = PartialText::default();
        let mut size = 0;
        for (index, line) in split_into_lines(input).iter().enumerate() {
            size += self.max_printed_bytes(&line.text);
            if size > 4 * MAX_OUTPUT {
                return None;
            }
            match self.selector.test_line(line, index + 1) {
                AwkPatternMatch::Yes if line.is_exactly_one_line() => {
                    self.append_print_output_for_line(&mut output, &line.text, needs);
                }
                AwkPatternMatch::No => continue,
                // With `exit` or `NR==n`, the program prints at most one line.
                _ if self.exits || matches!(self.selector, AwkRulePattern::LineNumber(_)) => {
                    output.push_text(&make_unknown_text(TextShape::Ended, needs));
                    break;
                }
                AwkPatternMatch::UnknownFromHere => return None,
                _ if has_at_most_one_line(&line.text) => output.push_text(&make_unknown_text(TextShape::Ended, needs)),
                _ => output.push_text(&make_unknown_text(TextShape::Any, needs)),
            }
            if self.exits {
                break;
            }
        }
        Some(output)
    }

    /// Returns an upper bound of the bytes that are printed for `line`, counting each field as the whole line.
    fn max_printed_bytes(&self, line: &PartialText) -> usize {
        let whole = line.size_in_bytes() + 1;
        let sizes = self.items.iter().flatten().map(|item| match item {
            PrintItem::Literal(text) => text.len() + 1,
            PrintItem::Field(_) | PrintItem::LastField => whole,
        });
        sizes.sum::<usize>().max(whole)
    }

    fn append_print_output_for_line(&self, output: &mut PartialText, line: &PartialText, needs: &Needs) {
        if self.items.is_empty() {
            output.push_text(line);
        }
        let fields = match self.separator {
            FieldSeparator::Blanks => LineFields::split_at_blanks(line),
            FieldSeparator::Char(_) if line.is_empty() => LineFields { fields: Vec::new(), is_complete: true },
            FieldSeparator::Char(separator) => LineFields::split_at_delimiter(line, separator),
        };
        for (index, parts) in self.items.iter().enumerate() {
            output.push_str(if index == 0 { "" } else { " " });
            for part in parts {
                let text = match part {
                    PrintItem::Literal(literal) => Some(literal.as_str().into()),
                    PrintItem::Field(0) => Some(line.clone()),
                    PrintItem::Field(number) => fields.field_by_number(*number),
                    PrintItem::LastField if fields.is_complete && fields.fields.is_empty() => Some(line.clone()),
                    PrintItem::LastField => fields.fields.last().filter(|_| fields.is_complete).cloned(),
                };
                output.push_text(
                    &text.unwrap_or_else(|| make_unknown_text(line.overall_shape().max(TextShape::Line), needs)),
                );
            }
        }
        output.push_str("\n");
    }
}

/// The field separator of awk, which `-F` sets.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum FieldSeparator {
    Blanks,
    Char(char),
}

impl FieldSeparator {
    /// Parses the value of `-F`; `None` if it is a regular expression or the awk implementations disagree on it.
    fn parse(separator: &str) -> Option<Self> {
        let mut letters = separator.chars();
        let (Some(letter), None) = (letters.next(), letters.next()) else { return None };
        match letter {
            ' ' => Some(Self::Blanks),
            '\\' => None,
            letter => letter.is_ascii_punctuation().then_some(Self::Char(letter)),
        }
    }
}

/// The result of testing a line against the pattern of an awk rule.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum AwkPatternMatch {
    Yes,
    No,
    Unknown,
    /// It is unknown if the rule selects this line or any later line, because the line numbers are unknown from here
    /// on.
    UnknownFromHere,
}

impl From<Option<bool>> for AwkPatternMatch {
    fn from(holds: Option<bool>) -> Self {
        match holds {
            Some(true) => Self::Yes,
            Some(false) => Self::No,
            None => Self::Unknown,
        }
    }
}

impl AwkRulePattern {
    fn split_off_from_program_start(program: &str) -> Option<(Self, &str)> {
        if program.starts_with('{') {
            return Some((Self::All, program));
        }
        if let Some(rest) = program.strip_prefix("NR") {
            let rest = rest.trim_start().strip_prefix("==")?.trim_start();
            let end = rest.find(|letter: char| !letter.is_ascii_digit()).unwrap_or(rest.len());
            let (digits, rest) = rest.split_at(end);
            return Some((Self::LineNumber(digits.parse().ok().filter(|_| is_unsigned_integer(digits))?), rest));
        }
        let (is_negated, program) = program.strip_prefix('!').map_or((false, program), |rest| (true, rest));
        let (expression, rest) = split_off_regex_literal(program.strip_prefix('/')?)?;
        Some((Self::Match(Regex::new(&expression, RegexSyntax::Extended)?, is_negated), rest))
    }

    fn test_line(&self, line: &TextLine, line_number: usize) -> AwkPatternMatch {
        match self {
            Self::All => AwkPatternMatch::Yes,
            Self::LineNumber(_) if !line.is_exactly_one_line() => AwkPatternMatch::UnknownFromHere,
            Self::LineNumber(wanted) => Some(*wanted == line_number).into(),
            Self::Match(regex, is_negated) if line.is_exactly_one_line() => {
                regex.is_match(&line.text).map(|matches| matches != *is_negated).into()
            }
            Self::Match(regex, false) if !regex.may_match_ignoring_anchors(&line.text) => AwkPatternMatch::No,
            Self::Match(..) => AwkPatternMatch::Unknown,
        }
    }
}

/// Parses a regular expression up to its closing slash, and returns it with the remaining text. Returns `None` for
/// intervals, classes such as `\d`, and escapes in brackets, which not every awk supports.
fn split_off_regex_literal(after_slash: &str) -> Option<(String, &str)> {
    let mut expression = String::new();
    let mut letters = after_slash.chars();
    while let Some(letter) = letters.next() {
        match letter {
            '/' => return Some((expression, letters.as_str())),
            '{' | '}' => return None,
            '\\' => {
                let letter = letters.next().filter(char::is_ascii_punctuation)?;
                if letter != '/' {
                    expression.push('\\');
                }
                expression.push(letter);
            }
            '[' => {
                let (set, rest) = letters.as_str().split_once(']')?;
                if set.is_empty() || set == "^" || set.contains(['\\', '/', '[']) {
                    return None;
                }
                expression.push('[');
                expression.push_str(set);
                expression.push(']');
                letters = rest.chars();
            }
            letter => expression.push(letter),
        }
    }
    None
}

/// Parses the arguments of awk's `print`; `None` unless they consist of fields and string literals.
fn parse_print_arguments(after_print: &str) -> Option<Vec<Vec<PrintItem>>> {
    let mut rest = after_print;
    if rest.starts_with(|letter: char| letter.is_alphanumeric() || letter == '_') {
        return None;
    }
    let mut items: Vec<Vec<PrintItem>> = Vec::new();
    let mut parts = Vec::new();
    loop {
        rest = rest.trim_start_matches([' ', '\t']);
        let Some(letter) = rest.chars().next() else { break };
        rest = rest.get(letter.len_utf8()..)?;
        match letter {
            ',' if !parts.is_empty() => items.push(std::mem::take(&mut parts)),
            '"' => {
                let (literal, after) = rest.split_once('"')?;
                if literal.contains('\\') {
                    return None;
                }
                parts.push(PrintItem::Literal(literal.to_owned()));
                rest = after;
            }
            '$' => {
                if let Some(after) = rest.strip_prefix("NF") {
                    parts.push(PrintItem::LastField);
                    rest = after;
                } else {
                    let end = rest.find(|letter: char| !letter.is_ascii_digit()).unwrap_or(rest.len());
                    let (digits, after) = rest.split_at(end);
                    parts.push(PrintItem::Field(digits.parse().ok().filter(|_| is_unsigned_integer(digits))?));
                    rest = after;
                }
                // Expressions such as `$1x` and `$NF-1` are not supported.
                if !rest.is_empty() && !rest.starts_with([' ', '\t', ',', '"', '$']) {
                    return None;
                }
            }
            _ => return None,
        }
    }
    if !parts.is_empty() {
        items.push(parts);
    } else if !items.is_empty() {
        return None;
    }
    Some(items)
}

#[cfg(test)]
mod tests {
    use super::super::tests::prints;
    use super::*;
    use crate::shell::text::UnknownPiece;

    const INPUT: &str = " a  b c\nx:y z\n\n";

    #[test]
    fn prints_fields() {
        prints(&["awk", "{print $1}"], INPUT, "a\nx:y\n\n", Some(true));
        prints(&["awk", "-F:", "{print $2}"], INPUT, "\ny z\n\n", Some(true));
        prints(&["awk", "-F", ":", "{ print $1, $2 }"], "a:b\n", "a b\n", Some(true));
        prints(&["awk", "/x/ {print $NF}"], INPUT, "z\n", Some(true));
        prints(&["awk", "!/x/{print}"], "x\ny\n", "y\n", Some(true));
        prints(&["awk", "/x/"], INPUT, "x:y z\n", Some(true));
        prints(&["awk", "NR==2{print $2; exit}"], INPUT, "z\n", Some(true));
        prints(&["awk", "{print $2\":\"$3}"], "a b c\n", "b:c\n", Some(true));
        prints(&["awk", "{s += $1} END {print s}"], INPUT, "<Any>", None);
    }

    #[test]
    fn rejects_a_program_that_may_write() {
        let run = |program: &str| super::super::run_filter("awk", &[program.into()], &PartialText::default());
        assert!(run("{print > \"file\"}").is_none());
        assert!(run("BEGIN {system(\"rm x\")}").is_none());
        assert!(super::super::run_filter("awk", &["-f".into(), "x".into()], &PartialText::default()).is_none());
    }

    #[test]
    fn keeps_unknown_fields() {
        let mut line = PartialText::from("requirepass ");
        line.push_text(&UnknownPiece::new(TextShape::Word, Needs::Budget).into());
        prints(&["awk", "{print $2}"], line.clone(), "<Word>\n", Some(true));
        prints(&["awk", "-F:", "{print $2}"], line.clone(), "<Line>\n", Some(true));
        prints(&["awk", "/^port/{print $2}"], line, "", Some(true));
    }
}
