//! Emulates the shell's `test` and `[`.
//!
//! With up to four arguments, the number of arguments decides their meaning, as POSIX specifies. With more, the result
//! is known only if the expression is unambiguous.

use crate::shell::dialect::Dialect;
use crate::shell::text::Text;
pub(crate) use crate::shell::tools::truth::Truth;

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
    fn is_filled(&self, path: &str) -> Option<bool>;
    /// Evaluates `test -r`: the file is readable.
    fn is_readable(&self, path: &str) -> Option<bool>;
    /// Evaluates `test -w`: the file is writable.
    fn is_writable(&self, path: &str) -> Option<bool>;
    /// Evaluates `test -x`: the file is executable.
    fn is_executable(&self, path: &str) -> Option<bool>;
    /// Evaluates `test -L` and `test -h`: the path is a symbolic link.
    fn is_link(&self, path: &str) -> Option<bool>;
}

/// Evaluates the command `test` or `[`. The arguments of `[` must end with `]`.
pub(crate) fn evaluate_test(command_name: &str, arguments: &[Text], dialect: Dialect, files: &dyn FileTests) -> Truth {
    let words = match (command_name, arguments) {
        ("[", [words @ .., last]) if last.known() == Some("]") => words,
        ("[", [.., last]) if last.may_be("]") => return Truth::Unknown,
        ("[", _) => return Truth::Error,
        _ => arguments,
    };
    Test { dialect, files }.evaluate(words)
}

/// A binary operator of `test`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Binary {
    Equal,
    Differs,
    Number(NumberOrder),
    /// The operator `-a` between two single words. `Or` is the corresponding `-o`.
    And,
    Or,
    /// A valid operator whose result is not modelled, such as `-nt`.
    Other,
}

/// An integer comparison of `test`: `-eq`, `-ne`, `-lt`, `-le`, `-gt` or `-ge`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum NumberOrder {
    Equal,
    Differs,
    Less,
    LessOrEqual,
    Greater,
    GreaterOrEqual,
}

