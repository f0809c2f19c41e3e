//! Records the servers and Sentinels that a script starts.

use super::call::ExpandedCommand;
use super::interpreter::{Interpreter, JumpTarget};
use super::paths::{ResolvedPath, resolve_absolute_path};
use super::start::{AfterServerStart, SEVERAL_SERVERS, ServerStart};
use super::state::{ExitStatus, ShellState};
use super::world::PathEntry;

impl Interpreter<'_> {
    /// Records the start of a server or Sentinel, and returns the state after the server exits or daemonizes; `None` if
    /// the execution path ends with the server, as after `exec`.
    pub(super) fn run_server_command_and_record_start(
        &mut self,
        call: &ExpandedCommand,
        state: ShellState,
    ) -> Option<ShellState> {
        if call
            .arguments_if_all_known()
            .is_some_and(|words| words.first().is_some_and(|option| is_option_that_exits_without_serving(option)))
        {
            return Some(self.finish_with_unknown_output_and_status("redis-server", state));
        }
        let detaches = self.server_daemonizes(call, &state);
        let input = self.read_stdin(&state);
        // The argument `-` makes the server read its configuration from standard input.
        let unread_input = input.first_unknown_piece().filter(|piece| {
            piece.needs.is_unread_config() && call.words.iter().any(|word| word.as_known_str() == Some("-"))
        });
        let start = ServerStart {
            words: call.words.clone(),
            optional: call.optional.clone(),
            unknown_tail: call.unknown_tail.as_ref().or(unread_input).map(|rest| rest.needs.clone()),
            files: state.files.clone(),
            directory: state.directory.clone(),
            input: Some(input).filter(|input| input.as_known_str().is_some()),
            after: self.classify_script_behaviour_after_server_start(call),
            is_built_by_image: false,
        };
        if state.has_server && !start.is_sentinel() && self.outcome.starts.iter().any(|other| !other.is_sentinel()) {
            self.outcome.record_code_that_cannot_be_simulated(SEVERAL_SERVERS);
        }
        // The budget is charged because this server start is compared with each earlier one, and its files are read
        // later.
        self.world
            .budget_meter()
            .keep((1 + self.outcome.starts.len()) * state.files.clone_size_in_bytes())
            .then_some(())?;
        if !self.outcome.starts.contains(&start) {
            self.outcome.starts.push(start);
        }
        if detaches {
            return Some(ShellState { has_server: true, status: ExitStatus::Success, ..state });
        }
        // The script continues when the server exits or fails to start. Inside a loop the execution path ends instead,
        // because the loop would only repeat the same start.
        let is_in_loop = self.frames.iter().any(|frame| matches!(frame, JumpTarget::Loop { .. }));
        if call.is_exec || self.background_depth > 0 || is_in_loop {
            return None;
        }
        Some(ShellState { status: ExitStatus::Unknown, ..state })
    }

    /// Returns what the script does after it starts a server with this command.
    pub(super) fn classify_script_behaviour_after_server_start(&self, call: &ExpandedCommand) -> AfterServerStart {
        if self.background_depth > 0 {
            AfterServerStart::RunsConcurrently
        } else if call.is_exec {
            AfterServerStart::ShellReplaced
        } else if self.condition_depth > 0 {
            AfterServerStart::ContinuesAfterExit
        } else {
            AfterServerStart::ExitsWithServer
        }
    }

    /// Returns true if the server's arguments or configuration file make it run as a daemon.
    pub(super) fn server_daemonizes(&self, call: &ExpandedCommand, state: &ShellState) -> bool {
        let mut words = call.words.iter().map(|word| word.as_known_str().unwrap_or_default());
        if words.any(|word| word.trim_start_matches('-').to_ascii_lowercase().starts_with("daemonize")) {
            return true;
        }
        let Some(file) = call.words.get(1) else { return false };
        let ResolvedPath::Known(path) = resolve_absolute_path(file, state) else { return false };
        let PathEntry::File(content) = state.files.look_up_path(&path, self.world) else { return false };
        self.world.budget_meter().work(content.size_in_bytes());
        content.segments().iter().any(|part| part.text.as_known_str().is_some_and(has_daemonize_yes_line))
    }
}

fn has_daemonize_yes_line(config_text: &str) -> bool {
    config_text.lines().any(|line| {
        let mut words = line.split_whitespace();
        words.next().is_some_and(|word| word.eq_ignore_ascii_case("daemonize"))
            && words.next().is_some_and(|word| word.eq_ignore_ascii_case("yes"))
    })
}

fn is_option_that_exits_without_serving(option: &str) -> bool {
    matches!(option, "--version" | "-v" | "--help" | "-h" | "--test-memory" | "--check-system")
}
