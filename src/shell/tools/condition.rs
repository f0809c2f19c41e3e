//! Evaluates bash's conditional command, `[[ … ]]`.

use crate::shell::dialect::Dialect;
use crate::shell::text::{Text, Unknown};
use crate::shell::tools::arithmetic::{Value, Variables, evaluate, give_up};
use crate::shell::tools::pattern::{Fragment, Pattern, join_fragments};
use crate::shell::tools::regex::{Found, Regex, Syntax};
use crate::shell::tools::test::{FileTests, NumberOrder, equal, filled, unary};
use crate::shell::tools::truth::Truth;
use crate::shell::tools::unseen::shape_of_part;

/// The maximum nesting depth of parentheses and `!`.
const MAX_DEPTH: usize = 40;

/// An expanded word between `[[` and `]]`, where bash does neither field splitting nor pathname expansion.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ConditionWord {
    pub(crate) fragments: Vec<Fragment>,
    /// True if the word is an unquoted literal, and so can be an operator.
    pub(crate) is_bare: bool,
}

impl ConditionWord {
    fn text(&self) -> Text {
        join_fragments(&self.fragments)
    }

    fn is(&self, operator: &str) -> bool {
        self.is_bare && self.text().known() == Some(operator)
    }

    fn operator(&self) -> Option<String> {
        if self.is_bare { self.text().known().map(str::to_owned) } else { None }
    }
}

/// Evaluates the words between `[[` and `]]`.
pub(crate) fn evaluate_condition(
    words: &[ConditionWord],
    files: &dyn FileTests,
    variables: &mut dyn Variables,
) -> Truth {
    let mut reader = Reader { rest: words, files, variables, depth: 0 };
    match reader.any() {
        Some(truth) if reader.rest.is_empty() => truth,
        _ => Truth::Unknown,
    }
}

/// Returns the value of `BASH_REMATCH` after a lone `[[ text =~ regex ]]`: the match, then its groups; `None` if it is
/// unknown.
pub(crate) fn matched_groups(words: &[ConditionWord]) -> Option<Vec<Text>> {
    let [subject, operator, pattern] = words else { return None };
    if !operator.is("=~") {
        return None;
    }
    let (regex, text) = (regex_of(pattern)?, subject.text());
    let Some(known) = text.known() else {
        // Each group is a substring of the unknown text, or empty if the regex does not match.
        let part = Unknown::new(shape_of_part(&text), text.needs());
        return Some(vec![Text::from(part); regex.groups() + 1]);
    };
    let regex_match = match regex.find_at(known, 0) {
        Found::At(regex_match) => regex_match,
        Found::Nowhere => return Some(Vec::new()),
        Found::Unknown => return None,
    };
    let mut groups = vec![Text::from(known.get(regex_match.span.0..regex_match.span.1)?)];
    for group in regex_match.groups {
        let (start, end) = group?;
        groups.push(Text::from(known.get(start..end)?));
    }
    Some(groups)
}

struct Reader<'r> {
    rest: &'r [ConditionWord],
    files: &'r dyn FileTests,
    variables: &'r mut dyn Variables,
    depth: usize,
}

impl Reader<'_> {
    /// Evaluates `a || b`.
    fn any(&mut self) -> Option<Truth> {
        let mut truth = self.all()?;
        while self.take("||") {
            let rhs = self.all()?;
            truth = if truth == Truth::True { truth } else { truth.or(rhs) };
        }
        Some(truth)
    }

    /// Evaluates `a && b`.
    fn all(&mut self) -> Option<Truth> {
        let mut truth = self.term()?;
        while self.take("&&") {
            let rhs = self.term()?;
            truth = if truth == Truth::False { truth } else { truth.and(rhs) };
        }
        Some(truth)
    }

    fn term(&mut self) -> Option<Truth> {
        if self.depth > MAX_DEPTH {
            return None;
        }
        self.depth += 1;
        let truth = if self.take("!") {
            self.term().map(Truth::not)
        } else if self.take("(") {
            let truth = self.any()?;
            self.take(")").then_some(truth)
        } else {
            self.comparison()
        };
        self.depth -= 1;
        truth
    }

    fn take(&mut self, operator: &str) -> bool {
        match self.rest {
            [first, rest @ ..] if first.is(operator) => {
                self.rest = rest;
                true
            }
            _ => false,
        }
    }

    fn comparison(&mut self) -> Option<Truth> {
        let is_end = |word: &ConditionWord| ["&&", "||", ")"].iter().any(|operator| word.is(operator));
        let (truth, rest) = match self.rest {
            [word, rest @ ..] if rest.first().is_none_or(is_end) => (filled(&word.text()), rest),
            [operator, word, rest @ ..] if rest.first().is_none_or(is_end) => {
                (self.unary(&operator.operator()?, word), rest)
            }
            [lhs, operator, rhs, rest @ ..] => (self.binary(lhs, &operator.operator()?, rhs)?, rest),
            _ => return None,
        };
        self.rest = rest;
        Some(truth)
    }

    fn unary(&self, operator: &str, word: &ConditionWord) -> Truth {
        let text = word.text();
        if operator != "-v" {
            return unary(operator, &text, self.files).unwrap_or(Truth::Unknown);
        }
        match text.known().filter(|name| is_variable_name(name)).map(|name| self.variables.get(name)) {
            Some(Value::Set(_)) => Truth::True,
            Some(Value::Unset) => Truth::False,
            _ => Truth::Unknown,
        }
    }

    fn binary(&mut self, lhs: &ConditionWord, operator: &str, rhs: &ConditionWord) -> Option<Truth> {
        Some(match operator {
            "=" | "==" => matches(&lhs.text(), rhs),
            "!=" => matches(&lhs.text(), rhs).not(),
            "=~" => matches_regex(&lhs.text(), rhs),
            "<" | ">" | "-nt" | "-ot" | "-ef" => Truth::Unknown,
            _ => self.compare(&lhs.text(), NumberOrder::of(operator)?, &rhs.text()),
        })
    }

    /// Evaluates two arithmetic expressions and compares their values, as `-eq` and `-lt` do.
    fn compare(&mut self, lhs: &Text, order: NumberOrder, rhs: &Text) -> Truth {
        // `&&` or `||` may skip this comparison, so any variable that an operand assigns becomes unknown.
        let assigns = |text: &Text| {
            text.may_hold('=') || text.known().is_some_and(|known| known.contains("++") || known.contains("--"))
        };
        if assigns(lhs) || assigns(rhs) {
            give_up(lhs, self.variables);
            give_up(rhs, self.variables);
            return Truth::Unknown;
        }
        let lhs = evaluate(lhs, self.variables, Dialect::Bash);
        let rhs = evaluate(rhs, self.variables, Dialect::Bash);
        match (lhs, rhs) {
            (Some(lhs), Some(rhs)) => order.holds(lhs, rhs).into(),
            _ => Truth::Unknown,
        }
    }
}

