//! Simulates `grep`.

use super::options::{FilterOptions, is_unsigned_integer};
use crate::needs::Needs;
use crate::shell::text::{PartialText, TextShape};
use crate::shell::tools::filtered::CommandOutput;
use crate::shell::tools::lines::{TextLine, split_into_lines};
use crate::shell::tools::regex::{Regex, RegexSearchResult, RegexSyntax};
use crate::shell::tools::unseen::{MAX_OUTPUT, make_unknown_text};

/// The maximum number of patterns in one call of `grep`. With more, the output is unknown.
const MAX_PATTERNS: usize = 64;

/// The maximum number of times that the simulated `grep -o` may scan each byte of a line, on average, before its output
/// becomes unknown.
const MAX_SCANS_PER_BYTE: usize = 8;

fn parse_options_and_patterns(arguments: &[PartialText]) -> Option<(FilterOptions, Vec<PartialText>)> {
    let mut options = FilterOptions::parse(arguments, "vEFGiqcxhsnowlLHab", "emABC", None)?;
    let mut patterns: Vec<PartialText> = Vec::new();
    for (letter, value) in &options.letters {
        if *letter == 'e' {
            patterns.push(value.clone());
        }
    }
    if patterns.is_empty() {
        if options.operand_indices.is_empty() {
            return None;
        }
        patterns.push(arguments.get(options.operand_indices.remove(0))?.clone());
    }
    Some((options, patterns))
}

pub(super) fn find_input_file_indices(arguments: &[PartialText]) -> Option<Vec<usize>> {
    Some(parse_options_and_patterns(arguments)?.0.operand_indices)
}

pub(super) fn simulate_grep(
    program: &str,
    arguments: &[PartialText],
    input: &PartialText,
    needs: &Needs,
) -> Option<CommandOutput> {
    let (options, patterns) = parse_options_and_patterns(arguments)?;
    if !options.has_only_options("vEFGiqcxhsnome") {
        return None;
    }
    let mut matchers = Vec::new();
    let pattern_count: usize = patterns.iter().map(|pattern| pattern.known_prefix().split('\n').count()).sum();
    if pattern_count > MAX_PATTERNS {
        return None;
    }
    for pattern in &patterns {
        for line in pattern.as_known_str()?.split('\n') {
            matchers.push(GrepPattern::new(program, line, &options)?);
        }
    }
    let max_count =
        match options.option_value('m').map(|value| value.as_known_str().filter(|known| is_unsigned_integer(known))) {
            None => usize::MAX,
            Some(number) => number?.parse().ok()?,
        };
    let is_negated = options.has_option('v');
    let is_unsupported_only_matching = options.has_option('o') && (is_negated || matchers.len() > 1);
    if is_unsupported_only_matching || max_count == 0 || (options.has_option('c') && options.has_option('o')) {
        return None;
    }
    let mut grep = GrepRun {
        matchers: &matchers,
        options: &options,
        needs,
        output: PartialText::default(),
        processed_bytes: 0,
        selected_count: 0,
        has_undecided_line: false,
    };
    for (index, line) in split_into_lines(input).iter().enumerate() {
        if grep.selected_count >= max_count {
            break;
        }
        let selected = grep.any_pattern_matches(line).map(|matches| matches != is_negated);
        grep.print_line_if_selected(line, index + 1, selected)?;
        if grep.processed_bytes > MAX_OUTPUT || (grep.has_undecided_line && max_count != usize::MAX) {
            return None;
        }
    }
    Some(grep.into_output())
}

/// One compiled pattern of `grep`.
enum GrepPattern {
    /// The empty pattern, which matches every line.
    All,
    Regex(Regex),
}

