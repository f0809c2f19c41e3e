//! Fixes a repository that has Kustomize overlays and Helm charts beside its plain manifests.
//!
//! A rendering is in no file, so its fixes are only listed. A base is edited if every overlay needs the same fixes: a
//! maxmemory that fits the base's limit would be wrong under an overlay's. For the same reason, an object that Flux or
//! Argo CD may patch is not edited.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::PathBuf;

use serde_json::Value;

use super::plan::{Applied, Key, Plan, Selection};
use super::run::{Outcome, fix_manifests};
use crate::kubernetes::{Kind, ObjectRef};
use crate::manifests::{DocumentId, ManifestSet, ManifestWorkload, Project};
use crate::policy::Policies;
use crate::rules::{Applicability, Edit};

/// The fields of a container that fixes are derived from, or written to.
const FIELDS: [&str; 6] = ["command", "args", "resources", "livenessProbe", "readinessProbe", "startupProbe"];

/// The files that kustomizations list as resources.
pub(crate) struct Bases {
    pub(crate) set: ManifestSet,
    /// The names of those that are outside the paths to fix, or excluded.
    pub(crate) foreign: Vec<PathBuf>,
}

/// The workloads of a rendering whose base may be edited, each with that base.
type Covered = BTreeMap<DocumentId, DocumentId>;

/// Computes the fixed files of a project, and writes none.
pub(crate) fn fix_project(
    project: &mut Project,
    bases: Option<Bases>,
    policies: &Policies,
    selection: &Selection,
) -> Outcome {
    let mut outcome = fix_plain(project, policies, selection);
    outcome.is_partial |= !project.gaps.errors.is_empty() || !project.gaps.passed_over.is_empty();
    let patched: Vec<_> = project.renderings.iter().map(|set| project.patches.find_changed(set, policies)).collect();
    let mut covered = vec![Covered::new(); project.renderings.len()];
    let mut in_bases = BTreeSet::new();
    // An overlay that was not built may need other values.
    if let Some(Bases { mut set, foreign }) = bases.filter(|_| project.gaps.errors.is_empty()) {
        let mut selection = selection.clone();
        selection.foreign = foreign.iter().map(|file| file.display().to_string().into()).collect();
        selection.skipped = compare_with_overlays(&set, &project.renderings, (policies, &selection), &mut covered);
        // An overlay may give a Service another type.
        selection.skipped.extend(set.ids_of_kind("Service"));
        selection.skipped.extend(project.patches.find_changed(&set, policies));
        for (covered, patched) in covered.iter().zip(&patched) {
            selection.skipped.extend(patched.iter().filter_map(|id| covered.get(id).copied()));
        }
        let fixed = fix_manifests(&mut set, policies, &selection, &[]);
        in_bases.extend(
            fixed.applied.iter().chain(&fixed.in_refused).map(|applied| identify_fix(&set, applied.owner, applied)),
        );
        outcome.append(fixed);
    }
    for ((rendering, covered), patched) in project.renderings.iter_mut().zip(covered).zip(patched) {
        outcome.is_partial |= rendering.unread_redis > 0 || !rendering.list_passed_over().is_empty();
        let mut plan = Plan::default();
        plan.run(rendering, policies, selection);
        for sentence in std::mem::take(&mut plan.over_quota) {
            if !outcome.over_quota.contains(&sentence) {
                outcome.over_quota.push(sentence);
            }
        }
        for needed in plan.into_needed(rendering) {
            let base = covered.get(&needed.owner);
            if patched.contains(&needed.owner) {
                outcome.patched.push(needed);
            } else if !base.is_some_and(|base| in_bases.contains(&identify_fix(rendering, *base, &needed))) {
                outcome.by_hand.push(needed);
            }
        }
    }
    outcome
}

/// Fixes the plain manifests, and lists the fixes of those that Flux or Argo CD may patch.
fn fix_plain(project: &mut Project, policies: &Policies, selection: &Selection) -> Outcome {
    let unpatched = Selection { skipped: project.patches.find_changed(&project.plain, policies), ..selection.clone() };
    let mut outcome = fix_manifests(&mut project.plain, policies, &unpatched, &[]);
    if !unpatched.skipped.is_empty() {
        let mut plan = Plan::default();
        plan.run(&mut project.plain, policies, selection);
        outcome.patched = plan.into_needed(&project.plain);
        outcome.patched.retain(|needed| unpatched.skipped.contains(&needed.owner));
    }
    outcome
}

