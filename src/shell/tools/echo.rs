//! Simulates `echo`. dash always interprets backslashes and accepts only `-n`; busybox and bash also accept `-e` and
//! `-E`, and interpret backslashes only with `-e`.

use crate::needs::Needs;
use crate::shell::dialect::Dialect;
use crate::shell::text::{PartialText, TextPiece, TextShape};
use crate::shell::tools::escape::{Escape, EscapeContext, parse_escape_with_length};
use crate::shell::tools::symbols::{Symbol, split_into_symbols};
use crate::shell::tools::unseen::{find_first_missing_input, make_unknown_text, replace_with_unknown_if_too_large};

/// Returns the output of `echo` with these arguments.
pub(crate) fn simulate_echo(arguments: &[PartialText], dialect: Dialect) -> PartialText {
    let needs = find_first_missing_input(arguments, &Needs::answer("which `echo` the shell has"));
    let Some(options) = EchoOptions::parse(arguments, dialect) else {
        // A single unknown argument is either printed as one line, or is an option and prints no line.
        let is_one_line = matches!(arguments, [word] if word.first_unknown_piece().is_some() && word.overall_shape() <= TextShape::Line);
        return make_unknown_text(if is_one_line { TextShape::Ended } else { TextShape::Any }, &needs);
    };
    let mut output =
        if options.may_be_printed { make_unknown_text(TextShape::Line, &needs) } else { PartialText::default() };
    let mut joined = PartialText::default();
    for (index, word) in arguments.iter().skip(options.count).enumerate() {
        joined.push_str(if index == 0 { "" } else { " " });
        joined.push_text(word);
    }
    if let Some(context) = options.backslash_rules_if_escapes_are_interpreted(dialect) {
        if append_unescaped_and_report_if_output_ends(&mut output, &joined, (context, dialect), &needs) {
            return replace_with_unknown_if_too_large(output, &needs);
        }
    } else {
        output.push_text(&joined);
    }
    match options.prints_newline {
        Some(true) => output.push_str("\n"),
        Some(false) => {}
        None => output.push_text(&make_unknown_text(TextShape::Any, &needs)),
    }
    replace_with_unknown_if_too_large(output, &needs)
}

/// The options at the start of the arguments of `echo`.
#[derive(Debug, Default)]
struct EchoOptions {
    count: usize,
    /// True if a shell that lacks these `echo` options, such as dash with `-e`, prints them as ordinary arguments.
    may_be_printed: bool,
    /// True if `echo` prints a trailing line break; `None` if the shells disagree.
    prints_newline: Option<bool>,
    interprets_escapes: bool,
}

impl EchoOptions {
    /// Parses the leading options of `echo`; `None` if it is uncertain which arguments are options.
    fn parse(arguments: &[PartialText], dialect: Dialect) -> Option<Self> {
        let mut options = Self { prints_newline: Some(true), ..Self::default() };
        for word in arguments {
            let Some(known) = word.as_known_str() else {
                if partly_unknown_word_may_be_echo_option(word) {
                    return None;
                }
                break;
            };
            let Some(letters) = parse_echo_option_letters(known) else { break };
            if letters.contains('E') {
                return None;
            }
            let shells_agree = dialect == Dialect::Bash || (known == "-n" && options.count == 0);
            options.may_be_printed |= !shells_agree;
            options.interprets_escapes |= letters.contains('e');
            if letters.contains('n') {
                options.prints_newline =
                    if shells_agree || options.prints_newline == Some(false) { Some(false) } else { None };
            }
            options.count += 1;
        }
        Some(options)
    }

    /// Returns the rules by which backslashes are interpreted; `None` if no shell of `dialect` interprets them.
    fn backslash_rules_if_escapes_are_interpreted(&self, dialect: Dialect) -> Option<EscapeContext> {
        match (self.interprets_escapes, dialect) {
            (true, _) => Some(EscapeContext::EchoWithEscapes),
            (false, Dialect::Posix) => Some(EscapeContext::PlainEcho),
            (false, Dialect::Bash) => None,
        }
    }
}

/// Returns the letters of `word` if it is `-n`, `-e`, `-E` or a combination, such as `-ne`.
fn parse_echo_option_letters(word: &str) -> Option<&str> {
    let letters = word.strip_prefix('-')?;
    (!letters.is_empty() && letters.chars().all(|letter| "neE".contains(letter))).then_some(letters)
}

/// Returns true if `word`, which has unknown pieces, may be an option of `echo`.
fn partly_unknown_word_may_be_echo_option(word: &PartialText) -> bool {
    let mut is_first = true;
    for piece in word.pieces() {
        if let TextPiece::Known(known) = piece {
            let letters = if is_first { known.strip_prefix('-') } else { Some(known.as_str()) };
            if !letters.is_some_and(|letters| {
                letters.chars().all(|letter| "neE".contains(letter) || !is_first && letter == '-')
            }) {
                return false;
            }
        }
        is_first = false;
    }
    // A `Token` is a password, which is assumed not to be an option.
    word.may_begin_with('-') && word.overall_shape() != TextShape::Token
}

