//! Work on many things at once, on as many threads as there are processors.

use std::io;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread::{self, Scope, ScopedJoinHandle};

/// Deeply nested documents are read on the stack.
const STACK: usize = 8 << 20;
/// How many neighbours a thread takes at once.
const BATCH: usize = 16;

/// The items that this process has finished, and all that it has taken on. Only the progress bar reads them.
static DONE: AtomicUsize = AtomicUsize::new(0);
static TAKEN: AtomicUsize = AtomicUsize::new(0);

/// Returns how many items are finished, and how many there are so far.
pub(crate) fn count_parallel_work() -> (usize, usize) {
    (DONE.load(Ordering::Relaxed), TAKEN.load(Ordering::Relaxed))
}

/// What comes out for each item, in their order.
pub(crate) fn map_in_parallel<T: Sync, R: Send>(items: &[T], work: impl Fn(&T) -> R + Sync) -> Vec<R> {
    map_in_batches(items, BATCH, work)
}

/// The same, with a thread taking `size` items at once: 1 for slow work.
pub(crate) fn map_in_batches<T: Sync, R: Send>(items: &[T], size: usize, work: impl Fn(&T) -> R + Sync) -> Vec<R> {
    map_on_threads(items, size, thread::available_parallelism().map_or(1, usize::from), work)
}

/// The same on a given number of threads, for work that mostly waits.
pub(super) fn map_on_threads<T: Sync, R: Send>(
    items: &[T],
    size: usize,
    threads: usize,
    work: impl Fn(&T) -> R + Sync,
) -> Vec<R> {
    TAKEN.fetch_add(items.len(), Ordering::Relaxed);
    let next = AtomicUsize::new(0);
    let threads = threads.min(items.len().div_ceil(size));
    let mut batches: Vec<(usize, Vec<R>)> = thread::scope(|scope| {
        let mut workers = Vec::new();
        for _ in 0..threads {
            workers.extend(spawn(scope, || map_batches(items, size, &next, &work)).ok());
        }
        if workers.is_empty() {
            return map_batches(items, size, &next, &work);
        }
        workers.into_iter().flat_map(join).collect()
    });
    batches.sort_unstable_by_key(|(start, _)| *start);
    let mut results = Vec::with_capacity(items.len());
    results.extend(batches.into_iter().flat_map(|(_, batch)| batch));
    results
}

/// What comes out for the batches that no other thread takes, each with where it starts.
fn map_batches<T, R>(items: &[T], size: usize, next: &AtomicUsize, work: impl Fn(&T) -> R) -> Vec<(usize, Vec<R>)> {
    let mut done = Vec::new();
    loop {
        let start = next.fetch_add(size, Ordering::Relaxed);
        let Some(rest) = items.get(start..).filter(|rest| !rest.is_empty()) else { return done };
        done.push((start, rest.iter().take(size).map(&work).collect()));
        DONE.fetch_add(rest.len().min(size), Ordering::Relaxed);
    }
}

/// Does something on a stack that is large enough.
pub(super) fn run_on_large_stack<R: Send>(work: impl FnOnce() -> R + Send) -> io::Result<R> {
    thread::scope(|scope| spawn(scope, work).map(join))
}

fn spawn<'scope, R: Send + 'scope>(
    scope: &'scope Scope<'scope, '_>,
    work: impl FnOnce() -> R + Send + 'scope,
) -> io::Result<ScopedJoinHandle<'scope, R>> {
    thread::Builder::new().stack_size(STACK).spawn_scoped(scope, work)
}

/// A panic goes on here: nothing vanishes silently.
fn join<R>(worker: ScopedJoinHandle<R>) -> R {
    worker.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}
