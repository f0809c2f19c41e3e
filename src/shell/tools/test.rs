//! Emulates the shell's `test` and `[`.
//!
//! With up to four arguments, the number of arguments decides their meaning, as POSIX specifies. With more, the result
//! is known only if the expression is unambiguous.

use crate::shell::dialect::Dialect;
use crate::shell::text::PartialText;
pub(crate) use crate::shell::tools::truth::ConditionResult;

/// The file checks that `test` needs. Each returns `None` if the answer is unknown. A path is passed as the script
/// writes it, so it may be relative.
pub(crate) trait FileTests {
    /// Evaluates `test -e`: the path exists.
    fn exists(&self, path: &str) -> Option<bool>;
    /// Evaluates `test -f`: the path is a regular file.
    fn is_file(&self, path: &str) -> Option<bool>;
    /// Evaluates `test -d`: the path is a folder.
    fn is_folder(&self, path: &str) -> Option<bool>;
    /// Evaluates `test -s`: the file exists and is not empty.
    fn is_non_empty_file(&self, path: &str) -> Option<bool>;
    /// Evaluates `test -r`: the file is readable.
    fn is_readable(&self, path: &str) -> Option<bool>;
    /// Evaluates `test -w`: the file is writable.
    fn is_writable(&self, path: &str) -> Option<bool>;
    /// Evaluates `test -x`: the file is executable.
    fn is_executable(&self, path: &str) -> Option<bool>;
    /// Evaluates `test -L` and `test -h`: the path is a symbolic link.
    fn is_symlink(&self, path: &str) -> Option<bool>;
}

/// Evaluates the command `test` or `[`. The arguments of `[` must end with `]`.
pub(crate) fn evaluate_test(
    command_name: &str,
    arguments: &[PartialText],
    dialect: Dialect,
    files: &dyn FileTests,
) -> ConditionResult {
    let words = match (command_name, arguments) {
        ("[", [words @ .., last]) if last.as_known_str() == Some("]") => words,
        ("[", [.., last]) if last.may_equal("]") => return ConditionResult::Unknown,
        ("[", _) => return ConditionResult::Error,
        _ => arguments,
    };
    TestEvaluator { dialect, files }.evaluate_arguments(words)
}

/// A binary operator of `test`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum TestBinaryOperator {
    Equal,
    Differs,
    Number(IntegerComparison),
    /// The operator `-a` between two single words. `Or` is the corresponding `-o`.
    And,
    Or,
    /// A valid operator whose result is not modelled, such as `-nt`.
    Other,
}

/// An integer comparison of `test`: `-eq`, `-ne`, `-lt`, `-le`, `-gt` or `-ge`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum IntegerComparison {
    Equal,
    Differs,
    Less,
    LessOrEqual,
    Greater,
    GreaterOrEqual,
}

impl IntegerComparison {
    pub(super) fn from_operator(operator: &str) -> Option<Self> {
        Some(match operator {
            "-eq" => Self::Equal,
            "-ne" => Self::Differs,
            "-lt" => Self::Less,
            "-le" => Self::LessOrEqual,
            "-gt" => Self::Greater,
            "-ge" => Self::GreaterOrEqual,
            _ => return None,
        })
    }

    pub(super) fn compare(self, left: i64, right: i64) -> bool {
        match self {
            Self::Equal => left == right,
            Self::Differs => left != right,
            Self::Less => left < right,
            Self::LessOrEqual => left <= right,
            Self::Greater => left > right,
            Self::GreaterOrEqual => left >= right,
        }
    }
}

/// Returns true if `word` has the form of a unary operator, such as `-f`.
fn may_be_unary_operator(word: &str) -> bool {
    word.len() == 2 && word.starts_with('-')
}

/// Evaluates `test -n`: true if `text` is certainly not empty, false if it is certainly empty, and otherwise unknown.
pub(super) fn evaluate_non_empty(text: &PartialText) -> ConditionResult {
    if text.is_certainly_non_empty() {
        ConditionResult::True
    } else if text.is_empty() {
        ConditionResult::False
    } else {
        ConditionResult::Unknown
    }
}

/// Evaluates the string comparison `left = right`.
pub(super) fn evaluate_string_equality(left: &PartialText, right: &PartialText) -> ConditionResult {
    match (left.as_known_str(), right.as_known_str()) {
        (Some(left), Some(right)) => (left == right).into(),
        _ if left.certainly_differs_from(right) => ConditionResult::False,
        _ => ConditionResult::Unknown,
    }
}

