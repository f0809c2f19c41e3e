//! Follows a probe's command to its exit status, given that every call of `redis-cli` in it fails in the same way.
//!
//! A denial rests on the result, so the run ends without one at the first command, word or condition that is unknown.

use std::cell::Cell;
use std::collections::BTreeMap;

use super::dialect::Dialect;
use super::parse::parse_with_memory_limit;
use super::run::names::base_name;
use super::syntax::{
    AssignedValue, CaseArm, CaseArmEnd, CommandKind, CommandList, Connector, DeclareArgument, ParameterExpansion,
    ParameterOperation, Pipeline, Redirect, RedirectKind, ShellCommand, ShellWord, VariableAssignment, WordPart,
};
use super::text::{PartialText, TextShape, UnknownPiece};
use super::tools::echo::simulate_echo;
use super::tools::filters::{find_input_file_indices, run_filter};
use super::tools::pattern::{ExpandedWordPart, Pattern, concatenate_word_parts};
use super::tools::test::{FileTests, evaluate_test};
use crate::needs::Needs;

const MAX_TREE_BYTES: usize = 256 << 10;
const MAX_SCRIPT_BYTES: usize = 16 << 10;
const MAX_WORD_BYTES: usize = 1024;
/// The most commands and words of one run.
const MAX_STEPS: usize = 512;
/// The most shells and subshells inside each other.
const MAX_DEPTH: usize = 6;

/// The options of `redis-cli` that leave the output and the status of a failed call alone: with a value, and without.
const CLIENT_OPTIONS: [&str; 11] =
    ["-h", "-p", "-t", "-a", "--pass", "--user", "--sni", "--cacert", "--cacertdir", "--cert", "--key"];
const CLIENT_FLAGS: [&str; 5] = ["-c", "--tls", "--insecure", "--no-auth-warning", "--raw"];

/// An environment variable of the probed container.
pub(crate) enum ProbeVariable {
    Text(String),
    /// One word that is not empty.
    Secret,
    Unknown,
}

/// The way in which a call of `redis-cli` fails.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ClientFailure {
    /// It gets no reply.
    NoConnection,
    /// It sends no password, and gets `NOAUTH`.
    NoPassword,
    /// It tries to log in, and then gets this error.
    Refused(&'static str),
}

/// The container in which a probe runs.
pub(crate) struct ProbedContainer<'a> {
    pub(crate) read_variable: &'a dyn Fn(&str) -> ProbeVariable,
    /// Returns the text of the file at an absolute path.
    pub(crate) read_file: &'a dyn Fn(&str) -> Option<String>,
}

impl ProbedContainer<'_> {
    /// Returns whether the probe `command` exits with 0 if its clients fail in this way; `None` if that is unknown.
    pub(crate) fn probe_passes(&self, command: &[String], failure: ClientFailure) -> Option<bool> {
        if command.iter().any(|word| word.contains("$$")) {
            return None; // The kubelet turns this into `$`.
        }
        let steps = Cell::new(MAX_STEPS);
        let mut shell = Shell {
            container: self,
            failure,
            steps: &steps,
            depth: 0,
            dialect: Dialect::Posix,
            variables: BTreeMap::new(),
            output: PartialText::default(),
            status: 0,
            substitution_status: 0,
            has_exited: false,
            has_errexit: false,
            has_pipefail: false,
        };
        let words: Vec<PartialText> = command.iter().map(|word| word.as_str().into()).collect();
        shell.run_program(&words, None, false)?;
        Some(shell.status == 0)
    }
}

#[derive(Clone)]
struct Shell<'a> {
    container: &'a ProbedContainer<'a>,
    failure: ClientFailure,
    steps: &'a Cell<usize>,
    /// 1 in the shell that the kubelet starts.
    depth: usize,
    dialect: Dialect,
    /// The variables that the script has set, and its arguments.
    variables: BTreeMap<String, PartialText>,
    output: PartialText,
    status: u8,
    /// The status of the last `$(…)` in the current command.
    substitution_status: u8,
    has_exited: bool,
    has_errexit: bool,
    has_pipefail: bool,
}

