//! Lists of commands: `a; b && c`.

use super::interpreter::{Frame, Interpreter};
use super::start::After;
use super::state::{State, Status};
use super::streams::Stream;
use crate::shell::syntax::{Connector, Item, List, Pipeline};

impl Interpreter<'_> {
    /// Runs commands in sequence. Returns the final state; `None` if no execution path reaches the end of the list.
    pub(crate) fn run_list(&mut self, list: &List, state: State) -> Option<State> {
        let ends = self.run_items(list, state);
        self.join_all(ends)
    }

    /// Runs commands in sequence, and returns the final state of each separate execution path.
    pub(super) fn run_items(&mut self, items: &[Item], mut state: State) -> Vec<State> {
        for (index, item) in items.iter().enumerate() {
            let first_new_start = self.outcome.starts.len();
            let ends_on_failure = state.options.ends_on_failure == Some(true) && self.conditions == 0;
            let mut ends = self.run_item(item, state);
            let rest = items.get(index + 1..).unwrap_or_default();
            if !rest.is_empty() && !ends_on_failure {
                self.mark_replaceable(first_new_start);
            }
            if ends.len() > 1 && !rest.is_empty() {
                return self.run_apart(rest, ends);
            }
            match ends.pop() {
                Some(end) if ends.is_empty() => state = end,
                Some(end) => {
                    ends.push(end);
                    return ends;
                }
                None => return ends,
            }
        }
        vec![state]
    }

    /// Records that the script continues when the servers from `first_start_index` onwards exit, so that it may start
    /// another server.
    fn mark_replaceable(&mut self, first_start_index: usize) {
        for start in self.outcome.starts.iter_mut().skip(first_start_index) {
            if start.after == After::Ends {
                start.after = After::GoesOn;
            }
        }
    }

    fn run_item(&mut self, item: &Item, state: State) -> Vec<State> {
        if item.is_background {
            let mut job_state = self.fork(&state);
            job_state.streams.open.insert(0, Stream::Nowhere);
            return vec![self.run_beside(job_state, state, |runner, job_state| {
                let ends = runner.run_and_or(item, job_state);
                runner.join_all(ends)
            })];
        }
        let ends = match item.branching_command() {
            Some(command) if self.keeps_apart(2) => self.run_branching(command, state),
            _ => self.run_and_or(item, state),
        };
        self.merge(ends)
    }

    fn run_and_or(&mut self, item: &Item, state: State) -> Vec<State> {
        let mut states = Vec::from_iter(self.run_in_chain(&item.first, state, !item.rest.is_empty()));
        for (index, (connector, pipeline)) in item.rest.iter().enumerate() {
            let wanted = if *connector == Connector::And { Status::Success } else { Status::Failure };
            let has_successor = index + 1 < item.rest.len();
            let mut ends = Vec::new();
            for path_state in states {
                if path_state.status == wanted {
                    ends.extend(self.run_in_chain(pipeline, path_state, has_successor));
                } else if path_state.status == Status::Unknown {
                    let mut skipped = self.fork(&path_state);
                    skipped.status = wanted.negated();
                    ends.extend(self.run_in_chain(pipeline, path_state, has_successor));
                    ends.push(skipped);
                } else {
                    ends.push(path_state);
                }
            }
            states = self.part(ends);
        }
        states
    }

    /// Runs one pipeline of an `&&` or `||` list. `set -e` applies only to the last pipeline of the list.
    fn run_in_chain(&mut self, pipeline: &Pipeline, state: State, has_successor: bool) -> Option<State> {
        let is_condition = has_successor || pipeline.is_negated;
        self.conditions += usize::from(is_condition);
        let end = self.run_pipeline(pipeline, state);
        self.conditions -= usize::from(is_condition);
        let mut end = end?;
        if pipeline.is_negated {
            end.status = end.status.negated();
        }
        // `set -e` was already applied inside a compound command, or did not apply, as in `if a; then b && c; fi`.
        if is_condition || pipeline.is_compound() { Some(end) } else { self.end_on_failure(end) }
    }

    fn run_pipeline(&mut self, pipeline: &Pipeline, state: State) -> Option<State> {
        if let [command] = pipeline.commands.as_slice() {
            return self.run_command(command, state);
        }
        self.descend(|runner| runner.run_pipe(&pipeline.commands, state))
    }

    /// Exits the shell if the last command failed and `set -e` is on.
    pub(super) fn end_on_failure(&mut self, state: State) -> Option<State> {
        let errexit = state.options.ends_on_failure.filter(|errexit| !errexit || !self.unsure);
        match state.status {
            _ if self.conditions > 0 || errexit == Some(false) => Some(state),
            Status::Success => Some(state),
            Status::Failure if errexit == Some(true) => self.exit(state),
            status => {
                self.may_fail(&state);
                let status = if errexit == Some(true) { Status::Success } else { status };
                Some(State { status, ..state })
            }
        }
    }

    /// Returns true if the current shell is a child of another shell, which continues if the child fails.
    pub(super) fn is_inner_shell(&self) -> bool {
        self.frames.iter().filter(|frame| matches!(frame, Frame::Subshell(_))).count() > self.own
    }

    /// Records that the shell may exit with a failure at this point. Has no effect if that exit would end the
    /// container.
    pub(super) fn may_fail(&mut self, state: &State) {
        if self.is_inner_shell() {
            let failed = State { status: Status::Failure, ..self.fork(state) };
            self.exit(failed);
        }
    }
}
