//! Matches the items of two lists, the highest-ranked pair first, without ranking every pair.

use std::cmp::Reverse;
use std::collections::{BTreeSet, HashMap};
use std::hash::Hash;

/// All that a rank reads of an item. Two items of one `kind` must rank alike with any item with which they share the
/// same `traits`.
#[derive(Debug)]
pub(super) struct Profile<K, T> {
    pub(super) kind: K,
    pub(super) traits: Vec<T>,
}

/// Returns the positions of the pairs that result from taking the highest-ranked pair of free items again and again. Of
/// equal ranks, the earlier positions win. Items without a rank are never paired.
pub(super) fn match_by_rank<K: Hash + Eq, T: Hash + Eq, R: Ord>(
    old: &[Profile<K, T>],
    new: &[Profile<K, T>],
    rank: impl Fn(usize, usize) -> Option<R>,
) -> Vec<(usize, usize)> {
    let (mut free_old, mut free_new) = (FreeItems::new(old), FreeItems::new(new));
    let mut pairs = Vec::new();
    for start in 0..old.len() {
        // Each item of the chain is the best partner of the one before. Two that prefer each other are a pair.
        let mut chain = Vec::from_iter(free_old.contains(start).then_some(start));
        while let Some(&last) = chain.last() {
            let is_old = chain.len() % 2 == 1;
            let previous = chain.iter().rev().nth(1).copied();
            let to_pair = |other| if is_old { (last, other) } else { (other, last) };
            let candidates =
                if is_old { free_new.list_candidates(&old[last]) } else { free_old.list_candidates(&new[last]) };
            let ranked = candidates.into_iter().chain(previous).filter_map(|other| {
                let (old, new) = to_pair(other);
                Some((rank(old, new)?, Reverse(other)))
            });
            let Some((rank, Reverse(best))) = ranked.max() else { break };
            if Some(best) != previous {
                chain.push(best);
                continue;
            }
            let (old, new) = to_pair(best);
            free_old.remove(old);
            free_new.remove(new);
            pairs.push((Reverse(rank), old, new));
            chain.truncate(chain.len() - 2);
        }
    }
    pairs.sort();
    pairs.into_iter().map(|(_, old, new)| (old, new)).collect()
}

/// The items of one list that are not paired yet.
struct FreeItems<'a, T> {
    by_rare_trait: HashMap<&'a T, Vec<usize>>,
    /// The items of a class differ only in rare traits.
    classes: Vec<BTreeSet<usize>>,
    class_of: Vec<usize>,
}

impl<'a, T: Hash + Eq> FreeItems<'a, T> {
    fn new<K: Hash + Eq>(items: &'a [Profile<K, T>]) -> Self {
        let mut by_rare_trait: HashMap<&T, Vec<usize>> = HashMap::new();
        for (position, item) in items.iter().enumerate() {
            for one in &item.traits {
                by_rare_trait.entry(one).or_default().push(position);
            }
        }
        by_rare_trait.retain(|_, positions| positions.len() <= items.len().isqrt());
        let mut free = Self { by_rare_trait, classes: Vec::new(), class_of: Vec::new() };
        let mut known = HashMap::new();
        for (position, item) in items.iter().enumerate() {
            let common: Vec<&T> = item.traits.iter().filter(|one| !free.by_rare_trait.contains_key(one)).collect();
            let class = *known.entry((&item.kind, common)).or_insert(free.classes.len());
            free.classes.resize_with(known.len(), BTreeSet::new);
            free.classes[class].insert(position);
            free.class_of.push(class);
        }
        free
    }

    fn contains(&self, position: usize) -> bool {
        self.classes[self.class_of[position]].contains(&position)
    }

    fn remove(&mut self, position: usize) {
        self.classes[self.class_of[position]].remove(&position);
    }

    /// Lists the items that share a rare trait with `partner`. The others of a class rank alike, so only the first is
    /// added.
    fn list_candidates<K>(&self, partner: &Profile<K, T>) -> Vec<usize> {
        let sharing = partner.traits.iter().filter_map(|one| self.by_rare_trait.get(one)).flatten().copied();
        let sharing: BTreeSet<usize> = sharing.filter(|position| self.contains(*position)).collect();
        let firsts = self.classes.iter().filter_map(|class| class.iter().find(|position| !sharing.contains(position)));
        sharing.iter().chain(firsts).copied().collect()
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;

    type Item = Profile<bool, usize>;

    fn rank(old: &Item, new: &Item) -> Option<usize> {
        let shared = old.traits.iter().filter(|one| new.traits.contains(one)).count();
        (old.kind == new.kind || shared == 1).then_some(shared)
    }

    fn items() -> impl Strategy<Value = Vec<Item>> {
        let item = (any::<bool>(), vec(prop_oneof![0..3_usize, 0..40_usize], 0..4));
        vec(item.prop_map(|(kind, traits)| Profile { kind, traits }), 0..30)
    }

    proptest! {
        #[test]
        fn gives_the_pairs_that_sorting_all_ranks_gives(old in items(), new in items()) {
            let mut ranked = Vec::new();
            for (first, one) in old.iter().enumerate() {
                for (second, other) in new.iter().enumerate() {
                    ranked.extend(rank(one, other).map(|rank| (Reverse(rank), first, second)));
                }
            }
            ranked.sort_unstable();
            let mut expected: Vec<(usize, usize)> = Vec::new();
            for (_, first, second) in ranked {
                if expected.iter().all(|pair| pair.0 != first && pair.1 != second) {
                    expected.push((first, second));
                }
            }
            prop_assert_eq!(match_by_rank(&old, &new, |first, second| rank(&old[first], &new[second])), expected);
        }
    }

    #[test]
    fn ranks_only_a_few_pairs_for_each_item() {
        let items: Vec<Item> = (1..=1000).map(|own| Profile { kind: true, traits: vec![0, own] }).collect();
        let calls = Cell::new(0);
        let pairs = match_by_rank(&items, &items, |old, new| {
            calls.set(calls.get() + 1);
            rank(&items[old], &items[new])
        });
        assert_eq!(pairs.len(), 1000);
        assert!(calls.get() <= 5000);
    }
}
