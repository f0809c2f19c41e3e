//! Turns the CEL parser's syntax errors into messages that help the expression's author.

use super::compile_error::{CompileError, TextPosition};

/// Converts the parser's first error to a `CompileError`. `example_field` is a path that the message may show in
/// `has(…)`.
pub(crate) fn explain_syntax_error(text: &str, errors: &cel::ParseErrors, example_field: &str) -> CompileError {
    let Some(error) = errors.errors.first() else { return CompileError::without_position("it can't be read") };
    let parser_message = error.msg.lines().next().unwrap_or_default();
    let parser_message = parser_message.strip_prefix("Syntax error: ").unwrap_or(parser_message);
    // The parser appends a list of all tokens that it expected, which is dropped as unhelpful.
    let parser_message = parser_message.split(" expecting ").next().unwrap_or_default().trim();
    let number = |number: isize| usize::try_from(number).ok().filter(|number| *number > 0);
    let at = number(error.pos.0).zip(number(error.pos.1.max(1)));
    let at = at.and_then(|(line, column)| TextPosition::from_line_and_column(text, line, column));
    let text_before_error: String = text.chars().take(at.map_or(0, |place| place.characters)).collect();
    CompileError {
        at,
        what: format!("not valid CEL: {}", rephrase_parser_message(parser_message, &text_before_error, example_field)),
    }
}

fn rephrase_parser_message(parser_message: &str, text_before_error: &str, example_field: &str) -> String {
    if parser_message.contains("Recursion limit") {
        return "it is nested too deep".to_owned();
    }
    if parser_message.contains("invalid argument to has()") {
        return format!("has() takes a field, such as has({example_field})");
    }
    if parser_message.contains("unsupported syntax '.?'") {
        return "there are no optional values; ask with has(…) before".to_owned();
    }
    if let Some(rest) = parser_message.strip_prefix("token recognition error at: '") {
        return match rest.chars().next() {
            Some('=') if rest.starts_with("=~") => {
                "no pattern is taken; write startsWith, endsWith or contains".to_owned()
            }
            Some('=') => "`=` compares nothing; write `==`".to_owned(),
            Some('&') => "for `&`, write `&&`".to_owned(),
            Some('|') => "for `|`, write `||`".to_owned(),
            Some('\'' | '"') => "the text that starts here does not end; close its quote".to_owned(),
            _ => format!("`{}` has no meaning here", rest.trim_end_matches('\'').trim()),
        };
    }
    let inputs = ["mismatched input ", "extraneous input ", "no viable alternative at input "];
    // This extracts the offending token, such as `x` from "mismatched input 'x'".
    let input =
        inputs.iter().find_map(|prefix| parser_message.strip_prefix(prefix)).map(|rest| rest.trim_matches('\''));
    let word_before = text_before_error.split_whitespace().last().unwrap_or_default();
    match (input, word_before) {
        (Some("and"), _) => "for `and`, write `&&`".to_owned(),
        (Some("or"), _) => "for `or`, write `||`".to_owned(),
        (Some(_), "not") => "for `not`, write `!`".to_owned(),
        (Some("<EOF>"), _) => "unexpected end of expression".to_owned(),
        (Some(input), _) => format!("unexpected `{input}`"),
        _ => match parser_message.strip_prefix("missing '").and_then(|rest| rest.split('\'').next()) {
            Some(missing) => format!("`{missing}` is missing here"),
            None => parser_message.replace("<EOF>", "end"),
        },
    }
}