fn is_variable_name(name: &str) -> bool {
    name.chars().all(|letter| letter.is_ascii_alphanumeric() || letter == '_')
}

fn matches(text: &Text, pattern_word: &ConditionWord) -> Truth {
    let pattern = Pattern::new(&pattern_word.fragments, Dialect::Bash);
    match pattern.literal() {
        Some(literal) => equal(text, &literal.into()),
        None => pattern.matches(text).into(),
    }
}

fn matches_regex(text: &Text, pattern_word: &ConditionWord) -> Truth {
    match regex_of(pattern_word) {
        Some(regex) => regex.is_match(text).into(),
        None => Truth::Unknown,
    }
}

fn regex_of(word: &ConditionWord) -> Option<Regex> {
    let mut expression = String::new();
    for fragment in &word.fragments {
        let known = fragment.text.known()?;
        for letter in known.chars() {
            if fragment.is_quoted && "\\^$.[]|()*+?{}".contains(letter) {
                expression.push('\\');
            }
            expression.push(letter);
        }
    }
    Regex::new(&expression, Syntax::Extended)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::needs::Needs;
    use crate::shell::text::Shape;
    use crate::shell::tools::arithmetic::tests::Set;
    use crate::shell::tools::test::tests::Files;

    /// Splits `condition` at spaces. A word in single quotes is quoted, and a word after `$` is the result of an
    /// expansion.
    fn parse_words(condition: &str) -> Vec<ConditionWord> {
        let mut words = Vec::new();
        for word in condition.split(' ') {
            let unknown = |shape| Fragment::expanded(Unknown::new(shape, Needs::Budget));
            let fragment = match word {
                "$Word" => unknown(Shape::Word),
                "$Line" => unknown(Shape::Line),
                _ => match (word.strip_prefix('\''), word.strip_prefix('$')) {
                    (Some(quoted), _) => Fragment::quoted(quoted.trim_end_matches('\'')),
                    (_, Some(expanded)) => Fragment::expanded(expanded),
                    _ => Fragment::bare(word),
                },
            };
            let is_bare = !fragment.is_quoted && !fragment.is_expanded;
            words.push(ConditionWord { fragments: vec![fragment], is_bare });
        }
        words
    }

    #[track_caller]
    fn assert_truth(condition: &str, expected: Truth) {
        let mut variables = Set::default();
        variables.set("FIVE", Some(5));
        assert_eq!(evaluate_condition(&parse_words(condition), &Files, &mut variables), expected, "{condition}");
    }

    #[test]
    fn evaluates_conditions() {
        assert_truth("-f /there && ! -d /there", Truth::True);
        assert_truth("a == b || ( -n x && -z '' )", Truth::True);
        assert_truth("$-f == -f", Truth::True);
        assert_truth("redis-0 == redis-*", Truth::True);
        assert_truth("redis-0 == 'redis-*'", Truth::False);
        assert_truth("abc != a?c", Truth::False);
        assert_truth("FIVE -eq 5", Truth::True);
        assert_truth("$7 -gt FIVE+1", Truth::True);
        assert_truth("-v FIVE", Truth::True);
        assert_truth("-v SIX", Truth::False);
        assert_truth("redis-12 =~ ^redis-[0-9]+$", Truth::True);
        assert_truth("redis-x =~ -([0-9]+)$", Truth::False);
        assert_truth("a.b =~ 'a.b'", Truth::True);
        assert_truth("axb =~ 'a.b'", Truth::False);
    }

    #[test]
    fn result_is_known_unless_it_depends_on_unknown_text() {
        assert_truth("$Word == '' || a == a", Truth::True);
        assert_truth("$Line == '' && a == b", Truth::False);
        assert_truth("$Word == ?*", Truth::True);
        assert_truth("$Word =~ ,", Truth::False);
        assert_truth("$Line -eq 5", Truth::Unknown);
        assert_truth("a < b", Truth::Unknown);
        assert_truth("a b c d", Truth::Unknown);
    }
}
