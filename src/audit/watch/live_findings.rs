//! Keeps the findings on running servers from flickering.
//!
//! A measurement near a threshold, a restart or one lost connection must not rewrite a report or create an Event each round.

use super::findings::{ROUNDS_TO_CLEAR, ROUNDS_TO_CONFIRM};
use super::live_rounds::Round;
use crate::engine::{Judged, is_from_live_server_query};
use crate::rules::{self, Finding, IGNORE_UNUSED};

/// The text of a finding whose numbers change each round is updated this often.
const ROUNDS_TO_REFRESH: u32 = 10;

/// The history of one workload's live findings.
#[derive(Debug, Clone, Default)]
pub(super) struct LiveFindings {
    /// The last round that was counted.
    round: u64,
    tracked: Vec<Tracked>,
}

#[derive(Debug, Clone)]
struct Tracked {
    latest: Judged,
    /// `None` until it is confirmed.
    reported: Option<Judged>,
    /// Rounds in a row with it.
    found: u32,
    /// Rounds in a row without it.
    missed: u32,
    /// Rounds since `reported` was updated.
    age: u32,
}

impl LiveFindings {
    /// Replaces the live findings in `judged` by the confirmed ones. A round counts once, however often it is judged.
    pub(super) fn stabilise(&mut self, round: &Round, judged: &mut Vec<Judged>) {
        let mut current: Vec<Judged> = judged.extract_if(.., |judged| is_live(&judged.finding)).collect();
        // An exception takes effect at once.
        for suppressed in current.extract_if(.., |judged| judged.suppressed_by.is_some()) {
            self.tracked.retain(|tracked| !tracked.latest.finding.is_same(&suppressed.finding));
        }
        if self.round != round.number {
            // After a restart the stored reports hold confirmed findings, which must not vanish for a round. A slow look may
            // have missed round 1. A workload that is created later has no answers in its first round.
            self.count(current, self.round == 0);
            self.round = round.number;
        }
        judged.extend(self.tracked.iter().filter_map(|tracked| tracked.reported.clone()));
        // A report that is too long loses its last findings.
        judged.sort_by_key(|judged| std::cmp::Reverse(judged.finding.severity));
    }

    fn count(&mut self, mut current: Vec<Judged>, is_trusted: bool) {
        // The components of a resource may have the same finding: the most severe stands for all.
        current.sort_by_key(|judged| std::cmp::Reverse(judged.finding.severity));
        self.tracked.retain_mut(|tracked| {
            let same = current.iter().find(|judged| judged.finding.is_same(&tracked.latest.finding));
            tracked.count(same)
        });
        for latest in current {
            if !self.tracked.iter().any(|tracked| tracked.latest.finding.is_same(&latest.finding)) {
                let reported = is_trusted.then(|| latest.clone());
                self.tracked.push(Tracked { latest, reported, found: 1, missed: 0, age: 0 });
            }
        }
        // The same order as after a restart, so that the report is the same.
        self.tracked.sort_by_cached_key(|tracked| tracked.latest.finding.fingerprint());
    }
}

impl Tracked {
    /// Counts a round with or without the finding. Returns false if it is to be forgotten.
    fn count(&mut self, now: Option<&Judged>) -> bool {
        let Some(now) = now else {
            self.found = 0;
            self.missed += 1;
            return self.reported.is_some() && self.missed < ROUNDS_TO_CLEAR;
        };
        self.found = self.found.saturating_add(1);
        self.missed = 0;
        self.age = self.age.saturating_add(1);
        let (finding, before) = (&now.finding, &self.latest.finding);
        let is_due = match &self.reported {
            None => self.found >= ROUNDS_TO_CONFIRM,
            Some(_) if self.age >= ROUNDS_TO_REFRESH => true,
            Some(_) if finding.severity != before.severity => false,
            Some(reported) => finding.message == before.message || finding.severity != reported.finding.severity,
        };
        if is_due {
            self.reported = Some(now.clone());
            self.age = 0;
        }
        self.latest = now.clone();
        true
    }
}

/// Includes the notice that an ignored live rule has nothing to suppress, which comes and goes with that rule's finding.
fn is_live(finding: &Finding) -> bool {
    let names_live_rule = rules::entry(&finding.subject).is_some_and(|entry| entry.info.group == "live");
    is_from_live_server_query(finding) || (finding.rule == IGNORE_UNUSED && names_live_rule)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::kubernetes::{ObjectRef, Place, Pointer};
    use crate::policy::Action;
    use crate::rules::{Identity, Severity};

    /// Runs rounds from number `first`. Each letter is the message of one finding, and `-` is none.
    fn reported(first: u64, rounds: &str) -> String {
        let workload = ObjectRef::new("apps/v1", "StatefulSet", "shop", "cart");
        let identity = Identity { rule: "live-evicting".into(), workload: workload.clone(), subject: "redis".into() };
        let (mut findings, mut shown) = (LiveFindings::default(), String::new());
        for (letter, number) in rounds.chars().zip(first..) {
            let place = Place::new(workload.clone(), Pointer::root());
            let finding = Finding::new(identity.clone(), Severity::High, place, letter.to_string());
            let found = Vec::from_iter((letter != '-').then(|| Judged::new(finding, Action::Audit, None)));
            let (round, mut judged) = (Round { number, ..Round::default() }, found.clone());
            findings.stabilise(&round, &mut found.clone());
            findings.stabilise(&round, &mut judged);
            shown.push_str(judged.first().map_or("-", |judged| judged.finding.message.as_str()));
        }
        shown
    }

    #[test]
    fn a_finding_comes_after_two_rounds_and_goes_after_three() {
        assert_eq!(reported(5, "-a-a-aa--a---a"), "------aaaaaa--");
    }

    #[test]
    fn the_first_round_counts_at_once() {
        assert_eq!(reported(1, "a---"), "aaa-");
        assert_eq!(reported(3, "a---"), "aaa-", "a slow look has missed two rounds");
    }

    #[test]
    fn a_changing_text_is_updated_when_it_settles_or_is_old() {
        assert_eq!(reported(1, "abcdde"), "aaaadd");
        assert_eq!(reported(1, "abcdefghijkl"), "aaaaaaaaaakk");
    }
}
