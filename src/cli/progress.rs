//! A progress bar on standard error, if that is a terminal and a command takes more than a second.
//!
//! There is one terminal, so there is one bar for the process. Without a [`Progress`] the functions here draw nothing.

use std::io::{self, IsTerminal as _};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::Duration;

use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};

use crate::manifests::count_parallel_work;

/// Shorter runs show nothing.
const DELAY: Duration = Duration::from_secs(1);
const TICK: Duration = Duration::from_millis(100);
const WITH_BAR: &str = "{spinner} {msg} [{bar:30}] {percent}% {elapsed}";
const WITHOUT_BAR: &str = "{spinner} {msg} {elapsed}";

static STATE: Mutex<Option<State>> = Mutex::new(None);

struct State {
    /// Draws only when it is changed.
    bar: ProgressBar,
    /// `None` until the first stage: a credential plugin may prompt before it.
    stage: Option<&'static str>,
    /// The items of work that were done before this stage.
    done_before: usize,
    is_drawn: bool,
}

/// Shows the bar until it is dropped or [`finish`] is called.
pub(super) struct Progress(());

impl Progress {
    pub(super) fn start() -> Self {
        if io::stderr().is_terminal() {
            *lock() = Some(State { bar: ProgressBar::no_length(), stage: None, done_before: 0, is_drawn: false });
            // Without a thread the command runs without a bar.
            let _ = thread::Builder::new().name("progress".to_owned()).spawn(draw_until_finished);
        }
        Self(())
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        finish();
    }
}

/// Names the work that starts now.
pub(super) fn stage(name: &'static str) {
    if let Some(state) = lock().as_mut() {
        state.stage = Some(name);
        state.done_before = count_parallel_work().0;
    }
}

/// Hides the bar while something else is printed.
pub(super) fn suspend(print: impl FnOnce()) {
    match lock().as_ref() {
        Some(state) if state.is_drawn => state.bar.suspend(print),
        _ => print(),
    }
}

/// Removes the bar for good.
pub(super) fn finish() {
    if let Some(state) = lock().take() {
        if !state.is_drawn {
            state.bar.set_draw_target(ProgressDrawTarget::hidden());
        }
        state.bar.finish_and_clear();
    }
}

fn draw_until_finished() {
    thread::sleep(DELAY);
    while lock().as_mut().map(State::draw).is_some() {
        thread::sleep(TICK);
    }
}

impl State {
    fn draw(&mut self) {
        let Some(stage) = self.stage else { return };
        let (done, all) = count_parallel_work();
        let template = if done < all { WITH_BAR } else { WITHOUT_BAR };
        if let Ok(style) = ProgressStyle::with_template(template) {
            self.bar.set_style(style.progress_chars("=> "));
        }
        let [done, all] = [done, all].map(|count| u64::try_from(count.saturating_sub(self.done_before)).unwrap_or(0));
        self.bar.set_message(stage);
        self.bar.update(|state| {
            state.set_len(all);
            state.set_pos(done);
        });
        self.bar.tick();
        self.is_drawn = true;
    }
}

fn lock() -> MutexGuard<'static, Option<State>> {
    STATE.lock().unwrap_or_else(PoisonError::into_inner)
}
