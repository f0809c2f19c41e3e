//! Runs the commands of `sed` over a text.

use super::SedProgram;
use super::command::{AddressMatch, CurrentLine, RangeState, SedCommand, SedFunction};
use super::substitute::SubstitutionResult;
use crate::needs::Needs;
use crate::shell::text::{PartialText, TextShape};
use crate::shell::tools::lines::{TextLine, split_into_lines};
use crate::shell::tools::unseen::{MAX_OUTPUT, find_first_missing_input, make_unknown_text};

/// The result of running the commands of `sed` on one line.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum LineOutcome {
    /// The line is printed unless `-n` is given, and `sed` continues.
    Next,
    /// The line was deleted, so it is not printed.
    Deleted,
    Quit,
    /// The output for this line is unknown.
    LineUnknown,
    /// The output for this line and for all following lines is unknown.
    RestUnknown,
}

/// The position of a line in the input of `sed`.
#[derive(Clone, Copy)]
struct LinePosition {
    /// The line number, counted from 1.
    number: usize,
    /// True for the last line of the input; `None` if the text that follows may or may not be another line.
    is_last: Option<bool>,
}

impl SedProgram {
    /// Returns the output of `sed` for `input`, which with `-i` is the new content of the file. A partly unknown line
    /// stays unchanged if it is certain that no command applies to it.
    pub(crate) fn apply_to_text(&self, input: &PartialText) -> PartialText {
        let needs = find_first_missing_input([input], &Needs::answer("what `sed` prints"));
        let ranges = vec![RangeState::default(); count_commands_including_nested(&self.commands)];
        let mut editor = SedEditor { program: self, ranges, output: SedOutput::default(), needs };
        let lines = split_into_lines(input);
        let last = lines.iter().rposition(TextLine::is_exactly_one_line);
        for (index, line) in lines.iter().enumerate() {
            let is_last =
                if last == Some(index) && index + 1 < lines.len() { None } else { Some(index + 1 == lines.len()) };
            let flow = editor.run_commands_on_line(line, LinePosition { number: index + 1, is_last });
            if editor.output.size > MAX_OUTPUT {
                return make_unknown_text(TextShape::Any, &editor.needs);
            }
            match flow {
                LineOutcome::RestUnknown => editor.output.append_unknown_text(&editor.needs),
                LineOutcome::Quit => {}
                _ => continue,
            }
            break;
        }
        editor.output.text
    }
}

/// The state of a `sed` program while it processes one input text.
struct SedEditor<'p> {
    program: &'p SedProgram,
    ranges: Vec<RangeState>,
    output: SedOutput,
    needs: Needs,
}

impl SedEditor<'_> {
    /// Runs the commands on one line, and appends the result to the output.
    fn run_commands_on_line(&mut self, line: &TextLine, position: LinePosition) -> LineOutcome {
        if !line.is_exactly_one_line() {
            return self.output_multiline_text_unchanged_or_as_unknown(line);
        }
        let mut line_editor = LineEditor {
            text: line.text.clone(),
            has_break: line.has_line_break,
            appended: Vec::new(),
            printed: SedOutput::default(),
            // With `-n`, Busybox adds a line break when it prints a last line that has none.
            is_printable: line.has_line_break || !self.program.is_quiet,
            ranges: &mut self.ranges,
            position,
            needs: &self.needs,
        };
        let flow = line_editor.run_commands(&self.program.commands);
        match flow {
            LineOutcome::Next | LineOutcome::Quit if !self.program.is_quiet => line_editor.print_current_line(),
            // The skipped commands may or may not have advanced an address range, so later lines are unknown too.
            LineOutcome::LineUnknown if !self.program.edits_lines_independently() => return LineOutcome::RestUnknown,
            LineOutcome::LineUnknown => {
                self.output.append_unknown_text(&self.needs);
                return LineOutcome::Next;
            }
            LineOutcome::RestUnknown => return LineOutcome::RestUnknown,
            _ => {}
        }
        line_editor.print_texts_queued_by_append_command();
        let mut printed = line_editor.printed.text;
        if self.program.may_fail && printed != line.text_with_line_break() {
            printed = make_text_covering_edited_or_original_line(&printed, line, &self.needs);
        }
        self.output.append_text(&printed);
        flow
    }

    /// Handles unknown text that may span any number of lines. The text is copied to the output if no command can
    /// affect it, and otherwise the output is unknown.
    fn output_multiline_text_unchanged_or_as_unknown(&mut self, line: &TextLine) -> LineOutcome {
        if !self.program.edits_lines_independently() {
            return LineOutcome::RestUnknown;
        }
        if self.program.is_quiet || self.program.commands.iter().any(|command| command.may_affect_text(&line.text)) {
            self.output.append_unknown_text(&self.needs);
        } else {
            self.output.append_text(&line.text_with_line_break());
        }
        LineOutcome::Next
    }
}

