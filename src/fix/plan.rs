//! Applies the chosen alternatives to the objects of a set until none is left. No file is touched.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde_json::Value;

use super::apply::{apply, list_new_objects};
use super::danger::{Danger, Effect};
use super::directive::Directive;
use super::growth::sum_requests;
use super::left::Left;
use super::round::{Due, Edited, Round};
use super::selection::Selection;
use super::withheld::{Withheld, may_lose_snapshots};
use crate::engine::{self, Alternative, FixTrust, FixableFinding};
use crate::kubernetes::{ObjectRef, Pointer};
use crate::manifests::{Document, DocumentId, ManifestSet, ManifestWorkload, map_in_parallel};
use crate::patch;
use crate::patch::stages::{group_by_stage, repeat_until_unchanged_with_extra_rounds, stage_of_finding};
use crate::policy::{Policies, ShownAdvice};
use crate::rules::Stage;

/// A workload gets one suggestion in a round, since each may change what the next one is.
const SUGGESTION_ROUNDS: usize = 48;

/// A finding across rounds: the document of its workload, its rule and its subject.
pub(super) type Key = (DocumentId, String, String);

/// A fix that was applied.
#[derive(Clone)]
pub(crate) struct Applied {
    /// The document of the workload, in its own set.
    pub(super) owner: DocumentId,
    /// The file of the workload.
    pub(crate) file: Arc<str>,
    /// The file that was changed.
    pub(crate) changed_file: Arc<str>,
    /// The object that was changed: the workload, or another such as its ConfigMap.
    pub(super) changed_object: ObjectRef,
    pub(crate) fixable: FixableFinding,
    /// The chosen alternative. Its words say where it was written.
    pub(crate) chosen: Alternative,
    /// A warning for whoever applies the manifest to a cluster.
    pub(crate) note: Option<String>,
    /// The effect of applying all fixes of its workload.
    pub(super) effect: Option<Effect>,
}

impl Applied {
    /// Returns it as if the workload's own object had taken it.
    fn new(owner: DocumentId, document: &Document, fixable: FixableFinding, chosen: Alternative) -> Self {
        let (file, changed_object) = (Arc::clone(&document.file), document.name.clone());
        Self { owner, changed_file: Arc::clone(&file), file, changed_object, fixable, chosen, note: None, effect: None }
    }

    pub(super) fn creates_objects(&self) -> bool {
        !list_new_objects(&self.chosen.edits).is_empty()
    }
}

/// An object before and after one fix.
pub(super) struct ObjectChange {
    pub(super) key: Key,
    pub(super) document: DocumentId,
    pub(super) old: Arc<Value>,
    pub(super) new: Arc<Value>,
}

#[derive(Default)]
pub(super) struct PlannedFixes {
    /// In the order in which the fixes were applied.
    pub(super) changes: Vec<ObjectChange>,
    /// The changed objects as they were read.
    pub(super) originals: BTreeMap<DocumentId, Arc<Value>>,
    pub(super) applied: BTreeMap<Key, Applied>,
    /// The fixes that are not applied because they change nothing, or don't end their finding.
    pub(super) useless: BTreeMap<Key, Applied>,
    /// The files that may not be changed.
    pub(super) locked: BTreeSet<Arc<str>>,
    /// The fixes that would change such a file, and the suggestions that have no place or no effect.
    pub(super) blocked: BTreeSet<Key>,
    /// The findings whose alternatives would harm a server that runs.
    pub(super) held: BTreeMap<Key, Danger>,
    /// The number of fixes that are left only because they are Unsafe.
    pub(super) unsafe_left: usize,
    /// The fixes that a quota has no room for, each as a sentence.
    pub(super) over_quota: Vec<String>,
    pub(super) withheld: Vec<Withheld>,
    /// The findings that fail after all suggestions.
    pub(super) left: Vec<Left>,
    /// The suggestions in a known chart's values, for the objects as they were read. Only a new rendering can apply them.
    pub(super) in_values: Vec<Applied>,
    /// The sum of the memory requests before any fix, in bytes.
    pub(super) requested: u64,
    /// The bytes that the fixes add to that sum.
    pub(super) added_memory: u64,
}

/// The alternatives that are selected in one round.
#[derive(Default)]
struct Selected<'a> {
    fixes: Vec<Due<'a>>,
    suggestions: Vec<Due<'a>>,
}