impl Shell<'_> {
    fn take_step(&self) -> Option<()> {
        self.steps.set(self.steps.get().checked_sub(1)?);
        Some(())
    }

    fn fork(&self) -> Option<Self> {
        (self.depth < MAX_DEPTH).then(|| Self { depth: self.depth + 1, output: PartialText::default(), ..self.clone() })
    }

    fn join(&mut self, child: &Self) {
        self.output.push_text(&child.output);
        self.status = child.status;
    }

    fn run_list(&mut self, list: &CommandList) -> Option<()> {
        if list.is_empty() {
            self.status = 0;
        }
        for (index, item) in list.iter().enumerate() {
            if self.has_exited {
                break;
            }
            // `set -e` may end the shell here. That fails the probe in the outermost shell, but not in an inner one.
            let may_have_ended = index > 0 && self.has_errexit && self.status != 0;
            if item.is_background || (may_have_ended && self.depth > 1) {
                return None;
            }
            self.run_pipeline(&item.first)?;
            for (connector, pipeline) in &item.rest {
                if !self.has_exited && (*connector == Connector::And) == (self.status == 0) {
                    self.run_pipeline(pipeline)?;
                }
            }
        }
        Some(())
    }

    fn run_pipeline(&mut self, pipeline: &Pipeline) -> Option<()> {
        if let [command] = pipeline.commands.as_slice() {
            self.run_command(command, None)?;
        } else {
            let (mut input, mut status) = (None, 0);
            for command in &pipeline.commands {
                let mut child = self.fork()?;
                child.run_command(command, input.as_ref())?;
                if child.status != 0 || !self.has_pipefail {
                    status = child.status;
                }
                input = Some(child.output);
            }
            self.output.push_text(&input?);
            self.status = status;
        }
        if pipeline.is_negated && !self.has_exited {
            self.status = u8::from(self.status == 0);
        }
        Some(())
    }

    fn run_command(&mut self, command: &ShellCommand, input: Option<&PartialText>) -> Option<()> {
        self.take_step()?;
        let (keeps_output, keeps_errors) = follow_redirects(&command.redirects)?;
        let earlier_output = self.output.clone();
        self.substitution_status = 0;
        match &command.kind {
            CommandKind::Simple { assignments, words } if !words.is_empty() => {
                if !assignments.iter().all(|assignment| assignment.name.ends_with("CLI_AUTH")) {
                    return None;
                }
                let fields = self.expand_to_fields(words)?;
                self.run_program(&fields, input, keeps_errors)?;
            }
            _ if keeps_errors => return None,
            kind => self.run_compound_or_assignment(kind)?,
        }
        if !keeps_output {
            self.output = earlier_output;
        }
        Some(())
    }

    fn run_compound_or_assignment(&mut self, kind: &CommandKind) -> Option<()> {
        match kind {
            CommandKind::Simple { assignments, .. } => {
                for assignment in assignments {
                    self.assign(assignment)?;
                }
                self.status = self.substitution_status;
            }
            CommandKind::Declare { program, arguments, .. } if program == "export" => {
                for argument in arguments {
                    let DeclareArgument::Assignment(assignment) = argument else { return None };
                    self.assign(assignment)?;
                }
                self.status = 0;
            }
            CommandKind::Group(body) => self.run_list(body)?,
            CommandKind::Subshell(body) => {
                let mut child = self.fork()?;
                child.run_list(body)?;
                self.join(&child);
            }
            CommandKind::If { branches, otherwise } => {
                for (condition, body) in branches {
                    self.run_list(condition)?;
                    if self.has_exited {
                        return Some(());
                    }
                    if self.status == 0 {
                        return self.run_list(body);
                    }
                }
                match otherwise {
                    Some(body) => self.run_list(body)?,
                    None => self.status = 0,
                }
            }
            CommandKind::Case { subject, arms } => self.run_case(subject, arms)?,
            CommandKind::Condition(words) => {
                let [subject, operator, pattern] = words.as_slice() else { return None };
                let wants_match = match operator.as_unquoted_literal()? {
                    "=" | "==" => true,
                    "!=" => false,
                    _ => return None,
                };
                let subject = self.expand_to_text(subject)?;
                self.status = u8::from(self.matches_pattern(&subject, pattern)? != wants_match);
            }
            _ => return None,
        }
        Some(())
    }

    fn run_case(&mut self, subject: &ShellWord, arms: &[CaseArm]) -> Option<()> {
        let subject = self.expand_to_text(subject)?;
        for arm in arms {
            for pattern in &arm.patterns {
                if self.matches_pattern(&subject, pattern)? {
                    return if arm.end == CaseArmEnd::Leave { self.run_list(&arm.body) } else { None };
                }
            }
        }
        self.status = 0;
        Some(())
    }

    fn matches_pattern(&mut self, subject: &PartialText, pattern: &ShellWord) -> Option<bool> {
        let parts = self.expand(&pattern.parts, false)?;
        Pattern::new(&parts, self.dialect).matches(subject)
    }

    fn assign(&mut self, assignment: &VariableAssignment) -> Option<()> {
        let AssignedValue::Word(word) = &assignment.value else { return None };
        if assignment.index.is_some() || assignment.is_append || ["IFS", "PATH"].contains(&assignment.name.as_str()) {
            return None;
        }
        let value = self.expand_to_text(word)?;
        self.variables.insert(assignment.name.clone(), value);
        Some(())
    }

    /// Runs a program or builtin. With `keeps_errors`, its standard error is a part of the output.
    fn run_program(&mut self, words: &[PartialText], input: Option<&PartialText>, keeps_errors: bool) -> Option<()> {
        self.take_step()?;
        let (path, arguments) = words.split_first()?;
        let path = path.as_known_str()?;
        if path.starts_with('/')
            && let Some(script) = (self.container.read_file)(path)
        {
            let interpreter = script.lines().next()?.strip_prefix("#!")?.trim();
            let name = base_name(interpreter.trim_start_matches("/usr/bin/env "));
            return if matches!(name, "sh" | "bash") && !keeps_errors { self.run_shell(name, words) } else { None };
        }
        let program = base_name(path);
        match program {
            "exec" => {
                self.run_program(arguments, input, keeps_errors)?;
                self.has_exited = true;
            }
            "timeout" => {
                let skipped = match arguments.first()?.as_known_str()? {
                    "-s" | "-k" => 3,
                    option if option.starts_with('-') => return None,
                    _ => 1,
                };
                self.run_program(arguments.get(skipped..)?, input, keeps_errors)?;
            }
            "redis-cli" | "valkey-cli" | "keydb-cli" => self.run_client(arguments, keeps_errors)?,
            _ if keeps_errors => return None,
            "true" | ":" | "sleep" => self.status = 0,
            "false" => self.status = 1,
            "exit" => {
                if let Some(status) = arguments.first() {
                    self.status = status.as_known_str()?.parse().ok()?;
                }
                self.has_exited = true;
            }
            "set" => self.set_options(arguments)?,
            "echo" => self.print(&simulate_echo(arguments, self.dialect), true),
            "hostname" => self.print(&unknown(TextShape::Word), true),
            "[" | "test" => {
                self.status = u8::from(!evaluate_test(program, arguments, self.dialect, &UnknownFiles).is_success()?);
            }
            "sh" | "dash" | "ash" | "bash" => self.run_shell(program, arguments)?,
            _ => {
                if !find_input_file_indices(program, arguments)?.is_empty() {
                    return None;
                }
                let filtered = run_filter(program, arguments, input?)?;
                self.print(&filtered.output, filtered.status?);
            }
        }
        Some(())
    }

    fn print(&mut self, text: &PartialText, succeeds: bool) {
        self.output.push_text(text);
        self.status = u8::from(!succeeds);
    }

    fn set_options(&mut self, arguments: &[PartialText]) -> Option<()> {
        for argument in arguments {
            match argument.as_known_str()? {
                "pipefail" => self.has_pipefail = true,
                "errexit" => self.has_errexit = true,
                letters if is_option_of_letters(letters, "exo") => self.has_errexit |= letters.contains('e'),
                _ => return None,
            }
        }
        self.status = 0;
        Some(())
    }

    /// Runs `sh -c SCRIPT` or `sh FILE ARGUMENTS`.
    fn run_shell(&mut self, name: &str, arguments: &[PartialText]) -> Option<()> {
        let mut child = self.fork()?;
        child.dialect = if name == "bash" { Dialect::Bash } else { Dialect::Posix };
        (child.status, child.has_errexit, child.has_pipefail) = (0, false, false);
        // Whether a variable is exported is not tracked.
        for value in child.variables.values_mut() {
            *value = unknown(TextShape::Any);
        }
        let (first, rest) = arguments.split_first()?;
        let first = first.as_known_str()?;
        let script = if is_option_of_letters(first, "cex") && first.contains('c') {
            child.has_errexit = first.contains('e');
            rest.first()?.as_known_str()?.to_owned()
        } else {
            for (index, argument) in rest.iter().enumerate() {
                child.variables.insert((index + 1).to_string(), argument.clone());
            }
            (self.container.read_file)(first)?
        };
        if script.len() > MAX_SCRIPT_BYTES {
            return None;
        }
        let parsed = parse_with_memory_limit(MAX_TREE_BYTES, &script, child.dialect);
        if parsed.syntax_error.is_some() || (child.dialect == Dialect::Posix && parsed.first_bash_only_line.is_some()) {
            return None;
        }
        child.run_list(&parsed.list)?;
        self.join(&child);
        Some(())
    }

    fn run_client(&mut self, arguments: &[PartialText], keeps_errors: bool) -> Option<()> {
        let (mut words, mut exits_on_error) = (arguments.iter(), false);
        loop {
            let word = words.next()?.as_known_str()?;
            if CLIENT_OPTIONS.contains(&word) {
                words.next()?;
            } else if word == "-e" {
                exits_on_error = true;
            } else if !word.starts_with('-') {
                break;
            } else if !CLIENT_FLAGS.contains(&word) {
                return None;
            }
        }
        if keeps_errors && self.failure != ClientFailure::NoPassword {
            self.output.push_text(&unknown(TextShape::Any));
        }
        let reply = match self.failure {
            ClientFailure::NoConnection => {
                self.status = 1;
                return Some(());
            }
            ClientFailure::NoPassword => "NOAUTH Authentication required.",
            ClientFailure::Refused(reply) => reply,
        };
        // With `-e`, the error goes to the standard error.
        let printed = match (exits_on_error, keeps_errors) {
            (false, _) => format!("{reply}\n\n"),
            (true, true) => format!("{reply}\n"),
            (true, false) => String::new(),
        };
        self.print(&printed.into(), !exits_on_error);
        Some(())
    }

    fn expand_to_fields(&mut self, words: &[ShellWord]) -> Option<Vec<PartialText>> {
        let mut fields = Vec::new();
        for word in words {
            let parts = self.expand(&word.parts, false)?;
            let text = concatenate_word_parts(&parts);
            if parts.iter().all(stays_one_field) {
                fields.push(text);
            } else if matches!(parts.as_slice(), [part] if part.is_expanded) {
                let known = text.as_known_str().filter(|known| !may_be_glob(known))?;
                fields.extend(known.split_ascii_whitespace().map(PartialText::from));
            } else {
                return None;
            }
        }
        (fields.len() <= MAX_STEPS).then_some(fields)
    }

    fn expand_to_text(&mut self, word: &ShellWord) -> Option<PartialText> {
        Some(concatenate_word_parts(&self.expand(&word.parts, true)?))
    }

    fn expand(&mut self, parts: &[WordPart], is_quoted: bool) -> Option<Vec<ExpandedWordPart>> {
        self.take_step()?;
        let mut expanded = Vec::new();
        let mut bytes = 0;
        for part in parts {
            let next = match part {
                WordPart::Bare(text) => ExpandedWordPart::from_unquoted_literal(text.as_str()),
                WordPart::Quoted(text) => ExpandedWordPart::from_quoted_text(text.as_str()),
                WordPart::DoubleQuoted(inner) => {
                    ExpandedWordPart::from_quoted_text(concatenate_word_parts(&self.expand(inner, true)?))
                }
                WordPart::Parameter(parameter) => {
                    ExpandedWordPart::from_unquoted_expansion(self.expand_parameter(parameter, is_quoted)?)
                }
                WordPart::Substitution(list) => {
                    let mut child = self.fork()?;
                    child.run_list(list)?;
                    self.substitution_status = child.status;
                    ExpandedWordPart::from_unquoted_expansion(child.output.without_trailing_newlines())
                }
                WordPart::AnsiQuoted(_) | WordPart::Arithmetic(_) | WordPart::Process(_) => return None,
            };
            bytes += next.text.size_in_bytes();
            if bytes > MAX_WORD_BYTES {
                return None;
            }
            expanded.push(next);
        }
        Some(expanded)
    }

    fn expand_parameter(&mut self, parameter: &ParameterExpansion, is_quoted: bool) -> Option<PartialText> {
        if parameter.index.is_some() || parameter.name == "@" {
            return None;
        }
        let value = self.read_variable(&parameter.name);
        match &parameter.operation {
            ParameterOperation::Value => Some(value),
            ParameterOperation::Default { .. } if value.is_certainly_non_empty() => Some(value),
            ParameterOperation::Default { with_colon: true, word } if is_quoted && value.is_empty() => {
                self.expand_to_text(word)
            }
            _ => None,
        }
    }

    fn read_variable(&self, name: &str) -> PartialText {
        if name == "?" {
            return self.status.to_string().into();
        }
        if let Some(value) = self.variables.get(name) {
            return value.clone();
        }
        match (self.container.read_variable)(name) {
            ProbeVariable::Text(text) => text.into(),
            ProbeVariable::Secret => unknown(TextShape::Token),
            ProbeVariable::Unknown if name == "HOSTNAME" => unknown(TextShape::Word),
            ProbeVariable::Unknown => unknown(TextShape::Any),
        }
    }
}