impl NumberOrder {
    pub(super) fn of(operator: &str) -> Option<Self> {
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

    pub(super) fn holds(self, left: i64, right: i64) -> bool {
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
fn may_be_unary(word: &str) -> bool {
    word.len() == 2 && word.starts_with('-')
}

/// Evaluates `test -n`: true if `text` is certainly not empty, false if it is certainly empty, and otherwise unknown.
pub(super) fn filled(text: &Text) -> Truth {
    if text.is_filled() {
        Truth::True
    } else if text.is_empty() {
        Truth::False
    } else {
        Truth::Unknown
    }
}

/// Evaluates the string comparison `left = right`.
pub(super) fn equal(left: &Text, right: &Text) -> Truth {
    match (left.known(), right.known()) {
        (Some(left), Some(right)) => (left == right).into(),
        _ if left.certainly_differs_from(right) => Truth::False,
        _ => Truth::Unknown,
    }
}

/// Evaluates a unary operator such as `-f`; `None` if the operator is not one of the supported, portable ones.
pub(super) fn unary(operator: &str, operand: &Text, files: &dyn FileTests) -> Option<Truth> {
    let test = match operator {
        "-n" => return Some(filled(operand)),
        "-z" => return Some(filled(operand).not()),
        "-e" => FileTests::exists,
        "-f" => FileTests::is_file,
        "-d" => FileTests::is_folder,
        "-s" => FileTests::is_filled,
        "-r" => FileTests::is_readable,
        "-w" => FileTests::is_writable,
        "-x" => FileTests::is_executable,
        "-L" | "-h" => FileTests::is_link,
        _ => return None,
    };
    Some(match operand.known() {
        Some("") => Truth::False,
        Some(path) => test(files, path).into(),
        None => Truth::Unknown,
    })
}

struct Test<'f> {
    dialect: Dialect,
    files: &'f dyn FileTests,
}

impl Test<'_> {
    fn evaluate(&self, words: &[Text]) -> Truth {
        match words {
            [] => Truth::False,
            [word] => filled(word),
            [operator, word] => self.two(operator, word),
            [left, operator, right] => self.three(left, operator, right),
            [first, rest @ ..] if words.len() == 4 && first.known() == Some("!") => match rest {
                [_, operator, _] if matches!(self.binary_of(operator), Some(Binary::And | Binary::Or)) => {
                    Truth::Unknown
                }
                _ => self.evaluate(rest).not(),
            },
            _ => self.many(words),
        }
    }

    fn two(&self, operator: &Text, word: &Text) -> Truth {
        match operator.known() {
            Some("!") => filled(word).not(),
            Some("(" | ")") | None => Truth::Unknown,
            Some(operator) => match unary(operator, word, self.files) {
                Some(truth) => truth,
                None if may_be_unary(operator) || !is_operand(word) => Truth::Unknown,
                None => Truth::Error,
            },
        }
    }

    fn three(&self, left: &Text, operator: &Text, right: &Text) -> Truth {
        if let Some(binary) = self.binary_of(operator) {
            let is_logical = matches!(binary, Binary::And | Binary::Or);
            if is_logical && !(is_operand(left) && is_operand(right)) {
                return Truth::Unknown;
            }
            return compare(left, binary, right);
        }
        match (left.known(), operator.known()) {
            (Some("!"), Some(_)) => self.two(operator, right).not(),
            (Some("("), Some(_)) if right.known() == Some(")") => filled(operator),
            (Some(first), Some(second)) if !matches!(first, "(" | ")") && is_plain(second) && is_operand(right) => {
                Truth::Error
            }
            _ => Truth::Unknown,
        }
    }

    fn binary_of(&self, operator: &Text) -> Option<Binary> {
        let operator = operator.known()?;
        Some(match operator {
            "=" => Binary::Equal,
            "==" if self.dialect == Dialect::Bash => Binary::Equal,
            "!=" => Binary::Differs,
            "-a" => Binary::And,
            "-o" => Binary::Or,
            "==" | "=~" | "<" | ">" | "-nt" | "-ot" | "-ef" => Binary::Other,
            _ => Binary::Number(NumberOrder::of(operator)?),
        })
    }

    /// Evaluates a longer expression, which consists of comparisons joined by `-a` and `-o`.
    fn many(&self, words: &[Text]) -> Truth {
        let mut rest = words;
        let mut any: Option<Truth> = None;
        let mut all: Option<Truth> = None;
        loop {
            let Some((truth, after)) = self.primary(rest) else { return Truth::Unknown };
            let joined = all.map_or(truth, |all| all.and(truth));
            let Some((connector, after)) = after.split_first() else {
                return any.map_or(joined, |any| any.or(joined));
            };
            match connector.known() {
                Some("-a") => all = Some(joined),
                Some("-o") => {
                    any = Some(any.map_or(joined, |any| any.or(joined)));
                    all = None;
                }
                _ => return Truth::Unknown,
            }
            rest = after;
        }
    }

    /// Evaluates the first comparison, and returns its result with the remaining words; `None` if it is ambiguous.
    fn primary<'w>(&self, words: &'w [Text]) -> Option<(Truth, &'w [Text])> {
        match words {
            [first, rest @ ..] if first.known() == Some("!") => {
                let (truth, after) = self.primary(rest)?;
                Some((truth.not(), after))
            }
            [left, operator, right, after @ ..] if is_operand(left) => {
                let binary = self.binary_of(operator)?;
                let is_logical = matches!(binary, Binary::And | Binary::Or);
                let truth = compare(left, binary, right);
                // If an operand of an integer comparison may not be a number, the result of the whole expression is
                // unknown.
                let is_sound = !matches!((binary, truth), (Binary::Number(_), Truth::Error | Truth::Unknown));
                (!is_logical && is_operand(right) && is_sound).then_some((truth, after))
            }
            [operator, operand, after @ ..] if is_operand(operand) => {
                Some((unary(operator.known()?, operand, self.files)?, after))
            }
            _ => None,
        }
    }
}

/// Evaluates a binary operator of `test`.
fn compare(left: &Text, binary: Binary, right: &Text) -> Truth {
    match binary {
        Binary::Equal => equal(left, right),
        Binary::Differs => equal(left, right).not(),
        Binary::And => filled(left).and(filled(right)),
        Binary::Or => filled(left).or(filled(right)),
        Binary::Other => Truth::Unknown,
        Binary::Number(order) => match (parse_integer(left), parse_integer(right)) {
            (Integer::Bad, _) | (_, Integer::Bad) => Truth::Error,
            (Integer::Is(left), Integer::Is(right)) => order.holds(left, right).into(),
            _ => Truth::Unknown,
        },
    }
}

/// Returns true if `word` cannot be an operator of `test`, and so is an operand in any position.
fn is_operand(word: &Text) -> bool {
    match word.known() {
        Some(known) => is_plain(known),
        None => {
            !word.may_begin_with('-')
                && !["!", "(", ")", "=", "==", "!=", "=~", "<", ">"].iter().any(|operator| word.may_be(operator))
        }
    }
}

