//! Emulates the subset of `sed` on which GNU and busybox agree.

mod command;
mod edit;
mod script;
mod substitute;

use super::lines::split_into_lines;
use crate::shell::text::PartialText;
use command::SedCommand;

/// The parsed command line of a call of `sed`.
#[derive(Debug, Clone)]
pub(crate) struct SedCall {
    /// True if `sed` edits the files in place (`-i`) instead of printing the result.
    pub(crate) in_place: bool,
    /// The suffix of the backup copy of each edited file, as in `-i.bak`.
    pub(crate) backup_suffix: Option<String>,
    /// The parsed script; `None` if the script or an option is not supported.
    pub(crate) program: Option<SedProgram>,
    /// True if the script is not supported and may run commands or write files other than its operands.
    pub(crate) may_write_other_files: bool,
    /// The input files. If there are none, `sed` reads standard input.
    pub(crate) files: Vec<PartialText>,
}

/// A parsed `sed` script that can be applied to a text.
#[derive(Debug, Clone)]
pub(crate) struct SedProgram {
    commands: Vec<SedCommand>,
    /// True if automatic printing is turned off with `-n`.
    is_quiet: bool,
    /// True if an unknown piece of the script may cause a syntax error, in which case `sed` changes nothing.
    may_fail: bool,
}

impl SedCall {
    /// Parses the arguments of `sed`. Returns `None` if it is unknown which arguments are files, or unknown whether
    /// `sed` edits them in place.
    pub(crate) fn parse_arguments(arguments: &[PartialText]) -> Option<Self> {
        let mut parser = SedArgumentParser::default();
        let mut rest = arguments;
        while let Some((word, remaining_arguments)) = rest.split_first() {
            rest = parser.parse_argument_and_return_rest(word, remaining_arguments)?;
        }
        parser.into_sed_call()
    }
}

impl SedProgram {
    /// Parses a `sed` script; `None` if the script is not supported.
    pub(crate) fn parse_script(script: &PartialText, uses_extended_regex: bool, is_quiet: bool) -> Option<Self> {
        let (commands, may_fail) = script::parse_commands_and_report_if_may_fail(script, uses_extended_regex)?;
        Some(Self { commands, is_quiet, may_fail })
    }

    /// Creates the script `s/pattern/replacement/g`, with a control character as the delimiter so that both parts may
    /// contain `/`.
    pub(crate) fn from_global_substitution(
        pattern: &str,
        replacement: &PartialText,
        uses_extended_regex: bool,
    ) -> Option<Self> {
        let delimiter = "\u{1}";
        if pattern.contains(delimiter) {
            return None;
        }
        let mut script = PartialText::from(format!("s{delimiter}{pattern}{delimiter}"));
        script.push_text(replacement);
        script.push_str(delimiter);
        script.push_str("g");
        Self::parse_script(&script, uses_extended_regex, false)
    }

    /// Returns true if the script's effect on each line is independent of all other lines.
    pub(crate) fn edits_lines_independently(&self) -> bool {
        !self.commands.iter().any(SedCommand::depends_on_other_lines)
    }

    /// Returns the lines of `input` that need more than one quick search: those that match, or are partly unknown.
    pub(crate) fn select_costly_lines(&self, input: &PartialText) -> PartialText {
        let mut costly = PartialText::default();
        for line in split_into_lines(input) {
            if line.text.as_known_str().is_none()
                || self.commands.iter().any(|command| command.may_substitute_in(&line.text))
            {
                costly.push_text(&line.text_with_line_break());
            }
        }
        costly
    }

    /// Returns the output for a fully known input; `None` if the output is uncertain.
    #[cfg(test)]
    fn apply_to_known_text(&self, input: &str) -> Option<String> {
        self.apply_to_text(&input.into()).as_known_str().map(str::to_owned)
    }
}

/// Parses the options and operands of `sed`, which may come in any order.
#[derive(Default)]
struct SedArgumentParser {
    /// One letter for each `sed` option seen so far (`i`, `n`, `E` or `f`), and `?` for an option that busybox lacks or
    /// that Plimsoll does not emulate.
    flags: String,
    backup_suffix: Option<String>,
    /// The scripts of all `-e` options, joined with line breaks.
    script: Option<PartialText>,
    operands: Vec<PartialText>,
    are_options_over: bool,
}

