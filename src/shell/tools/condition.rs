//! Evaluates bash's conditional command, `[[ … ]]`.

use crate::shell::dialect::Dialect;
use crate::shell::text::{PartialText, UnknownPiece};
use crate::shell::tools::arithmetic::{
    ArithmeticVariableValue, ArithmeticVariables, evaluate_arithmetic, mark_assigned_variables_unknown,
};
use crate::shell::tools::pattern::{ExpandedWordPart, Pattern, concatenate_word_parts};
use crate::shell::tools::regex::{Regex, RegexSearchResult, RegexSyntax};
use crate::shell::tools::test::{
    FileTests, IntegerComparison, evaluate_non_empty, evaluate_string_equality, evaluate_unary_operator,
};
use crate::shell::tools::truth::ConditionResult;
use crate::shell::tools::unseen::shape_covering_every_substring;

/// The maximum nesting depth of parentheses and `!`.
const MAX_DEPTH: usize = 40;

/// An expanded word between `[[` and `]]`, where bash does neither field splitting nor pathname expansion.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct DoubleBracketWord {
    pub(crate) fragments: Vec<ExpandedWordPart>,
    /// True if the word is an unquoted literal, and so can be an operator.
    pub(crate) is_bare: bool,
}

impl DoubleBracketWord {
    fn text(&self) -> PartialText {
        concatenate_word_parts(&self.fragments)
    }

    fn is_operator(&self, operator: &str) -> bool {
        self.is_bare && self.text().as_known_str() == Some(operator)
    }

    fn text_if_unquoted_literal(&self) -> Option<String> {
        if self.is_bare { self.text().as_known_str().map(str::to_owned) } else { None }
    }
}

/// Evaluates the words between `[[` and `]]`.
pub(crate) fn evaluate_double_bracket_condition(
    words: &[DoubleBracketWord],
    files: &dyn FileTests,
    variables: &mut dyn ArithmeticVariables,
) -> ConditionResult {
    let mut reader = ConditionParser { rest: words, files, variables, depth: 0 };
    match reader.evaluate_or() {
        Some(truth) if reader.rest.is_empty() => truth,
        _ => ConditionResult::Unknown,
    }
}

/// Returns the value of `BASH_REMATCH` after a lone `[[ text =~ regex ]]`: the match, then its groups; `None` if it is
/// unknown.
pub(crate) fn compute_bash_rematch(words: &[DoubleBracketWord]) -> Option<Vec<PartialText>> {
    let [subject, operator, pattern] = words else { return None };
    if !operator.is_operator("=~") {
        return None;
    }
    let (regex, text) = (compile_regex(pattern)?, subject.text());
    let Some(known) = text.as_known_str() else {
        // Each group is a substring of the unknown text, or empty if the regex does not match.
        let part =
            UnknownPiece::new(shape_covering_every_substring(&text), text.missing_input_of_first_unknown_piece());
        return Some(vec![PartialText::from(part); regex.group_count() + 1]);
    };
    let regex_match = match regex.find_first_match_from(known, 0) {
        RegexSearchResult::Match(regex_match) => regex_match,
        RegexSearchResult::NoMatch => return Some(Vec::new()),
        RegexSearchResult::Unknown => return None,
    };
    let mut groups = vec![PartialText::from(known.get(regex_match.span.0..regex_match.span.1)?)];
    for group in regex_match.groups {
        let (start, end) = group?;
        groups.push(PartialText::from(known.get(start..end)?));
    }
    Some(groups)
}

struct ConditionParser<'r> {
    rest: &'r [DoubleBracketWord],
    files: &'r dyn FileTests,
    variables: &'r mut dyn ArithmeticVariables,
    depth: usize,
}

