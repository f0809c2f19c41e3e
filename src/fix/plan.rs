//! Applies the selected fixes and suggestions to objects in memory, in rounds, until none remains. No file is written.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde_json::Value;

use super::apply::{apply_chosen_alternative, list_objects_created_by_edits};
use super::danger::Danger;
use super::directive::DirectiveToWrite;
use super::finding_id::FindingId;
use super::growth::sum_memory_request_bytes;
use super::left::{UnfixedFinding, takes_new_objects};
use super::round::{FixRound, ObjectAfterFix, PendingFileFix};
use super::selection::FixSelection;
use super::verdict::ReachedServers;
use super::withheld::{WithheldRiskyFix, disables_snapshots_in_shared_source};
use crate::engine::{self, Alternative, FixTrust, FixableFinding};
use crate::kubernetes::{ObjectRef, Pointer};
use crate::manifests::{DocumentId, ManifestDocument, ManifestSet, ManifestWorkload, map_in_parallel};
use crate::patch;
use crate::patch::stages::{group_by_stage, repeat_until_unchanged_with_extra_rounds, stage_of_finding};
use crate::policy::{Policies, ShownAdvice};
use crate::rules::Stage;

/// The extra rounds allowed for suggestions. A workload gets one suggestion per round, since each may change the next.
const SUGGESTION_ROUNDS: usize = 48;

/// Identifies a finding across rounds by its workload's document, its rule id and its subject.
pub(super) type PlannedFindingKey = (DocumentId, String, String);

/// A fix or suggestion that was applied to an object in memory.
#[derive(Clone)]
pub(crate) struct AppliedFileFix {
    /// The workload's document, within the `ManifestSet` that contains the workload.
    pub(super) owner: DocumentId,
    /// The file of the workload.
    pub(crate) file: Arc<str>,
    /// The file that was changed.
    pub(crate) changed_file: Arc<str>,
    /// The object that was changed: the workload, or another such as its ConfigMap.
    pub(super) changed_object: ObjectRef,
    pub(crate) fixable: FixableFinding,
    /// The chosen fix or suggestion. Its `description` names the place that was edited.
    pub(crate) chosen: Alternative,
    /// A warning for the user who applies the manifest to a cluster.
    pub(crate) note: Option<String>,
    /// The deployed servers that the fixes of this workload reach; empty if the fix is not written into a file.
    pub(super) servers: ReachedServers,
}

impl AppliedFileFix {
    /// Creates the record of a fix, with `document` as both the workload and the changed object.
    fn new(owner: DocumentId, document: &ManifestDocument, fixable: FixableFinding, chosen: Alternative) -> Self {
        let (file, changed_object) = (Arc::clone(&document.file), document.name.clone());
        let servers = ReachedServers::new();
        Self { owner, changed_file: Arc::clone(&file), file, changed_object, fixable, chosen, note: None, servers }
    }

    pub(super) fn creates_objects(&self) -> bool {
        !list_objects_created_by_edits(&self.chosen.edits).is_empty()
    }
}

/// An object before and after one fix.
pub(super) struct ObjectChangeByFix {
    pub(super) key: PlannedFindingKey,
    pub(super) document: DocumentId,
    pub(super) old: Arc<Value>,
    pub(super) new: Arc<Value>,
}

