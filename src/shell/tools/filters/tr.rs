//! Simulates `tr` for sets of ASCII characters.

use super::options::Options;
use crate::needs::Needs;
use crate::shell::text::{Piece, Shape, Text, Unknown};
use crate::shell::tools::filtered::Filtered;
use crate::shell::tools::pattern::named_ranges;

pub(super) fn run(arguments: &[Text], input: &Text, needs: &Needs) -> Option<Filtered> {
    // The options of `tr` precede its character sets.
    let count =
        arguments.iter().take_while(|word| word.known_start().starts_with('-') && word.known() != Some("-")).count();
    let (words, sets) = arguments.split_at_checked(count)?;
    let options = Options::parse(words, "cCds", "", None)?;
    let is_complement = options.has('c') || options.has('C');
    let (first_set, second_set) = (sets.first()?.known()?, sets.get(1).map(Text::known));
    let first = read_set(first_set)?;
    let second = match second_set {
        Some(second_set) => {
            let second = read_set(second_set?)?;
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
    let table = match (second, options.has('d'), options.has('s')) {
        (None, true, false) => Table::deleting(&first, is_complement),
        (None, false, true) => Table::squeezing(&first, is_complement),
        (Some(second), false, squeezes) if !is_complement => Table::mapping(&first, &second, squeezes)?,
        _ => return None,
    };
    (sets.len() <= 2).then(|| Filtered::success(table.apply(input, needs)))
}

/// The translation, deletion or squeezing that `tr` applies to each character.
struct Table {
    /// The replacement of each ASCII character, indexed by its code; `None` if the character is deleted.
    ascii: Vec<Option<char>>,
    deletes_others: bool,
    /// For each ASCII code, true if a run of that character is squeezed into one, as by `tr -s`.
    squeezed: Vec<bool>,
    squeezes_others: bool,
}

impl Table {
    fn identity() -> Self {
        let ascii = ('\0'..='\u{7f}').map(Some).collect();
        Self { ascii, deletes_others: false, squeezed: vec![false; 128], squeezes_others: false }
    }

    fn deleting(set: &[char], is_complement: bool) -> Self {
        let mut table = Self::identity();
        table.deletes_others = is_complement;
        for replacement in &mut table.ascii {
            *replacement = replacement.filter(|letter| set.contains(letter) == is_complement);
        }
        table
    }

    fn squeezing(set: &[char], is_complement: bool) -> Self {
        let mut table = Self::identity();
        table.squeezes_others = is_complement;
        table.squeezed = ('\0'..='\u{7f}').map(|letter| set.contains(&letter) != is_complement).collect();
        table
    }

    fn mapping(from_set: &[char], to_set: &[char], squeezes: bool) -> Option<Self> {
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

    fn image(&self, letter: char) -> Option<char> {
        match usize::try_from(u32::from(letter)).ok().and_then(|code| self.ascii.get(code)) {
            Some(replacement) => *replacement,
            None if self.deletes_others => None,
            None => Some(letter),
        }
    }

    fn squeezes(&self, letter: char) -> bool {
        let code = usize::try_from(u32::from(letter)).ok();
        code.and_then(|code| self.squeezed.get(code)).copied().unwrap_or(self.squeezes_others)
    }

    fn apply(&self, input: &Text, needs: &Needs) -> Text {
        let mut output = Text::default();
        let mut last = None;
        for piece in input.pieces() {
            match piece {
                Piece::Known(known) => {
                    let mut changed = String::with_capacity(known.len());
                    for letter in known.chars() {
                        // `tr` works on bytes, so it may squeeze equal bytes within one multi-byte character.
                        if !letter.is_ascii() && self.squeezes_others {
                            return Text::any(needs.clone());
                        }
                        let Some(replacement) = self.image(letter) else { continue };
                        if last == Some(replacement) && self.squeezes(replacement) {
                            continue;
                        }
                        last = Some(replacement);
                        changed.push(replacement);
                    }
                    output.push_str(&changed);
                }
                Piece::Unknown(unknown) => {
                    let changed = self.apply_unseen(unknown);
                    let Some(changed) = changed else { return Text::any(needs.clone()) };
                    output.push_piece(&Piece::Unknown(changed));
                    last = None;
                }
            }
        }
        output
    }

    /// Returns the piece that `tr` makes of the `unknown` piece; `None` if that depends on the neighbouring characters.
    fn apply_unseen(&self, unknown: &Unknown) -> Option<Unknown> {
        let letters = || ('\u{1}'..='\u{7f}').filter(|letter| unknown.shape.may_hold(*letter));
        let may_be_non_ascii = unknown.shape != Shape::Word;
        if letters().any(|letter| self.squeezes(letter))
            || letters().filter_map(|letter| self.image(letter)).any(|letter| self.squeezes(letter))
            || (may_be_non_ascii && self.squeezes_others)
        {
            return None;
        }
        let is_unchanged =
            letters().all(|letter| self.image(letter) == Some(letter)) && !(may_be_non_ascii && self.deletes_others);
        if is_unchanged {
            return Some(unknown.clone());
        }
        let replacements: Option<String> = letters().map(|letter| self.image(letter)).collect();
        let is_word = unknown.shape == Shape::Word
            && replacements
                .is_some_and(|replacements| replacements.chars().all(|replacement| Shape::Word.may_hold(replacement)))
            && !letters().any(|letter| unknown.shape.may_begin_with(letter) && self.image(letter) == Some('-'));
        let shape = if is_word {
            Shape::Word
        } else if letters().any(|letter| self.image(letter) == Some('\n')) {
            Shape::Any
        } else if letters().any(|letter| self.image(letter).is_some_and(char::is_whitespace))
            || unknown.shape > Shape::Line
        {
            Shape::Line
        } else {
            unknown.shape.max(Shape::Field)
        };
        Some(Unknown::new(shape, unknown.needs.clone()))
    }
}

/// Expands a set of `tr` into its characters, in order; `None` if it has anything but ASCII characters, ranges, classes
/// and simple escapes.
fn read_set(set: &str) -> Option<Vec<char>> {
    let mut letters = Vec::new();
    let mut rest = set;
    while !rest.is_empty() {
        if let Some(named) = rest.strip_prefix("[:") {
            let (name, after) = named.split_once(":]")?;
            let ranges = named_ranges(name)?;
            letters.extend(ranges.iter().flat_map(|(first, last)| *first..=*last));
            rest = after;
            continue;
        }
        if rest.starts_with("[=") || (rest.starts_with('[') && rest.contains('*')) {
            return None;
        }
        let first = read_letter(&mut rest)?;
        let range = rest.strip_prefix('-').filter(|after| !after.is_empty());
        let last = match range {
            Some(after) => {
                rest = after;
                read_letter(&mut rest)?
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

fn read_letter(rest: &mut &str) -> Option<char> {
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
            '0'..='3' => return read_octal(rest),
            _ => return None,
        };
    }
    *rest = letters.as_str();
    Some(letter)
}

/// Parses and consumes an octal escape, such as `\012`.
fn read_octal(rest: &mut &str) -> Option<char> {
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
        let unknown_text = |shape| Text::from(Unknown::new(shape, Needs::Budget));
        prints(&["tr", ",", " "], unknown_text(Shape::Word), "<Word>", Some(true));
        prints(&["tr", "A-Z", "a-z"], unknown_text(Shape::Word), "<Word>", Some(true));
        prints(&["tr", "_", "-"], unknown_text(Shape::Word), "<Field>", Some(true));
        prints(&["tr", "-d", "\\n"], unknown_text(Shape::Any), "<Line>", Some(true));
        prints(&["tr", "-d", ":"], unknown_text(Shape::Word), "<Field>", Some(true));
        prints(&["tr", "-s", " "], unknown_text(Shape::Line), "<Any>", Some(true));
    }
}