/// Evaluates a unary operator such as `-f`; `None` if the operator is not one of the supported, portable ones.
pub(super) fn evaluate_unary_operator(
    operator: &str,
    operand: &PartialText,
    files: &dyn FileTests,
) -> Option<ConditionResult> {
    let test = match operator {
        "-n" => return Some(evaluate_non_empty(operand)),
        "-z" => return Some(evaluate_non_empty(operand).not()),
        "-e" => FileTests::exists,
        "-f" => FileTests::is_file,
        "-d" => FileTests::is_folder,
        "-s" => FileTests::is_non_empty_file,
        "-r" => FileTests::is_readable,
        "-w" => FileTests::is_writable,
        "-x" => FileTests::is_executable,
        "-L" | "-h" => FileTests::is_symlink,
        _ => return None,
    };
    Some(match operand.as_known_str() {
        Some("") => ConditionResult::False,
        Some(path) => test(files, path).into(),
        None => ConditionResult::Unknown,
    })
}

struct TestEvaluator<'f> {
    dialect: Dialect,
    files: &'f dyn FileTests,
}

impl TestEvaluator<'_> {
    fn evaluate_arguments(&self, words: &[PartialText]) -> ConditionResult {
        match words {
            [] => ConditionResult::False,
            [word] => evaluate_non_empty(word),
            [operator, word] => self.evaluate_two_arguments(operator, word),
            [left, operator, right] => self.evaluate_three_arguments(left, operator, right),
            [first, rest @ ..] if words.len() == 4 && first.as_known_str() == Some("!") => match rest {
                [_, operator, _]
                    if matches!(
                        self.parse_binary_operator(operator),
                        Some(TestBinaryOperator::And | TestBinaryOperator::Or)
                    ) =>
                {
                    ConditionResult::Unknown
                }
                _ => self.evaluate_arguments(rest).not(),
            },
            _ => self.evaluate_and_or_chain(words),
        }
    }

    fn evaluate_two_arguments(&self, operator: &PartialText, word: &PartialText) -> ConditionResult {
        match operator.as_known_str() {
            Some("!") => evaluate_non_empty(word).not(),
            Some("(" | ")") | None => ConditionResult::Unknown,
            Some(operator) => match evaluate_unary_operator(operator, word, self.files) {
                Some(truth) => truth,
                None if may_be_unary_operator(operator) || !cannot_be_operator(word) => ConditionResult::Unknown,
                None => ConditionResult::Error,
            },
        }
    }

    fn evaluate_three_arguments(
        &self,
        left: &PartialText,
        operator: &PartialText,
        right: &PartialText,
    ) -> ConditionResult {
        if let Some(binary) = self.parse_binary_operator(operator) {
            let is_logical = matches!(binary, TestBinaryOperator::And | TestBinaryOperator::Or);
            if is_logical && !(cannot_be_operator(left) && cannot_be_operator(right)) {
                return ConditionResult::Unknown;
            }
            return evaluate_binary_operator(left, binary, right);
        }
        match (left.as_known_str(), operator.as_known_str()) {
            (Some("!"), Some(_)) => self.evaluate_two_arguments(operator, right).not(),
            (Some("("), Some(_)) if right.as_known_str() == Some(")") => evaluate_non_empty(operator),
            (Some(first), Some(second))
                if !matches!(first, "(" | ")")
                    && is_neither_operator_nor_option(second)
                    && cannot_be_operator(right) =>
            {
                ConditionResult::Error
            }
            _ => ConditionResult::Unknown,
        }
    }

    fn parse_binary_operator(&self, operator: &PartialText) -> Option<TestBinaryOperator> {
        let operator = operator.as_known_str()?;
        Some(match operator {
            "=" => TestBinaryOperator::Equal,
            "==" if self.dialect == Dialect::Bash => TestBinaryOperator::Equal,
            "!=" => TestBinaryOperator::Differs,
            "-a" => TestBinaryOperator::And,
            "-o" => TestBinaryOperator::Or,
            "==" | "=~" | "<" | ">" | "-nt" | "-ot" | "-ef" => TestBinaryOperator::Other,
            _ => TestBinaryOperator::Number(IntegerComparison::from_operator(operator)?),
        })
    }

    /// Evaluates a longer expression, which consists of comparisons joined by `-a` and `-o`.
    fn evaluate_and_or_chain(&self, words: &[PartialText]) -> ConditionResult {
        let mut rest = words;
        let mut any: Option<ConditionResult> = None;
        let mut all: Option<ConditionResult> = None;
        loop {
            let Some((truth, after)) = self.evaluate_first_comparison(rest) else { return ConditionResult::Unknown };
            let joined = all.map_or(truth, |all| all.and(truth));
            let Some((connector, after)) = after.split_first() else {
                return any.map_or(joined, |any| any.or(joined));
            };
            match connector.as_known_str() {
                Some("-a") => all = Some(joined),
                Some("-o") => {
                    any = Some(any.map_or(joined, |any| any.or(joined)));
                    all = None;
                }
                _ => return ConditionResult::Unknown,
            }
            rest = after;
        }
    }

    /// Evaluates the first comparison, and returns its result with the remaining words; `None` if it is ambiguous.
    fn evaluate_first_comparison<'w>(&self, words: &'w [PartialText]) -> Option<(ConditionResult, &'w [PartialText])> {
        match words {
            [first, rest @ ..] if first.as_known_str() == Some("!") => {
                let (truth, after) = self.evaluate_first_comparison(rest)?;
                Some((truth.not(), after))
            }
            [left, operator, right, after @ ..] if cannot_be_operator(left) => {
                let binary = self.parse_binary_operator(operator)?;
                let is_logical = matches!(binary, TestBinaryOperator::And | TestBinaryOperator::Or);
                let truth = evaluate_binary_operator(left, binary, right);
                // If an operand of an integer comparison may not be a number, the result of the whole expression is
                // unknown.
                let is_sound = !matches!(
                    (binary, truth),
                    (TestBinaryOperator::Number(_), ConditionResult::Error | ConditionResult::Unknown)
                );
                (!is_logical && cannot_be_operator(right) && is_sound).then_some((truth, after))
            }
            [operator, operand, after @ ..] if cannot_be_operator(operand) => {
                Some((evaluate_unary_operator(operator.as_known_str()?, operand, self.files)?, after))
            }
            _ => None,
        }
    }
}

