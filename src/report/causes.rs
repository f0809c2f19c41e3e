//! Findings with one cause: those that follow from another, and the same fault in a master and its replicas. The text and
//! Markdown show the first, and name the others with it.

use std::collections::{BTreeSet, HashMap};

use super::numbered::Numbered;
use super::saved::{SavedFinding, SavedReport, introduce_fix};
use super::{CheckedFinding, CheckedWorkload};
use crate::engine::MessageWithAssumptions;
use crate::kubernetes::ObjectRef;
use crate::policy::Action;
use crate::rules::{self, Applicability, SameCause, Severity};

/// The last words of the names of workloads that make one server.
const ROLES: [&str; 8] = ["master", "primary", "leader", "replica", "slave", "secondary", "follower", "sentinel"];

/// A workload with the findings that are shown.
pub(super) struct Member<'a> {
    pub(super) title: String,
    pub(super) object: &'a ObjectRef,
    /// `None` for a workload of a cluster. Each of those has its own risk, so it shares no finding with another.
    pub(super) file: Option<&'a str>,
    pub(super) line: usize,
    pub(super) findings: Vec<Shown<'a>>,
}

/// The parts of a finding that are compared or named.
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
    /// The overlays or workloads that repeat it.
    repeats: Option<String>,
}

/// The findings that are shown with another, by its position.
#[derive(Default)]
pub(super) struct Merged {
    /// The position of each, with that of the finding that it follows from or repeats.
    pub(super) later: HashMap<usize, usize>,
    /// The rules whose findings follow from it.
    pub(super) covered: HashMap<usize, BTreeSet<String>>,
    /// One sentence for each other place with its fault.
    pub(super) others: HashMap<usize, Vec<String>>,
}

/// The findings of one rule and grade on one server.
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
    pub(super) fn of_reported(reported: &'a CheckedWorkload) -> Self {
        let spot = reported.spot.as_ref();
        let (file, line) = (spot.map(|spot| &*spot.file), spot.map_or(0, |spot| spot.span.start.line));
        Self { title: reported.title(), object: &reported.workload.object, file, line, findings: Vec::new() }
    }

    /// Returns false if [`merge`] would leave it as it is. An audit of a large cluster need not keep those.
    pub(super) fn may_merge(&self) -> bool {
        self.file.is_some() || self.findings.iter().any(|finding| self.find_cause(finding).is_some())
    }

    fn find_cause(&self, finding: &Shown) -> Option<&Shown<'a>> {
        self.findings.iter().find(|cause| finding.follows_from(cause))
    }

    /// Returns false for two versions of one workload. The components of a resource have one name.
    fn is_apart_from(&self, other: &Self) -> bool {
        self.object.name != other.object.name
            || (self.file == other.file && self.line == other.line && self.title != other.title)
    }
}

impl<'a> Shown<'a> {
    pub(super) fn of_checked(found: &Numbered<'a, CheckedFinding>, is_brief: bool, repeats: Option<&str>) -> Self {
        let finding = found.item.finding();
        let fix = finding.fix.as_ref().map(|fix| (fix.applicability, fix.description.as_str()));
        Self {
            position: found.position,
            assumed: found.item.weighed.assumed.as_ref(),
            rule: &finding.rule,
            subject: &finding.subject,
            message: &finding.message,
            fix: if is_brief { found.item.brief_fix() } else { fix },
            severity: finding.severity,
            action: found.action(),
            place: found.spot.as_ref().map(ToString::to_string).unwrap_or_default(),
            repeats: repeats.map(str::to_owned),
        }
    }