fn is_plain(word: &str) -> bool {
    let is_operator = matches!(word, "!" | "(" | ")" | "=" | "==" | "!=" | "<" | ">" | "=~");
    let is_option =
        word.strip_prefix('-').is_some_and(|rest| rest.starts_with(|character: char| character.is_ascii_alphabetic()));
    !is_operator && !is_option
}

enum Integer {
    Is(i64),
    Bad,
    Unknown,
}

fn parse_integer(text: &Text) -> Integer {
    let Some(known) = text.known() else {
        let is_bad = text.pieces().len() > 1
            && text.known_start().starts_with(|character: char| character.is_ascii_alphabetic());
        return if is_bad { Integer::Bad } else { Integer::Unknown };
    };
    let digits = known.strip_prefix(['-', '+']).unwrap_or(known);
    if !digits.is_empty() && digits.bytes().all(|byte| byte.is_ascii_digit()) {
        return known.parse().map_or(Integer::Unknown, Integer::Is);
    }
    if known.contains(|character: char| character.is_whitespace() || !character.is_ascii()) {
        Integer::Unknown
    } else {
        Integer::Bad
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use crate::needs::Needs;
    use crate::shell::text::{Shape, Unknown};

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
        fn is_filled(&self, path: &str) -> Option<bool> {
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
        fn is_link(&self, path: &str) -> Option<bool> {
            self.is_folder(path)
        }
    }

    #[track_caller]
    fn assert_evaluates(words: &[&str], expected: Truth) {
        let words: Vec<Text> = words
            .iter()
            .map(|word| match *word {
                "<Word>" => Unknown::new(Shape::Word, Needs::Budget).into(),
                "<Line>" => Unknown::new(Shape::Line, Needs::Budget).into(),
                word => word.into(),
            })
            .collect();
        assert_eq!(evaluate_test("test", &words, Dialect::Posix, &Files), expected, "{words:?}");
    }

    #[test]
    fn interprets_arguments_by_their_number() {
        assert_evaluates(&[], Truth::False);
        assert_evaluates(&["-f"], Truth::True);
        assert_evaluates(&["!", ""], Truth::True);
        assert_evaluates(&["-f", "/there"], Truth::True);
        assert_evaluates(&["!", "-f", "/there"], Truth::False);
        assert_evaluates(&["!", "=", "!"], Truth::True);
        assert_evaluates(&["(", "", ")"], Truth::False);
        assert_evaluates(&["!", "a", "=", "b"], Truth::True);
        assert_evaluates(&["a", "b"], Truth::Error);
        assert_evaluates(&["a", "b", "c"], Truth::Error);
        assert_evaluates(&["a", "=", "a", "-a", "b", "=", "c"], Truth::False);
        assert_evaluates(&["a", "=", "a", "-o", "b", "=", "c", "-a", "-z", "x"], Truth::True);
        assert_evaluates(&["-z", "", "-a", "!", "-e", "/there"], Truth::False);
    }

    #[test]
    fn requires_the_closing_bracket() {
        let test = |words: &[Text]| evaluate_test("[", words, Dialect::Posix, &Files);
        assert_eq!(test(&["a".into(), "]".into()]), Truth::True);
        assert_eq!(test(&["a".into()]), Truth::Error);
        assert_eq!(test(&[Text::any(Needs::Budget)]), Truth::Unknown);
    }

    #[test]
    fn compares_numbers() {
        assert_evaluates(&["5", "-gt", "3"], Truth::True);
        assert_evaluates(&["-5", "-lt", "+3"], Truth::True);
        assert_evaluates(&["", "-eq", "0"], Truth::Error);
        assert_evaluates(&["<Word>", "-eq", "0"], Truth::Unknown);
    }

    #[test]
    fn gives_a_known_result_if_unknown_text_cannot_change_it() {
        assert_evaluates(&["-n", "<Word>"], Truth::True);
        assert_evaluates(&["-z", "<Word>"], Truth::False);
        assert_evaluates(&["-z", "<Line>"], Truth::Unknown);
        assert_evaluates(&["<Word>", "=", "a b"], Truth::False);
        assert_evaluates(&["<Word>", "!=", ""], Truth::True);
        assert_evaluates(&["<Word>", "=", "a"], Truth::Unknown);
        assert_evaluates(&["<Word>", "=", "", "-o", "a", "=", "a"], Truth::True);
        assert_evaluates(&["<Line>", "=", "", "-o", "a", "=", "a"], Truth::Unknown);
        assert_evaluates(&["-f", "/unknown"], Truth::Unknown);
        assert_evaluates(&["-f", "<Line>"], Truth::Unknown);
    }
}
