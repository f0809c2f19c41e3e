//! Debounces the findings from running servers, so that they don't flap between query rounds.
//!
//! A measurement near a threshold, a restart or one lost connection must not rewrite a report or create an Event
//! each round.

use super::findings::{ROUNDS_TO_CLEAR, ROUNDS_TO_CONFIRM};
use super::live_rounds::LiveQueryRound;
use crate::engine::{Judged, is_from_live_server_query};
use crate::rules::{self, Finding, IGNORE_UNUSED};

/// The number of query rounds after which a finding's message is updated even if its numbers keep changing.
const ROUNDS_TO_REFRESH: u32 = 10;

/// The history of one workload's findings from running servers, which is used to debounce them.
#[derive(Debug, Clone, Default)]
pub(super) struct LiveFindingDebouncer {
    /// The number of the last query round that was recorded.
    round: u64,
    tracked: Vec<TrackedFinding>,
}

#[derive(Debug, Clone)]
struct TrackedFinding {
    latest: Judged,
    /// The version of the finding that is in the report; `None` until enough rounds have confirmed it.
    reported: Option<Judged>,
    /// The number of consecutive query rounds that had the finding.
    rounds_present: u32,
    /// The number of consecutive query rounds that lacked the finding.
    rounds_absent: u32,
    /// The number of query rounds with the finding since `reported` was last updated.
    rounds_since_update: u32,
}

impl LiveFindingDebouncer {
    /// Replaces the findings from running servers in `judged` by the confirmed ones. Each query round is counted once,
    /// however often this is called.
    pub(super) fn replace_with_confirmed_findings(&mut self, round: &LiveQueryRound, judged: &mut Vec<Judged>) {
        let mut current: Vec<Judged> =
            judged.extract_if(.., |judged| is_finding_from_running_server(&judged.finding)).collect();
        // A finding that an exception suppresses is dropped at once, without debouncing.
        for suppressed in current.extract_if(.., |judged| judged.suppressed_by.is_some()) {
            self.tracked.retain(|tracked| !tracked.latest.finding.is_same(&suppressed.finding));
        }
        if self.round != round.number {
            // The first round seen is trusted at once: after a restart, the confirmed findings in the stored reports
            // must not vanish for a round. That need not be round 1, which a slow audit pass may miss. A workload that
            // is created later has no replies in its first round.
            self.record_round(current, self.round == 0);
            self.round = round.number;
        }
        judged.extend(self.tracked.iter().filter_map(|tracked| tracked.reported.clone()));
        // The most severe findings come first, because a report that is too long is cut off at the end.
        judged.sort_by_key(|judged| std::cmp::Reverse(judged.finding.severity));
    }

    fn record_round(&mut self, mut current: Vec<Judged>, confirms_at_once: bool) {
        // Several components of a resource may have the same finding, and only the most severe is tracked.
        current.sort_by_key(|judged| std::cmp::Reverse(judged.finding.severity));
        self.tracked.retain_mut(|tracked| {
            let same = current.iter().find(|judged| judged.finding.is_same(&tracked.latest.finding));
            tracked.record_round_and_should_keep(same)
        });
        for latest in current {
            if !self.tracked.iter().any(|tracked| tracked.latest.finding.is_same(&latest.finding)) {
                let reported = confirms_at_once.then(|| latest.clone());
                self.tracked.push(TrackedFinding {
                    latest,
                    reported,
                    rounds_present: 1,
                    rounds_absent: 0,
                    rounds_since_update: 0,
                });
            }
        }
        // Sorting by fingerprint gives the same order after a restart of the audit, so the report does not change.
        self.tracked.sort_by_cached_key(|tracked| tracked.latest.finding.fingerprint());
    }
}

impl TrackedFinding {
    /// Records one query round; `current` is `None` if the round lacked the finding. Returns false if tracking should
    /// stop.
    fn record_round_and_should_keep(&mut self, current: Option<&Judged>) -> bool {
        let Some(current) = current else {
            self.rounds_present = 0;
            self.rounds_absent += 1;
            return self.reported.is_some() && self.rounds_absent < ROUNDS_TO_CLEAR;
        };
        self.rounds_present = self.rounds_present.saturating_add(1);
        self.rounds_absent = 0;
        self.rounds_since_update = self.rounds_since_update.saturating_add(1);
        let (finding, before) = (&current.finding, &self.latest.finding);
        let should_update_report = match &self.reported {
            None => self.rounds_present >= ROUNDS_TO_CONFIRM,
            Some(_) if self.rounds_since_update >= ROUNDS_TO_REFRESH => true,
            Some(_) if finding.severity != before.severity => false,
            Some(reported) => finding.message() == before.message() || finding.severity != reported.finding.severity,
        };
        if should_update_report {
            self.reported = Some(current.clone());
            self.rounds_since_update = 0;
        }
        self.latest = current.clone();
        true
    }
}

/// Returns true for a finding from a running server. That includes `ignore-unused` for a live rule, which comes and
/// goes with that rule's finding.
fn is_finding_from_running_server(finding: &Finding) -> bool {
    let names_live_rule = rules::entry(&finding.subject).is_some_and(|entry| entry.info.group == "live");
    is_from_live_server_query(finding) || (finding.rule == IGNORE_UNUSED && names_live_rule)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::kubernetes::{ObjectRef, Place, Pointer};
    use crate::policy::Action;
    use crate::rules::{Identity, Severity};

    /// Runs query rounds from number `first`, and returns the message reported in each. In `rounds` and in the result,
    /// a letter is a finding's message and `-` is no finding.
    fn simulate_rounds(first: u64, rounds: &str) -> String {
        let workload = ObjectRef::new("apps/v1", "StatefulSet", "shop", "cart");
        let identity = Identity { rule: "live-evicting".into(), workload: workload.clone(), subject: "redis".into() };
        let (mut findings, mut shown) = (LiveFindingDebouncer::default(), String::new());
        for (letter, number) in rounds.chars().zip(first..) {
            let place = Place::new(workload.clone(), Pointer::root());
            let finding = Finding::new(identity.clone(), Severity::High, place, letter.to_string());
            let found = Vec::from_iter((letter != '-').then(|| Judged::new(finding, Action::Audit, None)));
            let (round, mut judged) = (LiveQueryRound { number, ..LiveQueryRound::default() }, found.clone());
            findings.replace_with_confirmed_findings(&round, &mut found.clone());
            findings.replace_with_confirmed_findings(&round, &mut judged);
            shown.push_str(judged.first().map_or("-", |judged| judged.finding.plain_message()));
        }
        shown
    }

    #[test]
    fn reports_a_finding_after_two_rounds_and_clears_it_after_three() {
        assert_eq!(simulate_rounds(5, "-a-a-aa--a---a"), "------aaaaaa--");
    }

    #[test]
    fn reports_findings_of_the_first_round_at_once() {
        assert_eq!(simulate_rounds(1, "a---"), "aaa-");
        assert_eq!(simulate_rounds(3, "a---"), "aaa-", "a slow look has missed two rounds");
    }

    #[test]
    fn updates_a_changing_message_when_it_settles_or_is_old() {
        assert_eq!(simulate_rounds(1, "abcdde"), "aaaadd");
        assert_eq!(simulate_rounds(1, "abcdefghijkl"), "aaaaaaaaaakk");
    }
}
