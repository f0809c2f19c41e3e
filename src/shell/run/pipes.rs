//! Commands that run concurrently: pipelines and background jobs.

use super::files::ContainerFiles;
use super::interpreter::{FilesReadAndWritten, Interpreter};
use super::shared::MAP_ENTRY_BYTES;
use super::start::AfterServerStart;
use super::state::{ExitStatus, ShellState};
use super::streams::ShellStream;
use crate::needs::Needs;
use crate::shell::syntax::ShellCommand;

impl Interpreter<'_> {
    /// Calls `run` as a job that is concurrent with the rest of the script. The files that the job writes stay unknown
    /// from now on.
    pub(super) fn run_in_background(
        &mut self,
        job_state: ShellState,
        mut state: ShellState,
        run: impl FnOnce(&mut Self, ShellState) -> Option<ShellState>,
    ) -> ShellState {
        const NEEDS: Needs = Needs::thing("a command that runs beside the server");
        let starts = self.outcome.starts.len();
        let before = std::mem::take(&mut self.touched);
        self.background_depth += 1;
        self.run_subshell(job_state, run);
        self.background_depth -= 1;
        let touched = std::mem::replace(&mut self.touched, before);
        if touched.may_write_any {
            state.files.mark_writable_files_unknown_despite_later_writes(&NEEDS);
            self.record_that_any_file_may_be_written();
        }
        for path in touched.written {
            state.files.mark_file_unknown_despite_later_writes(&path, &NEEDS, self.world);
            self.record_write_for_race_detection(&path);
        }
        state.has_server |= self.outcome.starts.len() > starts;
        state.status = ExitStatus::Success;
        state
    }

    /// Charges the budget for the memory that stores `path`: once for the interpreter, and once more for the files of
    /// each started server.
    pub(super) fn charge_budget_for_storing_file_path(&self, path: &str) {
        self.world.budget_meter().keep((MAP_ENTRY_BYTES + path.len()) * (1 + self.outcome.starts.len()));
    }

    /// Records a write to `path`, so that races with concurrent commands are detected. The file becomes unknown to the
    /// servers that run in the background.
    pub(super) fn record_write_for_race_detection(&mut self, path: &str) {
        self.charge_budget_for_storing_file_path(path);
        self.touched.written.insert(path.to_owned());
        for start in self.outcome.starts.iter_mut().filter(|start| start.after == AfterServerStart::RunsConcurrently) {
            start.files.mark_file_unknown(path, &Needs::thing("a script that goes on beside the server"), self.world);
        }
    }

    /// Records a write that may affect any file. All writable files become unknown to the servers that run in the
    /// background.
    pub(super) fn record_that_any_file_may_be_written(&mut self) {
        self.touched.may_write_any = true;
        for start in self.outcome.starts.iter_mut().filter(|start| start.after == AfterServerStart::RunsConcurrently) {
            start.files.mark_writable_files_unknown(&Needs::thing("a script that goes on beside the server"));
        }
    }

    /// Runs a pipeline, in which each command has its own subshell and all commands run concurrently.
    pub(super) fn run_piped_commands(
        &mut self,
        commands: &[ShellCommand],
        mut state: ShellState,
    ) -> Option<ShellState> {
        let _copies = self.world.budget_meter().scope_copies();
        let before = std::mem::take(&mut self.touched);
        let mut stages: Vec<FilesReadAndWritten> = Vec::new();
        let mut input = state.streams.stream_of_descriptor(0);
        let mut pipefail_status = ExitStatus::Success;
        for (index, command) in commands.iter().enumerate() {
            let mut stage = self.clone_state_and_charge_budget(&state);
            stage.streams.open.insert(0, input);
            let is_last = index + 1 == commands.len();
            if !is_last {
                stage.streams.start_capturing_stdout();
            }
            let end = self.run_subshell(stage, |runner, stage| runner.run_command(command, stage));
            stages.push(std::mem::take(&mut self.touched));
            let Some(mut end) = end else {
                // The command executes a server or never ends, so the script does not continue after the pipeline.
                self.touched = before;
                return if is_last { None } else { self.end_execution_path_at_endless_pipe_stage(&stages, state) };
            };
            if index == 0 {
                state.streams.mark_stdin_unknown_if_child_read_from_it(&end.streams);
            }
            input = if is_last {
                ShellStream::Null
            } else {
                ShellStream::Input(end.streams.captured.pop().unwrap_or_default())
            };
            state.files = end.files;
            state.status = end.status;
            if pipefail_status != ExitStatus::Failure && end.status != ExitStatus::Success {
                pipefail_status = end.status;
            }
            state.streams.captured = std::mem::take(&mut end.streams.captured);
            state.has_server |= end.has_server;
        }
        state.status = match state.options.pipefail {
            Some(true) => pipefail_status,
            Some(false) => state.status,
            None => state.status.join_with_other_branch(pipefail_status),
        };
        state.substitution_status = None;
        self.touched = before;
        self.mark_files_raced_by_pipe_stages_unknown(&stages, &mut state.files);
        Some(state)
    }

    /// Ends the execution path at a pipeline command that never exits, such as the server in `redis-server | tee`. The
    /// later commands of the pipeline run concurrently with that command.
    pub(super) fn end_execution_path_at_endless_pipe_stage(
        &mut self,
        stages: &[FilesReadAndWritten],
        mut state: ShellState,
    ) -> Option<ShellState> {
        self.mark_files_raced_by_pipe_stages_unknown(stages, &mut state.files);
        None
    }

    /// Marks as unknown each file that one command of a pipeline writes while another command reads or writes it.
    pub(super) fn mark_files_raced_by_pipe_stages_unknown(
        &mut self,
        stages: &[FilesReadAndWritten],
        files: &mut ContainerFiles,
    ) {
        const NEEDS: Needs = Needs::thing("commands of a pipe that use the same file");
        for (index, stage) in stages.iter().enumerate() {
            for path in &stage.written {
                let others = stages.iter().enumerate().filter(|(other, _)| *other != index);
                let mut others = others.map(|(_, other)| other);
                if others.any(|other| other.may_write_any || other.read.contains(path) || other.written.contains(path))
                {
                    files.mark_file_unknown(path, &NEEDS, self.world);
                }
            }
        }
        for stage in stages {
            self.touched.read.extend(stage.read.iter().cloned());
            self.touched.written.extend(stage.written.iter().cloned());
            self.touched.may_write_any |= stage.may_write_any;
        }
    }
}
