//! Simulates filters: commands that compute their output from their input and arguments, and have no side effects.
//!
//! A result is known only if busybox agrees on it with coreutils, GNU grep or mawk.

mod awk;
mod basename;
mod count;
mod cut;
mod ends;
mod envsubst;
mod expr;
mod fields;
mod grep;
mod options;
mod seq;
mod tr;

pub(crate) use envsubst::simulate_envsubst;

use crate::needs::Needs;
use crate::shell::text::PartialText;
use crate::shell::tools::filtered::CommandOutput;
use crate::shell::tools::unseen::{find_first_missing_input, replace_with_unknown_if_too_large};

/// Returns true if [`run_filter`] simulates the program with this name.
pub(crate) fn is_simulated_filter(program: &str) -> bool {
    matches!(
        program,
        "grep" | "egrep" | "fgrep" | "tr" | "cut" | "head" | "tail" | "basename" | "dirname" | "seq" | "expr" | "wc"
    ) || is_awk(program)
}

fn is_awk(program: &str) -> bool {
    matches!(program, "awk" | "gawk" | "mawk")
}

/// Returns the indices of the arguments that are input files of the filter (`-` is the standard input); `None` if that
/// is uncertain or `program` is not a filter.
pub(crate) fn find_input_file_indices(program: &str, arguments: &[PartialText]) -> Option<Vec<usize>> {
    match program {
        "grep" | "egrep" | "fgrep" => grep::find_input_file_indices(arguments),
        "cut" => cut::find_input_file_indices(arguments),
        "head" | "tail" => ends::find_input_file_indices(program, arguments),
        "wc" => count::find_input_file_indices(arguments),
        "tr" | "basename" | "dirname" | "seq" | "expr" => Some(Vec::new()),
        _ if is_awk(program) => awk::find_input_file_indices(arguments),
        _ => None,
    }
}

/// Simulates the filter `program`; `None` if it is not a filter or may do more than print. `arguments` includes the
/// file names. `input` is the concatenated content of those files, or the standard input if there are none.
pub(crate) fn run_filter(program: &str, arguments: &[PartialText], input: &PartialText) -> Option<CommandOutput> {
    let needs =
        find_first_missing_input(arguments.iter().chain([input]), &Needs::answer("what `{}` prints").with(program));
    let filtered = match program {
        "grep" | "egrep" | "fgrep" => grep::simulate_grep(program, arguments, input, &needs),
        "cut" => cut::simulate_cut(arguments, input, &needs),
        "head" | "tail" => ends::simulate_head_or_tail(program, arguments, input, &needs),
        "wc" => count::simulate_wc(arguments, input, &needs),
        "tr" => tr::simulate_tr(arguments, input, &needs),
        "basename" => basename::simulate_basename(arguments, &needs),
        "dirname" => basename::simulate_dirname(arguments, &needs),
        "seq" => seq::simulate_seq(arguments),
        "expr" => expr::simulate_expr(arguments),
        _ if is_awk(program) => Some(awk::simulate_awk(arguments, input, &needs)?),
        _ => return None,
    };
    Some(
        filtered.map_or_else(
            || CommandOutput::unknown(&needs),
            |filtered| make_output_unknown_if_too_large(filtered, &needs),
        ),
    )
}

fn make_output_unknown_if_too_large(filtered: CommandOutput, needs: &Needs) -> CommandOutput {
    CommandOutput { output: replace_with_unknown_if_too_large(filtered.output, needs), status: filtered.status }
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use crate::shell::text::TextPiece;

    /// Asserts the output and the exit status of a filter. In `expected`, `<Word>` stands for an unknown piece of that
    /// shape.
    #[track_caller]
    pub(in crate::shell::tools) fn prints(
        words: &[&str],
        input: impl Into<PartialText>,
        expected: &str,
        status: Option<bool>,
    ) {
        let arguments: Vec<PartialText> = words[1..].iter().map(|word| PartialText::from(*word)).collect();
        let filtered = run_filter(words[0], &arguments, &input.into()).unwrap();
        assert_eq!(shown(&filtered.output), expected, "{words:?}");
        assert_eq!(filtered.status, status, "{words:?}");
    }

    pub(in crate::shell::tools) fn shown(text: &PartialText) -> String {
        let mut shown = String::new();
        for piece in text.pieces() {
            match piece {
                TextPiece::Known(known) => shown.push_str(known),
                TextPiece::Unknown(unknown) => shown.push_str(&["<", &format!("{:?}", unknown.shape), ">"].concat()),
            }
        }
        shown
    }

    #[test]
    fn distinguishes_files_from_other_arguments() {
        let operands = |words: &[&str]| {
            let arguments: Vec<PartialText> = words[1..].iter().map(|word| PartialText::from(*word)).collect();
            find_input_file_indices(words[0], &arguments)
        };
        assert_eq!(operands(&["grep", "-v", "a", "file"]), Some(vec![2]));
        assert_eq!(operands(&["grep", "file", "-e", "a"]), Some(vec![0]));
        assert_eq!(operands(&["grep", "-r", "a", "folder"]), None);
        assert_eq!(operands(&["cut", "-d", ":", "-f1", "file"]), Some(vec![3]));
        assert_eq!(operands(&["head", "-n", "1", "file"]), Some(vec![2]));
        assert_eq!(operands(&["tail", "-5", "file"]), Some(vec![1]));
        assert_eq!(operands(&["awk", "-F", ":", "{print $1}", "file"]), Some(vec![3]));
        assert_eq!(operands(&["tr", "a", "b"]), Some(vec![]));
        assert_eq!(operands(&["redis-cli"]), None);
    }
}