impl ConditionParser<'_> {
    /// Evaluates one or more tests joined by `||`; `None` if the syntax is invalid or unsupported.
    fn evaluate_or(&mut self) -> Option<ConditionResult> {
        let mut truth = self.evaluate_and()?;
        while self.try_consume_operator("||") {
            let rhs = self.evaluate_and()?;
            truth = if truth == ConditionResult::True { truth } else { truth.or(rhs) };
        }
        Some(truth)
    }

    /// Evaluates one or more tests joined by `&&`; `None` if the syntax is invalid or unsupported.
    fn evaluate_and(&mut self) -> Option<ConditionResult> {
        let mut truth = self.evaluate_negation_or_group()?;
        while self.try_consume_operator("&&") {
            let rhs = self.evaluate_negation_or_group()?;
            truth = if truth == ConditionResult::False { truth } else { truth.and(rhs) };
        }
        Some(truth)
    }

    fn evaluate_negation_or_group(&mut self) -> Option<ConditionResult> {
        if self.depth > MAX_DEPTH {
            return None;
        }
        self.depth += 1;
        let truth = if self.try_consume_operator("!") {
            self.evaluate_negation_or_group().map(ConditionResult::not)
        } else if self.try_consume_operator("(") {
            let truth = self.evaluate_or()?;
            self.try_consume_operator(")").then_some(truth)
        } else {
            self.evaluate_next_test()
        };
        self.depth -= 1;
        truth
    }

    fn try_consume_operator(&mut self, operator: &str) -> bool {
        match self.rest {
            [first, rest @ ..] if first.is_operator(operator) => {
                self.rest = rest;
                true
            }
            _ => false,
        }
    }

    fn evaluate_next_test(&mut self) -> Option<ConditionResult> {
        let is_end = |word: &DoubleBracketWord| ["&&", "||", ")"].iter().any(|operator| word.is_operator(operator));
        let (truth, rest) = match self.rest {
            [word, rest @ ..] if rest.first().is_none_or(is_end) => (evaluate_non_empty(&word.text()), rest),
            [operator, word, rest @ ..] if rest.first().is_none_or(is_end) => {
                (self.evaluate_unary_test(&operator.text_if_unquoted_literal()?, word), rest)
            }
            [lhs, operator, rhs, rest @ ..] => {
                (self.evaluate_binary_test(lhs, &operator.text_if_unquoted_literal()?, rhs)?, rest)
            }
            _ => return None,
        };
        self.rest = rest;
        Some(truth)
    }

    fn evaluate_unary_test(&self, operator: &str, word: &DoubleBracketWord) -> ConditionResult {
        let text = word.text();
        if operator != "-v" {
            return evaluate_unary_operator(operator, &text, self.files).unwrap_or(ConditionResult::Unknown);
        }
        match text
            .as_known_str()
            .filter(|name| has_only_variable_name_characters(name))
            .map(|name| self.variables.get(name))
        {
            Some(ArithmeticVariableValue::Set(_)) => ConditionResult::True,
            Some(ArithmeticVariableValue::Unset) => ConditionResult::False,
            _ => ConditionResult::Unknown,
        }
    }

    fn evaluate_binary_test(
        &mut self,
        lhs: &DoubleBracketWord,
        operator: &str,
        rhs: &DoubleBracketWord,
    ) -> Option<ConditionResult> {
        Some(match operator {
            "=" | "==" => matches_glob(&lhs.text(), rhs),
            "!=" => matches_glob(&lhs.text(), rhs).not(),
            "=~" => matches_regex(&lhs.text(), rhs),
            "<" | ">" | "-nt" | "-ot" | "-ef" => ConditionResult::Unknown,
            _ => self.compare_arithmetic_expressions(
                &lhs.text(),
                IntegerComparison::from_operator(operator)?,
                &rhs.text(),
            ),
        })
    }

    /// Evaluates two arithmetic expressions and compares their values, as `-eq` and `-lt` do.
    fn compare_arithmetic_expressions(
        &mut self,
        lhs: &PartialText,
        comparison: IntegerComparison,
        rhs: &PartialText,
    ) -> ConditionResult {
        // `&&` or `||` may skip this comparison, so any variable that an operand assigns becomes unknown.
        let assigns = |text: &PartialText| {
            text.may_contain('=')
                || text.as_known_str().is_some_and(|known| known.contains("++") || known.contains("--"))
        };
        if assigns(lhs) || assigns(rhs) {
            mark_assigned_variables_unknown(lhs, self.variables);
            mark_assigned_variables_unknown(rhs, self.variables);
            return ConditionResult::Unknown;
        }
        let lhs = evaluate_arithmetic(lhs, self.variables, Dialect::Bash);
        let rhs = evaluate_arithmetic(rhs, self.variables, Dialect::Bash);
        match (lhs, rhs) {
            (Some(lhs), Some(rhs)) => comparison.compare(lhs, rhs).into(),
            _ => ConditionResult::Unknown,
        }
    }
}