/// The end of a round.
enum RoundEnd {
    Changed(BTreeMap<DocumentId, Arc<Value>>),
    /// An earlier fix turned out to be useless, and has to be taken back.
    StartOver,
    Done,
}

impl PlannedFixes {
    /// Takes back all earlier fixes, and applies those that are selected and not held.
    pub(super) fn settle(&mut self, set: &mut ManifestSet, policies: &Policies, selection: &Selection) {
        let quiet = policies.showing(ShownAdvice::None);
        let mut starts_over = true;
        while starts_over {
            self.take_back(set);
            repeat_until_unchanged_with_extra_rounds(
                if selection.suggestions.is_some() { SUGGESTION_ROUNDS } else { 0 },
                |is_last| {
                    // Only the advice that goes into a chart's values, or is left at the end, needs the findings that may follow.
                    let reads_values = self.originals.is_empty() && set.anchor_file().is_some();
                    let mut step = self.step(set, if reads_values { policies } else { &quiet }, selection, is_last);
                    if matches!(step, RoundEnd::Done) && !reads_values && !self.left.is_empty() {
                        step = self.step(set, policies, selection, is_last);
                    }
                    starts_over = matches!(step, RoundEnd::StartOver);
                    let RoundEnd::Changed(drafts) = step else { return false };
                    for (document, object) in drafts {
                        if let Some(original) = set.replace(document, object) {
                            self.originals.entry(document).or_insert(original);
                        }
                    }
                    true
                },
            );
        }
    }

    /// Returns the fixes to make by hand: those that were applied, and those that found no place.
    pub(super) fn into_needed(mut self, set: &mut ManifestSet) -> Vec<Applied> {
        let mut needed = std::mem::take(&mut self.applied);
        self.take_back(set);
        needed.extend(self.useless);
        needed.into_values().collect()
    }

    pub(super) fn take_back(&mut self, set: &mut ManifestSet) {
        for (document, original) in std::mem::take(&mut self.originals) {
            set.replace(document, original);
        }
        self.applied.clear();
        self.changes.clear();
    }

    fn step(&mut self, set: &ManifestSet, policies: &Policies, selection: &Selection, is_last: bool) -> RoundEnd {
        let workloads = set.workloads_under(Some(policies));
        let requested = sum_requests(&workloads);
        if self.originals.is_empty() {
            self.requested = requested;
        }
        self.added_memory = requested.saturating_sub(self.requested);
        let Selected { fixes, suggestions } = self.select(set, policies, &workloads, selection);
        let useless = self.useless.len();
        for one in &fixes {
            // Fixes that are still due in the last round undo one another.
            if is_last || self.find_applied(one).is_some_and(|earlier| earlier.edits == one.chosen.edits) {
                self.give_up(set, one);
            }
        }
        if self.useless.len() > useless {
            return RoundEnd::StartOver;
        }
        let mut due = group_by_stage(fixes, |one| Some(shared_stage(one))).next().unwrap_or_default();
        // Of two fixes for one directive, the second is derived again from the result of the first.
        let mut directives = BTreeSet::new();
        due.retain(|one| {
            let directive = Directive::of(one).filter(|_| one.chosen.fields.is_empty());
            directive.is_none_or(|it| directives.insert((one.owner, it.container.to_owned(), it.name.to_owned())))
        });
        if due.is_empty() {
            let drafts = self.fix_services(set, policies, &workloads, selection);
            if !drafts.is_empty() {
                return RoundEnd::Changed(drafts);
            }
            for one in suggestions {
                match self.find_applied(&one).filter(|earlier| earlier.trust == FixTrust::Suggested) {
                    // A new object is in no set yet, so its finding stays.
                    Some(earlier) if !list_new_objects(&earlier.edits).is_empty() => {}
                    Some(earlier)
                        if earlier.description == one.chosen.description && earlier.edits == one.chosen.edits =>
                    {
                        self.give_up(set, &one);
                        return RoundEnd::StartOver;
                    }
                    _ if due.last().is_some_and(|last| last.owner == one.owner) => {}
                    _ => due.push(one),
                }
            }
        }
        let mut round = Round::new(set, policies, &workloads, &due);
        for one in &due {
            match apply(&mut round, one) {
                Some(edited) => self.record(set, &mut round.drafts, (one.owner, &one.fixable, &one.chosen), edited),
                None => self.give_up(set, one),
            }
        }
        if due.is_empty() { RoundEnd::Done } else { RoundEnd::Changed(round.drafts) }
    }