/// Names a fix of `set` alike in a base and in its renderings.
fn identify_fix(set: &ManifestSet, base: DocumentId, applied: &Applied) -> Key {
    let finding = &applied.fixable.finding;
    // A component is named after its resource, to which an overlay may add a prefix.
    let kind = set.document(applied.owner).and_then(|document| Kind::of(&document.name));
    let is_resource = kind.is_some_and(Kind::is_operator_resource);
    (base, finding.rule.to_string(), if is_resource { String::new() } else { finding.subject.clone() })
}

/// Returns the workloads of the bases that may not be fixed. Adds the renderings of the others to `covered`.
fn compare_with_overlays(
    bases: &ManifestSet,
    renderings: &[ManifestSet],
    (policies, selection): (&Policies, &Selection),
    covered: &mut [Covered],
) -> BTreeSet<DocumentId> {
    let mut made_from: BTreeMap<_, Vec<(usize, ManifestWorkload)>> = BTreeMap::new();
    for (index, rendering) in renderings.iter().enumerate() {
        for workload in rendering.workloads_under(Some(policies)).into_iter().filter(ManifestWorkload::is_first) {
            if let Some((file, name)) = rendering.find_base(workload.name()) {
                made_from.entry(identify(&file, name)).or_default().push((index, workload));
            }
        }
    }
    let mut skipped = BTreeSet::new();
    for base in bases.workloads_under(Some(policies)).iter().filter(|base| base.is_first()) {
        let Some(id) = bases.find_id(base, base.name()) else { continue };
        let file = bases.document(id).map(|document| &document.file).filter(|file| !selection.foreign.contains(*file));
        let Some(rendered) = file.and_then(|file| made_from.get(&identify(file, base.name()))) else {
            skipped.insert(id);
            continue;
        };
        let wanted = Inputs::of(base, policies, selection);
        if !rendered.iter().all(|(_, workload)| wanted.hold_in(&Inputs::of(workload, policies, selection))) {
            skipped.insert(id);
            continue;
        }
        for (index, workload) in rendered {
            if let Some((covered, rendering)) = covered.get_mut(*index).zip(renderings.get(*index)) {
                covered.extend(rendering.find_id(workload, workload.name()).map(|rendered| (rendered, id)));
            }
        }
    }
    skipped
}

fn identify(file: &str, name: &ObjectRef) -> (Option<PathBuf>, String, String) {
    (fs::canonicalize(file).ok(), name.kind.clone(), name.name.clone())
}

/// The facts about a workload that decide its fixes.
struct Inputs {
    fields: Vec<Option<Value>>,
    /// The known maxmemory of each server.
    maxmemory: Vec<Option<u64>>,
    /// The rule, subject, trust and values of each fix that is due.
    fixes: Vec<(String, String, Applicability, Vec<Value>)>,
}

impl Inputs {
    fn of(workload: &ManifestWorkload, policies: &Policies, selection: &Selection) -> Self {
        let mut fields = vec![workload.component().and_then(|_| workload.resource().get("spec").cloned())];
        for container in workload.workload.redis_containers() {
            fields.extend(FIELDS.map(|field| container.at.key(field).find(workload.object()).cloned()));
        }
        let configs = workload.workload.servers().map(|server| server.config.as_ref());
        let maxmemory = configs.map(|config| Some(config?.maxmemory.value()?.value)).collect();
        let mut fixes = Vec::new();
        for finding in workload.find_fixable(policies).into_iter().map(|fixable| fixable.finding) {
            let is_selected = selection.has_rule(&finding) && selection.trusts(&finding);
            let Some(fix) = finding.fix.filter(|fix| is_selected && fix.no_room.is_none()) else { continue };
            let values = fix.edits.into_iter().map(|edit| match edit {
                Edit::Set { value, .. } => value,
                Edit::Directive { value, .. } => Value::from(value),
            });
            // A component is named after its resource, to which an overlay may add a prefix.
            let subject = if workload.component().is_some() { String::new() } else { finding.subject };
            fixes.push((finding.rule.to_string(), subject, fix.applicability, values.collect()));
        }
        Self { fields, maxmemory, fixes }
    }

    /// Returns true if the fixes of a base are right for a rendering of it. That may know more, from a generated ConfigMap.
    fn hold_in(&self, rendered: &Self) -> bool {
        self.fields == rendered.fields
            && self.maxmemory.iter().zip(&rendered.maxmemory).all(|(base, rendered)| base.is_none() || base == rendered)
            && self.fixes.iter().all(|fix| rendered.fixes.contains(fix))
    }
}
