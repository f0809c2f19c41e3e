//! What commands have to say: each report is data, and each format is a function of it (`text/`, `json/`). What was found
//! comes in; nothing here reads, judges, prints to a terminal or decides how a command ends.

mod cases;
mod causes;
mod changes;
mod difference;
mod excerpt;
mod forecast;
mod format;
mod formats;
mod gate;
mod groups;
mod json;
mod marks;
mod newer_ruleset;
mod objects;
mod overview;
mod page;
mod pairing;
mod policy_check;
mod repair;
mod repeats;
mod rollout;
mod rule_table;
mod ruleset_note;
mod saved;
mod snapshot;
mod text;
mod topics;
mod trend;
mod triage;
mod trial;
mod worse;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, HashMap};

pub use self::cases::{CaseResult, CaseResults};
pub(crate) use self::changes::{Change, ChangeKind, Comparison, DataOutcome};
pub use self::difference::{Compared, DiffStatus, Difference};
pub(crate) use self::excerpt::{Excerpts, WantedExcerpt, take_excerpts};
pub use self::format::{Format, ToJson, ToText, write};
pub(crate) use self::formats::{Checkout, FormatOptions};
pub use self::formats::{DifferenceFormat, Findings, FindingsFormat};
pub use self::gate::Gate;
pub use self::groups::{Group, GroupBy, group};
pub use self::json::models_schema;
pub use self::marks::{MarkedValue, MarkedWorkload, Marks};
pub(crate) use self::newer_ruleset::{NewerAction, NewerActions};
pub(crate) use self::objects::ObjectReport;
pub use self::overview::Overview;
pub use self::page::Page;
pub(crate) use self::page::counted;
pub use self::policy_check::PolicyCheck;
pub use self::repair::Repair;
pub use self::rollout::NextRollout;
pub use self::rule_table::{RulePage, RuleTable};
pub(crate) use self::saved::{BASELINE, attach_purpose};
pub use self::saved::{
    BySeverity, Headroom, Inner, ReadError, SavedEdit, SavedFinding, SavedFix, SavedOrigin, SavedPeak, SavedRelated,
    SavedReport, SavedRollout, SavedServer, SavedSummary, SavedUnread, SavedWorkload, WorkloadFindings,
};
pub(crate) use self::text::{ReportText, ShortText};
pub use self::text::{notice_page, page};
pub(crate) use self::topics::Topic;
pub use self::trend::TrendPoint;
pub(crate) use self::triage::{Adoption, Commands, History, Incident, IncidentKind, Obstacle};
pub(crate) use self::trial::TrialStory;
pub use self::trial::{
    ApplyResult, Denial, ObjectChange, Remark, StoredAs, Trial, TrialCounts, TrialEvent, TrialInput, TrialStage,
    TriedObject, WebhookEffect,
};

use self::triage::Triage;
use crate::engine::{AssumedFault, Judged};
use crate::impact::{NamespaceMemory, NamespaceMode, SideEffects};
use crate::kubernetes::capacity::NodeMemory;
use crate::kubernetes::{ObjectRef, Place};
use crate::policy::{Action, Policies, Reach};
use crate::rules::{Applicability, Finding, Ruleset, UNKNOWN_FACT, Urgency, Writes};
use crate::workload::Workload;
use crate::yaml::{Diagnostic, Location};

