//! Emulates the shell's `printf`.

use crate::needs::Needs;
use crate::shell::dialect::Dialect;
use crate::shell::text::{PartialText, TextPiece, TextShape};
use crate::shell::tools::echo::append_unescaped_and_report_if_output_ends;
use crate::shell::tools::escape::{Escape, EscapeContext, parse_escape_with_length};
use crate::shell::tools::filtered::CommandOutput;
use crate::shell::tools::symbols::{Symbol, split_into_symbols};
use crate::shell::tools::unseen::{
    MAX_OUTPUT, find_first_missing_input, make_unknown_text, replace_with_unknown_if_too_large,
};

/// The largest field width or precision, as in `%256s`, for which the output of `printf` is computed.
const MAX_WIDTH: usize = 256;

/// Returns the output and exit status of `printf` with the arguments `words`. With bash's `-v`, the result is unknown.
pub(crate) fn evaluate_printf(printf_arguments: &[PartialText], dialect: Dialect) -> CommandOutput {
    let needs = find_first_missing_input(printf_arguments, &Needs::answer("what `printf` prints"));
    let printf_arguments = match printf_arguments {
        [first, rest @ ..] if first.as_known_str() == Some("--") => rest,
        [first, ..] if first.may_begin_with('-') => return CommandOutput::unknown(&needs),
        _ => printf_arguments,
    };
    let Some((format, arguments)) = printf_arguments.split_first() else { return CommandOutput::failure() };
    let symbols = split_into_symbols(format);
    let mut printer = PrintfState {
        arguments,
        dialect,
        needs,
        output: PartialText::default(),
        status: Some(true),
        is_stopped: false,
    };
    loop {
        let argument_count = printer.arguments.len();
        printer.print_format_once(&symbols);
        if printer.is_stopped || printer.arguments.is_empty() || printer.arguments.len() == argument_count {
            break;
        }
        if printer.output.size_in_bytes() > MAX_OUTPUT {
            return CommandOutput::unknown(&printer.needs);
        }
    }
    CommandOutput { output: replace_with_unknown_if_too_large(printer.output, &printer.needs), status: printer.status }
}

struct PrintfState<'w> {
    arguments: &'w [PartialText],
    dialect: Dialect,
    needs: Needs,
    output: PartialText,
    status: Option<bool>,
    /// True if `printf` prints nothing more, as after `\c`, or if all of its further output is unknown.
    is_stopped: bool,
}

impl<'w> PrintfState<'w> {
    fn print_format_once(&mut self, format: &[Symbol]) {
        let mut rest = format;
        while let Some((symbol, after)) = rest.split_first() {
            if self.is_stopped {
                return;
            }
            rest = match symbol {
                Symbol::Char('%') => self.print_conversion_and_return_rest(after),
                Symbol::Char('\\') => self.print_backslash_escape_and_return_rest(after),
                Symbol::Char(_) => self.print_leading_literal_and_return_rest(rest),
                Symbol::UnknownText(unknown) if unknown.shape <= TextShape::Token => {
                    self.output.push_piece(&TextPiece::Unknown(unknown.clone()));
                    after
                }
                // Unknown text in the format string may contain a conversion such as `%s`.
                Symbol::UnknownText(_) => self.stop_with_unknown_output(),
            };
        }
    }

