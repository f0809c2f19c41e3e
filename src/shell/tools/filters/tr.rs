//! Simulates `tr` for sets of ASCII characters.

use super::options::FilterOptions;
use crate::needs::Needs;
use crate::shell::text::{PartialText, TextPiece, TextShape, UnknownPiece};
use crate::shell::tools::filtered::CommandOutput;
use crate::shell::tools::pattern::posix_class_ranges;

pub(super) fn simulate_tr(arguments: &[PartialText], input: &PartialText, needs: &Needs) -> Option<CommandOutput> {
    // The options of `tr` precede its character sets.
    let count = arguments
        .iter()
        .take_while(|word| word.known_prefix().starts_with('-') && word.as_known_str() != Some("-"))
        .count();
    let (words, sets) = arguments.split_at_checked(count)?;
    let options = FilterOptions::parse(words, "cCds", "", None)?;
    let is_complement = options.has_option('c') || options.has_option('C');
    let (first_set, second_set) = (sets.first()?.as_known_str()?, sets.get(1).map(PartialText::as_known_str));
    let first = expand_character_set(first_set)?;
    let second = match second_set {
        Some(second_set) => {
            let second = expand_character_set(second_set?)?;
            // The order of the characters in a class is unspecified, so only a conversion between the cases is certain.
            let are_cases = matches!((first_set, second_set?), ("[:lower:]", "[:upper:]") | ("[:upper:]", "[:lower:]"));
            let has_class = second_set?.contains("[:") || (first_set.contains("[:") && second.len() > 1);
            if has_class && !are_cases {
                return None;
            }
            Some(second)
        }
        None => None,
    };
    let table = match (second, options.has_option('d'), options.has_option('s')) {
        (None, true, false) => TranslationTable::for_deleting(&first, is_complement),
        (None, false, true) => TranslationTable::for_squeezing(&first, is_complement),
        (Some(second), false, squeezes) if !is_complement => {
            TranslationTable::for_translating(&first, &second, squeezes)?
        }
        _ => return None,
    };
    (sets.len() <= 2).then(|| CommandOutput::success(table.translate_text(input, needs)))
}

/// The translation, deletion or squeezing that `tr` applies to each character.
struct TranslationTable {
    /// The replacement of each ASCII character, indexed by its code; `None` if the character is deleted.
    ascii: Vec<Option<char>>,
    deletes_non_ascii: bool,
    /// For each ASCII code, true if a run of that character is squeezed into one, as by `tr -s`.
    squeezed: Vec<bool>,
    squeezes_non_ascii: bool,
}

impl TranslationTable {
    fn identity() -> Self {
        let ascii = ('\0'..='\u{7f}').map(Some).collect();
        Self { ascii, deletes_non_ascii: false, squeezed: vec![false; 128], squeezes_non_ascii: false }
    }

    fn for_deleting(set: &[char], is_complement: bool) -> Self {
        let mut table = Self::identity();
        table.deletes_non_ascii = is_complement;
        for replacement in &mut table.ascii {
            *replacement = replacement.filter(|letter| set.contains(letter) == is_complement);
        }
        table
    }

    fn for_squeezing(set: &[char], is_complement: bool) -> Self {
        let mut table = Self::identity();
        table.squeezes_non_ascii = is_complement;
        table.squeezed = ('\0'..='\u{7f}').map(|letter| set.contains(&letter) != is_complement).collect();
        table
    }

    fn for_translating(from_set: &[char], to_set: &[char], squeezes: bool) -> Option<Self> {
        let mut table = Self::identity();
        let last = *to_set.last()?;
        for (index, letter) in from_set.iter().enumerate() {
            let replacement = to_set.get(index).copied().unwrap_or(last);
            *table.ascii.get_mut(usize::try_from(u32::from(*letter)).ok()?)? = Some(replacement);
        }
        if squeezes {
            table.squeezed = ('\0'..='\u{7f}').map(|letter| to_set.contains(&letter)).collect();
        }
        Some(table)
    }

