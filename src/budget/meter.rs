//! Counts the work and memory that are used to read one object into the model.

use std::cell::Cell;

use super::review::{Budget, MAX_WORK};

/// The most bytes that may be allocated to read one object. Well-known Helm charts need half of this.
const MAX_MEMORY: usize = 3 << 19;
/// The most work for all sidecar scripts of one object together. Each script is interpreted twice: as the sidecar's own
/// start script, and for its effects on the Redis server beside it.
const MAX_SIDECAR_WORK: usize = 3 * MAX_WORK;
/// The number of written bytes that count as one unit of work, since writing is faster than parsing.
const WRITTEN_BYTES_PER_WORK_UNIT: usize = 4;
/// The amount of work that is done between two charges to the review's shared budget.
const WORK_BATCH_SIZE: usize = 1 << 16;

/// The description of the missing input for a fact that is unknown because the budget ran out.
pub const NEEDS: &str = "scripts and configuration files that take less to read";

/// A counter of the work and memory that are used to read one object. After one charge has failed, all later charges
/// fail too, so that no result is based on partly read input.
#[derive(Debug)]
pub(crate) struct Meter {
    review: Option<Budget>,
    /// The units of work that may still be spent on reading this object.
    work: Cell<usize>,
    memory: Cell<usize>,
    /// The units of work that may still be spent on interpreting sidecar scripts, which have a separate budget.
    sidecar_work: Cell<usize>,
    sidecar_memory: Cell<usize>,
    /// The lowest that the remaining memory budget has been, in bytes. [`Meter::measure`] computes the peak usage from
    /// it.
    least_memory: Cell<usize>,
    /// The part of the used memory that copies of a shell's state hold.
    copied_bytes: Cell<usize>,
    /// True if [`Meter::reuse`] has tried to use a cached result.
    has_tried_cache: Cell<bool>,
    ran_out_with_cache: Cell<bool>,
    /// The work that has not yet been charged to the review's shared budget.
    work_not_charged_to_review: Cell<usize>,
    state: Cell<State>,
}

/// The work and memory that one call of [`Meter::measure`] has used.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Cost {
    /// The work that the measured call used. One unit is the time to examine one byte.
    pub(crate) work: usize,
    /// The bytes that were still allocated when the measured call returned.
    kept: usize,
    /// The most bytes that were allocated at any time during the measured call.
    peak: usize,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    Open,
    /// The object exceeded the budget for a single object, so a retry would fail too.
    Spent,
    /// The review's shared budget ran out, so a retry in another review may succeed.
    CutShort,
}

impl Default for Meter {
    /// Returns a meter that has only the per-object limits, and charges no review's budget.
    fn default() -> Self {
        Self::new(None)
    }
}

impl Meter {
    /// Creates a meter for reading one object. Its work is also charged to the budget of the `review`, if there is one.
    #[must_use]
    pub(crate) fn new(review: Option<&Budget>) -> Self {
        let is_over = review.is_some_and(Budget::is_spent);
        Self {
            review: review.cloned(),
            work: Cell::new(MAX_WORK),
            memory: Cell::new(MAX_MEMORY),
            sidecar_work: Cell::new(MAX_SIDECAR_WORK),
            sidecar_memory: Cell::new(MAX_MEMORY),
            least_memory: Cell::new(MAX_MEMORY),
            copied_bytes: Cell::new(0),
            has_tried_cache: Cell::new(false),
            ran_out_with_cache: Cell::new(false),
            work_not_charged_to_review: Cell::new(0),
            state: Cell::new(if is_over { State::CutShort } else { State::Open }),
        }
    }

    /// Returns true if a budget has run out, so that the object was read only in part.
    #[must_use]
    pub(crate) fn is_spent(&self) -> bool {
        self.state.get() != State::Open
    }

    /// Returns true if reading stopped because the review's shared budget ran out or was cancelled. Another review
    /// could read more of the object.
    #[must_use]
    pub(crate) fn is_cut_short(&self) -> bool {
        self.state.get() == State::CutShort
    }

