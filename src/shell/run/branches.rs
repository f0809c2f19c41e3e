//! Branches with an unknown condition: both sides run, and their states are joined into what is true of both.
//!
//! A join loses information. If one branch sets `EXTRA=--appendonly yes` and the other does not, `$EXTRA` becomes an
//! arbitrary line, which might also set maxmemory. A script whose server configuration is unknown for that reason runs
//! a second time with separate execution paths. Each path then runs to the end of its command list and starts its own
//! server.

use super::interpreter::Interpreter;
use super::state::{ExitStatus, ShellState};
use crate::shell::syntax::{AndOrList, CommandKind, CommandList, ShellCommand};

/// The work that an `if` or `case` charges to the budget, in addition to the commands inside it.
const WORK_OF_BRANCHES: usize = 2000;

impl Interpreter<'_> {
    /// Returns true if each current execution path can split into `path_count` paths without exceeding the limit.
    pub(super) fn can_split_execution_paths(&self, path_count: usize) -> bool {
        self.path_limit.allows_split_into(path_count)
    }

    /// Returns the states unchanged if the limit on execution paths allows that many, or else joined into one state.
    pub(super) fn join_states_if_over_path_limit(&self, states: Vec<ShellState>) -> Vec<ShellState> {
        if self.can_split_execution_paths(states.len()) { states } else { Vec::from_iter(self.join_all_states(states)) }
    }

    /// Joins the execution paths that have the same variables, files, positional parameters and working directory.
    pub(super) fn merge_states_with_same_variables_and_files(&self, states: Vec<ShellState>) -> Vec<ShellState> {
        if states.len() < 2 {
            return states;
        }
        let mut merged: Vec<ShellState> = Vec::new();
        for end in states {
            match merged.iter().position(|other| other.has_same_variables_and_files(&end)) {
                Some(at) => {
                    let other = merged.swap_remove(at);
                    merged.extend(self.join_states(Some(other), Some(end)));
                }
                None => merged.push(end),
            }
        }
        merged
    }

    /// Runs the remaining items of a command list separately on each execution path.
    pub(super) fn run_items_on_each_execution_path(
        &mut self,
        items: &[AndOrList],
        path_states: Vec<ShellState>,
    ) -> Vec<ShellState> {
        let before = self.path_limit;
        self.path_limit.split_each_path_into(path_states.len());
        let mut ends = Vec::new();
        for state in path_states {
            ends.extend(self.run_list_keeping_execution_paths_separate(items, state));
        }
        self.path_limit = before;
        let merged = self.merge_states_with_same_variables_and_files(ends);
        self.join_states_if_over_path_limit(merged)
    }

    /// Runs an `if` or `case` command, and returns the final state of each execution path through it.
    pub(super) fn run_if_or_case(&mut self, command: &ShellCommand, state: ShellState) -> Vec<ShellState> {
        let is_within_budget = self.world.budget_meter().work(WORK_OF_BRANCHES);
        let ends = self.run_within_depth_limit(|runner| match &command.kind {
            _ if !is_within_budget => None,
            CommandKind::If { branches, otherwise } => Some(runner.run_if(branches, otherwise.as_ref(), state)),
            CommandKind::Case { subject, arms } => Some(runner.run_case(subject, arms, state)),
            _ => None,
        });
        ends.unwrap_or_default()
    }

    pub(super) fn run_if(
        &mut self,
        branches: &[(CommandList, CommandList)],
        otherwise: Option<&CommandList>,
        mut state: ShellState,
    ) -> Vec<ShellState> {
        let mut ends = Vec::new();
        for (condition, body) in branches {
            let Some(tested) = self.run_list_as_condition_ignoring_errexit(condition, state) else {
                return self.join_states_if_over_path_limit(ends);
            };
            match tested.status {
                ExitStatus::Success => {
                    ends.extend(self.run_list_keeping_execution_paths_separate(body, tested));
                    return self.join_states_if_over_path_limit(ends);
                }
                ExitStatus::Failure => state = tested,
                ExitStatus::Unknown => {
                    state = self.clone_state_and_charge_budget(&tested);
                    ends.extend(self.run_list_keeping_execution_paths_separate(body, tested));
                }
            }
        }
        match otherwise {
            Some(body) => ends.extend(self.run_list_keeping_execution_paths_separate(body, state)),
            None => ends.push(ShellState { status: ExitStatus::Success, ..state }),
        }
        self.join_states_if_over_path_limit(ends)
    }
}

impl ShellState {
    /// Returns true if two states have the same variables, files, positional parameters and working directory. Their
    /// exit status and output may differ.
    fn has_same_variables_and_files(&self, other: &Self) -> bool {
        self.variables == other.variables
            && self.files == other.files
            && self.parameters == other.parameters
            && self.directory == other.directory
            && self.unknown_variables_reason == other.unknown_variables_reason
    }
}
