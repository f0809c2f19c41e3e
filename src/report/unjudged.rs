//! Decides whether the inputs that were not read or not judged fail a run.

use super::run::RunReport;
use crate::manifests::UnjudgedInput;
use crate::rules::Ruleset;

/// The value of the flag `--strict`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Strictness {
    Usual,
    Strict,
}

impl RunReport {
    pub(crate) fn add_unjudged_inputs(&mut self, inputs: Vec<UnjudgedInput>) {
        self.passed_over += inputs.len();
        self.unjudged.extend(inputs);
    }

    /// Returns true if the run fails for anything that it could not read, judge or determine.
    pub(crate) fn should_fail_as_incomplete(&self, strictness: Strictness) -> bool {
        if self.unread_redis > 0
            || self.unjudged.iter().any(|input| self.should_fail_for_unjudged_input(input, strictness))
        {
            return true;
        }
        let has_unknown = self
            .unsuppressed_findings()
            .any(|finding| finding.is_unknown_fact() && !finding.is_exempt_from_failing_run());
        strictness == Strictness::Strict && (has_unknown || !self.unreadable.is_empty())
    }

    pub(super) fn should_fail_for_unjudged_input(&self, input: &UnjudgedInput, strictness: Strictness) -> bool {
        match strictness {
            Strictness::Strict if input.is_unaffected_by_change() && input.is_likely_redis_server() => true,
            Strictness::Strict => input.since == Ruleset::FIRST || self.ruleset >= Some(input.since),
            Strictness::Usual => {
                self.may_miss_redis_server_in(input) && self.ruleset >= Some(input.first_ruleset_that_fails_check())
            }
        }
    }

    /// Returns true if an unjudged input probably contains a Redis server that the findings miss. This is false in an
    /// audit, which sees the workloads that such an input creates.
    pub(super) fn may_miss_redis_server_in(&self, input: &UnjudgedInput) -> bool {
        input.is_likely_redis_server() && !input.is_unaffected_by_change() && self.triage.is_none()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::yaml::Diagnostic;

    #[test]
    fn fails_for_an_unjudged_input_only_from_its_ruleset_on() {
        for (since, named, usual, strict) in [
            ("0.1", "", false, true),
            ("0.1", "0.3", true, true),
            ("0.3", "0.2", false, false),
            ("0.4", "0.3", false, false),
            ("0.4", "0.4", true, true),
            ("0.5", "", false, false),
            ("0.5", "0.4", false, false),
            ("0.5", "0.5", true, true),
        ] {
            let mut report = RunReport { ruleset: named.parse().ok(), ..RunReport::default() };
            report.add_unjudged_inputs(vec![UnjudgedInput::for_redis_in_unsupported_format(
                Diagnostic::default(),
                since.parse().unwrap(),
            )]);
            assert_eq!(report.should_fail_as_incomplete(Strictness::Usual), usual, "{since} under {named}");
            assert_eq!(report.should_fail_as_incomplete(Strictness::Strict), strict, "{since} under {named}");
        }
    }
}
