//! Simulates `envsubst` of GNU gettext.

use std::collections::BTreeSet;

use crate::needs::Needs;
use crate::shell::text::{PartialText, TextPiece, TextShape};
use crate::shell::tools::filtered::CommandOutput;
use crate::shell::tools::symbols::{Symbol, split_into_symbols};
use crate::shell::tools::unseen::{MAX_OUTPUT, find_first_missing_input, make_unknown_text};

/// Returns `input` with `$NAME` and `${NAME}` replaced by the values of exported variables; an unset variable is empty.
/// If there is an argument, only the variables that it names are replaced.
pub(crate) fn simulate_envsubst(
    arguments: &[PartialText],
    input: &PartialText,
    look_up_variable: &dyn Fn(&str) -> Option<PartialText>,
) -> CommandOutput {
    let needs = find_first_missing_input(arguments.iter().chain([input]), &Needs::answer("what `envsubst` prints"));
    let names = match arguments {
        [] => None,
        [names] if !names.may_begin_with('-') => match names.as_known_str() {
            Some(names) => Some(list_referenced_variables(names)),
            None => return CommandOutput::unknown(&needs),
        },
        _ => return CommandOutput::unknown(&needs),
    };
    let symbols = split_into_symbols(input);
    let mut rest = symbols.as_slice();
    let mut output = PartialText::default();
    let mut size = 0;
    while let Some((symbol, following)) = rest.split_first() {
        rest = following;
        match symbol {
            Symbol::Char('$') => match parse_variable_reference(following) {
                VariableReference::Name(name, after) if names.as_ref().is_none_or(|names| names.contains(&name)) => {
                    let value = look_up_variable(&name).unwrap_or_default();
                    size += value.size_in_bytes();
                    if size > MAX_OUTPUT {
                        return CommandOutput::unknown(&needs);
                    }
                    output.push_text(&value);
                    rest = after;
                }
                VariableReference::Name(..) | VariableReference::NoName => output.push_str("$"),
                VariableReference::Unknown => return append_unknown_text_and_succeed(output, &needs),
            },
            Symbol::Char(_) => {
                let end = rest.iter().position(|symbol| !matches!(symbol, Symbol::Char(letter) if *letter != '$'));
                let (plain, after) = rest.split_at_checked(end.unwrap_or(rest.len())).unwrap_or((rest, &[]));
                let known: String = [symbol].into_iter().chain(plain).filter_map(Symbol::known_char).collect();
                output.push_str(&known);
                rest = after;
            }
            Symbol::UnknownText(unknown) if unknown.shape <= TextShape::Token => {
                output.push_piece(&TextPiece::Unknown(unknown.clone()));
            }
            // The unknown piece may contain a `$` and the start of a variable name.
            Symbol::UnknownText(_) => return append_unknown_text_and_succeed(output, &needs),
        }
    }
    CommandOutput::success(output)
}

fn append_unknown_text_and_succeed(mut output: PartialText, needs: &Needs) -> CommandOutput {
    output.push_text(&make_unknown_text(TextShape::Any, needs));
    CommandOutput::success(output)
}

/// The result of parsing the text after a `$` as a variable name.
enum VariableReference<'s> {
    Name(String, &'s [Symbol]),
    NoName,
    Unknown,
}

fn parse_variable_reference(after_dollar: &[Symbol]) -> VariableReference<'_> {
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
        ([Symbol::UnknownText(_), ..], _) => VariableReference::Unknown,
        _ if name.is_empty() => VariableReference::NoName,
        ([Symbol::Char('}'), following @ ..], true) => VariableReference::Name(name, following),
        (_, true) => VariableReference::NoName,
        (rest, false) => VariableReference::Name(name, rest),
    }
}

fn list_referenced_variables(shell_format: &str) -> BTreeSet<String> {
    let symbols = split_into_symbols(&shell_format.into());
    let mut rest = symbols.as_slice();
    let mut names = BTreeSet::new();
    while let Some((symbol, following)) = rest.split_first() {
        rest = following;
        if *symbol == Symbol::Char('$')
            && let VariableReference::Name(name, after) = parse_variable_reference(following)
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
    use crate::shell::text::UnknownPiece;

    fn run_with_sample_variables(arguments: &[&str], input: impl Into<PartialText>) -> PartialText {
        let arguments: Vec<PartialText> = arguments.iter().map(|word| PartialText::from(*word)).collect();
        let variables = |name: &str| match name {
            "PORT" => Some("6379".into()),
            "PASSWORD" => Some(UnknownPiece::new(TextShape::Line, Needs::Budget).into()),
            _ => None,
        };
        simulate_envsubst(&arguments, &input.into(), &variables).output
    }

    #[test]
    fn substitutes_variables() {
        assert_eq!(run_with_sample_variables(&[], "port $PORT\n").as_known_str(), Some("port 6379\n"));
        assert_eq!(
            run_with_sample_variables(&[], "${PORT}0 $ $5 ${X ${UNSET}").as_known_str(),
            Some("63790 $ $5 ${X ")
        );
        assert_eq!(run_with_sample_variables(&["$PORT"], "$PORT $OTHER").as_known_str(), Some("6379 $OTHER"));
        let text = run_with_sample_variables(&[], "requirepass $PASSWORD\n");
        assert_eq!((text.known_prefix(), text.known_suffix()), ("requirepass ", "\n"));
    }

    #[test]
    fn output_is_unknown_after_a_piece_that_may_contain_a_dollar() {
        let mut input = PartialText::from("port $PORT\n");
        input.push_text(&UnknownPiece::new(TextShape::Line, Needs::Budget).into());
        input.push_str(" $PORT");
        let text = run_with_sample_variables(&[], input);
        assert_eq!((text.known_prefix(), text.known_suffix()), ("port 6379\n", ""));
    }
}