    /// Calls `run`, and returns its result with the work and memory that it used.
    pub(crate) fn measure<T>(&self, run: impl FnOnce() -> T) -> (T, Cost) {
        let (work, memory) = (self.work.get(), self.memory.get());
        let least_before = self.least_memory.replace(memory);
        let result = run();
        let peak = memory.saturating_sub(self.least_memory.get());
        self.least_memory.update(|least| least.min(least_before));
        let cost =
            Cost { work: work.saturating_sub(self.work.get()), kept: memory.saturating_sub(self.memory.get()), peak };
        (result, cost)
    }

    /// Returns true if a cached result may be used: its `cost` fits the remaining budget, and `is_valid` returns true.
    ///
    /// In that case this meter is charged the cost, so that it runs out at about the same point with and without a
    /// cache. The review's budget is charged only for the work that was really done.
    pub(crate) fn reuse(&self, cost: Cost, is_valid: impl FnOnce() -> bool) -> bool {
        if self.is_spent() || cost.work > self.work.get() || cost.peak > self.memory.get() {
            return false;
        }
        self.has_tried_cache.set(true);
        let (is_valid, check) = self.measure(is_valid);
        is_valid
            && self.subtract_or_mark_spent(&self.work, cost.work.saturating_sub(check.work))
            && self.subtract_or_mark_spent(&self.memory, cost.kept.saturating_sub(check.kept))
    }

    /// Returns true if the budget ran out after [`Meter::reuse`] had charged for a cached result or for checking it.
    /// Without the cache, the budget might have been enough.
    pub(crate) fn ran_out_with_cache(&self) -> bool {
        self.ran_out_with_cache.get()
    }

    /// Marks the budget as spent, so that every later charge fails.
    pub(crate) fn give_up(&self) {
        if !self.is_spent() {
            self.state.set(State::Spent);
            self.ran_out_with_cache.set(self.has_tried_cache.get());
        }
    }

    /// Returns the remaining work and memory as one number, for [`Self::has_used_share_of_one_loop_since`].
    pub(crate) fn remaining_work_and_memory_as_one_number(&self) -> usize {
        self.work.get() + self.memory.get() * MAX_WORK.div_ceil(MAX_MEMORY)
    }

    /// Returns true if about a sixteenth of an object's budget has been used since `remaining_before` was taken from
    /// [`Self::remaining_work_and_memory_as_one_number`].
    pub(crate) fn has_used_share_of_one_loop_since(&self, remaining_before: usize) -> bool {
        remaining_before.saturating_sub(self.remaining_work_and_memory_as_one_number()) > MAX_WORK / 16
    }

    /// Returns the bytes of memory that remain; 0 if the budget is spent.
    pub(crate) fn room(&self) -> usize {
        if self.is_spent() { 0 } else { self.memory.get() }
    }

    /// Charges work, and returns false if the budget has run out. One unit is the time to examine one byte, about a
    /// nanosecond.
    pub(crate) fn work(&self, bytes: usize) -> bool {
        let unsettled = self.work_not_charged_to_review.get().saturating_add(bytes);
        if unsettled < WORK_BATCH_SIZE {
            self.work_not_charged_to_review.set(unsettled);
        } else {
            self.charge_review_budget(unsettled);
        }
        self.subtract_or_mark_spent(&self.work, bytes)
    }

    /// Charges memory for `bytes` that stay allocated, and the work of writing them. Returns false if the budget has
    /// run out.
    pub(crate) fn keep(&self, bytes: usize) -> bool {
        self.work(bytes / WRITTEN_BYTES_PER_WORK_UNIT) && self.subtract_or_mark_spent(&self.memory, bytes)
    }

    /// Charges for `bytes` that are allocated and freed at once. Returns false if the budget has run out.
    pub(crate) fn lend(&self, bytes: usize) -> bool {
        let fits = self.keep(bytes);
        self.give_back(bytes);
        fits
    }

