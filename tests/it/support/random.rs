//! Seeded choices for walks.

/// A linear congruential generator.
pub(crate) struct Random(u64);

impl Random {
    /// Seeds it for a test; `PLIMSOLL_SEED` gives other sequences.
    pub(crate) fn for_test(test: u64) -> Self {
        Self(std::env::var("PLIMSOLL_SEED").map_or(0, |seed| seed.parse::<u64>().unwrap()).wrapping_mul(2) ^ test)
    }

    pub(crate) fn below(&mut self, bound: usize) -> usize {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        usize::try_from(self.0 >> 33).unwrap() % bound
    }

    pub(crate) fn pick<T: Copy>(&mut self, choices: &[T]) -> T {
        choices[self.below(choices.len())]
    }
}