impl GrepPattern {
    fn new(program: &str, pattern: &str, options: &FilterOptions) -> Option<Self> {
        let is_fixed = program == "fgrep" || options.has_option('F');
        let is_extended = program == "egrep" || options.has_option('E');
        // busybox and GNU grep disagree on a combination of `-F`, `-E` and `-G`.
        if usize::from(is_fixed) + usize::from(is_extended) + usize::from(options.has_option('G')) > 1 {
            return None;
        }
        if pattern.is_empty() && !options.has_option('x') {
            return Some(Self::All);
        }
        let (mut expression, syntax) = if is_fixed {
            (escape_regex_literal(pattern), RegexSyntax::Extended)
        } else {
            (pattern.to_owned(), if is_extended { RegexSyntax::Extended } else { RegexSyntax::Basic })
        };
        if options.has_option('x') {
            expression = match (syntax, pattern.is_empty()) {
                (_, true) => "^$".to_owned(),
                (RegexSyntax::Extended, _) => format!("^({expression})$"),
                (RegexSyntax::Basic, _) => format!("^\\({expression}\\)$"),
            };
        }
        let build = if options.has_option('i') { Regex::new_ignoring_case } else { Regex::new };
        build(&expression, syntax).map(Self::Regex)
    }

    fn matches_line(&self, line: &TextLine) -> Option<bool> {
        match self {
            Self::All => line.is_exactly_one_line().then_some(true),
            Self::Regex(regex) if line.is_exactly_one_line() => regex.is_match(&line.text),
            Self::Regex(regex) => {
                if regex.may_match_ignoring_anchors(&line.text) {
                    None
                } else {
                    Some(false)
                }
            }
        }
    }
}

/// Returns an extended regular expression that matches `literal` character for character.
fn escape_regex_literal(literal: &str) -> String {
    let mut expression = String::new();
    for letter in literal.chars() {
        if "\\^$.[]|()*+?{}".contains(letter) {
            expression.push('\\');
        }
        expression.push(letter);
    }
    expression
}

struct GrepRun<'g> {
    matchers: &'g [GrepPattern],
    options: &'g FilterOptions,
    needs: &'g Needs,
    output: PartialText,
    /// The total size in bytes of the lines that were processed, which bounds the size of the output.
    processed_bytes: usize,
    /// The number of lines that are certainly selected.
    selected_count: usize,
    /// True if `grep` may or may not select at least one line, depending on unknown text.
    has_undecided_line: bool,
}

impl GrepRun<'_> {
    /// Returns true if any pattern matches `line`; `None` if that is unknown.
    fn any_pattern_matches(&self, line: &TextLine) -> Option<bool> {
        let mut selected = Some(false);
        for matcher in self.matchers {
            match matcher.matches_line(line) {
                Some(true) => return Some(true),
                Some(false) => {}
                None => selected = None,
            }
        }
        selected
    }

    fn print_line_if_selected(&mut self, line: &TextLine, line_number: usize, is_selected: Option<bool>) -> Option<()> {
        self.processed_bytes += line.text.size_in_bytes() + 1;
        match is_selected {
            // The unknown text may span several lines, of which any number may be selected.
            Some(true) if !line.is_exactly_one_line() => self.print_unknown_for_line_that_may_be_selected(),
            Some(true) => {
                self.selected_count += 1;
                if self.options.has_option('o') {
                    return self.print_only_matching_parts(line.text.as_known_str()?);
                }
                self.print_line_number_if_enabled(line_number);
                self.output.push_text(&line.text);
                self.output.push_str("\n");
            }
            Some(false) => {}
            None => self.print_unknown_for_line_that_may_be_selected(),
        }
        Some(())
    }

    fn print_line_number_if_enabled(&mut self, line_number: usize) {
        if self.options.has_option('n') {
            if self.has_undecided_line {
                self.output.push_text(&make_unknown_text(TextShape::Word, self.needs));
            } else {
                self.output.push_str(&line_number.to_string());
            }
            self.output.push_str(":");
        }
    }

    fn print_only_matching_parts(&mut self, line: &str) -> Option<()> {
        let [GrepPattern::Regex(regex)] = self.matchers else { return None };
        if self.options.has_option('n') {
            return None;
        }
        let (mut from, mut steps) = (0, 0);
        while from < line.len() {
            let regex_match = match regex.find_first_match_from(line, from) {
                RegexSearchResult::Match(regex_match) => regex_match,
                RegexSearchResult::NoMatch => break,
                RegexSearchResult::Unknown => return None,
            };
            let (start, end) = regex_match.span;
            steps += regex.estimate_bytes_scanned_to_find_match(line, from, &regex_match);
            if start == end || steps > MAX_SCANS_PER_BYTE * (line.len() + 64) {
                return None;
            }
            self.output.push_str(line.get(start..end)?);
            self.output.push_str("\n");
            from = end;
        }
        Some(())
    }

    fn print_unknown_for_line_that_may_be_selected(&mut self) {
        self.has_undecided_line = true;
        self.output.push_text(&make_unknown_text(TextShape::Any, self.needs));
    }

    fn into_output(self) -> CommandOutput {
        let status = if self.selected_count > 0 {
            Some(true)
        } else if self.has_undecided_line {
            None
        } else {
            Some(false)
        };
        let has_names = self.options.operand_indices.len() > 1 && !self.options.has_option('h');
        let output = if self.options.has_option('q') {
            PartialText::default()
        } else if has_names {
            make_unknown_text(TextShape::Any, self.needs)
        } else if !self.options.has_option('c') {
            self.output
        } else {
            let mut count = if self.has_undecided_line {
                make_unknown_text(TextShape::Word, self.needs)
            } else {
                self.selected_count.to_string().into()
            };
            count.push_str("\n");
            count
        };
        CommandOutput { output, status }
    }
}

