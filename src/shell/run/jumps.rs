//! Runs the builtins `return`, `break` and `continue`.

use super::interpreter::{Interpreter, JumpTarget};
use super::state::{ExitStatus, ShellState};
use crate::needs::Needs;
use crate::shell::dialect::Dialect;

impl Interpreter<'_> {
    /// Runs `return`, which leaves a function or a sourced script. Anywhere else, `sh` exits and bash continues.
    pub(super) fn run_return(&mut self, state: ShellState) -> Option<ShellState> {
        let is_inside = self.frames.iter().any(|frame| matches!(frame, JumpTarget::Function(_)));
        if !is_inside && self.dialect == Dialect::Bash {
            return Some(ShellState { status: ExitStatus::Failure, ..state });
        }
        for index in (0..self.frames.len()).rev() {
            match self.frames.get_mut(index) {
                Some(JumpTarget::Function(returned)) => {
                    let before = returned.take();
                    let joined = self.join_states(before, Some(state));
                    if let Some(JumpTarget::Function(returned)) = self.frames.get_mut(index) {
                        *returned = joined;
                    }
                    return None;
                }
                Some(JumpTarget::Subshell(_)) | None => break,
                Some(JumpTarget::Loop { .. }) => {}
            }
        }
        self.exit_current_shell(state)
    }

    /// Runs `break N` or `continue N`, where N is `levels` and 1 is the innermost loop. Returns the state only outside
    /// a loop, where the command has no effect.
    pub(super) fn run_break_or_continue(
        &mut self,
        levels: usize,
        is_break: bool,
        mut state: ShellState,
    ) -> Option<ShellState> {
        state.status = ExitStatus::Success;
        let mut levels = levels;
        for index in (0..self.frames.len()).rev() {
            match self.frames.get_mut(index) {
                Some(JumpTarget::Loop { broken, continued }) => {
                    levels = levels.saturating_sub(1);
                    if levels > 0 {
                        continue;
                    }
                    let before = if is_break { broken.take() } else { continued.take() };
                    let joined = self.join_states(before, Some(state));
                    if let Some(JumpTarget::Loop { broken, continued }) = self.frames.get_mut(index) {
                        *(if is_break { broken } else { continued }) = joined;
                    }
                    return None;
                }
                // `break` and `continue` have no effect outside a loop. Shells disagree about a loop that encloses the
                // current function or subshell.
                Some(JumpTarget::Function(_) | JumpTarget::Subshell(_)) | None => {
                    let is_in_loop = self.frames.iter().any(|frame| matches!(frame, JumpTarget::Loop { .. }));
                    if is_in_loop {
                        self.outcome.record_code_that_cannot_be_simulated(
                            Needs::thing("a start script that breaks no loop from a function")
                                .with_custom_reason_for_unknown_fact("the start script breaks a loop from a function"),
                        );
                        return None;
                    }
                    return Some(state);
                }
            }
        }
        Some(state)
    }
}
