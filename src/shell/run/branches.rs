//! Branches whose condition is not known: both ways are run, and what they come to is joined into what holds on either.
//!
//! A join forgets: where one branch sets `EXTRA=--appendonly yes` and the other nothing, `$EXTRA` is any line, and may set
//! maxmemory as well. So a script whose server is left open by that is run a second time with its paths apart: each goes on to
//! the end of its list by itself, and starts a server of its own.

use super::interpreter::Interpreter;
use super::state::{State, Status};
use crate::shell::syntax::{Command, CommandKind, Item, List};

/// Work of a branching command beside that of its commands.
const WORK_OF_BRANCHES: usize = 2000;

impl Interpreter<'_> {
    /// Whether there is room for each path from here to become so many.
    pub(super) fn keeps_apart(&self, count: usize) -> bool {
        self.paths.have_room(count)
    }

    /// What several paths came to: apart where there is room, else as one.
    pub(super) fn part(&self, ends: Vec<State>) -> Vec<State> {
        if self.keeps_apart(ends.len()) { ends } else { Vec::from_iter(self.join_all(ends)) }
    }

    /// Joins the paths that the following code does not distinguish.
    pub(super) fn merge(&self, ends: Vec<State>) -> Vec<State> {
        if ends.len() < 2 {
            return ends;
        }
        let mut merged: Vec<State> = Vec::new();
        for end in ends {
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

    /// Runs the rest of a list on each of several paths.
    pub(super) fn run_apart(&mut self, rest: &[Item], paths: Vec<State>) -> Vec<State> {
        let before = self.paths;
        self.paths.multiply(paths.len());
        let mut ends = Vec::new();
        for state in paths {
            ends.extend(self.run_items(rest, state));
        }
        self.paths = before;
        let merged = self.merge(ends);
        self.part(merged)
    }

    /// Runs a branching command with the paths apart into which it leads.
    pub(super) fn run_branching(&mut self, command: &Command, state: State) -> Vec<State> {
        let has_room = self.world.meter().work(WORK_OF_BRANCHES);
        let ends = self.descend(|runner| match &command.kind {
            _ if !has_room => None,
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
    /// Whether what follows can't tell it from another but by how the last command ended, and by what was printed.
    fn goes_on_as(&self, other: &Self) -> bool {
        self.variables == other.variables
            && self.files == other.files
            && self.parameters == other.parameters
            && self.directory == other.directory
            && self.hidden_variables == other.hidden_variables
    }
}
