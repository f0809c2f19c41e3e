//! Runs external programs: wrappers such as `env`, shells, scripts, servers, clients and unknown programs.

use super::call::Call;
use super::interpreter::Interpreter;
use super::names::{HARMLESS, base_name, is_server, mentions_server};
use super::paths::{Path, absolute};
use super::searching::ANY_FILE;
use super::state::{Options, Parameters, State, Status, Value, Variable};
use super::world::AtPath;
use super::wrappers::Behind;
use crate::needs::Needs;
use crate::shell::dialect::Dialect;
use crate::shell::text::Text;

impl Interpreter<'_> {
    pub(super) fn run_program(&mut self, name: &str, call: Call, state: State) -> Option<State> {
        if !name.contains('/')
            && let Some(path) = self.find_on_path(name, &state)
        {
            return match path {
                Ok(path) => self.run_file(&path, &call, state),
                Err(needs) => {
                    self.outcome.hide(needs);
                    None
                }
            };
        }
        // A missing program after `exec` would stop the container, so in that case the program is assumed to exist.
        if !call.is_exec && self.image_lacks_program(base_name(name), &state) {
            return self.run_or_fail(state, |runner, state| runner.run_plain_program(name, call, state));
        }
        self.run_plain_program(name, call, state)
    }

    fn run_plain_program(&mut self, name: &str, call: Call, state: State) -> Option<State> {
        let base = base_name(name).to_owned();
        if is_server(&base) && (!name.contains('/') || !self.is_object_file(name, &state)) {
            return self.start_server(&call, state);
        }
        if name.contains('/') && !is_plain_program(&base) {
            return self.run_path(name, call, state);
        }
        match base.as_str() {
            "sh" | "dash" | "ash" | "bash" => self.run_shell(&base, &call, state),
            "redis-cli" | "valkey-cli" | "keydb-cli" => Some(self.run_client(&call, state)),
            _ => match super::wrappers::command_behind(&call) {
                Some(behind) => self.run_behind(&call, behind, state),
                None => self.run_tool(&base, &call, state),
            },
        }
    }

    /// Runs the command that a wrapper such as `env` or `su` starts.
    fn run_behind(&mut self, call: &Call, wrapped: Behind, mut state: State) -> Option<State> {
        let is_cleared = matches!(wrapped, Behind::Cleared { .. });
        let (at, set) = match wrapped {
            Behind::Command(at) => (at, Vec::new()),
            Behind::Variables { at, variables: set } | Behind::Cleared { at, variables: set } => (at, set),
            Behind::Script(at) => {
                let Some(text) = call.known(at).map(str::to_owned) else {
                    return self.run_unknown_program(call, &Needs::thing("its script"), state);
                };
                return self.run_inner_shell(&text, Parameters::of_shell(), call.is_exec, state);
            }
            Behind::Unknown => return self.run_unknown_program(call, &Needs::thing("its options"), state),
        };
        let inner = call.behind(at);
        if inner.words.is_empty() && inner.rest.is_none() {
            return Some(self.end_unknown(&call.display_name(), state));
        }
        // The wrapped command is another process, so its variables and working directory do not affect the shell.
        let mut process = self.fork(&state);
        if is_cleared {
            process.hide_values(&Needs::thing("{}").with(call.display_name()));
        }
        for (name, text) in set {
            let value = text.map_or(Value::Unset, Value::Text);
            process.variables.insert(name, Variable::exported(value));
        }
        let end = self.run_process(call.is_exec, process, |runner, process| runner.run_call(inner, process))?;
        Self::leave_subshell(&mut state, end);
        Some(state)
    }

    /// Looks for a program in the folders that the script or the manifest puts on `PATH`. Returns `Some(Err(_))` if a
    /// volume with unknown content may contain the program.
    fn find_on_path(&mut self, name: &str, state: &State) -> Option<Result<String, Needs>> {
        let Value::Text(path) = state.value("PATH", self.world) else { return None };
        let start = path.known_start().to_owned();
        for folder in start.split(':').filter(|folder| folder.starts_with('/')) {
            let candidate = format!("{folder}/{name}");
            match state.files.look_up_path(&candidate, self.world) {
                AtPath::File(_) if !self.world.is_executable(&candidate) => {}
                AtPath::File(_) => return Some(Ok(candidate)),
                AtPath::Unknown(needs) if self.world.locate(&candidate) != candidate => return Some(Err(needs)),
                AtPath::Unknown(_) | AtPath::Missing | AtPath::Folder => {}
            }
        }
        None
    }

    fn is_object_file(&self, path: &str, state: &State) -> bool {
        matches!(state.files.look_up_path(path, self.world), AtPath::File(_))
    }

    /// Runs a program whose name contains a slash.
    fn run_path(&mut self, program_path: &str, call: Call, state: State) -> Option<State> {
        match absolute(&Text::from(program_path), &state) {
            Path::Known(path) if self.is_object_file(&path, &state) => self.run_file(&path, &call, state),
            Path::Known(path) => {
                if matches!(state.files.look_up_path(&path, self.world), AtPath::Missing) {
                    self.outcome.missing_script = Some(path);
                    return Some(State { status: Status::Failure, ..state });
                }
                if let Some(known) = self.world.known_command(&path, call.arguments()) {
                    return self.run_known(&known, call, state);
                }
                if let AtPath::Unknown(needs) = state.files.look_up_path(&path, self.world) {
                    self.note_unread(&path, &needs);
                }
                self.run_unknown_program(&call, &Needs::thing("{}").with(path), state)
            }
            Path::Unknown(needs) => self.run_unknown_program(&call, &needs, state),
        }
    }

    /// Runs a script file with known content. A file without execute permission may fail, and the calling script then
    /// continues. After `exec` such a failure would stop the container, so the file is assumed to be executable.
    fn run_file(&mut self, path: &str, call: &Call, state: State) -> Option<State> {
        if call.is_exec || self.world.is_executable(path) {
            return self.run_executable(path, call, state);
        }
        self.run_or_fail(state, |runner, state| runner.run_executable(path, call, state))
    }

    fn run_executable(&mut self, path: &str, call: &Call, mut state: State) -> Option<State> {
        let AtPath::File(content) = self.look(path, &state) else {
            return self.run_unknown_program(call, &Needs::thing("{}").with(path), state);
        };
        let Some(text) = content.text().as_ref().and_then(Text::known).map(str::to_owned) else {
            return self.run_unknown_program(call, &Needs::thing("the text of {}").with(path), state);
        };
        let Some((dialect, options)) = interpreter_of(&text) else {
            self.outcome.has_script = true;
            if mentions_server(&text) {
                self.outcome.hide(Needs::answer("what {} does, which is not a shell script").with(path));
            }
            return self.run_unknown_program(call, &Needs::thing("{}").with(path), state);
        };
        self.outcome.scripts.push(path.to_owned());
        let parameters =
            Parameters { zero: Text::from(path), list: call.arguments().to_vec(), rest: call.rest.clone() };
        let is_missing = dialect == Dialect::Bash && !call.is_exec && self.image_lacks_program("bash", &state);
        let before = std::mem::replace(&mut self.dialect, dialect);
        let options = std::mem::replace(&mut state.options, options);
        let run = |runner: &mut Self, state| runner.run_inner_shell(&text, parameters, call.is_exec, state);
        let end = if is_missing { self.run_or_fail(state, run) } else { run(self, state) };
        self.dialect = before;
        end.map(|end| State { options, ..end })
    }

    /// Runs `sh -c …`, `sh FILE …` or a shell that reads its script from standard input.
    fn run_shell(&mut self, program: &str, call: &Call, mut state: State) -> Option<State> {
        let before = self.dialect;
        self.dialect = if program == "bash" { Dialect::Bash } else { Dialect::Posix };
        let mut index = 1;
        let mut is_inline = false;
        let mut reads_input = false;
        let mut options = Options::default();
        while let Some(word) = call.known(index).filter(|word| word.starts_with(['-', '+']) && word.len() > 1) {
            index += 1;
            if word == "--" {
                break;
            }
            let is_long = word.starts_with("--");
            is_inline |= !is_long && word.contains('c');
            reads_input |= !is_long && word.starts_with('-') && word.contains('s');
            if !is_long && word.contains(['l', 'O', 'k', 'n', 'r'])
                || matches!(word, "--login" | "--rcfile" | "--init-file")
            {
                self.outcome.hide(Needs::answer("what `{} {}` changes").with(program).with(word));
            }
            if is_long {
                continue;
            }
            for letter in word.chars() {
                options.set_letter(letter, word.starts_with('-'));
            }
            if word.ends_with('o') {
                options.set(call.known(index).unwrap_or_default(), word.starts_with('-'));
                index += 1;
            }
        }
        let before_options = std::mem::replace(&mut state.options, options);
        let end = if reads_input && !is_inline {
            self.run_input(call, index, state)
        } else {
            self.run_script_of_shell(call, index, is_inline, state)
        };
        let end = end.map(|end| State { options: before_options, ..end });
        self.dialect = before;
        end
    }

    fn run_script_of_shell(
        &mut self,
        call: &Call,
        script_index: usize,
        is_inline_script: bool,
        state: State,
    ) -> Option<State> {
        let Some(first) = call.words.get(script_index) else {
            if call.rest.is_some() || is_inline_script {
                return self.run_unknown_program(call, &Needs::thing("its script"), state);
            }
            return self.run_input(call, script_index, state);
        };
        let Some(known) = first.known().map(str::to_owned) else {
            return self.run_unknown_program(call, &first.needs(), state);
        };
        let list: Vec<Text> = call.words.iter().skip(script_index + 1).cloned().collect();
        if is_inline_script {
            let (zero, list) = match list.split_first() {
                Some((zero, list)) => (zero.clone(), list.to_vec()),
                None if call.rest.is_some() => (Text::any(Needs::thing("$0")), Vec::new()),
                None => (Text::from("sh"), Vec::new()),
            };
            return self.run_inner_shell(
                &known,
                Parameters { zero, list, rest: call.rest.clone() },
                call.is_exec,
                state,
            );
        }
        let parameters = Parameters { zero: first.clone(), list, rest: call.rest.clone() };
        let path = absolute(first, &state);
        let Path::Known(path) = path else {
            return self.run_unknown_program(call, &Needs::thing("the script {}").with(known), state);
        };
        if let Some(known) = self.world.known_command(&path, &parameters.list) {
            let inner = call.behind(script_index);
            return self.run_known(&known, inner, state);
        }
        match self.look(&path, &state) {
            AtPath::File(content) => match content.text().as_ref().and_then(Text::known).map(str::to_owned) {
                Some(text) => {
                    self.outcome.scripts.push(path);
                    self.run_inner_shell(&text, parameters, call.is_exec, state)
                }
                None => self.run_unknown_program(call, &Needs::thing("the text of {}").with(path), state),
            },
            AtPath::Missing | AtPath::Folder => {
                self.outcome.missing_script = Some(path);
                Some(State { status: Status::Failure, ..state })
            }
            AtPath::Unknown(needs) => {
                self.note_unread(&path, &needs);
                self.outcome.has_script = true;
                self.run_unknown_program(call, &needs, state)
            }
        }
    }

    /// Runs the script that a shell reads from its standard input. The positional parameters begin at
    /// `first_argument_index`.
    fn run_input(&mut self, call: &Call, first_argument_index: usize, state: State) -> Option<State> {
        let list = call.words.get(first_argument_index..).unwrap_or_default().to_vec();
        let parameters = Parameters { list, rest: call.rest.clone(), ..Parameters::of_shell() };
        match self.input(&state).known().map(str::to_owned) {
            Some(text) => self.run_inner_shell(&text, parameters, call.is_exec, state),
            None => self.run_unknown_program(call, &Needs::thing("the script on its standard input"), state),
        }
    }

    /// Records that a script is mounted from an object such as a ConfigMap, but that its content is unknown.
    pub(super) fn note_unread(&mut self, path: &str, needs: &Needs) {
        if self.world.is_given(path) {
            self.outcome.has_script = true;
            self.outcome.unread.get_or_insert_with(|| needs.clone());
            self.outcome.hide(needs.clone());
        }
    }

    /// Runs a script in a new shell process, which sees only the exported variables.
    fn run_inner_shell(
        &mut self,
        script: &str,
        parameters: Parameters,
        is_exec: bool,
        mut state: State,
    ) -> Option<State> {
        let mut inner = self.fork(&state);
        let world = self.world;
        for (name, variable) in inner.variables.iter_mut().filter(|(_, variable)| !variable.is_exported) {
            if world.variable(name).known().is_some() {
                *variable = Variable::exported(Value::Unset);
            }
        }
        inner.variables.retain(|_, variable| variable.is_exported);
        for variable in inner.variables.values_mut() {
            variable.is_read_only = false;
        }
        inner.functions.clear();
        inner.shadowed.clear();
        inner.parameters = parameters;
        let conditions = std::mem::take(&mut self.conditions);
        let end = self.run_process(is_exec, inner, |runner, inner| runner.run_script(script, inner));
        self.conditions = conditions;
        Self::leave_subshell(&mut state, end?);
        Some(state)
    }

    /// Parses and runs a whole script. The commands before a syntax error still run.
    fn run_script(&mut self, script: &str, state: State) -> Option<State> {
        self.outcome.has_script = true;
        if self.dialect == Dialect::Bash {
            for name in ["BASH_ENV", "BASHOPTS", "SHELLOPTS"] {
                let is_given = matches!(state.value(name, self.world), Value::Text(text) if text.known().is_some_and(|text| !text.is_empty()));
                if is_given {
                    self.outcome.hide(Needs::answer("what {} changes").with(name));
                }
            }
        }
        self.run_parsed(script, |runner, parsed| {
            if let Some(broken) = &parsed.broken {
                runner.outcome.hide(
                    Needs::thing("a script without a syntax error ({})")
                        .because("a script has a syntax error ({})")
                        .with(&broken.message),
                );
            }
            let may_end = runner.dialect == Dialect::Posix && parsed.bash_only.is_some() && runner.is_inner_shell();
            let end = if may_end {
                runner.run_or_end_midway(state, |runner, state| runner.run_list(&parsed.list, state))?
            } else {
                runner.run_list(&parsed.list, state)?
            };
            // A shell exits when it reaches a syntax error.
            if parsed.broken.is_some() { None } else { Some(end) }
        })
    }

    /// Simulates an unknown program, which may change every writable file.
    pub(super) fn run_unknown_program(&mut self, call: &Call, needs: &Needs, mut state: State) -> Option<State> {
        let name = call.known(0);
        self.outcome.searched.insert(ANY_FILE.to_owned());
        for word in &call.words {
            self.outcome.programs.extend(word.known().filter(|word| word.starts_with('/')).map(str::to_owned));
        }
        let mentions_a_server = call.words.iter().any(|word| word.known().is_some_and(mentions_server));
        let replaces_shell = call.is_exec;
        if name.is_none() || mentions_a_server || replaces_shell {
            self.outcome.hide(name.map_or_else(|| needs.clone(), |name| Needs::answer("what {} starts").with(name)));
        }
        if replaces_shell {
            return None;
        }
        let program = name.map_or_else(|| needs.clone(), |name| Needs::thing("{}").with(name));
        state.files.forget_all(&program);
        self.note_any();
        if let Some(name) = name.filter(|name| state.has_server && base_name(name).ends_with(".sh")) {
            self.change_server(name);
        }
        self.print_unknown(&program, &mut state);
        Some(State { status: Status::Unknown, ..state })
    }
}

