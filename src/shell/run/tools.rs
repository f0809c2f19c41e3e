//! Simulates programs that read and write files, such as `cat`, `tee` and `grep`.

use super::call::Call;
use super::clients::{SENDERS, starts_client};
use super::content::Content;
use super::interpreter::Interpreter;
use super::names::{is_harmless, shape_of_line};
use super::paths::{Path, absolute};
use super::searching::ANY_FILE;
use super::state::{State, Status, Value};
use super::streams::Stream;
use super::world::{AtPath, World};
use crate::needs::Needs;
use crate::shell::text::{Piece, Shape, Text, Unknown};
use crate::shell::tools;

/// The programs whose effect on files is known.
const TOOLS: [&str; 22] = [
    "cat", "envsubst", "cp", "mv", "ln", "install", "rm", "touch", "truncate", "tee", "mkdir", "sed", "grep", "egrep",
    "fgrep", "tail", "head", "awk", "gawk", "openssl", "test", "find",
];

/// The programs that read their input to its end, whatever their options.
const READ_ALL: [&str; 7] = ["cat", "cut", "envsubst", "sort", "tee", "tr", "wc"];

/// Returns true if the file that `operand` names certainly exists. `-` is the standard input, which always exists.
fn is_there(operand: &Text, state: &State, world: &dyn World) -> bool {
    operand.known() == Some("-")
        || matches!(absolute(operand, state), Path::Known(path) if matches!(state.files.look_up_path(&path, world), AtPath::File(_)))
}

/// Returns true if this argument of `find` neither runs a command nor changes a file.
fn finds_only(argument: &str) -> bool {
    !["-exec", "-ok", "-delete", "-fprint", "-fls"].iter().any(|action| argument.starts_with(action))
}

/// Returns true if the interpreter knows the effect of the program with this base name.
pub(super) fn is_tool(base_name: &str) -> bool {
    TOOLS.contains(&base_name) || tools::filters::is_filter(base_name)
}

