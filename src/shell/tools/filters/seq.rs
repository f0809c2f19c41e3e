//! Simulates `seq` for integers.

use std::fmt::Write;

use super::options::is_unsigned_integer;
use crate::shell::text::PartialText;
use crate::shell::tools::filtered::CommandOutput;
use crate::shell::tools::unseen::MAX_OUTPUT;

pub(super) fn simulate_seq(arguments: &[PartialText]) -> Option<CommandOutput> {
    let mut words = Vec::new();
    for word in arguments {
        words.push(word.as_known_str()?);
    }
    let (separator, words) = match words.as_slice() {
        ["-s", separator, rest @ ..] => (*separator, rest),
        ["--", rest @ ..] => ("\n", rest),
        [first, rest @ ..] if first.len() > 2 && first.starts_with("-s") => (first.get(2..)?, rest),
        words => ("\n", words),
    };
    // Only some implementations of `seq` interpret escapes in the separator.
    if separator.contains(['\\', '%']) {
        return None;
    }
    let (first, step, last) = match words {
        [last] => (1, 1, parse_unsigned_without_leading_zeros(last)?),
        [first, last] => (parse_unsigned_without_leading_zeros(first)?, 1, parse_unsigned_without_leading_zeros(last)?),
        [first, step, last] => (
            parse_unsigned_without_leading_zeros(first)?,
            parse_nonzero_step(step)?,
            parse_unsigned_without_leading_zeros(last)?,
        ),
        _ => return None,
    };
    format_sequence(first, step, last, separator).map(CommandOutput::success)
}

/// Parses a number of up to 15 digits; `None` if it has leading zeros, or a sign, which `seq` could read as an option.
fn parse_unsigned_without_leading_zeros(word: &str) -> Option<i64> {
    let is_plain = is_unsigned_integer(word) && word.len() < 16 && (word == "0" || !word.starts_with('0'));
    if is_plain { word.parse().ok() } else { None }
}

fn parse_nonzero_step(word: &str) -> Option<i64> {
    let step = match word.strip_prefix('-') {
        Some(digits) => -parse_unsigned_without_leading_zeros(digits)?,
        None => parse_unsigned_without_leading_zeros(word)?,
    };
    (step != 0).then_some(step)
}

fn format_sequence(first: i64, step: i64, last: i64, separator: &str) -> Option<String> {
    let mut output = String::new();
    let mut current = first;
    while (step > 0 && current <= last) || (step < 0 && current >= last) {
        if current != first {
            output.push_str(separator);
        }
        // Writing to a string never fails.
        let _ = write!(output, "{current}");
        if output.len() > MAX_OUTPUT {
            return None;
        }
        current = current.checked_add(step)?;
    }
    if !output.is_empty() {
        output.push('\n');
    }
    Some(output)
}

#[cfg(test)]
mod tests {
    use super::super::tests::prints;

    #[test]
    fn prints_integer_sequences() {
        prints(&["seq", "3"], "", "1\n2\n3\n", Some(true));
        prints(&["seq", "0", "2"], "", "0\n1\n2\n", Some(true));
        prints(&["seq", "5", "-2", "1"], "", "5\n3\n1\n", Some(true));
        prints(&["seq", "-s,", "3"], "", "1,2,3\n", Some(true));
        prints(&["seq", "3", "1"], "", "", Some(true));
        prints(&["seq", "1", "1.5"], "", "<Any>", None);
        prints(&["seq", "999999999"], "", "<Any>", None);
    }
}
