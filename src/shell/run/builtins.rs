//! The shell's builtin commands.

use super::call::Call;
use super::conditions::StateFiles;
use super::interpreter::Interpreter;
use super::names::mentions_server;
use super::paths::{Path, absolute};
use super::state::{State, Status, Value};
use super::world::{AtPath, Known};
use crate::needs::Needs;
use crate::shell::dialect::Dialect;
use crate::shell::text::{Shape, Text, Unknown};
use crate::shell::tools;

/// The options that `set -o` accepts in every shell.
const OPTIONS_OF_SH: [&str; 11] = [
    "allexport",
    "errexit",
    "ignoreeof",
    "monitor",
    "noclobber",
    "noexec",
    "noglob",
    "notify",
    "nounset",
    "verbose",
    "xtrace",
];

/// The command and the state, which are returned to the caller if the command is not a builtin.
pub(super) type NotBuiltin = Box<(Call, State)>;

impl Interpreter<'_> {
    pub(super) fn run_builtin(&mut self, name: &str, call: Call, state: State) -> Result<Option<State>, NotBuiltin> {
        if self.may_lack_builtin(name) {
            let run = |runner: &mut Self, state| runner.run_builtin_of_shell(name, call, state).unwrap_or_default();
            return Ok(self.run_or_fail(state, run));
        }
        self.run_builtin_of_shell(name, call, state)
    }

    fn run_builtin_of_shell(&mut self, name: &str, call: Call, state: State) -> Result<Option<State>, NotBuiltin> {
        match name {
            ":" | "true" | "wait" | "umask" | "ulimit" | "hash" | "bg" | "jobs" | "times" => {
                Ok(Some(State { status: Status::Success, ..state }))
            }
            "false" => Ok(Some(State { status: Status::Failure, ..state })),
            "exit" => Ok(self.exit_with(&call, state)),
            "return" => {
                let state = Self::with_status(&call, state);
                Ok(self.jump_out_of_function(state))
            }
            "break" | "continue" => {
                let levels = call.known(1).and_then(|word| word.parse().ok()).unwrap_or(1);
                Ok(self.jump_out_of_loop(levels, name == "break", state))
            }
            "exec" => Ok(self.run_exec(&call, state)),
            "command" => Ok(self.run_command_builtin(&call, state)),
            "builtin" => Ok(self.run_named(call.behind(1), state)),
            "eval" => Ok(self.run_eval(&call, state)),
            "." | "source" => Ok(self.run_source(&call, state)),
            "cd" | "pushd" | "popd" => Ok(Some(self.change_directory(&call, state))),
            "set" => Ok(Some(self.run_set(&call, state))),
            "shopt" => Ok(Some(self.run_shopt(&call, state))),
            "enable" | "unalias" => Ok(Some(State { status: Status::Unknown, ..state })),
            "alias" => Ok(Some(self.run_alias(&call, state))),
            "shift" => Ok(Some(self.shift(&call, state))),
            "unset" => Ok(Some(self.run_unset(&call, state))),
            "trap" => Ok(Some(self.run_trap(&call, state))),
            "read" => Ok(Some(self.run_read(&call, state))),
            "mapfile" | "readarray" => Ok(Some(self.run_mapfile(&call, state))),
            "getopts" | "let" => Ok(Some(self.set_unknown_variables(&call, state))),
            "echo" => Ok(Some(self.run_echo(&call, state))),
            "printf" => Ok(Some(self.run_printf(&call, state))),
            "test" | "[" => Ok(Some(self.run_test_command(&call, state))),
            "pwd" => {
                let directory = state.directory.clone();
                let text = directory
                    .map_or_else(|| Text::any(Needs::thing("the working directory")), |path| Text::from(path + "\n"));
                Ok(Some(self.print_and_succeed(&text, state)))
            }
            "type" | "kill" | "fg" | "history" | "caller" => Ok(Some(self.end_unknown(name, state))),
            _ => Err(Box::new((call, state))),
        }
    }

    fn with_status(call: &Call, mut state: State) -> State {
        match call.words.get(1).map(Text::known) {
            None if call.rest.is_none() => {}
            Some(Some("0")) => state.status = Status::Success,
            Some(Some(number)) if number.parse::<u8>().is_ok() => state.status = Status::Failure,
            _ => state.status = Status::Unknown,
        }
        state
    }

    fn exit_with(&mut self, call: &Call, state: State) -> Option<State> {
        let state = Self::with_status(call, state);
        self.exit(state)
    }

    /// Runs `exec`, which replaces the shell with a command. Without a command, the redirections of `exec` stay in
    /// effect.
    fn run_exec(&mut self, call: &Call, state: State) -> Option<State> {
        let mut skipped = 1;
        let mut state = state;
        while let Some(option) = call.known(skipped).filter(|word| word.starts_with('-')) {
            if option.contains('c') {
                state.hide_values(&Needs::thing("`exec -c`"));
            }
            skipped += if option == "-a" { 2 } else { 1 };
            if option == "--" {
                break;
            }
        }
        if call.words.len() <= skipped && call.rest.is_none() {
            return Some(State { status: Status::Success, ..state });
        }
        let inner = Call { is_exec: true, ..call.behind(skipped) };
        let end = self.run_named(inner, state)?;
        self.exit(end)
    }

    /// Runs `command NAME …`, which runs a program or builtin, or `command -v NAME`, which looks one up.
    fn run_command_builtin(&mut self, call: &Call, state: State) -> Option<State> {
        match call.known(1) {
            Some("-v") if call.rest.is_none() => match self.world.known_command("which", call.arguments().get(1..)?) {
                Some(Known::Prints(path)) => Some(self.print_and_succeed(&path, state)),
                _ => Some(self.end_unknown("command -v", state)),
            },
            Some("-v" | "-V") => Some(self.end_unknown("command -v", state)),
            Some("-p") => self.run_named(call.behind(2), state),
            _ if call.words.len() == 1 && call.rest.is_none() => Some(State { status: Status::Success, ..state }),
            _ => self.run_named(call.behind(1), state),
        }
    }

    fn change_directory(&mut self, call: &Call, mut state: State) -> State {
        let target = match call.known_arguments().as_deref() {
            Some([path]) if *path != "-" && call.known(0) != Some("popd") => Some((*path).to_owned()),
            _ => None,
        };
        let path = target.map(|target| absolute(&Text::from(target), &state));
        state.variables.remove("PWD");
        let Some(Path::Known(path)) = path else { return State { directory: None, status: Status::Unknown, ..state } };
        // `cd` into an unknown folder is assumed to succeed only if the script checks the status or has `set -e`.
        let is_status_checked = self.conditions > 0 || state.options.ends_on_failure == Some(true);
        let is_known_folder = matches!(state.files.look_up_path(&path, self.world), AtPath::Folder);
        match state.files.is_folder(&path, self.world) {
            Some(false) => state.status = Status::Failure,
            Some(true) if is_status_checked || is_known_folder => {
                state.directory = Some(path);
                state.status = Status::Success;
            }
            _ => {
                state.directory = None;
                state.status = Status::Unknown;
            }
        }
        state
    }

    fn run_set(&mut self, call: &Call, mut state: State) -> State {
        state.status = Status::Success;
        let mut index = 1;
        while let Some(word) = call.known(index) {
            let Some(sign) = word.chars().next().filter(|sign| matches!(sign, '-' | '+')) else { break };
            index += 1;
            if word == "--" {
                return with_parameters(call, index, state);
            }
            if word == "-" {
                break;
            }
            let is_on = sign == '-';
            if word.ends_with('o') {
                let option = call.known(index).unwrap_or_default();
                if self.dialect == Dialect::Posix && !OPTIONS_OF_SH.contains(&option) {
                    self.may_fail(&state); // dash exits on an unknown option.
                }
                state.options.set(option, is_on);
                index += 1;
            }
            for letter in word.chars().skip(1) {
                if letter == 'k' {
                    self.outcome.hide(Needs::answer("what words a script with `set -k` runs"));
                }
                state.options.set_letter(letter, is_on);
            }
        }
        if call.words.len() > index || (call.rest.is_some() && call.words.len() == index) {
            return with_parameters(call, index, state);
        }
        state
    }

    fn run_unset(&mut self, call: &Call, mut state: State) -> State {
        state.status = Status::Success;
        let Some(names) = call.known_arguments() else {
            state.hide_variables(&Needs::thing("`unset` of a name that is not known"));
            return state;
        };
        let names: Vec<String> = names.into_iter().map(str::to_owned).collect();
        let is_function = names.first().is_some_and(|word| word == "-f");
        for name in names.iter().filter(|name| !name.starts_with('-')) {
            if is_function {
                state.functions.remove(name);
            } else if let Some((array, _)) = name.split_once('[') {
                state.set(array, Value::AnyArray(Needs::thing("the elements of {}").with(array)), self.world);
            } else {
                state.set(name, Value::Unset, self.world);
            }
        }
        state
    }

    /// Runs bash's `shopt`. An option that affects globbing makes the result of pathname expansion unknown.
    fn run_shopt(&mut self, call: &Call, mut state: State) -> State {
        const OF_PATHS: [&str; 5] = ["nullglob", "dotglob", "nocaseglob", "globstar", "globasciiranges"];
        const HARMLESS: [&str; 8] = [
            "checkwinsize",
            "cmdhist",
            "extglob",
            "histappend",
            "huponexit",
            "interactive_comments",
            "progcomp",
            "sourcepath",
        ];
        state.status = Status::Unknown;
        for word in call.arguments() {
            match word.known() {
                Some(option) if option.starts_with('-') || HARMLESS.contains(&option) => {}
                Some(option) if OF_PATHS.contains(&option) => state.options.expands_no_paths = None,
                _ => self.outcome.hide(Needs::answer("what `shopt` changes")),
            }
        }
        state
    }

    /// Runs `alias`. dash expands aliases in scripts; bash does so only if that is enabled.
    fn run_alias(&mut self, call: &Call, mut state: State) -> State {
        if call.words.len() > 1 && self.dialect == Dialect::Posix {
            self.outcome.hide(Needs::answer("what an alias expands to"));
        }
        state.status = Status::Success;
        state
    }

    /// Runs `trap`. A handler for termination signals runs only when the server is asked to stop. Any other handler is
    /// treated as running concurrently with the rest of the script.
    fn run_trap(&mut self, call: &Call, mut state: State) -> State {
        state.status = Status::Success;
        self.note_paths_in(call.words.get(1).map(Text::known_start).unwrap_or_default());
        let is_at_end = call.words.iter().skip(2).all(|word| word.known().is_some_and(ends_container));
        if call.rest.is_none() && call.words.len() > 2 && is_at_end {
            let text = call.words.get(1).map(Text::known_start).unwrap_or_default();
            if mentions_server(text) {
                self.outcome.hide(Needs::thing("a trap that starts a server"));
            }
            return state;
        }
        let words = call.known_arguments().unwrap_or_default();
        let Some((text, signals)) = words.split_first() else {
            if call.words.len() > 1 || call.rest.is_some() {
                self.outcome.hide(Needs::thing("a trap that is not known"));
            }
            return state;
        };
        if matches!(*text, "" | "-" | "--" | "-p" | "-l") {
            return state;
        }
        if mentions_server(text) {
            self.outcome.hide(Needs::thing("a trap that starts a server"));
        }
        if signals.iter().any(|signal| matches!(*signal, "DEBUG" | "ERR" | "RETURN")) {
            self.outcome.hide(Needs::answer("what a trap does between the commands"));
        }
        let text = (*text).to_owned();
        let handler_state = self.fork(&state);
        self.run_beside(handler_state, state, |runner, handler_state| runner.run_text(&text, handler_state))
    }

    fn shift(&mut self, call: &Call, mut state: State) -> State {
        let count = match call.words.get(1) {
            None => Some(1),
            Some(text) => text.known().and_then(|word| word.parse::<usize>().ok()),
        };
        let parameters = &mut state.parameters;
        match count {
            Some(count) if count <= parameters.list.len() => {
                parameters.list.drain(..count);
                state.status = Status::Success;
                return state;
            }
            Some(_) if parameters.rest.is_none() => state.status = Status::Failure,
            _ => {
                parameters.list.clear();
                parameters.rest = Some(Unknown::new(Shape::Any, Needs::thing("the words that `shift` leaves")));
                state.status = Status::Unknown;
            }
        }
        if self.dialect == Dialect::Posix {
            // dash exits if there are fewer positional parameters than `shift` removes.
            self.may_fail(&state);
        }
        state
    }

    fn run_echo(&mut self, call: &Call, state: State) -> State {
        let text = match &call.rest {
            None => tools::echo::echo(call.arguments(), self.dialect),
            Some(rest) if self.dialect == Dialect::Bash => echo_prefix(call.arguments(), rest),
            Some(rest) => Text::any(rest.needs.clone()),
        };
        self.print_and_succeed(&text, state)
    }

    fn run_printf(&mut self, call: &Call, state: State) -> State {
        if call.known(1) == Some("-v") {
            return self.print_to_variable(call, state);
        }
        let Some(rest) = &call.rest else {
            let printed = tools::printf::printf(call.arguments(), self.dialect);
            let end = self.print_and_succeed(&printed.output, state);
            return State { status: Status::of(printed.status), ..end };
        };
        // The exit status is unknown, because an unknown argument may not be a number when the format expects one.
        let text = Text::any(rest.needs.clone());
        State { status: Status::Unknown, ..self.print_and_succeed(&text, state) }
    }

    /// Runs bash's `printf -v NAME FORMAT …`, which assigns the output to a variable.
    fn print_to_variable(&mut self, call: &Call, mut state: State) -> State {
        let Some(name) = call.known(2).map(str::to_owned) else {
            state.hide_variables(&Needs::thing("`printf -v` of a name that is not known"));
            return State { status: Status::Unknown, ..state };
        };
        let printed = tools::printf::printf(call.words.get(3..).unwrap_or_default(), self.dialect);
        let status = if call.rest.is_some() { Status::Unknown } else { Status::of(printed.status) };
        let text = call.rest.clone().map_or(printed.output, |rest| Text::any(rest.needs));
        match name.split_once('[') {
            Some((array, _)) => {
                state.set(array, Value::AnyArray(Needs::thing("the elements of {}").with(array)), self.world);
            }
            None if self.dialect == Dialect::Posix => {
                // Shells other than bash reject the option `-v` or print it.
                state.set(&name, Value::Text(Text::any(Needs::variable(&name))), self.world);
                return self.end_unknown("printf -v", state);
            }
            None => state.set(&name, Value::Text(text), self.world),
        }
        State { status, ..state }
    }

    fn run_test_command(&mut self, call: &Call, state: State) -> State {
        let status = match call.rest {
            None => {
                let files = StateFiles { world: self.world, state: &state };
                let name = call.known(0).unwrap_or_default();
                Status::of(tools::test::evaluate_test(name, call.arguments(), self.dialect, &files).status())
            }
            Some(_) => Status::Unknown,
        };
        State { status, ..state }
    }

    /// Simulates a command that has no side effects and whose output and exit status are unknown.
    pub(super) fn end_unknown(&mut self, command_name: &str, mut state: State) -> State {
        self.print_unknown(&Needs::thing("{}").with(command_name), &mut state);
        state.status = Status::Unknown;
        state
    }
}