impl Interpreter<'_> {
    pub(super) fn run_tool(&mut self, program: &str, call: &Call, state: State) -> Option<State> {
        if self.may_refuse_options(call, &state) {
            return self.run_or_fail(state, |runner, state| runner.run_known_tool(program, call, state));
        }
        self.run_known_tool(program, call, state)
    }

    fn run_known_tool(&mut self, program: &str, call: &Call, state: State) -> Option<State> {
        self.reads_input = false;
        let mut end = self.run_tool_alone(program, call, state)?;
        if std::mem::take(&mut self.reads_input)
            && let Some(Stream::Input(_)) = end.streams.open.get(&0)
        {
            // The next command continues to read the input where this program stopped.
            let rest = if READ_ALL.contains(&program) {
                Stream::Input(Text::default())
            } else {
                Stream::Unknown(Needs::answer("what `{}` leaves of its input").with(program))
            };
            end.streams.open.insert(0, rest);
        }
        Some(end)
    }

    fn run_tool_alone(&mut self, program: &str, call: &Call, state: State) -> Option<State> {
        self.note_operands(program, call, &state);
        if let Some(shape) = shape_of_line(program, call.arguments()).filter(|_| call.rest.is_none()) {
            self.reads_input = program.ends_with("sum");
            let text = Text::from(Unknown::new(shape, Needs::answer("what `{}` prints").with(program)));
            let status = if shape == Shape::Word { Status::Success } else { Status::Unknown };
            return Some(State { status, ..self.print_line(&text, state) });
        }
        if call.rest.is_some() && is_tool(program) && program != "echo" {
            return Some(self.run_tool_on_unknown(program, call, state));
        }
        Some(match program {
            "cat" => self.run_cat(call, state),
            "cp" | "mv" | "install" => self.run_copy(program, call, state),
            "ln" => self.run_link(call, state),
            "rm" => self.run_remove(call, state),
            "touch" => self.run_touch(call, state),
            "tee" => self.run_tee(call, state),
            "mkdir" => self.run_make_folder(call, state),
            "truncate" => self.run_on_files("truncate", call, state),
            "sed" => self.run_sed(call, state),
            "openssl" if call.known_arguments().is_some_and(|words| !words.contains(&"-out")) => {
                let text = Text::from(Unknown::new(Shape::Line, Needs::answer("what openssl prints")));
                self.print_line(&text, state)
            }
            "find" if call.known_arguments().is_some_and(|words| words.into_iter().all(finds_only)) => {
                self.end_unknown(program, state)
            }
            "envsubst" => self.run_envsubst(call, state),
            _ if tools::filters::is_filter(program) => self.run_filter(program, call, state),
            _ if SENDERS.contains(&program) => self.run_sender(program, call, state),
            "xargs" if starts_client(call) => self.run_sender(program, call, state),
            "getent" if call.arguments().first().is_some_and(|table| table.known() == Some("hosts")) => {
                self.run_host_lookup(state)
            }
            "sleep" => {
                self.sleeps += 1;
                let mut state = State { status: Status::Unknown, ..state };
                self.print(2, &Text::any(Needs::answer("what `sleep` complains of")), &mut state);
                state
            }
            _ if is_harmless(program) => self.end_unknown(program, state),
            _ => return self.run_unknown_program(call, &Needs::thing("{}").with(program), state),
        })
    }

    /// Simulates `getent hosts NAME`, which prints a line for each address of the host, or no line. The host is assumed
    /// to have at most one address, because a server refuses a config file with two addresses in place of one.
    fn run_host_lookup(&mut self, mut state: State) -> State {
        let needs = Needs::answer("which address a host has");
        self.print(2, &Text::any(needs.clone()), &mut state);
        self.print(1, &Unknown::new(Shape::Ended, needs).into(), &mut state);
        State { status: Status::Unknown, ..state }
    }

    fn print_line(&mut self, text: &Text, state: State) -> State {
        let mut line = text.clone();
        line.push_str("\n");
        self.print_and_succeed(&line, state)
    }

    /// Simulates a tool with an unknown number of arguments, which may read any file and, unless the tool only reads,
    /// write any file.
    fn run_tool_on_unknown(&mut self, program: &str, call: &Call, mut state: State) -> State {
        self.outcome.searched.insert(ANY_FILE.to_owned());
        let only_reads = matches!(
            program,
            "cat" | "grep" | "egrep" | "fgrep" | "head" | "tail" | "cut" | "tr" | "wc" | "openssl" | "test"
        ) || (tools::filters::is_filter(program) && !matches!(program, "awk" | "gawk" | "sort"));
        if !only_reads {
            let needs = call.rest.clone().map_or_else(|| Needs::thing("{}").with(program), |rest| rest.needs);
            state.files.forget_all(&needs);
            self.note_any();
        }
        self.end_unknown(program, state)
    }

    /// Returns the text of the file that `operand` names; `None` if it is missing or a directory. `-` is the standard
    /// input.
    pub(super) fn read_operand(&mut self, operand: &Text, state: &State) -> Option<Text> {
        if operand.known() == Some("-") {
            return Some(self.input(state));
        }
        match absolute(operand, state) {
            // The output goes to the file that is being read. Some tools refuse that, some never end, and some copy the
            // old text.
            Path::Known(path) if state.streams.get(1) == super::streams::Stream::File(path.clone()) => {
                Some(Text::any(Needs::thing("the text of {} while it is written").with(path)))
            }
            Path::Known(path) => match self.search_file(&path, state) {
                AtPath::File(content) => Some(content.text_or_unknown(&path)),
                AtPath::Missing | AtPath::Folder => None,
                AtPath::Unknown(needs) => Some(Text::any(needs)),
            },
            Path::Unknown(needs) => {
                self.outcome.searched.insert(ANY_FILE.to_owned());
                Some(Text::any(needs))
            }
        }
    }

    fn run_cat(&mut self, call: &Call, state: State) -> State {
        let files: Vec<Text> = call.arguments().iter().filter(|word| word.known() != Some("--")).cloned().collect();
        if files.iter().any(|word| word.known_start().len() > 1 && word.known_start().starts_with('-')) {
            return self.end_unknown("cat", state);
        }
        // `cat FILE > OTHER` keeps the origin of the file's content, such as a ConfigMap.
        let mut status = Status::Success;
        let mut state = state;
        if files.is_empty() {
            let input = self.input(&state);
            return self.print_and_succeed(&input, state);
        }
        for file in &files {
            if self.copy_whole(file, &mut state) {
                continue;
            }
            match self.read_operand(file, &state) {
                Some(text) => {
                    self.print(1, &text, &mut state);
                    if text.unknown().is_some_and(|unknown| unknown.shape.may_break()) {
                        status = Status::Unknown;
                    }
                }
                None => status = Status::Failure,
            }
        }
        State { status, ..state }
    }

    /// Copies `file` whole if the standard output goes to an empty file, so that the copy keeps the content's origin.
    /// Returns true if the file was copied.
    fn copy_whole(&mut self, file: &Text, state: &mut State) -> bool {
        let super::streams::Stream::File(target) = state.streams.get(1) else { return false };
        let Path::Known(source) = absolute(file, state) else { return false };
        let (AtPath::File(content), AtPath::File(target_content)) =
            (self.look(&source, state), state.files.look_up_path(&target, self.world))
        else {
            return false;
        };
        if target_content != Content::default() || source == target {
            return false;
        }
        self.put(&target, content, state);
        true
    }

    /// Makes the content of each file that the arguments name unknown, and that of all files below named directories.
    pub(super) fn forget_words(&mut self, program: &str, call: &Call, mut state: State) -> State {
        for word in call.arguments() {
            let path = absolute(word, &state);
            if let Path::Known(path) = &path {
                state.files.forget_below(path, &Needs::thing("{}").with(program), self.world);
                self.note_any();
            }
            self.forget_file(&path, &Needs::thing("{}").with(program), &mut state);
        }
        State { status: Status::Unknown, ..state }
    }

    /// Simulates a program that makes unknown changes to the files that its operands name, and to no others.
    pub(super) fn run_on_files(&mut self, program: &str, call: &Call, mut state: State) -> State {
        for word in call.arguments() {
            if !word.known_start().starts_with('-') {
                let path = absolute(word, &state);
                self.forget_file(&path, &Needs::thing("{}").with(program), &mut state);
            }
        }
        self.end_unknown(program, state)
    }

    fn run_tee(&mut self, call: &Call, mut state: State) -> State {
        let is_append = call.arguments().iter().any(|word| matches!(word.known(), Some("-a" | "--append")));
        let input = self.input(&state);
        let mut status = Status::Success;
        for word in call.arguments() {
            if word.known_start().starts_with('-') {
                continue;
            }
            let path = absolute(word, &state);
            let opens = self.opens_for_writing(&path, &state);
            // `tee` fails if any file can't be written, but it still writes the other files.
            if opens != Some(true) && status != Status::Failure {
                status = Status::of(opens);
            }
            match path {
                _ if opens == Some(false) => {}
                Path::Known(path) if path.starts_with("/dev/") => {}
                Path::Known(path) if is_append => self.append(&path, &input, &mut state),
                Path::Known(path) => self.write(&path, Content::from(input.clone()), &mut state),
                path @ Path::Unknown(_) => self.forget_file(&path, &Needs::thing("`tee`"), &mut state),
            }
        }
        State { status, ..self.print_and_succeed(&input, state) }
    }

    fn run_envsubst(&mut self, call: &Call, state: State) -> State {
        let input = self.input(&state);
        if !self.read_through([&input]) {
            return self.end_unknown("envsubst", state);
        }
        let substituted = tools::filters::envsubst(call.arguments(), &input, &|name| self.exported_value(name, &state));
        let end = self.print_and_succeed(&substituted.output, state);
        State { status: Status::of(substituted.status), ..end }
    }

    /// Returns the value of a variable as a child process sees it; `None` if it is unset or not exported.
    fn exported_value(&self, name: &str, state: &State) -> Option<Text> {
        match (state.variables.get(name), state.value(name, self.world)) {
            (Some(variable), _) if !variable.is_exported => None,
            (_, Value::Text(text)) => Some(text),
            (_, Value::Unset) => None,
            (_, Value::Array(_) | Value::AnyArray(_)) => Some(Text::any(Needs::thing("an array"))),
        }
    }

    fn run_filter(&mut self, program: &str, call: &Call, state: State) -> State {
        let operands = tools::filters::operands(program, call.arguments());
        let Some(operands) = operands else { return self.run_opaque_filter(program, call, state) };
        let mut input = Text::default();
        let mut may_be_missing = false;
        for index in &operands {
            let Some(word) = call.arguments().get(*index).cloned() else { continue };
            match self.read_operand(&word, &state) {
                Some(text) => drop(self.extend(&mut input, &text)),
                None => return self.end_unknown(program, state),
            }
            may_be_missing |= !is_there(&word, &state, self.world);
        }
        if operands.is_empty() {
            input = self.input(&state);
        }
        if let Some(line) = self.select_unknown_line(program, call, &input) {
            return State { status: Status::Unknown, ..self.print_and_succeed(&line, state) };
        }
        if !self.filter(program, call.arguments(), &input) {
            return self.end_unknown(program, state);
        }
        match tools::filters::run(program, call.arguments(), &input) {
            // If the file is missing, the filter prints nothing and fails.
            Some(filtered) if may_be_missing => {
                let output = filtered.output.join(&Text::default(), &Needs::answer("what `{}` prints").with(program));
                let end = self.print_and_succeed(&output, state);
                State { status: Status::Unknown, ..end }
            }
            Some(filtered) => {
                let end = self.print_and_succeed(&filtered.output, state);
                State { status: Status::of(filtered.status), ..end }
            }
            None => self.run_opaque_filter(program, call, state),
        }
    }

    /// Returns the output of `grep -E PATTERN` or `grep .` for one unknown line, or of `grep -E PATTERN` for a reply of
    /// `redis-cli`; `None` for any other call. No pattern can make that output known, so the pattern is not compiled:
    /// compiling one for an IP address takes a fifth of the budget.
    fn select_unknown_line(&self, program: &str, call: &Call, input: &Text) -> Option<Text> {
        let words = call.known_arguments()?;
        let ([Piece::Unknown(unknown)], "grep", ["-E", _] | ["."]) = (input.pieces(), program, words.as_slice()) else {
            return None;
        };
        let is_client_reply =
            unknown.needs == Needs::thing("the output of {}").with(Needs::thing("{}").with("redis-cli"));
        let shape = if unknown.shape <= Shape::Ended {
            Shape::Ended
        } else if !is_client_reply || words == ["."] {
            return None;
        } else if self.world.assumes_one_address() {
            Shape::Ended
        } else {
            self.skip_compiling(call.arguments());
            Shape::Any
        };
        Some(Unknown::new(shape, unknown.needs.clone()).into())
    }

    /// Simulates a filter whose options or program are not supported. The output is unknown, and `awk` and `sort` may
    /// write files.
    fn run_opaque_filter(&mut self, program: &str, call: &Call, mut state: State) -> State {
        let may_write = match program {
            "awk" | "gawk" | "mawk" => !call.known_arguments().is_some_and(|words| {
                words
                    .iter()
                    .all(|word| !word.contains(['>', '|']) && !word.contains("system") && !word.starts_with("-i"))
            }),
            "sort" => call.arguments().iter().any(|word| word.known().is_none_or(|word| word.starts_with("-o"))),
            _ => false,
        };
        if may_write {
            let needs = call
                .arguments()
                .iter()
                .find(|word| word.known().is_none())
                .map_or_else(|| Needs::thing("{}").with(program), Text::needs);
            state.files.forget_all(&needs);
            self.note_any();
        }
        self.end_unknown(program, state)
    }
}
