//! A progress bar on standard error, if that is a terminal and a command takes more than a second.
//!
//! The process has one global bar, as it has one terminal. Without a live [`ProgressGuard`], no bar is drawn.

use std::io::{self, IsTerminal as _};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::Duration;

use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};

use crate::manifests::read_finished_and_queued_progress_counters;

/// The delay before the progress bar appears, so that short runs show no bar.
const DELAY: Duration = Duration::from_secs(1);
const TICK: Duration = Duration::from_millis(100);
const WITH_BAR: &str = "{spinner} {msg} [{bar:30}] {percent}% {elapsed}";
const WITHOUT_BAR: &str = "{spinner} {msg} {elapsed}";

static STATE: Mutex<Option<ProgressBarState>> = Mutex::new(None);

struct ProgressBarState {
    /// The progress bar, which redraws only when it is changed.
    bar: ProgressBar,
    /// The name of the current stage. While it is `None`, no bar is drawn, because a credential plugin may still
    /// prompt.
    stage: Option<&'static str>,
    /// The number of work items that were finished before the current stage began.
    done_before: usize,
    is_drawn: bool,
}

/// A guard that shows the progress bar until the guard is dropped or [`remove_bar`] is called.
pub(super) struct ProgressGuard(());

impl ProgressGuard {
    pub(super) fn start() -> Self {
        if io::stderr().is_terminal() {
            *lock_bar_state() =
                Some(ProgressBarState { bar: ProgressBar::no_length(), stage: None, done_before: 0, is_drawn: false });
            // If the thread can't be spawned, the command runs without a progress bar.
            let _ = thread::Builder::new().name("progress".to_owned()).spawn(draw_until_finished);
        }
        Self(())
    }
}

impl Drop for ProgressGuard {
    fn drop(&mut self) {
        remove_bar();
    }
}

/// Shows `name` beside the progress bar, and restarts the bar from zero.
pub(super) fn start_stage(name: &'static str) {
    if let Some(state) = lock_bar_state().as_mut() {
        state.stage = Some(name);
        state.done_before = read_finished_and_queued_progress_counters().0;
    }
}

/// Hides the progress bar while `print` runs.
pub(super) fn hide_bar_while(print: impl FnOnce()) {
    match lock_bar_state().as_ref() {
        Some(state) if state.is_drawn => state.bar.suspend(print),
        _ => print(),
    }
}

/// Removes the progress bar permanently.
pub(super) fn remove_bar() {
    if let Some(state) = lock_bar_state().take() {
        if !state.is_drawn {
            state.bar.set_draw_target(ProgressDrawTarget::hidden());
        }
        state.bar.finish_and_clear();
    }
}

fn draw_until_finished() {
    thread::sleep(DELAY);
    while lock_bar_state().as_mut().map(ProgressBarState::draw).is_some() {
        thread::sleep(TICK);
    }
}

impl ProgressBarState {
    fn draw(&mut self) {
        let Some(stage) = self.stage else { return };
        let (done, total) = read_finished_and_queued_progress_counters();
        let template = if done < total { WITH_BAR } else { WITHOUT_BAR };
        if let Ok(style) = ProgressStyle::with_template(template) {
            self.bar.set_style(style.progress_chars("=> "));
        }
        let [done, total] =
            [done, total].map(|count| u64::try_from(count.saturating_sub(self.done_before)).unwrap_or(0));
        self.bar.set_message(stage);
        self.bar.update(|state| {
            state.set_len(total);
            state.set_pos(done);
        });
        self.bar.tick();
        self.is_drawn = true;
    }
}

fn lock_bar_state() -> MutexGuard<'static, Option<ProgressBarState>> {
    STATE.lock().unwrap_or_else(PoisonError::into_inner)
}