    pub(super) fn of_saved(
        numbered: &Numbered<'a, SavedFinding>,
        report: &'a SavedReport,
        repeats: Option<&str>,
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
            repeats: repeats.map(str::to_owned),
        }
    }

    /// Returns its message, without the assumptions that an earlier finding has stated.
    fn message_after(&self, earlier: &Shown) -> &'a str {
        match (self.assumed, earlier.assumed) {
            (Some(own), Some(stated)) if stated.assumptions.ends_with(&own.assumptions) => &own.fault,
            _ => self.message,
        }
    }

    fn same_cause(&self) -> Option<SameCause> {
        rules::entry(self.rule)?.traits.same_cause
    }

    /// Returns true if it goes away when another finding on its workload is fixed, or has to wait for that.
    fn follows_from(&self, cause: &Self) -> bool {
        match self.same_cause() {
            Some(SameCause::AsInContainer(rule)) => cause.subject == self.subject && self.fits_under(cause, rule),
            Some(SameCause::AsInWorkload(rule)) => self.fits_under(cause, rule),
            Some(SameCause::After(_) | SameCause::AmongItself) | None => false,
        }
    }

    /// A finding is never shown under one that weighs less, or that holds for other overlays.
    fn fits_under(&self, other: &Self, rule: &str) -> bool {
        other.rule == rule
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
    fn takes(&self, member: &Member, finding: &Shown) -> bool {
        if finding.action > self.first.action {
            return false;
        }
        let is_one_fault = finding.same_cause() == Some(SameCause::AmongItself);
        self.members.iter().all(|known| known.is_apart_from(member) || (is_one_fault && is_same(known, member)))
    }

    /// Says where else the fault is, with only what differs from the first finding.
    fn describe(&self, member: &Member, finding: &Shown) -> String {
        let mut parts = vec!["also".to_owned()];
        if !self.members.first().is_some_and(|first| is_same(first, member)) {
            parts.push(format!("in {}", member.title));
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

/// Merges the findings of workloads, which are in the order in which they are shown.
pub(super) fn merge<'a>(members: &'a [Member<'a>]) -> Merged {
    let mut merged = Merged::default();
    let mut groups: HashMap<GroupKey, Group> = HashMap::new();
    for member in members {
        for finding in &member.findings {
            if let Some(cause) = member.find_cause(finding) {
                merged.later.insert(finding.position, cause.position);
                continue;
            }
            let key = GroupKey::new(member, finding);
            let head = if member.file.is_none() {
                finding.position
            } else if let Some(group) = groups.get_mut(&key).filter(|group| group.takes(member, finding)) {
                merged.add(group.first.position, finding, group.describe(member, finding));
                group.members.push(member);
                group.first.position
            } else {
                groups.insert(key, Group { first: finding, members: vec![member] });
                finding.position
            };
            for follower in member.findings.iter().filter(|follower| follower.follows_from(finding)) {
                merged.covered.entry(head).or_default().insert(follower.rule.to_owned());
            }
        }
    }
    merged
}

impl Merged {
    fn add(&mut self, head: usize, finding: &Shown, sentence: String) {
        self.later.insert(finding.position, head);
        self.others.entry(head).or_default().push(sentence);
    }
}

impl<'a> GroupKey<'a> {
    fn new(member: &Member<'a>, finding: &Shown<'a>) -> Self {
        // The webhook warns of such a finding with its patch, so only once for roles that share a field.
        let comes_with_patch = matches!(finding.same_cause(), Some(SameCause::After(_)));
        let action = if comes_with_patch { finding.action.max(Action::Warn) } else { finding.action };
        Self {
            folder: member.file.and_then(|file| file.rsplit_once('/')).map_or("", |(folder, _)| folder),
            namespace: &member.object.namespace,
            server: without_role(&member.object.name),
            rule: finding.rule,
            severity: finding.severity,
            action: action.name(),
        }
    }
}

fn is_same<'a>(one: &Member<'a>, other: &Member<'a>) -> bool {
    std::ptr::eq(one, other)
}

/// Returns `cart` of `cart-replicas`.
fn without_role(name: &str) -> &str {
    match name.rsplit_once('-') {
        Some((server, last)) if ROLES.contains(&last.strip_suffix('s').unwrap_or(last)) => server,
        _ => name,
    }
}
