//! Merges findings that have one cause: a finding that is a consequence of another finding, and the same fault in a
//! master and its replicas. The text and Markdown formats show the first finding, and mention the others under it.

use std::collections::{BTreeSet, HashMap};

use super::numbered::Numbered;
use super::saved::{SavedFinding, label_fix};
use super::{CheckedFinding, CheckedWorkload};
use crate::kubernetes::ObjectRef;
use crate::policy::Action;
use crate::rules::{self, Applicability, MessageWithAssumptions, SameCause, Severity};

/// The name suffixes of workloads that belong to one Redis installation, as in `cart-master` and `cart-replica`.
const ROLE_SUFFIXES: [&str; 8] =
    ["master", "primary", "leader", "replica", "slave", "secondary", "follower", "sentinel"];

/// A workload and the findings that the report shows for it, as input for merging findings by cause.
pub(super) struct WorkloadToMerge<'a> {
    pub(super) title: String,
    pub(super) object: &'a ObjectRef,
    /// The workload's file; `None` for a workload in a cluster. Each workload in a cluster has its own risk, so its
    /// findings are never merged with those of another workload.
    pub(super) file: Option<&'a str>,
    pub(super) line: usize,
    pub(super) findings: Vec<ShownFinding<'a>>,
}

/// The fields of a finding that are needed to merge it with other findings and to mention it under them.
pub(super) struct ShownFinding<'a> {
    position: usize,
    rule: &'a str,
    subject: &'a str,
    message: &'a str,
    assumed: Option<&'a MessageWithAssumptions>,
    fix: Option<(Applicability, &'a str)>,
    first_step: Option<&'a str>,
    severity: Severity,
    action: Action,
    place: String,
    /// The list of overlays or workloads that repeat this finding, such as `in 2 overlays: dev, prod`.
    repeats: Option<String>,
}

/// The findings that are shown under another finding. All keys are positions in the report's list of findings.
#[derive(Default)]
pub(super) struct MergedFindings {
    /// Maps the position of a merged finding to the position of the finding that causes it or that it repeats.
    pub(super) shown_under: HashMap<usize, usize>,
    /// Maps the position of a shown finding to the rules whose findings are its consequences.
    pub(super) consequent_rules: HashMap<usize, BTreeSet<String>>,
    /// Maps the position of a shown finding to one sentence for each other place that has the same fault.
    pub(super) other_occurrences: HashMap<usize, Vec<String>>,
}

/// The findings with equal rule, severity and action on the workloads of one Redis installation, such as a master and
/// its replicas.
struct SameFaultGroup<'a> {
    first: &'a ShownFinding<'a>,
    workloads: Vec<&'a WorkloadToMerge<'a>>,
}

#[derive(PartialEq, Eq, Hash)]
struct SameFaultGroupKey<'a> {
    folder: &'a str,
    namespace: &'a str,
    server: &'a str,
    rule: &'a str,
    severity: Severity,
    action: &'static str,
}

impl<'a> WorkloadToMerge<'a> {
    pub(super) fn from_checked_workload(checked: &'a CheckedWorkload) -> Self {
        let spot = checked.spot.as_ref();
        let (file, line) = (spot.map(|spot| &*spot.file), spot.map_or(0, |spot| spot.span.start.line));
        Self { title: checked.display_name(), object: &checked.workload.object, file, line, findings: Vec::new() }
    }

    /// Returns false if [`merge_findings_by_cause`] would merge no finding of this workload. The audit of a large
    /// cluster need not keep such workloads in memory.
    pub(super) fn has_mergeable_findings(&self) -> bool {
        self.file.is_some() || self.findings.iter().any(|finding| self.find_causing_finding(finding).is_some())
    }

    fn find_causing_finding(&self, finding: &ShownFinding) -> Option<&ShownFinding<'a>> {
        self.findings.iter().find(|cause| finding.is_consequence_of(cause))
    }

    /// Returns false if `self` and `other` are two versions of one workload. The components of an operator's resource
    /// share a name, but are distinct workloads.
    fn is_distinct_workload_from(&self, other: &Self) -> bool {
        self.object.name != other.object.name
            || (self.file == other.file && self.line == other.line && self.title != other.title)
    }
}

