//! A finding as it appears in a saved report.

use std::fmt::Write as _;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::kubernetes::{ObjectRef, Pointer, array_at, text_at};
use crate::policy::Action;
use crate::redis::{Passwords, may_hold_password, probe_argument_may_hold_password};
use crate::report::{CheckedFinding, CheckedWorkload, Gate, TextEdit};
use crate::rules::{
    Applicability, EXCEPTION_EXPIRED, EXCEPTION_EXPIRING, EXCEPTION_UNUSED, Fix, MessageWithAssumptions, Rank,
    Severity, UNKNOWN_FACT, Urgency,
};
use crate::yaml::Location;

/// A finding with its location and the policy's action.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct SavedFinding {
    /// The id of the finding's rule.
    pub(crate) rule: String,
    /// The severity of the finding.
    pub(crate) severity: Severity,
    /// The description of the problem, on one line.
    pub(crate) message: String,
    /// A hash that identifies the finding over time, even if its location changes.
    pub(crate) fingerprint: String,
    /// The container, volume or directive that the finding is about.
    pub(crate) subject: String,
    /// The workload that the finding is about.
    pub(crate) workload: ObjectRef,
    /// The file that defines the workload, with the path as the user gave it.
    pub(crate) workload_file: Option<String>,
    /// The line of `workload_file` on which the workload starts, counted from 1.
    pub(crate) workload_line: Option<usize>,
    /// The object that contains the offending value, such as the workload or a ConfigMap.
    pub(crate) object: ObjectRef,
    /// The JSON pointer to the offending value in `object`.
    pub(crate) at: Pointer,
    /// The position inside the value at `at`, if that value is a text such as a redis.conf.
    pub(crate) inner: Option<Inner>,
    /// The finding's file, with the path as the user gave it; `None` for an object in a cluster.
    pub(crate) file: Option<String>,
    /// The line on which the finding starts, counted from 1.
    pub(crate) line: Option<usize>,
    /// The column at which the finding starts, counted in characters from 1.
    pub(crate) column: Option<usize>,
    /// The line on which the finding ends.
    pub(crate) end_line: Option<usize>,
    /// The first column after the end of the finding.
    pub(crate) end_column: Option<usize>,
    /// Other places that are relevant to the finding.
    pub(crate) related: Vec<SavedRelated>,
    /// For an unknown fact, the missing input that is needed to determine it.
    pub(crate) needs: Option<String>,
    /// The fix for the finding; `None` if there is none.
    pub(crate) fix: Option<SavedFix>,
    /// The action that the policy takes at admission.
    pub(crate) action: Action,
    /// The annotation, baseline or other source that suppresses the finding; `None` if it counts for the exit code.
    pub(crate) suppressed_by: Option<String>,
    /// The action that is compared with `--fail-on` in place of the webhook's action.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) counts_as: Option<Action>,
    /// True if the finding fails no run, because its rule is newer than the pin.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) advisory: bool,
    /// The position of another finding with which this one counts as one in the printed totals.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) counted_with: Option<usize>,
    /// The finding's position among all findings of its run; `None` if the report was read from a file.
    #[serde(skip)]
    pub(crate) position_in_run: Option<usize>,
    #[serde(skip)]
    pub(crate) assumed: Option<MessageWithAssumptions>,
}

/// A position inside a text value, such as a redis.conf in a `ConfigMap`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Inner {
    /// The line, counted from 1.
    pub(crate) line: u32,
    /// The column, counted from 1.
    pub(crate) column: Option<u32>,
}

/// Another place that is relevant to a finding.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SavedRelated {
    /// The object that contains the place.
    pub(crate) object: ObjectRef,
    /// The JSON pointer to the place in `object`.
    pub(crate) at: Pointer,
    /// A short description of the value at the place.
    pub(crate) label: String,
    /// The file, with the path as the user gave it.
    pub(crate) file: Option<String>,
    /// The line, counted from 1.
    pub(crate) line: Option<usize>,
    /// The column, counted in characters from 1.
    pub(crate) column: Option<usize>,
}

/// The fix for a finding, as it appears in a saved report.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct SavedFix {
    /// The safety of the fix: safe, unsafe or for display only.
    pub(crate) applicability: Applicability,
    /// The description of the fix, in the imperative.
    pub(crate) description: String,
    /// The step that comes first on a deployed server, if `plimsoll fix` holds the fix back.
    #[serde(default, rename = "firstStep", skip_serializing_if = "Option::is_none")]
    pub(crate) first_step: Option<String>,
    /// One JSON patch (RFC 6902) for each object that the fix changes.
    pub(crate) patches: Value,
    /// The fix as text edits; empty if the fix does more than replace single-line values.
    pub(crate) edits: Vec<SavedEdit>,
    /// The reason why the API server refuses the fix; `None` if it accepts the fix or was not queried.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) refused: Option<String>,
    /// True if the fix restarts running Pods.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) restarts: bool,
    /// The rank among the fixes that the API server accepts, from 1 for the safest; `None` if the server refuses the
    /// fix or was not queried.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) order: Option<usize>,
}