/// The text that `sed` has printed so far.
#[derive(Debug, Clone, Default)]
struct SedOutput {
    text: PartialText,
    /// The approximate size in bytes of the text that `sed` has printed, which is checked against `MAX_OUTPUT`.
    size: usize,
    /// True if the last line has no line break. A line break is then added before more text is printed.
    lacks_final_line_break: bool,
}

impl SedOutput {
    fn append_text(&mut self, text: &PartialText) {
        self.text.push_str(if self.lacks_final_line_break { "\n" } else { "" });
        self.lacks_final_line_break = false;
        self.size += text.size_in_bytes() + 1;
        self.text.push_text(text);
    }

    fn append_unknown_text(&mut self, needs: &Needs) {
        self.append_text(&make_unknown_text(TextShape::Any, needs));
    }
}

/// Returns a partly unknown text that may be either the edited line `printed` or the original `line`, because the `sed`
/// script may have a syntax error. If the edit gives one line, the result is known to be one line.
fn make_text_covering_edited_or_original_line(printed: &PartialText, line: &TextLine, needs: &Needs) -> PartialText {
    let is_line = line.has_line_break && printed.known_suffix().ends_with('\n') && split_into_lines(printed).len() == 1;
    if !is_line {
        return make_unknown_text(TextShape::Any, needs);
    }
    printed.merge_keeping_common_prefix_and_suffix(&line.text_with_line_break(), needs)
}

/// The state of one line while the commands of `sed` run on it.
struct LineEditor<'r> {
    text: PartialText,
    has_break: bool,
    /// The texts that the command `a` has queued for printing after the line.
    appended: Vec<PartialText>,
    printed: SedOutput,
    /// True if all implementations of `sed` print this line identically with the command `p`.
    is_printable: bool,
    ranges: &'r mut [RangeState],
    position: LinePosition,
    needs: &'r Needs,
}