/// Everything that a door found.
#[derive(Debug, Default)]
pub struct Report {
    /// How many Kubernetes objects were read.
    pub objects: usize,
    /// The files, documents or kinds that could not be read.
    pub unreadable: Vec<Diagnostic>,
    /// How many of the `unreadable`, from the first, may hold Redis: they fail the run.
    pub(crate) unread_redis: usize,
    /// How many objects may run Redis and are not judged, such as the resources of operators.
    pub passed_over: usize,
    /// Those objects, each with the reason.
    pub(crate) not_judged: Vec<Diagnostic>,
    /// Their weight for the exit code of `check`.
    pub(crate) unjudged: UnjudgedCounts,
    /// The one namespace of a cluster that was audited; nothing where there is no such bound.
    pub namespace: Option<String>,
    /// The name of the cluster that was audited.
    pub(crate) cluster: Option<String>,
    /// For `check --before`, the effect of the change on each Redis.
    pub(crate) comparison: Option<Comparison>,
    /// For an audit, the risks and the next steps.
    pub(crate) triage: Option<Triage>,
    /// The Redis workloads among them.
    pub workloads: Vec<ReportedWorkload>,
    /// What has become of the exceptions.
    pub exceptions: Vec<LocatedFinding>,
    /// For a cluster, what enforcing the policies would do.
    pub rollouts: Vec<NextRollout>,
    /// What the API server says to the fixes, the safest first; empty where it was not asked.
    pub repairs: Vec<Repair>,
    /// The amounts that fixes add to the memory requests of namespaces: at the next rollouts, or when the manifests are created.
    pub(crate) namespaces: Vec<NamespaceMemory>,
    /// For a cluster, the rules that the annotation `plimsoll.dev/adopt` would let the next rollout of a workload fix.
    pub(crate) adoptable: BTreeMap<ObjectRef, Vec<String>>,
    /// For a cluster, the workloads whose next rollout gives back a raised memory request.
    pub(crate) lowered: BTreeSet<ObjectRef>,
    /// For a cluster, the workloads whose next rollout drifts or loses values.
    pub(crate) side_effects: BTreeMap<ObjectRef, SideEffects>,
    /// For a cluster, the mode of each namespace and its denials under `enforce`.
    pub(crate) namespace_modes: Vec<NamespaceMode>,
    /// The namespaces of workloads for which the webhook is never called, each with the reason.
    pub(crate) excluded: BTreeMap<String, &'static str>,
    /// The memory of the nodes, where it is known.
    pub(crate) nodes: Option<NodeMemory>,
    /// The writes during a snapshot, for the workloads whose policy gives them.
    pub(crate) writes: BTreeMap<ObjectRef, Writes>,
    /// The source lines of the findings; empty unless the text is printed.
    pub(crate) excerpts: Excerpts,
    /// The locations of the workloads that charts and overlays make.
    pub(crate) rendered: BTreeSet<Location>,
    /// By the location of a workload, the fixes that `plimsoll fix` would try; empty unless the text is printed.
    pub(crate) fixes: BTreeMap<Location, TriedFixes>,
    /// The files of workloads that a tool has generated; empty likewise.
    pub(crate) generated: BTreeSet<String>,
    /// The stronger actions that findings would get under a newer ruleset.
    pub(crate) newer: NewerActions,
    /// By fingerprint, the ruleset that has to be named before a finding fails a run.
    pub(crate) advisory: BTreeMap<String, Ruleset>,
    /// By fingerprint, the actions that `--fail-on` counts in place of the webhook's.
    pub(crate) gate_actions: BTreeMap<String, Action>,
    /// True if a purpose is declared under a ruleset that ignores it.
    pub(crate) has_idle_purpose: bool,
    /// By message, the parts of those that end with assumptions.
    pub(crate) assumed: BTreeMap<String, AssumedFault>,
    /// True if the ruleset has the text leave out details that nobody asked for.
    pub(crate) is_brief: bool,
    /// By message or advice, the sentence that the brief text prints in its place.
    pub(crate) brief_sentences: BTreeMap<String, String>,
    /// The arguments with which `plimsoll fix` reads and judges the same. Each starts with a space.
    pub(crate) fix_arguments: String,
}

/// By the fingerprint of a finding, whether `plimsoll fix` needs `--unsafe` for it.
pub(crate) type TriedFixes = BTreeMap<String, Applicability>;

/// The work that `plimsoll fix` would take on.
#[derive(Default)]
pub(crate) struct FixPreview {
    /// For each workload, in the order of the report.
    pub(crate) fixes: Vec<TriedFixes>,
    /// The files that it leaves to the tool that has generated them.
    pub(crate) generated: BTreeSet<String>,
}

/// Counts of the objects that are not judged.
#[derive(Debug, Default)]
pub(crate) struct UnjudgedCounts {
    /// Those that probably run Redis, and don't only mention it.
    pub(crate) servers: usize,
    /// Those of the `servers` that `--strict` lets pass.
    pub(crate) suspected: usize,
    /// True if the ruleset fails a run for the `servers`.
    pub(crate) fails: bool,
    /// Further servers, for which only a newer ruleset fails.
    pub(crate) newly_named: usize,
    /// The command that judges those that wait for a download.
    pub(crate) download_command: Option<String>,
}

/// A workload and what was found on it.
#[derive(Debug)]
pub struct ReportedWorkload {
    /// The workload.
    pub workload: Box<Workload>,
    /// Its labels.
    pub labels: BTreeMap<String, String>,
    /// Its location, if it is in a file.
    pub spot: Option<Location>,
    /// Most severe first.
    pub findings: Vec<LocatedFinding>,
}