#[derive(Default)]
pub(super) struct PlannedFixes {
    /// The changes to objects, in the order in which the fixes were applied.
    pub(super) changes: Vec<ObjectChangeByFix>,
    /// The original content of each changed object.
    pub(super) originals: BTreeMap<DocumentId, Arc<Value>>,
    pub(super) applied: BTreeMap<PlannedFindingKey, AppliedFileFix>,
    /// The fixes that are not applied because they change nothing, or don't resolve their finding.
    pub(super) ineffective: BTreeMap<PlannedFindingKey, AppliedFileFix>,
    /// The files that may not be changed.
    pub(super) locked_files: BTreeSet<Arc<str>>,
    /// The fixes that would change a locked file, and the suggestions that can't be written or have no effect.
    pub(super) blocked: BTreeSet<PlannedFindingKey>,
    /// The findings whose fixes or suggestions are withheld because they would harm a running server.
    pub(super) withheld_as_harmful: BTreeMap<PlannedFindingKey, Danger>,
    /// The findings that a plan fixed before a chart got its first edits. Their fixes share the restart for those.
    pub(super) planned_earlier: BTreeSet<FindingId>,
    /// The number of fixes that are skipped only because they are Unsafe.
    pub(super) skipped_unsafe_count: usize,
    /// One message for each fix that would exceed a ResourceQuota.
    pub(super) over_quota: Vec<String>,
    pub(super) withheld: Vec<WithheldRiskyFix>,
    /// The findings that still fail `check` after all suggestions are applied.
    pub(super) unfixed: Vec<UnfixedFinding>,
    /// The suggestions that edit a known chart's Helm values, computed for the original objects. They can only be
    /// applied by rendering the chart again.
    pub(super) helm_value_suggestions: Vec<AppliedFileFix>,
    /// The sum of the memory requests before any fix, in bytes.
    pub(super) original_request_bytes: u64,
    /// The bytes that the fixes add to the total of the memory requests.
    pub(super) added_memory: u64,
}

/// The fixes and suggestions that are selected in one round.
#[derive(Default)]
struct SelectedFixes<'a> {
    fixes: Vec<PendingFileFix<'a>>,
    suggestions: Vec<PendingFileFix<'a>>,
}

/// The result of one round of fixes.
enum FixRoundResult {
    Changed(BTreeMap<DocumentId, Arc<Value>>),
    /// A fix from an earlier round proved ineffective, so all fixes must be reverted and planned again.
    StartOver,
    Done,
}

impl PlannedFixes {
    /// Reverts all earlier fixes, and then applies the selected fixes that are not withheld until nothing changes.
    pub(super) fn apply_fixes_until_stable(
        &mut self,
        set: &mut ManifestSet,
        policies: &Policies,
        selection: &FixSelection,
    ) {
        let without_advice = policies.with_advice_computed_for(ShownAdvice::None);
        let mut starts_over = true;
        while starts_over {
            self.revert_all_fixes(set);
            repeat_until_unchanged_with_extra_rounds(
                if selection.may_write_suggestions() { SUGGESTION_ROUNDS } else { 0 },
                |is_last_round| {
                    // Computing advice is only needed for suggestions in a chart's values, and for findings that remain
                    // unfixed at the end.
                    let reads_values = self.originals.is_empty() && set.rendering_source_file().is_some();
                    let mut step = self.run_fix_round(
                        set,
                        if reads_values { policies } else { &without_advice },
                        selection,
                        is_last_round,
                    );
                    let shows_advice = !selection.only_counts_fixes && !self.unfixed.is_empty();
                    if matches!(step, FixRoundResult::Done) && !reads_values && shows_advice {
                        step = self.run_fix_round(set, policies, selection, is_last_round);
                    }
                    starts_over = matches!(step, FixRoundResult::StartOver);
                    let FixRoundResult::Changed(drafts) = step else { return false };
                    for (document, object) in drafts {
                        if let Some(original) = set.replace_object_and_return_previous(document, object) {
                            self.originals.entry(document).or_insert(original);
                        }
                    }
                    true
                },
            );
        }
    }

    /// Reverts `set`, and returns the fixes that the user must make by hand: the applied ones and the ineffective ones.
    pub(super) fn revert_and_list_manual_fixes(mut self, set: &mut ManifestSet) -> Vec<AppliedFileFix> {
        let mut needed = std::mem::take(&mut self.applied);
        self.revert_all_fixes(set);
        needed.extend(self.ineffective);
        needed.into_values().collect()
    }

    pub(super) fn revert_all_fixes(&mut self, set: &mut ManifestSet) {
        for (document, original) in std::mem::take(&mut self.originals) {
            set.replace_object_and_return_previous(document, original);
        }
        self.applied.clear();
        self.changes.clear();
    }

