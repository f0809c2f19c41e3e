//! Applies fixes to the objects of a set until none is left. No file is touched.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde_json::Value;

use super::directive::{Directive, write_directive};
use super::growth::sum_requests;
use super::left::Left;
use super::round::{Due, Edited, Round};
use super::selection::Selection;
use super::withheld::Withheld;
use crate::engine::{self, Fixable};
use crate::kubernetes::{ObjectRef, Pointer};
use crate::manifests::{Document, DocumentId, ManifestSet, ManifestWorkload, map_in_parallel};
use crate::patch;
use crate::patch::stages::{by_stage, settle_with, stage_of};
use crate::policy::Policies;
use crate::rules::{Edit, Stage};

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
    pub(crate) fixable: Fixable,
    pub(crate) description: String,
    /// A warning for whoever applies the manifest to a cluster.
    pub(crate) note: Option<String>,
}

impl Applied {
    pub(super) fn edits(&self) -> &[Edit] {
        self.fixable.finding.fix.as_ref().map_or(&[], |fix| &fix.edits)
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
    pub(super) useless: BTreeMap<Key, Fixable>,
    /// The files that may not be changed.
    pub(super) locked: BTreeSet<Arc<str>>,
    /// The fixes that would change such a file.
    pub(super) blocked: BTreeSet<Key>,
    /// The number of fixes that are left only because they are Unsafe.
    pub(super) unsafe_left: usize,
    /// The fixes that a quota has no room for, each as a sentence.
    pub(super) over_quota: Vec<String>,
    pub(super) withheld: Vec<Withheld>,
    /// The findings that fail after all suggestions.
    pub(super) left: Vec<Left>,
    /// The sum of the memory requests before any fix, in bytes.
    pub(super) requested: u64,
    /// The bytes that the fixes add to that sum.
    pub(super) added_memory: u64,
}

/// The end of a round.
pub(super) enum RoundEnd {
    Changed(BTreeMap<DocumentId, Arc<Value>>),
    /// An earlier fix turned out to be useless, and has to be taken back.
    StartOver,
    Done,
}

impl PlannedFixes {
    /// Takes back all earlier fixes, and applies those that are selected.
    pub(super) fn run(&mut self, set: &mut ManifestSet, policies: &Policies, selection: &Selection) {
        let mut starts_over = true;
        while starts_over {
            self.take_back(set);
            settle_with(if selection.suggestions.is_some() { SUGGESTION_ROUNDS } else { 0 }, |is_last| {
                let step = self.step(set, policies, selection, is_last);
                starts_over = matches!(step, RoundEnd::StartOver);
                let RoundEnd::Changed(drafts) = step else { return false };
                for (document, object) in drafts {
                    if let Some(original) = set.replace(document, object) {
                        self.originals.entry(document).or_insert(original);
                    }
                }
                true
            });
        }
    }

    /// Returns the fixes to make by hand: those that were applied, and those that found no place.
    pub(super) fn into_needed(mut self, set: &mut ManifestSet) -> Vec<Applied> {
        let mut needed = std::mem::take(&mut self.applied);
        self.take_back(set);
        for (key, fixable) in self.useless {
            let (Some(document), Some(fix)) = (set.document(key.0), &fixable.finding.fix) else { continue };
            let (owner, file, description) = (key.0, Arc::clone(&document.file), fix.description.clone());
            needed.insert(
                key,
                Applied {
                    owner,
                    changed_object: document.name.clone(),
                    changed_file: Arc::clone(&file),
                    file,
                    fixable,
                    description,
                    note: None,
                },
            );
        }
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
        let due = self.find_due(set, policies, &workloads, selection);
        let useless = self.useless.len();
        for one in &due {
            let key = key_of(one.owner, &one.fixable);
            let earlier = self.applied.get(&key).and_then(|earlier| earlier.fixable.finding.fix.as_ref());
            // Fixes that are still due in the last round undo one another.
            if is_last || earlier.is_some_and(|earlier| earlier.edits == one.edits()) {
                self.useless.insert(key, one.fixable.clone());
            }
        }
        if self.useless.len() > useless {
            return RoundEnd::StartOver;
        }
        let Some(mut due) = by_stage(due, |one| Some(shared_stage(one))).next() else {
            let drafts = self.fix_services(set, policies, &workloads, selection);
            return match selection.suggestions {
                _ if !drafts.is_empty() => RoundEnd::Changed(drafts),
                Some(suggestions) => self.suggest(set, policies, &workloads, selection, suggestions),
                None => RoundEnd::Done,
            };
        };
        // Of two fixes for one directive, the second is derived again from the result of the first.
        let mut directives = BTreeSet::new();
        due.retain(|one| {
            let directive = Directive::of(one).filter(|_| one.fixable.fields.is_empty());
            directive.is_none_or(|it| directives.insert((one.owner, it.container.to_owned(), it.name.to_owned())))
        });
        let mut round = Round::new(set, policies, &workloads, &due);
        for one in &due {
            match apply(&round, one) {
                Some(edited) => self.record(set, &mut round.drafts, (one.owner, &one.fixable), edited),
                None => drop(self.useless.insert(key_of(one.owner, &one.fixable), one.fixable.clone())),
            }
        }
        RoundEnd::Changed(round.drafts)
    }

