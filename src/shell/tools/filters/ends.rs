//! Simulates `head` and `tail`.

use super::options::{FilterOptions, is_unsigned_integer};
use crate::needs::Needs;
use crate::shell::text::{PartialText, TextShape};
use crate::shell::tools::filtered::CommandOutput;
use crate::shell::tools::lines::{TextLine, split_into_lines};
use crate::shell::tools::unseen::make_unknown_text;

fn parse_head_or_tail_options(program: &str, arguments: &[PartialText]) -> Option<FilterOptions> {
    let flags = if program == "head" { "qv" } else { "qvfF" };
    FilterOptions::parse(arguments, flags, "nc", Some('n'))
}

pub(super) fn find_input_file_indices(program: &str, arguments: &[PartialText]) -> Option<Vec<usize>> {
    Some(parse_head_or_tail_options(program, arguments)?.operand_indices)
}

/// The number of lines or bytes that `head` or `tail` prints.
enum HeadOrTailAmount {
    /// The number of lines or bytes that `head` prints from the start, or `tail` from the end.
    Count(usize),
    /// The number of lines or bytes that are left out: 1 for `head -n -1`, and 2 for `tail -n +3`.
    AllBut(usize),
}

pub(super) fn simulate_head_or_tail(
    program: &str,
    arguments: &[PartialText],
    input: &PartialText,
    needs: &Needs,
) -> Option<CommandOutput> {
    let options = parse_head_or_tail_options(program, arguments)?;
    let has_headers = options.operand_indices.len() > 1 && !options.has_option('q');
    if !options.has_only_options("ncq")
        || options.letters.iter().filter(|(letter, _)| *letter != 'q').count() > 1
        || has_headers
    {
        return None;
    }
    let is_head = program == "head";
    if let Some(amount) = options.option_value('c') {
        return take_head_or_tail_bytes(is_head, &parse_count_argument(is_head, amount.as_known_str()?)?, input);
    }
    let amount = match options.option_value('n') {
        Some(amount) => parse_count_argument(is_head, amount.as_known_str()?)?,
        None => HeadOrTailAmount::Count(10),
    };
    let lines = split_into_lines(input);
    Some(CommandOutput::success(match (is_head, amount) {
        (true, HeadOrTailAmount::Count(count)) => take_first_lines(lines.iter(), count, needs),
        (true, HeadOrTailAmount::AllBut(count)) => skip_last_lines(&lines, count, needs),
        (false, HeadOrTailAmount::Count(count)) => take_last_lines(&lines, count, needs),
        (false, HeadOrTailAmount::AllBut(count)) => skip_first_lines(&lines, count, needs),
    }))
}

fn parse_count_argument(is_head: bool, amount: &str) -> Option<HeadOrTailAmount> {
    let sign = if is_head { '-' } else { '+' };
    let (is_rest, digits) = amount.strip_prefix(sign).map_or((false, amount), |digits| (true, digits));
    // `tail -n -5` means `tail -n 5`. The implementations disagree on `+0`.
    let digits = if is_head || is_rest { digits } else { digits.strip_prefix('-').unwrap_or(digits) };
    let count: usize = digits.parse().ok().filter(|_| is_unsigned_integer(digits))?;
    match (is_rest, is_head) {
        (false, _) => Some(HeadOrTailAmount::Count(count)),
        (true, true) => Some(HeadOrTailAmount::AllBut(count)),
        (true, false) => Some(HeadOrTailAmount::AllBut(count.checked_sub(1)?)),
    }
}

fn take_head_or_tail_bytes(is_head: bool, amount: &HeadOrTailAmount, input: &PartialText) -> Option<CommandOutput> {
    let known = input.as_known_str()?;
    let taken = match amount {
        HeadOrTailAmount::Count(count) => (*count).min(known.len()),
        HeadOrTailAmount::AllBut(count) => known.len().saturating_sub(*count),
    };
    let part = if is_head { known.get(..taken)? } else { known.get(known.len() - taken..)? };
    Some(CommandOutput::success(part))
}

