//! The workloads and findings in the report of a `check` or `audit` run, with their locations and other details.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::gate::Gate;
use crate::engine::Judged;
use crate::kubernetes::ObjectRef;
use crate::policy::Action;
use crate::purpose::KnownPurpose;
use crate::rules::{Applicability, Finding, UNKNOWN_FACT, Urgency, Writes};
use crate::workload::Workload;
use crate::yaml::Location;

/// A workload and its findings.
#[derive(Debug)]
pub(crate) struct CheckedWorkload {
    pub(crate) workload: Box<Workload>,
    /// For an operator's resource, the name of the workload that the operator makes.
    pub(crate) component: Option<String>,
    pub(crate) purpose: Option<KnownPurpose>,
    /// The write load that is assumed for the workload's peak memory. The workload's findings assume the same load.
    pub(crate) writes: Writes,
    /// The maxmemory that `adopt` gave the running servers of each container, in bytes.
    pub(crate) adopted_maxmemory: BTreeMap<String, u64>,
    pub(crate) labels: BTreeMap<String, String>,
    /// The labels of the workload's Namespace; empty if the Namespace was not read.
    pub(crate) namespace_labels: BTreeMap<String, String>,
    /// The workload's location; `None` if the workload is not in a file.
    pub(crate) spot: Option<Location>,
    /// True if the workload is rendered from a Helm chart or a Kustomize overlay.
    pub(crate) is_rendered: bool,
    /// True if a tool generated the workload's file. Only the text format needs this, so it is false for other formats.
    pub(crate) is_generated: bool,
    /// The manifest, or the overlay or release that renders the workload; `None` if it was not read from files.
    pub(crate) source: Option<Arc<str>>,
    /// The workload's findings, the most severe first.
    pub(crate) findings: Vec<CheckedFinding>,
}

/// A finding and its location.
#[derive(Debug)]
pub(crate) struct CheckedFinding {
    /// The finding with its action, its patches and its other details from the engine.
    pub(crate) judged: Judged,
    /// The safety that `plimsoll fix` assigns to the finding's fix; `None` if `plimsoll fix` would not try the fix, or
    /// if the output is not text.
    pub(crate) tried_fix: Option<Applicability>,
    /// The step that comes before the safe fix, if `plimsoll fix` holds that back from a deployed server.
    pub(crate) first_step: Option<String>,
    /// The finding's location; `None` if the finding is not in a file.
    pub(crate) spot: Option<Location>,
    /// The location of each of the finding's related places, in their order.
    pub(crate) related: Vec<Option<Location>>,
    /// The text edits that apply the fix to files; empty if the fix does more than replace values, or if edits were not
    /// requested.
    pub(crate) edits: Vec<TextEdit>,
    /// The reason why the API server refuses the fix; `None` if it accepts the fix or was not queried.
    pub(crate) refused: Option<String>,
    /// True if the fix restarts running Pods.
    pub(crate) restarts: bool,
    /// True if the workload has an incident to which this finding is unrelated. The text format then counts the finding
    /// without showing it.
    pub(crate) is_unrelated_to_incident: bool,
}

/// A replacement of a span of text in a file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct TextEdit {
    /// The span that is replaced.
    pub(crate) location: Location,
    /// The replacement text.
    pub(crate) text: String,
}

impl CheckedWorkload {
    /// Creates a checked workload without a file location, labels or purpose.
    pub(crate) fn new(workload: Box<Workload>, findings: Vec<CheckedFinding>) -> Self {
        Self {
            workload,
            component: None,
            purpose: None,
            writes: Writes::ASSUMED,
            adopted_maxmemory: BTreeMap::new(),
            labels: BTreeMap::new(),
            namespace_labels: BTreeMap::new(),
            spot: None,
            is_rendered: false,
            is_generated: false,
            source: None,
            findings,
        }
    }

    pub(super) fn is_scaled_to_zero(&self) -> bool {
        self.workload.replicas.value() == Some(&0)
    }

    pub(crate) fn display_name(&self) -> String {
        format_workload_title(&self.workload.object, self.component.as_deref())
    }

    /// Returns the first unsuppressed finding that keeps the server from starting or from being reached.
    pub(crate) fn find_fatal_finding(&self) -> Option<&Finding> {
        let mut unsuppressed =
            self.findings.iter().filter(|finding| finding.is_unsuppressed()).map(CheckedFinding::finding);
        unsuppressed.find(|finding| Urgency::from_rule_and_severity(&finding.rule, finding.severity) == Urgency::Fatal)
    }
}

impl CheckedFinding {
    /// Creates a checked finding without file locations.
    pub(crate) fn new(judged: Judged) -> Self {
        let related = vec![None; judged.finding.related.len()];
        Self {
            judged,
            tried_fix: None,
            first_step: None,
            spot: None,
            related,
            edits: Vec::new(),
            refused: None,
            restarts: false,
            is_unrelated_to_incident: false,
        }
    }

    pub(crate) fn finding(&self) -> &Finding {
        &self.judged.finding
    }

    /// Returns the action that the webhook takes on the finding.
    pub(crate) fn webhook_action(&self) -> Action {
        self.judged.action
    }

    pub(crate) fn suppressed_by(&self) -> Option<&str> {
        self.judged.suppressed_by.as_deref()
    }

    /// Returns the action that is compared with `--fail-on`, which may differ from the webhook's action.
    pub(super) fn action_for_fail_on(&self) -> Action {
        self.judged.action_for_fail_on()
    }

    pub(super) fn fails_run(&self, gate: Gate) -> bool {
        self.is_unsuppressed()
            && !self.judged.is_advisory
            && gate.fails(self.finding().severity, self.action_for_fail_on())
    }

    pub(super) fn brief_message(&self) -> &str {
        self.judged.brief.message.as_deref().unwrap_or_else(|| self.finding().plain_message())
    }

    /// Returns the safety and the description of the fix for the brief text format. The fix is unsafe if `plimsoll fix`
    /// needs `--unsafe` for it.
    pub(super) fn brief_fix_safety_and_description(&self) -> Option<(Applicability, &str)> {
        let fix = self.finding().fix.as_ref()?;
        let applicability = match self.tried_fix {
            Some(Applicability::Unsafe) => Applicability::Unsafe,
            _ => fix.applicability,
        };
        Some((applicability, self.judged.brief.advice.as_ref().unwrap_or(&fix.description)))
    }

    /// Returns true if the finding is not suppressed, and so counts for the exit code.
    pub(crate) fn is_unsuppressed(&self) -> bool {
        self.judged.suppressed_by.is_none()
    }

    /// Returns true if the finding only reports that a fact could not be determined.
    pub(crate) fn is_unknown_fact(&self) -> bool {
        self.finding().rule == UNKNOWN_FACT
    }
}

/// Formats a workload's name for reports: `StatefulSet shop/cart`, or `RedisFailover shop/cart (rfr-cart)`.
pub(super) fn format_workload_title(object: &ObjectRef, component: Option<&str>) -> String {
    match component {
        Some(component) => format!("{object} ({component})"),
        None => object.to_string(),
    }
}