    /// Credits `bytes` of freed memory to the object's remaining memory budget.
    pub(crate) fn give_back(&self, bytes: usize) {
        self.memory.set(self.memory.get().saturating_add(bytes).min(MAX_MEMORY));
    }

    /// Charges for a copy of a shell's state, like [`Meter::keep`].
    pub(crate) fn keep_copy(&self, bytes: usize) {
        self.copied_bytes.update(|copied| copied.saturating_add(bytes));
        self.keep(bytes);
    }

    /// Credits a copy that was dropped or joined with another.
    pub(crate) fn give_back_copy(&self, bytes: usize) {
        self.copied_bytes.update(|copied| copied.saturating_sub(bytes));
        self.give_back(bytes);
    }

    /// Returns a guard that credits the copies which are made while it lives. None outlives the child process that it is for.
    pub(crate) fn scope_copies(&self) -> CopyScope<'_> {
        CopyScope { meter: self, copied_before: self.copied_bytes.get() }
    }

    /// Runs optional work with a quarter of the remaining budget. Returns `None` if that is not enough; the rest of the
    /// object can then still be read.
    pub(crate) fn run_within_part<T>(&self, run: impl FnOnce() -> T) -> Option<T> {
        const PARTS: usize = 4;
        if self.is_spent() {
            return None;
        }
        let (work, memory) = (self.work.get(), self.memory.get());
        let (work_part, memory_part) = (work / PARTS, memory / PARTS);
        self.work.set(work_part);
        self.memory.set(memory_part);
        let result = run();
        let is_over = self.state.get() == State::Spent;
        if is_over {
            self.state.set(State::Open);
            self.work.set(work - work_part);
            self.memory.set(memory);
            return None;
        }
        self.work.set(work - work_part + self.work.get());
        self.memory.set(memory - memory_part + self.memory.get());
        (!self.is_spent()).then_some(result)
    }

    /// Runs a sidecar's script on a separate budget; `None` if that runs out. The review's budget is still charged.
    /// Afterwards only `result_bytes` of the script's memory stays charged.
    pub(crate) fn run_on_sidecar_budget<T>(
        &self,
        run: impl FnOnce() -> T,
        result_bytes: impl FnOnce(&T) -> usize,
    ) -> Option<T> {
        if self.is_spent() {
            return None;
        }
        let allowed_work = self.sidecar_work.get().min(MAX_WORK);
        let (work, memory) = (self.work.replace(allowed_work), self.memory.replace(self.sidecar_memory.get()));
        let least_memory = self.least_memory.get();
        let result = run();
        let (remaining_work, remaining_memory) = (self.work.replace(work), self.memory.replace(memory));
        self.least_memory.set(least_memory);
        self.sidecar_work.update(|remaining| remaining.saturating_sub(allowed_work));
        if self.state.get() == State::Spent {
            self.state.set(State::Open);
            return None;
        }
        self.sidecar_work.update(|remaining| remaining + remaining_work);
        self.sidecar_memory.update(|before| before.saturating_sub(result_bytes(&result)).max(remaining_memory));
        (!self.is_spent()).then_some(result)
    }

    fn subtract_or_mark_spent(&self, remaining: &Cell<usize>, amount: usize) -> bool {
        match remaining.get().checked_sub(amount) {
            Some(rest) => remaining.set(rest),
            None => self.give_up(),
        }
        self.least_memory.update(|least| least.min(self.memory.get()));
        !self.is_spent()
    }

    fn charge_review_budget(&self, work: usize) {
        self.work_not_charged_to_review.set(0);
        if !self.is_spent() && self.review.as_ref().is_some_and(|review| !review.try_charge_work(work)) {
            self.state.set(State::CutShort);
        }
    }
}

/// The guard of [`Meter::scope_copies`].
pub(crate) struct CopyScope<'m> {
    meter: &'m Meter,
    copied_before: usize,
}

