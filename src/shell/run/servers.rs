//! Records the servers and Sentinels that a script starts.

use super::call::Call;
use super::interpreter::{Frame, Interpreter};
use super::paths::{Path, absolute};
use super::start::{After, SEVERAL_SERVERS, Start};
use super::state::{State, Status};
use super::world::AtPath;

impl Interpreter<'_> {
    /// Records the start of a server or Sentinel. The script continues only after the server exits or daemonizes.
    pub(super) fn start_server(&mut self, call: &Call, state: State) -> Option<State> {
        if call.known_arguments().is_some_and(|words| words.first().is_some_and(|option| ends_at_once(option))) {
            return Some(self.end_unknown("redis-server", state));
        }
        let detaches = self.detaches(call, &state);
        let start = Start {
            words: call.words.clone(),
            optional: call.optional.clone(),
            rest: call.rest.clone().map(|rest| rest.needs),
            files: state.files.clone(),
            directory: state.directory.clone(),
            input: Some(self.input(&state)).filter(|input| input.known().is_some()),
            after: self.after_server(call),
            is_of_image: false,
        };
        if state.has_server && !start.is_sentinel() && self.outcome.starts.iter().any(|other| !other.is_sentinel()) {
            self.outcome.hide(SEVERAL_SERVERS);
        }
        // The budget is charged because the start is compared with each earlier start, and its files are read later.
        self.world.meter().keep((1 + self.outcome.starts.len()) * state.files.weight()).then_some(())?;
        if !self.outcome.starts.contains(&start) {
            self.outcome.starts.push(start);
        }
        if detaches {
            return Some(State { has_server: true, status: Status::Success, ..state });
        }
        // The script continues when the server exits or fails to start. A loop would only repeat the same start.
        let is_in_loop = self.frames.iter().any(|frame| matches!(frame, Frame::Loop { .. }));
        if call.is_exec || self.beside > 0 || is_in_loop {
            return None;
        }
        Some(State { status: Status::Unknown, ..state })
    }

    /// Returns what the script does after it starts a server with this command.
    pub(super) fn after_server(&self, call: &Call) -> After {
        if self.beside > 0 {
            After::IsBeside
        } else if call.is_exec {
            After::Nothing
        } else if self.conditions > 0 {
            After::GoesOn
        } else {
            After::Ends
        }
    }

    /// Returns true if the server's arguments or configuration file make it run as a daemon.
    pub(super) fn detaches(&self, call: &Call, state: &State) -> bool {
        let mut words = call.words.iter().map(|word| word.known().unwrap_or_default());
        if words.any(|word| word.trim_start_matches('-').to_ascii_lowercase().starts_with("daemonize")) {
            return true;
        }
        let Some(file) = call.words.get(1) else { return false };
        let Path::Known(path) = absolute(file, state) else { return false };
        let AtPath::File(content) = state.files.look_up_path(&path, self.world) else { return false };
        self.world.meter().work(content.size());
        content.parts().iter().any(|part| part.text.known().is_some_and(sets_daemonize))
    }
}

fn sets_daemonize(config_text: &str) -> bool {
    config_text.lines().any(|line| {
        let mut words = line.split_whitespace();
        words.next().is_some_and(|word| word.eq_ignore_ascii_case("daemonize"))
            && words.next().is_some_and(|word| word.eq_ignore_ascii_case("yes"))
    })
}

fn ends_at_once(option: &str) -> bool {
    matches!(option, "--version" | "-v" | "--help" | "-h" | "--test-memory" | "--check-system")
}
