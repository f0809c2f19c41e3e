//! Runs the commands of `sed` over a text.

use super::Program;
use super::command::{Command, Current, Function, RangeState, Selected};
use super::substitute::Substituted;
use crate::needs::Needs;
use crate::shell::text::{Shape, Text};
use crate::shell::tools::lines::{Line, lines_of};
use crate::shell::tools::unseen::{MAX_OUTPUT, needs_of, unseen};

/// The result of running the commands of `sed` on one line.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Flow {
    /// The line is printed unless `-n` is given, and `sed` continues.
    Next,
    /// The line was deleted, so it is not printed.
    Deleted,
    Quit,
    /// The output for this line is unknown.
    LostLine,
    /// The output for this line and for all following lines is unknown.
    LostRest,
}

/// The position of a line in the input of `sed`.
#[derive(Clone, Copy)]
struct LinePosition {
    /// The line number, counted from 1.
    number: usize,
    /// True for the last line of the input; `None` if the text that follows may or may not be another line.
    is_last: Option<bool>,
}

impl Program {
    /// Returns the output of `sed` for `input`, which with `-i` is the new content of the file. A partly unknown line
    /// stays unchanged if it is certain that no command applies to it.
    pub(crate) fn apply_text(&self, input: &Text) -> Text {
        let needs = needs_of([input], &Needs::answer("what `sed` prints"));
        let ranges = vec![RangeState::default(); count_commands(&self.commands)];
        let mut editor = Editor { program: self, ranges, output: Output::default(), needs };
        let lines = lines_of(input);
        let last = lines.iter().rposition(Line::is_certain);
        for (index, line) in lines.iter().enumerate() {
            let is_last =
                if last == Some(index) && index + 1 < lines.len() { None } else { Some(index + 1 == lines.len()) };
            let flow = editor.edit_line(line, LinePosition { number: index + 1, is_last });
            if editor.output.size > MAX_OUTPUT {
                return unseen(Shape::Any, &editor.needs);
            }
            match flow {
                Flow::LostRest => editor.output.push_unseen(&editor.needs),
                Flow::Quit => {}
                _ => continue,
            }
            break;
        }
        editor.output.text
    }
}

/// The state of a `sed` program while it processes one input text.
struct Editor<'p> {
    program: &'p Program,
    ranges: Vec<RangeState>,
    output: Output,
    needs: Needs,
}

impl Editor<'_> {
    /// Runs the commands on one line, and appends the result to the output.
    fn edit_line(&mut self, line: &Line, position: LinePosition) -> Flow {
        if !line.is_certain() {
            return self.pass_by(line);
        }
        let mut line_editor = Run {
            text: line.text.clone(),
            has_break: line.has_break,
            appended: Vec::new(),
            printed: Output::default(),
            // With `-n`, Busybox adds a line break when it prints a last line that has none.
            is_printable: line.has_break || !self.program.is_quiet,
            ranges: &mut self.ranges,
            position,
            needs: &self.needs,
        };
        let flow = line_editor.commands(&self.program.commands);
        match flow {
            Flow::Next | Flow::Quit if !self.program.is_quiet => line_editor.print(),
            // The skipped commands may or may not have advanced an address range, so later lines are unknown too.
            Flow::LostLine if !self.program.looks_at_single_lines() => return Flow::LostRest,
            Flow::LostLine => {
                self.output.push_unseen(&self.needs);
                return Flow::Next;
            }
            Flow::LostRest => return Flow::LostRest,
            _ => {}
        }
        line_editor.print_appended();
        let mut printed = line_editor.printed.text;
        if self.program.may_fail && printed != line.whole() {
            printed = one_of(&printed, line, &self.needs);
        }
        self.output.push(&printed);
        flow
    }

    /// Handles unknown text that may span any number of lines. The text is copied to the output if no command can
    /// affect it, and otherwise the output is unknown.
    fn pass_by(&mut self, line: &Line) -> Flow {
        if !self.program.looks_at_single_lines() {
            return Flow::LostRest;
        }
        if self.program.is_quiet || self.program.commands.iter().any(|command| command.may_touch(&line.text)) {
            self.output.push_unseen(&self.needs);
        } else {
            self.output.push(&line.whole());
        }
        Flow::Next
    }
}

