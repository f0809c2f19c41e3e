//! Simulates `echo`. dash always interprets backslashes and accepts only `-n`; busybox and bash also accept `-e` and
//! `-E`, and interpret backslashes only with `-e`.

use crate::needs::Needs;
use crate::shell::dialect::Dialect;
use crate::shell::text::{Piece, Shape, Text};
use crate::shell::tools::escape::{Escape, Place, read_escape};
use crate::shell::tools::symbols::{Symbol, symbols_of};
use crate::shell::tools::unseen::{bounded, needs_of, unseen};

/// Returns the output of `echo` with these arguments.
pub(crate) fn echo(arguments: &[Text], dialect: Dialect) -> Text {
    let needs = needs_of(arguments, &Needs::answer("which `echo` the shell has"));
    let Some(options) = Options::parse(arguments, dialect) else {
        // A single unknown argument is either printed as one line, or is an option and prints no line.
        let is_one_line = matches!(arguments, [word] if word.unknown().is_some() && word.shape() <= Shape::Line);
        return unseen(if is_one_line { Shape::Ended } else { Shape::Any }, &needs);
    };
    let mut output = if options.may_be_words { unseen(Shape::Line, &needs) } else { Text::default() };
    let mut joined = Text::default();
    for (index, word) in arguments.iter().skip(options.count).enumerate() {
        joined.push_str(if index == 0 { "" } else { " " });
        joined.push(word);
    }
    if let Some(context) = options.place(dialect) {
        if push_read(&mut output, &joined, (context, dialect), &needs) {
            return bounded(output, &needs);
        }
    } else {
        output.push(&joined);
    }
    match options.newline {
        Some(true) => output.push_str("\n"),
        Some(false) => {}
        None => output.push(&unseen(Shape::Any, &needs)),
    }
    bounded(output, &needs)
}

/// The options at the start of the arguments of `echo`.
#[derive(Debug, Default)]
struct Options {
    count: usize,
    /// True if some shell prints the options as ordinary arguments.
    may_be_words: bool,
    /// True if `echo` prints a trailing line break; `None` if the shells disagree.
    newline: Option<bool>,
    reads_backslashes: bool,
}

impl Options {
    /// Parses the leading options of `echo`; `None` if it is uncertain which arguments are options.
    fn parse(arguments: &[Text], dialect: Dialect) -> Option<Self> {
        let mut options = Self { newline: Some(true), ..Self::default() };
        for word in arguments {
            let Some(known) = word.known() else {
                if may_be_option(word) {
                    return None;
                }
                break;
            };
            let Some(letters) = option_letters(known) else { break };
            if letters.contains('E') {
                return None;
            }
            let shells_agree = dialect == Dialect::Bash || (known == "-n" && options.count == 0);
            options.may_be_words |= !shells_agree;
            options.reads_backslashes |= letters.contains('e');
            if letters.contains('n') {
                options.newline = if shells_agree || options.newline == Some(false) { Some(false) } else { None };
            }
            options.count += 1;
        }
        Some(options)
    }

    /// Returns the rules by which backslashes are interpreted; `None` if no shell of `dialect` interprets them.
    fn place(&self, dialect: Dialect) -> Option<Place> {
        match (self.reads_backslashes, dialect) {
            (true, _) => Some(Place::Echo),
            (false, Dialect::Posix) => Some(Place::EchoOfDash),
            (false, Dialect::Bash) => None,
        }
    }
}

/// Returns the letters of `word` if it is `-n`, `-e`, `-E` or a combination, such as `-ne`.
fn option_letters(word: &str) -> Option<&str> {
    let letters = word.strip_prefix('-')?;
    (!letters.is_empty() && letters.chars().all(|letter| "neE".contains(letter))).then_some(letters)
}

/// Returns true if `word`, which has unknown pieces, may be an option of `echo`.
fn may_be_option(word: &Text) -> bool {
    let mut is_first = true;
    for piece in word.pieces() {
        if let Piece::Known(known) = piece {
            let letters = if is_first { known.strip_prefix('-') } else { Some(known.as_str()) };
            if !letters.is_some_and(|letters| {
                letters.chars().all(|letter| "neE".contains(letter) || !is_first && letter == '-')
            }) {
                return false;
            }
        }
        is_first = false;
    }
    word.may_begin_with('-') && word.shape() != Shape::Token // A `Token` is a password, which is assumed not to be `-n`.
}

/// Appends `text` to `output` and interprets its backslash escapes. Returns true if nothing may be appended afterwards,
/// because of `\c` or because the rest is unknown.
pub(crate) fn push_read(output: &mut Text, text: &Text, escape_rules: (Place, Dialect), needs: &Needs) -> bool {
    let (context, dialect) = escape_rules;
    let symbols = symbols_of(text);
    let mut rest = symbols.as_slice();
    let mut known = String::new();
    while let Some((symbol, after)) = rest.split_first() {
        rest = after;
        match symbol {
            Symbol::Run(unknown) if unknown.shape != Shape::Any => {
                output.push_str(&known);
                known.clear();
                output.push_piece(&Piece::Unknown(unknown.clone()));
            }
            Symbol::Char('\\') => {
                let (escape, count) = read_escape(after, context, dialect);
                rest = after.get(count..).unwrap_or_default();
                match escape {
                    Escape::Char(letter) => known.push(letter),
                    Escape::Itself => {
                        known.push('\\');
                        known.extend(after.iter().take(count).filter_map(Symbol::letter));
                    }
                    Escape::Unsure(shape) => {
                        output.push_str(&known);
                        known.clear();
                        output.push(&unseen(shape, needs));
                    }
                    Escape::Stop => {
                        output.push_str(&known);
                        return true;
                    }
                    Escape::Lost => {
                        output.push_str(&known);
                        output.push(&unseen(Shape::Any, needs));
                        return true;
                    }
                }
            }
            Symbol::Char(letter) => known.push(*letter),
            // The unknown piece may contain a backslash.
            Symbol::Run(_) => {
                output.push_str(&known);
                output.push(&unseen(Shape::Any, needs));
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
    use crate::shell::text::Unknown;

    fn known_output(words: &[&str], dialect: Dialect) -> Option<String> {
        let words: Vec<Text> = words.iter().map(|word| Text::from(*word)).collect();
        echo(&words, dialect).known().map(str::to_owned)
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
        let output = echo(&["-e".into(), "port 1\\nsave \"\"".into()], Dialect::Posix);
        assert!(matches!(output.pieces(), [Piece::Unknown(unknown), Piece::Known(known)]
            if unknown.shape == Shape::Line && known == "port 1\nsave \"\"\n"));
    }

    #[test]
    fn keeps_unknown_pieces() {
        let unknown_text = |shape| Text::from(Unknown::new(shape, Needs::Budget));
        let mut line = unknown_text(Shape::Word);
        line.push_str("\n");
        assert_eq!(echo(&[unknown_text(Shape::Word)], Dialect::Posix), line);
        assert_eq!(echo(&[unknown_text(Shape::Line)], Dialect::Bash), unknown_text(Shape::Ended));
        let output = echo(&["a".into(), unknown_text(Shape::Line)], Dialect::Bash);
        assert_eq!((output.known_start(), output.known_end()), ("a ", "\n"));
        let output = echo(&["a".into(), unknown_text(Shape::Line)], Dialect::Posix);
        assert_eq!((output.known_start(), output.known_end()), ("a ", "\n"));
        let output = echo(&["a".into(), unknown_text(Shape::Any)], Dialect::Posix);
        assert_eq!((output.known_start(), output.known_end()), ("a ", ""));
    }
}
