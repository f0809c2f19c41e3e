//! Runs the engine on blocking threads, never on the threads that serve connections. Only a few computations run at a
//! time, with a limit for each namespace, so that an expensive review can't starve the others.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::thread::available_parallelism;
use std::time::Duration;

use tokio::runtime::{Handle, RuntimeFlavor};
use tokio::sync::Semaphore;
use tokio::time::{Instant, timeout_at};

use crate::budget::Budget;
use crate::cluster::FairSemaphore;

use crate::admission::review::no_verdict::{ExhaustedResource, NoVerdict, Unanswered};

/// The maximum number of concurrent computations for one namespace, even with more CPUs, because each thread uses
/// memory.
const MAX_COMPUTATIONS_PER_NAMESPACE: usize = 4;
/// The number of extra computation slots that stay free for other namespaces when one namespace is at its limit.
const SPARE_COMPUTATIONS: usize = 2;
/// The maximum size of JSON that is parsed directly on the async worker thread. Up to this size, parsing is faster than
/// handing the worker's tasks to another thread.
const MAX_INLINE_PARSE_BYTES: usize = 64 << 10;

/// The minimum run time after which a timeout is blamed on the reviewed object, so that the policy's `onBudget` setting
/// decides. A computation that got less time was delayed by other reviews, and gets HTTP 503. Its object must not be
/// admitted unchecked, because the same client may have sent those other reviews.
const MIN_TIME_FOR_OVER_BUDGET: Duration = Duration::from_millis(500);

/// The work budget for parsing the workloads of one review. Dropping this guard marks the budget as spent, which soon
/// stops any computation that still runs for an answered or abandoned review.
#[derive(Debug, Default)]
pub(crate) struct BudgetGuard(Budget);

impl BudgetGuard {
    /// Returns a handle to the same budget, for use by an `Inventory`.
    pub(crate) fn shared_budget(&self) -> Budget {
        self.0.clone()
    }
}

impl Drop for BudgetGuard {
    fn drop(&mut self) {
        self.0.end();
    }
}

/// Limits the number of engine computations that run at once.
#[derive(Debug)]
pub(crate) struct ComputePool {
    permits: FairSemaphore,
    /// A single permit, so that only one large request body is parsed at a time.
    large_parse_permit: Semaphore,
    min_time_for_over_budget: Duration,
}

impl Default for ComputePool {
    fn default() -> Self {
        let processors = available_parallelism().map_or(1, std::num::NonZero::get);
        let permits_per_namespace = processors.min(MAX_COMPUTATIONS_PER_NAMESPACE);
        Self {
            permits: FairSemaphore::new(permits_per_namespace + SPARE_COMPUTATIONS, permits_per_namespace),
            large_parse_permit: Semaphore::new(1),
            min_time_for_over_budget: MIN_TIME_FOR_OVER_BUDGET,
        }
    }
}

impl ComputePool {
    /// Runs `parse`, which parses `json_bytes` bytes of JSON. For a large input, another thread takes over the tasks of
    /// the current worker thread in the meantime.
    pub(crate) async fn run_json_parser<T>(&self, json_bytes: usize, parse: impl FnOnce() -> T) -> T {
        if json_bytes <= MAX_INLINE_PARSE_BYTES || Handle::current().runtime_flavor() != RuntimeFlavor::MultiThread {
            return parse();
        }
        let _permit = self.large_parse_permit.acquire().await;
        tokio::task::block_in_place(parse)
    }

    /// Runs `work` on a blocking thread, so that a panic or a long computation does not affect other reviews.
    ///
    /// # Errors
    /// Fails if `work` panics, or does not start or finish before `deadline`.
    pub(crate) async fn run_on_blocking_thread<T: Send + 'static>(
        &self,
        namespace: &str,
        deadline: Instant,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, NoVerdict> {
        let Ok(Some(permit)) =
            timeout_at(deadline, self.permits.acquire_unless_above_namespace_limit(namespace, 1)).await
        else {
            return Err(Unanswered::Busy.into());
        };
        let started_at = Instant::now();
        let task = tokio::task::spawn_blocking(move || {
            // The permit is kept until the computation ends, even if the caller has stopped waiting.
            let _permit = permit;
            catch_unwind(AssertUnwindSafe(work))
        });
        match timeout_at(deadline, task).await {
            Ok(Ok(Ok(result))) => Ok(result),
            Ok(_) => Err(NoVerdict::Panic),
            Err(_) if started_at.elapsed() < self.min_time_for_over_budget => Err(Unanswered::Busy.into()),
            Err(_) => Err(NoVerdict::OverBudget(ExhaustedResource::Time)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A timeout that the tests do not reach, even on a very busy machine.
    const LONG_TIMEOUT: Duration = Duration::from_mins(1);

    #[tokio::test]
    async fn a_panic_fails_only_its_own_computation() {
        let pool = ComputePool::default();
        let deadline = Instant::now() + LONG_TIMEOUT;
        let result = pool.run_on_blocking_thread("a", deadline, || panic!("an error in a rule")).await;
        assert!(matches!(result, Err::<(), _>(NoVerdict::Panic)));
        assert_eq!(pool.run_on_blocking_thread("a", deadline, || 7).await.unwrap(), 7);
    }

    #[tokio::test]
    async fn a_timed_out_computation_keeps_its_permit_until_it_ends() {
        let pool = ComputePool {
            permits: FairSemaphore::new(2, 1),
            large_parse_permit: Semaphore::new(1),
            min_time_for_over_budget: Duration::ZERO,
        };
        let soon = || Instant::now() + Duration::from_millis(10);
        let (release, receiver) = std::sync::mpsc::channel::<()>();
        let result = pool.run_on_blocking_thread("a", soon(), move || receiver.recv()).await;
        assert!(matches!(result, Err(NoVerdict::OverBudget(ExhaustedResource::Time))));
        assert!(matches!(
            pool.run_on_blocking_thread("a", soon(), || ()).await,
            Err(NoVerdict::Unanswered(Unanswered::Busy))
        ));
        pool.run_on_blocking_thread("b", Instant::now() + LONG_TIMEOUT, || ()).await.unwrap();
        release.send(()).unwrap();
        pool.run_on_blocking_thread("a", Instant::now() + LONG_TIMEOUT, || ()).await.unwrap();
    }

    #[tokio::test]
    async fn a_computation_with_too_little_time_fails_as_busy() {
        let (release, receiver) = std::sync::mpsc::channel::<()>();
        let pool = ComputePool {
            permits: FairSemaphore::new(2, 1),
            large_parse_permit: Semaphore::new(1),
            min_time_for_over_budget: LONG_TIMEOUT,
        };
        let result = pool.run_on_blocking_thread("a", Instant::now(), move || receiver.recv()).await;
        assert!(matches!(result, Err(NoVerdict::Unanswered(Unanswered::Busy))));
        drop(release);
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn other_tasks_run_while_a_large_body_is_parsed() {
        let parsing = tokio::spawn(async {
            let (release, receiver) = std::sync::mpsc::channel();
            let parse = move || {
                tokio::spawn(async move { release.send(()) });
                receiver.recv_timeout(LONG_TIMEOUT)
            };
            ComputePool::default().run_json_parser(1 << 20, parse).await
        });
        parsing.await.unwrap().unwrap();
    }
}