    /// Selects from the alternatives of all findings, and notes the reasons for those that are left.
    fn select<'a>(
        &mut self,
        set: &ManifestSet,
        policies: &Policies,
        workloads: &'a [ManifestWorkload<'a>],
        selection: &Selection,
    ) -> Selected<'a> {
        let found = map_in_parallel(workloads, |workload| workload.find_fixable(policies, selection.least_trust()));
        let mut selected = Selected::default();
        (self.unsafe_left, self.over_quota, self.withheld, self.left) = Default::default();
        if self.originals.is_empty() {
            self.in_values.clear();
        }
        for (workload, found) in workloads.iter().zip(found) {
            let owner = set.find_id(workload, workload.name()).filter(|owner| !selection.skipped.contains(owner));
            let Some((owner, document)) = owner.and_then(|owner| Some((owner, set.document(owner)?))) else { continue };
            for fixable in found.iter().filter(|fixable| selection.includes(&fixable.finding)) {
                if let Some(danger) = self.held.get(&key_of(owner, fixable)) {
                    self.left.push(Left::held(fixable, workload.anchor_file(), danger, selection));
                    continue;
                }
                let to_due =
                    |chosen: &Alternative| Due { workload, owner, fixable: fixable.clone(), chosen: chosen.clone() };
                if let Some(fix) = fixable.automatic_fix().filter(|_| !self.is_locked(set, owner)) {
                    selected.fixes.extend(self.admit_fix(to_due(fix), document, selection));
                }
                if !selection.wants_suggestion(fixable) {
                    continue;
                }
                match selection.choose_suggestion(fixable).map(to_due) {
                    Some(due) if can_write(&due) && !self.blocked.contains(&key_of(owner, fixable)) => {
                        selected.suggestions.push(due);
                        continue;
                    }
                    Some(due) if self.originals.is_empty() && !due.chosen.values.is_empty() => {
                        self.in_values.push(Applied::new(owner, document, due.fixable, due.chosen));
                    }
                    _ => {}
                }
                self.left.push(Left::new(fixable, workload.anchor_file(), selection));
            }
        }
        selected
    }

    /// Returns a fix if it is to be applied, and otherwise notes the reason.
    fn admit_fix<'a>(&mut self, due: Due<'a>, document: &Document, selection: &Selection) -> Option<Due<'a>> {
        let (key, finding) = (key_of(due.owner, &due.fixable), &due.fixable.finding);
        if !selection.trusts(&due.chosen) && !selection.is_released(finding) {
            self.unsafe_left += usize::from(due.chosen.capacity_shortage.is_none());
        } else if let Some(why) = &due.chosen.capacity_shortage {
            self.over_quota.push(format!("{}: {} is not fixed: {why}", finding.workload, finding.rule));
        } else if let Some(risk) = selection.find_risk(&due) {
            self.withheld.push(Withheld::new(finding, &document.file, risk));
        } else if !self.useless.contains_key(&key) && !self.blocked.contains(&key) {
            return Some(due);
        }
        None
    }

    fn find_applied(&self, due: &Due) -> Option<&Alternative> {
        self.applied.get(&key_of(due.owner, &due.fixable)).map(|applied| &applied.chosen)
    }

    /// Keeps an alternative out of all later rounds.
    fn give_up(&mut self, set: &ManifestSet, Due { owner, fixable, chosen, .. }: &Due) {
        let key = key_of(*owner, fixable);
        if chosen.trust == FixTrust::Suggested {
            self.blocked.insert(key);
        } else if let Some(document) = set.document(*owner) {
            self.useless.insert(key, Applied::new(*owner, document, fixable.clone(), chosen.clone()));
        }
    }

    /// Fixes the Services that no workload names, as admission would.
    fn fix_services(
        &mut self,
        set: &ManifestSet,
        policies: &Policies,
        workloads: &[ManifestWorkload],
        selection: &Selection,
    ) -> BTreeMap<DocumentId, Arc<Value>> {
        let mut skipped = selection.skipped.clone();
        for workload in workloads {
            let service = workload.workload.governing.as_ref().and_then(|governing| governing.service.value());
            skipped.extend(service.and_then(|service| set.find_id(workload, &service.object)));
        }
        let mut drafts = BTreeMap::new();
        for document in set.ids_of_kind("Service").filter(|service| !skipped.contains(service)) {
            let Some(service) = set.document(document).map(Document::value) else { continue };
            let fixable = engine::find_fixable_finding_on_new_service(policies, service);
            let Some(fixable) = fixable.filter(|one| selection.includes(&one.finding)) else { continue };
            if selection.protects() {
                let file = set.anchor_file().or(set.document(document).map(|service| &*service.file));
                self.left.push(Left::for_service(&fixable, file.unwrap_or_default()));
                continue;
            }
            let mut object = Value::clone(service);
            if let (Some(fix), Ok(true)) =
                (fixable.automatic_fix(), patch::apply_fix(&mut object, None, &fixable.finding))
            {
                let edited = Edited { document, object: Arc::new(object), description: None };
                self.record(set, &mut drafts, (document, &fixable, fix), vec![edited]);
            }
        }
        drafts
    }

    fn is_locked(&self, set: &ManifestSet, document: DocumentId) -> bool {
        set.document(document).is_none_or(|document| self.locked.contains(&document.file))
    }

    fn record(
        &mut self,
        set: &ManifestSet,
        drafts: &mut BTreeMap<DocumentId, Arc<Value>>,
        (owner, fixable, chosen): (DocumentId, &FixableFinding, &Alternative),
        edits: Vec<Edited>,
    ) {
        let key = key_of(owner, fixable);
        if edits.iter().any(|edited| self.is_locked(set, edited.document)) {
            self.blocked.insert(key);
            return;
        }
        for Edited { document, object, description } in edits {
            let Some((own, changed)) = set.document(owner).zip(set.document(document)) else { continue };
            let mut applied = Applied::new(owner, changed, fixable.clone(), chosen.clone());
            applied.file = Arc::clone(&own.file);
            applied.note = warn_of_immutable(&changed.name, changed.value(), &object);
            applied.chosen.description = description.unwrap_or(applied.chosen.description);
            let old = drafts.insert(document, Arc::clone(&object)).unwrap_or_else(|| Arc::clone(changed.value()));
            self.changes.push(ObjectChange { key: key.clone(), document, old, new: object });
            self.applied.insert(key.clone(), applied);
        }
    }
}