/// Returns whether a command's standard output and its standard error reach the output; `None` if it uses a file.
fn follow_redirects(redirects: &[Redirect]) -> Option<(bool, bool)> {
    let (mut output, mut errors) = (true, false);
    for redirect in redirects {
        match (&redirect.kind, redirect.descriptor.unwrap_or(1)) {
            (RedirectKind::Write(file), 1) if file.as_literal()? == "/dev/null" => output = false,
            (RedirectKind::Write(file), 2) if file.as_literal()? == "/dev/null" => errors = false,
            (RedirectKind::Duplicate(other), 1) if other.as_literal()? == "2" => output = errors,
            (RedirectKind::Duplicate(other), 2) if other.as_literal()? == "1" => errors = output,
            _ => return None,
        }
    }
    (output || !errors).then_some((output, errors))
}

fn stays_one_field(part: &ExpandedWordPart) -> bool {
    match part.text.as_known_str() {
        _ if part.is_quoted => true,
        Some(text) => !(text.is_empty() || text.contains(char::is_whitespace) || may_be_glob(text)),
        None => part.text.overall_shape() <= TextShape::Token,
    }
}

fn may_be_glob(text: &str) -> bool {
    text != "[" && text.contains(['*', '?', '[', '{', '~'])
}

fn is_option_of_letters(word: &str, letters: &str) -> bool {
    word.strip_prefix('-').is_some_and(|rest| !rest.is_empty() && rest.chars().all(|letter| letters.contains(letter)))
}