impl Drop for CopyScope<'_> {
    fn drop(&mut self) {
        self.meter.give_back_copy(self.meter.copied_bytes.get().saturating_sub(self.copied_before));
    }
}

impl Drop for Meter {
    fn drop(&mut self) {
        self.charge_review_budget(self.work_not_charged_to_review.get());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_charge_fails_after_the_first_failure() {
        let meter = Meter::default();
        assert!(meter.keep(MAX_MEMORY) && !meter.is_spent());
        assert!(!meter.keep(1) && meter.is_spent() && !meter.is_cut_short());
        meter.give_back(MAX_MEMORY);
        assert!(!meter.work(0) && !meter.keep(0));
    }

    #[test]
    fn optional_work_uses_only_part_of_the_budget() {
        let meter = Meter::default();
        assert_eq!(meter.run_within_part(|| meter.keep(1000)), Some(true));
        assert_eq!(meter.room(), MAX_MEMORY - 1000);
        assert_eq!(meter.run_within_part(|| meter.keep(MAX_MEMORY / 2)), None);
        assert!(meter.keep(MAX_MEMORY / 2), "everything else goes on");
        let mut runs = 0;
        while meter.run_within_part(|| meter.work(MAX_WORK)).is_none() && meter.work(MAX_WORK / 100) {
            runs += 1;
        }
        assert!(runs < 100, "what was done in vain counts as well");
    }

    #[test]
    fn sidecar_scripts_have_a_separate_budget() {
        let budget = Budget::default();
        let meter = Meter::new(Some(&budget));
        assert_eq!(meter.run_on_sidecar_budget(|| meter.work(MAX_WORK + 1), |_| 0), None);
        assert_eq!(meter.run_on_sidecar_budget(|| meter.work(MAX_WORK), |_| 0), Some(true));
        assert_eq!(meter.run_on_sidecar_budget(|| meter.work(MAX_WORK), |_| 0), Some(true));
        assert_eq!(meter.run_on_sidecar_budget(|| meter.work(1), |_| 0), None);
        assert!(meter.work(MAX_WORK), "the server has all of its part");
        let others = (0..100).take_while(|_| Meter::new(Some(&budget)).work(MAX_WORK)).count();
        assert_eq!(others, 27, "the review has paid for all");
    }

    #[test]
    fn all_meters_of_a_review_share_its_budget() {
        let budget = Budget::default();
        let mut readings = 0;
        while Meter::new(Some(&budget)).work(MAX_WORK) {
            readings += 1;
        }
        assert!((2..1000).contains(&readings), "{readings}");
        let late = Meter::new(Some(&budget));
        assert!(late.is_spent() && late.is_cut_short());
        assert!(Meter::default().work(MAX_WORK));
    }

    #[test]
    fn small_charges_reach_the_reviews_budget() {
        let budget = Budget::default();
        for _ in 0..MAX_WORK {
            Meter::new(Some(&budget)).work(WORK_BATCH_SIZE - 1);
            if budget.is_spent() {
                return;
            }
        }
        panic!("a review may read small objects without end");
    }

    #[test]
    fn a_meter_stops_soon_after_its_review_ends() {
        let budget = Budget::default();
        let meter = Meter::new(Some(&budget));
        assert!(meter.work(1));
        budget.end();
        assert!(!meter.work(WORK_BATCH_SIZE) && meter.is_cut_short());
    }

    #[test]
    fn a_reused_result_costs_what_it_cost_to_make() {
        let (first, second, full) = (Meter::default(), Meter::default(), Meter::default());
        let (_, cost) = first.measure(|| first.work(9000) && first.keep(100) && first.lend(5000));
        assert!(second.reuse(cost, || second.work(700)));
        assert_eq!((second.work.get(), second.room()), (first.work.get(), first.room()));
        full.keep(MAX_MEMORY - 5099);
        assert!(!full.reuse(cost, || true), "it could not have made it");
    }
}
