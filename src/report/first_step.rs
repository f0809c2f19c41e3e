//! The steps that come before the safe fixes which `plimsoll fix` holds back from a deployed server.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::checked::CheckedFinding;
use super::run::RunReport;
use crate::kubernetes::ObjectRef;
use crate::rules::Applicability;

pub(crate) struct FirstStep {
    pub(crate) workload: ObjectRef,
    /// The manifest, or the overlay or release that renders the workload.
    pub(crate) source: Arc<str>,
    pub(crate) rule: String,
    /// The step, in the imperative.
    pub(crate) step: String,
}

impl RunReport {
    pub(crate) fn add_first_steps(&mut self, steps: &[FirstStep]) {
        let mut by_finding = BTreeMap::new();
        for FirstStep { workload, source, rule, step } in steps {
            by_finding.insert((workload, Some(source), rule.as_str()), step);
        }
        for checked in &mut self.workloads {
            for finding in checked.findings.iter_mut().filter(|finding| has_safe_fix(finding)) {
                let key = (&finding.finding().workload, checked.source.as_ref(), finding.finding().rule.as_str());
                finding.first_step = by_finding.get(&key).map(|step| (*step).clone());
            }
        }
    }

    pub(crate) fn add_first_step_to_each_safe_fix(&mut self, step: &str) {
        for finding in self.workloads.iter_mut().flat_map(|checked| &mut checked.findings) {
            if has_safe_fix(finding) {
                finding.first_step = Some(step.to_owned());
            }
        }
    }

    pub(crate) fn list_sources_with_safe_fixes(&self) -> BTreeSet<Arc<str>> {
        let fixable = self.workloads.iter().filter(|checked| checked.findings.iter().any(has_safe_fix));
        fixable.filter_map(|checked| checked.source.clone()).collect()
    }
}

fn has_safe_fix(checked: &CheckedFinding) -> bool {
    checked.finding().fix.as_ref().is_some_and(|fix| fix.applicability == Applicability::Safe)
}