impl<'a> ShownFinding<'a> {
    pub(super) fn from_checked_finding(
        numbered: &Numbered<'a, CheckedFinding>,
        is_brief: bool,
        repeat_list: Option<&str>,
    ) -> Self {
        let finding = numbered.item.finding();
        let fix = finding.fix.as_ref().map(|fix| (fix.applicability, fix.description.as_str()));
        Self {
            position: numbered.position,
            assumed: numbered.item.judged.assumed.as_ref(),
            rule: &finding.rule,
            subject: &finding.subject,
            message: finding.plain_message(),
            fix: if is_brief { numbered.item.brief_fix_safety_and_description() } else { fix },
            first_step: numbered.item.first_step.as_deref(),
            severity: finding.severity,
            action: numbered.webhook_action(),
            place: numbered.spot.as_ref().map(ToString::to_string).unwrap_or_default(),
            repeats: repeat_list.map(str::to_owned),
        }
    }

    pub(super) fn from_saved_finding(numbered: &Numbered<'a, SavedFinding>, repeat_list: Option<&str>) -> Self {
        let finding = numbered.item;
        Self {
            position: numbered.position,
            assumed: finding.assumed.as_ref(),
            rule: &finding.rule,
            subject: &finding.subject,
            message: &finding.message,
            fix: finding.fix.as_ref().map(|fix| (fix.applicability, fix.description.as_str())),
            first_step: finding.fix.as_ref().and_then(|fix| fix.first_step.as_deref()),
            severity: finding.severity,
            action: finding.action,
            place: finding.place(),
            repeats: repeat_list.map(str::to_owned),
        }
    }

    /// Returns this finding's message, without its assumptions if the `earlier` finding has already stated them.
    fn message_without_repeated_assumptions(&self, earlier: &ShownFinding) -> &'a str {
        match (self.assumed, earlier.assumed) {
            (Some(own), Some(stated)) if stated.assumptions.ends_with(&own.assumptions) => &own.fault,
            _ => self.message,
        }
    }

    fn declared_cause_relation(&self) -> Option<SameCause> {
        rules::entry(self.rule)?.info.same_cause
    }

    /// Returns true if this finding disappears when `cause` is fixed, or can't be fixed until then.
    fn is_consequence_of(&self, cause: &Self) -> bool {
        match self.declared_cause_relation() {
            Some(SameCause::AsInContainer(rule)) => {
                cause.subject == self.subject && self.can_be_shown_under(cause, rule)
            }
            Some(SameCause::AsInWorkload(rule)) => self.can_be_shown_under(cause, rule),
            Some(SameCause::After(_) | SameCause::AmongItself) | None => false,
        }
    }

    /// Returns true if `other` is a finding of `required_rule`, is at least as strong in severity and action, and
    /// occurs in the same overlays as this finding.
    fn can_be_shown_under(&self, other: &Self, required_rule: &str) -> bool {
        other.rule == required_rule
            && self.severity <= other.severity
            && self.action <= other.action
            && self.repeats == other.repeats
    }

    fn append_fix_description(&self, sentence: String) -> String {
        match self.fix {
            Some((applicability, fix)) => {
                let (label, advice) = label_fix(applicability, self.action, self.first_step, fix);
                format!("{sentence}; {label}: {advice}")
            }
            None => sentence,
        }
    }
}