fn unknown(shape: TextShape) -> PartialText {
    UnknownPiece::new(shape, Needs::thing("a text in a probe")).into()
}

struct UnknownFiles;

impl FileTests for UnknownFiles {
    fn exists(&self, _: &str) -> Option<bool> {
        None
    }

    fn is_file(&self, _: &str) -> Option<bool> {
        None
    }

    fn is_folder(&self, _: &str) -> Option<bool> {
        None
    }

    fn is_non_empty_file(&self, _: &str) -> Option<bool> {
        None
    }

    fn is_readable(&self, _: &str) -> Option<bool> {
        None
    }

    fn is_writable(&self, _: &str) -> Option<bool> {
        None
    }

    fn is_executable(&self, _: &str) -> Option<bool> {
        None
    }

    fn is_symlink(&self, _: &str) -> Option<bool> {
        None
    }
}

#[cfg(test)]
mod tests {
    use super::{ClientFailure, ProbeVariable, ProbedContainer};

    const READY: &str = "#!/bin/bash\nr=$(timeout -s 3 $1 redis-cli ping)\nif [[ $r != PONG ]]; then exit 1; fi\n";

    fn passes(script: &str, failure: ClientFailure) -> Option<bool> {
        let container = ProbedContainer {
            read_variable: &|name| if name == "PASSWORD" { ProbeVariable::Secret } else { ProbeVariable::Unknown },
            read_file: &|path| (path == "/ready.sh").then(|| READY.to_owned()),
        };
        container.probe_passes(&["sh", "-c", script].map(str::to_owned), failure)
    }

