//! Runs the builtins `eval`, `.` and `source`, which run text in the current shell.

use super::call::ExpandedCommand;
use super::interpreter::Interpreter;
use super::paths::{ResolvedPath, resolve_absolute_path};
use super::state::{ExitStatus, ShellState, VariableValue};
use super::world::PathEntry;
use crate::needs::Needs;
use crate::shell::dialect::Dialect;
use crate::shell::text::{PartialText, TextPiece, TextShape, UnknownPiece};

/// The name prefix of the placeholder variables that stand for the unknown arguments of an `eval`.
const PLACEHOLDER_PREFIX: &str = "__word_of_eval_";

impl Interpreter<'_> {
    pub(super) fn run_eval(&mut self, call: &ExpandedCommand, mut state: ShellState) -> Option<ShellState> {
        if let Some(words) = call.arguments_if_all_known() {
            let text = words.join(" ");
            state.status = ExitStatus::Success;
            return self.run_script_in_current_shell(&text, state);
        }
        if let Some((name, shape)) = self.find_target_and_shape_of_indirect_eval_assignment(call, &state) {
            let value = UnknownPiece::new(shape, Needs::variable(&name));
            state.set_variable(&name, VariableValue::Text(value.into()), self.world);
            return Some(ShellState { status: ExitStatus::Success, ..state });
        }
        if let Some((text, words)) = replace_unknown_eval_arguments_with_variables(call) {
            for (name, word) in &words {
                state.set_variable(name, VariableValue::Text(word.clone()), self.world);
            }
            state.status = ExitStatus::Success;
            let mut end = self.run_script_in_current_shell(&text, state)?;
            end.variables.retain(|name, _| !name.starts_with(PLACEHOLDER_PREFIX));
            return Some(end);
        }
        self.outcome.record_code_that_cannot_be_simulated(Needs::thing("the text that `eval` is given"));
        self.mark_whole_state_unknown(&mut state, &Needs::thing("`eval` of a text that is not known"));
        Some(state)
    }

    /// Recognises `eval NAME="\$PREFIX_$INDEX"`, which only assigns a variable; `None` for any other `eval`. Returns
    /// `NAME` and the characters that the variable `PREFIX_0` can contain, which are assumed for the assigned value
    /// too.
    fn find_target_and_shape_of_indirect_eval_assignment(
        &self,
        call: &ExpandedCommand,
        state: &ShellState,
    ) -> Option<(String, TextShape)> {
        let ([text], None) = (call.arguments(), &call.unknown_tail) else { return None };
        let (start, index, end) = match text.pieces() {
            [TextPiece::Known(start), TextPiece::Unknown(index)] => (start, index, ""),
            [TextPiece::Known(start), TextPiece::Unknown(index), TextPiece::Known(end)] => (start, index, end.as_str()),
            _ => return None,
        };
        let (name, prefix) = start.split_once(if end == "}" { "=${" } else { "=$" })?;
        let is_name =
            |name: &str| !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
        if !is_name(name) || !is_name(prefix) || index.shape > TextShape::Field || !matches!(end, "" | "}") {
            return None;
        }
        let shape = match state.read_variable(&format!("{prefix}0"), self.world) {
            VariableValue::Text(first) => first.overall_shape().max(TextShape::Field),
            _ => TextShape::Any,
        };
        Some((name.to_owned(), shape))
    }

    pub(super) fn run_source(&mut self, call: &ExpandedCommand, mut state: ShellState) -> Option<ShellState> {
        let Some(text) = call.words.get(1) else { return Some(ShellState { status: ExitStatus::Failure, ..state }) };
        if let Some(known) = text.as_known_str().and_then(|path| self.world.find_known_image_command(path, &[])) {
            return self.run_known_image_command(&known, call.clone(), state);
        }
        let path = match text.as_known_str() {
            // The shell searches `PATH` first for a name without a slash, so the file is unknown.
            Some(name) if !name.contains('/') => ResolvedPath::Unknown(Needs::thing("the script {}").with(name)),
            _ => resolve_absolute_path(text, &state),
        };
        let entry = match &path {
            ResolvedPath::Known(path) => self.look_up_path_and_record_read(path, &state),
            ResolvedPath::Unknown(needs) => PathEntry::Unknown(needs.clone()),
        };
        if let (ResolvedPath::Known(path), PathEntry::Unknown(needs)) = (&path, &entry) {
            self.record_unreadable_script_if_in_read_only_mount(path, needs);
        }
        let content = match entry {
            PathEntry::File(content) => content.text_if_present_on_all_branches(),
            PathEntry::Missing if self.dialect == Dialect::Posix => {
                return self.exit_current_shell(ShellState { status: ExitStatus::Failure, ..state });
            }
            PathEntry::Missing => return Some(ShellState { status: ExitStatus::Failure, ..state }),
            PathEntry::Folder | PathEntry::Unknown(_) => None,
        };
        let Some(script) = content.as_ref().and_then(PartialText::as_known_str) else {
            let script_name = text.as_known_str().unwrap_or("a script").to_owned();
            self.mark_whole_state_unknown(
                &mut state,
                &Needs::thing("the script {}, which is sourced").with(&script_name),
            );
            self.outcome.unknown_programs.push(script_name);
            return Some(state);
        };
        let before = state.parameters.clone();
        let has_arguments = call.words.len() > 2 || call.unknown_tail.is_some();
        if has_arguments && self.dialect == Dialect::Bash {
            state.parameters.list = call.words.iter().skip(2).cloned().collect();
            state.parameters.unknown_tail.clone_from(&call.unknown_tail);
        } else if has_arguments {
            // dash ignores the arguments of `.` and keeps the caller's positional parameters.
            state.parameters.list.clear();
            state.parameters.unknown_tail =
                Some(UnknownPiece::new(TextShape::Any, Needs::thing("the words of a sourced script")));
        }
        self.frames.push(super::interpreter::JumpTarget::Function(None));
        let end = self.run_script_in_current_shell(script, state);
        let Some(super::interpreter::JumpTarget::Function(returned)) = self.frames.pop() else { return end };
        let mut end = self.join_states(end, returned)?;
        if has_arguments {
            end.parameters = before;
        }
        Some(end)
    }
}

/// Returns the script of an `eval`, such as `eval redis-cli -p $PORT ping`, with a placeholder variable for each
/// unknown argument, and the placeholders' values. Returns `None` unless the script is one simple command whose unknown
/// arguments contain no shell metacharacters.
fn replace_unknown_eval_arguments_with_variables(
    call: &ExpandedCommand,
) -> Option<(String, Vec<(String, PartialText)>)> {
    if call.unknown_tail.is_some() || call.known_word_at(1).is_none() {
        return None;
    }
    let (mut text, mut words) = (String::new(), Vec::new());
    for word in call.arguments() {
        match word.as_known_str() {
            Some(known) if known.contains(|letter: char| "'\"`\\;&|<>(){}#\n".contains(letter)) => return None,
            Some(known) => text.extend([known, " "]),
            None if word.overall_shape() == TextShape::Word => {
                let name = format!("{PLACEHOLDER_PREFIX}{}", words.len());
                text.extend(["\"$", name.as_str(), "\" "]);
                words.push((name, word.clone()));
            }
            None => return None,
        }
    }
    Some((text, words))
}
