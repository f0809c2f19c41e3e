//! Commands that run concurrently: pipelines and background jobs.

use super::files::Files;
use super::interpreter::{Interpreter, Touched};
use super::shared::ENTRY;
use super::start::After;
use super::state::{State, Status};
use super::streams::Stream;
use crate::needs::Needs;
use crate::shell::syntax::Command;

impl Interpreter<'_> {
    /// Calls `run` as a job that is concurrent with the rest of the script. The files that the job writes stay unknown
    /// from now on.
    pub(super) fn run_beside(
        &mut self,
        job_state: State,
        mut state: State,
        run: impl FnOnce(&mut Self, State) -> Option<State>,
    ) -> State {
        const NEEDS: Needs = Needs::thing("a command that runs beside the server");
        let starts = self.outcome.starts.len();
        let before = std::mem::take(&mut self.touched);
        self.beside += 1;
        self.run_subshell(job_state, run);
        self.beside -= 1;
        let touched = std::mem::replace(&mut self.touched, before);
        if touched.any {
            state.files.spoil_all(&NEEDS);
            self.note_any();
        }
        for path in touched.written {
            state.files.spoil(&path, &NEEDS, self.world);
            self.note_written(&path);
        }
        state.has_server |= self.outcome.starts.len() > starts;
        state.status = Status::Success;
        state
    }

    /// Charges the budget for recording `path`: once, and once more for each server that has been started.
    pub(super) fn note(&self, path: &str) {
        self.world.meter().keep((ENTRY + path.len()) * (1 + self.outcome.starts.len()));
    }

    /// Records a write to `path`. The file becomes unknown to the servers that run in the background.
    pub(super) fn note_written(&mut self, path: &str) {
        self.note(path);
        self.touched.written.insert(path.to_owned());
        for start in self.outcome.starts.iter_mut().filter(|start| start.after == After::IsBeside) {
            start.files.forget(path, &Needs::thing("a script that goes on beside the server"), self.world);
        }
    }

    /// Records a write that may affect any file. All writable files become unknown to the servers that run in the
    /// background.
    pub(super) fn note_any(&mut self) {
        self.touched.any = true;
        for start in self.outcome.starts.iter_mut().filter(|start| start.after == After::IsBeside) {
            start.files.forget_all(&Needs::thing("a script that goes on beside the server"));
        }
    }

    /// Runs a pipeline, in which each command has its own subshell and all commands run concurrently.
    pub(super) fn run_pipe(&mut self, commands: &[Command], mut state: State) -> Option<State> {
        let before = std::mem::take(&mut self.touched);
        let mut stages: Vec<Touched> = Vec::new();
        let mut input = state.streams.get(0);
        let mut pipefail_status = Status::Success;
        for (index, command) in commands.iter().enumerate() {
            let mut stage = self.fork(&state);
            stage.streams.open.insert(0, input);
            let is_last = index + 1 == commands.len();
            if !is_last {
                stage.streams.capture();
            }
            let end = self.run_subshell(stage, |runner, stage| runner.run_command(command, stage));
            stages.push(std::mem::take(&mut self.touched));
            let Some(mut end) = end else {
                // The command executes a server or never ends, so the script does not continue after the pipeline.
                self.touched = before;
                return if is_last { None } else { self.end_of_broken_pipe(&stages, state) };
            };
            if index == 0 {
                state.streams.share_input(&end.streams);
            }
            input =
                if is_last { Stream::Nowhere } else { Stream::Input(end.streams.captured.pop().unwrap_or_default()) };
            state.files = end.files;
            state.status = end.status;
            if pipefail_status != Status::Failure && end.status != Status::Success {
                pipefail_status = end.status;
            }
            state.streams.captured = std::mem::take(&mut end.streams.captured);
            state.has_server |= end.has_server;
        }
        state.status = match state.options.fails_with_any {
            Some(true) => pipefail_status,
            Some(false) => state.status,
            None => state.status.join(pipefail_status),
        };
        state.substituted = None;
        self.touched = before;
        self.forget_races(&stages, &mut state.files);
        Some(state)
    }

    /// Ends the execution path at a pipeline command that never exits, such as the server in `redis-server | tee`. The
    /// later commands of the pipeline run concurrently with that command.
    pub(super) fn end_of_broken_pipe(&mut self, stages: &[Touched], mut state: State) -> Option<State> {
        self.forget_races(stages, &mut state.files);
        None
    }

    /// Marks as unknown each file that one command of a pipeline writes while another command reads or writes it.
    pub(super) fn forget_races(&mut self, stages: &[Touched], files: &mut Files) {
        const NEEDS: Needs = Needs::thing("commands of a pipe that use the same file");
        for (index, stage) in stages.iter().enumerate() {
            for path in &stage.written {
                let others = stages.iter().enumerate().filter(|(other, _)| *other != index);
                let mut others = others.map(|(_, other)| other);
                if others.any(|other| other.any || other.read.contains(path) || other.written.contains(path)) {
                    files.forget(path, &NEEDS, self.world);
                }
            }
        }
        for stage in stages {
            self.touched.read.extend(stage.read.iter().cloned());
            self.touched.written.extend(stage.written.iter().cloned());
            self.touched.any |= stage.any;
        }
    }
}