/// A finding and its location.
#[derive(Debug)]
pub struct LocatedFinding {
    /// The finding and what is done about it.
    pub judged: Judged,
    /// Its location, if it is in a file.
    pub spot: Option<Location>,
    /// The locations of its related places, in order.
    pub related: Vec<Option<Location>>,
    /// What its fix writes in files; nothing where it does more than replace values, and where nobody asked.
    pub edits: Vec<TextEdit>,
    /// Why its fix is refused, where an API server was asked.
    pub refused: Option<String>,
    /// Whether its fix restarts Pods that run.
    pub restarts: bool,
}

/// Another text in place of what is written.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TextEdit {
    /// What is replaced.
    pub location: Location,
    /// By what.
    pub text: String,
}

impl ReportedWorkload {
    /// Finds a finding that counts, and keeps the server from starting or from being reached.
    fn find_fatal(&self) -> Option<&Finding> {
        let mut counted = self.findings.iter().filter(|found| found.counts()).map(|found| &found.judged.finding);
        counted.find(|finding| Urgency::of(&finding.rule, finding.severity) == Urgency::Fatal)
    }
}

impl LocatedFinding {
    /// Whether it counts for the exit code.
    #[must_use]
    pub fn counts(&self) -> bool {
        self.judged.suppressed_by.is_none()
    }

    /// Whether it says only that something could not be seen.
    #[must_use]
    pub fn is_unknown(&self) -> bool {
        self.judged.finding.rule == UNKNOWN_FACT
    }
}

impl Report {
    /// Adds what could not be read, of which the first `of_redis` may hold Redis.
    pub(crate) fn add_unread(&mut self, diagnostics: &[Diagnostic], of_redis: usize) {
        let (first, others) = diagnostics.split_at(of_redis.min(diagnostics.len()));
        self.unreadable.splice(self.unread_redis..self.unread_redis, first.iter().cloned());
        self.unreadable.extend_from_slice(others);
        self.unread_redis += first.len();
    }

    /// Adds objects that may run Redis and are not judged.
    pub(crate) fn add_not_judged(&mut self, diagnostics: &[Diagnostic]) {
        self.not_judged.extend_from_slice(diagnostics);
        self.passed_over += diagnostics.len();
    }

    /// Returns true if `plimsoll fix` makes a fix only with `--unsafe`, although the webhook may make it on a create.
    fn needs_unsafe(&self, reported: &ReportedWorkload, finding: &Finding) -> bool {
        let fixes = reported.spot.as_ref().and_then(|spot| self.fixes.get(spot));
        fixes.and_then(|fixes| fixes.get(&finding.fingerprint())) == Some(&Applicability::Unsafe)
    }

    pub(crate) fn add_fixes(&mut self, preview: FixPreview) {
        self.generated = preview.generated;
        for (reported, fixes) in self.workloads.iter().zip(preview.fixes) {
            if let Some(spot) = &reported.spot {
                self.fixes.entry(spot.clone()).or_default().extend(fixes);
            }
        }
    }

    /// Returns the writes that a workload's peak is counted with: the same as in its findings.
    fn writes_of(&self, reported: &ReportedWorkload) -> Writes {
        self.writes.get(&reported.workload.object).copied().unwrap_or(Writes::ASSUMED)
    }

    /// Returns a message or a piece of advice as the brief text has it.
    fn word_briefly<'a>(&'a self, sentence: &'a str) -> &'a str {
        self.brief_sentences.get(sentence).map_or(sentence, String::as_str)
    }

    /// Returns the action that `--fail-on` counts for a finding.
    pub(crate) fn gate_action(&self, found: &LocatedFinding) -> Action {
        if self.gate_actions.is_empty() {
            return found.judged.action;
        }
        let counted = self.gate_actions.get(&found.judged.finding.fingerprint());
        counted.copied().unwrap_or(found.judged.action)
    }

    /// Returns true if a running workload could not be created again for this finding. A fix that only waits for its
    /// adoption is applied to a new workload, and is no reason to deny one over old data.
    pub(crate) fn denies_creation(&self, judged: &Judged) -> bool {
        let adoptable = self.adoptable.get(&judged.finding.workload);
        judged.action == Action::Deny
            && judged.suppressed_by.is_none()
            && !adoptable.is_some_and(|rules| rules.iter().any(|rule| rule == judged.finding.rule.as_str()))
    }

    /// Returns true if a finding fails no run until its rule or ruleset is named.
    pub(crate) fn is_advisory(&self, found: &LocatedFinding) -> bool {
        !self.advisory.is_empty() && self.advisory.contains_key(&found.judged.finding.fingerprint())
    }

