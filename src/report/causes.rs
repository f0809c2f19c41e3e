//! Merges findings that have one cause: a finding that is a consequence of another finding, and the same fault in a
//! master and its replicas. The text and Markdown formats show the first finding, and mention the others under it.

use std::collections::{BTreeSet, HashMap};

use super::numbered::Numbered;
use super::saved::{SavedFinding, SavedReport, introduce_fix};
use super::{CheckedFinding, CheckedWorkload};
use crate::engine::MessageWithAssumptions;
use crate::kubernetes::ObjectRef;
use crate::policy::Action;
use crate::rules::{self, Applicability, SameCause, Severity};

/// The name suffixes of workloads that belong to one Redis installation, as in `cart-master` and `cart-replica`.
const ROLE_SUFFIXES: [&str; 8] =
    ["master", "primary", "leader", "replica", "slave", "secondary", "follower", "sentinel"];

/// A workload and the findings that the report shows for it, as input for merging findings by cause.
pub(super) struct Member<'a> {
    pub(super) title: String,
    pub(super) object: &'a ObjectRef,
    /// The workload's file; `None` for a workload in a cluster. Each workload in a cluster has its own risk, so its
    /// findings are never merged with those of another workload.
    pub(super) file: Option<&'a str>,
    pub(super) line: usize,
    pub(super) findings: Vec<Shown<'a>>,
}

/// The fields of a finding that are needed to merge it with other findings and to mention it under them.
pub(super) struct Shown<'a> {
    position: usize,
    rule: &'a str,
    subject: &'a str,
    message: &'a str,
    assumed: Option<&'a MessageWithAssumptions>,
    fix: Option<(Applicability, &'a str)>,
    severity: Severity,
    action: Action,
    place: String,
    /// The list of overlays or workloads that repeat this finding, such as `in 2 overlays: dev, prod`.
    repeats: Option<String>,
}

/// The findings that are shown under another finding. All keys are positions in the report's list of findings.
#[derive(Default)]
pub(super) struct Merged {
    /// Maps the position of a merged finding to the position of the finding that causes it or that it repeats.
    pub(super) later: HashMap<usize, usize>,
    /// Maps the position of a shown finding to the rules whose findings are its consequences.
    pub(super) covered: HashMap<usize, BTreeSet<String>>,
    /// Maps the position of a shown finding to one sentence for each other place that has the same fault.
    pub(super) others: HashMap<usize, Vec<String>>,
}

/// The findings with equal rule, severity and action on the workloads of one Redis installation, such as a master and
/// its replicas.
struct Group<'a> {
    first: &'a Shown<'a>,
    members: Vec<&'a Member<'a>>,
}

#[derive(PartialEq, Eq, Hash)]
struct GroupKey<'a> {
    folder: &'a str,
    namespace: &'a str,
    server: &'a str,
    rule: &'a str,
    severity: Severity,
    action: &'static str,
}

impl<'a> Member<'a> {
    pub(super) fn of_reported(checked: &'a CheckedWorkload) -> Self {
        let spot = checked.spot.as_ref();
        let (file, line) = (spot.map(|spot| &*spot.file), spot.map_or(0, |spot| spot.span.start.line));
        Self { title: checked.title(), object: &checked.workload.object, file, line, findings: Vec::new() }
    }

    /// Returns false if [`merge_findings_by_cause`] would merge no finding of this workload. The audit of a large
    /// cluster need not keep such workloads in memory.
    pub(super) fn may_merge(&self) -> bool {
        self.file.is_some() || self.findings.iter().any(|finding| self.find_cause(finding).is_some())
    }

    fn find_cause(&self, finding: &Shown) -> Option<&Shown<'a>> {
        self.findings.iter().find(|cause| finding.follows_from(cause))
    }

    /// Returns false if `self` and `other` are two versions of one workload. The components of an operator's resource
    /// share a name, but are distinct workloads.
    fn is_apart_from(&self, other: &Self) -> bool {
        self.object.name != other.object.name
            || (self.file == other.file && self.line == other.line && self.title != other.title)
    }
}

impl<'a> Shown<'a> {
    pub(super) fn of_checked(
        numbered: &Numbered<'a, CheckedFinding>,
        is_brief: bool,
        repeat_list: Option<&str>,
    ) -> Self {
        let finding = numbered.item.finding();
        let fix = finding.fix.as_ref().map(|fix| (fix.applicability, fix.description.as_str()));
        Self {
            position: numbered.position,
            assumed: numbered.item.weighed.assumed.as_ref(),
            rule: &finding.rule,
            subject: &finding.subject,
            message: &finding.message,
            fix: if is_brief { numbered.item.brief_fix() } else { fix },
            severity: finding.severity,
            action: numbered.action(),
            place: numbered.spot.as_ref().map(ToString::to_string).unwrap_or_default(),
            repeats: repeat_list.map(str::to_owned),
        }
    }

    pub(super) fn of_saved(
        numbered: &Numbered<'a, SavedFinding>,
        report: &'a SavedReport,
        repeat_list: Option<&str>,
    ) -> Self {
        let finding = numbered.item;
        Self {
            position: numbered.position,
            assumed: report.find_assumed(numbered),
            rule: &finding.rule,
            subject: &finding.subject,
            message: &finding.message,
            fix: finding.fix.as_ref().map(|fix| (fix.applicability, fix.description.as_str())),
            severity: finding.severity,
            action: finding.action,
            place: finding.place(),
            repeats: repeat_list.map(str::to_owned),
        }
    }