    fn translate_or_delete_char(&self, letter: char) -> Option<char> {
        match usize::try_from(u32::from(letter)).ok().and_then(|code| self.ascii.get(code)) {
            Some(replacement) => *replacement,
            None if self.deletes_non_ascii => None,
            None => Some(letter),
        }
    }

    fn squeezes_repeats_of(&self, letter: char) -> bool {
        let code = usize::try_from(u32::from(letter)).ok();
        code.and_then(|code| self.squeezed.get(code)).copied().unwrap_or(self.squeezes_non_ascii)
    }

    fn translate_text(&self, input: &PartialText, needs: &Needs) -> PartialText {
        let mut output = PartialText::default();
        let mut last = None;
        for piece in input.pieces() {
            match piece {
                TextPiece::Known(known) => {
                    let mut changed = String::with_capacity(known.len());
                    for letter in known.chars() {
                        // `tr` works on bytes, so it may squeeze equal bytes within one multi-byte character.
                        if !letter.is_ascii() && self.squeezes_non_ascii {
                            return PartialText::fully_unknown(needs.clone());
                        }
                        let Some(replacement) = self.translate_or_delete_char(letter) else { continue };
                        if last == Some(replacement) && self.squeezes_repeats_of(replacement) {
                            continue;
                        }
                        last = Some(replacement);
                        changed.push(replacement);
                    }
                    output.push_str(&changed);
                }
                TextPiece::Unknown(unknown) => {
                    let changed = self.translate_unknown_piece(unknown);
                    let Some(changed) = changed else { return PartialText::fully_unknown(needs.clone()) };
                    output.push_piece(&TextPiece::Unknown(changed));
                    last = None;
                }
            }
        }
        output
    }

    /// Returns the piece that `tr` makes of the `unknown` piece; `None` if that depends on the neighbouring characters.
    fn translate_unknown_piece(&self, unknown: &UnknownPiece) -> Option<UnknownPiece> {
        let letters = || ('\u{1}'..='\u{7f}').filter(|letter| unknown.shape.may_contain(*letter));
        let may_be_non_ascii = unknown.shape != TextShape::Word;
        if letters().any(|letter| self.squeezes_repeats_of(letter))
            || letters()
                .filter_map(|letter| self.translate_or_delete_char(letter))
                .any(|letter| self.squeezes_repeats_of(letter))
            || (may_be_non_ascii && self.squeezes_non_ascii)
        {
            return None;
        }
        let is_unchanged = letters().all(|letter| self.translate_or_delete_char(letter) == Some(letter))
            && !(may_be_non_ascii && self.deletes_non_ascii);
        if is_unchanged {
            return Some(unknown.clone());
        }
        let replacements: Option<String> = letters().map(|letter| self.translate_or_delete_char(letter)).collect();
        let is_word = unknown.shape == TextShape::Word
            && replacements.is_some_and(|replacements| {
                replacements.chars().all(|replacement| TextShape::Word.may_contain(replacement))
            })
            && !letters().any(|letter| {
                unknown.shape.may_begin_with(letter) && self.translate_or_delete_char(letter) == Some('-')
            });
        let shape = if is_word {
            TextShape::Word
        } else if letters().any(|letter| self.translate_or_delete_char(letter) == Some('\n')) {
            TextShape::Any
        } else if letters().any(|letter| self.translate_or_delete_char(letter).is_some_and(char::is_whitespace))
            || unknown.shape > TextShape::Line
        {
            TextShape::Line
        } else {
            unknown.shape.max(TextShape::Field)
        };
        Some(UnknownPiece::new(shape, unknown.needs.clone()))
    }
}