    fn run_fix_round(
        &mut self,
        set: &ManifestSet,
        policies: &Policies,
        selection: &FixSelection,
        is_last_round: bool,
    ) -> FixRoundResult {
        let workloads = set.redis_workloads_with_image_aliases(Some(policies));
        let requested = sum_memory_request_bytes(&workloads);
        if self.originals.is_empty() {
            self.original_request_bytes = requested;
        }
        self.added_memory = requested.saturating_sub(self.original_request_bytes);
        let SelectedFixes { fixes, suggestions } =
            self.select_fixes_and_suggestions(set, policies, &workloads, selection);
        let ineffective_count = self.ineffective.len();
        for pending in &fixes {
            // Fixes that are still pending in the last round must be undoing one another.
            if is_last_round
                || self
                    .find_earlier_fix_for_same_finding(pending)
                    .is_some_and(|earlier| earlier.edits == pending.chosen.edits)
            {
                self.exclude_fix_from_later_rounds(set, pending);
            }
        }
        if self.ineffective.len() > ineffective_count {
            return FixRoundResult::StartOver;
        }
        let mut batch = group_by_stage(fixes, |pending| Some(merged_stage_of_fix(pending))).next().unwrap_or_default();
        keep_first_fix_per_directive(&mut batch);
        if batch.is_empty() {
            let drafts = self.fix_services_without_workload(set, policies, &workloads, selection);
            if !drafts.is_empty() {
                return FixRoundResult::Changed(drafts);
            }
            for pending in suggestions {
                match self
                    .find_earlier_fix_for_same_finding(&pending)
                    .filter(|earlier| earlier.trust == FixTrust::Suggested)
                {
                    // A suggested new object is not added to `set`, so the finding remains although the suggestion
                    // worked.
                    Some(earlier) if !list_objects_created_by_edits(&earlier.edits).is_empty() => {}
                    Some(earlier)
                        if earlier.description == pending.chosen.description
                            && earlier.edits == pending.chosen.edits =>
                    {
                        self.exclude_fix_from_later_rounds(set, &pending);
                        return FixRoundResult::StartOver;
                    }
                    _ if batch.last().is_some_and(|last| last.owner == pending.owner) => {}
                    _ => batch.push(pending),
                }
            }
        }
        let mut round = FixRound::new(set, policies, &workloads, &batch);
        for pending in &batch {
            match apply_chosen_alternative(&mut round, pending) {
                Some(edited) => self.record_applied_fix(
                    set,
                    &mut round.drafts,
                    (pending.owner, &pending.fixable, &pending.chosen),
                    edited,
                ),
                None => self.exclude_fix_from_later_rounds(set, pending),
            }
        }
        if batch.is_empty() { FixRoundResult::Done } else { FixRoundResult::Changed(round.drafts) }
    }