impl SedArgumentParser {
    /// Parses one argument of `sed`, and returns the arguments that remain, since an option may consume the next one as
    /// its value. Returns `None` for an unrecognised or partly unknown option.
    fn parse_argument_and_return_rest<'w>(
        &mut self,
        argument: &PartialText,
        remaining_arguments: &'w [PartialText],
    ) -> Option<&'w [PartialText]> {
        if self.are_options_over || !argument.may_begin_with('-') || argument.as_known_str() == Some("-") {
            self.operands.push(argument.clone());
            return Some(remaining_arguments);
        }
        if argument.as_known_str() == Some("--") {
            self.are_options_over = true;
            return Some(remaining_arguments);
        }
        if argument.known_prefix().starts_with("--") {
            self.parse_long_option_and_return_rest(argument, remaining_arguments)
        } else {
            self.parse_short_options_and_return_rest(argument, remaining_arguments)
        }
    }

    fn parse_long_option_and_return_rest<'w>(
        &mut self,
        argument: &PartialText,
        remaining_arguments: &'w [PartialText],
    ) -> Option<&'w [PartialText]> {
        if let Some(script) = strip_known_prefix(argument, "--expression=") {
            self.append_script(&script);
            return Some(remaining_arguments);
        }
        match argument.as_known_str()? {
            "--quiet" | "--silent" => self.flags.push('n'),
            "--regexp-extended" => self.flags.push('E'),
            "--in-place" => self.flags.push('i'),
            "--posix" | "--separate" | "--debug" | "--null-data" | "--unbuffered" | "--sandbox" => self.flags.push('?'),
            "--expression" => {
                let (script, remaining_arguments) = remaining_arguments.split_first()?;
                self.append_script(script);
                return Some(remaining_arguments);
            }
            known if known.starts_with("--file=") => self.mark_unsupported_because_of_script_file(),
            known => self.enable_in_place_with_backup_suffix(known.strip_prefix("--in-place=")?),
        }
        Some(remaining_arguments)
    }

    /// Parses a group of short options, such as `-ni.bak`, and returns the arguments that remain; `None` for an
    /// unrecognised or partly unknown option.
    fn parse_short_options_and_return_rest<'w>(
        &mut self,
        argument: &PartialText,
        remaining_arguments: &'w [PartialText],
    ) -> Option<&'w [PartialText]> {
        let letters = argument.known_prefix().strip_prefix('-')?;
        for (index, letter) in letters.char_indices() {
            let before = letters.get(..index)?;
            let rest = strip_known_prefix(argument, &format!("-{before}{letter}"))?;
            match letter {
                'n' | 'E' => self.flags.push(letter),
                'r' => self.flags.push('E'),
                's' | 'u' | 'z' => self.flags.push('?'),
                'i' => {
                    self.enable_in_place_with_backup_suffix(rest.as_known_str()?);
                    return Some(remaining_arguments);
                }
                'e' | 'f' => {
                    let (value, remaining_arguments) =
                        if rest.is_empty() { remaining_arguments.split_first()? } else { (&rest, remaining_arguments) };
                    if letter == 'e' {
                        self.append_script(value);
                    } else {
                        self.mark_unsupported_because_of_script_file();
                    }
                    return Some(remaining_arguments);
                }
                _ => return None,
            }
        }
        // An unknown rest of the argument would be more options, so the argument must be fully known.
        argument.as_known_str().map(|_| remaining_arguments)
    }

    fn enable_in_place_with_backup_suffix(&mut self, suffix: &str) {
        self.flags.push('i');
        if !suffix.is_empty() {
            // In a backup suffix, `*` stands for the file name and `/` names a folder. Neither is modelled.
            self.flags.push_str(if suffix.contains(['*', '/']) { "?" } else { "" });
            self.backup_suffix = Some(suffix.to_owned());
        }
    }

    fn append_script(&mut self, script: &PartialText) {
        match &mut self.script {
            Some(earlier_scripts) => {
                earlier_scripts.push_str("\n");
                earlier_scripts.push_text(script);
            }
            None => self.script = Some(script.clone()),
        }
    }

    /// Records the option `-f`. The script file is not read, so the call counts as unsupported.
    fn mark_unsupported_because_of_script_file(&mut self) {
        self.flags.push_str("?f");
        self.append_script(&PartialText::default());
    }

    fn into_sed_call(mut self) -> Option<SedCall> {
        let script = match self.script {
            Some(script) => script,
            None if self.operands.is_empty() => return None,
            None => self.operands.remove(0),
        };
        let has = |flag| self.flags.contains(flag);
        let program = if has('?') { None } else { SedProgram::parse_script(&script, has('E'), has('n')) };
        let in_place = has('i');
        let may_write_others = program.is_none() && (has('f') || may_write_files_or_run_commands(&script));
        // After a syntax error, `sed -i` leaves the file unchanged, but `sed` without `-i` prints nothing.
        let program = program.filter(|program| in_place || !program.may_fail);
        let (backup_suffix, files) = (self.backup_suffix, self.operands);
        Some(SedCall { in_place, backup_suffix, program, may_write_other_files: may_write_others, files })
    }
}

/// Returns true if a `sed` script may use `w` or `W` (write a file) or `e` (run a command). To skip ordinary words,
/// such a letter is ignored after another letter, unless that letter is a flag of the `s` command.
fn may_write_files_or_run_commands(script: &PartialText) -> bool {
    let Some(known) = script.as_known_str() else { return true };
    let mut previous = ' ';
    for character in known.chars() {
        if matches!(character, 'w' | 'W' | 'e') && (!previous.is_alphabetic() || "gpIiMm".contains(previous)) {
            return true;
        }
        previous = character;
    }
    false
}