/// Expands a set of `tr` into its characters, in order; `None` if it has anything but ASCII characters, ranges, classes
/// and simple escapes.
fn expand_character_set(set: &str) -> Option<Vec<char>> {
    let mut letters = Vec::new();
    let mut rest = set;
    while !rest.is_empty() {
        if let Some(named) = rest.strip_prefix("[:") {
            let (name, after) = named.split_once(":]")?;
            let ranges = posix_class_ranges(name)?;
            letters.extend(ranges.iter().flat_map(|(first, last)| *first..=*last));
            rest = after;
            continue;
        }
        if rest.starts_with("[=") || (rest.starts_with('[') && rest.contains('*')) {
            return None;
        }
        let first = consume_char_or_escape(&mut rest)?;
        let range = rest.strip_prefix('-').filter(|after| !after.is_empty());
        let last = match range {
            Some(after) => {
                rest = after;
                consume_char_or_escape(&mut rest)?
            }
            None => first,
        };
        if first > last {
            return None;
        }
        letters.extend(first..=last);
    }
    (!letters.is_empty()).then_some(letters)
}

fn consume_char_or_escape(rest: &mut &str) -> Option<char> {
    let mut letters = rest.chars();
    let mut letter = letters.next().filter(char::is_ascii)?;
    if letter == '\\' {
        letter = match letters.next()? {
            'n' => '\n',
            't' => '\t',
            'r' => '\r',
            'f' => '\u{c}',
            'v' => '\u{b}',
            'a' => '\u{7}',
            'b' => '\u{8}',
            '\\' => '\\',
            '0'..='3' => return consume_octal_escape(rest),
            _ => return None,
        };
    }
    *rest = letters.as_str();
    Some(letter)
}

/// Parses an octal escape, such as `\012`, and advances `rest` past it; `None` if it is invalid or not ASCII.
fn consume_octal_escape(rest: &mut &str) -> Option<char> {
    let digits = rest.get(1..4)?;
    let code = u32::from_str_radix(digits, 8).ok()?;
    *rest = rest.get(4..)?;
    char::from_u32(code).filter(char::is_ascii)
}

#[cfg(test)]
mod tests {
    use super::super::tests::prints;
    use super::*;

    #[test]
    fn maps_and_deletes() {
        prints(&["tr", "a-z", "A-Z"], "abc\n", "ABC\n", Some(true));
        prints(&["tr", "[:upper:]", "[:lower:]"], "ABC\n", "abc\n", Some(true));
        prints(&["tr", "-d", "\\n\\r"], "a\r\nb\n", "ab", Some(true));
        prints(&["tr", ",", "\\n"], "a,b", "a\nb", Some(true));
        prints(&["tr", "-s", " "], "a   b", "a b", Some(true));
        prints(&["tr", "-cd", "[:alnum:]"], "a-é1\n", "a1", Some(true));
        prints(&["tr", "abc", "x"], "abcd", "xxxd", Some(true));
        prints(&["tr", "\\012", "_"], "a\n", "a_", Some(true));
        prints(&["tr", "z-a", "x"], "a", "<Any>", None);
        prints(&["tr", "-c", "a", "b"], "a", "<Any>", None);
    }

    #[test]
    fn derives_the_shape_of_unknown_pieces() {
        let unknown_text = |shape| PartialText::from(UnknownPiece::new(shape, Needs::Budget));
        prints(&["tr", ",", " "], unknown_text(TextShape::Word), "<Word>", Some(true));
        prints(&["tr", "A-Z", "a-z"], unknown_text(TextShape::Word), "<Word>", Some(true));
        prints(&["tr", "_", "-"], unknown_text(TextShape::Word), "<Field>", Some(true));
        prints(&["tr", "-d", "\\n"], unknown_text(TextShape::Any), "<Line>", Some(true));
        prints(&["tr", "-d", ":"], unknown_text(TextShape::Word), "<Field>", Some(true));
        prints(&["tr", "-s", " "], unknown_text(TextShape::Line), "<Any>", Some(true));
    }
}