    /// Selects the fixes and suggestions to apply from all findings, and records why the others are skipped.
    fn select_fixes_and_suggestions<'a>(
        &mut self,
        set: &ManifestSet,
        policies: &Policies,
        workloads: &'a [ManifestWorkload<'a>],
        selection: &FixSelection,
    ) -> SelectedFixes<'a> {
        let findings = map_in_parallel(workloads, |workload| {
            workload.list_fixable_findings(policies, selection.lowest_trust_to_consider())
        });
        let mut selected = SelectedFixes::default();
        (self.skipped_unsafe_count, self.over_quota, self.withheld, self.unfixed) = Default::default();
        if self.originals.is_empty() {
            self.helm_value_suggestions.clear();
        }
        for (workload, findings) in workloads.iter().zip(findings) {
            let owner = set
                .find_document_id_for_workload(workload, workload.name())
                .filter(|owner| !selection.skipped.contains(owner) && !selection.is_namesake(workload));
            let Some((owner, document)) = owner.and_then(|owner| Some((owner, set.document(owner)?))) else { continue };
            for fixable in findings.iter().filter(|fixable| selection.includes_finding(&fixable.finding)) {
                if let Some(danger) = self.withheld_as_harmful.get(&to_planned_finding_key(owner, fixable)) {
                    self.unfixed.push(UnfixedFinding::withheld_for_danger(
                        fixable,
                        workload.source_file(),
                        danger,
                        selection,
                    ));
                    continue;
                }
                let to_pending = |chosen: &Alternative| PendingFileFix {
                    workload,
                    owner,
                    fixable: fixable.clone(),
                    chosen: chosen.clone(),
                };
                if let Some(fix) = fixable.automatic_fix().filter(|_| !self.is_in_locked_file(set, owner)) {
                    selected.fixes.extend(self.accept_fix_or_record_skip_reason(to_pending(fix), document, selection));
                }
                if !selection.should_apply_suggestion_for(fixable) {
                    self.unfixed.extend(UnfixedFinding::if_always_listed(fixable, workload.source_file(), selection));
                    continue;
                }
                match selection.choose_suggestion(fixable).map(to_pending) {
                    Some(pending)
                        if can_write_suggestion_to_manifest(&pending)
                            && !self.blocked.contains(&to_planned_finding_key(owner, fixable)) =>
                    {
                        selected.suggestions.push(pending);
                        continue;
                    }
                    Some(pending) if self.originals.is_empty() && !pending.chosen.values.is_empty() => {
                        self.helm_value_suggestions.push(AppliedFileFix::new(
                            owner,
                            document,
                            pending.fixable,
                            pending.chosen,
                        ));
                    }
                    _ => {}
                }
                self.unfixed.push(UnfixedFinding::in_workload(fixable, workload, selection));
            }
        }
        selected
    }

    /// Returns `pending` if it should be applied. Otherwise records why it is skipped, and returns `None`.
    fn accept_fix_or_record_skip_reason<'a>(
        &mut self,
        pending: PendingFileFix<'a>,
        document: &ManifestDocument,
        selection: &FixSelection,
    ) -> Option<PendingFileFix<'a>> {
        let (key, finding) = (to_planned_finding_key(pending.owner, &pending.fixable), &pending.fixable.finding);
        if !selection.accepts_trust_level_of(&pending.chosen) && !selection.are_precautions_done_for(finding) {
            self.skipped_unsafe_count += usize::from(pending.chosen.capacity_shortage.is_none());
        } else if let Some(shortage) = &pending.chosen.capacity_shortage {
            self.over_quota.push(format!("{}: {} is not fixed: {shortage}", finding.workload, finding.rule));
        } else if let Some(risk) = selection.find_reason_to_withhold(&pending) {
            self.withheld.push(WithheldRiskyFix::new(&pending, &document.file, risk));
        } else if !self.ineffective.contains_key(&key) && !self.blocked.contains(&key) {
            return Some(pending);
        }
        None
    }

    fn find_earlier_fix_for_same_finding(&self, pending: &PendingFileFix) -> Option<&Alternative> {
        self.applied.get(&to_planned_finding_key(pending.owner, &pending.fixable)).map(|applied| &applied.chosen)
    }

    /// Excludes a fix or suggestion from all later rounds.
    fn exclude_fix_from_later_rounds(
        &mut self,
        set: &ManifestSet,
        PendingFileFix { owner, fixable, chosen, .. }: &PendingFileFix,
    ) {
        let key = to_planned_finding_key(*owner, fixable);
        if chosen.trust == FixTrust::Suggested {
            self.blocked.insert(key);
        } else if let Some(document) = set.document(*owner) {
            self.ineffective.insert(key, AppliedFileFix::new(*owner, document, fixable.clone(), chosen.clone()));
        }
    }

    /// Fixes the Services that are not the governing Service of any workload, as the webhook would on their creation.
    fn fix_services_without_workload(
        &mut self,
        set: &ManifestSet,
        policies: &Policies,
        workloads: &[ManifestWorkload],
        selection: &FixSelection,
    ) -> BTreeMap<DocumentId, Arc<Value>> {
        let mut skipped = selection.skipped.clone();
        for workload in workloads {
            let service = workload.workload.governing.as_ref().and_then(|governing| governing.service.value());
            skipped.extend(service.and_then(|service| set.find_document_id_for_workload(workload, &service.object)));
        }
        let mut drafts = BTreeMap::new();
        for document in set.ids_of_kind("Service").filter(|service| !skipped.contains(service)) {
            let Some(service) = set.document(document).map(ManifestDocument::load_object) else { continue };
            let fixable = engine::find_fixable_finding_on_new_service(policies, service);
            let Some(fixable) = fixable.filter(|fixable| selection.includes_finding(&fixable.finding)) else {
                continue;
            };
            if selection.protects_running_servers() {
                let file = set.rendering_source_file().or(set.document(document).map(|service| &*service.file));
                self.unfixed.push(UnfixedFinding::withheld_for_cluster_ip_change(&fixable, file.unwrap_or_default()));
                continue;
            }
            let mut object = Value::clone(service);
            if let (Some(fix), Ok(true)) =
                (fixable.automatic_fix(), patch::apply_fix(&mut object, None, &fixable.finding))
            {
                let edited = ObjectAfterFix { document, object: Arc::new(object), description: None };
                self.record_applied_fix(set, &mut drafts, (document, &fixable, fix), vec![edited]);
            }
        }
        drafts
    }

    fn is_in_locked_file(&self, set: &ManifestSet, document: DocumentId) -> bool {
        set.document(document).is_none_or(|document| self.locked_files.contains(&document.file))
    }

    fn record_applied_fix(
        &mut self,
        set: &ManifestSet,
        drafts: &mut BTreeMap<DocumentId, Arc<Value>>,
        (owner, fixable, chosen): (DocumentId, &FixableFinding, &Alternative),
        edits: Vec<ObjectAfterFix>,
    ) {
        let key = to_planned_finding_key(owner, fixable);
        if edits.iter().any(|edited| self.is_in_locked_file(set, edited.document)) {
            self.blocked.insert(key);
            return;
        }
        for ObjectAfterFix { document, object, description } in edits {
            let Some((workload_document, changed)) = set.document(owner).zip(set.document(document)) else { continue };
            let mut applied = AppliedFileFix::new(owner, changed, fixable.clone(), chosen.clone());
            applied.file = Arc::clone(&workload_document.file);
            applied.note = format_immutable_field_warning(&changed.name, changed.load_object(), &object);
            applied.chosen.description = description.unwrap_or(applied.chosen.description);
            let old = drafts.insert(document, Arc::clone(&object)).unwrap_or_else(|| Arc::clone(changed.load_object()));
            self.changes.push(ObjectChangeByFix { key: key.clone(), document, old, new: object });
            self.applied.insert(key.clone(), applied);
        }
    }
}

