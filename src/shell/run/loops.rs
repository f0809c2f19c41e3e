//! Loops. Known iterations run one by one; an unknown number of iterations runs until the state stops changing.

use super::field::Field;
use super::interpreter::{Frame, Interpreter};
use super::parameters::last_status;
use super::state::{State, Status, Value};
use crate::needs::Needs;
use crate::shell::syntax::{List, Word};
use crate::shell::text::{Shape, Text, Unknown};

/// The maximum number of loop iterations that are run one by one.
const MAX_ROUNDS: usize = 256;
/// The number of joined iterations after which a state that still changes is marked as unknown.
const MAX_JOINS: usize = 3;

const NEEDS: Needs = Needs::thing("a loop whose rounds are not known");

/// The number of `sleep` calls and the remaining budget at the start of a loop.
#[derive(Clone, Copy)]
struct LoopStart {
    sleeps: usize,
    budget: usize,
}

impl Interpreter<'_> {
    fn start_loop(&self) -> LoopStart {
        LoopStart { sleeps: self.sleeps, budget: self.world.meter().left() }
    }

    /// Returns true if a loop has used much of the budget, and sleeps or may have hit a `break`. The remaining
    /// iterations of such a loop are treated as unknown, so that the budget lasts until the server starts.
    fn is_long_retry(&self, start: LoopStart, break_state: Option<&State>) -> bool {
        (self.sleeps > start.sleeps || break_state.is_some()) && self.world.meter().has_used_much(start.budget)
    }

    pub(super) fn run_for(
        &mut self,
        variable_name: &str,
        words: Option<&[Word]>,
        body: &List,
        mut state: State,
    ) -> Option<State> {
        let fields = if let Some(words) = words {
            self.expand_words(words, &mut state)?
        } else {
            let mut fields: Vec<Field> = state.parameters.list.iter().cloned().map(Field::One).collect();
            fields.extend(state.parameters.rest.clone().map(Field::Any));
            fields
        };
        // The first iteration still sees the `$?` from before the loop. A loop without iterations succeeds.
        let is_certain = fields.iter().all(|field| matches!(field, Field::One(_)));
        state.status = match last_status(&state, self.dialect) {
            _ if fields.is_empty() => Status::Success,
            before if is_certain => before,
            before => before.join(Status::Success),
        };
        state.substituted = None;
        let mut break_state = None;
        let mut current = Some(state);
        let start = self.start_loop();
        for (index, field) in fields.iter().enumerate() {
            let Some(mut state) = current else { break };
            if fields.len() - index > MAX_JOINS + 2 && self.is_long_retry(start, break_state.as_ref()) {
                let value = if fields.iter().all(is_word) {
                    Text::from(Unknown::new(Shape::Word, NEEDS))
                } else {
                    Text::any(NEEDS)
                };
                current = self.run_unknown_for(variable_name, &value, body, state, &mut break_state);
                break;
            }
            match field {
                Field::One(value) => {
                    state.set(variable_name, Value::Text(value.clone()), self.world);
                    current = self.run_round(body, state, &mut break_state);
                }
                Field::Maybe(_) | Field::Any(_) => {
                    let value = match field {
                        Field::Any(unknown) => Text::from(unknown.clone()),
                        _ => Text::any(Needs::thing("the elements of an array")),
                    };
                    current = self.run_unknown_for(variable_name, &value, body, state, &mut break_state);
                }
            }
        }
        self.join(current, break_state)
    }

    fn run_unknown_for(
        &mut self,
        variable_name: &str,
        value: &Text,
        body: &List,
        state: State,
        break_state: &mut Option<State>,
    ) -> Option<State> {
        self.run_unknown(state, break_state, |runner, mut state, break_state| {
            state.set(variable_name, Value::Text(value.clone()), runner.world);
            runner.run_round(body, state, break_state)
        })
    }

    /// Runs the loop body once and returns the state in which the next iteration begins. The states at a `break` are
    /// joined into `break_state`.
    fn run_round(&mut self, body: &List, state: State, break_state: &mut Option<State>) -> Option<State> {
        self.frames.push(Frame::Loop { broken: None, continued: None });
        let end = self.run_list(body, state);
        let Some(Frame::Loop { broken, continued }) = self.frames.pop() else { return end };
        *break_state = self.join(break_state.take(), broken);
        self.join(end, continued)
    }

    pub(super) fn run_while(&mut self, is_until: bool, condition: &List, body: &List, state: State) -> Option<State> {
        let continue_status = if is_until { Status::Failure } else { Status::Success };
        let mut break_state = None;
        // The exit status of a loop is that of the last command in its last iteration.
        let mut last_status = Status::Success;
        let mut current = Some(state);
        let start = self.start_loop();
        for _ in 0..MAX_ROUNDS {
            let Some(state) = current else { break };
            let before = self.fork(&state);
            let Some(tested) = self.run_test(condition, state) else {
                current = None;
                break;
            };
            if tested.status == Status::Unknown
                || (tested.status == continue_status && self.is_long_retry(start, break_state.as_ref()))
            {
                return self.run_unknown_while(condition, body, continue_status, tested, break_state);
            }
            if tested.status != continue_status {
                let done = State { status: last_status, ..tested };
                return self.join(Some(done), break_state);
            }
            current = self.run_round(body, tested, &mut break_state);
            last_status = current.as_ref().map_or(Status::Unknown, |state| state.status);
            if current.as_ref() == Some(&before) {
                // The iteration changed nothing, so the loop repeats until a concurrent process ends it.
                return self.join(current.map(|state| State { status: Status::Unknown, ..state }), break_state);
            }
        }
        match current {
            // The loop reached the iteration limit. Later iterations may change anything, so the state becomes unknown.
            Some(state) => {
                let mut state = state;
                self.forget_state(&mut state, &NEEDS);
                self.run_unknown_while(condition, body, continue_status, state, break_state)
            }
            None => break_state,
        }
    }

    fn run_unknown_while(
        &mut self,
        condition: &List,
        body: &List,
        continue_status: Status,
        tested: State,
        mut break_state: Option<State>,
    ) -> Option<State> {
        let end = self.run_unknown(tested, &mut break_state, |runner, state, break_state| {
            let next = runner.run_round(body, state, break_state)?;
            let tested = runner.run_test(condition, next)?;
            if tested.status == Status::Unknown || tested.status == continue_status {
                return Some(tested);
            }
            *break_state = runner.join(break_state.take(), Some(tested));
            None
        });
        let end = end.map(|end| State { status: Status::Unknown, ..end });
        self.join(end, break_state)
    }

    /// Runs a loop with an unknown number of iterations, joining their states until another iteration changes nothing.
    fn run_unknown(
        &mut self,
        state: State,
        break_state: &mut Option<State>,
        run_iteration: impl Fn(&mut Self, State, &mut Option<State>) -> Option<State>,
    ) -> Option<State> {
        let mut accumulated = state;
        for joins in 0.. {
            let before = self.fork(&accumulated);
            let next = run_iteration(self, before, break_state);
            let joined = next.map_or_else(|| accumulated.clone(), |next| accumulated.clone().join(next, self.world));
            if joined == accumulated || self.is_exhausted() {
                return Some(joined);
            }
            accumulated = joined;
            if joins >= MAX_JOINS {
                self.forget_state(&mut accumulated, &NEEDS);
                let widened = self.fork(&accumulated);
                run_iteration(self, widened, break_state);
                self.forget_state(&mut accumulated, &NEEDS);
                return Some(accumulated);
            }
        }
        None
    }

    /// Marks everything that a script can change as unknown: files, variables, captured output and the exit status.
    pub(super) fn forget_state(&mut self, state: &mut State, needs: &Needs) {
        state.files.forget_all(needs);
        self.note_any();
        state.hide_variables(needs);
        for text in &mut state.streams.captured {
            *text = Text::any(needs.clone());
        }
        state.status = Status::Unknown;
    }

    pub(super) fn run_arithmetic_for(
        &mut self,
        header_expressions: [&Word; 3],
        body: &List,
        state: State,
    ) -> Option<State> {
        let [init, condition, step] = header_expressions;
        let mut state = self.run_arithmetic(init, state)?;
        let mut break_state = None;
        let mut last_status = Status::Success;
        let start = self.start_loop();
        for _ in 0..MAX_ROUNDS {
            if condition.parts.is_empty() || self.is_long_retry(start, break_state.as_ref()) {
                break;
            }
            state = self.run_arithmetic(condition, state)?;
            match state.status {
                Status::Failure => {
                    let done = State { status: last_status, ..state };
                    return self.join(Some(done), break_state);
                }
                Status::Unknown => break,
                Status::Success => {}
            }
            let Some(next) = self.run_round(body, state, &mut break_state) else { return break_state };
            last_status = next.status;
            state = self.run_arithmetic(step, next)?;
        }
        let end = self.run_unknown(state, &mut break_state, |runner, state, break_state| {
            let next = runner.run_round(body, state, break_state)?;
            runner.run_arithmetic(step, next)
        });
        self.join(end, break_state)
    }
}

fn is_word(field: &Field) -> bool {
    let Field::One(value) = field else { return false };
    value.known().is_some_and(|text| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_alphanumeric()))
}