    /// Prints the literal characters up to the next `%`, backslash or unknown text. Returns the rest of the format.
    fn print_leading_literal_and_return_rest<'s>(&mut self, format: &'s [Symbol]) -> &'s [Symbol] {
        let end = format.iter().position(|symbol| !is_literal_format_char(symbol)).unwrap_or(format.len());
        let (plain, after) = format.split_at(end);
        let plain: String = plain.iter().filter_map(Symbol::known_char).collect();
        self.output.push_str(&plain);
        after
    }

    fn print_backslash_escape_and_return_rest<'s>(&mut self, format_after_backslash: &'s [Symbol]) -> &'s [Symbol] {
        let (escape, count) =
            parse_escape_with_length(format_after_backslash, EscapeContext::PrintfFormat, self.dialect);
        match escape {
            Escape::Char(character) => self.output.push_str(character.encode_utf8(&mut [0; 4])),
            Escape::Literal => {
                let sequence: String =
                    format_after_backslash.iter().take(count).filter_map(Symbol::known_char).collect();
                self.output.push_str("\\");
                self.output.push_str(&sequence);
            }
            Escape::ShellDependent(shape) => {
                self.status = None;
                self.output.push_text(&make_unknown_text(shape, &self.needs));
            }
            Escape::Stop | Escape::RestUnknown => return self.stop_with_unknown_output(),
        }
        format_after_backslash.get(count..).unwrap_or_default()
    }

    fn print_conversion_and_return_rest<'s>(&mut self, format_after_percent: &'s [Symbol]) -> &'s [Symbol] {
        if let [Symbol::Char('%'), rest @ ..] = format_after_percent {
            self.output.push_str("%");
            return rest;
        }
        let Some((conversion, rest)) = ConversionSpec::parse_after_percent(format_after_percent) else {
            return self.stop_with_unknown_output();
        };
        let (argument, remaining_arguments) = match self.arguments.split_first() {
            Some((argument, remaining_arguments)) => (Some(argument), remaining_arguments),
            None => (None, self.arguments),
        };
        self.arguments = remaining_arguments;
        match conversion.letter {
            's' => self.print_string_argument(&conversion, argument),
            'c' => self.print_first_char_of_argument(&conversion, argument),
            'b' => self.print_argument_expanding_escapes(&conversion, argument),
            'd' | 'i' | 'u' | 'o' | 'x' | 'X' => self.print_integer_argument(&conversion, argument),
            _ => return self.stop_with_unknown_output(),
        }
        rest
    }

    fn print_string_argument(&mut self, conversion: &ConversionSpec, argument: Option<&'w PartialText>) {
        let empty = PartialText::default();
        let text = argument.unwrap_or(&empty);
        if conversion.has_no_width_precision_sign_or_zero_flag() {
            self.output.push_text(text);
            return;
        }
        match text.as_known_str().filter(|known| known.is_ascii()) {
            Some(known) => {
                let known = known.get(..conversion.precision.unwrap_or(known.len())).unwrap_or(known);
                self.output.push_str(&conversion.pad_to_width(known, ' '));
            }
            None => self.output.push_text(&make_unknown_text(text.overall_shape().max(TextShape::Line), &self.needs)),
        }
    }

    fn print_first_char_of_argument(&mut self, conversion: &ConversionSpec, argument: Option<&PartialText>) {
        match argument.and_then(|argument| argument.known_prefix().chars().next()) {
            Some(character) if character.is_ascii() && conversion.has_no_width_precision_sign_or_zero_flag() => {
                self.output.push_str(character.encode_utf8(&mut [0; 4]));
            }
            _ => self.output.push_text(&make_unknown_text(TextShape::Any, &self.needs)),
        }
    }

    fn print_argument_expanding_escapes(&mut self, conversion: &ConversionSpec, argument: Option<&PartialText>) {
        let empty = PartialText::default();
        let text = argument.unwrap_or(&empty);
        if !conversion.has_no_width_precision_sign_or_zero_flag() {
            self.stop_with_unknown_output();
            return;
        }
        let mut unescaped = PartialText::default();
        self.is_stopped = append_unescaped_and_report_if_output_ends(
            &mut unescaped,
            text,
            (EscapeContext::PrintfArgument, self.dialect),
            &self.needs,
        );
        // An unknown escape sequence may be invalid, so the exit status becomes unknown.
        if unescaped.as_known_str().is_none() {
            self.status = None;
        }
        self.output.push_text(&unescaped);
    }

    fn print_integer_argument(&mut self, conversion: &ConversionSpec, argument: Option<&PartialText>) {
        let number = match argument.map(PartialText::as_known_str) {
            None => {
                // Busybox treats a missing numeric argument as an error.
                if self.dialect != Dialect::Bash {
                    self.status = None;
                }
                Some(0)
            }
            Some(known) => known.and_then(parse_integer_argument),
        };
        let printed = number.and_then(|number| conversion.format_integer_if_portable(number));
        if let Some(printed) = printed {
            self.output.push_str(&printed);
            return;
        }
        self.status = None;
        self.output.push_text(&make_unknown_text(TextShape::Line, &self.needs));
    }

    /// Makes the remaining output and the exit status of `printf` unknown, and stops printing. Returns an empty slice
    /// as the rest of the format string.
    fn stop_with_unknown_output<'s>(&mut self) -> &'s [Symbol] {
        self.output.push_text(&make_unknown_text(TextShape::Any, &self.needs));
        self.status = None;
        self.is_stopped = true;
        &[]
    }
}