/// The text that `sed` has printed so far.
#[derive(Debug, Clone, Default)]
struct Output {
    text: Text,
    /// The approximate memory size of the text, which is checked against the output limit.
    size: usize,
    /// True if the last line has no line break. A line break is then added before more text is printed.
    lacks_break: bool,
}

impl Output {
    fn push(&mut self, text: &Text) {
        self.text.push_str(if self.lacks_break { "\n" } else { "" });
        self.lacks_break = false;
        self.size += text.size() + 1;
        self.text.push(text);
    }

    fn push_unseen(&mut self, needs: &Needs) {
        self.push(&unseen(Shape::Any, needs));
    }
}

/// Returns a text that covers both the edited and the original line, for a script that may fail. If the edit gives a
/// single line, the result is still known to be a single line.
fn one_of(printed: &Text, line: &Line, needs: &Needs) -> Text {
    let is_line = line.has_break && printed.known_end().ends_with('\n') && lines_of(printed).len() == 1;
    if !is_line {
        return unseen(Shape::Any, needs);
    }
    printed.join(&line.whole(), needs)
}

/// The state of one line while the commands of `sed` run on it.
struct Run<'r> {
    text: Text,
    has_break: bool,
    /// The texts that the command `a` has queued for printing after the line.
    appended: Vec<Text>,
    printed: Output,
    /// True if all implementations of `sed` print this line identically with the command `p`.
    is_printable: bool,
    ranges: &'r mut [RangeState],
    position: LinePosition,
    needs: &'r Needs,
}

impl Run<'_> {
    fn commands(&mut self, commands: &[Command]) -> Flow {
        for command in commands {
            let LinePosition { number, is_last } = self.position;
            let selected = command.selects(&Current { number, is_last, text: &self.text }, self.ranges);
            let flow = match (selected, &command.function) {
                (Selected::No, _) => continue,
                (Selected::Lost, _) | (Selected::Unknown, Function::Quit) => Flow::LostRest,
                (Selected::Unknown, Function::Substitute(substitution)) if !substitution.prints => {
                    match substitution.apply(&self.text, self.needs) {
                        Substituted::Unchanged => Flow::Next,
                        Substituted::Changed(text) => self.become_one_of(&text),
                        Substituted::Unknown(text) => self.become_text(text),
                    }
                }
                (Selected::Unknown, _) => Flow::LostLine,
                (Selected::Yes, function) => self.function(function),
            };
            if flow != Flow::Next {
                return flow;
            }
        }
        Flow::Next
    }

    fn function(&mut self, function: &Function) -> Flow {
        match function {
            Function::Substitute(substitution) => match substitution.apply(&self.text, self.needs) {
                Substituted::Unchanged => {}
                Substituted::Unknown(_) if substitution.prints => return Flow::LostLine,
                Substituted::Changed(_) if substitution.prints && !self.is_printable => return Flow::LostLine,
                Substituted::Unknown(text) => return self.become_text(text),
                Substituted::Changed(text) => {
                    self.text = text;
                    if substitution.prints {
                        self.print();
                    }
                }
            },
            Function::Delete => return Flow::Deleted,
            Function::Print if !self.is_printable => return Flow::LostLine,
            Function::Print => self.print(),
            // Busybox adds the missing line break when it quits, so the output depends on the implementation.
            Function::Quit if !self.has_break => return Flow::LostRest,
            Function::Quit => return Flow::Quit,
            Function::Append(text) => self.appended.push(text.clone()),
            Function::Insert(text) => self.print_line(text),
            Function::Change(text) => {
                self.print_line(text);
                return Flow::Deleted;
            }
            Function::Group(commands) => return self.commands(commands),
        }
        Flow::Next
    }

    /// Replaces the line with a partly unknown text. Gives up on the line if that text may contain a line break.
    fn become_text(&mut self, text: Text) -> Flow {
        if text.may_hold('\n') {
            return Flow::LostLine;
        }
        self.text = text;
        Flow::Next
    }

    /// Makes the line unknown, because it may or may not have been replaced with `replacement`.
    fn become_one_of(&mut self, replacement: &Text) -> Flow {
        if replacement.may_hold('\n') {
            return Flow::LostLine;
        }
        if *replacement != self.text {
            self.text = unseen(self.text.shape().max(replacement.shape()).max(Shape::Line), self.needs);
        }
        Flow::Next
    }

    fn print(&mut self) {
        let mut text = self.text.clone();
        text.push_str(if self.has_break { "\n" } else { "" });
        self.printed.push(&text);
        self.printed.lacks_break = !self.has_break;
    }

    fn print_line(&mut self, text: &Text) {
        let mut line = text.clone();
        line.push_str("\n");
        self.printed.push(&line);
    }

    fn print_appended(&mut self) {
        for text in std::mem::take(&mut self.appended) {
            self.print_line(&text);
        }
    }
}