/// A replacement of text within one line of a file.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct SavedEdit {
    /// The file, with the path as the user gave it.
    pub(crate) file: String,
    /// The line, counted from 1.
    pub(crate) line: usize,
    /// The first column that is replaced, counted in characters from 1.
    pub(crate) column: usize,
    /// The first column after the replaced text.
    pub(crate) end_column: usize,
    /// The replacement text.
    pub(crate) text: String,
}

impl SavedFinding {
    /// Converts a finding into its saved form. `workload_location` is `None` unless the finding's workload is in a
    /// file.
    pub(super) fn new(checked: &CheckedFinding, workload: Option<&CheckedWorkload>, position_in_run: usize) -> Self {
        let workload_location = workload.and_then(|workload| workload.spot.as_ref());
        let judged = &checked.judged;
        let finding = &judged.finding;
        let related = finding.related.iter().zip(&checked.related).map(|(related, spot)| SavedRelated {
            object: related.place.object.clone(),
            at: related.place.at.clone(),
            label: related.label.clone(),
            file: spot.as_ref().map(file_path_of_location),
            line: spot.as_ref().map(|spot| spot.span.start.line),
            column: spot.as_ref().map(|spot| spot.span.start.column),
        });
        let spot = checked.spot.as_ref();
        Self {
            rule: finding.rule.to_string(),
            severity: finding.severity,
            message: finding.message(),
            fingerprint: finding.fingerprint(),
            subject: finding.subject.clone(),
            workload: finding.workload.clone(),
            workload_file: workload_location.map(file_path_of_location),
            workload_line: workload_location.map(|spot| spot.span.start.line),
            object: finding.at.object.clone(),
            at: finding.at.at.clone(),
            inner: finding.at.line.map(|line| Inner { line, column: finding.at.column }),
            file: spot.map(file_path_of_location),
            line: spot.map(|spot| spot.span.start.line),
            column: spot.map(|spot| spot.span.start.column),
            end_line: spot.map(|spot| spot.span.end.line),
            end_column: spot.map(|spot| spot.span.end.column),
            related: related.collect(),
            needs: finding.needs.as_ref().map(ToString::to_string),
            fix: finding.fix.as_ref().map(|fix| SavedFix::new(fix, checked, workload)),
            action: judged.action,
            suppressed_by: judged.suppressed_by.clone(),
            counts_as: checked.judged.counted_action,
            advisory: judged.is_advisory,
            counted_with: None,
            position_in_run: Some(position_in_run),
            assumed: checked.judged.assumed.clone(),
        }
    }

    /// Returns true if the finding is not suppressed, and so counts for the exit code.
    #[must_use]
    pub(crate) fn counts(&self) -> bool {
        self.suppressed_by.is_none()
    }

    pub(in crate::report) fn fails_run(&self, gate: Gate) -> bool {
        self.counts() && !self.advisory && gate.fails(self.severity, self.counts_as.unwrap_or(self.action))
    }

    pub(in crate::report) fn is_denied(&self) -> bool {
        self.counts() && self.action == Action::Deny
    }

    pub(crate) fn rank(&self) -> Rank {
        Rank::new(&self.rule, self.severity)
    }

    /// Returns true if the finding is not suppressed, and keeps a server from starting or from being reached.
    pub(crate) fn is_fatal(&self) -> bool {
        self.counts() && Urgency::from_rule_and_severity(&self.rule, self.severity) == Urgency::Fatal
    }

    /// Returns true if the finding only reports that a fact could not be determined.
    #[must_use]
    pub(crate) fn is_unknown(&self) -> bool {
        self.rule == UNKNOWN_FACT
    }

    /// Returns true if the finding is about an exception itself, not about the workload that the exception covers.
    #[must_use]
    pub(crate) fn is_of_exception(&self) -> bool {
        [EXCEPTION_EXPIRED, EXCEPTION_EXPIRING, EXCEPTION_UNUSED].contains(&self.rule.as_str())
    }

    /// Returns a line that describes the fix, its safety and the API server's answer to it; `None` if there is no fix.
    #[must_use]
    pub(crate) fn advice(&self) -> Option<String> {
        let fix = self.fix.as_ref()?;
        let effect = if fix.restarts { " (restarts its Pods)" } else { "" };
        let answer = match (&fix.refused, fix.order) {
            (Some(why), _) => format!(" (refused: {why})"),
            (None, Some(order)) => format!(" (accepted; number {order} in order, the safest first)"),
            (None, None) => String::new(),
        };
        let (label, advice) = label_fix(fix.applicability, self.action, fix.first_step.as_deref(), &fix.description);
        Some(format!("{label}: {advice}{effect}{answer}"))
    }

