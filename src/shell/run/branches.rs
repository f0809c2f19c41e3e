//! Branches with an unknown condition: both sides run, and their states are joined into what is true of both.
//!
//! A join loses information. If one branch sets `EXTRA=--appendonly yes` and the other does not, `$EXTRA` becomes an
//! arbitrary line, which might also set maxmemory. A script whose server configuration is unknown for that reason runs
//! a second time with separate execution paths. Each path then runs to the end of its command list and starts its own
//! server.

use super::interpreter::Interpreter;
use super::state::{State, Status};
use crate::shell::syntax::{Command, CommandKind, Item, List};

/// The work that an `if` or `case` charges to the budget, in addition to the commands inside it.
const WORK_OF_BRANCHES: usize = 2000;

impl Interpreter<'_> {
    /// Returns true if each current execution path can split into `path_count` paths without exceeding the limit.
    pub(super) fn keeps_apart(&self, path_count: usize) -> bool {
        self.paths.have_room(path_count)
    }

    /// Returns the states unchanged if the limit on execution paths allows that many, or else joined into one state.
    pub(super) fn part(&self, states: Vec<State>) -> Vec<State> {
        if self.keeps_apart(states.len()) { states } else { Vec::from_iter(self.join_all(states)) }
    }

    /// Joins the execution paths that have the same variables, files, positional parameters and working directory.
    pub(super) fn merge(&self, states: Vec<State>) -> Vec<State> {
        if states.len() < 2 {
            return states;
        }
        let mut merged: Vec<State> = Vec::new();
        for end in states {
            match merged.iter().position(|other| other.goes_on_as(&end)) {
                Some(at) => {
                    let other = merged.swap_remove(at);
                    merged.extend(self.join(Some(other), Some(end)));
                }
                None => merged.push(end),
            }
        }
        merged
    }

    /// Runs the remaining items of a command list separately on each execution path.
    pub(super) fn run_apart(&mut self, items: &[Item], path_states: Vec<State>) -> Vec<State> {
        let before = self.paths;
        self.paths.multiply(path_states.len());
        let mut ends = Vec::new();
        for state in path_states {
            ends.extend(self.run_items(items, state));
        }
        self.paths = before;
        let merged = self.merge(ends);
        self.part(merged)
    }

    /// Runs an `if` or `case` command, and returns the final state of each execution path through it.
    pub(super) fn run_branching(&mut self, command: &Command, state: State) -> Vec<State> {
        let is_within_budget = self.world.meter().work(WORK_OF_BRANCHES);
        let ends = self.descend(|runner| match &command.kind {
            _ if !is_within_budget => None,
            CommandKind::If { branches, otherwise } => Some(runner.run_if(branches, otherwise.as_ref(), state)),
            CommandKind::Case { subject, arms } => Some(runner.run_case(subject, arms, state)),
            _ => None,
        });
        ends.unwrap_or_default()
    }

    pub(super) fn run_if(
        &mut self,
        branches: &[(List, List)],
        otherwise: Option<&List>,
        mut state: State,
    ) -> Vec<State> {
        let mut ends = Vec::new();
        for (condition, body) in branches {
            let Some(tested) = self.run_test(condition, state) else { return self.part(ends) };
            match tested.status {
                Status::Success => {
                    ends.extend(self.run_items(body, tested));
                    return self.part(ends);
                }
                Status::Failure => state = tested,
                Status::Unknown => {
                    state = self.fork(&tested);
                    ends.extend(self.run_items(body, tested));
                }
            }
        }
        match otherwise {
            Some(body) => ends.extend(self.run_items(body, state)),
            None => ends.push(State { status: Status::Success, ..state }),
        }
        self.part(ends)
    }
}

impl State {
    /// Returns true if two states have the same variables, files, positional parameters and working directory. Their
    /// exit status and output may differ.
    fn goes_on_as(&self, other: &Self) -> bool {
        self.variables == other.variables
            && self.files == other.files
            && self.parameters == other.parameters
            && self.directory == other.directory
            && self.hidden_variables == other.hidden_variables
    }
}