/// Returns true if the interpreter tracks the optional arguments of a program: a server, `exec` or a wrapper such as
/// `env`.
pub(super) fn takes_optional_words(program: &str) -> bool {
    let base = base_name(program);
    is_server(base) || program == "exec" || super::wrappers::is_wrapper(base)
}

/// Returns true if the interpreter recognises a program by its file name, in whichever folder it is installed.
fn is_plain_program(program_name: &str) -> bool {
    matches!(program_name, "sh" | "dash" | "ash" | "bash" | "redis-cli" | "valkey-cli" | "keydb-cli")
        || super::wrappers::is_wrapper(program_name)
        || HARMLESS.contains(&program_name)
        || super::tools::is_tool(program_name)
}

/// Returns the shell and options in a script's `#!` line; `None` if the line names another program or an unsupported
/// option.
fn interpreter_of(script: &str) -> Option<(Dialect, Options)> {
    let mut options = Options::default();
    let Some(rest) = script.strip_prefix("#!") else { return Some((Dialect::Posix, options)) };
    let line = rest.lines().next().unwrap_or_default();
    let mut words = line.split_whitespace();
    let mut program = base_name(words.next().unwrap_or_default());
    if program == "env" {
        program = base_name(words.next().unwrap_or_default());
    }
    let dialect = match program {
        "bash" => Dialect::Bash,
        "sh" | "dash" | "ash" => Dialect::Posix,
        _ => return None,
    };
    // The kernel passes the rest of the `#!` line to the shell as a single argument.
    for letter in words.flat_map(|word| word.chars()) {
        match letter {
            '-' | 'x' | 'v' => {}
            'e' | 'f' | 'C' | 'u' => options.set_letter(letter, true),
            _ => return None,
        }
    }
    Some((dialect, options))
}
