//! Parses a command's short options as `getopt` does: in any order, before and between the operands.

use crate::shell::text::PartialText;

/// The parsed short options and operands of a filter, such as `grep` or `cut`.
#[derive(Debug, Default)]
pub(super) struct FilterOptions {
    /// Each option's letter and value, in order. The value of a flag is empty.
    pub(super) letters: Vec<(char, PartialText)>,
    /// The indices of the arguments that are operands, not options.
    pub(super) operand_indices: Vec<usize>,
}

/// The argument that contains the value of an option.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum OptionValuePosition {
    /// The value is in the same word as the option, or the option takes no value.
    SameWord,
    NextWord,
}

impl FilterOptions {
    /// Parses `arguments`; `None` if an argument may be an unsupported option. The letters in `flag_letters` take no
    /// value, and those in `value_letters` take one. `number_letter` is the option that a bare number such as `-5`
    /// sets.
    pub(super) fn parse(
        arguments: &[PartialText],
        flag_letters: &str,
        value_letters: &str,
        number_letter: Option<char>,
    ) -> Option<Self> {
        let mut options = Self::default();
        let mut index = 0;
        while let Some(word) = arguments.get(index) {
            index += 1;
            if !word.may_begin_with('-') || word.as_known_str() == Some("-") {
                options.operand_indices.push(index - 1);
                continue;
            }
            if word.as_known_str() == Some("--") {
                options.operand_indices.extend(index..arguments.len());
                break;
            }
            let start = word.known_prefix();
            if start.starts_with("--") {
                return None;
            }
            let digits = start.strip_prefix('-')?;
            if let Some(letter) = number_letter.filter(|_| is_unsigned_integer(digits) && word.as_known_str().is_some())
            {
                options.letters.push((letter, digits.into()));
                continue;
            }
            if options.parse_option_word(word, flag_letters, value_letters)? == OptionValuePosition::NextWord {
                let (_, value) = options.letters.last_mut()?;
                *value = arguments.get(index)?.clone();
                index += 1;
            }
        }
        Some(options)
    }

    /// Records the option letters in `word`, such as `-vn`, and returns which word has the last option's value; `None`
    /// if a letter is unsupported or unknown.
    fn parse_option_word(
        &mut self,
        word: &PartialText,
        flag_letters: &str,
        value_letters: &str,
    ) -> Option<OptionValuePosition> {
        let letters = word.known_prefix().strip_prefix('-')?;
        for (index, letter) in letters.char_indices() {
            if value_letters.contains(letter) {
                let mut value = PartialText::from(letters.get(index + letter.len_utf8()..)?);
                word.pieces().iter().skip(1).for_each(|piece| value.push_piece(piece));
                let position =
                    if value.is_empty() { OptionValuePosition::NextWord } else { OptionValuePosition::SameWord };
                self.letters.push((letter, value));
                return Some(position);
            }
            if !flag_letters.contains(letter) {
                return None;
            }
            self.letters.push((letter, PartialText::default()));
        }
        // An unknown rest of the word would contain more options, so the whole word must be known.
        word.as_known_str().map(|_| OptionValuePosition::SameWord)
    }

    /// Returns true if the option `letter` is given.
    pub(super) fn has_option(&self, letter: char) -> bool {
        self.letters.iter().any(|(given, _)| *given == letter)
    }

    /// Returns the value of the option `letter`, the last one if the option is repeated; `None` if it is not given.
    pub(super) fn option_value(&self, letter: char) -> Option<&PartialText> {
        self.letters.iter().rev().find(|(given, _)| *given == letter).map(|(_, value)| value)
    }

    /// Returns true if every given option is one of `letters`.
    pub(super) fn has_only_options(&self, letters: &str) -> bool {
        self.letters.iter().all(|(given, _)| letters.contains(*given))
    }
}

/// Returns true if `text` consists of one or more ASCII digits.
pub(super) fn is_unsigned_integer(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}