/// Drops all but the first fix of each directive. A later round derives the others again from the first one's result.
fn keep_first_fix_per_directive(batch: &mut Vec<PendingFileFix>) {
    let mut directives = BTreeSet::new();
    batch.retain(|pending| {
        let directive =
            DirectiveToWrite::from_selected_alternative(pending).filter(|_| pending.chosen.fields.is_empty());
        directive.is_none_or(|directive| {
            directives.insert((pending.owner, directive.container.to_owned(), directive.name.to_owned()))
        })
    });
}

pub(super) fn to_planned_finding_key(owner: DocumentId, fixable: &FixableFinding) -> PlannedFindingKey {
    (owner, fixable.finding.rule.to_string(), fixable.finding.subject.clone())
}

/// Returns the stage in which a fix is applied. Stages are merged, since each round reads all workloads again. Three
/// remain, because requests and maxmemory depend on the limit, and a startupProbe on maxmemory and the other probes.
fn merged_stage_of_fix(pending: &PendingFileFix) -> Stage {
    match stage_of_finding(&pending.fixable.finding) {
        Some(Stage::Limit) => Stage::Limit,
        Some(Stage::Request | Stage::Maxmemory | Stage::Probes) => Stage::Request,
        Some(Stage::Network | Stage::Topology) | None => Stage::Network,
    }
}

/// Returns false if a suggestion can't safely be written into the workload's manifests. A new object can only be added
/// to a plain YAML file.
fn can_write_suggestion_to_manifest(pending: &PendingFileFix) -> bool {
    let has_place =
        takes_new_objects(pending.workload) || list_objects_created_by_edits(&pending.chosen.edits).is_empty();
    has_place && pending.chosen.values.is_empty() && !disables_snapshots_in_shared_source(pending)
}

/// Returns a warning if the API server would refuse the change from `old` to `new` as an update.
fn format_immutable_field_warning(name: &ObjectRef, old: &Value, new: &Value) -> Option<String> {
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