/// Returns the output of bash's `echo` for `words` followed by unknown arguments. The output is entirely unknown if the
/// first word may be an option.
fn echo_prefix(words: &[Text], unknown_arguments: &Unknown) -> Text {
    let mut text = Text::default();
    for (index, word) in words.iter().enumerate() {
        text.push_str(if index == 0 { "" } else { " " });
        text.push(word);
    }
    if text.known_start().is_empty() || text.known_start().starts_with('-') {
        return Text::any(unknown_arguments.needs.clone());
    }
    // Arguments without line breaks are printed on a single line.
    text.push(&Unknown::new(unknown_arguments.shape.max(Shape::Line), unknown_arguments.needs.clone()).into());
    text.push_str("\n");
    text
}

/// Returns true if a signal name or number stops a container, or is the shell's `EXIT` trap.
fn ends_container(signal: &str) -> bool {
    matches!(signal.trim_start_matches("SIG"), "EXIT" | "0" | "TERM" | "15" | "INT" | "2" | "QUIT" | "3" | "HUP" | "1")
}

fn with_parameters(call: &Call, first_word_index: usize, mut state: State) -> State {
    state.parameters.list = call.words.iter().skip(first_word_index).cloned().collect();
    state.parameters.rest.clone_from(&call.rest);
    state
}