#[cfg(test)]
mod tests {
    use super::super::tests::prints;
    use super::*;
    use crate::shell::text::UnknownPiece;

    const CONFIG: &str = "# redis\nport 6379\nSAVE 60 1";

    #[test]
    fn selects_lines() {
        prints(&["grep", "port"], CONFIG, "port 6379\n", Some(true));
        prints(&["grep", "-v", "^#"], CONFIG, "port 6379\nSAVE 60 1\n", Some(true));
        prints(&["grep", "-Ev", "^(#|port)"], CONFIG, "SAVE 60 1\n", Some(true));
        prints(&["grep", "-i", "save"], CONFIG, "SAVE 60 1\n", Some(true));
        prints(&["grep", "-F", "."], CONFIG, "", Some(false));
        prints(&["grep", "-q", "port"], CONFIG, "", Some(true));
        prints(&["grep", "-c", "6"], CONFIG, "2\n", Some(true));
        prints(&["grep", "-x", "port .*"], CONFIG, "port 6379\n", Some(true));
        prints(&["grep", "-n", "S"], CONFIG, "3:SAVE 60 1\n", Some(true));
        prints(&["grep", "-oE", "[0-9]+"], CONFIG, "6379\n60\n1\n", Some(true));
        prints(&["grep", "-m1", "6"], CONFIG, "port 6379\n", Some(true));
        prints(&["grep", "-e", "S", "-e", "#"], CONFIG, "# redis\nSAVE 60 1\n", Some(true));
        prints(&["grep", "-w", "port"], CONFIG, "<Any>", None);
        prints(&["grep", "a", "one", "two"], CONFIG, "<Any>", Some(false));
    }

    #[test]
    fn selects_lines_that_contain_unknown_pieces() {
        let mut input = PartialText::from("port 1\nrequirepass ");
        input.push_text(&UnknownPiece::new(TextShape::Line, Needs::Budget).into());
        input.push_str("\nsave 1\n");
        prints(&["grep", "port"], input.clone(), "port 1\n<Any>", Some(true));
        prints(&["grep", "^port"], input.clone(), "port 1\n", Some(true));
        prints(&["grep", "^requirepass"], input.clone(), "requirepass <Line>\n", Some(true));
        prints(&["grep", "-v", "^save"], input.clone(), "port 1\nrequirepass <Line>\n", Some(true));
        prints(&["grep", "-q", "foo"], input.clone(), "", None);
        prints(&["grep", "-c", "foo"], input, "<Word>\n", None);
        prints(&["grep", "-q", "^port"], PartialText::fully_unknown(Needs::Budget), "", None);
    }
}
