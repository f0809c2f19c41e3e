//! Start scripts that were run before, each with a [`Transcript`] of what it found.
//!
//! Scripts are most of the work of reading a workload, and few changes reach them. They find the same in each Pod of a workload,
//! after a restart, and where a fix changes another container.

use std::collections::VecDeque;
use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use super::invocation::{Effects, Invocation};
use super::shell::run::world::World;
use super::transcript::{Transcriber, Transcript};
use crate::budget::{Cost, estimate_bytes};

/// Bytes of all runs together, and of one.
const MAX_BYTES: usize = 3 << 20;
const MAX_RUN_BYTES: usize = 384 << 10;
/// Runs that are kept: so few that they can be searched one by one.
const MAX_RUNS: usize = 128;
/// Runs of one invocation that are tried: before and after its look-ups, with and without fixes.
const MAX_TRIED: usize = 4;
/// A run that takes less work, some twenty commands, is not worth its place.
const MIN_WORK: usize = 50_000;

/// The runs that were used last, the latest first.
#[derive(Default)]
pub(crate) struct ScriptCache(Mutex<VecDeque<Arc<CachedRun>>>);

struct CachedRun {
    /// Namespaces share nothing: the time of an answer would tell one tenant what another one runs.
    namespace: String,
    invocation: Invocation,
    transcript: Transcript,
    effects: Effects,
    cost: Cost,
    bytes: usize,
}

impl ScriptCache {
    /// What comes of an invocation in a container of `namespace`. It is run only where no earlier run holds.
    pub(super) fn run(&self, namespace: &str, invocation: &Invocation, world: &dyn World) -> Effects {
        let meter = world.meter();
        for run in self.find_runs(namespace, invocation) {
            if meter.reuse(run.cost, || run.transcript.holds_in(world)) {
                self.put_first(&run);
                return run.effects.clone();
            }
        }
        let transcriber = Transcriber::new(world);
        let (effects, cost) = meter.measure(|| invocation.run_in(&transcriber));
        if meter.is_spent() || cost.work < MIN_WORK {
            return effects;
        }
        let Some(transcript) = transcriber.into_transcript() else { return effects };
        let bytes = transcript.bytes + estimate_bytes(&(namespace, invocation, &effects));
        if bytes <= MAX_RUN_BYTES {
            let (namespace, invocation, effects) = (namespace.to_owned(), invocation.clone(), effects.clone());
            self.put_first(&Arc::new(CachedRun { namespace, invocation, transcript, effects, cost, bytes }));
        }
        effects
    }

    fn find_runs(&self, namespace: &str, invocation: &Invocation) -> Vec<Arc<CachedRun>> {
        let runs = self.lock();
        let alike = runs.iter().filter(|run| run.namespace == namespace && run.invocation == *invocation);
        alike.take(MAX_TRIED).cloned().collect()
    }

    /// Adds a run or moves it to the front. The last ones make room.
    fn put_first(&self, run: &Arc<CachedRun>) {
        let mut runs = self.lock();
        runs.retain(|other| !Arc::ptr_eq(other, run));
        runs.push_front(Arc::clone(run));
        while runs.len() > MAX_RUNS || runs.iter().map(|run| run.bytes).sum::<usize>() > MAX_BYTES {
            runs.pop_back();
        }
    }

    fn lock(&self) -> MutexGuard<'_, VecDeque<Arc<CachedRun>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl fmt::Debug for ScriptCache {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("ScriptCache").finish_non_exhaustive()
    }
}
