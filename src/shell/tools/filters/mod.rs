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

pub(crate) use envsubst::envsubst;

use crate::needs::Needs;
use crate::shell::text::Text;
use crate::shell::tools::filtered::Filtered;
use crate::shell::tools::unseen::{bounded, needs_of};

/// Returns true if [`run_filter`] simulates the program with this name.
pub(crate) fn is_filter(program: &str) -> bool {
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
pub(crate) fn operands(program: &str, arguments: &[Text]) -> Option<Vec<usize>> {
    match program {
        "grep" | "egrep" | "fgrep" => grep::operands(arguments),
        "cut" => cut::operands(arguments),
        "head" | "tail" => ends::operands(program, arguments),
        "wc" => count::operands(arguments),
        "tr" | "basename" | "dirname" | "seq" | "expr" => Some(Vec::new()),
        _ if is_awk(program) => awk::operands(arguments),
        _ => None,
    }
}

/// Simulates the filter `program`; `None` if it is not a filter or may do more than print. `arguments` includes the
/// file names. `input` is the concatenated content of those files, or the standard input if there are none.
pub(crate) fn run(program: &str, arguments: &[Text], input: &Text) -> Option<Filtered> {
    let needs = needs_of(arguments.iter().chain([input]), &Needs::answer("what `{}` prints").with(program));
    let filtered = match program {
        "grep" | "egrep" | "fgrep" => grep::run(program, arguments, input, &needs),
        "cut" => cut::run(arguments, input, &needs),
        "head" | "tail" => ends::run(program, arguments, input, &needs),
        "wc" => count::run(arguments, input, &needs),
        "tr" => tr::run(arguments, input, &needs),
        "basename" => basename::basename(arguments, &needs),
        "dirname" => basename::dirname(arguments, &needs),
        "seq" => seq::run(arguments),
        "expr" => expr::run(arguments),
        _ if is_awk(program) => Some(awk::run(arguments, input, &needs)?),
        _ => return None,
    };
    Some(filtered.map_or_else(|| Filtered::unknown(&needs), |filtered| bound(filtered, &needs)))
}

fn bound(filtered: Filtered, needs: &Needs) -> Filtered {
    Filtered { output: bounded(filtered.output, needs), status: filtered.status }
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use crate::shell::text::Piece;

    /// Asserts the output and the exit status of a filter. In `expected`, `<Word>` stands for an unknown piece of that
    /// shape.
    #[track_caller]
    pub(in crate::shell::tools) fn prints(
        words: &[&str],
        input: impl Into<Text>,
        expected: &str,
        status: Option<bool>,
    ) {
        let arguments: Vec<Text> = words[1..].iter().map(|word| Text::from(*word)).collect();
        let filtered = run(words[0], &arguments, &input.into()).unwrap();
        assert_eq!(shown(&filtered.output), expected, "{words:?}");
        assert_eq!(filtered.status, status, "{words:?}");
    }

    pub(in crate::shell::tools) fn shown(text: &Text) -> String {
        let mut shown = String::new();
        for piece in text.pieces() {
            match piece {
                Piece::Known(known) => shown.push_str(known),
                Piece::Unknown(unknown) => shown.push_str(&["<", &format!("{:?}", unknown.shape), ">"].concat()),
            }
        }
        shown
    }

    #[test]
    fn distinguishes_files_from_other_arguments() {
        let operands = |words: &[&str]| {
            let arguments: Vec<Text> = words[1..].iter().map(|word| Text::from(*word)).collect();
            operands(words[0], &arguments)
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
