//! Simulates `wc`.

use super::options::FilterOptions;
use crate::needs::Needs;
use crate::shell::text::{PartialText, TextPiece, TextShape};
use crate::shell::tools::filtered::CommandOutput;
use crate::shell::tools::unseen::make_unknown_text;

fn parse_wc_options(arguments: &[PartialText]) -> Option<FilterOptions> {
    FilterOptions::parse(arguments, "lwcmL", "", None)
}

pub(super) fn find_input_file_indices(arguments: &[PartialText]) -> Option<Vec<usize>> {
    Some(parse_wc_options(arguments)?.operand_indices)
}

pub(super) fn simulate_wc(arguments: &[PartialText], input: &PartialText, needs: &Needs) -> Option<CommandOutput> {
    let options = parse_wc_options(arguments)?;
    let [(letter, _)] = options.letters.as_slice() else { return None };
    let count = match letter {
        'l' => count_line_breaks_if_known(input),
        'c' => input.as_known_str().map(str::len),
        'w' => input.as_known_str().filter(|known| known.is_ascii()).map(count_words),
        _ => return None,
    };
    let mut output = count.map_or_else(|| make_unknown_text(TextShape::Word, needs), |count| count.to_string().into());
    match options.operand_indices.as_slice() {
        [] => {}
        [file] => {
            output.push_str(" ");
            output.push_text(arguments.get(*file)?);
        }
        // With several files, `wc` prints a line for each file and a total, which is not simulated.
        _ => return None,
    }
    output.push_str("\n");
    Some(CommandOutput::success(output))
}

/// Counts the line breaks in `text`; `None` if an unknown piece may contain one.
fn count_line_breaks_if_known(text: &PartialText) -> Option<usize> {
    let mut count = 0;
    for piece in text.pieces() {
        match piece {
            TextPiece::Known(known) => count += known.matches('\n').count(),
            TextPiece::Unknown(unknown) if unknown.shape.may_contain_line_break() => return None,
            TextPiece::Unknown(_) => {}
        }
    }
    Some(count)
}

fn count_words(text: &str) -> usize {
    text.split(|letter: char| matches!(letter, '\t'..='\r' | ' ')).filter(|word| !word.is_empty()).count()
}

#[cfg(test)]
mod tests {
    use super::super::tests::prints;
    use crate::needs::Needs;
    use crate::shell::text::{PartialText, TextShape, UnknownPiece};

    #[test]
    fn counts_lines_bytes_and_words() {
        prints(&["wc", "-l"], "a\nb", "1\n", Some(true));
        prints(&["wc", "-c"], "é\n", "3\n", Some(true));
        prints(&["wc", "-w"], " a b\nc", "3\n", Some(true));
        prints(&["wc", "-l", "file"], "a\n", "1 file\n", Some(true));
        prints(&["wc"], "a\n", "<Any>", None);
        prints(&["wc", "-l"], PartialText::from(UnknownPiece::new(TextShape::Line, Needs::Budget)), "0\n", Some(true));
        prints(&["wc", "-l"], PartialText::fully_unknown(Needs::Budget), "<Word>\n", Some(true));
    }
}