pub(super) fn key_of(owner: DocumentId, fixable: &FixableFinding) -> Key {
    (owner, fixable.finding.rule.to_string(), fixable.finding.subject.clone())
}

/// Merges stages, since each round reads all files again. Requests and maxmemory depend on the limit, and a startupProbe on
/// maxmemory and the other probes.
fn shared_stage(due: &Due) -> Stage {
    match stage_of_finding(&due.fixable.finding) {
        Some(Stage::Limit) => Stage::Limit,
        Some(Stage::Request | Stage::Maxmemory | Stage::Probes) => Stage::Request,
        Some(Stage::Network | Stage::Topology) | None => Stage::Network,
    }
}

/// Returns false for a suggestion that the workload's objects have no safe place for. Only a YAML file takes a new object.
fn can_write(due: &Due) -> bool {
    let takes_objects = !due.workload.is_rendered() && !due.workload.file().ends_with(".json");
    let has_place = takes_objects || list_new_objects(&due.chosen.edits).is_empty();
    has_place && due.chosen.values.is_empty() && !may_lose_snapshots(due)
}

/// Says so if the API server refuses the change as an update.
fn warn_of_immutable(name: &ObjectRef, old: &Value, new: &Value) -> Option<String> {
    let is_changed = |at: &str| Pointer::new(at).find(old) != Pointer::new(at).find(new);
    if is_changed("/spec/clusterIP") {
        return Some(format!(
            "clusterIP is immutable: if {name} exists with a cluster IP, delete it before you apply this. Clients that use \
             that IP lose it"
        ));
    }
    if is_changed("/spec/serviceName") {
        return Some(format!(
            "serviceName is immutable: if {name} exists, delete it with --cascade=orphan before you apply this"
        ));
    }
    if name.kind == "Pod" && is_changed("/spec") {
        return Some(format!("{name} can't be updated: if it exists, delete it before you apply this"));
    }
    (old["immutable"] == true).then(|| format!("{name} is immutable: if it exists, delete it before you apply this"))
}