impl LineEditor<'_> {
    fn run_commands(&mut self, commands: &[SedCommand]) -> LineOutcome {
        for command in commands {
            let LinePosition { number, is_last } = self.position;
            let selected = command
                .match_line_and_update_range_state(&CurrentLine { number, is_last, text: &self.text }, self.ranges);
            let flow = match (selected, &command.function) {
                (AddressMatch::No, _) => continue,
                (AddressMatch::UnknownFromHereOn, _) | (AddressMatch::Unknown, SedFunction::Quit) => {
                    LineOutcome::RestUnknown
                }
                (AddressMatch::Unknown, SedFunction::Substitute(substitution)) if !substitution.prints_line => {
                    match substitution.apply_to_line(&self.text, self.needs) {
                        SubstitutionResult::Unchanged => LineOutcome::Next,
                        SubstitutionResult::Changed(text) => self.make_line_unknown_if_replacement_differs(&text),
                        SubstitutionResult::Unknown(text) => self.replace_line_unless_text_may_be_multiline(text),
                    }
                }
                (AddressMatch::Unknown, _) => LineOutcome::LineUnknown,
                (AddressMatch::Yes, function) => self.run_command_on_selected_line(function),
            };
            if flow != LineOutcome::Next {
                return flow;
            }
        }
        LineOutcome::Next
    }

    fn run_command_on_selected_line(&mut self, function: &SedFunction) -> LineOutcome {
        match function {
            SedFunction::Substitute(substitution) => match substitution.apply_to_line(&self.text, self.needs) {
                SubstitutionResult::Unchanged => {}
                SubstitutionResult::Unknown(_) if substitution.prints_line => return LineOutcome::LineUnknown,
                SubstitutionResult::Changed(_) if substitution.prints_line && !self.is_printable => {
                    return LineOutcome::LineUnknown;
                }
                SubstitutionResult::Unknown(text) => return self.replace_line_unless_text_may_be_multiline(text),
                SubstitutionResult::Changed(text) => {
                    self.text = text;
                    if substitution.prints_line {
                        self.print_current_line();
                    }
                }
            },
            SedFunction::Delete => return LineOutcome::Deleted,
            SedFunction::Print if !self.is_printable => return LineOutcome::LineUnknown,
            SedFunction::Print => self.print_current_line(),
            // Busybox adds the missing line break when it quits, so the output depends on the implementation.
            SedFunction::Quit if !self.has_break => return LineOutcome::RestUnknown,
            SedFunction::Quit => return LineOutcome::Quit,
            SedFunction::Append(text) => self.appended.push(text.clone()),
            SedFunction::Insert(text) => self.print_with_line_break(text),
            SedFunction::Change(text) => {
                self.print_with_line_break(text);
                return LineOutcome::Deleted;
            }
            SedFunction::Group(commands) => return self.run_commands(commands),
        }
        LineOutcome::Next
    }

    /// Replaces the current line with `text`. Returns `LineOutcome::LineUnknown` instead if `text` may contain a line
    /// break.
    fn replace_line_unless_text_may_be_multiline(&mut self, text: PartialText) -> LineOutcome {
        if text.may_contain('\n') {
            return LineOutcome::LineUnknown;
        }
        self.text = text;
        LineOutcome::Next
    }

    /// Makes the line unknown, because it may or may not have been replaced with `replacement`.
    fn make_line_unknown_if_replacement_differs(&mut self, replacement: &PartialText) -> LineOutcome {
        if replacement.may_contain('\n') {
            return LineOutcome::LineUnknown;
        }
        if *replacement != self.text {
            self.text = make_unknown_text(
                self.text.overall_shape().max(replacement.overall_shape()).max(TextShape::Line),
                self.needs,
            );
        }
        LineOutcome::Next
    }

    fn print_current_line(&mut self) {
        let mut text = self.text.clone();
        text.push_str(if self.has_break { "\n" } else { "" });
        self.printed.append_text(&text);
        self.printed.lacks_final_line_break = !self.has_break;
    }

    fn print_with_line_break(&mut self, text: &PartialText) {
        let mut line = text.clone();
        line.push_str("\n");
        self.printed.append_text(&line);
    }

    fn print_texts_queued_by_append_command(&mut self) {
        for text in std::mem::take(&mut self.appended) {
            self.print_with_line_break(&text);
        }
    }
}

