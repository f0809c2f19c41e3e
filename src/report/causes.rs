//! Findings with one cause: those that follow from another, and the same fault in a master and its replicas. The text and
//! Markdown show the first, and name the others with it.

use std::collections::{BTreeSet, HashMap};

use super::saved::{SavedFinding, introduce_fix};
use super::{LocatedFinding, ReportedWorkload};
use crate::kubernetes::ObjectRef;
use crate::policy::Action;
use crate::rules::{self, Applicability, SameCause, Severity};

/// The last words of the names of workloads that make one server.
const ROLES: [&str; 8] = ["master", "primary", "leader", "replica", "slave", "secondary", "follower", "sentinel"];
/// The start of a message's last part, which the findings of a rendering share.
const ASSUMING: &str = " (assuming ";

/// A workload in a file, with the findings that are shown.
pub(super) struct Member<'a> {
    pub(super) title: String,
    pub(super) object: &'a ObjectRef,
    pub(super) file: &'a str,
    pub(super) line: usize,
    pub(super) findings: Vec<Shown<'a>>,
}

/// The parts of a finding that are compared or named.
pub(super) struct Shown<'a> {
    address: usize,
    rule: &'a str,
    subject: &'a str,
    message: &'a str,
    fix: Option<(Applicability, &'a str)>,
    severity: Severity,
    action: Action,
    place: String,
    /// The overlays or workloads that repeat it.
    repeats: Option<String>,
}

/// The findings that are shown with another, by its address.
#[derive(Default)]
pub(super) struct Merged {
    pub(super) later: Vec<usize>,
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
    /// Returns `None` for a workload that is in no file.
    pub(super) fn of_reported(reported: &'a ReportedWorkload) -> Option<Self> {
        let (spot, workload) = (reported.spot.as_ref()?, &reported.workload);
        let line = spot.span.start.line;
        Some(Self { title: workload.title(), object: &workload.object, file: &spot.file, line, findings: Vec::new() })
    }

    /// Returns false for two versions of one workload. The components of a resource have one name.
    fn is_apart_from(&self, other: &Self) -> bool {
        self.object.name != other.object.name
            || (self.file == other.file && self.line == other.line && self.title != other.title)
    }
}

impl<'a> Shown<'a> {
    pub(super) fn of_located(found: &'a LocatedFinding, address: usize, repeats: Option<&str>) -> Self {
        let finding = &found.judged.finding;
        Self {
            address,
            rule: &finding.rule,
            subject: &finding.subject,
            message: &finding.message,
            fix: finding.fix.as_ref().map(|fix| (fix.applicability, fix.description.as_str())),
            severity: finding.severity,
            action: found.judged.action,
            place: found.spot.as_ref().map(ToString::to_string).unwrap_or_default(),
            repeats: repeats.map(str::to_owned),
        }
    }

    pub(super) fn of_saved(finding: &'a SavedFinding, address: usize, repeats: Option<&str>) -> Self {
        Self {
            address,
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

    fn same_cause(&self) -> Option<SameCause> {
        rules::entry(self.rule)?.same_cause
    }

    /// Returns true if it follows from another finding on its workload. One that weighs more is never hidden.
    fn follows_from(&self, cause: &Self) -> bool {
        let is_cause = match self.same_cause() {
            Some(SameCause::AsInContainer(rule)) => cause.rule == rule && cause.subject == self.subject,
            Some(SameCause::AsInWorkload(rule)) => cause.rule == rule,
            Some(SameCause::AmongItself) | None => false,
        };
        is_cause && self.severity <= cause.severity && self.action <= cause.action && self.repeats == cause.repeats
    }
}

impl Group<'_> {
    fn takes(&self, member: &Member, finding: &Shown) -> bool {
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
            sentence = format!("{sentence}: {}", without_shared_assumptions(finding.message, self.first.message));
        }
        match finding.fix {
            Some((applicability, fix)) if finding.fix != self.first.fix => {
                format!("{sentence}; {}: {fix}", introduce_fix(applicability, finding.action))
            }
            _ => sentence,
        }
    }
}

/// Merges the findings of workloads, which are in the order in which they are shown.
pub(super) fn merge<'a>(members: &'a [Member<'a>]) -> Merged {
    let mut merged = Merged::default();
    let mut groups: HashMap<GroupKey, Group> = HashMap::new();
    for member in members {
        for finding in &member.findings {
            if member.findings.iter().any(|cause| finding.follows_from(cause)) {
                merged.later.push(finding.address);
                continue;
            }
            let key = GroupKey {
                folder: member.file.rsplit_once('/').map_or("", |(folder, _)| folder),
                namespace: &member.object.namespace,
                server: without_role(&member.object.name),
                rule: finding.rule,
                severity: finding.severity,
                action: finding.action.name(),
            };
            let shown = match groups.get_mut(&key) {
                Some(group) if group.takes(member, finding) => {
                    merged.later.push(finding.address);
                    merged.others.entry(group.first.address).or_default().push(group.describe(member, finding));
                    group.members.push(member);
                    group.first.address
                }
                _ => {
                    groups.insert(key, Group { first: finding, members: vec![member] });
                    finding.address
                }
            };
            for follower in member.findings.iter().filter(|follower| follower.follows_from(finding)) {
                merged.covered.entry(shown).or_default().insert(follower.rule.to_owned());
            }
        }
    }
    merged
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

fn without_shared_assumptions<'a>(message: &'a str, first: &str) -> &'a str {
    match message.split_once(ASSUMING) {
        Some((fault, assumptions)) if first.ends_with(assumptions) => fault,
        _ => message,
    }
}