    fn find_due<'a>(
        &mut self,
        set: &ManifestSet,
        policies: &Policies,
        workloads: &'a [ManifestWorkload<'a>],
        selection: &Selection,
    ) -> Vec<Due<'a>> {
        let found = map_in_parallel(workloads, |workload| workload.find_fixable(policies));
        let mut due = Vec::new();
        self.unsafe_left = 0;
        self.over_quota.clear();
        self.withheld.clear();
        for (workload, found) in workloads.iter().zip(found) {
            let owner = set.find_id(workload, workload.name()).filter(|owner| !selection.skipped.contains(owner));
            let Some(owner) = owner.filter(|owner| !self.is_locked(set, *owner)) else { continue };
            for fixable in found.into_iter().filter(|fixable| selection.has_rule(&fixable.finding)) {
                let key = key_of(owner, &fixable);
                let finding = &fixable.finding;
                let no_room = finding.fix.as_ref().and_then(|fix| fix.no_room.as_ref());
                if !selection.trusts(finding) {
                    self.unsafe_left += usize::from(no_room.is_none());
                } else if let Some(why) = no_room {
                    self.over_quota.push(format!("{}: {} is not fixed: {why}", finding.workload, finding.rule));
                } else if let Some(risk) = selection.find_risk(workload, &fixable) {
                    self.withheld
                        .extend(set.document(owner).map(|document| Withheld::new(finding, &document.file, risk)));
                } else if !self.useless.contains_key(&key) && !self.blocked.contains(&key) {
                    due.push(Due { workload, owner, fixable });
                }
            }
        }
        due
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
            let fixable = engine::find_fixable_in_service(policies, service);
            let Some(fixable) = fixable.filter(|one| selection.has_rule(&one.finding)) else { continue };
            let mut object = Value::clone(service);
            if patch::apply_fix(&mut object, None, &fixable.finding) == Ok(true) {
                let edited = Edited { document, object: Arc::new(object), description: None };
                self.record(set, &mut drafts, (document, &fixable), edited);
            }
        }
        drafts
    }

    pub(super) fn is_locked(&self, set: &ManifestSet, document: DocumentId) -> bool {
        set.document(document).is_none_or(|document| self.locked.contains(&document.file))
    }

    pub(super) fn record(
        &mut self,
        set: &ManifestSet,
        drafts: &mut BTreeMap<DocumentId, Arc<Value>>,
        (owner, fixable): (DocumentId, &Fixable),
        edited: Edited,
    ) {
        let key = key_of(owner, fixable);
        let documents = set.document(owner).zip(set.document(edited.document));
        let Some((owner, changed)) = documents.filter(|_| !self.is_locked(set, edited.document)) else {
            self.blocked.insert(key);
            return;
        };
        let described = fixable.finding.fix.as_ref().map(|fix| fix.description.clone());
        let applied = Applied {
            owner: key.0,
            file: Arc::clone(&owner.file),
            changed_file: Arc::clone(&changed.file),
            changed_object: changed.name.clone(),
            fixable: fixable.clone(),
            note: warn_of_immutable(&changed.name, changed.value(), &edited.object),
            description: edited.description.or(described).unwrap_or_default(),
        };
        let (old, new) =
            (Arc::clone(drafts.get(&edited.document).unwrap_or(changed.value())), Arc::clone(&edited.object));
        self.changes.push(ObjectChange { key: key.clone(), document: edited.document, old, new });
        self.applied.insert(key, applied);
        drafts.insert(edited.document, edited.object);
    }
}

pub(super) fn key_of(owner: DocumentId, fixable: &Fixable) -> Key {
    (owner, fixable.finding.rule.to_string(), fixable.finding.subject.clone())
}

/// Merges stages, since each round reads all files again. Requests and maxmemory depend on the limit, and a startupProbe on
/// maxmemory and the other probes.
fn shared_stage(due: &Due) -> Stage {
    match stage_of(&due.fixable.finding) {
        Some(Stage::Limit) => Stage::Limit,
        Some(Stage::Request | Stage::Maxmemory | Stage::Probes) => Stage::Request,
        Some(Stage::Network | Stage::Topology) | None => Stage::Network,
    }
}

/// Returns the object that a fix changes, with the fix; `None` if it has no place for it.
fn apply(round: &Round, due: &Due) -> Option<Edited> {
    if !due.fixable.fields.is_empty() {
        let object = Arc::new(due.fixable.write_fields(round.object(due.owner)?)?);
        return Some(Edited { document: due.owner, object, description: None });
    }
    if let Some(directive) = Directive::of(due) {
        return write_directive(round, due, directive);
    }
    let document = match due.edits().first()? {
        Edit::Set { object: Some(other), .. } => round.set.find_id(due.workload, other)?,
        _ => due.owner,
    };
    let mut object = Value::clone(round.object(document)?);
    patch::apply_fix(&mut object, Some(&due.workload.workload), &due.fixable.finding).ok()?;
    Some(Edited { document, object: Arc::new(object), description: None })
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
    if matches!(name.kind.as_str(), "Pod" | "Job") && is_changed("/spec") {
        return Some(format!("{name} can't be updated: if it exists, delete it before you apply this"));
    }
    (old["immutable"] == true).then(|| format!("{name} is immutable: if it exists, delete it before you apply this"))
}