/// Evaluates a binary operator of `test`.
fn evaluate_binary_operator(left: &PartialText, binary: TestBinaryOperator, right: &PartialText) -> ConditionResult {
    match binary {
        TestBinaryOperator::Equal => evaluate_string_equality(left, right),
        TestBinaryOperator::Differs => evaluate_string_equality(left, right).not(),
        TestBinaryOperator::And => evaluate_non_empty(left).and(evaluate_non_empty(right)),
        TestBinaryOperator::Or => evaluate_non_empty(left).or(evaluate_non_empty(right)),
        TestBinaryOperator::Other => ConditionResult::Unknown,
        TestBinaryOperator::Number(order) => match (parse_integer(left), parse_integer(right)) {
            (ParsedInteger::Invalid, _) | (_, ParsedInteger::Invalid) => ConditionResult::Error,
            (ParsedInteger::Valid(left), ParsedInteger::Valid(right)) => order.compare(left, right).into(),
            _ => ConditionResult::Unknown,
        },
    }
}

/// Returns true if `word` cannot be an operator of `test`, and so is an operand in any position.
fn cannot_be_operator(word: &PartialText) -> bool {
    match word.as_known_str() {
        Some(known) => is_neither_operator_nor_option(known),
        None => {
            !word.may_begin_with('-')
                && !["!", "(", ")", "=", "==", "!=", "=~", "<", ">"].iter().any(|operator| word.may_equal(operator))
        }
    }
}

fn is_neither_operator_nor_option(word: &str) -> bool {
    let is_operator = matches!(word, "!" | "(" | ")" | "=" | "==" | "!=" | "<" | ">" | "=~");
    let is_option =
        word.strip_prefix('-').is_some_and(|rest| rest.starts_with(|character: char| character.is_ascii_alphabetic()));
    !is_operator && !is_option
}

enum ParsedInteger {
    Valid(i64),
    Invalid,
    Unknown,
}