fn is_literal_format_char(symbol: &Symbol) -> bool {
    matches!(symbol, Symbol::Char(character) if !matches!(character, '%' | '\\'))
}

/// Parses a numeric argument of `printf` as all shells do: decimal, octal after `0`, or hexadecimal after `0x`; `None`
/// for any other form.
fn parse_integer_argument(word: &str) -> Option<i64> {
    let (is_negative, digits) = word.strip_prefix('-').map_or((false, word), |digits| (true, digits));
    let (digits, base) = match digits.as_bytes() {
        [b'0', b'x' | b'X', ..] => (digits.get(2..)?, 16),
        [b'0', _, ..] => (digits.get(1..)?, 8),
        _ => (digits, 10),
    };
    if digits.is_empty() || !digits.bytes().all(|byte| byte.is_ascii_alphanumeric()) {
        return None;
    }
    let number = i64::from_str_radix(digits, base).ok()?;
    Some(if is_negative { -number } else { number })
}

/// A conversion specification of `printf`, such as `%-5.2d`.
struct ConversionSpec {
    is_left_aligned: bool,
    is_zero_padded: bool,
    /// The text that `printf` puts before a non-negative number: `+`, a space or the empty string.
    sign: &'static str,
    width: usize,
    precision: Option<usize>,
    letter: char,
}

impl ConversionSpec {
    /// Parses the conversion after a `%`, and returns it with the rest of the format; `None` if it is not supported.
    fn parse_after_percent(symbols: &[Symbol]) -> Option<(Self, &[Symbol])> {
        let mut conversion =
            Self { is_left_aligned: false, is_zero_padded: false, sign: "", width: 0, precision: None, letter: ' ' };
        let mut rest = symbols;
        loop {
            match rest.first()?.known_char()? {
                '-' => conversion.is_left_aligned = true,
                '0' => conversion.is_zero_padded = true,
                '+' => conversion.sign = "+",
                ' ' if conversion.sign.is_empty() => conversion.sign = " ",
                _ => break,
            }
            rest = rest.get(1..)?;
        }
        (conversion.width, rest) = parse_width_or_precision(rest)?;
        if let [Symbol::Char('.'), after @ ..] = rest {
            let (precision, after) = parse_width_or_precision(after)?;
            conversion.precision = Some(precision);
            rest = after;
        }
        conversion.letter = rest.first()?.known_char()?;
        Some((conversion, rest.get(1..)?))
    }

    fn has_no_width_precision_sign_or_zero_flag(&self) -> bool {
        self.width == 0 && self.precision.is_none() && !self.is_zero_padded && self.sign.is_empty()
    }

    fn format_integer_if_portable(&self, number: i64) -> Option<String> {
        let digits = match self.letter {
            'd' | 'i' => number.unsigned_abs().to_string(),
            'u' => number.cast_unsigned().to_string(),
            'o' => format!("{number:o}"),
            'x' => format!("{number:x}"),
            _ => format!("{number:X}"),
        };
        let is_signed = matches!(self.letter, 'd' | 'i');
        if (!is_signed && !self.sign.is_empty()) || (self.precision == Some(0) && number == 0) {
            return None;
        }
        let sign = if !is_signed {
            ""
        } else if number < 0 {
            "-"
        } else {
            self.sign
        };
        let mut min_digits = self.precision.unwrap_or(1);
        if self.is_zero_padded && !self.is_left_aligned && self.precision.is_none() {
            min_digits = self.width.saturating_sub(sign.len());
        }
        let digits = format!("{}{digits}", "0".repeat(min_digits.saturating_sub(digits.len())));
        Some(self.pad_to_width(&format!("{sign}{digits}"), ' '))
    }

