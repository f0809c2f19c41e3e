//! Runs lists of shell commands, such as `a; b && c`.

use super::interpreter::{Interpreter, JumpTarget};
use super::start::AfterServerStart;
use super::state::{ExitStatus, ShellState};
use super::streams::ShellStream;
use crate::shell::syntax::{AndOrList, CommandList, Connector, Pipeline};

impl Interpreter<'_> {
    /// Runs commands in sequence. Returns the final state; `None` if no execution path reaches the end of the list.
    pub(crate) fn run_list(&mut self, list: &CommandList, state: ShellState) -> Option<ShellState> {
        let ends = self.run_list_keeping_execution_paths_separate(list, state);
        self.join_all_states(ends)
    }

    /// Runs commands in sequence, and returns the final state of each separate execution path.
    pub(super) fn run_list_keeping_execution_paths_separate(
        &mut self,
        items: &[AndOrList],
        mut state: ShellState,
    ) -> Vec<ShellState> {
        for (index, item) in items.iter().enumerate() {
            let first_new_start = self.outcome.starts.len();
            let ends_on_failure = state.options.errexit == Some(true) && self.condition_depth == 0;
            let mut ends = self.run_and_or_list_in_foreground_or_background(item, state);
            let rest = items.get(index + 1..).unwrap_or_default();
            if !rest.is_empty() && !ends_on_failure {
                self.record_that_script_continues_after_servers_exit(first_new_start);
            }
            if ends.len() > 1 && !rest.is_empty() {
                return self.run_items_on_each_execution_path(rest, ends);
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

    /// Records, for the server starts from index `first_start_index` onwards, that the script continues after the
    /// server exits and so may start another server.
    fn record_that_script_continues_after_servers_exit(&mut self, first_start_index: usize) {
        for start in self.outcome.starts.iter_mut().skip(first_start_index) {
            if start.after == AfterServerStart::ExitsWithServer {
                start.after = AfterServerStart::ContinuesAfterExit;
            }
        }
    }

    fn run_and_or_list_in_foreground_or_background(&mut self, item: &AndOrList, state: ShellState) -> Vec<ShellState> {
        if item.is_background {
            let mut job_state = self.clone_state_and_charge_budget(&state);
            job_state.streams.open.insert(0, ShellStream::Null);
            return vec![self.run_in_background(job_state, state, |runner, job_state| {
                let ends = runner.run_and_or_list(item, job_state);
                runner.join_all_states(ends)
            })];
        }
        let ends = match item.as_lone_if_or_case() {
            Some(command) if self.can_split_execution_paths(2) => self.run_if_or_case(command, state),
            _ => self.run_and_or_list(item, state),
        };
        self.merge_states_with_same_variables_and_files(ends)
    }

    fn run_and_or_list(&mut self, item: &AndOrList, state: ShellState) -> Vec<ShellState> {
        let mut states = Vec::from_iter(self.run_pipeline_in_and_or_list(&item.first, state, !item.rest.is_empty()));
        for (index, (connector, pipeline)) in item.rest.iter().enumerate() {
            let wanted = if *connector == Connector::And { ExitStatus::Success } else { ExitStatus::Failure };
            let has_successor = index + 1 < item.rest.len();
            let mut ends = Vec::new();
            for path_state in states {
                if path_state.status == wanted {
                    ends.extend(self.run_pipeline_in_and_or_list(pipeline, path_state, has_successor));
                } else if path_state.status == ExitStatus::Unknown {
                    let mut skipped = self.clone_state_and_charge_budget(&path_state);
                    skipped.status = wanted.negated();
                    ends.extend(self.run_pipeline_in_and_or_list(pipeline, path_state, has_successor));
                    ends.push(skipped);
                } else {
                    ends.push(path_state);
                }
            }
            states = self.join_states_if_over_path_limit(ends);
        }
        states
    }

    /// Runs one pipeline of an `&&` or `||` list; `None` if the execution path ends. `set -e` applies only to the last
    /// pipeline of the list.
    fn run_pipeline_in_and_or_list(
        &mut self,
        pipeline: &Pipeline,
        state: ShellState,
        has_successor: bool,
    ) -> Option<ShellState> {
        let is_condition = has_successor || pipeline.is_negated;
        self.condition_depth += usize::from(is_condition);
        let end = self.run_pipeline(pipeline, state);
        self.condition_depth -= usize::from(is_condition);
        let mut end = end?;
        if pipeline.is_negated {
            end.status = end.status.negated();
        }
        // `set -e` ignores a failed condition. It also ignores the status of a compound command, such as `if a; then b
        // && c; fi`, because it was already applied to the commands inside.
        if is_condition || pipeline.is_one_group_if_case_or_loop() {
            Some(end)
        } else {
            self.exit_if_errexit_applies(end)
        }
    }

    fn run_pipeline(&mut self, pipeline: &Pipeline, state: ShellState) -> Option<ShellState> {
        if let [command] = pipeline.commands.as_slice() {
            return self.run_command(command, state);
        }
        self.run_within_depth_limit(|runner| runner.run_piped_commands(&pipeline.commands, state))
    }

    /// Exits the shell and returns `None` if the last command certainly failed under `set -e`. Otherwise returns the
    /// state in which the script continues.
    pub(super) fn exit_if_errexit_applies(&mut self, state: ShellState) -> Option<ShellState> {
        let errexit = state.options.errexit.filter(|errexit| !errexit || !self.is_errexit_uncertain);
        match state.status {
            _ if self.condition_depth > 0 || errexit == Some(false) => Some(state),
            ExitStatus::Success => Some(state),
            ExitStatus::Failure if errexit == Some(true) => self.exit_current_shell(state),
            status => {
                self.record_that_child_shell_may_exit_with_failure(&state);
                let status = if errexit == Some(true) { ExitStatus::Success } else { status };
                Some(ShellState { status, ..state })
            }
        }
    }

    /// Returns true if the current shell is a child of another shell, which continues if the child fails.
    pub(super) fn is_in_child_shell(&self) -> bool {
        self.frames.iter().filter(|frame| matches!(frame, JumpTarget::Subshell(_))).count() > self.main_process_frames
    }

    /// Records that a child shell may exit with a failure at this point, after which its parent continues. Does nothing
    /// in the container's main process, whose failure would end the container.
    pub(super) fn record_that_child_shell_may_exit_with_failure(&mut self, state: &ShellState) {
        if self.is_in_child_shell() {
            let failed = ShellState { status: ExitStatus::Failure, ..self.clone_state_and_charge_budget(state) };
            self.exit_current_shell(failed);
        }
    }
}
