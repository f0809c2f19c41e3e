//! Lists of commands: `a; b && c`.

use super::interpreter::{Frame, Interpreter};
use super::start::After;
use super::state::{State, Status};
use super::streams::Stream;
use crate::shell::syntax::{Connector, Item, List, Pipeline};

impl Interpreter<'_> {
    /// Runs commands one after the other; the state in which they end, where they do.
    pub(crate) fn run_list(&mut self, list: &List, state: State) -> Option<State> {
        let ends = self.run_items(list, state);
        self.join_all(ends)
    }

    /// The same, with the paths apart that are kept so.
    pub(super) fn run_items(&mut self, items: &[Item], mut state: State) -> Vec<State> {
        for (at, item) in items.iter().enumerate() {
            let starts = self.outcome.starts.len();
            let ends_on_failure = state.options.ends_on_failure == Some(true) && self.conditions == 0;
            let mut ends = self.run_item(item, state);
            let rest = items.get(at + 1..).unwrap_or_default();
            if !rest.is_empty() && !ends_on_failure {
                self.mark_replaceable(starts);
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

    /// Of starts from this one on another may come behind: the shell goes on when the server ends at once.
    fn mark_replaceable(&mut self, from: usize) {
        for start in self.outcome.starts.iter_mut().skip(from) {
            if start.after == After::Ends {
                start.after = After::GoesOn;
            }
        }
    }

    fn run_item(&mut self, item: &Item, state: State) -> Vec<State> {
        if item.is_background {
            let mut aside = self.fork(&state);
            aside.streams.open.insert(0, Stream::Nowhere);
            return vec![self.run_beside(aside, state, |runner, aside| {
                let ends = runner.run_and_or(item, aside);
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
        for (at, (connector, pipeline)) in item.rest.iter().enumerate() {
            let wanted = if *connector == Connector::And { Status::Success } else { Status::Failure };
            let goes_on = at + 1 < item.rest.len();
            let mut ends = Vec::new();
            for here in states {
                if here.status == wanted {
                    ends.extend(self.run_in_chain(pipeline, here, goes_on));
                } else if here.status == Status::Unknown {
                    let mut skipped = self.fork(&here);
                    skipped.status = wanted.negated();
                    ends.extend(self.run_in_chain(pipeline, here, goes_on));
                    ends.push(skipped);
                } else {
                    ends.push(here);
                }
            }
            states = self.part(ends);
        }
        states
    }

    /// Runs a pipeline of a list with `&&` and `||`: only in the last one a failure ends the script.
    fn run_in_chain(&mut self, pipeline: &Pipeline, state: State, goes_on: bool) -> Option<State> {
        let is_condition = goes_on || pipeline.is_negated;
        self.conditions += usize::from(is_condition);
        let end = self.run_pipeline(pipeline, state);
        self.conditions -= usize::from(is_condition);
        let mut end = end?;
        if pipeline.is_negated {
            end.status = end.status.negated();
        }
        // What failed in a compound command has ended the shell there, or was let pass: `if a; then b && c; fi`.
        if is_condition || pipeline.is_compound() { Some(end) } else { self.end_on_failure(end) }
    }

    fn run_pipeline(&mut self, pipeline: &Pipeline, state: State) -> Option<State> {
        if let [command] = pipeline.commands.as_slice() {
            return self.run_command(command, state);
        }
        self.descend(|runner| runner.run_pipe(&pipeline.commands, state))
    }

    /// Ends the shell where a command failed and `set -e` is on.
    pub(super) fn end_on_failure(&mut self, end: State) -> Option<State> {
        let is_on = end.options.ends_on_failure.filter(|is_on| !is_on || !self.unsure);
        match end.status {
            _ if self.conditions > 0 || is_on == Some(false) => Some(end),
            Status::Success => Some(end),
            Status::Failure if is_on == Some(true) => self.exit(end),
            status => {
                self.may_fail(&end);
                let status = if is_on == Some(true) { Status::Success } else { status };
                Some(State { status, ..end })
            }
        }
    }

    /// Whether a shell runs in another one, which goes on when it fails.
    pub(super) fn is_inner_shell(&self) -> bool {
        self.frames.iter().filter(|frame| matches!(frame, Frame::Subshell(_))).count() > self.own
    }

    /// Notes that the shell may end here, with a failure. Where that ends the container nothing comes of it.
    pub(super) fn may_fail(&mut self, state: &State) {
        if self.is_inner_shell() {
            let failed = State { status: Status::Failure, ..self.fork(state) };
            self.exit(failed);
        }
    }
}
