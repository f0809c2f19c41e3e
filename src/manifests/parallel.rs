//! Maps a function over many items in parallel, by default with one thread for each processor.

use std::io;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread::{self, Scope, ScopedJoinHandle};

/// The stack size of a worker thread, in bytes. Parsing a deeply nested document needs a large stack.
const STACK_SIZE: usize = 8 << 20;
/// The default number of consecutive items that a thread takes at once.
const DEFAULT_BATCH_SIZE: usize = 16;

/// The number of work items, such as files, that all parallel maps of this process have finished. Only the progress bar
/// reads this counter.
static FINISHED_ITEMS: AtomicUsize = AtomicUsize::new(0);
/// The number of work items, such as files, that all parallel maps of this process were given. Only the progress bar
/// reads this counter.
static QUEUED_ITEMS: AtomicUsize = AtomicUsize::new(0);

/// Returns, for the progress bar, the numbers of work items that all parallel maps have finished and have been given.
pub(crate) fn read_finished_and_queued_progress_counters() -> (usize, usize) {
    (FINISHED_ITEMS.load(Ordering::Relaxed), QUEUED_ITEMS.load(Ordering::Relaxed))
}

/// An item of the progress bar, which is finished when it is dropped.
pub(crate) struct ProgressItem(());

impl ProgressItem {
    pub(crate) fn queue() -> Self {
        QUEUED_ITEMS.fetch_add(1, Ordering::Relaxed);
        Self(())
    }
}

impl Drop for ProgressItem {
    fn drop(&mut self) {
        FINISHED_ITEMS.fetch_add(1, Ordering::Relaxed);
    }
}

/// Applies `work` to each item in parallel, and returns the results in the order of the items.
pub(crate) fn map_in_parallel<T: Sync, R: Send>(items: &[T], work: impl Fn(&T) -> R + Sync) -> Vec<R> {
    map_in_parallel_batches(items, DEFAULT_BATCH_SIZE, work)
}

/// Applies `work` to each item in parallel. Each thread takes `batch_size` items at once; use 1 for slow work.
pub(crate) fn map_in_parallel_batches<T: Sync, R: Send>(
    items: &[T],
    batch_size: usize,
    work: impl Fn(&T) -> R + Sync,
) -> Vec<R> {
    map_on_threads(items, batch_size, thread::available_parallelism().map_or(1, usize::from), work)
}

/// Applies `work` to each item on at most `thread_count` threads. This suits work that mostly waits.
pub(super) fn map_on_threads<T: Sync, R: Send>(
    items: &[T],
    batch_size: usize,
    thread_count: usize,
    work: impl Fn(&T) -> R + Sync,
) -> Vec<R> {
    QUEUED_ITEMS.fetch_add(items.len(), Ordering::Relaxed);
    let next_index = AtomicUsize::new(0);
    let thread_count = thread_count.min(items.len().div_ceil(batch_size));
    let mut batches: Vec<(usize, Vec<R>)> = thread::scope(|scope| {
        let mut workers = Vec::new();
        for _ in 0..thread_count {
            workers.extend(
                spawn_with_large_stack(scope, || {
                    map_next_batches_until_none_remain(items, batch_size, &next_index, &work)
                })
                .ok(),
            );
        }
        if workers.is_empty() {
            return map_next_batches_until_none_remain(items, batch_size, &next_index, &work);
        }
        workers.into_iter().flat_map(join_or_resume_panic).collect()
    });
    batches.sort_unstable_by_key(|(start, _)| *start);
    let mut results = Vec::with_capacity(items.len());
    results.extend(batches.into_iter().flat_map(|(_, batch)| batch));
    results
}

/// Claims and processes batches until none remain. Returns the results of each batch with the index of its first item.
fn map_next_batches_until_none_remain<T, R>(
    items: &[T],
    batch_size: usize,
    next_index: &AtomicUsize,
    work: impl Fn(&T) -> R,
) -> Vec<(usize, Vec<R>)> {
    let mut done = Vec::new();
    loop {
        let start = next_index.fetch_add(batch_size, Ordering::Relaxed);
        let Some(rest) = items.get(start..).filter(|rest| !rest.is_empty()) else { return done };
        done.push((start, rest.iter().take(batch_size).map(&work).collect()));
        FINISHED_ITEMS.fetch_add(rest.len().min(batch_size), Ordering::Relaxed);
    }
}

/// Runs `work` on a new thread whose stack is large enough for deeply nested documents.
pub(super) fn run_on_large_stack<R: Send>(work: impl FnOnce() -> R + Send) -> io::Result<R> {
    thread::scope(|scope| spawn_with_large_stack(scope, work).map(join_or_resume_panic))
}

fn spawn_with_large_stack<'scope, R: Send + 'scope>(
    scope: &'scope Scope<'scope, '_>,
    work: impl FnOnce() -> R + Send + 'scope,
) -> io::Result<ScopedJoinHandle<'scope, R>> {
    thread::Builder::new().stack_size(STACK_SIZE).spawn_scoped(scope, work)
}

/// Waits for a worker's result. If the worker panicked, the panic is resumed here, so that no result is lost silently.
fn join_or_resume_panic<R>(worker: ScopedJoinHandle<R>) -> R {
    worker.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}