/// Counts the commands, including those nested in `{ … }` blocks.
fn count_commands(commands: &[Command]) -> usize {
    let mut count = 0;
    for command in commands {
        count += 1;
        if let Function::Group(inner) = &command.function {
            count += count_commands(inner);
        }
    }
    count
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::shell::text::Unknown;

    const CONFIG: &str = "# redis\nport 6379\nmaxmemory 1gb\n\nsave 60 1\n";

    #[track_caller]
    fn assert_edits(script: &str, input: &str, expected: &str) {
        let program = Program::read(&script.into(), false, false).unwrap();
        assert_eq!(program.apply(input).as_deref(), Some(expected), "{script}");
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
            assert!(Program::read(&script.into(), false, false).is_none(), "{script}");
        }
    }

    #[test]
    fn gives_unknown_output_if_implementations_differ() {
        let apply = |script: &str, input: &str| Program::read(&script.into(), false, true).unwrap().apply(input);
        // Its first line is gone before the range is reached.
        assert_eq!(apply("1d;1,2p", "1\n2\n"), None);
        assert_eq!(apply("p", "1"), None);
        assert_eq!(apply("1q", "1"), None);
    }

    #[test]
    fn keeps_partly_unknown_lines_that_no_command_selects() {
        let mut input = Text::from("port 1\nrequirepass ");
        input.push(&Unknown::new(Shape::Line, Needs::Budget).into());
        input.push_str("\nsave 1\n");
        let edit = |script: &str| Program::read(&script.into(), false, false).unwrap().apply_text(&input);
        assert_eq!(edit("s/^maxmemory .*/x/"), input);
        assert_eq!(edit("/^# /d"), input);
        assert_eq!(edit("3d").known_start(), "port 1\nrequirepass ");
        let masked = edit("s/^requirepass .*/requirepass x/");
        assert_eq!((masked.known_start(), masked.known_end()), ("port 1\n", "\nsave 1\n"));
        let removed = edit("/foo/d");
        assert_eq!((removed.known_start(), removed.known_end()), ("port 1\n", "save 1\n"));
        assert_eq!(edit("/foo/,/bar/d").known_end(), "");
    }

    #[test]
    fn keeps_known_lines_around_unknown_multiline_text() {
        let mut input = Text::from("port 1\n");
        input.push(&Text::any(Needs::Budget));
        input.push_str("\nsave 1\n");
        let edit = |script: &str| Program::read(&script.into(), false, false).unwrap().apply_text(&input);
        let edited = edit("s/port/PORT/");
        assert_eq!((edited.known_start(), edited.known_end()), ("PORT 1\n", "save 1\n"));
        assert_eq!(edit("$d").known_start(), "port 1\n");
    }
}