    /// Returns this finding's message, without its assumptions if the `earlier` finding has already stated them.
    fn message_after(&self, earlier: &Shown) -> &'a str {
        match (self.assumed, earlier.assumed) {
            (Some(own), Some(stated)) if stated.assumptions.ends_with(&own.assumptions) => &own.fault,
            _ => self.message,
        }
    }

    fn same_cause(&self) -> Option<SameCause> {
        rules::entry(self.rule)?.traits.same_cause
    }

    /// Returns true if this finding disappears when `cause` is fixed, or can't be fixed until then.
    fn follows_from(&self, cause: &Self) -> bool {
        match self.same_cause() {
            Some(SameCause::AsInContainer(rule)) => cause.subject == self.subject && self.fits_under(cause, rule),
            Some(SameCause::AsInWorkload(rule)) => self.fits_under(cause, rule),
            Some(SameCause::After(_) | SameCause::AmongItself) | None => false,
        }
    }

    /// Returns true if `other` is a finding of `required_rule`, is at least as strong in severity and action, and
    /// occurs in the same overlays as this finding.
    fn fits_under(&self, other: &Self, required_rule: &str) -> bool {
        other.rule == required_rule
            && self.severity <= other.severity
            && self.action <= other.action
            && self.repeats == other.repeats
    }

    fn with_fix(&self, sentence: String) -> String {
        match self.fix {
            Some((applicability, fix)) => format!("{sentence}; {}: {fix}", introduce_fix(applicability, self.action)),
            None => sentence,
        }
    }
}

impl Group<'_> {
    fn takes(&self, workload: &Member, finding: &Shown) -> bool {
        if finding.action > self.first.action {
            return false;
        }
        let is_one_fault = finding.same_cause() == Some(SameCause::AmongItself);
        self.members.iter().all(|known| known.is_apart_from(workload) || (is_one_fault && is_same(known, workload)))
    }

    /// Returns a sentence such as `also in …` for another occurrence of the fault. The sentence has only the details
    /// that differ from the group's first finding.
    fn describe(&self, workload: &Member, finding: &Shown) -> String {
        let mut parts = vec!["also".to_owned()];
        if !self.members.first().is_some_and(|first| is_same(first, workload)) {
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
            sentence = format!("{sentence}: {}", finding.message_after(self.first));
        }
        if finding.fix == self.first.fix { sentence } else { finding.with_fix(sentence) }
    }
}

/// Merges the findings that have one cause. `workloads` must be in the order in which the report shows them.
pub(super) fn merge<'a>(workloads: &'a [Member<'a>]) -> Merged {
    let mut merged = Merged::default();
    let mut groups: HashMap<GroupKey, Group> = HashMap::new();
    for workload in workloads {
        for finding in &workload.findings {
            if let Some(cause) = workload.find_cause(finding) {
                merged.later.insert(finding.position, cause.position);
                continue;
            }
            let key = GroupKey::new(workload, finding);
            let lead_position = if workload.file.is_none() {
                finding.position
            } else if let Some(group) = groups.get_mut(&key).filter(|group| group.takes(workload, finding)) {
                merged.add(group.first.position, finding, group.describe(workload, finding));
                group.members.push(workload);
                group.first.position
            } else {
                groups.insert(key, Group { first: finding, members: vec![workload] });
                finding.position
            };
            for follower in workload.findings.iter().filter(|follower| follower.follows_from(finding)) {
                merged.covered.entry(lead_position).or_default().insert(follower.rule.to_owned());
            }
        }
    }
    merged
}

impl Merged {
    fn add(&mut self, lead_position: usize, finding: &Shown, sentence: String) {
        self.later.insert(finding.position, lead_position);
        self.others.entry(lead_position).or_default().push(sentence);
    }
}

impl<'a> GroupKey<'a> {
    fn new(workload: &Member<'a>, finding: &Shown<'a>) -> Self {
        // The webhook warns of a `SameCause::After` finding when it patches the other rule's finding, so only once for
        // roles that share a field. `Audit` and `Warn` must therefore get the same key.
        let comes_with_patch = matches!(finding.same_cause(), Some(SameCause::After(_)));
        let action = if comes_with_patch { finding.action.max(Action::Warn) } else { finding.action };
        Self {
            folder: workload.file.and_then(|file| file.rsplit_once('/')).map_or("", |(folder, _)| folder),
            namespace: &workload.object.namespace,
            server: without_role(&workload.object.name),
            rule: finding.rule,
            severity: finding.severity,
            action: action.name(),
        }
    }
}

fn is_same<'a>(first: &Member<'a>, second: &Member<'a>) -> bool {
    std::ptr::eq(first, second)
}

/// Removes a role suffix from a workload's name: `cart-replicas` becomes `cart`.
fn without_role(workload_name: &str) -> &str {
    match workload_name.rsplit_once('-') {
        Some((server, last)) if ROLE_SUFFIXES.contains(&last.strip_suffix('s').unwrap_or(last)) => server,
        _ => workload_name,
    }
}