fn has_only_variable_name_characters(name: &str) -> bool {
    name.chars().all(|letter| letter.is_ascii_alphanumeric() || letter == '_')
}

fn matches_glob(text: &PartialText, pattern_word: &DoubleBracketWord) -> ConditionResult {
    let pattern = Pattern::new(&pattern_word.fragments, Dialect::Bash);
    match pattern.to_literal_string() {
        Some(literal) => evaluate_string_equality(text, &literal.into()),
        None => pattern.matches(text).into(),
    }
}

fn matches_regex(text: &PartialText, pattern_word: &DoubleBracketWord) -> ConditionResult {
    match compile_regex(pattern_word) {
        Some(regex) => regex.is_match(text).into(),
        None => ConditionResult::Unknown,
    }
}

fn compile_regex(word: &DoubleBracketWord) -> Option<Regex> {
    let mut expression = String::new();
    for fragment in &word.fragments {
        let known = fragment.text.as_known_str()?;
        for letter in known.chars() {
            if fragment.is_quoted && "\\^$.[]|()*+?{}".contains(letter) {
                expression.push('\\');
            }
            expression.push(letter);
        }
    }
    Regex::new(&expression, RegexSyntax::Extended)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::needs::Needs;
    use crate::shell::text::TextShape;
    use crate::shell::tools::arithmetic::tests::Set;
    use crate::shell::tools::test::tests::Files;

    /// Splits `condition` at spaces. A word in single quotes is quoted, and a word after `$` is the result of an
    /// expansion.
    fn parse_words(condition: &str) -> Vec<DoubleBracketWord> {
        let mut words = Vec::new();
        for word in condition.split(' ') {
            let unknown = |shape| ExpandedWordPart::from_unquoted_expansion(UnknownPiece::new(shape, Needs::Budget));
            let fragment = match word {
                "$Word" => unknown(TextShape::Word),
                "$Line" => unknown(TextShape::Line),
                _ => match (word.strip_prefix('\''), word.strip_prefix('$')) {
                    (Some(quoted), _) => ExpandedWordPart::from_quoted_text(quoted.trim_end_matches('\'')),
                    (_, Some(expanded)) => ExpandedWordPart::from_unquoted_expansion(expanded),
                    _ => ExpandedWordPart::from_unquoted_literal(word),
                },
            };
            let is_bare = !fragment.is_quoted && !fragment.is_expanded;
            words.push(DoubleBracketWord { fragments: vec![fragment], is_bare });
        }
        words
    }

    #[track_caller]
    fn assert_truth(condition: &str, expected: ConditionResult) {
        let mut variables = Set::default();
        variables.set("FIVE", Some(5));
        assert_eq!(
            evaluate_double_bracket_condition(&parse_words(condition), &Files, &mut variables),
            expected,
            "{condition}"
        );
    }

    #[test]
    fn evaluates_conditions() {
        assert_truth("-f /there && ! -d /there", ConditionResult::True);
        assert_truth("a == b || ( -n x && -z '' )", ConditionResult::True);
        assert_truth("$-f == -f", ConditionResult::True);
        assert_truth("redis-0 == redis-*", ConditionResult::True);
        assert_truth("redis-0 == 'redis-*'", ConditionResult::False);
        assert_truth("abc != a?c", ConditionResult::False);
        assert_truth("FIVE -eq 5", ConditionResult::True);
        assert_truth("$7 -gt FIVE+1", ConditionResult::True);
        assert_truth("-v FIVE", ConditionResult::True);
        assert_truth("-v SIX", ConditionResult::False);
        assert_truth("redis-12 =~ ^redis-[0-9]+$", ConditionResult::True);
        assert_truth("redis-x =~ -([0-9]+)$", ConditionResult::False);
        assert_truth("a.b =~ 'a.b'", ConditionResult::True);
        assert_truth("axb =~ 'a.b'", ConditionResult::False);
    }

    #[test]
    fn result_is_known_unless_it_depends_on_unknown_text() {
        assert_truth("$Word == '' || a == a", ConditionResult::True);
        assert_truth("$Line == '' && a == b", ConditionResult::False);
        assert_truth("$Word == ?*", ConditionResult::True);
        assert_truth("$Word =~ ,", ConditionResult::False);
        assert_truth("$Line -eq 5", ConditionResult::Unknown);
        assert_truth("a < b", ConditionResult::Unknown);
        assert_truth("a b c d", ConditionResult::Unknown);
    }
}