impl SameFaultGroup<'_> {
    fn can_include_finding(&self, workload: &WorkloadToMerge, finding: &ShownFinding) -> bool {
        if finding.action > self.first.action {
            return false;
        }
        let is_one_fault = finding.declared_cause_relation() == Some(SameCause::AmongItself);
        self.workloads.iter().all(|known| {
            known.is_distinct_workload_from(workload) || (is_one_fault && is_same_workload(known, workload))
        })
    }

    /// Returns a sentence such as `also in …` for another occurrence of the fault. The sentence has only the details
    /// that differ from the group's first finding.
    fn describe_other_occurrence(&self, workload: &WorkloadToMerge, finding: &ShownFinding) -> String {
        let mut parts = vec!["also".to_owned()];
        if !self.workloads.first().is_some_and(|first| is_same_workload(first, workload)) {
            parts.push(format!("in {}", workload.title));
        }
        if finding.place != self.first.place {
            parts.push(format!("at {}", finding.place));
        }
        if finding.repeats != self.first.repeats {
            parts.extend(finding.repeats.as_ref().map(|repeats| format!("({repeats})")));
        }
        let mut sentence = parts.join(" ");
        if finding.message != self.first.message {
            sentence = format!("{sentence}: {}", finding.message_without_repeated_assumptions(self.first));
        }
        if finding.fix == self.first.fix { sentence } else { finding.append_fix_description(sentence) }
    }
}

/// Merges the findings that have one cause. `workloads` must be in the order in which the report shows them.
pub(super) fn merge_findings_by_cause<'a>(workloads: &'a [WorkloadToMerge<'a>]) -> MergedFindings {
    let mut merged = MergedFindings::default();
    let mut groups: HashMap<SameFaultGroupKey, SameFaultGroup> = HashMap::new();
    for workload in workloads {
        for finding in &workload.findings {
            if let Some(cause) = workload.find_causing_finding(finding) {
                merged.shown_under.insert(finding.position, cause.position);
                continue;
            }
            let key = SameFaultGroupKey::new(workload, finding);
            let lead_position = if workload.file.is_none() {
                finding.position
            } else if let Some(group) =
                groups.get_mut(&key).filter(|group| group.can_include_finding(workload, finding))
            {
                merged.add_other_occurrence(
                    group.first.position,
                    finding,
                    group.describe_other_occurrence(workload, finding),
                );
                group.workloads.push(workload);
                group.first.position
            } else {
                groups.insert(key, SameFaultGroup { first: finding, workloads: vec![workload] });
                finding.position
            };
            for follower in workload.findings.iter().filter(|follower| follower.is_consequence_of(finding)) {
                merged.consequent_rules.entry(lead_position).or_default().insert(follower.rule.to_owned());
            }
        }
    }
    merged
}

impl MergedFindings {
    fn add_other_occurrence(&mut self, lead_position: usize, finding: &ShownFinding, sentence: String) {
        self.shown_under.insert(finding.position, lead_position);
        self.other_occurrences.entry(lead_position).or_default().push(sentence);
    }
}

impl<'a> SameFaultGroupKey<'a> {
    fn new(workload: &WorkloadToMerge<'a>, finding: &ShownFinding<'a>) -> Self {
        // The webhook warns of a `SameCause::After` finding when it patches the other rule's finding, so only once for
        // roles that share a field. `Audit` and `Warn` must therefore get the same key.
        let comes_with_patch = matches!(finding.declared_cause_relation(), Some(SameCause::After(_)));
        let action = if comes_with_patch { finding.action.max(Action::Warn) } else { finding.action };
        Self {
            folder: workload.file.and_then(|file| file.rsplit_once('/')).map_or("", |(folder, _)| folder),
            namespace: &workload.object.namespace,
            server: strip_role_suffix(&workload.object.name),
            rule: finding.rule,
            severity: finding.severity,
            action: action.name(),
        }
    }
}

fn is_same_workload<'a>(first: &WorkloadToMerge<'a>, second: &WorkloadToMerge<'a>) -> bool {
    std::ptr::eq(first, second)
}

/// Removes a role suffix from a workload's name: `cart-replicas` becomes `cart`.
fn strip_role_suffix(workload_name: &str) -> &str {
    match workload_name.rsplit_once('-') {
        Some((server, last)) if ROLE_SUFFIXES.contains(&last.strip_suffix('s').unwrap_or(last)) => server,
        _ => workload_name,
    }
}