/// Appends `text` to `output` and interprets its backslash escapes. Returns true if nothing may be appended afterwards,
/// because of `\c` or because the rest is unknown.
pub(crate) fn append_unescaped_and_report_if_output_ends(
    output: &mut PartialText,
    text: &PartialText,
    escape_rules: (EscapeContext, Dialect),
    needs: &Needs,
) -> bool {
    let (context, dialect) = escape_rules;
    let symbols = split_into_symbols(text);
    let mut rest = symbols.as_slice();
    let mut known = String::new();
    while let Some((symbol, after)) = rest.split_first() {
        rest = after;
        match symbol {
            Symbol::UnknownText(unknown) if unknown.shape != TextShape::Any => {
                output.push_str(&known);
                known.clear();
                output.push_piece(&TextPiece::Unknown(unknown.clone()));
            }
            Symbol::Char('\\') => {
                let (escape, count) = parse_escape_with_length(after, context, dialect);
                rest = after.get(count..).unwrap_or_default();
                match escape {
                    Escape::Char(letter) => known.push(letter),
                    Escape::Literal => {
                        known.push('\\');
                        known.extend(after.iter().take(count).filter_map(Symbol::known_char));
                    }
                    Escape::ShellDependent(shape) => {
                        output.push_str(&known);
                        known.clear();
                        output.push_text(&make_unknown_text(shape, needs));
                    }
                    Escape::Stop => {
                        output.push_str(&known);
                        return true;
                    }
                    Escape::RestUnknown => {
                        output.push_str(&known);
                        output.push_text(&make_unknown_text(TextShape::Any, needs));
                        return true;
                    }
                }
            }
            Symbol::Char(letter) => known.push(*letter),
            // This unknown piece may contain a backslash escape, so all output from here on is unknown.
            Symbol::UnknownText(_) => {
                output.push_str(&known);
                output.push_text(&make_unknown_text(TextShape::Any, needs));
                return true;
            }
        }
    }
    output.push_str(&known);
    false
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::shell::text::UnknownPiece;

    fn known_output(words: &[&str], dialect: Dialect) -> Option<String> {
        let words: Vec<PartialText> = words.iter().map(|word| PartialText::from(*word)).collect();
        simulate_echo(&words, dialect).as_known_str().map(str::to_owned)
    }

    #[test]
    fn prints_words() {
        for dialect in [Dialect::Posix, Dialect::Bash] {
            assert_eq!(known_output(&[], dialect).as_deref(), Some("\n"));
            assert_eq!(known_output(&["a", "b"], dialect).as_deref(), Some("a b\n"));
            assert_eq!(known_output(&["-n", "a"], dialect).as_deref(), Some("a"));
            assert_eq!(known_output(&["-x"], dialect).as_deref(), Some("-x\n"));
            assert_eq!(known_output(&["a", "-n"], dialect).as_deref(), Some("a -n\n"));
            assert_eq!(known_output(&["\\.\\ "], dialect).as_deref(), Some("\\.\\ \n"));
        }
    }

    #[test]
    fn output_is_unknown_if_shells_disagree() {
        assert_eq!(known_output(&["a\\nb"], Dialect::Bash).as_deref(), Some("a\\nb\n"));
        assert_eq!(known_output(&["-e", "a\\nb"], Dialect::Bash).as_deref(), Some("a\nb\n"));
        assert_eq!(known_output(&["a\\nb"], Dialect::Posix), None);
        assert_eq!(known_output(&["-n", "-n"], Dialect::Posix), None);
        assert_eq!(known_output(&["-eE", "a\\nb"], Dialect::Bash), None);
        let output = simulate_echo(&["-e".into(), "port 1\\nsave \"\"".into()], Dialect::Posix);
        assert!(matches!(output.pieces(), [TextPiece::Unknown(unknown), TextPiece::Known(known)]
            if unknown.shape == TextShape::Line && known == "port 1\nsave \"\"\n"));
    }

    #[test]
    fn keeps_unknown_pieces() {
        let unknown_text = |shape| PartialText::from(UnknownPiece::new(shape, Needs::Budget));
        let mut line = unknown_text(TextShape::Word);
        line.push_str("\n");
        assert_eq!(simulate_echo(&[unknown_text(TextShape::Word)], Dialect::Posix), line);
        assert_eq!(simulate_echo(&[unknown_text(TextShape::Line)], Dialect::Bash), unknown_text(TextShape::Ended));
        let output = simulate_echo(&["a".into(), unknown_text(TextShape::Line)], Dialect::Bash);
        assert_eq!((output.known_prefix(), output.known_suffix()), ("a ", "\n"));
        let output = simulate_echo(&["a".into(), unknown_text(TextShape::Line)], Dialect::Posix);
        assert_eq!((output.known_prefix(), output.known_suffix()), ("a ", "\n"));
        let output = simulate_echo(&["a".into(), unknown_text(TextShape::Any)], Dialect::Posix);
        assert_eq!((output.known_prefix(), output.known_suffix()), ("a ", ""));
    }
}