/// Returns `word` without `prefix`; `None` unless the known start of `word` begins with `prefix`.
fn strip_known_prefix(word: &PartialText, prefix: &str) -> Option<PartialText> {
    let mut rest = PartialText::from(word.known_prefix().strip_prefix(prefix)?);
    for piece in word.pieces().iter().skip(1) {
        rest.push_piece(piece);
    }
    Some(rest)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::needs::Needs;
    use crate::shell::text::{TextShape, UnknownPiece};

    fn read(words: &[&str]) -> SedCall {
        let words: Vec<PartialText> = words.iter().map(|word| PartialText::from(*word)).collect();
        SedCall::parse_arguments(&words).unwrap()
    }

    #[test]
    fn reads_options_and_operands() {
        let call = read(&["-i.bak", "-E", "s/(a)/[\\1]/", "/etc/redis.conf"]);
        assert!(call.in_place && call.backup_suffix.as_deref() == Some(".bak"));
        assert_eq!(call.files, ["/etc/redis.conf".into()]);
        assert_eq!(call.program.unwrap().apply_to_known_text("bab\n").unwrap(), "b[a]b\n");
        let call = read(&["s/a/b/", "-i", "file", "--in-place"]);
        assert!(call.in_place && call.backup_suffix.is_none() && call.files == ["file".into()]);
        let call = read(&["-ne", "/a/p", "-e", "s/a/b/p", "--", "-x"]);
        assert_eq!(call.files, ["-x".into()]);
        assert_eq!(call.program.unwrap().apply_to_known_text("a\nc\n").unwrap(), "a\nb\n");
        assert!(read(&["-iE", "s/a/b/", "f"]).backup_suffix.as_deref() == Some("E"));
        assert!(read(&["-f", "script", "f"]).program.is_none());
        assert!(read(&["-z", "s/a/b/"]).program.is_none());
        assert!(SedCall::parse_arguments(&[]).is_none());
        assert!(SedCall::parse_arguments(&["--follow-symlinks".into(), "p".into()]).is_none());
    }

    #[test]
    fn detects_scripts_that_may_write_other_files() {
        assert!(read(&[&format!("{}w /data/a", "p;".repeat(100))]).may_write_other_files, "behind what is read");
        for script in ["w file", "s/a/b/w file", "s/a/b/gw file", "/a/{N;W file\n}", "1e date", "s/a/date/e"] {
            assert!(read(&["-n", script]).may_write_other_files, "{script}");
        }
        assert!(read(&["-f", "script"]).may_write_other_files);
        for script in [":a;N;$!ba;s/\n/ /g", "s/wax/b/", "y/abc/xyz/"] {
            assert!(!read(&[script]).may_write_other_files, "{script}");
        }
    }

    #[test]
    fn rejects_unknown_arguments_that_may_be_options() {
        let unknown = |shape| PartialText::from(UnknownPiece::new(shape, Needs::Budget));
        assert!(SedCall::parse_arguments(&["p".into(), unknown(TextShape::Line)]).is_none());
        let call = SedCall::parse_arguments(&["p".into(), unknown(TextShape::Word)]).unwrap();
        assert_eq!(call.files, [unknown(TextShape::Word)]);
    }

    #[test]
    fn keeps_known_text_around_an_unknown_replacement() {
        let mut script = PartialText::from("s|^port .*|port ");
        script.push_text(&UnknownPiece::new(TextShape::Word, Needs::Budget).into());
        script.push_str("|");
        let call = SedCall::parse_arguments(&[script]).unwrap();
        let output = call.program.unwrap().apply_to_text(&"bind *\nport 1\nsave 1\n".into());
        assert_eq!((output.known_prefix(), output.known_suffix()), ("bind *\nport ", "\nsave 1\n"));
        // The unknown text may contain the delimiter `/` of the `s` command.
        let mut script = PartialText::from("s/^port .*/port ");
        script.push_text(&UnknownPiece::new(TextShape::Word, Needs::Budget).into());
        script.push_str("/");
        assert!(SedCall::parse_arguments(&[script.clone()]).unwrap().program.is_none());
        let call = SedCall::parse_arguments(&["-i".into(), script, "f".into()]).unwrap();
        let output = call.program.unwrap().apply_to_text(&"bind *\nport 1\nsave 1\n".into());
        assert_eq!((output.known_prefix(), output.known_suffix()), ("bind *\nport ", "\nsave 1\n"));
    }

    #[test]
    fn builds_a_global_substitution_from_pattern_and_replacement() {
        let program = SedProgram::from_global_substitution("^#?(save) .*", &"\\1 \"\"".into(), true).unwrap();
        assert_eq!(program.apply_to_known_text("#save 5\nx\n").unwrap(), "save \"\"\nx\n");
    }
}