/// Counts the commands, including those nested in `{ … }` blocks.
fn count_commands_including_nested(commands: &[SedCommand]) -> usize {
    let mut count = 0;
    for command in commands {
        count += 1;
        if let SedFunction::Group(inner) = &command.function {
            count += count_commands_including_nested(inner);
        }
    }
    count
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::shell::text::UnknownPiece;

    const CONFIG: &str = "# redis\nport 6379\nmaxmemory 1gb\n\nsave 60 1\n";

    #[track_caller]
    fn assert_edits(script: &str, input: &str, expected: &str) {
        let program = SedProgram::parse_script(&script.into(), false, false).unwrap();
        assert_eq!(program.apply_to_known_text(input).as_deref(), Some(expected), "{script}");
    }

    #[test]
    fn runs_commands() {
        assert_edits("s/^port .*/port 0/", CONFIG, "# redis\nport 0\nmaxmemory 1gb\n\nsave 60 1\n");
        assert_edits("/^#/d;/^$/d", CONFIG, "port 6379\nmaxmemory 1gb\nsave 60 1\n");
        assert_edits("2,3d", "1\n2\n3\n4\n", "1\n4\n");
        assert_edits("/2/,/3/d", "1\n2\n3\n4\n", "1\n4\n");
        assert_edits("$d", "1\n2\n", "1\n");
        assert_edits("2!d", "1\n2\n3\n", "2\n");
        assert_edits("2q", "1\n2\n3\n", "1\n2\n");
        assert_edits("$a end", "1\n2\n", "1\n2\nend\n");
        assert_edits("$a end", "1", "1\nend\n");
        assert_edits("1i start", "1\n", "start\n1\n");
        assert_edits("/1/c other", "1\n2\n", "other\n2\n");
        assert_edits("/a/{s/a/b/;s/b/c/g}", "ab\nb\n", "cc\nb\n");
        assert_edits("s/x*/-/g", "abc\n", "-a-b-c-\n");
        assert_edits("s/a/b/2", "aaa\n", "aba\n");
        assert_edits("s/A/[&]/I", "xax\n", "x[a]x\n");
        assert_edits("s,a\\,b,c,", "a,b\n", "c\n");
        assert_edits("s/a/b\\nc/", "a\n", "b\nc\n");
        assert_edits("s/\\(.*\\)=\\(.*\\)/\\2=\\1/", "a=b=c\n", "c=a=b\n");
        assert_edits("p", "a\nb", "a\na\nb\nb");
        assert_edits("s/[/]/x/", "a/\n", "ax\n");
    }

    #[test]
    fn rejects_scripts_that_are_unsupported_or_not_portable() {
        for script in [
            "0,/a/d",
            "1~2d",
            "s/a/\\L&/",
            "s|a\\|b|c|",
            "N",
            ":a",
            "s/a/b/w file",
            "s/a/b",
            "y/a/b/",
            "s/[\\n]/x/",
            "s//x/",
            "e",
            "s/a/\\2/",
            "s/a/b/gg",
            "a",
        ] {
            assert!(SedProgram::parse_script(&script.into(), false, false).is_none(), "{script}");
        }
    }

    #[test]
    fn gives_unknown_output_if_implementations_differ() {
        let apply = |script: &str, input: &str| {
            SedProgram::parse_script(&script.into(), false, true).unwrap().apply_to_known_text(input)
        };
        // `1d` deletes line 1 before the range `1,2` sees it, so the result depends on the implementation of `sed`.
        assert_eq!(apply("1d;1,2p", "1\n2\n"), None);
        assert_eq!(apply("p", "1"), None);
        assert_eq!(apply("1q", "1"), None);
    }

    #[test]
    fn keeps_partly_unknown_lines_that_no_command_selects() {
        let mut input = PartialText::from("port 1\nrequirepass ");
        input.push_text(&UnknownPiece::new(TextShape::Line, Needs::Budget).into());
        input.push_str("\nsave 1\n");
        let edit = |script: &str| SedProgram::parse_script(&script.into(), false, false).unwrap().apply_to_text(&input);
        assert_eq!(edit("s/^maxmemory .*/x/"), input);
        assert_eq!(edit("/^# /d"), input);
        assert_eq!(edit("3d").known_prefix(), "port 1\nrequirepass ");
        let masked = edit("s/^requirepass .*/requirepass x/");
        assert_eq!((masked.known_prefix(), masked.known_suffix()), ("port 1\n", "\nsave 1\n"));
        let removed = edit("/foo/d");
        assert_eq!((removed.known_prefix(), removed.known_suffix()), ("port 1\n", "save 1\n"));
        assert_eq!(edit("/foo/,/bar/d").known_suffix(), "");
    }

    #[test]
    fn keeps_known_lines_around_unknown_multiline_text() {
        let mut input = PartialText::from("port 1\n");
        input.push_text(&PartialText::fully_unknown(Needs::Budget));
        input.push_str("\nsave 1\n");
        let edit = |script: &str| SedProgram::parse_script(&script.into(), false, false).unwrap().apply_to_text(&input);
        let edited = edit("s/port/PORT/");
        assert_eq!((edited.known_prefix(), edited.known_suffix()), ("PORT 1\n", "save 1\n"));
        assert_eq!(edit("$d").known_prefix(), "port 1\n");
    }
}
