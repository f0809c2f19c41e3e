//! Simple commands: expands their words, applies their assignments, and dispatches to a function, builtin or program.

use std::sync::Arc;

use super::arrays::{self, Element};
use super::call::Call;
use super::field::Field;
use super::interpreter::{Frame, Interpreter};
use super::state::{Parameters, State, Status, Value, Variable};
use crate::needs::Needs;
use crate::shell::dialect::Dialect;
use crate::shell::syntax::{AssignedValue, Assignment, Command, CommandKind, Part, Redirect, RedirectKind, Word};
use crate::shell::text::Text;

impl Interpreter<'_> {
    pub(super) fn run_simple(&mut self, command: &Command, mut state: State) -> Option<State> {
        let CommandKind::Simple { assignments, words } = &command.kind else { return Some(state) };
        let fields = self.expand_words(words, &mut state)?;
        let call = Call::new(fields);
        let appends = self.dialect == Dialect::Posix && assignments.iter().any(|assignment| assignment.is_append);
        if appends && !call.words.is_empty() {
            // dash does not support `NAME+=value`, and treats it as the name of a command.
            self.outcome.hide(
                Needs::thing("a command without a `+=` before it")
                    .because("the start script has a `+=` before a command"),
            );
        }
        if call.words.is_empty() && call.rest.is_none() {
            return self.run_assignments(command, assignments, state);
        }
        if call.known(0) == Some("exec") && call.words.len() == 1 && call.rest.is_none() {
            return self.keep_redirected(&command.redirects, state);
        }
        state.substituted = None;
        let is_builtin = call.known(0).is_some_and(is_special_builtin);
        let is_special = is_builtin && self.dialect == Dialect::Posix;
        let before = self.set_for_command(assignments, &mut state)?;
        self.hide_late_values(command, assignments, &mut state);
        state.substituted = None;
        let state = self.mind_read_only(state);
        let run = |runner: &mut Self, state| runner.run_call(call, state);
        let end = if is_builtin {
            self.run_redirected(&command.redirects, state, Self::end_refused, run)
        } else {
            self.run_redirected(&command.redirects, state, |_, state| Some(state), run)
        };
        let mut end = end?;
        for (name, variable) in before {
            if is_special {
                // After a special builtin, dash keeps the assigned value, while bash restores the old one.
                let needs = Needs::thing("the value of {}, which `sh` keeps or not").with(&name);
                end.set(&name, Value::Text(Text::any(needs)), self.world);
                continue;
            }
            match variable {
                Some(variable) => drop(end.variables.insert(name, variable)),
                None => drop(end.variables.remove(&name)),
            }
        }
        Some(end)
    }

    /// Marks assigned values as unknown if they contain a command substitution and a redirection may write a file. bash
    /// runs the substitution before the redirection, and dash runs it afterwards.
    fn hide_late_values(&self, command: &Command, assignments: &[Assignment], state: &mut State) {
        let is_late = self.dialect == Dialect::Posix && command.redirects.iter().any(opens_file);
        if !is_late || state.substituted.is_none() {
            return;
        }
        for assignment in assignments {
            let needs =
                Needs::thing("the value of {}, which is read before a redirection or after it").with(&assignment.name);
            state.set(&assignment.name, Value::Text(Text::any(needs)), self.world);
        }
    }

    /// Runs assignments without a command. The variables persist, as do the files that the redirections create. The
    /// exit status is that of the last command substitution.
    fn run_assignments(&mut self, command: &Command, assignments: &[Assignment], mut state: State) -> Option<State> {
        for assignment in assignments {
            self.assign(assignment, &mut state)?;
        }
        self.hide_late_values(command, assignments, &mut state);
        state.status = state.substituted.take().unwrap_or(Status::Success);
        if self.dialect == Dialect::Posix && assignments.iter().any(|assignment| assignment.is_append) {
            state.status = Status::Unknown;
        }
        let mut state =
            self.run_redirected(&command.redirects, state, |_, state| Some(state), |_, state| Some(state))?;
        state.substituted = None;
        if self.dialect == Dialect::Posix && !command.redirects.is_empty() && state.status != Status::Success {
            for assignment in assignments {
                // If the redirection fails, bash sets the variable and dash does not.
                state.set(&assignment.name, Value::Text(Text::any(Needs::variable(&assignment.name))), self.world);
            }
        }
        self.end_on_failure(state)
    }

    /// Applies the assignments in `NAME=value command`. Returns the previous variables, to be restored after the
    /// command.
    fn set_for_command(
        &mut self,
        assignments: &[Assignment],
        state: &mut State,
    ) -> Option<Vec<(String, Option<Variable>)>> {
        let mut before = Vec::new();
        for assignment in assignments {
            before.push((assignment.name.clone(), state.variables.get(&assignment.name).cloned()));
            self.assign(assignment, state)?;
            if let Some(variable) = state.variables.get_mut(&assignment.name) {
                variable.is_exported = true;
            }
        }
        before.reverse();
        Some(before)
    }

    /// Runs one variable assignment; `None` if the execution path ends.
    pub(super) fn assign(&mut self, assignment: &Assignment, state: &mut State) -> Option<()> {
        let name = &assignment.name;
        let value = match &assignment.value {
            AssignedValue::Array(elements) => self.array(name, elements, assignment.is_append, state)?,
            AssignedValue::Word(word) => {
                let text = self.expand_text(word, state)?;
                match &assignment.index {
                    Some(index) => self.with_element(name, index, text, state)?,
                    None if assignment.is_append && self.dialect == Dialect::Posix => {
                        let needs = Needs::thing("the value of {}, to which only bash appends by `+=`").with(name);
                        Value::Text(Text::any(needs))
                    }
                    None if assignment.is_append => self.appended(state.value(name, self.world), &text)?,
                    None => Value::Text(text),
                }
            }
        };
        if !self.world.meter().keep(name.len() + value.weight()) {
            return None;
        }
        state.set(name, value, self.world);
        Some(())
    }

    fn array(
        &mut self,
        name: &str,
        elements: &[(Option<Word>, Word)],
        is_append: bool,
        state: &mut State,
    ) -> Option<Value> {
        let mut unknown_reason: Option<Needs> = None;
        let mut list = match (is_append, state.value(name, self.world)) {
            (false, _) | (true, Value::Unset) => Vec::new(),
            (true, Value::Array(list)) => list,
            (true, Value::Text(text)) if text.known().is_some() => vec![Element::One(text)],
            (true, Value::Text(_) | Value::AnyArray(_)) => {
                unknown_reason = Some(Needs::thing("the elements of {}").with(name));
                Vec::new()
            }
        };
        for (index, word) in elements {
            if index.is_some() {
                unknown_reason = Some(Needs::thing("the elements of {}").with(name));
            }
            // Each word is expanded even if the array is unknown, because command substitutions have side effects.
            for field in self.expand_words(std::slice::from_ref(word), state)? {
                match field {
                    Field::One(text) => list.push(Element::One(text)),
                    Field::Maybe(texts) => list.push(Element::Maybe(texts)),
                    Field::Any(unknown) => unknown_reason = Some(unknown.needs),
                }
            }
        }
        Some(unknown_reason.map_or(Value::Array(list), Value::AnyArray))
    }

    /// Returns `value` with `suffix` appended, as `NAME+=suffix` does; `None` if the budget is exhausted.
    fn appended(&self, value: Value, suffix: &Text) -> Option<Value> {
        Some(match value {
            Value::Text(mut before) => {
                self.extend(&mut before, suffix).then_some(())?;
                Value::Text(before)
            }
            Value::Unset => Value::Text(suffix.clone()),
            Value::Array(mut list) => {
                let Some(Element::One(first)) = list.first_mut() else {
                    return Some(Value::AnyArray(Needs::thing("the elements of an array")));
                };
                self.extend(first, suffix).then_some(())?;
                Value::Array(list)
            }
            value @ Value::AnyArray(_) => value,
        })
    }

    /// Returns the value of the array `name` after the assignment `name[index]=text`.
    fn with_element(&mut self, name: &str, index: &Word, text: Text, state: &mut State) -> Option<Value> {
        let mut list = match state.value(name, self.world) {
            Value::Array(list) => list,
            Value::Unset => Vec::new(),
            Value::Text(_) | Value::AnyArray(_) => {
                return Some(Value::AnyArray(Needs::thing("the elements of {}").with(name)));
            }
        };
        match self.index(index, list.len(), state)? {
            Some(position) if position < arrays::leading(&list).len() => {
                if let Some(element) = list.get_mut(position) {
                    *element = Element::One(text);
                }
            }
            Some(position) if position == list.len() && arrays::certain(&list).is_some() => {
                list.push(Element::One(text))
            }
            _ => return Some(Value::AnyArray(Needs::thing("the elements of {}").with(name))),
        }
        Some(Value::Array(list))
    }

    /// Runs a command that another command invokes. The nesting is limited, because `command command …` adds a level
    /// for each word.
    pub(super) fn run_named(&mut self, call: Call, state: State) -> Option<State> {
        self.descend(|runner| runner.run_call(call, state))
    }

    /// Runs an expanded command as a function, a builtin or a program.
    pub(super) fn run_call(&mut self, call: Call, state: State) -> Option<State> {
        self.read_through(&call.words).then_some(())?;
        let Some(first) = call.words.first() else {
            // All words are unknown, so there may be no command at all.
            let needs = call.rest.clone().map_or_else(|| Needs::thing("its name"), |rest| rest.needs);
            return self.run_unknown_program(&call, &needs, state);
        };
        let may_take_optional = first.known().is_some_and(super::programs::takes_optional_words);
        let call = if may_take_optional { call } else { call.without_optional() };
        let Some(first) = call.words.first() else { return Some(state) };
        let Some(name) = first.known().map(str::to_owned) else {
            let needs = first.needs();
            return self.run_unknown_program(&call, &needs, state);
        };
        if !call.is_program && !name.contains('/') {
            match state.functions.get(&name).cloned() {
                Some(Some(body)) if self.world.known_command(&name, call.arguments()).is_none() => {
                    return self.call_function(&body, &call, state);
                }
                Some(None) => {
                    let mut state = state;
                    self.outcome.hide(Needs::thing("the body of function {}").with(name));
                    self.forget_state(&mut state, &Needs::thing("a function whose body is not known"));
                    return Some(state);
                }
                _ => {}
            }
        }
        if let Some(known) = self.world.known_command(&name, call.arguments()) {
            return self.run_known(&known, call, state);
        }
        match self.run_builtin(&name, call, state) {
            Ok(end) => end,
            Err(not_builtin) => {
                let (call, state) = *not_builtin;
                self.run_program(&name, call, state)
            }
        }
    }

    fn call_function(&mut self, body: &Arc<Command>, call: &Call, mut state: State) -> Option<State> {
        self.world.meter().work(state.parameters.weight() + call.weight());
        let before = state.parameters.clone();
        state.parameters =
            Parameters { zero: before.zero.clone(), list: call.arguments().to_vec(), rest: call.rest.clone() };
        state.shadowed.push(std::collections::BTreeMap::new());
        let depth = state.shadowed.len();
        self.frames.push(Frame::Function(None));
        let end = self.descend(|runner| runner.run_command(body, state));
        let Some(Frame::Function(returned)) = self.frames.pop() else { return end };
        let mut end = self.join(end, returned)?;
        while end.shadowed.len() >= depth {
            end.leave_function();
        }
        end.parameters = before;
        Some(end)
    }

    /// Parses and runs `script` in the current shell, as `eval` and `source` do.
    pub(super) fn run_text(&mut self, script: &str, state: State) -> Option<State> {
        self.run_parsed(script, |runner, parsed| {
            if let Some(broken) = parsed.broken {
                runner.outcome.hide(
                    Needs::thing("a script without a syntax error ({})")
                        .because("a script has a syntax error ({})")
                        .with(&broken.message),
                );
                return None;
            }
            runner.descend(|runner| runner.run_list(&parsed.list, state))
        })
    }
}

/// Returns true for a special builtin, after which a POSIX shell keeps the assignments that precede the command.
fn is_special_builtin(name: &str) -> bool {
    matches!(
        name,
        ":" | "." | "eval" | "exec" | "export" | "readonly" | "return" | "set" | "shift" | "times" | "trap" | "unset"
    )
}

/// Returns true if a redirection may change a file.
fn opens_file(redirect: &Redirect) -> bool {
    match &redirect.kind {
        RedirectKind::Here(_) | RedirectKind::HereString(_) | RedirectKind::Read(_) | RedirectKind::Duplicate(_) => {
            false
        }
        RedirectKind::ReadWrite(word)
        | RedirectKind::Write(word)
        | RedirectKind::Append(word)
        | RedirectKind::WriteBoth(word)
        | RedirectKind::AppendBoth(word) => !matches!(
            word.parts.as_slice(),
            [Part::Bare(path) | Part::Quoted(path)] if path.starts_with("/dev/")
        ),
    }
}