    /// Returns the finding's file; `None` for standard input and for an object in a cluster.
    pub(in crate::report) fn file_on_disk(&self) -> Option<&str> {
        self.file.as_deref().filter(|file| *file != "<stdin>")
    }

    /// Formats the workload's name with its file, since several folders may define workloads with the same name.
    pub(in crate::report) fn format_workload_with_file(&self) -> String {
        self.workload_file
            .as_ref()
            .map_or_else(|| self.workload.to_string(), |file| format!("{} ({file})", self.workload))
    }

    /// Returns the finding's file. An object in a cluster gets the path `namespace/kind/name`, because some programs
    /// require a path.
    #[must_use]
    pub(crate) fn path(&self) -> String {
        self.file.clone().unwrap_or_else(|| build_synthetic_path(&self.object))
    }

    /// Formats the finding's location, such as `redis.yaml:12:5`. Without a file, returns the object and the JSON
    /// pointer.
    #[must_use]
    pub(crate) fn place(&self) -> String {
        let mut place = match (&self.file, self.line, self.column) {
            (Some(file), Some(line), Some(column)) => return format!("{file}:{line}:{column}"),
            _ => format!("{} {}", self.object, self.at),
        };
        if let Some(inner) = self.inner {
            let _ = write!(place, " line {}", inner.line);
        }
        place
    }
}

impl SavedRelated {
    /// Returns the file of the related place, or `namespace/kind/name` for an object in a cluster.
    pub(in crate::report) fn file_or_synthetic_path(&self) -> String {
        self.file.clone().unwrap_or_else(|| build_synthetic_path(&self.object))
    }
}

fn build_synthetic_path(ObjectRef { namespace, kind, name, .. }: &ObjectRef) -> String {
    format!("{namespace}/{kind}/{name}").trim_start_matches('/').to_owned()
}

impl SavedFix {
    /// Converts a fix into its saved form. If the patches would reveal a password, for example by appending to an
    /// environment variable that contains one, all patches and edits are omitted: applying a redacted patch would do
    /// harm.
    fn new(fix: &Fix, checked: &CheckedFinding, workload: Option<&CheckedWorkload>) -> Self {
        let patches = json!(checked.judged.patches);
        let has_no_secret = !may_repeat_password(&patches, workload);
        Self {
            applicability: fix.applicability,
            description: fix.description.clone(),
            first_step: checked.first_step.clone(),
            patches: if has_no_secret { patches } else { json!([]) },
            edits: if has_no_secret { checked.edits.iter().map(SavedEdit::new).collect() } else { Vec::new() },
            refused: checked.refused.clone(),
            restarts: checked.restarts,
            order: None,
        }
    }
}

/// Returns true if a value that the patches write may contain a password.
fn may_repeat_password(patches: &Value, workload: Option<&CheckedWorkload>) -> bool {
    let operations = array_at(patches, "").iter().flat_map(|patch| array_at(patch, "/patch"));
    let mut values = Vec::new();
    for operation in operations {
        let (path, value) = (text_at(operation, "/path"), &operation["value"]);
        if path.contains("/exec/command/") && value.as_str().is_some_and(probe_argument_may_hold_password) {
            return true;
        }
        // The value's key shows whether it is a probe.
        values.push(json!({path.rsplit('/').next().unwrap_or_default(): value}));
    }
    let mut known = Passwords::default();
    if let Some(checked) = workload
        && !values.is_empty()
    {
        checked.workload.add_passwords_to(&mut known);
    }
    values.iter().any(|value| may_hold_password(&known, value))
}

impl SavedEdit {
    fn new(edit: &TextEdit) -> Self {
        let span = edit.location.span;
        Self {
            file: file_path_of_location(&edit.location),
            line: span.start.line,
            column: span.start.column,
            end_column: span.end.column,
            text: edit.text.clone(),
        }
    }
}

/// Returns the label of a fix, such as `fix (safe)`, and the text after it. A safe fix gets that label only if the
/// webhook applies it, and if no step comes first.
pub(crate) fn label_fix(
    applicability: Applicability,
    action: Action,
    first_step: Option<&str>,
    advice: &str,
) -> (&'static str, String) {
    match (applicability, first_step) {
        (Applicability::Safe, Some(step)) => ("to fix it", format!("if it is deployed, first {step}; then {advice}")),
        (Applicability::Safe, None) if action == Action::Mutate => ("fix (safe)", advice.to_owned()),
        (Applicability::Unsafe, _) => ("fix (unsafe)", advice.to_owned()),
        (Applicability::Safe | Applicability::Display, _) => ("to fix it", advice.to_owned()),
    }
}

fn file_path_of_location(spot: &Location) -> String {
    spot.file.to_string()
}
