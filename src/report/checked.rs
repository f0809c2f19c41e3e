//! The workloads and findings of a run's report, each with all that is known of it.

use std::collections::BTreeMap;

use super::gate::{Counting, Gate};
use crate::engine::DetailedFinding;
use crate::kubernetes::ObjectRef;
use crate::policy::{Action, RulesetSource};
use crate::purpose::KnownPurpose;
use crate::rules::{Applicability, Finding, Ruleset, UNKNOWN_FACT, Urgency, Writes};
use crate::workload::Workload;
use crate::yaml::Location;

/// A workload and what was found on it.
#[derive(Debug)]
pub(crate) struct CheckedWorkload {
    pub(crate) workload: Box<Workload>,
    /// For an operator's resource, the name of the workload that the operator makes.
    pub(crate) component: Option<String>,
    pub(crate) purpose: Option<KnownPurpose>,
    /// The writes that its peak is counted with: the same as in its findings.
    pub(crate) writes: Writes,
    pub(crate) labels: BTreeMap<String, String>,
    /// The labels of its Namespace, if that was read.
    pub(crate) namespace_labels: BTreeMap<String, String>,
    /// Its location, if it is in a file.
    pub(crate) spot: Option<Location>,
    /// True if a chart or an overlay makes it.
    pub(crate) is_rendered: bool,
    /// True if a tool has generated its file; false unless the text is printed.
    pub(crate) is_generated: bool,
    /// Most severe first.
    pub(crate) findings: Vec<CheckedFinding>,
}

/// A finding and its location.
#[derive(Debug)]
pub(crate) struct CheckedFinding {
    /// The finding and what is done about it.
    pub(crate) weighed: DetailedFinding,
    /// The stronger action that it would get under a newer ruleset.
    pub(crate) newer: Option<NewerAction>,
    /// The safety that `plimsoll fix` gives its fix; `None` if that would not try it, or if no text is printed.
    pub(crate) tried_fix: Option<Applicability>,
    /// Its location, if it is in a file.
    pub(crate) spot: Option<Location>,
    /// The locations of its related places, in order.
    pub(crate) related: Vec<Option<Location>>,
    /// What its fix writes in files; nothing where it does more than replace values, and where nobody asked.
    pub(crate) edits: Vec<TextEdit>,
    /// Why its fix is refused, where an API server was asked.
    pub(crate) refused: Option<String>,
    /// Whether its fix restarts Pods that run.
    pub(crate) restarts: bool,
    /// True if its workload has an incident to which it does not relate. The text only counts it.
    pub(crate) is_aside: bool,
}

/// The action on a finding under the ruleset of its rule.
#[derive(Debug, Clone, Copy)]
pub(crate) struct NewerAction {
    pub(crate) action: Action,
    pub(crate) ruleset: Ruleset,
    pub(crate) source: RulesetSource,
    /// Whether the user has named an older ruleset, and so has chosen to do without the rule.
    pub(crate) is_pinned: bool,
}

/// Another text in place of what is written.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TextEdit {
    /// What is replaced.
    pub location: Location,
    /// By what.
    pub text: String,
}

impl CheckedWorkload {
    /// Returns a workload that is in no file.
    pub(crate) fn new(workload: Box<Workload>, findings: Vec<CheckedFinding>) -> Self {
        Self {
            workload,
            component: None,
            purpose: None,
            writes: Writes::ASSUMED,
            labels: BTreeMap::new(),
            namespace_labels: BTreeMap::new(),
            spot: None,
            is_rendered: false,
            is_generated: false,
            findings,
        }
    }

    pub(super) fn is_scaled_to_zero(&self) -> bool {
        self.workload.replicas.value() == Some(&0)
    }

    pub(super) fn title(&self) -> String {
        format_title(&self.workload.object, self.component.as_deref())
    }

    /// Finds a finding that counts, and keeps the server from starting or from being reached.
    pub(super) fn find_fatal(&self) -> Option<&Finding> {
        let mut counted = self.findings.iter().filter(|found| found.counts()).map(CheckedFinding::finding);
        counted.find(|finding| Urgency::of(&finding.rule, finding.severity) == Urgency::Fatal)
    }
}

impl CheckedFinding {
    /// Returns a finding whose places are in no file.
    pub(crate) fn new(weighed: DetailedFinding) -> Self {
        let related = vec![None; weighed.judged.finding.related.len()];
        Self {
            weighed,
            newer: None,
            tried_fix: None,
            spot: None,
            related,
            edits: Vec::new(),
            refused: None,
            restarts: false,
            is_aside: false,
        }
    }

    pub(crate) fn finding(&self) -> &Finding {
        &self.weighed.judged.finding
    }

    /// Returns the webhook's action.
    pub(crate) fn action(&self) -> Action {
        self.weighed.judged.action
    }

    pub(crate) fn suppressed_by(&self) -> Option<&str> {
        self.weighed.judged.suppressed_by.as_deref()
    }

    /// Returns the action that `--fail-on` counts.
    pub(super) fn gate_action(&self) -> Action {
        self.weighed.fail_adjustments.counted_action.unwrap_or(self.action())
    }

    /// Returns true if it fails no run until its rule or ruleset is named.
    pub(crate) fn is_advisory(&self) -> bool {
        self.weighed.fail_adjustments.ruleset_to_count.is_some()
    }

    pub(super) fn fails(&self, gate: Gate) -> bool {
        self.counts()
            && Counting::new(self.weighed.fail_adjustments).fails(gate, self.finding().severity, self.action())
    }

    pub(super) fn brief_message(&self) -> &str {
        self.weighed.brief.message.as_ref().unwrap_or(&self.finding().message)
    }

    /// Returns its fix for the brief text, which calls it unsafe if `plimsoll fix` needs `--unsafe` for it.
    pub(super) fn brief_fix(&self) -> Option<(Applicability, &str)> {
        let fix = self.finding().fix.as_ref()?;
        let applicability = match self.tried_fix {
            Some(Applicability::Unsafe) => Applicability::Unsafe,
            _ => fix.applicability,
        };
        Some((applicability, self.weighed.brief.advice.as_ref().unwrap_or(&fix.description)))
    }

    /// Whether it counts for the exit code.
    pub(crate) fn counts(&self) -> bool {
        self.weighed.judged.suppressed_by.is_none()
    }

    /// Whether it says only that something could not be seen.
    pub(crate) fn is_unknown(&self) -> bool {
        self.finding().rule == UNKNOWN_FACT
    }
}

/// Names a workload in reports: `StatefulSet shop/cart`, or `RedisFailover shop/cart (rfr-cart)`.
pub(super) fn format_title(object: &ObjectRef, component: Option<&str>) -> String {
    match component {
        Some(component) => format!("{object} ({component})"),
        None => object.to_string(),
    }
}