fn parse_integer(text: &PartialText) -> ParsedInteger {
    let Some(known) = text.as_known_str() else {
        let is_bad = text.pieces().len() > 1
            && text.known_prefix().starts_with(|character: char| character.is_ascii_alphabetic());
        return if is_bad { ParsedInteger::Invalid } else { ParsedInteger::Unknown };
    };
    let digits = known.strip_prefix(['-', '+']).unwrap_or(known);
    if !digits.is_empty() && digits.bytes().all(|byte| byte.is_ascii_digit()) {
        return known.parse().map_or(ParsedInteger::Unknown, ParsedInteger::Valid);
    }
    if known.contains(|character: char| character.is_whitespace() || !character.is_ascii()) {
        ParsedInteger::Unknown
    } else {
        ParsedInteger::Invalid
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use crate::needs::Needs;
    use crate::shell::text::{TextShape, UnknownPiece};

    /// A fake file system in which `/there` is the only file and is not empty. Every check of `/unknown` is unknown.
    pub(in crate::shell::tools) struct Files;

    impl FileTests for Files {
        fn exists(&self, path: &str) -> Option<bool> {
            (path != "/unknown").then_some(path == "/there")
        }
        fn is_file(&self, path: &str) -> Option<bool> {
            self.exists(path)
        }
        fn is_folder(&self, path: &str) -> Option<bool> {
            self.exists(path).map(|_| false)
        }
        fn is_non_empty_file(&self, path: &str) -> Option<bool> {
            self.exists(path)
        }
        fn is_readable(&self, path: &str) -> Option<bool> {
            self.exists(path)
        }
        fn is_writable(&self, path: &str) -> Option<bool> {
            self.exists(path)
        }
        fn is_executable(&self, path: &str) -> Option<bool> {
            self.is_folder(path)
        }
        fn is_symlink(&self, path: &str) -> Option<bool> {
            self.is_folder(path)
        }
    }

    #[track_caller]
    fn assert_evaluates(words: &[&str], expected: ConditionResult) {
        let words: Vec<PartialText> = words
            .iter()
            .map(|word| match *word {
                "<Word>" => UnknownPiece::new(TextShape::Word, Needs::Budget).into(),
                "<Line>" => UnknownPiece::new(TextShape::Line, Needs::Budget).into(),
                word => word.into(),
            })
            .collect();
        assert_eq!(evaluate_test("test", &words, Dialect::Posix, &Files), expected, "{words:?}");
    }

    #[test]
    fn interprets_arguments_by_their_number() {
        assert_evaluates(&[], ConditionResult::False);
        assert_evaluates(&["-f"], ConditionResult::True);
        assert_evaluates(&["!", ""], ConditionResult::True);
        assert_evaluates(&["-f", "/there"], ConditionResult::True);
        assert_evaluates(&["!", "-f", "/there"], ConditionResult::False);
        assert_evaluates(&["!", "=", "!"], ConditionResult::True);
        assert_evaluates(&["(", "", ")"], ConditionResult::False);
        assert_evaluates(&["!", "a", "=", "b"], ConditionResult::True);
        assert_evaluates(&["a", "b"], ConditionResult::Error);
        assert_evaluates(&["a", "b", "c"], ConditionResult::Error);
        assert_evaluates(&["a", "=", "a", "-a", "b", "=", "c"], ConditionResult::False);
        assert_evaluates(&["a", "=", "a", "-o", "b", "=", "c", "-a", "-z", "x"], ConditionResult::True);
        assert_evaluates(&["-z", "", "-a", "!", "-e", "/there"], ConditionResult::False);
    }

    #[test]
    fn requires_the_closing_bracket() {
        let test = |words: &[PartialText]| evaluate_test("[", words, Dialect::Posix, &Files);
        assert_eq!(test(&["a".into(), "]".into()]), ConditionResult::True);
        assert_eq!(test(&["a".into()]), ConditionResult::Error);
        assert_eq!(test(&[PartialText::fully_unknown(Needs::Budget)]), ConditionResult::Unknown);
    }

    #[test]
    fn compares_numbers() {
        assert_evaluates(&["5", "-gt", "3"], ConditionResult::True);
        assert_evaluates(&["-5", "-lt", "+3"], ConditionResult::True);
        assert_evaluates(&["", "-eq", "0"], ConditionResult::Error);
        assert_evaluates(&["<Word>", "-eq", "0"], ConditionResult::Unknown);
    }

    #[test]
    fn gives_a_known_result_if_unknown_text_cannot_change_it() {
        assert_evaluates(&["-n", "<Word>"], ConditionResult::True);
        assert_evaluates(&["-z", "<Word>"], ConditionResult::False);
        assert_evaluates(&["-z", "<Line>"], ConditionResult::Unknown);
        assert_evaluates(&["<Word>", "=", "a b"], ConditionResult::False);
        assert_evaluates(&["<Word>", "!=", ""], ConditionResult::True);
        assert_evaluates(&["<Word>", "=", "a"], ConditionResult::Unknown);
        assert_evaluates(&["<Word>", "=", "", "-o", "a", "=", "a"], ConditionResult::True);
        assert_evaluates(&["<Line>", "=", "", "-o", "a", "=", "a"], ConditionResult::Unknown);
        assert_evaluates(&["-f", "/unknown"], ConditionResult::Unknown);
        assert_evaluates(&["-f", "<Line>"], ConditionResult::Unknown);
    }
}