    #[test]
    fn follows_a_script_that_gets_noauth() {
        for (script, expected) in [
            ("redis-cli ping", Some(true)),
            ("redis-cli -e ping >/dev/null 2>&1", Some(false)),
            ("redis-cli ping 2>&1 | grep -q PONG", Some(false)),
            ("redis-cli ping | grep -Eq 'PONG|Authentication required'", Some(true)),
            ("! redis-cli ping | grep -q PONG", Some(true)),
            ("r=$(redis-cli ping); case $r in PONG) ;; NO*) ;; *) exit 1;; esac", Some(true)),
            ("r=$(redis-cli ping); echo $r | grep PONG || exit 1", Some(false)),
            ("if [ -z \"$PASSWORD\" ]; then redis-cli ping | grep -q PONG; fi", Some(true)),
            ("if [ -n \"$PASSWORD\" ]; then redis-cli ping | grep -q PONG; fi", Some(false)),
            ("/ready.sh 5", Some(false)),
            ("[ -f /tmp/skip ] || redis-cli ping | grep -q PONG", None),
            ("[ -z \"$OTHER\" ] || redis-cli ping | grep -q PONG", None),
            ("redis-cli --csv ping | grep -q PONG", None),
            ("[[ $(redis-cli ping) != PONG ]] && exit 1; exit 0", None),
        ] {
            assert_eq!(passes(script, ClientFailure::NoPassword), expected, "{script}");
        }
    }

    #[test]
    fn follows_a_script_that_cannot_connect() {
        for (script, expected) in [
            ("exec redis-cli -h $(hostname) -a $PASSWORD ping", Some(false)),
            ("r=$(redis-cli ping) || exit 1", Some(false)),
            ("r=$(redis-cli ping); [ -z \"$r\" ] || [ \"$r\" = PONG ]", Some(true)),
            ("redis-cli ping 2>&1 | grep -Eq 'PONG|refused'", None),
        ] {
            assert_eq!(passes(script, ClientFailure::NoConnection), expected, "{script}");
        }
    }

    #[test]
    fn gives_up_on_a_growing_script() {
        let script = format!("a=aa; {} false", "a=$a$a; ".repeat(64));
        assert_eq!(passes(&script, ClientFailure::NoConnection), None);
    }
}
