//! `return`, `break` and `continue`.

use super::interpreter::{Frame, Interpreter};
use super::state::{State, Status};
use crate::needs::Needs;
use crate::shell::dialect::Dialect;

impl Interpreter<'_> {
    /// Runs `return`, which leaves a function or a sourced script. Anywhere else, `sh` exits and bash continues.
    pub(super) fn jump_out_of_function(&mut self, state: State) -> Option<State> {
        let is_inside = self.frames.iter().any(|frame| matches!(frame, Frame::Function(_)));
        if !is_inside && self.dialect == Dialect::Bash {
            return Some(State { status: Status::Failure, ..state });
        }
        for index in (0..self.frames.len()).rev() {
            match self.frames.get_mut(index) {
                Some(Frame::Function(returned)) => {
                    let before = returned.take();
                    let joined = self.join(before, Some(state));
                    if let Some(Frame::Function(returned)) = self.frames.get_mut(index) {
                        *returned = joined;
                    }
                    return None;
                }
                Some(Frame::Subshell(_)) | None => break,
                Some(Frame::Loop { .. }) => {}
            }
        }
        self.exit(state)
    }

    /// Runs `break` or `continue` for the enclosing loop number `levels`; 1 is the innermost loop.
    pub(super) fn jump_out_of_loop(&mut self, levels: usize, is_break: bool, mut state: State) -> Option<State> {
        state.status = Status::Success;
        let mut levels = levels;
        for index in (0..self.frames.len()).rev() {
            match self.frames.get_mut(index) {
                Some(Frame::Loop { broken, continued }) => {
                    levels = levels.saturating_sub(1);
                    if levels > 0 {
                        continue;
                    }
                    let before = if is_break { broken.take() } else { continued.take() };
                    let joined = self.join(before, Some(state));
                    if let Some(Frame::Loop { broken, continued }) = self.frames.get_mut(index) {
                        *(if is_break { broken } else { continued }) = joined;
                    }
                    return None;
                }
                // `break` and `continue` have no effect outside a loop. Shells disagree about a loop that encloses the
                // current function or subshell.
                Some(Frame::Function(_) | Frame::Subshell(_)) | None => {
                    let is_in_loop = self.frames.iter().any(|frame| matches!(frame, Frame::Loop { .. }));
                    if is_in_loop {
                        self.outcome.hide(
                            Needs::thing("a start script that breaks no loop from a function")
                                .because("the start script breaks a loop from a function"),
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