    fn pad_to_width(&self, text: &str, padding_char: char) -> String {
        let padding = padding_char.to_string().repeat(self.width.saturating_sub(text.len()));
        if self.is_left_aligned { format!("{text}{padding}") } else { format!("{padding}{text}") }
    }
}

/// Parses the leading digits as a `printf` width or precision (0 if there are none), and returns the number with the
/// remaining symbols; `None` if the number exceeds [`MAX_WIDTH`].
fn parse_width_or_precision(symbols: &[Symbol]) -> Option<(usize, &[Symbol])> {
    let mut width = 0_usize;
    let mut rest = symbols;
    while let [Symbol::Char(digit @ '0'..='9'), after @ ..] = rest {
        width = width * 10 + usize::try_from(digit.to_digit(10)?).ok()?;
        if width > MAX_WIDTH {
            return None;
        }
        rest = after;
    }
    Some((width, rest))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::shell::text::UnknownPiece;

    #[track_caller]
    fn assert_prints(words: &[&str], expected: &str) {
        let words: Vec<PartialText> = words.iter().map(|word| PartialText::from(*word)).collect();
        for dialect in [Dialect::Posix, Dialect::Bash] {
            let printed = evaluate_printf(&words, dialect);
            assert_eq!(printed.output.as_known_str(), Some(expected), "{words:?}");
            assert_eq!(printed.status, Some(true), "{words:?}");
        }
    }

    #[test]
    fn formats_conversions_and_escapes() {
        assert_prints(&["a\\tb\\n"], "a\tb\n");
        assert_prints(&["%s %s\\n", "maxmemory", "1gb"], "maxmemory 1gb\n");
        assert_prints(&["%s\\n", "a", "b"], "a\nb\n");
        assert_prints(&["%s-%s.", "a", "b", "c"], "a-b.c-.");
        assert_prints(&["%d %i|%5d|%-5d|%05d|%+d", "1", "2", "3", "4", "5", "6"], "1 2|    3|4    |00005|+6");
        assert_prints(&["%+05d|% d|%-+4d|%.3d", "1", "2", "3", "-4"], "+0001| 2|+3  |-004");
        assert_prints(&["%x %o %X %u", "255", "8", "255", "7"], "ff 10 FF 7");
        assert_prints(&["%d %d", "010", "0x1f"], "8 31");
        assert_prints(&["%5.2s|%-3s|", "abc", "d"], "   ab|d  |");
        assert_prints(&["%b", "a\\nb"], "a\nb");
        assert_prints(&["%b%s", "a\\cb", "c"], "a");
        assert_prints(&["100%%"], "100%");
        assert_prints(&["%c", "abc"], "a");
        assert_prints(&["\\101"], "A");
        assert_prints(&["plain", "a"], "plain");
        assert_prints(&["--", "%s", "a"], "a");
    }

    #[test]
    fn keeps_unknown_pieces() {
        let unknown = |shape| PartialText::from(UnknownPiece::new(shape, Needs::Budget));
        let printed = evaluate_printf(&["requirepass %s\\n".into(), unknown(TextShape::Line)], Dialect::Posix).output;
        assert_eq!((printed.known_prefix(), printed.known_suffix()), ("requirepass ", "\n"));
        assert_eq!(printed.first_unknown_piece().unwrap().shape, TextShape::Line);
        let printed = evaluate_printf(&["%d\\n".into(), unknown(TextShape::Word)], Dialect::Posix);
        assert_eq!((printed.output.known_suffix(), printed.status), ("\n", None));
        assert_eq!(
            evaluate_printf(&[unknown(TextShape::Line)], Dialect::Bash).output,
            PartialText::fully_unknown(Needs::Budget)
        );
        assert_eq!(evaluate_printf(&["-v".into(), "x".into()], Dialect::Bash).output.as_known_str(), None);
        assert_eq!(evaluate_printf(&["%q".into(), "x".into()], Dialect::Bash).output.as_known_str(), None);
    }
}
