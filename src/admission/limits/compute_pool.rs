//! Where the engine runs: never on the threads that serve connections, and only a few at a time, so that a review that
//! computes long leaves honest ones their turn.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::thread::available_parallelism;
use std::time::Duration;

use tokio::runtime::{Handle, RuntimeFlavor};
use tokio::sync::Semaphore;
use tokio::time::{Instant, timeout_at};

use crate::budget::Budget;
use crate::cluster::FairSemaphore;

use crate::admission::review::no_verdict::{NoVerdict, Spent, Unanswered};

/// Computations of one namespace at once, however many processors there are: each thread takes memory.
const MAX_OF_NAMESPACE: usize = 4;
/// Computations that are left to the other namespaces.
const SPARE: usize = 2;
/// Bytes of JSON that are parsed sooner than another thread could take over.
const MAX_PARSED_IN_PLACE: usize = 64 << 10;

/// An object that is not judged after so long is at fault itself. With less time left, other reviews are. It does not pass
/// unchecked then: its sender may have sent those too.
const AMPLE: Duration = Duration::from_millis(500);

/// What the readings of one call may take. It ends with the call: what is still computed for one that was answered, or that
/// nobody waits for any more, is soon given up.
#[derive(Debug, Default)]
pub(crate) struct EndingBudget(Budget);

impl EndingBudget {
    /// The same budget for an inventory.
    pub(crate) fn share(&self) -> Budget {
        self.0.clone()
    }
}

impl Drop for EndingBudget {
    fn drop(&mut self) {
        self.0.end();
    }
}

/// A bounded number of computations.
#[derive(Debug)]
pub(crate) struct ComputePool {
    permits: FairSemaphore,
    /// One large body is parsed at a time.
    parser: Semaphore,
    ample: Duration,
}

impl Default for ComputePool {
    fn default() -> Self {
        let processors = available_parallelism().map_or(1, std::num::NonZero::get);
        let share = processors.min(MAX_OF_NAMESPACE);
        Self { permits: FairSemaphore::new(share + SPARE, share), parser: Semaphore::new(1), ample: AMPLE }
    }
}

impl ComputePool {
    /// Runs `parse` over so many bytes of JSON. While it takes long, another thread serves the connections of this one.
    pub(crate) async fn parse<T>(&self, bytes: usize, parse: impl FnOnce() -> T) -> T {
        if bytes <= MAX_PARSED_IN_PLACE || Handle::current().runtime_flavor() != RuntimeFlavor::MultiThread {
            return parse();
        }
        let _turn = self.parser.acquire().await;
        tokio::task::block_in_place(parse)
    }

    /// Runs the engine where a panic, or a long computation, harms nobody else.
    ///
    /// # Errors
    /// When it panics, is not done by the deadline, or does not come to its turn before.
    pub(crate) async fn run<T: Send + 'static>(
        &self,
        namespace: &str,
        deadline: Instant,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, NoVerdict> {
        let Ok(Some(permit)) = timeout_at(deadline, self.permits.acquire(namespace, 1)).await else {
            return Err(Unanswered::Busy.into());
        };
        let began = Instant::now();
        let task = tokio::task::spawn_blocking(move || {
            let _permit = permit; // Held until the computation ends, also where nobody waits for it any more.
            catch_unwind(AssertUnwindSafe(work))
        });
        match timeout_at(deadline, task).await {
            Ok(Ok(Ok(result))) => Ok(result),
            Ok(_) => Err(NoVerdict::Panic),
            Err(_) if began.elapsed() < self.ample => Err(Unanswered::Busy.into()),
            Err(_) => Err(NoVerdict::OverBudget(Spent::Time)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// What takes no longer than this on a machine however busy.
    const BOUND: Duration = Duration::from_mins(1);

    #[tokio::test]
    async fn a_panic_costs_one_computation() {
        let computing = ComputePool::default();
        let deadline = Instant::now() + BOUND;
        let result = computing.run("a", deadline, || panic!("an error in a rule")).await;
        assert!(matches!(result, Err::<(), _>(NoVerdict::Panic)));
        assert_eq!(computing.run("a", deadline, || 7).await.unwrap(), 7);
    }

    #[tokio::test]
    async fn a_computation_past_the_deadline_is_given_up_and_keeps_its_place() {
        let computing =
            ComputePool { permits: FairSemaphore::new(2, 1), parser: Semaphore::new(1), ample: Duration::ZERO };
        let soon = || Instant::now() + Duration::from_millis(10);
        let (release, held) = std::sync::mpsc::channel::<()>();
        let result = computing.run("a", soon(), move || held.recv()).await;
        assert!(matches!(result, Err(NoVerdict::OverBudget(Spent::Time))));
        assert!(matches!(computing.run("a", soon(), || ()).await, Err(NoVerdict::Unanswered(Unanswered::Busy))));
        computing.run("b", Instant::now() + BOUND, || ()).await.unwrap();
        release.send(()).unwrap();
        computing.run("a", Instant::now() + BOUND, || ()).await.unwrap();
    }

    #[tokio::test]
    async fn who_comes_too_late_is_not_at_fault() {
        let (release, held) = std::sync::mpsc::channel::<()>();
        let computing = ComputePool { permits: FairSemaphore::new(2, 1), parser: Semaphore::new(1), ample: BOUND };
        let result = computing.run("a", Instant::now(), move || held.recv()).await;
        assert!(matches!(result, Err(NoVerdict::Unanswered(Unanswered::Busy))));
        drop(release);
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn other_tasks_run_while_a_large_body_is_parsed() {
        let parsing = tokio::spawn(async {
            let (release, held) = std::sync::mpsc::channel();
            let parse = move || {
                tokio::spawn(async move { release.send(()) });
                held.recv_timeout(BOUND)
            };
            ComputePool::default().parse(1 << 20, parse).await
        });
        parsing.await.unwrap().unwrap();
    }
}