fn take_first_lines<'l>(lines: impl Iterator<Item = &'l TextLine>, count: usize, needs: &Needs) -> PartialText {
    let mut output = PartialText::default();
    for (index, line) in lines.take(count).enumerate() {
        if !line.is_exactly_one_line() {
            // If this is the last line to print, the output gains at most one line, whatever follows in the input.
            output.push_text(&make_unknown_text(
                if index + 1 == count { TextShape::Ended } else { TextShape::Any },
                needs,
            ));
            break;
        }
        output.push_text(&line.text_with_line_break());
    }
    output
}

fn take_last_lines(lines: &[TextLine], count: usize, needs: &Needs) -> PartialText {
    let start = lines.len().saturating_sub(count);
    let Some(part) = lines.get(start..) else { return PartialText::default() };
    match part.iter().rposition(|line| !line.is_exactly_one_line()) {
        None => take_first_lines(part.iter(), count, needs),
        Some(_) if count == 1 => make_unknown_text(TextShape::Ended, needs),
        Some(unsure) => {
            let mut output = make_unknown_text(TextShape::Any, needs);
            output.push_text(&take_first_lines(part.iter().skip(unsure + 1), count, needs));
            output
        }
    }
}

fn skip_first_lines(lines: &[TextLine], count: usize, needs: &Needs) -> PartialText {
    let skipped_are_certain = lines.iter().take(count).all(TextLine::is_exactly_one_line);
    if !skipped_are_certain {
        return make_unknown_text(TextShape::Any, needs);
    }
    let mut output = PartialText::default();
    for line in lines.iter().skip(count) {
        output.push_text(&line.text_with_line_break());
    }
    output
}

fn skip_last_lines(lines: &[TextLine], count: usize, needs: &Needs) -> PartialText {
    let kept = lines.len().saturating_sub(count);
    let certain = lines.iter().all(TextLine::is_exactly_one_line);
    if !certain {
        return make_unknown_text(TextShape::Any, needs);
    }
    take_first_lines(lines.iter(), kept, needs)
}

#[cfg(test)]
mod tests {
    use super::super::tests::prints;
    use crate::needs::Needs;

    #[test]
    fn prints_the_start_or_the_end() {
        prints(&["head", "-1"], "a\nb\n", "a\n", Some(true));
        prints(&["head", "-n", "2"], "a\nb", "a\nb", Some(true));
        prints(&["head", "-n", "-1"], "a\nb\n", "a\n", Some(true));
        prints(&["head", "-c3"], "abcd", "abc", Some(true));
        prints(&["tail", "-n1"], "a\nb", "b", Some(true));
        prints(&["tail", "-n", "+2"], "a\nb\nc\n", "b\nc\n", Some(true));
        prints(&["tail", "-c", "2"], "abc", "bc", Some(true));
        prints(&["tail", "-c", "+2"], "abc", "bc", Some(true));
        prints(&["tail", "-f"], "abc", "<Any>", None);
        prints(&["head", "-n", "1k"], "abc", "<Any>", None);
    }

    #[test]
    fn counts_lines_up_to_an_unknown_piece_that_may_contain_breaks() {
        let mut input = crate::shell::text::PartialText::from("a\nb\n");
        input.push_text(&crate::shell::text::PartialText::fully_unknown(Needs::Budget));
        input.push_str("\nc\n");
        prints(&["head", "-2"], input.clone(), "a\nb\n", Some(true));
        prints(&["head", "-3"], input.clone(), "a\nb\n<Ended>", Some(true));
        prints(&["head", "-4"], input.clone(), "a\nb\n<Any>", Some(true));
        prints(&["tail", "-1"], input.clone(), "c\n", Some(true));
        prints(&["tail", "-2"], input.clone(), "<Any>c\n", Some(true));
        prints(&["tail", "-n+2"], input, "b\n<Any>\nc\n", Some(true));
    }
}
