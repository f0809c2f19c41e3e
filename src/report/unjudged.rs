//! Decides whether the inputs that were not read or not judged fail a run.

use super::run::RunReport;
use crate::manifests::UnjudgedInput;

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
        match strictness {
            Strictness::Usual => {
                self.unread_redis > 0 || self.unjudged.iter().any(|input| self.may_miss_redis_server_in(input))
            }
            Strictness::Strict => {
                !self.unreadable.is_empty() || !self.unjudged.is_empty() || self.count_unknown_facts() > 0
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
    use crate::manifests::MessageLevel;
    use crate::yaml::Diagnostic;

    #[test]
    fn an_unjudged_server_fails_a_run_and_an_unchanged_one_only_a_strict_run() {
        for (level, fails_usually) in [(MessageLevel::Warning, true), (MessageLevel::Unchanged, false)] {
            let mut report = RunReport::default();
            assert!(!report.should_fail_as_incomplete(Strictness::Strict));
            let server = UnjudgedInput::for_redis_in_unsupported_format(Diagnostic::default());
            report.add_unjudged_inputs(vec![UnjudgedInput { level, ..server }]);
            assert_eq!(report.should_fail_as_incomplete(Strictness::Usual), fails_usually, "{level:?}");
            assert!(report.should_fail_as_incomplete(Strictness::Strict), "{level:?}");
        }
    }
}