    /// Returns what a newer ruleset would do about a finding, if that is more than is done now.
    fn newer_action(&self, found: &LocatedFinding) -> Option<NewerAction> {
        let finding = &found.judged.finding;
        if !found.counts() || self.excluded.contains_key(&finding.workload.namespace) {
            return None;
        }
        self.newer.get(finding)
    }

    /// Finds the namespaces for which the webhook is never called.
    pub(crate) fn find_excluded(&mut self, policies: &Policies, reach: &Reach) {
        for reported in &self.workloads {
            let namespace = &reported.workload.object.namespace;
            if let Some(why) = reach.why_excluded(policies, namespace) {
                self.excluded.insert(namespace.clone(), why);
            }
        }
    }

    /// Lowers the actions in those namespaces to `audit`: nothing there is denied, patched or warned of.
    pub(crate) fn lower_excluded_actions(&mut self) {
        for reported in &mut self.workloads {
            if self.excluded.contains_key(&reported.workload.object.namespace) {
                for found in &mut reported.findings {
                    found.judged.pass_unreviewed();
                    self.gate_actions.remove(&found.judged.finding.fingerprint());
                }
            }
        }
    }

    /// Finds out which fixes restart the Pods of workloads that run.
    pub fn find_restarts(&mut self) {
        for ReportedWorkload { workload, findings, .. } in &mut self.workloads {
            for found in findings {
                found.restarts = found.judged.patches.iter().any(|patch| patch.restarts(workload));
            }
        }
    }

    /// Puts the workloads with the most severe findings first.
    pub fn put_worst_first(&mut self) {
        self.workloads.sort_by_key(|reported| {
            let known = reported.findings.iter().filter(|found| found.counts() && !found.is_unknown());
            Reverse(known.map(|found| found.judged.finding.severity).max())
        });
    }

    /// Puts the workloads with a fatal finding first, and keeps their order otherwise.
    pub(crate) fn put_fatal_first(&mut self) {
        self.workloads.sort_by_cached_key(|reported| reported.find_fatal().is_none());
    }

    /// All findings: those on workloads, then those on exceptions.
    pub fn all(&self) -> impl Iterator<Item = &LocatedFinding> {
        self.workloads.iter().flat_map(|reported| &reported.findings).chain(&self.exceptions)
    }

    /// All findings that nobody suppressed.
    pub fn counted(&self) -> impl Iterator<Item = &LocatedFinding> {
        self.all().filter(|found| found.counts())
    }

    /// How many of them say that something could not be seen.
    #[must_use]
    pub fn unknown(&self) -> usize {
        self.counted().filter(|found| found.is_unknown()).count()
    }

    /// How many findings are suppressed.
    #[must_use]
    pub fn suppressed(&self) -> usize {
        self.all().filter(|found| !found.counts()).count()
    }
}

/// A workload as it was understood.
#[derive(Debug)]
pub struct Model {
    /// The workload.
    pub workload: Workload,
    /// Its location, if it is in a file.
    pub spot: Option<Location>,
    /// The locations that its values come from.
    pub origins: HashMap<Place, Location>,
}

/// The models that `inspect` prints, each with its use.
pub(crate) struct Inspection(pub(crate) Vec<(Model, Usage)>);

/// The way in which clients use a workload.
pub(crate) struct Usage {
    pub(crate) endpoint: Option<crate::rules::Endpoint>,
    pub(crate) purpose: Option<crate::purpose::KnownPurpose>,
}

impl Usage {
    const UNKNOWN: &Self = &Self { endpoint: None, purpose: None };
}

impl Model {
    /// Where the values of a workload come from.
    #[must_use]
    pub fn places(workload: &Workload) -> Vec<&Place> {
        let configs = workload.containers.iter().filter_map(|container| container.config.as_ref());
        let problems = configs.clone().flat_map(|config| &config.problems).map(|problem| &problem.place);
        let mut places: Vec<&Place> = problems.collect();
        places.extend(configs.flat_map(|config| {
            let maxmemory = config.maxmemory.value().map(|setting| &setting.origin);
            let policy = config.maxmemory_policy.value().map(|setting| &setting.origin);
            [maxmemory, policy].into_iter().flatten()
        }));
        places.extend(workload.containers.iter().filter_map(|container| container.memory.defaults_from.as_ref()));
        let quorum = workload.sentinels.as_ref().and_then(|sentinels| sentinels.quorum.value());
        places.extend(quorum.map(|setting| &setting.origin));
        places
    }
}
