//! Simulates `envsubst` of GNU gettext.

use std::collections::BTreeSet;

use crate::needs::Needs;
use crate::shell::text::{Piece, Shape, Text};
use crate::shell::tools::filtered::Filtered;
use crate::shell::tools::symbols::{Symbol, symbols_of};
use crate::shell::tools::unseen::{MAX_OUTPUT, needs_of, unseen};

/// Returns `input` with `$NAME` and `${NAME}` replaced by the values of exported variables; an unset variable is empty.
/// If there is an argument, only the variables that it names are replaced.
pub(crate) fn envsubst(arguments: &[Text], input: &Text, look_up_variable: &dyn Fn(&str) -> Option<Text>) -> Filtered {
    let needs = needs_of(arguments.iter().chain([input]), &Needs::answer("what `envsubst` prints"));
    let names = match arguments {
        [] => None,
        [names] if !names.may_begin_with('-') => match names.known() {
            Some(names) => Some(names_in(names)),
            None => return Filtered::unknown(&needs),
        },
        _ => return Filtered::unknown(&needs),
    };
    let symbols = symbols_of(input);
    let mut rest = symbols.as_slice();
    let mut output = Text::default();
    let mut size = 0;
    while let Some((symbol, following)) = rest.split_first() {
        rest = following;
        match symbol {
            Symbol::Char('$') => match read_name(following) {
                Read::Name(name, after) if names.as_ref().is_none_or(|names| names.contains(&name)) => {
                    let value = look_up_variable(&name).unwrap_or_default();
                    size += value.size();
                    if size > MAX_OUTPUT {
                        return Filtered::unknown(&needs);
                    }
                    output.push(&value);
                    rest = after;
                }
                Read::Name(..) | Read::Nothing => output.push_str("$"),
                Read::Unknown => return end_with_unknown(output, &needs),
            },
            Symbol::Char(_) => {
                let end = rest.iter().position(|symbol| !matches!(symbol, Symbol::Char(letter) if *letter != '$'));
                let (plain, after) = rest.split_at_checked(end.unwrap_or(rest.len())).unwrap_or((rest, &[]));
                let known: String = [symbol].into_iter().chain(plain).filter_map(Symbol::letter).collect();
                output.push_str(&known);
                rest = after;
            }
            Symbol::Run(unknown) if unknown.shape <= Shape::Token => {
                output.push_piece(&Piece::Unknown(unknown.clone()));
            }
            // The unknown piece may contain a `$` and the start of a variable name.
            Symbol::Run(_) => return end_with_unknown(output, &needs),
        }
    }
    Filtered::success(output)
}

fn end_with_unknown(mut output: Text, needs: &Needs) -> Filtered {
    output.push(&unseen(Shape::Any, needs));
    Filtered::success(output)
}

/// The result of parsing the text after a `$` as a variable name.
enum Read<'s> {
    Name(String, &'s [Symbol]),
    Nothing,
    Unknown,
}

fn read_name(after_dollar: &[Symbol]) -> Read<'_> {
    let (is_braced, after_dollar) = match after_dollar {
        [Symbol::Char('{'), rest @ ..] => (true, rest),
        _ => (false, after_dollar),
    };
    let mut name = String::new();
    let mut rest = after_dollar;
    while let [Symbol::Char(letter), following @ ..] = rest {
        let is_part = letter.is_ascii_alphabetic() || *letter == '_' || (!name.is_empty() && letter.is_ascii_digit());
        if !is_part {
            break;
        }
        name.push(*letter);
        rest = following;
    }
    match (rest, is_braced) {
        ([Symbol::Run(_), ..], _) => Read::Unknown,
        _ if name.is_empty() => Read::Nothing,
        ([Symbol::Char('}'), following @ ..], true) => Read::Name(name, following),
        (_, true) => Read::Nothing,
        (rest, false) => Read::Name(name, rest),
    }
}

fn names_in(shell_format: &str) -> BTreeSet<String> {
    let symbols = symbols_of(&shell_format.into());
    let mut rest = symbols.as_slice();
    let mut names = BTreeSet::new();
    while let Some((symbol, following)) = rest.split_first() {
        rest = following;
        if *symbol == Symbol::Char('$')
            && let Read::Name(name, after) = read_name(following)
        {
            names.insert(name);
            rest = after;
        }
    }
    names
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::shell::text::Unknown;

    fn run_with_sample_variables(arguments: &[&str], input: impl Into<Text>) -> Text {
        let arguments: Vec<Text> = arguments.iter().map(|word| Text::from(*word)).collect();
        let variables = |name: &str| match name {
            "PORT" => Some("6379".into()),
            "PASSWORD" => Some(Unknown::new(Shape::Line, Needs::Budget).into()),
            _ => None,
        };
        envsubst(&arguments, &input.into(), &variables).output
    }

    #[test]
    fn substitutes_variables() {
        assert_eq!(run_with_sample_variables(&[], "port $PORT\n").known(), Some("port 6379\n"));
        assert_eq!(run_with_sample_variables(&[], "${PORT}0 $ $5 ${X ${UNSET}").known(), Some("63790 $ $5 ${X "));
        assert_eq!(run_with_sample_variables(&["$PORT"], "$PORT $OTHER").known(), Some("6379 $OTHER"));
        let text = run_with_sample_variables(&[], "requirepass $PASSWORD\n");
        assert_eq!((text.known_start(), text.known_end()), ("requirepass ", "\n"));
    }

    #[test]
    fn output_is_unknown_after_a_piece_that_may_contain_a_dollar() {
        let mut input = Text::from("port $PORT\n");
        input.push(&Unknown::new(Shape::Line, Needs::Budget).into());
        input.push_str(" $PORT");
        let text = run_with_sample_variables(&[], input);
        assert_eq!((text.known_start(), text.known_end()), ("port 6379\n", ""));
    }
}
